// RingMember.js: draws one member in the ring, as a round badge with a card beside it (RingCard.js).
//
// The badge has the member's name and an icon for its role. An arc around it shrinks as the election timer runs down.
// Each term has a color, which is shared by its leader's badge and the entries that leader creates. This file only sets
// the classes, and Ring.css turns them into colors and outlines.
//
// READ NEXT  RingCard.js

import { asInstance, set, svgElement } from "Elements.js";
import { createCard, formatLease, updateCard } from "RingCard.js";
import { conditionLabels, faultLabels, icons, termColorClass, truncate } from "Symbols.js";

/** @import { Layout, MemberPlace } from "RingLayout.js" */
/** @import { DisplayOptions, SceneMember } from "Types/Scene.js" */

/** The distance from the badge's circle to the timer's arc, in SVG units. */
const timerGap = 8;
/** The badge radius at which icons have their natural size. */
const unscaledRadius = 46;
/** Vertical offsets from the badge's center, as fractions of its radius. */
const offsets = { icon: -0.42, nameBelowIcon: 0.36, nameAlone: 0.2 };
/** A name's font size, in radii, is `sizeBudget` divided by its length, up to `maxSize`. */
const nameText = { maxLength: 9, maxSize: 0.58, sizeBudget: 2.6 };
/** How many keys a screen reader announces. */
const maxSpokenKeys = 5;

/** @type {Partial<Record<string, string>>} */
const roleIcons = { leader: icons.leader, down: icons.down, paused: icons.paused };

/** @type {WeakMap<Element, string>} The inputs that each member was last drawn from, as JSON. */
const drawnInputs = new WeakMap();

/** Creates a blank member for `updateMember` to fill in. */
export function createMember() {
  const badge = svgElement(
    "g",
    { class: "badge" },
    svgElement("circle", { class: "track" }),
    svgElement("circle", { class: "timer", pathLength: 1, transform: "rotate(-90)" }),
    svgElement("circle", { class: "member-circle" }),
    svgElement("path", { class: "role-icon" }),
    svgElement("text", { class: "member-name" }),
  );
  return svgElement("g", {}, badge, createCard());
}

/**
 * Returns the clickable part of a member's element.
 * @param {Element} node
 */
export function badgeOf(node) {
  return asInstance(node.firstChild, SVGElement);
}

/**
 * @param {Element} node An element from `createMember`.
 * @param {SceneMember} member
 * @param {MemberPlace} place
 * @param {Layout} layout
 * @param {DisplayOptions} display
 */
export function updateMember(node, member, place, layout, display) {
  const [badge, card] = node.children;
  updateTimer(badge, display.hiddenParts.includes("timers") ? null : member.timer, layout.radius + timerGap);

  // The timer moves on every frame. The rest rarely changes, so we skip it when we can.
  const withoutTimer = { ...member, timer: 0, countdown: 0, lease: member.lease && formatLease(member.lease) };
  const inputs = JSON.stringify([withoutTimer, place, layout.cardWidth, display]);
  if (drawnInputs.get(node) === inputs) return;
  drawnInputs.set(node, inputs);

  // If roles are hidden, a running member is drawn as a standalone server.
  const role = display.hiddenParts.includes("roles") && member.role !== "down" ? "standalone" : member.role;
  const classes = ["member", `is-${role}`, termColorClass(member.term)];
  if (member.isWriting) classes.push("is-writing");
  if (member.diskFault) classes.push("is-faulty");
  if (member.isUnrecorded) classes.push("is-unrecorded");
  if (isDownOnPurpose(member)) classes.push("is-waiting");
  set(node, { class: classes.join(" "), "data-name": member.name });

  set(badge, { transform: `translate(${place.x} ${place.y})`, "aria-label": screenReaderLabel(member) });
  updateCircle(badge, member.name, isDownOnPurpose(member) ? undefined : roleIcons[role], layout.radius);
  updateCard(card, member, place, layout, display);
}

/**
 * @param {Element} badge
 * @param {number | null} remaining The fraction of the election timeout that's left, or null to hide the timer.
 * @param {number} radius
 */
function updateTimer(badge, remaining, radius) {
  const [track, arc] = badge.children;
  const hasTimer = remaining !== null;
  // The circle's path length is set to 1, so a single dash draws that fraction of it.
  set(arc, {
    r: radius,
    "stroke-dasharray": `${hasTimer ? remaining.toFixed(3) : 0} 1`,
    visibility: hasTimer && remaining > 0 ? "visible" : "hidden",
  });
  set(track, { r: radius, visibility: hasTimer ? "visible" : "hidden" });
}

/**
 * @param {Element} badge
 * @param {string} name
 * @param {string | undefined} iconPath
 * @param {number} radius
 */
function updateCircle(badge, name, iconPath, radius) {
  const [_track, _arc, circle, icon, label] = badge.children;
  set(circle, { r: radius });
  set(icon, {
    d: iconPath ?? "",
    transform: `translate(0 ${radius * offsets.icon}) scale(${radius / unscaledRadius})`,
  });

  const length = Math.min(nameText.maxLength, name.length);
  const fontSize = radius * Math.min(nameText.maxSize, nameText.sizeBudget / length);
  const y = radius * (iconPath ? offsets.nameBelowIcon : offsets.nameAlone);
  set(label, { y, "font-size": fontSize }, truncate(name, nameText.maxLength));
}

/**
 * Whether a member is down because of something an operator did, rather than a fault.
 * @param {SceneMember} member
 */
function isDownOnPurpose({ condition }) {
  return condition === "notStarted" || condition === "restored" || condition === "removed";
}

/** @param {SceneMember} member */
function screenReaderLabel({ name, role, term, entries, keys, diskFault, condition }) {
  if (condition) return `${name}: ${conditionLabels[condition]}`;

  const committed = entries.filter((entry) => entry.state === "committed").length;
  const phrases = [`${role} in term ${term}`, `${committed} of ${entries.length} entries committed`];
  for (const { key, value } of keys.slice(0, maxSpokenKeys)) phrases.push(`${key} is ${value}`);
  if (diskFault) phrases.push(faultLabels[diskFault]);
  return `${name}: ${phrases.join(", ")}`;
}
