// Overview.js: the simple view that a replay opens with: the ring of members, a caption and three buttons.
//
// While paused, it shows the viewer's current event, just like the detailed view. During playback it keeps its own
// clock, so that messages move smoothly between events, and it updates the viewer's event as it goes.
//
// It also draws the timeline and the code, which stay visible in the detailed view. Recordings count in microseconds,
// while the animation and the timeline use milliseconds.
//
// READ NEXT  ClusterAnimation.js

import { countBefore } from "ChapterRows.js";
import { ClusterAnimation } from "ClusterAnimation.js";
import { CodePane } from "CodePane.js";
import { byID, required } from "Elements.js";
import { FrameLoop } from "FrameLoop.js";
import { microsecondsPerMillisecond } from "Numbers.js";
import { Ring, showCaption } from "Ring.js";
import { intervalsOf, Timeline } from "Timeline.js";

/** @import { ChapterRows } from "ChapterRows.js" */
/** @import { Direction } from "EventReader.js" */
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
  /** @type {WeakMap<ChapterRows, ClusterAnimation>} */
  #animations = new WeakMap();

  /** @param {Viewer} viewer */
  constructor(viewer) {
    this.#viewer = viewer;
    this.#timeline = new Timeline((time) => {
      const microseconds = Math.round(time * microsecondsPerMillisecond);
      viewer.go(viewer.pane.reader.lastEventAt(microseconds));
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

  /** Returns the animation for the chapter that contains the current event, building it on first use. */
  #currentAnimation() {
    const { pane, event } = this.#viewer;
    const chapter = pane.reader.chapterAt(event);
    const animation = this.#animations.get(chapter) ?? new ClusterAnimation(chapter, pane.recording.members);
    this.#animations.set(chapter, animation);
    return animation;
  }

  /**
   * Moves to the next or previous event that has a caption, or into the adjacent chapter if this one has no more.
   * @param {Direction} direction
   */
  jumpToHeadline(direction) {
    const animation = this.#currentAnimation();
    const { headlines, chapter } = animation;
    const currentIndex = countBefore(headlines, (headline) => headline.number > this.#viewer.event) - 1;
    const target = headlines[currentIndex + direction];
    if (target) this.#viewer.go(animation.eventAt(target.time / microsecondsPerMillisecond));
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
    const startsOver = isPlaying && viewer.event >= viewer.pane.reader.lastEvent;
    viewer.go(startsOver ? 0 : viewer.event);

    if (isPlaying) {
      this.#time = this.#currentAnimation().timeOf(viewer.event);
      this.#frames.start((seconds) => this.#advance(seconds));
    }
    this.draw();
  }

  /** @param {number} seconds */
  #advance(seconds) {
    const viewer = this.#viewer;
    const animation = this.#currentAnimation();
    this.#time = animation.advance(required(this.#time), seconds);

    // `go` stops playback, so we only call it at the end of the recording. Until then, we set the event directly.
    const isPastChapter = this.#time > animation.end;
    const event = isPastChapter ? animation.chapter.last + 1 : animation.eventAt(this.#time);
    viewer.event = Math.min(viewer.pane.reader.lastEvent, event);
    if (isPastChapter && viewer.event === viewer.pane.reader.lastEvent) return viewer.go(viewer.event);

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
    const { pane, event, question, settings, showsOverview } = this.#viewer;
    this.#codePane.isOpen = settings.showsCode;
    if (!settings.showsCode) return;
    if (pane.reader.isEmpty) return this.#codePane.showNotice("No event has been recorded yet.");
    if (question) return this.#codePane.showNotice("Make your prediction first. The code would give it away.");

    const current = showsOverview ? this.#currentAnimation().headlineAt(event) : pane.captionEvent;
    this.#codePane.follow({ code: pane.recording.code, chapter: pane.reader.chapterAt(event), last: event, current });
  }

  #drawRing() {
    const { pane } = this.#viewer;
    const animation = this.#currentAnimation();
    const event = this.#time === null ? this.#viewer.event : animation.eventAt(this.#time);

    // The very first event only tells us about one member, so we include the other events that have the same time.
    const sceneEvent = event === 0 ? animation.eventAt(animation.start) : event;
    if (!pane.reader.isEmpty) this.#ring.draw(animation.scene(this.#time ?? animation.timeOf(event), sceneEvent));

    const placeholder = pane.reader.isEmpty ? "No event has been recorded yet." : "The recording begins here.";
    showCaption(byID("event-caption"), animation.headlineAt(event), placeholder);
    byID("ring-play").textContent = this.isPlaying ? "Pause" : "Play";
  }

  #drawTimeline() {
    const { pane, event, isQuiz, settings } = this.#viewer;
    const eventTime = pane.reader.eventAt(event)?.time ?? 0;
    const time = this.#time ?? eventTime / microsecondsPerMillisecond;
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
