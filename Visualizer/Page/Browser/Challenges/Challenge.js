// Challenge.js: the task, the hints and the verdict of a challenge. LostWriteDetector.swift decides whether a write is lost, and
// RepairGrader.js whether a cluster is repaired.
//
// READ NEXT  RuleChallenges.js

import { ruleChallenges } from "RuleChallenges.js";
import { byID, element, fill, set } from "Elements.js";
import { gradeRepair } from "RepairGrader.js";
import { concealMembers } from "MachineAnimation.js";
import { renderCaption } from "Highlights.js";
import { repairChallenges } from "RepairChallenges.js";

export const challenges = [...ruleChallenges, ...repairChallenges];

/** Commands that change nothing, and therefore do not lead away from the hints. */
const looking = /\b(help|status|health|list|get|watch)\b/;

/** A challenge with the fault that the address chooses. */
export function withSeed(challenge, fields) {
  const seed = fields.get("seed") ?? "1";
  if (!/^\d{1,9}$/.test(seed)) throw new Error("a challenge's seed must be a number with at most nine digits");
  return { ...challenge, seed: Number(seed), ...challenge.vary?.(Number(seed)) };
}

export class Challenge {
  constructor(sandbox) {
    this.sandbox = sandbox;
    const actions = {
      hint: () => this.showHint(),
      "follow-hint": () => this.followHint(),
      "with-rule": () => (this.isRepair ? sandbox.restart() : sandbox.switchRule()),
      "other-fault": () => this.go(this.task, (this.task.seed + 1) % 1e9),
      "next-challenge": () => (this.nextUp ? this.go(this.nextUp, this.task.seed) : sandbox.go(["challenges", ""])),
    };
    for (const [id, action] of Object.entries(actions)) {
      byID(id).addEventListener("click", () => sandbox.animation && action());
    }
  }

  go({ name }, seed) {
    this.sandbox.go(["challenge", name], ["seed", seed]);
  }

  get nextUp() {
    return challenges[challenges.findIndex(({ name }) => name === this.task.name) + 1];
  }

  get isRepair() {
    return Boolean(this.task?.goal);
  }

  get isRuleOn() {
    return !this.isRepair && !this.sandbox.run.setup.without;
  }

  /** Where a rule is off, timers run out only by hand, so the challenge needs thought and no haste. */
  setup(task, fields) {
    return {
      members: 3,
      seed: 1,
      style: task.setup?.style ?? "manual",
      ...(task.setup || fields.get("rule") === "on" ? {} : { without: task.name }),
    };
  }

  open(task) {
    this.task = task;
    this.verdict = null;
    byID("task").hidden = !task;
    document.body.classList.toggle("is-challenge", Boolean(task));
    document.body.classList.toggle("is-repair", this.isRepair);
    const begin = (line) => () => Object.assign(byID("line"), { value: line }).focus();
    fill(
      byID("commands"),
      (task?.commands ?? []).map((line) =>
        element("button", { onclick: begin(line) }, line.replace(/^etcdutl (\S+ \S+).*/, "$1").trim())
      ),
    );
    this.restart();
  }

  restart() {
    this.showsHints = false;
  }

  /** How many hints the reader has followed, by hand or with the button. Null if the reader has gone another way. */
  get progress() {
    const { run, opening, time } = this.sandbox;
    let followed = 0;
    for (const [, line] of run.actions.slice(opening.length).filter(([when]) => when <= time)) {
      const next = this.task.hints[followed]?.enter;
      if (line === next || line === next?.replace(/ --endpoints=\w+/, "")) followed += 1;
      else if (!looking.test(line)) return null;
    }
    return followed;
  }

  showHint() {
    this.showsHints = true;
    this.sandbox.shown = null;
  }

  followHint() {
    const { sandbox, progress } = this;
    if (progress === null) sandbox.restart();
    else sandbox.act(this.task.hints[progress].enter);
    this.showsHints = true;
    sandbox.play(true);
    byID("follow-hint").disabled = true;
  }

  /** Sets the `verdict` for the moment that is shown. Its state is "open", "solved" or "failed". */
  grade(animation, now) {
    const before = this.verdict?.state;
    const loss = animation.sandbox.losses.find(({ time }) => time <= now);
    if (!this.isRepair) this.verdict = { state: loss ? "solved" : "open", words: loss?.text };
    else if (animation !== this.graded?.animation || !this.sandbox.isPlaying || Math.abs(now - this.graded.now) > 100) {
      this.verdict = gradeRepair(this.task.goal, animation.inventories, this.sandbox.begin, now);
      this.graded = { animation, now };
    }
    // The address must reach as far as the verdict, because a student hands it in.
    if (before && before !== this.verdict.state) this.sandbox.updateURL();
  }

  /** What the ring shows of a repair. It must not give the fault away. */
  visiblePart(scene, { lines }) {
    const asks = ({ text, isAutomatic, outputs: [first] }) =>
      !isAutomatic && /^status|endpoint (status|health)/.test(text) && first?.time <= scene.time;
    this.isConcealed = this.verdict.state === "open" && !lines.some(asks);
    const isShown = ({ time, text, outputs }) =>
      time >= this.sandbox.begin && !(text.startsWith("endpoint") && outputs.length > 0);
    const own = { ...scene, calls: scene.calls.filter(isShown) };
    return this.isConcealed ? concealMembers(own) : own;
  }

  words(progress) {
    const { rule, hints, lesson, task } = this.task;
    const { state, words } = this.verdict;
    if (state === "failed") return `*That went wrong.* ${words}`;
    if (state === "solved") {
      return `*Solved.${this.isRepair ? "" : " You've shown why Raft needs this rule."}* ${words} ${lesson}`;
    }
    if (this.isRuleOn) return `*The rule is on:* “${rule}” Whatever you do now, you can't lose an acknowledged write.`;
    if (!this.showsHints) {
      return task ??
        `*This rule is off:* “${rule}” Your task is to lose an acknowledged write. ` +
          "Members only time out when you click them and say so.";
    }
    if (progress === null) return "*The hints assume a fresh cluster.* Keep going on your own, or start again.";
    return progress < hints.length
      ? `*Hint ${progress + 1} of ${hints.length}.* ${hints[progress].say}`
      : "*Now watch.*";
  }

  draw() {
    const hasEnded = Boolean(this.task) && this.verdict.state !== "open";
    const isRepaired = this.isRepair && this.verdict.state === "solved";
    document.body.classList.toggle("is-won", this.verdict?.state === "solved");
    document.body.classList.toggle("is-failed", this.verdict?.state === "failed");
    if (!this.task) return;
    const { progress, sandbox: { scene, run, time } } = this;
    const words = this.words(progress);
    // What a cluster lacks can name the faulty member, but never the missing key.
    const isNoSecret = !this.isConcealed || (this.task.goal?.values && progress === null);
    const tellsLack = this.isRepair && !hasEnded && !this.showsHints && isNoSecret;
    const lack = tellsLack ? `Not yet: ${this.verdict.words}` : "";
    if (this.said !== words + lack) fill(byID("goal"), renderCaption(words), lack && [" ", element("small", {}, lack)]);
    this.said = words + lack;
    const isOpen = !hasEnded && !this.isRuleOn;
    // The next hint makes sense only when the last one has had its effect.
    const waited = time - (run.actions.findLast(([when]) => when <= time)?.[0] ?? 0);
    const isSettled = waited >= (this.task.hints[progress]?.after ?? 100) &&
      scene.packets.every((packet) => packet.isRoutine);
    byID("hint").hidden = !isOpen || this.showsHints;
    byID("follow-hint").hidden = !isOpen || !this.showsHints || progress === this.task.hints.length;
    byID("follow-hint").disabled = !isSettled;
    set(byID("follow-hint"), {}, progress === null ? "Start again" : "Do it");
    const switching = hasEnded ? "Replay with the rule" : "Switch it off";
    set(byID("with-rule"), {}, this.isRepair ? "Try again" : switching);
    byID("with-rule").hidden = isOpen || isRepaired;
    byID("other-fault").hidden = !isRepaired;
    byID("next-challenge").hidden = isOpen;
  }
}
