// StoryAndChallengeLists.js: draws the list of stories and the list of challenges.
//
// Both lists consist of numbered cards in colored groups. A final card suggests where to go next: from the stories to
// the challenges, and from there to the sandbox.
//
// READ NEXT  Stories.js

import { byID, element, fill } from "Elements.js";
import { link } from "Links.js";
import { chapterURL, externalLink, repositoryURL } from "ProjectLinks.js";
import { repairChallenges } from "RepairChallenges.js";
import { ruleChallenges } from "RuleChallenges.js";
import { course, stories } from "Stories.js";

/** @typedef {{ title: string, about?: string }} Summary */

/** @typedef {Summary & { items: (Summary & { name: string })[] }} Group */

/** How many colors the groups cycle through. Ring.css defines them. */
const hueCount = 4;

export function showStoryList() {
  const introduction = `${stories.length} short stories about Raft and etcd. They aren't canned animations: ` +
    "real server code runs in this tab, and you can take over at any step.";
  const groups = course.map((topic) => ({ ...topic, items: topic.stories }));
  const next = { title: "The challenges", about: "Practice what you've learned. The page checks your work." };
  fill(
    byID("contents"),
    element("h2", {}, "From one server to a production cluster"),
    element("p", {}, introduction),
    groupSections(groups, "story"),
    nextSection(next, "challenges"),
    footer(),
  );
}

/** Says where this page comes from. Wherever the project's book or repository is out of reach, there's no link. */
function footer() {
  const project = externalLink(repositoryURL, "etcd in Swift") ?? "etcd in Swift";
  const book = externalLink(chapterURL("README.md"), "a book") ?? "a book";
  const licenses = element("a", { href: link(["licenses", ""]) }, "these licenses");
  const editor = element("a", { href: link(["editor", ""]) }, "write their own stories");
  return element(
    "footer",
    {},
    ["This page is part of ", project, ", which also has ", book, ". "],
    ["It's open source, under ", licenses, ". "],
    ["Teachers can ", editor, "."],
  );
}

export function showChallengeList() {
  const introduction =
    "First, with one Raft rule off, crash members and cut links until you lose an acknowledged write. " +
    "Then, with every rule back on, you're the operator.";
  const groups = [
    { title: "Break", about: "Lose an acknowledged write.", items: ruleChallenges },
    { title: "Repair", about: "With etcdctl and etcdutl.", items: repairChallenges },
  ];
  fill(
    byID("contents"),
    element("h2", {}, "Break a cluster, or repair one"),
    element("p", {}, introduction),
    groupSections(groups, "challenge"),
    nextSection({ title: "The sandbox", about: "Your own cluster to break and repair." }, "sandbox"),
    footer(),
  );
}

/**
 * Creates a section for each group. The cards' numbers continue from one group to the next.
 * @param {Group[]} groups
 * @param {string} urlField The field that selects an item by name.
 */
function groupSections(groups, urlField) {
  const allItems = groups.flatMap((group) => group.items);
  return groups.map((group, index) => {
    const cards = group.items.map((item) => card(item, allItems.indexOf(item) + 1, link([urlField, item.name])));
    return section(group, `hue${index % hueCount}`, cards);
  });
}

/**
 * Creates the last section, whose only card links to another part of the page.
 * @param {Summary} summary
 * @param {string} part
 */
function nextSection(summary, part) {
  return section({ title: "What's next" }, "hue-none", [card(summary, "→", link([part, ""]))]);
}

/**
 * @param {Summary} summary
 * @param {string} colorClass
 * @param {HTMLElement[]} cards
 */
function section({ title, about }, colorClass, cards) {
  const heading = element("h3", {}, title, " ", element("small", {}, about));
  return element("section", { class: colorClass }, heading, element("ol", {}, cards));
}

/**
 * @param {Summary} summary
 * @param {string | number} badge
 * @param {string} href
 */
function card({ title, about }, badge, href) {
  const content = [element("i", { "aria-hidden": true }, badge), element("b", {}, title), element("span", {}, about)];
  return element("li", {}, element("a", { href }, content));
}
