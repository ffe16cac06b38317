"""namespaces.py: the system calls that give a process its own files, network and host name.

A namespace is one process's view of a part of the system. Containers are made of them, and so are our nodes:

    user      makes an unprivileged user root inside it, so it can create the others. It grants no rights outside
    mount     which directory is seen at which path
    network   addresses and ports, so each node has its own 127.0.0.1:2379
    UTS       the host name

READ NEXT  machine.py
"""

import ctypes
import os
import signal
import subprocess
import sys

#: The CLONE_NEW* flags for unshare(2), by each namespace's name in /proc/PID/ns.
KINDS = {"user": 0x10000000, "net": 0x40000000, "uts": 0x04000000, "mnt": 0x00020000}
# Flags for mount(2).
READ_ONLY = 1
REMOUNT = 32
BIND = 0x1000
RECURSIVE = 0x4000
PRIVATE = 0x40000

PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None, use_errno=True)


def call(name, *arguments, subject=""):
    """Calls a libc function and raises OSError if it fails, with `subject` as the error's file name."""
    if getattr(LIBC, name)(*arguments) != 0:
        raise OSError(ctypes.get_errno(), f"{name}: {os.strerror(ctypes.get_errno())}", subject)


def create(*kinds):
    """Moves this process into new namespaces."""
    user = os.geteuid()
    group = os.getegid()
    call("unshare", sum(KINDS[kind] for kind in kinds))
    if "user" in kinds:
        # Map root inside to our IDs outside. An unprivileged process must deny setgroups before writing gid_map.
        settings = {"setgroups": "deny", "uid_map": f"0 {user} 1", "gid_map": f"0 {group} 1"}
        for name, text in settings.items():
            with open(f"/proc/self/{name}", "w", encoding="utf-8") as file:
                file.write(text)
    if "mnt" in kinds:
        # Without this, later mounts would propagate to the host.
        mount("none", "/", RECURSIVE | PRIVATE)


def join(process):
    """Moves this process into the namespaces of another one. The working directory becomes /."""
    # Open them all before joining any, and skip those we're already in: rejoining a user namespace is an error.
    others = [
        os.open(f"/proc/{process}/ns/{kind}", os.O_RDONLY)
        for kind in KINDS
        if not os.path.samefile(f"/proc/{process}/ns/{kind}", f"/proc/self/ns/{kind}")
    ]
    for other in others:
        call("setns", other, 0)
        os.close(other)


def are_allowed():
    """Returns whether we can use namespaces, which Docker and Ubuntu forbid by default.

    Ubuntu lets a process create them but not use them, so this also tries a mount.
    """
    attempt = "import namespaces as n; n.create('user', 'net', 'uts', 'mnt'); n.mount_empty('/run')"
    result = subprocess.run([sys.executable, "-B", "-c", attempt], cwd=os.path.dirname(__file__), capture_output=True)
    return result.returncode == 0


def end_with_parent():
    """Has the kernel kill this process when its parent exits."""
    call("prctl", PR_SET_PDEATHSIG, signal.SIGKILL)


def mount(source, target, flags, kind=None):
    call("mount", os.fsencode(source), os.fsencode(target), kind, ctypes.c_ulong(flags), None, subject=target)


def mount_empty(target):
    """Hides a directory by mounting an empty tmpfs over it."""
    mount("none", target, 0, b"tmpfs")


def bind(source, target, read_only=False):
    """Bind-mounts a file or directory at `target`, creating the mount point if necessary."""
    if not os.path.exists(target):
        if os.path.isdir(source):
            os.makedirs(target, exist_ok=True)
        else:
            os.makedirs(os.path.dirname(target), exist_ok=True)
            os.close(os.open(target, os.O_CREAT))
    mount(source, target, BIND | RECURSIVE)
    if read_only:
        # A remount must repeat the restrictions of the original mount.
        restrictions = os.statvfs(target).f_flag & (os.ST_NOSUID | os.ST_NODEV | os.ST_NOEXEC)
        mount("none", target, REMOUNT | BIND | READ_ONLY | restrictions)


def is_below(path, directory):
    """Whether `path` is the directory itself or something inside it."""
    return path == directory or path.startswith(directory.rstrip("/") + "/")
