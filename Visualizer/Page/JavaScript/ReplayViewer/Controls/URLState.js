// URLState.js: keeps a replay's current event and settings in the URL fragment.
//
//     run.html#event=212&key="color"&hiddenMembers=["n3"]
//
// A teacher can share this link, and the class will see the same page. Values are JSON, and settings that have their
// default value are omitted. Events are numbered from 1, as they are on the page.
//
// READ NEXT  Timeline.js

import { clamp } from "Numbers.js";
import { defaults } from "Viewer.js";

/** @import { Settings, Viewer } from "Viewer.js" */

const settingNames = /** @type {(keyof Settings)[]} */ (Object.keys(defaults));

/**
 * Restores the viewer's state from the URL, and keeps the two in sync from then on.
 * @param {Viewer} viewer
 */
export function connectURLState(viewer) {
  readURL(viewer);
  // The sandbox and the live page show replays in an iframe, which has no URL of its own.
  if (location.protocol === "about:") return;
  viewer.onDraw.push(() => writeURL(viewer));
  addEventListener("hashchange", () => readURL(viewer));
}

/** @param {Viewer} viewer */
function readURL(viewer) {
  const fields = new URLSearchParams(location.hash.slice(1));
  const settings = settingNames.map((name) => [name, parseField(fields.get(name), defaults[name])]);
  Object.assign(viewer.settings, Object.fromEntries(settings));
  if (!viewer.panes[viewer.settings.side]) viewer.settings.side = 0;

  // By default, a comparison of two recordings opens at their first difference.
  const defaultEvent = viewer.contents.firstDifference ?? 0;
  const number = parseField(fields.get("event"), defaultEvent + 1);

  // Set the event first, or `go` would stop at any unanswered question on the way.
  viewer.event = clamp(number - 1, 0, viewer.pane.reader.lastEvent);
  viewer.go(viewer.event);
}

/**
 * Parses a field. URLs get truncated and edited, so anything that doesn't have the default's type counts as missing.
 * @template {Settings[keyof Settings]} Value
 * @param {string | null} text
 * @param {Value} defaultValue
 */
function parseField(text, defaultValue) {
  if (text === null) return defaultValue;
  try {
    /** @type {unknown} */
    const value = JSON.parse(text);
    const hasSameType = value?.constructor === defaultValue.constructor &&
      Number.isInteger(value) === Number.isInteger(defaultValue);
    return hasSameType ? /** @type {Value} */ (value) : defaultValue;
  } catch {
    return defaultValue;
  }
}

/** @param {Viewer} viewer */
function writeURL(viewer) {
  // Browsers limit how often a page can change its URL.
  if (viewer.isPlaying) return;

  const fields = new URLSearchParams({ event: `${viewer.event + 1}` });
  for (const name of settingNames) {
    const text = JSON.stringify(viewer.settings[name]);
    if (text !== JSON.stringify(defaults[name])) fields.set(name, text);
  }
  if (location.hash.slice(1) !== `${fields}`) history.replaceState(null, "", `#${fields}`);
}
