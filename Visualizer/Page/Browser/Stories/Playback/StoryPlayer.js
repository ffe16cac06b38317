// StoryPlayer.js: plays a story, one step for each click.
//
// If a step has a question, the first click asks it, and an answer or a second click plays the step. Going back only
// shows an earlier take again.
//
// READ NEXT  StoryRunner.js

import { byID, element, fill } from "Elements.js";
import { link, linkOfRun } from "Links.js";
import { showMenu } from "Menu.js";
import { renderCaption } from "Highlights.js";
import { actionControls, choiceButtons, feedback } from "Question.js";
import { stories } from "Stories.js";
import { StoryRunner } from "StoryRunner.js";

/** Links a true story's source, spelled out so it survives printing. A story from the URL can't set `source`. */
export function citation(source) {
  const attributes = { href: source, target: "_blank", rel: "noreferrer" };
  return source ? ["Source: ", element("a", attributes, source.replace(/^https:\/\/|\/$/g, ""))] : [];
}

export class StoryPlayer {
  story = null;
  source = byID("story").appendChild(element("cite", {}));

  constructor(player) {
    this.player = player;
    const actions = {
      next: () => this.move(1),
      back: () => this.move(-1),
      "take-over": () => {
        location.hash = linkOfRun([["sandbox", ""]], this.stepResult.run, this.time);
      },
      "to-slides": () => {
        location.hash = link(["slides", this.story.name], ...this.text);
      },
      "story-details": () => player.showDetails(this.stepResult.animation, this.time),
    };
    for (const [id, action] of Object.entries(actions)) {
      byID(id).addEventListener("click", () => this.stepResult && action());
    }
    // After a click with the mouse, Space should advance, and not repeat that click.
    byID("story").addEventListener(
      "click",
      ({ detail, target }) => detail > 0 && target.closest("#back, #progress") && byID("next").focus(),
    );
    addEventListener("keydown", (event) => {
      if (event.key === " " && event.target.closest("button, a, [role=button]")) return;
      if (event.key.startsWith("Arrow") && event.target.closest("input")) return;
      const space = event.shiftKey ? -1 : 1;
      const direction = { ArrowRight: 1, PageDown: 1, ArrowLeft: -1, PageUp: -1, " ": space }[event.key];
      if (!direction || !this.stepResult || event.altKey || event.metaKey || byID("replay").open) return;
      event.preventDefault();
      this.move(direction);
    });
  }

  open(story, step) {
    const count = story.steps.length;
    if (!/^[1-9]\d*$/.test(step) || Number(step) > count) {
      throw new Error(`this story has steps 1 to ${count}, so there's no step “${step.slice(0, 20)}”`);
    }
    this.story = story;
    fill(this.source, citation(story.source));
    this.runner = new StoryRunner(story, this.player.simulator);
    this.player.ring.isReadOnly = true;
    fill(
      byID("progress"),
      story.steps.map((_, number) =>
        element("button", {
          "aria-label": `Step ${number + 1} of ${count}`,
          onclick: () => this.show(number, number === this.number + 1),
        })
      ),
    );
    document.body.dataset.story = story.name;
    this.show(Number(step) - 1, step === "1");
  }

  close() {
    [this.story, this.stepResult, this.wanted] = [null, null, null];
    fill(this.player.ring.inset);
    this.isAsking = false;
    delete document.body.dataset.story;
  }

  get isAsking() {
    return document.body.classList.contains("is-asking");
  }

  set isAsking(isAsking) {
    document.body.classList.toggle("is-asking", isAsking);
  }

  move(direction) {
    const number = this.number + direction;
    if (this.isAsking && direction < 0) return this.show(this.number, false);
    if (!this.isAsking && direction > 0 && this.story.steps[number]?.ask) return this.ask(number);
    if (number >= 0 && number < this.story.steps.length) return this.show(number, direction > 0);
    if (direction > 0 && !byID("next").disabled) {
      location.hash = this.nextStory ? link(["story", this.nextStory.name]) : link(["challenges", ""]);
    }
  }

  get nextStory() {
    return stories[stories.indexOf(this.story) + 1];
  }

  /** A teacher's story is part of its address (CustomStory.js). */
  get text() {
    return this.story.text ? [["text", this.story.text]] : [];
  }

  address(number) {
    return link(["story", this.story.name], ["step", number + 1], ...this.text);
  }

  /** Shows the question of a step, at the end of the step before it. */
  async ask(number) {
    const { ask } = this.story.steps[number];
    const { ring } = this.player;
    const shown = this.show(number - 1, false);
    const { wanted } = this;
    this.isAsking = true;
    await shown;
    if (this.wanted !== wanted || !byID("problem").hidden) return;
    this.player.state = "moving";
    const dryRun = ask.action && await this.runner.dryRun(number);
    if (this.wanted !== wanted) return;
    const answer = (words) => this.show(number, true, words);
    const preview = (moment) => ring.draw(dryRun.animation.scene(dryRun.start + moment));
    const act = (moment) => {
      this.runner.redo(number, moment);
      this.show(number, true, ask.action, moment);
    };
    ring.display = dryRun?.display ?? { ...ring.display, asksForMember: Boolean(ask.member) };
    if (ask.member) ring.choose = ({ member }) => member && answer(member);
    if (ask.action) preview(0);
    else ring.draw({ ...this.stepResult.scene, targets: [], changes: [] });
    const controls = ask.action ? actionControls(ask, preview, act) : choiceButtons(ask, this.stepResult.scene, answer);
    const question = ask.member ? `${ask.say} Click on it.` : ask.say;
    fill(
      byID("caption"),
      element("span", {}, renderCaption(question)),
      element("span", { class: "answers" }, controls),
    );
    byID("next").textContent = "Skip";
    byID("back").disabled = false;
    this.player.state = "ready";
  }

  /** After an `answer`, the caption waits until the members have given theirs. `seen` milliseconds are left out. */
  async show(number, isPlayed, answer, seen = 0) {
    const wanted = (this.wanted = {});
    const { ring } = this.player;
    ring.choose = (what, node) => showMenu(what, node, ring.scene);
    this.isAsking = false;
    if (answer) byID("next").focus({ preventScroll: true });
    [this.number, this.player.state] = [number, "moving"];
    byID("menu").hidePopover();
    try {
      const stepResult = await this.runner.of(number);
      if (this.wanted !== wanted) return;
      [this.stepResult, this.time] = [
        stepResult,
        isPlayed && !this.player.prefersReducedMotion ? stepResult.start + seen : stepResult.end,
      ];
      byID("problem").hidden = true;
      this.describe(number, stepResult, answer ? "Let's see …" : stepResult.caption);
      this.player.onFrame = (seconds) => this.play(seconds, answer);
      this.play(0, answer);
      // The next take is ready before the reader is.
      if (number + 1 < this.story.steps.length) this.runner.of(number + 1).catch(() => {});
    } catch (error) {
      if (this.wanted === wanted) {
        this.player.fail(
          error,
          this.address(number),
          this.story.text && [link(["editor", ""], ...this.text), "Edit the story."],
        );
      }
    }
  }

  describe(number, { finalDisplay }, caption) {
    const isLast = number === this.story.steps.length - 1;
    this.player.ring.display = finalDisplay;
    fill(this.player.ring.inset);
    fill(byID("caption"), element("span", {}, renderCaption(caption)));
    [...byID("progress").children].forEach((dot, place) =>
      Object.assign(dot, {
        className: place <= number ? "is-done" : "",
        ariaCurrent: place === number && "step",
        tabIndex: place === number ? 0 : -1,
      })
    );
    byID("back").disabled = number === 0;
    const endsHere = document.body.matches(".is-embedded") || Boolean(this.story.text);
    const words = !isLast || endsHere ? "Next" : `Next: ${this.nextStory?.title ?? "Challenges"}`;
    Object.assign(byID("next"), { textContent: words, disabled: isLast && endsHere });
    document.body.dataset.step = number + 1;
    history.replaceState(null, "", this.address(number));
  }

  /** A long wait is played faster, so that no step needs much more than six seconds. */
  play(seconds, answer) {
    const { animation, start, end, scene, inspector, caption, right } = this.stepResult;
    this.time = Math.min(end, animation.advance(this.time, seconds, Math.max(1, (end - start) / 1200)));
    if (this.time < end) return this.player.ring.draw(animation.scene(this.time));
    fill(this.player.ring.inset, inspector);
    this.player.ring.draw(scene);
    if (answer) fill(byID("caption"), right && feedback(answer, right), element("span", {}, renderCaption(caption)));
    this.player.onFrame = null;
    this.player.state = "ready";
  }
}
