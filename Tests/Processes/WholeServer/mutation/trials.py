"""trials.py: finds a test that fails with a mutant, while running as few tests as possible.

A mutant can only fail a test in which it changes something. So we first run each test once without any mutant, while
the probes record which mutants would have mattered. That's the test's baseline, and it's saved until the code or the
test's module changes.

For each mutant, we then run only the tests that it matters in, quickest first, and stop at the first failure.
"""

import hashlib
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
from dataclasses import asdict, dataclass
from pathlib import Path

from .mutants import CHECKOUT
from .scratch import BINARIES, COPY, TEST_MODULES

BASELINES = COPY / ".build/baselines"
#: What a test depends on, apart from its own module.
SHARED_INPUTS = ["Sources", "Tests/Modules/TestSupport", "Tests/Modules/Storage/Golden"]

#: A mutant can loop or allocate forever. We limit CPU time rather than elapsed time, so that a busy machine can't make
#: a test fail.
MEMORY_LIMIT = 4 << 30
CPU_LIMIT_FACTOR = 5
MINIMUM_CPU_SECONDS = 5
#: For a test that blocks without using the CPU.
TIMEOUT_SECONDS = 600
#: When ordering tests, those of the mutant's own module count as this many times faster.
OWN_MODULE_ADVANTAGE = 10


@dataclass
class Baseline:
    """What a test does when no mutant is active."""

    test: str
    cpu_seconds: float
    #: The switches of the mutants that matter in this test.
    switches: list[str]


def runner_of(module):
    """The command that runs a module's tests."""
    # Swift Build makes a binary for each module, while the native build system puts all tests in one.
    binary = BINARIES / f"{module}-test-runner"
    if not binary.exists():
        binary = BINARIES / "etcdPackageTests.xctest"
    return binary, "--testing-library", "swift-testing"


def tests_of(module):
    listed = subprocess.check_output([*runner_of(module), "--list-tests"], text=True).splitlines()
    return [test for test in listed if module_of(test) == module]


def record_baselines(pattern, pool):
    """Returns the baseline of every test whose ID matches the pattern."""
    tests = [test for module in TEST_MODULES for test in tests_of(module) if re.search(pattern, test)]
    print(f"Recording which mutants matter in each of {len(tests)} tests ...", flush=True)

    # A baseline's file name is a hash of the test's ID and its inputs, so any change to them misses the cache.
    shared = "".join(digest(COPY / directory) for directory in SHARED_INPUTS)
    versions = {
        module: shared + digest(COPY / directory.relative_to(CHECKOUT)) for module, directory in TEST_MODULES.items()
    }
    BASELINES.mkdir(exist_ok=True)

    def saved_or_new(test):
        file = BASELINES / hashlib.sha256((test + versions[module_of(test)]).encode()).hexdigest()
        if not file.exists():
            file.write_text(json.dumps(asdict(record_baseline(test))))
        return Baseline(**json.loads(file.read_text()))

    return list(pool.map(saved_or_new, tests))


def record_baseline(test):
    with tempfile.TemporaryDirectory() as directory:
        failure, cpu_seconds = run_swift_tests([test], TIMEOUT_SECONDS, MUTANT_RECORD=directory)
        # The probes wrote a file per module, in which byte N is set if mutant N mattered.
        switches = [
            f"{file.name}:{number}"
            for file in Path(directory).iterdir()
            for number, byte in enumerate(file.read_bytes())
            if byte
        ]

    # A test that only reads the source code may object to the probes, but no mutant matters in it anyway.
    if failure and switches:
        sys.exit(f"{test} fails without any mutant: {failure}")
    return Baseline(test, cpu_seconds, switches)


def tests_for(mutant, baselines):
    """The tests that the mutant matters in.

    Those of its own module get a head start, since they're the likeliest to fail.
    """
    other_names = {"MemberStorage": "StorageThreadsTests", "Apply": "StateMachineTests"}
    own_tests = other_names.get(mutant.module, f"{mutant.module}Tests")

    def cost(baseline):
        is_own = module_of(baseline.test) == own_tests
        return baseline.cpu_seconds / OWN_MODULE_ADVANTAGE if is_own else baseline.cpu_seconds

    return sorted((baseline for baseline in baselines if mutant.switch in baseline.switches), key=cost)


def within_budget(baselines, seconds):
    """Picks tests in order, skipping those that don't fit in what's left of `seconds` of CPU time."""
    chosen = []
    for baseline in baselines:
        if baseline.cpu_seconds <= seconds:
            chosen.append(baseline)
            seconds -= baseline.cpu_seconds
    return chosen


def swift_failure(mutant, baselines):
    """Describes the first of these tests that fails with the mutant, or returns None."""
    # Starting a process takes longer than most tests, but a process picks its own order for the tests it's given.
    # Growing batches are a compromise.
    batch_size = 4
    while baselines:
        runner = runner_of(module_of(baselines[0].test))
        batch = [baseline for baseline in baselines if runner_of(module_of(baseline.test)) == runner][:batch_size]
        cpu_limit = MINIMUM_CPU_SECONDS + CPU_LIMIT_FACTOR * sum(baseline.cpu_seconds for baseline in batch)
        failure, _ = run_swift_tests([baseline.test for baseline in batch], cpu_limit, MUTANT=mutant.switch)
        if failure:
            return failure
        baselines = [baseline for baseline in baselines if baseline not in batch]
        batch_size *= 2
    return None


def run_swift_tests(tests, cpu_limit, **variables):
    """Runs the tests, which must share a runner, one at a time until one fails.

    Returns a description of that failure or None, and the CPU time used.
    """
    limits = ["prlimit", "--core=0", f"--cpu={int(cpu_limit)}", f"--data={MEMORY_LIMIT}"]
    pattern = "^(?:" + "|".join(re.escape(test) for test in tests) + ")"
    environment = (
        os.environ
        | variables
        | {"ETCD_REFRESH": "", "NO_COLOR": "1", "POISON_STALE_VIEWS": "1", "SWIFT_BACKTRACE": "enable=no"}
    )
    with subprocess.Popen(
        [*limits, *runner_of(module_of(tests[0])), "--no-parallel", "--filter", pattern],
        cwd=COPY,
        env=environment,
        text=True,
        errors="replace",
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
    ) as process:
        timer = threading.Timer(TIMEOUT_SECONDS, os.kill, [process.pid, signal.SIGKILL])
        timer.start()
        title, issue = read_until_issue(process.stderr)
        timer.cancel()
        if issue:
            os.kill(process.pid, signal.SIGKILL)
        # Unlike `process.wait`, this also reports the CPU time.
        _, status, usage = os.wait4(process.pid, 0)

    cpu_seconds = usage.ru_utime + usage.ru_stime
    if issue:
        return f"{title} fails at {issue}", cpu_seconds
    if status != 0:
        was_stopped = os.waitstatus_to_exitcode(status) in (-signal.SIGKILL, -signal.SIGXCPU)
        return f"{title} {'never finishes' if was_stopped else 'crashes'}", cpu_seconds
    return None, cpu_seconds


def read_until_issue(lines):
    """Returns the title of the last test that started, and the location and text of its first failure, if any."""
    title = "the test binary"
    for line in lines:
        # Look for the start of a test, the start of a parameterized case, and a failed expectation or a trap.
        if started := re.search(r'Test ("(?:.*)"|\S+\)) started', line):
            title = started[1]
        elif started := re.search(r'Test case passing .*? → (.{,80}).* to (".*") started', line):
            title = f"{started[2]} with {started[1]}"
        elif issue := re.search(
            r"recorded an issue.*?at (\w+\.swift:.{,200})|(\w+\.swift:\d+: (?:Fatal error|\w+ failed).{,200})", line
        ):
            return title, issue[1] or issue[2]
    return title, None


def process_failure(switch, arguments):
    """Runs pytest against the mutated binaries, and returns the first test that fails or None."""
    environment = os.environ | {"ETCD_PROGRAMS": str(BINARIES), "MUTANT": switch}
    done = subprocess.run(
        [CHECKOUT / ".venv/bin/pytest", "-x", "-rfE", f"--timeout={TIMEOUT_SECONDS}", *arguments],
        cwd=CHECKOUT,
        env=environment,
        capture_output=True,
        text=True,
        check=False,
    )
    failed = re.search(r"(?m)^(?:FAILED|ERROR) (\S+)", done.stdout)
    if done.returncode != 0 and not failed:
        sys.exit(done.stdout + done.stderr)
    return failed and f"{failed[1]} fails"


def module_of(test):
    return test.split(".")[0]


def digest(directory):
    """Hashes the contents of all files under a directory."""
    hasher = hashlib.sha256()
    for file in sorted(directory.rglob("*")):
        if file.is_file():
            hasher.update(file.read_bytes())
    return hasher.hexdigest()
