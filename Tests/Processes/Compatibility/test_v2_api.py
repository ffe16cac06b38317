"""test_v2_api.py: a single server answers v2 API requests like etcd 3.4 with --enable-v2.

Both servers begin at the same index, and each write takes one, so status, header fields, body and indexes must be
equal, except for what `comparable` in v2.py removes. The other tests check what Tutorials/reference/v2-api.md
lists as different. test_v2_cluster.py has several members.
"""

import base64
import itertools
import json
import os
import random
import re
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.clients.v2 import OLD_ETCDCTL, ask, compare, ours, pair, random_request, send, v3
from harness.members import PATIENCE, STEADY, wait_for
from harness.servers import Server, program, wanted_seeds

#: v2 error codes, which are distinct from HTTP statuses.
KEY_NOT_FOUND = 100
INVALID_FIELD = 209
RAFT_INTERNAL = 300
HISTORY_CLEARED = 401
#: The server's default --max-txn-ops.
MAX_TXN_OPS = 128


def stored(server, prefix=b"/_v2/keys/"):
    """The keys of the v3 store with this prefix."""
    reply = v3(server, "kv/range", key=prefix, range_end=prefix[:-1] + bytes([prefix[-1] + 1]))
    return [base64.b64decode(pair["key"]).decode() for pair in reply.get("kvs", [])]


# ---- Comparisons -------------------------------------------------------------------------------------------

#: Requests as `METHOD PATH [BODY]`, separated by newlines or bars. Relative paths are under /v2/keys.
KEYS = """
GET /v2/keys | GET /v2/keys/ | GET a | HEAD a | PUT a value=1 | PUT a value=2 | GET a | HEAD a | GET a?quorum=true
PATCH a | GET a/ | GET a/b/c
PUT a?value=query | PUT a?value=query value=body | PUT a value=1&value=2&unknown=3 | PUT a | GET a
PUT a value=%3C%26%22%0A%C3%A4+%E2%80%A8
PUT %C3%A4%20b value=1 | PUT a%2Fb value=1 | PUT x%2Fy value=1 | PUT /v2/keys//a value=1 | GET /v2/keys/x/../a
PUT bytes value=%FF%00
PUT a value=%zz | PUT a value=%4 | PUT a value=1;2 | PUT a?ttl=x | PUT a?ttl=-1 | PUT a?ttl=%2B1 | PUT a?prevIndex=x
PUT a?prevIndex=
GET a?waitIndex=-1 | GET a?recursive=2 | GET a?sorted=yes | GET a?wait= | GET a?dir=x | GET a?quorum=x
GET a?stream=x | PUT a?wait=true
PUT a?prevValue= | PUT a?noValueOnSuccess=x | PUT a?prevExist=x | PUT a?refresh=x | PUT a?refresh=true
PUT a?refresh=true&ttl=1000&value=1
PUT a?ttl=x&prevExist=x&recursive=x | PUT a?prevIndex=99999999999999999999 | PUT a?prevIndex=18446744073709551615
PUT a?prevExist=false value=1 | PUT b?prevExist=true value=1 | PUT b?prevExist=false value=1
PUT b?prevExist=true value=2
PUT b?prevValue=1 value=3 | PUT b?prevIndex=1 value=3 | PUT b?prevValue=1&prevIndex=1 value=3
PUT b?prevValue=2 value=3
PUT b?prevValue=3&noValueOnSuccess=true value=4 | PUT c?noValueOnSuccess=true value=4 | DELETE c?noValueOnSuccess=true
DELETE b?prevValue=3 | DELETE b?prevValue=4 | DELETE b | PUT t value=1&ttl=1000 | GET t
PUT t?refresh=true&ttl=2000&prevExist=true
PUT t?refresh=true&ttl=3000 | PUT t?refresh=true&ttl=4000&prevValue=1 | PUT u?refresh=true&ttl=1000
PUT t?prevExist=true&ttl= value=2 | GET t
PUT d?dir=true | PUT d?dir=true | PUT d value=1 | PUT d?dir=true&prevExist=false
PUT d?dir=true&prevExist=true&ttl=1000 | GET d
PUT d?prevExist=true value=1 | PUT d?prevValue=1 value=1 | PUT d/e/f/g value=1 | PUT d/e-1 value=1
PUT d/_hidden/h value=1 | GET d?sorted=true
GET d?recursive=true&sorted=true | GET d/_hidden | PUT d/e/f/g/h value=1 | DELETE d | DELETE d?dir=true
DELETE d?prevValue=1 | PUT a?dir=true
POST q value=1 | POST q value=2&ttl=1000 | POST q?dir=true | POST t value=1 | POST /v2/keys value=1
POST r/s value=1 | GET q?sorted=true
GET ?sorted=true&recursive=true | PUT /v2/keys value=1 | PUT /v2/keys?prevExist=true
DELETE /v2/keys?recursive=true | DELETE /v2/keys?prevValue=1
DELETE d?recursive=true | GET d/e | DELETE a?dir=true | GET b?wait=true&waitIndex=5 | GET d?wait=true&waitIndex=5
GET t?wait=true&quorum=true
GET q?wait=true&waitIndex=5&recursive=true | GET ?wait=true&waitIndex=6&recursive=true
GET /v2/members | GET /v2/members/ | GET /v2/members/leader | GET /v2/members/x | HEAD /v2/members
GET /v2/machines | PUT /v2/machines
POST /v2/members peerURLs=x | POST /v2/members {"peerURLs":["bad"]} | POST /v2/members {"peerURLs":[]}
DELETE /v2/members | DELETE /v2/members/x
POST /v2/members {"peerURLs":["http://127.0.0.1:2380"]} | DELETE /v2/members/12ab
PUT /v2/members/12ab {"peerURLs":["http://127.0.0.1:1"]}
GET /v2/stats/leader | PUT /v2/stats/self | GET /v2/stats/x | GET /v2/nothing
"""

#: Arguments for the v2 etcdctl, separated in the same way.
COMMANDS = """
set /color blue | get /color | -o extended get /color | mk /color red | mk /shape round | update /shape flat
update /none 1 | mkdir /app
set /app/port 80 --swap-with-value 1 | set /app/port 80 | set /app/port 81 --swap-with-value 80
mk --in-order /jobs one | ls --sort
ls --sort --recursive -p / | get /app | rm /app | rmdir /app | rm --with-value 81 /app/port | rmdir /app
setdir /new | updatedir /new
rm -r /jobs | watch --after-index 3 /color | watch --recursive --after-index 5 / | -o json get /shape | member list
"""


def lines(text):
    return [line for line in re.split(r" \| |\n", text) if line]


@pytest.mark.releases
def test_chosen_requests_get_the_responses_of_etcd_3_4():
    servers = pair()
    for line in lines(KEYS):
        compare(servers, line)
    for page in ("self", "store"):
        expected, actual = (list(ask(server, "GET", "/v2/stats/" + page)) for server in servers)
        assert actual == expected, page


@pytest.mark.releases
def test_random_requests_cause_the_responses_and_events_of_etcd_3_4():
    count, first = wanted_seeds(1, 50)
    for seed in range(first, first + count):
        servers = pair()
        rng = random.Random(seed)
        for step in range(1200):
            index = int(send(servers[1], "HEAD", "").headers["X-Etcd-Index"])
            line = random_request(rng, index)
            compare(servers, line)
            if step % 50 == 0:
                compare(servers, "GET ?recursive=true&sorted=true")
        compare(servers, "PUT last value=1")
        events = [list(history(server)) for server in servers]
        # etcd shows hidden nodes to a directory's watchers, but only when it replays history.
        assert events[1] == [event for event in events[0] if "/_" not in event[1]], f"the events of seed {seed}"
        for server in servers:
            server.kill()


def history(server):
    """Yields the action, key and JSON (with TTLs masked) of each event, up to the write of /last."""
    # Skip the indexes that were used before the test's first request.
    index = 4
    while True:
        event = ask(server, "GET", f"?wait=true&recursive=true&waitIndex={index}")
        yield (
            event["action"],
            event["node"]["key"],
            re.sub(r'"expiration": "[^"]*", "ttl": \d+', "TTL", json.dumps(event)),
        )
        index = event["node"]["modifiedIndex"] + 1
        if event["node"]["key"] == "/last":
            return


@pytest.mark.releases
def test_etcdctl_3_4_prints_the_same_for_both_servers():
    servers = pair()
    for line in lines(COMMANDS):
        results = [
            subprocess.run(
                [
                    OLD_ETCDCTL,
                    "--no-sync",
                    f"--endpoints=http://{server.address}",
                    "--timeout=60s",
                    "--total-timeout=60s",
                    *line.split(),
                ],
                env={"ETCDCTL_API": "2"},
                capture_output=True,
                text=True,
            )
            for server in servers
        ]
        expected, actual = ((result.returncode, result.stdout, result.stderr) for result in results)
        assert actual == expected, line


# ---- Only our server ---------------------------------------------------------------------------------------


def event_of(response):
    """Reads a watch's next event, and returns its action and key."""
    event = json.loads(response.readline())
    return event["action"], event["node"]["key"]


def test_a_ttl_is_a_lease_and_an_expired_directory_takes_its_children_with_it():
    server = ours()
    everything = send(server, "GET", "?wait=true&recursive=true&stream=true")
    child = send(server, "GET", "d/e/kept?wait=true&waitIndex=6")
    ask(server, "PUT", "d/e/kept", "value=1&ttl=1000")
    ask(server, "PUT", "d/e/kept?refresh=true&ttl=2000")
    wait_for(lambda: len(v3(server, "lease/leases")["leases"]) == 1, "the end of the replaced lease")
    ask(server, "PUT", "d/plain", "value=1")
    assert ask(server, "PUT", "d?prevExist=true&ttl=1")["node"]["ttl"] <= 2
    assert event_of(child) == ("expire", "/d")
    assert ask(server, "GET", "d/e/kept")["cause"] == "/d"
    wait_for(lambda: not stored(server), "the deletion of the orphans")
    ask(server, "PUT", "last")
    assert [event_of(everything) for _ in range(5)] == [
        ("set", "/d/e/kept"),
        ("set", "/d/plain"),
        ("update", "/d"),
        ("expire", "/d"),
        ("set", "/last"),
    ]
    assert ask(server, "GET", "/v2/stats/store")["expireCount"] == 1
    # Without a TTL, no member deletes the orphans. They must not return with the directory.
    for path in ("o/old", "o/p/old", "o/p/new"):
        ask(server, "PUT", path, "value=old")
    v3(server, "kv/deleterange", key=b"/_v2/keys//o/")
    assert [node["key"] for node in ask(server, "GET", "?recursive=true")["node"]["nodes"]] == ["/last"]
    assert "prevNode" not in ask(server, "PUT", "o/p/new", "value=new")
    assert stored(server, b"/_v2/keys/o/") == ["/_v2/keys/o//p/", "/_v2/keys/o/p//new"]


def test_the_history_survives_a_restart_and_ends_after_1000_events_or_at_a_compaction():
    """A shutdown does not wait for watchers."""
    server = ours()
    first = ask(server, "PUT", "a", "value=1")
    second = ask(server, "DELETE", "a?prevValue=1")
    assert ask(server, "GET", "a")["errorCode"] == KEY_NOT_FOUND
    idle = send(server, "GET", "a?wait=true")
    metrics = send(server, "GET", "/metrics").read().decode()
    for line in (
        'writes_total{action="compareAndDelete"} 1',
        "watchers 1",
        "watch_requests_total 1",
        'reads_total{action="get"} 1',
    ):
        assert f"\netcd_debugging_store_{line}\n" in metrics, line
    server.stop()
    assert idle.read() == b""
    server.start()
    assert [ask(server, "GET", f"a?wait=true&waitIndex={index}") for index in (1, 3)] == [first, second]
    waiting = send(server, "GET", "rare?wait=true")
    leaving = send(server, "GET", "rare?wait=true")
    leaving.close()
    wait_for(
        lambda: ask(server, "GET", "/v2/stats/store")["watchers"] == 1, "the end of a watcher whose client has left"
    )

    # Push the first events out of the history. A watcher that's already waiting isn't affected.
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: ask(server, "PUT", f"b{number}"), range(1000)))
    last = ask(server, "PUT", "rare")
    assert json.loads(waiting.read()) == last
    assert ask(server, "GET", "a?wait=true&waitIndex=3")["cause"] == "the requested history has been cleared [5/3]"
    v3(server, "kv/compaction", revision=900, physical=True)
    server.stop()
    assert ask(server.start(), "GET", "a?wait=true&waitIndex=900")["errorCode"] == HISTORY_CLEARED


def test_a_watcher_ends_when_its_client_has_gone():
    """Even if the response hasn't started. A client that only half-closes its socket still gets a past event."""
    server = ours()
    event = ask(server, "PUT", "a")

    def descriptors():
        return len(os.listdir(f"/proc/{server.pid}/fd"))

    def request(version, query):
        client = socket.create_connection(("127.0.0.1", server.port), PATIENCE)
        client.sendall(f"GET /v2/keys/a?wait=true{query} HTTP/{version}\r\nHost: a\r\n\r\n".encode())
        return client

    before = descriptors()
    for version, query, reads_head in itertools.product(("1.0", "1.1"), ("", "&stream=true"), (True, False)):
        with request(version, query) as client:
            if reads_head:
                client.recv(1000)
            # For the server, this looks like a client that has closed its socket.
            client.shutdown(socket.SHUT_WR)
            while client.recv(1000):
                pass
    wait_for(
        lambda: descriptors() <= before and ask(server, "GET", "/v2/stats/store")["watchers"] == 0,
        "the end of the watchers",
    )
    with request("1.0", "&waitIndex=1") as client:
        client.shutdown(socket.SHUT_WR)
        assert json.loads(client.makefile().readlines()[-1]) == event


def test_the_history_is_compacted_near_the_quota_and_no_earlier():
    server = ours(f"--quota-backend-bytes={4 << 20}", *STEADY)
    v3(server, "kv/put", key=b"other")

    def overwrite(kilobytes):
        answer = ask(server, "PUT", "a?noValueOnSuccess=true", "value=" + "v" * 1000 * kilobytes)
        assert "errorCode" not in answer, answer

    # Write 2 MB, half the quota. Old revisions must still be readable.
    for _ in range(40):
        overwrite(50)
    assert v3(server, "kv/range", key=b"other", revision=2).get("count") == "1", (
        "the history of a database that is half full"
    )

    # Write another 11 MB, which only fits if the server compacts.
    watcher = send(server, "GET", "last?wait=true")
    for _ in range(100):
        overwrite(50)
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(overwrite, [250] * 24))
    assert "header" in v3(server, "kv/put", key=b"other") and "alarms" not in v3(server, "maintenance/alarm")
    assert "compacted the history, because the database is near its quota" in server.tail(1000)
    ask(server, "PUT", "last")
    assert event_of(watcher) == ("set", "/last")


def test_writes_continue_without_an_operator_after_a_deletion_from_a_full_database():
    server = ours(f"--quota-backend-bytes={4 << 20}", *STEADY)
    value = "value=" + "v" * 100_000
    count = next(number for number in range(100) if "errorCode" in ask(server, "PUT", f"d/{number}", value))
    assert count > 30, count
    assert ask(server, "DELETE", "d?recursive=true").get("action") == "delete"
    wait_for(lambda: "node" in ask(server, "PUT", "a", value), "a write")


def test_the_v2_api_is_no_way_around_v3_auth():
    server = ours()
    ask(server, "PUT", "a", "value=secret")
    for name, key in (("root", None), ("app", b"/_v2/"), ("other", b"/app/")):
        v3(server, "auth/user/add", name=name, password="x")
        v3(server, "auth/role/add", name=name)
        v3(server, "auth/user/grant", user=name, role=name)
        if key:
            limits = {"key": base64.b64encode(key).decode(), "range_end": base64.b64encode(key[:-1] + b"0").decode()}
            v3(server, "auth/role/grant", name=name, perm={"permType": "READWRITE", **limits})
    v3(server, "auth/enable")
    server.stop()
    server.start()
    app, other = (
        {"Authorization": v3(server, "auth/authenticate", name=name, password="x")["token"]}
        for name in ("app", "other")
    )
    adding = ("POST", "/v2/members", '{"peerURLs":["http://127.0.0.1:1"]}')
    for request in (
        ("GET", "a"),
        ("GET", "a?wait=true&waitIndex=1"),
        ("PUT", "a", "ttl=5"),
        ("DELETE", "a"),
        ("GET", "/v2/members"),
        adding,
        ("GET", "/v2/stats/self"),
    ):
        for credentials in ({}, {"user": "root:x"}, {"fields": other}, {"fields": {"Authorization": "forged"}}):
            response = send(server, *request, **credentials)
            assert response.status == 401 and b"v3 auth is enabled" in response.read(), f"{request} with {credentials}"
    changed = send(server, "GET", "a?wait=true", fields=app)
    replaced = ask(server, "PUT", "a", "ttl=1000", fields=app)
    assert replaced.get("prevNode", {}).get("value") == "secret", replaced
    assert event_of(changed) == ("set", "/a")
    assert send(server, *adding, fields=app).status == 401


def test_requests_beyond_the_limits_and_keys_that_a_v3_client_has_corrupted_do_no_harm():
    server = ours()

    # The deepest allowed path, with the largest 64-bit TTL. Anything deeper or much longer is rejected.
    deep = "/".join("d" * 60)
    assert ask(server, "PUT", deep, "value=1&ttl=18446744073709551615")["node"]["key"] == "/" + deep
    for request, code in (
        (("PUT", deep + "/d"), INVALID_FIELD),
        (("POST", deep), INVALID_FIELD),
        (("PUT", "k" * 5000), INVALID_FIELD),
        (("PUT", "k/" * 20_000), INVALID_FIELD),
        (("PUT", "a", "ttl=1000&value=" + "v" * 1_600_000), RAFT_INTERNAL),
        (("GET", "%2E%2E%2F%2E%2E%2Fauth"), KEY_NOT_FOUND),
    ):
        assert ask(server, *request).get("errorCode") == code, f"{request!r:.80}"
    wait_for(
        lambda: len(v3(server, "lease/leases")["leases"]) == 1, "the end of the lease of the write that was too large"
    )

    # Huge request bodies.
    assert len(ask(server, "PUT", "a", "x&" * 500_000 + "value=" + "%01" * 1_000_000)["node"]["value"]) == 1_000_000
    assert len(ask(server, "GET", "a")["node"]["value"]) == 1_000_000
    assert send(server, "GET", "?recursive=true").status == 200
    ask(server, "PUT", "a?noValueOnSuccess=true", "value=short")
    with socket.create_connection(("127.0.0.1", server.port)) as endless:
        endless.sendall(b"PUT /v2/keys/a HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999999\r\n\r\n" + b"v" * 4_800_000)
        assert endless.recv(12) in (b"HTTP/1.1 400", b"HTTP/1.1 413")

    # Malformed keys and values, written through the v3 API.
    for key in (
        b"/_v2/keys",
        b"/_v2/keys/",
        b"/_v2/keys//",
        b"/_v2/keys//x//",
        b"/_v2/keys/../x",
        b"/_v2/keys-removed",
        b"/_v2/keys//raw",
    ):
        for value in (b"set -1 9223372036854775807\n", b"expire 1 1\n", b"\xff"):
            v3(server, "kv/put", key=key, value=value)
            assert send(server, "GET", "?recursive=true").status == 200
    assert [node["key"] for node in ask(server, "GET", "")["node"]["nodes"]] == ["/a", "/d", "/raw"]

    # The largest signed and unsigned 64-bit indexes.
    assert ask(server, "GET", "d?wait=true&waitIndex=9223372036854775807&quorum=true")["action"] == "get"
    assert send(server, "GET", "d?wait=true&waitIndex=18446744073709551615").status == 200
    index = ask(server, "DELETE", "d?recursive=true")["node"]["modifiedIndex"]
    assert ask(server, "GET", f"{deep}?wait=true&waitIndex={index}")["action"] == "delete"

    # An unreadable auth record must deny access.
    v3(server, "kv/put", key=b"/_v2/auth", value=b"{")
    assert send(server, "GET", "a").status == 401


def busy_time(server):
    """The event loop's CPU time in seconds. Unlike wall-clock time, it doesn't depend on other processes."""
    with open(f"/proc/{server.pid}/task/{server.pid}/schedstat") as file:
        return int(file.read().split()[0]) / 1e9


def test_other_threads_convert_a_long_listing_and_a_large_deletion():
    server = ours()
    count = 51_200
    ask(server, "PUT", "big?dir=true")
    for start in range(0, count, MAX_TXN_OPS):
        keys = (
            base64.b64encode(b"/_v2/keys/big//%06d" % number).decode() for number in range(start, start + MAX_TXN_OPS)
        )
        v3(server, "kv/txn", success=[{"request_put": {"key": key, "value": "dmFsdWU="}} for key in keys])
    index = ask(server, "PUT", "ready")["node"]["modifiedIndex"]
    ask(server, "GET", f"ready?wait=true&waitIndex={index}")

    def process_cpu_seconds():
        with open(f"/proc/{server.pid}/stat") as file:
            # These two fields are the user and system time, in clock ticks.
            return sum(map(int, file.read().split()[13:15])) / os.sysconf("SC_CLK_TCK")

    before = busy_time(server), process_cpu_seconds()
    assert len(ask(server, "GET", "?recursive=true")["node"]["nodes"][0]["nodes"]) == count
    loop_seconds = busy_time(server) - before[0]
    total_seconds = process_cpu_seconds() - before[1]
    assert loop_seconds < total_seconds / 2, f"the event loop has done {loop_seconds:.3f} s of {total_seconds:.3f} s"
    watcher = send(server, "GET", "big/000007?wait=true")
    ask(server, "DELETE", "big?recursive=true")
    assert event_of(watcher) == ("delete", "/big")


@pytest.mark.releases
def test_without_enable_v2_the_response_names_the_flag():
    server = ours()
    ask(server, "PUT", "a")
    server.stop()
    server.flags = []
    response = send(server.start(), "GET", "a")
    assert response.status == 404 and b"--enable-v2" in response.read()
    result = subprocess.run(
        [OLD_ETCDCTL, "--no-sync", f"--endpoints=http://{server.address}", "--timeout=60s", "get", "a"],
        env={"ETCDCTL_API": "2"},
        capture_output=True,
        text=True,
    )
    assert "--enable-v2" in result.stderr, result.stderr


def test_etcdctl_sends_a_write_to_the_next_endpoint_after_a_dns_error():
    server = ours()
    # A name with an empty label fails without a query to a name server.
    endpoints = f"--endpoints=http://no..invalid:2379,http://{server.address}"
    result = subprocess.run(
        [program("etcdctl"), "--no-sync", endpoints, "--timeout=60s", "--total-timeout=60s", "mk", "a", "1"],
        env={"ETCDCTL_API": "2"},
        capture_output=True,
        text=True,
    )
    assert result.stdout == "1\n", result.stderr


def test_v2_deprecation_refuses_a_directory_with_keys_of_the_v2_api():
    server = ours()
    ask(server, "PUT", "a")
    server.stop()
    for server.flags, text in (
        (["--v2-deprecation=write-only"], "disallowed custom content"),
        (["--v2-deprecation=gone", "--enable-v2"], "mutually exclusive"),
    ):
        assert server.spawn().process.wait(PATIENCE) == 1
        assert text in server.tail(), server.tail()
    Server("ours", flags=["--v2-deprecation=write-only"]).start().stop()
