"""test_disasters.py: turning off any safety rule causes a short failure, which the page about the rules shows.

The search is slow, so the page's diagrams are drawn from saved steps. If a change to Raft breaks them, `Tests/run.sh
refresh` searches again.

In Tutorials/concepts/why-each-rule-exists.md, `<!-- rule NAME, seed N -->` and `<!-- end -->` enclose what is
generated. The text around it refers to step numbers, so reread it whenever a .steps file changes.
"""

import functools
import html
import json
import os
import pathlib
import re
import resource
import subprocess

import pytest

from harness.generated import ADVICE, IS_REFRESHING, check_generated, check_generated_directory
from harness.servers import CHECKOUT, CHECKS_TIMING
from harness.ui.visualizer import VISUALIZER, printed, visualizer

PAGE = pathlib.Path(CHECKOUT, "Tutorials/concepts/why-each-rule-exists.md")
DIAGRAMS = pathlib.Path(CHECKOUT, "Visualizer", "Pictures", "Disasters")
#: A generated section. The groups are its opening marker, rule, seed and closing marker.
GENERATED = re.compile(r"(?ms)^(<!-- rule ([\w-]+), seed (\d+) -->\n).*?^(<!-- end -->)")
MAX_SEARCH_SECONDS = 10 * float(os.environ.get("ETCD_TEST_SLOWER", 1))
#: The most steps that a disaster may take.
STEPS = 40
#: The seed of each rule on the page.
SEEDS = {found[2]: found[3] for found in GENERATED.finditer(PAGE.read_text())}


@functools.cache
def rules():
    """The sentence of each rule, by its name."""
    return dict(line.split(None, 1) for line in visualizer("demo", "--list-rules").stdout.splitlines())


def search(rule, steps):
    """Finds a disaster, saves its steps to this file and returns its text."""
    return printed("demo", "--without-rule", rule, "--seed", SEEDS[rule], "--save-steps", steps, "--width", 500)


@functools.cache
def command(rule):
    """The arguments that replay a rule's saved steps."""
    steps = PAGE.with_suffix("") / f"{rule}.steps"
    words = ["demo", "--without-rule", rule, "--steps", steps]
    if subprocess.run([VISUALIZER, *words], capture_output=True).returncode != 0:
        assert IS_REFRESHING, f"{steps.name} no longer leads to a disaster. {ADVICE}"
        search(rule, steps)
    return words


@functools.cache
def story(rule):
    """Returns the text output for a rule's saved steps."""
    return printed(*command(rule), "--width", 500)


def parse_runs(text):
    """Returns the full runs without and with the rule. Each step is a sentence and the replies to the client."""

    def steps(part):
        return [
            (sentence, re.findall(r"\* (.*)", replies))
            for sentence, replies in re.findall(r"(?m)^[> ] \d+ +(.*)\n((?: +\* .*\n)*)", part)
        ]

    # The run with the rule is only printed from where it diverges, so it borrows its first steps from the other.
    flawed, correct = map(steps, text.split("\nWITH THE RULE"))
    return flawed, flawed[: len(flawed) - len(correct)] + correct


def contradictions(steps):
    """Lists the replies that contradict earlier ones, without sharing any code with the simulator's own checker.

    Every lease is renewed just before the last step, so expiry never excuses a missing key.
    """
    acknowledged = set()
    revision = 1
    violations = []
    for sentence, replies in steps:
        for reply in replies:
            if written := re.fullmatch(r"Client gets OK for (\w+)", reply):
                acknowledged.add(written[1])
            elif event := re.search(r"the event \w+, revision (\d+)", reply):
                # A watcher must see every revision, in order.
                violations += [reply] * (int(event[1]) != revision + 1)
                revision = int(event[1])
            elif " finds " in reply:
                # A read must find every acknowledged write, and none of them several times.
                keys = set(re.findall(r"\w+", reply.split(" finds ")[1]))
                violations += [reply] * (not acknowledged <= keys or "times" in keys)

        # A put sent to the leader must be acknowledged within its step.
        if put := re.match(r"Client: put (\w+), at the leader", sentence):
            violations += [f"no reply for {put[1]}"] * (put[1] not in acknowledged)
    return violations


def test_the_page_has_a_section_with_code_and_a_question_for_each_rule():
    text = PAGE.read_text()
    names = [found[2] for found in GENERATED.finditer(text)]
    assert names == list(rules()), f"the page has {names}"
    sections = text.split("\n### ")[1:]
    assert sections, "the page has no sections"
    for section in sections:
        assert all(part in section for part in ("<!-- rule ", "```swift from=", "<details>")), (
            f"incomplete: {section[:50]}"
        )
    assert "--list-rules" in visualizer("demo", "--without-rule", "gravity", status=2).stderr, (
        "the error should name the list"
    )
    visualizer("demo", "election", "--without-rule", "majority", status=2)


def acknowledgments(steps):
    return sum("gets OK" in reply for _, replies in steps for reply in replies)


def check_story(rule, text):
    """Checks that the run is short, only goes wrong without the rule, and shows where the rule makes a difference."""
    flawed, correct = parse_runs(text)
    assert len(flawed) <= STEPS and f"\n{len(flawed)} steps " in text, f"{rule} has {len(flawed)} steps:\n{text}"
    assert contradictions(flawed), f"nothing goes wrong without {rule}:\n{text}"
    assert not contradictions(correct), f"with {rule}, this is still false: {contradictions(correct)}\n{text}"
    conclusions = re.findall(r"(?m)^==> (.*)", text)
    assert len(set(conclusions)) == 2 and text.endswith(f"{conclusions[1]}\n"), (
        f"each future of {rule} should end with its own point:\n{text}"
    )
    assert conclusions[1] != "NEVER TOLD OK" or acknowledgments(correct) < acknowledgments(flawed), (
        f"with {rule}, the client receives OK:\n{text}"
    )
    fork = int(re.search(r"from step (\d+)", text)[1]) - 1
    assert flawed[fork] != correct[fork], f"a reader cannot see what {rule} changes in step {fork + 1}:\n{text}"


@pytest.mark.parametrize("rule", SEEDS)
def test_the_saved_steps_deceive_the_client_only_without_the_rule(rule):
    check_story(rule, story(rule))


@pytest.mark.benchmark
@pytest.mark.parametrize(
    "rule", [pytest.param(rule, marks=() if rule == "compare-logs" else pytest.mark.prerelease) for rule in SEEDS]
)
def test_a_search_finds_a_disaster_that_can_be_replayed(rule, tmp_path):
    # The first two fields are user and system CPU time.
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    text = search(rule, tmp_path / "steps")
    seconds = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
    assert seconds <= MAX_SEARCH_SECONDS or not CHECKS_TIMING, f"the search without {rule} took {seconds:.1f} s"
    check_story(rule, text)
    assert printed("demo", "--without-rule", rule, "--steps", tmp_path / "steps", "--width", 500) == text


@pytest.mark.parametrize(
    "old, new", [("members 2", "members 0"), ("n1", "n3"), ("put", "get"), ("end", ""), ("end", "gibberish\nend")]
)
def test_malformed_or_harmless_steps_are_an_error(old, new, tmp_path):
    *words, steps = command("majority")
    (tmp_path / "edited").write_text(steps.read_text().replace(old, new))
    assert "--save-steps" in visualizer(*words, tmp_path / "edited", status=1).stderr


def render_section(found):
    """Returns the up-to-date Markdown for a match of GENERATED."""
    rule = found[2]
    steps = command(rule)[-1].relative_to(f"{CHECKOUT}/Tutorials")
    belief, truth = re.findall(r"(?m)^The (?:client believed|truth): .*", story(rule))
    return (
        f"{found[1]}**{rules()[rule]}**\n\n![{belief} {truth}](../../Visualizer/Pictures/Disasters/{rule}.svg)\n\n"
        f"```sh\nvisualizer demo --without-rule {rule} --format html -o replay.html \\\n"
        f'  --steps "$TUTORIALS/{steps}"\n```\n{found[4]}'
    )


@pytest.mark.generated
def test_the_page_and_its_diagrams_show_the_saved_steps():
    check_generated(PAGE, GENERATED.sub(render_section, PAGE.read_text()))
    check_generated_directory(DIAGRAMS, {f"{rule}.svg": printed(*command(rule), "--format", "svg") for rule in SEEDS})


@pytest.mark.parametrize("rule", SEEDS)
def test_a_diagram_has_each_step_of_its_story(rule):
    words = html.unescape(" ".join(re.findall(r">([^<]*)</text>", (DIAGRAMS / f"{rule}.svg").read_text())))
    flawed, correct = parse_runs(story(rule))
    assert flawed and not [
        line for sentence, replies in flawed + correct for line in (sentence, *replies) if line not in words
    ]


def test_a_replay_has_both_futures_and_the_trace_confirms_the_story():
    text = visualizer(*command("compare-logs"), "--format", "html").stdout
    contents = json.JSONDecoder().raw_decode(text[text.index('{"title":') :])[0]
    titles = [future["title"] for future in contents["recordings"]]
    assert ["without" in title.lower() for title in titles if "compare-logs" in title] == [True, False], (
        f"the futures are {titles}"
    )
    assert contents["firstDifference"] > 0 and not any(future["footnotes"] for future in contents["recordings"]), (
        f"{contents}"[:600]
    )

    # The members that the text says lose x must be the ones that truncate their logs in the trace.
    trace = visualizer(*command("compare-logs"), "--format", "ndjson")
    events = [json.loads(line) for line in trace.stdout.splitlines()]
    losers = [f"n{event['member']}" for event in events if event["event"] == "entries-truncated"]
    assert losers and losers == re.findall(r"(n\d) loses x", story("compare-logs").split("\nWITH THE")[0]), (
        f"{losers} delete entries"
    )
    assert not trace.stderr, f"the trace has problems: {trace.stderr}"
