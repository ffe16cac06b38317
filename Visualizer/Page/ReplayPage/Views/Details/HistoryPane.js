// HistoryPane.js: the detailed view of one recording.
//
// A pane has five views: a caption, a sequence diagram of the members, their logs, their keys, and a client request.
// `draw` selects a step (one trace event) and redraws the views, which ask the pane for the cluster's state there.
//
// A replay that compares two recordings has a pane for each. The user steps through the active pane, and the inactive
// one follows along at the same point in time (Viewer.js).
//
// READ NEXT  CaptionView.js

import { captionView } from "CaptionView.js";
import { asInstance, byID, element, fill, note, required } from "Elements.js";
import { keysView } from "KeysView.js";
import { logsView } from "LogsView.js";
import { drawMembers } from "MembersView.js";
import { clamp } from "Numbers.js";
import { requestView } from "RequestView.js";
import { StepFilter } from "StepFilter.js";
import { pixelsPerTime } from "TimeAxis.js";

/** @import { ChapterFacts } from "ChapterFacts.js" */
/** @import { Attributes } from "Elements.js" */
/** @import { StepReader } from "StepReader.js" */
/** @import { MemberIndex, Step, StepNumber, Tables } from "Types/ReplayData.js" */
/** @import { Settings, Viewer } from "Viewer.js" */

/** How long playback shows each step when the diagram has one line per step. */
const secondsPerLine = 1;
/** When the time axis is to scale, playback scrolls at a steady speed, within these limits on the time per step. */
const trueTimePlayback = { pixelsPerSecond: 40, minSeconds: 0.05, maxSeconds: 5 };
/** Times below this many microseconds are shown at full precision. */
const preciseTimeLimit = 100_000;

export class HistoryPane {
  viewer;
  /** @type {Settings} Shared with the viewer. */
  settings;
  recording;
  reader;
  filter;
  /** This pane's index in the viewer. */
  #index;
  #root;
  /** @type {{ chapter: ChapterFacts, step: Step, captionStep: Step } | undefined} What `draw` last showed. */
  #drawn;

  /**
   * Adds a pane to the page.
   * @param {Viewer} viewer
   * @param {number} index
   * @param {StepReader} reader
   */
  constructor(viewer, index, reader) {
    this.viewer = viewer;
    this.settings = viewer.settings;
    this.recording = reader.recording;
    this.reader = reader;
    this.filter = new StepFilter(reader, viewer.settings);
    this.#index = index;

    const template = asInstance(byID("pane-template"), HTMLTemplateElement);
    this.#root = document.importNode(required(template.content.firstElementChild), true);
    byID("panes").append(this.#root);
  }

  /** @returns {boolean} Whether the controls apply to this pane. */
  get isActive() {
    return this.viewer.pane === this;
  }

  // MARK: - The current step

  /** Whether `draw` has shown a step yet. Code outside the views must check this before asking about the step. */
  get hasDrawnStep() {
    return this.#drawn !== undefined;
  }

  /** The step that this pane is showing. */
  get currentStep() {
    return required(this.#drawn).step;
  }

  /** The chapter that contains `currentStep`. */
  get chapter() {
    return required(this.#drawn).chapter;
  }

  /** The step that the caption describes. In the inactive pane, it can be earlier than `currentStep`. */
  get captionStep() {
    return required(this.#drawn).captionStep;
  }

  /**
   * Returns the facts in a table that hold at the current step, optionally for just one member.
   * @template {keyof Tables} Name
   * @param {Name} table
   * @param {MemberIndex} [member]
   */
  facts(table, member) {
    return this.chapter.at(this.currentStep.number, table, member);
  }

  /**
   * Returns how long playback should take to reach a later step at normal speed.
   * @param {Step} target
   */
  secondsTo(target) {
    if (!this.settings.isTrueTime) return secondsPerLine;
    const { pixelsPerSecond, minSeconds, maxSeconds } = trueTimePlayback;
    const pixels = (target.time - this.currentStep.time) * pixelsPerTime(this);
    return clamp(pixels / pixelsPerSecond, minSeconds, maxSeconds);
  }

  // MARK: - Drawing

  /**
   * Makes a step the current one, and redraws all views.
   * @param {StepNumber} number
   */
  draw(number) {
    this.#root.classList.toggle("is-active", this.isActive);
    this.section("pane-title").textContent = this.recording.title;
    if (this.reader.isEmpty) {
      fill(this.section("step-caption"), "No event has been recorded yet.");
      return;
    }

    const step = required(this.reader.stepAt(number));
    this.#drawn = { chapter: this.reader.chapterAt(number), step, captionStep: this.#stepToDescribe(step) };

    fill(this.section("step-caption"), captionView(this));
    fill(this.section("logs"), logsView(this));
    fill(this.section("keys"), keysView(this));
    fill(this.section("request"), requestView(this));
    fill(this.section("footnotes"), this.recording.footnotes.map((footnote) => note(footnote)));
    this.drawMembers();
  }

  /**
   * Picks the step for the caption. An inactive pane that's following the other one's time usually lands on a
   * heartbeat, so it describes the latest visible step instead.
   * @param {Step} step
   * @returns {Step}
   */
  #stepToDescribe(step) {
    const isChosenByUser = this.isActive || step.number === this.viewer.step;
    if (isChosenByUser) return step;

    // Search backward, starting with this step itself.
    return this.filter.nextVisibleStep(step.number + 1, -1) ?? step;
  }

  /** Redraws just the sequence diagram, which is the only view that moves between steps. */
  drawMembers() {
    drawMembers(this, this.section("members"));
  }

  /** @param {string} className A class from the pane's template in Page.html. */
  section(className) {
    return required(this.#root.querySelector(`.${className}`));
  }

  /** @param {number} time In microseconds, or logical if the trace has no timestamps. */
  formatTime(time) {
    if (!this.recording.hasTimes) return `step ${time}`;
    const milliseconds = time / 1000;
    if (Number.isInteger(milliseconds)) return `${milliseconds} ms`;
    return `${milliseconds.toFixed(time < preciseTimeLimit ? 3 : 1)} ms`;
  }

  /**
   * Creates a button that moves to a step.
   * @param {StepNumber} step
   * @param {string | number} label
   * @param {Attributes} attributes
   */
  link(step, label, attributes = {}) {
    const onclick = () => this.go(step);
    return element("button", { class: "link", "data-name": `step ${step}`, onclick, ...attributes }, label);
  }

  /**
   * Moves to a step in this recording, activating this pane if necessary.
   * @param {StepNumber} step
   */
  go(step) {
    if (!this.isActive) this.viewer.activatePane(this.#index);
    this.viewer.go(step);
  }
}
