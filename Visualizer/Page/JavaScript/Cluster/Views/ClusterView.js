// ClusterView.js: the controls around a running cluster, whether it's simulated (Sandbox.js) or real (Live.js).
//
// Both pages show the members in a ring, with a timeline, menus and a row of buttons. This base class connects them.
// Whatever the user does to the cluster becomes a command that they could also have typed: clicking the link between
// two members runs `cut n1 n2`, for example. So a subclass mostly has to run commands and move through time.
//
// READ NEXT  Sandbox.js

import { asInstance, byID, required, set } from "Elements.js";
import { Menu } from "Menu.js";
import { formatSeconds, Timeline } from "Timeline.js";

/** @import { Player, ReplayableAnimation } from "Player.js" */
/** @import { TimelineItem } from "Types/ReplayData.js" */
/** @import { Scene, Selection } from "Types/Scene.js" */

/** @template {ReplayableAnimation} [Animation=ReplayableAnimation] */
export class ClusterView {
  player;
  /** @type {Menu} */
  menu = new Menu(this);
  timeline;
  speedSelector = asInstance(byID("speed"), HTMLSelectElement);

  /**
   * The animation on screen. The controls do nothing while it's null.
   * @type {Animation | null}
   */
  animation = null;
  /**
   * The cluster's state as it was last drawn, or null before the first frame.
   * @type {Scene | null}
   */
  scene = null;
  /** The time on screen, in milliseconds since the cluster started. */
  time = 0;
  isPlaying = false;

  /**
   * @param {Player} player
   * @param {number} arrowKeyStep How far an arrow key moves the timeline, in milliseconds.
   */
  constructor(player, arrowKeyStep) {
    this.player = player;
    this.timeline = new Timeline((time, episode) => {
      if (this.animation) this.seek(time, episode);
    }, arrowKeyStep);

    player.codePane.onPick = () => {
      if (this.animation) this.play(false);
    };

    const buttonActions = {
      play: () => this.play(!this.isPlaying),
      details: () => this.showDetails(),
      write: () => this.act(this.nextWrite),
      read: () => this.act("get x"),
      heal: () => this.act("heal"),
      add: () => this.act("add"),
    };
    for (const [id, action] of Object.entries(buttonActions)) {
      byID(id).addEventListener("click", () => {
        if (this.animation) action();
      });
    }

    // Space toggles playback, unless the focus is on a control that needs it, such as the prompt.
    addEventListener("keydown", (event) => {
      if (event.key !== " " || !this.animation) return;
      if (!asInstance(event.target, Element).matches("body, #disk, #timeline *")) return;
      event.preventDefault();
      this.play(!this.isPlaying);
    });
  }

  /** The playback speed that the user has selected, where 1 is normal. */
  get speed() {
    return Number(this.speedSelector.value);
  }

  /**
   * Starts or pauses playback.
   * @param {boolean} isPlaying
   */
  play(isPlaying) {
    this.isPlaying = isPlaying;
    byID("play").textContent = isPlaying ? "Pause" : "Play";
  }

  showDetails() {
    this.player.showDetails(required(this.animation), this.time);
  }

  /**
   * Handles a click in the ring or the disk view.
   * @param {Selection} selection
   * @param {Element} node The element that was clicked.
   */
  choose(selection, node) {
    if (!this.animation) return;
    const { command, time, link } = selection;
    if (command) {
      this.act(command);
    } else if (time) {
      this.seek(time);
    } else if (link) {
      const verb = this.player.ring.isCut(...link) ? "heal" : "cut";
      this.act(`${verb} ${link.join(" ")}`);
    } else {
      this.menu.open(selection, node);
      this.player.codePane.pick(selection.packet?.message?.startEvent);
    }
  }

  /**
   * Draws the ring, the clock, and the timeline from `start` to `end`.
   * @param {Scene} scene
   * @param {TimelineItem[]} intervals
   * @param {number} start
   * @param {number} end
   */
  draw(scene, intervals, start, end) {
    const hidesPackets = this.player.prefersReducedMotion && this.isPlaying;
    this.player.ring.draw(hidesPackets ? { ...scene, packets: [] } : scene);
    this.timeline.draw({ intervals, start, end, isGrowing: true, isPlaying: this.isPlaying }, this.time);
    set(byID("clock"), {}, formatSeconds(this.time));
  }

  // MARK: - What a subclass provides

  /**
   * The command that the Write button runs.
   * @returns {string}
   */
  get nextWrite() {
    throw new Error("a subclass must override nextWrite");
  }

  /**
   * Runs a command.
   * @param {string} _command
   */
  act(_command) {
    throw new Error("a subclass must override act");
  }

  /**
   * Returns the completions for the last word of a partly typed command, one per line.
   * @param {string} _prefix
   * @returns {Promise<string>}
   */
  complete(_prefix) {
    throw new Error("a subclass must override complete");
  }

  /**
   * Returns whether menus should list a command, such as "kill".
   * @param {string} _commandName
   * @returns {boolean}
   */
  offers(_commandName) {
    throw new Error("a subclass must override offers");
  }

  /**
   * Moves playback to another time.
   * @param {number} _time
   * @param {TimelineItem} [_episode] The numbered event on the timeline that the user clicked, if any.
   */
  seek(_time, _episode) {
    throw new Error("a subclass must override seek");
  }
}
