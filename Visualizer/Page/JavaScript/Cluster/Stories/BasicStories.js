// BasicStories.js: the introductory stories, about replication, elections, writes, partitions and reads.
//
// Each step runs the commands in `enter`, plays the simulated cluster `until` a condition holds, checks its `claim`,
// and shows the caption in `say`, where [text|target] highlights part of the diagram. Stories.js lists all the fields.
// Times are in milliseconds.
//
// READ NEXT  RaftStories.js

import {
  both,
  count,
  flies,
  holds,
  is,
  isLost,
  logLength,
  logs,
  noAnswer,
  not,
  printed,
  quiet,
  sameLogs,
  stores,
  timer,
  voted,
  waits,
  writes,
} from "Claims.js";
import { withLeader } from "Setups.js";

/** @import { DisplayOptions } from "Types/Scene.js" */
/** @import { Story, StoryStep } from "Types/Story.js" */

/**
 * Hides the Raft details that the first story hasn't introduced yet.
 * @type {DisplayOptions}
 */
const overviewDisplay = {
  hiddenParts: ["terms", "timers", "logs"],
  minimizedLabels: ["", "commit", "still leader?", "yes", "vote?"],
};

/**
 * Hides log replication, so that terms, timers and votes stand out.
 * @type {DisplayOptions}
 */
const electionDisplay = { hiddenParts: ["logs", "client"], minimizedLabels: ["", "commit", "got it"] };

/**
 * Crashes servers in clusters of different sizes, to show why a write needs a majority.
 * @type {StoryStep[]}
 */
const oneServer = [
  {
    setup: { ...withLeader(1), actions: [] },
    display: { hiddenParts: [...overviewDisplay.hiddenParts, "roles"] },
    claim: stores("n1", ""),
    say: "This is [an etcd server|n1], which stores keys and values. It isn't just an animation: real server code is " +
      "running in your browser.",
  },
  {
    enter: ["put x 1"],
    until: printed("OK"),
    claim: stores("n1", "x=1"),
    site: "acknowledgesWrite",
    say: "The client writes `x=1`. The server [saves it|keys] to disk and [replies OK|reply].",
  },
  {
    enter: ["get x"],
    until: printed("x\n1"),
    site: "servesRead",
    say: "The client reads `x`. It [gets 1|reply]. So far, one server is all we need.",
  },
  { enter: ["kill n1"], after: 100, claim: is("n1", "down"), say: "Then [the power goes out|n1]." },
  {
    enter: ["get x"],
    until: noAnswer(),
    say: "The client tries again. It [times out|reply]. Everything that depends on this server is now down too.",
  },
  {
    setup: withLeader(3),
    display: overviewDisplay,
    after: 600,
    claim: both(is("n1", "leader"), count("follower", 2)),
    say: "Let's use a *cluster* of three servers instead, called *members*. One is [the *leader*|n1], and the others " +
      "are its followers.",
  },
  {
    enter: ["put x 1"],
    until: both(printed("OK"), stores("all", "x=1"), quiet),
    site: "commits",
    say: "The client writes again. The leader [replicates the write|keys] to its followers, and replies OK once a " +
      "majority, or *quorum*, has it: here, two out of three.",
  },
  {
    enter: ["kill n1"],
    after: 100,
    until: both(count("leader", 1), quiet),
    site: "wins",
    say: "Now n1 loses power again. The other two stop hearing from it and elect {leader} as " +
      "[their new leader|{leader}].",
  },
  {
    enter: ["get x"],
    until: both(printed("x\n1"), quiet),
    site: "servesRead",
    say: "The client reads `x`. This time it [gets a response|reply]: we've lost a member, but not the data.",
  },
  {
    ask: {
      say: "Suppose a second member fails. Will the last one still acknowledge writes?",
      choices: { Yes: printed("OK"), No: noAnswer() },
    },
    enter: ["kill follower", "put x 2"],
    until: noAnswer(),
    claim: both(noAnswer(), stores("all", "x=1"), count("down", 2)),
    site: "writeAwaitsQuorum",
    say: "A second member fails, and the client tries a write. The last one is healthy and has all the data, but it " +
      "[won't acknowledge writes|reply]. Why not?",
  },
  {
    setup: withLeader(3, "put x 1"),
    display: overviewDisplay,
    enter: ["isolate n1"],
    until: both(count("leader", 2), quiet),
    site: "wins",
    say: "A member can't tell a crash from a network failure. Let's rewind, and cut n1's links instead. It " +
      "[hears nothing|cut] either, but the others are fine and have a new leader.",
  },
  {
    enter: ["put x 3"],
    until: both(printed("OK"), quiet),
    claim: both(printed("OK"), stores("n1", "x=1"), stores("leader", "x=3")),
    site: "commits",
    say: "The client sends them `x=3`. They [accept it|reply]. If n1 also accepted writes, `x` would have " +
      "[two values|keys]. Only one side can have a quorum, so only one can write.",
  },
  {
    setup: withLeader(4),
    display: overviewDisplay,
    enter: ["kill n3", "kill n4", "put x 1"],
    until: noAnswer(),
    site: "writeAwaitsQuorum",
    say: "Would four members survive two failures? Let's try a write. With [two down|n3 n4], the write " +
      "[times out|reply]. The quorum is now three, so we can still only lose one.",
  },
  {
    setup: withLeader(5),
    display: overviewDisplay,
    enter: ["kill n3", "kill n4", "put x 1"],
    until: both(printed("OK"), quiet),
    site: "commits",
    say: "What about five? They [survive two failures|reply], which is why clusters usually have three or five " +
      "members. The consensus algorithm they run is called *Raft*.",
  },
];

/**
 * Follows a first election, a failover and a split vote. With this seed, n1's timer expires first.
 * @type {StoryStep[]}
 */
const election = [
  {
    setup: { members: 3, seed: 20, style: "paper" },
    display: electionDisplay,
    after: 150,
    claim: count("follower", 3),
    say: "Three members have just started. They're all [*followers*|role], waiting to hear from a leader, but there " +
      "isn't one yet.",
  },
  {
    until: timer("any", 0, 0.12),
    claim: both(count("follower", 3), timer("any", 0.2, 1)),
    say: "The arc around each member is its *election timer*. The timeouts are randomized, so [one expires first|n1].",
  },
  {
    until: count("candidate", 1),
    linger: 20,
    claim: both(is("n1", "candidate", 2), voted("n1", "n1")),
    site: "timesOut",
    say: "n1 times out and becomes [a *candidate*|n1 role]. It starts a new *term*, a numbered period with at most " +
      "one leader, and [votes for itself|n1 note].",
  },
  {
    until: flies("vote?", "n1"),
    site: "requestsVotes",
    say: "Then it [asks the others|message vote?] for their votes.",
  },
  {
    until: both(voted("all", "n1"), writes("n2"), writes("n3")),
    linger: 30,
    site: "grantsVote",
    say: "Each member gets one vote per term. Both vote for n1, but before replying they have to " +
      "[write the vote to disk|n2 n3 disk, n2 n3 note].",
  },
  {
    until: flies("yes"),
    claim: both(flies("yes"), not(writes("any"))),
    site: "answersCandidate",
    say: "Now [they reply|message yes]. If votes weren't on disk, a member could crash, forget its vote and vote " +
      "again in the same term, letting two candidates win.",
  },
  {
    until: is("n1", "leader", 2),
    site: "wins",
    say: "Two votes out of three is a majority, so n1 becomes [the *leader* for term 2|n1 role].",
  },
  {
    after: 1200,
    until: flies("", "n1"),
    claim: both(flies("", "n1"), is("n1", "leader", 2), timer("n2", 0.6, 1), timer("n3", 0.6, 1)),
    site: "sendsHeartbeats",
    say: "The leader sends regular *heartbeats*. Each of [these small dots|message] resets a follower's timer, so " +
      "nobody starts an election.",
  },
  {
    enter: ["kill n1"],
    until: timer("any", 0, 0.3),
    claim: both(is("n1", "down"), count("follower", 2)),
    say: "When the leader crashes, the heartbeats stop and [the timers run down|n2 n3].",
  },
  {
    ask: {
      say: "Look at the timers. Which member will be the next leader?",
      member: (name) => is(name, "leader"),
    },
    until: both(is("leader", "leader", 3), quiet),
    site: "wins",
    say: "Watch the timers. {leader} times out first and [wins term 3|{leader} role] with two votes. Each term is " +
      "drawn in its own color.",
  },
  {
    enter: ["start n1"],
    until: both(is("n1", "follower", 3), quiet),
    site: "seesLeadersTerm",
    say: "n1 restarts. It receives a heartbeat with a higher term than its own and [follows the new leader|n1 role]. " +
      "The higher term always wins.",
  },
  {
    setup: withLeader(3),
    display: electionDisplay,
    enter: ["kill n1", "timeout n2", "timeout n3"],
    until: flies("no"),
    claim: both(flies("no"), count("candidate", 2)),
    site: "hasNoVoteLeft",
    say: "What if two members time out at once? Each [votes for itself|n2 n3 note] and [rejects|message no] the " +
      "other. This *split vote* leaves the term without a leader.",
  },
  {
    until: both(is("leader", "leader", 4), quiet),
    site: "wins",
    say: "Both pick a new random timeout. This time {leader} goes first and [wins term 4|{leader} role].",
  },
];

/**
 * Follows a write from request to reply, and then shows that one that times out may or may not have happened.
 * @type {StoryStep[]}
 */
const lifeOfAWrite = [
  {
    setup: { ...withLeader(3), actions: [[0, "timeout n1"], [700, "slow-disk n3 700"]] },
    display: { hiddenParts: ["timers"] },
    after: 50,
    claim: logLength("all", 1),
    say: "How does a write reach every member? Each of them keeps [a *Raft log*|log], a list that gets one *entry* " +
      "for every write.",
  },
  {
    claim: both(is("n1", "leader"), logs("all", "")),
    site: "appendsFirstEntry",
    say: "Nobody has written anything yet. [The entry with a crown|entry 4] is an empty one, which n1 added when it " +
      "became the leader.",
  },
  {
    claim: holds("all", 2, 4),
    site: "appendsFirstEntry",
    say: "[Its label|entry 4], `4@2`, says that it's at *index* 4 in the log and was added in term 2. We've hidden " +
      "entries 1 to 3, which list the members.",
  },
  {
    enter: ["put x 1"],
    until: logs("n1", "x=1", "fresh"),
    linger: 25,
    claim: both(logs("n1", "x=1", "fresh"), stores("all", "")),
    site: "appendsProposal",
    say: "The client sends `put x 1`. The leader appends it to its log, where [a dashed box|n1 entry x=1] means " +
      "that it's still only in memory.",
  },
  {
    until: logs("n1", "x=1", "stored"),
    claim: both(logs("n1", "x=1", "stored"), flies("x=1")),
    site: "writeAwaitsQuorum",
    say: "The leader writes the entry [to disk|n1 entry x=1] while [sending it|message x=1] to both followers. We " +
      "now have one durable copy.",
  },
  {
    until: both(logs("n2", "x=1", "fresh"), logs("n3", "x=1", "fresh")),
    linger: 20,
    site: "acceptsAppend",
    say: "The followers [append it|n2 n3 entry x=1] too, but they won't reply until it's on disk. n3's disk happens " +
      "to be slow today.",
  },
  {
    until: flies("got it", "n2"),
    claim: both(logs("n2", "x=1", "stored"), logs("n3", "x=1", "fresh")),
    site: "fsyncs",
    say: "n2 finishes writing and [acknowledges the entry|message got it].",
  },
  {
    until: logs("n1", "x=1", "committed"),
    linger: 35,
    claim: both(stores("n1", "x=1"), logs("n3", "x=1", "fresh")),
    site: "commits",
    say: "With two copies on disk, the entry is *committed*, shown as [a solid box|n1 entry x=1]. Only now does the " +
      "leader *apply* it, [setting `x` to 1|n1 keys].",
  },
  {
    until: printed("OK"),
    claim: both(printed("OK"), logs("n3", "x=1", "unsaved")),
    site: "acknowledgesWrite",
    say: "The client [gets its OK|reply] without waiting for n3. No matter which member fails now, one of the other " +
      "two has the write.",
  },
  {
    until: both(sameLogs, stores("all", "x=1"), quiet),
    site: "learnsCommitFromAppend",
    say: "The followers hear about the commit, and the slow disk catches up. Applying the same log gives everyone " +
      "[the same data|keys].",
  },
  {
    enter: ["heal", "put y 2"],
    until: both(logs("n2", "y=2", "stored"), logs("n3", "y=2", "stored")),
    linger: 15,
    claim: both(logs("all", "y=2", "stored"), waits()),
    site: "acknowledgesAppend",
    say: "A second write reaches [all three disks|entry y=2]. But before the leader finds out …",
  },
  {
    ask: {
      say: "… it crashes. `y=2` hasn't been committed yet. What happens to it?",
      choices: { "It's lost": stores("all", "x=1"), "It survives": stores("all", "x=1 y=2") },
    },
    enter: ["kill n1"],
    until: noAnswer(),
    site: "wins",
    say: "The leader is down, and the client waits. It gets [no response|reply] and times out. For all it knows, the " +
      "write failed.",
  },
  {
    enter: ["get y"],
    until: printed("y\n2"),
    site: "servesRead",
    say: "Let's read `y`. The write succeeded: the new leader had the entry and " +
      "[committed it|{leader} entry y=2, reply].",
  },
  {
    setup: withLeader(3),
    display: { hiddenParts: ["timers"] },
    enter: ["isolate n1", "put y 2"],
    until: flies("y=2"),
    claim: both(logs("n1", "y=2"), isLost("y=2")),
    site: "appendsProposal",
    say: "Let's run that again with one difference: this time the entry [never reaches the followers|message y=2].",
  },
  {
    enter: ["kill n1", "heal"],
    until: noAnswer(),
    claim: both(noAnswer(), stores("all", "")),
    site: "wins",
    say: "The leader crashes again. The client sees exactly the same thing: [a timeout|reply].",
  },
  {
    enter: ["get y"],
    until: printed(""),
    site: "servesRead",
    say: "But this time [the write is gone|reply]. After a timeout, a client can't be sure a write failed, even by " +
      "reading: a delayed write can still land later.",
  },
];

/**
 * Isolates the leader until the logs diverge, and shows how they converge again.
 * @type {StoryStep[]}
 */
const partition = [
  {
    setup: withLeader(3, "put x 1"),
    after: 100,
    claim: both(sameLogs, stores("all", "x=1")),
    say: "n1 is the leader, and [all three logs|log] match.",
  },
  {
    enter: ["isolate n1"],
    after: 250,
    claim: is("n1", "leader"),
    say: "Then [a network *partition*|cut] splits the cluster in two. n1 is isolated, but doesn't know it.",
  },
  {
    enter: ["put x 2 --endpoints=n1"],
    until: flies("x=2"),
    claim: both(logs("n1", "x=2"), isLost("x=2")),
    site: "appendsProposal",
    say: "The client can still reach n1 and writes `x=2`. n1 appends the entry, but " +
      "[its messages|message x=2] never arrive.",
  },
  {
    until: logs("n1", "x=2", "stored"),
    linger: 100,
    claim: both(logs("n1", "x=2", "stored"), waits(), stores("n1", "x=1")),
    site: "writeAwaitsQuorum",
    say: "One member isn't a quorum, so the entry [can't be committed|n1 entry x=2]. `x` is still 1, and the client " +
      "[keeps waiting|reply].",
  },
  {
    until: both(count("leader", 2), quiet),
    site: "wins",
    say: "Meanwhile, the others have stopped getting heartbeats. They elect {leader}, so now there are " +
      "[two leaders|n1 {leader}]!",
  },
  {
    after: 300,
    claim: both(is("n1", "leader", 2), is("leader", "leader", 3), logs("n1", "x=2", "stored")),
    say: "That's safe, because they're in [different terms|n1 {leader} term]. The old leader, in term 2, can't reach " +
      "a quorum, so it can't acknowledge writes.",
  },
  {
    enter: ["put x 3"],
    until: both(printed("OK"), quiet),
    claim: both(printed("OK"), stores("leader", "x=3")),
    site: "commits",
    say: "The client tries the new leader. It stores `x=3` [on two disks|entry x=3] and commits it in term 3.",
  },
  {
    until: noAnswer("put x 2"),
    claim: both(noAnswer("put x 2"), holds("n1", 2, 6), holds("n2", 3, 6), holds("n3", 3, 6)),
    say: "Compare the logs. They've diverged: [entry 6|entry 6] is from term 2 on n1, but from term 3 on the others. " +
      "By now, `put x 2` has timed out.",
  },
  {
    enter: ["heal"],
    until: is("n1", "follower", 3),
    claim: both(count("leader", 1), logs("n1", "x=2")),
    site: "seesLaterTerm",
    say: "The partition heals. As soon as n1 gets a message from term 3, it sees that it's out of date and " +
      "[steps down|n1 role].",
  },
  {
    until: flies("2 entries"),
    site: "sendsAppend",
    say: "The leader sends [the entries n1 is missing|message 2 entries], starting after the last one they agree on.",
  },
  {
    ask: {
      say: "n1 still has `x=2` at index 6. What happens to that write?",
      choices: { "It stays in the log": logs("n1", "x=2"), "It's discarded": not(logs("n1", "x=2")) },
    },
    until: logs("n1", "x=3"),
    claim: not(logs("n1", "x=2")),
    site: "truncates",
    say: "n1 discards `x=2` and replaces it with [the leader's entries|n1 entry 6, n1 entry 7]. That's allowed, " +
      "because `x=2` was never acknowledged.",
  },
  {
    until: both(sameLogs, stores("all", "x=3"), quiet),
    say: "[All three logs|log] match again, and every acknowledged write is still there.",
  },
];

/**
 * Reads an old value from an isolated leader, and then shows the check that normally prevents that.
 * @type {StoryStep[]}
 */
const staleRead = [
  {
    setup: withLeader(3, "put x 1"),
    after: 100,
    claim: stores("all", "x=1"),
    say: "Every member has [a copy of the data|keys], so why not serve reads straight from it?",
  },
  {
    enter: ["isolate n1"],
    until: both(count("leader", 2), quiet),
    site: "wins",
    say: "Let's isolate n1. The others elect {leader}, but n1 thinks [it's still the leader|n1 role].",
  },
  {
    enter: ["put x 2"],
    until: both(printed("OK"), quiet),
    claim: both(printed("OK"), stores("n1", "x=1")),
    site: "acknowledgesWrite",
    say: "The client writes `x=2` through the new leader and gets an OK. n1 [never hears about it|n1 keys].",
  },
  {
    enter: ["get x --consistency=s --endpoints=n1"],
    until: printed("x\n1"),
    site: "readsAtOnce",
    say: "Next it reads from n1's local copy and [gets 1|reply, n1 keys]. This is a *stale read*: the client's own " +
      "write seems to have vanished.",
  },
  {
    enter: ["get x --endpoints=n1"],
    until: flies("still leader?"),
    claim: isLost("still leader?"),
    site: "queuesRead",
    say: "The client opted into that with `--consistency=s`. By default, n1 first " +
      "[checks with the others|message still leader?] that it's still the leader.",
  },
  {
    ask: {
      say: "What will n1 return this time?",
      choices: { "x=1": printed("x\n1"), "x=2": printed("x\n2"), Nothing: noAnswer() },
    },
    until: noAnswer(),
    site: "startsReadRound",
    say: "n1 keeps trying. It can't reach a quorum, so the read [times out|reply]. That's better than returning the " +
      "wrong value.",
  },
  {
    enter: ["get x"],
    until: flies("still leader?", "n2"),
    site: "startsReadRound",
    say: "The client tries {leader}, which notes its last committed index as the *read index* and runs " +
      "[the same check|message still leader?].",
  },
  {
    until: flies("yes"),
    site: "answersHeartbeat",
    say: "[One yes|message yes] completes a quorum, which proves that no newer leader committed anything before " +
      "the read started.",
  },
  {
    until: printed("x\n2"),
    site: "servesRead",
    say: "[The read returns 2|reply]. This protocol is called *ReadIndex*. It costs one round trip and doesn't " +
      "write to the log.",
  },
  {
    enter: ["heal"],
    until: both(sameLogs, is("n1", "follower"), quiet),
    site: "seesLeadersTerm",
    say: "The partition heals, and n1 becomes [a follower|n1 role].",
  },
  {
    enter: ["get x --endpoints=n1"],
    until: flies("index?"),
    site: "forwardsRead",
    say: "Followers can serve up-to-date reads too. n1 [asks the leader|message index?] for the read index …",
  },
  {
    until: printed("x\n2"),
    site: "releasesRead",
    say: "… and [responds|reply] once it has applied its log that far. These reads are *linearizable*: they see " +
      "every write acknowledged before they started.",
  },
];

/** @type {Story[]} */
export const basicStories = [
  {
    name: "one-server",
    title: "Why one server isn't enough",
    about: "Replication, quorums and why clusters have three members.",
    chapter: "concepts/learn-raft.md",
    code: "Sources/Consensus/Raft/Configuration.swift",
    steps: oneServer,
  },
  {
    name: "election",
    title: "Leader election",
    about: "Timeouts, terms and votes.",
    chapter: "internals/elections.md",
    code: "Sources/Consensus/Raft/Elections.swift",
    steps: election,
  },
  {
    name: "write",
    title: "The life of a write",
    about: "Commits, and what a timeout means.",
    chapter: "internals/replication.md",
    code: "Sources/Consensus/Raft/Replication.swift",
    steps: lifeOfAWrite,
  },
  {
    name: "partition",
    title: "Network partitions",
    about: "Two leaders, and logs that diverge.",
    chapter: "concepts/learn-raft.md#network-partitions",
    code: "Sources/Consensus/Raft/Replication.swift",
    steps: partition,
  },
  {
    name: "stale-read",
    title: "Stale reads",
    about: "Why they happen, and how ReadIndex prevents them.",
    chapter: "internals/reads.md",
    code: "Sources/Consensus/Raft/Reads.swift",
    steps: staleRead,
  },
];
