// RepairGrader.js: decides whether the user has solved a repair challenge.
//
// There are many ways to repair a cluster, so the grader ignores the commands and looks at their effects. Its input is
// a series of inventories (Inventory.swift), each of which lists the machines, clusters and backups at one moment.
//
// A cluster is serving if it has an up-to-date leader and a quorum of working voters. Clients can then write, and their
// reads return that leader's data. Any time when no cluster is serving is an outage. The verdict is one of these:
//
//     failed   An acknowledged write was lost, an outage lasted too long, a member with an untrustworthy disk came
//              back, or the last copy of a value was destroyed.
//     solved   There's exactly one cluster, it's serving, and all its members work, vote and have the right data.
//     open     Neither is true yet.
//
// Each challenge's `Goal` (Story.js) supplies the specifics, such as the number of voters. Times are in milliseconds.
//
// This is the last file in the page's reading order.

import { formatList } from "DiskChanges.js";
import { required } from "Elements.js";

/** @import { Inventory, Store } from "Types/Scene.js" */
/** @import { Goal, Verdict } from "Types/Story.js" */

/**
 * A period when no cluster is serving. `onset` is its first inventory.
 * @typedef {{ onset: Inventory, duration: number, isOngoing: boolean }} Outage
 */

/** A leader is briefly out of date until it applies a new entry, so gaps up to this long don't count as outages. */
const longestIgnoredGap = 100;

/**
 * Grades the period from `start`, when the user took over, to `now`.
 * @param {Goal} goal
 * @param {Inventory[]} allInventories Must show a serving cluster at some point before `start`.
 * @param {number} start
 * @param {number} now
 * @returns {Verdict}
 */
export function gradeRepair(goal, allInventories, start, now) {
  // An inventory is only taken when something changes, so the last one before `start` is the initial state.
  const earlier = allInventories.filter(({ time }) => time < start);
  const initial = { ...required(earlier.at(-1)), time: start };
  const inventories = [initial, ...allInventories.filter(({ time }) => start <= time && time <= now)];
  const current = required(inventories.at(-1));

  // List each version of the data that clients could read, beginning with the last one before the user took over.
  const lastServedEarlier = required(earlier.flatMap(servingLeaders).at(-1));
  const served = [lastServedEarlier, ...inventories.flatMap(servingLeaders)];
  const outages = findOutages(inventories, now);

  // Each check returns an explanation, or null if it finds nothing wrong.
  const failure = checkForLostWrite(served) ??
    checkForLongOutage(goal, outages) ??
    checkForRevivedMember(goal, inventories) ??
    checkForDestroyedValue(goal, served, current);
  if (failure) return { state: "failed", text: failure };

  if (outages.at(-1)?.isOngoing) return { state: "open", text: "Clients cannot write." };
  const remainingWork = checkMembership(goal, current) ?? checkData(goal, served, current);
  if (remainingWork) return { state: "open", text: remainingWork };

  const repair = describeRepair(goal, inventories);
  const downtime = describeDowntime(outages, initial);
  return { state: "solved", text: `${repair}. ${downtime}, and no acknowledged write was lost.` };
}

/**
 * Returns the leader of each serving cluster. A split brain has more than one.
 * @param {Inventory} inventory
 */
function servingLeaders(inventory) {
  const serving = inventory.clusters.filter(({ upToDateLeader, hasQuorum }) => upToDateLeader && hasQuorum);
  return serving.map(({ upToDateLeader }) => required(findMachine(inventory, upToDateLeader)));
}

/**
 * Returns the outages in order. One that was already under way when the user took over counts however short it is.
 * @param {Inventory[]} inventories
 * @param {number} now
 * @returns {Outage[]}
 */
function findOutages(inventories, now) {
  const outages = [];
  let onset = null;
  for (const inventory of inventories) {
    if (servingLeaders(inventory).length === 0) {
      onset ??= inventory;
    } else if (onset) {
      outages.push({ onset, duration: inventory.time - onset.time, isOngoing: false });
      onset = null;
    }
  }
  if (onset) outages.push({ onset, duration: now - onset.time, isOngoing: true });
  return outages.filter((outage) => outage.duration > longestIgnoredGap || outage.onset === inventories[0]);
}

// MARK: - Failures

/**
 * Compares each version of the served data with the one before it. A key may only change through a write with a newer
 * revision. Any other change means that the data was rolled back.
 * @param {Store[]} served
 */
function checkForLostWrite(served) {
  for (let index = 1; index < served.length; index++) {
    const before = served[index - 1];
    const after = served[index];
    for (const { key, value } of [...before.keys, ...after.keys]) {
      if (valueOf(after, key) === valueOf(before, key)) continue;
      if (after.writes.some((write) => write.key === key && write.revision > before.revision)) continue;

      // If a key has reappeared, the write that was lost is its deletion.
      const hasReappeared = valueOf(before, key) === undefined;
      const lostWrite = hasReappeared ? `The deletion of \`${key}\`` : `\`${key}=${value}\``;
      return `${lostWrite} was acknowledged, but ${after.name} later served data that didn't include it.`;
    }
  }
  return null;
}

/**
 * @param {Goal} goal
 * @param {Outage[]} outages
 */
function checkForLongOutage({ longestOutage = Infinity }, outages) {
  const outage = outages.find(({ duration }) => duration > longestOutage);
  if (!outage) return null;
  const start = inSeconds(outage.onset.time);
  return `From ${start}, clients could not write for more than ${inSeconds(longestOutage)}: ${describeCause(outage)}.`;
}

/**
 * Checks that the goal's dead machine never works again under its old member ID. It may join as a new member.
 * @param {Goal} goal
 * @param {Inventory[]} inventories
 */
function checkForRevivedMember({ dead }, inventories) {
  if (!dead) return null;
  const originalID = findMachine(inventories[0], dead)?.id;
  for (const inventory of inventories) {
    const members = inventory.clusters.flatMap((cluster) => cluster.members);
    const isWorking = members.some(({ name, isHealthy }) => name === dead && isHealthy);
    if (isWorking && findMachine(inventory, dead)?.id === originalID) {
      return `${dead} came back as the same member. Its old disk cannot be trusted, so replace the member.`;
    }
  }
  return null;
}

/**
 * Checks that every value we still need is in some member's history or in a backup. Unlike the other failures, this
 * one can be undone, if the user remembers the value and writes it again.
 * @param {Goal} goal
 * @param {Store[]} served
 * @param {Inventory} current
 */
function checkForDestroyedValue({ values = {} }, served, { machines, backups }) {
  // We need the goal's values, and the original ones that clients haven't changed since.
  const latest = required(served.at(-1));
  const goalValues = Object.entries(values).map(([key, value]) => ({ key, value }));
  const unchangedValues = served[0].keys.filter(({ key, value }) => valueOf(latest, key) === value);

  const survivingWrites = [...machines, ...backups].flatMap(({ writes }) => writes);
  for (const { key, value } of [...goalValues, ...unchangedValues]) {
    if (!survivingWrites.some((write) => write.key === key && write.value === value)) {
      return `The last value of \`${key}\` is gone: no member has it in its history, and no backup has it.`;
    }
  }
  return null;
}

// MARK: - Remaining work

/**
 * Checks that there's one cluster of the right size, and that all its members are working voters.
 * @param {Goal} goal
 * @param {Inventory} current
 */
function checkMembership({ voters }, { clusters }) {
  if (clusters.length !== 1) return `There are ${clusters.length} clusters.`;
  const { members, working } = clusters[0];
  for (const { name, isHealthy, isLearner } of members) {
    if (!isHealthy) return `${name} is a member, but isn't working.`;
    if (isLearner) return `${name} is a member, but isn't a voter.`;
  }
  if (working !== voters) return `The cluster should have ${voters} voters, but has ${working}.`;
  return null;
}

/**
 * Checks that the cluster serves the goal's values, and that every member agrees with the leader.
 * @param {Goal} goal
 * @param {Store[]} served
 * @param {Inventory} current
 */
function checkData({ values = {} }, served, current) {
  /** @param {Store} store */
  const hasGoalValues = (store) => Object.entries(values).every(([key, value]) => valueOf(store, key) === value);
  if (!hasGoalValues(required(served.at(-1)))) return "A key is missing, or has the wrong value.";

  // A follower may be a few writes behind its leader, so accept any version that was served and meets the goal.
  const acceptable = new Set(served.filter(hasGoalValues).map(fingerprint));
  for (const name of memberNames(current)) {
    const machine = required(findMachine(current, name));
    if (!acceptable.has(fingerprint(machine))) return `${name} doesn't have the same data as its leader.`;
  }
  return null;
}

// MARK: - Explanations

/**
 * Summarizes where each member's data came from, which members left, and which values were recovered.
 * @param {Goal} goal
 * @param {Inventory[]} inventories
 */
function describeRepair({ values = {} }, inventories) {
  const initial = inventories[0];
  const members = memberNames(required(inventories.at(-1)));
  const { kept = [], restored = [], joined = [] } = Object.groupBy(members, (name) => dataOrigin(name, inventories));
  const removed = memberNames(initial).filter((name) => !members.includes(name));
  const recovered = Object.entries(values)
    .filter(([key, value]) => initial.machines.every((machine) => valueOf(machine, key) !== value))
    .map(([key, value]) => `\`${key}=${value}\``);

  const clauses = [];
  if (kept.length > 0) clauses.push(`${formatList(kept)} kept the data`);
  if (restored.length > 0) clauses.push(`${formatList(restored)} started from a snapshot file`);
  if (joined.length > 0) clauses.push(`${formatList(joined)} joined and got a copy`);
  if (removed.length > 0) clauses.push(`${formatList(removed)} left`);
  if (recovered.length > 0) clauses.push(`${formatList(recovered)} came back`);
  return clauses.join("; ");
}

/**
 * Works out how a current member got its data, by tracing its member ID through the inventories.
 * @param {string} name
 * @param {Inventory[]} inventories
 */
function dataOrigin(name, inventories) {
  const current = required(inventories.at(-1));
  const { id } = required(findMachine(current, name));
  for (const { machines } of inventories) {
    if (machines.some((machine) => machine.id === id && machine.condition === "restored")) return "restored";
  }
  return findMachine(inventories[0], name)?.id === id ? "kept" : "joined";
}

/**
 * @param {Outage[]} outages
 * @param {Inventory} initial
 */
function describeDowntime(outages, initial) {
  const total = outages.reduce((sum, { duration }) => sum + duration, 0);
  if (total === 0) return "Writes stayed available throughout";
  const wasAlreadyDown = outages[0].onset === initial;
  return `Clients could not write for ${wasAlreadyDown ? "another " : ""}${inSeconds(total)}`;
}

/** @param {Outage} outage */
function describeCause({ onset }) {
  if (onset.clusters.length === 0) return "no member was running";
  const { hasQuorum, working, voters, needed } = onset.clusters[0];
  if (hasQuorum) return "the cluster had no leader";
  return `${working} of ${voters} voters were working, but ${needed} were needed`;
}

/** @param {number} milliseconds */
function inSeconds(milliseconds) {
  return `${(milliseconds / 1000).toFixed(1)} s`;
}

// MARK: - Lookups

/**
 * @param {Inventory} inventory
 * @param {string} name
 */
function findMachine({ machines }, name) {
  return machines.find((machine) => machine.name === name);
}

/** @param {Inventory} inventory Must have exactly one cluster. */
function memberNames({ clusters }) {
  return clusters[0].members.map(({ name }) => name);
}

/**
 * Returns a key's current value, or undefined if it doesn't exist.
 * @param {Store} store
 * @param {string} key
 */
function valueOf(store, key) {
  return store.keys.find((write) => write.key === key)?.value;
}

/**
 * Returns a string that's the same for all stores with the same keys and values, whatever their revisions.
 * @param {Store} store
 */
function fingerprint({ keys }) {
  return JSON.stringify(keys.map(({ key, value }) => [key, value]));
}
