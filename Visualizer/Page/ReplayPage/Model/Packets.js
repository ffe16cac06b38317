// Packets.js: everything that flies in an animation: messages between members, and the requests and replies of the client.
//
//     ready            start                     end
//       |  waits for the disk  |  flies  ------->  |        times in milliseconds
//
// A packet is ROUTINE if it changes nothing, like a heartbeat. It is then only a dot, and does not slow the animation down.
//
// READ NEXT  Ring.js

import { countBefore } from "ChapterFacts.js";

/** The milliseconds that `delay` commands add to a message. */
function delayOf(animation, { from, member, receiver }) {
  const own = animation.chapter.at(from, "delays").filter((fact) => [member, receiver].includes(fact.member));
  return own.reduce((sum, { milliseconds }) => sum + milliseconds, 0);
}

/** The median time that a message has needed, not counting injected delays. */
export function typicalLatency(animation) {
  const times = animation.chapter.tables.messages.filter((message) => message.arrives >= 0)
    .map((message) =>
      animation.timeOf(message.arrives) - animation.timeOf(message.leaves) - delayOf(animation, message)
    ).filter((
      time,
    ) => time > 0);
  return times.sort((one, other) => one - other)[times.length >> 1] ?? 1;
}

/** The requests of the client, each with the outputs that it has led to. */
export function callsOf(animation) {
  if (animation.sandbox) return animation.sandbox.lines.filter((line) => line.member);
  return animation.chapter.tables.requests.map(({ command, member, from, reply }) => {
    const isError = animation.step(reply)?.landmark === "error";
    const text = isError ? "Error" : "OK";
    const time = animation.timeOf(reply) + animation.latency;
    const outputs = animation.step(reply)
      ? [{ time, kind: isError ? "error" : "text", text, detail: text, isError }]
      : [];
    return {
      text: command,
      member: animation.names[member],
      time: animation.timeOf(from) - animation.latency,
      outputs,
    };
  });
}

export function packetsOf(animation) {
  const reported = new Map();
  const messages = animation.chapter.tables.messages.filter((message) => message.hasLeft && message.receiver >= 0);
  const packets = [
    ...messages.map((message) => betweenMembers(animation, message, reported)),
    ...animation.calls.flatMap((call) => ofClient(animation, call)),
  ];
  for (const packet of packets) {
    packet.key = `${packet.from} ${packet.to} ${packet.start} ${packet.kind} ${packet.word}`;
  }
  return packets.sort((one, other) => one.ready - other.ready);
}

function betweenMembers(animation, message, reported) {
  const start = animation.timeOf(message.leaves);
  const delay = delayOf(animation, message);
  const packet = {
    from: animation.names[message.member],
    to: animation.names[message.receiver],
    ready: animation.timeOf(message.from),
    start,
    end: message.arrives >= 0 ? animation.timeOf(message.arrives) : start + animation.latency + delay,
    type: message.type,
    title: message.label,
    message,
    isLost: message.arrives < 0 &&
      (Boolean(animation.sandbox) && start + delay <= animation.end || message.fate === "lost"),
    term: message.term,
    ...appearanceOf(animation, message),
  };
  if ((message.type === "appResp" && !message.isRejection) || message.type === "app") {
    const [link, index] = [
      `${message.member} ${message.receiver} ${message.term}`,
      message.type === "app" ? message.commit : message.index,
    ];
    // An acknowledgement or a commit index that was sent before is no news.
    if (reported.get(link) >= index && message.entries === 0) Object.assign(packet, { kind: "dot", word: "" });
    reported.set(link, Math.max(index, reported.get(link) ?? 0));
  }
  // No event has this term. An entry of the leader's own term is certain, but a snapshot may have replaced an older
  // one.
  if (message.type === "snap" && entryOfSender(animation, message, message.snapshotIndex)?.term === message.term) {
    message.snapshotTerm = message.term;
  }
  packet.isRoutine = packet.kind === "dot";
  // A message for a paused member arrives much later, but it has not flown for so long. And a real heartbeat is so fast
  // that it would fall between two frames.
  packet.end = Math.min(packet.end, start + (animation.sandbox ? 1 : 4) * animation.latency + delay);
  if (packet.isRoutine) packet.end = Math.max(packet.end, start + 50);
  return packet;
}

/** `kind` is its shape, and `word` what is written on it. */
function appearanceOf(animation, message) {
  const { type, isRejection, isForRead, entries } = message;
  const words = {
    preVote: "would you?",
    vote: "vote?",
    prop: "forward",
    snap: "snapshot",
    readIndex: "index?",
    readIndexResp: `index ${message.index}`,
    timeoutNow: "take over",
    transferLeader: "transfer",
    heartbeat: isForRead && "still leader?",
    app: entries === 0 && "commit",
  };
  if (isRejection) return { kind: "no", word: "no" };
  // The reply to the leader of an earlier term confirms nothing.
  if (type === "appResp") return { kind: "answer", word: message.index > 0 ? "got it" : `term ${message.term}` };
  if (type === "voteResp" || type === "preVoteResp" || (type === "heartbeatResp" && isForRead)) {
    return { kind: "answer", word: "yes" };
  }
  if (type !== "app" || entries === 0) {
    return words[type] ? { kind: "ask", word: words[type] } : { kind: "dot", word: "" };
  }
  if (entries > 1) return { kind: "entry", word: `${entries} entries` };
  const entry = entryOfSender(animation, message, message.index + 1);
  return { kind: "entry", word: entry ? animation.label(entry) : "entry", term: entry?.term ?? message.term };
}

/** The last entry that the sender had appended at this index, if the chapter has it. */
function entryOfSender({ chapter: { tables: { entries } } }, message, index) {
  const known = entries.slice(0, countBefore(entries, (entry) => entry.from > message.from)).slice(-500);
  return known.findLast((entry) => entry.member === message.member && entry.index === index);
}

function ofClient({ latency }, { text, member, time, outputs }) {
  const packet = (from, to, start, kind, word) => ({
    from,
    to,
    ready: start,
    start,
    end: start + latency,
    kind,
    word,
    title: word,
  });
  // The client has made up this error itself, because nothing came.
  const replies = outputs.filter(({ kind }) => kind !== "timeout" && kind !== "noReply");
  return [
    packet("", member, time, "call", text.replace(/^etcdctl /, "").split(" ")[0]),
    ...replies.map((output) =>
      packet(
        member,
        "",
        output.time - latency,
        output.isError ? "no" : "call",
        replyLabel(output),
      )
    ),
  ];
}

/** The label on a reply as it travels to the client. */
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
    case "putEvent":
      return `${lines[1]}=${lines[2]}`;
    default:
      // A key and its value take one line each.
      return lines.length === 2 ? lines.join("=") : lines[0] || "nothing";
  }
}
