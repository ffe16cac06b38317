"""fault_sets.py: models what's wrong with a cluster as a set of faults, and how each event changes that set.

    {Fault("crashes", ("n1",)), Fault("cut", ("n2", "n3"))}      n1 is down, and n2 can't reach n3

Events are named as in the timeline's notes, such as "crashes" or "disk recovers", and a member's fault is named after
the event that started it. The functions here return a new set and leave their argument unchanged.
"""

from typing import NamedTuple

CUT = "cut"
DOWN_KINDS = {"crashes", "stopped"}
DISK_KINDS = {"disk slows", "disk hangs"}
#: The kinds of fault that each repair ends.
REPAIRS = {"restarts": DOWN_KINDS, "resumes": {"paused"}, "disk recovers": DISK_KINDS}


class Fault(NamedTuple):
    kind: str
    #: The affected member, or both ends of a cut link in sorted order.
    members: tuple


def after_event(faults, event, members):
    """Returns the faults after an event, which is either a repair or a new fault, happens to each of these members."""
    if event in REPAIRS:
        return faults - member_faults(REPAIRS[event], members)
    if event in DISK_KINDS:
        # A disk fault replaces the previous one.
        faults = faults - member_faults(DISK_KINDS, members)
    return faults | member_faults({event}, members)


def member_faults(kinds, members):
    """Returns a fault of each kind for each member."""
    return {Fault(kind, (member,)) for kind in kinds for member in members}


def cut_links(faults):
    """Returns the links that are cut, such as {("n2", "n3")}."""
    return {fault.members for fault in faults if fault.kind == CUT}


def with_cut_links(faults, links):
    """Returns the faults with exactly these links cut, instead of those that were cut before."""
    other_faults = {fault for fault in faults if fault.kind != CUT}
    return other_faults | {Fault(CUT, link) for link in links}


def without_masked_faults(faults):
    """Drops the pauses, disk faults and cuts of members that are down, since the timeline only shows them as down."""
    down_faults = {fault for fault in faults if fault.kind in DOWN_KINDS}
    down_members = {fault.members[0] for fault in down_faults}
    unmasked_faults = {fault for fault in faults if down_members.isdisjoint(fault.members)}
    return down_faults | unmasked_faults
