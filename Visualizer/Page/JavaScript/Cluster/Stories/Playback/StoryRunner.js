// StoryRunner.js: runs a story's steps on the simulated cluster, and checks that their captions are true.
//
// A step has no fixed length. It runs some commands and then waits for a claim, which is a condition on a scene (the
// cluster's state at one moment). Running it takes three stages:
//
//     1  plan       Append the step's commands to those of the steps that lead up to it.
//     2  simulate   Run them, and search for the first moment at which the step's `until` claim holds.
//     3  runStep    Check the final scene, and work out the caption and highlights.
//
// If the cluster doesn't do what the story says, the step fails with an error instead of showing a false caption.
// StoryPlayer.js and Slides.js display the results. Times are simulated milliseconds.
//
// READ NEXT  Highlights.js

import { required } from "Elements.js";
import { changesBetween, selectorOf, targetsOf } from "Highlights.js";
import { leaderInspector, messageInspector } from "Inspector.js";
import { findCorrectAnswers } from "Question.js";

/** @import { MachineAnimation } from "MachineAnimation.js" */
/** @import { Simulator } from "Simulator.js" */
/** @import { CommandLine } from "Types/SandboxData.js" */
/** @import { DisplayOptions, Scene } from "Types/Scene.js" */
/** @import { Run, Story, StoryStep } from "Types/Story.js" */

/**
 * @typedef {object} StepPlan
 * @property {StepResult | null} previous The step that this one continues, or null if it starts a new cluster.
 * @property {Run} run
 * @property {number} start
 * @property {number} scriptEnd When the step's commands have all been entered.
 * @property {DisplayOptions} display
 */

/**
 * @typedef {object} StepResult
 * @property {Run} run Reproduces the cluster, up to and including this step.
 * @property {MachineAnimation} animation The step is the part from `start` to `end`.
 * @property {number} start
 * @property {number} end
 * @property {Scene} scene The final scene, with highlights.
 * @property {DisplayOptions} display The options that the next step inherits.
 * @property {DisplayOptions} finalDisplay The options to draw with. They hide the client if there's an inspector.
 * @property {HTMLElement | null} inspector A panel with a message's fields, or a leader's view of its followers.
 * @property {string} caption
 * @property {string[] | null} correctAnswers Null unless the step has a multiple-choice question.
 */

/** How far to simulate past a step's commands. The short lookahead is cheaper, and is enough for most steps. */
const shortLookahead = 3000;
const longLookahead = 9000;

/** How far an animation may fall short of the lookahead and still be reused, which saves a simulation. */
const reuseTolerance = 1000;

/** The time between the scenes that we test when searching for a step's end. */
const searchInterval = 5;

export class StoryRunner {
  /** @type {Story} */
  story;

  /** @type {Simulator} */
  simulator;

  /** @type {Promise<StepResult>[]} The results requested so far, by step index. */
  cache = [];

  /**
   * @param {Story} story
   * @param {Simulator} simulator
   */
  constructor(story, simulator) {
    this.story = story;
    this.simulator = simulator;
  }

  /**
   * Returns a step's result, running it and the steps it depends on if necessary.
   * @param {number} index
   */
  result(index) {
    this.cache[index] ??= this.runStep(index);
    return this.cache[index];
  }

  /**
   * Reruns a step with its question's action at the moment the user chose. That invalidates all later steps.
   * @param {number} index
   * @param {number} actionDelay
   */
  rerun(index, actionDelay) {
    this.cache.length = index;
    this.cache[index] = this.runStep(index, actionDelay);
  }

  /**
   * Simulates a step without its question's action, so the user can scrub through it and choose a moment.
   * @param {number} index
   */
  async dryRun(index) {
    const { run, start, display } = await this.plan(index, []);
    const animation = await this.simulator.animation(run, start, shortLookahead);
    return { start, display, animation };
  }

  /**
   * Plans, simulates and checks a step. Throws if the cluster doesn't do what the story says.
   * @param {number} index
   * @param {number} [actionDelay] When to run the question's action, if the user has chosen a moment.
   * @returns {Promise<StepResult>}
   */
  async runStep(index, actionDelay) {
    const step = this.story.steps[index];
    const question = step.ask;
    const hasAction = question?.action !== undefined;
    const actionScript = hasAction ? [actionDelay ?? question.defaultDelay, ...question.enter] : [];
    const plan = await this.plan(index, actionScript);
    const { animation, end } = await this.simulate(index, plan);

    // Check that the cluster did what the story says.
    const scene = animation.scene(end ?? animation.end);
    const claim = required(step.claim ?? step.until);
    const hasTimedOut = end === null;
    if (hasTimedOut || !claim(scene)) {
      const reason = step.explain?.(scene, hasTimedOut) ?? "this is a bug";
      throw stepError(index, reason);
    }

    const inspector = inspectorFor(step, scene);
    if (step.inside !== undefined && !inspector) {
      throw stepError(index, `no leader and no message is called “${step.inside}”`);
    }

    const correctAnswers = question && !hasAction ? findCorrectAnswers(question, scene) : null;
    if (correctAnswers?.length === 0) throw stepError(index, "its question has no correct answer");

    // Mark what the caption refers to and what the step changed. `selectorOf` throws if a target is misspelled.
    const { previous, run, start, display } = plan;
    const caption = captionOf(step, scene);
    scene.targets = targetsOf(caption);
    scene.targets.forEach(selectorOf);
    scene.changes = previous ? changesBetween(previous.scene, scene) : [];

    /** @type {DisplayOptions} */
    const finalDisplay = inspector ? { ...display, hiddenParts: [...display.hiddenParts, "client"] } : display;
    return { run, animation, start, end, scene, display, finalDisplay, inspector, caption, correctAnswers };
  }

  /**
   * Schedules a step's commands, either in a new cluster or after the step that it continues.
   * @param {number} index
   * @param {(string | number)[]} extraScript Commands and pauses that follow the step's own.
   * @returns {Promise<StepPlan>}
   */
  async plan(index, extraScript) {
    const step = this.story.steps[index];
    const previous = step.setup ? null : await this.result(index - (step.back ?? 1));
    const { run, end: start } = previous ?? initialRun(step);

    const actions = [...run.actions];
    let time = start;
    for (const item of [...step.enter ?? [], ...extraScript]) {
      if (typeof item === "number") time += item;
      else actions.push([time, item]);
    }

    const display = { hiddenParts: [], showsRevisions: false, ...previous?.display, ...step.display };
    return { previous, run: { setup: run.setup, actions }, start, scriptEnd: time, display };
  }

  /**
   * Simulates a step and finds its end, which is null if even the long lookahead doesn't reach it.
   * @param {number} index
   * @param {StepPlan} plan
   */
  async simulate(index, plan) {
    const attempt = await this.simulateAhead(index, plan, shortLookahead);
    return attempt.end === null ? await this.simulateAhead(index, plan, longLookahead) : attempt;
  }

  /**
   * Looks for a step's end within `lookahead` of its last command. Throws if a command is invalid.
   * @param {number} index
   * @param {StepPlan} plan
   * @param {number} lookahead
   */
  async simulateAhead(index, { previous, run, start, scriptEnd }, lookahead) {
    // A step without commands just keeps watching the same run, so the previous animation may already cover it.
    const step = this.story.steps[index];
    const canReuse = previous && !step.enter && previous.animation.end >= start + lookahead - reuseTolerance;
    const duration = scriptEnd - start + lookahead;
    const animation = canReuse ? previous.animation : await this.simulator.animation(run, start, duration);

    const invalid = animation.sandbox.commands.find(isInvalidCommand);
    if (invalid) throw stepError(index, `the prompt answers “${invalid.text}” with “${invalid.outputs[0].text}”`);

    return { animation, end: findEnd(step, animation, scriptEnd) };
  }
}

/**
 * Returns the run that prepares a step's new cluster, and the time when that preparation ends.
 * @param {StoryStep} step
 */
function initialRun(step) {
  const { actions = [], start = 0, ...setup } = required(step.setup);
  return { run: { setup, actions }, end: start };
}

/**
 * @param {number} index
 * @param {string} reason
 */
function stepError(index, reason) {
  return new Error(`step ${index + 1} of this story doesn't match its caption: ${reason}`);
}

/**
 * Whether the prompt rejected a command outright. Other errors, such as a member refusing to start, may be just what
 * the story wants to show.
 * @param {CommandLine} line
 */
function isInvalidCommand({ time, outputs: [firstOutput] }) {
  return firstOutput?.kind === "invalidCommand" && firstOutput.time === time;
}

/**
 * Returns when a step ends, or null if that isn't within the animation.
 * @param {StoryStep} step
 * @param {MachineAnimation} animation
 * @param {number} scriptEnd
 */
function findEnd({ until = () => true, after = 0, linger = 0 }, animation, scriptEnd) {
  // Stop a round trip short of the animation's end, since a message can only be drawn once we know when it arrives.
  const roundTrip = 2 * animation.latency;
  for (let time = scriptEnd + after; time + linger + roundTrip <= animation.end; time += searchInterval) {
    if (until(animation.scene(time))) return time + linger;
  }
  return null;
}

/**
 * Creates the inspector for the message or leader that the step's `inside` names, or returns null if there's none.
 * @param {StoryStep} step
 * @param {Scene} scene
 */
function inspectorFor({ inside, say }, scene) {
  const packet = scene.packets.findLast(({ label, message, isRoutine }) => message && !isRoutine && label === inside);
  if (packet) return messageInspector(packet, say);
  if (!inside) return null;
  return leaderInspector(scene, inside, say);
}

/**
 * Returns a step's caption, beginning with the outcome that came true if it has several.
 * @param {StoryStep} step
 * @param {Scene} scene
 */
function captionOf({ say, outcomes = [] }, scene) {
  const outcome = outcomes.find(({ claim }) => claim(scene));
  const template = outcome ? `${outcome.say} ${say}` : say;

  // Replace placeholders like {leader} with names. There can be two leaders during a partition, so prefer the newer.
  const highestTermFirst = scene.members.toSorted((left, right) => right.term - left.term);
  return template.replace(/\{(\w+)\}/g, (placeholder, role) => {
    return highestTermFirst.find((member) => member.role === role)?.name ?? placeholder;
  });
}
