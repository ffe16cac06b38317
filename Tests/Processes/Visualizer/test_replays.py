"""test_replays.py: replays in a real browser: each control works, and each view agrees with the text diagrams.

Most histories are scenarios of the simulator. Set ETCD_PICTURES to a directory to keep the traces, the replays and
screenshots.

READ NEXT  test_replays_of_clusters.py
"""

import json
import os
import re
import tempfile
from pathlib import Path

import pytest
import replay_moments
from replay_moments import Trace, Viewer, plain

from harness.api import METHODS, pb
from harness.members import PATIENCE, wait_for
from harness.servers import CHECKOUT, Server
from harness.ui.visualizer import diagram_directory, printed

pytestmark = [pytest.mark.prerelease, pytest.mark.browser, pytest.mark.slow]


@pytest.fixture(scope="module")
def chromium():
    with Viewer() as browser:
        yield browser


@pytest.fixture
def browser(chromium):
    yield chromium
    chromium.reset()


def test_each_view_agrees_with_the_text_picture_of_its_moment(browser):
    # The steps to compare for each demo. A step beyond the end stands for the last one.
    for name, steps in (
        ("leader-dies", (211, 300)),
        ("follower-repair", range(150, 700, 120)),
        ("snapshot", (300, 9999)),
    ):
        browser.demo(name)
        if name == "leader-dies":
            replay_moments.sentences(
                browser, printed("demo", name, "--diagram", "timeline", "--details", "--width", 500)
            )
        trace = Trace(printed("demo", name, "--format", "ndjson"), os.path.join(diagram_directory(), "moment.ndjson"))
        for step in steps:
            assert trace.compare(browser, min(step, browser.evaluate("viewer.pane.reader.lastEvent"))) > 0, (
                f"{name}: no entry was compared"
            )
        replay_moments.request(browser, "demo", name, "--diagram")


def test_mouse_and_keyboard_move_through_the_events(browser):
    shortcuts = {
        "first": "Home",
        "last": "End",
        "step": "ArrowRight",
        "back": "ArrowLeft",
        "election": "e",
        "crash": "c",
        "commit": "m",
        "error": "r",
    }

    # Do everything twice: with the buttons, then with their keyboard shortcuts. Shift searches backward.
    for activate in (
        lambda name, **how: browser.click(f"#{name}", **how),
        lambda name, **how: browser.press(shortcuts[name], **how),
    ):
        browser.demo("leader-dies")
        for name, is_back, words in [
            ("step", False, "n2 starts (3.5.37)"),
            ("back", False, "n1 starts (3.5.37)"),
            ("commit", False, "n1 commits up to 4"),
            ("crash", False, "n1 crashes"),
            ("step", False, "n2 reaches its election timeout in term 2"),
            ("election", False, "n3 becomes candidate in term 3 and votes for itself"),
            ("commit", True, "n1 commits up to 5"),
            ("error", False, "n1 commits up to 5"),
        ]:
            activate(name, shift=is_back)
            browser.says(words)
        assert "error" in browser.text("#notice"), "the notice"
        activate("last")
        activate("back", shift=True)
        assert browser.evaluate("viewer.pane.reader.lastEvent - viewer.event") == 1, "the distance from the end"
        activate("first")
        browser.says("n1 starts (3.5.37)")
    browser.click('[data-episode="3"]')
    browser.says("n1 crashes")
    browser.demo("follower-repair")
    browser.press("r")
    assert re.search("truncates|no contact|rejects", browser.text(".event-text")), (
        f"this is no error: {browser.text('.event-text')}"
    )


def test_the_causes_of_an_election_lead_back_to_the_crash(browser):
    browser.demo("leader-dies")
    browser.search("text", "n3 becomes leader")
    browser.keep_screenshot("election")
    for words in [
        "n3 counts the vote from n2: 2 granted, 0 rejected",
        "n2 -> n3 vote granted",
        "n2 grants n3 its vote",
        "n3 -> n2 Vote t3 · last entry 5@2",
    ]:
        browser.click('[data-name="cause"]')
        browser.says(words)

    # The W key also follows the cause.
    for _ in range(20):
        if "election timeout" not in browser.text(".event-text"):
            browser.press("w")
    browser.says("n3 reaches its election timeout in term 2")
    why = plain(browser.text(".event-cause"))
    assert re.fullmatch(r"Because n3 heard nothing from its leader n1 for [\d.]+ s: n1 has crashed", why), (
        f"a timeout has the cause: {why}"
    )
    browser.press("w")
    browser.says("n1 crashes")
    assert not plain(browser.text(".event-cause")), (
        f"the traces do not know why n1 has crashed: {browser.text('.event-cause')}"
    )


def test_playing_moves_the_messages_at_the_chosen_speed(browser):
    browser.demo("leader-dies")
    browser.search("text", "n3 sends to n2: Vote")

    # Switch to the true-time axis and halve the speed.
    browser.press("t")
    browser.press("[")
    # Collects where the first message in flight is in each frame, until the moment has passed its arrival.
    browser.evaluate("""void (window.watching = new Promise((done) => {
        const places = new Set(), end = viewer.pane.currentEvent.time + 3000;
        const look = () => {
            places.add(document.querySelector(".in-flight.vote circle")?.getAttribute("cx"));
            viewer.pane.currentEvent.time >= end ? done(places.size) : requestAnimationFrame(look);
        };
        look();
    }))""")
    browser.press(" ")
    position_count = browser.evaluate("window.watching")
    assert position_count > 4, f"a message in flight was at only {position_count} places"
    assert browser.evaluate("viewer.speed") == 0.5, "the speed"
    browser.evaluate("viewer.play(true), viewer.speed = 0")
    browser.click("#play")
    assert [browser.text("#play"), browser.evaluate("viewer.isPlaying")] == ["Play", False], "the state after a pause"

    # Playback stops by itself at the end.
    browser.evaluate("viewer.go(viewer.pane.reader.lastEvent - 60)")
    browser.choose("#speed", "16")
    browser.click("#play")
    browser.wait_for(
        "viewer.speed === 16 && !viewer.isPlaying && !viewer.pane.filter.nextVisibleEvent(viewer.event, 1)"
    )


def test_filters_hide_members_and_kinds_and_searches_find_events(browser):
    browser.demo("leader-dies")
    browser.search("term", "3")
    browser.says("n2 -> n1 PreVote t3 · last entry 5@2 (never received)")
    assert browser.count(".message.lost") > 0 and browser.count(".message.notRecorded") == 0, (
        "the lost messages have no cross"
    )

    # Hide a member.
    browser.click('#member-switches [data-name="n1"]')
    assert [browser.texts(".column-header .name"), browser.texts('.logs [scope="row"]')] == [["n2", "n3"]] * 2, (
        "the members"
    )
    assert browser.count(".message.lost") == 0, "the messages to a hidden member"
    # The button keeps the focus although it is drawn again.
    browser.press("Enter")
    assert browser.count(".column-header") == 3, "the members"

    # Hide a kind of message.
    browser.click('#kind-switches [data-name="vote"]')
    browser.press("ArrowRight")
    browser.says("n3 ignores the vote request from n2: it heard from its leader recently")
    assert browser.count('[data-kind="vote"]') == 0, "the arrows of votes"
    browser.press("a")
    browser.press("Home")
    for _ in range(3):
        browser.press("ArrowRight")
    assert browser.evaluate("viewer.event") == 3, "the step after three of any kind"
    browser.press("a")

    # Searching for a key follows it, so stepping only visits its events.
    browser.search("key", "x")
    browser.says("n1 receives the request: put x")
    browser.press("End")
    browser.press("ArrowLeft")
    browser.says("n1 writes x at revision 2.0")
    browser.click("#follow")
    assert browser.text("#follow") == "follow x", "the button"
    browser.search("request", "42")
    browser.says("n1 receives the request: put x")
    browser.search("text", "no such words")
    assert "no such words" in browser.text("#notice"), "the notice"


def test_zooming_scales_both_kinds_of_axis(browser):
    browser.demo("leader-dies")
    browser.search("text", "n3 -> n2  Vote")

    def distance():
        # The vote request arrives 3 ms after the pre-vote.
        return browser.evaluate("""(() => {
            const y = (words) => [...document.querySelectorAll(".event-label")]
                .find((text) => text.textContent.includes(words)).getAttribute("y");
            return Math.round(y("n3 -> n2  Vote") - y("n2 -> n3  pre-vote granted"));
        })()""")

    # A zoom step scales the causal axis by 1.3. The time axis starts at 12 pixels per millisecond, and a step doubles
    # it.
    initial_distance = distance()
    browser.click("#zoom-in")
    assert distance() == round(initial_distance * 1.3), "the distance along causes"
    browser.click("#axis")
    assert distance() == 36, "3 ms in pixels"
    browser.press("+")
    browser.press("+")
    browser.click("#zoom-out")
    assert distance() == 72, "3 ms in pixels"
    browser.keep_screenshot("true-time")


def test_the_address_restores_the_page_without_the_network(browser):
    browser.demo("follower-repair")

    # Jump ahead two elections, then change the theme, projector mode, axis and zoom.
    for key in "eedpt+":
        browser.press(key)
    browser.click('#member-switches [data-name="n3"]')
    page = "[document.documentElement.dataset.theme, document.querySelector('main').innerHTML]"
    before = browser.evaluate(page)
    browser.open(link := browser.evaluate("location.href"))
    assert browser.evaluate(page) == before, f"the link {link} shows another page"

    # Invalid settings in the URL are ignored.
    browser.evaluate("""location.hash = 'view="details"&event=2&side=7&zoom="a"&hiddenKinds={'""")
    browser.wait_for("viewer.event === 1")
    assert browser.count(".column-header") == 3, "the members after a damaged address"
    assert "#event=" in link and all(url.startswith(("file:", "data:")) for url in browser.requests), (
        "the page uses the network"
    )


def test_the_page_has_looks_for_the_dark_a_projector_and_a_printer(browser):
    browser.demo("follower-repair")
    browser.search("text", "truncates")
    browser.press("ArrowLeft")

    def style(selector, name):
        return browser.evaluate(f"getComputedStyle(document.querySelector('{selector}')).{name}")

    light = style("section", "backgroundColor")
    assert [style(".committed", "borderStyle"), style(".conflicting", "textDecorationLine")] == [
        "solid",
        "line-through",
    ], "signs without colour"
    browser.click("#theme")
    assert style("section", "backgroundColor") != light, "the dark page is light"
    browser.keep_screenshot("dark")
    browser.click("#projector")
    assert style("html", "fontSize") == "19px", "the size for a projector"
    browser.keep_screenshot("projector")
    browser.evaluate("void (window.print = () => { window.printed = true; })")
    browser.click("#print")
    browser.call("Emulation.setEmulatedMedia", media="print")
    printed = [browser.evaluate("window.printed"), style("nav", "display"), style("section", "backgroundColor")]
    browser.keep_screenshot("print")
    browser.call("Emulation.setEmulatedMedia", media="")
    assert printed == [True, "none", light], "the printed page"
    browser.press("?")
    assert browser.evaluate("document.getElementById('election').title") in browser.texts("dialog[open] dd"), (
        "the list of keys is missing"
    )


def test_predictions_are_asked_before_their_answers_and_graded(browser):
    browser.demo("leader-dies", "--predict")

    # End stops at the next question. Always answer yes, alternating between keyboard and mouse, and record whether that
    # was right.
    asked = []
    browser.press("End")
    while question := browser.text(".question b"):
        if not asked:
            assert "grants" not in browser.text("main"), "the page shows the vote before the viewer has predicted it"
            assert browser.count("[data-episode], .strip-role.as-leader") == 0, "the timeline gives the winner away"
        if len(asked) == 8:
            browser.keep_screenshot("predict")
        browser.click('[data-name="Yes"]') if len(asked) % 2 else browser.press("y")
        asked.append((question, browser.count(".verdict .success") == 1))
        browser.press("End")
    for question in [
        ("Does n2 grant n1 its pre-vote for term 2?", True),
        ("Does n3 grant n2 its pre-vote for term 3?", False),
        ("n1 learns that entry 5 is on its own disk. Is the entry committed now?", False),
        ("n1 learns that entry 4 is on n2's disk. Is the entry committed now?", True),
    ]:
        assert question in asked, f"{question} is not among {asked}"

    browser.demo("leader-dies", "--predict")
    browser.press("End")
    browser.press("n")
    assert browser.count(".verdict .failure") == 1, "a wrong prediction counts as right"
    assert "n2 grants n1 its pre-vote. 0 of 1" in browser.text(".verdict")
    browser.press("End")
    browser.click(".question button:last-child")
    browser.press("End")
    assert browser.evaluate("viewer.pane.reader.lastEvent - viewer.event") == 0, "the distance from the end"


def test_two_futures_are_shown_side_by_side_from_their_first_difference(browser):
    browser.demo("leader-dies", "--skip-event", "n3-n2-vote-1")
    assert browser.count(".event-time") > 0, "the page shows no time"
    assert all("the first difference" in words for words in browser.texts(".event-time")), (
        f"it opens at {browser.texts('.event-time')}"
    )
    assert [plain(words) for words in browser.texts(".event-text")] == [
        "n3 sends to n2: Vote t3 · last entry 5@2",
        "n3 -> n2 Vote t3 · last entry 5@2 (never received)",
    ], "the first difference"
    left, right = browser.evaluate(
        "[...document.querySelectorAll('.pane')].map((pane) => pane.getBoundingClientRect().toJSON())"
    )
    assert left["right"] <= right["left"] and left["top"] == right["top"], "the futures are not side by side"
    browser.press("m")
    browser.keep_screenshot("what-if")
    browser.says("n3 commits up to 6")
    assert [words for words in browser.texts(".column-header") if words.startswith("n3")] == [
        "n3leaderterm 3",
        "n3candidateterm 3",
    ], "n3 at the same time"
    browser.click("#switch-pane")
    browser.press("e")
    assert "candidate in term 4" in browser.text(".pane:nth-child(2).is-active .event-text"), (
        "the other future has no second election"
    )
    browser.press("i")
    browser.press("ArrowLeft")
    assert len(set(browser.texts(".caption-body"))) == 1, "the futures differ before their first difference"


def test_no_step_shows_an_old_value_as_current_after_restarts(browser):
    """A server loses its newest revisions in a crash, and later runs without a trace."""
    traces = tempfile.mkdtemp(dir=diagram_directory())
    values = {}
    server = Server("ours")

    def run(*flags):
        server.flags = ["--backend-batch-interval=1h", *flags]
        server.start()
        for _ in range(2):
            value = f"v{len(values)}"
            with server.channel() as channel:
                reply = channel.unary_unary(METHODS["Put"].path)(
                    pb.PutRequest(key=b"k", value=value.encode()).SerializeToString(), timeout=PATIENCE
                )
            values[pb.PutResponse.FromString(reply).header.revision] = value

    # Four boots write two revisions each, from 2 to 9. The first crashes before committing its database, and the third
    # has no trace.
    run(f"--trace-dir={traces}")
    wait_for(
        lambda: printed("export", "--from", traces, "--format", "ndjson").count("revision-written") == 2,
        "the trace of both writes",
    )
    server.kill()
    for flags in [f"--trace-dir={traces}"], [], [f"--trace-dir={traces}"]:
        run(*flags)
        server.stop()
    browser.show("restarts", "replay", "--from", traces)
    views = browser.evaluate("""Array.from({ length: viewer.pane.reader.lastEvent + 1 }, (_, step) => (viewer.go(step),
        [".keys", ".keys .key td:nth-child(2)"].map((part) => document.querySelector(part)?.innerText)))""")

    # Every step must show the value at its revision. Inside a gap that the page admits to, that's the last recorded
    # value.
    seen = set()
    for step, (text, shown) in enumerate(views):
        if found := re.search(r"at revision (\d+)", text):
            revision = int(found[1])
            gap = re.search(r"Revisions (\d+) to (\d+) were not recorded", text)
            known = int(gap[1]) - 1 if gap and revision <= int(gap[2]) else revision
            assert shown == values.get(known), f"step {step}, at revision {revision}"
            seen.add(revision)

    # Revision 6 never appears: the last boot starts at 7.
    assert sorted(seen) == [1, 2, 3, 4, 5, 7, 8, 9], "the revisions"


def test_a_message_that_was_not_recorded_is_not_shown_as_lost(browser):
    """The trace of n2 begins in the middle, and that of n3 ends before a message arrives."""
    path = os.path.join(diagram_directory(), "missing.ndjson")
    events = [
        (json.loads(line), line) for line in printed("demo", "election", "--format", "ndjson").splitlines(keepends=True)
    ]

    # Cut both traces at the first message that the member received.
    since, until = (
        min(
            event["seq"]
            for event, _ in events
            if event["member"] == member and event["event"] == "raft-message-received"
        )
        for member in "23"
    )
    with open(path, "w") as file:
        file.writelines(
            line
            for event, line in events
            if {"1": True, "2": event["seq"] >= since, "3": event["seq"] < until}[event["member"]]
        )
    browser.show("missing", "replay", "--from", path)
    browser.press("End")
    browser.keep_screenshot("missing")
    assert browser.count(".message.notRecorded") > 0 and browser.count(".message.lost") == 0, (
        "a message that was not recorded is shown as lost"
    )
    assert browser.texts(".column-header")[-1] == "n3followerterm 1last known", "the member whose trace has ended"
    browser.search("text", "grants n1 its pre-vote")
    assert browser.texts(".column-header")[0] == "2unknown", "the member whose name and role are missing"


def test_a_replay_opens_with_the_ring_and_its_details_show_the_same_moment(browser):
    path = os.path.join(diagram_directory(), "replay.html")
    printed("demo", "leader-dies", "--format", "html", "-o", path)
    browser.load(f"file://{path}", "Boolean(window.viewer)")
    assert browser.texts(".member-name") == ["n1", "n2", "n3"], "the members"
    browser.click("#ring-play")
    browser.wait_for("Boolean(document.querySelector('.packet'))")
    browser.click("#ring-play")
    part = '.member[data-name="n1"] .role-label'
    for _ in range(40):
        if browser.text(part) != "down":
            browser.press("ArrowRight")
    assert browser.text(part) == "down" and "n1 crash" in browser.text("#event-caption"), browser.text("#event-caption")
    browser.click("#view")
    assert "n1 crash" in browser.text(".event-text"), f"the details say: {browser.text('.event-text')}"


def test_the_sources_of_the_page_are_short_and_parse_no_text_as_html():
    files = list(Path(CHECKOUT, "Visualizer/Page/JavaScript/ReplayViewer").rglob("*.*"))
    assert files, "found no sources"
    for file in files:
        source = file.read_text()
        code_lines = re.findall(r"(?m)^ *(?!//|/?\*)\S", source)
        assert len(code_lines) <= 300 and "innerHTML" not in source, f"{file} is too long, or parses text as HTML"
