// Claims.js: the conditions that a story can wait for and assert.
//
// A claim is a predicate on a scene, which is the cluster's state at one moment. A story uses claims to decide when a
// step ends, and to check that its caption is true. For example, this holds once n1 leads and everyone has applied x=1:
//
//     both(is("n1", "leader"), stores("all", "x=1"))
//
// Teachers type these names in their own stories, as in `until: stores all x=1` (CustomStory.js). That makes every
// export part of the story language, and renaming one would break their links.
//
// READ NEXT  Setups.js

import { progressOf } from "Inspector.js";

/** @import { Role } from "Types/ReplayData.js" */
/** @import { EntryState, Packet, Scene, SceneMember } from "Types/Scene.js" */
/** @import { Claim } from "Types/Story.js" */

/**
 * Which members a claim is about: a name, a role, "all" or "any". If several members have the role, it means the one
 * with the highest term. "all" and "any" ignore members that are down.
 * @typedef {string} Subject
 */

/**
 * All of the claims hold.
 * @param {Claim[]} claims
 * @returns {Claim}
 */
export function both(...claims) {
  return (scene) => claims.every((claim) => claim(scene));
}

/**
 * @param {Claim} claim
 * @returns {Claim}
 */
export function not(claim) {
  return (scene) => !claim(scene);
}

// MARK: - Members

/**
 * Builds a claim from a test of one member. It's false if no member has the given name or role.
 * @param {Subject} subject
 * @param {(member: SceneMember) => boolean} test
 * @returns {Claim}
 */
function memberClaim(subject, test) {
  return ({ members }) => {
    const running = members.filter(({ role }) => role !== "down");
    if (subject === "all") return running.every(test);
    if (subject === "any") return running.some(test);

    const matches = members.filter(({ name, role }) => name === subject || role === subject);
    matches.sort((left, right) => right.term - left.term);
    return matches.length > 0 && test(matches[0]);
  };
}

/**
 * The member has this role, and is in this term if one is given.
 * @param {Subject} subject
 * @param {Role} role
 * @param {number} [term]
 */
export function is(subject, role, term) {
  return memberClaim(subject, (member) => member.role === role && (term === undefined || member.term === term));
}

/**
 * Exactly this many members have the role.
 * @param {Role} role
 * @param {number} expected
 * @returns {Claim}
 */
export function count(role, expected) {
  return ({ members }) => members.filter((member) => member.role === role).length === expected;
}

/**
 * The member voted for this candidate in its current term.
 * @param {Subject} subject
 * @param {string} candidate
 */
export function voted(subject, candidate) {
  return memberClaim(subject, ({ vote }) => vote === candidate);
}

/**
 * The member is waiting for an fsync.
 * @param {Subject} subject
 */
export function writes(subject) {
  return memberClaim(subject, ({ isWriting }) => isWriting);
}

/**
 * The remaining fraction of the member's election timeout is in this range.
 * @param {Subject} subject
 * @param {number} min
 * @param {number} max
 */
export function timer(subject, min, max) {
  return memberClaim(subject, (member) => member.timer !== null && min <= member.timer && member.timer <= max);
}

// MARK: - Raft logs

/**
 * The member's log has an entry with this label, such as "x=1", and in this state if one is given.
 * @param {Subject} subject
 * @param {string} label
 * @param {EntryState} [state]
 */
export function logs(subject, label, state) {
  return memberClaim(subject, ({ entries }) => {
    return entries.some((entry) => entry.label === label && (!state || entry.state === state));
  });
}

/**
 * The member's log has an entry with this term and index.
 * @param {Subject} subject
 * @param {number} term
 * @param {number} index
 */
export function holds(subject, term, index) {
  return memberClaim(subject, ({ entries }) => entries.some((entry) => entry.term === term && entry.index === index));
}

/**
 * The scene shows this many entries in the member's log.
 * @param {Subject} subject
 * @param {number} length
 */
export function logLength(subject, length) {
  return memberClaim(subject, ({ entries }) => entries.length === length);
}

/**
 * A snapshot has replaced the member's log up to this index.
 * @param {Subject} subject
 * @param {number} index
 */
export function snapshot(subject, index) {
  return memberClaim(subject, (member) => member.snapshot === index);
}

/**
 * The leader believes that the follower's log matches its own up to index `match`, and will send index `next` next.
 * @param {string} leader
 * @param {string} follower
 * @param {number} match
 * @param {number} next
 * @returns {Claim}
 */
export function knows(leader, follower, match, next) {
  return (scene) =>
    progressOf(scene, leader).some((row) => row.follower === follower && row.match === match && row.next === next);
}

/**
 * All members have the same entries in the same states.
 * @param {Scene} scene
 */
export function sameLogs({ members }) {
  const distinctLogs = new Set(members.map(({ entries }) => JSON.stringify(entries)));
  return distinctLogs.size === 1;
}

// MARK: - Keys and leases

/**
 * The member has exactly these key-value pairs.
 * @param {Subject} subject
 * @param {string} pairs Sorted by key, as in "x=1 y=2".
 */
export function stores(subject, pairs) {
  return memberClaim(subject, ({ keys }) => keys.map(({ key, value }) => `${key}=${value}`).join(" ") === pairs);
}

/**
 * The member's store is at this revision.
 * @param {Subject} subject
 * @param {number} expected
 */
export function revision(subject, expected) {
  return memberClaim(subject, (member) => member.revision === expected);
}

/**
 * The member's history has exactly these revisions.
 * @param {Subject} subject
 * @param {string} revisions As in "2 3".
 */
export function remembers(subject, revisions) {
  return memberClaim(subject, ({ history }) => history.map((version) => version.revision).join(" ") === revisions);
}

/**
 * The leader has one lease, which expires in `min` to `max` milliseconds.
 * @param {number} min
 * @param {number} max
 */
export function lease(min, max) {
  return memberClaim("leader", (member) => member.lease !== null && min <= member.lease && member.lease <= max);
}

// MARK: - Messages

/** How much of its trip a message must have covered for `flies`. A lost one stops short, so it needs less. */
const midTrip = { delivered: 0.5, lost: 0.4 };

/**
 * A message with this label is in flight, and is about halfway or further.
 * @param {string} label
 * @param {string} [sender]
 * @returns {Claim}
 */
export function flies(label, sender) {
  return ({ packets, time }) =>
    packets.some((packet) => {
      if (packet.label !== label || (sender && packet.from !== sender)) return false;
      const fraction = packet.isLost ? midTrip.lost : midTrip.delivered;
      return time - packet.start >= fraction * (packet.end - packet.start);
    });
}

/**
 * A Raft message with this label has this value in one of its fields.
 * @param {string} label
 * @param {keyof NonNullable<Packet["message"]>} field
 * @param {string | number} value
 * @returns {Claim}
 */
export function carries(label, field, value) {
  return ({ packets }) => packets.some((packet) => packet.label === label && packet.message?.[field] === value);
}

/**
 * There are messages with this label in flight, and none of them will arrive.
 * @param {string} label
 * @returns {Claim}
 */
export function isLost(label) {
  return ({ packets }) => {
    const matches = packets.filter((packet) => packet.label === label);
    return matches.length > 0 && matches.every((packet) => packet.isLost);
  };
}

/**
 * Only routine messages, such as heartbeats, are in flight.
 * @param {Scene} scene
 */
export function quiet({ packets }) {
  return packets.every((packet) => packet.isRoutine);
}

// MARK: - Client requests

/**
 * Returns the outputs of the latest request that starts with `commandPrefix`, or undefined if there's no such request.
 * @param {Scene} scene
 * @param {string} commandPrefix
 */
function latestOutputs({ calls }, commandPrefix) {
  return calls.findLast((call) => call.text.startsWith(commandPrefix))?.outputs;
}

/**
 * The latest request's last output contains `text`. An empty `text` only matches an empty output.
 *
 * The built-in stories only use this for text that etcd defines: keys and values, "OK", watch events and API errors.
 * For any other output they use `succeeded` or `failed`, so rewording a message can't break them.
 * @param {string} text
 * @returns {Claim}
 */
export function printed(text, commandPrefix = "") {
  return (scene) => {
    const output = latestOutputs(scene, commandPrefix)?.at(-1);
    if (!output) return false;
    return text === "" ? output.text === "" : output.text.includes(text);
  };
}

/**
 * The latest request has received a successful response.
 * @returns {Claim}
 */
export function succeeded(commandPrefix = "") {
  return (scene) => {
    const output = latestOutputs(scene, commandPrefix)?.at(-1);
    return output !== undefined && !output.isError;
  };
}

/**
 * The latest request has ended with an error, which may be a timeout.
 * @returns {Claim}
 */
export function failed(commandPrefix = "") {
  return (scene) => Boolean(latestOutputs(scene, commandPrefix)?.at(-1)?.isError);
}

/**
 * The latest request is still waiting for a response.
 * @returns {Claim}
 */
export function waits(commandPrefix = "") {
  return (scene) => latestOutputs(scene, commandPrefix)?.length === 0;
}

/**
 * The latest request has timed out.
 * @returns {Claim}
 */
export function noAnswer(commandPrefix = "") {
  return (scene) => latestOutputs(scene, commandPrefix)?.at(-1)?.kind === "timeout";
}
