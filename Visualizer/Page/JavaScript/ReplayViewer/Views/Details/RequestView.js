// RequestView.js: the panel that follows one client request through the cluster.
//
// A waterfall chart breaks the request's latency down into phases, the same ones as in the `write` and `read` diagrams.
// Below it are the request's events on all members, each linking to that point in the replay.
//
// Requests are identified by `startEvent`, the event at which they reached a member.
//
// READ NEXT  Elements.js

import { element, heading, note } from "Elements.js";

/** @import { HistoryPane } from "HistoryPane.js" */
/** @import { RequestRow, EventNumber } from "Types/ReplayData.js" */

/** The value of the `request` setting while no request is pinned. */
export const noPinnedRequest = -1;

/**
 * Chooses the request to show, or returns undefined if none has arrived yet.
 * @param {HistoryPane} pane
 */
export function currentRequest({ chapter, currentEvent, settings }) {
  // If the user is following a key, only the requests for that key count.
  let candidates = chapter.tables.requests.filter((request) => request.startEvent <= currentEvent.number);
  if (settings.key) candidates = candidates.filter((request) => request.key === settings.key);

  const pinned = candidates.find((request) => request.startEvent === settings.request);
  if (pinned) return pinned;

  // Prefer the request that the current event is part of, and fall back to the latest one.
  const inProgress = candidates.filter((request) => currentEvent.number < request.endEvent);
  return inProgress.findLast((request) => request.events.includes(currentEvent.number)) ?? candidates.at(-1);
}

/**
 * Returns the panel's content at the pane's current event.
 * @param {HistoryPane} pane
 */
export function requestView(pane) {
  const request = currentRequest(pane);
  if (!request) return [heading("Request"), note("No request has arrived up to this moment.")];

  const member = pane.recording.members[request.member];
  const subtitle = `${request.command} · request ${request.number} of ${member}`;
  /** @type {HTMLElement[]} */
  const content = [heading("Request", note(subtitle), element("div", { class: "group" }, pinButton(pane, request)))];

  // A quiz asks the user to predict what happens next, so later events and the outcome would give away the answers.
  const revealedEvents = request.events.filter((event) => !pane.viewer.isQuiz || event <= pane.currentEvent.number);
  const showsOutcome = revealedEvents.length === request.events.length;
  if (showsOutcome) {
    const hasReply = request.replyEvent >= 0;
    if (request.latency) content.push(waterfall(pane, request));
    if (!hasReply) content.push(note("These traces contain no response."));
  }

  if (!request.hasAllEvents) content.push(omittedEventsNote());
  const rows = revealedEvents.map((event) => eventLine(pane, event));
  content.push(element("div", { class: "rows" }, element("table", {}, rows)));
  return content;
}

/**
 * Creates the toggle that keeps this request in the panel when later ones arrive.
 * @param {HistoryPane} pane
 * @param {RequestRow} request
 */
function pinButton({ viewer, settings }, request) {
  const isPinned = settings.request === request.startEvent;
  const onclick = () => viewer.change({ request: isPinned ? noPinnedRequest : request.startEvent });
  const title = "Keep showing this request";
  return element("button", { "aria-pressed": isPinned, "data-name": "keep", title, onclick }, "keep");
}

/** A busy replay only has all the events of some requests (RequestRows.swift). This says how to see the others. */
function omittedEventsNote() {
  return note(
    "This replay has too many requests to follow them all. For one with fewer, run: ",
    element("code", {}, "visualizer replay --keys KEY --from TRACES"),
  );
}

/**
 * Draws a bar for each phase, starting where the previous one ended.
 * @param {HistoryPane} pane
 * @param {RequestRow} request
 */
function waterfall(pane, request) {
  const phases = pane.chapter.tables.latencyPhases.filter(({ startEvent }) => startEvent === request.startEvent);
  const total = phases.reduce((sum, { nanoseconds }) => sum + nanoseconds, 0);
  const rows = [];
  let elapsed = 0;
  for (const { name, duration, nanoseconds, colorClass } of phases) {
    const startPercent = (100 * elapsed) / total;
    const widthPercent = (100 * nanoseconds) / total;
    const style = `margin-left: ${startPercent}%; width: ${widthPercent}%`;
    rows.push(waterfallRow(name, duration, element("div", { class: `bar ${colorClass}`, style })));
    elapsed += nanoseconds;
  }
  return element("table", {}, rows, waterfallRow("total", request.latency));
}

/**
 * @param {string} name
 * @param {string} duration
 * @param {Element} [bar]
 */
function waterfallRow(name, duration, bar) {
  return element(
    "tr",
    { class: "phase" },
    element("td", {}, name),
    element("td", { class: "duration" }, duration),
    element("td", { class: "bar-cell" }, bar),
  );
}

/**
 * Creates a row that links to one of the request's events. Long recordings are decoded one chapter at a time, so an
 * event outside the current chapter gets no time or description.
 * @param {HistoryPane} pane
 * @param {EventNumber} number
 */
function eventLine(pane, number) {
  const { chapter, currentEvent } = pane;
  const event = chapter.events[number - chapter.first];

  let rowClass = "";
  if (number === currentEvent.number) rowClass = "current";
  else if (number > currentEvent.number) rowClass = "later";
  return element(
    "tr",
    { class: rowClass },
    element("td", { class: "duration" }, event && pane.formatTime(event.time)),
    element("td", {}, pane.link(number, event?.text ?? "a step in another chapter")),
  );
}
