// Slides.js: all steps of a story at once, each as a page for the printer. A question is on the slide before its
// answer.
//
// READ NEXT  Stories.js

import { byID, element, fill } from "Elements.js";
import { renderCaption, RingWithHighlights } from "Highlights.js";
import { choicesOf } from "Question.js";
import { citation } from "StoryPlayer.js";
import { StoryRunner } from "StoryRunner.js";

export async function showSlides(story, player) {
  const runner = new StoryRunner(story, player.simulator);
  const button = element("button", { class: "strong", disabled: "", onclick: () => print() }, "Print, or save as PDF");
  fill(byID("slides"), element("div", { class: "transport" }, button));
  document.body.dataset.story = story.name;
  try {
    for (const number of story.steps.keys()) {
      const stepResult = await runner.of(number);
      // The reader has left.
      if (!button.isConnected) return;
      addSlide(story, number, stepResult);
    }
    button.disabled = false;
    player.state = "ready";
  } catch (error) {
    if (button.isConnected) player.fail(error, location.hash);
  }
}

/** A slide repeats the IDs of the stage, so that the same styles apply. The stage comes first in the document. */
function addSlide({ title, steps, source }, number, { scene, finalDisplay, inspector, caption }) {
  const container = element("div", { id: "ring", class: "ring", inert: "" });
  const cite = element("cite", {}, citation(source));
  const ask = steps[number + 1]?.ask;
  const choices = Object.keys(choicesOf(ask ?? {}, scene)).map((words) => element("i", {}, words));
  byID("slides").append(element(
    "article",
    { class: "slide" },
    element("h2", {}, title, cite, element("small", {}, `${number + 1} / ${steps.length}`)),
    container,
    element("div", { id: "quorum-bar", hidden: "" }),
    element("p", { class: "caption" }, element("span", {}, renderCaption(caption))),
    choices.length > 0 && element("footer", {}, element("span", {}, renderCaption(ask.say)), choices),
  ));
  const ring = Object.assign(new RingWithHighlights(container), { display: finalDisplay, isReadOnly: true });
  fill(ring.inset, inspector);
  ring.draw(scene);
}
