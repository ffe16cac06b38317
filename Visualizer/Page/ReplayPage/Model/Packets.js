// Packets.js: everything that flies in a film: messages between members, and the requests and replies of the client.
//
//     ready            start                     end
//       |  waits for the disk  |  flies  ------->  |        times in milliseconds
//
// A flight is ROUTINE if it changes nothing, like a heartbeat. It is then only a dot, and does not slow the film down.
//
// READ NEXT  Ring.js

import { countBefore } from "ChapterFacts.js";

/** The milliseconds that `delay` commands add to a message. */
function delayOf(film, { from, member, receiver }) {
  const own = film.chapter.at(from, "delays").filter((fact) => [member, receiver].includes(fact.member));
  return own.reduce((sum, { milliseconds }) => sum + milliseconds, 0);
}

/** The median time that a message has needed, not counting injected delays. */
export function typicalLatency(film) {
  const times = film.chapter.tables.messages.filter((message) => message.arrives >= 0)
    .map((message) => film.timeOf(message.arrives) - film.timeOf(message.leaves) - delayOf(film, message)).filter((
      time,
    ) => time > 0);
  return times.sort((one, other) => one - other)[times.length >> 1] ?? 1;
}

/** The requests of the client, each with the outputs that it has led to. */
export function callsOf(film) {
  if (film.sandbox) return film.sandbox.lines.filter((line) => line.member);
  return film.chapter.tables.requests.map(({ command, member, from, reply }) => {
    const isError = film.step(reply)?.landmark === "error";
    const outputs = film.step(reply)
      ? [{ time: film.timeOf(reply) + film.latency, text: isError ? "Error" : "OK", isError }]
      : [];
    return { text: command, member: film.names[member], time: film.timeOf(from) - film.latency, outputs };
  });
}

export function flightsOf(film) {
  const reported = new Map();
  const messages = film.chapter.tables.messages.filter((message) => message.hasLeft && message.receiver >= 0);
  const flights = [
    ...messages.map((message) => betweenMembers(film, message, reported)),
    ...film.calls.flatMap((call) => ofClient(film, call)),
  ];
  for (const flight of flights) {
    flight.key = `${flight.from} ${flight.to} ${flight.start} ${flight.kind} ${flight.word}`;
  }
  return flights.sort((one, other) => one.ready - other.ready);
}

function betweenMembers(film, message, reported) {
  const start = film.timeOf(message.leaves);
  const delay = delayOf(film, message);
  const flight = {
    from: film.names[message.member],
    to: film.names[message.receiver],
    ready: film.timeOf(message.from),
    start,
    end: message.arrives >= 0 ? film.timeOf(message.arrives) : start + film.latency + delay,
    type: message.type,
    title: message.label,
    message,
    isLost: message.arrives < 0 && (Boolean(film.sandbox) && start + delay <= film.end || message.fate === "lost"),
    term: message.term,
    ...look(film, message),
  };
  if ((message.type === "appResp" && !message.isRejection) || message.type === "app") {
    const [link, index] = [
      `${message.member} ${message.receiver} ${message.term}`,
      message.type === "app" ? message.commit : message.index,
    ];
    // An acknowledgement or a commit index that was sent before is no news.
    if (reported.get(link) >= index && message.entries === 0) Object.assign(flight, { kind: "dot", word: "" });
    reported.set(link, Math.max(index, reported.get(link) ?? 0));
  }
  // No event has this term. An entry of the leader's own term is certain, but a snapshot may have replaced an older
  // one.
  if (message.type === "snap" && entryOfSender(film, message, message.snapshotIndex)?.term === message.term) {
    message.snapshotTerm = message.term;
  }
  flight.isRoutine = flight.kind === "dot";
  // A message for a paused member arrives much later, but it has not flown for so long. And a real heartbeat is so fast
  // that it would fall between two frames.
  flight.end = Math.min(flight.end, start + (film.sandbox ? 1 : 4) * film.latency + delay);
  if (flight.isRoutine) flight.end = Math.max(flight.end, start + 50);
  return flight;
}

/** `kind` is its shape, and `word` what is written on it. */
function look(film, message) {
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
  const entry = entryOfSender(film, message, message.index + 1);
  return { kind: "entry", word: entry ? film.label(entry) : "entry", term: entry?.term ?? message.term };
}

/** The last entry that the sender had appended at this index, if the chapter has it. */
function entryOfSender({ chapter: { tables: { entries } } }, message, index) {
  const known = entries.slice(0, countBefore(entries, (entry) => entry.from > message.from)).slice(-500);
  return known.findLast((entry) => entry.member === message.member && entry.index === index);
}

function ofClient({ latency }, { text, member, time, outputs }) {
  const flight = (from, to, start, kind, word) => ({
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
  const replies = outputs.filter((output) => !/deadline exceeded|^client gave up|^no reply/.test(output.text));
  return [
    flight("", member, time, "call", text.replace(/^etcdctl /, "").split(" ")[0]),
    ...replies.map((output) =>
      flight(
        member,
        "",
        output.time - latency,
        output.isError ? "no" : "call",
        output.isError ? "error" : gist(output.text),
      )
    ),
  ];
}

function gist(text) {
  const lines = text.split("\n");
  if (/^(lease|compacted|Member|Snapshot) /.test(text)) return "OK";
  if (lines.length === 2) return lines.join("=");
  return lines[0] === "PUT" ? `${lines[1]}=${lines[2]}` : lines[0] || "nothing";
}
