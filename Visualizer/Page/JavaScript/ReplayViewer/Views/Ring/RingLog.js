// RingLog.js: draws a member's Raft log as a row of cells on its card in the ring.
//
//     [camera] [crown] [x=1]  ...  [y=2]
//       1–7      8@3    9@3   +20   30@3
//
// Each entry has its term's color, with "index@term" underneath. It's dashed while it's only in memory, outlined once
// it's on disk, and filled once it's committed. A camera stands for a snapshot, and a crown for the empty entry that
// starts a leader's term. A story can use the same row to show the store's revisions instead.
//
// This is the last file in the replay page's reading order.

import { fill, reconcileChildren, set, svgElement } from "Elements.js";
import { icons, termColorClass, truncate } from "Symbols.js";

/** @import { Layout, MemberPlace } from "RingLayout.js" */
/** @import { EntryState, SceneEntry, SceneMember } from "Types/Scene.js" */

/**
 * @typedef {object} Cell
 * @property {number} index The log index or revision. For a snapshot or a gap, it's the last index covered.
 * @property {string} label The text inside the cell. If it's empty, the cell shows an icon.
 * @property {string} footer The text below the cell.
 * @property {string} [key] Identifies the cell between frames, if its footer doesn't.
 * @property {EntryState | "snapshot" | "gap"} state
 * @property {string} colorClass
 * @property {string} description For screen readers.
 */

// Measurements are in SVG units.
const cellBox = { top: 28, height: 36, spacing: 4, cornerRadius: 7, iconY: 20, footerY: 52 };
/** The room that the card's disk icon takes at one end of the row. */
const diskWidth = 24;
/** Where content next to the disk icon starts. */
export const diskIndent = diskWidth + cellBox.spacing;

const labelText = {
  maxUnwrappedLength: 5,
  maxLineLength: 7,
  lineHeight: 14,
  maxFontSize: 17,
  charactersPerEm: 1.62,
  /** The distance from the middle of a line to its baseline, in ems. */
  baseline: 0.34,
};
/** Matches the end of a label's first word, which splits "color=red" into "color" and "=red". */
const afterFirstWord = /(?<=^[^= ]+)(?:(?==)| )/;

const stateDescriptions = {
  fresh: "only in memory",
  stored: "on disk",
  committed: "committed",
  unsaved: "committed, but not on this disk",
};

/**
 * Returns the cells for a member's log, oldest first.
 * @param {SceneMember} member
 */
export function logCells({ entries, isPartial, lastIndex = 0, snapshot = 0 }) {
  if (isPartial && entries.length === 0 && lastIndex > 0) return [gapCell(1, lastIndex)];
  const cells = entries.map(entryCell);
  if (snapshot > 0) cells.unshift(snapshotCell(snapshot));

  // A Raft log has no holes, but the page only receives some of a busy cluster's entries. We mark the ones it skips, or
  // entry 9 next to entry 200 would look like data loss.
  return cells.flatMap((cell, position) => {
    const next = cells.at(position + 1);
    const firstMissing = cell.index + 1;
    const lastMissing = next ? next.index - 1 : lastIndex;
    return firstMissing <= lastMissing ? [cell, gapCell(firstMissing, lastMissing)] : [cell];
  });
}

/**
 * Returns the cells for a member's revisions. They borrow the entry styles: current values are filled, old ones pale.
 * @param {SceneMember} member
 * @returns {Cell[]}
 */
export function revisionCells({ history, keys }) {
  return history.map((write) => ({
    index: write.revision,
    label: `${write.key}=${write.value}`,
    footer: `rev ${write.revision}`,
    state: keys.includes(write) ? "committed" : "stored",
    colorClass: "hue2",
    description: `Revision ${write.revision}: ${write.key}=${write.value}`,
  }));
}

/**
 * @param {SceneEntry} entry
 * @returns {Cell}
 */
function entryCell({ index, term, label, state }) {
  return {
    index,
    label,
    footer: `${index}@${term}`,
    state,
    colorClass: termColorClass(term),
    description: `Entry ${index} of term ${term}: ${label || "empty"}, ${stateDescriptions[state]}`,
  };
}

/**
 * @param {number} index
 * @returns {Cell}
 */
function snapshotCell(index) {
  return {
    index,
    label: "",
    footer: `1–${index}`,
    state: "snapshot",
    colorClass: "hue-none",
    description: `A snapshot of the entries up to ${index}`,
  };
}

/**
 * @param {number} first
 * @param {number} last
 * @returns {Cell}
 */
function gapCell(first, last) {
  return {
    index: last,
    label: "",
    footer: `+${last - first + 1}`,
    key: `gap ${first} ${last}`,
    state: "gap",
    colorClass: "hue-none",
    description: first === last ? `Entry ${first} is not shown` : `Entries ${first} to ${last} are not shown`,
  };
}

/**
 * Shows as many of the newest cells as fit on the card.
 * @param {Element} row
 * @param {Cell[]} cells
 * @param {MemberPlace} place
 * @param {Layout} layout
 */
export function updateCells(row, cells, { isLeft }, { cardWidth, cellWidth }) {
  const stride = cellWidth + cellBox.spacing;
  const rowWidth = cardWidth - diskWidth;
  const visible = cells.slice(-Math.floor(rowWidth / stride));
  const left = isLeft ? rowWidth - visible.length * stride : diskIndent;
  reconcileChildren(row, visible, (cell) => cell.key ?? cell.footer, createCell, (node, cell, position) => {
    // Ring.css animates this property, so cells slide over when a new one arrives.
    node.style.translate = `${left + position * stride}px ${cellBox.top}px`;
    updateCell(node, cell, cellWidth);
  });
}

/** @param {Cell} cell */
function createCell({ footer }) {
  return svgElement(
    "g",
    {},
    svgElement("rect", { height: cellBox.height, rx: cellBox.cornerRadius }),
    svgElement("path", {}),
    svgElement("text", {}),
    svgElement("text", { class: "index", y: cellBox.footerY }, footer),
  );
}

/**
 * @param {Element} node
 * @param {Cell} cell
 * @param {number} width
 */
function updateCell(node, { index, label, state, colorClass, description }, width) {
  set(node, { class: `cell is-${state} ${colorClass}`, role: "img", "aria-label": description });
  if (state !== "gap") set(node, { "data-label": label, "data-index": index });

  const [box, icon, text, footer] = node.children;
  const iconPath = state === "snapshot" || state === "gap" ? icons[state] : icons.leader;
  set(box, { width });
  set(icon, { d: label === "" ? iconPath : "", transform: `translate(${width / 2} ${cellBox.iconY}) scale(.8)` });
  updateLabel(text, label, width);
  set(footer, { x: width / 2 });
}

/**
 * Centers a label in its cell. A long label wraps, with the key above the value, and the font shrinks to fit.
 * @param {Element} text
 * @param {string} label
 * @param {number} width
 */
function updateLabel(text, label, width) {
  const fullLines = label.length > labelText.maxUnwrappedLength ? label.split(afterFirstWord) : [label];
  const lines = fullLines.map((line) => truncate(line, labelText.maxLineLength));

  const longestLine = Math.max(1, ...lines.map((line) => line.length));
  const maxFontSize = lines.length > 1 ? labelText.lineHeight : labelText.maxFontSize;
  const fontSize = Math.min(maxFontSize, (labelText.charactersPerEm * width) / longestLine);
  set(text, { "font-size": fontSize });

  const centeredBaseline = cellBox.height / 2 + labelText.baseline * fontSize;
  const spans = lines.map((line, row) => {
    const y = centeredBaseline + labelText.lineHeight * (row - (lines.length - 1) / 2);
    return svgElement("tspan", { x: width / 2, y }, line);
  });
  fill(text, spans);
}
