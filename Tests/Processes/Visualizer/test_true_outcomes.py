"""test_true_outcomes.py: diagrams give the outcome, value and wait that the client saw, and claim nothing more.

Each test covers a case in which the obvious guess is wrong. For example, an entry may be applied although its write is
refused, a read may return something that nobody wrote, and a leader that turns up as a follower may have crashed.
"""

import re
import time

import grpc
import pytest
from faulty_clusters import Lab
from piped_prompt import Prompt, flat
from plain_pictures import words_in
from recorded_clusters import read_events
from trace_polling import eventually

from harness.api import pb
from harness.faults import injection
from harness.members import STEADY, retry, wait_for
from harness.ui.ladder import DURATION, bands, longest_wait, seconds

EFFECT = "took effect|committed anyway"


def put(member, key, value):
    return retry(lambda: member.ask("Put", pb.PutRequest(key=key, value=value)), "a put")


def get(member, key, **fields):
    return retry(lambda: member.ask("Range", pb.RangeRequest(key=key, **fields)), "a read").kvs[0].value.decode()


def error_of(member, method, request, timeout=60):
    with pytest.raises(grpc.RpcError) as failure:
        member.ask(method, request, timeout=timeout)
    return failure.value.details()


# ---- Refused writes

LARGE_PUT = pb.PutRequest(key=b"large", value=bytes(1_200_000))


@pytest.mark.parametrize(
    ("position", "method", "write"),
    [
        pytest.param(0, "Put", LARGE_PUT, id="put on the leader"),
        pytest.param(1, "Txn", pb.TxnRequest(success=[pb.RequestOp(request_put=LARGE_PUT)]), id="forwarded txn"),
    ],
)
def test_a_write_that_raises_the_nospace_alarm_has_no_effect(position, method, write):
    lab = Lab(f"nospace {method}", flags=[*STEADY, "--quota-backend-bytes=1000000"])
    member = lab.leader_first()[position]
    put(member, b"small", b"1")
    assert "space exceeded" in error_of(member, method, write)
    assert member.ask("Range", pb.RangeRequest(key=b"large"), timeout=60).count == 0

    diagram = flat(lab.drawn("write", "large.* returned an error.*space exceeded"))
    assert "It changed nothing" in diagram, diagram
    assert not re.search(f"{EFFECT}|added it to its log", diagram), diagram
    timeline = flat(lab.drawn("timeline", "large.*space exceeded"))
    assert not re.search(f"{EFFECT}|no commit on record", timeline), timeline


def test_a_write_that_changes_nothing_after_its_client_gave_up_did_not_take_effect():
    lab = Lab("late refusal", size=1, flags=STEADY)
    member = lab.cluster.leader()
    put(member, b"color", b"blue")
    is_red = pb.Compare(key=b"color", target="VALUE", value=b"red")
    put_green = pb.RequestOp(request_put=pb.PutRequest(key=b"color", value=b"green"))

    def check(method, request, explanation):
        lab.stall_disks([member])
        error_of(member, method, request, timeout=1)
        lab.stalls[member].unlink()
        assert get(member, b"color") == "blue"
        diagram = flat(lab.drawn("write", f"The client gave up.*applied entry|{explanation}"))
        assert explanation in diagram and not re.search(EFFECT, diagram), diagram

    # On a busy machine, the member may only see a request once it has been canceled, and then we write again.
    eventually(lambda: check("Put", pb.PutRequest(key=b"color", lease=7), "It was refused when applied"))
    eventually(
        lambda: check("Txn", pb.TxnRequest(compare=[is_red], success=[put_green]), "It was applied, with no key change")
    )


# ---- Values


def test_a_corrupt_members_read_is_drawn_with_the_value_that_it_returned():
    lab = Lab("corrupt read", flags=STEADY)
    leader, corrupt, _ = lab.leader_first()
    revision = put(leader, b"fruit", b"Berries").header.revision
    assert get(corrupt, b"fruit") == "Berries"
    lab.drawn("read", "^`get fruit` returned `Berries`.*The result is up to date")

    corrupt.stop()
    corrupt.edit_database(b"Berries", b"Worries")
    corrupt.spawn()
    assert get(corrupt, b"fruit") == "Worries"
    diagram = flat(lab.drawn("read", f"^`get fruit` returned `Worries`.*isn't what revision {revision} wrote"))
    assert "The result is up to date" not in diagram, diagram
    lab.drawn("timeline", "get fruit[^:]*: Berries.*get fruit[^:]*: Worries")

    # Traces from earlier versions have no values, and we must not fill them in.
    lab.kill(lab.cluster.members)
    for file in lab.traces.glob("*.ndjson"):
        file.write_text(re.sub(r',"values":\[[^]]*]', "", file.read_text()))
    assert lab.draw("read").startswith("`get fruit` returned 1 key")
    assert not re.search("get fruit[^:]*: Berries", lab.draw("timeline"))


def test_a_key_means_itself_before_it_means_a_prefix_and_quick_requests_have_no_band():
    lab = Lab("keys", size=1, flags=STEADY)
    member = lab.cluster.leader()
    for key in (b"a", b"ab"):
        put(member, key, key.upper())
        get(member, key)
    lab.drawn("read", "^`get ab`")
    for kind, subject, command in [
        ("read", "a", "get a"),
        ("read", "a*", "get ab"),
        ("write", "a", "put a A"),
        ("write", "a*", "put ab AB"),
    ]:
        assert lab.draw(kind, subject).startswith(f"`{command}`")

    # We can't choose how fast the machine is, so we look at several writes.
    for number in range(5):
        put(member, b"b%d" % number, b"1")
    lab.drawn("write", "^`put b4 1` succeeded")
    for number in range(5):
        diagram = lab.draw("write", f"b{number}")
        assert all(duration >= 0.02 for duration, _ in bands(diagram)), diagram


# ---- Waits


def test_a_write_that_is_forwarded_to_an_isolated_leader_waits_for_a_lost_message():
    lab = Lab("lost forward", flags=[*STEADY, "--enable-fault-injection"])
    leader, follower, _ = lab.leader_first()
    put(follower, b"color", b"blue")
    injection.begin(leader, "cut")
    start = time.monotonic()
    error_of(follower, "Put", pb.PutRequest(key=b"color", value=b"red"), timeout=2)
    latency = time.monotonic() - start

    diagram = lab.drawn("write", f"^`put color` .*Longest wait: [^.]*.[^.]* a lost message to {leader.name}")
    assert "don't show why" not in flat(diagram), diagram
    assert longest_wait(diagram)[0] == pytest.approx(latency, rel=0.5), diagram


@pytest.mark.parametrize(
    ("pause", "resume"),
    [
        pytest.param(lambda member: injection.begin(member, "pause"), injection.heal, id="injected"),
        pytest.param(
            lambda member: member.pause(), lambda member: member.resume(), id="SIGSTOP", marks=pytest.mark.prerelease
        ),
    ],
)
def test_a_write_that_is_forwarded_to_a_paused_leader_did_not_wait_for_disks(pause, resume):
    lab = Lab(f"paused leader {time.monotonic_ns()}", flags=["--election-timeout=1000", "--enable-fault-injection"])

    def check():
        leader, *followers = lab.leader_first()
        put(followers[0], b"color", b"blue")
        pause(leader)
        try:
            key = f"k{time.monotonic_ns() % 10**6}"
            error_of(followers[0], "Put", pb.PutRequest(key=key.encode()), timeout=2)
            successor = lab.cluster.leader(among=followers)
        finally:
            resume(leader)

        # Once the old leader has caught up, and every trace has a later write, the diagram is complete.
        put(leader, b"after", key.encode())
        wait_for(lambda: sum(event.get("value") == key for event in read_events(lab.traces)) >= 3, "the traces")
        diagram = flat(lab.draw("write", key))
        assert f"{leader.name} added it to its log" in diagram, diagram
        return diagram, leader.name, successor.name

    # The old leader may hear of the new term before it reads the write, and then it has no entry to explain.
    diagram, leader, successor = eventually(check)
    assert f"By the time {leader} ran again and added it to its log, {successor} had been elected." in diagram, diagram
    assert not re.search(f"of 3 disks|waiting for {leader}", diagram), diagram


def test_a_write_that_a_later_leader_commits_says_so():
    lab = Lab("late commit", flags=["--election-timeout=1000"])

    def check():
        lab.repair()
        leader, *followers = lab.leader_first()
        value = str(time.monotonic_ns())
        put(leader, b"color", b"blue")

        # The followers store the entry, but the leader never hears of it. Whichever of them takes over commits it.
        lab.drop_incoming([leader])
        error_of(leader, "Put", pb.PutRequest(key=b"color", value=value.encode()), timeout=0.5)
        lab.cluster.leader(among=followers)
        assert get(followers[0], b"color") == value
        names = "|".join(member.name for member in followers)
        lab.drawn("write", rf"took effect anyway.* and needed 2\. ({names}) committed it later, as leader of term")

    # On a busy machine, the leader can step down before the write arrives.
    eventually(check)


def test_a_read_that_etcdctl_retries_is_drawn_from_its_first_attempt():
    with Prompt("retry") as prompt:
        prompt.until("put color blue", "OK")

        def rejections():
            events = read_events(f"{prompt.directory}/trace")
            return sum(event["event"] == "request-rejected" and "leader changed" in event["why"] for event in events)

        def check():
            prompt.type("heal")
            leader = prompt.until("status", r"\n(n\d) +leader")[1]
            follower = next(name for name in prompt.names if name != leader)
            earlier = rejections()
            prompt.until(f"isolate {leader}", "until `")
            start = time.monotonic()
            assert "blue" in prompt.type(f"etcdctl get color --endpoints={follower} --command-timeout=60s")
            latency = time.monotonic() - start
            wait_for(lambda: rejections() > earlier, "a rejected first attempt", 5)
            return latency

        # On a busy machine, the election can be over before the read arrives.
        latency = eventually(check)
        diagram = flat(prompt.until("draw read", r"\A`get color` returned `blue`.*")[0])
        total = seconds(re.search(f"returned `blue` in ({DURATION})", diagram)[1])
        first = re.search(f"rejected the first attempt after ({DURATION}), and the client retried", diagram)
        assert first and "leader changed" in diagram and "don't show why" not in diagram, diagram
        assert seconds(first[1]) <= total <= latency + 0.05, diagram


# ---- Leaders without a trace


@pytest.mark.etcd
def test_a_killed_leader_without_a_trace_did_not_step_down():
    lab = Lab("untraced leader killed", go_members=1)
    *ours, untraced = lab.cluster.members
    lab.cluster.move_leader(untraced)
    put(ours[0], b"color", b"blue")
    untraced.kill()
    lab.cluster.leader(among=ours)
    put(ours[0], b"color", b"red")
    untraced.spawn()
    put(untraced, b"color", b"green")

    timeline = lab.drawn("timeline", "put color red")
    wait_for(lambda: "green" in [event.get("value") for event in read_events(lab.traces)], "the last write")
    for text in (timeline, lab.draw("timeline"), lab.draw("election"), lab.draw("election", "--details", "--all")):
        assert not re.search(f"{untraced.name} (steps down|stepped down|still thought)", flat(text)), text


@pytest.mark.etcd
def test_entries_that_two_members_without_a_trace_exchanged_are_unknown_and_not_missing():
    lab = Lab("untraced replication", flags=["--election-timeout=1000"], go_members=2)
    traced, *untraced = lab.cluster.members
    lab.cluster.move_leader(traced)
    put(traced, b"color", b"blue")
    lab.drawn("replication", "put color blue")
    traced.kill()

    # These writes need both of the other members, so both have them.
    for value in (b"red", b"green"):
        put(lab.cluster.leader(among=untraced), b"color", value)
    traced.flags.append("--enable-fault-injection")
    traced.spawn()
    assert get(traced, b"color") == "green"

    lab.drawn("replication", "put color green")
    for level in ([], ["--lecture"], ["--details"]):
        diagram = lab.draw("replication", *level)
        rows = [line for line in diagram.splitlines() if line.startswith(tuple(member.name for member in untraced))]
        assert any("│?" in row or "┃?" in row for row in rows), diagram
        assert not any("missing" in row or "*" in row for row in rows), diagram
        assert not re.search(r"copied to \d|of 3\.|applied 0", flat(diagram)), diagram

    # The traced member has the entries in the end, so nobody lacks them in the image's last panel.
    image = words_in(lab.draw("replication", "--format=svg"))
    assert "missing" not in image.partition("After")[2], image

    # When the traced member leads again, it learns that the follower has them. That isn't a catch-up.
    lab.cluster.move_leader(traced)
    put(traced, b"color", b"white")
    lab.drawn("write", "put color white")
    for member in untraced:
        diagram = lab.draw("replication", member.name)
        assert diagram.startswith("The traces show no catch-up"), diagram

    # This follower gets the next write, but its acknowledgments are lost, so we can't say that it missed it.
    injection.begin(traced, "cut", peers=[untraced[0].name], direction="from")
    put(traced, b"color", b"black")
    diagram = lab.drawn("replication", rf"{untraced[0].name} .* did not acknowledge \d")
    assert not re.search("missed|missing|not caught up", flat(diagram)), diagram


@pytest.mark.etcd
@pytest.mark.parametrize("was_leader", [True, False], ids=["frozen leader", "frozen follower"])
def test_a_leader_that_is_elected_while_the_traced_member_is_frozen_is_elected_once(was_leader):
    lab = Lab(f"frozen witness {was_leader}", flags=["--election-timeout=1000"], go_members=2)
    traced, first, second = lab.cluster.members
    lab.cluster.move_leader(traced if was_leader else first)
    put(traced, b"color", b"blue")
    traced.pause()
    if not was_leader:
        target = wait_for(second.status, "a status").header.member_id
        retry(lambda: first.ask("MoveLeader", pb.MoveLeaderRequest(targetID=target)), "a transfer")
    winner = lab.cluster.leader(among=[first, second])
    term = put(winner, b"color", b"red").header.raft_term
    time.sleep(2)
    traced.resume()
    put(traced, b"color", b"green")

    timeline = flat(lab.drawn("timeline", "put color green"))
    assert re.findall(rf"{winner.name} (wins|leads) term {term}\b", timeline) == ["leads"], timeline
    assert f"{winner.name} steps down" not in timeline and "unavailable at the end" not in timeline, timeline
    election = flat(lab.draw("election", "--details", "--all"))
    assert election.count(f"{winner.name} won term {term}") == 1, election
    assert f"{traced.name} only heard of it once it ran again" in election, election
