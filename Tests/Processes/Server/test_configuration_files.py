"""test_configuration_files.py: unusual but realistic YAML files mean the same to our server as to Go etcd.

The tests marked `prerelease` check the same expectations against Go etcd: 3.7 if ETCD_RELEASES has it, or else 3.5.
"""

import json
import socket
from pathlib import Path

import pytest
import yaml

from harness.clients.flags import is_accepted
from harness.members import PATIENCE, Cluster, wait_for
from harness.servers import PROGRAMS, Server, certificates, free_ports, work_directory

GO = "3.7" if "3.7" in PROGRAMS else "real"
KINDS = ["ours", pytest.param(GO, marks=[pytest.mark.etcd, pytest.mark.prerelease])]
#: The configuration that stands for BASE in the files below.
BASE = """data-dir: DIRECTORY
listen-client-urls: CLIENT
advertise-client-urls: CLIENT
listen-peer-urls: PEER
initial-advertise-peer-urls: PEER"""
#: Each file, and the name of the member that it starts. None if the server must refuse to start.
FILES = {
    "unknown section": ("BASE\nname: a\nnotes:\n  name: b\n  deeper:\n    name: c", "a"),
    "unknown section with an invalid value": ("BASE\nname: a\nnotes:\n  election-timeout: soon", "a"),
    "known section in an unknown one": ("BASE\nname: a\nold:\n  socket-options:\n    reuse-port: maybe", "a"),
    "key in the wrong section": ("BASE\nname: a\nclient-transport-security:\n  name: b", "a"),
    "discovery section at the top": ("BASE\nname: a\nauth:\n  token: t\nsecure:\n  srv: example.com", "a"),
    "etcd section next to other keys": ("BASE\nname: a\netcd:\n  name: b", "a"),
    "section named like an old flag": ("BASE\nname: a\nsnapshot:\n  name: b", "a"),
    "underscores": ("BASE\nname: a\nelection_timeout: 1", "a"),
    "section instead of a value": ("BASE\ninitial-cluster:\n  default: PEER", None),
    "value instead of a section": ("BASE\nclient-transport-security: true", None),
    "empty sections": ("BASE\nname: a\nclient-transport-security:\nsocket-options: {}", "a"),
    "anchor in an unknown section": ("BASE\nshared: &shared\n  name: a\n<<: *shared", "a"),
    "unused anchor": ("BASE\nname: a\nshared: &shared\n  name: b", "a"),
    "key after a merge": ("BASE\n<<: {name: b}\nname: a", "a"),
    "merge after a key": ("BASE\nname: b\n<<: [{name: a}, {name: c}]", "a"),
    "repeated key": ("BASE\nname: b\nname: a", "a"),
    "capital letters": ("BASE\nNAME: a", "a"),
    "nulls": ("BASE\nname: a\nsnapshot-count: Null\npre-vote: NULL\nlog-level: ~\nwal-dir:", "a"),
    "numbers": ("BASE\nname: a\nbackend-batch-interval: 1_000_000\nsnapshot-count: 0x100", "a"),
    "final document marker": ("---\nBASE\nname: a\n---\n", "a"),
    "second document": ("BASE\nname: a\n---\nname: b", "a"),
    "invalid second document": ("BASE\nname: a\n...\n---\n@", "a"),
    "folded member list": ("BASE\nname: a\ninitial-cluster: >\n  a=PEER\n", "a"),
    "literal URL list": (
        BASE.replace("advertise-client-urls: CLIENT", "advertise-client-urls: |\n  CLIENT ,\n  \thttp://a:1")
        + "\nname: a",
        "a",
    ),
    "folded feature gates": ("BASE\nname: a\nfeature-gates: >\n  InitialCorruptCheck=true\n", "a"),
}


def spawn_with_file(kind, text):
    server = Server(kind)
    values = {
        "BASE": BASE,
        "CLIENT": f"http://{server.address}",
        "PEER": f"http://127.0.0.1:{server.peer_port}",
        "DIRECTORY": server.directory,
    }
    for placeholder, value in values.items():
        text = text.replace(placeholder, value)
    path = Path(work_directory(), "etcd.yml")
    path.write_text(text)
    server.flags = [f"--config-file={path}"]
    return server.spawn()


def started_name(server):
    """The name with which the server has become ready, or None if it exits instead."""
    wait_for(lambda: server.process.poll() is not None or "ready to serve" in server.tail(1000), "an outcome")
    if server.process.poll() is not None:
        return None
    (line,) = [line for line in server.tail(1000).splitlines() if "starting an etcd server" in line]
    return json.loads(line)["name"]


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("case", FILES)
def test_a_file_has_the_same_meaning_as_in_go_etcd(kind, case):
    text, name = FILES[case]
    assert started_name(spawn_with_file(kind, text)) == name


def test_everything_that_is_ignored_causes_a_warning():
    server = spawn_with_file(
        "ours", "name: a\nname: b\nnotes:\n  name: c\nsocket-options:\n  name: d\nBASE\n---\nname: e"
    )
    assert started_name(server) == "b"
    for warning in "name is repeated", "unknown key notes;", "unknown key socket-options.name;", "rest of the file":
        assert warning in server.tail(1000)


def test_force_new_cluster_in_an_unknown_section_does_not_split_the_cluster():
    cluster = Cluster(["ours"] * 2).start()
    member = cluster.members[0]
    member.stop()
    configuration = dict(flag[2:].split("=", 1) for flag in member.command()[1:])
    path = Path(work_directory(), "etcd.yml")
    path.write_text(yaml.safe_dump(configuration | {"emergency": {"force-new-cluster": True}}))
    member.flags = [f"--config-file={path}"]
    assert len(member.start().ask("MemberList").members) == 2


@pytest.mark.parametrize("kind", ["ours", *(["3.7"] if GO == "3.7" else [])])
def test_the_discovery_client_has_a_section_of_its_own(kind):
    with socket.create_server(("127.0.0.1", 0)) as service:
        service.settimeout(PATIENCE)
        client = {
            "endpoints": [f"http://127.0.0.1:{service.getsockname()[1]}"],
            "dial-timeout": 5_000_000_000,
            "secure": {"insecure-transport": True},
            "auth": {"username": "", "password": ""},
        }
        section = yaml.safe_dump({"discovery-config": {"token": "t", "client": client}})
        server = spawn_with_file(kind, f"BASE\n{section}")
        service.accept()[0].close()
    assert "unknown key" not in server.tail(1000)


def test_a_common_name_in_a_list_is_not_split_at_its_commas():
    folder = certificates()
    (port,) = free_ports(1)
    security = {
        "cert-file": f"{folder}/server.pem",
        "key-file": f"{folder}/server.key",
        "trusted-ca-file": f"{folder}/ca.pem",
        "allowed-cn": ["alice, Inc.", "db"],
    }
    text = BASE.replace("CLIENT", f"https://127.0.0.1:{port}") + "\n"
    spawn_with_file("ours", text + yaml.safe_dump({"client-transport-security": security}))
    wait_for(lambda: is_accepted(port, f"{folder}/elsewhere.pem", f"{folder}/elsewhere.key"), "a response to db")
    assert not is_accepted(port, f"{folder}/alice.pem", f"{folder}/alice.key")
