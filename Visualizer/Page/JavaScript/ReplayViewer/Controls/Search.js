// Search.js: a replay's search box, which finds the next event by text, key, term or request number.
//
// A search covers all events, including hidden ones, and wraps around at the end of the recording. Finding a key also
// filters the page to that key, and finding a request pins it in the request panel.
//
// READ NEXT  URLState.js

import { asInstance, byID } from "Elements.js";
import { noPinnedRequest } from "RequestView.js";

/** @import { ChapterRows } from "ChapterRows.js" */
/** @import { Direction, EventPredicate } from "EventReader.js" */
/** @import { ReplayEvent } from "Types/ReplayData.js" */
/** @import { Viewer } from "Viewer.js" */

/**
 * How each kind of search in the menu tests an event.
 * @type {Record<string, (query: string, event: ReplayEvent, chapter: ChapterRows) => boolean>}
 */
const matchers = {
  text: (query, event) => event.text.toLowerCase().includes(query.toLowerCase()),
  key: (query, event) => event.key.startsWith(query),
  term: (query, event) => event.term > 0 && event.term === Number(query),
  // A request is identified by the sequence number of the event in which it arrived.
  request: (query, event, chapter) =>
    event.sequence === Number(query) && chapter.tables.requests.some(({ startEvent }) => startEvent === event.number),
};

/** @param {Viewer} viewer */
export function connectSearch(viewer) {
  const kindMenu = asInstance(byID("search-by"), HTMLSelectElement);
  const input = asInstance(byID("search-for"), HTMLInputElement);
  byID("search").addEventListener("submit", (event) => event.preventDefault());
  input.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && input.value) search(viewer, kindMenu.value, input.value, event.shiftKey ? -1 : 1);
  });
}

/**
 * @param {Viewer} viewer
 * @param {string} kind
 * @param {string} query
 * @param {Direction} direction
 */
function search(viewer, kind, query, direction) {
  const { pane, settings } = viewer;
  /** @type {EventPredicate} */
  const matches = (event, chapter) => matchers[kind](query, event, chapter);
  const wrapAroundStart = direction > 0 ? -1 : pane.reader.lastEvent + 1;
  const match = pane.reader.find(viewer.event, direction, matches) ??
    pane.reader.find(wrapAroundStart, direction, matches);
  if (!match) return viewer.showNotice(`No event matches the ${kind} “${query}”.`);

  if (kind === "key") {
    settings.key = match.key;
    settings.request = noPinnedRequest;
  } else if (kind === "request") {
    settings.key = "";
    settings.request = match.number;
  }
  viewer.go(match.number);
}
