"""test_how_fast.py: the benchmark script works, and the pages claim no more than its results show."""

from pathlib import Path

import pytest
from how_fast import Plan, measure, recorded
from how_fast_tables import OURS, PAGES, TABLES, THEIRS, Row, generated_text, median_and_range, winner, with_tables

from harness.generated import check_generated
from harness.servers import CHECKOUT
from harness.workloads.bench import MARKS

pytestmark = MARKS


@pytest.mark.generated
@pytest.mark.parametrize("page", PAGES)
def test_the_tables_show_the_recorded_results(page):
    text = Path(CHECKOUT, page).read_text("utf-8")
    assert "<!-- results: " in text
    check_generated(page, with_tables(text, recorded()))


@pytest.mark.debug_build
def test_every_result_has_at_least_three_runs_of_each_server():
    results = recorded()
    runs = results.pop("conditions")["runs"]
    assert runs >= 3
    for name, sizes in results.items():
        for samples in sizes.values():
            assert {server: len(values) for server, values in samples.items()} == {THEIRS: runs, OURS: runs}, name


@pytest.mark.debug_build
@pytest.mark.parametrize(
    ("ours", "theirs", "lower", "higher"),
    [
        ([1, 2, 3], [4, 5, 6], OURS, THEIRS),
        ([4, 5, 6], [1, 2, 3], THEIRS, OURS),
        ([1, 2, 90], [40, 50, 60], None, None),
        ([1, 2, 4], [4, 5, 6], None, None),
        ([104, 104, 104.9], [105.2, 106, 107], None, None),
    ],
    ids=["ours-lower", "theirs-lower", "one-outlier", "touching", "equal-when-rounded"],
)
def test_no_winner_is_named_where_the_ranges_overlap(ours, theirs, lower, higher):
    samples = {THEIRS: theirs, OURS: ours}
    assert winner(Row("latency", "Latency"), samples) == lower
    assert winner(Row("throughput", "Throughput", is_higher_better=True), samples) == higher


@pytest.mark.debug_build
def test_the_tuning_guide_quotes_the_recorded_memory_usage():
    results = recorded()
    samples = results["store-memory"]["1000000"]
    ours, theirs = (median_and_range(samples[server]) for server in (OURS, THEIRS))
    guide = " ".join(Path(CHECKOUT, "Tutorials/how-to/tuning.md").read_text().split())
    assert f"{ours} MB for this server and {theirs} MB for Go etcd {results['conditions']['version']}" in guide


@pytest.mark.releases
@pytest.mark.compilers
@pytest.mark.prerelease
def test_a_small_run_measures_every_row():
    plan = Plan(runs=1, nodes=(20,), steady_seconds=2, clients=(2,), keys=(2_000,), round_trips=(30,), milliseconds=300)
    results = measure(plan)
    for name, (_, rows) in TABLES.items():
        table = generated_text(name, results)
        assert all(row.title in table for row in rows), table

    # A read at a follower takes two round trips.
    assert all(latency >= 60 for [latency] in results["read-follower"]["30"].values())
