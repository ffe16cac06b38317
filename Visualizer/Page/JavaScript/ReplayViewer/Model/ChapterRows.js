// ChapterRows.js: decodes one chapter of a recorded run, and looks up what was true at a given event.
//
// Long runs are split into chapters so that the page doesn't have to decode them all at once. A chapter consists of
// tables of rows (Table.swift), and each row holds for a range of events:
//
//     roles:   { startEvent: 40, endEvent: 212, member: 0, role: "leader", term: 2 }
//
// To draw an event, a view just asks which rows hold at that event. Scanning 100,000 rows takes about a millisecond, so
// the tables aren't indexed.
//
// READ NEXT  Viewer.js

/** @import { EncodedChapter, EncodedTable, MemberIndex, EventNumber, StoreRow, Tables } from "Types/ReplayData.js" */

export class ChapterRows {
  /**
   * The rows, by table name. A chapter that the live page fetched for the ring alone only has the `RingTables`.
   * @type {Tables}
   */
  tables;
  /** The chapter's events, in order. */
  events;
  /** The number of its first event, counted from the start of the run. */
  first;
  /** The number of its last event, or -1 if it's empty. */
  last;

  /** @param {EncodedChapter} chapter */
  constructor({ tables, texts }) {
    const decoded = Object.entries(tables).map(([name, table]) => [name, decodeTable(table, texts)]);
    this.tables = Object.fromEntries(decoded);
    this.events = this.tables.events.map((row) => Object.assign(row, { number: row.startEvent }));
    this.first = this.events[0]?.number ?? 0;
    this.last = this.first + this.events.length - 1;
  }

  /**
   * Returns the rows in a table that hold at `event`.
   * @template {keyof Tables} Name
   * @param {EventNumber} event
   * @param {Name} table
   * @param {MemberIndex} [member] Limits the result to rows about this member.
   * @returns {Tables[Name][number][]}
   */
  at(event, table, member) {
    return this.tables[table].filter((row) => {
      if (event < row.startEvent || event >= row.endEvent) return false;
      return member === undefined || ("member" in row && row.member === member);
    });
  }

  /**
   * Returns the rows in a table that hold at any event from `first` through `last`.
   * @template {keyof Tables} Name
   * @param {EventNumber} first
   * @param {EventNumber} last
   * @param {Name} table
   * @returns {Tables[Name][number][]}
   */
  during(first, last, table) {
    return this.tables[table].filter((row) => row.startEvent <= last && first < row.endEvent);
  }

  /**
   * Returns the numbers of the events that mention a key or belong to a request for it.
   * @param {string} key
   */
  eventsAbout(key) {
    const numbers = new Set(this.events.filter((event) => event.key === key).map((event) => event.number));
    for (const request of this.tables.requests) {
      if (request.key === key) request.events.forEach((number) => numbers.add(number));
    }
    return numbers;
  }
}

/**
 * Turns each row into an object with one property per column.
 * @param {EncodedTable} table
 * @param {string[]} texts The chapter's strings, which text columns refer to by index.
 */
function decodeTable({ columns, textColumns, rows }, texts) {
  const isText = columns.map((name) => textColumns.includes(name));
  return rows.map((cells) => {
    /** @type {Record<string, string | number | number[]>} */
    const row = {};
    for (let column = 0; column < columns.length; column++) {
      row[columns[column]] = isText[column] ? texts[Number(cells[column])] : cells[column];
    }
    return row;
  });
}

/**
 * The ranges of revisions that a store contains but no trace event describes. Both ends are inclusive.
 * @param {StoreRow | undefined} store
 */
export function untracedRanges(store) {
  if (!store) return [];
  return store.untracedFirst.map((first, index) => ({ first, last: store.untracedLast[index] }));
}

/**
 * Uses binary search to count the items before the first one that satisfies `isAfter`. All later items must satisfy it
 * too.
 * @template Item
 * @param {Item[]} list
 * @param {(item: Item) => boolean} isAfter
 */
export function countBefore(list, isAfter) {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isAfter(list[middle])) high = middle;
    else low = middle + 1;
  }
  return low;
}
