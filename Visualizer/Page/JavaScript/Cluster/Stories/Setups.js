// Setups.js: builds the cluster that a story or the sandbox starts with.
//
// Most stories need a cluster that already has a leader, and perhaps some data. A setup gets there by scheduling
// commands before its `start` time, which is the first moment the user sees. Times are in milliseconds.
//
// READ NEXT  BasicStories.js

/** @import { Action, PreparedSetup, Setup } from "Types/Story.js" */

const defaultSetup = { members: 3, seed: 13, style: "paper" };

/** How long to allow for the first election. A pre-vote adds a round trip. */
const electionTime = 700;
const electionTimeWithPreVote = 1000;

/** How long to allow for the commands to finish. */
const commandTime = 700;

/**
 * Returns a setup in which n1 has been elected and `commands` have run.
 * @param {number | Partial<Setup>} settings The number of members, or the settings that differ from the defaults.
 * @param {string[]} commands
 * @returns {PreparedSetup}
 */
export function withLeader(settings, ...commands) {
  const overrides = typeof settings === "number" ? { members: settings } : settings;
  const setup = { ...defaultSetup, ...overrides };
  const electedAt = setup.style === "etcd" ? electionTimeWithPreVote : electionTime;

  // Expiring n1's election timer right away makes it the first candidate, so it wins.
  /** @type {Action[]} */
  const actions = [[0, "timeout n1"]];
  for (const command of commands) actions.push([electedAt, command]);

  const start = commands.length > 0 ? electedAt + commandTime : electedAt;
  return { ...setup, actions, start };
}
