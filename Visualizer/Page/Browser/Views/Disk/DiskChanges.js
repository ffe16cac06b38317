// DiskChanges.js: the sentence that names the writes and syncs between two frames of a disk, and says what they mean.
//
// READ NEXT  DiskView.js

export const formatList = (words) => new Intl.ListFormat("en-GB").format(words);

const piecesOf = ({ records, pages }) => [...records, ...pages];
const isRecord = (piece) => !("page" in piece);
const isMeta = ({ type }) => type === "meta";
const isNode = (piece) => piece.page > 1 && piece.type !== "unused";

function pageNames(pages) {
  if (pages.length > 4) return `${pages.length} pages`;
  return `${pages.length > 1 ? "pages" : "page"} ${formatList(pages.map(({ page }) => `${page}`))}`;
}

/** A sync mark comes with most appends, and is named only if it is alone. */
function recordNames(all) {
  const records = all.filter(({ isSyncMark }) => !isSyncMark);
  if (records.length === 0) return "a sync mark";
  if (records.length > 3) return `${records.length} records`;
  const name = ({ type, kind, title }) => (type === "entry" ? kind : `a ${kind} record`) + (title && ` (${title})`);
  return formatList(records.map(name));
}

/** `before` is missing if the disk has just been opened. */
export function changeBetween(before, disk, isDown) {
  if (!before) return { words: `This is ${disk.member}'s disk`, why: "Write a key, and follow each change" };
  const old = new Map(piecesOf(before).map((piece) => [piece.id, piece]));
  const written = piecesOf(disk).filter(({ id }) => !old.has(id));
  if (isDown) return { words: `${disk.member} is down`, why: "This is what it will find on its disk when it starts" };
  const synced = piecesOf(disk).filter(({ id, isSynced }) => isSynced && old.get(id)?.isSynced === false);
  const events = [...syncs(synced), ...writes(written)];
  if (disk.repair && !before.repair) events.unshift(["drops a torn write from its WAL", "It was never acknowledged"]);
  const size = disk.pages.at(-1)?.end;
  if (size !== before.pages.at(-1)?.end) events.push([`resizes its database to ${size / 1024} KiB`]);
  if (events.length === 0) events.push(["opens its files"]);
  return {
    words: `${disk.member} ${formatList(events.map(([action]) => action))}`,
    why: events.findLast(([, why]) => why)?.[1],
  };
}

function syncs(pieces) {
  const nodes = pieces.filter(isNode);
  const metas = pieces.filter(isMeta);
  return [
    pieces.some(isRecord) && ["fsyncs its WAL", "The blue records will now survive a power failure"],
    nodes.length > 0 && [`fsyncs ${pageNames(nodes)}`, "The new tree is on disk, but no meta page points to it"],
    metas.length > 0 &&
    [`fsyncs meta ${pageNames(metas)}`, "The transaction is complete, so a restart will find the new tree"],
  ].filter(Boolean);
}

function writes(pieces) {
  const records = pieces.filter(({ kind }) => kind);
  const nodes = pieces.filter(isNode);
  const metas = pieces.filter(isMeta);
  const risk = records.some(({ isSyncMark, isSynced }) => !isSyncMark && !isSynced) &&
    "Until the fsync, a power failure can undo this";
  return [
    records.length > 0 && [`appends ${recordNames(records)} to the WAL`, risk],
    nodes.length > 0 &&
    [`writes ${pageNames(nodes)} of its database`, "It uses free pages, so the old tree stays intact"],
    metas.length > 0 && [`writes meta ${pageNames(metas)}`, "This one write switches to the new tree"],
  ].filter(Boolean);
}
