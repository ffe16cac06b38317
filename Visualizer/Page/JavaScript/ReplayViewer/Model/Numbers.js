// Numbers.js: arithmetic that the model and the views share.

/** Recordings count in microseconds, while animations and the timeline use milliseconds. */
export const microsecondsPerMillisecond = 1000;

/**
 * Limits a value to a range. If the range is empty, the result is `min`.
 * @param {number} value
 * @param {number} min
 * @param {number} max
 */
export function clamp(value, min, max) {
  return Math.max(min, Math.min(max, value));
}

/**
 * Sorts `values` in place and returns the middle one (the larger, if there are two), or undefined if there are none.
 * @param {number[]} values
 */
export function median(values) {
  values.sort((left, right) => left - right);
  return values.at(Math.floor(values.length / 2));
}
