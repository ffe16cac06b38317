// HistoryPane.js: one history on the page, with its five views.
//
// Most events are bookkeeping. A STOP is a step that the settings let through: by default, an event that has a line of
// its own in the event list. The buttons move from stop to stop, but a link can lead to any step.
//
// READ NEXT  CaptionView.js

import { pixelsPerTime } from "TimeAxis.js";
import { ChapterFacts, countBefore } from "ChapterFacts.js";
import { element, fill } from "Elements.js";
import { keysView } from "KeysView.js";
import { logsView } from "LogsView.js";
import { drawMembers } from "MembersView.js";
import { requestView } from "RequestView.js";
import { captionView } from "CaptionView.js";

export class HistoryPane {
  constructor(viewer, side) {
    [this.viewer, this.side, this.settings] = [viewer, side, viewer.settings];
    this.root = document.getElementById("stage").content.firstElementChild.cloneNode(true);
    document.getElementById("stages").append(this.root);
  }

  load(recording, readChapter) {
    [this.recording, this.readChapter, this.last] = [recording, readChapter, recording.count - 1];
    this.chapters = new Map();
  }

  part(name) {
    return this.root.querySelector(`.${name}`);
  }

  /** Keeps the three chapters that were used last. */
  chapterAt(step) {
    const number = Math.floor(Math.max(0, step) / this.viewer.contents.chapterLength);
    const chapter = this.chapters.get(number) ?? new ChapterFacts(this.readChapter(number));
    this.chapters.delete(number);
    this.chapters.set(number, chapter);
    if (this.chapters.size > 3) this.chapters.delete(this.chapters.keys().next().value);
    return chapter;
  }

  stepAt(number) {
    const chapter = this.chapterAt(number);
    return chapter.steps[number - chapter.first];
  }

  lastStepAt(time) {
    const number = Math.max(0, countBefore(this.recording.chapterTimes, (start) => start > time) - 1);
    const chapter = this.chapterAt(number * this.viewer.contents.chapterLength);
    return chapter.first + countBefore(chapter.steps, (step) => step.time > time) - 1;
  }

  /** The nearest step after or before `start` for which `isWanted(step, chapter)` is true. */
  find(start, direction, isWanted) {
    let chapter;
    for (let number = start + direction; number >= 0 && number <= this.last; number += direction) {
      if (!chapter || number < chapter.first || number > chapter.last) chapter = this.chapterAt(number);
      const step = chapter.steps[number - chapter.first];
      if (isWanted(step, chapter)) return step;
    }
    return undefined;
  }

  /** The columns of the members that are not hidden. */
  get members() {
    return [...this.recording.members.keys()].filter((member) => this.shows(member));
  }

  shows(member) {
    return !this.settings.hiddenMembers.includes(this.recording.members[member]);
  }

  /** The stops of a chapter. It keeps them until the settings change. */
  stops(chapter) {
    const { hiddenMembers, hiddenKinds, showsAll, key } = this.settings;
    const settings = JSON.stringify([hiddenMembers, hiddenKinds, showsAll, key]);
    if (chapter.stopsFor !== settings) {
      const about = key ? chapter.stepsAbout(key) : null;
      chapter.stopsFor = settings;
      chapter.stops = chapter.steps.filter((step) =>
        (about ? about.has(step.from) : step.isMajor || showsAll) &&
        this.shows(step.member) && (step.peer < 0 || this.shows(step.peer)) && !hiddenKinds.includes(step.kind)
      );
    }
    return chapter.stops;
  }

  nextStop(start, direction) {
    for (let number = start + direction; number >= 0 && number <= this.last;) {
      const chapter = this.chapterAt(number);
      const stops = this.stops(chapter);
      const stop = direction > 0
        ? stops[countBefore(stops, (step) => step.from > start)]
        : stops[countBefore(stops, (step) => step.from >= start) - 1];
      if (stop) return stop;
      number = direction > 0 ? chapter.last + 1 : chapter.first - 1;
    }
    return undefined;
  }

  /**
   * How long playing takes to reach a stop. In true time, the picture moves by 40 pixels per second, or faster in a
   * lull.
   */
  secondsTo(stop) {
    if (!this.settings.isTrueTime) return 1;
    return Math.max(0.05, Math.min(5, ((stop.time - this.now.time) * pixelsPerTime(this)) / 40));
  }

  /** The time of a step, as the event list counts it. */
  when({ time }) {
    if (!this.recording.hasTimes) return `step ${time}`;
    return `${time % 1000 === 0 ? time / 1000 : (time / 1000).toFixed(time < 100_000 ? 3 : 1)} ms`;
  }

  /** Goes to a step of this history, also if the other one leads. */
  go(step) {
    if (this.viewer.pane !== this) this.viewer.lead(this.side);
    this.viewer.go(step);
  }

  /** A button that leads to a step. */
  link(step, words, attributes = {}) {
    return element("button", {
      class: "link",
      "data-name": `step ${step}`,
      onclick: () => this.go(step),
      ...attributes,
    }, words);
  }

  at(table, member) {
    return this.chapter.at(this.now.from, table, member);
  }

  draw(step) {
    this.root.classList.toggle("leading", this.viewer.pane === this);
    this.part("future").textContent = this.recording.title;
    if (this.last < 0) return fill(this.part("sentence"), "No event has been recorded yet.");
    [this.chapter, this.now] = [this.chapterAt(step), this.stepAt(step)];
    // A step that the viewer has not chosen is usually a heartbeat, so the sentence is then about the last stop.
    const isChosen = this.viewer.pane === this || step === this.viewer.step;
    this.captionStep = (!isChosen && this.nextStop(step + 1, -1)) || this.now;
    fill(this.part("sentence"), captionView(this));
    fill(this.part("logs"), logsView(this));
    fill(this.part("keys"), keysView(this));
    fill(this.part("request"), requestView(this));
    fill(this.part("remarks"), this.recording.remarks.map((remark) => element("p", { class: "note" }, remark)));
    this.drawMembers();
  }

  drawMembers() {
    drawMembers(this, this.part("members"));
  }
}
