// KeyStories.js: the stories about what etcd builds on top of Raft: revisions, watches and leases.
//
// Each step runs the commands in `enter`, plays the simulated cluster `until` a condition holds, checks its `claim`,
// and shows the caption in `say`, where [text|target] highlights part of the diagram. Stories.js lists all the fields.
// Times are in milliseconds.
//
// READ NEXT  DiskAnimation.js

import {
  both,
  count,
  failed,
  flies,
  lease,
  logLength,
  logs,
  printed,
  quiet,
  remembers,
  revision,
  stores,
  succeeded,
  waits,
} from "Claims.js";
import { withLeader } from "Setups.js";

/** @import { Story, StoryStep } from "Types/Story.js" */

/**
 * Claims that the latest put has finished, and that every running member is at this revision.
 * @param {number} expected
 */
function putReachedRevision(expected) {
  return both(printed("OK", "put"), revision("all", expected), quiet);
}

/**
 * Builds up a history, uses it to read old values and resume a watch, and finally compacts it.
 * @type {StoryStep[]}
 */
const revisionsAndWatches = [
  {
    setup: withLeader(3),
    display: {
      hiddenParts: ["timers", "terms"],
      minimizedLabels: ["commit", "got it", "still leader?", "yes"],
      showsRevisions: true,
    },
    after: 100,
    claim: revision("all", 1),
    say: "etcd numbers every change to its data with a counter called the *revision*. An empty store starts at " +
      "[revision 1|note].",
  },
  {
    enter: ["put x a"],
    until: putReachedRevision(2),
    site: "addsVersion",
    say: "`put x a` creates [revision 2|entry 2] on every member, since they all apply the same log. In this story, " +
      "each box is a revision.",
  },
  {
    enter: ["put y b"],
    until: putReachedRevision(3),
    site: "addsVersion",
    say: "All keys share the same counter, so `put y b` creates [revision 3|entry 3].",
  },
  {
    enter: ["put x c"],
    until: putReachedRevision(4),
    claim: both(putReachedRevision(4), remembers("all", "2 3 4")),
    site: "addsVersion",
    say: "`put x c` creates revision 4. It doesn't overwrite [the old value|entry 2] of `x`, which stays " +
      "in the history.",
  },
  {
    enter: ["get x --rev=2"],
    until: printed("x\na"),
    site: "scansKeys",
    say: "That means clients can read past versions of a key. At revision 2, [`x` was `a`|reply, n1 entry 2].",
  },
  {
    enter: ["watch x --endpoints=n2"],
    after: 150,
    claim: waits("watch"),
    say: "A client doesn't have to poll for changes. Instead, it can open [a *watch*|reply] on `x`, in this " +
      "case through n2.",
  },
  {
    enter: ["put x d"],
    until: both(putReachedRevision(5), printed("PUT\nx\nd", "watch")),
    site: "addsVersion",
    say: "Now `x` changes. As soon as n2 applies [revision 5|n2 entry 5], it [sends an event|reply] to the watcher.",
  },
  {
    enter: ["kill n2", "put x e"],
    until: putReachedRevision(6),
    claim: both(putReachedRevision(6), printed("PUT\nx\nd", "watch")),
    site: "addsVersion",
    say: "n2 crashes and takes the watch down with it, so the client misses [`x=e` at revision 6|entry 6].",
  },
  {
    enter: ["watch x --rev=6 --endpoints=n3"],
    until: printed("PUT\nx\ne", "watch"),
    say: "But the client knows where it left off. It resumes on n3 from revision 6 and [doesn't miss a thing|reply]. " +
      "Kubernetes relies on this.",
  },
  {
    enter: ["compact 6"],
    until: both(succeeded(), remembers("all", "3 6"), quiet),
    site: "compacts",
    say: "The history can't grow forever. A *compaction* at revision 6 keeps " +
      "[each key's value as of that revision|n1 n3 log] and discards older ones.",
  },
  {
    ask: {
      say: "The client reads `x` at revision 2 again. What does it get?",
      choices: { "x=a": printed("x\na"), "x=e": printed("x\ne"), "An error": failed() },
    },
    enter: ["get x --rev=2"],
    until: printed("has been compacted"),
    site: "rejectsCompactedRead",
    say: "Reading a compacted revision returns [an error|reply], never a wrong value.",
  },
];

/** The messages with which a leader confirms that it's still in charge. The lease story draws them as plain dots. */
const leadershipCheckLabels = ["still leader?", "yes"];

/** A cluster in which the key "boss" is already attached to a five-second lease. */
const withLeasedKey = { ...withLeader(3, "lease grant 5"), start: 1900 };
withLeasedKey.actions.push([1300, "put boss A --lease=last"]);

/**
 * Follows a lease from its grant to its expiry, and then shows how a leader change extends one.
 * @type {StoryStep[]}
 */
const leases = [
  {
    setup: withLeader(3),
    display: { hiddenParts: ["timers"], minimizedLabels: leadershipCheckLabels },
    after: 100,
    claim: stores("all", ""),
    say: "An application wants to announce that it's the boss. But if it crashes, who takes the announcement down?",
  },
  {
    enter: ["lease grant 5"],
    until: both(succeeded(), quiet),
    claim: both(lease(4000, 5000), logs("all", "lease", "committed")),
    site: "appliesEntry",
    say: "It requests a five-second *lease*. The lease goes [through the Raft log|entry lease] like any other write, " +
      "and the leader starts [counting down|n1 note].",
  },
  {
    enter: ["put boss A --lease=last"],
    until: both(printed("OK"), quiet),
    claim: stores("all", "boss=A"),
    site: "addsVersion",
    say: "The application writes [`boss=A`|keys] and attaches it to the lease. The key will last as long as " +
      "the lease does.",
  },
  {
    until: lease(0, 2000),
    say: "Time passes. Only the leader [tracks the time left|n1 note], because clocks on different machines " +
      "never quite agree.",
  },
  {
    enter: ["lease keep-alive last"],
    until: succeeded(),
    claim: both(lease(4500, 5000), logLength("all", 3)),
    say: "The application sends a *keep-alive*, which resets the lease to [five seconds|n1 note]. This doesn't " +
      "need a log entry.",
  },
  {
    until: lease(0, 300),
    claim: stores("all", "boss=A"),
    say: "Now the application crashes. With no more keep-alives, the lease [runs out|n1 note].",
  },
  {
    until: flies("revoke"),
    claim: both(flies("revoke"), stores("all", "boss=A")),
    site: "appendsProposal",
    say: "The leader can't just delete the key locally. It appends " +
      "[an entry that *revokes*|n1 entry revoke, message revoke] the lease.",
  },
  {
    until: both(stores("all", ""), quiet),
    claim: both(stores("all", ""), logs("all", "revoke", "committed")),
    site: "revokesLease",
    say: "Once [that entry|entry revoke] is committed, every member deletes `boss` at the same revision.",
  },
  {
    enter: ["get boss"],
    until: printed(""),
    site: "servesRead",
    say: "[The key is gone|reply], so another application can take over. This is how locks work in etcd.",
  },
  {
    setup: withLeasedKey,
    display: { minimizedLabels: leadershipCheckLabels },
    until: lease(0, 1500),
    say: "Let's try that again. This time, the lease is down to its last [second and a half|n1 note].",
  },
  {
    ask: {
      say: "Now the leader crashes. Will `boss` still be there four seconds later?",
      choices: { Yes: stores("all", "boss=A"), No: stores("all", "") },
    },
    enter: ["kill n1"],
    after: 4000,
    claim: both(count("leader", 1), stores("all", "boss=A")),
    site: "wins",
    say: "After the leader crashes, {leader} has no way to know how much time was left, so it restarts the countdown " +
      "and [the key lives on|n2 n3 keys].",
  },
  {
    until: both(stores("all", ""), quiet),
    site: "revokesLease",
    say: "The countdown runs out again. The key [is deleted|entry revoke]. A leader change can make a lease expire " +
      "late, but never early.",
  },
];

/** @type {Story[]} */
export const keyStories = [
  {
    name: "watch",
    title: "Revisions and watches",
    about: "Read old values, and never miss a change.",
    chapter: "internals/watches.md",
    code: "Sources/StateMachine/Watch/Watch.swift",
    steps: revisionsAndWatches,
  },
  {
    name: "lease",
    title: "Leases",
    about: "Keys that expire when their owner dies.",
    chapter: "internals/leases.md",
    code: "Sources/Member/Leases/LeaseExpiry.swift",
    steps: leases,
  },
];
