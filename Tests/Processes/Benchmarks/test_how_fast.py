"""test_how_fast.py: the benchmark script works, and the "Performance benchmarks" page matches its results."""

import re
import shutil
from pathlib import Path

import pytest
from how_fast import PAGE, Sizes, measure, publish, recorded
from how_fast_page import OURS, THEIRS, format_number
from real_networks import Scenario

from harness.generated import check_generated, check_generated_directory
from harness.servers import CHECKOUT
from harness.workloads.bench import MARKS

pytestmark = MARKS


def published(checkout):
    """The contents of the README, the page and its plots, by file name."""
    page = Path(checkout, "Tutorials/reference/how-fast.md")
    files = [Path(checkout, "README.md"), page, *page.with_suffix("").iterdir()]
    return {file.name: file.read_text("utf-8") for file in files}


def publish_copy(directory, results):
    """Publishes the results to a scratch directory, and returns the files' contents."""
    shutil.copy(Path(CHECKOUT, "README.md"), directory)
    publish(directory, results)
    return published(directory)


@pytest.mark.generated
def test_the_page_its_plots_and_the_readme_show_the_recorded_results(tmp_path):
    files = publish_copy(tmp_path, recorded())
    check_generated("README.md", files.pop("README.md"))
    check_generated("Tutorials/reference/how-fast.md", files.pop("how-fast.md"))
    check_generated_directory("Tutorials/reference/how-fast", files)


@pytest.mark.debug_build
def test_the_tuning_guide_quotes_the_recorded_memory_usage():
    ours, theirs = (format_number(recorded()["store-memory"][server][1_000_000]) for server in (OURS, THEIRS))
    guide = " ".join(Path(CHECKOUT, "Tutorials/how-to/tuning.md").read_text().split())
    assert f"{ours} MB after startup for this server and {theirs} MB for Go etcd" in guide


@pytest.mark.releases
@pytest.mark.compilers
@pytest.mark.prerelease
def test_a_small_run_writes_the_page_with_all_its_plots(tmp_path):
    points = measure("small", Sizes(nodes=(), clients=(1, 10), keys=(1_000, 3_000), milliseconds=100))
    # Pretend that the machine was quiet, so that no plot is omitted.
    conditions = points.pop("small") | {"busy": 0}
    files = publish_copy(tmp_path, recorded() | points | {"small": conditions})
    assert "| Keys | 1,000 | 3,000 |" in files["how-fast.md"]
    assert {f"{name}.svg" for name in points} < set(files)

    # Every link must lead to a new plot or to a file in the checkout.
    links = re.findall(r"\]\(([^#)]+)", files["how-fast.md"])
    assert links
    directories = [Path(top, "Tutorials/reference") for top in (tmp_path, CHECKOUT)]
    assert not [link for link in links if not any((directory / link).exists() for directory in directories)]


@pytest.mark.releases
@pytest.mark.compilers
@pytest.mark.prerelease
def test_a_small_run_writes_the_table_for_real_networks(tmp_path):
    points = measure(
        "networks",
        PAGE._replace(milliseconds=300, network=Scenario(round_trips=(30,), clients=10, megabytes=1, failovers=1)),
    )
    page = publish_copy(tmp_path, recorded() | points)["how-fast.md"]
    # A read at a follower takes two round trips, so 60 ms is the theoretical limit.
    assert re.search(r"\| Read latency at a follower \(ms\) \| 30 ms \| \S+ \| \S+ \| 60 \|", page)
    assert min(series[30] for series in points["network-read-follower"].values()) >= 60
