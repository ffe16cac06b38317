// TimeAxis.js: maps steps (trace events) to vertical positions in the sequence diagram (MembersView.js).
//
// Messages take microseconds while election timeouts take seconds, so no scale shows both well. The user can choose:
//
//     by line      Each step that passes the filters gets a line, with causes above effects. Others fall in between.
//     true time    The distance between two steps is proportional to the time between them.
//
// Either way, the diagram scrolls to keep the current step in its lower half, except near the start of a chapter.
//
// READ NEXT  LogsView.js

import { countBefore } from "ChapterFacts.js";
import { clamp } from "Numbers.js";

/** @import { HistoryPane } from "HistoryPane.js" */
/** @import { Step, StepNumber } from "Types/ReplayData.js" */

/** @typedef {(step: StepNumber) => number} Scale Returns a step's vertical position in pixels. */

/**
 * @typedef {object} TimeAxis
 * @property {Scale} y
 * @property {number} cursorY The position of the present. During playback, it moves between two lines.
 * @property {StepNumber} first The first step that may be visible.
 * @property {StepNumber} last The last step that may be visible.
 * @property {Step[]} lines The steps in that range that get a line.
 */

/** The true time scale before zooming, in pixels. Each zoom level doubles it. */
const trueTimeScale = { perMicrosecond: 0.012, perLogicalStep: 12 };
const lineHeight = { normal: 23, min: 3, max: 90, zoomFactor: 1.3 };
/** The space above the chapter's first step. */
const topPadding = 18;
/** How far down the diagram the cursor sits. During predictions the future is hidden, so it needs less room. */
const cursorFractions = { normal: 0.68, predicting: 0.9 };

/**
 * Returns the true time scale, in pixels per unit of the recording's time.
 * @param {HistoryPane} pane
 */
export function pixelsPerTime({ settings, recording }) {
  return (recording.hasTimes ? trueTimeScale.perMicrosecond : trueTimeScale.perLogicalStep) * 2 ** settings.zoom;
}

/**
 * Lays out the axis between the vertical positions `top` and `bottom`.
 * @param {HistoryPane} pane
 * @param {number} top
 * @param {number} bottom
 * @returns {TimeAxis}
 */
export function layOutTimeAxis(pane, top, bottom) {
  const { chapter, currentStep, viewer } = pane;

  // The current step always gets a line, even if the filters would hide it.
  const visibleSteps = pane.filter.visibleSteps(chapter);
  const earlier = visibleSteps.slice(0, countBefore(visibleSteps, (step) => step.number >= currentStep.number));
  const later = visibleSteps.slice(countBefore(visibleSteps, (step) => step.number > currentStep.number));
  const lines = [...earlier, currentStep, ...later];
  const position = pane.settings.isTrueTime ? scaleByTime(pane) : scaleByLine(pane, lines);

  // During playback, the cursor is partway to the next line.
  const next = later[0] ?? currentStep;
  const progress = pane.isActive ? viewer.progress : 0;
  const cursor = position(currentStep.number) + progress * (position(next.number) - position(currentStep.number));

  // Scroll the cursor to its usual spot, unless that would leave empty space above the start of the chapter.
  const cursorFraction = viewer.isQuiz ? cursorFractions.predicting : cursorFractions.normal;
  const preferredCursorY = top + (bottom - top) * cursorFraction;
  const scrollOffset = Math.min(top + topPadding - position(chapter.first), preferredCursorY - cursor);
  /** @type {Scale} */
  const y = (step) => position(step) + scrollOffset;

  // Find the steps in view, plus one beyond each edge.
  const countAboveTop = countBefore(chapter.steps, (step) => y(step.number) >= top);
  const countAboveBottom = countBefore(chapter.steps, (step) => y(step.number) > bottom);
  const first = chapter.first + Math.max(0, countAboveTop - 1);
  const last = viewer.isQuiz ? currentStep.number : Math.min(chapter.last, chapter.first + countAboveBottom);
  const visibleLines = lines.slice(
    countBefore(lines, (step) => step.number >= first),
    countBefore(lines, (step) => step.number > last),
  );
  return { y, cursorY: cursor + scrollOffset, first, last, lines: visibleLines };
}

/**
 * @param {HistoryPane} pane
 * @returns {Scale}
 */
function scaleByTime(pane) {
  const { steps, first, last } = pane.chapter;
  const scale = pixelsPerTime(pane);
  return (step) => steps[clamp(step, first, last) - first].time * scale;
}

/**
 * Spaces the lines evenly, and spreads the other steps out between them.
 * @param {HistoryPane} pane
 * @param {Step[]} lines
 * @returns {Scale}
 */
function scaleByLine({ settings, chapter }, lines) {
  const height = clamp(lineHeight.normal * lineHeight.zoomFactor ** settings.zoom, lineHeight.min, lineHeight.max);
  return (step) => {
    const linesSoFar = countBefore(lines, (line) => line.number > step);
    const stepAbove = lines[linesSoFar - 1]?.number ?? chapter.first - 1;
    const stepBelow = lines[linesSoFar]?.number ?? chapter.last + 1;
    const fractionToNextLine = clamp((step - stepAbove) / (stepBelow - stepAbove), 0, 1);
    return height * (linesSoFar + fractionToNextLine);
  };
}
