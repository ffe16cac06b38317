// ProjectLinks.js: the links that leave this page, for the book's chapters and the source files.
//
// The page is a single file that gets copied around, and it can't ask whether a link works without using the network.
// So whichever script copies it into place also records the layout of the files around it, in a <meta> tag:
//
//     layout         written by             chapters          source files
//     checkout       Cluster.html           not rendered      Sources/NAME.swift
//     site           Tutorials/book/build   NAME.html         Sources/NAME.swift.html
//     archive        engine/handout.py      book/NAME.html    not included
//     archive-book   Tutorials/book/build   NAME.html         not included
//
// An archive has the page twice: where a checkout has it, and inside its rendered book. Its readers may have no
// network, so there we only link to the chapters.
//
// A copy that someone has saved elsewhere keeps its tag but has lost its neighbors, which we can tell from its URL.
// Like a checkout, it has no rendered book, so it links to the published site. That site's URL is only known once
// set-repository has run, and until then a story just names its chapter.
//
// READ NEXT  StoryAndChallengeLists.js

import { byID, element } from "Elements.js";

/** @import { Story } from "Types/Story.js" */

/** In every layout, this is the page's path, and `root` leads back up from it. */
const pathInProject = "/Visualizer/Pictures/cluster.html";
const root = "../../";

const layout = location.pathname.endsWith(pathInProject) ? metaContent("layout") : "saved copy";

/** The repository's URL, or null if the project hasn't been published. */
export const repositoryURL = metaContent("repository");

/** @param {string} name */
function metaContent(name) {
  return document.querySelector(`meta[name="${name}"]`)?.getAttribute("content") ?? null;
}

/** Returns the URL of the rendered book's directory, or null if there's none to link to. */
function bookURL() {
  if (layout === "site" || layout === "archive-book") return root;
  if (layout === "archive") return `${root}book/`;
  return metaContent("site");
}

/**
 * Returns the URL of a page of the book, or null if there's nowhere to link to.
 * @param {string} path Relative to Tutorials. It may end with a heading's fragment.
 */
export function chapterURL(path) {
  const book = bookURL();
  return book && book + path.replace("README.md", "index.md").replace(".md", ".html");
}

/**
 * Returns the URL of a source file, or null if there's nowhere to link to.
 * @param {string} path Relative to the checkout.
 */
function sourceURL(path) {
  if (layout === "archive" || layout === "archive-book") return null;
  if (layout === "checkout") return root + path;
  const book = bookURL();
  return book && `${book}${path}.html`;
}

/**
 * Creates the line that ends a story and says where to read more. Returns null for a story that has no chapter.
 * @param {Story} story
 */
export function furtherReading({ chapter, code }) {
  if (!chapter || !code) return null;
  const fileName = code.split("/").at(-1);
  return element(
    "span",
    { class: "further-reading" },
    externalLink(chapterURL(chapter), "Read the chapter") ?? chapterReference(chapter),
    externalLink(sourceURL(code), `See the code in ${fileName}`),
  );
}

/**
 * Names the project and a chapter that we can't link to, so that the reader can look for it.
 * @param {string} chapter Relative to Tutorials. It may end with a heading's fragment.
 */
function chapterReference(chapter) {
  /** @type {Record<string, string>} */
  const titles = JSON.parse(byID("chapter-titles").textContent);
  const [path] = chapter.split("#");
  return element(
    "span",
    { class: "chapter-reference" },
    ["Read more in the book ", element("i", {}, "etcd in Swift"), `, chapter “${titles[path]}”`],
    layout === "checkout" ? ` (Tutorials/${path}).` : ".",
  );
}

/**
 * Creates a link, or returns null if there's no URL. It opens in the whole window, even if the page is embedded.
 * @param {string | null} url
 * @param {string} label
 */
export function externalLink(url, label) {
  return url ? element("a", { href: url, target: "_top" }, label) : null;
}
