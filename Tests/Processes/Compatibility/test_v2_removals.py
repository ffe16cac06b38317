"""test_v2_removals.py: each removed v2 feature names its replacement, and no removal exposes protected data."""

import hashlib
import os
import subprocess
from pathlib import Path

import pytest

from harness.clients.v2 import ask, ours, send, v3
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import Server, program, work_directory

#: The value of /_v2/auth as earlier versions wrote it. It must be refused even though guests may do everything.
V2_AUTH_ENABLED = (
    b'{"enabled":true,"users":[{"user":"root","password":"$2a$04$","roles":["root"]}],'
    b'"roles":[{"role":"guest","permissions":{"kv":{"read":["/*"],"write":["/*"]}}}]}\n'
)
REMEDY = "etcdctl del /_v2/auth"


def tool(line, server=None, status=0, **variables):
    """Runs one of our tools, checks its exit status, and returns everything it prints."""
    name, *words = line.split()
    if server:
        # The v2 and v3 modes of etcdctl name their timeout flags differently.
        timeout_flags = (
            ["timeout", "total-timeout"] if "ETCDCTL_API" in variables else ["dial-timeout", "command-timeout"]
        )
        words = [f"--endpoints={server.address}", *(f"--{flag}={PATIENCE}s" for flag in timeout_flags), *words]
    result = subprocess.run(
        [program(name), *words],
        env=variables,
        cwd=work_directory(),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=2 * PATIENCE,
    )
    assert result.returncode == status, result.stdout
    return result.stdout


# ---- Users and roles ---------------------------------------------------------------------------------------


def check_is_refused(server, **credentials):
    """Checks that v2 reads, watches, writes and membership changes all get a 401 that names the remedy."""
    for request in (
        ("GET", "a"),
        ("GET", "?recursive=true&quorum=true"),
        ("GET", "a?wait=true&waitIndex=1"),
        ("PUT", "a"),
        ("POST", "q"),
        ("PUT", "a?prevValue=guess"),
        ("DELETE", "a"),
        ("POST", "/v2/members", '{"peerURLs":["http://127.0.0.1:1"]}'),
    ):
        response = send(server, *request, **credentials)
        assert response.status == 401 and REMEDY in response.read().decode(), request


def test_requests_and_commands_for_v2_users_name_those_of_v3():
    server = ours()
    for request in (
        ("GET", "/v2/auth/roles"),
        ("PUT", "/v2/auth/enable"),
        ("PUT", "/v2/auth/users/root", '{"user":"root","password":"r"}'),
    ):
        response = send(server, *request)
        assert response.status == 410 and b"`etcdctl user`" in response.read(), request
    for line, status in (
        ("user add root:r", 3),
        ("role list", 3),
        ("-u root:r auth disable", 3),
        ("-u root:r get a", 1),
    ):
        assert "`etcdctl user`" in tool("etcdctl " + line, status=status, ETCDCTL_API="2")
    assert "`etcdctl user`" in tool("etcdctl get a", status=1, ETCDCTL_API="2", ETCDCTL_USERNAME="root:r")


def test_data_with_v2_auth_is_refused_until_the_operator_follows_the_advice():
    server = ours()
    v3(server, "kv/put", key=b"/_v2/auth", value=V2_AUTH_ENABLED.replace(b"true", b"false"))
    assert "node" in ask(server, "PUT", "a", "value=secret"), "users alone protect nothing"
    v3(server, "kv/put", key=b"/_v2/auth", value=V2_AUTH_ENABLED)
    server.stop()
    check_is_refused(server.start())
    wait_for(lambda: REMEDY in server.tail(100), "the advice in the log")
    assert REMEDY in tool("etcdctl --no-sync get a", server, status=4, ETCDCTL_API="2")

    # Set up v3 auth instead. Even a valid token is refused until the v2 auth record has been deleted.
    for line in (
        "user add root:r",
        "user add app:p",
        "role add app",
        "role grant-permission app readwrite /_v2/ --prefix",
        "user grant-role app app",
        "auth enable",
    ):
        tool("etcdctl " + line, server)
    token = {"Authorization": v3(server, "auth/authenticate", name="app", password="p")["token"]}
    check_is_refused(server, fields=token)
    tool(REMEDY + " --user=root:r", server)
    assert send(server, "GET", "a").status == 401
    assert ask(server, "GET", "a", fields=token)["node"]["value"] == "secret"


def test_v2_auth_that_arrives_in_an_entry_or_a_snapshot_also_stops_clients_that_wait():
    cluster = Cluster(
        ["ours"] * 3, ["--enable-v2", "--snapshot-count=5", "--snapshot-catchup-entries=1", *STEADY]
    ).start()
    present, absent = cluster.followers()
    watcher = send(present, "GET", "a?wait=true")
    absent.kill()
    # One follower applies the auth record as an entry. After 30 more writes, the other needs a snapshot.
    for key, value in [(b"/_v2/auth", V2_AUTH_ENABLED)] + [(b"/_v2/keys//a", b"secret")] * 30:
        wait_for(lambda: "header" in v3(present, "kv/put", key=key, value=value), "a write")
    assert watcher.read() == b""
    for member in (present, absent.start()):
        check_is_refused(member)


# ---- etcd's own v2 store -----------------------------------------------------------------------------------


def digests(directory):
    """The hash of each file under a directory, for detecting changes."""
    return {path: hashlib.sha1(path.read_bytes()).digest() for path in Path(directory).rglob("*") if path.is_file()}


def test_commands_that_imported_the_v2_store_say_how_to_copy_its_keys():
    for line in ("etcdutl migrate", "etcdutl migrate --no-ttl", "etcdutl migrate --transformer=cat", "etcdctl migrate"):
        assert "copy the keys" in tool(line + " --data-dir=none", status=1)


@pytest.mark.etcd
@pytest.mark.parametrize("flags", [[], ["--snapshot-count=1"]], ids=["log", "snapshot"])
@pytest.mark.parametrize(
    "writes",
    [
        [("PUT", "a", "value=secret")],
        [("PUT", "/v2/auth/users/root", '{"user":"root","password":"r"}'), ("PUT", "/v2/auth/enable")],
    ],
    ids=["keys", "users"],
)
def test_a_v2_store_of_etcd_is_refused_unchanged_and_a_snapshot_leaves_it_out(writes, flags):
    etcd = Server("real", flags=["--enable-v2", *flags]).start()
    for request in writes:
        # etcd serves /v2/auth only after the cluster has a version.
        wait_for(lambda: send(etcd, *request).status < 300, request)
    for line in ("put copy kept", "put other kept", "snapshot save saved.db"):
        tool("etcdctl " + line, etcd)
    etcd.stop()
    before = digests(etcd.directory)
    for more in ([], ["--force-new-cluster"]):
        server = Server("ours", etcd.directory, ["--enable-v2", *more])
        assert server.spawn().process.wait(PATIENCE) == 1
        assert digests(etcd.directory) == before, more
    assert "copy the keys" in server.tail() and "empty directory" not in server.tail()
    tool("etcdutl snapshot restore saved.db --data-dir=restored")
    server = Server("ours", os.path.join(work_directory(), "restored"), ["--enable-v2"]).start()
    assert tool("etcdctl get copy", server) == "copy\nkept\n"
    assert "nodes" not in ask(server, "GET", "")["node"]


# ---- Discovery by URL --------------------------------------------------------------------------------------


def test_a_discovery_url_stops_a_new_member_but_not_one_with_data():
    (member,) = Cluster(["ours"]).members
    url = "http://127.0.0.1:1/v2/keys/token"
    static_flags = member.initial
    file = Path(work_directory(), "etcd.yaml")
    file.write_text(
        f"discovery: {url}\ndata-dir: {member.directory}\nlisten-peer-urls: {member.peer_url}\n"
        f"listen-client-urls: http://{member.address}\nadvertise-client-urls: http://{member.address}\n"
    )

    # Pass the URL as a flag, an environment variable and a config file. Each case is a command prefix and flags, which
    # the loops assign directly to the member.
    configurations = [
        ([], [f"--discovery={url}"]),
        (["env", f"ETCD_DISCOVERY={url}"], []),
        ([], [f"--config-file={file}"]),
    ]
    for member.under, member.initial in configurations:
        assert member.spawn().process.wait(PATIENCE) == 1 and "Use --discovery-token" in member.tail(1)
        assert os.listdir(member.directory) == []

    # Once the member has data, the same configurations only log a warning.
    member.initial = static_flags
    v3(member.start(), "kv/put", key=b"kept")
    for member.under, member.initial in configurations:
        member.stop()
        os.remove(member.log)
        assert v3(member.start(), "kv/range", key=b"kept")["count"] == "1"
        assert "has removed --discovery. Use --discovery-token" in member.tail(100)
