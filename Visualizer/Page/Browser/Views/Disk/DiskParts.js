// DiskParts.js: the parts of the open disk: the log, the database and the index.
//
// Blue is on the disk for certain. Amber with a dashed edge is written but not synced, and amber with a solid edge is a
// synced page to which no synced meta page leads yet. Grey is no longer needed, and red is corrupt.
//
// `marks` gives each picture of a piece its classes and its click (DiskView.js).
//
// READ NEXT  DiskBytes.js

import { element } from "Elements.js";

/** @import { Attributes, Child, Children } from "Elements.js" */
/** @import { Field, PieceData } from "Types/SandboxData.js" */
/** @import { Piece } from "Types/Scene.js" */


export const sectorBytes = 512;
/** A database file starts with two meta pages, each of which points to the root of a tree. */
export const metaPageCount = 2;

/**
 * Returns the label for a type of record or page.
 * @param {PieceData["type"]} type
 */
export function typeLabel(type) {
  switch (type) {
    case "unread":
      return "not read";
    case "damaged":
      return "corrupt";
    case "buckets":
      return "root";
    default:
      return type;
  }
}

export function nameOf(piece) {
  if ("page" in piece) return `page ${piece.page}`;
  const { type, kind, title = "" } = piece;
  if (type === "entry") return title;
  return kind ? `${kind} ${title}`.trim() : type;
}

/**
 * Returns whether a field in a page holds a revision number. A tombstone is a revision that deletes its key.
 * @param {Field} field
 */
export function isRevisionField({ role }) {
  return role === "revision" || role === "tombstone";
}

/**
 * Creates one of the disk view's panels.
 * @param {string} name Selects its style in Disk.css.
 * @param {string} title
 * @param {Child} subtitle
 * @param {Children} content
 */
export function panel(name, title, subtitle, ...content) {
  const heading = element("h2", {}, title, " ", element("span", {}, subtitle));
  return element("section", { class: `disk-${name}` }, heading, content);
}

/**
 * Formats a fraction as a CSS percentage.
 * @param {number} fraction
 */
export function percent(fraction) {
  return `${(100 * fraction).toFixed(2)}%`;
}

/** @param {number} bytes */
export function formatKiB(bytes) {
  return `${bytes / 1024} KiB`;
}

/**
 * Returns the integers from `start` up to, but not including, `end`.
 * @param {number} start
 * @param {number} end
 */
export function range(start, end) {
  return Array.from({ length: Math.max(0, end - start) }, (_, offset) => start + offset);
}
