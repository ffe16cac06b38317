// Steps.js: stepping through a story of Kubernetes.

import { byID, element, fill, heading, note, svgElement } from "Elements.js";

const steps = JSON.parse(document.getElementById("steps").textContent);

let current = 0, player = null;

function go(number) {
  current = Math.max(0, Math.min(steps.length - 1, number));
  byID("position").value = current;
  if (current === steps.length - 1) play(false);
  showSentence(steps[current]);
  showChange(steps[current]);
  showObject(steps[current]);
  showLanes();
}

function play(isPlaying) {
  clearInterval(player);
  player = isPlaying ? setInterval(() => go(current + 1), 1800) : null;
  byID("play").textContent = isPlaying ? "Pause" : "Play";
}

function showSentence(step) {
  const event = `the watch event for revision ${step.trigger}`;
  const trigger = step.triggerStep === null
    ? event
    : element("button", { class: "link", onclick: () => go(step.triggerStep) }, event);
  fill(
    document.querySelector(".sentence"),
    element(
      "div",
      { class: "said" },
      element("p", { class: `what ${step.revision ? "" : "failure"}` }, step.sentence),
      element("p", { class: "why" }, `The writer is ${step.certainty}. ${step.reason.replaceAll("`", "")}`),
      element(
        "p",
        { class: "why" },
        step.trigger ? ["Inferred: it reacts to ", trigger, ". "] : "",
        step.remark ?? "\u00a0",
      ),
    ),
    element("div", { class: "when" }, "revision", element("b", {}, step.revision ?? "none")),
  );
}

function showChange(step) {
  const outcome = step.isDeletion ? "deleted" : step.revision;
  const version = step.revision
    ? `mod_revision, and so resourceVersion: ${step.previous ?? "none"} → ${outcome}`
    : "Nothing changes.";
  const row = ([path, before, after]) =>
    element(
      "tr",
      {},
      element("td", {}, path),
      element(
        "td",
        {},
        element("span", { class: "quiet" }, before ?? "none", " → "),
        element("b", {}, after ?? "none"),
      ),
    );
  fill(
    byID("change"),
    heading("What changed"),
    note(step.key),
    note(version),
    element("div", { class: "rows" }, element("table", {}, step.fields.map(row))),
  );
}

function showObject(step) {
  const lines = (step.yaml ?? "This value cannot be read.").split("\n");
  const line = (text) => [text.startsWith("  resourceVersion:") ? element("mark", {}, text) : text, "\n"];
  fill(
    byID("object"),
    heading(step.isDeletion ? "The object before its deletion" : "The object in etcd"),
    element("pre", {}, lines.map(line)),
  );
}

/** An element of the picture has the class `step-N` of its step, or `to-N` for each step that it leads to. */
function showLanes() {
  for (const node of byID("lanes").querySelectorAll("g.node, g.edge")) {
    const numbers = stepsOf(node);
    node.classList.toggle("later", numbers.length > 0 && Math.min(...numbers) > current);
    node.classList.toggle("current", numbers.includes(current));
  }
  const row = byID("lanes").querySelector(".row.current").getBoundingClientRect(),
    frame = byID("lanes").getBoundingClientRect();
  byID("lanes").scrollTop += row.top - frame.top - frame.height * 0.7;
}

/** Cuts the picture below the names of the lanes. The upper part stays in place while the lower one scrolls. */
function keepHeadsVisible(picture) {
  const { width, height } = picture.viewBox.baseVal, graph = picture.querySelector("g.graph"), cut = 108;
  const heads = svgElement(
    "g",
    { transform: graph.getAttribute("transform") },
    [...graph.querySelectorAll(".lane, .title, .subtitle")].map((node) => node.cloneNode(true)),
  );
  picture.before(svgElement("svg", { id: "heads", viewBox: `0 0 ${width} ${cut}`, "aria-hidden": true }, heads));
  picture.setAttribute("viewBox", `0 ${cut} ${width} ${height - cut}`);
  picture.removeAttribute("height");
}

function stepsOf(node) {
  return [...node.classList].flatMap((name) => name.match(/^(?:step|to)-(\d+)$/)?.[1] ?? []).map(Number);
}

byID("lanes").append(byID("picture").content);
for (const text of byID("lanes").querySelectorAll("text")) text.style.fill = text.getAttribute("fill") ?? "black";
keepHeadsVisible(byID("lanes").querySelector("svg"));
for (const node of byID("lanes").querySelectorAll("g.node")) {
  if (stepsOf(node).length) node.addEventListener("click", () => go(stepsOf(node)[0]));
}
const moves = {
  first: () => go(0),
  back: () => go(current - 1),
  step: () => go(current + 1),
  last: () => go(steps.length),
  play: () => play(!player),
};
for (const [id, move] of Object.entries(moves)) byID(id).addEventListener("click", move);
byID("position").max = steps.length - 1;
byID("position").addEventListener("input", ({ target }) => go(Number(target.value)));
addEventListener("keydown", (event) => {
  const button = [...document.querySelectorAll("[data-key]")].find((each) => each.dataset.key === event.key);
  if (!button || event.altKey || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  button.click();
});
go(0);
