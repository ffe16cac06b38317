"""test_extreme_numbers.py: no number in a trace makes the visualizer crash or hang.

    ETCD_TEST_SEEDS=1000 pytest Tests/Processes/Visualizer/test_extreme_numbers.py    more traces

People edit traces, and disks corrupt them. Each seed takes a real trace and puts numbers at the limits of the integer
types into some fields. Every command must then draw something or say why it cannot.
"""

import functools
import json
import pathlib
import random
import re
import subprocess

import pytest

from harness.servers import CHECKOUT, SANITIZE, wanted_seeds, work_directory
from harness.ui.visualizer import VISUALIZER, visualizer

pytestmark = pytest.mark.prerelease

DEMOS = ["leader-dies", "replication", "follower-repair", "snapshot", "add-and-remove", "read-index", "slow-disk"]
DIAGRAMS = ["election", "replication", "write", "read", "mvcc", "timeline"]
COMMANDS = [
    *(f"{picture} --details --format dot --from" for picture in DIAGRAMS),
    # Both forms of a diagram are always computed.
    *(f"{picture} {level}--from" for picture in DIAGRAMS[:-1] for level in ("", "--lecture ")),
    "replay --predict --from",
    "explain",
    "replication --terms 2-9 --from",
    "election --terms 2-3 --from",
    "timeline --all --terms 2-9 --from",
    *(f"export --format {form} --from" for form in ("ndjson --redact", "tla")),
]
NUMBERS = [0, 1, 2**31, 2**32, 2**53, 2**62, 2**63 - 1, 2**63, 2**64 - 2, 2**64 - 1, -1, -(2**63)]
#: The earliest, zero and latest times in signed 64-bit nanoseconds, and one far beyond that range.
TIMES = [
    "1677-09-21T00:12:43.145224192Z",
    "1970-01-01T00:00:00.000000000Z",
    "2262-04-11T23:47:16.854775807Z",
    "9999-12-31T23:59:59.999999999Z",
]
#: Fields that have caused a crash.
REGRESSIONS = [
    ("read-index", "request", 2**63),
    ("follower-repair", "last", 2**64 - 1),
    ("follower-repair", "last", 2**64 - 2),
]
ADDRESS_SPACE_BYTES = 4 << 30


@functools.cache
def original_trace(number):
    """Returns the trace of the demo at this index, or a real server's trace for any higher index."""
    if number < len(DEMOS):
        return visualizer("demo", DEMOS[number], "--format", "ndjson").stdout
    return pathlib.Path(CHECKOUT, "Tests/Modules/Visualizer/DrawingTests/Golden/real-node.ndjson").read_text()


def numeric_fields(value):
    """Yields (container, key) for every integer and timestamp nested in a JSON value."""
    for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
        if isinstance(inner, (dict, list)):
            yield from numeric_fields(inner)
        elif type(inner) is int or key == "wall":
            yield value, key


def corrupt_trace(seed):
    """Changes some fields in a few events, in many, or in all of them."""
    generator = random.Random(seed)

    # Of every ten seeds, seven use a demo and three use the real trace.
    events = [json.loads(line) for line in original_trace(min(seed % 10, len(DEMOS))).splitlines()]
    if generator.random() < 0.3:  # The visualizer infers the events of a member without a trace.
        events = [event for event in events if event["member"] != events[0]["member"]] or events

    # Pick some field names, and overwrite a fraction of each one's occurrences with one or two extreme values.
    fields = list(numeric_fields(events))
    names = sorted({key for _, key in fields}, key=str)
    for name in generator.sample(names, generator.choice([1, 3, 10, len(names) // 2])):
        probability = generator.choice([0.03, 0.3, 1])
        values = generator.sample(TIMES if name == "wall" else NUMBERS, generator.choice([1, 2]))
        for container, key in fields:
            if key == name and generator.random() < probability:
                container[key] = generator.choice(values)
    return "".join(json.dumps(event, separators=(",", ":")) + "\n" for event in events)


def replaced(pattern, number, trace):
    changed, count = re.subn(pattern, number, trace)
    assert count > 0, f"nothing in the trace matches `{pattern}`"
    return changed


def assert_no_crash(text):
    path = pathlib.Path(work_directory(), "trace.ndjson")
    path.write_text(text)
    for command in COMMANDS:
        # Limit memory, because a loop over 2^62 indexes would otherwise use all that the machine has.
        limit = [] if SANITIZE else ["prlimit", f"--as={ADDRESS_SPACE_BYTES}"]
        result = subprocess.run(
            [*limit, VISUALIZER, *command.split(), path], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, timeout=120
        )

        # The normal exit codes: 0 is success, 1 is no output, and 3 is a history that the TLA+ specification can't
        # express. `explain` adds 4 (cause found) and 5 (inconclusive).
        explain_codes = (4, 5) if command == "explain" else ()
        assert result.returncode in (0, 1, 3, *explain_codes), (
            f"`{command}` ended with {result.returncode}:\n{result.stderr.decode(errors='replace')[:2000]}"
        )


@pytest.mark.parametrize(("demo", "field", "number"), REGRESSIONS)
def test_a_number_that_has_caused_a_crash_is_survived(demo, field, number):
    assert_no_crash(replaced(rf'(?<="{field}":)\d+', str(number), original_trace(DEMOS.index(demo))))


def test_a_clock_that_jumps_is_survived():
    assert_no_crash(replaced(r'(?<="mono":)\d+(?=.*"seq":5,)', str(2**63), original_trace(0)))


def test_extreme_numbers_in_random_fields_are_survived():
    count, first = wanted_seeds(16, 100_000)
    for seed in range(first, first + count):
        print(f"seed {seed}")
        assert_no_crash(corrupt_trace(seed))
