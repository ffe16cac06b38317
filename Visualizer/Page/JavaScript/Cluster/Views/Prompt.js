// Prompt.js: the command line below a running cluster, and its output.
//
// This is only the terminal, with a command history and Tab completion like a shell's. It hands each line to its view
// (ClusterView.js), which has the Swift code parse, complete or execute it. The view then calls `draw` with the entire
// transcript, since rewinding can take output away again.
//
// READ NEXT  Menu.js

import { asInstance, byID, element, fill } from "Elements.js";

/** @import { ClusterView } from "ClusterView.js" */
/** @import { Flag } from "Types/ReplayData.js" */

/**
 * A command that the user typed, or one piece of output, which can have several lines.
 * @typedef {{ text: string, isTyped?: boolean | Flag, isError?: Flag, isTable?: Flag }} Row
 */

/** How many commands the history keeps in addition to the latest one. */
const maxOlderCommands = 50;
const maxListedCompletions = 50;
/** Output with more lines than this is styled as a listing. */
const maxShortOutputLines = 8;
/** The fraction of the window's height that output can grow to, unless it's an error. */
const maxHeightFraction = 0.3;
/** Allows for the browser rounding element sizes to whole pixels. */
const roundingPixels = 2;

export class Prompt {
  view;
  input = asInstance(byID("command-input"), HTMLInputElement);
  output = byID("output");

  /**
   * The commands that were entered, oldest first.
   * @type {string[]}
   */
  history = [];
  /** The command that the arrow keys have selected. It's one past the end for a new, empty line. */
  historyIndex = 0;
  /**
   * The transcript on screen.
   * @type {Row[]}
   */
  rows = [];

  /** @param {ClusterView} view */
  constructor(view) {
    this.view = view;
    byID("prompt").addEventListener("submit", (event) => {
      event.preventDefault();
      this.submit();
    });
    this.input.addEventListener("keydown", (event) => this.handleKey(event));
  }

  submit() {
    const command = this.input.value.trim();
    if (!command || !this.view.animation) return;
    this.history = [...this.history.slice(-maxOlderCommands), this.input.value];
    this.view.act(command.toWellFormed());
    if (command === "replay") byID("details").click();

    // Resume playback, since a request can't get its reply while time stands still.
    this.view.play(true);
    this.input.value = "";
    this.historyIndex = this.history.length;
  }

  /** @param {KeyboardEvent} event */
  handleKey(event) {
    if (event.key === "Tab") {
      // Shift-Tab, and Tab on an empty line, still move the focus, so a keyboard user isn't trapped here.
      if (event.shiftKey || !this.input.value || !this.view.animation) return;
      event.preventDefault();
      this.complete();
    } else if (event.key === "ArrowUp" || event.key === "ArrowDown") {
      event.preventDefault();
      const direction = event.key === "ArrowUp" ? -1 : 1;
      this.historyIndex = Math.max(0, Math.min(this.history.length, this.historyIndex + direction));
      this.input.value = this.history[this.historyIndex] ?? "";
    }
  }

  /** Extends the word before the cursor as far as all completions agree. If that adds nothing, it lists them. */
  async complete() {
    const line = this.input.value;
    const cursor = this.input.selectionStart ?? line.length;
    const beforeCursor = line.slice(0, cursor).toWellFormed();
    const completions = (await this.view.complete(beforeCursor)).split("\n").filter(Boolean);
    const hasKeptTyping = this.input.value !== line;
    if (hasKeptTyping || completions.length === 0) return;

    // A unique completion ends the word, unless it's a flag that still needs its value.
    let completedWord = commonPrefix(completions);
    if (completions.length === 1 && !completedWord.endsWith("=")) completedWord += " ";

    const typedWord = beforeCursor.slice(beforeCursor.lastIndexOf(" ") + 1);
    const addition = completedWord.slice(typedWord.length);
    if (addition) this.input.setRangeText(addition, cursor, cursor, "end");
    else this.showNotice(completions.slice(0, maxListedCompletions).join("  "), "is-typed");
  }

  /**
   * Prints a message from the page itself, which isn't part of the transcript. With the class "is-pending", it only
   * stays until the transcript changes.
   * @param {string} text
   */
  showNotice(text, className = "is-error") {
    this.output.append(element("div", { class: className }, text));
    this.scrollToEnd();
  }

  /**
   * Shows a transcript. If it continues the one on screen, we only append, so a screen reader announces each row once.
   * @param {Row[]} rows
   */
  draw(rows) {
    const { output, rows: oldRows } = this;
    const isContinuation = oldRows.every((row, index) => row.text === rows[index]?.text);
    if (isContinuation && oldRows.length === rows.length) return;

    const wasAtEnd = output.scrollTop + output.clientHeight >= output.scrollHeight - roundingPixels;
    if (!isContinuation) fill(output);
    for (const notice of output.querySelectorAll(".is-pending")) notice.remove();

    const newRows = isContinuation ? rows.slice(oldRows.length) : rows;
    output.append(...newRows.map((row) => element("div", { class: classOf(row) }, row.text)));
    this.rows = rows;
    this.showNewRows(wasAtEnd);
  }

  /**
   * Resizes the output to fit the latest command's rows, up to a limit, and scrolls to the end.
   * @param {boolean} _wasAtEnd Whether it was scrolled to the end before the rows were added.
   */
  showNewRows(_wasAtEnd) {
    const { output } = this;
    const borderAndScrollbar = output.offsetHeight - output.clientHeight;
    const neededHeight = totalHeight(this.latestRowNodes) + roundingPixels + borderAndScrollbar;
    const maxHeight = this.rows.at(-1)?.isError ? innerHeight : innerHeight * maxHeightFraction;
    output.style.setProperty("--latest-output-height", `${Math.min(neededHeight, maxHeight)}px`);
    this.scrollToEnd();
  }

  scrollToEnd() {
    this.output.scrollTop = this.output.scrollHeight;
  }

  get rowNodes() {
    return [...this.output.querySelectorAll("div")];
  }

  /** The elements for the latest command and everything printed since. */
  get latestRowNodes() {
    const nodes = this.rowNodes;
    const commandIndex = nodes.findLastIndex((node) => node.matches(".is-typed"));
    return nodes.slice(Math.max(0, commandIndex));
  }
}

/** @param {HTMLElement[]} nodes */
export function totalHeight(nodes) {
  return nodes.reduce((sum, node) => sum + node.offsetHeight, 0);
}

/** @param {Row} row */
function classOf({ isTyped, isError, isTable, text }) {
  if (isTyped) return "is-typed";
  if (isError) return "is-error";
  if (isTable) return "is-long is-table";
  return text.split("\n").length > maxShortOutputLines ? "is-long" : "";
}

/**
 * Returns the longest prefix that all the words share, without splitting a Unicode code point.
 * @param {string[]} words At least one.
 */
function commonPrefix(words) {
  const codePoints = [...words[0]];
  for (const word of words) {
    while (!word.startsWith(codePoints.join(""))) codePoints.pop();
  }
  return codePoints.join("");
}
