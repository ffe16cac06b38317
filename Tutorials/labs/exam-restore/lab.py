"""Save a snapshot with kubeadm's certificates, and restore an older one.

The older snapshot and today's cluster have different deployments, which tells the check whose data etcd is serving.
"""

import os
import re

from labs import Mistake, node

HINTS = [
    "On the node, etcdctl needs --cacert, --cert and --key. You can use etcd's own files in /etc/kubernetes/pki/etcd.",
    "Restore with `etcdutl snapshot restore /opt/backup/previous.db --data-dir /var/lib/etcd-restored`.",
    "In /etc/kubernetes/manifests/etcd.yaml, change the etcd-data volume's hostPath to /var/lib/etcd-restored. Leave "
    "everything else alone.",
    "Once etcd is back up, run `crictl stop kube-apiserver`. The kubelet will restart it.",
]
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
    "a-copy-next-to-the-manifest",
]
PREFIX = "/registry/deployments/default/"
SAVED = "/opt/backup/etcd-snapshot.db"


def start(lab, rng):
    cp1 = node.create(lab, only_api_server=True)

    # The first deployment ends up only in the old snapshot, the second in both, and the third only in today's data.
    names = rng.sample(["shop", "payment", "search", "mail", "billing", "reports", "chat", "photos"], 3)
    lab.secrets.update(previous=sorted(names[:2]), today=sorted(names[1:]), new=names[2])
    lab.values.update(lost=names[0])
    for name in names[:2]:
        node.kubectl(cp1, "create", "deployment", name, "--image=nginx")
    cp1.path("/opt/backup").mkdir()
    node.must_etcdctl(cp1, "snapshot", "save", cp1.path("/opt/backup/previous.db"))
    node.kubectl(cp1, "create", "deployment", names[2], "--image=nginx")
    node.kubectl(cp1, "delete", "deployment", names[0])
    lab.write(
        "answers.txt",
        "# Once etcd is serving the restored data, will kubectl list it right away? yes or no\nprediction:\n",
    )


def check(lab):
    cp1 = node.nodes(lab)["cp1"]
    (prediction,) = lab.yes_or_no("prediction")
    check_snapshot(lab, cp1)
    check_etcd(lab, cp1)
    node.require_ready(cp1, "kube-apiserver")
    status, shown = cp1.run("kubectl", "--request-timeout=60s", "get", "deployments", "-o", "name")
    if status != 0 or sorted(re.findall(r"deployment.apps/(\S+)", shown)) != lab.secrets["previous"]:
        raise Mistake(
            "API server not restarted",
            """etcd has the restored deployments, but `kubectl get deployments` doesn't show them, because the API
            server is answering from a cache that it filled before the restore. Restart it with `crictl stop
            kube-apiserver`. In a full cluster, you'd also restart the scheduler, the controller manager and the
            kubelets.""",
            f"etcd has:        {' '.join(lab.secrets['previous'])}\nkubectl shows:   {' '.join(shown.split())[:60]}",
        )
    return f"""etcd and kubectl both show the deployments from previous.db. You predicted `{prediction}`. The API server
        caches objects in memory, so kubectl only sees restored data right away if you restore with --bump-revision and
        --mark-compacted."""


def check_etcd(lab, cp1):
    manifest = node.manifest_of(cp1, "etcd")
    if not (data := manifest.host_path(manifest.flag("data-dir"))):
        raise Mistake(
            "data dir changed instead of the host path",
            """--data-dir in etcd.yaml is a path inside the container, and no volume is mounted there. etcd therefore
            started with an empty directory that will disappear along with the container. Set --data-dir back to
            /var/lib/etcd and change the etcd-data volume's hostPath instead.""",
            ["etcd.yaml: --data-dir <- no volume is mounted here", "etcd.yaml: mountPath: .*/var/lib <- but here"],
        )
    node.require_ready(cp1, "etcd")
    served = node.must_etcdctl(cp1, "get", "--prefix", "--keys-only", PREFIX).replace(PREFIX, "").split()
    steps = [r"\$ .*snapshot restore", "etcd.yaml: path: (?!.*/pki|/livez|/readyz) <- etcd uses this directory"]
    if not served:
        raise Mistake(
            "host path without the restored data",
            f"""etcd has no deployments. etcd.yaml points it at {data}, which didn't exist, so the DirectoryOrCreate
            volume type created an empty directory. Compare that path with the --data-dir you restored to.""",
            steps,
        )
    restores = [
        command
        for status, command in lab.recorded_commands()
        if status == 0 and "snapshot restore" in command and "previous.db" in command
    ]
    if (
        served == lab.secrets["today"]
        and restores
        and re.search(rf"--data-dir[ =]{re.escape(data)}/?( |$)", restores[-1])
    ):
        raise Mistake(
            "etcd not restarted",
            """The restored data is in the right place, but etcd still has the old files open. Its manifest didn't
            change, so the kubelet had no reason to restart it. Run `crictl stop etcd`.""",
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
    saved = cp1.path(SAVED)
    if os.path.exists(saved):
        status, output = lab.run("etcdutl", "snapshot", "status", str(saved))
        if status != 0:
            raise Mistake("a corrupt snapshot", f"`etcdutl snapshot status` printed: {output}")
        if f"{PREFIX}{lab.secrets['new']}".encode() not in saved.read_bytes():
            raise Mistake(
                "snapshot after the restore",
                """etcd-snapshot.db doesn't contain today's deployments. Save it before you restore the older snapshot,
                so that you don't lose the current data if the restore goes wrong.""",
            )
        return

    # There's no snapshot, so use the student's last attempt to explain why.
    attempts = [(status, command.strip()) for status, command in lab.recorded_commands() if "snapshot save" in command]
    status, command = attempts[-1] if attempts else (None, "")
    explanation = f"You ran `{command}`. " if attempts else ""
    if status == 0:
        raise Mistake("no snapshot", f"{explanation}That saved a snapshot, but not as {SAVED}.")
    if re.search(r"--(cert-file|key-file|trusted-ca-file)", command):
        raise Mistake(
            "certificate flags taken from the manifest",
            f"""{explanation}--cert-file, --key-file and --trusted-ca-file are server flags. The etcdctl equivalents are
            --cert, --key and --cacert.""",
            ["snapshot save <- it failed", "etcd.yaml: --cert-file <- a server flag"],
        )
    if attempts and "--cacert" not in command:
        raise Mistake(
            "no certificates",
            explanation + "This etcd requires a client certificate. Add --cacert, --cert and --key.",
            ["snapshot save <- it failed", "etcd.yaml: --client-cert-auth"],
        )
    raise Mistake(
        "no snapshot",
        f"{explanation}{SAVED} doesn't exist yet. Save the snapshot from a shell on the node: `nodes enter cp1`.",
    )


LAB = node.KubernetesLab(HINTS, start, check, TOUR)
