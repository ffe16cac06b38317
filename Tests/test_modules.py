"""test_modules.py: runs the Swift tests of the release build, with one process for each module.

`swift test` runs the same tests in a debug build. Here they have more seeds, and share the cores with the tests of processes.
"""
import pytest

from harness.swift_tests import MODULES, run_swift_tests

pytestmark = [pytest.mark.essential, pytest.mark.slow]


@pytest.mark.parametrize("module", MODULES)
def test_the_swift_tests_pass(module):
    run_swift_tests(rf"^{module}\.")
