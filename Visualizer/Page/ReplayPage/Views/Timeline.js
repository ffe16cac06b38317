// Timeline.js: the strip along the bottom of replays, the sandbox and the live page. Drag it to move through time, or
// click an episode's number to jump there.
//
// TimelineStrip.swift decides what it shows. All we do here is choose positions. A lecture has minutes of talking
// between events that last milliseconds, so the space between two milestones grows with the logarithm of the time
// between them. A slide folds idle time instead, but a fold would make a growing strip jump.
//
// READ NEXT  Overview.js

import { countBefore } from "ChapterFacts.js";
import { element, reconcileChildren, set } from "Elements.js";
import { termColorClass } from "RingMember.js";

/** A replay's intervals, in milliseconds. States that last until its final event get no end. */
export function intervalsOf({ timeline }) {
  const roles = timeline.filter(({ kind }) => kind === "role");
  const last = roles.reduce((time, { end }) => Math.max(time, end), 0);
  const isOpen = ({ kind, start, end, member }) =>
    end === last && ["role", "fault", "outage"].includes(kind) &&
    (start === last || !roles.some((role) => role.member === member && role.start === last));
  return timeline.map((item) => ({
    ...item,
    start: item.start / 1000,
    end: isOpen(item) ? Infinity : item.end / 1000,
  }));
}

export function formatSeconds(time) {
  return `${(time / 1000).toFixed(1)} s`;
}

/** The labels of the bands, longest first. */
const bands = {
  outage: ["writes unavailable", "unavailable"],
  load: ["load"],
  omitted: ["messages omitted", "omitted"],
};

export class Timeline {
  /** `seek` receives a time, and the episode if one was clicked. The arrow keys move by `step` milliseconds. */
  constructor(seek, step) {
    [this.root, this.seek] = [document.getElementById("timeline"), seek];
    [this.parts, this.cursor] = [element("div", {}), element("div", { class: "strip-cursor" })];
    // The slider is invisible. It makes the strip work with a keyboard and a screen reader.
    const oninput = ({ target }) => seek(Number(target.value));
    this.slider = element("input", { id: "time", type: "range", step, "aria-label": "Time", oninput });
    this.root.append(this.slider, this.parts, this.cursor);
    this.root.addEventListener("pointerdown", (event) => {
      if (event.button !== 0 || event.target.closest("button") || !this.times) return;
      this.root.setPointerCapture(event.pointerId);
      this.drag(event);
    });
    this.root.addEventListener(
      "pointermove",
      (event) => this.root.hasPointerCapture(event.pointerId) && this.drag(event),
    );
    new ResizeObserver(() => this.run && this.layOut()).observe(this.root);
  }

  drag({ clientX }) {
    this.seek(interpolate(this.positions, this.times, clientX - this.root.getBoundingClientRect().left));
  }

  x(time) {
    return interpolate(this.times, this.positions, time);
  }

  /** Shows the `intervals` from `start` to `end`. If the run `isGrowing`, some room stays free on the right. */
  draw(run, time) {
    const isSame = run.intervals === this.run?.intervals && run.start === this.run.start &&
      (run.end === this.run.end || run.isPlaying && Math.abs(run.end - this.run.end) < 100);
    if (!isSame) this.layOut(run);
    this.cursor.style.left = `${this.x(time)}px`;
    // The keyboard can also step a growing run forward.
    Object.assign(this.slider, {
      min: run.start,
      max: Math.ceil(run.end) + (run.isGrowing ? 1000 : 0),
      value: this.time = time,
    });
    set(this.slider, { "aria-valuetext": formatSeconds(time) });
  }

  layOut(run = this.run) {
    const { start, end, isGrowing } = (this.run = run);
    const items = run.intervals.filter((item) => item.start <= end && item.end >= start);
    const lanes = [...new Set(items.filter(({ kind }) => kind === "role").map(({ member }) => member))];
    this.root.style.setProperty("--lanes", lanes.length);
    [this.width, this.letter] = [this.root.clientWidth, 0.56 * parseFloat(getComputedStyle(this.root).fontSize)];

    const marks = items.filter(({ kind }) => ["note", "load", "omitted"].includes(kind)).flatMap((
      item,
    ) => [item.start, item.end]);
    this.times = [...new Set([start, ...marks.filter((time) => start < time && time < end), end])].sort((one, other) =>
      one - other
    );
    let total = 0;
    const sums = this.times.map((
      time,
      index,
    ) => (total += index && 0.3 + Math.log1p((time - this.times[index - 1]) / 500)));
    // The scale changes in a few large steps, so that an episode doesn't creep away from the pointer.
    const room = isGrowing ? 1.2 ** Math.ceil(Math.log(Math.max(12, total + 0.5)) / Math.log(1.2)) : total || 1;
    const left = this.letter * (2.5 + Math.min(12, Math.max(2, ...lanes.map((name) => name.length))));
    this.positions = sums.map((sum) => left + ((this.width - left - 2 * this.letter) * sum) / room);

    const parts = [
      ...lanes.map((text, lane) => ({ key: text, className: "name", x: 0, width: left, lane, text })),
      ...items.filter(({ kind }) => kind === "role" || kind === "fault" || bands[kind]).map((item) =>
        this.bar(item, lanes)
      ),
      ...this.flags(items),
      ...(run.hasTimes === false ? [] : this.ticks()),
    ];
    const onclick = ({ target: { episode } }) => this.seek(episode.start, episode);
    const create = (
      { episode },
    ) => (episode ? element("button", { onclick, "data-episode": episode.number }) : element("div", {}));
    reconcileChildren(
      this.parts,
      parts,
      ({ key }) => key,
      create,
      (node, { className, x, width, lane = 0, text, title = "", episode }) => {
        const style = `left: ${x.toFixed(1)}px; width: ${width.toFixed(1)}px; --lane: ${lane}`;
        set(Object.assign(node, { episode }), {
          class: `strip-${className}`,
          style,
          title,
          ...(episode && { "aria-label": title }),
        }, text);
      },
    );
    this.cursor.style.left = `${this.x(this.time ?? start)}px`;
  }

  bar({ kind, start, end, member, texts, style, number }, lanes) {
    const [x, labels] = [this.x(start), bands[kind] ?? texts];
    const width = Math.max(kind === "role" ? 1 : 2, this.x(end) - x);
    const text = labels.find((label) => kind !== "fault" && (label.length + 2) * this.letter < width) ?? "";
    const className = kind === "role" ? `role as-${style} ${termColorClass(number)}` : kind;
    return {
      key: `${kind} ${member} ${start}`,
      className,
      x,
      width,
      lane: lanes.indexOf(member),
      text,
      title: labels[0],
    };
  }

  /** A badge for each episode. If they crowd, failures and faults get the first pick, and the rest shrink to a tick. */
  badges(items) {
    const calls = new Map(items.filter(({ kind }) => kind === "call").map((call) => [call.number, call]));
    const rank = ({ number }) => ({ failed: 0, open: 0, ok: 2 })[calls.get(number)?.style] ?? 1;
    const taken = [];
    return items.filter(({ kind }) => kind === "episode").sort((one, other) => rank(one) - rank(other)).map(
      (episode) => {
        const { number, start, texts: [words] } = episode;
        const [call, middle, width] = [calls.get(number), this.x(start), (`${number}`.length + 1.3) * this.letter];
        // A badge may move aside a little, but never past a neighbor.
        const isFree = (x) =>
          taken.every((
            other,
          ) => ((other.middle - middle || other.number - number) < 0
            ? other.x + other.width < x
            : x + width < other.x)
          );
        const x = [-0.5, -0.2, -0.8, 0.1, -1.1, 0.55, -1.55].map((shift) => middle + shift * width).find(isFree);
        if (x !== undefined) taken.push({ number, middle, x, width });
        return {
          key: `episode ${number}`,
          className: `episode ${call ? `as-${call.end > this.run.end ? "open" : call.style}` : ""} ${
            x ? "" : "is-tick"
          }`,
          ...(x ? { x, width, text: `${number}` } : { x: middle - 2, width: 4, text: "" }),
          title: `Episode ${number}: ${words}`,
          words: call?.texts[0] ?? words,
          episode,
        };
      },
    );
  }

  /** The badges, and words for the milestones that have room before the next one. */
  flags(items) {
    const badges = this.badges(items).sort((one, other) => one.x - other.x);
    const numbered = new Set(badges.map(({ episode }) => episode.start));
    const others = items.filter(({ style, start }) => style === "flag" && !numbered.has(start))
      .map(({ start, texts }) => ({ x: this.x(start), width: 0, words: texts[0] }));
    const flags = [...badges, ...others].sort((one, other) => one.x - other.x);
    let x = 0;
    const labels = flags.map((flag, index) => {
      x = Math.max(x, flag.x + flag.width);
      const width = (flags[index + 1]?.x ?? this.width) - x;
      return { key: `label ${index}`, className: "label", x, width, text: flag.words, title: flag.words };
    });
    return [...badges, ...labels.filter(({ width }) => width > 7 * this.letter)];
  }

  /** The axis isn't linear, so we label the milestones themselves rather than round numbers. */
  ticks() {
    let [free, previous] = [0, ""];
    return this.times.slice(0, -1).flatMap((time, index) => {
      const [x, text] = [this.positions[index], formatSeconds(time)];
      const width = (text.length + 2) * this.letter;
      if (x < free || text === previous || x + width > this.width) return [];
      [free, previous] = [x + width, text];
      return { key: `tick ${text}`, className: "tick", x, width, text };
    });
  }
}

/** Maps a value along straight lines between corresponding points. Both lists are sorted. */
function interpolate(from, to, value) {
  const next = countBefore(from, (point) => point > value);
  if (next === 0 || next === from.length) return to[Math.max(0, next - 1)];
  return to[next - 1] + ((to[next] - to[next - 1]) * (value - from[next - 1])) / (from[next] - from[next - 1]);
}
