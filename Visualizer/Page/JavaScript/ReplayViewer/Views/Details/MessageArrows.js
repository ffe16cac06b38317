// MessageArrows.js: draws the Raft messages in a replay's sequence diagram (MembersView.js).
//
//     ───────>    received
//     ─────✕      the traces show that it never arrived
//     ─────?      the traces don't show what became of it
//
// A message that's currently in flight also gets a dot, which slides along its arrow during playback.
//
// READ NEXT  TimeAxis.js

import { svgElement } from "Elements.js";

/** @import { Diagram } from "MembersView.js" */
/** @import { MessageRow } from "Types/ReplayData.js" */

/** @typedef {{ message: MessageRow, x1: number, y1: number, x2: number, y2: number }} Arrow */

/** More arrows than this would blur together and be slow to draw. */
const maxArrows = 200;
/** The gap in pixels between a column's center and the end of an arrow. */
const columnGap = 8;
/** A message that doesn't arrive stops `gap` pixels short of its receiver, and `drop` pixels below its start. */
const undelivered = { gap: 28, drop: 7 };
/** An arrowhead that points right, with its tip at the origin. */
const arrowheadPath = "M-7 -3.2 L0 0 L-7 3.2";
const dotRadius = 6;

/**
 * Draws the messages in view, or an evenly spaced sample if there are too many.
 * @param {Diagram} diagram
 */
export function drawMessages(diagram) {
  const messages = visibleMessages(diagram);
  const stride = Math.ceil(messages.length / maxArrows);
  const arrows = messages.filter((_, index) => index % stride === 0).map((message) => layOutArrow(diagram, message));
  return {
    arrows: arrows.map(drawArrow),
    dots: arrows.map((arrow) => inFlightDot(diagram, arrow)),
    omittedCount: messages.length - arrows.length,
  };
}

/** @param {Diagram} diagram */
function visibleMessages({ pane, axis }) {
  const { hiddenKinds, key } = pane.settings;
  const members = new Set(pane.filter.visibleMembers);
  const messages = pane.chapter.during(axis.first, axis.last, "messages").filter(({ member, receiver, kind }) =>
    members.has(member) && members.has(receiver) && !hiddenKinds.includes(kind)
  );
  if (!key) return messages;

  // If the user is following a key, we only keep messages that start or end at one of the events shown.
  const shownEvents = new Set(axis.lines.map((event) => event.number));
  return messages.filter(({ startEvent, arrivalEvent }) =>
    shownEvents.has(startEvent) || shownEvents.has(arrivalEvent)
  );
}

/**
 * @param {Diagram} diagram
 * @param {MessageRow} message
 * @returns {Arrow}
 */
function layOutArrow({ x, axis }, message) {
  const senderX = x(message.member);
  const receiverX = x(message.receiver);
  const direction = Math.sign(receiverX - senderX);
  const x1 = senderX + direction * columnGap;
  const y1 = axis.y(message.departureEvent);
  if (message.arrivalEvent < 0) {
    return { message, x1, y1, x2: receiverX - direction * undelivered.gap, y2: y1 + undelivered.drop };
  }
  return { message, x1, y1, x2: receiverX - direction * columnGap, y2: axis.y(message.arrivalEvent) };
}

/** @param {MessageRow} message */
function colorClass({ kind, delivery, isRejection }) {
  if (delivery === "notRecorded") return "quiet";
  return delivery !== "received" || isRejection ? "failure" : kind;
}

/** @param {Arrow} arrow */
function drawArrow({ message, x1, y1, x2, y2 }) {
  const degrees = (Math.atan2(y2 - y1, x2 - x1) * 180) / Math.PI;
  const failureSymbol = message.delivery === "notRecorded" ? "?" : "✕";
  const tip = message.delivery === "received"
    ? svgElement("path", { d: arrowheadPath, transform: `translate(${x2} ${y2}) rotate(${degrees})` })
    : svgElement("text", { class: "middle name outlined", x: x2, y: y2 }, failureSymbol);
  const classes = `message ${colorClass(message)} ${message.delivery} ${message.isResponse ? "response" : ""}`;
  return svgElement(
    "g",
    { class: classes, "data-kind": message.kind },
    svgElement("line", { x1, y1, x2, y2 }),
    tip,
    svgElement("title", {}, message.label),
  );
}

/**
 * Draws a dot where an arrow crosses the cursor. Returns null unless the message has left and is yet to arrive.
 * @param {Diagram} diagram
 * @param {Arrow} arrow
 */
function inFlightDot({ pane, axis: { cursorY } }, { message, x1, y1, x2, y2 }) {
  // During playback the cursor runs ahead of the current event, so we have to check both.
  const hasLeft = message.departureEvent <= pane.currentEvent.number || y1 < cursorY;
  const willArrive = message.arrivalEvent > pane.currentEvent.number && y2 >= cursorY;
  if (!hasLeft || !willArrive) return null;

  // A horizontal arrow has no single crossing point, so its dot goes in the middle.
  const fraction = y2 > y1 ? Math.max(0, (cursorY - y1) / (y2 - y1)) : 0.5;
  return svgElement(
    "g",
    { class: `in-flight ${colorClass(message)}` },
    svgElement("circle", { cx: x1 + (x2 - x1) * fraction, cy: cursorY, r: dotRadius }),
    svgElement("title", {}, message.label),
  );
}
