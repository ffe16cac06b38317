"""test_cluster_in_browser.py: the cluster in a browser tab: its stories, its controls and its challenges.

The page is built from the sources (cluster_page.py). The copy in the repository only has to work by itself. With
ETCD_PICTURES, a directory, each step of each story is saved there in three sizes.
"""

import base64
import http.server
import json
import math
import os
import random
import re
import shlex
import signal
import subprocess
import tempfile
import threading

import pytest

from harness.servers import CHECKOUT, CHECKS_TIMING, ETCDCTL, IS_LONG, Server, work_directory
from harness.ui.browser import PATIENCE
from harness.ui.cluster_page import SETTLED, SIZES, ClusterPage, built_page

pytestmark = [pytest.mark.browser, pytest.mark.compilers, pytest.mark.slow, pytest.mark.timeout(3600)]

PUBLISHED = f"{CHECKOUT}/Visualizer/Pictures/cluster.html"
#: The fastest that we expect anyone to read a caption.
MAX_WORDS_PER_SECOND = 4.5


@pytest.fixture(scope="module")
def page():
    return built_page()


@pytest.fixture(scope="module")
def chromium():
    with ClusterPage() as browser:
        yield browser


@pytest.fixture
def browser(page, chromium):
    return chromium.begin(page)


def outputs(animation):
    """Returns what each command printed, skipping the `timeout n1` that starts every run."""
    return ["\n".join(output["text"] for output in line["outputs"]) for line in animation["commands"][1:]]


def steps_of(browser, story):
    return browser.evaluate(f"site.stories.find(({{ name }}) => name === '{story}').steps")


def shows(browser, selector, caption):
    """Whether an element shows this caption, ignoring spaces, punctuation and markup such as [words|target]."""
    expected, shown = (re.sub(r"\|[^\]]*\]|\W", "", text) for text in (caption, browser.text(selector)))
    assert expected, "the caption is empty"
    return expected in shown


@pytest.mark.prerelease
def test_the_claim_of_each_caption_is_true(browser):
    lengths = browser.evaluate("site.stories.map(({ name, steps }) => [name, steps.length])")
    assert len(browser.texts("#contents li a")) == len(lengths) + 1, "the list of stories, and the challenges"
    assert browser.evaluate("site.stories.every(({ steps }) => steps.every((step) => step.until || step.claim))"), (
        "a caption has no claim"
    )
    assert browser.evaluate("site.stories.every(({ steps }) => steps.some((step) => step.ask))"), "a story asks nothing"

    # After a story's last step, Next opens the following story, and finally the challenges.
    for (name, count), target in zip(lengths, [f"story={name}&step=1" for name, _ in lengths[1:]] + ["challenges"]):
        browser.tell(name, count)
        browser.click("#next")
        browser.wait_for(f"location.hash === '#{target}'")


def test_a_story_that_contradicts_its_caption_shows_a_problem(browser):
    browser.evaluate("site.stories[0].steps[2].enter = ['get y']")
    browser.visit("story=one-server&step=2")
    browser.click("#next")
    browser.wait_for("document.body.dataset.state === 'failed'")
    assert "step 3 " in browser.text("#problem").lower(), browser.text("#problem")


def test_the_members_answer_a_question_and_a_teacher_can_skip_it(browser):
    browser.visit("story=who-may-lead&step=2")
    step = steps_of(browser, "who-may-lead")[2]

    # Answer wrongly, answer correctly, and skip the question. n2 wins the election each time.
    for answer, is_right in [
        ('[data-name="n3"] .member-circle', False),
        (".answers :nth-child(2)", True),
        ("#next", False),
    ]:
        browser.click("#next")
        browser.settle()
        assert shows(browser, "#caption", step["ask"]["say"]) and browser.role("n2") == "follower"
        browser.click(answer)
        browser.settle()
        assert browser.role("n2") == "leader" and shows(browser, "#caption", step["say"])
        assert ("n2" in browser.text(".feedback")) == (answer != "#next") and bool(
            browser.texts(".feedback.is-right")
        ) == is_right
        assert browser.texts("#caption mark") and browser.texts(".highlights .is-change"), (
            "what is pointed at, and what has changed"
        )
        browser.click("#back")
        browser.settle()


@pytest.mark.prerelease
def test_the_reader_chooses_when_the_power_fails(browser):
    [(number, step)] = [(number, step) for number, step in enumerate(steps_of(browser, "log"), 1) if "outcomes" in step]
    acknowledged, _, lost = step["outcomes"]
    browser.visit(f"story=log&step={number}")
    for moment, outcome in [(100, lost), (300, acknowledged)]:
        for button in ("#back", "#next"):
            browser.click(button)
            browser.settle()
        browser.evaluate(f"document.querySelector('.answers input').value = {moment}")
        browser.click(".answers button")
        browser.settle()
        assert shows(browser, "#caption", outcome["say"]), moment


@pytest.mark.prerelease
def test_a_story_is_printed_with_one_step_on_each_page(browser):
    browser.visit("story=log-repair")
    browser.click("#to-slides")
    browser.wait_for("document.querySelector('#slides .is-primary:enabled')?.textContent")
    steps = steps_of(browser, "log-repair")
    assert len(browser.texts(".slide:has(.member):has(.highlights rect)")) == len(steps)
    assert shows(browser, ".slide footer", next(step["ask"]["say"] for step in steps if "ask" in step))
    document = base64.b64decode(browser.call("Page.printToPDF", preferCSSPageSize=True)["data"])
    assert len(re.findall(rb"/Type /Page\b", document)) == len(steps)


def test_the_cloudflare_story_links_its_source_but_a_story_from_the_url_cannot(browser):
    link = 'a[href="https://blog.cloudflare.com/a-byzantine-failure-in-the-real-world/"]'
    browser.visit("story=cloudflare")
    assert browser.text(f"#story {link}")
    browser.visit("slides=cloudflare")
    assert len(browser.texts(f".slide {link}")) == len(steps_of(browser, "cloudflare"))
    for head in ("title", "source"):
        browser.visit(f"story=own&text={head}: https://example.com%0A%0Asay: <a>https://example.com</a>")
        assert not browser.texts("#story a") and bool(browser.text("#problem:not([hidden])")) == (head == "source")


def test_the_cloudflare_story_shows_the_entry_that_n1_is_missing(browser):
    browser.visit("story=cloudflare&step=6")
    assert [len(browser.texts(f'[data-name="{name}"] .cell')) for name in ("n1", "n2", "n3")] == [2, 3, 3]
    assert len(browser.texts(".cell.is-highlighted")) == 2


def test_the_cloudflare_story_explains_why_n2_ignores_a_higher_term(browser):
    browser.visit("story=cloudflare&step=4")
    assert (
        "CheckQuorum" in browser.text("#caption") and browser.text('[data-name="n2"] .term.is-highlighted') == "term 2"
    )
    # The "paper" style turns CheckQuorum off, so n2 adopts n1's term and the story's claim fails.
    browser.visit("stories")
    browser.evaluate("site.stories.find(({ name }) => name === 'cloudflare').steps[0].setup.style = 'paper'")
    browser.visit("story=cloudflare&step=4")
    assert "step 3 " in browser.text("#problem").lower()


@pytest.mark.parametrize(
    "address, is_won",
    [
        ("majority&do=1000:isolate n1&do=1500:put x 1 --endpoints=n1&do=2500:timeout n2&at=5000", True),
        ("replace&do=9000:member remove n3&do=10000:member add n4&do=11000:start n4&at=15000", True),
        ("undo&do=9000:compact 7&at=12000", False),
    ],
    ids=["broken", "repaired", "failed"],
)
def test_a_won_challenge_is_green_and_a_failed_one_is_red(browser, address, is_won):
    browser.visit(f"challenge={address}")
    browser.wait(100)
    red, green, _ = map(
        int, re.findall(r"\d+", browser.evaluate("getComputedStyle(document.querySelector('#goal b')).color"))
    )
    assert green > red if is_won else red > 2 * green
    assert browser.text("#goal").startswith("Solved." if is_won else "That went wrong.")


def test_figure_8_needs_the_rule_that_it_explains(browser):
    browser.evaluate("site.stories.find(({ name }) => name === 'figure-8').steps[0].setup.without = 'commit-own-term'")
    browser.visit("story=figure-8&step=4")
    assert "step 4 " in browser.text("#problem").lower(), browser.text("#problem")


@pytest.mark.prerelease
def test_a_teacher_plays_the_example_of_the_instructions_and_learns_of_mistakes(browser):
    instructions = open(f"{CHECKOUT}/Tutorials/teaching/your-own-story.md").read()
    example = re.search(r"(?s)```text\n(.*?)```", instructions)[1]

    def play(text):
        browser.visit("editor")
        assert browser.evaluate("document.getElementById('story-source').value") == example, (
            "the editor has another example"
        )
        browser.evaluate(f"document.getElementById('story-source').value = {json.dumps(text)}")
        browser.click("#play-custom-story")
        browser.wait_for(f"location.hash.startsWith('#story') && document.getElementById('editor').hidden && {SETTLED}")
        return browser.text("#problem:not([hidden])")

    # The example plays, and a link to its last step survives a reload.
    assert play(example) == ""
    browser.click("#progress :last-child")
    browser.settle()
    browser.load_at(browser.evaluate("location.hash")[1:])
    assert shows(browser, "#caption", example.split("say: ")[-1]), "the step that the link opens"

    # Every example in the table of claims holds after a put.
    claims = re.findall(r"(?m)^\| `.*?` \| `(.*?)` \|", instructions)
    rows = re.findall(r"\|-[-|]+\n((?:\|.*\n)+)", instructions)[-1].splitlines()
    assert claims and len(claims) == len(rows), "a row in the table of claims has no example"
    assert (
        play("members: 3\n\ndo: put x 1\nafter: 900\nsay: Yes" + "".join(f"\nclaim: {claim}" for claim in claims)) == ""
    )

    # Each mistake gets an explanation and a link back to the editor.
    for right, wrong, words in [
        (
            "unsaved",
            "committed",
            "“logs n3 x=1 committed” is false. Found: n3 has 4@2 empty committed, 5@2 x=1 unsaved",
        ),
        (
            "until: printed OK",
            "until: is n2 leader",
            "still false after eight seconds. Found: n2 is follower in term 2",
        ),
        ("slow-disk n3 2000", "kil n1", "no command `kil`"),
        ("|reply", "|answer", "cannot point at “answer”"),
        ("Yes, if", "Yes", "A choice looks like"),
        ("printed", "alert", "no claim “alert”"),
        ("do:", "da:", "must begin with"),
    ]:
        assert words in play(example.replace(right, wrong)) and browser.text('#problem a[href*="#editor"]'), (
            browser.text("#problem")
        )


def test_space_and_the_dots_move_a_story_and_the_focus_survives_a_button(browser):
    def step():
        browser.settle()
        return browser.evaluate("[document.body.dataset.step, document.activeElement.id]")

    browser.visit("story=write")
    browser.press(" ")
    assert step() == ["2", ""], "Space"
    browser.click("#progress :nth-child(7)")
    browser.settle()
    browser.press(" ")
    assert step() == ["8", "next"], "a dot, and then Space"
    browser.click(".is-leader .member-circle")
    assert browser.texts("#menu td") == ["5", "4", "6", "6"], "matchIndex and nextIndex, while the disk of n3 is slow"
    browser.visit("story=write&step=2")
    browser.evaluate("document.getElementById('back').focus()")
    browser.press("Enter")
    browser.wait_for("document.activeElement.id === 'next'")
    browser.visit("challenge=majority")
    browser.click("#hint")
    browser.wait_for("document.activeElement.id === 'follow-hint'")


#: Plays the sandbox frame by frame. Returns each sentence with the seconds for which it stays, and whether it fits.
WATCHER = """(() => {
  const [{ sandbox }, caption, sentences] = [site, document.getElementById("event-caption"), []];
  for (sandbox.play(true); sandbox.time < 3400; sandbox.frame(0.1)) {
    const [text, fits] = [caption.textContent, caption.scrollHeight <= caption.clientHeight];
    if (sentences.at(-1)?.text !== text) sentences.push({ text, seconds: 0, fits });
    sentences.at(-1).seconds += 0.1;
  }
  sandbox.play(false);
  return sentences;
})()"""


def test_the_sandbox_opens_with_a_leader_and_each_sentence_can_be_read(browser):
    browser.resize(1366, 768)
    browser.visit("sandbox")
    assert browser.role("n1") == "leader" and "n1" in browser.text("#event-caption"), browser.text("#event-caption")
    browser.use_menu("n1", "kill")
    *sentences, last = browser.evaluate(WATCHER)
    assert sum("candidate" in sentence["text"] for sentence in sentences) == 1 and "commits" in last["text"], (
        f"{sentences} {last}"
    )
    assert all(
        each["fits"] and len(each["text"].split()) / each["seconds"] < MAX_WORDS_PER_SECOND for each in sentences
    ), f"words per second: {sentences}"


def test_a_caption_does_not_tell_the_outcome_before_the_diagram_shows_it(browser):
    browser.motion("no-preference")
    browser.visit("story=one-server&step=1")

    # Unlike textContent, innerText leaves out what's hidden. The observer sees the step from its first frame on.
    browser.evaluate("""window.captions = new Set();
        const caption = document.getElementById("caption");
        new MutationObserver(() => {
          if (document.body.matches('[data-step="2"][data-state="moving"]')) captions.add(caption.innerText.trim());
        }).observe(document.body, { subtree: true, childList: true, attributes: true })""")
    browser.click("#next")
    browser.wait_for("document.body.dataset.step === '2'")
    browser.settle()
    assert browser.evaluate("[...captions]") == ["The client writes x=1."]
    assert browser.evaluate("document.getElementById('caption').innerText").endswith("replies OK.")


def test_a_story_moves_goes_back_shows_details_and_can_be_taken_over(browser):
    browser.motion("no-preference")
    browser.visit("story=write&step=4")
    browser.evaluate("""window.places = new Set();
        new MutationObserver(() => places.add(document.querySelector(".packet.is-entry")?.getAttribute("transform")))
            .observe(document.querySelector(".ring-packets"), { subtree: true, attributes: true })""")
    browser.press("ArrowRight")
    browser.wait_for("document.body.dataset.step === '5' && document.body.dataset.state === 'ready'")
    assert browser.evaluate("places.size") > 2, "the entry does not move"
    browser.motion("reduce")
    browser.click("#back")
    browser.wait_for("location.hash === '#story=write&step=4'")
    browser.click("#story-details")
    sentence = browser.wait_for(
        "document.querySelector('iframe').contentDocument?.querySelector('.event-text')?.textContent"
    )
    assert "entry 5" in sentence, f"the details say: {sentence}"
    browser.click("#replay button")
    browser.click("#take-over")
    browser.wait_for("site.sandbox.scene && document.body.dataset.state === 'ready'")
    assert browser.texts(".cell.is-fresh text")[:1] == ["x=1"], "the entry after taking over"


@pytest.mark.prerelease
def test_each_control_of_the_sandbox_works_and_the_address_repeats_the_run(browser):
    browser.visit("sandbox&do=0:timeout+n1&at=1000")
    for button in ("write", "read"):
        browser.click(f"#{button}")
        browser.settle()
        browser.wait(600)
    assert browser.texts("#output div") == ["› put x 1", "OK", "› get x", "x\n1"], "the output"

    # Member and disk faults.
    for name, command, expected in [
        ("n2", "pause", "paused"),
        ("n2", "resume", "follower"),
        ("n3", "kill", "down"),
        ("n3", "start", "follower"),
    ]:
        browser.use_menu(name, command)
        assert browser.role(name) == expected, f"{name} after {command}"
    for command, words in [("slow-disk", "slow disk"), ("hang-disk", "disk hangs"), ("heal", "")]:
        browser.use_menu("n2", command)
        assert browser.text(".fault-label") == words, f"the disk after {command}"

    # With all three links cut, nobody can lead.
    browser.click('[data-link="n2 n3"] .cut-marker')
    browser.settle()
    browser.use_menu("n1", "isolate", then=6000)
    assert (len(browser.texts(".is-cut")), browser.texts(".is-leader")) == (3, []), "cut links and leaders"
    browser.click("#heal")
    browser.settle()
    browser.wait(5000)

    # Membership changes.
    browser.click("#add")
    browser.settle()
    browser.wait(5000)
    assert browser.role("n4") == "follower", "the new member"
    browser.use_menu("n4", "remove", then=3000)
    assert browser.texts(".member-name") == ["n1", "n2", "n3"], "the members"

    # Reloading the URL reproduces the run.
    read_state = (
        "[document.querySelector('.ring-members').textContent, document.querySelector('main #output').textContent]"
    )
    before = browser.evaluate(read_state)
    browser.load_at(browser.wait_for("location.hash === site.sandbox.link && location.hash")[1:])
    assert browser.evaluate(read_state) == before, "the run that the link opens"

    # Rewind to 1100 ms, just after the put. A new action there replaces all the later ones.
    browser.wait(1000 - browser.evaluate("site.sandbox.time") + 100)
    browser.click('.member[data-name="n1"] .member-circle')
    browser.press("Enter")
    browser.settle()
    assert browser.evaluate("site.sandbox.run.actions.map((action) => action[1])") == [
        "timeout n1",
        "put x 1",
        "kill n1",
    ], "the actions after going back"
    browser.click("#restart")
    browser.settle()
    assert browser.evaluate("site.sandbox.run.actions") == [[0, "timeout n1"]], "the actions after starting again"


def test_a_click_shows_and_drops_a_message_and_the_prompt_speed_and_theme_work(browser):
    browser.visit("sandbox&do=0:timeout+n1&do=1000:put+x+1&at=1120")
    browser.click(".packet.is-entry rect")
    assert browser.text("#menu h3") == "AppendEntries n1 → n2" and dict(
        zip(browser.texts("#menu dt"), browser.texts("#menu dt + dd"))
    ) == {
        "term": "2",
        "leaderId": "n1",
        "prevLogIndex": "4",
        "prevLogTerm": "2",
        "entries": "5",
        "leaderCommit": "4",
    }, browser.text("#menu")
    browser.click('#menu [data-command="drop"]')
    browser.settle()
    browser.wait(60)
    assert browser.texts(".cell text").count("x=1") == 2, "the logs that have the entry"
    browser.click("#command-input")
    browser.type("get <b>x")
    browser.press("Enter")
    browser.choose("#speed", "5")
    browser.wait_for("site.sandbox.time > 2000 && document.getElementById('output').textContent.includes('get <b>x')")
    browser.click("#play")
    browser.click("#theme")
    assert browser.evaluate("[site.sandbox.isPlaying, document.documentElement.dataset.theme]") == [False, "dark"], (
        "the settings"
    )


def test_the_keyboard_reaches_a_member_and_a_screen_reader_learns_what_changed(browser):
    browser.visit("sandbox&do=0:timeout+n1&do=1000:put+x+1&do=1900:cut+n2+n3&at=2000")
    focused = "document.activeElement.ariaLabel"
    for _ in range(15):
        if not (browser.evaluate(focused) or "").startswith("n2"):
            browser.press("Tab")
    assert browser.evaluate(focused) == "n2: follower in term 2, 2 of 2 entries committed, x is 1", (
        "the name of the member"
    )
    for key in ("Enter", "ArrowDown", "Enter"):
        browser.press(key)
    browser.settle()
    browser.wait(10)
    assert browser.evaluate(focused).startswith("n2: paused") and "n2 is paused" in browser.text(
        "#event-caption[aria-live]"
    ), browser.text("#event-caption")

    # Every control needs an accessible name, and links and logs need descriptions.
    nodes = browser.call("Accessibility.getFullAXTree")["nodes"]
    controls = [
        node
        for node in nodes
        if not node["ignored"] and node["role"]["value"] in ("button", "link", "slider", "combobox", "textbox")
    ]
    assert len(controls) > 15 and all(node["name"]["value"] for node in controls), (
        f"one of {len(controls)} controls has no name"
    )
    names = {node["name"]["value"] for node in nodes if not node["ignored"] and "name" in node}
    assert {
        "Link between n2 and n3: cut",
        "Link between n1 and n2: works",
        "Log of n3",
        "Entry 5 of term 2: x=1, committed",
    } <= names, names


@pytest.mark.etcd
def test_the_prompt_prints_what_etcdctl_prints(browser):
    lines = [
        "put a 1",
        "put ab 'two words'",
        "put a 3 --prev-kv",
        "get a",
        "get none",
        "get a --prefix",
        "get a --prefix --keys-only",
        "get a b --limit=1",
        "get a --rev=2",
        "get '' --prefix",
        "put größe 五",
        "get größe --consistency=s",
        "del a --prev-kv",
        "del none",
        'txn value("ab") = "two words" then put c 1; get c else get ab',
        'txn mod("c") > "2147483647"; ver("c") = "1" then put d 1 else del c',
        "compact 4",
        "lease grant 500",
        "put e 1 --lease={}",
        "lease list",
        "lease keep-alive --once {}",
        "lease revoke {}",
        "get e",
        "lease timetolive {}",
        "get a --rev=2",
        "get a --rev=4294967299",
        "put f 1 --lease=7fffffffffff",
    ]

    # {} stands for the lease ID, which the sandbox lets us write as `last`.
    animation = browser.run([line.format("last") for line in lines])
    server = Server("real").start()
    lease = ""
    for line, ours in zip(lines, outputs(animation), strict=True):
        words = shlex.split(line.format(lease))
        script = ""
        if words[0] == "txn":
            # The sandbox takes a transaction on one line. etcdctl reads it from stdin, as three paragraphs.
            words = ["txn"]
            script = "\n\n".join(part.replace("; ", "\n") for part in re.split(" then | else ", line[4:])) + "\n\n"
        result = subprocess.run(
            [ETCDCTL, f"--endpoints=127.0.0.1:{server.port}", "--command-timeout=60s", *words],
            input=script,
            capture_output=True,
            text=True,
        )
        theirs = result.stdout.removesuffix("\n") or "".join(result.stderr.splitlines()[-1:])
        lease = lease or "".join(re.findall("[0-9a-f]{16}", theirs))
        assert re.sub("[0-9a-f]{16}", "ID", ours) == re.sub("[0-9a-f]{16}", "ID", theirs), line
    watched = outputs(
        browser.run(["watch a --prefix --endpoints=n2", "put ab 1", "put b 2", "del ab", "watch stop", "put ab 2"])
    )[0]
    assert watched == "PUT\nab\n1\nDELETE\nab\n"


@pytest.mark.prerelease
def test_the_prompt_draws_pictures_and_a_load_notices_a_lost_write(browser):
    draw_commands = [
        f"draw {kind}" for kind in ("election", "replication", "write", "read", "mvcc", "timeline", "key x")
    ]
    animation = browser.run(
        ["put x 1", "kill leader", "timeout n2", "put x 2", "get x", "start", *draw_commands, "logs n2"], style="manual"
    )

    # The first six outputs belong to the commands before the diagrams.
    assert animation["isPrinted"] and all(text.count("\n") > 5 for text in outputs(animation)[6:]), (
        f"the pictures are {outputs(animation)[6:]}"
    )
    assert "n2 was elected" in outputs(animation)[6], outputs(animation)[6]
    assert "too old" in outputs(browser.run(["status", "draw election"], gap=20_000))[1], (
        "an election is drawn without its messages"
    )
    for command, words in [("load 3", "All 6 acknowledged writes are there"), ("data config", "15 keys were written")]:
        printed = outputs(browser.run([command], rest=5000))[0]
        assert words in printed, printed
    printed = outputs(
        browser.run(["isolate n1", "load 3", "timeout n2"], rest=7000, style="manual", without="majority")
    )[1]
    assert "2 of 6 acknowledged writes are LOST" in printed, printed


def test_the_leader_answers_changes_of_members_as_a_server_does(browser):
    """The leader rejects what a server would, every change gets a reply, and only a term's first entry has a crown."""
    assert outputs(browser.run(["kill follower", "remove follower", "put x 1"]))[1:] == [
        "Error: etcdserver: unhealthy cluster",
        "OK",
    ], "the replies"
    added, removed = outputs(browser.run(["add", "remove n4"], gap=9000))
    assert "n4 has caught up and is now a voter" in added and "n4 was removed" in removed, f"{added} {removed}"
    browser.visit("sandbox&do=0:timeout+n1&do=6000:add&do=6000:add&at=8000")
    labels = browser.evaluate("site.sandbox.scene.members[0].entries.map(({ label }) => label)")
    assert [label == "" for label in labels] == [True, False, False, False], "the crowns in the log of n1"


def test_the_sentence_below_the_ring_tells_the_last_actions(browser):
    for lines, words in [
        (["isolate n3"], "n3 is partitioned from n1 n2"),
        (["stop"], "stops"),
        (["stop", "start"], "starts"),
    ]:
        browser.visit(
            "sandbox&do=0:timeout+n1" + "".join(f"&do=1000:{line.replace(' ', '+')}" for line in lines) + "&at=1010"
        )
        assert words in browser.text("#event-caption"), f"after {lines}: {browser.text('#event-caption')}"


@pytest.mark.prerelease
def test_a_reader_can_leave_a_run_of_six_hours_before_it_is_repeated(browser):
    browser.evaluate("location.hash = 'sandbox&members=7&at=21600000'")
    browser.wait_for("site.player.simulator.waiting.length > 0")
    browser.evaluate("window.busy = site.player.simulator.worker; 0")
    browser.visit("story=write")
    browser.settle()
    assert browser.evaluate("site.player.simulator.worker !== busy"), "the story has waited for the long run"


def test_wrong_addresses_commands_and_traps_get_a_message(browser):
    for address, words in [
        ("story=x", "no story"),
        ("story=write&step=99", "no step"),
        ("challenge=x", "no challenge"),
        ("x", "no part"),
        ("sandbox&members=8", "1 to 7"),
        ("sandbox&seed=18446744073709551616", "seed"),
        ("sandbox&without=x", "no rule"),
        ("sandbox&do=x", "an action looks"),
        ("sandbox&at=99999999999", "not a time"),
        ("sandbox&style=a+b", "invalid value"),
    ]:
        browser.visit(address)
        assert words in browser.text("#problem:not([hidden])"), f"#{address}: {browser.text('#problem')}"
    # SandboxTests has more wrong lines. These numbers do not fit into the 32 bits of an `Int` in a browser.
    lines = ["x", "lease grant 99999999999", "slow-disk n1 99999999999", "drop n1 n2 99999999999"]
    for line in browser.run(lines, gap=10)["commands"][1:]:
        assert line["outputs"] and line["outputs"][0]["isError"], f"`{line['text']}` prints {line['outputs']}"
    browser.visit("sandbox&do=0:timeout+n1&at=1000")
    browser.evaluate("site.player.simulator.animation = () => site.player.simulator.ask('trace no-such-demo 1')")
    browser.click("#write")
    browser.wait_for("document.body.dataset.state === 'failed'")
    assert "WebAssembly module crashed" in browser.text("#problem"), browser.text("#problem")
    assert "do=1000:put+x+1" in browser.evaluate("document.getElementById('reproduction-link').hash"), (
        "the link lacks the action"
    )
    browser.evaluate("delete site.player.simulator.animation")
    browser.click("#restart")
    browser.settle()


@pytest.mark.prerelease
def test_the_hints_of_each_challenge_lose_a_write_only_without_the_rule(browser):
    browser.visit("challenges")
    tasks = browser.evaluate("site.challenges.filter(({ rule }) => rule).map(({ name, hints }) => [name, hints])")
    assert tasks, "found no challenges about rules"
    for name, hints in tasks:
        browser.visit(f"challenge={name}")
        browser.click("#hint")
        for hint in hints:
            browser.wait(1500)
            assert shows(browser, "#goal", hint["say"]), f"{name}: {browser.text('#goal')}"
            browser.click("#follow-hint")
            browser.settle()
        browser.wait(3000)
        assert browser.text(".is-solved #goal"), f"{name}: {browser.text('#goal')}"
        end = browser.evaluate("site.sandbox.time")
        browser.click("#switch-rule")
        browser.wait_for("!site.sandbox.run.setup.without && document.body.dataset.state === 'ready'")
        browser.wait(end + 2000)
        assert not browser.text(".is-solved #goal") and len(browser.texts("#output .is-typed")) == len(hints), (
            f"{name}: {browser.text('#goal')}"
        )


def test_the_sandbox_does_not_overwrite_an_address_that_the_reader_has_just_chosen(browser):
    browser.visit("sandbox")
    # A click changes the address at once, but its event comes later. Here it never comes.
    assert (
        browser.evaluate("""new Promise((done) => {
        site.sandbox.updateURL();
        history.replaceState(null, "", "#challenges");
        setTimeout(() => done(location.hash), 300); })""")
        == "#challenges"
    )


@pytest.mark.prerelease
def test_random_commands_lose_a_write_only_without_a_rule(browser):
    generator = random.Random(1)
    acknowledged = 0

    # Repeating a command makes it more likely. {a} and {b} become two different members, and {n} the line number.
    commands = (
        ["put x {n} --endpoints={a}"] * 4
        + ["timeout {a}"] * 3
        + ["heal", "start"] * 2
        + [
            "kill {a}",
            "pause {a}",
            "isolate {a}",
            "cut {a} {b}",
            "drop {a} {b}",
            "hang-disk {a}",
            "slow-disk {a} 300",
            "get x --endpoints={a}",
        ]
    )
    etcd_only_commands = [
        "add",
        "remove {a}",
        "transfer {a}",
        "restart {a}",
        "stop {a}",
        "status",
        "watch x --endpoints={a}",
        "compact {n}",
        "lease grant 2",
        "lease keep-alive last --endpoints={a}",
        "lease timetolive last --keys",
        "put y 1 --lease=last",
        "partition {a} | {b}",
        "del x*",
        "logs {a}",
        "draw timeline",
        "draw election",
        "draw replication",
    ]

    def random_script(choices):
        return [
            generator.choice(choices).format(n=number, **dict(zip("ab", generator.sample(["n1", "n2", "n3"], 2))))
            for number in range(40)
        ]

    # With all of Raft's rules in place, no script may lose a write. Seeds have 53 bits to fit a JavaScript number.
    for number in range(12 if IS_LONG else 6):
        style = ["manual", "paper", "etcd"][number % 3]
        script = random_script(commands + (etcd_only_commands if style == "etcd" else [])) + [
            "heal",
            "start",
            "timeout n2",
        ]
        animation = browser.run(
            script, gap=generator.choice([70, 250, 600]), style=style, seed=generator.getrandbits(53)
        )
        assert animation["isPrinted"] and not animation["lostWrites"], f"{script}: {animation['lostWrites']}"
        acknowledged += outputs(animation).count("OK")
    assert acknowledged > 5, f"only {acknowledged} writes were confirmed"

    # Without the majority rule, some script must, which shows that we can detect a loss.
    assert any(
        browser.run(random_script(commands), gap=250, style="manual", without="majority")["lostWrites"]
        for _ in range(20)
    ), "no loss is found without a rule"


@pytest.mark.prerelease
def test_a_timer_of_the_ring_runs_out_when_that_of_the_member_does(browser):
    actions = [[4000, "kill leader"], [7000, "start"], [8000, "isolate leader"]]
    for style in ("etcd", "paper"):
        run = json.dumps({"setup": {"members": 5, "seed": 3, "style": style}, "actions": actions})

        # Compare each expired timer's length with how long it really ran. It can start between two
        # ticks, so it may be up to one tick (100 ms) short.
        errors = browser.evaluate(f"""site.player.simulator.animation({run}, 0, 12000)
            .then((animation) => animation.chapter.tables.timers
            .filter((timer) => animation.runsOut(timer))
            .map((timer) =>
                    timer.milliseconds - animation.timeOf(timer.endEvent) + animation.timeOf(timer.startEvent)))""")
        assert len(errors) >= 3 and all(0 <= error <= 100 for error in errors), (
            f"{style}: the timers are wrong by {errors} ms"
        )


@pytest.mark.benchmark
@pytest.mark.prerelease
def test_neither_memory_nor_animation_grows_while_a_member_campaigns_forever(browser):
    run = json.dumps(
        {
            "setup": {"members": 3, "seed": 1, "style": "paper"},
            "actions": [[3000, "load 2"], [8000, "isolate follower"]],
        }
    )
    # An hour of watching is 800 simulated seconds at the normal speed, and 4,000 at the highest.
    early, late = (
        browser.evaluate(f"""site.player.simulator.animation({run}, {time}).then((animation) =>
        [site.player.simulator.bytes, animation.chapter.events.length,
         animation.scene({time}).members.map(({{ keys }}) => keys.length)])""")
        for time in (40_000, 4_000_000 if CHECKS_TIMING else 160_000)
    )

    # Memory may grow by 1 MiB and the number of steps by 20%, and every member must still show its four keys.
    assert late[0] <= early[0] + (1 << 20) and late[1] < 1.2 * early[1] and late[2] == [4, 4, 4], (
        f"first {early}, then {late}"
    )


#: The parts of the page that leave the window, or cover each other.
COLLISIONS = """(() => {
  const selector =
      ".member-circle, .cell rect, .status, .data, .client, .request-text, .result, " +
        "#terminal, #caption, #event-caption, .transport";
  const parts = [...document.querySelectorAll(selector)]
    .map((node) => [node.getAttribute("class") ?? (node.id || "box"), node.getBoundingClientRect()])
    .filter(([, box]) => box.width > 0 && box.height > 0);
  if (parts.length === 0) return ["found no parts to check"];
  const overlap = (one, other) => Math.min(
    Math.min(one.right, other.right) - Math.max(one.left, other.left),
    Math.min(one.bottom, other.bottom) - Math.max(one.top, other.top));
  return parts.flatMap(([name, box], number) => [
    ...(box.left < 0 || box.top < 0 || box.right > innerWidth || box.bottom > innerHeight
        ? [`${name} leaves the window`] : []),
    ...parts.slice(number + 1).filter(([, other]) => overlap(box, other) > 4)
        .map(([other]) => `${name} covers ${other}`)]);
})()"""


@pytest.mark.prerelease
def test_one_to_seven_members_fit_a_phone_a_laptop_and_a_projector(browser):
    puts = "".join(f"&do=1000:put+key{number}+value" for number in range(6))
    problems = []
    for count in range(1, 8):
        browser.visit(f"sandbox&members={count}&do=0:timeout+n1{puts}&at=2000")
        for size in SIZES:
            browser.use_size(size)
            problems += [f"{count} members on a {size}: {collision}" for collision in set(browser.evaluate(COLLISIONS))]
    assert not problems, "; ".join(problems)


@pytest.mark.prerelease
def test_a_phone_on_its_side_has_legible_labels(browser):
    browser.resize(844, 390)
    for address in ("story=write&step=8", "story=figure-8&step=4", "sandbox&do=0:timeout+n1&do=1000:put+x+1&at=2000"):
        browser.visit(address)
        browser.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
        smallest = browser.evaluate("""Math.min(...[...document.querySelectorAll(".ring text")]
            .filter((text) => text.textContent && getComputedStyle(text.closest(".card") ?? text).display !== "none")
            .map((text) => parseFloat(getComputedStyle(text).fontSize) * text.getScreenCTM().a))""")
        assert smallest >= 10 and set(browser.evaluate(COLLISIONS)) <= {"terminal leaves the window"}, (
            f"{address}: letters of {smallest} pixels"
        )


#: How people who lack one kind of cone see linear red, green and blue (Machado, Oliveira and Fernandes, 2009).
VISIONS = {
    "normal": [(1, 0, 0), (0, 1, 0), (0, 0, 1)],
    "protanopia": [(0.152, 1.053, -0.205), (0.115, 0.786, 0.099), (-0.004, -0.048, 1.052)],
    "deuteranopia": [(0.367, 0.861, -0.228), (0.280, 0.673, 0.047), (-0.012, 0.043, 0.969)],
    "tritanopia": [(1.256, -0.077, -0.179), (-0.078, 0.931, 0.148), (0.005, 0.691, 0.304)],
}


def perceived_color(colour, vision):
    """A CSS color as the CIELAB coordinates L*, a* and b*, in which a distance of 2 is just visible."""

    def multiply(matrix, vector):
        return [max(0, sum(weight * part for weight, part in zip(row, vector))) for row in matrix]

    # Undo sRGB's gamma, simulate the vision, then convert to XYZ (relative to white) and on to CIELAB. The constants
    # come from those standards, without their special cases near black.
    linear = [((int(part) / 255 + 0.055) / 1.055) ** 2.4 for part in re.findall(r"\d+", colour)]
    to_xyz = [(0.434, 0.376, 0.190), (0.213, 0.715, 0.072), (0.018, 0.109, 0.873)]
    x, y, z = (part ** (1 / 3) for part in multiply(to_xyz, multiply(VISIONS[vision], linear)))
    return 116 * y - 16, 500 * (x - y), 200 * (y - z)


def test_text_has_contrast_and_terms_differ_for_colour_blind_readers(browser):
    for theme in ("light", "dark"):
        browser.visit(f"stories&theme={theme}")
        background, link_color, *text_colors = (
            browser.evaluate("""["background", "link-color", "foreground", "muted", "danger",
                "hue0", "hue1", "hue2", "hue3"]
                .map((name) => {
            document.body.style.color = `var(--${name})`;
            return getComputedStyle(document.body).color; })""")
        )

        # WCAG requires a contrast ratio of 3 for graphics and 4.5 for text. The ratio compares luminances plus 0.05,
        # and we get the luminance by inverting the formula for L*.
        for foreground, min_contrast in [(link_color, 3), *((foreground, 4.5) for foreground in text_colors)]:
            darker, lighter = sorted(
                ((perceived_color(color, "normal")[0] + 16) / 116) ** 3 + 0.05 for color in (foreground, background)
            )
            assert lighter / darker >= min_contrast, (
                f"{foreground} has a contrast of only {lighter / darker:.1f} in the {theme} theme"
            )

        # Terms cycle through the four hues. Neighbors must differ by ten times the just-visible distance.
        for vision in VISIONS:
            terms = [perceived_color(color, vision) for color in text_colors[3:]]
            nearest = min(math.dist(terms[number - 1], terms[number]) for number in range(len(terms)))
            assert nearest > 20, (
                f"with {vision}, two neighbouring terms differ by only {nearest:.0f} in the {theme} theme"
            )


#: Plays all stories in a browser that no test controls, and posts what has happened.
READER = """<script type="module">
const { dataset } = document.body;
const until = async (isTrue) => {
  while (!isTrue() && dataset.state !== "failed") await new Promise((done) => setTimeout(done, 10));
};
addEventListener("error", ({ message }) => fetch("/", { method: "POST", body: message }));
let count = 0;
for (const { name, steps } of site.stories) {
  for (let step = 1; step <= steps.length; step++, count++) {
    await until(() => dataset.story === name && dataset.step === `${step}` && dataset.state === "ready"
        && document.querySelector(".member"));
    document.getElementById("next").click();
    if (site.storyPlayer.isAsking) {
      await until(() => dataset.state === "ready");
      document.getElementById("next").click();
    }
  }
}
fetch("/", { method: "POST", body: document.getElementById("problem").textContent || `${count} steps` });
</script>"""


@pytest.mark.prerelease
def test_firefox_plays_all_stories(page):
    reports = []
    is_reported = threading.Event()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Type", "text/html; charset=utf-8")
            self.end_headers()
            self.wfile.write((open(page).read() + READER).encode())

        def do_POST(self):
            reports.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
            is_reported.set()

        def log_message(self, *_):
            pass

    profile = tempfile.mkdtemp(dir=work_directory())
    # Everything but our page goes to a proxy that does not exist.
    settings = {
        "ui.prefersReducedMotion": 1,
        "network.proxy.type": 1,
        "network.proxy.socks": "127.0.0.1",
        "network.proxy.socks_port": 9,
        "network.proxy.socks_remote_dns": True,
        "network.proxy.failover_direct": False,
        "network.dns.disabled": True,
    }
    with open(f"{profile}/user.js", "w") as file:
        file.writelines(f"user_pref({json.dumps(name)}, {json.dumps(value)});\n" for name, value in settings.items())
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        process = subprocess.Popen(
            [
                "firefox-esr",
                "--headless",
                "--no-remote",
                "--profile",
                profile,
                f"http://127.0.0.1:{server.server_port}/",
            ],
            process_group=0,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env={**os.environ, "HOME": profile, "LD_PRELOAD": ""},
        )
        is_reported.wait(10 * PATIENCE)
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        server.shutdown()
    assert reports and re.fullmatch(r"\d{2,} steps", reports[0]), f"Firefox reports {reports}"


@pytest.mark.benchmark
def test_the_copy_in_the_repository_works_offline(chromium):
    assert os.path.getsize(PUBLISHED) <= 4_000_000, "the page in the repository has more than 4 MB"
    browser = chromium.begin(PUBLISHED, "story=election&embed")
    load_ms = browser.evaluate("performance.now()")
    browser.tell("election", len(steps_of(browser, "election")))
    assert all(url.startswith(("file:", "data:", "blob:", "about:")) for url in browser.requests), (
        "the page uses the network"
    )
    assert not CHECKS_TIMING or load_ms < 1000, f"the first picture needs {load_ms:.0f} ms"


def test_the_licenses_can_be_reached_from_the_list_of_stories(chromium):
    browser = chromium.begin(PUBLISHED, "stories")
    browser.evaluate("document.querySelector('footer a[href*=licenses]').click()")
    browser.wait_for("!document.getElementById('licenses').hidden")
    assert "wasi-libc" in browser.text("#licenses")


def test_the_code_stays_closed_until_asked_for_and_then_follows_the_story(browser):
    browser.use_size("phone")
    browser.visit("story=who-may-lead&step=4")
    assert browser.evaluate("document.getElementById('code').hidden")

    browser.click("#story .show-code")
    assert browser.text("#code h3") == "Raft.startElection"
    next_button = "document.getElementById('next').getBoundingClientRect()"
    assert browser.evaluate(f"{next_button}.bottom <= document.getElementById('code').getBoundingClientRect().top")

    browser.visit("story=who-may-lead&step=5")
    assert "isAtLeastAsRecent" in browser.text("#code mark")

    # The next step asks whether a candidate will get votes, which this very function's comments would give away.
    browser.visit("story=figure-8&step=7")
    assert browser.text("#code h3") == "Raft.committableIndex"
    browser.click("#next")
    assert browser.text("#code .code-notice").startswith("Answer first")


def test_the_code_follows_the_sandbox_and_a_step_can_be_picked_from_its_list(browser):
    browser.visit("sandbox")
    browser.click("#sandbox .show-code")
    browser.use_menu("n1", "kill")
    assert "no code for this step" in browser.text("#code") and not browser.text("#code mark")

    browser.wait(3000)
    browser.click('#code li button[title*="becomes leader in term 3"]')
    assert browser.text("#code h3") == "Raft.countVote" and "becomeLeader" in browser.text("#code mark")
