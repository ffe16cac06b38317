"""test_kubernetes_objects.py: our tools read what a real API server stores.

kubectl is the reference. `etcdctl get -w yaml` must print each object exactly as kubectl does, and `kubectl apply` must
accept each object that `etcdutl snapshot object` prints.
"""

import base64
import functools
import json
import os
import pathlib
import random
import re
import subprocess

import pytest

from harness import servers
from harness.clients.control_plane import ControlPlane
from harness.members import wait_for

pytestmark = [pytest.mark.prerelease, pytest.mark.kubernetes]
OBJECTS = pathlib.Path(__file__).with_name("kubernetes_objects.yaml")
#: The AES-256 key with which the API server encrypts objects at rest.
SECRET = b"k" * 32
#: Fragments for building strings that YAML must quote, escape or wrap.
PIECES = [
    "a",
    "word",
    "a few more words",
    " ",
    " ",
    "  ",
    "\n",
    "\n",
    "\t",
    "\r",
    "\x1b",
    ":",
    "#",
    "-",
    "?",
    "'",
    '"',
    "\\",
    "é",
    "日本",
    "😀",
    "\u2028",
    "\ufeff",
    "\u00a0",
    "0",
    "1",
    "59",
    ".",
    "_",
    "e",
    "+",
    "0x",
    "{",
    "*",
    "---",
    "x" * 40,
]
#: Strings that YAML would read as a boolean, null, number or timestamp unless they're quoted, and near misses.
TEXTS = [
    "",
    "no",
    "~",
    "null",
    "1e3",
    "1e999",
    "0o17",
    "089",
    "1_000",
    "12:30",
    "12:60",
    ".5",
    "._5",
    ".5_5",
    ".5_",
    "+._5",
    "-.inf",
    "0b1",
    "2026-02-28",
    "2026-02-30",
    "2026-1-2 3:4:5",
    "2026-01-02T03:04:05+01:00",
    "2026-01-02T03:04:05",
    "=",
    "0xFFFFFFFFFFFFFFFFF",
]
#: Values other than strings, including numbers on either side of the switch to exponent notation.
NUMBERS = [0, -1, 1.5, 1e-7, 0.0001, 1234567.5, 1e20, 1e21, 2**63 - 1, None, True, [], {}, [[1, [2]], [{}]]]


def awkward_objects():
    """Returns a JSON manifest whose objects exercise YAML's quoting, line wrapping and key ordering."""
    rng = random.Random(57)
    # Short strings test quoting. Long ones, made mostly of words and spaces, test wrapping.
    texts = TEXTS + ["".join(rng.choices(PIECES, k=rng.choice([1, 2, 3, 5, 9]))) for _ in range(1500)]
    for _ in range(500):
        texts.append("".join(rng.choices(PIECES[:5] + rng.sample(PIECES, 2), k=40)))

    # Some of them also serve as keys. The fixed keys test the sort order, and the syntax for keys over 128 bytes.
    keys = {f"k{number} {text}": [text, {"a": text}] for number, text in enumerate(texts[::7])}
    keys |= {name: 1 for name in ["a2", "a10", "a01", "A", "a_b", "a.b", "ab", "10", "9", "y", "z" * 129]}

    # The API server stores a custom resource as JSON, and a ConfigMap as protobuf.
    widget = {
        "apiVersion": "example.com/v1",
        "kind": "Widget",
        "metadata": {"name": "awkward"},
        "spec": {"texts": texts, "keys": keys, "numbers": NUMBERS},
    }
    config_map = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "awkward"},
        "data": {f"text{number}": text for number, text in enumerate(texts[::5])},
    }
    small = widget | {"metadata": {"name": "small"}, "spec": {"size": 3}}
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": [widget, small, config_map]}, ensure_ascii=False)


def write_encryption_config(name, secret):
    """Writes an encryption configuration and returns the flag that selects it. Encryption works the same for every
    kind, so we leave Secrets unencrypted to compare them with kubectl's output."""

    def rule(resource, provider):
        keys = [{"name": "key1", "secret": base64.b64encode(secret).decode()}]
        return {"resources": [resource], "providers": [{provider: {"keys": keys}}]}

    path = pathlib.Path(servers.work_directory(), name)
    path.write_text(
        json.dumps(
            {
                "apiVersion": "apiserver.config.k8s.io/v1",
                "kind": "EncryptionConfiguration",
                "resources": [rule("podtemplates", "aescbc"), rule("limitranges", "aesgcm")],
            }
        )
    )
    return f"--encryption-provider-config={path}"


def run_tool(name, *arguments, fails=False):
    """Runs one of our tools and returns its stdout. With `fails`, expects a failure and returns stderr."""
    result = subprocess.run([servers.program(name), *arguments], capture_output=True, timeout=300)
    assert (result.returncode != 0) == fails, f"{name} {' '.join(arguments)}: {result.returncode} {result.stderr}"
    return (result.stderr if fails else result.stdout).decode()


@pytest.fixture(scope="module")
def store():
    return servers.Server("ours").start()


@pytest.fixture(scope="module")
def plane(store):
    """An API server with all objects. Without compactions, their history stays complete however slow the machine is."""
    flags = ["--only-api-server", "--etcd-compaction-interval=0", write_encryption_config("keys.json", SECRET)]
    with ControlPlane([f"http://{store.address}"], flags) as plane:
        plane.kubectl("create", "-f", str(OBJECTS))
        plane.kubectl("wait", "--for=condition=Established", "--timeout=200s", "crd", "--all")
        wait_for(
            lambda: "widgets" in plane.kubectl("api-resources", "--api-group=example.com", check=False),
            "the custom resource",
            200,
        )
        plane.kubectl("create", "-f", "-", input=awkward_objects())
        yield plane


@pytest.fixture
def etcdctl(store, plane):
    return functools.partial(
        run_tool, "etcdctl", f"--endpoints={store.address}", "--command-timeout=200s", "--dial-timeout=200s"
    )


def items(text):
    """Splits a YAML `List` into the text of its items."""
    return re.split(r"\n- ", text.rpartition("\nkind: List\n")[0])[1:]


def assert_same(ours, theirs):
    """Compares two texts line by line. The trailing None catches one that ends early."""
    for our_line, their_line in zip(ours.split("\n") + [None], theirs.split("\n") + [None]):
        assert our_line == their_line, f"we print {our_line!r}, kubectl prints {their_line!r}, in {theirs[:150]!r}"


def test_each_object_is_printed_as_kubectl_prints_it(plane, etcdctl):
    # Ask kubectl for everything, except resources that have no keys of their own and the two encrypted ones.
    not_stored = {"componentstatuses", "events.events.k8s.io"}
    resources = (
        set(plane.kubectl("api-resources", "--verbs=list", "-o", "name").split())
        - not_stored
        - {"podtemplates", "limitranges"}
    )
    theirs = items(plane.kubectl("get", ",".join(sorted(resources)), "-A", "-o", "yaml"))
    assert theirs, "found no objects in kubectl's output"

    def version(item):
        return re.search(r'\n    resourceVersion: "(\d+)"', item)[1]

    def stored(*flags):
        """Returns our YAML for each stored object, by resourceVersion."""
        return {
            version(item): item
            for item in items(etcdctl("get", "/registry/", "--prefix", "-w", "yaml", *flags))
            if "resourceVersion" in item
        }

    ours = stored()
    for item in theirs:
        # The API server keeps renewing its Lease, so we may have to read an object at the revision that kubectl saw.
        assert_same(ours.get(version(item)) or stored(f"--rev={version(item)}")[version(item)], item)
    kinds = {re.search(r"\n  kind: (\w+)", item)[1] for item in theirs}
    assert kinds >= set(re.findall(r"^kind: (\w+)", OBJECTS.read_text(), re.M)) - {"PodTemplate", "LimitRange"}, (
        f"only {kinds}"
    )
    for key, name in [("pods/default/web", "pod/web"), ("example.com/widgets/default/awkward", "widget/awkward")]:
        assert_same(etcdctl("get", f"/registry/{key}", "-w", "yaml"), plane.kubectl("get", name, "-o", "yaml"))


def test_no_stored_object_has_an_unknown_field(etcdctl):
    assert not re.findall(r"^ +field \d+:", etcdctl("get", "/registry/", "--prefix", "-w", "yaml"), re.M), (
        "run list-types again"
    )


def test_history_names_the_field_that_has_changed(plane, etcdctl):
    plane.kubectl("scale", "deployment/web", "--replicas=5")
    history = etcdctl("history", "/registry/deployments/default/web")
    assert history.endswith(
        "changed  Deployment default/web\n    metadata.generation 1 → 2\n    spec.replicas 3 → 5\n"
    ), history


def test_a_table_names_kinds_providers_and_keys(etcdctl):
    table = etcdctl("get", "/registry/", "--prefix", "-w", "table")
    for words in (
        "Pod default/web",
        "Widget default/awkward",
        "encrypted with aescbc, key key1",
        "encrypted with aesgcm, key key1",
    ):
        assert f" {words} |" in table, f"the table lacks {words}"


def test_deleted_and_encrypted_objects_return_from_a_snapshot(plane, etcdctl):
    keys = {
        "secret/db": "secrets/default/db",
        "deployment/web": "deployments/default/web",
        "job/once": "jobs/default/once",
        "service/web": "services/specs/default/web",
        "pod/web": "pods/default/web",
        "podtemplate/cbc": "podtemplates/default/cbc",
        "limitrange/gcm": "limitranges/default/gcm",
        "widget/small": "example.com/widgets/default/small",
        "crd/gadgets.example.com": "apiextensions.k8s.io/customresourcedefinitions/gadgets.example.com",
    }

    def contents():
        """Returns each object's payload without IP addresses and UIDs, which change when it's recreated."""
        objects = json.loads(plane.kubectl("get", *keys, "-o", "json"))["items"]
        ip_or_uid = r'"(10\.\d+\.\d+\.\d+|[0-9a-f-]{36})"'
        return [
            re.sub(ip_or_uid, "", json.dumps([item.get(part) for part in ("spec", "data", "template")]))
            for item in objects
        ]

    before = contents()
    plane.kubectl("delete", *keys)
    snapshot = os.path.join(servers.work_directory(), "backup.db")
    etcdctl("snapshot", "save", snapshot)

    def manifest_of(key, *flags, fails=False):
        """Extracts an object's manifest from the snapshot."""
        return run_tool("etcdutl", "snapshot", "object", snapshot, f"/registry/{key}", *flags, fails=fails)

    # The snapshot still has the deleted objects in its history. Applying their manifests must bring them back.
    manifests = "---\n".join(manifest_of(key, write_encryption_config("right.json", SECRET)) for key in keys.values())
    assert not re.search(r"^(status|  (uid|resourceVersion|ownerReferences|deletionTimestamp)):", manifests, re.M), (
        manifests
    )
    plane.kubectl("apply", "-f", "-", input=manifests)
    for old, new in zip(before, contents(), strict=True):
        assert old == new, f"{old} has become {new}"

    # An encrypted object needs the right key.
    for key in (keys["podtemplate/cbc"], keys["limitrange/gcm"]):
        assert "Add --encryption-provider-config" in manifest_of(key, fails=True), "no advice without keys"
        assert "does not decrypt" in manifest_of(key, write_encryption_config("wrong.json", b"w" * 32), fails=True), (
            "a wrong key is not named"
        )

    # --rev selects an older version.
    created = re.match(r"revision (\d+)", etcdctl("history", "/registry/deployments/default/web"))[1]
    assert "\n  replicas: 3\n" in manifest_of(keys["deployment/web"], f"--rev={created}"), (
        "--rev does not select the first version"
    )
    assert "has no value" in manifest_of(keys["deployment/web"], f"--rev={int(created) - 1}", fails=True), (
        "found before its creation"
    )
