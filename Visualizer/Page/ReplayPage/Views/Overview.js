// Overview.js: the view with which a replay opens: the ring, one sentence, and three buttons.
//
// It shows the viewer's step, like the details. While it plays, it also has a time between two steps. The timeline below it
// stays visible in the details too.
//
// READ NEXT  ClusterAnimation.js

import { countBefore } from "ChapterFacts.js";
import { Film } from "ClusterAnimation.js";
import { Ring, tell } from "Ring.js";
import { intervalsOf, Timeline } from "Timeline.js";

const control = (id) => document.getElementById(id);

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
  for (const [id, action] of Object.entries(actions)) control(id).addEventListener("click", action);
  viewer.onMove.push(() => overview.stop());
  viewer.onDraw.push(() => overview.draw());
  overview.draw();
}

class Overview {
  isPlaying = false;
  /** While it plays: milliseconds, as the film counts them. */
  time = null;

  constructor(viewer) {
    [this.viewer, this.ring] = [viewer, new Ring(control("ring"))];
    this.timeline = new Timeline((time) => viewer.go(viewer.stage.lastStepAt(Math.round(1000 * time))), "any");
  }

  get film() {
    const { stage, step } = this.viewer;
    const chapter = stage.chapterAt(step);
    return (chapter.film ??= new Film(chapter, stage.future.members));
  }

  /** Goes to the next or the previous sentence. */
  jump(direction) {
    const { film, viewer } = this;
    const told = countBefore(film.headlines, (step) => step.from > viewer.step) - 1;
    const wanted = film.headlines[told + direction];
    const beyond = direction > 0 ? film.chapter.last + 1 : film.chapter.first - 1;
    viewer.go(
      wanted ? film.stepAt(wanted.time / 1000) : beyond,
    );
  }

  stop() {
    cancelAnimationFrame(this.frame);
    [this.isPlaying, this.time] = [false, null];
  }

  play(isPlaying) {
    const { viewer } = this;
    viewer.go(isPlaying && viewer.step >= viewer.stage.last ? 0 : viewer.step);
    this.isPlaying = isPlaying;
    if (isPlaying) this.animate(this.film.timeOf(viewer.step));
    this.draw();
  }

  animate(start) {
    cancelAnimationFrame(this.frame);
    let before;
    const frame = (now) => {
      this.time = this.film.advance(this.time, Math.min(0.1, (now - (before ?? now)) / 1000));
      before = now;
      const { film, viewer } = this;
      viewer.step = Math.min(viewer.stage.last, this.time > film.end ? film.chapter.last + 1 : film.stepAt(this.time));
      if (this.time > film.end && viewer.step === viewer.stage.last) return viewer.go(viewer.step);
      this.frame = requestAnimationFrame(frame);
      this.drawMoment();
    };
    this.time = start;
    this.frame = requestAnimationFrame(frame);
  }

  draw() {
    const { viewer } = this;
    Object.assign(control("view"), {
      hidden: !viewer.hasOverview,
      textContent: viewer.showsOverview ? "Details" : "Overview",
    });
    if (viewer.showsOverview) return this.drawMoment();
    this.stop();
    this.drawTimeline();
  }

  /** While the viewer is predicting, the timeline stops at the present so that it gives nothing away. */
  drawTimeline() {
    const { stage, step, predicts } = this.viewer;
    const time = this.time ?? (stage.stepAt(step)?.time ?? 0) / 1000;
    stage.intervals ??= intervalsOf(stage.future);
    const intervals = predicts
      ? stage.intervals.filter(({ kind, start }) => kind === "role" && start < time)
      : stage.intervals;
    const end = predicts ? time : stage.future.end / 1000;
    this.timeline.draw({ intervals, start: 0, end, hasTimes: Boolean(stage.future.hasTimes) }, time);
  }

  drawMoment() {
    const { film, viewer, time } = this;
    const step = time === null ? viewer.step : film.stepAt(time);
    // At its very first step, a trace knows only one member.
    const shown = step === 0 ? film.stepAt(film.start) : step;
    if (viewer.stage.last >= 0) this.ring.draw(film.scene(time ?? film.timeOf(step), shown));
    tell(
      control("told"),
      film.headlineAt(step),
      viewer.stage.last < 0 ? "No event has been recorded yet." : "The recording begins here.",
    );
    control("ring-play").textContent = this.isPlaying ? "Pause" : "Play";
    this.drawTimeline();
  }
}
