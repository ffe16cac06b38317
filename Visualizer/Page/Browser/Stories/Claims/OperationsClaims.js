// OperationsClaims.js: what a story or a challenge can say about the inventories of a scene (MachineAnimation.js), and the clusters
// that they begin with.
//
// READ NEXT  OperationsStories.js

const machine = (name, test) => ({ members }) => members.some((member) => member.name === name && test(member));

/** The one cluster has this many voters, and this many of them work. */
export const votes = (working, voters) => ({ clusters }) =>
  clusters.length === 1 && clusters[0].working === working && clusters[0].voters === voters;
/** The voters and learners of each cluster, as in "n1 n2 (n3) | n3". */
export const hasMembership = (text) => ({ clusters }) =>
  clusters.map(({ members }) => members.map(({ name, isLearner }) => (isLearner ? `(${name})` : name)).join(" ")).join(
    " | ",
  ) === text;
/** The condition is "notStarted", "restored", "diskLost" or "removed". */
export const hasCondition = (name, condition) => machine(name, (member) => member.condition === condition);
export const hangs = (name) => machine(name, ({ diskFault }) => diskFault === "hungDisk");
export const clusters = (number) => ({ members }) => new Set(members.map(({ cluster }) => cluster)).size === number;
export const saved = (number) => ({ files }) => files[0]?.revision === number;

/**
 * Three members with the IDs of etcd. n1 leads, and these lines were entered, half a second apart. A number changes
 * that pause by so many milliseconds, and the lines of a list are entered together.
 */
export function operatorSetup(...lines) {
  let time = 1500;
  const actions = [[0, "timeout n1"]];
  for (const line of lines) {
    if (typeof line !== "number") actions.push(...[line].flat().map((each) => [time, each]));
    time += typeof line === "number" ? line : 500;
  }
  return { members: 3, seed: 1, style: "operated", actions, start: time };
}

/** The leader adds a member only when it has been connected to the others for five seconds. */
export const settled = 3500;

/** An operator looks at keys and roles. Terms, timers and logs would distract. */
export const operatorDisplay = {
  hides: ["terms", "timers", "logs"],
  mutes: ["", "commit", "still leader?", "yes", "would you?", "…", "entry"],
};
