"""test_similar_names.py: names that only look the same belong to different users, members and hosts, as in etcd.

Swift's `String` considers the two names in each pair below equal (ExactText.swift).
"""

import contextlib
import http.client
import json
import os
import ssl
import subprocess
import urllib.request

import pytest

from harness.clients.v2 import send, v3
from harness.members import PATIENCE, wait_for
from harness.servers import Server, free_ports, work_directory

#: "Kate" with an ASCII K, and with the Kelvin sign.
KATE = "Kate"
KELVIN = "\u212aate"
#: An accented e as one code point, and as an e followed by a combining accent.
COMPOSED = "\u00e9"
DECOMPOSED = "e\u0301"


def test_a_certificate_with_a_similar_common_name_is_rejected():
    """Checks both user authentication on the client port and --peer-cert-allowed-cn."""

    def create_certificate(name, *more):
        """Returns the path of a new certificate with this common name. Its private key is at PATH.key."""
        path = os.path.join(work_directory(), name.encode().hex())
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -utf8".split()
        command += ["-subj", f"/CN={name}", "-keyout", path + ".key", "-out", path, *more]
        subprocess.run(command, check=True, capture_output=True)
        return path

    ca = create_certificate("ca")
    files = {
        name: create_certificate(name, "-CA", ca, "-CAkey", ca + ".key", "-addext", "subjectAltName=IP:127.0.0.1")
        for name in (KATE, KELVIN)
    }
    server = Server("ours", flags=["--enable-v2", "--bcrypt-cost=4"])
    client_port, peer_port = free_ports(2)
    server.flags += [
        f"--listen-client-urls=http://{server.address},https://127.0.0.1:{client_port}",
        f"--listen-peer-urls=https://127.0.0.1:{peer_port}",
        "--peer-cert-allowed-cn=Kate",
    ]
    for prefix in ("--", "--peer-"):
        server.flags += [
            f"{prefix}cert-file={files[KATE]}",
            f"{prefix}key-file={files[KATE]}.key",
            f"{prefix}trusted-ca-file={ca}",
            f"{prefix}client-cert-auth",
        ]
    server.start()

    def statuses(port, path):
        """Requests the path with Kate's certificate and then with the lookalike. Yields each outcome."""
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
        v3(server, "auth/user/add", name=user, password="x")
        v3(server, "auth/user/grant", user=user, role="root")
    v3(server, "auth/enable")
    assert list(statuses(client_port, "/v2/keys")) == [200, 401]
    assert list(statuses(peer_port, "/members")) == [200, "rejected"]


def test_a_similar_host_or_origin_is_not_allowed():
    server = Server("ours", flags=["--host-whitelist=Kate", "--cors=http://Kate"]).start()
    for name, is_allowed in ((KATE, True), (KELVIN, False)):
        assert send(server, "GET", "/version", fields={"Host": name.encode()}).status == (200 if is_allowed else 421)
        response = send(server, "GET", "/version", fields={"Host": KATE, "Origin": f"http://{name}".encode()})
        assert ("Access-Control-Allow-Origin" in response.headers) == is_allowed


def test_a_member_publishes_a_new_name_that_looks_like_its_old_one():
    server = Server("ours")
    for name in (KATE, KELVIN):
        server.flags = [f"--name={name}", f"--initial-cluster={name}=http://127.0.0.1:2380"]
        server.start()
        wait_for(lambda: v3(server, "cluster/member/list")["members"][0].get("name") == name, "the name")
        server.stop()


@pytest.mark.etcd
def test_first_members_with_similar_names_get_the_ids_that_etcd_gives_them():
    member_lists = []
    for kind in ("ours", "real"):
        server = Server(
            kind,
            flags=[f"--name={KELVIN}", f"--initial-cluster={KATE}=http://127.0.0.1:1,{KELVIN}=http://127.0.0.1:2380"],
        ).spawn()

        def both_members():
            assert server.process.poll() is None, server.tail()
            with (
                contextlib.suppress(OSError),
                urllib.request.urlopen(f"http://127.0.0.1:{server.peer_port}/members") as response,
            ):
                members = json.load(response)
                return len(members) == 2 and [(member["id"], member["name"]) for member in members]

        member_lists.append(wait_for(both_members, "two members"))
        server.kill()
    assert member_lists[0] == member_lists[1]


def test_etcdctl_changes_no_key_and_its_tree_joins_no_directories(server, run):
    def etcdctl(*words):
        return run(
            "etcdctl",
            f"--endpoints={server.address}",
            f"--command-timeout={PATIENCE}s",
            f"--dial-timeout={PATIENCE}s",
            *words,
            env={},
        ).stdout

    for name in (f"{COMPOSED}/1", f"{DECOMPOSED}/1", "\U0010ffff"):
        etcdctl("put", name, "1")
        assert v3(server, "kv/range", key=name.encode()).get("count") == "1", ascii(name)
    assert etcdctl("tree").count("(1 key)") == 2
