// Ring.js: draws a scene of an animation: members in a ring, their links, the messages between them, and the client.
//
// It is called for every frame. Elements stay as long as what they show, so CSS can animate their changes, and the
// keyboard's focus is not lost. With `choose`, members, links and messages are buttons.
//
// READ NEXT  RingLayout.js

import { element, fill, reconcileChildren, set, svgElement } from "Elements.js";
import { detour, pointBetween, ringLayout } from "RingLayout.js";
import { createMember, icons, termColorClass, truncate, updateMember } from "RingMember.js";

export class Ring {
  /** Called with `{ member }`, `{ link }` or `{ packet }`, and the element. */
  choose = null;
  /** Whether only the leader and the messages can be chosen. */
  isReadOnly = false;
  /** Whether a pointer is down on a message, which then should not fly away. */
  isHeld = false;
  /**
   * A story can hide "roles", "terms", "timers", "logs" and "client", and turn messages with certain words into dots.
   */
  display = { hides: [], mutes: [], showsRevisions: false };

  constructor(root) {
    this.layers = Object.fromEntries(
      ["wires", "client", "dots", "members", "packets"].map((
        name,
      ) => [name, svgElement("g", { class: `ring-${name}` })]),
    );
    this.inset = svgElement("foreignObject", {});
    this.svg = svgElement(
      "svg",
      { role: "group", "aria-label": "The cluster" },
      this.inset,
      Object.values(this.layers),
    );
    this.layers.dots.setAttribute("aria-hidden", true);
    for (const event of ["pointerup", "pointercancel"]) {
      addEventListener(event, () => {
        this.isHeld = false;
      });
    }
    root.append(this.svg);
    const measure = () => {
      this.space = { width: root.clientWidth, height: root.clientHeight };
      if (this.scene) this.draw(this.scene);
    };
    new ResizeObserver(measure).observe(root);
    measure();
  }

  layoutOf({ members }) {
    return ringLayout(members.length, this.space);
  }

  draw(scene) {
    this.scene = scene;
    const layout = (this.layout = this.layoutOf(scene));
    this.places = new Map([
      ["", layout.client],
      ...scene.members.map(({ name }, number) => [name, layout.places[number]]),
    ]);
    set(this.svg, {
      viewBox: `0 0 ${layout.width} ${layout.height}`,
      class: scene.members.length > 4 ? "is-crowded" : "",
    });
    if (layout.inset) {
      set(this.inset, {
        ...layout.inset,
        class: layout.inset.height < 160 ? "inset is-low" : "inset",
        "font-size": layout.inset.width / 18,
      });
    }
    this.drawWires(scene);
    this.drawClient(scene);
    reconcileChildren(
      this.layers.members,
      scene.members,
      ({ name }) => name,
      ({ name }) => this.createMember(name),
      (node, member) => {
        set(node.firstChild, this.roleOf(!this.isReadOnly || this.display.asksForMember || member.role === "leader"));
        updateMember(node, member, this.places.get(member.name), layout, this.display);
      },
    );
    // Of the messages that wait for a disk, only votes are shown. Acknowledgements would pile up.
    const packets = scene.packets.filter(({ from, to, start, type }) =>
      this.places.has(from) && this.places.has(to) && (start <= scene.time || type === "voteResp")
    )
      .map((packet) => (this.display.mutes?.includes(packet.word) ? { ...packet, kind: "dot" } : packet));
    for (const [layer, isDot] of [[this.layers.dots, true], [this.layers.packets, false]]) {
      reconcileChildren(
        layer,
        packets.filter(({ kind }) => (kind === "dot") === isDot),
        ({ key }) => key,
        (packet) => this.createPacket(packet),
        (node, packet) => this.move(Object.assign(node, { packet }), packet, scene),
      );
    }
  }

  createMember(name) {
    const node = createMember();
    this.listen(node.firstChild, () => ({ member: name }));
    return node;
  }

  roleOf(canBeChosen) {
    return this.choose && canBeChosen ? { role: "button", tabindex: 0 } : { role: "img", tabindex: -1 };
  }

  /** `what` is a function, because a new animation can know another fate of the same message. */
  listen(node, what) {
    const choose = (event) => {
      if (node.getAttribute("role") !== "button") return;
      event.preventDefault();
      this.choose(what(), node);
    };
    node.addEventListener("click", choose);
    // A click takes no focus, so Space keeps its meaning.
    node.addEventListener("mousedown", (event) => event.preventDefault());
    node.addEventListener("keydown", (event) => (event.key === "Enter" || event.key === " ") && choose(event));
    return node;
  }

  isCut(one, other) {
    return this.scene.cuts.some((cut) => cut.includes(one) && cut.includes(other));
  }

  /**
   * The point at a fraction of the way between the edges of two members. Something with a `width` keeps to the right,
   * and clear of the cross of a cut.
   */
  between(from, to, fraction, width = 0) {
    const [one, other] = [this.places.get(from), this.places.get(to)];
    const length = Math.hypot(other.x - one.x, other.y - one.y) || 1;
    const [dx, dy, margin] = [(other.x - one.x) / length, (other.y - one.y) / length, this.layout.radius + 18];
    const aside = width && 0.3 * width * Math.abs(dy) + 16 * Math.abs(dx) + (this.isCut(from, to) ? 11 : 0);
    let bend = from === "" ? detour(this.layout, other) : 0;
    if (to === "") bend = -detour(this.layout, one);
    const { x, y } = pointBetween(one, other, (margin + fraction * (length - 2 * margin)) / length, bend);
    return `${(x - dy * aside).toFixed(1)} ${(y + dx * aside).toFixed(1)}`;
  }

  drawWires({ members }) {
    const links = members.flatMap(({ name }, number) => members.slice(number + 1).map((other) => [name, other.name]));
    const create = (link) =>
      this.listen(
        svgElement(
          "g",
          { "data-link": link.join(" ") },
          svgElement("path", { class: "reach" }),
          svgElement("path", { class: "cable" }),
          svgElement("path", { class: "break", d: "M-7-7l14 14m0-14l-14 14" }),
        ),
        () => ({ link }),
      );
    reconcileChildren(this.layers.wires, links, (link) => link.join(" "), create, (node, link) => {
      const [at, isCut] = [(fraction) => this.between(...link, fraction), this.isCut(...link)];
      const [reach, cable, cross] = node.children;
      set(node, {
        class: isCut ? "wire is-cut" : "wire",
        "aria-label": `Link between ${link.join(" and ")}: ${isCut ? "cut" : "works"}`,
      });
      set(node, this.roleOf(!this.isReadOnly));
      set(reach, { d: `M${at(0)}L${at(1)}` });
      set(cable, { d: isCut ? `M${at(0)}L${at(0.42)}M${at(0.58)}L${at(1)}` : `M${at(0)}L${at(1)}` });
      set(cross, { transform: `translate(${at(0.5)})` });
    });
  }

  /** Beside the client are its two newest requests, each with what has come back. */
  drawClient({ calls, members }) {
    const { x, y, textX, textY, anchor, letters } = this.layout.client;
    const lastTime = (call) => call.outputs.at(-1)?.time ?? call.time;
    const recent = [...calls].sort((one, other) => lastTime(one) - lastTime(other)).slice(-2).sort((one, other) =>
      one.time - other.time
    );
    const shown = recent.filter((call) =>
      call === recent.at(-1) || !call.outputs.length || lastTime(call) > recent.at(-1).time ||
      call.text.startsWith("watch")
    );
    // A watch ends with its member.
    const open = shown.filter(({ text, member }) =>
      !text.startsWith("watch") || members.find(({ name }) => name === member)?.role !== "down"
    );
    const state = JSON.stringify([shown, open.length, this.layout, this.display]);
    if (this.layers.client.state === state) return;
    this.layers.client.state = state;
    if (this.display.hides.includes("client")) return fill(this.layers.client);
    const isCompared = shown.length === 2 &&
      shown.every(({ text }) => text.startsWith(shown[0].text.split(" ")[0]) && text.includes("--endpoints"));
    const row = (number, classes, text) =>
      svgElement(
        "text",
        { class: classes, x: textX, y: textY + 19 + 23 * (number - shown.length), "text-anchor": anchor },
        text,
      );
    const wired = new Set(
      (this.places.size === 2 ? [...this.places.keys()].slice(1) : open.map(({ member }) => member)).filter((member) =>
        this.places.has(member)
      ),
    );
    const way = (member) => Array.from({ length: 21 }, (_, number) => this.between("", member, number / 20));
    fill(
      this.layers.client,
      [...wired].map((member) => svgElement("path", { class: "line-to-client", d: `M${way(member).join("L")}` })),
      svgElement(
        "g",
        { class: "client", transform: `translate(${x} ${y})` },
        svgElement("rect", { x: -25, y: -24, width: 50, height: 34, rx: 5 }),
        svgElement("path", { d: "M-32 17h64M-15-13l7 6-7 6m12 0h9" }),
        svgElement("text", { y: 40 }, "client"),
      ),
      shown.map((call, number) => {
        const output = call.outputs.at(-1);
        const silence = call.text.startsWith("watch") ? "watching…" : "waiting…";
        const result = output ? summary(output) : silence;
        return [
          row(
            2 * number,
            "asked",
            truncate(call.text.replace(/ --endpoints[= ](\S+)/, isCompared ? " at $1" : ""), letters),
          ),
          row(2 * number + 1, `result ${outcome(output)}`, truncate(result, letters)),
        ];
      }),
    );
  }

  createPacket(packet) {
    const word = truncate(packet.word, 13);
    const width = Math.max(packet.kind === "entry" ? 44 : 0, 22 + 8.6 * word.length);
    const body = packet.kind === "dot"
      ? [
        svgElement("circle", { class: "reach", r: 16 }),
        svgElement("circle", { r: packet.type === "heartbeat" ? 5.5 : 3.5 }),
      ]
      : [
        svgElement("rect", { x: -width / 2, y: -15, width, height: 30, rx: packet.kind === "entry" ? 7 : 15 }),
        word
          ? svgElement("text", { y: 5.5 }, word)
          : svgElement("path", { d: icons.leader, transform: "translate(0 2) scale(.8)" }),
      ];
    const node = svgElement(
      "g",
      { class: `packet is-${packet.kind} ${termColorClass(packet.term)}`, "data-word": packet.word },
      svgElement("title", {}, packet.title),
      body,
    );
    node.span = packet.kind === "dot" ? 0 : width;
    // Tab does not stop at heartbeats.
    set(node, { ...this.roleOf(packet.message), ...(packet.kind === "dot" && { tabindex: -1 }) });
    node.addEventListener("pointerdown", ({ button }) => {
      this.isHeld = button === 0;
    });
    return this.listen(node, () => ({ packet: node.packet }));
  }

  /** A message that is lost fades at the cut, or on its way. One for a member that is down fades there. */
  move(node, { from, to, start, end, isLost }, { time, members }) {
    const fraction = Math.max(0, (time - start) / (end - start || 1));
    let limit = members.find(({ name }) => name === to)?.role === "down" ? 0.9 : 0.6;
    if (this.isCut(from, to)) limit = 0.42;
    if (!isLost) limit = 1;
    const eased = isLost ? Math.min(fraction, limit) : 0.6 * fraction + 0.4 * fraction * fraction * (3 - 2 * fraction);
    const opacity = fraction > limit ? Math.max(0, 1 - (fraction - limit) / Math.min(0.4, 1 - limit)) : 1;
    set(node, {
      transform: `translate(${this.between(from, to, 0.06 + 0.88 * eased, from && to ? node.span : 0)})`,
      opacity: opacity.toFixed(2),
    });
  }
}

/** The class for the output of a request. */
export function outcome(output) {
  if (!output) return "is-open";
  return output.isError ? "is-error" : "";
}

/** The output of etcdctl in one line. */
export function summary({ kind, detail, isError }) {
  const lines = detail.split("\n");
  switch (kind) {
    case "timeout":
      return "no answer";
    case "watchCompacted":
      return "canceled: compacted";
    case "memberAdded":
      return "added";
    case "memberPromoted":
      return "promoted";
    case "memberRemoved":
      return "removed";
    case "snapshotSaved":
      return "saved";
    case "putEvent":
      return `PUT ${lines.slice(-2).join("=")}`;
  }
  if (isError) return abbreviateAPIError(lines[0]);
  if (detail === "") return "no such key";
  return lines.join(lines.length === 2 ? "=" : " ");
}

/** Shortens an error message so it fits beside the client. These messages are part of etcd's API, so they're stable. */
function abbreviateAPIError(message) {
  return message.replace(/^etcdserver: (mvcc: )?(required )?/, "").replace("has been ", "");
}

/** Shows what happens and why. Both come from the same source as the lines of the event list. */
export function showCaption(node, step, otherwise) {
  const [words, why] = step ? [`${step.words}.`, step.reason && `${step.opening} ${step.reason}.`] : [otherwise, ""];
  if (node.state === words + why) return;
  node.state = words + why;
  fill(node, element("span", { class: "happens" }, words), " ", element("span", { class: "because" }, why));
}
