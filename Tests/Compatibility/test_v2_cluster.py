"""test_v2_cluster.py: the old API, version 2, with several members, and together with etcd.

    python3 test_v2_cluster.py                   all tests
    python3 test_v2_cluster.py contention ...    only these
"""
import base64
import collections
import http.client
import json
import os
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from harness import results
from harness.members import PATIENCE, Cluster, wait_for
from harness.servers import PROGRAMS, Server, work_directory
from v2_api import OLD_ETCDCTL, ask, ours, same, send, v3

CLIENTS = 18
#: What a client sees if its member is killed.
LOST = (OSError, http.client.HTTPException, json.JSONDecodeError)


class Client:
    """Increments a counter and appends to a queue. After an error of the cluster, it cannot know whether the write was made."""

    def __init__(self, number, cluster):
        self.number, self.cluster = number, cluster
        #: The values that it has swapped in, and the name of each job that it has appended.
        self.counted, self.appended = [], {}
        self.unknown = collections.Counter()

    def ask(self, *request):
        members = self.cluster.running
        try:
            answer = ask(members[self.number % len(members)], *request)
        except LOST:
            answer = {"errorCode": 300}
            # The member counts as running until the system has ended its process.
            time.sleep(0.2)
        if answer.get("errorCode") == 300:
            self.unknown[request[0]] += 1
        return answer

    def work(self, rounds):
        for _ in range(rounds):
            if old := self.ask("GET", "counter").get("node"):
                new = int(old["value"]) + 1
                condition = f"prevIndex={old['modifiedIndex']}" if self.number % 2 else f"prevValue={old['value']}"
                answer = self.ask("PUT", f"counter?{condition}", f"value={new}")
                assert answer.get("errorCode") in (None, 101, 300), answer
                self.counted += [new] * ("node" in answer)
            job = f"{self.number}-{len(self.appended) + self.unknown['POST']}"
            answer = self.ask("POST", "queue", f"value={job}")
            assert answer.get("errorCode") in (None, 300), answer
            if "node" in answer:
                self.appended[job] = answer["node"]["key"]


def contention():
    """Compare-and-swap and in-order keys on three members, of which the leader is killed: nothing is lost, and nothing happens twice."""
    cluster = Cluster(["ours"] * 3, ["--enable-v2"]).start()
    wait_for(lambda: "node" in ask(cluster.leader(), "PUT", "counter", "value=0"), "the counter")
    clients = [Client(number, cluster) for number in range(CLIENTS)]
    begin = time.monotonic()
    with ThreadPoolExecutor(CLIENTS) as pool:
        work = pool.map(lambda client: client.work(40), clients)
        wait_for(lambda: sum(len(client.appended) for client in clients) > 10 * CLIENTS, "the first jobs")
        leader = cluster.leader()
        # Each listing must be the beginning of the final one.
        early = ask(cluster.followers()[0], "GET", "queue")["node"]["nodes"]
        leader.kill()
        list(work)
    seconds = time.monotonic() - begin
    leader.start()
    nodes = wait_for(lambda: ask(leader, "GET", "queue?quorum=true").get("node"), "the queue")["nodes"]
    counter = int(wait_for(lambda: ask(leader, "GET", "counter?quorum=true").get("node"), "the counter")["value"])
    counted, unknown = [value for client in clients for value in client.counted], sum((client.unknown for client in clients), collections.Counter())
    same(len(set(counted)), len(counted), "two clients have swapped in the same value")
    assert len(counted) <= counter <= len(counted) + unknown["PUT"] and counter >= 10, (counter, len(counted), unknown)
    names = {node["value"]: node["key"] for node in nodes}
    same(len(names), len(nodes), "a job is in the queue twice")
    for client in clients:
        same({job: names.get(job) for job in client.appended}, client.appended, "acknowledged jobs")
    same(nodes, sorted(nodes, key=lambda node: node["createdIndex"]), "the order of names and of creation")
    same(nodes[:len(early)], early, "a job has appeared before one that was listed")
    same(len(nodes) >= 30 * CLIENTS, True, f"only {len(nodes)} jobs")
    return f"{CLIENTS} clients, {counter} swaps and {len(nodes)} jobs in {seconds:.1f} s; {sum(unknown.values())} requests without a result"


def members():
    """Without a majority, a member cannot know that a key is missing. Members are added, changed and removed; statistics."""
    cluster = Cluster(["ours"] * 3, ["--enable-v2"]).start()
    lonely, other = cluster.followers()
    absent = [other, cluster.leader()]
    for member in absent:
        member.pause()
    with ThreadPoolExecutor(1) as pool:
        answer = pool.submit(ask, lonely, "PUT", "missing?prevExist=true")
        time.sleep(0.5)
        assert not answer.done() or answer.result()["errorCode"] == 300, answer.result()
        for member in absent:
            member.resume()
    wait_for(lambda: ask(lonely, "PUT", "missing?prevExist=true")["errorCode"] == 100, "the rejection")

    def counts_appends():
        ask(lonely, "PUT", "present")
        followers = ask(cluster.leader(), "GET", "/v2/stats/leader").get("followers", {})
        return [one["counts"]["success"] > 0 for one in followers.values()] == [True, True]
    wait_for(counts_appends, "the leader's statistics")
    follower = cluster.followers()[0]
    same(send(follower, "GET", "/v2/stats/leader").status, 403)
    wait_for(lambda: ask(follower, "PUT", "present") and ask(follower, "GET", "/v2/stats/self")["recvAppendRequestCnt"], "a counted Append message")
    same(send(follower, "GET", "/v2/machines").read().decode(), ", ".join(sorted(f"http://{one.address}" for one in cluster.members)))

    def change(method, path, port, status):
        """The cluster rejects changes until its members have been connected for five seconds."""
        body = json.dumps({"peerURLs": [f"http://127.0.0.1:{port}"]})
        wait_for(lambda: send(follower, method, "/v2/members" + path, body).status == status, f"{status} for {method} {path}")
        return {one["id"]: one["peerURLs"] for one in ask(follower, "GET", "/v2/members")["members"] if not one["name"]}
    (added, _), = change("POST", "", 1, 201).items()
    same(change("PUT", "/" + added, 2, 204), {added: ["http://127.0.0.1:2"]})
    same(change("DELETE", "/" + added, 0, 204), {})
    change("DELETE", "/" + added, 0, 410)


def discovery():
    """Members of etcd and of this server find each other through --discovery, with this server as the service."""
    service = ours()
    url = f"http://{service.address}/v2/keys/discovery/token"
    cluster = Cluster(["real", "ours", "old"])
    late = cluster.create("ours")
    for member in cluster.members + [late]:
        member.initial = [f"--discovery={url}"]
    same((late.spawn().process.wait(PATIENCE), "size key not found" in late.tail()), (1, True), late.tail())
    ask(service, "PUT", "discovery/token/_config/size", "value=3")
    cluster.start()
    registered = {node["key"].rpartition("/")[2] for node in ask(service, "GET", "discovery/token")["node"]["nodes"]}
    same({f"{one.ID:x}" for one in cluster.ask("MemberList").members}, registered)
    same((late.spawn().process.wait(PATIENCE), "cluster is full" in late.tail()), (1, True), late.tail())


def foreign():
    """A member of etcd serves what this server wrote only as v3 keys. Its own v2 write stops this server, which names the flag."""
    cluster = Cluster(["real", "ours", "real"], ["--enable-v2"]).start()
    etcd, own, _ = cluster.members
    wait_for(lambda: "node" in ask(own, "PUT", "color", "value=blue"), "a write")
    wait_for(lambda: v3(etcd, "kv/range", key=b"/_v2/keys//color").get("count") == "1", "the key at etcd")
    wait_for(lambda: "node" in ask(etcd, "PUT", "shape", "value=round"), "a write at etcd")
    same(own.process.wait(PATIENCE), 1)
    assert "PUT /1/shape" in own.tail() and "--enable-v2" in own.tail(), own.tail()


# ---- etcdutl migrate ---------------------------------------------------------------------------------------

WRITES = [("PUT", "a", "value=1"), ("PUT", "d/e/f", "value=2"), ("PUT", "d/_hidden", "value=3"), ("PUT", "empty?dir=true"), ("POST", "q", "value=4"),
          ("PUT", "a?prevValue=x", "value=5"), ("PUT", "a?prevValue=1", "value=6"), ("PUT", "gone/x"), ("DELETE", "gone?recursive=true"),
          ("PUT", "t", "value=7&ttl=5000"), ("PUT", "short/x", "value=8"), ("PUT", "short?prevExist=true&ttl=1"),
          ("PUT", "/v2/auth/users/root", '{"user":"root","password":"r"}'), ("PUT", "/v2/auth/enable")]


def tree(server):
    """All nodes. Their remaining time depends on the clock."""
    return re.sub(r'"ttl": \d+', "", json.dumps([ask(server, "GET", path) for path in ("?recursive=true&sorted=true", "d/_hidden")]))


def plain_keys(server):
    pairs = v3(server, "kv/range", key=b"\0", range_end=b"\0")["kvs"]
    return [pair for pair in pairs if not base64.b64decode(pair["key"]).startswith(b"/_v2/")]


def old_directory(*flags):
    """A stopped etcd 3.4 with keys in its v2 store, and these keys."""
    old = Server("old", flags=["--enable-v2", *flags]).start()
    for request in WRITES:
        send(old, *request).read()
    wait_for(lambda: "errorCode" in ask(old, "GET", "short"), "an expiry")
    ask(old, "POST", "q", "value=9")
    nodes = tree(old)
    old.stop()
    return old, nodes


def migrate(directory, *flags):
    done = subprocess.run([os.path.join(os.path.dirname(PROGRAMS["ours"]), "etcdutl"), "migrate", "--data-dir", directory, *flags],
                          capture_output=True, text=True)
    same(done.returncode, 0, done.stderr)
    return done.stdout


def copy(old, name):
    subprocess.run(["cp", "-a", "--sparse=always", old.directory, f"{old.directory}-{name}"], check=True)
    return f"{old.directory}-{name}"


def migration():
    """After `etcdutl migrate`, v3 clients find what `etcdctl migrate` of 3.4 writes, and v2 clients the same nodes as before."""
    for flags in ([], ["--snapshot-count=12"]):
        old, nodes = old_directory(*flags)
        theirs, transformed = copy(old, "theirs"), copy(old, "transformed")
        new = Server("ours", old.directory, ["--enable-v2"])
        same((new.spawn().process.wait(PATIENCE), "etcdutl migrate" in new.tail()), (1, True), new.tail())
        printed = subprocess.run([OLD_ETCDCTL, "migrate", "--data-dir", theirs], env={"ETCDCTL_API": "3"}, capture_output=True, text=True).stdout
        same(migrate(old.directory), re.sub(r"(?m)^{.*\n", "", printed))
        same(migrate(old.directory), "no v2 keys to migrate\n")
        same(plain_keys(Server("old", copy(old, "back")).start()), plain_keys(new.start()))
        same(tree(new), nodes)
        same(plain_keys(new), plain_keys(Server("old", theirs).start()))
        same([send(new, "GET", "/v2/auth/users", user=user).status for user in (None, "root:r")], [401, 200])
        added = ask(new, "POST", "q")["node"]
        same(ask(new, "GET", "q")["node"]["nodes"][2], added)
        same(len(v3(new, "lease/leases")["leases"]), 1)
    # This transformer writes one key, whose value is the number of nodes with a TTL that it has read.
    script = os.path.join(work_directory(), "transformer")
    with open(script, "w") as file:
        file.write("#!/bin/sh\nprintf '\\6\\0\\0\\0\\0\\0\\0\\0\\n\\1k*\\1%s' $(grep -c expiration)\n")
    os.chmod(script, 0o755)
    migrate(transformed, "--no-ttl", "--transformer", script)
    new = Server("ours", transformed, ["--enable-v2"]).start()
    same([(pair["key"], pair["value"]) for pair in plain_keys(new)], [("aw==", "MA==")])
    same(ask(new, "GET", "t")["errorCode"], 100)


def late_migration():
    """The same with a v3 store that is in use, and with the log in a directory of its own."""
    log = os.path.join(work_directory(), "separate-log")
    old = Server("old", flags=["--enable-v2", f"--wal-dir={log}"]).start()
    for number in range(20):
        v3(old, "kv/put", key=b"v3", value=b"%d" % number)
    ask(old, "PUT", "v2", "value=1")
    old.stop()
    migrate(old.directory, "--wal-dir", log)
    new = Server("ours", old.directory, old.flags).start()
    same([(pair["key"], pair["version"]) for pair in plain_keys(new)], [("L3Yy", "1"), ("djM=", "20")])
    index = ask(new, "GET", "v2")["node"]["modifiedIndex"]
    same((index > 21, ask(new, "PUT", f"v2?prevIndex={index}")["node"]["createdIndex"]), (True, index))


if __name__ == "__main__":
    results.run_all([members, contention, migration, discovery, foreign, late_migration], at_once=3)
    results.finish()
