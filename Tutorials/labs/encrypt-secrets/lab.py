"""Encryption at rest. A password leaves etcd's database in four steps, and the check looks for it after each one:

the API server encrypts  ->  the secret is written again  ->  the history is compacted  ->  the file is defragmented
"""

import base64
import json
from enum import Enum

from engine import Mistake, node

HINTS = [
    "Use `grep -a` to search a binary file. To generate an encryption key, run `head -c 32 /dev/urandom | base64`.",
    """The API server already mounts /etc/kubernetes/pki, so you can put the configuration there. The first provider in
    the list encrypts new writes, and the rest are only used for reading.""",
    "Existing secrets stay unencrypted until you rewrite them: `kubectl get secrets -A -o json | kubectl replace -f "
    "-`.",
    "`etcdctl compact --physical REVISION` discards the history before that revision, and `etcdctl defrag` then "
    "removes the leftover bytes from the file.",
]
#: The order in which `labs test` plays the scripts in mistakes/ and the numbered steps of solution.sh.
TOUR = [
    "wrong-password",
    "1",
    "not-encrypted",
    "configuration-not-mounted",
    "2",
    "secret-not-rewritten",
    "3",
    "still-in-the-history",
    "4",
    "5",
    "snapshot-with-the-password",
    "6",
    "objects-were-replaced",
]
KEY = "/registry/secrets/default/database"
CLEAN = "/opt/backup/clean.db"
CONFIGURATION = """apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aescbc:
      keys:
      - name: key1
        secret: KEY
  - identity: {}
"""


class Location(Enum):
    """Where the password can remain, in the order that the student removes it."""

    CURRENT_VALUE = "the current value"
    HISTORY = "the history"
    FREE_PAGES = "free pages in the file"
    SNAPSHOT = "clean.db"


def start(lab, rng):
    cp1 = node.create(lab, only_api_server=True)
    password = f"pw-{rng.getrandbits(48):012x}"
    created = node.kubectl(
        cp1, "create", "secret", "generic", "database", f"--from-literal=password={password}", "-o", "json"
    )
    lab.secrets.update(password=password, revision=json.loads(created)["metadata"]["resourceVersion"])
    # The secret's own UID may change, because `kubectl replace --force` is a valid way to rewrite it.
    lab.secrets["uids"] = node.uids(cp1, node.SYSTEM_NAMESPACE)

    # Give the student a configuration template, and an old backup in which to find the password.
    cp1.path("/opt/backup").mkdir()
    cp1.path("/opt/encryption.yaml").write_text(CONFIGURATION)
    node.must_etcdctl(cp1, "snapshot", "save", cp1.path("/opt/backup/last-night.db"))
    lab.write("answers.txt", "# The password in last-night.db\npassword:\n")


def check(lab):
    cp1 = node.nodes(lab)["cp1"]
    password = lab.secrets["password"]
    if lab.answer("password") != password:
        raise Mistake(
            "wrong password",
            """That's not the password. kubectl shows it in base64, but etcd stores the raw bytes: `pw-` followed by
            twelve hex digits.""",
            ["answers.txt: ^password"],
        )
    check_api_server(cp1)
    check_etcd(lab, cp1, password)
    check_secret_readable(cp1, password)
    node.check_objects_kept(cp1, lab.secrets["uids"])
    check_snapshot(lab, cp1, password)
    return """The password is gone from etcd's database and from clean.db, and kubectl can still read it. It's still in
        last-night.db, though, and in etcd's write-ahead log until that segment is purged. Always change a password that
        has been stored unencrypted."""


def check_secret_readable(cp1, password):
    status, stored = cp1.run("kubectl", "get", "secret", "database", "-o", "jsonpath={.data.password}")
    expected = base64.b64encode(password.encode()).decode()
    if status != 0 or stored != expected:
        raise Mistake(
            "the secret is lost",
            f"""kubectl can't read the password. Is the key that encrypted it still configured? kubectl printed:
            {stored}""",
        )


def check_snapshot(lab, cp1, password):
    """The new snapshot must contain the secret, but not its plaintext."""
    is_snapshot = lab.run("etcdutl", "snapshot", "status", str(cp1.path(CLEAN))).succeeded
    if not is_snapshot or KEY not in cp1.read(CLEAN):
        raise Mistake("no snapshot", f"{CLEAN} does not exist yet, or is not a snapshot of this cluster.")
    if password in cp1.read(CLEAN):
        raise Mistake(
            "snapshot with the password",
            """etcd's database is clean now, but clean.db was saved while it still held the password. Take a new
            snapshot.""",
            draw_progress(Location.SNAPSHOT),
        )


def draw_progress(found_in):
    """Draws a table of the locations. Those before `found_in` are clean, and the later ones haven't been checked."""
    locations = list(Location)
    lines = []
    for index, location in enumerate(locations):
        if index < locations.index(found_in):
            state = "clean"
        elif location is found_in:
            state = "has the password"
        else:
            state = "?"
        lines.append(f"{location.value:25}{state}")
    return "\n".join(lines)


def first_provider(configuration):
    """Returns the first list item under `providers:`, such as "aescbc:", or an empty string if there is none."""
    _, _, providers = configuration.partition("providers:")
    for line in providers.splitlines():
        if line.lstrip().startswith("-"):
            return line.strip("- \t")
    return ""


def check_api_server(cp1):
    """The API server must be running with a configuration that encrypts new writes."""
    manifest = node.manifest_of(cp1, "kube-apiserver")
    path = manifest.flag("encryption-provider-config")
    if path and not manifest.host_path(path):
        raise Mistake(
            "configuration not mounted",
            f"""The API server can't start because its container has no volume mounted at {path}. Add a volume and a
            volumeMount, or move the file to a directory that's already mounted.""",
            [
                "kube-apiserver.yaml: --encryption-provider-config <- in the container",
                "kube-apiserver.yaml: mountPath: .*/pki <- mounted",
            ],
        )
    node.require_ready(cp1, "kube-apiserver")
    if not path:
        raise Mistake(
            "not encrypted",
            "kube-apiserver.yaml doesn't set --encryption-provider-config.",
            draw_progress(Location.CURRENT_VALUE),
        )
    configuration = cp1.read(manifest.host_path(path))
    if first_provider(configuration).startswith("identity"):
        raise Mistake(
            "identity comes first",
            """Writes use the first provider in the list, and `identity` means no encryption. Move it to the end and run
            `crictl stop $(crictl ps -q --name kube-apiserver)`.""",
            draw_progress(Location.CURRENT_VALUE),
        )


def check_etcd(lab, cp1, password):
    """The password must be gone from the current value, the history and the database file."""
    node.require_ready(cp1, "etcd")
    if password in node.must_etcdctl(cp1, "get", KEY):
        raise Mistake(
            "secret not rewritten",
            """The API server only encrypts a secret when it writes it, and this one hasn't been written since you
            enabled encryption. Rewrite it with `kubectl replace`. If you already did, but edited the configuration
            while the API server was running, restart the API server and try again.""",
            draw_progress(Location.CURRENT_VALUE),
        )

    original_value = node.etcdctl(cp1, "get", KEY, f"--rev={lab.secrets['revision']}").output
    if password in original_value:
        raise Mistake(
            "still in the history",
            f"""The current value is encrypted, but `etcdctl get {KEY} --rev={lab.secrets["revision"]}` shows the old
            one. Compact the history at the current revision.""",
            draw_progress(Location.HISTORY),
        )

    etcd = node.manifest_of(cp1, "etcd")
    data_dir = etcd.host_path(etcd.flag("data-dir"))
    if password in cp1.read(f"{data_dir}/member/snap/db"):
        raise Mistake(
            "still in the file",
            """Clients can no longer read the password from etcd, but it's still in member/snap/db, because compaction
            frees pages without erasing them. Compact at the current revision with `--physical`, then run `etcdctl
            defrag`.""",
            draw_progress(Location.FREE_PAGES),
        )


LAB = node.KubernetesLab(HINTS, start, check, TOUR)
