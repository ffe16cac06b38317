"""test_swift_package.py: other Swift packages can use the products Raft and EtcdClient.

Every example of the documentation is taken from its page or comment, and runs twice against the same cluster.
The examples and Tests/Client/trials are packages of their own. They share one build folder, so each module is compiled once.
With ETCD_TEST_SANITIZE, they are built with that sanitizer. With ETCD_BENCH=1, they are optimized and compared with etcd's Go client.
"""
import functools
import os
import re
import resource
import shutil
import socket
import subprocess
import time
import urllib.request
from pathlib import Path

import grpc
import pytest

from harness.api import pb
from harness.go import go
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import CHECKOUT, JUDGES_TIMES, SANITIZE, at_end, certificates, free_ports, work_directory
from harness.web_server import serve_folder

# The first tests compile both products.
pytestmark = [pytest.mark.compilers, pytest.mark.slow, pytest.mark.timeout(3600)]

TOP = Path(CHECKOUT)
EXAMPLES, TRIALS = TOP / "Tutorials/reference/package", TOP / "Tests/Client/trials"
SCRATCH, MODE = TOP / ".build" / SANITIZE / "package", "release" if JUDGES_TIMES else "debug"
with_both_servers = pytest.mark.parametrize("kind", ["ours", pytest.param("real", marks=pytest.mark.etcd)])


def run(*command, **variables):
    result = subprocess.run(command, capture_output=True, text=True, env={**os.environ, **variables})
    assert result.returncode == 0, (result.stdout + result.stderr)[-3000:]
    return result.stdout.strip()


@functools.cache
def built(package):
    sanitizer = [f"--sanitize={SANITIZE}", "-Xswiftc", "-use-ld=lld"] if SANITIZE else ["-debug-info-format", "none"]
    # Otherwise the package manager would reuse the plan of the package that it has built before.
    run("nice", "-n2", "swift", "build", "-c", MODE, "--package-path", package, "--scratch-path", SCRATCH, "--disable-build-manifest-caching",
        "--disable-index-store", *sanitizer)
    return SCRATCH / MODE / package.name


def modules(package):
    """The modules that a program consists of, except its own."""
    objects = (built(package).parent / f"{package.name}.product/Objects.LinkFileList").read_text()
    return {*re.findall(r"(\w+)\.build/", objects)} - {package.name.replace("-", "_")}


class Program:
    """A process that runs during the test, and is killed at its end."""

    def __init__(self, *command, folder=None):
        self.log = Path(work_directory(), f"{time.monotonic_ns()}.txt")
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log, bufsize=0, cwd=folder)
        at_end(self.process.wait)
        at_end(self.process.kill)

    def prints(self, pattern):
        wait_for(lambda: self.process.poll() is not None or re.search(pattern, self.log.read_text()), pattern, 5 * PATIENCE)
        assert (found := re.search(pattern, self.log.read_text())), self.log.read_text()[-3000:]
        return found

    def finish(self):
        self.process.stdin.close()
        assert self.process.wait(5 * PATIENCE) == 0, self.log.read_text()[-3000:]
        return self.log.read_text().splitlines()[-1]


def endpoints(cluster):
    return [f"{cluster.scheme}://{member.address}" for member in cluster.members]


def test_the_example_on_raft_counts_through_a_crash_and_needs_no_c_library():
    for _ in range(2):
        lines = run(built(EXAMPLES / "counter")).splitlines()
        assert lines[-2:] == ["after adding 1, the counts are [13, 13, 13]", "a linearizable read returns 13"], lines
    pure = {"Raft", *(folder.name for folder in TOP.glob("Sources/Base/*")), "Protobuf", "RaftMessages"}
    assert "Raft" in (used := modules(EXAMPLES / "counter")) and used <= pure, used
    assert not re.search(r"libuv|nghttp2|libssl|libz\.|libgvc", needed := run("ldd", built(EXAMPLES / "counter"))), needed


def test_the_examples_are_short():
    for name in "counter", "leader-service":
        files = [EXAMPLES / name / "Package.swift", *EXAMPLES.glob(f"{name}/Sources/*")]
        assert sum(file.read_text().count("\n") for file in files) <= 150, f"{name} is too long"


def test_the_example_on_the_client_contains_neither_the_server_nor_the_visualizer():
    allowed = {folder.name for layer in ("Base", "Wire", "System", "Net", "Client") for folder in TOP.glob(f"Sources/{layer}/*")}
    assert "EtcdClient" in (used := modules(EXAMPLES / "leader-service")) and used <= allowed, used


@with_both_servers
def test_a_service_survives_the_death_of_the_clusters_leader_and_then_of_its_own(kind):
    program = built(EXAMPLES / "leader-service")
    cluster = Cluster([kind] * 3).start()
    anna = Program(program, "anna", *endpoints(cluster))
    anna.prints("I lead")
    bert = Program(program, "bert", *endpoints(cluster))
    bert.prints("the leader is (anna|bert)")
    for color in "blue", "green":
        cluster.ask("Put", pb.PutRequest(key=b"config/color", value=color.encode()))
        anna.prints(f"config/color = {color}")
        bert.prints(f"config/color = {color}")
        if color == "blue":
            cluster.leader().kill()
    anna.process.kill()
    bert.prints("I lead")
    bert.prints("the leader is bert")


def test_raft_nodes_agree_through_crashes_snapshots_and_reads():
    print(run("nice", "-n2", built(TRIALS), "nodes"))


@with_both_servers
def test_the_client_has_keys_transactions_watches_leases_locks_and_errors(kind):
    program = built(TRIALS)
    cluster = Cluster([kind]).start()
    trial = Program(program, "calls", *endpoints(cluster))
    lease = int(trial.prints(r"revoke (-?\d+)\n")[1])
    cluster.ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=lease), already="etcdserver: requested lease not found")
    trial.finish()


def test_a_canceled_task_resets_its_stream_and_learns_whether_its_write_may_have_happened():
    program, (port, closed) = built(TRIALS), free_ports(2)
    with socket.create_server(("127.0.0.1", port)) as server:
        trial = Program(program, "silence", f"127.0.0.1:{port}", f"127.0.0.1:{closed}")
        server.settimeout(PATIENCE)
        connection = server.accept()[0]
        connection.settimeout(PATIENCE)
        connection.sendall(bytes([0, 0, 0, 4, 0, 0, 0, 0, 0]))
        incoming = connection.makefile("rb")
        incoming.read(24)
        headers, reset, ping = 1, 3, 6
        for wanted in headers, headers, None, reset, reset:
            if wanted is None:
                trial.process.stdin.write(b"\n")
            while wanted is not None:
                head = incoming.read(9)
                body = incoming.read(int.from_bytes(head[:3], "big"))
                if head[3] == ping:
                    connection.sendall(head[:4] + b"\1" + head[5:] + body)
                if head[3] == wanted:
                    break
        trial.finish()


def secure_cluster(folder):
    """One member with authentication, which requires the certificates in this folder."""
    flags = [f"--cert-file={folder}/server.pem", f"--key-file={folder}/server.key", f"--trusted-ca-file={folder}/ca.pem", "--client-cert-auth"]
    credentials = grpc.ssl_channel_credentials(*(Path(folder, name).read_bytes() for name in ("ca.pem", "alice.key", "alice.pem")))
    cluster = Cluster(["ours"], flags=flags, credentials=credentials, peer_scheme="http").start()
    member = cluster.leader()
    for user in "root", "anna":
        member.ask("UserAdd", pb.AuthUserAddRequest(name=user, password="secret"), PATIENCE)
        member.ask("UserGrantRole", pb.AuthUserGrantRoleRequest(user=user, role="root"), PATIENCE)
    member.ask("AuthEnable", timeout=PATIENCE)
    return cluster


def test_a_hundred_tasks_share_a_login_over_tls_with_a_client_certificate():
    program, folder = built(TRIALS), certificates()
    run(program, "secure", *endpoints(secure_cluster(folder)), folder)


def documented(language):
    """The blocks of code in the articles, in package.md, and in the comments of public declarations."""
    pages = [file.read_text() for file in [*sorted(EXAMPLES.glob("*.docc/*.md")), TOP / "Tutorials/reference/package.md"]]
    sources = [*sorted(TOP.glob("Sources/Client/EtcdClient/**/*.swift")), TOP / "Sources/Consensus/Raft/RaftNode.swift"]
    comments = ["".join(re.findall(r"^ */// ?(.*\n)", file.read_text(), re.M)) for file in sources]
    for text in pages + comments:
        for fence, fenced, indented in re.findall(r"^```(\w*)\n((?s:.*?))^```$|(?<=\n\n)((?: {4}.*\n)+)", text, re.M):
            if (fence or ("swift" if text in comments else "sh")) == language:
                yield fenced or indented


def package_of_examples():
    """The package that the first article describes, with a second program for the examples that are not whole programs."""
    manifest, program, *fragments = documented("swift")
    manifest = re.sub(r"\.package\(url: .*?\)", f'.package(name: "etcd", path: "{TOP}")', manifest)
    manifest += """package.targets.append(.executableTarget(
        name: "fragments", dependencies: ["EtcdClient", "Raft"].map { .product(name: $0, package: "etcd") }))"""
    # An example can declare its own `etcd`, which connects only when it is used.
    cases = "".join(f'if CommandLine.arguments[3] == "{number}" {{\n{code}try await etcd.put("done", "")\nprint("done")\n}}\n'
                    for number, code in enumerate(fragments))
    head = 'import EtcdClient\nimport Raft\nlet etcd = try EtcdClient(endpoints: ["http://127.0.0.1:2379"])\n'
    files = {"Package.swift": manifest, "Sources/hello/main.swift": program, "Sources/fragments/main.swift": head + cases,
             "Sources/fragments/Surroundings.swift": (TOP / "Tests/Client/examples/Surroundings.swift").read_text()}
    for name, text in files.items():
        (file := Path(work_directory(), "hello", name)).parent.mkdir(parents=True, exist_ok=True)
        text = text.replace('"http://127.0.0.1:2379"', "CommandLine.arguments[1]")
        file.write_text(text.replace('"https://10.0.0.1:2379"', "CommandLine.arguments[2]"))
    return Path(work_directory(), "hello"), len(fragments)


def test_each_documented_example_runs_twice_against_the_same_cluster():
    package, count = package_of_examples()
    hello, folder = built(package), certificates()
    plain, tls = Cluster(["ours"]).start(), secure_cluster(folder)
    for ending in "pem", "key":
        shutil.copy(f"{folder}/alice.{ending}", f"{folder}/client.{ending}")
    for _ in range(2):
        lines = []
        for program, number in [(hello, 0)] + [(hello.parent / "fragments", number) for number in range(count)]:
            example = Program(program, *endpoints(plain), *endpoints(tls), str(number), folder=folder)
            example.finish()
            lines += example.log.read_text().splitlines()
        wanted = {"config/color is now blue", "written under the lock: true", "the next job is jobs/b", "the machine has [1, 2]"}
        assert wanted <= set(lines) and lines.count("done") == count, lines
    for key, value in (b"color", b"green"), (b"owner", b"me"):
        assert [entry.value for entry in plain.ask("Range", pb.RangeRequest(key=key)).kvs] == [value], f"no example has written {key}"


def test_each_documented_command_is_one_that_these_tests_run():
    install, *others = (line.strip() for block in documented("sh") for line in block.splitlines())
    run("dpkg", "--status", *install.removeprefix("apt-get install ").split())
    assert others == ["swift run --package-path Tutorials/reference/package/counter", "Tutorials/reference/package/document .build/reference",
                      "python3 -m http.server --directory .build/reference"], others


def test_a_thousand_tasks_continue_while_three_leaders_are_killed():
    program = built(TRIALS)
    cluster = Cluster(["ours"] * 3).start()
    trial = Program(program, "crowd", *endpoints(cluster))
    trial.prints("running")
    for _ in range(3):
        victim = cluster.leader()
        victim.kill()
        goal = cluster.ask("Status").header.revision + 1000
        wait_for(lambda: trial.process.poll() is not None or cluster.ask("Status").header.revision > goal, "more writes", 5 * PATIENCE)
        victim.spawn()
        victim.wait_until_ready(PATIENCE)
    print(trial.finish())


def test_docc_has_no_warnings_and_the_public_api_is_the_recorded_one():
    built(TRIALS)
    usual = {"ETCD_IS_BUILT": "1"} if MODE == "debug" and not SANITIZE else {}
    for _ in range(2):
        run("nice", "-n2", EXAMPLES / "document", f"{work_directory()}/site", **usual)
    site = serve_folder(f"{work_directory()}/site")
    for module, article in ("EtcdClient", "firststeps"), ("Raft", "replicating"):
        for page in "", f"{article}/":
            urllib.request.urlopen(f"{site}/{module}/documentation/{module.lower()}/{page}", timeout=PATIENCE).close()


@pytest.mark.benchmark
@pytest.mark.night
def test_the_speed_of_the_client_can_be_compared_with_that_of_the_go_client():
    go("build", "-o", f"{work_directory()}/go-speed", ".", folder=TOP / "Tests/Client/go-speed")
    programs = {"Swift": [built(TRIALS), "speed"], "Go": [f"{work_directory()}/go-speed"]}
    cluster = Cluster(["ours"], flags=STEADY).start()
    for call, tasks, each in ("put", 1, 3000), ("put", 1000, 60), ("get", 1, 10_000), ("get", 1000, 60):
        for name, program in programs.items():
            before, begin = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]), time.monotonic()
            run(*program, *endpoints(cluster), call, str(tasks), str(each))
            seconds, cpu = time.monotonic() - begin, sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
            print(f"{call}, {tasks:4} tasks, {name:5}: {tasks * each / seconds:6.0f} per second, {cpu / tasks / each * 1e6:4.0f} us of CPU time each")
