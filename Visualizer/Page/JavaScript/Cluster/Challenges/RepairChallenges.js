// RepairChallenges.js: the challenges in which the user diagnoses and repairs a broken cluster at the prompt.
//
// A challenge's `task` only describes a symptom, and its `commands` become buttons that start a line at the prompt. The
// fault depends on the seed in the URL, so students can be given different variants. `vary` builds one:
//
//     setup   the commands that broke the cluster before the user arrived
//     goal    what the repair has to achieve (RepairGrader.js)
//     hints   one solution, a command at a time
//
// handout.py removes the hints from the students' copy with regular expressions, so keep their layout. It leaves the
// comments in, so they mustn't give away a solution. Times are in milliseconds.
//
// READ NEXT  RepairGrader.js

import { operatorSetup, waitForStablePeers } from "OperationsClaims.js";

/** @import { ScriptItem } from "OperationsClaims.js" */
/** @import { Hint, RepairChallenge, RepairVariant } from "Types/Story.js" */

/**
 * @param {string} enter The command to run.
 * @param {string} say The advice that the user sees.
 * @param {number} after How long the previous command needs to take effect.
 * @returns {Hint}
 */
const hint = (enter, say, after = 600) => ({ enter, say, after });

const statusCommand = "endpoint status -w table";
const restoreCommand =
  "etcdutl snapshot restore backup.db --initial-cluster=$CLUSTER --initial-cluster-token=second --name=";
const membershipCommands = [
  statusCommand,
  "endpoint health",
  "member list",
  "member add ",
  "member promote ",
  "member remove ",
  "start ",
];

/** `endpoint status` waits this long for a member that is down. */
const statusTimeout = 5100;

/**
 * Rotates a list by an amount that depends on the seed. A list of three is unchanged for the default seed, 1.
 * @param {string[]} items
 * @param {number} seed
 */
function rotated(items, seed) {
  return items.map((_, index) => items[(seed + 2 + index) % items.length]);
}

/**
 * Returns a three-digit value from a sequence that depends on the seed.
 * @param {number} seed
 * @param {number} index
 */
function valueFor(seed, index) {
  // The seed is scrambled into a starting point and a stride. The modulus is a prime that's larger than any stride, so
  // the sequence goes through all 887 values before it repeats.
  const modulus = 887;
  const start = seed * 617;
  const stride = (1 + seed % 97) * 7;
  return `${100 + (start + index * stride) % modulus}`;
}

/**
 * Like `operatorSetup`, but replaces the first action so that `leader` wins the initial election.
 * @param {string} leader
 * @param {ScriptItem[]} script
 */
function setupLedBy(leader, ...script) {
  const setup = operatorSetup(...script);
  return { ...setup, actions: setup.actions.with(0, [0, `timeout ${leader}`]) };
}

/**
 * Returns the hints for adding a member. `say` and `after` apply to the first one.
 * @param {string} name
 * @param {string} say
 * @param {number} [after]
 */
function hintsForJoining(name, say, after) {
  return [
    hint(`member add ${name} --learner`, say, after),
    hint(`start ${name}`, "Start the new member so it can catch up."),
    hint(`member promote ${name}`, "Now that it has the data, promote it to a voter.", 2000),
  ];
}

/**
 * One follower's disk has failed. The seed decides which one, and how.
 * @param {number} seed
 * @returns {RepairVariant}
 */
function deadMemberVariant(seed) {
  const [leader, , dead] = rotated(["n1", "n2", "n3"], seed);
  const diskHangs = seed % 2 === 1;
  const fault = diskHangs ? `hang-disk ${dead}` : `wipe ${dead}`;

  const learnerFirst = [
    ...hintsForJoining(
      "n4",
      `${dead}'s disk is hung. A fourth voter would raise the quorum, so add n4 without a vote.`,
    ),
    hint(`member remove ${dead}`, "Remove the dead member."),
  ];
  const removalFirst = [
    hint(`member remove ${dead}`, "You can't add a member while one is down, so remove that one first.", statusTimeout),
    ...hintsForJoining("n4", "Add n4 as a learner."),
  ];
  return {
    setup: setupLedBy(leader, `put x ${valueFor(seed, 0)}`, waitForStablePeers, fault, "put y 2"),
    goal: { voters: 3, longestOutage: 1000, dead },
    hints: [hint(statusCommand, "Check each member's status."), ...(diskHangs ? learnerFirst : removalFirst)],
  };
}

/**
 * Two of the three disks are gone. The seed decides which member survives, and what happened beforehand.
 * @param {number} seed
 * @returns {RepairVariant}
 */
function lostDisksVariant(seed) {
  const [leader, follower, survivor] = rotated(["n1", "n2", "n3"], seed);
  const firstPut = `put a ${valueFor(seed, 0)}`;
  const secondPut = `put b ${valueFor(seed, 1)}`;
  const saveBackup = ["snapshot save backup.db", 1000];
  const isBackupOld = seed % 2 === 1;
  const history = isBackupOld
    ? [firstPut, ...saveBackup, secondPut]
    : [firstPut, `isolate ${survivor}`, secondPut, ...saveBackup];

  const fromSurvivor = [
    hint(
      `stop ${survivor}`,
      `Compare the revisions: ${survivor} has more than the backup. Stop it first.`,
      statusTimeout,
    ),
    hint(`start ${survivor} --force-new-cluster`, "Start it with the flag that removes the others."),
    ...hintsForJoining(leader, "One out of one is a quorum. Add the next machine as a learner.", 2000),
    ...hintsForJoining(follower, `Repeat for ${follower}, once ${leader} has been connected for five seconds.`, 3500),
  ];
  const fromBackup = [
    hint(
      `stop ${survivor}`,
      `Compare the revisions: the backup has more than ${survivor}. Stop the member.`,
      statusTimeout,
    ),
    ...["n1", "n2", "n3"].map((name) =>
      hint(restoreCommand + name, `Restore ${name} from the backup, with a new token.`)
    ),
    hint("start", "Start all three."),
  ];
  return {
    setup: setupLedBy(leader, ...history, [`wipe ${leader}`, `wipe ${follower}`, "heal"]),
    goal: { voters: 3 },
    hints: [hint(statusCommand, "Check each member's status."), ...(isBackupOld ? fromSurvivor : fromBackup)],
  };
}

/**
 * A key has been deleted by mistake. The seed decides which key, its values, and how often it was updated.
 * @param {number} seed
 * @returns {RepairVariant}
 */
function deletedKeyVariant(seed) {
  const [deletedKey, otherKey] = rotated(["pin", "tax", "fee"], seed);
  const updates = [1, 2, 3].slice(seed % 2).map((index) => `put ${deletedKey} ${valueFor(seed, index)}`);
  const values = { [deletedKey]: valueFor(seed, 3), [otherKey]: valueFor(seed, 5) };
  const initialPuts = [`put ${deletedKey} ${valueFor(seed, 0)}`, `put ${otherKey} ${valueFor(seed, 4)}`];
  return {
    setup: operatorSetup(
      initialPuts,
      "snapshot save backup.db",
      1000,
      updates,
      `del ${deletedKey}`,
      `put ${otherKey} ${values[otherKey]}`,
    ),
    goal: { voters: 3, values },
    hints: [
      hint("get *", "List the keys and compare them with the backup."),
      hint(
        `watch ${deletedKey} --rev=1`,
        "The backup may be out of date, but etcd keeps old revisions. Replay them with a watch.",
      ),
      hint(`put ${deletedKey} ${values[deletedKey]}`, "Put back the value from just before the deletion."),
    ],
  };
}

/** @type {RepairChallenge[]} */
export const repairChallenges = [
  {
    name: "replace",
    title: "Replace a dead member",
    about: "A disk alert fires. Get back to three members without downtime.",
    instructions:
      "An alert warns that one more failure would cause an outage. Find out why, and get back to three healthy " +
      "voters. Replace what's broken; n4 is a spare machine. Writes must never stop for more than a second.",
    lesson: "A new voter can raise the quorum right away, but a learner doesn't.",
    commands: membershipCommands,
    vary: deadMemberVariant,
  },
  {
    name: "two-disks",
    title: "Every write times out",
    about: "The cluster is down. Recover three members without losing a write.",
    instructions:
      "Every write has timed out since a power failure. Find out what survived, and get back to three healthy " +
      "voters. Clients must never see an acknowledged write go missing.",
    lesson: "Always compare the survivor with the backup, because either one could be newer.",
    commands: [...membershipCommands, "stop ", "snapshot status backup.db", restoreCommand],
    vary: lostDisksVariant,
  },
  {
    name: "undo",
    title: "Undo a deletion",
    about: "An application is missing a setting. Recover its last value.",
    instructions:
      "After someone's cleanup, the shop reports “a setting is missing”. Find out which key was deleted and " +
      "restore its last value, without losing anything written since.",
    lesson: "A deleted key stays in the history until it's compacted.",
    commands: [
      statusCommand,
      "get *",
      "help get",
      "put ",
      "snapshot status backup.db",
      "stop",
      restoreCommand,
      "start",
    ],
    vary: deletedKeyVariant,
  },
];
