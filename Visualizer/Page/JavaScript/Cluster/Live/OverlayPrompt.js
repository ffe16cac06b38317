// OverlayPrompt.js: the live page's command line, which expands over the drawing of the cluster.
//
// The sandbox's prompt (Prompt.js) grows with its output, which resizes the ring of members above it. This one always
// takes the same space in the layout, so the members don't move while you're pointing at them. Output that needs more
// room covers the ring instead, until the next command, Escape or a click elsewhere.
//
// We expand it by setting two CSS variables, which Cluster.css cancels out with negative margins.

import { asInstance, byID, set } from "Elements.js";
import { Prompt, totalHeight } from "Prompt.js";

/** @import { ClusterView } from "ClusterView.js" */

export class OverlayPrompt extends Prompt {
  /** The box around the input and the output. */
  terminal = byID("terminal");

  /** @param {ClusterView} view */
  constructor(view) {
    super(view);
    byID("expand").addEventListener("click", () => {
      if (this.isExpanded) this.collapse();
      else this.expandAll();
    });
    addEventListener("keydown", ({ key }) => {
      if (key === "Escape") this.collapse();
    });
    addEventListener("pointerdown", ({ target }) => {
      if (!this.terminal.contains(asInstance(target, Node))) this.collapse();
    });
    addEventListener("resize", () => {
      if (this.isExpanded) this.revealLatest();
    });
  }

  get isExpanded() {
    return this.terminal.classList.contains("is-expanded");
  }

  set isExpanded(isExpanded) {
    this.terminal.classList.toggle("is-expanded", isExpanded);
    set(byID("expand"), { "aria-expanded": isExpanded }, isExpanded ? "Collapse" : "Expand");
  }

  /**
   * @override
   * @param {string} text
   * @param {string} [className]
   */
  showNotice(text, className) {
    super.showNotice(text, className);
    this.revealLatest();
  }

  /**
   * Scrolls to new rows without expanding. A watch can print at any time, and that must neither cover the ring nor
   * scroll away what the user is reading.
   * @override
   * @param {boolean} wasAtEnd
   */
  showNewRows(wasAtEnd) {
    if (wasAtEnd || !this.isExpanded) this.scrollToEnd();
  }

  /** Shows the latest command's output from its first line, and expands only if it doesn't fit. */
  revealLatest() {
    this.collapse();
    const { output, latestRowNodes: rows } = this;
    const fitsVertically = totalHeight(rows) <= output.clientHeight;
    if (fitsVertically && rows.every((row) => row.scrollWidth <= row.clientWidth)) return;

    this.expandToFit(rows);
    output.scrollTop = output.scrollHeight - totalHeight(rows);
  }

  expandAll() {
    this.expandToFit(this.rowNodes);
    this.scrollToEnd();
  }

  /**
   * Grows up and to the left to make room for these rows, at most to the ring's edges.
   * @param {HTMLElement[]} rows
   */
  expandToFit(rows) {
    const { terminal, output } = this;
    const ring = byID("ring");

    // The width comes first, because it decides where lines wrap. Only tables and listings get more of it.
    terminal.classList.add("is-measuring");
    const widths = rows.filter((row) => row.matches(".is-long")).map((row) => row.offsetWidth);
    terminal.classList.remove("is-measuring");
    const missingWidth = Math.max(...widths) - output.clientWidth;
    const roomLeft = terminal.getBoundingClientRect().left - ring.getBoundingClientRect().left;
    terminal.style.setProperty("--extra-width", `${Math.max(0, Math.min(missingWidth, roomLeft))}px`);

    // We grow by whole lines, so the edge doesn't cut one in half.
    const lineHeight = parseFloat(getComputedStyle(output).lineHeight);
    const roomAbove = terminal.getBoundingClientRect().top - Math.max(0, ring.getBoundingClientRect().top);
    const extraHeight = Math.min(totalHeight(rows) - output.clientHeight, roomAbove - roomAbove % lineHeight);
    terminal.style.setProperty("--extra-height", `${Math.max(0, extraHeight)}px`);
    this.isExpanded = true;
  }

  collapse() {
    if (!this.isExpanded) return;
    this.isExpanded = false;
    this.terminal.style.removeProperty("--extra-width");
    this.terminal.style.removeProperty("--extra-height");
    this.scrollToEnd();
  }
}
