// RingCard.js: draws the card that shows a member's state beside its badge in the ring.
//
//     follower  term 2  slow disk       the status line
//     (disk) [x=1] [y=2]                the log (RingLog.js)
//     x=1 y=2  revision 3               the data line: the keys, and a note
//
// A story can hide what it hasn't explained yet. Without the log, the card shows the member's vote next to the disk. If
// terms are hidden too, it just shows the keys in large type. Measurements are in SVG units.
//
// READ NEXT  RingLog.js

import { fill, set, svgElement } from "Elements.js";
import { fullCardWidth } from "RingLayout.js";
import { diskIndent, logCells, revisionCells, updateCells } from "RingLog.js";
import { conditionLabels, faultLabels, truncate } from "Symbols.js";

/** @import { Layout, MemberPlace } from "RingLayout.js" */
/** @import { DisplayOptions, SceneMember } from "Types/Scene.js" */

/** @typedef {"log" | "vote" | "keys"} CardContent */
/** @typedef {{ x: number, "text-anchor": string }} Alignment */

const diskIcon = { width: 18, y: 35 };
const statusY = 14;
/** The spacing within the status line, and between the keys and their note. */
const textGaps = { status: 8, noteBeside: 10, noteBelow: 28 };
/** The data line's baseline for each kind of content. */
const dataY = { log: 104, vote: 53, keys: 46 };
/** How far a card without a log moves down to stay level with its badge. */
const shortCardOffsets = { withoutRole: 14, twoLines: 22, oneLine: 44 };
/** Approximate character widths, for estimating how much text fits. */
const characterWidths = { keys: 11, note: 7.5 };
/** The keys get at least this many characters, however long the note is. */
const minKeysLength = 7;

/** Creates a blank card for `updateCard` to fill in. */
export function createCard() {
  return svgElement(
    "g",
    { class: "card" },
    svgElement("text", { class: "status", y: statusY, "aria-hidden": true }),
    svgElement(
      "g",
      { class: "disk" },
      svgElement("path", { d: "M0 4c0-5.3 18-5.3 18 0v16c0 5.3-18 5.3-18 0z" }),
      svgElement("path", { d: "M0 4c0 5.3 18 5.3 18 0M0 12c0 5.3 18 5.3 18 0" }),
    ),
    svgElement("g", { class: "cells", role: "group" }),
    svgElement("text", { class: "data", y: dataY.log, "aria-hidden": true }),
  );
}

/**
 * @param {Element} card
 * @param {SceneMember} member
 * @param {MemberPlace} place
 * @param {Layout} layout
 * @param {DisplayOptions} display
 */
export function updateCard(card, member, place, layout, display) {
  const [statusLine, disk, log, dataLine] = card.children;
  const { cardWidth } = layout;
  const content = cardContent(display);
  const alignment = textAlignment(place, cardWidth, content);
  set(card, { transform: `translate(${place.cardX} ${place.cardY + verticalOffset(member, place, display)})` });

  set(statusLine, alignment);
  fill(statusLine, statusSpans(member, display, cardWidth));
  set(disk, {
    transform: `translate(${place.isLeft ? cardWidth - diskIcon.width : 0} ${diskIcon.y})`,
    visibility: content === "keys" ? "hidden" : "visible",
  });

  const title = display.showsRevisions ? "Revisions" : "Log";
  const cellsOf = display.showsRevisions ? revisionCells : logCells;
  set(log, { "aria-label": `${title} of ${member.name}`, "aria-hidden": content !== "log" });
  updateCells(log, content === "log" ? cellsOf(member) : [], place, layout);

  set(dataLine, { ...alignment, y: dataY[content], class: content === "keys" ? "data large" : "data" });
  if (content === "vote") {
    set(dataLine, { x: alignment.x + (place.isLeft ? -diskIndent : diskIndent) });
    fill(dataLine, svgElement("tspan", { class: "annotation" }, member.vote ? `voted for ${member.vote}` : "no vote"));
  } else {
    fill(dataLine, dataSpans(member, display, cardWidth, alignment));
  }
}

/**
 * Decides what goes below the status line.
 * @param {DisplayOptions} display
 * @returns {CardContent}
 */
function cardContent({ hiddenParts }) {
  if (!hiddenParts.includes("logs")) return "log";
  return hiddenParts.includes("terms") ? "keys" : "vote";
}

/** @param {MemberPlace} place */
function isBelowBadge(place) {
  return place.cardY > place.y;
}

/**
 * Aligns the text toward the badge. Below the badge it's centered, unless it has to line up with the disk icon.
 * @param {MemberPlace} place
 * @param {number} cardWidth
 * @param {CardContent} content
 * @returns {Alignment}
 */
function textAlignment(place, cardWidth, content) {
  if (isBelowBadge(place) && content === "keys") return { x: place.x - place.cardX, "text-anchor": "middle" };
  return place.isLeft ? { x: cardWidth, "text-anchor": "end" } : { x: 0, "text-anchor": "start" };
}

/**
 * @param {SceneMember} member
 * @param {MemberPlace} place
 * @param {DisplayOptions} display
 */
function verticalOffset(member, place, display) {
  const content = cardContent(display);
  if (content === "log" || isBelowBadge(place)) return 0;
  if (display.hiddenParts.includes("roles")) return shortCardOffsets.withoutRole;
  return content === "vote" || member.keys.length > 0 ? shortCardOffsets.twoLines : shortCardOffsets.oneLine;
}

/**
 * Draws the role, the term and at most one remark. On a narrow card, the remark replaces the term.
 * @param {SceneMember} member
 * @param {DisplayOptions} display
 * @param {number} cardWidth
 */
function statusSpans(member, { hiddenParts }, cardWidth) {
  const faults = [];
  if (member.diskFault) faults.push(faultLabels[member.diskFault]);
  if (member.delay) faults.push(`+${member.delay} ms`);

  let remark = "";
  if (member.isUnrecorded) remark = "not recorded";
  else if (faults.length > 0) remark = faults.join(", ");
  else if (isAwaitingElectionResult(member) && !hiddenParts.includes("logs")) remark = `voted ${member.vote}`;

  const role = member.condition ? conditionLabels[member.condition] : member.role;
  const hasRoomForTerm = cardWidth >= fullCardWidth || !remark;
  const showsTerm = !hiddenParts.includes("terms") && member.term >= 0 && hasRoomForTerm;
  return [
    !hiddenParts.includes("roles") && svgElement("tspan", { class: "role-label" }, role),
    showsTerm && svgElement("tspan", { class: "term", dx: textGaps.status }, `term ${member.term}`),
    remark &&
    svgElement("tspan", { class: faults.length > 0 ? "fault-label" : "annotation", dx: textGaps.status }, remark),
  ];
}

/**
 * Whether a follower has voted, but its log shows nothing from the winner yet.
 * @param {SceneMember} member
 */
function isAwaitingElectionResult({ role, vote, term, entries, snapshot }) {
  if (role !== "follower" || !vote) return false;
  const lastEntry = entries.at(-1);
  return lastEntry ? lastEntry.term !== term : !snapshot;
}

/**
 * Draws the keys and the note. They share a line if there's a log, and otherwise the note goes underneath.
 * @param {SceneMember} member
 * @param {DisplayOptions} display
 * @param {number} cardWidth
 * @param {Alignment} alignment
 */
function dataSpans(member, display, cardWidth, alignment) {
  const note = dataNote(member, display);
  const sharesLine = cardContent(display) === "log";
  const keysWidth = cardWidth - (sharesLine ? characterWidths.note * note.length : 0);
  const maxLength = Math.max(minKeysLength, Math.floor(keysWidth / characterWidths.keys));
  const keys = truncate(member.keys.map(({ key, value }) => `${key}=${value}`).join(" "), maxLength);
  const keysSpan = svgElement("tspan", { class: "key-values" }, keys);
  if (!note) return [keysSpan];

  const noteSpan = svgElement("tspan", { class: "annotation" }, note);
  if (keys) set(noteSpan, sharesLine ? { dx: textGaps.noteBeside } : { x: alignment.x, dy: textGaps.noteBelow });
  return [keysSpan, noteSpan];
}

/**
 * Returns the most relevant note to show after the keys, or "".
 * @param {SceneMember} member
 * @param {DisplayOptions} display
 */
function dataNote({ lease, clusterLabel, hasMultipleClusters, revision = 0 }, { showsClusters, showsRevisions }) {
  if (lease !== null) return formatLease(lease);
  if (clusterLabel && (hasMultipleClusters || showsClusters)) return `cluster ${clusterLabel}`;
  return showsRevisions && revision > 0 ? `revision ${revision}` : "";
}

/**
 * Formats a lease's remaining time, rounded up to a tenth of a second.
 * @param {number} milliseconds
 */
export function formatLease(milliseconds) {
  return `lease ${(Math.ceil(milliseconds / 100) / 10).toFixed(1)} s`;
}
