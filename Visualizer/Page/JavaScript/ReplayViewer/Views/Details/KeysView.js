// KeysView.js: the panel that shows one member's key-value store, with its revisions, leases and watchers.
//
// Members apply log entries at different times, so their stores can differ. The user can pick a member, and otherwise
// we show the one that's furthest ahead.
//
// READ NEXT  RequestView.js

import { untracedRanges } from "ChapterRows.js";
import { counted, element, heading, note } from "Elements.js";
import { noPinnedRequest } from "RequestView.js";

/** @import { Child } from "Elements.js" */
/** @import { HistoryPane } from "HistoryPane.js" */
/** @import { LeaseRow, MemberIndex, RevisionRow, StoreRow, WatcherRow } from "Types/ReplayData.js" */

/** How many keys, leases or watchers are listed. The rest are only counted. */
const maxRows = 30;
const maxRevisionsPerKey = 4;
const columnTitles = ["key", "value", "version", "lease", "revisions"];

/** @param {HistoryPane} pane */
export function keysView(pane) {
  const stores = pane.rows("stores").filter(({ member }) => pane.filter.showsMember(member));
  if (stores.length === 0) return [heading("Keys"), note("No store has been recorded up to this moment.")];
  stores.sort((left, right) => left.member - right.member);

  const store = stores.find(({ member }) => member === pane.settings.store) ?? newestStore(pane, stores);
  const { member, revision, compactedRevision, unknownKeyCount } = store;
  let subtitle = `${pane.recording.members[member]} at revision ${revision}`;
  if (compactedRevision > 0) subtitle += `, compacted at ${compactedRevision}`;
  const tabs = stores.map((candidate) => memberTab(pane, candidate.member, candidate.member === member));
  const untraced = untracedRanges(store).map(({ first, last }) => `${first} to ${last}`).join(", ");
  return [
    heading("Keys", note(subtitle), element("div", { class: "group" }, tabs)),
    element("div", { class: "rows" }, keyTable(pane, member)),
    limitedList(pane.rows("leases", member), "lease", describeLease),
    limitedList(pane.rows("watchers", member), "watcher", describeWatcher),
    unknownKeyCount > 0 && note(`The store started with ${counted(unknownKeyCount, "key")} that no event describes.`),
    untraced && note(`Revisions ${untraced} were not recorded on this member, so a key may have a newer value.`),
  ];
}

/**
 * Returns the store with the highest revision. In a tie, it prefers a member that isn't down.
 * @param {HistoryPane} pane
 * @param {StoreRow[]} stores
 */
function newestStore(pane, stores) {
  const highestRevision = Math.max(...stores.map(({ revision }) => revision));
  const newest = stores.filter(({ revision }) => revision === highestRevision);
  const running = pane.rows("roles").filter(({ role }) => role !== "down").map(({ member }) => member);
  return newest.find(({ member }) => running.includes(member)) ?? newest[0];
}

/**
 * Creates the button that picks a member's store. A second click goes back to choosing automatically.
 * @param {HistoryPane} pane
 * @param {MemberIndex} member
 * @param {boolean} isShown
 */
function memberTab({ viewer, settings, recording }, member, isShown) {
  const onclick = () => viewer.change({ store: settings.store === member ? -1 : member });
  const name = recording.members[member];
  return element("button", { "aria-pressed": isShown, "data-name": `store ${member}`, onclick }, name);
}

/**
 * Lists a member's keys, most recently changed first. If the user is following a key, it only lists that one.
 * @param {HistoryPane} pane
 * @param {MemberIndex} member
 */
function keyTable(pane, member) {
  const followedKey = pane.settings.key;
  const revisions = pane.rows("revisions", member).filter(({ key }) => !followedKey || key === followedKey);
  if (revisions.length === 0) {
    return note(followedKey ? "No revision of this key has been recorded here." : "No key has been recorded here.");
  }

  revisions.sort((left, right) => right.revision - left.revision || right.startEvent - left.startEvent);
  const histories = [...Map.groupBy(revisions, ({ key }) => key).values()];
  const header = element("tr", {}, columnTitles.map((title) => element("th", {}, title)));
  const rows = histories.slice(0, maxRows).map((history) => keyRow(pane, history));
  return [
    element("table", {}, header, rows),
    histories.length > maxRows && note(`and ${counted(histories.length - maxRows, "key")} that changed earlier`),
  ];
}

/**
 * @param {HistoryPane} pane
 * @param {RevisionRow[]} history One key's revisions, newest first.
 */
function keyRow(pane, history) {
  const { key, value, version, lease, isDeletion, startEvent } = history[0];
  const toggleFollowing = () =>
    pane.viewer.change({ key: pane.settings.key === key ? "" : key, request: noPinnedRequest });
  const keyAttributes = {
    class: "link",
    title: "Follow this key",
    "data-name": `key ${key}`,
    onclick: toggleFollowing,
  };
  const revisionLinks = history.slice(0, maxRevisionsPerKey).reverse().map((write) => revisionLink(pane, write));
  return element(
    "tr",
    { class: startEvent === pane.currentEvent.number ? "key is-new" : "key" },
    element("td", {}, element("button", keyAttributes, key)),
    element("td", { class: isDeletion ? "quiet" : "" }, isDeletion ? "(deleted)" : value),
    element("td", {}, isDeletion ? "" : version),
    element("td", {}, lease),
    element("td", { class: "revisions" }, history.length > maxRevisionsPerKey && "… ", revisionLinks),
  );
}

/**
 * Links to the event that wrote a revision.
 * @param {HistoryPane} pane
 * @param {RevisionRow} write
 */
function revisionLink(pane, { startEvent, revision, value, isDeletion }) {
  return pane.link(startEvent, revision, {
    class: `link ${isDeletion ? "deletion" : ""}`,
    title: isDeletion ? "deleted" : value,
  });
}

/** @param {LeaseRow} lease */
function describeLease({ lease, ttl }) {
  return [element("b", {}, `lease ${lease}`), `: TTL ${ttl} s`];
}

/** @param {WatcherRow} watcher */
function describeWatcher({ name, keys, eventCount, revision, isSynced }) {
  const sent = eventCount > 0
    ? `${counted(eventCount, "change")} sent, up to revision ${revision}`
    : "nothing sent yet";
  return [element("b", {}, `watcher ${name}`), ` of ${keys}: ${sent}${isSynced ? "" : "; catching up"}`];
}

/**
 * Describes up to `maxRows` items, and says how many more there are.
 * @template Item
 * @param {Item[]} items
 * @param {string} noun What an item is called, which is also its CSS class.
 * @param {(item: Item) => Child} describe
 */
function limitedList(items, noun, describe) {
  return [
    items.slice(0, maxRows).map((item) => element("p", { class: noun }, describe(item))),
    items.length > maxRows && note(`and ${counted(items.length - maxRows, `more ${noun}`)}`),
  ];
}
