// DiskClaims.js: the conditions on a member's files that the storage stories wait for and assert.
//
// As in Claims.js, a claim is a predicate on the cluster's state at one moment. These ones look at the disk that the
// `disk` command has opened, and are false if there's none.
//
// A piece is a record in the write-ahead log (WAL) or a page in the database. Stories identify one by the name in its
// tooltip, such as "put x", "torn" or "page 0".
//
// READ NEXT  StorageStories.js

import { nameOf, sectorBytes } from "DiskParts.js";

/** @import { Disk, PageRole, Piece } from "Types/Scene.js" */
/** @import { Claim } from "Types/Story.js" */

/**
 * @param {(disk: Disk) => boolean} test
 * @returns {Claim}
 */
function diskClaim(test) {
  return ({ disk }) => Boolean(disk && test(disk));
}

/** The member dropped a torn write from its WAL when it started. */
export const repairedWAL = diskClaim(({ repairMessage }) => repairMessage !== "");

export const failedToStart = diskClaim(({ startupError }) => startupError !== "");

// MARK: - Pieces

/**
 * Builds a claim about the last piece with this name. It's false if there's no such piece.
 * @param {string} name
 * @param {(piece: Piece) => boolean} test
 */
function pieceClaim(name, test) {
  return diskClaim((disk) => {
    const match = [...disk.records, ...disk.pages].findLast((piece) => nameOf(piece) === name);
    return match !== undefined && test(match);
  });
}

/** @param {string} name */
export function hasPiece(name) {
  return pieceClaim(name, () => true);
}

/**
 * The piece has been fsynced, so it would survive a power failure.
 * @param {string} name
 */
export function synced(name) {
  return pieceClaim(name, ({ isSynced }) => isSynced);
}

/**
 * The piece has been written, but not yet fsynced.
 * @param {string} name
 */
export function unsynced(name) {
  return pieceClaim(name, ({ isSynced }) => !isSynced);
}

/**
 * The piece touches exactly this many disk sectors.
 * @param {string} name
 * @param {number} count
 */
export function spansSectors(name, count) {
  return pieceClaim(name, ({ start, end }) => Math.ceil(end / sectorBytes) - Math.floor(start / sectorBytes) === count);
}

/**
 * The piece has this field, with this value if one is given.
 * @param {string} name
 * @param {string} fieldName
 * @param {string} [value]
 */
export function hasField(name, fieldName, value) {
  return pieceClaim(name, ({ fields }) => {
    return fields.some((field) => field.name === fieldName && (value === undefined || field.value === value));
  });
}

// MARK: - The database

/**
 * Returns the B+tree pages with this role. That excludes the two meta pages, which point to the tree's root.
 * @param {Disk} disk
 * @param {PageRole} role
 */
function treePages(disk, role) {
  return disk.pages.filter((page) => page.role === role && page.type !== "meta");
}

export const pagesSynced = diskClaim((disk) => disk.pages.every(({ isSynced }) => isSynced));

/**
 * The tree pages with this role have exactly these types.
 * @param {PageRole} role
 * @param {string} types In alphabetical order, as in "branch buckets leaf".
 */
export function hasPages(role, types) {
  return diskClaim((disk) => {
    const actualTypes = treePages(disk, role).map(({ type }) => type);
    return actualTypes.sort().join(" ") === types;
  });
}

/**
 * A leaf of the current tree contains the key.
 * @param {number} leafIndex Counts from 0, in revision order.
 * @param {string} key
 */
export function leafHas(leafIndex, key) {
  return diskClaim((disk) => {
    const leaves = treePages(disk, "current").filter(({ type }) => type === "leaf");
    leaves.sort((left, right) => left.rows[0].revision - right.rows[0].revision);
    return leafIndex < leaves.length && leaves[leafIndex].rows.some((row) => row.key === key);
  });
}

/**
 * @param {0 | 1} pageNumber
 * @param {"current" | "older" | "damaged"} role
 */
export function metaPageIs(pageNumber, role) {
  return diskClaim((disk) => disk.pages[pageNumber]?.role === role);
}

/**
 * The database file is exactly this large.
 * @param {number} kibibytes
 */
export function fileSize(kibibytes) {
  return diskClaim((disk) => disk.pages.at(-1)?.end === 1024 * kibibytes);
}

/**
 * The current tree has exactly this many pages.
 * @param {number} pageCount
 */
export function treeSize(pageCount) {
  return diskClaim((disk) => treePages(disk, "current").length === pageCount);
}

/**
 * The database file has exactly these revisions of the key.
 * @param {string} key
 * @param {string} revisions As in "2 5†", where † marks a deletion. Empty if the key isn't in the file.
 */
export function hasRevisions(key, revisions) {
  return diskClaim(({ index }) => {
    const rows = index.get(key) ?? [];
    return rows.map((row) => row.revision + (row.isTombstone ? "†" : "")).join(" ") === revisions;
  });
}
