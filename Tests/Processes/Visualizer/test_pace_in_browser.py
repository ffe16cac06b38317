"""test_pace_in_browser.py: stories keep up with an impatient reader, and the sandbox doesn't keep anyone waiting."""

import json
import re

import pytest

from harness.ui.cluster_page import ClusterPage, built_page

pytestmark = [pytest.mark.browser, pytest.mark.compilers, pytest.mark.slow, pytest.mark.timeout(3600)]


@pytest.fixture(scope="module")
def chromium():
    with ClusterPage() as browser:
        yield browser


@pytest.fixture(scope="module")
def page():
    return built_page()


@pytest.fixture
def browser(page, chromium):
    return chromium.begin(page)


# ---- Stories

#: Presses a hundred times per second until the story is over. Returns the texts that were visible just before a
#: press, and those that should have been. Unlike textContent, innerText leaves out what's hidden.
IMPATIENT_READER = """async (usesKeyboard, answers) => {
  const { runner, story } = site.storyPlayer;
  const seen = new Set();
  while (site.storyPlayer.runner === runner && document.body.dataset.state !== "failed") {
    seen.add(document.getElementById("caption").innerText);
    const answer = answers && document.querySelector(".is-asking .answers button");
    if (answer) answer.click();
    else if (usesKeyboard) dispatchEvent(new KeyboardEvent("keydown", { key: "ArrowRight" }));
    else document.getElementById("next").click();
    await new Promise((done) => setTimeout(done, 10));
  }
  const results = await Promise.all(story.steps.map((_, index) => runner.result(index)));
  return {
    seen: [...seen],
    captions: results.map(({ caption }) => caption),
    questions: story.steps.flatMap(({ ask }) => ask?.say ?? []),
    answerCount: results.filter(({ correctAnswers }) => correctAnswers).length,
  };
}"""


def letters(text):
    """Drops spaces, punctuation and markup such as the target in [words|target]."""
    return re.sub(r"\|[^\]]*\]|\W", "", text)


def read_impatiently(browser, story, motion, uses_keyboard, answers):
    browser.motion(motion)
    browser.visit(f"story={story}")
    reading = browser.evaluate(f"({IMPATIENT_READER})({json.dumps(uses_keyboard)}, {json.dumps(answers)})")
    seen = [letters(text) for text in reading["seen"]]
    for text in reading["captions"] + reading["questions"]:
        assert any(letters(text) in each for each in seen), f"{story} never showed: {text}"

    # The feedback on an answer comes with its step's whole caption.
    feedback = [letters(text) for text in reading["seen"] if re.match(r"✓|The answer is", text)]
    answered = [text for text in reading["captions"] if any(letters(text) in each for each in feedback)]
    assert len(answered) == (reading["answerCount"] if answers else 0), story


#: The motion setting, whether to use the keyboard, and whether to answer questions instead of skipping them.
READERS = [("no-preference", False, True), ("no-preference", True, False), ("reduce", True, True)]


def test_no_pace_of_clicking_skips_a_caption_of_the_first_story(browser):
    read_impatiently(browser, "one-server", *READERS[0])


@pytest.mark.prerelease
@pytest.mark.parametrize("reader", READERS)
def test_no_pace_of_clicking_skips_a_caption_of_any_story(browser, reader):
    for story in browser.evaluate("site.stories.map(({ name }) => name)"):
        read_impatiently(browser, story, *reader)


def hold_frames(browser):
    """Stops the page's own animation loop, so that only `site.player.onFrame` moves time."""
    browser.evaluate("site.player.frame = () => {}")


def step_and_caption(browser):
    return browser.evaluate("[document.body.dataset.step, document.getElementById('caption').innerText.trim()]")


def test_a_press_that_just_misses_the_end_of_an_animation_does_not_skip_its_outcome(browser):
    browser.motion("no-preference")
    browser.visit("story=one-server")
    hold_frames(browser)
    browser.click("#next")
    browser.wait_for("document.body.dataset.step === '2'")
    assert step_and_caption(browser) == ["2", "The client writes x=1."]

    browser.evaluate("while (document.body.dataset.state === 'moving') site.player.onFrame(0.1)")
    browser.press(" ")
    browser.settle()
    step, caption = step_and_caption(browser)
    assert step == "2" and caption.endswith("replies OK.")

    browser.press(" ")
    browser.wait_for("document.body.dataset.step === '3'")


def test_next_finishes_the_last_step_of_an_embedded_story(browser):
    browser.motion("no-preference")
    browser.visit("story=one-server&step=13&embed")
    hold_frames(browser)
    browser.click("#next")
    browser.wait_for("document.body.dataset.step === '14'")
    browser.click("#next")
    assert "Raft" in step_and_caption(browser)[1] and browser.texts("#next:disabled")


# ---- The sandbox

#: The longest that the user should have to watch nothing but timers and heartbeats, in seconds.
MAX_QUIET_SECONDS = 3
FRAME_SECONDS = 0.05
#: The simulated milliseconds that an idle cluster plays per second.
IDLE_RATE = 220

#: Plays the sandbox frame by frame until a condition holds. Returns the simulated time and what's going on in each.
WATCHER = f"""async (isDone) => {{
  const {{ sandbox }} = site;
  const frames = [];
  while (!isDone(sandbox) && frames.length < 2000) {{
    while (sandbox.pendingRequest) await new Promise((done) => setTimeout(done, 5));
    sandbox.isPlaying = true;
    sandbox.frame({FRAME_SECONDS});
    sandbox.isPlaying = false;
    frames.push({{
      time: sandbox.time,
      hasMessage: sandbox.scene.packets.some(({{ isRoutine, start }}) => !isRoutine && start <= sandbox.time),
      isReading: sandbox.captionPacer.secondsLeft > 0,
      caption: document.getElementById("event-caption").textContent,
      output: document.getElementById("output").textContent,
    }});
  }}
  return frames;
}}"""


def watch(browser, address, commands, condition):
    """Enters commands into a sandbox, and returns the frames until a JavaScript condition on `sandbox` holds."""
    browser.visit(address)
    for command in commands:
        browser.evaluate(f"site.sandbox.act({json.dumps(command)})")
        browser.settle()
    frames = browser.evaluate(f"({WATCHER})((sandbox) => {condition})")
    assert browser.evaluate(f"((sandbox) => {condition})(site.sandbox)"), f"it never happened: {frames[-1]}"
    return frames


def longest_wait(frames):
    """The most seconds without a message, a new caption or new output. A caption may take longer to read."""
    longest = quiet = 0
    for before, frame in zip(frames, frames[1:]):
        is_news = frame["hasMessage"] or any(frame[part] != before[part] for part in ("caption", "output"))
        quiet = 0 if is_news else quiet + FRAME_SECONDS
        if not frame["isReading"] and not before["isReading"]:
            longest = max(longest, quiet)
    return longest


def printed(text):
    return f"document.getElementById('output').textContent.includes({json.dumps(text)})"


NEW_LEADER = "sandbox.scene.members.some(({ name, role }) => role === 'leader' && name !== 'n1')"


@pytest.mark.parametrize(
    "settings, commands, condition",
    [
        ("", ["kill n1"], NEW_LEADER),
        pytest.param("&members=5&seed=4", ["isolate n1"], NEW_LEADER, marks=pytest.mark.prerelease),
        ("&style=paper", ["pause n1"], NEW_LEADER),
        ("", ["kill n2", "kill n3", "put x 1"], printed("Error")),
        ("", ["pause n3", "get x --endpoints=n3"], printed("Error")),
        ("", ["slow-disk n2 3000", "slow-disk n3 3000", "put x 1"], printed("OK")),
        pytest.param("", ["add"], printed("is now a voter"), marks=pytest.mark.prerelease),
    ],
    ids=["crash", "partition", "pause", "no-quorum", "no-reply", "slow-disks", "add"],
)
def test_the_sandbox_hurries_while_a_command_or_an_election_is_pending(browser, settings, commands, condition):
    frames = watch(browser, f"sandbox{settings}", commands, condition)
    print(f"{commands}: {len(frames) * FRAME_SECONDS:.1f} s, longest wait {longest_wait(frames):.1f} s")
    assert longest_wait(frames) <= MAX_QUIET_SECONDS

    # A message's 80 ms still take 0.9 s, which is 4.4 ms per frame.
    in_flight = [after["time"] - frame["time"] for frame, after in zip(frames, frames[1:]) if frame["hasMessage"]]
    assert in_flight and max(in_flight) < 5


def test_a_survivor_that_keeps_timing_out_does_not_hold_up_a_write_that_will_fail(browser):
    # n3 has already timed out once, and each retry's caption has a different duration in it.
    address = "sandbox&seed=13&do=0:timeout+n1&do=1000:kill+n1&do=1000:kill+n2&at=3200"
    frames = watch(browser, address, ["put x 1"], printed("Error"))
    print(f"a write to the survivor: {len(frames) * FRAME_SECONDS:.1f} s")
    assert len({frame["caption"] for frame in frames if "election timeout" in frame["caption"]}) > 2
    assert len(frames) * FRAME_SECONDS < 15


@pytest.mark.parametrize(
    "address, commands, rate",
    [
        ("sandbox", ["lease grant 2", "put x 1 --lease=last", "watch x"], IDLE_RATE),
        ("sandbox", ["isolate n3"], IDLE_RATE),
        ("sandbox&style=manual", ["kill n1", "put x 1"], IDLE_RATE),
        # This write will time out. A repair challenge always plays three times as fast.
        ("challenge=undo", ["pause n1", "pause n2", "pause n3", "put x 1"], 3 * IDLE_RATE),
    ],
)
def test_an_idle_cluster_and_a_challenge_keep_their_pace(browser, address, commands, rate):
    frames = watch(browser, address, commands, "sandbox.time > sandbox.arrivalTime + 3000")
    assert max(after["time"] - frame["time"] for frame, after in zip(frames, frames[1:])) < (rate + 1) * FRAME_SECONDS
