"""test_on_kubernetes.py: `playground --kubernetes`, and the StatefulSet that runs our server.

No containers run here. A real control plane turns the StatefulSet into pods, and we start their commands as processes.
A loopback address stands in for each pod's network, and a directory for its volume.
"""

import functools
import hashlib
import http.server
import json
import os
import re
import subprocess
import tempfile
import threading
import urllib.request
from pathlib import Path

import pytest

from harness.clients import control_plane
from harness.members import wait_for
from harness.servers import BUILT, CHECKOUT, KILLED_WITH_SCRIPT, at_end, free_ports, work_directory
from harness.ui.playground import PlaygroundCLI, Terminal

pytestmark = [pytest.mark.prerelease, pytest.mark.slow]

OPERATIONS = Path(CHECKOUT, "Tutorials/deploy")
#: How many seconds to wait for the control plane.
PATIENCE = 300


# ---- The playground


@pytest.mark.kubernetes
def test_kubernetes_survives_killed_members_and_the_statefulset_forms_a_cluster():
    """A Deployment scales while the leader dies. Without quorum only the cache answers, until quorum returns."""
    cli = PlaygroundCLI("kubernetes")
    cli.environment["HOME"] = tempfile.mkdtemp(dir=work_directory())
    terminal = Terminal(cli, "--kubernetes --tls --tag kubernetes")
    wait_for(
        lambda: terminal.read() or "get nodes" in terminal.output or terminal.process.poll() is not None,
        "Kubernetes",
        PATIENCE,
    )
    assert "get nodes" in terminal.output, terminal.output
    kubectl = functools.partial(control_plane.kubectl, re.search(r"--kubeconfig=(\S+)", terminal.output)[1])
    terminal.expect("playground> ")

    # Kill the leader while a Deployment scales up. All its pods must still appear.
    for command, text in [
        ("kubectl create deployment web --image=nginx", "web created"),
        ("kubectl get pod none", "exited with code 1"),
        ("kubectl scale deployment web --replicas=20", "web scaled"),
        ("kill leader", ""),
    ]:
        terminal.type(command + "\r")
        terminal.expect(text)
    wait_for(lambda: terminal.read() or len(cli.processes()) == 2, "the end of the leader")
    wait_for(lambda: "20/20" in kubectl("get", "deployment", "web", check=False), "20 pods", PATIENCE)
    terminal.type("draw kubernetes\r")
    terminal.expect("scales Deployment web from 1 to 20")

    # Lose quorum. A read with resourceVersion=0 comes from the API server's cache, so only that still works.
    cached_read = "get", "--raw", "/api/v1/namespaces/default?resourceVersion=0"
    cli.run("kill follower")
    assert "Active" in kubectl(*cached_read), "the cache should answer without a majority"
    for command in ["get", "pods"], ["create", "namespace", "late"]:
        printed = kubectl(*command, "--request-timeout=1s", check=False)
        assert "web-" not in printed and "created" not in printed, (
            f"without a majority, `kubectl {command[0]}` prints {printed}"
        )

    # Once quorum returns, so do writes.
    terminal.type("start\r")
    terminal.expect("became ready in")
    wait_for(
        lambda: "scaled" in kubectl("scale", "deployment", "web", "--replicas=21", check=False), "a write", PATIENCE
    )
    wait_for(lambda: "21/21" in kubectl("get", "deployment", "web", check=False), "21 pods", PATIENCE)
    # Reuse the control plane, because it's slow to start.
    check_statefulset(kubectl)
    terminal.type("exit\r")
    wait_for(lambda: terminal.read() or terminal.process.poll() is not None, "the end of the prompt")
    leftovers = subprocess.run(["pgrep", "-af", cli.directory], capture_output=True, text=True).stdout
    cli.run("clean")
    assert cli.is_clean() and not leftovers, f"the prompt has left something behind: {leftovers}"


# ---- Containers


class Container:
    """Runs a container's command as a process. `hosts` has every container's DNS name, and `host` is this one's."""

    def __init__(self, host, hosts, ports, command, variables, volume):
        self.address = f"127.0.0.{2 + hosts.index(host)}"
        self.ports = ports
        volume_directory = tempfile.mkdtemp(prefix="volume-", dir=work_directory())

        def translated(text):
            """Replaces the pod's host names, volume path and ports with their local stand-ins."""
            for number, name in enumerate(hosts):
                text = text.replace(f"//{name}:", f"//127.0.0.{2 + number}:")
            text = text.replace("0.0.0.0", self.address).replace(volume, volume_directory)
            return re.sub(r":(2379|2380)\b", lambda match: f":{ports[int(match[1])]}", text)

        self.command = [translated(word) for word in command]
        self.variables = {"PATH": f"{BUILT}:{os.environ['PATH']}"} | {
            name: translated(value) for name, value in variables.items()
        }
        self.log = Path(volume_directory + ".log")
        self.start()

    def start(self):
        # Only the volume survives a restart.
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                KILLED_WITH_SCRIPT + self.command,
                env=self.variables,
                stdout=log,
                stderr=log,
                cwd=tempfile.mkdtemp(dir=work_directory()),
            )
        at_end(self.kill)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def run(self, *command):
        """What a command in this container prints, or None if it fails."""
        assert self.process.poll() is None, f"a member has ended:\n{self.log.read_text()[-1000:]}"
        variables = self.variables | {"ETCDCTL_ENDPOINTS": f"{self.address}:{self.ports[2379]}"}
        done = subprocess.run(command, env=variables, capture_output=True, text=True)
        return done.stdout if done.returncode == 0 else None

    def responds(self, path):
        """Whether an HTTP probe of this path succeeds."""
        try:
            return urllib.request.urlopen(f"http://{self.address}:{self.ports[2379]}{path}", timeout=30).status == 200
        except OSError:
            return False


def assert_survives_restarts(containers, is_healthy):
    """Restarts the members one at a time and then all at once, and checks that no write is lost."""
    for number, container in enumerate(containers):
        wait_for(lambda: container.run("etcdctl", "put", f"key{number}", "value"), "a write")
        container.kill()
        wait_for(
            lambda: containers[number - 1].run("etcdctl", "put", f"key{number}-meanwhile", "value"),
            "a write without one member",
        )
        container.start()
        wait_for(lambda: is_healthy(container), "the health check of a member that has restarted")
    for container in containers:
        container.kill()
    for container in containers:
        container.start()
    for container in containers:
        keys = wait_for(
            lambda: container.run("etcdctl", "get", "--prefix", "key", "--keys-only"), "the keys after a restart of all"
        )
        # We wrote two keys for each of the three members.
        assert len(keys.split()) == 6, f"a member has only the keys {keys.split()}"


def check_statefulset(kubectl):
    """Applies the book's StatefulSet, runs its pods' commands, and checks that the cluster survives restarts."""
    kubectl("apply", "--validate=strict", "--warnings-as-errors", "-f", str(OPERATIONS / "statefulset.yaml"))

    def three_pods():
        pods = json.loads(kubectl("get", "pods", "-l", "app=etcd", "-o", "json"))["items"]
        return pods if len(pods) == 3 else None

    # The pods have no volumes here and never run, so there are three only if none of them waits for another.
    pods = wait_for(three_pods, "the pods of the StatefulSet", PATIENCE)
    hosts = [f"{pod['spec']['hostname']}.{pod['spec']['subdomain']}" for pod in pods]
    ports = dict(zip((2379, 2380), free_ports(2)))
    containers = []
    for host, pod in zip(hosts, pods):
        # Do the kubelet's job: fill in the environment from the pod's metadata, and expand $(NAME) in the command.
        container = pod["spec"]["containers"][0]
        variables = {
            variable["name"]: pod["metadata"][variable["valueFrom"]["fieldRef"]["fieldPath"].removeprefix("metadata.")]
            for variable in container["env"]
        }
        command = [re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], word) for word in container["command"]]
        containers.append(Container(host, hosts, ports, command, variables, container["volumeMounts"][0]["mountPath"]))
    probes = [container[probe]["httpGet"]["path"] for probe in ("readinessProbe", "livenessProbe")]
    assert_survives_restarts(containers, lambda member: all(map(member.responds, probes)))


# ---- The download


@pytest.mark.own_network
def test_a_download_needs_a_yes_and_the_right_checksum():
    requests = []
    content = b"#!/bin/sh\n"
    checksums = ["0" * 64]

    class Site(http.server.BaseHTTPRequestHandler):
        """Serves the same empty script for every binary, with a checksum that starts out wrong."""

        def do_GET(self):
            requests.append(self.path)
            self.send_response(200)
            self.end_headers()
            self.wfile.write(checksums[0].encode() if self.path.endswith(".sha256") else content)

        def log_message(self, *_):
            pass

    site = http.server.HTTPServer(("127.0.0.1", 0), Site)
    threading.Thread(target=site.serve_forever, daemon=True).start()
    at_end(site.server_close)
    at_end(site.shutdown)
    cli = PlaygroundCLI("download")
    tools = Path(tempfile.mkdtemp(dir=work_directory()))
    # Hide any installed Kubernetes binaries, so the playground has to download them.
    path = [entry for entry in os.environ["PATH"].split(":") if not os.path.exists(f"{entry}/kube-scheduler")]
    cli.environment |= {
        "ETCD_TOOLS": str(tools),
        "ETCD_KUBERNETES_DOWNLOADS": f"http://127.0.0.1:{site.server_port}",
        "PATH": ":".join(path),
        "no_proxy": "127.0.0.1",
    }

    def answer(word, outcome):
        """Starts the playground, answers its download prompt, and expects it to print `outcome` and exit."""
        terminal = Terminal(cli, "--kubernetes")
        terminal.expect("[y/N]")
        terminal.type(word + "\r")
        terminal.expect(outcome)
        wait_for(lambda: terminal.read() or terminal.process.poll() is not None, "the end of the playground")

    assert "in a terminal to download them" in cli.run("--kubernetes", status=1), (
        "a script should get advice instead of a question"
    )
    answer("", "nothing was downloaded")
    assert not requests, f"{requests} were requested without permission"
    answer("y", "wrong checksum")
    assert not [file for file in tools.rglob("*") if file.is_file()], "a file with a wrong checksum was kept"
    checksums[0] = hashlib.sha256(content).hexdigest()
    # These programs do nothing, so the next step fails.
    answer("y", "Kubernetes did not start")
    assert len(list(tools.glob("kubernetes/bin/*"))) == 5 and cli.is_clean(), (
        "five programs should be installed, and no member running"
    )
