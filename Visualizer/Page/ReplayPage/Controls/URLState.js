// URLState.js: the moment and the settings, as the end of the page's address.
//
//     run.html#event=212&key="color"&hiddenMembers=["n3"]
//
// A teacher can send this link, and the class sees the same page. Settings that have their default are left out. Events
// are counted from 1, as the page shows them.
//
// READ NEXT  Timeline.js

import { defaults } from "Viewer.js";

export function connectURLState(viewer) {
  read(viewer);
  // Inside the cluster in a browser tab, a replay has no address of its own.
  if (location.protocol === "about:") return;
  viewer.onDraw.push(() => write(viewer));
  addEventListener("hashchange", () => read(viewer));
}

function read(viewer) {
  const fields = new URLSearchParams(location.hash.slice(1));
  for (const [name, usual] of Object.entries(defaults)) viewer.settings[name] = parsed(fields.get(name), usual);
  if (!viewer.pane) viewer.settings.side = 0;
  // Two futures open where they begin to differ.
  const event = parsed(fields.get("event"), (viewer.contents.difference ?? 0) + 1);
  viewer.step = Math.max(0, Math.min(event - 1, viewer.pane.last));
  viewer.go(viewer.step);
}

/** An address can be damaged or edited, so a value of the wrong type counts as missing. */
function parsed(text, usual) {
  try {
    const value = JSON.parse(text);
    return value?.constructor === usual.constructor && Number.isInteger(value) === Number.isInteger(usual)
      ? value
      : usual;
  } catch {
    return usual;
  }
}

function write(viewer) {
  const fields = new URLSearchParams({ event: viewer.step + 1 });
  for (const [name, usual] of Object.entries(defaults)) {
    const text = JSON.stringify(viewer.settings[name]);
    if (text !== JSON.stringify(usual)) fields.set(name, text);
  }
  // Browsers limit how often a page can change its address.
  if (!viewer.isPlaying && location.hash.slice(1) !== `${fields}`) history.replaceState(null, "", `#${fields}`);
}
