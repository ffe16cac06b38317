// CustomStory.js: parses a story that a teacher has written as plain text.
//
// The text consists of paragraphs of "name: value" lines, as in `exampleStory` below. The first paragraph configures
// the cluster, and each of the others is a step. Tutorials/teaching/your-own-story.md documents the format.
//
// The text comes from a URL, so it's untrusted and is never evaluated as code. It can only name the prompt's commands
// and the claims in Claims.js, which are conditions on the cluster's state. When a claim turns out to be false, we tell
// the teacher what the state really was.
//
// READ NEXT  ClusterView.js

import * as claims from "Claims.js";
import { link, maxQuotedLength } from "Links.js";
import { withLeader } from "Setups.js";

/** @import { Call, Packet, Scene, SceneMember } from "Types/Scene.js" */
/** @import { Claim, Story, StoryStep } from "Types/Story.js" */

/** The editor's initial text. */
export const exampleStory = `title: One slow disk, and then two
members: 3

do: slow-disk n3 2000
do: put x 1
until: printed OK
claim: logs n3 x=1 unsaved
say: [n3's disk|n3 disk] is slow, but the client still [gets an OK|reply], because two members are a *quorum*.

ask: Suppose n2's disk slows down too. Does the next write have to wait?
choice: Yes, if waits
choice: No, if printed OK
do: slow-disk n2 2000
do: put x 2
after: 600
until: logs all x=2
claim: waits
inside: n1
say: Now n2 is slow, too. No \`matchIndex\` has reached entry 6, so the client waits.

until: printed OK
say: A write is only as fast as the second-fastest disk.
`;

const headerFields = ["title", "members", "style", "seed"];
const stepFields = ["do", "after", "until", "claim", "inside", "say", "ask", "choice"];
const maxSteps = 30;

/** The limit for "after:", in milliseconds. It has to fit in the time that StoryRunner.js simulates for a step. */
const maxDelay = 8000;

/**
 * Returns a link that opens this text in the story editor.
 * @param {string} text
 */
export function editorLink(text) {
  return link(["editor", ""], ["text", text]);
}

/**
 * Parses a story, or throws an error that tells the teacher what to fix.
 * @param {string} text
 * @returns {Story}
 */
export function parseCustomStory(text) {
  const [header, ...paragraphs] = text.trim().split(/\n\s*\n/);
  const { title = ["Your story"], members = [3], style = ["paper"], seed = [13] } = parseFields(header, headerFields);

  const steps = paragraphs.map(parseStep);
  if (steps.length === 0 || steps.length > maxSteps) {
    throw new Error(`a story needs 1 to ${maxSteps} steps, separated by blank lines`);
  }
  if (steps[0].ask) throw new Error("the first step can't have a question, because there's nothing to show yet");

  steps[0].setup = withLeader({ members: members[0], style: style[0], seed: seed[0] });
  return { name: "own", title: title[0], text, steps };
}

/**
 * Groups the values of a paragraph's "name: value" lines by name.
 * @param {string} paragraph
 * @param {string[]} allowedNames
 */
function parseFields(paragraph, allowedNames) {
  /** @type {Partial<Record<string, string[]>>} */
  const values = {};
  for (const line of paragraph.split("\n")) {
    const [, name, value] = /^\s*(\w+):\s*(.*?)\s*$/.exec(line) ?? [];
    if (!allowedNames.includes(name)) {
      const excerpt = line.slice(0, maxQuotedLength);
      throw new Error(`the line “${excerpt}” must begin with one of “${allowedNames.join(":”, “")}:”`);
    }
    values[name] ??= [];
    values[name].push(value);
  }
  return values;
}

/**
 * Parses a step. Its "until:" lines decide when it ends, and are then checked again along with its "claim:" lines.
 * @param {string} paragraph
 * @returns {StoryStep}
 */
function parseStep(paragraph) {
  const fields = parseFields(paragraph, stepFields);
  const { say, ask, until = [], claim = [], choice: choices = [] } = fields;
  if (!say) throw new Error("each step needs a line that begins with “say:”");

  const delay = Number(fields.after?.[0] ?? 0);
  if (Number.isNaN(delay) || delay < 0 || delay > maxDelay) {
    throw new Error(`“after:” needs a number of milliseconds from 0 to ${maxDelay}`);
  }

  const hasChoices = choices.length > 1;
  if (Boolean(ask) !== hasChoices) throw new Error("a question needs “ask:”, and two or more lines with “choice:”");

  const claimLines = [...until, ...claim];
  return {
    enter: fields.do,
    after: delay,
    until: claims.both(...until.map(parseClaim)),
    claim: claims.both(...claimLines.map(parseClaim)),
    inside: fields.inside?.[0],
    say: say.join(" "),
    ask: ask && { say: ask.join(" "), choices: Object.fromEntries(choices.map(parseChoice)) },
    explain: (scene, hasTimedOut) => explainFailure(claimLines, scene, hasTimedOut),
  };
}

/**
 * @param {string} line
 * @returns {[label: string, isCorrect: Claim]}
 */
function parseChoice(line) {
  const match = /^(.+), if (.+)$/.exec(line);
  if (!match) throw new Error("a choice looks like “choice: Yes, if printed OK”");
  const [, label, claim] = match;
  return [label, parseClaim(claim)];
}

/**
 * Parses a claim's name and arguments, as in `not flies "got it" n2`. Quotes keep several words together.
 * @param {string} line
 */
function parseClaim(line) {
  return buildClaim(line.match(/"[^"]*"|\S+/g) ?? []);
}

/**
 * Looks up the first token among the exports of Claims.js, and passes it the other tokens as arguments.
 * @param {string[]} tokens
 * @returns {Claim}
 */
function buildClaim([name = "", ...argumentTokens]) {
  if (name === "not") return claims.not(buildClaim(argumentTokens));

  // These two are claims already. The others are functions that return one.
  if (name === "quiet" || name === "sameLogs") return claims[name];

  // `both` takes claims as its arguments, which the text can't express. Teachers write several lines instead.
  if (name === "both" || !(name in claims)) throw new Error(`there is no claim “${name.slice(0, maxQuotedLength)}”`);

  /** @type {(...values: (string | number)[]) => Claim} */
  const makeClaim = Reflect.get(claims, name);
  return makeClaim(...argumentTokens.map(parseArgument));
}

/** @param {string} token */
function parseArgument(token) {
  if (/^[\d.]+$/.test(token)) return Number(token);
  return token.replaceAll('"', "").replaceAll("\\n", "\n");
}

// MARK: - Explaining a false claim

/**
 * Names the first claim that's false in the step's final scene, and says what's true instead.
 * @param {string[]} claimLines
 * @param {Scene} scene
 * @param {boolean} hasTimedOut
 */
function explainFailure(claimLines, scene, hasTimedOut) {
  const falseLine = claimLines.find((line) => !parseClaim(line)(scene));
  if (!falseLine) return "it takes more than eight seconds";
  const result = hasTimedOut ? "still false after eight seconds" : "false";
  return `“${falseLine}” is ${result}. Found: ${describeRelevantState(falseLine, scene)}`;
}

/**
 * Describes the part of the scene that a claim tests.
 * @param {string} claimLine
 * @param {Scene} scene
 */
function describeRelevantState(claimLine, { members, packets, calls }) {
  const [claimName, subject] = claimLine.split(/\s+/).filter((word) => word !== "not");
  if (["printed", "succeeded", "failed", "waits", "noAnswer"].includes(claimName)) return describeLatestRequest(calls);
  if (["flies", "carries", "isLost", "quiet"].includes(claimName)) return describePackets(packets);

  const namedMembers = members.filter((member) => member.name === subject);
  const relevantMembers = namedMembers.length > 0 ? namedMembers : members;
  return relevantMembers.map((member) => `${member.name} ${describeMember(member, claimName)}`).join("; ");
}

/** @param {Call[]} calls */
function describeLatestRequest(calls) {
  const call = calls.at(-1);
  if (!call) return "no request";
  const output = call.outputs.at(-1);
  return output ? `“${call.text}” printed “${output.text}”` : `“${call.text}” is waiting`;
}

/** @param {Packet[]} packets */
function describePackets(packets) {
  const labeled = packets.filter(({ label }) => label);
  if (labeled.length === 0) return "no labeled message";
  return labeled.map(({ label, from }) => `“${label}” from ${from || "the client"}`).join(", ");
}

/**
 * @param {SceneMember} member
 * @param {string} claimName
 */
function describeMember(member, claimName) {
  switch (claimName) {
    case "logs":
    case "holds":
    case "logLength":
    case "sameLogs": {
      const log = member.entries.map(({ term, index, label, state }) =>
        `${index}@${term} ${label || "empty"} ${state}`
      );
      return `has ${log.join(", ")}`;
    }
    case "stores": {
      const pairs = member.keys.map(({ key, value }) => `${key}=${value}`);
      return `stores “${pairs.join(" ")}”`;
    }
    case "voted":
      return `has voted for ${member.vote ?? "no member"}`;
    case "revision":
      return `has revision ${member.revision}`;
    default:
      return `is ${member.role} in term ${member.term}`;
  }
}
