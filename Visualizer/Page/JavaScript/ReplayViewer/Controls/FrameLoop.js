// FrameLoop.js: calls a function on every animation frame while a replay is playing.

/** Browsers send no frames to a background tab. This limit keeps playback from leaping ahead when they resume. */
const maxFrameSeconds = 0.1;

export class FrameLoop {
  /** The ID of the pending animation frame request. */
  #request = 0;

  /**
   * Starts or restarts the loop.
   * @param {(seconds: number) => void} onFrame Receives the time since the previous frame. It may call `stop`.
   */
  start(onFrame) {
    this.stop();
    /** @type {number | undefined} */
    let previousTime;
    /** @param {number} time */
    const runFrame = (time) => {
      const seconds = (time - (previousTime ?? time)) / 1000;
      previousTime = time;
      this.#request = requestAnimationFrame(runFrame);
      onFrame(Math.min(maxFrameSeconds, seconds));
    };
    this.#request = requestAnimationFrame(runFrame);
  }

  stop() {
    cancelAnimationFrame(this.#request);
  }
}
