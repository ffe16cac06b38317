"""test_several_clusters.py: draws runs in which one cluster ends and another begins.

A restored, forced or newly founded cluster reuses the old one's terms, indexes, revisions and IDs. The diagrams must
keep the two apart, except for the timeline, which shows both. What they say was lost must agree with what the client
saw. The opposite matters as much: a member that rejoins its cluster must not split the run, or a real violation could
hide behind the split.
"""

import html
import pathlib
import re
import shutil
import time

import pytest
from piped_prompt import Prompt, flat
from plain_pictures import hints_in, words_in
from revision_table import cells
from timeline_rows import parse

from harness.api import pb
from harness.members import Cluster, retry, wait_for
from harness.servers import work_directory
from harness.storage import snapshots
from harness.ui.visualizer import printed, visualizer

pytestmark = pytest.mark.slow

DIAGRAMS = ["timeline", "election", "write", "read", "mvcc"]
#: The notes about a real outage that a test didn't cause.
BUSY_MACHINE = re.compile("stalls|waits for its disk|stops applying")


class Run:
    """A traced cluster, and a client that remembers the revisions of its acknowledged writes."""

    def __init__(self, size=3, flags=()):
        self.traces = pathlib.Path(snapshots.folder())
        self.cluster = Cluster(["ours"] * size, flags=[*flags, f"--trace-dir={self.traces}"]).start()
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

    def rows(self):
        """Returns the rows of the whole run's timeline, which must have at least two lanes."""
        return parse(printed("timeline", "--from", self.traces, "--width=400"))

    def lost_values(self):
        """Returns the values of the puts that the timeline marks as lost, once we know that the image agrees."""
        values = re.findall(r"put color (\w+)[^:(]*: revision [^(:]*\(lost\)", self.draw("timeline"))
        labels = self.image_labels()
        struck_out = [label.split()[2] for label, following in zip(labels, labels[1:]) if following == "(lost)"]
        assert struck_out == values, labels
        return values

    def image_labels(self, *words):
        svg = printed("timeline", "--from", self.traces, "--format=svg", *words)
        return [html.unescape(text) for text in re.findall("<text[^>]*>([^<]*)", svg)]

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
        f"Cluster 2 was restored to revision {run.backup_revision}. "
        f"Cluster 1 had acknowledged {run.lost} later writes, which are lost."
    )
    timeline = run.check_is_consistent()
    title = f"A restore lost {run.lost} acknowledged writes. Writes were unavailable for about"
    assert timeline.startswith(title) and boundary in timeline, timeline
    assert run.lost_values() == ["green", "yellow"]

    # The backup ends between two writes, and the outage lasts from the old cluster's end until the new one's leader.
    rows = run.rows()
    story = ["put color blue", "the backup ends here", "put color green", "cluster 2: .* restored", "put color red"]
    positions = [next(index for index, row in enumerate(rows) if re.match(step, row.note)) for step in story]
    assert positions == sorted(positions) and list(rows[0].lanes) == [member.name for member in run.members], timeline
    assert rows[positions[3]].is_outage and not any(row.episodes for row in rows[: positions[3]]), timeline
    assert not next(row for row in rows if re.match("put color red.*revision", row.note)).is_outage, timeline

    # Every other diagram shows the new cluster, and says whose writes were lost.
    for diagram in DIAGRAMS[1:]:
        text = run.draw(diagram)
        assert boundary in text and "--cluster 1" in text and not re.search("green|yellow", text), text
    assert "green" not in run.draw("timeline", "--cluster=2")

    # An image says that there's another cluster, but only the terminal says how to draw it.
    for words in (
        ["write"],
        ["write", "--lecture"],
        ["replication"],
        ["timeline", "--details"],
        ["timeline", "--cluster=2"],
    ):
        image = visualizer(*words, "--from", run.traces, "--format=svg")
        assert "cluster 2 of 2" in words_in(image.stdout) and hints_in(image.stdout) == [], words
        assert "--cluster 1" in image.stderr, words

    # The first cluster is still there, and knows nothing of `red`.
    old_timeline = run.check_is_consistent("--cluster=1")
    assert boundary in old_timeline and "color red" not in old_timeline, old_timeline
    revisions = run.draw("mvcc", "--cluster=1")
    assert "was set to `yellow` at revision" in revisions and not re.search(r"\bred\b", revisions), revisions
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
    assert f"restored to revision {run.backup_revision}, and bumped to {run.backup_revision + 1000}." in timeline
    assert f"the backup ends here, at revision {run.backup_revision}" in timeline, timeline
    assert run.lost_values() == ["green", "yellow"]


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
        assert text.startswith("A restore lost 1 acknowledged write.") and "incomplete" not in text, text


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
    assert timeline.startswith("A restored cluster was given up") and "lost" not in timeline, timeline
    assert re.search(r"put color red[^(]*revision[^(]*\(not in cluster 1\)", timeline), timeline
    assert "cluster 1 of 2" in run.draw("mvcc")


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
    assert timeline.startswith("A new, empty cluster was given up") and "lost" not in timeline, timeline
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
    timeline = run.check_is_consistent()
    assert "don't fit together" in timeline and run.lost_values() == ["green"], timeline
    assert timeline.startswith("Going back to older data lost 1 acknowledged write."), timeline


def test_the_count_of_lost_writes_is_only_exact_if_the_traces_prove_it():
    run = Run(1)
    count = r"had acknowledged ((?:at least )?\d+) later write"

    def restore_and_count(backup, number):
        run.stop()
        run.restore(backup)
        run.start()
        return wait_for(lambda: re.search(count, run.draw("timeline", "--cluster", number)), "a count")[1]

    run.put("blue")
    older, _ = run.back_up()
    run.put("green")
    newer, _ = run.back_up()
    run.put("yellow")
    assert restore_and_count(newer, 2) == "1"

    # An older backup also lacks what the first restore had kept.
    run.put("red")
    assert restore_and_count(older, 3) == "3"
    assert run.lost_values() == ["green", "yellow", "red"]

    # Every cluster so far has had a revision 3, and the traces don't say which one this backup is from.
    run.put("pink")
    run.put("white")
    assert restore_and_count(newer, 4) == "at least 3"
    assert "The backup could be from any of clusters 1 and 3" in run.draw("timeline")

    # Here, a boot without a trace acknowledges one of the two writes.
    run = Run(1)
    run.put("blue")
    backup, _ = run.back_up()
    for flags in [], run.cluster.flags:
        run.stop()
        run.cluster.flags = flags
        run.start()
        run.put("green")
    assert restore_and_count(backup, 2) == "at least 1"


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
    assert "Cluster 2 was restored to revision" in timeline and "cluster 3" not in timeline, timeline


def test_a_forced_cluster_does_not_inherit_a_write_that_it_missed():
    run, survivor = forced_run()
    run.put("red", survivor)
    survivor.stop()

    # Leaving the flag on makes no further clusters.
    survivor.start()
    assert run.get(survivor) == "red"
    survivor.stop()
    timeline = run.check_is_consistent()
    assert timeline.startswith("Forcing a new cluster lost 1 acknowledged write.") and run.lost_values() == ["green"]
    assert not re.search("cluster 3|Unknown|backup", timeline), timeline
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
    assert "Cluster 3 started over" in timeline and "lost" not in timeline, timeline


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
        assert "clusters 1 and 2 ran at the same time" in timeline and "It lacks 1 acknowledged write" in timeline, (
            timeline
        )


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
    assert "cluster 3" not in timeline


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
    assert "cluster 1 of 2" in run.draw("mvcc") and "`green` now" in run.draw("mvcc")
    timeline = run.draw("timeline")
    assert "which found no leader. The old one carried on." in timeline and "lost" not in timeline, timeline
    assert "--cluster 1" in visualizer("write", run.traces, "--cluster=2", status=1).stderr
    assert run.draw("mvcc", "--cluster=2").startswith("`color` was inherited with the value `blue`.")


@pytest.mark.parametrize("flags", [[], ["--bump-revision=1000000000", "--mark-compacted"]], ids=["plain", "bumped"])
def test_restored_keys_are_marked_as_inherited(flags):
    run = Run(size=1)
    member = run.members[0]
    for key in b"size", b"gone":
        member.ask("Put", pb.PutRequest(key=key, value=b"big"))
    member.ask("DeleteRange", pb.DeleteRangeRequest(key=b"gone"))
    run.put("blue")
    backup, revision = run.back_up()
    revision += 1_000_000_000 if flags else 0
    run.put("green")
    run.stop()
    old_traces = set(run.traces.iterdir())

    def table(*sources):
        text = printed("mvcc", *sources)
        assert "green" not in text and "gone" not in text, text
        return cells(text), text.count("inherited")

    # The restored cluster hasn't done anything yet. Its own trace doesn't even have the names of the keys.
    run.restore(backup, flags=flags)
    run.start()
    run.stop()
    assert table(run.traces) == ({revision: {"color": "blue", "size": "big"}}, 3)
    assert table(*set(run.traces.glob("*.ndjson")) - old_traces)[0] == {revision: {}}

    run.start()
    run.put("red")
    run.stop()
    assert run.draw("mvcc").startswith("`color` was `blue`, and is `red` now.")
    assert table(run.traces)[0][revision + 1] == {"color": "red", "size": "big"}
    own_table, _ = table(*set(run.traces.glob("*.ndjson")) - old_traces)
    assert own_table == {revision: {"color": "?"}, revision + 1: {"color": "red"}}


def test_keys_are_not_inherited_from_a_cluster_that_had_other_keys():
    """The backup has a revision that the traced cluster reached too, but it's from somewhere else."""
    stranger = Run(size=1)
    for key in b"a", b"b":
        stranger.members[0].ask("Put", pb.PutRequest(key=key, value=b"1"))
    backup = snapshots.save(stranger.members[0]).path

    run = Run(size=1)
    run.put("blue")
    run.put("green")
    run.stop()
    run.restore(backup)
    run.start()
    run.stop()
    assert "green" not in run.draw("mvcc") and "earlier values of 2 keys" in run.draw("mvcc")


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
    assert "cluster 2 of 2" in run.draw("election")

    run.cluster.flags.append("--strict-reconfig-check=false")
    run.start()
    run.cluster.remove(late)
    run.cluster.add("ours")
    run.put("red")
    run.stop()
    assert "cluster 2 of 2" in run.draw("election")
    assert list(run.rows()[0].lanes) == sorted([late.name, *(member.name for member in run.cluster.members)])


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
    assert "Cluster 2 started over" in run.draw("timeline")

    # Once the third one talks to them, it's all one cluster, which has lost an acknowledged write.
    kept.spawn()
    timeline = wait_for(lambda: "violat" in (text := run.draw("timeline")) and text, "the violation to be reported")
    assert "cluster 2" not in timeline, timeline


def test_a_long_run_is_split_in_the_same_way():
    run = Run(1)
    run.put("blue")
    backup, revision = run.back_up()
    written = 0
    while sum(path.stat().st_size for path in run.traces.glob("*.ndjson")) < 7_000_000:
        for _ in range(100):
            run.members[0].ask("Put", pb.PutRequest(key=b"color", value=b"green"), timeout=60)
            run.members[0].ask("Put", pb.PutRequest(key=b"load/1"), timeout=60)
            written += 2
    run.stop()
    run.restore(backup)
    run.start()
    run.put("red")
    assert run.get() == "red"
    run.stop()
    timeline = run.check_is_consistent()
    assert f"restored to revision {revision}." in timeline and f"lost at least {written} acknowledged" in timeline
    assert f"{written} writes lost" in run.image_labels()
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
        assert timeline.startswith("Starting over without data lost") and "violat" not in timeline, timeline
        assert re.search(r"put color green[^(]*\(lost\).*put color red", timeline), timeline
        old_timeline = flat(prompt.type("draw --cluster 1"))
        assert "green" in old_timeline and "color red" not in old_timeline, old_timeline

        # The live page's strip goes on through the wipe, and rewinding it shows the old cluster's keys.
        strip = prompt.live().timeline
        [lost] = [item for item in strip if item["style"] == "lost"]
        [boundary] = [item for item in strip if "Cluster 2 started over" in str(item["texts"])]
        assert "green" in lost["texts"][0] and 0 < lost["start"] < boundary["start"], strip
        assert any(item["kind"] == "outage" and item["start"] < boundary["start"] < item["end"] for item in strip)
        assert "green" not in str(prompt.live().chapter)
        assert "green" in str(prompt.live(at=max(0, lost["start"] // 1000 - 50)).chapter)


# ---- The timeline of the whole run


def test_a_drill_beside_a_serving_cluster_has_no_outage_and_loses_nothing():
    run = Run(1)
    run.put("blue")
    backup, _ = run.back_up()
    run.put("green")

    # The drill uses the same name, so it needs a lane of its own. While it runs, the idle member records nothing.
    drill = Cluster(["ours"], flags=[f"--trace-dir={run.traces}"])
    pathlib.Path(drill.members[0].directory).mkdir(exist_ok=True)
    run.restore(backup, drill.members)
    drill.start()
    run.put("pink", drill.members[0])
    timeline = wait_for(lambda: "pink: revision" in (text := run.draw("timeline")) and text, "the drill's write")
    assert not re.search("lost|crashes", timeline), timeline
    assert "were unavailable" not in timeline or BUSY_MACHINE.search(timeline), timeline

    time.sleep(0.3)
    run.stop(drill.members)
    time.sleep(1.1)
    run.put("red")
    run.stop()
    timeline = run.draw("timeline")
    assert timeline.startswith("A restored cluster ran beside the old one") and "lost" not in timeline, timeline
    name = run.members[0].name
    rows = run.rows()
    assert list(rows[0].lanes) == [name, f"{name}(2)"], timeline
    if not BUSY_MACHINE.search(timeline):
        assert "which kept serving" in timeline and not any(row.is_outage for row in rows[:-2]), timeline
    assert any(all("█" in cell for cell in row.lanes.values()) for row in rows), timeline
    assert "`red` now" in run.draw("mvcc")
    assert "went back" not in visualizer("explain", run.traces, status=4).stdout


def test_drills_under_another_name_are_compared_with_the_real_cluster_even_if_it_pauses_for_one():
    run = Run(1)
    run.put("blue")
    backup, _ = run.back_up()
    drill = Cluster(["ours", "ours"], flags=[f"--trace-dir={run.traces}"])
    member = drill.members.pop()
    drill.introduce(member, [member], "new")
    pathlib.Path(member.directory).mkdir(exist_ok=True)

    def practice():
        run.restore(backup, [member])
        run.start([member])
        run.put("pink", member)
        time.sleep(0.2)
        run.stop([member])

    for value in "green", "yellow":
        practice()
        time.sleep(0.2)
        run.put(value)
    time.sleep(0.2)
    run.stop()
    assert "It lacks 2 acknowledged writes of cluster 1." in run.draw("timeline", "--cluster=3")
    assert not re.search("No leader (for|at)", flat(printed("timeline", run.members[0].log, member.log)))

    practice()
    run.start()
    time.sleep(1.1)
    run.put("red")
    run.stop()
    assert run.draw("timeline").startswith("A restored cluster was given up") and "`red` now" in run.draw("mvcc")


def test_successive_restores_add_up_and_a_killed_cluster_ends_at_its_last_event():
    run = Run(1)
    for *kept, lost in ("blue", "green"), ("red", "white", "pink"):
        for value in kept:
            run.put(value)
        backup, _ = run.back_up()
        run.put(lost)
        wait_for(lambda lost=lost: re.search(f"{lost}: revision", run.draw("timeline")), "the put to be traced")
        run.members[0].kill()
        time.sleep(0.2)
        run.restore(backup)
        run.start()
    run.stop()

    timeline = run.draw("timeline")
    assert re.match(r"2 recoveries lost (at least )?2 acknowledged writes in all\. Writes were unavailable", timeline)
    assert run.lost_values() == ["green", "pink"], timeline
    assert timeline.count("the backup ends here") == timeline.count("crashes") == 2, timeline


def test_a_survivor_that_reaches_nobody_has_not_rejoined():
    run = Run()
    survivor = run.cluster.followers()[0]
    others = [member for member in run.members if member is not survivor]
    run.put("blue")
    survivor.stop()
    run.put("green")
    run.stop(others)
    time.sleep(0.5)
    wait_for(survivor.spawn().known_members, "the survivor to start")
    wait_for(lambda: "restarts" in run.draw("timeline"), "the restart to be traced")
    labels = " ".join(run.image_labels())
    assert "rejoined" not in labels and "Writes are unavailable at the end" in labels, labels

    # Once quorum is back it has, and the election's headline must not make the outage sound as short as the vote.
    time.sleep(1.5)
    run.start(others[:1])
    assert run.get(survivor) == "green"
    wait_for(lambda: f"{survivor.name} rejoined" in " ".join(run.image_labels()), "the survivor to rejoin")
    headline = run.draw("election")
    outage = re.search(r"was elected[^.]*(?:\.\d[^.]*)?\. Writes were unavailable for about ([\d.]+) s", headline)
    assert outage and float(outage[1]) >= 1.5, headline


def test_a_timeline_from_logs_names_a_leader_whose_term_was_used_before_the_restore():
    run = Run(1, flags=["--log-level=info"])
    [first] = run.members
    run.put("blue")
    backup, _ = run.back_up()
    run.stop()
    other = Cluster(["ours", "ours"], flags=["--log-level=info"])
    second = other.members.pop()
    other.introduce(second, [second], "new")
    pathlib.Path(second.directory).mkdir(exist_ok=True)

    # Each restored cluster elects its leader in term 2, just as the first one did.
    for member in second, first:
        run.restore(backup, [member])
        run.start([member])
        run.stop([member])
    timeline = flat(printed("timeline", first.log, second.log))
    leaders = f"{first.name} was leader, then {second.name} in a new cluster, then {first.name} in a new cluster."
    assert timeline.startswith(leaders), timeline
