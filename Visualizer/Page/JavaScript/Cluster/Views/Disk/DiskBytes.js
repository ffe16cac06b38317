// DiskBytes.js: the disk view's annotated hex dump of one piece, which is a WAL record or a database page.
//
// The simulator has already split the piece into fields. We draw a tile for each, with its bytes, name and decoded
// value, and the user can click a byte to select it for corruption.
//
// A leaf page can have over a hundred fields, so we fold them into groups: the page header, and one group for each
// bucket (a named table in the database) or revision. Only one is open, usually the one that just changed.
//
// READ NEXT  DiskClaims.js

import { isRevisionField, nameOf, panel, range } from "DiskParts.js";
import { counted, element } from "Elements.js";

/** @import { Child } from "Elements.js" */
/** @import { Field, PieceData } from "Types/SandboxData.js" */
/** @import { Disk, DiskPage, Piece } from "Types/Scene.js" */

/**
 * The selected byte's offset in the file, or null for none, and the function that selects another.
 * @typedef {{ fileOffset: number | null, select: (fileOffset: number) => void }} ByteSelection
 */

/**
 * Consecutive fields. The first one says what the group is.
 * @typedef {Field[]} FieldGroup
 */

/** A field that's longer than `maxFieldBytes` only shows its first `previewBytes`. */
const maxFieldBytes = 18;
const previewBytes = 8;

/**
 * Draws a piece's fields, followed by `buttons`.
 * @param {Piece} piece
 * @param {Disk} disk
 * @param {ByteSelection} selection
 * @param {Child} buttons
 */
export function bytesPanel(piece, disk, selection, buttons) {
  const size = piece.end - piece.start;
  const flippedOffset = findFlippedByte(piece);
  const drawField = (/** @type {Field} */ field) => fieldTile(field, piece, selection, flippedOffset);

  let tiles;
  if (piece.type === "leaf" || piece.type === "buckets") {
    const offsetToReveal = selection.fileOffset === null ? flippedOffset : selection.fileOffset - piece.start;
    tiles = groupedTiles(piece, disk, offsetToReveal, drawField);
  } else if (piece.fields.length > 0) {
    tiles = piece.fields.map(drawField);
  } else {
    const name = piece.hex ? "bytes" : "only zeros";
    tiles = drawField({ range: [0, size], name, value: "", role: "other", revision: 0 });
  }

  const subtitle = `${counted(size, "byte")} from byte ${piece.start}`;
  const bits = piece.overwritten && flippedOffset !== null && bitComparison(piece.overwritten, piece, flippedOffset);
  return panel("bytes", nameOf(piece), subtitle, element("div", { class: "fields" }, tiles), bits, buttons);
}

/**
 * Draws a field. Clicking a byte selects it, and clicking elsewhere on the tile selects the last byte shown.
 * @param {Field} field
 * @param {Piece} piece
 * @param {ByteSelection} selection
 * @param {number | null} flippedOffset
 */
function fieldTile({ range: [start, end], name, value }, piece, selection, flippedOffset) {
  /** @type {(offset: number) => (event: Event) => void} */
  const clickHandler = (offset) => (event) => {
    event.stopPropagation();
    selection.select(piece.start + offset);
  };

  const shownEnd = end - start > maxFieldBytes ? start + previewBytes : end;
  const bytes = range(start, shownEnd).map((offset) => {
    const node = element("i", { onclick: clickHandler(offset) }, hexAt(piece, offset));
    node.classList.toggle("is-selected", piece.start + offset === selection.fileOffset);
    node.classList.toggle("is-flipped", offset === flippedOffset);
    return node;
  });
  return element(
    "button",
    { class: "field", "data-name": `field ${start}`, "data-field": name, onclick: clickHandler(shownEnd - 1) },
    element("code", {}, bytes, shownEnd < end && "…"),
    element("span", {}, element("small", {}, name), " ", element("b", {}, value)),
  );
}

/**
 * Returns a byte as two hex digits. The simulator doesn't send a piece's trailing zeros.
 * @param {PieceData} piece
 * @param {number} offset
 */
function hexAt({ hex }, offset) {
  return hex.slice(2 * offset, 2 * offset + 2) || "00";
}

// MARK: - Flipped bits

/**
 * If a piece differs in exactly one byte from the one it overwrote, returns that byte's offset. Otherwise returns null.
 * @param {Piece} piece
 */
function findFlippedByte(piece) {
  const { overwritten, start, end } = piece;
  if (!overwritten) return null;
  const changedOffsets = range(0, end - start).filter((offset) => hexAt(piece, offset) !== hexAt(overwritten, offset));
  return changedOffsets.length === 1 ? changedOffsets[0] : null;
}

/**
 * Shows a byte in binary before and after a change, and marks the bits that differ.
 * @param {PieceData} before
 * @param {PieceData} after
 * @param {number} offset
 */
function bitComparison(before, after, offset) {
  const oldBits = bitsAt(before, offset);
  const newBits = bitsAt(after, offset);
  /** @type {(bit: string, index: number) => Child} */
  const drawBit = (bit, index) => (oldBits[index] === newBits[index] ? bit : element("mark", {}, bit));
  return element(
    "p",
    { class: "bits" },
    `Byte ${after.start + offset} was `,
    element("code", {}, oldBits.map(drawBit)),
    " and is now ",
    element("code", {}, newBits.map(drawBit)),
  );
}

/**
 * @param {PieceData} piece
 * @param {number} offset
 */
function bitsAt(piece, offset) {
  const byte = parseInt(hexAt(piece, offset), 16);
  return [...byte.toString(2).padStart(8, "0")];
}

// MARK: - Groups of fields

/**
 * Splits a page's fields into its header, and a group for each bucket or revision.
 * @param {DiskPage} page
 */
export function fieldGroups({ fields }) {
  /** @type {FieldGroup[]} */
  const groups = [];
  for (const field of fields) {
    const startsGroup = groups.length === 0 || field.role === "bucket" || isRevisionField(field);
    if (startsGroup) groups.push([field]);
    else groups[groups.length - 1].push(field);
  }
  return groups;
}

/**
 * Returns a revision's key or value, or an empty string if it has none.
 * @param {FieldGroup} group
 * @param {"key" | "value"} role
 */
export function fieldValue(group, role) {
  return group.find((field) => field.role === role)?.value ?? "";
}

/**
 * Draws a page's fields in collapsible groups.
 * @param {DiskPage} page
 * @param {Disk} disk
 * @param {number | null} offsetToReveal A byte whose group should be the open one.
 * @param {(field: Field) => Child} drawField
 */
function groupedTiles(page, disk, offsetToReveal, drawField) {
  const groups = fieldGroups(page);
  const changed = changedGroups(groups, page, disk);
  const openGroup = groupToOpen(groups, changed, offsetToReveal);
  return groups.map((group) => {
    const summary = element("summary", {}, titleOf(group), changed.includes(group) && element("mark", {}, "changed"));
    const details = element("details", { name: "group" }, summary, element("div", {}, group.map(drawField)));
    details.open = group === openGroup;
    return details;
  });
}

/**
 * Returns the groups in a page that the previous version of the tree didn't have, apart from the header.
 * @param {FieldGroup[]} groups
 * @param {DiskPage} page
 * @param {Disk} disk
 */
function changedGroups(groups, page, { pages }) {
  // A commit copies the pages it changes. New pages are copies of current ones, and current pages of replaced ones.
  if (page.role !== "new" && page.role !== "current") return [];
  const originalRole = page.role === "new" ? "current" : "replaced";
  const originals = pages.filter(({ role }) => role === originalRole);

  // If the previous tree points to this same page, it isn't a copy, and nothing in it has changed.
  const isShared = originals.some(({ children }) => children.includes(page.page));
  if (originals.length === 0 || isShared) return [];

  const originalContents = new Set(originals.flatMap(fieldGroups).map(contentOf));
  return groups.slice(1).filter((group) => !originalContents.has(contentOf(group)));
}

/**
 * Serializes a group for comparison. Element headers are left out, since they change when data merely moves.
 * @param {FieldGroup} group
 */
function contentOf(group) {
  return group.filter(({ role }) => role !== "elementHeader").map(({ value }) => value).join();
}

/**
 * Picks the group that contains `offset`. Without one, it prefers changed groups, and among those the newest revision.
 * @param {FieldGroup[]} groups
 * @param {FieldGroup[]} changed
 * @param {number | null} offset
 */
function groupToOpen(groups, changed, offset) {
  const containing = offset !== null && groups.findLast(([{ range: [start] }]) => start <= offset);
  if (containing) return containing;
  if (changed.length > 0) return newestRevision(changed) ?? changed[0];
  return newestRevision(groups);
}

/**
 * Returns the group with the highest revision, if any. A page's data can be in any order, so it may not be the last.
 * @param {FieldGroup[]} groups
 */
function newestRevision(groups) {
  const revisions = groups.filter(([first]) => isRevisionField(first));
  return revisions.sort(([left], [right]) => right.revision - left.revision).at(0);
}

/** @param {FieldGroup} group */
function titleOf(group) {
  const [{ role, value, revision }] = group;
  switch (role) {
    case "bucket":
      return `bucket ${value}`;
    case "revision":
      return `revision ${revision}: ${fieldValue(group, "key")}=${fieldValue(group, "value")}`;
    case "tombstone":
      return `revision ${revision}: ${fieldValue(group, "key")} is deleted`;
    default:
      return "header and element offsets";
  }
}
