"""test_replays_of_clusters.py: replays of real clusters (recorded_clusters.py) agree with their text diagrams.

Set ETCD_PICTURES to a directory to keep the traces, the replays and screenshots.
"""

import os
import re
import tempfile

import pytest
import recorded_clusters
import replay_moments
from replay_moments import Trace, Viewer, plain

from harness.servers import CHECKS_TIMING, IS_LONG
from harness.ui.visualizer import diagram_directory, printed

pytestmark = [pytest.mark.prerelease, pytest.mark.browser, pytest.mark.slow]

STEPS_PER_CHAPTER = 100_000
MAX_LOAD_MS = 3000
MAX_RENDER_MS = 100


@pytest.fixture
def browser():
    with Viewer() as browser:
        yield browser


def open_recording(browser, size, events=0):
    """Records a run and compares the views at its key moments. Returns the traces and the page's load time."""
    name = f"{size}-members"
    directory = recorded_clusters.record(size, tempfile.mkdtemp(prefix=name, dir=diagram_directory()), events)
    browser.show(name, "replay", "--from", directory)
    load_ms = browser.evaluate(
        "new Promise((done) => requestAnimationFrame(() => setTimeout(() => done(performance.now()))))"
    )
    trace = Trace(printed("export", "--from", directory), os.path.join(diagram_directory(), "moment.ndjson"))
    entries = 0
    for words in ("partitioned from", "replaces its log with the snapshot", ": add learner"):
        browser.search("text", words)
        assert words in browser.text(".event-text"), f"the replay has no event `{words}`"
        entries += trace.compare(browser, browser.evaluate("viewer.event"))
        browser.keep_screenshot(f"{name}-{words.split()[-1]}")
    assert entries > 0, "no entry was compared"
    return directory, load_ms


def test_a_replay_of_three_members_shows_requests_watchers_and_hostile_keys(browser):
    directory, _ = open_recording(browser, 3)
    for words in ("request: get load/0", "request: put load/5"):
        browser.press("Home")
        browser.search("text", words)
        replay_moments.request(browser, "--from", directory, "--color", "never")
    major = browser.evaluate("viewer.pane.chapter.events.filter((step) => step.isMajor).map((step) => step.text)")
    events = printed("timeline", "--details", "--from", directory, "--width", 500)
    assert [plain(words) for words in major] == replay_moments.timeline(events), "the sentences"

    # At the second watch event, the key shows its second value and its lease (cells 1 and 3).
    browser.press("Home")
    browser.search("text", "sends watcher")
    browser.search("text", "sends watcher")
    browser.click(f'.keys [data-name="store {browser.evaluate("viewer.pane.currentEvent.member")}"]')
    assert browser.texts(".keys .key td")[1:4:2] + browser.texts(".keys .lease") == [
        "green",
        "abc",
        "lease abc: TTL 3600 s",
    ], "the key `color`"
    assert re.search(r"of color: 2 changes sent, up to revision \d", browser.text(".watcher")), (
        f"the watcher: {browser.text('.watcher')}"
    )
    browser.keep_screenshot("three-watcher")

    # Markup in keys and values must stay text, even after it has passed through the URL.
    for key, value in recorded_clusters.HOSTILE.items():
        browser.search("key", key.decode()[:12])
        browser.search("text", "writes " + key.decode()[:8])
        browser.press("End")
        shown = browser.texts(".keys .key td")
        assert shown[0] == key.decode() and value.decode().startswith(shown[1].rstrip("…")) and "<" in shown[1], (
            f"{key} is shown as {shown}"
        )
        browser.open(browser.evaluate("location.href"))
        assert browser.evaluate(
            "[window.hacked, document.querySelectorAll('img, main script, svg[onload]').length]"
        ) == [None, 0], "markup"
    browser.click(".keys .key button")
    assert browser.count(".keys .key") > 8, "a click on the key that is followed does not show the others"


@pytest.mark.benchmark
def test_a_long_replay_of_five_members_continues_in_its_second_chapter(browser):
    _, load_ms = open_recording(browser, 5, events=105_000)

    # Time jumps within the first chapter, alternating between the two axes. The large stride scatters them, and
    # getBoundingClientRect forces a layout.
    browser.evaluate(f"window.moments = {12 if IS_LONG or CHECKS_TIMING else 4}")
    slowest_ms = browser.evaluate("""Math.max(...Array.from({ length: moments }, (_, number) => {
        const start = performance.now();
        viewer.settings.isTrueTime = number % 2 === 1;
        viewer.go((number * 37813) % 100000);
        document.body.getBoundingClientRect();
        return performance.now() - start;
    }))""")
    assert not CHECKS_TIMING or load_ms < MAX_LOAD_MS and slowest_ms < MAX_RENDER_MS, (
        f"it opens in {load_ms} ms, a moment takes {slowest_ms} ms"
    )

    # Roles, commit indexes and keys must carry over from the chapter's last step into the next chapter.
    state = (
        "[...document.querySelectorAll('.column-header .role, .logs .commit')]"
        ".map((node) => node.className.baseVal ?? Number(node.textContent) > 0)"
    )
    browser.evaluate("viewer.change({ isTrueTime: false }), viewer.go(99999)")
    before = browser.evaluate(state), browser.count(".keys .key")
    browser.press("ArrowRight", shift=True)
    assert browser.evaluate("document.getElementById('chapter').selectedIndex") == 1, "the chapter"
    assert (browser.evaluate(state), browser.count(".keys .key")) == before, "the state at the beginning of a chapter"
    browser.choose("#chapter", browser.texts("#chapter option")[0])
    browser.search("key", "end")
    assert browser.evaluate("viewer.event") > STEPS_PER_CHAPTER, "a search does not continue in the next chapter"
    print(f"it opens in {load_ms:.0f} ms, and the slowest moment takes {slowest_ms:.0f} ms")
