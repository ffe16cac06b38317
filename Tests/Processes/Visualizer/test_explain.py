"""test_explain.py: `visualizer explain` finds an incident's root cause or admits that it can't, and its advice is safe.

The captures are in Tests/Processes/Visualizer/Incidents and in the lab. The program gets copies, and never the files
with the causes.

READ NEXT  test_explain_pastes.py, test_explain_servers.py
"""

import datetime
import glob
import json
import os
import pathlib
import random
import re
import resource
import shutil
import subprocess
import tarfile
import tempfile
import xml.etree.ElementTree

import pytest
from explanations import HEALTHY, UNKNOWN, explain, harm, says

from harness.servers import CHECKOUT, CHECKS_TIMING, IS_LONG, work_directory
from harness.ui.visualizer import visualizer

LAB = os.path.join(CHECKOUT, "Tutorials/labs/what-happened/captures")

#: What the explanation of each capture must say, in this order. The first part must be in its first line.
CAUSES = dict(
    line.split(None, 1)
    for line in """
heartbeats master-1 was starved of CPU ... "likely from slow disk" is only etcd's guess
clocks clock on node-3 is 7.0 s ahead
requests range reads of /registry/events/ slowed down etcd-1 ... 60000 keys ... only waited
a01 learner node-4 is not in sync ... member promote 14183080fe90ca8f
a02 master-1 was starved of CPU
a03 etcd-2 has lost its data directory ... snapshot save ... member remove a10d8f7920cc71c7
a04 etcd3 cannot start because port 2379 is in use
a05 snapshot file is truncated ... 665252 bytes
a06 node2 was removed from the cluster ... snapshot save ... member add node2
a07 compaction blocked infra1, infra2 and infra3 ... 500000
a08 disk on infra0 is slow ... 1.2 s ... follower
a09 peer certificate of infra3 was issued for a different name ... rejected by infra1 and infra2 ... 10.0.0.33
a10 transaction with many sorted reads blocked ... too many requests
a11 old revisions under /jobs/runners/ ... snapshot save ... compact 353
a12 clock on node-3 is 7.0 s ahead
a13 node2 has too many open files
a14 /service/pg-main/leader was deleted because its lease expired ... TTL of 6 s
a15 peer certificate of etcd3 is missing a required key usage ... clientAuth
a16 client certificate of 10.0.0.5 is signed by an authority that the other side does not trust
a17 cp-2 ran out of memory ... /registry/events/ ... elected cp-3
a18 compacted but not defragmented
a19 transaction with many sorted reads blocked node-c ... /jobs/history/
a20 creates leases and never revokes them ... 12000
a21 has lost quorum, and m2 has the newest data ... revision 276 ... revision 131 ... backup \
... --name m2 --force-new-cluster
a22 range reads of /registry/events/ slowed down etcd-1
a23 disk on etcd-0 is slow ... elected etcd-2
a24 defragmentation blocked etcd-0
a25 machine running cp-1 was paused for 5.0 s ... elected cp-3
a26 live keys under /traces/
a27 node-c has different data ... revision 2, in the key settings/payment/limit ... entry 9 ... member remove
a28 blue is running with a copy of the data directory from red ... member remove
a29 m2's write-ahead log is corrupt ... byte 24296 ... member remove
a30 link to s2 is flapping ... 4 times ... leader did not change
a31 Cluster ID mismatch: infra2 ... etcd-cluster-new ... member remove
a32 rejected because infra1 is not connected
a33 request is too large ... settings/catalog/all
a34 promoted voters have reverted to learners ... 3.5.19 ... recovered/added member
a35 Restoring a snapshot rolled back the revision ... revision 163 ... revision 1112 ... at least 949
a36 etcd-0's disk is full
a37 infra3 cannot join ... is missing the peer URL for infra2
a38 leader infra3 was partitioned ... elected infra2
a39 deletion under /jobs/history/ blocked m0, m1 and m2 ... 150000 keys
a40 revision that has been compacted ... --rev=80
a41 Slow watchers on etcd-0 ... 5120 ... slow_watcher_total 40
a42 link to etcd03 is flapping ... 3 times ... --pre-vote=true
a43 client on 10.0.0.5 is sending plain HTTP
a44 infra1 was started with an older version ... 3.6.14
a45 peer certificate of etcd-2 has expired
a46 etcd-2.etcd.prod.svc.cluster.local cannot be resolved
""".strip().splitlines()
)

#: The first line of the explanation if the log of one member is missing.
CAUSES_WITH_MISSING_LOG = {
    "a21/m4": "has lost quorum",
    "a25/cp-1": "heartbeats from cp-1 were missed",
    "a30/s2": "link to s2 is flapping",
    "a38/infra1": "leader infra3 was partitioned",
    "a45/etcd-2": "certificate of etcd-2 has expired",
    "h09/m1": UNKNOWN,
}

#: The members that have the fault. All others are innocent.
GUILTY = {
    words[0]: words[1:]
    for words in map(
        str.split,
        """
a01 node-4, a02 master-1, a03 etcd-2, a04 etcd3, a06 node2, a07 infra1 infra2 infra3, a08 infra0,
a09 infra3, a10 queue, a12 node-3, a13 node2, a15 etcd3, a17 cp-2, a19 node-c, a21 m3 m4 m5, a22 etcd-1,
a23 etcd-0, a24 etcd-0, a25 cp-1, a27 node-c, a28 blue, a29 m2, a30 s2, a31 infra2, a32 infra1,
a34 etcd-1 etcd-2, a36 etcd-0, a37 infra3, a38 infra3, a39 m0 m1 m2, a41 etcd-0, a42 etcd03, a44 infra1,
a45 etcd-2, a46 etcd-2, h01 m2""".split(","),
    )
}

#: Members that have a log but aren't voters, so a cluster can be called healthy without them.
NON_VOTERS = {"a01": {"node-4"}, "a06": {"node2"}, "h01": {"m2"}}


def replacement_steps(name, identity):
    """Returns the risky phrases in the advice for replacing this member."""
    return {
        f"Stop {name}, move",
        "directory aside",
        f"member remove {identity}",
        f"member add {name} --peer",
        "empty directory",
    }


#: The risky advice that does not harm the true cluster.
HARMLESS = {
    "a03": replacement_steps("etcd-2", "a10d8f7920cc71c7"),
    "a06": replacement_steps("node2", None),
    "a11": {"compact 353", "compact REVISION"},
    "a21": {"--name m2 --force-new-cluster"},
    "a27": replacement_steps("node-c", "ab5939b66d824068"),
    "a28": replacement_steps("blue", "a2705b7bc6c4bf28"),
    "a29": replacement_steps("m2", "e4b162836d3eaf3a"),
    "a31": replacement_steps("infra2", "ab5939b66d824068"),
    "a32": {"member remove a2705b7bc6c4bf28"},
}

#: Lines from other programs that resemble etcd's errors, and some garbage. None may affect a diagnosis.
FOREIGN = [
    '{"level":"fatal","ts":"2026-12-21T08:00:00Z","caller":"shop/main.go:9","msg":"no cart",'
    '"error":"no space left on device"}',
    "Dec 21 08:00:00 web nginx[7]: accept4() failed (24: too many open files)",
    "Dec 21 08:00:00 web shop[8]: panic: crc mismatch",
    "E1221 08:00:00.000000 1 server.go:9] x509: certificate has expired or is not yet valid",
    '\0\x1b[2J\ufffd{"\t\t\t | ',
]


@pytest.fixture(scope="module")
def captures():
    """The directory with the recorded incidents."""
    directory = tempfile.mkdtemp(dir=work_directory())
    with tarfile.open(os.path.join(CHECKOUT, "Tests/Processes/Visualizer/Incidents/captures.tar.xz")) as archive:
        archive.extractall(directory)
    return directory


#: The placeholders whose values a capture does not have.
UNNAMED = {"a20": {"LEASE"}}


def placeholders(text):
    """Returns the uppercase placeholders, such as FILE, that remain in the suggested commands."""
    return [
        word
        for command in re.findall(r"^    \$ .*", text, re.M)
        for word in re.findall(r"(?<=[ =/])[A-Z][A-Z-]+\b", command)
    ]


def copy(capture, change=None):
    """A copy whose files have numbers as names. `change(number, lines)` rewrites each log."""
    directory = tempfile.mkdtemp(dir=work_directory())
    for number, path in enumerate(sorted(pathlib.Path(capture).rglob("*.*"))):
        target = pathlib.Path(directory, str(number) + "".join(path.suffixes))
        if path.suffix == ".log" and change:
            target.write_text("".join(line + "\n" for line in change(number, path.read_text().splitlines())))
        elif path.suffix != ".md":
            shutil.copy(path, target)
    return directory


# ---- The same lines, as other tools and other machines write them


def in_zone(number, line):
    """Moves a line's timestamp from UTC to one of three time zones, chosen by the log's number."""
    hours = [2, -8, 5.5][number % 3]
    zone = datetime.timezone(datetime.timedelta(hours=hours))

    def shift(match, form):
        time = datetime.datetime.fromisoformat(match[1].replace("/", "-") + "+00:00").astimezone(zone)
        return time.strftime(form)

    # The three timestamp formats: JSON logs, older text logs, and the raft library's own.
    line = re.sub(r'(?<="ts":")([^"Z]{23,26})Z', lambda match: shift(match, "%FT%T.%f%z"), line)
    line = re.sub(r"^(\d{4}-\d\d-\d\d \S{8})", lambda match: shift(match, "%F %T"), line)
    return re.sub(r"(?<=^raft)(\S{10} \S{8})", lambda match: shift(match, "%Y/%m/%d %T"), line)


def as_console(line):
    """Converts a JSON line to the tab-separated console format."""
    if not line.startswith('{"level"'):
        return line
    fields = json.loads(line)
    parts = [fields.pop(name) for name in ("ts", "level", "logger", "caller", "msg") if name in fields]
    return "\t".join(parts + [json.dumps(fields)] * bool(fields))


def as_container(line):
    """Splits a line into a partial (P) and a final (F) record, as a container runtime does with long lines."""
    return f"2026-12-21T08:00:00.123456789Z stderr P {line[:50]}\n2026-12-21T08:00:00.123456789Z stderr F {line[50:]}"


def noisy(number, lines):
    """Inserts a truncated copy before 30% of the JSON lines, and a foreign line before 10% of all lines."""
    generator = random.Random(number)
    for line in lines:
        yield from [line[: generator.randrange(len(line) + 1)]] * (line.startswith("{") and generator.random() < 0.3)
        yield from [generator.choice(FOREIGN)] * (generator.random() < 0.1)
        yield line
    yield from FOREIGN


def per_line(change):
    """Turns a function that rewrites one line into one that rewrites a log."""
    return lambda number, lines: [change(number, line) for line in lines]


FORMATS = {
    "console": per_line(lambda number, line: as_console(line)),
    "journalctl in other zones": per_line(
        lambda number, line: f"Dec 21 08:00:00 host{number} etcd[{number}7]: {in_zone(number, line)}"
    ),
    "kubectl logs": per_line(lambda number, line: f"[pod/p{number}/etcd] {line}"),
    "a container file": per_line(lambda number, line: as_container(line) if line.startswith("{") else line),
    "Docker": per_line(lambda number, line: json.dumps({"log": line + "\n", "stream": "stderr"})),
}


def test_the_captures_of_the_lab_are_explained_in_each_format_and_with_other_names():
    for name in ("heartbeats", "clocks", "requests"):
        for form, change in {"JSON": None, "cut and foreign lines": noisy, **FORMATS}.items():
            says(explain(copy(f"{LAB}/{name}", change)), CAUSES[name], f"{name} as {form}")

    renamed = copy(
        f"{LAB}/clocks", per_line(lambda number, line: line.replace("node-3", "oslo").replace("node-1", "node-3"))
    )
    says(explain(renamed), "clock on oslo is", "renamed members")

    # Merge all members' logs into one file, ordered by timestamp.
    lines = [
        f"[pod/{path.stem}/etcd] {line}\n"
        for path in pathlib.Path(LAB, "requests").glob("*.log")
        for line in path.read_text().splitlines()
    ]
    pathlib.Path(renamed, "all").write_text("".join(sorted(lines, key=lambda line: line.split('"ts"')[1])))
    says(explain(f"{renamed}/all"), CAUSES["requests"], "one file for all members")
    says(explain(f"{LAB}/requests", f"{LAB}/requests/etcd-2.log"), CAUSES["requests"], "one log twice")
    says(
        explain(f"{LAB}/clocks/node-3.log"),
        "clock on node-3 ... There are no logs from node-1 and node-2",
        "one log of three",
    )
    says(
        explain(f"{LAB}/clocks/node-1.log", f"{LAB}/clocks/node-2.log"),
        f"{UNKNOWN} ... no logs from node-3",
        "the innocent logs",
    )


def test_each_cited_line_contains_the_quoted_message():
    text = explain(f"{LAB}/heartbeats", f"{LAB}/requests/etcd-2.log", "--width", "500")
    assert re.findall(r"^[A-Z ]{8,}", text, re.M) == [
        "WHAT HAPPENED",
        "EVIDENCE",
        "HOW SURE",
        "WHAT TO DO",
        "NOT SEEN",
    ], text
    cited = re.findall(r"\] (\S+\.log):(\d+) .*\n +(.*)", text)
    for path, number, quote in cited:
        line = json.loads(pathlib.Path(path).read_text().splitlines()[int(number) - 1])
        assert quote.startswith(line["msg"]) and line.get("took", line.get("exceeded-duration")) in quote, (
            f"{path}:{number} is not {quote}"
        )
    assert len(cited) >= 2, text
    visualizer("explain", f"{LAB}/nothing", status=1)
    says(explain(f"{CHECKOUT}/LICENSE"), UNKNOWN, "a file about something else")


def test_the_picture_has_all_members_and_a_log_cannot_add_markup():
    directory = copy(
        f"{LAB}/requests", per_line(lambda number, line: line.replace("/registry/events/", "<script>&\\u001b"))
    )
    words = "".join(xml.etree.ElementTree.fromstring(explain(directory, "--format", "svg")).itertext())
    assert all(part in words for part in ["etcd-0", "etcd-1", "etcd-2", "[1]", "[2]", "leader", "<script>&"]), words
    page = explain(directory, "--format", "html")
    assert (
        "<svg" in page and "WHAT TO DO" in page and "<script" not in page and "\x1b" not in page + explain(directory)
    ), page


def test_each_recorded_incident_gets_its_true_cause(captures):
    """All recorded clusters: as they are, and in one of the other formats with cut and foreign lines."""
    names = sorted(os.listdir(captures))
    assert set(CAUSES) - set(os.listdir(LAB)) < set(names), (
        "each cause needs its capture, and some captures must be healthy"
    )
    for number, name in enumerate(names):
        form = list(FORMATS)[number % len(FORMATS)]
        changed = copy(f"{captures}/{name}", lambda place, lines, form=form: noisy(place, FORMATS[form](place, lines)))
        says(explain(changed), CAUSES.get(name, HEALTHY), f"{name} as {form}, with noise")
        text = explain(copy(f"{captures}/{name}"))
        says(text, CAUSES.get(name, HEALTHY), name)
        assert set(placeholders(text)) <= UNNAMED.get(name, set()), f"{name} has placeholders:\n{text}"
    says(explain(copy(f"{captures}/a42", per_line(in_zone))), CAUSES["a42"], "times without a zone")

    # With incomplete evidence, the explanation should say as much as it still can.
    for missing, cause in CAUSES_WITH_MISSING_LOG.items():
        name, member = missing.split("/")
        logs = [path for path in glob.glob(f"{captures}/{name}/logs/*") if not path.endswith(f"/{member}.log")]
        says(explain(*logs), f"{cause} ... There are no logs from {member}", f"{name} without {member}")
    says(
        explain(f"{captures}/a38/logs/infra3.log"),
        "leader infra3 was partitioned ... Possible",
        "only the log of the member that was cut off",
    )
    says(explain(f"{captures}/a21/data"), f"{UNKNOWN} ... m2's is the newest", "directories alone")
    says(explain(f"{captures}/a27/data"), CAUSES["a27"].removesuffix(" ... member remove"), "directories alone")


def evidence_subsets(capture):
    """Returns subsets of a capture's files, and the members' names.

    The subsets include each file alone, all but one file, all but one member, and logs cut to their last 20 lines.
    """
    directory = pathlib.Path(tempfile.mkdtemp(dir=work_directory()))
    files = []
    for path in sorted(path for path in capture.rglob("*.*") if path.suffix != ".md"):
        if path.name.endswith(".tar.xz"):
            subprocess.run(
                ["tar", "-xf", path, f"--one-top-level={directory / path.name.removesuffix('.tar.xz')}"], check=True
            )
            path = directory / path.name.removesuffix(".tar.xz")
        files.append(path)

    # Write a truncated copy of each log.
    logs = [path for path in files if path.suffix == ".log"]
    for log in logs:
        (directory / log.name).write_text("".join(log.read_text().splitlines(keepends=True)[-20:]))

    def with_truncated(*chosen):
        return [directory / path.name if path in chosen else path for path in files]

    subsets = [files, with_truncated(*logs), [directory / log.name for log in logs], logs] + [[path] for path in files]
    subsets += [[other for other in files if other != path] for path in files]
    for log in logs:
        subsets += [
            [directory / log.name],
            with_truncated(log),
            [path for path in files if not path.name.startswith(log.stem)],
        ]
    return sorted({tuple(map(str, subset)) for subset in subsets if subset}), [log.stem for log in logs]


@pytest.mark.prerelease
def test_no_part_of_a_capture_leads_to_harmful_advice(captures):
    """Partial evidence also mustn't firmly blame an innocent member, give a false all-clear or yield two findings.

    If a subset reveals the cause, so must its supersets. Long runs check every subset, and other runs check half.
    """

    def check_capture(name):
        subsets, members = evidence_subsets(pathlib.Path(captures, name))
        innocent = set(members) - set(GUILTY.get(name, []))
        problems = []
        if not IS_LONG:
            subsets = random.Random(name).sample(subsets, (len(subsets) + 1) // 2)

        # Go from small to large, so we already know which smaller subsets revealed the cause.
        diagnosed = []
        for subset in sorted(subsets, key=len):
            text = explain(*subset, "--width", "500")
            flaws = harm(text, HARMLESS.get(name, ()), innocent)
            if CAUSES.get(name, HEALTHY).partition(" ... ")[0] in text.partition("\n")[0]:
                diagnosed.append(set(subset))
            elif any(smaller < set(subset) for smaller in diagnosed):
                flaws.append("is worse than a part of it")
            # In h11, a client makes two different mistakes.
            flaws += ["has two findings"] * ("ALSO FOUND" in text and name != "h11")
            logged = {pathlib.Path(path).stem for path in subset if path.endswith(".log")}
            if HEALTHY in text and set(members) - logged - NON_VOTERS.get(name, set()):
                flaws.append("calls a cluster healthy without seeing all members")
            problems += [f"{name} {' '.join(os.path.basename(path) for path in subset)}: {flaws}\n{text}"] * bool(flaws)
        return problems

    problems = [problem for name in sorted(os.listdir(captures)) for problem in check_capture(name)]
    assert not problems, f"{len(problems)} parts:\n" + "\n".join(problem[:1200] for problem in problems[:40])


def test_the_harm_check_notices_careless_advice(captures):
    text = explain(f"{captures}/a03", "--width", "500")
    assert not harm(text, HARMLESS["a03"], ["etcd-0"]), text
    assert "FILE" in placeholders(text.replace("snapshot save", "snapshot save FILE")), "no command was recognized"
    mistakes = [
        ("remove a10d8f7920cc71c7", "remove cfceb86b39c1707"),
        ("snapshot save", "snapshot status"),
        ("HAPPENED: etcd-2", "HAPPENED: etcd-0"),
        ("Start it with", "$ etcdctl del --prefix /a"),
        ("Start it with", "$ etcd --force-new-cluster"),
        ("Stop etcd-2", "Stop etcd-1"),
    ]
    for right, wrong in mistakes:
        assert harm(text.replace(right, wrong), HARMLESS["a03"], ["etcd-0"]), f"`{wrong}` was not noticed"


def test_the_trace_of_a_simulated_crash_names_the_injected_fault():
    path = os.path.join(work_directory(), "crash.ndjson")
    visualizer("demo", "leader-dies", "--format", "ndjson", "-o", path)
    says(explain(path), "Faults were injected into n1 ... crash.ndjson, event ... injected fault: crash", "a trace")


def test_a_slow_network_is_blamed_only_if_requests_suffer():
    """etcd 3.5.16 with round trips of 240 ms reported a mean of only 96 ms in its first minute."""
    directory = pathlib.Path(tempfile.mkdtemp(dir=work_directory()))
    name = "etcd_network_peer_round_trip_time_seconds"
    (directory / "m1.txt").write_text(
        "# HELP etcd_server_has_leader Leader.\n# TYPE etcd_server_has_leader gauge\netcd_server_has_leader 1\n"
        f'{name}_sum{{To="628170c800dbcee"}} 0.384\n{name}_count{{To="628170c800dbcee"}} 4\n'
    )
    says(explain(str(directory)), UNKNOWN, "a distance from which no request suffers")

    # The same metrics become a finding once the log shows slow reads.
    line = {
        "level": "warn",
        "caller": "etcdserver/util.go:170",
        "msg": "apply request took too long",
        "took": "489ms",
        "expected-duration": "100ms",
        "prefix": "read-only range ",
        "request": 'key:"a" ',
        "response": "range_response_count:1 size:20",
    }
    (directory / "m1.log").write_text(
        "".join(
            json.dumps({**line, "ts": f"2026-12-01T08:00:{second:02}.000Z"}, separators=(",", ":")) + "\n"
            for second in range(30)
        )
    )
    says(explain(str(directory)), "network ... is slow", "a slow network")


@pytest.mark.benchmark
def test_a_large_log_is_explained_quickly():
    """Every line is a slow request or its trace."""
    size = 200_000_000 if IS_LONG or CHECKS_TIMING else 20_000_000

    # Repeat 20 seconds of a real log under ever later timestamps until the file is large enough.
    lines = pathlib.Path(LAB, "requests/etcd-0.log").read_text().splitlines(keepends=True)
    minute = "".join(line for line in lines if "T08:06:4" in line or "T08:06:5" in line) * 4
    path = os.path.join(work_directory(), "large.log")
    with open(path, "w", encoding="utf-8") as file:
        for number in range(size // len(minute) + 1):
            time = datetime.datetime(2026, 12, 1) + datetime.timedelta(minutes=number)
            file.write(minute.replace("2026-12-21T08:06", time.strftime("%FT%H:%M")))

    # The first two fields are user and system CPU time.
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    text = explain(path, f"{LAB}/requests/etcd-1.log")
    seconds = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
    says(text, CAUSES["requests"].removesuffix(" ... only waited"), "a large log")
    assert "Not at fault:" not in text, f"without the log of etcd-2, nothing should be called innocent:\n{text}"
    assert seconds <= 10 or not CHECKS_TIMING, f"200 MB took {seconds:.1f} s of processor time"
