// StoryRunner.js: lets the members execute the steps of a story.
//
// A step has no fixed length. It enters its commands, and lasts until its claim is true of the real members. If that
// never happens, the page says so instead of showing a caption that is false. The result is a TAKE: an animation, the part of
// it to show, and its last scene.
//
// READ NEXT  Highlights.js

import { leaderInspector, messageInspector } from "Inspector.js";
import { changesBetween, selectorOf, targetsOf } from "Highlights.js";
import { rightAnswers } from "Question.js";

/** How many milliseconds a step may need. The first length is enough for most, and cheaper. */
const horizons = [3000, 9000];

export class StoryRunner {
  known = [];

  constructor(story, simulator) {
    this.story = story;
    this.simulator = simulator;
  }

  of(number) {
    return (this.known[number] ??= this.runStep(number, this.story.steps[number].ask?.usual));
  }

  /** The reader has done the action of a step, which changes all later ones. */
  redo(number, moment) {
    this.known.length = number;
    this.known[number] = this.runStep(number, moment);
  }

  /** A step without its action, for choosing the moment. */
  async dryRun(number) {
    const { run, start, display } = await this.prepare(number, []);
    return { start, display, animation: await this.simulator.animation(run, start, horizons[0]) };
  }

  async prepare(number, action) {
    const step = this.story.steps[number];
    const before = step.setup ? null : await this.of(number - (step.back ?? 1));
    const { actions: opening = [], start: begin = 0, ...setup } = step.setup ?? {};
    const start = before?.end ?? begin;
    const actions = [...(before?.run.actions ?? opening)];
    let entered = start;
    for (const line of [...step.enter ?? [], ...action]) {
      if (typeof line === "number") entered += line;
      else actions.push([entered, line]);
    }
    const display = { hides: [], showsRevisions: false, ...before?.display, ...step.display };
    return { before, start, entered, display, run: { setup: before?.run.setup ?? setup, actions } };
  }

  async runStep(number, moment) {
    const step = this.story.steps[number];
    const { before, start, entered, display, run } = await this.prepare(
      number,
      step.ask?.action ? [moment, ...step.ask.enter] : [],
    );
    const failure = (why) => new Error(`step ${number + 1} of this story doesn't match its caption: ${why}`);
    let animation, end;
    for (const horizon of horizons) {
      const isKnown = before && !step.enter && before.animation.end >= start + horizon - 1000;
      animation = isKnown ? before.animation : await this.simulator.animation(run, start, entered - start + horizon);
      const wrong = animation.sandbox.lines.find(isMistake);
      if (wrong) throw failure(`the prompt answers “${wrong.text}” with “${wrong.outputs[0].text}”`);
      end = firstMoment(animation, entered + (step.after ?? 0), step);
      if (end !== null) break;
    }
    const scene = animation.scene(end ?? animation.end);
    if (end === null || !(step.claim ?? step.until)(scene)) {
      throw failure(step.explain?.(scene, end === null) ?? "this is a bug");
    }
    const inspector = inspectorFor(step, scene);
    if (step.inside !== undefined && !inspector) throw failure(`no leader and no message is called “${step.inside}”`);
    const right = step.ask && !step.ask.action ? rightAnswers(step.ask, scene) : null;
    if (right?.length === 0) throw failure("its question has no correct answer");
    const caption = captionOf(step, scene);
    scene.targets = targetsOf(caption);
    // This throws if a teacher has misspelled a target.
    scene.targets.forEach(selectorOf);
    scene.changes = before ? changesBetween(before.scene, scene) : [];
    const finalDisplay = inspector ? { ...display, hides: [...display.hides, "client"] } : display;
    return { run, animation, start, end, scene, display, finalDisplay, inspector, caption, right };
  }
}

/** The prompt has rejected the line. A member that refuses to start can be the point of a story. */
function isMistake({ time, outputs: [first] }) {
  return first?.kind === "invalidCommand" && first.time === time;
}

/** The end of a step: `linger` milliseconds after `until` has become true. */
function firstMoment(animation, start, { until = () => true, linger = 0 }) {
  for (let time = start; time + linger + 2 * animation.latency <= animation.end; time += 5) {
    if (until(animation.scene(time))) return time + linger;
  }
  return null;
}

function inspectorFor({ inside, say }, scene) {
  const packet = scene.packets.findLast(({ word, message, isRoutine }) => message && !isRoutine && word === inside);
  return packet ? messageInspector(packet, say) : inside && leaderInspector(scene, inside, say);
}

function captionOf({ say, outcomes = [] }, scene) {
  const newestFirst = scene.members.toSorted((one, other) => other.term - one.term);
  const outcome = outcomes.find(({ claim }) => claim(scene));
  return (outcome ? `${outcome.say} ${say}` : say)
    .replace(/\{(\w+)\}/g, (word, role) => newestFirst.find((member) => member.role === role)?.name ?? word);
}
