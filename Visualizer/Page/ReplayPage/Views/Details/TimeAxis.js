// TimeAxis.js: at which height the view of the members draws each step.
//
//     along causes    each stop has one line, causes above effects; other steps lie between the lines
//     true time       the distance of two steps is the time between them
//
// Real messages take microseconds and election timeouts take seconds, so true time shows only one of them well. Both
// axes scroll, to keep the current step in the lower part of the view.
//
// READ NEXT  LogsView.js

import { countBefore } from "ChapterFacts.js";

export function pixelsPerTime({ settings, recording }) {
  return (recording.hasTimes ? 0.012 : 12) * 2 ** settings.zoom;
}

/**
 * Returns `y(step)`, the height `now` of the moment, the `lines` between `top` and `bottom`, and the `first` and `last`
 * step that can be visible.
 */
export function layOut(pane, top, bottom) {
  const { chapter, now, viewer } = pane;
  const stops = pane.stops(chapter);
  const lines = [
    ...stops.slice(0, countBefore(stops, (step) => step.from >= now.from)),
    now,
    ...stops.slice(countBefore(stops, (step) => step.from > now.from)),
  ];
  const place = pane.settings.isTrueTime ? byTime(pane) : byLine(pane, lines);
  const next = lines[countBefore(lines, (step) => step.from > now.from)] ?? now;
  const progress = viewer.pane === pane ? viewer.progress : 0;
  const moment = place(now.from) + progress * (place(next.from) - place(now.from));
  const share = viewer.predicts ? 0.9 : 0.68;
  const shift = Math.min(top + 18 - place(chapter.first), top + (bottom - top) * share - moment);
  const y = (step) => place(step) + shift;
  const first = Math.max(0, countBefore(chapter.steps, (step) => y(step.from) >= top) - 1) + chapter.first;
  const end = Math.min(chapter.last, countBefore(chapter.steps, (step) => y(step.from) > bottom) + chapter.first);
  const last = viewer.predicts ? now.from : end;
  const visible = lines.slice(
    countBefore(lines, (step) => step.from >= first),
    countBefore(lines, (step) => step.from > last),
  );
  return { y, now: moment + shift, lines: visible, first, last };
}

function byTime(pane) {
  const { steps, first, last } = pane.chapter;
  const scale = pixelsPerTime(pane);
  return (step) => steps[Math.max(first, Math.min(last, step)) - first].time * scale;
}

function byLine({ settings, chapter }, lines) {
  const pitch = Math.max(3, Math.min(90, 23 * 1.3 ** settings.zoom));
  return (step) => {
    const count = countBefore(lines, (line) => line.from > step);
    const above = lines[count - 1]?.from ?? chapter.first - 1;
    const below = lines[count]?.from ?? chapter.last + 1;
    return pitch * (count + Math.max(0, Math.min(1, (step - above) / (below - above))));
  };
}
