"""test_several_clusters.py: draws runs in which one cluster ends and another begins.

A restored, forced or newly founded cluster reuses the old one's terms, indexes, revisions and IDs. The diagrams must
keep the two apart, and the sentence about the boundary must agree with what the client saw. The opposite matters as
much: a member that rejoins its cluster must not split the run, or a real violation could hide behind the split.
"""

import pathlib
import re
import shutil
import time

import pytest
from piped_prompt import Prompt, flat

from harness.api import pb
from harness.members import Cluster, retry, wait_for
from harness.servers import work_directory
from harness.storage import snapshots
from harness.ui.visualizer import printed, visualizer

pytestmark = pytest.mark.slow

DIAGRAMS = ["timeline", "election", "write", "read", "mvcc"]


class Run:
    """A traced cluster, and a client that remembers the revisions of its acknowledged writes."""

    def __init__(self, size=3):
        self.traces = pathlib.Path(snapshots.folder())
        self.cluster = Cluster(["ours"] * size, flags=[f"--trace-dir={self.traces}"]).start()
        self.members = self.cluster.members
        self.acknowledged = []

    def put(self, value, member=None):
        request = pb.PutRequest(key=b"color", value=value.encode())
        response = retry(lambda: (member or self.cluster.leader()).ask("Put", request, timeout=60), "a put")
        self.acknowledged.append(response.header.revision)

    def get(self, member=None):
        request = pb.RangeRequest(key=b"color")
        response = retry(lambda: (member or self.cluster.leader()).ask("Range", request, timeout=60), "a get")
        return response.kvs[0].value.decode() if response.kvs else None

    def back_up(self):
        """Returns a snapshot file and its revision."""
        return snapshots.save(self.cluster.leader()).path, self.acknowledged[-1]

    def stop(self, members=None):
        for member in members or self.members:
            member.stop()

    def start(self, members=None):
        for member in members or self.members:
            member.spawn()
        for member in members or self.members:
            member.wait_until_ready()

    def restore(self, backup, members=None, flags=(), tool="ours"):
        """Replaces the data of stopped members. They keep their flags, and so their IDs."""
        for member in members or self.members:
            shutil.rmtree(member.directory)
            snapshots.must(
                tool,
                *["snapshot", "restore", backup, f"--data-dir={member.directory}", f"--name={member.name}"],
                *[member.initial[0], f"--initial-advertise-peer-urls={member.peer_url}", *flags],
            )

    def draw(self, *words):
        return flat(printed(*words, "--from", self.traces, "--width=200"))

    def check_is_consistent(self, *words):
        """Draws every kind of diagram, and returns the timeline."""
        for diagram in DIAGRAMS:
            text = self.draw(diagram, *words)
            assert not re.search("violat|incomplete|stale", text), text
        return self.draw("timeline", *words)

    def forget_how_members_started(self):
        """Makes the traces look like those of an older version."""
        for path in self.traces.glob("*.ndjson"):
            path.write_text(re.sub(r',"start":"\w+"', "", path.read_text()))


def restored_run(flags=(), tool="ours", size=3):
    """Backs up `blue`, writes twice more, restores, and writes `red`."""
    run = Run(size)
    run.put("blue")
    backup, run.backup_revision = run.back_up()
    run.put("green")
    run.put("yellow")
    run.get()
    run.stop()
    run.lost = sum(revision > run.backup_revision for revision in run.acknowledged)

    run.restore(backup, flags=flags, tool=tool)
    run.start()
    run.put("red")
    assert run.get() == "red"
    run.stop()
    return run


def forced_run():
    """Forces a cluster from a member that was stopped before `green` was written."""
    run = Run()
    survivor = run.cluster.followers()[0]
    others = [member for member in run.members if member is not survivor]
    run.put("blue")
    assert run.get(survivor) == "blue"
    survivor.stop()
    run.put("green")
    run.stop(others)

    survivor.flags = ["--force-new-cluster"]
    survivor.start()
    assert run.get(survivor) == "blue"
    return run, survivor


@pytest.mark.parametrize("tool", ["ours", "real"])
def test_a_restore_starts_a_second_cluster(tool):
    run = restored_run(tool=tool)
    boundary = (
        f"Restored to revision {run.backup_revision}. "
        f"The {run.lost} writes that were acknowledged after that revision are lost."
    )
    timeline = run.check_is_consistent()
    assert boundary in timeline and "cluster 2 of 2" in timeline and "--cluster 1" in timeline, timeline
    for diagram in DIAGRAMS:
        text = run.draw(diagram)
        assert boundary in text and not re.search("green|yellow", text), text

    # The first cluster is still there, and knows nothing of `red`.
    assert boundary in run.check_is_consistent("--cluster=1")
    revisions = run.draw("mvcc", "--cluster=1")
    assert "is `yellow` at revision" in revisions and not re.search(r"\bred\b", revisions), revisions
    assert "this run has 2 clusters" in visualizer("timeline", run.traces, "--cluster=3", status=1).stderr

    # An export has one cluster, and can be drawn by itself.
    export = f"{work_directory()}/export.ndjson"
    assert "--cluster 1" in visualizer("export", run.traces, "-o", export).stderr
    assert not re.search("incomplete|green", printed("timeline", export))

    run.forget_how_members_started()
    assert "don't fit together" in run.check_is_consistent()


def test_a_bumped_restore_counts_from_the_backups_revision():
    run = restored_run(["--bump-revision=1000", "--mark-compacted"], size=1)
    timeline = run.draw("timeline")
    assert f"Restored to revision {run.backup_revision}, and bumped to {run.backup_revision + 1000}." in timeline
    assert f"The {run.lost} writes that were acknowledged after revision {run.backup_revision} are lost." in timeline


def test_clusters_with_the_same_ids_can_have_separate_trace_directories():
    run = Run(1)
    run.put("blue")
    backup, _ = run.back_up()
    run.put("green")
    run.stop()
    old_traces = shutil.move(run.traces, snapshots.folder())

    run.restore(backup)
    run.start()
    run.stop()
    run.start()
    run.put("red")
    run.stop()
    for sources in (old_traces, run.traces), (run.traces, old_traces):
        text = flat(printed("timeline", *sources))
        assert "The 1 write that was acknowledged after that revision is lost." in text and "cluster 2 of 2" in text, (
            text
        )
        assert not re.search("incomplete|green", text), text


@pytest.mark.parametrize("is_killed", [False, True])
def test_going_back_to_the_old_directory_resumes_the_old_cluster(is_killed):
    run = Run(1)
    [member] = run.members
    run.put("blue")
    backup, _ = run.back_up()
    run.put("green")
    time.sleep(0.3)
    member.kill() if is_killed else member.stop()
    old_data = shutil.copytree(member.directory, snapshots.folder() + "/old")

    run.restore(backup)
    run.start()
    run.put("red")
    run.stop()
    member.directory = old_data
    run.start()
    assert run.get() == "green"
    time.sleep(0.3)
    run.stop()
    timeline = run.check_is_consistent()
    assert "cluster 1 of 2" in timeline and "ran again afterward" in timeline, timeline
    assert not re.search(r"\bred\b|lost", timeline), timeline


@pytest.mark.parametrize("is_killed", [False, True])
@pytest.mark.parametrize("writes", [[], ["pink"]], ids=["idle", "same revision"])
def test_going_back_after_starting_on_an_empty_directory_resumes_the_old_cluster(is_killed, writes):
    """This is what a wrong volume mount does. The old directory's log also looks like the next step of the new one."""
    run = Run(1)
    [member] = run.members
    run.put("blue")
    run.stop()
    old_data, member.directory = member.directory, snapshots.folder() + "/empty"
    run.start()
    assert run.get() is None
    for value in writes:
        run.put(value)
    time.sleep(0.3)
    member.kill() if is_killed else member.stop()

    # A copy has another inode, so only its revision can show which cluster it's from.
    member.directory = old_data if writes else shutil.copytree(old_data, snapshots.folder() + "/copy")
    run.start()
    assert run.get() == "blue"
    run.stop()
    timeline = run.check_is_consistent()
    assert "cluster 1 of 2" in timeline and "ran again afterward" in timeline and "lost" not in timeline, timeline
    assert "blue" not in run.draw("timeline", "--cluster=2")


@pytest.mark.parametrize("how", ["copy", "untraced restore"])
def test_a_rollback_that_no_trace_records_is_not_blamed_on_raft(how):
    run = Run()
    run.put("blue")
    backup, _ = run.back_up()
    run.stop()
    copies = [shutil.copytree(member.directory, snapshots.folder() + "/copy") for member in run.members]
    run.start()
    run.put("green")
    run.get()
    run.stop()

    if how == "copy":
        for member, copy in zip(run.members, copies):
            member.directory = copy
    else:
        run.restore(backup)
        trace_flag = run.cluster.flags.pop()
        run.start()
        run.stop()
        run.cluster.flags.append(trace_flag)
    run.start()
    run.put("red")
    assert run.get() == "red"
    run.stop()
    assert "don't fit together" in run.check_is_consistent()


def test_the_count_of_lost_writes_is_only_exact_if_the_traces_prove_it():
    run = Run(1)

    def restore_and_count(backup):
        run.stop()
        run.restore(backup)
        run.start()
        return wait_for(lambda: re.search(r"(The|At least) (\d+) write", run.draw("timeline")), "a count").groups()

    run.put("blue")
    older, _ = run.back_up()
    run.put("green")
    newer, _ = run.back_up()
    run.put("yellow")
    assert restore_and_count(newer) == ("The", "1")

    # An older backup also lacks what the first restore had kept.
    run.put("red")
    assert restore_and_count(older) == ("The", "3")

    # Every cluster so far has had a revision 3, and the traces don't say which one this backup is from.
    run.put("pink")
    run.put("white")
    assert restore_and_count(newer) == ("At least", "1")

    # Here, a boot without a trace acknowledges one of the two writes.
    run = Run(1)
    run.put("blue")
    backup, _ = run.back_up()
    for flags in [], run.cluster.flags:
        run.stop()
        run.cluster.flags = flags
        run.start()
        run.put("green")
    assert restore_and_count(backup) == ("At least", "1")


def test_an_empty_member_that_starts_before_the_restored_ones_is_in_their_cluster():
    run = Run()
    run.put("blue")
    backup, _ = run.back_up()
    run.stop()
    empty = run.members[0]
    shutil.rmtree(empty.directory)
    wait_for(empty.spawn().known_members, "the empty member to start")
    run.restore(backup, run.members[1:])
    run.start(run.members[1:])
    empty.wait_until_ready()
    run.stop()
    timeline = run.draw("timeline")
    assert "cluster 2 of 2" in timeline and "Restored to revision" in timeline, timeline


def test_a_forced_cluster_does_not_inherit_a_write_that_it_missed():
    run, survivor = forced_run()
    run.put("red", survivor)
    survivor.stop()

    # Leaving the flag on makes no further clusters.
    survivor.start()
    assert run.get(survivor) == "red"
    survivor.stop()
    timeline = run.check_is_consistent()
    assert "The 1 acknowledged write that it didn't have is lost." in timeline, timeline
    assert "cluster 2 of 2" in timeline and "Unknown" not in timeline, timeline
    assert "green" not in run.draw("mvcc")

    run.forget_how_members_started()
    assert "don't fit together" in run.check_is_consistent()


def test_writes_are_not_lost_while_a_forced_cluster_still_has_them():
    run, survivor = forced_run()
    stray = next(member for member in run.members if member is not survivor)
    shutil.rmtree(stray.directory)
    run.cluster.introduce(stray, [stray], "new")
    stray.start()
    time.sleep(0.3)
    assert run.get(survivor) == "blue"
    run.stop([stray, survivor])
    timeline = run.draw("timeline", "--cluster=3")
    assert "Founded as a new cluster" in timeline and "lost" not in timeline, timeline


def test_joining_a_member_that_was_forced_without_a_trace_starts_another_cluster():
    run, survivor = forced_run()
    survivor.stop()
    for path in run.traces.glob("*.ndjson"):
        if '"start":"forced"' in path.read_text():
            path.unlink()
    trace_flag = run.cluster.flags.pop()
    survivor.flags = []
    survivor.start()

    run.cluster.members = [survivor]
    run.cluster.flags.append(trace_flag)
    joiner = run.cluster.add("ours")
    run.put("red", joiner)
    assert run.get(joiner) == "red"
    run.stop([joiner, survivor])
    assert "don't fit together" in run.check_is_consistent()
    assert "green" not in run.draw("mvcc")


def test_forcing_a_cluster_while_the_old_one_runs_is_reported():
    run = Run()
    forced = run.cluster.followers()[0]
    run.put("blue")
    forced.stop()

    # On another port, it can't tell the others that they've been removed.
    forced.peer_port = run.cluster.create("ours").peer_port
    forced.flags = ["--force-new-cluster"]
    forced.start()
    others = [member for member in run.members if member is not forced]
    run.put("red", forced)
    run.put("green", others[0])
    time.sleep(0.3)
    assert (run.get(forced), run.get(others[0])) == ("red", "green")
    run.stop()
    for choice in "--cluster=1", "--cluster=2":
        timeline = run.check_is_consistent(choice)
        assert "two clusters ran at once" in timeline and "It lacks 1 acknowledged write" in timeline, timeline


def test_members_restored_from_different_backups_are_one_cluster_that_says_so():
    run = Run()
    run.put("blue")
    first, first_revision = run.back_up()
    run.put("green")
    second, second_revision = run.back_up()
    run.stop()
    run.restore(first, run.members[:1])
    run.restore(second, run.members[1:])
    run.start()
    run.stop()
    timeline = run.draw("timeline")
    assert f"different backups, at revisions {first_revision} and {second_revision}." in timeline, timeline
    assert "cluster 2 of 2" in timeline


def test_a_member_that_is_restored_by_mistake_does_not_hide_the_running_cluster():
    run = Run()
    run.put("blue")
    backup, _ = run.back_up()
    mistaken = run.cluster.followers()[:1]
    run.stop(mistaken)
    run.restore(backup, mistaken, ["--initial-cluster-token=other"])
    wait_for(mistaken[0].spawn().known_members, "the restored member to start")
    time.sleep(0.3)
    run.put("green")
    run.stop()
    assert "cluster 1 of 2" in run.draw("timeline") and "`green` now" in run.draw("mvcc")
    assert "--cluster 1" in visualizer("mvcc", run.traces, "--cluster=2", status=1).stderr


def test_late_founders_and_replacements_stay_in_their_cluster():
    run = Run()
    run.put("blue")
    backup, _ = run.back_up()
    run.stop()

    # The third member only starts once the first two have stopped again.
    run.restore(backup)
    run.start(run.members[:2])
    run.stop(run.members[:2])
    late = run.members[2].spawn()
    wait_for(late.known_members, "the late member to start")
    late.stop()
    assert "cluster 2 of 2" in run.draw("timeline")

    run.cluster.flags.append("--strict-reconfig-check=false")
    run.start()
    run.cluster.remove(late)
    run.cluster.add("ours")
    run.put("red")
    run.stop()
    assert "cluster 2 of 2" in run.draw("timeline")


def test_wiped_members_that_rejoin_do_not_hide_a_violation():
    run = Run()
    run.put("blue")
    kept = run.cluster.leader()
    run.stop([member for member in run.members if member is not kept] + [kept])

    # Two members forget everything, and reuse the index of `blue` for another write.
    wiped = [member for member in run.members if member is not kept]
    for member in wiped:
        shutil.rmtree(member.directory)
    run.start(wiped)
    assert run.get(wiped[0]) is None
    assert "Founded as a new cluster" in run.draw("timeline")

    # Once the third one talks to them, it's all one cluster, which has lost an acknowledged write.
    kept.spawn()
    timeline = wait_for(lambda: "violat" in (text := run.draw("timeline")) and text, "the violation to be reported")
    assert "cluster 2" not in timeline, timeline


def test_a_long_run_is_split_in_the_same_way():
    run = Run(1)
    run.put("blue")
    backup, revision = run.back_up()
    while sum(path.stat().st_size for path in run.traces.glob("*.ndjson")) < 7_000_000:
        for _ in range(200):
            run.members[0].ask("Put", pb.PutRequest(key=b"color", value=b"green"), timeout=60)
    run.stop()
    run.restore(backup)
    run.start()
    run.put("red")
    assert run.get() == "red"
    run.stop()
    assert f"Restored to revision {revision}." in run.check_is_consistent()
    assert "green" not in run.draw("write") and "green" in run.draw("write", "--cluster=1")


def test_wiping_every_member_of_a_playground_founds_a_new_cluster():
    with Prompt("wiped") as prompt:
        prompt.put("color green")
        for name in prompt.names:
            prompt.type(f"wipe {name}")
        prompt.type("start")
        prompt.put("color red")
        prompt.until("get color", "red")

        timeline = flat(prompt.type("draw"))
        assert "Founded as a new cluster" in timeline and "--cluster 1" in timeline, timeline
        assert not re.search("violat|green", timeline), timeline
        old_timeline = flat(prompt.type("draw --cluster 1"))
        assert "green" in old_timeline and "color red" not in old_timeline, old_timeline

        strip = str(prompt.live().timeline)
        assert "Founded as a new cluster" in strip and "green" not in strip, strip
