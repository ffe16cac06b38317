"""timeline_rows.py: parses the visualizer's text timeline into rows.

Time runs down the page. Each member has a column, called its lane, and each row has a note that says what happened:

     time   n1   n2   n3
    0.8 s   │2   █2   │2  [1]   n2 wins term 2
    4.0 s ! │   (█)   │   [2]   n2 isolated
    4.2 s ! │   (█)   │   [3] ┌ put b 1 via n2
    5.1 s   █3  (░)   │3      │ n1 wins term 3
    9.2 s   █   (░)   │       └ put b 1: client gave up after 5 s
    9.9 s   █   (░)   │

A "!" means that writes were unavailable. [3] numbers an episode, a part of the run that has a diagram of its own, and
the bracket ┌ │ └ joins a request to its reply. The last row has no note and shows the final state. In the lanes:

    roles      █ leader    │ follower    ▓ candidate    ░ knows no leader    ┊ learner
    states     × down      = paused      z stalled      - silent             ? unknown
    network    ( ) can't reach a quorum                 / link cut
    marks      ~ slow disk               # hung disk    * inferred
    symptoms   d waiting for disk        a not applying entries              > gets no replies
    digits     a new term

Symbols combine, so (█) is a leader that can't reach a quorum. A member is paused if we froze it on purpose, stalled
if it reported that its event loop didn't run, and silent if others stopped hearing from it. An inferred state was
deduced from the other members' traces.

timeline_notes.py lists the possible notes, and timeline_checks.py compares the rows with what really happened.
"""

import dataclasses
import re

TABLE = re.compile(
    r"""
    ^(?P<header> [ ]* time [ ]{3} [^\n]+ ) \n   # " time   n1   n2   n3"
    (?P<body> .+? ) \n\n                        # everything up to the next blank line
    """,
    re.VERBOSE | re.MULTILINE | re.DOTALL,
)

#: One member's cell in a row, such as "│", "│/~" or "(█)3". It's empty while the member isn't in the cluster.
CELL = re.compile(
    r"""
    \(?                 # network: the opening parenthesis
    [█│▓░┊×=?z -]?      # role or state
    [)/]?               # network
    [~#*]?              # mark
    [-da>]?             # symptom, or silent
    \d*                 # term
    """,
    re.VERBOSE,
)

#: The rest of a line after the lanes, such as "[3] ┌ put b 1 via n2".
AFTER_LANES = re.compile(
    r"""
    (?P<episodes> \[ [-\d,]+ \] )?      # [3], [3,4] or [3-5]
    [ ┌├│└]*                            # the brackets that join requests to their replies
    (?P<note> .* )
    """,
    re.VERBOSE,
)


@dataclasses.dataclass
class Row:
    #: The time as printed, such as "4.2 s".
    clock: str
    is_outage: bool
    #: Each member's cell by name, such as {"n1": "│", "n2": "(█)3"}.
    lanes: dict
    #: The numbers printed in the episode label: ["3"] for [3], and only ["3", "5"] for [3-5].
    episodes: list
    note: str


@dataclasses.dataclass
class Columns:
    """Where the parts of a line are, as character offsets."""

    clock_end: int
    #: Where each member's lane starts, by name.
    lane_starts: dict
    lane_width: int
    lanes_end: int


def parse(text):
    """Returns the rows of a text timeline with at least two members."""
    table = TABLE.search(text)
    assert table, f"not a timeline:\n{text}"
    columns = find_columns(table["header"])

    rows = []
    for line in table["body"].splitlines():
        row = parse_line(line, columns)
        if row.clock:
            rows.append(row)
        else:
            # A line without a time continues the previous note, which was too long for one line.
            rows[-1].note += " " + row.note
    return rows


def find_columns(header):
    """Works out the columns from the positions of the words in the header."""
    time_heading, *name_headings = re.finditer(r"\S+", header)

    # A lane starts one character left of its name, to leave room for a parenthesis.
    names = [heading.group() for heading in name_headings]
    starts = [heading.start() - 1 for heading in name_headings]
    lane_width = starts[1] - starts[0]
    return Columns(
        clock_end=time_heading.end(),
        lane_starts=dict(zip(names, starts)),
        lane_width=lane_width,
        lanes_end=starts[-1] + lane_width,
    )


def parse_line(line, columns):
    clock = line[: columns.clock_end].strip()
    lanes = parse_lanes(line, columns)
    # The "!" follows the time after one space. A line that continues a long note has neither.
    is_outage = bool(clock) and line[columns.clock_end + 1] == "!"
    rest = AFTER_LANES.fullmatch(line[columns.lanes_end :].rstrip())
    episodes = re.findall(r"\d+", rest["episodes"] or "")
    return Row(clock, is_outage, lanes, episodes, rest["note"])


def parse_lanes(line, columns):
    """Returns each member's cell by name, and checks that we know its symbols."""
    lanes = {}
    for name, start in columns.lane_starts.items():
        cell = line[start : start + columns.lane_width].strip()
        assert CELL.fullmatch(cell), f"unknown symbol in: {line}"
        lanes[name] = cell
    return lanes
