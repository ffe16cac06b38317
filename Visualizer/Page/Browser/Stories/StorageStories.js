// StorageStories.js: the stories about the disk of a member. One member is enough for them.
//
// READ NEXT  MachineAnimation.js

import { both, is, noAnswer, not, printed, stores, waits } from "Claims.js";
import {
  failedToStart,
  field,
  fileSize,
  has,
  indexed,
  leafHas,
  meta,
  pages,
  pagesSynced,
  repairedWAL,
  spans,
  synced,
  treeSize,
  unsynced,
} from "DiskClaims.js";

/** One member with its disk open. Each list of lines has become one commit before. */
function opened(...commits) {
  const actions = commits.flatMap((lines, number) => lines.map((line) => [700 + 600 * number, line]));
  return {
    members: 1,
    seed: 13,
    style: "paper",
    actions: [[0, "timeout n1"], ...actions, [2000, "disk n1"]],
    start: 2000,
  };
}

const filled = (keys) => [...keys].map((key) => `fill ${key} 1200`);
const isDown = is("n1", "down");

const memoryAndDisk = ["memory", "log", "values"];
const wasConfirmed = printed("OK", "put");
const survives = printed("z\n3", "get");
const log = [
  {
    setup: opened(),
    display: { parts: memoryAndDisk },
    claim: synced("empty"),
    say: "A member keeps data in memory and in two files. The *write-ahead log* (WAL) is a list of " +
      "[*records*|piece members, piece empty]. Each row is a *sector*: 512 bytes that a good disk writes " +
      "atomically.",
  },
  {
    enter: ["put x 1"],
    until: unsynced("put x"),
    claim: both(unsynced("put x"), waits()),
    say: "`put x 1` appends [a record|piece put x] (the others are bookkeeping). It's dashed because it's only in " +
      "the operating system's cache, so the client is [still waiting|reply].",
  },
  {
    until: printed("OK"),
    claim: both(printed("OK"), synced("put x")),
    say: "The member calls *fsync*, which waits until [the record is on disk|piece put x]. Only then does it " +
      "[reply OK|reply].",
  },
  {
    display: { opens: "put x" },
    after: 600,
    claim: both(field("put x", "key", "x"), field("put x", "value", "1"), field("put x", "checksum")),
    say: "These are the record's actual bytes. [The key `x` and value `1`|field key, field value] follow a length " +
      "and [a *checksum*|field checksum] computed from the data. You can click any other record to inspect it.",
  },
  {
    display: { opens: null },
    enter: ["put y 2"],
    until: printed("OK"),
    claim: both(printed("OK"), synced("put y"), stores("n1", "x=1 y=2"), indexed("y", "")),
    say: "`put y 2` is acknowledged too, and clients can read `y` [from memory|memory]. The second file, the " +
      "*backend database*, isn't updated until later.",
  },
  {
    enter: ["kill n1"],
    after: 50,
    claim: both(isDown, synced("put y"), indexed("y", "")),
    say: "Now the power fails, and everything in memory [is lost|memory]. The client was told `y` was saved, but " +
      "[it isn't in the database|database].",
  },
  {
    ask: {
      say: "Will the member have `y` after it restarts?",
      choices: { Yes: indexed("y", "3"), No: indexed("y", "") },
    },
    enter: ["start n1", "timeout n1"],
    until: both(indexed("y", "3"), pagesSynced),
    say: "On startup, the member reads its WAL and replays [the entry|piece put y], so " +
      "[`y` is back|memory, database]. That's why the log is written *ahead* of the database.",
  },
  {
    enter: ["fill photo 900"],
    until: unsynced("put photo"),
    claim: both(unsynced("put photo"), spans("put photo", 3), waits()),
    say: "Next we write a 900-byte value. Its record spans [three sectors|piece put photo], which the disk writes " +
      "one at a time.",
  },
  {
    enter: ["power-cut n1 log 1024"],
    after: 50,
    claim: both(isDown, has("torn"), waits()),
    say: "The power fails partway through. Only part of the record made it to disk, and the rest is zeros. This is " +
      "[a *torn write*|piece torn].",
  },
  {
    enter: ["start n1", "timeout n1"],
    until: noAnswer(),
    claim: both(repairedWAL, not(has("torn")), indexed("photo", "")),
    say: "Whole sectors are still zero, so the write can't have finished. The member [drops the record|complaint] " +
      "and starts up. That's safe, because the write was [never acknowledged|reply].",
  },
  {
    display: { opens: "damaged" },
    enter: ["flip n1 log 457"],
    after: 50,
    claim: both(isDown, field("damaged", "key", "x"), field("damaged", "value", "0")),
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
    display: { opens: null, parts: ["memory", "log"] },
    enter: ["start n1"],
    after: 50,
    claim: both(isDown, failedToStart, has("damaged")),
    say: "This time it [refuses to start|complaint]. No sector is missing, so this isn't a torn write, and it may " +
      "have been acknowledged. In a cluster, you'd replace the member.",
  },
  {
    ask: {
      say: "Your turn: try to lose an acknowledged write. Drag the slider through `put z 3` and cut the power " +
        "whenever you like.",
      action: "Cut the power",
      within: 450,
      usual: 230,
      enter: ["kill n1", 200, "start n1", "timeout n1", 600, "get z"],
    },
    setup: opened(),
    display: { parts: memoryAndDisk },
    enter: ["put z 3"],
    until: not(waits("get")),
    claim: not(both(wasConfirmed, not(survives))),
    outcomes: [
      { claim: wasConfirmed, say: "The client got an OK, and [`z` is still there|reply, memory] after the restart." },
      {
        claim: survives,
        say: "The client never got an OK, but the record reached the disk, so [`z` survived|reply, memory].",
      },
      {
        claim: not(survives),
        say: "The power failed before the fsync, so [`z` is lost|reply, memory], but the client never got an OK.",
      },
    ],
    say: "You can't lose an acknowledged write, because the OK follows the fsync.",
  },
];

const path = "branch buckets leaf";
const tree = [
  {
    setup: opened(filled("abcdefghi")),
    display: { parts: ["database", "lookup"] },
    claim: pages("current", `${path} leaf leaf`),
    say: "The backend database is a single file of 4\u00a0KiB *pages* that form a *B+tree*. Its " +
      "[*leaves*|pages leaf] hold the key-value pairs, sorted by revision.",
  },
  {
    display: { parts: ["database", "lookup", "index"] },
    enter: ["get e"],
    until: printed("e\nzzz"),
    claim: both(indexed("e", "6"), leafHas(1, "e")),
    say: "To find `e`, the member looks it up in its index: [revision 6|index e]. The *branch* page says revisions " +
      "[from 5|from 5] through 7 are in the [second leaf|revision 6], so that's the only leaf it reads.",
  },
  {
    ask: {
      say: "A leaf has room for three of these large values. Where will the next one, `j`, go?",
      choices: { "Into a longer third leaf": leafHas(2, "j"), "Into a fourth leaf": leafHas(3, "j") },
    },
    display: { parts: ["database", "lookup"] },
    enter: ["fill j 1200"],
    until: both(indexed("j", "11"), pagesSynced),
    claim: leafHas(3, "j"),
    say: "The last leaf overflows and *splits*: `j` goes in [a new leaf|revision 11], and the branch gains " +
      "[another key|from 11]. A branch can hold over a hundred keys, so even a large tree is shallow.",
  },
  {
    display: { parts: ["database", "copies"] },
    claim: both(meta(0, "current"), meta(1, "older"), not(pages("replaced", ""))),
    say: "Two [*meta pages*|piece page 0, piece page 1] each point to a root. Every update to the file is a numbered " +
      "*transaction*, and the higher number is current. The other page points to the tree before the split.",
  },
  {
    enter: ["put x 1"],
    until: printed("OK"),
    claim: both(synced("put x"), pages("new", ""), indexed("x", "")),
    say: "`put x 1` goes to the WAL and is acknowledged. As the newest write, it belongs in " +
      "[the last leaf|revision 11]. But losing power while overwriting that page could destroy `j` too.",
  },
  {
    until: pages("new", path),
    claim: both(pages("new", path), not(pagesSynced)),
    say: "So the member never updates a tree page in place. It writes [a copy of the leaf|pages new], and of every " +
      "page above it, to free pages. This is called *copy-on-write*.",
  },
  {
    until: pagesSynced,
    claim: both(pages("new", path), meta(0, "current"), indexed("x", "")),
    say: "[The copies|pages new] are fsynced, but no meta page points to them yet. If the power failed now, the " +
      "member would find the old tree intact.",
  },
  {
    until: unsynced("page 1"),
    claim: both(unsynced("page 1"), meta(1, "current"), meta(0, "older")),
    say: "[One small write|piece page 1] switches to the new tree. It replaces the older meta page, so the other one " +
      "still points to the old tree.",
  },
  {
    until: pagesSynced,
    claim: both(meta(1, "current"), pages("replaced", path), indexed("x", "12")),
    say: "A second fsync commits the transaction. [The old root, branch and leaf|pages replaced] are no longer " +
      "needed, so the next transaction can reuse their pages.",
  },
  {
    enter: ["put y 2"],
    until: unsynced("page 0"),
    claim: both(unsynced("page 0"), printed("OK")),
    say: "`put y 2` goes through the same steps, this time using [meta page 0|piece page 0]. Meta pages live at " +
      "fixed offsets, so they have to be overwritten. What if that write is torn?",
  },
  {
    enter: ["power-cut n1 db 72"],
    after: 50,
    claim: both(isDown, meta(0, "damaged"), meta(1, "current"), indexed("x", "12"), indexed("y", "")),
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
    claim: both(not(isDown), meta(1, "current"), meta(0, "damaged")),
    say: "This is why there are two. The member falls back to [meta page 1|piece page 1], whose tree is untouched. " +
      "Only the last transaction is missing.",
  },
  {
    enter: ["timeout n1"],
    until: both(indexed("y", "13"), pagesSynced),
    claim: both(indexed("y", "13"), meta(0, "current")),
    say: "`put y 2` is still in the WAL, so the member [replays it|revision 13]. Because the meta pages alternate, " +
      "one always points to a complete tree, whichever write is torn.",
  },
];

const settled = (...claims) => both(pagesSynced, pages("new", ""), ...claims);
const space = [
  {
    setup: opened(filled("abcdef"), filled("ghi")),
    display: { parts: ["database", "index"] },
    claim: both(fileSize(64), indexed("a", "2"), indexed("i", "10")),
    say: "This database holds nine large values in a [64\u00a0KiB|size] file. The leaves are sorted by revision, and " +
      "the *index* maps each key to its revisions.",
  },
  {
    enter: ["fill a 1200"],
    until: settled(indexed("a", "2 11")),
    say: "Updating `a` doesn't replace its old value. The new one is appended as [revision 11|revision 11], while " +
      "[revision 2|revision 2] stays where it is.",
  },
  {
    ask: {
      say: "If we delete eight of the nine keys, what happens to their values in the leaves?",
      choices: { "They're removed": not(leafHas(0, "b")), "They stay": leafHas(0, "b") },
    },
    enter: ["del b z"],
    until: settled(indexed("b", "3 12†"), indexed("i", "10 12†")),
    claim: settled(indexed("b", "3 12†"), fileSize(64)),
    say: "We delete the other eight keys, but nothing is removed! A delete writes [a *tombstone* (†)|revision 12] at " +
      "a new revision, so it actually adds data.",
  },
  {
    enter: ["get b --rev=11"],
    until: printed("b\nzzz"),
    say: "The old values are kept on purpose. A client can [still read `b`|reply, revision 3] as of revision 11, and " +
      "a slow watcher can still see the deletion.",
  },
  {
    enter: ["put x 1"],
    until: settled(indexed("x", "13")),
    claim: settled(indexed("b", "3 12†"), fileSize(64)),
    say: "Another write creates [revision 13|index x]. The history keeps growing until a client says it's no " +
      "longer needed.",
  },
  {
    enter: ["compact 13"],
    until: settled(indexed("b", ""), indexed("a", "11")),
    say: "That's what `compact 13` does. [*Compaction*|reply] removes the old values and tombstones that reads at " +
      "revision 13 or later don't need.",
  },
  {
    after: 400,
    claim: settled(fileSize(64), treeSize(2)),
    say: "The tree is down to two pages, but the file is [still 64\u00a0KiB|size]. The other pages are " +
      "[*free*|free]: new writes can reuse them, but the file system doesn't get them back.",
  },
  {
    enter: ["defrag"],
    until: printed("Finished"),
    claim: both(printed("Finished"), fileSize(16), indexed("a", "11")),
    say: "A file can only be truncated at the end, so `defrag` moves the live pages to the front and " +
      "[shrinks it to 16\u00a0KiB|size]. (Go etcd copies them to a new file instead.)",
  },
  {
    enter: ["get b --rev=11"],
    until: printed("compacted"),
    say: "To recap: deleting adds tombstones, compacting frees pages inside the file, and only *defragmenting* " +
      "shrinks it. Compacted revisions [can't be read|reply].",
  },
];

export const storageStories = [
  {
    name: "log",
    title: "The WAL and power loss",
    about: "Records, fsync, a torn write and a flipped bit.",
    steps: log,
  },
  {
    name: "b-tree",
    title: "The copy-on-write B+tree",
    about: "Lookups, splits, page copies and the two meta pages.",
    steps: tree,
  },
  {
    name: "space",
    title: "Why the file doesn't shrink",
    about: "Tombstones, compaction and defragmentation.",
    steps: space,
  },
];
