// LiveAnimation.js: turns one response from the playground into an animation of its real cluster.
//
// A real cluster produces far too many events to send them all. So a response only has every event for a short window,
// along with a timeline that summarizes the whole session: roles, faults, client requests and notes about milestones.
// We rely on that timeline for who's in the cluster, and also for captions, since single events go by too quickly to
// read.
//
// All times are in milliseconds.

import { ChapterRows } from "ChapterRows.js";
import { ClusterAnimation } from "ClusterAnimation.js";
import { required } from "Elements.js";
import { formatSeconds, intervalsOf } from "Timeline.js";

/** @import { LiveData } from "Types/LiveData.js" */
/** @import { TimelineItem } from "Types/ReplayData.js" */
/** @import { Call, Caption, Link, Packet, Scene, SceneMember } from "Types/Scene.js" */

/** At real speed, how long a fast message stays on screen. */
export const minTransitTime = 350;
/** At real speed, a message has to take longer than this to keep its label. */
const slowMessageTime = 100;
/** A load's samples can end a moment before the load does, so we treat it as lasting this much longer. */
const loadGracePeriod = 1500;
/** A caption mentions the previous milestone as context if they're closer together than this. */
const relatedMilestoneTime = 15_000;
/** If a member's history has more revisions than this, we assume that older ones may have been dropped. */
const longHistoryLength = 100;

/** A new cluster's logs already have a few entries, so captions explain them until a client adds its own. */
const setupExplanation = "The “setup” entries record each member's URLs and the cluster's version";

/** @type {Packet["type"][]} */
const electionMessageTypes = ["preVote", "preVoteResp", "vote", "voteResp"];

export class LiveAnimation extends ClusterAnimation {
  /** The data for the Details dialog. */
  replay;
  /** The timeline of the whole session. */
  intervals;
  /** The cluster's time when the playground responded. */
  now;
  /** The window for which we have every event. */
  windowStart;
  windowEnd;
  /** The trace files from before this time have been deleted. */
  deletedUntil;
  /** When the response arrived, on the browser's clock. */
  receivedAt = performance.now();

  /** @param {LiveData} data */
  constructor({ replay, now, windowStart, windowEnd, deletedUntil }) {
    const [contents, chapter] = replay;
    const [recording] = contents.recordings;

    // The messages that this response omits can still be fetched, so only mark those whose files have been deleted.
    const intervals = intervalsOf(recording).filter(({ kind }) => kind !== "omitted");
    if (deletedUntil > 0) {
      intervals.push({ kind: "omitted", start: 0, end: deletedUntil, member: "", texts: [], style: "", number: 0 });
    }

    super(new ChapterRows(chapter), recording.members, null, ({ latency }) => clientCalls(intervals, latency));
    this.replay = replay;
    this.intervals = intervals;
    this.now = now;
    this.windowStart = windowStart;
    this.windowEnd = windowEnd;
    this.deletedUntil = deletedUntil;

    // Playback slows down for each notable packet, so it would never get through a load if they all counted.
    this.notablePackets = this.notablePackets.filter(({ start, type }) =>
      electionMessageTypes.includes(type) || !this.isUnderLoad(start)
    );
  }

  /**
   * Returns the latest interval of this kind that contains `time`, if any.
   * @param {TimelineItem["kind"]} kind
   * @param {number} time
   * @param {string} member Empty for intervals that apply to the whole cluster.
   */
  intervalAt(kind, time, member = "") {
    const gracePeriod = kind === "load" ? loadGracePeriod : 0;
    return this.intervals.findLast((interval) => {
      if (interval.kind !== kind || interval.member !== member) return false;
      return interval.start <= time && time < interval.end + gracePeriod;
    });
  }

  /** @param {number} time */
  isUnderLoad(time) {
    return this.intervalAt("load", time) !== undefined;
  }

  /** Stretches the packets for playback at real speed, where most of them would come and go between two frames. */
  adaptToRealSpeed() {
    /** @type {Packet[]} */
    const packets = [];
    /** @type {Set<string>} */
    const usedSlots = new Set();
    for (const packet of this.packets) {
      const { from, to, start, end, message, isRoutine } = packet;
      if (!message) {
        // A client's request leaves early and its reply arrives late, so the member's work still falls between them.
        const isRequest = from === "";
        const departure = isRequest ? start - minTransitTime : start;
        packets.push({ ...packet, createdAt: departure, start: departure, end: departure + minTransitTime });
      } else if (end - start > slowMessageTime && !isRoutine && !this.isUnderLoad(start)) {
        // This Raft message really is slow, as after a `delay` command, so it can be shown as it is.
        packets.push(packet);
      } else {
        // The rest become slow dots. One per direction and time slot is enough to show that a link is in use.
        const slot = `${from} ${to} ${Math.floor(start / minTransitTime)}`;
        if (usedSlots.has(slot)) continue;
        usedSlots.add(slot);
        packets.push({ ...packet, kind: "dot", end: Math.max(end, start + minTransitTime) });
      }
    }
    this.packets = packets.sort((left, right) => left.createdAt - right.createdAt);
  }

  /**
   * @override
   * @param {number} time
   * @returns {Scene}
   */
  scene(time) {
    const scene = super.scene(time);
    const oldestRevision = oldestSharedRevision(scene.members);
    const deletedState = time < this.deletedUntil ? { entries: [], lastIndex: 0, timer: null, isWriting: false } : {};

    // The timeline says who belongs to the cluster, and whose state is unknown because part of a trace is missing.
    const members = [];
    for (const member of scene.members) {
      const role = this.intervalAt("role", time, member.name);
      if (!role) continue;
      const keys = member.keys.filter(({ revision }) => revision >= oldestRevision);
      members.push({ ...member, keys, ...deletedState, isUnrecorded: Boolean(role.isUnknown) });
    }

    const packets = scene.packets.map((packet) =>
      isBlocked(packet, scene.cutLinks) ? { ...packet, isLost: true } : packet
    );
    return { ...scene, members, packets };
  }

  /**
   * Describes the timeline's latest note, with a second line for context. Returns undefined if there's no note yet.
   * @param {number} time
   * @returns {Caption | undefined}
   */
  captionAt(time) {
    const notes = this.intervals.filter(({ kind, start }) => kind === "note" && start <= time);
    const note = notes.at(-1);
    if (!note) return undefined;

    // A note about a client's request coincides with its start or end. Don't reveal the result before it arrives.
    const call = this.intervals.findLast(({ kind, start, end }) =>
      kind === "call" && [start, end].includes(note.start)
    );
    if (call && (time < call.end || call.style === "open")) {
      const [command] = call.texts;
      const reason = `Waiting for ${call.member || "a member"} to reply`;
      return { text: `A client sends “${command}”`, reasonPrefix: "", reason };
    }

    const context = [call ? describeLatency(call, note) : describePreviousMilestone(notes, note)];
    const outage = this.intervalAt("outage", time);
    if (!call && !outage && !note.namesLeader) context.push(this.describeLeader(time));
    if (outage) context.push("Writes are unavailable");
    else if (this.isUnderLoad(time)) context.push("The cluster is under load");
    else if (this.#isUnused(time)) context.push(setupExplanation);
    return { text: note.texts[0], reasonPrefix: "", reason: context.filter(Boolean).join(". ") };
  }

  /**
   * Whether the cluster has a leader, but no client has used it yet.
   * @param {number} time
   */
  #isUnused(time) {
    const isUsed = this.intervals.some(({ kind, start }) => (kind === "call" || kind === "load") && start <= time);
    return !isUsed && this.describeLeader(time) !== null;
  }

  /**
   * Says who leads, or returns null if nobody does. A partitioned leader may not know yet that it's been replaced, so
   * we pick the one with the highest term.
   * @param {number} time
   */
  describeLeader(time) {
    let leader = null;
    for (const name of this.names) {
      const role = this.intervalAt("role", time, name);
      if (role?.style !== "leader") continue;
      if (!leader || role.number > leader.term) leader = { name, term: role.number };
    }
    return leader && `${leader.name} is the leader in term ${leader.term}`;
  }
}

/**
 * Returns the client requests on a timeline. Their times were measured at the member, so each request left the client
 * one network latency earlier, and its reply arrived that much later.
 * @param {TimelineItem[]} intervals
 * @param {number} latency
 * @returns {Call[]}
 */
function clientCalls(intervals, latency) {
  const calls = intervals.filter(({ kind }) => kind === "call");
  return calls.map(({ start, end, member, texts: [command], style, reply }) => {
    const outputs = [];
    if (style !== "open") {
      const { kind, detail } = required(reply);
      outputs.push({ kind, detail, time: end + latency, text: detail, isError: style === "failed" });
    }
    return { text: command, member: member || undefined, time: start - latency, outputs };
  });
}

/**
 * Returns the revision from which we know every member's history. After many writes, each member's trace is trimmed at
 * a different point, so showing older keys would make it look as if the members had different data.
 * @param {SceneMember[]} members
 */
function oldestSharedRevision(members) {
  const trimmedMembers = members.filter(({ history }) => history.length > longHistoryLength);
  return Math.max(0, ...trimmedMembers.map(({ history }) => history[0].revision));
}

/**
 * Returns whether a packet is a Raft message that's on a cut link and never arrives.
 * @param {Packet} packet
 * @param {Link[]} cutLinks
 */
function isBlocked({ from, to, message }, cutLinks) {
  if (!message || message.arrivalEvent >= 0) return false;
  return cutLinks.some((cut) => cut.includes(from) && cut.includes(to));
}

/**
 * Says how long a successful request took, unless its note already does.
 * @param {TimelineItem} call
 * @param {TimelineItem} note
 */
function describeLatency({ style, member, texts }, note) {
  if (style !== "ok" || !member || note.endsWithLatency) return null;
  const [_command, _result, latency] = texts;
  return `${member} replied in ${latency}`;
}

/**
 * Recalls the last milestone that's flagged on the timeline, if it came shortly before `latestNote`.
 * @param {TimelineItem[]} notes
 * @param {TimelineItem} latestNote
 */
function describePreviousMilestone(notes, latestNote) {
  const milestone = notes.findLast(({ style }) => style === "milestone");
  if (!milestone || milestone === latestNote) return null;
  if (latestNote.start - milestone.start >= relatedMilestoneTime) return null;
  return `Earlier, at ${formatSeconds(milestone.start)}: ${milestone.texts[0]}`;
}
