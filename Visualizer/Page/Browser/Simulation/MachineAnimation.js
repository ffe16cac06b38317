// MachineAnimation.js: adds the operator's view of a cluster to an animation's scenes.
//
// A trace identifies members by ID, but an operator thinks in machines. When n1 is replaced or restored from a backup,
// it's still n1, although its member has a new ID. A machine whose member hasn't started isn't in the trace at all.
//
// So once operator commands are in use, the simulator also sends inventories, which list the machines, the clusters
// they form and the saved snapshot files. From then on, the latest inventory decides which members are in a scene, and
// the trace fills in their Raft state.
//
// READ NEXT  QuorumBar.js

import { DiskAnimation } from "DiskAnimation.js";

/** @import { ChapterFacts } from "ChapterFacts.js" */
/** @import { MemberFacts } from "ClusterAnimation.js" */
/** @import { EntryFact } from "Types/ReplayData.js" */
/** @import { ClusterHealthData, SandboxData, StoreData, StoredWrite } from "Types/SandboxData.js" */
/** @import { ClusterHealth, Inventory, Machine, Scene, SceneMember } from "Types/Scene.js" */

/** Operators often have to wait for several seconds, so idle time plays this much faster for them. */
const operatorSpeedup = 3;
/** Removed members stay on screen if the ring would otherwise have fewer than this. */
const minRingSize = 3;
/** Commands within this many milliseconds of a recovery command count as part of it, so they don't hide it. */
const recoveryWindow = 100;
/** Matches the commands that start a new cluster from old data. */
const recoveryPattern = /snapshot restore|--force/;

/**
 * The state of a member that has no trace yet, or has lost its disk.
 * @type {Omit<SceneMember, "name" | "keys">}
 */
const emptyState = { role: "down", term: -1, entries: [], history: [], timer: null, lease: false, isWriting: false };

export class MachineAnimation extends DiskAnimation {
  /** @type {Inventory[]} */
  inventories;

  /**
   * @param {ChapterFacts} chapter
   * @param {SandboxData} sandbox
   */
  constructor(chapter, sandbox) {
    super(chapter, sandbox.members.map(({ name }) => name), sandbox);
    this.inventories = sandbox.inventories.map(({ time, machines, clusters, backups }) => ({
      time,
      machines: machines.map((machine) => ({ ...machine, ...contentsOf(machine, sandbox.writes) })),
      clusters: clusters.map(countVoters),
      backups: backups.map((file) => ({ ...file, ...contentsOf(file, sandbox.writes) })),
    }));
  }

  /** The data for the Details dialog. */
  get replay() {
    return this.sandbox.replay;
  }

  /**
   * Adds the member's ID, which tells apart the members that have run on the same machine.
   * @override
   * @param {string} name
   * @param {MemberFacts} facts
   * @param {number} step
   */
  member(name, facts, step) {
    const { id } = this.sandbox.members[facts.roles[0].member];
    return { ...super.member(name, facts, step), id };
  }

  /**
   * Returns a log entry's label. Labels are looked up by term and index, which are no longer unique after a restore or
   * a start with a wiped disk. In that case, requests get a generic label rather than one that may be wrong.
   * @override
   * @param {EntryFact} entry
   */
  label(entry) {
    return this.sandbox.reusesIndexes && entry.type === "request" ? "entry" : super.label(entry);
  }

  /**
   * @override
   * @param {number} time
   * @param {number} seconds
   */
  advance(time, seconds, speedup = this.inventories.length > 0 ? operatorSpeedup : 1) {
    return super.advance(time, seconds, speedup);
  }

  /**
   * @override
   * @param {number} time
   * @returns {Scene}
   */
  scene(time) {
    const scene = super.scene(time);
    const inventory = this.inventories.findLast((candidate) => candidate.time <= time);
    if (!inventory) return scene;

    const { machines, clusters, backups } = inventory;
    const machinesWithDisks = machines.filter(({ condition }) => condition !== "diskLost");
    const hasMultipleClusters = new Set(machinesWithDisks.map(({ clusterID }) => clusterID)).size > 1;
    const members = this.arrangeInRing(machines.map((machine) => memberOn(machine, scene)));
    for (const member of members) member.hasMultipleClusters = hasMultipleClusters;

    const commands = this.sandbox.commands.filter((line) => line.time <= time);
    const recovery = commands.findLast((line) => recoveryPattern.test(line.text));
    if (!recovery) return { ...scene, members, clusters, backups };

    // Requests from before the recovery went to a cluster that no longer exists, so their results would mislead.
    const calls = scene.calls.filter((call) => call.time >= recovery.time);
    const isLatestCommand = commands[commands.length - 1].time - recovery.time <= recoveryWindow;
    return { ...scene, members, calls, clusters, backups, recoveryCommand: isLatestCommand && recovery.text };
  }

  /**
   * Orders the members so that they don't jump around the ring when one joins or leaves.
   * @param {SceneMember[]} members
   */
  arrangeInRing(members) {
    // When a ring grows from three to four, the new position opens up between the second and third members.
    if (members.length === 4) {
      const [first, second, third, added] = members;
      return [first, second, added, third];
    }

    // In a small ring, placeholders keep the positions of the original members that have left.
    const ring = [...members];
    for (const { name } of this.inventories[0].machines) {
      const hasLeft = !members.some((member) => member.name === name);
      if (hasLeft && ring.length < minRingSize) ring.push({ ...emptyState, name, condition: "removed", keys: [] });
    }
    return ring.sort((left, right) => (left.name < right.name ? -1 : 1));
  }
}

/**
 * Abbreviates a cluster ID for display.
 * @param {string} id
 */
export function shortID(id) {
  return id.slice(0, 4);
}

/**
 * Hides the members' state and their Raft messages. A repair challenge shows this until the user asks for their status.
 * @param {Scene} scene
 * @returns {Scene}
 */
export function concealMembers(scene) {
  return {
    ...scene,
    members: scene.members.map(({ name }) => ({ ...emptyState, name, role: "unknown", keys: [] })),
    packets: scene.packets.filter(({ message }) => !message),
    isConcealed: true,
  };
}

/**
 * Combines a machine with the Raft state of its current member.
 * @param {Machine} machine
 * @param {Scene} scene
 * @returns {SceneMember}
 */
function memberOn(machine, scene) {
  const { id, condition, clusterID } = machine;
  const isTraced = id !== "" && (condition === "" || condition === "removed");
  const tracedState = isTraced ? scene.members.find((member) => member.id === id) : undefined;
  const belongsToCluster = id !== "" && condition !== "diskLost";
  return { ...(tracedState ?? emptyState), ...machine, clusterLabel: belongsToCluster && shortID(clusterID) };
}

/**
 * Returns the writes in a database or snapshot file, and the live keys that result from them, sorted by key.
 * @param {StoreData} store
 * @param {StoredWrite[]} allWrites
 */
function contentsOf(store, allWrites) {
  // A restore can bump the revision with a write that has no key. It isn't user data, so we skip it.
  const writes = store.writes.map((index) => allWrites[index]).filter(({ key }) => key);

  // A key is live unless its latest write is a deletion, which has no value.
  const latestWrites = new Map(writes.map((write) => [write.key, write]));
  const keys = [...latestWrites.values()].filter((write) => "value" in write);
  keys.sort((left, right) => (left.key < right.key ? -1 : 1));
  return { writes, keys };
}

/**
 * Works out whether a cluster has a quorum, which is a majority of its voters. Learners don't vote.
 * @param {ClusterHealthData} health
 * @returns {ClusterHealth}
 */
function countVoters({ clusterID, members, upToDateLeader }) {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const working = voters.filter(({ isHealthy }) => isHealthy).length;
  const needed = Math.floor(voters.length / 2) + 1;
  return { clusterID, members, upToDateLeader, voters: voters.length, working, needed, hasQuorum: working >= needed };
}
