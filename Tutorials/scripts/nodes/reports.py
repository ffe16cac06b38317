"""reports.py: what the kubelet tells the API server and kubeadm.

    the Node, its heartbeat, and "Running" for each pod that the scheduler puts here     as in ../pretend_node.py
    a mirror pod for each static pod       `kubeadm join` finds the members of etcd in their annotations
    "ok" at 127.0.0.1:10248/healthz        `kubeadm join` waits for it

When a real kubelet joins, it exchanges its token for its own certificate. Ours uses the administrator's certificate.

READ NEXT  installation.py
"""

import hashlib
import http.server
import json
import sys
import threading
import time

from cluster import HERE

sys.path.append(str(HERE.parent))
from pretend_node import APIClient, PretendNode, Unavailable, now

HEALTH_ADDRESS = ("127.0.0.1", 10248)
#: The annotation that marks a mirror pod: a read-only copy of a static pod in the API. It holds the manifest's hash.
MIRROR = "kubernetes.io/config.mirror"
PODS = "/api/v1/namespaces/kube-system/pods"


def start(kubelet):
    if kubelet.node.cluster.has_namespaces:
        server = http.server.HTTPServer(HEALTH_ADDRESS, Health)
        threading.Thread(target=server.serve_forever, daemon=True).start()
    threading.Thread(target=report, args=[kubelet], daemon=True).start()


class Health(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\nok")


def report(kubelet):
    """Reports to the API server every second, as long as the node has kubelet.conf (`kubeadm reset` deletes it)."""
    node = kubelet.node
    reporter = None
    credentials = node.cluster.private / "kubelet.conf"
    configuration = node.path("/etc/kubernetes/kubelet.conf")
    token = node.path("/etc/kubernetes/bootstrap-kubelet.conf")
    while True:
        try:
            # `kubeadm join` writes the bootstrap file, and expects the kubelet to create kubelet.conf.
            if token.exists() and not configuration.exists():
                configuration.write_text(credentials.read_text())
            if configuration.exists() and credentials.exists():
                if not reporter:
                    reporter = Reporter(APIClient(credentials), node.name)
                    reporter.start()
                reporter.mirror(kubelet.pods)
        except (Unavailable, OSError):
            pass  # The API server is often down in a lab. We'll try again.
        time.sleep(1)


class Reporter(PretendNode):
    def handle(self, pod):
        if not is_mirror(pod):
            super().handle(pod)

    def mirror(self, pods):
        """Syncs the mirror pods. It lists them every time, because restoring etcd can bring back any older state."""
        if not (self.read() or self.register()):
            return
        response = self.api.call("GET", f"{PODS}?fieldSelector=spec.nodeName%3D{self.name}")
        listed = json.loads(response)["items"] if response else []
        mirrors = {pod["metadata"]["name"]: pod for pod in listed if is_mirror(pod)}
        static_pods = {f"{name}-{self.name}": pod for name, pod in pods.items()}
        self.delete_stale_mirrors(mirrors, static_pods)
        self.update_mirrors(mirrors, static_pods)

    def delete_stale_mirrors(self, mirrors, static_pods):
        """Deletes the mirrors that are orphaned, outdated or marked for deletion."""
        for name, mirror in mirrors.items():
            metadata = mirror["metadata"]
            if (
                name not in static_pods
                or metadata["annotations"][MIRROR] != manifest_hash(static_pods[name])
                or "deletionTimestamp" in metadata
            ):
                self.api.call("DELETE", f"{PODS}/{name}", {"gracePeriodSeconds": 0})

    def update_mirrors(self, mirrors, static_pods):
        """Creates the missing mirrors, and updates any status that has changed."""
        for name, pod in static_pods.items():
            mirror = mirrors.get(name)
            if not mirror:
                response = self.api.call("POST", PODS, self.mirror_of(name, pod))
                mirror = json.loads(response) if response else None
            status = status_of(pod)
            if mirror and mirror["status"].get("containerStatuses") != status["containerStatuses"]:
                self.api.call("PATCH", f"{PODS}/{name}/status", {"status": status})

    def mirror_of(self, name, pod):
        manifest = pod.manifest
        annotations = manifest.metadata.get("annotations")
        if not isinstance(annotations, dict):
            annotations = {}
        return {
            "metadata": {
                "name": name,
                "labels": manifest.metadata.get("labels"),
                "annotations": annotations | {MIRROR: manifest_hash(pod)},
            },
            "spec": {
                "nodeName": self.name,
                "hostNetwork": True,
                "tolerations": [{"operator": "Exists"}],
                "containers": [{"name": manifest.name, "image": manifest.image, "command": manifest.command}],
            },
        }


def is_mirror(pod):
    return MIRROR in pod["metadata"].get("annotations", {})


def manifest_hash(pod):
    return hashlib.sha256(pod.text.encode()).hexdigest()[:32]


def status_of(pod):
    status = pod.status()
    if status["process"]:
        state = {"running": {"startedAt": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(pod.started))}}
    else:
        state = {"waiting": {"reason": "CrashLoopBackOff"}}
    container = {
        "name": pod.manifest.name,
        "image": pod.manifest.image,
        "imageID": "",
        "ready": status["ready"],
        "lastState": {},
        "restartCount": max(pod.starts - 1, 0),
        "state": state,
    }
    return {
        "phase": "Running",
        "containerStatuses": [container],
        "conditions": [{"type": "Ready", "status": str(status["ready"]), "lastTransitionTime": now()}],
    }
