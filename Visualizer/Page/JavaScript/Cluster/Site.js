// Site.js: the entry point of the page that runs a simulated cluster in the browser. START HERE.
//
// The page has several parts, such as the stories, the sandbox and the challenges. This file is the router: whenever
// the URL fragment changes, it closes the current part and opens the one that the fragment names. The rest is here:
//
//     Stories/                   the stories, their claims about the cluster, and the code that plays and prints them
//     Challenges/                the challenges and their grading
//     Simulation/                runs the members, compiled from Swift (Embedded/), and turns their data into scenes
//     Views/                     draws scenes and handles input
//     Live/                      the playground's page for a real cluster, with its own entry point but the same views
//     StoryAndChallengeLists.js  the lists of stories and challenges
//     ProjectLinks.js            the links that leave the page, for the book and the source
//
// The simulation and the views extend the replay page's ClusterAnimation.js and Ring.js. Modules import each other by
// file name alone, so a new one needs a line in the import map in .deno.json.
//
// READ NEXT  Links.js

import { challenges, withSeed } from "Challenge.js";
import { editorLink, exampleStory, parseCustomStory } from "CustomStory.js";
import { asInstance, byID, fill } from "Elements.js";
import { RingWithHighlights } from "Highlights.js";
import { appearanceFields, currentFields, link, maxQuotedLength } from "Links.js";
import { Player } from "Player.js";
import { chapterURL } from "ProjectLinks.js";
import { Sandbox } from "Sandbox.js";
import { Simulator } from "Simulator.js";
import { showSlides } from "Slides.js";
import { stories } from "Stories.js";
import { showChallengeList, showStoryList } from "StoryAndChallengeLists.js";
import { StoryPlayer } from "StoryPlayer.js";

/**
 * The page's heading. The prefix is a label such as "Challenge 2".
 * @typedef {{ titlePrefix: string, title: string }} Heading
 */

/**
 * @typedef {object} Part
 * @property {string} name The URL field that selects it.
 * @property {string[]} sections The IDs of the elements that it shows.
 * @property {string} [tab] The navigation link that it belongs under.
 */

/**
 * If a URL names several parts, the first one in this list wins.
 * @type {Part[]}
 */
const parts = [
  { name: "story", sections: ["ring", "story"], tab: "#stories" },
  { name: "slides", sections: ["slides"] },
  { name: "stories", sections: ["contents"], tab: "#stories" },
  { name: "sandbox", sections: ["ring", "sandbox"], tab: "#sandbox" },
  { name: "challenge", sections: ["ring", "sandbox"], tab: "#challenges" },
  { name: "challenges", sections: ["contents"], tab: "#challenges" },
  { name: "editor", sections: ["editor"] },
  { name: "licenses", sections: ["licenses"] },
];
const allSections = ["problem", "contents", "ring", "story", "sandbox", "task", "editor", "slides", "licenses"];

const player = new Player(new RingWithHighlights(byID("ring")), new Simulator(byID("program").textContent));
const storyPlayer = new StoryPlayer(player);
const sandbox = new Sandbox(player);
const storyEditor = asInstance(byID("story-source"), HTMLTextAreaElement);

/** Shows the part that the URL names, or an error if the URL is invalid. The default is the first story. */
function route() {
  const fields = currentFields();
  const names = [...fields.keys()].filter((name) => !appearanceFields.includes(name));
  const part = names.length === 0 ? parts[0] : parts.find(({ name }) => fields.has(name));

  closeCurrentPart();
  applyAppearance(fields);
  showOnly(part?.sections ?? []);
  if (!part?.sections.includes("ring")) player.codePane.isOpen = false;
  for (const tab of document.querySelectorAll("nav a")) {
    tab.ariaCurrent = String(tab.getAttribute("href") === part?.tab);
  }

  try {
    if (!part) throw new Error(`this page has no part “${names[0].slice(0, maxQuotedLength)}”`);
    const { titlePrefix, title } = openPart(part.name, fields);
    byID("title-prefix").textContent = titlePrefix;
    byID("title").textContent = title;
    document.title = `${part.name === "sandbox" ? titlePrefix : title} · ${byID("site-name").textContent}`;
  } catch (error) {
    showOnly([]);
    const storyText = fields.get("text");
    player.fail(error, null, storyText === null ? undefined : [editorLink(storyText), "Edit the story."]);
  }
}

function closeCurrentPart() {
  storyPlayer.close();
  sandbox.close();
  fill(byID("slides"));
  player.codePane.showNotice("");
  player.onFrame = null;
  player.state = "loading";
}

/** @param {URLSearchParams} fields */
function applyAppearance(fields) {
  const theme = fields.get("theme");
  if (theme === "light" || theme === "dark") document.documentElement.dataset.theme = theme;
  document.body.classList.toggle("is-embedded", fields.has("embed"));
}

/** @param {string[]} sections */
function showOnly(sections) {
  for (const id of allSections) byID(id).hidden = !sections.includes(id);
}

/**
 * Opens a part and returns its heading. The parts that run a cluster become ready later, when the simulator replies.
 * @param {string} name
 * @param {URLSearchParams} fields
 * @returns {Heading}
 */
function openPart(name, fields) {
  switch (name) {
    case "stories":
      showStoryList();
      player.state = "ready";
      return { titlePrefix: "", title: "Stories" };
    case "challenges":
      showChallengeList();
      player.state = "ready";
      return { titlePrefix: "", title: "Challenges" };
    case "licenses":
      player.state = "ready";
      return { titlePrefix: "", title: "Licenses" };
    case "editor":
      storyEditor.value = fields.get("text") ?? exampleStory;
      player.state = "ready";
      return { titlePrefix: "For teachers", title: "Write your own story" };
    case "story":
    case "slides":
      return openStory(name, fields);
    case "challenge":
      return openChallenge(fields);
    default:
      sandbox.open(fields, null);
      return { titlePrefix: "Sandbox", title: "Click a member, a link or a message" };
  }
}

/**
 * Opens a built-in story, or a teacher's own if the URL contains its text.
 * @param {"story" | "slides"} partName
 * @param {URLSearchParams} fields
 */
function openStory(partName, fields) {
  const text = fields.get("text");
  const isBuiltIn = text === null;
  const name = fields.get(partName) ?? stories[0].name;
  const story = isBuiltIn ? findByName(stories, name, "story") : parseCustomStory(text);

  if (partName === "slides") showSlides(story, player);
  else storyPlayer.open(story, fields.get("step") ?? "1");

  const titlePrefix = isBuiltIn ? `Story ${stories.indexOf(story) + 1} of ${stories.length}` : "";
  return { titlePrefix, title: story.title };
}

/** @param {URLSearchParams} fields */
function openChallenge(fields) {
  const challenge = findByName(challenges, fields.get("challenge") ?? "", "challenge");
  sandbox.open(fields, withSeed(challenge, fields));
  return { titlePrefix: `Challenge ${challenges.indexOf(challenge) + 1}`, title: challenge.title };
}

/**
 * Returns the item with this name, or throws an error that lists the valid names.
 * @template {{ name: string }} Item
 * @param {Item[]} items
 * @param {string} name
 * @param {string} noun What the error calls an item.
 */
function findByName(items, name, noun) {
  const match = items.find((item) => item.name === name);
  if (match) return match;
  const validNames = items.map((item) => item.name).join(", ");
  throw new Error(`there is no ${noun} “${name.slice(0, maxQuotedLength)}”, only ${validNames}`);
}

function playEditedStory() {
  const text = storyEditor.value.toWellFormed();

  // Save the text in the current history entry first, so that the browser's Back button restores it.
  history.replaceState(null, "", editorLink(text));
  location.hash = link(["story", "own"], ["text", text]);
}

function linkToBook() {
  const url = chapterURL("README.md");
  const bookLink = asInstance(byID("book"), HTMLAnchorElement);
  bookLink.hidden = url === null;
  if (url) bookLink.href = url;
}

linkToBook();
byID("play-custom-story").addEventListener("click", playEditedStory);
addEventListener("hashchange", route);
route();

// Expose the page's state to the browser's console, the tests and the lab grader.
Object.assign(window, { site: { player, storyPlayer, sandbox, stories, challenges } });
