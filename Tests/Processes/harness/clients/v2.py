"""v2.py: sends v2 API requests and compares our responses with etcd 3.4's."""

import base64
import http.client
import json
import os
import re

from harness.members import PATIENCE, wait_for
from harness.servers import PROGRAMS, Server

FORM = "application/x-www-form-urlencoded"
OLD_ETCDCTL = os.path.join(os.path.dirname(PROGRAMS["old"]), "etcdctl")


def send(server, method, path, body=None, user=None, fields=None):
    """Returns the response as soon as its headers arrive. A relative path starts at /v2/keys."""
    connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=PATIENCE)
    headers = {
        "Connection": "close",
        "Content-Type": "application/json" if str(body).startswith("{") else FORM,
        **(fields or {}),
    }
    if user:
        headers["Authorization"] = "Basic " + base64.b64encode(user.encode()).decode()
    connection.request(method, path if path.startswith("/") else "/v2/keys/" + path, body, headers)
    return connection.getresponse()


def ask(server, *request, **more):
    """Returns the JSON of the response."""
    return json.loads(send(server, *request, **more).read())


def v3(server, call, fields=None, **request):
    """Calls the JSON gateway. Values in `request` that are bytes are encoded."""
    encoded = {
        name: base64.b64encode(value).decode() if isinstance(value, bytes) else value for name, value in request.items()
    }
    return ask(server, "POST", "/v3/" + call, json.dumps(encoded), fields=fields)


def ours(*flags):
    """Starts our server with the v2 API enabled and the cheapest password hashing."""
    return Server("ours", flags=["--enable-v2", "--bcrypt-cost=4", *flags]).start()


def pair():
    """Starts etcd 3.4 and our server, and brings ours up to etcd's index, which also counts changes to its member."""
    old = Server("old", flags=["--enable-v2"]).start()
    new = ours()
    wait_for(lambda: "3.4" in ask(old, "GET", "/version")["etcdcluster"], "the version of the cluster")
    for _ in range(int(send(old, "GET", "").headers["X-Etcd-Index"]) - 1):
        v3(new, "kv/put", key=b"other")
    return old, new


def comparable(response):
    """The status, headers, index and body of a response, normalized so that both servers' must be equal."""
    # Go escapes the character that replaces invalid UTF-8, which means the same in JSON.
    text = response.read().decode().replace("\\ufffd", "\ufffd")
    # The expiration and remaining TTL depend on the clock. Tests use multiples of 1,000 seconds, so round to that.
    text = re.sub(
        r'"expiration":"[-0-9]{10}T[:.0-9]+Z","ttl":(\d+)', lambda found: f"TTL {round(int(found[1]), -3)}", text
    )
    fields = {
        name: response.headers[name] for name in ("Content-Type", "Allow", "Location", "Access-Control-Allow-Origin")
    }
    # The logs differ, because only etcd has entries for requests that fail.
    fields["Raft"] = [name in response.headers for name in ("X-Raft-Index", "X-Raft-Term")]
    if response.status < 300 and "keys" in response.path:
        fields["Cluster"] = response.headers["X-Etcd-Cluster-Id"]
    return response.status, fields, response.headers["X-Etcd-Index"], text


def compare(servers, line):
    """Sends `METHOD PATH [BODY]` to both servers."""
    method, path, *body = line.split(" ", 2)
    replies = []
    for server in servers:
        response = send(server, method, path, *body)
        response.path = path if path.startswith("/") else "keys"
        replies.append(comparable(response))
    assert replies[1] == replies[0], line


def random_request(chance, index):
    """A random line for `compare`. `chance` is a random.Random, and `index` is the store's current index."""
    # Use few names, so that requests collide. A leading underscore makes a v2 key hidden.
    path = "/".join(chance.choices(["a", "b", "a-b", "_h"], [4, 3, 1, 1], k=chance.choice([1, 1, 2, 2, 3, 4])))
    method = chance.choices(["PUT", "DELETE", "POST", "GET"], [10, 4, 1, 3])[0]
    # Each query parameter, with the probability of including it.
    options = {
        "dir=true": 0.25,
        "recursive=true": 0.4,
        f"value={chance.randrange(3)}": 0.6,
        f"ttl={chance.randrange(1, 9)}000": 0.25,
        "prevExist=true": 0.2,
        "prevExist=false": 0.1,
        f"prevValue={chance.randrange(3)}": 0.15,
        f"prevIndex={max(1, index - chance.randrange(4))}": 0.07,
        "refresh=true": 0.08,
        "sorted=true": 1,
    }
    return f"{method} {path}?" + "&".join(
        option for option, probability in options.items() if chance.random() < probability
    )
