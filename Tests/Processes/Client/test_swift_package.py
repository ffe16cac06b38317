"""test_swift_package.py: other Swift packages can use the products Raft and EtcdClient.

Every example in the documentation is extracted from its page or comment, and runs twice against the same cluster.

The examples and Tests/Processes/Client/trials are separate packages. Each one depends on a tag of this checkout and
uses the documented module aliases. They share a build directory, so each module is compiled once.

With ETCD_TEST_SANITIZE, they're built with that sanitizer. With ETCD_BENCH=1, they're release builds and are compared
with etcd's Go client.
"""

import functools
import json
import os
import re
import resource
import shutil
import signal
import socket
import subprocess
import time
import urllib.request
from pathlib import Path

import grpc
import pytest

from harness.api import pb
from harness.clients.go import go
from harness.clients.web_server import serve_directory
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import CHECKOUT, CHECKS_TIMING, SANITIZE, at_end, certificates, free_ports, work_directory
from harness.servers import program as our_program

# The first tests compile both products.
pytestmark = [pytest.mark.prerelease, pytest.mark.compilers, pytest.mark.slow, pytest.mark.timeout(3600)]

TOP = Path(CHECKOUT)
EXAMPLES = TOP / "Tutorials/reference/package"
TRIALS = TOP / "Tests/Processes/Client/trials"
SCRATCH = TOP / ".build" / SANITIZE / "package"
MODE = "release" if CHECKS_TIMING else "debug"
with_both_servers = pytest.mark.parametrize("kind", ["ours", pytest.param("real", marks=pytest.mark.etcd)])


def run(*command, **variables):
    """Runs a command that must succeed, with extra environment variables. Returns its output."""
    result = subprocess.run(command, capture_output=True, text=True, env={**os.environ, **variables})
    assert result.returncode == 0, (result.stdout + result.stderr)[-3000:]
    return result.stdout.strip()


@functools.cache
def tag_dependency():
    """Tags this checkout's sources, and returns a package dependency on that tag.

    Identical files get the same tag, so they aren't rebuilt.
    """
    repository = SCRATCH.parent / "tags/etcd.git"
    # With a fixed author and date, the commit hash depends only on the files. The version is derived from it.
    date = "2026-01-01T00:00Z"
    run("git", "init", "--bare", repository)
    git = functools.partial(
        run,
        "git",
        f"--git-dir={repository}",
        f"--work-tree={TOP}",
        "-C",
        TOP,
        "-c",
        "user.name=test",
        "-c",
        "user.email=test@example.org",
        GIT_AUTHOR_DATE=date,
        GIT_COMMITTER_DATE=date,
    )
    git("add", "Package.swift", "Sources")
    commit = git("commit-tree", "-m", "A release", git("write-tree"))
    version = f"0.1.{int(commit[:7], 16)}"
    git("update-ref", f"refs/tags/{version}", commit)
    return f'.package(url: "file://{repository}", exact: "{version}")'


def copy_as_dependent(package):
    """Copies a package, making it depend on the tag and giving it its own `Files` and `JSON` targets.

    Every copy uses the documented aliases, since different ones would recompile all modules.
    """
    copy = shutil.copytree(
        package, Path(work_directory(), "packages", package.name), ignore=shutil.ignore_patterns(".build")
    )
    manifest = (copy / "Package.swift").read_text()

    # Replace the path or URL dependency with the tag, and the product with its aliased form.
    dependency = re.search(r'\.package\((?:name: "etcd", path: "(.*?)"|url: .*?)\)', manifest)
    assert not dependency[1] or (package / dependency[1]).resolve() == TOP.resolve(), dependency[0]
    manifest = manifest.replace(dependency[0], tag_dependency())
    for_client, for_raft = (block for block in documented("swift") if "moduleAliases" in block)
    if '"EtcdClient"' in manifest:
        manifest = manifest.replace('.product(name: "EtcdClient", package: "etcd")', for_client)
    else:
        manifest = manifest.replace('.product(name: "Raft", package: "etcd")', for_raft)

    # These names collide with our own modules, so the build only succeeds if the aliases work.
    for name in "Files", "JSON":
        (copy / name).mkdir()
        (copy / name / "Own.swift").write_text("public struct Own {}\n")
        manifest += (
            f'\npackage.targets.append(.target(name: "{name}", path: "{name}"))\n'
            f'package.targets[0].dependencies.append("{name}")\n'
        )
    (copy / "Package.swift").write_text(manifest)
    return copy


@functools.cache
def built(package):
    """Builds a package once, and returns the path of its executable."""
    sanitizer = [f"--sanitize={SANITIZE}", "-Xswiftc", "-use-ld=lld"] if SANITIZE else ["-debug-info-format", "none"]
    # Otherwise the package manager would reuse the plan of the package that it has built before.
    flags = ["--disable-build-manifest-caching", "--disable-dependency-cache", "--disable-index-store", *sanitizer]
    paths = ["--package-path", copy_as_dependent(package), "--scratch-path", SCRATCH]
    run("nice", "-n2", TOP / "Tutorials/scripts/build.sh", "-c", MODE, *paths, *flags)
    return SCRATCH / MODE / package.name


def modules(package):
    """Those of our modules that a program has code from, under their aliases."""
    ours = set(re.findall(r'"(?:Sources|Visualizer)/(?:\w+/)*(\w+)"', (TOP / "Package.swift").read_text()))
    symbols = run("nm", "--defined-only", built(package))
    # A Swift symbol starts with `$s`, the length of its module's name, and that name. `Files` and `JSON` are the
    # program's own.
    return {name for name in ours | {"EtcdFiles", "EtcdJSON"} if f" $s{len(name)}{name}" in symbols} - {"Files", "JSON"}


class Program:
    """A process that runs during the test, and is killed at its end."""

    def __init__(self, *command, folder=None):
        self.log = Path(work_directory(), f"{time.monotonic_ns()}.txt")
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=log, stderr=log, bufsize=0, cwd=folder
            )
        at_end(self.process.wait)
        at_end(self.process.kill)

    def wait_for_output(self, pattern):
        """Waits until the output matches, and returns the match. Fails if the process exits without printing it."""
        wait_for(
            lambda: self.process.poll() is not None or re.search(pattern, self.log.read_text()), pattern, 5 * PATIENCE
        )
        assert (match := re.search(pattern, self.log.read_text())), self.log.read_text()[-3000:]
        return match

    def finish(self):
        """Closes stdin, waits for a successful exit, and returns the last line of output."""
        self.process.stdin.close()
        assert self.process.wait(5 * PATIENCE) == 0, self.log.read_text()[-3000:]
        return self.log.read_text().splitlines()[-1]


def endpoints(cluster):
    return [f"{cluster.scheme}://{member.address}" for member in cluster.members]


def test_the_example_on_raft_counts_through_a_crash_and_needs_no_c_library():
    for _ in range(2):
        lines = run(built(EXAMPLES / "counter")).splitlines()
        assert lines[-2:] == ["after adding 1, the counts are [13, 13, 13]", "a linearizable read returns 13"], lines
    pure = {
        "Raft",
        *(directory.name for directory in TOP.glob("Sources/Base/*")),
        "EtcdJSON",
        "Protobuf",
        "RaftMessages",
    }
    used = modules(EXAMPLES / "counter")
    assert "Raft" in used and used <= pure, used
    libraries = run("ldd", built(EXAMPLES / "counter"))
    assert not re.search(r"libuv|nghttp2|libssl|libz\.|libgvc", libraries), libraries


def test_the_examples_are_short():
    for name, limit in ("counter", 150), ("election", 150), ("job-service", 200):
        files = [EXAMPLES / name / "Package.swift", *EXAMPLES.glob(f"{name}/Sources/*")]
        assert sum(len(re.findall(r"(?m)^ *(?!//)\S", file.read_text())) for file in files) <= limit, (
            f"{name} has too many lines of code"
        )


def test_the_example_on_the_client_contains_neither_the_server_nor_the_visualizer():
    allowed = {
        directory.name
        for layer in ("Base", "Wire", "System", "Net", "Client")
        for directory in TOP.glob(f"Sources/{layer}/*")
    }
    used = modules(EXAMPLES / "job-service")
    assert "EtcdClient" in used and used <= allowed | {"EtcdFiles", "EtcdJSON"}, used


@with_both_servers
def test_a_service_records_each_job_once_while_members_are_killed_and_frozen(kind):
    program = built(EXAMPLES / "job-service")
    cluster = Cluster([kind] * 3).start()
    workers = {name: Program(program, name, *endpoints(cluster)) for name in ("anna", "bert", "carl")}
    jobs = []

    def keys_under(directory):
        return cluster.ask(
            "Range", pb.RangeRequest(key=b"service/%s/" % directory, range_end=b"service/%s0" % directory)
        ).kvs

    def submit():
        new = range(len(jobs), len(jobs) + 20)
        jobs.extend(new)
        puts = [{"request_put": {"key": b"service/waiting/%d" % job, "value": b'{"number": %d}' % job}} for job in new]
        # The condition makes a second attempt harmless.
        mark = b"submitted/%d" % len(jobs)
        cluster.ask(
            "Txn", pb.TxnRequest(compare=[{"key": mark, "version": 0}], success=[*puts, {"request_put": {"key": mark}}])
        )

    def survives(fault):
        """Submits jobs before and after a fault, and waits until all of them are done."""
        submit()
        fault()
        submit()
        wait_for(lambda: len(keys_under(b"done")) == len(jobs), f"{len(jobs)} results", 5 * PATIENCE)

    wait_for(lambda: len(keys_under(b"workers")) == 3, "all workers")

    # Kill one etcd leader and pause another. Then kill the service's leader, which has the oldest election key.
    victim = cluster.leader()
    survives(victim.kill)
    victim.spawn()
    victim.wait_until_ready(PATIENCE)
    victim = cluster.leader()
    survives(victim.pause)
    victim.resume()
    oldest = min(
        wait_for(lambda: keys_under(b"leader"), "a leader of the service"), key=lambda entry: entry.create_revision
    )
    survives(workers.pop(oldest.value.decode()).process.kill)

    # A key's version counts its writes, so version 1 means that the result was recorded only once.
    results = {
        int(entry.key.split(b"/")[-1]): (entry.version, json.loads(entry.value)["square"])
        for entry in keys_under(b"done")
    }
    assert (
        results == {job: (1, job * job) for job in jobs} and not keys_under(b"waiting") and not keys_under(b"assigned")
    )
    assert all(worker.process.poll() is None for worker in workers.values())


def test_three_processes_on_raft_elect_leaders_over_udp_and_their_traces_are_drawn():
    program = built(EXAMPLES / "election")
    directory = f"{work_directory()}/nodes"
    ports = [*map(str, free_ports(3))]
    nodes = {node: Program(program, node, directory, *ports) for node in "123"}

    # Kill the first leader, wait for its successor, and restart it.
    first_leader = nodes["1"].wait_for_output(r"the leader is (\d)")[1]
    nodes[first_leader].wait_for_output(f"the leader is {first_leader}")
    nodes[first_leader].process.kill()
    nodes[first_leader].process.wait()
    nodes[min(nodes.keys() - {first_leader})].wait_for_output(f"the leader is (?!{first_leader})")
    nodes[first_leader] = Program(program, first_leader, directory, *ports)
    nodes[first_leader].wait_for_output("the leader is")
    for node in nodes.values():
        node.process.kill()
        node.process.wait()

    # In the merged trace, a connection and an ordinal identify a message at both its sender and its receiver.
    events = [
        json.loads(line)
        for line in run(our_program("visualizer"), "export", "--from", directory, "--format", "ndjson").splitlines()
    ]
    message_ids = {
        kind: {(event["conn"], event["ord"]) for event in events if event["event"] == f"raft-message-{kind}"}
        for kind in ("transmitted", "received")
    }
    # A node that is killed loses the events of its last turn, in which it may have sent messages.
    assert len(message_ids["received"] & message_ids["transmitted"]) > len(message_ids["received"]) / 2
    assert {event["epoch"] for event in events if event["member"] == first_leader} == {1, 2}
    diagram = run(our_program("visualizer"), "election", "--from", directory)
    print(diagram)
    assert all(word in diagram for word in ("n1", "n2", "n3", "leader")), diagram


def test_raft_nodes_agree_through_crashes_snapshots_and_reads():
    print(run("nice", "-n2", built(TRIALS), "nodes"))


@with_both_servers
def test_the_client_has_keys_transactions_watches_leases_locks_and_errors(kind):
    program = built(TRIALS)
    cluster = Cluster([kind]).start()
    trial = Program(program, "calls", *endpoints(cluster))
    lease = int(trial.wait_for_output(r"revoke (-?\d+)\n")[1])
    cluster.ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=lease), already="etcdserver: requested lease not found")
    trial.finish()


@with_both_servers
def test_the_client_has_the_calls_for_members_maintenance_and_users(kind):
    program = built(TRIALS)
    cluster = Cluster([kind], flags=["--strict-reconfig-check=false", "--bcrypt-cost=4"]).start()
    cluster.ask("Alarm", pb.AlarmRequest(action="ACTIVATE", memberID=7, alarm="NOSPACE"))
    run(program, "operators", *endpoints(cluster))


@with_both_servers
def test_a_rejected_write_has_a_kind_and_has_not_happened(kind):
    program = built(TRIALS)
    cluster = Cluster([kind], flags=["--strict-reconfig-check=false"]).start()
    run(program, "rejections", *endpoints(cluster))


def start_busy_client(until):
    """Starts a client whose only task thread stays busy until it's canceled. Returns the cluster, client and lease."""
    program = built(TRIALS)
    cluster = Cluster(["ours"]).start()
    trial = Program(
        "taskset", "-c", str(max(os.sched_getaffinity(0))), program, "computing", *endpoints(cluster), until
    )
    return cluster, trial, int(trial.wait_for_output(r"computing with (-?\d+)\n")[1])


def test_a_function_that_computes_keeps_its_lease_until_it_is_revoked():
    cluster, trial, lease = start_busy_client(until="revoked")
    begin = time.monotonic()

    def is_renewed():
        elapsed = time.monotonic() - begin
        state = cluster.ask("LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=lease))
        assert state.TTL >= 0, "the lease has expired"
        # Without a renewal, the elapsed and remaining time would add up to at most the granted TTL.
        return state.TTL > 0 and elapsed + state.TTL > state.grantedTTL + 1

    wait_for(is_renewed, "a renewal")
    cluster.ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=lease), already="etcdserver: requested lease not found")
    trial.finish()


def test_a_function_that_computes_is_canceled_when_its_client_is_closed():
    _, trial, _ = start_busy_client(until="closed")
    trial.finish()


@pytest.mark.parametrize("is_deletion_compacted", [False, True])
def test_a_function_that_computes_loses_its_lock_by_a_deletion_and_not_by_a_compaction(is_deletion_compacted):
    cluster, trial, _ = start_busy_client(until="deleted")
    member = cluster.members[0]
    deletion = pb.DeleteRangeRequest(key=b"lock/", range_end=b"lock0")
    # The restart breaks the watch, and the client cannot continue it before the compaction.
    trial.process.send_signal(signal.SIGSTOP)
    os.waitpid(trial.process.pid, os.WUNTRACED)
    member.kill()
    member.spawn()
    member.wait_until_ready(PATIENCE)
    if is_deletion_compacted:
        cluster.ask("DeleteRange", deletion)
    for _ in range(2):
        revision = cluster.ask("Put", pb.PutRequest(key=b"other")).header.revision
    cluster.ask(
        "Compact",
        pb.CompactionRequest(revision=revision),
        already="etcdserver: mvcc: required revision has been compacted",
    )
    trial.process.send_signal(signal.SIGCONT)
    if not is_deletion_compacted:
        with pytest.raises(subprocess.TimeoutExpired):
            trial.process.wait(1)
        cluster.ask("DeleteRange", deletion)
    trial.finish()


def test_an_outage_loses_only_the_leases_that_are_shorter():
    program = built(TRIALS)
    cluster = Cluster(["ours"]).start()
    trial = Program(program, "outage", *endpoints(cluster))
    trial.wait_for_output("granted")
    cluster.members[0].kill()
    trial.process.stdin.write(b"\n")
    trial.wait_for_output("the short lease is lost")
    cluster.members[0].spawn()
    trial.finish()


def test_the_client_follows_the_member_list_and_reads_serializably_without_a_leader():
    program = built(TRIALS)
    cluster = Cluster(["ours"] * 3).start()
    trial = Program(program, "shrinking", endpoints(cluster)[0])
    first, second, last = cluster.members
    trial.wait_for_output("following 3")
    first.kill()
    trial.process.stdin.write(b"\n")
    trial.wait_for_output("read from another member")
    wait_for(
        lambda: last.ask("Range", pb.RangeRequest(key=b"a", serializable=True)).count, "the key at the last member"
    )
    second.kill()
    wait_for(lambda: (status := last.status()) and not status.leader, "the loss of the leader")
    trial.finish()


@pytest.mark.benchmark
@with_both_servers
def test_no_lease_of_ten_seconds_is_lost_while_the_leader_is_frozen(kind):
    program = built(TRIALS)
    cluster = Cluster([kind] * 3).start()
    trial = Program(program, "leases", *endpoints(cluster))
    trial.wait_for_output("holding")
    leader = cluster.leader()
    leader.pause()
    time.sleep(12)
    leader.resume()
    trial.finish()


def test_a_canceled_task_resets_its_stream_and_a_closed_client_says_which_write_may_have_happened():
    program = built(TRIALS)
    port, closed_port = free_ports(2)
    with socket.create_server(("127.0.0.1", port)) as server:
        trial = Program(program, "silence", f"127.0.0.1:{port}", f"127.0.0.1:{closed_port}")
        server.settimeout(PATIENCE)
        connection = server.accept()[0]
        connection.settimeout(PATIENCE)
        connection.sendall(bytes([0, 0, 0, 4, 0, 0, 0, 0, 0]))  # An empty SETTINGS frame.
        incoming = connection.makefile("rb")
        incoming.read(24)  # The HTTP/2 connection preface.

        # Act as a server that only answers pings. The client sends a put and a get (two HEADERS frames). Each None step
        # sends it a line on stdin: the first cancels the get, which must reset its stream, and the second closes the
        # client.
        headers, reset, ping = 1, 3, 6
        for awaited_type in headers, headers, None, reset, None:
            if awaited_type is None:
                trial.process.stdin.write(b"\n")
            while awaited_type is not None:
                # A frame header has the payload length (3 bytes), the type, the flags and the stream ID.
                head = incoming.read(9)
                body = incoming.read(int.from_bytes(head[:3], "big"))
                if head[3] == ping:
                    # Echo the ping with the ACK flag set.
                    connection.sendall(head[:4] + b"\1" + head[5:] + body)
                if head[3] == awaited_type:
                    break
        trial.finish()


def secure_cluster(folder):
    """One member with authentication, which requires the certificates in this directory."""
    flags = [
        f"--cert-file={folder}/server.pem",
        f"--key-file={folder}/server.key",
        f"--trusted-ca-file={folder}/ca.pem",
        "--client-cert-auth",
    ]
    credentials = grpc.ssl_channel_credentials(
        *(Path(folder, name).read_bytes() for name in ("ca.pem", "alice.key", "alice.pem"))
    )
    cluster = Cluster(["ours"], flags=flags, credentials=credentials, peer_scheme="http").start()
    member = cluster.leader()
    for user in "root", "anna":
        member.ask("UserAdd", pb.AuthUserAddRequest(name=user, password="secret"), PATIENCE)
        member.ask("UserGrantRole", pb.AuthUserGrantRoleRequest(user=user, role="root"), PATIENCE)
    member.ask("AuthEnable", timeout=PATIENCE)
    return cluster


def test_a_hundred_tasks_share_a_login_over_tls_and_a_wrong_ca_is_reported():
    program = built(TRIALS)
    directory = certificates()
    trial = Program(program, "secure", *endpoints(secure_cluster(directory)), directory)
    trial.finish()
    trial.wait_for_output("etcd client: cannot connect to .*certificate")
    trial.wait_for_output("observed: .*certificate")


def documented(language):
    """The blocks of code in the articles, in package.md, and in the comments of public declarations."""
    pages = [
        file.read_text()
        for file in [*sorted(TOP.glob("Sources/*/*/*.docc/*.md")), TOP / "Tutorials/reference/package.md"]
    ]
    sources = [*sorted(TOP.glob("Sources/Client/EtcdClient/**/*.swift")), TOP / "Sources/Consensus/Raft/RaftNode.swift"]
    comments = ["".join(re.findall(r"^ */// ?(.*\n)", file.read_text(), re.M)) for file in sources]
    for text in pages + comments:
        # A block is fenced or indented. If it names no language, it's Swift in a comment and shell on a page.
        for fence, fenced, indented in re.findall(r"^```(\w*)\n((?s:.*?))^```$|(?<=\n\n)((?: {4}.*\n)+)", text, re.M):
            if (fence or ("swift" if text in comments else "sh")) == language:
                yield fenced or indented


def package_of_examples():
    """Writes the first article's package, plus a second executable for the examples that are only fragments."""
    manifest, program, *fragments = (block for block in documented("swift") if "moduleAliases" not in block)
    manifest += """package.targets.append(.executableTarget(
        name: "fragments", dependencies: ["EtcdClient", "Raft"].map { .product(name: $0, package: "etcd") }))"""
    # The executable's arguments are a plaintext endpoint, a TLS endpoint, and the number of the fragment to run.
    # An example can declare its own `etcd`, which connects only when it is used.
    cases = "".join(
        f'if CommandLine.arguments[3] == "{number}" {{\n{code}try await etcd.put("done", "")\nprint("done")\n}}\n'
        for number, code in enumerate(fragments)
    )
    head = 'import EtcdClient\nimport Raft\nlet etcd = try EtcdClient(endpoints: ["http://127.0.0.1:2379"])\n'
    files = {
        "Package.swift": manifest,
        "Sources/hello/main.swift": program,
        "Sources/fragments/main.swift": head + cases,
        "Sources/fragments/Surroundings.swift": (
            TOP / "Tests/Processes/Client/examples/Surroundings.swift"
        ).read_text(),
    }
    for name, text in files.items():
        file = Path(work_directory(), "hello", name)
        file.parent.mkdir(parents=True, exist_ok=True)
        text = text.replace('"http://127.0.0.1:2379"', "CommandLine.arguments[1]")
        file.write_text(text.replace('"https://10.0.0.1:2379"', "CommandLine.arguments[2]"))
    return Path(work_directory(), "hello"), len(fragments)


def test_each_documented_example_runs_twice_against_the_same_cluster():
    package, count = package_of_examples()
    hello = built(package)
    certificate_directory = certificates()
    plain = Cluster(["ours"]).start()
    tls = secure_cluster(certificate_directory)
    for extension in "pem", "key":
        shutil.copy(f"{certificate_directory}/alice.{extension}", f"{certificate_directory}/client.{extension}")
    for _ in range(2):
        lines = []
        for program, number in [(hello, 0)] + [(hello.parent / "fragments", number) for number in range(count)]:
            example = Program(program, *endpoints(plain), *endpoints(tls), str(number), folder=certificate_directory)
            example.finish()
            lines += example.log.read_text().splitlines()
        expected = {
            "config/color is now blue",
            "written under the lock: true",
            "the next job is jobs/b",
            "the machine has [1, 2]",
            "the job is to wash",
            "1 of 1",
            "10 became 7, 0 became 3",
            "reports: 1",
            "more mail: true deleted: 2",
            "compacted: listing again",
        }
        assert expected <= set(lines) and lines.count("done") == count, lines
    for key, value in (b"color", b"green"), (b"owner", b"me"):
        assert [entry.value for entry in plain.ask("Range", pb.RangeRequest(key=key)).kvs] == [value], (
            f"no example has written {key}"
        )


def test_each_documented_command_is_one_that_these_tests_run():
    install, *others = (line.strip() for block in documented("sh") for line in block.splitlines())
    run("dpkg", "--status", *install.removeprefix("apt-get install ").split())
    assert others == [
        "swift run --package-path Tutorials/reference/package/counter",
        "Tutorials/reference/package/document .build/reference",
        "python3 -m http.server --directory .build/reference",
    ], others


def test_a_thousand_tasks_continue_while_three_leaders_are_killed():
    program = built(TRIALS)
    cluster = Cluster(["ours"] * 3).start()
    trial = Program(program, "crowd", *endpoints(cluster))
    trial.wait_for_output("running")
    for _ in range(3):
        victim = cluster.leader()
        victim.kill()
        goal = cluster.ask("Status").header.revision + 1000
        wait_for(
            lambda: trial.process.poll() is not None or cluster.ask("Status").header.revision > goal,
            "more writes",
            5 * PATIENCE,
        )
        victim.spawn()
        victim.wait_until_ready(PATIENCE)
    print(trial.finish())


def test_docc_has_no_warnings_and_writes_every_article():
    for _ in range(2):
        run("nice", "-n2", EXAMPLES / "document", f"{work_directory()}/site")
    site = serve_directory(f"{work_directory()}/site")
    for module, article in ("EtcdClient", "firststeps"), ("EtcdClient", "services"), ("Raft", "replicating"):
        for page in "", f"{article}/":
            urllib.request.urlopen(f"{site}/{module}/documentation/{module.lower()}/{page}", timeout=PATIENCE).close()


@pytest.mark.benchmark
@pytest.mark.night
def test_the_speed_of_the_client_can_be_compared_with_that_of_the_go_client():
    go("build", "-o", f"{work_directory()}/go-speed", ".", folder=TOP / "Tests/Processes/Client/go-speed")
    programs = {"Swift": [built(TRIALS), "speed"], "Go": [f"{work_directory()}/go-speed"]}
    cluster = Cluster(["ours"], flags=STEADY).start()
    for call, tasks, calls_per_task in ("put", 1, 3000), ("put", 1000, 60), ("get", 1, 10_000), ("get", 1000, 60):
        for name, program in programs.items():
            # The first two fields are the user and system CPU time.
            before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
            begin = time.monotonic()
            run(*program, *endpoints(cluster), call, str(tasks), str(calls_per_task))
            seconds = time.monotonic() - begin
            cpu = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
            print(
                f"{call}, {tasks:4} tasks, {name:5}: {tasks * calls_per_task / seconds:6.0f} per second, "
                f"{cpu / tasks / calls_per_task * 1e6:4.0f} us of CPU time each"
            )
