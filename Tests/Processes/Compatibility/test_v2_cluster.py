"""test_v2_cluster.py: the v2 API in multi-member clusters, including ones shared with etcd."""

import collections
import http.client
import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.clients.v2 import ask, send, v3
from harness.members import PATIENCE, Cluster, wait_for

pytestmark = pytest.mark.prerelease

CLIENTS = 18
#: What a client sees if its member is killed.
CONNECTION_ERRORS = (OSError, http.client.HTTPException, json.JSONDecodeError)
#: v2 error codes.
KEY_NOT_FOUND = 100
COMPARE_FAILED = 101
RAFT_INTERNAL = 300


class Client:
    """Increments a counter and appends to a queue. After a cluster error, a write's outcome is unknown."""

    def __init__(self, number, cluster):
        self.number = number
        self.cluster = cluster
        #: The values that it has swapped in, and the name of each job that it has appended.
        self.counted = []
        self.appended = {}
        #: The number of requests with an unknown outcome, by HTTP method.
        self.unknown = collections.Counter()

    def ask(self, *request):
        """Sends a request to a running member. A broken connection is reported as a RAFT_INTERNAL error."""
        members = self.cluster.running
        try:
            answer = ask(members[self.number % len(members)], *request)
        except CONNECTION_ERRORS:
            answer = {"errorCode": RAFT_INTERNAL}
            # The member counts as running until the system has ended its process.
            time.sleep(0.2)
        if answer.get("errorCode") == RAFT_INTERNAL:
            self.unknown[request[0]] += 1
        return answer

    def work(self, rounds):
        """Each round attempts one compare-and-swap on the counter, and appends one job."""
        for _ in range(rounds):
            if old := self.ask("GET", "counter").get("node"):
                new = int(old["value"]) + 1
                # Half of the clients compare the index, and the other half the value.
                condition = f"prevIndex={old['modifiedIndex']}" if self.number % 2 else f"prevValue={old['value']}"
                answer = self.ask("PUT", f"counter?{condition}", f"value={new}")
                assert answer.get("errorCode") in (None, COMPARE_FAILED, RAFT_INTERNAL), answer
                if "node" in answer:
                    self.counted.append(new)
            # Counting the appends with unknown outcomes keeps job names unique.
            job = f"{self.number}-{len(self.appended) + self.unknown['POST']}"
            answer = self.ask("POST", "queue", f"value={job}")
            assert answer.get("errorCode") in (None, RAFT_INTERNAL), answer
            if "node" in answer:
                self.appended[job] = answer["node"]["key"]


def test_no_swap_or_job_is_lost_or_repeated_when_the_leader_is_killed():
    cluster = Cluster(["ours"] * 3, ["--enable-v2"]).start()
    wait_for(lambda: "node" in ask(cluster.leader(), "PUT", "counter", "value=0"), "the counter")
    clients = [Client(number, cluster) for number in range(CLIENTS)]
    with ThreadPoolExecutor(CLIENTS) as pool:
        work = pool.map(lambda client: client.work(40), clients)
        wait_for(lambda: sum(len(client.appended) for client in clients) > 10 * CLIENTS, "the first jobs")
        leader = cluster.leader()
        # Any listing must be a prefix of the final one.
        early = ask(cluster.followers()[0], "GET", "queue")["node"]["nodes"]
        leader.kill()
        list(work)
    leader.start()
    nodes = wait_for(lambda: ask(leader, "GET", "queue?quorum=true").get("node"), "the queue")["nodes"]
    counter = int(wait_for(lambda: ask(leader, "GET", "counter?quorum=true").get("node"), "the counter")["value"])

    # The counter includes every acknowledged swap, and possibly those with unknown outcomes.
    counted = [value for client in clients for value in client.counted]
    unknown = sum((client.unknown for client in clients), collections.Counter())
    assert len(set(counted)) == len(counted), "two clients have swapped in the same value"
    assert len(counted) <= counter <= len(counted) + unknown["PUT"] and counter >= 10, (counter, len(counted), unknown)

    # The queue has every acknowledged job exactly once, in creation order.
    keys_by_job = {node["value"]: node["key"] for node in nodes}
    assert len(keys_by_job) == len(nodes), "a job is in the queue twice"
    for client in clients:
        assert {job: keys_by_job.get(job) for job in client.appended} == client.appended, "acknowledged jobs"
    assert nodes == sorted(nodes, key=lambda node: node["createdIndex"]), "the order of names and of creation"
    assert nodes[: len(early)] == early, "a job has appeared before one that was listed"
    # At least 30 of the 40 rounds must have added a job on average, or the checks above would show little.
    assert len(nodes) >= 30 * CLIENTS, f"only {len(nodes)} jobs"


def test_a_member_without_a_majority_cannot_know_that_a_key_is_missing():
    cluster = Cluster(["ours"] * 3, ["--enable-v2"]).start()
    isolated, other = cluster.followers()
    absent = [other, cluster.leader()]
    for member in absent:
        member.pause()
    with ThreadPoolExecutor(1) as pool:
        answer = pool.submit(ask, isolated, "PUT", "missing?prevExist=true")
        time.sleep(0.5)
        assert not answer.done() or answer.result()["errorCode"] == RAFT_INTERNAL, answer.result()
        for member in absent:
            member.resume()
    wait_for(lambda: ask(isolated, "PUT", "missing?prevExist=true")["errorCode"] == KEY_NOT_FOUND, "the rejection")


def test_members_report_statistics_and_are_added_changed_and_removed():
    cluster = Cluster(["ours"] * 3, ["--enable-v2"]).start()

    def counts_appends():
        ask(cluster.followers()[0], "PUT", "present")
        followers = ask(cluster.leader(), "GET", "/v2/stats/leader").get("followers", {})
        return [member["counts"]["success"] > 0 for member in followers.values()] == [True, True]

    wait_for(counts_appends, "the leader's statistics")
    follower = cluster.followers()[0]
    assert send(follower, "GET", "/v2/stats/leader").status == 403
    wait_for(
        lambda: ask(follower, "PUT", "present") and ask(follower, "GET", "/v2/stats/self")["recvAppendRequestCnt"],
        "a counted Append message",
    )
    assert send(follower, "GET", "/v2/machines").read().decode() == ", ".join(
        sorted(f"http://{member.address}" for member in cluster.members)
    )

    def change(method, path, port, status):
        """Retries a membership change until it gets this HTTP status. Returns the unstarted members' peer URLs."""
        # Retries are needed because changes are rejected until the members have been connected for five seconds.
        body = json.dumps({"peerURLs": [f"http://127.0.0.1:{port}"]})
        wait_for(
            lambda: send(follower, method, "/v2/members" + path, body).status == status, f"{status} for {method} {path}"
        )
        return {
            member["id"]: member["peerURLs"]
            for member in ask(follower, "GET", "/v2/members")["members"]
            if not member["name"]
        }

    ((added, _),) = change("POST", "", 1, 201).items()
    assert change("PUT", "/" + added, 2, 204) == {added: ["http://127.0.0.1:2"]}
    assert change("DELETE", "/" + added, 0, 204) == {}
    change("DELETE", "/" + added, 0, 410)


@pytest.mark.etcd
def test_a_v2_write_at_a_member_of_etcd_stops_this_server_which_names_the_flag():
    """A member of etcd serves what this server wrote only as v3 keys."""
    cluster = Cluster(["real", "ours", "real"], ["--enable-v2"]).start()
    etcd, ours, _ = cluster.members
    wait_for(lambda: "node" in ask(ours, "PUT", "color", "value=blue"), "a write")
    wait_for(lambda: v3(etcd, "kv/range", key=b"/_v2/keys//color").get("count") == "1", "the key at etcd")
    wait_for(lambda: "node" in ask(etcd, "PUT", "shape", "value=round"), "a write at etcd")
    assert ours.process.wait(PATIENCE) == 1
    assert "PUT /1/shape" in ours.tail() and "--enable-v2" in ours.tail(), ours.tail()
