// RepairGrader.js: the verdict on a repair, from what the cluster has offered its clients.
//
// The judge gets the inventories of a run (Inventory.swift), and never the commands. A cluster SERVES while it has a leader
// that is up to date, and a majority of its voters work. Clients can then write, and they read the keys of that leader.
//
//     confirmed writes   only a later write may change a value that was served
//     outages            the times at which no cluster serves
//     the end            there is one cluster, and all its members work, vote, and have the data
//
// A GOAL adds what differs between challenges:
//
//     voters          how many there must be
//     longestOutage   in milliseconds; any length if it is left out
//     values          keys with the values that they must have at the end
//     dead            the machine whose first member must never vote again
//
// This is the last file of the page.

import { formatList } from "DiskChanges.js";

/** A leader needs a moment to apply an entry. No client would call that an outage. */
const unnoticed = 100;

const seconds = (time) => `${(time / 1000).toFixed(1)} s`;
const valueOf = (store, key) => store.keys.find((write) => write.key === key)?.value;
const contentOf = ({ keys }) => JSON.stringify(keys.map(({ key, value }) => [key, value]));
const machineOf = ({ machines }, name) => machines.find((machine) => machine.name === name);

/** The leaders of the clusters that serve. */
function sourcesOf(inventory) {
  return inventory.clusters.filter(({ source, hasMajority }) => source && hasMajority).map(({ source }) =>
    machineOf(inventory, source)
  );
}

/** Judges the time from `start` to `now`. The `state` is "solved", "failed" or "open", and `words` say why. */
export function gradeRepair(goal, allInventories, start, now) {
  const past = allInventories.filter(({ time }) => time < start);
  const inventories = [
    { ...past.at(-1), time: start },
    ...allInventories.filter(({ time }) => start <= time && time <= now),
  ];
  const served = [past.flatMap(sourcesOf).at(-1), ...inventories.flatMap(sourcesOf)];
  const outages = outagesOf(inventories, now);
  const failure = lostWrite(served) ?? longOutage(goal, outages) ?? revival(goal, inventories) ??
    lastCopy(goal, served, inventories.at(-1));
  if (failure) return { state: "failed", words: failure };
  const lack = outages.at(-1)?.isOpen ? "Clients cannot write." : lackOf(goal, served, inventories.at(-1));
  if (lack) return { state: "open", words: lack };
  const total = outages.reduce((sum, { length }) => sum + length, 0);
  const more = outages[0]?.since === inventories[0] ? "another " : "";
  const service = total > 0
    ? `Clients could not write for ${more}${seconds(total)}`
    : "Writes stayed available throughout";
  return { state: "solved", words: `${account(goal, inventories)}. ${service}, and no acknowledged write was lost.` };
}

function outagesOf(inventories, now) {
  const outages = [];
  let since = null;
  for (const inventory of inventories) {
    if (sourcesOf(inventory).length === 0) since ??= inventory;
    else if (since) {
      outages.push({ since, length: inventory.time - since.time });
      since = null;
    }
  }
  if (since) outages.push({ since, length: now - since.time, isOpen: true });
  return outages.filter(({ since, length }) => length > unnoticed || since === inventories[0]);
}

function lostWrite(served) {
  for (const [number, store] of served.slice(1).entries()) {
    const before = served[number];
    const isOverwritten = (key) => store.writes.some((write) => write.key === key && write.revision > before.revision);
    const lost = [...before.keys, ...store.keys].find(({ key }) =>
      valueOf(store, key) !== valueOf(before, key) && !isOverwritten(key)
    );
    if (!lost) continue;
    const write = before.keys.includes(lost) ? `\`${lost.key}=${lost.value}\`` : `The deletion of \`${lost.key}\``;
    return `${write} was acknowledged, but ${store.name} later served data that didn't include it.`;
  }
  return null;
}

function longOutage({ longestOutage = Infinity }, outages) {
  const outage = outages.find(({ length }) => length > longestOutage);
  if (!outage) return null;
  const { time, clusters: [clusterHealth] } = outage.since;
  let why = clusterHealth ? "the cluster had no leader" : "no member was running";
  if (clusterHealth && !clusterHealth.hasMajority) {
    why =
      `${clusterHealth.working} of ${clusterHealth.voters} voters were working, but ${clusterHealth.needed} were needed`;
  }
  return `From ${seconds(time)}, clients could not write for more than ${seconds(longestOutage)}: ${why}.`;
}

function revival({ dead }, inventories) {
  const works = ({ clusters }) =>
    clusters.some(({ members }) => members.some(({ name, works }) => name === dead && works));
  const isBack = (inventory) =>
    works(inventory) && machineOf(inventory, dead)?.id === machineOf(inventories[0], dead).id;
  return inventories.some(isBack)
    ? `${dead} came back as the same member. Its old disk cannot be trusted, so replace the member.`
    : null;
}

/** Unlike the other failures, this one ends if the reader still knows the value, and writes it. */
function lastCopy({ values = {} }, served, { machines, files }) {
  const kept = [...machines, ...files].flatMap(({ writes }) => writes);
  const unchanged = served[0].keys.filter(({ key, value }) => valueOf(served.at(-1), key) === value);
  const needed = [...Object.entries(values), ...unchanged.map(({ key, value }) => [key, value])];
  const gone = needed.find(([key, value]) => !kept.some((write) => write.key === key && write.value === value));
  return gone && `The last value of \`${gone[0]}\` is gone: no member has it in its history, and no backup has it.`;
}

function lackOf({ voters, values = {} }, served, inventory) {
  if (inventory.clusters.length !== 1) return `There are ${inventory.clusters.length} clusters.`;
  const [{ members, working }] = inventory.clusters;
  const absent = members.find(({ works, isLearner }) => !works || isLearner);
  if (absent) return `${absent.name} is a member, but isn't ${absent.works ? "a voter" : "working"}.`;
  if (working !== voters) return `The cluster should have ${voters} voters, but has ${working}.`;
  const hasValues = (store) => Object.entries(values).every(([key, value]) => valueOf(store, key) === value);
  if (!hasValues(served.at(-1))) return "A key is missing, or has the wrong value.";
  // A follower may be a few writes behind its leader.
  const contents = new Set(served.filter(hasValues).map(contentOf));
  const stranger = members.find(({ name }) => !contents.has(contentOf(machineOf(inventory, name))));
  return stranger && `${stranger.name} doesn't have the same data as its leader.`;
}

/** Where the data of each member have come from, and which values are back. */
function account({ values = {} }, inventories) {
  const [first] = inventories;
  const namesIn = ({ clusters }) => clusters[0].members.map(({ name }) => name);
  const originOf = (name) => {
    const { id } = machineOf(inventories.at(-1), name);
    const isRestored = ({ machines }) =>
      machines.some((machine) => machine.id === id && machine.condition === "restored");
    if (inventories.some(isRestored)) return "restored";
    return machineOf(first, name)?.id === id ? "kept" : "joined";
  };
  const names = namesIn(inventories.at(-1));
  const verbs = { kept: "kept the data", restored: "started from a snapshot file", joined: "joined and got a copy" };
  const clauses = Object.entries(verbs).map((
    [origin, verb],
  ) => [names.filter((name) => originOf(name) === origin), verb]);
  clauses.push([namesIn(first).filter((name) => !names.includes(name)), "left"]);
  const back = Object.keys(values).filter((key) =>
    first.machines.every((machine) => valueOf(machine, key) !== values[key])
  );
  clauses.push([back.map((key) => `\`${key}=${values[key]}\``), "came back"]);
  return clauses.filter(([subjects]) => subjects.length > 0).map(([subjects, verb]) =>
    `${formatList(subjects)} ${verb}`
  )
    .join("; ");
}
