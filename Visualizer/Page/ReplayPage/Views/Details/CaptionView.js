// CaptionView.js: what happened at this step, and why. With `--predict`, also the question about the next one.
//
// READ NEXT  MembersView.js

import { element } from "Elements.js";

export function captionView(pane) {
  const { captionStep, viewer } = pane;
  const leads = viewer.pane === pane;
  return [
    element("div", { class: `sign ${captionStep.ink}`, "aria-hidden": true }, captionStep.sign),
    element("div", { class: "said" }, element("p", { class: "what" }, captionStep.words), why(pane)),
    element("div", { class: "when" }, element("b", {}, pane.when(captionStep)), place(pane)),
    leads && viewer.verdict && verdict(viewer),
    leads && viewer.question && question(viewer),
  ];
}

/** Without a known cause, the line stays empty, so that the page does not jump. */
function why(pane) {
  const { cause, opening, reason, isInferred } = pane.captionStep;
  if (cause < 0) return element("p", { class: "why" }, "\u00a0");
  return element(
    "p",
    { class: "why" },
    `${opening} `,
    pane.link(cause, reason, { "data-name": "cause" }),
    isInferred ? " (inferred from the order of events)" : "",
  );
}

function place({ captionStep, recording, viewer }) {
  const { difference } = viewer.contents;
  const words = `event ${captionStep.from + 1} of ${recording.count}`;
  if (difference === undefined || (difference >= 0 && captionStep.from > difference)) return words;
  return `${words} · ${captionStep.from === difference ? "the first difference" : "the same in both"}`;
}

function question(viewer) {
  const choice = (words, onclick) => element("button", { "data-name": words, onclick }, words);
  const stopAsking = () => {
    viewer.predicts = false;
    viewer.draw();
  };
  return element(
    "p",
    { class: "question" },
    element("b", {}, viewer.question.words),
    choice("Yes", () => viewer.answer(true)),
    choice("No", () => viewer.answer(false)),
    choice("Stop asking", stopAsking),
  );
}

function verdict({ verdict: { isRight, explanation }, answers }) {
  const right = [...answers.values()].filter(Boolean).length;
  return element(
    "p",
    { class: "verdict" },
    element("b", { class: isRight ? "success" : "failure" }, isRight ? "✓ Right. " : "✕ Not this time. "),
    explanation,
    element("span", { class: "quiet" }, ` ${right} of ${answers.size} right so far.`),
  );
}
