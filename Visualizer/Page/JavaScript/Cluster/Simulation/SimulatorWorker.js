// SimulatorWorker.js: the web worker that runs the simulated cluster's WebAssembly module for Simulator.js.
//
// To draw messages in flight, the page needs to know the next few seconds. But the user can type a command at any
// moment, which changes that future. So we simulate ahead and then undo it. That's easy, because between calls the
// module's entire state is in its memory:
//
//     0 ------------------- present ------------------- end
//                           save the memory             answer the query, then restore the memory
//
// The next request usually continues from the same present. To go back in time, we replay the run from the start.
//
// The module takes text commands such as `run 1500` (Entrance.swift). It reads each command and writes its reply one
// byte at a time, through two functions that we provide.
//
// READ NEXT  Player.js

/** @import { Action } from "Types/Story.js" */

/**
 * Asks the worker to simulate a run until `end`, and pass `query` to the module. Times are in milliseconds.
 * @typedef {{ setup: string, actions: Action[], present: number, end: number, query: string }} RunRequest
 */

/** @typedef {RunRequest | { query: string }} WorkerRequest */

/**
 * The module's reply and memory size, its reason for rejecting the setup, or a description of its crash.
 * @typedef {{ reply: string, bytes?: number } | { setupError: string } | { trap: string, stack?: string }}
 *   WorkerResponse
 */

/** @typedef {{ memory: WebAssembly.Memory, reply: () => void, usedBytes: () => number }} ModuleExports */

/**
 * The worker's whole program. The page is a single file, so the worker's script is made from this function's source
 * text. That's why everything is nested inside it: it can't refer to anything outside.
 */
export function serve() {
  const mebibyte = 1 << 20;
  /** Spare room in `savedMemory`, so it isn't reallocated each time the heap grows. */
  const headroomBytes = 8 * mebibyte;
  /** How many characters of the module's output to include when reporting a crash. */
  const maxCrashOutput = 300;
  const endOfInput = -1;

  /** @type {Promise<WebAssembly.Module>} */
  let compiledModule;
  /** @type {ModuleExports} */
  let wasm;
  /**
   * What the instance has simulated so far, or null if it has no run that could be continued.
   * @type {{ setup: string, actions: Action[], time: number } | null}
   */
  let progress = null;
  let savedMemory = new Uint8Array();

  let input = new Uint8Array();
  let inputOffset = 0;
  let output = new Uint8Array(mebibyte);
  let outputLength = 0;

  function readByte() {
    return input[inputOffset++] ?? endOfInput;
  }

  /** @param {number} byte */
  function writeByte(byte) {
    if (outputLength === output.length) {
      const larger = new Uint8Array(2 * outputLength);
      larger.set(output);
      output = larger;
    }
    output[outputLength++] = byte;
  }

  function outputText() {
    return new TextDecoder().decode(output.subarray(0, outputLength));
  }

  /**
   * Passes one command to the module, and returns its reply.
   * @param {string} command
   */
  function callModule(command) {
    input = new TextEncoder().encode(command);
    inputOffset = 0;
    outputLength = 0;
    wasm.reply();
    return outputText();
  }

  async function createInstance() {
    const imports = { page: { read: readByte, write: writeByte } };
    const instance = await WebAssembly.instantiate(await compiledModule, imports);
    wasm = /** @type {ModuleExports} */ (instance.exports);
    progress = null;
  }

  /**
   * Advances the simulation to `endTime`, and performs each action when it's due.
   * @param {Action[]} actions
   * @param {number} endTime
   */
  function simulate(actions, endTime) {
    for (const [time, command] of actions) {
      callModule(`run ${time}`);
      callModule(`do ${command}`);
    }
    callModule(`run ${endTime}`);
  }

  /**
   * Returns whether the instance can reach the requested state by only moving forward.
   * @param {string} setup
   * @param {Action[]} pastActions
   * @param {number} present
   */
  function canContinue(setup, pastActions, present) {
    if (progress?.setup !== setup || progress.time > present) return false;

    const { actions: performed, time: simulatedUntil } = progress;
    const hasSameHistory = JSON.stringify(pastActions.slice(0, performed.length)) === JSON.stringify(performed);
    return hasSameHistory && pastActions.slice(performed.length).every(([time]) => time >= simulatedUntil);
  }

  /**
   * @param {RunRequest} request
   * @returns {Promise<WorkerResponse>}
   */
  async function queryRun({ setup, actions, present, end, query }) {
    // Bring the simulation to the present, starting over if necessary.
    const pastActions = actions.filter(([time]) => time <= present);
    if (!canContinue(setup, pastActions, present)) {
      await createInstance();
      const setupError = callModule(`start ${setup}`);
      if (setupError) return { setupError };
    }
    simulate(pastActions.slice(progress?.actions.length ?? 0), present);
    progress = { setup, actions: pastActions, time: present };

    // Save the state, and look ahead.
    const usedBytes = wasm.usedBytes();
    if (savedMemory.length < usedBytes) savedMemory = new Uint8Array(usedBytes + headroomBytes);
    savedMemory.set(new Uint8Array(wasm.memory.buffer, 0, usedBytes));
    const futureActions = actions.slice(pastActions.length).filter(([time]) => time <= end);
    simulate(futureActions, end);
    const reply = callModule(query);

    // Return to the present. This needs a new view of the memory, which gets a new buffer whenever it grows.
    new Uint8Array(wasm.memory.buffer).set(savedMemory.subarray(0, usedBytes));
    return { reply, bytes: wasm.memory.buffer.byteLength };
  }

  /**
   * Posts exactly one response, even if the module crashes.
   * @param {WorkerRequest} request
   */
  async function respond(request) {
    try {
      if ("setup" in request) {
        postMessage(await queryRun(request));
      } else {
        await createInstance();
        postMessage({ reply: callModule(request.query) });
      }
    } catch (error) {
      progress = null;
      const { message, stack } = /** @type {Error} */ (error);
      postMessage({ trap: `${outputText().slice(0, maxCrashOutput)} ${message}`.trim(), stack });
    }
  }

  /**
   * Compiles the module while it's still being decompressed, since the page can't draw a cluster until this is done.
   * @param {string} base64
   */
  async function compile(base64) {
    const binary = atob(base64);
    const gzipped = new Uint8Array(binary.length);
    for (let offset = 0; offset < gzipped.length; offset++) gzipped[offset] = binary.charCodeAt(offset);

    const stream = new Response(gzipped).body?.pipeThrough(new DecompressionStream("gzip"));
    const response = new Response(stream, { headers: { "content-type": "application/wasm" } });
    return await WebAssembly.compileStreaming(response);
  }

  // The first message has the module. The others are requests, which share an instance and so must run one at a time.
  let queue = Promise.resolve();
  onmessage = (/** @type {MessageEvent<{ base64: string } | WorkerRequest>} */ { data }) => {
    if ("base64" in data) compiledModule = compile(data.base64);
    else queue = queue.then(() => respond(data));
  };
}
