// CaptionView.js: the caption above a replay's detailed view, which says what happened at the current event and why.
//
// In a replay made with `--predict`, it also asks the user what will happen next, and says whether they were right.
//
// READ NEXT  MembersView.js

import { element } from "Elements.js";

/** @import { HistoryPane } from "HistoryPane.js" */
/** @import { QuestionRow } from "Types/ReplayData.js" */
/** @import { Verdict, Viewer } from "Viewer.js" */

/** @param {HistoryPane} pane */
export function captionView(pane) {
  const { captionEvent, viewer } = pane;
  return [
    element("div", { class: `symbol ${captionEvent.colorClass}`, "aria-hidden": true }, captionEvent.symbol),
    element(
      "div",
      { class: "caption-body" },
      element("p", { class: "event-text" }, captionEvent.text),
      causeLine(pane),
    ),
    element("div", { class: "event-time" }, element("b", {}, pane.formatTime(captionEvent.time)), positionText(pane)),
    pane.isActive && viewer.verdict && verdictBanner(viewer, viewer.verdict),
    pane.isActive && viewer.question && questionBanner(viewer, viewer.question),
  ];
}

/**
 * Links to the event's cause. If that's unknown, a blank line keeps the page from jumping.
 * @param {HistoryPane} pane
 */
function causeLine(pane) {
  const { cause, reasonPrefix, reason, isInferred } = pane.captionEvent;
  if (cause < 0) return element("p", { class: "event-cause" }, "\u00a0");
  return element(
    "p",
    { class: "event-cause" },
    `${reasonPrefix} `,
    pane.link(cause, reason, { "data-name": "cause" }),
    isInferred ? " (inferred from the order of events)" : "",
  );
}

/**
 * Says where the event is in its recording and, when two are being compared, whether they still agree.
 * @param {HistoryPane} pane
 */
function positionText({ captionEvent, recording, viewer }) {
  const { firstDifference } = viewer.contents;
  const position = `event ${captionEvent.number + 1} of ${recording.eventCount}`;
  if (firstDifference === undefined) return position;
  if (firstDifference < 0 || captionEvent.number < firstDifference) return `${position} · the same in both`;
  return captionEvent.number === firstDifference ? `${position} · the first difference` : position;
}

/**
 * @param {Viewer} viewer
 * @param {QuestionRow} question
 */
function questionBanner(viewer, question) {
  /** @type {(label: string, onclick: () => void) => HTMLElement} */
  const button = (label, onclick) => element("button", { "data-name": label, onclick }, label);
  const stopAsking = () => {
    viewer.isQuiz = false;
    viewer.draw();
  };
  return element(
    "p",
    { class: "question" },
    element("b", {}, question.text),
    button("Yes", () => viewer.answer(true)),
    button("No", () => viewer.answer(false)),
    button("Stop asking", stopAsking),
  );
}

/**
 * @param {Viewer} viewer
 * @param {Verdict} verdict
 */
function verdictBanner({ answers }, { isRight, explanation }) {
  const score = [...answers.values()].filter(Boolean).length;
  return element(
    "p",
    { class: "verdict" },
    element("b", { class: isRight ? "success" : "failure" }, isRight ? "✓ Right. " : "✕ Not this time. "),
    explanation,
    element("span", { class: "quiet" }, ` ${score} of ${answers.size} right so far.`),
  );
}
