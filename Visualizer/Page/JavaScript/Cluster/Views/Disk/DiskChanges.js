// DiskChanges.js: writes the caption that says what just happened on a member's disk, and why it matters.
//
// We work that out by comparing two states of the disk. Each consists of pieces: the records of the write-ahead log
// (WAL) and the pages of the database. A piece gets a new ID whenever its bytes change, so a new ID means a write, and
// a known piece that has become durable means an fsync. A caption lists all the changes and explains one of them:
//
//     n1 fsyncs pages 4 and 5 and writes meta page 1.
//     This one write switches to the new tree.
//
// READ NEXT  DiskView.js

import { formatKiB, metaPageCount } from "DiskParts.js";

/** @import { Disk, DiskPage, DiskRecord, Piece, SceneDisk } from "Types/Scene.js" */

/**
 * Something the member did, phrased to follow its name, and why it matters.
 * @typedef {{ action: string, reason?: string }} Change
 */

/** @typedef {{ records: DiskRecord[], treePages: DiskPage[], metaPages: DiskPage[] }} PiecesByKind */

/** Beyond these limits, a caption gives a count instead of a list. */
const maxListedPages = 4;
const maxListedRecords = 3;

/**
 * Formats a list as "a, b and c".
 * @param {string[]} items
 */
export function formatList(items) {
  // The British format has no comma before "and".
  return new Intl.ListFormat("en-GB").format(items);
}

/**
 * Returns the caption for a disk's latest change.
 * @param {Disk | null} before Null if the user has just opened the disk.
 * @param {Disk} disk
 * @param {boolean} isDown Whether its member is down.
 * @returns {SceneDisk["change"]}
 */
export function changeBetween(before, disk, isDown) {
  if (!before) return { text: `This is ${disk.member}'s disk`, reason: "Write a key, and follow each change" };
  if (isDown) return { text: `${disk.member} is down`, reason: "This is what it will find on its disk when it starts" };

  const oldPieces = new Map([...before.records, ...before.pages].map((piece) => [piece.id, piece]));
  const synced = selectPieces(disk, ({ id, isSynced }) => isSynced && oldPieces.get(id)?.isSynced === false);
  const written = selectPieces(disk, ({ id }) => !oldPieces.has(id));

  /** @type {Change[]} */
  const changes = [];
  if (disk.repairMessage && !before.repairMessage) {
    changes.push({ action: "drops a torn write from its WAL", reason: "It was never acknowledged" });
  }
  changes.push(...describeFsyncs(synced), ...describeWrites(written));
  if (databaseBytes(disk) !== databaseBytes(before)) {
    changes.push({ action: `resizes its database to ${formatKiB(databaseBytes(disk))}` });
  }
  if (changes.length === 0) changes.push({ action: "opens its files" });

  return {
    text: `${disk.member} ${formatList(changes.map(({ action }) => action))}`,
    reason: changes.findLast(({ reason }) => reason)?.reason,
  };
}

/** @param {Disk} disk */
function databaseBytes({ pages }) {
  return pages.at(-1)?.end ?? 0;
}

/**
 * @param {Disk} disk
 * @param {(piece: Piece) => boolean} isIncluded
 * @returns {PiecesByKind}
 */
function selectPieces(disk, isIncluded) {
  const pages = disk.pages.filter(isIncluded);
  return {
    records: disk.records.filter(isIncluded),
    treePages: pages.filter(({ page, type }) => page >= metaPageCount && type !== "unused"),
    metaPages: pages.filter(({ type }) => type === "meta"),
  };
}

/** @param {PiecesByKind} synced */
function describeFsyncs({ records, treePages, metaPages }) {
  /** @type {Change[]} */
  const changes = [];
  if (records.length > 0) {
    changes.push({ action: "fsyncs its WAL", reason: "The blue records will now survive a power failure" });
  }
  if (treePages.length > 0) {
    changes.push({
      action: `fsyncs ${listPages(treePages)}`,
      reason: "The new tree is on disk, but no meta page points to it",
    });
  }
  if (metaPages.length > 0) {
    changes.push({
      action: `fsyncs meta ${listPages(metaPages)}`,
      reason: "The transaction is complete, so a restart will find the new tree",
    });
  }
  return changes;
}

/** @param {PiecesByKind} written */
function describeWrites({ records, treePages, metaPages }) {
  /** @type {Change[]} */
  const changes = [];
  const validRecords = records.filter(({ kind }) => kind);
  if (validRecords.length > 0) {
    const isAtRisk = validRecords.some(({ isSyncMark, isSynced }) => !isSyncMark && !isSynced);
    changes.push({
      action: `appends ${listRecords(validRecords)} to the WAL`,
      reason: isAtRisk ? "Until the fsync, a power failure can undo this" : undefined,
    });
  }
  if (treePages.length > 0) {
    changes.push({
      action: `writes ${listPages(treePages)} of its database`,
      reason: "It uses free pages, so the old tree stays intact",
    });
  }
  if (metaPages.length > 0) {
    changes.push({ action: `writes meta ${listPages(metaPages)}`, reason: "This one write switches to the new tree" });
  }
  return changes;
}

/** @param {DiskPage[]} pages */
function listPages(pages) {
  if (pages.length > maxListedPages) return `${pages.length} pages`;
  const numbers = formatList(pages.map(({ page }) => `${page}`));
  return pages.length > 1 ? `pages ${numbers}` : `page ${numbers}`;
}

/**
 * Names the records in an append. Most appends include a sync mark, the WAL's own note about an earlier fsync, so we
 * only mention that if there's nothing else.
 * @param {DiskRecord[]} appended
 */
function listRecords(appended) {
  const records = appended.filter(({ isSyncMark }) => !isSyncMark);
  if (records.length === 0) return "a sync mark";
  if (records.length > maxListedRecords) return `${records.length} records`;

  const names = records.map(({ type, kind, title }) => {
    const name = type === "entry" ? `${kind}` : `a ${kind} record`;
    return title ? `${name} (${title})` : name;
  });
  return formatList(names);
}
