// Simulator.js: the page's interface to the simulated cluster.
//
// The members are real server code, compiled to WebAssembly. They run in a web worker (SimulatorWorker.js), so a long
// simulation doesn't freeze the page. This class starts that worker and wraps its messages in promises.
//
// Callers don't have to track the simulation's state. They pass a whole run, which is a cluster's setup and a list of
// timestamped commands, and the time they want to see. The simulation is deterministic, so that's enough.
//
// READ NEXT  SimulatorWorker.js

import { ChapterRows } from "ChapterRows.js";
import { required } from "Elements.js";
import { MachineAnimation } from "MachineAnimation.js";
import { WasmTrap } from "Player.js";
import { serve } from "SimulatorWorker.js";

/** @import { WorkerRequest, WorkerResponse } from "SimulatorWorker.js" */
/** @import { SandboxData } from "Types/SandboxData.js" */
/** @import { Run } from "Types/Story.js" */

/** How far an animation extends past the requested time by default, in milliseconds. */
const defaultLookahead = 4000;
/** Beyond this many simulated milliseconds, we'd rather restart the worker than wait for a run that nobody needs. */
const longRunTime = 600_000;

export class Simulator {
  /** The WebAssembly module, gzipped and in Base64. */
  base64;
  scriptURL = URL.createObjectURL(new Blob([`(${serve})()`], { type: "text/javascript" }));
  /** @type {Worker} */
  worker;
  /**
   * The requests in progress, oldest first. The worker responds in the same order.
   * @type {{ resolve: (response: WorkerResponse) => void, isLong: boolean }[]}
   */
  waiting = [];
  /**
   * The size of the module's memory after the latest run. A test checks that it doesn't keep growing.
   * @type {number | undefined}
   */
  bytes;

  /** @param {string} base64 */
  constructor(base64) {
    this.base64 = base64;
    this.worker = this.startWorker();
  }

  startWorker() {
    const worker = new Worker(this.scriptURL);
    worker.onmessage = ({ data }) => required(this.waiting.shift()).resolve(data);
    worker.postMessage({ base64: this.base64 });
    return worker;
  }

  /**
   * Replaces the worker if it's busy with a long run. Simulating hours takes many seconds, and a user who has moved on
   * shouldn't have to wait for that. The promises of all requests in progress then never settle.
   */
  abandonLongRun() {
    if (!this.waiting.some(({ isLong }) => isLong)) return;
    this.worker.onmessage = null;
    this.worker.terminate();
    this.waiting = [];
    this.worker = this.startWorker();
  }

  /**
   * Sends a request to the worker, and returns the module's reply. Throws if the module crashes or rejects the setup.
   * @param {WorkerRequest} request
   */
  async send(request) {
    this.worker.postMessage(request);
    const isLong = "present" in request && request.present > longRunTime;
    /** @type {WorkerResponse} */
    const response = await new Promise((resolve) => this.waiting.push({ resolve, isLong }));

    if ("trap" in response) throw new WasmTrap(response.trap, { cause: response.stack });
    if ("setupError" in response) throw new Error(response.setupError);
    this.bytes = response.bytes;
    return response.reply;
  }

  /**
   * Sends a query to a fresh instance of the module. Tests use this to compare it with the native build.
   * @param {string} query
   */
  ask(query) {
    return this.send({ query });
  }

  /**
   * Simulates a run until `lookahead` milliseconds after `time`, and then sends a query to the module.
   * @param {Run} run
   * @param {number} time
   * @param {number} lookahead
   * @param {string} query
   */
  askAt({ setup, actions }, time, lookahead, query) {
    const setupArguments = `${setup.members} ${setup.seed} ${setup.style} ${setup.without ?? ""}`;
    const present = Math.floor(time);
    return this.send({ setup: setupArguments, actions, present, end: present + lookahead, query });
  }

  /**
   * Returns a run's animation around `time`. It extends into the future, because we can only draw a message in flight
   * if we know when it will arrive.
   * @param {Run} run
   * @param {number} time
   */
  async animation(run, time, lookahead = defaultLookahead) {
    /** @type {SandboxData} */
    const data = JSON.parse(await this.askAt(run, time, lookahead, "animation"));
    const [, chapter] = data.replay;
    return new MachineAnimation(new ChapterRows(chapter), data);
  }
}
