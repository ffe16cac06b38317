// Search.js: a replay's search box, which finds the next event by text, key, term or request number.
//
// A search covers all events, including hidden ones, and wraps around at the end of the recording. Finding a key also
// filters the page to that key, and finding a request pins it in the request panel.
//
// READ NEXT  URLState.js

import { asInstance, byID } from "Elements.js";
import { noPinnedRequest } from "RequestView.js";

/** @import { ChapterFacts } from "ChapterFacts.js" */
/** @import { Direction, StepPredicate } from "StepReader.js" */
/** @import { Step } from "Types/ReplayData.js" */
/** @import { Viewer } from "Viewer.js" */

/**
 * How each kind of search in the menu tests a step.
 * @type {Record<string, (query: string, step: Step, chapter: ChapterFacts) => boolean>}
 */
const matchers = {
  text: (query, step) => step.text.toLowerCase().includes(query.toLowerCase()),
  key: (query, step) => step.key.startsWith(query),
  term: (query, step) => step.term > 0 && step.term === Number(query),
  // A request is identified by the sequence number of the event in which it arrived.
  request: (query, step, chapter) =>
    step.sequence === Number(query) && chapter.tables.requests.some(({ startStep }) => startStep === step.number),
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
  /** @type {StepPredicate} */
  const matches = (step, chapter) => matchers[kind](query, step, chapter);
  const wrapAroundStart = direction > 0 ? -1 : pane.reader.lastStep + 1;
  const match = pane.reader.find(viewer.step, direction, matches) ??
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
