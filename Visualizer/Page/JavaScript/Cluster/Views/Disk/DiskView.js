// DiskView.js: shows the files on one member's disk, in place of the ring of members.
//
// The files are drawn as pieces: the records of the write-ahead log (WAL) and the pages of the database. The user can
// click a piece to see its bytes. In the sandbox, they can also corrupt it or cut the power, and see how the member
// recovers. This file keeps track of the selection, and arranges the panels:
//
//     the member, the client's latest request, and the sandbox's buttons
//     the WAL (DiskWAL.js)
//     the database (DiskDatabase.js)        the index, or the open piece's bytes (DiskBytes.js)
//     any error or repair that was reported for these files
//
// A story picks the panels with `diskParts` in its display options. Two parts only modify the database panel: "copies"
// adds the pages that a commit has replaced, and "lookup" hides the meta pages and numbers the revisions. The option
// `openPieceName` names a piece to open, such as "put x" or "page 0".
//
// READ NEXT  DiskParts.js

import { bytesPanel } from "DiskBytes.js";
import { databasePanel, indexPanel, memoryPanel, valuesPanel } from "DiskDatabase.js";
import { nameOf, sectorBytes } from "DiskParts.js";
import { walPanel } from "DiskWAL.js";
import { asInstance, element, fill, required } from "Elements.js";
import { Ring } from "Ring.js";
import { outcome, summary } from "RingClient.js";
import { truncate } from "Symbols.js";

/** @import { PieceAttributes } from "DiskParts.js" */
/** @import { StoredWrite } from "Types/SandboxData.js" */
/** @import { Call, Disk, DiskPart, DisplayOptions, Piece, Scene, SceneDisk, Selection } from "Types/Scene.js" */

/** @type {DiskPart[]} */
const defaultParts = ["log", "database", "copies", "index"];

/** How many characters of the client's request and its result fit in the header. */
const maxRequestLength = 24;
const maxResultLength = 22;
/** How many sectors the WAL panel shows, depending on what else needs the space. */
const walRows = { alone: 4, shared: 2, withDeepTree: 1 };
/** When we scroll to the open group of fields, this many collapsed ones stay visible above it. */
const contextGroups = 2;

/** A ring that gives way to the disk view whenever its scene has an open disk. */
export class RingWithDisk extends Ring {
  diskView;

  /** @param {HTMLElement} root */
  constructor(root) {
    super(root);
    this.diskView = new DiskView(this, root);
    this.svg.addEventListener("click", ({ target }) => {
      const diskIcon = asInstance(target, Element).closest(".disk");
      if (!diskIcon || this.isReadOnly) return;
      const member = required(diskIcon.closest(".member")).getAttribute("data-name");
      this.choose?.({ command: `disk ${member}` }, diskIcon);
    });
  }

  /**
   * @override
   * @param {Scene} scene
   */
  draw(scene) {
    super.draw(scene);
    this.svg.style.display = scene.disk ? "none" : "";
    this.diskView.draw(scene);
  }
}

class DiskView {
  ring;
  header = element("div", { class: "disk-header" });
  body = element("div", { class: "disk-body" });
  container = element("section", { id: "disk", hidden: "", tabindex: -1 }, this.header, this.body);

  /**
   * The location of the piece whose bytes are shown (`locationOf`), or null for none.
   * @type {string | null}
   */
  openLocation = null;
  /** Whether a piece has been opened yet. If so, the story's `openPieceName` option no longer applies. */
  hasOpenedPiece = false;
  /**
   * The file offset of the byte that the user has selected in the open piece, or null for none.
   * @type {number | null}
   */
  selectedOffset = null;

  /** @type {Scene | null} */
  drawnScene = null;
  /** @type {DisplayOptions | null} */
  drawnDisplay = null;
  /** The data in the header and the body as JSON, so we only redraw them when it changes. */
  drawnHeader = "";
  drawnBody = "";
  /**
   * The IDs of the pieces on screen, so that new ones can flash. Null while no disk is open.
   * @type {Set<number> | null}
   */
  drawnPieceIDs = null;

  /**
   * @param {Ring} ring
   * @param {HTMLElement} root
   */
  constructor(ring, root) {
    this.ring = ring;
    root.append(this.container);
  }

  /** @param {Scene} scene */
  draw(scene) {
    const previousMember = this.drawnScene?.disk?.member;
    const hadFocus = this.hasFocus;
    const wasTyping = document.activeElement instanceof HTMLInputElement;
    this.update(scene);
    if (this.ring.isReadOnly) return;

    // In the sandbox, the keyboard focus moves into the view when it opens, stays there when its buttons are replaced,
    // and returns to the member when it closes.
    if (scene.disk) {
      const wantsFocus = hadFocus || (!previousMember && !wasTyping);
      if (wantsFocus && !this.hasFocus) this.container.focus({ preventScroll: true });
    } else if (hadFocus) {
      const badge = this.ring.svg.querySelector(`[data-name="${previousMember}"] .badge`);
      if (badge instanceof SVGElement) badge.focus();
    }
  }

  get hasFocus() {
    return this.container.contains(document.activeElement);
  }

  /** @param {Scene} scene */
  update(scene) {
    const { disk } = scene;
    const { display } = this.ring;
    this.drawnScene = scene;
    this.container.hidden = !disk;

    // Forget the selection when the disk closes, or when a story moves to another step, which has its own options.
    if (!disk || display !== this.drawnDisplay) {
      this.openLocation = null;
      this.hasOpenedPiece = false;
      this.selectedOffset = null;
      this.drawnBody = "";
      this.drawnDisplay = display;
    }
    if (!disk) {
      this.drawnPieceIDs = null;
      return;
    }

    // The piece that a story wants to open may only be written partway through the step, so keep looking for it.
    if (!this.hasOpenedPiece) {
      const requested = piecesOf(disk).findLast((piece) => nameOf(piece) === display.openPieceName);
      if (requested) this.setOpenLocation(locationOf(requested));
    }
    this.updateHeader(scene, disk);
    this.updateBody(scene, disk);
  }

  // MARK: - The selection

  /** @param {string | null} location */
  setOpenLocation(location) {
    this.openLocation = location;
    this.hasOpenedPiece = true;
    this.selectedOffset = null;
  }

  /**
   * Shows or hides a piece's bytes.
   * @param {Piece} piece
   */
  togglePiece(piece) {
    const location = locationOf(piece);
    this.setOpenLocation(location === this.openLocation ? null : location);
    this.ring.draw(required(this.drawnScene));
    this.scrollToBytes();
  }

  /** @param {number} fileOffset */
  selectByte(fileOffset) {
    this.selectedOffset = fileOffset;
    this.ring.draw(required(this.drawnScene));
  }

  /** Scrolls to the open group of fields, or else the first field. On a phone, they start out below the screen. */
  scrollToBytes() {
    const list = this.body.querySelector(".fields");
    if (!list?.firstChild) return;

    const first = asInstance(list.firstChild, HTMLElement);
    const target = asInstance(list.querySelector("[open]") ?? first, HTMLElement);
    const collapsedHeight = target.previousSibling instanceof HTMLElement ? target.previousSibling.offsetHeight : 0;
    list.scrollTop = target.offsetTop - first.offsetTop - contextGroups * collapsedHeight;
    target.scrollIntoView({ block: "nearest" });
  }

  // MARK: - The header

  /**
   * @param {Scene} scene
   * @param {SceneDisk} disk
   */
  updateHeader({ members, calls }, disk) {
    const { isReadOnly } = this.ring;
    const role = members.find(({ name }) => name === disk.member)?.role ?? "down";
    const call = calls.findLast(({ time }) => time >= disk.firstFrameTime);
    const state = JSON.stringify([disk.member, role, call, isReadOnly, disk.previousFrameTime, disk.nextFrameTime]);
    if (state === this.drawnHeader) return;
    this.drawnHeader = state;

    const status = role === "down" || role === "paused" ? `is ${role}` : "is up";
    this.container.ariaLabel = `${disk.member}'s disk`;
    fill(
      this.header,
      element("b", { class: `is-${role}` }, `${disk.member} `, element("span", {}, status)),
      element("span", { class: "disk-call" }, call && callSummary(call)),
      !isReadOnly && this.headerButtons(disk, role === "down"),
    );
  }

  /**
   * @param {SceneDisk} disk
   * @param {boolean} isDown
   */
  headerButtons({ member, previousFrameTime, nextFrameTime }, isDown) {
    const powerButton = isDown
      ? this.button("Start", "power", { command: `start ${member}` })
      : this.button("Cut the power", "power", { command: `power-cut ${member}` });
    return element(
      "span",
      { class: "chips" },
      this.button("‹ Earlier", "earlier", previousFrameTime ? { time: previousFrameTime } : null),
      this.button("Next change ›", "later", nextFrameTime ? { time: nextFrameTime } : null),
      powerButton,
      this.button("Wipe", "wipe", { command: `wipe ${member}` }),
      this.button("Close", "close", { command: "disk close" }),
    );
  }

  /**
   * @param {string} label
   * @param {string} name Identifies the button across redraws, so it keeps the focus.
   * @param {Selection | null} selection The command to run or the time to go to. Null disables the button.
   */
  button(label, name, selection) {
    const button = element("button", { "data-name": name }, label);
    if (selection) button.addEventListener("click", () => this.ring.choose?.(selection, button));
    else button.disabled = true;
    return button;
  }

  // MARK: - The panels

  /**
   * Redraws the panels if anything that they show has changed.
   * @param {Scene} scene
   * @param {Disk} disk
   */
  updateBody({ members }, disk) {
    const { display } = this.ring;
    const parts = display.diskParts ?? defaultParts;
    const runningMember = members.find(({ name, role }) => name === disk.member && role !== "down");
    const keysInMemory = parts.includes("memory") && runningMember ? runningMember.keys : null;
    const state = JSON.stringify([
      keysInMemory,
      disk.member,
      disk.records.map(({ id }) => id),
      disk.pages.map(({ id, role }) => id + role),
      disk.unsyncedIDs,
      disk.startupError,
      disk.repairMessage,
      this.openLocation,
      this.selectedOffset,
      display,
    ]);
    if (state === this.drawnBody) return;
    this.drawnBody = state;

    // Redrawing replaces the scrollable lists, so carry their positions over.
    const fieldsTop = this.body.querySelector(".fields")?.scrollTop ?? 0;
    const keysTop = this.body.querySelector(".keys")?.scrollTop ?? 0;
    this.drawPanels(disk, parts, keysInMemory);
    this.body.querySelector(".fields")?.scrollTo({ top: fieldsTop });
    this.body.querySelector(".keys")?.scrollTo({ top: keysTop });
    this.scrollToNotableRecord();
  }

  /** Scrolls the WAL back to a record that's open or corrupt. It scrolls from the bottom, so offsets are negative. */
  scrollToNotableRecord() {
    const record = this.body.querySelector('.record:is([aria-pressed="true"], .is-damaged)');
    if (!record) return;
    const row = required(record.closest(".sector"));
    const list = required(record.closest(".sectors"));
    list.scrollTop = Math.min(0, row.getBoundingClientRect().top - list.getBoundingClientRect().top);
  }

  /**
   * @param {Disk} disk
   * @param {DiskPart[]} parts
   * @param {StoredWrite[] | null} keysInMemory
   */
  drawPanels(disk, parts, keysInMemory) {
    const pieces = piecesOf(disk);
    const openPiece = pieces.find((piece) => locationOf(piece) === this.openLocation);
    const previousIDs = this.drawnPieceIDs;
    this.drawnPieceIDs = new Set(pieces.map(({ id }) => id));

    /** @type {PieceAttributes} */
    const attributesOf = (piece, classes) => {
      const isNew = previousIDs !== null && !previousIDs.has(piece.id);
      return this.pieceAttributes(piece, classes, { isNew, isOpen: piece.id === openPiece?.id });
    };

    const partClasses = parts.map((part) => `has-${part}`).join(" ");
    this.body.className = `disk-body ${partClasses} ${openPiece ? `opens-${openPiece.type}` : ""}`;
    fill(
      this.body,
      parts.includes("memory") && memoryPanel(keysInMemory),
      parts.includes("log") && walPanel(disk, attributesOf, visibleWALRows(disk, parts, Boolean(openPiece))),
      parts.includes("database") && databasePanel(disk, attributesOf, parts),
      parts.includes("values") && !openPiece && valuesPanel(disk),
      parts.includes("index") && !openPiece && indexPanel(disk),
      openPiece && this.openPiecePanel(openPiece, disk),
      statusMessage(disk),
    );
  }

  /**
   * Returns the attributes that a piece's buttons have in every panel.
   * @param {Piece} piece
   * @param {string} classes
   * @param {{ isNew: boolean, isOpen: boolean }} state
   */
  pieceAttributes(piece, classes, { isNew, isOpen }) {
    const name = nameOf(piece);
    const role = "page" in piece ? piece.role : "";
    const colorRole = "page" in piece ? piece.colorRole : "written";
    const stateClasses = `${piece.isSynced ? "" : "is-unsynced"} ${isNew ? "is-flashing" : ""}`;
    return {
      class: `piece is-${piece.type} is-${colorRole} ${stateClasses} ${classes}`,
      "data-name": `${classes} ${name} ${piece.start}`,
      "aria-pressed": isOpen,
      "aria-label": [name, role, piece.isSynced ? "" : "not synced"].filter(Boolean).join(", "),
      "data-role": role,
      "data-type": piece.type,
      title: name,
      onclick: () => this.togglePiece(piece),
    };
  }

  /**
   * @param {Piece} piece
   * @param {Disk} disk
   */
  openPiecePanel(piece, disk) {
    const selection = { fileOffset: this.selectedOffset, select: this.selectByte.bind(this) };
    return bytesPanel(piece, disk, selection, !this.ring.isReadOnly && this.corruptionButtons(piece, disk.member));
  }

  /**
   * Creates the buttons that corrupt a piece at the selected byte, or by default at its last byte that isn't zero.
   * @param {Piece} piece
   * @param {string} member
   */
  corruptionButtons(piece, member) {
    const lastNonzeroOffset = piece.start + Math.max(0, piece.hex.length / 2 - 1);
    const offset = this.selectedOffset ?? lastNonzeroOffset;
    const sector = Math.floor(offset / sectorBytes);
    const file = fileOf(piece);
    return element(
      "span",
      { class: "chips" },
      !piece.isSynced &&
        this.button(`Cut the power at byte ${offset}`, "tear", { command: `power-cut ${member} ${file} ${offset}` }),
      this.button(`Flip a bit in byte ${offset}`, "flip", { command: `flip ${member} ${file} ${offset}` }),
      this.button(`Zero sector ${sector}`, "zero", { command: `zero ${member} ${file} ${sector}` }),
    );
  }
}

/** @param {Disk} disk */
function piecesOf({ records, pages }) {
  return [...records, ...pages];
}

/**
 * Returns the name that commands use for a piece's file.
 * @param {Piece} piece
 */
function fileOf(piece) {
  return "page" in piece ? "db" : "log";
}

/**
 * Identifies a piece by its file and offset. Unlike its ID, this stays the same when its bytes change.
 * @param {Piece} piece
 */
function locationOf(piece) {
  return `${fileOf(piece)} ${piece.start}`;
}

/**
 * Returns how many WAL sectors fit alongside the other panels.
 * @param {Disk} disk
 * @param {DiskPart[]} parts
 * @param {boolean} showsBytes
 */
function visibleWALRows({ pages, startupError }, parts, showsBytes) {
  if (parts.includes("database")) {
    return pages.some(({ type }) => type === "branch") ? walRows.withDeepTree : walRows.shared;
  }
  return showsBytes || startupError ? walRows.shared : walRows.alone;
}

/**
 * Shows a client's request and its result, as in "put x 1 → OK".
 * @param {Call} call
 */
function callSummary({ text, outputs }) {
  const output = outputs.at(-1);
  const result = output ? truncate(summary(output), maxResultLength) : "waiting…";
  return [`${truncate(text, maxRequestLength)} → `, element("b", { class: outcome(output) }, result)];
}

/**
 * Shows why the member couldn't start, how it repaired its WAL, or what's wrong with its database. Null if all is well.
 * @param {Disk} disk
 */
function statusMessage({ member, startupError, repairMessage, databaseError }) {
  const message = startupError || repairMessage || databaseError;
  if (!message) return null;

  const source = message === databaseError ? "etcdutl db check" : member;
  const isError = message !== repairMessage;

  // Splitting at backticks leaves the quoted commands at the odd indexes.
  const spans = message.split("`").map((span, index) => (index % 2 === 1 ? element("u", {}, span) : span));
  const attributes = { class: `disk-message ${isError ? "is-error" : ""}`, role: "status", tabindex: 0 };
  return element("p", attributes, element("b", {}, `${source} says: `), spans);
}
