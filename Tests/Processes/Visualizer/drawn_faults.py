"""drawn_faults.py: reads the faults from a timeline's notes, and checks that its lanes agree with them.

A timeline shows a fault twice: a note says "n2 crashes", and n2's lane shows × until another note says "n2 restarts".
timeline_rows.py explains the symbols.
"""

import re

import timeline_notes as notes
from fault_sets import CUT, after_event, cut_links, with_cut_links, without_masked_faults
from playground_truth import cuts, named

#: How a lane shows each kind of member fault.
SYMBOLS = {"crashes": "×", "stopped": "×", "paused": "=", "disk slows": "~", "disk hangs": "#"}
#: No fault explains a "?" (unknown state), so looking for it too makes any "?" fail the check.
SYMBOLS_TO_EXPLAIN = {*SYMBOLS.values(), "?"}


def faults_after_each_note(rows):
    """Returns a (note, faults) pair for each note about a fault or a repair, and checks the lanes along the way."""
    steps = []
    faults = set()
    next_rows = [*rows[1:], None]
    for row, next_row in zip(rows, next_rows):
        assert not notes.TRACE_GAP.fullmatch(row.note), f"no trace is missing, but: {row.note}"
        updated_faults = after_note(faults, row)
        if updated_faults is not None:
            faults = without_masked_faults(updated_faults)
            steps.append((row.note, faults))
        check_lanes(row, next_row, faults)
    return steps


# ---- Reading the notes


def after_note(faults, row):
    """Returns the faults after this row's note, or None if the note isn't about a fault or a repair."""
    if note := notes.MEMBER_FAULT.fullmatch(row.note):
        return after_event(faults, note["event"], [note["member"]])
    if row.note == "network heals":
        return with_cut_links(faults, set())
    if notes.NETWORK.fullmatch(row.note):
        # Such a note only adds cuts. If a partition replaces earlier ones, a separate note says that those ended.
        new_cuts = links_cut_by(row)
        assert new_cuts, f"the note names no link: {row.note}"
        return with_cut_links(faults, cut_links(faults) | new_cuts)
    if notes.LINKS_RESTORED.fullmatch(row.note):
        return with_cut_links(faults, cut_links(faults) - listed_links(row.note))
    return None


def links_cut_by(row):
    """Returns the links that a network note cuts. It has up to three parts, in this order:

    n1 isolated, partition n2 n3 | n4 n5, link n4-n5 cut
    """
    # If nobody is isolated, the first part comes out empty.
    isolated_part, _, other_parts = row.note.rpartition(" isolated")
    current_members = [name for name, cell in row.lanes.items() if cell]
    isolation_cuts = cuts(named(isolated_part), current_members)

    partition = re.search(r"partition ([^,]+)", other_parts)
    sides = partition[1].split("|") if partition else []
    partition_cuts = cuts(*map(named, sides))

    return isolation_cuts | partition_cuts | listed_links(other_parts)


def listed_links(text):
    """Returns the links that are spelled out like "n1-n2", each with its ends in sorted order."""
    return {tuple(sorted(ends)) for ends in re.findall(r"(n\d)-(n\d)", text)}


# ---- Checking the lanes


def check_lanes(row, next_row, faults):
    """Checks a row's lanes against the faults after its note. `next_row` is None for the last row."""
    check_new_fault_is_shown(row)

    # Simultaneous notes share their lanes, so only the last of them has to show exactly the current faults.
    if next_row is None or next_row.clock != row.clock:
        check_member_symbols(row, faults)

    # The marks for cut links are only spot-checked, in the rows where they can explain a slow request.
    if notes.ARRIVAL.fullmatch(row.note):
        check_cuts_are_marked(row, faults)


def check_new_fault_is_shown(row):
    """If the note starts a member's fault, that member's lane must show it in the same row."""
    if note := notes.MEMBER_FAULT.fullmatch(row.note):
        cell = row.lanes[note["member"]]
        if note["event"] in SYMBOLS:
            assert SYMBOLS[note["event"]] in cell, f"the lane lacks the fault: {row}"


def check_member_symbols(row, faults):
    """The lanes must show every member fault, and no others."""
    expected = {(fault.members[0], SYMBOLS[fault.kind]) for fault in faults if fault.kind != CUT}
    shown = set()
    for name, cell in row.lanes.items():
        shown |= {(name, symbol) for symbol in cell if symbol in SYMBOLS_TO_EXPLAIN}
    assert shown == expected, f"the faults are {faults}, but: {row}"


def check_cuts_are_marked(row, faults):
    """At least one end of every cut link must be marked with parentheses or a slash."""
    marked = {name for name, cell in row.lanes.items() if "(" in cell or "/" in cell}
    for link in cut_links(faults):
        assert marked.intersection(link), f"the faults are {faults}, but: {row}"
