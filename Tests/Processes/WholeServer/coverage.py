#!/usr/bin/env python3
"""coverage.py: lists the server code that no simulated run reaches.

    python3 Tests/Processes/WholeServer/coverage.py         300 seeds per simulator; about 10 minutes the first time
    python3 Tests/Processes/WholeServer/coverage.py 5000    more seeds

A simulator can't find bugs in code that it never runs. This script builds `whole-server` with coverage counters, runs
only the two simulators, and prints a table. It counts regions (the code between two branches) rather than lines,
because a line such as `guard isLeader else { return }` can run a million times without ever returning.

The regions that no seed has reached are listed in .build/coverage/unreached.txt. Tests/robustness.md explains the
largest groups of them.
"""

import collections
import json
import os
import shutil
import subprocess
import sys

import seeds

FOLDER = os.path.join(seeds.CHECKOUT, ".build/coverage")
LAYERS = ["Consensus", "Member", "StateMachine", "Storage", "Server", "Net", "Compatibility/GRPCProxy"]
#: How many seeds run before we merge and delete their counters.
BATCH_SIZE = 50


def llvm(name, *arguments):
    """Runs an LLVM tool from Swift's toolchain, since other versions can't read its counters."""
    program = os.path.join(os.path.dirname(os.path.realpath(shutil.which("swiftc"))), name)
    return subprocess.run([program, *arguments], check=True, stdout=subprocess.PIPE).stdout


def measure(count):
    """Returns the regions of each file, as {path: [(line, column, was reached)]}."""
    program = seeds.build(FOLDER, "--enable-code-coverage")
    counters = os.path.join(FOLDER, "counters")
    profile = os.path.join(FOLDER, "all.profdata")
    # Each run writes 2 MB of counters. If runs shared a file, the counters of inlined functions would overflow.
    for first in range(1, count + 1, BATCH_SIZE):
        shutil.rmtree(counters, ignore_errors=True)
        batch = range(first, min(first + BATCH_SIZE, count + 1))
        for failure in seeds.failures(program, batch, LLVM_PROFILE_FILE=os.path.join(counters, "%p.profraw")):
            print(failure)
        llvm("llvm-profdata", "merge", "-o", profile, counters, *([profile] if first > 1 else []))

    # llvm-cov describes a file as segments, one for each point where a region starts or ends. Keep the starts.
    exported = json.loads(
        llvm("llvm-cov", "export", "-skip-functions", "-skip-expansions", f"-instr-profile={profile}", program)
    )
    return {
        os.path.relpath(file["filename"], seeds.CHECKOUT): [
            (line, column, runs > 0)
            for line, column, runs, is_counted, is_start, is_gap in file["segments"]
            if is_counted and is_start and not is_gap
        ]
        for file in exported["data"][0]["files"]
    }


def report(regions):
    """Prints each layer's coverage, and writes the lines with unreached regions to unreached.txt."""
    reached = collections.Counter()
    total = collections.Counter()
    with open(os.path.join(FOLDER, "unreached.txt"), "w", encoding="utf-8") as listing:
        for layer in LAYERS:
            for path in sorted(path for path in regions if path.startswith(f"Sources/{layer}/")):
                missed = sorted({line for line, _, was_reached in regions[path] if not was_reached})
                with open(os.path.join(seeds.CHECKOUT, path), encoding="utf-8") as file:
                    lines = file.read().split("\n")
                listing.writelines(f"{path}:{line}: {lines[line - 1].strip()}\n" for line in missed)
                total[layer] += len(regions[path])
                reached[layer] += sum(was_reached for _, _, was_reached in regions[path])
    print(f"{'':24}{'regions':>8}{'unreached':>11}{'reached':>9}")
    for layer in filter(total.get, LAYERS):
        print(
            f"{layer:24}{total[layer]:8}{total[layer] - reached[layer]:11}{100 * reached[layer] / total[layer]:7.1f} %"
        )
    print(f"The unreached code is listed in {os.path.relpath(listing.name)}.")


if __name__ == "__main__":
    if len(sys.argv) > 2 or not all(word.isdigit() and int(word) for word in sys.argv[1:]):
        sys.exit(__doc__)
    report(measure(int(sys.argv[1]) if sys.argv[1:] else 300))
