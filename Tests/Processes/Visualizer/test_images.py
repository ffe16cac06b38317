"""test_images.py: an image is fit for a slide. It has no command-line hints, and its labels don't collide.

The hints aren't lost: the text form ends with them, and they're printed on the terminal when an image is saved.
"""

import gzip
import itertools
import pathlib
import re

import pytest
from label_collisions import collisions
from piped_prompt import Prompt, flat
from plain_pictures import hints_in, words_in
from revision_table import marked_notes

from harness.servers import CHECKOUT, work_directory
from harness.ui.visualizer import demos, printed, visualizer

LEVELS = {"plain": [], "lecture": ["--lecture"], "details": ["--details"]}
#: Every kind of diagram at each of its levels. The timeline has no version for lectures.
DIAGRAMS = [
    *itertools.product(["election", "write", "read", "replication", "mvcc"], LEVELS),
    ("timeline", "plain"),
    ("timeline", "details"),
]


def image_and_hints(*words):
    """Returns the SVG and what's printed on the terminal, which the text form has to include."""
    result = visualizer(*words, "--format=svg")
    if result.stderr:
        assert flat(result.stderr) in flat(printed(*words))
    return result.stdout, result.stderr


@pytest.mark.parametrize(("kind", "level"), DIAGRAMS)
def test_an_image_has_no_hints(kind, level):
    demo = "read-index" if kind == "read" else "follower-repair"
    svg, _ = image_and_hints("demo", demo, "--diagram", kind, *LEVELS[level])
    assert hints_in(svg) == []


def test_an_image_says_what_it_leaves_out_and_the_terminal_says_how_to_see_it():
    recording = pathlib.Path(work_directory(), "recording.db")
    recording.write_bytes(
        gzip.decompress(pathlib.Path(CHECKOUT, "Tutorials/visualizer/kubernetes/recording.db.gz").read_bytes())
    )

    # Removing a line from the middle of a trace leaves a gap in its sequence numbers.
    lines = printed("demo", "leader-dies", "--format=ndjson").splitlines(keepends=True)
    del lines[len(lines) // 2]
    incomplete = pathlib.Path(work_directory(), "incomplete.ndjson")
    incomplete.write_text("".join(lines))

    for words, omission, option in [
        (["demo", "leader-dies", "--details"], "Heartbeats and repeated pre-votes aren't drawn", "--all"),
        (["demo", "follower-repair", "--details"], "other entries that aren't drawn", "--keys"),
        (["election", incomplete], "The traces are incomplete", "--details"),
        (["election", incomplete, "--lecture"], "The traces are incomplete", "--details"),
        (["replication", incomplete], "The traces are incomplete", "--details"),
        (["kubernetes", recording, "--revisions=1-305"], "Omitted:", "--all"),
    ]:
        svg, terminal = image_and_hints(*words)
        assert hints_in(svg) == [] and omission in words_in(svg) and option in terminal, words

    # There's no need to mention the other levels each time.
    assert image_and_hints("demo", "leader-dies")[1] == ""


def test_a_snapshot_is_one_block_in_each_log():
    # Both peers have a snapshot before the repair, and the repaired member has one afterward.
    assert words_in(printed("demo", "snapshot", "--format=svg")).count("in snapshot") == 3
    assert re.findall(r"│(in snapshot) +[│┃]", printed("demo", "snapshot")) == ["in snapshot"] * 3


def check_demo(demo, kinds):
    for kind in kinds:
        for level in LEVELS.values():
            svg = printed("demo", demo, "--diagram", kind, *level, "--format=svg")
            assert collisions(svg) + hints_in(svg) == [], (kind, level)


@pytest.mark.parametrize("demo", ["minority-leader", "joint-consensus"])
def test_labels_do_not_collide_with_five_members(demo):
    check_demo(demo, ["election", "write", "replication"])
    assert collisions(printed("demo", demo, "--diagram=timeline", "--format=svg")) == []


def test_the_table_of_revisions_explains_itself():
    check_demo("revisions", ["mvcc"])
    marks, notes = marked_notes(printed("demo", "revisions"))
    assert marks == notes == [1, 2, 3, 4, 5]

    words = words_in(printed("demo", "revisions", "--format=svg"))
    for label in (
        "current value",
        "older value",
        "tombstone",
        "compacted away",
        "readable from revision 4",
        "get alice fails",
        "get alice → 70",
    ):
        assert label in words


@pytest.mark.prerelease
def test_labels_do_not_collide_in_any_demo():
    for demo in demos():
        check_demo(demo, ["election", "replication"])


@pytest.mark.prerelease
def test_labels_do_not_collide_in_a_playground_with_five_members():
    with Prompt("five", members=5) as prompt:
        for number, fault in enumerate(["delay n4 50", "partition n1 n2 | n3 n4 n5", "pause leader", "kill leader"]):
            prompt.type(fault)
            prompt.until(f"put color {number}", "OK")
            prompt.until("get color", str(number))
            for kind in ["election", "write", "read", "replication"]:
                for level in LEVELS.values():
                    svg = printed(kind, *prompt.traces, *level, "--format=svg")
                    assert collisions(svg) + hints_in(svg) == [], (fault, kind, level)
            prompt.type("heal")

        # The prompt prints the hints too.
        path = pathlib.Path(work_directory(), "election.svg")
        assert "--all" in prompt.type(f"draw election --details {path}") and hints_in(path.read_text()) == []
