// Player.js: what stories, the sandbox and the live page share: the ring, the animation loop, the details, and error
// messages.
//
// READ NEXT  StoryPlayer.js

import { byID, element, fill } from "Elements.js";

/** The members have stopped at a check of their own, or at a bug. */
export class WasmTrap extends Error {}

export class Player {
  /** Receives the seconds since the last frame, or 0 while the reader looks into a message or a menu. */
  onFrame = null;
  /** A page with several embedded stories plays only those that can be seen. */
  isVisible = true;

  constructor(ring, simulator) {
    [this.ring, this.simulator] = [ring, simulator];
    const root = document.documentElement;
    byID("theme").addEventListener("click", () => {
      const isDark = root.dataset.theme
        ? root.dataset.theme === "dark"
        : matchMedia("(prefers-color-scheme: dark)").matches;
      root.dataset.theme = isDark ? "light" : "dark";
    });
    new IntersectionObserver((entries) => {
      this.isVisible = entries.at(-1).isIntersecting;
    }).observe(document.body);
    let before = 0;
    const frame = (now) => {
      requestAnimationFrame(frame);
      const isHeld = this.ring.isHeld || byID("menu").matches(":popover-open");
      if (this.isVisible && !byID("replay").open) this.onFrame?.(isHeld ? 0 : Math.min(0.1, (now - before) / 1000));
      this.keepFocus();
      before = now;
    };
    requestAnimationFrame(frame);
    addEventListener("click", ({ target }) => {
      this.pressed = target.closest("main :is(button, a)");
    }, true);
    addEventListener("pointerdown", () => {
      this.pressed = null;
    });
    byID("replay").addEventListener("close", () => byID("replay").querySelector("iframe").remove());
  }

  /**
   * A button that disappears after a click hands the focus to the nearest one. One that is only disabled gets it back
   * later.
   */
  keepFocus() {
    const { pressed } = this;
    const isUsable = (node) => !node.disabled && node.checkVisibility();
    if (
      !pressed || !document.hasFocus() || (document.activeElement !== document.body && isUsable(document.activeElement))
    ) return;
    const others = pressed.checkVisibility() ? pressed.parentElement.querySelectorAll(".strong") : [
      ...(pressed.parentElement?.querySelectorAll("button") ?? []),
      ...document.querySelectorAll("main :is(.strong, a)"),
    ];
    [pressed, ...others].find(isUsable)?.focus({ preventScroll: true });
  }

  get prefersReducedMotion() {
    return matchMedia("(prefers-reduced-motion: reduce)").matches;
  }

  set state(state) {
    document.body.dataset.state = state;
  }

  /** Shows what has gone wrong. `link` repeats it. */
  fail(error, link, [href, words] = ["#stories", "Browse the stories."]) {
    [this.onFrame, this.state, byID("problem").hidden] = [null, "failed", false];
    if (error instanceof WasmTrap) {
      fill(
        byID("problem"),
        `The WebAssembly module crashed: ${error.message}. Unless a rule is switched off, this is a bug. `,
        element("a", { href: link, id: "repeat" }, "This link reproduces it"),
        ", so please include it in a bug report.",
      );
    } else {
      fill(
        byID("problem"),
        `${error.message[0].toUpperCase()}${error.message.slice(1)}. `,
        element("a", { href }, words),
      );
    }
  }

  /** Opens the replay of an animation, with the same page as `visualizer replay`. It has the same modules as this one. */
  showDetails(animation, time) {
    const frame = decodeURIComponent(byID("replay-page").textContent);
    const script = (type, text) => `<script type="${type}">${text}</${"script"}>\n`;
    const data = animation.replay.map((part) =>
      script("application/json", JSON.stringify(part).replaceAll("<", "\\u003c"))
    );
    const modules = script("importmap", document.querySelector('[type="importmap"]').textContent);
    const srcdoc = [frame, modules, script("module", 'import "Start.js";'), ...data].join("");
    const now = animation.stepAt(time);
    const onload = ({ target: { contentWindow: { viewer }, contentDocument } }) => {
      // The way back to the ring is the button of the dialog.
      contentDocument.getElementById("view").style.display = "none";
      viewer.change({ view: "details", theme: document.documentElement.dataset.theme ?? "" });
      viewer.go(animation.chapter.steps.findLast((step) => step.from <= now && step.isMajor)?.from ?? now);
    };
    byID("replay").append(element("iframe", { srcdoc, onload, title: "The replay of this run" }));
    byID("replay").showModal();
  }
}
