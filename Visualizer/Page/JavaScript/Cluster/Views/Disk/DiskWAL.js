// DiskWAL.js: the disk view's panel for the write-ahead log (WAL).
//
// Each row is one disk sector, and records are drawn to scale. That shows how a record can straddle two sectors, and
// so why a power failure can tear it by saving only one of them:
//
//     sector 0   [ put x    ][ put y    ][ put
//     sector 1    z   ][ put x    ]
//
// READ NEXT  DiskDatabase.js

import { panel, percent, range, sectorBytes, typeLabel } from "DiskParts.js";
import { element } from "Elements.js";

/** @import { PieceAttributes } from "DiskParts.js" */
/** @import { Disk, DiskRecord } from "Types/Scene.js" */

/**
 * If a record has only zeros in a sector, we point that out as a sign of a torn write. Fragments of up to this many
 * bytes are exempt, since they may just be padding.
 */
const maxOrdinaryZeros = 8;

/**
 * Draws the end of the WAL.
 * @param {Disk} disk
 * @param {PieceAttributes} attributesOf
 * @param {number} visibleRows How many sectors fit. The user can scroll to earlier ones.
 */
export function walPanel({ walSegment, records }, attributesOf, visibleRows) {
  const lastRecord = records.at(-1);
  if (!lastRecord) return panel("log", "The WAL", walSegment ? "cannot be read" : "does not exist");

  // The records may start partway through a sector. We skip that sector, unless it's the only one.
  const endSector = Math.max(visibleRows, Math.ceil(lastRecord.end / sectorBytes));
  const firstSector = Math.min(Math.ceil(records[0].start / sectorBytes), endSector - 1);
  const rows = range(firstSector, endSector).map((sector) => sectorRow(sector, records, attributesOf));

  // Disk.css stacks the rows from the bottom up, which keeps the list scrolled to the newest sector.
  const sectors = element("div", { class: "sectors", style: `--rows: ${visibleRows}` }, rows.reverse());
  const legend = element(
    "span",
    { class: "legend" },
    element("i", { class: "piece is-entry" }),
    "synced",
    element("i", { class: "piece is-unsynced" }),
    "not synced",
  );
  return panel("log", "The WAL", [element("span", { class: "file" }, "member/wal"), legend], sectors);
}

/**
 * @param {number} sector
 * @param {DiskRecord[]} records
 * @param {PieceAttributes} attributesOf
 */
function sectorRow(sector, records, attributesOf) {
  const sectorStart = sector * sectorBytes;
  const overlapping = records.filter(({ start, end }) => start < sectorStart + sectorBytes && end > sectorStart);
  return element(
    "div",
    { class: "sector" },
    element("small", {}, element("span", {}, "sector "), sector),
    element("div", {}, overlapping.map((record) => recordBox(record, sectorStart, attributesOf))),
  );
}

/**
 * Draws the part of a record that lies within one sector.
 * @param {DiskRecord} record
 * @param {number} sectorStart The sector's offset in the file.
 * @param {PieceAttributes} attributesOf
 */
function recordBox(record, sectorStart, attributesOf) {
  const start = Math.max(sectorStart, record.start);
  const end = Math.min(sectorStart + sectorBytes, record.end);
  const hexDigits = record.hex.slice(2 * (start - record.start), 2 * (end - record.start));
  const isZeroed = end - start > maxOrdinaryZeros && /^0*$/.test(hexDigits);

  const classes = ["record"];
  if (isZeroed) classes.push("is-zero");
  if (start > record.start) classes.push("is-continuation");
  if (end < record.end) classes.push("is-cut-off");

  const left = percent((start - sectorStart) / sectorBytes);
  const width = percent((end - start) / sectorBytes);
  const title = record.title ?? typeLabel(record.type);
  return element(
    "button",
    { ...attributesOf(record, classes.join(" ")), style: `left: ${left}; width: ${width}` },
    element("b", {}, isZeroed ? "only zeros" : title),
    element("small", {}, isZeroed ? "" : record.kind),
  );
}
