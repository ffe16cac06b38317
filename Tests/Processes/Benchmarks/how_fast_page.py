"""how_fast_page.py: turns the results of how_fast.py into a page with plots, and into the table of the README.

The numbers decide which sentences appear. Each plot has one explanation for where this server wins and another for
where etcd does. If we don't know the reason, the page says so. Wall-clock times are meaningless on a busy machine, so
their plots are omitted in that case. The prose is in how_fast_page.txt.
"""

import math
import re
import shutil
import textwrap
from pathlib import Path

OURS = "this server"
THEIRS = "etcd"
LABELS = {OURS: "This server", THEIRS: "Go etcd"}
COLORS = {OURS: "#d9480f", THEIRS: "#1c63b7"}
#: Results that differ by less than this factor count as equal.
NOISE = 1.2
#: Timings are only trusted if other processes and the kernel used at most this share of the machine's CPU time.
QUIET = 0.15
#: One Kubernetes node's load per second: its small requests, and its large ones expressed as pod updates.
SMALL_REQUESTS_PER_NODE = 0.17
POD_UPDATES_PER_NODE = 0.065
#: The quota that the benchmarks run with.
QUOTA_MEGABYTES = 8000
#: The plot area within the 560 × 260 image, in pixels. The margins hold the labels.
PLOT_LEFT = 80
PLOT_WIDTH = 380
PLOT_BOTTOM = 210
PLOT_HEIGHT = 170
LABEL_HEIGHT = 14

# Explanations that several plots share.
GOROUTINES = (
    "Go etcd hands each request between several goroutines and pays for garbage collection later. This server handles "
    "a request on one thread from start to finish, and batches the system calls for requests that arrive together."
)
QUEUEING = "Requests queue up for the CPU, so spending less CPU time on each one shortens the wait for those behind it."
WAITING = (
    "Most of this time is spent waiting for fsyncs or for the CPU, which is shared with the clients. "
    "In such a short run, a single slow fsync can determine the result."
)
HEAP = (
    "Go lets its heap grow to twice the size of the live data before collecting garbage, "
    "and every connection and request needs goroutines with their own stacks."
)
UNEXPLAINED = "We haven't found out why."

#: Plots are (name, title, unit, why this server wins, why etcd wins).
KUBERNETES = [
    ("day-cpu", "CPU time for 20 s of steady-state load, all members", "s", GOROUTINES, None),
    (
        "day-memory",
        "Peak anonymous memory in steady state, all members",
        "MB",
        "Both servers keep recent log entries in memory, but "
        "Go etcd keeps 5,000 of them while this server stops at 16 MiB. " + HEAP,
        None,
    ),
    ("compaction-database", "Final database size, one member", "MB", None, None),
    ("day-latency", "p99 write latency in steady state", "ms", QUEUEING, WAITING),
]
#: For each section: its title, what the x axis counts, and its plots.
SECTIONS = [
    (
        "One member",
        "clients",
        [
            ("one-puts-cpu", "CPU time per put", "µs", GOROUTINES, None),
            (
                "one-gets-cpu",
                "CPU time per get",
                "µs",
                "It copies the key-value pair straight from the database page into the send buffer, "
                "whereas Go etcd decodes it and then encodes it again.",
                None,
            ),
            ("one-puts-latency", "p99 put latency", "ms", QUEUEING, WAITING),
            ("one-gets-latency", "p99 get latency", "ms", QUEUEING, WAITING),
            ("one-memory", "Peak anonymous memory", "MB", HEAP, None),
        ],
    ),
    (
        "Three members with TLS",
        "clients",
        [
            (
                "three-puts-cpu",
                "CPU time per put, all members",
                "µs",
                "All the puts from one event loop iteration go to each follower in a "
                "single message, so they share one fsync and one TLS record. "
                "This batching helps least when there's only one client.",
                None,
            ),
            (
                "three-gets-cpu",
                "CPU time per get, all members",
                "µs",
                "Both servers use a single quorum check for all pending gets. However, " + GOROUTINES,
                None,
            ),
            ("three-puts-latency", "p99 put latency", "ms", QUEUEING, WAITING),
            ("three-gets-latency", "p99 get latency", "ms", QUEUEING, WAITING),
            ("three-memory", "Peak anonymous memory, all members", "MB", HEAP, None),
        ],
    ),
    (
        "Large stores",
        "keys",
        [
            (
                "store-fill-cpu",
                "CPU time per new key, 100 keys per transaction",
                "µs",
                "It indexes a key with one array row and one hash "
                "table slot. Go etcd allocates several objects in a B-tree, "
                "which the garbage collector has to scan on every cycle.",
                None,
            ),
            (
                "store-pages-cpu",
                "CPU time per 500-key page of a list",
                "ms",
                "Go etcd recounts all the remaining keys for every page of "
                "results. This server counts them for the first page and then subtracts the keys it has returned "
                "([PageCounts.swift](../../Sources/StateMachine/MVCC/Ranges/PageCounts.swift)).",
                None,
            ),
            ("store-gets-latency", "p99 get latency with 16 clients", "ms", QUEUEING, WAITING),
            (
                "store-memory",
                "Peak anonymous memory after startup",
                "MB",
                "Its key index is just a few large arrays "
                "([KeyIndex.swift](../../Sources/StateMachine/MVCC/Index/KeyIndex.swift)), "
                "and no memory is tied up in uncollected garbage.",
                None,
            ),
            (
                "store-start",
                "Time from restart to first response after kill -9",
                "s",
                "Both servers read every key in the database at "
                "startup, but this server sorts them once while Go etcd inserts them into its tree one by one. "
                "Go etcd also waits for part of an election timeout.",
                None,
            ),
        ],
    ),
]

#: Targets for the 1,000-node cluster: name, title, unit, our target as a fraction of etcd's result, and the bottleneck.
GOALS = [
    (
        "day-cpu",
        "CPU time in steady state",
        "s",
        1 / 4,
        "At this request rate, most writes arrive too far apart to be batched. Each one "
        "wakes several threads on every member to fsync the write-ahead log and send TLS records. About a third of the "
        "time is spent in the kernel, and no single function accounts for more than 4%.",
    ),
    (
        "pods-cpu",
        "CPU time for a burst of pod updates",
        "s",
        1 / 8,
        "A sixth of the time goes to copying data. A watch event is copied "
        "four or five times between the database page and the socket, though each copy accounts for only 1 to 2%. "
        "Encryption and the kernel take another third.",
    ),
    (
        "day-memory",
        "Anonymous memory in steady state",
        "MB",
        1 / 2,
        "The 16 MiB of log entries on each member make up half the total.",
    ),
    ("compaction-database", "Final database size", "MB", 1, None),
    ("create-disk", "Bytes written while creating objects", "MB", 1, None),
    (
        "day-disk",
        "Bytes written in steady state",
        "MB",
        1,
        "The sooner a server fsyncs, the fewer writes share each block of its "
        "write-ahead log. This server also fills the log with zeros ahead of time, "
        "which is pure overhead on a file system with no journal.",
    ),
    (
        "compaction-disk",
        "Bytes written during compaction",
        "MB",
        1,
        "Compaction has to copy any value that shares a leaf with a deleted one.",
    ),
    ("compaction-latency", "p99 write latency during compaction", "ms", 1 / 10, WAITING),
]
README_ROWS = ["day-cpu", "pods-cpu", "day-memory", "compaction-database", "day-disk"]
#: Row titles for the breakdown of the database file (see `space_usage` in boltfile.py).
FILE_PARTS = {
    "pairs": "Keys and values",
    "tree": "Headers and branches",
    "padding": "Padding",
    "gaps": "Gaps",
    "free": "Free pages",
    "database": "**Total database size**",
    "reserved": "Reserved space",
}
PHASES = {
    "create": "Creating objects",
    "day": "Steady state",
    "list": "Listing pods",
    "leases": "Lease burst",
    "pods": "Pod burst",
    "compaction": "Compaction",
}

#: The rows for real networks: name, title, the fewest round trips that it can take, and why etcd wins where it does.
NETWORK_ROWS = [
    ("read-leader", "Read latency at the leader (ms)", 1, None),
    ("read-follower", "Read latency at a follower (ms)", 2, None),
    ("write-leader", "Write latency at the leader (ms)", 1, None),
    ("write-follower", "Write latency at a follower (ms)", 2, None),
    ("throughput", "Write throughput (puts/s)", 1, None),
    ("catch-up", "Catch-up time (ms)", 2, None),
    ("killed", "Failover time when the leader is killed (ms)", 3, None),
    ("silent", "Failover time when its machine goes silent (ms)", 3, None),
]
NETWORKS = """\
To see how network latency affects performance, \
we run three members with default timeouts and route their peer traffic through a
[proxy](../../Tests/Processes/harness/faults/network.py) that delays it. Clients connect directly. \
The proxy and the client add a
millisecond or two of their own, which is noticeable at the shortest round-trip time (RTT).
The theoretical limit counts only the network, as if fsyncs and CPU time were free.

- **Latency** is the median at {rate} requests per second, sent without waiting for responses. Reads are linearizable. \
The leader needs one
  round trip to reach a quorum, and a follower needs another to reach the leader. With eight or more writes in flight, \
our leader batches new
  ones for up to 10 ms to save CPU time, which can put it slightly behind Go etcd.
- **Throughput** is measured with {clients} clients connected to the leader, \
each of which can finish at most one put per round trip.
  For these rows, higher is better.
- **Catch-up time** is for a follower that missed {megabytes} MB of entries during a partition and receives them at \
{megabits} Mbit/s. The limit is
  the transfer time plus two round trips to reconnect. Go etcd sends many of the entries more than once.
- **Failover time** runs until a follower acknowledges a new write, and is the median of {failovers} failovers. \
The pre-vote, the vote and the
  commit take a round trip each. The limit excludes the time it takes to detect the failure. \
A killed process closes its connections,
  but a silent machine is only noticed after the election timeout. \
Both servers pick that timeout at random between 1 and 2 s, so either
  can come out ahead."""

CONDITIONS = """We ran these benchmarks against Go etcd {version} on {date}. \
They took {minutes} minutes on a {cores}-core machine
({processor}), and other processes used up to {busy:.0%} of its CPU time"""
NOT_BUSY = ", which is low enough for us to consider it quiet."
BUSY = (
    ". **That's too much background load to measure latency or startup time, so those plots are omitted.** CPU time "
    "and memory are less sensitive, although on a busy machine more requests arrive together, "
    "which makes each one cheaper."
)


def format_number(number):
    """Two significant digits below 10, and a whole number from there on."""
    return f"{number:.2g}" if number < 10 else f"{number:,.0f}"


def svg(title, unit, counted, series):
    """Draws a log-log line plot. `series` maps each server to {x: y}, and `counted` labels the x axis."""
    xs = sorted(series[OURS])
    ys = [y for line in series.values() for y in line.values()]
    # The y axis spans whole powers of ten.
    low = math.floor(math.log10(min(ys)))
    high = math.floor(math.log10(max(ys))) + 1

    def pixel_x(x):
        return PLOT_LEFT + PLOT_WIDTH * math.log(x / xs[0]) / math.log(xs[-1] / xs[0])

    def pixel_y(y):
        return PLOT_BOTTOM - PLOT_HEIGHT * (math.log10(y) - low) / (high - low)

    def text(x, y, words, anchor="middle", color="#333"):
        return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" fill="{color}">{words}</text>'

    parts = [
        '<svg xmlns="http://www.w3.org/2000/svg" width="560" height="260" viewBox="0 0 560 260" '
        'font-family="sans-serif" font-size="13">',
        '<rect width="560" height="260" fill="#fff"/>',
        text(10, 20, f"{title} ({unit})", "start"),
        text(270, 250, counted.capitalize()),
    ]

    # Draw a grid line at each power of ten, and label both axes.
    for power in range(low, high + 1):
        y = pixel_y(10**power)
        parts += [f'<path d="M70 {y:.0f}H470" stroke="#ddd"/>', text(64, y + 4, f"{10**power:,g}", "end")]
    parts += [text(pixel_x(x), 230, f"{x:,}") for x in xs]
    # Each label goes at the end of its line. Move them apart if they would overlap.
    ends = sorted((pixel_y(line[xs[-1]]), name) for name, line in series.items())
    apart = max(0, LABEL_HEIGHT - (ends[1][0] - ends[0][0])) / 2
    for (end, name), shift in zip(ends, (-apart, apart)):
        points = [(pixel_x(x), pixel_y(series[name][x])) for x in xs]
        parts.append(
            f'<polyline points="{" ".join(f"{x:.0f},{y:.0f}" for x, y in points)}" fill="none" stroke="{COLORS[name]}" '
            'stroke-width="2"/>'
        )
        parts += [f'<circle cx="{x:.0f}" cy="{y:.0f}" r="3.5" fill="{COLORS[name]}"/>' for x, y in points]
        parts.append(text(474, end + shift + 4, LABELS[name], "start", COLORS[name]))
    return "\n".join(parts + ["</svg>\n"])


def wrap(sentence):
    return textwrap.fill(sentence, 130, break_long_words=False, break_on_hyphens=False)


def join_with_and(items):
    """Joins items as in "a, b and c"."""
    return " and ".join(filter(None, [", ".join(items[:-1]), items[-1]]))


def table(head, rows):
    """A Markdown table with every column but the first aligned right."""
    return "\n".join(f"| {' | '.join(row)} |" for row in [head, ["---", *["---:"] * (len(head) - 1)], *rows])


def verdicts(counted, series, why_ours, why_theirs):
    """Says at which points each server is better, and why."""
    xs = sorted(series[OURS])
    sentences = []
    for winner, loser, why in ((OURS, THEIRS, why_ours), (THEIRS, OURS, why_theirs)):
        if won := [x for x in xs if series[loser][x] > NOISE * series[winner][x]]:
            where = (
                "across the board"
                if won == xs
                else f"with {join_with_and([f'{x:,}' for x in won])} {counted if won != [1] else 'client'}"
            )
            sentences.append(f"**{LABELS[winner]} does better {where}.** {why or UNEXPLAINED}")
    return map(wrap, sentences or ["There's no clear difference between the two servers."])


def is_shown(name, conditions):
    """Whether to publish a result. Wall-clock times are omitted if the machine was busy."""
    return conditions["busy"] <= QUIET or not name.endswith(("-latency", "-start"))


def plots(directory, results, part, counted, rows):
    """Draws the plots, and yields their paragraphs."""
    for name, title, unit, why_ours, why_theirs in rows:
        if is_shown(name, results[part]):
            series = results[name]
            xs = sorted(results[name][OURS])
            Path(directory, name + ".svg").write_text(svg(title, unit, counted, series), "utf-8")
            yield f"![{title}](how-fast/{name}.svg)"
            yield table(
                [counted.capitalize(), *(f"{x:,}" for x in xs)],
                [[f"{LABELS[who]} ({unit})", *(format_number(series[who][x]) for x in xs)] for who in (OURS, THEIRS)],
            )
            yield from verdicts(counted, series, why_ours, why_theirs)


def headline_node_count(results):
    """The measured cluster size closest to 1,000 nodes, for which the targets are set."""
    return min(results["day-cpu"][OURS], key=lambda nodes: abs(nodes - 1000))


def goals(results):
    """The row of each goal that was measured, and the sentences about those that this server misses."""
    nodes = headline_node_count(results)
    rows = {}
    misses = []
    for name, title, unit, target_ratio, bottleneck in GOALS:
        if name in results and is_shown(name, results["kubernetes"]):
            theirs, ours = (results[name][who][nodes] for who in (THEIRS, OURS))
            rows[name] = [
                title,
                f"{format_number(theirs)} {unit}",
                f"{format_number(ours)} {unit}",
                f"{ours / theirs:.0%}",
                f"{target_ratio:.1%}".replace(".0", ""),
            ]
            if ours > target_ratio * theirs:
                misses.append(f"**Missed target: {title}.** {bottleneck or UNEXPLAINED}")
    if is_shown("day-latency", results["kubernetes"]):
        nodes, latency = max(results["day-latency"][OURS].items())
        misses.append(
            f"We also aim to keep p99 write latency within 50 ms under steady-state load at {nodes:,} nodes. "
            f"In this run, it was {format_number(latency)} ms. " + (WAITING if latency > 50 else "")
        )
    return rows, misses


def figures_of_kubernetes(results):
    """The values for the placeholders in the page's Kubernetes section."""
    nodes = headline_node_count(results)
    rows, misses = goals(results)
    largest = max(results["day-cpu"][OURS])

    def figure(name, who=OURS, nodes=nodes):
        return results[name][who][nodes]

    def written(phase, name, who=OURS):
        return format_number(figure(f"{phase}-{name}", who)) if f"{phase}-{name}" in results else "?"

    # The event loop's CPU seconds per write during each burst, and its utilization in steady state.
    lease, pod = (
        figure(f"{burst}-loop", nodes=largest) / figure(f"{burst}-writes", nodes=largest)
        for burst in ("leases", "pods")
    )
    share = figure("day-loop", nodes=largest) / figure("day-seconds", nodes=largest)
    files = [(phase, who) for phase in ("create", "compaction") for who in (THEIRS, OURS)]
    return {
        "nodes": nodes,
        "largest": largest,
        "share": share,
        "lease": 1e6 * lease,
        "pod": 1e6 * pod,
        # Extrapolate how many nodes would saturate the event loop, first from its steady-state utilization and then
        # from the cost per write in bursts. "quota" is how many would fill the database.
        "at_least": float(f"{largest / share:.2g}"),
        "at_most": float(f"{1 / (SMALL_REQUESTS_PER_NODE * lease + POD_UPDATES_PER_NODE * pod):.2g}"),
        "quota": float(f"{QUOTA_MEGABYTES * largest / figure('create-database', nodes=largest):.2g}"),
        "goals": "\n\n".join(
            [
                table(["Measurement", LABELS[THEIRS], LABELS[OURS], "Ratio", "Target"], rows.values()),
                *map(wrap, misses),
            ]
        ),
        "file": table(
            ["Size (MB)", "Go etcd, initial", "This server, initial", "Go etcd, final", "This server, final"],
            [
                [words, *(f"{figure(f'{phase}-{name}', who):,.1f}" for phase, who in files)]
                for name, words in FILE_PARTS.items()
            ],
        ),
        "written": table(
            [
                "Phase",
                "Payload × 3",
                "WAL (ours)",
                "Database pages (ours)",
                "Device (ours)",
                "Device (Go etcd)",
                "Process (ours)",
                "Process (Go etcd)",
            ],
            [
                [
                    words,
                    format_number(3 * figure(f"{phase}-payload")),
                    written(phase, "log"),
                    written(phase, "pages"),
                    *(written(phase, name, who) for name in ("disk", "charged") for who in (OURS, THEIRS)),
                ]
                for phase, words in PHASES.items()
            ],
        ),
    }


def network_limit(name, milliseconds, scenario):
    """The best possible figure for a row whose round trips take this long."""
    if name == "throughput":
        return 1000 * scenario["clients"] / milliseconds
    # Catching up adds the transfer time: 8 bits per byte, times 1,000 ms per second.
    return milliseconds + (8000 * scenario["megabytes"] / scenario["megabits"] if name == "catch-up" else 0)


def real_networks(results):
    """Yields the paragraphs of the section on real networks, if they have been measured."""
    if not (scenario := results.get("networks")):
        return
    rows = []
    losses = []
    for name, title, round_trips, why_theirs in NETWORK_ROWS:
        lost = []
        for index, rtt in enumerate(scenario["round_trips"]):
            theirs, ours = (results[f"network-{name}"][who][rtt] for who in (THEIRS, OURS))
            rows.append(
                [
                    "" if index else title,
                    f"{rtt} ms",
                    *map(format_number, (theirs, ours, network_limit(name, round_trips * rtt, scenario))),
                ]
            )
            if (theirs / ours if name == "throughput" else ours / theirs) > NOISE:
                lost.append(str(rtt))
        if lost:
            losses.append(
                f"**{title.partition(' (')[0]}: Go etcd does better at {join_with_and(lost)} ms.** "
                f"{why_theirs or UNEXPLAINED}"
            )
    yield "## Real networks"
    yield NETWORKS.format(**scenario)
    yield wrap(
        CONDITIONS.format(**scenario)
        + (". **That makes these timings unreliable.**" if scenario["busy"] > QUIET else NOT_BUSY)
    )
    yield table(["Measurement", "RTT", LABELS[THEIRS], LABELS[OURS], "Theoretical limit"], rows)
    yield from map(wrap, losses)


def write_page(directory, results):
    """Writes how-fast.md and its plots to this directory, by filling in the template how_fast_page.txt."""
    plot_directory = Path(directory, "how-fast")
    shutil.rmtree(plot_directory, ignore_errors=True)
    plot_directory.mkdir(parents=True)
    fields = {
        part: wrap(CONDITIONS.format(**results[part]) + (BUSY if results[part]["busy"] > QUIET else NOT_BUSY))
        for part in ("kubernetes", "small")
    }
    fields["kubernetes_plots"] = "\n\n".join(plots(plot_directory, results, "kubernetes", "nodes", KUBERNETES))
    fields["small_plots"] = "\n\n".join(
        block
        for heading, counted, rows in SECTIONS
        for block in (f"### {heading}", *plots(plot_directory, results, "small", counted, rows))
    )
    fields["networks"] = "".join(f"\n\n{block}" for block in real_networks(results))
    prose = Path(__file__).with_suffix(".txt").read_text("utf-8")
    Path(directory, "how-fast.md").write_text(
        prose.format(seconds=results["small"]["seconds"], **fields, **figures_of_kubernetes(results)), "utf-8"
    )


def with_table(readme, results):
    """The text of the README, with new figures in its table."""
    head = [
        f"Kubernetes with {headline_node_count(results):,} nodes",
        f"Go etcd {results['kubernetes']['version']}",
        LABELS[OURS],
    ]
    rows = [row[:3] for name, row in goals(results)[0].items() if name in README_ROWS]
    # Find the table by its header row, and replace it along with all the rows that follow.
    text, count = re.subn(r"(?mi)^\|.* etcd \S+ \| this server \|\n(\|.*\n)+", table(head, rows) + "\n", readme)
    assert count == 1, "the README has no table of figures"
    return text
