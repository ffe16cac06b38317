// Overview.js: the view with which a replay opens: the ring, one sentence, and three buttons.
//
// It shows the viewer's step, like the details. While it plays, it also has a time between two steps. The timeline below it
// stays visible in the details too.
//
// READ NEXT  ClusterAnimation.js

import { countBefore } from "ChapterFacts.js";
import { ClusterAnimation } from "ClusterAnimation.js";
import { byID } from "Elements.js";
import { Ring, showCaption } from "Ring.js";
import { intervalsOf, Timeline } from "Timeline.js";

export function connectOverview(viewer) {
  const overview = (viewer.overview = new Overview(viewer));
  const actions = {
    view: () => {
      viewer.play(false);
      overview.play(false);
      viewer.change({ view: viewer.showsOverview ? "details" : "" });
    },
    "ring-back": () => overview.jump(-1),
    "ring-next": () => overview.jump(1),
    "ring-play": () => overview.play(!overview.isPlaying),
  };
  for (const [id, action] of Object.entries(actions)) byID(id).addEventListener("click", action);
  viewer.onMove.push(() => overview.stop());
  viewer.onDraw.push(() => overview.draw());
  overview.draw();
}

class Overview {
  isPlaying = false;
  /** While it plays: milliseconds, as the animation counts them. */
  time = null;

  constructor(viewer) {
    [this.viewer, this.ring] = [viewer, new Ring(byID("ring"))];
    this.timeline = new Timeline((time) => viewer.go(viewer.pane.lastStepAt(Math.round(1000 * time))), "any");
  }

  get animation() {
    const { pane, step } = this.viewer;
    const chapter = pane.chapterAt(step);
    return (chapter.animation ??= new ClusterAnimation(chapter, pane.recording.members));
  }

  /** Goes to the next or the previous sentence. */
  jump(direction) {
    const { animation, viewer } = this;
    const current = countBefore(animation.headlines, (step) => step.from > viewer.step) - 1;
    const wanted = animation.headlines[current + direction];
    const beyond = direction > 0 ? animation.chapter.last + 1 : animation.chapter.first - 1;
    viewer.go(
      wanted ? animation.stepAt(wanted.time / 1000) : beyond,
    );
  }

  stop() {
    cancelAnimationFrame(this.frame);
    [this.isPlaying, this.time] = [false, null];
  }

  play(isPlaying) {
    const { viewer } = this;
    viewer.go(isPlaying && viewer.step >= viewer.pane.last ? 0 : viewer.step);
    this.isPlaying = isPlaying;
    if (isPlaying) this.animate(this.animation.timeOf(viewer.step));
    this.draw();
  }

  animate(start) {
    cancelAnimationFrame(this.frame);
    let before;
    const frame = (now) => {
      this.time = this.animation.advance(this.time, Math.min(0.1, (now - (before ?? now)) / 1000));
      before = now;
      const { animation, viewer } = this;
      viewer.step = Math.min(
        viewer.pane.last,
        this.time > animation.end ? animation.chapter.last + 1 : animation.stepAt(this.time),
      );
      if (this.time > animation.end && viewer.step === viewer.pane.last) return viewer.go(viewer.step);
      this.frame = requestAnimationFrame(frame);
      this.drawMoment();
    };
    this.time = start;
    this.frame = requestAnimationFrame(frame);
  }

  draw() {
    const { viewer } = this;
    Object.assign(byID("view"), {
      hidden: !viewer.hasOverview,
      textContent: viewer.showsOverview ? "Details" : "Overview",
    });
    if (viewer.showsOverview) return this.drawMoment();
    this.stop();
    this.drawTimeline();
  }

  /** While the viewer is predicting, the timeline stops at the present so that it gives nothing away. */
  drawTimeline() {
    const { pane, step, predicts } = this.viewer;
    const time = this.time ?? (pane.stepAt(step)?.time ?? 0) / 1000;
    pane.intervals ??= intervalsOf(pane.recording);
    const intervals = predicts
      ? pane.intervals.filter(({ kind, start }) => kind === "role" && start < time)
      : pane.intervals;
    const end = predicts ? time : pane.recording.end / 1000;
    this.timeline.draw({ intervals, start: 0, end, hasTimes: Boolean(pane.recording.hasTimes) }, time);
  }

  drawMoment() {
    const { animation, viewer, time } = this;
    const step = time === null ? viewer.step : animation.stepAt(time);
    // At its very first step, a trace knows only one member.
    const shown = step === 0 ? animation.stepAt(animation.start) : step;
    if (viewer.pane.last >= 0) this.ring.draw(animation.scene(time ?? animation.timeOf(step), shown));
    showCaption(
      byID("told"),
      animation.headlineAt(step),
      viewer.pane.last < 0 ? "No event has been recorded yet." : "The recording begins here.",
    );
    byID("ring-play").textContent = this.isPlaying ? "Pause" : "Play";
    this.drawTimeline();
  }
}
