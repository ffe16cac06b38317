// MembersView.js: the members as columns, with time flowing down and messages as arrows.
//
//      n1        n2        n3
//      █         │         │
//      █────────>○         │      n1 -> n2  Append 2/4
//      █──────●            │      now: a dot is a message in flight
//      ░       ╲           ░      what comes later is pale, or hidden while the viewer predicts it
//
// The signs are those of the pictures (Palette.swift). An arrow ends with a cross only if the traces show that the
// message was lost, and with a question mark if they do not show what became of it.
//
// READ NEXT  TimeAxis.js

import { layOut } from "TimeAxis.js";
import { fill, rem, shape } from "Elements.js";
import { hue } from "RingMember.js";

const barWidths = { leader: 20, candidate: 15, "pre-candidate": 13, down: 5 };
const top = 74;
/** More arrows than this would be one blot, and slow to draw. */
const arrowLimit = 200;

export function drawMembers(stage, section) {
  const scale = rem() / 14;
  const [width, height] = [section.clientWidth / scale, section.clientHeight / scale];
  const { members } = stage;
  const gap = Math.max(62, Math.min(112, (width * 0.48 - 66) / members.length));
  const x = (member) => 66 + gap * (members.indexOf(member) + 0.5);
  const view = { stage, width, height, gap, x, wordsX: 72 + gap * members.length, ...layOut(stage, top, height) };
  const messages = visibleMessages(view);
  const drawn = messages.filter((_, number) => number % Math.ceil(messages.length / arrowLimit) === 0).map((each) =>
    ends(view, each)
  );
  const svg = section.firstElementChild;
  svg.setAttribute("viewBox", `0 0 ${width} ${height}`);
  svg.setAttribute("aria-label", members.map((member) => headWords(stage, member).join(", ")).join("; "));
  fill(
    svg,
    shape("rect", { class: "now", y: view.now - 11, width, height: 22 }),
    bars(view),
    drawn.map(arrow),
    lines(view),
    shape("rect", { class: `veil ${stage.viewer.predicts ? "opaque" : ""}`, y: view.now + 11, width, height }),
    drawn.map((each) => dot(view, each)),
    shape("rect", { class: "paper", width, height: top }),
    members.map((member) => head(view, member)),
    caption(view, messages.length - drawn.length),
  );
}

function headWords(stage, member) {
  const [state] = stage.at("roles", member);
  const remarks = stage.at("faults", member).map(({ fault }) => fault);
  if (stage.future.inferred.includes(member)) remarks.push("inferred");
  else if (state && stage.at("unrecorded", member).length > 0) remarks.push("last known");
  return [
    stage.future.members[member],
    state?.role ?? "no events",
    state?.term >= 0 ? `term ${state.term}` : "",
    remarks.join(", "),
  ];
}

function head({ stage, x, gap }, member) {
  const [name, role, term, remark] = headWords(stage, member);
  const [state] = stage.at("roles", member);
  const isFaulty = stage.at("faults", member).length > 0;
  const text = (y, kind, words) => shape("text", { class: `middle ${kind}`, x: x(member), y }, words);
  return shape(
    "g",
    { class: "head" },
    shape("rect", {
      class: `role ${term ? role : "absent"} ${hue(state?.term ?? 0)}`,
      x: x(member) - gap / 2 + 3,
      y: 8,
      width: gap - 6,
      height: 50,
      rx: 8,
    }),
    text(20, "name", name),
    text(35, "small", role),
    text(48, "small", term),
    text(66, isFaulty ? "small failure" : "small quiet", remark),
  );
}

function caption({ stage, wordsX }, omitted) {
  const axis = stage.settings.isTrueTime ? "↓ true time" : "↓ one line per event, causes above effects";
  const rest = omitted > 0 ? `${omitted} messages are not drawn; zoom in` : "● in flight   ✕ lost   ? not recorded";
  return [axis, rest].map((words, row) => shape("text", { class: "small quiet", x: wordsX, y: 26 + 16 * row }, words));
}

function bars({ stage, x, y, first, last, height }) {
  return stage.chapter.during(first, last, "roles").filter(({ member }) => stage.shows(member)).map((state) => {
    const width = barWidths[state.role] ?? 9;
    const start = Math.max(0, y(state.from));
    const end = Math.min(height, state.until > stage.chapter.last ? y(stage.chapter.last) + 11 : y(state.until));
    return shape("rect", {
      class: `role ${state.role} ${hue(state.term)}`,
      x: x(state.member) - width / 2,
      y: start,
      width,
      height: Math.max(0, end - start),
    }, shape("title", {}, state.term < 0 ? state.role : `${state.role}, term ${state.term}`));
  });
}

/** The sign of each stop on its member's bar, and its sentence if there is space for it. */
function lines({ stage, lines, x, y, wordsX, width }) {
  const current = y(stage.now.from);
  let [lastWords, lastSign] = [-Infinity, []];
  return lines.map((step) => {
    const [height, isCurrent] = [y(step.from), step === stage.now];
    if (isCurrent && step !== stage.told) return shape("text", { class: "current", x: wordsX, y: height }, "now");
    const hasWords = isCurrent || (height - lastWords >= 15 && Math.abs(height - current) >= 15);
    const hasSign = !step.kind && (hasWords || !(height - lastSign[step.member] < 15)) && stage.shows(step.member);
    if (hasWords) lastWords = height;
    if (hasSign) lastSign[step.member] = height;
    if (!hasWords && !hasSign) return null;
    return shape(
      "g",
      { class: `line ${step.ink} ${isCurrent ? "current" : ""}`, onclick: () => stage.go(step.from) },
      hasSign && [
        shape("circle", { class: "mark", cx: x(step.member), cy: height, r: step.sign === "·" ? 3 : 7.5 }),
        step.sign !== "·" && shape("text", { class: "middle small", x: x(step.member), y: height }, step.sign),
      ],
      hasWords && shape("text", { class: "time", x: 66, y: height }, stage.when(step)),
      hasWords &&
        shape(
          "text",
          { class: "words", x: wordsX, y: height },
          shortened(step.words, (width - wordsX) / (isCurrent ? 6.9 : 6.2)),
        ),
      shape("title", {}, step.words),
    );
  });
}

function shortened(words, length) {
  return words.length > length ? `${words.slice(0, Math.max(0, length - 1))}…` : words;
}

function visibleMessages({ stage, lines, first, last }) {
  const { hiddenKinds, key } = stage.settings;
  const [stops, members] = [new Set(key ? lines.map((step) => step.from) : []), new Set(stage.members)];
  return stage.chapter.during(first, last, "messages").filter(({ member, receiver, kind, from, arrives }) =>
    members.has(member) && members.has(receiver) && !hiddenKinds.includes(kind) &&
    (!key || stops.has(from) || stops.has(arrives))
  );
}

/** The two ends of an arrow. A message that does not arrive ends on the way. */
function ends({ x, y }, message) {
  const [start, end] = [x(message.member), x(message.receiver)];
  const [edge, y1] = [Math.sign(end - start) * 8, y(message.leaves)];
  const x2 = message.arrives < 0 ? end - edge * 3.5 : end - edge;
  return { message, x1: start + edge, y1, x2, y2: message.arrives < 0 ? y1 + 7 : y(message.arrives) };
}

function colour({ kind, fate, isRejection }) {
  if (fate === "notRecorded") return "quiet";
  return fate !== "received" || isRejection ? "failure" : kind;
}

function arrow({ message, x1, y1, x2, y2 }) {
  const angle = (Math.atan2(y2 - y1, x2 - x1) * 180) / Math.PI;
  const end = message.fate === "received"
    ? shape("path", { d: "M-7 -3.2 L0 0 L-7 3.2", transform: `translate(${x2} ${y2}) rotate(${angle})` })
    : shape("text", { class: "middle name halo", x: x2, y: y2 }, message.fate === "notRecorded" ? "?" : "✕");
  const classes = `message ${colour(message)} ${message.fate} ${message.isResponse ? "response" : ""}`;
  return shape(
    "g",
    { class: classes, "data-kind": message.kind },
    shape("line", { x1, y1, x2, y2 }),
    end,
    shape("title", {}, message.label),
  );
}

/** A message in flight is where its arrow crosses the moment. */
function dot({ stage, now }, { message, x1, y1, x2, y2 }) {
  const hasLeft = message.leaves <= stage.now.from || y1 < now;
  if (!hasLeft || message.arrives <= stage.now.from || y2 < now) return null;
  const share = y2 > y1 ? Math.max(0, (now - y1) / (y2 - y1)) : 0.5;
  return shape(
    "g",
    { class: `flying ${colour(message)}` },
    shape("circle", { cx: x1 + (x2 - x1) * share, cy: now, r: 6 }),
    shape("title", {}, message.label),
  );
}
