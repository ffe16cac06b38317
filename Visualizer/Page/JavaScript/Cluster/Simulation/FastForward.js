// FastForward.js: speeds up the sandbox while the user is waiting for something and nothing is happening.
//
// Idle time plays several times slower than real time, so that the user can act before a timer or a lease runs out. But
// at that speed, a write without a quorum would take 23 s to time out, with only heartbeats to look at. So we find the
// quiet stretch around the time on screen, and play it just fast enough to fit into a couple of seconds:
//
//     waiting for       |------------------ a put that will time out -------------------|
//     messages          ==  ==                               ==  ==
//     quiet stretches         |------------------------------|     |--------------------|
//
// Only a pending command or election counts as waiting. The messages themselves keep their pace (ClusterAnimation.js),
// and a caption still gets its reading time (CaptionPacer.js). Times are simulated milliseconds.
//
// READ NEXT  Prompt.js

/** @import { MachineAnimation } from "MachineAnimation.js" */
/** @import { SceneMember } from "Types/Scene.js" */

/** @typedef {{ start: number, end: number }} Interval */

/** A quiet stretch that's longer than this is sped up in proportion, so that it takes about 1.8 s to play. */
const longestStretchAtNormalSpeed = 400;

/**
 * Returns how much faster than usual idle time should pass at `time`. That's 1 if the user isn't waiting for anything.
 * @param {MachineAnimation} animation
 * @param {number} time
 */
export function waitingSpeedup(animation, time) {
  const waits = [...pendingCommands(animation, time), ...pendingElection(animation, time)];
  const quiet = quietIntervalAround(animation, time);
  const lengths = waits.map(({ start, end }) => Math.min(end, quiet.end) - Math.max(start, quiet.start));
  return Math.max(longestStretchAtNormalSpeed, ...lengths) / longestStretchAtNormalSpeed;
}

/**
 * Returns the lifetime of each command that's still waiting for its result.
 * @param {MachineAnimation} animation
 * @param {number} time
 * @returns {Interval[]}
 */
function pendingCommands({ sandbox }, time) {
  const waits = sandbox.commands.map((command) => ({ start: command.time, end: command.pendingUntil }));
  return waits.filter(({ start, end }) => start <= time && time < end);
}

/**
 * If the cluster needs a new leader, returns the lifetime of each election timer that's going to expire.
 * @param {MachineAnimation} animation
 * @param {number} time
 * @returns {Interval[]}
 */
function pendingElection(animation, time) {
  const voters = animation.scene(time).members.filter(({ role }) => role !== "learner");

  /** @param {SceneMember} member */
  const expiringTimer = ({ countdown }) => countdown && animation.runsOut(countdown) ? countdown : undefined;

  // An isolated follower times out over and over, but nobody is waiting for that as long as a majority still follows
  // the leader.
  const hasWorkingLeader = voters.filter(({ role }) => role === "leader").some((leader) => {
    const followers = voters.filter(({ role, term }) => role === "follower" && term === leader.term);
    const supporterCount = 1 + followers.filter((follower) => !expiringTimer(follower)).length;
    return supporterCount > voters.length / 2;
  });
  if (hasWorkingLeader) return [];

  const timers = voters.flatMap((member) => expiringTimer(member) ?? []);
  return timers.map(({ startEvent, endEvent }) => ({
    start: animation.timeOf(startEvent),
    end: animation.timeOf(endEvent),
  }));
}

/**
 * Returns the interval around `time` in which no notable message leaves or arrives, and an open disk doesn't change.
 * @param {MachineAnimation} animation
 * @param {number} time
 * @returns {Interval}
 */
function quietIntervalAround({ notablePackets, sandbox }, time) {
  const packetTimes = notablePackets.flatMap(({ start, end }) => [start, end]);
  const diskTimes = sandbox.diskFrames.map((frame) => frame.time);

  const quiet = { start: -Infinity, end: Infinity };
  for (const eventTime of [...packetTimes, ...diskTimes]) {
    if (eventTime <= time) quiet.start = Math.max(quiet.start, eventTime);
    else quiet.end = Math.min(quiet.end, eventTime);
  }
  return quiet;
}
