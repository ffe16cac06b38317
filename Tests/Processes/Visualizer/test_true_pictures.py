"""test_true_pictures.py: the diagrams of real playgrounds are true, and name their reasons.

    ETCD_TEST_SEEDS=100 pytest Tests/Processes/Visualizer/test_true_pictures.py -k random    more random runs

A diagram is compared with what the test has typed, what the client was told, and the logs of the members
(playground_truth.py). On a busy machine, elections happen that no command has caused, and commands fail. The checks
therefore test only what a diagram claims, and wait for what it must show. Set ETCD_PICTURES to a directory to keep the
diagrams of the random runs.
"""

import functools
import glob
import html
import itertools
import os
import pathlib
import random
import re
import time

import pytest
from piped_prompt import Prompt, flat
from plain_pictures import layout_problems, svg_texts
from playground_truth import CLOCK_ERROR, named
from recorded_clusters import read_events
from replay_tables import ReplayTables, poor_sentences
from test_true_headlines import roles, settle, written
from trace_polling import eventually

from harness.members import PATIENCE, wait_for
from harness.servers import IS_LONG, wanted_seeds, work_directory
from harness.ui.ladder import time_of
from harness.ui.visualizer import demos, printed

pytestmark = pytest.mark.slow


# ---- One check for each mistake that people have found


def test_a_pause_is_drawn_above_the_timeout_that_it_causes():
    with Prompt("pause") as prompt:
        prompt.type("load")
        # On a busy machine, the last election can have another reason than the pause. Such a round does not count.
        rounds = 0
        for _ in range(20):
            old_leader = prompt.until("pause leader", r"(n\d) is paused")[1]
            prompt.until("status", rf"\n(?!{old_leader})n\d +leader")
            time.sleep(1)
            prompt.type("heal")
            diagram = prompt.until("draw election --details", r".*Votes for.*")[0]
            if re.search(
                rf"^The leader {old_leader} was paused.*timer ran out, [\d.]+ m?s after {old_leader}'s last message",
                flat(diagram),
            ):
                assert 0 < diagram.find("paused leader") < diagram.rfind("RequestVote"), (
                    f"the pause should come first:\n{diagram}"
                )
                if (rounds := rounds + 1) == (3 if IS_LONG else 1):
                    return
        pytest.fail(f"the pause should be named as the cause:\n{diagram}")


def test_a_leader_that_restarts_after_an_election_is_drawn_as_down_during_it():
    with Prompt("restart") as prompt:
        prompt.type("load")
        old_leader = prompt.until("status", r"\n(n\d) +leader")[1]
        prompt.type(f"kill {old_leader}")
        term = prompt.until("status", rf"\n(?!{old_leader})n\d +leader +(\d+)")[1]
        prompt.type("start")
        diagram = prompt.until("draw election --details", r".*Votes for.*")[0]
        # On a busy machine, another election can follow, and the diagram then shows that one.
        assert " restarted" not in diagram or diagram.find(f"LEADER, term {term}") < diagram.find(" restarted"), (
            f"the restart should come last:\n{diagram}"
        )


def test_the_first_commit_of_a_new_leader_is_not_taken_from_later_in_a_long_trace():
    with Prompt("first-commit") as prompt:
        prompt.type("load")
        old_leader = prompt.until("kill leader", r"(n\d) was killed")[1]
        prompt.until("status", rf"\n(?!{old_leader})n\d +leader")
        size = written(prompt)
        wait_for(lambda: written(prompt) > size + 7e6, "more events than one picture reads", 5 * PATIENCE)
        prompt.type("load stop")
        diagram = prompt.type("draw election")
        assert (victories := re.findall(VICTORY, flat(diagram))), diagram
        winner, term, *_ = victories[-1]

        # It usually takes a few milliseconds, but a busy machine can take any time, so we compare with the winner's own
        # events.
        winner_id = prompt.truth.ids()[winner]
        events = [event for event in read_events(prompt.directory) if event["member"] == winner_id]
        won = next(event for event in events if event.get("role") == "leader" and event["term"] == int(term))
        commit = next(event for event in events if event["event"] == "commit-advanced" and event["seq"] > won["seq"])
        shown = time_of(diagram, f"{winner} committed .* first entry") - time_of(diagram, f"{winner} won term")
        assert shown == pytest.approx((commit["mono"] - won["mono"]) / 1e9, abs=0.002), diagram


def test_the_live_page_does_not_claim_that_a_log_lacks_the_entries_of_forgotten_events():
    with Prompt("entries") as prompt:
        prompt.type("load")
        wait_for(lambda: int(re.search(r"load: (\d+)", prompt.type("status"))[1]) > 100, "100 writes", 3 * PATIENCE)
        prompt.type("pause leader")
        prompt.until("put color blue", "OK")
        prompt.type("heal")
        wait_for(lambda: int(re.search(r"load: (\d+)", prompt.type("status"))[1]) > 400, "400 writes", 3 * PATIENCE)
        prompt.type("load stop")
        check_replay(prompt.live(), prompt)


@pytest.mark.prerelease
def test_a_write_is_found_although_some_members_apply_it_much_later():
    with Prompt("heal", members=5) as prompt:
        prompt.type("load")
        leader = prompt.until("status", r"\n(n\d) +leader")[1]
        minority = [leader, next(name for name in prompt.names if name != leader)]
        for name in minority:
            for other in set(prompt.names) - set(minority):
                prompt.type(f"cut {name} {other}")
        prompt.until("put color green", "OK")
        size = written(prompt)
        wait_for(lambda: written(prompt) > size + 12e6, "more events than one picture reads", 5 * PATIENCE)
        prompt.type("heal")
        prompt.type("load stop")

        # Wait until all five members report the same index.
        prompt.until("status", r"(?:\nn\d +\w+ +\d+ +(\d+) [^\n]*)(?:\nn\d +\w+ +\d+ +\1 [^\n]*){4}")
        diagram = prompt.type("draw write color --details")
        assert "put color" in diagram, f"the write should be drawn:\n{diagram}"
        diagram = prompt.type("draw write")
        assert diagram.startswith("`put color"), f"the user's write is the subject, and not one of the load:\n{diagram}"


def test_an_election_names_a_hanging_disk_that_was_slow_before():
    with Prompt("disk") as prompt:
        prompt.type("load")
        # On a busy machine, the leader can lose an election before it notices its disk.
        for _ in range(10):
            old = prompt.until("slow-disk leader 20", r"on (n\d) takes")[1]
            prompt.until(f"hang-disk {old}", "until `")
            prompt.until("status", rf"\n{old} [^\n]* lagging ")
            prompt.until("status", rf"\n(?!{old})n\d +leader")
            diagram = prompt.until("draw election --details", r".*Votes for.*")[0]
            if re.search(
                rf"{old}'s disk started hanging.*{old} (started handing over to n.|stepped down), because its disk",
                flat(diagram),
            ):
                return
            prompt.type("heal")
        pytest.fail(f"the disk should be named:\n{diagram}")


@pytest.mark.etcd
def test_a_transaction_is_found_by_each_key_and_shows_its_comparisons():
    with Prompt("txn", members=1) as prompt:
        revision = prompt.put("/a 1")
        for text, key, lines in [
            (
                'mod("/a") = "280"\n\nput /b 1\n\nget /a\n\n',
                "/a",
                [f"if mod_revision(/a) = 280: no, it is {revision}", "else: 1 operation"],
            ),
            (
                'value("/a") != "2"\ncreate("/c") = "0"\n\nput /d 1\n\n\n',
                "/d",
                [
                    'if value(/a) != "2": yes, it is "1"',
                    "if create_revision(/c) = 0: yes, the key does not exist",
                    "then: 1 operation",
                ],
            ),
            (
                'version("/a") > "0"\nversion("/e") > "0"\n\nput /f 1\n\n\n',
                "/e",
                ["if version(/e) > 0: no, the key does not exist", "else: nothing"],
            ),
        ]:
            prompt.transaction(text)
            prompt.until(
                f"draw write {key} --details", ".*".join(r"\s+".join(map(re.escape, line.split())) for line in lines)
            )
            for diagram in ("write", "timeline"):
                drawn = flat(printed(diagram, "--details", "--keys", key, *prompt.traces))
                assert all(line in drawn for line in lines), f"`{diagram} --keys {key}` should show {lines}: {drawn}"


def test_pictures_of_some_keys_show_only_their_watchers_and_long_keys_stay_distinct():
    prefixes = ["/registry/pods/", "/registry/services/", *(f"/other/{number}/" for number in range(9))]
    with Prompt("watchers", members=1) as prompt:
        for prefix in prefixes:
            prompt.type(f"watch {prefix}*")

        def drawn(*words):
            return printed(*words, "--details", "--width", "200", *prompt.traces)

        wait_for(lambda: drawn("timeline", "--all").count("creates watcher") == len(prefixes), "all watchers")
        prompt.type("data kubernetes")
        wait_for(
            lambda: "sends watcher" in drawn("timeline", "--keys", "/registry/pods/default/web-7d4b9c-3"),
            "the last watch event",
        )

        # With --keys, the timeline, the MVCC table and the replay show only the pods' watcher and the three pods.
        timeline = drawn("timeline", "--keys", "/registry/pods")
        ((watcher, keys),) = re.findall(r"creates watcher (\S+) on (\S+)", timeline)
        assert keys == prefixes[0] and set(re.findall(r"sends watcher (\S+)", timeline)) == {watcher}, (
            f"other watchers:\n{timeline}"
        )
        table = drawn("mvcc", "--keys", "/registry/pods")
        assert len(re.findall(r"watch \S+ --prefix", table)) == 1 and "was sent 3 changes" in table, (
            f"one watcher of the pods:\n{table}"
        )
        tables = ReplayTables(printed("replay", "--keys", "/registry/pods", *prompt.traces))
        shown = {row["keys"] for row in tables["watchers"]} | {row["key"] for row in tables["revisions"]}
        assert len(shown) == 4 and all(key.startswith(prefixes[0]) for key in shown), f"the replay shows {shown}"
        events = [step for step in tables["events"] if f"sends watcher {watcher} " in step["text"]]
        assert events and all(f"writes {prefixes[0]}" in step["reason"] for step in events), (
            f"the causes of watch events: {events}"
        )
        assert not (poor := poor_sentences(tables["events"])), "\n".join(poor[:10])

        # Without it, the text has every key in full. An image may abbreviate them with "…", but each must still
        # identify exactly one stored key.
        table = drawn("mvcc")
        stored = set(re.findall(r"(?m)^/\S+$", prompt.type("get /* --keys-only")))
        assert stored and set(re.findall(r"(?m)^/\S+", table)) == stored, table
        labels = [label for label, _, _ in svg_texts(drawn("mvcc", "--format=svg"))]
        names = {label for label in labels if re.fullmatch(r"[^ {]+/\S+", label)}
        assert "All keys start with /registry/." in " ".join(labels) and len(names) == len(stored), labels
        for name in names:
            fitting = [
                key for key in stored if re.fullmatch("/registry/" + ".+".join(map(re.escape, name.split("…"))), key)
            ]
            assert len(fitting) == 1, f"`{name}` fits {fitting}"


def test_a_member_whose_last_events_are_not_written_yet_is_not_called_killed():
    lines = printed("demo", "election", "--format", "ndjson").splitlines()
    unwritten = [line for line in lines if '"member":"2"' in line][-12:]
    path = pathlib.Path(work_directory(), "late.ndjson")
    path.write_text("".join(f"{line}\n" for line in lines if line not in unwritten))
    diagram = flat(printed("election", "--details", "--from", str(path)))
    assert "The trace of n2 ends early" in diagram and "killed" not in diagram, diagram[-400:]


def test_all_sentences_of_all_demos_explain_something():
    assert (names := demos())
    for demo in names:
        page = printed("demo", demo, "--format", "html")
        poor = poor_sentences(ReplayTables(page)["events"])
        assert not poor, f"{demo} has {len(poor)} poor sentences:\n" + "\n".join(poor[:10])


# ---- Random commands

KINDS = ["election", "replication", "write", "read", "mvcc"]
#: How each fault is named: as an event, and as the reason for another one.
EVENTS = {
    "crash": "crashes",
    "pause": "is paused",
    "cut": "is partitioned",
    "slow": "gets a slow disk",
    "hang": "gets a hanging disk",
}
REASONS = [
    ("crash", r"(n\d) has crashed"),
    ("crash", r"trace of (n\d) ends early: it was killed"),
    ("pause", r"(n\d) was paused"),
    ("cut", r"(n\d)(?: n\d)* (?:was|were) (?:partitioned|isolated)"),
    ("slow", r"(n\d)'s disk was slowed"),
    ("hang", r"(n\d)'s disk was made to hang"),
]
NAMES = r"(?:n\d, )*(?:n\d and )?n\d"
#: How an episode diagram names each fault: as a step, as the reason for a catch-up, and in the heading of a lane.
CAPTIONS = [
    ("crash", r"(n\d) crashed"),
    ("crash", r"(n\d) was down"),
    ("crash", r"(n\d): down"),
    ("pause", r"(n\d) was paused"),
    ("pause", r"(n\d): paused"),
    ("cut", r"network partitioned ([^.]*)"),
    ("cut", r"network (?:lost the|split into) ([^.]*)"),
    ("cut", r"(n\d): (?:isolated|no link)"),
    ("cut", r"(n\d) (?:was isolated|was cut off|had no link)"),
    ("slow", r"(n\d)'s disk slowed"),
    ("slow", r"(n\d): slow disk"),
    ("hang", r"(n\d)(?:'s disk started hanging| had a hanging disk)"),
    ("hang", r"(n\d): disk hangs"),
]
#: Who led which term. In a ladder's heading, the term is on the next line, in the same column.
LEADER = (
    r"(n\d) (?:was leader in|won|won the election for|added entr[\w ]+ as leader of"
    r"|appended it to its log at index \d+, in) term (\d+)"
)
HEADING = r"(?m)^(.*)(n\d): LEADER.*\n(.*)"
VICTORY = rf"(n\d) won term (\d+) with (\d) of \d votes \(({NAMES})\)"
TALLY = r"Votes for (n\d) in term (\d+): ([^:]*)"
YES_VOTE = r"(n\d) yes"
REVISION = r"^`put (\S+) (\S+)` succeeded.* creating revision (\d+)"
SAVED = r"(n\d) saved it to disk"
QUORUM = rf"a majority has it on disk \(({NAMES})\)|({NAMES}) had entry \d+ on disk"


def labeled_words(picture):
    """Flattens a diagram so that `n1: down` only appears as n1's own label, whether on a lane or a log."""
    # The last lane's name would otherwise run into the second line of another lane's heading.
    return flat(re.sub(r"(?m)^(n\d),(?! n\d)", r"\1:", re.sub(r"(?m)(n\d): *$", r"\1", picture)))


def check_faults(picture, truth):
    """A diagram without times may name only faults that were done at some time."""
    for kind, pattern in [*REASONS, *CAPTIONS, *((kind, rf"(n\d) {words}") for kind, words in EVENTS.items())]:
        for member in set(named(" ".join(re.findall(pattern, labeled_words(picture))))):
            assert truth.had(member, kind), f"no {kind} was done to {member}:\n{picture}"


def leaders_in_heading(picture):
    """Returns (name, term) for each lane that's headed LEADER. The term is directly below that label."""
    return [
        (name, term)
        for left, name, below in re.findall(HEADING, picture)
        for term in re.findall(r"term (\d+)", below[len(left) :][: len("n1: LEADER")])
    ]


def check_leader(name, term, truth, leaders):
    # A leader that is killed or paused at once may not have logged its election.
    assert (name, term) in leaders or truth.had(name, "crash") or truth.had(name, "pause"), (
        f"{name} has not led term {term}"
    )


def check_election(prompt):
    """Every vote in the election diagram must be in the voter's WAL, and every winner must really have led."""
    truth = prompt.truth
    diagram = check_plain("election --details", prompt)
    for candidate, term, replies in re.findall(TALLY, flat(diagram)):
        for voter in re.findall(YES_VOTE, replies):
            assert (int(term), candidate) in truth.stored(voter)[1], f"{voter} has not stored this vote:\n{diagram}"
        if f"{candidate} in term {term}: {replies}: a majority" in flat(diagram):
            check_leader(candidate, int(term), truth, truth.leaders())


def check_write(key, prompt):
    """Checks the faults, revision and quorum in the diagram of a key's write. Returns its text, or "" if none."""
    truth = prompt.truth
    path = f"{prompt.cli.directory}.svg"
    reply = prompt.type(f"draw write {key} {path} --details")
    svg = pathlib.Path(path).read_text() if "The diagram is" in reply else ""
    diagram = flat(html.unescape(" ".join(re.findall(r"<text[^>]*>([^<]*)", svg))))

    # The diagram may only lack the request if the write failed or its events are gone.
    latest = [write for write in truth.writes if write.key == key][-1]
    if "returned an error. Its arrival isn't in the traces" in diagram and not latest.is_acknowledged:
        return diagram
    if "This is request" not in diagram:
        # A killed member loses its last events. One that has run under load for minutes deletes its first ones.
        has_crashed = any(truth.had(name, "crash") for name in truth.names)
        first_files = glob.glob(f"{prompt.directory}/trace/*-000001-000001.ndjson")
        was_acknowledged = any(write.key == key and write.is_acknowledged for write in truth.writes)
        assert not was_acknowledged or has_crashed or len(first_files) < len(truth.names), (
            f"the write of {key} is missing: {reply}"
        )
        return ""

    check_faults(diagram, truth)
    if match := re.search(r"creating revision (\d+)", diagram):
        assert truth.allows(int(match[1]), key), f"{key} does not have revision {match[1]}: {truth.writes}"
    if match := re.search(QUORUM, diagram):
        assert 2 * len(named(match[0])) > len(truth.names), f"not a majority: {match[0]}"
        check_copies(key, named(match[0]), truth)
    return diagram


def check_copies(key, holders, truth):
    for name in holders:
        assert any(key.encode() in data for data in truth.stored(name)[0].values()), (
            f"{key} is not in the WAL of {name}"
        )


def check_times(steps, truth):
    """Each fault is shown when it was typed, and is a reason only while it lasts."""
    shown = []
    for step in steps:
        member = step["member"]
        when = step["wall"]
        description = f"`{step['text']}` because `{step['reason']}`"

        # A step that announces a fault must come when that fault began.
        for kind, words in EVENTS.items():
            if step["text"].startswith(f"{member} {words}"):
                shown.append((member, kind, when))
                assert truth.began(member, kind, when), f"`{step['text']}` at {when}, but the faults are {truth.faults}"

        # A fault that's given as a reason must be active. If a member timed out on a silent leader, a crash anywhere in
        # that silence counts, and the fault must be on one of those two members.
        if step["reason"] and not step["reasonPrefix"].startswith("It is delayed"):
            silence = re.search(r"leader (n\d) for ([\d.]+) s", step["reason"])
            for kind, culprit in named_faults(step["reason"]):
                since = when - (float(silence[2]) if silence and kind == "crash" else 0)
                assert truth.had(culprit, kind, since, when), (
                    f"{description} at {when}, but the faults are {truth.faults}"
                )
                assert not silence or culprit in (member, silence[1]), (
                    f"{description}: this fault separates other members"
                )

    # Conversely, every fault must be shown, unless the member's trace ends before it or a crash may have lost the
    # event.
    last_event_time = {step["member"]: step["wall"] for step in steps}
    for fault in (fault for fault in truth.faults if fault.is_new):
        if fault.begun + CLOCK_ERROR < last_event_time.get(fault.member, 0) and (
            fault.kind == "crash" or not truth.had(fault.member, "crash", fault.begun)
        ):
            times = [when for member, kind, when in shown if (member, kind) == (fault.member, fault.kind)]
            assert any(fault.typed - CLOCK_ERROR <= when <= fault.begun + CLOCK_ERROR for when in times), (
                f"{fault} is shown at {times}"
            )


@functools.cache
def named_faults(reason):
    return [(kind, member) for kind, pattern in REASONS for member in re.findall(pattern, reason)]


def check_replay(tables, prompt):
    """Checks a replay's faults, roles, Raft logs, revisions and captions against what really happened."""
    truth = prompt.truth
    steps = tables["events"]
    begin = prompt.begin()
    leaders = truth.leaders()
    stored = {name: truth.stored(name)[0] for name in truth.names}

    # A step's time is in microseconds since the first event.
    for step in steps:
        step["wall"] = begin + step["time"] / 1e6
    check_times(steps, truth)

    for row in tables["roles"]:
        name = row["member"]
        role = row["role"]
        when = steps[row["startEvent"]]["wall"]
        if role == "leader":
            check_leader(name, row["term"], truth, leaders)
        elif kind := {"down": "crash", "paused": "pause"}.get(role):
            assert truth.had(name, kind, when, when), f"{name} is not {role} at {when}: {truth.faults}"

    # Without a snapshot, nothing was compacted, so a complete log starts at index 1.
    has_snapshots = glob.glob(f"{prompt.directory}/*/data/member/snap/*.snap")
    for row in tables["logs"]:
        assert not row["isComplete"] or row["first"] == 1 or has_snapshots, (
            f"the log of {row['member']} does not begin at {row['first']}"
        )
        assert row["commit"] <= row["last"], (
            f"a log seems to lack committed entries: {row} at `{steps[row['startEvent']]['text']}`"
        )

    # An applied entry must be in a majority of the WALs.
    applied = re.findall(r" applies entry (\d+)@(\d+)", "\n".join(step["text"] for step in steps))
    assert applied
    for term, index in {(int(term), int(index)) for index, term in applied}:
        copies = sum((term, index) in log for log in stored.values())
        # Each member creates the entries of the first term itself, and may apply them before it has stored them.
        assert term == 1 or 2 * copies > len(stored), f"no majority has stored {index}@{term}"

    for row in tables["revisions"]:
        assert row["key"] in truth.keys and truth.allows(row["revision"], row["key"], row["value"]), (
            f"{row} is not in {truth.writes}"
        )
    assert not (poor := poor_sentences(steps)), "\n".join(poor[:10])


def check_plain(kind, prompt):
    """Returns the text of a default diagram, after a comparison with the truth."""
    truth = prompt.truth
    diagram = prompt.type(f"draw {kind}")
    words = flat(diagram)

    # A diagram with a "More:" footer must fit a screen of 80 columns and 46 lines.
    assert max(map(len, diagram.splitlines())) <= 80 and diagram.count("\n") <= 46 or "More:" not in diagram, (
        f"too large:\n{diagram}"
    )
    check_faults(diagram, truth)
    for name, term in re.findall(LEADER, words) + leaders_in_heading(diagram):
        check_leader(name, int(term), truth, truth.leaders())
    for winner, term, count, voters in re.findall(VICTORY, words):
        assert len(named(voters)) == int(count), diagram
        for voter in named(voters):
            assert (int(term), winner) in truth.stored(voter)[1], f"{voter} has not stored this vote:\n{diagram}"
    if match := re.search(REVISION, words):
        assert truth.allows(int(match[3]), match[1], match[2]), f"{truth.writes}:\n{diagram}"
        check_copies(match[1], re.findall(SAVED, words), truth)
    return diagram


def test_the_patterns_for_random_runs_match_real_diagrams():
    """The checks above only look at sentences that they recognize, so new wording would silently turn them off."""
    with Prompt("patterns") as prompt:

        def wait_for_matches(patterns, *kinds):
            """Keeps writing and drawing these kinds of diagram until every pattern has matched once."""
            missing = set(patterns)
            values = itertools.count()

            def check():
                prompt.type(f"put color {next(values)}")
                for words in (labeled_words(check_plain(kind, prompt)) for kind in kinds):
                    missing.difference_update([pattern for pattern in missing if re.search(pattern, words)])
                assert not missing, f"after {prompt.history()}, no diagram matches {missing}"

            eventually(check)

        wait_for_matches([LEADER, VICTORY, TALLY, REVISION, SAVED], "election --details", "write")
        wait_for(
            lambda: re.search(f"(?:{QUORUM}).*creating revision", check_write("color", prompt)), "the quorum of a write"
        )
        assert re.search(YES_VOTE, flat(prompt.until("draw election --details", r".*Votes for.*")[0]))
        assert leaders_in_heading(prompt.type("draw write"))
        for kind, commands in [
            ("slow", ["slow-disk follower 20"]),
            ("hang", ["hang-disk follower"]),
            ("pause", ["pause follower"]),
            ("cut", ["cut {0} {1}", "isolate {0}"]),
            ("crash", ["kill follower"]),
        ]:
            followers = roles(prompt)[1]
            for command in commands:
                prompt.until(command.format(*followers), "^(?!.*Error)")
                time.sleep(0.3)
            wait_for_matches(
                [pattern for fault, pattern in CAPTIONS if fault == kind], "election --details", "write", "replication"
            )
            settle(prompt)


def check_diagrams(prompt, name):
    truth = prompt.truth
    for kind in KINDS:
        check_plain(kind, prompt)
    check_election(prompt)
    check_write(max(truth.keys), prompt)
    for kind in ("read", "replication", "timeline", "mvcc"):
        check_faults(prompt.type(f"draw {kind} --details"), truth)
    check_replay(prompt.live(), prompt)
    if directory := os.environ.get("ETCD_PICTURES"):
        pathlib.Path(directory, f"{name}.txt").write_text(prompt.history())
        for kind in ("election", f"write {max(truth.keys)}", "read", "replication", "mvcc"):
            prompt.type(f"draw {kind} {directory}/{name}-{kind.split()[0]}.png")


def random_fault(choose, names):
    one, other = choose.sample(names, 2)
    member = choose.choice(["leader", "leader", one])
    return choose.choice(
        [
            f"kill {member}",
            f"pause {member}",
            f"isolate {member}",
            f"cut {one} {other}",
            f"partition {one} {other}",
            f"slow-disk {member} 200",
            f"hang-disk {member}",
        ]
    )


def random_repair(choose, truth):
    """A command that ends the faults of a single member or link."""
    verbs = {"pause": "resume", "slow": "heal", "hang": "heal"}
    repairs = [f"{verbs[fault.kind]} {fault.member}" for fault in truth.faults if fault.kind in verbs]
    return choose.choice(repairs + [f"heal {one} {other}" for one, other in sorted(truth.cuts)] or ["status"])


def random_run(seed, members):
    """A few faults under load. The diagrams are drawn while the faults last, or after they have ended."""
    generator = random.Random(seed)
    with Prompt(f"random-{seed}", members) as prompt:
        try:
            prompt.type(f"put key1 {generator.randrange(1000)}")
            prompt.type("load")
            for _ in range(generator.choice([1, 2, 2, 3])):
                prompt.type(random_fault(generator, prompt.names))
                time.sleep(generator.uniform(0, 3))
            if generator.random() < 0.5:
                prompt.type(random_repair(generator, prompt.truth))
            prompt.type(generator.choice([f"put key2 {generator.randrange(1000)}", "del key1"]))
            if draws_during_faults := generator.random() < 0.5:
                check_diagrams(prompt, seed)
            prompt.type("heal")
            prompt.type("start")
            assert "LOST" not in prompt.type("load stop"), "confirmed writes were lost"
            if not draws_during_faults:
                check_diagrams(prompt, seed)
            prompt.type(f"replay {prompt.cli.directory}.html")
            check_replay(ReplayTables(pathlib.Path(f"{prompt.cli.directory}.html").read_text()), prompt)
        except AssertionError as error:
            raise AssertionError(f"after {prompt.history()}:\n{error}") from error


@pytest.mark.parametrize("members", [3, 5])
@pytest.mark.prerelease
def test_pictures_of_random_faults_claim_nothing_false(members):
    count, first = wanted_seeds(1, 100)
    for number in range(first, first + count):
        # Three members get the even seeds, and five the odd ones.
        random_run(2 * number - (members == 5), members)


@pytest.mark.parametrize("members", [1, 3, 7])
@pytest.mark.prerelease
def test_plain_pictures_of_random_sessions_fit_a_screen_and_a_slide(members):
    count, first = wanted_seeds(1, 100)
    for seed in range(first, first + count):
        generator = random.Random(10 * seed + members)
        with Prompt(f"plain-{seed}", members) as prompt:
            prompt.until("put color blue", "OK")
            if members > 1:
                prompt.type(random_fault(generator, prompt.names))
                time.sleep(generator.choice([0, 2.5]))
            prompt.type(f"put {generator.choice(['color', '/config/db/url'])} {generator.randrange(1000)}")
            prompt.type("heal")
            prompt.type("start")
            prompt.until("get color", "color\n")
            for kind in KINDS:
                check_plain(kind, prompt)
            # The three forms must show the same traces.
            prompt.type("stop")
            for kind, level in itertools.product(KINDS, [[], ["--lecture"]]):
                png = pathlib.Path(work_directory(), "plain.png")
                printed(kind, *level, *prompt.traces, "-o", png)
                text = printed(kind, *level, *prompt.traces)
                problems = layout_problems(
                    text,
                    printed(kind, *level, *prompt.traces, "--format", "svg"),
                    png.read_bytes(),
                    is_space_time=bool(level) and kind in ("election", "write", "read"),
                )
                assert not problems, f"after {prompt.history()}: {problems}\n{text}"
