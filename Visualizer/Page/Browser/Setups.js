// Setups.js: the clusters with which stories begin.
//
// READ NEXT  BasicStories.js

/** A cluster that n1 leads, and in which these lines were entered earlier. */
export function led(members, ...lines) {
  const actions = [[0, "timeout n1"], ...lines.map((line) => [700, line])];
  return { members, seed: 13, style: "paper", actions, start: lines.length > 0 ? 1400 : 700 };
}
