// Prompt.js: the command line and its output. Swift parses, completes and executes the commands.
//
// READ NEXT  Menu.js

import { element, fill } from "Elements.js";
import { control } from "Player.js";

const smallestStage = 320;

function classOf({ isTyped, isError, text }) {
  if (isTyped) return "is-typed";
  if (isError) return "is-error";
  return text.split("\n").length > 8 || /^(\+-|MEMBER )/.test(text) ? "is-long" : "";
}

export class Prompt {
  typed = [];
  /** Whether long output scrolls rather than squeezing the ring into its phone layout. */
  keepsStage = false;

  constructor(view) {
    const line = control("line");
    let place = 0;
    control("prompt").addEventListener("submit", (event) => {
      event.preventDefault();
      if (!line.value.trim() || !view.film) return;
      this.typed = [...this.typed.slice(-50), line.value];
      view.act(line.value.trim().toWellFormed());
      if (line.value.trim() === "replay") control("details").click();
      // A request needs time to be answered.
      view.play(true);
      [line.value, place] = ["", this.typed.length];
    });
    line.addEventListener("keydown", (event) => {
      // In an empty line, Tab still moves the focus.
      if (event.key === "Tab" && !event.shiftKey && line.value && view.film) {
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

  warn(text, look = "is-error") {
    control("output").append(element("div", { class: look }, text));
    control("output").scrollTop = control("output").scrollHeight;
  }

  /** Rows are only added, unless the time has gone back, so that a screen reader reads each one once. */
  draw(rows) {
    const output = control("output");
    const known = this.rows ?? [];
    const isContinued = known.length <= rows.length && known.every((row, number) => row.text === rows[number].text);
    if (isContinued && known.length === rows.length) return;
    if (!isContinued) fill(output);
    output.querySelectorAll(".is-pending").forEach((row) => row.remove());

    output.append(
      ...rows.slice(isContinued ? known.length : 0).map((row) => element("div", { class: classOf(row) }, row.text)),
    );
    // The window grows with the newest output. An error is shown whole, and anything else up to a limit.
    const all = [...output.children];
    const newest = all.slice(Math.max(0, all.findLastIndex((row) => row.matches(".is-typed"))));
    const height = newest.reduce((sum, row) => sum + row.offsetHeight, 2 + output.offsetHeight - output.clientHeight);
    const spare = this.keepsStage ? output.offsetHeight + control("ring").offsetHeight - smallestStage : Infinity;
    output.style.setProperty(
      "--newest",
      `${Math.min(height, spare, innerHeight * (rows.at(-1)?.isError ? 1 : 0.3))}px`,
    );
    [this.rows, output.scrollTop] = [rows, output.scrollHeight];
  }
}
