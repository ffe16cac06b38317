// Elements.js: the functions that every view uses to find, create and update DOM elements.
//
// Keys and values come from a cluster's clients and can contain markup. These functions only ever insert a string as
// text, so a view that's built with them can't be tricked into parsing HTML (Replay-T1).
//
// READ NEXT  Controls.js

/** @typedef {string | number | boolean} AttributeValue */

/**
 * An element's attributes. A function, under a name such as `onclick`, is an event listener.
 * @typedef {Record<string, AttributeValue | ((event: Event) => void)>} Attributes
 */

/**
 * An element's content. Arrays are flattened, and false, null, undefined and "" are skipped, so that a view can write
 * `condition && child`. The number 0 is shown.
 * @typedef {Node | string | number | false | null | undefined | Children} Child
 */

/** @typedef {Child[]} Children */

/**
 * Returns `value`, and throws if it's null or undefined.
 * @template T
 * @param {T | null | undefined} value
 */
export function required(value) {
  if (value === null || value === undefined) throw new TypeError("a required value is missing");
  return value;
}

/**
 * Returns `value`, and throws unless it's an instance of `type`.
 * @template T
 * @param {unknown} value
 * @param {new () => T} type
 */
export function asInstance(value, type) {
  if (!(value instanceof type)) throw new TypeError(`expected ${type.name}, but found ${value}`);
  return value;
}

/**
 * Returns the element with this ID, which must exist.
 * @param {string} id
 */
export function byID(id) {
  return required(document.getElementById(id));
}

/**
 * Creates an HTML element.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} attributes
 * @param {Children} children
 */
export function element(tag, attributes, ...children) {
  return populate(document.createElement(tag), attributes, children);
}

/**
 * Creates an SVG element.
 * @template {keyof SVGElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} attributes
 * @param {Children} children
 */
export function svgElement(tag, attributes, ...children) {
  return populate(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

/**
 * @template {Element} T
 * @param {T} node
 * @param {Attributes} attributes
 * @param {Children} children
 */
function populate(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") node.addEventListener(name.slice("on".length), value);
    else node.setAttribute(name, `${value}`);
  }
  node.append(...flatten(children));
  return node;
}

/**
 * @param {Children} children
 * @param {(Node | string)[]} nodes The result so far.
 */
function flatten(children, nodes = []) {
  for (const child of children) {
    if (Array.isArray(child)) flatten(child, nodes);
    else if (child || child === 0) nodes.push(typeof child === "number" ? `${child}` : child);
  }
  return nodes;
}

/**
 * Replaces an element's content. If the keyboard focus was inside it, the focus moves to the new element with the same
 * `data-name`, so redrawing doesn't interrupt a keyboard user.
 * @param {Element} parent
 * @param {Children} children
 */
export function fill(parent, ...children) {
  const focusedName = parent.contains(document.activeElement) && document.activeElement?.getAttribute("data-name");
  parent.replaceChildren(...flatten(children));
  if (!focusedName) return;

  const named = [...parent.querySelectorAll("[data-name]")];
  const replacement = named.find((node) => node.getAttribute("data-name") === focusedName);
  if (replacement instanceof HTMLElement || replacement instanceof SVGElement) replacement.focus();
}

/**
 * Creates a panel's heading, with `extras` beside the title.
 * @param {string} title
 * @param {Children} extras
 */
export function heading(title, ...extras) {
  return element("div", { class: "heading" }, element("h3", {}, title), extras);
}

/**
 * Creates a paragraph of secondary text.
 * @param {Children} content
 */
export function note(...content) {
  return element("p", { class: "note" }, content);
}

/**
 * Formats a count, as in "1 key" or "2 keys".
 * @param {number} count
 * @param {string} noun
 */
export function counted(count, noun) {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Returns the size of a rem in pixels, which is larger in projector mode. */
export function rem() {
  return parseFloat(getComputedStyle(document.documentElement).fontSize);
}

/**
 * Updates an element's attributes and text. It skips values that haven't changed, so it's cheap to call on every frame.
 * @param {Element} node
 * @param {Record<string, AttributeValue>} attributes
 * @param {string} [text]
 */
export function set(node, attributes, text) {
  for (const [name, value] of Object.entries(attributes)) {
    if (node.getAttribute(name) !== `${value}`) node.setAttribute(name, `${value}`);
  }
  if (text !== undefined && node.textContent !== text) node.textContent = text;
}

/**
 * The key of each element that `reconcileChildren` has created.
 * @type {WeakMap<Element, string>}
 */
const childKeys = new WeakMap();

/**
 * Gives `parent` one child for each distinct key in `items`. A child is reused for as long as its key is present, which
 * preserves its focus and lets CSS animate its changes. All of the parent's children must have come from `create`.
 * @template Item
 * @template {Element} T
 * @param {Element} parent
 * @param {Item[]} items
 * @param {(item: Item) => string} keyOf
 * @param {(item: Item) => T} create
 * @param {(child: T, item: Item, index: number) => void} update Called for both new and reused children.
 */
export function reconcileChildren(parent, items, keyOf, create, update) {
  const children = /** @type {T[]} */ ([...parent.children]);
  const unused = new Map(children.map((child) => [childKeys.get(child), child]));
  /** @type {Set<string>} */
  const seen = new Set();
  items.forEach((item, index) => {
    const key = keyOf(item);
    if (seen.has(key)) return;
    seen.add(key);

    const child = unused.get(key) ?? parent.appendChild(create(item));
    childKeys.set(child, key);
    unused.delete(key);
    update(child, item, index);
  });
  unused.forEach((child) => child.remove());
}
