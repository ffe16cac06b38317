// site.js: embeds stories and replays in the pages, links diagrams to their full size, and labels the arrows to the
// previous and next page.
//
// When a paragraph contains only a link to a story or replay, `build` marks it as a `.player`. The link becomes the
// caption, and it's all the reader sees in print or without JavaScript.
"use strict";

(() => {
  /** A replay has five views, so in a window narrower than this many pixels it stays a link. */
  const MIN_REPLAY_WIDTH = 900;

  /** mdBook sets the current theme as a class on this element. */
  const root = document.documentElement;

  /**
   * Adds an iframe that shows the story or replay that `player` links to.
   * @param {Element} player
   */
  function embedPlayer(player) {
    const link = /** @type {HTMLAnchorElement} */ (player.querySelector("a"));
    const isReplay = !link.pathname.endsWith("/cluster.html");
    if (isReplay && innerWidth < MIN_REPLAY_WIDTH) return;

    const frame = document.createElement("iframe");
    frame.title = link.textContent;
    player.classList.toggle("replay", isReplay);

    function updateFrameURL() {
      const theme = root.matches(".light, .rust") ? "light" : "dark";
      const url = isReplay ? link.href : `${link.href}&embed&theme=${theme}`;
      if (frame.src !== url) frame.src = url;
    }

    // A story's iframe compiles a whole server, so don't load it until the reader scrolls near it. `loading="lazy"`
    // would start three screens earlier. From then on, keep its theme in sync with the book's.
    whenNearViewport(frame, () => {
      updateFrameURL();
      new MutationObserver(updateFrameURL).observe(root, { attributeFilter: ["class"] });
    });
    player.prepend(frame);
  }

  /**
   * Calls `callback` once, when the element is about to scroll into view.
   * @param {Element} element
   * @param {() => void} callback
   */
  function whenNearViewport(element, callback) {
    const observer = new IntersectionObserver((changes) => {
      if (!changes.some((change) => change.isIntersecting)) return;
      observer.disconnect();
      callback();
    }, { rootMargin: "200px" });
    observer.observe(element);
  }

  function linkDiagramsToFullSize() {
    /** @type {NodeListOf<HTMLImageElement>} */
    const diagrams = document.querySelectorAll("main p > img");
    for (const diagram of diagrams) {
      const link = document.createElement("a");
      link.href = diagram.src;
      diagram.replaceWith(link);
      link.append(diagram);
    }
  }

  /** Labels the arrows to the previous and next page with those pages' titles from the sidebar. */
  function labelChapterArrows() {
    /** @type {NodeListOf<HTMLAnchorElement>} */
    const chapters = document.querySelectorAll("#mdbook-sidebar a");
    /** @type {NodeListOf<HTMLAnchorElement>} */
    const arrows = document.querySelectorAll(".mobile-nav-chapters");
    for (const arrow of arrows) {
      const chapter = [...chapters].find(({ href }) => href === arrow.href);
      const title = chapter?.textContent ?? arrow.title;
      arrow.textContent = arrow.matches(".next") ? `${title} →` : `← ${title}`;
      arrow.setAttribute("aria-label", `${arrow.title}: ${title}`);
    }
  }

  if (!location.pathname.endsWith("/print.html")) document.querySelectorAll(".player").forEach(embedPlayer);
  linkDiagramsToFullSize();
  addEventListener("DOMContentLoaded", labelChapterArrows);
})();
