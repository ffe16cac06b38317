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

/** @import { ChapterRows } from "ChapterRows.js" */
/** @import { MemberRows } from "ClusterAnimation.js" */
/** @import { EntryRow } from "Types/ReplayData.js" */
/** @import { ClusterHealthData, CommandLine, SandboxData, StoreData, StoredWrite } from "Types/SandboxData.js" */
/** @import { ClusterHealth, Inventory, Machine, Scene, SceneMember } from "Types/Scene.js" */

/** Removed members stay on screen if the ring would otherwise have fewer than this. */
const minRingSize = 3;
/** Commands within this many milliseconds of a recovery command count as part of it, so it stays on screen. */
const recoveryWindow = 100;
/** How many hex digits of a cluster ID we show. */
const shortIDLength = 4;
/** The views leave out a member's term if it has this value. */
const unknownTerm = -1;

export class MachineAnimation extends DiskAnimation {
  /** @type {Inventory[]} */
  inventories;

  /**
   * @param {ChapterRows} chapter
   * @param {SandboxData} sandbox
   */
  constructor(chapter, sandbox) {
    super(chapter, sandbox.members.map(({ name }) => name), sandbox);
    this.inventories = sandbox.inventories.map(({ time, machines, clusters, backups }) => ({
      time,
      machines: machines.map((machine) => ({ ...machine, ...contentsOf(machine, sandbox.writes) })),
      clusters: clusters.map(countVoters),
      backups: backups.map((backup) => ({ ...backup, ...contentsOf(backup, sandbox.writes) })),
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
   * @param {MemberRows} rows
   * @param {number} event
   */
  member(name, rows, event) {
    const memberIndex = rows.roles[0].member;
    const { id } = this.sandbox.members[memberIndex];
    return { ...super.member(name, rows, event), id };
  }

  /**
   * Returns a log entry's label. Labels are looked up by term and index, which are no longer unique after a restore or
   * a start with a wiped disk. In that case, requests get a generic label rather than one that may be wrong.
   * @override
   * @param {EntryRow} entry
   */
  label(entry) {
    return this.sandbox.reusesIndexes && entry.type === "request" ? "entry" : super.label(entry);
  }

  /**
   * Returns the cluster's state at `time`, with one member for each machine in the latest inventory.
   * @override
   * @param {number} time
   * @returns {Scene}
   */
  scene(time) {
    const scene = super.scene(time);
    const inventory = this.inventories.findLast((candidate) => candidate.time <= time);
    if (!inventory) return scene;

    // Partway through a restore, the machines belong to different clusters. The ring then shows each one's cluster ID.
    const { machines, clusters, backups } = inventory;
    const machinesWithDisks = machines.filter(({ condition }) => condition !== "diskLost");
    const hasMultipleClusters = new Set(machinesWithDisks.map(({ clusterID }) => clusterID)).size > 1;
    const members = this.arrangeInRing(machines.map((machine) => memberOnMachine(machine, scene)));
    for (const member of members) member.hasMultipleClusters = hasMultipleClusters;

    const pastCommands = this.sandbox.commands.filter((command) => command.time <= time);
    return withLatestRecovery({ ...scene, members, clusters, backups }, pastCommands);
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
      if (hasLeft && ring.length < minRingSize) ring.push({ ...blankMember(name), condition: "removed" });
    }
    return ring.sort((left, right) => (left.name < right.name ? -1 : 1));
  }
}

/**
 * Abbreviates a cluster ID for display.
 * @param {string} id
 */
export function shortID(id) {
  return id.slice(0, shortIDLength);
}

/**
 * Hides the members' state and their Raft messages. A repair challenge shows this until the user asks for their status.
 * @param {Scene} scene
 * @returns {Scene}
 */
export function concealMembers(scene) {
  return {
    ...scene,
    members: scene.members.map(({ name }) => ({ ...blankMember(name), role: "unknown" })),
    packets: scene.packets.filter(({ message }) => !message),
    isConcealed: true,
  };
}

/**
 * Adjusts a scene for the latest recovery, if there was one. A recovery creates a new cluster from old data, either by
 * restoring a backup or with `--force-new-cluster`.
 * @param {Scene} scene
 * @param {CommandLine[]} pastCommands
 * @returns {Scene}
 */
function withLatestRecovery(scene, pastCommands) {
  const recovery = pastCommands.findLast((command) => command.isRecovery);
  if (!recovery) return scene;

  // Requests from before the recovery went to a cluster that no longer exists, so their results would mislead.
  const calls = scene.calls.filter((call) => call.time >= recovery.time);

  // Show the recovery command until the user enters another one.
  const hasLaterCommand = pastCommands.some((command) => command.time > recovery.time + recoveryWindow);
  return hasLaterCommand ? { ...scene, calls } : { ...scene, calls, recoveryCommand: recovery.text };
}

/**
 * Returns a member that's down, and has no Raft state or data to show.
 * @param {string} name
 * @returns {SceneMember}
 */
function blankMember(name) {
  return {
    name,
    role: "down",
    term: unknownTerm,
    entries: [],
    keys: [],
    history: [],
    timer: null,
    lease: null,
    isWriting: false,
  };
}

/**
 * Combines a machine with the Raft state of its current member.
 * @param {Machine} machine
 * @param {Scene} scene
 * @returns {SceneMember}
 */
function memberOnMachine(machine, scene) {
  const { name, id, condition, clusterID } = machine;

  // A machine that has lost its disk has no Raft state, and no longer belongs to a cluster.
  if (condition === "diskLost") return { ...blankMember(name), ...machine };

  // A new or restored member hasn't run yet. If its ID is in the trace, that state belongs to a predecessor.
  const hasRun = condition !== "notStarted" && condition !== "restored";
  const tracedMember = hasRun ? scene.members.find((member) => member.id === id) : undefined;
  return { ...(tracedMember ?? blankMember(name)), ...machine, clusterLabel: shortID(clusterID) };
}

/**
 * Returns the writes in a database or snapshot file, and the live keys that result from them, sorted by key.
 * @param {StoreData} store
 * @param {StoredWrite[]} allWrites
 */
function contentsOf(store, allWrites) {
  // A restore can bump the revision with a write that has no key. It isn't user data, so we skip it.
  const writes = store.writes.map((index) => allWrites[index]).filter(({ key }) => key !== "");

  // A key is live unless its latest write is a deletion, which has no value.
  const latestWrites = new Map(writes.map((write) => [write.key, write]));
  const keys = [...latestWrites.values()].filter((write) => write.value !== undefined);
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
