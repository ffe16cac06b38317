"""test_modules_in_depth.py: the Swift tests that test_modules.py omits, which need other programs or many seeds."""

import os

import pytest

from harness.swift_tests import MODULES, files_that_mention, run_swift_files, run_swift_tests

pytestmark = [pytest.mark.prerelease, pytest.mark.slow]


def files_that_need_programs(module):
    return files_that_mention("needsOtherPrograms", module)


@pytest.mark.releases
@pytest.mark.parametrize("module", list(filter(files_that_need_programs, MODULES)))
def test_the_swift_tests_with_other_programs_pass(module):
    assert " skipped" not in run_swift_files(module, files_that_need_programs(module), ETCD_OTHER_PROGRAMS="1")


def test_simulated_clusters_keep_their_guarantees_with_a_thousand_seeds():
    seeds = os.environ.get("ETCD_TEST_SEEDS", "1000")
    run_swift_tests("SimulationTests", r"(RandomFaultTests/(rules|versions)\(|CorruptLogTests)", ETCD_TEST_SEEDS=seeds)
