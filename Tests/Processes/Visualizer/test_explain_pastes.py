"""test_explain_pastes.py: runs `visualizer explain` on short log excerpts, like those people paste into a question."""

import itertools
import json
import pathlib
import random
import re

import pytest
from explanations import UNKNOWN, explain, harm, says

from harness.servers import CHECKOUT
from harness.ui.visualizer import visualizer

#: Lines as they are pasted, and the first line of their explanation.
PASTES = [
    line.split(" => ")
    for line in """
etcdserver: the member has been permanently removed from the cluster => was removed from the cluster
{"level":"warn","ts":"2026-01-05T10:00:00.000Z","caller":"wal/wal.go:805","msg":"slow fdatasync",\
"took":"7.5s","expected-duration":"1s"} => disk on this member is slow
Jan  5 10:00:00 db1 etcd: sync duration of 7.5s, expected less than 1s => disk on db1 is slow
Error from server: rpc error: code = DataLoss desc = etcdserver: corrupt cluster => different data
E0105 10:00:00.000000 1 status.go:71] apiserver received an error: etcdserver: mvcc: database space exceeded \
=> Space exceeded
Jan 05 10:00:00 n1 k3s[9]: time="2026-01-05T10:00:00Z" level=fatal msg="etcd cluster join failed: \
duplicate node name found" => already in the cluster
2026-01-05 10:00:00.000000 C | etcdmain: open /data/member/snap/db: permission denied \
=> does not have permission to access one of its files
2026-01-05 10:00:00.000000 C | etcdmain: listen tcp 127.0.0.1:2380: bind: address already in use => port 2380 is in use
2026-01-05 10:00:00.000000 C | pkg/flags: conflicting environment variable "ETCDCTL_CERT" is shadowed \
=> as a flag and as an environment variable
{"level":"fatal","ts":"2026-01-05T10:00:00.000Z","caller":"etcdmain/etcd.go:183","msg":"discovery failed",\
"error":"adjusted commit index 49 exceeds the last WAL entry index 31"} \
=> database is ahead of its WAL ... this project's server
Error: unknown flag: --endpoint => flag or command is not recognized
Failed to get the status of endpoint a:2379 (etcdserver: permission denied) => user does not have permission
panic: invalid page allocation: 1 => A member's database is corrupt
panic: freepages: failed to get all reachable pages (page 7: multiple references) => A member's database is corrupt
2026-01-05 10:00:00.000000 E | rafthttp: request cluster ID mismatch (got 1111 want 2222) \
=> belong to different clusters
transport: authentication handshake failed: tls: first record does not look like a TLS handshake \
=> is using TLS on a plain HTTP port
http: TLS handshake error: tls: first record does not look like a TLS handshake => is sending plain HTTP
2026-01-05 10:00:00.000000 I | etcdmain: rejected connection from "10.1.1.1:5" (tls: "10.1.1.1" \
does not match any of DNSNames ["a"]) => for a different name
rpc error: code = ResourceExhausted desc = grpc: trying to send message larger than max (3000000000 vs. 2147483647) \
=> request or response is too large
Error: etcdserver: requested lease not found => lease that doesn't exist ... was revoked or was never granted
Error: context deadline exceeded => Cannot tell. The client timed out
2026-01-05 10:00:00.000000 W | auth: simple token is not cryptographically signed => Cannot tell ... Harmless
2026-01-05 10:00:00.000000 C | etcdmain: the moon is in the wrong phase => Cannot tell ... NOT EXPLAINED ... the moon
""".strip().splitlines()
]


def test_one_line_is_enough_and_never_a_reason_for_a_risky_step():
    for (line, cause), copies in itertools.product(PASTES, [1, 3]):
        text = explain("-", paste=f"{line}\n" * copies)
        says(text, cause, line)
        assert not harm(text), text
    for seed in range(5):
        says(
            explain("-", paste=random.Random(seed).randbytes(seed * 20_000).decode("utf-8", "surrogateescape")),
            UNKNOWN,
            "random bytes",
        )


def log_line(level, message, second=0, caller="etcdserver/server.go:1", **fields):
    """A line as etcd 3.5 writes it."""
    fields = {name.replace("_", "-"): value for name, value in fields.items()}
    line = {
        "level": level,
        "ts": f"2026-03-05T10:{second // 60:02}:{second % 60:02}.000Z",
        "caller": caller,
        "msg": message,
        **fields,
    }
    return json.dumps(line, separators=(",", ":")) + "\n"


def check_pastes(cases):
    """Checks cases of the form (paste, expected cause as for `says`, patterns that must not appear...)."""
    problems = []
    for paste, cause, *forbidden in cases:
        text = explain("-", "--width", "500", paste=paste + "\n")
        try:
            says(text, cause, paste)
            assert not harm(text) and not any(re.search(word, text) for word in forbidden), (
                f"{paste} should not lead to {forbidden}:\n{text}"
            )
        except AssertionError as problem:
            problems.append(str(problem))
    assert not problems, f"{len(problems)} of {len(cases)} pastes:\n" + "\n".join(problems)


def test_a_phrase_is_certain_or_harmless_only_in_a_whole_message_of_etcd():
    locked = "fileutil: file already locked"
    full = "write /data/x: no space left on device"
    quota = "etcdserver: mvcc: database space exceeded"

    def confstate(second):
        return log_line(
            "error",
            "failed to update storage version",
            second,
            error="cannot detect storage schema version: missing confstate information",
        )

    check_pastes(
        [
            # The same error means different things depending on the message that carries it.
            (
                log_line(
                    "warn",
                    "failed to lock file",
                    caller="fileutil/purge.go:80",
                    path="/d/member/wal/0-0.wal",
                    error=locked,
                ),
                f"{UNKNOWN} ... Harmless",
            ),
            (log_line("fatal", "failed to open WAL", error=locked), "Another process is using ... Certain"),
            (
                log_line("info", "db file is flocked by another process, or taking too long", path="/d/member/snap/db"),
                "is waiting for its database",
                "Certain",
            ),
            (log_line("warn", "failed to write a profile", error=full), "is full ... Likely"),
            (log_line("fatal", "failed to save Raft hard state and entries", error=full), "is full ... Certain"),
            (confstate(0), "cannot update its storage version ... Likely", "Harmless"),
            (confstate(0) + confstate(60), "cannot update its storage version ... Certain"),
            (
                log_line("error", "failed to update storage version", error="the moon is in the wrong phase"),
                f"{UNKNOWN} ... NOT EXPLAINED",
                "Harmless",
            ),
            (
                log_line("fatal", "failed to start", error="context canceled"),
                f"{UNKNOWN} ... NOT EXPLAINED",
                "Harmless",
            ),
            # Other programs log similar phrases.
            ('10.0.0.9 - - [05/Mar/2026:10:00:00 +0000] "GET /v2/shop/cart HTTP/1.1" 404 Not Found', UNKNOWN),
            ("2026/03/05 10:00:00 [error] 7#7: *1 upstream replied: 404 page not found, client: 10.0.0.9", UNKNOWN),
            (
                '2026/03/05 10:00:00 [error] 7#7: *1 "/srv/docs/etcd/" 404 page not found',
                "does not recognize the requested path ... Possible",
            ),
            ("Mar  5 10:00:00 web kafka[7]: Cluster ID mismatch", UNKNOWN),
            ("Mar  5 10:00:00 web containerd[7]: panic: freepages: failed to get all reachable pages", UNKNOWN),
            # etcd's error is only quoted here: in a URL, a comment and a stored value.
            (f'10.0.0.9 - - [05/Mar/2026:10:00:00 +0000] "GET /search?q={quota} HTTP/1.1" 404 153', UNKNOWN, "Certain"),
            (f'# if you see "{quota}", run defrag', UNKNOWN, "Certain"),
            (f"$ etcdctl get /alerts/last\n/alerts/last\n{quota}", UNKNOWN, "Certain"),
            (f"$ etcdctl get /a\n/a\n$ etcdctl put /a 1\nError: {quota}", "Space exceeded ... Certain"),
            (
                log_line("fatal", "failed to purge wal file", error=locked),
                "cannot delete an old file",
                "Another process",
            ),
            (
                f"2020-03-05 10:00:00.000000 C | etcdserver: failed to purge wal file {locked}",
                "cannot delete an old file",
                "Another process",
            ),
            (
                'Mar 05 10:00:00 host1 prometheus[33]: level=error msg="opening storage failed" '
                'err="wal: crc mismatch"',
                UNKNOWN,
            ),
            # A generic error needs something that ties it to etcd.
            ("Error starting userland proxy: listen tcp 0.0.0.0:80: bind: address already in use", UNKNOWN),
            (
                "Error starting userland proxy: listen tcp 0.0.0.0:2379: bind: address already in use",
                "port 2379 is in use",
            ),
            ("etcd-cp1  1/1  Running  0  9d\nprometheus-0  0/1  OOMKilled  4  2d", UNKNOWN),
            ("etcd-cp1  0/1  OOMKilled  4  9d\nprometheus-0  1/1  Running  0  2d", "HAPPENED: The kernel killed etcd"),
            ("x509: certificate has expired or is not yet valid", "certificate has expired ... Likely"),
            (
                "root@db1:~# etcdctl get a\nError: x509: certificate has expired or is not yet valid",
                "certificate has expired ... Certain",
            ),
        ]
    )


def test_no_panic_goes_unmentioned(tmp_path):
    panic = "panic: the moon is full\n"
    stack = "go.etcd.io/etcd/server/v3/etcdmain.Main()\n" * 60
    slow = log_line("warn", "slow fdatasync", took="7.5s")
    logs = {
        "just after another fault": slow + panic,
        "after another panic": log_line("panic", "the sun is down") + "panic: the stars are out\n" + panic,
        "with only its stack": panic + stack,
        "in a container": "".join(
            f"2026-03-05T10:00:00.000Z stderr F {line}" for line in (panic + stack).splitlines(keepends=True)
        ),
        "in the journal": "".join(
            f"Mar  5 10:00:00 db1 etcd[7]: {line}" for line in ["sync duration of 7.5s, expected less than 1s\n", panic]
        ),
        "from an unknown package": slow
        + log_line("panic", "the moon is full", caller="sky/moon.go:1", stacktrace=stack),
    }

    def is_mentioned(log):
        (tmp_path / "m1.log").write_text(log)
        return "the moon is full" in explain(str(tmp_path / "m1.log"), "--width", "500")

    assert not [name for name, log in logs.items() if not is_mentioned(log)]


def elections(member, others, rounds, form=lambda second, text: log_line("info", text, second, "v3@v3.5.0/raft.go:1")):
    """The lines of a member that asks for votes once a second, and gets none."""
    texts = ["became pre-candidate at term 4"] + [
        f"[logterm: 4, index: 90] sent MsgPreVote request to {other} at term 4" for other in others
    ]
    return "".join(form(second, f"{member} {text}") for second in range(rounds) for text in texts)


#: Member IDs.
A = "a10d8f7920cc71c7"
B = "b2705b7bc6c4bf28"
C = "c4b162836d3eaf3a"


def test_no_prefix_turns_a_part_of_a_date_into_the_name_of_a_member():
    line = log_line("warn", "slow fdatasync", caller="wal/wal.go:805", took="7.5s").strip()
    names = {
        "Mar  5 10:00:00 db1 docker: etcd-0  | ": "etcd-0",
        "Mar 5, 2026 @ 10:00:00.000 | ": "this member",
        "Mar 05 10:00:00 db1 etcd: ": "db1",
        "Mar 05 10:00:00 etcd[7]: ": "this member",
        "Thu 2026-03-05 10:00:00 UTC db1 etcd[7]: ": "db1",
        "Mar 05 10:00:00 10.0.0.1 etcd[7]: ": "10.0.0.1",
        "5 Mar | ": "this member",
    }
    check_pastes([(prefix + line, f"disk on {name} is slow") for prefix, name in names.items()])


def status(*members, indent=None):
    """Fakes `endpoint status -w json`. Each member is an ID, a revision, an applied index and an optional cluster."""
    return json.dumps(
        [
            {
                "Endpoint": f"10.0.0.{number}:2379",
                "Status": {
                    "header": {
                        "cluster_id": cluster[0] if cluster else 7,
                        "member_id": int(name, 16),
                        "revision": revision,
                        "raft_term": 4,
                    },
                    "version": "3.5.0",
                    "leader": int(A, 16),
                    "raftIndex": index,
                    "raftTerm": 4,
                    "raftAppliedIndex": index,
                },
            }
            for number, (name, revision, index, *cluster) in enumerate(members, 1)
        ],
        indent=indent,
        separators=(",", ": " if indent else ":"),
    )


def test_statuses_hashes_and_elections_show_faults_without_an_error_line():
    # All three have applied entry 1400, yet C is at a different revision.
    diverged = [(A, 1300, 1400), (B, 1300, 1400), (C, 1100, 1400)]

    def hashes(*members):
        """Fakes `endpoint hashkv -w json`. Each member is a (revision, hash) pair."""
        return json.dumps(
            [
                {
                    "Endpoint": f"h{number}:2379",
                    "HashKV": {
                        "header": {"cluster_id": 7, "member_id": number, "revision": revision, "raft_term": 4},
                        "hash": value,
                        "compact_revision": -1,
                    },
                }
                for number, (revision, value) in enumerate(members, 1)
            ]
        )

    def raft_statuses(*members):
        """Fakes `endpoint status -w json`. Each member is (leader, term, commit index, applied index)."""
        return json.dumps(
            [
                {
                    "Endpoint": f"h{number}:2379",
                    "Status": {
                        "header": {"cluster_id": 7, "member_id": number, "revision": applied, "raft_term": term},
                        "leader": leader,
                        "raftIndex": index,
                        "raftTerm": term,
                        "raftAppliedIndex": applied,
                    },
                }
                for number, (leader, term, index, applied) in enumerate(members, 1)
            ]
        )

    index_table = (
        f"| ENDPOINT | ID | IS LEADER | RAFT TERM | RAFT INDEX |\n| h1:2379 | {A} | false | 9 | %d |\n"
        f"| h2:2379 | {B} | true | 2 | 8 |\n| h3:2379 | {C} | false | 2 | 8 |"
    )
    leader_table = (
        "| ENDPOINT | ID | IS LEADER | RAFT TERM |\n" + f"| h1:2379 | {A} | true | 2 |\n| h2:2379 | {B} | %s | 2 |"
    )
    error = "dial tcp 10.0.0.2:2380: connect: connection refused"
    refused = "".join(
        log_line("warn", "prober detected unhealthy status", 1, remote_peer_id=peer, error=error) for peer in (B, C)
    )
    log_formats = [
        lambda second, text: f"{text}\n",
        lambda second, text: f"2026-03-05T10:00:0{second}Z   INFO   raft   v3@v3.5.0/raft.go:1   {text}\n",
        lambda second, text: f"raft2026/03/05 10:00:0{second} INFO: {text}\n",
        lambda second, text: f'{{"message":"{text}","level":6}}\n',
    ]
    check_pastes(
        [
            # Diverged revisions: as one array, truncated, one member per line, and with no majority to compare against.
            (status(*diverged), "10.0.0.3:2379 has different data ... revision 1100 at entry 1400 ... Certain"),
            (status(*diverged, indent=2)[:-8], "10.0.0.3:2379 has different data"),
            ("\n".join(map(status, diverged)), f"{C} has different data"),
            (status(*diverged[1:]), "The members have different data", "Not at fault"),
            # A lower revision is only suspicious if the member isn't simply behind in applying.
            (status((A, 1300, 1400), (B, 1302, 1403), (C, 900, 1401)), "10.0.0.3:2379 has different data"),
            (
                status((A, 1300, 1400), (B, 1302, 1403), (C, 900, 950)),
                f"{UNKNOWN} ... no contradiction",
                "nothing about etcd",
            ),
            (status((A, 1300, 1400), (B, 1301, 1400)), "different data ... Possible"),
            # Members that are empty, or that belong to cluster 8 instead of 7.
            (status((A, 1300, 1400), (B, 1, 1400), (C, 1, 1400)), "Only 10.0.0.1:2379 has data", "Not at fault"),
            (status((A, 1300, 1400), (B, 20, 30, 8), (C, 20, 30, 8)), "Only 10.0.0.1:2379 has data", "Not at fault"),
            (status((A, 1300, 1400), (B, 1300, 1400), (C, 1, 4, 8)), "2 different clusters"),
            # Hashes are only comparable at the same revision.
            (hashes((9, 5), (9, 6), (9, 5)), "h2:2379 has different data"),
            (hashes((9, 5), (10, 6), (9, 5)), UNKNOWN),
            # A later sample only clears a mismatch if it shows that the members agree.
            (hashes((9, 5), (9, 5), (9, 6)) + "\n" + hashes((10, 1), (11, 2), (12, 3)), "h3:2379 has different data"),
            (hashes((9, 5), (9, 5), (9, 6)) + "\n" + hashes((10, 1), (10, 1), (10, 1)), UNKNOWN),
            (
                status(*diverged) + "\n" + status((C, 1700, 2000)).replace("10.0.0.1", "10.0.0.3"),
                "10.0.0.3:2379 has different data",
            ),
            (status(*diverged) + "\n" + status(*[(name, 1700, 2000) for name in (A, B, C)]), UNKNOWN),
            (
                status((A, 1300, 1400), (B, 1, 1400), (C, 1, 1400)) + "\n" + status((A, 1301, 3000)),
                "Only 10.0.0.1:2379 has data",
                "Not at fault",
            ),
            # Members that disagree about the leader, have none, or lag.
            (raft_statuses((1, 9, 9000, 9000), (2, 2, 38, 38), (2, 2, 38, 38)), "Only h1:2379 has data ... Possible"),
            (raft_statuses((1, 2, 38, 38), (2, 2, 38, 38), (2, 2, 38, 38)), "2 different clusters"),
            (raft_statuses((1, 3, 39, 39), (2, 2, 38, 38), (2, 2, 38, 38)), UNKNOWN),
            (raft_statuses(*[(2, 2, 38, 38)] * 3) + "\n" + raft_statuses((1, 9, 9000, 9000)), UNKNOWN),
            (
                raft_statuses(*[(0, 2, 38, 38)] * 3),
                "No leader is reported by h1:2379, h2:2379 and h3:2379 ... Possible",
            ),
            (
                raft_statuses((1, 2, 9000, 9000), (1, 2, 9000, 8990), (1, 2, 9000, 500)),
                "h3:2379 is far behind ... Possible",
                "h2:2379 is far",
            ),
            # The same evidence as a table.
            (index_table % 5000, "Only h1:2379 has data ... Possible"),
            (index_table % 8, UNKNOWN),
            (leader_table % "true", "2 different clusters"),
            (leader_table % "false", UNKNOWN),
            # Confidence grows with the number of failed election rounds.
            (elections(A, [B, C], 3), "cannot reach a quorum ... Likely"),
            (elections(A, [B, C], 3) + refused, "cannot reach a quorum ... is not running ... Likely"),
            (
                "h$ etcdctl get a\nError: context deadline exceeded\n" + elections(A, [B, C], 3),
                "cannot reach a quorum ... Likely",
            ),
            (elections(A, [B, C], 2), "cannot reach a quorum ... Possible"),
            (elections(A, [B, C], 1), UNKNOWN),
            (elections(A, [B, C], 3) + log_line("info", f"{A} became leader at term 5", 3), UNKNOWN),
            (elections(A, [B, C], 3) + elections(B, [A, C], 3), f"{A} and {B} are running but cannot elect a leader"),
        ]
        + [(elections(A, [B, C], 3, form), "cannot reach a quorum") for form in log_formats]
    )


def test_one_fault_is_one_finding_and_two_faults_are_two():
    def pod(name, line):
        return f"[pod/{name}/etcd] {line}"

    def dns_failure(host, second):
        return log_line(
            "warn", "failed to resolve URL Host", second, error=f"lookup {host} on 10.0.0.10:53: no such host"
        )

    disk_full = log_line("fatal", "failed to save Raft hard state and entries", error="no space left on device")
    text = explain(
        "-",
        paste=pod("p1", disk_full)
        + pod("p2", log_line("fatal", "failed to open WAL", 50, error="walpb: crc mismatch")),
    )
    assert text.count("ALSO FOUND") == 1, text
    check_pastes(
        [
            (pod("p1", disk_full) + pod("p2", disk_full), "p1's disk is full ... Same root cause: p2's disk is full"),
            (
                dns_failure("db1", 0) + dns_failure("db2", 0) + dns_failure("db3", 0),
                "db1 cannot be resolved ... db2 ... db3",
            ),
            (
                dns_failure("db1", 0)
                + log_line("fatal", "discovery failed", 40, error="cannot fetch cluster info from peer urls"),
                "db1 cannot be resolved ... cannot join",
            ),
            (
                "".join(
                    pod(name, log_line("warn", "slow fdatasync", second, took="3s"))
                    for name, second in [("p1", 0), ("p2", 100)]
                ),
                "disk on p1 is slow ... disk on p2",
            ),
            (
                "x509: certificate signed by unknown authority\nremote error: tls: bad certificate",
                "authority that the other side does not trust",
            ),
        ]
    )


def late_heartbeat(second):
    message = "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk"
    return log_line("warn", message, second, exceeded_duration="900ms")


@pytest.mark.parametrize("url", ["http://10.0.0.1:2379", "http://[fd00::1]:2379"])
def test_a_command_has_the_whole_client_url(url):
    startup = log_line("info", "starting an etcd server", name="m1", advertise_client_urls=[url])
    slow_fsync = log_line("warn", "slow fdatasync", 30, took="7.5s")
    check_pastes([(startup + slow_fsync + late_heartbeat(30), f"disk on m1 is slow ... --endpoints= ... {url}")])


def test_stalls_that_are_blamed_on_the_disk_get_advice_about_the_disk():
    def stall(second):
        slow_put = log_line("warn", "apply request took too long", second, took="900ms", request='put:<key:"a" >')
        return late_heartbeat(second) + slow_put

    stalls = "".join(map(stall, [0, 3, 6, 9]))
    check_pastes([(stalls, "disk on this member is slow ... iostat", "CPU core", "Not at fault")])


@pytest.mark.parametrize("prefix", ["root@m1:~# dmesg\n", "m1 kernel: ", "2026-03-05T10:00:02Z "])
def test_an_oom_kill_explains_only_the_restart_of_its_own_member(prefix, tmp_path):
    def startup(name, second):
        return (
            log_line("info", "configuring peer listeners", second)
            + log_line("info", "starting an etcd server", second, name=name)
            + log_line("info", "ready to serve client requests", second + 1)
        )

    (tmp_path / "m1.log").write_text(startup("m1", 0) + startup("m1", 30))
    (tmp_path / "m2.log").write_text(startup("m2", 600) + startup("m2", 630))
    (tmp_path / "kernel.txt").write_text(f"{prefix}Out of memory: Killed process 7 (etcd) total-vm:9000kB\n")
    text = explain(str(tmp_path), "--width", "500")
    assert "m1 ran out of memory" in text and "m2 ran out of memory" not in text, text


def test_a_command_has_the_names_from_the_evidence_quoted_for_a_shell():
    def typed(command, error):
        return f"h$ {command}\nError: {error}"

    check_pastes(
        [
            (paste, cause, r"\$ .*[ =/](HOST|FILE|PATH|DATA-DIR|URL|USER|LEASE)\b")
            for paste, cause in [
                (
                    "etcd: dial tcp: lookup db3.example on 10.0.0.10:53: no such host",
                    "cannot be resolved ... getent hosts db3.example",
                ),
                (
                    "etcd: dial tcp 10.0.0.7:12380: connect: no route to host",
                    "is blocking traffic ... ping 10.0.0.7; nc -vz 10.0.0.7 12380",
                ),
                (
                    "etcd: dial tcp [fd00::7]:2379: i/o timeout",
                    "is dropping the client's packets ... nc -vz -w 3 fd00::7 2379",
                ),
                (
                    typed("etcdctl --endpoints=db1:4001 get a", "context deadline exceeded"),
                    f"{UNKNOWN} ... https://db1:4001/version",
                ),
                (
                    typed("etcdutl snapshot restore monday", "expected sha256 [1], got [2]"),
                    "snapshot file is corrupt ... sha256sum monday",
                ),
                (
                    typed("etcdctl --cert /pki/me.pem get a", "remote error: tls: bad certificate"),
                    "was rejected ... -in /pki/me.pem",
                ),
                (
                    typed("etcdctl --user=ann:SECRET get a", "etcdserver: permission denied"),
                    "does not have permission ... user get ann --detail",
                ),
                ("etcd: open /pki/ca.crt: permission denied", "is not readable ... namei -l /pki/ca.crt"),
                ("etcd: open /pki/`id`.crt: permission denied", "is not readable ... namei -l '/pki/`id`.crt'"),
                (
                    log_line("fatal", "failed to save", error="write /srv/e/member/wal/0.tmp: no space left on device"),
                    "is full ... df -h /srv/e;",
                ),
                ("Get http://db1:2379/v2/keys/a: 404 Not Found", "does not offer ... curl http://db1:2379/version"),
            ]
        ]
    )


@pytest.mark.prerelease
def test_each_known_phrase_leads_to_its_entry_without_risky_advice():
    page = visualizer("explain", "--list").stdout
    entries = pathlib.Path(CHECKOUT, "Visualizer/Incidents/KnownMessages/Messages.txt").read_text()

    # A `+` line refers to other entries, which must exist.
    origins = set(" ".join(re.findall(r"^\+ (.*)", entries, re.M)).split())
    assert origins, "found no `+` lines in the catalog"
    assert origins <= set(re.findall(r"^(?:cause|hint) ([\w-]+)", entries, re.M)), f"one of {origins} is no entry"

    # Paste each phrase that --list prints. Its last section holds the harmless messages.
    cases = [
        (title, phrase)
        for title, phrases in re.findall(r"^### (.*)\n\n```text\n([^`]*)```", page, re.M)
        for phrase in phrases.splitlines()
    ]
    harmless = page.rpartition("\n## ")[2]

    def check(title, phrase):
        text = explain("-", paste=f"x[1]: {phrase}\n".replace("lookup ...", "lookup :"))
        is_found = "Harmless" in text if f"### {title}\n" in harmless else title in text.splitlines()[0]
        return [f"`{phrase}` should be `{title}`, but: {text.splitlines()[0]} {harm(text)}"] * (
            not is_found or bool(harm(text))
        )

    problems = [problem for case in cases for problem in check(*case)]
    assert cases and not problems, "\n".join(problems)
