#!/usr/bin/env python3
"""test_kubernetes_values.py: values that only look like those of Kubernetes. It needs none of Kubernetes's programs.

Any client can store any bytes. Our tools must show them without stopping, without exhausting the machine, and without
passing commands to the terminal.
"""
import base64
import json
import os
import random
import re
import resource
import subprocess
import sys
import time
import urllib.request

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from harness import results, servers

TOOLS = os.path.dirname(servers.PROGRAMS["ours"])
#: Clears the screen in two ways, rings the bell, and returns to the start of the line.
ATTACK = "\x1b[2J\u009b2J\a\r".encode()
#: For one command. The slowest needs a few seconds.
CPU_SECONDS = int(os.environ.get("ETCD_CPU_SECONDS", 600 if servers.SANITIZE else 30))
OUTPUT_LIMIT = 40 << 20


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
    assert done.returncode == status, f"{arguments} ends with {done.returncode}: {done.stdout[-300:]}"
    return harmless(done.stdout.decode(), arguments)


def harmless(text, arguments):
    assert not re.search("[\0-\t\x0b-\x1f\x7f-\x9f]", text), f"{arguments} writes a control character"
    return text


def unknown_fields():
    """unknown kinds show their metadata and numbered fields, and a manifest names what it lacks"""
    put(b"/new/kind", stored(b"future/v9", b"Rocket", (1, message((1, b"one"))), (2, message((1, 3), (2, b"moon")))))
    put(b"/new/field", pod(b"web", (999, b"new")))
    text = shown("etcdctl", "get", "/new/kind", "-w", "yaml")
    assert text.startswith("apiVersion: future/v9\nfield 2:\n  field 1: 3\n  field 2: moon\nkind: Rocket\nmetadata:\n  name: one\n"), text
    assert "\n  field 999: new\n" in shown("etcdctl", "get", "/new/field", "-w", "yaml"), "the new field is missing"
    snapshot = save("new.db")
    assert "are unknown" in shown("etcdutl", "snapshot", "object", snapshot, "/new/kind", status=1), "a manifest of numbers"
    text = shown("etcdutl", "snapshot", "object", snapshot, "/new/field")
    assert "Left out: spec.field 999" in text and "999: new" not in text, text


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
    assert count == len(values), f"history shows {count} of {len(values)} versions"
    for value in (whole[:-1], stored(b"v1", b"Pod", (2, b"\x12\0" * 300_000))):
        put(b"/large", value)
        assert shown("etcdctl", "get", "/large", "-w", "yaml").startswith("bytes: k8s\\x00"), "it is not shown as bytes"
    return f"{count} versions"


def control_bytes():
    """get -w yaml, table and fields, history, tree, top, undelete and etcdutl escape control bytes; plain get does not"""
    attacker = {"apiVersion": "a/v1", "kind": ATTACK.decode(), "metadata": {"name": ATTACK.decode()}, ATTACK.decode(): [ATTACK.decode()]}
    values = [ATTACK, b"a\n" + ATTACK, b"\xff" + ATTACK, pod(b"web"), pod(ATTACK), json.dumps(attacker).encode(),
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
    assert subprocess.check_output(command("etcdctl", "get", keys[0], "--print-value-only")) == ATTACK + b"\n", "plain get has changed"
    revision = json.loads(shown("etcdctl", "del", "/attack/", "--prefix", "-w", "json"))["header"]["revision"]
    shown("etcdctl", "undelete", "/attack/", f"--rev={revision - 1}")
    text = ""
    while "attack" not in text:
        with subprocess.Popen(command("etcdctl", "top", "/attack/", "--count=1"), stdout=subprocess.PIPE) as top:
            while top.poll() is None:
                put(keys[0], b"")
                time.sleep(0.1)
            assert top.returncode == 0, "top has failed"
            text = harmless(top.stdout.read().decode(), "top")


def bounded(name, *arguments):
    """What a program prints, which must need little memory. Work in the square of a value's size exceeds the limit of CPU time."""
    arguments = [os.path.join(TOOLS, name), *arguments] if name == "visualizer" else command(name, *arguments)
    with subprocess.Popen(arguments, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        resource.prlimit(process.pid, resource.RLIMIT_CPU, (CPU_SECONDS, CPU_SECONDS))
        if not servers.SANITIZE:
            resource.prlimit(process.pid, resource.RLIMIT_DATA, (1 << 30, 1 << 30))
        text = process.stdout.read(OUTPUT_LIMIT)
        if len(text) == OUTPUT_LIMIT:
            process.kill()
    # Only `snapshot object` may refuse a value.
    is_refusal = process.returncode == 1 and b"is not an object of Kubernetes" in text
    assert process.returncode == 0 or is_refusal, f"{name} {arguments[-3:]} ends with {process.returncode} after {len(text)} bytes: {text[-200:]}"
    return text.decode()


def custom(kind="Thing", version="a/v1", metadata=(), **fields):
    return json.dumps({"apiVersion": version, "kind": kind, "metadata": {"name": "a", **dict(metadata)}, **fields}, separators=(",", ":"),
                      ensure_ascii=False).encode()


def nested(value, depth, name="a"):
    return nested({name: value}, depth - 1, name) if depth else value


def definition(versions, **spec):
    return custom("CustomResourceDefinition", "apiextensions.k8s.io/v1beta1", spec={"versions": [{}] * versions, **spec})


def slice_with(attribute, fields):
    device = message((1, b"gpu"), (2, message((1, attribute), (2, message(*fields)))))
    return stored(b"resource.k8s.io/v1", b"ResourceSlice", (1, message((1, b"a"))), (2, message((6, device))))


def managed(selectors, count=1):
    return {"managedFields": [{"manager": "m", "fieldsV1": {"f:spec": selectors}}] * count}


#: Each makes two versions of a value, from "x" and from "y".
SHAPES = {
    "unknown fields below a long name": lambda v: slice_with(v.encode() * 250_000, [(number, 1) for number in range(100, 30_000)]),
    "copies of a schema": lambda v: definition(2000, validation=nested([v] * 1500, 100)),
    "versions and fields": lambda v: definition(30_000, **{f"{v}{number}": 0 for number in range(30_000)}),
    "many lines": lambda v: "".join(f"{v}{number}\n" for number in range(100_000)).encode(),
    "many more lines": lambda v: b"a\nb" if v == "x" else b"c\n" * 100_000,
    "a deep list": lambda v: custom(spec=nested([v] * 200_000, 120)),
    "a deep text": lambda v: custom(spec=nested(f"{v} " * 200_000, 120)),
    "changes below a long path": lambda v: custom(spec=nested([v] * 60_000, 4, "\x7f" * 300)),
    "a long number among keys": lambda v: custom(spec={"9" * 300_000: v, **{f"{number}": 0 for number in range(20_000)}}),
    "long names": lambda v: custom(v * 100_000, metadata={"name": "n, " * 30_000, "managedFields": [{"manager": "m" * 100_000, "fieldsV1": {}}]}),
    "combining marks": lambda v: custom(spec={(marks := "\u0301\u0323" * 100_000) + v: marks}),
    "combining marks as text": lambda v: (v + "\u0301\u0323" * 200_000).encode(),
    "combining marks in protobuf": lambda v: pod(("\u0301\u0323" * 80_000 + v).encode()),
    "finalizers": lambda v: custom(metadata={"finalizers": [f"{number}" for number in range(60_000)]}, spec=v),
    "conditions": lambda v: custom(status={"a": v, "conditions": [{"type": f"{number}", "status": ""} for number in range(20_000)]}),
    "selectors": lambda v: custom(metadata=managed({f"v:{number}": {} for number in range(30_000)}), spec=[v] + list(range(30_000))),
    "managers": lambda v: custom(metadata=managed({"f:z": {}}, 5000), spec={**{f"{number}": 0 for number in range(30_000)}, "y": v}),
}


def hostile_shapes():
    key, endpoint, failures = "/registry/things/default/a", f"--endpoints={server.address}", []
    for name, shape in SHAPES.items():
        start = json.loads(shown("etcdctl", "del", key, "-w", "json"))["header"]["revision"]
        put(b"/other", b"")
        shown("etcdctl", "compaction", str(start + 1))
        for version in "xy":
            put(key.encode(), shape(version))
        for call in (("etcdctl", "get", key, "-w", "yaml"), ("etcdctl", "history", key), ("etcdutl", "snapshot", "object", save("shape.db"), key),
                     ("visualizer", "kubernetes", endpoint, "--format", "html")):
            try:
                bounded(*call)
            except AssertionError as error:
                failures.append(f"{name}: {error}")
    assert not failures, "\n".join(failures)
    return f"{len(SHAPES)} shapes"


def large_outputs():
    """one long value does not widen every row of a table, a key of slashes is a small tree, and a long text has a short difference"""
    put(b"/rows/long", b"v" * 500_000)
    for number in range(150):
        put(b"/rows/%d" % number, b"short")
    assert len(bounded("etcdctl", "get", "/rows/", "--prefix", "-w", "table")) < 600_000, "every row is as long as the longest"
    put(b"/slashes" + b"/" * 500_000, b"")
    assert bounded("etcdctl", "tree", "/slashes", "--depth=1000000").count("\n") == 100, "the tree does not have 100 levels"
    lines = [b"%d" % number for number in range(100_000)]
    for value in lines, [b"first"] + lines[2:-1] + [b"last"]:
        put(b"/text", b"\n".join(value))
    text = bounded("etcdctl", "history", "/text").partition("changed\n")[2]
    assert text == "  - 0\n  - 1\n  - 99999\n  + first\n  + last\n", text[:200]


def hostile_keys():
    """the commands that list keys cope with long ones that consist of combining marks"""
    empty = save("few.db")
    for ending in b"a", b"b":
        put(b"/registry/marks/" + "\u0301\u0323".encode() * 200_000 + ending, b"")
    snapshot = save("marks.db")
    for call in (("etcdctl", "get", "/registry/marks/", "--prefix", "-w", "yaml"), ("etcdctl", "tree", "/registry/marks/", "--depth=4"),
                 ("etcdutl", "snapshot", "diff", empty, snapshot), ("etcdutl", "db", "keys", snapshot),
                 ("etcdutl", "wal", "dump", server.directory), ("visualizer", "kubernetes", snapshot)):
        bounded(*call)


def shared_schema():
    """each version of an ordinary definition gets the shared schema and columns"""
    put(b"/definition", definition(3, validation={"type": "object"}, additionalPrinterColumns=[{"JSONPath": ".a"}]))
    text = shown("etcdctl", "get", "/definition", "-w", "yaml")
    assert text.endswith("spec:\n  versions:\n" + "  - additionalPrinterColumns:\n    - jsonPath: .a\n    schema:\n      type: object\n" * 3), text


server = servers.Server("ours")
server.start()
results.run_all([unknown_fields, damaged_values, control_bytes, shared_schema, hostile_shapes, hostile_keys, large_outputs])
results.finish()
