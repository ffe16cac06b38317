// Controls.js: the buttons and the keyboard.
//
// A button names its key in Page.html. A key presses that button, and the list of keys is made from the same
// attributes, so the three cannot disagree. Everything else can be reached with Tab.
//
// READ NEXT  Search.js

import { byID, element, fill } from "Elements.js";
import { currentRequest } from "RequestView.js";

const kinds = ["vote", "append", "heartbeat", "snapshot", "read", "other"];
const landmarks = ["election", "crash", "commit", "error"];
const keyNames = { " ": "Space", ArrowLeft: "←", ArrowRight: "→" };

export function connectControls(viewer) {
  for (const [id, action] of Object.entries({ ...moves(viewer), ...switches(viewer) })) {
    byID(id).addEventListener("click", (event) => action(event.shiftKey));
  }
  byID("chapter").addEventListener(
    "change",
    ({ target }) => viewer.go(target.selectedIndex * viewer.contents.chapterLength),
  );
  byID("speed").addEventListener("change", ({ target }) => {
    viewer.speed = Number(target.value);
  });
  connectKeyboard(viewer);
  viewer.onDraw.push(() => showPosition(viewer), () => showSettings(viewer));
}

/** The actions that change the moment, by the ID of their button. */
function moves(viewer) {
  const step = (direction) => (isSingle) =>
    viewer.go(isSingle ? viewer.step + direction : viewer.pane.nextStop(viewer.step, direction)?.from ?? viewer.step);
  const jump = (landmark) => (isBack) =>
    viewer.seek(isBack ? -1 : 1, (each) => each.landmark === landmark && viewer.pane.shows(each.member)) ||
    viewer.say(`These traces have no ${isBack ? "earlier" : "later"} ${landmark}.`);
  return {
    first: () => viewer.go(0),
    back: step(-1),
    step: step(1),
    last: () => viewer.go(viewer.pane.last),
    play: () => viewer.play(!viewer.isPlaying),
    difference: () => viewer.go(viewer.contents.difference),
    ...Object.fromEntries(landmarks.map((landmark) => [landmark, jump(landmark)])),
  };
}

/** The actions that change the settings. */
function switches(viewer) {
  const { settings } = viewer;
  const toggle = (name) => () => viewer.change({ [name]: !settings[name] });
  const zoom = (change) => () => viewer.change({ zoom: Math.max(-16, Math.min(10, settings.zoom + change)) });
  return {
    all: toggle("showsAll"),
    projector: toggle("isProjector"),
    "zoom-in": zoom(1),
    "zoom-out": zoom(-1),
    axis: () => viewer.change({ isTrueTime: !settings.isTrueTime, zoom: 0 }),
    follow: () => viewer.change({ key: settings.key ? "" : keyAtHand(viewer), request: -1 }),
    theme: () => viewer.change({ theme: viewer.isDark ? "light" : "dark" }),
    other: () => viewer.lead(1 - settings.side),
    print: () => print(),
    help: () => byID("keyboard").showModal(),
  };
}

function keyAtHand({ pane }) {
  return pane.now ? pane.now.key || currentRequest(pane)?.key || "" : "";
}

function connectKeyboard(viewer) {
  const changeSpeed = (change) => {
    const speed = byID("speed");
    speed.selectedIndex = Math.max(0, Math.min(speed.length - 1, speed.selectedIndex + change));
    viewer.speed = Number(speed.value);
  };
  const others = {
    w: ["Why? Go to the cause", () => viewer.pane.captionStep?.cause >= 0 && viewer.go(viewer.pane.captionStep.cause)],
    "/": ["Search; Enter finds the next match, Shift-Enter the previous one", () => byID("search-for").select()],
    "[": ["Play more slowly", () => changeSpeed(-1)],
    "]": ["Play faster", () => changeSpeed(1)],
    Escape: ["Leave a field or a menu, so that these keys work again", () => document.activeElement.blur()],
    y: ["Predict yes", () => viewer.answer(true)],
    n: ["Predict no", () => viewer.answer(false)],
  };
  const buttons = [...document.querySelectorAll("[data-key]")];
  const list = [
    ...buttons.filter((button) => button.title).map((button) => [button.dataset.key, button.title]),
    ...Object.entries(others).map(([key, [words]]) => [key, words]),
  ];
  fill(
    byID("keyboard").querySelector("dl"),
    list.map(([key, words]) => [element("dt", {}, element("kbd", {}, keyNames[key] ?? key)), element("dd", {}, words)]),
  );
  // The overview has its own buttons for some keys.
  const isOfView = (button) =>
    button.closest("header") || viewer.showsOverview === Boolean(button.closest("#overview"));
  addEventListener("keydown", (event) => {
    if (isForBrowser(event)) return;
    const key = event.key.length === 1 ? event.key.toLowerCase() : event.key;
    const button = buttons.find((each) => each.dataset.key === key && !each.closest("[hidden]") && isOfView(each));
    if (!button && !others[key]) return;
    event.preventDefault();
    if (button) button.dispatchEvent(new MouseEvent("click", { shiftKey: event.shiftKey }));
    else others[key][1]();
  });
}

/** Whether a key has its own meaning: in a shortcut, in a field, or as Space on a button. */
function isForBrowser({ ctrlKey, metaKey, altKey, key, target }) {
  if (ctrlKey || metaKey || altKey || byID("keyboard").open) return true;
  return (key !== "Escape" && target.matches('input[type="search"], select')) ||
    (key === " " && target.matches("button:not([data-episode])"));
}

function showPosition(viewer) {
  const { pane, contents, step } = viewer;
  const { chapterTimes } = pane.recording;
  fill(
    byID("chapter"),
    chapterTimes.map((time, number) => element("option", {}, `Chapter ${number + 1}: from ${pane.when({ time })}`)),
  );
  Object.assign(byID("chapter"), {
    hidden: chapterTimes.length < 2,
    selectedIndex: Math.floor(step / contents.chapterLength),
  });
  byID("play").textContent = viewer.isPlaying ? "Pause" : "Play";
  byID("notice").textContent = viewer.notice;
}

function showSettings(viewer) {
  const { settings, contents } = viewer;
  const hider = (setting, name, classes) => {
    const isShown = !settings[setting].includes(name);
    const onclick = () =>
      viewer.change({
        [setting]: isShown ? [...settings[setting], name] : settings[setting].filter((each) => each !== name),
      });
    return element("button", { class: classes, "aria-pressed": isShown, "data-name": name, onclick }, name);
  };
  fill(byID("member-switches"), viewer.pane.recording.members.map((name) => hider("hiddenMembers", name, "")));
  fill(byID("kind-switches"), kinds.map((kind) => hider("hiddenKinds", kind, kind)));
  const pressed = {
    all: settings.showsAll,
    axis: settings.isTrueTime,
    projector: settings.isProjector,
    theme: viewer.isDark,
    follow: settings.key,
  };
  for (const [id, isOn] of Object.entries(pressed)) byID(id).setAttribute("aria-pressed", Boolean(isOn));
  const key = settings.key || keyAtHand(viewer);
  Object.assign(byID("follow"), { hidden: !key, textContent: `${settings.key ? "following" : "follow"} ${key}` });
  byID("other").hidden = contents.recordings.length < 2;
  byID("difference").hidden = !(contents.difference >= 0);
  document.title = byID("title").textContent = contents.title;
}
