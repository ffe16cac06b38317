"""test_member_changes.py: etcd and our server both answer the requests in member_changes.txt as listed there.

These tests use three-member clusters of real processes. MemberChangeTests sends the same requests to in-memory members,
without any waiting.
"""

import base64
import json
import re
import time
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import current_scope

#: The gateway path for each verb in member_changes.txt.
PATHS = {
    "add": "cluster/member/add",
    "learner": "cluster/member/add",
    "remove": "cluster/member/remove",
    "update": "cluster/member/update",
    "promote": "cluster/member/promote",
    "move": "maintenance/transfer-leadership",
    "downgrade": "maintenance/downgrade",
}


def call(server, path, request):
    """Returns the response and "ok", or an empty response and the error's gRPC code and message."""
    body = json.dumps(request).encode()
    try:
        with urllib.request.urlopen(
            urllib.request.Request(f"http://{server.address}/v3/{path}", body), timeout=PATIENCE
        ) as reply:
            return json.loads(reply.read()), "ok"
    except urllib.error.HTTPError as error:
        status = json.loads(error.read())
        return {}, f"{status['code']} {status['message']}"


def settle(servers):
    """Waits until all members have applied the whole log and agree on the leader.

    A leader drops a membership change if it hasn't applied the previous one yet.
    """

    def agree():
        replies = [call(server, "maintenance/status", {})[0] for server in servers]
        indexes = {reply.get(name) for reply in replies for name in ("raftIndex", "raftAppliedIndex")}
        return len(indexes) == 1 and all(reply.get("leader") == replies[0].get("leader", "") for reply in replies)

    wait_for(agree, "members with the same leader and the same log")


def message(words, ids):
    """Builds the JSON request for a verb and its arguments. `ids` maps the table's member names to IDs."""
    verb = words[0]
    rest = words[1:]
    if verb in ("add", "learner"):
        return {"peerURLs": rest, "isLearner": verb == "learner"}
    if verb == "downgrade":
        return {"action": rest[0], "version": rest[1] if len(rest) > 1 else ""}
    request = {"targetID" if verb == "move" else "ID": ids[rest[0]]}
    return request | ({"peerURLs": rest[1:]} if verb == "update" else {})


def send(member, path, request, expected):
    """Retries on "unhealthy cluster", since peers on a busy machine can connect late or have to reconnect."""
    deadline = time.monotonic() + PATIENCE
    while True:
        reply, outcome = call(member, path, request)
        if outcome == expected or "unhealthy cluster" not in outcome or time.monotonic() > deadline:
            return reply, outcome
        time.sleep(0.5)


@pytest.fixture(scope="module", params=["ours", pytest.param("real", marks=pytest.mark.etcd)])
def changed(request):
    """A cluster that has received all requests, and each request with its response and the expected one."""
    # The table has the responses of etcd 3.5, which later takes over one of the directories.
    current_scope().version = "3.5"
    cluster = Cluster([request.param] * 3, STEADY).start()
    leader = cluster.leader()
    members = dict(
        zip(["leader", "follower", "other"], sorted(cluster.members, key=lambda member: member is not leader))
    )
    ids = {name: call(member, "maintenance/status", {})[0]["header"]["member_id"] for name, member in members.items()}
    # An arbitrary ID (0x1234) that no member has.
    ids["unknown"] = "4660"
    # etcd rejects new members until the voters have been connected for five seconds.
    time.sleep(6)
    responses = []
    for line in Path(__file__).with_name("member_changes.txt").read_text().splitlines():
        if line.startswith("#") or not line.strip():
            continue
        # A line is `RECEIVER: VERB ARGUMENTS -> RESPONSE`, where url(NAME) stands for a member's peer URL.
        asked, expected = [part.strip() for part in line.split("->")]
        name, text = asked.split(": ")
        words = re.sub(r"url\((\w+)\)", lambda found: members[found[1]].peer_url, text).split()
        reply, found = send(members[name], PATHS[words[0]], message(words, ids), expected)
        if "member" in reply:
            ids["new"] = reply["member"]["ID"]
        responses.append((asked, found, expected))
        settle(cluster.members)
    yield cluster, responses
    cluster.close()


def test_each_request_gets_the_response_in_the_table(changed):
    _, responses = changed
    mismatches = [
        f"{asked}: {actual} instead of {expected}" for asked, actual, expected in responses if actual != expected
    ]
    assert responses and not mismatches


def put(server, key):
    return call(server, "kv/put", {"key": base64.b64encode(key).decode(), "value": ""})[1]


def count(server):
    """The total number of keys, as a string. "AA==" is a zero byte, which selects all keys when used at both ends."""
    return call(server, "kv/range", {"key": "AA==", "range_end": "AA==", "count_only": True})[0].get("count")


@pytest.mark.etcd
def test_after_these_changes_one_member_continues_alone_with_this_server_and_then_with_etcd(changed):
    cluster, _ = changed
    for number in range(49):
        assert put(cluster.members[number % 3], b"%d" % number) == "ok"

    # A forced cluster only keeps what's on the survivor's disk, but any two disks are enough to acknowledge a write.
    # With the other follower down, the last write can't succeed until it's on that disk, along with all earlier ones.
    survivor, other = cluster.followers()
    other.kill()
    assert put(survivor, b"last") == "ok"
    for member in cluster.running:
        member.kill()

    for kind, flags, keys in (("ours", ["--force-new-cluster"], "50"), ("real", [], "51")):
        survivor.flags = flags
        survivor.become(kind).wait_until_ready()
        assert count(survivor) == keys
        assert put(survivor, kind.encode()) == "ok"
        assert [member["name"] for member in call(survivor, "cluster/member/list", {})[0]["members"]] == [survivor.name]
        survivor.stop()


def test_the_ids_of_added_members_differ_in_most_digits(server):
    ids = []
    for _ in range(2):
        reply, _ = call(server, PATHS["learner"], {"peerURLs": ["http://127.0.0.1:9"], "isLearner": True})
        added = reply["member"]["ID"]
        call(server, PATHS["remove"], {"ID": added})
        ids.append(f"{int(added):016x}")
    # Two random IDs differ in 15 of their 16 hex digits on average, while consecutive ones usually differ in one.
    assert sum(a != b for a, b in zip(*ids)) >= 7, ids
