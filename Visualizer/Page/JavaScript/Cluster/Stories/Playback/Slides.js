// Slides.js: lays out a story as printable slides, one for each step.
//
// A slide shows the cluster at the end of its step, with the caption. If the next step has a multiple-choice question,
// it goes at the bottom, so that a class can discuss it before the next slide reveals the answer.
//
// READ NEXT  Stories.js

import { byID, element, fill } from "Elements.js";
import { renderCaption, RingWithHighlights } from "Highlights.js";
import { choicesOf } from "Question.js";
import { citation } from "StoryPlayer.js";
import { StoryRunner } from "StoryRunner.js";

/** @import { Player } from "Player.js" */
/** @import { StepResult } from "StoryRunner.js" */
/** @import { Scene } from "Types/Scene.js" */
/** @import { Question, Story } from "Types/Story.js" */

/**
 * Simulates the story and adds each slide as it becomes ready. Printing is enabled after the last one.
 * @param {Story} story
 * @param {Player} player
 */
export async function showSlides(story, player) {
  const runner = new StoryRunner(story, player.simulator);
  const button = element(
    "button",
    { class: "is-primary", disabled: "", onclick: () => print() },
    "Print, or save as PDF",
  );
  fill(byID("slides"), element("div", { class: "transport" }, button));
  document.body.dataset.story = story.name;

  // The user may navigate away while we wait for the simulator. Site.js then clears the slides, including the button.
  const hasUserLeft = () => !button.isConnected;
  try {
    for (const index of story.steps.keys()) {
      const result = await runner.result(index);
      if (hasUserLeft()) return;
      addSlide(story, index, result);
    }
    button.disabled = false;
    player.state = "ready";
  } catch (error) {
    if (!hasUserLeft()) player.fail(error, location.hash);
  }
}

/**
 * @param {Story} story
 * @param {number} index
 * @param {StepResult} result
 */
function addSlide({ title, steps, source }, index, { scene, finalDisplay, inspector, caption }) {
  // A slide reuses the IDs of the page's main diagram so that the same styles apply. Looking up those IDs still finds
  // the originals, because they come first in the document.
  const container = element("div", { id: "ring", class: "ring", inert: "" });
  const slideNumber = element("small", {}, `${index + 1} / ${steps.length}`);
  const slide = element(
    "article",
    { class: "slide" },
    element("h2", {}, title, element("cite", {}, citation(source)), slideNumber),
    container,
    element("div", { id: "quorum-bar", hidden: "" }),
    element("p", { class: "caption" }, element("span", {}, renderCaption(caption))),
    questionFooter(steps[index + 1]?.ask, scene),
  );
  byID("slides").append(slide);

  // Drawing measures elements, so the slide has to be in the document first.
  const ring = new RingWithHighlights(container);
  ring.display = finalDisplay;
  ring.isReadOnly = true;
  fill(ring.inset, inspector);
  ring.draw(scene);
}

/**
 * Creates a footer with a multiple-choice question, or returns null if there's no such question.
 * @param {Question | undefined} question
 * @param {Scene} scene
 */
function questionFooter(question, scene) {
  if (!question || question.action !== undefined) return null;
  const choices = Object.keys(choicesOf(question, scene)).map((label) => element("i", {}, label));
  return element("footer", {}, element("span", {}, renderCaption(question.say)), choices);
}
