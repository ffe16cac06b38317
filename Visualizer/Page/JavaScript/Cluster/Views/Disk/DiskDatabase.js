// DiskDatabase.js: the disk view's panels for a member's keys and the database file that stores them.
//
// Stories introduce storage gradually, so there are several views of the same data, from simple to detailed:
//
//     memory     the keys and values that clients can read
//     values     the keys and values in the database file, which can lag behind
//     index      the revisions that the file has for each key, since etcd keeps old versions too
//     database   the file's pages, both as a tree and in the order they're stored
//
// READ NEXT  DiskTree.js

import { fieldGroups, fieldValue } from "DiskBytes.js";
import { formatKiB, isRevisionField, panel } from "DiskParts.js";
import { revisionChip, treeDiagram } from "DiskTree.js";
import { element } from "Elements.js";
import { truncate } from "Symbols.js";

/** @import { PieceAttributes } from "DiskParts.js" */
/** @import { Disk, DiskPart } from "Types/Scene.js" */

/** @typedef {{ key: string, value?: string }} KeyValue */

/** How many characters of "key=value" to show. */
const maxPairLength = 12;

/**
 * Draws the keys that clients can read.
 * @param {KeyValue[] | null} pairs Null while the member is down.
 */
export function memoryPanel(pairs) {
  return panel("memory", "Memory", "volatile", pairs ? pairList(pairs, "no keys") : pairList([], "erased"));
}

/**
 * Draws the latest value of each key in the database.
 * @param {Disk} disk
 */
export function valuesPanel({ pages, index }) {
  const currentPages = pages.filter(({ role }) => role === "current");
  const storedRevisions = currentPages.flatMap(fieldGroups).filter(([first]) => isRevisionField(first));

  // The index only has revision numbers, so we look up each value in the pages.
  const pairs = [];
  for (const revisions of index.values()) {
    const { key, revision, isTombstone } = revisions[revisions.length - 1];
    if (isTombstone) continue;
    const fields = storedRevisions.find((group) => group[0].revision === revision && fieldValue(group, "key") === key);
    pairs.push({ key, value: fieldValue(fields ?? [], "value") });
  }
  return panel("values", "The database", databasePath(), pairList(pairs, "no keys"));
}

/**
 * Draws each key with its revisions.
 * @param {Disk} disk
 */
export function indexPanel({ index, pages, databaseError }) {
  const rows = [...index].map(([key, revisions]) => {
    const chips = revisions.map((row) => revisionChip(row, index, `rev ${row.revision}`));
    return element("div", { "data-key": key }, element("code", {}, key), element("span", { class: "rows" }, chips));
  });

  const isTreeUnreadable = databaseError && !pages.some(({ role }) => role === "current");
  const hasCorruptNode = pages.some(({ role, type }) => role === "damaged" && type !== "meta");
  let note = "";
  if (isTreeUnreadable || hasCorruptNode) note = "corrupt pages may hold more keys";
  else if (rows.length === 0) note = "no keys";

  const list = element("div", { class: "keys", tabindex: 0 }, rows, note && element("small", {}, note));
  return panel("index", "The index", "the revisions of each key in the database", list);
}

/**
 * Draws the database's tree, and below it the same pages in file order.
 * @param {Disk} disk
 * @param {PieceAttributes} attributesOf
 * @param {DiskPart[]} parts
 */
export function databasePanel(disk, attributesOf, parts) {
  if (disk.pages.length === 0) return panel("database", "The database", "does not exist");

  const shownDisk = parts.includes("copies") ? disk : withoutReplacedPages(disk);
  const tree = treeDiagram(shownDisk, attributesOf, parts);
  return panel("database", "The database", databasePath(), tree, fileStrip(shownDisk, attributesOf));
}

/**
 * Makes the pages that the last commit replaced look like any other free page.
 * @param {Disk} disk
 * @returns {Disk}
 */
function withoutReplacedPages(disk) {
  return {
    ...disk,
    pages: disk.pages.map((page) => (page.role === "replaced" ? { ...page, role: "free", colorRole: "free" } : page)),
  };
}

/**
 * Draws the pages in file order, followed by the file's size.
 * @param {Disk} disk
 * @param {PieceAttributes} attributesOf
 */
function fileStrip({ pages, databaseError }, attributesOf) {
  const pageBytes = pages[0].end;
  const fileBytes = pages[pages.length - 1].end;
  const usedPages = pages.filter(({ role, type }) => role === "current" || type === "meta");
  const usedBytes = usedPages.reduce((sum, { start, end }) => sum + end - start, 0);

  const slots = pages.map((page) => {
    const style = `flex-grow: ${(page.end - page.start) / pageBytes}`;
    return element("button", { ...attributesOf(page, "slot"), style }, element("span", {}, page.page));
  });
  const usage = !databaseError && element("small", {}, `${formatKiB(usedBytes)} in use`);
  return element(
    "div",
    { class: "strip" },
    element("small", {}, "the file"),
    element("div", { style: `--pages: ${fileBytes / pageBytes}` }, slots),
    element("span", { class: "size" }, element("b", {}, formatKiB(fileBytes)), usage),
  );
}

function databasePath() {
  return element("span", { class: "file" }, "member/snap/db");
}

/**
 * @param {KeyValue[]} pairs
 * @param {string} placeholder What to show if there are none.
 */
function pairList(pairs, placeholder) {
  const nodes = pairs.map(({ key, value }) => element("code", {}, truncate(`${key}=${value}`, maxPairLength)));
  return element("div", { class: "key-values" }, nodes.length > 0 ? nodes : element("small", {}, placeholder));
}
