// ChapterFacts.js: the facts of one part of a history.
//
// Each fact holds from one step until another (FactTable.swift). A view asks which facts hold now, and draws them. A linear
// search through 100,000 rows takes about a millisecond, so there is no index.
//
// READ NEXT  Viewer.js

/** @import { StoreFact } from "Types/ReplayData.js" */

export class ChapterFacts {
  constructor({ tables, texts }) {
    this.tables = {};
    for (const [name, table] of Object.entries(tables)) this.tables[name] = objects(table, texts);
    this.steps = this.tables.steps;
    this.first = this.steps[0]?.from ?? 0;
    this.last = this.first + this.steps.length - 1;
  }

  /** The facts that hold at a step; with `member`, only those about it. */
  at(step, table, member) {
    return this.tables[table].filter(
      (fact) => fact.from <= step && step < fact.until && (member === undefined || fact.member === member),
    );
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

function objects({ columns, textColumns, rows }, texts) {
  const isText = columns.map((name) => textColumns.includes(name));
  return rows.map((row) => {
    const fact = {};
    for (let place = 0; place < columns.length; place++) {
      fact[columns[place]] = isText[place] ? texts[row[place]] : row[place];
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
  let [low, high] = [0, list.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isAfter(list[middle])) high = middle;
    else low = middle + 1;
  }
  return low;
}
