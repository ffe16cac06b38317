// KeysView.js: the store of one member: its keys with their revisions, its leases and its watchers.
//
// Members apply entries at different moments, so their stores can differ. Unless the viewer chooses one, this is the
// member with the newest revision, preferably one that runs.
//
// READ NEXT  RequestView.js

import { untracedRanges } from "ChapterFacts.js";
import { counted, element, heading, note } from "Elements.js";

/** How many keys, leases or watchers are listed. */
const limit = 30;

export function keysView(pane) {
  const stores = pane.at("stores").filter(({ member }) => pane.shows(member)).sort((one, other) =>
    one.member - other.member
  );
  const roles = pane.at("roles");
  const rank = ({ member, revision }) =>
    2 * revision + roles.some((state) => state.member === member && state.role !== "down");
  const store = stores.find(({ member }) => member === pane.settings.store) ??
    stores.reduce((best, each) => (rank(each) > rank(best) ? each : best), stores[0]);
  if (!store) return [heading("Keys"), note("No store has been recorded up to this moment.")];
  const untraced = untracedRanges(store).map(({ first, last }) => `${first} to ${last}`).join(", ");
  const compacted = store.compacted > 0 ? `, compacted at ${store.compacted}` : "";
  return [
    heading(
      "Keys",
      note(`${pane.recording.members[store.member]} at revision ${store.revision}${compacted}`),
      tabs(pane, stores, store),
    ),
    element("div", { class: "rows" }, keys(pane, store.member)),
    some(
      pane.at("leases", store.member),
      "lease",
      ({ lease, ttl }) => [element("b", {}, `lease ${lease}`), `: TTL ${ttl} s`],
    ),
    some(pane.at("watchers", store.member), "watcher", watcher),
    store.unknownKeys > 0 &&
    note(`The store started with ${counted(store.unknownKeys, "key")} that no event describes.`),
    untraced &&
    note(`Revisions ${untraced} were not recorded on this member, so a key may have a newer value.`),
  ];
}

function tabs(pane, stores, shown) {
  const choose = (member) => pane.viewer.change({ store: pane.settings.store === member ? -1 : member });
  return element(
    "div",
    { class: "group" },
    stores.map(({ member }) =>
      element("button", {
        "aria-pressed": member === shown.member,
        "data-name": `store ${member}`,
        onclick: () => choose(member),
      }, pane.recording.members[member])
    ),
  );
}

/** The keys that changed last come first. */
function keys(pane, member) {
  const followed = pane.settings.key;
  const revisions = pane.at("revisions", member).filter(({ key }) => !followed || key === followed);
  const histories = [
    ...Map.groupBy(
      revisions.sort((one, other) => other.revision - one.revision || other.from - one.from),
      ({ key }) => key,
    ).values(),
  ];
  if (histories.length === 0) {
    return note(followed ? "No revision of this key has been recorded here." : "No key has been recorded here.");
  }
  return [
    element(
      "table",
      {},
      element("tr", {}, ["key", "value", "version", "lease", "revisions"].map((words) => element("th", {}, words))),
      histories.slice(0, limit).map((history) => row(pane, history)),
    ),
    histories.length > limit && note(`and ${counted(histories.length - limit, "key")} that changed earlier`),
  ];
}

function row(pane, history) {
  const { key, value, version, lease, isDeletion, from } = history[0];
  const follow = () => pane.viewer.change({ key: pane.settings.key === key ? "" : key, request: -1 });
  const revision = (each) =>
    pane.link(each.from, each.revision, {
      class: `link ${each.isDeletion ? "deletion" : ""}`,
      title: each.isDeletion ? "deleted" : each.value,
    });
  return element(
    "tr",
    { class: from === pane.now.from ? "key fresh" : "key" },
    element(
      "td",
      {},
      element("button", { class: "link", title: "Follow this key", "data-name": `key ${key}`, onclick: follow }, key),
    ),
    element("td", { class: isDeletion ? "quiet" : "" }, isDeletion ? "(deleted)" : value),
    element("td", {}, isDeletion ? "" : version),
    element("td", {}, lease),
    element("td", { class: "revisions" }, history.length > 4 && "… ", history.slice(0, 4).reverse().map(revision)),
  );
}

function watcher({ name, keys, changes, revision, isSynced }) {
  const sent = changes > 0 ? `${counted(changes, "change")} sent, up to revision ${revision}` : "nothing sent yet";
  return [element("b", {}, `watcher ${name}`), ` of ${keys}: ${sent}${isSynced ? "" : "; catching up"}`];
}

function some(facts, noun, describe) {
  return [
    facts.slice(0, limit).map((fact) => element("p", { class: noun }, describe(fact))),
    facts.length > limit && note(`and ${counted(facts.length - limit, `more ${noun}`)}`),
  ];
}
