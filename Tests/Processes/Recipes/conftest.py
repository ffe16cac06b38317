"""conftest.py: runs each systemd recipe in every variant, with this server and with etcd.

CI only runs the hardest variant, with this server.
"""

import os
import shutil

import pytest
from machines import MEMBERS, VARIANTS, SystemdCluster

from harness.prerequisites import require
from harness.servers import PROGRAMS

CASES = [
    pytest.param(
        (server, variant),
        id=f"{server}-{variant}",
        # Multiplying a list by a Boolean includes the mark only if the condition holds.
        marks=[pytest.mark.prerelease] * ((server, variant) != ("ours", "custom"))
        + [pytest.mark.releases] * (server == "newest"),
    )
    for server in ("ours", "newest", "3.6", "3.7")
    if server in PROGRAMS
    for variant in VARIANTS
]


@pytest.fixture(params=CASES)
def machines(request):
    """Machines that have the binaries, but nothing else yet."""
    require(os.geteuid() == 0 and shutil.which("systemd-nspawn"), "root and systemd-nspawn")
    server, variant = request.param
    request.node.machines = SystemdCluster(VARIANTS[variant], os.path.dirname(PROGRAMS[server]))
    return request.node.machines


@pytest.fixture
def cluster(machines):
    return machines.install()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    """Adds each member's systemd journal to the report of a failed test."""
    report = yield
    if report.failed and hasattr(item, "machines"):
        report.sections += [(f"journal of {role}", item.machines.journal(role)) for role in MEMBERS.split(",")]
    return report
