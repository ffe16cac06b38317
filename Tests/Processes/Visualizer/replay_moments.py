"""replay_moments.py: opens replays, and compares their views with the text diagrams of the same moment.

The page says which events came before its moment. A trace with only these events ends at that moment, and the last step
of its text diagrams must show what the page shows.
"""

import json
import os
import re

from harness.ui.browser import Browser
from harness.ui.visualizer import diagram_directory, printed

#: The fields that identify a trace event: its member, boot (epoch) and sequence number.
IDENTITY = re.compile(r'"member":"(\w+)","epoch":(\d+),"seq":(\d+)')


class Viewer(Browser):
    """A browser that shows replays."""

    def show(self, name, *words):
        """Runs the visualizer with these arguments, saves the replay under `name` and opens it."""
        path = os.path.join(diagram_directory(), f"{name}.html")
        printed(*words, "-o", path)
        self.open(f"file://{path}")

    def demo(self, name, *words):
        self.show(name + "".join(words), "demo", name, "--format", "html", *words)

    def says(self, words):
        """Asserts that this is the current step's caption."""
        assert plain(self.text(".is-active .event-text")) == words, "the sentence"

    def count(self, selector):
        return len(self.texts(selector))

    def search(self, kind, text):
        self.choose("#search-by", kind)
        self.evaluate("document.activeElement.blur()")
        self.press("/")
        self.type(text)
        self.press("Enter")
        self.press("Escape")


def plain(words):
    return " ".join(words.split())


def timeline(text):
    """The sentences of a timeline, without the counts of folded events."""
    # An event's line has its time, the members' lanes and then the sentence. Skip the time column and the lanes, then
    # any symbols before the first word.
    header = re.search(r"^ +ms  (.*)$", text, re.M)
    lines = [
        line[8 + len(header[1]) :] for line in text[header.end() :].splitlines() if re.match(r" *[\d.]*\d  ", line)
    ]
    assert lines, f"the timeline has no events:\n{text}"
    return [plain(re.sub(r" \(\+ \d.*", "", line[re.search(r"\w", line).start() :])) for line in lines]


def sentences(browser, text):
    """Steps through the whole replay, and checks that its captions are those of the text timeline."""
    shown = browser.evaluate("""(() => {
        const said = [], step = document.getElementById("step");
        viewer.go(0);
        for (let before = -1; viewer.event !== before; step.click()) {
            before = viewer.event;
            said.push(document.querySelector(".event-text").textContent);
        }
        return said;
    })()""")
    expected = timeline(text)
    for number, (one, other) in enumerate(zip(map(plain, shown), expected)):
        assert one == other, f"sentence {number}"
    assert len(shown) == len(expected), "the number of sentences"


class Trace:
    """The lines of a history, by the member, the boot and the number of their events."""

    def __init__(self, lines, path):
        self.path = path
        self.lines = {}
        names = {}
        for line in lines.splitlines():
            member, epoch, sequence = IDENTITY.search(line).groups()
            if '"event":"member-started"' in line:
                names[member] = json.loads(line)["name"]
            self.lines[names.get(member), int(epoch), int(sequence)] = line

    def compare(self, browser, step):
        """Compares the members, logs and keys at a step of the first chapter. Returns how many entries it compared."""
        events = browser.evaluate(f"""viewer.go({step}), viewer.pane.chapter.events.slice(0, {step + 1})
            .map((step) => [viewer.pane.recording.members[step.member], step.epoch, step.sequence])""")
        with open(self.path, "w") as file:
            file.writelines(self.lines[tuple(event)] + "\n" for event in events)
        # With --all, the diagram shows the newest entries, and not the last repair.
        diagram = printed("replication", "--from", self.path, "--width", 300, "--all")
        keys(browser, self.path, f"step {step}")
        return logs(browser, diagram, f"step {step}")


def logs(browser, picture, where):
    """Compares each member's state and Raft log with the replication diagram. Returns how many entries matched."""
    final_state = picture.split("At the end:")[1]
    # A cell starts in the same column as its index.
    columns = {
        int(index[0]): index.start() for index in re.finditer(r"\d+", re.search(r"(?m)^ +\d[ \d]*$", final_state)[0])
    }
    shown = browser.evaluate("""[...document.querySelectorAll(".logs tr")].slice(1).map((row, place) => ({
        head: [...document.querySelectorAll(".column-header")[place].children]
            .slice(1, 4).map((text) => text.textContent),
        indexes: [...document.querySelectorAll(".logs [scope=col]")].map((cell) => Number(cell.textContent)),
        boxes: Object.fromEntries([...row.querySelectorAll(".log-entry")]
            .map((box) => [box.dataset.index, [box.firstChild.textContent, box.classList[1]]])),
        numbers: [...row.querySelectorAll(".commit, .durable, .applied")].map((cell) => cell.textContent) }))""")

    compared = 0
    for member in shown:
        name, role, term = member["head"]

        # Skip a member with no events yet: the text diagram infers its state from the messages sent to it.
        if not term or term == "term 0":
            continue
        commit, durable, applied = member["numbers"]
        state = f"{name} is {role} in {term}, with commit {commit}, durable {durable}, applied {applied}"
        assert re.search(rf"{state}\b", " ".join(final_state.split())), (
            f"{where}: the page shows that {state}, and the picture:{final_state}"
        )

        # Compare the entries that both views show. In the text, ┃ follows the last committed entry and ! marks a
        # conflict.
        row = re.search(rf"(?m)^({name}\b.*)\n  commit {commit}\b", final_state)[1]
        for index in set(columns) & set(member["indexes"]):
            cell = re.match(r"term (\d+)\*?( !)?", row[columns[index] :])
            is_committed = index <= int(commit)
            assert "┃" not in row or (columns[index] < row.index("┃")) == is_committed, (
                f"{where}: the commit marker of {name}"
            )
            expected_box = cell and [cell[1], "conflicting" if cell[2] else "committed" if is_committed else "open"]
            assert member["boxes"].get(str(index)) == expected_box, f"{where}: entry {index} of {name}"
            compared += 1
    return compared


def keys(browser, path, where):
    """Compares the version and the revision of the key that changed last."""
    row = browser.texts(".keys .key:nth-child(2) td")
    if not row:
        return

    # The row's cells start with the key, its value and its version. The text writes a version as "v3" and a revision as
    # "main.sub".
    member, revision = re.match(r"(\S+) at revision (\d+)", browser.text(".keys .heading .note")).groups()
    text = printed("mvcc", "--details", "--from", path, "--members", member, "--keys", row[0], "--width", 500)
    assert row[2] == re.findall(r" ║?v(\d+)(?=\s)", text.split("\n1  ")[0])[-1], f"{where}: the version of {row[0]}"
    newest = browser.texts(".keys .key:nth-child(2) .revisions button")[-1]
    assert newest == re.findall(r"(\d+)\.\d", re.findall(r"^in the file.*", text, re.M)[-1])[-1], (
        f"{where}: the revision of {row[0]}"
    )
    assert int(revision) >= int(newest), f"{where}: the store is at revision {revision}, but has {newest}"


def request(browser, *source):
    """Compares a request on the page with the `write` or `read` diagram.

    `source` is the part of the command line before the diagram's name. A diagram shows a member's latest request for a
    key, so we first go to the latest one that's like the current request.
    """
    heading = r"(\S+) (\S+).* · request (\d+) of (\S+)"
    verb, key, _, member = re.match(heading, browser.text(".request .heading .note")).groups()
    browser.evaluate(f"""viewer.go(viewer.pane.chapter.tables.requests.findLast((request) =>
        request.command.startsWith("{verb} ") && request.key === "{key}" &&
        viewer.pane.recording.members[request.member] === "{member}").startEvent)""")
    number = re.match(heading, browser.text(".request .heading .note"))[3]
    diagram = "read" if verb == "get" else "write"
    text = printed(*source, diagram, "--details", "--keys", key, "--members", member, "--width", 200)
    assert f"request {number} on" in text, "the diagram shows another request"
    table = re.search(r"to scale\n(.*?^total.*?$)", text, re.S | re.M)[1]
    expected = [re.match(r"(.*?) +([\d.]+ \S?s)\b", line).groups() for line in table.splitlines()]
    cells = browser.texts(".request .phase td:not(.bar-cell)")
    assert list(zip(cells[::2], cells[1::2])) == expected, f"the durations of request {number}"
