"""test_explain_agrees.py: `visualizer explain` tells the same story from traces, from logs and from both.

Each test performs one kind of restore or recovery and explains it all three ways. With traces, the explanation must
have the timeline's own sentence about the lost writes. Logs may say less, but never the opposite: above all, they must
not call a write lost while an old member still has it. Go etcd has no traces, so its runs only check the logs.
"""

import datetime
import pathlib
import re
import shlex
import shutil
import time

import pytest
from explanations import HEALTHY, explain, harm
from piped_prompt import Prompt, flat
from test_several_clusters import Run

from harness.api import pb
from harness.members import Cluster, wait_for
from harness.storage import snapshots
from harness.ui.visualizer import printed

pytestmark = [pytest.mark.etcd, pytest.mark.slow]

KINDS = ["ours", pytest.param("real", marks=pytest.mark.prerelease)]
ROLLBACK = "Restoring a snapshot rolled back the revision"
CARRIED_ON = "but the old cluster carried on"
PUT_BACK = "The cluster restarted with older data"
LOST = re.compile(r"\blost\b")


class Recovery(Run):
    """A run of either server that has backed up `blue`, at revision 2."""

    def __init__(self, kind="ours", size=3):
        self.traces = pathlib.Path(snapshots.folder())
        self.is_traced = kind == "ours"
        self.cluster = Cluster([kind] * size, flags=[f"--trace-dir={self.traces}"] * self.is_traced).start()
        self.members = self.cluster.members
        self.acknowledged = []
        self.other_logs = []
        self.put("blue")
        self.backup, _ = self.back_up()

    @property
    def logs(self):
        return [member.log for member in self.members] + self.other_logs

    def put_everywhere(self, *values):
        for value in values:
            self.put(value)
        for member in self.members:
            assert self.get(member) == values[-1]

    def copy_directories(self):
        return [shutil.copytree(member.directory, snapshots.folder() + "/copy") for member in self.members]

    def use_directories(self, directories):
        for member, directory in zip(self.members, directories):
            member.directory = directory

    def explanations(self):
        """The first finding, by the kind of source. A busy machine can add further findings by stalling a member."""
        sources = {"logs": self.logs}
        if self.is_traced:
            sources |= {"traces": [str(self.traces)], "both": [str(self.traces), *self.logs]}
        texts = {kind: explain(*paths, "--width=300") for kind, paths in sources.items()}
        for kind, text in texts.items():
            print(f"From the {kind}:\n{text}")
            assert not harm(text), text
        return {kind: text.partition("ALSO FOUND")[0] for kind, text in texts.items()}

    def check(self, headline, loses_writes):
        """Checks the headline from every kind of source, and that only a real loss is called one."""
        texts = self.explanations()
        for kind, text in texts.items():
            assert re.search(headline, text.partition("\n")[0]), f"from the {kind}:\n{text}"
            if not loses_writes:
                assert not LOST.search(summary(text)), f"from the {kind}:\n{text}"
            elif kind != "logs":
                self.check_has_the_timelines_loss(text)
        return texts

    def check_has_the_timelines_loss(self, text):
        sentences = re.split(r"(?<=\.) ", summary(text))
        losses = [sentence for sentence in sentences if LOST.search(sentence)]
        assert losses and all(loss in self.draw("election") for loss in losses), text

        # If the final shutdown was slow, the timeline's title has no total to compare.
        outage = re.search(r"Writes were unavailable for (?:about |at least )?([\d.]+ m?s)", self.draw("timeline"))
        assert not outage or f"unavailable for {outage[1]}" in summary(text), text


def summary(text):
    return flat(text.partition("EVIDENCE")[0])


# ---- The old cluster is gone


@pytest.mark.parametrize("kind", KINDS)
def test_a_restore_loses_the_later_writes(kind):
    run = Recovery(kind)
    run.put_everywhere("green", "yellow")

    # Go etcd only logs its revision when it starts.
    run.stop()
    run.start()
    run.stop()
    run.restore(run.backup)
    run.start()
    run.stop()
    texts = run.check(ROLLBACK, loses_writes=True)
    assert all("had reached revision 4" in summary(text) and LOST.search(summary(text)) for text in texts.values())

    # One member's log doesn't show what became of the other two.
    text = summary(explain(run.members[0].log))
    assert ROLLBACK in text and "lacks" in text and not LOST.search(text), text


@pytest.mark.prerelease
@pytest.mark.parametrize("variant", ["one member traced", "only the new cluster traced", "two trace directories"])
def test_logs_and_traces_that_cover_different_processes_show_one_restore(variant):
    run = Recovery()
    run.put_everywhere("green", "yellow")
    run.stop()
    run.restore(run.backup)
    sources = [run.traces]
    if variant != "one member traced":
        old_traces = shutil.move(run.traces, snapshots.folder())
        sources += [old_traces] * (variant == "two trace directories")
    run.start()
    run.stop()
    if variant == "one member traced":
        first_id = min(run.traces.glob("*.ndjson")).name.partition("-")[0]
        sources = run.traces.glob(f"{first_id}-*.ndjson")

    text = explain(*map(str, sources), *run.logs, "--width=300")
    assert text.partition("\n")[0].endswith(ROLLBACK) and "had reached revision 4" in summary(text), text
    assert ", ".join(member.name for member in run.members[:2]) in summary(text), text


def test_a_bumped_restore_loses_them_too():
    run = Recovery(size=1)
    run.put_everywhere("green", "yellow")
    run.stop()
    run.restore(run.backup, flags=["--bump-revision=1000", "--mark-compacted"])
    run.start()
    run.stop()
    run.check("The cluster was restored from a snapshot", loses_writes=True)


@pytest.mark.prerelease
def test_wiping_every_member_loses_all_writes():
    run = Recovery()
    run.stop()
    for member in run.members:
        shutil.rmtree(member.directory)
    run.start()
    run.stop()
    run.check("started over as a new cluster", loses_writes=True)


def test_a_proper_restore_after_two_with_the_default_flags_is_the_one_reported():
    """These are the steps of tutorial 6."""
    run = Recovery()
    run.put_everywhere("green", "yellow")
    run.stop()
    mistaken = run.members[:2]
    for member in mistaken:
        shutil.rmtree(member.directory)
        snapshots.must("ours", "snapshot", "restore", run.backup, f"--data-dir={member.directory}")
    run.start(mistaken)
    run.put("red", mistaken[0])
    run.stop(mistaken)

    run.restore(run.backup, flags=["--initial-cluster-token=restored"])
    run.start()
    run.stop()
    texts = run.check(f"{ROLLBACK}$", loses_writes=True)
    assert all("had reached revision 4" in summary(text) for text in texts.values()), texts


@pytest.mark.parametrize("kind", ["ours", "real", pytest.param("old", marks=pytest.mark.prerelease)])
def test_putting_back_older_copies_is_not_called_healthy(kind):
    run = Recovery(kind)
    run.stop()
    copies = run.copy_directories()
    run.start()
    run.put_everywhere("green", "yellow")
    run.stop()

    # So far there has only been a restart.
    for text in run.explanations().values():
        assert "restarted with" not in text, text

    run.use_directories(copies)
    run.start()
    assert run.get() == "blue"
    time.sleep(0.3)
    for text in run.explanations().values():
        assert PUT_BACK in text.partition("\n")[0], text
        assert kind != "ours" or re.search("at revision 2.* reached revision 4", summary(text)), text


@pytest.mark.parametrize("kind", KINDS)
def test_a_database_that_lags_after_a_crash_was_not_put_back(kind):
    """The database is saved every so often. With a long interval, a crash leaves it well behind the WAL."""
    run = Recovery(kind, size=1)
    [member] = run.members
    run.stop()
    member.flags = ["--backend-batch-interval=1h"]
    run.start()
    run.put_everywhere("green", "yellow")
    time.sleep(0.3)
    member.kill()
    run.start()
    assert run.get() == "yellow"
    assert int(re.findall(r'"current-rev":(\d+)', pathlib.Path(member.log).read_text())[-1]) < 4
    run.check("was killed or crashed", loses_writes=False)


# ---- The old cluster survives


@pytest.mark.parametrize("kind", KINDS)
def test_one_follower_that_is_restored_by_mistake_loses_nothing(kind):
    run = Recovery(kind)
    run.put_everywhere("green", "yellow")
    mistaken = run.cluster.followers()[0]
    mistaken.stop()
    old_data = shutil.copytree(mistaken.directory, snapshots.folder() + "/old")
    run.restore(run.backup, [mistaken])
    snapshots.refusal(mistaken)
    run.put("red")

    def check():
        texts = [explain(mistaken.log), explain(*run.logs)]
        if run.is_traced:
            texts += [explain(str(run.traces)), explain(str(run.traces), *run.logs)]
        for text in texts:
            print(text)
            assert mistaken.name in text.partition("\n")[0] and ROLLBACK not in text, text
            assert "writes are lost" not in flat(text), text
        assert all(re.search(f"{CARRIED_ON}|old cluster was still running", text) for text in texts[1:]), texts

    time.sleep(0.3)
    check()
    mistaken.directory = old_data
    mistaken.start()
    run.stop()
    check()


@pytest.mark.prerelease
def test_one_follower_that_is_restored_under_another_token_loses_nothing():
    """It has other IDs, so it keeps running, but never finds a leader."""
    run = Recovery()
    run.put_everywhere("green", "yellow")
    mistaken = run.cluster.followers()[0]
    mistaken.stop()
    run.restore(run.backup, [mistaken], ["--initial-cluster-token=other"])
    wait_for(mistaken.spawn().known_members, "the restored member to start")
    time.sleep(0.3)
    run.put("red")
    run.stop()
    run.check(f"{mistaken.name} (belongs to another cluster|.*{CARRIED_ON})", loses_writes=False)


@pytest.mark.parametrize("kind", KINDS)
def test_a_drill_beside_a_serving_cluster_loses_nothing(kind):
    run = Recovery(kind)
    run.put_everywhere("green", "yellow")
    drill = Cluster([kind], flags=run.cluster.flags)
    [member] = drill.members
    member.name = "drill"
    drill.introduce(member, [member], "new")
    pathlib.Path(member.directory).mkdir(exist_ok=True)
    run.restore(run.backup, [member])
    member.start()
    assert run.get(member) == "blue"
    time.sleep(0.3)
    member.stop()
    run.other_logs = [member.log]
    run.stop()
    run.check("A second cluster was restored from a snapshot", loses_writes=False)


@pytest.mark.parametrize("writes", [["red"], ["red", "pink"]], ids=["lower revision", "same revision"])
@pytest.mark.parametrize("kind", KINDS)
def test_going_back_to_the_old_directories_loses_none_of_their_writes(kind, writes):
    run = Recovery(kind, size=3 if len(writes) == 1 else 1)
    run.put_everywhere("green", "yellow")
    run.stop()
    old_data = run.copy_directories()
    run.restore(run.backup)
    run.start()
    run.put_everywhere(*writes)
    run.stop()
    run.use_directories(old_data)
    run.start()
    assert run.get() == "yellow"
    time.sleep(0.3)
    run.stop()

    # The logs can only tell the two directories apart by the revisions that they stopped at.
    texts = run.check("", loses_writes=False)
    if kind != "ours" or len(writes) == 2:
        assert HEALTHY not in texts.pop("logs")
    assert all(CARRIED_ON in text.partition("\n")[0] for text in texts.values()), texts


# ---- Several incidents


@pytest.mark.parametrize("kind", KINDS)
def test_a_forced_cluster_comes_before_a_fault_that_was_repaired(kind):
    """These are the steps of tutorial 7."""
    run = Recovery(kind)
    run.cluster.flags.append("--strict-reconfig-check=false")
    wiped = run.cluster.followers()[0]
    wiped_id = run.cluster.identity(wiped)
    wiped.kill()
    shutil.rmtree(wiped.directory)
    snapshots.refusal(wiped)

    run.cluster.ask("MemberRemove", pb.MemberRemoveRequest(ID=wiped_id), already="etcdserver: member not found")
    run.cluster.ask("MemberAdd", pb.MemberAddRequest(peerURLs=[wiped.peer_url]), "etcdserver: Peer URLs already exists")
    shutil.rmtree(wiped.directory, ignore_errors=True)
    run.cluster.introduce(wiped, run.members, "existing")
    wiped.start()

    survivor = next(member for member in run.cluster.followers() if member is not wiped)
    others = [member for member in run.members if member is not survivor]
    assert run.get(survivor) == "blue"
    survivor.stop()
    run.put("green")
    run.stop(others)
    survivor.flags = ["--force-new-cluster"]
    survivor.start()
    survivor.stop()
    run.check(f"{survivor.name} was forced to form a new cluster", loses_writes=True)
    assert f"ALSO FOUND: {wiped.name} has lost its data directory" in explain(*run.logs)


def test_a_crash_comes_before_a_restore_of_the_day_before():
    run = Recovery(size=1)
    [member] = run.members
    run.stop()
    run.restore(run.backup)
    run.start()
    member.kill()
    log = pathlib.Path(member.log)
    earlier = log.read_text()
    run.start()
    run.stop()
    assert "restored" in explain(member.log).partition("\n")[0]

    def day_before(match):
        return f'"ts":"{datetime.date.fromisoformat(match[1]) - datetime.timedelta(days=1)}'

    log.write_text(re.sub(r'"ts":"([\d-]{10})', day_before, earlier) + log.read_text()[len(earlier) :])
    text = explain(member.log)
    assert "was killed" in text.partition("\n")[0] and "ALSO FOUND: The cluster was restored" in text, text


def test_a_playgrounds_faults_are_listed_with_their_effects():
    with Prompt("explained") as prompt:
        prompt.put("color blue")
        leader = re.search(r"n\d", prompt.type("kill leader"))[0]
        other = next(name for name in prompt.names if name != leader)
        prompt.put("color green")
        prompt.type(f"start {leader}")
        prompt.type(f"isolate {other}")
        prompt.type("heal")

        def explanation():
            text = explain(prompt.directory, "--width=300")
            return f"{other} reaches all members again" in text and f"{leader} restarts" in text and text

        text = wait_for(explanation, "the repair to be traced")
        print(text)
        events = re.findall(r"^  - \d\d:\d\d:\d\d\S* (.*)", text.partition("EVIDENCE")[0], re.M)
        expected = f"{leader} crashes.* is elected leader.*{other} is partitioned from n.*{other} reaches all"
        assert re.search(expected, " ".join(events)) and f"{leader} restarts." in events, text
        assert len([event for event in events if event.startswith(f"{other} is partitioned")]) == 1, text

        # The command must work as printed, and draw the requests that only traces have.
        command = shlex.split(re.search(r"\$ visualizer (timeline .*)", text)[1])
        assert command == ["timeline", f"{prompt.directory}/trace"] and "color green" in printed(*command), text
