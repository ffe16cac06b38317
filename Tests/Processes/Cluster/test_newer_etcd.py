"""test_newer_etcd.py: mixed clusters of our server and etcd 3.6 or 3.7, under load.

Debian doesn't package these releases, so you have to download them and run the tests by hand. DIR/3.6 and DIR/3.7 must
each contain etcd, etcdctl and etcdutl:

    ETCD_RELEASES=DIR pytest Tests/Processes/Cluster/test_newer_etcd.py

The tests with clients end with the checks of consistency.py: equal hashes, no lost write, linearizable reads, complete
watches. The random test of mixed clusters also runs with these programs:

    ETCD_TEST_VERSION=3.7 ETCD_NEWEST=DIR/3.7/etcd pytest Tests/Processes/Cluster/test_mixed_agreement.py
"""

import os
import subprocess

import pytest

from harness.api import pb
from harness.members import wait_for
from harness.servers import PROGRAMS, RELEASES, work_directory
from harness.workloads.load import REPLIES_PER_STEP, Load
from harness.workloads.versions import downgrade, has_logged, replace, set_up, wait_for_version

pytestmark = [
    pytest.mark.night,
    pytest.mark.releases,
    pytest.mark.slow,
    pytest.mark.skipif(not RELEASES, reason="ETCD_RELEASES names no folder with etcd 3.6 and 3.7"),
]
each_version = pytest.mark.parametrize("version", ["3.6", "3.7"])


def join(cluster, load, kind, leader):
    """Adds a member with an empty directory while `leader` leads, and removes it again."""
    cluster.move_leader(leader)
    member = cluster.add(kind, learner=True, version="")
    cluster.promote(member)
    load.wait_for_replies(REPLIES_PER_STEP)
    cluster.remove(member)
    return member


@each_version
def test_this_server_replaces_each_member_and_etcd_returns(version):
    with set_up([version] * 3) as cluster:
        wait_for_version(cluster, version)
        load = Load(cluster).start()
        for program in ("ours", version):
            for member in cluster.members:
                replace(cluster, load, program, [member])
                cluster.move_leader(member)
                load.wait_for_replies(REPLIES_PER_STEP)
                wait_for_version(cluster, version)
        load.finish()


@each_version
def test_either_program_joins_the_other_by_its_log_and_by_a_snapshot(version):
    with set_up([f"ours@{version}", version, f"ours@{version}"]) as cluster:
        wait_for_version(cluster, version)
        load = Load(cluster).start()
        ours, etcd, _ = cluster.members
        join(cluster, load, version, ours)
        join(cluster, load, "ours", etcd)

        # Restart both leaders with short Raft logs, so the next members to join need a snapshot.
        cluster.flags += ["--snapshot-count=20", "--snapshot-catchup-entries=10"]
        replace(cluster, load, f"ours@{version}", [ours])
        replace(cluster, load, version, [etcd])
        load.write_many(500)
        for kind, leader in ((version, ours), ("ours", etcd)):
            assert has_logged(join(cluster, load, kind, leader), "database snapshot"), (
                f"{kind} has not received a snapshot"
            )
        load.finish()


@pytest.mark.parametrize(
    "is_ours, leader", [([True, False, True], 0), ([True, False, False], 1)], ids=["ours_leads", "etcd_leads"]
)
def test_a_mixed_cluster_goes_up_to_3_7_and_back(is_ours, leader):
    """From 3.5 to 3.7 and back, with a cancelled downgrade.

    After each step, the other program takes over one directory.
    """

    def binary(number, version, is_swapped=False):
        """The binary for member `number` at a version, or the other implementation's if `is_swapped`."""
        return f"ours@{version}" if is_ours[number] != is_swapped else {"3.5": "newest"}.get(version, version)

    with set_up([binary(number, "3.5") for number in range(3)]) as cluster:
        wait_for_version(cluster, "3.5")
        load = Load(cluster).start()
        members = cluster.members
        for previous, version in (("3.5", "3.6"), ("3.6", "3.7"), ("3.7", "3.6"), ("3.6", "3.5")):
            if version < previous:
                # Enable the downgrade, check that canceling it restores the version, and enable it again.
                cluster.move_leader(members[leader])
                downgrade(cluster, version)
                cluster.ask("Downgrade", pb.DowngradeRequest(action=pb.DowngradeRequest.CANCEL))
                wait_for_version(cluster, previous)
                downgrade(cluster, version)
            # Restart each member at the new version, leader first. The last restart completes the step.
            for number in sorted(range(3), key=lambda number: number != leader):
                replace(cluster, load, binary(number, version), [members[number]])
                cluster.move_leader(members[leader])
            wait_for_version(cluster, version)
            if version == "3.6":
                # etcd 3.7 can't apply the entries of 3.5, and etcd 3.6 drops them only with its next snapshot.
                for number in range(3):
                    if not is_ours[number]:
                        replace(cluster, load, "ours", [members[number]])
                        wait_for_version(cluster, version)
                        replace(cluster, load, version, [members[number]])
            if is_ours[leader]:
                # etcd must be able to join our leader, and to take over its data directory.
                join(cluster, load, binary(leader, version, True), members[leader])
                replace(cluster, load, binary(leader, version, True), [members[leader]])
                replace(cluster, load, binary(leader, version), [members[leader]])
        load.finish()


@each_version
@pytest.mark.parametrize("saver", ["ours", "etcd"])
@pytest.mark.parametrize("tool", ["ours", "etcd"])
def test_a_restored_snapshot_starts_with_the_other_server_at_its_version_and_with_its_hash(version, saver, tool):
    source_kind, target_kind = (f"ours@{version}", version) if saver == "ours" else (version, "ours")
    path = os.path.join(work_directory(), f"{version}-{saver}-{tool}.db")
    with set_up([source_kind]) as cluster:
        wait_for_version(cluster, version)
        cluster.ask("Put", pb.PutRequest(key=b"a", value=path.encode()))
        saved_hash = cluster.ask("HashKV").hash
        subprocess.run(
            [PROGRAMS[version] + "ctl", f"--endpoints={cluster.members[0].address}", "snapshot", "save", path],
            env={},
            check=True,
            capture_output=True,
        )

    # Restore it for the other implementation. `member.initial[0]` is the --initial-cluster flag.
    with set_up([target_kind], starts=False) as cluster:
        member = cluster.members[0]
        subprocess.run(
            [
                PROGRAMS["ours" if tool == "ours" else version] + "utl",
                "snapshot",
                "restore",
                path,
                f"--data-dir={member.directory}",
                f"--name={member.name}",
                member.initial[0],
                f"--initial-advertise-peer-urls={member.peer_url}",
            ],
            env={},
            check=True,
            capture_output=True,
        )
        wait_for_version(cluster.start(), version)
        assert cluster.ask("HashKV").hash == saved_hash


def test_etcd_3_7_that_joins_a_cluster_of_3_5_gets_no_entries_until_3_6_replaces_it():
    with set_up(["ours@3.5"]) as cluster:
        member = cluster.add("3.7", learner=True)
        wait_for(lambda: has_logged(cluster.members[0], "its version of etcd can't apply them"), "the refusal")
        assert member.is_running, f"etcd has ended:\n{member.tail()}"
        member.become("3.6")
        cluster.promote(member)


def test_etcd_3_7_that_founds_a_cluster_of_3_5_gets_no_entries_until_3_6_replaces_it():
    with set_up(["ours@3.5", "ours@3.5", "3.7"], starts=False) as cluster:
        for member in [member.spawn() for member in cluster.members][:2]:
            member.wait_until_ready()
        wait_for(
            lambda: any(has_logged(member, "its version of etcd can't apply them") for member in cluster.members),
            "the refusal",
        )
        assert cluster.members[2].is_running, f"etcd has ended:\n{cluster.members[2].tail()}"
        cluster.members[2].become("3.6").wait_until_ready()
