// DiskAnimation.js: an animation whose scenes also have the open disk, from the frames of DiskAnimation.swift.
//
// READ NEXT  DiskChanges.js

import { countBefore } from "ChapterFacts.js";
import { changeBetween } from "DiskChanges.js";
import { ClusterAnimation } from "ClusterAnimation.js";

/** The steps of a commit are 60 ms apart. Shortly before a change, one second shows this many milliseconds. */
const writingRate = 75;

export class DiskAnimation extends ClusterAnimation {
  pieces = new Map(this.sandbox.pieces.map((piece) => [piece.id, piece]));

  frameAt(time) {
    return countBefore(this.sandbox.frames, (frame) => frame.time > time) - 1;
  }

  scene(time) {
    const [scene, number] = [super.scene(time), this.frameAt(time)];
    const [before, frame, next] = [-1, 0, 1].map((offset) => this.sandbox.frames[number + offset]);
    if (!frame?.disk.member) return scene;
    frame.shown ??= {
      ...this.compared(number),
      before: before?.disk.member && before.time,
      next: next?.time,
      since: this.sandbox.frames[0].time,
    };
    return { ...scene, disk: frame.shown };
  }

  advance(time, seconds, speedup = 1) {
    const [usual, next] = [super.advance(time, seconds, speedup), this.sandbox.frames[this.frameAt(time) + 1]];
    return next?.disk.member && next.time - time < writingRate
      ? Math.min(usual, time + writingRate * speedup * seconds)
      : usual;
  }

  /** The disk of a still with its `change`. A piece that was overwritten in place also has the `former` one. */
  compared(number) {
    const { time, disk: listing } = this.sandbox.frames[number];
    const earlier = this.sandbox.frames.slice(0, number).map(({ disk }) => disk);
    const own = earlier.slice(earlier.findLastIndex(({ member }) => member !== listing.member) + 1);
    const disk = this.resolve(listing);
    for (const file of ["records", "pages"]) {
      for (const piece of disk[file]) {
        const ids = own.findLast((old) => !old[file]?.includes(piece.id))?.[file] ?? [];
        piece.former = ids.map((id) => this.pieces.get(id)).find(({ start }) => start === piece.start);
      }
    }
    const isUp = super.scene(time).members.some(({ name, role }) => name === disk.member && role !== "down");
    return { ...disk, change: changeBetween(own.length > 0 && this.resolve(own.at(-1)), disk, !isUp) };
  }

  /** Replaces the numbers of pieces by the pieces, each with its role, and collects the revisions of each key. */
  resolve(disk) {
    const piece = (id) => ({ ...this.pieces.get(id), isSynced: !disk.unsynced.includes(id) });
    const roleOf = ({ id, type, page, transaction }) => {
      if (type === "meta" && transaction === undefined) return "damaged";
      if (type === "meta") return page === disk.meta ? "current" : "older";
      return ["current", "new", "replaced"].find((role) => disk[role]?.includes(id)) ?? "free";
    };
    const pages = (disk.pages ?? []).map(piece).map((page) => ({ ...page, role: roleOf(page) }));
    const wanted = pages.filter(({ role }) => role === "current").flatMap(({ children }) => children);
    for (const page of pages) {
      if (page.role !== "current" && page.page > 1 && wanted.includes(page.page)) page.role = "damaged";
    }
    // Until the current meta page is synced, a power cut leads back to the older tree.
    const isSwitching = pages[disk.meta]?.isSynced === false;
    const below = (page) => pages.filter((other) => page.children.includes(other.page) && other.page > 1);
    const older = new Set(isSwitching ? [pages[1 - disk.meta]] : []);
    older.forEach((page) => below(page).forEach((child) => older.add(child)));
    for (const page of pages) {
      page.shade = page.role;
      if (isSwitching && !["free", "damaged"].includes(page.role)) page.shade = older.has(page) ? "current" : "new";
    }
    const rows = pages.filter(({ role }) => role === "current").flatMap((page) => page.rows).sort((one, other) =>
      one.revision - other.revision
    );
    const keys = [...new Set(rows.map(({ key }) => key))].sort();
    const index = new Map(keys.map((key) => [key, rows.filter((row) => row.key === key)]));
    return { ...disk, records: (disk.records ?? []).map(piece), pages, index };
  }
}
