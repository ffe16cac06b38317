// RuleChallenges.js: the challenges that turn off one of Raft's safety rules, to show why it's needed.
//
// The task is always to make the cluster lose a write that it has acknowledged. A challenge's `name` selects the rule
// in SafetyRule.swift, its `hints` add up to one solution, and its `lesson` appears once it's solved.
//
// The solutions follow the failures that `visualizer demo --without-rule` finds. That search can drop any message it
// likes, whereas the user has to stop one by cutting a link or crashing a member.
//
// handout.py removes the hints from the students' copy with regular expressions, so keep their layout.
//
// READ NEXT  RepairChallenges.js

/** @import { Hint, RuleChallenge } from "Types/Story.js" */

/**
 * @param {string} enter The command to run.
 * @param {string} say The advice that the user sees.
 * @returns {Hint}
 */
const hint = (enter, say) => ({ enter, say });

/** @type {RuleChallenge[]} */
export const ruleChallenges = [
  {
    name: "majority",
    title: "No quorum needed",
    about: "A single member can commit an entry or win an election.",
    rule: "It takes a majority of the members to elect a leader or commit an entry.",
    lesson: "Any two majorities have a member in common, but two minorities might not.",
    hints: [
      hint("isolate n1", "If members can decide alone, two of them can disagree. Isolate the leader."),
      hint("put x 1 --endpoints=n1", "Write to n1. Who does it have to ask?"),
      hint("timeout n2", "The others never received that write. Make n2 time out."),
    ],
  },
  {
    name: "compare-logs",
    title: "Vote for anyone",
    about: "Members vote without looking at the candidate's log.",
    rule: "A member only votes for a candidate whose log is at least as up to date as its own.",
    lesson: "With the rule on, a member that has the write won't vote for a candidate that doesn't.",
    hints: [
      hint("isolate n3", "You need a candidate that has missed something. Isolate n3."),
      hint("put x 1 --endpoints=n1", "Write a key. The other two are a quorum, so it's acknowledged."),
      hint("kill n1", "Crash the leader so it can't bring n3 up to date."),
      hint("heal", "Heal the partition."),
      hint("timeout n3", "Make n3 time out, and see who votes for it."),
    ],
  },
  {
    name: "replace-conflicts",
    title: "A stubborn follower",
    about: "A follower keeps entries that conflict with the leader's.",
    rule: "A follower replaces any entries that conflict with the leader's.",
    lesson: "With the rule on, the old leader discards its entry and never acknowledges it.",
    hints: [
      hint("isolate n1", "You need two logs that differ at the same index. Isolate the leader."),
      hint("put x 1 --endpoints=n1", "Write to n1. It can't commit the entry, so the client waits."),
      hint("timeout n2", "Make n2 time out. Once elected, it appends its own entry at the same index."),
      hint("heal", "Heal the partition. n1 will learn that this index is committed, but which entry is there?"),
    ],
  },
  {
    name: "sync-before-reply",
    title: "A hasty follower",
    about: "A follower says “got it” before the entry is on disk.",
    rule: "A member only acknowledges an entry or grants a vote once it's on disk.",
    lesson: "With the rule on, a follower doesn't reply until the entry is on disk.",
    hints: [
      hint("isolate n2", "Make the leader depend on n3 alone. Isolate n2."),
      hint("hang-disk n3", "Make n3's disk hang."),
      hint("put x 1 --endpoints=n1", "Write a key. It's acknowledged, but how many disks have the entry?"),
      hint("kill n1", "Crash the only member that has it on disk."),
      hint("kill n3", "Crash n3, which only has it in memory."),
      hint("heal", "Heal the partition and the disk."),
      hint("start n3", "Restart n3 and look at its log."),
      hint("timeout n2", "n2 and n3 are a quorum. Make n2 time out."),
    ],
  },
  {
    name: "sync-before-commit",
    title: "A hasty leader",
    about: "A leader counts its own copy before it's on disk.",
    rule: "A leader only counts its own copy of an entry once it's on disk.",
    lesson: "With the rule on, the leader waits for a second disk, so the write isn't acknowledged.",
    hints: [
      hint("isolate n2", "Make the quorum depend on the leader's own copy. Isolate n2."),
      hint("hang-disk n1", "Make the leader's disk hang."),
      hint("put x 1 --endpoints=n1", "Write a key. It's acknowledged, but how many disks have the entry?"),
      hint("kill n3", "Crash the only member that has it on disk."),
      hint("kill n1", "Crash n1, which only has it in memory."),
      hint("heal", "Heal the partition and the disk."),
      hint("start n1", "Restart n1 and look at its log."),
      hint("timeout n2", "n1 and n2 are a quorum. Make n2 time out."),
    ],
  },
];
