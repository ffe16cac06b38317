// Packets.js: turns Raft messages, client requests and replies into the packets that move across the ring.
//
// A packet has a shape, a short label and three times, in milliseconds:
//
//     createdAt              start                 end
//       |  waits for an fsync  |  in flight ------>  |
//
// Most messages carry no news: heartbeats, for example, or a repeated acknowledgment. These routine packets are drawn
// as small dots, and playback doesn't slow down for them.
//
// READ NEXT  Ring.js

import { countBefore } from "ChapterRows.js";
import { median } from "Numbers.js";

/** @import { ClusterAnimation } from "ClusterAnimation.js" */
/** @import { MessageRow } from "Types/ReplayData.js" */
/** @import { Call, Output, Packet } from "Types/Scene.js" */

/** @typedef {Pick<Packet, "kind" | "label" | "term">} Appearance */

/** @type {Appearance} */
const dot = { kind: "dot", label: "" };

/** The minimum transit time of a dot, in milliseconds. A real heartbeat would fall between two frames. */
const minDotTransit = 50;
/** The maximum transit time outside the sandbox, as a multiple of the typical latency. */
const maxLatencyFactor = 4;
/** How many recent entries we search for the one in a message. An older entry gets a generic label. */
const maxEntriesSearched = 500;
/** Stands in for the member if we don't know where a request went. The ring doesn't draw such packets. */
const unknownMember = "(unknown)";

/**
 * Returns the milliseconds that `delay` commands on the sender and the receiver add to a message.
 * @param {ClusterAnimation} animation
 * @param {MessageRow} message
 */
function injectedDelay(animation, { startEvent, member, receiver }) {
  const delays = animation.chapter.at(startEvent, "delays").filter((row) => [member, receiver].includes(row.member));
  return delays.reduce((sum, { milliseconds }) => sum + milliseconds, 0);
}

/**
 * Returns the median message latency, not counting injected delays, or 1 ms if there's nothing to measure.
 * @param {ClusterAnimation} animation
 */
export function typicalLatency(animation) {
  const latencies = [];
  for (const message of animation.chapter.tables.messages) {
    if (message.arrivalEvent < 0) continue;
    const transit = animation.timeOf(message.arrivalEvent) - animation.timeOf(message.departureEvent);
    const latency = transit - injectedDelay(animation, message);
    if (latency > 0) latencies.push(latency);
  }
  return median(latencies) ?? 1;
}

/**
 * Returns the client's requests, each with its results.
 * @param {ClusterAnimation} animation
 * @returns {Call[]}
 */
export function callsOf(animation) {
  const { sandbox, chapter, names, latency } = animation;
  if (sandbox) return sandbox.commands.filter((line) => line.member);

  // A trace is recorded at the member, so the client sent each request a little earlier and got the reply later.
  return chapter.tables.requests.map(({ command, member, startEvent, replyEvent }) => {
    /** @type {Output[]} */
    const outputs = [];
    const reply = animation.event(replyEvent);
    if (reply) {
      const isError = reply.category === "error";
      const text = isError ? "Error" : "OK";
      const time = animation.timeOf(replyEvent) + latency;
      outputs.push({ time, kind: isError ? "error" : "text", text, detail: text, isError });
    }
    return { text: command, member: names[member], time: animation.timeOf(startEvent) - latency, outputs };
  });
}

/**
 * Returns all of an animation's packets, in the order they were created.
 * @param {ClusterAnimation} animation
 * @returns {Packet[]}
 */
export function packetsOf(animation) {
  /** @type {Map<string, number>} */
  const reportedIndexes = new Map();
  const packets = [];
  for (const message of animation.chapter.tables.messages) {
    if (!message.isSent || message.receiver < 0) continue;
    inferSnapshotTerm(animation, message);
    const isRepeat = trackReportedIndex(message, reportedIndexes);
    packets.push(messagePacket(animation, message, isRepeat ? dot : appearanceOf(animation, message)));
  }
  for (const call of animation.calls) packets.push(...callPackets(call, animation.latency));
  return packets.sort((left, right) => left.createdAt - right.createdAt);
}

/**
 * Records the index that a message reports: the commit index in an append, or the index that a follower acknowledges.
 * Returns true if the message merely repeats an earlier report.
 * @param {MessageRow} message
 * @param {Map<string, number>} reportedIndexes The highest index so far for each sender, receiver and term.
 */
function trackReportedIndex(message, reportedIndexes) {
  const isAcknowledgment = message.type === "appResp" && !message.isRejection;
  if (!isAcknowledgment && message.type !== "app") return false;

  const route = `${message.member} ${message.receiver} ${message.term}`;
  const index = isAcknowledgment ? message.index : message.commit;
  const previous = reportedIndexes.get(route);
  reportedIndexes.set(route, Math.max(index, previous ?? 0));
  return previous !== undefined && previous >= index && message.entries === 0;
}

/**
 * Sets the term of a snapshot's last entry, which no trace event records. We can only be sure of an entry from the
 * leader's own term, since an older one may have been replaced by a snapshot that the leader itself received.
 * @param {ClusterAnimation} animation
 * @param {NonNullable<Packet["message"]>} message
 */
function inferSnapshotTerm(animation, message) {
  if (message.type !== "snap") return;
  const lastEntry = findSenderEntry(animation, message, message.snapshotIndex);
  if (lastEntry?.term === message.term) message.snapshotTerm = message.term;
}

/**
 * Creates a Raft message's packet, working out when it arrives or whether it's lost.
 * @param {ClusterAnimation} animation
 * @param {MessageRow} message
 * @param {Appearance} appearance
 */
function messagePacket(animation, message, appearance) {
  const { names, latency, sandbox } = animation;
  const start = animation.timeOf(message.departureEvent);
  const delay = injectedDelay(animation, message);
  const arrives = message.arrivalEvent >= 0;
  const isRoutine = appearance.kind === "dot";

  // A paused member receives a message long after it crossed the network, so we cap the transit time.
  let end = arrives ? animation.timeOf(message.arrivalEvent) : start + latency + delay;
  const maxLatency = sandbox ? latency : maxLatencyFactor * latency;
  end = Math.min(end, start + maxLatency + delay);
  if (isRoutine) end = Math.max(end, start + minDotTransit);

  // A trace may just be missing the arrival. The sandbox records everything, so there we treat the message as lost
  // unless it's still being delayed when the simulation ends.
  const isOverdue = Boolean(sandbox) && start + delay <= animation.end;
  return withKey({
    from: names[message.member],
    to: names[message.receiver],
    createdAt: animation.timeOf(message.startEvent),
    start,
    end,
    type: message.type,
    title: message.label,
    message,
    isLost: !arrives && (isOverdue || message.delivery === "lost"),
    term: message.term,
    ...appearance,
    isRoutine,
  });
}

/**
 * Adds the key that identifies a packet from frame to frame.
 * @param {Omit<Packet, "key">} packet
 * @returns {Packet}
 */
function withKey(packet) {
  return { ...packet, key: `${packet.from} ${packet.to} ${packet.start} ${packet.kind} ${packet.label}` };
}

/**
 * Chooses a message's shape and label.
 * @param {ClusterAnimation} animation
 * @param {MessageRow} message
 * @returns {Appearance}
 */
function appearanceOf(animation, message) {
  if (message.isRejection) return { kind: "rejection", label: "no" };
  switch (message.type) {
    case "preVote":
      return { kind: "request", label: "would you?" };
    case "vote":
      return { kind: "request", label: "vote?" };
    case "preVoteResp":
    case "voteResp":
      return { kind: "response", label: "yes" };
    case "app":
      return appendAppearance(animation, message);
    case "appResp":
      // A reply to a leader from an earlier term acknowledges nothing. It only reports the newer term.
      return { kind: "response", label: message.index > 0 ? "got it" : `term ${message.term}` };
    case "heartbeat":
      return message.isForRead ? { kind: "request", label: "still leader?" } : dot;
    case "heartbeatResp":
      return message.isForRead ? { kind: "response", label: "yes" } : dot;
    case "prop":
      return { kind: "request", label: "forward" };
    case "snap":
      return { kind: "request", label: "snapshot" };
    case "readIndex":
      return { kind: "request", label: "index?" };
    case "readIndexResp":
      return { kind: "request", label: `index ${message.index}` };
    case "timeoutNow":
      return { kind: "request", label: "take over" };
    case "transferLeader":
      return { kind: "request", label: "transfer" };
    default:
      return dot;
  }
}

/**
 * An append with a single entry looks like that entry does in the log, with the same label and term color.
 * @param {ClusterAnimation} animation
 * @param {MessageRow} message
 * @returns {Appearance}
 */
function appendAppearance(animation, message) {
  if (message.entries === 0) return { kind: "request", label: "commit" };
  if (message.entries > 1) return { kind: "entry", label: `${message.entries} entries` };

  // The message's index is that of the preceding entry.
  const entry = findSenderEntry(animation, message, message.index + 1);
  return entry ? { kind: "entry", label: animation.label(entry), term: entry.term } : { kind: "entry", label: "entry" };
}

/**
 * Finds the last entry that the sender appended at `index` before it sent the message.
 * @param {ClusterAnimation} animation
 * @param {MessageRow} message
 * @param {number} index
 */
function findSenderEntry(animation, message, index) {
  const { entries } = animation.chapter.tables;
  const count = countBefore(entries, (entry) => entry.startEvent > message.startEvent);
  const recent = entries.slice(Math.max(0, count - maxEntriesSearched), count);
  return recent.findLast((entry) => entry.member === message.member && entry.index === index);
}

/**
 * Returns the packets for a client request and its replies.
 * @param {Call} call
 * @param {number} latency
 */
function callPackets({ text, member = unknownMember, time, outputs }, latency) {
  const command = text.replace(/^etcdctl /, "").split(" ")[0];
  const packets = [clientPacket({ from: "", to: member, start: time, kind: "call", label: command }, latency)];
  for (const output of outputs) {
    // The client produces these errors itself when it gets no reply.
    if (output.kind === "timeout" || output.kind === "noReply") continue;
    const start = output.time - latency;
    const kind = output.isError ? "rejection" : "call";
    packets.push(clientPacket({ from: member, to: "", start, kind, label: replyLabel(output) }, latency));
  }
  return packets;
}

/**
 * @param {Pick<Packet, "from" | "to" | "start" | "kind" | "label">} fields
 * @param {number} latency
 */
function clientPacket(fields, latency) {
  return withKey({ ...fields, createdAt: fields.start, end: fields.start + latency, title: fields.label });
}

/**
 * The label on a reply as it travels to the client.
 * @param {Output} output
 */
function replyLabel({ kind, text, isError }) {
  if (isError) return "error";
  const lines = text.split("\n");
  switch (kind) {
    case "lease":
    case "compacted":
    case "memberAdded":
    case "memberPromoted":
    case "memberRemoved":
    case "snapshotSaved":
      return "OK";
    case "putEvent": {
      const [_eventType, key, value] = lines;
      return `${key}=${value}`;
    }
    default:
      // A key and its value take one line each.
      return lines.length === 2 ? lines.join("=") : lines[0] || "nothing";
  }
}
