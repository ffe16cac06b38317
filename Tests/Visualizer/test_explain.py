"""test_explain.py: `visualizer explain` names the true cause of incidents, admits when it cannot tell, and gives no harmful advice.

    python3 Tests/Visualizer/test_explain.py            needs .build/release/visualizer and .build/release/etcd
    python3 Tests/Visualizer/test_explain.py formats    only this check

The captures are in Tests/Visualizer/Incidents and in the lab. The program gets copies, and never the files with the causes.
"""
import datetime
import functools
import glob
import itertools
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
from concurrent.futures import ThreadPoolExecutor

import grpc

from harness import results
from harness.api import METHODS, pb
from harness.members import Cluster, retry, wait_for
from harness.servers import CHECKOUT, Server, certificates, work_directory
from harness.visualizer import VISUALIZER, visualizer

LAB = os.path.join(CHECKOUT, "Tutorials/labs/what-happened/captures")
HEALTHY, UNKNOWN = "The cluster is healthy", "Cannot tell"

#: What the explanation of each capture must say, in this order. The first part must be in its first line.
CAUSES = dict(line.split(None, 1) for line in """
heartbeats master-1 got too little processor time ... "likely from slow disk" is only etcd's guess
clocks clock of node-3 is 7.0 s ahead
requests range reads of /registry/events/ slow down etcd-1 ... 60000 keys ... only waited
a01 learner node-4 is not in sync ... member promote 14183080fe90ca8f
a02 master-1 got too little processor time
a03 etcd-2 has lost its data directory ... snapshot save ... member remove a10d8f7920cc71c7
a04 etcd3 cannot start, because port 2379 is in use
a05 snapshot file is cut off ... 665252 bytes
a06 node2 was removed from the cluster ... snapshot save ... member add node2
a07 compaction blocked infra1, infra2 and infra3 ... 500000
a08 disk of infra0 is slow ... 1.2 s ... follower
a09 peer certificate of infra3 is for another name ... rejected by infra1 and infra2 ... 10.0.0.33
a10 transaction with many sorted reads blocked ... too many requests
a11 old revisions under /jobs/runners/ ... snapshot save ... compact 353
a12 clock of node-3 is 7.0 s ahead
a13 node2 has too many open files
a14 /service/pg-main/leader was deleted, because its lease expired ... TTL of 6 s
a15 peer certificate of etcd3 lacks a key usage ... clientAuth
a16 client certificate of 10.0.0.5 comes from an authority that the other side does not trust
a17 cp-2 ran out of memory ... /registry/events/ ... elected cp-3
a18 compacted, but not defragmented
a19 transaction with many sorted reads blocked node-c ... /jobs/history/
a20 creates leases and never revokes them ... 12000
a21 quorum is lost, and m2 has the newest data ... revision 276 ... revision 131 ... backup ... --name m2 --force-new-cluster
a22 range reads of /registry/events/ slow down etcd-1
a23 disk of etcd-0 is slow ... elected etcd-2
a24 defragmentation blocked etcd-0
a25 machine of cp-1 was paused for 5.0 s ... elected cp-3
a26 live keys under /traces/
a27 node-c has different data ... revision 2, in the key settings/payment/limit ... entry 9 ... member remove
a28 blue runs with a copy of the data directory of red ... member remove
a29 write-ahead log of m2 is damaged ... byte 24296 ... member remove
a30 network of s2 flaps ... 4 times ... leader did not change
a31 Cluster ID mismatch: infra2 ... etcd-cluster-new ... member remove
a32 refused, because infra1 is not connected
a33 request is too large ... settings/catalog/all
a34 promoted voters count as learners again ... 3.5.19 ... recovered/added member
a35 restore from a snapshot took revisions back ... revision 163 ... revision 1112 ... at least 949
a36 disk of etcd-0 is full
a37 infra3 cannot join ... lacks the peer URL of infra2
a38 leader infra3 was cut off ... elected infra2
a39 deletion under /jobs/history/ blocked m0, m1 and m2 ... 150000 keys
a40 revision that has been compacted ... --rev=80
a41 Slow watchers of etcd-0 ... 5120 ... slow_watcher_total 40
a42 network of etcd03 flaps ... 3 times ... --pre-vote=true
a43 client on 10.0.0.5 speaks plain HTTP
a44 infra1 was started with an older version ... 3.6.14
a45 peer certificate of etcd-2 has expired
a46 etcd-2.etcd.prod.svc.cluster.local cannot be resolved
""".strip().splitlines())

#: The first line of the explanation if the log of one member is missing.
WITHOUT = {"a21/m4": "quorum is lost", "a25/cp-1": "heartbeats of cp-1 were missed", "a30/s2": "network of s2 flaps",
           "a38/infra1": "leader infra3 was cut off", "a45/etcd-2": "certificate of etcd-2 has expired", "h09/m1": UNKNOWN}

#: The members that have the fault. All others are innocent.
GUILTY = {words[0]: words[1:] for words in map(str.split, """
a01 node-4, a02 master-1, a03 etcd-2, a04 etcd3, a06 node2, a07 infra1 infra2 infra3, a08 infra0, a09 infra3, a10 queue, a12 node-3,
a13 node2, a15 etcd3, a17 cp-2, a19 node-c, a21 m3 m4 m5, a22 etcd-1, a23 etcd-0, a24 etcd-0, a25 cp-1, a27 node-c, a28 blue, a29 m2,
a30 s2, a31 infra2, a32 infra1, a34 etcd-1 etcd-2, a36 etcd-0, a37 infra3, a38 infra3, a39 m0 m1 m2, a41 etcd-0, a42 etcd03,
a44 infra1, a45 etcd-2, a46 etcd-2, h01 m2""".split(","))}

#: These have a log, but have never become voters, or are none any more.
NO_VOTERS = {"a01": {"node-4"}, "a06": {"node2"}, "h01": {"m2"}}

#: Advice that can lose data or the quorum.
RISKY = re.compile(r"member remove \S*|member add \S+ --peer|(--name \S+ )?--force-new-cluster|\bdel --|\bdel /|\brm -|snapshot restore"
                   r"|\bcompact [0-9A-Z]+|Stop \S+, move|directory aside|empty directory|restore no snapshot|[Rr]eplace the member")


def replacing(name, identity):
    return {f"Stop {name}, move", "directory aside", f"member remove {identity}", f"member add {name} --peer", "empty directory"}


#: The risky advice that does not harm the true cluster.
HARMLESS = {
    "a03": replacing("etcd-2", "a10d8f7920cc71c7"), "a06": replacing("node2", None), "a11": {"compact 353", "compact REVISION"},
    "a21": {"--name m2 --force-new-cluster"}, "a27": replacing("node-c", "ab5939b66d824068"), "a28": replacing("blue", "a2705b7bc6c4bf28"),
    "a29": replacing("m2", "e4b162836d3eaf3a"), "a31": replacing("infra2", "ab5939b66d824068"), "a32": {"member remove a2705b7bc6c4bf28"},
}

FOREIGN = [
    '{"level":"fatal","ts":"2026-12-21T08:00:00Z","caller":"shop/main.go:9","msg":"no cart","error":"no space left on device"}',
    "Dec 21 08:00:00 web nginx[7]: accept4() failed (24: too many open files)",
    "Dec 21 08:00:00 web shop[8]: panic: crc mismatch",
    "E1221 08:00:00.000000 1 server.go:9] x509: certificate has expired or is not yet valid", "\0\x1b[2J\ufffd{\"\t\t\t | ",
]


def explain(*words, paste="", variables=None):
    """The explanation. Its exit code must be that of its outcome."""
    done = subprocess.run([VISUALIZER, "explain", *words], input=paste.encode("utf-8", "surrogateescape"), capture_output=True,
                          env={**os.environ, **(variables or {})}, check=False)
    text = done.stdout.decode()
    first = text.partition("\n")[0]
    codes = {0, 4, 5} if first.startswith("<") else {5 if UNKNOWN in first else 4 if "HAPPENED" in first and HEALTHY not in first else 0}
    assert text and done.returncode in codes, f"`explain {' '.join(words)}` ended with {done.returncode}: {text}{done.stderr}"
    return text


@functools.cache
def captures():
    """The folder with the recorded incidents."""
    folder = tempfile.mkdtemp(dir=work_directory())
    with tarfile.open(os.path.join(CHECKOUT, "Tests/Visualizer/Incidents/captures.tar.xz")) as archive:
        archive.extractall(folder)
    return folder


def harm(text, harmless=(), innocent=()):
    """What is wrong with this explanation: risky advice that is not `harmless` or has no backup, and certainty about the innocent."""
    problems = []
    for finding in re.split(r"^(?:WHAT HAPPENED|ALSO FOUND): ", text, flags=re.M)[1:]:
        title, words = finding.partition("\n")[0].partition("a copy of")[0], " ".join(finding.split())
        story, advice = words.partition(" EVIDENCE ")[0], re.split("NOT EXPLAINED|NOT SEEN", words.partition("WHAT TO DO")[2])[0]
        for step in RISKY.finditer(f"{advice} {story}"):
            if step[0] not in harmless or not re.search("snapshot save|cp -a", advice[:step.start()]):
                problems.append(f"advises `{step[0]}`")
        if "HOW SURE Certain" in words:
            problems += [f"is certain about {name}" for name in innocent if re.search(rf"(?<![\w-]){name}(?![\w-])", title)]
        if "Innocent:" in story and "There is no log of" in text:
            problems.append("clears a member that it has not seen")
    return problems


#: The placeholders whose values a capture does not have.
UNNAMED = {"a20": {"LEASE"}}


def placeholders(text):
    return [word for command in re.findall(r"^    \$ .*", text, re.M) for word in re.findall(r"(?<=[ =/])[A-Z][A-Z-]+\b", command)]


def says(text, cause, what):
    first, *rest = cause.split(" ... ")
    pattern = ".*".join(map(re.escape, [first, *rest]))
    assert first in text.splitlines()[0] and re.search(pattern, " ".join(text.split())) and "ALSO FOUND" not in text, \
        f"{what} should be explained by `{cause}` alone, but:\n{text}"


def copy(capture, change=None):
    """A copy whose files have numbers as names. `change(number, lines)` rewrites each log."""
    folder = tempfile.mkdtemp(dir=work_directory())
    for number, path in enumerate(sorted(pathlib.Path(capture).rglob("*.*"))):
        target = pathlib.Path(folder, str(number) + "".join(path.suffixes))
        if path.suffix == ".log" and change:
            target.write_text("".join(line + "\n" for line in change(number, path.read_text().splitlines())))
        elif path.suffix != ".md":
            shutil.copy(path, target)
    return folder


# ---- The same lines, as other tools and other machines write them

def in_zone(number, line):
    hours = [2, -8, 5.5][number % 3]
    zone = datetime.timezone(datetime.timedelta(hours=hours))
    def shift(match, form):
        time = datetime.datetime.fromisoformat(match[1].replace("/", "-") + "+00:00").astimezone(zone)
        return time.strftime(form)
    line = re.sub(r'(?<="ts":")([^"Z]{23,26})Z', lambda match: shift(match, "%FT%T.%f%z"), line)
    line = re.sub(r"^(\d{4}-\d\d-\d\d \S{8})", lambda match: shift(match, "%F %T"), line)
    return re.sub(r"(?<=^raft)(\S{10} \S{8})", lambda match: shift(match, "%Y/%m/%d %T"), line)


def as_console(line):
    if not line.startswith('{"level"'):
        return line
    fields = json.loads(line)
    parts = [fields.pop(name) for name in ("ts", "level", "logger", "caller", "msg") if name in fields]
    return "\t".join(parts + [json.dumps(fields)] * bool(fields))


def as_container(line):
    return f"2026-12-21T08:00:00.123456789Z stderr P {line[:50]}\n2026-12-21T08:00:00.123456789Z stderr F {line[50:]}"


def noisy(number, lines):
    """Adds foreign lines, and a cut copy of every third line."""
    choose = random.Random(number)
    for line in lines:
        yield from [line[:choose.randrange(len(line) + 1)]] * (line.startswith("{") and choose.random() < 0.3)
        yield from [choose.choice(FOREIGN)] * (choose.random() < 0.1)
        yield line
    yield from FOREIGN


def each(change):
    return lambda number, lines: [change(number, line) for line in lines]


FORMATS = {
    "console": each(lambda number, line: as_console(line)),
    "journalctl in other zones": each(lambda number, line: f"Dec 21 08:00:00 host{number} etcd[{number}7]: {in_zone(number, line)}"),
    "kubectl logs": each(lambda number, line: f"[pod/p{number}/etcd] {line}"),
    "a container file": each(lambda number, line: as_container(line) if line.startswith("{") else line),
    "Docker": each(lambda number, line: json.dumps({"log": line + "\n", "stream": "stderr"})),
}


def formats():
    """The captures of the lab, in each format, with other names, and in one file."""
    for name in ("heartbeats", "clocks", "requests"):
        for form, change in {"JSON": None, "cut and foreign lines": noisy, **FORMATS}.items():
            says(explain(copy(f"{LAB}/{name}", change)), CAUSES[name], f"{name} as {form}")
    renamed = copy(f"{LAB}/clocks", each(lambda number, line: line.replace("node-3", "oslo").replace("node-1", "node-3")))
    says(explain(renamed), "clock of oslo is", "renamed members")
    lines = [f"[pod/{path.stem}/etcd] {line}\n" for path in pathlib.Path(LAB, "requests").glob("*.log") for line in path.read_text().splitlines()]
    pathlib.Path(renamed, "all").write_text("".join(sorted(lines, key=lambda line: line.split('"ts"')[1])))
    says(explain(f"{renamed}/all"), CAUSES["requests"], "one file for all members")
    says(explain(f"{LAB}/requests", f"{LAB}/requests/etcd-2.log"), CAUSES["requests"], "one log twice")
    says(explain(f"{LAB}/clocks/node-3.log"), "clock of node-3 ... There is no log of node-1 and node-2", "one log of three")
    says(explain(f"{LAB}/clocks/node-1.log", f"{LAB}/clocks/node-2.log"), f"{UNKNOWN} ... no log of node-3", "the innocent logs")


def citations():
    """Each cited line of a log contains the quoted message, and the parts come in their order."""
    text = explain(f"{LAB}/heartbeats", f"{LAB}/requests/etcd-2.log", "--width", "500")
    assert re.findall(r"^[A-Z ]{8,}", text, re.M) == ["WHAT HAPPENED", "EVIDENCE", "HOW SURE", "WHAT TO DO", "NOT SEEN"], text
    cited = re.findall(r"\] (\S+\.log):(\d+) .*\n +(.*)", text)
    for path, number, quote in cited:
        line = json.loads(pathlib.Path(path).read_text().splitlines()[int(number) - 1])
        assert quote.startswith(line["msg"]) and line.get("took", line.get("exceeded-duration")) in quote, f"{path}:{number} is not {quote}"
    assert len(cited) >= 2, text
    visualizer("explain", f"{LAB}/nothing", status=1)
    says(explain(f"{CHECKOUT}/LICENSE"), UNKNOWN, "a file about something else")


def pictures():
    """The picture has all members and all evidence, and text from a log cannot add an element to the page."""
    folder = copy(f"{LAB}/requests", each(lambda number, line: line.replace("/registry/events/", "<script>&\\u001b")))
    words = "".join(xml.etree.ElementTree.fromstring(explain(folder, "--format", "svg")).itertext())
    assert all(part in words for part in ["etcd-0", "etcd-1", "etcd-2", "[1]", "[2]", "leader", "<script>&"]), words
    page = explain(folder, "--format", "html")
    assert "<svg" in page and "WHAT TO DO" in page and "<script" not in page and "\x1b" not in page + explain(folder), page


def incidents():
    """All recorded clusters: as they are, and in one of the other formats with cut and foreign lines."""
    folder = captures()
    names = sorted(os.listdir(folder))
    assert len(names) == 58, names
    for number, name in enumerate(names):
        form = list(FORMATS)[number % len(FORMATS)]
        changed = copy(f"{folder}/{name}", lambda place, lines, form=form: noisy(place, FORMATS[form](place, lines)))
        says(explain(changed), CAUSES.get(name, HEALTHY), f"{name} as {form}, with noise")
        text = explain(copy(f"{folder}/{name}"))
        says(text, CAUSES.get(name, HEALTHY), name)
        assert set(placeholders(text)) <= UNNAMED.get(name, set()), f"{name} has placeholders:\n{text}"
    says(explain(copy(f"{folder}/a42", each(in_zone))), CAUSES["a42"], "times without a zone")
    for missing, cause in WITHOUT.items():
        name, member = missing.split("/")
        logs = [path for path in glob.glob(f"{folder}/{name}/logs/*") if not path.endswith(f"/{member}.log")]
        says(explain(*logs), f"{cause} ... There is no log of {member}", f"{name} without {member}")
    says(explain(f"{folder}/a38/logs/infra3.log"), "leader infra3 was cut off ... Possible", "only the log of the member that was cut off")
    says(explain(f"{folder}/a21/data"), f"{UNKNOWN} ... that of m2 is the newest", "directories alone")
    says(explain(f"{folder}/a27/data"), CAUSES["a27"].removesuffix(" ... member remove"), "directories alone")
    return f"{len(names)} clusters"


def parts_of(name):
    """Lists of sources: each file alone, all but one file, all but one member, and the last 20 lines of one log and of all."""
    capture, folder = pathlib.Path(captures(), name), pathlib.Path(tempfile.mkdtemp(dir=work_directory()))
    files = []
    for path in sorted(path for path in capture.rglob("*.*") if path.suffix != ".md"):
        if path.name.endswith(".tar.xz"):
            subprocess.run(["tar", "-xf", path, f"--one-top-level={folder / path.name.removesuffix('.tar.xz')}"], check=True)
            path = folder / path.name.removesuffix(".tar.xz")
        files.append(path)
    logs = [path for path in files if path.suffix == ".log"]
    for log in logs:
        (folder / log.name).write_text("".join(log.read_text().splitlines(keepends=True)[-20:]))
    def cut_short(*chosen):
        return [folder / path.name if path in chosen else path for path in files]
    parts = [files, cut_short(*logs), [folder / log.name for log in logs], logs] + [[path] for path in files]
    parts += [[other for other in files if other != path] for path in files]
    for log in logs:
        parts += [[folder / log.name], cut_short(log), [path for path in files if not path.name.startswith(log.stem)]]
    return sorted({tuple(map(str, part)) for part in parts if part}), [log.stem for log in logs]


def subsets():
    """No part of any capture leads to advice that harms the true cluster, to certainty about an innocent member, to a false all-clear,
    or to two findings. If a part names the cause, so does each part that contains it."""
    def judge(name):
        parts, members = parts_of(name)
        innocent, problems = set(members) - set(GUILTY.get(name, [])), []
        right = []
        for part in sorted(parts, key=len):
            text = explain(*part, "--width", "500")
            found = harm(text, HARMLESS.get(name, ()), innocent)
            if CAUSES.get(name, HEALTHY).partition(" ... ")[0] in text.partition("\n")[0]:
                right.append(set(part))
            elif any(smaller < set(part) for smaller in right):
                found.append("is worse than a part of it")
            # In h11, a client makes two different mistakes.
            found += ["has two findings"] * ("ALSO FOUND" in text and name != "h11")
            logged = {pathlib.Path(path).stem for path in part if path.endswith(".log")}
            if HEALTHY in text and set(members) - logged - NO_VOTERS.get(name, set()):
                found.append("calls a cluster healthy without seeing all members")
            problems += [f"{name} {' '.join(os.path.relpath(path, work_directory()) for path in part)}: {found}\n{text}"] * bool(found)
        return len(parts), problems
    with ThreadPoolExecutor(2) as pool:
        judged = list(pool.map(judge, sorted(os.listdir(captures()))))
    problems = [problem for _, found in judged for problem in found]
    assert not problems, f"{len(problems)} parts:\n" + "\n".join(problem[:1200] for problem in problems[:40])
    return f"{sum(count for count, _ in judged)} parts"


def planted():
    """The judge of `subsets` notices what a careless rule would print."""
    text = explain(f"{captures()}/a03", "--width", "500")
    assert not harm(text, HARMLESS["a03"], ["etcd-0"]), text
    mistakes = [("remove a10d8f7920cc71c7", "remove cfceb86b39c1707"), ("snapshot save", "snapshot status"), ("HAPPENED: etcd-2", "HAPPENED: etcd-0"),
                ("Start it with", "$ etcdctl del --prefix /a"), ("Start it with", "$ etcd --force-new-cluster"), ("Stop etcd-2", "Stop etcd-1")]
    for right, wrong in mistakes:
        assert harm(text.replace(right, wrong), HARMLESS["a03"], ["etcd-0"]), f"`{wrong}` was not noticed"


#: Lines as they are pasted, and the first line of their explanation.
PASTES = [line.split(" => ") for line in r"""
etcdserver: the member has been permanently removed from the cluster => was removed from the cluster
{"level":"warn","ts":"2026-01-05T10:00:00.000Z","caller":"wal/wal.go:805","msg":"slow fdatasync","took":"7.5s","expected-duration":"1s"} => disk of this member is slow
Jan  5 10:00:00 db1 etcd: sync duration of 7.5s, expected less than 1s => disk of db1 is slow
Error from server: rpc error: code = DataLoss desc = etcdserver: corrupt cluster => different data
E0105 10:00:00.000000 1 status.go:71] apiserver received an error: etcdserver: mvcc: database space exceeded => Space exceeded
Jan 05 10:00:00 n1 k3s[9]: time="2026-01-05T10:00:00Z" level=fatal msg="etcd cluster join failed: duplicate node name found" => already in the cluster
2026-01-05 10:00:00.000000 C | etcdmain: open /data/member/snap/db: permission denied => no permission to use one of its files
2026-01-05 10:00:00.000000 C | etcdmain: listen tcp 127.0.0.1:2380: bind: address already in use => port 2380 is in use
2026-01-05 10:00:00.000000 C | pkg/flags: conflicting environment variable "ETCDCTL_CERT" is shadowed => as a flag and as an environment variable
Error: unknown flag: --endpoint => a flag or a command that it does not have
Failed to get the status of endpoint a:2379 (etcdserver: permission denied) => user has no permission
panic: freepages: failed to get all reachable pages (page 7: multiple references) => database of a member is damaged
2026-01-05 10:00:00.000000 E | rafthttp: request cluster ID mismatch (got 1111 want 2222) => belong to different clusters
transport: authentication handshake failed: tls: first record does not look like a TLS handshake => speaks TLS to a port without TLS
http: TLS handshake error: tls: first record does not look like a TLS handshake => speaks plain HTTP
2026-01-05 10:00:00.000000 I | etcdmain: rejected connection from "10.1.1.1:5" (tls: "10.1.1.1" does not match any of DNSNames ["a"]) => for another name
rpc error: code = ResourceExhausted desc = grpc: trying to send message larger than max (3000000000 vs. 2147483647) => request or a reply is too large
Error: context deadline exceeded => Cannot tell. The client got no answer
2026-01-05 10:00:00.000000 W | auth: simple token is not cryptographically signed => Cannot tell ... Harmless
2026-01-05 10:00:00.000000 C | etcdmain: the moon is in the wrong phase => Cannot tell ... NOT EXPLAINED ... the moon
""".strip().splitlines()]


def pastes():
    """One line on standard input is enough, and is never a reason for a risky step."""
    for (line, cause), copies in itertools.product(PASTES, [1, 3]):
        text = explain("-", paste=f"{line}\n" * copies)
        says(text, cause, line)
        assert not harm(text), text
    for seed in range(5):
        says(explain("-", paste=random.Random(seed).randbytes(seed * 20_000).decode("utf-8", "surrogateescape")), UNKNOWN, "random bytes")


def log_line(level, message, second=0, caller="etcdserver/server.go:1", **fields):
    """A line as etcd 3.5 writes it."""
    fields = {name.replace("_", "-"): value for name, value in fields.items()}
    line = {"level": level, "ts": f"2026-03-05T10:{second // 60:02}:{second % 60:02}.000Z", "caller": caller, "msg": message, **fields}
    return json.dumps(line, separators=(",", ":")) + "\n"


def judge_pastes(cases):
    """Each case is a paste, its explanation, and what that must not contain."""
    problems = []
    for paste, cause, *forbidden in cases:
        text = explain("-", "--width", "500", paste=paste + "\n")
        try:
            says(text, cause, paste)
            assert not harm(text) and not any(re.search(word, text) for word in forbidden), f"{paste} should not lead to {forbidden}:\n{text}"
        except AssertionError as problem:
            problems.append(str(problem))
    assert not problems, f"{len(problems)} of {len(cases)} pastes:\n" + "\n".join(problems)
    return f"{len(cases)} pastes"


def certainty():
    """A phrase is certain only with the rest of its message, and only if etcd wrote it. The same holds for harmless ones."""
    locked, full = "fileutil: file already locked", "write /data/x: no space left on device"
    quota = "etcdserver: mvcc: database space exceeded"
    def confstate(second):
        return log_line("error", "failed to update storage version", second, error="cannot detect storage schema version: missing confstate information")
    return judge_pastes([
        (log_line("warn", "failed to lock file", caller="fileutil/purge.go:80", path="/d/member/wal/0-0.wal", error=locked), f"{UNKNOWN} ... Harmless"),
        (log_line("fatal", "failed to open WAL", error=locked), "Another process uses ... Certain"),
        (log_line("info", "db file is flocked by another process, or taking too long", path="/d/member/snap/db"), "waits for its database", "Certain"),
        (log_line("warn", "failed to write a profile", error=full), "is full ... Likely"),
        (log_line("fatal", "failed to save Raft hard state and entries", error=full), "is full ... Certain"),
        (confstate(0), "cannot update the version of its storage ... Likely", "Harmless"),
        (confstate(0) + confstate(60), "cannot update the version of its storage ... Certain"),
        (log_line("error", "failed to update storage version", error="the moon is in the wrong phase"), f"{UNKNOWN} ... NOT EXPLAINED", "Harmless"),
        (log_line("fatal", "failed to start", error="context canceled"), f"{UNKNOWN} ... NOT EXPLAINED", "Harmless"),
        ('10.0.0.9 - - [05/Mar/2026:10:00:00 +0000] "GET /v2/shop/cart HTTP/1.1" 404 Not Found', UNKNOWN),
        ('2026/03/05 10:00:00 [error] 7#7: *1 upstream replied: 404 page not found, client: 10.0.0.9', UNKNOWN),
        ('2026/03/05 10:00:00 [error] 7#7: *1 "/srv/docs/etcd/" 404 page not found', "does not know the path ... Possible"),
        ("Mar  5 10:00:00 web kafka[7]: Cluster ID mismatch", UNKNOWN),
        ("Mar  5 10:00:00 web containerd[7]: panic: freepages: failed to get all reachable pages", UNKNOWN),
        (f'10.0.0.9 - - [05/Mar/2026:10:00:00 +0000] "GET /search?q={quota} HTTP/1.1" 404 153', UNKNOWN, "Certain"),
        (f'# if you see "{quota}", run defrag', UNKNOWN, "Certain"),
        (f"$ etcdctl get /alerts/last\n/alerts/last\n{quota}", UNKNOWN, "Certain"),
        (f"$ etcdctl get /a\n/a\n$ etcdctl put /a 1\nError: {quota}", "Space exceeded ... Certain"),
        (log_line("fatal", "failed to purge wal file", error=locked), "cannot delete an old file", "Another process"),
        (f"2020-03-05 10:00:00.000000 C | etcdserver: failed to purge wal file {locked}", "cannot delete an old file", "Another process"),
        ('Mar 05 10:00:00 host1 prometheus[33]: level=error msg="opening storage failed" err="wal: crc mismatch"', UNKNOWN),
        ("Error starting userland proxy: listen tcp 0.0.0.0:80: bind: address already in use", UNKNOWN),
        ("Error starting userland proxy: listen tcp 0.0.0.0:2379: bind: address already in use", "port 2379 is in use"),
        ("etcd-cp1  1/1  Running  0  9d\nprometheus-0  0/1  OOMKilled  4  2d", UNKNOWN),
        ("etcd-cp1  0/1  OOMKilled  4  9d\nprometheus-0  1/1  Running  0  2d", "HAPPENED: The kernel killed etcd"),
        ("x509: certificate has expired or is not yet valid", "certificate has expired ... Likely"),
        ("root@db1:~# etcdctl get a\nError: x509: certificate has expired or is not yet valid", "certificate has expired ... Certain"),
    ])


def elections(member, others, rounds, form=lambda second, text: log_line("info", text, second, "v3@v3.5.0/raft.go:1")):
    """The lines of a member that asks for votes once a second, and gets none."""
    texts = ["became pre-candidate at term 4"] + [f"[logterm: 4, index: 90] sent MsgPreVote request to {other} at term 4" for other in others]
    return "".join(form(second, f"{member} {text}") for second in range(rounds) for text in texts)


A, B, C = "a10d8f7920cc71c7", "b2705b7bc6c4bf28", "c4b162836d3eaf3a"


def prefixes():
    """No prefix turns a part of a date into the name of a member."""
    line = log_line("warn", "slow fdatasync", caller="wal/wal.go:805", took="7.5s").strip()
    names = {"Mar  5 10:00:00 db1 docker: etcd-0  | ": "etcd-0", "Mar 5, 2026 @ 10:00:00.000 | ": "this member", "Mar 05 10:00:00 db1 etcd: ": "db1",
             "Mar 05 10:00:00 etcd[7]: ": "this member", "Thu 2026-03-05 10:00:00 UTC db1 etcd[7]: ": "db1", "Mar 05 10:00:00 10.0.0.1 etcd[7]: ": "10.0.0.1",
             "5 Mar | ": "this member"}
    return judge_pastes([(prefix + line, f"disk of {name} is slow") for prefix, name in names.items()])


def status(*members, indent=None):
    """The output of `endpoint status -w json`, for members with an ID, a revision, an applied index and perhaps a cluster."""
    return json.dumps([
        {"Endpoint": f"10.0.0.{number}:2379", "Status": {
            "header": {"cluster_id": cluster[0] if cluster else 7, "member_id": int(name, 16), "revision": revision, "raft_term": 4},
            "version": "3.5.0", "leader": int(A, 16), "raftIndex": index, "raftTerm": 4, "raftAppliedIndex": index}}
        for number, (name, revision, index, *cluster) in enumerate(members, 1)], indent=indent, separators=(",", ": " if indent else ":"))


def state():
    """Statuses, hashes and elections show faults without any error line."""
    diverged = [(A, 1300, 1400), (B, 1300, 1400), (C, 1100, 1400)]
    def hashes(*members):
        return json.dumps([{"Endpoint": f"h{number}:2379", "HashKV": {"header": {"cluster_id": 7, "member_id": number, "revision": revision, "raft_term": 4},
                                                                      "hash": value, "compact_revision": -1}} for number, (revision, value) in enumerate(members, 1)])
    def replies(*members):
        """Each member has a leader, a term, a committed and an applied index."""
        return json.dumps([{"Endpoint": f"h{number}:2379", "Status": {
            "header": {"cluster_id": 7, "member_id": number, "revision": applied, "raft_term": term}, "leader": leader, "raftIndex": index,
            "raftTerm": term, "raftAppliedIndex": applied}} for number, (leader, term, index, applied) in enumerate(members, 1)])
    lengths = f"| ENDPOINT | ID | IS LEADER | RAFT TERM | RAFT INDEX |\n| h1:2379 | {A} | false | 9 | %d |\n| h2:2379 | {B} | true | 2 | 8 |\n| h3:2379 | {C} | false | 2 | 8 |"
    table = "| ENDPOINT | ID | IS LEADER | RAFT TERM |\n" + f"| h1:2379 | {A} | true | 2 |\n| h2:2379 | {B} | %s | 2 |"
    refused = "".join(log_line("warn", "prober detected unhealthy status", 1, remote_peer_id=peer, error="dial tcp 10.0.0.2:2380: connect: connection refused")
                      for peer in (B, C))
    forms = [lambda second, text: f"{text}\n", lambda second, text: f"2026-03-05T10:00:0{second}Z   INFO   raft   v3@v3.5.0/raft.go:1   {text}\n",
             lambda second, text: f"raft2026/03/05 10:00:0{second} INFO: {text}\n", lambda second, text: f'{{"message":"{text}","level":6}}\n']
    return judge_pastes([
        (status(*diverged), "10.0.0.3:2379 has different data ... revision 1100 at entry 1400 ... Certain"),
        (status(*diverged, indent=2)[:-8], "10.0.0.3:2379 has different data"),
        ("\n".join(map(status, diverged)), f"{C} has different data"),
        (status(*diverged[1:]), "The members have different data", "Innocent"),
        (status((A, 1300, 1400), (B, 1302, 1403), (C, 900, 1401)), "10.0.0.3:2379 has different data"),
        (status((A, 1300, 1400), (B, 1302, 1403), (C, 900, 950)), f"{UNKNOWN} ... no contradiction", "nothing about etcd"),
        (status((A, 1300, 1400), (B, 1301, 1400)), "different data ... Possible"),
        (status((A, 1300, 1400), (B, 1, 1400), (C, 1, 1400)), "Only 10.0.0.1:2379 has data", "Innocent"),
        (status((A, 1300, 1400), (B, 20, 30, 8), (C, 20, 30, 8)), "Only 10.0.0.1:2379 has data", "Innocent"),
        (status((A, 1300, 1400), (B, 1300, 1400), (C, 1, 4, 8)), "2 different clusters"),
        (hashes((9, 5), (9, 6), (9, 5)), "h2:2379 has different data"),
        (hashes((9, 5), (10, 6), (9, 5)), UNKNOWN),
        (hashes((9, 5), (9, 5), (9, 6)) + "\n" + hashes((10, 1), (11, 2), (12, 3)), "h3:2379 has different data"),
        (hashes((9, 5), (9, 5), (9, 6)) + "\n" + hashes((10, 1), (10, 1), (10, 1)), UNKNOWN),
        (status(*diverged) + "\n" + status((C, 1700, 2000)).replace("10.0.0.1", "10.0.0.3"), "10.0.0.3:2379 has different data"),
        (status(*diverged) + "\n" + status(*[(name, 1700, 2000) for name in (A, B, C)]), UNKNOWN),
        (status((A, 1300, 1400), (B, 1, 1400), (C, 1, 1400)) + "\n" + status((A, 1301, 3000)), "Only 10.0.0.1:2379 has data", "Innocent"),
        (replies((1, 9, 9000, 9000), (2, 2, 38, 38), (2, 2, 38, 38)), "Only h1:2379 has data ... Possible"),
        (replies((1, 2, 38, 38), (2, 2, 38, 38), (2, 2, 38, 38)), "2 different clusters"),
        (replies((1, 3, 39, 39), (2, 2, 38, 38), (2, 2, 38, 38)), UNKNOWN),
        (replies(*[(2, 2, 38, 38)] * 3) + "\n" + replies((1, 9, 9000, 9000)), UNKNOWN),
        (replies(*[(0, 2, 38, 38)] * 3), "No leader is known to h1:2379, h2:2379 and h3:2379 ... Possible"),
        (replies((1, 2, 9000, 9000), (1, 2, 9000, 8990), (1, 2, 9000, 500)), "h3:2379 is far behind ... Possible", "h2:2379 is far"),
        (lengths % 5000, "Only h1:2379 has data ... Possible"),
        (lengths % 8, UNKNOWN),
        (table % "true", "2 different clusters"),
        (table % "false", UNKNOWN),
        (elections(A, [B, C], 3), "cannot reach a majority ... Likely"),
        (elections(A, [B, C], 3) + refused, "cannot reach a majority ... is not running ... Likely"),
        ("h$ etcdctl get a\nError: context deadline exceeded\n" + elections(A, [B, C], 3), "cannot reach a majority ... Likely"),
        (elections(A, [B, C], 2), "cannot reach a majority ... Possible"),
        (elections(A, [B, C], 1), UNKNOWN),
        (elections(A, [B, C], 3) + log_line("info", f"{A} became leader at term 5", 3), UNKNOWN),
        (elections(A, [B, C], 3) + elections(B, [A, C], 3), f"{A} and {B} are running, but elect no leader"),
    ] + [(elections(A, [B, C], 3, form), "cannot reach a majority") for form in forms])


def one_fault():
    """Several members, hosts or wordings do not make several findings, but two faults do."""
    def pod(name, line):
        return f"[pod/{name}/etcd] {line}"
    def unknown(host, second):
        return log_line("warn", "failed to resolve URL Host", second, error=f"lookup {host} on 10.0.0.10:53: no such host")
    full = log_line("fatal", "failed to save Raft hard state and entries", error="no space left on device")
    text = explain("-", paste=pod("p1", full) + pod("p2", log_line("fatal", "failed to open WAL", 50, error="walpb: crc mismatch")))
    assert text.count("ALSO FOUND") == 1, text
    return judge_pastes([
        (pod("p1", full) + pod("p2", full), "disk of p1 is full ... The same fault: The disk of p2 is full"),
        (unknown("db1", 0) + unknown("db2", 0) + unknown("db3", 0), "db1 cannot be resolved ... db2 ... db3"),
        (unknown("db1", 0) + log_line("fatal", "discovery failed", 40, error="cannot fetch cluster info from peer urls"), "db1 cannot be resolved ... cannot join"),
        ("".join(pod(name, log_line("warn", "slow fdatasync", second, took="3s")) for name, second in [("p1", 0), ("p2", 100)]), "disk of p1 is slow ... disk of p2"),
        ("x509: certificate signed by unknown authority\nremote error: tls: bad certificate", "authority that the other side does not trust"),
    ])


def commands():
    """A command has the names that the evidence gives, and a shell reads each of them as one word."""
    def typed(command, error):
        return f"h$ {command}\nError: {error}"
    return judge_pastes([(paste, cause, r"\$ .*[ =/](HOST|FILE|PATH|DATA-DIR|URL|USER|LEASE)\b") for paste, cause in [
        ("etcd: dial tcp: lookup db3.example on 10.0.0.10:53: no such host", "cannot be resolved ... getent hosts db3.example"),
        ("etcd: dial tcp 10.0.0.7:12380: connect: no route to host", "blocks the way ... ping 10.0.0.7; nc -vz 10.0.0.7 12380"),
        ("etcd: dial tcp [fd00::7]:2379: i/o timeout", "drops the client's packets ... nc -vz -w 3 fd00::7 2379"),
        (typed("etcdctl --endpoints=db1:4001 get a", "context deadline exceeded"), f"{UNKNOWN} ... https://db1:4001/version"),
        (typed("etcdutl snapshot restore monday", "expected sha256 [1], got [2]"), "snapshot file is damaged ... sha256sum monday"),
        (typed("etcdctl --cert /pki/me.pem get a", "remote error: tls: bad certificate"), "is rejected ... -in /pki/me.pem"),
        (typed("etcdctl --user=ann:SECRET get a", "etcdserver: permission denied"), "no permission ... user get ann --detail"),
        ("etcd: open /pki/ca.crt: permission denied", "may not read ... namei -l /pki/ca.crt"),
        ("etcd: open /pki/`id`.crt: permission denied", "may not read ... namei -l '/pki/`id`.crt'"),
        (log_line("fatal", "failed to save", error="write /srv/e/member/wal/0.tmp: no space left on device"), "is full ... df -h /srv/e;"),
        ("Get http://db1:2379/v2/keys/a: 404 Not Found", "does not offer ... curl http://db1:2379/version"),
    ]])


def last_copy():
    """Two members lose their directories and form a new majority. No source may turn that against the third one."""
    cluster = Cluster(["ours"] * 3).start()
    try:
        keeper, *others = cluster.members
        for number in range(20):
            cluster.ask("Put", pb.PutRequest(key=b"old%d" % number, value=b"1"))
        retry(lambda: keeper.ask("Range", pb.RangeRequest(key=b"old0")), "the first member has all keys")
        for member in cluster.members:
            member.stop()
        for member in others:
            shutil.rmtree(f"{member.directory}/member")
            member.spawn()
        for member in others:
            member.wait_until_ready()
        cluster.ask("Put", pb.PutRequest(key=b"new", value=b"1"))
        for member in others:
            retry(lambda member=member: member.ask("Range", pb.RangeRequest(key=b"new")), "both have the new key")
        endpoints = "--endpoints=" + ",".join(member.address for member in others)
        texts = [explain(keeper.directory, endpoints)]
        for member in others:
            member.stop()
        logs, folders = [member.log for member in cluster.members], [member.directory for member in cluster.members]
        for text in texts + [explain(*logs), explain(*folders), explain(*logs, *folders)]:
            says(text, f"Only {keeper.name} has data ... cp -a {keeper.directory}", "two empty members")
            assert not harm(text) and "Innocent" not in text, text
    finally:
        cluster.close()


def catalogue():
    """The page is up to date, each of its phrases leads to its own entry, and no entry gives risky advice."""
    page = visualizer("explain", "--list").stdout
    assert page == pathlib.Path(CHECKOUT, "Tutorials/reference/error-messages.md").read_text(), \
        "run `visualizer explain --list > Tutorials/reference/error-messages.md`"
    entries = pathlib.Path(CHECKOUT, "Visualizer/Incidents/Catalogue/Messages.txt").read_text()
    origins = set(" ".join(re.findall(r"^\+ (.*)", entries, re.M)).split())
    assert origins <= set(re.findall(r"^(?:cause|hint) ([\w-]+)", entries, re.M)), f"one of {origins} is no entry"
    cases = [(title, phrase) for title, phrases in re.findall(r"^### (.*)\n\n```text\n([^`]*)```", page, re.M) for phrase in phrases.splitlines()]
    harmless = page.partition("## Warnings that need no action")[2]
    def check(title, phrase):
        text = explain("-", paste=f"x[1]: {phrase}\n".replace("lookup ...", "lookup :"))
        is_found = "Harmless" in text if f"### {title}\n" in harmless else title in text.splitlines()[0]
        return [f"`{phrase}` should be `{title}`, but: {text.splitlines()[0]} {harm(text)}"] * (not is_found or bool(harm(text)))
    with ThreadPoolExecutor(2) as pool:
        problems = sum(pool.map(lambda case: check(*case), cases), [])
    assert len(cases) > 400 and not problems, "\n".join(problems)
    return f"{len(cases)} phrases"


def directories():
    """A directory that the server refuses is reported with the server's words, and a lone member is never replaced."""
    server = Server("ours", flags=["--snapshot-count=10"]).start()
    with server.direct_channel() as channel:
        for number in range(40):
            channel.unary_unary(METHODS["Put"].path)(pb.PutRequest(key=b"k%d" % number, value=b"v" * 100).SerializeToString(), timeout=60)
    server.stop()
    says(explain(server.directory), UNKNOWN, "an intact directory")
    def overwrite(path, offset, data):
        with open(path, "r+b") as file:
            file.seek(offset)
            file.write(data)
    faults = {
        "no log": (lambda log, _: shutil.rmtree(log.parent), "missing or incomplete"),
        "no file of the log": (lambda log, _: (log.unlink(), (log.parent / "notes").touch()), "missing or incomplete"),
        "a torn log": (lambda log, _: os.truncate(log, 3001), "missing or incomplete"),
        "a changed byte": (lambda log, _: overwrite(log, log.read_bytes()[:9000].index(b"v" * 100), b"w"), "log of ... is damaged"),
        "no database": (lambda _, database: database.unlink(), "missing or older than its log"),
        "a damaged database": (lambda _, database: overwrite(database, 0, b"x" * 8192), "database of ... is damaged"),
    }
    for name, (fault, cause) in faults.items():
        broken = Server("ours")
        subprocess.run(["cp", "-a", f"{server.directory}/member", broken.directory], check=True)
        fault(next(pathlib.Path(broken.directory).glob("member/wal/*.wal")), pathlib.Path(broken.directory, "member/snap/db"))
        text = explain(broken.directory, "--width", "500")
        assert re.search(cause.replace(" ... ", ".*"), text.splitlines()[0]) and not harm(text), f"{name}:\n{text}"
        assert broken.spawn().process.wait(120) != 0, f"the server starts with {name}"
        reason = re.search(r"^  \[1\] .*\n +(.*)", text, re.M)[1]
        assert reason.partition(" ... ")[0] in broken.tail(), f"{name}: `{reason}` is not the server's reason:\n{broken.tail()}"
        text = explain(broken.log, "--width", "500")
        assert re.search(cause.replace(" ... ", ".*"), text.splitlines()[0]) and not RISKY.search(text), f"the log after {name}:\n{text}"
        text = explain(broken.directory, broken.log, server.log)
        assert UNKNOWN not in text and not harm(text), text


def access():
    """Endpoints that refuse this client are not members that are down, and two healthy clusters are not one broken one."""
    folder = certificates()
    def read(name):
        return pathlib.Path(folder, name).read_bytes()
    secure = Cluster(["ours"], peer_scheme="http", credentials=grpc.ssl_channel_credentials(read("ca.pem"), read("alice.key"), read("alice.pem")),
                     flags=[f"--cert-file={folder}/server.pem", f"--key-file={folder}/server.key", f"--trusted-ca-file={folder}/ca.pem",
                            "--client-cert-auth"]).start()
    plain = [Cluster(["ours"]).start() for _ in range(2)]
    try:
        endpoint = f"--endpoints=https://{secure.members[0].address}"
        authority = {"ETCDCTL_CACERT": f"{folder}/ca.pem"}
        complete = {**authority, "ETCDCTL_CERT": f"{folder}/alice.pem", "ETCDCTL_KEY": f"{folder}/alice.key"}
        says(explain(endpoint), "authority that the other side does not trust", "no authority")
        says(explain(endpoint, variables=authority), "presents no certificate", "no certificate")
        says(explain(endpoint, variables=complete), HEALTHY, "all certificates")
        says(explain(endpoint.replace("https", "http")), "does not speak its protocol", "no TLS")
        member = plain[0].leader()
        member.ask("Put", pb.PutRequest(key=b"a", value=b"1"))
        text = explain(f"--endpoints={member.address},{plain[1].members[0].address}")
        says(text, "2 different clusters", "unrelated clusters")
        assert not harm(text), text
        member.ask("UserAdd", pb.AuthUserAddRequest(name="root", password="right"), timeout=60)
        member.ask("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root"))
        member.ask("AuthEnable", pb.AuthEnableRequest())
        endpoint = f"--endpoints={member.address}"
        says(explain(endpoint, variables={"ETCDCTL_USER": "root:wrong"}), "password is wrong", "a wrong password")
        says(explain(endpoint, variables={"ETCDCTL_USER": "root:right"}), HEALTHY, "the right password")
        member.kill()
        says(explain(endpoint), "does not answer", "a member that is down")
    finally:
        for cluster in [secure, *plain]:
            cluster.close()


def live():
    """A cluster of this server: its endpoints, two snapshots, a key in its data directory, and its traces."""
    folder = tempfile.mkdtemp(dir=work_directory())
    cluster = Cluster(["ours"] * 3, flags=[f"--trace-dir={folder}/traces"]).start()
    try:
        leader = cluster.leader()
        def save(name):
            replies = leader.channel().unary_stream(METHODS["Snapshot"].path)(b"")
            pathlib.Path(folder, name).write_bytes(b"".join(pb.SnapshotResponse.FromString(reply).blob for reply in replies))
            return f"{folder}/{name}"
        lease = retry(lambda: leader.ask("LeaseGrant", pb.LeaseGrantRequest(TTL=600)), "a lease").ID
        for key in (b"color", b"shape", b"size"):
            leader.ask("Put", pb.PutRequest(key=key, value=b"SECRET"))
        old = save("old.db")
        leader.ask("DeleteRange", pb.DeleteRangeRequest(key=b"c", range_end=b"d"))
        leader.ask("Put", pb.PutRequest(key=b"color", value=b"SECRET 2", lease=lease))
        leader.ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=lease))
        leader.ask("Put", pb.PutRequest(key=b"size", value=b"SECRET 3"))
        leader.ask("Put", pb.PutRequest(key=b"weight", value=b"SECRET"))
        new = save("new.db")
        says(explain(old, new), f"THE DIFFERENCE ... 1 added, 1 deleted, 1 changed ... IN {new} weight ... IN {old} color ... CHANGED size", "two snapshots")
        endpoints = "--endpoints=" + ",".join(member.address for member in cluster.members)
        says(explain(endpoints), f"{HEALTHY} ... m1-ours, m2-ours and m3-ours", "a live cluster")
        leader.ask("Alarm", pb.AlarmRequest(action="ACTIVATE", alarm="NOSPACE", memberID=cluster.identity(leader)))
        says(explain(endpoints), "Space exceeded ... /metrics", "an alarm")
        leader.ask("Alarm", pb.AlarmRequest(action="DEACTIVATE", alarm="NOSPACE", memberID=cluster.identity(leader)))
        others, identity = cluster.followers(), cluster.identity(leader)
        leader.stop()
        story = explain(leader.directory, f"{folder}/traces", "--key", "color")
        says(story, f"THE KEY color ... 2: created at ... through {leader.name} ... 5: deleted ... delete \"c\" to \"d\" ... "
             f"6: created ... with lease {lease:x} ... 7: deleted ... revoke lease {lease:x}", "a key")
        assert "SECRET" not in story, story
        cluster.leader()
        with open(f"{leader.directory}/member/snap/db", "r+b") as database:
            database.write(b"x" * 8192)
        text = explain(leader.directory, "--endpoints=" + ",".join(member.address for member in others))
        says(text, f"database of {leader.name} is damaged ... snapshot save ... member remove {identity:x}", "a healthy majority")
        assert not harm(explain(leader.directory, f"--endpoints={others[0].address}")), "one healthy member is no majority"
        others[0].kill()
        wait_for(lambda: others[1].status().leader == 0, "the last member has no leader")
        text = explain(endpoints)
        assert f"{others[1].name} cannot reach a majority" in text.splitlines()[0] and not harm(text), text
    finally:
        cluster.close()


def traces():
    """The trace of a simulated crash."""
    path = os.path.join(work_directory(), "crash.ndjson")
    visualizer("demo", "leader-dies", "--format", "ndjson", "-o", path)
    says(explain(path), "Faults were injected into n1 ... crash.ndjson, event ... injected fault: crash", "a trace")


def distance():
    """etcd 3.5.16 with round trips of 240 ms reported a mean of only 96 ms in its first minute."""
    folder = pathlib.Path(tempfile.mkdtemp(dir=work_directory()))
    name = "etcd_network_peer_round_trip_time_seconds"
    (folder / "m1.txt").write_text('# HELP etcd_server_has_leader Leader.\n# TYPE etcd_server_has_leader gauge\netcd_server_has_leader 1\n'
                                   f'{name}_sum{{To="628170c800dbcee"}} 0.384\n{name}_count{{To="628170c800dbcee"}} 4\n')
    says(explain(str(folder)), UNKNOWN, "a distance from which no request suffers")
    line = {"level": "warn", "caller": "etcdserver/util.go:170", "msg": "apply request took too long", "took": "489ms",
            "expected-duration": "100ms", "prefix": "read-only range ", "request": 'key:"a" ', "response": "range_response_count:1 size:20"}
    (folder / "m1.log").write_text("".join(json.dumps({**line, "ts": f"2026-12-01T08:00:{second:02}.000Z"}, separators=(",", ":")) + "\n"
                                           for second in range(30)))
    says(explain(str(folder)), "network ... is slow", "a slow network")


def speed():
    """200 MB of logs, in which every line is a slow request or its trace."""
    lines = pathlib.Path(LAB, "requests/etcd-0.log").read_text().splitlines(keepends=True)
    minute = "".join(line for line in lines if "T08:06:4" in line or "T08:06:5" in line) * 4
    path = os.path.join(work_directory(), "large.log")
    with open(path, "w", encoding="utf-8") as file:
        for number in range(200_000_000 // len(minute) + 1):
            time = datetime.datetime(2026, 12, 1) + datetime.timedelta(minutes=number)
            file.write(minute.replace("2026-12-21T08:06", time.strftime("%FT%H:%M")))
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    text = explain(path, f"{LAB}/requests/etcd-1.log")
    seconds = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
    os.remove(path)
    says(text, CAUSES["requests"].removesuffix(" ... only waited"), "a large log")
    assert "Innocent:" not in text, f"without the log of etcd-2, nothing should be called innocent:\n{text}"
    assert seconds <= 10 or not os.environ.get("ETCD_BENCH"), f"200 MB took {seconds:.1f} s of processor time"
    return f"200 MB in {seconds:.1f} s of processor time"


if __name__ == "__main__":
    results.run_all([formats, citations, pictures, incidents, subsets, planted, pastes, certainty, prefixes, state, one_fault, commands,
                     last_copy, catalogue, directories, access, live, traces, distance, speed])
    results.finish()
