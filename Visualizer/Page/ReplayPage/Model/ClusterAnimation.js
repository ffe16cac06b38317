// ClusterAnimation.js: computes what a cluster looks like at any point in time.
//
// A chapter's facts (ChapterFacts.js) only change at steps, that is, at trace events. But messages and election timers
// have to move smoothly in between. An animation therefore works in milliseconds, and returns a scene for any time: the
// members, the cut links, the packets in flight and the client's requests.
//
// It also sets the playback speed. A message can be ten thousand times shorter than an election timeout, so no single
// speed shows both. `advance` slows down until a message is easy to follow, and speeds up while there are only
// heartbeats.
//
// Recorded traces, the live playground and the simulated cluster in the browser (the sandbox) all use this class.
//
// READ NEXT  Packets.js

import { countBefore, untracedRanges } from "ChapterFacts.js";
import { clamp, microsecondsPerMillisecond } from "Numbers.js";
import { callsOf, packetsOf, typicalLatency } from "Packets.js";

/** @import { ChapterFacts } from "ChapterFacts.js" */
/** @import * as Replay from "Types/ReplayData.js" */
/** @import { SandboxData } from "Types/SandboxData.js" */
/** @import { Call, EntryState, Link, Packet, Scene, SceneMember } from "Types/Scene.js" */

/**
 * An important step, with the caption that's shown below the ring.
 * @typedef {Replay.Step & Replay.HeadlineFact} Headline
 */

/**
 * The facts that describe members at one step.
 * @typedef {Pick<Replay.Tables, typeof memberTables[number]>} MemberFacts
 */

/**
 * The part of a member's state that stays the same between two steps.
 * @typedef {Omit<SceneMember, "timer" | "lease">} MemberState
 */

/** @typedef {{ step: number, members: MemberState[] } & Pick<Scene, "cutLinks" | "progress">} StepState */

const memberTables = /** @type {const} */ ([
  "roles",
  "logs",
  "entries",
  "timers",
  "votes",
  "faults",
  "revisions",
  "stores",
  "leases",
  "unrecorded",
  "delays",
]);

/** How long a packet should stay on screen for the user to follow it. */
const secondsPerPacket = 0.9;
/** The playback speed while there's nothing to follow, in cluster milliseconds per second. */
const idleRate = 220;

// Each frame only looks at the most recent packets and requests, which bounds its cost on a busy cluster.
const maxPacingPackets = 50;
const maxScenePackets = 200;
const maxSceneCalls = 40;

export class ClusterAnimation {
  /** @type {ChapterFacts} */
  chapter;
  /** The members' names, by member index. */
  names;
  /** What only the simulator knows, such as the commands typed and their output. Null for other clusters. */
  sandbox;
  /** @type {number} The time of the first step. */
  start;
  /** @type {number} The time of the last step, or how far the simulation has run. */
  end;
  /** @type {number} The typical one-way network latency. */
  latency;
  /** @type {Call[]} The client's requests, oldest first. */
  calls;
  /** @type {Packet[]} All packets, in the order they were created. */
  packets;
  /** @type {Packet[]} The packets that playback slows down for. */
  notablePackets;
  /** @type {Headline[]} */
  headlines;
  /** The sandbox's labels for log entries, by "index@term". */
  #entryLabels;
  /** @type {StepState | undefined} Cached because many consecutive frames show the same step. */
  #stepState;

  /**
   * @param {ChapterFacts} chapter
   * @param {string[]} names
   * @param {SandboxData | null} sandbox
   * @param {(animation: ClusterAnimation) => Call[]} findCalls Called once `latency` is known.
   */
  constructor(chapter, names, sandbox = null, findCalls = callsOf) {
    this.chapter = chapter;
    this.names = names;
    this.sandbox = sandbox;
    this.start = this.timeOf(chapter.first);
    this.end = sandbox?.end ?? this.timeOf(chapter.last);
    this.latency = sandbox?.latency ?? typicalLatency(this);
    this.#entryLabels = new Map(sandbox?.entryLabels.map(({ entry, text }) => [entry, text]));

    this.calls = findCalls(this);
    this.packets = packetsOf(this);
    this.notablePackets = this.packets.filter((packet) => !packet.isRoutine);
    this.headlines = chapter.tables.headlines.map((headline) => ({
      ...chapter.steps[headline.startStep - chapter.first],
      ...headline,
    }));
  }

  /**
   * Returns the step with this number, if it's in the chapter.
   * @param {Replay.StepNumber} number
   * @returns {Replay.Step | undefined}
   */
  step(number) {
    return this.chapter.steps[number - this.chapter.first];
  }

  /**
   * Returns a step's time in milliseconds. Steps outside the chapter count as its first or last step.
   * @param {Replay.StepNumber} number
   */
  timeOf(number) {
    const microseconds = this.step(clamp(number, this.chapter.first, this.chapter.last))?.time ?? 0;
    return microseconds / microsecondsPerMillisecond;
  }

  /**
   * Returns the number of the last step at or before `time`, or of the chapter's first step if there's none.
   * @param {number} time
   */
  stepAt(time) {
    const stepsSoFar = countBefore(this.chapter.steps, (step) => step.time / microsecondsPerMillisecond > time);
    return this.chapter.first + Math.max(0, stepsSoFar - 1);
  }

  /**
   * Returns the latest headline at or before a step.
   * @param {Replay.StepNumber} number
   * @returns {Headline | undefined}
   */
  headlineAt(number) {
    return this.headlines[countBefore(this.headlines, (headline) => headline.number > number) - 1];
  }

  /**
   * Returns the time that playback reaches from `time` after `seconds` of real time.
   * @param {number} time
   * @param {number} seconds
   * @param {number} speedup Multiplies the idle speed.
   */
  advance(time, seconds, speedup = 1) {
    const nextIndex = countBefore(this.notablePackets, (packet) => packet.createdAt > time);
    const recent = this.notablePackets.slice(Math.max(0, nextIndex - maxPacingPackets), nextIndex);

    // If notable packets are in flight or about to leave, the fastest sets the speed. We count it as taking at least
    // the typical latency, so that an unusually fast one doesn't bring playback to a halt.
    const active = recent.filter((packet) => time < packet.end && packet.start - time <= this.latency);
    let rate = Math.max(idleRate * speedup, this.latency);
    if (active.length > 0) {
      const shortestTransit = Math.min(...active.map(({ start, end }) => end - start));
      rate = Math.max(this.latency, shortestTransit) / secondsPerPacket;
    }

    // At idle speed, a single frame could skip a whole packet. So we stop wherever one is created or leaves its sender.
    const nextCreation = this.notablePackets[nextIndex]?.createdAt ?? Infinity;
    const departures = recent.map((packet) => packet.start).filter((start) => start > time);
    return Math.min(time + rate * seconds, nextCreation, ...departures);
  }

  /**
   * Returns the cluster's state at `time`.
   * @param {number} time
   * @param {Replay.StepNumber} step Chooses among steps that have the same time.
   * @returns {Scene}
   */
  scene(time, step = this.stepAt(time)) {
    if (this.#stepState?.step !== step) this.#stepState = this.#stateAt(step);
    const state = this.#stepState;

    // Add what changes between steps: the packets in flight, the countdowns, and the replies received so far.
    const packetCount = countBefore(this.packets, (packet) => packet.createdAt > time);
    const recentPackets = this.packets.slice(Math.max(0, packetCount - maxScenePackets), packetCount);
    const packets = recentPackets.filter((packet) => time < packet.end);

    const members = state.members.map((member) => ({
      ...member,
      timer: member.countdown ? this.#remainingTimeout(member.countdown, time) : null,
      lease: typeof member.leaseEnd === "number" ? Math.max(0, member.leaseEnd - time) : null,
      // A packet that hasn't left yet is waiting for its sender's fsync.
      isWriting: member.isWriting || packets.some((packet) => packet.from === member.name && time < packet.start),
    }));

    const callCount = countBefore(this.calls, (call) => call.time > time);
    const calls = this.calls.slice(Math.max(0, callCount - maxSceneCalls), callCount).map((call) => ({
      ...call,
      outputs: call.outputs.filter((output) => output.time <= time),
    }));
    return { time, members, packets, calls, cutLinks: state.cutLinks, progress: state.progress };
  }

  /**
   * Computes the part of a scene that stays the same until the next step.
   * @param {Replay.StepNumber} step
   * @returns {StepState}
   */
  #stateAt(step) {
    const allFacts = collectFacts((table) => this.chapter.at(step, table));
    const members = [];
    for (const [index, name] of this.names.entries()) {
      const facts = collectFacts((table) => allFacts[table].filter((fact) => fact.member === index));
      if (facts.roles.length === 0 || facts.roles[0].isRemoved) continue;

      facts.revisions = [...revisionsFromSnapshots(facts, allFacts.revisions), ...facts.revisions];
      facts.revisions.sort((left, right) => left.revision - right.revision);
      members.push(this.member(name, facts, step));
    }

    /** @type {Link[]} */
    const cutLinks = this.chapter.at(step, "cutLinks").map((cut) => [this.names[cut.member], this.names[cut.peer]]);
    const progress = this.chapter.at(step, "progress").map((fact) => ({
      ...fact,
      leader: this.names[fact.member],
      follower: this.names[fact.peer],
    }));
    return { step, members, cutLinks, progress };
  }

  /**
   * Builds one member's state from the facts about it.
   * @param {string} name
   * @param {MemberFacts} facts
   * @param {Replay.StepNumber} step
   * @returns {MemberState}
   */
  member(name, facts, step) {
    const [roleFact] = facts.roles;
    const [log] = facts.logs;
    const { role, term } = roleFact;
    const timer = facts.timers.at(0);

    // A crash loses the entries that weren't on disk yet. `durable` is -1 if the trace doesn't say which were.
    const lastSurvivingIndex = role === "down" && log.durable >= 0 ? log.durable : Infinity;
    const entries = facts.entries.filter((entry) => entry.index <= lastSurvivingIndex && !isBootstrapEntry(entry));
    entries.sort((left, right) => left.index - right.index);

    return {
      name,
      role,
      term,
      entries: entries.map((entry) => ({
        index: entry.index,
        term: entry.term,
        label: this.label(entry),
        state: entryState(entry, log),
      })),
      lastIndex: Math.min(log.last, lastSurvivingIndex),
      isPartial: !log.isComplete,
      snapshot: log.isComplete ? log.first - 1 : 0,
      vote: this.names[facts.votes[0]?.candidate],
      revision: facts.stores[0]?.revision,
      keys: liveKeys(facts.revisions),
      history: facts.revisions,
      diskFault: facts.faults.find(({ kind }) => kind !== "cutLinks")?.kind,
      delay: facts.delays[0]?.milliseconds,
      isUnrecorded: !this.sandbox && facts.unrecorded.length > 0,
      isWriting: role !== "down" && log.durable >= 0 && log.durable < log.last,
      countdown: timer && { ...timer, pausedAt: role === "paused" ? this.timeOf(roleFact.startStep) : Infinity },
      // Steps don't say which lease was renewed, so we can only track a lease if it's the only one.
      leaseEnd: role === "leader" && facts.leases.length === 1
        ? this.#leaseExpiry(facts.leases[0], roleFact, step)
        : null,
    };
  }

  /**
   * Returns a log entry's label. The empty entry that starts a leader's term gets "", which is drawn as a crown. A
   * leader also appends an empty entry in place of a membership change that it rejects, and that one gets "empty".
   * @param {Replay.EntryFact} entry
   * @returns {string}
   */
  label({ term, index, type, label, beginsTerm }) {
    const fallbacks = { empty: beginsTerm ? "" : "empty", confChange: "members", request: "…" };
    return this.#entryLabels.get(`${index}@${term}`) ?? (label || fallbacks[type]);
  }

  /**
   * Returns when a lease expires, or null if we can't tell. Only the leader tracks expiry, and its trace only reveals
   * the time if the lease was granted or renewed since its election.
   * @param {Replay.LeaseFact} lease
   * @param {Replay.RoleFact} leadership
   * @param {Replay.StepNumber} currentStep
   */
  #leaseExpiry(lease, leadership, currentStep) {
    for (let number = currentStep; number >= Math.max(leadership.startStep, this.chapter.first); number--) {
      const step = this.step(number);
      const restartsTTL = step?.event === "lease-granted" || step?.event === "lease-renewed";
      if (restartsTTL && step.member === leadership.member) return this.timeOf(number) + 1000 * lease.ttl;
    }
    return null;
  }

  /**
   * Returns the fraction of an election timeout that remains, from 1 down to 0, or null if we don't know.
   * @param {Replay.TimerFact & { pausedAt: number }} timer
   * @param {number} time
   */
  #remainingTimeout(timer, time) {
    const isUnknown = timer.knownUntil >= 0 && time > timer.knownUntil / microsecondsPerMillisecond;
    if (isUnknown) return null;

    // If the timer is going to fire, we use its actual duration, so that it reaches 0 at exactly that moment.
    const duration = this.runsOut(timer) ? this.#elapsed(timer, this.timeOf(timer.endStep)) : timer.milliseconds;
    const elapsed = this.#elapsed(timer, Math.min(time, timer.pausedAt));
    return clamp(1 - elapsed / (duration || 1), 0, 1);
  }

  /**
   * Returns how long a timer has been running at `time`. It stands still while its member is paused.
   * @param {Replay.TimerFact} timer
   * @param {number} time
   */
  #elapsed(timer, time) {
    let timePaused = 0;
    for (const { role, member, startStep, endStep } of this.chapter.tables.roles) {
      if (role === "paused" && member === timer.member && startStep > timer.startStep) {
        timePaused += Math.max(0, Math.min(time, this.timeOf(endStep)) - this.timeOf(startStep));
      }
    }
    return time - this.timeOf(timer.startStep) - timePaused;
  }

  /**
   * Whether an election timer ends by firing, as opposed to being reset.
   * @param {Replay.TimerFact} timer
   */
  runsOut(timer) {
    return this.step(timer.endStep)?.event === "timeout-fired";
  }
}

/**
 * Fills each of the `memberTables` with the rows that `select` returns for it.
 * @param {(table: keyof MemberFacts) => MemberFacts[keyof MemberFacts][number][]} select
 */
function collectFacts(select) {
  return /** @type {MemberFacts} */ (Object.fromEntries(memberTables.map((table) => [table, select(table)])));
}

/**
 * Returns the revisions that a member received in snapshots. No trace event lists them, but every member applies the
 * same writes, so we can borrow the revisions with the same numbers from the others.
 * @param {MemberFacts} facts
 * @param {Replay.RevisionFact[]} allRevisions
 */
function revisionsFromSnapshots({ stores, logs }, allRevisions) {
  const hasSnapshot = logs[0]?.first > 1;
  const ranges = hasSnapshot ? untracedRanges(stores[0]) : [];
  const borrowed = allRevisions.filter(({ revision }) =>
    ranges.some(({ first, last }) => first <= revision && revision <= last)
  );
  const distinct = new Map(borrowed.map((fact) => [`${fact.revision} ${fact.key}`, fact]));
  return [...distinct.values()];
}

/**
 * Returns the latest revision of each key that hasn't been deleted, sorted by key.
 * @param {Replay.RevisionFact[]} revisions Oldest first.
 */
function liveKeys(revisions) {
  const latest = new Map(revisions.map((revision) => [revision.key, revision]));
  const live = [...latest.values()].filter((revision) => !revision.isDeletion);
  return live.sort((left, right) => (left.key < right.key ? -1 : 1));
}

/**
 * Every log starts with entries that add the founding members. They'd only be a distraction, so scenes omit them.
 * @param {Replay.EntryFact} entry
 */
function isBootstrapEntry({ term, type }) {
  return term <= 1 && type === "confChange";
}

/**
 * @param {Replay.EntryFact} entry
 * @param {Replay.LogFact} log
 * @returns {EntryState}
 */
function entryState({ index }, { commit, durable }) {
  const isDurable = index <= durable;
  const isDurabilityUnknown = durable < 0;

  // A quorum of other members can commit an entry before it reaches this member's disk.
  if (index <= commit) return isDurable || isDurabilityUnknown ? "committed" : "unsaved";
  return isDurable ? "stored" : "fresh";
}
