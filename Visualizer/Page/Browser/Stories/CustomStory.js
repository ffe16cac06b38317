// CustomStory.js: reads a story that a teacher has typed. Tutorials/teaching/your-own-story.md describes its form.
//
// The text comes from an address, so it is never executed. It can only name commands of the prompt and functions of
// Claims.js.
//
// READ NEXT  ClusterView.js

import * as claims from "Claims.js";
import { withLeader } from "Setups.js";

export const example = `title: One slow disk, and then two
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

/** The first paragraph describes the cluster, and each further one is a step. */
export function parseCustomStory(text) {
  const [head = "", ...paragraphs] = text.trim().split(/\n\s*\n/);
  const { title = ["Your story"], members = [3], style = ["paper"], seed = [13] } = fields(head, [
    "title",
    "members",
    "style",
    "seed",
  ]);
  const steps = paragraphs.map((paragraph) =>
    step(fields(paragraph, ["do", "after", "until", "claim", "inside", "say", "ask", "choice"]))
  );
  if (steps.length === 0 || steps.length > 30) throw new Error("a story needs 1 to 30 steps, separated by blank lines");
  if (steps[0].ask) throw new Error("the first step can't have a question, because there's nothing to show yet");
  steps[0].setup = withLeader({ members: members[0], style: style[0], seed: seed[0] });
  return { name: "own", title: title[0], text, steps };
}

/** The values of all lines such as “say: Hello”, by name. */
function fields(paragraph, names) {
  const values = {};
  for (const line of paragraph.split("\n")) {
    const [, name, value] = /^\s*(\w+):\s*(.*?)\s*$/.exec(line) ?? [];
    if (!names.includes(name)) {
      throw new Error(`the line “${line.slice(0, 40)}” must begin with one of “${names.join(":”, “")}:”`);
    }
    (values[name] ??= []).push(value);
  }
  return values;
}

function step({ do: enter, after = [0], until = [], claim = [], inside = [], say, ask, choice = [] }) {
  if (!say) throw new Error("each step needs a line that begins with “say:”");
  if (!(after[0] >= 0 && after[0] <= 8000)) throw new Error("“after:” needs a number of milliseconds from 0 to 8000");
  if (Boolean(ask) !== choice.length > 1) {
    throw new Error("a question needs “ask:”, and two or more lines with “choice:”");
  }
  return {
    enter,
    after: Number(after[0]),
    until: all(until),
    claim: all([...until, ...claim]),
    inside: inside[0],
    say: say.join(" "),
    ask: ask && { say: ask.join(" "), choices: Object.fromEntries(choice.map(answer)) },
    explain: (scene, isEndless) => {
      const line = [...until, ...claim].find((each) => !all([each])(scene));
      if (!line) return "it takes more than eight seconds";
      return `“${line}” is ${isEndless ? "still false after eight seconds" : "false"}. Found: ${found(line, scene)}`;
    },
  };
}

const all = (lines) => claims.both(...lines.map((line) => test(line.match(/"[^"]*"|\S+/g) ?? [])));

function answer(line) {
  const [, words, claim] = /^(.+), if (.+)$/.exec(line) ?? [];
  if (!claim) throw new Error("a choice looks like “choice: Yes, if printed OK”");
  return [words, all([claim])];
}

const roles = ({ role, term }) => `is ${role} in term ${term}`;
const log = ({ entries }) =>
  `has ${entries.map(({ term, index, label, state }) => `${term}/${index} ${label || "empty"} ${state}`).join(", ")}`;
/** For each claim about members, what to say about one. */
const facts = {
  logs: log,
  holds: log,
  logLength: log,
  sameLogs: log,
  stores: ({ keys }) => `stores “${keys.map(({ key, value }) => `${key}=${value}`).join(" ")}”`,
  voted: ({ vote }) => `has voted for ${vote ?? "no member"}`,
  revision: ({ revision }) => `has revision ${revision}`,
};

/** The part of a scene that a claim is about. */
function found(line, { members, packets, calls }) {
  const [name, who] = line.split(/\s+/).filter((word) => word !== "not");
  if (["printed", "waits", "noAnswer"].includes(name)) {
    const output = calls.at(-1)?.outputs.at(-1);
    const reply = output ? `printed “${output.text}”` : "is waiting";
    return calls.length > 0 ? `“${calls.at(-1).text}” ${reply}` : "no request";
  }
  if (["flies", "carries", "isLost", "quiet"].includes(name)) {
    return packets.filter(({ word }) => word).map(({ word, from }) => `“${word}” from ${from || "the client"}`).join(
      ", ",
    ) || "no labeled message";
  }
  const named = members.filter((member) => member.name === who);
  return (named.length > 0 ? named : members).map((member) => `${member.name} ${(facts[name] ?? roles)(member)}`).join(
    "; ",
  );
}

/** The claim that these words name. */
function test([name, ...words]) {
  if (name === "not") return claims.not(test(words));
  if (name === "quiet" || name === "sameLogs") return claims[name];
  if (name === "both" || !claims[name]) throw new Error(`there is no claim “${name?.slice(0, 40) ?? ""}”`);
  return claims[name](
    ...words.map((word) => (/^[\d.]+$/.test(word) ? Number(word) : word.replaceAll('"', "").replaceAll("\\n", "\n"))),
  );
}
