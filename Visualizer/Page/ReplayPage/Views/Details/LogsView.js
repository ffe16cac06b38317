// LogsView.js: the logs of all members, as in one frame of the replication picture.
//
// Only a few indexes fit. They are the newest ones, unless the member of the current step lags so far that its log
// would not be visible.
//
// READ NEXT  KeysView.js

import { element, heading, note, rem } from "Elements.js";
import { termColorClass } from "Symbols.js";

const numbers = ["commit", "durable", "applied"];

export function logsView(pane) {
  const logs = pane.at("logs");
  const indexes = columns(pane, logs);
  const entries = pane.at("entries").filter(({ index }) => indexes[0] <= index && index <= indexes.at(-1));
  const edge = (words) => element("th", { class: "edge" }, words);
  return [
    heading(
      "Logs",
      note(
        "number = term · thick = known to be committed · dashed = only in memory · struck out = differs from " +
          "the leader's",
      ),
    ),
    element(
      "table",
      {},
      element(
        "tr",
        {},
        element("th", { style: `width: ${nameWidth(pane)}rem` }),
        indexes.map((index) => element("th", { scope: "col" }, index)),
        numbers.map(edge),
      ),
      pane.members.map((member) => row(pane, member, logs.find((log) => log.member === member), indexes, entries)),
    ),
  ];
}

/** In rem. */
function nameWidth({ recording }) {
  return Math.min(8, 1 + 0.55 * Math.max(...recording.members.map((name) => name.length)));
}

function columns(pane, logs) {
  const count = Math.max(3, Math.floor((pane.part("panels").clientWidth / rem() - 13 - nameWidth(pane)) / 2.9));
  const newest = Math.max(0, ...logs.filter(({ member }) => pane.shows(member)).map(({ last }) => last));
  const own = logs.find(({ member }) => member === pane.now.member).last;
  const last = Math.max(count, own > newest - count ? newest : own + 2);
  return Array.from({ length: count }, (_, place) => last - count + 1 + place);
}

function row(pane, member, log, indexes, entries) {
  const name = element("th", { scope: "row" }, pane.recording.members[member]);
  if (!log) return element("tr", {}, name, element("td", { class: "quiet", colspan: indexes.length }, "no events yet"));
  const [conflict] = pane.at("conflicts", member);
  const cells = indexes.map((index) => {
    const entry = entries.find((each) => each.member === member && each.index === index);
    return entry ? box(pane, entry, log, conflict) : gap(index, log);
  });
  return element(
    "tr",
    {},
    name,
    cells,
    numbers.map((number) => element("td", { class: number }, log[number] < 0 ? "?" : log[number])),
  );
}

function box(pane, { index, term, command, from }, log, conflict) {
  const differs = conflict && conflict.first <= index && index <= conflict.last;
  let status = index <= log.commit ? "committed" : "open";
  if (differs) status = "conflicting";
  const isInMemory = log.durable >= 0 && index > log.durable;
  const classes = `box ${status} ${termColorClass(term)} ${isInMemory ? "in-memory" : ""} ${
    from === pane.now.from ? "fresh" : ""
  }`;
  return element(
    "td",
    { class: classes, title: `entry ${index} of term ${term}: ${command}`, "data-index": index },
    element("span", {}, term),
    element("small", {}, command),
  );
}

function gap(index, { first, commit, isWhole }) {
  if (index >= first || index > commit) return element("td", {});
  return element("td", { class: "gone", title: isWhole ? "in the snapshot" : "not recorded" }, isWhole ? "--" : "?");
}
