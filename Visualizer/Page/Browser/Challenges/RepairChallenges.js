// RepairChallenges.js: the challenges for operators. Something has broken, and the reader finds and repairs it at the prompt.
//
// The `task` tells only a symptom. `vary` chooses the fault from the seed in the address, and returns:
//
//     setup   what has happened before
//     goal    what must be true (RepairGrader.js)
//     hints   one solution. `after` is how many milliseconds the previous command needs
//
// `commands` are buttons that begin a line of the prompt.
//
// READ NEXT  RepairGrader.js

import { operatorSetup, settled } from "OperationsClaims.js";

const hint = (enter, say, after = 600) => ({ enter, say, after });
const status = "endpoint status -w table";
const restoring =
  "etcdutl snapshot restore backup.db --initial-cluster=$CLUSTER --initial-cluster-token=second --name=";
const changing = [
  status,
  "endpoint health",
  "member list",
  "member add ",
  "member promote ",
  "member remove ",
  "start ",
];
/** `endpoint status` waits this long for a member that is down. */
const timeout = 5100;

/** The same items, beginning at a place that the seed chooses. */
const rotated = (items, seed) => items.map((_, number) => items[(seed + 2 + number) % items.length]);
/** The `number`-th value of three digits for a seed. Up to nine of them differ from each other. */
const valueFor = (seed, number) => `${100 + (seed * 617 + number * (1 + seed % 97) * 7) % 887}`;

function ledBy(leader, ...lines) {
  const setup = operatorSetup(...lines);
  return { ...setup, actions: setup.actions.with(0, [0, `timeout ${leader}`]) };
}

function joining(name, say, after) {
  return [
    hint(`member add ${name} --learner`, say, after),
    hint(`start ${name}`, "Start the new member so it can catch up."),
    hint(`member promote ${name}`, "Now that it has the data, promote it to a voter.", 2000),
  ];
}

function replace(seed) {
  const [leader, , dead] = rotated(["n1", "n2", "n3"], seed);
  const hangs = seed % 2 === 1;
  const learnerFirst = [
    ...joining("n4", `${dead}'s disk is hung. A fourth voter would raise the quorum, so add n4 without a vote.`),
    hint(`member remove ${dead}`, "Remove the dead member."),
  ];
  const removalFirst = [
    hint(`member remove ${dead}`, "You can't add a member while one is down, so remove that one first.", timeout),
    ...joining("n4", "Add n4 as a learner."),
  ];
  return {
    setup: ledBy(leader, `put x ${valueFor(seed, 0)}`, settled, `${hangs ? "hang-disk" : "wipe"} ${dead}`, "put y 2"),
    goal: { voters: 3, longestOutage: 1000, dead },
    hints: [hint(status, "Check each member's status."), ...(hangs ? learnerFirst : removalFirst)],
  };
}

function twoDisks(seed) {
  const [leader, second, survivor] = rotated(["n1", "n2", "n3"], seed);
  const [early, late] = ["a", "b"].map((key, number) => `put ${key} ${valueFor(seed, number)}`);
  const save = ["snapshot save backup.db", 1000];
  const isBackupOld = seed % 2 === 1;
  const past = isBackupOld ? [early, ...save, late] : [early, `isolate ${survivor}`, late, ...save];
  const forcing = [
    hint(`stop ${survivor}`, `Compare the revisions: ${survivor} has more than the backup. Stop it first.`, timeout),
    hint(`start ${survivor} --force-new-cluster`, "Start it with the flag that removes the others."),
    ...joining(leader, "One out of one is a quorum. Add the next machine as a learner.", 2000),
    ...joining(second, `Repeat for ${second}, once ${leader} has been connected for five seconds.`, 3500),
  ];
  const restores = [
    hint(`stop ${survivor}`, `Compare the revisions: the backup has more than ${survivor}. Stop the member.`, timeout),
    ...["n1", "n2", "n3"].map((name) => hint(restoring + name, `Restore ${name} from the backup, with a new token.`)),
    hint("start", "Start all three."),
  ];
  return {
    setup: ledBy(leader, ...past, [`wipe ${leader}`, `wipe ${second}`, "heal"]),
    goal: { voters: 3 },
    hints: [hint(status, "Check each member's status."), ...(isBackupOld ? forcing : restores)],
  };
}

function undo(seed) {
  const [deleted, other] = rotated(["pin", "tax", "fee"], seed);
  const changes = [1, 2, 3].slice(seed % 2).map((number) => `put ${deleted} ${valueFor(seed, number)}`);
  const values = { [deleted]: valueFor(seed, 3), [other]: valueFor(seed, 5) };
  const first = [`put ${deleted} ${valueFor(seed, 0)}`, `put ${other} ${valueFor(seed, 4)}`];
  return {
    setup: operatorSetup(
      first,
      "snapshot save backup.db",
      1000,
      changes,
      `del ${deleted}`,
      `put ${other} ${values[other]}`,
    ),
    goal: { voters: 3, values },
    hints: [
      hint("get *", "List the keys and compare them with the backup."),
      hint(
        `watch ${deleted} --rev=1`,
        "The backup may be out of date, but etcd keeps old revisions. Replay them with a watch.",
      ),
      hint(`put ${deleted} ${values[deleted]}`, "Put back the value from just before the deletion."),
    ],
  };
}

export const repairChallenges = [
  {
    name: "replace",
    title: "Replace a dead member",
    about: "A disk alert fires. Get back to three members without downtime.",
    task: "An alert warns that one more failure would cause an outage. Find out why, and get back to three healthy " +
      "voters. Replace what's broken; n4 is a spare machine. Writes must never stop for more than a second.",
    lesson: "A new voter can raise the quorum right away, but a learner doesn't.",
    commands: changing,
    vary: replace,
  },
  {
    name: "two-disks",
    title: "Every write times out",
    about: "The cluster is down. Recover three members without losing a write.",
    task: "Every write has timed out since a power failure. Find out what survived, and get back to three healthy " +
      "voters. Clients must never see an acknowledged write go missing.",
    lesson: "Always compare the survivor with the backup, because either one could be newer.",
    commands: [...changing, "stop ", "snapshot status backup.db", restoring],
    vary: twoDisks,
  },
  {
    name: "undo",
    title: "Undo a deletion",
    about: "An application is missing a setting. Recover its last value.",
    task: "After someone's cleanup, the shop reports “a setting is missing”. Find out which key was deleted and " +
      "restore its last value, without losing anything written since.",
    lesson: "A deleted key stays in the history until it's compacted.",
    commands: [status, "get *", "help get", "put ", "snapshot status backup.db", "stop", restoring, "start"],
    vary: undo,
  },
];
