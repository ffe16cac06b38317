"""test_portability.py: cheap guards against assuming that every machine is like ours.

../Platforms tests whole fresh systems.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from harness.generated import same_diagram
from harness.prerequisites import UNSHARE, swift_toolchain
from harness.servers import BUILT, CHECKOUT, at_end, program

PYTEST = [sys.executable, "-m", "pytest", "-ra", "-p", "no:cacheprovider"]


def run(*command, status=0, **variables):
    done = subprocess.run(command, cwd=CHECKOUT, env=os.environ | variables, capture_output=True, text=True)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout


def test_scripts_run_in_a_clone_made_with_the_windows_defaults(tmp_path):
    """Commits the files to a new repository, because the checkout may have come without its history."""
    original = tmp_path / "original"
    clone = tmp_path / "clone"
    for directory in "Tutorials", ".devcontainer":
        shutil.copytree(f"{CHECKOUT}/{directory}", original / directory)
    shutil.copy(f"{CHECKOUT}/.gitattributes", original)
    for command in (
        "init",
        "add .",
        "-c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit -m test",
    ):
        run("git", "-C", original, *command.split())
    run("git", "clone", "--config=core.autocrlf=true", original, clone)
    assert not [line for line in run("git", "-C", clone, "ls-files", "--eol").splitlines() if "w/crlf" in line]
    run(clone / "Tutorials/labs/labs")


def test_setup_restores_the_executable_bits_that_unzipping_may_drop(tmp_path):
    directories = ".github", "Tests", "Tutorials", "Visualizer"
    # `copyfile` doesn't copy permissions, so no file in the copy starts out executable.
    for name in directories:
        shutil.copytree(
            f"{CHECKOUT}/{name}",
            tmp_path / name,
            copy_function=shutil.copyfile,
            ignore=shutil.ignore_patterns(".build"),
        )
    shutil.copy(f"{CHECKOUT}/Package.swift", tmp_path)
    run("bash", tmp_path / "Tutorials/scripts/install.sh")
    unexecutable = [
        file.relative_to(tmp_path)
        for name in directories
        for file in (tmp_path / name).rglob("*")
        if not os.access(file, os.X_OK)
    ]
    assert [file for file in unexecutable if os.access(CHECKOUT / file, os.X_OK)] == []


@pytest.mark.namespaces
def test_a_cluster_test_passes_with_a_containers_small_dev_shm():
    run(
        *UNSHARE,
        "sh",
        "-ec",
        'ip link set lo up; mount -t tmpfs -o size=64m shm /dev/shm; exec "$@"',
        "-",
        *PYTEST,
        "Tests/Processes/Cluster/test_peer_tls.py",
        "-m",
        "essential",
        ETCD_TEST_DIR="",
    )


@pytest.mark.parametrize("ci, status, outcome", [("", 0, "SKIPPED"), ("true", 1, "ERROR")])
def test_a_missing_prerequisite_is_a_skip_for_users_and_a_failure_in_ci(ci, status, outcome, tmp_path):
    printed = run(
        *PYTEST,
        "Tests/Processes/API/test_differential.py",
        "-m",
        "debug_build",
        status=status,
        CI=ci,
        ETCD_DEBIAN=str(tmp_path),
    )
    assert re.search(f"{outcome} .*needs etcd", printed), printed


@pytest.mark.compilers
def test_warnings_do_not_fail_a_users_build(tmp_path):
    """ArchitectureTests checks that they do fail the build in CI."""
    targets = json.loads(run("swift", "package", "--scratch-path", tmp_path, "dump-package", CI=""))["targets"]
    assert targets and not [target["name"] for target in targets if "treatAllWarnings" in str(target["settings"])]


def test_the_server_uses_the_systems_shared_libraries():
    assert {"libuv", "libssl", "libnghttp2", "libyaml"} <= set(re.findall(r"lib\w+", run("ldd", program("etcd"))))


def test_the_playground_prints_a_command_that_can_be_pasted_from_any_path(tmp_path):
    binaries = tmp_path / "Ann's $files"
    home = {"PLAYGROUND_DIR": str(tmp_path / "my clusters")}
    binaries.symlink_to(BUILT)
    at_end(run, binaries / "playground", "clean", "--tag", "spaces", **home)
    printed = run(binaries / "playground", "start", "--tls", "--tag", "spaces", **home)
    command = re.search(r".*--endpoints=.*", printed)[0]
    assert shlex.split(command)[0] == str(binaries / "etcdctl")
    run("bash", "-c", f"{command} --command-timeout=60s")


def test_a_lab_works_in_any_path(tmp_path):
    labs = f"{CHECKOUT}/Tutorials/labs/labs"
    directory = tmp_path / "Ann's $labs/mvcc-and-watch"
    directory.parent.mkdir()
    at_end(run, labs, "stop", directory)
    run("env", "-C", directory.parent, labs, "start", directory.name)
    run("bash", "-ec", 'cd "$0"; source ./env; etcdctl put a 1 --command-timeout=60s; labs hint', directory)


def test_setup_names_the_packages_if_protoc_is_missing_and_there_is_no_apt(tmp_path):
    # Build a PATH that has everything in /usr/bin except those two.
    for file in Path("/usr/bin").iterdir():
        if file.name not in ("protoc", "apt-get"):
            (tmp_path / file.name).symlink_to(file)
    assert "dnf install protobuf-compiler" in run(
        "bash", "Tests/install.sh", status=1, PATH=f"{tmp_path}:{swift_toolchain()}/bin"
    )


@pytest.mark.parametrize(
    "old, new, is_same", [("10.0", "10.5", True), ("10.0", "15.0", False), ("n1", "n2", False), ("#111", "#112", False)]
)
def test_a_diagram_is_stale_unless_only_font_metrics_differ(old, new, is_same):
    svg = '<text x="10.0" y="-4" fill="#111">n1</text>'
    assert same_diagram(svg, svg.replace(old, new)) == is_same
