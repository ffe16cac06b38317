"""test_like_macos.py: runs our binaries on Linux with a Mac's limits and the system calls that they use there.

This exercises portable.c. It says nothing about the lines that only compile on macOS, or about its kernel.
"""

import json
import os
import subprocess
from pathlib import Path

import pytest
from cluster_steps import crash_and_recover

from harness.members import STEADY, Cluster, wait_for
from harness.servers import Server, program, work_directory
from harness.workloads.expensive import nested, post
from harness.workloads.load import REPLIES_PER_STEP, cluster_under_load

pytestmark = [pytest.mark.usefixtures("like_macos"), pytest.mark.debug_build]

#: Each transaction inside another adds two levels of messages. With the outer one and a put, that makes 299 of 300.
MAX_NESTED_TRANSACTIONS = 148


def processes_with(argument):
    """The IDs of the processes whose command lines contain this text."""
    return subprocess.run(["pgrep", "-f", "--", argument], capture_output=True, text=True).stdout.split()


def test_no_write_is_lost_when_the_leader_and_then_all_members_are_killed():
    with cluster_under_load(["ours"] * 3) as (cluster, load):
        crash_and_recover(load, cluster.leader())
        load.wait_for_replies(REPLIES_PER_STEP)
        for member in cluster.members:
            member.kill()
        cluster.start()
        load.wait_for_replies(REPLIES_PER_STEP)
        load.finish()


def test_the_deepest_request_is_replicated_and_replayed_and_a_deeper_one_is_rejected():
    cluster = Cluster(["ours"] * 3, [*STEADY, "--max-txn-ops=1000"]).start()
    follower = cluster.followers()[0]

    # A large request is converted from JSON on another thread.
    for size in 1, 1_000_000:
        assert json.loads(post(follower, "/v3/kv/txn", nested(size, MAX_NESTED_TRANSACTIONS)))["succeeded"]
        assert b"nested too deeply" in post(follower, "/v3/kv/txn", nested(size, MAX_NESTED_TRANSACTIONS + 1))

    follower.kill()
    follower.start()
    for member in cluster.members:
        assert json.loads(post(member, "/v3/kv/range", {"key": "YQ=="}))["kvs"][0]["version"] == "2"


def test_the_wal_is_locked_against_other_processes():
    flags = [f"--wal-dir={work_directory()}/wal"]
    Server("ours", flags=flags).start()
    (segment,) = Path(work_directory(), "wal").glob("*.wal")
    # This is how Go etcd locks a segment on macOS.
    assert subprocess.run(["flock", "--nonblock", segment, "true"]).returncode == 1


def test_a_killed_playground_prompt_takes_its_members_with_it():
    members = f"--data-dir {work_directory()}/"
    environment = os.environ | {"PLAYGROUND_DIR": work_directory()}
    with subprocess.Popen([program("playground")], stdin=subprocess.PIPE, env=environment) as prompt:
        wait_for(lambda: len(processes_with(members)) == 3, "three members")
        prompt.kill()
    wait_for(lambda: not processes_with(members), "the members to exit")


def test_a_killed_examiner_takes_the_students_process_group_with_it():
    child = f"^sleep 600.{os.getpid()}$"
    script = Path(work_directory(), "run-raft")
    script.write_text(f"#!/bin/sh\nsleep 600.{os.getpid()} &\nwait\n")
    script.chmod(0o755)
    with subprocess.Popen([program("examiner"), work_directory(), "--brief"]) as examiner:
        wait_for(lambda: processes_with(child), "the student's child process")
        examiner.kill()
    wait_for(lambda: not processes_with(child), "the child to exit")
