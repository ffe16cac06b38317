// StoryPlayer.js: plays a story, one step for each click.
//
// If a step has a question, the first click asks it, and an answer or a second click plays the step. Going back only
// shows an earlier take again.
//
// READ NEXT  StoryRunner.js

import { element, fill } from "Elements.js";
import { link, linkOfRun } from "Links.js";
import { showMenu } from "Menu.js";
import { control } from "Player.js";
import { marked } from "Highlights.js";
import { choiceButtons, deedControls, feedback } from "Question.js";
import { stories } from "Stories.js";
import { Takes } from "StoryRunner.js";

/** Links a true story's source, spelled out so it survives printing. A story from the URL can't set `source`. */
export function citation(source) {
  const attributes = { href: source, target: "_blank", rel: "noreferrer" };
  return source ? ["Source: ", element("a", attributes, source.replace(/^https:\/\/|\/$/g, ""))] : [];
}

export class Storyteller {
  story = null;
  source = control("story").appendChild(element("cite", {}));

  constructor(player) {
    this.player = player;
    const actions = {
      next: () => this.move(1),
      back: () => this.move(-1),
      "take-over": () => {
        location.hash = linkOfRun([["sandbox", ""]], this.take.run, this.time);
      },
      "to-slides": () => {
        location.hash = link(["slides", this.story.name], ...this.text);
      },
      "story-details": () => player.showDetails(this.take.film, this.time),
    };
    for (const [id, action] of Object.entries(actions)) {
      control(id).addEventListener("click", () => this.take && action());
    }
    // After a click with the mouse, Space should advance, and not repeat that click.
    control("story").addEventListener(
      "click",
      ({ detail, target }) => detail > 0 && target.closest("#back, #progress") && control("next").focus(),
    );
    addEventListener("keydown", (event) => {
      if (event.key === " " && event.target.closest("button, a, [role=button]")) return;
      if (event.key.startsWith("Arrow") && event.target.closest("input")) return;
      const space = event.shiftKey ? -1 : 1;
      const direction = { ArrowRight: 1, PageDown: 1, ArrowLeft: -1, PageUp: -1, " ": space }[event.key];
      if (!direction || !this.take || event.altKey || event.metaKey || control("replay").open) return;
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
    this.takes = new Takes(story, this.player.simulator);
    this.player.ring.isReadOnly = true;
    fill(
      control("progress"),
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
    [this.story, this.take, this.wanted] = [null, null, null];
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
    if (direction > 0 && !control("next").disabled) {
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
    if (this.wanted !== wanted || !control("problem").hidden) return;
    this.player.state = "moving";
    const rehearsal = ask.deed && await this.takes.rehearse(number);
    if (this.wanted !== wanted) return;
    const answer = (words) => this.show(number, true, words);
    const preview = (moment) => ring.draw(rehearsal.film.scene(rehearsal.start + moment));
    const act = (moment) => {
      this.takes.redo(number, moment);
      this.show(number, true, ask.deed, moment);
    };
    ring.look = rehearsal?.look ?? { ...ring.look, asksForMember: Boolean(ask.member) };
    if (ask.member) ring.choose = ({ member }) => member && answer(member);
    if (ask.deed) preview(0);
    else ring.draw({ ...this.take.scene, targets: [], changes: [] });
    const controls = ask.deed ? deedControls(ask, preview, act) : choiceButtons(ask, this.take.scene, answer);
    const question = ask.member ? `${ask.say} Click on it.` : ask.say;
    fill(control("caption"), element("span", {}, marked(question)), element("span", { class: "answers" }, controls));
    control("next").textContent = "Skip";
    control("back").disabled = false;
    this.player.state = "ready";
  }

  /** After an `answer`, the caption waits until the members have given theirs. `seen` milliseconds are left out. */
  async show(number, isPlayed, answer, seen = 0) {
    const wanted = (this.wanted = {});
    const { ring } = this.player;
    ring.choose = (what, node) => showMenu(what, node, ring.scene);
    this.isAsking = false;
    if (answer) control("next").focus({ preventScroll: true });
    [this.number, this.player.state] = [number, "moving"];
    control("menu").hidePopover();
    try {
      const take = await this.takes.of(number);
      if (this.wanted !== wanted) return;
      [this.take, this.time] = [take, isPlayed && !this.player.isCalm ? take.start + seen : take.end];
      control("problem").hidden = true;
      this.describe(number, take, answer ? "Let's see …" : take.caption);
      this.player.onFrame = (seconds) => this.play(seconds, answer);
      this.play(0, answer);
      // The next take is ready before the reader is.
      if (number + 1 < this.story.steps.length) this.takes.of(number + 1).catch(() => {});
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

  describe(number, { shownLook }, caption) {
    const isLast = number === this.story.steps.length - 1;
    this.player.ring.look = shownLook;
    fill(this.player.ring.inset);
    fill(control("caption"), element("span", {}, marked(caption)));
    [...control("progress").children].forEach((dot, place) =>
      Object.assign(dot, {
        className: place <= number ? "is-done" : "",
        ariaCurrent: place === number && "step",
        tabIndex: place === number ? 0 : -1,
      })
    );
    control("back").disabled = number === 0;
    const endsHere = document.body.matches(".is-embedded") || Boolean(this.story.text);
    const words = !isLast || endsHere ? "Next" : `Next: ${this.nextStory?.title ?? "Challenges"}`;
    Object.assign(control("next"), { textContent: words, disabled: isLast && endsHere });
    document.body.dataset.step = number + 1;
    history.replaceState(null, "", this.address(number));
  }

  /** A long wait is played faster, so that no step needs much more than six seconds. */
  play(seconds, answer) {
    const { film, start, end, scene, inside, caption, right } = this.take;
    this.time = Math.min(end, film.advance(this.time, seconds, Math.max(1, (end - start) / 1200)));
    if (this.time < end) return this.player.ring.draw(film.scene(this.time));
    fill(this.player.ring.inset, inside);
    this.player.ring.draw(scene);
    if (answer) fill(control("caption"), right && feedback(answer, right), element("span", {}, marked(caption)));
    this.player.onFrame = null;
    this.player.state = "ready";
  }
}
