"""swift_tests.py: runs selected Swift tests.

We start the test binary directly, because only one `swift test` can run at a time. On macOS we can't, since the tests
are a bundle that SwiftPM has to load.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

from harness.servers import BUILT, CHECKOUT, program

#: The directory of each test target.
MODULES = {
    Path(directory).name: Path(CHECKOUT, directory)
    for directory in re.findall(r'testSuite\(\s*"(.*?)"', Path(CHECKOUT, "Package.swift").read_text())
}
assert MODULES, "found no test targets in Package.swift"


def files_that_mention(pattern, module):
    return [file.name for file in MODULES[module].glob("*.swift") if re.search(pattern, file.read_text())]


def runner_of(module):
    """The command that runs a module's tests."""
    if sys.platform == "darwin":
        return ["swift", "test", "--skip-build", "--disable-xctest"]

    # Swift Build makes a binary for each module, while the native build system puts all tests in one.
    binary = program(f"{module}-test-runner")
    if not os.path.exists(binary):
        binary = program("etcdPackageTests.xctest")
    return [binary, "--testing-library", "swift-testing"]


def run_swift_tests(module, selection="", **variables):
    """Runs a module's tests, and returns their output. `selection` is a pattern for the rest of their IDs."""
    pattern = rf"^{module}\.{selection}"
    done = subprocess.run(
        [*runner_of(module), "--filter", pattern],
        cwd=CHECKOUT,
        env=os.environ | variables | {"NO_COLOR": "1"},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
    )
    # Leave out the progress lines, so that failures stand out.
    print(
        *(line for line in done.stdout.splitlines() if not re.search(r" (started|passed after \S+ seconds)\.$", line)),
        sep="\n",
    )
    settings = " ".join(f"{name}={value}" for name, value in {"ETCD_TEST_PROGRAMS": 1, **variables}.items())
    assert done.returncode == 0, f"`{settings} swift test -c {Path(BUILT).name} --filter '{pattern}'` repeats this"
    assert re.search(r"Test run with [1-9]\d* test", done.stdout), "no test ran"
    return done.stdout


def run_swift_files(module, files, **variables):
    """Runs the tests that are declared in these files, and returns their output."""
    return run_swift_tests(module, rf".*/({'|'.join(map(re.escape, files))}):", **variables)
