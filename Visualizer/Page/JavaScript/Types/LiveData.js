// LiveData.js: the types of the JSON that LivePage.swift serves.

/** @import { Flag, ReplayData } from "Types/ReplayData.js" */

/**
 * The response to /data. Times are milliseconds since the first event.
 * @typedef {object} LiveData
 * @property {ReplayData} replay
 * @property {number} now
 * @property {number} windowStart The start of the interval for which `replay` has every event.
 * @property {number} windowEnd The end of that interval.
 * @property {number} deletedUntil Trace files from before this time have been deleted.
 */

/**
 * The response to /output: the commands that were typed, and what they printed.
 * @typedef {{ rows: { text: string, isTyped: Flag, isError: Flag, isTable: Flag }[] }} LiveOutput
 */

export {};
