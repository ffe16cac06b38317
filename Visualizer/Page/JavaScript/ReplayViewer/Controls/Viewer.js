// Viewer.js: the state of a replay page: the current event, the user's settings, and playback.
//
// Every control changes this state and then calls `draw`, which redraws all views from it. The same state always gives
// the same page, so a URL can describe it (URLState.js).
//
// A replay can compare two recordings side by side, each in its own pane. The controls step through the active pane,
// and the other one shows the same point in time.
//
// A replay can also be a quiz. It then stops before votes and commits, and asks the user to predict them.
//
// READ NEXT  EventReader.js

import { required } from "Elements.js";
import { FrameLoop } from "FrameLoop.js";
import { HistoryPane } from "HistoryPane.js";
import { clamp } from "Numbers.js";
import { noPinnedRequest } from "RequestView.js";
import { EventReader } from "EventReader.js";

/** @import { Direction, EventPredicate } from "EventReader.js" */
/** @import { Contents, EncodedChapter, QuestionRow, EventNumber } from "Types/ReplayData.js" */

/** @typedef {typeof defaults} Settings */
/** @typedef {{ isRight: boolean, explanation: string }} Verdict */

/** The default settings. Their names appear in URLs, so renaming one would break existing links. */
export const defaults = {
  /** The index of the active pane. */
  side: 0,
  /** @type {string[]} */
  hiddenMembers: [],
  /** The kinds of messages to hide. */
  hiddenKinds: ["heartbeat"],
  /** Whether to stop at minor events too. */
  showsAll: false,
  /** Whether the time axis is to scale, instead of having one line per event. */
  isTrueTime: false,
  /** How many times the user has zoomed in. It's negative when zoomed out. */
  zoom: 0,
  /** The key to follow, or "" for all keys. */
  key: "",
  /** The first event of the request to keep showing. */
  request: noPinnedRequest,
  /** The index of the member whose keys are shown, or -1 to choose automatically. */
  store: -1,
  showsCode: false,
  isProjector: false,
  /** "light", "dark", or "" for the system's theme. */
  theme: "",
  /** "details", or "" for the overview. */
  view: "",
};

export class Viewer {
  contents;
  settings = { ...defaults };
  /** @type {HistoryPane[]} One for each recording. */
  panes = [];
  /** The current event in the active pane. */
  event = 0;
  /** A message for the user, shown until the next move. */
  notice = "";

  isPlaying = false;
  /** The playback speed, as a multiple of the normal one. */
  speed = 1;
  /** How far playback has moved toward the next event that it will show, from 0 to 1. */
  progress = 0;
  #frames = new FrameLoop();

  /** Whether the user is being asked for predictions. */
  isQuiz;
  /** @type {Map<EventNumber, boolean>} Whether each prediction was right, by its question's event. */
  answers = new Map();
  /** @type {Verdict | null} Feedback on the latest prediction, shown until the next move. */
  verdict = null;

  /** @type {(() => void)[]} Called at the end of every `draw`. */
  onDraw = [];
  /** @type {(() => void)[]} Called by `go`, before it draws. */
  onMove = [];

  /**
   * @param {Contents} contents
   * @param {(index: number) => EncodedChapter} readChapter Its index counts the chapters of all recordings in order.
   */
  constructor(contents, readChapter) {
    this.contents = contents;
    this.isQuiz = Boolean(contents.isQuiz);
    let chapterCount = 0;
    for (const [side, recording] of contents.recordings.entries()) {
      const firstChapter = chapterCount;
      chapterCount += recording.chapterTimes.length;
      const reader = new EventReader(recording, contents.chapterLength, (index) => readChapter(firstChapter + index));
      this.panes.push(new HistoryPane(this, side, reader));
    }
  }

  /** The active pane. */
  get pane() {
    return this.panes[this.settings.side];
  }

  /** Comparisons and predictions are only available in the detailed view. */
  get hasOverview() {
    return this.panes.length === 1 && !this.isQuiz;
  }

  get showsOverview() {
    return this.hasOverview && this.settings.view !== "details";
  }

  get isDark() {
    const { theme } = this.settings;
    return theme ? theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  }

  /** @param {Partial<Settings>} changes */
  change(changes) {
    Object.assign(this.settings, changes);
    this.draw();
  }

  /** @param {string} notice */
  showNotice(notice) {
    this.notice = notice;
    this.draw();
  }

  draw() {
    // Apply the page-wide styles first, because the views measure the space they have.
    document.documentElement.dataset.theme = this.isDark ? "dark" : "light";
    document.documentElement.dataset.projector = `${this.settings.isProjector}`;
    document.body.classList.toggle("is-comparison", this.panes.length === 2);
    document.body.classList.toggle("shows-code", this.settings.showsCode);
    document.body.classList.toggle("overview", this.showsOverview);

    if (!this.showsOverview) {
      for (const pane of this.panes) pane.draw(this.#eventIn(pane));
    }
    this.onDraw.forEach((listener) => listener());
  }

  // MARK: - Navigation

  /**
   * Moves to an event, or to the first unanswered question on the way there.
   * @param {EventNumber} event
   */
  go(event) {
    const target = clamp(event, 0, this.pane.reader.lastEvent);
    this.event = this.#firstOpenQuestion(this.event, target - 1)?.startEvent ?? target;
    this.progress = 0;
    this.verdict = null;
    this.notice = "";
    if (this.question) this.isPlaying = false;
    this.onMove.forEach((listener) => listener());
    this.draw();
  }

  /**
   * Moves to the next or previous matching event. Returns whether there is one.
   * @param {Direction} direction
   * @param {EventPredicate} matches
   */
  seek(direction, matches) {
    const match = this.pane.reader.find(this.event, direction, matches);
    if (match) this.go(match.number);
    return Boolean(match);
  }

  /**
   * Makes a pane the active one, at the event it's already showing.
   * @param {number} side
   */
  activatePane(side) {
    this.event = this.#eventIn(this.panes[side]);
    this.change({ side, request: noPinnedRequest });
  }

  /**
   * Returns the event that a pane should show.
   * @param {HistoryPane} pane
   */
  #eventIn(pane) {
    const { firstDifference = -1 } = this.contents;
    const hasDiverged = firstDifference >= 0 && this.event > firstDifference;
    if (pane === this.pane || !hasDiverged) return Math.min(this.event, pane.reader.lastEvent);

    // Once the recordings diverge, their event numbers no longer correspond, so we match them up by time.
    const { time } = required(this.pane.reader.eventAt(this.event));
    return Math.min(pane.reader.lastEvent, Math.max(firstDifference, pane.reader.lastEventAt(time)));
  }

  // MARK: - Predictions

  /** The unanswered question at the current event, if any. */
  get question() {
    return this.#firstOpenQuestion(this.event, this.event);
  }

  /**
   * Returns the earliest unanswered question from event `first` through `last`.
   * @param {EventNumber} first
   * @param {EventNumber} last
   * @returns {QuestionRow | undefined}
   */
  #firstOpenQuestion(first, last) {
    if (!this.isQuiz || this.pane.reader.isEmpty) return undefined;
    let event = first;
    while (event <= last) {
      const chapter = this.pane.reader.chapterAt(event);
      const open = chapter.tables.questions.filter(({ startEvent }) =>
        first <= startEvent && startEvent <= last && !this.answers.has(startEvent)
      );
      if (open.length > 0) return open.sort((left, right) => left.startEvent - right.startEvent)[0];
      event = chapter.last + 1;
    }
    return undefined;
  }

  /**
   * Grades the user's prediction, and moves on to the event that reveals the answer.
   * @param {boolean} isYes
   */
  answer(isYes) {
    const { question } = this;
    if (!question) return;
    const isRight = isYes === Boolean(question.isYes);
    this.answers.set(question.startEvent, isRight);
    this.go(question.endEvent - 1);
    this.verdict = { isRight, explanation: question.explanation };
    this.draw();
  }

  // MARK: - Playback

  /**
   * Starts or pauses playback in the detailed view. It won't start while a question is waiting for an answer.
   * @param {boolean} isPlaying
   */
  play(isPlaying) {
    this.isPlaying = isPlaying && !this.question;
    this.#frames.start((seconds) => {
      if (this.isPlaying) this.#advance(seconds);
      else this.#frames.stop();
    });
    this.draw();
  }

  /** @param {number} seconds */
  #advance(seconds) {
    const next = this.pane.filter.nextVisibleEvent(this.event, 1);
    if (!next) return this.play(false);

    // Until we reach the next event, only the sequence diagram moves, so there's no need to redraw the rest.
    this.progress += (seconds * this.speed) / this.pane.secondsTo(next);
    if (this.progress >= 1) this.go(next.number);
    else this.pane.drawMembers();
  }
}
