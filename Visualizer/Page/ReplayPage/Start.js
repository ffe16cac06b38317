// Start.js: reads the data at the end of the page, and connects the parts.
//
// The first element of the data is the table of contents, and the others are chapters (Replay.swift).
//
// READ NEXT  ChapterFacts.js

import { connectURLState } from "URLState.js";
import { connectControls } from "Controls.js";
import { connectOverview } from "Overview.js";
import { connectSearch } from "Search.js";
import { Viewer } from "Viewer.js";

const data = document.querySelectorAll('script[type="application/json"]');
const viewer = new Viewer();
viewer.load((number) => JSON.parse(data[number].textContent));

connectControls(viewer);
connectSearch(viewer);
connectURLState(viewer);
connectOverview(viewer);
new ResizeObserver(() => viewer.draw()).observe(document.getElementById("stages"));

// For the browser's console, and for tests.
window.viewer = viewer;
