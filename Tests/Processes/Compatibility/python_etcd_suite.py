"""python_etcd_suite.py: runs the tests that come with python-etcd against the `etcd` in PATH, for test_v2_programs.py.

It runs as a separate process, because those tests fork and need patches to Python's standard library. Its last line of
output is JSON: the number of tests, and the names of those that failed.
"""

import http.client
import json
import multiprocessing.queues
import sys
import types
import unittest
import urllib.request

from harness.idle import wait_idle
from harness.members import PATIENCE, wait_for


def serves(port):
    """Whether the member on this port can serve a quorum read."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/v2/keys?quorum=true", timeout=2):
            return True
    except (OSError, http.client.HTTPException):
        return False


def wait_for_servers(helpers):
    """The tests sleep for two seconds after each start and each kill. This makes them wait for what they need."""
    helpers.time = types.SimpleNamespace(sleep=lambda seconds: None)
    start = helpers.EtcdProcessHelper.run
    kill = helpers.EtcdProcessHelper.kill_one

    def run_and_wait(helper, number=1, proc_args=()):
        start(helper, number, list(proc_args))
        for slot in helper.processes:
            wait_for(lambda: serves(helper.port_range_start + slot), f"member {slot}")

    def kill_and_wait(helper, slot):
        # Each entry holds a member's data directory and its process.
        process = helper.processes[slot][1]
        process.kill()
        process.wait()
        kill(helper, slot)

    helpers.EtcdProcessHelper.run = run_and_wait
    helpers.EtcdProcessHelper.kill_one = kill_and_wait


def wait_for_watchers(test_simple):
    """Relaxes the watch tests, which sleep while a new process starts watching and then wait only a few seconds."""

    def sleep(seconds):
        """Waits until the servers and the watching processes have been idle for this long."""
        servers = [process for _, process in test_simple.TestWatch.processHelper.processes.values()]
        wait_idle(seconds, *(process.pid for process in multiprocessing.active_children() + servers))

    test_simple.time = types.SimpleNamespace(sleep=sleep)
    get = multiprocessing.queues.Queue.get
    join = multiprocessing.Process.join
    multiprocessing.queues.Queue.get = lambda queue, timeout=None: get(queue, timeout=PATIENCE)
    multiprocessing.Process.join = lambda process, timeout=None: join(process, PATIENCE)


if __name__ == "__main__":
    # The tests import two packages that only those for TLS need.
    for name, content in (("nose", {}), ("nose.tools", {"nottest": lambda test: test}), ("OpenSSL", {"crypto": None})):
        sys.modules[name] = types.SimpleNamespace(**content)
    from etcd.tests.integration import helpers, test_simple

    wait_for_servers(helpers)
    wait_for_watchers(test_simple)
    result = unittest.TextTestRunner(warnings="ignore").run(unittest.defaultTestLoader.loadTestsFromModule(test_simple))
    print(json.dumps([result.testsRun, [test.id() for test, _ in result.failures + result.errors]]))
