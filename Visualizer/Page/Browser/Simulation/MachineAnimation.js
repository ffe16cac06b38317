// MachineAnimation.js: an animation in which an operator adds, removes and restores members.
//
// The trace knows members by their IDs, and a machine gets a new ID with each replacement. This animation calls each member
// by the name of its machine. Once there are inventories (Inventory.swift), a scene has the members that they list, and also:
//
//     clusters    for each cluster: its ID, its voters and learners, and which of them work
//     files      the saved snapshots
//     tool       the command that an operator has just typed on a machine, if any
//
// READ NEXT  QuorumBar.js

import { DiskAnimation } from "DiskAnimation.js";

/** A member that has no trace yet, or no disk. */
const blank = { role: "down", term: -1, entries: [], history: [], timer: null, lease: false, isWriting: false };

/** The beginning of a cluster's ID. */
export const shortID = (id) => id.slice(0, 4);

export class MachineAnimation extends DiskAnimation {
  constructor(chapter, sandbox) {
    super(chapter, sandbox.columns.map(({ name }) => name), sandbox);
    // The write that has raised the revision of a restored database has no key.
    const resolved = (store) =>
      withKeys(store, store.writes.map((number) => sandbox.writes[number]).filter(({ key }) => key));
    this.inventories = sandbox.inventories.map(({ time, machines, clusters, files }) => ({
      time,
      machines: machines.map(resolved),
      clusters: clusters.map(counted),
      files: files.map(resolved),
    }));
  }

  member(name, own, step) {
    return { ...super.member(name, own, step), id: this.sandbox.columns[own.roles[0].member].id };
  }

  /** After a restore, or a start with a wiped disk, a term and an index no longer name one entry. */
  label(entry) {
    return this.sandbox.reusesIndexes && entry.type === "request" ? "entry" : super.label(entry);
  }

  /** An operator often has to wait for seconds. */
  advance(time, seconds, speedup = this.sandbox.inventories.length > 0 ? 3 : 1) {
    return super.advance(time, seconds, speedup);
  }

  /**
   * Members should not jump around: a small ring keeps the places of those that have left, and a fourth member takes
   * the new place.
   */
  ringOrder({ machines }) {
    if (machines.length === 4) return [0, 1, 3, 2].map((number) => machines[number]);
    const gone = this.sandbox.inventories[0].machines.filter(({ name }) =>
      !machines.some((machine) => machine.name === name)
    )
      .map(({ name }) => ({ name, condition: "removed", keys: [] }));
    return [...machines, ...gone.slice(0, Math.max(0, 3 - machines.length))].sort((
      one,
      other,
    ) => (one.name < other.name ? -1 : 1));
  }

  scene(time) {
    const scene = super.scene(time);
    const inventory = this.inventories.findLast((each) => each.time <= time);
    if (!inventory) return scene;
    const hasMultipleClusters =
      new Set(inventory.machines.filter(({ condition }) => condition !== "diskLost").map(({ cluster }) => cluster))
        .size >
        1;
    const members = this.ringOrder(inventory).map((machine) => ({
      ...((machine.id && ["", "removed"].includes(machine.condition) &&
        scene.members.find(({ id }) => id === machine.id)) || blank),
      ...machine,
      clusterLabel: machine.id && machine.condition !== "diskLost" && shortID(machine.cluster),
      hasMultipleClusters,
    }));
    const typed = this.sandbox.lines.filter((line) => line.time <= time);
    const recoveryCommand = typed.findLast((line) => /snapshot restore|--force/.test(line.text));
    // What the client has heard before is about a cluster that no longer exists.
    const calls = scene.calls.filter((call) => !recoveryCommand || call.time >= recoveryCommand.time);
    const isNew = recoveryCommand && typed.at(-1).time - recoveryCommand.time <= 100;
    return {
      ...scene,
      members,
      calls,
      clusters: inventory.clusters,
      files: inventory.files,
      recoveryCommand: isNew && recoveryCommand.text,
    };
  }
}

/** A deletion is a write without a value. */
function withKeys(store, writes) {
  const newest = new Map(writes.map((write) => [write.key, write]));
  const keys = [...newest.values()].filter((write) => "value" in write);
  return { ...store, writes, keys: keys.sort((one, other) => (one.key < other.key ? -1 : 1)) };
}

/** The scene for an operator who has not yet asked the members how they are. */
export function concealMembers(scene) {
  const members = scene.members.map(({ name }) => ({ ...blank, name, role: "unknown", keys: [] }));
  return { ...scene, members, packets: scene.packets.filter(({ message }) => !message), isConcealed: true };
}

function counted({ cluster, members, source }) {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const [working, needed] = [voters.filter(({ works }) => works).length, Math.floor(voters.length / 2) + 1];
  return { cluster, members, source, voters: voters.length, working, needed, hasMajority: working >= needed };
}
