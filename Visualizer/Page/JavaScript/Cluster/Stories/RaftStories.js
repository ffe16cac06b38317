// RaftStories.js: the stories about Raft's subtler rules, such as who may lead and when an entry is committed.
//
// Each step runs the commands in `enter`, plays the simulated cluster `until` a condition holds, checks its `claim`,
// and shows the caption in `say`, where [text|target] highlights part of the diagram. Stories.js lists all the fields.
// Times are in milliseconds. A setup's `style` selects a variant of Raft (Setup.swift).
//
// READ NEXT  KeyStories.js

import {
  both,
  carries,
  count,
  flies,
  holds,
  is,
  isLost,
  knows,
  logLength,
  logs,
  noAnswer,
  not,
  printed,
  quiet,
  sameLogs,
  snapshot,
  stores,
  voted,
  waits,
} from "Claims.js";
import { withLeader } from "Setups.js";

/** @import { Claim, PreparedSetup, Story, StoryStep } from "Types/Story.js" */

/**
 * Makes the same claim about each of these members.
 * @param {string[]} names
 * @param {(name: string) => Claim} claimForMember
 */
function eachOf(names, claimForMember) {
  return both(...names.map(claimForMember));
}

/** Commit notices and acknowledgments, which are drawn as plain dots where they'd be a distraction. */
const replicationLabels = ["commit", "got it"];

/**
 * Shows that a candidate that's missing a committed entry can't win (paper, 5.4.1).
 * @type {StoryStep[]}
 */
const whoMayLead = [
  {
    setup: withLeader({ style: "manual" }),
    display: { hiddenParts: ["timers"], minimizedLabels: ["commit"] },
    enter: ["isolate n3", "put x 1"],
    until: both(printed("OK"), quiet),
    claim: both(printed("OK"), eachOf(["n1", "n2"], (name) => logs(name, "x=1", "committed")), not(logs("n3", "x=1"))),
    site: "commits",
    say: "n3 is isolated and misses `x=1`. The write has been acknowledged, so every future leader must have " +
      "[this entry|entry x=1].",
  },
  {
    enter: ["kill n1", "heal"],
    after: 200,
    claim: both(is("n1", "down"), count("follower", 2)),
    say: "The leader crashes and the partition heals. That leaves [two members|n2 n3], and each needs the " +
      "other's vote to win.",
  },
  {
    ask: {
      say: "n3 times out first, followed by n2. Which member wins?",
      member: (name) => is(name, "leader"),
    },
    enter: ["timeout n3", 400, "timeout n2"],
    until: count("leader", 1),
    linger: 15,
    claim: is("n2", "leader", 4),
    site: "wins",
    say: "[n2 wins|n2], even though n3 asked first. To see why, let's rewind and look inside the messages.",
  },
  {
    back: 2,
    enter: ["timeout n3"],
    until: flies("vote?", "n3"),
    claim: both(carries("vote?", "index", 4), carries("vote?", "logTerm", 2)),
    inside: "vote?",
    site: "requestsVotes",
    say: "n3's vote request says [where its log ends|n3 entry 4]: `lastLogIndex` is 4 and `lastLogTerm` is 2.",
  },
  {
    until: flies("no", "n2"),
    claim: both(flies("no", "n2"), holds("n2", 2, 5), not(voted("n2", "n3"))),
    inside: "no",
    site: "hasNewerLog",
    say: "n2 has [entry 5|n2 entry 5], so it [says no|message no]. A candidate's log must be *at least as up to " +
      "date* as the voter's, comparing the last term first and then the length.",
  },
  {
    enter: [100, "timeout n2"],
    until: is("n2", "leader", 4),
    linger: 15,
    claim: both(is("n2", "leader", 4), voted("n3", "n2")),
    site: "wins",
    say: "Then n2 runs and [wins|n2]. Every majority includes a member with [the acknowledged write|n2 entry 5], so " +
      "a candidate can't win without it.",
  },
];

/** Repeats the previous story: n3 misses a write, n1 crashes, n3 loses an election, and n2 starts the next one. */
const withLaggingFollower = withLeader({ style: "manual" }, "isolate n3", "put x 1");
withLaggingFollower.actions.push([1400, "kill n1"], [1400, "heal"], [1600, "timeout n3"], [2000, "timeout n2"]);

/**
 * Shows a new leader backing up until it finds where a follower's log matches its own (paper, 5.3).
 * @type {StoryStep[]}
 */
const logRepair = [
  {
    setup: { ...withLaggingFollower, start: 2000 },
    display: { hiddenParts: ["timers", "client"], minimizedLabels: ["commit"] },
    until: is("n2", "leader", 4),
    linger: 15,
    claim: both(holds("n2", 2, 5), logLength("n3", 1)),
    site: "appendsFirstEntry",
    say: "n2 has just been elected. It has [entry 5|n2 entry 5] and n3 doesn't, but a new leader has no idea what " +
      "its followers are missing.",
  },
  {
    until: flies("", "n2"),
    claim: both(carries("", "index", 5), carries("", "logTerm", 2), not(holds("n3", 2, 5))),
    inside: "",
    site: "sendsAppend",
    say: "It starts by assuming their logs match its own. Along with its first entry, it identifies " +
      "[the previous one|n2 entry 5]: `prevLogIndex` 5, `prevLogTerm` 2.",
  },
  {
    ask: {
      say: "n3's log ends at entry 4. Will it accept entry 6?",
      choices: { Yes: holds("n3", 4, 6), No: flies("no", "n3") },
    },
    until: flies("no", "n3"),
    claim: both(carries("no", "hint", 4), logLength("n3", 1)),
    inside: "no",
    site: "rejectsAppend",
    say: "n3 [doesn't have entry 5|n3 log], so it [rejects the request|message no] rather than leave a gap. Its " +
      "`hint` tells the leader where to try next.",
  },
  {
    until: flies("2 entries"),
    claim: both(knows("n2", "n3", 0, 5), carries("2 entries", "index", 4)),
    inside: "n2",
    site: "sendsAppend",
    say: "The leader lowers its `nextIndex` for n3 to 5 and sends [everything from that index on|message 2 entries].",
  },
  {
    until: both(stores("n3", "x=1"), quiet),
    claim: both(knows("n2", "n3", 6, 7), logs("n3", "x=1", "committed")),
    inside: "n2",
    site: "acceptsAppend",
    say: "n3 accepts, and `matchIndex` records that the logs [match up to index 6|n2 n3 entry 6]. The leader " +
      "repaired the follower's log without changing its own.",
  },
];

/**
 * Shows that an entry from an earlier term can be overwritten even though a majority has it (paper, 5.4.2). The
 * "stepwise" style sends one entry per message, so the old entry can arrive without the new leader's own.
 * @type {StoryStep[]}
 */
const figure8 = [
  {
    setup: withLeader({ members: 5, style: "stepwise" }),
    display: {
      indexes: [6, 7, 8],
      hiddenParts: ["timers"],
      minimizedLabels: [...replicationLabels, "vote?", "yes", "no"],
    },
    enter: ["partition n1 n2", "put x 1"],
    until: both(logs("n2", "x=1", "stored"), quiet),
    claim: both(
      eachOf(["n1", "n2"], (name) => logs(name, "x=1", "stored")),
      eachOf(["n3", "n4", "n5"], (name) => logLength(name, 1)),
    ),
    site: "acceptsAppend",
    say: "Is an entry safe once a majority has it? Let's walk through Figure 8 of the Raft paper. Of these five " +
      "members, [only n1 and n2|entry x=1] get `x=1`.",
  },
  {
    enter: ["kill n1", "heal", 100, "timeout n5", 290, "drop n5 n2", "drop n5 n3", "drop n5 n4"],
    after: 100,
    claim: both(
      is("n5", "leader", 3),
      holds("n5", 3, 7),
      holds("n2", 2, 7),
      eachOf(["n3", "n4"], (name) => both(voted(name, "n5"), logLength(name, 1))),
    ),
    site: "appendsFirstEntry",
    say: "n1 crashes, and n3 and n4 elect n5. It appends [a term 3 entry|n5 entry 7], also at index 7, but its " +
      "messages are lost.",
  },
  {
    enter: ["kill n4", "kill n5", "start n1", 300, "timeout n1", 350, "timeout n1"],
    until: logs("n3", "x=1", "stored"),
    claim: both(is("n1", "leader", 4), eachOf(["n1", "n2", "n3"], (name) => logs(name, "x=1", "stored"))),
    site: "acceptsAppend",
    say: "n4 and n5 crash. n1 restarts, wins term 4 and replicates `x=1` to n3. It's now on " +
      "[three of the five disks|entry x=1].",
  },
  {
    ask: {
      say: "`x=1` is on three of the five disks. Will n1 commit it when it finds out?",
      choices: { Yes: logs("n1", "x=1", "committed"), No: logs("n1", "x=1", "stored") },
    },
    until: knows("n1", "n3", 7, 9),
    linger: 40,
    claim: both(knows("n1", "n2", 8, 9), knows("n1", "n3", 7, 9), logs("n1", "x=1", "stored")),
    display: { matchIndexLeader: "n1" },
    site: "writeAwaitsQuorum",
    say: "n1 knows [from `matchIndex`|n2 n3 match] that a majority has entry 7, but it " +
      "[doesn't commit it|n1 entry 7], because it's from an *earlier term*. Why so cautious?",
  },
  {
    display: { matchIndexLeader: null },
    enter: ["drop n1 n3", "kill n1", "start n4", "start n5", 300, "timeout n5", 300, "timeout n5"],
    until: is("n5", "leader", 5),
    linger: 40,
    claim: both(is("n5", "leader", 5), voted("n3", "n5"), voted("n4", "n5"), logs("n3", "x=1")),
    site: "grantsVote",
    say: "Suppose n1 crashes now and n5 comes back. n5's log [ended in term 3|n5 entry 7], which beats " +
      "[term 2|n3 entry 7, n4 entry 6], so n3 and n4 elect it again.",
  },
  {
    enter: ["start n1"],
    until: both(sameLogs, quiet),
    claim: both(not(logs("any", "x=1")), holds("all", 3, 7), not(printed("OK"))),
    site: "truncates",
    say: "n1 restarts. [n5's entry overwrites `x=1`|entry 7] everywhere, even though a majority had stored that " +
      "write. It's a good thing n1 never acknowledged it.",
  },
  {
    back: 3,
    until: both(logs("n1", "x=1", "committed"), quiet),
    claim: eachOf(["n1", "n2", "n3"], (name) => both(holds(name, 4, 8), logs(name, "x=1", "committed"))),
    site: "commits",
    say: "Rewind to just before that crash. This time [the term 4 entry|entry 8] also reaches a majority, which " +
      "commits it and everything before it.",
  },
  {
    ask: {
      say: "Once again, n1 crashes and n5 comes back asking for votes. Will n2 and n3 vote for it?",
      choices: { Yes: voted("n3", "n5"), No: flies("no", "n3") },
    },
    enter: ["kill n1", "start n4", "start n5", 300, "timeout n5", 300, "timeout n5"],
    display: { minimizedLabels: ["vote?"], matchIndexLeader: null },
    until: flies("no", "n2"),
    claim: both(is("n5", "candidate", 5), eachOf(["n2", "n3"], (name) => both(flies("no", name), stores(name, "x=1")))),
    site: "hasNewerLog",
    say: "Now n2 and n3 [reject n5|message no], so `x=1` is safe. Hence the rule: a leader only counts replicas for " +
      "entries from its *own term*.",
  },
];

/**
 * Reconnects an isolated member, first without pre-vote and then with it (thesis 9.6).
 * @type {StoryStep[]}
 */
const preVote = [
  {
    setup: withLeader(3),
    display: { hiddenParts: ["logs", "client"], minimizedLabels: ["", ...replicationLabels] },
    enter: ["isolate n3"],
    until: flies("vote?", "n3"),
    claim: both(is("n3", "candidate", 3), isLost("vote?"), is("n1", "leader", 2)),
    site: "campaigns",
    say: "n3 is isolated and times out. Following the Raft paper, it [starts term 3|n3 term] and asks for votes, but " +
      "its requests never arrive.",
  },
  {
    until: is("n3", "candidate", 5),
    linger: 200,
    claim: both(is("n3", "candidate", 5), is("n1", "leader", 2), is("n2", "follower", 2)),
    site: "campaigns",
    say: "n3 keeps trying. Each time, [its term goes up|n3 term]. The other two still have a quorum and stay in term " +
      "2.",
  },
  {
    ask: {
      say: "n1 has been a perfectly good leader. What happens to it when the partition heals?",
      choices: { "It stays the leader": is("n1", "leader"), "It steps down": is("n1", "follower") },
    },
    enter: ["heal"],
    until: is("n1", "follower"),
    claim: count("leader", 0),
    site: "seesLaterTerm",
    say: "The partition heals, and n1 sees n3's term. The higher term always wins, so a healthy leader " +
      "[steps down|n1 role].",
  },
  {
    until: both(count("leader", 1), quiet),
    site: "wins",
    say: "Now there's no leader. The cluster can't acknowledge writes until {leader} [is elected|{leader} role]. " +
      "Just by reconnecting, n3 has caused an outage.",
  },
  {
    setup: withLeader({ style: "etcd" }),
    display: { hiddenParts: ["logs", "client"], minimizedLabels: ["", ...replicationLabels] },
    enter: ["isolate n3"],
    until: flies("would you?", "n3"),
    claim: both(is("n3", "pre-candidate", 2), carries("would you?", "term", 3)),
    inside: "would you?",
    site: "startsPreVote",
    say: "Here's how etcd avoids that. n3 first asks, “[Would you vote for me|message would you?] in `term` 3?” " +
      "During this *pre-vote*, it [stays in term 2|n3 term].",
  },
  {
    after: 2500,
    until: quiet,
    claim: is("n3", "pre-candidate", 2),
    site: "startsPreVote",
    say: "The election only starts if a majority says yes. No matter how often n3 asks, " +
      "[its term doesn't change|n3 term].",
  },
  {
    enter: ["heal"],
    until: both(is("n3", "follower", 2), quiet),
    claim: both(is("n3", "follower", 2), is("n1", "leader", 2)),
    site: "followsLeader",
    say: "When the partition heals, n3 simply [rejoins as a follower|n3 role]. n1 was the leader throughout.",
  },
  {
    enter: ["cut n1 n3"],
    until: flies("would you?", "n3"),
    claim: not(isLost("would you?")),
    site: "requestsPreVotes",
    say: "What if only one link fails? n3 stops getting heartbeats [from n1|cut], but this time its pre-vote request " +
      "reaches n2.",
  },
  {
    after: 300,
    claim: both(is("n3", "pre-candidate", 2), is("n2", "follower", 2), is("n1", "leader", 2), quiet),
    site: "ignoresCandidate",
    say: "[n2 doesn't reply|n2]. In etcd, a member ignores candidates as long as it's still hearing from its leader.",
  },
  {
    enter: [300, "kill n1"],
    until: flies("yes"),
    claim: both(flies("yes"), not(flies("would you?")), count("candidate", 0)),
    inside: "yes",
    site: "grantsVote",
    say: "Now the leader really does crash. Neither member gets heartbeats, so `voteGranted` " +
      "[comes back true|message yes].",
  },
  {
    until: both(is("leader", "leader", 3), quiet),
    site: "wins",
    say: "Only then does the real election start. {leader} [wins term 3|{leader} role]. Pre-vote costs one extra " +
      "round trip.",
  },
];

/**
 * Returns a three-member cluster in which n3 has been elected.
 * @param {string} style
 * @returns {PreparedSetup}
 */
function ledByN3(style) {
  return { members: 3, seed: 13, style, actions: [[0, "timeout n3"]], start: 1000 };
}

/** Claims that every member except n1 has entry 6 from term 2. */
const onlyN1Lags = both(holds("n2", 2, 6), holds("n3", 2, 6), not(holds("n1", 2, 6)));

/**
 * Replays a real outage. The facts are from Cloudflare's postmortem, whose nodes 1 to 3 are n1 to n3. The settings,
 * the requests, and the moments at which packets get through are our reconstruction.
 * @type {StoryStep[]}
 */
const cloudflare = [
  {
    setup: ledByN3("legacy"),
    display: { minimizedLabels: ["", ...replicationLabels] },
    enter: ["put db alive"],
    until: both(printed("OK"), quiet),
    claim: both(printed("OK"), is("n3", "leader", 2)),
    site: "commits",
    say: "Cloudflare, November 2, 2020. Database clusters [report through etcd|reply] that their primary is healthy. " +
      "We'll replay the day with pre-vote off, etcd's default at the time.",
  },
  {
    enter: ["cut n1 n3", "put db alive"],
    until: both(printed("OK"), quiet),
    claim: both(printed("OK"), onlyN1Lags),
    site: "commits",
    say: "A faulty switch drops packets [between n1 and the leader|cut], so n1 misses [entry 6|entry 6]. Both can " +
      "still reach n2, making this a *partial partition*.",
  },
  {
    until: both(is("n1", "candidate", 4), flies("vote?", "n1")),
    claim: both(carries("vote?", "term", 4), not(isLost("vote?")), is("n2", "follower", 2)),
    site: "campaigns",
    say: "n1 no longer gets heartbeats. It starts one election after another and reaches [term 4|n1 term]. Normally, " +
      "a member that sees a higher term adopts it.",
  },
  {
    // See `adoptTerm` in Elections.swift, and section 4.2.3 of the Raft thesis.
    after: 150,
    claim: both(is("n1", "candidate", 4), is("n2", "follower", 2), is("n3", "leader", 2), quiet),
    site: "ignoresCandidate",
    say: "But n2 [stays in term 2|n2 term]. With etcd's *CheckQuorum*, a member ignores vote requests if it has " +
      "heard from its leader within the election timeout.",
  },
  {
    ask: {
      say: "Suppose a few packets make it through the switch. Does that help?",
      choices: { "Yes, n1 rejoins": is("n1", "follower"), "No, it gets worse": count("leader", 0) },
    },
    enter: ["heal n1 n3"],
    until: is("n3", "follower"),
    claim: count("leader", 0),
    site: "seesLaterTerm",
    say: "In our replay, one heartbeat gets through, and n1 replies with its higher term. Only vote requests are " +
      "ignored, so the healthy leader [steps down|n3 role].",
  },
  {
    enter: ["cut n1 n3", "put db alive --endpoints=n3"],
    after: 900,
    claim: both(waits(), count("leader", 0), onlyN1Lags),
    say: "Another report arrives. It [has to wait|reply], because an election blocks all writes. n1 can't win, since " +
      "its log is missing [entry 6|entry 6].",
  },
  {
    until: is("n3", "leader"),
    linger: 20,
    claim: both(voted("n2", "n3"), is("n1", "candidate")),
    site: "wins",
    say: "As Cloudflare describes it, n1 [votes for itself|n1 role] and n2 [votes for n3|n2 role]. n1 still can't " +
      "reach the leader, so the cycle repeats.",
  },
  {
    enter: [4000, "heal n1 n3"],
    until: count("leader", 0),
    claim: both(is("n3", "follower"), printed("OK")),
    site: "seesLaterTerm",
    say: "The client keeps waiting. Here its write slips through before the next packet [deposes n3 again|n3 role]. " +
      "Cloudflare's etcd stayed read-only until the switch recovered six minutes later.",
  },
  {
    enter: ["cut n1 n3", "put db alive --endpoints=n3"],
    after: 900,
    claim: waits(),
    site: "ignoresCandidate",
    say: "The link fails again. [Unable to report in|reply], two databases replaced their healthy primaries and had " +
      "to rebuild every replica. The API and dashboard were degraded for six and a half hours.",
  },
  {
    setup: ledByN3("etcd"),
    display: { minimizedLabels: ["", ...replicationLabels] },
    enter: ["cut n1 n3"],
    after: 3500,
    until: quiet,
    claim: is("n1", "pre-candidate", 2),
    site: "ignoresCandidate",
    say: "Here's the same fault with pre-vote on, the default since etcd 3.5. n2 won't back n1, so n1 " +
      "[stays in term 2|n1 term].",
  },
  {
    ask: {
      say: "Once again, a few packets get through. Which member ends up as the leader?",
      member: (name) => is(name, "leader"),
    },
    enter: ["heal n1 n3", 500, "cut n1 n3", "put db alive"],
    until: both(printed("OK"), quiet),
    claim: is("n3", "leader", 2),
    site: "commits",
    say: "Stray packets are now harmless. n3 is [still the leader in term 2|n3 role], and the report " +
      "[goes through|reply].",
  },
  {
    enter: ["put db alive --endpoints=n1"],
    until: noAnswer(),
    site: "startsPreVote",
    say: "Pre-vote doesn't fix the switch, though. A client that only talks to n1 [times out|reply], so give your " +
      "clients every member's endpoint.",
  },
];

/**
 * Catches up a follower after the leader has discarded the entries it needs. The "forgetful" style takes a snapshot
 * every seven entries.
 * @type {StoryStep[]}
 */
const snapshotCatchUp = [
  {
    setup: withLeader({ style: "forgetful" }),
    display: { hiddenParts: ["timers"], minimizedLabels: ["commit"] },
    enter: ["kill n3", "put a 1"],
    until: both(printed("OK"), quiet),
    claim: both(stores("all", "a=1"), not(logs("n3", "a=1"))),
    site: "commits",
    say: "Members go down and come back all the time. Here n3 is down and [misses a write|entry a=1].",
  },
  {
    enter: ["start n3"],
    until: both(stores("n3", "a=1"), quiet),
    claim: sameLogs,
    site: "sendsAppend",
    say: "n3 restarts. The leader sends it [the missing entry|n3 entry a=1]. That works as long as the entry is " +
      "still in the leader's log.",
  },
  {
    enter: ["kill n3", "put b 2"],
    until: both(printed("OK"), quiet),
    claim: both(logs("all", "b=2"), stores("all", "a=1 b=2")),
    site: "appliesEntry",
    say: "n3 goes down again. The log grows with every write, but we can't keep it all. We don't need to, since " +
      "[the keys below it|n1 n2 keys] already reflect every entry.",
  },
  {
    enter: ["put c 3"],
    until: both(printed("OK"), snapshot("all", 7), quiet),
    claim: both(snapshot("all", 7), logLength("all", 0), stores("all", "a=1 b=2 c=3")),
    say: "Another write arrives. Each member saves its data as [a *snapshot*|entry 7] and discards the entries. Here " +
      "that happens after 7 entries; a real server waits for many thousands.",
  },
  {
    enter: ["put d 4"],
    until: both(printed("OK"), quiet),
    claim: both(holds("all", 2, 8), logLength("all", 1), stores("n3", "a=1")),
    say: "The log continues with [entry 8|entry 8]. n3 still needs entries 6 and 7, but the leader no longer has them.",
  },
  {
    ask: {
      say: "What will the leader send when n3 comes back?",
      choices: { "Entry 8": flies("d=4"), "Its whole database": flies("snapshot") },
    },
    enter: ["start n3"],
    until: flies("snapshot"),
    linger: 20,
    inside: "snapshot",
    claim: both(carries("snapshot", "snapshotIndex", 8), carries("snapshot", "snapshotTerm", 2)),
    site: "sendsSnapshot",
    say: "When n3 comes back, the leader sends [its whole database|message snapshot] instead. `lastIncludedIndex` is " +
      "the last entry this snapshot covers.",
  },
  {
    until: both(stores("n3", "a=1 b=2 c=3 d=4"), quiet),
    claim: both(snapshot("n3", 8), logLength("n3", 0), stores("all", "a=1 b=2 c=3 d=4")),
    site: "restoresSnapshot",
    say: "n3 replaces its data and log with the snapshot. It now has [all four keys|n3 keys], even though it never " +
      "saw the entries for three of them.",
  },
  {
    enter: ["put a 5"],
    until: both(printed("OK"), logs("all", "a=5", "committed"), quiet),
    site: "acceptsAppend",
    say: "From here, [normal replication|entry a=5] resumes. A snapshot can run to gigabytes, so a server keeps up " +
      "to 5,000 old entries for followers that are only slightly behind.",
  },
];

/** @type {Story[]} */
export const raftStories = [
  {
    name: "who-may-lead",
    title: "Who can be the leader",
    about: "Why voters compare logs.",
    chapter: "internals/elections.md#4-n2-votes",
    code: "Sources/Consensus/Raft/Safety.swift",
    steps: whoMayLead,
  },
  {
    name: "log-repair",
    title: "Log repair",
    about: "How a new leader finds out what a follower is missing.",
    chapter: "internals/replication.md#the-code-repairing-a-diverged-log",
    code: "Sources/Consensus/Raft/Replication.swift",
    steps: logRepair,
  },
  {
    name: "figure-8",
    title: "When a majority isn't enough",
    about: "Figure 8 of the Raft paper: entries from earlier terms.",
    chapter: "internals/replication.md#committing-entries-from-earlier-terms",
    code: "Sources/Consensus/Raft/Safety.swift",
    steps: figure8,
  },
  {
    name: "pre-vote",
    title: "Pre-vote",
    about: "How a member rejoins without deposing the leader.",
    chapter: "internals/elections.md#pre-vote",
    code: "Sources/Consensus/Raft/Elections.swift",
    steps: preVote,
  },
  {
    name: "cloudflare",
    title: "Six minutes at Cloudflare",
    about: "A real outage caused by one bad link.",
    source: "https://blog.cloudflare.com/a-byzantine-failure-in-the-real-world/",
    chapter: "internals/elections.md#ignoring-candidates-while-the-leader-is-alive",
    code: "Sources/Consensus/Raft/Elections.swift",
    steps: cloudflare,
  },
  {
    name: "snapshot",
    title: "Snapshots",
    about: "Catching up a member that's far behind.",
    chapter: "internals/snapshots.md",
    code: "Sources/Consensus/Raft/SnapshotTransfer.swift",
    steps: snapshotCatchUp,
  },
];
