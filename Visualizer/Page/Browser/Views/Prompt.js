// Prompt.js: the command line and its output. Swift parses, completes and executes the commands.
//
// READ NEXT  Menu.js

import { byID, element, fill, set } from "Elements.js";

function classOf({ isTyped, isError, isTable, text }) {
  if (isTyped) return "is-typed";
  if (isError) return "is-error";
  if (isTable) return "is-long is-table";
  return text.split("\n").length > 8 ? "is-long" : "";
}

/** The rows of the latest command and of everything printed since. */
function newestRows() {
  const all = [...byID("output").children];
  return all.slice(Math.max(0, all.findLastIndex((row) => row.matches(".is-typed"))));
}

function heightOf(rows) {
  return rows.reduce((sum, row) => sum + row.offsetHeight, 0);
}

export class Prompt {
  typed = [];

  constructor(view) {
    const line = byID("line");
    let place = 0;
    byID("prompt").addEventListener("submit", (event) => {
      event.preventDefault();
      if (!line.value.trim() || !view.animation) return;
      this.typed = [...this.typed.slice(-50), line.value];
      view.act(line.value.trim().toWellFormed());
      if (line.value.trim() === "replay") byID("details").click();
      // A request needs time to be answered.
      view.play(true);
      [line.value, place] = ["", this.typed.length];
    });
    line.addEventListener("keydown", (event) => {
      // In an empty line, Tab still moves the focus.
      if (event.key === "Tab" && !event.shiftKey && line.value && view.animation) {
        event.preventDefault();
        this.complete(line, view);
      }
      const direction = { ArrowUp: -1, ArrowDown: 1 }[event.key];
      if (!direction) return;
      event.preventDefault();
      place = Math.max(0, Math.min(this.typed.length, place + direction));
      line.value = this.typed[place] ?? "";
    });
  }

  /** Extends the word before the cursor as far as all choices agree, or else lists them. */
  async complete(line, view) {
    const [typed, cursor] = [line.value, line.selectionStart];
    const before = typed.slice(0, cursor).toWellFormed();
    const choices = (await view.complete(before)).split("\n").filter(Boolean);
    if (line.value !== typed || choices.length === 0) return;
    const common = [...choices[0]];
    for (const choice of choices) while (!choice.startsWith(common.join(""))) common.pop();
    if (choices.length === 1 && common.at(-1) !== "=") common.push(" ");
    const rest = common.join("").slice(before.split(" ").at(-1).length);
    if (rest) line.setRangeText(rest, cursor, cursor, "end");
    else this.warn(choices.slice(0, 50).join("  "), "is-typed");
  }

  warn(text, className = "is-error") {
    byID("output").append(element("div", { class: className }, text));
    byID("output").scrollTop = byID("output").scrollHeight;
  }

  /** Rows are only added, unless the time has gone back, so that a screen reader reads each one once. */
  draw(rows) {
    const output = byID("output");
    const known = this.rows ?? [];
    const isContinued = known.length <= rows.length && known.every((row, number) => row.text === rows[number].text);
    if (isContinued && known.length === rows.length) return;
    const wasAtEnd = output.scrollTop + output.clientHeight >= output.scrollHeight - 2;
    if (!isContinued) fill(output);
    output.querySelectorAll(".is-pending").forEach((row) => row.remove());

    output.append(
      ...rows.slice(isContinued ? known.length : 0).map((row) => element("div", { class: classOf(row) }, row.text)),
    );
    this.rows = rows;
    this.showNewRows(wasAtEnd);
  }

  /** The window grows with the newest output. An error is shown whole, and anything else up to a limit. */
  showNewRows() {
    const output = byID("output");
    const height = heightOf(newestRows()) + 2 + output.offsetHeight - output.clientHeight;
    const limit = innerHeight * (this.rows.at(-1)?.isError ? 1 : 0.3);
    output.style.setProperty("--newest", `${Math.min(height, limit)}px`);
    output.scrollTop = output.scrollHeight;
  }
}

/**
 * The live page's prompt. It always takes the same space in the layout, so members don't move while you point at them.
 * A reply that needs more room expands over the stage, until the next command, Escape or a click elsewhere.
 */
export class OverlayPrompt extends Prompt {
  constructor(view) {
    super(view);
    byID("expand").addEventListener("click", () => (this.isExpanded ? this.collapse() : this.expandAll()));
    addEventListener("keydown", ({ key }) => key === "Escape" && this.collapse());
    addEventListener("pointerdown", ({ target }) => !byID("terminal").contains(target) && this.collapse());
    addEventListener("resize", () => this.isExpanded && this.reveal());
  }

  get isExpanded() {
    return byID("terminal").classList.contains("is-expanded");
  }

  set isExpanded(isExpanded) {
    byID("terminal").classList.toggle("is-expanded", isExpanded);
    set(byID("expand"), { "aria-expanded": isExpanded }, isExpanded ? "Collapse" : "Expand");
  }

  warn(text, className) {
    super.warn(text, className);
    this.reveal();
  }

  /** A watch can print at any time. That must neither cover the stage nor scroll away what you're reading. */
  showNewRows(wasAtEnd) {
    if (wasAtEnd || !this.isExpanded) byID("output").scrollTop = byID("output").scrollHeight;
  }

  /** Shows the latest command's output from its first line, and expands only if it doesn't fit. */
  reveal() {
    this.collapse();
    const output = byID("output");
    const rows = newestRows();
    if (heightOf(rows) <= output.clientHeight && rows.every((row) => row.scrollWidth <= row.clientWidth)) return;
    this.expand(rows);
    output.scrollTop = output.scrollHeight - heightOf(rows);
  }

  expandAll() {
    this.expand([...byID("output").children]);
    byID("output").scrollTop = byID("output").scrollHeight;
  }

  /** Makes room for these rows, as far as the window allows. */
  expand(rows) {
    const terminal = byID("terminal");
    const output = byID("output");

    // The width comes first, because it decides where lines wrap. Only tables and listings get more of it.
    terminal.classList.add("is-measuring");
    const widths = rows.filter((row) => row.matches(".is-long")).map((row) => row.offsetWidth);
    terminal.classList.remove("is-measuring");
    const missingWidth = Math.max(...widths) - output.clientWidth;
    const roomLeft = terminal.getBoundingClientRect().left - byID("ring").getBoundingClientRect().left;
    terminal.style.setProperty("--extra-width", `${Math.max(0, Math.min(missingWidth, roomLeft))}px`);

    // We grow by whole lines, so the edge doesn't cut one in half.
    const lineHeight = parseFloat(getComputedStyle(output).lineHeight);
    const roomAbove = terminal.getBoundingClientRect().top - Math.max(0, byID("ring").getBoundingClientRect().top);
    const extraHeight = Math.min(heightOf(rows) - output.clientHeight, roomAbove - roomAbove % lineHeight);
    terminal.style.setProperty("--extra-height", `${Math.max(0, extraHeight)}px`);
    this.isExpanded = true;
  }

  collapse() {
    if (!this.isExpanded) return;
    this.isExpanded = false;
    byID("terminal").style.removeProperty("--extra-width");
    byID("terminal").style.removeProperty("--extra-height");
    byID("output").scrollTop = byID("output").scrollHeight;
  }
}
