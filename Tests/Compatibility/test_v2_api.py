"""test_v2_api.py: one server answers requests of the old API, version 2, as etcd 3.4 with --enable-v2 does.

    python3 test_v2_api.py               all tests
    python3 test_v2_api.py listed ...    only these

Both servers begin at the same index, and each write takes one, so status, header fields, body and indexes must be
equal, except for what `comparable` removes. The other tests check what Tutorials/reference/old-api.md lists as different.
test_v2_cluster.py has several members.
"""
import base64
import http.client
import itertools
import json
import os
import random
import re
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

from harness import results
from harness.members import PATIENCE, STEADY, wait_for
from harness.servers import Server, wanted_seeds

FORM = "application/x-www-form-urlencoded"
OLD_ETCDCTL = "/usr/bin/etcdctl"


def send(server, method, path, body=None, user=None, fields=None):
    """Returns the response as soon as its head has arrived. A path without a slash at its beginning is below /v2/keys."""
    connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=PATIENCE)
    head = {"Connection": "close", "Content-Type": "application/json" if str(body).startswith("{") else FORM, **(fields or {})}
    if user:
        head["Authorization"] = "Basic " + base64.b64encode(user.encode()).decode()
    connection.request(method, path if path.startswith("/") else "/v2/keys/" + path, body, head)
    return connection.getresponse()


def ask(server, *request, **more):
    """Returns the JSON of the response."""
    return json.loads(send(server, *request, **more).read())


def v3(server, call, fields=None, **request):
    """Calls the JSON gateway. Values in `request` that are bytes are encoded."""
    encoded = {name: base64.b64encode(value).decode() if isinstance(value, bytes) else value for name, value in request.items()}
    return ask(server, "POST", "/v3/" + call, json.dumps(encoded), fields=fields)


def stored(server, prefix=b"/_v2/keys/"):
    """The keys of the v3 store with this prefix."""
    found = v3(server, "kv/range", key=prefix, range_end=prefix[:-1] + bytes([prefix[-1] + 1]))
    return [base64.b64decode(pair["key"]).decode() for pair in found.get("kvs", [])]


def same(found, wanted, what=""):
    assert found == wanted, f"{what}\n  found  {found!r:.1500}\n  wanted {wanted!r:.1500}"


def ours(*flags):
    return Server("ours", flags=["--enable-v2", "--bcrypt-cost=4", *flags]).start()


# ---- Comparisons -------------------------------------------------------------------------------------------

def pair():
    """etcd 3.4 and our server, at the same index. etcd's also counts the changes of its member."""
    old, new = Server("old", flags=["--enable-v2"]).start(), ours()
    wait_for(lambda: "3.4" in ask(old, "GET", "/version")["etcdcluster"], "the version of the cluster")
    for _ in range(int(send(old, "GET", "").headers["X-Etcd-Index"]) - 1):
        v3(new, "kv/put", key=b"other")
    return old, new


def comparable(response, has_indexes=True):
    # Go escapes the character that replaces invalid UTF-8, which means the same in JSON.
    text = response.read().decode().replace("\\ufffd", "\ufffd")
    # Both depend on the clock. The TTLs here are multiples of 1000 seconds.
    text = re.sub(r'"expiration":"[-0-9]{10}T[:.0-9]+Z","ttl":(\d+)', lambda found: f"TTL {round(int(found[1]), -3)}", text)
    fields = {name: response.headers[name] for name in ("Content-Type", "Allow", "Location", "Access-Control-Allow-Origin")}
    # The logs differ, because only etcd has entries for requests that fail.
    fields["Raft"] = [name in response.headers for name in ("X-Raft-Index", "X-Raft-Term")]
    if response.status < 300 and "keys" in response.path:
        fields["Cluster"] = response.headers["X-Etcd-Cluster-Id"]
    if has_indexes:
        return response.status, fields, response.headers["X-Etcd-Index"], text
    return response.status, fields, re.sub(r'([iI]ndex":)\d+', r"\1N", text)


def compare(servers, line, has_indexes=True):
    """Sends `[USER:PASSWORD] METHOD PATH [BODY]` to both servers."""
    user = None
    if ":" in line.split()[0]:
        user, line = line.split(" ", 1)
    method, path, *body = line.split(" ", 2)
    replies = []
    for server in servers:
        response = send(server, method, path, *body, user=user)
        response.path = path if path.startswith("/") else "keys"
        replies.append(comparable(response, has_indexes))
    same(replies[1], replies[0], line)
    return replies[0][0]


#: Requests, separated by lines or bars.
KEYS = r"""
GET /v2/keys | GET /v2/keys/ | GET a | HEAD a | PUT a value=1 | PUT a value=2 | GET a | HEAD a | GET a?quorum=true | PATCH a | GET a/ | GET a/b/c
PUT a?value=query | PUT a?value=query value=body | PUT a value=1&value=2&unknown=3 | PUT a | GET a | PUT a value=%3C%26%22%0A%C3%A4+%E2%80%A8
PUT %C3%A4%20b value=1 | PUT a%2Fb value=1 | PUT x%2Fy value=1 | PUT /v2/keys//a value=1 | GET /v2/keys/x/../a | PUT bytes value=%FF%00
PUT a value=%zz | PUT a value=%4 | PUT a value=1;2 | PUT a?ttl=x | PUT a?ttl=-1 | PUT a?ttl=%2B1 | PUT a?prevIndex=x | PUT a?prevIndex=
GET a?waitIndex=-1 | GET a?recursive=2 | GET a?sorted=yes | GET a?wait= | GET a?dir=x | GET a?quorum=x | GET a?stream=x | PUT a?wait=true
PUT a?prevValue= | PUT a?noValueOnSuccess=x | PUT a?prevExist=x | PUT a?refresh=x | PUT a?refresh=true | PUT a?refresh=true&ttl=1000&value=1
PUT a?ttl=x&prevExist=x&recursive=x | PUT a?prevIndex=99999999999999999999 | PUT a?prevIndex=18446744073709551615
PUT a?prevExist=false value=1 | PUT b?prevExist=true value=1 | PUT b?prevExist=false value=1 | PUT b?prevExist=true value=2
PUT b?prevValue=1 value=3 | PUT b?prevIndex=1 value=3 | PUT b?prevValue=1&prevIndex=1 value=3 | PUT b?prevValue=2 value=3
PUT b?prevValue=3&noValueOnSuccess=true value=4 | PUT c?noValueOnSuccess=true value=4 | DELETE c?noValueOnSuccess=true
DELETE b?prevValue=3 | DELETE b?prevValue=4 | DELETE b | PUT t value=1&ttl=1000 | GET t | PUT t?refresh=true&ttl=2000&prevExist=true
PUT t?refresh=true&ttl=3000 | PUT t?refresh=true&ttl=4000&prevValue=1 | PUT u?refresh=true&ttl=1000 | PUT t?prevExist=true&ttl= value=2 | GET t
PUT d?dir=true | PUT d?dir=true | PUT d value=1 | PUT d?dir=true&prevExist=false | PUT d?dir=true&prevExist=true&ttl=1000 | GET d
PUT d?prevExist=true value=1 | PUT d?prevValue=1 value=1 | PUT d/e/f/g value=1 | PUT d/e-1 value=1 | PUT d/_hidden/h value=1 | GET d?sorted=true
GET d?recursive=true&sorted=true | GET d/_hidden | PUT d/e/f/g/h value=1 | DELETE d | DELETE d?dir=true | DELETE d?prevValue=1 | PUT a?dir=true
POST q value=1 | POST q value=2&ttl=1000 | POST q?dir=true | POST t value=1 | POST /v2/keys value=1 | POST r/s value=1 | GET q?sorted=true
GET ?sorted=true&recursive=true | PUT /v2/keys value=1 | PUT /v2/keys?prevExist=true | DELETE /v2/keys?recursive=true | DELETE /v2/keys?prevValue=1
DELETE d?recursive=true | GET d/e | DELETE a?dir=true | GET b?wait=true&waitIndex=5 | GET d?wait=true&waitIndex=5 | GET t?wait=true&quorum=true
GET q?wait=true&waitIndex=5&recursive=true | GET ?wait=true&waitIndex=6&recursive=true
GET /v2/members | GET /v2/members/ | GET /v2/members/leader | GET /v2/members/x | HEAD /v2/members | GET /v2/machines | PUT /v2/machines
POST /v2/members peerURLs=x | POST /v2/members {"peerURLs":["bad"]} | POST /v2/members {"peerURLs":[]} | DELETE /v2/members | DELETE /v2/members/x
POST /v2/members {"peerURLs":["http://127.0.0.1:2380"]} | DELETE /v2/members/12ab | PUT /v2/members/12ab {"peerURLs":["http://127.0.0.1:1"]}
GET /v2/stats/leader | PUT /v2/stats/self | GET /v2/stats/x | GET /v2/nothing
"""

USERS = r"""
GET /v2/auth/enable | GET /v2/auth/users | GET /v2/auth/roles | GET /v2/auth/roles/ | PUT /v2/auth/enable | DELETE /v2/auth/enable
POST /v2/auth/enable | PUT /v2/auth/users | GET /v2/auth/users/a/b | GET /v2/auth/x | GET /v2/auth/users/al | DELETE /v2/auth/users/al
PUT /v2/auth/users/al x | PUT /v2/auth/users/al {"user":1} | PUT /v2/auth/users/al {"user":"bo"} | PUT /v2/auth/users/al {"user":"al"}
PUT /v2/auth/users/al {"user":"al","grant":["app"]} | PUT /v2/auth/users/al {"User":"al","password":"1"} | GET /v2/auth/users/al
PUT /v2/auth/users/al {"user":"al","password":"2"} | PUT /v2/auth/users/al {"user":"al"} | PUT /v2/auth/users/al {"user":"al","grant":["app"]}
PUT /v2/auth/users/al {"user":"al","grant":["app"]} | PUT /v2/auth/users/al {"user":"al","revoke":["x"]} | GET /v2/auth/users/al
PUT /v2/auth/users/al {"user":"al","roles":["x"],"grant":["y"]} | PUT /v2/auth/users/al {"user":"al","password":"1","roles":["x"]}
PUT /v2/auth/roles/app {"role":"app","grant":{"kv":{"read":["/a"]}}} | PUT /v2/auth/roles/root {"role":"root"} | DELETE /v2/auth/roles/root
PUT /v2/auth/roles/app {"role":"app","permissions":{"kv":{"read":["/app/*","/one"]}}} | PUT /v2/auth/roles/app {"role":"app"}
PUT /v2/auth/roles/app {"role":"app","grant":{"kv":{"write":["/app/own*"]}}} | PUT /v2/auth/roles/app {"role":"app","grant":{"kv":{"read":["/one"]}}}
PUT /v2/auth/roles/app {"role":"app","revoke":{"kv":{"read":["/none"]}}} | PUT /v2/auth/roles/app {"role":"x"} | DELETE /v2/auth/roles/x
PUT /v2/auth/users/root {"user":"root","password":"r"} | PUT /v2/auth/users/bo {"user":"bo","password":"b","roles":["app"]} | GET /v2/auth/users
PUT /v2/auth/enable | GET /v2/auth/enable | GET /v2/auth/users | al:2 GET /v2/auth/roles | root:x GET /v2/auth/roles | root:r GET /v2/auth/roles
PUT one value=1 | root:r PUT /v2/auth/roles/guest {"role":"guest","revoke":{"kv":{"write":["/*"]}}} | PUT one value=2 | GET one | no:body GET one
al:1 GET one | al:2 GET one | al:2 GET one?recursive=true | al:2 GET t | al:2 PUT one value=3 | al:2 PUT app/own value=1 | al:2 PUT app/x value=1
al:2 GET app/?recursive=true | al:2 GET app | al:2 GET t?wait=true&waitIndex=5 | al:2 DELETE app/own?recursive=true | root:r PUT one value=4
GET /v2/members | DELETE /v2/members/12ab | root:r DELETE /v2/members/12ab | root:r DELETE /v2/auth/users/root | root:r PUT /v2/auth/enable
root:r DELETE /v2/auth/users/bo | bo:b GET one | root:r DELETE /v2/auth/roles/app | al:2 GET one | DELETE /v2/auth/enable
root:r DELETE /v2/auth/enable | PUT one value=5
"""

COMMANDS = """
set /color blue | get /color | -o extended get /color | mk /color red | mk /shape round | update /shape flat | update /none 1 | mkdir /app
set /app/port 80 --swap-with-value 1 | set /app/port 80 | set /app/port 81 --swap-with-value 80 | mk --in-order /jobs one | ls --sort
ls --sort --recursive -p / | get /app | rm /app | rmdir /app | rm --with-value 81 /app/port | rmdir /app | setdir /new | updatedir /new
rm -r /jobs | watch --after-index 3 /color | watch --recursive --after-index 5 / | -o json get /shape | member list | role add app
role grant app --path /app/* --rw | role get app | user add root:r | user grant root --roles app | user get root | user list | auth enable
role list | -u root:r role list | -u root:r auth disable
"""


def lines(text):
    return [line for line in re.split(r" \| |\n", text) if line]


def listed():
    """Requests that were chosen by hand."""
    servers = pair()
    for line in lines(KEYS):
        compare(servers, line)
    for page in ("self", "store"):
        same(*(list(ask(server, "GET", "/v2/stats/" + page)) for server in reversed(servers)), page)
    for line in lines(USERS):
        compare(servers, line, has_indexes=False)
    return f"{len(lines(KEYS + USERS))} requests"


def random_request(chance, index):
    path = "/".join(chance.choices(["a", "b", "a-b", "_h"], [4, 3, 1, 1], k=chance.choice([1, 1, 2, 2, 3, 4])))
    method = chance.choices(["PUT", "DELETE", "POST", "GET"], [10, 4, 1, 3])[0]
    options = {"dir=true": 0.25, "recursive=true": 0.4, f"value={chance.randrange(3)}": 0.6, f"ttl={chance.randrange(1, 9)}000": 0.25,
               "prevExist=true": 0.2, "prevExist=false": 0.1, f"prevValue={chance.randrange(3)}": 0.15,
               f"prevIndex={max(1, index - chance.randrange(4))}": 0.07, "refresh=true": 0.08, "sorted=true": 1}
    return f"{method} {path}?" + "&".join(option for option, share in options.items() if chance.random() < share)


def generated():
    """Random requests on a small tree, and then every event that they have caused."""
    count, first = wanted_seeds(1, 50)
    for seed in range(first, first + count):
        servers, chance = pair(), random.Random(seed)
        for step in range(1200):
            index = int(send(servers[1], "HEAD", "").headers["X-Etcd-Index"])
            line = random_request(chance, index)
            compare(servers, line)
            if step % 50 == 0:
                compare(servers, "GET ?recursive=true&sorted=true")
        compare(servers, "PUT last value=1")
        events = [list(history(server)) for server in servers]
        # Only in its history, etcd shows hidden nodes to the watchers of a directory.
        same(events[1], [event for event in events[0] if "/_" not in event[1]], f"the events of seed {seed}")
        for server in servers:
            server.kill()
    return f"{1200 * count} requests, {len(events[1])} events in the last run"


def history(server):
    index = 4
    while True:
        event = ask(server, "GET", f"?wait=true&recursive=true&waitIndex={index}")
        yield event["action"], event["node"]["key"], re.sub(r'"expiration": "[^"]*", "ttl": \d+', "TTL", json.dumps(event))
        index = event["node"]["modifiedIndex"] + 1
        if event["node"]["key"] == "/last":
            return


def commands():
    """etcdctl 3.4 prints the same for both servers."""
    servers = pair()
    for line in lines(COMMANDS):
        done = [subprocess.run([OLD_ETCDCTL, "--no-sync", f"--endpoints=http://{server.address}", "--timeout=60s", "--total-timeout=60s",
                                *line.split()], env={"ETCDCTL_API": "2"}, capture_output=True, text=True) for server in servers]
        same(*((one.returncode, one.stdout, one.stderr) for one in reversed(done)), line)
    return f"{len(lines(COMMANDS))} commands"


# ---- Only our server ---------------------------------------------------------------------------------------

def event_of(response):
    event = json.loads(response.readline())
    return event["action"], event["node"]["key"]


def expiry():
    """A TTL is a lease, and an expired directory takes its children with it."""
    server = ours()
    everything, child = send(server, "GET", "?wait=true&recursive=true&stream=true"), send(server, "GET", "d/e/kept?wait=true&waitIndex=6")
    ask(server, "PUT", "d/e/kept", "value=1&ttl=1000")
    ask(server, "PUT", "d/e/kept?refresh=true&ttl=2000")
    wait_for(lambda: len(v3(server, "lease/leases")["leases"]) == 1, "the end of the replaced lease")
    ask(server, "PUT", "d/plain", "value=1")
    assert ask(server, "PUT", "d?prevExist=true&ttl=1")["node"]["ttl"] <= 2
    same(event_of(child), ("expire", "/d"))
    same(ask(server, "GET", "d/e/kept")["cause"], "/d")
    wait_for(lambda: not stored(server), "the deletion of the orphans")
    ask(server, "PUT", "last")
    same([event_of(everything) for _ in range(5)],
         [("set", "/d/e/kept"), ("set", "/d/plain"), ("update", "/d"), ("expire", "/d"), ("set", "/last")])
    same(ask(server, "GET", "/v2/stats/store")["expireCount"], 1)
    # Without a TTL, no member deletes the orphans. They must not return with the directory.
    for path in ("o/old", "o/p/old", "o/p/new"):
        ask(server, "PUT", path, "value=old")
    v3(server, "kv/deleterange", key=b"/_v2/keys//o/")
    same([node["key"] for node in ask(server, "GET", "?recursive=true")["node"]["nodes"]], ["/last"])
    assert "prevNode" not in ask(server, "PUT", "o/p/new", "value=new")
    same(stored(server, b"/_v2/keys/o/"), ["/_v2/keys/o//p/", "/_v2/keys/o/p//new"])


def waiting():
    """The history survives a restart, and ends after 1000 events or at a compaction. A shutdown does not wait for watchers."""
    server = ours()
    first = ask(server, "PUT", "a", "value=1")
    second = ask(server, "DELETE", "a?prevValue=1")
    same(ask(server, "GET", "a")["errorCode"], 100)
    idle = send(server, "GET", "a?wait=true")
    metrics = send(server, "GET", "/metrics").read().decode()
    for line in ('writes_total{action="compareAndDelete"} 1', "watchers 1", "watch_requests_total 1", 'reads_total{action="get"} 1'):
        assert f"\netcd_debugging_store_{line}\n" in metrics, line
    server.stop()
    same(idle.read(), b"")
    server.start()
    same([ask(server, "GET", f"a?wait=true&waitIndex={index}") for index in (1, 3)], [first, second])
    patient, leaving = send(server, "GET", "rare?wait=true"), send(server, "GET", "rare?wait=true")
    leaving.close()
    wait_for(lambda: ask(server, "GET", "/v2/stats/store")["watchers"] == 1, "the end of a watcher whose client has left")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: ask(server, "PUT", f"b{number}"), range(1000)))
    last = ask(server, "PUT", "rare")
    same(json.loads(patient.read()), last)
    same(ask(server, "GET", "a?wait=true&waitIndex=3")["cause"], "the requested history has been cleared [5/3]")
    v3(server, "kv/compaction", revision=900, physical=True)
    server.stop()
    same(ask(server.start(), "GET", "a?wait=true&waitIndex=900")["errorCode"], 401)


def departed():
    """A watcher ends when its client has gone, also before the response has begun. A client that only stops sending gets an old event."""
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
    wait_for(lambda: descriptors() <= before and ask(server, "GET", "/v2/stats/store")["watchers"] == 0, "the end of the watchers")
    with request("1.0", "&waitIndex=1") as client:
        client.shutdown(socket.SHUT_WR)
        same(json.loads(client.makefile().readlines()[-1]), event)


def quota():
    """Overwrites fill the history, which is compacted when the quota comes near, and no earlier."""
    server = ours(f"--quota-backend-bytes={4 << 20}", *STEADY)
    v3(server, "kv/put", key=b"other")

    def overwrite(kilobytes):
        answer = ask(server, "PUT", "a?noValueOnSuccess=true", "value=" + "v" * 1000 * kilobytes)
        assert "errorCode" not in answer, answer
    for _ in range(40):
        overwrite(50)
    same(v3(server, "kv/range", key=b"other", revision=2).get("count"), "1", "the history of a database that is half full")
    watcher = send(server, "GET", "last?wait=true")
    for _ in range(100):
        overwrite(50)
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(overwrite, [250] * 24))
    assert "header" in v3(server, "kv/put", key=b"other") and "alarms" not in v3(server, "maintenance/alarm")
    assert "compacted the history, because the database is near its quota" in server.tail(1000)
    ask(server, "PUT", "last")
    same(event_of(watcher), ("set", "/last"))


def full():
    """Nodes that exist can fill the quota. After a client has deleted some, writes continue without an operator."""
    server, value = ours(f"--quota-backend-bytes={4 << 20}", *STEADY), "value=" + "v" * 100_000
    count = next(number for number in range(100) if "errorCode" in ask(server, "PUT", f"d/{number}", value))
    assert count > 30, count
    same(ask(server, "DELETE", "d?recursive=true").get("action"), "delete")
    wait_for(lambda: "node" in ask(server, "PUT", "a", value), "a write")
    return f"{count} nodes of 100 kB in 4 MiB"


def guarded():
    """The v2 API is no way around v3 auth."""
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
    app, other = ({"Authorization": v3(server, "auth/authenticate", name=name, password="x")["token"]} for name in ("app", "other"))
    adding = ("POST", "/v2/members", '{"peerURLs":["http://127.0.0.1:1"]}')
    for request in (("GET", "a"), ("GET", "a?wait=true&waitIndex=1"), ("PUT", "a", "ttl=5"), ("DELETE", "a"), ("GET", "/v2/members"), adding,
                    ("GET", "/v2/stats/self"), ("GET", "/v2/auth/users"), ("PUT", "/v2/auth/users/root", '{"user":"root","password":"x"}')):
        for credentials in ({}, {"user": "root:x"}, {"fields": other}, {"fields": {"Authorization": "forged"}}):
            response = send(server, *request, **credentials)
            same((response.status, b"v3 auth is enabled" in response.read()), (401, True), f"{request} with {credentials}")
    changed = send(server, "GET", "a?wait=true", fields=app)
    replaced = ask(server, "PUT", "a", "ttl=1000", fields=app)
    same(replaced.get("prevNode", {}).get("value"), "secret", replaced)
    same(event_of(changed), ("set", "/a"))
    same(send(server, *adding, fields=app).status, 401)


def hostile():
    """Requests at and beyond the limits, and keys that a v3 client has damaged."""
    server = ours()
    deep = "/".join("d" * 60)
    same(ask(server, "PUT", deep, "value=1&ttl=18446744073709551615")["node"]["key"], "/" + deep)
    for request, code in ((("PUT", deep + "/d"), 209), (("POST", deep), 209), (("PUT", "k" * 5000), 209),
                          (("PUT", "k/" * 20_000), 209),
                          (("PUT", "a", "ttl=1000&value=" + "v" * 1_600_000), 300), (("GET", "%2E%2E%2F%2E%2E%2Fauth"), 100)):
        same(ask(server, *request).get("errorCode"), code, f"{request!r:.80}")
    wait_for(lambda: len(v3(server, "lease/leases")["leases"]) == 1, "the end of the lease of the write that was too large")
    same(len(ask(server, "PUT", "a", "x&" * 500_000 + "value=" + "%01" * 1_000_000)["node"]["value"]), 1_000_000)
    same(len(ask(server, "GET", "a")["node"]["value"]), 1_000_000)
    with socket.create_connection(("127.0.0.1", server.port)) as endless:
        endless.sendall(b"PUT /v2/keys/a HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999999\r\n\r\n" + b"v" * 4_800_000)
        assert endless.recv(12) in (b"HTTP/1.1 400", b"HTTP/1.1 413")
    for key in (b"/_v2/keys", b"/_v2/keys/", b"/_v2/keys//", b"/_v2/keys//x//", b"/_v2/keys/../x", b"/_v2/keys-removed", b"/_v2/keys//raw"):
        for value in (b"set -1 9223372036854775807\n", b"expire 1 1\n", b"\xff"):
            v3(server, "kv/put", key=key, value=value)
            same(send(server, "GET", "?recursive=true").status, 200)
    same([node["key"] for node in ask(server, "GET", "")["node"]["nodes"]], ["/a", "/d", "/raw"])
    same(ask(server, "GET", "d?wait=true&waitIndex=9223372036854775807&quorum=true")["action"], "get")
    same(send(server, "GET", "d?wait=true&waitIndex=18446744073709551615").status, 200)
    index = ask(server, "DELETE", "d?recursive=true")["node"]["modifiedIndex"]
    same(ask(server, "GET", f"{deep}?wait=true&waitIndex={index}")["action"], "delete")
    v3(server, "kv/put", key=b"/_v2/auth", value=b"{")
    same(send(server, "GET", "a").status, 500)


def busy_time(server):
    """The processor time of the event loop in seconds. Unlike the time on a clock, it does not depend on other processes."""
    with open(f"/proc/{server.pid}/task/{server.pid}/schedstat") as file:
        return int(file.read().split()[0]) / 1e9


def large():
    """Other threads convert a long listing and the events of a large deletion."""
    server, count = ours(), 51_200
    ask(server, "PUT", "big?dir=true")
    for start in range(0, count, 128):
        keys = (base64.b64encode(b"/_v2/keys/big//%06d" % number).decode() for number in range(start, start + 128))
        v3(server, "kv/txn", success=[{"request_put": {"key": key, "value": "dmFsdWU="}} for key in keys])
    index = ask(server, "PUT", "ready")["node"]["modifiedIndex"]
    ask(server, "GET", f"ready?wait=true&waitIndex={index}")

    def all_threads():
        with open(f"/proc/{server.pid}/stat") as file:
            return sum(map(int, file.read().split()[13:15])) / os.sysconf("SC_CLK_TCK")
    before = busy_time(server), all_threads()
    same(len(ask(server, "GET", "?recursive=true")["node"]["nodes"][0]["nodes"]), count)
    loop, total = busy_time(server) - before[0], all_threads() - before[1]
    assert loop < total / 2, f"the event loop has done {loop:.3f} s of {total:.3f} s"
    watcher = send(server, "GET", "big/000007?wait=true")
    ask(server, "DELETE", "big?recursive=true")
    same(event_of(watcher), ("delete", "/big"))
    return f"a listing of {count} nodes: {1000 * loop:.0f} ms on the event loop, of {1000 * total:.0f} ms"


def flags():
    """Without --enable-v2, the answer names the flag. --v2-deprecation finds the keys."""
    server = ours()
    ask(server, "PUT", "a")
    server.stop()
    server.flags = []
    response = send(server.start(), "GET", "a")
    same((response.status, b"--enable-v2" in response.read()), (404, True))
    done = subprocess.run([OLD_ETCDCTL, "--no-sync", f"--endpoints=http://{server.address}", "--timeout=60s", "get", "a"],
                          env={"ETCDCTL_API": "2"}, capture_output=True, text=True)
    assert "--enable-v2" in done.stderr, done.stderr
    server.stop()
    for server.flags, text in ((["--v2-deprecation=write-only"], "disallowed custom content"),
                               (["--v2-deprecation=gone", "--enable-v2"], "mutually exclusive")):
        same(server.spawn().process.wait(PATIENCE), 1)
        assert text in server.tail(), server.tail()
    Server("ours", flags=["--v2-deprecation=write-only"]).start().stop()


if __name__ == "__main__":
    results.run_all([generated, listed, large, commands, quota, full, expiry, waiting, departed, guarded, hostile, flags], at_once=3)
    results.finish()
