"""cluster.py: the directory that holds the nodes' disks, and ways to inspect the nodes from outside.

    DIR/cp1/etc, var, opt, srv, root    what the node cp1 sees as /etc, /var, ..., and its home directory
    DIR/.nodes/cluster.json             the configuration
    DIR/.nodes/cp1.json                 what cp1's kubelet is currently running
    DIR/.nodes/bin                      commands that come first on a node's PATH

If the host doesn't allow namespaces, there's only one node, and it shares the host's files and network. `translate`
then rewrites the paths and addresses in manifests and tasks to ones that an unprivileged user can use.

READ NEXT  machine.py
"""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import time

from namespaces import is_below

HERE = pathlib.Path(__file__).resolve().parent
PROGRAM = [sys.executable, "-B", str(HERE / "nodes")]
#: Each node has its own of these. It shares the others, such as /usr, /tmp and /home, with the real machine.
OWN_DIRECTORIES = ["/etc", "/var", "/opt", "/srv"]
MANIFESTS = "/etc/kubernetes/manifests"
#: A host name that resolves to every API server. Real clusters use a load balancer, but here a client tries each
#: address in turn.
CONTROL_PLANE_HOST = "control-plane"
RECIPE_MACHINES = ["n1", "n2", "n3", "admin"]
TIMEOUT_SECONDS = 300 * int(os.environ.get("ETCD_TEST_SLOWER") or 1)
POLL_SECONDS = 0.1
#: How much of the end of a failed command's output an error quotes.
MAX_QUOTED_CHARACTERS = 500
#: Hidden files, vim's numbered test files and sed's temporary copies.
TEMPORARY_FILE = re.compile(r"\.|\d+$|sed\w{6}$")
#: The leading slash of a path that belongs on a node's disk.
NODE_PATH_ROOT = re.compile(
    r"(?<![\w.-])/"  # A slash that starts a path,
    r"(?=(etc/kubernetes|var/lib|var/log|opt)\b"  # to one of these directories,
    r"(?!\S*/cp1/))"  # unless the path already leads to the node's disk.
)
#: The first three octets of an address that belongs in a cluster's own loopback range.
NETWORK_PREFIX = re.compile(
    r"(?<!-address=)\b(?:127|10)\.0\.0\.(?=\d)"  # Flags ending in -address keep their values,
    r"|(?<=bind-address=)127\.0\.0\."  # except for a loopback bind-address.
)


class Problem(Exception):
    """An error that the user can fix. The message says how."""


def wait_for(condition, what):
    """Polls until `condition` returns a truthy value, and returns it. Raises a Problem on timeout."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Problem(f"Not within {TIMEOUT_SECONDS} seconds: {what}.")
        time.sleep(POLL_SECONDS)
    return result


def write_atomically(path, text):
    """Replaces a file so that readers see either the old contents or the new ones."""
    temporary = path.with_name(f".{path.name}.new")
    temporary.write_text(text)
    temporary.replace(path)


def identify(process):
    """Returns a process's PID and start time, or None if it has exited. The start time guards against PID reuse."""
    with contextlib.suppress(OSError):
        # Skip past the command name, which can contain spaces. See proc(5) for the fields. Z means a zombie.
        fields = pathlib.Path(f"/proc/{process}/stat").read_text(errors="replace").rpartition(")")[2].split()
        state = fields[0]
        start_time = fields[19]
        return None if state == "Z" else [process, start_time]
    return None


def is_alive(identity):
    """Whether the process that `identify` described is still running."""
    pid, _start_time = identity
    return identify(pid) == identity


class Cluster:
    def __init__(self, directory):
        self.directory = pathlib.Path(directory).resolve()
        self.private = self.directory / ".nodes"
        try:
            self.settings = json.loads((self.private / "cluster.json").read_text())
        except FileNotFoundError:
            raise Problem(f"There are no nodes in {self.directory}. `nodes start` creates them.") from None
        self.has_namespaces = self.settings["loopback"] is None
        self.has_kubernetes = bool(self.settings["components"])
        if self.has_kubernetes:
            names = [f"cp{index + 1}" for index in range(self.settings["count"])]
        else:
            names = RECIPE_MACHINES
        self.nodes = {name: Node(self, name, number) for number, name in enumerate(names, 1)}
        self.first = self.nodes[names[0]]

    def node(self, name):
        if name not in self.nodes:
            raise Problem(f"There is no node {name}. The nodes are: {', '.join(self.nodes)}.")
        return self.nodes[name]

    def translate(self, text):
        """Rewrites standard paths and addresses for a node that has no namespaces."""
        if self.has_namespaces:
            return text

        # The replacement is a function so that a backslash in the disk's path isn't taken as an escape.
        text = NODE_PATH_ROOT.sub(lambda _: f"{self.first.disk}/", text)
        return NETWORK_PREFIX.sub(self.settings["loopback"], text)


class Node:
    def __init__(self, cluster, name, number):
        self.cluster = cluster
        self.name = name
        self.address = f"10.0.0.{10 + number}"
        self.disk = cluster.directory / self.name
        self.status_file = cluster.private / f"{self.name}.json"

    def path(self, path):
        """Maps a path on this node to one that works from the host and from any node."""
        path = os.path.normpath(path)
        is_in_own_directory = any(is_below(path, directory) for directory in OWN_DIRECTORIES)
        is_already_mapped = is_below(path, str(self.cluster.directory))
        if is_in_own_directory and not is_already_mapped:
            return self.disk / path.removeprefix("/")
        return pathlib.Path(path)

    def read(self, path):
        """Returns a file's contents, or an empty string if it can't be read."""
        with contextlib.suppress(OSError):
            return self.path(path).read_text(errors="replace")
        return ""

    def status(self):
        """Returns the kubelet's latest status (see `Kubelet.publish`), or None if it isn't running."""
        with contextlib.suppress(FileNotFoundError):
            status = json.loads(self.status_file.read_text())
            return status if is_alive(status["kubelet"]) else None
        return None

    def pods(self):
        """Returns each pod's status, corrected for processes that have exited since the kubelet last checked."""
        status = self.status()
        pods = status.get("pods", {}) if status else {}
        for pod in pods.values():
            if pod["process"] and not is_alive(pod["process"]):
                pod.update(process=None, ready=False, problem=None)
        return pods

    def manifests(self):
        """Returns the text of each manifest, by file name.

        Like the real kubelet, this includes backups such as etcd.bak. It skips the temporary files of sed and vim.
        """
        directory = self.path(MANIFESTS)
        names = sorted(os.listdir(directory)) if directory.is_dir() else []
        manifests = {}
        for name in names:
            if TEMPORARY_FILE.match(name):
                continue
            if text := self.read(f"{MANIFESTS}/{name}"):
                manifests[name] = text
        return manifests

    def run(self, *command, text=""):
        """Runs a command on this node. Returns its exit status and its combined stdout and stderr."""
        done = subprocess.run(
            [*PROGRAM, f"--dir={self.cluster.directory}", "enter", self.name, *map(str, command)],
            input=text,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            timeout=TIMEOUT_SECONDS,
        )
        return done.returncode, done.stdout

    def must_run(self, *command, text=""):
        """Returns a command's output. Raises a Problem if it fails."""
        status, output = self.run(*command, text=text)
        if status != 0:
            command_line = " ".join(str(argument) for argument in command)
            raise Problem(f"`{command_line}` failed on {self.name}: {output.strip()[-MAX_QUOTED_CHARACTERS:]}")
        return output
