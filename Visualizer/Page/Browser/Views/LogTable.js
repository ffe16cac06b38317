// LogTable.js: all logs in one table beside a small ring, lined up by index as in the figures of the Raft paper.
//
// A story asks for it with `indexes` in its look, which names three columns. `matches` adds the leader's `matchIndex`.
//
// READ NEXT  OperationsClaims.js

import { fill, set, svgElement } from "Elements.js";
import { progressOf } from "Inspector.js";
import { RingWithQuorumBar } from "QuorumBar.js";
import { icons, termColorClass } from "Symbols.js";

const columnX = (number) => 190 + 98 * number;
const text = (classes, x, y, ...words) => svgElement("text", { class: classes, x, y }, words);

const beside = {
  width: 1180,
  height: 375,
  centre: { x: 370, y: 200, rx: 165, ry: 160 },
  table: "595 0",
  client: { x: 165, y: 45, textX: 120, textY: 48, anchor: "end", letters: 12 },
};
const below = {
  width: 580,
  height: 740,
  centre: { x: 310, y: 195, rx: 190, ry: 135 },
  table: "0 365",
  client: { x: 150, y: 35, textX: 108, textY: 38, anchor: "end", letters: 10 },
};

export class RingWithTable extends RingWithQuorumBar {
  constructor(root) {
    super(root);
    this.table = this.svg.appendChild(svgElement("g", { class: "log-table" }));
  }

  layoutOf(scene) {
    if (!this.display.indexes) return super.layoutOf(scene);
    const frame = this.space.width > 1.3 * this.space.height ? beside : below;
    const { x, y, rx, ry } = frame.centre;
    const places = scene.members.map((_, number) => {
      const angle = 2 * Math.PI * number / scene.members.length;
      return { x: x + rx * Math.sin(angle), y: y - ry * Math.cos(angle), cardX: 0, cardY: 0 };
    });
    return { ...frame, places, radius: 32, cardWidth: 200, cellWidth: 50 };
  }

  draw(scene) {
    super.draw(scene);
    const { indexes, matches } = this.display;
    if (indexes) set(this.table, { transform: `translate(${this.layout.table})` });
    const known = matches ? progressOf(scene, matches) : [];
    const state = indexes &&
      JSON.stringify([known, scene.members.map(({ role, term, entries }) => [role, term, entries])]);
    if (state === this.table.state) return;
    this.table.state = state;
    if (!indexes) return fill(this.table);
    fill(
      this.table,
      indexes.map((index, number) => text("column", columnX(number) + 43, 26, `index ${index}`)),
      matches && text("column", 530, 26, "matchIndex"),
      scene.members.map((member, number) => row(member, number, indexes, known)),
    );
  }
}

function row({ name, role, term, entries }, number, indexes, known) {
  const progress = known.find(({ follower }) => follower === name);
  return svgElement(
    "g",
    { class: `is-${role} ${termColorClass(term)}`, "data-name": name, transform: `translate(0 ${40 + 66 * number})` },
    svgElement("path", { class: "rule", d: "M0 0h580" }),
    text("name", 6, 42, name),
    text("status", 62, 28, svgElement("tspan", { class: "part" }, role)),
    text("row-term", 62, 54, `term ${term}`),
    indexes.map((index, column) => cell(entries.find((entry) => entry.index === index), column)),
    progress && text("match", 530, 42, progress.match),
  );
}

function cell(entry, column) {
  if (!entry) return null;
  const { index, term, label, state } = entry;
  return svgElement(
    "g",
    {
      class: `cell is-${state} ${termColorClass(term)}`,
      "data-label": label,
      "data-index": index,
      transform: `translate(${columnX(column)} 7)`,
    },
    svgElement("rect", { width: 86, height: 52, rx: 8 }),
    label
      ? text("label", 43, 23, label)
      : svgElement("path", { d: icons.leader, transform: "translate(43 18) scale(.8)" }),
    text("", 43, 44, `term ${term}`),
  );
}
