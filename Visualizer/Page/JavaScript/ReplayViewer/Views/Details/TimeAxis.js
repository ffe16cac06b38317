// TimeAxis.js: maps events to vertical positions in the sequence diagram (MembersView.js).
//
// Messages take microseconds while election timeouts take seconds, so no scale shows both well. The user can choose:
//
//     by line      Each event that passes the filters gets a line, with causes above effects. Others fall in between.
//     true time    The distance between two events is proportional to the time between them.
//
// Either way, the diagram scrolls to keep the current event in its lower half, except near the start of a chapter.
//
// READ NEXT  LogsView.js

import { countBefore } from "ChapterRows.js";
import { clamp } from "Numbers.js";

/** @import { HistoryPane } from "HistoryPane.js" */
/** @import { ReplayEvent, EventNumber } from "Types/ReplayData.js" */

/** @typedef {(event: EventNumber) => number} Scale Returns an event's vertical position in pixels. */

/**
 * @typedef {object} TimeAxis
 * @property {Scale} y
 * @property {number} cursorY The position of the present. During playback, it moves between two lines.
 * @property {EventNumber} first The first event that may be visible.
 * @property {EventNumber} last The last event that may be visible.
 * @property {ReplayEvent[]} lines The events in that range that get a line.
 */

/** The true time scale before zooming, in pixels. Each zoom level doubles it. */
const trueTimeScale = { perMicrosecond: 0.012, perLogicalEvent: 12 };
const lineHeight = { normal: 23, min: 3, max: 90, zoomFactor: 1.3 };
/** The space above the chapter's first event. */
const topPadding = 18;
/** How far down the diagram the cursor sits. During predictions the future is hidden, so it needs less room. */
const cursorFractions = { normal: 0.68, predicting: 0.9 };

/**
 * Returns the true time scale, in pixels per unit of the recording's time.
 * @param {HistoryPane} pane
 */
export function pixelsPerTime({ settings, recording }) {
  return (recording.hasTimes ? trueTimeScale.perMicrosecond : trueTimeScale.perLogicalEvent) * 2 ** settings.zoom;
}

/**
 * Lays out the axis between the vertical positions `top` and `bottom`.
 * @param {HistoryPane} pane
 * @param {number} top
 * @param {number} bottom
 * @returns {TimeAxis}
 */
export function layOutTimeAxis(pane, top, bottom) {
  const { chapter, currentEvent, viewer } = pane;

  // The current event always gets a line, even if the filters would hide it.
  const visibleEvents = pane.filter.visibleEvents(chapter);
  const earlier = visibleEvents.slice(0, countBefore(visibleEvents, (event) => event.number >= currentEvent.number));
  const later = visibleEvents.slice(countBefore(visibleEvents, (event) => event.number > currentEvent.number));
  const lines = [...earlier, currentEvent, ...later];
  const position = pane.settings.isTrueTime ? scaleByTime(pane) : scaleByLine(pane, lines);

  // During playback, the cursor is partway to the next line.
  const next = later[0] ?? currentEvent;
  const progress = pane.isActive ? viewer.progress : 0;
  const cursor = position(currentEvent.number) + progress * (position(next.number) - position(currentEvent.number));

  // Scroll the cursor to its usual spot, unless that would leave empty space above the start of the chapter.
  const cursorFraction = viewer.isQuiz ? cursorFractions.predicting : cursorFractions.normal;
  const preferredCursorY = top + (bottom - top) * cursorFraction;
  const scrollOffset = Math.min(top + topPadding - position(chapter.first), preferredCursorY - cursor);
  /** @type {Scale} */
  const y = (event) => position(event) + scrollOffset;

  // Find the events in view, plus one beyond each edge.
  const countAboveTop = countBefore(chapter.events, (event) => y(event.number) >= top);
  const countAboveBottom = countBefore(chapter.events, (event) => y(event.number) > bottom);
  const first = chapter.first + Math.max(0, countAboveTop - 1);
  const last = viewer.isQuiz ? currentEvent.number : Math.min(chapter.last, chapter.first + countAboveBottom);
  const visibleLines = lines.slice(
    countBefore(lines, (event) => event.number >= first),
    countBefore(lines, (event) => event.number > last),
  );
  return { y, cursorY: cursor + scrollOffset, first, last, lines: visibleLines };
}

/**
 * @param {HistoryPane} pane
 * @returns {Scale}
 */
function scaleByTime(pane) {
  const { events, first, last } = pane.chapter;
  const scale = pixelsPerTime(pane);
  return (event) => events[clamp(event, first, last) - first].time * scale;
}

/**
 * Spaces the lines evenly, and spreads the other events out between them.
 * @param {HistoryPane} pane
 * @param {ReplayEvent[]} lines
 * @returns {Scale}
 */
function scaleByLine({ settings, chapter }, lines) {
  const height = clamp(lineHeight.normal * lineHeight.zoomFactor ** settings.zoom, lineHeight.min, lineHeight.max);
  return (event) => {
    const linesSoFar = countBefore(lines, (line) => line.number > event);
    const eventAbove = lines[linesSoFar - 1]?.number ?? chapter.first - 1;
    const eventBelow = lines[linesSoFar]?.number ?? chapter.last + 1;
    const fractionToNextLine = clamp((event - eventAbove) / (eventBelow - eventAbove), 0, 1);
    return height * (linesSoFar + fractionToNextLine);
  };
}
