"""commanded_faults.py: works out which faults a timeline should show, from the commands typed at the playground.

We read the members' names from each reply, because the command may not have them:

    command        reply             faults afterward (fault_sets.py)
    kill leader    n2 was killed.    {Fault("crashes", ("n2",))}

A test must heal a member's cut links before restarting it. We forget those cuts when the member goes down, but its
peers keep blocking their ends, so after a restart the cluster would have cuts that we don't expect.
"""

import re

from fault_sets import DOWN_KINDS, after_event, cut_links, with_cut_links, without_masked_faults
from playground_truth import LINK_COMMANDS, cuts_after, is_healed, named

#: The event that each command should cause on the timeline.
EVENTS = {
    "kill": "crashes",
    "stop": "stopped",
    "start": "restarts",
    "pause": "paused",
    "resume": "resumes",
    "slow-disk": "disk slows",
    "hang-disk": "disk hangs",
}
#: We skip errors when looking for names, because they can name a member that the command didn't affect.
ERROR_LINE = re.compile(r"^Error\b.*\n", re.MULTILINE)


def faults_after_each_command(prompt):
    """Returns a (command, faults) pair for each command in the prompt's transcript that changed the faults."""
    steps = []
    faults = set()
    members = set(prompt.names)
    for command, reply in prompt.transcript:
        verb = command.split()[0]
        if verb == "add":
            members.update(named(without_errors(reply)))

        before = faults
        faults = without_masked_faults(after_command(faults, verb, reply, members))
        if faults != before:
            steps.append((command, faults))
    return steps


def after_command(faults, verb, reply, members):
    """Returns the faults after one command. `members` names everyone in the cluster."""
    relevant_lines = without_errors(reply)
    if verb in EVENTS:
        # If the command failed, the remaining lines only name the members that it did affect.
        return after_event(faults, EVENTS[verb], named(relevant_lines))
    if verb in LINK_COMMANDS and "Error:" not in reply:
        links = cuts_after(cut_links(faults), verb, relevant_lines, members)
        return with_cut_links(faults, links)
    if verb == "heal":
        return after_heal(faults, relevant_lines)
    return faults


def after_heal(faults, reply):
    """`heal` ends every fault, `heal n1` those that involve n1, and `heal n1 n2` only the cut between those two.

    So a fault ends if it involves everyone that the reply names, although a member that is down stays down. A `heal`
    that failed names nobody, so it counts as ending every fault, and the test must repeat it before injecting another.
    """
    healed = {fault for fault in faults if is_healed(fault.members, reply)}
    still_down = {fault for fault in faults if fault.kind in DOWN_KINDS}
    return (faults - healed) | still_down


def without_errors(reply):
    return ERROR_LINE.sub("", reply)
