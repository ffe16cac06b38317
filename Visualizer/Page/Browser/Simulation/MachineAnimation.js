// MachineAnimation.js: a film in which an operator adds, removes and restores members.
//
// The trace knows members by their IDs, and a machine gets a new ID with each replacement. This film calls each member
// by the name of its machine. Once there are surveys (Survey.swift), a scene has the members that they list, and also:
//
//     tallies    for each cluster: its ID, its voters and learners, and which of them work
//     files      the saved snapshots
//     tool       the command that an operator has just typed on a machine, if any
//
// READ NEXT  QuorumBar.js

import { FilmWithDisk } from "DiskAnimation.js";

/** A member that has no trace yet, or no disk. */
const blank = { role: "down", term: -1, entries: [], history: [], timer: null, lease: false, isWriting: false };

/** The beginning of a cluster's ID. */
export const short = (id) => id.slice(0, 4);

export class FilmOfMachines extends FilmWithDisk {
  constructor(chapter, sandbox) {
    super(chapter, sandbox.columns.map(({ name }) => name), sandbox);
    // The write that has raised the revision of a restored database has no key.
    const resolved = (store) =>
      withKeys(store, store.writes.map((number) => sandbox.writes[number]).filter(({ key }) => key));
    this.surveys = sandbox.surveys.map(({ time, machines, tallies, files }) => ({
      time,
      machines: machines.map(resolved),
      tallies: tallies.map(counted),
      files: files.map(resolved),
    }));
  }

  member(name, own, step) {
    return { ...super.member(name, own, step), id: this.sandbox.columns[own.roles[0].member].id };
  }

  /** After a restore, or a start with a wiped disk, a term and an index no longer name one entry. */
  label(entry) {
    return this.sandbox.reusesIndexes && !["empty", "conf"].includes(entry.command) ? "entry" : super.label(entry);
  }

  /** An operator often has to wait for seconds. */
  advance(time, seconds, hurry = this.sandbox.surveys.length > 0 ? 3 : 1) {
    return super.advance(time, seconds, hurry);
  }

  /**
   * Members should not jump around: a small ring keeps the places of those that have left, and a fourth member takes
   * the new place.
   */
  seating({ machines }) {
    if (machines.length === 4) return [0, 1, 3, 2].map((number) => machines[number]);
    const gone = this.sandbox.surveys[0].machines.filter(({ name }) =>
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
    const survey = this.surveys.findLast((each) => each.time <= time);
    if (!survey) return scene;
    const isAmongStrangers =
      new Set(survey.machines.filter(({ condition }) => condition !== "disk lost").map(({ cluster }) => cluster)).size >
        1;
    const members = this.seating(survey).map((machine) => ({
      ...((machine.id && ["", "removed"].includes(machine.condition) &&
        scene.members.find(({ id }) => id === machine.id)) || blank),
      ...machine,
      home: machine.id && machine.condition !== "disk lost" && short(machine.cluster),
      isAmongStrangers,
    }));
    const typed = this.sandbox.lines.filter((line) => line.time <= time);
    const tool = typed.findLast((line) => /snapshot restore|--force/.test(line.text));
    // What the client has heard before is about a cluster that no longer exists.
    const calls = scene.calls.filter((call) => !tool || call.time >= tool.time);
    const isNew = tool && typed.at(-1).time - tool.time <= 100;
    return {
      ...scene,
      members,
      calls,
      tallies: survey.tallies,
      files: survey.files,
      tool: isNew && tool.text,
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
export function veiled(scene) {
  const members = scene.members.map(({ name }) => ({ ...blank, name, role: "unknown", keys: [] }));
  return { ...scene, members, flights: scene.flights.filter(({ message }) => !message), isVeiled: true };
}

function counted({ cluster, seats, source }) {
  const voters = seats.filter(({ isLearner }) => !isLearner);
  const [working, needed] = [voters.filter(({ works }) => works).length, Math.floor(voters.length / 2) + 1];
  return { cluster, seats, source, voters: voters.length, working, needed, hasMajority: working >= needed };
}
