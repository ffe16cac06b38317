"""timeline_faults.py: checks that a timeline shows the faults that a test injected, in order, and no others.

We work out the set of active faults (fault_sets.py) twice, from the commands (commanded_faults.py) and from the rows
(drawn_faults.py). Both must go through the same sets, but one command can take several rows:

    command         note                   faults afterward
    pause n1        n1 paused              n1 paused
    hang-disk n2    n2's disk hangs        n1 paused, n2's disk hangs
    heal            n1 resumes             n2's disk hangs               (on the way)
                    n2's disk recovers     none
"""

from commanded_faults import faults_after_each_command
from drawn_faults import faults_after_each_note


def check_faults(prompt, rows):
    """Checks the rows against the commands typed at the playground's prompt."""
    # All commands share this iterator. Each one consumes its own notes, and the next continues from there.
    remaining_notes = iter(faults_after_each_note(rows))
    before = set()
    for command, after in faults_after_each_command(prompt):
        consume_notes_for(command, before, after, remaining_notes)
        before = after

    # No command accounts for the notes that are left, so they must not change anything.
    unexplained = [note for note, faults in remaining_notes if faults != before]
    assert not unexplained, f"nobody typed {unexplained}"


def consume_notes_for(command, before, after, remaining_notes):
    """Advances the iterator until the timeline has gone from the faults `before` the command to those `after` it."""
    for note, faults in remaining_notes:
        assert is_on_the_way(faults, before, after), f"expected `{command}`, but found `{note}`"
        if faults == after:
            return
    raise AssertionError(f"`{command}` is missing")


def is_on_the_way(faults, before, after):
    """Whether a command that is partly done could leave these faults: only those that it starts or ends may vary."""
    required = before & after
    allowed = before | after
    return faults.issuperset(required) and faults.issubset(allowed)
