// ChapterFacts.js: the facts of one part of a history.
//
// Each fact holds from one step until another (FactTable.swift). A view asks which facts hold now, and draws them. A linear
// search through 100,000 rows takes about a millisecond, so there is no index.
//
// READ NEXT  Viewer.js

/** @import { StoreFact } from "Types/ReplayData.js" */

export class ChapterFacts {
  /**
   * The facts, by table name. A chapter that the live page fetched for the ring alone only has the `RingTables`.
   * @type {Tables}
   */
  tables;
  /** The chapter's steps, in order. */
  steps;
  /** The number of its first step, counted from the start of the run. */
  first;
  /** The number of its last step, or -1 if it's empty. */
  last;

  constructor({ tables, texts }) {
    const decoded = Object.entries(tables).map(([name, table]) => [name, decodeTable(table, texts)]);
    this.tables = Object.fromEntries(decoded);
    this.steps = this.tables.steps;
    this.first = this.steps[0]?.from ?? 0;
    this.last = this.first + this.steps.length - 1;
  }

  /** The facts that hold at a step; with `member`, only those about it. */
  at(step, table, member) {
    return this.tables[table].filter((fact) => {
      if (step < fact.from || step >= fact.until) return false;
      return member === undefined || ("member" in fact && fact.member === member);
    });
  }

  /** The facts that hold at any step from `first` to `last`. */
  during(first, last, table) {
    return this.tables[table].filter((fact) => fact.from <= last && first < fact.until);
  }

  /** The steps that name a key, and all steps of the requests for it. */
  stepsAbout(key) {
    const numbers = new Set(this.steps.filter((step) => step.key === key).map((step) => step.from));
    for (const request of this.tables.requests) {
      if (request.key === key) request.steps.forEach((number) => numbers.add(number));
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
  return rows.map((row) => {
    const fact = {};
    for (let column = 0; column < columns.length; column++) {
      fact[columns[column]] = isText[column] ? texts[Number(row[column])] : row[column];
    }
    return fact;
  });
}

/**
 * The ranges of revisions that a store contains but no trace event describes. Both ends are inclusive.
 * @param {StoreFact | undefined} store
 */
export function untracedRanges(store) {
  if (!store) return [];
  return store.untracedFirst.map((first, index) => ({ first, last: store.untracedLast[index] }));
}

/** Binary search: the number of elements before the first one for which `isAfter` is true. */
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
