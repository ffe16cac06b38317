// Live.js: the page of `playground --page`. It has the sandbox's stage and controls, but its members are real processes.
//
// We can't slow a real cluster down or look into its future, so the page has two modes:
//
//     following    It polls LivePage.swift for the newest events and plays them at real speed, slightly behind.
//     rewound      After a click on the timeline, it fetches the events around that moment and plays them in slow motion.
//
// The cluster keeps running either way, and a command always acts on the present. Captions come from the timeline's
// milestones, because single events go by far too quickly to read.

import { ChapterFacts } from "ChapterFacts.js";
import { ClusterView } from "ClusterView.js";
import { byID, set } from "Elements.js";
import { ClusterAnimation } from "ClusterAnimation.js";
import { Player } from "Player.js";
import { OverlayPrompt } from "Prompt.js";
import { Ring, showCaption } from "Ring.js";
import { formatSeconds, intervalsOf } from "Timeline.js";

/** In milliseconds: how often we poll, how far behind we play, and how long the fastest message stays on screen. */
const [interval, lag, minTransitTime] = [400, 700, 350];
const voteTypes = ["preVote", "preVoteResp", "vote", "voteResp"];
const token = encodeURIComponent(new URLSearchParams(location.search).get("token") ?? "");
const sleep = (time) => new Promise((done) => setTimeout(done, time));

/** The URL is relative, so it works through any forwarded port. A command that failed (409) is still a reply. */
async function request(path, { body, query = "" } = {}) {
  const response = await fetch(`${path}?token=${token}${query}`, { method: body === undefined ? "GET" : "POST", body });
  if (!response.ok && response.status !== 409) throw new Error(await response.text());
  return response;
}

class LiveAnimation extends ClusterAnimation {
  constructor(data) {
    const [{ recordings: [recording] }, chapter] = data.replay;
    // We can fetch the messages of any moment, unless their files have been deleted.
    const intervals = intervalsOf(recording).filter(({ kind }) => kind !== "omitted");
    if (data.deletedUntil > 0) intervals.push({ kind: "omitted", start: 0, end: data.deletedUntil });
    // A trace has the times at the member, so the request leaves the client earlier and the reply arrives later.
    const calls = ({ latency }) =>
      intervals.filter(({ kind }) => kind === "call").map(({ start, end, member, texts, style, reply }) => ({
        text: texts[0],
        member: member || undefined,
        time: start - latency,
        outputs: style === "open"
          ? []
          : [{ ...reply, time: end + latency, text: reply.detail, isError: style === "failed" }],
      }));
    super(new ChapterFacts(chapter), recording.members, null, calls);
    Object.assign(this, data, { intervals, arrived: performance.now() });
    // Slow motion would never get through a load if it stopped for every append.
    this.notablePackets = this.notablePackets.filter(({ start, type }) =>
      voteTypes.includes(type) || !this.during("load", start)
    );
  }

  /** The interval of a kind that contains a time. A load's samples can end a moment before the load does. */
  during(kind, time, member = "") {
    return this.intervals.findLast((item) =>
      item.kind === kind && (item.member ?? "") === member && item.start <= time &&
      time < item.end + (kind === "load" ? 1500 : 0)
    );
  }

  /**
   * At real speed, most messages would fall between two frames. We draw a few of them on each link as slow dots. Only
   * those that really take long, such as after `delay`, keep their labels.
   */
  atRealSpeed() {
    const seen = new Set();
    this.packets = this.packets.flatMap((packet) => {
      const { from, to, start, end, message, isRoutine } = packet;
      const ready = from === "" ? start - minTransitTime : start;
      if (!message) return { ...packet, ready, start: ready, end: ready + minTransitTime };
      if (end - start > 100 && !isRoutine && !this.during("load", start)) return packet;
      const slot = `${from} ${to} ${Math.floor(start / minTransitTime)}`;
      return seen.has(slot) || !seen.add(slot)
        ? []
        : { ...packet, kind: "dot", end: Math.max(end, start + minTransitTime) };
    }).sort((one, other) => one.ready - other.ready);
    return this;
  }

  scene(time) {
    const scene = super.scene(time);
    // After many writes, each member's outline has forgotten different keys. That must not look like different data.
    const oldest = Math.max(0, ...scene.members.map(({ history }) => (history.length > 100 ? history[0].revision : 0)));
    // The timeline says who belongs to the cluster, and whose state is unknown because part of a trace is missing.
    const members = scene.members.flatMap((member) => {
      const role = this.during("role", time, member.name);
      const forgotten = time < this.deletedUntil && { entries: [], lastIndex: 0, timer: null, isWriting: false };
      const keys = member.keys.filter(({ revision }) => revision >= oldest);
      return role ? { ...member, keys, ...forgotten, isUnrecorded: Boolean(role.isUnknown) } : [];
    });
    const isBlocked = ({ from, to, message }) =>
      message?.arrives < 0 && scene.cuts.some((cut) => cut.includes(from) && cut.includes(to));
    return {
      ...scene,
      members,
      packets: scene.packets.map((packet) => (isBlocked(packet) ? { ...packet, isLost: true } : packet)),
    };
  }

  /** The latest milestone, and a second line with its context. */
  captionAt(time) {
    const notes = this.intervals.filter(({ kind, start }) => kind === "note" && start <= time);
    const [note, before] = [notes.at(-1), notes.findLast(({ style }) => style === "flag")];
    const call = note &&
      this.intervals.findLast(({ kind, start, end }) => kind === "call" && [start, end].includes(note.start));
    if (call && (time < call.end || call.style === "open")) {
      return {
        words: `A client sends “${call.texts[0]}”`,
        opening: "",
        reason: `Waiting for ${call.member || "a member"} to reply`,
      };
    }
    const [leader] = this.names.map((name) => this.during("role", time, name)).filter((role) =>
      role?.style === "leader"
    ).sort((one, other) => other.number - one.number);
    const isObvious = call || this.during("outage", time) || note?.namesLeader;
    const context = [
      call?.style === "ok" && call.member && !note.endsWithLatency &&
      `${call.member} replied in ${call.texts[2]}`,
      !call && before && before !== note && note.start - before.start < 15_000 &&
      `Earlier, at ${formatSeconds(before.start)}: ${before.texts[0]}`,
      leader && !isObvious && `${leader.member} is the leader in term ${leader.number}`,
      this.during("outage", time) ? "Writes are unavailable" : this.during("load", time) && "The cluster is under load",
    ];
    return note && { words: note.texts[0], opening: "", reason: context.filter(Boolean).join(". ") };
  }
}

class Live extends ClusterView {
  time = 0;
  writes = 0;
  /** Commands keep their order, but one that hangs doesn't hold up the next. */
  queue = Promise.resolve();

  constructor(player) {
    super(player, 500, OverlayPrompt);
    player.ring.choose = (what, node) => this.choose(what, node);
    player.onFrame = (seconds) => this.frame(seconds);
    byID("now").addEventListener("click", () => this.follow());
    byID("open-diagram").addEventListener("click", () => this.showDiagram(`draw ${this.episode.number}`));
    for (const button of byID("diagram").querySelectorAll("[data-level]")) {
      button.addEventListener("click", () => this.showDiagram(`${this.drawn} ${button.dataset.level}`.trim()));
    }
    this.follow();
    this.poll();
  }

  async poll() {
    const start = performance.now();
    try {
      this.present = new LiveAnimation(await (await request("data")).json()).atRealSpeed();
      this.present.asked = start;
      await this.readOutput();
      [this.player.state, byID("problem").hidden] = ["ready", true];
    } catch (error) {
      byID("problem").textContent =
        `The playground isn't responding, so this is its last known state. ${error.message}`;
      [this.player.state, byID("problem").hidden] = ["failed", false];
    }
    // On a busy machine, we leave at least half of the time to the members.
    const took = performance.now() - start;
    setTimeout(() => this.poll(), Math.max(interval - took, Math.min(took, 2000)));
  }

  async readOutput() {
    this.prompt.draw((await (await request("output")).json()).rows);
  }

  /** The events around a moment. A message that is still in flight was sent earlier, but a load leaves no room for it. */
  async animationAt(time, query = "") {
    const first = Math.max(0, Math.floor(time - (this.present.during("load", time) ? 10 : 500)));
    return new LiveAnimation(await (await request("data", { query: `&at=${first}${query}` })).json());
  }

  showDetails() {
    const time = this.isFollowing ? this.episode?.start ?? this.time : this.time;
    this.animationAt(time, "&details=1").then(
      (animation) => this.player.showDetails(animation, time),
      ({ message }) => this.prompt.warn(message),
    );
  }

  follow() {
    [this.isFollowing, this.chosen] = [true, null];
    this.play(true);
  }

  play(isPlaying) {
    this.isFollowing &&= isPlaying;
    super.play(isPlaying);
  }

  seek(time, episode) {
    [this.time, this.chosen] = [Math.min(time, this.present.now), episode];
    this.play(false);
    if (time >= this.present.now && !episode) this.follow();
  }

  async rewind() {
    if (this.isRewinding) return;
    this.isRewinding = true;
    const time = this.time;
    try {
      this.past = await this.animationAt(time);
      this.past.last = Math.max(this.past.last, time + 20);
    } catch {
      await sleep(interval);
    }
    this.isRewinding = false;
  }

  frame(seconds) {
    const { present, past } = this;
    if (!present) return;
    if (this.isFollowing) {
      // Under load, a response covers less time than the lag.
      const wanted = Math.max(present.now - lag, present.first) + performance.now() - present.arrived;
      [this.animation, this.time] = [present, Math.max(this.time, Math.min(wanted, present.now + minTransitTime))];
    } else if (past?.first <= this.time && this.time <= past.last) {
      this.animation = past;
      if (this.isPlaying) this.time = past.advance(this.time, seconds * byID("speed").value, 2);
    } else {
      // Until those events arrive, only the cursor moves.
      this.rewind();
      return this.scene && this.draw(this.scene, present.intervals, 0, present.now);
    }
    if (this.isPlaying && this.time > present.now) this.follow();
    this.scene = this.animation.scene(this.time);
    this.draw(this.scene, present.intervals, 0, this.isFollowing ? this.time : present.now);
    showCaption(byID("told"), present.captionAt(this.time), "The members are starting.");
    this.drawButtons();
  }

  drawButtons() {
    const { present, time, chosen } = this;
    this.episode = chosen?.start === time
      ? chosen
      : present.intervals.findLast(({ kind, start }) => kind === "episode" && start <= time);
    byID("open-diagram").disabled = !this.episode;
    set(byID("open-diagram"), {}, `Diagram ${this.episode?.number ?? ""}`);
    // An overloaded machine can't keep up, and the page must not pass off an old state as the present.
    const behind = Math.round((performance.now() - present.asked + present.now - time) / 1000);
    const isCurrent = behind < 4;
    const state = isCurrent ? "Live" : `${behind} s behind`;
    set(byID("now"), { "aria-pressed": this.isFollowing }, this.isFollowing ? state : "Go live");
    byID("now").classList.toggle("is-current", this.isFollowing && isCurrent);
    byID("speed").disabled = this.isFollowing;
    document.body.classList.toggle("is-loaded", Boolean(present.during("load", time)));
  }

  get nextWrite() {
    return `put x ${this.writes + 1}`;
  }

  offers(command) {
    return !["timeout", "disk", "drop"].includes(command);
  }

  act(line) {
    if (line === "replay") return;
    if (/^draw\b/.test(line)) return this.showDiagram(line);
    if (line.startsWith("put x ")) this.writes += 1;
    this.prompt.warn(`› ${line}`, "is-typed is-pending");
    this.follow();
    this.queue = this.queue.then(() => Promise.race([this.post("command", line), sleep(1500)]));
  }

  /** The reply, or nothing if the command failed. */
  async post(path, body) {
    try {
      const response = await request(path, { body });
      const text = await response.text();
      await this.readOutput();
      if (path === "command" || !response.ok) this.prompt.reveal();
      return response.ok ? text : "";
    } catch (error) {
      this.prompt.warn(`“${body}” got no result: ${error.message}`);
      return "";
    }
  }

  complete(line) {
    return this.post("complete", line);
  }

  /** An SVG in an `img` can't run scripts, whatever keys and values it shows. */
  async showDiagram(line) {
    const [dialog, level] = [byID("diagram"), /--lecture|--details/.exec(line)?.[0] ?? ""];
    [this.drawn, dialog.ariaBusy] = [line.replace(level, "").trim(), true];
    this.prompt.collapse();
    dialog.showModal();
    const drawing = (this.drawing = this.post("diagram", line));
    const svg = await drawing;
    if (this.drawing !== drawing) return;
    if (!svg) return dialog.close();
    const url = `data:image/svg+xml;charset=utf-8,${encodeURIComponent(svg)}`;
    const name = line.replace(/^draw *(?=\d+( |$))/, "episode ").replace(/^draw */, "").replace(/\W+/g, "-") ||
      "timeline";
    set(dialog.querySelector("img"), { src: url, alt: `The diagram for “${line}”`, "data-shown": level });
    set(byID("download"), { href: url, download: `${name}.svg` });
    for (const button of dialog.querySelectorAll("[data-level]")) button.ariaPressed = button.dataset.level === level;
    dialog.ariaBusy = false;
  }
}

document.body.classList.add("is-real");
document.title = "Playground: a real etcd cluster";
[byID("kicker").textContent, byID("title").textContent] = [
  "Real cluster",
  "Click a member, a link or an episode",
];
byID("sandbox").hidden = false;

// For the browser's console, and for tests.
window.live = new Live(new Player(new Ring(byID("ring"))));
