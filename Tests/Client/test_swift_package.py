"""test_swift_package.py: other Swift packages can use the products Raft and EtcdClient.

    python3 test_swift_package.py [TEST...]

Every example of the documentation is taken from its page or comment, and runs twice against the same cluster.
The examples and Tests/Client/trials are packages of their own. They share one build folder, so each module is compiled once.
With ETCD_TEST_SANITIZE, they are built with that sanitizer. With ETCD_BENCH=1, they are optimized and compared with etcd's Go client.
"""
import contextlib
import functools
import os
import pathlib
import re
import resource
import shutil
import socket
import subprocess
import time
import urllib.request

import grpc

from harness import results
from harness.api import pb
from harness.go import go
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import CERTIFICATES_SCRIPT, CHECKOUT, SANITIZE, free_ports, work_directory

TOP, WORK = pathlib.Path(CHECKOUT), pathlib.Path(work_directory())
EXAMPLES, TRIALS = TOP / "Tutorials/reference/package", TOP / "Tests/Client/trials"
SCRATCH, MODE = TOP / ".build" / SANITIZE / "package", "release" if results.JUDGES_TIMES else "debug"


def run(*command, **variables):
    result = subprocess.run(command, capture_output=True, text=True, timeout=20 * PATIENCE, env={**os.environ, **variables})
    assert result.returncode == 0, (result.stdout + result.stderr)[-3000:]
    return result.stdout.strip()


@functools.cache
def built(package):
    sanitizer = [f"--sanitize={SANITIZE}", "-Xswiftc", "-use-ld=lld"] if SANITIZE else ["-debug-info-format", "none"]
    # Otherwise the package manager would reuse the plan of the package that it has built before.
    run("swift", "build", "-c", MODE, "--package-path", package, "--scratch-path", SCRATCH, "--disable-build-manifest-caching", *sanitizer)
    return SCRATCH / MODE / package.name


def modules(package):
    """The modules that a program consists of, except its own."""
    objects = (built(package).parent / f"{package.name}.product/Objects.LinkFileList").read_text()
    return {*re.findall(r"(\w+)\.build/", objects)} - {package.name.replace("-", "_")}


class Program(contextlib.AbstractContextManager):
    def __init__(self, *command, folder=None):
        self.log = WORK / f"{time.monotonic_ns()}.txt"
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log, bufsize=0, cwd=folder)

    def prints(self, pattern):
        wait_for(lambda: self.process.poll() is not None or re.search(pattern, self.log.read_text()), pattern, 5 * PATIENCE)
        assert (found := re.search(pattern, self.log.read_text())), self.log.read_text()[-3000:]
        return found

    def finish(self):
        self.process.stdin.close()
        assert self.process.wait(5 * PATIENCE) == 0, self.log.read_text()[-3000:]
        return self.log.read_text().splitlines()[-1]

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


def cluster_of(kinds, **options):
    return contextlib.closing(Cluster(kinds, **options).start())


def endpoints(cluster):
    return [f"{cluster.scheme}://{member.address}" for member in cluster.members]


def counter():
    """The example on Raft alone counts through a crash, and needs no C library."""
    for _ in range(2):
        lines = run(built(EXAMPLES / "counter")).splitlines()
        assert lines[-2:] == ["after adding 1, the counts are [13, 13, 13]", "a linearizable read returns 13"], lines
    pure = {"Raft", *(folder.name for folder in TOP.glob("Sources/Base/*")), "Protobuf", "RaftMessages"}
    assert "Raft" in (used := modules(EXAMPLES / "counter")) and used <= pure, used
    assert not re.search(r"libuv|nghttp2|libssl|libz\.|libgvc", needed := run("ldd", built(EXAMPLES / "counter"))), needed


def examples():
    """The examples are short, and the one with the client contains neither the server nor the visualizer."""
    for name in "counter", "leader-service":
        files = [EXAMPLES / name / "Package.swift", *EXAMPLES.glob(f"{name}/Sources/*")]
        assert sum(file.read_text().count("\n") for file in files) <= 150, f"{name} is too long"
    allowed = {folder.name for layer in ("Base", "Wire", "System", "Net", "Client") for folder in TOP.glob(f"Sources/{layer}/*")}
    assert "EtcdClient" in (used := modules(EXAMPLES / "leader-service")) and used <= allowed, used


def leader_service():
    """With this server and with etcd, the example survives the death of the cluster's leader, and then of its own."""
    program = built(EXAMPLES / "leader-service")
    for kind in "ours", "real":
        with cluster_of([kind] * 3) as cluster, Program(program, "anna", *endpoints(cluster)) as anna:
            anna.prints("I lead")
            with Program(program, "bert", *endpoints(cluster)) as bert:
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


def nodes():
    return run(built(TRIALS), "nodes")


def calls():
    for kind in "ours", "real":
        with cluster_of([kind]) as cluster, Program(built(TRIALS), "calls", *endpoints(cluster)) as trial:
            lease = int(trial.prints(r"revoke (-?\d+)\n")[1])
            cluster.ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=lease), already="etcdserver: requested lease not found")
            report = trial.finish()
    return report


def cancellation():
    """A canceled task resets the stream of its call, and its error says whether the write may have happened."""
    program, (port, closed) = built(TRIALS), free_ports(2)
    with socket.create_server(("127.0.0.1", port)) as server, Program(program, "silence", f"127.0.0.1:{port}", f"127.0.0.1:{closed}") as trial:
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


@contextlib.contextmanager
def secure_cluster():
    run("bash", CERTIFICATES_SCRIPT, WORK)
    flags = [f"--cert-file={WORK}/server.pem", f"--key-file={WORK}/server.key", f"--trusted-ca-file={WORK}/ca.pem", "--client-cert-auth"]
    credentials = grpc.ssl_channel_credentials(*((WORK / name).read_bytes() for name in ("ca.pem", "alice.key", "alice.pem")))
    with cluster_of(["ours"], flags=flags, credentials=credentials, peer_scheme="http") as cluster:
        member = cluster.leader()
        for user in "root", "anna":
            member.ask("UserAdd", pb.AuthUserAddRequest(name=user, password="secret"), PATIENCE)
            member.ask("UserGrantRole", pb.AuthUserGrantRoleRequest(user=user, role="root"), PATIENCE)
        member.ask("AuthEnable", timeout=PATIENCE)
        yield cluster


def secure():
    """A hundred tasks share a login, over TLS with a client certificate."""
    with secure_cluster() as cluster:
        run(built(TRIALS), "secure", *endpoints(cluster), WORK)


def documented(language):
    """The blocks of code in the articles, in package.md, and in the comments of public declarations."""
    pages = [file.read_text() for file in [*sorted(EXAMPLES.glob("*.docc/*.md")), TOP / "Tutorials/reference/package.md"]]
    sources = [*sorted(TOP.glob("Sources/Client/EtcdClient/*.swift")), TOP / "Sources/Consensus/Raft/RaftNode.swift"]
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
        (file := WORK / "hello" / name).parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text.replace('"http://127.0.0.1:2379"', "CommandLine.arguments[1]").replace('"https://10.0.0.1:2379"', "CommandLine.arguments[2]"))
    return WORK / "hello", len(fragments)


def swift_examples():
    package, count = package_of_examples()
    hello = built(package)
    with cluster_of(["ours"]) as plain, secure_cluster() as tls:
        for ending in "pem", "key":
            shutil.copy(WORK / f"alice.{ending}", WORK / f"client.{ending}")
        for _ in range(2):
            lines = []
            for program, number in [(hello, 0)] + [(hello.parent / "fragments", number) for number in range(count)]:
                with Program(program, *endpoints(plain), *endpoints(tls), str(number), folder=WORK) as example:
                    example.finish()
                    lines += example.log.read_text().splitlines()
            wanted = {"config/color is now blue", "written under the lock: true", "the next job is jobs/b", "the machine has [1, 2]"}
            assert wanted <= set(lines) and lines.count("done") == count, lines
        for key, value in (b"color", b"green"), (b"owner", b"me"):
            assert [entry.value for entry in plain.ask("Range", pb.RangeRequest(key=key)).kvs] == [value], f"no example has written {key}"
    return f"{count + 1} examples ran twice"


def shell_examples():
    """Each documented command is one that this script runs, with other folders and ports."""
    install, *others = (line.strip() for block in documented("sh") for line in block.splitlines())
    run("dpkg", "--status", *install.removeprefix("apt-get install ").split())
    assert others == ["swift run --package-path Tutorials/reference/package/counter", "Tutorials/reference/package/document .build/reference",
                      "python3 -m http.server --directory .build/reference"], others


def crowd():
    program = built(TRIALS)
    with cluster_of(["ours"] * 3) as cluster, Program(program, "crowd", *endpoints(cluster)) as trial:
        trial.prints("running")
        for _ in range(3):
            victim = cluster.leader()
            victim.kill()
            goal = cluster.ask("Status").header.revision + 1000
            wait_for(lambda: trial.process.poll() is not None or cluster.ask("Status").header.revision > goal, "more writes", 5 * PATIENCE)
            victim.spawn()
            victim.wait_until_ready(PATIENCE)
        return f"3 leaders were killed, and {trial.finish()}"


def documentation():
    """DocC has no warnings, and the public API is the one in the files."""
    built(TRIALS)
    usual = {"ETCD_IS_BUILT": "1"} if MODE == "debug" and not SANITIZE else {}
    for _ in range(2):
        report = run(EXAMPLES / "document", WORK / "site", **usual)
    with Program("python3", "-u", "-m", "http.server", "--directory", WORK / "site", "--bind", "127.0.0.1", "0") as server:
        port = server.prints(r"port (\d+) ")[1]
        for module, article in ("EtcdClient", "firststeps"), ("Raft", "replicating"):
            for page in "", f"{article}/":
                urllib.request.urlopen(f"http://127.0.0.1:{port}/{module}/documentation/{module.lower()}/{page}", timeout=PATIENCE).close()
    return report.replace("\n", ", ")


def speed():
    go("build", "-o", WORK / "go-speed", ".", folder=TOP / "Tests/Client/go-speed")
    programs = {"Swift": [built(TRIALS), "speed"], "Go": [WORK / "go-speed"]}
    with cluster_of(["ours"], flags=STEADY) as cluster:
        for call, tasks, each in ("put", 1, 3000), ("put", 1000, 60), ("get", 1, 10_000), ("get", 1000, 60):
            for name, program in programs.items():
                before, begin = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]), time.monotonic()
                run(*program, *endpoints(cluster), call, str(tasks), str(each))
                seconds, cpu = time.monotonic() - begin, sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
                print(f"{call}, {tasks:4} tasks, {name:5}: {tasks * each / seconds:6.0f} per second, {cpu / tasks / each * 1e6:4.0f} us of CPU time each")


results.run_all([counter, examples, leader_service, swift_examples, shell_examples, nodes, calls, cancellation, secure, crowd, documentation]
                + [speed] * results.JUDGES_TIMES)
results.finish()
