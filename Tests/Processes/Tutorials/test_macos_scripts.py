"""test_macos_scripts.py: runs the scripts' macOS branches on Linux.

Small scripts stand in for `uname`, `sw_vers`, `brew` and `swift`, and `lsof` and `ps` are Linux's. So these tests check
our own logic, but can't show that a Mac behaves the way we expect.
"""

import os
import shutil
import subprocess
import sys

import pytest
from tutorials import TUTORIALS, output, run

from harness.prerequisites import require
from harness.servers import BUILT

#: Makes a script believe that it's in macOS's own bash.
IN_OLD_BASH = "bash", "-c", 'BASH_VERSION=3.2.57; source "$0" "$@"'
BREW = """[ "$1" = --prefix ] && exec echo "$MAC"
shift
for package; do mkdir -p "$MAC/opt/$package/bin"; done
ln -sf /bin/bash "$MAC/opt/bash/bin"
"""
#: A script with a child process, a bystander that `stop --all` must spare, and a server.
PAGE = """```sh run
source Tutorials/scripts/begin.sh
echo 'trap "sleep 0.5; touch ended; exit" TERM; sleep 600 & echo started; wait' > client
bash client &> client.log &
repeat_until started cat client.log
[[ $(pid client.log) == $! ]] && stop client.log && ls ended
sleep 600 &> bystander.log &
echo 'echo started; while :; do sleep 1 > /dev/null; done' > loop
(bash loop &> loop.log &)
repeat_until started cat loop.log
etcd &> etcd.log &
ready etcd.log
stop --all
for log in bystander.log loop.log etcd.log; do pid $log > /dev/null && echo $log; done
```
```output
started
ended
started
bystander.log
```
"""


@pytest.fixture(autouse=True)
def stand_in(tmp_path, monkeypatch):
    """Imitates a Mac with no Homebrew packages. Returns a function that replaces a command with a shell script."""

    def replace(name, script):
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)

    require(shutil.which("lsof"), "lsof")
    replace("uname", "echo Darwin")
    replace("sw_vers", "echo 26.1")
    replace("brew", BREW)
    replace("swift", 'echo "Apple Swift version 6.3.1 with $PKG_CONFIG_PATH"; [ "$1" = --version ]')
    monkeypatch.setenv("MAC", str(tmp_path))
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    return replace


def test_the_quickstart_installs_the_packages_once_and_suggests_the_container_if_the_build_fails():
    status, printed = run(*IN_OLD_BASH, "Tutorials/quickstart.sh", ETCD_PROGRAMS="")
    assert status == 1 and printed.count("Installing packages: pkgconf") == 1, printed
    assert printed.count("opt/libxcrypt/lib/pkgconfig") == 1, printed
    assert "the build failed. To use a container" in printed


@pytest.mark.parametrize("script", ["Tutorials/quickstart.sh", "Tests/run.sh"])
def test_a_toolchain_that_the_dev_container_left_in_the_checkout_is_ignored(stand_in, tmp_path, script):
    # Build a minimal checkout around the real script. Its setup scripts have nothing to install.
    for directory in ".toolchain/usr/bin", "Tests", "Tutorials/scripts":
        (tmp_path / directory).mkdir(parents=True)
    for file in script, "Tutorials/scripts/macos.sh", "Tutorials/scripts/build.sh":
        shutil.copy(TUTORIALS.parent / file, tmp_path / file)
    for file in "Package.swift", "Tests/install.sh", "Tutorials/scripts/install.sh":
        (tmp_path / file).touch()
    stand_in(".toolchain/usr/bin/swift", "echo cannot execute binary file; exit 126")

    _, printed = run("bash", tmp_path / script, ETCD_PROGRAMS="")
    assert "Apple Swift" in printed, printed


@pytest.mark.parametrize(
    "command, script, reason",
    [
        ("sw_vers", "echo 15.6", "needs macOS 26"),
        ("swift", "echo Apple Swift version 6.2", "update Xcode"),
        ("brew", '[ "$1" = --prefix ]', "Homebrew couldn't install"),
        ("pkg-config", '[ "$2" != libuv ]', "still missing: libuv"),
    ],
)
def test_setup_says_what_is_missing_and_suggests_the_container(stand_in, command, script, reason):
    stand_in(command, script)
    status, printed = run("bash", "Tutorials/scripts/install.sh")
    assert status == 1 and reason in printed and "Reopen in Container" in printed, printed


def test_the_test_command_moves_to_homebrews_bash_and_refuses_the_linux_tiers(stand_in, tmp_path):
    (tmp_path / "opt/bash/bin").mkdir(parents=True)
    stand_in("opt/bash/bin/bash", 'echo "new bash: $*"; [ "$1" = Tests/run.sh ] && exec /bin/bash "$@"')
    status, printed = run(*IN_OLD_BASH, "Tests/run.sh", "debug")
    assert status == 2 and "new bash: Tests/run.sh debug" in printed and "need Linux" in printed, printed


def test_a_page_refuses_the_old_bash(tmp_path):
    status, printed = run("bash", "-c", "BASH_VERSION=3.2.57; source Tutorials/scripts/begin.sh", TMPDIR=str(tmp_path))
    assert status == 1 and "newer bash" in printed, printed


@pytest.mark.namespaces
def test_a_page_finds_and_stops_its_processes(tmp_path):
    """conftest.py checks that the runner kills the bystander in the end."""
    (tmp_path / "page.md").write_text(PAGE)
    output(TUTORIALS / "book/run", tmp_path / "page.md")


def test_a_lab_recognizes_its_processes(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(TUTORIALS / "labs")
    monkeypatch.setenv("ETCD_PROGRAMS", BUILT)  # Importing engine removes it, so have it restored afterward.
    from engine.system import runs_in

    monkeypatch.setattr(sys, "platform", "darwin")
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, cwd=tmp_path) as process:
        assert runs_in(str(tmp_path), process.pid)
        assert not runs_in(str(tmp_path.parent), process.pid)
    assert not runs_in(str(tmp_path), process.pid)
