// TimelineLayout.js: positions the parts of the timeline strip (Timeline.js).
//
//           [1] put x 1     [2] n1 crashes          a badge and a label for each episode
//     n1    ==== leader ====- - - down - - -        a lane of bars for each member
//     n2    --- follower ------==== leader ==
//           |0.0 s          |4.2 s                  axis labels
//
// The time axis isn't linear. A lecture has minutes of talking between events that last milliseconds, so the space
// between two milestones (notable events) grows with the logarithm of the time between them. TimelineSlide.swift
// collapses idle time instead, but that would make a growing strip jump.
//
// Times are in milliseconds and positions in pixels.
//
// READ NEXT  Overview.js

import { countBefore } from "ChapterRows.js";
import { clamp } from "Numbers.js";
import { termColorClass } from "Symbols.js";

/** @import { TimelineRun } from "Timeline.js" */
/** @import { TimelineItem } from "Types/ReplayData.js" */

/**
 * One element of the strip.
 * @typedef {object} TimelinePart
 * @property {string} key Identifies it from one layout to the next.
 * @property {string} className Its classes in Timeline.css, without the "strip-" prefix.
 * @property {number} x
 * @property {number} width
 * @property {string} text
 * @property {number} [lane]
 * @property {string} [title] Its tooltip.
 * @property {TimelineItem} [episode] Where a click on it jumps to.
 */

/** @typedef {TimelinePart & { episode: TimelineItem, label: string }} Badge */

/**
 * The space that an episode's badge occupies. `anchor` is the position of the episode's start time.
 * @typedef {{ number: number, anchor: number, x: number, width: number }} BadgeSlot
 */

/**
 * The labels of the bars that apply to the whole cluster, longest first.
 * @type {Partial<Record<TimelineItem["kind"], string[]>>}
 */
const clusterBarLabels = {
  outage: ["writes unavailable", "unavailable"],
  load: ["load"],
  omitted: ["messages omitted", "omitted"],
};

/** A gap between milestones is at least `minLength` axis units long, and grows about linearly up to `linearTime`. */
const milestoneGap = { minLength: 0.3, linearTime: 500 };
/** A growing axis has at least `minLength` units, keeps `headroom` units free, and grows by `factor` at a time. */
const growth = { minLength: 12, headroom: 0.5, factor: 1.2 };

// These widths are in characters.
const nameColumn = { min: 2, max: 12, padding: 2.5 };
const rightMargin = 2;
const textPadding = 2;
const badgePadding = 1.3;
const minLabelWidth = 7;

/** Where a badge's left edge may go, in badge widths from its anchor. The first choice centers it. */
const badgeShifts = [-0.5, -0.2, -0.8, 0.1, -1.1, 0.55, -1.55];
/** The width in pixels of a badge that had no room for its number. */
const collapsedBadgeWidth = 4;
/** In pixels. Even the shortest interval stays visible. */
const minBarWidths = { role: 1, other: 2 };

/** @param {number} time In milliseconds. */
export function formatSeconds(time) {
  return `${(time / 1000).toFixed(1)} s`;
}

export class TimelineLayout {
  run;
  #items;
  #lanes;
  #width;
  #characterWidth;
  /** Where the axis starts, to the right of the members' names. */
  #axisLeft;
  /** The milestones' times, in order. */
  #times;
  /** The position of each of those times. The axis is linear in between. */
  #positions;

  /**
   * @param {TimelineRun} run
   * @param {TimelineItem[]} items The intervals that fall within the run.
   * @param {string[]} lanes The members' names, from top to bottom.
   * @param {number} width
   * @param {number} characterWidth
   */
  constructor(run, items, lanes, width, characterWidth) {
    this.run = run;
    this.#items = items;
    this.#lanes = lanes;
    this.#width = width;
    this.#characterWidth = characterWidth;

    const longestName = Math.max(...lanes.map((name) => name.length));
    this.#axisLeft = characterWidth * (nameColumn.padding + clamp(longestName, nameColumn.min, nameColumn.max));
    const axisWidth = width - this.#axisLeft - rightMargin * characterWidth;

    // Space the milestones out in abstract axis units, then scale those to the available pixels.
    this.#times = milestoneTimes(run, items);
    const offsets = logarithmicOffsets(this.#times);
    const usedLength = offsets[offsets.length - 1];
    const axisLength = run.isGrowing ? lengthWithHeadroom(usedLength) : usedLength || 1;
    this.#positions = offsets.map((offset) => this.#axisLeft + (axisWidth * offset) / axisLength);
  }

  /** @param {number} time */
  x(time) {
    return interpolate(this.#times, this.#positions, time);
  }

  /** @param {number} x */
  timeAt(x) {
    return interpolate(this.#positions, this.#times, x);
  }

  /** @returns {TimelinePart[]} */
  parts() {
    const barItems = this.#items.filter(({ kind }) => kind === "role" || kind === "fault" || kind in clusterBarLabels);
    const badges = this.#badges();
    return [
      ...this.#lanes.map((text, lane) => ({ key: text, className: "name", x: 0, width: this.#axisLeft, lane, text })),
      ...barItems.map((item) => this.#bar(item)),
      ...badges,
      ...this.#milestoneLabels(badges),
      ...(this.run.hasTimes === false ? [] : this.#axisLabels()),
    ];
  }

  /** @param {string} text */
  #paddedWidth(text) {
    return (text.length + textPadding) * this.#characterWidth;
  }

  /**
   * Lays out an interval with the longest label that fits. A fault is only an outline over a role, so it gets no text.
   * @param {TimelineItem} item
   * @returns {TimelinePart}
   */
  #bar({ kind, start, end, member, texts, style, number }) {
    const x = this.x(start);
    const minWidth = kind === "role" ? minBarWidths.role : minBarWidths.other;
    const width = Math.max(minWidth, this.x(end) - x);
    const labels = clusterBarLabels[kind] ?? texts;
    const text = kind === "fault" ? "" : labels.find((label) => this.#paddedWidth(label) < width);
    return {
      key: `${kind} ${member} ${start}`,
      className: kind === "role" ? `role as-${style} ${termColorClass(number)}` : kind,
      x,
      width,
      lane: this.#lanes.indexOf(member),
      text: text ?? "",
      title: labels[0],
    };
  }

  /**
   * Returns a badge for each episode, from left to right. The most important ones are placed first, and any that find
   * no room collapse to a tick mark.
   * @returns {Badge[]}
   */
  #badges() {
    const calls = new Map(this.#items.filter(({ kind }) => kind === "call").map((call) => [call.number, call]));
    const episodes = this.#items.filter(({ kind }) => kind === "episode");
    episodes.sort((left, right) => placementOrder(calls.get(left.number)) - placementOrder(calls.get(right.number)));

    /** @type {BadgeSlot[]} */
    const occupied = [];
    const badges = episodes.map((episode) => {
      const { number, texts: [description] } = episode;
      const anchor = this.x(episode.start);
      const width = (`${number}`.length + badgePadding) * this.#characterWidth;
      const candidates = badgeShifts.map((shift) => ({ number, anchor, x: anchor + shift * width, width }));
      const slot = candidates.find((candidate) => occupied.every((neighbor) => fitsBeside(candidate, neighbor)));
      if (slot) occupied.push(slot);

      // A request's badge shows its outcome, once the run has got that far.
      const call = calls.get(number);
      let outcomeClass = "";
      if (call) outcomeClass = call.end > this.run.end ? "as-open" : `as-${call.style}`;
      return {
        key: `episode ${number}`,
        className: `episode ${outcomeClass} ${slot ? "" : "is-tick"}`,
        x: slot ? slot.x : anchor - collapsedBadgeWidth / 2,
        width: slot ? width : collapsedBadgeWidth,
        text: slot ? `${number}` : "",
        title: `Episode ${number}: ${description}`,
        label: call?.texts[0] ?? description,
        episode,
      };
    });
    return badges.sort((left, right) => left.x - right.x);
  }

  /**
   * Labels each badge, each other flagged milestone and each lost write, if there's enough room before the next one.
   * @param {Badge[]} badges
   * @returns {TimelinePart[]}
   */
  #milestoneLabels(badges) {
    const badgeTimes = new Set(badges.map(({ episode }) => episode.start));
    const unnumbered = this.#items
      .filter(({ style, start }) => ["milestone", "lost"].includes(style) && !badgeTimes.has(start))
      .map(({ start, texts, style }) => ({ x: this.x(start), width: 0, label: texts[0], isLost: style === "lost" }));
    const markers = [...badges, ...unnumbered].sort((left, right) => left.x - right.x);

    const labels = [];
    let x = 0;
    for (const [index, marker] of markers.entries()) {
      x = Math.max(x, marker.x + marker.width);
      const width = (markers[index + 1]?.x ?? this.#width) - x;
      if (width > minLabelWidth * this.#characterWidth) {
        const className = "isLost" in marker && marker.isLost ? "label is-lost" : "label";
        labels.push({ key: `label ${index}`, className, x, width, text: marker.label, title: marker.label });
      }
    }
    return labels;
  }

  /** The axis isn't linear, so we label the milestones' times rather than round numbers. */
  #axisLabels() {
    /** @type {TimelinePart[]} */
    const labels = [];
    for (const [index, time] of this.#times.slice(0, -1).entries()) {
      const x = this.#positions[index];
      const text = formatSeconds(time);
      const width = this.#paddedWidth(text);
      const previous = labels.at(-1);
      const freeFrom = previous ? previous.x + previous.width : 0;
      if (x < freeFrom || x + width > this.#width || text === previous?.text) continue;
      labels.push({ key: `tick ${text}`, className: "tick", x, width, text });
    }
    return labels;
  }
}

/**
 * Returns the distinct times of the milestones in order, including the run's start and end.
 * @param {TimelineRun} run
 * @param {TimelineItem[]} items
 */
function milestoneTimes({ start, end }, items) {
  const milestones = items.filter(({ kind }) => ["note", "load", "omitted"].includes(kind));
  const times = milestones.flatMap((item) => [item.start, item.end]).filter((time) => start < time && time < end);
  return [...new Set([start, ...times, end])].sort((left, right) => left - right);
}

/**
 * Returns each time's distance from the first, in axis units.
 * @param {number[]} times
 */
function logarithmicOffsets(times) {
  const offsets = [0];
  for (let index = 1; index < times.length; index++) {
    const gap = milestoneGap.minLength + Math.log1p((times[index] - times[index - 1]) / milestoneGap.linearTime);
    offsets.push(offsets[index - 1] + gap);
  }
  return offsets;
}

/**
 * Rounds a growing axis up to a power of the growth factor. The scale then changes in a few large steps, so an episode
 * doesn't creep away from the pointer.
 * @param {number} usedLength
 */
function lengthWithHeadroom(usedLength) {
  const needed = Math.max(growth.minLength, usedLength + growth.headroom);
  return growth.factor ** Math.ceil(Math.log(needed) / Math.log(growth.factor));
}

/**
 * Failed and unanswered requests come first, then other episodes such as faults, and successful requests last.
 * @param {TimelineItem | undefined} call The episode's request, if it has one.
 */
function placementOrder(call) {
  if (call?.style === "failed" || call?.style === "open") return 0;
  return call?.style === "ok" ? 2 : 1;
}

/**
 * Whether a badge is clear of its neighbor, and on the side that keeps them in chronological order.
 * @param {BadgeSlot} slot
 * @param {BadgeSlot} neighbor
 */
function fitsBeside(slot, neighbor) {
  const isLater = slot.anchor === neighbor.anchor ? slot.number > neighbor.number : slot.anchor > neighbor.anchor;
  return isLater ? neighbor.x + neighbor.width < slot.x : slot.x + slot.width < neighbor.x;
}

/**
 * Maps a value from one scale to another by linear interpolation. Values out of range map to the nearest end.
 * @param {number[]} from Sorted points on the first scale.
 * @param {number[]} to The corresponding points on the second.
 * @param {number} value
 */
function interpolate(from, to, value) {
  const next = countBefore(from, (point) => point > value);
  if (next === 0) return to[0];
  const previous = next - 1;
  if (next === from.length) return to[previous];
  return to[previous] + ((to[next] - to[previous]) * (value - from[previous])) / (from[next] - from[previous]);
}
