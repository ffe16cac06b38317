// Steps.js: lets the user step through the writes that Kubernetes made to etcd.
//
// StoryPage.swift embeds two things in the page: the steps as JSON, one for each write, and an SVG diagram with a row
// for each step. For the current step, this script shows a caption, the fields that changed and the stored object. It
// also highlights the step's row in the diagram and dims everything that comes later.

import { asInstance, byID, element, fill, heading, note, required, svgElement } from "Elements.js";

/** @import { KubernetesStep } from "Types/KubernetesData.js" */

/** How long each step stays on screen during playback, in milliseconds. */
const stepDuration = 1800;

/** The height of the diagram's title and lane names, in SVG units. */
const headerHeight = 108;

/** How far down its pane the current row sits, as a fraction. Most of the space goes to the steps that led up to it. */
const currentRowPosition = 0.7;

/** @type {KubernetesStep[]} */
const steps = JSON.parse(byID("steps").textContent);
const lastIndex = steps.length - 1;
const slider = asInstance(byID("position"), HTMLInputElement);
const diagramPane = byID("lanes");

let currentIndex = 0;

/** @type {ReturnType<typeof setInterval> | undefined} Undefined while paused. */
let playbackTimer;

/**
 * Shows a step, or the nearest one if the index is out of range. Playback stops at the last step.
 * @param {number} index
 */
function goToStep(index) {
  currentIndex = Math.max(0, Math.min(lastIndex, index));
  slider.value = String(currentIndex);
  if (currentIndex === lastIndex) setPlaying(false);

  const step = steps[currentIndex];
  showCaption(step);
  showChangedFields(step);
  showObject(step);
  highlightCurrentRow();
}

/** @param {boolean} isPlaying */
function setPlaying(isPlaying) {
  clearInterval(playbackTimer);
  playbackTimer = isPlaying ? setInterval(() => goToStep(currentIndex + 1), stepDuration) : undefined;
  byID("play").textContent = isPlaying ? "Pause" : "Play";
}

/**
 * Says what was written, how we know who wrote it, and what prompted the write.
 * @param {KubernetesStep} step
 */
function showCaption(step) {
  // A non-breaking space keeps an empty line from collapsing.
  const remark = step.detail ?? "\u00a0";
  const paragraphs = [
    element("p", { class: `event-text ${step.revision ? "" : "failure"}` }, step.caption),
    element("p", { class: "event-cause" }, `The writer is ${step.certainty}. ${step.evidence.replaceAll("`", "")}`),
    element("p", { class: "event-cause" }, describeTrigger(step), remark),
  ];
  fill(
    required(document.querySelector(".step-caption")),
    element("div", { class: "caption-body" }, paragraphs),
    element("div", { class: "event-time" }, "revision", element("b", {}, step.revision ?? "none")),
  );
}

/**
 * Names the watch event that the writer reacted to, if any, and links to its step if the story includes it.
 * @param {KubernetesStep} step
 */
function describeTrigger({ triggerRevision, triggerStep }) {
  if (!triggerRevision) return [];
  const label = `the watch event for revision ${triggerRevision}`;
  const reference = triggerStep === null
    ? label
    : element("button", { class: "link", onclick: () => goToStep(triggerStep) }, label);
  return ["Inferred: it reacts to ", reference, ". "];
}

/** @param {KubernetesStep} step */
function showChangedFields(step) {
  const newVersion = step.isDeletion ? "deleted" : step.revision;
  const versionChange = step.revision
    ? `mod_revision, and so resourceVersion: ${step.previousRevision ?? "none"} → ${newVersion}`
    : "Nothing changes.";
  const rows = step.fields.map(([path, before, after]) => {
    const oldValue = element("span", { class: "quiet" }, before ?? "none", " → ");
    const newValue = element("b", {}, after ?? "none");
    return element("tr", {}, element("td", {}, path), element("td", {}, oldValue, newValue));
  });
  fill(
    byID("change"),
    heading("What changed"),
    note(step.key),
    note(versionChange),
    element("div", { class: "rows" }, element("table", {}, rows)),
  );
}

/**
 * Shows the object as YAML. Its resourceVersion is highlighted, since that's Kubernetes' name for the etcd revision.
 * @param {KubernetesStep} step
 */
function showObject(step) {
  const yaml = step.yaml ?? "This value cannot be read.";
  const lines = yaml.split("\n").map((line) => {
    const isVersion = line.startsWith("  resourceVersion:");
    return [isVersion ? element("mark", {}, line) : line, "\n"];
  });
  const title = step.isDeletion ? "The object before its deletion" : "The object in etcd";
  fill(byID("object"), heading(title), element("pre", {}, lines));
}

/** Marks the current step in the diagram, dims the later ones, and scrolls to it. */
function highlightCurrentRow() {
  for (const shape of diagramPane.querySelectorAll("g.node, g.edge")) {
    const indexes = stepIndexesOf(shape);
    shape.classList.toggle("later", indexes.length > 0 && Math.min(...indexes) > currentIndex);
    shape.classList.toggle("current", indexes.includes(currentIndex));
  }

  const row = required(diagramPane.querySelector(".row.current")).getBoundingClientRect();
  const pane = diagramPane.getBoundingClientRect();
  diagramPane.scrollTop += row.top - pane.top - pane.height * currentRowPosition;
}

/**
 * Returns the steps that a shape belongs to. It has the class `step-N` if it's part of step N, or `to-N` for each step
 * that it leads to.
 * @param {Element} shape
 */
function stepIndexesOf(shape) {
  const indexes = [];
  for (const className of shape.classList) {
    const match = /^(?:step|to)-(\d+)$/.exec(className);
    if (match) indexes.push(Number(match[1]));
  }
  return indexes;
}

function setUpDiagram() {
  diagramPane.append(asInstance(byID("diagram-template"), HTMLTemplateElement).content);

  // The page's style sheet would override the `fill` attributes, so turn them into inline styles.
  for (const text of diagramPane.querySelectorAll("text")) text.style.fill = text.getAttribute("fill") ?? "black";
  pinHeader(required(diagramPane.querySelector("svg")));

  for (const shape of diagramPane.querySelectorAll("g.node")) {
    const indexes = stepIndexesOf(shape);
    if (indexes.length > 0) shape.addEventListener("click", () => goToStep(indexes[0]));
  }
}

/**
 * Keeps the title and lane names visible while the rows scroll, by copying them into a sticky SVG of their own and
 * cropping them off the original.
 * @param {SVGSVGElement} diagram
 */
function pinHeader(diagram) {
  const { width, height } = diagram.viewBox.baseVal;
  const graph = required(diagram.querySelector("g.graph"));
  const labels = [...graph.querySelectorAll(".lane, .title, .subtitle")].map((label) => label.cloneNode(true));
  const header = svgElement(
    "svg",
    { id: "lane-headers", viewBox: `0 0 ${width} ${headerHeight}`, "aria-hidden": true },
    svgElement("g", { transform: graph.getAttribute("transform") ?? "" }, labels),
  );
  diagram.before(header);

  diagram.setAttribute("viewBox", `0 ${headerHeight} ${width} ${height - headerHeight}`);
  diagram.removeAttribute("height");
}

function setUpControls() {
  byID("first").addEventListener("click", () => goToStep(0));
  byID("back").addEventListener("click", () => goToStep(currentIndex - 1));
  byID("step").addEventListener("click", () => goToStep(currentIndex + 1));
  byID("last").addEventListener("click", () => goToStep(lastIndex));
  byID("play").addEventListener("click", () => setPlaying(playbackTimer === undefined));

  slider.max = String(lastIndex);
  slider.addEventListener("input", () => goToStep(Number(slider.value)));

  // Each button declares its keyboard shortcut in Steps.html.
  addEventListener("keydown", (event) => {
    const button = [...document.querySelectorAll("button")].find(({ dataset }) => dataset.key === event.key);
    if (!button || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    button.click();
  });
}

setUpDiagram();
setUpControls();
goToStep(0);
