"""test_whole_server.py: runs the program whole-server with many seeds, and adds up what happened in them.

    python3 test_whole_server.py                    the first 300 seeds, however slow the machine is
    ETCD_TEST_SEEDS=10000 ...                  so many seeds; ETCD_TEST_FIRST_SEED is the first
    .build/release/whole-server 17             repeats one seed, and prints its faults and logs

Each seed is a process of its own. A run without a violation proves little if its faults missed, so each point that
Tests/robustness.md lists must have been reached: once in ten runs of a long search, and at least once in a short one.
"""
import collections
import glob
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from harness import results
from harness.results import expect
from harness.servers import CHECKOUT, PROGRAMS, wanted_seeds

PROGRAM = os.path.join(os.path.dirname(PROGRAMS["ours"]), "whole-server")
TRAFFICS = ["EtcdHighTraffic", "EtcdTrafficDeleteLeases", "KubernetesHighTraffic", "KubernetesLowTraffic"]


def run(*arguments):
    """Returns the lines of the result."""
    words = [str(word) for word in arguments]
    done = subprocess.run([PROGRAM, *words], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, timeout=300)
    assert done.returncode == 0, f"`whole-server {' '.join(words)}`: {done.stdout[:600].strip() or f'signal {-done.returncode}'}"
    return done.stdout.splitlines()


def unvaried_thresholds(counts):
    """The calls of `threshold` in the source for which no run has chosen a small value."""
    small = {found.groups() for name in counts if (found := re.match(r"threshold \w+/(\S+) (\d+)\.\.\.", name))}
    for path in glob.glob(os.path.join(CHECKOUT, "Sources/**/*.swift"), recursive=True):
        with open(path, encoding="utf-8") as file:
            for least, shift in re.findall(r"(?m)^[^/\n]*\bthreshold\(.*atLeast: ([\d_]+)(?: << (\d+))?\)", file.read()):
                if (os.path.basename(path), str(int(least) << int(shift or 0))) not in small:
                    yield f"{os.path.basename(path)}, at least {least}"


def seeds():
    count, first = wanted_seeds(300, most=10_000)
    counts, violations = collections.Counter(), []

    def attempt(seed):
        if len(violations) >= 10:
            return []
        try:
            return run(seed)[:-1] + ["1 seeds"]
        except AssertionError as error:
            print(error, flush=True)  # A long search takes half an hour.
            violations.append(str(error))
            return []

    with ThreadPoolExecutor(2) as pool:
        for lines in pool.map(attempt, range(first, first + count)):
            counts.update({name: int(number) for number, name in (line.split(" ", 1) for line in lines)})
    with open(os.path.join(CHECKOUT, "Tests/robustness.md"), encoding="utf-8") as file:
        points = re.findall(r"(?m)^\| `(\w+)` \|", file.read().partition("\n## Points")[2].partition("\n## ")[0])
    assert len(points) == 39, f"Tests/robustness.md lists {len(points)} points for the simulator"
    assert not violations, "\n".join([*violations, f"each point was reached at least {min(counts[point] for point in points)} times"])
    minimum = counts["seeds"] // 10 if count >= 10_000 else int(count >= 100)
    rare = {point: counts[point] for point in points if counts[point] < minimum}
    assert not rare, f"in {counts['seeds']} seeds, these points were reached less than {minimum} times: {rare}"
    unvaried = list(unvaried_thresholds(counts)) if count >= 300 else []
    assert not unvaried, f"no seed has made these thresholds small: {unvaried}"
    calls = {name: number for name, number in counts.items() if name.startswith("/")}
    return (f"{counts['seeds']} without a violation; {counts['starts']} starts, {sum(calls.values())} successful calls of "
            f"{len(calls)} kinds, {counts['bad visits']} bad visits; each point at least {min(counts[point] for point in points)} times")


def scenarios():
    """etcd's four traffics on one member, with and without the loss of unsynced writes"""
    for traffic in TRAFFICS:
        for seed in (1, 2, 3):
            run(seed, "--scenario", traffic)
            run(seed, "--scenario", traffic, "--power-failures")


def lying_disks():
    """a disk that ignores the syncs of the log is noticed"""
    try:
        for seed in range(1, 11):
            run(seed, "--scenario", TRAFFICS[0], "--lying-disks")
    except AssertionError as error:
        return expect("violation: Simulation-C" in str(error), error)
    assert False, "ten runs have not noticed it"


def repeated():
    """a seed makes the same system calls at the same times again"""
    digests = [run(seed)[-1] for seed in range(1, 11)]
    assert len(set(digests)) == len(digests), "different seeds have the same digest"
    for seed, digest in enumerate(digests, 1):
        assert run(seed)[-1] == digest, f"seed {seed} has made other system calls in its second run"


if __name__ == "__main__":
    results.run_all([seeds, scenarios, lying_disks, repeated])
    results.finish()
