// Keyboard.js: a replay's keyboard shortcuts, and the help dialog that lists them.
//
// Most shortcuts are declared in Page.html, by a button's `data-key` attribute. Pressing the key clicks that button,
// and the help dialog is generated from the same attributes, so it can't get out of date. The few shortcuts that have
// no toolbar button are defined here.
//
// READ NEXT  Search.js

import { asInstance, byID, element, fill, required } from "Elements.js";
import { clamp } from "Numbers.js";

/** @import { Viewer } from "Viewer.js" */

/** @type {{ key: string, description: string, run: (viewer: Viewer) => void }[]} */
const extraShortcuts = [
  { key: "w", description: "Why? Go to the cause", run: goToCause },
  {
    key: "/",
    description: "Search; Enter finds the next match, Shift-Enter the previous one",
    run: () => asInstance(byID("search-for"), HTMLInputElement).select(),
  },
  { key: "[", description: "Play more slowly", run: (viewer) => changeSpeed(viewer, -1) },
  { key: "]", description: "Play faster", run: (viewer) => changeSpeed(viewer, 1) },
  { key: "Escape", description: "Leave a field or a menu, so that these keys work again", run: clearFocus },
  { key: "y", description: "Predict yes", run: (viewer) => viewer.answer(true) },
  { key: "n", description: "Predict no", run: (viewer) => viewer.answer(false) },
];

/** @type {Partial<Record<string, string>>} */
const keyLabels = { " ": "Space", ArrowLeft: "←", ArrowRight: "→" };

/** @param {Viewer} viewer */
export function connectKeyboard(viewer) {
  const buttons = [...document.querySelectorAll("button")].filter((button) => button.dataset.key);
  fillHelpDialog(buttons);

  addEventListener("keydown", (event) => {
    if (isHandledByBrowser(event)) return;
    // Shift modifies a shortcut, so "E" has to find the same button as "e".
    const key = event.key.length === 1 ? event.key.toLowerCase() : event.key;
    const button = buttons.find((candidate) => candidate.dataset.key === key && isAvailable(candidate, viewer));
    const shortcut = extraShortcuts.find((candidate) => candidate.key === key);
    if (button) {
      event.preventDefault();
      button.dispatchEvent(new MouseEvent("click", { shiftKey: event.shiftKey }));
    } else if (shortcut) {
      event.preventDefault();
      shortcut.run(viewer);
    }
  });
}

/** @param {HTMLButtonElement[]} buttons */
function fillHelpDialog(buttons) {
  const buttonShortcuts = buttons
    .filter((button) => button.title)
    .map((button) => ({ key: required(button.dataset.key), description: button.title }));
  const rows = [...buttonShortcuts, ...extraShortcuts].map(({ key, description }) => [
    element("dt", {}, element("kbd", {}, keyLabels[key] ?? key)),
    element("dd", {}, description),
  ]);
  fill(required(byID("keyboard").querySelector("dl")), rows);
}

/**
 * Whether a button is part of the current view. The overview and the details have separate buttons for some keys.
 * @param {Element} button
 * @param {Viewer} viewer
 */
function isAvailable(button, viewer) {
  if (button.closest("[hidden]")) return false;
  if (button.closest("header")) return true;
  return viewer.showsOverview === Boolean(button.closest("#overview"));
}

/**
 * Whether a key press already has a meaning: as a browser shortcut, in a dialog or field, or as Space on a button.
 * @param {KeyboardEvent} event
 */
function isHandledByBrowser({ ctrlKey, metaKey, altKey, key, target }) {
  if (ctrlKey || metaKey || altKey || asInstance(byID("keyboard"), HTMLDialogElement).open) return true;
  if (key === "Escape") return false;

  const focused = asInstance(target, Element);
  if (focused.matches('input[type="search"], select')) return true;
  // After a click on one of the timeline's episodes, Space should still start playback.
  return key === " " && focused.matches("button:not([data-episode])");
}

/** @param {Viewer} viewer */
function goToCause(viewer) {
  const { pane } = viewer;
  if (pane.hasDrawnEvent && pane.captionEvent.cause >= 0) viewer.go(pane.captionEvent.cause);
}

/**
 * @param {Viewer} viewer
 * @param {number} offset How many entries to move in the speed menu.
 */
function changeSpeed(viewer, offset) {
  const menu = asInstance(byID("speed"), HTMLSelectElement);
  menu.selectedIndex = clamp(menu.selectedIndex + offset, 0, menu.length - 1);
  viewer.speed = Number(menu.value);
}

function clearFocus() {
  const focused = document.activeElement;
  if (focused instanceof HTMLElement || focused instanceof SVGElement) focused.blur();
}
