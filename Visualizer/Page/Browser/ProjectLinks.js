// ProjectLinks.js: the links that leave this page, for the book's chapters and the source files.
//
// The page is a single file that gets copied around, and it can't ask whether a link works without using the network.
// So whichever script copies it into place also records the layout of the files around it, in a <meta> tag:
//
//     layout      written by                  chapters              source files
//     checkout    Cluster.html                Tutorials/NAME.md     Sources/NAME.swift
//     archive     labs/handout.py             Tutorials/NAME.md     not included
//     site        scripts/book/build          NAME.html             Sources/NAME.swift.html
//
// A copy that someone has saved elsewhere keeps its tag but has lost its neighbors, which we can tell from its URL.
// Whatever isn't nearby links to the published site instead. That site's URL is only known once set-repository has run,
// and until then we leave those links out.
//
// READ NEXT  StoryAndChallengeLists.js

import { element } from "Elements.js";

/** @import { Story } from "Types/Story.js" */

/** In every layout, this is the page's path, and `root` leads back up from it. */
const pathInProject = "/Visualizer/Pictures/cluster.html";
const root = "../../";

const layout = location.pathname.endsWith(pathInProject) ? metaContent("layout") : "saved copy";
const siteURL = layout === "site" ? root : metaContent("site");

/** The repository's URL, or null if the project hasn't been published. */
export const repositoryURL = metaContent("repository");

/** @param {string} name */
function metaContent(name) {
  return document.querySelector(`meta[name="${name}"]`)?.getAttribute("content") ?? null;
}

/**
 * Returns the URL of a page of the book, or null if there's nowhere to link to.
 * @param {string} path Relative to Tutorials. It may end with a heading's fragment.
 */
export function chapterURL(path) {
  if (layout === "checkout" || layout === "archive") return `${root}Tutorials/${path}`;
  return siteURL && siteURL + path.replace("README.md", "index.md").replace(".md", ".html");
}

/**
 * Returns the URL of a source file, or null if there's nowhere to link to.
 * @param {string} path Relative to the checkout.
 */
function sourceURL(path) {
  if (layout === "checkout") return root + path;
  return siteURL && `${siteURL}${path}.html`;
}

/**
 * Creates the links that end a story, or returns null if it has none.
 * @param {Story} story
 */
export function furtherReading({ chapter, code }) {
  if (!chapter || !code) return null;
  const fileName = code.split("/").at(-1);
  const links = [
    externalLink(chapterURL(chapter), "Read the chapter"),
    externalLink(sourceURL(code), `See the code in ${fileName}`),
  ];
  return links.some(Boolean) ? element("span", { class: "further-reading" }, links) : null;
}

/**
 * Creates a link, or returns null if there's no URL. It opens in the whole window, even if the page is embedded.
 * @param {string | null} url
 * @param {string} label
 */
export function externalLink(url, label) {
  return url ? element("a", { href: url, target: "_top" }, label) : null;
}
