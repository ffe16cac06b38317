// Timeline.js: the strip along the bottom of replays, the sandbox and the live page.
//
// It shows each member's role over time, along with faults and numbered episodes such as a request or a crash. The user
// can drag it to move through time, or click an episode's number to jump there.
//
// TimelineStrip.swift decides what the strip shows, and TimelineLayout.js where each part goes. This file keeps the DOM
// up to date and handles input. Times are in milliseconds.
//
// READ NEXT  TimelineLayout.js

import { asInstance, byID, element, reconcileChildren, required, set } from "Elements.js";
import { microsecondsPerMillisecond } from "Numbers.js";
import { formatSeconds, TimelineLayout } from "TimelineLayout.js";

/** @import { TimelinePart } from "TimelineLayout.js" */
/** @import { Recording, TimelineItem } from "Types/ReplayData.js" */

export { formatSeconds };

/**
 * What the timeline shows.
 * @typedef {object} TimelineRun
 * @property {TimelineItem[]} intervals
 * @property {number} start
 * @property {number} end
 * @property {boolean} [isGrowing] Whether to leave room on the right for more events.
 * @property {boolean} [isPlaying]
 * @property {boolean} [hasTimes] False if the times are only logical, which hides the axis labels.
 */

/** During playback, the run has to grow by this much before we lay it out again. */
const relayoutInterval = 100;
/** How far the slider extends past the end of a growing run, so that the keyboard can step it forward. */
const sliderOvershoot = 1000;
/** The approximate width of a character, in ems. */
const characterWidthInEms = 0.56;

/**
 * Returns a recording's intervals in milliseconds. States that still hold at its last event end at infinity.
 * @param {Recording} recording
 * @returns {TimelineItem[]}
 */
export function intervalsOf({ timeline }) {
  const roles = timeline.filter(({ kind }) => kind === "role");
  const lastTime = roles.reduce((time, { end }) => Math.max(time, end), 0);

  /** @param {TimelineItem} item */
  const isOngoing = ({ kind, start, end, member }) => {
    if (end !== lastTime || !["role", "fault", "outage"].includes(kind)) return false;
    // If the member changed roles at the very last event, its earlier states really do end there.
    return start === lastTime || !roles.some((role) => role.member === member && role.start === lastTime);
  };
  return timeline.map((item) => ({
    ...item,
    start: item.start / microsecondsPerMillisecond,
    end: isOngoing(item) ? Infinity : item.end / microsecondsPerMillisecond,
  }));
}

export class Timeline {
  #root = byID("timeline");
  #parts = element("div", {});
  #cursor = element("div", { class: "strip-cursor" });
  /** An invisible slider, which makes the strip work with a keyboard and a screen reader. */
  #slider;
  #seek;
  /** @type {TimelineLayout | undefined} Undefined until the first `draw`. */
  #layout;
  /** The time at the cursor. */
  #time = 0;
  /** @type {WeakMap<Element, TimelineItem>} The episode that each button currently stands for. */
  #episodes = new WeakMap();

  /**
   * @param {(time: number, episode?: TimelineItem) => void} seek Called when the user picks a time or an episode.
   * @param {number | "any"} step How far the arrow keys move. With "any", the browser decides.
   */
  constructor(seek, step) {
    this.#seek = seek;
    this.#slider = element("input", { id: "time", type: "range", step, "aria-label": "Time" });
    this.#slider.addEventListener("input", () => seek(Number(this.#slider.value)));
    this.#root.append(this.#slider, this.#parts, this.#cursor);

    this.#root.addEventListener("pointerdown", (event) => {
      const isOnEpisode = asInstance(event.target, Element).closest("button");
      if (event.button !== 0 || isOnEpisode || !this.#layout) return;
      this.#root.setPointerCapture(event.pointerId);
      this.#seekToPointer(event);
    });
    this.#root.addEventListener("pointermove", (event) => {
      if (this.#root.hasPointerCapture(event.pointerId)) this.#seekToPointer(event);
    });
    new ResizeObserver(() => {
      if (!this.#layout) return;
      this.#layOut(this.#layout.run);
      this.#moveCursor();
    }).observe(this.#root);
  }

  /**
   * Shows a run with the cursor at `time`. It's cheap to call on every frame with the same array of intervals.
   * @param {TimelineRun} run
   * @param {number} time
   */
  draw(run, time) {
    if (!this.#canReuseLayout(run)) this.#layOut(run);
    this.#time = time;
    this.#moveCursor();

    this.#slider.min = `${run.start}`;
    this.#slider.max = `${Math.ceil(run.end) + (run.isGrowing ? sliderOvershoot : 0)}`;
    this.#slider.value = `${time}`;
    set(this.#slider, { "aria-valuetext": formatSeconds(time) });
  }

  /** @param {PointerEvent} event */
  #seekToPointer({ clientX }) {
    const x = clientX - this.#root.getBoundingClientRect().left;
    this.#seek(required(this.#layout).timeAt(x));
  }

  #moveCursor() {
    this.#cursor.style.left = `${required(this.#layout).x(this.#time)}px`;
  }

  /** @param {TimelineRun} run */
  #canReuseLayout(run) {
    const previous = this.#layout?.run;
    if (!previous || run.intervals !== previous.intervals || run.start !== previous.start) return false;
    return run.isPlaying ? Math.abs(run.end - previous.end) < relayoutInterval : run.end === previous.end;
  }

  /** @param {TimelineRun} run */
  #layOut(run) {
    const items = run.intervals.filter((item) => item.start <= run.end && item.end >= run.start);
    const roles = items.filter(({ kind }) => kind === "role");
    const lanes = [...new Set(roles.map(({ member }) => member))];
    this.#root.style.setProperty("--lanes", `${lanes.length}`);

    const characterWidth = characterWidthInEms * parseFloat(getComputedStyle(this.#root).fontSize);
    this.#layout = new TimelineLayout(run, items, lanes, this.#root.clientWidth, characterWidth);
    reconcileChildren(
      this.#parts,
      this.#layout.parts(),
      ({ key }) => key,
      (part) => this.#createPart(part),
      (node, part) => this.#updatePart(node, part),
    );
  }

  /** @param {TimelinePart} part */
  #createPart(part) {
    if (!part.episode) return element("div", {});
    const button = element("button", { "data-episode": part.episode.number });
    button.addEventListener("click", () => {
      const episode = required(this.#episodes.get(button));
      this.#seek(episode.start, episode);
    });
    return button;
  }

  /**
   * @param {Element} node
   * @param {TimelinePart} part
   */
  #updatePart(node, { className, x, width, lane = 0, text, title = "", episode }) {
    const style = `left: ${x.toFixed(1)}px; width: ${width.toFixed(1)}px; --lane: ${lane}`;
    set(node, { class: `strip-${className}`, style, title }, text);
    if (episode) {
      this.#episodes.set(node, episode);
      set(node, { "aria-label": title });
    }
  }
}
