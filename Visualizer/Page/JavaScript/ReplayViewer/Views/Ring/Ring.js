// Ring.js: draws a cluster as a ring of members, with their links, the packets in flight and the client.
//
// `draw` receives a scene (ClusterAnimation.js) on every frame. It updates the SVG in place, keeping each element for
// as long as the thing it shows exists. That lets CSS animate changes, and preserves the keyboard focus.
//
// This file manages the layers, the links and user input. The rest is delegated:
//
//     RingLayout.js    where everything goes             RingPaths.js     the routes between those positions
//     RingMember.js    a member and its state            RingPacket.js    a message, request or reply
//     RingClient.js    the client and its requests
//
// READ NEXT  RingLayout.js

import { element, fill, reconcileChildren, required, set, svgElement } from "Elements.js";
import { RingClient } from "RingClient.js";
import { ringLayout } from "RingLayout.js";
import { badgeOf, createMember, updateMember } from "RingMember.js";
import { createPacket, movePacket } from "RingPacket.js";
import { cutGap, isLinkCut, RingPaths } from "RingPaths.js";

/** @import { Layout } from "RingLayout.js" */
/** @import { Caption, DisplayOptions, Link, Packet, Scene, Selection } from "Types/Scene.js" */

/** A ring with more members than this gets thinner links. */
const maxUncrowdedMembers = 4;
/** An inset that's shorter than this uses a compact style. */
const minFullInsetHeight = 160;
/** The inset's font is scaled to make it this many ems wide. */
const insetWidthInEms = 18;

export class Ring {
  /**
   * Called when the user picks a member, link or packet. While it's null, they're images instead of buttons.
   * @type {((selection: Selection, node: Element) => void) | null}
   */
  choose = null;
  /** Whether only the leader and the messages can be picked, unless a question is asking for a member. */
  isReadOnly = false;
  /** Whether the pointer is down on a packet. Player.js then pauses, so the packet doesn't escape the click. */
  isHeld = false;
  /** @type {DisplayOptions} */
  display = { hiddenParts: [], minimizedLabels: [], showsRevisions: false };
  /** @type {Scene | undefined} The scene that was drawn last. */
  scene;
  /** The container's size in pixels. */
  space = { width: 0, height: 0 };
  /** The layout of `scene`. It's a placeholder until the first `draw`. */
  layout = ringLayout(1, this.space);
  svg = svgElement("svg", { role: "group", "aria-label": "The cluster" });
  /** An area for HTML, where a story can show a message's fields. */
  inset = svgElement("foreignObject", {});

  /** From back to front. */
  #layers = {
    links: svgElement("g", { class: "ring-links" }),
    client: svgElement("g", { class: "ring-client" }),
    dots: svgElement("g", { class: "ring-dots", "aria-hidden": true }),
    members: svgElement("g", { class: "ring-members" }),
    packets: svgElement("g", { class: "ring-packets" }),
  };
  #client = new RingClient(this.#layers.client);
  /**
   * The packet that each element currently shows. An element can outlive its animation, and in the next one the same
   * message may have a different fate.
   * @type {WeakMap<Element, Packet>}
   */
  #shownPackets = new WeakMap();

  /** @param {HTMLElement} root The container, which the ring fills. */
  constructor(root) {
    this.svg.append(this.inset, ...Object.values(this.#layers));
    root.append(this.svg);
    for (const type of ["pointerup", "pointercancel"]) {
      addEventListener(type, () => {
        this.isHeld = false;
      });
    }

    const resize = () => {
      this.space = { width: root.clientWidth, height: root.clientHeight };
      if (this.scene) this.draw(this.scene);
    };
    new ResizeObserver(resize).observe(root);
    resize();
  }

  /**
   * Chooses a scene's layout. A subclass can override this to make room for its own content.
   * @param {Scene} scene
   * @returns {Layout}
   */
  layoutOf({ members }) {
    return ringLayout(members.length, this.space);
  }

  /** @param {Scene} scene */
  draw(scene) {
    this.scene = scene;
    this.layout = this.layoutOf(scene);
    const { width, height, inset } = this.layout;
    set(this.svg, {
      viewBox: `0 0 ${width} ${height}`,
      class: scene.members.length > maxUncrowdedMembers ? "is-crowded" : "",
    });
    if (inset) {
      set(this.inset, {
        ...inset,
        class: inset.height < minFullInsetHeight ? "inset is-compact" : "inset",
        "font-size": inset.width / insetWidthInEms,
      });
    }

    const paths = new RingPaths(this.layout, scene);
    this.#drawLinks(scene, paths);
    this.#client.draw(scene, paths, this.display);
    this.#drawMembers(scene, paths);
    this.#drawPackets(scene, paths);
  }

  /**
   * Whether the link between two members is cut in the scene that was drawn last.
   * @param {string} member
   * @param {string} peer
   */
  isCut(member, peer) {
    return isLinkCut(required(this.scene), member, peer);
  }

  /**
   * Draws a link between every pair of members.
   * @param {Scene} scene
   * @param {RingPaths} paths
   */
  #drawLinks({ members }, paths) {
    /** @type {Link[]} */
    const links = [];
    for (const [index, member] of members.entries()) {
      for (const peer of members.slice(index + 1)) links.push([member.name, peer.name]);
    }
    reconcileChildren(
      this.#layers.links,
      links,
      (link) => link.join(" "),
      (link) => this.#createLink(link),
      (node, link) => this.#updateLink(node, link, paths),
    );
  }

  /** @param {Link} link */
  #createLink(link) {
    const hitArea = svgElement("path", { class: "hit-area" });
    const line = svgElement("path", { class: "link-line" });
    const cross = svgElement("path", { class: "cut-marker", d: "M-7-7l14 14m0-14l-14 14" });
    const node = svgElement("g", { "data-link": link.join(" ") }, hitArea, line, cross);
    this.#makeSelectable(node, () => ({ link }));
    return node;
  }

  /**
   * @param {Element} node
   * @param {Link} link
   * @param {RingPaths} paths
   */
  #updateLink(node, link, paths) {
    const isCut = this.isCut(...link);
    set(node, {
      class: isCut ? "peer-link is-cut" : "peer-link",
      "aria-label": `Link between ${link.join(" and ")}: ${isCut ? "cut" : "works"}`,
      ...this.#roleAttributes(!this.isReadOnly),
    });

    /** @type {(start: number, end: number) => string} */
    const segment = (start, end) => `M${paths.pointAt(...link, start)}L${paths.pointAt(...link, end)}`;
    const [hitArea, line, cross] = node.children;
    set(hitArea, { d: segment(0, 1) });
    set(line, { d: isCut ? segment(0, cutGap.start) + segment(cutGap.end, 1) : segment(0, 1) });
    set(cross, { transform: `translate(${paths.pointAt(...link, 0.5)})` });
  }

  /**
   * @param {Scene} scene
   * @param {RingPaths} paths
   */
  #drawMembers({ members }, paths) {
    reconcileChildren(
      this.#layers.members,
      members,
      ({ name }) => name,
      ({ name }) => {
        const node = createMember();
        this.#makeSelectable(badgeOf(node), () => ({ member: name }));
        return node;
      },
      (node, member) => {
        const isSelectable = !this.isReadOnly || this.display.asksForMember || member.role === "leader";
        set(badgeOf(node), this.#roleAttributes(isSelectable));
        updateMember(node, member, paths.placeOf(member.name), this.layout, this.display);
      },
    );
  }

  /**
   * @param {Scene} scene
   * @param {RingPaths} paths
   */
  #drawPackets(scene, paths) {
    /** @type {{ dots: Packet[], packets: Packet[] }} */
    const byLayer = { dots: [], packets: [] };
    for (const packet of scene.packets) {
      if (!paths.has(packet.from) || !paths.has(packet.to)) continue;
      // Of the messages that are waiting for an fsync, we only show votes. Acknowledgments would pile up.
      if (packet.start > scene.time && packet.type !== "voteResp") continue;

      if (packet.kind === "dot") byLayer.dots.push(packet);
      else if (this.display.minimizedLabels?.includes(packet.label)) byLayer.dots.push({ ...packet, kind: "dot" });
      else byLayer.packets.push(packet);
    }

    for (const layer of /** @type {const} */ (["dots", "packets"])) {
      reconcileChildren(
        this.#layers[layer],
        byLayer[layer],
        ({ key }) => key,
        (packet) => this.#createSelectablePacket(packet),
        (node, packet) => {
          this.#shownPackets.set(node, packet);
          movePacket(node, packet, scene, paths);
        },
      );
    }
  }

  /** @param {Packet} packet */
  #createSelectablePacket(packet) {
    const node = createPacket(packet);
    set(node, this.#roleAttributes(Boolean(packet.message)));
    // The Tab key shouldn't stop at every heartbeat.
    if (packet.kind === "dot") set(node, { tabindex: -1 });
    node.addEventListener("pointerdown", ({ button }) => {
      this.isHeld = button === 0;
    });
    this.#makeSelectable(node, () => ({ packet: this.#shownPackets.get(node) }));
    return node;
  }

  /**
   * Returns the attributes that make an element either a button or a plain image.
   * @param {boolean} isSelectable
   */
  #roleAttributes(isSelectable) {
    return this.choose && isSelectable ? { role: "button", tabindex: 0 } : { role: "img", tabindex: -1 };
  }

  /**
   * Calls `choose` on a click, Enter or Space, provided that the element is a button at the time.
   * @param {SVGElement} node
   * @param {() => Selection} currentSelection
   */
  #makeSelectable(node, currentSelection) {
    /** @param {Event} event */
    const select = (event) => {
      if (node.getAttribute("role") !== "button") return;
      event.preventDefault();
      this.choose?.(currentSelection(), node);
    };
    node.addEventListener("click", select);
    // Keep a click from moving the focus here, or the element would take over the page's Space shortcut.
    node.addEventListener("mousedown", (event) => event.preventDefault());
    node.addEventListener("keydown", (event) => {
      if (event.key === "Enter" || event.key === " ") select(event);
    });
  }
}

/** @type {WeakMap<Element, string>} The text that `showCaption` last put in each element. */
const shownCaptions = new WeakMap();

/**
 * Shows what happened and why in the caption below the ring. Returns whether the text changed.
 * @param {Element} node
 * @param {Caption | null | undefined} caption
 * @param {string} placeholder Shown if there's no caption.
 */
export function showCaption(node, caption, placeholder) {
  const event = caption ? `${caption.text}.` : placeholder;
  const cause = caption?.reason ? `${caption.reasonPrefix} ${caption.reason}.` : "";
  if (shownCaptions.get(node) === event + cause) return false;

  shownCaptions.set(node, event + cause);
  fill(
    node,
    element("span", { class: "caption-event" }, event),
    " ",
    element("span", { class: "caption-cause" }, cause),
  );
  return true;
}
