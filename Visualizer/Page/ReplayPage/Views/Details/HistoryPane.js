// HistoryPane.js: the detailed view of one recording.
//
// A pane has five views: a caption, a sequence diagram of the members, their logs, their keys, and a client request. It
// decodes the recording's chapters on demand, and gives those views the facts at the current step.
//
// Every trace event is a step, but most are just bookkeeping. A step that passes the user's filters is called a stop.
// The Step and Back buttons move from stop to stop, while a link or a search can lead to any step.
//
// READ NEXT  CaptionView.js

import { captionView } from "CaptionView.js";
import { ChapterFacts, countBefore } from "ChapterFacts.js";
import { asInstance, byID, element, fill, note, required } from "Elements.js";
import { keysView } from "KeysView.js";
import { logsView } from "LogsView.js";
import { drawMembers } from "MembersView.js";
import { clamp } from "Numbers.js";
import { requestView } from "RequestView.js";
import { pixelsPerTime } from "TimeAxis.js";

/** @import { Attributes } from "Elements.js" */
/** @import { EncodedChapter, MemberIndex, Recording, Step, StepNumber, Tables } from "Types/ReplayData.js" */
/** @import { Settings, Viewer } from "Viewer.js" */

/** @typedef {1 | -1} Direction Forward or backward. */
/** @typedef {(step: Step, chapter: ChapterFacts) => boolean} StepPredicate */

/** Enough for the current chapter and its neighbors, without keeping a whole long run in memory. */
const maxCachedChapters = 3;
/** With a true time axis, playback scrolls at a steady speed, within these limits on the time between stops. */
const trueTimePlayback = { pixelsPerSecond: 40, minSeconds: 0.05, maxSeconds: 5 };
/** Times below this many microseconds are shown at full precision. */
const preciseTimeLimit = 100_000;

export class HistoryPane {
  viewer;
  /** @type {Settings} Shared with the viewer. */
  settings;
  recording;
  /** The number of the recording's last step, or -1 if it's empty. */
  last;
  /** This pane's index in the viewer. */
  #side;
  #root;
  #readChapter;
  /** @type {Map<number, ChapterFacts>} Decoded chapters by index, least recently used first. */
  #chapters = new Map();
  /** @type {WeakMap<ChapterFacts, { filters: string, stops: Step[] }>} */
  #cachedStops = new WeakMap();
  /** @type {{ chapter: ChapterFacts, step: Step, captionStep: Step } | undefined} What `draw` last showed. */
  #drawn;

  /**
   * Adds a pane to the page.
   * @param {Viewer} viewer
   * @param {number} side
   * @param {Recording} recording
   * @param {(index: number) => EncodedChapter} readChapter
   */
  constructor(viewer, side, recording, readChapter) {
    this.viewer = viewer;
    this.settings = viewer.settings;
    this.recording = recording;
    this.last = recording.stepCount - 1;
    this.#side = side;
    this.#readChapter = readChapter;

    const template = asInstance(byID("pane-template"), HTMLTemplateElement);
    this.#root = document.importNode(required(template.content.firstElementChild), true);
    byID("panes").append(this.#root);
  }

  get isEmpty() {
    return this.last < 0;
  }

  /** @returns {boolean} Whether the controls apply to this pane. */
  get isActive() {
    return this.viewer.pane === this;
  }

  // Finding steps

  /**
   * Returns the chapter that contains a step.
   * @param {StepNumber} step
   */
  chapterAt(step) {
    const index = Math.floor(Math.max(0, step) / this.viewer.contents.chapterLength);
    const chapter = this.#chapters.get(index) ?? new ChapterFacts(this.#readChapter(index));

    // A Map keeps its insertion order, so reinserting the chapter marks it as the most recently used.
    this.#chapters.delete(index);
    this.#chapters.set(index, chapter);
    if (this.#chapters.size > maxCachedChapters) {
      const [leastRecent] = this.#chapters.keys();
      this.#chapters.delete(leastRecent);
    }
    return chapter;
  }

  /**
   * @param {StepNumber} number
   * @returns {Step | undefined}
   */
  stepAt(number) {
    const chapter = this.chapterAt(number);
    return chapter.steps[number - chapter.first];
  }

  /**
   * Returns the number of the last step at or before a time.
   * @param {number} time In microseconds.
   */
  lastStepAt(time) {
    const index = Math.max(0, countBefore(this.recording.chapterTimes, (start) => start > time) - 1);
    const chapter = this.chapterAt(index * this.viewer.contents.chapterLength);
    return chapter.first + countBefore(chapter.steps, (step) => step.time > time) - 1;
  }

  /**
   * Returns the nearest matching step after or before `start`.
   * @param {StepNumber} start
   * @param {Direction} direction
   * @param {StepPredicate} matches
   */
  find(start, direction, matches) {
    let chapter;
    for (let number = start + direction; number >= 0 && number <= this.last; number += direction) {
      if (!chapter || number < chapter.first || number > chapter.last) chapter = this.chapterAt(number);
      const step = chapter.steps[number - chapter.first];
      if (matches(step, chapter)) return step;
    }
    return undefined;
  }

  // Filtering

  /** The indexes of the members that the user hasn't hidden. */
  get members() {
    return [...this.recording.members.keys()].filter((member) => this.shows(member));
  }

  /** @param {MemberIndex} member */
  shows(member) {
    return !this.settings.hiddenMembers.includes(this.recording.members[member]);
  }

  /**
   * Returns the steps in a chapter that pass the user's filters. The result is cached until the filters change.
   * @param {ChapterFacts} chapter
   */
  stops(chapter) {
    const { hiddenMembers, hiddenKinds, showsAll, key } = this.settings;
    const filters = JSON.stringify([hiddenMembers, hiddenKinds, showsAll, key]);
    const cached = this.#cachedStops.get(chapter);
    if (cached?.filters === filters) return cached.stops;

    const stepsAboutKey = key ? chapter.stepsAbout(key) : null;
    const stops = chapter.steps.filter((step) => {
      const isRelevant = stepsAboutKey ? stepsAboutKey.has(step.number) : step.isMajor || showsAll;
      if (!isRelevant || hiddenKinds.includes(step.messageKind)) return false;
      return this.shows(step.member) && (step.peer < 0 || this.shows(step.peer));
    });
    this.#cachedStops.set(chapter, { filters, stops });
    return stops;
  }

  /**
   * Returns the nearest stop after or before `start`, which may be in another chapter.
   * @param {StepNumber} start
   * @param {Direction} direction
   */
  nextStop(start, direction) {
    let number = start + direction;
    while (number >= 0 && number <= this.last) {
      const chapter = this.chapterAt(number);
      const stops = this.stops(chapter);
      const stop = direction > 0
        ? stops[countBefore(stops, (step) => step.number > start)]
        : stops[countBefore(stops, (step) => step.number >= start) - 1];
      if (stop) return stop;
      number = direction > 0 ? chapter.last + 1 : chapter.first - 1;
    }
    return undefined;
  }

  // The current step

  /** False until the details are first shown, and for an empty recording. While it is, the getters below throw. */
  get hasDrawnStep() {
    return this.#drawn !== undefined;
  }

  /** The step that this pane is showing. */
  get now() {
    return required(this.#drawn).step;
  }

  /** The chapter that contains `now`. */
  get chapter() {
    return required(this.#drawn).chapter;
  }

  /** The step that the caption describes. In the inactive pane, it can be earlier than `now`. */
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
    return this.chapter.at(this.now.number, table, member);
  }

  /**
   * Returns how long playback should take to reach a stop at normal speed.
   * @param {Step} stop
   */
  secondsTo(stop) {
    if (!this.settings.isTrueTime) return 1;
    const { pixelsPerSecond, minSeconds, maxSeconds } = trueTimePlayback;
    const pixels = (stop.time - this.now.time) * pixelsPerTime(this);
    return clamp(pixels / pixelsPerSecond, minSeconds, maxSeconds);
  }

  // Drawing

  /** @param {StepNumber} number */
  draw(number) {
    this.#root.classList.toggle("is-active", this.isActive);
    this.section("pane-title").textContent = this.recording.title;
    if (this.isEmpty) return fill(this.section("step-caption"), "No event has been recorded yet.");

    // If this pane is just keeping up with the other one's time, it usually lands on a heartbeat. The most recent stop
    // makes a more useful caption.
    const chapter = this.chapterAt(number);
    const step = required(this.stepAt(number));
    const isChosenByUser = this.isActive || number === this.viewer.step;
    const captionStep = isChosenByUser ? step : this.nextStop(number + 1, -1) ?? step;
    this.#drawn = { chapter, step, captionStep };

    fill(this.section("step-caption"), captionView(this));
    fill(this.section("logs"), logsView(this));
    fill(this.section("keys"), keysView(this));
    fill(this.section("request"), requestView(this));
    fill(this.section("footnotes"), this.recording.footnotes.map((remark) => note(remark)));
    this.drawMembers();
  }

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
    if (!this.isActive) this.viewer.activatePane(this.#side);
    this.viewer.go(step);
  }
}
