// Site.js: reads the address, and shows the part of the page that it names. START HERE.
//
//     Stories/      the stories, the claims they make about the cluster, and the code that plays and prints them
//     Challenges/   the challenges and their grading
//     Simulation/   runs the members, which are compiled from Swift (Embedded/), and turns their data into scenes
//     Views/        draws scenes and handles input. The playground's live page (Live.js) uses some of these too
//
// The simulation and the views extend the replay page's ClusterAnimation.js and Ring.js. Modules import each other by
// file name alone, so a new one needs a line in the import map in .deno.json.
//
// READ NEXT  Links.js

import { challenges, withSeed } from "Challenge.js";
import { ruleChallenges } from "RuleChallenges.js";
import { byID, element, fill } from "Elements.js";
import { currentFields, link } from "Links.js";
import { example, parseCustomStory } from "CustomStory.js";
import { Player } from "Player.js";
import { RingWithHighlights } from "Highlights.js";
import { repairChallenges } from "RepairChallenges.js";
import { Sandbox } from "Sandbox.js";
import { Simulator } from "Simulator.js";
import { showSlides } from "Slides.js";
import { course, stories } from "Stories.js";
import { StoryPlayer } from "StoryPlayer.js";

const player = new Player(new RingWithHighlights(byID("ring")), new Simulator(byID("program").textContent));
const [storyPlayer, sandbox] = [new StoryPlayer(player), new Sandbox(player)];
const root = document.documentElement;

/** The cards of a list, in groups. The last card leads on. */
const lists = {
  stories: {
    title: "From one server to a production cluster",
    field: "story",
    groups: course.map((part) => ({ ...part, items: part.stories })),
    about: `${stories.length} short stories about Raft and etcd. They aren't canned animations: ` +
      "real server code runs in this tab, and you can take over at any step.",
    last: {
      title: "The challenges",
      about: "Practice what you've learned. The page checks your work.",
      part: "challenges",
    },
  },
  challenges: {
    title: "Break a cluster, or repair one",
    field: "challenge",
    about: "First, with one Raft rule off, crash members and cut links until you lose an acknowledged write. " +
      "Then, with every rule back on, you're the operator.",
    groups: [{ title: "Break", about: "Lose an acknowledged write.", items: ruleChallenges }, {
      title: "Repair",
      about: "With etcdctl and etcdutl.",
      items: repairChallenges,
    }],
    last: { title: "The sandbox", about: "Your own cluster to break and repair.", part: "sandbox" },
  },
};

function showList(name) {
  const { title, about, field, groups, last } = lists[name];
  const all = groups.flatMap(({ items }) => items);
  const card = (item, sign, href) =>
    element(
      "li",
      {},
      element(
        "a",
        { href },
        element("i", { "aria-hidden": true }, sign),
        element("b", {}, item.title),
        element("span", {}, item.about),
      ),
    );
  const row = (group, colour, cards) =>
    element(
      "section",
      { class: colour },
      group.title && element("h3", {}, group.title, " ", element("small", {}, group.about)),
      element("ol", {}, cards),
    );
  fill(
    byID("contents"),
    element("h2", {}, title),
    element("p", {}, about),
    groups.map((group, number) =>
      row(
        group,
        `hue${number % 4}`,
        group.items.map((item) => card(item, all.indexOf(item) + 1, link([field, item.name]))),
      )
    ),
    row({ title: "What's next" }, "hue-none", card(last, "→", link([last.part, ""]))),
    name === "stories" &&
      element(
        "footer",
        {},
        "Teachers can ",
        element("a", { href: link(["editor", ""]) }, "write their own stories"),
        ". This page is open source, under ",
        element("a", { href: link(["licenses", ""]) }, "these licenses"),
        ".",
      ),
  );
  player.state = "ready";
  return ["", "A cluster in a tab"];
}

function find(items, name, what) {
  const item = items.find((each) => each.name === name);
  if (!item) {
    throw new Error(`there is no ${what} “${name.slice(0, 40)}”, only ${items.map((each) => each.name).join(", ")}`);
  }
  return item;
}

/** Returns the two parts of the heading. */
function open(part, fields) {
  if (lists[part]) return showList(part);
  if (part === "licenses") {
    player.state = "ready";
    return ["", "Licenses"];
  }
  if (part === "editor") {
    [byID("script").value, player.state] = [fields.get("text") ?? example, "ready"];
    return ["For teachers", "Write your own story"];
  }
  if (part === "story" || part === "slides") {
    const story = fields.has("text")
      ? parseCustomStory(fields.get("text"))
      : find(stories, fields.get(part) ?? stories[0].name, "story");
    if (part === "slides") showSlides(story, player);
    else storyPlayer.open(story, fields.get("step") ?? "1");
    return [stories.includes(story) ? `Story ${stories.indexOf(story) + 1} of ${stories.length}` : "", story.title];
  }
  const challenge = part === "challenge" && find(challenges, fields.get("challenge"), "challenge");
  sandbox.open(fields, challenge && withSeed(challenge, fields));
  return challenge
    ? [`Challenge ${challenges.indexOf(challenge) + 1}`, challenge.title]
    : ["Sandbox", "Click a member, a link or a message"];
}

/** The elements that each part of the page shows. */
const sections = {
  story: ["ring", "story"],
  slides: ["slides"],
  stories: ["contents"],
  sandbox: ["ring", "sandbox"],
  challenge: ["ring", "sandbox"],
  challenges: ["contents"],
  editor: ["editor"],
  licenses: ["licenses"],
};

function route() {
  const fields = currentFields();
  const names = [...fields.keys()].filter((name) => name !== "embed" && name !== "theme");
  const part = names.length === 0 ? "story" : Object.keys(sections).find((name) => fields.has(name));
  storyPlayer.close();
  sandbox.close();
  fill(byID("slides"));
  [player.onFrame, player.state] = [null, "loading"];
  if (["light", "dark"].includes(fields.get("theme"))) root.dataset.theme = fields.get("theme");
  document.body.classList.toggle("is-embedded", fields.has("embed"));
  const show = (...ids) =>
    ["problem", "contents", "ring", "story", "sandbox", "task", "editor", "slides", "licenses"].forEach((id) => {
      byID(id).hidden = !ids.includes(id);
    });
  show(...(sections[part] ?? []));
  for (const item of document.querySelectorAll("nav a")) item.ariaCurrent = item.hash.slice(1, 5) === part?.slice(0, 4);
  try {
    if (!part) throw new Error(`this page has no part “${names[0].slice(0, 40)}”`);
    const [kicker, title] = open(part, fields);
    [byID("kicker").textContent, byID("title").textContent] = [kicker, title];
    document.title = part === "sandbox" ? "Sandbox: a cluster in a tab" : title;
  } catch (error) {
    show();
    player.fail(
      error,
      null,
      fields.has("text") ? [link(["editor", ""], ["text", fields.get("text")]), "Edit the story."] : undefined,
    );
  }
}

byID("play-own").addEventListener("click", () => {
  const text = ["text", byID("script").value.toWellFormed()];
  // The browser's Back button then returns to this text.
  history.replaceState(null, "", link(["editor", ""], text));
  location.hash = link(["story", "own"], text);
});
addEventListener("hashchange", route);
route();

// For the browser's console, and for tests.
window.site = { player, storyPlayer, sandbox, stories, challenges };
