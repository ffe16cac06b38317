"""timeline_rows.py: parses the text timeline and checks it against the commands, their replies, the logs and `status`.

     time   n1   n2   n3
    1.1 s   █    ×    │     [11]   n2 crashes
    1.2 s ! █/   ×    │/    [12] ┌ put b 1 via n1

Every row must match one of NOTES, so a change of wording fails the tests instead of leaving them with nothing to check.
"""

import dataclasses
import itertools
import re
import time

from playground_truth import LINK_COMMANDS, Truth, cuts, cuts_after, is_healed, named

from harness.members import PATIENCE
from harness.ui.visualizer import printed

#: Parts of a request's note: what became of it after the reply, how it failed, and the request itself.
EFFECT = r"committed anyway at \S+ s|took effect|never committed|no commit on record|stale, missed .+"
FAILURE = r"failed.*?|client gave up|no reply before the member went down|reply not recorded"
COMMAND = r"(?P<command>(?:put|get|del|txn|lease grant|lease revoke)\b[^:]*?)(?: via n\d)?"
#: The pattern for each kind of note.
NOTES = {
    "fault": r"(?P<member>\S+?)(?: |'s )"
    r"(?P<verb>crashes|stopped|restarts|paused|resumes|disk (?:slows|hangs|recovers))(?: by \d+ ms)?",
    "network": r"network heals|((n\d(, | and )?)+ isolated|partition [n\d |]+|links? [-n\d, ]+ cut|, )+",
    "restored": r"links? [-n\d, ]+ restored",
    # A busy machine causes these at any time. test_real_faults.py checks them.
    "symptom": r"\S+( stalls| runs again| waits for its disk|'s fsync completes"
    r"| stops applying entries| applies entries again"
    r"| goes silent| gets no replies| is back in contact)",
    "leader": r"(?P<member>\S+) (?:wins|leads) term (?P<term>\d+)",
    "reply": rf"{COMMAND}: (?P<result>.+?)(?: after [\d.]+ m?s)?(?:; (?P<effect>{EFFECT}))?",
    "arrival": COMMAND,
    "member": r"\S+ (steps down|campaigns|starts|(fails to hand|hands) over to .+"
    r"|added|added as a learner|promoted to voter"
    r"|discards uncommitted entries|can reach a leader again|is (no longer )?delayed by .+)",
    "gap": r"\S+'s state is (unknown from here|known again)",
    "data": r"(load:|load up to here:|watch|lease …\w+|client …\w+) .+",
    "edge": "",
}


@dataclasses.dataclass
class Row:
    clock: str
    is_outage: bool
    #: Each member's cell, such as `(█)3`.
    lanes: dict
    episodes: list
    note: str

    def match(self, kind):
        return re.fullmatch(NOTES[kind], self.note)


def parse(text):
    """Returns the rows of a text timeline with at least two members."""
    table = re.search(r"(?ms)^( *time   [^\n]+)\n(.+?)\n\n", text)
    assert table, f"not a timeline:\n{text}"

    # The header gives the column positions. A lane starts one column left of its name, to leave room for a parenthesis.
    time_header, *lane_headers = re.finditer(r"\S+", table[1])
    lane_width = lane_headers[1].start() - lane_headers[0].start()
    rows = []
    for line in table[2].splitlines():
        # A cell is a role or state symbol, with optional marks for faults and a term number.
        lanes = {header[0]: line[header.start() - 1 :][:lane_width].strip() for header in lane_headers}
        assert all(re.fullmatch(r"\(?[█│▓░┊×=?z -]?[)/]?[~#*]?[-da>]?\d*", cell) for cell in lanes.values()), (
            f"unknown symbol in: {line}"
        )

        # After the lanes come the episode numbers, the brackets that join a request to its reply, and the note.
        numbers, note = re.fullmatch(
            r"(\[[-\d,]+\]|)[ ┌├│└]*(.*)", line[lane_headers[-1].start() - 1 + lane_width :].rstrip()
        ).groups()

        # A line without a time continues the previous note.
        if timestamp := line[: time_header.end()].strip():
            rows.append(Row(timestamp, line[time_header.end() + 1] == "!", lanes, re.findall(r"\d+", numbers), note))
        else:
            rows[-1].note += " " + note
    return rows


def read_rows(directory, start=0, end=None):
    """Returns one row per note, then one with the final state. Zooms in wherever rows were merged to fit the screen."""
    window = ["--time", f"{start:.9f}-" + (f"{end:.9f}" if end else "")] if start or end else []
    rows = parse(printed("timeline", "--from", directory, "--width", 400, *window))

    # A merged row joins notes with semicolons or ends in "(+N more)". If there is one, read each half of the window
    # separately, and drop the two edge rows where the halves meet.
    if any(re.search(rf"; (?!{EFFECT})|\(\+\d+ more\)", row.note) for row in rows):
        # Both windows include their boundary, so it shouldn't be a round number.
        middle = start + ((end or float(rows[-1].clock[:-2]) + 0.001) - start) * 0.4987654
        assert middle - start > 1e-5, f"can't separate {rows}"
        return read_rows(directory, start, middle)[:-1] + read_rows(directory, middle, end)[1:]
    for row in rows:
        assert any(map(row.match, NOTES)), f"unknown wording: {row.note}"
    return rows


def eventually(check):
    """Repeats a check until its assertions hold, because a busy member writes its trace late. Returns its result."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            return check()
        except AssertionError:
            if time.monotonic() > deadline:
                raise
        time.sleep(0.3)


# ---- Faults
# The commands and the rows each become a series of states, such as {("crashes", "n1"), ("cut", "n2", "n3")}.

DOWN = ("crashes", "stopped")
#: The faults that each note ends.
REPAIRS = {"restarts": DOWN, "resumes": ("paused",), "disk recovers": ("disk slows", "disk hangs")}
#: How a lane shows each fault.
SYMBOLS = {"crashes": "×", "stopped": "×", "paused": "=", "disk slows": "~", "disk hangs": "#"}
#: The note that each command should produce.
VERBS = {
    "kill": "crashes",
    "stop": "stopped",
    "start": "restarts",
    "pause": "paused",
    "slow-disk": "disk slows",
    "hang-disk": "disk hangs",
    "resume": "resumes",
}


def changed(state, verb, members):
    """Returns the state after a fault or repair, named as in a note, happens to these members."""
    if verb in REPAIRS["disk recovers"]:
        # A disk fault replaces the previous one.
        state = changed(state, "disk recovers", members)
    if verb in REPAIRS:
        return state - set(itertools.product(REPAIRS[verb], members))
    return state | {(verb, member) for member in members}


def visible(state):
    """A member that is down has no other faults."""
    down = {fault[1] for fault in state if fault[0] in DOWN}
    return {fault for fault in state if fault[0] in DOWN or down.isdisjoint(fault)}


def typed_states(prompt):
    """Yields each command that changed the faults, with the state after it.

    Links must be healed before a member restarts.
    """
    state = set()
    members = set(prompt.names)
    for command, reply in prompt.transcript:
        verb = command.split()[0]
        before = state
        is_done = "Error:" not in reply
        reply = re.sub(r"(?m)^(Error|load)\b.*\n", "", reply)
        if verb in VERBS:
            state = changed(state, VERBS[verb], named(reply))
        elif verb in LINK_COMMANDS and is_done:
            links = {fault for fault in state if fault[0] == "cut"}
            state = state - links | cuts_after(links, verb, reply, members)
        elif verb == "heal":
            state = {fault for fault in state if fault[0] in DOWN or not is_healed(fault, reply)}
        elif verb == "add":
            members.update(named(reply))
        if (state := visible(state)) != before:
            yield command, state


def drawn_states(rows):
    """Yields each note about a fault, with the state after it, and checks that the lanes show that state."""
    state = set()
    for row, next_row in zip(rows, [*rows[1:], None]):
        assert not row.match("gap"), f"no trace is missing, but: {row.note}"
        if match := row.match("fault"):
            state = visible(changed(state, match["verb"], [match["member"]]))
            assert SYMBOLS.get(match["verb"], "") in row.lanes[match["member"]], f"the lane lacks the fault: {row}"
            yield row.note, state
        elif row.match("network"):
            # A note can combine "n1 isolated", "partition n1 | n2 n3" and "link n1-n2 cut". One with no links is
            # "network heals".
            isolated, _, rest = row.note.rpartition(" isolated")
            links = cuts(named(isolated), [name for name, cell in row.lanes.items() if cell]) | cuts(
                *map(named, rest.split("|"))
            )
            links |= {("cut", *sorted(link)) for link in re.findall(r"(n\d)-(n\d)", rest)}
            state = visible(state | links) if links else {fault for fault in state if fault[0] != "cut"}
            yield row.note, state
        elif row.match("restored"):
            state = state - {("cut", *sorted(link)) for link in re.findall(r"(n\d)-(n\d)", row.note)}
            yield row.note, state
        # Simultaneous notes share their lanes, so only the last of them has to agree.
        if not next_row or next_row.clock != row.clock:
            shown = {(symbol, name) for name, cell in row.lanes.items() for symbol in "×=~#?" if symbol in cell}
            assert shown == {(SYMBOLS[kind], name) for kind, name, *_ in state if kind != "cut"}, (
                f"the faults are {state}, but: {row}"
            )

        # When a request arrives, and in the last row, at least one end of every cut link must be marked.
        if row.match("arrival") or not next_row:
            marked = {name for name, cell in row.lanes.items() if re.search("[(/]", cell)}
            assert all(marked & set(link) for kind, *link in state if kind == "cut"), (
                f"the faults are {state}, but: {row}"
            )


def check_faults(prompt, rows):
    """Checks that the timeline goes through the same fault states as the commands, in order, and no others."""
    drawn = drawn_states(rows)
    before = set()
    for command, after in typed_states(prompt):
        # A command such as `heal` takes several rows, each of which must be a step on the way.
        for note, state in drawn:
            assert before & after <= state <= before | after, f"expected `{command}`, but found `{note}`"
            if state == after:
                break
        else:
            raise AssertionError(f"`{command}` is missing")
        before = after
    extra = [note for note, state in drawn if state != before]
    assert not extra, f"nobody typed {extra}"


# ---- Requests, leaders and the final state


def expected_result(verb, reply):
    """A pattern for what the timeline should say about a request that got this reply."""
    if verb == "txn":
        # Without a reply, etcdctl was killed, and the transaction may have had any outcome.
        return {"SUCCESS": r"revision \d+|OK", "FAILURE": "comparison failed"}.get(reply[:7])
    if "Error:" in reply:
        return FAILURE
    if verb != "get":
        assert re.fullmatch(r"OK\n" if verb == "put" else r"\d+\n", reply), f"unknown reply to `{verb}`: {reply!r}"
        return "no such key" if reply == "0\n" else r"revision \d+"
    return re.escape(reply.split()[-1]) if reply else "not found"


def check_requests(prompt, rows):
    """Every put, del, transaction and single-key get has its own row."""
    unclaimed = [match for row in rows if (match := row.match("reply"))]
    writes = iter(prompt.truth.writes)

    # Each request claims the first row with its command and result, and with a possible revision if it's an
    # acknowledged write.
    for command, reply in prompt.transcript:
        words = [word for word in command.removeprefix("etcdctl ").split() if not word.startswith("--")]
        write = next(writes) if command.startswith(("put ", "del ")) else None
        if words[0] in ("put", "del", "get", "txn") and (result := expected_result(words[0], reply)):
            candidates = [
                match
                for match in unclaimed
                if match["command"].split()[: len(words)] == words and re.fullmatch(result, match["result"])
            ]
            assert candidates, f"no row says `{result}` for `{command}`, whose reply was {reply!r}"
            if write and write.is_acknowledged:
                candidates = [
                    match for match in candidates if write.first <= int(match["result"].split()[1]) <= write.last
                ]
                assert candidates, f"no row has the revision of {write}"
            unclaimed.remove(candidates[0])
    # The prompt may try several members, which leaves extra failures, but never an extra acknowledgment.
    extra = [
        match[0]
        for match in unclaimed
        if match["command"].startswith(("put", "del")) and not re.fullmatch(FAILURE, match["result"])
    ]
    assert not extra, f"no client was told {extra}"


def leaders(rows):
    """Who led which term. The lanes must agree with the notes."""
    wins = [(row, match) for row in rows if (match := row.match("leader"))]
    for row, match in wins:
        assert re.search("[█z]", row.lanes[match["member"]]), f"the lane lacks the leader: {row}"
    return {(match["member"], int(match["term"])) for _, match in wins}


def check_last_row(status, rows):
    """Checks that every lane ends with the role and term that `status` prints, and that writes are available."""
    table = re.findall(r"(?m)^(n\d) +(\S+) +(\S+)", status)
    assert [name for name, _, _ in table] == list(rows[-1].lanes), status
    for name, role, term in table:
        symbol = {"leader": "█", "follower": "│", "learner": "┊", "-": "×"}.get(role)
        terms = re.findall(r"\d+", " ".join(row.lanes[name] for row in rows))
        assert rows[-1].lanes[name].rstrip("0123456789") == symbol and term in ("-", *terms[-1:]), (
            f"{name} ends differently in:\n{status}"
        )
    assert not rows[-1].is_outage, status


def check_timeline(prompt):
    """Checks the whole run, which must have been healed and have a quorum. Returns its rows."""

    def check():
        status = prompt.type("status")
        rows = read_rows(prompt.directory)
        check_faults(prompt, rows)
        check_requests(prompt, rows)
        check_last_row(status, rows)
        # Unlike `prompt.truth`, this includes members that were added.
        logged = Truth(prompt.directory, list(rows[-1].lanes)).leaders()
        assert logged, "found no election in the logs"
        assert leaders(rows) == logged, f"the leaders in the logs are {logged}"
        return rows

    try:
        return eventually(check)
    except AssertionError as error:
        raise AssertionError(
            f"{error}\nafter {prompt.history().replace('; status', '')}\n{prompt.type('draw')}"
        ) from error
