"""pretend_node.py: a node that runs nothing, and reports that all its pods run.

The control plane never talks to containers. It only reads what a kubelet writes to the API server, so these writes are enough
for pods to be scheduled, for a rolling update to go on, and for a Job to complete:

    at the start                  creates a Node that is ready and has room for pods
    every ten seconds             renews the node's Lease, which is its heartbeat
    a pod is put on the node      sets the pod's status to Running, or to Succeeded if it is not meant to restart
    a pod is marked for deletion  deletes it
"""
import base64
import datetime
import http.client
import json
import pathlib
import re
import ssl
import tempfile
import threading
import time
import urllib.parse


class Unavailable(Exception):
    """The API server cannot be reached, or cannot reach etcd."""


class APIClient:
    """A client for the API server and the user of a kubeconfig file that kubeadm has written."""

    def __init__(self, kubeconfig):
        fields = dict(re.findall(r"([a-z-]+): (\S+)", pathlib.Path(kubeconfig).read_text()))
        authority, certificate, key = (base64.b64decode(fields[f"{name}-data"])
                                       for name in ("certificate-authority", "client-certificate", "client-key"))
        self.address = urllib.parse.urlsplit(fields["server"]).netloc
        self.tls = ssl.create_default_context(cadata=authority.decode())
        with tempfile.NamedTemporaryFile(buffering=0) as file:
            file.write(certificate + key)
            self.tls.load_cert_chain(file.name)

    def lines(self, method, path, body=None):
        """Yields the status code, and then the lines of the response."""
        # The API server derives the name of a writer in managedFields from the user agent.
        headers = {"User-Agent": "kubelet", "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
        connection = http.client.HTTPSConnection(self.address, context=self.tls, timeout=30)
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            if response.status >= 500 or response.status == 429:
                raise Unavailable(response.reason)
            yield response.status
            yield from response
        except (OSError, http.client.HTTPException) as error:
            raise Unavailable(error) from None
        finally:
            connection.close()

    def call(self, method, path, body=None):
        """Returns the response, or None if the request was rejected."""
        status, *lines = self.lines(method, path, body)
        return b"".join(lines) if status < 300 else None

    def has(self, path):
        return self.call("GET", path) is not None


def now(pattern="%Y-%m-%dT%H:%M:%SZ"):
    return datetime.datetime.now(datetime.timezone.utc).strftime(pattern)


class PretendNode:
    def __init__(self, api, name):
        self.api, self.name = api, name

    def register(self):
        """Returns whether the Node exists now."""
        room = {"cpu": "64", "memory": "256Gi", "pods": "1000"}
        ready = {"type": "Ready", "status": "True", "reason": "KubeletReady", "lastHeartbeatTime": now(), "lastTransitionTime": now()}
        status = {"capacity": room, "allocatable": room, "conditions": [ready]}
        labels = {"kubernetes.io/hostname": self.name, "kubernetes.io/os": "linux"}
        return bool(self.api.call("POST", "/api/v1/nodes", {"metadata": {"name": self.name, "labels": labels}, "status": status})
                    or self.api.call("PATCH", f"/api/v1/nodes/{self.name}/status", {"status": status}))

    def read(self):
        return json.loads(self.api.call("GET", f"/api/v1/nodes/{self.name}") or "{}")

    def accepts_pods(self):
        taints = self.read().get("spec", {}).get("taints", [])
        return not any(taint["key"].startswith("node.kubernetes.io/") for taint in taints)

    def start(self):
        for work, pause in ((self.send_heartbeat, 10), (self.watch_pods, 0.2)):
            threading.Thread(target=self.repeat, args=(work, pause), daemon=True).start()

    @staticmethod
    def repeat(work, pause):
        while True:
            try:
                work()
            except Unavailable:
                pass
            time.sleep(pause)

    def send_heartbeat(self):
        leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
        spec = {"holderIdentity": self.name, "leaseDurationSeconds": 40, "renewTime": now("%Y-%m-%dT%H:%M:%S.%fZ")}
        if not self.api.call("PATCH", f"{leases}/{self.name}", {"spec": spec}):
            self.api.call("POST", leases, {"metadata": {"name": self.name}, "spec": spec})
        # After a long silence, the controller manager has marked the node as not ready.
        if any(condition["status"] == "Unknown" for condition in self.read().get("status", {}).get("conditions", [])):
            self.register()

    def watch_pods(self):
        """A new watch begins with all pods that exist, so nothing is missed between two watches."""
        events = self.api.lines("GET", f"/api/v1/pods?watch&timeoutSeconds=20&fieldSelector=spec.nodeName%3D{self.name}")
        if next(events) != 200:
            return
        for line in events:
            if line.endswith(b"\n") and (event := json.loads(line))["type"] in ("ADDED", "MODIFIED"):
                self.handle(event["object"])

    def handle(self, pod):
        metadata, status = pod["metadata"], pod["status"]
        path = f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}"
        is_ready = any(condition["type"] == "Ready" and condition["status"] == "True" for condition in status.get("conditions", []))
        if "deletionTimestamp" in metadata:
            self.api.call("DELETE", path, {"gracePeriodSeconds": 0, "preconditions": {"uid": metadata["uid"]}})
        elif status["phase"] in ("Pending", "Running") and not is_ready:
            self.api.call("PATCH", f"{path}/status", {"metadata": {"uid": metadata["uid"]}, "status": status_of(pod)})


def status_of(pod):
    """What a kubelet would report if the containers of the pod worked."""
    runs = pod["spec"]["restartPolicy"] == "Always"
    state = {"running": {"startedAt": now()}} if runs else {"terminated": {"exitCode": 0, "reason": "Completed", "finishedAt": now()}}
    conditions = {"PodScheduled": True, "Initialized": True, "ContainersReady": runs, "Ready": runs}
    return {
        "phase": "Running" if runs else "Succeeded",
        "startTime": now(),
        "conditions": [{"type": name, "status": str(holds), "lastTransitionTime": now()} for name, holds in conditions.items()],
        "containerStatuses": [{"name": container["name"], "image": container["image"], "imageID": "", "restartCount": 0, "ready": runs,
                               "state": state} for container in pod["spec"]["containers"]],
    }
