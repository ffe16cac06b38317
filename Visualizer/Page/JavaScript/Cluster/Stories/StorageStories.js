// StorageStories.js: the stories about one member's files: its write-ahead log (WAL) and its B+tree database.
//
// Each step runs the commands in `enter`, plays the simulated cluster `until` a condition holds, checks its `claim`,
// and shows the caption in `say`, where [text|target] highlights part of the diagram. Stories.js lists all the fields.
// Times are in milliseconds.
//
// READ NEXT  MachineAnimation.js

import { both, is, noAnswer, not, printed, stores, succeeded, waits } from "Claims.js";
import {
  failedToStart,
  fileSize,
  hasField,
  hasPages,
  hasPiece,
  hasRevisions,
  leafHas,
  metaPageIs,
  pagesSynced,
  repairedWAL,
  spansSectors,
  synced,
  treeSize,
  unsynced,
} from "DiskClaims.js";

/** @import { DiskPart } from "Types/Scene.js" */
/** @import { Action, Claim, PreparedSetup, Story, StoryStep } from "Types/Story.js" */

/**
 * Returns a one-member cluster with its disk on display.
 * @param {string[][]} batches Commands to run first. The batches are far enough apart to get a database commit each.
 * @returns {PreparedSetup}
 */
function withOpenDisk(...batches) {
  const electedAt = 700;
  const batchInterval = 600;
  const start = 2000;

  /** @type {Action[]} */
  const actions = [[0, "timeout n1"]];
  for (const [index, commands] of batches.entries()) {
    for (const command of commands) actions.push([electedAt + batchInterval * index, command]);
  }
  actions.push([start, "disk n1"]);
  return { members: 1, seed: 13, style: "paper", actions, start };
}

/**
 * Returns commands that write 1,200-byte values. Only three fit in a leaf, so a few keys are enough to grow a tree.
 * @param {string} keys One letter for each key.
 */
function largePuts(keys) {
  return [...keys].map((key) => `fill ${key} 1200`);
}

const isDown = is("n1", "down");

/** @type {DiskPart[]} */
const memoryAndDisk = ["memory", "log", "values"];

// What became of `put z 3`, during which the user cuts the power.
const putWasAcknowledged = printed("OK", "put");
const putSurvived = printed("z\n3", "get");

/**
 * Shows how the WAL copes with a crash, a torn write and a flipped bit. The numbers in `power-cut` and `flip` are byte
 * positions that depend on the records' sizes, so the claims check that they still hit the right spot.
 * @type {StoryStep[]}
 */
const walAndPowerLoss = [
  {
    setup: withOpenDisk(),
    display: { diskParts: memoryAndDisk },
    claim: synced("empty"),
    say: "A member keeps data in memory and in two files. The *write-ahead log* (WAL) is a list of " +
      "[*records*|piece members, piece empty]. Each row is a *sector*: 512 bytes that a good disk writes " +
      "atomically.",
  },
  {
    enter: ["put x 1"],
    until: unsynced("put x"),
    claim: both(unsynced("put x"), waits()),
    site: "startsFsync",
    say: "`put x 1` appends [a record|piece put x] (the others are bookkeeping). It's dashed because it's only in " +
      "the operating system's cache, so the client is [still waiting|reply].",
  },
  {
    until: printed("OK"),
    claim: both(printed("OK"), synced("put x")),
    site: "fsyncs",
    say: "The member calls *fsync*, which waits until [the record is on disk|piece put x]. Only then does it " +
      "[reply OK|reply].",
  },
  {
    display: { openPieceName: "put x" },
    after: 600,
    claim: both(hasField("put x", "key", "x"), hasField("put x", "value", "1"), hasField("put x", "checksum")),
    say: "These are the record's actual bytes. [The key `x` and value `1`|field key, field value] follow a length " +
      "and [a *checksum*|field checksum] computed from the data. You can click any other record to inspect it.",
  },
  {
    display: { openPieceName: null },
    enter: ["put y 2"],
    until: printed("OK"),
    claim: both(printed("OK"), synced("put y"), stores("n1", "x=1 y=2"), hasRevisions("y", "")),
    site: "acknowledgesWrite",
    say: "`put y 2` is acknowledged too, and clients can read `y` [from memory|memory]. The second file, the " +
      "*backend database*, isn't updated until later.",
  },
  {
    enter: ["kill n1"],
    after: 50,
    claim: both(isDown, synced("put y"), hasRevisions("y", "")),
    say: "Now the power fails, and everything in memory [is lost|memory]. The client was told `y` was saved, but " +
      "[it isn't in the database|database].",
  },
  {
    ask: {
      say: "Will the member have `y` after it restarts?",
      choices: { Yes: hasRevisions("y", "3"), No: hasRevisions("y", "") },
    },
    enter: ["start n1", "timeout n1"],
    until: both(hasRevisions("y", "3"), pagesSynced),
    site: "appliesEntry",
    say: "On startup, the member reads its WAL and replays [the entry|piece put y], so " +
      "[`y` is back|memory, database]. That's why the log is written *ahead* of the database.",
  },
  {
    enter: ["fill photo 900"],
    until: unsynced("put photo"),
    claim: both(unsynced("put photo"), spansSectors("put photo", 3), waits()),
    site: "startsFsync",
    say: "Next we write a 900-byte value. Its record spans [three sectors|piece put photo], which the disk writes " +
      "one at a time.",
  },
  {
    enter: ["power-cut n1 log 1024"],
    after: 50,
    claim: both(isDown, hasPiece("torn"), waits()),
    say: "The power fails partway through. Only part of the record made it to disk, and the rest is zeros. This is " +
      "[a *torn write*|piece torn].",
  },
  {
    enter: ["start n1", "timeout n1"],
    until: noAnswer(),
    claim: both(repairedWAL, not(hasPiece("torn")), hasRevisions("photo", "")),
    say: "Whole sectors are still zero, so the write can't have finished. The member [drops the record|complaint] " +
      "and starts up. That's safe, because the write was [never acknowledged|reply].",
  },
  {
    display: { openPieceName: "damaged" },
    enter: ["flip n1 log 457"],
    after: 50,
    claim: both(isDown, hasField("damaged", "key", "x"), hasField("damaged", "value", "0")),
    say: "Disks can also corrupt old data. Let's stop the member and [flip one bit|field value], so the record for " +
      "`put x 1` says `x=0`.",
  },
  {
    ask: {
      say: "What will the member do on startup?",
      choices: {
        "It serves x=0": stores("any", "x=0 y=2"),
        "It repairs the WAL": repairedWAL,
        "It won't start": isDown,
      },
    },
    display: { openPieceName: null, diskParts: ["memory", "log"] },
    enter: ["start n1"],
    after: 50,
    claim: both(isDown, failedToStart, hasPiece("damaged")),
    say: "This time it [refuses to start|complaint]. No sector is missing, so this isn't a torn write, and it may " +
      "have been acknowledged. In a cluster, you'd replace the member.",
  },
  {
    ask: {
      say: "Your turn: try to lose an acknowledged write. Drag the slider through `put z 3` and cut the power " +
        "whenever you like.",
      action: "Cut the power",
      within: 450,
      defaultDelay: 230,
      enter: ["kill n1", 200, "start n1", "timeout n1", 600, "get z"],
    },
    setup: withOpenDisk(),
    display: { diskParts: memoryAndDisk },
    enter: ["put z 3"],
    until: not(waits("get")),
    claim: not(both(putWasAcknowledged, not(putSurvived))),
    outcomes: [
      {
        claim: putWasAcknowledged,
        say: "The client got an OK, and [`z` is still there|reply, memory] after the restart.",
      },
      {
        claim: putSurvived,
        say: "The client never got an OK, but the record reached the disk, so [`z` survived|reply, memory].",
      },
      {
        claim: not(putSurvived),
        say: "The power failed before the fsync, so [`z` is lost|reply, memory], but the client never got an OK.",
      },
    ],
    say: "You can't lose an acknowledged write, because the OK follows the fsync.",
  },
];

/** The types of the pages from the root ("buckets") down to one leaf, in alphabetical order. */
const pathToLeaf = "branch buckets leaf";

/**
 * Follows a lookup, a leaf split and a commit, and then cuts the power while a meta page is being written.
 * @type {StoryStep[]}
 */
const copyOnWriteTree = [
  {
    setup: withOpenDisk(largePuts("abcdefghi")),
    display: { diskParts: ["database", "lookup"] },
    claim: hasPages("current", `${pathToLeaf} leaf leaf`),
    say: "The backend database is a single file of 4\u00a0KiB *pages* that form a *B+tree*. Its " +
      "[*leaves*|pages leaf] hold the key-value pairs, sorted by revision.",
  },
  {
    display: { diskParts: ["database", "lookup", "index"] },
    enter: ["get e"],
    until: printed("e\nzzz"),
    claim: both(hasRevisions("e", "6"), leafHas(1, "e")),
    site: "scansKeys",
    say: "To find `e`, the member looks it up in its index: [revision 6|index e]. The *branch* page says revisions " +
      "[from 5|from 5] through 7 are in the [second leaf|revision 6], so that's the only leaf it reads.",
  },
  {
    ask: {
      say: "A leaf has room for three of these large values. Where will the next one, `j`, go?",
      choices: { "Into a longer third leaf": leafHas(2, "j"), "Into a fourth leaf": leafHas(3, "j") },
    },
    display: { diskParts: ["database", "lookup"] },
    enter: ["fill j 1200"],
    until: both(hasRevisions("j", "11"), pagesSynced),
    claim: leafHas(3, "j"),
    site: "addsVersion",
    say: "The last leaf overflows and *splits*: `j` goes in [a new leaf|revision 11], and the branch gains " +
      "[another key|from 11]. A branch can hold over a hundred keys, so even a large tree is shallow.",
  },
  {
    display: { diskParts: ["database", "copies"] },
    claim: both(metaPageIs(0, "current"), metaPageIs(1, "older"), not(hasPages("replaced", ""))),
    say: "Two [*meta pages*|piece page 0, piece page 1] each point to a root. Every update to the file is a numbered " +
      "*transaction*, and the higher number is current. The other page points to the tree before the split.",
  },
  {
    enter: ["put x 1"],
    until: printed("OK"),
    claim: both(synced("put x"), hasPages("new", ""), hasRevisions("x", "")),
    site: "acknowledgesWrite",
    say: "`put x 1` goes to the WAL and is acknowledged. As the newest write, it belongs in " +
      "[the last leaf|revision 11]. But losing power while overwriting that page could destroy `j` too.",
  },
  {
    until: hasPages("new", pathToLeaf),
    claim: both(hasPages("new", pathToLeaf), not(pagesSynced)),
    say: "So the member never updates a tree page in place. It writes [a copy of the leaf|pages new], and of every " +
      "page above it, to free pages. This is called *copy-on-write*.",
  },
  {
    until: pagesSynced,
    claim: both(hasPages("new", pathToLeaf), metaPageIs(0, "current"), hasRevisions("x", "")),
    say: "[The copies|pages new] are fsynced, but no meta page points to them yet. If the power failed now, the " +
      "member would find the old tree intact.",
  },
  {
    until: unsynced("page 1"),
    claim: both(unsynced("page 1"), metaPageIs(1, "current"), metaPageIs(0, "older")),
    say: "[One small write|piece page 1] switches to the new tree. It replaces the older meta page, so the other one " +
      "still points to the old tree.",
  },
  {
    until: pagesSynced,
    claim: both(metaPageIs(1, "current"), hasPages("replaced", pathToLeaf), hasRevisions("x", "12")),
    say: "A second fsync commits the transaction. [The old root, branch and leaf|pages replaced] are no longer " +
      "needed, so the next transaction can reuse their pages.",
  },
  {
    enter: ["put y 2"],
    until: unsynced("page 0"),
    claim: both(unsynced("page 0"), printed("OK")),
    say: "`put y 2` goes through the same steps. This time it uses [meta page 0|piece page 0]. Meta pages live at " +
      "fixed offsets, so they have to be overwritten. What if that write is torn?",
  },
  {
    enter: ["power-cut n1 db 72"],
    after: 50,
    claim: both(
      isDown,
      metaPageIs(0, "damaged"),
      metaPageIs(1, "current"),
      hasRevisions("x", "12"),
      hasRevisions("y", ""),
    ),
    say: "The power fails, and this unreliable disk stops mid-sector, leaving [page 0|piece page 0] with a bad " +
      "checksum. If that were the only meta page, we couldn't find the root.",
  },
  {
    ask: {
      say: "The newest meta page is corrupt. Can the member start?",
      choices: { Yes: not(isDown), No: isDown },
    },
    enter: ["start n1"],
    after: 20,
    claim: both(not(isDown), metaPageIs(1, "current"), metaPageIs(0, "damaged")),
    say: "This is why there are two. The member falls back to [meta page 1|piece page 1], whose tree is untouched. " +
      "Only the last transaction is missing.",
  },
  {
    enter: ["timeout n1"],
    until: both(hasRevisions("y", "13"), pagesSynced),
    claim: both(hasRevisions("y", "13"), metaPageIs(0, "current")),
    site: "appliesEntry",
    say: "`put y 2` is still in the WAL. The member [replays it|revision 13]. Because the meta pages alternate, one " +
      "always points to a complete tree, whichever write is torn.",
  },
];

/**
 * Claims that no database commit is in progress, and that `claims` hold.
 * @param {Claim[]} claims
 */
function afterCommit(...claims) {
  return both(pagesSynced, hasPages("new", ""), ...claims);
}

/**
 * Deletes, compacts and defragments, to show that only the last of these shrinks the file.
 * @type {StoryStep[]}
 */
const reclaimingSpace = [
  {
    setup: withOpenDisk(largePuts("abcdef"), largePuts("ghi")),
    display: { diskParts: ["database", "index"] },
    claim: both(fileSize(64), hasRevisions("a", "2"), hasRevisions("i", "10")),
    say: "This database holds nine large values in a [64\u00a0KiB|size] file. The leaves are sorted by revision, and " +
      "the *index* maps each key to its revisions.",
  },
  {
    enter: ["fill a 1200"],
    until: afterCommit(hasRevisions("a", "2 11")),
    site: "addsVersion",
    say: "Updating `a` doesn't replace its old value. The new one is appended as [revision 11|revision 11], while " +
      "[revision 2|revision 2] stays where it is.",
  },
  {
    ask: {
      say: "If we delete eight of the nine keys, what happens to their values in the leaves?",
      choices: { "They're removed": not(leafHas(0, "b")), "They stay": leafHas(0, "b") },
    },
    enter: ["del b z"],
    until: afterCommit(hasRevisions("b", "3 12†"), hasRevisions("i", "10 12†")),
    claim: afterCommit(hasRevisions("b", "3 12†"), fileSize(64)),
    site: "addsTombstone",
    say: "We delete the other eight keys, but nothing is removed! A delete writes [a *tombstone* (†)|revision 12] at " +
      "a new revision, so it actually adds data.",
  },
  {
    enter: ["get b --rev=11"],
    until: printed("b\nzzz"),
    site: "scansKeys",
    say: "The old values are kept on purpose. A client can [still read `b`|reply, revision 3] as of revision 11, and " +
      "a slow watcher can still see the deletion.",
  },
  {
    enter: ["put x 1"],
    until: afterCommit(hasRevisions("x", "13")),
    claim: afterCommit(hasRevisions("b", "3 12†"), fileSize(64)),
    site: "addsVersion",
    say: "Another write arrives. It creates [revision 13|index x]. The history keeps growing until a client says " +
      "it's no longer needed.",
  },
  {
    enter: ["compact 13"],
    until: afterCommit(hasRevisions("b", ""), hasRevisions("a", "11")),
    site: "compacts",
    say: "That's what `compact 13` does. [*Compaction*|reply] removes the old values and tombstones that reads at " +
      "revision 13 or later don't need.",
  },
  {
    after: 400,
    claim: afterCommit(fileSize(64), treeSize(2)),
    say: "The tree is down to two pages, but the file is [still 64\u00a0KiB|size]. The other pages are " +
      "[*free*|free]: new writes can reuse them, but the file system doesn't get them back.",
  },
  {
    enter: ["defrag"],
    until: succeeded(),
    claim: both(succeeded(), fileSize(16), hasRevisions("a", "11")),
    say: "A file can only be truncated at the end. So `defrag` moves the live pages to the front and " +
      "[shrinks it to 16\u00a0KiB|size]. (Go etcd copies them to a new file instead.)",
  },
  {
    enter: ["get b --rev=11"],
    until: printed("has been compacted"),
    site: "rejectsCompactedRead",
    say: "To recap: deleting adds tombstones, compacting frees pages inside the file, and only *defragmenting* " +
      "shrinks it. Compacted revisions [can't be read|reply].",
  },
];

/** @type {Story[]} */
export const storageStories = [
  {
    name: "log",
    title: "The WAL and power loss",
    about: "Records, fsync, a torn write and a flipped bit.",
    chapter: "internals/wal.md",
    code: "Sources/Storage/WriteAheadLog/Recovery.swift",
    steps: walAndPowerLoss,
  },
  {
    name: "b-tree",
    title: "The copy-on-write B+tree",
    about: "Lookups, splits, page copies and the two meta pages.",
    chapter: "internals/btree.md",
    code: "Sources/Storage/BoltFile/Tree/CopyOnWrite.swift",
    steps: copyOnWriteTree,
  },
  {
    name: "space",
    title: "Why the file doesn't shrink",
    about: "Tombstones, compaction and defragmentation.",
    chapter: "internals/mvcc.md#compacting-old-revisions",
    code: "Sources/StateMachine/MVCC/Compaction.swift",
    steps: reclaimingSpace,
  },
];
