// DiskAnimation.js: adds the contents of a member's disk to an animation's scenes.
//
// After a command such as `disk n1`, the simulator records a frame whenever that member's files change. A frame lists
// the pieces of those files: the records of the write-ahead log (WAL) and the pages of the database. It only has their
// IDs, because most pieces stay the same from frame to frame.
//
// This file turns a frame into something that DiskView.js can draw. It looks up the pieces, works out each page's role
// in the database's tree, and compares the result with earlier frames to find what changed.
//
// READ NEXT  DiskChanges.js

import { countBefore } from "ChapterRows.js";
import { ClusterAnimation } from "ClusterAnimation.js";
import { changeBetween } from "DiskChanges.js";
import { metaPageCount } from "DiskParts.js";

/** @import { ChapterRows } from "ChapterRows.js" */
/** @import { DiskData, PageData, PieceData, RecordData, SandboxData } from "Types/SandboxData.js" */
/** @import { Disk, DiskPage, PageRole, Piece, Scene, SceneDisk } from "Types/Scene.js" */

/**
 * The playback rate just before the disk changes, in simulated milliseconds per second. The steps of a commit are 60 ms
 * apart, so each stays on screen for almost a second.
 */
const diskChangeRate = 75;

export class DiskAnimation extends ClusterAnimation {
  /**
   * The simulator's data. It's optional in the base class, but always present here.
   * @override
   * @type {SandboxData}
   */
  sandbox;
  /** @type {Map<number, PieceData>} */
  piecesByID;
  /**
   * The disks that have been computed so far, by frame index.
   * @type {Map<number, SceneDisk>}
   */
  cachedDisks = new Map();

  /**
   * @param {ChapterRows} chapter
   * @param {string[]} names The members' names.
   * @param {SandboxData} sandbox
   */
  constructor(chapter, names, sandbox) {
    super(chapter, names, sandbox);
    this.sandbox = sandbox;
    this.piecesByID = new Map(sandbox.pieces.map((piece) => [piece.id, piece]));
  }

  /**
   * Returns the index of the latest frame at `time`, or -1 if there's none yet.
   * @param {number} time
   */
  frameIndexAt(time) {
    return countBefore(this.sandbox.diskFrames, (frame) => frame.time > time) - 1;
  }

  /**
   * Returns the disk in a frame, or null if the frame doesn't exist or no disk was open.
   * @param {number} frameIndex
   */
  diskDataAt(frameIndex) {
    const disk = this.sandbox.diskFrames[frameIndex]?.disk;
    return disk?.member ? /** @type {DiskData} */ (disk) : null;
  }

  /**
   * @override
   * @param {number} time
   * @returns {Scene}
   */
  scene(time) {
    const scene = super.scene(time);
    const frameIndex = this.frameIndexAt(time);
    const data = this.diskDataAt(frameIndex);
    if (!data) return scene;

    const disk = this.cachedDisks.get(frameIndex) ?? this.diskWithHistory(data, frameIndex);
    this.cachedDisks.set(frameIndex, disk);
    return { ...scene, disk };
  }

  /**
   * Returns the time after `seconds` of playback, slowing down when the disk is about to change.
   * @override
   * @param {number} time
   * @param {number} seconds
   */
  advance(time, seconds, speedup = 1) {
    const normalTime = super.advance(time, seconds, speedup);
    const nextFrame = this.sandbox.diskFrames[this.frameIndexAt(time) + 1];

    // Slow down once the change is less than a second away at the slower rate.
    const isAboutToChange = nextFrame?.disk.member && nextFrame.time - time < diskChangeRate;
    return isAboutToChange ? Math.min(normalTime, time + diskChangeRate * speedup * seconds) : normalTime;
  }

  /**
   * Resolves a frame's disk, and adds how it differs from the frames before it.
   * @param {DiskData} data
   * @param {number} frameIndex
   * @returns {SceneDisk}
   */
  diskWithHistory(data, frameIndex) {
    const { diskFrames } = this.sandbox;
    const disk = this.resolve(data);

    // Collect the frames since this member's disk was opened, newest first.
    const history = [];
    for (let index = frameIndex - 1; index >= 0; index--) {
      const earlier = this.diskDataAt(index);
      if (earlier?.member !== data.member) break;
      history.push(earlier);
    }
    this.linkOverwrittenPieces(disk.records, history.map(({ records }) => records ?? []));
    this.linkOverwrittenPieces(disk.pages, history.map(({ pages }) => pages ?? []));

    const { members } = super.scene(diskFrames[frameIndex].time);
    const isUp = members.some(({ name, role }) => name === disk.member && role !== "down");
    const previous = history.length > 0 ? this.resolve(history[0]) : null;
    return {
      ...disk,
      change: changeBetween(previous, disk, !isUp),
      previousFrameTime: this.diskDataAt(frameIndex - 1) ? diskFrames[frameIndex - 1].time : undefined,
      nextFrameTime: diskFrames[frameIndex + 1]?.time,
      firstFrameTime: diskFrames[0].time,
    };
  }

  /**
   * Sets each piece's `overwritten` to whatever was at its offset just before it was written.
   * @param {Piece[]} pieces The pieces of one file.
   * @param {number[][]} history That file's piece IDs in earlier frames, newest first.
   */
  linkOverwrittenPieces(pieces, history) {
    for (const piece of pieces) {
      const idsBeforeWrite = history.find((ids) => !ids.includes(piece.id)) ?? [];
      const piecesBeforeWrite = idsBeforeWrite.map((id) => this.piecesByID.get(id));
      piece.overwritten = piecesBeforeWrite.find((candidate) => candidate?.start === piece.start);
    }
  }

  /**
   * Replaces piece IDs with the pieces and their state.
   * @param {DiskData} data
   * @returns {Disk}
   */
  resolve(data) {
    const records = (data.records ?? []).map((id) => {
      const record = /** @type {RecordData} */ (this.piecesByID.get(id));
      return { ...record, isSynced: !data.unsyncedIDs.includes(id) };
    });
    const pages = (data.pages ?? []).map((id) => {
      const page = /** @type {PageData} */ (this.piecesByID.get(id));
      const role = roleOf(page, data);
      return { ...page, isSynced: !data.unsyncedIDs.includes(id), role, colorRole: role };
    });
    markCorruptChildren(pages);
    if (data.currentMeta !== undefined && pages[data.currentMeta]?.isSynced === false) {
      const olderMeta = pages[1 - data.currentMeta];
      colorUnfinishedCommit(pages, olderMeta);
    }
    return { ...data, records, pages, index: revisionsByKey(pages) };
  }
}

/**
 * Classifies a page. The database has two meta pages, which point to the current tree and the one before it.
 * @param {PageData} page
 * @param {DiskData} disk
 * @returns {PageRole}
 */
function roleOf({ id, type, page, transaction }, disk) {
  if (type === "meta") {
    if (transaction === undefined) return "damaged";
    return page === disk.currentMeta ? "current" : "older";
  }
  if (disk.currentPageIDs?.includes(id)) return "current";
  if (disk.newPageIDs?.includes(id)) return "new";
  if (disk.replacedPageIDs?.includes(id)) return "replaced";
  return "free";
}

/**
 * Marks the pages that the current tree points to, but that the simulator couldn't read as part of that tree.
 * @param {DiskPage[]} pages
 */
function markCorruptChildren(pages) {
  const referenced = pages.filter(({ role }) => role === "current").flatMap(({ children }) => children);
  for (const page of pages) {
    if (page.role !== "current" && page.page >= metaPageCount && referenced.includes(page.page)) {
      page.role = "damaged";
      page.colorRole = "damaged";
    }
  }
}

/**
 * Colors the pages while a commit's meta page is written but not yet fsynced. A power failure could still bring back
 * the older tree, so that one keeps the color of the current tree.
 * @param {DiskPage[]} pages
 * @param {DiskPage} olderMeta
 */
function colorUnfinishedCommit(pages, olderMeta) {
  // A loop over a set also visits the elements that it adds, so this walks the whole tree.
  const olderTree = new Set([olderMeta]);
  for (const parent of olderTree) {
    for (const page of pages) {
      if (parent.children.includes(page.page) && page.page >= metaPageCount) olderTree.add(page);
    }
  }

  for (const page of pages) {
    if (page.role !== "free" && page.role !== "damaged") page.colorRole = olderTree.has(page) ? "current" : "new";
  }
}

/**
 * Groups the current tree's revisions by key. Both keys and revisions are in ascending order.
 * @param {DiskPage[]} pages
 */
function revisionsByKey(pages) {
  const rows = pages.filter(({ role }) => role === "current").flatMap((page) => page.rows);
  rows.sort((left, right) => left.revision - right.revision);
  const keys = [...new Set(rows.map(({ key }) => key))].sort();
  return new Map(keys.map((key) => [key, rows.filter((row) => row.key === key)]));
}
