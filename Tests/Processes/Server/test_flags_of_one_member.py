"""test_flags_of_one_member.py: tests the flags for files, ports, logging and the database.

Each docstring lists the flags that its test covers, and test_flags.py reads them to find untested flags.
"""

import json
import os
import re
import shutil
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness.clients.flags import is_accepted, metric, put, request
from harness.members import PATIENCE, wait_for
from harness.servers import Server, certificates, free_ports, work_directory


def start(*flags):
    return Server("ours", flags=flags).start()


def test_the_version_is_printed(run):
    """--version"""
    assert run("etcd", "--version").stdout.startswith("etcd Version: ")


def test_settings_are_read_from_a_file(run):
    """--config-file"""
    Path(work_directory(), "etcd.conf").write_text("election-timeout: 1\n")
    assert "--election-timeout[1ms]" in run("etcd", "--config-file", "etcd.conf").stdout


def test_a_file_can_restrict_the_common_names_of_clients():
    """--config-file"""
    folder = certificates()
    client_port, peer_port = free_ports(2)
    path = Path(work_directory(), "etcd.conf")
    path.write_text(f"""
data-dir: {work_directory()}/restricted.etcd
listen-peer-urls: http://127.0.0.1:{peer_port}
listen-client-urls: https://127.0.0.1:{client_port}
advertise-client-urls: https://127.0.0.1:{client_port}
client-transport-security:
  cert-file: {folder}/server.pem
  key-file: {folder}/server.key
  trusted-ca-file: {folder}/ca.pem
  allowed-cn: [bob, alice]
""")
    Server("ours", flags=[f"--config-file={path}"]).spawn()
    wait_for(lambda: is_accepted(client_port, f"{folder}/alice.pem", f"{folder}/alice.key"), "a response to alice")
    assert not is_accepted(client_port, f"{folder}/elsewhere.pem", f"{folder}/elsewhere.key")


def test_the_token_changes_the_id_of_the_cluster(server):
    """--initial-cluster-token"""
    default, other = (
        json.loads(request(member.port, "/v3/maintenance/status", {})[1])
        for member in (server, start("--initial-cluster-token=other"))
    )
    assert default["header"]["cluster_id"] != other["header"]["cluster_id"]


def test_an_empty_discovery_login_does_not_crash_the_member():
    """--discovery-user"""
    with socket.create_server(("127.0.0.1", 0)) as service:
        service.settimeout(PATIENCE)
        endpoint = f"http://127.0.0.1:{service.getsockname()[1]}"
        flags = ["--initial-cluster=", "--discovery-token=t", f"--discovery-endpoints={endpoint}", "--discovery-user=:"]
        server = Server("ours", flags=flags).spawn()

        # The member only connects once it has parsed the login.
        connection, _ = service.accept()
        server.kill()
        connection.close()


def forgets_token(server):
    """Whether a token is invalid after two seconds without requests."""
    for path, body in (
        ("user/add", {"name": "root", "password": "p"}),
        ("user/grant", {"user": "root", "role": "root"}),
        ("enable", {}),
    ):
        request(server.port, "/v3/auth/" + path, body)
    token = json.loads(request(server.port, "/v3/auth/authenticate", {"name": "root", "password": "p"})[1])["token"]
    time.sleep(2.5)
    return "invalid auth token" in request(server.port, "/v3/kv/range", {"key": "aw=="}, Authorization=token)[1]


def test_an_unused_token_expires(server):
    """--auth-token-ttl"""
    with ThreadPoolExecutor() as pool:
        assert list(pool.map(forgets_token, [start("--auth-token-ttl=1", "--bcrypt-cost=4"), server])) == [True, False]


# ---- Ports ------------------------------------------------------------------------------------------------


def test_metrics_can_have_a_port_of_their_own():
    """--listen-metrics-urls"""
    (port,) = free_ports(1)
    start(f"--listen-metrics-urls=http://127.0.0.1:{port}")
    assert [request(port, path)[0] for path in ("/readyz", "/version")] == [200, 404]


def test_http_endpoints_can_have_a_port_of_their_own_without_the_gateway():
    """--listen-client-http-urls --enable-grpc-gateway"""
    (http_port,) = free_ports(1)
    server = start("--enable-grpc-gateway=false", f"--listen-client-http-urls=http://127.0.0.1:{http_port}")
    assert [request(port, "/health")[0] for port in (http_port, server.port)] == [200, 404]
    assert request(http_port, "/v3/kv/range", {"key": "aw=="})[0] == 404


def test_a_port_can_be_shared_and_used_again_at_once():
    """--socket-reuse-port --socket-reuse-address"""
    server = start("--socket-reuse-port", "--socket-reuse-address")
    assert request(server.port, "/health")[0] == 200
    second = Server("ours", name="same-port", flags=["--socket-reuse-port"])
    second.client_port = second.port = server.port
    second.spawn()
    wait_for(lambda: "ready to serve client requests" in second.tail(1000), "a second server on the port")
    second.kill()
    server.kill()
    # The connections to the first server are now in the state TIME_WAIT.
    assert server.start().process.poll() is None


# ---- Logs -------------------------------------------------------------------------------------------------


def test_an_unknown_logger_is_refused(run):
    """--logger"""
    assert "unknown logger option" in run("etcd", "--logger=logrus").stdout


def test_the_log_can_go_to_a_file():
    """--log-outputs"""
    path = Path(work_directory(), "etcd.log")
    start(f"--log-outputs=stderr,{path}")
    wait_for(lambda: path.stat().st_size > 1000, "lines in the file")


def test_the_level_error_hides_other_lines():
    """--log-level"""
    assert "info" not in start("--log-level=error").tail()


def test_former_names_of_flags_have_the_same_effect():
    server = start("--experimental-warning-unary-request-duration=0s", "--experimental-warning-apply-duration=0s")
    wait_for(
        lambda: all(words in server.tail(10_000) for words in ("request stats", "apply request took too long")),
        "both warnings",
    )


def logged_requests(kind):
    """Makes some calls, and returns what a server at the level `debug` logs about them."""
    # Keys and values are base64. "c2VjcmV0" is "secret", and "ayL/" has a quote and a byte that needs escaping.
    compare = {"key": "aw==", "target": "VALUE", "result": "NOT_EQUAL", "value": "c2VjcmV0"}
    calls = [
        ("kv/put", {"key": "ayL/", "value": "c2VjcmV0"}),
        ("kv/range", {"key": "YQ==", "range_end": "eg==", "limit": 3, "sort_order": "DESCEND"}),
        ("kv/txn", {"compare": [compare], "failure": [{"request_put": {"key": "aw==", "value": "c2VjcmV0"}}]}),
        ("kv/deleterange", {"key": "aw==", "prev_kv": True}),
        ("auth/user/add", {"name": "anna", "password": "secret"}),
    ]
    server = Server(kind, name="debug-" + kind, flags=["--log-level=debug"]).start()
    for path, body in calls:
        request(server.port, "/v3/" + path, body)
    server.stop()
    lines = [
        json.loads(line) for line in server.tail(10_000).splitlines() if '"request stats"' in line and '"debug"' in line
    ]
    return [comparable(line) for line in lines[-len(calls) :]]


def comparable(line):
    """The parts of a logged request that must be the same in both servers."""
    # etcd logs no sizes for the last call, and counts only one branch of a transaction.
    sizes = (line["request size"], line["response size"]) if re.search("Put|Range", line["response type"]) else ()
    # In a transaction, etcd also writes an empty branch, and fewer spaces.
    return line["response type"], line["request content"].replace("success:<> ", "").replace("> > ", ">>"), *sizes


@pytest.mark.etcd
def test_the_level_debug_logs_each_request_as_etcd_does():
    expected = logged_requests("real")
    assert len(expected) == 5
    assert logged_requests("ours") == expected


# ---- Storage ----------------------------------------------------------------------------------------------


def test_the_write_ahead_log_can_have_a_directory_of_its_own():
    """--wal-dir"""
    directory = f"{work_directory()}/wal"
    server = start(f"--wal-dir={directory}")
    assert os.listdir(directory) and not os.path.exists(f"{server.directory}/member/wal")


def test_the_database_is_committed_when_a_batch_is_full():
    """--backend-batch-interval --backend-batch-limit"""
    server = start("--backend-batch-interval=1h", "--backend-batch-limit=5")
    commits = "etcd_disk_backend_commit_duration_seconds_count"
    before = wait_for(lambda: metric(server, commits), "the commit at the start")
    put(server)
    time.sleep(1)
    assert metric(server, commits) == before
    for _ in range(6):
        put(server)
    wait_for(lambda: metric(server, commits) > before, "a commit after five changes")


def test_a_start_returns_free_pages_to_the_file_system():
    """--bootstrap-defrag-threshold-megabytes"""
    server = start("--backend-batch-interval=1h", "--backend-batch-limit=5")
    # Free more than two megabytes.
    for number in range(40):
        put(server, "x" * 100_000, f"large{number}")
    # The range from "large" to "m", in base64.
    request(server.port, "/v3/kv/deleterange", {"key": "bGFyZ2U=", "range_end": "bQ=="})
    revision = json.loads(put(server)[1])["header"]["revision"]
    request(server.port, "/v3/kv/compaction", {"revision": revision, "physical": True})
    server.stop()

    # Restart with the flag, and start a copy of the data without it for comparison.
    plain = Server("ours", shutil.copytree(server.directory, f"{work_directory()}/copy")).start()
    server.flags = ["--bootstrap-defrag-threshold-megabytes=1"]
    server.start()
    wait_for(lambda: "finished defragmenting" in server.tail(1000), "the defragmentation")
    assert "finished defragmenting" not in plain.tail(1000)
