// Elements.js: creating the elements of the views.
//
// Keys and values come from the clients of a cluster, and can contain markup. All views build their elements with these
// functions, which add a string only as text (Replay-T1).
//
// READ NEXT  Controls.js

/**
 * An attribute whose name begins with `on` is a listener. Children can be nested lists; false and null are left out.
 */
export function element(name, attributes, ...children) {
  return complete(document.createElement(name), attributes, children);
}

export function svgElement(name, attributes, ...children) {
  return complete(document.createElementNS("http://www.w3.org/2000/svg", name), attributes, children);
}

function complete(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) node.addEventListener(name.slice(2), value);
    else node.setAttribute(name, value);
  }
  node.append(...present(children));
  return node;
}

function present(children) {
  return children.flat(Infinity).filter((child) => child || child === 0);
}

/**
 * Replaces the children. If one of them had the keyboard's focus, the new one with the same `data-name` receives it.
 */
export function fill(parent, ...children) {
  const name = parent.contains(document.activeElement) && document.activeElement.dataset.name;
  parent.replaceChildren(...present(children));
  if (name) [...parent.querySelectorAll("[data-name]")].find((node) => node.dataset.name === name)?.focus();
}

export function heading(title, ...rest) {
  return element("div", { class: "heading" }, element("h3", {}, title), rest);
}

export function note(...words) {
  return element("p", { class: "note" }, words);
}

export function counted(count, noun) {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** The size of a rem in pixels, which is larger for a projector. */
export function rem() {
  return parseFloat(getComputedStyle(document.documentElement).fontSize);
}

/** Sets the attributes, and perhaps the text, that differ. This is cheap enough for every frame. */
export function set(node, attributes, text) {
  for (const [name, value] of Object.entries(attributes)) {
    if (node.getAttribute(name) !== `${value}`) node.setAttribute(name, value);
  }
  if (text !== undefined && node.textContent !== text) node.textContent = text;
}

/** Gives a parent one child for each item. A child stays as long as an item has its key. */
export function reconcileChildren(parent, items, keyOf, create, update) {
  const unused = new Map([...parent.children].map((child) => [child.key, child]));
  const seen = new Set();
  items.forEach((item, number) => {
    const key = keyOf(item);
    if (seen.has(key)) return;
    seen.add(key);
    const child = unused.get(key) ?? parent.appendChild(Object.assign(create(item), { key }));
    unused.delete(key);
    update(child, item, number);
  });
  unused.forEach((child) => child.remove());
}
