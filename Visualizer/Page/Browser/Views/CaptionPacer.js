// CaptionPacer.js: the sentence below the sandbox, at a pace at which it can be read.
//
// A sentence must be true of the picture, so it cannot wait in a queue. The picture waits instead: the animation slows down
// until the next sentence is due no earlier than the end of the reading time. Events that only echo another one get no
// sentence.
//
// READ NEXT  Prompt.js

import { countBefore } from "ChapterFacts.js";
import { byID } from "Elements.js";
import { showCaption } from "Ring.js";

const [secondsToNotice, secondsPerWord] = [1, 0.2];

export class CaptionPacer {
  /** For how many more seconds the sentence stays. */
  unread = 0;

  /** Sentences from before `begin` are not told. */
  use(animation, begin) {
    const leads = ({ from, member }) => animation.chapter.at(from, "roles", member)[0].role === "leader";
    const isEcho = (step) =>
      ["leader-known", "entries-appended"].includes(step.event) ||
      step.grantsVote ||
      (step.event === "commit-advanced" && !leads(step));
    this.steps = animation.headlines.filter((step) => step.time / 1000 >= begin && !isEcho(step));
  }

  countShown(time) {
    return countBefore(this.steps, (step) => step.time / 1000 > time);
  }

  /** The latest time that the animation may reach from `time` in these seconds. */
  limit(time, seconds) {
    const [next, share] = [this.steps[this.countShown(time)], seconds / this.unread];
    this.unread -= seconds;
    return next && this.unread > 0 ? time + share * (next.time / 1000 - time) : Infinity;
  }

  /** The reader has acted, and wants to see the result. */
  interrupt() {
    this.unread = 0;
  }

  /** While a disk is open, the sentence is about its last change. */
  draw({ time, disk }, opening) {
    const node = byID("told");
    const change = disk && { words: disk.change.words, opening: "", reason: disk.change.why || "" };
    const hasChanged = showCaption(node, change ?? this.steps[this.countShown(time) - 1], opening);
    if (hasChanged) {
      this.unread = secondsToNotice + secondsPerWord * node.textContent.trim().split(" ").length;
    }
  }
}
