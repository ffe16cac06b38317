"""test_cluster.py: clusters of real processes whose members crash, are separated, and are replaced while clients use them.

    python3 test_cluster.py                                    all scenarios, for our server
    python3 test_cluster.py pauses quorum                      only these
    python3 test_cluster.py --members real,old,real pauses     the programs of the members (see servers.py)
    python3 test_cluster.py --guest old one_guest              the program that joins members of etcd 3.5 (test_mixed_members.py)
    python3 test_cluster.py --list                             the names and what they do
    ETCD_TEST_LONG=1                                      runs each scenario ten times
    ETCD_BENCH=1 python3 test_cluster.py failover              kills 20 leaders, and compares the median with etcd's

Each scenario starts its own cluster. After it, consistency.py checks that no acknowledged write was lost, that all
members have the same data, that each watcher received all events, and that the clients cannot tell the cluster from a
single server. Faults among members of this server alone are mostly left to the simulator (Tests/WholeServer), which tries
thousands of them in the same time.

The scenarios are in scenarios/. They use the processes of lib/members.py, the network of lib/network.py, and the
clients of lib/load.py.
"""
import argparse
import os
import statistics
import subprocess
import sys
import time

from harness import linearizable, results
from harness.members import PATIENCE
from harness.servers import KILLED_WITH_SCRIPT, work_directory
from scenarios import (crashes_and_partitions, damaged_database, election_time, leases_and_locks, mixed_members, peer_tls, planted_errors,
                       reconfiguration, robustness)

#: How many scenarios run at the same time. They mostly wait for elections and timeouts.
AT_ONCE = 3
REPETITIONS = 10 if os.environ.get("ETCD_TEST_LONG") else 1
#: Only stops a scenario that hangs. The longest one takes a minute.
TIME_LIMIT = 10 * PATIENCE * REPETITIONS


def failover(options):
    """Three leaders of a cluster are killed. How long can clients not write, compared with etcd?"""
    medians = {}
    for kind in dict.fromkeys([options.members[0], "real"]):
        times = election_time.measure(kind)
        medians[kind] = statistics.median(times)
        print(f"      {kind}: {len(times)} leaders killed; the first put succeeded after {min(times):.2f} to {max(times):.2f} s, "
              f"median {medians[kind]:.2f} s")
    ratio = medians[options.members[0]] / medians["real"]
    if election_time.HIGHEST_RATIO and ratio > election_time.HIGHEST_RATIO:
        raise AssertionError(f"the median is {ratio:.2f} times that of etcd, and the limit is {election_time.HIGHEST_RATIO}")
    return f"{ratio:.2f} times the median of etcd"


#: The slowest ones first, so that they do not run alone at the end.
SCENARIOS = {function.__name__: function for function in (
    mixed_members.takeover, mixed_members.upgrade, mixed_members.one_guest, mixed_members.two_guests, mixed_members.joining,
    robustness.kubernetes_high_traffic, robustness.etcd_high_traffic, robustness.etcd_delete_leases,
    robustness.kubernetes_low_traffic, robustness.downgrade_upgrade, robustness.downgrade,
    mixed_members.joining_older, mixed_members.mixed_leases, mixed_members.mixed_locks, mixed_members.mixed_users,
    mixed_members.mixed_workload, planted_errors.damaged_value, reconfiguration.restore, reconfiguration.unaware_member,
    reconfiguration.empty_disk, reconfiguration.late_member, reconfiguration.newer_database, reconfiguration.forgotten_flag,
    crashes_and_partitions.quorum, crashes_and_partitions.partitions, crashes_and_partitions.distant, reconfiguration.learner,
    failover, crashes_and_partitions.pauses, crashes_and_partitions.early_clients, crashes_and_partitions.clocks,
    crashes_and_partitions.lonely_stop, leases_and_locks.leases, leases_and_locks.locks, leases_and_locks.abandoned_locks,
    leases_and_locks.elections, peer_tls.tls, peer_tls.own_certificates, peer_tls.addresses, peer_tls.nameless,
    damaged_database.damaged_member, damaged_database.damaged_guest, damaged_database.damaged_host, planted_errors.stale_reads,
    planted_errors.forgotten_writes, planted_errors.shared_locks, planted_errors.wrong_replies)}


class Options:
    """The programs of the members."""

    def __init__(self, arguments):
        self.members = arguments.members.split(",")
        self.host, self.guest = arguments.host, arguments.guest

    def kinds(self, count):
        """The kinds of a cluster with this many members."""
        return (self.members * count)[:count]


def run_processes(names):
    """Runs each scenario in a process of its own, several at a time."""
    waiting, running = list(names), {}
    settings = [argument for argument in sys.argv[1:] if argument not in names]
    environment = {**os.environ, "ETCD_INTEROP_DIR": work_directory()}
    while waiting or running:
        while waiting and len(running) < AT_ONCE:
            name = waiting.pop(0)
            running[name] = time.monotonic(), subprocess.Popen(
                KILLED_WITH_SCRIPT + [sys.executable, os.path.abspath(__file__), *settings, name], stdin=subprocess.DEVNULL,
                stdout=open(os.path.join(work_directory(), name + ".txt"), "wb"), stderr=subprocess.STDOUT, env=environment)
        time.sleep(0.1)
        for name, (begin, process) in list(running.items()):
            if process.poll() is None and time.monotonic() < begin + TIME_LIMIT:
                continue
            if process.poll() is None:
                process.kill()
                print(f"WRONG {name}: it did not end within {TIME_LIMIT} s")
            del running[name]
            with open(os.path.join(work_directory(), name + ".txt")) as output:
                lines = output.read().splitlines()
            print("\n".join(lines[:-1] if lines and lines[-1].endswith(" failed") else lines), flush=True)
            results.add(process.wait() == 0, process.wait() != 0)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("names", nargs="*", metavar="NAME",)
    parser.add_argument("--members", default="ours,ours,ours")
    parser.add_argument("--host", default="real")
    parser.add_argument("--guest", default="ours")
    parser.add_argument("--list", action="store_true")
    arguments = parser.parse_args()
    if unknown := set(arguments.names) - set(SCENARIOS):
        parser.error(f"there is no scenario {', '.join(unknown)}; --list shows all")
    if arguments.list:
        for name, function in SCENARIOS.items():
            print(f"{name:23} {function.__doc__}")
        return
    if wrong := linearizable.check_drawings():
        results.check(False, f"the checker misjudges these histories: {wrong}")
        results.finish()
    names = arguments.names or list(SCENARIOS)
    if len(names) > 1:
        run_processes(names)
    else:
        for _ in range(REPETITIONS):
            if not results.run(SCENARIOS[names[0]], Options(arguments)):
                break
    results.finish()


if __name__ == "__main__":
    main()
