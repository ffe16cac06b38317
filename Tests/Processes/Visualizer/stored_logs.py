"""stored_logs.py: compares `visualizer replication DATA-DIR...` with what `etcdutl` says about the same directories.

`wal dump` prints a WAL's records in the order they were written. We replay those here to get each member's Raft log,
so the expected cells don't come from the code that chose and drew them. `recover` supplies the ranking.
"""

import re
import struct
import subprocess
from dataclasses import dataclass, field

from label_collisions import collisions
from plain_pictures import MIN_FONT_POINTS, SCREEN_COLUMNS, SCREEN_LINES, SLIDE_PIXELS, hints_in, svg_texts, words_in

from harness.storage.snapshots import must, run
from harness.ui.visualizer import VISUALIZER, printed

BORDERS = "│┃"
#: The files can't support these words.
FORBIDDEN = re.compile(r"\b(now|leader|uncommitted)\b", re.IGNORECASE)
#: Every value that the tests write starts with this.
VALUE = b"secret"
#: How the diagram abbreviates the entries in `wal dump`. Any other is `internal`.
COMMANDS = {
    r'put "(.*)",': r"put \1",
    r'delete "(.*)"': r"delete \1",
    "transaction": "txn t",
    "grant lease": "lease grant",
    "revoke lease": "lease revoke",
    "compact": "compact",
    "a new leader": "no-op",
    "(add|remove|update)(Learner)?Node": "members",
}


@dataclass
class DumpedLog:
    """A Raft log according to `wal dump`."""

    #: Maps each index to the entry's term and command.
    entries: dict = field(default_factory=dict)
    commit: int = 0
    #: The index and term of the latest snapshot.
    snapshot: tuple = (0, 0)

    @property
    def last(self):
        return max(self.snapshot[0], *self.entries, 0)

    def term(self, index):
        return self.snapshot[1] if index == self.snapshot[0] else self.entries.get(index, [None])[0]


def dump(directory):
    log = DumpedLog()
    snapshots = [(0, 0)]
    for line in must("ours", "wal", "dump", directory).splitlines():
        if entry := re.match(r"  entry (\d+)@(\d+)  (.*)", line):
            index = int(entry[1])
            if index in log.entries:
                log.entries = {earlier: kept for earlier, kept in log.entries.items() if earlier < index}
            log.entries[index] = int(entry[2]), _command(entry[3])
        elif state := re.match(r"  state .* committed (\d+)", line):
            log.commit = int(state[1])
        elif snapshot := re.match(r"  snapshot (\d+)@(\d+)", line):
            index, term = int(snapshot[1]), int(snapshot[2])
            snapshots.append((index, term))
            # A leader's snapshot replaces a log that doesn't lead up to it, except for what was committed.
            if log.term(index) != term:
                log.entries = {i: kept for i, kept in log.entries.items() if i <= log.commit or kept[0] == term}
    log.snapshot = max(snapshot for snapshot in snapshots if snapshot[0] <= log.commit)
    return log


def _command(summary):
    for pattern, command in COMMANDS.items():
        if match := re.match(pattern, summary):
            return match.expand(command)
    return "internal"


@dataclass
class Row:
    name: str
    role: str
    directory: str
    remark: str
    commit: int
    snapshot: int
    #: Maps each index that has a column to the words in its cell.
    cells: dict
    #: The indexes of the columns that have the thick line on their left, and on their right.
    after_marker: list
    before_marker: list


class Figure:
    """A text diagram, taken apart."""

    def __init__(self, *words):
        self.text = printed("replication", *words)
        heading, table, remarks, _ = self.text.split("\n\n")
        self.heading = " ".join(heading.split())
        header, *lines = table.splitlines()
        self.offsets = {int(label[0]): label.start() for label in re.finditer(r"\d+", header)}
        blocks = re.split(r"\n(?! )", "\n".join(lines))
        remarks = [" ".join(remark.split()) for remark in re.split(r"\n(?! )", remarks)]
        self.rows = [self._row(block.splitlines(), remark) for block, remark in zip(blocks, remarks, strict=True)]

    def row(self, directory):
        (row,) = (row for row in self.rows if row.directory == str(directory))
        return row

    def _row(self, lines, remark):
        name, directory = re.match(r"(\S+) \((.*?)\)", remark).groups()
        labels = "\n".join(lines)
        role = re.search(r"(?m)(?:^\S+, |^  )(newest|learner|removed|corrupt)\b", labels)
        snapshot = re.search(r"(?m)^  snapshot (\d+)", labels)
        commit = int(re.search(r"(?m)^  commit ≥ (\d+)", labels)[1])
        spans = {index: self._span(lines, offset) for index, offset in self.offsets.items()}
        cells = {index: " ".join(" ".join(line[span] for line in lines).split()) for index, span in spans.items()}
        marker = lines[0].find("┃")
        after = [index for index, offset in self.offsets.items() if offset == marker + 1]
        before = [index for index, offset in self.offsets.items() if offset + self._cell_width() == marker]
        directory = directory.replace(" ", "")  # a long path is wrapped
        role = role[1] if role else ""
        return Row(name, role, directory, remark, commit, int(snapshot[1]) if snapshot else 0, cells, after, before)

    def _cell_width(self):
        """Neighboring columns are a cell and a border apart."""
        distances = [self.offsets[i + 1] - offset for i, offset in self.offsets.items() if i + 1 in self.offsets]
        return distances[0] - 1 if distances else len("missing")

    def _span(self, lines, offset):
        """The characters of the cell at this offset, or of the block that covers it."""
        for block in re.finditer(rf"(?<=[{BORDERS}])(in|torn|corrupt)\b[^{BORDERS}]*", lines[0]):
            if block.start() <= offset < block.end():
                return slice(*block.span())
        return slice(offset, offset + self._cell_width())


def ranking(directories):
    """The rows of `recover`'s table, as lists of cells, and everything that it printed."""
    _, text, _ = run("ours", "recover", *directories)
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in text.splitlines() if line[:1] == "|"][1:], text


def check_against_recover(figure, directories):
    """The figure must have `recover`'s order, names, last entries and commit indexes, and name the same newest log."""
    table, text = ranking(directories)
    is_ranked = "can't be ranked" not in text
    assert is_ranked == ("different histories" not in figure.heading), figure.text + text
    intact = [row for row in figure.rows if row.role != "corrupt"]
    assert [row.directory for row in intact] == [directory for directory, *_ in table], figure.text + text
    for row, (_, name, last, committed, _) in zip(intact, table):
        assert row.commit == int(committed) and (row.name.startswith(name) or row.role == "removed"), figure.text + text
        assert last == "0@0" or "ends at entry {} in term {}.".format(*last.split("@")) in row.remark, figure.text

    newest = sorted(row.name for row, (_, _, last, *_) in zip(intact, table) if last == table[0][2])
    if not is_ranked or not newest:
        assert "newest" not in figure.text and "!" not in figure.text and "missing" not in figure.text, figure.text
    elif len(newest) < len(figure.rows):
        named = re.match(r"(.*?) ha(?:s|ve) the newest", figure.heading)[1]
        assert re.split(", | and ", named) == newest, figure.text + text
    else:
        assert re.match(r"(Both|All \d+) logs are the same|\S+ log ends at", figure.heading), figure.text
    assert not FORBIDDEN.search(figure.text) and VALUE.decode() not in figure.text, figure.text


def check_against_dumps(figure):
    """Checks every cell and marker of a figure whose directories are intact and ranked. Returns the number of cells."""
    logs = [dump(row.directory) for row in figure.rows]
    newest = logs[0]
    assert newest.last in figure.offsets, figure.text
    conflicts = [_first_conflict(log, newest) for log in logs]
    assert not any(conflicts) or min(filter(None, conflicts)) in figure.offsets, figure.text

    for row, log, conflict in zip(figure.rows, logs, conflicts):
        # The database can prove that more was committed than the WAL says.
        assert log.commit <= row.commit <= log.last and row.snapshot == log.snapshot[0], figure.text
        assert set(row.before_marker) <= {row.commit} and set(row.after_marker) <= {row.commit + 1}, figure.text
        assert row.commit + 1 not in row.cells or row.after_marker, figure.text
        assert ("diverges" in row.remark) == bool(conflict), figure.text
        assert not conflict or re.search(rf"diverges from \S+ at entry {conflict}\b", row.remark), figure.text
        for index, cell in row.cells.items():
            if cell == "in snapshot":
                # The block extends to the last column whose entry is gone from the WAL.
                assert any(index <= i <= row.snapshot and i not in log.entries for i in row.cells), figure.text
            else:
                expected = _expected_cell(index, log, newest, conflict)
                assert _squeezed(cell) == _squeezed(expected), f"{row.name}, entry {index}: {expected}\n{figure.text}"
    return sum(len(row.cells) for row in figure.rows)


def _first_conflict(log, newest):
    if newest.term(min(log.last, newest.last)) is None:
        return None
    indexes = [*log.entries, log.snapshot[0]]
    return min((index for index in indexes if newest.term(index) not in (None, log.term(index))), default=None)


def _expected_cell(index, log, newest, conflict):
    if index > log.last:
        return "missing" if index <= newest.last else ""
    term, command = log.entries[index]
    return f"term {term} {'!' if conflict and index >= conflict else ''} {command}"


def _squeezed(cell):
    """A narrow cell abbreviates `term` and wraps its words."""
    return cell.replace(" ", "").replace("term", "t")


def check_layout(*words):
    """The diagram must fit a terminal and a slide, and its labels must not collide."""
    lines = printed("replication", *words).splitlines()
    assert len(lines) <= SCREEN_LINES and max(map(len, lines)) <= SCREEN_COLUMNS, "\n".join(lines)
    svg = printed("replication", *words, "--format=svg")
    assert not collisions(svg), collisions(svg)
    assert not hints_in(svg) and not FORBIDDEN.search(words_in(svg)), words_in(svg)
    assert min(size for _, size, _ in svg_texts(svg)) >= MIN_FONT_POINTS and VALUE.decode() not in svg
    png = subprocess.run([VISUALIZER, "replication", *words, "--format=png"], capture_output=True, check=True).stdout
    assert struct.unpack(">II", png[16:24]) == SLIDE_PIXELS
