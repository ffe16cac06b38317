"""test_true_headlines.py: the first lines of a diagram agree with the replies that the client got, and with `status`.

    ETCD_TEST_SEEDS=20 pytest Tests/Processes/Visualizer/test_true_headlines.py -k random -s    more runs and headlines

A busy member writes its trace late, so a diagram may be drawn again until it has caught up.
"""

import pathlib
import random
import re
import time

import pytest
from piped_prompt import DELETED, MISSING, Prompt, flat
from timeline_checks import check_timeline

from harness.members import PATIENCE, wait_for
from harness.servers import wanted_seeds
from harness.ui.visualizer import printed

pytestmark = [pytest.mark.prerelease, pytest.mark.slow, pytest.mark.etcd]

REPAIRED = "The network (healed|restored)"


def headline(prompt, kind):
    return flat(prompt.type(f"draw {kind}").split("\n\n")[0])


def expect(prompt, kind, pattern):
    """Waits until the diagram's headline starts with the pattern, both with and without --lecture.

    `pattern` can be a function, which is called again for each attempt.
    """
    for level in ("", " --lecture"):
        headlines = []
        try:
            wait_for(
                lambda: (
                    headlines.append(headline(prompt, kind + level))
                    or re.match(pattern() if callable(pattern) else pattern, headlines[-1])
                ),
                f"`{pattern}`",
                PATIENCE,
            )
        except AssertionError as error:
            raise AssertionError(
                f"after {prompt.history()}: {error}, but `draw {kind}{level}` says: {headlines[-1]}"
            ) from error
    print(f"    {kind}: {headlines[-1]}")


def roles(prompt):
    """Waits for a leader, and returns its name and the other members' names."""
    leader = prompt.until("status", r"\n(n\d) +leader")[1]
    return leader, [name for name in prompt.names if name != leader]


def succeeds_quickly(prompt, command, member):
    """Whether etcdctl succeeds within a second."""
    return "exited with code" not in prompt.type(f"etcdctl {command} --endpoints={member} --command-timeout=1s")


def settle(prompt):
    """Ends all faults, and waits until all members have applied the same entries."""
    prompt.type("heal")
    prompt.type("start")

    def is_settled():
        # Each row has a member's role, followed by its term and index.
        rows = re.findall(r"(?m)^n\d +(\w+) *(\d* *\d*)", prompt.type("status"))
        voter_roles = {role for role, _ in rows} - {"learner"}
        positions = {tuple(numbers.split()) for _, numbers in rows}
        return voter_roles == {"leader", "follower"} and len(positions) == 1

    wait_for(is_settled, "equal logs", 3 * PATIENCE)


def written(prompt):
    """The bytes of all traces."""
    return sum(file.stat().st_size for file in pathlib.Path(prompt.directory, "trace").glob("*.ndjson"))


def expire(prompt, key):
    """Writes a key with a lease, and waits until it is gone."""

    def attach():
        lease = prompt.until("etcdctl lease grant 2", r"lease (\w+) granted")[1]
        return "OK" in prompt.type(f"etcdctl put {key} up --lease={lease}")

    wait_for(attach, "a key with a lease", 3 * PATIENCE)
    time.sleep(2)
    prompt.until(f"get {key}", MISSING)


def test_a_write_without_a_majority_is_drawn_with_its_value_and_its_end():
    with Prompt("discarded") as prompt:
        prompt.until("put color blue", "OK")
        leader, followers = roles(prompt)
        for name in followers:
            prompt.type(f"kill {name}")
        assert not succeeds_quickly(prompt, "put color red", leader)
        expect(prompt, "write", "`put color red` returned an error")
        # On a busy machine, the leader can step down before the write arrives.
        is_stored = any(b"red" in data for data in prompt.truth.stored(leader)[0].values())

        # Let the followers elect a leader that never saw the write, so the old leader has to discard it.
        prompt.type(f"kill {leader}")
        prompt.type(f"start {followers[0]}")
        prompt.type(f"start {followers[1]}")
        prompt.until("get color", "color\nblue")
        settle(prompt)
        if is_stored:
            expect(prompt, "replication", rf".*{leader} .*had to discard `put color red`")
            expect(prompt, "write", "`put color red` returned an error.* It was discarded")


def test_a_write_that_reaches_no_leader_or_no_member_is_still_the_subject():
    with Prompt("unheard") as prompt:
        prompt.until("put color blue", "OK")
        _, (follower, other) = roles(prompt)
        prompt.until(f"isolate {follower}", "until `")
        assert not succeeds_quickly(prompt, "put color red", follower)
        expect(prompt, "write", "`put color red` returned an error")
        prompt.type(f"kill {follower}")
        assert f"{follower} is not running" in prompt.type(f"cut {other} {follower}")
        assert not succeeds_quickly(prompt, "put color green", follower)
        expect(
            prompt,
            "write",
            "`put color green` returned an error. Its arrival isn't in the traces. "
            f".* only {follower}. {follower} was down",
        )


def test_a_write_whose_trace_files_were_deleted_is_not_called_unrecorded():
    with Prompt("deleted") as prompt:
        prompt.until("put color blue", "OK")
        prompt.type("stop")
        # A member deletes its oldest files when its trace grows too big, which takes a few minutes under `load`.
        for file in pathlib.Path(prompt.directory, "trace").glob("*-000001-*.ndjson"):
            file.unlink()
        prompt.type("start")
        prompt.until("get color", "blue")
        expect(prompt, "write color", "`put color blue` succeeded. Its arrival isn't in the traces.$")


def test_transactions_leases_long_values_and_new_members_are_named():
    with Prompt("named", members=1) as prompt:
        revision = prompt.put(f"alice {'123456789-' * 5}")
        expect(prompt, "write", "`put alice 123456789-123456789-123…` succeeded")
        for kind, branch in ("write", "put alice 2"), ("read", "get alice"):
            assert "FAILURE" in prompt.transaction(f'value("alice") = "{branch[0]}"\n\n{branch}\n\n\n')
            expect(prompt, kind, rf'The transaction on `alice` returned FAILURE.* value\(alice\) = "{branch[0]}": no')
        assert "SUCCESS" in prompt.transaction("\nput bob 1\n\n\n")
        expect(prompt, "replication", r"`txn \(put bob 1\)` was copied")
        expire(prompt, "session")
        expect(prompt, "mvcc", "`session` was `up`.*deleted when its lease expired")
        prompt.until("del alice", DELETED)
        prompt.until(f"get alice --rev={revision}", "alice\n123")
        wait_for(
            lambda: printed("mvcc", "--from", prompt.directory) == printed("mvcc", *prompt.traces),
            "the same picture from both folders",
        )
        prompt.type("add")
        expect(prompt, "replication", "n2 (joined with an empty log|had not joined yet).* caught up in")


def test_a_lease_is_a_subject_and_its_expiry_is_not_mistaken_for_a_forwarded_write():
    with Prompt("lease") as prompt:
        _, (follower, _) = roles(prompt)
        lease = prompt.until("etcdctl lease grant 600", r"lease (\w+) granted")[1]
        prompt.until("etcdctl lease grant 2", "granted")
        prompt.until(f"etcdctl put color red --endpoints={follower}", "OK")
        prompt.until("etcdctl lease list", "found 1 lease")
        expect(prompt, "write", "`put color red` succeeded(?!.*1 of 3)")
        prompt.until("draw write", "[23] of 3 copies, a majority")
        prompt.type(f"etcdctl lease revoke {lease}")
        expect(prompt, "write", f"`lease revoke {lease}` ")


def test_a_read_is_not_drawn_with_a_confirmation_that_came_after_its_client_gave_up():
    with Prompt("late") as prompt:
        prompt.until("put color blue", "OK")
        _, (follower, _) = roles(prompt)
        prompt.until(f"isolate {follower}", "until `")
        assert not succeeds_quickly(prompt, "get color", follower)
        settle(prompt)
        time.sleep(1)
        expect(prompt, "read", "`get color` returned an error")
        assert "still leader" not in prompt.type("draw read")


def test_an_error_is_drawn_before_the_commit_that_came_later():
    with Prompt("gave-up") as prompt:
        prompt.until("put color blue", "OK")
        leader, (follower, _) = roles(prompt)
        prompt.type(f"kill {follower}")
        prompt.until(f"hang-disk {leader}", "until `")
        assert not succeeds_quickly(prompt, "put color red", leader)
        settle(prompt)
        diagram = flat(prompt.type("draw write"))
        before, gave_up, _ = diagram.partition("The client gave up")
        assert gave_up and not re.search("disk recovered|committed (it|entry)", before), diagram
        # On a busy machine, another leader may commit the entry, or discard it.
        assert f"{leader} knew of" not in diagram or re.search(
            "The client gave up.* saved it to disk.* committed it", diagram
        ), diagram


def test_the_keys_of_long_traces_do_not_come_from_a_member_that_is_cut_off():
    with Prompt("keys", 5) as prompt:
        prompt.until("put first 1", "OK")
        leader, followers = roles(prompt)
        prompt.until(f"partition {' '.join(followers[:2])} | {leader} {' '.join(followers[2:])}", "until `")
        prompt.type("load")
        wait_for(lambda: written(prompt) > 10e6, "more events than one picture reads", 5 * PATIENCE)
        prompt.until("put second 2", "OK")
        prompt.type("load stop")
        diagram = prompt.until("draw mvcc", r".*\nsecond +2.*")[0]
        assert re.search(r"\nfirst +1", diagram), diagram


def test_two_faults_that_end_together_are_one_repair():
    with Prompt("together") as prompt:
        prompt.until("put color blue", "OK")
        _, (paused, successor) = roles(prompt)
        prompt.until(f"cut {paused} {successor}", "until `")
        prompt.until(f"pause {paused}", "until `")
        for value in range(3):
            prompt.until(f"put color {value}", "OK")
        prompt.type(f"transfer {successor}")
        settle(prompt)
        expect(prompt, "replication", rf".*{paused} .*(missed \d (writes|log entries)|had to discard)")


def test_heal_reaches_the_others_while_a_restarted_member_is_cut_off():
    with Prompt("restarted") as prompt:
        prompt.until("isolate n1", "until `")
        prompt.type("restart n1")
        prompt.until("status", r"\nn1 [- ]*starting")
        prompt.until("heal", "All faults have ended")


def test_a_restart_of_one_end_does_not_repair_a_link_to_a_paused_member():
    with Prompt("one-end") as prompt:
        _, (paused, isolated) = roles(prompt)
        prompt.until(f"pause {paused}", "until `")
        prompt.until(f"isolate {isolated}", "until `")
        time.sleep(1)
        prompt.type(f"restart {isolated}")
        assert not re.search(REPAIRED, diagram := prompt.until("draw election", ".*More:")[0]), diagram


def test_a_member_that_stops_does_not_repair_its_links():
    with Prompt("stop") as prompt:
        leader, (follower, _) = roles(prompt)
        prompt.type(f"kill {follower}")
        prompt.until(f"isolate {leader}", "until `")
        prompt.type(f"stop {leader}")
        assert not re.search(REPAIRED, diagram := prompt.until("draw election", f".*{leader} stopped.*More:")[0]), (
            diagram
        )


@pytest.mark.parametrize(
    ("command", "sentence"),
    [("stop {last}", "{last} stepped down"), ("start {leader}", "{last} stepped down.* {leader} restarted.* won term")],
)
def test_a_successor_that_is_left_alone_steps_down_in_the_picture(command, sentence):
    with Prompt("alone") as prompt:
        leader, (follower, last) = roles(prompt)
        prompt.type(f"kill {follower}")
        prompt.type(f"stop {leader}")
        prompt.until("status", rf"{last} +follower.*no leader")
        prompt.type(command.format(leader=leader, last=last))
        # Stopping the last member makes this a shutdown, which is only drawn if we ask for that member.
        pattern = r"\s+".join(sentence.format(leader=leader, last=last).split())
        prompt.until(f"draw election {last}" if command.startswith("stop") else "draw election", pattern)


def test_a_part_of_long_traces_knows_the_members_and_the_request_that_failed():
    with Prompt("long", 5) as prompt:
        prompt.until("put color blue", "OK")
        prompt.type("load")
        _, (removed, follower, *_) = roles(prompt)
        prompt.until(f"remove {removed}", "was removed")

        # Let the load grow the traces on both sides of the restart, so a diagram only reads part of them.
        time.sleep(15)
        prompt.type(f"restart {follower}")
        time.sleep(15)
        assert f"{removed} was down" not in headline(prompt, "replication")
        prompt.type(f"kill {follower}")
        assert not succeeds_quickly(prompt, "put color red", follower)
        expect(prompt, "write", f"`put color red` returned an error.*tried only {follower}. {follower} was down")


def test_outcomes_are_found_beyond_the_part_of_long_traces_that_is_read():
    with Prompt("outcomes") as prompt:
        prompt.until("put color blue", "OK")
        prompt.type("load")
        _, (follower, _) = roles(prompt)
        prompt.until(f"pause {follower}", "until `")
        assert not succeeds_quickly(prompt, "put color red", follower)
        size = written(prompt)
        wait_for(lambda: written(prompt) > size + 9e6, "more events than one picture reads", 5 * PATIENCE)
        prompt.type("heal")
        prompt.type("load stop")
        settle(prompt)
        has_effect = "red" in prompt.until("get color", "color\n.*")[0]
        expect(
            prompt,
            "write",
            "`put color red` returned an error" + (".*took effect anyway" if has_effect else "(?!.*loaded traces)"),
        )
        expect(prompt, "replication", r".*(it caught up|had to discard)")
        for name in roles(prompt)[1]:
            prompt.type(f"kill {name}")
        expect(prompt, "election", ".*No leader was elected")


def random_request(prompt, choose, key):
    """Sends a random request and checks its headline. Returns (key, value) for a failed put, or else None."""
    value = str(choose.randrange(10**6))
    member = choose.choice(prompt.names)
    kind = choose.choice(["put", "put", "put", "get", "txn"])
    if kind == "get":
        succeeded = succeeds_quickly(prompt, f"get {key}", member)
        expect(prompt, "read", f"`get {key}` " + ("(returned|found)" if succeeded else "returned an error"))
    elif kind == "txn":
        # The output starts with SUCCESS or FAILURE, both seven letters long. It's empty after a timeout.
        if result := prompt.transaction(f'version("{key}") > "0"\n\nput {key} {value}\n\n\n', seconds=1)[:7]:
            expect(prompt, "write", f"The transaction on `{key}` returned {result}")
    else:
        succeeded = succeeds_quickly(prompt, f"put {key} {value}", member)
        expect(prompt, "write", f"`put {key} {value}` " + ("succeeded" if succeeded else "returned an error"))
        return None if succeeded else (key, value)
    return None


def random_run(seed):
    """Injects two random faults with a request after each, heals the cluster, and checks every kind of headline."""
    generator = random.Random(seed)
    with Prompt(f"headlines-{seed}", generator.choice([3, 3, 5])) as prompt:
        prompt.until("put a 0", "OK")
        has_load = generator.random() < 0.3
        prompt.type("load" if has_load else generator.choice(["add", "transfer", "del a"]))
        # Each request has a key of its own, because one that has failed can take effect after the next.
        for key in generator.sample("ab", 2):
            leader, others = (
                roles(prompt) if not prompt.truth.faults else (generator.choice(prompt.names), prompt.names)
            )
            other = generator.choice(others)
            prompt.type(
                generator.choice(
                    [f"kill {leader}", f"kill {other}", f"pause {leader}", f"isolate {leader}", f"cut {leader} {other}"]
                )
            )
            failed_put = random_request(prompt, generator, key)

        # Sometimes repair a single fault first, then repair everything.
        prompt.type(generator.choice([f"resume {leader}", f"heal {leader} {other}", "status"]))
        if has_load:
            for command in ["heal", "start", "load stop"]:
                prompt.type(command)
        settle(prompt)
        check_timeline(prompt)

        # A put that failed may have committed since. The headline must agree with what a read finds.
        if failed_put:

            def expected_headline():
                has_effect = (
                    failed_put[1] in prompt.until(f"get {failed_put[0]}", rf"(?m)^{failed_put[0]}\n.*|{MISSING}")[0]
                )
                return ".*(took effect anyway|loaded traces)" if has_effect else "(?!.*took effect anyway)`put"

            expect(prompt, "write", expected_headline)

        # A headline that mentions the "loaded traces" admits that it only read part of them, which we accept.
        expect(prompt, "replication", r"(?!.*not caught up).*(caught up|had to discard|was copied|loaded traces)")
        leader_pattern = r".*(elected {0}|{0} (was elected|elected|stayed leader|ended up as leader)|loaded traces)"
        expect(prompt, "election", lambda: leader_pattern.format(roles(prompt)[0]))
        if generator.random() < 0.3:
            expire(prompt, "session")
            expect(prompt, "mvcc", "`session` was .*deleted when its lease (expired|ended)")
        else:
            key, value = prompt.until("draw mvcc", r"^`(\w)` .*?is\s+`?(\w+)`?\s+now").groups()
            prompt.until(f"get {key}", MISSING if value == "deleted" else f"{key}\n{value}\n")
        print(f"seed {seed}: {prompt.history().replace('status; ', '')}")


COUNT, FIRST = wanted_seeds(2, 100)


@pytest.mark.parametrize("seed", range(FIRST, FIRST + COUNT))
def test_headlines_of_random_runs_agree_with_the_replies_and_the_status(seed):
    random_run(seed)
