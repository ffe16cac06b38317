// Menu.js: what a click on a member or a message opens. Each item enters a command, and playback stops while the menu
// is open, unless the page is following a real cluster.
//
// READ NEXT  Inspector.js

import { byID, element, fill } from "Elements.js";
import { leaderInspector, messageInspector } from "Inspector.js";

export class Menu {
  constructor(view) {
    this.view = view;
    byID("menu").addEventListener("keydown", (event) => {
      const items = [...byID("menu").querySelectorAll("button")];
      const direction = { ArrowUp: -1, ArrowDown: 1 }[event.key];
      if (!direction) return;
      event.preventDefault();
      items.at((items.indexOf(document.activeElement) + direction) % items.length)?.focus();
    });
  }

  /** Pairs of words and a command. */
  items(name) {
    const { scene, nextWrite, player } = this.view;
    const { role, diskFault, delay } = scene.members.find((member) => member.name === name);
    const others = scene.members.map((member) => member.name).filter((other) => other !== name);
    const isIsolated = others.length > 0 && others.every((other) => player.ring.isCut(name, other));
    const runs = role !== "down" && role !== "paused";
    return [
      role === "down" ? ["Start", `start ${name}`] : ["Crash", `kill ${name}`],
      role !== "down" && (runs ? ["Pause", `pause ${name}`] : ["Resume", `resume ${name}`]),
      runs && role !== "leader" && ["Make it time out", `timeout ${name}`],
      others.length > 0 && !isIsolated && ["Cut all its links", `isolate ${name}`],
      delay
        ? ["Remove its delay", `delay ${name} 0`]
        : runs && others.length > 0 && ["Delay its messages", `delay ${name} 200`],
      diskFault ? ["Heal all its faults", `heal ${name}`] : runs && ["Slow its disk down", `slow-disk ${name} 500`],
      runs && diskFault !== "hungDisk" && ["Hang its disk", `hang-disk ${name}`],
      runs && ["Write here", `${nextWrite} --endpoints=${name}`],
      runs && ["Read here", `get x --endpoints=${name}`],
      ["Open its disk", `disk ${name}`],
      others.length > 0 && ["Remove from the cluster", `remove ${name}`],
    ].filter(Boolean);
  }

  open(what, node) {
    const { member, packet } = what;
    const items = member ? this.items(member) : [];
    if (packet && !packet.isLost) items.push(["Drop this message", `drop ${packet.from} ${packet.to} ${packet.end}`]);
    const choose = (command) => () => {
      byID("menu").hidePopover();
      this.view.act(command);
    };
    showMenu(
      what,
      node,
      this.view.scene,
      items.filter(([, command]) => this.view.offers(command.split(" ")[0])).map(([words, command]) =>
        element("button", { role: "menuitem", "data-command": command.split(" ")[0], onclick: choose(command) }, words)
      ),
    );
  }
}

/** Shows the inside of a message or a leader beside its node, with these buttons. */
export function showMenu({ member, packet }, node, scene, buttons = []) {
  const menu = byID("menu");
  const leads = scene.members.some(({ name, role }) => name === member && role === "leader");
  const inspector = packet ? messageInspector(packet) : leads && leaderInspector(scene, member);
  if (!inspector && buttons.length === 0) return;
  fill(menu, inspector, buttons.length > 0 && element("div", { role: "menu" }, buttons));
  menu.ariaLabel = member ?? "Message";
  menu.showPopover();
  const { left, right, top } = node.getBoundingClientRect();
  // The menu opens towards the middle, where it covers no log.
  const x = Math.max(
    4,
    Math.min(right < innerWidth / 2 ? right + 8 : left - 8 - menu.offsetWidth, innerWidth - menu.offsetWidth - 4),
  );
  Object.assign(menu.style, {
    left: `${x}px`,
    top: `${Math.max(4, Math.min(top, innerHeight - menu.offsetHeight - 8))}px`,
  });
  (buttons[0] ?? menu).focus();
}
