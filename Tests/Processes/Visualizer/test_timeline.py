"""test_timeline.py: the timeline of a real cluster shows what we did to it, and its numbers open the right episodes.

A busy machine adds elections and delays traces, so these tests look up episode numbers and redraw until the traces have
caught up. test_true_headlines.py checks the timelines of random runs.
"""

import dataclasses
import html
import re
import resource
import subprocess
import threading
import time
from pathlib import Path

import pytest
from piped_prompt import DELETED, MISSING, Prompt, flat
from test_true_headlines import roles, settle, succeeds_quickly, written
from timeline_checks import check_timeline, leaders
from timeline_faults import check_faults
from timeline_requests import check_requests
from timeline_rows import parse
from timeline_zoom import read_rows
from trace_polling import eventually

from harness.members import PATIENCE, Cluster, wait_for
from harness.servers import CHECKS_TIMING, program, work_directory
from harness.ui.visualizer import printed, visualizer

pytestmark = pytest.mark.slow

SCREEN_LINES = 46
#: Traces of this size are too long for a diagram to read in full.
LONG_TRACE_BYTES = 7e6


@pytest.fixture
def prompt():
    with Prompt("timeline") as prompt:
        prompt.until("put color blue", "OK")
        yield prompt


@pytest.fixture(scope="module")
def scripted():
    """A run with crashes, a pause, network faults and a slow disk. Tests share it, so they only draw."""
    with Prompt("scripted") as prompt:
        # A killed member loses the events it hasn't written yet, so we wait for each put to appear.
        prompt.until("put color blue", "OK")
        row_of(prompt, "put color blue.*revision")
        for number, fault in enumerate(
            ["kill leader", "pause follower", "isolate follower", "cut n1 n2", "slow-disk n3 20", "kill n1", "kill n2"]
        ):
            time.sleep(0.3)
            prompt.until(fault, "^(?!.*Error)")
            prompt.until(f"put step {number}", "OK")
            settle(prompt)
            row_of(prompt, f"put step {number}.*revision")
        prompt.until("get color", "color\nblue")
        prompt.until("del step", DELETED)
        prompt.until("get step", MISSING)
        prompt.until("put shape round", "OK")
        row_of(prompt, "put shape round.*revision")
        yield prompt


def row_of(prompt, pattern, is_numbered=False):
    """Waits for a row whose note starts with the pattern, and returns the last such row."""

    def find():
        rows = [
            row
            for row in read_rows(prompt.directory)
            if re.match(pattern, row.note) and (row.episodes or not is_numbered)
        ]
        assert rows, f"no `{pattern}` in:\n{prompt.type('draw')}"
        return rows[-1]

    return eventually(find)


def episode_of(prompt, pattern):
    """Returns the episode number of the last numbered row that matches."""
    return row_of(prompt, pattern, is_numbered=True).episodes[-1]


def drawn(prompt, command, pattern):
    """Waits until a diagram matches, ignoring line breaks, and returns it."""

    def draw():
        diagram = prompt.type(command)
        assert re.search(pattern, flat(diagram)), diagram
        return diagram

    return eventually(draw)


def assert_same(ours, theirs):
    """Compares the playground's diagram with the visualizer's, ignoring the footnotes if the traces have grown long."""
    if "Only part of these long traces" in flat(ours):
        ours, theirs = (diagram.rpartition("\n\n")[0] for diagram in (ours, theirs))
    assert ours == theirs


def background(prompt, member, *words):
    """Starts etcdctl against one member, without the prompt knowing."""
    endpoints = re.search(r"--endpoints=(\S+)", prompt.greeting)[1].split(",")
    command = [program("etcdctl"), f"--endpoints={endpoints[prompt.names.index(member)]}", *words]
    return prompt.cli.spawn(command, stdout=subprocess.PIPE, text=True)


# ---- Lanes and episodes


def test_a_scripted_run_agrees_with_its_commands_replies_logs_and_status(scripted):
    rows = check_timeline(scripted)
    assert len(leaders(rows)) > 1 and any(row.is_outage for row in rows)
    assert len(drawn(scripted, "draw", "Writes were unavailable for").splitlines()) <= SCREEN_LINES


def test_the_comparison_rejects_a_false_timeline(scripted):
    rows = check_timeline(scripted)
    for pattern, replacement in [
        ("n1 crashes", "n3 crashes"),
        ("n2 crashes", "n2 stopped"),
        (".* isolated", ""),
        ("n1-n2", "n1-n3"),
        ("revision ", "revision 1"),
        (": blue", ": red"),
        ("^$", "link n2-n3 cut"),
    ]:
        falsified = [dataclasses.replace(row, note=re.sub(pattern, replacement, row.note)) for row in rows]
        with pytest.raises(AssertionError):
            check_faults(scripted, falsified)
            check_requests(scripted, falsified)


def test_a_put_just_before_a_kill_is_on_the_timeline(prompt):
    prompt.type("put color red\nkill leader")
    row_of(prompt, "put color red")


def test_a_note_says_what_changed_and_a_health_check_is_no_episode(prompt):
    background(prompt, "n1", "endpoint", "health").wait()
    for command in ["slow-disk n3 20", "hang-disk n3", "delay n1 5", "delay n1 10", "isolate n2", "heal n1 n2"]:
        prompt.until(command, "^(?!.*Error)")
    for note in ["n3's disk hangs", "n1 is delayed by 10 ms", "link (n1-n2|n2-n1) restored"]:
        row_of(prompt, note)
    rows = read_rows(prompt.directory)
    assert not [
        row for row in rows if re.search("recovers|no longer", row.note) or "health" in row.note and row.episodes
    ]


def test_an_orderly_stop_is_not_a_crash(prompt):
    prompt.type("stop n2")
    settle(prompt)
    assert "n2 stopped" in [row.note for row in check_timeline(prompt)]
    prompt.type("stop")
    settle(prompt)
    assert "crashes" not in drawn(prompt, "draw", "n1 stopped.*n1 restarts")


@pytest.mark.parametrize(
    ("note", "headline"),
    [
        ("put color blue", "^`put color blue` succeeded"),
        ("get color", "^`get color` returned"),
        ("n1 crashes", "n1 crashed"),
        ("n1 restarts", "n1 was down"),
    ],
)
def test_a_number_opens_the_same_episode_in_both_tools(scripted, note, headline):
    number = episode_of(scripted, note)
    assert_same(drawn(scripted, f"draw {number}", headline), printed(number, "--from", scripted.directory))


def test_the_latest_episode_is_drawn_unless_a_member_or_key_is_named(scripted):
    drawn(scripted, "draw write", "^`put shape round`")
    drawn(scripted, "draw write color", "^`put color blue`")
    drawn(scripted, "draw read", "^`get step`")
    drawn(scripted, "draw replication", "^[^.]*n2 was down")
    assert_same(
        drawn(scripted, "draw replication n1", "^[^.]*n1 was down"),
        printed("replication", "n1", "--from", scripted.directory),
    )
    assert scripted.type("draw 999").startswith("Error:")


def test_every_fault_has_its_caption_on_one_slide(scripted):
    svg = printed("timeline", "--from", scripted.directory, "--format", "svg")
    text = flat(" ".join(re.findall("<text[^>]*>([^<]*)", html.unescape(svg))))
    for caption in [
        "The leader n. crashed",
        "n. was paused",
        "partitioned n.",
        "lost the link",
        "disk slowed by 20 ms",
    ]:
        # A busy machine adds faults of its own, and a caption only names two.
        assert re.search(caption, text) or re.search("stalls|goes silent|waits for its disk", text), text
    assert "the time axis is compressed" in text, text


def test_a_slow_disk_shows_in_the_latency_of_a_load(prompt):
    prompt.type("load")
    time.sleep(1)
    for name in prompt.names:
        prompt.until(f"slow-disk {name} 300", "^(?!.*Error)")

    def slow_write_count():
        """Counts the blue dots that are above the grid line for 100 ms."""
        dot = printed("timeline", "--from", prompt.directory, "--format", "dot")
        line = re.search(r'pos="[^,]+,([^"]+)".*>100 ms<', dot)
        heights = re.findall(r'pos="[^,]+,([^"]+)".*shape=circle.*#0072B2', dot)
        return line and sum(float(height) > float(line[1]) for height in heights)

    wait_for(lambda: (slow_write_count() or 0) >= 3, "slow writes in the latency plot")
    prompt.type("load stop")

    # On a busy machine, writes can be so slow beforehand that the change isn't worth a note.
    if CHECKS_TIMING:
        row_of(prompt, r"load: median write latency goes from .* to \d{3} ms")


# ---- Leases, locks, watches and timeouts


@pytest.mark.prerelease
def test_a_lease_outlives_its_ttl_because_a_new_leader_restarts_it(prompt):
    lease = prompt.until("etcdctl lease grant 8", r"lease (\w+) granted")[1]
    prompt.until(f"etcdctl put session up --lease={lease}", "OK")
    time.sleep(2)
    prompt.until("kill leader", "was killed")
    time.sleep(8)
    pattern = (
        rf"lease …{lease[-4:]} expired after ([\d.]+) s "
        r"\(TTL 8 s, restarted by the new leader at [\d.]+ s\), deleting session"
    )

    # The lease lived 2 s under the old leader, and then its full 8 s again.
    assert float(re.match(pattern, row_of(prompt, pattern).note)[1]) >= 10
    assert "TTL restarted" in printed("timeline", "--from", prompt.directory, "--format", "svg")


def test_a_lock_passes_from_its_holder_to_the_waiter(prompt):
    # etcdctl prints the lock's key once it holds it. The timeline names a client by that key's last four digits.
    holder = background(prompt, "n1", "lock", "--ttl=600", "job")
    holder_id = holder.stdout.readline().strip()[-4:]
    waiter = background(prompt, "n2", "lock", "--ttl=600", "job")
    row_of(prompt, r"client \S+ still waits for lock job")
    holder.terminate()
    waiter_id = waiter.stdout.readline().strip()[-4:]
    row_of(prompt, f"client …{waiter_id} still holds")
    steps = [
        f"{holder_id} holds",
        f"{waiter_id} waits for",
        f"{holder_id} no longer holds",
        f"{waiter_id} holds",
        f"{waiter_id} still holds",
    ]
    assert [row.note for row in read_rows(prompt.directory) if row.note.startswith("client")] == [
        f"client …{step} lock job" for step in steps
    ]


def test_an_ordinary_key_under_the_prefix_blocks_a_lock(prompt):
    prompt.until("put job/config 1", "OK")
    background(prompt, "n1", "lock", "--ttl=600", "job")
    row_of(prompt, r"client \S+ still waits for lock job")
    prompt.until("del job/config", DELETED)
    row_of(prompt, r"client \S+ still holds lock job")


@pytest.mark.prerelease
def test_a_timeout_is_not_attributed_to_another_write_of_the_same_key(prompt):
    leader, (follower, _) = roles(prompt)
    prompt.until(f"isolate {follower}", "until `")
    other = threading.Timer(1, lambda: background(prompt, leader, "put", "color", "green").wait())
    other.start()
    assert "Error" in prompt.type(f"etcdctl put color red --endpoints={follower} --command-timeout=3s")
    other.join()
    row_of(prompt, "put color green.*: revision")


def test_a_watch_is_only_sent_the_revisions_of_its_key(prompt):
    prompt.until("watch color", "Watching")
    row_of(prompt, "watch color starts")
    other, own = (prompt.put(f"{key} red") for key in ("other", "color"))
    row_of(prompt, f"watch color is sent revision {own}$")
    assert f"watch color is sent revision {other}" not in [row.note for row in read_rows(prompt.directory)]


def test_a_write_times_out_during_an_outage(prompt):
    leader, followers = roles(prompt)
    for name in followers:
        prompt.type(f"kill {name}")
    assert "Error" in prompt.type(f"etcdctl put color red --endpoints={leader} --command-timeout=2s")
    arrival = row_of(prompt, f"put color red via {leader}$")
    end = row_of(prompt, r"put color red: (client gave up|failed.*) after")
    assert arrival.is_outage and end.is_outage and "committed anyway" not in end.note
    drawn(prompt, "draw", r"Writes are unavailable at the end\. \d+ requests? failed")
    drawn(prompt, f"draw {arrival.episodes[0]}", "^`put color red` returned an error")


# ---- Episodes show a member's state at the right moment


@pytest.mark.prerelease
def test_a_late_commit_is_drawn_with_its_quorum(prompt):
    # On a busy machine, the leader can step down before the write arrives.
    def commit_late():
        settle(prompt)
        leader, followers = roles(prompt)
        for name in followers:
            prompt.type(f"kill {name}")
        assert not succeeds_quickly(prompt, "put color red", leader)
        prompt.type(f"start {followers[0]}")
        return prompt.until("get color", r"color\n(\w+)")[1] == "red"

    wait_for(commit_late, "a write that commits late", 5 * PATIENCE)
    diagram = drawn(prompt, "draw write", "took effect anyway.*The client gave up.* committed it")
    # If there's an election in between, the follower's fsync may not fit, but the commit still names both copies.
    saved_by = set(re.findall(r"(n\d) saved it to disk", diagram))
    assert len(saved_by) == 2 or re.search(r"n\d and n\d had entry \d+ on disk", flat(diagram)), diagram
    assert re.search(r"2 of 3 copies, a majority|on disk \(2 of 3\)", flat(diagram)), diagram
    row_of(prompt, "put color red.*committed anyway")
    drawn(prompt, f"draw {episode_of(prompt, 'n. restarts')}", "was down. It missed.*caught up in")


def test_a_resumed_leader_is_not_labeled_as_paused_while_it_answers_a_read(prompt):
    leader, _ = roles(prompt)
    prompt.until(f"pause {leader}", "until `")
    reader = background(prompt, leader, "get", "color", f"--command-timeout={PATIENCE}s")
    row_of(prompt, f"get color via {leader}")
    row_of(prompt, rf"(?!{leader})n\d wins term")
    prompt.until("heal", "have ended")
    reader.wait(2 * PATIENCE)
    diagram = drawn(
        prompt, f"draw {episode_of(prompt, f'get color via {leader}')}", f"{leader} resumed.*{leader} replied"
    )
    # The lane starts out paused. It must change in the step that resumes the member.
    step = re.search(rf"(?m)^(\d+) +{leader} resumed", diagram)[1]
    before, after = re.split(rf"(?m)^{step} ", diagram.split("\n\n")[1])
    assert "paused" in before and "paused" not in after and re.match(".*(LEADER|runs again)", after), diagram


def test_prefixes_counts_and_read_marks(prompt):
    for pair in ("/c/a 1", "/c/b 1", "/c/a 2"):
        revision = prompt.put(pair)
    diagram = drawn(prompt, "draw mvcc /c/*", "/c/a 1 .* 2 .*/c/b 1 ")
    assert "^ read" not in diagram and "color" not in diagram, diagram
    prompt.until(f"get /c/a --rev={revision - 1}", "/c/a\n")
    drawn(prompt, "draw mvcc /c/*", r"\^ read")
    prompt.until("etcdctl get /c/ --prefix --count-only -w fields", '"Count" : 2')
    drawn(prompt, "draw read", "counted 2 keys")
    row_of(prompt, "get /c/ .*: counted 2 keys")
    prompt.until("etcdctl get color --keys-only", "color")
    drawn(prompt, "draw read", "--keys-only` returned 1 key")


# ---- Clusters without traces


@pytest.mark.parametrize("kind", ["ours", pytest.param("real", marks=[pytest.mark.etcd, pytest.mark.prerelease])])
def test_ordinary_logs_show_a_failover(kind):
    cluster = Cluster([kind] * 3, ["--log-level=info"]).start()
    ids = {member: wait_for(member.status, "a status").header.member_id for member in cluster.members}
    killed = cluster.leader()
    killed.kill()

    def check():
        successor = cluster.leader()
        text = printed("timeline", "--from", *(member.log for member in ids), "--width", 400)
        rows = parse(text)
        logged = {
            (member.name, int(term))
            for member, member_id in ids.items()
            for term in re.findall(rf"{member_id:x} became leader at term (\d+)", Path(member.log).read_text())
        }
        assert len(logged) > 1 and leaders(rows) == logged, text
        assert [name for name, cell in rows[-1].lanes.items() if "█" in cell] == [successor.name], text
        assert rows[-1].lanes[killed.name][0] in "×?", text
        # Most of the failover passes before anyone logs it, so the milliseconds that the logs do show would mislead.
        assert not re.search(r"No leader for (?!at least ([\d.]+ s|[5-9]\d\d ms))", flat(text)), text
        assert "Logs don't show how long writes had already been failing" in flat(text) or not any(
            row.is_outage for row in rows
        ), text
        assert "Logs don't show requests" in text and "--trace-dir" in text

    eventually(check)


def test_the_error_and_the_help_say_how_to_record_a_trace(server, tmp_path):
    for diagram, source in [("timeline", tmp_path), ("election", server.directory)]:
        assert "--trace-dir" in visualizer(diagram, "--from", source, status=1).stderr
    assert "--trace-dir" in printed("--help")


# ---- Formats


@pytest.mark.parametrize(
    ("extension", "signature"),
    [
        ("svg", "<svg"),
        ("png", "^.PNG"),
        ("pdf", "^%PDF"),
        ("dot", "graph.*{"),
        ("txt", "n1 +n2|client +n.: .* n.: "),
        ("mmd", "^sequenceDiagram"),
    ],
)
def test_the_playground_saves_every_format(scripted, extension, signature):
    for diagram in ["election", "read", "write"] if extension == "mmd" else ["timeline", "write"]:
        file = Path(work_directory(), f"{diagram}.{extension}")
        assert f"The diagram is {file}" in scripted.type(f"draw {diagram} {file}")
        assert re.search(signature, file.read_text("latin-1"))


@pytest.mark.parametrize(
    ("picture", "title", "caption", "label"),
    [
        ("timeline", "Writes were", "Open an episode|was elected", "n3"),
        ("write", "succeeded", "request reached", "fsync"),
    ],
)
def test_a_figure_has_no_title_or_captions(scripted, picture, title, caption, label):
    for options in ([], ["--figure"]):
        svg = printed(picture, "--from", scripted.directory, "--format", "svg", *options)
        for text in map(
            flat,
            [scripted.type(" ".join(["draw", picture, *options])), " ".join(re.findall("<text[^>]*>([^<]*)", svg))],
        ):
            assert label in text and (title in text) == bool(re.search(caption, text)) == (not options), text


@pytest.mark.parametrize("picture", ["timeline", "write"])
def test_an_unknown_extension_is_an_error(scripted, picture):
    file = Path(work_directory(), "diagram.jpg")
    assert re.match(r"Error: .*\.svg", scripted.type(f"draw {picture} {file}"))
    assert "svg" in visualizer(picture, "--from", scripted.directory, "-o", file, status=2).stderr
    assert not file.exists()


# ---- Long traces


@pytest.mark.prerelease
def test_long_traces_keep_their_episodes_and_a_deleted_file_is_unknown(prompt):
    early = episode_of(prompt, "put color blue")
    prompt.type("load")
    wait_for(lambda: written(prompt) > LONG_TRACE_BYTES, "traces that are too long to read in full", 5 * PATIENCE)
    prompt.until("put color red", "OK")
    size = written(prompt)
    wait_for(lambda: written(prompt) > size + LONG_TRACE_BYTES, "as much again after the put", 5 * PATIENCE)
    prompt.type("load stop")
    prompt.type("kill n1")
    settle(prompt)
    check_timeline(prompt)
    row_of(prompt, r"load: [1-9]\d* writes? and \d+ reads? per second")
    drawn(prompt, f"draw {episode_of(prompt, 'put color red')}", "^`put color red` succeeded")
    drawn(prompt, f"draw {early}", "^`put color blue` succeeded")

    # Delete n1's oldest trace file. Only its lane may become unknown, and not at the end.
    min(Path(prompt.directory, "trace").glob(f"*{prompt.truth.ids()['n1']}-*.ndjson")).unlink()
    diagram = drawn(prompt, "draw", "Unknown: that part of the trace is missing")
    rows = parse(diagram)
    assert {name for row in rows for name, cell in row.lanes.items() if "?" in cell} == {"n1"}, diagram
    assert "?" not in rows[-1].lanes["n1"], diagram


@pytest.mark.prerelease
@pytest.mark.benchmark
def test_the_timeline_of_a_30_second_load_takes_at_most_5_seconds_of_cpu(prompt):
    prompt.type("load")
    time.sleep(30)
    prompt.type("load stop")
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    assert "per second" in printed("timeline", "--from", prompt.directory, "--width", 400)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    seconds = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
    print(f"{seconds:.1f} s of CPU for {written(prompt) / 1e6:.0f} MB of traces")
    assert seconds <= 5 or not CHECKS_TIMING
