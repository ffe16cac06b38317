"""timeline_zoom.py: reads a run's timeline with one note per row, zooming in wherever the visualizer merged rows.

The visualizer fits a timeline on one screen by merging neighboring rows, which can hide notes. When we see a merged
row, we split the time window in two and draw each half separately, until nothing is merged.
"""

import re

import timeline_notes as notes
from timeline_rows import parse

from harness.ui.visualizer import printed

#: A merged row joins its notes with "; " or ends in "(+3 more)". The semicolon before a reply's effect doesn't count.
MERGED = re.compile(rf"; (?!{notes.EFFECT})|\(\+\d+ more\)")
#: Both halves include the time where they meet, so a note at exactly that time would appear twice. Splitting slightly
#: off center avoids round numbers.
ABOUT_HALF = 0.4987654
SHORTEST_WINDOW_SECONDS = 1e-5
#: Wide enough that notes rarely wrap.
SCREEN_WIDTH = 400


def read_rows(directory, start=0, end=None):
    """Returns one row per note, then one with the final state, and checks that we know the wording of every note.

    `start` and `end` are in seconds, and cover the whole run by default. If the window starts later than the run, its
    first row shows the initial state.
    """
    rows = draw_window(directory, start, end)
    if any(MERGED.search(row.note) for row in rows):
        middle = split_time(rows, start, end)
        first_half = read_rows(directory, start, middle)
        second_half = read_rows(directory, middle, end)
        # Where the halves meet, each has an extra row without a note that only shows the state at that time.
        assert not first_half[-1].note and not second_half[0].note, f"a note would be lost at {middle} s"
        return first_half[:-1] + second_half[1:]

    for row in rows:
        assert notes.is_known(row.note), f"unknown wording: {row.note}"
    return rows


def draw_window(directory, start, end):
    """Runs the visualizer on a time window, and returns the rows it prints."""
    options = ["--from", directory, "--width", SCREEN_WIDTH]
    if end:
        options += ["--time", f"{start:.9f}-{end:.9f}"]
    elif start:
        options += ["--time", f"{start:.9f}-"]
    return parse(printed("timeline", *options))


def split_time(rows, start, end):
    """Returns the time at which to split the window that these rows came from."""
    if not end:
        # An open-ended window runs until just after its last row.
        last_time = float(rows[-1].clock[: -len(" s")])
        end = last_time + 0.001
    middle = start + (end - start) * ABOUT_HALF
    assert middle - start > SHORTEST_WINDOW_SECONDS, f"can't separate {rows}"
    return middle
