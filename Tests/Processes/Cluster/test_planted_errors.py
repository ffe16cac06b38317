"""test_planted_errors.py: the cluster tests' checkers catch deliberately injected errors.

The checkers are in consistency.py, history.py and competing_clients.py. The clusters run etcd, so a bug in our server
can't hide or cause an error.
"""

import os
import shutil

import pytest
from competing_clients import Candidate, Worker, take_turns

from harness.api import pb
from harness.checkers.history import DELETE, PUT, History, Watch, check_revisions
from harness.faults.network import Network
from harness.members import Cluster
from harness.workloads.load import REPLIES_PER_STEP, cluster_under_load

pytestmark = [pytest.mark.prerelease, pytest.mark.slow, pytest.mark.usefixtures("repeated_at_night")]


@pytest.mark.etcd
def test_stale_reads_are_found():
    """The clients use serializable reads, which do not ask the leader, while a member is isolated."""
    with cluster_under_load(["real"] * 3, network=Network(), stale=True) as (cluster, load):
        isolated = cluster.followers()[0]
        cluster.network.isolate(isolated, [member for member in cluster.members if member is not isolated])
        load.wait_for_replies(5 * REPLIES_PER_STEP)
        cluster.network.heal()
        with pytest.raises(AssertionError, match="^C3"):
            load.finish()


@pytest.mark.etcd
def test_forgotten_writes_are_found():
    """Every member's data directory is rolled back to an earlier copy."""
    with cluster_under_load(["real"] * 3) as (cluster, load):
        restart_all(cluster, lambda directory: shutil.copytree(directory, directory + ".copy"))
        load.wait_for_replies(2 * REPLIES_PER_STEP)
        restart_all(cluster, lambda directory: (shutil.rmtree(directory), os.rename(directory + ".copy", directory)))
        with pytest.raises(AssertionError, match="^K2"):
            load.finish()


def restart_all(cluster, change):
    """Stops all members, changes their directories, and starts them."""
    for member in cluster.members:
        member.stop()
    for member in cluster.members:
        change(member.directory)
        member.spawn()


@pytest.mark.etcd
def test_one_changed_letter_in_a_database_is_found():
    with cluster_under_load(["real"] * 3) as (cluster, load):
        cluster.ask("Put", pb.PutRequest(key=b"damaged", value=b"one letter of this changes"))
        member = cluster.followers()[0]
        member.stop()
        member.edit_database(b"one letter", b"one better")
        member.spawn().wait_until_ready()
        with pytest.raises(AssertionError, match="^C1"):
            load.finish()


@pytest.mark.etcd
@pytest.mark.parametrize("client", [Worker, Candidate], ids=["lock", "election"])
def test_two_owners_at_the_same_time_are_found(client):
    """The proxy of mutant.py lets several clients have a lock, and lead an election."""
    cluster = Cluster(["real!lock"])
    cluster.members[0].start()
    with pytest.raises(AssertionError, match="^two clients had their turn at the same time"):
        take_turns(cluster, client, failures=0)


def test_each_rule_about_a_history_finds_the_replies_that_violate_it():
    # Key a is put at revisions 2 and 3, deleted at 4, and recreated with lease 7 at 5. Key b is put at 3.
    history = History(
        [
            (2, b"a", b"1", None),
            (3, b"a", b"2", None),
            (3, b"b", b"2", None),
            (4, b"a", None, None),
            (5, b"a", b"3", None),
        ],
        last=5,
        leases={b"3": 7},
    )

    def key_value(key, value, created, changed, version, lease=0):
        return pb.KeyValue(
            key=key, value=value, create_revision=created, mod_revision=changed, version=version, lease=lease
        )

    def read(revision, *pairs):
        """A check of a range read at `revision` (0 for the latest) that returned these key-value pairs."""
        request = pb.RangeRequest(key=b"a", range_end=b"z", revision=revision)
        return lambda: history.check_range(request, pb.RangeResponse(kvs=pairs, count=len(pairs)), 5)

    def as_response(shorthand):
        """A list is a response with these events, and a number is a bookmark."""
        if isinstance(shorthand, list):
            return pb.WatchResponse(events=shorthand)
        if isinstance(shorthand, int):
            return pb.WatchResponse(header={"revision": shorthand})
        return shorthand

    def watch(*responses, compacted=0, **options):
        """A check of a watch that received these responses. `options` overrides fields of its request."""
        defaults = {"key": b"a", "range_end": b"z", "start_revision": 2, "prev_kv": True}
        request = pb.WatchCreateRequest(**defaults | options)
        received = [(as_response(response), compacted) for response in responses]
        return lambda: history.check_watch(Watch(request, received))

    # Each event is named after its key and revision.
    a2 = pb.Event(kv=key_value(b"a", b"1", 2, 2, 1))
    b3 = pb.Event(kv=key_value(b"b", b"2", 3, 3, 1))
    a5 = pb.Event(kv=key_value(b"a", b"3", 5, 5, 1, lease=7))
    a3 = pb.Event(kv=key_value(b"a", b"2", 2, 3, 2), prev_kv=a2.kv)
    a4 = pb.Event(type=DELETE, kv=key_value(b"a", b"", 0, 4, 0), prev_kv=a3.kv)
    compacted_response = pb.WatchResponse(canceled=True, compact_revision=4)

    # Each check is listed under the rule in history.py that it violates. Those under None are valid.
    cases = {
        None: [
            read(3, a3.kv, b3.kv),
            read(0, a5.kv, b3.kv),
            lambda: check_revisions([(0, 2, 5), (1, 3, 4)]),
            lambda: history.check_revocation(7, 4),
            watch([a2], 2, [a3, b3, a4], [a5], 5),
            watch([a4], 5, filters=[PUT]),
            watch([a2, pb.Event(kv=a3.kv), b3], compacted=3),
            watch([a2], compacted_response, compacted=4),
        ],
        "H1": [read(3, a5.kv, b3.kv), read(4, a3.kv, b3.kv), read(0, a5.kv)],
        "H2": [lambda: check_revisions([(0, 1, 5), (2, 3, 4)])],
        "H3": [lambda: history.check_revocation(7, 5)],
        "W1": [watch([a3, b3], [a2]), watch([a2], [a2])],
        "W2": [watch([a2, a3], [b3])],
        "W3": [watch([a2], filters=[PUT]), watch([a2, a3, b3], range_end=b"b")],
        "W4": [watch([a2], [a4]), watch([a3, b3]), watch([a2], start_revision=3)],
        "W5": [watch([a2], 3), watch([a2, a3, b3], 2)],
        "W6": [watch([pb.Event(kv=key_value(b"a", b"3", 2, 5, 3, lease=7))], start_revision=5)],
        "W7": [
            watch([a2, pb.Event(kv=a3.kv), b3], compacted=2),
            watch([a2, pb.Event(kv=a3.kv, prev_kv=b3.kv), b3]),
            watch([a2, a3, b3], prev_kv=False),
        ],
        "W8": [watch([a2], compacted_response), watch([a2, a3, b3], compacted_response, compacted=4)],
    }
    violations = {rule: [violated_rule(check) for check in checks] for rule, checks in cases.items()}
    assert violations == {rule: [rule] * len(checks) for rule, checks in cases.items()}


def violated_rule(check):
    """Runs a check. Returns the rule label that starts its error message, or None if it passes."""
    try:
        return check()
    except AssertionError as error:
        return str(error).partition(":")[0]
