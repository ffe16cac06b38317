"""test_whole_server.py: runs whole servers, with their clients, sockets, threads and files, on a simulated kernel.

    ETCD_TEST_SEEDS=10000 pytest Tests/Processes/WholeServer      a long search; ETCD_TEST_FIRST_SEED is the first seed
    .build/release/whole-server 17                      repeats one seed, and prints its faults and logs

A seed determines the entire run, and each gets its own process. A clean run proves little if its faults missed, so
every failpoint in Tests/robustness.md must be reached: once per ten runs in a long search, and at least once in a short
one.
"""

import collections
import functools
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness.servers import CHECKOUT, IS_DEBUG_BUILD, IS_LONG, program, wanted_seeds

# A search can take hours, so each run has its own timeout instead.
pytestmark = [pytest.mark.slow, pytest.mark.timeout(0)]

#: How many seeds to search, and the first one.
COUNT, FIRST = wanted_seeds(300 if IS_LONG else 100, most=10_000)
#: Workloads named after those in etcd's robustness tests.
TRAFFICS = ["EtcdHighTraffic", "EtcdTrafficDeleteLeases", "KubernetesHighTraffic", "KubernetesLowTraffic"]


def run(*arguments):
    """Returns the lines of the result: how often each event happened, and a digest of all system calls."""
    words = [str(word) for word in arguments]
    done = subprocess.run(
        ["nice", "-n2", program("whole-server"), *words],
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
        timeout=600,
    )
    if done.returncode != 0:
        raise AssertionError(
            f"`whole-server {' '.join(words)}`: {done.stdout[:600].strip() or f'signal {-done.returncode}'}"
        )
    return done.stdout.splitlines()


@pytest.fixture(scope="module")
def first_run():
    """Runs a seed only once for all tests."""
    return functools.lru_cache(20)(run)


@pytest.mark.debug_build
@pytest.mark.both_builds
def test_the_first_seeds_differ_and_violate_no_rule(first_run):
    count = 2 if IS_DEBUG_BUILD else 20
    # The last line of a result is its digest.
    assert len({first_run(seed)[-1] for seed in range(1, count + 1)}) == count


def test_the_member_simulator_violates_no_rule():
    """Simulates only the members, without sockets or threads, so each seed is much cheaper."""
    for seed in range(FIRST, FIRST + 100):
        run(seed, "--only-members")


def test_a_cluster_keeps_up_with_a_steady_load_over_slow_links():
    for seed in range(FIRST, FIRST + (50 if IS_LONG else 1)):
        run(seed, "--liveness")


@pytest.mark.parametrize(
    "seeds",
    [
        pytest.param(range(FIRST, FIRST + 3), id="first"),
        pytest.param(range(FIRST + 3, FIRST + (200 if IS_LONG else 20)), id="rest", marks=pytest.mark.prerelease),
    ],
)
def test_a_lock_keeps_its_promises_to_clients_that_cancel_and_retry(seeds):
    """test_lock_checker.py shows that such runs find the bugs that locks used to have."""
    for seed in seeds:
        run(seed, "--locks")


def test_a_seed_makes_the_same_system_calls_at_the_same_times_again(first_run):
    for seed in range(1, 11 if IS_LONG else 6):
        assert run(seed)[-1] == first_run(seed)[-1], f"seed {seed}"


@pytest.fixture(scope="module")
def search(first_run):
    """How often each event happened in all seeds together, and the first violations."""
    counts = collections.Counter()
    violations = []

    def attempt(seed):
        """Returns a seed's "COUNT EVENT" lines. After ten violations, the remaining seeds are skipped."""
        try:
            return first_run(seed)[:-1] if len(violations) < 10 else []
        except AssertionError as error:
            violations.append(str(error))
            return []

    with ThreadPoolExecutor(2) as pool:
        for lines in pool.map(attempt, range(FIRST, FIRST + COUNT)):
            counts.update({name: int(number) for number, name in (line.split(" ", 1) for line in lines)})
    return counts, violations


@pytest.mark.prerelease
def test_no_seed_violates_a_rule(search):
    _, violations = search
    assert not violations, "\n".join(violations)


@pytest.mark.prerelease
def test_the_seeds_reach_each_point_of_etcds_list(search):
    counts, _ = search
    failpoints = set(re.findall(r"(?m)^\| `([A-Z]\w+)` \|", Path(CHECKOUT, "Tests/robustness.md").read_text()))
    # etcd's failpoints have CamelCase names, unlike the faults that only our simulator has.
    source = "".join(
        (Path(__file__).parent / "whole-server" / name).read_text()
        for name in ("Failpoints.swift", "InjectedFaults.swift")
    )
    assert failpoints and failpoints == set(re.findall(r'\(\s*"([A-Z][a-z]+[A-Z]\w+)",', source))
    # Once per ten runs in a long search, once in a short one, and no requirement below 100 seeds.
    minimum = COUNT // 10 if COUNT >= 10_000 else int(COUNT >= 100)
    assert not {point: counts[point] for point in failpoints if counts[point] < minimum}


@pytest.mark.prerelease
def test_the_seeds_make_the_thresholds_of_the_source_small(search):
    """Every `threshold` call in the source must have been lowered in some run (SmallThresholds.swift)."""
    counts, _ = search
    # Identify a threshold by its file name and its minimum. The source may write that as a shift, such as 1 << 10.
    lowered = {match.groups() for name in counts if (match := re.match(r"threshold \w+/(\S+) (\d+)\.\.\.", name))}
    thresholds = {
        (path.name, str(int(least) << int(shift or 0)))
        for path in Path(CHECKOUT, "Sources").rglob("*.swift")
        for least, shift in re.findall(
            r"(?m)^[^/\n]*\bthreshold\(.*atLeast: ([\d_]+)(?: << (\d+))?\)", path.read_text()
        )
    }
    assert thresholds
    # Few seeds use the rarest thresholds, so a short search may miss these.
    allowed_misses = 0 if COUNT >= 300 else 2 if COUNT >= 100 else len(thresholds)
    assert len(thresholds - lowered) <= allowed_misses, sorted(thresholds - lowered)


@pytest.mark.parametrize("traffic", TRAFFICS)
def test_one_member_survives_a_traffic_of_etcd_with_and_without_power_failures(traffic):
    for seed in range(1, 4 if IS_LONG else 3):
        run(seed, "--scenario", traffic)
        run(seed, "--scenario", traffic, "--power-failures")


def test_a_disk_that_ignores_wal_fsyncs_is_noticed():
    with pytest.raises(AssertionError, match="violation: Simulation-C"):
        for seed in range(1, 11):
            run(seed, "--scenario", TRAFFICS[0], "--lying-disks")
