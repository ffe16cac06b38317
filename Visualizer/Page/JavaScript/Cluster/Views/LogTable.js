// LogTable.js: shows all the members' Raft logs in one table, aligned by index as in the Raft paper's figures.
//
// The ring normally draws each log next to its member, which makes them hard to compare. A story can ask for this table
// instead, by listing three log `indexes` in its display options. The ring then shrinks to make room. If
// `matchIndexLeader` is set, an extra column shows how much of each follower's log that leader knows to match its own.
//
//                     index 4    index 5    index 6    matchIndex
//     n1  leader      x=1        x=2
//     n2  follower    x=1                              4
//
// All coordinates are in SVG units.
//
// READ NEXT  OperationsClaims.js

import { fill, set, svgElement } from "Elements.js";
import { progressOf } from "Inspector.js";
import { RingWithQuorumBar } from "QuorumBar.js";
import { icons, termColorClass } from "Symbols.js";

/** @import { Child } from "Elements.js" */
/** @import { Layout } from "RingLayout.js" */
/** @import { Scene, SceneEntry, SceneMember } from "Types/Scene.js" */

const tableWidth = 580;
const header = { height: 40, baseline: 26 };
const columns = { nameX: 6, roleX: 62, firstEntryX: 190, entrySpacing: 98, matchX: 530 };
const row = { height: 66, baseline: 42, roleBaseline: 28, termBaseline: 54 };
const cell = { top: 7, width: 86, height: 52, cornerRadius: 8, iconY: 18, labelBaseline: 23, termBaseline: 44 };
const smallRingSizes = { radius: 32, cardWidth: 200, cellWidth: 50 };

/** The table goes beside the ring if the available space has a larger aspect ratio than this, and otherwise below. */
const sideBySideAspectRatio = 1.3;
const sideBySide = {
  width: 1180,
  height: 375,
  center: { x: 370, y: 200, rx: 165, ry: 160 },
  tableOrigin: { x: 595, y: 0 },
  client: { x: 165, y: 45, textX: 120, textY: 48, anchor: "end", maxTextLength: 12 },
};
const stacked = {
  width: tableWidth,
  height: 740,
  center: { x: 310, y: 195, rx: 190, ry: 135 },
  tableOrigin: { x: 0, y: 365 },
  client: { x: 150, y: 35, textX: 108, textY: 38, anchor: "end", maxTextLength: 10 },
};

export class RingWithTable extends RingWithQuorumBar {
  table = this.svg.appendChild(svgElement("g", { class: "log-table" }));
  /** The table's data as JSON, so we only redraw when it changes. Empty while there's no table. */
  drawnTable = "";

  get arrangement() {
    return this.space.width > sideBySideAspectRatio * this.space.height ? sideBySide : stacked;
  }

  /**
   * Makes room for the table by placing the members on a small ellipse, clockwise from the top.
   * @override
   * @param {Scene} scene
   * @returns {Layout}
   */
  layoutOf(scene) {
    if (!this.display.indexes) return super.layoutOf(scene);

    const { x, y, rx, ry } = this.arrangement.center;
    const places = scene.members.map((_, index) => {
      const angle = 2 * Math.PI * index / scene.members.length;
      return { x: x + rx * Math.sin(angle), y: y - ry * Math.cos(angle), cardX: 0, cardY: 0 };
    });
    return { ...this.arrangement, places, ...smallRingSizes };
  }

  /**
   * @override
   * @param {Scene} scene
   */
  draw(scene) {
    super.draw(scene);
    if (this.display.indexes) {
      this.drawTable(scene, this.display.indexes);
    } else if (this.drawnTable) {
      this.drawnTable = "";
      fill(this.table);
    }
  }

  /**
   * @param {Scene} scene
   * @param {number[]} indexes
   */
  drawTable(scene, indexes) {
    const { x, y } = this.arrangement.tableOrigin;
    set(this.table, { transform: `translate(${x} ${y})` });

    const leader = this.display.matchIndexLeader;
    const progress = leader ? progressOf(scene, leader) : [];
    const state = JSON.stringify([progress, scene.members.map(({ role, term, entries }) => [role, term, entries])]);
    if (state === this.drawnTable) return;
    this.drawnTable = state;

    const headings = indexes.map((index, column) =>
      text("column", columnX(column) + cell.width / 2, header.baseline, `index ${index}`)
    );
    if (leader) headings.push(text("column", columns.matchX, header.baseline, "matchIndex"));
    const rows = scene.members.map((member, rowIndex) => {
      const matchIndex = progress.find(({ follower }) => follower === member.name)?.match;
      return memberRow(member, rowIndex, indexes, matchIndex);
    });
    fill(this.table, headings, rows);
  }
}

/**
 * @param {SceneMember} member
 * @param {number} rowIndex
 * @param {number[]} indexes The log index in each column.
 * @param {number | undefined} matchIndex
 */
function memberRow({ name, role, term, entries }, rowIndex, indexes, matchIndex) {
  const top = header.height + row.height * rowIndex;
  const cells = indexes.map((index, column) => {
    const entry = entries.find((candidate) => candidate.index === index);
    return entry && entryCell(entry, column);
  });
  return svgElement(
    "g",
    { class: `is-${role} ${termColorClass(term)}`, "data-name": name, transform: `translate(0 ${top})` },
    svgElement("path", { class: "rule", d: `M0 0h${tableWidth}` }),
    text("name", columns.nameX, row.baseline, name),
    text("status", columns.roleX, row.roleBaseline, svgElement("tspan", { class: "role-label" }, role)),
    text("row-term", columns.roleX, row.termBaseline, `term ${term}`),
    cells,
    matchIndex !== undefined && text("match", columns.matchX, row.baseline, matchIndex),
  );
}

/**
 * Draws a log entry. The empty entry that a leader appends at the start of its term has no label, and shows a crown.
 * @param {SceneEntry} entry
 * @param {number} column
 */
function entryCell({ index, term, label, state }, column) {
  const centerX = cell.width / 2;
  const content = label
    ? text("label", centerX, cell.labelBaseline, label)
    : svgElement("path", { d: icons.leader, transform: `translate(${centerX} ${cell.iconY}) scale(.8)` });
  return svgElement(
    "g",
    {
      class: `cell is-${state} ${termColorClass(term)}`,
      "data-label": label,
      "data-index": index,
      transform: `translate(${columnX(column)} ${cell.top})`,
    },
    svgElement("rect", { width: cell.width, height: cell.height, rx: cell.cornerRadius }),
    content,
    text("", centerX, cell.termBaseline, `term ${term}`),
  );
}

/**
 * Returns the left edge of a column of entries.
 * @param {number} column
 */
function columnX(column) {
  return columns.firstEntryX + columns.entrySpacing * column;
}

/**
 * @param {string} className
 * @param {number} x
 * @param {number} y
 * @param {Child} content
 */
function text(className, x, y, content) {
  return svgElement("text", { class: className, x, y }, content);
}
