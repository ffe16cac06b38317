#!/usr/bin/env python3
"""kubernetes_values.py: values that only look like those of Kubernetes. It needs none of Kubernetes's programs.

Any client can store any bytes. Our tools must show them without stopping, and without passing commands to the terminal.
"""
import base64
import json
import os
import random
import re
import subprocess
import sys
import time
import urllib.request

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib import results, servers
from lib.results import expect

TOOLS = os.path.dirname(servers.PROGRAMS["ours"])
#: Clears the screen in two ways, rings the bell, and returns to the start of the line.
ATTACK = "\x1b[2J\u009b2J\a\r".encode()


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(*fields):
    """Protobuf, from pairs of a field's number and its value."""
    return b"".join(varint(number << 3) + varint(value) if isinstance(value, int) else varint(number << 3 | 2) + varint(len(value)) + value
                    for number, value in fields)


def stored(version, kind, *fields):
    return b"k8s\0" + message((1, message((1, version), (2, kind))), (2, message(*fields)))


def pod(name, *spec):
    container = message((1, name), (2, b"nginx"), (8, message((1, message((1, b"cpu"), (2, message((1, b"1"))))))))
    metadata = message((1, name), (8, message((1, 1_800_000_000))), (11, message((1, name), (2, name))))
    return stored(b"v1", b"Pod", (1, metadata), (2, message((2, container), *spec)))


def put(key, value):
    body = {"key": base64.b64encode(key).decode(), "value": base64.b64encode(value).decode()}
    urllib.request.urlopen(f"http://{server.address}/v3/kv/put", json.dumps(body).encode(), timeout=200).close()


def command(name, *arguments):
    connection = [f"--endpoints={server.address}", "--command-timeout=200s", "--dial-timeout=200s"]
    return [os.path.join(TOOLS, name), *connection, *arguments]


def shown(name, *arguments, status=0):
    """What a command prints, which must be text without control characters."""
    done = subprocess.run(command(name, *arguments), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300)
    expect(done.returncode == status, f"{arguments} ends with {done.returncode}: {done.stdout[-300:]}")
    return harmless(done.stdout.decode(), arguments)


def harmless(text, arguments):
    expect(not re.search("[\0-\t\x0b-\x1f\x7f-\x9f]", text), f"{arguments} writes a control character")
    return text


def unknown_fields():
    """unknown kinds show their metadata and numbered fields, and a manifest names what it lacks"""
    put(b"/new/kind", stored(b"future/v9", b"Rocket", (1, message((1, b"one"))), (2, message((1, 3), (2, b"moon")))))
    put(b"/new/field", pod(b"web", (999, b"new")))
    text = shown("etcdctl", "get", "/new/kind", "-w", "yaml")
    expect(text.startswith("apiVersion: future/v9\nfield 2:\n  field 1: 3\n  field 2: moon\nkind: Rocket\nmetadata:\n  name: one\n"), text)
    expect("\n  field 999: new\n" in shown("etcdctl", "get", "/new/field", "-w", "yaml"), "the new field is missing")
    snapshot = save("new.db")
    expect("are unknown" in shown("etcdutl", "snapshot", "object", snapshot, "/new/kind", status=1), "a manifest of numbers")
    text = shown("etcdutl", "snapshot", "object", snapshot, "/new/field")
    expect("Left out: spec.field 999" in text and "999: new" not in text, text)


def save(name):
    path = os.path.join(servers.work_directory(), name)
    shown("etcdctl", "snapshot", "save", path)
    return path


def damaged_values():
    chance, whole, nested = random.Random(57), pod(b"web"), b""
    for _ in range(2000):
        nested = message((2, nested))
    values = [whole[:length] for length in range(len(whole))] + [stored(b"v1", b"Deep", (2, nested)), b'{"a":' * 5000]
    for _ in range(300):
        place = chance.randrange(len(whole))
        values.append(whole[:place] + bytes([chance.randrange(256)]) + whole[place + 1:])
    for value in values:
        put(b"/damaged", value)
    count = len(re.findall(r"^revision ", shown("etcdctl", "history", "/damaged"), re.M))
    expect(count == len(values), f"history shows {count} of {len(values)} versions")
    for value in (whole[:-1], stored(b"v1", b"Pod", (2, b"\x12\0" * 300_000))):
        put(b"/large", value)
        expect(shown("etcdctl", "get", "/large", "-w", "yaml").startswith("bytes: k8s\\x00"), "it is not shown as bytes")
    return f"{count} versions"


def control_bytes():
    """get -w yaml, table and fields, history, tree, top, undelete and etcdutl escape control bytes; plain get does not"""
    custom = {"apiVersion": "a/v1", "kind": ATTACK.decode(), "metadata": {"name": ATTACK.decode()}, ATTACK.decode(): [ATTACK.decode()]}
    values = [ATTACK, b"a\n" + ATTACK, b"\xff" + ATTACK, pod(b"web"), pod(ATTACK), json.dumps(custom).encode(),
              b"k8s:enc:" + ATTACK + b":v1:" + ATTACK + b":data"]
    keys = [b"/attack/" + ATTACK + b"%d" % number for number in range(len(values))]
    empty = save("before.db")
    for key, value in zip(keys, values):
        put(key, value)
        put(b"/attack/history", value)
    for form in ("yaml", "table", "fields"):
        shown("etcdctl", "get", "/attack/", "--prefix", "-w", form)
    shown("etcdctl", "history", "/attack/history")
    shown("etcdctl", "tree", "/attack/")
    snapshot = save("after.db")
    for key, status in zip(keys, [1, 1, 1, 0, 0, 0, 1]):
        shown("etcdutl", "snapshot", "object", snapshot, key, status=status)
    shown("etcdutl", "snapshot", "diff", empty, snapshot)
    shown("etcdutl", "db", "keys", snapshot)
    shown("etcdutl", "wal", "dump", server.directory)
    expect(subprocess.check_output(command("etcdctl", "get", keys[0], "--print-value-only")) == ATTACK + b"\n", "plain get has changed")
    revision = json.loads(shown("etcdctl", "del", "/attack/", "--prefix", "-w", "json"))["header"]["revision"]
    shown("etcdctl", "undelete", "/attack/", f"--rev={revision - 1}")
    text = ""
    while "attack" not in text:
        with subprocess.Popen(command("etcdctl", "top", "/attack/", "--count=1"), stdout=subprocess.PIPE) as top:
            while top.poll() is None:
                put(keys[0], b"")
                time.sleep(0.1)
            expect(top.returncode == 0, "top has failed")
            text = harmless(top.stdout.read().decode(), "top")


server = servers.Server("ours")
server.start()
results.run_all([unknown_fields, damaged_values, control_bytes])
results.finish()
