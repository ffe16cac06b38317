"""conftest.py: pytest hooks for tests that start processes. Tests/README.md explains how to run them.

before each test    it's skipped if a prerequisite is missing, or fails in CI
after each test     the servers that it started are killed, and its work directory is removed
after a failure     the report has the last lines of their logs
after each file     a process that still runs is killed, and is an error
own_network         the test runs in a second pytest, in new namespaces
at the end          the summary counts the Swift tests, since pytest sees only one test per module
"""

import contextlib
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

pytest.register_assert_rewrite("harness")

from harness import servers  # noqa: E402
from harness.fixtures import *  # noqa: E402, F403
from harness.prerequisites import UNSHARE, require_marks  # noqa: E402


def pytest_configure():
    """Sets up the environment that every process started by a test inherits."""
    if servers.CHECKS_TIMING and (problem := servers.unoptimized_build_error()):
        raise pytest.UsageError(problem)
    os.environ.update(
        ETCD_PROGRAMS=servers.BUILT,
        LC_ALL="C.UTF-8",
        PYTHONPATH=str(Path(__file__).parent),
        FONTCONFIG_FILE=f"{servers.CHECKOUT}/Tutorials/book/fonts.conf",
        PATH=os.pathsep.join([os.path.dirname(sys.executable), os.environ["PATH"]]),
    )
    # Processes inherit this variable, so `leftovers` also finds those whose parent has ended.
    os.environ["STARTED_BY_PYTEST"] = str(os.getpid())


def pytest_report_header():
    return [f"binaries: {servers.BUILT}", f"work directories: {servers.SCRATCH}"]


def pytest_terminal_summary(terminalreporter):
    properties = [dict(report.user_properties) for report in terminalreporter.stats.get("passed", [])]
    modules = [module for module in properties if "swift_passed" in module]
    if modules:
        passed = sum(module["swift_passed"] for module in modules)
        skipped = sum(module["swift_skipped"] for module in modules)
        terminalreporter.write_sep("=", f"{passed:,} Swift tests passed, {skipped:,} skipped")


def pytest_collection_modifyitems(items):
    """Moves files with slow tests to the front, and redirects the tests marked `own_network`."""
    slow = {item.path for item in items if item.get_closest_marker("slow")}
    items.sort(key=lambda item: item.path not in slow)
    for item in items:
        if item.get_closest_marker("own_network") and "TEST_HAS_OWN_NETWORK" not in os.environ:
            move_to_own_network(item)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    require_marks({mark.name for mark in item.iter_markers()})


def version_for(test_or_file):
    """The cluster version for our servers: their default, unless the test also involves an older etcd."""
    return "3.5" if any(mark.name in ("etcd", "releases") for mark in test_or_file.iter_markers()) else ""


@pytest.fixture(autouse=True)
def scope_of_test(request):
    """Gives each test its own scope, and stores it on the test so that a failure report can find its servers."""
    with servers.scope(version_for(request.node)) as request.node.scope_of_servers:
        with pytest.MonkeyPatch.context() as patch:
            # `labs start` would otherwise write to the real home directory, and resume another test's lab.
            patch.setenv("LABS_DIR", os.path.join(servers.work_directory(), ".etcd-labs"))
            yield


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    """Adds the last log lines of the five most recent servers to a failure report."""
    report = yield
    if report.failed and hasattr(item, "scope_of_servers"):
        report.sections += [
            (f"log of {server.name}", server.tail(8))
            for server in item.scope_of_servers.servers[-5:]
            if os.path.exists(server.log)
        ]
    return report


@pytest.fixture(autouse=True, scope="module")
def scope_of_file(request):
    """Provides the scope for module fixtures, and fails if the file's tests leak a process."""
    with servers.scope(version_for(request.node)):
        yield
    # A process that has just received a signal may need a moment.
    deadline = time.monotonic() + 5
    while (leaked := leftovers()) and time.monotonic() < deadline:
        time.sleep(0.05)
    while survivors := leftovers():
        for pid in survivors:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
    assert not leaked, "these processes were still running, and have been killed"


def leftovers():
    """Maps the PID of each running process that the tests started to its command line."""
    commands = {}
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            command, environment = command_and_environment(process)
            if f"STARTED_BY_PYTEST={os.getpid()}".encode() in environment.split(b"\0"):
                commands[int(process.name)] = command.replace(b"\0", b" ").decode(errors="replace")
    return commands


def command_and_environment(process):
    """Reads a process's command line and environment from /proc.

    Both are briefly empty during an exec, so we retry, except for zombies and kernel threads, which have no executable.
    """
    for _ in range(100):
        command = (process / "cmdline").read_bytes()
        environment = (process / "environ").read_bytes()
        if environment or not (process / "exe").exists():
            break
        if not command:
            time.sleep(0.005)
    return command, environment


def move_to_own_network(item):
    """Replaces a test's body with a second pytest that runs it in new network and mount namespaces."""
    name = f"{item.path}::{item.nodeid.partition('::')[2]}"
    own_network = [*UNSHARE, "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    command = [*own_network, sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", name]

    def run():
        done = subprocess.run(
            command,
            env=os.environ | {"TEST_HAS_OWN_NETWORK": "1"},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        if done.returncode:
            pytest.fail(done.stdout, pytrace=False)

    # The second pytest sets up the fixtures.
    item.setup = lambda: None
    item.runtest = run
