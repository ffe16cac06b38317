"""prerequisites.py: skips tests that this machine can't run, except in CI, where that would hide lost coverage."""

import functools
import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.servers import CHECKOUT, ETCDCTL, PROGRAMS

IS_CI = bool(os.environ.get("CI"))
#: A command prefix that creates new network and mount namespaces.
UNSHARE = ["unshare", "--net", "--mount", *([] if os.geteuid() == 0 else ["--map-root-user"])]


def require(condition, what):
    """Ends the test unless the condition holds. `what` completes the sentence "This test needs ..."."""
    __tracebackhide__ = True
    if not condition:
        (pytest.fail if IS_CI else pytest.skip)(f"needs {what}")


@functools.cache
def succeeds(*command):
    """Whether the command is installed and exits with status 0."""
    return (
        bool(shutil.which(command[0]))
        and subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True).returncode == 0
    )


def swift_toolchain():
    """The toolchain's `usr` directory. We ask the compiler, since `swiftc` on PATH may only be swiftly's proxy."""
    target = json.loads(subprocess.check_output(["swiftc", "-print-target-info"]))
    return Path(target["paths"]["runtimeResourcePath"]).parents[1]


def require_marks(marks):
    """Checks the prerequisites that a test's marks stand for (pyproject.toml)."""
    __tracebackhide__ = True
    if marks & {"etcd", "etcd_tools"}:
        require(succeeds(ETCDCTL, "version"), "etcd 3.5, which Tests/install.sh can only get from a Debian mirror")
    if "releases" in marks:
        require(
            succeeds(PROGRAMS["newest"], "--version") and has_etcd_3_4(),
            "etcd 3.4 and the newest 3.5: `Tests/install.sh all` on Debian 12",
        )
    if marks & {"own_network", "namespaces"}:
        require(
            succeeds(*UNSHARE, "ip", "link", "set", "lo", "up"),
            "`ip` and permission to create namespaces, which Docker and Ubuntu restrict",
        )
    if "browser" in marks:
        require(shutil.which("chromium"), "Chromium")
    if "kubernetes" in marks:
        require(
            succeeds("bash", f"{CHECKOUT}/Tutorials/scripts/kubernetes.sh"),
            "Kubernetes, which Tutorials/scripts/kubernetes.sh downloads",
        )


@functools.cache
def has_etcd_3_4():
    command = [PROGRAMS["old"], "--version"]
    return succeeds(*command) and b" 3.4." in subprocess.check_output(command)
