"""test_faulty_servers.py: when a server violates a safety rule, the diagram mustn't claim its result is correct."""

import json
import pathlib

import pytest
from piped_prompt import flat

from harness.servers import work_directory
from harness.ui.visualizer import printed

pytestmark = pytest.mark.slow


def diagram_text(trace, *kinds):
    """Draws these kinds of diagram, with and without --lecture, and returns all their text on one line."""
    path = pathlib.Path(work_directory(), "faulty.ndjson")
    path.write_text(trace)
    return flat(" ".join(printed(kind, *level, "--from", path) for kind in kinds for level in ([], ["--lecture"])))


def trace_without_rule(rule):
    return printed("demo", "--without-rule", rule, "--format", "ndjson")


def test_one_of_two_is_not_called_a_majority():
    faulty = diagram_text(trace_without_rule("majority"), "election", "replication", "write", "read")
    correct = flat(printed("demo", "election")) + diagram_text(
        printed("demo", "read-index", "--format", "ndjson"), "write", "read"
    )

    # Each claim must appear for a correct run, or a change of wording would make this check pass trivially.
    for claim in (
        "copies, a majority",
        "a majority has it",
        "The members elected",
        "result is up to date",
        "linearizable",
    ):
        assert claim not in faulty and claim in correct, claim
    for fact in (
        "Copies on disk in the traces: 1 of 2",
        "applied different entries",
        "Another entry replaced it",
        "term 2 !",
    ):
        assert fact in faulty


def test_a_read_that_no_majority_confirmed_is_not_called_up_to_date():
    words = diagram_text(trace_without_rule("confirm-reads"), "read")
    assert "can be stale" in words and "up to date" not in words and "linearizable" not in words, words


def test_a_commit_that_comes_too_early_is_not_credited_to_a_later_leader():
    """As in the lab about a lost write, the leader commits the entry while it appends it."""
    events = [json.loads(line) for line in printed("demo", "read-index", "--format", "ndjson").splitlines()]
    proposal = next(event for event in events if event["event"] == "request-proposed")
    leader_events = [event for event in events if event["member"] == proposal["member"]]
    commit = next(
        event for event in leader_events if event["event"] == "commit-advanced" and event["commit"] == proposal["index"]
    )

    # Move the commit into the place of the event just before the proposal, taking over its sequence number and times.
    earlier = leader_events[leader_events.index(proposal) - 1]
    events[events.index(earlier)] = {
        **commit,
        **{field: earlier[field] for field in ("seq", "wall", "mono")},
        "causes": [],
    }
    events.remove(commit)
    words = diagram_text("".join(json.dumps(event, separators=(",", ":")) + "\n" for event in events), "write")
    assert (
        "As leader of term" not in words
        and "along with" not in words
        and "Copies on disk in the traces: 0 of 3" in words
    ), words
