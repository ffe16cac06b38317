"""drawn_runs.py: draws what a page or a lab did, and checks the diagrams against what its clients saw.

The runners don't know about this. We give them a directory of binaries in which etcd, etcdctl and playground go through
recorder.sh, which turns tracing on and keeps every log and every reply. Afterward we draw the timeline, the episodes
and the keys of each cluster in the run, and give the logs to `explain`.

Only etcdctl's and the playground's replies are on record. If another client, such as curl, made the same kind of
request for the same key, we can't tell whose request a diagram shows, so we don't judge it. That includes everything
that Kubernetes' API server asks for.
"""

import base64
import contextlib
import dataclasses
import datetime
import itertools
import json
import re
import shlex
import subprocess
import tempfile
from pathlib import Path

from harness.servers import BUILT, work_directory
from harness.ui.visualizer import VISUALIZER

RECORDER = Path(__file__).with_name("recorder.sh")
#: Stands in for a binary. A container on a Kubernetes node can't see our files, except through its parent, the kubelet.
WRAPPER = """#!/bin/sh
[ -e {recorder} ] && host= || host=/proc/$PPID/root
exec env BINARIES="$host"{binaries} RECORDS="$host"{records} bash "$host"{recorder} {name} "$@"
"""
#: The name that diagrams use for each of etcdctl's commands, and for each of a trace's methods.
VERBS = {"put": "put", "get": "get", "range": "get", "del": "delete", "deleteRange": "delete"}
#: The flags in the pages and labs whose value can be a separate word.
FLAGS_WITH_VALUES = {"-w", "--write-out", "--endpoints", "--user", "--cacert", "--cert", "--key", "--lease", "--rev"}
FLAGS_WITH_VALUES |= {"--tag", "--limit"}
#: How etcdctl sends an empty prefix. It's also the key that a health probe reads.
ZERO_BYTE = r"\x00"
#: How many keys of a cluster get their own diagram. Some labs write hundreds.
MAX_KEYS = 5
#: No page or lab breaks Raft, and our servers record how they started.
ACCUSATION = re.compile(r"violat|don't fit together")
NOTHING_TO_DRAW = re.compile(r"there is no (cluster|episode)|no key changes|no revision .* matches the filter")

COMMAND = r"(?P<verb>put|get|delete) (?!via )(?P<key>[^\s:`]+)(?: (?!via )(?P<argument>[^:`;\n]+?))?"
#: How a timeline and an episode's headline report a request.
TIMELINE_REPLY = re.compile(
    rf"{COMMAND}(?: via \S+)?: (?P<result>.+?)(?: after [\d.]+ m?s)?(?=;| \((?:\+|lost|not in cluster)|$)", re.M
)
HEADLINE_REPLY = re.compile(rf"`{COMMAND}` (?:returned )?`?(?P<result>.+?)`? (?:in|after) [\d.]+ [mµ]?s")
SUCCESS = r"succeeded|OK|revision \d+|no such key"
FAILURE = r"failed.*|an error|client gave up"
NO_RECORD = r"still waiting|reply not recorded|no reply before the member went down"


@contextlib.contextmanager
def drawing():
    """Yields a Recording for a runner to use, and then checks every run in it."""
    recording = Recording()
    yield recording
    recording.check()


class Recording:
    def __init__(self):
        directory = Path(tempfile.mkdtemp(dir=work_directory()))
        self.records = directory / "records"
        #: The value for ETCD_PROGRAMS.
        self.binaries = str(directory / "bin")
        #: The text of each cluster's timeline and then the whole run's, once the runs have been checked.
        self.timelines = []

        Path(self.binaries).mkdir()
        for binary in Path(BUILT).iterdir():
            copy = Path(self.binaries, binary.name)
            if binary.name in ("etcd", "etcdctl", "playground"):
                words = {"recorder": RECORDER, "binaries": BUILT, "records": self.records, "name": binary.name}
                copy.write_text(WRAPPER.format_map({name: shlex.quote(str(word)) for name, word in words.items()}))
                copy.chmod(0o755)
            else:
                copy.symlink_to(binary)

    def check(self):
        problems = []
        for directory in sorted(self.records.glob("*")):
            run = Run(directory)
            problems += [f"{directory.name}: {problem}" for problem in run.problems()]
            self.timelines += run.timelines
        assert not problems, "\n\n".join(problems)


# ---- What the clients saw


@dataclasses.dataclass(eq=False)
class Call:
    """A put, get or del command, and what it printed."""

    verb: str
    key: str
    #: The words after the key, such as a put's value.
    operands: list
    flags: list
    start: float
    end: float
    succeeded: bool
    output: str
    errors: str

    def has(self, *flags):
        return any(flag.startswith(flags) for flag in self.flags)

    def may_have_sent(self, request):
        return verb_and_key(request) == (self.verb, self.key) and self.start <= wall_time(request) <= self.end

    def pairs(self):
        """Returns the keys and values that a get printed, or None if its output doesn't show all of them."""
        if self.has("--count-only", "--keys-only", "--limit", "--hex", "--from-key") or self.operands:
            return None
        if self.output.startswith('{"header"'):
            return {
                decoded(pair["key"]): decoded(pair.get("value", "")) for pair in json.loads(self.output).get("kvs", [])
            }
        if self.has("-w", "--write-out"):
            return None

        lines = self.output.splitlines()
        if self.has("--print-value-only"):
            return None if self.has("--prefix") or len(lines) > 1 else dict(zip([self.key], lines))
        # A value that has several lines would throw off the pairing.
        is_paired = len(lines) % 2 == 0 and all(key.startswith(self.key) for key in lines[::2])
        return dict(zip(lines[::2], lines[1::2])) if is_paired else None

    def agrees_with(self, argument, result):
        """Whether a diagram may report this call with that argument, such as a put's value, and that result."""
        if self.verb == "put" and argument and self.operands and not is_shown_as(self.operands[0], argument):
            return False
        # A client that timed out doesn't know what the server did.
        if re.fullmatch(NO_RECORD, result) or "deadline exceeded" in self.errors:
            return True
        if not self.succeeded or re.fullmatch(FAILURE, result):
            return not self.succeeded and bool(re.fullmatch(FAILURE, result))
        is_plain_success = bool(re.fullmatch(SUCCESS, result))
        if self.verb != "get" or is_plain_success:
            return is_plain_success

        pairs = self.pairs()
        if pairs is None:
            return True
        # A headline goes on to say what it found: that the key doesn't exist.
        if count := re.fullmatch(r"(\d+) keys?|not found|found", result):
            return len(pairs) == int(count[1] or 0)
        return any(is_shown_as(value, result) for value in pairs.values())


def decoded(text):
    return base64.b64decode(text).decode(errors="replace")


def is_shown_as(value, shown):
    """Whether a diagram's text stands for this value. Diagrams replace part of a long one with an ellipsis."""
    parts = [""] if shown == '""' else shown.split("…")
    return re.fullmatch(".*".join(map(re.escape, parts)), value, re.S) is not None


def read_calls(directory):
    """Yields the calls that ran to their end, oldest first."""
    for end_file in sorted(directory.glob("*.end")):
        arguments = end_file.with_suffix(".arguments").read_text(errors="replace").split("\0")[:-1]
        words = [
            word
            for previous, word in zip(["", *arguments], arguments)
            if not word.startswith("-") and previous not in FLAGS_WITH_VALUES
        ]
        if len(words) < 2 or words[0] not in VERBS:
            continue
        status, end = end_file.read_text().split()
        yield Call(
            verb=VERBS[words[0]],
            key=words[1],
            operands=words[2:],
            flags=[word for word in arguments if word.startswith("-")],
            start=float(end_file.stem),
            end=float(end),
            succeeded=status == "0",
            output=end_file.with_suffix(".output").read_text(errors="replace"),
            errors=end_file.with_suffix(".errors").read_text(errors="replace"),
        )


def verb_and_key(request):
    return VERBS.get(request["method"]), request["key"].removeprefix(ZERO_BYTE)


def wall_time(record):
    return datetime.datetime.fromisoformat(record["wall"]).timestamp()


# ---- The checks


def visualize(*words):
    """Returns the visualizer's output, which is empty if it had nothing to draw."""
    result = subprocess.run([VISUALIZER, *map(str, words)], capture_output=True, text=True, check=False)
    is_empty = result.returncode == 1 and NOTHING_TO_DRAW.search(result.stderr)
    # `explain` reports its diagnosis with a status of 4 or 5.
    assert result.returncode in (0, 4, 5) or is_empty, f"{result.args} ended with {result.returncode}: {result.stderr}"
    return result.stdout


def is_about(reply, verb, key):
    return reply["verb"] == verb and is_shown_as(key, reply["key"].removeprefix(ZERO_BYTE))


class Run:
    """The records of one page, or of one attempt at a lab."""

    def __init__(self, directory):
        self.traces = sorted({file.parent for file in directory.glob("traces/*/*.ndjson")})
        self.logs = sorted(directory.glob("logs/*.log"))
        self.calls = list(read_calls(directory / "calls"))
        self.timelines = []

    def problems(self):
        if not self.traces:
            assert not self.calls, "clients ran, but no server was traced"
            return
        for number in itertools.count(1):
            cluster = Cluster(self, number)
            if not cluster.timeline:
                assert number > 1, f"the visualizer found no cluster in {self.traces}"
                break
            self.timelines.append(cluster.timeline)
            yield from (f"cluster {number}: {problem}" for problem in cluster.problems())

        self.timelines.append(visualize("timeline", "--width", 400, "--from", *self.traces))
        if ACCUSATION.search(self.timelines[-1]):
            yield f"this reports a violation that didn't happen:\n{self.timelines[-1]}"
        yield from self.explanation_problems()

    def first_recovery(self):
        """Returns when the first restored or forced member started, or None if there was none."""
        times = []
        for file in itertools.chain(*(directory.glob("*.ndjson") for directory in self.traces)):
            with open(file) as lines:
                first_line = lines.readline()
            if re.search('"start":"(restored|forced)".*\n', first_line):
                times.append(wall_time(json.loads(first_line)))
        return min(times, default=None)

    def explanation_problems(self):
        recovery = self.first_recovery()
        selections = [self.logs]
        if recovery:
            # A reader may have lost the old logs, so also try without them. A log is named after its start time.
            earlier = [log for log in self.logs if float(log.stem) < recovery]
            selections.append(self.logs[len(earlier) - 1 :])
        for logs in selections:
            explanation = visualize("explain", *logs)
            if recovery and "The cluster is healthy" in " ".join(explanation.split()):
                yield f"`explain` calls a restored or forced cluster healthy:\n{explanation}"


class Cluster:
    """One of a run's clusters, and the calls that reached it."""

    def __init__(self, run, number):
        self.source = ["--cluster", number, "--from", *run.traces]
        self.timeline = self.draw("timeline")
        lines = visualize("export", *self.source).split("\n")
        self.requests = [json.loads(line) for line in lines if '"event":"request-received"' in line]

        # A call reached this cluster if a member received its request while it ran.
        self.calls = [call for call in run.calls if any(map(call.may_have_sent, self.requests))]

        remaining = list(self.requests)
        for call in self.calls:
            if attempts := list(filter(call.may_have_sent, remaining)):
                remaining.remove(attempts[0])
        #: The verb and key of each request that came from another client, or that etcdctl retried.
        self.unrecorded = set(map(verb_and_key, remaining))

    def draw(self, *words):
        return visualize(*words, "--width", 400, *self.source)

    def problems(self):
        episodes = list(itertools.takewhile(bool, map(self.draw, itertools.count(1))))
        for diagram in self.timeline, *episodes, self.draw("mvcc", "--details"):
            if ACCUSATION.search(" ".join(diagram.split())):
                yield f"this reports a violation that didn't happen:\n{diagram}"

        headlines = [HEADLINE_REPLY.match(episode) for episode in episodes]
        yield from self.reply_problems(TIMELINE_REPLY.finditer(self.timeline))
        yield from self.reply_problems(filter(None, headlines))
        yield from self.value_problems()

    def reply_problems(self, replies):
        """Pairs each drawn reply with a call of its own that agrees with it."""
        claims = {}

        def claim(reply, tried):
            # A vague reply, such as "1 key", fits many calls. If it has taken the one we need, it must find another.
            for call in self.calls_for(reply):
                if call not in tried and call.agrees_with(reply["argument"], reply["result"]):
                    tried.add(call)
                    if call not in claims or claim(claims[call], tried):
                        claims[call] = reply
                        return True
            return False

        for reply in replies:
            is_judged = not any(is_about(reply, verb, key) for verb, key in self.unrecorded)
            if is_judged and not claim(reply, set()):
                yield f'a diagram says "{reply[0]}", but the clients saw {self.calls_for(reply)}'

    def calls_for(self, reply):
        return [call for call in self.calls if is_about(reply, call.verb, call.key)]

    def value_problems(self):
        """Compares each key's current value in the mvcc diagram with the last one that a client wrote or read."""
        for key, value in list(self.final_values().items())[-MAX_KEYS:]:
            diagram = self.draw("mvcc", key)
            current = re.match(rf"`{re.escape(key)}` .*(?:is `(.*)` now|was deleted at)", diagram)
            if current and not (current[1] and is_shown_as(value, current[1])):
                yield f"a client last saw {key} = {value}, but:\n{diagram}"

    def final_values(self):
        """Returns the values that clients saw, for the keys that nothing else can have changed afterward."""
        # A lease can expire at any time.
        if any(request["method"] == "lease" for request in self.requests):
            return {}

        values = {}
        for call in self.calls:
            if call.verb == "put" and call.succeeded and call.operands:
                # The put itself is one write.
                if self.count_writes(call.key, since=call.start) == 1:
                    values[call.key] = call.operands[0]
            elif call.verb == "get" and not call.has("--rev", "--consistency"):
                for key, value in (call.pairs() or {}).items():
                    if self.count_writes(key, since=call.start) == 0:
                        values[key] = value
        return values

    def count_writes(self, key, since):
        """Counts the requests that may have changed a key. Traces don't list a transaction's keys."""
        return sum(
            request["method"] in ("txn", "deleteRange") or verb_and_key(request) == ("put", key)
            for request in self.requests
            if wall_time(request) > since
        )
