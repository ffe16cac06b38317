// Simulator.js: the compiled members, on a thread of their own.
//
// A RUN is a setup and a list of actions, each a line of the prompt with its time. The page asks for the animation of a run
// at some time. That animation reaches a few seconds into the future, because a message can only be drawn if its end is
// known:
//
//     0 ------------------- present ------------ end of the animation
//                           copy the memory      make the animation, and put the copy back
//
// The whole state of a WebAssembly program is its memory, so the future leaves no trace, and the next action can change
// it. To go back in time, the run is repeated from its beginning.
//
// READ NEXT  Player.js

import { ChapterFacts } from "ChapterFacts.js";
import { MachineAnimation } from "MachineAnimation.js";
import { WasmTrap } from "Player.js";

export class Simulator {
  waiting = [];

  constructor(base64) {
    [this.base64, this.script] = [base64, URL.createObjectURL(new Blob([`(${serve})()`], { type: "text/javascript" }))];
    this.startWorker();
  }

  startWorker() {
    this.worker = new Worker(this.script);
    this.worker.onmessage = ({ data }) => this.waiting.shift().resolve(data);
    this.worker.postMessage({ base64: this.base64 });
  }

  /**
   * Repeating a run of hours takes many seconds, and a reader who has left it should not wait. No open request gets a
   * reply.
   */
  abandonLongRun() {
    if (!this.waiting.some(({ isLong }) => isLong)) return;
    this.worker.onmessage = null;
    this.worker.terminate();
    this.waiting = [];
    this.startWorker();
  }

  async send(message) {
    this.worker.postMessage(message);
    const { reply, mistake, trap, stack, bytes } = await new Promise((resolve) =>
      this.waiting.push({ resolve, isLong: message.present > 600_000 })
    );
    if (trap) throw new WasmTrap(trap, { cause: stack });
    if (mistake) throw new Error(mistake);
    this.bytes = bytes;
    return reply;
  }

  /** One request of Entrance.swift, to a new instance. */
  ask(request) {
    return this.send({ request });
  }

  /** Runs until `ahead` milliseconds after `time`, and then asks Entrance.swift a question. */
  askAt({ setup, actions }, time, ahead, question) {
    const words = `${setup.members} ${setup.seed} ${setup.style} ${setup.without ?? ""}`;
    return this.send({ setup: words, actions, present: Math.floor(time), end: Math.floor(time) + ahead, question });
  }

  async animation(run, time, ahead = 4000) {
    const data = JSON.parse(await this.askAt(run, time, ahead, "animation"));
    return Object.assign(new MachineAnimation(new ChapterFacts(data.replay[1]), data), { replay: data.replay });
  }
}

/** The program of the worker. It becomes text, so it must not use anything outside itself. */
function serve() {
  let [compiled, exports, current, copy] = [null, null, null, new Uint8Array()];
  let [input, position, output, length] = [null, 0, new Uint8Array(1 << 20), 0];
  const written = () => new TextDecoder().decode(output.subarray(0, length));
  const page = {
    read: () => input[position++] ?? -1,
    write: (byte) => {
      if (length === output.length) output = grown(output, 2 * length);
      output[length++] = byte;
    },
  };

  function grown(bytes, size) {
    const larger = new Uint8Array(size);
    larger.set(bytes);
    return larger;
  }

  function ask(request) {
    [input, position, length] = [new TextEncoder().encode(request), 0, 0];
    exports.reply();
    return written();
  }

  async function restart() {
    [current, { exports }] = [null, await WebAssembly.instantiate(await compiled, { page })];
  }

  function perform(actions, until) {
    for (const [time, line] of actions) {
      ask(`run ${time}`);
      ask(`do ${line}`);
    }
    ask(`run ${until}`);
  }

  /** Whether the program can reach the wanted present without going back. */
  function leadsTo(setup, past, present) {
    if (current?.setup !== setup || current.time > present) return false;
    const isNew = ([time], number) => number < current.past.length || time >= current.time;
    return JSON.stringify(past.slice(0, current.past.length)) === JSON.stringify(current.past) && past.every(isNew);
  }

  async function animation({ setup, actions, present, end, question }) {
    const past = actions.filter(([time]) => time <= present);
    if (!leadsTo(setup, past, present)) {
      await restart();
      const mistake = ask(`start ${setup}`);
      if (mistake) return { mistake };
    }
    perform(past.slice(current?.past.length ?? 0), present);
    current = { setup, past, time: present };
    const used = exports.usedBytes();
    if (copy.length < used) copy = new Uint8Array(used + (8 << 20));
    copy.set(new Uint8Array(exports.memory.buffer, 0, used));
    perform(actions.slice(past.length).filter(([time]) => time <= end), end);
    const reply = ask(question);
    new Uint8Array(exports.memory.buffer).set(copy.subarray(0, used));
    return { reply, bytes: exports.memory.buffer.byteLength };
  }

  async function handle(message) {
    try {
      if (message.request) await restart();
      postMessage(message.request ? { reply: ask(message.request) } : await animation(message));
    } catch (error) {
      current = null;
      postMessage({ trap: `${written().slice(0, 300)} ${error.message}`.trim(), stack: error.stack });
    }
  }

  /** The first picture waits for this, so the program is compiled while it is unpacked. */
  async function compile(base64) {
    const text = atob(base64);
    const bytes = new Uint8Array(text.length);
    for (let place = 0; place < bytes.length; place++) bytes[place] = text.charCodeAt(place);
    const stream = new Response(bytes).body.pipeThrough(new DecompressionStream("gzip"));
    return await WebAssembly.compileStreaming(
      new Response(stream, { headers: { "content-type": "application/wasm" } }),
    );
  }

  let queue = Promise.resolve();
  onmessage = ({ data }) => {
    if (data.base64) compiled = compile(data.base64);
    else queue = queue.then(() => handle(data));
  };
}
