"""test_grpc_proxy.py: `etcd grpc-proxy` gives clients the same results while taking load off the members.

Three members are behind most proxies. Their own metrics show how many watches, renewals and reads have reached them.
test_client_libraries.py uses two client libraries through a proxy.
"""

import json
import os
import queue
import re
import signal
import ssl
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import grpc
import pytest
from proxy_clients import Client, Stream, Watch, etcdctl, metric, page, proxy_metric, watchers

from harness.api import METHODS, pb
from harness.members import PATIENCE, STEADY, Cluster, retry, wait_for
from harness.servers import (
    ETCDCTL,
    IS_LONG,
    PROGRAMS,
    Proxy,
    Server,
    at_end,
    certificates,
    free_ports,
    program,
    work_directory,
)


@pytest.fixture(scope="module")
def cluster():
    """Shared by the tests, which use different keys.

    Tests that need short leases use `server`, because here every lease outlasts the long election timeout.
    """
    return Cluster(["ours"] * 3, STEADY).start()


@pytest.fixture
def start():
    """Starts a proxy in front of some members. It must survive the test."""
    proxies = []

    def start(members, *flags):
        proxies.append(Proxy(members, flags))
        return proxies[-1].start()

    yield start
    assert all(proxy.process is None or proxy.process.poll() is None for proxy in proxies), "a proxy has ended"


# ---- Watches ------------------------------------------------------------------------------------------------


def test_2000_equal_watchers_are_one_at_the_members_and_each_receives_each_event(cluster, start):
    proxy = start(cluster.members)
    client = Client(proxy)

    # Open four streams with 500 identical watchers each. All but the first of the 2,000 count as coalesced.
    streams = [Watch(Client(proxy), b"equal") for _ in range(4)]
    for stream in streams:
        for _ in range(499):
            stream.add(b"equal")
    for stream in streams:
        assert [stream.next().watch_id for _ in range(499)] == list(range(1, 500))
    # A watcher that wants previous values can't share their watch.
    different = Watch(client, b"equal", prev_kv=True)
    wait_for(lambda: watchers(cluster) == 2, "one watch of each kind")
    assert proxy_metric(proxy, "watchers_coalescing_total") == 1999

    # Each stream gets both events for each of its 500 watchers.
    revisions = [client.put(b"equal", b"1"), client.put(b"equal", b"2")]
    for stream in streams:
        received = {}
        while sum(map(len, received.values())) < 1000:
            reply = stream.next()
            received.setdefault(reply.watch_id, []).extend(
                (event.kv.mod_revision, event.HasField("prev_kv")) for event in reply.events
            )
        assert received == {number: [(revision, False) for revision in revisions] for number in range(500)}
        stream.close()
    assert proxy_metric(proxy, "events_coalescing_total") == 2 * 1999

    # The separate watcher's two events can arrive in one response or in two.
    events = different.next().events
    assert (events[1] if len(events) > 1 else different.next().events[0]).prev_kv.value == b"1"
    different.close()
    wait_for(lambda: watchers(cluster) == 0, "the end of the watches")


def test_watch_requests_are_answered_as_by_a_member(cluster, start):
    """IDs, cancellations, progress, fragments and compactions."""

    def conversation(server, key):
        """Runs a fixed sequence of watch requests, and returns a summary of the responses."""
        client = Client(server)
        first = client.put(key + b"0")
        watch = Watch(client, key, range_end=key + b"z", watch_id=1, fragment=True, prev_kv=True)
        # Two watchers with automatic IDs, one with a duplicate ID, and one with an empty range.
        replies = [watch.created] + [
            watch.add(b"quiet", **fields).next() for fields in ({}, {}, {"watch_id": 1}, {"range_end": b"a"})
        ]
        replies.append(watch.send(cancel_request=pb.WatchCancelRequest(watch_id=2)).next())

        # Deleting three large values at once produces a response that has to be fragmented.
        for number in range(3):
            client.put(key + b"%d" % number, b"x" * 900_000)
            replies.append(watch.next())
        last = client.ask("DeleteRange", key=key, range_end=key + b"z").header.revision
        parts = [watch.next()]
        while parts[-1].fragment:
            parts.append(watch.next())
        assert len(parts) > 1 and sum(len(part.events) for part in parts) == 3, len(parts)

        # Compact, and then request progress and watch from a compacted revision.
        client.ask("Compact", revision=last, physical=True)
        for member in cluster.members:
            member.ask("Range", pb.RangeRequest(key=b"all have applied it"), PATIENCE)
        progress = watch.send(progress_request=pb.WatchProgressRequest()).next()
        assert progress.header.revision == last
        replies += [progress, watch.add(key, start_revision=first).next(), watch.next()]
        assert replies[-1].compact_revision == last
        watch.close()
        return [
            (reply.watch_id, reply.created, reply.canceled, reply.cancel_reason, len(reply.events)) for reply in replies
        ]

    direct = conversation(cluster.members[0], b"direct")
    proxied = conversation(start(cluster.members), b"proxied")
    assert direct == proxied


def test_a_watcher_that_reads_nothing_delays_no_other_is_not_buffered_for_and_misses_nothing(cluster, start):
    proxy = start(cluster.members)
    client = Client(proxy)
    # Without BDP probes, gRPC doesn't grow its flow-control window, so the proxy soon feels backpressure.
    slow = Watch(Client(proxy, options=[("grpc.http2.bdp_probe", 0)]), b"slow")
    fast = Watch(client, b"slow")
    wait_for(lambda: proxy_metric(proxy, "watchers_coalescing_total") == 1, "a shared watch")
    revisions = []
    for _ in range(24):
        revisions.append(client.put(b"slow", b"x" * 500_000))
        assert fast.until(revisions[-1]) == revisions[-1:]
    assert proxy_metric(proxy, "watchers_coalescing_total") == 0, "the slow watcher has not left the watch"
    assert slow.until(revisions[-1]) == revisions
    last = client.put(b"slow")
    assert slow.until(last) == fast.until(last) == [last]


def test_a_watcher_neither_repeats_nor_misses_events_when_it_moves_between_watches(cluster, start):
    proxy = start(cluster.members)
    client = Client(proxy)
    old = [client.put(b"lag") for _ in range(3)]
    for member in cluster.members:
        member.ask("Range", pb.RangeRequest(key=b"lag"), PATIENCE)
    now = Watch(client, b"lag")
    past = Watch(client, b"lag", start_revision=old[1])
    future = Watch(client, b"lag", start_revision=old[-1] + 3)
    assert past.until(old[-1]) == old[1:]
    wait_for(lambda: watchers(cluster) == 1, "one watch")
    new = [client.put(b"lag") for _ in range(4)]
    assert (now.until(new[-1]), past.until(new[-1]), future.until(new[-1])) == (new, new, new[2:])


# ---- Leases, the cache, and everything else -----------------------------------------------------------------


def test_600_keep_alives_cause_few_renewals_and_a_lease_expires_when_they_stop(server, start):
    proxy = start([server])
    client = Client(proxy)
    leases = [client.ask("LeaseGrant", TTL=ttl).ID for ttl in (1000, 2000)]
    streams = [Stream(Client(proxy), "LeaseKeepAlive") for _ in range(3)]
    # Lease 5 doesn't exist, so its TTL is 0.
    assert [stream.send(ID=5).next().TTL for stream in streams] == [0] * 3
    before = metric(server, "etcd_debugging_lease_renewed_total")

    # Pause the proxy while the keepalives queue up, so it receives them together and can coalesce them.
    proxy.process.send_signal(signal.SIGSTOP)
    for stream in streams:
        for lease in leases * 100:
            stream.send(ID=lease)
        stream.requests.put(None)
    wait_for(lambda: all(stream.requests.empty() for stream in streams), "the requests to be sent")
    proxy.process.send_signal(signal.SIGCONT)
    for stream in streams:
        replies = [pb.LeaseKeepAliveResponse.FromString(reply) for reply in stream.call]
        assert (
            sorted((reply.TTL, reply.ID) for reply in replies) == [(1000, leases[0])] * 100 + [(2000, leases[1])] * 100
        )
    renewals = metric(server, "etcd_debugging_lease_renewed_total") - before
    assert 2 <= renewals <= 30, renewals
    short = client.ask("LeaseGrant", TTL=2).ID
    Stream(client, "LeaseKeepAlive").send(ID=short).next()
    wait_for(lambda: client.ask("LeaseTimeToLive", ID=short).TTL == -1, "the lease to expire")


def test_serializable_reads_come_from_the_cache_until_a_write_or_their_expiry(cluster, start):
    member = cluster.members[0]
    proxy = start([member], "--cache-ttl=1h")
    client = Client(proxy)
    direct = Client(member)

    def read():
        return client.values(b"cache/", range_end=b"cache0", serializable=True)

    client.put(b"cache/a", b"1")
    before = metric(member, "etcd_mvcc_range_total")
    assert [read() for _ in range(100)] == [[b"1"]] * 100
    assert metric(member, "etcd_mvcc_range_total") - before == 1
    assert [proxy_metric(proxy, f"cache_{name}_total") for name in ("hits", "misses", "keys")] == [99, 1, 1]

    # A write that bypasses the proxy, or is outside the range, leaves the stale entry in the cache.
    direct.put(b"cache/a", b"2")
    client.put(b"cache0")
    assert read() == [b"1"] and client.values(b"cache/", range_end=b"cache0") == [b"2"]

    # Any write to the range through the proxy invalidates it.
    lease = client.ask("LeaseGrant", TTL=1000).ID
    nested = pb.RequestOp(
        request_txn=pb.TxnRequest(success=[pb.RequestOp(request_put=pb.PutRequest(key=b"cache/c", value=b"4"))])
    )
    for call, fields, expected in (
        ("Put", dict(key=b"cache/b", value=b"3", lease=lease), [b"2", b"3"]),
        ("LeaseRevoke", dict(ID=lease), [b"2"]),
        ("Txn", dict(success=[nested]), [b"2", b"4"]),
        ("DeleteRange", dict(key=b"cache", range_end=b"cache/b"), [b"4"]),
    ):
        client.ask(call, **fields)
        assert read() == expected, call

    # The cache holds at most 2,048 entries (ReadCache.swift).
    for number in range(2100):
        client.values(b"%d" % number, serializable=True)
    assert proxy_metric(proxy, "cache_keys_total") == 2048

    # With the default TTL, a stale entry soon expires.
    client = Client(start([member]))
    assert read() == [b"4"]
    direct.put(b"cache/c", b"5")
    wait_for(lambda: read() == [b"5"], "the entry to expire")


class FakeMember:
    """A member whose replies the test chooses: each call waits in `calls` until `reply` is called."""

    def __init__(self):
        self.calls = queue.Queue()
        self.clients = ThreadPoolExecutor()
        self.server = grpc.server(ThreadPoolExecutor(4))
        handlers = dict.fromkeys(("Range", "Put"), grpc.unary_unary_rpc_method_handler(self.wait))
        self.server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("etcdserverpb.KV", handlers)])
        self.address = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        self.server.start()
        at_end(self.clients.shutdown, wait=False)
        at_end(self.server.stop, 0)

    def wait(self, request, context):
        """Handles an RPC by blocking until the test supplies its reply."""
        replies = queue.Queue()
        self.calls.put((request, replies))
        return replies.get(timeout=PATIENCE)

    def take(self):
        """Returns the next incoming call: its encoded request, and the queue for its reply."""
        return self.calls.get(timeout=PATIENCE)

    def reply(self, call, revision):
        """Replies with only a header, which is a valid response to both a range and a put."""
        call[1].put(pb.RangeResponse(header=pb.ResponseHeader(revision=revision)).SerializeToString())

    def ask(self, client, name, revision, **fields):
        """Makes a call that must reach this member, and returns the revision that the client receives."""
        result = self.clients.submit(client.ask, name, key=b"a", **fields)
        self.reply(self.take(), revision)
        return result.result().header.revision


def test_the_cache_keeps_no_reply_that_a_write_has_overtaken_or_that_lacks_a_write(start):
    member = FakeMember()
    client = Client(start([member], "--cache-ttl=1h"))

    # A put at revision 6 overtakes a read at revision 5.
    overtaken = member.clients.submit(client.ask, "Range", key=b"a", serializable=True)
    read = member.take()
    member.ask(client, "Put", 6)
    member.reply(read, 5)
    assert overtaken.result().header.revision == 5

    # Neither that reply nor one from revision 4 is cached, so both reads reach the member. Revision 6 is cached.
    assert [member.ask(client, "Range", revision, serializable=True) for revision in (4, 6)] == [4, 6]
    assert client.ask("Range", key=b"a", serializable=True).header.revision == 6


def test_serializable_reads_can_be_kept_in_order(start):
    member = FakeMember()
    client = Client(start([member], "--cache-ttl=1h", "--experimental-serializable-ordering"))
    assert [member.ask(client, "Range", 7, serializable=True), member.ask(client, "Range", 9)] == [7, 9]
    # The proxy has seen revision 9, so it discards a reply from revision 8 and retries with a linearizable read.
    ordered = member.clients.submit(client.ask, "Range", key=b"a", serializable=True)
    member.reply(member.take(), 8)
    again = member.take()
    member.reply(again, 9)
    assert not pb.RangeRequest.FromString(again[0]).serializable and ordered.result().header.revision == 9


def test_a_client_that_reads_none_of_60_long_lists_delays_no_other_and_most_of_them_wait_for_memory(cluster, start):
    proxy = start(cluster.members[:1], "--max-client-memory-bytes=200000000")
    client = Client(proxy)
    slow = Client(proxy, options=[("grpc.http2.bdp_probe", 0)])
    for number in range(2):
        client.put(b"list/%d" % number, b"x" * 500_000)
    request = pb.RangeRequest(key=b"list/", range_end=b"list0").SerializeToString()
    calls = [slow.channel.unary_stream(METHODS["Range"].path)(request, timeout=PATIENCE) for _ in range(60)]
    # Wait until at least 40 of the lists have had to wait for memory.
    wait_for(lambda: re.search(r'"waited"} [456]\d\b', page(proxy, "/proxy/metrics")[1]), "that the lists wait")
    # A short call on the same connection does not wait.
    assert slow.values(b"list/2") == [] and len(client.values(b"list/", range_end=b"list0")) == 2
    with ThreadPoolExecutor(len(calls)) as pool:
        assert (
            list(pool.map(lambda call: [len(pb.RangeResponse.FromString(reply).kvs) for reply in call], calls))
            == [[2]] * 60
        )


def test_a_client_with_more_streams_than_a_member_allows_on_a_connection_blocks_no_other(start):
    member = Server("ours", flags=["--max-concurrent-streams=25"]).start()
    proxy = start([member])
    greedy = Client(proxy)
    client = Client(proxy)

    def descriptors():
        return len(os.listdir(f"/proc/{member.pid}/fd"))

    client.put(b"many/0")
    before = descriptors()
    health = [greedy.channel.unary_stream("/grpc.health.v1.Health/Watch")(b"", timeout=PATIENCE) for _ in range(60)]
    for call in health:
        next(call)
    watch = Watch(greedy, b"many/0")
    for number in range(1, 60):
        assert watch.add(b"many/%d" % number).next().created
    for number in (0, 59):
        revision = client.put(b"many/%d" % number)
        assert watch.until(revision) == [revision]
    # At 25 streams per connection, 120 streams fit on five.
    assert descriptors() - before <= 5, f"{descriptors() - before} more connections for 120 streams"
    watch.close()
    for call in health:
        call.cancel()
    wait_for(lambda: descriptors() <= before, "the end of the additional connections")
    member.stop()


def test_a_namespace_has_its_own_keys_watches_locks_and_elections(cluster, start):
    proxy = start(cluster.members, "--namespace=app/")
    client = Client(proxy)
    direct = Client(cluster.members[0])
    lease = client.ask("LeaseGrant", TTL=1000).ID
    # "app" and "app0" sort just before and after the namespace, so its clients must never see them.
    watch = Watch(client, b"", range_end=b"\0", prev_kv=True, start_revision=direct.put(b"app", b"before"))
    direct.put(b"app0", b"after", lease=lease)
    client.put(b"a", b"1", lease=lease)
    assert client.ask("Put", key=b"a", value=b"2", lease=lease, prev_kv=True).prev_kv.key == b"a"
    assert direct.values(b"app/a") == [b"2"]
    events = []
    while len(events) < 2:
        events += [(event.kv.key, event.prev_kv.key) for event in watch.next().events]
    assert events == [(b"a", b""), (b"a", b"a")], events
    assert etcdctl(proxy, "get", "", "--from-key") == "a\n2\n"
    assert etcdctl(proxy, "txn", text='value("a") = "2"\n\nput b 3\nget a c\n\n\n') == "SUCCESS\n\nOK\n\na\n2\nb\n3\n"
    assert client.ask("LeaseTimeToLive", ID=lease, keys=True).keys == [b"a"]
    assert "key is not provided" in client.error("Range", range_end=b"z")
    assert "key is not provided" in client.error("Put")
    lock = client.ask("Lock", name=b"lock", lease=lease).key
    assert lock.startswith(b"lock/") and direct.values(b"app/" + lock) == [b""]
    client.ask("Unlock", key=lock)
    leader = client.ask("Campaign", name=b"vote", lease=lease, value=b"me").leader
    client.ask("Proclaim", leader=leader, value=b"still me")
    assert client.ask("Leader", name=b"vote").kv.key == leader.key
    assert direct.values(b"app/" + leader.key) == [b"still me"]
    client.ask("Resign", leader=leader)
    deleted = client.ask("DeleteRange", key=b"\0", range_end=b"\0", prev_kv=True).prev_kvs
    assert [pair.key for pair in deleted] == [b"a", b"b"]
    assert direct.values(b"app", range_end=b"app1") == [b"before", b"after"]


def test_snapshots_limits_and_malformed_requests_pass_through(cluster, start):
    proxy = start(cluster.members, "--max-send-bytes=1000000")
    client = Client(proxy)
    file = os.path.join(work_directory(), "snapshot.db")
    for _ in range(8):
        client.put(b"large", b"x" * 900_000)
    assert "Snapshot saved" in etcdctl(proxy, "snapshot", "save", file)
    assert "larger than max" in client.error("Put", key=b"large", value=b"x" * 1_000_001)
    assert "lease not found" in client.error("LeaseRevoke", ID=5)
    for name in ("Put", "Watch", "LeaseKeepAlive"):
        with pytest.raises(grpc.RpcError) as raised:
            list(client.channel.unary_stream(METHODS[name].path)(b"\x0a\xff", timeout=PATIENCE))
        assert raised.value.code() is grpc.StatusCode.INTERNAL, name


def test_a_client_that_cancels_its_call_leaves_the_queue_of_a_lock(cluster, start):
    client = Client(start(cluster.members))
    first, second = (client.ask("LeaseGrant", TTL=1000).ID for _ in range(2))
    client.ask("Lock", name=b"queue", lease=first)
    waiting = client.channel.unary_unary(METHODS["Lock"].path).future(
        pb.LockRequest(name=b"queue", lease=second).SerializeToString()
    )
    wait_for(lambda: len(client.values(b"queue/", range_end=b"queue0")) == 2, "a second client in the queue")
    waiting.cancel()
    wait_for(lambda: len(client.values(b"queue/", range_end=b"queue0")) == 1, "it to leave")


def test_the_list_of_members_has_the_proxies_that_are_running(cluster, server, start):
    def listed(proxy):
        return sorted(url for member in Client(proxy).ask("MemberList").members for url in member.clientURLs)

    alone = start(cluster.members)
    assert listed(alone) == [alone.address]
    first, second = (start([server], "--resolver-prefix=proxies", "--resolver-ttl=2") for _ in range(2))
    wait_for(lambda: listed(first) == sorted([first.address, second.address]), "both proxies")
    direct = Client(server)
    (entry,) = wait_for(lambda: direct.ask("Range", key=f"proxies/{first.address}".encode()).kvs, "the key of a proxy")
    assert json.loads(entry.value) == {
        "Op": 0,
        "Addr": first.address,
        "Metadata": '{"name":"%s"}' % os.uname().nodename,
    }

    # The dead proxy's key expires, while the live one registers again after losing its lease.
    second.kill()
    direct.error("LeaseRevoke", ID=entry.lease)
    wait_for(
        lambda: [pair.key for pair in direct.ask("Range", key=b"proxies/", range_end=b"proxies0").kvs] == [entry.key],
        "one proxy",
    )


def test_health_and_metrics_are_served_on_both_addresses(cluster, start):
    (port,) = free_ports(1)
    proxy = start(cluster.members, f"--metrics-addr=http://127.0.0.1:{port}")
    for server in (proxy, SimpleNamespace(address=f"127.0.0.1:{port}")):
        wait_for(
            lambda: page(server, "/health") == page(server, "/proxy/health") == (200, '{"health":"true","reason":""}'),
            "health",
        )
        text = wait_for(
            lambda: "etcd_server_has_leader 1" in (text := page(server, "/metrics")[1]) and text,
            "the metrics of a member",
        )
        assert len(re.findall(r"^etcd_grpc_proxy_\w+ 0$", text, re.MULTILINE)) == 5


@pytest.mark.etcd
def test_the_help_has_all_flags_of_etcd():
    real, ours = (
        subprocess.run([PROGRAMS[kind], "grpc-proxy", "start", "--help"], capture_output=True, text=True).stdout
        for kind in ("real", "ours")
    )
    flags = set(re.findall(r"^ +(--[a-z-]+)", real, re.MULTILINE))
    assert len(flags) > 30 and flags <= set(re.findall(r"--[a-z-]+", ours))


def test_a_mistake_in_the_flags_is_reported(server):
    for flag, message in (
        ("--resolver-prefix=a", "invalid resolver-ttl 0"),
        ("--resolver-ttl=5", "invalid resolver-prefix"),
        ("--nothing", "unknown flag"),
        (f"--listen-addr={server.address}", "address already in use"),
        ("--endpoints=ftp://a:1", "scheme"),
    ):
        result = subprocess.run(
            [program("etcd"), "grpc-proxy", "start", flag], capture_output=True, text=True, timeout=PATIENCE
        )
        assert result.returncode == 1 and message in result.stderr, flag


def test_tls_works_with_client_certificates_on_both_sides_and_with_auto_tls(start, monkeypatch):
    monkeypatch.chdir(certificates())
    subprocess.run(
        "openssl req -new -key alice.key -subj /O=proxies | "
        "openssl x509 -req -CA ca.pem -CAkey ca.key -days 2 -out nameless.pem",
        shell=True,
        check=True,
        capture_output=True,
    )
    files = ["--cert-file=server.pem", "--key-file=server.key", "--trusted-ca-file=ca.pem"]
    credentials = grpc.ssl_channel_credentials(
        *(Path(name).read_bytes() for name in ("ca.pem", "alice.key", "alice.pem"))
    )
    secure = Cluster(["ours"], files, credentials=credentials, peer_scheme="http").start()
    towards_members = ["--cacert=ca.pem", "--cert=nameless.pem", "--key=alice.key"]
    proxy = start(secure.members, *files, "--client-crl-file=revoked.crl", *towards_members)
    assert etcdctl(proxy, "--cacert=ca.pem", "--cert=alice.pem", "--key=alice.key", "put", "secret", "1") == "OK\n"
    for name in ("alice", "stranger", "revoked", None):
        context = ssl.create_default_context(cafile="ca.pem")
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if name:
            context.load_cert_chain(f"{name}.pem", f"{name}.key")
        try:
            is_served = page(proxy, "/proxy/metrics", "https", context)[0] == 200
        except OSError:
            is_served = False
        assert is_served == (name == "alice"), name
    automatic = start(secure.members, "--auto-tls", "--data-dir=automatic", *towards_members)
    assert etcdctl(automatic, "--cacert=automatic/fixtures/proxy/cert.pem", "get", "secret") == "secret\n1\n"
    distrustful = start(secure.members, "--cacert=other-ca.pem", *towards_members[1:])
    assert "certificate" in Client(distrustful).error("Range", key=b"secret")


# ---- Failures and users -------------------------------------------------------------------------------------


@pytest.mark.etcd_tools
def test_watches_renewals_and_reads_continue_when_the_leader_is_killed(start):
    """Also checks that the proxy reports itself unhealthy once quorum is lost."""
    # The shared cluster takes long to notice that its leader is gone.
    cluster = Cluster(["ours"] * 3).start()
    proxy = start(cluster.members)
    client = Client(proxy)
    keys = [b"kill%d" % number for number in range(6)]
    lease = retry(lambda: client.ask("LeaseGrant", TTL=1000).ID, "a grant")
    first = retry(lambda: client.put(b"start"), "a write") + 1
    for member in cluster.members:
        member.wait_until_ready(PATIENCE)
    renewals = Stream(client, "LeaseKeepAlive")
    etcdctl_watch = subprocess.Popen(
        [ETCDCTL, f"--endpoints={proxy.address}", "watch", "--prefix", "kill", f"--rev={first}", "-w", "json"],
        env={},
        stdout=subprocess.PIPE,
        text=True,
    )
    at_end(etcdctl_watch.kill)
    stop = threading.Event()

    def write():
        while not stop.wait(0.002 if IS_LONG else 0.01):
            client.error("Put", key=b"kill9")

    writer = threading.Thread(target=write)
    writer.start()
    try:
        # Different ends make different watches, so that each member has some.
        watches = [Watch(client, b"kill", range_end=b"kill:" + key, start_revision=first) for key in keys * 2]

        def leader_with_a_watch():
            """Returns the leader if it serves a watch. Otherwise adds a watch, which might be routed there."""
            if metric(member := cluster.leader(), "etcd_debugging_mvcc_watcher_total"):
                return member
            watches.append(Watch(client, b"kill", range_end=b"kill;%d" % len(watches), start_revision=first))

        leader = wait_for(leader_with_a_watch, "a watch at the leader")
        wait_for(lambda: client.ask("Range", key=b"start").header.revision > first + 50, "events before the failure")
        leader.kill()
        # Each limit makes a different request, so none of these reads comes from the cache.
        assert all(client.values(b"start", serializable=True, limit=limit) == [b""] for limit in range(1, 7))
        watches += [Watch(client, b"kill", range_end=b"kill:" + key, start_revision=first) for key in keys]
        assert [renewals.send(ID=lease).next().TTL for _ in range(3)] == [1000] * 3
        wait_for(lambda: etcdctl(proxy, "put", "kill8", "1") == "OK\n", "a write")
    finally:
        stop.set()
        writer.join()

    # Every watcher must have seen the same events as one that's connected directly to a member.
    last = retry(lambda: client.put(b"kill7"), "a write")
    history = Watch(Client(cluster.running[0]), b"kill", range_end=b"kill:", start_revision=first).until(last)
    assert all(watch.until(last) == history for watch in watches)
    printed = []
    while last not in printed:
        printed += [event["kv"]["mod_revision"] for event in json.loads(etcdctl_watch.stdout.readline())["Events"]]
    etcdctl_watch.kill()
    assert printed[: len(history)] == history

    # Lose quorum. Only the watch that requires a leader fails, and the others resume after the recovery.
    leader_required = Watch(client, b"kill", metadata=[("hasleader", "true")])
    second = cluster.leader()
    second.kill()
    wait_for(lambda: page(proxy, "/health")[0] == 503, "the proxy to be unhealthy")
    with pytest.raises(grpc.RpcError) as raised:
        leader_required.next()
    assert raised.value.details() == "etcdserver: no leader"
    for member in (leader, second):
        member.spawn()
    last = retry(lambda: client.put(b"kill7"), "a write")
    assert all(watch.until(last)[-1] == last for watch in watches)


def test_neither_the_cache_nor_a_shared_watch_shows_data_to_a_client_that_may_not_read_it(start):
    cluster = Cluster(["ours"] * 3, ["--bcrypt-cost=4", *STEADY]).start()
    proxy = start(cluster.members, "--cache-ttl=1h")
    nobody = Client(proxy)
    direct = Client(cluster.leader())
    direct.put(b"private", b"1")
    # This watch began before auth was enabled. No later client may share it.
    Watch(nobody, b"private")
    for name in ("root", "alice", "bob"):
        direct.ask("UserAdd", name=name, password="pw")
        direct.ask("RoleAdd", name=name)
        direct.ask("UserGrantRole", user=name, role=name)
    direct.ask("RoleGrantPermission", name="alice", perm=pb.Permission(key=b"private"))
    nobody.values(b"private", serializable=True)
    nobody.ask("AuthEnable")
    root, alice, bob = (
        Client(proxy, nobody.ask("Authenticate", name=name, password="pw").token) for name in ("root", "alice", "bob")
    )

    def settle():
        """Waits until every member has applied the auth changes, by making a linearizable read at each."""
        for member in cluster.members:
            retry(lambda: Client(member, root.metadata[0][1]).ask("Range", key=b"all have applied it"), "a read")

    settle()
    for _ in range(2):
        Watch(alice, b"private")
    assert alice.values(b"private", serializable=True) == alice.values(b"private", serializable=True) == [b"1"]
    assert proxy_metric(proxy, "cache_hits_total") == 1
    for client, error in (
        (bob, "permission denied"),
        (nobody, "user name is empty"),
        (Client(proxy, "forged.1"), "invalid auth token"),
    ):
        assert error in client.error("Range", key=b"private", serializable=True), error
        assert Watch(client, b"private").created.canceled, error
    assert proxy_metric(proxy, "watchers_coalescing_total") == 1, "only alice's watchers share a watch"
    root.ask("RoleRevokePermission", role="alice", key=b"private")
    settle()
    assert Watch(alice, b"private").created.canceled
    assert "permission denied" in alice.error("Range", key=b"private", serializable=True)
    assert etcdctl(proxy, "--user=root:pw", "get", "private") == "private\n1\n"
