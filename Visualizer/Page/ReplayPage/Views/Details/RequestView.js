// RequestView.js: where the time of one request went, and its steps on all members and disks.
//
// The request is the one that the viewer has selected, or else the one to which the current step belongs, or else the
// last one that arrived. The durations are those of the pictures `write` and `read`.
//
// READ NEXT  Elements.js

import { element, heading, note } from "Elements.js";

export function currentRequest(pane) {
  const { chapter, now, settings } = pane;
  const arrived = chapter.tables.requests.filter(({ from, key }) =>
    from <= now.from && (!settings.key || key === settings.key)
  );
  return arrived.find(({ from }) => from === settings.request) ??
    arrived.findLast(({ steps, until }) => now.from < until && steps.includes(now.from)) ?? arrived.at(-1);
}

export function requestView(pane) {
  const request = currentRequest(pane);
  if (!request) return [heading("Request"), note("No request has arrived up to this moment.")];
  const member = pane.recording.members[request.member];
  const isSelected = pane.settings.request === request.from;
  const select = () => pane.viewer.change({ request: isSelected ? -1 : request.from });
  // The rest of the request would give away the answers.
  const steps = request.steps.filter((step) => !pane.viewer.predicts || step <= pane.now.from);
  const isTold = !pane.viewer.predicts || request.until <= pane.now.from + 1;
  return [
    heading(
      "Request",
      note(`${request.command} · request ${request.number} of ${member}`),
      element(
        "div",
        { class: "group" },
        element("button", {
          "aria-pressed": isSelected,
          "data-name": "keep",
          title: "Keep showing this request",
          onclick: select,
        }, "keep"),
      ),
    ),
    isTold && request.total && waterfall(pane, request),
    isTold && request.reply < 0 && note("These traces contain no response."),
    !request.isFollowed &&
    note(
      "This replay has too many requests to follow them all. To see this one, run: ",
      element(
        "code",
        {},
        `visualizer ${request.picture} --members ${member} --request ${request.number} --from TRACES`,
      ),
    ),
    element("div", { class: "rows" }, element("table", {}, steps.map((step) => stepRow(pane, step)))),
  ];
}

function waterfall(pane, request) {
  const parts = pane.chapter.tables.parts.filter(({ from }) => from === request.from);
  const whole = parts.reduce((sum, { nanoseconds }) => sum + nanoseconds, 0);
  const row = (name, duration, bar) =>
    element(
      "tr",
      { class: "part" },
      element("td", {}, name),
      element("td", { class: "duration" }, duration),
      element("td", { class: "scale" }, bar),
    );
  let start = 0;
  const rows = parts.map(({ name, duration, nanoseconds, ink }) => {
    const style = `margin-left: ${(100 * start) / whole}%; width: ${(100 * nanoseconds) / whole}%`;
    start += nanoseconds;
    return row(name, duration, element("div", { class: `bar ${ink}`, style }));
  });
  return element("table", {}, rows, row("total", request.total));
}

function stepRow(pane, number) {
  const { chapter, now } = pane;
  const step = chapter.steps[number - chapter.first];
  return element(
    "tr",
    { class: { 0: "current", 1: "later" }[Math.sign(number - now.from)] ?? "" },
    element("td", { class: "duration" }, step && pane.when(step)),
    element("td", {}, pane.link(number, step?.words ?? "a step in another chapter")),
  );
}
