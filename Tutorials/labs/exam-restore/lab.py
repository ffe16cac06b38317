"""Save a snapshot with kubeadm's certificates, and restore an older one.

The older snapshot and today's cluster have different deployments, which tells the check whose data etcd is serving.
"""

import re

from engine import Mistake, node

HINTS = [
    "On the node, etcdctl needs --cacert, --cert and --key. You can use etcd's own files in /etc/kubernetes/pki/etcd.",
    "Restore with `etcdutl snapshot restore /opt/backup/previous.db --data-dir /var/lib/etcd-restored`.",
    "In /etc/kubernetes/manifests/etcd.yaml, change the etcd-data volume's hostPath to /var/lib/etcd-restored. Leave "
    "everything else alone.",
    "Once etcd is back up, run `crictl stop $(crictl ps -q --name kube-apiserver)`. The kubelet will restart it.",
]
#: The order in which `labs test` plays the scripts in mistakes/ and the numbered steps of solution.sh.
TOUR = [
    "1",
    "no-certificates",
    "certificate-flags-taken-from-the-manifest",
    "2",
    "not-restored",
    "3",
    "API-server-not-restarted",
    "host-path-without-the-restored-data",
    "data-dir-changed-instead-of-the-host-path",
    "3",
    "4",
    "objects-were-replaced",
    "a-copy-next-to-the-manifest",
]
PREFIX = "/registry/deployments/default/"
SAVED = "/opt/backup/etcd-snapshot.db"
DEPLOYMENTS = ["shop", "payment", "search", "mail", "billing", "reports", "chat", "photos"]


def start(lab, rng):
    cp1 = node.create(lab, only_api_server=True)

    lost, kept, new = rng.sample(DEPLOYMENTS, 3)
    lab.secrets.update(previous=sorted([lost, kept]), today=sorted([kept, new]), new=new)
    lab.values.update(lost=lost)

    # Save the older snapshot.
    for name in (lost, kept):
        node.kubectl(cp1, "create", "deployment", name, "--image=nginx")
    lab.secrets["uids"] = node.uids(cp1, f"deployment/{lost}", f"deployment/{kept}")
    cp1.path("/opt/backup").mkdir()
    node.must_etcdctl(cp1, "snapshot", "save", cp1.path("/opt/backup/previous.db"))

    # Make today's data differ from it in both directions.
    node.kubectl(cp1, "create", "deployment", new, "--image=nginx")
    node.kubectl(cp1, "delete", "deployment", lost)
    lab.write(
        "answers.txt",
        "# Once etcd is serving the restored data, will kubectl list it right away? yes or no\nprediction:\n",
    )


def check(lab):
    cp1 = node.nodes(lab)["cp1"]
    prediction = lab.yes_or_no("prediction")
    check_snapshot(lab, cp1)
    check_etcd(lab, cp1)
    check_api_server(lab, cp1)
    node.check_objects_kept(cp1, lab.secrets["uids"], "restore /opt/backup/previous.db and switch etcd over to it")
    return f"""etcd and kubectl both show the deployments from previous.db. You predicted `{prediction}`. The API server
        caches objects in memory, so kubectl only sees restored data right away if you restore with --bump-revision and
        --mark-compacted."""


def check_api_server(lab, cp1):
    """kubectl must list the restored deployments too."""
    node.require_ready(cp1, "kube-apiserver")
    status, shown = cp1.run("kubectl", "--request-timeout=60s", "get", "deployments", "-o", "name")
    deployments = sorted(re.findall(r"deployment.apps/(\S+)", shown))
    if status != 0 or deployments != lab.secrets["previous"]:
        raise Mistake(
            "API server not restarted",
            """etcd has the restored deployments, but `kubectl get deployments` doesn't show them, because the API
            server is answering from a cache that it filled before the restore. Restart it with
            `crictl stop $(crictl ps -q --name kube-apiserver)`. In a full cluster, you'd also restart the scheduler,
            the controller manager and the kubelets.""",
            f"etcd has:        {' '.join(lab.secrets['previous'])}\nkubectl shows:   {' '.join(shown.split())[:60]}",
        )


def host_data_dir(cp1):
    """Returns the directory on the node that holds etcd's data. Raises a Mistake if it isn't on a volume."""
    manifest = node.manifest_of(cp1, "etcd")
    data_dir = manifest.host_path(manifest.flag("data-dir"))
    if not data_dir:
        raise Mistake(
            "data dir changed instead of the host path",
            """--data-dir in etcd.yaml is a path inside the container, and no volume is mounted there. etcd therefore
            started with an empty directory that will disappear along with the container. Set --data-dir back to
            /var/lib/etcd and change the etcd-data volume's hostPath instead.""",
            ["etcd.yaml: --data-dir <- no volume is mounted here", "etcd.yaml: mountPath: .*/var/lib <- but here"],
        )
    return data_dir


def was_restored_into(lab, data_dir):
    """Whether the student's last successful restore of previous.db wrote to this directory."""
    for command in reversed(lab.recorded_commands("snapshot restore")):
        if command.succeeded and "previous.db" in command.line:
            return bool(re.search(rf"--data-dir[ =]{re.escape(data_dir)}/?( |$)", command.line))
    return False


def check_etcd(lab, cp1):
    """etcd must be serving the deployments from the older snapshot."""
    data_dir = host_data_dir(cp1)
    node.require_ready(cp1, "etcd")
    keys = node.must_etcdctl(cp1, "get", "--prefix", "--keys-only", PREFIX).split()
    served = [key.removeprefix(PREFIX) for key in keys]
    steps = [r"\$ .*snapshot restore", "etcd.yaml: path: (?!.*/pki|/livez|/readyz) <- etcd uses this directory"]
    if not served:
        raise Mistake(
            "host path without the restored data",
            f"""etcd has no deployments. etcd.yaml points it at {data_dir}, which didn't exist, so the DirectoryOrCreate
            volume type created an empty directory. Compare that path with the --data-dir you restored to.""",
            steps,
        )
    if was_restored_into(lab, data_dir) and served == lab.secrets["today"]:
        raise Mistake(
            "etcd not restarted",
            """The restored data is in the right place, but etcd still has the old files open. Its manifest didn't
            change, so the kubelet had no reason to restart it. Run `crictl stop $(crictl ps -q --name etcd)`.""",
            steps,
        )
    if served == lab.secrets["today"]:
        raise Mistake(
            "not restored",
            """etcd is still serving today's deployments. Restore /opt/backup/previous.db into a new directory, and
            point the etcd-data volume's hostPath in etcd.yaml at it.""",
            steps,
        )
    if served != lab.secrets["previous"]:
        raise Mistake(
            "wrong deployments",
            f"etcd is serving {', '.join(served)}, which doesn't match the deployments in previous.db.",
        )


def check_snapshot(lab, cp1):
    """The student's own snapshot must be valid, and contain today's data."""
    saved = cp1.path(SAVED)
    if not saved.exists():
        raise missing_snapshot_mistake(lab)
    status, output = lab.run("etcdutl", "snapshot", "status", str(saved))
    if status != 0:
        raise Mistake("a corrupt snapshot", f"`etcdutl snapshot status` printed: {output}")

    newest_key = PREFIX + lab.secrets["new"]
    if newest_key.encode() not in saved.read_bytes():
        raise Mistake(
            "snapshot after the restore",
            """etcd-snapshot.db doesn't contain today's deployments. Save it before you restore the older snapshot,
            so that you don't lose the current data if the restore goes wrong.""",
        )


def missing_snapshot_mistake(lab):
    """Uses the student's last attempt to explain why there is no snapshot."""
    advice = f"{SAVED} doesn't exist yet. Save the snapshot from a shell on the node: `nodes enter cp1`."
    attempts = lab.recorded_commands("snapshot save")
    if not attempts:
        return Mistake("no snapshot", advice)

    attempt = attempts[-1]
    explanation = f"You ran `{attempt.line.strip()}`. "
    if attempt.succeeded:
        return Mistake("no snapshot", f"{explanation}That saved a snapshot, but not as {SAVED}.")
    if re.search(r"--(cert-file|key-file|trusted-ca-file)", attempt.line):
        return Mistake(
            "certificate flags taken from the manifest",
            f"""{explanation}--cert-file, --key-file and --trusted-ca-file are server flags. The etcdctl equivalents are
            --cert, --key and --cacert.""",
            ["snapshot save <- it failed", "etcd.yaml: --cert-file <- a server flag"],
        )
    if "--cacert" not in attempt.line:
        return Mistake(
            "no certificates",
            explanation + "This etcd requires a client certificate. Add --cacert, --cert and --key.",
            ["snapshot save <- it failed", "etcd.yaml: --client-cert-auth"],
        )
    return Mistake("no snapshot", explanation + advice)


LAB = node.KubernetesLab(HINTS, start, check, TOUR)
