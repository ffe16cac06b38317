"""systemd.py: boots the machines on which the recipes are tested and rehearsed.

Each machine is a Debian 13 system in a systemd-nspawn container, with real users, file permissions, sshd and cron. That
takes root, unlike the Kubernetes nodes, but the host doesn't have to run systemd itself.

    .debian/machine     the image, which is bootstrapped once. All machines share its /usr, read-only
    DIR/n1              everything else on n1's disk
    /opt/etcd/bin       on a machine: the etcd binaries, which /usr/local/bin links to

root can log in from every machine to every other one, and finds our unit file and the recipes' scripts in its home
directory. The recipes do the rest.

READ NEXT  Tutorials/how-to/README.md
"""

import contextlib
import fcntl
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

import namespaces
from cluster import HERE, Problem, identify, wait_for, write_atomically

IMAGE = pathlib.Path(os.environ.get("ETCD_DEBIAN") or HERE.parents[2] / ".debian", "machine").resolve()
PACKAGES = "systemd,systemd-sysv,dbus,cron,openssh-server,iproute2,procps,curl,openssl,nano"
#: Runs inside the new image. The machines can't reach any other network, so they can all share one ssh key.
PREPARE_IMAGE = """
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" > /etc/ssh/ssh_known_hosts
SYSTEMD_LOG_LEVEL=err systemctl --quiet mask console-getty.service apt-daily.timer apt-daily-upgrade.timer \
dpkg-db-backup.timer
rm -rf /dev/* /var/lib/dpkg/info
: > /etc/machine-id
"""
CGROUPS = pathlib.Path("/sys/fs/cgroup")
BINARIES = ["etcd", "etcdctl", "etcdutl"]


def create_image():
    """Bootstraps the Debian image, unless it's already up to date."""
    if os.geteuid() != 0 or not all(map(shutil.which, ["mmdebstrap", "systemd-nspawn", "ip"])):
        raise Problem("These machines need root and the packages mmdebstrap, systemd-container and iproute2.")
    IMAGE.parent.mkdir(exist_ok=True)
    with open(f"{IMAGE}.lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)

        # The stamp records how the image was built, so changing the packages or the script rebuilds it.
        stamp = IMAGE / "installed"
        if stamp.exists() and stamp.read_text() == PACKAGES + PREPARE_IMAGE:
            return
        print(f"Installing Debian 13 in {IMAGE}. This takes a minute or two, but only once.", flush=True)
        shutil.rmtree(IMAGE, ignore_errors=True)
        subprocess.run([HERE / "bootstrap-debian.sh", "trixie", IMAGE, PACKAGES], check=True)
        subprocess.run(["chroot", IMAGE, "sh", "-ec", PREPARE_IMAGE], check=True)
        stamp.write_text(PACKAGES + PREPARE_IMAGE)


def create_disk(node):
    (node.disk / "usr").mkdir(parents=True)
    unshared = [path for path in IMAGE.iterdir() if path.name != "usr"]
    subprocess.run(["cp", "-a", *unshared, node.disk], check=True)

    node.path("/etc/hostname").write_text(f"{node.name}\n")
    hosts = "".join(f"{other.address} {other.name}\n" for other in node.cluster.nodes.values())
    node.path("/etc/hosts").write_text(f"127.0.0.1 localhost\n{hosts}")
    node.path("/etc/resolv.conf").write_text("")
    shutil.copy(HERE.parents[1] / "deploy/etcd.service", node.disk / "root")
    shutil.copytree(HERE.parents[1] / "deploy/etcd-recipes", node.disk / "root/etcd-recipes")

    (node.disk / "local/bin").mkdir(parents=True)  # This becomes /usr/local.
    install_binaries(node, os.path.dirname(node.cluster.settings["programs"]["etcd"]), "etcd")
    for name in BINARIES:
        (node.disk / "local/bin" / name).symlink_to(f"/opt/etcd/bin/{name}")


def install_binaries(node, directory, name):
    """Copies etcd, etcdctl and etcdutl to /opt/NAME/bin, and the libraries that the image lacks to /usr/local/lib."""
    directory = pathlib.Path(directory).resolve()
    binaries = [directory / binary for binary in BINARIES]
    copy_missing(binaries, node.path(f"/opt/{name}/bin"))

    ldd_output = subprocess.run(["ldd", *binaries], capture_output=True, text=True).stdout
    libraries = re.findall(r"=> (/.+) \(0x", ldd_output)
    copy_missing([path for path in libraries if not image_has_library(path)], node.disk / "local/lib")

    # In our archive, bin only contains scripts that start the binaries in lib.
    if (directory.parent / "lib/loader").is_dir():
        shutil.copytree(directory.parent / "lib", node.path(f"/opt/{name}/lib"), symlinks=True)


def image_has_library(path):
    return any(IMAGE.glob(f"usr/lib/*-linux-gnu/{os.path.basename(path)}"))


def copy_missing(files, target):
    """Copies files into a directory, skipping those it already has."""
    target.mkdir(parents=True, exist_ok=True)
    for file in files:
        if not (target / os.path.basename(file)).exists():
            shutil.copy(file, target)


def run_machine(node):
    """Boots a machine in this process's network namespace, and cuts its power when this process exits."""
    namespaces.bind(IMAGE / "usr", node.disk / "usr", read_only=True)
    namespaces.bind(node.disk / "local", node.disk / "usr/local")
    subprocess.run(["chroot", node.disk, "/sbin/ldconfig"], check=True)
    namespaces.mount_empty("/run")  # Other clusters use the same machine names, which nspawn keeps track of here.
    namespaces.mount("none", CGROUPS, 0, b"cgroup2")

    # systemd takes over the cgroup that it starts in, so each machine needs its own.
    current = re.search(r"(?m)^0::/(.*)", pathlib.Path("/proc/self/cgroup").read_text())[1]
    cgroup = CGROUPS / current / f"etcd-{node.name}-{os.urandom(4).hex()}"
    cgroup.mkdir()

    nspawn = start_nspawn(node, cgroup)
    try:
        init = wait_for(lambda: booted_init(nspawn, cgroup), f"{node.name} boots")
        write_atomically(node.status_file, json.dumps({"kubelet": identify(init)}))  # `nodes enter` joins this process.
        nspawn.wait()
    finally:
        nspawn.kill()
        wait_for(lambda: "populated 0" in (cgroup / "cgroup.events").read_text(), f"{node.name} is off")
        subprocess.run(["find", cgroup, "-type", "d", "-delete"], check=False)


def start_nspawn(node, cgroup):
    def join_cgroup():
        namespaces.end_with_parent()
        (cgroup / "cgroup.procs").write_text("0")  # 0 means the process that writes it.

    # The outer PID namespace takes the whole machine down with nspawn, even if nspawn is killed.
    return subprocess.Popen(
        [
            "unshare",
            "--pid",
            "--mount-proc",
            "--kill-child",
            "systemd-nspawn",
            "--boot",
            "--quiet",
            "--directory",
            node.disk,
            "--register=no",
            "--keep-unit",
            "--console=passive",
            "--link-journal=no",
            "--resolv-conf=off",
            "--capability=CAP_NET_ADMIN",
            "systemd.show_status=no",
        ],
        env=os.environ | {"SYSTEMD_NSPAWN_API_VFS_WRITABLE": "network"},
        preexec_fn=join_cgroup,
    )


def booted_init(nspawn, cgroup):
    """The PID of the machine's systemd, as soon as the machine accepts ssh connections."""
    if nspawn.poll() is not None:
        sys.exit("systemd-nspawn failed.")
    with contextlib.suppress(OSError, ValueError):
        init = int((cgroup / "payload/init.scope/cgroup.procs").read_text())
        return init if os.path.exists(f"/proc/{init}/root/run/sshd.pid") else None
    return None


def login_command(init, command):
    """Like ssh, this passes on none of the caller's environment except the terminal type."""
    shell = ["PS1=", "PS2=", "bash", "--norc", "--noediting"] if os.environ.get("TERM") == "dumb" else ["bash"]
    return [
        "nsenter",
        "--all",
        f"--target={init}",
        "/usr/bin/env",
        "-i",
        "--chdir=/root",
        "HOME=/root",
        f"TERM={os.environ.get('TERM', 'dumb')}",
        "PATH=/usr/local/bin:/usr/sbin:/usr/bin",
        *(command or shell),
    ]
