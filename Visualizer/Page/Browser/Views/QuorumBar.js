// QuorumBar.js: the row below the ring in which an operator counts: who votes, whether that is a majority, and what has
// been saved.
//
// READ NEXT  LogTable.js

import { RingWithDisk } from "DiskView.js";
import { element, fill } from "Elements.js";
import { shortID } from "MachineAnimation.js";

export class RingWithQuorumBar extends RingWithDisk {
  draw(scene) {
    drawQuorumBar(this.svg.parentElement.nextElementSibling, scene);
    super.draw(scene);
  }
}

function drawQuorumBar(node, { clusters, files, recoveryCommand, isConcealed }) {
  const state = JSON.stringify([clusters, files, recoveryCommand, isConcealed]);
  if (node.state === state) return;
  [node.state, node.hidden] = [state, !clusters];
  if (!clusters) return;
  fill(
    node,
    recoveryCommand && element("p", { class: "tool" }, recoveryCommand.split(" ").map(word)),
    isConcealed
      ? element("p", {}, element("small", {}, "To see the members, ask for their status."))
      : clusters.map(clusterHealth),
    !isConcealed && clusters.length === 0 &&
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

function clusterHealth({ cluster, members, voters, working, needed, hasMajority }) {
  const memberBadge = ({ name, isLearner, works }) =>
    element("i", {
      class: `${isLearner ? "is-learner" : ""} ${works ? "" : "is-absent"}`,
      role: "img",
      "aria-label": `${isLearner ? "learner" : "voter"} ${name}${works ? "" : " isn't working"}`,
    }, name);
  return element(
    "p",
    { class: `tally ${hasMajority ? "" : "is-stuck"}` },
    element("small", {}, "cluster ", element("code", {}, shortID(cluster))),
    element(
      "span",
      { class: "seats" },
      members.filter(({ isLearner }) => !isLearner).map(memberBadge),
      members.filter(({ isLearner }) => isLearner).map(memberBadge),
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
