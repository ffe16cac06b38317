// OperationsClaims.js: the claims and the initial cluster for the stories and challenges about operating etcd.
//
// As in Claims.js, a claim is a predicate on a scene, the cluster's state at one moment. These ones test what an
// operator cares about: membership, the machines' condition and backups. MachineAnimation.js adds those to the scene.
//
// READ NEXT  OperationsStories.js

/** @import { Condition } from "Types/SandboxData.js" */
/** @import { ClusterHealth, DisplayOptions } from "Types/Scene.js" */
/** @import { Action, Claim, PreparedSetup } from "Types/Story.js" */

/**
 * There's one cluster, and `working` of its `total` voters are working.
 * @param {number} working
 * @param {number} total
 * @returns {Claim}
 */
export function workingVoters(working, total) {
  return ({ clusters = [] }) =>
    clusters.length === 1 && clusters[0].working === working && clusters[0].voters === total;
}

/**
 * The clusters have exactly these members.
 * @param {string} expected As in "n1 n2 (n3) | n4". Parentheses mark a learner, and a bar separates clusters.
 * @returns {Claim}
 */
export function hasMembership(expected) {
  return ({ clusters = [] }) => clusters.map(formatMembers).join(" | ") === expected;
}

/** @param {ClusterHealth} cluster */
function formatMembers({ members }) {
  return members.map(({ name, isLearner }) => (isLearner ? `(${name})` : name)).join(" ");
}

/**
 * The member is down for this reason.
 * @param {string} name
 * @param {Condition} condition
 * @returns {Claim}
 */
export function hasCondition(name, condition) {
  return ({ members }) => members.some((member) => member.name === name && member.condition === condition);
}

/**
 * @param {string} name
 * @returns {Claim}
 */
export function diskHangs(name) {
  return ({ members }) => members.some((member) => member.name === name && member.diskFault === "hungDisk");
}

/**
 * The machines have this many different cluster IDs.
 * @param {number} expected
 * @returns {Claim}
 */
export function clusterIDCount(expected) {
  return ({ members }) => new Set(members.map(({ clusterID }) => clusterID)).size === expected;
}

/**
 * The first snapshot file is at this revision.
 * @param {number} revision
 * @returns {Claim}
 */
export function hasBackupAt(revision) {
  return ({ backups = [] }) => backups[0]?.revision === revision;
}

// MARK: - The initial cluster

/**
 * A command, a list of commands to run at the same time, or a number of milliseconds to add to the pause between two
 * commands. A negative number shortens the pause.
 * @typedef {string | string[] | number} ScriptItem
 */

/** When a script starts, and the default pause after each command, in milliseconds. */
const scriptStart = 1500;
const commandPause = 500;

/**
 * A pause that lets `member add` succeed. The leader must first have been connected to its peers for five seconds, and
 * `scriptStart` and one earlier command cover the rest of that time.
 */
export const waitForStablePeers = 3500;

/**
 * Returns a three-member cluster with etcd's own member IDs, in which n1 has been elected and `script` has run.
 * @param {ScriptItem[]} script
 * @returns {PreparedSetup}
 */
export function operatorSetup(...script) {
  /** @type {Action[]} */
  const actions = [[0, "timeout n1"]];
  let time = scriptStart;
  for (const item of script) {
    if (typeof item === "number") {
      time += item;
    } else {
      const commands = Array.isArray(item) ? item : [item];
      for (const command of commands) actions.push([time, command]);
      time += commandPause;
    }
  }
  return { members: 3, seed: 1, style: "operated", actions, start: time };
}

/**
 * Shows keys and roles, and hides the Raft internals that would distract an operator.
 * @type {DisplayOptions}
 */
export const operatorDisplay = {
  hiddenParts: ["terms", "timers", "logs"],
  minimizedLabels: ["", "commit", "still leader?", "yes", "would you?", "…", "entry"],
};
