// ClusterAnimation.js: computes what a cluster looks like at any point in time.
//
// A chapter's rows (ChapterRows.js) only change at events. But messages and election timers have to move smoothly in
// between. An animation therefore works in milliseconds, and returns a scene for any time: the members, the cut links,
// the packets in flight and the client's requests.
//
// It also sets the playback speed. A message can be ten thousand times shorter than an election timeout, so no single
// speed shows both. `advance` slows down until a message is easy to follow, and speeds up while there are only
// heartbeats.
//
// Recorded traces, the live playground and the simulated cluster in the browser (the sandbox) all use this class.
//
// READ NEXT  Packets.js

import { countBefore, untracedRanges } from "ChapterRows.js";
import { clamp, microsecondsPerMillisecond } from "Numbers.js";
import { callsOf, packetsOf, typicalLatency } from "Packets.js";

/** @import { ChapterRows } from "ChapterRows.js" */
/** @import * as Replay from "Types/ReplayData.js" */
/** @import { SandboxData } from "Types/SandboxData.js" */
/** @import { Call, EntryState, Link, Packet, Scene, SceneMember } from "Types/Scene.js" */

/**
 * An important event, with the caption that's shown below the ring.
 * @typedef {Replay.ReplayEvent & Replay.HeadlineRow} Headline
 */

/**
 * The rows that describe members at one event.
 * @typedef {Pick<Replay.Tables, typeof memberTables[number]>} MemberRows
 */

/**
 * The part of a member's state that stays the same between two events.
 * @typedef {Omit<SceneMember, "timer" | "lease">} MemberState
 */

/** @typedef {{ event: number, members: MemberState[] } & Pick<Scene, "cutLinks" | "progress">} EventState */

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
  /** @type {ChapterRows} */
  chapter;
  /** The members' names, by member index. */
  names;
  /** What only the simulator knows, such as the commands typed and their output. Null for other clusters. */
  sandbox;
  /** @type {number} The time of the first event. */
  start;
  /** @type {number} The time of the last event, or how far the simulation has run. */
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
  /** @type {EventState | undefined} Cached because many consecutive frames show the same event. */
  #eventState;

  /**
   * @param {ChapterRows} chapter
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
      ...chapter.events[headline.startEvent - chapter.first],
      ...headline,
    }));
  }

  /**
   * Returns the event with this number, if it's in the chapter.
   * @param {Replay.EventNumber} number
   * @returns {Replay.ReplayEvent | undefined}
   */
  event(number) {
    return this.chapter.events[number - this.chapter.first];
  }

  /**
   * Returns an event's time in milliseconds. Events outside the chapter count as its first or last event.
   * @param {Replay.EventNumber} number
   */
  timeOf(number) {
    const microseconds = this.event(clamp(number, this.chapter.first, this.chapter.last))?.time ?? 0;
    return microseconds / microsecondsPerMillisecond;
  }

  /**
   * Returns the number of the last event at or before `time`, or of the chapter's first event if there's none.
   * @param {number} time
   */
  eventAt(time) {
    const eventsSoFar = countBefore(this.chapter.events, (event) => event.time / microsecondsPerMillisecond > time);
    return this.chapter.first + Math.max(0, eventsSoFar - 1);
  }

  /**
   * Returns the latest headline at or before an event.
   * @param {Replay.EventNumber} number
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
   * @param {Replay.EventNumber} event Chooses among events that have the same time.
   * @returns {Scene}
   */
  scene(time, event = this.eventAt(time)) {
    if (this.#eventState?.event !== event) this.#eventState = this.#stateAt(event);
    const state = this.#eventState;

    // Add what changes between events: the packets in flight, the countdowns, and the replies received so far.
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
   * Computes the part of a scene that stays the same until the next event.
   * @param {Replay.EventNumber} event
   * @returns {EventState}
   */
  #stateAt(event) {
    const allRows = collectRows((table) => this.chapter.at(event, table));
    const members = [];
    for (const [index, name] of this.names.entries()) {
      const rows = collectRows((table) => allRows[table].filter((row) => row.member === index));
      if (rows.roles.length === 0 || rows.roles[0].isRemoved) continue;

      rows.revisions = [...revisionsFromSnapshots(rows, allRows.revisions), ...rows.revisions];
      rows.revisions.sort((left, right) => left.revision - right.revision);
      members.push(this.member(name, rows, event));
    }

    /** @type {Link[]} */
    const cutLinks = this.chapter.at(event, "cutLinks").map((cut) => [this.names[cut.member], this.names[cut.peer]]);
    const progress = this.chapter.at(event, "progress").map((row) => ({
      ...row,
      leader: this.names[row.member],
      follower: this.names[row.peer],
    }));
    return { event, members, cutLinks, progress };
  }

  /**
   * Builds one member's state from the rows about it.
   * @param {string} name
   * @param {MemberRows} rows
   * @param {Replay.EventNumber} event
   * @returns {MemberState}
   */
  member(name, rows, event) {
    const [roleRow] = rows.roles;
    const [log] = rows.logs;
    const { role, term } = roleRow;
    const timer = rows.timers.at(0);

    // A crash loses the entries that weren't on disk yet. `durable` is -1 if the trace doesn't say which were.
    const lastSurvivingIndex = role === "down" && log.durable >= 0 ? log.durable : Infinity;
    const entries = rows.entries.filter((entry) => entry.index <= lastSurvivingIndex && !isBootstrapEntry(entry));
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
      vote: this.names[rows.votes[0]?.candidate],
      revision: rows.stores[0]?.revision,
      keys: liveKeys(rows.revisions),
      history: rows.revisions,
      diskFault: rows.faults.find(({ kind }) => kind !== "cutLinks")?.kind,
      delay: rows.delays[0]?.milliseconds,
      isUnrecorded: !this.sandbox && rows.unrecorded.length > 0,
      isWriting: role !== "down" && log.durable >= 0 && log.durable < log.last,
      countdown: timer && { ...timer, pausedAt: role === "paused" ? this.timeOf(roleRow.startEvent) : Infinity },
      // Events don't say which lease was renewed, so we can only track a lease if it's the only one.
      leaseEnd: role === "leader" && rows.leases.length === 1
        ? this.#leaseExpiry(rows.leases[0], roleRow, event)
        : null,
    };
  }

  /**
   * Returns a log entry's label. The empty entry that starts a leader's term gets "", which is drawn as a crown. A
   * leader also appends an empty entry in place of a membership change that it rejects, and that one gets "empty".
   * @param {Replay.EntryRow} entry
   * @returns {string}
   */
  label({ term, index, type, label, beginsTerm }) {
    const fallbacks = { empty: beginsTerm ? "" : "empty", confChange: "members", request: "…" };
    return this.#entryLabels.get(`${index}@${term}`) ?? (label || fallbacks[type]);
  }

  /**
   * Returns when a lease expires, or null if we can't tell. Only the leader tracks expiry, and its trace only reveals
   * the time if the lease was granted or renewed since its election.
   * @param {Replay.LeaseRow} lease
   * @param {Replay.RoleRow} leadership
   * @param {Replay.EventNumber} currentEvent
   */
  #leaseExpiry(lease, leadership, currentEvent) {
    for (let number = currentEvent; number >= Math.max(leadership.startEvent, this.chapter.first); number--) {
      const event = this.event(number);
      const restartsTTL = event?.kind === "lease-granted" || event?.kind === "lease-renewed";
      if (restartsTTL && event.member === leadership.member) return this.timeOf(number) + 1000 * lease.ttl;
    }
    return null;
  }

  /**
   * Returns the fraction of an election timeout that remains, from 1 down to 0, or null if we don't know.
   * @param {Replay.TimerRow & { pausedAt: number }} timer
   * @param {number} time
   */
  #remainingTimeout(timer, time) {
    const isUnknown = timer.knownUntil >= 0 && time > timer.knownUntil / microsecondsPerMillisecond;
    if (isUnknown) return null;

    // If the timer is going to fire, we use its actual duration, so that it reaches 0 at exactly that moment.
    const duration = this.runsOut(timer) ? this.#elapsed(timer, this.timeOf(timer.endEvent)) : timer.milliseconds;
    const elapsed = this.#elapsed(timer, Math.min(time, timer.pausedAt));
    return clamp(1 - elapsed / (duration || 1), 0, 1);
  }

  /**
   * Returns how long a timer has been running at `time`. It stands still while its member is paused.
   * @param {Replay.TimerRow} timer
   * @param {number} time
   */
  #elapsed(timer, time) {
    let timePaused = 0;
    for (const { role, member, startEvent, endEvent } of this.chapter.tables.roles) {
      if (role === "paused" && member === timer.member && startEvent > timer.startEvent) {
        timePaused += Math.max(0, Math.min(time, this.timeOf(endEvent)) - this.timeOf(startEvent));
      }
    }
    return time - this.timeOf(timer.startEvent) - timePaused;
  }

  /**
   * Whether an election timer ends by firing, as opposed to being reset.
   * @param {Replay.TimerRow} timer
   */
  runsOut(timer) {
    return this.event(timer.endEvent)?.kind === "timeout-fired";
  }
}

/**
 * Fills each of the `memberTables` with the rows that `select` returns for it.
 * @param {(table: keyof MemberRows) => MemberRows[keyof MemberRows][number][]} select
 */
function collectRows(select) {
  return /** @type {MemberRows} */ (Object.fromEntries(memberTables.map((table) => [table, select(table)])));
}

/**
 * Returns the revisions that a member received in snapshots. No trace event lists them, but every member applies the
 * same writes, so we can borrow the revisions with the same numbers from the others.
 * @param {MemberRows} rows
 * @param {Replay.RevisionRow[]} allRevisions
 */
function revisionsFromSnapshots({ stores, logs }, allRevisions) {
  const hasSnapshot = logs[0]?.first > 1;
  const ranges = hasSnapshot ? untracedRanges(stores[0]) : [];
  const borrowed = allRevisions.filter(({ revision }) =>
    ranges.some(({ first, last }) => first <= revision && revision <= last)
  );
  const distinct = new Map(borrowed.map((row) => [`${row.revision} ${row.key}`, row]));
  return [...distinct.values()];
}

/**
 * Returns the latest revision of each key that hasn't been deleted, sorted by key.
 * @param {Replay.RevisionRow[]} revisions Oldest first.
 */
function liveKeys(revisions) {
  const latest = new Map(revisions.map((revision) => [revision.key, revision]));
  const live = [...latest.values()].filter((revision) => !revision.isDeletion);
  return live.sort((left, right) => (left.key < right.key ? -1 : 1));
}

/**
 * Every log starts with entries that add the founding members. They'd only be a distraction, so scenes omit them.
 * @param {Replay.EntryRow} entry
 */
function isBootstrapEntry({ term, type }) {
  return term <= 1 && type === "confChange";
}

/**
 * @param {Replay.EntryRow} entry
 * @param {Replay.LogRow} log
 * @returns {EntryState}
 */
function entryState({ index }, { commit, durable }) {
  const isDurable = index <= durable;
  const isDurabilityUnknown = durable < 0;

  // A quorum of other members can commit an entry before it reaches this member's disk.
  if (index <= commit) return isDurable || isDurabilityUnknown ? "committed" : "unsaved";
  return isDurable ? "stored" : "fresh";
}
