// Overview.js: the simple view that a replay opens with: the ring of members, a caption and three buttons.
//
// While paused, it shows the viewer's current step, just like the detailed view. During playback it keeps its own
// clock, so that messages move smoothly between steps, and it updates the viewer's step as it goes.
//
// It also draws the timeline and the code, which stay visible in the detailed view. Recordings count in microseconds,
// while the animation and the timeline use milliseconds.
//
// READ NEXT  ClusterAnimation.js

import { countBefore } from "ChapterFacts.js";
import { ClusterAnimation } from "ClusterAnimation.js";
import { CodePane } from "CodePane.js";
import { byID, required } from "Elements.js";
import { FrameLoop } from "FrameLoop.js";
import { microsecondsPerMillisecond } from "Numbers.js";
import { Ring, showCaption } from "Ring.js";
import { intervalsOf, Timeline } from "Timeline.js";

/** @import { ChapterFacts } from "ChapterFacts.js" */
/** @import { Direction } from "StepReader.js" */
/** @import { Viewer } from "Viewer.js" */

/** @param {Viewer} viewer */
export function connectOverview(viewer) {
  const overview = new Overview(viewer);
  byID("view").addEventListener("click", () => {
    viewer.play(false);
    overview.play(false);
    viewer.change({ view: viewer.showsOverview ? "details" : "" });
  });
  byID("ring-back").addEventListener("click", () => overview.jumpToHeadline(-1));
  byID("ring-next").addEventListener("click", () => overview.jumpToHeadline(1));
  byID("ring-play").addEventListener("click", () => overview.play(!overview.isPlaying));
  viewer.onMove.push(() => overview.stop());
  viewer.onDraw.push(() => overview.draw());
  overview.draw();
}

class Overview {
  #viewer;
  #ring = new Ring(byID("ring"));
  #codePane = new CodePane();
  #timeline;
  /** The timeline's intervals for each of the viewer's panes. */
  #intervals;
  #frames = new FrameLoop();
  /** @type {number | null} The playback position in milliseconds, or null while paused. */
  #time = null;
  /** @type {WeakMap<ChapterFacts, ClusterAnimation>} */
  #animations = new WeakMap();

  /** @param {Viewer} viewer */
  constructor(viewer) {
    this.#viewer = viewer;
    this.#timeline = new Timeline((time) => {
      const microseconds = Math.round(time * microsecondsPerMillisecond);
      viewer.go(viewer.pane.reader.lastStepAt(microseconds));
    }, "any");
    this.#intervals = viewer.panes.map((pane) => intervalsOf(pane.recording));

    this.#codePane.onToggle = () => viewer.change({ showsCode: this.#codePane.isOpen });
    this.#codePane.onPick = () => {
      if (this.isPlaying) this.play(false);
      if (viewer.isPlaying) viewer.play(false);
    };
  }

  get isPlaying() {
    return this.#time !== null;
  }

  /** Returns the animation for the chapter that contains the current step, building it on first use. */
  #currentAnimation() {
    const { pane, step } = this.#viewer;
    const chapter = pane.reader.chapterAt(step);
    const animation = this.#animations.get(chapter) ?? new ClusterAnimation(chapter, pane.recording.members);
    this.#animations.set(chapter, animation);
    return animation;
  }

  /**
   * Moves to the next or previous step that has a caption, or into the adjacent chapter if this one has no more.
   * @param {Direction} direction
   */
  jumpToHeadline(direction) {
    const animation = this.#currentAnimation();
    const { headlines, chapter } = animation;
    const currentIndex = countBefore(headlines, (headline) => headline.number > this.#viewer.step) - 1;
    const target = headlines[currentIndex + direction];
    if (target) this.#viewer.go(animation.stepAt(target.time / microsecondsPerMillisecond));
    else this.#viewer.go(direction > 0 ? chapter.last + 1 : chapter.first - 1);
  }

  stop() {
    this.#frames.stop();
    this.#time = null;
  }

  /**
   * Starts or pauses playback. At the end of the recording, it starts over.
   * @param {boolean} isPlaying
   */
  play(isPlaying) {
    // Any move stops playback (see `connectOverview`) and brings the rest of the page up to date.
    const viewer = this.#viewer;
    const startsOver = isPlaying && viewer.step >= viewer.pane.reader.lastStep;
    viewer.go(startsOver ? 0 : viewer.step);

    if (isPlaying) {
      this.#time = this.#currentAnimation().timeOf(viewer.step);
      this.#frames.start((seconds) => this.#advance(seconds));
    }
    this.draw();
  }

  /** @param {number} seconds */
  #advance(seconds) {
    const viewer = this.#viewer;
    const animation = this.#currentAnimation();
    this.#time = animation.advance(required(this.#time), seconds);

    // `go` stops playback, so we only call it at the end of the recording. Until then, we set the step directly.
    const isPastChapter = this.#time > animation.end;
    const step = isPastChapter ? animation.chapter.last + 1 : animation.stepAt(this.#time);
    viewer.step = Math.min(viewer.pane.reader.lastStep, step);
    if (isPastChapter && viewer.step === viewer.pane.reader.lastStep) return viewer.go(viewer.step);

    this.#drawRing();
    this.#drawTimeline();
    this.#drawCode();
  }

  draw() {
    const { hasOverview, showsOverview } = this.#viewer;
    byID("view").hidden = !hasOverview;
    byID("view").textContent = showsOverview ? "Details" : "Overview";
    if (showsOverview) this.#drawRing();
    else this.stop();
    this.#drawTimeline();
    this.#drawCode();
  }

  #drawCode() {
    const { pane, step, question, settings, showsOverview } = this.#viewer;
    this.#codePane.isOpen = settings.showsCode;
    if (!settings.showsCode) return;
    if (pane.reader.isEmpty) return this.#codePane.showNotice("No event has been recorded yet.");
    if (question) return this.#codePane.showNotice("Make your prediction first. The code would give it away.");

    const current = showsOverview ? this.#currentAnimation().headlineAt(step) : pane.captionStep;
    this.#codePane.follow({ code: pane.recording.code, chapter: pane.reader.chapterAt(step), last: step, current });
  }

  #drawRing() {
    const { pane } = this.#viewer;
    const animation = this.#currentAnimation();
    const step = this.#time === null ? this.#viewer.step : animation.stepAt(this.#time);

    // The very first step only tells us about one member, so we include the other steps that have the same time.
    const sceneStep = step === 0 ? animation.stepAt(animation.start) : step;
    if (!pane.reader.isEmpty) this.#ring.draw(animation.scene(this.#time ?? animation.timeOf(step), sceneStep));

    const placeholder = pane.reader.isEmpty ? "No event has been recorded yet." : "The recording begins here.";
    showCaption(byID("event-caption"), animation.headlineAt(step), placeholder);
    byID("ring-play").textContent = this.isPlaying ? "Pause" : "Play";
  }

  #drawTimeline() {
    const { pane, step, isQuiz, settings } = this.#viewer;
    const stepTime = pane.reader.stepAt(step)?.time ?? 0;
    const time = this.#time ?? stepTime / microsecondsPerMillisecond;
    let intervals = this.#intervals[settings.side];
    let end = pane.recording.end / microsecondsPerMillisecond;

    // While the user is making predictions, we only show past roles, so as not to give away the answers.
    if (isQuiz) {
      intervals = intervals.filter(({ kind, start }) => kind === "role" && start < time);
      end = time;
    }
    this.#timeline.draw({ intervals, start: 0, end, hasTimes: Boolean(pane.recording.hasTimes) }, time);
  }
}
