// Question.js: the controls and feedback for a question that a story asks before it plays a step.
//
// A step's `ask` field holds one of three kinds of question (Story.js):
//
//     choices   The user predicts what will happen by picking an answer.
//     member    The same, but the answers are the cluster's members.
//     action    The user picks a moment with a slider, and a button runs some commands then, such as a power cut.
//
// A story never states the correct answer. Instead, each answer has a claim, a condition on the cluster's state, and is
// correct if that holds at the end of the step. So the feedback always agrees with what the cluster really did.
//
// READ NEXT  Slides.js

import { element } from "Elements.js";

/** @import { Scene } from "Types/Scene.js" */
/** @import { ActionQuestion, ChoiceQuestion, Claim } from "Types/Story.js" */

/** The slider's resolution, in milliseconds. */
const sliderStep = 5;

/**
 * Returns each answer's label, with the claim that makes it correct.
 * @param {ChoiceQuestion} question
 * @param {Scene} scene
 * @returns {Record<string, Claim>}
 */
export function choicesOf({ choices = {}, member: claimForMember }, { members }) {
  if (!claimForMember) return choices;
  return Object.fromEntries(members.map(({ name }) => [name, claimForMember(name)]));
}

/**
 * Returns the labels of the answers that came true.
 * @param {ChoiceQuestion} question
 * @param {Scene} finalScene
 */
export function findCorrectAnswers(question, finalScene) {
  const choices = Object.entries(choicesOf(question, finalScene));
  return choices.filter(([, claim]) => claim(finalScene)).map(([label]) => label);
}

/**
 * @param {ChoiceQuestion} question
 * @param {Scene} scene
 * @param {(label: string) => void} onAnswer
 */
export function choiceButtons(question, scene, onAnswer) {
  const labels = Object.keys(choicesOf(question, scene));
  return labels.map((label) => element("button", { onclick: () => onAnswer(label) }, label));
}

/**
 * Creates an action's slider and button. Both callbacks get the chosen moment, in milliseconds from the step's start.
 * @param {ActionQuestion} question
 * @param {(delay: number) => void} onSlide
 * @param {(delay: number) => void} onConfirm
 */
export function actionControls({ action, within }, onSlide, onConfirm) {
  const slider = element("input", { type: "range", max: within, step: sliderStep, value: 0, "aria-label": "Time" });
  slider.addEventListener("input", () => onSlide(slider.valueAsNumber));
  const button = element("button", { onclick: () => onConfirm(slider.valueAsNumber) }, action);
  return [slider, button];
}

/**
 * Creates the line that confirms or corrects the user's answer.
 * @param {string} answer
 * @param {string[]} correctAnswers
 */
export function feedback(answer, correctAnswers) {
  if (correctAnswers.includes(answer)) return element("span", { class: "feedback is-right" }, `✓ “${answer}” is right`);
  return element("span", { class: "feedback" }, `The answer is “${correctAnswers.join("” or “")}”`);
}
