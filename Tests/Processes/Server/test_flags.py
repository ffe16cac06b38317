"""test_flags.py: each flag, ours or etcd's (3.4 to 3.7), has its effect, or the server says why not.

The table in Sources/Server/ServerSettings/Flags.swift classifies each flag, and `etcd --help` prints it in these
groups:

    works       a server with the flag does something that a server without it does not do
    warned      the server starts, and its log says why the flag has no effect; at most 15 flags
    removed     a former name, which shares the row of today's flag or gate; the log names that once
    rejected    the server exits with etcd's error
    obsolete    ignored without a warning, as in etcd

A flag that works needs a test: a row in EFFECTS or ELSEWHERE, or a test in a file test_flags_of_*.py whose docstring
names the flag. For a row in EFFECTS, also pass the flag to the first server in `pair`.
"""

import ast
import json
import os
import re
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness.clients.flags import metric, put, read_frames, request
from harness.clients.http2 import END_HEADERS, GOAWAY, HEADERS, PING, PREFACE, SETTINGS, SETTINGS_TYPE, frame
from harness.members import wait_for
from harness.servers import CHECKOUT, PROGRAMS, Server, work_directory

#: Flags that only etcd 3.6 and 3.7 have. The help of older versions lists the others.
NEWER = """
    bootstrap-defrag-threshold-megabytes compact-hash-check-time compaction-batch-limit compaction-sleep-interval
    corrupt-check-time discovery-cacert discovery-cert discovery-dial-timeout discovery-endpoints
    discovery-insecure-skip-tls-verify discovery-insecure-transport discovery-keepalive-time discovery-keepalive-timeout
    discovery-key discovery-password discovery-request-timeout discovery-token discovery-user
    distributed-tracing-address distributed-tracing-instance-id distributed-tracing-sampling-rate
    distributed-tracing-service-name downgrade-check-time enable-distributed-tracing feature-gates
    listen-client-http-urls log-format max-learners memory-mlock peer-skip-client-san-verification
    snapshot-catchup-entries tls-max-version tls-min-version warning-apply-duration warning-unary-request-duration
    watch-progress-notify-interval
""".split()

#: Flags that are tested elsewhere, each with the test's file and a string that the file must contain.
ELSEWHERE = {
    **dict.fromkeys(
        [
            "name",
            "data-dir",
            "listen-client-urls",
            "listen-peer-urls",
            "initial-cluster",
            "initial-cluster-state",
            "initial-advertise-peer-urls",
            "advertise-client-urls",
        ],
        ("Tests/Processes/harness/members.py", "--initial-cluster-state="),
    ),
    **dict.fromkeys(
        ["max-snapshots", "max-wals", "trace-dir", "trace-file-bytes", "trace-total-bytes"],
        ("Tests/Modules/Server/EtcdServerTests/ProcessTests.swift", "--max-wals"),
    ),
    **dict.fromkeys(
        ["enable-log-rotation", "log-rotation-config-json"],
        ("Tests/Modules/Server/EtcdServerTests/LogTests.swift", "maxbackups"),
    ),
    **dict.fromkeys(
        ["experimental-background-defrag-threshold-megabytes", "experimental-quota-counts-pages-in-use"],
        ("Tests/Modules/Member/MemberTests/DefragmentingTests.swift", "quotaCountsPagesInUse"),
    ),
    **dict.fromkeys(
        ["cluster-version", "max-learners"], ("Tests/Processes/Cluster/test_versions.py", "--max-learners=2")
    ),
    **dict.fromkeys(
        ["downgrade-check-time", "experimental-downgrade-check-time"],
        ("Tests/Modules/Member/MemberTests/VersionTests.swift", "downgradeCheckMilliseconds"),
    ),
    "max-client-memory-bytes": ("Tests/Processes/Limits/test_client_memory.py", "--max-client-memory-bytes="),
    **dict.fromkeys(
        ["wal-file-bytes", "trace-thin-idle"],
        ("Tests/Processes/Tools/test_playground.py", "def test_an_idle_cluster_takes_little_space"),
    ),
    "auto-compaction-mode": ("Tests/Modules/Member/MemberTests/AutoCompactionTests.swift", ".revisions("),
    "snapshot-catchup-entries": ("Tests/Modules/Member/MemberTests/LimitTests.swift", "keptEntries"),
    **dict.fromkeys(
        ["enable-fault-injection", "unsafe-remote-fault-injection"],
        ("Tests/Processes/Cluster/test_fault_injection.py", "--enable-fault-injection"),
    ),
    **dict.fromkeys(
        ["enable-trace-page", "unsafe-remote-trace-page"],
        ("Tests/Processes/Server/test_opentelemetry_spans.py", "--enable-trace-page"),
    ),
    **dict.fromkeys(
        [
            "enable-distributed-tracing",
            "distributed-tracing-address",
            "distributed-tracing-service-name",
            "distributed-tracing-instance-id",
            "distributed-tracing-sampling-rate",
        ],
        ("Tests/Processes/Server/test_opentelemetry_spans.py", "distributed-tracing-sampling-rate"),
    ),
    **dict.fromkeys(
        ["enable-v2", "v2-deprecation"], ("Tests/Processes/Compatibility/test_v2_api.py", "--v2-deprecation=")
    ),
    "discovery": ("Tests/Processes/Compatibility/test_v2_removals.py", "--discovery="),
    "force-new-cluster": ("Tests/Processes/Cluster/test_reconfiguration.py", "--force-new-cluster"),
    "corrupt-check-time": ("Tests/Processes/Cluster/test_damaged_database.py", "corrupt-check-time"),
    "compact-hash-check-time": (
        "Tests/Modules/Member/MemberTests/CorruptionCheckerTests.swift",
        "compactionCheckMilliseconds",
    ),
    "feature-gates": (
        "Tests/Modules/Server/EtcdServerTests/FlagTests.swift",
        "--feature-gates=InitialCorruptCheck=true",
    ),
    **dict.fromkeys(
        ["discovery-srv", "discovery-srv-name"], ("Tests/Processes/Cluster/test_discovery.py", "--discovery-srv")
    ),
    **dict.fromkeys(
        [
            "cert-file",
            "key-file",
            "client-cert-auth",
            "trusted-ca-file",
            "client-crl-file",
            "client-cert-allowed-hostname",
            "cipher-suites",
            "self-signed-cert-validity",
        ],
        ("Tests/Processes/API/client_tls.txt", "--client-cert-allowed-hostname"),
    ),
    "auth-token": ("Tests/Processes/API/test_users_and_tokens.py", "--auth-token"),
    **dict.fromkeys(
        [
            "peer-cert-file",
            "peer-key-file",
            "peer-trusted-ca-file",
            "peer-auto-tls",
            "peer-skip-client-san-verification",
        ],
        ("Tests/Processes/Cluster/test_peer_tls.py", "--peer-auto-tls"),
    ),
}


# ---- One server with many flags ---------------------------------------------------------------------------

#: A preloaded library that logs each fsync, since there's no other way to see that they're skipped.
COUNTER = """#define _GNU_SOURCE
#include <dlfcn.h>
#include <unistd.h>
static void note(void) { if (write(2, "a sync\\n", 7) < 0) _exit(1); }
int fdatasync(int file) { note(); return ((int (*)(int))dlsym(RTLD_NEXT, "fdatasync"))(file); }
int fsync(int file) { note(); return ((int (*)(int))dlsym(RTLD_NEXT, "fsync"))(file); }
"""


@pytest.fixture(scope="module")
def pair():
    """Two servers: one with most of the flags that change limits and output, and one without them."""
    directory = work_directory()
    subprocess.run(
        ["clang", "-shared", "-fPIC", "-o", f"{directory}/counter.so", "-xc", "-"], input=COUNTER, text=True, check=True
    )
    with_flags = Server(
        "ours",
        name="many",
        flags=[
            "--max-txn-ops=1",
            "--max-request-bytes=20000",
            "--max-concurrent-streams=7",
            "--grpc-keepalive-min-time=0s",
            "--grpc-keepalive-interval=1s",
            "--grpc-keepalive-timeout=1s",
            "--watch-progress-notify-interval=200ms",
            "--warning-unary-request-duration=0s",
            "--warning-apply-duration=0s",
            "--metrics=extensive",
            "--log-format=console",
            "--cors=http://a.example:80",
            "--host-whitelist=127.0.0.1",
            "--heartbeat-interval=20",
            "--snapshot-count=10",
            "--memory-mlock",
            "--unsafe-no-fsync",
            "--quota-backend-bytes=500000000",
            "--bcrypt-cost=4",
            "--auto-compaction-retention=1s",
        ],
    )
    # On a busy machine, normal requests can reach the default limits for warnings.
    plain = Server("ours", name="plain", flags=["--warning-unary-request-duration=1h", "--warning-apply-duration=1h"])
    for server in (with_flags, plain):
        server.under = ["env", f"LD_PRELOAD={directory}/counter.so"]
        server.start()
        # Write enough entries to exceed --snapshot-count.
        for number in range(12):
            put(server, str(number))
    return with_flags, plain


def watch_frames(port, pings=0, patience=0.0):
    """Starts a watch over HTTP/2, sends PING frames, and returns the frames that arrive within `patience` seconds."""
    # Encode each header as an HPACK literal: a zero byte, then the name and the value, each after its length.
    head = b"".join(
        b"\0" + bytes([len(name)]) + name + bytes([len(value)]) + value
        for name, value in (
            (b":method", b"POST"),
            (b":scheme", b"http"),
            (b":path", b"/etcdserverpb.Watch/Watch"),
            (b":authority", b"127.0.0.1"),
            (b"content-type", b"application/grpc"),
            (b"te", b"trailers"),
        )
    )
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(
            PREFACE
            + SETTINGS
            + frame(HEADERS, END_HEADERS, 1, head)
            + b"".join(frame(PING, 0, 0, bytes(8)) for _ in range(pings))
        )
        return read_frames(connection, patience)


def sends_progress(server):
    """Whether an idle watcher gets a second response within three seconds."""
    body = json.dumps({"create_request": {"key": "YQ==", "progress_notify": True}})
    done = subprocess.run(
        ["curl", "-sN", "-m", "3", "-d", body, f"http://127.0.0.1:{server.port}/v3/watch"], capture_output=True
    )
    return len(done.stdout.splitlines()) > 1


def idle_turns(server):
    """Counts an idle server's turns in one second. With a warning threshold of 0, it reports every turn as slow."""
    before = metric(server, "etcd_server_slow_apply_total")
    time.sleep(1)
    return metric(server, "etcd_server_slow_apply_total") - before


def locked_kilobytes(server):
    with open(f"/proc/{server.pid}/status") as file:
        return int(re.search(r"VmLck:\s+(\d+)", file.read())[1])


def stored_hash_prefix(server):
    """Adds a user and returns the start of its bcrypt hash in the database file, which is $2a$COST$."""
    request(server.port, "/v3/auth/user/add", {"name": "somebody", "password": "p"})

    def find():
        with open(f"{server.directory}/member/snap/db", "rb") as file:
            return re.search(rb"\$2a\$\d\d\$", file.read())

    return wait_for(find, "the user in the database")[0]


def is_compacted(server):
    """Whether revision 2 is compacted within ten seconds."""
    end = time.monotonic() + 10
    while time.monotonic() < end:
        if "compacted" in request(server.port, "/v3/kv/range", {"key": "aw==", "revision": 2})[1]:
            return True
        time.sleep(0.2)
    return False


#: For each flag, a predicate that holds only for the server that has the flag.
EFFECTS = {
    "max-txn-ops": lambda server: (
        request(server.port, "/v3/kv/txn", {"success": [{"request_range": {"key": "YQ=="}}] * 2})[0] != 200
    ),
    "max-request-bytes": lambda server: "too large" in put(server, "x" * 30_000)[1],
    # HTTP/2 setting 3 (the maximum number of streams) has the value 7.
    "max-concurrent-streams": lambda server: any(
        kind == SETTINGS_TYPE and b"\0\3\0\0\0\7" in body for kind, _, body in watch_frames(server.port, patience=1)
    ),
    # A frame is (type, flags, payload), and None means that the server closed the connection.
    "grpc-keepalive-min-time": lambda server: (
        not any(each and each[0] == GOAWAY for each in watch_frames(server.port, pings=6, patience=0.9))
    ),
    "grpc-keepalive-interval": lambda server: any(
        each and each[:2] == (PING, 0) for each in watch_frames(server.port, patience=2.5)
    ),
    "grpc-keepalive-timeout": lambda server: None in watch_frames(server.port, patience=8),
    "watch-progress-notify-interval": sends_progress,
    "warning-unary-request-duration": lambda server: "request stats" in server.tail(10_000),
    "warning-apply-duration": lambda server: "apply request took too long" in server.tail(10_000),
    "metrics": lambda server: "grpc_server_handling_seconds_bucket" in request(server.port, "/metrics")[1],
    "log-format": lambda server: re.search(
        r"^\S+Z\tinfo\t\S+\tready to serve client requests$", server.tail(10_000), re.M
    ),
    "cors": lambda server: (
        request(server.port, "/health", Origin="http://b.example:80")[2]["access-control-allow-origin"] is None
    ),
    # 421 is Misdirected Request.
    "host-whitelist": lambda server: request(server.port, "/health", Host="b.example")[0] == 421,
    # The default interval gives 10 ticks per second, and ours gives 50.
    "heartbeat-interval": lambda server: idle_turns(server) > 15,
    "snapshot-count": lambda server: any(
        name.endswith(".snap") for name in os.listdir(f"{server.directory}/member/snap")
    ),
    "memory-mlock": lambda server: locked_kilobytes(server) > 0,
    "unsafe-no-fsync": lambda server: "a sync" not in server.tail(10_000),
    "quota-backend-bytes": lambda server: metric(server, "etcd_server_quota_backend_bytes") == 500_000_000,
    "bcrypt-cost": lambda server: stored_hash_prefix(server).startswith(b"$2a$04$"),
    "auto-compaction-retention": is_compacted,
}


@pytest.mark.programs
@pytest.mark.parametrize("flag", EFFECTS)
def test_only_the_server_with_the_flag_shows_its_effect(pair, flag):
    with ThreadPoolExecutor() as pool:
        with_flag, without_flag = pool.map(EFFECTS[flag], pair)
    assert with_flag and not without_flag


# ---- The table --------------------------------------------------------------------------------------------


def flags_in_help(program):
    """Maps each flag in --help to the first word of its group's title and its default value."""
    result = subprocess.run([program, "--help"], capture_output=True, text=True, timeout=60)
    flags = {}
    title = ""
    for line in (result.stdout + result.stderr).splitlines():
        if re.match(r"\S.*:$", line):
            title = re.match(r"\w*", line)[0]
        elif flag := re.match(r"\s+--([a-z0-9-]+) '(.*)'$", line):
            flags[flag[1]] = (title, flag[2])
    assert flags, f"found no flags in the help of {program}"
    return flags


def non_default_value(default):
    """A valid value that is not the default."""
    return {"false": "true", "true": "false"}.get(default) or ("7s" if re.match(r"[\dm]+s$", default) else "7")


#: The groups of flags that do not work. `Missing` is not in the help: etcd 3.5 has removed these flags.
WITHOUT_EFFECT = ["Accepted", "Obsolete", "Removed", "Missing"]


@pytest.fixture(scope="module")
def table():
    """The group and the default value of each flag of any version."""
    upstream = [*flags_in_help(PROGRAMS["real"]), *flags_in_help(PROGRAMS["old"]), *NEWER]
    return dict.fromkeys(upstream, ("Missing", "false")) | flags_in_help(PROGRAMS["ours"])


def is_treated_as_promised(flag, title, default):
    """Whether the server reacts to a flag that has no effect in the way that its group in --help says."""
    value = non_default_value(default)
    # An invalid value for another flag makes the server exit before it opens any file.
    done = subprocess.run(
        [PROGRAMS["ours"], f"--{flag}={value}", "--logger=x"],
        capture_output=True,
        text=True,
        cwd=work_directory(),
        timeout=60,
    )
    warns = f"--{flag}={value} has no effect" in done.stderr
    # Exit code 1 means that it got as far as the invalid logger, and 2 that it couldn't parse the flags.
    return {
        "Accepted": warns,
        "Obsolete": done.returncode == 1 and not warns,
        "Removed": done.returncode == 1 and done.stderr.count(f"etcd 3.7 has removed --{flag}. Use --") == 1,
        "Missing": done.returncode == 2 and done.stderr.startswith(f"flag provided but not defined: -{flag}\n"),
    }[title]


def flags_in_docstrings():
    """The flags that the tests in the neighboring files say they cover."""
    tests = [
        node
        for path in Path(__file__).parent.glob("test_flags_of_*.py")
        for node in ast.parse(path.read_text()).body
        if isinstance(node, ast.FunctionDef) and node.name.startswith("test_")
    ]
    return {flag for test in tests for flag in re.findall(r"--([a-z0-9-]+)", ast.get_docstring(test) or "")}


@pytest.mark.etcd
@pytest.mark.releases
def test_each_flag_that_works_has_a_test(table):
    working = {flag for flag, (title, _) in table.items() if title not in WITHOUT_EFFECT}
    assert working
    assert not working - {*EFFECTS, *ELSEWHERE, *flags_in_docstrings()}
    assert not {(path, words) for path, words in ELSEWHERE.values() if words not in Path(CHECKOUT, path).read_text()}


@pytest.mark.etcd
@pytest.mark.releases
@pytest.mark.parametrize("group", WITHOUT_EFFECT)
def test_a_flag_without_effect_is_treated_as_its_group_promises(table, group):
    flags = {flag: default for flag, (title, default) in table.items() if title == group}
    assert flags
    assert not [flag for flag, default in flags.items() if not is_treated_as_promised(flag, group, default)]


def test_a_slow_turn_is_logged_with_the_fields_that_the_limits_tests_read():
    """Those tests pass if they find no slow turn, so they wouldn't notice a renamed field."""
    server = Server("ours", flags=["--warning-apply-duration=0s"]).start()
    put(server)
    line = wait_for(lambda: re.search(r'(?m)^.*"raft-waited":true.*\}$', server.tail(1000)), "a slow turn")[0]
    assert {"processor-time", "commands"} <= json.loads(line).keys()


def test_at_most_15_flags_cause_only_a_warning():
    assert 0 < len([flag for flag, (title, _) in flags_in_help(PROGRAMS["ours"]).items() if title == "Accepted"]) <= 15
