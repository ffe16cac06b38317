// Setups.js: the clusters with which stories begin.
//
// READ NEXT  BasicStories.js

/**
 * A cluster that n1 leads, and in which these lines were entered earlier. `settings` is the number of members, or part
 * of a setup.
 */
export function withLeader(settings, ...lines) {
  const setup = {
    members: 3,
    seed: 13,
    style: "paper",
    ...(typeof settings === "number" ? { members: settings } : settings),
  };
  // A pre-vote needs one more round trip.
  const elected = setup.style === "etcd" ? 1000 : 700;
  return {
    ...setup,
    actions: [[0, "timeout n1"], ...lines.map((line) => [elected, line])],
    start: elected + (lines.length > 0 ? 700 : 0),
  };
}
