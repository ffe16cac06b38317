// ClusterAnimation.js: the facts of a chapter as a function of time.
//
// The facts change from step to step, but a message must move smoothly between two steps. An animation therefore counts in
// milliseconds, and returns a SCENE for any of them: the members, the cut links, the messages in flight, and the
// client.
//
// THE PACE changes. A message can take a ten-thousandth of the time of an election timeout, so no single speed shows
// both. The animation slows down until the message can be followed, and speeds up while only heartbeats fly.
//
// A recorded trace, a live playground and the simulator in the browser all become animations. Only the simulator also knows
// what its client has typed and printed (`sandbox`, from Animation.swift).
//
// READ NEXT  Packets.js

import { countBefore, untracedRanges } from "ChapterFacts.js";
import { callsOf, packetsOf, typicalLatency } from "Packets.js";

/** How long a reader needs to follow one message, in seconds; and the milliseconds per second if there is none. */
const [secondsPerPacket, idleRate] = [0.9, 220];

export class ClusterAnimation {
  constructor(chapter, names, sandbox = null, findCalls = callsOf) {
    Object.assign(this, { chapter, names, sandbox });
    [this.start, this.end] = [this.timeOf(chapter.first), sandbox?.end ?? this.timeOf(chapter.last)];
    this.latency = sandbox?.latency ?? typicalLatency(this);
    this.labels = new Map(sandbox?.labels.map(({ entry, text }) => [entry, text]));
    this.calls = findCalls(this);
    this.packets = packetsOf(this);
    this.notablePackets = this.packets.filter((packet) => !packet.isRoutine);
    this.headlines = chapter.tables.headlines.map((headline) => ({ ...this.step(headline.from), ...headline }));
    this.tick = this.measureTick();
  }

  step(number) {
    return this.chapter.steps[number - this.chapter.first];
  }

  /** Steps outside the chapter count as its first or last one. */
  timeOf(number) {
    return (this.step(Math.max(this.chapter.first, Math.min(number, this.chapter.last)))?.time ?? 0) / 1000;
  }

  stepAt(time) {
    return this.chapter.first + Math.max(0, countBefore(this.chapter.steps, (step) => step.time / 1000 > time) - 1);
  }

  /** The step that the sentence is about. */
  headlineAt(number) {
    return this.headlines[countBefore(this.headlines, (step) => step.from > number) - 1];
  }

  /** The time after a reader has watched for some seconds. It never skips the start of a message. */
  advance(time, seconds, speedup = 1) {
    const next = countBefore(this.notablePackets, (packet) => packet.ready > time);
    const current = this.notablePackets.slice(Math.max(0, next - 50), next).filter((packet) =>
      time < packet.end && packet.start - time <= this.latency
    );
    const shortest = Math.max(this.latency, Math.min(...current.map(({ start, end }) => end - start)));
    const rate = current.length > 0 ? shortest / secondsPerPacket : Math.max(idleRate * speedup, this.latency);
    const waiting = this.notablePackets.slice(Math.max(0, next - 50), next).map((packet) => packet.start).filter((
      start,
    ) => start > time);
    return Math.min(time + rate * seconds, this.notablePackets[next]?.ready ?? Infinity, ...waiting);
  }

  scene(time, step = this.stepAt(time)) {
    if (this.state?.step !== step) this.state = this.stateAt(step);
    const newest = countBefore(this.packets, (packet) => packet.ready > time);
    const packets = this.packets.slice(Math.max(0, newest - 200), newest).filter((packet) => time < packet.end);
    const members = this.state.members.map((member) => ({
      ...member,
      timer: this.timerLeft(member, time),
      lease: member.leaseEnd && Math.max(0, member.leaseEnd - time),
      isWriting: member.isWriting || packets.some((packet) => packet.from === member.name && time < packet.start),
    }));
    const calls = this.calls.slice(0, countBefore(this.calls, (call) => call.time > time)).slice(-40)
      .map((call) => ({ ...call, outputs: call.outputs.filter((output) => output.time <= time) }));
    return {
      time,
      members,
      packets,
      calls,
      cuts: this.state.cuts,
      progress: this.state.progress,
    };
  }

  /** What does not change between two steps. */
  stateAt(step) {
    const tables = [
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
    ];
    const facts = Object.fromEntries(tables.map((table) => [table, this.chapter.at(step, table)]));
    const members = this.names.flatMap((name, column) => {
      const own = Object.fromEntries(
        tables.map((table) => [table, facts[table].filter((fact) => fact.member === column)]),
      );
      own.revisions = [...received(own, facts.revisions), ...own.revisions].sort((one, other) =>
        one.revision - other.revision
      );
      return own.roles.length === 0 || own.roles[0].isRemoved ? [] : [this.member(name, own, step)];
    });
    const cuts = this.chapter.at(step, "cuts").map((cut) => [this.names[cut.member], this.names[cut.peer]]);
    const progress = this.chapter.at(step, "progress").map((row) => ({
      ...row,
      leader: this.names[row.member],
      follower: this.names[row.peer],
    }));
    return { step, members, cuts, progress };
  }

  member(name, own, step) {
    const [{ role, term, from, member: column }, log] = [own.roles[0], own.logs[0]];
    // The first entries of every log name the founding members, and would only distract.
    const entries = own.entries.filter((entry) => entry.term > 1 || entry.type !== "confChange").sort((one, other) =>
      one.index - other.index
    )
      .filter((entry) => role !== "down" || entry.index <= log.durable || log.durable < 0)
      .map((entry) => ({ index: entry.index, term: entry.term, label: this.label(entry), state: stateOf(entry, log) }));
    const newest = new Map(own.revisions.map((revision) => [revision.key, revision]));
    return {
      name,
      role,
      term,
      entries,
      // A crash loses the entries that weren't on disk yet.
      lastIndex: role === "down" && log.durable >= 0 ? Math.min(log.last, log.durable) : log.last,
      isPartial: !log.isWhole,
      snapshot: log.isWhole ? log.first - 1 : 0,
      vote: this.names[own.votes[0]?.candidate],
      revision: own.stores[0]?.revision,
      keys: [...newest.values()].filter((revision) => !revision.isDeletion).sort((
        one,
        other,
      ) => (one.key < other.key ? -1 : 1)),
      history: own.revisions,
      diskFault: own.faults.find(({ kind }) => kind !== "cutLinks")?.kind,
      delay: own.delays[0]?.milliseconds,
      isUnrecorded: !this.sandbox && own.unrecorded.length > 0,
      isWriting: role !== "down" && log.durable >= 0 && log.durable < log.last,
      countdown: own.timers[0] && { ...own.timers[0], pausedAt: role === "paused" ? this.timeOf(from) : Infinity },
      leaseEnd: role === "leader" && own.leases.length === 1 && this.leaseEnd(own.leases[0], column, from, step),
    };
  }

  /**
   * An empty label is drawn as a crown. A leader also appends an empty entry in place of a membership change that it
   * rejects.
   */
  label({ term, index, type, label, beginsTerm }) {
    const words = { empty: beginsTerm ? "" : "empty", confChange: "members", request: "…" };
    return this.labels.get(`${term}/${index}`) ?? (label || words[type]);
  }

  /**
   * Only a leader knows when a lease ends. The trace shows it if the lease was granted or renewed since its election.
   */
  leaseEnd(lease, column, electedAt, step) {
    for (let number = step; number >= Math.max(electedAt, this.chapter.first); number--) {
      const { event, member } = this.step(number);
      if (member === column && (event === "lease-granted" || event === "lease-renewed")) {
        return this.timeOf(number) + 1000 * lease.ttl;
      }
    }
    return false;
  }

  /** The part of an election timeout that is left, from 1 to 0. Null for a member without a timer. */
  timerLeft({ countdown }, time) {
    if (!countdown) return null;
    const pauses = this.chapter.tables.roles.filter((fact) =>
      fact.role === "paused" && fact.member === countdown.member && fact.from > countdown.from
    );
    const paused = (until) =>
      pauses.reduce(
        (sum, pause) => sum + Math.max(0, Math.min(until, this.timeOf(pause.until)) - this.timeOf(pause.from)),
        0,
      );
    const elapsed = (until) => until - this.timeOf(countdown.from) - paused(until);
    const length = this.runsOut(countdown) ? elapsed(this.timeOf(countdown.until)) : countdown.ticks * this.tick;
    return Math.max(0, Math.min(1, 1 - elapsed(Math.min(time, countdown.pausedAt)) / (length || 1)));
  }

  runsOut(timer) {
    return this.step(timer.until)?.event === "timeout-fired";
  }

  /** A trace does not say how long a tick is. The timers that run out show it; without one, it is etcd's default. */
  measureTick() {
    const ticks = this.chapter.tables.timers.filter((timer) => this.runsOut(timer) && timer.from >= this.chapter.first)
      .map((timer) => (this.timeOf(timer.until) - this.timeOf(timer.from)) / timer.ticks).sort((one, other) =>
        one - other
      );
    return this.sandbox ? 100 : Math.max(100, ticks[ticks.length >> 1] ?? 0);
  }
}

/**
 * No event says which revisions a snapshot has brought. They are those that another member has written under the same
 * numbers.
 */
function received({ stores, logs }, revisions) {
  const ranges = logs[0]?.first > 1 ? untracedRanges(stores[0]) : [];
  const missed = revisions.filter(({ revision }) =>
    ranges.some(({ first, last }) => first <= revision && revision <= last)
  );
  return [...new Map(missed.map((version) => [`${version.revision} ${version.key}`, version])).values()];
}

/** An entry can be committed by the disks of others before this member's has it. */
function stateOf({ index }, { commit, durable }) {
  if (index <= commit) return index <= durable || durable < 0 ? "committed" : "unsaved";
  return index <= durable ? "stored" : "fresh";
}
