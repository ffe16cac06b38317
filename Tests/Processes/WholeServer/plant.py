#!/usr/bin/env python3
"""plant.py: plants mistakes in the server's core, one at a time, and reports those that no test catches.

    plant.py                            drop each clause in the safety-critical code: Raft, the WAL, storage, auth and
                                        leases
    plant.py Elections.swift:456        which test fails without the clauses on this line?
    plant.py Auth --tests AuthTests     one module, against some of the tests
    plant.py rest --count 60            a random sample from the rest of the core
    plant.py MVCC --kind delete         delete statements instead of clauses

Coverage shows that code runs, but not that a test would notice if it were wrong. This script never changes your
checkout. It exits with 1 if a mutant survives without an exemption. Tests/mutation.md explains what to do then.
"""

import argparse
import math
import os
import random
import shlex
import sys
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from mutation import exemptions, scratch, trials
from mutation.mutants import clauses, core_mutants, statements

#: Where data or access is at stake, every clause must be caught or exempt.
SAFETY_CRITICAL = ["Raft", "WriteAheadLog", "MemberStorage", "Auth", "Leases"]
#: What StorageThreadsTests starts, and what the process tests need as well.
HELPER_BINARIES = ["crashwriter"]
PROCESS_BINARIES = ["etcd", "etcdctl", "etcdutl", "whole-server"]


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "targets", nargs="*", default=SAFETY_CRITICAL, metavar="TARGET", help="a module, FILE, FILE:LINE or `rest`"
    )
    parser.add_argument(
        "--kind",
        choices=["drop", "force", "delete"],
        help="only drop clauses, only force branches, or delete statements",
    )
    parser.add_argument("--count", type=int, help="try only this many mutants, chosen at random")
    parser.add_argument("--sample", type=int, default=1, help="the seed for --count")
    parser.add_argument("--tests", default="", metavar="REGEX", help="run only the Swift tests whose ID matches")
    parser.add_argument(
        "--seconds", type=float, default=math.inf, help="give up on a mutant after about this much CPU time"
    )
    parser.add_argument(
        "--pytest", type=shlex.split, metavar="ARGUMENTS", help="also try survivors against these process tests"
    )
    parser.add_argument("--exempt", action="store_true", help="also try the clauses that are exempt")
    parser.add_argument("--list", action="store_true", help="only list the mutants")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="how many test processes to run at once")
    return parser.parse_args()


def area(mutant):
    """The mutant's module, except that the lease code counts as one area although it's spread over three modules."""
    return "Leases" if "/Lease" in mutant.path else mutant.module


def matches(mutant, target):
    """Whether a command-line target (an area, FILE, FILE:LINE or `rest`) includes this mutant."""
    if target == "rest":
        return area(mutant) not in SAFETY_CRITICAL
    file, _, line = target.partition(":")
    return target == area(mutant) or (Path(mutant.path).match(file) and line in ("", str(mutant.line)))


def select(mutants, options):
    """Returns the mutants that the targets and --count select, in source order. Exits if a target matches none."""
    for target in options.targets:
        if not any(matches(mutant, target) for mutant in mutants):
            sys.exit(
                f"No mutant matches `{target}`. Name a file, a line with a mutant (see --list) or one of: "
                + ", ".join(sorted({area(mutant) for mutant in mutants}))
            )
    selected = [mutant for mutant in mutants if any(matches(mutant, target) for target in options.targets)]
    if options.count is not None and options.count < len(selected):
        sample = set(random.Random(options.sample).sample(selected, options.count))
        return [mutant for mutant in selected if mutant in sample]
    return selected


def try_mutant(mutant, baselines, reason, options):
    """Returns `caught`, `exempt` or `left`, and an explanation. `reason` is the mutant's exemption, if it has one."""
    if reason and not options.exempt:
        return "exempt", reason
    relevant = trials.tests_for(mutant, baselines)
    tried = trials.within_budget(relevant, options.seconds)
    failure = trials.swift_failure(mutant, tried)
    if not failure and options.pytest:
        failure = trials.process_failure(mutant.switch, options.pytest)

    if failure:
        return "caught", failure + ("\n        Its exemption is no longer needed." if reason else "")
    if reason:
        return "exempt", reason
    if not relevant:
        return "left", "never decides anything in these Swift tests"
    return (
        "left",
        f"passes {len(tried)} of the {len(relevant)} Swift tests that it matters in, such as {relevant[0].test}",
    )


def print_table(counts):
    print("\n| Module | Caught | Exempt | Left |\n|---|--:|--:|--:|")
    for name, row in counts.items():
        print(f"| {name} | {row['caught']} | {row['exempt']} | {row['left']} |")


def main():
    options = parse_options()
    mutants = core_mutants(statements if options.kind == "delete" else clauses)
    selected = select([mutant for mutant in mutants if options.kind in (None, mutant.kind)], options)
    if options.list:
        print(*selected, sep="\n")
        return 0

    reasons = {} if options.kind == "delete" else exemptions.read()
    stale = exemptions.stale(reasons, mutants)
    for module, file, name in stale:
        print(f"exemptions/{module}.txt: {file} no longer has the clause `{name}`")

    # With a switch on every clause of the core, the next run can reuse the build whatever it selects. But a deleted
    # statement may not compile, which costs another build, so we only plant the ones that were asked for.
    binaries = HELPER_BINARIES + (PROCESS_BINARIES if options.pytest else [])
    built = set(scratch.build(selected if options.kind == "delete" else mutants, binaries))
    selected = [mutant for mutant in selected if mutant in built]
    if options.pytest and (failure := trials.process_failure("", options.pytest)):
        sys.exit(f"{failure} without any mutant")

    counts = defaultdict(Counter)
    with ThreadPoolExecutor(options.jobs) as pool:
        baselines = trials.record_baselines(options.tests, pool)
        results = pool.map(
            lambda mutant: try_mutant(mutant, baselines, reasons.get(exemptions.key(mutant)), options), selected
        )
        for mutant, (outcome, explanation) in zip(selected, results):
            print(f"{outcome:8}{mutant}\n        {explanation}", flush=True)
            counts[area(mutant)][outcome] += 1
    print_table(counts)
    return 1 if stale or any(row["left"] for row in counts.values()) else 0


if __name__ == "__main__":
    sys.exit(main())
