"""test_disasters.py: each rule has a small disaster without it and none with it, and the page about the rules shows them.

    python3 Tests/Interop/disasters.py             needs .build/release/visualizer (or ETCD_VISUALIZER)
    python3 Tests/Interop/disasters.py --record    writes the generated parts of the page, and its pictures

In Tutorials/raft/why-each-rule-exists.md, `<!-- rule NAME, seed N -->` and `<!-- end -->` enclose what is generated. The text
around it names steps, so read it again when a picture changes. Tutorials/scripts/run checks the page's lines of code and its links.
"""
import functools
import json
import os
import pathlib
import re
import resource
import subprocess
import sys

from harness import results
from harness.servers import CHECKOUT
from harness.visualizer import VISUALIZER, visualizer

PAGE = pathlib.Path(CHECKOUT, "Tutorials", "why-each-rule-exists.md")
PICTURES = pathlib.Path(CHECKOUT, "Visualizer", "Pictures", "Disasters")
GENERATED = re.compile(r"(?ms)^(<!-- rule ([\w-]+), seed (\d+) -->\n).*?^(<!-- end -->)")
SECONDS, STEPS = 10 * float(os.environ.get("ETCD_TEST_SLOWER", 1)), 40
RECORDS = "--record" in sys.argv
os.environ["FONTCONFIG_FILE"] = os.path.join(CHECKOUT, "Tutorials/scripts/fonts.conf")


def rules():
    """The sentence of each rule, by its name."""
    return dict(line.split(None, 1) for line in visualizer("demo", "--list-rules").stdout.splitlines())


def command(rule):
    seed = next(found[3] for found in GENERATED.finditer(PAGE.read_text()) if found[2] == rule)
    return ["demo", "--without-rule", rule] + ([] if seed == "1" else ["--seed", seed])


@functools.cache
def story(rule):
    """The text of a disaster, and the seconds of CPU time that it took."""
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    text = visualizer(*command(rule), "--width", "500").stdout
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


def listed():
    """The page has a section with code and a question for each rule, in the order of --list-rules."""
    text = PAGE.read_text()
    names = [found[2] for found in GENERATED.finditer(text)]
    assert names == list(rules()), f"the page has {names}"
    for section in text.split("\n### ")[1:]:
        assert all(part in section for part in ("<!-- rule ", "```swift from=", "<details>")), f"incomplete: {section[:50]}"
    assert "--list-rules" in visualizer("demo", "--without-rule", "gravity", status=2).stderr, "the error should name the list"
    visualizer("demo", "election", "--without-rule", "majority", status=2)


def disasters():
    """Without its rule, each run deceives the client. With the rule, the same steps do not."""
    for rule in rules():
        text, seconds = story(rule)
        flawed, correct = futures(text)
        assert seconds <= SECONDS or not os.environ.get("ETCD_BENCH"), f"the search without {rule} took {seconds:.1f} s"
        assert len(flawed) <= STEPS and f"\n{len(flawed)} steps " in text, f"{rule} has {len(flawed)} steps:\n{text}"
        assert deceptions(flawed), f"nothing goes wrong without {rule}:\n{text}"
        assert not deceptions(correct), f"with {rule}, this is still false: {deceptions(correct)}\n{text}"
        points = re.findall(r"(?m)^==> (.*)", text)
        assert len(set(points)) == 2 and text.endswith(f"{points[1]}\n"), f"each future of {rule} should end with its own point:\n{text}"
        is_told = lambda steps: sum("gets OK" in reply for _, replies in steps for reply in replies)
        assert points[1] != "NEVER TOLD OK" or is_told(correct) < is_told(flawed), f"with {rule}, the client is told OK:\n{text}"
        fork = int(re.search(r"from step (\d+)", text)[1]) - 1
        assert flawed[fork] != correct[fork], f"a reader cannot see what {rule} changes in step {fork + 1}:\n{text}"
    longest = max(len(futures(story(rule)[0])[0]) for rule in rules())
    return f"{len(rules())} rules, at most {longest} steps and {max(story(rule)[1] for rule in rules()):.1f} s"


def generated(found):
    rule, words = found[2], " ".join(command(found[2]))
    belief, truth = re.findall(r"(?m)^The (?:client believed|truth): .*", story(rule)[0])
    return (f"{found[1]}**{rules()[rule]}**\n\n![{belief} {truth}](../Visualizer/Pictures/Disasters/{rule}.svg)\n\n"
            f"```sh\nvisualizer {words} --format html -o replay.html\n```\n{found[4]}")


def page():
    """The page and its pictures are what the search finds today."""
    wanted = {PAGE: GENERATED.sub(generated, PAGE.read_text()).encode()}
    for rule in rules():
        wanted[PICTURES / f"{rule}.svg"] = subprocess.check_output([VISUALIZER, *command(rule), "--format", "svg"])
    for path, content in wanted.items():
        if RECORDS:
            path.write_bytes(content)
        assert path.exists() and path.read_bytes() == content, f"{path.name} is out of date; --record writes it again"
    assert set(PICTURES.iterdir()) <= set(wanted), f"{PICTURES} has a picture without a rule"


def replay():
    """A replay has both futures, and the members' own trace confirms the story."""
    text = visualizer(*command("compare-logs"), "--format", "html").stdout
    contents = json.JSONDecoder().raw_decode(text[text.index('{"title":'):])[0]
    titles = [future["title"] for future in contents["futures"]]
    assert titles == ["Without the rule compare-logs", "With the rule compare-logs"], f"the futures are {titles}"
    assert contents["difference"] > 0 and not any(future["remarks"] for future in contents["futures"]), f"{contents}"[:600]
    trace = visualizer(*command("compare-logs"), "--format", "ndjson")
    events = [json.loads(line) for line in trace.stdout.splitlines()]
    losers = [f"n{event['member']}" for event in events if event["event"] == "entries-truncated"]
    assert losers and losers == re.findall(r"(n\d) loses x", story("compare-logs")[0].split("\nWITH THE")[0]), f"{losers} delete entries"
    assert not trace.stderr, f"the trace has problems: {trace.stderr}"


if __name__ == "__main__":
    if RECORDS:
        sys.argv.remove("--record")
        PICTURES.mkdir(exist_ok=True)
    results.run_all([listed, disasters, page, replay])
    results.finish()
