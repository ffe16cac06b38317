// ClusterView.js: the controls around a running cluster, whether it's simulated (Sandbox.js) or real (Live.js).
//
// Every button, menu item and click on a link turns into a line for the prompt. So a subclass has little to provide:
//
//     animation, scene, time    what is on the stage
//     act(line)            runs a command            complete(line)     the choices for Tab
//     seek(time)           moves through time        offers(command)    whether menus should list a command
//     nextWrite            the Write button's command
//
// READ NEXT  Sandbox.js

import { byID, set } from "Elements.js";
import { Menu } from "Menu.js";
import { Prompt } from "Prompt.js";
import { formatSeconds, Timeline } from "Timeline.js";

export class ClusterView {
  /** The arrow keys move the time by `step` milliseconds. */
  constructor(player, step, PromptClass = Prompt) {
    this.player = player;
    this.prompt = new PromptClass(this);
    this.menu = new Menu(this);
    this.timeline = new Timeline((time, episode) => this.animation && this.seek(time, episode), step);
    const actions = {
      play: () => this.play(!this.isPlaying),
      details: () => this.showDetails(),
      write: () => this.act(this.nextWrite),
      read: () => this.act("get x"),
      heal: () => this.act("heal"),
      add: () => this.act("add"),
    };
    for (const [id, action] of Object.entries(actions)) {
      byID(id).addEventListener("click", () => this.animation && action());
    }
    addEventListener("keydown", (event) => {
      if (event.key !== " " || !this.animation || !event.target.matches("body, #disk, #timeline *")) return;
      event.preventDefault();
      this.play(!this.isPlaying);
    });
  }

  play(isPlaying) {
    this.isPlaying = isPlaying;
    byID("play").textContent = isPlaying ? "Pause" : "Play";
  }

  showDetails() {
    this.player.showDetails(this.animation, this.time);
  }

  /** A click on the stage. */
  choose(what, node) {
    if (!this.animation) return;
    if (what.command) this.act(what.command);
    else if (what.time) this.seek(what.time);
    else if (what.link) this.act(`${this.player.ring.isCut(...what.link) ? "heal" : "cut"} ${what.link.join(" ")}`);
    else this.menu.open(what, node);
  }

  /** Draws the stage, the clock and the timeline. */
  draw(scene, intervals, start, end) {
    this.player.ring.draw(this.player.prefersReducedMotion && this.isPlaying ? { ...scene, packets: [] } : scene);
    this.timeline.draw({ intervals, start, end, isGrowing: true, isPlaying: this.isPlaying }, this.time);
    set(byID("clock"), {}, formatSeconds(this.time));
  }
}
