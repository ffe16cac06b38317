"""test_make_mirror.py: `make-mirror` copies whatever fits in the destination, and keeps revisions whole if it can."""

import subprocess

import grpc
import pytest

from harness.api import pb, prefix_end
from harness.members import PATIENCE, Cluster, wait_for
from harness.servers import KILLED_WITH_SCRIPT, at_end, program

GO = pytest.param("real", marks=pytest.mark.etcd)
#: A small request limit keeps the tests fast.
LIMIT = 100_000
SMALL_REQUESTS = f"--max-request-bytes={LIMIT}"


def start(kind, *flags):
    return Cluster([kind], flags).start().members[0]


def put(key, value=b"v"):
    return pb.RequestOp(request_put=pb.PutRequest(key=key, value=value))


def delete(key, end=b""):
    return pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=key, range_end=end))


def commit(member, *operations):
    member.ask("Txn", pb.TxnRequest(success=operations), PATIENCE)


def read(member, prefix):
    """The key-value pairs under a prefix, by the rest of their key."""
    reply = member.ask("Range", pb.RangeRequest(key=prefix, range_end=prefix_end(prefix)), PATIENCE)
    return {entry.key.removeprefix(prefix): entry for entry in reply.kvs}


class Mirror:
    """Mirrors the keys under `a/` to another prefix."""

    def __init__(self, source, destination, prefix="b/", flags=()):
        self.source, self.destination, self.prefix = source, destination, prefix.encode()
        flags = [*flags, f"--endpoints={source.address}", f"--command-timeout={PATIENCE}s", f"--dest-prefix={prefix}"]
        command = [program("etcdctl"), "make-mirror", "--prefix=a/", *flags, destination.address]
        self.process = subprocess.Popen(KILLED_WITH_SCRIPT + command, stderr=subprocess.PIPE, text=True)
        at_end(self.process.communicate)
        at_end(self.process.kill)

    def catch_up(self):
        """Waits until both sides have the same keys and values, and returns how many revisions wrote the copies."""
        wanted = {key: entry.value for key, entry in read(self.source, b"a/").items()}

        def has_caught_up():
            assert self.process.poll() is None, self.process.stderr.read()
            return {key: entry.value for key, entry in read(self.destination, self.prefix).items()} == wanted

        wait_for(has_caught_up, "the mirror to catch up")
        return len({entry.mod_revision for entry in read(self.destination, self.prefix).values()})


@pytest.mark.parametrize("kind", ["ours", GO])
def test_many_large_values_are_copied_and_a_large_revision_stays_whole(kind):
    source = start("ours")
    for first in range(0, 200, 50):
        commit(source, *(put(b"a/%d" % number, bytes([number]) * 20_000) for number in range(first, first + 50)))
    mirror = Mirror(source, start(kind))
    mirror.catch_up()

    commit(source, delete(b"a/", b"a0"))
    commit(source, *(put(b"a/%d" % number, b"x" * 20_000) for number in range(75)))
    assert mirror.catch_up() == 1


@pytest.mark.parametrize("kind", ["ours", GO])
def test_what_exceeds_the_limits_of_the_destination_is_split(kind):
    """The puts exceed even gRPC's limit, and the range deletion becomes a delete for each long key."""
    source = start("ours")
    puts = [put(b"a/%d" % number + b"k" * 10_000) for number in range(100)]
    commit(source, *puts)
    mirror = Mirror(source, start(kind, SMALL_REQUESTS, "--max-txn-ops=16"), prefix="b" * 1000 + "/")
    mirror.catch_up()
    for operations in [[delete(b"a/", b"a0")], puts, [put(b"a/short/%d" % number) for number in range(40)]]:
        commit(source, *operations)
        mirror.catch_up()


@pytest.mark.parametrize("kind", ["ours", GO])
def test_a_value_that_only_just_fits_in_a_put_is_mirrored(kind):
    source = start(kind, SMALL_REQUESTS)

    def fits(size):
        try:
            return source.ask("Put", pb.PutRequest(key=b"a/old", value=b"x" * size), PATIENCE)
        except grpc.RpcError as error:
            assert "too large" in error.details()
            return False

    # The limit includes the request's ID, whose length differs by a byte or two between members.
    size = next(size for size in range(LIMIT, 0, -1) if fits(size)) - 2
    assert fits(size)
    mirror = Mirror(source, start(kind, SMALL_REQUESTS))
    mirror.catch_up()
    source.ask("Put", pb.PutRequest(key=b"a/new", value=b"y" * size), PATIENCE)
    mirror.catch_up()


def test_keys_that_are_too_large_for_one_response_are_read_in_smaller_pages():
    source = start("ours")
    commit(source, *(put(b"a/%d" % number, bytes([number]) * 20_000) for number in range(30)))
    Mirror(source, start("ours"), flags=[f"--max-recv-bytes={LIMIT}", f"--max-request-bytes={LIMIT // 2}"]).catch_up()


def test_a_value_that_cannot_fit_stops_the_mirror_and_is_named():
    source = start("ours")
    commit(source, put(b"a/1"), put(b"a/2", b"x" * LIMIT), put(b"a/3"))
    mirror = Mirror(source, start("ours", SMALL_REQUESTS))
    assert mirror.process.wait(PATIENCE) == 1
    assert 'cannot mirror the key "b/2"' in mirror.process.stderr.read()
    assert list(read(mirror.destination, b"b/")) == [b"1"]


@pytest.mark.etcd
@pytest.mark.parametrize("kind", ["ours", "real"])
def test_a_revision_that_changes_a_key_twice_is_mirrored_in_one_transaction(kind):
    """Go etcd overlooks the conflict if the deletion has no upper bound."""
    source = start("real")
    commit(source, put(b"a/1"), put(b"a/2"), put(b"a/3"))
    mirror = Mirror(source, start(kind))
    mirror.catch_up()
    revision = mirror.destination.status().header.revision

    commit(source, delete(b"a/2", b"\0"), put(b"a/2", b"again"), put(b"a/1", b"new"))
    assert mirror.catch_up() == 1
    commit(source, put(b"a/2", b"brief"), put(b"a/1", b"newer"), delete(b"a/2", b"\0"))
    assert mirror.catch_up() == 1
    assert mirror.destination.status().header.revision == revision + 2
