// Highlights.js: highlights what a story's caption refers to, and underlines what its step has changed.
//
// A caption links a phrase to the drawing with brackets. The phrase and its targets then get the same color:
//
//     It gives [two answers|reply, n1 n3 keys].
//               phrase      targets, separated by commas
//
// A target lists members, a part of the drawing, or both. Some parts also take a name, as in "n1 n2 entry x=1". We
// translate each target to a CSS selector, so the code that draws those parts doesn't have to know about highlights.
//
// READ NEXT  Question.js

import { element, fill, required, svgElement } from "Elements.js";
import { maxQuotedLength } from "Links.js";
import { RingWithTable } from "LogTable.js";

/** @import { Children } from "Elements.js" */
/** @import { Scene, SceneMember } from "Types/Scene.js" */

/** Captures the phrase and the targets of a highlight. */
const highlightPattern = /\[([^\]|]+)\|([^\]]+)\]/;
/** Captures a target's members, part and name. Each can be empty. */
const targetPattern = /^((?:n\d\b ?)*)(\S*) ?(.*)$/;

/** How far a highlight extends beyond its element, in SVG units. A circle's padding also grows with its width. */
const padding = { normal: 6, wide: 10, textVertical: 1.5, circle: 9, circleWidthDivisor: 11 };
const cornerRadius = { text: 6, shape: 5, underline: 2 };
const underlineThickness = 3.5;

/**
 * The CSS selector for each part that a target can refer to. `$` stands for the name.
 * @type {Record<string, string>}
 */
const partSelectors = {
  member: ".badge .member-circle",
  role: ".status",
  term: ".status .term",
  keys: ".data .key-values",
  note: ".data .annotation",
  disk: ".disk",
  log: ".cells",
  entry: ".cell:is([data-label=$], [data-index=$])",
  match: ".match",
  message: ".packet[data-label=$] :is(rect, circle:not(.hit-area))",
  cut: ".is-cut .cut-marker",
  reply: ".result, .disk-call b",
  count: ".quorum-status",
  backup: "#quorum-bar .file",
  flags: ".recovery-command b",
  piece: ":is(.record, .node)[title=$]",
  pages: ".node[data-role=$]:not(.is-meta), .node.is-current[data-type=$]",
  free: ".slot.is-free",
  field: ".field[data-field=$]",
  revision: ".node:not(.is-replaced) .chip[data-revision=$]",
  from: ".node:not(.is-replaced) .bound[data-revision=$]",
  index: ".disk-index [data-key=$]",
  memory: ".disk-memory .key-values",
  database: ".disk-values .key-values",
  size: ".size",
  complaint: ".disk-message b",
};

/**
 * Renders a caption's markup: backticks around code, asterisks around a new term, and brackets around a highlight.
 * @param {string} text
 * @returns {Children}
 */
export function renderCaption(text) {
  const match = highlightPattern.exec(text);
  if (!match) return renderStyles(text);

  const [markup, phrase] = match;
  const before = text.slice(0, match.index);
  const after = text.slice(match.index + markup.length);
  return [renderStyles(before), element("mark", {}, renderStyles(phrase)), renderCaption(after)];
}

/**
 * Splits a caption before the first sentence with a highlight. Highlights refer to a step's final scene, so only the
 * sentences before that one can be shown while the step is still playing.
 * @param {string} text
 */
export function splitCaption(text) {
  const beforeHighlight = text.slice(0, highlightPattern.exec(text)?.index ?? 0);
  const opening = /^.*[.?!] /s.exec(beforeHighlight)?.[0] ?? "";
  return { opening, outcome: text.slice(opening.length) };
}

/**
 * Renders code and bold text.
 * @param {string} text
 */
function renderStyles(text) {
  // A no-break space keeps a phrase like "term 2" on one line.
  const spacedText = text.replace(/(term|revision|entry|`) (?=\d)/g, "$1\u00a0");

  // Splitting on a capture group leaves plain text at the even indexes, and styled text at the odd ones.
  return spacedText.split(/(`[^`]+`|\*[^*]+\*)/).map((span, index) => {
    if (index % 2 === 0) return span;
    return element(span.startsWith("`") ? "code" : "b", {}, span.slice(1, -1));
  });
}

/**
 * Translates a target to a CSS selector. Throws if it refers to an unknown part.
 * @param {string} target
 */
export function selectorOf(target) {
  const [, members, part, name] = required(targetPattern.exec(target.trim()));
  if (part && !Object.hasOwn(partSelectors, part)) {
    const knownParts = Object.keys(partSelectors).join(", ");
    throw new Error(`a caption cannot point at “${part.slice(0, maxQuotedLength)}”, only at ${knownParts}`);
  }

  const selector = partSelectors[part || "member"].replaceAll("$", () => `"${CSS.escape(name)}"`);
  const memberSelectors = members.match(/n\d/g)?.map((member) => `[data-name="${member}"]`);
  return memberSelectors ? `:is(${memberSelectors.join()}) :is(${selector})` : selector;
}

/**
 * Returns the targets of all the highlights in a caption.
 * @param {string} caption
 */
export function targetsOf(caption) {
  const matches = [...caption.matchAll(new RegExp(highlightPattern, "g"))];
  return matches.flatMap(([_markup, _phrase, targets]) => targets.split(","));
}

/**
 * Returns targets for the log entries, roles and keys that are new in `after`.
 * @param {Scene} before
 * @param {Scene} after
 */
export function changesBetween(before, after) {
  const targets = [];
  for (const member of after.members) {
    const previous = before.members.find(({ name }) => name === member.name);
    for (const { index, term } of member.entries) {
      const existed = previous?.entries.some((entry) => entry.index === index && entry.term === term);
      if (!existed) targets.push(`${member.name} entry ${index}`);
    }
    if (previous?.role !== member.role) targets.push(`${member.name} role`);
    if (previous && serializeKeys(previous) !== serializeKeys(member)) targets.push(`${member.name} keys`);
  }
  return targets;
}

/** @param {SceneMember} member */
function serializeKeys({ keys }) {
  return keys.map(({ key, value }) => `${key}=${value}`).join();
}

/** A ring that highlights its scene's `targets`, and underlines its `changes`. */
export class RingWithHighlights extends RingWithTable {
  /** The elements in which we look for targets. */
  searchRoots;
  /** Holds the highlights and underlines, behind everything else in the SVG. */
  markLayer = svgElement("g", { class: "highlights" });
  /** @type {Element[]} */
  highlightedNodes = [];
  /** Whether the previous scene may have left marks that need to be cleared. */
  hasMarks = false;

  /** @param {HTMLElement} root */
  constructor(root) {
    super(root);
    this.searchRoots = [root, this.quorumBar];
    this.svg.prepend(this.markLayer);

    // A log entry may still be sliding into position when we measure it, so measure again once it has arrived.
    this.svg.addEventListener("transitionend", ({ propertyName }) => {
      if (propertyName === "translate") this.drawMarks(required(this.scene));
    });
  }

  /**
   * @override
   * @param {Scene} scene
   */
  draw(scene) {
    super.draw(scene);
    if (scene.targets || this.hasMarks) this.drawMarks(scene);
  }

  /**
   * Returns the visible elements that a target refers to.
   * @param {string} target
   */
  find(target) {
    const nodes = this.searchRoots.flatMap((root) => [...root.querySelectorAll(selectorOf(target))]);
    return nodes.filter((node) => node.getBoundingClientRect().width > 0);
  }

  /** @param {Scene} scene */
  drawMarks(scene) {
    const { targets = [], changes = [] } = scene;
    this.hasMarks = Boolean(scene.targets);

    // A class is enough to highlight an HTML element. SVG elements have no background, so they need a shape as well.
    for (const node of this.highlightedNodes) node.classList.remove("is-highlighted");
    this.highlightedNodes = targets.flatMap((target) => this.find(target));
    for (const node of this.highlightedNodes) node.classList.add("is-highlighted");
    const svgNodes = this.highlightedNodes.filter((node) => node instanceof SVGElement);
    const highlights = svgNodes.map((node) => this.createHighlight(node));

    // Underline the changes that don't already overlap a highlight.
    const underlines = changes.flatMap((target) => this.find(target))
      .filter((node) => !node.closest(".is-highlighted") && !node.querySelector(".is-highlighted"))
      .map((node) => this.createUnderline(node));
    fill(this.markLayer, highlights, underlines);
  }

  /**
   * Returns an element's bounding box in the SVG's coordinates.
   * @param {Element} node
   */
  boxOf(node) {
    const { x, y, width, height } = node.getBoundingClientRect();
    const screenToSVG = required(this.svg.getScreenCTM()).inverse();
    const { a: scaleX, d: scaleY } = screenToSVG;
    const corner = new DOMPoint(x, y).matrixTransform(screenToSVG);
    return { x: corner.x, y: corner.y, width: width * scaleX, height: height * scaleY };
  }

  /** @param {Element} node */
  createHighlight(node) {
    const { x, y, width, height } = this.boxOf(node);
    const { paddingX, paddingY, radius } = highlightShape(node, width);
    return svgElement("rect", {
      x: x - paddingX,
      y: y - paddingY,
      width: width + 2 * paddingX,
      height: height + 2 * paddingY,
      rx: radius,
    });
  }

  /** @param {Element} node */
  createUnderline(node) {
    const { x, y, width, height } = this.boxOf(node);
    const box = { x, y: y + height, width, height: underlineThickness };
    return svgElement("rect", { class: "is-change", ...box, rx: cornerRadius.underline });
  }
}

/**
 * Chooses a padding and a corner radius that make a highlight follow its element's outline.
 * @param {Element} node
 * @param {number} width
 */
function highlightShape(node, width) {
  if (node.matches("text, tspan")) {
    return { paddingX: padding.normal, paddingY: padding.textVertical, radius: cornerRadius.text };
  }
  if (node.matches("circle, .cut-marker")) {
    const margin = padding.circle + width / padding.circleWidthDivisor;
    return { paddingX: margin, paddingY: margin, radius: width / 2 + margin };
  }
  const margin = node.closest(".packet, .log-table") ? padding.wide : padding.normal;
  const innerRadius = Number(node.getAttribute("rx") ?? cornerRadius.shape);
  return { paddingX: margin, paddingY: margin, radius: innerRadius + margin };
}
