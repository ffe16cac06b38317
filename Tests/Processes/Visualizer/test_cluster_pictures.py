"""test_cluster_pictures.py: the diagrams of real clusters, drawn from the traces of their members.

Set ETCD_PICTURES to a directory to keep the traces and the diagrams.
"""

import os
import subprocess
import tempfile

import pytest

from harness.api import pb
from harness.members import Cluster, retry, wait_for
from harness.ui.visualizer import VISUALIZER, diagram_directory, printed, visualizer

pytestmark = pytest.mark.debug_build

DIAGRAMS = ["election", "replication", "timeline", "write", "read", "mvcc"]


def export_for_specification(trace):
    return subprocess.run([VISUALIZER, "export", "--from", trace, "--format", "tla"], capture_output=True, text=True)


def draw(name, trace):
    """Draws every diagram, and returns their texts."""
    for diagram in DIAGRAMS:
        for form in ([], ["--details"]):
            path = os.path.join(diagram_directory(), f"{name}-{diagram}{''.join(form)}.svg")
            visualizer(diagram, *form, "--from", trace, "--format", "svg", "-o", path)
    return {diagram: printed(diagram, "--details", "--from", trace, "--width", "160") for diagram in DIAGRAMS}


def start(name, kinds):
    """Starts a cluster in which our members record traces. Returns it and the trace directory."""
    trace = tempfile.mkdtemp(prefix=f"{name}-", dir=diagram_directory())
    cluster = Cluster(kinds)
    for member in cluster.members:
        if member.kind == "ours":
            member.flags.append(f"--trace-dir={trace}")
    return cluster.start(), trace


def write_and_read(cluster, member):
    for number in range(3):
        retry(lambda: member.ask("Put", pb.PutRequest(key=b"x", value=b"%d" % number)), "a put")
    retry(lambda: member.ask("Range", pb.RangeRequest(key=b"x")), "a read")


def stop(cluster):
    """Stops our members, which flushes their traces. The last one can't transfer leadership, so it takes seconds."""
    for member in cluster.members:
        if member.kind == "ours":
            member.stop()
    cluster.close()


def test_every_picture_of_a_real_cluster_is_complete():
    """Pauses the leader until another is elected. The TLA+ export must cover everything except pre-votes."""
    cluster, trace = start("ours", ["ours"] * 3)
    old_leader = cluster.leader()
    write_and_read(cluster, old_leader)
    old_leader.pause()
    new_leader = cluster.leader()
    write_and_read(cluster, new_leader)
    old_leader.resume()
    wait_for(
        lambda: old_leader.ask("Status").leader == new_leader.ask("Status").header.member_id, "the old leader to follow"
    )
    write_and_read(cluster, old_leader)
    stop(cluster)

    texts = draw("ours", trace)
    for diagram, text in texts.items():
        assert "incomplete" not in text and "inferred" not in text, f"`{diagram}` has a remark:\n{text[-1000:]}"
    for member in cluster.members:
        for diagram in ("election", "replication", "timeline"):
            assert member.name in texts[diagram], f"`{diagram}` does not show {member.name}"
    assert f"{new_leader.name} becomes leader" in texts["timeline"], (
        f"the timeline does not show the election of {new_leader.name}"
    )

    # Simulate a full disk with a one-block file size limit. Ignoring SIGXFSZ makes the write fail instead of killing
    # the process.
    script = 'trap \'\' XFSZ; ulimit -f 1; exec "$0" timeline --from "$1" >"$2"'
    truncated = subprocess.run(
        ["sh", "-c", script, VISUALIZER, trace, os.path.join(diagram_directory(), "cut-off.txt")]
    )
    assert truncated.returncode == 1, (
        f"the output does not fit on the disk, but the exit code is {truncated.returncode}"
    )

    result = export_for_specification(trace)
    # A member that starts late can learn the term from a rejected pre-vote. The specification has no pre-votes.
    remarks = [line for line in result.stderr.splitlines()[1:] if "such as a rejected pre-vote" not in line]
    assert result.returncode == 0 or "pre-vote" in result.stderr and not remarks, (
        f"the specification has no line for a part of this history: {result.stderr}"
    )


@pytest.mark.etcd
def test_pictures_infer_what_etcd_did_from_the_messages_of_our_members():
    """etcd wins an election but records no trace. The TLA+ export must infer what it did, or say why it can't."""
    cluster, trace = start("mixed", ["ours", "ours", "real"])
    real = cluster.members[-1]
    if cluster.leader() is real:
        cluster.move_leader(cluster.members[0])
    write_and_read(cluster, cluster.members[0])
    cluster.move_leader(real)
    write_and_read(cluster, cluster.members[0])
    removed = cluster.members[1]
    write_and_read(cluster, removed)
    cluster.remove(removed)
    stop(cluster)

    texts = draw("mixed", trace)
    for diagram in ("election", "replication", "timeline"):
        assert f"{real.name} recorded no trace" in texts[diagram], (
            f"`{diagram}` does not say that a member is inferred:\n{texts[diagram][-1000:]}"
        )
    assert f"{real.name} becomes leader" in texts["timeline"], "the timeline does not show that etcd wins the election"
    reason = f"{removed.name} stops: removed from the cluster"
    assert reason in texts["timeline"], f"the timeline does not say: {reason}"
    assert f"Votes for {real.name}" in texts["election"], (
        "the picture of the election does not count the votes for etcd"
    )

    result = export_for_specification(trace)
    # As above, a member that starts late can learn the term from a rejected pre-vote.
    is_explained = "do not explain" in result.stderr or "such as a rejected pre-vote" in result.stderr
    assert result.returncode == 0 or is_explained, f"the export failed: {result.stderr}"
