// RequestView.js: the panel that follows one client request through the cluster.
//
// A waterfall chart breaks the request's latency down into phases, the same ones as in the `write` and `read` diagrams.
// Below it are the request's steps on all members, each linking to that point in the replay.
//
// READ NEXT  Elements.js

import { element, heading, note } from "Elements.js";

/** @import { HistoryPane } from "HistoryPane.js" */
/** @import { RequestFact, StepNumber } from "Types/ReplayData.js" */

/**
 * Returns the request that the user has pinned, or else the one that the current step belongs to, or else the latest to
 * arrive. If the user is following a key, only requests for that key count.
 * @param {HistoryPane} pane
 */
export function currentRequest({ chapter, now, settings }) {
  const arrived = chapter.tables.requests.filter(({ startStep, key }) =>
    startStep <= now.number && (!settings.key || key === settings.key)
  );
  const pinned = arrived.find(({ startStep }) => startStep === settings.request);
  if (pinned) return pinned;

  const inProgress = arrived.findLast(({ steps, endStep }) => now.number < endStep && steps.includes(now.number));
  return inProgress ?? arrived.at(-1);
}

/** @param {HistoryPane} pane */
export function requestView(pane) {
  const request = currentRequest(pane);
  if (!request) return [heading("Request"), note("No request has arrived up to this moment.")];
  const member = pane.recording.members[request.member];
  const subtitle = `${request.command} · request ${request.number} of ${member}`;

  // While the user is making predictions, the rest of the request would give away the answers.
  const showsFuture = !pane.viewer.isQuiz;
  const steps = request.steps.filter((step) => showsFuture || step <= pane.now.number);
  const showsOutcome = showsFuture || request.endStep <= pane.now.number + 1;
  return [
    heading("Request", note(subtitle), element("div", { class: "group" }, pinButton(pane, request))),
    showsOutcome && request.latency && waterfall(pane, request),
    showsOutcome && request.replyStep < 0 && note("These traces contain no response."),
    !request.hasAllSteps && omittedStepsNote(request, member),
    element("div", { class: "rows" }, element("table", {}, steps.map((step) => stepRow(pane, step)))),
  ];
}

/**
 * @param {HistoryPane} pane
 * @param {RequestFact} request
 */
function pinButton({ viewer, settings }, request) {
  const isPinned = settings.request === request.startStep;
  const onclick = () => viewer.change({ request: isPinned ? -1 : request.startStep });
  const title = "Keep showing this request";
  return element("button", { "aria-pressed": isPinned, "data-name": "keep", title, onclick }, "keep");
}

/**
 * @param {RequestFact} request
 * @param {string} member
 */
function omittedStepsNote(request, member) {
  const command = `visualizer ${request.diagramKind} --members ${member} --request ${request.number} --from TRACES`;
  return note(
    "This replay has too many requests to follow them all. To see this one, run: ",
    element("code", {}, command),
  );
}

/**
 * Draws a bar for each phase, starting where the previous one ended.
 * @param {HistoryPane} pane
 * @param {RequestFact} request
 */
function waterfall(pane, request) {
  const phases = pane.chapter.tables.latencyPhases.filter(({ startStep }) => startStep === request.startStep);
  const total = phases.reduce((sum, { nanoseconds }) => sum + nanoseconds, 0);
  const rows = [];
  let elapsed = 0;
  for (const { name, duration, nanoseconds, colorClass } of phases) {
    const style = `margin-left: ${(100 * elapsed) / total}%; width: ${(100 * nanoseconds) / total}%`;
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
 * @param {HistoryPane} pane
 * @param {StepNumber} number
 */
function stepRow(pane, number) {
  const { chapter, now } = pane;
  const step = chapter.steps[number - chapter.first];
  let rowClass = "";
  if (number === now.number) rowClass = "current";
  else if (number > now.number) rowClass = "later";
  return element(
    "tr",
    { class: rowClass },
    element("td", { class: "duration" }, step && pane.formatTime(step.time)),
    element("td", {}, pane.link(number, step?.text ?? "a step in another chapter")),
  );
}
