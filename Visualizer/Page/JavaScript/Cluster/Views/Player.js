// Player.js: the animation loop and the page-wide controls that stories, the sandbox and the live page share.
//
// A page has one player. It owns the ring, which is the drawing of the cluster, and whichever part of the page is
// active sets `onFrame` to animate it. The player also handles the theme button, error messages, the keyboard focus,
// the code pane, and the Details dialog, which shows a replay of every event.
//
// READ NEXT  StoryPlayer.js

import { CodePane } from "CodePane.js";
import { asInstance, byID, element, fill, required } from "Elements.js";

/** @import { ClusterAnimation } from "ClusterAnimation.js" */
/** @import { Moment } from "CodePane.js" */
/** @import { Ring } from "Ring.js" */
/** @import { Simulator } from "Simulator.js" */
/** @import { ReplayData } from "Types/ReplayData.js" */
/** @import { Viewer } from "Viewer.js" */

/** @typedef {ClusterAnimation & { replay: ReplayData }} ReplayableAnimation */

/**
 * Only a story is ever "moving" or "finishing" (StoryPlayer.js).
 * @typedef {"loading" | "moving" | "finishing" | "ready" | "failed"} PageState
 */

/** The most that one frame can advance playback, so it doesn't jump after a stall or a stay in a background tab. */
const maxFrameSeconds = 0.1;

/** The WebAssembly module crashed, because a member failed one of its own safety checks or ran into a bug. */
export class WasmTrap extends Error {}

export class Player {
  ring;
  #simulator;
  codePane = new CodePane();
  detailsDialog = asInstance(byID("replay"), HTMLDialogElement);

  /**
   * Called with the seconds since the previous frame, or 0 while the user holds a message or has a menu open.
   * @type {((seconds: number) => void) | null}
   */
  onFrame = null;
  /** The previous frame's timestamp, in milliseconds. */
  lastFrameTime = 0;
  /** Whether the page is in view. The book embeds several stories in a page, and only the visible ones should play. */
  isVisible = true;
  /**
   * The button or link that the user activated last, until they click something else.
   * @type {Element | null}
   */
  lastActivated = null;

  /**
   * @param {Ring} ring
   * @param {Simulator} [simulator]
   */
  constructor(ring, simulator) {
    this.ring = ring;
    this.#simulator = simulator;

    const visibilityObserver = new IntersectionObserver((entries) => {
      this.isVisible = entries[entries.length - 1].isIntersecting;
    });
    visibilityObserver.observe(document.body);
    requestAnimationFrame((now) => this.frame(now));

    byID("theme").addEventListener("click", toggleTheme);
    addEventListener("click", ({ target }) => {
      this.lastActivated = asInstance(target, Element).closest("main :is(button, a)");
    }, { capture: true });
    addEventListener("pointerdown", () => {
      this.lastActivated = null;
    });
    this.detailsDialog.addEventListener("close", () => this.detailsDialog.querySelector("iframe")?.remove());
  }

  /** The simulator that stories and the sandbox share. The live page has none, and must not ask for it. */
  get simulator() {
    return required(this.#simulator);
  }

  get isMenuOpen() {
    return byID("menu").matches(":popover-open");
  }

  get areDetailsOpen() {
    return this.detailsDialog.open;
  }

  get prefersReducedMotion() {
    return matchMedia("(prefers-reduced-motion: reduce)").matches;
  }

  /**
   * Publishes the page's state to its style sheets and to tests.
   * @param {PageState} state
   */
  set state(state) {
    document.body.dataset.state = state;
  }

  get state() {
    return /** @type {PageState} */ (document.body.dataset.state);
  }

  /** @param {number} now */
  frame(now) {
    requestAnimationFrame((next) => this.frame(next));
    if (this.isVisible && !this.areDetailsOpen) {
      const seconds = Math.min(maxFrameSeconds, (now - this.lastFrameTime) / 1000);
      this.onFrame?.(this.ring.isHeld || this.isMenuOpen ? 0 : seconds);
    }
    this.restoreLostFocus();
    this.lastFrameTime = now;
  }

  /** Keeps a keyboard user from losing the focus when the button they activated is hidden or disabled. */
  restoreLostFocus() {
    const button = this.lastActivated;
    if (!button || !document.hasFocus()) return;
    const focused = document.activeElement;
    if (focused && focused !== document.body && isUsable(focused)) return;

    // A disabled button only passes the focus to a primary button beside it, and otherwise gets it back once it's
    // enabled. If the button has disappeared, any neighbor will do, or else any primary button or link on the page.
    const isShown = button.checkVisibility();
    const neighbors = button.parentElement?.querySelectorAll(isShown ? ".is-primary" : "button") ?? [];
    const fallbacks = isShown ? [] : document.querySelectorAll("main :is(.is-primary, a)");
    const replacement = [button, ...neighbors, ...fallbacks].find(isUsable);
    if (replacement instanceof HTMLElement) replacement.focus({ preventScroll: true });
  }

  /**
   * Stops playback and shows an error.
   * @param {unknown} error
   * @param {string | null} reproductionURL Offered for a bug report if the module crashed.
   * @param {[href: string, label: string]} suggestion The link that's offered after any other error.
   */
  fail(error, reproductionURL, [href, label] = ["#stories", "Browse the stories."]) {
    const banner = byID("problem");
    this.onFrame = null;
    this.state = "failed";
    banner.hidden = false;

    const { message } = asInstance(error, Error);
    if (error instanceof WasmTrap) {
      fill(
        banner,
        `The WebAssembly module crashed: ${message}. Unless a rule is switched off, this is a bug. `,
        element("a", { href: reproductionURL ?? location.hash, id: "reproduction-link" }, "This link reproduces it"),
        ", so please include it in a bug report.",
      );
    } else {
      fill(banner, `${message[0].toUpperCase()}${message.slice(1)}. `, element("a", { href }, label));
    }
  }

  /**
   * Points the code pane at a time in an animation.
   * @param {ReplayableAnimation} animation
   * @param {number} time
   * @param {Pick<Moment, "current" | "isLive">} details
   */
  showCode(animation, time, details) {
    const { code } = animation.replay[0].recordings[0];
    this.codePane.follow({ code, chapter: animation.chapter, last: animation.eventAt(time), ...details });
  }

  /**
   * Opens an animation's replay in a dialog, at the last major event up to `time`.
   * @param {ReplayableAnimation} animation
   * @param {number} time
   */
  showDetails(animation, time) {
    const currentEvent = animation.eventAt(time);
    const majorEvent = animation.chapter.events.findLast((event) => event.number <= currentEvent && event.isMajor);

    const iframe = element("iframe", { srcdoc: replayHTML(animation.replay), title: "The replay of this run" });
    iframe.addEventListener("load", () => {
      const replayWindow = /** @type {Window & { viewer: Viewer }} */ (iframe.contentWindow);

      // The dialog has its own button for returning to the ring, so hide the replay's.
      required(replayWindow.document.getElementById("view")).style.display = "none";
      const theme = document.documentElement.dataset.theme ?? "";
      replayWindow.viewer.change({ view: "details", theme, showsCode: this.codePane.isOpen });
      replayWindow.viewer.go(majorEvent?.number ?? currentEvent);
    });
    this.detailsDialog.append(iframe);
    this.detailsDialog.showModal();
  }
}

function toggleTheme() {
  const { dataset } = document.documentElement;
  const isDark = dataset.theme ? dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  dataset.theme = isDark ? "light" : "dark";
}

/** @param {Element} control */
function isUsable(control) {
  return !control.matches(":disabled") && control.checkVisibility();
}

/**
 * Assembles the same page that `visualizer replay` writes. Our own page carries its markup and all of its modules.
 * @param {ReplayData} replay
 */
function replayHTML(replay) {
  const markup = decodeURIComponent(byID("replay-page").textContent);
  const importMap = required(document.querySelector('[type="importmap"]')).textContent;

  // Escaping "<" keeps a key or a value from closing its script element.
  const data = replay.map((part) => scriptTag("application/json", JSON.stringify(part).replaceAll("<", "\\u003c")));
  return [markup, scriptTag("importmap", importMap), scriptTag("module", 'import "Start.js";'), ...data].join("");
}

/**
 * @param {string} type
 * @param {string} content
 */
function scriptTag(type, content) {
  return `<script type="${type}">${content}<\/script>\n`;
}
