"""test_v2_migration.py: after `etcdutl migrate`, this server has the v2 store that etcd had, or the command has refused.

    python3 test_v2_migration.py                  all tests
    python3 test_v2_migration.py random_3_5 ...   only these

test_v2_cluster.py compares the command with `etcdctl migrate` of 3.4.
"""
import base64
import json
import os
import random
import socket
import subprocess

from harness import results
from harness.members import STEADY, Cluster, wait_for
from harness.servers import PROGRAMS, Server, wanted_seeds
from v2_api import ask, random_request, same, send, v3

#: etcd 3.4 executes this, and 3.5 rejects it after it is in the log.
DIRECTORY_UPDATE = ("PUT", "d?dir=true&ttl=9000&prevExist=true")
#: Listings skip hidden nodes, so these are read one by one.
HIDDEN = ["", "_h", "a/_h", "b/_h", "_h/_h"]


def start(kind, directory=None, *flags):
    return Server(kind, directory, ["--enable-v2", *flags]).start()


def etcd(kind, directory=None, *flags):
    """Waits until the cluster has the version of the program."""
    server = start(kind, directory, *flags)
    wait_for(lambda: len({text[:3] for text in ask(server, "GET", "/version").values()}) == 1, "the version of the cluster")
    return server


def index_of(server):
    return int(send(server, "HEAD", "").headers["X-Etcd-Index"])


def everything(server):
    """The nodes with their indexes and expirations, and the index of the store."""
    def plain(node):
        return {**node, "ttl": None, "nodes": sorted(map(plain, node.get("nodes", [])), key=json.dumps)}
    return [plain(ask(server, "GET", path + "?recursive=true").get("node", {})) for path in HIDDEN], index_of(server)


def migrate(server, *flags):
    """Returns the error, or None."""
    done = subprocess.run([os.path.join(os.path.dirname(PROGRAMS["ours"]), "etcdutl"), "migrate", "--data-dir", server.directory, *flags],
                          capture_output=True, text=True)
    same(os.path.exists(os.path.join(server.directory, "member.v2")), done.returncode == 0, done.stderr)
    return done.stderr if done.returncode else None


def migrated(server):
    """Replaces etcd with this server, which must have the same store."""
    before = everything(server)
    server.stop()
    same(migrate(server), None)
    new = start("ours", server.directory)
    for found, wanted in zip(everything(new), before):
        same(found, wanted)
    return new


def refused(server, words):
    server.stop()
    error = migrate(server)
    assert error and words in error, error


def unusual_request(chance, index):
    return chance.choice([
        f"PUT {chance.choice('ab')}?dir=true&prevExist=true&ttl={chance.randrange(1, 9)}000",
        # The next POST finds its name taken.
        f"PUT q/{index + 2:020}?value=early", "POST q?value=job", "POST q?value=job",
        "PUT K%C3%A9?value=composed", "PUT %E2%84%AAe%CC%81?value=%F4%8F%BF%BF",
        # The expiration overflows to 1798. That makes a new node permanent.
        "PUT far?value=1&ttl=11200000000"])


def randomly(kind):
    count, first = wanted_seeds(1, 20)
    rejected = 0
    for seed in range(first, first + count):
        for flags in ([], ["--snapshot-count=170"]):
            server, chance = etcd(kind, None, *flags), random.Random(seed)
            for _ in range(500):
                request = (unusual_request if chance.random() < 0.2 else random_request)(chance, index_of(server))
                rejected += "errorCode" in ask(server, *request.split())
            migrated(server).kill()
    return f"{1000 * count} requests, of which etcd has rejected {rejected}"


def random_3_4():
    """Random requests to etcd 3.4, with and without a snapshot file."""
    return randomly("old")


def random_3_5():
    """The same with etcd 3.5."""
    return randomly("newest")


def swap_after_rejection():
    """A rejected request takes no index, so a later compare-and-swap by index succeeds."""
    server = etcd("newest")
    ask(server, "PUT", "d?dir=true")
    same(ask(server, *DIRECTORY_UPDATE)["errorCode"], 300)
    index = ask(server, "PUT", "a", "value=old")["node"]["modifiedIndex"]
    ask(server, "PUT", f"a?prevIndex={index}", "value=new")
    # An update with an expiration that has overflowed ends the node.
    ask(server, "PUT", "far", "value=1")
    ask(server, "PUT", "far?prevExist=true&ttl=11200000000")
    wait_for(lambda: "errorCode" in ask(server, "GET", "far"), "the expiry")
    same(ask(migrated(server), "GET", "a")["node"]["value"], "new")


def upgraded():
    """etcd 3.5 applies the log of 3.4 again, by its own rules. Between the two versions, the command refuses."""
    server = etcd("old")
    for request in (("PUT", "d?dir=true"), DIRECTORY_UPDATE, ("PUT", "a")):
        ask(server, *request)
    server.stop()
    migrated(etcd("newest", server.directory))
    cluster = Cluster(["old", "newest"], ["--enable-v2", *STEADY]).start()
    for request in (("PUT", "d?dir=true"), DIRECTORY_UPDATE, ("PUT", "a")):
        ask(cluster.members[1], *request)
    refused(cluster.members[1], "updates the directory")


def invalid_text():
    """The log keeps bytes that are not UTF-8. A snapshot file does not, so the command refuses it."""
    server = etcd("newest")
    for request in (("PUT", "k%FF", "value=%FE"), ("PUT", "k%FE", "value=%FD"), ("PUT", "k%FE?prevValue=%FD", "value=%FC")):
        ask(server, *request)
    pairs = v3(migrated(server), "kv/range", key=b"/k", range_end=b"/l")["kvs"]
    same([base64.b64decode(pair["key"]) + base64.b64decode(pair["value"]) for pair in pairs], [b"/k\xfe\xfc", b"/k\xff\xfe"])
    for is_deleted in (True, False):
        server = etcd("newest", None, "--snapshot-count=5")
        ask(server, "PUT", "k%FF")
        if is_deleted:
            ask(server, "DELETE", "k%FF")
        for _ in range(12):
            ask(server, "PUT", "a", "value=%EF%BF%BD%5Cufffd")
        migrated(server) if is_deleted else refused(server, "not UTF-8")
    same(migrate(server, "--force"), None)


def uncommitted():
    """A write that only a leader without a majority has may or may not become part of the store."""
    cluster = Cluster(["newest"] * 2, ["--enable-v2", *STEADY]).start()
    leader = cluster.leader()
    ask(leader, "PUT", "a")
    cluster.followers()[0].kill()
    client = socket.create_connection(("127.0.0.1", leader.port))
    client.sendall(b"PUT /v2/keys/unconfirmed HTTP/1.1\r\nHost: a\r\n\r\n")
    log = os.path.join(leader.directory, "member/wal/0000000000000000-0000000000000000.wal")
    wait_for(lambda: b"/1/unconfirmed" in open(log, "rb").read(1 << 16), "the entry")
    leader.kill()
    refused(leader, "not committed")


if __name__ == "__main__":
    results.run_all([random_3_5, random_3_4, swap_after_rejection, upgraded, invalid_text, uncommitted], at_once=3)
    results.finish()
