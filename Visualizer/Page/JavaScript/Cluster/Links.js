// Links.js: reads and writes the page's URL fragment, which can describe a whole simulated run.
//
//     #sandbox&members=3&seed=1&do=2500:put+x+1&do=4100:kill+n1&at=6000
//
// The first field names a part of the page, and the next ones configure the cluster. Each `do` is an action: a command
// and the time at which it runs, in milliseconds. `at` is the moment to show. The simulator is deterministic, so that's
// enough to reproduce the run on any machine.
//
// Anyone can edit a URL, so the functions that read one throw errors that are meant for the user.
//
// READ NEXT  Simulator.js

/** @import { Action, Run, Setup } from "Types/Story.js" */

/**
 * A field of the fragment. If its value is empty, only the name is written.
 * @typedef {[name: string, value: string | number]} URLField
 */

/** A run's maximum number of actions and its maximum length in milliseconds. Opening a link reruns all of it. */
export const limits = { actions: 200, time: 6 * 3600 * 1000 };

/** How many characters of invalid input an error message repeats. */
export const maxQuotedLength = 40;
export const maxQuotedNumberLength = 20;

/** The fields that control the page's appearance. They carry over from one link to the next. */
export const appearanceFields = ["embed", "theme"];

/** @type {Record<string, string>} */
const defaultSetup = { members: "3", seed: "1", style: "etcd" };

export function currentFields() {
  return new URLSearchParams(location.hash.slice(1));
}

/**
 * Returns a fragment with these fields, followed by the current appearance fields.
 * @param {URLField[]} fields
 */
export function link(...fields) {
  const appearance = [...currentFields()].filter(([name]) => appearanceFields.includes(name));
  return "#" + [...fields, ...appearance].map(encodeField).join("&");
}

/**
 * Percent-encodes a field, but writes spaces as "+" and leaves colons alone so that actions stay readable.
 * @param {URLField} field
 */
function encodeField([name, value]) {
  if (value === "") return name;
  const encoded = encodeURIComponent(value).replaceAll("%20", "+").replaceAll("%3A", ":");
  return `${name}=${encoded}`;
}

/**
 * Returns a fragment that reproduces a run and shows it at `time`.
 * @param {URLField[]} pageFields Select the sandbox or a challenge.
 * @param {Run} run
 * @param {number} time
 */
export function linkOfRun(pageFields, { setup, actions }, time) {
  const fields = [...pageFields];

  // A challenge comes with its own setup, so only a link to the sandbox has to include one.
  const [part] = pageFields[0];
  if (part === "sandbox") {
    for (const [name, value] of Object.entries(setup)) {
      if (name === "seed" || `${value}` !== defaultSetup[name]) fields.push([name, value]);
    }
  }

  for (const action of actions) fields.push(["do", action.join(":")]);
  return link(...fields, ["at", Math.floor(time)]);
}

/**
 * Reads the cluster's configuration. This only checks that each value is one word, and Setup.swift checks the rest.
 * @param {URLSearchParams} fields
 * @param {Partial<Record<keyof Setup, string>>} defaults Take precedence over `defaultSetup`.
 */
export function readSetup(fields, defaults) {
  /** @param {keyof Setup} name */
  function read(name) {
    const value = fields.get(name) ?? defaults[name] ?? defaultSetup[name];
    if (!/^[\w-]{1,30}$/.test(value)) throw new Error(`this URL has an invalid value for “${name}”`);
    return value;
  }

  /** @type {Setup} */
  const setup = { members: read("members"), seed: read("seed"), style: read("style") };
  if (fields.has("without")) setup.without = read("without");
  return setup;
}

/**
 * Reads the actions, sorted by time.
 * @param {URLSearchParams} fields
 */
export function readActions(fields) {
  const actions = fields.getAll("do").map(parseAction);
  if (actions.length > limits.actions) throw new Error(`this URL has more than ${limits.actions} actions`);
  return actions.sort(([leftTime], [rightTime]) => leftTime - rightTime);
}

/**
 * @param {string} text
 * @returns {Action}
 */
function parseAction(text) {
  const match = /^(\d+):(.+)$/.exec(text);
  if (!match) {
    const excerpt = text.slice(0, maxQuotedLength);
    throw new Error(`this URL has the action “${excerpt}”, but an action looks like “2500:put x 1”`);
  }
  const [, time, command] = match;
  return [readTime(time), command];
}

/**
 * Parses a time in milliseconds.
 * @param {string} text
 */
export function readTime(text) {
  if (!/^\d+$/.test(text) || Number(text) > limits.time) {
    throw new Error(`“${text.slice(0, maxQuotedNumberLength)}” in this URL is not a time between zero and six hours`);
  }
  return Number(text);
}
