// Sandbox.js: plays a simulated cluster that the user can send commands to, break and rewind. Challenges use it too.
//
// The sandbox's state is a run (a cluster's setup and a list of timestamped commands, called actions) and the time on
// screen. Both are kept in the URL, so a link reproduces what the user saw. The simulator turns them into an animation
// that extends a few seconds ahead, and we request the next one in the background before that runs out.
//
// A new action happens at the time on screen. If the user has rewound, it replaces all later actions. Either way, the
// animation now describes a future that won't happen, so playback waits until its replacement arrives.
//
// All times are simulated milliseconds, unless noted otherwise.
//
// READ NEXT  CaptionPacer.js

import { CaptionPacer } from "CaptionPacer.js";
import { ChallengePanel, setupOf } from "Challenge.js";
import { ClusterView } from "ClusterView.js";
import { byID, required } from "Elements.js";
import { waitingSpeedup } from "FastForward.js";
import { limits, link, linkOfRun, readActions, readSetup, readTime } from "Links.js";
import { operatorDisplay } from "OperationsClaims.js";
import { Prompt } from "Prompt.js";
import { withLeader } from "Setups.js";
import { intervalsOf } from "Timeline.js";

/** @import { URLField } from "Links.js" */
/** @import { MachineAnimation } from "MachineAnimation.js" */
/** @import { Player } from "Player.js" */
/** @import { TimelineItem } from "Types/ReplayData.js" */
/** @import { CommandLine } from "Types/SandboxData.js" */
/** @import { DisplayOptions } from "Types/Scene.js" */
/** @import { Action, Run, SeededChallenge, Setup } from "Types/Story.js" */

/**
 * We request the next animation when less than this remains of the current one. It's longer than any election timeout,
 * so we always know whether a running timer is going to expire (FastForward.js).
 */
const prefetchMargin = 2200;
/** Operators often have to wait for several seconds, so idle time plays this much faster for them. */
const operatorSpeedup = 3;
/** How far back an animation is sure to have every event. The simulator discards most older ones. */
const retainedHistory = 7000;
/** How far an arrow key moves the timeline. */
const arrowKeyStep = 10;
/** Browsers limit how often a page may change its URL, so we wait for a pause of this many real milliseconds. */
const urlUpdateDelay = 150;
/** With this seed, n2 and n3 have such different timeouts that the first crash leads to an uncontested election. */
const defaultSeed = 13;
/**
 * An empty timeline. It's a constant because the timeline redoes its layout whenever it gets a different array.
 * @type {TimelineItem[]}
 */
const noIntervals = [];

/** @extends {ClusterView<MachineAnimation>} */
export class Sandbox extends ClusterView {
  /** @type {Prompt} */
  prompt = new Prompt(this);
  /** @type {ChallengePanel} */
  panel = new ChallengePanel(this);
  captionPacer = new CaptionPacer();

  /**
   * Null while another part of the site is open. A run is never modified, only replaced.
   * @type {Run | null}
   */
  run = null;
  /**
   * The actions that prepared the cluster before the user arrived, such as electing n1.
   * @type {Action[]}
   */
  opening = [];
  /** When the user arrived. They can't rewind past this. */
  arrivalTime = 0;
  /** The latest time that the user has reached in this run, which is where the timeline ends. */
  furthestTime = 0;
  /**
   * The time that was drawn last. Set it to null to force a redraw.
   * @type {number | null}
   */
  drawnTime = null;
  /**
   * The timeline from this run's longest animation. We keep it so that later events don't disappear on rewinding.
   * @type {{ run: Run | null, end: number, intervals: TimelineItem[] }}
   */
  longestTimeline = { run: null, end: 0, intervals: noIntervals };

  /** The time that `animation` was requested for. */
  requestedTime = 0;
  /** Whether `animation` no longer matches the run or the time, and so must not be drawn. */
  isAnimationStale = false;
  /**
   * Identifies the request that the simulator is working on. Clearing it makes us ignore the response.
   * @type {symbol | null}
   */
  pendingRequest = null;
  /** Whether the run or the time has changed since that request was sent. */
  isRequestOutdated = false;

  /**
   * The URL fields that select the sandbox or a challenge.
   * @type {URLField[]}
   */
  routeFields = [];
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  urlTimer;

  /** @param {Player} player */
  constructor(player) {
    super(player, arrowKeyStep);

    // Unlike the other buttons, this one has to work without an animation, so the user can recover from a crash.
    byID("restart").addEventListener("click", () => this.restart());
    addEventListener("keydown", (event) => {
      if (event.key !== "Escape" || player.areDetailsOpen || player.isMenuOpen) return;
      if (this.animation && !this.isAnimationStale && this.scene?.disk) this.act("disk close");
    });
  }

  /**
   * Starts the run that a URL describes. Throws if the URL is invalid.
   * @param {URLSearchParams} fields
   * @param {SeededChallenge | null} challenge The challenge to play, if any.
   */
  open(fields, challenge) {
    const setup = challenge ? setupOf(challenge, fields) : readSetup(fields, defaultsFor(fields));
    const linkedActions = readActions(fields);
    const opening = chooseOpening(setup, challenge, fields);
    this.opening = opening.actions;
    this.arrivalTime = opening.start;

    // The URL can't change what happened before the user arrived.
    const actions = [...this.opening, ...linkedActions.filter(([time]) => time >= this.arrivalTime)];
    const [lastActionTime] = actions.at(-1) ?? [0];
    this.run = { setup, actions };
    this.time = Math.max(this.arrivalTime, readTime(fields.get("at") ?? "0"));
    this.furthestTime = Math.max(this.time, lastActionTime);

    this.panel.open(challenge);
    this.routeFields = challenge ? challengeFields(challenge, this.panel.isRuleOn) : [["sandbox", ""]];
    this.takeOverRing(setup);

    // Call the base class directly, because our own `play` would rewrite the URL that we've just read.
    super.play(!this.player.prefersReducedMotion || Boolean(challenge));
    this.reload();
  }

  /**
   * Makes the ring, which the stories also use, respond to clicks with the sandbox's menus.
   * @param {Setup} setup
   */
  takeOverRing(setup) {
    const { ring } = this.player;
    ring.display = displayOptionsFor(setup);
    ring.choose = (selection, node) => this.choose(selection, node);
    ring.isReadOnly = false;
  }

  close() {
    this.player.simulator.abandonLongRun();
    this.run = null;
    this.animation = null;
    this.pendingRequest = null;
    byID("menu").hidePopover();
  }

  // MARK: - The URL

  /** The URL fragment that reproduces this run at the time on screen. */
  get link() {
    return linkOfRun(this.routeFields, this.linkedRun, this.time);
  }

  /** The run as it appears in links. A challenge's opening actions are left out, since they'd reveal its fault. */
  get linkedRun() {
    const { setup, actions } = required(this.run);
    return { setup, actions: actions.slice(this.panel.challenge ? this.opening.length : 0) };
  }

  /** Updates the URL after a short delay, unless the user has navigated elsewhere by then. */
  updateURL() {
    clearTimeout(this.urlTimer);
    const { run } = this;
    const { hash } = location;
    this.urlTimer = setTimeout(() => {
      if (this.run === run && location.hash === hash) history.replaceState(null, "", this.link);
    }, urlUpdateDelay);
  }

  /** Replays the same actions at the same times, with the challenge's Raft rule toggled. */
  switchRule() {
    const fields = challengeFields(required(this.panel.challenge), !this.panel.isRuleOn);
    location.hash = linkOfRun(fields, this.linkedRun, this.arrivalTime);
  }

  /**
   * Navigates to another part of the site.
   * @param {URLField[]} fields
   */
  go(...fields) {
    location.hash = link(...fields);
  }

  // MARK: - User input

  /** The actions up to the time on screen. */
  get pastActions() {
    return required(this.run).actions.filter(([time]) => time <= this.time);
  }

  /**
   * The command behind the Write button. Each write gets a new value.
   * @override
   */
  get nextWrite() {
    const puts = this.pastActions.filter(([, command]) => command.startsWith("put "));
    return `put x ${puts.length + 1}`;
  }

  /**
   * @override
   * @param {boolean} isPlaying
   */
  play(isPlaying) {
    super.play(isPlaying);
    this.updateURL();
  }

  /** Discards the user's actions, and returns to the moment they arrived. */
  restart() {
    this.run = { ...required(this.run), actions: this.opening };
    this.time = this.arrivalTime;
    this.furthestTime = this.arrivalTime;
    this.player.simulator.abandonLongRun();
    this.pendingRequest = null;
    this.panel.restart();
    this.updateURL();
    this.reload();
  }

  /**
   * Runs a command at the time on screen, and discards any later actions.
   * @override
   * @param {string} command
   */
  act(command) {
    // The simulator counts in whole milliseconds.
    this.time = Math.ceil(this.time);
    const { pastActions } = this;
    if (pastActions.length >= limits.actions) {
      this.prompt.showNotice(`A run is limited to ${limits.actions} actions. Rewind or start again.`);
      return;
    }

    this.run = { ...required(this.run), actions: [...pastActions, [this.time, command]] };
    this.furthestTime = this.time;
    this.captionPacer.interrupt();
    this.updateURL();
    this.reload();
  }

  /**
   * Asks the simulator for the Tab completions of a command, such as the keys that exist at the time on screen.
   * @override
   * @param {string} prefix
   */
  complete(prefix) {
    const lookahead = 0;
    return this.player.simulator.askAt(required(this.run), this.time, lookahead, `complete ${prefix}`);
  }

  /**
   * Whether a member's menu lists this command. The rule challenges, whose style is "manual", keep their members.
   * @override
   * @param {string} commandName
   */
  offers(commandName) {
    return commandName !== "remove" || required(this.run).setup.style !== "manual";
  }

  /**
   * Pauses at another time, and loads a new animation if the current one doesn't cover it.
   * @override
   * @param {number} time
   */
  seek(time) {
    this.time = Math.max(this.arrivalTime, time);
    this.play(false);
    const isTooEarly = this.time < this.requestedTime - retainedHistory;
    if (isTooEarly || this.time > required(this.animation).end - prefetchMargin) this.reload();
  }

  // MARK: - Loading animations
  //
  // There are two reasons to request an animation:
  //
  //     the current one is about to run out   `advance` calls `requestAnimation`, and playback continues meanwhile
  //     the run or the time has changed       `reload` also freezes the picture until the response arrives

  /** Stops drawing the current animation, and requests a new one. */
  reload() {
    this.isAnimationStale = true;
    this.isRequestOutdated = true;
    this.player.state = "loading";
    this.requestAnimation();
  }

  /**
   * Requests the animation for the current run and time. Only one request is in progress at once, so dragging the
   * timeline doesn't build up a queue. If the response is outdated when it arrives, we ask again.
   */
  async requestAnimation() {
    if (this.pendingRequest) return;
    const request = Symbol();
    const { time } = this;
    this.pendingRequest = request;
    this.isRequestOutdated = false;
    try {
      const animation = await this.player.simulator.animation(required(this.run), time);
      if (this.pendingRequest !== request) return;
      this.pendingRequest = null;
      if (this.isRequestOutdated) this.reload();
      else this.useAnimation(animation, time);
    } catch (error) {
      if (this.pendingRequest !== request) return;
      this.animation = null;
      this.pendingRequest = null;
      this.player.fail(error, this.link);
    }
  }

  /**
   * Switches to an animation that has just arrived, and draws it.
   * @param {MachineAnimation} animation
   * @param {number} requestedTime
   */
  useAnimation(animation, requestedTime) {
    this.animation = animation;
    this.requestedTime = requestedTime;
    this.isAnimationStale = false;
    this.drawnTime = null;
    this.player.state = "ready";
    this.player.onFrame = (seconds) => this.frame(seconds);
    byID("problem").hidden = true;

    if (this.longestTimeline.run !== this.run || animation.end > this.longestTimeline.end) {
      this.longestTimeline = { run: this.run, end: animation.end, intervals: timelineOf(animation) };
    }
    this.captionPacer.load(animation, this.arrivalTime);
    this.frame(0);
  }

  // MARK: - Playback

  /**
   * Advances playback, and redraws if the time has changed.
   * @param {number} seconds The real time since the previous frame.
   */
  frame(seconds) {
    const { animation } = this;
    if (!animation || this.isAnimationStale) return;
    if (this.isPlaying) this.advance(animation, seconds * this.speed);
    if (this.drawnTime === this.time) return;

    this.drawnTime = this.time;
    this.furthestTime = Math.max(this.furthestTime, this.time);
    this.drawMoment(animation);
  }

  /**
   * Moves the time forward by one frame, and prefetches the next animation when this one is about to run out.
   * @param {MachineAnimation} animation
   * @param {number} seconds
   */
  advance(animation, seconds) {
    // Playback waits for the user to read each caption, and hurries while they're the one who's waiting. A challenge
    // does neither, since the user is following instructions and needs the time between them.
    const isChallenge = Boolean(this.panel.challenge);
    const captionLimit = isChallenge ? Infinity : this.captionPacer.advance(this.time, seconds);
    const usualSpeedup = animation.inventories.length > 0 ? operatorSpeedup : 1;
    const speedup = isChallenge ? usualSpeedup : Math.max(usualSpeedup, waitingSpeedup(animation, this.time));

    // Stay a round trip away from the animation's end, where it's unknown what becomes of the messages in flight.
    const animationLimit = animation.end - 2 * animation.latency;
    this.time = Math.min(animation.advance(this.time, seconds, speedup), captionLimit, animationLimit, limits.time);
    if (this.time > animation.end - prefetchMargin) this.requestAnimation();
  }

  /**
   * Redraws the ring, timeline, caption, code, prompt and challenge panel for the current time.
   * @param {MachineAnimation} animation
   */
  drawMoment(animation) {
    const { panel, time } = this;
    const scene = animation.scene(time);
    this.scene = scene;
    if (panel.challenge) panel.grade(animation, time);

    // A repair challenge asks the user to find a fault, so the ring, timeline and captions must not give it away.
    const visibleScene = panel.isRepair ? panel.visiblePart(scene) : scene;
    const intervals = visibleScene.isConcealed ? noIntervals : this.longestTimeline.intervals;
    this.draw(visibleScene, intervals, this.arrivalTime, this.furthestTime);
    if (!panel.isRepair) {
      const introduction = this.arrivalTime > 0
        ? "n1 is the leader. Click a member, a link or a message."
        : "The members have started and are waiting for a leader.";
      this.captionPacer.draw(scene, introduction);
    }
    if (panel.isRepair) this.player.codePane.showNotice("The members' steps would give away the fault.");
    else this.player.showCode(animation, time, { current: this.captionPacer.headlineAt(time) });

    this.prompt.draw(promptRows(animation.sandbox.commands.slice(this.opening.length), time));
    panel.draw();
  }
}

/**
 * Whether the URL asks for a new run, as opposed to reproducing one that somebody has played.
 * @param {URLSearchParams} fields
 */
function isNewRun(fields) {
  return !fields.has("do") && !fields.has("at");
}

/**
 * The settings to use where the URL doesn't give any.
 * @param {URLSearchParams} fields
 */
function defaultsFor(fields) {
  return isNewRun(fields) ? { seed: `${defaultSeed}` } : {};
}

/**
 * Returns the actions that run before the user arrives, and the time of their arrival.
 * @param {Setup} setup
 * @param {SeededChallenge | null} challenge
 * @param {URLSearchParams} fields
 * @returns {{ actions: Action[], start: number }}
 */
function chooseOpening(setup, challenge, fields) {
  // A repair challenge has to cause its fault first.
  if (challenge?.kind === "repair") return required(challenge.setup);

  // Otherwise, we elect n1. A link to a run lists that election among its actions, unless the run didn't have one.
  const election = withLeader(setup);
  if (challenge || isNewRun(fields) || startsWithElection(readActions(fields), election)) return election;
  return { actions: [], start: 0 };
}

/**
 * Returns whether a link's actions begin with the standard election, and leave it undisturbed until it's over.
 * @param {Action[]} actions
 * @param {{ actions: Action[], start: number }} election
 */
function startsWithElection(actions, election) {
  const [firstTime, firstCommand] = actions.at(0) ?? [];
  const [secondTime] = actions.at(1) ?? [Infinity];
  const [electionTime, electionCommand] = election.actions[0];
  return firstTime === electionTime && firstCommand === electionCommand && secondTime >= election.start;
}

/**
 * Returns the URL fields that select a challenge.
 * @param {SeededChallenge} challenge
 * @param {boolean} isRuleOn Whether to turn on the Raft rule that the challenge normally turns off.
 */
function challengeFields({ name, seed }, isRuleOn) {
  /** @type {URLField[]} */
  const fields = [["challenge", name], ["seed", seed]];
  if (isRuleOn) fields.push(["rule", "on"]);
  return fields;
}

/**
 * Hides what doesn't apply to this style of cluster. An "operated" one is for operator exercises, and in a "manual" or
 * "stepwise" one, election timers only expire on command. Setup.swift describes all the styles.
 * @param {Setup} setup
 * @returns {DisplayOptions}
 */
function displayOptionsFor({ style }) {
  if (style === "operated") return { ...operatorDisplay, showsRevisions: true };
  const hasManualTimeouts = style === "manual" || style === "stepwise";
  return { hiddenParts: hasManualTimeouts ? ["timers"] : [], showsRevisions: false };
}

/**
 * Returns an animation's timeline. It doesn't mark where messages were omitted, since rewinding simulates them again.
 * @param {MachineAnimation} animation
 */
function timelineOf({ replay: [contents], end }) {
  const intervals = intervalsOf(contents.recordings[0]).filter(({ kind }) => kind !== "omitted");
  return intervals.map((interval) => ({ ...interval, end: Math.min(interval.end, end) }));
}

/**
 * Returns the user's commands and their output up to `now`, in chronological order.
 * @param {CommandLine[]} lines
 * @param {number} now
 */
function promptRows(lines, now) {
  const typedLines = lines.filter((line) => !line.isAutomatic);
  const rows = typedLines.flatMap(({ time, text, outputs }) => {
    const commandRow = { time, text: `› ${text}`, isTyped: true };
    return [commandRow, ...outputs];
  });
  return rows.filter((row) => row.time <= now && row.text).sort((left, right) => left.time - right.time);
}
