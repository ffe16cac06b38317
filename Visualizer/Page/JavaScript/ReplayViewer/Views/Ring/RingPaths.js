// RingPaths.js: the routes that links and packets follow across the ring.
//
// A path connects two endpoints, each of which is a member's name or "" for the client. Paths between members are
// straight. The client is outside the ring, so its paths curve where they'd otherwise pass through another member.
// Distances are in SVG units.
//
// READ NEXT  RingPacket.js

import { required } from "Elements.js";

/** @import { Layout, Point } from "RingLayout.js" */
/** @import { Scene } from "Types/Scene.js" */

/** Where the gap in a cut link starts and ends, as fractions of its length. */
export const cutGap = { start: 0.42, end: 0.58 };
/** A curve is approximated by this many straight segments. */
export const curveSegments = 20;

/** The space between a member's circle and the end of a path. */
const endMargin = 18;
/** How close the client's path may come to another member's circle. */
const memberClearance = 24;
/** The curves to try, straightest first. See `pointOnCurve`. */
const bends = [0, 30, -30, 60, -60, 90, -90];
/** How far a packet moves aside on a vertical path (per unit of its width), on a horizontal one, and to pass a cut. */
const laneOffset = { perWidth: 0.3, horizontal: 16, cut: 11 };

/**
 * @param {Scene} scene
 * @param {string} member
 * @param {string} peer
 */
export function isLinkCut({ cutLinks }, member, peer) {
  return cutLinks.some((cut) => cut.includes(member) && cut.includes(peer));
}

/** The paths in one scene. */
export class RingPaths {
  layout;
  #scene;
  /** Each member's position, by name. */
  #places;

  /**
   * @param {Layout} layout
   * @param {Scene} scene
   */
  constructor(layout, scene) {
    this.layout = layout;
    this.#scene = scene;
    this.#places = new Map(scene.members.map(({ name }, index) => [name, layout.places[index]]));
  }

  get memberNames() {
    return [...this.#places.keys()];
  }

  /**
   * Whether an endpoint is in the scene.
   * @param {string} endpoint
   */
  has(endpoint) {
    return endpoint === "" || this.#places.has(endpoint);
  }

  /** @param {string} member Must be in the scene. */
  placeOf(member) {
    return required(this.#places.get(member));
  }

  /**
   * Returns a point on a path, formatted as "x y" for SVG.
   * @param {string} from
   * @param {string} to
   * @param {number} fraction How far along the path, from 0 to 1.
   * @param {number} packetWidth If it's not 0, the point is moved aside for a packet of this width.
   */
  pointAt(from, to, fraction, packetWidth = 0) {
    const start = from === "" ? this.layout.client : this.placeOf(from);
    const end = to === "" ? this.layout.client : this.placeOf(to);
    const length = distance(start, end) || 1;

    // A reply follows the request's curve backward, so it bends to the opposite side.
    let bend = 0;
    if (from === "") bend = this.#bendFromClient(end);
    if (to === "") bend = -this.#bendFromClient(start);

    // The curve runs from center to center, but the path only covers the part outside the circles.
    const margin = this.layout.radius + endMargin;
    const distanceFromStart = margin + fraction * (length - 2 * margin);
    const { x, y } = pointOnCurve(start, end, distanceFromStart / length, bend);

    // Packets keep to the right, like traffic, so that they can pass each other and the cross on a cut link.
    const direction = { x: (end.x - start.x) / length, y: (end.y - start.y) / length };
    let offset = 0;
    if (packetWidth > 0) {
      offset += laneOffset.perWidth * packetWidth * Math.abs(direction.y);
      offset += laneOffset.horizontal * Math.abs(direction.x);
      if (isLinkCut(this.#scene, from, to)) offset += laneOffset.cut;
    }
    return `${(x - direction.y * offset).toFixed(1)} ${(y + direction.x * offset).toFixed(1)}`;
  }

  /**
   * Returns the smallest bend that keeps the client's path clear of the other members, or 0 if none does.
   * @param {Point} target
   */
  #bendFromClient(target) {
    const { client, places, radius } = this.layout;
    /** @param {number} bend */
    const isClear = (bend) => {
      for (let segment = 1; segment < curveSegments; segment++) {
        const point = pointOnCurve(client, target, segment / curveSegments, bend);
        if (places.some((place) => place !== target && distance(place, point) < radius + memberClearance)) return false;
      }
      return true;
    };
    return bends.find(isClear) ?? 0;
  }
}

/**
 * Returns a point on the parabola from `start` to `end` whose middle is `bend` units to the right of the straight line.
 * @param {Point} start
 * @param {Point} end
 * @param {number} fraction
 * @param {number} bend
 */
function pointOnCurve(start, end, fraction, bend) {
  const dx = end.x - start.x;
  const dy = end.y - start.y;

  // The parabola is 0 at both ends and 1 in the middle. It scales (-dy, dx), which is perpendicular to the line.
  const parabola = 4 * fraction * (1 - fraction);
  const sideways = (parabola * bend) / (distance(start, end) || 1);
  return { x: start.x + dx * fraction - dy * sideways, y: start.y + dy * fraction + dx * sideways };
}

/**
 * @param {Point} start
 * @param {Point} end
 */
function distance(start, end) {
  return Math.hypot(end.x - start.x, end.y - start.y);
}
