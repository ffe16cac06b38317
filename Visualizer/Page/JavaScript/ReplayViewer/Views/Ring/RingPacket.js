// RingPacket.js: draws a packet (a Raft message, client request or reply) and moves it across the ring.
//
// A routine packet such as a heartbeat is a dot, log entries are a box, and everything else is a labeled pill. A lost
// packet stops partway and fades out. Sizes are in SVG units.
//
// READ NEXT  RingClient.js

import { set, svgElement } from "Elements.js";
import { cutGap, isLinkCut } from "RingPaths.js";
import { icons, termColorClass, truncate } from "Symbols.js";

/** @import { RingPaths } from "RingPaths.js" */
/** @import { Packet, Scene } from "Types/Scene.js" */

const dotRadius = { heartbeat: 5.5, other: 3.5, hitArea: 16 };
const box = { height: 30, padding: 22, minEntryWidth: 44, entryCornerRadius: 7 };
const labelText = { maxLength: 13, characterWidth: 8.6, baseline: 5.5 };

/** The part of a path that a packet's center travels along. */
const traveledPart = { start: 0.06, length: 0.88 };
/** Where a lost packet stops, as a fraction of its path: just short of a receiver that's down, or else mid-network. */
const lossPoints = { receiverDown: 0.9, inNetwork: 0.6 };
/** The longest that a lost packet takes to fade, as a fraction of its transit time. */
const maxFadeDuration = 0.4;

/** @param {Packet} packet */
export function createPacket(packet) {
  return svgElement(
    "g",
    { class: `packet is-${packet.kind} ${termColorClass(packet.term)}`, "data-label": packet.label },
    svgElement("title", {}, packet.title),
    packet.kind === "dot" ? dotShapes(packet) : labeledShapes(packet),
  );
}

/** @param {Packet} packet */
function dotShapes({ type }) {
  return [
    svgElement("circle", { class: "hit-area", r: dotRadius.hitArea }),
    svgElement("circle", { r: type === "heartbeat" ? dotRadius.heartbeat : dotRadius.other }),
  ];
}

/** @param {Packet} packet */
function labeledShapes(packet) {
  const width = labeledWidth(packet);
  const { height } = box;
  const cornerRadius = packet.kind === "entry" ? box.entryCornerRadius : height / 2;
  // The entry that starts a leader's term has a crown instead of a label.
  const content = packet.label
    ? svgElement("text", { y: labelText.baseline }, truncate(packet.label, labelText.maxLength))
    : svgElement("path", { d: icons.leader, transform: "translate(0 2) scale(.8)" });
  return [svgElement("rect", { x: -width / 2, y: -height / 2, width, height, rx: cornerRadius }), content];
}

/** @param {Packet} packet */
function labeledWidth({ kind, label }) {
  const width = box.padding + labelText.characterWidth * truncate(label, labelText.maxLength).length;
  return kind === "entry" ? Math.max(box.minEntryWidth, width) : width;
}

/**
 * Moves a packet's element to where it is at the scene's time.
 * @param {Element} node
 * @param {Packet} packet
 * @param {Scene} scene
 * @param {RingPaths} paths
 */
export function movePacket(node, packet, scene, paths) {
  const { from, to, start, end, isLost } = packet;
  const progress = Math.max(0, (scene.time - start) / (end - start || 1));
  const stopsAt = isLost ? lossPoint(packet, scene) : 1;
  const traveled = isLost ? Math.min(progress, stopsAt) : ease(progress);

  const fadeDuration = Math.min(maxFadeDuration, 1 - stopsAt);
  const opacity = progress > stopsAt ? Math.max(0, 1 - (progress - stopsAt) / fadeDuration) : 1;

  // Dots and the client's packets travel on the line itself, and the others beside it.
  const staysOnLine = packet.kind === "dot" || from === "" || to === "";
  const fraction = traveledPart.start + traveledPart.length * traveled;
  const point = paths.pointAt(from, to, fraction, staysOnLine ? 0 : labeledWidth(packet));
  set(node, { transform: `translate(${point})`, opacity: opacity.toFixed(2) });
}

/**
 * Returns how far a lost packet gets. It stops near whatever caused the loss.
 * @param {Packet} packet
 * @param {Scene} scene
 */
function lossPoint({ from, to }, scene) {
  if (isLinkCut(scene, from, to)) return cutGap.start;
  const receiver = scene.members.find(({ name }) => name === to);
  return receiver?.role === "down" ? lossPoints.receiverDown : lossPoints.inNetwork;
}

/**
 * Softens a packet's start and stop by blending 60% constant speed with 40% of the smoothstep curve.
 * @param {number} progress From 0 to 1.
 */
function ease(progress) {
  const smoothstep = progress * progress * (3 - 2 * progress);
  return 0.6 * progress + 0.4 * smoothstep;
}
