"""test_v2_programs.py: programs that were written for the old API, version 2, work with a cluster of ours.

    python-etcd    the library's own integration tests, which come with its package
    Patroni        keeps its leader key with a TTL and compare-and-swap
    vip-manager    watches that key, and moves an IP address to the machine of the primary server

    python3 test_v2_programs.py library         only this test
    ETCD_OURS=/usr/bin/etcd python3 ...    the same with etcd 3.4

The library's tests use fixed ports, and vip-manager changes network interfaces, so everything runs in a network namespace.
"""
import multiprocessing.queues
import os
import subprocess
import sys
import types
import unittest

import third_party_programs
from harness import results
from harness.idle import wait_idle
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import KILLED_WITH_SCRIPT, PROGRAMS, work_directory
from v2_api import same

#: The tests of python-etcd 0.4.5 that etcd 3.4.23 fails, too. Of those for TLS, it passes only three that expect a connection to fail, so
#: they do not run here.
FAILING = {"EtcdUserTest.test_names", "EtcdUserTest.test_read", "EtcdUserTest.test_write_and_delete", "EtcdRoleTest.test_names"}
ADDRESS = "10.9.9.9"


def library_tests():
    """Runs in a process of its own, because the tests fork."""
    # The tests import two packages that only those for TLS need.
    for name, content in (("nose", {}), ("nose.tools", {"nottest": lambda test: test}), ("OpenSSL", {"crypto": None})):
        sys.modules[name] = types.SimpleNamespace(**content)
    from etcd.tests import test_auth
    from etcd.tests.integration import helpers, test_simple
    program = os.path.join(work_directory(), "etcd")
    with open(program, "w") as file:
        file.write(f'#!/bin/sh\nexec {" ".join(KILLED_WITH_SCRIPT)} {PROGRAMS["ours"]} --enable-v2 "$@" 2>/dev/null\n')
    os.chmod(program, 0o755)
    os.environ["PATH"] = work_directory() + ":" + os.environ["PATH"]
    # They sleep for two seconds after each start and each kill. Here they wait for what they need.
    helpers.time = types.SimpleNamespace(sleep=lambda seconds: None)
    start, kill = helpers.EtcdProcessHelper.run, helpers.EtcdProcessHelper.kill_one

    def wait_until_healthy(helper):
        for slot in helper.processes:
            url = f"http://127.0.0.1:{helper.port_range_start + slot}/v2/keys?quorum=true"
            wait_for(lambda: subprocess.run(["curl", "-sf", "-m", "2", "-o", "/dev/null", url]).returncode == 0, url)

    def run_and_wait(helper, number=1, proc_args=()):
        start(helper, number, list(proc_args))
        wait_until_healthy(helper)

    def kill_and_wait(helper, slot):
        process = helper.processes[slot][1]
        process.kill()
        process.wait()
        kill(helper, slot)
    helpers.EtcdProcessHelper.run, helpers.EtcdProcessHelper.kill_one = run_and_wait, kill_and_wait
    # The tests of watches sleep until a new process has begun to watch, and give it only a few seconds for its result.
    def wait_for_watchers(seconds):
        servers = [process for _, process in test_simple.TestWatch.processHelper.processes.values()]
        wait_idle(seconds, *(process.pid for process in multiprocessing.active_children() + servers))
    test_simple.time = types.SimpleNamespace(sleep=wait_for_watchers)
    get, join = multiprocessing.queues.Queue.get, multiprocessing.Process.join
    multiprocessing.queues.Queue.get = lambda queue, timeout=None: get(queue, timeout=PATIENCE)
    multiprocessing.Process.join = lambda process, timeout=None: join(process, PATIENCE)
    load = unittest.defaultTestLoader.loadTestsFromModule
    # A test of auth that fails does not delete its users, so each one gets a new server.
    suites = [load(test_simple)] + [unittest.TestSuite([test]) for tests in load(test_auth) for test in tests]
    outcomes = [unittest.TextTestRunner(warnings="ignore").run(suite) for suite in suites]
    failed = {".".join(test.id().split(".")[-2:]) for result in outcomes for test, _ in result.failures + result.errors}
    count = sum(result.testsRun for result in outcomes)
    print(f"{count - len(failed)} of {count} tests of python-etcd pass")
    same(failed, FAILING)
    assert count > len(failed)


def library():
    done = subprocess.run(KILLED_WITH_SCRIPT + [sys.executable, "-c", "import v2_programs; v2_programs.library_tests()"],
                          cwd=os.path.dirname(os.path.abspath(__file__)), capture_output=True, text=True)
    assert done.returncode == 0, done.stderr[-6000:]
    return done.stdout.strip()


def failover():
    """The primary server crashes together with etcd's leader. Patroni promotes the other one, and vip-manager moves the address there."""
    cluster = Cluster(["ours"] * 3, ["--enable-v2", *STEADY]).start()
    # Each of the two machines is one end of a virtual cable.
    for command in ("link add first type veth peer name second", "address add 10.9.9.1/24 dev first", "address add 10.9.9.2/24 dev second",
                    "link set first up", "link set second up"):
        subprocess.run(["ip", *command.split()], check=True)
    endpoints = ",".join(f"http://{member.address}" for member in cluster.members)
    managers = [subprocess.Popen(
        KILLED_WITH_SCRIPT + ["vip-manager", f"--ip={ADDRESS}", "--netmask=24", f"--interface={name}", "--trigger-key=/service/demo/leader",
                              f"--trigger-value={name}", f"--dcs-endpoints={endpoints}", "--interval=200"],
        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for name in ("first", "second")]

    def has_address(name):
        lines = subprocess.run(["ip", "-brief", "address"], capture_output=True, text=True).stdout.splitlines()
        return [line.partition("@")[0] for line in lines if ADDRESS in line] == [name]
    try:
        third_party_programs.patroni(cluster, "etcd", lambda name: wait_for(lambda: has_address(name), f"the address at the {name} server"))
    finally:
        for manager in managers:
            manager.kill()


if __name__ == "__main__":
    if not os.environ.get("ETCD_TEST_HAS_NETWORK"):
        os.environ["ETCD_TEST_HAS_NETWORK"] = "1"
        os.execvp("unshare", ["unshare", "--net", sys.executable, *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    results.run_all([failover, library], at_once=3)
    results.finish()
