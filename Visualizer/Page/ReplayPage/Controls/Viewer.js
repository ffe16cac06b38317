// Viewer.js: the moment that is shown, and the settings of the person who looks at it.
//
// Every control changes this state and calls `draw`, which draws all views again. No view remembers anything, so the
// same state always gives the same page, and the address can describe it.
//
// With two futures, one of them LEADS: the controls step through it, and the other shows the same time.
//
// READ NEXT  HistoryPane.js

import { HistoryPane } from "HistoryPane.js";

export const defaults = {
  side: 0,
  hiddenMembers: [],
  hiddenKinds: ["heartbeat"],
  showsAll: false,
  isTrueTime: false,
  zoom: 0,
  key: "",
  request: -1,
  store: -1,
  isProjector: false,
  theme: "",
  view: "",
};

export class Viewer {
  settings = { ...defaults };
  panes = [];
  step = 0;
  /** While it plays: how far the moment has moved towards the next stop, from 0 to 1. */
  progress = 0;
  isPlaying = false;
  speed = 1;
  /** Whether each prediction was right, by the step of its question. */
  answers = new Map();
  verdict = null;
  notice = "";
  /** Called after each drawing, and after each move that the person makes. */
  onDraw = [];
  onMove = [];

  /** `read(n)` returns element n of the data. */
  load(read) {
    this.contents = read(0);
    this.predicts ??= Boolean(this.contents.predicts);
    let next = 1;
    this.contents.recordings.forEach((recording, side) => {
      const first = next;
      next += recording.chapterTimes.length;
      this.panes[side] ??= new HistoryPane(this, side);
      this.panes[side].load(recording, (chapter) => read(first + chapter));
    });
  }

  get pane() {
    return this.panes[this.settings.side];
  }

  change(settings) {
    Object.assign(this.settings, settings);
    this.draw();
  }

  /** Shows a step, or the first unanswered question on the way to it. */
  go(step) {
    const wanted = Math.max(0, Math.min(step, this.pane.last));
    this.step = this.firstQuestion(this.step, wanted - 1)?.from ?? wanted;
    [this.progress, this.verdict, this.notice] = [0, null, ""];
    if (this.question) this.isPlaying = false;
    this.onMove.forEach((listener) => listener());
    this.draw();
  }

  /** Goes to the next or previous step for which `isWanted(step, chapter)` is true. Returns whether there is one. */
  seek(direction, isWanted) {
    const found = this.pane.find(this.step, direction, isWanted);
    if (found) this.go(found.from);
    return Boolean(found);
  }

  say(notice) {
    this.notice = notice;
    this.draw();
  }

  /** Lets the other future lead. */
  lead(side) {
    this.step = this.stepOf(this.panes[side]);
    this.change({ side, request: -1 });
  }

  /** The step that a stage shows. Up to the first difference, both futures have the same steps. */
  stepOf(pane) {
    const { difference } = this.contents;
    if (pane === this.pane || difference < 0 || this.step <= difference) return Math.min(this.step, pane.last);
    return Math.min(pane.last, Math.max(difference, pane.lastStepAt(this.pane.stepAt(this.step).time)));
  }

  /** Two futures and predictions exist only in the details. */
  get hasOverview() {
    return this.panes.length === 1 && !this.predicts;
  }

  get showsOverview() {
    return this.hasOverview && this.settings.view !== "details";
  }

  get isDark() {
    const { theme } = this.settings;
    return theme ? theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  }

  draw() {
    // The size applies first, because the views measure their space.
    Object.assign(document.documentElement.dataset, {
      theme: this.isDark ? "dark" : "light",
      projector: this.settings.isProjector,
    });
    document.body.classList.toggle("two", this.panes.length === 2);
    document.body.classList.toggle("overview", this.showsOverview);
    if (!this.showsOverview) { for (const pane of this.panes) pane.draw(this.stepOf(pane)); }
    this.onDraw.forEach((listener) => listener());
  }

  // Predicting

  get question() {
    return this.firstQuestion(this.step, this.step);
  }

  firstQuestion(first, last) {
    if (!this.predicts) return undefined;
    for (let step = first; step <= last; step = this.pane.chapterAt(step).last + 1) {
      const open = this.pane.chapterAt(step).tables.questions.filter(
        ({ from }) => first <= from && from <= last && !this.answers.has(from),
      );
      if (open.length > 0 || this.pane.last < 0) return open.sort((one, other) => one.from - other.from)[0];
    }
    return undefined;
  }

  answer(isYes) {
    const { question } = this;
    if (!question) return;
    const isRight = isYes === Boolean(question.isYes);
    this.answers.set(question.from, isRight);
    this.go(question.until - 1);
    this.verdict = { isRight, explanation: question.explanation };
    this.draw();
  }

  // Playing

  play(isPlaying) {
    cancelAnimationFrame(this.frame);
    this.isPlaying = isPlaying && !this.question;
    let before;
    const frame = (now) => {
      if (!this.isPlaying) return;
      this.advance(Math.min(0.1, (now - (before ?? now)) / 1000));
      before = now;
      this.frame = requestAnimationFrame(frame);
    };
    this.frame = requestAnimationFrame(frame);
    this.draw();
  }

  /** Between two stops, only the view of the members changes. */
  advance(seconds) {
    const next = this.pane.nextStop(this.step, 1);
    if (!next) return this.play(false);
    this.progress += (seconds * this.speed) / this.pane.secondsTo(next);
    if (this.progress >= 1) this.go(next.from);
    else this.pane.drawMembers();
  }
}
