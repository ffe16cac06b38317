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

import namespaces
from manifest import Invalid


def start(node, manifest, log):
    """Starts a pod's container with its output going to `log`, and returns the process."""
    cluster = node.cluster
    root = node.cluster.private / "containers" / f"{node.name}-{manifest.name}"
    name, *arguments = manifest.command
    if not (program := cluster.settings["programs"].get(os.path.basename(name))):
        raise Invalid(f"there is no program `{name}`. This kubelet can run {', '.join(cluster.settings['programs'])}")
    volumes = [
        (source, mount.inside, mount.read_only) for mount in manifest.mounts if (source := prepare_volume(node, mount))
    ]
    shutil.rmtree(root, ignore_errors=True)
    root.mkdir(parents=True)

    # Without namespaces we can't mount anything, so rewrite the path in each --flag=/path instead.
    if not cluster.has_namespaces:

        def translate(found):
            return str(node.path(host)) if (host := manifest.host_path(found[0])) else f"{root}{found[0]}"

        arguments = [re.sub(r"(?<==)/.*", translate, argument) for argument in arguments]
    image = [(path, path, True) for path in cluster.settings["image"] + ["/etc/hosts"]]

    # Sorting the volumes by target mounts each parent directory before anything inside it.
    plan = {
        "root": str(root),
        "mounts": image + sorted(volumes, key=lambda volume: volume[1]) if cluster.has_namespaces else None,
    }
    return subprocess.Popen(
        [sys.executable, "-BS", __file__, json.dumps(plan), program, *arguments],
        stdin=subprocess.DEVNULL,
        stdout=log,
        stderr=log,
    )


def prepare_volume(node, mount):
    """Returns the path to mount, or None to skip the volume. Never creates anything outside the node's own disk."""
    path = node.path(mount.host)
    if mount.kind.endswith("OrCreate") and not path.exists():
        if not path.resolve().is_relative_to(node.disk):
            return None
        (path if mount.kind == "DirectoryOrCreate" else path.parent).mkdir(parents=True, exist_ok=True)
        if mount.kind == "FileOrCreate":
            path.touch()
    if not path.exists():
        raise Invalid(f"the hostPath {mount.host} does not exist")
    if mount.kind and path.is_dir() != mount.kind.startswith("Directory"):
        raise Invalid(f"the hostPath {mount.host} is not of the type {mount.kind}")
    return str(path)


def enter(root, mounts):
    """Builds a file system at `root` from (source, target, read-only) mounts, and makes it this process's root."""
    namespaces.create("mnt")

    # A mount hides whatever was at its path, so open all the sources first.
    sources = [f"/proc/self/fd/{os.open(source, os.O_PATH)}" for source, _, _ in mounts]
    namespaces.mount_empty(root)
    for path in ("/proc", "/dev", "/sys"):
        namespaces.bind(path, root + path)
    os.mkdir(f"{root}/tmp")
    for source, (_, target, read_only) in zip(sources, mounts):
        namespaces.bind(source, root + target, read_only)
    os.chroot(root)
    os.chdir("/")


def main(plan, command):
    namespaces.end_with_parent()
    try:
        os.chdir(plan["root"])
        if plan["mounts"]:
            enter(plan["root"], plan["mounts"])
        os.execve(command[0], command, {"PATH": "/usr/bin:/bin"})
    except OSError as error:
        sys.exit(
            f"Error: the container cannot be created: {error.strerror}: "
            f"{str(error.filename).removeprefix(plan['root'])}"
        )


if __name__ == "__main__":
    main(json.loads(sys.argv[1]), sys.argv[2:])
