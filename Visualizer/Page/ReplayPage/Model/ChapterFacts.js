// ChapterFacts.js: decodes one chapter of a recorded run, and looks up what was true at a given step.
//
// A step is one trace event. Long runs are split into chapters so that the page doesn't have to decode them all at
// once. A chapter consists of tables of facts (FactTable.swift), and each fact holds for a range of steps:
//
//     roles:   { startStep: 40, endStep: 212, member: 0, role: "leader", term: 2 }
//
// To draw a step, a view just asks which facts hold at that step. Scanning 100,000 rows takes about a millisecond, so
// the tables aren't indexed.
//
// READ NEXT  Viewer.js

/** @import { EncodedChapter, EncodedTable, MemberIndex, StepNumber, StoreFact, Tables } from "Types/ReplayData.js" */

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

  /** @param {EncodedChapter} chapter */
  constructor({ tables, texts }) {
    const decoded = Object.entries(tables).map(([name, table]) => [name, decodeTable(table, texts)]);
    this.tables = Object.fromEntries(decoded);
    this.steps = this.tables.steps.map((fact) => Object.assign(fact, { number: fact.startStep }));
    this.first = this.steps[0]?.number ?? 0;
    this.last = this.first + this.steps.length - 1;
  }

  /**
   * Returns the facts in a table that hold at `step`.
   * @template {keyof Tables} Name
   * @param {StepNumber} step
   * @param {Name} table
   * @param {MemberIndex} [member] Limits the result to facts about this member.
   * @returns {Tables[Name][number][]}
   */
  at(step, table, member) {
    return this.tables[table].filter((fact) => {
      if (step < fact.startStep || step >= fact.endStep) return false;
      return member === undefined || ("member" in fact && fact.member === member);
    });
  }

  /**
   * Returns the facts in a table that hold at any step from `first` through `last`.
   * @template {keyof Tables} Name
   * @param {StepNumber} first
   * @param {StepNumber} last
   * @param {Name} table
   * @returns {Tables[Name][number][]}
   */
  during(first, last, table) {
    return this.tables[table].filter((fact) => fact.startStep <= last && first < fact.endStep);
  }

  /**
   * Returns the numbers of the steps that mention a key or belong to a request for it.
   * @param {string} key
   */
  stepsAbout(key) {
    const numbers = new Set(this.steps.filter((step) => step.key === key).map((step) => step.number));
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
    /** @type {Record<string, string | number | number[]>} */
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
