"""test_member_changes.py: sends the requests in member_changes.txt to three members, and checks the responses.

    python3 test_member_changes.py [KIND]    KIND: real (the default) or ours, as in servers.py

The Swift tests send the same requests to three members in memory (MemberChangeTests), which compares our members with
etcd's without processes and without waiting.

Then all members are killed, and one of them continues alone with `--force-new-cluster`: first under our server, and then
under etcd.
"""
import base64
import json
import os
import re
import sys
import time
import urllib.error
import urllib.request

from harness import results
from harness.members import PATIENCE, STEADY, wait_for
from harness.servers import Server

PATHS = {"add": "cluster/member/add", "learner": "cluster/member/add", "remove": "cluster/member/remove",
         "update": "cluster/member/update", "promote": "cluster/member/promote",
         "move": "maintenance/transfer-leadership", "downgrade": "maintenance/downgrade"}


def start(kind):
    servers = [Server(kind, name=f"m{number}") for number in (1, 2, 3)]
    for server in servers:
        server.url = f"http://127.0.0.1:{server.peer_port}"
    cluster = ",".join(f"{server.name}={server.url}" for server in servers)
    for server in servers:
        server.flags = [f"--name={server.name}", f"--initial-advertise-peer-urls={server.url}",
                        f"--advertise-client-urls=http://{server.address}", f"--initial-cluster={cluster}"] + STEADY
        server.spawn()
    for server in servers:
        server.wait_until_ready()
    return servers


def call(server, path, request):
    """Returns the response, or the gRPC code and the text of the error."""
    body = json.dumps(request).encode()
    try:
        with urllib.request.urlopen(urllib.request.Request(f"http://{server.address}/v3/{path}", body), timeout=PATIENCE) as reply:
            return json.loads(reply.read()), "ok"
    except urllib.error.HTTPError as error:
        status = json.loads(error.read())
        return {}, f"{status['code']} {status['message']}"


def settle(servers):
    """Waits until all members have applied the whole log, and know its leader. A leader drops a change of the membership while it has
    not applied the one before."""
    def agree():
        replies = [call(server, "maintenance/status", {})[0] for server in servers]
        indexes = {reply.get(name) for reply in replies for name in ("raftIndex", "raftAppliedIndex")}
        return len(indexes) == 1 and all(reply.get("leader") == replies[0].get("leader", "") for reply in replies)
    wait_for(agree, "members with the same leader and the same log")


def message(words, ids):
    verb, rest = words[0], words[1:]
    if verb in ("add", "learner"):
        return {"peerURLs": rest, "isLearner": verb == "learner"}
    if verb == "downgrade":
        return {"action": rest[0], "version": rest[1] if len(rest) > 1 else ""}
    request = {"targetID" if verb == "move" else "ID": ids[rest[0]]}
    return request | ({"peerURLs": rest[1:]} if verb == "update" else {})


servers = start(sys.argv[1] if len(sys.argv) > 1 else "real")
status = [call(server, "maintenance/status", {})[0] for server in servers]
ids = [reply["header"]["member_id"] for reply in status]
leader = ids.index(status[0]["leader"])
order = [leader] + [place for place in range(3) if place != leader]
members = dict(zip(["leader", "follower", "other"], [servers[place] for place in order]))
known = dict(zip(members, [ids[place] for place in order])) | {"unknown": "4660"}
# etcd rejects new members until the voters have been connected for five seconds.
time.sleep(6)


def check(what, found, expected):
    results.check(found == expected, f"{what}: {found}, expected {expected}", quiet=True)


with open(os.path.join(os.path.dirname(os.path.abspath(__file__)), "member_changes.txt")) as lines:
    for line in lines:
        if line.startswith("#") or not line.strip():
            continue
        request, expected = [part.strip() for part in line.split("->")]
        member, text = request.split(": ")
        words = [re.sub(r"url\((\w+)\)", lambda found: members[found[1]].url, word) for word in text.split()]
        deadline = time.monotonic() + PATIENCE
        while True:
            reply, found = call(members[member], PATHS[words[0]], message(words, known))
            # On a busy machine, connections can be opened late, or again.
            if found == expected or "unhealthy cluster" not in found or time.monotonic() > deadline:
                break
            time.sleep(0.5)
        if "member" in reply:
            known["new"] = reply["member"]["ID"]
        check(request, found, expected)
        settle(servers)


def put(server, key):
    return call(server, "kv/put", {"key": base64.b64encode(key).decode(), "value": ""})[1]


def count(server):
    return call(server, "kv/range", {"key": "AA==", "range_end": "AA==", "count_only": True})[0].get("count")


for number in range(50):
    check("a put before the cluster is lost", put(servers[number % 3], b"%d" % number), "ok")
for server in servers:
    server.kill()
survivor = servers[1]
for kind in ("ours", "real"):
    alone = Server(kind, directory=survivor.directory, name=f"alone-{kind}", flags=survivor.flags)
    alone.flags.append("--force-new-cluster" if kind == "ours" else "--force-new-cluster=false")
    alone.start()
    check(f"keys under {kind}", count(alone), "50" if kind == "ours" else "51")
    check(f"a put under {kind}", put(alone, kind.encode()), "ok")
    check(f"members under {kind}", [member["name"] for member in call(alone, "cluster/member/list", {})[0]["members"]],
          [survivor.name])
    alone.stop()

adding, ids = Server("ours").start(), []
for _ in range(2):
    added = call(adding, PATHS["learner"], {"peerURLs": ["http://127.0.0.1:9"], "isLearner": True})[0]["member"]["ID"]
    call(adding, PATHS["remove"], {"ID": added})
    ids.append(f"{int(added):016x}")
check(f"the IDs {ids} of added members differ in most digits", sum(a != b for a, b in zip(*ids)) >= 7, True)
results.finish()
