"""conftest.py: runs each systemd recipe in every variant, with this server and with etcd, and on Debian's package.

CI only runs the hardest variant, with this server.
"""

import os
import shutil

import pytest
from machines import MEMBERS, VARIANTS, SystemdCluster, Variant

from harness.prerequisites import require
from harness.servers import PROGRAMS

CASES = [
    pytest.param(
        (server, VARIANTS[variant]),
        id=f"{server}-{variant}",
        # Multiplying a list by a Boolean includes the mark only if the condition holds.
        marks=[pytest.mark.prerelease] * ((server, variant) != ("ours", "custom"))
        + [pytest.mark.releases] * (server == "newest"),
    )
    for server in ("ours", "newest", "3.6", "3.7")
    if server in PROGRAMS
    for variant in VARIANTS
] + [
    pytest.param(
        ("real", Variant(package=True, dns=True)), id="debian", marks=[pytest.mark.prerelease, pytest.mark.etcd]
    )
]
#: These tests install a unit or a binary, which is the package manager's job on Debian.
NOT_FOR_PACKAGES = {"test_new_cluster_and_diagnostics", "test_upgrade"}


def pytest_generate_tests(metafunc):
    if "machines" in metafunc.fixturenames:
        cases = [case for case in CASES if case.id != "debian" or metafunc.function.__name__ not in NOT_FOR_PACKAGES]
        metafunc.parametrize("machines", cases, indirect=True)


@pytest.fixture
def machines(request):
    """Machines that have the binaries, but nothing else yet."""
    require(os.geteuid() == 0 and shutil.which("systemd-nspawn"), "root and systemd-nspawn")
    server, variant = request.param
    request.node.machines = SystemdCluster(variant, os.path.dirname(PROGRAMS[server]))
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
