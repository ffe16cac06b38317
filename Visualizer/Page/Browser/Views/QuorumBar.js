// QuorumBar.js: the row below the ring in which an operator counts: who votes, whether that is a majority, and what has
// been saved.
//
// READ NEXT  LogTable.js

import { RingWithDisk } from "DiskView.js";
import { element, fill } from "Elements.js";
import { short } from "MachineAnimation.js";

export class RingWithLedger extends RingWithDisk {
  draw(scene) {
    drawLedger(this.svg.parentElement.nextElementSibling, scene);
    super.draw(scene);
  }
}

function drawLedger(node, { tallies, files, tool, isVeiled }) {
  const state = JSON.stringify([tallies, files, tool, isVeiled]);
  if (node.state === state) return;
  [node.state, node.hidden] = [state, !tallies];
  if (!tallies) return;
  fill(
    node,
    tool && element("p", { class: "tool" }, tool.split(" ").map(word)),
    isVeiled ? element("p", {}, element("small", {}, "To see the members, ask for their status.")) : tallies.map(tally),
    !isVeiled && tallies.length === 0 &&
      element("p", { class: "tally is-stuck" }, element("b", {}, "No cluster is up")),
    files.map(file),
  );
}

/** The flags that a story is about are bold. A narrow screen leaves out those that every restore has. */
function word(text) {
  return [
    element(/token|bump|mark|force/.test(text) ? "b" : "span", {
      class: /^--(name|initial-cluster)=/.test(text) ? "is-usual" : "",
    }, text),
    " ",
  ];
}

function tally({ cluster, seats, voters, working, needed, hasMajority }) {
  const seat = ({ name, isLearner, works }) =>
    element("i", {
      class: `${isLearner ? "is-learner" : ""} ${works ? "" : "is-absent"}`,
      role: "img",
      "aria-label": `${isLearner ? "learner" : "voter"} ${name}${works ? "" : " isn't working"}`,
    }, name);
  return element(
    "p",
    { class: `tally ${hasMajority ? "" : "is-stuck"}` },
    element("small", {}, "cluster ", element("code", {}, short(cluster))),
    element(
      "span",
      { class: "seats" },
      seats.filter(({ isLearner }) => !isLearner).map(seat),
      seats.filter(({ isLearner }) => isLearner).map(seat),
    ),
    element(
      "span",
      {},
      element("b", {}, `${working} of ${voters} ${working === 1 ? "works" : "work"}`),
      `, ${needed} needed`,
    ),
  );
}

function file({ name, revision, keys }) {
  const content = keys.slice(0, 3).map(({ key, value }) => `${key}=${value}`).join(" ").slice(0, 24) +
    (keys.length > 3 ? " …" : "");
  return element(
    "p",
    { class: "file" },
    element("b", {}, name),
    element("code", {}, content),
    element("small", {}, `revision ${revision}`),
  );
}
