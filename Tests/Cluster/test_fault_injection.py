"""test_fault_injection.py: members break their own network and disk on request (/debug/faults), and the cluster continues.

    python3 test_fault_injection.py    all scenarios, one after the other, on clusters of three
    ETCD_OURS=PROGRAM             the server to test

Clients and watchers use the cluster all the time. At the end, consistency.py checks that no acknowledged write was lost
and that all members have the same data.
"""
import contextlib
import json
import math
import re
import time
import urllib.error
import urllib.request

from harness import results
from harness.api import pb
from harness.load import SOME, cluster_under_load
from harness.members import PATIENCE, STEADY, retry, wait_for
from harness.network import Network

#: The default election timeout in seconds, and the time that a busy machine may need in addition.
ELECTION, SLACK = 1, PATIENCE / 30
STEADY_ELECTION = 5


def request(member, method, path="", body=None):
    """Sends a request to /debug/faults. Returns the faults in the response, or the status and text of an error."""
    data = None if body is None else json.dumps(body).encode()
    url = f"http://{member.address}/debug/faults{path}"
    try:
        with urllib.request.urlopen(urllib.request.Request(url, data, method=method), timeout=10) as reply:
            return json.load(reply)["faults"]
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode().strip()


def begin(member, fault, **fields):
    started, = request(member, "POST", body={"fault": fault, **fields})
    return started["id"]


def heal(member):
    request(member, "DELETE")


def put_time(member, load):
    """The shortest duration of three puts, in seconds."""
    times = []
    for _ in range(3):
        start = time.monotonic()
        member.ask("Put", pb.PutRequest(key=b"marker", value=load.marker()), timeout=10)
        times.append(time.monotonic() - start)
    return min(times)


def replaced(cluster, load, fault, **fields):
    """The leader has a fault, and another member leads. Returns the old leader and how long that took."""
    old, start = cluster.leader(), time.monotonic()
    others = [member for member in cluster.members if member is not old]
    begin(old, fault, **fields)
    wait_for(lambda: cluster.leader(others) in others, f"another leader after {fault}")
    duration = time.monotonic() - start
    load.wait_for_replies(SOME)
    return old, duration


@contextlib.contextmanager
def without_election():
    """A cluster that must keep its leader. It has a long election timeout, so that a busy machine causes no election."""
    with cluster_under_load(["ours"] * 3, flags=["--enable-fault-injection", *STEADY]) as (cluster, load):
        leader = cluster.leader()
        term = leader.ask("Status").raftTerm
        yield leader, cluster.followers(), load
        assert leader.ask("Status").raftTerm == term, "there was an election"
        load.finish()


def requests(cluster, load):
    """Each request is checked, and the list shows what is active."""
    member, other, _ = cluster.members
    identity = f"{other.ask('Status').header.member_id:x}"
    for body, text in [
        ({}, '"fault" must be one of cut, drop, delay, slow-disk, hang-disk, fail-disk, pause'),
        ({"fault": "cut", "peer": "x"}, 'the fault cut has no field "peer": use peers, direction'),
        ({"fault": "cut", "peers": ["x"]}, '"x" is not another member of this cluster: use '),
        ({"fault": "cut", "peers": [member.name]}, f'"{member.name}" is not another member of this cluster: use '),
        ({"fault": "delay"}, 'the fault delay needs "milliseconds", a number from 1 to 60000'),
    ]:
        status, reply = request(member, "POST", body=body)
        assert status == 400 and reply.startswith(text), f"{body}: {status} {reply!r}"
    assert request(member, "DELETE", "/7")[0] == 404, "a fault that does not exist was ended"
    number = begin(member, "drop", percent=1, peers=[identity], direction="to")
    wanted = {"id": number, "fault": "drop", "peers": [other.name], "direction": "to",
              "effect": f"1% of messages to {other.name} are lost"}
    assert request(member, "GET") == [wanted], f"{request(member, 'GET')} instead of {wanted}"
    assert request(member, "DELETE", f"/{number}") == [wanted] and request(member, "GET") == [], "the fault did not end"


def cut(cluster, load):
    """The leader is cut off from both others, and steps down."""
    old, _ = replaced(cluster, load, "cut")
    wait_for(lambda: (status := old.status()) and status.leader == 0, "the end of the old leadership")
    heal(old)
    old.wait_until_ready()


def cut_one_way(cluster, load):
    """The leader receives messages, but cannot send any."""
    old, _ = replaced(cluster, load, "cut", direction="to")
    heal(old)
    old.wait_until_ready()


def delay(cluster, load):
    """Messages of the leader take 100 ms longer, and so do puts."""
    leader = cluster.leader()
    begin(leader, "delay", milliseconds=100, direction="to")
    slow = put_time(leader, load)
    assert slow >= 0.1, f"a put took only {slow:.3f} s"
    heal(leader)
    wait_for(lambda: put_time(leader, load) < 0.1, "a put that takes less than 0.1 s without the delay")


def distant(cluster, load):
    """A reply from the leader, or to it, takes 0.6 s. Every member still serves linearizable reads."""
    begin(cluster.leader(), "delay", milliseconds=300)
    for member in cluster.members:
        retry(lambda: member.ask("Range", pb.RangeRequest(key=b"marker"), timeout=10), f"a read at {member.name}", PATIENCE / 3)
    for member in cluster.members:
        heal(member)


def pause(cluster, load):
    """The leader does nothing for a while. The logs of the others say why some requests were slow."""
    def is_explained():
        old, _ = replaced(cluster, load, "pause")
        heal(old)
        old.wait_until_ready()
        return any(re.search("request stats.*became the leader meanwhile", member.tail(1000)) for member in cluster.members)
    # Perhaps all clients used the old leader, so that no request has waited at the others.
    wait_for(is_explained, "a line in a log that names the new leader")


def lost_majority(cluster, load):
    """Two members do not react any more. The log of the third one names them."""
    member, *others = cluster.members
    for other in others:
        other.pause()
    words = "there is no leader" + "".join(f"(?=.*{other.name} does not respond)" for other in others)
    try:
        wait_for(lambda: re.search(words, member.tail(1000)), "a line in the log that names the members")
    finally:
        for other in others:
            other.resume()
    load.wait_for_replies(SOME)


def separated(_, __):
    """The network separates a member from the others. Its log names them."""
    with cluster_under_load(["ours"] * 3, network=Network()) as (cluster, load):
        member = cluster.followers()[0]
        others = [other for other in cluster.members if other is not member]
        cluster.network.isolate(member, others)
        # The proxies do not know which member measures the round-trip time, so they delay all these requests.
        cluster.network.delays |= {(None, other.advertised_port): math.inf for other in others}
        words = "there is no leader" + "".join(f"(?=.*{other.name} does not respond)" for other in others)
        wait_for(lambda: re.search(words, member.tail(1000)), "a line in the log that names the other members")
        cluster.network.heal()
        load.wait_for_replies(SOME)


def hanging_follower():
    """A follower's disk hangs. The others do not notice it."""
    with without_election() as (_, followers, load):
        begin(followers[0], "hang-disk")
        start = time.monotonic()
        while time.monotonic() < start + 1.5 * STEADY_ELECTION:
            load.wait_for_replies(SOME // 3)
        heal(followers[0])
        followers[0].wait_until_ready()


def hanging_leader(cluster, load):
    """The leader's disk hangs. Another member leads after an election timeout."""
    old, duration = replaced(cluster, load, "hang-disk")
    heal(old)
    old.wait_until_ready()
    assert duration < 2 * ELECTION + SLACK or not results.JUDGES_TIMES, f"the leadership moved after {duration:.1f} s"
    return f"{duration:.1f} s"


def slow_disks():
    """Each sync takes longer than an election timeout on all members. The leader stays."""
    with without_election() as (leader, followers, load):
        members = followers + [leader]
        # The leader last: if only its disk was slow, it would rightly hand over the leadership.
        for member in members:
            begin(member, "slow-disk", milliseconds=1200 * STEADY_ELECTION)
        time.sleep(2.5 * STEADY_ELECTION)
        for member in reversed(members):
            heal(member)
        # The clients may have left the leader.
        wait_for(lambda: any(re.search("request stats.*syncing the write-ahead log took [1-9]", member.tail(1000)) for member in members),
                 "a line in a log that names the slow disk")
        load.wait_for_replies(SOME)


def failing_disk(cluster, load):
    """The leader's next sync fails. It exits, and continues after a restart."""
    old, _ = replaced(cluster, load, "fail-disk")
    assert old.process.wait(PATIENCE) == 1, "the exit status is not 1"
    assert "fail-disk" in old.tail(100), f"the log does not name the reason:\n{old.tail()}"
    old.spawn().wait_until_ready()


SCENARIOS = [requests, cut, cut_one_way, delay, distant, pause, lost_majority, separated, hanging_leader, failing_disk]


def main():
    with cluster_under_load(["ours"] * 3, flags=["--enable-fault-injection"]) as (cluster, load):
        for scenario in SCENARIOS:
            if not results.run(scenario, cluster, load):
                for member in cluster.running:
                    heal(member)
        results.run(load.finish, name="consistency")
    results.run_all([hanging_follower, slow_disks])
    results.finish()


if __name__ == "__main__":
    main()
