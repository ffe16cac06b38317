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
import { fill, rem, svgElement } from "Elements.js";
import { faultLabels, termColorClass } from "Symbols.js";

const barWidths = { leader: 20, candidate: 15, "pre-candidate": 13, down: 5 };
const top = 74;
/** More arrows than this would be one blot, and slow to draw. */
const arrowLimit = 200;

export function drawMembers(pane, section) {
  const scale = rem() / 14;
  const [width, height] = [section.clientWidth / scale, section.clientHeight / scale];
  const { members } = pane;
  const gap = Math.max(62, Math.min(112, (width * 0.48 - 66) / members.length));
  const x = (member) => 66 + gap * (members.indexOf(member) + 0.5);
  const view = { pane, width, height, gap, x, wordsX: 72 + gap * members.length, ...layOut(pane, top, height) };
  const messages = visibleMessages(view);
  const drawn = messages.filter((_, number) => number % Math.ceil(messages.length / arrowLimit) === 0).map((each) =>
    ends(view, each)
  );
  const svg = section.firstElementChild;
  svg.setAttribute("viewBox", `0 0 ${width} ${height}`);
  svg.setAttribute("aria-label", members.map((member) => headWords(pane, member).join(", ")).join("; "));
  fill(
    svg,
    svgElement("rect", { class: "now", y: view.now - 11, width, height: 22 }),
    bars(view),
    drawn.map(arrow),
    lines(view),
    svgElement("rect", { class: `veil ${pane.viewer.predicts ? "opaque" : ""}`, y: view.now + 11, width, height }),
    drawn.map((each) => dot(view, each)),
    svgElement("rect", { class: "paper", width, height: top }),
    members.map((member) => head(view, member)),
    caption(view, messages.length - drawn.length),
  );
}

function headWords(pane, member) {
  const [state] = pane.at("roles", member);
  const remarks = pane.at("faults", member).map(({ kind }) => faultLabels[kind]);
  if (pane.recording.inferred.includes(member)) remarks.push("inferred");
  else if (state && pane.at("unrecorded", member).length > 0) remarks.push("last known");
  return [
    pane.recording.members[member],
    state?.role ?? "no events",
    state?.term >= 0 ? `term ${state.term}` : "",
    remarks.join(", "),
  ];
}

function head({ pane, x, gap }, member) {
  const [name, role, term, remark] = headWords(pane, member);
  const [state] = pane.at("roles", member);
  const isFaulty = pane.at("faults", member).length > 0;
  const text = (y, kind, words) => svgElement("text", { class: `middle ${kind}`, x: x(member), y }, words);
  return svgElement(
    "g",
    { class: "head" },
    svgElement("rect", {
      class: `role ${term ? role : "absent"} ${termColorClass(state?.term ?? 0)}`,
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

function caption({ pane, wordsX }, omitted) {
  const axis = pane.settings.isTrueTime ? "↓ true time" : "↓ one line per event, causes above effects";
  const rest = omitted > 0 ? `${omitted} messages are not drawn; zoom in` : "● in flight   ✕ lost   ? not recorded";
  return [axis, rest].map((words, row) =>
    svgElement("text", { class: "small quiet", x: wordsX, y: 26 + 16 * row }, words)
  );
}

function bars({ pane, x, y, first, last, height }) {
  return pane.chapter.during(first, last, "roles").filter(({ member }) => pane.shows(member)).map((state) => {
    const width = barWidths[state.role] ?? 9;
    const start = Math.max(0, y(state.from));
    const end = Math.min(height, state.until > pane.chapter.last ? y(pane.chapter.last) + 11 : y(state.until));
    return svgElement("rect", {
      class: `role ${state.role} ${termColorClass(state.term)}`,
      x: x(state.member) - width / 2,
      y: start,
      width,
      height: Math.max(0, end - start),
    }, svgElement("title", {}, state.term < 0 ? state.role : `${state.role}, term ${state.term}`));
  });
}

/** The sign of each stop on its member's bar, and its sentence if there is space for it. */
function lines({ pane, lines, x, y, wordsX, width }) {
  const current = y(pane.now.from);
  let [lastWords, lastSign] = [-Infinity, []];
  return lines.map((step) => {
    const [height, isCurrent] = [y(step.from), step === pane.now];
    if (isCurrent && step !== pane.captionStep) {
      return svgElement("text", { class: "current", x: wordsX, y: height }, "now");
    }
    const hasWords = isCurrent || (height - lastWords >= 15 && Math.abs(height - current) >= 15);
    const hasSign = !step.kind && (hasWords || !(height - lastSign[step.member] < 15)) && pane.shows(step.member);
    if (hasWords) lastWords = height;
    if (hasSign) lastSign[step.member] = height;
    if (!hasWords && !hasSign) return null;
    return svgElement(
      "g",
      { class: `line ${step.ink} ${isCurrent ? "current" : ""}`, onclick: () => pane.go(step.from) },
      hasSign && [
        svgElement("circle", { class: "mark", cx: x(step.member), cy: height, r: step.sign === "·" ? 3 : 7.5 }),
        step.sign !== "·" && svgElement("text", { class: "middle small", x: x(step.member), y: height }, step.sign),
      ],
      hasWords && svgElement("text", { class: "time", x: 66, y: height }, pane.when(step)),
      hasWords &&
        svgElement(
          "text",
          { class: "words", x: wordsX, y: height },
          truncate(step.words, (width - wordsX) / (isCurrent ? 6.9 : 6.2)),
        ),
      svgElement("title", {}, step.words),
    );
  });
}

function truncate(words, length) {
  return words.length > length ? `${words.slice(0, Math.max(0, length - 1))}…` : words;
}

function visibleMessages({ pane, lines, first, last }) {
  const { hiddenKinds, key } = pane.settings;
  const [stops, members] = [new Set(key ? lines.map((step) => step.from) : []), new Set(pane.members)];
  return pane.chapter.during(first, last, "messages").filter(({ member, receiver, kind, from, arrives }) =>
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
    ? svgElement("path", { d: "M-7 -3.2 L0 0 L-7 3.2", transform: `translate(${x2} ${y2}) rotate(${angle})` })
    : svgElement("text", { class: "middle name halo", x: x2, y: y2 }, message.fate === "notRecorded" ? "?" : "✕");
  const classes = `message ${colour(message)} ${message.fate} ${message.isResponse ? "response" : ""}`;
  return svgElement(
    "g",
    { class: classes, "data-kind": message.kind },
    svgElement("line", { x1, y1, x2, y2 }),
    end,
    svgElement("title", {}, message.label),
  );
}

/** A message in flight is where its arrow crosses the moment. */
function dot({ pane, now }, { message, x1, y1, x2, y2 }) {
  const hasLeft = message.leaves <= pane.now.from || y1 < now;
  if (!hasLeft || message.arrives <= pane.now.from || y2 < now) return null;
  const share = y2 > y1 ? Math.max(0, (now - y1) / (y2 - y1)) : 0.5;
  return svgElement(
    "g",
    { class: `flying ${colour(message)}` },
    svgElement("circle", { cx: x1 + (x2 - x1) * share, cy: now, r: 6 }),
    svgElement("title", {}, message.label),
  );
}
