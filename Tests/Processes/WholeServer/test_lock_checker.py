"""test_lock_checker.py: `whole-server SEED --locks` finds each bug that our locks used to have.

We put the bugs back in a copy of the source, behind the switches that plant.py uses, and search random runs for each
one. With `-s`, the test prints the first seed that finds it.
"""

import os
import subprocess

import pytest
from mutation import scratch

from harness.servers import CHECKOUT

pytestmark = [pytest.mark.prerelease, pytest.mark.slow, pytest.mark.compilers]

RECIPES = "Sources/Server/EtcdServer/GRPCServices/RecipeCall.swift"
#: The bugs, in the order of their switches, and the violation that each one causes.
BUGS = {
    "a campaign never checks its own key": "was never first",
    "a waiter checks that its key exists, but not its create revision": "was never first",
    "cleanup deletes a key at the front of the queue": "a member deletes it",
    "a call that didn't have to wait doesn't check its own key": "was never first",
}
#: Text in RECIPES, and its replacement.
EDITS = {
    "    private var queued: LeaderKey?\n": "    private var queued: LeaderKey?\n    private var hasWaited = false\n",
    "        perform(clientKey.checkPosition) {": """
        var check = clientKey.checkPosition
        if mutantProbe(0, goneError.hasPrefix("election"), false) { check.compare = [] }
        if mutantProbe(1, true, false) {
            check.compare[0].result = .greater
            check.compare[0].targetUnion = .createRevision(.zero)
        }
        if mutantProbe(3, !hasWaited, false) { check.compare = [] }
        hasWaited = true
        perform(check) {""",
    "withdraw(key, behind: ahead)": """
        if mutantProbe(2, true, false) { return perform(key.leave) { _ in } }
        withdraw(key, behind: ahead)""",
}
SEEDS = 100


def build_with_bugs():
    with open(f"{CHECKOUT}/{RECIPES}") as file:
        source = file.read()
    for old, new in EDITS.items():
        assert source.count(old) == 1, f"{RECIPES} has changed, so EDITS must too"
        source = source.replace(old, new)
    probe = scratch.PROBE.replace("MODULE", "EtcdServer")
    scratch.copy_checkout({RECIPES: source, "Sources/Server/EtcdServer/MutantProbe.swift": probe})
    subprocess.run(
        [f"{CHECKOUT}/Tutorials/scripts/build.sh", "--product", "whole-server"],
        cwd=scratch.COPY,
        env=os.environ | {"CI": "", "ETCD_TEST_PROGRAMS": "1"},
        check=True,
    )


def first_violation(switch):
    """Returns the first seed that fails with one bug switched on, and its output."""
    for seed in range(1, SEEDS + 1):
        done = subprocess.run(
            [scratch.BINARIES / "whole-server", str(seed), "--locks"],
            env=os.environ | {"MUTANT": f"EtcdServer:{switch}"},
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode != 0:
            return seed, done.stdout
    return None, f"no violation in {SEEDS} runs"


def test_random_runs_find_each_old_bug():
    build_with_bugs()
    for switch, (bug, violation) in enumerate(BUGS.items()):
        seed, output = first_violation(switch)
        print(f"{bug}: seed {seed}")
        assert violation in output, bug
