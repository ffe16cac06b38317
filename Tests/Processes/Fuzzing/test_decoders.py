"""test_decoders.py: no golden input, intact or corrupted, makes a decoder crash, hang or read out of bounds.

This is a short version of fuzz.sh that uses the regular build. Replay.swift explains how it corrupts inputs and detects
errors.
"""

import os
import subprocess
from pathlib import Path

import pytest

from harness.servers import CHECKOUT, IS_LONG, program, work_directory

DECODERS = [
    line.split()[0]
    for line in Path(__file__).with_name("floors.txt").read_text().splitlines()
    if line and not line.startswith("#")
]
#: Decoders with a deliberate bug, triggered by any input that starts with "etcd" (PlantedBugs.swift).
PLANTED = ["planted-trap", "planted-overread", "planted-memory"]
#: How many corrupted copies of each input to try.
COPIES = 20 if IS_LONG else 10


def fuzz(*words):
    """Runs the `fuzz` binary at a lower priority, without backtraces."""
    return subprocess.run(
        ["nice", "-n2", program("fuzz"), *map(str, words)],
        cwd=work_directory(),
        env=os.environ | {"SWIFT_BACKTRACE": "enable=no"},
        capture_output=True,
        text=True,
        errors="replace",
    )


@pytest.fixture(scope="module")
def seeds():
    """A directory with a file for each golden byte string."""
    directory = Path(work_directory(), "seeds")
    fuzz("seeds", directory, *sorted(Path(CHECKOUT, "Tests").rglob("Golden"))).check_returncode()
    return directory


def test_no_decoder_is_left_out():
    assert sorted(fuzz("list").stdout.split()) == sorted(DECODERS)
    assert fuzz("list", "planted").stdout.split() == PLANTED


@pytest.mark.parametrize("decoder", PLANTED)
def test_a_planted_bug_stops_the_process(seeds, decoder):
    # A negative return code means that a signal killed it. It leaves its last input behind, after an 8-byte length.
    assert fuzz("replay", decoder, seeds, COPIES, "input").returncode < 0
    assert Path(work_directory(), "input").read_bytes()[8:].startswith(b"etcd"), "another input has stopped it"


@pytest.mark.parametrize("decoder", DECODERS)
@pytest.mark.parametrize("copies", [2, pytest.param(COPIES, marks=pytest.mark.prerelease)])
def test_a_decoder_survives_golden_bytes_and_corrupted_copies(seeds, decoder, copies):
    finding = Path(CHECKOUT, ".build/findings", decoder)
    finding.parent.mkdir(parents=True, exist_ok=True)
    done = fuzz("replay", decoder, seeds, copies, finding)
    assert done.returncode == 0, f"The input is in {finding}, after 8 bytes with its length.\n{done.stderr[-1000:]}"
    # It prints how many inputs it tried. Make sure that it had enough of them.
    assert int(done.stdout) > 1000
    finding.unlink()
