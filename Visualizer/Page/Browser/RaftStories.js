// RaftStories.js: the stories about the finer rules of Raft.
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
import { led } from "Setups.js";

const all = (names, claim) => both(...names.split(" ").map(claim));
const routine = ["commit", "got it"];

const whoMayLead = [
  {
    setup: led({ style: "manual" }),
    look: { hides: ["timers"], mutes: ["commit"] },
    enter: ["isolate n3", "put x 1"],
    until: both(printed("OK"), quiet),
    claim: both(printed("OK"), all("n1 n2", (name) => logs(name, "x=1", "committed")), not(logs("n3", "x=1"))),
    say: "n3 is cut off, and misses `x=1`. The client has its OK, so every future leader must have [this " +
      "entry|entry x=1].",
  },
  {
    enter: ["kill n1", "heal"],
    after: 200,
    claim: both(is("n1", "down"), count("follower", 2)),
    say:
      "The leader crashes, and the network heals. [Two members|n2 n3] are left, and each needs the vote of the other.",
  },
  {
    ask: {
      say: "The timer of n3 runs out first, and then that of n2. Which member wins?",
      member: (name) => is(name, "leader"),
    },
    enter: ["timeout n3", 400, "timeout n2"],
    until: count("leader", 1),
    linger: 15,
    claim: is("n2", "leader", 4),
    say: "[n2 wins|n2], although n3 has asked first. Let us go back, and look into the messages.",
  },
  {
    back: 2,
    enter: ["timeout n3"],
    until: flies("vote?", "n3"),
    claim: both(carries("vote?", "index", 4), carries("vote?", "logTerm", 2)),
    inside: "vote?",
    say:
      "n3 asks for votes. Its request says [where its log ends|n3 entry 4]: at `lastLogIndex` 4, with `lastLogTerm` 2.",
  },
  {
    until: flies("no", "n2"),
    claim: both(flies("no", "n2"), holds("n2", 2, 5), not(voted("n2", "n3"))),
    inside: "no",
    say: "n2 has [entry 5|n2 entry 5], and [refuses|message no]. It votes only for a log that is *at least as " +
      "recent* as its own. The last term decides, and then the length.",
  },
  {
    enter: [100, "timeout n2"],
    until: is("n2", "leader", 4),
    linger: 15,
    claim: both(is("n2", "leader", 4), voted("n3", "n2")),
    say: "n2 tries, and [wins|n2]. Every majority of voters includes a member with [the confirmed write|n2 entry " +
      "5], so only a candidate that has it can win.",
  },
];

const lagging = led({ style: "manual" }, "isolate n3", "put x 1");
lagging.actions.push([1400, "kill n1"], [1400, "heal"], [1600, "timeout n3"], [2000, "timeout n2"]);
const logRepair = [
  {
    setup: { ...lagging, start: 2000 },
    look: { hides: ["timers", "client"], mutes: ["commit"] },
    until: is("n2", "leader", 4),
    linger: 15,
    claim: both(holds("n2", 2, 5), logLength("n3", 1)),
    say: "n2 has just been elected. It has [entry 5|n2 entry 5], which n3 has missed. But a new leader does not " +
      "know what its followers lack.",
  },
  {
    until: flies("", "n2"),
    claim: both(carries("", "index", 5), carries("", "logTerm", 2), not(holds("n3", 2, 5))),
    inside: "",
    say: "The new leader guesses that all logs are like its own. With its first entry, it names [the one " +
      "before|n2 entry 5]: `prevLogIndex` 5, of `prevLogTerm` 2.",
  },
  {
    ask: {
      say: "The log of n3 ends at entry 4. Does it accept entry 6?",
      choices: { Yes: holds("n3", 4, 6), No: flies("no", "n3") },
    },
    until: flies("no", "n3"),
    claim: both(carries("no", "hint", 4), logLength("n3", 1)),
    inside: "no",
    say: "n3 has [no such entry|n3 log], and [refuses|message no] to leave a gap. Its `hint` tells the leader " +
      "where to try next.",
  },
  {
    until: flies("2 entries"),
    claim: both(knows("n2", "n3", 0, 5), carries("2 entries", "index", 4)),
    inside: "n2",
    say: "The leader goes back: its `nextIndex` for n3 is now 5, and it sends [everything from there on|message " +
      "2 entries].",
  },
  {
    until: both(stores("n3", "x=1"), quiet),
    claim: both(knows("n2", "n3", 6, 7), logs("n3", "x=1", "committed")),
    inside: "n2",
    say: "That fits, and `matchIndex` records it: the logs [agree up to 6|n2 n3 entry 6]. The leader has " +
      "repaired the follower, and never changed its own entries.",
  },
];

const figure8 = [
  {
    setup: led({ members: 5, style: "stepwise" }),
    look: { indexes: [6, 7, 8], hides: ["timers"], mutes: [...routine, "vote?", "yes", "no"] },
    enter: ["partition n1 n2", "put x 1"],
    until: both(logs("n2", "x=1", "stored"), quiet),
    claim: both(all("n1 n2", (name) => logs(name, "x=1", "stored")), all("n3 n4 n5", (name) => logLength(name, 1))),
    say: "Is an entry safe once a majority has it? Let us follow Figure 8 of the Raft paper. Among five members, " +
      "`x=1` reaches [only n1 and n2|entry x=1].",
  },
  {
    enter: ["kill n1", "heal", 100, "timeout n5", 290, "drop n5 n2", "drop n5 n3", "drop n5 n4"],
    after: 100,
    claim: both(
      is("n5", "leader", 3),
      holds("n5", 3, 7),
      holds("n2", 2, 7),
      all("n3 n4", (name) => both(voted(name, "n5"), logLength(name, 1))),
    ),
    say: "n1 crashes, and n3 and n4 elect n5. It puts [an entry of term 3|n5 entry 7] at the same index, 7, but " +
      "its messages are lost.",
  },
  {
    enter: ["kill n4", "kill n5", "start n1", 300, "timeout n1", 350, "timeout n1"],
    until: logs("n3", "x=1", "stored"),
    claim: both(is("n1", "leader", 4), all("n1 n2 n3", (name) => logs(name, "x=1", "stored"))),
    say:
      "n4 and n5 crash. n1 returns, wins term 4, and copies `x=1` to n3. Now [three disks of five|entry x=1] have it.",
  },
  {
    ask: {
      say: "Three disks of five have `x=1`. Does n1 commit it when it learns that?",
      choices: { Yes: logs("n1", "x=1", "committed"), No: logs("n1", "x=1", "stored") },
    },
    until: knows("n1", "n3", 7, 9),
    linger: 40,
    claim: both(knows("n1", "n2", 8, 9), knows("n1", "n3", 7, 9), logs("n1", "x=1", "stored")),
    look: { matches: "n1" },
    say: "[By `matchIndex`|n2 n3 match], n1 knows that a majority has entry 7. Yet it [does not commit it|n1 " +
      "entry 7], because the entry is of an *earlier term*. Why so careful?",
  },
  {
    look: { matches: null },
    enter: ["drop n1 n3", "kill n1", "start n4", "start n5", 300, "timeout n5", 300, "timeout n5"],
    until: is("n5", "leader", 5),
    linger: 40,
    claim: both(is("n5", "leader", 5), voted("n3", "n5"), voted("n4", "n5"), logs("n3", "x=1")),
    say: "Because n1 may crash now, and n5 return. Its log [ended in term 3|n5 entry 7], which is more recent " +
      "than [term 2|n3 entry 7, n4 entry 6], so n3 and n4 elect it again …",
  },
  {
    enter: ["start n1"],
    until: both(sameLogs, quiet),
    claim: both(not(logs("any", "x=1")), holds("all", 3, 7), not(printed("OK"))),
    say: "… and [its entry replaces `x=1`|entry 7] everywhere. A write that was on a majority is gone. It is " +
      "good that the client never got OK.",
  },
  {
    back: 3,
    until: both(logs("n1", "x=1", "committed"), quiet),
    claim: all("n1 n2 n3", (name) => both(holds(name, 4, 8), logs(name, "x=1", "committed"))),
    say: "Back to before that crash. This time, [the entry of term 4|entry 8] reaches a majority, too. That " +
      "commits it, and all entries before it.",
  },
  {
    ask: {
      say: "Again n1 crashes, and n5 returns and asks for votes. Do n2 and n3 vote for it?",
      choices: { Yes: voted("n3", "n5"), No: flies("no", "n3") },
    },
    enter: ["kill n1", "start n4", "start n5", 300, "timeout n5", 300, "timeout n5"],
    look: { mutes: ["vote?"], matches: null },
    until: flies("no", "n2"),
    claim: both(is("n5", "candidate", 5), all("n2 n3", (name) => both(flies("no", name), stores(name, "x=1")))),
    say: "Now n2 and n3 [refuse n5|message no], and `x=1` is safe. That is the rule: a leader counts copies only " +
      "for entries of its *own term*.",
  },
];

const preVote = [
  {
    setup: led(3),
    look: { hides: ["logs", "client"], mutes: ["", ...routine] },
    enter: ["isolate n3"],
    until: flies("vote?", "n3"),
    claim: both(is("n3", "candidate", 3), isLost("vote?"), is("n1", "leader", 2)),
    say: "n3 is cut off, and its timer runs out. As in the Raft paper, it [begins term 3|n3 term] and asks for " +
      "votes. No request arrives.",
  },
  {
    until: is("n3", "candidate", 5),
    linger: 200,
    claim: both(is("n3", "candidate", 5), is("n1", "leader", 2), is("n2", "follower", 2)),
    say: "It tries again and again, and [its term grows|n3 term]. The other two are a majority, and stay in term 2.",
  },
  {
    ask: {
      say: "The network heals. What happens to n1, which has led without any trouble?",
      choices: { "It stays the leader": is("n1", "leader"), "It steps down": is("n1", "follower") },
    },
    enter: ["heal"],
    until: is("n1", "follower"),
    claim: count("leader", 0),
    say:
      "The network heals, and n1 hears of the higher term. That always wins, so a healthy leader [steps down|n1 role].",
  },
  {
    until: both(count("leader", 1), quiet),
    say: "Until {leader} [is elected|{leader} role], the cluster can confirm no write. The return of a member " +
      "has caused an outage.",
  },
  {
    setup: led({ style: "etcd" }),
    look: { hides: ["logs", "client"], mutes: ["", ...routine] },
    enter: ["isolate n3"],
    until: flies("would you?", "n3"),
    claim: both(is("n3", "pre-candidate", 2), carries("would you?", "term", 3)),
    inside: "would you?",
    say: "Once more, as etcd does it. n3 first asks: [would you vote for me|message would you?] in `term` 3? " +
      "This is a *pre-vote*, and n3 itself [stays in term 2|n3 term].",
  },
  {
    after: 2500,
    until: quiet,
    claim: is("n3", "pre-candidate", 2),
    say: "Without a yes from a majority, no election begins. However often n3 asks, [its term stays the same|n3 term].",
  },
  {
    enter: ["heal"],
    until: both(is("n3", "follower", 2), quiet),
    claim: both(is("n3", "follower", 2), is("n1", "leader", 2)),
    say: "The network heals, and n3 simply [follows again|n3 role]. n1 has led all the time.",
  },
  {
    enter: ["cut n1 n3"],
    until: flies("would you?", "n3"),
    claim: not(isLost("would you?")),
    say: "What if only [one cable|cut] breaks? n3 misses the heartbeats, and this time its question reaches n2.",
  },
  {
    after: 300,
    claim: both(is("n3", "pre-candidate", 2), is("n2", "follower", 2), is("n1", "leader", 2), quiet),
    say: "[n2 does not answer|n2]. In etcd, a member that still hears its leader ignores candidates.",
  },
  {
    enter: [300, "kill n1"],
    until: flies("yes"),
    claim: both(flies("yes"), not(flies("would you?")), count("candidate", 0)),
    inside: "yes",
    say: "When the leader is really gone, both miss its heartbeats, and `voteGranted` [is true|message yes].",
  },
  {
    until: both(is("leader", "leader", 3), quiet),
    say: "Only now does the real election begin, and {leader} [wins term 3|{leader} role]. Pre-votes cost one " +
      "more round trip.",
  },
];

// The facts are from Cloudflare's postmortem, whose nodes 1 to 3 are n1 to n3. The settings, the requests, and
// the moments at which packets get through are our reconstruction.
const ledByN3 = (style) => ({ members: 3, seed: 13, style, actions: [[0, "timeout n3"]], start: 1000 });
const onlyN1Lags = both(holds("n2", 2, 6), holds("n3", 2, 6), not(holds("n1", 2, 6)));
const cloudflare = [
  {
    setup: ledByN3("legacy"),
    look: { mutes: ["", ...routine] },
    enter: ["put db alive"],
    until: both(printed("OK"), quiet),
    claim: both(printed("OK"), is("n3", "leader", 2)),
    say: "2 November 2020, at Cloudflare. Database clusters [report through etcd|reply] that their primary is " +
      "healthy. We replay the day without pre-votes, which was etcd's default then.",
  },
  {
    enter: ["cut n1 n3", "put db alive"],
    until: both(printed("OK"), quiet),
    claim: both(printed("OK"), onlyN1Lags),
    say: "A faulty switch drops packets [between n1 and the leader|cut], so n1 misses [entry 6|entry 6]. Both " +
      "can still reach n2: this is a *partial partition*.",
  },
  {
    until: both(is("n1", "candidate", 4), flies("vote?", "n1")),
    claim: both(carries("vote?", "term", 4), not(isLost("vote?")), is("n2", "follower", 2)),
    say: "Without heartbeats, n1 starts one election after another and reaches [term 4|n1 term]. Normally, a " +
      "member that sees a higher term adopts it.",
  },
  {
    // See `adoptTerm` in Elections.swift, and section 4.2.3 of the Raft thesis.
    after: 150,
    claim: both(is("n1", "candidate", 4), is("n2", "follower", 2), is("n3", "leader", 2), quiet),
    say: "But n2 [stays in term 2|n2 term]. With etcd's *CheckQuorum*, a member ignores vote requests if it has " +
      "heard from its leader within the election timeout.",
  },
  {
    ask: {
      say: "Suppose that a few packets get through the switch. Does that help?",
      choices: { "Yes, n1 follows again": is("n1", "follower"), "No, it gets worse": count("leader", 0) },
    },
    enter: ["mend n1 n3"],
    until: is("n3", "follower"),
    claim: count("leader", 0),
    say: "In our replay, one heartbeat gets through, and n1 replies with its higher term. Only vote requests are " +
      "ignored, so the healthy leader [steps down|n3 role].",
  },
  {
    enter: ["cut n1 n3", "put db alive --endpoints=n3"],
    after: 900,
    claim: both(waits(), count("leader", 0), onlyN1Lags),
    say: "The next report [has to wait|reply], because an election blocks all writes. n1 cannot win it: " +
      "its log is missing [entry 6|entry 6].",
  },
  {
    until: is("n3", "leader"),
    linger: 20,
    claim: both(voted("n2", "n3"), is("n1", "candidate")),
    say: "As Cloudflare describes it, n1 [votes for itself|n1 role], and n2 [for n3|n2 role]. That gives no " +
      "leader that n1 can reach, so it all begins again.",
  },
  {
    enter: [4000, "mend n1 n3"],
    until: count("leader", 0),
    claim: both(is("n3", "follower"), printed("OK")),
    say: "Here the write slips through before the next packet [deposes n3 again|n3 role]. Cloudflare's etcd " +
      "stayed read-only until the switch recovered, after six minutes.",
  },
  {
    enter: ["cut n1 n3", "put db alive --endpoints=n3"],
    after: 900,
    claim: waits(),
    say: "[Without their reports|reply], two databases replaced their healthy primaries, and had to rebuild all " +
      "replicas. The API and the dashboard suffered for six and a half hours.",
  },
  {
    setup: ledByN3("etcd"),
    look: { mutes: ["", ...routine] },
    enter: ["cut n1 n3"],
    after: 3500,
    until: quiet,
    claim: is("n1", "pre-candidate", 2),
    say: "The same switch with pre-votes, the default since etcd 3.5. n1 gets no yes from n2, so [its term stays " +
      "2|n1 term].",
  },
  {
    ask: {
      say: "Again a few packets get through. Which member leads afterwards?",
      member: (name) => is(name, "leader"),
    },
    enter: ["mend n1 n3", 500, "cut n1 n3", "put db alive"],
    until: both(printed("OK"), quiet),
    claim: is("n3", "leader", 2),
    say: "Stray packets now do no harm. n3 [still leads term 2|n3 role], and the report [gets its OK|reply].",
  },
  {
    enter: ["put db alive --endpoints=n1"],
    until: noAnswer(),
    say: "Pre-votes do not repair the switch, though. A client that asks only n1 gets [no answer|reply], so give " +
      "each client the addresses of all members.",
  },
];

const farBehind = [
  {
    setup: led({ style: "forgetful" }),
    look: { hides: ["timers"], mutes: ["commit"] },
    enter: ["kill n3", "put a 1"],
    until: both(printed("OK"), quiet),
    claim: both(stores("all", "a=1"), not(logs("n3", "a=1"))),
    say: "Members fail and return all the time. Here n3 is down, and [misses a write|entry a=1].",
  },
  {
    enter: ["start n3"],
    until: both(stores("n3", "a=1"), quiet),
    claim: sameLogs,
    say: "When it returns, the leader sends it [the entry|n3 entry a=1] from its log. That works as long as the " +
      "log has it.",
  },
  {
    enter: ["kill n3", "put b 2"],
    until: both(printed("OK"), quiet),
    claim: both(logs("all", "b=2"), stores("all", "a=1 b=2")),
    say: "n3 fails again. The log grows with each write, but it cannot grow forever. Nor does it have to: [the " +
      "keys below it|n1 n2 keys] are the result of all these entries.",
  },
  {
    enter: ["put c 3"],
    until: both(printed("OK"), snapshot("all", 7), quiet),
    claim: both(snapshot("all", 7), logLength("all", 0), stores("all", "a=1 b=2 c=3")),
    say: "Each member therefore saves its data as [a *snapshot*|entry 7], and drops the entries. Here that " +
      "happens after 7 entries, in a server after many thousands.",
  },
  {
    enter: ["put d 4"],
    until: both(printed("OK"), quiet),
    claim: both(holds("all", 2, 8), logLength("all", 1), stores("n3", "a=1")),
    say: "The log goes on with [entry 8|entry 8]. n3 still needs 6 and 7, but the leader has dropped them.",
  },
  {
    ask: {
      say: "n3 returns. What does the leader send it?",
      choices: { "Entry 8": flies("d=4"), "Its whole database": flies("snapshot") },
    },
    enter: ["start n3"],
    until: flies("snapshot"),
    linger: 20,
    inside: "snapshot",
    claim: both(carries("snapshot", "snapshotIndex", 8), carries("snapshot", "snapshotTerm", 2)),
    say: "n3 returns, and the leader sends [its whole database|message snapshot] instead. `lastIncludedIndex` " +
      "says which entries that contains.",
  },
  {
    until: both(stores("n3", "a=1 b=2 c=3 d=4"), quiet),
    claim: both(snapshot("n3", 8), logLength("n3", 0), stores("all", "a=1 b=2 c=3 d=4")),
    say: "n3 replaces its data and its log with it. It has [all four keys|n3 keys], although it has never seen " +
      "the entries for three of them.",
  },
  {
    enter: ["put a 5"],
    until: both(printed("OK"), logs("all", "a=5", "committed"), quiet),
    say: "From here on, [entries are enough|entry a=5] again. A database can have gigabytes, so a server keeps " +
      "up to 5,000 old entries for followers that lag only a little.",
  },
];

export const raftStories = [
  {
    name: "who-may-lead",
    title: "Who may lead",
    about: "Votes that compare logs.",
    steps: whoMayLead,
  },
  {
    name: "log-repair",
    title: "Repairing a log",
    about: "How a new leader finds out what a follower lacks.",
    steps: logRepair,
  },
  {
    name: "figure-8",
    title: "A majority is not enough",
    about: "Figure 8 of the Raft paper: entries of earlier terms.",
    steps: figure8,
  },
  { name: "pre-vote", title: "Pre-votes", about: "How a member returns without deposing the leader.", steps: preVote },
  {
    name: "cloudflare",
    title: "Six minutes at Cloudflare",
    about: "A true story of one bad link.",
    source: "https://blog.cloudflare.com/a-byzantine-failure-in-the-real-world/",
    steps: cloudflare,
  },
  { name: "snapshot", title: "Far behind", about: "A snapshot for a member whose entries are gone.", steps: farBehind },
];
