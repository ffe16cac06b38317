"""test_cold_database.py: a leader keeps its leadership while it reads its database from a slow disk.

We evict the leader's database file from the page cache and throttle its reads with a cgroup. That needs root and the
cgroup v1 blkio controller, so this is a nightly test. SlowDiskTests checks the same with a simulated clock.
"""

import ctypes
import os
import random
from pathlib import Path

import pytest

from harness.api import pb
from harness.members import Cluster
from harness.servers import at_end
from harness.workloads.expensive import call, everything, put_all

GROUPS = Path("/sys/fs/cgroup/blkio")
KEYS = 10_000

pytestmark = [
    pytest.mark.night,
    pytest.mark.skipif(not os.access(GROUPS, os.W_OK), reason="no control group can limit the disk"),
]


def make_cold(member, reads_per_second):
    """Evicts the member's database from memory and throttles its reads. Returns the cgroup's directory."""
    file = Path(member.directory, "member/snap/db")

    # Find the address and length of the member's mapping. A line of /proc/PID/maps starts with "START-END" in hex.
    mapping = next(
        line for line in Path(f"/proc/{member.pid}/maps").read_text().splitlines() if line.endswith("/snap/db")
    )
    iovec = (ctypes.c_size_t * 2)(int(mapping.split("-")[0], 16), file.stat().st_size)

    # fadvise only drops pages that are clean and unmapped, so we first fsync the file and page out the mapping. Python
    # has no wrapper for process_madvise, so we call it by its Linux syscall number.
    pidfd = os.pidfd_open(member.pid)
    sys_process_madvise = 440
    madv_pageout = 21
    with open(file) as opened:
        os.fsync(opened.fileno())
        assert ctypes.CDLL(None).syscall(sys_process_madvise, pidfd, iovec, 1, madv_pageout, 0) > 0
        os.posix_fadvise(opened.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    os.close(pidfd)

    # Move the member into its own cgroup. At the end we move it back, since only an empty cgroup can be removed.
    group = GROUPS / f"etcd-{member.pid}"
    device = file.stat().st_dev
    group.mkdir()
    at_end(group.rmdir)
    at_end(lambda: (GROUPS / "cgroup.procs").write_text(str(member.pid)))
    (group / "blkio.throttle.read_iops_device").write_text(f"{os.major(device)}:{os.minor(device)} {reads_per_second}")
    (group / "cgroup.procs").write_text(str(member.pid))
    return group


@pytest.mark.parametrize("reads_per_second", [3_000, 150])
def test_a_list_from_a_cold_file_causes_no_election(reads_per_second, tmp_path):
    cluster = Cluster(["ours"] * 3)
    for member in cluster.members:
        # Test directories are normally in memory, but we need a real disk.
        member.directory = str(tmp_path / member.name)
    cluster.start()

    # The file is ordered by revision, so writing the keys in random order makes a list jump around in it.
    numbers = random.Random(1).sample(range(KEYS), KEYS)
    put_all(cluster.leader(), lambda place: (b"pods/%05d" % numbers[place], bytes(6_000)), KEYS, at_once=2)
    leader = cluster.leader()
    call(leader, "Hash")  # This waits until all pages are in the file.
    term = leader.status().raftTerm
    group = make_cold(leader, reads_per_second)
    assert len(call(leader, "Range", pb.RangeRequest(**everything(b"pods/", limit=KEYS))).kvs) == KEYS
    reads = int((group / "blkio.throttle.io_serviced").read_text().split(" Read ")[1].split()[0])
    print(
        f"{reads} reads",
        *(line for line in Path(leader.log).read_text().splitlines() if "raft-waited" in line),
        sep="\n",
    )
    assert reads > 10, "the file was still in memory"
    assert [member.status().raftTerm for member in cluster.members] == [term] * 3
