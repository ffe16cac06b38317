"""test_missing_records.py: where the traces have no record, a diagram says so instead of guessing.

Each test's client notes what it really saw, and how long that took. A diagram may say less than that, but nothing else.
"""

import json
import re
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.request import urlopen

import grpc
import pytest
from explanations import explain
from faulty_clusters import Lab, Probe, outage_in
from piped_prompt import flat
from recorded_clusters import put, read_events
from timeline_rows import parse
from trace_polling import eventually

from harness.api import pb
from harness.members import STEADY, retry, wait_for
from harness.servers import CHECKS_TIMING, work_directory
from harness.ui.ladder import bands
from harness.ui.visualizer import printed

pytestmark = pytest.mark.slow

#: Anything that says, or implies, that a client didn't get its OK.
FAILURE = r"failed|got no reply|no reply before|still waiting|only heard of|heard of none|anyway|gets no OK|gave up"


def wait_until_traced(lab, text, members):
    """Waits until that many members have recorded an event with the text in it."""
    wait_for(
        lambda: len({event["member"] for event in read_events(lab.traces) if text in json.dumps(event)}) >= members,
        f"`{text}` in the traces",
    )


def trace_file(lab, member):
    return max(lab.traces.glob(f"*{lab.cluster.identity(member):x}-*.ndjson"))


def complete_lines(trace):
    """The text of a trace file that's still being written, without the unfinished line at its end."""
    return trace.read_text().rpartition("\n")[0] + "\n"


@pytest.mark.parametrize("size", [1, 3])
def test_an_acknowledged_write_never_looks_failed_wherever_its_leaders_trace_ends(size):
    lab = Lab(f"killed after an OK of {size}", size=size, flags=STEADY)
    leader = lab.cluster.leader()
    trace = trace_file(lab, leader)
    leader.ask("Put", pb.PutRequest(key=b"color", value=b"blue"), timeout=60)
    wait_until_traced(lab, "blue", size)
    wait_for(lambda: "request-completed" in trace.read_text().partition('"color"')[2], "the reply in the trace")
    leader.kill()
    if size > 1:
        lab.drawn("timeline", f"{leader.name} crashes")
    lab.kill(lab.cluster.members)

    # A kill loses the events of the last few milliseconds. Try every line that could have been the last one.
    lines = trace.read_text().splitlines(keepends=True)
    arrival = next(number for number, line in enumerate(lines) if '"color"' in line)
    reply = next(number for number, line in enumerate(lines) if number > arrival and "request-completed" in line)
    for last in range(arrival, reply):
        trace.write_text("".join(lines[: last + 1]))
        for kind in "write", "timeline":
            diagram = flat(lab.draw(kind))
            assert "put color" in diagram and not re.search(FAILURE, diagram), diagram


def test_a_write_that_was_forwarded_to_a_dying_leader_blames_nobody():
    lab = Lab("forwarded", flags=[])
    leader, follower, _ = lab.leader_first()
    put(follower, b"warm", b"up")
    lab.freeze([leader])
    with ThreadPoolExecutor() as pool:
        lost = pool.submit(follower.ask, "Put", pb.PutRequest(key=b"color", value=b"blue"), 4)
        wait_until_traced(lab, "color", 1)
        leader.kill()
        with pytest.raises(grpc.RpcError):
            lost.result()

    diagram = lab.drawn("write", r"^`put color` (got no reply|returned an error)")
    assert not bands(diagram) and "don't show why" in flat(diagram), diagram


def test_messages_that_waited_for_a_frozen_member_do_not_make_their_dead_sender_unknown():
    lab = Lab("backlog", flags=STEADY)
    leader, *followers = lab.leader_first()
    trace = trace_file(lab, leader)
    put(leader, b"color", b"blue")
    wait_until_traced(lab, "blue", 3)

    # The leader's heartbeats pile up at the followers. A kill loses the latest events, and we make it lose these sends.
    lab.freeze(followers)
    recorded = complete_lines(trace)
    wait_for(lambda: trace.read_text()[len(recorded) :].count("raft-message-sent") >= 4, "more heartbeats")
    leader.kill()
    trace.write_text(recorded)

    # The followers read them seconds after the leader's last event, and not at the same time.
    time.sleep(2)
    for follower in followers:
        time.sleep(0.5)
        follower.resume()
    leader.spawn()
    put(leader, b"color", b"red")

    timeline = lab.drawn("timeline", "put color red")
    assert f"{leader.name} crashes" in timeline and "unknown" not in timeline, timeline


def test_a_leader_whose_last_files_are_missing_does_not_lead_when_it_restarts():
    lab = Lab("restart after a gap", flags=STEADY)
    leader = lab.cluster.leader()
    trace = trace_file(lab, leader)
    put(leader, b"color", b"blue")
    wait_until_traced(lab, "blue", 3)

    # Lose three seconds of the leader's trace, in which the followers keep hearing from it.
    recorded = complete_lines(trace)
    time.sleep(3)
    leader.kill()
    trace.write_text(recorded)
    leader.spawn()
    put(leader, b"color", b"red")

    timeline = lab.drawn("timeline", "put color red")
    assert f"{leader.name}'s state is unknown" in timeline and f"{leader.name} leads" not in timeline, timeline


@pytest.mark.etcd
def test_a_go_leader_is_unknown_rather_than_at_fault():
    lab = Lab("go leader", go_members=1)
    ours, _, leader = lab.cluster.members
    lab.cluster.move_leader(leader)
    put(ours, b"color", b"blue")
    assert retry(lambda: ours.ask("Range", pb.RangeRequest(key=b"color")), "a read").kvs[0].value == b"blue"
    diagram = lab.drawn("read", "^`get color` returned `blue`")
    assert not bands(diagram) and "stale" not in diagram, diagram

    # Clients wait for an election timeout. If the diagram points to a wait, it has to be that one and not the voting.
    with Probe(lab.others([leader])) as probe:
        lab.freeze([leader])
        successes = len(probe.successes)
        lab.cluster.leader()
        wait_for(lambda: len(probe.successes) > successes + 10, "writes")
    diagram = lab.drawn("election", r"m\d-ours (was elected|as leader)")
    assert all(seconds > 0.5 for seconds, _ in bands(diagram)), diagram
    if CHECKS_TIMING:
        assert bands(diagram)[0][0] == pytest.approx(probe.outage, rel=0.2), diagram


def test_a_read_only_transaction_is_a_read_and_can_be_stale():
    lab = Lab("stale transaction", flags=STEADY)
    follower = lab.leader_first()[1]
    revision = put(follower, b"color", b"blue").header.revision
    lab.partition([follower])
    lab.cluster.ask("Put", pb.PutRequest(key=b"color", value=b"red"))
    time.sleep(0.5)

    def read(**fields):
        ranges = [pb.RangeRequest(key=key, serializable=True, **fields) for key in (b"color", b"other")]
        txn = pb.TxnRequest(success=[pb.RequestOp(request_range=one) for one in ranges])
        return follower.ask("Txn", txn, timeout=60).responses[0].response_range.kvs[0].value

    assert read() == b"blue"
    lab.drawn("read", r"^`txn color` succeeded.*The result was stale\. It missed `put color red`")
    lab.drawn("timeline", "1 serializable read was stale")
    assert lab.draw("write").startswith("`put color red`")

    # A client that asks for an old revision hasn't missed anything.
    assert read(revision=revision) == b"blue"
    timeline = lab.drawn("timeline", "txn color.*txn color")
    assert "1 serializable read was stale" in timeline, timeline


def test_a_trace_that_begins_during_an_outage_shows_it():
    lab = Lab("begins in an outage", flags=[])
    first, *others = lab.cluster.members
    put(first, b"color", b"blue")
    lab.kill(lab.cluster.members)
    shutil.rmtree(lab.traces)

    start = time.monotonic()
    first.spawn()
    wait_until_traced(lab, "raft-started", 1)
    time.sleep(2)
    for member in others:
        member.spawn()
    put(first, b"color", b"red")
    client_outage = time.monotonic() - start

    # The put can reach its member's trace before the election reaches the new leader's, so we wait for both.
    timeline = lab.drawn("timeline", "Writes were unavailable for.*put color red")
    assert 2 <= outage_in(timeline) <= client_outage + 0.1 and "at least" in timeline, timeline
    assert parse(timeline)[0].is_outage, timeline


def test_a_member_that_ran_before_its_trace_began_is_no_outage():
    lab = Lab("begins late", flags=[])
    leader, follower, _ = lab.leader_first()

    # As in a rolling restart that turns tracing on, each member's trace begins when it's restarted.
    shutil.rmtree(lab.traces)
    follower.become("ours")
    put(follower, b"color", b"blue")
    time.sleep(2)
    leader.become("ours")
    put(leader, b"color", b"red")
    rows = parse(lab.drawn("timeline", "put color red"))
    acknowledged = next(row for row in rows if "put color blue" in row.note)
    assert not acknowledged.is_outage, rows


def test_a_health_check_is_only_drawn_on_request():
    lab = Lab("health", size=1)
    [member] = lab.cluster.members
    for key in b"color", b"health":
        retry(lambda key=key: member.ask("Range", pb.RangeRequest(key=key)), "a read")
    eventually(lambda: lab.draw("read", "health"))
    assert lab.draw("read").startswith("`get color`")

    put(member, b"health", b"good")
    member.ask("Range", pb.RangeRequest(key=b"health"), timeout=60)
    lab.drawn("read", "^`get health` returned `good`")


def test_a_revoked_lease_is_not_blamed_on_another_ones_expiry():
    lab = Lab("revoked", size=1)
    [member] = lab.cluster.members
    lab.cluster.ask("LeaseGrant", pb.LeaseGrantRequest(ID=1, TTL=600))
    put(member, b"service", b"up", lease=1)
    lab.cluster.ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=1))
    member.kill()
    member.spawn()

    # The counters started over with the restart, so they'll only describe this lease, which is renewed and expires.
    lab.cluster.ask("LeaseGrant", pb.LeaseGrantRequest(ID=2, TTL=3))
    urlopen(f"http://{member.address}/v3/lease/keepalive", b'{"ID": 2}', timeout=60).read()
    wait_for(lambda: not member.ask("LeaseLeases").leases, "the end of the lease")
    metrics = Path(work_directory(), "metrics.txt")
    metrics.write_bytes(urlopen(f"http://{member.address}/metrics", timeout=60).read())
    member.kill()
    assert "expired" not in explain(member.directory, str(metrics))


@pytest.mark.prerelease
@pytest.mark.parametrize("clock_step", [0, 40])
def test_an_episode_of_a_long_run_is_the_same_as_if_every_event_were_read(clock_step):
    lab = Lab(f"long {clock_step}", size=5, flags=[], clock_step=clock_step)
    leader, follower, *_ = lab.leader_first()

    def load():
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda number: put(follower, b"key%d" % (number % 50), b"1"), range(1000)))
        time.sleep(1)

    load()
    put(follower, b"color", b"blue")
    retry(lambda: follower.ask("Range", pb.RangeRequest(key=b"color")), "a read")
    time.sleep(1)
    load()
    leader.kill()
    lab.cluster.leader()
    load()
    lab.repair()
    put(leader, b"color", b"red")
    time.sleep(1)
    lab.kill(lab.cluster.members)

    # The visualizer only reads part of a long trace if the files have their original names.
    renamed = Path(work_directory(), "renamed")
    renamed.mkdir()
    for number, file in enumerate(lab.traces.glob("*.ndjson")):
        shutil.copy(file, renamed / f"{number}.ndjson")

    def timed(directory, *words):
        start = time.monotonic()
        return printed(*words, "--from", directory, "--width", 400), time.monotonic() - start

    episodes = re.findall(r"\[(\d+)\]", lab.draw("timeline"))
    assert len(episodes) >= 5
    for words in [*([number] for number in episodes), ["election"], ["read"], ["write", "key7"]]:
        excerpt, excerpt_seconds = timed(lab.traces, *words)
        whole, whole_seconds = timed(renamed, *words)
        print(f"{words}: {excerpt_seconds:.1f} s instead of {whole_seconds:.1f} s")
        if clock_step == 0:
            assert excerpt == whole
        else:
            # Clock offsets are estimated from the messages that were read, so times can shift by a fraction of a
            # millisecond. That's enough to reorder steps, but the outcome and the arrows must be there.
            assert excerpt.split()[:4] == whole.split()[:4] and ("●" in excerpt) == ("●" in whole), excerpt + whole
        assert excerpt_seconds < whole_seconds / 2 or not CHECKS_TIMING
