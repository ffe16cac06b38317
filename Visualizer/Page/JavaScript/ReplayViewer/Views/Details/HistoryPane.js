// HistoryPane.js: the detailed view of one recording.
//
// A pane has five views: a caption, a sequence diagram of the members, their logs, their keys, and a client request.
// `draw` selects an event and redraws the views, which ask the pane for the cluster's state there.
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
import { EventFilter } from "EventFilter.js";
import { pixelsPerTime } from "TimeAxis.js";

/** @import { ChapterRows } from "ChapterRows.js" */
/** @import { Attributes } from "Elements.js" */
/** @import { EventReader } from "EventReader.js" */
/** @import { MemberIndex, ReplayEvent, EventNumber, Tables } from "Types/ReplayData.js" */
/** @import { Settings, Viewer } from "Viewer.js" */

/** How long playback shows each event when the diagram has one line per event. */
const secondsPerLine = 1;
/** When the time axis is to scale, playback scrolls at a steady speed, within these limits on the time per event. */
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
  /**
   * What `draw` last showed.
   * @type {{ chapter: ChapterRows, event: ReplayEvent, captionEvent: ReplayEvent } | undefined}
   */
  #drawn;

  /**
   * Adds a pane to the page.
   * @param {Viewer} viewer
   * @param {number} index
   * @param {EventReader} reader
   */
  constructor(viewer, index, reader) {
    this.viewer = viewer;
    this.settings = viewer.settings;
    this.recording = reader.recording;
    this.reader = reader;
    this.filter = new EventFilter(reader, viewer.settings);
    this.#index = index;

    const template = asInstance(byID("pane-template"), HTMLTemplateElement);
    this.#root = document.importNode(required(template.content.firstElementChild), true);
    byID("panes").append(this.#root);
  }

  /** @returns {boolean} Whether the controls apply to this pane. */
  get isActive() {
    return this.viewer.pane === this;
  }

  // MARK: - The current event

  /** Whether `draw` has shown an event yet. Code outside the views must check this before asking about the event. */
  get hasDrawnEvent() {
    return this.#drawn !== undefined;
  }

  /** The event that this pane is showing. */
  get currentEvent() {
    return required(this.#drawn).event;
  }

  /** The chapter that contains `currentEvent`. */
  get chapter() {
    return required(this.#drawn).chapter;
  }

  /** The event that the caption describes. In the inactive pane, it can be earlier than `currentEvent`. */
  get captionEvent() {
    return required(this.#drawn).captionEvent;
  }

  /**
   * Returns the rows in a table that hold at the current event, optionally for just one member.
   * @template {keyof Tables} Name
   * @param {Name} table
   * @param {MemberIndex} [member]
   */
  rows(table, member) {
    return this.chapter.at(this.currentEvent.number, table, member);
  }

  /**
   * Returns how long playback should take to reach a later event at normal speed.
   * @param {ReplayEvent} target
   */
  secondsTo(target) {
    if (!this.settings.isTrueTime) return secondsPerLine;
    const { pixelsPerSecond, minSeconds, maxSeconds } = trueTimePlayback;
    const pixels = (target.time - this.currentEvent.time) * pixelsPerTime(this);
    return clamp(pixels / pixelsPerSecond, minSeconds, maxSeconds);
  }

  // MARK: - Drawing

  /**
   * Makes an event the current one, and redraws all views.
   * @param {EventNumber} number
   */
  draw(number) {
    this.#root.classList.toggle("is-active", this.isActive);
    this.section("pane-title").textContent = this.recording.title;
    if (this.reader.isEmpty) {
      fill(this.section("step-caption"), "No event has been recorded yet.");
      return;
    }

    const event = required(this.reader.eventAt(number));
    this.#drawn = { chapter: this.reader.chapterAt(number), event, captionEvent: this.#eventToDescribe(event) };

    fill(this.section("step-caption"), captionView(this));
    fill(this.section("logs"), logsView(this));
    fill(this.section("keys"), keysView(this));
    fill(this.section("request"), requestView(this));
    fill(this.section("footnotes"), this.recording.footnotes.map((footnote) => note(footnote)));
    this.drawMembers();
  }

  /**
   * Picks the event for the caption. An inactive pane that's following the other one's time usually lands on a
   * heartbeat, so it describes the latest visible event instead.
   * @param {ReplayEvent} event
   * @returns {ReplayEvent}
   */
  #eventToDescribe(event) {
    const isChosenByUser = this.isActive || event.number === this.viewer.event;
    if (isChosenByUser) return event;

    // Search backward, starting with this event itself.
    return this.filter.nextVisibleEvent(event.number + 1, -1) ?? event;
  }

  /** Redraws just the sequence diagram, which is the only view that moves between events. */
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
   * Creates a button that moves to an event.
   * @param {EventNumber} event
   * @param {string | number} label
   * @param {Attributes} attributes
   */
  link(event, label, attributes = {}) {
    const onclick = () => this.go(event);
    return element("button", { class: "link", "data-name": `step ${event}`, onclick, ...attributes }, label);
  }

  /**
   * Moves to an event in this recording, activating this pane if necessary.
   * @param {EventNumber} event
   */
  go(event) {
    if (!this.isActive) this.viewer.activatePane(this.#index);
    this.viewer.go(event);
  }
}
