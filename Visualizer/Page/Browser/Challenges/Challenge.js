// Challenge.js: the panel that turns the sandbox into a challenge, with a task, hints and a verdict.
//
// There are two kinds of challenge:
//
//     rule     One of Raft's safety rules is off, and the user has to lose an acknowledged write.
//              LostWriteDetector.swift notices the loss. The user can then replay the same commands with the rule on.
//     repair   The cluster has a hidden fault to find and fix. RepairGrader.js grades the result.
//
// Sandbox.js runs the cluster, and calls `grade` and then `draw` for each moment that it shows. Both the verdict and
// the current hint are derived from the run up to that moment, so they stay correct when the user rewinds.
//
// READ NEXT  RuleChallenges.js

import { asInstance, byID, element, fill, required, set } from "Elements.js";
import { renderCaption } from "Highlights.js";
import { concealMembers } from "MachineAnimation.js";
import { repairChallenges } from "RepairChallenges.js";
import { gradeRepair } from "RepairGrader.js";
import { ruleChallenges } from "RuleChallenges.js";

/** @import { MachineAnimation } from "MachineAnimation.js" */
/** @import { Sandbox } from "Sandbox.js" */
/** @import { CommandLine, SandboxData } from "Types/SandboxData.js" */
/** @import { Scene } from "Types/Scene.js" */
/** @import { RepairChallenge, RuleChallenge, SeededChallenge, Setup, Verdict } from "Types/Story.js" */

export const challenges = [...ruleChallenges, ...repairChallenges];

/** Commands that change nothing, so the hints still apply after them. */
const readOnlyCommand = /\b(help|status|health|list|get|watch)\b/;

/** Seeds have at most nine digits. */
const seedCount = 1e9;

/** Grading a repair scans the whole run, so during playback a verdict is reused for this many simulated ms. */
const gradingInterval = 100;

/** How many milliseconds a command gets to take effect, unless the next hint says otherwise. */
const defaultHintDelay = 100;

/**
 * Combines a challenge with the URL's seed, which selects the fault in a repair challenge.
 * @param {RuleChallenge | RepairChallenge} challenge
 * @param {URLSearchParams} fields
 * @returns {SeededChallenge}
 */
export function withSeed(challenge, fields) {
  const digits = fields.get("seed") ?? "1";
  if (!/^\d{1,9}$/.test(digits)) throw new Error("a challenge's seed must be a number with at most nine digits");
  const seed = Number(digits);
  return "vary" in challenge ? { ...challenge, seed, ...challenge.vary(seed) } : { ...challenge, seed };
}

export class Challenge {
  /** @type {Sandbox} */
  sandbox;

  /** @type {SeededChallenge | null} The open challenge, or null in the plain sandbox. */
  task = null;

  /** @type {Verdict | null} The verdict at the moment on screen, or null until `grade` is called. */
  verdict = null;

  /** @type {{ animation: MachineAnimation, time: number } | null} What the last repair verdict was based on. */
  lastGraded = null;

  /** Whether the user has asked for hints. */
  showsHints = false;

  /** Whether the members' state is hidden (`visiblePart`). */
  isConcealed = false;

  /** The text in the panel, which is only redrawn when it changes. */
  drawnText = "";

  followButton = asInstance(byID("follow-hint"), HTMLButtonElement);

  /** @param {Sandbox} sandbox */
  constructor(sandbox) {
    this.sandbox = sandbox;
    const clickHandlers = {
      hint: () => this.showHint(),
      "follow-hint": () => this.followHint(),
      "with-rule": () => (this.isRepair ? sandbox.restart() : sandbox.switchRule()),
      "other-fault": () => this.goToNextSeed(),
      "next-challenge": () => this.goToNextChallenge(),
    };
    for (const [id, handler] of Object.entries(clickHandlers)) {
      byID(id).addEventListener("click", () => {
        if (sandbox.animation) handler();
      });
    }
  }

  get isRepair() {
    return Boolean(this.task?.goal);
  }

  /** Whether the user has turned a rule challenge's rule back on. */
  get isRuleOn() {
    return !this.isRepair && !required(this.sandbox.run).setup.without;
  }

  /**
   * Returns the cluster configuration for a challenge.
   * @param {SeededChallenge} task
   * @param {URLSearchParams} fields
   * @returns {Setup}
   */
  setup(task, fields) {
    if (task.setup) return { members: 3, seed: 1, style: task.setup.style };

    // In a rule challenge, election timers only expire on command, so the user has time to think.
    const setup = { members: 3, seed: 1, style: "manual" };
    return fields.get("rule") === "on" ? setup : { ...setup, without: task.name };
  }

  /**
   * Shows the panel for a challenge, or hides it if there's none.
   * @param {SeededChallenge | null} task
   */
  open(task) {
    this.task = task;
    this.verdict = null;
    byID("task").hidden = !task;
    document.body.classList.toggle("is-challenge", Boolean(task));
    document.body.classList.toggle("is-repair", this.isRepair);
    fill(byID("commands"), task?.commands?.map(commandButton));
    this.restart();
  }

  restart() {
    this.showsHints = false;
  }

  goToNextSeed() {
    const { name, seed } = required(this.task);
    this.sandbox.go(["challenge", name], ["seed", (seed + 1) % seedCount]);
  }

  /** Opens the next challenge, or the list of challenges after the last one. */
  goToNextChallenge() {
    const { name, seed } = required(this.task);
    const next = challenges[challenges.findIndex((challenge) => challenge.name === name) + 1];
    if (next) this.sandbox.go(["challenge", next.name], ["seed", seed]);
    else this.sandbox.go(["challenges", ""]);
  }

  // MARK: - Hints

  /** How many hints the user has followed. Null if they've also run another command that isn't read-only. */
  get progress() {
    const { run, opening, time } = this.sandbox;
    const { hints } = required(this.task);
    const userActions = required(run).actions.slice(opening.length).filter(([actionTime]) => actionTime <= time);

    // Match the commands against the hints in order. A command still counts if the user left out its endpoint.
    let followed = 0;
    for (const [, command] of userActions) {
      const expected = hints[followed]?.enter;
      const withoutEndpoint = expected?.replace(/ --endpoints=\w+/, "");
      if (command === expected || command === withoutEndpoint) followed += 1;
      else if (!readOnlyCommand.test(command)) return null;
    }
    return followed;
  }

  showHint() {
    this.showsHints = true;

    // Force a redraw, even if the sandbox is paused.
    this.sandbox.drawnTime = null;
  }

  /** Runs the current hint's command, or starts over if the hints no longer apply. */
  followHint() {
    const { sandbox, progress } = this;
    if (progress === null) sandbox.restart();
    else sandbox.act(required(this.task).hints[progress].enter);
    this.showsHints = true;
    sandbox.play(true);
    this.followButton.disabled = true;
  }

  /**
   * Whether the last command has had time to take effect, and only routine messages like heartbeats are in flight.
   * @param {number | null} progress
   */
  isReadyForNextHint(progress) {
    const { scene, run, time } = this.sandbox;
    const nextHint = progress === null ? undefined : required(this.task).hints[progress];
    const [lastActionTime] = required(run).actions.findLast(([actionTime]) => actionTime <= time) ?? [0];
    const hasWaited = time - lastActionTime >= (nextHint?.after ?? defaultHintDelay);
    return hasWaited && required(scene).packets.every((packet) => packet.isRoutine);
  }

  // MARK: - Grading

  /**
   * Updates `verdict` for the moment `now`.
   * @param {MachineAnimation} animation
   * @param {number} now
   */
  grade(animation, now) {
    const previousState = this.verdict?.state;
    const goal = this.task?.goal;
    if (!goal) {
      const loss = animation.sandbox.lostWrites.find(({ time }) => time <= now);
      this.verdict = { state: loss ? "solved" : "open", text: loss?.text };
    } else if (!this.canReuseVerdict(animation, now)) {
      this.verdict = gradeRepair(goal, animation.inventories, this.sandbox.begin, now);
      this.lastGraded = { animation, time: now };
    }

    // Students hand in the URL, so the time in it has to be late enough to reproduce the new verdict.
    if (previousState && previousState !== this.verdict?.state) this.sandbox.updateURL();
  }

  /**
   * Whether the last verdict is recent enough to skip grading. While paused, we always grade the exact moment.
   * @param {MachineAnimation} animation
   * @param {number} now
   */
  canReuseVerdict(animation, now) {
    if (animation !== this.lastGraded?.animation) return false;
    return this.sandbox.isPlaying && Math.abs(now - this.lastGraded.time) <= gradingInterval;
  }

  // MARK: - Drawing

  /**
   * Returns the scene without anything that would give away a repair challenge's fault. Like a real operator, the user
   * has to ask for the members' status before seeing it.
   * @param {Scene} scene
   * @param {SandboxData} data
   * @returns {Scene}
   */
  visiblePart(scene, { commands }) {
    this.isConcealed = this.verdict?.state === "open" && !commands.some((line) => revealsStatus(line, scene.time));

    // Leave out the requests that set up the challenge, and status reports, which the user reads at the prompt.
    const calls = scene.calls.filter(({ time, text, outputs }) => {
      const isStatusReport = text.startsWith("endpoint") && outputs.length > 0;
      return time >= this.sandbox.begin && !isStatusReport;
    });
    const visible = { ...scene, calls };
    return this.isConcealed ? concealMembers(visible) : visible;
  }

  draw() {
    document.body.classList.toggle("is-solved", this.verdict?.state === "solved");
    document.body.classList.toggle("is-failed", this.verdict?.state === "failed");
    if (!this.task) return;

    const { progress } = this;
    const message = this.message(progress);
    const reminder = this.remainingWork(progress);
    if (this.drawnText !== message + reminder) {
      fill(byID("goal"), renderCaption(message), reminder && [" ", element("small", {}, reminder)]);
      this.drawnText = message + reminder;
    }
    this.drawButtons(progress);
  }

  /**
   * Returns the panel's main text: the result, the task or the current hint.
   * @param {number | null} progress
   */
  message(progress) {
    const { rule, hints, lesson, task: repairTask } = required(this.task);
    const { state, text } = required(this.verdict);
    if (state === "failed") return `*That went wrong.* ${text}`;
    if (state === "solved") {
      const headline = this.isRepair ? "Solved." : "Solved. You've shown why Raft needs this rule.";
      return `*${headline}* ${text} ${lesson}`;
    }

    if (this.isRuleOn) return `*The rule is on:* “${rule}” Whatever you do now, you can't lose an acknowledged write.`;
    if (!this.showsHints) {
      if (repairTask) return repairTask;
      return `*This rule is off:* “${rule}” Your task is to lose an acknowledged write. ` +
        "Members only time out when you click them and say so.";
    }

    if (progress === null) return "*The hints assume a fresh cluster.* Keep going on your own, or start again.";
    if (progress < hints.length) return `*Hint ${progress + 1} of ${hints.length}.* ${hints[progress].say}`;
    return "*Now watch.*";
  }

  /**
   * Returns why a repair isn't finished yet, or an empty string if that shouldn't be shown.
   * @param {number | null} progress
   */
  remainingWork(progress) {
    const goal = this.task?.goal;
    if (!goal || this.verdict?.state !== "open" || this.showsHints) return "";

    // The reason can name the faulty member, so it's concealed along with the members. It never names a missing key,
    // though, so if the goal is to recover values, we show it once the user makes an attempt of their own.
    const isRecoveringValues = goal.values !== undefined && progress === null;
    if (this.isConcealed && !isRecoveringValues) return "";
    return `Not yet: ${this.verdict.text}`;
  }

  /** @param {number | null} progress */
  drawButtons(progress) {
    const { state } = required(this.verdict);
    const isSolvable = state === "open" && !this.isRuleOn;
    const isRepaired = this.isRepair && state === "solved";

    // Offer hints for as long as there's something to solve.
    byID("hint").hidden = !isSolvable || this.showsHints;
    this.followButton.hidden = !isSolvable || !this.showsHints || progress === required(this.task).hints.length;
    this.followButton.disabled = !this.isReadyForNextHint(progress);
    set(this.followButton, {}, progress === null ? "Start again" : "Do it");

    // After that, offer to retry or move on.
    const ruleLabel = state === "open" ? "Switch it off" : "Replay with the rule";
    set(byID("with-rule"), {}, this.isRepair ? "Try again" : ruleLabel);
    byID("with-rule").hidden = isSolvable || isRepaired;
    byID("other-fault").hidden = !isRepaired;
    byID("next-challenge").hidden = isSolvable;
  }
}

/**
 * Creates a button that types a command at the prompt without running it. For `etcdutl`, whose commands are long, the
 * label is only the subcommand.
 * @param {string} command
 */
function commandButton(command) {
  function typeCommand() {
    const input = asInstance(byID("command-input"), HTMLInputElement);
    input.value = command;
    input.focus();
  }
  const label = command.replace(/^etcdutl (\S+ \S+).*/, "$1").trim();
  return element("button", { onclick: typeCommand }, label);
}

/**
 * Whether this is a status or health check that the user typed, and that has printed something by `now`.
 * @param {CommandLine} line
 * @param {number} now
 */
function revealsStatus({ text, isAutomatic, outputs }, now) {
  if (isAutomatic || !/^status|endpoint (status|health)/.test(text)) return false;
  return outputs.length > 0 && outputs[0].time <= now;
}
