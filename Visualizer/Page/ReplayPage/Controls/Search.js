// Search.js: finding the next step about a key, a request, a term or any text.
//
// A search looks at all events, also minor ones, and continues at the other end of the history. A key that is found is
// followed, and a request that is found is kept in its view.
//
// READ NEXT  URLState.js

/** For each kind of search, a function that returns the test for a step. */
const tests = {
  text: (text) => (step) => step.words.toLowerCase().includes(text.toLowerCase()),
  key: (text) => (step) => step.key.startsWith(text),
  term: (text) => (step) => step.term > 0 && step.term === Number(text),
  request: (text) => (step, chapter) =>
    step.sequence === Number(text) && chapter.tables.requests.some(({ from }) => from === step.from),
};

export function connectSearch(viewer) {
  const [by, field] = [document.getElementById("search-by"), document.getElementById("search-for")];
  document.getElementById("search").addEventListener("submit", (event) => event.preventDefault());
  field.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && field.value) search(viewer, by.value, field.value, event.shiftKey ? -1 : 1);
  });
}

function search(viewer, kind, text, direction) {
  const { pane } = viewer;
  const isWanted = tests[kind](text);
  const found = pane.find(viewer.step, direction, isWanted) ??
    pane.find(direction > 0 ? -1 : pane.last + 1, direction, isWanted);
  if (!found) return viewer.say(`No event matches the ${kind} “${text}”.`);
  if (kind === "key") Object.assign(viewer.settings, { key: found.key, request: -1 });
  if (kind === "request") Object.assign(viewer.settings, { key: "", request: found.from });
  viewer.go(found.from);
}
