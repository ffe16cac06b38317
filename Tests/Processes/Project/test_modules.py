"""test_modules.py: runs the Swift tests, with one process for each module.

The debug build skips the slowest tests or gives them fewer seeds. `Tests/run.sh all modules` runs them in full with the release build.
"""
import os

import pytest

from harness.swift_tests import MODULES, run_swift_tests

pytestmark = [pytest.mark.essential, pytest.mark.benchmark, pytest.mark.slow]


@pytest.mark.parametrize("module", MODULES)
def test_the_swift_tests_pass(module):
    # The pre-release check has more seeds, so it poisons stale views too, unless it's measuring times.
    default = "0" if os.environ.get("ETCD_BENCH") else "1"
    run_swift_tests(rf"^{module}\.", POISON_STALE_VIEWS=os.environ.get("POISON_STALE_VIEWS", default))
