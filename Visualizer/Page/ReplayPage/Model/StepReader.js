// StepReader.js: finds the steps (trace events) of one recording by number, by time or with a predicate.
//
// A long recording is split into chapters of equal length, so that we never have to decode all of it at once. The
// reader decodes a chapter when it's first needed, and caches the most recently used ones.
//
// READ NEXT  StepFilter.js

import { ChapterFacts, countBefore } from "ChapterFacts.js";

/** @import { EncodedChapter, Recording, Step, StepNumber } from "Types/ReplayData.js" */

/** @typedef {1 | -1} Direction Forward or backward. */
/** @typedef {(step: Step, chapter: ChapterFacts) => boolean} StepPredicate */

/** Enough for the current chapter and its neighbors, without keeping a whole long run in memory. */
const maxCachedChapters = 3;

export class StepReader {
  recording;
  /** The number of the recording's last step, or -1 if it's empty. */
  lastStep;
  #chapterLength;
  #readChapter;
  /** @type {Map<number, ChapterFacts>} Decoded chapters by index, least recently used first. */
  #chapters = new Map();

  /**
   * @param {Recording} recording
   * @param {number} chapterLength The number of steps in each chapter but the last.
   * @param {(index: number) => EncodedChapter} readChapter
   */
  constructor(recording, chapterLength, readChapter) {
    this.recording = recording;
    this.lastStep = recording.stepCount - 1;
    this.#chapterLength = chapterLength;
    this.#readChapter = readChapter;
  }

  get isEmpty() {
    return this.recording.stepCount === 0;
  }

  /**
   * Returns the chapter that contains a step.
   * @param {StepNumber} step
   */
  chapterAt(step) {
    const index = Math.floor(Math.max(0, step) / this.#chapterLength);
    const chapter = this.#chapters.get(index) ?? new ChapterFacts(this.#readChapter(index));

    // A Map keeps its insertion order, so reinserting the chapter marks it as the most recently used.
    this.#chapters.delete(index);
    this.#chapters.set(index, chapter);
    if (this.#chapters.size > maxCachedChapters) {
      const [leastRecent] = this.#chapters.keys();
      this.#chapters.delete(leastRecent);
    }
    return chapter;
  }

  /**
   * @param {StepNumber} number
   * @returns {Step | undefined}
   */
  stepAt(number) {
    const chapter = this.chapterAt(number);
    return chapter.steps[number - chapter.first];
  }

  /**
   * Returns the number of the last step at or before a time.
   * @param {number} time In microseconds.
   */
  lastStepAt(time) {
    const index = Math.max(0, countBefore(this.recording.chapterTimes, (start) => start > time) - 1);
    const chapter = this.chapterAt(index * this.#chapterLength);
    return chapter.first + countBefore(chapter.steps, (step) => step.time > time) - 1;
  }

  /**
   * Returns the nearest matching step after or before `start`.
   * @param {StepNumber} start
   * @param {Direction} direction
   * @param {StepPredicate} matches
   */
  find(start, direction, matches) {
    let chapter;
    for (let number = start + direction; number >= 0 && number <= this.lastStep; number += direction) {
      if (!chapter || number < chapter.first || number > chapter.last) chapter = this.chapterAt(number);
      const step = chapter.steps[number - chapter.first];
      if (matches(step, chapter)) return step;
    }
    return undefined;
  }
}
