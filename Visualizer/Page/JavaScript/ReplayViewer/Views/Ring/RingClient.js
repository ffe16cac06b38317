// RingClient.js: draws the client beside the ring, with its latest requests and their results.
//
//     put x 1    [>_] · · · · · (n1)
//          OK   client
//
// There's room for two requests (called calls here), each with a one-line summary of its output. A dotted line leads to
// the member that each one was sent to.
//
// READ NEXT  RingMember.js

import { fill, svgElement } from "Elements.js";
import { curveSegments } from "RingPaths.js";
import { truncate } from "Symbols.js";

/** @import { ClientPlace } from "RingLayout.js" */
/** @import { RingPaths } from "RingPaths.js" */
/** @import { Call, DisplayOptions, Output, Scene } from "Types/Scene.js" */

const maxCalls = 2;
/** The height of a line of text, and the distance from its top to its baseline, in SVG units. */
const textLine = { height: 23, baseline: 19 };

export class RingClient {
  #layer;
  /** The inputs of the last drawing, as JSON. Most frames don't change them. */
  #drawnInputs = "";

  /** @param {Element} layer The SVG group to draw in. */
  constructor(layer) {
    this.#layer = layer;
  }

  /**
   * @param {Scene} scene
   * @param {RingPaths} paths
   * @param {DisplayOptions} display
   */
  draw(scene, paths, display) {
    const calls = callsToShow(scene.calls);
    const connectedCalls = calls.filter((call) => !isBrokenWatch(call, scene));
    const inputs = JSON.stringify([calls, connectedCalls.length, paths.layout, display]);
    if (inputs === this.#drawnInputs) return;
    this.#drawnInputs = inputs;

    const { client } = paths.layout;
    if (display.hiddenParts.includes("client")) fill(this.#layer);
    else fill(this.#layer, connectionLines(connectedCalls, paths), laptopIcon(client), transcript(calls, client));
  }
}

/**
 * Picks the most recently active calls, in the order they were sent.
 * @param {Call[]} calls
 */
function callsToShow(calls) {
  const recent = calls.toSorted((left, right) => lastActivity(left) - lastActivity(right)).slice(-maxCalls);
  recent.sort((left, right) => left.time - right.time);

  // Drop the older call if it had already finished when the newer one was sent.
  const newest = recent[recent.length - 1];
  return recent.filter((call) => {
    const isOpen = call.outputs.length === 0 || isWatch(call);
    return call === newest || isOpen || lastActivity(call) > newest.time;
  });
}

/** @param {Call} call */
function lastActivity(call) {
  return call.outputs.at(-1)?.time ?? call.time;
}

/** @param {Call} call */
function isWatch(call) {
  return call.text.startsWith("watch");
}

/**
 * A watch loses its connection when its member goes down.
 * @param {Call} call
 * @param {Scene} scene
 */
function isBrokenWatch(call, { members }) {
  return isWatch(call) && members.find(({ name }) => name === call.member)?.role === "down";
}

/**
 * Draws a line to each member that the calls went to. If there's only one member, it always gets a line.
 * @param {Call[]} calls
 * @param {RingPaths} paths
 */
function connectionLines(calls, paths) {
  const members = paths.memberNames.length === 1 ? paths.memberNames : calls.map(({ member }) => member);
  const lines = [];
  for (const member of new Set(members)) {
    if (member === undefined || !paths.has(member)) continue;
    const points = [];
    for (let index = 0; index <= curveSegments; index++) points.push(paths.pointAt("", member, index / curveSegments));
    lines.push(svgElement("path", { class: "line-to-client", d: `M${points.join("L")}` }));
  }
  return lines;
}

/** @param {ClientPlace} place */
function laptopIcon({ x, y }) {
  return svgElement(
    "g",
    { class: "client", transform: `translate(${x} ${y})` },
    svgElement("rect", { x: -25, y: -24, width: 50, height: 34, rx: 5 }),
    svgElement("path", { d: "M-32 17h64M-15-13l7 6-7 6m12 0h9" }),
    svgElement("text", { y: 40 }, "client"),
  );
}

/**
 * Draws two lines for each call, its command and its result, centered vertically on `textY`.
 * @param {Call[]} calls
 * @param {ClientPlace} place
 */
function transcript(calls, { textX, textY, anchor, maxTextLength }) {
  const endpointText = comparesEndpoints(calls) ? " at $1" : "";
  const lines = calls.flatMap((call) => {
    const output = call.outputs.at(-1);
    const placeholder = isWatch(call) ? "watching…" : "waiting…";
    return [
      { classes: "request-text", text: call.text.replace(/ --endpoints[= ](\S+)/, endpointText) },
      { classes: `result ${outcome(output)}`, text: output ? summary(output) : placeholder },
    ];
  });
  return lines.map(({ classes, text }, index) => {
    const y = textY + textLine.baseline + textLine.height * (index - lines.length / 2);
    return svgElement("text", { class: classes, x: textX, y, "text-anchor": anchor }, truncate(text, maxTextLength));
  });
}

/**
 * Whether both calls start with the same word, such as "get", and name an endpoint. Only then do we show the endpoints.
 * @param {Call[]} calls
 */
function comparesEndpoints(calls) {
  if (calls.length !== 2) return false;
  const [command] = calls[0].text.split(" ");
  return calls.every(({ text }) => text.startsWith(command) && text.includes("--endpoints"));
}

/**
 * Returns the CSS class for a result.
 * @param {Output | undefined} output Undefined while the request is pending.
 */
export function outcome(output) {
  if (!output) return "is-open";
  return output.isError ? "is-error" : "";
}

/**
 * Summarizes etcdctl's output in one line.
 * @param {Output} output
 */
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

  // etcdctl prints a key and its value on one line each.
  return lines.join(lines.length === 2 ? "=" : " ");
}

/**
 * Shortens an error message so it fits beside the client. These messages are part of etcd's API, so they're stable.
 * @param {string} message
 */
function abbreviateAPIError(message) {
  return message.replace(/^etcdserver: (mvcc: )?(required )?/, "").replace("has been ", "");
}
