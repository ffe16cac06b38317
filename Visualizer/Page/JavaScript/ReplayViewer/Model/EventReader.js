// EventReader.js: finds the events of one recording by number, by time or with a predicate.
//
// A long recording is split into chapters of equal length, so that we never have to decode all of it at once. The
// reader decodes a chapter when it's first needed, and caches the most recently used ones.
//
// READ NEXT  EventFilter.js

import { ChapterRows, countBefore } from "ChapterRows.js";

/** @import { EncodedChapter, Recording, ReplayEvent, EventNumber } from "Types/ReplayData.js" */

/** @typedef {1 | -1} Direction Forward or backward. */
/** @typedef {(event: ReplayEvent, chapter: ChapterRows) => boolean} EventPredicate */

/** Enough for the current chapter and its neighbors, without keeping a whole long run in memory. */
const maxCachedChapters = 3;

export class EventReader {
  recording;
  /** The number of the recording's last event, or -1 if it's empty. */
  lastEvent;
  #chapterLength;
  #readChapter;
  /** @type {Map<number, ChapterRows>} Decoded chapters by index, least recently used first. */
  #chapters = new Map();

  /**
   * @param {Recording} recording
   * @param {number} chapterLength The number of events in each chapter but the last.
   * @param {(index: number) => EncodedChapter} readChapter
   */
  constructor(recording, chapterLength, readChapter) {
    this.recording = recording;
    this.lastEvent = recording.eventCount - 1;
    this.#chapterLength = chapterLength;
    this.#readChapter = readChapter;
  }

  get isEmpty() {
    return this.recording.eventCount === 0;
  }

  /**
   * Returns the chapter that contains an event.
   * @param {EventNumber} event
   */
  chapterAt(event) {
    const index = Math.floor(Math.max(0, event) / this.#chapterLength);
    const chapter = this.#chapters.get(index) ?? new ChapterRows(this.#readChapter(index));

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
   * @param {EventNumber} number
   * @returns {ReplayEvent | undefined}
   */
  eventAt(number) {
    const chapter = this.chapterAt(number);
    return chapter.events[number - chapter.first];
  }

  /**
   * Returns the number of the last event at or before a time.
   * @param {number} time In microseconds.
   */
  lastEventAt(time) {
    const index = Math.max(0, countBefore(this.recording.chapterTimes, (start) => start > time) - 1);
    const chapter = this.chapterAt(index * this.#chapterLength);
    return chapter.first + countBefore(chapter.events, (event) => event.time > time) - 1;
  }

  /**
   * Returns the nearest matching event after or before `start`.
   * @param {EventNumber} start
   * @param {Direction} direction
   * @param {EventPredicate} matches
   */
  find(start, direction, matches) {
    let chapter;
    for (let number = start + direction; number >= 0 && number <= this.lastEvent; number += direction) {
      if (!chapter || number < chapter.first || number > chapter.last) chapter = this.chapterAt(number);
      const event = chapter.events[number - chapter.first];
      if (matches(event, chapter)) return event;
    }
    return undefined;
  }
}
