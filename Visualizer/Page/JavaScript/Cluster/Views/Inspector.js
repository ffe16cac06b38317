// Inspector.js: small tables that show a Raft message's fields, or what a leader knows about its followers' logs.
//
// An inspector appears when the user clicks a message or a leader, and beside the ring in some stories. It uses the
// names from the Raft paper, so that students can compare the two. The paper only has three requests (AppendEntries,
// RequestVote and InstallSnapshot). etcd has more, and we give their fields the closest names from the paper.
//
// READ NEXT  Challenge.js

import { element, required } from "Elements.js";

/** @import { Packet, Scene } from "Types/Scene.js" */

/** @typedef {NonNullable<Packet["message"]>} Message */
/** @typedef {{ name: string, value: string | number | boolean, meaning: string }} MessageField */

/**
 * Creates the inspector for a Raft message.
 * @param {Packet} packet Must be between two members, rather than to or from the client.
 * @param {string} caption The fields that it mentions in backticks are emphasized.
 */
export function messageInspector(packet, caption = "") {
  const message = required(packet.message);
  const { title, fields } = describeMessage(message, packet.from);
  if (message.term > 0) {
    // A pre-vote asks about a term that hasn't started yet, and a positive reply repeats that term.
    const isProposed = (message.type === "preVote" || message.type === "preVoteResp") && !message.isRejection;
    fields.unshift(field("term", message.term, isProposed ? "the proposed term" : "the sender's term"));
  }

  const rows = fields.map(({ name, value, meaning }) =>
    element(
      "div",
      { class: emphasisClass(name, caption) },
      element("dt", {}, name),
      element("dd", {}, `${value}`),
      element("dd", { class: "meaning" }, meaning),
    )
  );
  const route = `${packet.from} → ${packet.to}`;
  return element("div", { class: "inspector" }, heading(title, route), element("dl", {}, rows));
}

/**
 * Returns a message's title, and its fields other than the term.
 * @param {Message} message
 * @param {string} sender
 * @returns {{ title: string, fields: MessageField[] }}
 */
function describeMessage(message, sender) {
  const { index, commit, isRejection } = message;
  const leaderID = field("leaderId", sender, "the sender");
  switch (message.type) {
    case "app":
      return { title: "AppendEntries", fields: [leaderID, ...appendFields(message)] };
    case "appResp":
      return { title: "AppendEntries reply", fields: appendReplyFields(message) };
    case "heartbeat":
      return { title: "Heartbeat", fields: [leaderID, field("leaderCommit", commit, "committed, and in your log")] };
    case "heartbeatResp":
      return { title: "Heartbeat reply", fields: [] };
    case "vote":
      return { title: "RequestVote", fields: voteRequestFields(message, sender) };
    case "voteResp": {
      const meaning = isRejection ? "vote denied" : "the vote is on disk";
      return { title: "RequestVote reply", fields: [field("voteGranted", !isRejection, meaning)] };
    }
    case "preVote":
      return { title: "PreVote", fields: voteRequestFields(message, sender) };
    case "preVoteResp":
      return { title: "PreVote reply", fields: [field("voteGranted", !isRejection, "an opinion, not a promise")] };
    case "snap":
      return { title: "InstallSnapshot", fields: [leaderID, ...snapshotFields(message)] };
    case "readIndex":
      return { title: "ReadIndex", fields: [] };
    case "readIndexResp":
      return { title: "ReadIndex reply", fields: [field("readIndex", index, "apply up to here, then answer")] };
    case "timeoutNow":
      return { title: "TimeoutNow", fields: [] };
    default:
      return { title: message.label, fields: [] };
  }
}

/**
 * @param {string} name
 * @param {MessageField["value"]} value
 * @param {string} meaning
 */
function field(name, value, meaning) {
  return { name, value, meaning };
}

/** @param {Message} message */
function appendFields({ index, logTerm, entries: entryCount, commit }) {
  let indexes = "none";
  if (entryCount === 1) indexes = `${index + 1}`;
  if (entryCount > 1) indexes = `${index + 1}–${index + entryCount}`;
  return [
    field("prevLogIndex", index, "the entry before the new ones"),
    field("prevLogTerm", logTerm, "that entry's term"),
    field("entries", indexes, "the new entries' indexes"),
    field("leaderCommit", commit, "committed up to here"),
  ];
}

/** @param {Message} message */
function appendReplyFields({ isRejection, index, hint }) {
  if (isRejection) {
    return [
      field("success", false, `the logs differ at entry ${index}`),
      field("hint", hint, "they may match up to here"),
    ];
  }
  if (index > 0) {
    return [field("success", true, "the entries are on disk"), field("matchIndex", index, "the logs match up to here")];
  }

  // A reply without an index only tells an outdated leader about the newer term.
  return [field("success", false, "the request's term is stale")];
}

/**
 * @param {Message} message
 * @param {string} sender
 */
function voteRequestFields({ index, logTerm }, sender) {
  return [
    field("candidateId", sender, "the sender"),
    field("lastLogIndex", index, "the end of its log"),
    field("lastLogTerm", logTerm, "that entry's term"),
  ];
}

/** @param {Message} message */
function snapshotFields({ snapshotIndex, snapshotTerm }) {
  const fields = [field("lastIncludedIndex", snapshotIndex, "it replaces the log up to here")];
  if (snapshotTerm) fields.push(field("lastIncludedTerm", snapshotTerm, "that entry's term"));
  fields.push(field("data", "all keys", "a copy of the database"));
  return fields;
}

/**
 * Returns what a leader knows about each follower's log, in the order of the scene's members.
 * @param {Scene} scene
 * @param {string} leader
 */
export function progressOf({ members, progress }, leader) {
  const followers = [];
  for (const { name } of members) {
    if (name === leader) continue;
    const latest = progress.findLast((row) => row.leader === leader && row.follower === name);
    if (latest) followers.push(latest);
  }
  return followers;
}

/**
 * Creates the inspector for a leader, with a column for each follower. Returns null if it isn't tracking any.
 * @param {Scene} scene
 * @param {string} leader
 * @param {string} caption The fields that it mentions in backticks are emphasized.
 */
export function leaderInspector(scene, leader, caption = "") {
  const followers = progressOf(scene, leader);
  if (followers.length === 0) return null;

  const header = element(
    "tr",
    {},
    element("th", {}, heading(`What ${leader} knows`)),
    followers.map(({ follower }) => element("th", { scope: "col" }, follower)),
  );
  const fields = [
    { name: "matchIndex", meaning: "the logs match up to here", values: followers.map(({ match }) => match) },
    { name: "nextIndex", meaning: "the next entry to send", values: followers.map(({ next }) => next) },
  ];
  const rows = fields.map(({ name, meaning, values }) =>
    element(
      "tr",
      { class: emphasisClass(name, caption) },
      element("th", { scope: "row" }, name, element("span", { class: "meaning" }, meaning)),
      values.map((value) => element("td", {}, value)),
    )
  );
  return element("div", { class: "inspector" }, element("table", {}, header, rows));
}

/** @param {string} title */
function heading(title, subtitle = "") {
  return element("h3", {}, title, " ", element("small", {}, subtitle));
}

/**
 * Returns a row's CSS class. A story's author emphasizes a field by putting its name in backticks in the caption.
 * @param {string} fieldName
 * @param {string} caption
 */
function emphasisClass(fieldName, caption) {
  return caption.includes(`\`${fieldName}\``) ? "is-emphasized" : "";
}
