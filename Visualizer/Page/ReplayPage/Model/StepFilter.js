// StepFilter.js: decides which members and steps of a recording the detailed view shows.
//
// Every trace event is a step, but most are just bookkeeping, so by default only the major ones are visible. The user
// can also hide members and kinds of messages, or follow a single key. The Step and Back buttons skip hidden steps,
// while a link or a search can lead to any step.
//
// READ NEXT  CodePane.js

import { countBefore } from "ChapterFacts.js";

/** @import { ChapterFacts } from "ChapterFacts.js" */
/** @import { Direction, StepReader } from "StepReader.js" */
/** @import { MemberIndex, Step, StepNumber } from "Types/ReplayData.js" */
/** @import { Settings } from "Viewer.js" */

export class StepFilter {
  #reader;
  #settings;
  /** @type {WeakMap<ChapterFacts, { settingsJSON: string, steps: Step[] }>} */
  #cache = new WeakMap();

  /**
   * @param {StepReader} reader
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
   * Returns a chapter's visible steps. Playback needs them on every frame, so they're cached until the settings change.
   * @param {ChapterFacts} chapter
   */
  visibleSteps(chapter) {
    const { hiddenMembers, hiddenKinds, showsAll, key } = this.#settings;
    const settingsJSON = JSON.stringify([hiddenMembers, hiddenKinds, showsAll, key]);
    const cached = this.#cache.get(chapter);
    if (cached?.settingsJSON === settingsJSON) return cached.steps;

    const steps = this.#relevantSteps(chapter).filter((step) => !this.#isHidden(step));
    this.#cache.set(chapter, { settingsJSON, steps });
    return steps;
  }

  /**
   * Returns the nearest visible step after or before `start`, which may be in another chapter.
   * @param {StepNumber} start
   * @param {Direction} direction
   */
  nextVisibleStep(start, direction) {
    let number = start + direction;
    while (number >= 0 && number <= this.#reader.lastStep) {
      const chapter = this.#reader.chapterAt(number);
      const steps = this.visibleSteps(chapter);
      const nearest = direction > 0
        ? steps[countBefore(steps, (step) => step.number > start)]
        : steps[countBefore(steps, (step) => step.number >= start) - 1];
      if (nearest) return nearest;

      // There are no more in this chapter, so continue in the adjacent one.
      number = direction > 0 ? chapter.last + 1 : chapter.first - 1;
    }
    return undefined;
  }

  /**
   * Selects steps by importance. If the user is following a key, it selects every step about that key instead.
   * @param {ChapterFacts} chapter
   */
  #relevantSteps(chapter) {
    const { key, showsAll } = this.#settings;
    if (!key) return chapter.steps.filter((step) => showsAll || step.isMajor);

    const stepsAboutKey = chapter.stepsAbout(key);
    return chapter.steps.filter((step) => stepsAboutKey.has(step.number));
  }

  /**
   * Whether a step involves a member or a kind of message that the user has hidden.
   * @param {Step} step
   */
  #isHidden({ member, peer, messageKind }) {
    if (this.#settings.hiddenKinds.includes(messageKind) || !this.showsMember(member)) return true;
    const hasPeer = peer >= 0;
    return hasPeer && !this.showsMember(peer);
  }
}
