// CodePane.js: shows the server's code beside the cluster, and follows along as the user steps through a run.
//
// The pane lists the last few steps, and shows the function that decided one of them, with the deciding line
// highlighted. That's normally the step in the caption. The user can pick another one from the list, or click a
// message, and it stays until the caption changes.
//
// Swift has already worked out which code belongs to each step, and highlighted it (CodeFacts.swift). Replays, stories,
// the sandbox and the live page all use this pane. A button with the class `show-code` opens and closes it.
//
// READ NEXT  HistoryPane.js

import { element, fill, set } from "Elements.js";

/** @import { ChapterFacts } from "ChapterFacts.js" */
/** @import { Code, CodeLine, CodeSite, Step, StepNumber } from "Types/ReplayData.js" */

/**
 * A point in a run.
 * @typedef {object} Moment
 * @property {Code} code
 * @property {ChapterFacts} chapter
 * @property {StepNumber} last The latest step that has happened.
 * @property {Step | null} [current] The step that the caption is about. The default is the latest one in the list, and
 *   null means that the caption isn't about any.
 * @property {boolean} [isLive] Whether this is the present on a real cluster.
 */

const scrollingKeys = ["ArrowUp", "ArrowDown", "PageUp", "PageDown", "Home", "End"];
const maxListedSteps = 12;
/** How far back we look for steps to list. An idle cluster has little but heartbeats. */
const maxSearchedSteps = 3000;
/** Every write and election ends with these, so listing them would bury the step that the user came for. */
const unlistedSites = ["learnsCommitFromAppend", "learnsCommitFromHeartbeat"];

export class CodePane {
  #list = element("ol", { "aria-label": "Recent steps" });
  #heading = element("div", { class: "code-heading" });
  #listing = element("div", { class: "code-listing", tabindex: 0, role: "group", "aria-label": "Source code" });
  #version = element("p", { class: "code-version" });
  #pane;

  /** @type {Moment | null} */
  #moment = null;
  /** @type {{ steps: Step[], code: Code } | null} The steps in the list, and their code. */
  #listed = null;
  /** @type {Step | undefined} The step that the run is at. */
  #current;
  /** @type {Step | undefined} The step that the user has picked instead. */
  #picked;
  /** Identifies what the listing shows, so that redrawing it doesn't lose the user's scroll position. */
  #shownKey = "";

  /** Called when the user opens or closes the pane. */
  onToggle = () => {};
  /** Called when the user picks a step, which they'll want time to read. */
  onPick = () => {};

  constructor() {
    const close = element("button", { class: "code-close", "aria-label": "Close the code" }, "×");
    const header = element("div", { class: "code-header" }, element("h2", {}, "The code behind each step"), close);
    const parts = [header, this.#list, this.#heading, this.#listing, this.#version];
    this.#pane = element("aside", { id: "code", "aria-label": "Code", hidden: "" }, parts);
    document.body.append(this.#pane);

    for (const button of [...toggleButtons(), close]) button.addEventListener("click", () => this.#toggle());
    this.#pane.addEventListener("keydown", (event) => this.#handleKey(event));
    new ResizeObserver(() => this.#scrollToShownStep()).observe(this.#pane);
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
    // The page would use some of these keys to move to another step.
    if (event.key === "Escape" || scrollingKeys.includes(event.key)) event.stopPropagation();
    if (event.key === "Escape") this.#toggle();
  }

  #scrollToShownStep() {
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
    const steps = recentSteps(moment);
    const hasNews = (steps.at(-1)?.time ?? 0) > (this.#listed?.steps.at(-1)?.time ?? -1);
    if (moment.isLive && this.#shownKey && !hasNews) return;

    this.#listed = { steps, code: moment.code };
    const current = moment.current === undefined ? steps.at(-1) : moment.current ?? undefined;
    if (keyOf(current) !== keyOf(this.#current)) this.#picked = undefined;
    this.#current = current;
    this.#draw();
  }

  /**
   * Shows a sentence instead of any steps or code.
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
   * Shows the code behind a step, if the pane is open.
   * @param {StepNumber | undefined} number
   */
  pick(number) {
    if (!this.isOpen || !this.#moment || number === undefined) return;
    const { chapter, code } = this.#moment;
    this.#listed = { steps: recentSteps(this.#moment), code };
    this.#pickStep(chapter.steps[number - chapter.first]);
  }

  /** @param {Step | undefined} step */
  #pickStep(step) {
    this.#picked = step;
    this.#draw();
    this.onPick();
  }

  #draw() {
    if (!this.#listed) return;
    const { code } = this.#listed;
    const shown = this.#picked ?? this.#current;
    const steps = this.#listed.steps.filter((step) => keyOf(step) !== keyOf(shown));
    if (shown) steps.push(shown);
    steps.sort((left, right) => left.time - right.time || left.number - right.number);

    fill(this.#list, steps.map((step) => this.#listItem(step, siteOf(step, code), step === shown)));
    scrollIntoView(this.#list, this.#list.querySelector('[aria-current="true"]'));

    const site = shown && siteOf(shown, code);
    const key = site?.name ?? notice(shown, steps, code);
    if (key === this.#shownKey) return;
    this.#shownKey = key;
    fill(this.#version);
    if (site) return this.#drawFunction(site, code);
    fill(this.#heading);
    fill(this.#listing, element("p", { class: "code-notice" }, key));
  }

  /**
   * @param {Step} step
   * @param {CodeSite | undefined} site
   * @param {boolean} isShown
   */
  #listItem(step, site, isShown) {
    const attributes = {
      "aria-current": isShown,
      "data-name": keyOf(step),
      title: step.text,
      onclick: () => this.#pickStep(step),
    };
    const name = site ? `${site.isWaiting ? "waiting in " : ""}${site.functionName.split(".")[1]}` : "";
    return element("li", {}, element("button", attributes, element("span", {}, step.text), element("code", {}, name)));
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
    this.#scrollToShownStep();
  }
}

function toggleButtons() {
  return [...document.querySelectorAll("button")].filter((button) => button.matches(".show-code"));
}

/**
 * Identifies a step. Its number won't do, since the sandbox and the live page renumber their steps as they go.
 * @param {Step | undefined} step
 */
function keyOf(step) {
  return step ? `${step.time} ${step.member} ${step.event} ${step.text}` : "";
}

/**
 * @param {Step} step
 * @param {Code} code
 */
function siteOf(step, code) {
  return code.sites.find(({ name }) => name === step.site);
}

/**
 * Returns the latest steps that are worth listing, oldest first.
 * @param {Pick<Moment, "code" | "chapter" | "last">} moment
 */
function recentSteps({ code, chapter, last }) {
  const end = last - chapter.first + 1;
  const searched = chapter.steps.slice(Math.max(0, end - maxSearchedSteps), end);
  const decided = searched.filter((step) => step.site && !unlistedSites.includes(step.site));
  const listed = decided.filter((step) => step.isMajor || siteOf(step, code)?.isWaiting);
  return listed.slice(-maxListedSteps);
}

/**
 * Says why there's no code to show.
 * @param {Step | undefined} step
 * @param {Step[]} listedSteps
 * @param {Code} code
 */
function notice(step, listedSteps, code) {
  if (code.reasonForNone) return code.reasonForNone;
  if (listedSteps.length === 0) return "The code appears here as soon as a member decides something.";
  if (!step) return "We have no code for this part of the story. Pick an earlier step above to see its code.";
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
