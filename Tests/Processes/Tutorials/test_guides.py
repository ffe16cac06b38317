"""test_guides.py: runs each command in the troubleshooting, FAQ, production and tuning guides in the situation it's
meant for, and tries their security claims.

The guides also apply to Go etcd, so the pre-release check repeats the tests with its server and tools.
"""

import ast
import contextlib
import json
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import grpc
import pytest
import yaml
from guides import GUIDES, Reader, all_commands, commands_in, find_command
from tutorials import TUTORIALS

from harness.api import pb
from harness.clients.shell import LONG_TIMEOUTS
from harness.members import Cluster, wait_for
from harness.servers import PROGRAMS, Proxy, Server, at_end, certificates, free_ports

pytestmark = pytest.mark.programs


@pytest.fixture(params=["ours", pytest.param("real", marks=[pytest.mark.etcd, pytest.mark.prerelease])])
def reader(request):
    return Reader(request.param)


@pytest.fixture(scope="module")
def certificate_directory():
    return certificates()


@pytest.fixture
def pki(reader, certificate_directory):
    """Copies the test certificates into the reader's directory, and returns its path."""
    return shutil.copytree(certificate_directory, reader.directory, dirs_exist_ok=True)


def tls_flags(pki):
    return [f"--cert-file={pki}/server.pem", f"--key-file={pki}/server.key", f"--trusted-ca-file={pki}/ca.pem"]


def credentials(pki):
    return grpc.ssl_channel_credentials(*((pki / name).read_bytes() for name in ("ca.pem", "alice.key", "alice.pem")))


def accepts(reader, server, name):
    """Whether a TLS server answers a client with this certificate, or without one if `name` is None."""
    identity = f"--cert {name}.pem --key {name}.key" if name else ""
    return reader.run(f"curl --cacert ca.pem {identity} https://{server.address}/version").status == 0


def column(table, title):
    """The values in one column of a table that etcdctl printed."""
    titles, *rows = ([cell.strip() for cell in line.split("|")] for line in table.splitlines() if line.startswith("|"))
    return [row[titles.index(title)] for row in rows]


def in_background(reader, command):
    process = subprocess.Popen(shlex.split(command), env=reader.environment, stdout=subprocess.PIPE, text=True)
    at_end(process.wait)
    at_end(process.kill)
    return process


def value(member, key):
    """The key's value, or None if it doesn't exist."""
    pairs = wait_for(lambda: member.ask("Range", pb.RangeRequest(key=key.encode())), "a read").kvs
    return pairs[0].value.decode() if pairs else None


def status(member):
    return wait_for(member.status, "the member's status")


# ---- Coverage


def test_every_command_in_the_guides_has_a_test():
    tested = {
        find_command(*map(ast.literal_eval, node.args[:2]))
        for node in ast.walk(ast.parse(Path(__file__).read_text()))
        if isinstance(node, ast.Call) and ast.unparse(node.func) in ("reader.follow", "reader.copy")
    }
    assert all_commands() - tested == set(), "run these commands with reader.follow, and check their results"


@pytest.mark.parametrize(
    "text",
    [
        "With `etcdctl`, run `etcdctl\ndefrag`.",
        "| Fix | `sudo etcdutl defrag` |",
        "```sh\n# A comment\necho | curl host\n```",
        "1. Run:\n   ```sh\n   curl host\n   ```",
        "    curl \\\n        host",
    ],
)
def test_a_command_is_found_in_any_markup(text):
    assert [command.heading for command in commands_in(f"# Title\n\n{text}\n")] == ["Title"]


@pytest.mark.etcd
def test_flags_and_metrics_that_go_etcd_lacks_are_marked():
    shell = Reader("real")
    member = shell.start_member()
    known = shell.output(f"curl -s {member.address}/metrics")
    known += "".join(shell.run(f"{PROGRAMS['real']} --help; {PROGRAMS['real']} grpc-proxy start --help")[:2])
    # A single member doesn't report the first, and the second is a Kubernetes flag.
    known += " etcd_network_peer_round_trip_time_seconds --etcd-servers-overrides"
    unmarked = [
        name
        for paragraph_or_row in re.split(r"\n[\n|]", GUIDES["production"] + GUIDES["tuning"])
        for name in re.findall(r"`(--[\w-]+|etcd_\w+)", paragraph_or_row)
        if name not in known and not re.search(r"(?i)this\s+server", paragraph_or_row)
    ]
    assert unmarked == []


# ---- Troubleshooting


def test_the_health_checks_with_all_members_then_a_majority_then_no_quorum(reader, pki):
    flags = [*tls_flags(pki), "--election-timeout=1000"]
    cluster = reader.start_cluster(3, *flags, credentials=credentials(pki), peer_scheme="http")
    reader.output("cp ca.pem ca.crt; cp alice.pem client.crt; cp alice.key client.key")
    addresses = {f"10.0.0.{host}:2379": member.address for host, member in enumerate(cluster.members, 11)}
    reader.functions += reader.copy("health first", "export ETCDCTL_ENDPOINTS", addresses) + "\n"
    reader.functions += reader.copy("health first", "CACERT") + "\n"

    def wait_until_printed(command, text, times):
        """Retries, because a busy machine can cause an election at any time."""

        def attempt():
            printed = "".join(reader.run(command)[:2])
            return printed.count(text) == times and printed

        return wait_for(attempt, f"{command} to print {text!r} {times} times")

    show_status = reader.copy("health first", "endpoint status")
    assert sorted(column(wait_until_printed(show_status, "true", 1), "IS LEADER")) == ["false", "false", "true"]
    wait_until_printed(reader.copy("health first", "endpoint health"), "is healthy", 3)
    members = wait_until_printed(reader.copy("health first", "member list"), " started", 3)
    assert set(column(members, "PEER ADDRS")) == {member.peer_url for member in cluster.members}

    # etcdctl may wait for a dead member until it times out.
    reader.environment["ETCDCTL_COMMAND_TIMEOUT"] = "5s"
    cluster.followers()[0].kill()
    assert "unhealthy cluster" in wait_until_printed(reader.copy("No leader", "endpoint health"), "is healthy", 2)

    # Everything in the page's first block has to work without a quorum.
    cluster.leader().kill()
    (survivor,) = cluster.running
    wait_for(lambda: status(survivor).leader == 0, "the survivor to notice")
    for command in re.findall(r"(?m)^etcdctl .*", GUIDES["troubleshooting"].split("```")[1]):
        wait_for(lambda: survivor.address in reader.run(command).output, f"an answer to {command}")
    assert column(wait_until_printed(show_status, "no leader", 1), "ERRORS") == ["etcdserver: no leader"]
    wait_until_printed(reader.copy("etcdctl hangs", "endpoint status"), "no leader", 1)

    # The remaining commands only contact the survivor.
    reader.environment |= LONG_TIMEOUTS
    reader.follow("health first", "snapshot save", {"10.0.0.11:2379": survivor.address})

    # The page sends readers on to the error messages, whose status commands must work too.
    reader.functions += f"export ETCDCTL_ENDPOINTS=https://{survivor.address}\n"
    error_messages = (TUTORIALS / "reference/error-messages.md").read_text()
    for command in set(re.findall(r"etcdctl [^;|`\n]*endpoint status[^;|`\n]*", error_messages)):
        assert survivor.address in reader.output(command.replace("--endpoints=EVERY-MEMBER", ""))


def test_a_full_database_has_a_leader_but_rejects_puts_until_it_is_defragmented(reader):
    metrics = f"127.0.0.1:{free_ports(1)[0]}"
    member = reader.start_member("--quota-backend-bytes=2000000", f"--listen-metrics-urls=http://{metrics}")
    health = reader.copy("Health checks", "curl", {"127.0.0.1:2381": metrics})
    wait_for(lambda: "space exceeded" in reader.run("printf %400000s | etcdctl put key").errors, "a full database")
    wait_for(lambda: status(member).errors and status(member).dbSize > 1_000_000, "the alarm")

    assert "NOSPACE" in "".join(column(reader.follow("health first", "endpoint status"), "ERRORS"))
    assert column(reader.follow("database is full", "endpoint status"), "DB SIZE")[0].endswith("MB")
    assert "\netcd_server_has_leader 1\n" in reader.output(f"curl -s {metrics}/metrics")
    reader.output(f"curl -f {metrics}/livez; curl -f {metrics}/readyz")
    assert json.loads(reader.output(health)) == {"health": "false", "reason": "ALARM NOSPACE"}

    assert reader.output("etcdctl del key") == "1"
    reader.output(f"etcdctl compact --physical {status(member).header.revision}")
    reader.follow("Compaction and defragmentation", "defrag")
    assert status(member).dbSize < 1_000_000
    reader.output("etcdctl alarm disarm; etcdctl put key value")
    assert json.loads(reader.output(health))["health"] == "true"


def test_members_that_were_bootstrapped_separately_have_different_cluster_ids(reader):
    reader.connect(reader.start_member(), reader.start_member())
    replies = json.loads(reader.follow("cluster ID mismatch", "endpoint status"))
    assert len({reply["Status"]["header"]["cluster_id"] for reply in replies}) == 2


def test_a_member_that_has_not_joined_yet_does_not_cost_the_quorum(reader):
    cluster = reader.start_cluster(1)
    new = cluster.create(reader.kind)
    reader.follow("won't join", "member add", NAME=new.name, URL=new.peer_url)
    assert f"unstarted, , {new.peer_url}" in reader.follow("won't join", "member list")
    reader.output("etcdctl put key value")

    cluster.introduce(new, [*cluster.members, new], "existing")
    new.spawn()
    wait_for(lambda: f" started, {new.name}" in reader.follow("won't join", "member list"), "the member to join")


@pytest.mark.prerelease
def test_hashes_reveal_a_corrupt_member(reader):
    cluster = reader.start_cluster(3, "--election-timeout=1000")
    revision = cluster.ask("Put", pb.PutRequest(key=b"key", value=b"original")).header.revision
    cluster.ask("Put", pb.PutRequest(key=b"later"))
    assert [value(member, "key") for member in cluster.members] == ["original"] * 3
    corrupt = cluster.followers()[0]
    corrupt.stop()
    corrupt.edit_database(b"original", b"modified")
    corrupt.start()

    lines = reader.follow("Corrupt database", "hashkv", N=revision).splitlines()
    hashes = dict(line.split(", ")[:2] for line in lines)
    assert hashes.pop(corrupt.address) not in hashes.values()
    assert len(hashes) == 2 and len(set(hashes.values())) == 1


def test_curl_works_on_a_server_without_the_v2_api(reader):
    member = reader.start_member()
    assert re.search("404 page not found|The v2 API is not enabled", reader.output(f"curl -s {member.address}/v2/keys"))
    assert '"etcdserver":"3.' in reader.follow("404 page", "curl", ENDPOINT=member.address)
    reader.follow("REST API", "kv/put", {"localhost:2379": member.address})
    assert value(member, "foo") == "bar"
    assert reader.follow("REST API", "kv/range", {"localhost:2379": member.address}) == "bar"


# ---- Running a cluster


@pytest.mark.prerelease
def test_moving_the_leader_defragmenting_one_member_and_scaling_down(reader):
    # The strict check would only make us wait five seconds before removing a member.
    cluster = reader.start_cluster(3, "--strict-reconfig-check=false")
    old_leader = cluster.leader()
    kept, deleted = cluster.followers()
    ids = {member: f"{cluster.identity(member):x}" for member in cluster.members}
    reader.follow("find the leader", "move-leader", MEMBER_ID=ids[kept])
    assert cluster.leader() is kept
    reader.connect(kept)
    reader.output("etcdctl put key value")
    table = reader.follow("find the leader", "endpoint status")
    assert dict(zip(column(table, "ID"), column(table, "IS LEADER"))) == {
        ids[member]: str(member is kept).lower() for member in cluster.members
    }

    reader.output("printf %1000000s | etcdctl put key")
    wait_for(lambda: all(status(member).dbSize > 1_000_000 for member in cluster.members), "the databases to grow")
    reader.output("etcdctl put key value")
    reader.output(f"etcdctl compact --physical {status(kept).header.revision}")
    reader.follow("DB size different", "defrag")
    assert status(kept).dbSize < 1_000_000
    # Our database can also shrink on its own, so only the logs show that the others were left alone.
    assert [member for member in cluster.members if "finished defragmenting" in member.tail(1000)] == [kept]

    deleted.kill()
    assert f"{ids[deleted]}, started, {deleted.name}" in reader.follow("deleted control plane", "member list")
    reader.follow("deleted control plane", "member remove", ID=ids[deleted])
    reader.follow("scale a cluster", "member remove", ID=ids[old_leader])
    old_leader.kill()
    assert len(reader.output("etcdctl member list").splitlines()) == 1


def test_one_prefix_is_recovered_from_a_backup_without_touching_other_keys(reader):
    live = reader.start_member("--backend-batch-interval=10ms")
    reader.output("etcdctl put /app/a plaintext; etcdctl put /app/b 2; etcdctl put /other old")
    wait_for(lambda: b"/other" in Path(live.directory, "member/snap/db").read_bytes(), "the unencrypted key on disk")
    reader.follow("back up every member", "snapshot save")
    assert b"plaintext" in (reader.directory / "backup.db").read_bytes()
    reader.output("etcdctl del /app/ --prefix; etcdctl put /other new")

    reader.follow("only some keys", "snapshot restore")
    reader.connect(Server(reader.kind, str(reader.directory / "scratch"), live.cluster.flags).start())
    reader.follow("keys as JSON", "etcdctl get")
    assert reader.output("jq '.kvs | length' keys.json") == "3"
    reader.follow("keys as JSON", "etcdctl get", {'""': "/app/"})
    reader.follow("keys as JSON", "curl", {"localhost:2379": live.address})
    assert [value(live, key) for key in ("/app/a", "/app/b", "/other")] == ["plaintext", "2", "new"]


def test_a_mirror_overwrites_and_deletes_keys_under_its_prefix(reader):
    destination = reader.start_member()
    reader.output("etcdctl put /app/a old")
    reader.start_member()
    reader.output("etcdctl put /app/a new; etcdctl put /other 1")
    in_background(reader, reader.copy("another cluster", "make-mirror", {"DESTINATION:2379": destination.address}))
    wait_for(lambda: value(destination, "/app/a") == "new", "the copy")
    reader.output("etcdctl del /app/a")
    wait_for(lambda: value(destination, "/app/a") is None, "the deletion")
    assert value(destination, "/other") is None


@pytest.mark.prerelease
def test_a_wildcard_address_lets_anyone_in_on_other_addresses(reader):
    (member,) = Cluster([reader.kind]).members
    member.flags = [f"--listen-client-urls=http://0.0.0.0:{member.port}"]
    member.start()
    address = f"127.0.0.2:{member.port}"
    assert "is healthy" in reader.follow("remote access", "endpoint health", {"HOST:2379": address})
    assert reader.output(f"etcdctl --endpoints={address} put key value") == "OK"


# ---- Keys, leases and locks


def test_reading_the_newest_key_and_a_deleted_one(reader):
    reader.start_member()
    reader.output("for job in a d b c; do etcdctl put /jobs/$job $job; done")
    assert reader.follow("what order", "get") == "/jobs/c\nc"
    reader.output("etcdctl del /jobs/a")
    assert reader.follow("old value", "get", KEY="/jobs/a", N=2) == "/jobs/a\na"
    reader.output("etcdctl compact 6")
    assert "compacted" in reader.follow("old value", "get", KEY="/jobs/a", N=2, fails=True)


def test_inspecting_refreshing_and_replacing_a_lease(reader):
    member = reader.start_member()
    first, second = (reader.output(f"etcdctl lease grant {ttl}").split()[1] for ttl in (600, 900))
    reader.output(f"etcdctl put key value --lease={first}")
    decimal = re.search(r'"Lease" : (\d+)', reader.follow("remaining TTL", "get", KEY="key"))[1]
    assert re.search(r"TTL\(600s\).*\[key\]", reader.follow("remaining TTL", "timetolive", ID=decimal))
    assert "TTL(600)" in reader.follow("refresh, change", "keep-alive", ID=first)

    reader.follow("refresh, change", "put", KEY="key", NEW_ID=second)
    assert value(member, "key") == "value"
    assert "[key]" in reader.follow("Keys disappear", "timetolive", ID=second)
    reader.output(f"etcdctl lease revoke {second}")
    assert value(member, "key") is None
    assert "already expired" in reader.follow("Keys disappear", "timetolive", ID=second)


def test_the_holder_of_a_contended_lock_is_found_and_evicted(reader):
    member = reader.start_member()
    # A long TTL ensures that only the revocation can release the lock.
    holder = in_background(reader, reader.copy("lock released", "etcdctl lock", NAME="job") + " --ttl=600")
    held = holder.stdout.readline().strip()

    # The waiters have lower lease IDs, so their keys sort before the holder's.
    waiters = []
    for lease in (0x1000000, 0x10000000, 0x100000000):
        member.ask("LeaseGrant", pb.LeaseGrantRequest(ID=lease, TTL=600), timeout=60)
        request = json.dumps({"name": "am9i", "lease": lease})  # "job" in base64
        waiters.append(in_background(reader, f"curl -s {member.address}/v3/lock/lock -d '{request}'"))
        wait_for(lambda: value(member, f"job/{lease:x}") is not None, "the waiter to queue up")
    holder.kill()

    assert reader.follow("lock released", "get", NAME="job") == held
    reader.follow("lock released", "lease revoke", ID=held.removeprefix("job/"))
    assert "key" in json.loads(waiters[0].communicate(timeout=60)[0])
    assert reader.follow("lock released", "get", NAME="job") == "job/1000000"


# ---- Security


def test_permissions_and_passwords(reader):
    reader.start_member("--bcrypt-cost=4")
    reader.output(
        """etcdctl put /app/a 1; etcdctl user add root:secret; etcdctl user add alice:old; etcdctl role add app
        etcdctl role grant-permission app read /app/; etcdctl user grant-role alice app; etcdctl auth enable"""
    )
    assert "user name is empty" in reader.output("etcdctl get /app/a", fails=True)
    as_root = "ETCDCTL_USER=root:secret "
    as_alice = "ETCDCTL_USER=alice:old "

    # The role covers one key rather than the prefix.
    assert "permission denied" in reader.output(as_alice + "etcdctl get /app/ --prefix", fails=True)
    details = reader.output(as_root + reader.copy("Authentication fails", "user get", USER="alice"))
    assert "KV Read:\n\t/app/\n" in details

    reader.output(as_root + reader.copy("read-only user", "grant-permission", ROLE="app"))
    assert reader.output(as_alice + "etcdctl get '' --prefix") == "/app/a\n1"
    for forbidden in ("etcdctl put /app/a 2", "etcdctl user passwd alice --interactive=false <<< new"):
        assert "permission denied" in reader.output(as_alice + forbidden, fails=True)

    change_password = reader.copy("user's password", "passwd", NAME="alice")
    reader.output(f"ETCDCTL_PASSWORD=secret {change_password} --interactive=false <<< new")
    reader.output("etcdctl --user=alice:new get /app/a")
    assert "authentication failed" in reader.output(as_alice + "etcdctl get /app/a", fails=True)


@pytest.mark.prerelease
def test_a_ca_bundle_admits_only_valid_certificates_but_does_not_protect_the_metrics_port(reader, pki):
    reader.output(
        """issue() {
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$1 -keyout $1.key \
                -CA $2.pem -CAkey $2.key -addext basicConstraints=CA:$3 -out $1.pem
        }
        issue intermediate ca true; issue leaf intermediate false; cat other-ca.pem >> ca.pem"""
    )
    metrics = f"http://127.0.0.1:{free_ports(1)[0]}"
    member = reader.start_member(
        *tls_flags(pki), f"--listen-metrics-urls={metrics}", credentials=credentials(pki), peer_scheme="http"
    )
    clients = ("alice", "stranger", "leaf", None)
    assert [name for name in clients if accepts(reader, member, name)] == ["alice", "stranger"]
    reader.output("cat intermediate.pem >> leaf.pem")
    assert accepts(reader, member, "leaf")

    wait_for(lambda: not accepts(reader, member, "expired"), "the certificate to expire")
    details = reader.follow("TLS handshake", "openssl", FILE="expired.pem")
    assert all(field in details for field in ("notAfter=", "issuer=", "DNS:alice.example"))

    assert "etcd_server_has_leader" in reader.output(f"curl -s {metrics}/metrics")
    assert "404" in reader.output(f"curl -fsS {metrics}/v3/kv/range -d '{{}}'", fails=True)


@pytest.mark.parametrize("source", ["flags", "file"])
@pytest.mark.prerelease
def test_revocation_lists_and_cipher_suites_work_as_flags_but_can_be_ignored_in_a_file(reader, pki, source):
    reader.follow("revoke a client", "openssl", {"crl.pem": "revoked.crl"})
    suite = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
    (member,) = Cluster([reader.kind], credentials=credentials(pki), peer_scheme="http").members
    if source == "flags":
        member.flags = [*tls_flags(pki), f"--client-crl-file={pki}/crl.der", f"--cipher-suites={suite}"]
    else:
        configuration = dict(flag[2:].split("=", 1) for flag in member.command()[1:])
        security = dict(flag[2:].split("=", 1) for flag in tls_flags(pki)) | {"cipher-suites": [suite]}
        configuration |= {"client-crl-file": f"{pki}/crl.der", "client-transport-security": security}
        (pki / "etcd.yml").write_text(yaml.safe_dump(configuration))
        member.flags = [f"--config-file={pki}/etcd.yml"]
    member.start()

    def handshake(options):
        return reader.run(f"openssl s_client -connect {member.address} -cert alice.pem -key alice.key {options}")

    is_ignored = (reader.kind, source) == ("real", "file")
    assert accepts(reader, member, "alice")
    assert accepts(reader, member, "revoked") == is_ignored
    assert handshake("-tls1_2 -cipher ECDHE-ECDSA-AES128-GCM-SHA256").status == 0
    assert (handshake("-tls1_2 -cipher ECDHE-ECDSA-AES256-GCM-SHA384").status == 0) == (source == "file")
    assert "alert protocol version" in handshake("-tls1_1 -cipher DEFAULT@SECLEVEL=0").errors


@pytest.mark.prerelease
def test_only_go_etcd_admits_a_revoked_grpc_client_when_http_has_its_own_port(reader, pki):
    flags = [f"--client-crl-file={pki}/revoked.der", f"--listen-client-http-urls=https://127.0.0.1:{free_ports(1)[0]}"]
    member = reader.start_member(*tls_flags(pki), *flags, credentials=credentials(pki), peer_scheme="http")
    reader.output("cp revoked.pem alice.pem; cp revoked.key alice.key")
    member.cluster.credentials = credentials(pki)
    with pytest.raises(grpc.RpcError) if reader.kind == "ours" else contextlib.nullcontext():
        member.ask("Status", timeout=60)


@pytest.mark.prerelease
def test_an_encrypted_key_and_a_pfx_file_work_once_they_are_converted(reader, pki):
    reader.output(
        """openssl pkcs12 -export -in server.pem -inkey server.key -out server.pfx -passout pass:secret
        openssl pkey -in server.key -aes128 -out encrypted.key -passout pass:secret; cp encrypted.key server.key"""
    )
    (member,) = Cluster([reader.kind], tls_flags(pki), credentials=credentials(pki), peer_scheme="http").members
    assert member.spawn().process.wait(60) != 0
    assert "key" in member.tail()

    reader.output(reader.copy("PFX", "openssl pkey") + " -passin pass:secret")
    assert accepts(reader, member.start(), "alice")
    member.kill()
    reader.output("rm server.pem server.key; " + reader.copy("PFX", "openssl pkcs12") + " -passin pass:secret")
    member.flags = [f"--key-file={pki}/server.pem"]
    assert accepts(reader, member.start(), "alice")


@pytest.mark.prerelease
def test_an_expired_auto_tls_certificate_is_only_renewed_once_it_is_deleted(reader, pki):
    member = reader.start_member("--peer-auto-tls", peer_scheme="https")
    fixtures = Path(member.directory, "fixtures")

    def is_valid_in(days):
        return reader.run(f"openssl x509 -in {fixtures}/peer/cert.pem -checkend {days * 86400}").status == 0

    assert is_valid_in(364) and not is_valid_in(367)
    reader.output("etcdctl put key value")
    member.stop()
    reader.output(f"cp expired.pem {fixtures}/peer/cert.pem; cp expired.key {fixtures}/peer/key.pem")
    member.start().stop()
    assert not is_valid_in(1)

    shutil.rmtree(fixtures)
    member.flags = ["--self-signed-cert-validity=2"]
    assert value(member.start(), "key") == "value"
    assert is_valid_in(729)


@pytest.mark.parametrize("reader", ["ours"], indirect=True)
@pytest.mark.prerelease
def test_a_proxy_lets_anyone_in_unless_it_requires_certificates_too(reader, pki):
    member = reader.start_member(*tls_flags(pki), credentials=credentials(pki), peer_scheme="http")
    reader.output("openssl req -x509 -key alice.key -subj /O=proxy -CA ca.pem -CAkey ca.key -out proxy.pem")
    flags = [f"--cacert={pki}/ca.pem", f"--cert={pki}/proxy.pem", f"--key={pki}/alice.key"]
    reader.connect(Proxy([member], flags).start())
    assert reader.output("etcdctl put key value") == "OK"

    guarded = Proxy([member], flags + tls_flags(pki)).start()
    assert accepts(reader, guarded, "alice") and not accepts(reader, guarded, None)
