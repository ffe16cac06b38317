"""test_end_to_end.py: runs etcd's own end-to-end tests against our binaries.

    # Only these tests, with their output:
    ETCD_END_TO_END="TestCtlV3Put TestGateway" pytest Tests/Processes/API/test_end_to_end.py -s
    # With other binaries, such as etcd's:
    ETCD_PROGRAMS=DIR pytest Tests/Processes/API/test_end_to_end.py

Debian has the sources of etcd 3.5.16 with almost 300 tests, which start `etcd`, `etcdctl` and `etcdutl` and compare
their output. They are compiled once, and kept in $ETCD_DEBIAN. All of them use the same ports, and some leave processes
and files, so each one runs in its own namespaces and directory, several at the same time:

    work/TEST/e2e/        where the test starts
    work/TEST/fixtures    certificates, which it finds at ../fixtures
    work/TEST/tmp/        its temporary files

end_to_end.txt lists the expected failures and their reasons. It's also an error if a listed test passes.

The tests' timeouts assume an idle machine, such as one second to start a process. `CORRECTIONS` extends them.
"""

import fnmatch
import glob
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.clients.go import RELEASE, go
from harness.servers import IS_LONG, KILLED_WITH_SCRIPT, PROGRAMS, program, work_directory

pytestmark = [
    pytest.mark.prerelease,
    pytest.mark.namespaces,
    pytest.mark.compilers,
    pytest.mark.releases,
    pytest.mark.slow,
    pytest.mark.timeout(3600),
]

SOURCES = os.path.join(RELEASE, "usr/share/gocode/src/go.etcd.io/etcd")
LIST = os.path.join(os.path.dirname(os.path.abspath(__file__)), "end_to_end.txt")
#: What the server reports with --cluster-version=3.5, which these tests of etcd 3.5 need.
SERVER_VERSION = "3.5.37"
#: Most tests wait for elections and timers, so more of them can run than there are processors.
CONCURRENCY = 3 * (os.cpu_count() or 1)
TIMEOUT = 180 * int(os.environ.get("ETCD_TEST_SLOWER", "1"))
#: The timeout for a test that's known to fail. Some of them would wait forever.
TIMEOUT_IF_FAILING = 30
#: Patterns in the sources of the tests, and their replacements.
CORRECTIONS = [
    # Debian skips the tests that use curl. They work with ours.
    (r".*Debian-disabled.*\n", ""),
    # This only reports how reading the terminal of a program ended, and that races with closing the terminal.
    (r"return proc\.ProcessError\(\)", "return nil"),
    # etcdctl prints the newest version that it supports.
    (r"cx\.envMap, version\.Version\)", 'cx.envMap, "etcdctl version: 3.")'),
    # The output of `set` follows a warning that etcd 3.6 has removed the command.
    (
        r'(err := etcdctl\.Set\("a", "1"\)\s+)assert\.NoError\(t, err\)',
        r'\1assert.ErrorContains(t, err, `VALUE\\n1", expected "1"`)',
    ),
    # The timeout for a whole etcdctl test, usually 15 s.
    (r"timeout = (2\*cx\.dialTimeout \+ |30 \* )time\.Second", "timeout = 150 * time.Second"),
    (r"withTestTimeout\(20\*time\.Second\)", "withTestTimeout(150*time.Second)"),
    # The timeouts for individual steps.
    (r"time\.After\((\d+ \* )?time\.Second\)(?=:\s+\S*(Fatal|Error))", "time.After(time.Minute)"),
    (r"(CloseWithTimeout\(\w+, |DialTimeout: +|watchTimeout := )[^,\n]*?time\.Second", r"\1time.Minute"),
    # A test first spends 10 ms looking for goroutines left over from earlier tests. If it isn't scheduled in that time,
    # it reports a leak and skips itself.
    (r"for (?=time\.Since\(begin\) < d )", 'for stacks == "" || '),
    # How long it waits for its own goroutines to exit.
    (r"CheckAfterTest\(1 \* ", "CheckAfterTest(20 * "),
]


# ---- Compiling the tests -----------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def compiled():
    """The path of the test binary. Compiling it takes minutes of CPU time, so it's cached."""
    # Some tests compare the version of the server with their own one.
    build = ["test", "-c", "-vet=off", "-ldflags", f"-s -w -X go.etcd.io/etcd/api/version.Version={SERVER_VERSION}"]

    # Patch the sources in memory. The cached binary is named after a digest of the patches and build flags.
    patched = {}
    for name in [*sorted(glob.glob("tests/e2e/*.go", root_dir=SOURCES)), "client/pkg/testutil/leak.go"]:
        with open(f"{SOURCES}/{name}") as file:
            text = file.read()
        corrected = text
        for pattern, replacement in CORRECTIONS:
            corrected = re.sub(pattern, replacement, corrected)
        if corrected != text:
            patched[name] = corrected
    # The directory is replaced when its packages change, which also discards the cached binary.
    digest = hashlib.sha256(json.dumps([build, patched]).encode()).hexdigest()[:12]
    binary = f"{RELEASE}/endtoend-{digest}"
    if os.path.exists(binary):
        return binary

    # Go's -overlay flag substitutes the patched files without touching Debian's sources.
    replaced = {}
    for name, text in patched.items():
        replaced[f"{SOURCES}/{name}"] = path = os.path.join(work_directory(), os.path.basename(name))
        with open(path, "w") as file:
            file.write(text)
    overlay = os.path.join(work_directory(), "overlay.json")
    with open(overlay, "w") as file:
        json.dump({"Replace": replaced}, file)
    go(*build, "-overlay", overlay, "-o", f"{binary}.incomplete", ".", folder=f"{SOURCES}/tests/e2e")
    os.rename(f"{binary}.incomplete", binary)
    return binary


@pytest.fixture(scope="module")
def names(compiled):
    """The names of all tests in the binary."""
    listed = subprocess.check_output([compiled, "-test.list=."], cwd=f"{SOURCES}/tests/e2e", text=True)
    return [name for name in listed.split() if name.startswith("Test")]


# ---- The list of exceptions ---------------------------------------------------------------------------------


class Exceptions:
    """The content of end_to_end.txt."""

    def __init__(self):
        #: The reason for each listed test, by category: expected to fail, only in long runs, or never run.
        self.reasons = {"fails": {}, "long": {}, "never": {}}
        with open(LIST) as file:
            for line in file:
                if line.strip() and not line.startswith("#"):
                    kind, name, reason = line.split(None, 2)
                    self.reasons[kind][name] = reason.strip()

    def leaves_out(self, name):
        """Whether this run skips the test."""
        patterns = [*self.reasons["never"], *([] if IS_LONG else self.reasons["long"])]
        return any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)

    def unexpected(self, result):
        """The failed tests and subtests that aren't on the list."""
        return [part for part in result.failed if not self.expected(part)]

    def expected(self, part):
        """The list entry that covers a test or a subtest (TestA/part), or None. An entry includes its subtests."""
        while part not in self.reasons["fails"] and "/" in part:
            part = part.rpartition("/")[0]
        return part if part in self.reasons["fails"] else None


# ---- Running a test -----------------------------------------------------------------------------------------


class Result:
    """One test's output, and the names of its innermost failed subtests. A skipped test counts as failed too."""

    def __init__(self, name, output, status):
        self.name = name
        self.output = output
        failed = re.findall(r"^ *--- FAIL: (\S+)", output, re.MULTILINE)
        self.failed = [part for part in failed if not any(other.startswith(part + "/") for other in failed)]
        if not failed and (status != 0 or f"--- SKIP: {name} " in output):
            self.failed = [name]
        # A subtest skips itself if a goroutine from the failed subtest before it is still running.
        self.skipped = re.findall(r"^ *--- SKIP: (\S+)", output, re.MULTILINE)


def make_programs():
    """Creates the directory of binaries to test. `etcd-last-release` is the release to upgrade from."""
    directory = os.path.join(work_directory(), "programs")
    os.mkdir(directory)
    # At the default bcrypt cost, the auth tests would spend most of their time hashing passwords.
    variables = "ETCD_CLUSTER_VERSION=3.5" + ("" if IS_LONG else " ETCD_BCRYPT_COST=4")
    with open(f"{directory}/etcd", "w") as script:
        script.write(f'#!/bin/sh\n{variables} exec {shlex.quote(os.path.abspath(program("etcd")))} "$@"\n')
    os.chmod(f"{directory}/etcd", 0o755)
    for name in ("etcdctl", "etcdutl"):
        os.symlink(os.path.abspath(program(name)), f"{directory}/{name}")
    os.symlink(PROGRAMS["old"], f"{directory}/etcd-last-release")
    return directory


def run(compiled, name, programs, seconds):
    """Runs one test in its own namespaces and directory, with a timeout of `seconds`."""
    directory = os.path.join(work_directory(), name)
    for part in ("e2e", "tmp"):
        os.makedirs(f"{directory}/{part}")
    os.symlink(f"{SOURCES}/tests/fixtures", f"{directory}/fixtures")
    environment = {key: os.environ[key] for key in ("PATH", "HOME") if key in os.environ}
    # When the first process of a PID namespace ends, the kernel kills all others.
    command = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    if os.geteuid() != 0:
        command.append("--map-root-user")
    command += ["sh", "-c", 'ip link set lo up && exec "$0" "$@"']
    command += [compiled, "-test.v", f"-test.run=^{name}$", f"-test.timeout={seconds}s", f"-bin-dir={programs}"]
    result = subprocess.run(
        KILLED_WITH_SCRIPT + command,
        cwd=f"{directory}/e2e",
        env={**environment, "TMPDIR": f"{directory}/tmp"},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    shutil.rmtree(directory, ignore_errors=True)
    return Result(name, result.stdout.decode(errors="replace"), result.returncode)


def test_the_list_names_only_tests_that_exist(names):
    listed = [name for reasons in Exceptions().reasons.values() for name in reasons]
    assert [name for name in listed if not fnmatch.filter(names, name.partition("/")[0])] == []


def test_the_tests_of_etcd_pass_except_those_on_the_list(compiled, names):
    programs = make_programs()
    exceptions = Exceptions()
    requested = os.environ.get("ETCD_END_TO_END", "").split()
    chosen = requested or [name for name in names if not exceptions.leaves_out(name)]
    assert chosen and set(chosen) <= set(names)

    def run_one(name):
        return run(compiled, name, programs, TIMEOUT_IF_FAILING if name in exceptions.reasons["fails"] else TIMEOUT)

    with ThreadPoolExecutor(CONCURRENCY) as workers:
        # The tests of etcdctl are short, so they keep all workers busy until the end.
        results = list(workers.map(run_one, sorted(chosen, key=lambda name: name.startswith("TestCtl"))))
    for result in results:
        if requested or exceptions.unexpected(result):
            print(f"---- {result.name}\n{result.output[-8000:]}")
    failed = [part for result in results for part in exceptions.unexpected(result)]
    assert not failed, f"these fail: {' '.join(failed)}"

    # Keep the list current: every listed test that ran must still fail or skip itself.
    still_failing = {exceptions.expected(part) for result in results for part in result.failed + result.skipped}
    passed = [
        name for name in exceptions.reasons["fails"] if name.partition("/")[0] in chosen and name not in still_failing
    ]
    assert not passed, f"these pass, so they do not belong in end_to_end.txt: {' '.join(passed)}"
