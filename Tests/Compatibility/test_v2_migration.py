"""test_v2_migration.py: after `etcdutl migrate`, this server has the v2 store that etcd had, or the command has refused."""
import base64
import json
import os
import random
import re
import socket
import subprocess
from pathlib import Path

import pytest

from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import Server, program, wanted_seeds, work_directory
from harness.v2 import OLD_ETCDCTL, ask, random_request, send, v3

pytestmark = pytest.mark.releases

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


def migrate(directory, *flags, succeeds=True):
    """Returns what the command has printed, or its error."""
    done = subprocess.run([program("etcdutl"), "migrate", "--data-dir", directory, *flags], capture_output=True, text=True, timeout=PATIENCE)
    assert (done.returncode == 0) == succeeds, done.stderr
    return done.stdout if succeeds else done.stderr


def has_backup(server):
    return Path(server.directory, "member.v2").exists()


def migrated(server):
    """Replaces etcd with this server, which must have the same store."""
    before = everything(server)
    server.stop()
    migrate(server.directory)
    assert has_backup(server)
    new = start("ours", server.directory)
    assert everything(new) == before
    return new


def refused(server, words):
    server.stop()
    assert words in migrate(server.directory, succeeds=False)
    assert not has_backup(server)


def unusual_request(chance, index):
    return chance.choice([
        f"PUT {chance.choice('ab')}?dir=true&prevExist=true&ttl={chance.randrange(1, 9)}000",
        # The next POST finds its name taken.
        f"PUT q/{index + 2:020}?value=early", "POST q?value=job", "POST q?value=job",
        "PUT K%C3%A9?value=composed", "PUT %E2%84%AAe%CC%81?value=%F4%8F%BF%BF",
        # The expiration overflows to 1798. That makes a new node permanent.
        "PUT far?value=1&ttl=11200000000"])


@pytest.mark.parametrize("flags", [[], ["--snapshot-count=170"]], ids=["log", "snapshot"])
@pytest.mark.parametrize("kind", ["old", "newest"])
def test_the_store_is_the_same_after_random_requests(kind, flags):
    count, first = wanted_seeds(1, 20)
    for seed in range(first, first + count):
        print("seed", seed)
        server, chance = etcd(kind, None, *flags), random.Random(seed)
        for _ in range(500):
            request = (unusual_request if chance.random() < 0.2 else random_request)(chance, index_of(server))
            ask(server, *request.split())
        migrated(server).kill()


def test_a_rejected_request_takes_no_index():
    """Otherwise the later compare-and-swap by index would fail."""
    server = etcd("newest")
    ask(server, "PUT", "d?dir=true")
    assert ask(server, *DIRECTORY_UPDATE)["errorCode"] == 300
    index = ask(server, "PUT", "a", "value=old")["node"]["modifiedIndex"]
    ask(server, "PUT", f"a?prevIndex={index}", "value=new")
    # An update with an expiration that has overflowed ends the node.
    ask(server, "PUT", "far", "value=1")
    ask(server, "PUT", "far?prevExist=true&ttl=11200000000")
    wait_for(lambda: "errorCode" in ask(server, "GET", "far"), "the expiry")
    assert ask(migrated(server), "GET", "a")["node"]["value"] == "new"


def test_an_upgraded_member_is_migrated_and_one_of_a_mixed_cluster_is_refused():
    """etcd 3.5 applies the log of 3.4 again, by its own rules."""
    server = etcd("old")
    for request in (("PUT", "d?dir=true"), DIRECTORY_UPDATE, ("PUT", "a")):
        ask(server, *request)
    server.stop()
    migrated(etcd("newest", server.directory))
    cluster = Cluster(["old", "newest"], ["--enable-v2", *STEADY]).start()
    for request in (("PUT", "d?dir=true"), DIRECTORY_UPDATE, ("PUT", "a")):
        ask(cluster.members[1], *request)
    refused(cluster.members[1], "updates the directory")


def test_bytes_that_are_not_utf_8_are_taken_from_the_log_and_refused_in_a_snapshot_file():
    """Only the log keeps such bytes."""
    server = etcd("newest")
    for request in (("PUT", "k%FF", "value=%FE"), ("PUT", "k%FE", "value=%FD"), ("PUT", "k%FE?prevValue=%FD", "value=%FC")):
        ask(server, *request)
    pairs = v3(migrated(server), "kv/range", key=b"/k", range_end=b"/l")["kvs"]
    assert [base64.b64decode(pair["key"]) + base64.b64decode(pair["value"]) for pair in pairs] == [b"/k\xfe\xfc", b"/k\xff\xfe"]
    for is_deleted in (True, False):
        server = etcd("newest", None, "--snapshot-count=5")
        ask(server, "PUT", "k%FF")
        if is_deleted:
            ask(server, "DELETE", "k%FF")
        for _ in range(12):
            ask(server, "PUT", "a", "value=%EF%BF%BD%5Cufffd")
        migrated(server) if is_deleted else refused(server, "not UTF-8")
    migrate(server.directory, "--force")
    assert has_backup(server)


def test_an_uncommitted_write_is_refused():
    """A write that only a leader without a majority has may or may not become part of the store."""
    cluster = Cluster(["newest"] * 2, ["--enable-v2", *STEADY]).start()
    leader = cluster.leader()
    ask(leader, "PUT", "a")
    cluster.followers()[0].kill()
    log = os.path.join(leader.directory, "member/wal/0000000000000000-0000000000000000.wal")
    with socket.create_connection(("127.0.0.1", leader.port)) as client:
        client.sendall(b"PUT /v2/keys/unconfirmed HTTP/1.1\r\nHost: a\r\n\r\n")
        wait_for(lambda: b"/1/unconfirmed" in open(log, "rb").read(1 << 16), "the entry")
        leader.kill()
    refused(leader, "not committed")


# ---- Compared with `etcdctl migrate` of 3.4 ----------------------------------------------------------------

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


def copy(old, name):
    subprocess.run(["cp", "-a", "--sparse=always", old.directory, f"{old.directory}-{name}"], check=True)
    return f"{old.directory}-{name}"


@pytest.mark.parametrize("flags", [[], ["--snapshot-count=12"]], ids=["log", "snapshot"])
def test_v3_clients_find_what_etcdctl_3_4_writes_and_v2_clients_the_same_nodes(flags):
    old, nodes = old_directory(*flags)
    theirs = copy(old, "theirs")
    new = Server("ours", old.directory, ["--enable-v2"])
    assert new.spawn().process.wait(PATIENCE) == 1 and "etcdutl migrate" in new.tail(), new.tail()
    printed = subprocess.run([OLD_ETCDCTL, "migrate", "--data-dir", theirs], env={"ETCDCTL_API": "3"}, capture_output=True, text=True).stdout
    assert migrate(old.directory) == re.sub(r"(?m)^{.*\n", "", printed)
    assert migrate(old.directory) == "no v2 keys to migrate\n"
    assert plain_keys(Server("old", copy(old, "back")).start()) == plain_keys(new.start())
    assert tree(new) == nodes
    assert plain_keys(new) == plain_keys(Server("old", theirs).start())
    assert [send(new, "GET", "/v2/auth/users", user=user).status for user in (None, "root:r")] == [401, 200]
    added = ask(new, "POST", "q")["node"]
    assert ask(new, "GET", "q")["node"]["nodes"][2] == added
    assert len(v3(new, "lease/leases")["leases"]) == 1


def test_a_transformer_chooses_the_v3_keys_and_no_ttl_leaves_out_nodes_that_expire():
    old, _ = old_directory("--snapshot-count=12")
    # This transformer writes one key, whose value is the number of nodes with a TTL that it has read.
    script = os.path.join(work_directory(), "transformer")
    with open(script, "w") as file:
        file.write("#!/bin/sh\nprintf '\\6\\0\\0\\0\\0\\0\\0\\0\\n\\1k*\\1%s' $(grep -c expiration)\n")
    os.chmod(script, 0o755)
    migrate(old.directory, "--no-ttl", "--transformer", script)
    new = start("ours", old.directory)
    assert [(pair["key"], pair["value"]) for pair in plain_keys(new)] == [("aw==", "MA==")]
    assert ask(new, "GET", "t")["errorCode"] == 100


def test_a_v3_store_that_is_in_use_and_a_separate_log_directory_are_migrated():
    log = os.path.join(work_directory(), "separate-log")
    old = Server("old", flags=["--enable-v2", f"--wal-dir={log}"]).start()
    for number in range(20):
        v3(old, "kv/put", key=b"v3", value=b"%d" % number)
    ask(old, "PUT", "v2", "value=1")
    old.stop()
    migrate(old.directory, "--wal-dir", log)
    new = Server("ours", old.directory, old.flags).start()
    assert [(pair["key"], pair["version"]) for pair in plain_keys(new)] == [("L3Yy", "1"), ("djM=", "20")]
    index = ask(new, "GET", "v2")["node"]["modifiedIndex"]
    assert index > 21 and ask(new, "PUT", f"v2?prevIndex={index}")["node"]["createdIndex"] == index
