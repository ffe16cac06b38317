// OperationsStories.js: the stories about replacing a member, restoring a backup and recovering from quorum loss.
//
// Each step runs the commands in `enter`, plays the simulated cluster `until` a condition holds, checks its `claim`,
// and shows the caption in `say`, where [text|target] highlights part of the diagram. Stories.js lists all the fields.
// Times are in milliseconds.
//
// READ NEXT  CustomStory.js

import { both, count, failed, is, noAnswer, not, printed, quiet, revision, stores, succeeded, waits } from "Claims.js";
import {
  clusterIDCount,
  diskHangs,
  hasBackupAt,
  hasCondition,
  hasMembership,
  operatorDisplay as display,
  operatorSetup,
  waitForStablePeers,
  workingVoters,
} from "OperationsClaims.js";

/** @import { Story, StoryStep } from "Types/Story.js" */

/**
 * Claims that the latest command has printed this text, and that only routine messages are still in flight.
 * @param {string} text
 */
function finishedWith(text) {
  return both(printed(text), quiet);
}

/**
 * Causes an outage by adding a voter to a degraded cluster, and then shows two safe ways to replace a member.
 * @type {StoryStep[]}
 */
const replacingAMember = [
  {
    setup: operatorSetup("put x 1", waitForStablePeers),
    display,
    claim: both(workingVoters(3, 3), stores("all", "x=1")),
    say: "Sooner or later, hardware fails and you have to replace a member. Keep an eye on [the tally|count]: there " +
      "are three *voters*, and a write needs two.",
  },
  {
    enter: ["hang-disk n3", "put x 2"],
    until: finishedWith("OK"),
    claim: both(printed("OK"), diskHangs("n3"), workingVoters(2, 3)),
    site: "commits",
    say: "[n3's disk hangs|n3 role]. n3 still responds, but it can't persist new writes, so it doesn't count. The " +
      "cluster is degraded: it works, but has [no member to spare|count].",
  },
  {
    enter: ["member add n4"],
    until: finishedWith("added"),
    claim: both(hasCondition("n4", "notStarted"), workingVoters(2, 4)),
    site: "changesMembership",
    say: "The operator adds a fourth member. It isn't running yet, but it counts right away, " +
      "[raising the quorum to *three*|count].",
  },
  {
    ask: {
      say: "n1 and n2 are as healthy as ever. Will the next write succeed?",
      choices: { Yes: printed("OK"), No: noAnswer() },
    },
    enter: ["put x 3"],
    until: noAnswer(),
    claim: both(noAnswer(), workingVoters(2, 4), not(stores("any", "x=3"))),
    site: "writeAwaitsQuorum",
    say: "Two members are working, but [we need three|count]. The command that was supposed to help has " +
      "[taken the cluster down|reply].",
  },
  {
    enter: ["member remove n4"],
    until: noAnswer(),
    claim: both(noAnswer(), workingVoters(2, 4)),
    site: "timesOutWrite",
    say: "Let's remove n4. We [can't even do that|reply], because a membership change is also a write and needs the " +
      "same quorum. Writes are blocked until n4 starts.",
  },
  {
    setup: operatorSetup("put x 1", waitForStablePeers, "hang-disk n3"),
    display,
    enter: ["member add n4 --learner"],
    until: finishedWith("added"),
    claim: both(hasMembership("n1 n2 n3 (n4)"), workingVoters(2, 3), diskHangs("n3")),
    site: "changesMembership",
    say: "Let's start over, this time with `--learner`. [A *learner*|n4] receives the data but doesn't vote, so the " +
      "quorum is [still two|count].",
  },
  {
    enter: ["put x 2"],
    until: finishedWith("OK"),
    claim: both(printed("OK"), hasCondition("n4", "notStarted"), workingVoters(2, 3)),
    site: "commits",
    say: "[Writes keep working|reply], no matter how long the new machine takes to set up.",
  },
  {
    enter: ["start n4"],
    until: both(stores("n4", "x=2"), quiet),
    claim: both(stores("n4", "x=2"), is("n4", "learner"), workingVoters(2, 3)),
    say: "n4 starts with an empty disk. The leader [brings it up to date|n4 keys].",
  },
  {
    enter: ["member promote n4"],
    until: finishedWith("promoted"),
    claim: workingVoters(3, 4),
    site: "changesMembership",
    say: "Only then do we *promote* it to a voter. The quorum rises to three, and we have " +
      "[three working members|count].",
  },
  {
    enter: ["member remove n3"],
    until: finishedWith("removed"),
    claim: both(hasMembership("n1 n2 n4"), workingVoters(3, 3)),
    site: "changesMembership",
    say: "Finally, we remove the faulty member. The cluster [is healthy again|count], and it never lost quorum.",
  },
  {
    setup: operatorSetup("put x 1", waitForStablePeers, "wipe n3"),
    display,
    enter: ["member add n4 --learner"],
    until: printed("unhealthy cluster"),
    claim: both(printed("unhealthy cluster"), hasCondition("n3", "diskLost"), workingVoters(2, 3)),
    say: "What if n3 is completely dead? The leader can detect that kind of failure, and [it refuses|reply] " +
      "to add a member.",
  },
  {
    enter: ["member remove n3"],
    until: finishedWith("removed"),
    claim: workingVoters(2, 2),
    site: "changesMembership",
    say: "In that case, remove the dead member first. It costs you nothing: the quorum was two before, and " +
      "[it's still two|count].",
  },
  {
    enter: ["member add n4 --learner", 700, "start n4", 2000, "member promote n4"],
    until: finishedWith("promoted"),
    claim: both(workingVoters(3, 3), stores("n4", "x=1")),
    site: "changesMembership",
    say: "Then follow the same steps: add a learner, start it and promote it. We're [back to three voters|count].",
  },
];

const allMembers = ["n1", "n2", "n3"];
const newTokenFlag = " --initial-cluster-token=second";
const backupThenTwoWrites = ["put x 1", "snapshot save backup.db", 1000, "put x 2", "put x 3"];
const withRevisions = { ...display, showsRevisions: true, showsClusters: false };
const withClusters = { ...display, showsRevisions: false, showsClusters: true };

/** Makes n1 campaign 100 ms after a restart, rather than after the usual 500 ms pause, and waits for it to win. */
const electN1 = [-400, "timeout n1", 1000];

/**
 * Returns the commands that restore these members from the backup.
 * @param {string} flags Extra flags, each with a leading space.
 * @param {string[]} names
 */
function restoreCommands(flags, ...names) {
  return names.map((name) => `etcdutl snapshot restore backup.db --name=${name} --initial-cluster=$CLUSTER${flags}`);
}

/**
 * Returns a cluster in which n1 and n2 were restored while n3 was powered off, so n3 still has its old data.
 * @param {string} flags
 */
function restoredWithoutN3(flags) {
  const restore = ["wipe n1", "wipe n2", ...restoreCommands(flags, "n1", "n2"), "start n1", "start n2"];
  return operatorSetup(...backupThenTwoWrites, "stop n3", restore, ...electN1);
}

/**
 * Restores a backup, and shows what goes wrong without a revision bump or a new cluster token.
 * @type {StoryStep[]}
 */
const backupAndRestore = [
  {
    setup: operatorSetup("put x 1"),
    display: withRevisions,
    enter: ["snapshot save backup.db"],
    until: succeeded(),
    claim: both(hasBackupAt(2), revision("all", 2)),
    say: "Replication won't help if you lose all three copies. [A *backup*|backup] is a snapshot of one member's " +
      "database, stored elsewhere. This one is at revision 2.",
  },
  {
    enter: ["watch x --endpoints=n2", "put x 2", "put x 3"],
    until: both(printed("x\n3", "watch"), revision("all", 4), quiet),
    claim: both(printed("OK", "put x 2"), printed("OK", "put x 3"), revision("all", 4)),
    site: "addsVersion",
    say: "Two more writes are acknowledged. An application is watching `x` and has seen everything up to " +
      "[revision 4|note].",
  },
  {
    enter: allMembers.map((name) => `wipe ${name}`),
    after: 300,
    claim: both(hasBackupAt(2), ...allMembers.map((name) => hasCondition(name, "diskLost"))),
    say: "Then we lose all three disks, leaving only [the backup|backup].",
  },
  {
    enter: restoreCommands(newTokenFlag, ...allMembers),
    display: withClusters,
    after: 100,
    claim: both(...allMembers.map((name) => both(hasCondition(name, "restored"), stores(name, "x=1")))),
    say: "We use `etcdutl` to *restore* each member from that file. They form a new cluster, [whose ID|note] is " +
      "derived from their peer URLs and [a *token*|flags] that you choose.",
  },
  {
    enter: ["start", 100, "timeout n1", 1500, "get x"],
    display: withRevisions,
    until: finishedWith("x\n1"),
    claim: both(workingVoters(3, 3), stores("all", "x=1"), revision("all", 2)),
    site: "servesRead",
    say: "The members start and elect a leader. Clients are back in the past: [`x` is 1|reply, keys]. Every write " +
      "since the backup is gone, even though it was acknowledged.",
  },
  {
    enter: ["watch x --rev=5 --endpoints=n2", "put x 9"],
    until: both(printed("OK"), quiet),
    linger: 400,
    claim: both(revision("all", 3), waits("watch")),
    site: "addsVersion",
    say: "The watcher resumes from revision 5. But the revision has gone backward, so `x=9` gets [revision 3|note] " +
      "and the watcher silently misses it.",
  },
  {
    setup: operatorSetup(
      ...backupThenTwoWrites,
      ["stop", ...restoreCommands(`${newTokenFlag} --bump-revision=1000 --mark-compacted`, ...allMembers), "start"],
      ...electN1,
    ),
    display: withRevisions,
    after: 100,
    claim: both(revision("all", 1002), stores("all", "x=1")),
    say: "A safer restore [bumps the revision|note] past anything a client has seen, and marks all earlier " +
      "revisions as compacted.",
  },
  {
    enter: ["watch x --rev=5 --endpoints=n2"],
    until: printed("has been compacted"),
    say: "Now the watcher gets [an error|reply], which tells it to reload everything. Without that, Kubernetes would " +
      "keep stale data in its caches.",
  },
  {
    setup: restoredWithoutN3(""),
    display: withClusters,
    claim: both(clusterIDCount(1), is("n3", "down"), stores("n3", "x=3"), stores("all", "x=1")),
    say: "Why use a new token? Here we left it out, so the restored cluster has [the old ID|note]. We only restored " +
      "n1 and n2, because n3 was powered off.",
  },
  {
    enter: ["start n3"],
    after: 2000,
    until: quiet,
    claim: both(workingVoters(3, 3), is("n3", "follower"), stores("n3", "x=3"), stores("leader", "x=1")),
    site: "seesLeadersTerm",
    say: "n3 comes back with its old disk. [The IDs match|note], so the new cluster accepts it. Everything looks " +
      "healthy, but n3 has different data.",
  },
  {
    ask: {
      say: "The client sends n3 a normal, linearizable read. What does it get?",
      choices: { "x=1": printed("x\n1"), "x=3": printed("x\n3"), "An error": failed() },
    },
    enter: ["get x --endpoints=n1", "get x --endpoints=n3"],
    until: both(printed("x\n1", "get x --endpoints=n1"), printed("x\n3", "get x --endpoints=n3")),
    site: "servesRead",
    say: "The same read now returns [two different values|reply, n1 n3 keys] from one cluster, with no error. Raft " +
      "only compares terms and indexes, never the data itself.",
  },
  {
    setup: restoredWithoutN3(newTokenFlag),
    display: withClusters,
    enter: ["start n3", 2000, "get x --endpoints=n3", "get x --endpoints=n1"],
    until: noAnswer("get x --endpoints=n3"),
    claim: both(clusterIDCount(2), printed("x\n1", "get x --endpoints=n1"), is("n1", "leader")),
    say: "Let's try a new token. Now n1 and n2 get [a new cluster ID|n1 n2 note]. n3 still has " +
      "[the old one|n3 note], so they ignore it. Without a quorum, n3 times out instead of returning the wrong value.",
  },
];

/**
 * Forces a new cluster from one survivor, and shows the two risks: lost writes and split brain.
 * @type {StoryStep[]}
 */
const losingQuorum = [
  {
    setup: operatorSetup("put a 1", "isolate n3"),
    display,
    enter: ["put b 2"],
    until: finishedWith("OK"),
    claim: both(printed("OK"), stores("n2", "a=1 b=2"), stores("n3", "a=1")),
    site: "commits",
    say: "n3 is briefly isolated and [misses `b=2`|n3 keys]. That's fine: the write is on two disks, so " +
      "it's acknowledged.",
  },
  {
    enter: ["wipe n1", "wipe n2", "heal", "put c 3"],
    until: noAnswer(),
    claim: both(noAnswer(), workingVoters(1, 3)),
    site: "timesOut",
    say: "But then we lose both of those disks. [One out of three|count] isn't a quorum, so n3 can't acknowledge " +
      "writes, and waiting won't help.",
  },
  {
    enter: ["member remove n1"],
    until: failed(),
    claim: both(failed(), workingVoters(1, 3)),
    say: "Can we remove the dead members? [No.|reply] That's also a write, so it needs the quorum we just lost.",
  },
  {
    enter: ["stop n3", "start n3 --force-new-cluster"],
    until: is("n3", "leader"),
    linger: 300,
    claim: both(is("n3", "leader"), hasMembership("n3")),
    site: "wins",
    say: "The way out is to break Raft's rules. When we restart n3 with [`--force-new-cluster`|flags], it removes " +
      "the others without a vote. [One out of one|count] is a quorum.",
  },
  {
    enter: ["put c 3"],
    until: printed("OK"),
    claim: stores("n3", "a=1 c=3"),
    site: "commits",
    say: "Writes [work again|reply], though they're only stored on one disk.",
  },
  {
    ask: {
      say: "`b=2` was acknowledged before we lost the disks. What does `get b` return now?",
      choices: { "b=2": printed("b\n2"), "No such key": printed("") },
    },
    enter: ["get b"],
    until: printed(""),
    site: "servesRead",
    say: "The first risk is data loss: `b=2` was acknowledged, but [it's gone|reply, n3 keys]. You only keep what " +
      "the survivor had, so if there are several, pick the one with the most up-to-date log.",
  },
  {
    enter: ["member add n1 --learner", 500, "start n1", 2000, "member promote n1"],
    until: finishedWith("promoted"),
    claim: both(workingVoters(2, 2), stores("n1", "a=1 c=3")),
    site: "changesMembership",
    say: "We add a learner, start it and promote it. That [rebuilds the cluster|count] one member at a time, and n2 " +
      "would be next.",
  },
  {
    setup: operatorSetup("put x 1"),
    display,
    enter: ["isolate n3", "put x 2 --endpoints=n3"],
    until: noAnswer(),
    claim: both(noAnswer(), workingVoters(2, 3), is("n1", "leader")),
    site: "timesOut",
    say: "Let's start over. This time the other two are still running [behind a partition|cut]. From n3's side, it " +
      "looks exactly the same.",
  },
  {
    enter: ["stop n3", "start n3 --force-new-cluster"],
    until: is("n3", "leader"),
    linger: 300,
    claim: both(count("leader", 2), hasMembership("n1 n2 n3 | n3")),
    site: "wins",
    say: "The operator forces a new cluster on n3. Now there are [two clusters|count] with the same ID, each with " +
      "its own leader and quorum.",
  },
  {
    enter: ["put x A --endpoints=n1", "put x B --endpoints=n3"],
    until: both(printed("OK", "put x A"), printed("OK", "put x B"), stores("n2", "x=A"), quiet),
    claim: both(stores("n1", "x=A"), stores("n3", "x=B")),
    site: "commits",
    say: "The second risk is *split brain*: [both sides accept writes|reply, n1 n3 keys], and you can't merge them. " +
      "Only force a new cluster if the others can never come back.",
  },
];

/** @type {Story[]} */
export const operationsStories = [
  {
    name: "members",
    title: "Replacing a member",
    about: "How a fourth member can cause an outage, and what learners are for.",
    chapter: "tutorials/15-membership-changes.md",
    code: "Sources/Consensus/Raft/ConfigurationChanges.swift",
    steps: replacingAMember,
  },
  {
    name: "backup",
    title: "Backup and restore",
    about: "What clients and watchers see, and why you need a new token.",
    chapter: "tutorials/06-backup-and-restore.md",
    code: "Sources/Recovery/SnapshotRestore/SnapshotRestore.swift",
    steps: backupAndRestore,
  },
  {
    name: "lost-majority",
    title: "Losing quorum",
    about: "Forcing a new cluster, and the risks.",
    chapter: "tutorials/07-disaster-recovery.md#lose-two-members-and-quorum-with-them",
    code: "Sources/Member/Cluster/ForcedCluster.swift",
    steps: losingQuorum,
  },
];
