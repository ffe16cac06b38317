"""how_fast_page.py: turns the results of how_fast.py into a page with plots, and into the table of the README.

The numbers decide which sentences appear. Each plot has a reason for the points at which this server is better, and one for those at
which etcd is. Where we know no reason, the page says so. Times of a clock mean nothing on a busy machine, so their plots are then
left out.
"""
import datetime
import math
import os
import re
import shutil
import textwrap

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

#: For each section: its title, what the x axis counts, and its plots as (name, title, unit, why this server wins, why etcd wins).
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

#: The plot, which of its points, the unit, and the words.
README_ROWS = [
    ("one-puts-cpu", min, "µs", "CPU time for a put, {:,} client"),
    ("one-puts-cpu", max, "µs", "the same with {:,} clients"),
    ("three-puts-cpu", max, "µs", "the same on three members together, with TLS"),
    ("one-gets-cpu", max, "µs", "CPU time for a linearizable get, {:,} clients"),
    ("store-memory", max, "MB", "memory for {:,} keys, without the mapped file"),
]

INTRODUCTION = """# How fast is it?

`PYTHONPATH=Tests .venv/bin/python Tests/Benchmarks/how_fast.py` has measured the numbers on this page and written it. In every plot,
lower is better, and both axes are logarithmic.

## The conditions

- **When and where:** {date}, in {minutes:.0f} minutes, on {cores} cores ({processor}). Clients and all members share these cores and
  one disk, and talk over loopback. Every write is synced.
- **Other programs** used up to {busy:.0%} of the machine during a section. {verdict}
- **The other server** is etcd {version}. Both have a quota of 8 GB, and an election timeout of 3 s with three members.
- **The clients** use etcd's Go library. Each has one request at a time, and they share at most 50 connections. Keys have 16 bytes and
  values 100. Gets are linearizable.
- **Each point is one run** of {seconds:g} s. A list runs for twice as long, or until it is complete. Differences of less than a fifth
  count as none. CPU time includes opening the connections. Anonymous memory leaves out the mapped database file.
- **The reasons** below the tables come from reading both programs. They were not measured.
- **What this cannot show:** etcd serves clients on all cores, and this server on one. With many cores and more requests than one of them
  can serve, etcd may be faster although it uses more CPU time.
"""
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


def verdicts(counted, series, why_ours, why_theirs):
    """Says at which points each server is better, and why."""
    xs, sentences = sorted(series[OURS]), []
    for winner, loser, why in ((OURS, THEIRS, why_ours), (THEIRS, OURS, why_theirs)):
        if won := [x for x in xs if series[loser][x] > NOISE * series[winner][x]]:
            where = "at every point" if won == xs else f"with {' and '.join(f'{x:,}' for x in won)} {counted if won != [1] else 'client'}"
            sentences.append(f"**{'This server' if winner == OURS else winner} is better {where}.** {why or 'We have not found out why.'}")
    sentences = sentences or ["There is no clear difference."]
    return [textwrap.fill(sentence, 130, break_long_words=False, break_on_hyphens=False) for sentence in sentences]


def write_page(folder, points, version, busy, seconds, duration):
    """`busy` is the share of the machine that others have used."""
    with open("/proc/cpuinfo") as file:
        processor = re.search(r"model name\s*: (.*)|$", file.read())[1] or "unknown processor"
    blocks = [INTRODUCTION.format(date=datetime.date.today(), minutes=duration / 60, cores=os.cpu_count(), processor=processor, busy=busy,
                                  verdict=BUSY if busy > QUIET else "That counts as quiet.", version=version, seconds=seconds).rstrip()]
    plots = os.path.join(folder, "how-fast")
    shutil.rmtree(plots, ignore_errors=True)
    os.makedirs(plots)
    for heading, counted, rows in SECTIONS:
        blocks.append(f"## {heading}")
        for name, title, unit, why_ours, why_theirs in rows:
            if busy > QUIET and name.endswith(("-latency", "-start")):
                continue
            series, xs = points[name], sorted(points[name][OURS])
            with open(os.path.join(plots, name + ".svg"), "w", encoding="utf-8") as file:
                file.write(svg(title, unit, counted, series))
            table = [[counted, *(f"{x:,}" for x in xs)], ["---", *["---:"] * len(xs)]]
            table += [[f"{server}, {unit}", *(short(series[server][x]) for x in xs)] for server in (OURS, THEIRS)]
            blocks += [f"![{title}](how-fast/{name}.svg)", "\n".join(f"| {' | '.join(row)} |" for row in table),
                       *verdicts(counted, series, why_ours, why_theirs)]
    with open(os.path.join(folder, "how-fast.md"), "w", encoding="utf-8") as file:
        file.write("\n\n".join(blocks) + "\n")


def with_table(readme, points, version):
    """The text of the README, with new figures in its table."""
    rows = [f"| | etcd {version} | this server |", "|---|--:|--:|"]
    for name, choose, unit, words in README_ROWS:
        x = choose(points[name][OURS])
        rows.append(f"| {words.format(x)} | {short(points[name][THEIRS][x])} {unit} | {short(points[name][OURS][x])} {unit} |")
    text, count = re.subn(r"(?m)^\| \| etcd .*\n(\|.*\n)+", "\n".join(rows) + "\n", readme)
    assert count == 1, "the README has no table of figures"
    return text
