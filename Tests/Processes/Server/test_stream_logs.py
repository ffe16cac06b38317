"""test_stream_logs.py: the log lines from which startup scripts learn whether a member still belongs to its cluster."""

import json

import pytest

from harness.members import Cluster, wait_for

pytestmark = pytest.mark.etcd


def logged(member, message):
    """The distinct lines with this message, without their timestamps and source locations."""
    lines = [json.loads(line) for line in member.tail(10_000).splitlines(True) if message in line and line[-1] == "\n"]
    return {frozenset(item for item in line.items() if item[0] not in ("ts", "caller")) for line in lines}


def mirrored(lines):
    """The lines as the other member would log them."""
    pairs = [("local-member-id", "remote-peer-id"), ("local-member-cluster-id", "remote-peer-cluster-id")]
    opposite = dict(pairs) | {remote: local for local, remote in pairs}
    return {frozenset((opposite.get(name, name), value) for name, value in line) for line in lines}


def test_both_ends_of_both_streams_are_logged_as_in_go_etcd():
    ours, real = Cluster(["ours", "real"]).start().members
    message = "established TCP streaming connection with remote peer"
    wait_for(lambda: len(logged(ours, message)) == len(logged(real, message)) == 4, "four streams on each member")
    assert logged(ours, message) == mirrored(logged(real, message))


def test_a_rejection_by_another_cluster_is_logged_as_in_go_etcd():
    ours, real = Cluster(["ours", "real"]).members
    real.flags = ["--initial-cluster-token=other"]
    ours.spawn()
    real.spawn()

    def rejections(member):
        # Each cluster derives its own member IDs, so those don't match.
        lines = logged(member, "request sent was ignored by remote peer due to cluster ID mismatch")
        member_ids = ("local-member-id", "remote-peer-id")
        return {frozenset((name, name in member_ids or value) for name, value in line) for line in lines}

    wait_for(lambda: rejections(ours) and rejections(real), "both members to be rejected")
    assert rejections(ours) == mirrored(rejections(real))
    assert ours.tail(10_000).count('"error":"cluster ID mismatch"') == 1
