// DiskParts.js: the names, units and layout that the panels of the disk view share.
//
// The disk view (DiskView.js) draws a member's files as pieces. A piece is either a record in the write-ahead log (WAL)
// or a page of the database. In every panel, its color shows its state:
//
//     blue                   It's safely on disk.
//     amber, dashed border   It's written but not fsynced, so it could be lost.
//     amber, solid border    The page is fsynced, but the commit that makes it part of the database isn't yet.
//     gray                   It's no longer needed.
//     red                    It's corrupt.
//
// READ NEXT  DiskWAL.js

import { element } from "Elements.js";

/** @import { Attributes, Child, Children } from "Elements.js" */
/** @import { Field, PieceData } from "Types/SandboxData.js" */
/** @import { Piece } from "Types/Scene.js" */

/**
 * Returns the attributes for a button that represents a piece, including its color and its click handler.
 * @typedef {(piece: Piece, classes: string) => Attributes} PieceAttributes
 */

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

/**
 * Returns a piece's name, such as "page 3" or "put x". Stories also use these names to refer to pieces.
 * @param {PieceData} piece
 */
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
