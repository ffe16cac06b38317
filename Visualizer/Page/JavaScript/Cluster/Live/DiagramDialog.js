// DiagramDialog.js: the dialog in which the live page shows the result of a `draw` command.
//
// The playground renders the diagram as SVG. The dialog offers it for download, and has buttons that run the same
// command at another level of detail. Diagrams contain keys and values from the cluster's clients, so we show them in
// an image element, where an SVG can't run scripts.

import { asInstance, byID, required, set } from "Elements.js";

/** Matches the flags that select a level of detail. */
const levelPattern = /--lecture|--details/;

export class DiagramDialog {
  dialog = asInstance(byID("diagram"), HTMLDialogElement);
  /** Each button's `data-level` attribute has its flag, or is empty for the default level. */
  levelButtons = this.dialog.querySelectorAll("[data-level]");
  /** Runs a command and returns its SVG, or an empty string if it failed. */
  render;

  /** The latest command, without its level of detail. */
  baseCommand = "";
  /**
   * The only request whose response we still want.
   * @type {Promise<string> | null}
   */
  latestRequest = null;

  /** @param {(command: string) => Promise<string>} render */
  constructor(render) {
    this.render = render;
    for (const button of this.levelButtons) {
      const level = button.getAttribute("data-level");
      button.addEventListener("click", () => this.show(`${this.baseCommand} ${level}`.trim()));
    }
  }

  /**
   * Opens the dialog right away, and fills it in when the diagram arrives. Closes it again if the command fails.
   * @param {string} command
   */
  async show(command) {
    const { dialog } = this;
    const level = levelPattern.exec(command)?.[0] ?? "";
    this.baseCommand = command.replace(level, "").trim();
    dialog.ariaBusy = "true";
    dialog.showModal();

    const request = this.render(command);
    this.latestRequest = request;
    const svg = await request;
    if (this.latestRequest !== request) return;
    if (!svg) {
      dialog.close();
      return;
    }

    const url = `data:image/svg+xml;charset=utf-8,${encodeURIComponent(svg)}`;
    const image = required(dialog.querySelector("img"));
    set(image, { src: url, alt: `The diagram for “${command}”`, "data-shown": level });
    image.classList.toggle("is-long", /--details|--code/.test(command));
    set(byID("download"), { href: url, download: fileNameFor(command) });
    for (const button of this.levelButtons) button.ariaPressed = String(button.getAttribute("data-level") === level);
    dialog.ariaBusy = "false";
  }
}

/**
 * Names a download after the command's arguments. A number selects an episode, and no arguments draw the timeline.
 * @param {string} command
 */
function fileNameFor(command) {
  const drawArguments = command.replace(/^draw */, "");
  const isEpisode = /^\d+( |$)/.test(drawArguments);
  const title = isEpisode ? `episode ${drawArguments}` : drawArguments || "timeline";
  return `${title.replace(/\W+/g, "-")}.svg`;
}
