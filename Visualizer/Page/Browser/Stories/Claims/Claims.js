// Claims.js: what a story or a hint can say about a scene. Each function returns a test of a scene (ClusterAnimation.js).
//
// A member is a name, a role such as "leader" (the one with the highest term), "all" or "any". Members that are down do
// not count for the last two.
//
// READ NEXT  Setups.js

import { progressOf } from "Inspector.js";

export const both = (...claims) => (scene) => claims.every((claim) => claim(scene));
export const not = (claim) => (scene) => !claim(scene);

function about(who, test) {
  return ({ members }) => {
    const running = members.filter(({ role }) => role !== "down");
    if (who === "all" || who === "any") return who === "all" ? running.every(test) : running.some(test);
    const [member] = members.filter(({ name, role }) => name === who || role === who).sort((one, other) =>
      other.term - one.term
    );
    return Boolean(member) && test(member);
  };
}

export const is = (who, role, term) =>
  about(who, (member) => member.role === role && (term === undefined || member.term === term));
export const count = (role, number) => ({ members }) =>
  members.filter((member) => member.role === role).length === number;
export const voted = (who, candidate) => about(who, ({ vote }) => vote === candidate);
export const writes = (who) => about(who, ({ isWriting }) => isWriting);
export const timer = (who, least, most) =>
  about(who, (member) => member.timer !== null && least <= member.timer && member.timer <= most);
export const lease = (least, most) =>
  about("leader", (member) => member.lease !== false && least <= member.lease && member.lease <= most);
export const revision = (who, number) => about(who, (member) => member.revision === number);

/** The log has an entry with this label. Its state is "fresh", "stored", "committed" or "unsaved" (ClusterAnimation.js). */
export const logs = (who, label, state) =>
  about(who, ({ entries }) => entries.some((entry) => entry.label === label && (!state || entry.state === state)));
export const holds = (who, term, index) =>
  about(who, ({ entries }) => entries.some((entry) => entry.term === term && entry.index === index));
export const snapshot = (who, index) => about(who, (member) => member.snapshot === index);
/** The `matchIndex` and `nextIndex` of a leader for a follower. */
export const knows = (leader, follower, match, next) => (scene) =>
  progressOf(scene, leader).some((row) => row.follower === follower && row.match === match && row.next === next);
export const logLength = (who, length) => about(who, ({ entries }) => entries.length === length);
/** The store has exactly these revisions, as in "2 3". */
export const remembers = (who, text) =>
  about(who, ({ history }) => history.map((version) => version.revision).join(" ") === text);
export const sameLogs = ({ members }) => new Set(members.map(({ entries }) => JSON.stringify(entries))).size === 1;
/** The keys are exactly these, as in "x=1 y=2". */
export const stores = (who, text) =>
  about(who, ({ keys }) => keys.map(({ key, value }) => `${key}=${value}`).join(" ") === text);

/** A message with this word is about halfway. */
export const flies = (word, from) => ({ packets, time }) =>
  packets.some((packet) =>
    packet.word === word && (!from || packet.from === from) &&
    time - packet.start >= (packet.isLost ? 0.4 : 0.5) * (packet.end - packet.start)
  );
/** A message with this word has this value in a field of Recording.swift. */
export const carries = (word, field, value) => ({ packets }) =>
  packets.some((packet) => packet.word === word && packet.message?.[field] === value);
export const isLost = (word) => ({ packets }) =>
  packets.some((packet) => packet.word === word) && packets.every((packet) => packet.word !== word || packet.isLost);
export const quiet = ({ packets }) => packets.every((packet) => packet.isRoutine);

/**
 * The last output for the newest request that begins with `command` contains `text`. An empty text must be the whole
 * output.
 */
export const printed = (text, command = "") => ({ calls }) => {
  const output = calls.findLast((call) => call.text.startsWith(command))?.outputs.at(-1)?.text;
  return text === "" ? output === "" : Boolean(output?.includes(text));
};
export const waits = (command = "") => ({ calls }) =>
  calls.findLast((call) => call.text.startsWith(command))?.outputs.length === 0;
export const noAnswer = (command = "") => ({ calls }) =>
  calls.findLast((call) => call.text.startsWith(command))?.outputs.at(-1)?.kind === "timeout";
