// CaptionPacer.js: shows the sandbox's captions, and slows playback so there's time to read them.
//
// Events often follow each other faster than anyone can read. We can't queue their captions, because a caption has to
// describe what's on screen. Instead, we estimate each caption's reading time, and slow the animation so that it
// reaches the next caption no sooner than that. To keep things moving, redundant events get no caption, and a
// repeated timeout gets no reading time.
//
// READ NEXT  FastForward.js

import { countBefore } from "ChapterRows.js";
import { byID } from "Elements.js";
import { microsecondsPerMillisecond } from "Numbers.js";
import { showCaption } from "Ring.js";

/** @import { ClusterAnimation, Headline } from "ClusterAnimation.js" */
/** @import { BriefEvent, HeadlineRow } from "Types/ReplayData.js" */
/** @import { Scene } from "Types/Scene.js" */

/** The reading time allows a moment to notice the new caption, and then assumes 300 words per minute. */
const secondsToNotice = 1;
const secondsPerWord = 0.2;

export class CaptionPacer {
  /**
   * The captions in order, with their times in simulated milliseconds.
   * @type {{ time: number, caption: Headline, isRetry: boolean }[]}
   */
  schedule = [];
  /** The reading time that remains for the caption on screen. It's zero or negative once that's over. */
  secondsLeft = 0;

  /**
   * Takes the captions from a new animation, skipping those before `startTime`.
   * @param {ClusterAnimation} animation
   * @param {number} startTime
   */
  load(animation, startTime) {
    this.schedule = [];
    for (const headline of animation.headlines) {
      const time = headline.time / microsecondsPerMillisecond;
      if (time < startTime || isRedundant(headline, animation)) continue;
      this.schedule.push({ time, caption: headline, isRetry: isRetry(headline, animation) });
    }
  }

  /**
   * Returns the index of the first caption after `time`.
   * @param {number} time
   */
  nextIndex(time) {
    return countBefore(this.schedule, (scheduled) => scheduled.time > time);
  }

  /**
   * Returns the event whose caption is due at `time`, if there's one yet.
   * @param {number} time
   * @returns {Headline | undefined}
   */
  headlineAt(time) {
    return this.schedule[this.nextIndex(time) - 1]?.caption;
  }

  /**
   * Uses up `seconds` of reading time, and returns how far playback may move on from `time`, or Infinity for no limit.
   * @param {number} time
   * @param {number} seconds
   */
  advance(time, seconds) {
    const next = this.schedule[this.nextIndex(time)];
    const fractionUsed = seconds / this.secondsLeft;
    this.secondsLeft -= seconds;
    if (!next) return Infinity;

    // Once the reading time is over, we still stop at the next caption. One frame of fast playback could otherwise jump
    // over it.
    if (this.secondsLeft <= 0) return next.time;

    // Cover the same fraction of the way to the next caption, so playback slows evenly instead of stopping there.
    return time + fractionUsed * (next.time - time);
  }

  /** Ends the reading time, because the user has entered a command and wants to see the result. */
  interrupt() {
    this.secondsLeft = 0;
  }

  /**
   * Shows a scene's caption, and restarts the reading time if it's new. While a disk is open, the caption describes
   * the disk's latest change.
   * @param {Scene} scene
   * @param {string} introduction What to show before the first caption.
   */
  draw({ time, disk }, introduction) {
    const scheduled = this.schedule[this.nextIndex(time) - 1];
    const caption = disk
      ? { text: disk.change.text, reasonPrefix: "", reason: disk.change.reason ?? "" }
      : scheduled?.caption;
    const node = byID("event-caption");
    const hasChanged = showCaption(node, caption, introduction);
    if (!hasChanged) return;

    const wordCount = node.textContent.trim().split(" ").length;
    const isFamiliar = !disk && scheduled?.isRetry;
    this.secondsLeft = isFamiliar ? 0 : secondsToNotice + secondsPerWord * wordCount;
  }
}

/**
 * Returns whether a member times out again while it's already campaigning. Without a quorum, it does that forever, and
 * the user has read the same caption before.
 * @param {BriefEvent & HeadlineRow} headline
 * @param {ClusterAnimation} animation
 */
function isRetry({ kind, startEvent: event, member }, { chapter }) {
  if (kind !== "timeout-fired") return false;
  const [{ role }] = chapter.at(event, "roles", member);
  return role === "pre-candidate" || role === "candidate";
}

/**
 * Returns whether an event only echoes another one, as when a follower commits what its leader has already committed.
 * @param {BriefEvent & HeadlineRow} headline
 * @param {ClusterAnimation} animation
 */
function isRedundant({ kind, grantsVote, startEvent: event, member }, { chapter }) {
  if (kind === "leader-known" || kind === "entries-appended" || grantsVote) return true;
  return kind === "commit-advanced" && chapter.at(event, "roles", member)[0].role !== "leader";
}
