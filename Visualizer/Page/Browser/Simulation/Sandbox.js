// Sandbox.js: a cluster that runs by itself, and that the reader can break.
//
// An action happens at the moment that is shown. If the reader has dragged the time back, it replaces all later ones.
// The picture waits until the animation with that action has arrived, so it never shows a future that will not happen.
//
// READ NEXT  CaptionPacer.js

import { Challenge } from "Challenge.js";
import { ClusterView } from "ClusterView.js";
import { byID } from "Elements.js";
import { limits, link, linkOfRun, readActions, readSetup, readTime } from "Links.js";
import { CaptionPacer } from "CaptionPacer.js";
import { operatorDisplay } from "OperationsClaims.js";
import { withLeader } from "Setups.js";
import { intervalsOf } from "Timeline.js";

/**
 * An animation is replaced when less than this is left of it, in milliseconds. Of its past, it has all events for `memory`.
 */
const [reserve, memory] = [1500, 7000];
/**
 * With this seed, the timers of n2 and n3 differ so much that the first crash leads to an election with one candidate.
 */
const calmSeed = 13;
const noIntervals = [];

export class Sandbox extends ClusterView {
  run = null;
  captionPacer = new CaptionPacer();

  constructor(player) {
    super(player, 10);
    this.challenge = new Challenge(this);
    // This also works after a trap, when there is no animation.
    byID("again").addEventListener("click", () => this.restart());
    addEventListener("keydown", (event) => {
      const isCovered = byID("replay").open || byID("menu").matches(":popover-open");
      if (event.key === "Escape" && this.animation && !this.isStale && this.scene.disk && !isCovered) {
        this.act("disk close");
      }
    });
  }

  open(fields, challenge) {
    const isNew = !fields.has("do") && !fields.has("at");
    const setup = challenge
      ? this.challenge.setup(challenge, fields)
      : readSetup(fields, isNew ? { seed: `${calmSeed}` } : {});
    // The election of n1 has happened before the reader comes. Only a link can lead to a run without it.
    const [[first, second], { actions: opening, start }] = [readActions(fields), challenge?.setup ?? withLeader(setup)];
    const isLed = challenge || isNew || (`${first}` === `${opening[0]}` && !(second?.[0] < start));
    [this.opening, this.begin] = isLed ? [opening, start] : [[], 0];
    // An address cannot change what has happened before the reader came.
    const actions = [...this.opening, ...readActions(fields).filter(([time]) => time >= this.begin)];
    this.time = Math.max(this.begin, readTime(fields.get("at") ?? "0"));
    this.head = challenge
      ? [
        ["challenge", challenge.name],
        ["seed", challenge.seed],
        ...(setup.without || challenge.setup ? [] : [["rule", "on"]]),
      ]
      : [["sandbox", ""]];
    [this.run, this.furthest] = [{ setup, actions }, Math.max(this.time, actions.at(-1)?.[0] ?? 0)];
    this.challenge.open(challenge);
    Object.assign(this.player.ring, {
      display: setup.style === "operated"
        ? { ...operatorDisplay, showsRevisions: true }
        : { hides: ["manual", "stepwise"].includes(setup.style) ? ["timers"] : [], showsRevisions: false },
      choose: (what, node) => this.choose(what, node),
      isReadOnly: false,
    });
    this.play(!this.player.prefersReducedMotion || Boolean(challenge), false);
    this.load(true);
  }

  close() {
    this.player.simulator.abandonLongRun();
    [this.run, this.animation, this.loading] = [null, null, null];
    byID("menu").hidePopover();
  }

  get link() {
    return linkOfRun(this.head, this.linkedRun, this.time);
  }

  /** The opening of a challenge would give its fault away. */
  get linkedRun() {
    return { ...this.run, actions: this.run.actions.slice(this.challenge.task ? this.opening.length : 0) };
  }

  /** Browsers limit how often the address can change, so this waits. It does nothing if the reader has moved on. */
  updateURL() {
    clearTimeout(this.urlTimer);
    const [run, address] = [this.run, location.hash];
    this.urlTimer = setTimeout(() => {
      if (this.run === run && location.hash === address) history.replaceState(null, "", this.link);
    }, 150);
  }

  get nextWrite() {
    return `put x ${
      this.run.actions.filter(([time, line]) => time <= this.time && line.startsWith("put ")).length + 1
    }`;
  }

  play(isPlaying, updatesURL = true) {
    super.play(isPlaying);
    if (updatesURL) this.updateURL();
  }

  restart() {
    [this.run, this.time, this.furthest] = [{ ...this.run, actions: this.opening }, this.begin, this.begin];
    this.player.simulator.abandonLongRun();
    this.loading = null;
    this.challenge.restart();
    this.play(this.isPlaying);
    this.load(true);
  }

  act(line) {
    this.time = Math.ceil(this.time);
    const past = this.run.actions.filter(([time]) => time <= this.time);
    if (past.length >= limits.actions) {
      return this.prompt.warn(`A run is limited to ${limits.actions} actions. Rewind or start again.`);
    }
    [this.run, this.furthest] = [{ ...this.run, actions: [...past, [this.time, line]] }, this.time];
    this.captionPacer.interrupt();
    this.updateURL();
    this.load(true);
  }

  complete(line) {
    return this.player.simulator.askAt(this.run, this.time, 0, `complete ${line}`);
  }

  offers(command) {
    return command !== "remove" || this.run.setup.style !== "manual";
  }

  seek(time) {
    this.time = Math.max(this.begin, time);
    this.play(false);
    if (this.time < this.animation.present - memory || this.time > this.animation.end - reserve) this.load(true);
  }

  /**
   * With `isUrgent`, the animation that is shown is no longer true. While one animation is made, only the newest wish is kept.
   */
  async load(isUrgent) {
    if (isUrgent) [this.isStale, this.isWanted, this.player.state] = [true, true, "loading"];
    if (this.loading) return;
    const [loading, present] = [this.loading = {}, this.time];
    this.isWanted = false;
    try {
      const animation = await this.player.simulator.animation(this.run, present);
      if (this.loading !== loading) return;
      this.loading = null;
      if (this.isWanted) return this.load(true);
      [this.animation, this.isStale, this.shown, this.player.state] = [
        Object.assign(animation, { present }),
        false,
        null,
        "ready",
      ];
      [this.player.onFrame, byID("problem").hidden] = [(seconds) => this.frame(seconds), true];
      // After going back in time, the timeline still shows what has happened since.
      if (this.longest?.run !== this.run || animation.end > this.longest.end) {
        const intervals = intervalsOf(animation.replay[0].recordings[0]).filter(({ kind }) => kind !== "omitted");
        this.longest = {
          run: this.run,
          end: animation.end,
          intervals: intervals.map((item) => ({ ...item, end: Math.min(item.end, animation.end) })),
        };
      }
      this.captionPacer.use(animation, this.begin);
      this.frame(0);
    } catch (error) {
      if (this.loading !== loading) return;
      [this.animation, this.loading] = [null, null];
      this.player.fail(error, this.link);
    }
  }

  frame(seconds) {
    const { animation } = this;
    if (!animation || this.isStale) return;
    if (this.isPlaying) {
      const watched = seconds * byID("speed").value;
      // In a challenge, the reader follows the task instead.
      const read = this.challenge.task ? Infinity : this.captionPacer.limit(this.time, watched);
      this.time = Math.min(
        animation.advance(this.time, watched),
        read,
        animation.end - 2 * animation.latency,
        limits.time,
      );
      if (this.time > animation.end - reserve) this.load(false);
    }
    if (this.shown === this.time) return;
    [this.shown, this.furthest] = [this.time, Math.max(this.furthest, this.time)];
    this.scene = animation.scene(this.time);
    if (this.challenge.task) this.challenge.grade(animation, this.time);
    const visible = this.challenge.isRepair ? this.challenge.visiblePart(this.scene, animation.sandbox) : this.scene;
    // The lanes would give away the fault that a repair challenge asks you to find.
    this.draw(visible, visible.isConcealed ? noIntervals : this.longest.intervals, this.begin, this.furthest);
    const opening = this.begin > 0
      ? "n1 is the leader. Click a member, a link or a message."
      : "The members have started and are waiting for a leader.";
    if (!this.challenge.isRepair) this.captionPacer.draw(this.scene, opening);
    const rows = animation.sandbox.lines.slice(this.opening.length).filter((line) => !line.isAutomatic)
      .flatMap(({ time, text, outputs }) => [{ time, text: `› ${text}`, isTyped: true }, ...outputs]);
    this.prompt.draw(
      rows.filter((row) => row.time <= this.time && row.text).sort((one, other) => one.time - other.time),
    );
    this.challenge.draw();
  }

  /** The same actions at the same times, with or without the rule of the challenge. */
  switchRule() {
    const head = [...this.head.slice(0, 2), ...(this.run.setup.without ? [["rule", "on"]] : [])];
    location.hash = linkOfRun(head, this.linkedRun, this.begin);
  }

  go(...fields) {
    location.hash = link(...fields);
  }
}
