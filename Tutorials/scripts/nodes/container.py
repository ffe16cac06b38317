"""container.py: runs a manifest's command so that it can only see its binary and its volumes.

    in the container                                  on the node
    /var/lib/etcd            --- volume etcd-data --> /var/lib/etcd, or whatever `hostPath` says
    /etc/kubernetes/pki/etcd --- volume etcd-certs -> /etc/kubernetes/pki/etcd
    any other path                                    nowhere: empty at each start, and lost at the end

There are no images. The command's first word selects a binary on the host, so `etcd` is this project's server. The
kubelet runs this file as a script, which sets up the mounts and then execs the binary.

READ NEXT  probes.py
"""

import json
import os
import re
import shutil
import subprocess
import sys
from typing import NamedTuple

import namespaces
from manifest import Invalid


class BindMount(NamedTuple):
    source: str  # On the node.
    target: str  # In the container.
    read_only: bool


def start(node, manifest, log):
    """Starts a pod's container with its output going to `log`, and returns the process."""
    cluster = node.cluster
    root = node.cluster.private / "containers" / f"{node.name}-{manifest.name}"
    name, *arguments = manifest.command
    program = cluster.settings["programs"].get(os.path.basename(name))
    if not program:
        raise Invalid(f"there is no program `{name}`. This kubelet can run {', '.join(cluster.settings['programs'])}")

    volumes = volume_mounts(node, manifest)
    shutil.rmtree(root, ignore_errors=True)
    root.mkdir(parents=True)

    if cluster.has_namespaces:
        image_paths = [*cluster.settings["image"], "/etc/hosts"]
        mounts = [BindMount(path, path, read_only=True) for path in image_paths] + volumes
    else:
        # Without namespaces we can't mount anything, so we rewrite the paths in the flags instead.
        mounts = []
        arguments = [translate_flag(argument, node, manifest, root) for argument in arguments]

    # The child process continues in `main` below.
    plan = {"root": str(root), "mounts": mounts}
    return subprocess.Popen(
        [sys.executable, "-BS", __file__, json.dumps(plan), program, *arguments],
        stdin=subprocess.DEVNULL,
        stdout=log,
        stderr=log,
    )


def translate_flag(argument, node, manifest, root):
    """Rewrites --flag=/path to where the container's path really is: in a volume, or else below `root`."""

    def real_path(match):
        container_path = match[0]
        host_path = manifest.host_path(container_path)
        return str(node.path(host_path)) if host_path else f"{root}{container_path}"

    return re.sub(r"(?<==)/.*", real_path, argument)


def volume_mounts(node, manifest):
    """Prepares a pod's volumes, and returns their mounts with each parent directory before anything inside it."""
    mounts = []
    for mount in manifest.mounts:
        if source := prepare_volume(node, mount):
            mounts.append(BindMount(source, mount.container_path, mount.read_only))
    return sorted(mounts, key=lambda mount: mount.target)


def prepare_volume(node, mount):
    """Returns the path to mount, or None to skip the volume. Never creates anything outside the node's own disk."""
    path = node.path(mount.host_path)
    if mount.kind.endswith("OrCreate") and not path.exists():
        if not path.resolve().is_relative_to(node.disk):
            return None
        directory = path if mount.kind == "DirectoryOrCreate" else path.parent
        directory.mkdir(parents=True, exist_ok=True)
        if mount.kind == "FileOrCreate":
            path.touch()
    if not path.exists():
        raise Invalid(f"the hostPath {mount.host_path} does not exist")
    if mount.kind and path.is_dir() != mount.kind.startswith("Directory"):
        raise Invalid(f"the hostPath {mount.host_path} is not of the type {mount.kind}")
    return str(path)


def enter(root, mounts):
    """Builds a file system at `root` from bind mounts, and makes it this process's root."""
    namespaces.create("mnt")

    # A mount hides whatever was at its path, so open all the sources first.
    sources = [f"/proc/self/fd/{os.open(source, os.O_PATH)}" for source, _, _ in mounts]
    namespaces.mount_empty(root)
    for path in ("/proc", "/dev", "/sys"):
        namespaces.bind(path, root + path)
    os.mkdir(f"{root}/tmp")
    for source, mount in zip(sources, mounts):
        namespaces.bind(source, root + mount.target, mount.read_only)
    os.chroot(root)
    os.chdir("/")


def main(plan, command):
    namespaces.end_with_parent()
    try:
        os.chdir(plan["root"])
        if plan["mounts"]:
            mounts = [BindMount(*fields) for fields in plan["mounts"]]
            enter(plan["root"], mounts)
        # The tutorials and labs choose small WAL segments, which would otherwise need a line in each manifest.
        environment = {"PATH": "/usr/bin:/bin", "ETCD_WAL_FILE_BYTES": os.environ.get("ETCD_WAL_FILE_BYTES", "")}
        os.execve(command[0], command, environment)
    except OSError as error:
        sys.exit(
            f"Error: the container cannot be created: {error.strerror}: "
            f"{str(error.filename).removeprefix(plan['root'])}"
        )


if __name__ == "__main__":
    main(json.loads(sys.argv[1]), sys.argv[2:])
