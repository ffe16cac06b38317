"""test_differential.py: looks for a sequence of calls with which a client can tell our server from etcd.

comparison.py sends the same random calls to both servers, and compares replies, events and files. A difference names
its seed. To repeat that run:

    ETCD_TEST_FIRST_SEED=7 ETCD_TEST_SEEDS=1 pytest Tests/Processes/API/test_differential.py -k thousands

READ NEXT  test_differential_mutants.py, which shows that the comparison finds mistakes
"""

import contextlib
import itertools

import pytest

from harness.api import pb
from harness.checkers.comparison import Coverage, Run, Side, WatchCall
from harness.servers import IS_LONG, Server, wanted_seeds
from harness.workloads.auth_workload import AuthWorkload
from harness.workloads.kubernetes_workload import Kubernetes
from harness.workloads.workload import Workload

pytestmark = pytest.mark.etcd


def compare(workload, seeds, steps=3000):
    """Runs the workload against both servers and returns its coverage. Raises Difference at the first mismatch."""
    coverage = Coverage()
    for seed in seeds:
        with contextlib.closing(Run(["real", "ours"], seed, coverage, make=workload)) as run:
            run.go(steps)
    return coverage


def chosen_seeds():
    """The seeds to run, which ETCD_TEST_SEEDS and ETCD_TEST_FIRST_SEED can override."""
    count, first = wanted_seeds(2 if IS_LONG else 1, 100)
    return range(first, first + count)


@pytest.mark.debug_build
def test_hundreds_of_random_calls_have_the_replies_of_etcd():
    compare(Workload, seeds=[0], steps=400)


@pytest.mark.slow
def test_thousands_of_random_calls_have_the_replies_of_etcd():
    """They cover every method, option, comparison, sort order and error that a client can cause."""
    assert compare(Workload, chosen_seeds()).missing() == []


def test_the_calls_of_users_with_different_permissions_have_the_replies_of_etcd():
    compare(AuthWorkload, chosen_seeds())


def test_the_calls_of_kubernetes_have_the_replies_of_etcd():
    compare(Kubernetes, chosen_seeds())


def summary(raws):
    """Describes each watch response. Repeats are collapsed, since the timing of progress notifications varies."""
    responses = map(pb.WatchResponse.FromString, raws)
    lines = (
        f"{'created' if response.created else 'event' if response.events else 'progress'} at {response.header.revision}"
        for response in responses
    )
    return [line for line, _ in itertools.groupby(lines)]


@pytest.mark.parametrize("kind", ["real", "ours"])
def test_only_watchers_that_ask_get_periodic_progress_notifications(kind):
    side = Side(Server(kind, flags=["--experimental-watch-progress-notify-interval=200ms"]).start())
    watch = WatchCall(side.channel)
    # Both watchers watch the key "a", but only watcher 1 asks for progress notifications.
    for watch_id, wants_progress in ((1, True), (2, False)):
        create = pb.WatchCreateRequest(key=b"a", watch_id=watch_id, progress_notify=wants_progress)
        watch.outgoing.put(pb.WatchRequest(create_request=create).SerializeToString())
    watch.wait(lambda: watch.by_watcher[2])

    # Wait for a notification at each revision. In between, write an unwatched key and then the watched one.
    for revision, key in enumerate((b"b", b"a", None), 1):
        watch.wait(lambda: f"progress at {revision}" in summary(watch.by_watcher[1]))
        if key:
            side.ask("Put", pb.PutRequest(key=key))
    watch.wait(lambda: len(watch.by_watcher[2]) > 1)
    assert summary(watch.by_watcher[1]) == [
        "created at 1",
        "progress at 1",
        "progress at 2",
        "event at 3",
        "progress at 3",
    ]
    assert summary(watch.by_watcher[2]) == ["created at 1", "event at 3"]
