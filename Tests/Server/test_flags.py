"""test_flags.py: each flag of etcd has its effect.

    python3 test_flags.py    prints a row for each flag of etcd 3.4 to 3.7

The table in Sources/Server/ServerSettings/Flags.swift classifies each flag, and `etcd --help` prints it in these groups. For a
flag that works, this script must see an effect:

    works       a server with the flag does something that a server without it does not do (the functions below), or another test
                shows it (ELSEWHERE)
    warned      the server starts, and its log says why the flag has no effect; at most 15 flags
    removed     a former name, which shares the row of today's flag or gate; the log names that once
    rejected    the server exits with etcd's error
    obsolete    ignored without a warning, as in etcd

A flag without a row in one of the tables is an error, and so is a check that a server without the flag passes.
"""
import base64
import json
import os
import re
import socket
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import grpc

from harness import results
from harness.api import pb
from harness.http2 import frame
from harness.members import Cluster, wait_for
from harness.servers import CHECKOUT, PROGRAMS, Server, certificates, free_ports, work_directory

OURS = PROGRAMS["ours"]
#: Flags that only etcd 3.6 and 3.7 have. The help of older versions lists the others.
NEWER = """bootstrap-defrag-threshold-megabytes compact-hash-check-time compaction-batch-limit compaction-sleep-interval
corrupt-check-time discovery-cacert discovery-cert discovery-dial-timeout discovery-endpoints discovery-insecure-skip-tls-verify
discovery-insecure-transport discovery-keepalive-time discovery-keepalive-timeout discovery-key discovery-password
discovery-request-timeout discovery-token discovery-user distributed-tracing-address distributed-tracing-instance-id
distributed-tracing-sampling-rate distributed-tracing-service-name downgrade-check-time enable-distributed-tracing feature-gates
listen-client-http-urls log-format max-learners memory-mlock peer-skip-client-san-verification snapshot-catchup-entries tls-max-version
tls-min-version warning-apply-duration warning-unary-request-duration watch-progress-notify-interval""".split()

#: Flags whose effect another test shows: the file, and words in it.
ELSEWHERE = {
    **dict.fromkeys(["name", "data-dir", "listen-client-urls", "listen-peer-urls", "initial-cluster", "initial-cluster-state",
                     "initial-advertise-peer-urls", "advertise-client-urls"], ("Tests/harness/members.py", "--initial-cluster-state=")),
    **dict.fromkeys(["max-snapshots", "max-wals", "trace-dir", "trace-file-bytes", "trace-total-bytes"],
                    ("Tests/Server/EtcdServerTests/ProcessTests.swift", "--max-wals")),
    **dict.fromkeys(["enable-log-rotation", "log-rotation-config-json"], ("Tests/Server/EtcdServerTests/LogTests.swift", "maxbackups")),
    **dict.fromkeys(["experimental-background-defrag-threshold-megabytes", "experimental-quota-counts-pages-in-use"],
                    ("Tests/Member/MemberTests/DefragmentingTests.swift", "quotaCountsPagesInUse")),
    **dict.fromkeys(["cluster-version", "max-learners"], ("Tests/Cluster/test_versions.py", "--max-learners=2")),
    **dict.fromkeys(["downgrade-check-time", "experimental-downgrade-check-time"], ("Tests/Member/MemberTests/VersionTests.swift", "downgradeCheckMilliseconds")),
    "max-client-memory-bytes": ("Tests/Limits/test_client_memory.py", "--max-client-memory-bytes="),
    **dict.fromkeys(["wal-file-bytes", "trace-thin-idle"], ("Tests/Tools/test_playground.py", "--wal-file-bytes keeps")),
    "auto-compaction-mode": ("Tests/Member/MemberTests/AutoCompactionTests.swift", ".revisions("),
    "snapshot-catchup-entries": ("Tests/Member/MemberTests/LimitTests.swift", "keptEntries"),
    **dict.fromkeys(["enable-fault-injection", "unsafe-remote-fault-injection"], ("Tests/Cluster/test_fault_injection.py", "--enable-fault-injection")),
    **dict.fromkeys(["enable-trace-page", "unsafe-remote-trace-page"], ("Tests/Server/test_opentelemetry_spans.py", "--enable-trace-page")),
    **{name: ("Tests/Server/test_opentelemetry_spans.py", "distributed-tracing-sampling-rate")
       for name in ("enable-distributed-tracing", "distributed-tracing-address", "distributed-tracing-service-name",
                    "distributed-tracing-instance-id", "distributed-tracing-sampling-rate")},
    **dict.fromkeys(["enable-v2", "v2-deprecation"], ("Tests/Compatibility/test_v2_api.py", "--v2-deprecation=")),
    "discovery": ("Tests/Compatibility/test_v2_cluster.py", "--discovery="),
    "force-new-cluster": ("Tests/Cluster/test_reconfiguration.py", "--force-new-cluster"),
    "corrupt-check-time": ("Tests/Cluster/test_damaged_database.py", "corrupt-check-time"),
    "compact-hash-check-time": ("Tests/Member/MemberTests/DataCheckTests.swift", "compactionCheckMilliseconds"),
    "feature-gates": ("Tests/Server/EtcdServerTests/FlagTests.swift", "--feature-gates=InitialCorruptCheck=true"),
    **dict.fromkeys(["discovery-srv", "discovery-srv-name"], ("Tests/Cluster/test_discovery.py", "--discovery-srv")),
    **dict.fromkeys(["cert-file", "key-file", "client-cert-auth", "trusted-ca-file", "client-crl-file", "client-cert-allowed-hostname",
                     "cipher-suites", "self-signed-cert-validity"], ("Tests/API/client_tls.txt", "--client-cert-allowed-hostname")),
    "auth-token": ("Tests/API/test_users_and_tokens.py", "--auth-token"),
    **dict.fromkeys(["peer-cert-file", "peer-key-file", "peer-trusted-ca-file", "peer-auto-tls", "peer-skip-client-san-verification"],
                    ("Tests/Cluster/test_peer_tls.py", "--peer-auto-tls")),
}

#: Names of flags, and whether the effect was seen.
seen = {}
#: Names of flags, and what was measured. It is printed if the effect was not seen.
figures = {}


def show(names, effect, without=False, measured=""):
    """Notes the effect of flags. `without` is what the same check found on a server without them."""
    for name in names.split():
        seen[name] = bool(effect) and not without
        figures[name] = measured


# ---- Requests -------------------------------------------------------------------------------------------

def request(port, path, body=None, context=None, **headers):
    """Returns the status, the text and the header fields of a page, or of a gRPC call in JSON."""
    data = None if body is None else json.dumps(body).encode()
    scheme = "https" if context else "http"
    wanted = urllib.request.Request(f"{scheme}://127.0.0.1:{port}{path}", data, {key.replace("_", "-"): value for key, value in headers.items()})
    try:
        with urllib.request.urlopen(wanted, timeout=20, context=context) as reply:
            return reply.status, reply.read().decode(), reply.headers
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode(), error.headers


def put(server, value="v", key="k"):
    words = {"key": base64.b64encode(key.encode()).decode(), "value": base64.b64encode(value.encode()).decode()}
    return request(server.port, "/v3/kv/put", words)


def metric(server, name):
    return sum(float(value) for value in re.findall(rf"^{name}(?:{{.*}})? (\S+)$", request(server.port, "/metrics")[1], re.M))


def frames(port, pings=0, patience=0.0, context=None):
    """Begins a watch over HTTP/2, sends PING frames, and returns the kinds and contents of the frames that arrive within `patience`
    seconds. The last one is None if the server closes the connection."""
    head = b"".join(b"\0" + bytes([len(name)]) + name + bytes([len(value)]) + value for name, value in (
        (b":method", b"POST"), (b":scheme", b"http"), (b":path", b"/etcdserverpb.Watch/Watch"), (b":authority", b"127.0.0.1"),
        (b"content-type", b"application/grpc"), (b"te", b"trailers")))
    found, rest = [], b""
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0) + frame(1, 4, 1, head)
                           + b"".join(frame(6, 0, 0, bytes(8)) for _ in range(pings)))
        return read_frames(connection, patience)


def read_frames(connection, patience):
    found, rest, end = [], b"", time.monotonic() + patience
    while (left := end - time.monotonic()) > 0:
        connection.settimeout(left)
        try:
            rest += (part := connection.recv(65536))
        except TimeoutError:
            break
        except OSError:
            part = b""
        if not part:
            return found + [None]
        while len(rest) >= 9 and len(rest) >= 9 + (length := int.from_bytes(rest[:3], "big")):
            found.append((rest[3], rest[4], rest[9:9 + length]))
            rest = rest[9 + length:]
    return found


# ---- One server with many flags ---------------------------------------------------------------------------

#: Counts syncs, because no other program can see that they are missing.
COUNTER = """#define _GNU_SOURCE
#include <dlfcn.h>
#include <unistd.h>
static void note(void) { if (write(2, "a sync\\n", 7) < 0) _exit(1); }
int fdatasync(int file) { note(); return ((int (*)(int))dlsym(RTLD_NEXT, "fdatasync"))(file); }
int fsync(int file) { note(); return ((int (*)(int))dlsym(RTLD_NEXT, "fsync"))(file); }
"""


def start(*flags, name, under=()):
    server = Server("ours", name=name, flags=flags)
    server.under = list(under)
    return server.start()


def many():
    """Starts a server with most flags that change limits and outputs, and one without any, and compares them."""
    folder = os.path.join(work_directory(), "many")
    os.mkdir(folder)
    with open(f"{folder}/counter.c", "w") as file:
        file.write(COUNTER)
    subprocess.run(["clang", "-shared", "-fPIC", "-o", f"{folder}/counter.so", f"{folder}/counter.c"], check=True)
    counted = ["env", f"LD_PRELOAD={folder}/counter.so"]
    monitoring, = free_ports(1)
    server = start(
        "--max-txn-ops=1", "--max-request-bytes=20000", "--max-concurrent-streams=7", "--grpc-keepalive-min-time=0s",
        "--grpc-keepalive-interval=1s", "--grpc-keepalive-timeout=1s", "--watch-progress-notify-interval=200ms",
        "--warning-unary-request-duration=0s", "--warning-apply-duration=0s", "--metrics=extensive", "--log-format=console",
        f"--log-outputs=stderr,{folder}/etcd.log", "--cors=http://a.example:80", "--host-whitelist=127.0.0.1", "--heartbeat-interval=20",
        "--snapshot-count=10", f"--wal-dir={folder}/wal", "--memory-mlock", "--unsafe-no-fsync", "--initial-cluster-token=other",
        "--quota-backend-bytes=500000000", "--bcrypt-cost=4", "--auth-token-ttl=1", "--auto-compaction-retention=1s",
        f"--listen-metrics-urls=http://127.0.0.1:{monitoring}", name="many", under=counted)
    # On a busy machine, normal requests can reach the default limits for warnings.
    plain = start("--warning-unary-request-duration=1h", "--warning-apply-duration=1h", name="plain", under=counted)
    for one in (server, plain):
        for number in range(12):
            put(one, str(number))
    checks = {
        "max-txn-ops": lambda one: request(one.port, "/v3/kv/txn", {"success": [{"request_range": {"key": "YQ=="}}] * 2})[0] != 200,
        "max-request-bytes": lambda one: "too large" in put(one, "x" * 30_000)[1],
        "max-concurrent-streams": lambda one: any(kind == 4 and b"\0\3\0\0\0\7" in body for kind, _, body in frames(one.port, patience=1)),
        "grpc-keepalive-min-time": lambda one: not any(each and each[0] == 7 for each in frames(one.port, pings=6, patience=0.9)),
        "grpc-keepalive-interval": lambda one: any(each and each[:2] == (6, 0) for each in frames(one.port, patience=2.5)),
        "grpc-keepalive-timeout": lambda one: None in frames(one.port, patience=8),
        "watch-progress-notify-interval": notifies,
        "warning-unary-request-duration": lambda one: "request stats" in one.tail(10_000),
        "warning-apply-duration": lambda one: "apply request took too long" in one.tail(10_000),
        "metrics": lambda one: "grpc_server_handling_seconds_bucket" in request(one.port, "/metrics")[1],
        "log-format": lambda one: re.search(r"^\S+Z\tinfo\t\S+\tready to serve client requests$", one.tail(10_000), re.M),
        "log-outputs": lambda one: one is server and os.path.getsize(f"{folder}/etcd.log") > 1000,
        "cors": lambda one: request(one.port, "/health", Origin="http://b.example:80")[2]["access-control-allow-origin"] is None,
        "host-whitelist": lambda one: request(one.port, "/health", Host="b.example")[0] == 421,
        "heartbeat-interval": lambda one: turns(one) > 15,
        "snapshot-count": lambda one: any(name.endswith(".snap") for name in os.listdir(f"{one.directory}/member/snap")),
        "wal-dir": lambda one: not os.path.exists(f"{one.directory}/member/wal") and os.listdir(f"{folder}/wal"),
        "memory-mlock": lambda one: locked_kilobytes(one) > 0,
        "unsafe-no-fsync": lambda one: "a sync" not in one.tail(10_000),
        "initial-cluster-token": lambda one: cluster_id(one) != cluster_id(plain),
        "quota-backend-bytes": lambda one: metric(one, "etcd_server_quota_backend_bytes") == 500_000_000,
        "bcrypt-cost": lambda one: stored_hash(one).startswith(b"$2a$04$"),
        "auto-compaction-retention": is_compacted,
        "listen-metrics-urls": lambda one: one is server and [request(monitoring, page)[0] for page in ("/readyz", "/version")] == [200, 404],
        # This enables auth, so it is last.
        "auth-token-ttl": forgets_token,
    }
    for names, check in checks.items():
        show(names, check(server), without=check(plain))
    server.kill()
    plain.kill()


def notifies(server):
    """Whether an idle watcher gets a second response within some seconds."""
    body = json.dumps({"create_request": {"key": "YQ==", "progress_notify": True}})
    done = subprocess.run(["curl", "-sN", "-m", "3", "-d", body, f"http://127.0.0.1:{server.port}/v3/watch"], capture_output=True)
    return len(done.stdout.splitlines()) > 1


def turns(server):
    """How many turns an idle server has in a second. It reports each of them as slow if that limit is 0."""
    before = metric(server, "etcd_server_slow_apply_total")
    time.sleep(1)
    return metric(server, "etcd_server_slow_apply_total") - before


def locked_kilobytes(server):
    with open(f"/proc/{server.pid}/status") as file:
        return int(re.search(r"VmLck:\s+(\d+)", file.read())[1])


def cluster_id(server):
    return json.loads(request(server.port, "/v3/maintenance/status", {})[1])["header"]["cluster_id"]


def stored_hash(server):
    request(server.port, "/v3/auth/user/add", {"name": "somebody", "password": "p"})

    def find():
        with open(f"{server.directory}/member/snap/db", "rb") as file:
            return re.search(rb"\$2a\$\d\d\$", file.read())
    return wait_for(find, "the user in the database")[0]


def is_compacted(server):
    """Whether the second revision disappears within some seconds."""
    end = time.monotonic() + 10
    while time.monotonic() < end:
        if "compacted" in request(server.port, "/v3/kv/range", {"key": "aw==", "revision": 2})[1]:
            return True
        time.sleep(0.2)
    return False


def forgets_token(server):
    """Whether a token is invalid after two seconds without requests."""
    for path, body in (("user/add", {"name": "root", "password": "p"}), ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
        request(server.port, "/v3/auth/" + path, body)
    token = json.loads(request(server.port, "/v3/auth/authenticate", {"name": "root", "password": "p"})[1])["token"]
    time.sleep(2.5)
    return "invalid auth token" in request(server.port, "/v3/kv/range", {"key": "aw=="}, Authorization=token)[1]


# ---- Servers with few flags -------------------------------------------------------------------------------

def few():
    """Settings that would disturb the checks above, and older names of flags."""
    pages, = free_ports(1)
    server = start(
        "--enable-grpc-gateway=false", f"--listen-client-http-urls=http://127.0.0.1:{pages}", "--socket-reuse-port",
        "--socket-reuse-address", "--log-level=error", name="few")
    show("log-level", "info" not in server.tail())
    show("listen-client-http-urls", [request(port, "/health")[0] for port in (pages, server.port)] == [200, 404])
    show("enable-grpc-gateway", request(pages, "/v3/kv/range", {"key": "aw=="})[0] == 404)
    same = Server("ours", name="same-port", flags=["--socket-reuse-port"])
    same.client_port = same.port = server.port
    same.start()
    show("socket-reuse-port", same.process.poll() is None)
    same.kill()
    server.kill()
    # The connections of the checks above are now in the state TIME_WAIT.
    show("socket-reuse-address", server.start().process.poll() is None)
    server.kill()

    slow = start(
        "--backend-batch-interval=1h", "--backend-batch-limit=5", "--experimental-warning-unary-request-duration=0s",
        "--experimental-warning-apply-duration=0s", name="batches")
    results.check("request stats" in slow.tail(10_000) and "apply request took too long" in slow.tail(10_000), "former names have the same effect")
    commits = lambda: metric(slow, "etcd_disk_backend_commit_duration_seconds_count")
    before = commits()
    put(slow)
    time.sleep(1)
    show("backend-batch-interval", commits() == before)
    for _ in range(6):
        put(slow)
    show("backend-batch-limit", wait_for(lambda: commits() > before, "a commit after five changes"))
    # Free more than two megabytes, and let the next start return them to the file system.
    for number in range(40):
        put(slow, "x" * 100_000, f"large{number}")
    request(slow.port, "/v3/kv/deleterange", {"key": "bGFyZ2U=", "range_end": "bQ=="})
    revision = json.loads(put(slow)[1])["header"]["revision"]
    request(slow.port, "/v3/kv/compaction", {"revision": revision, "physical": True})
    slow.stop()
    show("bootstrap-defrag-threshold-megabytes", defragments(slow, "--bootstrap-defrag-threshold-megabytes=1"),
         without=defragments(slow))


def logged_requests(kind):
    """Makes some calls, and returns what a server at the level `debug` logs about them."""
    compare = {"key": "aw==", "target": "VALUE", "result": "NOT_EQUAL", "value": "c2VjcmV0"}
    calls = [("kv/put", {"key": "ayL/", "value": "c2VjcmV0"}), ("kv/range", {"key": "YQ==", "range_end": "eg==", "limit": 3, "sort_order": "DESCEND"}),
             ("kv/txn", {"compare": [compare], "failure": [{"request_put": {"key": "aw==", "value": "c2VjcmV0"}}]}),
             ("kv/deleterange", {"key": "aw==", "prev_kv": True}), ("auth/user/add", {"name": "anna", "password": "secret"})]
    server = Server(kind, name="debug-" + kind, flags=["--log-level=debug"]).start()
    for path, body in calls:
        request(server.port, "/v3/" + path, body)
    server.stop()
    lines = [json.loads(line) for line in server.tail(10_000).splitlines() if '"request stats"' in line and '"debug"' in line]
    # etcd logs no sizes for the last call, and counts only one branch of a transaction.
    sizes = lambda line: (line["request size"], line["response size"]) if re.search("Put|Range", line["response type"]) else ()
    # In a transaction, etcd also writes an empty branch, and fewer spaces.
    content = lambda line: line["request content"].replace("success:<> ", "").replace("> > ", ">>")
    return [(line["response type"], content(line), *sizes(line)) for line in lines[-len(calls):]]


def debugging():
    ours, wanted = logged_requests("ours"), logged_requests("real")
    results.check(len(wanted) == 5 and ours == wanted, "--log-level=debug logs each request as etcd does", f"{ours}\nbut etcd:\n{wanted}")


def defragments(server, *flags):
    server.flags = list(flags)
    open(server.log, "w").close()
    server.start()
    end = time.monotonic() + 5
    while "finished defragmenting" not in server.tail(1000) and time.monotonic() < end:
        time.sleep(0.1)
    server.stop()
    return "finished defragmenting" in server.tail(1000)


def programs():
    """Flags whose effect is the output of a short run."""
    def run(*arguments):
        done = subprocess.run([OURS, *arguments], capture_output=True, text=True, cwd=work_directory(), timeout=60)
        return done.returncode, done.stdout + done.stderr
    show("version", run("--version")[1].startswith("etcd Version: "))
    show("logger", "unknown logger option" in run("--logger=capnslog")[1])
    path = os.path.join(work_directory(), "etcd.conf")
    with open(path, "w") as file:
        file.write("election-timeout: 1\n")
    show("config-file", "--election-timeout[1ms]" in run("--config-file", path)[1])


# ---- Elections --------------------------------------------------------------------------------------------

def lonely():
    """Members whose cluster has no majority campaign again and again."""
    def campaigns(*flags):
        port, = free_ports(1)
        server = Server("ours", name="lonely", flags=["--heartbeat-interval=50", f"--initial-cluster=default=http://127.0.0.1:2380,b=http://127.0.0.1:{port}", *flags])
        server.spawn()
        time.sleep(8)
        text = server.tail(1000)
        server.kill()
        return max([0, *(int(term) for term in re.findall(r'"term":(\d+)', text))])
    with ThreadPoolExecutor() as pool:
        often, seldom, asking = pool.map(lambda flags: campaigns(*flags), (
            ["--pre-vote=false", "--election-timeout=500"], ["--pre-vote=false", "--election-timeout=20000"], ["--election-timeout=500"]))
    show("election-timeout", often > 3, without=seldom > 3)
    show("pre-vote", often > 3, without=asking > 3)


def clusters():
    """Two clusters of three members. One of them waits longer before elections, and changes its members at once."""
    def observe(*flags):
        cluster = Cluster(["ours"] * 3, flags=["--election-timeout=8000", *flags])
        try:
            begin = time.monotonic()
            for member in cluster.members:
                member.spawn()
            leader = cluster.leader()
            first = time.monotonic() - begin
            # The strict check rejects changes until all members have been connected for five seconds.
            restarted = cluster.followers()[0]
            restarted.kill()
            restarted.spawn()
            restarted.wait_until_ready()
            try:
                leader.ask("MemberAdd", pb.MemberAddRequest(peerURLs=["http://127.0.0.1:9"], isLearner=True))
                accepts = True
            except grpc.RpcError:
                accepts = False
            begin = time.monotonic()
            follower = cluster.followers()[0]
            leader.kill()
            cluster.leader()
            second = time.monotonic() - begin
            # The member that now leads sends more than the system keeps for a member that reads nothing.
            leader = cluster.leader()
            follower = next(member for member in cluster.running if member is not leader)
            follower.pause()
            with ThreadPoolExecutor(12) as pool:
                list(pool.map(lambda number: quietly(leader, number), range(12)))
            time.sleep(13)
            return first, accepts, second, leader.tail(1000)
        finally:
            cluster.close()

    def quietly(leader, number):
        try:
            leader.ask("Put", pb.PutRequest(key=b"%d" % number, value=bytes(1_400_000)), timeout=1)
        except grpc.RpcError:
            pass

    with ThreadPoolExecutor() as pool:
        patient, usual = pool.map(lambda flags: observe(*flags), (
            ["--initial-election-tick-advance=false", "--strict-reconfig-check=false", "--experimental-early-election=false",
             "--raft-read-timeout=9s", "--raft-write-timeout=6s"], []))
    # A timeout begins with the last heartbeat, which the leader sent up to 0.1 s before it was killed.
    long = 7.7
    show("initial-election-tick-advance", patient[0] > long, without=usual[0] > long, measured=f"{patient[0]:.2f} s, {usual[0]:.2f} s")
    show("strict-reconfig-check", patient[1], without=usual[1])
    show("experimental-early-election", patient[2] > long, without=usual[2] > long, measured=f"{patient[2]:.2f} s, {usual[2]:.2f} s")
    show("raft-read-timeout", "sent nothing for 9000 ms" in patient[3])
    show("raft-write-timeout", "waiting bytes in 6000 ms" in patient[3])


# ---- TLS --------------------------------------------------------------------------------------------------

def is_accepted(port, *certificate, version=None, path="/version"):
    """Whether a server accepts a client with this certificate or this version of TLS."""
    context = ssl._create_unverified_context()
    if certificate:
        context.load_cert_chain(*certificate)
    if version:
        context.minimum_version = context.maximum_version = version
    try:
        return request(port, path, context=context)[0] == 200
    except OSError:
        return False


def encrypted():
    folder = certificates()
    client = lambda name: (f"{folder}/{name}.pem", f"{folder}/{name}.key")

    def listening(*flags, name):
        """A member that uses TLS on both ports and waits for another one, which this function plays."""
        server = Server("ours", name=name)
        other, = free_ports(1)
        server.flags = [
            f"--listen-client-urls=https://127.0.0.1:{server.client_port}", "--auto-tls",
            f"--listen-peer-urls=https://127.0.0.1:{server.peer_port}", "--initial-advertise-peer-urls=https://127.0.0.1:2380",
            f"--initial-cluster=default=https://127.0.0.1:2380,b=https://127.0.0.1:{other}",
            f"--peer-cert-file={folder}/server.pem", f"--peer-key-file={folder}/server.key", "--peer-skip-client-san-verification", *flags]
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*client("server"))
        context.load_verify_locations(f"{folder}/ca.pem")
        context.verify_mode = ssl.CERT_REQUIRED
        names = []
        with socket.create_server(("127.0.0.1", other)) as listener:
            listener.settimeout(30)
            server.spawn()
            while not names:
                connection, _ = listener.accept()
                try:
                    with context.wrap_socket(connection, server_side=True) as session:
                        names += [dict(pair[0] for pair in session.getpeercert()["subject"])["commonName"]]
                except OSError as error:
                    names += [str(error)]
        wait_for(lambda: is_accepted(server.peer_port, *client("alice")), "the peer port")
        return server, names[0]

    ca = f"--peer-trusted-ca-file={folder}/ca.pem"
    one, name = listening(
        ca, "--peer-client-cert-auth", f"--peer-client-cert-file={folder}/elsewhere.pem", f"--peer-client-key-file={folder}/elsewhere.key",
        "--tls-min-version=TLS1.3", name="client")
    two, _ = listening(
        ca, "--peer-cert-allowed-hostname=alice.example", f"--peer-crl-file={folder}/revoked.der", "--tls-max-version=TLS1.2", name="host")
    three, _ = listening(ca, "--peer-cert-allowed-cn=alice", name="cn")
    show("peer-client-cert-file peer-client-key-file", name == "db")
    show("peer-client-cert-auth", not is_accepted(one.peer_port))
    show("peer-cert-allowed-cn", not is_accepted(three.peer_port, *client("elsewhere")), without=not is_accepted(one.peer_port, *client("elsewhere")))
    show("peer-cert-allowed-hostname", not is_accepted(two.peer_port, *client("elsewhere")))
    show("peer-crl-file", not is_accepted(two.peer_port, *client("revoked")))
    old, new = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
    show("tls-min-version", not is_accepted(one.peer_port, *client("alice"), version=old), without=not is_accepted(two.peer_port, *client("alice"), version=old))
    show("tls-max-version", not is_accepted(two.peer_port, *client("alice"), version=new), without=not is_accepted(one.peer_port, *client("alice"), version=new))
    show("auto-tls", os.path.exists(f"{one.directory}/fixtures/client/cert.pem"))
    for server in (one, two, three):
        server.kill()


# ---- Discovery --------------------------------------------------------------------------------------------

def discovered():
    """A member finds its cluster through another one that requires TLS, a client certificate and a password."""
    folder = certificates()
    service = Server("ours", name="service")
    service.flags = [
        f"--listen-client-urls=https://127.0.0.1:{service.client_port}", f"--cert-file={folder}/server.pem", f"--key-file={folder}/server.key",
        f"--trusted-ca-file={folder}/ca.pem", "--client-cert-auth"]
    service.spawn()
    context = ssl._create_unverified_context()
    context.load_cert_chain(f"{folder}/alice.pem", f"{folder}/alice.key")
    wait_for(lambda: is_accepted(service.port, f"{folder}/alice.pem", f"{folder}/alice.key"), "the discovery service")
    call = lambda path, body: request(service.port, "/v3/" + path, body, context=context)
    for token in ("t1", "t2"):
        key = f"/_etcd/registry/{token}/_config/size".encode()
        call("kv/put", {"key": base64.b64encode(key).decode(), "value": "MQ=="})
    for path, body in (("user/add", {"name": "root", "password": "p"}), ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
        call("auth/" + path, body)
    common = [f"--discovery-endpoints=127.0.0.1:{service.port}", "--discovery-insecure-transport=false", "--discovery-user=root",
              "--discovery-password=p", f"--discovery-cert={folder}/alice.pem", f"--discovery-key={folder}/alice.key", "--initial-cluster="]
    start("--discovery-token=t1", f"--discovery-cacert={folder}/ca.pem", *common, name="found")
    show("discovery-token discovery-endpoints discovery-insecure-transport discovery-user discovery-password discovery-cert discovery-key "
         "discovery-cacert", True)
    start("--discovery-token=t2", "--discovery-insecure-skip-tls-verify", *common, name="trusting")
    show("discovery-insecure-skip-tls-verify", True)


def patience():
    """Time limits of a member that looks for its cluster. The other side listens, but never replies."""
    def observe(scheme, seconds, *flags):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(30)
            server = Server("ours", name="patient", flags=[
                "--initial-cluster=", "--discovery-token=t", f"--discovery-endpoints={scheme}://127.0.0.1:{listener.getsockname()[1]}", *flags])
            server.spawn()
            connection, _ = listener.accept()
            begin = time.monotonic()
            with connection:
                if scheme == "http":
                    connection.sendall(bytes([0, 0, 0, 4, 0, 0, 0, 0, 0]))
                    connection.recv(24, socket.MSG_WAITALL)
                found = read_frames(connection, seconds)
            server.kill()
            return found, time.monotonic() - begin

    with ThreadPoolExecutor() as pool:
        dialing, asking, pinging, usual = pool.map(lambda arguments: observe(*arguments), (
            ("https", 6, "--discovery-dial-timeout=20s"), ("http", 6, "--discovery-request-timeout=1s"),
            ("http", 25, "--discovery-request-timeout=1h", "--discovery-keepalive-time=13s", "--discovery-keepalive-timeout=1s"),
            ("https", 6)))
    show("discovery-dial-timeout", dialing[1] > 5.5, without=usual[1] > 5.5)
    show("discovery-request-timeout", any(each and each[0] == 3 for each in asking[0]) or None in asking[0])
    # By default, the first ping is due after 10 seconds, and its response after 6 more.
    show("discovery-keepalive-time", (6, 0) in [each[:2] for each in pinging[0] if each] and pinging[1] > 13)
    show("discovery-keepalive-timeout", None in pinging[0] and pinging[1] < 18.5)


# ---- The table --------------------------------------------------------------------------------------------

def groups(program):
    """The flags in the output of --help, by the title of their group."""
    text = subprocess.run([program, "--help"], capture_output=True, text=True, timeout=60)
    found, title = {}, ""
    for line in (text.stdout + text.stderr).splitlines():
        if re.match(r"\S.*:$", line):
            title = re.match(r"\w*", line)[0]
        elif flag := re.match(r"\s+--([a-z0-9-]+) '(.*)'$", line):
            found[flag[1]] = (title, flag[2])
    return found


def another(default):
    """A valid value that is not the default."""
    return {"false": "true", "true": "false"}.get(default) or ("7s" if re.match(r"[\dm]+s$", default) else "7")


def classify(flag, title, default):
    """Returns the cell for a flag, and whether everything about it is as promised."""
    if title in ("Accepted", "Missing", "Obsolete", "Removed"):
        # An invalid value of another flag ends the server before it opens any file.
        value = another(default)
        done = subprocess.run([OURS, f"--{flag}={value}", "--logger=x"], capture_output=True, text=True, cwd=work_directory(), timeout=60)
        text = done.stderr
        if title == "Missing":
            return "rejected", done.returncode == 2 and text.startswith(f"flag provided but not defined: -{flag}\n")
        if title == "Removed":
            return "removed", done.returncode == 1 and text.count(f"etcd 3.7 has removed --{flag}. Use --") == 1
        warns = f"--{flag}={value} has no effect" in text
        return ("warned", warns) if title == "Accepted" else ("obsolete", done.returncode == 1 and not warns)
    if flag in ELSEWHERE:
        path, words = ELSEWHERE[flag]
        with open(os.path.join(CHECKOUT, path)) as file:
            return f"works      {path}", words in file.read()
    return "works" if flag in seen else "NOT CLASSIFIED", seen.get(flag, False)


def main():
    with ThreadPoolExecutor(3) as pool:
        jobs = [pool.submit(job) for job in (many, clusters, patience, few, lonely, encrypted, discovered, programs, debugging)]
        for error in filter(None, (job.exception() for job in jobs)):
            results.check(False, f"{type(error).__name__}: {error}")
    ours = groups(OURS)
    reference = {flag for kind in ("real", "old") for flag in groups(PROGRAMS[kind])} | set(NEWER)
    warned = 0
    for flag in sorted(set(ours) | reference):
        # A flag that the help does not contain was removed in etcd 3.5, and is rejected like any unknown word.
        cell, is_right = classify(flag, *ours.get(flag, ("Missing", "false")))
        warned += cell == "warned"
        results.check(is_right, f"{flag:58} {cell}", f"      {figures.get(flag, '')}")
    if warned > 15:
        results.check(False, f"{warned} flags have no effect; at most 15 may")
    results.finish()


if __name__ == "__main__":
    main()
