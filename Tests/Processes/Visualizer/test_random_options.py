"""test_random_options.py: no combination of options makes the visualizer crash or hang.

    ETCD_TEST_SEEDS=100 pytest Tests/Processes/Visualizer/test_random_options.py    more command lines, 25 for each seed

Filters that are harmless alone can leave a diagram without events, members or entries together. Every command must then
draw something or say why it cannot.
"""

import functools
import os
import random
import subprocess

import pytest

from harness.servers import CHECKOUT, wanted_seeds
from harness.ui.visualizer import VISUALIZER, demos, visualizer

pytestmark = pytest.mark.prerelease

#: The diagrams that every trace has.
CLUSTER_DIAGRAMS = ["election", "replication", "timeline"]
DIAGRAMS = [*CLUSTER_DIAGRAMS, "write", "read", "mvcc"]
REAL_TRACE = os.path.join(CHECKOUT, "Tests/Modules/Visualizer/DrawingTests/Golden/real-node.ndjson")
INTEGER_LIMITS = [2**31, 2**63 - 1, 2**63, 2**64 - 1]
#: Command lines that have caused a crash.
REGRESSIONS = ["demo leader-dies --diagram timeline --members n1 --details --time 0.3-0.31"]


@functools.cache
def skippable_events(demo):
    return [line.split()[0] for line in visualizer("demo", demo, "--list-events").stdout.splitlines() if line.strip()]


def random_range(chance, limit):
    """Returns "FIRST-LAST": usually a short range that starts below `limit`, but sometimes with huge bounds."""
    first = chance.choice(INTEGER_LIMITS) if chance.random() < 0.03 else chance.randrange(limit)
    last = min(first + chance.choice([0, 0, 1, 3, 10, limit, chance.choice(INTEGER_LIMITS)]), INTEGER_LIMITS[-1])
    return f"{first}-{last}"


def random_command(chance, names):
    """Returns the arguments for a random diagram. `chance` is the random generator, and `names` lists the demos."""
    demo = chance.choice(names)
    diagram = chance.choice(DIAGRAMS + CLUSTER_DIAGRAMS)
    is_demo = chance.random() < 0.9
    arguments = ["demo", demo, "--diagram", diagram] if is_demo else [diagram, "--from", REAL_TRACE]

    # One time in ten, add n4, which most demos don't have.
    members = chance.sample(["n1", "n2", "n3"], chance.choice([1, 1, 2])) + chance.choice([[]] * 9 + [["n4"]])
    options = [  # How often each option is given, and its value.
        (0.5 if is_demo else 0, "--members", ",".join(members)),
        (0.6, "--terms", random_range(chance, 4)),
        (0.1, "--keys", chance.choice(["x", "a", "k", "x,y", "/", ","])),
        (0.3 if diagram == "timeline" else 0, "--time", random_range(chance, 3)),
        # 40 and 500 are the smallest and largest widths allowed.
        (0.3, "--width", chance.choice([40, 41, 57, 500])),
        (0.1, "--color", "always"),
        (0.1, "--title", chance.choice(["", " ", "五" * 300, '"<\\\n'])),
        (0.4, "--format", chance.choice(["dot", "dot", "dot", "svg"])),
        (0.3 if is_demo else 0, "--seed", chance.choice([0, 2, 3, *INTEGER_LIMITS])),
    ]
    for probability, option, value in options:
        arguments += [option, str(value)] if chance.random() < probability else []

    # The event names come from the default seed, so they may not exist with another.
    if is_demo and "--seed" not in arguments and chance.random() < 0.15:
        arguments += ["--skip-event", chance.choice(skippable_events(demo))]
    arguments += chance.choice(
        [["--details"], ["--details"], ["--lecture"], [], ["--episode", str(chance.randrange(4))]]
    )
    return arguments + (["--all"] if diagram in CLUSTER_DIAGRAMS and chance.random() < 0.2 else [])


def assert_no_crash(commands):
    """Checks that each command draws a diagram or reports an error. Returns how many drew one."""
    drawn = 0
    for words in commands:
        result = subprocess.run([VISUALIZER, *words], capture_output=True, text=True, errors="replace", timeout=120)
        is_drawn = result.returncode == 0 and bool(result.stdout)

        # Exit code 1 means there was no output, and 2 is a usage error.
        is_explained = result.returncode in (1, 2) and result.stderr.startswith("visualizer: ")
        assert is_drawn or is_explained, f"{words} ended with {result.returncode}:\n{result.stderr[:2000]}"
        drawn += is_drawn
    return drawn


def test_command_lines_that_have_crashed_end_normally():
    assert_no_crash(line.split() for line in REGRESSIONS)


def test_random_command_lines_draw_a_picture_or_say_why_not():
    count, first = wanted_seeds(12, 100_000)
    names = demos()
    for seed in range(first, first + count):
        chance = random.Random(seed)
        assert assert_no_crash(random_command(chance, names) for _ in range(25)) > 0, (
            f"no command of seed {seed} has drawn a picture"
        )
