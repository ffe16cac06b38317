"""test_explain_servers.py: runs `visualizer explain` on our own endpoints, data directories, snapshots and logs."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile

import grpc
from explanations import HEALTHY, RISKY, UNKNOWN, explain, harm, says

from harness.api import METHODS, pb
from harness.faults.injection import begin
from harness.members import PATIENCE, Cluster, retry, wait_for
from harness.servers import Server, certificates, work_directory
from harness.storage.snapshots import must, refusal, save


def test_two_empty_members_are_never_preferred_to_the_last_copy():
    """Two members lose their directories and form a new majority. No source may turn that against the third one."""
    cluster = Cluster(["ours"] * 3).start()
    survivor, *others = cluster.members
    for number in range(20):
        cluster.ask("Put", pb.PutRequest(key=b"old%d" % number, value=b"1"))
    retry(lambda: survivor.ask("Range", pb.RangeRequest(key=b"old0")), "the first member has all keys")

    # Wipe two members and let them start over without the survivor.
    for member in cluster.members:
        member.stop()
    for member in others:
        shutil.rmtree(f"{member.directory}/member")
        member.spawn()
    for member in others:
        member.wait_until_ready()
    cluster.ask("Put", pb.PutRequest(key=b"new", value=b"1"))
    for member in others:
        retry(lambda member=member: member.ask("Range", pb.RangeRequest(key=b"new")), "both have the new key")

    # Try each kind of evidence: live endpoints, logs and data directories.
    endpoints = "--endpoints=" + ",".join(member.address for member in others)
    texts = [explain(survivor.directory, endpoints)]
    for member in others:
        member.stop()
    logs = [member.log for member in cluster.members]
    directories = [member.directory for member in cluster.members]
    for text in texts + [explain(*logs), explain(*directories), explain(*logs, *directories)]:
        says(text, f"Only {survivor.name} has data ... cp -a {survivor.directory}", "two empty members")
        assert not harm(text) and "Not at fault" not in text, text


def test_a_higher_current_term_is_not_mistaken_for_newer_data():
    """Without pre-vote, an isolated member's term keeps rising while its log falls behind."""
    cluster = Cluster(["ours"] * 4, ["--enable-fault-injection", "--pre-vote=false"]).start()
    leader = cluster.leader()
    stale, *lost = cluster.followers()
    begin(stale, "cut")
    leader.ask("Put", pb.PutRequest(key=b"new", value=b"1"))
    term = leader.ask("Status").raftTerm
    wait_for(lambda: stale.ask("Status").raftTerm > term + 1, "the isolated member has campaigned twice")
    for member in lost:
        member.stop()
    wait_for(lambda: leader.ask("Status").leader == 0, "the leader has stepped down")

    text = explain(*[member.log for member in lost], f"--endpoints={leader.address},{stale.address}", "--width", "500")
    assert "has lost quorum" in text and f"{stale.name} has the newest data" not in text, text
    assert not harm(text), text


def test_a_refused_directory_is_reported_in_the_words_of_the_server_and_never_replaced():
    server = Server("ours", flags=["--snapshot-count=10"]).start()
    with server.direct_channel() as channel:
        for number in range(40):
            channel.unary_unary(METHODS["Put"].path)(
                pb.PutRequest(key=b"k%d" % number, value=b"v" * 100).SerializeToString(), timeout=60
            )
    server.stop()
    says(explain(server.directory), UNKNOWN, "an intact directory")

    def overwrite(path, offset, data):
        with open(path, "r+b") as file:
            file.seek(offset)
            file.write(data)

    # Each fault is a function of the WAL segment and the database file, with the expected headline. Byte 3001 is
    # partway through the puts, and 8192 bytes cover both meta pages.
    faults = {
        "no log": (lambda log, _: shutil.rmtree(log.parent), "missing or incomplete"),
        "no file of the log": (lambda log, _: (log.unlink(), (log.parent / "notes").touch()), "missing or incomplete"),
        "a torn log": (lambda log, _: os.truncate(log, 3001), "missing or incomplete"),
        "a changed byte": (
            lambda log, _: overwrite(log, log.read_bytes()[:9000].index(b"v" * 100), b"w"),
            "write-ahead log is corrupt",
        ),
        "no database": (lambda _, database: database.unlink(), "missing or older than its WAL"),
        "a damaged database": (lambda _, database: overwrite(database, 0, b"x" * 8192), "database is corrupt"),
    }
    for name, (fault, cause) in faults.items():
        broken = Server("ours")
        subprocess.run(["cp", "-a", f"{server.directory}/member", broken.directory], check=True)
        fault(
            next(pathlib.Path(broken.directory).glob("member/wal/*.wal")),
            pathlib.Path(broken.directory, "member/snap/db"),
        )

        # Explain the directory alone. The first piece of evidence must be the error that a server really exits with.
        text = explain(broken.directory, "--width", "500")
        assert re.search(cause.replace(" ... ", ".*"), text.splitlines()[0]) and not harm(text), f"{name}:\n{text}"
        assert broken.spawn().process.wait(120) != 0, f"the server starts with {name}"
        reason = re.search(r"^  \[1\] .*\n +(.*)", text, re.M)[1]
        assert reason.partition(" ... ")[0] in broken.tail(), (
            f"{name}: `{reason}` is not the server's reason:\n{broken.tail()}"
        )

        # Then explain that server's log, and finally everything together.
        text = explain(broken.log, "--width", "500")
        assert re.search(cause.replace(" ... ", ".*"), text.splitlines()[0]) and not RISKY.search(text), (
            f"the log after {name}:\n{text}"
        )
        text = explain(broken.directory, broken.log, server.log)
        assert UNKNOWN not in text and not harm(text), text


def test_a_restored_member_without_its_database_is_refused_as_by_a_start():
    """Its log is complete from the first entry on, but the keys were never in it."""
    source = Server("ours").start()
    restored = Server("ours")
    source.stop()
    must(
        "ours",
        "snapshot",
        "restore",
        f"{source.directory}/member/snap/db",
        "--skip-hash-check",
        f"--data-dir={restored.directory}",
    )
    shutil.rmtree(f"{restored.directory}/member/snap")
    renamed = shutil.copytree(f"{restored.directory}/member", f"{work_directory()}/copy")
    reason = "was restored from a snapshot, but its database is missing"
    for directory in (restored.directory, renamed):
        says(explain(directory), f"missing or older than its WAL ... {reason}", directory)
    assert reason in refusal(restored)


def test_an_endpoint_that_refuses_the_client_is_not_called_down():
    """A member that rejects this client isn't down, and two healthy clusters aren't a single broken one."""
    directory = certificates()

    def read(name):
        return pathlib.Path(directory, name).read_bytes()

    secure = Cluster(
        ["ours"],
        peer_scheme="http",
        credentials=grpc.ssl_channel_credentials(read("ca.pem"), read("alice.key"), read("alice.pem")),
        flags=[
            f"--cert-file={directory}/server.pem",
            f"--key-file={directory}/server.key",
            f"--trusted-ca-file={directory}/ca.pem",
            "--client-cert-auth",
        ],
    ).start()
    plain = [Cluster(["ours"]).start() for _ in range(2)]

    # TLS failures.
    endpoint = f"--endpoints=https://{secure.members[0].address}"
    authority = {"ETCDCTL_CACERT": f"{directory}/ca.pem"}
    all_certificates = {**authority, "ETCDCTL_CERT": f"{directory}/alice.pem", "ETCDCTL_KEY": f"{directory}/alice.key"}
    says(explain(endpoint), "authority that the other side does not trust", "no authority")
    says(explain(endpoint, variables=authority), "did not present a certificate", "no certificate")
    says(explain(endpoint, variables=all_certificates), HEALTHY, "all certificates")
    says(explain(endpoint.replace("https", "http")), "does not speak its protocol", "no TLS")

    # Endpoints from two unrelated clusters.
    member = plain[0].leader()
    member.ask("Put", pb.PutRequest(key=b"a", value=b"1"))
    text = explain(f"--endpoints={member.address},{plain[1].members[0].address}")
    says(text, "2 different clusters", "unrelated clusters")
    assert not harm(text), text

    # Authentication failures.
    member.ask("UserAdd", pb.AuthUserAddRequest(name="root", password="right"), timeout=60)
    member.ask("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root"))
    member.ask("AuthEnable", pb.AuthEnableRequest())
    endpoint = f"--endpoints={member.address}"
    says(explain(endpoint, variables={"ETCDCTL_USER": "root:wrong"}), "password is wrong", "a wrong password")
    says(explain(endpoint, variables={"ETCDCTL_USER": "root:right"}), HEALTHY, "the right password")
    member.kill()
    says(explain(endpoint), "is not responding", "a member that is down")


def test_a_live_cluster_its_snapshots_and_the_history_of_a_key_are_explained():
    directory = tempfile.mkdtemp(dir=work_directory())
    cluster = Cluster(["ours"] * 3, flags=[f"--trace-dir={directory}/traces"]).start()
    leader = cluster.leader()

    def save(name):
        with leader.channel() as channel:
            replies = channel.unary_stream(METHODS["Snapshot"].path)(b"")
            pathlib.Path(directory, name).write_bytes(
                b"".join(pb.SnapshotResponse.FromString(reply).blob for reply in replies)
            )
        return f"{directory}/{name}"

    # Given snapshots from before and after some changes, `explain` names the command that compares them.
    lease = retry(lambda: leader.ask("LeaseGrant", pb.LeaseGrantRequest(TTL=600)), "a lease").ID
    for key in (b"color", b"shape", b"size"):
        leader.ask("Put", pb.PutRequest(key=key, value=b"SECRET"))
    old = save("old.db")
    leader.ask("DeleteRange", pb.DeleteRangeRequest(key=b"c", range_end=b"d"))
    leader.ask("Put", pb.PutRequest(key=b"color", value=b"SECRET 2", lease=lease))
    leader.ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=lease))
    leader.ask("Put", pb.PutRequest(key=b"size", value=b"SECRET 3"))
    leader.ask("Put", pb.PutRequest(key=b"weight", value=b"SECRET"))
    new = save("new.db")
    says(explain(old, new), "Cannot tell ... etcdutl snapshot diff", "two snapshots")

    # Query the live cluster, without and with an alarm.
    endpoints = "--endpoints=" + ",".join(member.address for member in cluster.members)
    says(explain(endpoints), f"{HEALTHY} ... m1-ours, m2-ours and m3-ours", "a live cluster")
    leader.ask("Alarm", pb.AlarmRequest(action="ACTIVATE", alarm="NOSPACE", memberID=cluster.identity(leader)))
    says(explain(endpoints), "Space exceeded ... /metrics", "an alarm")
    leader.ask("Alarm", pb.AlarmRequest(action="DEACTIVATE", alarm="NOSPACE", memberID=cluster.identity(leader)))

    # Reconstruct a key's history from a stopped member, without revealing its values.
    others = cluster.followers()
    leader_id = cluster.identity(leader)
    leader.stop()
    history = explain(leader.directory, f"{directory}/traces", "--key", "color")
    says(
        history,
        f'THE KEY color ... 2: created at ... through {leader.name} ... 5: deleted ... delete "c" to "d" ... '
        f"6: created ... with lease {lease:x} ... 7: deleted ... revoke lease {lease:x}",
        "a key",
    )
    assert "SECRET" not in history, history

    # Overwrite both meta pages (4096 bytes each). Replacing the member is only safe advice if a healthy quorum is
    # visible.
    cluster.leader()
    with open(f"{leader.directory}/member/snap/db", "r+b") as database:
        database.write(b"x" * 8192)
    text = explain(leader.directory, "--endpoints=" + ",".join(member.address for member in others))
    says(
        text,
        f"{leader.name}'s database is corrupt ... snapshot save ... member remove {leader_id:x}",
        "a healthy majority",
    )
    assert not harm(explain(leader.directory, f"--endpoints={others[0].address}")), "one healthy member is no majority"

    # Lose quorum.
    others[0].kill()
    wait_for(lambda: others[1].ask("Status").leader == 0, "the last member has no leader")
    text = explain(endpoints)
    assert f"{others[1].name} cannot reach a quorum" in text.splitlines()[0] and not harm(text), text


def test_a_refusal_to_start_is_recognized_in_the_servers_log():
    def check(member, cause):
        pathlib.Path(member.log).write_text("")
        refusal(member)
        text = explain(member.log)
        says(text, cause, member.tail(1))
        assert not harm(text), text

    cluster = Cluster(["ours"] * 2, ["--strict-reconfig-check=false", "--max-learners=2"]).start()
    removed = cluster.leader()
    (member,) = cluster.followers()
    removed.ask("MemberRemove", pb.MemberRemoveRequest(ID=cluster.identity(removed)), PATIENCE)
    removed.process.wait(PATIENCE)
    cluster.members.remove(removed)
    for port in 1, 2:
        request = pb.MemberAddRequest(peerURLs=[f"http://127.0.0.1:{port}"], isLearner=True)
        cluster.ask("MemberAdd", request, "etcdserver: Peer URLs already exists")
    backup = save(member)
    member.stop()

    member.flags = ["--max-learners=1"]
    check(member, "allows fewer learners than the cluster has")

    garbage = pathlib.Path(work_directory(), "garbage.crl")
    garbage.write_text("garbage")
    files = certificates()
    member.flags = [f"--cert-file={files}/server.pem", f"--key-file={files}/server.key", f"--client-crl-file={garbage}"]
    member.flags += ["--listen-client-urls=https://127.0.0.1:0"]
    check(member, "certificate or key file is missing or unusable")

    # The restore writes its WAL into the data directory, while the member keeps using the old one.
    old_wal = shutil.move(f"{member.directory}/member/wal", f"{work_directory()}/wal")
    shutil.rmtree(member.directory)
    identity = [f"--name={member.name}", f"--initial-advertise-peer-urls={member.peer_url}", member.initial[0]]
    must("ours", "snapshot", "restore", backup.path, f"--data-dir={member.directory}", *identity)
    member.flags = [f"--wal-dir={old_wal}"]
    check(member, "--wal-dir points to another WAL")

    removed.flags = ["--force-new-cluster"]
    check(removed, "A new cluster cannot be forced from")
