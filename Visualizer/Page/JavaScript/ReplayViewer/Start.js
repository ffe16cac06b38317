// Start.js: the entry point of a replay, a self-contained page for stepping through a recorded run of a cluster.
//
// The run is embedded at the end of the page as JSON script elements (Replay.swift). The first is the table of
// contents, and the others are chapters. We hand them to a viewer, which holds the page's state, and connect the
// controls and views to it.
//
// READ NEXT  ChapterRows.js

import { connectControls } from "Controls.js";
import { byID } from "Elements.js";
import { connectOverview } from "Overview.js";
import { connectSearch } from "Search.js";
import { connectURLState } from "URLState.js";
import { Viewer } from "Viewer.js";

/** @import { Contents, EncodedChapter } from "Types/ReplayData.js" */

const [contentsScript, ...chapterScripts] = document.querySelectorAll('script[type="application/json"]');
/** @type {Contents} */
const contents = JSON.parse(contentsScript.textContent);
/** @type {(index: number) => EncodedChapter} */
const readChapter = (index) => JSON.parse(chapterScripts[index].textContent);
const viewer = new Viewer(contents, readChapter);

connectControls(viewer);
connectSearch(viewer);
connectURLState(viewer);
connectOverview(viewer);
new ResizeObserver(() => viewer.draw()).observe(byID("panes"));

// For the browser's console, for tests, and for pages that show a replay in an iframe (Player.js).
Object.assign(window, { viewer });
