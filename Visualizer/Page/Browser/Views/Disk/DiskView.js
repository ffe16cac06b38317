// DiskView.js: the open disk of a member, which covers the ring.
//
//     the member, the client's last request, and in the sandbox the buttons
//     the log            DiskParts.js
//     the database       DiskParts.js         the index, or the bytes of one record or page
//     what the member has said about its files
//
// A story chooses the `parts` in its `display`; "copies" are the pages that a commit has just written or replaced. It
// `opens` a piece by its name, such as "put x" or "page 0". "lookup" leaves out the meta pages and numbers the
// revisions. "memory" and "values" are the keys in memory and in the database.
//
// READ NEXT  DiskParts.js

import { bytesPart, memoryPart, valuesPart } from "DiskBytes.js";
import { databasePart, indexPart, logPart, nameOf, sectorBytes } from "DiskParts.js";
import { element, fill } from "Elements.js";
import { Ring } from "Ring.js";
import { outcome, summary } from "RingClient.js";
import { truncate } from "Symbols.js";

export class RingWithDisk extends Ring {
  constructor(root) {
    super(root);
    this.disk = new DiskView(this, root);
    this.svg.addEventListener("click", ({ target }) => {
      if (target.closest(".disk") && !this.isReadOnly) {
        this.choose({ command: `disk ${target.closest(".member").dataset.name}` });
      }
    });
  }

  draw(scene) {
    super.draw(scene);
    this.svg.style.display = scene.disk ? "none" : "";
    this.disk.draw(scene);
  }
}

class DiskView {
  /** The piece that the reader has opened, by its file and its first byte; null if the reader has closed it. */
  opened = undefined;
  /** The byte that the reader has chosen in it. */
  byte = null;
  /** The pieces that were drawn last. Any other one lights up. */
  known = null;

  constructor(ring, root) {
    [this.head, this.body] = [element("div", { class: "disk-head" }), element("div", { class: "disk-body" })];
    this.node = element("section", { id: "disk", hidden: "", tabindex: -1 }, this.head, this.body);
    this.ring = ring;
    root.append(this.node);
  }

  /** In the sandbox, the focus moves into the disk, stays there while its buttons change, and returns to the member. */
  draw(scene) {
    const before = this.scene?.disk?.member;
    const focused = document.activeElement;
    const isInside = this.node.contains(focused);
    this.drawParts(scene);
    if (this.ring.isReadOnly) return;
    const hasOpened = !before && !focused.matches("input");
    if (scene.disk && (isInside || hasOpened) && !this.node.contains(document.activeElement)) {
      this.node.focus({ preventScroll: true });
    }
    if (!scene.disk && isInside) this.ring.svg.querySelector(`[data-name="${before}"] .badge`)?.focus();
  }

  drawParts(scene) {
    const { disk } = (this.scene = scene);
    const { display, isReadOnly } = this.ring;
    this.node.hidden = !disk;
    if (!disk || display !== this.display) {
      [this.opened, this.byte, this.state, this.display] = [undefined, null, null, display];
    }
    if (!disk) return void (this.known = null);
    // The piece that a story opens may be written only during its step.
    if (this.opened === undefined) {
      this.open([...disk.records, ...disk.pages].findLast((piece) => nameOf(piece) === display.opens));
    }
    this.drawHead(scene, !isReadOnly);
    const member = scene.members.find(({ name, role }) => name === disk.member && role !== "down");
    const memory = display.parts?.includes("memory") && member ? member.keys : null;
    const state = JSON.stringify([
      memory,
      disk.member,
      disk.records.map(({ id }) => id),
      disk.pages.map(({ id, role }) => id + role),
      disk.unsynced,
      disk.failure,
      disk.repair,
      this.opened,
      this.byte,
      display,
    ]);
    if (state === this.state) return;
    this.state = state;
    const places = [".fields", ".keys"].map((list) => [list, this.body.querySelector(list)?.scrollTop ?? 0]);
    this.drawBody(disk, display.parts ?? ["log", "database", "copies", "index"], memory);
    for (const [list, top] of places) this.body.querySelector(list)?.scrollTo({ top });
    // The log shows its end, unless an earlier record is open or damaged.
    const [sectors, record] = [".sectors", '.record:is([aria-pressed="true"], .is-damaged)'].map((selector) =>
      this.body.querySelector(selector)
    );
    if (record) {
      sectors.scrollTop = Math.min(
        0,
        record.closest(".sector").getBoundingClientRect().top - sectors.getBoundingClientRect().top,
      );
    }
  }

  open(piece) {
    [this.opened, this.byte] = [piece && placeOf(piece), null];
  }

  /** The click on a piece. On a phone, its bytes are below the first screen. */
  toggle(piece) {
    this.open(placeOf(piece) === this.opened ? null : piece);
    this.ring.draw(this.scene);
    const fields = this.body.querySelector(".fields");
    const first = fields?.querySelector("[open]") ?? fields?.firstChild;
    if (!first) return;
    fields.scrollTop = first.offsetTop - fields.firstChild.offsetTop - 2 * (first.previousSibling?.offsetHeight ?? 0);
    first.scrollIntoView({ block: "nearest" });
  }

  button(words, name, wish) {
    return element("button", {
      "data-name": name,
      ...(wish ? { onclick: () => this.ring.choose(wish) } : { disabled: "" }),
    }, words);
  }

  drawHead({ disk, members, calls }, canAct) {
    const name = disk.member;
    const role = members.find((member) => member.name === name)?.role ?? "down";
    const call = calls.findLast(({ time }) => time >= disk.since);
    const output = call?.outputs.at(-1);
    const state = JSON.stringify([name, role, call, canAct, disk.before, disk.next]);
    if (this.head.state === state) return;
    this.head.state = state;
    this.node.ariaLabel = `${name}'s disk`;
    fill(
      this.head,
      element(
        "b",
        { class: `is-${role}` },
        `${name} `,
        element("span", {}, ["down", "paused"].includes(role) ? `is ${role}` : "is up"),
      ),
      element(
        "span",
        { class: "disk-call" },
        call &&
          [
            `${truncate(call.text, 24)} → `,
            element(
              "b",
              { class: outcome(output) },
              output ? truncate(summary(output), 22) : "waiting…",
            ),
          ],
      ),
      canAct &&
        element(
          "span",
          { class: "chips" },
          this.button("‹ Earlier", "earlier", disk.before && { time: disk.before }),
          this.button("Next change ›", "later", disk.next && { time: disk.next }),
          role === "down"
            ? this.button("Start", "power", { command: `start ${name}` })
            : this.button("Cut the power", "power", { command: `power-cut ${name}` }),
          this.button("Wipe", "wipe", { command: `wipe ${name}` }),
          this.button("Close", "close", { command: "disk close" }),
        ),
    );
  }

  drawBody(disk, parts, memory) {
    const all = [...disk.records, ...disk.pages];
    const opened = all.find((piece) => placeOf(piece) === this.opened);
    const known = this.known ?? new Set(all.map(({ id }) => id));
    this.known = new Set(all.map(({ id }) => id));
    /** The attributes that all pictures of a piece share. */
    const marks = (piece, classes) => ({
      class: `piece is-${piece.type} is-${piece.shade ?? "written"} ${piece.isSynced ? "" : "is-unsynced"} ${
        known.has(piece.id) ? "" : "is-lit"
      } ${classes}`,
      "data-name": `${classes} ${nameOf(piece)} ${piece.start}`,
      "aria-pressed": piece.id === opened?.id,
      "aria-label": [nameOf(piece), piece.role, piece.isSynced ? "" : "not synced"].filter(Boolean).join(", "),
      "data-role": piece.role ?? "",
      "data-type": piece.type,
      title: nameOf(piece),
      onclick: () => this.toggle(piece),
    });
    const said = disk.failure || disk.repair || disk.problem;
    const speaker = said === disk.problem ? "etcdutl db check" : disk.member;
    // The log gets the rows that the other parts leave.
    let sectors = opened || disk.failure ? 2 : 4;
    if (parts.includes("database")) sectors = disk.pages.some(({ type }) => type === "branch") ? 1 : 2;
    const pick = (byte) => (event) => {
      event.stopPropagation();
      this.byte = byte;
      this.ring.draw(this.scene);
    };
    this.body.className = `disk-body ${parts.map((part) => `has-${part}`).join(" ")} ${
      opened ? `opens-${opened.type}` : ""
    }`;
    fill(
      this.body,
      parts.includes("memory") && memoryPart(memory),
      parts.includes("log") && logPart(disk, marks, sectors),
      parts.includes("database") && databasePart(disk, marks, parts),
      parts.includes("values") && !opened && valuesPart(disk),
      opened
        ? bytesPart(opened, disk, this.byte, pick, !this.ring.isReadOnly && this.damageButtons(disk, opened))
        : parts.includes("index") && indexPart(disk),
      said &&
        element(
          "p",
          { class: `disk-said ${said === disk.repair ? "" : "is-error"}`, role: "status", tabindex: 0 },
          element("b", {}, `${speaker} says: `),
          said.split("`").map((words, place) => (place % 2 ? element("u", {}, words) : words)),
        ),
    );
  }

  damageButtons({ member }, piece) {
    const [file, byte] = [
      placeOf(piece).split(" ")[0],
      this.byte ?? piece.start + Math.max(0, piece.hex.length / 2 - 1),
    ];
    const sector = Math.floor(byte / sectorBytes);
    return element(
      "span",
      { class: "chips" },
      !piece.isSynced &&
        this.button(`Cut the power at byte ${byte}`, "tear", { command: `power-cut ${member} ${file} ${byte}` }),
      this.button(`Flip a bit in byte ${byte}`, "flip", { command: `flip ${member} ${file} ${byte}` }),
      this.button(`Zero sector ${sector}`, "zero", { command: `zero ${member} ${file} ${sector}` }),
    );
  }
}

function placeOf(piece) {
  return `${"page" in piece ? "db" : "log"} ${piece.start}`;
}
