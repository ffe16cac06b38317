"""timeline_checks.py: checks that the timeline of a playground run shows what really happened.

The visualizer draws a timeline from the members' traces, so we compare it with evidence that doesn't come from them:

    check            what must hold                                               where
    read_rows        we know every symbol and the wording of every note           timeline_zoom.py
    check_faults     the faults are the ones we typed, in the same order          timeline_faults.py
    check_requests   each request has the result that its client saw              timeline_requests.py
    check_last_row   the members end with the roles and terms `status` prints     this file
    check_leaders    the same members lead the same terms as in their logs        this file

Throughout these files, `prompt` is a Prompt from piped_prompt.py: a running playground that the test types commands
into, such as `kill n2` or `put a 1`. Its `transcript` lists each command with the reply.

timeline_rows.py has a sample timeline and explains its symbols.
"""

import re
import string

import timeline_notes as notes
from playground_truth import Truth
from timeline_faults import check_faults
from timeline_requests import check_requests
from timeline_zoom import read_rows
from trace_polling import eventually

#: The start of a member's line in the output of `status`. A member that is down has "-" for its role and term.
STATUS_LINE = re.compile(r"^(?P<name>n\d) +(?P<role>\S+) +(?P<term>\S+)", re.MULTILINE)
#: The lane symbol for each role that `status` prints.
ROLE_SYMBOLS = {"leader": "█", "follower": "│", "learner": "┊", "-": "×"}


def check_timeline(prompt):
    """Checks the whole run and returns its rows. A minority may still be down, but no other fault may remain."""
    try:
        return eventually(lambda: check_once(prompt))
    except AssertionError as error:
        # Every attempt typed `status`, which would only clutter the report.
        commands = prompt.history().replace("; status", "")
        diagram = prompt.type("draw")
        raise AssertionError(f"{error}\nafter {commands}\n{diagram}") from error


def check_once(prompt):
    """Runs every check on the timeline as it is right now, and returns its rows."""
    status = prompt.type("status")
    rows = read_rows(prompt.directory)
    check_faults(prompt, rows)
    check_requests(prompt, rows)
    check_last_row(status, rows)
    check_leaders(prompt.directory, rows)
    return rows


def check_last_row(status, rows):
    """Checks that every lane ends with the role and term that `status` prints, and that writes are available."""
    last_row = rows[-1]
    members = STATUS_LINE.findall(status)
    names = [name for name, _, _ in members]
    assert names == list(last_row.lanes), status

    for name, role, term in members:
        cell_without_term = last_row.lanes[name].rstrip(string.digits)
        assert cell_without_term == ROLE_SYMBOLS.get(role), f"{name} ends in a different role in:\n{status}"
        if term != "-":
            assert term == latest_term(name, rows), f"{name} ends in a different term in:\n{status}"

    assert not last_row.is_outage, status


def latest_term(name, rows):
    """Returns the last term printed in a member's lane, or None. A lane only prints its term when it changes."""
    lane = " ".join(row.lanes[name] for row in rows)
    terms = re.findall(r"\d+", lane)
    return terms[-1] if terms else None


def check_leaders(directory, rows):
    """Checks that the timeline and the members' logs agree on who led each term."""
    # We take the names from the lanes, because `prompt.truth` doesn't know about members that were added later.
    names = list(rows[-1].lanes)
    logged = Truth(directory, names).leaders()
    assert logged, "found no election in the logs"
    assert leaders(rows) == logged, f"the leaders in the logs are {logged}"


def leaders(rows):
    """Returns the (member, term) of every leader that a note announces, and checks that its lane agrees."""
    announced = set()
    for row in rows:
        if note := notes.LEADER.fullmatch(row.note):
            cell = row.lanes[note["member"]]
            # A stalled leader is drawn as "z", like any other stalled member.
            assert "█" in cell or "z" in cell, f"the lane lacks the leader: {row}"
            announced.add((note["member"], int(note["term"])))
    return announced
