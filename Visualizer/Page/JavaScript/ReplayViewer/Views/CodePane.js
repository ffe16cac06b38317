// CodePane.js: shows the server's code beside the cluster, and follows along as the user steps through a run.
//
// The pane lists the last few events, and shows the function that decided one of them, with the deciding line
// highlighted. That's normally the event in the caption. The user can pick another one from the list, or click a
// message, and it stays until the caption changes.
//
// Swift has already worked out which code belongs to each event, and highlighted it (CodeRows.swift). Replays, stories,
// the sandbox and the live page all use this pane. A button with the class `show-code` opens and closes it.
//
// READ NEXT  HistoryPane.js

import { element, fill, set } from "Elements.js";

/** @import { ChapterRows } from "ChapterRows.js" */
/** @import { Code, CodeLine, CodeSite, ReplayEvent, EventNumber } from "Types/ReplayData.js" */

/**
 * A point in a run.
 * @typedef {object} Moment
 * @property {Code} code
 * @property {ChapterRows} chapter
 * @property {EventNumber} last The latest event that has happened.
 * @property {ReplayEvent | null} [current] The event that the caption is about. The default is the latest one in
 *   the list, and null means that the caption isn't about any.
 * @property {boolean} [isLive] Whether this is the present on a real cluster.
 */

const scrollingKeys = ["ArrowUp", "ArrowDown", "PageUp", "PageDown", "Home", "End"];
const maxListedEvents = 12;
/** How far back we look for events to list. An idle cluster has little but heartbeats. */
const maxSearchedEvents = 3000;
/** Every write and election ends with these, so listing them would bury the event that the user came for. */
const unlistedSites = ["learnsCommitFromAppend", "learnsCommitFromHeartbeat"];

export class CodePane {
  #list = element("ol", { "aria-label": "Recent steps" });
  #heading = element("div", { class: "code-heading" });
  #listing = element("div", { class: "code-listing", tabindex: 0, role: "group", "aria-label": "Source code" });
  #version = element("p", { class: "code-version" });
  #pane;

  /** @type {Moment | null} */
  #moment = null;
  /** @type {{ events: ReplayEvent[], code: Code } | null} The events in the list, and their code. */
  #listed = null;
  /** @type {ReplayEvent | undefined} The event that the run is at. */
  #current;
  /** @type {ReplayEvent | undefined} The event that the user has picked instead. */
  #picked;
  /** Identifies what the listing shows, so that redrawing it doesn't lose the user's scroll position. */
  #shownKey = "";

  /** Called when the user opens or closes the pane. */
  onToggle = () => {};
  /** Called when the user picks an event, which they'll want time to read. */
  onPick = () => {};

  constructor() {
    const close = element("button", { class: "code-close", "aria-label": "Close the code" }, "×");
    const header = element("div", { class: "code-header" }, element("h2", {}, "The code behind each step"), close);
    const parts = [header, this.#list, this.#heading, this.#listing, this.#version];
    this.#pane = element("aside", { id: "code", "aria-label": "Code", hidden: "" }, parts);
    document.body.append(this.#pane);

    for (const button of [...toggleButtons(), close]) button.addEventListener("click", () => this.#toggle());
    this.#pane.addEventListener("keydown", (event) => this.#handleKey(event));
    new ResizeObserver(() => this.#scrollToShownEvent()).observe(this.#pane);
    this.isOpen = false;
  }

  get isOpen() {
    return !this.#pane.hidden;
  }

  set isOpen(isOpen) {
    this.#pane.hidden = !isOpen;
    document.body.classList.toggle("shows-code", isOpen);
    for (const button of toggleButtons()) set(button, { "aria-expanded": isOpen, "aria-controls": "code" });
  }

  #toggle() {
    const hadFocus = this.#pane.contains(document.activeElement);
    this.isOpen = !this.isOpen;
    this.#shownKey = "";
    if (this.#moment) this.follow(this.#moment);
    this.onToggle();

    // The pane comes last in the page, so a keyboard user would otherwise have to tab all the way there and back.
    if (this.isOpen) this.#listing.focus({ preventScroll: true });
    else if (hadFocus) toggleButtons().find((button) => button.checkVisibility())?.focus();
  }

  /** @param {KeyboardEvent} event */
  #handleKey(event) {
    // The page would use some of these keys to move to another event.
    if (event.key === "Escape" || scrollingKeys.includes(event.key)) event.stopPropagation();
    if (event.key === "Escape") this.#toggle();
  }

  #scrollToShownEvent() {
    scrollIntoView(this.#list, this.#list.querySelector('[aria-current="true"]'));
    scrollIntoView(this.#listing, this.#listing.querySelector("mark"));
  }

  /**
   * Moves to another point in the run. It's cheap enough to call on every frame.
   * @param {Moment} moment
   */
  follow(moment) {
    const previous = this.#moment;
    this.#moment = moment;
    const isUnchanged = previous?.chapter === moment.chapter && previous.last === moment.last &&
      previous.current === moment.current;
    if (!this.isOpen || (isUnchanged && this.#shownKey)) return;

    // The playground thins out older events. That mustn't take away the code while the user is reading it.
    const events = recentEvents(moment);
    const hasNews = (events.at(-1)?.time ?? 0) > (this.#listed?.events.at(-1)?.time ?? -1);
    if (moment.isLive && this.#shownKey && !hasNews) return;

    this.#listed = { events, code: moment.code };
    const current = moment.current === undefined ? events.at(-1) : moment.current ?? undefined;
    if (keyOf(current) !== keyOf(this.#current)) this.#picked = undefined;
    this.#current = current;
    this.#draw();
  }

  /**
   * Shows a sentence instead of any events or code.
   * @param {string} text
   */
  showNotice(text) {
    this.#moment = null;
    this.#listed = null;
    this.#shownKey = "";
    fill(this.#list);
    fill(this.#heading);
    fill(this.#version);
    fill(this.#listing, element("p", { class: "code-notice" }, text));
  }

  /**
   * Shows the code behind an event, if the pane is open.
   * @param {EventNumber | undefined} number
   */
  pick(number) {
    if (!this.isOpen || !this.#moment || number === undefined) return;
    const { chapter, code } = this.#moment;
    this.#listed = { events: recentEvents(this.#moment), code };
    this.#pickEvent(chapter.events[number - chapter.first]);
  }

  /** @param {ReplayEvent | undefined} event */
  #pickEvent(event) {
    this.#picked = event;
    this.#draw();
    this.onPick();
  }

  #draw() {
    if (!this.#listed) return;
    const { code } = this.#listed;
    const shown = this.#picked ?? this.#current;
    const events = this.#listed.events.filter((event) => keyOf(event) !== keyOf(shown));
    if (shown) events.push(shown);
    events.sort((left, right) => left.time - right.time || left.number - right.number);

    fill(this.#list, events.map((event) => this.#listItem(event, siteOf(event, code), event === shown)));
    scrollIntoView(this.#list, this.#list.querySelector('[aria-current="true"]'));

    const site = shown && siteOf(shown, code);
    const key = site?.name ?? notice(shown, events, code);
    if (key === this.#shownKey) return;
    this.#shownKey = key;
    fill(this.#version);
    if (site) return this.#drawFunction(site, code);
    fill(this.#heading);
    fill(this.#listing, element("p", { class: "code-notice" }, key));
  }

  /**
   * @param {ReplayEvent} event
   * @param {CodeSite | undefined} site
   * @param {boolean} isShown
   */
  #listItem(event, site, isShown) {
    const attributes = {
      "aria-current": isShown,
      "data-name": keyOf(event),
      title: event.text,
      onclick: () => this.#pickEvent(event),
    };
    const name = site ? `${site.isWaiting ? "waiting in " : ""}${site.functionName.split(".")[1]}` : "";
    return element("li", {}, element("button", attributes, element("span", {}, event.text), element("code", {}, name)));
  }

  /**
   * @param {CodeSite} site
   * @param {Code} code
   */
  #drawFunction(site, code) {
    const shown = code.functions.find(({ name }) => name === site.functionName);
    if (!shown) return;
    const lineNumber = site.line >= 0 ? site.line : shown.declarationLine;
    fill(
      this.#heading,
      element("h3", {}, site.isWaiting ? "Waiting in " : "", element("code", {}, shown.name)),
      element("span", {}, `${shown.path}:${lineNumber}`),
    );
    fill(this.#listing, shown.lines.map((line) => lineElement(line, line.number >= 0 && line.number === site.line)));
    fill(this.#version, site.line < 0 && "The trace doesn't single out a line. ", code.version);
    this.#listing.scrollTop = 0;
    this.#scrollToShownEvent();
  }
}

function toggleButtons() {
  return [...document.querySelectorAll("button")].filter((button) => button.matches(".show-code"));
}

/**
 * Identifies an event. Its number won't do, since the sandbox and the live page renumber their events as they go.
 * @param {ReplayEvent | undefined} event
 */
function keyOf(event) {
  return event ? `${event.time} ${event.member} ${event.kind} ${event.text}` : "";
}

/**
 * @param {ReplayEvent} event
 * @param {Code} code
 */
function siteOf(event, code) {
  return code.sites.find(({ name }) => name === event.site);
}

/**
 * Returns the latest events that are worth listing, oldest first.
 * @param {Pick<Moment, "code" | "chapter" | "last">} moment
 */
function recentEvents({ code, chapter, last }) {
  const end = last - chapter.first + 1;
  const searched = chapter.events.slice(Math.max(0, end - maxSearchedEvents), end);
  const decided = searched.filter((event) => event.site && !unlistedSites.includes(event.site));
  const listed = decided.filter((event) => event.isMajor || siteOf(event, code)?.isWaiting);
  return listed.slice(-maxListedEvents);
}

/**
 * Says why there's no code to show.
 * @param {ReplayEvent | undefined} event
 * @param {ReplayEvent[]} listedEvents
 * @param {Code} code
 */
function notice(event, listedEvents, code) {
  if (code.reasonForNone) return code.reasonForNone;
  if (listedEvents.length === 0) return "The code appears here as soon as a member decides something.";
  if (!event) return "We have no code for this part of the story. Pick an earlier step above to see its code.";
  return "There's no code for this step: either the server didn't decide it, or the traces don't say where.";
}

/**
 * @param {CodeLine} line
 * @param {boolean} isDeciding
 */
function lineElement({ number, indentation, styles, texts }, isDeciding) {
  const spans = texts.map((text, index) => element("span", { class: `code-${styles[index]}` }, text));
  return element(
    isDeciding ? "mark" : "div",
    { class: "code-line", style: `--indentation: ${indentation}` },
    element("span", { class: "code-number", "aria-hidden": !isDeciding }, number >= 0 && number),
    element("code", {}, spans),
  );
}

/**
 * Scrolls just far enough to show a child with a little of what follows it. The comment that explains a line comes
 * before it, so that stays in view too. The DOM's own method would scroll the whole page as well.
 * @param {Element} container
 * @param {Element | null} child
 */
function scrollIntoView(container, child) {
  if (!child) return;
  const frame = container.getBoundingClientRect();
  const box = child.getBoundingClientRect();
  const wantedBottom = frame.bottom - frame.height / 5;
  if (box.bottom > wantedBottom) container.scrollTop += box.bottom - wantedBottom;
  else if (box.top < frame.top) container.scrollTop -= frame.top - box.top;
}
