"""test_differential.py: looks for a sequence of calls with which a client can tell our server from etcd.

    python3 test_differential.py                              thousands of random calls to etcd and to our server
    python3 test_differential.py --sides real ours!prev_kv    compare these two servers (see servers.py)
    python3 test_differential.py --mutants                    check that servers with a planted mistake are detected
    python3 test_differential.py --workload kubernetes        the calls that Kubernetes makes (kubernetes_workload.py)
    python3 test_differential.py --workload secured           the random calls of several users, with auth enabled (auth_workload.py)
    ETCD_TEST_FIRST_SEED=7 ETCD_TEST_SEEDS=1 ...         repeat the run with this seed
    --steps N    length of a run            --differences N    stop after this many differences

lib/comparison.py makes the calls and compares the replies. A run also fails if it did not cover every method, option,
comparison, sort order and error that a client can cause.
"""
import argparse
import time

from harness import auth_workload, comparison, kubernetes_workload, results
from harness.api import pb
from harness.comparison import Coverage, Difference, Run, Side, WatchCall
from harness.servers import Server, wanted_seeds
from harness.workload import Workload


def run_seed(kinds, seed, steps, coverage, allowed=1, make=Workload):
    """Makes one run. Returns the differences that it found."""
    run = Run(kinds, seed, coverage, allowed=allowed, make=make)
    try:
        run.go(steps)
    except Difference:
        pass
    finally:
        run.close()
    return run.found, run


def equal(kinds, seeds, first, steps, allowed, make=Workload):
    """Tests that there is no difference for any seed, and that the runs covered everything."""
    coverage = Coverage()
    for seed in range(first, first + seeds):
        since = time.monotonic()
        found, run = run_seed(kinds, seed, steps, coverage, allowed, make)
        if found:
            results.check(False, f"seed {seed}: {len(found)} differences. Again: ETCD_TEST_FIRST_SEED={seed} ETCD_TEST_SEEDS=1 "
                          f"python3 Tests/API/test_differential.py --sides {' '.join(kinds)} --steps {steps} "
                          f"--workload {make.__name__.lower()}", "\n".join(found))
        else:
            results.check(True, f"seed {seed}: {steps} steps, {run.work.revision} revisions, {time.monotonic() - since:.1f} s, no difference")
    missing = coverage.report(everything=make is Workload)
    if missing and steps * seeds < 3000:
        print(f"  (a short run: {len(missing)} cases did not occur)")
    else:
        results.check(not missing, "coverage: in a run of this length, all cases should occur",
                      "\n".join(f"  did not occur: {one}" for one in missing), quiet=True)


def bookmarks(kinds):
    """Tests progress notifications that the server sends at an interval, for watchers that have requested them.

    Their exact time varies, so we compare the sequence of responses, in which repeated ones count once.
    """
    wanted = ["created at 1", "progress at 1", "progress at 2", "event at 3", "progress at 3"]
    for kind in kinds:
        server = Server(kind, flags=["--experimental-watch-progress-notify-interval=200ms"]).start()
        side = Side(server)
        watch = WatchCall(side.channel)
        for watch_id, wants in ((1, True), (2, False)):
            create = pb.WatchCreateRequest(key=b"a", watch_id=watch_id, progress_notify=wants)
            watch.outgoing.put(pb.WatchRequest(create_request=create).SerializeToString())

        def has_progress(revision):
            responses = map(pb.WatchResponse.FromString, watch.by_watcher[1])
            return any(not one.created and not one.events and one.header.revision == revision for one in responses)
        watch.wait(lambda: watch.by_watcher[2])
        for revision, key in enumerate((b"b", b"a", None), 1):
            watch.wait(lambda: has_progress(revision))
            if key:
                side.ask("Put", pb.PutRequest(key=key))
        watch.wait(lambda: len(watch.by_watcher[2]) > 1)
        received = []
        for watch_id in (1, 2):
            received.append([])
            for raw in watch.by_watcher[watch_id]:
                response = pb.WatchResponse.FromString(raw)
                what = "created" if response.created else "event" if response.events else "progress"
                sentence = f"{what} at {response.header.revision}"
                if not received[-1] or received[-1][-1] != sentence:
                    received[-1].append(sentence)
        side.close()
        server.kill()
        good = received == [wanted, ["created at 1", "event at 3"]]
        results.check(good, f"periodic progress notifications, {kind}: {received[0] if good else received}")


def different(kinds, steps, what):
    """Tests the test: a difference must be found."""
    comparison.PATIENCE = min(comparison.PATIENCE, 5)  # a lost event is expected here, so do not wait for long
    since = time.monotonic()
    found, run = run_seed(kinds, 1, steps, Coverage())
    if found:
        results.check(True, f"{what}: detected at step {run.step} after {time.monotonic() - since:.1f} s: {found[0].splitlines()[0][:150]}")
    else:
        results.check(False, f"{what}: not detected in {steps} steps")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--sides", nargs=2, default=["real", "ours"])
    parser.add_argument("--steps", type=int, default=3000)
    parser.add_argument("--differences", type=int, default=1)
    parser.add_argument("--mutants", nargs="*")
    parser.add_argument("--workload", choices=["workload", "kubernetes", "secured"], default="workload")
    options = parser.parse_args()
    seeds, first = wanted_seeds(2, 100)
    if options.mutants is None:
        make = {"workload": Workload, "kubernetes": kubernetes_workload.Kubernetes, "secured": auth_workload.Secured}[options.workload]
        equal(options.sides, seeds, first, options.steps, options.differences, make)
        if options.workload == "kubernetes":
            bookmarks(options.sides)
    else:
        from harness import mutant
        for mistake in options.mutants or mutant.MISTAKES:
            if mistake == "nothing":
                # The proxy itself must not cause a difference.
                equal(["real", "real!nothing"], 1, 1, 300, 1)
                continue
            steps = getattr(mutant.MISTAKES[mistake], "steps", options.steps)
            different(["real", f"real!{mistake}"], steps, f"a server that {mutant.MISTAKES[mistake].__doc__}")
        different(["real", "old"], options.steps, "etcd 3.4 instead of etcd 3.5")
    results.finish()


if __name__ == "__main__":
    main()
