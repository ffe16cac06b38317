// MembersView.js: a replay's sequence diagram. Members are columns, time flows down, and messages are arrows.
//
//      n1        n2        n3
//      █         │         │
//      █────────>○         │      n1 -> n2  Append 4@2
//      █──────●            │      the cursor marks the present, and a dot on it is a message in flight
//      ░       ╲           ░      the future is dimmed, or hidden while the user is predicting it
//
// A bar's width and color show the member's role. Events use the same symbols as our static diagrams (Palette.swift).
// TimeAxis.js supplies the vertical positions, and MessageArrows.js draws the messages.
//
// READ NEXT  MessageArrows.js

import { fill, rem, required, set, svgElement } from "Elements.js";
import { drawMessages } from "MessageArrows.js";
import { clamp } from "Numbers.js";
import { faultLabels, termColorClass } from "Symbols.js";
import { layOutTimeAxis } from "TimeAxis.js";

/** @import { HistoryPane } from "HistoryPane.js" */
/** @import { TimeAxis } from "TimeAxis.js" */
/** @import { MemberIndex, Role, ReplayEvent } from "Types/ReplayData.js" */

/**
 * @typedef {object} Diagram
 * @property {HistoryPane} pane
 * @property {number} width
 * @property {number} height
 * @property {number} columnWidth
 * @property {(member: MemberIndex) => number} x The center of a member's column.
 * @property {number} textX Where the event descriptions start, to the right of the columns.
 * @property {TimeAxis} axis
 */

/** Measurements are in pixels at this root font size. In projector mode, the whole diagram is scaled up. */
const normalFontSize = 14;
const header = { height: 74, nameY: 20, roleY: 35, termY: 48, remarksY: 66 };
const headerBox = { top: 8, height: 50, sideMargin: 3, cornerRadius: 8 };
const legendLines = { axisY: 26, messagesY: 42 };
const markerRadius = { plain: 3, withSymbol: 7.5 };
const timestampWidth = 66;
/** The timestamps and columns take `share` of the width, as long as each column stays within its limits. */
const columns = { share: 0.48, minWidth: 62, maxWidth: 112, rightMargin: 6 };
const cursorHeight = 22;
/** Descriptions or symbols that are closer together than this would overlap. */
const minLineSpacing = 15;
const characterWidths = { regular: 6.2, bold: 6.9 };

/** @type {Record<Role, number>} */
const barWidths = {
  leader: 20,
  candidate: 15,
  "pre-candidate": 13,
  follower: 9,
  learner: 9,
  paused: 9,
  unknown: 9,
  down: 5,
};

/**
 * @param {HistoryPane} pane
 * @param {Element} section The element that contains the diagram's SVG.
 */
export function drawMembers(pane, section) {
  const diagram = layOutDiagram(pane, section);
  const { width, height, axis: { cursorY } } = diagram;
  const { arrows, dots, omittedCount } = drawMessages(diagram);
  const cursor = svgElement("rect", { class: "cursor", y: cursorY - cursorHeight / 2, width, height: cursorHeight });
  const overlayClass = `dim-overlay ${pane.viewer.isQuiz ? "opaque" : ""}`;
  const futureOverlay = svgElement("rect", { class: overlayClass, y: cursorY + cursorHeight / 2, width, height });
  const headerBackground = svgElement("rect", { class: "header-background", width, height: header.height });

  const svg = required(section.firstElementChild);
  const summaries = pane.filter.visibleMembers.map((member) => Object.values(headerTexts(pane, member)).join(", "));
  set(svg, { viewBox: `0 0 ${width} ${height}`, "aria-label": summaries.join("; ") });

  // Later elements cover earlier ones, so the diagram scrolls underneath its header.
  fill(
    svg,
    cursor,
    roleBars(diagram),
    arrows,
    eventLines(diagram),
    futureOverlay,
    dots,
    headerBackground,
    pane.filter.visibleMembers.map((member) => columnHeader(diagram, member)),
    legend(diagram, omittedCount),
  );
}

/**
 * @param {HistoryPane} pane
 * @param {Element} section
 * @returns {Diagram}
 */
function layOutDiagram(pane, section) {
  const members = pane.filter.visibleMembers;
  const scale = rem() / normalFontSize;
  const width = section.clientWidth / scale;
  const height = section.clientHeight / scale;
  const preferredWidth = (width * columns.share - timestampWidth) / members.length;
  const columnWidth = clamp(preferredWidth, columns.minWidth, columns.maxWidth);
  return {
    pane,
    width,
    height,
    columnWidth,
    x: (member) => timestampWidth + columnWidth * (members.indexOf(member) + 0.5),
    textX: timestampWidth + columns.rightMargin + columnWidth * members.length,
    axis: layOutTimeAxis(pane, header.height, height),
  };
}

/**
 * Describes a member's current state.
 * @param {HistoryPane} pane
 * @param {MemberIndex} member
 */
function headerTexts(pane, member) {
  const state = pane.rows("roles", member).at(0);
  const remarks = pane.rows("faults", member).map(({ kind }) => faultLabels[kind]);
  if (pane.recording.inferredMembers.includes(member)) remarks.push("inferred");
  else if (state && pane.rows("unrecorded", member).length > 0) remarks.push("last known");
  return {
    name: pane.recording.members[member],
    role: state?.role ?? "no events",
    term: state && state.term >= 0 ? `term ${state.term}` : "",
    remarks: remarks.join(", "),
  };
}

/**
 * @param {Diagram} diagram
 * @param {MemberIndex} member
 */
function columnHeader({ pane, x, columnWidth }, member) {
  const state = pane.rows("roles", member).at(0);
  const roleClass = state && state.term >= 0 ? state.role : "absent";
  const box = svgElement("rect", {
    class: `role ${roleClass} ${termColorClass(state?.term)}`,
    x: x(member) - columnWidth / 2 + headerBox.sideMargin,
    y: headerBox.top,
    width: columnWidth - 2 * headerBox.sideMargin,
    height: headerBox.height,
    rx: headerBox.cornerRadius,
  });

  const { name, role, term, remarks } = headerTexts(pane, member);
  const isFaulty = pane.rows("faults", member).length > 0;
  /** @type {(y: number, classes: string, text: string) => Element} */
  const centered = (y, classes, text) => svgElement("text", { class: `middle ${classes}`, x: x(member), y }, text);
  return svgElement(
    "g",
    { class: "column-header" },
    box,
    centered(header.nameY, "name", name),
    centered(header.roleY, "small", role),
    centered(header.termY, "small", term),
    centered(header.remarksY, isFaulty ? "small failure" : "small quiet", remarks),
  );
}

/**
 * @param {Diagram} diagram
 * @param {number} omittedCount How many messages weren't drawn.
 */
function legend({ pane, textX }, omittedCount) {
  const axisText = pane.settings.isTrueTime ? "↓ true time" : "↓ one line per event, causes above effects";
  const messageText = omittedCount > 0
    ? `${omittedCount} messages are not drawn; zoom in`
    : "● in flight   ✕ lost   ? not recorded";
  return [
    svgElement("text", { class: "small quiet", x: textX, y: legendLines.axisY }, axisText),
    svgElement("text", { class: "small quiet", x: textX, y: legendLines.messagesY }, messageText),
  ];
}

/**
 * Draws a vertical bar for each period that a member spent in one role and term.
 * @param {Diagram} diagram
 */
function roleBars({ pane, x, axis, height }) {
  const { chapter } = pane;
  const periods = chapter.during(axis.first, axis.last, "roles").filter(({ member }) =>
    pane.filter.showsMember(member)
  );
  return periods.map(({ member, role, term, startEvent, endEvent }) => {
    const width = barWidths[role];
    const endY = endEvent > chapter.last ? axis.y(chapter.last) + cursorHeight / 2 : axis.y(endEvent);
    const top = Math.max(0, axis.y(startEvent));
    const bottom = Math.min(height, endY);
    const bounds = { x: x(member) - width / 2, y: top, width, height: Math.max(0, bottom - top) };
    const tooltip = svgElement("title", {}, term < 0 ? role : `${role}, term ${term}`);
    return svgElement("rect", { class: `role ${role} ${termColorClass(term)}`, ...bounds }, tooltip);
  });
}

/**
 * Draws each event's symbol on its member's bar, and its description on the right, as far as there's room.
 * @param {Diagram} diagram
 */
function eventLines(diagram) {
  const { pane, axis, textX } = diagram;
  const currentY = axis.y(pane.currentEvent.number);
  const lastSymbolY = pane.recording.members.map(() => -Infinity);
  let lastTextY = -Infinity;

  return axis.lines.map((event) => {
    const y = axis.y(event.number);
    const isCurrent = event === pane.currentEvent;
    // In a comparison, the inactive pane can be at an event that's not worth describing.
    if (isCurrent && event !== pane.captionEvent) return svgElement("text", { class: "current", x: textX, y }, "now");

    // The current event always gets its text. Others must keep clear of it, and of the text above them.
    const hasText = isCurrent || (y - lastTextY >= minLineSpacing && Math.abs(y - currentY) >= minLineSpacing);
    if (hasText) lastTextY = y;

    // A message already has an arrow, so it needs no symbol.
    const isMessage = event.messageKind !== "";
    const isCrowded = !hasText && y - lastSymbolY[event.member] < minLineSpacing;
    const hasSymbol = !isMessage && !isCrowded && pane.filter.showsMember(event.member);
    if (hasSymbol) lastSymbolY[event.member] = y;

    if (!hasText && !hasSymbol) return null;
    return svgElement(
      "g",
      { class: `line ${event.colorClass} ${isCurrent ? "current" : ""}`, onclick: () => pane.go(event.number) },
      hasSymbol && eventSymbol(event, diagram.x(event.member), y),
      hasText && eventText(diagram, event, y),
      svgElement("title", {}, event.text),
    );
  });
}

/**
 * Draws an event's symbol inside a circle, or just a small circle if it has no symbol of its own.
 * @param {ReplayEvent} event
 * @param {number} x
 * @param {number} y
 */
function eventSymbol(event, x, y) {
  if (event.hasGenericSymbol) {
    return svgElement("circle", { class: "event-marker", cx: x, cy: y, r: markerRadius.plain });
  }
  return [
    svgElement("circle", { class: "event-marker", cx: x, cy: y, r: markerRadius.withSymbol }),
    svgElement("text", { class: "middle small", x, y }, event.symbol),
  ];
}

/**
 * Draws an event's timestamp, and as much of its description as fits.
 * @param {Diagram} diagram
 * @param {ReplayEvent} event
 * @param {number} y
 */
function eventText({ pane, width, textX }, event, y) {
  const maxLength = (width - textX) / (event === pane.currentEvent ? characterWidths.bold : characterWidths.regular);
  const text = event.text.length > maxLength ? `${event.text.slice(0, Math.max(0, maxLength - 1))}…` : event.text;
  return [
    svgElement("text", { class: "time", x: timestampWidth, y }, pane.formatTime(event.time)),
    svgElement("text", { class: "event-label", x: textX, y }, text),
  ];
}
