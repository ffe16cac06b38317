"""test_newer_etcd.py: clusters of this server with etcd 3.6 and 3.7, under load. Not part of the test command, because no package has them.

    ETCD_RELEASES=FOLDER python3 test_newer_etcd.py [TEST...]       FOLDER/3.6 and FOLDER/3.7 have etcd, etcdctl and etcdutl

Each test ends with the checks of lib/consistency.py: equal hashes, no lost write, linearizable reads, complete watches. The random
test of mixed clusters also runs with these programs:

    ETCD_TEST_VERSION=3.7 ETCD_NEWEST=FOLDER/3.7/etcd python3 test_mixed_agreement.py
"""
import itertools
import os
import subprocess
import sys

from harness import results
from harness.api import pb
from harness.load import SOME, Load
from harness.members import wait_for
from harness.servers import PROGRAMS, RELEASES, work_directory
from harness.versions import downgrade, has_logged, replace, set_up, wait_for_version


def join(cluster, load, kind, leader):
    """Adds a member with an empty directory while `leader` leads, and removes it again."""
    cluster.move_leader(leader)
    member = cluster.add(kind, learner=True, version=None)
    cluster.promote(member)
    load.wait_for_replies(SOME)
    cluster.remove(member)
    return member


def rolling(version):
    with set_up([version] * 3) as cluster:
        wait_for_version(cluster, version)
        load = Load(cluster).start()
        for program in ("ours", version):
            for member in cluster.members:
                replace(cluster, load, program, [member])
                cluster.move_leader(member)
                load.wait_for_replies(SOME)
                wait_for_version(cluster, version)
        return load.finish()


def joining(version):
    with set_up([f"ours@{version}", version, f"ours@{version}"]) as cluster:
        wait_for_version(cluster, version)
        load = Load(cluster).start()
        ours, etcd, _ = cluster.members
        join(cluster, load, version, ours)
        join(cluster, load, "ours", etcd)
        cluster.flags += ["--snapshot-count=20", "--snapshot-catchup-entries=10"]
        replace(cluster, load, f"ours@{version}", [ours])
        replace(cluster, load, version, [etcd])
        load.write_many(500)
        for kind, leader in ((version, ours), ("ours", etcd)):
            assert has_logged(join(cluster, load, kind, leader), "database snapshot"), f"{kind} has not received a snapshot"
        return load.finish()


def round_trip(is_ours, leader):
    """From 3.5 to 3.7 and back, with a cancelled downgrade. After each step, the other program takes over one directory."""
    def program(number, version, is_swapped=False):
        return f"ours@{version}" if is_ours[number] != is_swapped else {"3.5": "newest"}.get(version, version)

    with set_up([program(number, "3.5") for number in range(3)]) as cluster:
        wait_for_version(cluster, "3.5")
        load, members = Load(cluster).start(), cluster.members
        for before, version in (("3.5", "3.6"), ("3.6", "3.7"), ("3.7", "3.6"), ("3.6", "3.5")):
            if version < before:
                cluster.move_leader(members[leader])
                downgrade(cluster, version)
                cluster.ask("Downgrade", pb.DowngradeRequest(action=pb.DowngradeRequest.CANCEL))
                wait_for_version(cluster, before)
                downgrade(cluster, version)
            # The last member to be replaced completes the step.
            for number in sorted(range(3), key=lambda number: number != leader):
                replace(cluster, load, program(number, version), [members[number]])
                cluster.move_leader(members[leader])
            wait_for_version(cluster, version)
            if version == "3.6":
                # etcd 3.7 panics at the entries of 3.5, and etcd 3.6 drops them only with its next snapshot.
                for number in range(3):
                    if not is_ours[number]:
                        replace(cluster, load, "ours", [members[number]])
                        wait_for_version(cluster, version)
                        replace(cluster, load, version, [members[number]])
            if is_ours[leader]:
                join(cluster, load, program(leader, version, True), members[leader])
                replace(cluster, load, program(leader, version, True), [members[leader]])
                replace(cluster, load, program(leader, version), [members[leader]])
        return load.finish()


def snapshots():
    """A snapshot of either server, restored by either tool, starts with the other server, at its version and with its hash."""
    for version, saver, tool in itertools.product(("3.6", "3.7"), ("ours", "etcd"), ("ours", "etcd")):
        first, second = (f"ours@{version}", version) if saver == "ours" else (version, "ours")
        path = os.path.join(work_directory(), f"{version}-{saver}-{tool}.db")
        with set_up([first]) as cluster:
            wait_for_version(cluster, version)
            cluster.ask("Put", pb.PutRequest(key=b"a", value=path.encode()))
            before = cluster.ask("HashKV").hash
            subprocess.run([PROGRAMS[version] + "ctl", f"--endpoints={cluster.members[0].address}", "snapshot", "save", path],
                           env={}, check=True, capture_output=True)
        with set_up([second], starts=False) as cluster:
            member = cluster.members[0]
            subprocess.run([PROGRAMS["ours" if tool == "ours" else version] + "utl", "snapshot", "restore", path, f"--data-dir={member.directory}",
                            f"--name={member.name}", member.initial[0], f"--initial-advertise-peer-urls={member.peer_url}"],
                           env={}, check=True, capture_output=True)
            wait_for_version(cluster.start(), version)
            assert cluster.ask("HashKV").hash == before, f"{path} has another hash"


def too_new():
    """etcd 3.7 joins a cluster of 3.5, gets no entries, and works after it was replaced by 3.6."""
    with set_up(["ours@3.5"]) as cluster:
        member = cluster.add("3.7", learner=True)
        wait_for(lambda: has_logged(cluster.members[0], "its version of etcd would panic"), "the refusal")
        assert member.is_running, f"etcd has ended:\n{member.tail()}"
        member.become("3.6")
        cluster.promote(member)


def too_new_founder():
    """The same for one of the first members."""
    with set_up(["ours@3.5", "ours@3.5", "3.7"], starts=False) as cluster:
        for member in [member.spawn() for member in cluster.members][:2]:
            member.wait_until_ready()
        wait_for(lambda: any(has_logged(member, "its version of etcd would panic") for member in cluster.members), "the refusal")
        assert cluster.members[2].is_running, f"etcd has ended:\n{cluster.members[2].tail()}"
        cluster.members[2].become("3.6").wait_until_ready()


def rolling_3_6():
    return rolling("3.6")


def rolling_3_7():
    return rolling("3.7")


def joining_3_6():
    return joining("3.6")


def joining_3_7():
    return joining("3.7")


def ours_leads():
    return round_trip([True, False, True], leader=0)


def etcd_leads():
    return round_trip([True, False, False], leader=1)


if __name__ == "__main__":
    if not RELEASES:
        sys.exit("Set ETCD_RELEASES to a folder with the folders 3.6 and 3.7, each with the programs of that version.")
    results.run_all([rolling_3_6, rolling_3_7, joining_3_6, joining_3_7, ours_leads, etcd_leads, snapshots, too_new, too_new_founder])
    results.finish()
