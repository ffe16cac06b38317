// DiskBytes.js: the bytes of a record or a page, field by field, and the values that they contain.
//
// A leaf has over a hundred fields, so they are grouped by bucket and by revision. The group that has changed is open.
//
// READ NEXT  DiskClaims.js

import { nameOf, part, range } from "DiskParts.js";
import { counted, element } from "Elements.js";
import { truncate } from "Symbols.js";

const byteAt = ({ hex }, place) => hex.slice(2 * place, 2 * place + 2) || "00";
const valueIn = (fields, name) => fields.find((field) => field.name === name)?.value ?? "";
const isRevision = ([{ role }]) => role === "revision" || role === "tombstone";
/** An element that has only moved within its page has the same content. */
const contentOf = (fields) => fields.filter(({ role }) => role !== "elementHeader").map(({ value }) => value).join();

function groupsOf({ fields }) {
  const groups = [];
  for (const field of fields) {
    if (groups.length === 0 || field.role === "bucket" || isRevision([field])) groups.push([]);
    groups.at(-1).push(field);
  }
  return groups;
}

/** The bytes of the elements can be in any order. */
function newest(groups) {
  return groups.filter(isRevision).sort(([one], [other]) => other.revision - one.revision)[0];
}

function titleOf(group) {
  const [{ role, value, revision }] = group;
  if (role === "bucket") return `bucket ${value}`;
  if (!isRevision(group)) return "header and element offsets";
  const action = role === "tombstone" ? " is deleted" : `=${valueIn(group, "value")}`;
  return `revision ${revision}: ${valueIn(group, "key")}${action}`;
}

/** The place of the only byte that differs from what was there before, if there is just one. */
function flippedByte(piece) {
  const { former, start, end } = piece;
  const places = former ? range(0, end - start).filter((place) => byteAt(piece, place) !== byteAt(former, place)) : [];
  return places.length === 1 ? places[0] : undefined;
}

function flippedBits(piece, place) {
  const [old, now] = [piece.former, piece].map((
    each,
  ) => [...parseInt(byteAt(each, place), 16).toString(2).padStart(8, "0")]);
  const bits = (own, other) =>
    element("code", {}, own.map((bit, number) => (bit === other[number] ? bit : element("mark", {}, bit))));
  return element(
    "p",
    { class: "bits" },
    `Byte ${piece.start + place} was `,
    bits(old, now),
    " and is now ",
    bits(now, old),
  );
}

/** Each field with its first bytes. `pick` returns the listener that chooses a byte of the file. */
export function bytesPart(piece, disk, chosen, pick, buttons) {
  const flipped = flippedByte(piece);
  const byte = (place) => {
    const node = element("i", { onclick: pick(piece.start + place) }, byteAt(piece, place));
    node.classList.toggle("is-chosen", piece.start + place === chosen);
    node.classList.toggle("is-flipped", place === flipped);
    return node;
  };
  const tile = ({ range: [from, to], name, value }) => {
    const end = to - from > 18 ? from + 8 : to;
    return element(
      "button",
      { class: "field", "data-name": `field ${from}`, "data-field": name, onclick: pick(piece.start + end - 1) },
      element("code", {}, range(from, end).map(byte), end < to && "…"),
      element("span", {}, element("small", {}, name), " ", element("b", {}, value)),
    );
  };
  const whole = { range: [0, piece.end - piece.start], name: piece.hex ? "bytes" : "only zeros", value: "" };
  const fields = piece.fields.length > 0 ? piece.fields : [whole];
  const isLeaf = ["leaf", "buckets"].includes(piece.type);
  const tiles = isLeaf
    ? grouped(piece, disk, chosen === null ? flipped : chosen - piece.start, tile)
    : fields.map(tile);
  const about = `${counted(piece.end - piece.start, "byte")} from byte ${piece.start}`;
  const bits = flipped !== undefined && flippedBits(piece, flipped);
  return part("bytes", nameOf(piece), about, element("div", { class: "fields" }, tiles), bits, buttons);
}

/**
 * Opens the group with the byte at `place`. Without one, it opens what has changed, and prefers the newest revision.
 */
function grouped(piece, { pages }, place, tile) {
  const originals = pages.filter(({ role }) => role === { new: "current", current: "replaced" }[piece.role]);
  const known = new Set(originals.flatMap(groupsOf).map(contentOf));
  const groups = groupsOf(piece);
  // A leaf that the older tree shares has not changed.
  const isCopy = originals.length > 0 && !originals.some(({ children }) => children.includes(piece.page));
  const changed = isCopy ? groups.slice(1).filter((group) => !known.has(contentOf(group))) : [];
  const open = groups.findLast(([first]) => first.range[0] <= place) ?? newest(changed) ?? changed[0] ??
    newest(groups);
  return groups.map((group) =>
    element(
      "details",
      { name: "group", ...(group === open && { open: "" }) },
      element("summary", {}, titleOf(group), changed.includes(group) && element("mark", {}, "changed")),
      element("div", {}, group.map(tile)),
    )
  );
}

function pairs(keys, otherwise) {
  const all = keys.map(({ key, value }) => element("code", {}, truncate(`${key}=${value}`, 12)));
  return element("div", { class: "pairs" }, all.length > 0 ? all : element("small", {}, otherwise));
}

/** What clients can read. `keys` is null while the member is down. */
export function memoryPart(keys) {
  return part("memory", "Memory", "volatile", pairs(keys ?? [], keys ? "no keys" : "erased"));
}

/** The database without its pages: only the newest value of each key. */
export function valuesPart({ pages, index }) {
  const groups = pages.filter(({ role }) => role === "current").flatMap(groupsOf).filter(isRevision);
  const keys = [...index.values()].map((rows) => rows.at(-1)).filter(({ isTombstone }) => !isTombstone).map(
    ({ key, revision }) => {
      const group = groups.find((each) => each[0].revision === revision && valueIn(each, "key") === key);
      return { key, value: valueIn(group ?? [], "value") };
    },
  );
  return part("values", "The database", element("span", { class: "file" }, "member/snap/db"), pairs(keys, "no keys"));
}
