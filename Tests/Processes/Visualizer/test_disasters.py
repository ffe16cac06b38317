"""test_disasters.py: each rule has a small disaster without it and none with it, and the page about the rules shows them.

    ETCD_REWRITE_GOLDENS=1 pytest Tests/Processes/Visualizer/test_disasters.py    writes the generated parts of the page, and its pictures

In Tutorials/raft/why-each-rule-exists.md, `<!-- rule NAME, seed N -->` and `<!-- end -->` enclose what is generated. The text
around it names steps, so read it again when a picture changes. Tutorials/scripts/run checks the page's lines of code and its links.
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

from harness.servers import CHECKOUT, IS_LONG, JUDGES_TIMES
from harness.ui.visualizer import VISUALIZER, visualizer

pytestmark = pytest.mark.slow

PAGE = pathlib.Path(CHECKOUT, "Tutorials/raft/why-each-rule-exists.md")
PICTURES = pathlib.Path(CHECKOUT, "Visualizer", "Pictures", "Disasters")
GENERATED = re.compile(r"(?ms)^(<!-- rule ([\w-]+), seed (\d+) -->\n).*?^(<!-- end -->)")
SECONDS, STEPS = 10 * float(os.environ.get("ETCD_TEST_SLOWER", 1)), 40
REWRITES = bool(os.environ.get("ETCD_REWRITE_GOLDENS"))
#: The seed of each rule on the page.
SEEDS = {found[2]: found[3] for found in GENERATED.finditer(PAGE.read_text())}


@functools.cache
def rules():
    """The sentence of each rule, by its name."""
    return dict(line.split(None, 1) for line in visualizer("demo", "--list-rules").stdout.splitlines())


def command(rule):
    return ["demo", "--without-rule", rule] + ([] if SEEDS[rule] == "1" else ["--seed", SEEDS[rule]])


def search(rule, *options):
    return subprocess.check_output(["nice", "-n", "2", VISUALIZER, *command(rule), *options], text=True)


@functools.cache
def story(rule):
    """The text of a disaster, and the seconds of CPU time that it took."""
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    text = search(rule, "--width", "500")
    return text, sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before


def futures(text):
    """Both futures from their first step on, as lists of steps. A step is its sentence and the replies to the client."""
    def steps(part):
        return [(sentence, re.findall(r"\* (.*)", replies)) for sentence, replies in re.findall(r"(?m)^[> ] \d+ +(.*)\n((?: +\* .*\n)*)", part)]
    flawed, correct = map(steps, text.split("\nWITH THE RULE"))
    return flawed, flawed[:len(flawed) - len(correct)] + correct


def deceptions(steps):
    """What contradicts an earlier reply. This judges the printed replies, and shares no code with the program's client.
    No lease of a disaster may end, because each is renewed just before the last step."""
    promised, revision, found = set(), 1, []
    for sentence, replies in steps:
        for reply in replies:
            if written := re.fullmatch(r"Client gets OK for (\w+)", reply):
                promised.add(written[1])
            elif event := re.search(r"the event \w+, revision (\d+)", reply):
                found += [reply] * (int(event[1]) != revision + 1)
                revision = int(event[1])
            elif " finds " in reply:
                keys = set(re.findall(r"\w+", reply.split(" finds ")[1]))
                found += [reply] * (not promised <= keys or "times" in keys)
        if put := re.match(r"Client: put (\w+), at the leader", sentence):
            found += [f"no reply for {put[1]}"] * (put[1] not in promised)
    return found


def test_the_page_has_a_section_with_code_and_a_question_for_each_rule():
    text = PAGE.read_text()
    names = [found[2] for found in GENERATED.finditer(text)]
    assert names == list(rules()), f"the page has {names}"
    for section in text.split("\n### ")[1:]:
        assert all(part in section for part in ("<!-- rule ", "```swift from=", "<details>")), f"incomplete: {section[:50]}"
    assert "--list-rules" in visualizer("demo", "--without-rule", "gravity", status=2).stderr, "the error should name the list"
    visualizer("demo", "election", "--without-rule", "majority", status=2)


def confirmations(steps):
    return sum("gets OK" in reply for _, replies in steps for reply in replies)


@pytest.mark.benchmark
@pytest.mark.parametrize("rule", SEEDS)
def test_the_same_steps_deceive_the_client_only_without_the_rule(rule):
    text, seconds = story(rule)
    flawed, correct = futures(text)
    assert seconds <= SECONDS or not JUDGES_TIMES, f"the search without {rule} took {seconds:.1f} s"
    assert len(flawed) <= STEPS and f"\n{len(flawed)} steps " in text, f"{rule} has {len(flawed)} steps:\n{text}"
    assert deceptions(flawed), f"nothing goes wrong without {rule}:\n{text}"
    assert not deceptions(correct), f"with {rule}, this is still false: {deceptions(correct)}\n{text}"
    points = re.findall(r"(?m)^==> (.*)", text)
    assert len(set(points)) == 2 and text.endswith(f"{points[1]}\n"), f"each future of {rule} should end with its own point:\n{text}"
    assert points[1] != "NEVER TOLD OK" or confirmations(correct) < confirmations(flawed), f"with {rule}, the client receives OK:\n{text}"
    fork = int(re.search(r"from step (\d+)", text)[1]) - 1
    assert flawed[fork] != correct[fork], f"a reader cannot see what {rule} changes in step {fork + 1}:\n{text}"


def generated(found):
    rule, words = found[2], " ".join(command(found[2]))
    belief, truth = re.findall(r"(?m)^The (?:client believed|truth): .*", story(rule)[0])
    return (f"{found[1]}**{rules()[rule]}**\n\n![{belief} {truth}](../../Visualizer/Pictures/Disasters/{rule}.svg)\n\n"
            f"```sh\nvisualizer {words} --format html -o replay.html\n```\n{found[4]}")


def compare(path, wanted):
    if REWRITES:
        path.write_text(wanted)
    is_current = path.read_text() == wanted
    assert is_current, f"{path.name} is out of date; ETCD_REWRITE_GOLDENS=1 writes it again"


def test_the_page_tells_what_the_search_finds_today():
    compare(PAGE, GENERATED.sub(generated, PAGE.read_text()))
    assert {path.name for path in PICTURES.iterdir()} <= {f"{rule}.svg" for rule in rules()}, "a picture has no rule"


@pytest.mark.parametrize("rule", SEEDS)
def test_the_picture_shows_what_the_search_finds_today(rule):
    """Drawing repeats the search, so only the night draws all pictures again. Each one must have the steps of today's story."""
    path = PICTURES / f"{rule}.svg"
    if IS_LONG or REWRITES or rule in list(SEEDS)[:2]:
        compare(path, search(rule, "--format", "svg"))
    words = html.unescape(" ".join(re.findall(r">([^<]*)</text>", path.read_text())))
    flawed, correct = futures(story(rule)[0])
    missing = [line for sentence, replies in flawed + correct for line in (sentence, *replies) if line not in words]
    assert flawed and not missing, f"{path.name} is out of date; ETCD_REWRITE_GOLDENS=1 writes it again"


def test_a_replay_has_both_futures_and_the_trace_confirms_the_story():
    text = visualizer(*command("compare-logs"), "--format", "html").stdout
    contents = json.JSONDecoder().raw_decode(text[text.index('{"title":'):])[0]
    titles = [future["title"] for future in contents["futures"]]
    assert ["without" in title.lower() for title in titles if "compare-logs" in title] == [True, False], f"the futures are {titles}"
    assert contents["difference"] > 0 and not any(future["remarks"] for future in contents["futures"]), f"{contents}"[:600]
    trace = visualizer(*command("compare-logs"), "--format", "ndjson")
    events = [json.loads(line) for line in trace.stdout.splitlines()]
    losers = [f"n{event['member']}" for event in events if event["event"] == "entries-truncated"]
    assert losers and losers == re.findall(r"(n\d) loses x", story("compare-logs")[0].split("\nWITH THE")[0]), f"{losers} delete entries"
    assert not trace.stderr, f"the trace has problems: {trace.stderr}"
