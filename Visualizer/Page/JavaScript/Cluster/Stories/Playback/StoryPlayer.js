// StoryPlayer.js: lets the user step through a story, with buttons or the keyboard.
//
// StoryRunner.js simulates each step, and this file presents the result: it animates the ring (the cluster diagram),
// shows the caption, and keeps the URL up to date. Moving forward plays a step, while moving back jumps straight to a
// step's final scene. If a step has a question, Next asks it first, and the step plays once it's answered or skipped.
//
// A caption's outcome only appears when its step has played, and that's usually where the lesson is. So Next never
// leaves a step that's still in progress. It finishes the step instead, and the next press moves on:
//
//     ready --Next--> moving --the animation ends--> finishing --a second later--> ready
//                        '-------------- Next ------------'------- Next ----------^
//
// Results arrive asynchronously, and the user may have moved on by then. So we count navigations, and drop a result if
// the count has changed while we were waiting for it.
//
// READ NEXT  StoryRunner.js

import { editorLink } from "CustomStory.js";
import { asInstance, byID, element, fill, required } from "Elements.js";
import { renderCaption, splitCaption } from "Highlights.js";
import { link, linkOfRun, maxQuotedNumberLength } from "Links.js";
import { showMenu } from "Menu.js";
import { furtherReading } from "ProjectLinks.js";
import { actionControls, choiceButtons, feedback } from "Question.js";
import { stories } from "Stories.js";
import { StoryRunner } from "StoryRunner.js";

/** @import { URLField } from "Links.js" */
/** @import { Player } from "Player.js" */
/** @import { StepResult } from "StoryRunner.js" */
/** @import { ActionQuestion, ChoiceQuestion, Story } from "Types/Story.js" */

/**
 * A step longer than this many simulated milliseconds has its idle periods sped up in proportion, so that they
 * add up to less than six seconds. Messages still move at their usual speed.
 */
const longestStepAtNormalSpeed = 1200;

/**
 * For this long after a step has ended by itself, Next still only finishes it. Someone who clicks just as the outcome
 * appears was trying to see it, and would otherwise skip it.
 */
const finishingSeconds = 1;

export class StoryPlayer {
  /** @type {Player} */
  player;

  /** @type {StoryRunner | null} Runs the open story. Null while another part of the page is open. */
  runner = null;

  /** The step that's on screen or being loaded. */
  stepIndex = 0;

  /** @type {StepResult | null} The step that's on screen, or null until one has loaded. */
  stepResult = null;

  /** The moment on screen, in simulated milliseconds. */
  time = 0;

  /** Whether to show the end of the current step right away. Next sets this, even while the step is still loading. */
  skipsAnimation = false;

  /** Goes up whenever the user moves to a step or leaves the story. */
  navigationCount = 0;

  /** @type {HTMLButtonElement[]} One button for each step. */
  progressDots = [];

  backButton = asInstance(byID("back"), HTMLButtonElement);
  nextButton = asInstance(byID("next"), HTMLButtonElement);
  sourceLine = byID("story").appendChild(element("cite", {}));

  /** @param {Player} player */
  constructor(player) {
    this.player = player;

    /** @type {Record<string, (result: StepResult) => void>} */
    const clickHandlers = {
      next: () => this.goForward(),
      back: () => this.goBack(),
      "take-over": ({ run }) => {
        location.hash = linkOfRun([["sandbox", ""]], run, this.time);
      },
      "to-slides": () => {
        location.hash = link(["slides", this.story.name], ...this.customStoryFields);
      },
      "story-details": ({ animation }) => player.showDetails(animation, this.time),
    };
    for (const [id, handler] of Object.entries(clickHandlers)) {
      byID(id).addEventListener("click", () => {
        if (this.stepResult) handler(this.stepResult);
      });
    }

    // After a mouse click on Back or a progress dot, Space should advance the story rather than repeat that click.
    byID("story").addEventListener("click", (event) => {
      const isMouseClick = event.detail > 0;
      if (isMouseClick && happenedIn(event, "#back, #progress")) this.nextButton.focus();
    });
    addEventListener("keydown", (event) => this.handleKey(event));
  }

  /**
   * @param {Story} story
   * @param {string} stepNumber The step to start at, as written in the URL. It counts from 1.
   */
  open(story, stepNumber) {
    const count = story.steps.length;
    if (!/^[1-9]\d*$/.test(stepNumber) || Number(stepNumber) > count) {
      const excerpt = stepNumber.slice(0, maxQuotedNumberLength);
      throw new Error(`this story has steps 1 to ${count}, so there's no step “${excerpt}”`);
    }

    this.runner = new StoryRunner(story, this.player.simulator);
    this.player.ring.isReadOnly = true;
    this.progressDots = story.steps.map((_, index) => {
      const onclick = () => this.showStep(index, { animates: index === this.stepIndex + 1 });
      return element("button", { "aria-label": `Step ${index + 1} of ${count}`, onclick });
    });
    fill(byID("progress"), this.progressDots);
    fill(this.sourceLine, citation(story.source));
    document.body.dataset.story = story.name;

    this.showStep(Number(stepNumber) - 1, { animates: stepNumber === "1" });
  }

  close() {
    this.runner = null;
    this.stepResult = null;
    this.navigationCount += 1;
    this.isAsking = false;
    fill(this.player.ring.inset);
    delete document.body.dataset.story;
  }

  /** The open story. Only valid between `open` and `close`. */
  get story() {
    return required(this.runner).story;
  }

  /** The story after this one in the course, or undefined after the last. */
  get nextStory() {
    return stories.at(stories.indexOf(this.story) + 1);
  }

  get isAtLastStep() {
    return this.stepIndex === this.story.steps.length - 1;
  }

  // MARK: - Navigation

  /** @param {KeyboardEvent} event */
  handleKey(event) {
    if (!this.stepResult || event.altKey || event.metaKey) return;
    const direction = directionOfKey(event);
    if (!direction || asInstance(byID("replay"), HTMLDialogElement).open) return;

    event.preventDefault();
    if (direction === "forward") this.goForward();
    else this.goBack();
  }

  /** Whether a step or a question is loading or playing, so that the user hasn't seen all of it yet. */
  get isInProgress() {
    return this.player.state === "moving" || this.player.state === "finishing";
  }

  /**
   * Finishes the current step, or else moves on to the next question, step or story. The challenges follow the last
   * story.
   */
  goForward() {
    const index = this.stepIndex + 1;
    const step = this.story.steps.at(index);
    const hasFailed = this.player.state === "failed";
    if (this.isInProgress) {
      this.skipsAnimation = true;
      this.player.onFrame?.(0);
    } else if (step?.ask && !this.isAsking && !hasFailed) {
      this.ask(index);
    } else if (step) {
      this.showStep(index, { animates: true });
    } else if (!this.nextButton.disabled) {
      location.hash = this.nextStory ? link(["story", this.nextStory.name]) : link(["challenges", ""]);
    }
  }

  /** Dismisses the question if there is one, and otherwise returns to the previous step. */
  goBack() {
    const index = this.isAsking ? this.stepIndex : this.stepIndex - 1;
    if (index >= 0) this.showStep(index, { animates: false });
  }

  /**
   * A teacher's own story only exists in the URL, so every link to it has to include its text.
   * @returns {URLField[]}
   */
  get customStoryFields() {
    return this.story.text ? [["text", this.story.text]] : [];
  }

  /** @param {number} index */
  linkToStep(index) {
    return link(["story", this.story.name], ["step", index + 1], ...this.customStoryFields);
  }

  // MARK: - Questions

  /** Whether the next step's question is on screen. It's stored as a CSS class because the styles depend on it. */
  get isAsking() {
    return document.body.classList.contains("is-asking");
  }

  set isAsking(isAsking) {
    document.body.classList.toggle("is-asking", isAsking);
  }

  /**
   * Asks the question for step `index`. The step before it must be on screen, and finished.
   * @param {number} index
   */
  ask(index) {
    const question = required(this.story.steps[index].ask);
    this.isAsking = true;
    this.player.codePane.showNotice("Answer first. The code could give it away.");
    byID("menu").hidePopover();
    if (question.action === undefined) this.askForChoice(index, question);
    else this.askForMoment(index, question);
  }

  /**
   * Offers a button for each answer. If the answers are members, clicking one in the ring works too.
   * @param {number} index
   * @param {ChoiceQuestion} question
   */
  askForChoice(index, question) {
    const { ring } = this.player;
    const { scene } = required(this.stepResult);

    /** @param {string} answer */
    const onAnswer = (answer) => this.showStep(index, { animates: true, answer });
    if (question.member) {
      ring.choose = ({ member }) => {
        if (member) onAnswer(member);
      };
    }

    // The highlights belong to the caption that the question replaces, so clear them.
    ring.display = { ...ring.display, asksForMember: Boolean(question.member) };
    ring.draw({ ...scene, targets: [], changes: [] });

    const text = question.member ? `${question.say} Click on it.` : question.say;
    this.drawQuestion(text, choiceButtons(question, scene, onAnswer));
  }

  /**
   * Lets the user scrub through a preview of the step and choose when the question's action happens.
   * @param {number} index
   * @param {ActionQuestion} question
   */
  async askForMoment(index, question) {
    const { ring } = this.player;
    const runner = required(this.runner);
    const navigation = this.navigationCount;
    this.player.state = "moving";
    const { animation, start, display } = await runner.dryRun(index);
    if (navigation !== this.navigationCount) return;

    /** @param {number} delay */
    const drawPreview = (delay) => ring.draw(animation.scene(start + delay));
    ring.display = display;
    drawPreview(0);

    const controls = actionControls(question, drawPreview, (delay) => {
      runner.rerun(index, delay);
      this.showStep(index, { animates: true, answer: question.action, startOffset: delay });
    });
    this.drawQuestion(question.say, controls);
  }

  /**
   * @param {string} text
   * @param {HTMLElement[]} controls
   */
  drawQuestion(text, controls) {
    fill(byID("caption"), captionElement(text), element("span", { class: "answers" }, controls));
    this.nextButton.textContent = "Skip";
    this.backButton.disabled = false;
    this.player.state = "ready";
  }

  // MARK: - Playback

  /**
   * Loads a step and starts showing it, or shows an error if it fails.
   * @param {number} index
   * @param {object} options
   * @param {boolean} options.animates Whether to play the step rather than jump to its end.
   * @param {string} [options.answer] The user's answer to the step's question.
   * @param {number} [options.startOffset] How many milliseconds to skip because the user has already previewed them.
   */
  async showStep(index, { animates, answer, startOffset = 0 }) {
    const { player, story } = this;
    const runner = required(this.runner);
    this.navigationCount += 1;
    const navigation = this.navigationCount;

    this.stepIndex = index;
    this.isAsking = false;
    this.skipsAnimation = !animates || player.prefersReducedMotion;
    player.onFrame = null;
    player.state = "moving";
    player.ring.choose = (selection, node) => {
      showMenu(selection, node, required(player.ring.scene));
      player.codePane.pick(selection.packet?.message?.startEvent);
    };
    if (answer) this.nextButton.focus({ preventScroll: true });
    byID("menu").hidePopover();

    try {
      const result = await runner.result(index);
      if (navigation !== this.navigationCount) return;
      this.time = result.start + startOffset;
      if (this.time >= result.end) this.skipsAnimation = true;
      this.startPlayback(result, answer);

      // Simulate the next step while the user reads this one. If it fails, they'll see the error when they get there.
      if (index + 1 < story.steps.length) runner.result(index + 1).catch(() => {});
    } catch (error) {
      if (navigation !== this.navigationCount) return;
      player.fail(error, this.linkToStep(index), story.text ? [editorLink(story.text), "Edit the story."] : undefined);
    }
  }

  /**
   * @param {StepResult} result
   * @param {string} [answer]
   */
  startPlayback(result, answer) {
    this.stepResult = result;
    byID("problem").hidden = true;
    this.player.ring.display = result.finalDisplay;
    fill(this.player.ring.inset);

    // If the user has just answered a question, even the caption's opening could give it away, so all of it waits.
    if (answer) fill(byID("caption"), captionElement("Let's see …"));
    else this.drawCaption(result.caption, null);
    this.updateNavigation();

    this.player.onFrame = (seconds) => this.drawFrame(seconds, answer);
    this.drawFrame(0, answer);
  }

  /** Updates the progress dots, the buttons and the URL for the current step. */
  updateNavigation() {
    const current = this.stepIndex;
    for (const [index, dot] of this.progressDots.entries()) {
      dot.className = index <= current ? "is-done" : "";
      dot.ariaCurrent = index === current ? "step" : "false";
      dot.tabIndex = index === current ? 0 : -1;
    }

    this.backButton.disabled = current === 0;
    this.updateNextButton();
    document.body.dataset.step = String(current + 1);
    history.replaceState(null, "", this.linkToStep(current));
  }

  /** Once the last step has finished, Next names the following story. */
  updateNextButton() {
    // A story that's embedded in the book or written by a teacher doesn't lead on to another one.
    const isStandalone = document.body.matches(".is-embedded") || Boolean(this.story.text);
    const isOver = this.isAtLastStep && !this.isInProgress;
    this.nextButton.textContent = isOver && !isStandalone ? `Next: ${this.nextStory?.title ?? "Challenges"}` : "Next";
    this.nextButton.disabled = isOver && isStandalone;
  }

  /**
   * Advances the animation. At the end of the step, it stops and adds the highlights, inspector and feedback.
   * @param {number} seconds The real time since the last frame.
   * @param {string} [answer]
   */
  drawFrame(seconds, answer) {
    const { ring } = this.player;
    const { animation, start, end, scene, inspector, caption, correctAnswers } = required(this.stepResult);
    const speedup = Math.max(1, (end - start) / longestStepAtNormalSpeed);
    this.time = this.skipsAnimation ? end : Math.min(end, animation.advance(this.time, seconds, speedup));
    this.drawCode(animation);
    if (this.time < end) {
      ring.draw(animation.scene(this.time));
      return;
    }

    fill(ring.inset, inspector);
    ring.draw(scene);
    if (answer) this.drawCaption(caption, correctAnswers ? feedback(answer, correctAnswers) : null);
    this.finishStep();
  }

  /**
   * Shows the latest event that the step's `site` decided. Until there is one, the code follows whatever happens, and
   * so it does in a teacher's own story, which has no sites.
   * @param {StepResult["animation"]} animation
   */
  drawCode(animation) {
    const { site } = this.story.steps[this.stepIndex];
    const last = animation.eventAt(this.time);
    const decided = animation.chapter.events.findLast((event) => event.number <= last && event.site === site);
    this.player.showCode(animation, this.time, { current: site || this.story.text ? decided : null });
  }

  /** Makes the step ready for the next press. If it has ended by itself, that waits for `finishingSeconds`. */
  finishStep() {
    const { player } = this;
    let secondsLeft = finishingSeconds;
    player.state = "finishing";
    player.onFrame = (seconds) => {
      secondsLeft -= seconds;
      if (secondsLeft > 0 && !this.skipsAnimation) return;
      player.onFrame = null;
      player.state = "ready";
      this.updateNextButton();
    };
    player.onFrame(0);
  }

  /**
   * Shows a step's caption. Stories.css hides its outcome until the step has played, so that the words never get ahead
   * of the diagram. The last caption is followed by links to the story's chapter and source file.
   * @param {string} text
   * @param {HTMLElement | null} answerFeedback
   */
  drawCaption(text, answerFeedback) {
    const links = this.isAtLastStep ? furtherReading(this.story) : null;
    const { opening, outcome } = splitCaption(text);
    const parts = [renderCaption(opening), element("span", { class: "caption-outcome" }, renderCaption(outcome))];
    fill(byID("caption"), answerFeedback, element("span", {}, parts), links);
  }
}

/**
 * Links to the incident report behind a story, with the URL spelled out so that it survives printing. The URL is
 * trusted, because a teacher's own story can't set one.
 * @param {string | undefined} source
 */
export function citation(source) {
  if (!source) return [];
  const label = source.replace(/^https:\/\/|\/$/g, "");
  return ["Source: ", element("a", { href: source, target: "_blank", rel: "noreferrer" }, label)];
}

/** @param {string} text */
function captionElement(text) {
  return element("span", {}, renderCaption(text));
}

/**
 * Returns which way a key moves through the story. It's null for other keys, and if the focused control needs the key.
 * @param {KeyboardEvent} event
 */
function directionOfKey(event) {
  const { key, shiftKey } = event;
  if (key === " " && happenedIn(event, "button, a, [role=button]")) return null;
  if (key.startsWith("Arrow") && happenedIn(event, "input")) return null;

  if (key === " ") return shiftKey ? "back" : "forward";
  if (key === "ArrowRight" || key === "PageDown") return "forward";
  if (key === "ArrowLeft" || key === "PageUp") return "back";
  return null;
}

/**
 * Whether an event's target, or one of its ancestors, matches the selector.
 * @param {Event} event
 * @param {string} selector
 */
function happenedIn({ target }, selector) {
  return target instanceof Element && target.closest(selector) !== null;
}
