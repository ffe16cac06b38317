"""node.py: operator labs that run on Kubernetes nodes, and the helpers their checks share.

The nodes come from scripts/nodes, with their disks inside the student's directory. A lab has the same files as a local
one (local.py), but its lab.py ends with `LAB = node.KubernetesLab(HINTS, start, check, TOUR)` and its scripts run on
the node cp1. Only those labs import this module, so the others don't depend on its Linux-specific code.

A check reads the manifests first, because that identifies a mistake immediately, while an API server with the wrong
endpoint takes twenty seconds to give up. It only accepts a solution once the real components have responded.
"""

from __future__ import annotations

import os
import random
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from engine.config import CONTENT, TIMEOUT, program
from engine.definition import CaseResults, Tool
from engine.lab import MAX_QUOTED_CHARACTERS, Lab
from engine.local import UNTOUCHED, LocalLab
from engine.mistake import Mistake
from engine.workspace import CommandResult

# scripts/nodes is a standalone script whose modules import each other by their bare names, so it has to be on the path.
# ruff: noqa: E402
sys.dont_write_bytecode = True
sys.path.append(os.path.join(CONTENT, "../scripts/nodes"))
import installation
import kubelet
from cluster import MANIFESTS, PROGRAM, Cluster, Node, Problem, wait_for
from manifest import Invalid, Manifest

PKI = "/etc/kubernetes/pki/etcd"
#: The fixed texts with which Go's flag libraries reject a flag: the first in Kubernetes, and the second in etcd.
UNKNOWN_FLAG_ERRORS = ("unknown flag", "not defined")
#: Kubernetes doesn't let anyone delete this namespace, so its UID changes only if etcd loses all its data.
SYSTEM_NAMESPACE = "namespace/kube-system"


class KubernetesLab(LocalLab):
    """Nodes are slow to start, so `labs test` follows one student through a single copy of the lab.

    `tour` is that student's path: the names of mistakes, interleaved with the step numbers of solution.sh.
    """

    check_errors = (*LocalLab.check_errors, Problem)

    def __init__(
        self,
        hints: Sequence[str],
        start: Callable[[Lab, random.Random], None],
        check: Callable[[Lab], str | None],
        tour: Sequence[str],
        tools: Sequence[Tool] = (),
    ) -> None:
        super().__init__(hints, start, check, tools)
        self.tour = tour

    def start(self, lab: Lab, rng: random.Random) -> None:
        try:
            super().start(lab, rng)
        except Problem as error:
            # If nothing ran, there are no logs to keep, and an empty directory lets `labs start` try again.
            if not lab.programs():
                lab.clear()
            sys.exit(f"labs: {error}")

    def resume(self, lab: Lab) -> None:
        if not lab.is_running("nodes"):
            start_nodes(lab)

    def translate(self, lab: Lab, text: str) -> str:
        """On a system without namespaces, a node can't use the standard paths and ports."""
        return Cluster(lab.directory).translate(text)

    def shell(self, lab: Lab) -> list[str]:
        return [lab.path("bin/nodes"), "enter", "cp1", "timeout", str(15 * TIMEOUT), "bash"]

    def try_cases(self, name: str, directory: str, only_solution: bool) -> CaseResults:
        lab = self.create(name, "student", directory)
        try:
            mistakes = {path.stem for path in Path(lab.folder, "mistakes").iterdir()}
            untested = mistakes - set(self.tour)
            if untested:
                yield UNTOUCHED, f"TOUR is missing {untested}"
            else:
                yield UNTOUCHED, self.try_case(lab, UNTOUCHED)

            if only_solution:
                yield "solution.sh", self.try_case(lab, "solution.sh")
            else:
                yield from self.try_tour(lab)
        finally:
            lab.stop()

    def try_tour(self, lab: Lab) -> CaseResults:
        """Stops at the first failure, because each case builds on the previous ones."""
        last_step = max(index for index, part in enumerate(self.tour) if part.isdigit())
        for index, part in enumerate(self.tour):
            if part.isdigit():
                case = f"step {part} of solution.sh"
                problem = self.try_case(lab, "solution.sh", int(part), is_checked=index == last_step)
            else:
                case = f"mistakes/{part}.sh"
                problem = self.try_case(lab, case)
            yield case, problem
            if problem:
                return


def create(lab: Lab, count: int = 1, only_api_server: bool = False) -> Node:
    """Creates the nodes, and returns the first one once its control plane is ready."""
    cluster = installation.create(lab.directory, program("etcd"), count=count, only_api_server=only_api_server)
    lab.write(".nodes/bin/labs", lab.read("bin/labs"), executable=True)
    lab.write("bin/nodes", lab.read(".nodes/bin/nodes"), executable=True)
    # Outside a node, the student's own kubectl must not reach a cluster that matters.
    lab.values.update(kubeconfig=lab.path("kubectl-works-only-on-a-node"))
    start_nodes(lab)
    installation.install(cluster)
    return cluster.first


def start_nodes(lab: Lab) -> None:
    lab.start_program("nodes", [*PROGRAM, f"--dir={lab.directory}", "switch"])
    wait_for(lambda: all(node.status() for node in nodes(lab).values()), "the kubelets run")


def nodes(lab: Lab) -> dict[str, Node]:
    return Cluster(lab.directory).nodes


def etcdctl(node: Node, *arguments: object) -> CommandResult:
    """Runs etcdctl against this node's member, ignoring the student's environment."""
    flags = [
        "--endpoints=https://127.0.0.1:2379",
        f"--cacert={PKI}/ca.crt",
        f"--cert={PKI}/server.crt",
        f"--key={PKI}/server.key",
    ]
    status, output = node.run(
        "env",
        "-i",
        program("etcdctl"),
        *map(node.cluster.translate, flags),
        "--dial-timeout=30s",
        "--command-timeout=30s",
        *arguments,
    )
    return CommandResult(status, output)


def must_etcdctl(node: Node, *arguments: object) -> str:
    """Returns etcdctl's output. Raises a Mistake if it fails."""
    status, output = etcdctl(node, *arguments)
    if status != 0:
        command = " ".join(str(argument) for argument in arguments)
        excerpt = output[:MAX_QUOTED_CHARACTERS]
        raise Mistake("etcd does not respond", f"On {node.name}, `etcdctl {command}` printed: {excerpt}")
    return output


def kubectl(node: Node, *arguments: str, text: str = "") -> str:
    """Returns kubectl's output. Raises a Mistake if it fails."""
    status, output = node.run("kubectl", "--request-timeout=60s", *arguments, text=text)
    if status != 0:
        excerpt = output[-MAX_QUOTED_CHARACTERS:]
        raise Mistake("kubectl fails", f"On {node.name}, `kubectl {' '.join(arguments)}` printed: {excerpt}")
    return output


def uids(node: Node, *objects: str) -> dict[str, str]:
    """Returns the UIDs of objects such as deployment/shop, for `check_objects_kept`."""
    return {name: kubectl(node, "get", name, "-o", "jsonpath={.metadata.uid}") for name in objects}


def check_objects_kept(node: Node, originals: dict[str, str], remedy: str = "start over with `labs reset`") -> None:
    """Raises a Mistake if an object was created again. An update or a restore preserves its UID."""
    for name, uid in uids(node, *originals).items():
        if uid != originals[name]:
            raise Mistake(
                "objects were replaced",
                f"""The cluster has {name}, but its UID shows that it's a new object with the same name. Creating
                objects again doesn't bring back the data that etcd had. To get the original back, {remedy}.""",
                f"{name}\n  original UID:  {originals[name]}\n  current UID:   {uid}",
            )


def wait_for_kubelet(node: Node) -> None:
    """Waits until the kubelet has read the current manifests."""

    def is_seen() -> bool:
        status = node.status()
        if not status:
            raise Mistake("the nodes are switched off", "Run `labs start`.")
        return status["manifests"] == kubelet.digest(node.manifests())

    wait_for(is_seen, "the kubelet reads the manifests")


def check_no_manifest_copy(files: dict[str, str], name: str) -> None:
    """Raises a Mistake if the manifests directory has a backup of a pod's manifest, such as etcd.yaml.bak."""
    for file, text in files.items():
        defines_pod = not file.endswith(".yaml") and f"\n  name: {name}\n" in text
        has_similar_name = file != f"{name}.yaml" and file.startswith(name)
        if defines_pod or has_similar_name:
            raise Mistake(
                "a copy next to the manifest",
                f"""The kubelet reads every file in {MANIFESTS}, including {file}. If two files define
                the same pod, it runs only one, which may be the old one. Move the copy to another directory.""",
                [f"{file}: kind: Pod <- the kubelet reads this, too"],
            )


def manifest_of(node: Node, name: str) -> Manifest:
    """Returns a pod's manifest, once the kubelet has seen the student's latest edits."""
    wait_for_kubelet(node)
    files = node.manifests()
    check_no_manifest_copy(files, name)
    try:
        if f"{name}.yaml" not in files:
            raise Invalid("it does not exist. If you moved it away, move it back")
        return Manifest(files[f"{name}.yaml"])
    except Invalid as error:
        raise Mistake(
            "a broken manifest",
            f"The kubelet on {node.name} cannot use {name}.yaml: {error}.",
            f"{name}.yaml --> kubelet --x {name}",
        ) from None


def require_ready(node: Node, name: str) -> None:
    """Waits for a pod to be ready. Earlier failures are ignored, since the student may have fixed them."""
    manifest_of(node, name)
    since = time.time()
    show_logs = f"crictl logs $(crictl ps -a -q --name {name} | head -1)"

    def is_ready() -> bool:
        pod = node.pods().get(name)
        if not pod:
            raise Mistake(
                f"{name} does not run", f"The kubelet on {node.name} has no such pod. See `journalctl -u kubelet`."
            )
        has_failed = not pod["process"] and pod["started"] > since and pod["problem"] and not pod["was_stopped"]
        if has_failed:
            is_misspelled = any(error in pod["problem"] for error in UNKNOWN_FLAG_ERRORS)
            raise Mistake(
                "a misspelled flag" if is_misspelled else f"{name} does not run",
                f"The kubelet on {node.name} says: {pod['problem'].rstrip('.')}. `{show_logs}` shows more.",
                [f"{node.name}/var/log/kubelet.log: {name} (has ended|cannot start|was stopped)"],
            )
        return pod["ready"]

    wait_for(is_ready, f"{name} on {node.name} is ready. `{show_logs}` may say why")
