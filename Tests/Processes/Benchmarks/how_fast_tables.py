"""how_fast_tables.py: turns the samples that how_fast.py records into the tables of how-fast.md and the README.

A page marks the place of each table with `<!-- results: NAME -->` and `<!-- /results -->`. Every cell shows the median
of its samples along with their range, and a row only names a winner if the two ranges don't overlap.
"""

import dataclasses
import re
import statistics
import textwrap

OURS = "This server"
THEIRS = "Go etcd"
PAGES = ["README.md", "Tutorials/reference/how-fast.md"]


@dataclasses.dataclass(frozen=True)
class Row:
    #: The measurement's name in how_fast.json.
    name: str
    title: str
    is_higher_better: bool = False


STEADY_CPU = Row("steady-cpu", "CPU time in steady state (s)")
STEADY_LATENCY = Row("steady-latency", "p99 write latency in steady state (ms)")
STEADY_MEMORY = Row("steady-memory", "Peak memory in steady state (MB)")
STEADY_DISK = Row("steady-disk", "Written to disk in steady state (MB)")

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
            Row("database", "Final database size (MB)"),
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
            Row("restart", "Restart after `kill -9` (s)"),
            Row("store-memory", "Peak memory while serving gets (MB)"),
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
    "We compared our release build with Go etcd {version} on {date}, on a {cores}-core machine ({processor}). "
    "Each benchmark ran {runs} times per server, with the servers taking turns and a new cluster for every run. "
    "Background activity took up to {background:.0%} of the machine's CPU time."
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


def comparison_table(size_heading, rows, results):
    lines = []
    for row in rows:
        for number, (size, samples) in enumerate(results[row.name].items()):
            title = row.title if number == 0 else ""
            cells = [median_and_range(samples[server]) for server in (THEIRS, OURS)]
            lines.append([title, f"{int(size):,}", *cells, winner(row, samples) or "Ranges overlap"])
    headings = ["Measurement", size_heading, f"{THEIRS} {results['conditions']['version']}", OURS, "Better"]
    return markdown_table(headings, ["---", "---:", "---:", "---:", "---"], lines)


def readme_table(results):
    conditions = results["conditions"]
    headings = [f"Median and range of {conditions['runs']} runs", f"{THEIRS} {conditions['version']}", OURS]
    lines = [
        [row.title, *(median_and_range(results[row.name][README_NODES][server]) for server in (THEIRS, OURS))]
        for row in README_ROWS
    ]
    return markdown_table(headings, ["---", "---:", "---:"], lines)


def generated_text(name, results):
    if name == "conditions":
        return textwrap.fill(CONDITIONS.format(**results["conditions"]), 140)
    if name == "readme":
        return readme_table(results)
    return comparison_table(*TABLES[name], results)


def with_tables(page, results):
    """The page's text, with a table or paragraph generated from `results` between each pair of markers."""
    return re.sub(
        r"(?s)(<!-- results: ([\w ]+) -->).*?(<!-- /results -->)",
        lambda match: f"{match[1]}\n{generated_text(match[2], results)}\n{match[3]}",
        page,
    )
