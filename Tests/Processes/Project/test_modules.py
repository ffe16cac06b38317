"""test_modules.py: runs the Swift tests, with one process for each module.

The quick build leaves out the slow tests, or gives them fewer seeds. A module that has such tests runs again in the optimized build.
"""
import pytest

from harness.swift_tests import MODULES, files_that_mention, run_swift_tests

pytestmark = [pytest.mark.essential, pytest.mark.benchmark, pytest.mark.slow]


def marks(module):
    return [pytest.mark.both_builds] if files_that_mention("needsOptimizer|isOptimized", module) else []


@pytest.mark.parametrize("module", [pytest.param(module, marks=marks(module)) for module in MODULES])
def test_the_swift_tests_pass(module):
    # The B+tree manages its own memory. With this variable, `free` overwrites a block, so that a later read of it is noticed.
    variables = {"MALLOC_PERTURB_": "165"} if module == "BoltFileTests" else {}
    run_swift_tests(rf"^{module}\.", **variables)
