// DiskTree.js: draws the pages of a member's database as a B+tree.
//
// A commit never modifies the tree in place. It writes copies of the pages it changes, and then points the older of the
// two meta pages at the new root. So we may have two overlapping trees to draw:
//
//     meta page 0     meta page 1
//          |               |
//        root         copy of root
//        /   \         /        \
//     leaf   shared leaf     copy of leaf
//
// We arrange the pages in levels, breadth first, and center each level. The pages are HTML buttons, positioned over an
// SVG that has the edges.
//
// READ NEXT  DiskBytes.js

import { isRevisionField, metaPageCount, percent, typeLabel } from "DiskParts.js";
import { counted, element, svgElement } from "Elements.js";

/** @import { PieceAttributes } from "DiskParts.js" */
/** @import { PageRow } from "Types/SandboxData.js" */
/** @import { Disk, DiskPage, DiskPart } from "Types/Scene.js" */

/**
 * A page's position and the width of its column, as fractions of the diagram's size.
 * @typedef {{ x: number, y: number, width: number }} Position
 */

/** A column's maximum width. Below the top, levels with at least `crowdedLevelSize` pages use the narrow one. */
const wideColumn = 0.34;
const narrowColumn = 0.25;
const crowdedLevelSize = 3;
/** How much of its column a page fills. The rest is the gap between neighbors. */
const columnFill = 0.94;
/** A shallower tree is spaced as if it had this depth, rather than stretched to the full height. */
const minDepth = 2;

/** How much fits in a page's box: a branch's lower bounds, or the characters of a leaf's keys. */
const maxBounds = 5;
const maxKeyCharacters = 20;

/**
 * Draws a box for each page in use, and an edge to each of its children.
 * @param {Disk} disk
 * @param {PieceAttributes} attributesOf
 * @param {DiskPart[]} parts With "lookup", the meta pages are left out. With "copies", there's room for both trees.
 */
export function treeDiagram(disk, attributesOf, parts) {
  const tree = new PageTree(disk);
  const levels = tree.levels();
  if (parts.includes("lookup")) levels.shift();
  const positions = layOut(levels, disk, parts.includes("copies"));

  const edges = [];
  const boxes = [];
  const notes = [];
  for (const [page, position] of positions) {
    const children = tree.childrenOf(page);
    for (const child of children) {
      const childPosition = positions.get(child);
      if (childPosition) edges.push(edge(page, position, childPosition));
    }
    boxes.push(element("button", { ...attributesOf(page, "node"), style: boxStyle(position) }, pageLabel(page, disk)));
    if (page.role === "older" && children.length === 0) notes.push(formerRootNote(page, position, disk));
  }

  const svg = svgElement("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" }, edges);
  return element("div", { class: "tree" }, svg, boxes, notes);
}

/** The pages to draw and the links between them. The file may be corrupt, so a link can point anywhere. */
class PageTree {
  disk;
  /** The pages that aren't free, by page number. */
  usedPages;

  /** @param {Disk} disk */
  constructor(disk) {
    this.disk = disk;
    this.usedPages = new Map(disk.pages.filter(({ role }) => role !== "free").map((page) => [page.page, page]));
  }

  /**
   * Returns the pages that `parent` points to, skipping links to itself, to a meta page or to a free page.
   * @param {DiskPage} parent
   */
  childrenOf(parent) {
    const children = [];
    for (const pageNumber of parent.children) {
      const child = this.usedPages.get(pageNumber);
      if (!child || child.type === "meta" || child === parent) continue;

      // The older meta page may point to a page that has since been reused for something else.
      if (parent.role === "older" && child.role !== "replaced") continue;
      children.push(child);
    }
    return children;
  }

  /** Returns the levels from the meta pages down, each ordered from left to right. No page appears twice. */
  levels() {
    const { disk } = this;
    const metaPages = disk.pages.slice(0, metaPageCount);

    // In the middle of a commit, no meta page points to the new pages yet. Their roots go beside the current root.
    const newPages = [...this.usedPages.values()].filter(({ role }) => role === "new");
    const newRoots = newPages.filter((page) => !newPages.some((parent) => this.childrenOf(parent).includes(page)));

    const levels = [metaPages];
    /** @type {Set<DiskPage>} */
    const visited = new Set();
    let candidates = [...metaPages.flatMap((page) => this.childrenOf(page)), ...newRoots];
    while (true) {
      const level = [...new Set(candidates)].filter((page) => !visited.has(page));
      if (level.length === 0) return levels;
      for (const page of level) visited.add(page);

      // Put inner pages on the same side as their meta page. Leaves can belong to both trees, so they go by revision.
      const hasInnerPages = level.some(({ type }) => type === "branch" || type === "buckets");
      if (hasInnerPages) level.sort((left, right) => metaPageOf(left, disk) - metaPageOf(right, disk));
      else level.sort(compareLeaves);
      levels.push(level);
      candidates = level.flatMap((page) => this.childrenOf(page));
    }
  }
}

/**
 * Returns the meta page, 0 or 1, whose tree a page belongs to or is about to join. It's NaN if neither is valid.
 * @param {DiskPage} page
 * @param {Disk} disk
 */
function metaPageOf({ role }, { currentMeta }) {
  if (currentMeta === undefined) return NaN;
  return role === "current" || role === "damaged" ? currentMeta : 1 - currentMeta;
}

/**
 * Orders leaves by their first revision, and puts a copy after its original.
 * @param {DiskPage} left
 * @param {DiskPage} right
 */
function compareLeaves(left, right) {
  const revisionDifference = (left.rows[0]?.revision ?? 0) - (right.rows[0]?.revision ?? 0);
  return revisionDifference || generationOf(left) - generationOf(right);
}

/**
 * Returns -1 for a page from the previous tree, 1 for a page from the next one, and otherwise 0.
 * @param {DiskPage} page
 */
function generationOf({ role }) {
  if (role === "replaced") return -1;
  return role === "new" ? 1 : 0;
}

/**
 * Gives each page a position, with the levels evenly spaced from top to bottom.
 * @param {DiskPage[][]} levels
 * @param {Disk} disk
 * @param {boolean} showsCopies
 */
function layOut(levels, disk, showsCopies) {
  /** @type {Map<DiskPage, Position>} */
  const positions = new Map();
  for (const [depth, level] of levels.entries()) {
    const maxWidth = depth === 0 || level.length < crowdedLevelSize ? wideColumn : narrowColumn;
    const width = Math.min(maxWidth, 1 / level.length);
    const y = depth / Math.max(minDepth, levels.length - 1);

    // A page that's alone on its level stays below its meta page, so it won't have to move when its copy appears.
    const leavesRoomForCopy = level.length === 1 && showsCopies;
    const columnCount = leavesRoomForCopy ? metaPageCount : level.length;
    for (const [index, page] of level.entries()) {
      const column = leavesRoomForCopy ? metaPageOf(page, disk) : index;
      const columnsFromCenter = column - (columnCount - 1) / 2;
      positions.set(page, { x: 0.5 + columnsFromCenter * width, y, width });
    }
  }
  return positions;
}

/**
 * Returns the CSS that positions a page. Lower boxes shift up by more of their height, so they stay in the diagram.
 * @param {Position} position
 */
function boxStyle({ x, y, width }) {
  const top = percent(y);
  return `left: ${percent(x)}; top: ${top}; translate: -50% -${top}; width: ${percent(columnFill * width)}`;
}

/**
 * Draws an S-shaped curve from a page to its child, in the parent's color.
 * @param {DiskPage} parent
 * @param {Position} parentPosition
 * @param {Position} childPosition
 */
function edge(parent, parentPosition, childPosition) {
  const from = svgPoint(parentPosition);
  const to = svgPoint(childPosition);
  const middleY = (Number(from.y) + Number(to.y)) / 2;
  return svgElement("path", {
    class: `is-${parent.colorRole} ${parent.isSynced ? "" : "is-unsynced"}`,
    d: `M${from.x} ${from.y}C${from.x} ${middleY} ${to.x} ${middleY} ${to.x} ${to.y}`,
  });
}

/**
 * Formats a position for the SVG, whose coordinates are percentages.
 * @param {Position} position
 */
function svgPoint({ x, y }) {
  return { x: (100 * x).toFixed(1), y: (100 * y).toFixed(1) };
}

/**
 * Says where the older meta page points, for when its tree isn't drawn.
 * @param {DiskPage} metaPage
 * @param {Position} position
 * @param {Disk} disk
 */
function formerRootNote(metaPage, { x }, { pages }) {
  const [root] = metaPage.children;
  const isReused = pages.some(({ page, role }) => page === root && role === "new");
  const attributes = { class: "old-root-note", style: `left: ${percent(x)}` };
  return element("small", attributes, `its root was page ${root}`, isReused && ", now reused");
}

/**
 * Returns what's written in a page's box.
 * @param {DiskPage} page
 * @param {Disk} disk
 */
function pageLabel(page, disk) {
  const isCorrupt = page.role === "damaged";
  if (page.type === "meta") {
    return [
      element("small", {}, `meta page ${page.page}`),
      element("b", {}, isCorrupt ? "corrupt" : `transaction ${page.transaction}`),
    ];
  }

  const title = element(
    "span",
    { class: "page-title" },
    element("b", {}, isCorrupt ? "corrupt" : typeLabel(page.type)),
    " ",
    element("small", {}, element("span", {}, "page "), page.page),
  );
  const preview = contentPreview(page, disk);
  return [title, preview && element("span", { class: "rows" }, preview)];
}

/**
 * Summarizes a page's content, or returns null if there's nothing to show.
 * @param {DiskPage} page
 * @param {Disk} disk
 */
function contentPreview({ type, fields, rows }, { index }) {
  // A branch stores a lower bound for each child, which is that child's first revision.
  const bounds = type === "branch" ? fields.filter(isRevisionField) : [];
  if (bounds.length > 0 && bounds.length <= maxBounds) {
    bounds.sort((left, right) => left.revision - right.revision);
    return bounds.map(({ revision }) => element("i", { class: "bound", "data-revision": revision }, `≥${revision}`));
  }

  // A leaf shows each revision's key if they all fit, counting one character for each gap.
  if (rows.length === 0) return null;
  const characters = rows.reduce((sum, { key }) => sum + key.length + 1, 0);
  if (characters > maxKeyCharacters) return element("small", {}, counted(rows.length, "revision"));
  return rows.map((row) => revisionChip(row, index, row.key));
}

/**
 * Draws one revision of a key, and shows whether it's a deletion or has been superseded.
 * @param {PageRow} row
 * @param {Disk["index"]} index
 * @param {string} label
 */
export function revisionChip({ key, revision, isTombstone }, index, label) {
  const latest = index.get(key)?.at(-1);
  let stateClass = "";
  if (isTombstone) stateClass = "is-tombstone";
  else if (latest && latest.revision > revision) stateClass = "is-old";

  const attributes = { class: `chip ${stateClass}`, title: `${key}, revision ${revision}`, "data-revision": revision };
  return element("i", attributes, label, isTombstone ? "†" : "");
}
