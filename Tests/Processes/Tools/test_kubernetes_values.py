"""test_kubernetes_values.py: malformed and hostile values that resemble Kubernetes objects.

Any client can store any bytes. Our tools must display them without crashing, exhausting CPU or memory, or passing
escape sequences to the terminal. These tests don't need the Kubernetes binaries.
"""

import base64
import json
import os
import random
import re
import resource
import subprocess
import time
import urllib.request

import pytest

from harness import servers

#: Clears the screen in two ways, rings the bell, and returns to the start of the line.
ATTACK = "\x1b[2J\u009b2J\a\r".encode()
#: The CPU time limit per command. The slowest one needs a few seconds.
CPU_SECONDS = 600 if servers.SANITIZE else 30
#: A command that prints this many bytes is killed, which fails the test.
OUTPUT_LIMIT = 40 << 20
MEMORY_LIMIT_BYTES = 1 << 30


def varint(number):
    """Encodes a protobuf varint: seven bits per byte, lowest first, with the top bit set if more bytes follow."""
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(*fields):
    """Encodes (field number, integer or bytes) pairs as a protobuf message."""
    # The low three bits of a tag are the wire type: 0 for a varint, and 2 for length-prefixed bytes.
    return b"".join(
        varint(number << 3) + varint(value)
        if isinstance(value, int)
        else varint(number << 3 | 2) + varint(len(value)) + value
        for number, value in fields
    )


def protobuf_object(version, kind, *fields):
    """Encodes an object as the API server stores it: a magic prefix, the type (field 1) and the object (field 2)."""
    return b"k8s\0" + message((1, message((1, version), (2, kind))), (2, message(*fields)))


def pod(name, *spec):
    """Encodes a Pod with one container. `spec` adds fields to its spec."""
    # Fields 1, 2 and 8 are the name, the image and the resources (a CPU limit).
    container = message((1, name), (2, b"nginx"), (8, message((1, message((1, b"cpu"), (2, message((1, b"1"))))))))
    # Fields 1, 8 and 11 are the name, the creation timestamp and a label.
    metadata = message((1, name), (8, message((1, 1_800_000_000))), (11, message((1, name), (2, name))))
    return protobuf_object(b"v1", b"Pod", (1, metadata), (2, message((2, container), *spec)))


class Store:
    """Runs our tools against a server."""

    def __init__(self, server):
        self.address = server.address
        self.directory = server.directory

    def put(self, key, value):
        body = {"key": base64.b64encode(key).decode(), "value": base64.b64encode(value).decode()}
        urllib.request.urlopen(f"http://{self.address}/v3/kv/put", json.dumps(body).encode(), timeout=200).close()

    def command(self, name, *arguments):
        """Returns the command line that runs one of our tools."""
        connection = (
            []
            if name == "visualizer"
            else [f"--endpoints={self.address}", "--command-timeout=200s", "--dial-timeout=200s"]
        )
        return [servers.program(name), *connection, *arguments]

    def shown(self, *arguments, status=0):
        """Returns a command's output, after checking that it has no control characters."""
        result = subprocess.run(self.command(*arguments), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300)
        assert result.returncode == status, f"{arguments}: {result.stdout[-300:]}"
        return check_printable(result.stdout.decode(), arguments)

    def bounded(self, *arguments):
        """Returns a command's output. Memory and CPU limits catch work that's quadratic in a value's size."""
        with subprocess.Popen(
            ["nice", "-n2", *self.command(*arguments)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        ) as process:
            resource.prlimit(process.pid, resource.RLIMIT_CPU, (CPU_SECONDS, CPU_SECONDS))
            if not servers.SANITIZE:
                resource.prlimit(process.pid, resource.RLIMIT_DATA, (MEMORY_LIMIT_BYTES, MEMORY_LIMIT_BYTES))
            text = process.stdout.read(OUTPUT_LIMIT)
            if len(text) == OUTPUT_LIMIT:
                process.kill()
        # Only `snapshot object` may refuse a value.
        is_refusal = process.returncode == 1 and b"is not a Kubernetes object" in text
        assert process.returncode == 0 or is_refusal, f"{arguments} after {len(text)} bytes: {text[-200:]}"
        return text.decode()

    def save(self, name):
        """Saves a snapshot and returns its path."""
        path = os.path.join(servers.work_directory(), name)
        self.shown("etcdctl", "snapshot", "save", path)
        return path


@pytest.fixture
def store(server):
    return Store(server)


def check_printable(text, arguments):
    """Returns the text, after checking that it has no control characters other than newlines."""
    control_character = re.search("[\0-\t\x0b-\x1f\x7f-\x9f]", text)
    assert not control_character, f"{arguments} writes a control character"
    return text


def test_unknown_kinds_and_fields_are_shown_by_number_and_left_out_of_manifests(store):
    store.put(
        b"/new/kind",
        protobuf_object(b"future/v9", b"Rocket", (1, message((1, b"one"))), (2, message((1, 3), (2, b"moon")))),
    )
    store.put(b"/new/field", pod(b"web", (999, b"new")))
    text = store.shown("etcdctl", "get", "/new/kind", "-w", "yaml")
    assert text.startswith(
        "apiVersion: future/v9\nfield 2:\n  field 1: 3\n  field 2: moon\nkind: Rocket\nmetadata:\n  name: one\n"
    ), text
    assert "\n  field 999: new\n" in store.shown("etcdctl", "get", "/new/field", "-w", "yaml"), (
        "the new field is missing"
    )
    snapshot = store.save("new.db")
    assert "are unknown" in store.shown("etcdutl", "snapshot", "object", snapshot, "/new/kind", status=1), (
        "a manifest of numbers"
    )
    text = store.shown("etcdutl", "snapshot", "object", snapshot, "/new/field")
    assert "Left out: spec.field 999" in text and "999: new" not in text, text


def test_damaged_values_are_shown_as_bytes(store):
    rng = random.Random(57)
    # Try every truncation of a Pod, deeply nested protobuf and JSON, and random one-byte changes.
    intact = pod(b"web")
    deep_message = b""
    for _ in range(2000):
        deep_message = message((2, deep_message))
    values = [intact[:length] for length in range(len(intact))] + [
        protobuf_object(b"v1", b"Deep", (2, deep_message)),
        b'{"a":' * 5000,
    ]
    for _ in range(300):
        offset = rng.randrange(len(intact))
        values.append(intact[:offset] + bytes([rng.randrange(256)]) + intact[offset + 1 :])
    for value in values:
        store.put(b"/damaged", value)
    count = len(re.findall(r"^revision ", store.shown("etcdctl", "history", "/damaged"), re.M))
    assert count == len(values), f"history shows {count} of {len(values)} versions"

    # A truncated Pod, and one with 300,000 empty containers, fall back to raw bytes.
    for value in (intact[:-1], protobuf_object(b"v1", b"Pod", (2, b"\x12\0" * 300_000))):
        store.put(b"/large", value)
        assert store.shown("etcdctl", "get", "/large", "-w", "yaml").startswith("bytes: k8s\\x00"), (
            "it is not shown as bytes"
        )
    store.shown("etcdutl", "db", "keys", store.save("damaged.db"))
    store.shown("etcdutl", "wal", "dump", store.directory)


def test_every_command_that_formats_a_value_escapes_control_bytes(store):
    attacker = {
        "apiVersion": "a/v1",
        "kind": ATTACK.decode(),
        "metadata": {"name": ATTACK.decode()},
        ATTACK.decode(): [ATTACK.decode()],
    }
    values = [
        ATTACK,
        b"a\n" + ATTACK,
        b"\xff" + ATTACK,
        pod(b"web"),
        pod(ATTACK),
        json.dumps(attacker).encode(),
        b"k8s:enc:" + ATTACK + b":v1:" + ATTACK + b":data",
    ]
    keys = [b"/attack/" + ATTACK + b"%d" % number for number in range(len(values))]
    empty = store.save("before.db")
    for key, value in zip(keys, values):
        store.put(key, value)
        store.put(b"/attack/history", value)
    for form in ("yaml", "table", "fields"):
        store.shown("etcdctl", "get", "/attack/", "--prefix", "-w", form)
    store.shown("etcdctl", "history", "/attack/history")
    store.shown("etcdctl", "tree", "/attack/")
    snapshot = store.save("after.db")
    # Only the two Pods and the JSON value are readable objects. The others are refused with status 1.
    for key, status in zip(keys, [1, 1, 1, 0, 0, 0, 1]):
        store.shown("etcdutl", "snapshot", "object", snapshot, key, status=status)
    store.shown("etcdutl", "snapshot", "diff", empty, snapshot)
    store.shown("etcdutl", "db", "keys", snapshot)
    store.shown("etcdutl", "wal", "dump", store.directory)
    plain = subprocess.check_output(store.command("etcdctl", "get", keys[0], "--print-value-only"))
    assert plain == ATTACK + b"\n", "plain get must not escape anything"
    revision = json.loads(store.shown("etcdctl", "del", "/attack/", "--prefix", "-w", "json"))["header"]["revision"]
    store.shown("etcdctl", "undelete", "/attack/", f"--rev={revision - 1}")

    # `top` only shows writes that happen while it runs, so keep writing until it has seen one.
    text = ""
    while "attack" not in text:
        with subprocess.Popen(store.command("etcdctl", "top", "/attack/", "--count=1"), stdout=subprocess.PIPE) as top:
            while top.poll() is None:
                store.put(keys[0], b"")
                time.sleep(0.1)
            assert top.returncode == 0, "top has failed"
            text = check_printable(top.stdout.read().decode(), "top")


def custom_resource(kind="Thing", version="a/v1", metadata=(), **fields):
    """Encodes a custom resource, which the API server stores as JSON."""
    return json.dumps(
        {"apiVersion": version, "kind": kind, "metadata": {"name": "a", **dict(metadata)}, **fields},
        separators=(",", ":"),
        ensure_ascii=False,
    ).encode()


def nested(value, depth, name="a"):
    """Wraps a value in `depth` levels of dictionaries."""
    return nested({name: value}, depth - 1, name) if depth else value


def definition(versions, **spec):
    """Encodes a v1beta1 CustomResourceDefinition with this many versions, which all share the fields in `spec`."""
    return custom_resource(
        "CustomResourceDefinition", "apiextensions.k8s.io/v1beta1", spec={"versions": [{}] * versions, **spec}
    )


def resource_slice(attribute, fields):
    """Encodes a ResourceSlice with one device, whose named attribute has these protobuf fields."""
    device = message((1, b"gpu"), (2, message((1, attribute), (2, message(*fields)))))
    return protobuf_object(b"resource.k8s.io/v1", b"ResourceSlice", (1, message((1, b"a"))), (2, message((6, device))))


def managed_fields(selectors, count=1):
    """Returns metadata in which `count` field managers each own the selected parts of the spec."""
    return {"managedFields": [{"manager": "m", "fieldsV1": {"f:spec": selectors}}] * count}


#: Each function builds a hostile value. We call it with "x" and "y" to get two versions.
SHAPES = {
    "unknown fields below a long name": lambda v: resource_slice(
        v.encode() * 250_000, [(number, 1) for number in range(100, 30_000)]
    ),
    "copies of a schema": lambda v: definition(2000, validation=nested([v] * 1500, 100)),
    "versions and fields": lambda v: definition(30_000, **{f"{v}{number}": 0 for number in range(30_000)}),
    "many lines": lambda v: "".join(f"{v}{number}\n" for number in range(100_000)).encode(),
    "many more lines": lambda v: b"a\nb" if v == "x" else b"c\n" * 100_000,
    "a deep list": lambda v: custom_resource(spec=nested([v] * 200_000, 120)),
    "a deep text": lambda v: custom_resource(spec=nested(f"{v} " * 200_000, 120)),
    "changes below a long path": lambda v: custom_resource(spec=nested([v] * 60_000, 4, "\x7f" * 300)),
    "a long number among keys": lambda v: custom_resource(
        spec={"9" * 300_000: v, **{f"{number}": 0 for number in range(20_000)}}
    ),
    "long names": lambda v: custom_resource(
        v * 100_000, metadata={"name": "n, " * 30_000, "managedFields": [{"manager": "m" * 100_000, "fieldsV1": {}}]}
    ),
    "combining marks": lambda v: custom_resource(spec={(marks := "\u0301\u0323" * 100_000) + v: marks}),
    "combining marks as text": lambda v: (v + "\u0301\u0323" * 200_000).encode(),
    "combining marks in protobuf": lambda v: pod(("\u0301\u0323" * 80_000 + v).encode()),
    "finalizers": lambda v: custom_resource(metadata={"finalizers": [f"{number}" for number in range(60_000)]}, spec=v),
    "conditions": lambda v: custom_resource(
        status={"a": v, "conditions": [{"type": f"{number}", "status": ""} for number in range(20_000)]}
    ),
    "selectors": lambda v: custom_resource(
        metadata=managed_fields({f"v:{number}": {} for number in range(30_000)}), spec=[v] + list(range(30_000))
    ),
    "managers": lambda v: custom_resource(
        metadata=managed_fields({"f:z": {}}, 5000), spec={**{f"{number}": 0 for number in range(30_000)}, "y": v}
    ),
}


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.prerelease
def test_a_hostile_value_needs_little_time_and_memory(store, shape):
    key = "/registry/things/default/a"
    for version in "xy":
        store.put(key.encode(), SHAPES[shape](version))
    store.bounded("etcdctl", "get", key, "-w", "yaml")
    store.bounded("etcdctl", "history", key)
    store.bounded("etcdutl", "snapshot", "object", store.save("shape.db"), key)
    store.bounded("etcdutl", "wal", "dump", store.directory)
    store.bounded("visualizer", "kubernetes", f"--endpoints={store.address}", "--format", "html")


def test_one_long_value_does_not_widen_every_row_of_a_table(store):
    store.put(b"/rows/long", b"v" * 500_000)
    for number in range(150):
        store.put(b"/rows/%d" % number, b"short")
    assert len(store.bounded("etcdctl", "get", "/rows/", "--prefix", "-w", "table")) < 600_000, (
        "every row is as long as the longest"
    )


def test_a_key_of_slashes_is_a_small_tree(store):
    store.put(b"/slashes" + b"/" * 500_000, b"")
    assert store.bounded("etcdctl", "tree", "/slashes", "--depth=1000000").count("\n") == 100, (
        "the tree does not have 100 levels"
    )


def test_a_long_text_has_a_short_difference(store):
    lines = [b"%d" % number for number in range(100_000)]
    for value in lines, [b"first"] + lines[2:-1] + [b"last"]:
        store.put(b"/text", b"\n".join(value))
    text = store.bounded("etcdctl", "history", "/text").partition("changed\n")[2]
    assert text == "  - 0\n  - 1\n  - 99999\n  + first\n  + last\n", text[:200]


def test_long_keys_of_combining_marks_need_little_time_and_memory(store):
    store.put(b"/registry/things/default/a", custom_resource())  # The visualizer refuses a snapshot without objects.
    empty = store.save("few.db")
    for ending in b"a", b"b":
        store.put(b"/registry/marks/" + "\u0301\u0323".encode() * 200_000 + ending, b"")
    snapshot = store.save("marks.db")
    for call in (
        ("etcdctl", "get", "/registry/marks/", "--prefix", "-w", "yaml"),
        ("etcdctl", "tree", "/registry/marks/", "--depth=4"),
        ("etcdutl", "snapshot", "diff", empty, snapshot),
        ("etcdutl", "db", "keys", snapshot),
        ("etcdutl", "wal", "dump", store.directory),
        ("visualizer", "kubernetes", snapshot),
    ):
        store.bounded(*call)


def test_each_version_of_a_definition_gets_the_shared_schema_and_columns(store):
    store.put(
        b"/definition", definition(3, validation={"type": "object"}, additionalPrinterColumns=[{"JSONPath": ".a"}])
    )
    text = store.shown("etcdctl", "get", "/definition", "-w", "yaml")
    assert text.endswith(
        "spec:\n  versions:\n"
        + "  - additionalPrinterColumns:\n    - jsonPath: .a\n    schema:\n      type: object\n" * 3
    ), text
