"""how_fast_tables.py: turns the samples that how_fast.py records into the tables of how-fast.md and the README.

A page marks the place of each table with `<!-- results: NAME -->` and `<!-- /results -->`. Every cell shows the median
of its samples along with their range, and a row only names a winner if the two ranges don't overlap.

Go etcd 3.7.1 can send a batch of appends in reverse order, which makes it look slow when appends queue up. A win that
rests on someone's bug says nothing about our design, so those rows compare with 3.6 instead.
"""

import dataclasses
import re
import statistics
import textwrap

OURS = "This server"
THEIRS = "Go etcd"
#: The series of Go etcd that we compare with. Each has its own results, for both servers.
NEWEST = "3.7"
WITHOUT_REORDERING = "3.6"
PAGES = ["README.md", "Tutorials/reference/how-fast.md"]


@dataclasses.dataclass(frozen=True)
class Row:
    #: The measurement's name in how_fast.json.
    name: str
    title: str
    series: str = WITHOUT_REORDERING
    is_higher_better: bool = False


STEADY_CPU = Row("steady-cpu", "CPU time in steady state (s)", NEWEST)
STEADY_LATENCY = Row("steady-latency", "p99 write latency in steady state (ms)")
STEADY_MEMORY = Row("steady-memory", "Peak memory in steady state (MB)", NEWEST)
STEADY_DISK = Row("steady-disk", "Written to disk in steady state (MB)", NEWEST)

#: For each table in how-fast.md, the heading of its size column and its rows.
TABLES = {
    "kubernetes": (
        "Nodes",
        [
            STEADY_CPU,
            STEADY_LATENCY,
            STEADY_MEMORY,
            STEADY_DISK,
            Row("burst-cpu", "CPU time for the burst (s)"),
            Row("compaction-latency", "p99 write latency during compaction (ms)"),
            Row("database", "Final database size (MB)", NEWEST),
        ],
    ),
    "small values": (
        "Clients",
        [
            Row("puts-cpu", "CPU time per put (µs)"),
            Row("gets-cpu", "CPU time per get (µs)"),
            Row("puts-latency", "p99 put latency (ms)"),
            Row("gets-latency", "p99 get latency (ms)"),
        ],
    ),
    "large store": (
        "Keys",
        [
            Row("restart", "Restart after `kill -9` (s)", NEWEST),
            Row("store-memory", "Peak memory while serving gets (MB)", NEWEST),
        ],
    ),
    "network": (
        "RTT (ms)",
        [
            Row("write-leader", "Write latency at the leader (ms)"),
            Row("write-follower", "Write latency at a follower (ms)"),
            Row("read-leader", "Read latency at the leader (ms)"),
            Row("read-follower", "Read latency at a follower (ms)"),
            Row("throughput", "Write throughput (puts/s)", is_higher_better=True),
            Row("catch-up", "Catch-up time (ms)"),
            Row("killed", "Failover, leader's process killed (ms)"),
            Row("silent", "Failover, leader's machine silent (ms)"),
        ],
    ),
}
README_ROWS = [STEADY_CPU, STEADY_MEMORY, STEADY_DISK]
README_NODES = "1000"

CONDITIONS = (
    "We compared our release build with Go etcd {releases}, on an otherwise idle {cores}-core machine ({processor}). "
    "Each benchmark ran {runs} times per server, with the servers taking turns and a new cluster for every run."
)


def rounded(number):
    """Rounds to a whole number from 100 on, and keeps one or two decimals below that."""
    return round(number, decimals(number))


def decimals(number):
    if number >= 100:
        return 0
    return 1 if number >= 1 else 2


def format_number(number):
    return f"{number:,.{decimals(number)}f}"


def median_and_range(samples):
    median = statistics.median(samples)
    return f"{format_number(median)} ({format_number(min(samples))}–{format_number(max(samples))})"


def winner(row, samples):
    """The server whose worst run beat the other's best, if any. Like a reader, we compare the rounded numbers."""
    lower, higher = sorted(samples, key=lambda server: min(samples[server]))
    if rounded(max(samples[lower])) >= rounded(min(samples[higher])):
        return None
    return higher if row.is_higher_better else lower


def markdown_table(headings, alignments, rows):
    return "\n".join(f"| {' | '.join(cells)} |" for cells in [headings, alignments, *rows])


def comparison_table(size_heading, rows, record):
    lines = []
    for row in rows:
        results = record[row.series]
        for number, (size, samples) in enumerate(results[row.name].items()):
            title, version = (row.title, results["conditions"]["version"]) if number == 0 else ("", "")
            cells = [median_and_range(samples[server]) for server in (THEIRS, OURS)]
            lines.append([title, version, f"{int(size):,}", *cells, winner(row, samples) or "Ranges overlap"])
    headings = ["Measurement", "Go version", size_heading, THEIRS, OURS, "Better"]
    return markdown_table(headings, ["---", "---", "---:", "---:", "---:", "---"], lines)


def conditions_text(record):
    newest, older = (record[series]["conditions"] for series in (NEWEST, WITHOUT_REORDERING))
    machine = {name: newest[name] for name in ("cores", "processor", "runs")}
    assert machine.items() <= older.items(), "measure both series on the same machine"
    releases = " and ".join(f"{each['version']} on {each['date']}" for each in (newest, older))
    return textwrap.fill(CONDITIONS.format(releases=releases, **machine), 140)


def readme_table(results):
    conditions = results["conditions"]
    headings = [f"Median and range of {conditions['runs']} runs", f"{THEIRS} {conditions['version']}", OURS]
    lines = [
        [row.title, *(median_and_range(results[row.name][README_NODES][server]) for server in (THEIRS, OURS))]
        for row in README_ROWS
    ]
    return markdown_table(headings, ["---", "---:", "---:"], lines)


def generated_text(name, record):
    if name == "conditions":
        return conditions_text(record)
    if name == "readme":
        return readme_table(record[NEWEST])
    return comparison_table(*TABLES[name], record)


def with_tables(page, record):
    """The page's text, with the results of each series between its markers."""
    return re.sub(
        r"(?s)(<!-- results: ([\w ]+) -->).*?(<!-- /results -->)",
        lambda match: f"{match[1]}\n{generated_text(match[2], record)}\n{match[3]}",
        page,
    )
