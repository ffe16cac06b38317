// Challenge.js: the panel that turns the sandbox into a challenge, with instructions, hints and a verdict.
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
/** @import { CommandLine } from "Types/SandboxData.js" */
/** @import { Scene } from "Types/Scene.js" */
/** @import { Hint, RepairChallenge, RuleChallenge, SeededChallenge, Setup, Verdict } from "Types/Story.js" */

/**
 * How far the user has followed a challenge's hints, which add up to a solution.
 * @typedef {object} HintProgress
 * @property {number} followed How many of the hints' commands the user has run, in order.
 * @property {boolean} hasStrayed Whether they've also changed something else, so that the hints no longer apply.
 * @property {Hint | undefined} nextHint Undefined if they've strayed or followed every hint.
 */

export const challenges = [...ruleChallenges, ...repairChallenges];

/** What may precede a command's name: a tool's name, and flags. Only some flags take a separate value. */
const commandPrefix = /^(etcdctl |etcdutl )?((-w|--write-out|--endpoints) \S+ |-\S+ )*/;

/** Commands that change nothing, so the hints still apply after them. */
const readOnlyCommand = /^(help|get|watch|status|endpoint|(member|lease|alarm) list|snapshot status)\b/;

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
  if ("vary" in challenge) return { ...challenge, kind: "repair", seed, ...challenge.vary(seed) };
  return { ...challenge, kind: "rule", seed };
}

/**
 * Returns the cluster configuration for a challenge.
 * @param {SeededChallenge} challenge
 * @param {URLSearchParams} fields
 * @returns {Setup}
 */
export function setupOf(challenge, fields) {
  if (challenge.kind === "repair") return { members: 3, seed: 1, style: required(challenge.setup).style };

  // In a rule challenge, election timers only expire on command, so the user has time to think. The challenge is named
  // after the rule that its cluster runs `without`.
  const setup = { members: 3, seed: 1, style: "manual" };
  return fields.get("rule") === "on" ? setup : { ...setup, without: challenge.name };
}

export class ChallengePanel {
  /** @type {Sandbox} */
  sandbox;

  /** @type {SeededChallenge | null} The open challenge, or null in the plain sandbox. */
  challenge = null;

  /** @type {Verdict | null} The verdict at the moment on screen, or null until `grade` is called. */
  verdict = null;

  /** @type {{ animation: MachineAnimation, time: number } | null} What the last repair verdict was based on. */
  lastGraded = null;

  /** Whether the user has asked for hints. */
  showsHints = false;

  /** Whether the members' state is hidden, as it is in a repair challenge until the user asks for their status. */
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
      "try-again": () => sandbox.restart(),
      "switch-rule": () => sandbox.switchRule(),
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
    return this.challenge?.kind === "repair";
  }

  /** Whether the user has turned a rule challenge's rule back on. */
  get isRuleOn() {
    return !this.isRepair && !required(this.sandbox.run).setup.without;
  }

  /**
   * Shows the panel for a challenge, or hides it if there's none.
   * @param {SeededChallenge | null} challenge
   */
  open(challenge) {
    this.challenge = challenge;
    this.verdict = null;
    byID("task").hidden = !challenge;
    document.body.classList.toggle("is-challenge", Boolean(challenge));
    document.body.classList.toggle("is-repair", this.isRepair);
    fill(byID("commands"), challenge?.commands?.map(commandButton));
    this.restart();
  }

  restart() {
    this.showsHints = false;
  }

  goToNextSeed() {
    const { name, seed } = required(this.challenge);
    this.sandbox.go(["challenge", name], ["seed", (seed + 1) % seedCount]);
  }

  /** Opens the next challenge, or the list of challenges after the last one. */
  goToNextChallenge() {
    const { name, seed } = required(this.challenge);
    const next = challenges[challenges.findIndex((challenge) => challenge.name === name) + 1];
    if (next) this.sandbox.go(["challenge", next.name], ["seed", seed]);
    else this.sandbox.go(["challenges", ""]);
  }

  // MARK: - Hints

  /**
   * Compares the user's commands so far with the hints.
   * @returns {HintProgress}
   */
  get hintProgress() {
    const { hints } = required(this.challenge);
    const userActions = this.sandbox.pastActions.slice(this.sandbox.opening.length);

    // Match the commands against the hints in order. A command still counts if the user left out its endpoint.
    let followed = 0;
    for (const [, command] of userActions) {
      const expected = hints[followed]?.enter;
      const withoutEndpoint = expected?.replace(/ --endpoints=\w+/, "");
      const isReadOnly = readOnlyCommand.test(command.replace(commandPrefix, ""));
      if (command === expected || command === withoutEndpoint) followed += 1;
      else if (!isReadOnly) return { followed, hasStrayed: true, nextHint: undefined };
    }
    return { followed, hasStrayed: false, nextHint: hints.at(followed) };
  }

  showHint() {
    this.showsHints = true;

    // Force a redraw, even if the sandbox is paused.
    this.sandbox.drawnTime = null;
  }

  /** Runs the current hint's command, or starts over if the hints no longer apply. */
  followHint() {
    const { sandbox } = this;
    const { nextHint } = this.hintProgress;
    if (nextHint) sandbox.act(nextHint.enter);
    else sandbox.restart();
    this.showsHints = true;
    sandbox.play(true);
    this.followButton.disabled = true;
  }

  /**
   * Whether the last command has had time to take effect, and only routine messages like heartbeats are in flight.
   * @param {Hint | undefined} nextHint
   */
  isReadyFor(nextHint) {
    const { scene, pastActions, time } = this.sandbox;
    const [lastActionTime] = pastActions.at(-1) ?? [0];
    const hasWaited = time - lastActionTime >= (nextHint?.after ?? defaultHintDelay);
    return hasWaited && required(scene).packets.every((packet) => packet.isRoutine);
  }

  // MARK: - Grading

  /**
   * Updates `verdict` and `isConcealed` for the moment `now`.
   * @param {MachineAnimation} animation
   * @param {number} now
   */
  grade(animation, now) {
    const previousState = this.verdict?.state;
    if (this.isRepair) this.updateRepairVerdict(animation, now);
    else this.verdict = gradeRuleChallenge(animation, now);

    // Students hand in the URL, so the time in it has to be late enough to reproduce the new verdict.
    if (previousState && previousState !== this.verdict?.state) this.sandbox.updateURL();
  }

  /**
   * @param {MachineAnimation} animation
   * @param {number} now
   */
  updateRepairVerdict(animation, now) {
    if (!this.canReuseVerdict(animation, now)) {
      const goal = required(this.challenge?.goal);
      this.verdict = gradeRepair(goal, animation.inventories, this.sandbox.arrivalTime, now);
      this.lastGraded = { animation, time: now };
    }

    // Like a real operator, the user has to ask for the members' status before seeing it.
    const hasAskedForStatus = animation.sandbox.commands.some((line) => revealsStatus(line, now));
    this.isConcealed = this.verdict?.state === "open" && !hasAskedForStatus;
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
   * Returns the scene without anything that would give away a repair challenge's fault.
   * @param {Scene} scene
   * @returns {Scene}
   */
  visiblePart(scene) {
    // Leave out the requests that set up the challenge, and status reports, which the user reads at the prompt.
    const calls = scene.calls.filter(({ time, text, outputs }) => {
      const isStatusReport = text.startsWith("endpoint") && outputs.length > 0;
      return time >= this.sandbox.arrivalTime && !isStatusReport;
    });
    const visible = { ...scene, calls };
    return this.isConcealed ? concealMembers(visible) : visible;
  }

  draw() {
    document.body.classList.toggle("is-solved", this.verdict?.state === "solved");
    document.body.classList.toggle("is-failed", this.verdict?.state === "failed");
    if (!this.challenge) return;

    const progress = this.hintProgress;
    const message = this.message(progress);
    const reminder = this.remainingWork(progress);
    if (this.drawnText !== message + reminder) {
      fill(byID("goal"), renderCaption(message), reminder && [" ", element("small", {}, reminder)]);
      this.drawnText = message + reminder;
    }
    this.drawButtons(progress);
  }

  /**
   * Returns the panel's main text: the result, the instructions or the current hint.
   * @param {HintProgress} progress
   */
  message({ followed, hasStrayed, nextHint }) {
    const { rule, hints, lesson, instructions } = required(this.challenge);
    const { state, text } = required(this.verdict);
    if (state === "failed") return `*That went wrong.* ${text}`;
    if (state === "solved") {
      const headline = this.isRepair ? "Solved." : "Solved. You've shown why Raft needs this rule.";
      return `*${headline}* ${text} ${lesson}`;
    }

    if (this.isRuleOn) return `*The rule is on:* “${rule}” Whatever you do now, you can't lose an acknowledged write.`;
    if (!this.showsHints) {
      if (this.isRepair) return required(instructions);
      return `*This rule is off:* “${rule}” Your task is to lose an acknowledged write. ` +
        "Members only time out when you click them and say so.";
    }

    if (hasStrayed) return "*The hints assume a fresh cluster.* Keep going on your own, or start again.";
    if (nextHint) return `*Hint ${followed + 1} of ${hints.length}.* ${nextHint.say}`;
    return "*Now watch.*";
  }

  /**
   * Returns why a repair isn't finished yet, or an empty string if that shouldn't be shown.
   * @param {HintProgress} progress
   */
  remainingWork({ hasStrayed }) {
    if (!this.isRepair || this.verdict?.state !== "open" || this.showsHints) return "";

    // The reason may name the faulty member, so we hide it while the members are concealed. The reason for a missing
    // value gives nothing away, so that one appears as soon as the user has made an attempt of their own.
    const isRecoveringValues = this.challenge?.goal?.values !== undefined && hasStrayed;
    if (this.isConcealed && !isRecoveringValues) return "";
    return `Not yet: ${this.verdict.text}`;
  }

  /**
   * Shows the buttons that make sense for the verdict:
   *
   *     still to solve       Hint, and then Do it or Start again
   *     rule, solved         Replay with the rule, Next challenge
   *     rule, switched on    Switch it off, Next challenge
   *     repair, failed       Try again, Next challenge
   *     repair, solved       Another fault, Next challenge
   *
   * @param {HintProgress} progress
   */
  drawButtons({ hasStrayed, nextHint }) {
    const { state } = required(this.verdict);
    const isSolvable = state === "open" && !this.isRuleOn;

    byID("hint").hidden = !isSolvable || this.showsHints;
    this.followButton.hidden = !isSolvable || !this.showsHints || !(nextHint || hasStrayed);
    this.followButton.disabled = !this.isReadyFor(nextHint);
    set(this.followButton, {}, hasStrayed ? "Start again" : "Do it");

    set(byID("switch-rule"), {}, state === "open" ? "Switch it off" : "Replay with the rule");
    byID("switch-rule").hidden = isSolvable || this.isRepair;
    byID("try-again").hidden = !this.isRepair || state !== "failed";
    byID("other-fault").hidden = !this.isRepair || state !== "solved";
    byID("next-challenge").hidden = isSolvable;
  }
}

/**
 * A rule challenge is solved once the simulator has noticed a lost write.
 * @param {MachineAnimation} animation
 * @param {number} now
 * @returns {Verdict}
 */
function gradeRuleChallenge(animation, now) {
  const loss = animation.sandbox.lostWrites.find(({ time }) => time <= now);
  return { state: loss ? "solved" : "open", text: loss?.text };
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
