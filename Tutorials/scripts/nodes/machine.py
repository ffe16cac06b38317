"""machine.py: turns processes into machines, each with a disk, a name and an address.

                 cp1                  cp2                  cp3
              10.0.0.11            10.0.0.12            10.0.0.13        kubelets, in mount, network and UTS namespaces
                  | eth0               | eth0               | eth0       one end of a veth pair (a virtual cable)
                  +--------------------+--------------------+
                                the switch, 10.0.0.1                     their parent, in a user and a network namespace

The switch isn't connected to the host, so the nodes can't reach its network or take its ports. Each process is killed
when its parent exits.

READ NEXT  kubelet.py
"""

import contextlib
import os
import shutil
import signal
import socket
import subprocess

import namespaces
import systemd
from cluster import CONTROL_PLANE_HOST, OWN_DIRECTORIES, PROGRAM, Problem, identify, is_alive, write_atomically

#: Where a node sees the /etc of the real machine. Its own /etc has links to the users, the editor's settings and so on.
REAL_ETC = "/run/machine/etc"


def find_ip():
    return shutil.which("ip", path=f"{os.environ['PATH']}:/usr/sbin:/sbin")


def ip(*commands):
    done = subprocess.run([find_ip(), "-batch", "-"], input="\n".join(commands) + "\n", capture_output=True, text=True)
    if done.returncode != 0:
        raise Problem(f"The network of the nodes cannot be created: {done.stderr.strip()}")


def create_disk(node):
    for directory in ("etc/kubernetes/manifests", "var/lib", "var/log", "var/tmp", "opt", "srv", "root"):
        (node.disk / directory).mkdir(parents=True)
    if not node.cluster.has_namespaces:
        return
    hosts = "".join(f"{other.address} {other.name} {CONTROL_PLANE_HOST}\n" for other in node.cluster.nodes.values())
    node.path("/etc/hosts").write_text(f"127.0.0.1 localhost\n{hosts}")
    node.path("/etc/hostname").write_text(f"{node.name}\n")
    node.path("/etc/host.conf").write_text("multi on\n")  # Lets a name in /etc/hosts have several addresses.

    # Everything else in /etc comes from the real machine.
    for name in set(os.listdir("/etc")) - set(os.listdir(node.path("/etc"))):
        node.path(f"/etc/{name}").symlink_to(f"{REAL_ETC}/{name}")


def run_switch(cluster):
    """Starts the kubelets, and runs until it receives a signal or one of them exits."""
    if cluster.has_namespaces:
        # systemd needs more than one user, so its machines can't run in our user namespace.
        kinds = ["user", "net"] if cluster.has_kubernetes else ["net"]
        namespaces.create(*kinds)
        ip("link add name switch type bridge", "address add 10.0.0.1/24 dev switch", "link set switch up")
    kubelets = []
    first_process = "kubelet" if cluster.has_kubernetes else "systemd"
    try:
        pid, start_time = identify(os.getpid())
        write_atomically(cluster.private / "switch", f"{pid} {start_time}")
        for name in cluster.nodes:
            kubelets.append(subprocess.Popen([*PROGRAM, f"--dir={cluster.directory}", first_process, name]))
        os.wait()
    finally:
        for kubelet in kubelets:
            kubelet.terminate()
        for kubelet in kubelets:
            kubelet.wait()


def switch_process(cluster):
    """Returns the switch's PID, or None if it isn't running."""
    with contextlib.suppress(FileNotFoundError):
        pid, start_time = (cluster.private / "switch").read_text().split()
        if is_alive([int(pid), start_time]):
            return int(pid)
    return None


def boot(node):
    """Turns this process, a child of the switch, into the node's first process."""
    namespaces.end_with_parent()
    if not node.cluster.has_namespaces:
        return
    switch_namespace = os.open("/proc/self/ns/net", os.O_RDONLY)
    namespaces.create("net", "uts", "mnt")
    socket.sethostname(node.name)
    ip(
        "link set lo up",
        f"link add name eth0 type veth peer name {node.name} netns {os.getppid()}",
        f"address add {node.address}/24 dev eth0",
        "link set eth0 up",
        "route add default via 10.0.0.1",
    )

    # The veth pair's other end is in the switch's namespace. Go there briefly to attach it to the bridge.
    node_namespace = os.open("/proc/self/ns/net", os.O_RDONLY)
    namespaces.call("setns", switch_namespace, 0)
    ip(f"link set {node.name} master switch up")
    namespaces.call("setns", node_namespace, 0)
    if node.cluster.has_kubernetes:
        mount_disk(node)


def mount_disk(node):
    """Mounts the node's directories. A mount hides whatever was at its path, so we open all the sources first."""

    def opened(path):
        return f"/proc/self/fd/{os.open(path, os.O_PATH)}"

    mounts = [(opened("/etc"), REAL_ETC)]
    for directory in OWN_DIRECTORIES:
        if os.path.isdir(directory):
            mounts.append((opened(node.path(directory)), directory))

    # Host paths that we still need, such as the binaries, are mounted again on top of the node's directories.
    hidden_directories = [*OWN_DIRECTORIES, "/run"]
    for path in sorted(node.cluster.settings["needed"]):
        if any(namespaces.is_below(path, directory) for directory in hidden_directories):
            mounts.append((opened(path), path))

    namespaces.mount_empty("/run")  # Hide the sockets that kubeadm would use to reach the host's systemd.
    for source, target in mounts:
        namespaces.bind(source, target)
    for name in ("usr", "lib"):  # for links such as /etc/os-release -> ../usr/lib/os-release
        os.symlink(f"/{name}", f"{os.path.dirname(REAL_ETC)}/{name}")


def enter(node, command):
    """Replaces this process with a command on the node, or with a shell."""
    cluster = node.cluster
    directory = os.getcwd()
    status = node.status()
    if not status:
        raise Problem(f"{node.name} is switched off. `nodes start` starts it, or `labs start` in a lab.")

    # Join the namespaces of the node's first process, which is either systemd or the kubelet.
    pid, _start_time = status["kubelet"]
    if not cluster.has_kubernetes:
        command = systemd.login_command(pid, command)
    elif cluster.has_namespaces:
        namespaces.join(pid)
        os.chdir(directory if os.path.isdir(directory) else cluster.directory)

    # With the real home directory, kubeadm's advice to copy admin.conf would overwrite the user's own ~/.kube/config.
    os.environ.update(
        NODE=node.name,
        NODES=str(cluster.directory),
        HOME=str(node.disk / "root"),
        PWD=os.getcwd(),
        KUBECONFIG=cluster.translate("/etc/kubernetes/admin.conf"),
        PATH=f"{cluster.private}/bin:{os.environ['PATH']}",
    )
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it, and the command would inherit that.
    command = command or shell_command(cluster)
    try:
        os.execvp(command[0], command)
    except OSError as error:
        raise Problem(f"{command[0]}: {error.strerror}.") from None


def shell_command(cluster):
    command = ["bash", "--rcfile", str(cluster.private / "bashrc")]
    if os.environ.get("TERM") == "dumb":
        command.append("--noediting")
    return command
