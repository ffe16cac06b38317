// Controls.js: the buttons and menus in a replay's toolbars.
//
// The controls are declared in Page.html. Using one changes the viewer's state (Viewer.js), and after every redraw we
// update the controls to reflect that state.
//
// READ NEXT  Keyboard.js

import { asInstance, byID, element, fill, required, set } from "Elements.js";
import { connectKeyboard } from "Keyboard.js";
import { clamp } from "Numbers.js";
import { currentRequest, noPinnedRequest } from "RequestView.js";

/** @import { Direction } from "EventReader.js" */
/** @import { Viewer } from "Viewer.js" */

const messageKinds = ["vote", "append", "heartbeat", "snapshot", "read", "other"];
/** The kinds of events that the user can jump to. Each has a button with the same ID. */
const jumpCategories = ["election", "crash", "commit", "error"];
const zoomLimits = { min: -16, max: 10 };

/** @param {Viewer} viewer */
export function connectControls(viewer) {
  connectNavigation(viewer);
  connectSettings(viewer);
  connectKeyboard(viewer);
  viewer.onDraw.push(() => updateNavigation(viewer), () => updateSettings(viewer));
}

/**
 * @param {string} id
 * @param {(event: MouseEvent) => void} listener
 */
function onClick(id, listener) {
  byID(id).addEventListener("click", listener);
}

/** @param {Viewer} viewer */
function connectNavigation(viewer) {
  onClick("first", () => viewer.go(0));
  onClick("back", ({ shiftKey }) => takeStep(viewer, -1, shiftKey));
  onClick("step", ({ shiftKey }) => takeStep(viewer, 1, shiftKey));
  onClick("last", () => viewer.go(viewer.pane.reader.lastEvent));
  onClick("play", () => viewer.play(!viewer.isPlaying));
  onClick("difference", () => viewer.go(required(viewer.contents.firstDifference)));
  for (const category of jumpCategories) {
    onClick(category, ({ shiftKey }) => jumpToCategory(viewer, category, shiftKey ? -1 : 1));
  }

  const chapterMenu = asInstance(byID("chapter"), HTMLSelectElement);
  chapterMenu.addEventListener("change", () => viewer.go(chapterMenu.selectedIndex * viewer.contents.chapterLength));
  const speedMenu = asInstance(byID("speed"), HTMLSelectElement);
  speedMenu.addEventListener("change", () => {
    viewer.speed = Number(speedMenu.value);
  });
}

/**
 * @param {Viewer} viewer
 * @param {Direction} direction
 * @param {boolean} includesHidden Whether to stop even at an event that the settings filter out.
 */
function takeStep(viewer, direction, includesHidden) {
  if (includesHidden) viewer.go(viewer.event + direction);
  else viewer.go(viewer.pane.filter.nextVisibleEvent(viewer.event, direction)?.number ?? viewer.event);
}

/**
 * @param {Viewer} viewer
 * @param {string} category
 * @param {Direction} direction
 */
function jumpToCategory(viewer, category, direction) {
  const isFound = viewer.seek(
    direction,
    (event) => event.category === category && viewer.pane.filter.showsMember(event.member),
  );
  if (!isFound) viewer.showNotice(`These traces have no ${direction < 0 ? "earlier" : "later"} ${category}.`);
}

/** @param {Viewer} viewer */
function connectSettings(viewer) {
  const { settings } = viewer;
  /** @param {number} levels */
  const zoomBy = (levels) => viewer.change({ zoom: clamp(settings.zoom + levels, zoomLimits.min, zoomLimits.max) });
  onClick("zoom-in", () => zoomBy(1));
  onClick("zoom-out", () => zoomBy(-1));
  onClick("all", () => viewer.change({ showsAll: !settings.showsAll }));
  onClick("projector", () => viewer.change({ isProjector: !settings.isProjector }));
  onClick("axis", () => viewer.change({ isTrueTime: !settings.isTrueTime, zoom: 0 }));
  onClick("follow", () => viewer.change({ key: settings.key ? "" : currentKey(viewer), request: noPinnedRequest }));
  onClick("theme", () => viewer.change({ theme: viewer.isDark ? "light" : "dark" }));
  onClick("switch-pane", () => viewer.activatePane(1 - settings.side));
  onClick("print", () => print());
  onClick("help", () => asInstance(byID("keyboard"), HTMLDialogElement).showModal());
}

/**
 * Returns the key that the current event or request is about, or "".
 * @param {Viewer} viewer
 */
function currentKey({ pane }) {
  if (!pane.hasDrawnEvent) return "";
  return pane.currentEvent.key || currentRequest(pane)?.key || "";
}

/** @param {Viewer} viewer */
function updateNavigation({ pane, contents, event, isPlaying, notice }) {
  const chapterMenu = asInstance(byID("chapter"), HTMLSelectElement);
  const options = pane.recording.chapterTimes.map((time, index) =>
    element("option", {}, `Chapter ${index + 1}: from ${pane.formatTime(time)}`)
  );
  fill(chapterMenu, options);
  chapterMenu.hidden = options.length < 2;
  chapterMenu.selectedIndex = Math.floor(event / contents.chapterLength);

  byID("play").textContent = isPlaying ? "Pause" : "Play";
  byID("notice").textContent = notice;
}

/** @param {Viewer} viewer */
function updateSettings(viewer) {
  const { settings, contents, pane } = viewer;
  fill(byID("member-switches"), pane.recording.members.map((name) => filterButton(viewer, "hiddenMembers", name)));
  fill(byID("kind-switches"), messageKinds.map((kind) => filterButton(viewer, "hiddenKinds", kind)));

  set(byID("all"), { "aria-pressed": settings.showsAll });
  set(byID("axis"), { "aria-pressed": settings.isTrueTime });
  set(byID("projector"), { "aria-pressed": settings.isProjector });
  set(byID("theme"), { "aria-pressed": viewer.isDark });

  const isFollowing = settings.key !== "";
  const key = isFollowing ? settings.key : currentKey(viewer);
  set(byID("follow"), { "aria-pressed": isFollowing }, `${isFollowing ? "following" : "follow"} ${key}`);
  byID("follow").hidden = !key;

  byID("switch-pane").hidden = contents.recordings.length < 2;
  byID("difference").hidden = contents.firstDifference === undefined || contents.firstDifference < 0;
  byID("title").textContent = contents.title;
  document.title = contents.title;
}

/**
 * Creates a button that shows or hides one member or one kind of message.
 * @param {Viewer} viewer
 * @param {"hiddenMembers" | "hiddenKinds"} setting
 * @param {string} name
 */
function filterButton(viewer, setting, name) {
  const isShown = !viewer.settings[setting].includes(name);
  const toggle = () => {
    const hidden = viewer.settings[setting];
    viewer.change({ [setting]: isShown ? [...hidden, name] : hidden.filter((other) => other !== name) });
  };
  const colorClass = setting === "hiddenKinds" ? name : "";
  return element("button", { class: colorClass, "aria-pressed": isShown, "data-name": name, onclick: toggle }, name);
}
