"""test_removal_notices.py: a member stops if its own cluster says that it was removed, and for no other response.

A mistyped peer URL makes the members talk to whatever listens there: a web server, another cluster or one of their own.
"""

import collections
import contextlib
import http.server
import shutil
import urllib.request
from pathlib import Path

import pytest

from harness.api import pb
from harness.clients.web_server import serve
from harness.members import PATIENCE, STEADY, Cluster, retry, wait_for
from harness.workloads.expensive import put_all

#: Lets a test change the membership without waiting until the members have been connected for five seconds.
FLAGS = [*STEADY, "--strict-reconfig-check=false"]
BOTH_SERVERS = ["ours", pytest.param("real", marks=pytest.mark.etcd)]
#: A member's three kinds of Raft requests, by their paths.
STREAM = "/raft/stream"
MESSAGE = "/raft"
SNAPSHOT = "/raft/snapshot"
#: The bodies that etcd defines for its rejections.
REMOVED_STREAM = b"removed member\n"
REMOVED_POST = b'{"message":"cannot process message from removed member"}'
MISDIRECTED_POST = b'{"message":"cannot process message to mismatch member"}'
#: As a cluster ID or a body, stands for the one in the request.
ECHO = object()


def log_of(member):
    return Path(member.log).read_text(errors="replace")


def add_learner(cluster, url):
    """Adds a learner that will never start, and returns its ID."""
    return cluster.ask("MemberAdd", pb.MemberAddRequest(peerURLs=[url], isLearner=True)).member.ID


def assert_all_serve(members):
    for member in members:
        assert member.is_running and "permanently removed" not in log_of(member), member.tail()
        retry(lambda: member.ask("Put", pb.PutRequest(key=b"key")), f"a write through {member.name}")


def assert_stops_as_removed(member):
    assert member.process.wait(PATIENCE) == 0
    assert "permanently removed" in log_of(member)


# ---- Web servers


class WebServer:
    """Gives the same response to one kind of request, and 404 to all others."""

    def __init__(self, path, status, cluster_id, body):
        self.requests = requests = collections.Counter()

        class Handler(http.server.BaseHTTPRequestHandler):
            def respond(self):
                kind = STREAM if self.path.startswith(STREAM) else self.path
                request_body = self.read_body()
                self.send_response(status if kind == path else 404)
                if cluster_id:
                    echoed_id = self.headers.get("X-Etcd-Cluster-ID", "")
                    self.send_header("X-Etcd-Cluster-ID", echoed_id if cluster_id is ECHO else cluster_id)
                with contextlib.suppress(ConnectionError):
                    self.end_headers()
                    self.wfile.write(request_body if body is ECHO else body)
                requests[kind] += 1

            def read_body(self):
                """Closing a socket with unread data would reset the connection, and could lose the response."""
                if "Transfer-Encoding" not in self.headers:
                    return self.rfile.read(int(self.headers.get("Content-Length", 0)))
                chunks = b""
                while size := int(self.rfile.readline() or b"0", 16):
                    chunks += self.rfile.read(size + 2)[:-2]
                self.rfile.readline()
                return chunks

            def log_message(self, *_):
                pass

            do_GET = do_POST = respond

        self.url = serve(Handler)


def send_requests_to(web_server, path):
    """Starts a member with a learner at this web server. Returns it once it has retried this request, or stopped."""
    cluster = Cluster(["ours"], ["--snapshot-count=5", "--snapshot-catchup-entries=1"]).start()
    leader = cluster.leader()
    header = leader.ask("Status").header
    learner_id = add_learner(cluster, web_server.url)

    def provoke_snapshot():
        """A leader sends one to a member that responds, but needs entries that have been compacted."""
        reply = pb.Message(type="MsgHeartbeatResp", to=header.member_id, term=header.raft_term, **{"from": learner_id})
        headers = {"X-Etcd-Cluster-ID": f"{header.cluster_id:x}", "X-Server-Version": "3.7.0"}
        leader.ask("Put", pb.PutRequest(key=b"key"))
        with contextlib.suppress(OSError):
            request = urllib.request.Request(leader.peer_url + MESSAGE, reply.SerializePartialToString(), headers)
            urllib.request.urlopen(request, timeout=PATIENCE).close()

    def has_retried_or_stopped():
        if path == SNAPSHOT and leader.is_running:
            provoke_snapshot()
        # A member has at most four requests of a kind in flight, and only sends one snapshot at a time.
        return web_server.requests[path] > (1 if path == SNAPSHOT else 4) or not leader.is_running

    wait_for(has_retried_or_stopped, f"requests for {path}")
    return leader


@pytest.mark.parametrize(
    ("path", "status", "cluster_id", "body"),
    [
        pytest.param(STREAM, 410, None, b"<h1>Gone</h1>", id="stream-plain"),
        pytest.param(STREAM, 410, ECHO, ECHO, id="stream-echo"),
        pytest.param(STREAM, 410, None, REMOVED_STREAM, id="stream-no-cluster"),
        pytest.param(STREAM, 410, "abc", REMOVED_STREAM, id="stream-other-cluster"),
        pytest.param(MESSAGE, 403, None, b"<h1>Forbidden</h1>", id="message-plain"),
        pytest.param(MESSAGE, 403, ECHO, ECHO, id="message-echo"),
        pytest.param(MESSAGE, 403, "abc", REMOVED_POST, id="message-other-cluster"),
        pytest.param(MESSAGE, 403, ECHO, MISDIRECTED_POST, id="message-other-member"),
        pytest.param(SNAPSHOT, 403, None, b"", id="snapshot-plain"),
        pytest.param(SNAPSHOT, 403, "abc", REMOVED_POST, id="snapshot-other-cluster"),
        pytest.param(SNAPSHOT, 403, ECHO, MISDIRECTED_POST, id="snapshot-other-member"),
    ],
)
def test_a_response_that_proves_nothing_does_not_stop_a_member(path, status, cluster_id, body):
    member = send_requests_to(WebServer(path, status, cluster_id, body), path)
    assert_all_serve([member])
    assert f"with status {status}" in log_of(member)


@pytest.mark.parametrize(
    ("path", "status", "body"),
    [(STREAM, 410, REMOVED_STREAM), (MESSAGE, 403, REMOVED_POST), (SNAPSHOT, 403, REMOVED_POST)],
    ids=["stream", "message", "snapshot"],
)
def test_each_kind_of_request_can_bring_the_proof(path, status, body):
    assert_stops_as_removed(send_requests_to(WebServer(path, status, ECHO, body), path))


# ---- Real members at the wrong URL


def wait_for_rejections(leader, url):
    """Waits until the server at this URL has rejected both a stream and a message from the leader."""

    def was_rejected():
        log = log_of(leader)
        # etcd rejects a message for another member with an unfinished response, and then closes the connection.
        rejected_message = f"{url}: rejected a message" in log or f"{url}: the server closed the connection" in log
        return rejected_message and f"{url}: rejected the message stream" in log

    wait_for(lambda: was_rejected() or not leader.is_running, f"rejections from {url}")


@pytest.mark.parametrize("kind", BOTH_SERVERS)
def test_a_url_that_leads_back_into_the_cluster_stops_nobody(kind):
    cluster = Cluster(["ours", kind], FLAGS).start()
    leader, follower = cluster.members
    cluster.move_leader(leader)

    # The cluster rejects a peer URL that's already in use, but not another name for the same address.
    for port in follower.peer_port, leader.peer_port, leader.client_port:
        url = f"http://localhost:{port}"
        learner_id = add_learner(cluster, url)
        wait_for_rejections(leader, url)
        assert_all_serve(cluster.members)
        cluster.ask("MemberRemove", pb.MemberRemoveRequest(ID=learner_id))


@pytest.mark.parametrize("kind", BOTH_SERVERS)
def test_another_cluster_that_has_removed_the_same_id_does_not_stop_a_member(kind):
    other_cluster = Cluster([kind, "ours"], FLAGS).start()
    stranger, member = other_cluster.members
    other_cluster.move_leader(stranger)
    removed_id = other_cluster.identity(member)
    request = pb.MemberRemoveRequest(ID=removed_id)
    other_cluster.ask("MemberRemove", request, already="etcdserver: member not found")
    member.close()

    # A founding member's ID is a hash of its peer URL, so the member gets the same one in a cluster of its own.
    cluster = Cluster([], FLAGS)
    cluster.members = [member]
    cluster.introduce(member, [member], "new")
    Path(member.log).unlink()
    cluster.start()
    assert cluster.identity(member) == removed_id

    add_learner(cluster, stranger.peer_url)
    wait_for_rejections(member, stranger.peer_url)
    assert_all_serve([member, stranger])


# ---- Members that really were removed


@pytest.mark.parametrize("kind", BOTH_SERVERS)
@pytest.mark.parametrize(
    ("role", "is_down"),
    [
        ("follower", True),
        pytest.param("follower", False, marks=pytest.mark.prerelease),
        pytest.param("leader", True, marks=pytest.mark.prerelease),
        pytest.param("leader", False, marks=pytest.mark.prerelease),
        pytest.param("learner", True, marks=pytest.mark.prerelease),
        pytest.param("learner", False, marks=pytest.mark.prerelease),
    ],
)
def test_a_removed_member_stops_whichever_server_tells_it(kind, role, is_down):
    if role == "learner":
        cluster = Cluster([kind], FLAGS).start()
        member = cluster.add("ours", learner=True)
        wait_for(lambda: any(one.name == member.name for one in cluster.ask("MemberList").members), "the learner")
    else:
        cluster = Cluster([kind, kind, "ours"], FLAGS).start()
        member = cluster.members[-1]
        cluster.move_leader(member if role == "leader" else cluster.members[0])

    request = pb.MemberRemoveRequest(ID=cluster.identity(member))
    if is_down:
        member.kill()
    cluster.ask("MemberRemove", request, already="etcdserver: member not found")
    if is_down:
        member.spawn()
    assert_stops_as_removed(member)


# ---- Forced clusters, whose Raft logs still begin with the old members


def cluster_with_a_long_log():
    """Three members, with enough entries that a restart is still replaying them when it first dials its peers."""
    cluster = Cluster(["ours"] * 3, FLAGS).start()
    put_all(cluster.leader(), lambda number: (b"key%d" % number, bytes(1000)), 3000, batch=1)
    for member in cluster.members:
        member.ask("Range", pb.RangeRequest(key=b"key0"), PATIENCE)
    return cluster


def force_and_restart(member):
    """Starts the member with --force-new-cluster and then without, and checks that it dials nobody either time."""
    for member.flags in (["--force-new-cluster"], []):
        Path(member.log).write_text("")
        member.spawn().wait_until_ready(PATIENCE)
        assert_all_serve([member])
        member.stop()
        assert "remote-peer-id" not in log_of(member), log_of(member)


def test_a_forced_member_does_not_believe_the_old_cluster_that_has_removed_it():
    cluster = cluster_with_a_long_log()
    member = cluster.followers()[0]
    request = pb.MemberRemoveRequest(ID=cluster.identity(member))
    member.stop()
    cluster.ask("MemberRemove", request, already="etcdserver: member not found")
    assert_all_serve(cluster.running)  # Both have now applied the removal.

    # Nor do they believe the forced member, although they may still be dialing it.
    force_and_restart(member)
    assert_all_serve([other for other in cluster.members if other is not member])


def test_a_forced_copy_does_not_dial_the_live_cluster_as_the_original():
    cluster = cluster_with_a_long_log()
    original = cluster.followers()[0]
    copy = Cluster(["ours"], FLAGS).members[0]
    original.stop()
    shutil.copytree(original.directory, copy.directory, dirs_exist_ok=True)
    original.start()
    force_and_restart(copy)
    assert_all_serve(cluster.members)
