// Live.js: the page that `playground --page` serves. It looks like the sandbox, but its members are real processes.
//
// We can't slow a real cluster down or look into its future, so the page has two modes:
//
//     following   It polls LivePage.swift for the newest events, and plays them at real speed, slightly behind.
//     rewound     After a click on the timeline, it fetches the events around that time and plays them in slow motion.
//
// The cluster keeps running either way, and a command always acts on the present. The timeline numbers its episodes,
// such as an election or a request, and the Diagram button draws the one at the cursor.
//
// Times are in milliseconds, unless a name says otherwise.
//
// READ NEXT  LiveAnimation.js

import { ClusterView } from "ClusterView.js";
import { DiagramDialog } from "DiagramDialog.js";
import { asInstance, byID, required, set } from "Elements.js";
import { LiveAnimation, minTransitTime } from "LiveAnimation.js";
import { OverlayPrompt } from "OverlayPrompt.js";
import { Player } from "Player.js";
import { Ring, showCaption } from "Ring.js";

/** @import { LiveData, LiveOutput } from "Types/LiveData.js" */
/** @import { TimelineItem } from "Types/ReplayData.js" */

const pollInterval = 400;
/** The longest that we back off after a slow poll. */
const maxPollDelay = 2000;
/** How far we play behind the cluster. It's longer than the poll interval, so we don't run out of events. */
const playbackLag = 700;
/** Once the page is this far behind, it shows the delay instead of "Live". */
const staleSeconds = 4;

/**
 * When rewinding, we fetch from this much earlier, to include the messages that are still in flight. Under load, that
 * many events would fill the response before it reached the time we want.
 */
const lookback = 500;
const lookbackUnderLoad = 10;
/** Each fetch lets rewound playback advance at least this far, even if the response covers less. */
const minRewindWindow = 20;
/** How much faster than usual idle time passes while rewound. */
const rewindSpeedup = 2;
/** How far an arrow key moves the timeline. */
const arrowKeyStep = 500;

/** How long a command that hangs can hold up the next one. */
const maxCommandWait = 1500;
/** The HTTP status for a command that the playground received, but that failed. */
const commandFailedStatus = 409;
const simulatorOnlyCommands = ["timeout", "disk", "drop"];

/** The secret from the page's URL, which authorizes our requests. */
const token = encodeURIComponent(new URLSearchParams(location.search).get("token") ?? "");

/** @extends {ClusterView<LiveAnimation>} */
class Live extends ClusterView {
  /** @type {OverlayPrompt} */
  prompt = new OverlayPrompt(this);
  diagramButton = asInstance(byID("open-diagram"), HTMLButtonElement);
  diagramDialog = new DiagramDialog((command) => {
    this.prompt.collapse();
    return this.post("diagram", command);
  });

  isFollowing = true;
  /**
   * The newest events, or null until the first poll succeeds.
   * @type {LiveAnimation | null}
   */
  present = null;
  /** When we requested `present`, on the browser's clock. */
  polledAt = 0;
  /**
   * The events around the time that the user last rewound to.
   * @type {LiveAnimation | null}
   */
  past = null;
  isFetchingPast = false;

  /**
   * The episode that the Diagram button draws.
   * @type {TimelineItem | undefined}
   */
  episode;
  /**
   * The episode that the user clicked, which takes precedence over others that start at the same time.
   * @type {TimelineItem | undefined}
   */
  clickedEpisode;

  /** How many times this page has written the key x. */
  writeCount = 0;
  /**
   * Resolves when the next command may be sent, which keeps commands in order.
   * @type {Promise<unknown>}
   */
  commandQueue = Promise.resolve();

  /** @param {Player} player */
  constructor(player) {
    super(player, arrowKeyStep);
    player.ring.choose = (selection, node) => this.choose(selection, node);
    player.onFrame = (seconds) => this.frame(seconds);
    player.codePane.onToggle = () => {
      // The playground only sends code while the pane is open, so what we've fetched so far has none.
      this.past = null;
    };
    byID("go-live").addEventListener("click", () => this.follow());
    this.diagramButton.addEventListener("click", () => {
      if (this.episode) this.diagramDialog.show(`draw ${this.episode.number}`);
    });
    this.follow();
    this.poll();
  }

  // MARK: - Fetching events

  get codeQuery() {
    return this.player.codePane.isOpen ? "&code=1" : "";
  }

  /** Fetches the newest events and output, and schedules the next poll. */
  async poll() {
    const startedAt = performance.now();
    const banner = byID("problem");
    try {
      const animation = await fetchAnimation(this.codeQuery);
      animation.adaptToRealSpeed();
      this.present = animation;
      this.polledAt = startedAt;
      await this.refreshOutput();
      this.player.state = "ready";
      banner.hidden = true;
    } catch (error) {
      const { message } = asInstance(error, Error);
      banner.textContent = `The playground isn't responding, so this is its last known state. ${message}`;
      this.player.state = "failed";
      banner.hidden = false;
    }

    // A slow poll suggests a busy machine. Pause for as long as it took, up to a limit, to let the members run.
    const duration = performance.now() - startedAt;
    const backoff = Math.min(duration, maxPollDelay);
    setTimeout(() => this.poll(), Math.max(pollInterval - duration, backoff));
  }

  async refreshOutput() {
    const response = await request("output");
    /** @type {LiveOutput} */
    const { rows } = await response.json();
    this.prompt.draw(rows);
  }

  /**
   * Fetches the events around a time.
   * @param {number} time
   */
  animationAt(time, extraQuery = "") {
    const margin = this.present?.isUnderLoad(time) ? lookbackUnderLoad : lookback;
    const start = Math.max(0, Math.floor(time - margin));
    return fetchAnimation(`&at=${start}${this.codeQuery}${extraQuery}`);
  }

  /** Loads `past` for the time on screen, unless a request is already in progress. */
  async fetchPast() {
    if (this.isFetchingPast) return;
    this.isFetchingPast = true;
    const { time } = this;
    try {
      this.past = await this.animationAt(time);
      this.past.windowEnd = Math.max(this.past.windowEnd, time + minRewindWindow);
    } catch {
      // A later frame will try again, and `poll` tells the user if the playground is down.
      await sleep(pollInterval);
    }
    this.isFetchingPast = false;
  }

  /**
   * Opens the replay at the time on screen, or at the latest episode if we're following the cluster.
   * @override
   */
  showDetails() {
    const time = this.isFollowing && this.episode ? this.episode.start : this.time;
    this.animationAt(time, "&details=1").then(
      (animation) => this.player.showDetails(animation, time),
      (error) => this.prompt.showNotice(asInstance(error, Error).message),
    );
  }

  // MARK: - Playback

  /** Returns to the present, and keeps up with it. */
  follow() {
    this.isFollowing = true;
    this.clickedEpisode = undefined;
    this.play(true);
  }

  /**
   * @override
   * @param {boolean} isPlaying
   */
  play(isPlaying) {
    if (!isPlaying) this.isFollowing = false;
    super.play(isPlaying);
  }

  /**
   * Pauses at a time in the past. Dragging to the end of the timeline goes back to following the cluster.
   * @override
   * @param {number} time
   * @param {TimelineItem} [episode]
   */
  seek(time, episode) {
    const { now } = required(this.present);
    this.time = Math.min(time, now);
    this.clickedEpisode = episode;
    this.play(false);
    if (time >= now && !episode) this.follow();
  }

  /**
   * Advances playback and redraws.
   * @param {number} seconds The time since the previous frame.
   */
  frame(seconds) {
    const { present, past } = this;
    if (!present) return;

    if (this.isFollowing) {
      this.animation = present;
      this.time = Math.max(this.time, followingTime(present));
    } else if (past && past.windowStart <= this.time && this.time <= past.windowEnd) {
      this.animation = past;
      if (this.isPlaying) this.time = past.advance(this.time, seconds * this.speed, rewindSpeedup);
    } else {
      // We don't have the events for this time. Until they arrive, keep the old scene and only move the cursor.
      this.fetchPast();
      if (this.scene) this.draw(this.scene, present.intervals, 0, present.now);
      return;
    }
    if (this.isPlaying && this.time > present.now) this.follow();

    this.scene = this.animation.scene(this.time);
    this.draw(this.scene, present.intervals, 0, this.isFollowing ? this.time : present.now);
    showCaption(byID("event-caption"), present.captionAt(this.time), "The members are starting.");
    this.player.showCode(this.animation, this.time, { isLive: this.isFollowing });
    this.updateControls(present);
  }

  /** @param {LiveAnimation} present */
  updateControls(present) {
    const { time, clickedEpisode, isFollowing } = this;
    this.episode = clickedEpisode?.start === time
      ? clickedEpisode
      : present.intervals.findLast(({ kind, start }) => kind === "episode" && start <= time);
    this.diagramButton.disabled = !this.episode;
    set(this.diagramButton, {}, `Diagram ${this.episode?.number ?? ""}`);

    // An overloaded machine can't keep up, and the page must not pass off an old state as the present.
    const estimatedClusterTime = performance.now() - this.polledAt + present.now;
    const secondsBehind = Math.round((estimatedClusterTime - time) / 1000);
    const isCurrent = secondsBehind < staleSeconds;
    const status = isCurrent ? "Live" : `${secondsBehind} s behind`;
    set(byID("go-live"), { "aria-pressed": isFollowing }, isFollowing ? status : "Go live");
    byID("go-live").classList.toggle("is-current", isFollowing && isCurrent);

    this.speedSelector.disabled = isFollowing;
    document.body.classList.toggle("is-under-load", present.isUnderLoad(time));
  }

  // MARK: - Commands

  /** @override */
  get nextWrite() {
    return `put x ${this.writeCount + 1}`;
  }

  /**
   * @override
   * @param {string} commandName
   */
  offers(commandName) {
    return !simulatorOnlyCommands.includes(commandName);
  }

  /**
   * @override
   * @param {string} command
   */
  act(command) {
    // Two commands open a dialog instead of acting on the cluster. The prompt itself opens the one for `replay`.
    if (command === "replay") return;
    if (/^draw\b/.test(command)) {
      this.diagramDialog.show(command);
      return;
    }

    if (command.startsWith("put x ")) this.writeCount += 1;
    this.prompt.showNotice(`› ${command}`, "is-typed is-pending");
    this.follow();
    const send = () => Promise.race([this.post("command", command), sleep(maxCommandWait)]);
    this.commandQueue = this.commandQueue.then(send);
  }

  /**
   * @override
   * @param {string} prefix
   */
  complete(prefix) {
    return this.post("complete", prefix);
  }

  /**
   * Sends a command line to the playground, and returns the response. On failure, it shows the error at the prompt and
   * returns an empty string.
   * @param {"command" | "complete" | "diagram"} path
   * @param {string} body
   */
  async post(path, body) {
    try {
      const response = await request(path, { body });
      const text = await response.text();
      await this.refreshOutput();
      if (path === "command" || !response.ok) this.prompt.revealLatest();
      return response.ok ? text : "";
    } catch (error) {
      this.prompt.showNotice(`“${body}” got no result: ${asInstance(error, Error).message}`);
      return "";
    }
  }
}

/**
 * Returns the time to show while following the cluster. It advances with the browser's clock, and stops shortly after
 * the time of the latest response if the next one is late.
 * @param {LiveAnimation} present
 */
function followingTime({ now, windowStart, receivedAt }) {
  // Under load, a response covers less time than the lag, so we have to start later.
  const start = Math.max(now - playbackLag, windowStart);
  return Math.min(start + performance.now() - receivedAt, now + minTransitTime);
}

/**
 * Sends an HTTP request to the playground. The URL is relative, so it works through any forwarded port. Throws on an
 * error status, except that of a failed command.
 * @param {string} path
 * @param {{ body?: string, query?: string }} options
 */
async function request(path, { body, query = "" } = {}) {
  const method = body === undefined ? "GET" : "POST";
  const response = await fetch(`${path}?token=${token}${query}`, { method, body });
  if (!response.ok && response.status !== commandFailedStatus) throw new Error(await response.text());
  return response;
}

async function fetchAnimation(query = "") {
  const response = await request("data", { query });
  /** @type {LiveData} */
  const data = await response.json();
  return new LiveAnimation(data);
}

/** @param {number} milliseconds */
function sleep(milliseconds) {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}

// The markup is shared with the simulated cluster (Cluster.html), so adapt it before starting.
document.body.classList.add("is-live");
document.title = "Playground: a real etcd cluster";
byID("title-prefix").textContent = "Real cluster";
byID("title").textContent = "Click a member, a link or an episode";
byID("sandbox").hidden = false;
const live = new Live(new Player(new Ring(byID("ring"))));

// For the browser's console, and for tests.
Object.assign(window, { live });
