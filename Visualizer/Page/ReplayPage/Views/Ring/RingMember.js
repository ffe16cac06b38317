// RingMember.js: one member in the ring: its circle with the election timer, and its card.
//
// Each term has a colour. The leader wears it, and so does every entry that it creates. A box of the log is dashed
// while the entry is only in memory, outlined when it is on disk, and filled when it is committed.
//
// This is the last file of the page.

import { fill, reconcileChildren, set, svgElement } from "Elements.js";

export function termColorClass(term) {
  return term > 1 ? `hue${(term - 2) % 4}` : "hue-none";
}

export function truncate(text, letters) {
  const all = [...text];
  return all.length > letters ? `${all.slice(0, letters - 1).join("")}…` : text;
}

export function createMember() {
  return svgElement(
    "g",
    {},
    svgElement(
      "g",
      { class: "badge" },
      svgElement("circle", { class: "track" }),
      svgElement("circle", { class: "timer", pathLength: 1, transform: "rotate(-90)" }),
      svgElement("circle", { class: "body" }),
      svgElement("path", { class: "emblem" }),
      svgElement("text", { class: "called" }),
    ),
    svgElement(
      "g",
      { class: "card" },
      svgElement("text", { class: "status", y: 14, "aria-hidden": true }),
      svgElement(
        "g",
        { class: "disk" },
        svgElement("path", { d: "M0 4c0-5.3 18-5.3 18 0v16c0 5.3-18 5.3-18 0z" }),
        svgElement("path", { d: "M0 4c0 5.3 18 5.3 18 0M0 12c0 5.3 18 5.3 18 0" }),
      ),
      svgElement("g", { class: "cells", role: "group" }),
      svgElement("text", { class: "data", y: 102, "aria-hidden": true }),
    ),
  );
}

export const faultLabels = { cutLinks: "links cut", slowDisk: "slow disk", hungDisk: "disk hangs" };

const conditionLabels = { notStarted: "not started", restored: "restored", diskLost: "disk lost", removed: "removed" };

export const icons = {
  leader: "M-10 5l-2-11 7 5 5-8 5 8 7-5-2 11z",
  down: "M-5-6l10 10m0-10l-10 10",
  paused: "M-4-7v11m8-11v11",
  gap: "M-12-2h0M0-2h0M12-2h0",
  snapshot: "M-14-10h7l3-4h8l3 4h7v19h-28zM0-7a6 6 0 0 0 0 12a6 6 0 0 0 0-12",
};

/** It is down because an operator wants that, and not by a fault. */
const isWaiting = ({ condition }) => ["notStarted", "restored", "removed"].includes(condition);

export function updateMember(node, member, place, layout, display) {
  const { radius } = layout;
  const [badge, card] = node.children;
  const [track, timer, body, emblem, name] = badge.children;
  const hasTimer = member.timer !== null && !display.hides.includes("timers");
  set(timer, {
    r: radius + 8,
    "stroke-dasharray": `${hasTimer ? member.timer.toFixed(3) : 0} 1`,
    visibility: hasTimer && member.timer > 0 ? "visible" : "hidden",
  });
  set(track, { r: radius + 8, visibility: hasTimer ? "visible" : "hidden" });
  // The timer moves in every frame, and all the rest seldom.
  const state = JSON.stringify([
    { ...member, timer: 0, countdown: 0, lease: member.lease && Math.ceil(member.lease / 100) },
    place,
    layout.cardWidth,
    display,
  ]);
  if (node.state === state) return;
  node.state = state;
  const role = display.hides.includes("roles") && member.role !== "down" ? "alone" : member.role;
  const classes = [
    role,
    termColorClass(member.term),
    member.isWriting && "writing",
    member.diskFault && "faulty",
    member.isUnrecorded && "unrecorded",
    isWaiting(member) && "waiting",
  ];
  set(node, {
    class: `member ${classes.filter(Boolean).map((word) => (word.startsWith("hue") ? word : `is-${word}`)).join(" ")}`,
    "data-name": member.name,
  });
  set(badge, { transform: `translate(${place.x} ${place.y})`, "aria-label": spoken(member) });
  set(body, { r: radius });
  set(emblem, {
    d: (!isWaiting(member) && icons[role]) || "",
    transform: `translate(0 ${-radius * 0.42}) scale(${radius / 46})`,
  });
  set(name, {
    y: radius * (icons[role] && !isWaiting(member) ? 0.36 : 0.2),
    "font-size": radius * Math.min(0.58, 2.6 / Math.min(9, member.name.length)),
  }, truncate(member.name, 9));
  updateCard(card, member, place, layout, display);
}

function updateCard(card, member, place, layout, display) {
  const { hides, showsRevisions } = display;
  const { cardWidth } = layout;
  const [status, disk, cells, data] = card.children;
  const hasLog = !hides.includes("logs");
  // Without a log, the card is shorter. If it shows terms, the disk has the vote instead.
  const hasVote = !hasLog && !hides.includes("terms");
  // A card on the left ends at its member. One below its member is centred, unless it has a disk.
  const edge = place.cardY > place.y && !hasLog && !hasVote
    ? { x: place.x - place.cardX, "text-anchor": "middle" }
    : { x: place.isLeft ? cardWidth : 0, "text-anchor": place.isLeft ? "end" : "start" };
  let shift = hasVote || member.keys.length > 0 ? 22 : 44;
  if (hides.includes("roles")) shift = 14;
  if (hasLog || place.cardY > place.y) shift = 0;
  set(card, { transform: `translate(${place.cardX} ${place.cardY + shift})` });
  set(status, edge);
  fill(
    status,
    !hides.includes("roles") &&
      svgElement("tspan", { class: "part" }, member.condition ? conditionLabels[member.condition] : member.role),
    remarks(member, hides, cardWidth < 300),
  );
  set(disk, {
    transform: `translate(${place.isLeft ? cardWidth - 18 : 0} 35)`,
    visibility: hasLog || hasVote ? "visible" : "hidden",
  });
  set(cells, { "aria-label": `${showsRevisions ? "Revisions" : "Log"} of ${member.name}`, "aria-hidden": !hasLog });
  updateCells(cells, hasLog ? boxes(member, showsRevisions) : [], place, layout);
  if (hasVote) {
    set(data, { ...edge, x: edge.x + (place.isLeft ? -28 : 28), y: 53, class: "data" });
    return fill(data, svgElement("tspan", { class: "aside" }, member.vote ? `voted for ${member.vote}` : "no vote"));
  }
  const note = member.lease !== false
    ? `lease ${(Math.ceil(member.lease / 100) / 10).toFixed(1)} s`
    : remark(member, display);
  const keys = truncate(
    member.keys.map(({ key, value }) => `${key}=${value}`).join(" "),
    Math.max(7, Math.floor((cardWidth - (hasLog ? 7.5 * note.length : 0)) / 11)),
  );
  const afterKeys = hasLog ? { dx: 10 } : { x: edge.x, dy: 28 };
  set(data, { ...edge, y: hasLog ? 104 : 46, class: hasLog ? "data" : "data large" });
  fill(
    data,
    svgElement("tspan", { class: "pairs" }, keys),
    note && svgElement("tspan", { class: "aside", ...(keys && afterKeys) }, note),
  );
}

/** A member names its cluster if that could be another one than its neighbour's. */
function remark({ clusterLabel, hasMultipleClusters, revision }, { showsClusters, showsRevisions }) {
  if (clusterLabel && (hasMultipleClusters || showsClusters)) return `cluster ${clusterLabel}`;
  return showsRevisions && revision > 0 ? `revision ${revision}` : "";
}

/** The entries of the log, or else the revisions of the store. Those that a later one has replaced are pale. */
function boxes({ entries, lastIndex, isPartial, snapshot, history, keys }, showsRevisions) {
  const states = {
    fresh: "only in memory",
    stored: "on disk",
    committed: "committed",
    unsaved: "committed, but not on this disk",
  };
  const box = ({ index, term, label, state }) => ({
    index,
    label,
    state,
    below: `${term}/${index}`,
    colour: termColorClass(term),
    words: `Entry ${index} of term ${term}: ${label || "empty"}, ${states[state]}`,
  });
  const base = {
    index: snapshot,
    label: "",
    state: "snapshot",
    below: `1–${snapshot}`,
    colour: "hue-none",
    words: `A snapshot of the entries up to ${snapshot}`,
  };
  if (!showsRevisions) {
    if (isPartial && entries.length === 0 && lastIndex > 0) return [gap(1, lastIndex)];
    return withGaps([...(snapshot > 0 ? [base] : []), ...entries.map(box)], lastIndex);
  }
  return history.map((version) => ({
    index: version.revision,
    label: `${version.key}=${version.value}`,
    below: `rev ${version.revision}`,
    colour: "hue2",
    state: keys.includes(version) ? "committed" : "stored",
    words: `Revision ${version.revision}: ${version.key}=${version.value}`,
  }));
}

/**
 * A Raft log has no holes, but the page only receives some of a busy cluster's entries. We mark the ones it skips, or
 * entry 9 next to entry 200 would look like data loss.
 */
function withGaps(known, lastIndex) {
  return known.flatMap((box, position) => {
    const first = box.index + 1;
    const last = position + 1 < known.length ? known[position + 1].index - 1 : lastIndex;
    return first <= last ? [box, gap(first, last)] : [box];
  });
}

function gap(first, last) {
  return {
    key: `gap ${first} ${last}`,
    label: "",
    state: "gap",
    below: `+${last - first + 1}`,
    colour: "hue-none",
    words: first === last ? `Entry ${first} is not shown` : `Entries ${first} to ${last} are not shown`,
  };
}

/**
 * As many of the newest boxes as fit. The empty entry with which a leader begins its term has a crown, and a snapshot a
 * camera.
 */
function updateCells(cells, all, { isLeft }, { cardWidth, cellWidth: width }) {
  const shown = all.slice(-Math.floor((cardWidth - 24) / (width + 4)));
  const left = isLeft ? cardWidth - 24 - shown.length * (width + 4) : 28;
  const create = ({ below }) =>
    svgElement(
      "g",
      {},
      svgElement("rect", { height: 36, rx: 7 }),
      svgElement("path", {}),
      svgElement("text", {}),
      svgElement("text", { class: "index", y: 52 }, below),
    );
  reconcileChildren(
    cells,
    shown,
    ({ key, below }) => key ?? below,
    create,
    (node, { index, label, state, colour, words }, number) => {
      const [box, crown, text, below] = node.children;
      // A long label has the key above the value.
      const lines = (label.length > 5 ? label.split(/(?<=^[^= ]+)(?:(?==)| )/) : [label]).map((line) =>
        truncate(line, 7)
      );
      const size = Math.min(
        lines.length > 1 ? 14 : 17,
        (1.62 * width) / Math.max(1, ...lines.map((line) => line.length)),
      );
      node.style.translate = `${left + number * (width + 4)}px 28px`;
      set(node, { class: `cell is-${state} ${colour}`, role: "img", "aria-label": words });
      if (state !== "gap") set(node, { "data-label": label, "data-index": index });
      set(box, { width });
      set(crown, {
        d: label === "" ? icons[state] ?? icons.leader : "",
        transform: `translate(${width / 2} 20) scale(.8)`,
      });
      set(text, { "font-size": size });
      fill(
        text,
        lines.map((line, row) =>
          svgElement("tspan", { x: width / 2, y: 18 + 0.34 * size + 14 * (row - (lines.length - 1) / 2) }, line)
        ),
      );
      set(below, { x: width / 2 });
    },
  );
}

function remarks(member, hides, isTight) {
  const isElecting = member.role === "follower" && member.vote &&
    (member.entries.length > 0 ? member.entries.at(-1).term !== member.term : !member.snapshot);
  const fault = [member.diskFault && faultLabels[member.diskFault], member.delay && `+${member.delay} ms`].filter(
    Boolean,
  ).join(", ");
  const extra = member.isUnrecorded
    ? "not recorded"
    : fault || (isElecting && !hides.includes("logs") && `voted ${member.vote}`);
  const term = !hides.includes("terms") && member.term >= 0 && !(isTight && extra) &&
    svgElement("tspan", { class: "term", dx: 8 }, `term ${member.term}`);
  return [term, extra && svgElement("tspan", { class: fault ? "alarm" : "aside", dx: 8 }, extra)];
}

function spoken({ name, role, term, entries, keys, diskFault, condition }) {
  if (condition) return `${name}: ${conditionLabels[condition]}`;
  const committed = entries.filter((entry) => entry.state === "committed").length;
  const data = keys.slice(0, 5).map(({ key, value }) => `, ${key} is ${value}`).join("");
  return `${name}: ${role} in term ${term}, ${committed} of ${entries.length} entries committed${data}${
    diskFault ? `, ${faultLabels[diskFault]}` : ""
  }`;
}
