"""test_v2_programs.py: third-party programs written for the v2 API work with our cluster.

    python-etcd    the library's own integration tests, which come with its package
    Patroni        keeps its leader key with a TTL and compare-and-swap
    vip-manager    watches that key, and moves an IP address to the machine of the primary server

The library's tests use fixed ports, and vip-manager changes network interfaces, so everything runs in a network
namespace.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from harness.clients import patroni
from harness.members import STEADY, Cluster, wait_for
from harness.servers import KILLED_WITH_SCRIPT, at_end, program, work_directory

pytestmark = [pytest.mark.prerelease, pytest.mark.programs, pytest.mark.own_network, pytest.mark.slow]

#: The virtual IP address that vip-manager moves.
ADDRESS = "10.9.9.9"


def test_python_etcd_passes_its_own_tests():
    """Skips the v2 auth tests, and the TLS tests, of which etcd 3.4.23 only passes three that expect a failure."""
    directory = work_directory()
    # The library starts whichever `etcd` is in PATH, so put a wrapper for ours there.
    etcd = Path(directory, "etcd")
    etcd.write_text(f'#!/bin/sh\nexec {" ".join(KILLED_WITH_SCRIPT)} {program("etcd")} --enable-v2 "$@" 2>/dev/null\n')
    etcd.chmod(0o755)
    printed = subprocess.check_output(
        KILLED_WITH_SCRIPT + [sys.executable, Path(__file__).with_name("python_etcd_suite.py")],
        cwd=directory,
        env=os.environ | {"PATH": f"{directory}:{os.environ['PATH']}", "TMPDIR": directory},
    )
    count, failed = json.loads(printed.splitlines()[-1])
    assert count > 0 and not failed


def test_patroni_and_vip_manager_follow_a_failover():
    """The primary server crashes together with etcd's leader.

    Patroni promotes the other one, and vip-manager moves the address there.
    """
    cluster = Cluster(["ours"] * 3, ["--enable-v2", *STEADY]).start()
    # The two ends of a veth pair stand in for the two machines' network interfaces.
    for command in (
        "link add first type veth peer name second",
        "address add 10.9.9.1/24 dev first",
        "address add 10.9.9.2/24 dev second",
        "link set first up",
        "link set second up",
    ):
        subprocess.run(["ip", *command.split()], check=True)
    endpoints = ",".join(f"http://{member.address}" for member in cluster.members)
    for name in ("first", "second"):
        command = [
            "vip-manager",
            f"--ip={ADDRESS}",
            "--netmask=24",
            f"--interface={name}",
            "--trigger-key=/service/demo/leader",
            f"--trigger-value={name}",
            f"--dcs-endpoints={endpoints}",
            "--interval=200",
        ]
        at_end(
            subprocess.Popen(KILLED_WITH_SCRIPT + command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).kill
        )

    def has_address(name):
        """Whether this interface, and no other, has the virtual address."""
        lines = subprocess.run(["ip", "-brief", "address"], capture_output=True, text=True).stdout.splitlines()
        return [line.partition("@")[0] for line in lines if ADDRESS in line] == [name]

    patroni.fail_over(
        cluster, "etcd", lambda name: wait_for(lambda: has_address(name), f"the address at the {name} server")
    )
