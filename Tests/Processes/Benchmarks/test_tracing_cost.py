"""test_tracing_cost.py: measures the overhead of tracing under write load. The limits apply with ETCD_BENCH=1.

    off        without --trace-dir: each trace point costs one branch
    on         with --trace-dir: the main thread writes compact records to a ring, and another thread formats them
    without    the program that ETCD_UNTRACED names, if any. To build it, let both versions of `Tracer.emit` begin with
               `return .none`, and let `isOn` return false

The load is 16 processes of h2load, each with one connection, 16 streams and its own key.
"""

import os
import statistics

import pytest

from harness.servers import scope
from harness.workloads.bench import MARKS, Side, check_limit, directory_on_disk, full_or_smoke, instructions, put

pytestmark = [pytest.mark.prerelease, *MARKS, pytest.mark.programs]

VARIANTS = ["off", "on"] + (["without"] if os.environ.get("ETCD_UNTRACED") else [])
PUTS = [put(number) for number in range(16)]
#: Indexes into a variant's pair of costs.
MAIN_THREAD = 0
ALL_THREADS = 1


def side_for(variant):
    side = Side("ours", flags=[f"--trace-dir={directory_on_disk()}"] if variant == "on" else [])
    if variant == "without":
        side.server.program = os.environ["ETCD_UNTRACED"]
    return side


def check_overhead(rounds):
    """Checks the median overhead. Each round maps a variant to its cost on the main thread and on all threads."""

    def percent_more(variant, baseline, threads):
        return statistics.median(100 * (costs[variant][threads] / costs[baseline][threads] - 1) for costs in rounds)

    check_limit("on compared with off, main thread, % more", percent_more("on", "off", MAIN_THREAD), most=10)
    check_limit("on compared with off, all threads, % more", percent_more("on", "off", ALL_THREADS), most=60)
    if "without" in VARIANTS:
        check_limit("off compared with no trace points, % more", percent_more("off", "without", ALL_THREADS), most=1)


def test_tracing_costs_the_main_thread_at_most_a_tenth_more_cpu_time():
    """CPU time varies more than tracing costs: a process can be a fifth slower than another for its whole life,
    depending on where its memory is. The variants therefore take turns in many short rounds, in changing order and with
    several processes each.
    """
    rounds = []
    for process in range(full_or_smoke(15, 1)):
        with scope():
            sides = {variant: side_for(variant).start().fill(full_or_smoke(100_000, 2_000)) for variant in VARIANTS}
            for number in range(full_or_smoke(8, 2)):
                first = (process + number) % len(VARIANTS)
                costs = {
                    variant: sides[variant].h2load(PUTS, full_or_smoke(32_000, 1_600))
                    for variant in VARIANTS[first:] + VARIANTS[:first]
                }
                # The first round is a warm-up.
                if number:
                    rounds.append({variant: (cost.main_cpu, cost.cpu) for variant, cost in costs.items()})
    check_overhead(rounds)


def test_tracing_costs_the_main_thread_at_most_a_tenth_more_instructions():
    check_overhead([{variant: instructions(lambda: side_for(variant), PUTS) for variant in VARIANTS}])
