// LogsView.js: the panel that lines up all members' Raft logs by index, so that differences stand out.
//
//            7    8    9    commit  durable  applied
//     n1    [2]  [3]  [3]     8        9        8
//     n2    [2]  [3]          7        8        7
//
// Each box is an entry, labeled with its term. The last three columns show how far each log has been committed, fsynced
// and applied to the key-value store.
//
// READ NEXT  KeysView.js

import { element, heading, note, rem, required } from "Elements.js";
import { termColorClass } from "Symbols.js";

/** @import { HistoryPane } from "HistoryPane.js" */
/** @import { EntryRow, LogRow, MemberIndex } from "Types/ReplayData.js" */

const progressColumns = /** @type {const} */ (["commit", "durable", "applied"]);
const legend = "number = term · thick = known to be committed · dashed = only in memory · " +
  "struck out = differs from the leader's";

// Widths are in rem.
const nameColumn = { padding: 1, perCharacter: 0.55, maxWidth: 8 };
const entryWidth = 2.9;
/** The room for the progress columns and the panel's padding. */
const reservedWidth = 13;

const minEntryColumns = 3;
/** How many indexes to show past the end of a lagging log. */
const lookahead = 2;

/** @param {HistoryPane} pane */
export function logsView(pane) {
  const logs = pane.rows("logs");
  const indexes = visibleIndexes(pane, logs);
  const lastIndex = indexes[indexes.length - 1];
  const entries = pane.rows("entries").filter(({ index }) => indexes[0] <= index && index <= lastIndex);
  const header = element(
    "tr",
    {},
    element("th", { style: `width: ${nameWidth(pane)}rem` }),
    indexes.map((index) => element("th", { scope: "col" }, index)),
    progressColumns.map((title) => element("th", { class: "progress-column" }, title)),
  );
  const rows = pane.filter.visibleMembers.map((member) => {
    const log = logs.find((candidate) => candidate.member === member);
    return memberRow(pane, member, log, indexes, entries);
  });
  return [heading("Logs", note(legend)), element("table", {}, header, rows)];
}

/** @param {HistoryPane} pane */
function nameWidth({ recording }) {
  const longestName = Math.max(...recording.members.map((name) => name.length));
  return Math.min(nameColumn.maxWidth, nameColumn.padding + nameColumn.perCharacter * longestName);
}

/**
 * Chooses as many consecutive log indexes as fit in the panel.
 * @param {HistoryPane} pane
 * @param {LogRow[]} logs
 */
function visibleIndexes(pane, logs) {
  const availableWidth = pane.section("panels").clientWidth / rem() - reservedWidth - nameWidth(pane);
  const count = Math.max(minEntryColumns, Math.floor(availableWidth / entryWidth));

  // We show the newest entries, unless the current event's member lags so far that its log would be out of view.
  const newestIndex = Math.max(
    0,
    ...logs.filter(({ member }) => pane.filter.showsMember(member)).map(({ last }) => last),
  );
  const currentLog = required(logs.find(({ member }) => member === pane.currentEvent.member));
  const isLagging = currentLog.last <= newestIndex - count;
  const lastIndex = isLagging ? currentLog.last + lookahead : newestIndex;
  const firstIndex = Math.max(1, lastIndex - count + 1);
  return Array.from({ length: count }, (_, offset) => firstIndex + offset);
}

/**
 * @param {HistoryPane} pane
 * @param {MemberIndex} member
 * @param {LogRow | undefined} log
 * @param {number[]} indexes
 * @param {EntryRow[]} entries All members' entries at those indexes.
 */
function memberRow(pane, member, log, indexes, entries) {
  const name = element("th", { scope: "row" }, pane.recording.members[member]);
  if (!log) return element("tr", {}, name, element("td", { class: "quiet", colspan: indexes.length }, "no events yet"));

  const conflict = pane.rows("conflicts", member).at(0);
  const entryCells = indexes.map((index) => {
    const entry = entries.find((candidate) => candidate.member === member && candidate.index === index);
    return entry ? entryCell(pane, entry, log, conflict) : missingEntryCell(index, log);
  });
  const progressCells = progressColumns.map((column) =>
    element("td", { class: column }, log[column] < 0 ? "?" : log[column])
  );
  return element("tr", {}, name, entryCells, progressCells);
}

/**
 * @param {HistoryPane} pane
 * @param {EntryRow} entry
 * @param {LogRow} log
 * @param {{ first: number, last: number } | undefined} conflict The indexes where this log differs from the leader's.
 */
function entryCell(pane, { index, term, command, startEvent }, log, conflict) {
  let status = index <= log.commit ? "committed" : "open";
  if (conflict && conflict.first <= index && index <= conflict.last) status = "conflicting";
  const isInMemory = log.durable >= 0 && index > log.durable;
  const isNew = startEvent === pane.currentEvent.number;
  const classes = ["log-entry", status, termColorClass(term), isInMemory ? "in-memory" : "", isNew ? "is-new" : ""];
  return element(
    "td",
    { class: classes.join(" "), title: `entry ${index} of term ${term}: ${command}`, "data-index": index },
    element("span", {}, term),
    element("small", {}, command),
  );
}

/**
 * A committed entry from before the start of the log was either compacted or not traced. Other cells stay blank.
 * @param {number} index
 * @param {LogRow} log
 */
function missingEntryCell(index, { first, commit, isComplete }) {
  if (index >= first || index > commit) return element("td", {});
  return element(
    "td",
    { class: "missing-entry", title: isComplete ? "in the snapshot" : "not recorded" },
    isComplete ? "--" : "?",
  );
}
