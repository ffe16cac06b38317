"""test_conftest.py: runs misbehaving tests in a nested pytest, to check that conftest.py doesn't hide failures."""

import os
import re
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from harness.members import PATIENCE
from harness.servers import CHECKOUT, work_directory
from harness.workflows import WORKFLOWS


def nested_pytest(source):
    """Runs these tests in the work directory, with our conftest.py and its settings."""
    directory = Path(work_directory())
    for path in ("Processes/conftest.py", "pyproject.toml", "Processes/harness"):
        (directory / Path(path).name).symlink_to(Path(CHECKOUT, "Tests", path))
    (directory / "test_example.py").write_text(textwrap.dedent(source))
    return subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "test_example.py"],
        cwd=directory,
        capture_output=True,
        text=True,
        timeout=5 * PATIENCE,
    )


def test_a_leftover_process_is_an_error_and_is_killed():
    done = nested_pytest("""
        import os

        def test_leaves_a_process_without_a_parent():
            os.system("setsid sleep 600 >/dev/null 2>&1 & echo $! >pid")
    """)
    assert done.returncode == 1 and "1 passed, 1 error" in done.stdout and "sleep 600" in done.stdout, done.stdout
    # A process that has ended has no command line, even before its parent has waited for it.
    pid = Path(work_directory(), "pid").read_text().strip()
    assert not subprocess.run(["cat", f"/proc/{pid}/cmdline"], capture_output=True).stdout


def test_a_process_is_found_while_it_calls_exec():
    done = nested_pytest("""
        import subprocess

        from conftest import leftovers

        def test_looks_often():
            again = 'exec sh -c "$0" "$0"'
            with subprocess.Popen(["sh", "-c", again, again]) as process:
                found = sum(process.pid in leftovers() for _ in range(100))
                process.kill()
            assert found == 100
    """)
    assert done.returncode == 0 and "1 passed" in done.stdout, done.stdout


@pytest.mark.namespaces
def test_own_network_is_another_network_and_reports_a_failure_inside_it():
    outside = os.readlink("/proc/self/ns/net")
    done = nested_pytest(f"""
        import os
        import socket

        import pytest

        pytestmark = pytest.mark.own_network

        def test_has_another_network_with_a_loopback_interface():
            assert os.readlink("/proc/self/ns/net") != "{outside}"
            with socket.create_server(("127.0.0.1", 80)):
                socket.create_connection(("127.0.0.1", 80)).close()

        def test_fails():
            raise ValueError(6 * 7)
    """)
    assert done.returncode == 1 and "1 failed, 1 passed" in done.stdout and "ValueError: 42" in done.stdout, done.stdout


def test_a_server_is_killed_after_its_test_and_its_directory_is_removed(monkeypatch):
    monkeypatch.delenv("ETCD_TEST_KEEP", raising=False)
    done = nested_pytest("""
        import os

        seen = []

        def test_starts_a_server(server):
            seen.extend([server.process, server.directory])

        def test_runs_afterwards():
            process, directory = seen
            assert process.poll() == -9 and not os.path.exists(directory)
    """)
    assert done.returncode == 0 and "2 passed" in done.stdout, done.stdout


@pytest.mark.parametrize(
    "version", ["3.7", pytest.param("3.7", marks=pytest.mark.etcd_tools), pytest.param("3.5", marks=pytest.mark.etcd)]
)
def test_only_an_older_etcd_lowers_the_version_of_our_servers(cluster, version):
    assert cluster.leader().ask("Status").version.startswith(os.environ.get("ETCD_TEST_VERSION", version))


def test_the_parts_of_the_prerelease_check_cover_every_directory():
    # run.sh lists the parts in a Bash associative array, with one [name]='paths' per line.
    parts = dict(re.findall(r"(?m)^ +\[(\w+)\]='(.*)'$", Path(CHECKOUT, "Tests/run.sh").read_text()))
    top = Path(CHECKOUT, "Tests/Processes")
    covered = {path.partition("/")[0] for path in " ".join(parts.values()).split()}
    assert covered == {file.relative_to(top).parts[0] for file in top.rglob("test_*.py")}
    assert {*WORKFLOWS["tests"]["jobs"]["prerelease"]["strategy"]["matrix"]["part"], "release"} == set(parts)
