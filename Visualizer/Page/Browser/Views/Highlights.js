// Highlights.js: highlights what a caption speaks of, and underlines what its step has changed.
//
// A caption points with brackets: "It gives [two answers|reply, n1 n3 keys]". The words and their TARGETS get the
// same colour. A target has members, a part, or both, and some parts take a name: "n1 n2 entry x=1".
//
// READ NEXT  Question.js

import { element, fill, svgElement } from "Elements.js";
import { RingWithTable } from "LogTable.js";

export const highlightPattern = /\[([^\]|]+)\|([^\]]+)\]/;

/** Text in which `this` is a command, *this* is a new word, and [this|n1] points. */
export function renderCaption(text) {
  const match = highlightPattern.exec(text);
  if (!match) return styled(text);
  const rest = text.slice(match.index + match[0].length);
  return [styled(text.slice(0, match.index)), element("mark", {}, styled(match[1])), renderCaption(rest)];
}

function styled(text) {
  return text.replace(/(term|revision|entry|`) (?=\d)/g, "$1\u00a0").split(/(`[^`]+`|\*[^*]+\*)/).map((
    part,
    place,
  ) => (place % 2 ? element(part[0] === "`" ? "code" : "b", {}, part.slice(1, -1)) : part));
}

/** The selector of each part, in which `$` stands for the name. */
const parts = {
  member: ".badge .body",
  role: ".status",
  term: ".status .term",
  keys: ".data .pairs",
  note: ".data .aside",
  disk: ".disk",
  log: ".cells",
  entry: ".cell:is([data-label=$], [data-index=$])",
  match: ".match",
  message: ".packet[data-word=$] :is(rect, circle:not(.reach))",
  cut: ".is-cut .break",
  reply: ".result, .disk-call b",
  count: ".tally",
  backup: "#quorum-bar .file",
  flags: ".tool b",
  piece: ":is(.record, .node)[title=$]",
  pages: ".node[data-role=$]:not(.is-meta), .node.is-current[data-type=$]",
  free: ".slot.is-free",
  field: ".field[data-field=$]",
  revision: ".node:not(.is-replaced) .chip[data-revision=$]",
  from: ".node:not(.is-replaced) .bound[data-revision=$]",
  index: ".disk-index [data-key=$]",
  memory: ".disk-memory .pairs",
  database: ".disk-values .pairs",
  size: ".size",
  complaint: ".disk-said b",
};

export function selectorOf(target) {
  const [, members, part, name] = /^((?:n\d\b ?)*)(\S*) ?(.*)$/.exec(target.trim());
  if (part && !Object.hasOwn(parts, part)) {
    throw new Error(`a caption cannot point at “${part.slice(0, 40)}”, only at ${Object.keys(parts).join(", ")}`);
  }
  const selector = parts[part || "member"].replaceAll("$", () => `"${CSS.escape(name)}"`);
  const owners = members.match(/n\d/g)?.map((member) => `[data-name="${member}"]`);
  return owners ? `:is(${owners.join()}) :is(${selector})` : selector;
}

export function targetsOf(caption) {
  return [...caption.matchAll(new RegExp(highlightPattern, "g"))].flatMap((match) => match[2].split(","));
}

/** The roles, keys and entries that are new in a scene, as targets. */
export function changesBetween(before, after) {
  const pairs = ({ keys }) => keys.map(({ key, value }) => `${key}=${value}`).join();
  return after.members.flatMap((member) => {
    const old = before.members.find(({ name }) => name === member.name);
    const isNew = ({ index, term }) => !old?.entries.some((entry) => entry.index === index && entry.term === term);
    const changed = member.entries.filter(isNew).map(({ index }) => `entry ${index}`);
    if (old?.role !== member.role) changed.push("role");
    if (old && pairs(old) !== pairs(member)) changed.push("keys");
    return changed.map((part) => `${member.name} ${part}`);
  });
}

/** A scene can have `targets` and `changes`. */
export class RingWithHighlights extends RingWithTable {
  constructor(root) {
    super(root);
    this.roots = [root, root.nextElementSibling];
    this.marks = svgElement("g", { class: "marks" });
    this.svg.prepend(this.marks);
    // An entry may still be sliding to its place.
    this.svg.addEventListener("transitionend", ({ propertyName }) => propertyName === "translate" && this.point());
  }

  draw(scene) {
    super.draw(scene);
    if (scene.targets || this.isPointing) this.point();
  }

  find(target) {
    return this.roots.flatMap((root) => [...root.querySelectorAll(selectorOf(target))])
      .filter((node) => node.getBoundingClientRect().width > 0);
  }

  /** An element of an SVG has no background, so it gets a shape behind it. */
  point() {
    const { targets = [], changes = [] } = this.scene;
    this.isPointing = Boolean(this.scene.targets);
    this.pointed?.forEach((node) => node.classList.remove("is-pointed"));
    this.pointed = targets.flatMap((target) => this.find(target));
    this.pointed.forEach((node) => node.classList.add("is-pointed"));
    const changed = changes.flatMap((target) => this.find(target))
      .filter((node) => !node.closest(".is-pointed") && !node.querySelector(".is-pointed"));
    const drawn = this.pointed.filter((node) => node instanceof SVGElement);
    fill(this.marks, drawn.map((node) => this.highlight(node)), changed.map((node) => this.underline(node)));
  }

  boxOf(node) {
    const { x, y, width, height } = node.getBoundingClientRect();
    const matrix = this.svg.getScreenCTM().inverse();
    const corner = new DOMPoint(x, y).matrixTransform(matrix);
    return { x: corner.x, y: corner.y, width: width * matrix.a, height: height * matrix.d };
  }

  highlight(node) {
    const { x, y, width, height } = this.boxOf(node);
    const isRound = node.matches("circle, .break");
    const isText = node.matches("text, tspan");
    let side = !isText && node.closest(".packet, .log-table") ? 10 : 6;
    if (isRound) side = 9 + width / 11;
    const top = isText ? 1.5 : side;
    let rx = isText ? 6 : Number(node.getAttribute("rx") ?? 5) + side;
    if (isRound) rx = width / 2 + side;
    return svgElement("rect", { x: x - side, y: y - top, width: width + 2 * side, height: height + 2 * top, rx });
  }

  underline(node) {
    const { x, y, width, height } = this.boxOf(node);
    return svgElement("rect", {
      class: "is-change",
      x,
      y: y + height,
      width,
      height: 3.5,
      rx: 2,
    });
  }
}
