// DiskClaims.js: what a story can say about the open disk. As in Claims.js, each function returns a test of a scene.
//
// READ NEXT  StorageStories.js

import { nameOf, sectorBytes } from "DiskParts.js";

const about = (test) => ({ disk }) => Boolean(disk && test(disk));
const named = (disk, name) => [...disk.records, ...disk.pages].findLast((piece) => nameOf(piece) === name);
const withRole = (disk, role) => disk.pages.filter((page) => page.role === role && page.type !== "meta");

/** A piece is named as in its tooltip: "put x", "torn" or "page 0". */
export const has = (name) => about((disk) => named(disk, name));
export const synced = (name) => about((disk) => named(disk, name)?.isSynced);
export const unsynced = (name) => about((disk) => named(disk, name)?.isSynced === false);
export const spans = (name, sectors) =>
  about((disk) => {
    const { start, end } = named(disk, name) ?? {};
    return Math.ceil(end / sectorBytes) - Math.floor(start / sectorBytes) === sectors;
  });
export const field = (name, key, value) =>
  about((disk) =>
    named(disk, name)?.fields.some((each) => each.name === key && (value === undefined || each.value === value))
  );
/** The member dropped a torn write from its WAL when it started. */
export const repairedWAL = about(({ repair }) => repair);
export const failedToStart = about(({ failure }) => failure);

/** The pages with a role are exactly of these types, as in "branch buckets leaf". */
export const pages = (role, types) =>
  about((disk) => withRole(disk, role).map(({ type }) => type).sort().join(" ") === types);
export const pagesSynced = about((disk) => disk.pages.every(({ isSynced }) => isSynced));
/** Counted from 0 in the order of their revisions, this leaf has the key. */
export const leafHas = (number, key) =>
  about((disk) => {
    const leaves = withRole(disk, "current").filter(({ type }) => type === "leaf").map(({ rows }) => rows);
    return leaves.sort((one, other) => one[0].revision - other[0].revision)[number]?.some((row) => row.key === key);
  });
/** The role is "current", "older" or "damaged". */
export const meta = (page, role) => about((disk) => disk.pages[page]?.role === role);
export const fileSize = (kibibytes) => about((disk) => disk.pages.at(-1)?.end === 1024 * kibibytes);
export const treeSize = (count) => about((disk) => withRole(disk, "current").length === count);
/** A key has exactly these revisions in the file, as in "2 5†". */
export const indexed = (key, text) =>
  about(({ index }) =>
    (index.get(key) ?? []).map((row) => row.revision + (row.isTombstone ? "†" : "")).join(" ") === text
  );
