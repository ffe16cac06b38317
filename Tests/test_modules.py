"""test_modules.py: runs the Swift tests of the release build, with one process for each module.

`swift test` makes a debug build, and leaves out the slow ones. Here they run, except the slowest (test_modules_in_depth.py).
"""
import pytest

from harness.swift_tests import LONG, MODULES, run_swift_tests

pytestmark = [pytest.mark.essential, pytest.mark.benchmark, pytest.mark.slow]


@pytest.mark.parametrize("module", MODULES)
def test_the_swift_tests_pass(module):
    # The B+tree manages its own memory. With this variable, `free` overwrites a block, so that a later read of it is noticed.
    variables = {"MALLOC_PERTURB_": "165"} if module == "BoltFileTests" else {}
    run_swift_tests(rf"^{module}\.", *(["--skip", rf"^{module}\.{LONG[module]}"] if module in LONG else []), **variables)
