"""fixtures.py: the servers and programs that most tests need.

A test that needs other flags creates a Server or a Cluster itself.
"""

import subprocess
from pathlib import Path

import pytest

from harness.faults.preloading import shared_library
from harness.members import PATIENCE, STEADY, Cluster
from harness.servers import IS_LONG, Server, program, work_directory


@pytest.fixture
def server():
    """Our server as a cluster of one, ready to serve."""
    return Server("ours").start()


@pytest.fixture
def cluster():
    """Three of our members, which keep their leader on a busy machine."""
    return Cluster(["ours"] * 3, STEADY).start()


@pytest.fixture
def run():
    """Runs one of our binaries in the work directory: `run("etcdutl", "version")`. `stdout` includes stderr."""

    def run(name, *words, **options):
        return subprocess.run(
            [program(name), *words],
            cwd=work_directory(),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=PATIENCE,
            **options,
        )

    return run


@pytest.fixture
def like_macos(monkeypatch):
    """The test's processes get 512 KiB thread stacks and a soft limit of 256 files, and avoid Linux's extensions."""
    source = Path(__file__).parent / "faults/like_macos.c"
    monkeypatch.setenv("LD_PRELOAD", shared_library(source.read_text(), "macos"))
    monkeypatch.setenv("PORTABLE_SYSTEM_CALLS", "1")


@pytest.fixture(params=range(10) if IS_LONG else None)
def repeated_at_night():
    """Runs a test ten times with ETCD_TEST_LONG=1, because the timing of its faults varies from run to run."""
