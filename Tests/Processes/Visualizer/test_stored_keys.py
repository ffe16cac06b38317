"""test_stored_keys.py: `visualizer mvcc` draws any etcd's snapshot, data directory or running cluster.

The server is the judge. We run a random workload, ask it what every revision holds with `get --rev`, and then check
each cell of the diagrams against that. The other tests are about what the diagram must never do: show a Secret, change
its source, or claim more than the source knows.
"""

import gzip
import hashlib
import json
import pathlib
import random
import re
import shutil
import signal
import statistics
import subprocess
import time

import pytest
from label_collisions import collisions
from piped_prompt import flat
from plain_pictures import hints_in
from revision_table import DELETED, cells, marked_notes

from harness import authorities
from harness.api import pb
from harness.clients.control_plane import ControlPlane
from harness.members import Cluster, wait_for
from harness.servers import CHECKOUT, Server, free_ports, program, wanted_seeds, work_directory
from harness.storage import snapshots
from harness.storage.snapshots import ask
from harness.ui.visualizer import VISUALIZER, printed, visualizer
from harness.workloads.bench import H2load, check_limit, directory_on_disk, full_or_smoke

KEYS = ["a", "ab", "b/1", "b/2", "b/3", "c"]
GOLDEN = pathlib.Path(CHECKOUT, "Tests/Modules")
GO_SERVERS = [
    pytest.param("real", marks=pytest.mark.etcd),
    pytest.param("old", marks=pytest.mark.releases),
    pytest.param("newest", marks=[pytest.mark.releases, pytest.mark.prerelease]),
]


def draw(*words):
    return printed("mvcc", *words, "--details", "--width=500")


def refusal(*words, status=1):
    return flat(visualizer(*words, status=status).stderr)


def live(server):
    return f"--endpoints={server.address}"


def put(server, key, value, **fields):
    return ask(server, "Put", key=key.encode(), value=value.encode(), **fields).header.revision


def delete(server, key, **fields):
    return ask(server, "DeleteRange", key=key.encode(), **fields).header.revision


# ---- Random workloads


def write_randomly(server, rng, count):
    """Every value is different, so that a cell can't be right by accident."""
    for _ in range(count):
        value = f"v{rng.getrandbits(24):x}"
        choice = rng.random()
        if choice < 0.55:
            put(server, rng.choice(KEYS), value)
        elif choice < 0.7:
            delete(server, rng.choice(KEYS))
        elif choice < 0.77:
            delete(server, "b/", range_end=b"b0")
        elif choice < 0.9:
            written, deleted = (key.encode() for key in rng.sample(KEYS, 2))
            operations = [
                pb.RequestOp(request_put=pb.PutRequest(key=written, value=value.encode())),
                pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=deleted)),
            ]
            ask(server, "Txn", success=operations)
        else:
            lease = ask(server, "LeaseGrant", TTL=1000).ID
            put(server, rng.choice(KEYS), value, lease=lease)
            ask(server, "LeaseRevoke", ID=lease)


def read_every_revision(server):
    """Returns {revision: {key: value}}."""
    newest = ask(server, "Range", key=b"a").header.revision
    replies = {
        number: ask(server, "Range", key=b"a", range_end=b"z", revision=number) for number in range(1, newest + 1)
    }
    return {number: {pair.key.decode(): pair.value.decode() for pair in reply.kvs} for number, reply in replies.items()}


def check_diagram(text, truth, keys, revisions, compacted):
    """`revisions` are the ones that the diagram was asked for, as far as the source has them."""
    table = cells(text)
    rows = {key for column in table.values() for key in column}
    assert rows and rows <= set(keys), text
    assert not re.search(r"\bnow\b|current|uncommitted|a client|expired", text), text
    marks, notes = marked_notes(text)
    assert marks == notes, text

    for revision, column in table.items():
        for key in rows:
            cell, value = column.get(key), truth[revision].get(key)
            if cell in (DELETED, "(×)"):
                assert value is None and key in truth[revision - 1], f"{key} at {revision}:\n{text}"
            elif cell or revision >= compacted:
                assert (cell and cell.strip("()")) == value, f"{key} at {revision}:\n{text}"
            # Parentheses mean that a compaction has taken the value, and no other value has them.
            if cell and value:
                assert cell.startswith("(") == (revision < compacted and truth[compacted].get(key) != value), text

    # The columns are the last revisions that changed any of the keys, with none missing in between.
    def has_changed(number):
        return number > 1 and any(truth[number].get(key) != truth[number - 1].get(key) for key in keys)

    changed = [number for number in revisions if number > compacted and has_changed(number)]
    has_before_column = re.search(r"(?m)^[ ║]+before ", text)
    shown = [number for number in list(table)[1 if has_before_column else 0 :] if number > compacted]
    assert shown == (changed[-18:] or [revisions[-1]]) or (not changed and not shown), text

    if read := re.search(r"`get (\S+) --rev=(\d+)` would return `(\w+)`", text):
        assert int(read[2]) >= compacted and truth[int(read[2])][read[1]] == read[3], text
    if deletion := re.match(r"`(\S+)` .*was deleted at revision (\d+)\.", text):
        key, revision = deletion[1], int(deletion[2])
        assert key in truth[revision - 1] and all(
            key not in truth[later] for later in range(revision, revisions[-1] + 1)
        )


def check_source(source, truth, rng, compacted):
    """Draws all keys, a prefix, a key and a range of revisions. Returns the source's revision."""
    everything = draw(source)
    newest = int(re.search(r"(?:ends|answered) at revision (\d+)", everything)[1])
    revisions = range(1, newest + 1)
    if "compaction" not in everything:
        compacted = 0
    check_diagram(everything, truth, KEYS, revisions, compacted)
    check_diagram(draw(source, "b/"), truth, ["b/1", "b/2", "b/3"], revisions, compacted)
    check_diagram(draw(source, "a"), truth, ["a"], revisions, compacted)

    first = rng.randrange(compacted + 2, newest - 2)
    last = rng.randrange(first, newest)
    check_diagram(draw(source, f"--revisions={first}-{last}"), truth, KEYS, range(first, last + 1), compacted)
    return newest


def fingerprint(path):
    """The names, contents and modification times of everything at or under a path."""
    paths = [pathlib.Path(path), *pathlib.Path(path).rglob("*")]
    return {
        path: (path.stat().st_mtime_ns, path.is_file() and hashlib.sha1(path.read_bytes()).digest()) for path in paths
    }


def check_random_workload(kind, seed):
    rng = random.Random(seed)
    # The database is only saved when we ask for a snapshot or stop the server, so that a crash leaves it behind.
    server = Server(kind, flags=["--backend-batch-interval=1h"]).start()
    write_randomly(server, rng, 30)
    compacted = rng.choice([0, ask(server, "Range", key=b"a").header.revision - rng.randrange(3)]) if seed > 1 else 20
    for key in "a", "b/1":
        put(server, key, f"{key[0]}{seed}")
    write_randomly(server, rng, rng.randrange(6, 25))
    truth = read_every_revision(server)
    if compacted:
        ask(server, "Compact", revision=compacted, physical=True)

    assert check_source(live(server), truth, rng, compacted) == max(truth)
    assert ask(server, "Range", key=b"a").header.revision == max(truth), "drawing has written to the cluster"
    backup = snapshots.save(server).path
    before = fingerprint(backup)
    assert check_source(backup, truth, rng, compacted) == max(truth)
    assert fingerprint(backup) == before
    assert "--endpoints" in refusal("mvcc", server.directory)

    # After a crash, the diagram has to admit to the acknowledged writes that are only in the WAL.
    for number in range(3):
        truth[max(truth) + 1] = truth[max(truth)] | {"c": f"late{number}"}
        put(server, "c", f"late{number}")
    server.kill()
    before = fingerprint(server.directory)
    missing = max(truth) - check_source(server.directory, truth, rng, compacted)
    later = re.search(r"WAL has (\d+) later", draw(server.directory))
    later_count = int(later[1]) if later else 0
    # The database of etcd 3.4 doesn't record that it has applied a request that changed nothing.
    assert later_count >= missing if kind == "old" else later_count == missing
    assert fingerprint(server.directory) == before

    server.start().stop()
    assert check_source(server.directory, truth, rng, compacted) == max(truth)
    assert "WAL" not in draw(server.directory)
    return missing


@pytest.mark.parametrize("kind", ["ours", *GO_SERVERS])
def test_every_cell_agrees_with_get_rev(kind):
    assert check_random_workload(kind, seed=1) > 0, "the crash should leave the database behind"


@pytest.mark.prerelease
@pytest.mark.parametrize("kind", ["ours", *GO_SERVERS])
def test_more_random_workloads(kind):
    count, first = wanted_seeds(default=5, most=100)
    for seed in range(first + 1, first + 1 + count):
        check_random_workload(kind, seed)


@pytest.mark.parametrize("version", ["3.6.14", "3.7.1"])
def test_snapshots_of_newer_releases(version):
    path = GOLDEN / f"Commands/OfflineDataTests/Golden/etcd-{version}-saved.db"
    status = json.loads(snapshots.must("ours", "snapshot", "status", path, "-w", "json"))
    assert f"ends at revision {status['revision']}." in draw(path)


# ---- Finding an old value


@pytest.fixture
def shop():
    """A server in which /shop/price was deleted at revision 4, and many other changes followed."""
    server = Server("ours").start()
    put(server, "/shop/price", "10")
    put(server, "/shop/price", "twelve " * 20)
    delete(server, "/shop/price")
    put(server, "/shop/prices", "none")
    for number in range(20):
        put(server, f"other/{number}", "x")
    return server


@pytest.mark.own_network
@pytest.mark.parametrize("source", ["cluster", "snapshot", "directory"])
def test_the_printed_commands_read_a_deleted_value_in_full(shop, source):
    argument = {"cluster": live(shop), "snapshot": snapshots.save(shop).path, "directory": shop.directory}[source]
    if source == "directory":
        shop.stop()
    text = printed("mvcc", "/shop/price", argument)
    assert flat(text).startswith(
        "`/shop/price` was `10`, then `twelve twelve twelve tw…`, and was deleted at revision 4."
    )

    commands = "\n".join(line for line in text.partition("To read the")[2].splitlines() if line.startswith("  "))
    patient = commands.replace("etcdctl", "etcdctl --dial-timeout=60s --command-timeout=60s")

    # The shell may be set up for the real member, whose files the copy must stay away from.
    variables = f"ETCD_WAL_DIR={shop.directory}/other-wal ETCD_DATA_DIR={shop.directory} ETCDCTL_ENDPOINTS=127.0.0.1:1"
    script = f"export PATH={program('')}:$PATH {variables}\n{patient}"
    assert "twelve " * 20 in snapshots.run("bash", "-c", script)[1], commands


def test_the_hints_lead_back_through_the_whole_history(shop):
    backup = snapshots.save(shop).path
    revisions, options = [], []
    while True:
        text = printed("mvcc", backup, *options)
        revisions = list(cells(text)) + revisions
        if not (hint := re.search(r"(--revisions) (\d+-\d+)", flat(text))):
            break
        options = hint.groups()
    assert sorted(set(revisions)) == list(range(2, 26))


def test_a_key_that_did_not_change_and_one_that_is_gone(shop):
    assert "that start with it" not in draw(live(shop), "/shop/") and "that start with it" in draw(
        live(shop), "/shop/p"
    )
    for source in live(shop), snapshots.save(shop).path:
        assert cells(draw(source, "/shop/prices", "--revisions=10-12")) == {12: {"/shop/prices": "none"}}
        assert "no revision 99" in refusal("mvcc", source, "--revisions=99-")

    ask(shop, "Compact", revision=10, physical=True)
    for source in live(shop), snapshots.save(shop).path:
        assert "between the compaction at revision 10 and revision 25" in refusal("mvcc", source, "/shop/x")
        assert "before 10 have been compacted" in refusal("mvcc", source, "--revisions=2-5")

    # Another key that begins the same way must not pass for the one that's gone.
    assert "No key `/shop/price` was found" in draw(snapshots.save(shop).path, "/shop/price")


def test_a_deleted_value_is_shown_however_long_ago_it_was_written(shop):
    ask(shop, "Compact", revision=20, physical=True)
    assert delete(shop, "/shop/prices") == 26
    assert delete(shop, "other/", range_end=b"other0") == 27

    for source in live(shop), snapshots.save(shop).path:
        text = draw(source, "/shop/prices", "--revisions=22-")
        assert text.startswith("`/shop/prices` was `none`, and was deleted at revision 26."), text
        assert "get --rev=25 /shop/prices" in text

        text = printed("mvcc", source, "other/")
        assert text.startswith("At least 20 keys were deleted at revision 27."), text
        assert "Not shown: 16 more keys at revision 27" in flat(text), text
        assert set(cells(text)[26].values()) == {"x"} and "get --rev=26 --prefix other/" in text, text


def test_a_revision_with_more_changes_than_the_readers_keep():
    server = Server("ours", flags=["--max-txn-ops=1000"]).start()
    puts = [pb.RequestOp(request_put=pb.PutRequest(key=b"k%03d" % number, value=b"old")) for number in range(600)]
    ask(server, "Txn", success=puts)
    delete(server, "k", range_end=b"l")
    put(server, "k005", "back")

    for source in live(server), snapshots.save(server).path:
        # The first row must not be blank at revision 2, just because its deletion was among those that were cut off.
        text = draw(source)
        assert cells(text) == {4: {"k005": "back"}} and "--revisions 1-3." in text, text
        assert draw(source, "--revisions=1-3").startswith("At least 600 keys were deleted at revision 3.")


@pytest.mark.parametrize("kind", ["ours", GO_SERVERS[0]])
def test_a_cluster_that_has_lost_quorum_can_still_be_drawn(kind):
    server = Server(kind, flags=["--election-timeout=100", "--heartbeat-interval=10"]).start()
    put(server, "color", "blue")
    delete(server, "color")
    put(server, "other", "x")
    ask(server, "MemberAdd", peerURLs=["http://127.0.0.1:1"])
    wait_for(lambda: not ask(server, "Status").leader, "the leader to step down")
    assert draw(live(server), "color").startswith("`color` was `blue`, and was deleted at revision 3.")


@pytest.mark.prerelease
def test_a_learner_is_not_waited_for():
    learner = Cluster(["ours"]).start().add("ours", learner=True)
    wait_for(learner.status, "the learner")
    assert "not supported for learner" in refusal("mvcc", live(learner))


def test_a_bumped_revision_is_not_a_key(shop):
    restored = pathlib.Path(work_directory(), "restored")
    bump = ["--bump-revision=1000000000", "--mark-compacted"]
    snapshots.must("ours", "snapshot", "restore", snapshots.save(shop).path, f"--data-dir={restored}", *bump)
    text = draw(restored)
    assert "ends at revision 1000000025" in text and max(cells(text)) == 25, text
    assert collisions(printed("mvcc", restored, "--format=svg")) == []


@pytest.mark.parametrize("kind", ["ours", *GO_SERVERS[:2]])
@pytest.mark.prerelease
def test_a_running_cluster_is_only_searched_so_far_back(kind):
    server = Server(kind).start()
    put(server, "old", "1")
    delete(server, "old")
    put(server, "kept", "2")
    H2load(server, pb.PutRequest(key=b"busy", value=b"x"), 10_050, 4, 50).process.communicate()

    assert "revisions 55 to 10054. `--revisions 1-` searches" in refusal("mvcc", live(server), "old")
    assert draw(live(server), "old", "--revisions=1-").startswith("`old` was `1`, and was deleted at revision 3.")
    unchanged = draw(live(server), "kept")
    assert "Only revisions 55 to 10054 were searched" in unchanged and "--revisions 1-54" in unchanged, unchanged
    assert "Not shown: 9982 other changes" in draw(live(server), "bus*")
    assert "Not shown: 10032 other changes" in draw(snapshots.save(server).path, "busy")


# ---- Secrets

SECRETS = {
    "/registry/secrets/default/json": b'{"data":{"a":"hunter2"},"kind":"Secret"}',
    "/cluster-7/secrets/default/yaml": b"data:\n  a: hunter2\nkind: Secret\n",
    "/secrets/default/cut": b"k8s\x00\x0a\x01hunter2",
    "/copy/json": b'{"data":{"a":"hunter2","b":"' + b"x" * 500 + b'"}, "kind": "Secret"}',
    "/copy/yaml": b"apiVersion: v1\ndata:\n  a: hunter2\nkind: Secret\n",
    "/copy/cbor": b"\xd9\xd9\xf7\xa2\x44data\xa1\x41a\x47hunter2" + b"x" * 20 + b"\x44kind\x46Secret",
    "/copy/protobuf": b"k8s\x00\x0a\x0c\x0a\x02v1\x12\x06Secret\x12\x07hunter2",
}


def everything_drawn(*words):
    """All output, including tooltips, alt text and hints."""
    results = [visualizer("mvcc", *words, "--details", f"--format={form}") for form in ("txt", "svg")]
    return "".join(result.stdout + result.stderr for result in results)


def test_secrets_are_hidden_and_redact_hides_everything():
    traces = snapshots.folder()
    server = Server("ours", flags=[f"--trace-dir={traces}"]).start()
    for key, value in SECRETS.items():
        ask(server, "Put", key=key.encode(), value=value)
    for key in SECRETS:
        delete(server, key)
    put(server, "plain", "visible")
    put(server, "settings", '{"data":{"shown":"' + "x" * 500 + '"}}')

    for source in live(server), snapshots.save(server).path:
        output = everything_drawn(source)
        assert "hunt" not in output and "visible" in output and "may be a Kubernetes Secret" in flat(output), output
        assert '{"data":{"shown"' in output, "we have the whole value, so we can tell that it isn't a Secret"
        assert "visible" not in everything_drawn(source, "--redact")
        assert "hunt" not in everything_drawn(source, "--keys=/copy/json")

    # A trace only has the start of each value, which may not reach the object's kind.
    server.stop()
    assert "hunt" not in everything_drawn(traces)
    assert "visible" in everything_drawn(traces) and "visible" not in everything_drawn(traces, "--redact")


def test_a_real_kubernetes_database():
    path = pathlib.Path(work_directory(), "kubernetes.db")
    path.write_bytes(
        gzip.decompress(pathlib.Path(CHECKOUT, "Tutorials/visualizer/kubernetes/recording.db.gz").read_bytes())
    )
    text = draw(path, "/registry/pods/")
    assert re.match(r"`/registry/pods/default/web-\S+` was deleted at revision \d+\.", text), text
    assert {cell for column in cells(text).values() for cell in column.values()} == {"Pod", DELETED}

    for keys in "", "/registry/pods/", "/registry/clusterrolebindings/":
        for level in [], ["--lecture"]:
            svg = printed("mvcc", path, keys + "*", *level, "--format=svg")
            assert collisions(svg) == [] and 'height="360pt"' in svg, keys
            assert hints_in(svg) == []


@pytest.mark.kubernetes
@pytest.mark.etcd
@pytest.mark.prerelease
@pytest.mark.parametrize("media_type", ["application/vnd.kubernetes.protobuf", "application/json", "application/yaml"])
def test_a_secret_that_an_api_server_wrote(media_type):
    server = Server("real").start()
    flags = ["--only-api-server", "--etcd-prefix=/other", f"--storage-media-type={media_type}"]
    with ControlPlane([f"http://{server.address}"], flags) as plane:
        plane.kubectl("create", "secret", "generic", "db", "--from-literal=a=hunter2")
        plane.kubectl("delete", "secret", "db")

    key = "/other/secrets/default/db"
    for source in live(server), snapshots.save(server).path:
        text = draw(source, key)
        revision = int(re.match(rf"`{key}` was deleted at revision (\d+)\.", text)[1])
        assert [len(ask(server, "Range", key=key.encode(), revision=at).kvs) for at in (revision - 1, revision)] == [
            1,
            0,
        ]
        assert {cell for column in cells(text).values() for cell in column.values()} <= {"Secret", "•••", DELETED}


# ---- TLS and login


@pytest.mark.parametrize("kind", ["ours", GO_SERVERS[0]])
def test_tls_and_a_user_who_may_only_read_a_prefix(kind):
    ca = authorities.root()
    server = Server(kind)
    (port,) = free_ports(1)
    url = f"https://127.0.0.1:{port}"
    server.flags = [
        f"--listen-client-urls=http://127.0.0.1:{server.client_port},{url}",
        *authorities.tls_flags(authorities.leaf(ca), [ca]),
    ]
    server.start()
    put(server, "app/color", "blue")
    delete(server, "app/color")
    put(server, "other", "x")
    setup = """
        role add root
        user add root:root
        user grant-role root root
        role add app
        role grant-permission app read app/ --prefix
        user add ann:pass
        user grant-role ann app
        auth enable
    """
    for command in setup.strip().splitlines():
        snapshots.must(program("etcdctl"), live(server), *command.split())

    client = authorities.leaf(ca)
    options = [url, f"--cacert={ca.path}", f"--cert={client.path}", f"--key={client.key_path}"]
    text = draw("app/", *options, "--user=ann:pass")
    assert text.startswith("`app/color` was `blue`, and was deleted at revision 3.") and ":pass" not in text, text
    assert "that this user may read" in refusal("mvcc", *options, "--user=ann:pass")
    assert "add --user" in refusal("mvcc", live(server))
    server.stop()
    assert "--user root get" in draw(server.directory)


# ---- Bad sources


def test_corrupt_files_give_an_error_and_stay_as_they_are(shop):
    intact = pathlib.Path(snapshots.save(shop).path).read_bytes()
    path = pathlib.Path(work_directory(), "bad.db")
    for contents, words in [
        (intact.replace(b"twelve", b"eleven"), "checksum of"),
        (intact[:-100], "truncated"),
        (intact[:5000], "invalid database"),
        (b"", "invalid database"),
    ]:
        path.write_bytes(contents)
        assert words in refusal("mvcc", path) and path.read_bytes() == contents

    # A database has no checksum, but whatever is wrong with it mustn't crash the visualizer.
    shop.stop()
    database = pathlib.Path(shop.directory, "member/snap/db")
    intact, rng = database.read_bytes(), random.Random(1)
    used = [offset for offset, byte in enumerate(intact) if byte]
    for _ in range(40):
        corrupt = bytearray(intact)
        corrupt[rng.choice(used)] = rng.choice([0, 0x7F, 0x80, 0xFF])
        database.write_bytes(corrupt)
        result = subprocess.run([VISUALIZER, "mvcc", shop.directory, "--details"], capture_output=True)
        assert result.returncode in (0, 1), result.stderr

    database.write_bytes(intact)
    shutil.rmtree(pathlib.Path(shop.directory, "member/wal"))
    assert "WAL can't be read in full, and may have later writes" in draw(shop.directory)


def test_the_wrong_kind_of_source_is_told_what_it_is(shop):
    backup = snapshots.save(shop).path
    shop.stop()
    member = pathlib.Path(shop.directory, "member")
    archive = pathlib.Path(work_directory(), "backup.db.gz")
    archive.write_bytes(gzip.compress(pathlib.Path(backup).read_bytes()))

    for words, expected in [
        (["mvcc", shop.log], "is a server's log"),
        (["mvcc", "127.0.0.1:2379"], "no such file"),
        (["mvcc", archive], "Unpack it first"),
        (["mvcc", member / "wal"], "only part of a data directory"),
        (["mvcc", next(member.glob("wal/*.wal"))], "only part of a data directory"),
        (["mvcc", work_directory()], "such as"),
        (["replication", backup], "has no Raft log"),
        (["replication", shop.directory, shop.log], "is a server's log"),
        (["election", shop.directory], "is a data directory"),
        (["timeline", backup], "is a snapshot"),
    ]:
        message = refusal(*words)
        assert expected in message and f"`{words[0]}` needs" in message and "JSON" not in message, message

    assert "one snapshot or data directory at a time" in refusal("mvcc", backup, shop.directory, status=2)
    assert "use `--keys /`" in refusal("mvcc", "/", backup, status=2)
    assert "--terms doesn't apply" in refusal("mvcc", backup, "--terms=2", status=2)
    assert "--user doesn't apply" in refusal("mvcc", backup, "--user=a:b", status=2)
    assert "not both" in refusal("mvcc", backup, "--endpoints=127.0.0.1:1", status=2)
    assert "won't replace it" in refusal("mvcc", backup, "-o", backup, "--format=txt", status=2)
    assert draw(member / "snap/db").startswith("`other/19`")


def test_a_slow_source_shows_progress(shop):
    shop.process.send_signal(signal.SIGSTOP)
    with subprocess.Popen([VISUALIZER, "mvcc", live(shop)], stderr=subprocess.PIPE, text=True) as process:
        assert process.stderr.readline() == f"visualizer: connecting to {shop.address}...\n"
        process.kill()


# ---- Size


@pytest.mark.benchmark
@pytest.mark.prerelease
def test_size_does_not_matter():
    """With ETCD_BENCH=1, the snapshot has a million revisions and 1 GB."""
    directory = directory_on_disk()
    server = Server("ours", f"{directory}/data", ["--quota-backend-bytes=4000000000"]).start()
    put(server, "wanted", "first")
    count = full_or_smoke(1_000_000, 2_000)
    H2load(server, pb.PutRequest(key=b"filler", value=b"x" * 950), count, 8, 100).process.communicate()
    assert delete(server, "wanted") == count + 3
    backup = f"{directory}/large.db"
    snapshots.must(program("etcdctl"), live(server), "--command-timeout=10m", "snapshot", "save", backup)
    server.kill()

    def seconds(*command):
        start = time.monotonic()
        subprocess.run(command, check=True, capture_output=True)
        return time.monotonic() - start

    # The limit on the data segment counts all memory except for files that are mapped read-only.
    command = ["prlimit", "--data=100000000", VISUALIZER, "mvcc", "wanted", backup]
    assert f"was `first`, and was deleted at revision {count + 3}." in flat(subprocess.check_output(command, text=True))
    runs = [(seconds(*command), seconds(program("etcdutl"), "snapshot", "status", backup)) for _ in range(5)]
    drawing, status = (statistics.median(times) for times in zip(*runs))
    print(f"{pathlib.Path(backup).stat().st_size:,} bytes: {drawing:.2f} s, and {status:.2f} s for the status")
    check_limit("time compared with `snapshot status`", drawing / status, most=2)
