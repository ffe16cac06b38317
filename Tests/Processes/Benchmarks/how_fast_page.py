"""how_fast_page.py: turns the results of how_fast.py into a page with plots, and into the table of the README.

The numbers decide which sentences appear. Each plot has a reason for the points at which this server is better, and one for those at
which etcd is. Where we know no reason, the page says so. Times of a clock mean nothing on a busy machine, so their plots are then
left out. The prose is in how_fast_page.txt.
"""
import math
import re
import shutil
import textwrap
from pathlib import Path

OURS, THEIRS = "this server", "etcd"
COLORS = {OURS: "#d9480f", THEIRS: "#1c63b7"}
#: Results that differ by less than this factor count as equal.
NOISE = 1.2
#: The share of the machine that other programs and the kernel may use.
QUIET = 0.15

GOROUTINES = ("etcd passes each request between several goroutines, and collects its garbage later; here one thread takes it from "
              "the socket to the response, and requests that arrive together share their system calls.")
QUEUEING = "A request waits for the CPU time of those before it, and here each of them needs less."
WAITING = ("Most of this time is spent waiting for syncs or for a processor, which the clients use, too. One slow sync can decide it "
           "in such a short run.")
HEAP = "Go lets its heap grow to twice the live data before it collects, and each connection and call has goroutines with stacks."

#: Plots are (name, title, unit, why this server wins, why etcd wins).
KUBERNETES = [
    ("day-cpu", "CPU time for 20 s of an ordinary day, all members", "s", GOROUTINES, None),
    ("day-memory", "Peak of anonymous memory on that day, all members", "MB", "Both keep their newest log entries in memory: etcd "
     "5,000 of them, and this server at most 16 MiB. " + HEAP, None),
    ("compaction-database", "Database of one member at the end", "MB", None, None),
    ("day-latency", "Time of a write on that day, 99th percentile", "ms", QUEUEING, WAITING)]
#: For each section: its title, what the x axis counts, and its plots.
SECTIONS = [
    ("One member", "clients", [
        ("one-puts-cpu", "CPU time per put", "µs", GOROUTINES, None),
        ("one-gets-cpu", "CPU time per get", "µs", "A get is copied from the page of the file into the send buffer, and etcd decodes "
         "the pair and encodes it again.", None),
        ("one-puts-latency", "Time of a put, 99th percentile", "ms", QUEUEING, WAITING),
        ("one-gets-latency", "Time of a get, 99th percentile", "ms", QUEUEING, WAITING),
        ("one-memory", "Peak of anonymous memory", "MB", HEAP, None)]),
    ("Three members with TLS", "clients", [
        ("three-puts-cpu", "CPU time per put, all members", "µs", "All puts of a turn travel in one message to each follower, and "
         "share one sync and one TLS record. A single client gains least from that.", None),
        ("three-gets-cpu", "CPU time per get, all members", "µs", "Both ask a quorum once for all waiting gets. " + GOROUTINES, None),
        ("three-puts-latency", "Time of a put, 99th percentile", "ms", QUEUEING, WAITING),
        ("three-gets-latency", "Time of a get, 99th percentile", "ms", QUEUEING, WAITING),
        ("three-memory", "Peak of anonymous memory, all members", "MB", HEAP, None)]),
    ("Large stores", "keys", [
        ("store-fill-cpu", "CPU time per new key, 100 in a transaction", "µs", "A key is a row in an array and a slot in a hash "
         "table. In etcd it is several objects in a B-tree, which every garbage collection visits.", None),
        ("store-pages-cpu", "CPU time per page of a list, 500 keys", "ms", "etcd counts all remaining keys for each page. This server "
         "does that for the first one, and then subtracts "
         "([PageCounts.swift](../../Sources/StateMachine/MVCC/Ranges/PageCounts.swift)).", None),
        ("store-gets-latency", "Time of a get, 99th percentile, 16 clients", "ms", QUEUEING, WAITING),
        ("store-memory", "Peak of anonymous memory after a start", "MB", "The index consists of a few large arrays "
         "([KeyIndex.swift](../../Sources/StateMachine/MVCC/Index/KeyIndex.swift)), and there is no garbage that waits to be collected.", None),
        ("store-start", "From the start after kill -9 to the first response", "s", "Both read every key of the file. This server "
         "sorts them once, and etcd inserts each into its tree. etcd also waits for a part of an election timeout.", None)]),
]

#: The figures of the cluster with 1,000 nodes: name, words, unit, our goal as a share of etcd's figure, and what limits it.
GOALS = [
    ("day-cpu", "CPU time, ordinary day", "s", 1 / 4, "At this rate, most writes travel alone. Each wakes several threads on every "
     "member, which sync the log and send TLS records. About a third of the time is in the kernel, and no function has more than 4 %."),
    ("pods-cpu", "CPU time, flood of pods", "s", 1 / 8, "A sixth of the time is for copies. An event is copied four or five times "
     "on its way from the page to the socket, but each copy takes only 1 to 2 %. Encryption and the kernel take another third."),
    ("day-memory", "anonymous memory, ordinary day", "MB", 1 / 2, "Half of it is the 16 MiB of log entries on each member."),
    ("compaction-database", "database at the end", "MB", 1, None),
    ("create-disk", "bytes written, creating", "MB", 1, None),
    ("day-disk", "bytes written, ordinary day", "MB", 1, "The server that syncs sooner puts fewer writes into each block of its log. "
     "This one also writes zeros ahead of its log, which is a pure loss on a file system without a journal."),
    ("compaction-disk", "bytes written with a compaction", "MB", 1, "A compaction copies the values that share a leaf with deleted ones."),
    ("compaction-latency", "time of a write during a compaction, 99th percentile", "ms", 1 / 10, WAITING),
]
README_ROWS = ["day-cpu", "pods-cpu", "day-memory", "compaction-database", "day-disk"]
FILE_PARTS = {"pairs": "keys and values", "tree": "headers and branches", "padding": "padding", "gaps": "gaps", "free": "free pages",
              "database": "**the database**", "reserved": "reserved beyond it"}
PHASES = {"create": "creating", "day": "ordinary day", "list": "with a list", "leases": "flood of leases", "pods": "flood of pods",
          "compaction": "with a compaction"}

#: The rows for real networks: name, title, the fewest round trips that it can take, and why etcd wins where it does.
NETWORK_ROWS = [
    ("read-leader", "Read latency at the leader, ms", 1, None),
    ("read-follower", "Read latency at a follower, ms", 2, None),
    ("write-leader", "Write latency at the leader, ms", 1, None),
    ("write-follower", "Write latency at a follower, ms", 2, None),
    ("throughput", "Write throughput, puts/s", 1, None),
    ("catch-up", "Catch-up time, ms", 2, None),
    ("killed", "Failover time when the leader is killed, ms", 3, None),
    ("silent", "Failover time when its machine goes silent, ms", 3, None),
]
NETWORKS = """\
Three members with default timeouts talk through a [proxy](../../Tests/Processes/harness/faults/network.py) that adds latency, while
clients connect directly. The proxy and the client add a millisecond or two of their own, which shows at the shortest round-trip time (RTT).
The theoretical limit counts only the network, as if fsyncs and CPU time were free.

- **Latency** is the median at {rate} requests per second, sent without waiting for responses. Reads are linearizable. The leader needs one
  round trip to reach a quorum, and a follower needs another to reach the leader. With eight or more writes in flight, our leader batches new
  ones for up to 10 ms to save CPU time, which can put it slightly behind etcd.
- **Throughput** is for {clients} clients at the leader, so higher is better. Each can finish at most one put per round trip.
- **Catch-up time** is for a follower that missed {megabytes} MB of entries during a partition and receives them at {megabits} Mbit/s. The limit is
  the transfer time plus two round trips to reconnect. etcd sends many of the entries more than once.
- **Failover time** runs until a follower acknowledges a new write, and is the median of {failovers} failovers. The pre-vote, the vote and the
  commit take a round trip each. The limit leaves out detecting the failure: a killed process closes its connections, but a silent machine
  is only noticed after the election timeout, which is random between 1 and 2 s. That's the same for both servers, so either can come out ahead."""

CONDITIONS = """Measured on {date} beside etcd {version}, in {minutes} minutes, on {cores} cores ({processor}). Other programs used up to
{busy:.0%} of the machine. """
BUSY = ("**That is too much to measure latencies and starts, so their plots are missing.** CPU time and memory depend less on it, "
        "but a busy machine lets more requests arrive together, which makes each of them cheaper.")


def short(number):
    return f"{number:,.0f}" if number >= 100 else f"{number:.2g}" if number < 10 else f"{number:.0f}"


def svg(title, unit, counted, series):
    xs, ys = sorted(series[OURS]), [y for line in series.values() for y in line.values()]
    low, high = math.floor(math.log10(min(ys))), math.floor(math.log10(max(ys))) + 1

    def across(x):
        return 80 + 380 * math.log(x / xs[0]) / math.log(xs[-1] / xs[0])

    def up(y):
        return 210 - 170 * (math.log10(y) - low) / (high - low)

    def text(x, y, words, anchor="middle", color="#333"):
        return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" fill="{color}">{words}</text>'

    parts = ['<svg xmlns="http://www.w3.org/2000/svg" width="560" height="260" viewBox="0 0 560 260" font-family="sans-serif" font-size="13">',
             '<rect width="560" height="260" fill="#fff"/>', text(10, 20, f"{title}, in {unit}", "start"), text(270, 250, counted)]
    for power in range(low, high + 1):
        y = up(10 ** power)
        parts += [f'<path d="M70 {y:.0f}H470" stroke="#ddd"/>', text(64, y + 4, f"{10 ** power:,g}", "end")]
    parts += [text(across(x), 230, f"{x:,}") for x in xs]
    # The names are at the ends of their lines, and are moved apart if these are close.
    ends = sorted((up(line[xs[-1]]), name) for name, line in series.items())
    apart = max(0, 14 - (ends[1][0] - ends[0][0])) / 2
    for (end, name), shift in zip(ends, (-apart, apart)):
        places = [(across(x), up(series[name][x])) for x in xs]
        parts.append(f'<polyline points="{" ".join(f"{x:.0f},{y:.0f}" for x, y in places)}" fill="none" stroke="{COLORS[name]}" stroke-width="2"/>')
        parts += [f'<circle cx="{x:.0f}" cy="{y:.0f}" r="3.5" fill="{COLORS[name]}"/>' for x, y in places]
        parts.append(text(474, end + shift + 4, name, "start", COLORS[name]))
    return "\n".join(parts + ["</svg>\n"])


def filled(sentence):
    return textwrap.fill(sentence, 130, break_long_words=False, break_on_hyphens=False)


def table(head, rows):
    return "\n".join(f"| {' | '.join(row)} |" for row in [head, ["---", *["---:"] * (len(head) - 1)], *rows])


def verdicts(counted, series, why_ours, why_theirs):
    """Says at which points each server is better, and why."""
    xs, sentences = sorted(series[OURS]), []
    for winner, loser, why in ((OURS, THEIRS, why_ours), (THEIRS, OURS, why_theirs)):
        if won := [x for x in xs if series[loser][x] > NOISE * series[winner][x]]:
            where = "at every point" if won == xs else f"with {' and '.join(f'{x:,}' for x in won)} {counted if won != [1] else 'client'}"
            sentences.append(f"**{'This server' if winner == OURS else winner} is better {where}.** {why or 'We have not found out why.'}")
    return map(filled, sentences or ["There is no clear difference."])


def is_shown(name, conditions):
    return conditions["busy"] <= QUIET or not name.endswith(("-latency", "-start"))


def plots(folder, results, part, counted, rows):
    """Draws the plots, and yields their paragraphs."""
    for name, title, unit, why_ours, why_theirs in rows:
        if is_shown(name, results[part]):
            series, xs = results[name], sorted(results[name][OURS])
            Path(folder, name + ".svg").write_text(svg(title, unit, counted, series), "utf-8")
            yield f"![{title}](how-fast/{name}.svg)"
            yield table([counted, *(f"{x:,}" for x in xs)], [[f"{who}, {unit}", *(short(series[who][x]) for x in xs)] for who in (OURS, THEIRS)])
            yield from verdicts(counted, series, why_ours, why_theirs)


def usual_size(results):
    return min(results["day-cpu"][OURS], key=lambda nodes: abs(nodes - 1000))


def goals(results):
    """The row of each goal that was measured, and the sentences about those that this server misses."""
    nodes, rows, misses = usual_size(results), {}, []
    for name, words, unit, share, limit in GOALS:
        if name in results and is_shown(name, results["kubernetes"]):
            theirs, ours = (results[name][who][nodes] for who in (THEIRS, OURS))
            rows[name] = [words, f"{short(theirs)} {unit}", f"{short(ours)} {unit}", f"{ours / theirs:.0%}", f"{share:.1%}".replace(".0", "")]
            if ours > share * theirs:
                misses.append(f"**Not reached: {words}.** {limit or 'We have not found out why.'}")
    if is_shown("day-latency", results["kubernetes"]):
        nodes, latency = max(results["day-latency"][OURS].items())
        misses.append(f"With {nodes:,} nodes, 99 % of the writes of an ordinary day should take at most 50 ms. They take up to {short(latency)} ms. "
                      + (WAITING if latency > 50 else ""))
    return rows, misses


def figures_of_kubernetes(results):
    """What the prose of the first section refers to."""
    nodes, (rows, misses) = usual_size(results), goals(results)
    largest = max(results["day-cpu"][OURS])

    def figure(name, who=OURS, nodes=nodes):
        return results[name][who][nodes]

    def written(phase, name, who=OURS):
        return short(figure(f"{phase}-{name}", who)) if f"{phase}-{name}" in results else "?"

    lease, pod = (figure(f"{flood}-loop", nodes=largest) / figure(f"{flood}-writes", nodes=largest) for flood in ("leases", "pods"))
    share = figure("day-loop", nodes=largest) / figure("day-seconds", nodes=largest)
    files = [(phase, who) for phase in ("create", "compaction") for who in (THEIRS, OURS)]
    return {
        "nodes": nodes, "largest": largest, "share": share, "lease": 1e6 * lease, "pod": 1e6 * pod,
        "at_least": float(f"{largest / share:.2g}"), "at_most": float(f"{1 / (0.17 * lease + 0.065 * pod):.2g}"),
        "quota": float(f"{8000 * largest / figure('create-database', nodes=largest):.2g}"),
        "goals": "\n\n".join([table(["", THEIRS, OURS, "share", "goal"], rows.values()), *map(filled, misses)]),
        "file": table(["MB", "created: etcd", OURS, "at the end: etcd", OURS],
                      [[words, *(f"{figure(f'{phase}-{name}', who):,.1f}" for phase, who in files)] for name, words in FILE_PARTS.items()]),
        "written": table(["MB, all members", "payload × 3", "our log", "our pages", "our disk", "etcd's disk", "charged to us", "to etcd"],
                         [[words, short(3 * figure(f"{phase}-payload")), written(phase, "log"), written(phase, "pages"),
                           *(written(phase, name, who) for name in ("disk", "charged") for who in (OURS, THEIRS))]
                          for phase, words in PHASES.items()])}


def network_limit(name, milliseconds, scenario):
    """The best possible figure for a row whose round trips take this long."""
    if name == "throughput":
        return 1000 * scenario["clients"] / milliseconds
    return milliseconds + (8000 * scenario["megabytes"] / scenario["megabits"] if name == "catch-up" else 0)


def real_networks(results):
    """Yields the paragraphs of the section on real networks, if they have been measured."""
    if not (scenario := results.get("networks")):
        return
    rows, losses = [], []
    for name, title, round_trips, why_theirs in NETWORK_ROWS:
        lost = []
        for index, rtt in enumerate(scenario["round_trips"]):
            theirs, ours = (results[f"network-{name}"][who][rtt] for who in (THEIRS, OURS))
            rows.append(["" if index else title, f"{rtt} ms", *map(short, (theirs, ours, network_limit(name, round_trips * rtt, scenario)))])
            if (theirs / ours if name == "throughput" else ours / theirs) > NOISE:
                lost.append(str(rtt))
        if lost:
            losses.append(f"**{title.partition(',')[0]}: etcd is better at {' and '.join(lost)} ms.** {why_theirs or 'We have not found out why.'}")
    yield "## Real networks"
    yield filled(CONDITIONS.format(**scenario) + ("**That makes these times unreliable.**" if scenario["busy"] > QUIET else "That counts as quiet."))
    yield NETWORKS.format(**scenario)
    yield table(["", "RTT", THEIRS, OURS, "theoretical limit"], rows)
    yield from map(filled, losses)


def write_page(folder, results):
    pictures = Path(folder, "how-fast")
    shutil.rmtree(pictures, ignore_errors=True)
    pictures.mkdir(parents=True)
    fields = {part: filled(CONDITIONS.format(**results[part]) + (BUSY if results[part]["busy"] > QUIET else "That counts as quiet."))
              for part in ("kubernetes", "small")}
    fields["kubernetes_plots"] = "\n\n".join(plots(pictures, results, "kubernetes", "nodes", KUBERNETES))
    fields["small_plots"] = "\n\n".join(block for heading, counted, rows in SECTIONS
                                        for block in (f"### {heading}", *plots(pictures, results, "small", counted, rows)))
    fields["networks"] = "".join(f"\n\n{block}" for block in real_networks(results))
    prose = Path(__file__).with_suffix(".txt").read_text("utf-8")
    Path(folder, "how-fast.md").write_text(prose.format(seconds=results["small"]["seconds"], **fields, **figures_of_kubernetes(results)), "utf-8")


def with_table(readme, results):
    """The text of the README, with new figures in its table."""
    head = [f"Kubernetes with {usual_size(results):,} nodes", f"etcd {results['kubernetes']['version']}", OURS]
    rows = [row[:3] for name, row in goals(results)[0].items() if name in README_ROWS]
    text, count = re.subn(r"(?m)^\|.*\| etcd \S+ \| this server \|\n(\|.*\n)+", table(head, rows) + "\n", readme)
    assert count == 1, "the README has no table of figures"
    return text
