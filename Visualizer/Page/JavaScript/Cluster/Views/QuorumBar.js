// QuorumBar.js: the bar below the ring that shows whether a cluster has a quorum, and which backups exist.
//
// A cluster can only accept writes while a quorum, a majority of its voting members, is working. Adding or removing a
// member can change how many that takes, so the bar does the counting:
//
//     cluster 3f2a  (n1) (n2) (n3)  2 of 3 work, 2 needed        backup.db  x=1 y=2  revision 3
//
// After a restore or a forced start, it also shows that command, and there may be several clusters. The bar is hidden
// until operator commands are in use, because scenes don't have this data before then (MachineAnimation.js).
//
// READ NEXT  LogTable.js

import { RingWithDisk } from "DiskView.js";
import { asInstance, element, fill } from "Elements.js";
import { shortID } from "MachineAnimation.js";

/** @import { MemberHealth } from "Types/SandboxData.js" */
/** @import { ClusterHealth, Scene, Store } from "Types/Scene.js" */

/** The recovery flags that the stories are about. They're shown in bold. */
const notableFlags = /token|bump|mark|force/;
/** The flags that every restore has. Narrow screens leave them out. */
const routineFlags = /^--(name|initial-cluster)=/;

/** How much of a snapshot file's content to preview. */
const maxPreviewKeys = 3;
const maxPreviewLength = 24;

export class RingWithQuorumBar extends RingWithDisk {
  quorumBar;
  /** The bar's data as JSON, so we only redraw when it changes. */
  drawnQuorumBar = "";

  /** @param {HTMLElement} root The ring's container. The bar is drawn in the element that follows it. */
  constructor(root) {
    super(root);
    this.quorumBar = asInstance(root.nextElementSibling, HTMLElement);
  }

  /**
   * @override
   * @param {Scene} scene
   */
  draw(scene) {
    this.drawQuorumBar(scene);
    super.draw(scene);
  }

  /** @param {Scene} scene */
  drawQuorumBar({ clusters, backups, recoveryCommand, isConcealed }) {
    const state = JSON.stringify([clusters, backups, recoveryCommand, isConcealed]);
    if (state === this.drawnQuorumBar) return;
    this.drawnQuorumBar = state;
    this.quorumBar.hidden = !clusters;
    if (!clusters) return;

    let health;
    if (isConcealed) {
      health = element("p", {}, element("small", {}, "To see the members, ask for their status."));
    } else if (clusters.length === 0) {
      health = element("p", { class: "quorum-status has-no-quorum" }, element("b", {}, "No cluster is up"));
    } else {
      health = clusters.map(clusterCard);
    }
    fill(this.quorumBar, recoveryCommand && commandCard(recoveryCommand), health, backups?.map(snapshotCard));
  }
}

/** @param {string} command */
function commandCard(command) {
  const words = command.split(" ").map((word) => {
    const tag = notableFlags.test(word) ? "b" : "span";
    return [element(tag, { class: routineFlags.test(word) ? "is-routine" : "" }, word), " "];
  });
  return element("p", { class: "recovery-command" }, words);
}

/**
 * Draws a cluster's members and its quorum. Learners come last, since they don't vote.
 * @param {ClusterHealth} health
 */
function clusterCard({ clusterID, members, voters, working, needed, hasQuorum }) {
  const voterBadges = members.filter(({ isLearner }) => !isLearner).map(memberBadge);
  const learnerBadges = members.filter(({ isLearner }) => isLearner).map(memberBadge);
  const count = `${working} of ${voters} ${working === 1 ? "works" : "work"}`;
  return element(
    "p",
    { class: `quorum-status ${hasQuorum ? "" : "has-no-quorum"}` },
    element("small", {}, "cluster ", element("code", {}, shortID(clusterID))),
    element("span", { class: "member-badges" }, voterBadges, learnerBadges),
    element("span", {}, element("b", {}, count), `, ${needed} needed`),
  );
}

/** @param {MemberHealth} member */
function memberBadge({ name, isLearner, isHealthy }) {
  const classes = `${isLearner ? "is-learner" : ""} ${isHealthy ? "" : "is-unhealthy"}`;
  const description = `${isLearner ? "learner" : "voter"} ${name}${isHealthy ? "" : " isn't working"}`;
  return element("i", { class: classes, role: "img", "aria-label": description }, name);
}

/** @param {Store} file */
function snapshotCard({ name, revision, keys }) {
  const pairs = keys.slice(0, maxPreviewKeys).map(({ key, value }) => `${key}=${value}`);
  let preview = pairs.join(" ").slice(0, maxPreviewLength);
  if (keys.length > maxPreviewKeys) preview += " …";
  return element(
    "p",
    { class: "file" },
    element("b", {}, name),
    element("code", {}, preview),
    element("small", {}, `revision ${revision}`),
  );
}
