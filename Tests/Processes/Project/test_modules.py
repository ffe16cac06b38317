"""test_modules.py: runs the Swift tests, with one process for each module.

The debug build skips the slowest tests or gives them fewer seeds. `Tests/run.sh all modules` runs them in full with the
release build.
"""

import re

import pytest

from harness.swift_tests import MODULES, run_swift_tests

pytestmark = [pytest.mark.benchmark, pytest.mark.slow]

#: ArchitectureTests lints the checkout, so it runs with the other linters. A user's stray file shouldn't fail the
#: README's command.
MARKS = {"ArchitectureTests": pytest.mark.debug_build}


@pytest.mark.parametrize(
    "module", [pytest.param(name, marks=MARKS.get(name, pytest.mark.essential)) for name in MODULES]
)
def test_the_swift_tests_pass(module, record_property):
    # The B+tree manages its own memory. With this variable, `free` overwrites a block, so that a later read of it is
    # noticed.
    variables = {"MALLOC_PERTURB_": "165"} if module == "BoltFileTests" else {}
    printed = run_swift_tests(module, **variables)

    # conftest.py adds these up for the summary. Swift's own total includes the tests that it skipped.
    total = int(re.search(r"Test run with (\d+) test", printed)[1])
    skipped = len(re.findall(r'(?m) Test .*[")] skipped(?:\.$|: ")', printed))
    record_property("swift_passed", total - skipped)
    record_property("swift_skipped", skipped)


#: The modules with portable code paths or deep recursion. The others are only repeated before a release.
PLATFORM_SENSITIVE = {"EventLoopTests", "FilesTests", "ProtobufTests", "TraceFilesTests"}


@pytest.mark.parametrize(
    "module",
    [
        pytest.param(name, marks=pytest.mark.debug_build if name in PLATFORM_SENSITIVE else pytest.mark.prerelease)
        for name in MODULES
    ],
)
def test_the_swift_tests_pass_with_a_macs_limits(module, like_macos):
    run_swift_tests(module)
