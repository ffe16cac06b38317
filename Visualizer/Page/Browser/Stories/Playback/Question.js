// Question.js: what a story asks before it plays a step. The field `ask` has the question in `say`, and one of these:
//
//     choices   the words of each answer, with the claim that makes it right
//     member    the reader clicks a member; a function from its name to that claim
//     action      the words of a button. The reader chooses a moment `within` so many milliseconds, at which the lines of
//               `enter` follow those of the step. If the reader skips the question, that is the `usual` moment
//
// No question says which answer is right. The members decide that, by what they have done at the end of the step.
//
// READ NEXT  Slides.js

import { element } from "Elements.js";

export function choicesOf({ choices = {}, member }, { members }) {
  return member ? Object.fromEntries(members.map(({ name }) => [name, member(name)])) : choices;
}

export function rightAnswers(ask, scene) {
  return Object.entries(choicesOf(ask, scene)).filter(([, claim]) => claim(scene)).map(([words]) => words);
}

export function choiceButtons(ask, scene, answer) {
  return Object.keys(choicesOf(ask, scene)).map((words) => element("button", { onclick: () => answer(words) }, words));
}

/** `preview` and `act` receive the milliseconds since the beginning of the step. */
export function actionControls({ action, within }, preview, act) {
  const slider = element("input", { type: "range", max: within, step: 5, value: 0, "aria-label": "Time" });
  slider.addEventListener("input", () => preview(slider.valueAsNumber));
  return [slider, element("button", { onclick: () => act(slider.valueAsNumber) }, action)];
}

export function feedback(answer, right) {
  if (right.includes(answer)) return element("span", { class: "feedback is-right" }, `✓ “${answer}” is right`);
  return element("span", { class: "feedback" }, `The answer is “${right.join("” or “")}”`);
}
