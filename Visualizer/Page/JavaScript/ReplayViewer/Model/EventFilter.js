// EventFilter.js: decides which members and events of a recording the detailed view shows.
//
// Most events are just bookkeeping, so by default only the major ones are visible. The user can also hide members and
// kinds of messages, or follow a single key. The Step and Back buttons skip hidden events, while a link or a search can
// lead to any event.
//
// READ NEXT  CodePane.js

import { countBefore } from "ChapterRows.js";

/** @import { ChapterRows } from "ChapterRows.js" */
/** @import { Direction, EventReader } from "EventReader.js" */
/** @import { MemberIndex, ReplayEvent, EventNumber } from "Types/ReplayData.js" */
/** @import { Settings } from "Viewer.js" */

export class EventFilter {
  #reader;
  #settings;
  /** @type {WeakMap<ChapterRows, { settingsJSON: string, events: ReplayEvent[] }>} */
  #cache = new WeakMap();

  /**
   * @param {EventReader} reader
   * @param {Settings} settings The viewer's settings, which it updates in place.
   */
  constructor(reader, settings) {
    this.#reader = reader;
    this.#settings = settings;
  }

  /** The indexes of the members that the user hasn't hidden. */
  get visibleMembers() {
    return [...this.#reader.recording.members.keys()].filter((member) => this.showsMember(member));
  }

  /** @param {MemberIndex} member */
  showsMember(member) {
    return !this.#settings.hiddenMembers.includes(this.#reader.recording.members[member]);
  }

  /**
   * Returns a chapter's visible events. Playback needs them on every frame, so they're cached until the settings
   * change.
   * @param {ChapterRows} chapter
   */
  visibleEvents(chapter) {
    const { hiddenMembers, hiddenKinds, showsAll, key } = this.#settings;
    const settingsJSON = JSON.stringify([hiddenMembers, hiddenKinds, showsAll, key]);
    const cached = this.#cache.get(chapter);
    if (cached?.settingsJSON === settingsJSON) return cached.events;

    const events = this.#relevantEvents(chapter).filter((event) => !this.#isHidden(event));
    this.#cache.set(chapter, { settingsJSON, events });
    return events;
  }

  /**
   * Returns the nearest visible event after or before `start`, which may be in another chapter.
   * @param {EventNumber} start
   * @param {Direction} direction
   */
  nextVisibleEvent(start, direction) {
    let number = start + direction;
    while (number >= 0 && number <= this.#reader.lastEvent) {
      const chapter = this.#reader.chapterAt(number);
      const events = this.visibleEvents(chapter);
      const nearest = direction > 0
        ? events[countBefore(events, (event) => event.number > start)]
        : events[countBefore(events, (event) => event.number >= start) - 1];
      if (nearest) return nearest;

      // There are no more in this chapter, so continue in the adjacent one.
      number = direction > 0 ? chapter.last + 1 : chapter.first - 1;
    }
    return undefined;
  }

  /**
   * Selects events by importance. If the user is following a key, it selects every event about that key instead.
   * @param {ChapterRows} chapter
   */
  #relevantEvents(chapter) {
    const { key, showsAll } = this.#settings;
    if (!key) return chapter.events.filter((event) => showsAll || event.isMajor);

    const eventsAboutKey = chapter.eventsAbout(key);
    return chapter.events.filter((event) => eventsAboutKey.has(event.number));
  }

  /**
   * Whether an event involves a member or a kind of message that the user has hidden.
   * @param {ReplayEvent} event
   */
  #isHidden({ member, peer, messageKind }) {
    if (this.#settings.hiddenKinds.includes(messageKind) || !this.showsMember(member)) return true;
    const hasPeer = peer >= 0;
    return hasPeer && !this.showsMember(peer);
  }
}
