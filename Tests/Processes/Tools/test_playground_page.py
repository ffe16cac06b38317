"""test_playground_page.py: the live page (`playground --page`) shows a real cluster in Chromium, and controls it.

The page draws the members as a ring, with a timeline of numbered episodes below it and a terminal next to that. It
polls the playground, which sends its most recent trace events in full and only a summary of the older ones.
`playground replay` saves a run as a similar page.

A test has two handles: `cluster` sends commands over HTTP, and `browser` clicks and types like a user. In JavaScript
snippets, `live` is the page's own state (Live.js). Set ETCD_PICTURES to a directory to keep screenshots.

test_playground_page_access.py checks who can reach the page, and what they're allowed to do.
"""

import pathlib
import re
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from xml.etree import ElementTree

import pytest

from harness.members import wait_for
from harness.servers import CHECKS_TIMING, at_end, work_directory
from harness.ui.live_page import LiveCluster, LivePage

pytestmark = pytest.mark.browser

#: Captions for single events, which go by too quickly to read.
TRANSIENT_CAPTIONS = r"commits up to|replies to request|heartbeat|->|undefined|NaN"
#: Once the traces have grown by this much, an event is no longer among the recent ones.
RECENT_EVENTS_BYTES = 400_000
#: More trace data than a replay includes in full detail (`replayBytes` in DrawCommands.swift).
OVERSIZED_REPLAY_BYTES = 28_000_000


@pytest.fixture
def fast_cluster():
    """A cluster with the default timeouts, for tests that need an election."""
    return LiveCluster()


@pytest.fixture
def cluster():
    """A cluster in slow motion. With an election timeout of five seconds, even a busy machine keeps its leader."""
    return LiveCluster("--slow-motion")


@pytest.fixture(scope="module")
def chromium():
    with LivePage(1280, 720) as browser:
        yield browser


@pytest.fixture
def browser(chromium):
    """The shared browser, reset after each test."""
    yield chromium
    chromium.reset()


def role_label(name):
    """Returns the CSS selector for the label that shows a member's role."""
    return f'.member[data-name="{name}"] .role-label'


def wait_for_entry(browser, label):
    """Waits until all three members show a committed entry with this label."""
    selectors = [f'[data-name="{name}"] .cell.is-committed[data-label="{label}"]' for name in ("n1", "n2", "n3")]
    wait_for(lambda: all(map(browser.texts, selectors)), f"the entry {label} in every log")


def push_out_of_recent_events(cluster, read_command):
    """Repeats a read, which is traced but adds no log entries, until everything before it is only in the summary."""
    target_bytes = cluster.trace_bytes() + RECENT_EVENTS_BYTES
    while cluster.trace_bytes() < target_bytes:
        cluster.run(read_command)


# ---- The ring and its caption

#: JavaScript that looks at the page 30 times over three seconds, which spans several polls.
TAKE_SAMPLES = """(async () => {
    const count = (selector) => document.querySelectorAll(selector).length;
    const samples = [];
    while (samples.length < 30) {
        // After a late poll, the page reaches the very end of its data. No member's trace may have stopped by then.
        const { members } = live.present.scene(live.present.now);
        samples.push({
            recordedMembers: members.filter((member) => !member.isUnrecorded).length,
            runningMembers: count(".member:not(.is-unrecorded, .is-down)"),
            leaders: count(".member.is-leader"),
            caption: document.getElementById("event-caption").textContent,
        });
        await new Promise((done) => setTimeout(done, 100));
    }
    return samples;
})()"""


def assert_steady(browser):
    """Checks that the page keeps showing three members, a leader and a readable caption. Returns the captions."""
    samples = browser.evaluate(TAKE_SAMPLES)
    for sample in samples:
        assert sample["recordedMembers"] == sample["runningMembers"] == 3, sample
        assert sample["leaders"] == 1, sample
        assert not re.search(TRANSIENT_CAPTIONS, sample["caption"]), sample
    return {sample["caption"] for sample in samples}


def test_an_idle_page_is_steady_and_labels_earlier_entries(cluster, browser):
    cluster.run("put old 1")
    push_out_of_recent_events(cluster, "get old")
    # This key would get lost if the page kept its labels in a plain JavaScript object.
    cluster.run("put __proto__ 3")
    cluster.run("put new 2")
    browser.begin(cluster.url)
    for label in ("old=1", "__proto__=3", "new=2"):
        wait_for_entry(browser, label)
    assert not browser.texts('.cell[data-label="…"]')
    browser.expect("#event-caption", "put new 2: (?!.*under load)")
    assert len(assert_steady(browser)) == 1, "the caption changed although nothing happened"
    browser.keep_screenshot("idle")


def test_the_caption_explains_the_entries_that_a_log_starts_with(cluster, browser):
    browser.begin(cluster.url)
    wait_for_entry(browser, "setup")
    browser.expect("#event-caption", "“setup” entries")
    labels = browser.evaluate("live.scene.members[0].entries.map(({ label }) => label)")
    assert set(labels) == {"", "setup"}


#: JavaScript that records each member's timer in every frame, by the cluster's time.
RECORD_TIMERS = """window.timerSamples = [];
    const draw = live.draw.bind(live);
    live.draw = (scene, ...rest) => {
        for (const { name, timer, role } of scene.members) timerSamples.push({ name, timer, role, time: scene.time });
        draw(scene, ...rest);
    }"""


def test_an_arc_runs_down_at_the_speed_of_the_real_timer(cluster, browser):
    """In slow motion, a timeout takes 5 to 10 s. The page has to show that before it knows when the timer will fire."""
    leader, *followers = cluster.roles()
    browser.begin(cluster.url)
    browser.evaluate(RECORD_TIMERS)
    cluster.run(f"kill {leader}")
    browser.wait_for(f"live.scene.members.some(({{ name, role }}) => role === 'leader' && name !== '{leader}')")

    # Without heartbeats, an arc shrinks by a constant fraction of the timeout per second. A member on a busy machine
    # can be late, and an arc that's stretched to end at the real timeout is then a little slower.
    for name in followers:
        samples = browser.evaluate(f"timerSamples.filter((each) => each.name === '{name}' && each.timer !== null)")
        timeouts = [
            (after["time"] - before["time"]) / (before["timer"] - after["timer"])
            for before, after in zip(samples, samples[1:])
            if before["timer"] > after["timer"] > 0 and after["time"] > before["time"]
        ]
        assert 4_000 < statistics.median(timeouts) < 11_000, name


def test_the_page_shows_typed_and_external_requests_and_completes_their_keys(cluster, browser):
    browser.begin(cluster.url)
    browser.enter("put color red")
    browser.expect("#output div", "› put color red\nOK")
    wait_for_entry(browser, "color=red")

    endpoint = re.search(r"--listen-client-urls[ =](\S+)", cluster.cli.run("commands"))[1]
    assert cluster.cli.etcdctl(f"--endpoints={endpoint}", "put outside <img>") == "OK\n"
    wait_for_entry(browser, "outside=<img>")
    browser.expect("#event-caption", "put outside")
    browser.wait_for("""Boolean(document.querySelector('[data-episode][title*="put outside"]'))""")

    for typed, completed in (("ge", "get "), ("ou", "outside "), ("--end", "--endpoints="), ("f", "follower ")):
        browser.type(typed)
        browser.press("Tab")
        browser.wait_for(f"document.getElementById('command-input').value.endsWith('{completed}')")
    browser.press("Enter")
    browser.expect("#output div", "› get outside --endpoints=follower\noutside\n<img>")
    assert not browser.texts("main img"), "a value was parsed as HTML"


# ---- The terminal


def bounds(browser, selector):
    """Returns an element's bounding rectangle."""
    return browser.evaluate(f"document.querySelector('{selector}').getBoundingClientRect().toJSON()")


def enter_and_wait(browser, line):
    """Types a command into the page and waits for its output."""
    browser.enter(line)
    browser.expect("#output .is-typed:not(.is-pending):has(+ div)", f"› {line}$")
    # This is a promise, so evaluating it waits until the command has finished.
    browser.evaluate("live.commandQueue")


#: The edges of the output window that cut off part of the latest command's output.
CLIPPED_EDGES = """(() => {
    const output = document.getElementById("output");
    const range = new Range();
    range.setStartBefore([...output.querySelectorAll(".is-typed")].at(-1));
    range.setEndAfter(output.lastChild);
    const text = range.getBoundingClientRect();
    const frame = output.getBoundingClientRect();
    const overflow = {
        top: Math.max(0, frame.top) - text.top,
        left: -text.left,
        right: text.right - frame.left - output.clientWidth,
        bottom: text.bottom - frame.bottom,
    };
    return Object.keys(overflow).filter((edge) => overflow[edge] > 1);
})()"""


@pytest.mark.parametrize(
    ("width", "height"),
    [
        (1280, 720),
        (390, 844),
        pytest.param(1920, 1080, marks=pytest.mark.prerelease),
        pytest.param(1024, 768, marks=pytest.mark.prerelease),
    ],
)
def test_output_is_readable_and_never_resizes_the_ring(cluster, browser, width, height):
    browser.resize(width, height)
    at_end(lambda: browser.resize(1280, 720))
    cluster.run("data kubernetes")
    browser.begin(cluster.url)
    ring = bounds(browser, "#ring")

    # Only output that is larger than the ring may scroll, and we must see its beginning.
    # On a phone, tables also scroll sideways.
    table_edges = {"right"} if width < 600 else set()
    commands = {
        "status": table_edges,
        "endpoint status -w table": table_edges,
        "help": {"bottom"},
        "get / --prefix": {"bottom"},
        "kill n9": set(),
    }
    for line, scrolling_edges in commands.items():
        enter_and_wait(browser, line)
        browser.keep_screenshot(f"output-{width}-{line.split()[0]}")
        assert bounds(browser, "#ring") == ring, f"`{line}` resized the ring"
        wait_for(
            lambda allowed=scrolling_edges: set(browser.evaluate(CLIPPED_EDGES)) <= allowed,
            f"the output of `{line}` to be visible",
        )


def test_long_output_only_covers_the_ring_while_it_is_wanted(cluster, browser):
    browser.begin(cluster.url)
    collapsed = bounds(browser, "#terminal")
    for dismiss in (
        lambda: browser.press("Escape"),
        lambda: browser.click("#title"),
        lambda: browser.click("#expand"),
        lambda: enter_and_wait(browser, "put a 1"),
    ):
        enter_and_wait(browser, "help")
        wait_for(lambda: bounds(browser, "#terminal") != collapsed, "the terminal to expand")
        dismiss()
        assert bounds(browser, "#terminal") == collapsed

    # Output that this tab didn't ask for neither expands the terminal nor interrupts someone who is reading.
    cluster.run("endpoint status -w table")
    browser.expect("#output", "IS LEADER")
    assert bounds(browser, "#terminal") == collapsed
    browser.click("#expand")
    browser.evaluate("document.getElementById('output').scrollTop = 100")
    cluster.run("put b 2")
    browser.expect("#output", "put b 2")
    assert browser.evaluate("document.getElementById('output').scrollTop") == 100


# ---- Faults


def cell_labels(browser, name):
    """The labels of a member's log from left to right: INDEX@TERM for an entry, and +COUNT for a gap."""
    return browser.evaluate(f"""[...document.querySelectorAll('[data-name="{name}"] .index')]
        .sort((one, other) => one.getBoundingClientRect().x - other.getBoundingClientRect().x)
        .map((node) => node.textContent)""")


@pytest.mark.parametrize(
    ("restarts", "unsynced", "expected_cells"),
    [
        pytest.param(True, 6, "entry entry gap entry entry", id="middle"),
        pytest.param(True, 10, "entry entry entry entry gap", id="end", marks=pytest.mark.prerelease),
        pytest.param(False, 10, "gap", id="everything", marks=pytest.mark.prerelease),
    ],
)
def test_entries_that_the_page_has_not_loaded_are_marked_as_a_gap(cluster, browser, restarts, unsynced, expected_cells):
    """The summary only has the end of a member's log at its last restart, and its last eight appends.

    Those eight normally fill the member's card. But a crash loses the appends that weren't fsynced, which exposes the
    unknown part of the log. With 6 unsynced writes, two of the eight survive, and with 10, none does:

        in the log        [ before the restart ] [ 10 synced writes ] [ 2 synced writes ] [ 6 unsynced writes ]
        in the summary    [ before the restart ]                      [ ------------ the last eight --------- ]
        after the crash   entry  entry           gap                  entry  entry
    """
    leader, follower, _ = cluster.roles()
    if restarts:
        cluster.run(f"restart {follower}")
        cluster.retry(f"get synced --endpoints={follower}")
    for number in range(12):
        cluster.run(f"put synced {number} --endpoints={follower}")
    browser.begin(cluster.url)
    wait_for_entry(browser, "synced=11")
    last_synced_index = browser.evaluate("live.scene.members[0].entries.at(-1).index")
    assert not browser.texts(".is-gap")

    cluster.run(f"hang-disk {follower}")
    for number in range(unsynced):
        cluster.run(f"put unsynced {number} --endpoints={follower}")
    push_out_of_recent_events(cluster, f"get synced --endpoints={leader}")
    cluster.run(f"kill {follower}")
    browser.expect(role_label(follower), "down")
    browser.wait_for("document.getAnimations().length === 0")
    browser.keep_screenshot(f"gap-{restarts}-{unsynced}")

    labels = cell_labels(browser, follower)
    assert " ".join("gap" if label.startswith("+") else "entry" for label in labels) == expected_cells

    # Together, the entries and the gap must account for every index from the first cell to the end of the synced log.
    first_index = int(labels[0].partition("@")[0]) if restarts else 1
    covered_indexes = sum(int(label) if label.startswith("+") else 1 for label in labels)
    assert covered_indexes == last_synced_index - first_index + 1, labels


def write_under_one_leader(cluster):
    """Puts a key at the leader, and returns that leader and the command.

    On a busy machine the leader can change at any time, so we try again until one leader has seen a write through.
    """
    for attempt in range(10):
        leader = cluster.roles()[0]
        command = f"put before {attempt}"
        status, _ = cluster.attempt(f"{command} --endpoints={leader}")
        if status == 200 and cluster.roles()[0] == leader:
            return leader, command
    pytest.fail("the leader keeps changing")


def wait_for_a_caption_about_the_new_leader(browser):
    def names_the_leader():
        leader = browser.text(".member.is-leader .member-name")
        return leader and re.search(rf"{leader} [a-z ]*term \d", browser.text("#event-caption"))

    wait_for(names_the_leader, "a caption that names the new leader")


def rewind_to_episode(browser, title):
    """Clicks an episode in the timeline, and returns its number."""
    episode = f'[data-episode][title*="{title}"]'
    number = browser.evaluate(f"document.querySelector('{episode}').dataset.episode")

    # The timeline rescales as it grows, so a click can miss.
    def click_selects_it():
        browser.click(episode)
        return browser.text("#open-diagram") == f"Diagram {number}"

    wait_for(click_selects_it, "the episode to be selected")
    return number


def download_diagram(browser, episode_number):
    """Opens the selected episode's diagram, downloads it and closes it again. Returns the text in the SVG file."""
    downloads = work_directory()
    browser.call("Page.setDownloadBehavior", behavior="allow", downloadPath=downloads)
    browser.click("#open-diagram")
    browser.wait_for("document.querySelector('#diagram[open] img')?.naturalWidth > 0")
    browser.keep_screenshot("diagram")
    browser.click("#download")
    file = pathlib.Path(downloads, f"episode-{episode_number}.svg")
    wait_for(lambda: file.exists() and file.stat().st_size, "the download")
    browser.click("#diagram button")
    return " ".join(ElementTree.parse(file).getroot().itertext()).replace("\N{NO-BREAK SPACE}", " ")


def wait_for_leader_in_details(browser, name):
    """Opens the detailed replay, waits until it shows this member as the leader, and closes it again."""
    browser.click("#details")
    replay = "document.querySelector('#replay[open] iframe')?.contentDocument"
    headers = f"[...{replay}?.querySelectorAll('.column-header') ?? []]"
    browser.wait_for(f"{headers}.some((header) => header.textContent.startsWith('{name}leader'))")
    browser.click("#replay button")


def test_a_failover_can_be_caused_rewound_and_downloaded_from_the_page(fast_cluster, browser):
    browser.begin(fast_cluster.url)
    old_leader, write = write_under_one_leader(fast_cluster)

    # Kill the leader from its menu. A second after the election, the caption must have settled.
    browser.use_menu(old_leader, "kill")
    browser.expect(role_label(old_leader), "down")
    assert not fast_cluster.cli.processes(old_leader)
    assert len(fast_cluster.cli.processes()) == 2
    wait_for_a_caption_about_the_new_leader(browser)
    browser.wait_for(f"live.time > {browser.evaluate('live.time')} + 1000")
    assert not re.search(TRANSIENT_CAPTIONS, browser.text("#event-caption"))
    assert browser.texts(".strip-outage")
    browser.keep_screenshot("failover")

    # Rewind to the write, when the old leader was still in charge.
    episode_number = rewind_to_episode(browser, write)
    browser.expect(role_label(old_leader), "leader")
    assert browser.text("#go-live") == "Go live"
    browser.keep_screenshot("rewound")
    assert "put before" in download_diagram(browser, episode_number)
    wait_for_leader_in_details(browser, old_leader)

    # Return to the present and restart the killed member.
    browser.click("#go-live")
    browser.expect(role_label(old_leader), "down")
    assert browser.text("#go-live") != "Go live"
    browser.use_menu(old_leader, "start")
    browser.expect(role_label(old_leader), "follower|leader")


def test_heal_works_while_a_write_hangs(cluster, browser):
    """If `heal` had to wait for the write, the write would time out instead of succeeding."""
    for name in cluster.roles()[1:]:
        cluster.retry(f"hang-disk {name}")
    with ThreadPoolExecutor() as pool:
        write = pool.submit(cluster.run, "put a 1")
        wait_for(lambda: any(row.startswith("Still waiting") for row in cluster.output()), "the write to hang")
        cluster.retry("heal")
        assert write.result().endswith("OK")


def test_the_heal_button_does_not_queue_behind_a_typed_command(cluster, browser):
    # A starved browser can't beat a real write's timeout, so we replace `fetch` to make this one hang forever.
    browser.begin(cluster.url)
    browser.evaluate("""{ const send = fetch;
        window.fetch = (url, options) => options.body === "put a 2" ? new Promise(() => {}) : send(url, options); }""")
    browser.enter("put a 2")
    heals = cluster.output().count("› heal")
    browser.click("#heal")
    wait_for(lambda: cluster.output().count("› heal") > heals, "the page to send `heal`")


@pytest.mark.prerelease
def test_the_page_shows_outages_and_keeps_its_labels_across_a_restart(fast_cluster, browser):
    fast_cluster.run("load 1")
    browser.begin(fast_cluster.url)
    fast_cluster.run("stop")
    browser.expect("#event-caption", "[Ww]rites are unavailable")
    fast_cluster.run("start")
    target_bytes = fast_cluster.trace_bytes() + RECENT_EVENTS_BYTES
    wait_for(lambda: fast_cluster.trace_bytes() > target_bytes, "the restart to drop out of the recent events")
    assert browser.texts('.cell[data-label="load"]')
    assert not browser.texts('.cell[data-label="…"]')

    for name in fast_cluster.roles()[:2]:
        fast_cluster.run(f"kill {name}")
    browser.enter("put waiting 1")
    browser.expect("#event-caption", r"put waiting.*Waiting for n\d")


def test_the_timeline_starts_over_with_a_new_cluster(fast_cluster, browser):
    fast_cluster.retry("put color green")
    browser.begin(fast_cluster.url)
    wait_for_entry(browser, "color=green")
    for name in "n1", "n2", "n3":
        fast_cluster.cli.run(f"wipe {name}")
    fast_cluster.run("start")
    fast_cluster.retry("put color red")

    browser.wait_for("""Boolean(document.querySelector('[data-episode][title*="put color red"]'))""")
    wait_for_entry(browser, "color=red")
    assert not browser.texts('[data-episode][title*="green"]')
    browser.keep_screenshot("new-cluster")


@pytest.mark.prerelease
def test_a_delayed_write_is_not_answered_on_the_ring_before_it_commits(cluster, browser):
    for name in cluster.roles()[1:]:
        cluster.run(f"delay {name} 300")
    cluster.run("put slow 1")
    browser.begin(cluster.url)
    browser.expect("#event-caption", "put slow 1: revision")
    # Just after the reply leaves for the client, the leader's last entry must already be drawn as committed.
    state = browser.evaluate("""live.animationAt(live.episode.start).then((animation) => {
        const reply = animation.packets.find(({ to }) => to === "");
        const leader = animation.scene(reply.start + 0.001).members.find(({ role }) => role === "leader");
        return leader.entries.at(-1).state;
    })""")
    assert state == "committed"


@pytest.mark.prerelease
def test_each_menu_item_has_the_effect_of_its_command(cluster, browser):
    browser.begin(cluster.url)
    name = cluster.roles()[1]
    for command, amount, undo in (
        ("pause", "", "resume"),
        ("slow-disk", 500, "heal"),
        ("hang-disk", "", "heal"),
        ("delay", 200, None),
        ("isolate", "", None),
    ):
        browser.use_menu(name, command)
        browser.expect("#output div", rf"› {command} .*\n.*(until|longer).*$")
        faults = wait_for(cluster.faults, f"`{command}` to take effect")
        if undo:
            browser.use_menu(name, undo)
        else:
            browser.click("#heal")
        wait_for(lambda: not cluster.faults(), f"`{command}` to end")

        # The equivalent shell command must cause exactly the same faults.
        cluster.cli.run(f"{command} {name} {amount}")
        assert cluster.faults() == faults
        cluster.retry("heal")


# ---- Long runs


@pytest.mark.benchmark
@pytest.mark.parametrize("trace_bytes", [1_000_000, pytest.param(8_000_000, marks=pytest.mark.prerelease)])
def test_the_page_is_steady_under_load_and_still_shows_a_write(cluster, browser, trace_bytes):
    cluster.run("put a 0")
    browser.begin(cluster.url)
    browser.enter("load")
    browser.expect("#event-caption", "under load")
    wait_for(lambda: cluster.trace_bytes() > trace_bytes, "long traces", 600)
    assert_steady(browser)
    cluster.run("put b 1")
    start = time.monotonic()
    browser.expect(".key-values", "b=1")
    latency = time.monotonic() - start
    browser.keep_screenshot("load")
    assert "a=0" in browser.text(".key-values"), "the load's keys crowded out an earlier one"
    response_size = len(cluster.request("/data?token=TOKEN")[1])
    print(f"the write appeared after {latency:.2f} s, and a poll returns {response_size} bytes")
    assert response_size < 500_000
    assert latency < 2 or not CHECKS_TIMING


@pytest.mark.parametrize("is_long", [False, pytest.param(True, marks=pytest.mark.prerelease)], ids=["short", "long"])
def test_a_replay_covers_the_whole_run_and_marks_what_it_omits(fast_cluster, browser, is_long):
    fast_cluster.retry("put first 1")
    if is_long:
        fast_cluster.run("load")
        wait_for(lambda: fast_cluster.trace_bytes() > OVERSIZED_REPLAY_BYTES, "more events than a replay can hold", 900)
        fast_cluster.run("load stop")
    fast_cluster.retry("put last 2")
    wait_for(lambda: "last=2" in fast_cluster.request("/data?token=TOKEN")[1], "the write to reach the traces")
    assert "must end in .html" in fast_cluster.cli.run("replay n1", status=1)
    fast_cluster.cli.run(f"replay {fast_cluster.directory}/run.html")

    # At the first write, the ring doesn't show the last one yet. Only a long run has omitted parts, drawn as hatches.
    browser.load(f"file://{fast_cluster.directory}/run.html", "Boolean(window.viewer)")
    browser.click('[data-episode][title*="put first"]')
    browser.keep_screenshot("long-replay" if is_long else "replay")
    assert browser.texts(".member.is-leader")
    assert "last" not in browser.text("#ring")
    hatches = browser.evaluate(
        "[...document.querySelectorAll('.strip-omitted')].map((band) => getComputedStyle(band).backgroundImage)"
    )
    assert bool(hatches) == is_long
    assert all("gradient" in hatch for hatch in hatches)

    # At the end, the detailed view lists both keys.
    browser.click("#view")
    browser.click("#last")
    assert {"first", "last"} <= set(browser.texts(".keys .key td"))


def test_the_code_is_only_fetched_once_it_is_open_and_follows_a_write(browser, cluster):
    assert "committableIndex" not in cluster.request("/data?token=TOKEN")[1]
    browser.begin(cluster.url)
    browser.click("#sandbox .show-code")
    browser.enter("put a 1")
    browser.expect("#code ol", "receives the request: put a")
    browser.expect("#code ol", "acknowledge")

    # The pane shows the newest event. That's usually the reply, but the slower follower can get the entry after it.
    browser.wait_for("""document.querySelector("#code h3").textContent
        .includes(document.querySelector("#code ol li:last-child code").textContent)""")
