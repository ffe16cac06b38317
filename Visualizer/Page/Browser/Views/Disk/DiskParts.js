// DiskParts.js: the parts of the open disk: the log, the database and the index.
//
// Blue is on the disk for certain. Amber with a dashed edge is written but not synced, and amber with a solid edge is a
// synced page to which no synced meta page leads yet. Grey is no longer needed, and red is corrupt.
//
// `marks` gives each picture of a piece its classes and its click (DiskView.js).
//
// READ NEXT  DiskBytes.js

import { counted, element, svgElement } from "Elements.js";

export const sectorBytes = 512;

/** Labels for the types of records and pages whose own names would be unclear. */
const typeLabels = { unread: "not read", damaged: "corrupt", buckets: "root" };

export function nameOf(piece) {
  if ("page" in piece) return `page ${piece.page}`;
  if (piece.type === "entry") return piece.title;
  return piece.kind ? `${piece.kind} ${piece.title}`.trim() : piece.type;
}

export function part(name, title, about, ...content) {
  return element(
    "section",
    { class: `disk-${name}` },
    element("h2", {}, title, " ", element("span", {}, about)),
    content,
  );
}

const percent = (number) => `${(100 * number).toFixed(2)}%`;
export const range = (start, end) => Array.from({ length: Math.max(0, end - start) }, (_, number) => start + number);

/**
 * Each row is a sector, and each record is as wide as its bytes. The rows before the last `count` can be reached by
 * scrolling.
 */
export function logPart({ log, records }, marks, count) {
  if (records.length === 0) return part("log", "The WAL", log ? "cannot be read" : "does not exist");
  const end = Math.max(count, Math.ceil(records.at(-1).end / sectorBytes));
  const rows = range(Math.min(Math.ceil(records[0].start / sectorBytes), end - 1), end).map((sector) => {
    const [first, last] = [sector * sectorBytes, (sector + 1) * sectorBytes];
    const boxes = records.filter(({ start, end }) => start < last && end > first).map((record) => {
      const [from, to] = [Math.max(first, record.start), Math.min(last, record.end)];
      const isZero = to - from > 8 &&
        !/[^0]/.test(record.hex.slice(2 * (from - record.start), 2 * (to - record.start)));
      const title = record.title ?? typeLabels[record.type] ?? record.type;
      const words = isZero ? ["only zeros", ""] : [title, record.kind];
      return element(
        "button",
        {
          ...marks(
            record,
            `record${isZero ? " is-zero" : ""}${from > record.start ? " goes-on" : ""}${
              to < record.end ? " is-cut-off" : ""
            }`,
          ),
          style: `left: ${percent((from - first) / sectorBytes)}; width: ${percent((to - from) / sectorBytes)}`,
        },
        element("b", {}, words[0]),
        element("small", {}, words[1]),
      );
    });
    return element(
      "div",
      { class: "sector" },
      element("small", {}, element("span", {}, "sector "), sector),
      element("div", {}, boxes),
    );
  });
  const legend = element(
    "span",
    { class: "legend" },
    element("i", { class: "piece is-entry" }),
    "synced",
    element("i", { class: "piece is-unsynced" }),
    "not synced",
  );
  const sectors = element("div", { class: "sectors", style: `--rows: ${count}` }, rows.reverse());
  return part("log", "The WAL", [element("span", { class: "file" }, "member/wal"), legend], sectors);
}

/** The tree, and below it the same pages in the order of the file. */
export function databasePart(disk, marks, parts) {
  const showsCopies = parts.includes("copies");
  const { problem } = disk;
  const pages = disk.pages.map((
    page,
  ) => (!showsCopies && page.role === "replaced" ? { ...page, role: "free", shade: "free" } : page));
  if (pages.length === 0) return part("database", "The database", "does not exist");
  const pageBytes = pages[0].end;
  const strip = pages.map((page) =>
    element(
      "button",
      { ...marks(page, "slot"), style: `flex-grow: ${(page.end - page.start) / pageBytes}` },
      element("span", {}, page.page),
    )
  );
  const used = pages.filter(({ role, type }) => role === "current" || type === "meta").reduce(
    (sum, { start, end }) => sum + end - start,
    0,
  );
  const size = element(
    "span",
    { class: "size" },
    element("b", {}, `${pages.at(-1).end / 1024} KiB`),
    !problem && element("small", {}, `${used / 1024} KiB in use`),
  );
  return part(
    "database",
    "The database",
    element("span", { class: "file" }, "member/snap/db"),
    tree({ ...disk, pages }, marks, parts),
    element(
      "div",
      { class: "strip" },
      element("small", {}, "the file"),
      element("div", { style: `--pages: ${pages.at(-1).end / pageBytes}` }, strip),
      size,
    ),
  );
}

/** The pages of the tree, level by level, and a function that returns the children of one. */
function levelsOf(disk) {
  const shown = new Map(disk.pages.filter(({ role }) => role !== "free").map((page) => [page.page, page]));
  // The older meta page may name a page that has been used again.
  const below = (page) =>
    page.children.map((number) => shown.get(number))
      .filter((child) =>
        child && child.type !== "meta" && (page.role !== "older" || child.role === "replaced") && child !== page
      );
  const levels = [disk.pages.slice(0, 2)];
  const newRoots = [...shown.values()].filter((page) =>
    page.role === "new" && ![...shown.values()].some((other) => other.role === "new" && below(other).includes(page))
  );
  const placed = new Set();
  for (let level = [...levels[0].flatMap(below), ...newRoots];; level = level.flatMap(below)) {
    level = [...new Set(level)].filter((page) => !placed.has(page));
    if (level.length === 0) break;
    level.forEach((page) => placed.add(page));
    const order = level.some(({ type }) => type === "branch" || type === "buckets") ? side : age;
    levels.push(level.sort((one, other) => order(one, disk) - order(other, disk)));
  }
  return [levels, below];
}

function tree(disk, marks, parts) {
  const showsCopies = parts.includes("copies");
  const [levels, below] = levelsOf(disk);
  if (parts.includes("lookup")) levels.shift();
  const places = new Map(levels.flatMap((level, depth) =>
    level.map((page, number) => {
      const width = Math.min(depth === 0 || level.length < 3 ? 0.34 : 0.25, 1 / level.length);
      // A page that is alone in its level stays below its meta page, so that it need not move when its copy appears.
      const column = level.length === 1 && showsCopies ? side(page, disk) - 0.5 : number + 0.5 - level.length / 2;
      return [page, { x: 0.5 + column * width, y: depth / Math.max(2, levels.length - 1), width }];
    })
  ));
  const lines = [...places].flatMap(([page, from]) =>
    below(page).filter((child) => places.has(child)).map((child) => {
      const [x1, y1, x2, y2] = [from.x, from.y, places.get(child).x, places.get(child).y].map((number) =>
        (100 * number).toFixed(1)
      );
      const middle = (Number(y1) + Number(y2)) / 2;
      return svgElement("path", {
        class: `is-${page.shade} ${page.isSynced ? "" : "is-unsynced"}`,
        d: `M${x1} ${y1}C${x1} ${middle} ${x2} ${middle} ${x2} ${y2}`,
      });
    })
  );
  const nodes = [...places].map(([page, { x, y, width }]) =>
    element("button", {
      ...marks(page, "node"),
      style: `left: ${percent(x)}; top: ${percent(y)}; translate: -50% -${percent(y)}; width: ${percent(0.94 * width)}`,
    }, nodeWords(page, disk))
  );
  // An older meta page whose tree is not drawn still names its root.
  const stubs = [...places].filter(([page]) => page.role === "older" && below(page).length === 0).map(
    ([page, { x }]) => {
      const [root] = page.children;
      const isReused = disk.pages.some((other) => other.page === root && other.role === "new");
      return element(
        "small",
        { class: "stub", style: `left: ${percent(x)}` },
        `its root was page ${root}`,
        isReused ? ", now reused" : "",
      );
    },
  );
  return element(
    "div",
    { class: "tree" },
    svgElement("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" }, lines),
    nodes,
    stubs,
  );
}

/** 0 or 1: the meta page that a page belongs to, or will belong to. */
function side({ role }, { meta }) {
  return role === "current" || role === "damaged" ? meta : 1 - meta;
}

/** Leaves are in the order of their revisions, and a copy comes after its original. */
function age({ role, rows }) {
  return 2 * (rows[0]?.revision ?? 0) + ({ replaced: -0.5, new: 0.5 }[role] ?? 0);
}

function nodeWords({ type, page, role, transaction, rows, fields }, { index }) {
  if (type === "meta") {
    return [
      element("small", {}, `meta page ${page}`),
      element("b", {}, role === "damaged" ? "corrupt" : `transaction ${transaction}`),
    ];
  }
  const kind = role === "damaged" ? "corrupt" : typeLabels[type] ?? type;
  const words = element(
    "span",
    { class: "place" },
    element("b", {}, kind),
    " ",
    element("small", {}, element("span", {}, "page "), page),
  );
  // A branch has the first revision of each child.
  const bounds = type === "branch"
    ? fields.filter((field) => field.role === "revision" || field.role === "tombstone")
    : [];
  if (bounds.length > 0 && bounds.length <= 5) {
    const revisions = bounds.map(({ revision }) => revision).sort((one, other) => one - other);
    const bound = (revision) => element("i", { class: "bound", "data-revision": revision }, `≥${revision}`);
    return [words, element("span", { class: "rows" }, revisions.map(bound))];
  }
  const fits = rows.reduce((letters, { key }) => letters + key.length + 1, 0) <= 20;
  const content = fits
    ? rows.map((row) => chip(row, index, row.key))
    : element("small", {}, counted(rows.length, "revision"));
  return [words, rows.length > 0 && element("span", { class: "rows" }, content)];
}

function chip({ key, revision, isTombstone }, index, words) {
  const age = index.get(key)?.at(-1).revision > revision ? "is-old" : "";
  return element(
    "i",
    {
      class: `chip ${isTombstone ? "is-tombstone" : age}`,
      title: `${key}, revision ${revision}`,
      "data-revision": revision,
    },
    words,
    isTombstone ? "†" : "",
  );
}

export function indexPart({ index, pages, problem }) {
  const rows = [...index].map(([key, versions]) =>
    element(
      "div",
      { "data-key": key },
      element("code", {}, key),
      element("span", { class: "rows" }, versions.map((row) => chip(row, index, `rev ${row.revision}`))),
    )
  );
  const isLost = problem && !pages.some(({ role }) => role === "current") ||
    pages.some(({ role, type }) => role === "damaged" && type !== "meta");
  const note = isLost ? "corrupt pages may hold more keys" : rows.length === 0 && "no keys";
  return part(
    "index",
    "The index",
    "the revisions of each key in the database",
    element("div", { class: "keys", tabindex: 0 }, rows, note && element("small", {}, note)),
  );
}
