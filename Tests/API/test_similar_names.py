"""test_similar_names.py: names that only look the same belong to different users, roles, members and hosts, as in etcd.

    python3 test_similar_names.py [NAME ...]    all tests, or only these functions

Swift's `String` takes the two names of each pair below for equal (ExactText.swift).
"""
import contextlib
import http.client
import json
import os
import ssl
import subprocess
import tempfile
import urllib.parse
import urllib.request

from harness import results
from harness.members import PATIENCE, wait_for
from harness.servers import PROGRAMS, Server, free_ports, work_directory
from v2_api import compare, pair, same, send, v3

KATE, KELVIN = "Kate", "\u212aate"
COMPOSED, DECOMPOSED = "\u00e9", "e\u0301"


def accounts():
    """Users, roles and paths of the v2 API."""
    servers = pair()

    def put(kind, name, **fields):
        return f"PUT /v2/auth/{kind}s/{urllib.parse.quote(name)} " + json.dumps({kind: name, **fields})
    kelvin = urllib.parse.quote(KELVIN)
    for line in (put("role", KATE, permissions={"kv": {"read": ["/" + KATE]}}), put("user", KATE, password="1", roles=[KATE]),
                 f"GET /v2/auth/users/{kelvin}", f"DELETE /v2/auth/roles/{kelvin}", f'PUT /v2/auth/users/{kelvin} {{"user":"Kate","password":"2"}}',
                 put("user", "bo", password="b", roles=[KELVIN]), put("user", KATE, revoke=[KELVIN]), put("user", "\ufffd", password="3"),
                 "DELETE /v2/auth/users/%FF", put("role", "paths", permissions={"kv": {"read": ["/" + COMPOSED]}}),
                 put("role", "paths", grant={"kv": {"read": ["/" + DECOMPOSED, "/f"]}}), put("role", "guest", permissions={"kv": {"read": []}}),
                 "PUT Kate", put("user", "root", password="r"), "PUT /v2/auth/enable", "Kate:1 GET Kate", f"{KELVIN}:1 GET Kate", "bo:b GET Kate",
                 "root:r " + put("user", KELVIN, password="2"), f"{KELVIN}:2 GET Kate", "Kate:1 GET Kate"):
        compare(servers, line, has_indexes=False)


def certificates():
    """The common name of a certificate, as a user of both APIs and for --peer-cert-allowed-cn."""
    folder = tempfile.mkdtemp(dir=work_directory())

    def create(name, *more):
        path = os.path.join(folder, name.encode().hex())
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-utf8", "-subj", f"/CN={name}",
                        "-keyout", path + ".key", "-out", path, *more], check=True, capture_output=True)
        return path
    ca = create("ca")
    files = {name: create(name, "-CA", ca, "-CAkey", ca + ".key", "-addext", "subjectAltName=IP:127.0.0.1") for name in (KATE, KELVIN)}
    server, (client_port, peer_port) = Server("ours", flags=["--enable-v2", "--bcrypt-cost=4"]), free_ports(2)
    server.flags += [f"--listen-client-urls=http://{server.address},https://127.0.0.1:{client_port}", f"--listen-peer-urls=https://127.0.0.1:{peer_port}",
                     "--peer-cert-allowed-cn=Kate"]
    for side in ("--", "--peer-"):
        server.flags += [f"{side}cert-file={files[KATE]}", f"{side}key-file={files[KATE]}.key", f"{side}trusted-ca-file={ca}", f"{side}client-cert-auth"]
    server.start()

    def statuses(port, path):
        for name in (KATE, KELVIN):
            context = ssl.create_default_context(cafile=ca)
            context.verify_flags = 0
            context.load_cert_chain(files[name], files[name] + ".key")
            connection = http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=PATIENCE)
            try:
                connection.request("GET", path)
                yield connection.getresponse().status
            except OSError:
                yield "rejected"
    for user in ("root", KATE):
        send(server, "PUT", f"/v2/auth/users/{user}", json.dumps({"user": user, "password": "x", "roles": ["root"]})).read()
    send(server, "PUT", "/v2/auth/enable").read()
    same([list(statuses(client_port, "/v2/auth/users")), list(statuses(peer_port, "/members"))], [[200, 401], [200, "rejected"]])


def hosts():
    """--host-whitelist and --cors."""
    server = Server("ours", flags=["--host-whitelist=Kate", "--cors=http://Kate"]).start()
    for name, is_allowed in ((KATE, True), (KELVIN, False)):
        same(send(server, "GET", "/version", fields={"Host": name.encode()}).status, 200 if is_allowed else 421)
        response = send(server, "GET", "/version", fields={"Host": KATE, "Origin": f"http://{name}".encode()})
        same("Access-Control-Allow-Origin" in response.headers, is_allowed)


def members():
    """A member publishes a new name that looks like its old one. The first members get the IDs that etcd gives them."""
    server = Server("ours")
    for name in (KATE, KELVIN):
        server.flags = [f"--name={name}", f"--initial-cluster={name}=http://127.0.0.1:2380"]
        server.start()
        wait_for(lambda: v3(server, "cluster/member/list")["members"][0].get("name") == name, "the name")
        server.stop()
    found = []
    for kind in ("ours", "real"):
        server = Server(kind, flags=[f"--name={KELVIN}", f"--initial-cluster={KATE}=http://127.0.0.1:1,{KELVIN}=http://127.0.0.1:2380"]).spawn()

        def listed():
            assert server.process.poll() is None, server.tail()
            with contextlib.suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{server.peer_port}/members") as response:
                return len(all := json.load(response)) == 2 and [(one["id"], one["name"]) for one in all]
        found.append(wait_for(listed, "two members"))
        server.kill()
    same(*found)


def keys():
    """etcdctl changes no key, and `tree` joins no directories."""
    server = Server("ours").start()

    def etcdctl(*words):
        return subprocess.run([os.path.join(os.path.dirname(PROGRAMS["ours"]), "etcdctl"), f"--endpoints={server.address}",
                               f"--command-timeout={PATIENCE}s", f"--dial-timeout={PATIENCE}s", *words], capture_output=True, env={}).stdout
    for name in (f"{COMPOSED}/1", f"{DECOMPOSED}/1", "\U0010ffff"):
        etcdctl("put", name, "1")
        same(v3(server, "kv/range", key=name.encode()).get("count"), "1", ascii(name))
    same(etcdctl("tree").count(b"(1 key)"), 2)


if __name__ == "__main__":
    results.run_all([accounts, certificates, hosts, members, keys], at_once=3)
    results.finish()
