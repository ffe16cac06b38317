// Menu.js: the pop-up menu that opens when the user clicks a member or a message.
//
// Each item runs a command that could also be typed at the prompt, such as `kill n1`. For a message or a leader, the
// menu also shows an inspector with its Raft state. Stories use the same pop-up with only the inspector.
//
// Playback stops while the menu is open (Player.js), unless the page is following a real cluster.
//
// READ NEXT  Inspector.js

import { byID, element, fill, required } from "Elements.js";
import { leaderInspector, messageInspector } from "Inspector.js";

/** @import { ClusterView } from "ClusterView.js" */
/** @import { Scene, Selection } from "Types/Scene.js" */

/** @typedef {{ label: string, command: string }} MenuItem */

/** The latencies that the menu's faults add, in milliseconds. */
const networkDelay = 200;
const diskDelay = 500;

/** The menu's distance from the clicked element and from the window's edges, in pixels. */
const anchorGap = 8;
const windowMargin = 4;
const bottomMargin = 8;

export class Menu {
  view;

  /** @param {ClusterView} view */
  constructor(view) {
    this.view = view;
    byID("menu").addEventListener("keydown", moveFocus);
  }

  /**
   * Opens the menu for a member or a message.
   * @param {Selection} selection
   * @param {Element} anchor The element that was clicked.
   */
  open(selection, anchor) {
    const { member, packet } = selection;
    const scene = required(this.view.scene);
    const items = member ? this.memberItems(member, scene) : [];
    if (packet && !packet.isLost) {
      items.push({ label: "Drop this message", command: `drop ${packet.from} ${packet.to} ${packet.end}` });
    }

    const buttons = [];
    for (const { label, command } of items) {
      const [commandName] = command.split(" ");
      if (!this.view.offers(commandName)) continue;
      const onclick = () => {
        byID("menu").hidePopover();
        this.view.act(command);
      };
      buttons.push(element("button", { role: "menuitem", "data-command": commandName, onclick }, label));
    }
    showMenu(selection, anchor, scene, buttons);
  }

  /**
   * Returns the items that make sense for a member in its current state.
   * @param {string} name
   * @param {Scene} scene
   */
  memberItems(name, { members }) {
    const { role, diskFault, delay } = required(members.find((member) => member.name === name));
    const peers = members.filter((member) => member.name !== name);
    const hasWorkingLink = peers.some((peer) => !this.view.player.ring.isCut(name, peer.name));
    const isRunning = role !== "down" && role !== "paused";
    /** @type {MenuItem[]} */
    const items = [];
    /** @type {(label: string, command: string) => void} */
    const add = (label, command) => {
      items.push({ label, command });
    };

    // The process.
    if (role === "down") add("Start", `start ${name}`);
    else add("Crash", `kill ${name}`);
    if (isRunning) add("Pause", `pause ${name}`);
    if (role === "paused") add("Resume", `resume ${name}`);
    if (isRunning && role !== "leader") add("Make it time out", `timeout ${name}`);

    // Network faults.
    if (hasWorkingLink) add("Cut all its links", `isolate ${name}`);
    if (delay) add("Remove its delay", `delay ${name} 0`);
    else if (isRunning && peers.length > 0) add("Delay its messages", `delay ${name} ${networkDelay}`);

    // Disk faults.
    if (diskFault) add("Heal all its faults", `heal ${name}`);
    else if (isRunning) add("Slow its disk down", `slow-disk ${name} ${diskDelay}`);
    if (isRunning && diskFault !== "hungDisk") add("Hang its disk", `hang-disk ${name}`);

    // Requests and administration.
    if (isRunning) {
      add("Write here", `${this.view.nextWrite} --endpoints=${name}`);
      add("Read here", `get x --endpoints=${name}`);
    }
    add("Open its disk", `disk ${name}`);
    if (peers.length > 0) add("Remove from the cluster", `remove ${name}`);
    return items;
  }
}

/**
 * Shows the pop-up with the selection's inspector, if it has one, and `buttons`. Does nothing if it would be empty.
 * @param {Selection} selection
 * @param {Element} anchor The element that was clicked.
 * @param {Scene} scene
 * @param {HTMLButtonElement[]} buttons
 */
export function showMenu(selection, anchor, scene, buttons = []) {
  const inspector = inspectorFor(selection, scene);
  if (!inspector && buttons.length === 0) return;

  const menu = byID("menu");
  fill(menu, inspector, buttons.length > 0 && element("div", { role: "menu" }, buttons));
  menu.ariaLabel = selection.member ?? "Message";
  menu.showPopover();
  positionBeside(menu, anchor);
  (buttons[0] ?? menu).focus();
}

/**
 * @param {Selection} selection
 * @param {Scene} scene
 */
function inspectorFor({ member, packet }, scene) {
  if (packet) return messageInspector(packet);
  const leader = scene.members.find(({ name, role }) => name === member && role === "leader");
  return leader ? leaderInspector(scene, leader.name) : null;
}

/**
 * Positions the menu inside the window. It opens toward the middle of the ring, where it won't cover a member's log.
 * @param {HTMLElement} menu
 * @param {Element} anchor
 */
function positionBeside(menu, anchor) {
  const { left, right, top } = anchor.getBoundingClientRect();
  const preferredLeft = right < innerWidth / 2 ? right + anchorGap : left - anchorGap - menu.offsetWidth;
  const maxLeft = innerWidth - menu.offsetWidth - windowMargin;
  const maxTop = innerHeight - menu.offsetHeight - bottomMargin;
  menu.style.left = `${Math.max(windowMargin, Math.min(preferredLeft, maxLeft))}px`;
  menu.style.top = `${Math.max(windowMargin, Math.min(top, maxTop))}px`;
}

/**
 * Lets the up and down arrows move through the items, wrapping around at both ends.
 * @param {KeyboardEvent} event
 */
function moveFocus(event) {
  if (event.key !== "ArrowUp" && event.key !== "ArrowDown") return;
  event.preventDefault();

  const direction = event.key === "ArrowUp" ? -1 : 1;
  const buttons = [...byID("menu").querySelectorAll("button")];
  const focusedIndex = buttons.findIndex((button) => button === document.activeElement);
  buttons.at((focusedIndex + direction) % buttons.length)?.focus();
}
