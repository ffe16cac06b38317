"""installation.py: creates the nodes, and lets the real kubeadm install a control plane on the first one.

    create     empty disks, and the commands for a shell on a node
    install    the phases of `kubeadm init`: certificates, kubeconfig files and manifests. The kubelet starts the
               pods, and kubeadm uploads the configuration that other nodes need to join

READ NEXT  crictl.py
"""

import json
import os
import pathlib
import random
import re
import shlex
import shutil
import subprocess
import sys

import machine
import namespaces
import systemd
from cluster import CONTROL_PLANE_HOST, HERE, MANIFESTS, PROGRAM, Cluster, Problem, wait_for

CONFIGURATION = "/etc/kubernetes/kubeadm.yaml"
COMPONENTS = ["apiserver", "controller-manager", "scheduler"]
API_SERVER_PORT = 6443
SYSTEM_DIRECTORIES = ["/bin", "/lib", "/lib64", "/usr/bin", "/usr/lib", "/usr/lib64"]
#: The installation fails if a pod is still crashing after this many starts.
MAX_POD_STARTS = 5
NEEDS_NAMESPACES = """Several nodes need private namespaces and the program `ip` (package iproute2), and this system \
lacks one of them.
On Ubuntu, allow them with `sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`. In Docker, start the \
container with
`--security-opt seccomp=unconfined --security-opt apparmor=unconfined`."""


def find_kubernetes():
    """Returns the directory with the Kubernetes binaries. kubernetes.sh asks before it downloads anything."""
    # Skip the wrapper scripts that belong to other nodes.
    path = ":".join(directory for directory in os.environ["PATH"].split(":") if not directory.endswith("/.nodes/bin"))
    result = subprocess.run(
        ["bash", HERE.parent / "kubernetes.sh"], stdout=subprocess.PIPE, text=True, env=os.environ | {"PATH": path}
    )
    if result.returncode != 0:
        raise Problem("The nodes need the Kubernetes binaries.")
    return pathlib.Path(result.stdout.strip())


def create(directory, etcd, count=1, only_api_server=False):
    """Creates the Kubernetes nodes without starting them. `etcd` is the path to our server."""
    kubernetes = find_kubernetes()
    directory = pathlib.Path(directory).resolve()
    has_namespaces = machine.find_ip() and namespaces.are_allowed()
    if count > 1 and not has_namespaces:
        raise Problem(NEEDS_NAMESPACES)
    programs = {"etcd": os.path.realpath(etcd)}
    programs |= {f"kube-{name}": os.path.realpath(kubernetes / f"kube-{name}") for name in COMPONENTS}
    tools = {name: os.path.realpath(kubernetes / name) for name in ("kubeadm", "kubectl")}

    # Without its own network, a cluster uses a random loopback range, so that several can use the standard ports.
    loopback = None if has_namespaces else f"127.{random.randrange(1, 255)}.{random.randrange(255)}."
    cluster = write_settings(
        directory,
        programs,
        tools,
        count=count,
        components=["apiserver"] if only_api_server else COMPONENTS,
        loopback=loopback,
    )
    for node in cluster.nodes.values():
        machine.create_disk(node)
    write_commands(cluster, tools)
    return cluster


def create_for_recipes(directory, etcd):
    """Creates the systemd machines for the how-to recipes, without starting them."""
    systemd.create_image()
    cluster = write_settings(
        pathlib.Path(directory).resolve(), {"etcd": os.path.realpath(etcd)}, {}, components=[], loopback=None
    )
    for node in cluster.nodes.values():
        systemd.create_disk(node)


def write_settings(directory, programs, tools, **settings):
    """Writes cluster.json and returns the Cluster. `needed` lists the host paths that nodes must still see."""
    image = image_directories(programs.values())
    settings |= {
        "programs": programs,
        "image": image,
        "needed": sorted({str(directory), str(HERE.parents[2]), sys.prefix, sys.base_prefix, *tools.values(), *image}),
    }
    (directory / ".nodes/bin").mkdir(parents=True)
    (directory / ".nodes").chmod(0o700)
    (directory / ".nodes/cluster.json").write_text(json.dumps(settings, indent=1))
    return Cluster(directory)


def image_directories(programs):
    """Returns the host directories that stand in for a container image.

    They hold the binaries, their libraries, and a shell for the release archive's wrapper scripts.
    """
    # A shell on a node also runs etcdutl, which is next to etcd.
    tools = [os.path.join(os.path.dirname(program), "etcdutl") for program in programs]
    ldd_output = subprocess.run(["ldd", *programs, *tools], capture_output=True, text=True).stdout
    libraries = re.findall(r"(/.+) \(0x", ldd_output)
    directories = {os.path.dirname(path) for path in [*programs, *libraries]}

    # In the release archive, bin only has wrapper scripts, and the binaries and their loader are in lib.
    for directory in list(directories):
        if os.path.isdir(f"{directory}/../lib/loader"):
            directories.add(os.path.normpath(f"{directory}/../lib"))
    directories.update(path for path in SYSTEM_DIRECTORIES if os.path.isdir(path))

    # Mounting a directory covers everything inside it. In sorted order, a parent comes before its subdirectories.
    outermost = []
    for directory in sorted(directories):
        if not any(namespaces.is_below(directory, parent) for parent in outermost):
            outermost.append(directory)
    return outermost


def write_commands(cluster, tools):
    """Writes the wrapper scripts on a node's PATH, and the startup file for its shell."""
    ours = shlex.join([*PROGRAM, f"--dir={cluster.directory}"])
    scripts = {name: f'exec {shlex.quote(path)} "$@"' for name, path in tools.items()}
    scripts |= {
        "nodes": f'exec {ours} "$@"',
        "crictl": f'exec {ours} crictl "$@"',
        "journalctl": f'exec {ours} journalctl "$@"',
    }
    # The user is already root on a node, so sudo just skips its options and runs the command.
    scripts["sudo"] = 'while [ "${1#-}" != "$1" ]; do shift; done; exec env "$@"'
    scripts["systemctl"] = (
        "echo 'These nodes have no systemd. The kubelet always runs, and notices changed manifests itself.' >&2; exit 1"
    )
    if not cluster.has_namespaces:
        scripts["kubeadm"] = "echo 'Without private namespaces, kubeadm would change the real machine.' >&2; exit 1"
    (cluster.private / "kubeadm").symlink_to(tools["kubeadm"])
    for name, script in scripts.items():
        (cluster.private / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
        (cluster.private / "bin" / name).chmod(0o755)
    greeting = "".join(f"echo {shlex.quote(line)}\n" for line in greeting_lines(cluster))
    (cluster.private / "bashrc").write_text(f"[[ $TERM == dumb ]] && PS1= || PS1='root@$NODE:\\W# '\n{greeting}")


def greeting_lines(cluster):
    """Returns the shell greeting that lists the substitute paths and addresses on a node without namespaces."""
    if cluster.has_namespaces:
        return []
    names = ["/etc/kubernetes", "/var/lib", "/opt", "127.0.0.1", cluster.first.address]
    return [
        "This system allows no private namespaces, or lacks `ip`. The node therefore has other paths and addresses:",
        *(f"    instead of {name:16} type {cluster.translate(name)}" for name in names),
    ]


# ---- kubeadm


def kubeadm_configuration(cluster):
    node = cluster.first
    version = subprocess.check_output([cluster.private / "kubeadm", "version", "-o", "short"], text=True).strip()
    init_config = {
        "kind": "InitConfiguration",
        "localAPIEndpoint": {"advertiseAddress": node.address},
        "nodeRegistration": {"name": node.name, "criSocket": "unix:///none", "taints": []},
    }
    cluster_config = {
        "kind": "ClusterConfiguration",
        "kubernetesVersion": re.match(r"v[\d.]+", version)[0],
        "encryptionAlgorithm": "ECDSA-P256",
    }
    if len(cluster.nodes) > 1:
        cluster_config["controlPlaneEndpoint"] = f"{CONTROL_PLANE_HOST}:{API_SERVER_PORT}"
    if not cluster.has_namespaces:
        localhost = cluster.translate("127.0.0.1")
        address = cluster.translate(node.address)
        cluster_config |= {
            "certificatesDir": str(node.path("/etc/kubernetes/pki")),
            "controlPlaneEndpoint": f"{address}:{API_SERVER_PORT}",
            "etcd": {"local": {"dataDir": str(node.path("/var/lib/etcd")), "serverCertSANs": [localhost, address]}},
            "apiServer": {"extraArgs": [{"name": "bind-address", "value": address}]},
        }

    # kubeadm expects YAML documents, and JSON is valid YAML.
    documents = [{"apiVersion": "kubeadm.k8s.io/v1beta4"} | config for config in (init_config, cluster_config)]
    return "\n---\n".join(json.dumps(document, indent=2) for document in documents)


def run_phase(cluster, *arguments, variables=()):
    """Runs `kubeadm init phase` on the first node. `variables` are NAME=value environment settings."""
    node = cluster.first
    node.must_run(
        "env",
        *variables,
        cluster.private / "kubeadm",
        "init",
        "phase",
        *arguments,
        f"--config={node.path(CONFIGURATION)}",
    )


def install(cluster):
    """Installs the control plane on the first node and waits for its pods. The kubelets must already be running."""
    node = cluster.first
    node.path(CONFIGURATION).write_text(kubeadm_configuration(cluster))
    run_phase(cluster, "certs", "all")
    run_phase(cluster, "kubeconfig", "all", f"--kubeconfig-dir={node.path('/etc/kubernetes')}")

    # Start the pods in dependency order, beginning with etcd.
    write_manifest(cluster, "etcd", "local")
    wait_until_ready(node, count=1)

    # The API server has to be up before kubeadm can grant permissions.
    api_server, *api_clients = cluster.settings["components"]
    write_manifest(cluster, "control-plane", api_server)
    wait_until_ready(node, count=2)
    authorize_admin(cluster)

    if api_clients:
        for component in api_clients:
            write_manifest(cluster, "control-plane", component)
        wait_until_ready(node, count=2 + len(api_clients))


def authorize_admin(cluster):
    """Makes admin.conf usable. It has no permissions until kubeadm grants them, just before its first upload."""
    node = cluster.first
    if cluster.has_namespaces:
        run_phase(cluster, "upload-config", "all" if len(cluster.nodes) > 1 else "kubeadm")
    else:
        shutil.copy(node.path("/etc/kubernetes/super-admin.conf"), node.path("/etc/kubernetes/admin.conf"))

    # Our kubelets use the same credentials. They poll for this file, so it has to appear atomically.
    shutil.copy(node.path("/etc/kubernetes/admin.conf"), cluster.private / "kubelet.new")
    (cluster.private / "kubelet.new").replace(cluster.private / "kubelet.conf")
    if cluster.has_namespaces and len(cluster.settings["components"]) > 1:
        run_phase(cluster, "mark-control-plane")
        run_phase(cluster, "bootstrap-token")


def write_manifest(cluster, *arguments):
    """Runs a kubeadm phase that writes a static pod's manifest."""
    if cluster.has_namespaces:
        run_phase(cluster, *arguments)
        return

    # Here /etc/kubernetes belongs to the host, and only a dry run makes kubeadm write the manifest anywhere else.
    dry_run_directory = cluster.private / "dry-run"
    dry_run_directory.mkdir(exist_ok=True)
    run_phase(cluster, *arguments, "--dry-run", variables=[f"KUBEADM_INIT_DRYRUN_DIR={dry_run_directory}"])
    for file in dry_run_directory.glob("*.yaml"):
        file.write_text(cluster.translate(file.read_text()))
        file.replace(cluster.first.path(f"{MANIFESTS}/{file.name}"))


def wait_until_ready(node, count):
    """Waits until `count` pods are ready. Gives up early if a pod keeps crashing or the kubelet exits."""

    def are_ready():
        pods = node.pods().values()
        for pod in pods:
            if pod["starts"] > MAX_POD_STARTS and pod["problem"] and not pod["process"]:
                raise Problem(f"On {node.name}, {pod['problem']}")
        if not node.status():
            raise Problem(f"The kubelet of {node.name} has ended.")
        return sum(pod["ready"] for pod in pods) >= count

    wait_for(are_ready, f"the control plane on {node.name} is ready")
