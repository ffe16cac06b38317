"""test_explain_recoveries.py: `visualizer explain` recognizes restores, forced clusters, fresh starts and transfers.

Each of them looks like something else in the logs: a new cluster reuses the old one's IDs, terms and revisions, and a
leadership transfer ends in an election.
"""

import json
import pathlib
import shutil
import tempfile
import time

import pytest
from explanations import HEALTHY, explain, harm, says

from harness.api import pb
from harness.faults.injection import begin
from harness.members import STEADY, Cluster, retry, wait_for
from harness.servers import work_directory
from harness.storage.snapshots import must, save
from harness.ui.visualizer import visualizer

pytestmark = [pytest.mark.etcd, pytest.mark.slow]

#: The older Go version has another log format.
KINDS = ["ours", "real", pytest.param("old", marks=pytest.mark.prerelease)]
#: `explain` puts everything that happens this soon after a member's start down to that start.
STARTUP_SECONDS = 6
ROLLBACK = "Restoring a snapshot rolled back the revision"
RESTORED = "The cluster was restored from a snapshot"


def start(kind, size=3):
    """Returns a running cluster and, for our server, the directory with its traces."""
    traces = tempfile.mkdtemp(dir=work_directory())
    return Cluster([kind] * size, [f"--trace-dir={traces}"] * (kind == "ours")).start(), traces


def write(cluster, count):
    """Returns the last write's revision."""
    replies = [cluster.ask("Put", pb.PutRequest(key=b"k%d" % number, value=b"v")) for number in range(count)]
    return replies[-1].header.revision


def logs(members):
    return [member.log for member in members]


def starts(member):
    """How our server says that it started, each time."""
    lines = map(json.loads, pathlib.Path(member.log).read_text().splitlines())
    return [line["start"] for line in lines if "start" in line]


def stop(cluster):
    for member in cluster.members:
        member.stop()


def restore(cluster, backup, tool, *flags):
    """Stops the cluster and restores it, with the same IDs as before."""
    stop(cluster)
    for member in cluster.members:
        shutil.rmtree(member.directory)
        identity = [f"--name={member.name}", f"--initial-advertise-peer-urls={member.peer_url}", member.initial[0]]
        must(tool, "snapshot", "restore", backup.path, f"--data-dir={member.directory}", *identity, *flags)
    cluster.start()


def begins_with(text, cause, what):
    """Like `says`, but allows further findings, because a busy machine can really stall a member or its disk."""
    says(text.partition("ALSO FOUND")[0], cause, what)
    assert "heartbeats" not in text.partition("ALSO FOUND")[0] and not harm(text), f"{what}:\n{text}"


# ---- Restores


def test_a_restore_is_reported_with_the_revisions_of_the_right_clusters():
    cluster, traces = start("ours")
    write(cluster, 11)
    backup = save(cluster.leader())
    peak = write(cluster, 20)
    restore(cluster, backup, "real")
    rollback = f"{ROLLBACK} ... revision {backup.state.revision} ... had reached revision {peak}."
    assert [starts(member) for member in cluster.members] == [["founded", "restored"]] * 3
    for sources in (logs(cluster.members), [traces], [traces, *logs(cluster.members)]):
        begins_with(explain(*sources), rollback, sources)
    assert "restored from a snapshot" in visualizer("timeline", *logs(cluster.members), "--width", "200").stdout

    # Without the old cluster's logs, we can't know how much was lost.
    later_logs = [f"{member.log}.later" for member in cluster.members]
    for member, path in zip(cluster.members, later_logs):
        lines = pathlib.Path(member.log).read_text().splitlines(keepends=True)
        launch = max(number for number, line in enumerate(lines) if '"Running: "' in line)
        pathlib.Path(path).write_text("".join(lines[launch:]))
    begins_with(explain(*later_logs), f"{RESTORED} ... at revision {backup.state.revision}.", "only the later logs")

    # This restore loses nothing, although the first cluster got further than its backup.
    write(cluster, 2)
    backup = save(cluster.leader())
    restore(cluster, backup, "ours")
    for sources in (logs(cluster.members), [traces]):
        begins_with(explain(*sources), f"{RESTORED} ... revision {backup.state.revision}.", "a second restore")


@pytest.mark.parametrize("kind", ["ours", "real"])
def test_a_restore_that_bumps_the_revision_is_not_called_healthy(kind):
    cluster, _ = start(kind, size=1)
    write(cluster, 1)
    backup = save(cluster.leader())
    write(cluster, 2)
    restore(cluster, backup, "ours", "--bump-revision=1000", "--mark-compacted")
    begins_with(explain(*logs(cluster.members)), f"{RESTORED} ... at revision 1002.", "a bumped revision")


def test_members_that_are_restored_without_the_member_list_are_two_clusters():
    """They get the same member ID and cluster ID, but neither has a copy of the other's directory."""
    cluster, traces = start("ours", size=2)
    backup = save(cluster.leader())
    stop(cluster)
    for member in cluster.members:
        shutil.rmtree(member.directory)
        must("ours", "snapshot", "restore", backup.path, f"--data-dir={member.directory}")
        member.start()
    stop(cluster)
    for sources in (logs(cluster.members), [traces]):
        text = explain(*sources)
        begins_with(text, f"{RESTORED}, and two clusters ran at once", sources)
        assert "a copy of" not in text, text


# ---- Forced clusters and fresh starts


@pytest.mark.parametrize("kind", KINDS)
def test_a_forced_cluster_is_reported_as_forced(kind):
    cluster, traces = start(kind)
    write(cluster, 11)
    survivor = cluster.followers()[0]
    survivor.stop()
    write(cluster, 2)
    for member in cluster.members:
        member.kill()
    survivor.flags = ["--force-new-cluster"]
    survivor.start()

    for sources in [logs(cluster.members), [survivor.log]] + [[traces]] * (kind == "ours"):
        text = explain(*sources)
        begins_with(text, f"{survivor.name} was forced to form a new cluster", sources)
        assert "without data" not in text and "at once" not in text, text


def test_a_cluster_that_is_forced_while_the_old_one_runs_makes_two():
    cluster, _ = start("ours")
    stray = cluster.followers()[0]
    stray.stop()

    # On another port, the old cluster can't reach it and learn that they were removed.
    stray.flags = ["--force-new-cluster", "--listen-peer-urls=http://127.0.0.1:0"]
    stray.start()
    stop(cluster)
    expected = f"{stray.name} was forced to form a new cluster, and two clusters ran at once"
    begins_with(explain(*logs(cluster.members)), expected, "a careless flag")
    assert "another cluster is still running" in visualizer("timeline", *logs(cluster.members), "--width", "200").stdout


@pytest.mark.parametrize("kind", ["ours", pytest.param("real", marks=pytest.mark.prerelease)])
def test_wiping_every_member_starts_a_new_cluster_but_replacing_one_does_not(kind):
    cluster, _ = start(kind)
    write(cluster, 2)
    replaced = cluster.followers()[0]
    cluster.remove(replaced)
    cluster.add(kind)
    assert "new cluster" not in explain(replaced.log, *logs(cluster.members))

    stop(cluster)
    for member in cluster.members:
        shutil.rmtree(member.directory)
        cluster.introduce(member, cluster.members, "new")
    cluster.start()
    begins_with(explain(*logs(cluster.members), "--width", "200"), "started over as a new cluster", "a fresh start")


# ---- Leadership transfers


@pytest.mark.parametrize("kind", KINDS)
def test_a_transfer_is_not_blamed_on_missed_heartbeats(kind):
    cluster = Cluster([kind] * 3, STEADY).start()
    time.sleep(STARTUP_SECONDS)
    old = cluster.leader()
    new, bystander = cluster.followers()
    cluster.move_leader(new)
    wait_for(lambda: bystander.status().leader == new.status().leader, "everyone to know the new leader")
    for members in (cluster.members, [old], [new], [bystander]):
        text = explain(*logs(members))
        assert "heartbeats" not in text, f"from the logs of {[member.name for member in members]}:\n{text}"

    # The crash is a fault, but it didn't cause the election just before it.
    old.kill()
    wait_for(lambda: f"{old.name} was killed" in explain(*logs(cluster.members)), "the crash to be reported", 10)
    old.start()
    text = explain(*logs(cluster.members))
    assert f"{old.name} was killed" in text and "missed its heartbeats" not in text and HEALTHY not in text, text


def test_a_leader_that_shuts_down_logs_the_transfer():
    cluster = Cluster(["ours"] * 3, STEADY).start()
    old = cluster.leader()
    retry(lambda: old.ask("Put", pb.PutRequest(key=b"a")), "a write")
    old.stop()
    new = cluster.leader()
    assert f"starts to transfer leadership to {cluster.identity(new):x}" in old.tail(100)
    wait_for(lambda: "received MsgTimeoutNow from" in new.tail(100), "the new leader's log line")


def test_a_transfer_that_a_hung_disk_caused_is_not_taken_for_a_planned_one():
    cluster = Cluster(["ours"] * 3, ["--enable-fault-injection"]).start()
    old = cluster.leader()
    others = cluster.followers()
    begin(old, "hang-disk")
    retry(lambda: others[0].ask("Put", pb.PutRequest(key=b"a")), "a write")
    wait_for(lambda: cluster.leader(others) and "Leadership is moving" in old.tail(100), "another leader")

    # Remove the line that gives the fault away.
    lines = pathlib.Path(old.log).read_text().splitlines(keepends=True)
    path = pathlib.Path(f"{old.log}.edited")
    path.write_text("".join(line for line in lines if "injected" not in line))
    begins_with(explain(str(path), *logs(others)), f"The disk on {old.name} is slow", "a hung disk")
