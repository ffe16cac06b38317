"""test_similar_member_ids.py: members whose IDs have the same low 16 bits don't use the same request numbers.

If they did, a client of one could get the response to a request that was sent to the other (RequestNumbers.swift).
"""

import hashlib
import itertools
from pathlib import Path

import pytest

from harness.api import pb
from harness.members import STEADY, Cluster, wait_for

WARNING = "have the same low 16 bits"
#: How far apart two counters are if nothing but a minute between the members' starts separates them.
NUMBERS_PER_MINUTE = 256 * 60_000


def founder_id(member, token):
    return int.from_bytes(hashlib.sha1(f"{member.peer_url}{token}".encode()).digest()[:8])


def start_with_similar_ids(kinds):
    """Starts a cluster in which only the first two members' IDs have the same low 16 bits."""
    cluster = Cluster(kinds, STEADY)
    for token in itertools.count():
        first, second, third = (founder_id(member, token) & 0xFFFF for member in cluster.members)
        if first == second != third:
            cluster.flags.append(f"--initial-cluster-token={token}")
            return cluster.start()


def request_number(member):
    """A member takes the ID of a new lease from the counter that numbers its requests."""
    return wait_for(lambda: member.ask("LeaseGrant", pb.LeaseGrantRequest(TTL=60)), "a lease").ID


def warnings(member):
    return [line for line in Path(member.log).read_text().splitlines() if WARNING in line]


@pytest.mark.parametrize("kind", ["ours", pytest.param("real", marks=pytest.mark.etcd)])
def test_their_request_numbers_are_far_apart(kind):
    first, second, _ = start_with_similar_ids(["ours", kind, "ours"]).members
    assert abs(request_number(first) - request_number(second)) > NUMBERS_PER_MINUTE


def test_every_member_warns_once_per_start_until_one_of_them_is_removed():
    cluster = start_with_similar_ids(["ours"] * 3)
    first, second, third = cluster.members
    for member in cluster.members:
        (warning,) = wait_for(lambda: warnings(member), "a warning")
        assert f"{cluster.identity(first):x}" in warning and f"{cluster.identity(second):x}" in warning

    third.stop()
    third.start()
    wait_for(lambda: len(warnings(third)) == 2, "a warning after the restart")

    # The log still has the entries that added both, but replaying them must not bring the warning back.
    cluster.remove(second)
    request_number(third)
    third.stop()
    third.start()
    request_number(third)
    third.stop()
    assert len(warnings(third)) == 2
