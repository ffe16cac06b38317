"""test_versions.py: upgrades and downgrades between 3.5, 3.6 and 3.7, and compatibility with those releases' data.

etcd 3.6 and 3.7 aren't packaged, so these tests use recordings of them in Golden/versions. test_newer_etcd.py runs the
real binaries.
"""

import contextlib
import http.server
import json
import os
import subprocess
import threading
import urllib.request

import grpc
import pytest
from peer_recording import Recording, varint_field

from harness.api import pb
from harness.members import PATIENCE, STEADY, retry, wait_for
from harness.servers import program, work_directory
from harness.workloads.load import REPLIES_PER_STEP, Load
from harness.workloads.versions import downgrade, has_logged, replace, set_up, versions, wait_for_version

pytestmark = pytest.mark.slow

GOLDEN = os.path.join(os.path.dirname(os.path.abspath(__file__)), "Golden", "versions")
HELD_BACK = "only --cluster-version holds back an upgrade"
#: The Raft message type of a response to an append.
MSG_APP_RESP = 4


def migrate(member, target, *flags):
    """Runs `etcdutl migrate` on a stopped member. Returns its exit status and stderr."""
    result = subprocess.run(
        [program("etcdutl"), "migrate", "--data-dir", member.directory, "--target-version", target, *flags],
        capture_output=True,
        text=True,
        timeout=PATIENCE,
    )
    return result.returncode, result.stderr


def refuses_to_start(member, reason):
    wait_for(lambda: not member.is_running, f"the end of {member.name}")
    assert reason in member.tail(), f"{member.name} has ended for another reason:\n{member.tail()}"


@pytest.mark.parametrize(
    "other, version",
    [
        ("ours", "3.7"),
        ("ours@3.6", "3.6"),
        pytest.param("newest", "3.5", marks=pytest.mark.releases),
        pytest.param("old", "3.4", marks=pytest.mark.releases),
    ],
)
def test_a_new_cluster_has_the_lowest_version_of_its_first_members(other, version):
    with set_up(["ours", other]) as cluster:
        wait_for_version(cluster, version)
        assert versions(cluster.members[0])["etcdserver"][:3] == max(version, "3.5")
        cluster.ask("Put", pb.PutRequest(key=b"a"))


@pytest.mark.releases
def test_a_late_founder_with_etcd_3_4_lowers_the_version():
    """etcd 3.4 starts after the others have announced themselves in 3.7's format, and never gets those entries."""
    with set_up(["ours", "ours", "old"], starts=False) as cluster:
        for member in [member.spawn() for member in cluster.members[:2]]:
            member.wait_until_ready()
        cluster.members[2].start()
        wait_for_version(cluster, "3.4")
        retry(lambda: cluster.members[2].ask("Put", pb.PutRequest(key=b"a")), "a put")


@pytest.mark.parametrize(
    "kind, wanted",
    [("ours", ("3.7.5", "3.7.0", 2 << 30, True, True)), ("ours@3.5", ("3.5.37", "", 0, False, False))],
    ids=["3.7", "3.5"],
)
def test_status_hash_and_version_page_have_the_fields_of_the_announced_version(kind, wanted):
    with set_up([kind]) as cluster:
        cluster.ask("Put", pb.PutRequest(key=b"a"))
        reply = cluster.ask("Status")
        hashed = cluster.ask("HashKV")
        assert (
            reply.version,
            reply.storageVersion,
            reply.dbSizeQuota,
            reply.HasField("downgradeInfo"),
            hashed.hash_revision > 0,
        ) == wanted
        assert versions(cluster.members[0]).get("storage", "") == wanted[1]


@pytest.mark.releases
@pytest.mark.prerelease
def test_a_round_trip_from_3_5_to_3_7_loses_nothing():
    """Under load from etcd 3.5.30 up to 3.7 and back, with a cancelled downgrade. Then a new member of 3.5.30 joins."""
    with set_up(["newest"] * 3) as cluster:
        wait_for_version(cluster, "3.5")
        load = Load(cluster).start()
        replace(cluster, load, "ours")
        wait_for(lambda: all(has_logged(member, HELD_BACK) for member in cluster.members), "the advice to upgrade")
        wait_for_version(cluster, "3.5")
        replace(cluster, load, "ours@3.7")
        wait_for_version(cluster, "3.7")
        downgrade(cluster, "3.6")
        cluster.ask("Downgrade", pb.DowngradeRequest(action=pb.DowngradeRequest.CANCEL))
        wait_for_version(cluster, "3.7")
        downgrade(cluster, "3.6")
        replace(cluster, load, "ours")
        wait_for_version(cluster, "3.6")
        downgrade(cluster, "3.5")
        replace(cluster, load, "newest", cluster.members[1:])
        replace(cluster, load, "ours", cluster.members[:1])
        wait_for_version(cluster, "3.5")
        # The new member would stop at the entries that have raised the version.
        cluster.move_leader(cluster.members[0])
        cluster.promote(cluster.add("newest", learner=True))
        load.wait_for_replies(REPLIES_PER_STEP)
        load.finish()


@pytest.mark.parametrize(
    "step, name, version",
    [
        (1, "3.5", "3.5"),
        (2, "3.6", "3.6"),
        (3, "3.7-downgrade-enabled", "3.6"),
        (4, "back-to-3.6-downgrade-enabled", "3.5"),
    ],
)
def test_it_continues_with_a_directory_of_etcd_ends_its_downgrade_and_can_upgrade(step, name, version):
    with set_up(["ours"], starts=False) as cluster:
        member = cluster.members[0]
        subprocess.run(["tar", "-C", work_directory(), "-xf", f"{GOLDEN}/step{step}-{name}.tar.xz"], check=True)
        os.rename(f"{work_directory()}/d/member", f"{member.directory}/member")
        wait_for_version(cluster.start(), version)
        # Each recorded step added 60 keys with the prefix "step".
        assert cluster.ask("Range", pb.RangeRequest(key=b"step", range_end=b"steq", count_only=True)).count == 60 * step
        assert versions(member)["etcdserver"][:3] == version
        replace(cluster, None, "ours@3.7")
        wait_for_version(cluster, "3.7")


def test_a_setting_or_migration_that_etcd_would_not_survive_is_refused_with_the_remedy():
    with set_up(["ours@3.5"]) as cluster:
        member = cluster.members[0]
        member.stop()
        assert "must not skip one" in migrate(member, "3.7")[1]
        assert migrate(member, "3.6")[0] == 0 and migrate(member, "3.5")[0] == 0
        replace(cluster, None, "ours@3.6")
        wait_for_version(cluster, "3.6")
        member.stop()
        assert migrate(member, "3.7") == (
            0,
            f"updated storage version: {member.directory} can now be used by etcd 3.7.\n",
        )
        assert "etcdctl downgrade enable 3.5" in migrate(member, "3.5")[1], "a migration below the cluster version"
        member.version = "3.5"
        refuses_to_start(member.spawn(), "etcdctl downgrade enable 3.5")


def test_a_forced_migration_warns_instead_of_promising_a_usable_directory():
    with set_up(["ours@3.7"]) as cluster:
        wait_for_version(cluster, "3.7")
        member = cluster.members[0]
        member.stop()
        for _ in range(2):  # The second time, the storage version is already 3.6, but the directory is no safer.
            status, printed = migrate(member, "3.6", "--force")
            assert status == 0 and "--force" in printed and "can now be used" not in printed
            assert migrate(member, "3.6")[0] != 0


def test_max_learners_counts_from_3_6_on_and_a_lower_value_removes_no_learner():
    def add(cluster, port):
        """Adds a learner and returns its ID, or None if the cluster already has too many."""
        request = pb.MemberAddRequest(peerURLs=[f"http://127.0.0.1:{port}"], isLearner=True)
        try:
            return cluster.leader().ask("MemberAdd", request, PATIENCE).member.ID
        except grpc.RpcError as error:
            assert "too many learner" in error.details(), error.details()

    with set_up(["ours@3.5"], ["--max-learners=2"]) as cluster:
        member = cluster.members[0]
        first = add(cluster, 1)
        assert first and not add(cluster, 2), "a cluster of 3.5 has accepted a second learner"
        # A member that does not reply prevents an upgrade.
        cluster.ask("MemberRemove", pb.MemberRemoveRequest(ID=first), already="etcdserver: member not found")
        replace(cluster, None, "ours@3.6")
        wait_for_version(cluster, "3.6")
        first = add(cluster, 1)
        second = add(cluster, 2)
        assert second and not add(cluster, 3), "a cluster of 3.6 has not accepted exactly two learners"

        # The member refuses to start with a limit below its learner count, until one of them is removed.
        member.stop()
        member.flags = ["--max-learners=1"]
        refuses_to_start(member.spawn(), "Start all members with the same value")
        member.flags = []
        member.start()
        cluster.ask("MemberRemove", pb.MemberRemoveRequest(ID=first), already="etcdserver: member not found")
        member.stop()
        member.flags = ["--max-learners=1"]
        member.start()
        learners = [
            peer.ID
            for peer in cluster.ask("MemberList", pb.MemberListRequest(linearizable=True)).members
            if peer.isLearner
        ]
        assert learners == [second]


def test_the_leader_of_a_cluster_of_3_5_sends_entries_to_3_6_but_not_to_3_7():
    with set_up(["ours@3.5"]) as cluster:
        leader = cluster.members[0]
        refusal = "its version of etcd can't apply them"
        added = cluster.ask("MemberAdd", pb.MemberAddRequest(peerURLs=["http://127.0.0.1:1"], isLearner=True))
        header = added.header
        # Forge an empty member's reply to the first MsgApp. The field numbers are type, to, from, term and reject.
        reply = b"".join(
            varint_field(*field)
            for field in [
                (1, MSG_APP_RESP),
                (2, header.member_id),
                (3, added.member.ID),
                (4, header.raft_term),
                (10, 1),
            ]
        )
        for version in ("3.6.18", "3.7.5"):
            post(
                leader,
                "/raft",
                reply,
                {
                    "X-Etcd-Cluster-ID": f"{header.cluster_id:x}",
                    "X-Server-From": f"{added.member.ID:x}",
                    "X-Server-Version": version,
                    "X-Min-Cluster-Version": "3.0.0",
                },
            )
        wait_for(lambda: has_logged(leader, refusal), "the refusal")
        assert has_logged(leader, '"remote-peer-version":"3.7.5"') and not has_logged(leader, "3.6.18"), leader.tail()


def post(member, path, body, fields):
    """Sends a POST request to a member's peer port."""
    urllib.request.urlopen(
        urllib.request.Request(f"http://127.0.0.1:{member.peer_port}{path}", body, fields), timeout=PATIENCE
    ).close()


@contextlib.contextmanager
def pages(replies):
    """A server that responds to GET requests like a member.

    `replies` has the header fields and the body for each path.
    """

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            fields, body = replies.get(self.path, ({}, b""))
            self.send_response(200 if body else 404)
            for field in {**fields, "Content-Length": len(body)}.items():
                self.send_header(*field)
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


@pytest.mark.parametrize("release", ["3.6.14", "3.7.1"])
def test_it_takes_the_place_of_a_learner_in_a_recording_of_etcd(release):
    """It joins, receives a snapshot and entries, and is promoted."""
    recording = Recording(f"{GOLDEN}/peer-{release}.pcap.xz")
    replies = {}
    with set_up(["ours"], STEADY, starts=False) as cluster, pages(replies) as port:
        member = cluster.members[0]

        # Serve the recorded member list and version. The learner gets our member's URL, and the others fake ones.
        fields, body = recording.last_reply("/members")
        peers = json.loads(body)
        for peer in peers:
            peer["peerURLs"] = [
                member.peer_url if peer.get("isLearner") else f"http://127.0.0.{peers.index(peer) + 1}:{port}"
            ]
        learner = next(peer for peer in peers if peer.get("isLearner"))
        replies["/members"] = {"X-Etcd-Cluster-ID": fields["x-etcd-cluster-id"]}, json.dumps(peers).encode()
        replies["/version"] = {}, recording.last_reply("/version")[1]
        urls = ",".join(f"{member.name if peer is learner else peer['name']}={peer['peerURLs'][0]}" for peer in peers)
        member.initial = [f"--initial-cluster={urls}", "--initial-cluster-state=existing"]
        member.spawn()
        wait_for(lambda: has_logged(member, "starting local member"), "the start")

        # Replay the snapshot and appends that the recorded learner received.
        sender_headers = {
            "X-Etcd-Cluster-ID": fields["x-etcd-cluster-id"],
            "X-Server-Version": release,
            "X-Min-Cluster-Version": "3.0.0",
        }
        wait_for(lambda: accepts_messages(member), "the peer port")
        for path, body in recording.messages_for(learner["id"]):
            # The member must not connect to the ports of the recording.
            post(
                member,
                path,
                body.replace(b"http://127.0.0.1:2", b"http://127.0.0.1:0") if path != "/raft" else body,
                sender_headers,
            )

        # Our member must reach the recorded state: the same version, four voters and all the writes.
        wait_for(
            lambda: (page := peer_page(member, "/version"))["etcdcluster"][:3] == release[:3] == page["etcdserver"][:3],
            "the version",
        )
        wait_for(
            lambda: [peer.get("isLearner") for peer in peer_page(member, "/members")] == [None] * 4, "the promotion"
        )
        wait_for(lambda: peer_page(member, "/members/hashkv", b"{}")["header"]["revision"] == 32, "all 31 puts")


def peer_page(member, path, body=None):
    """Fetches JSON from a member's peer port."""
    with urllib.request.urlopen(
        urllib.request.Request(f"http://127.0.0.1:{member.peer_port}{path}", body, method="GET"), timeout=PATIENCE
    ) as reply:
        return json.load(reply)


def accepts_messages(member):
    with contextlib.suppress(OSError):
        return peer_page(member, "/version")
