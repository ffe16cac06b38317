// ClusterView.js: the controls around a running cluster, whether it's simulated (Sandbox.js) or real (Live.js).
//
// Every button, menu item and click on a link turns into a line for the prompt. So a subclass has little to provide:
//
//     film, scene, time    what is on the stage
//     act(line)            runs a command            complete(line)     the choices for Tab
//     seek(time)           moves through time        offers(command)    whether menus should list a command
//     nextWrite            the Write button's command
//
// READ NEXT  Sandbox.js

import { set } from "Elements.js";
import { Menu } from "Menu.js";
import { control } from "Player.js";
import { Prompt } from "Prompt.js";
import { clock, Timeline } from "Timeline.js";

export class ClusterView {
  /** The arrow keys move the time by `step` milliseconds. */
  constructor(player, step, PromptClass = Prompt) {
    this.player = player;
    this.prompt = new PromptClass(this);
    this.menu = new Menu(this);
    this.timeline = new Timeline((time, episode) => this.film && this.seek(time, episode), step);
    const actions = {
      play: () => this.play(!this.isPlaying),
      details: () => this.showDetails(),
      write: () => this.act(this.nextWrite),
      read: () => this.act("get x"),
      heal: () => this.act("heal"),
      add: () => this.act("add"),
    };
    for (const [id, action] of Object.entries(actions)) {
      control(id).addEventListener("click", () => this.film && action());
    }
    addEventListener("keydown", (event) => {
      if (event.key !== " " || !this.film || !event.target.matches("body, #disk, #timeline *")) return;
      event.preventDefault();
      this.play(!this.isPlaying);
    });
  }

  play(isPlaying) {
    this.isPlaying = isPlaying;
    control("play").textContent = isPlaying ? "Pause" : "Play";
  }

  showDetails() {
    this.player.showDetails(this.film, this.time);
  }

  /** A click on the stage. */
  choose(what, node) {
    if (!this.film) return;
    if (what.command) this.act(what.command);
    else if (what.time) this.seek(what.time);
    else if (what.link) this.act(`${this.player.ring.isCut(...what.link) ? "heal" : "cut"} ${what.link.join(" ")}`);
    else this.menu.open(what, node);
  }

  /** Draws the stage, the clock and the timeline. */
  draw(scene, intervals, start, end) {
    this.player.ring.draw(this.player.isCalm && this.isPlaying ? { ...scene, flights: [] } : scene);
    this.timeline.draw({ intervals, start, end, isGrowing: true, isPlaying: this.isPlaying }, this.time);
    set(control("clock"), {}, clock(this.time));
  }
}
