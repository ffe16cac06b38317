// Inspector.js: what is in a message, and what a leader knows about its followers, with the names of the Raft paper.
//
// The paper has three requests. etcd has more types of messages, and their fields get the nearest of the paper's names.
//
// READ NEXT  Challenge.js

import { element } from "Elements.js";

/** Each returns the name of a message, and its fields with their values and meanings. */
const messages = {
  app: (
    { index, logTerm, entries, commit },
    from,
  ) => ["AppendEntries", ["leaderId", from, "the sender"], ["prevLogIndex", index, "the entry before the new ones"], [
    "prevLogTerm",
    logTerm,
    "that entry's term",
  ], [
    "entries",
    ["none", index + 1][entries] ?? `${index + 1}–${index + entries}`,
    "the new entries' indexes",
  ], ["leaderCommit", commit, "committed up to here"]],
  appResp: (
    { isRejection, index, hint },
  ) => [
    "AppendEntries reply",
    [
      "success",
      !isRejection && index > 0,
      meaningOfReply(isRejection, index),
    ],
    isRejection
      ? ["hint", hint, "they may match up to here"]
      : index > 0 && ["matchIndex", index, "the logs match up to here"],
  ],
  heartbeat: (
    { commit },
    from,
  ) => ["Heartbeat", ["leaderId", from, "the sender"], ["leaderCommit", commit, "committed, and in your log"]],
  heartbeatResp: () => ["Heartbeat reply"],
  vote: (message, from) => ["RequestVote", ...candidacy(message, from)],
  voteResp: (
    { isRejection },
  ) => ["RequestVote reply", ["voteGranted", !isRejection, isRejection ? "vote denied" : "the vote is on disk"]],
  preVote: (message, from) => ["PreVote", ...candidacy(message, from)],
  preVoteResp: ({ isRejection }) => ["PreVote reply", ["voteGranted", !isRejection, "an opinion, not a promise"]],
  snap: (
    { snapshotIndex, snapshotTerm },
    from,
  ) => [
    "InstallSnapshot",
    ["leaderId", from, "the sender"],
    ["lastIncludedIndex", snapshotIndex, "it replaces the log up to here"],
    snapshotTerm && ["lastIncludedTerm", snapshotTerm, "that entry's term"],
    ["data", "all keys", "a copy of the database"],
  ],
  readIndex: () => ["ReadIndex"],
  readIndexResp: ({ index }) => ["ReadIndex reply", ["readIndex", index, "apply up to here, then answer"]],
  timeoutNow: () => ["TimeoutNow"],
};

function meaningOfReply(isRejection, index) {
  if (isRejection) return `the logs differ at entry ${index}`;
  return index > 0 ? "the entries are on disk" : "the request's term is stale";
}

function candidacy({ index, logTerm }, from) {
  return [["candidateId", from, "the sender"], ["lastLogIndex", index, "the end of its log"], [
    "lastLogTerm",
    logTerm,
    "that entry's term",
  ]];
}

const heading = (name, remark) => element("h3", {}, name, " ", element("small", {}, remark));

/** The fields that `caption` names are marked. */
export function messageInspector({ message, from, to }, caption = "") {
  const [name, ...fields] = messages[message.type]?.(message, from) ?? [message.label];
  const isProposed = message.type.startsWith("preVote") && !message.isRejection;
  const term = message.term > 0 &&
    ["term", message.term, isProposed ? "the proposed term" : "the sender's term"];
  const row = ([field, value, meaning]) =>
    element(
      "div",
      { class: caption.includes(`\`${field}\``) ? "is-named" : "" },
      element("dt", {}, field),
      element("dd", {}, `${value}`),
      element("dd", { class: "meaning" }, meaning),
    );
  return element(
    "div",
    { class: "inspector" },
    heading(name, `${from} → ${to}`),
    element("dl", {}, [term, ...fields].filter(Boolean).map(row)),
  );
}

/** What a leader knows about the log of each follower. */
export function progressOf({ members, progress }, leader) {
  return members.flatMap(({ name }) =>
    (name !== leader && progress.findLast((row) => row.leader === leader && row.follower === name)) || []
  );
}

export function leaderInspector(scene, leader, caption = "") {
  const followers = progressOf(scene, leader);
  const row = (field, column, meaning) =>
    element(
      "tr",
      { class: caption.includes(`\`${field}\``) ? "is-named" : "" },
      element("th", { scope: "row" }, field, element("span", { class: "meaning" }, meaning)),
      followers.map((known) => element("td", {}, known[column])),
    );
  return followers.length > 0 &&
    element(
      "div",
      { class: "inspector" },
      element(
        "table",
        {},
        element(
          "tr",
          {},
          element("th", {}, heading(`What ${leader} knows`)),
          followers.map(({ follower }) => element("th", { scope: "col" }, follower)),
        ),
        row("matchIndex", "match", "the logs match up to here"),
        row("nextIndex", "next", "the next entry to send"),
      ),
    );
}
