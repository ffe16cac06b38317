"""runner.py: runs groups of tests with what Tests/run.sh has built, and prints one result. START HERE.

    python3 Tests/Runner/runner.py [GROUP...]           like Tests/run.sh, but it neither installs nor builds
    python3 Tests/Runner/runner.py --list [GROUP...]    only prints the names

    inventory --> groups, three at a time --> `alone` groups --> N passed, N failed

There is one queue, with the longest groups first, so that short ones fill the cores at the end. A group fails if a test
fails, if it crashes, if it takes too long, or if it leaves processes running.

READ NEXT  groups.txt, the table of groups; attempts.py, which counts the results of one.
"""
import argparse
import os
import sys
import time

import inventory
import sessions
from attempts import Attempt, Result, lines_of
from groups import BUILT, CHECKOUT, LOGS, SANITIZER, choose, read_table

#: Time limits in seconds. They only stop tests that hang, so they are long enough for a busy machine.
GROUP_LIMIT, TOTAL_LIMIT = (seconds * int(os.environ.get("ETCD_TEST_SLOWER") or 1) for seconds in (2400, 5300))
#: With more, the groups that mostly wait would be used up while the cores are busy anyway, and none would fill the gaps later.
AT_ONCE = 3
#: At most this many groups of Swift tests use the cores at a time, and this many others. With more, tests with timers fail.
BUSY_OF_A_KIND = 2


def may_start(group, others):
    rivals = [other for other in others if "waits" not in other.how and bool(other.command) == bool(group.command)]
    return "waits" in group.how or len(rivals) < BUSY_OF_A_KIND


def note(*lines):
    for line in lines:
        print(f"{'':15}{line}", flush=True)


def verdict(result):
    return "FAILED" if result.failed else "passed"


class Run:
    def __init__(self, steps, elapsed):
        self.step, self.steps, self.begin = 0, steps, time.monotonic() - elapsed
        self.results = {}

    def clock(self):
        return "%d:%02d" % divmod(time.monotonic() - self.begin, 60)

    def announce(self, text):
        self.step += 1
        print(f"[{self.step:2}/{self.steps} {self.clock():>6}] {text}", flush=True)

    def take_inventory(self, groups):
        self.announce("inventory: every test has one group, and every program is a single file")
        summary, wrong = inventory.check(groups)
        note(*wrong or [summary])
        if wrong:
            self.results["inventory"] = Result("inventory", failed=len(wrong), failures=wrong)

    def prepare_thread_sanitizer(self):
        """ThreadSanitizer does not recognize Swift's Mutex. This builds a library that corrects it, and checks that races are still found."""
        self.announce("sanitizer: it recognizes a Mutex, and finds a data race")
        with open(LOGS / "sanitizer.log", "wb") as log:
            status = sessions.run(["bash", "Tests/ThreadSanitizer/proof.sh", BUILT / "mutex"], 300, stdout=log, stderr=log)
        lines = lines_of(LOGS / "sanitizer.log")
        if status != 0:
            self.results["sanitizer"] = Result("sanitizer").fail("ThreadSanitizer does not work correctly here.", *lines[-12:])
            self.finish()
        note(*lines[-1:])
        os.environ["LD_PRELOAD"] = str(BUILT / "mutex/mutex.so")
        # A server reports a race and continues, and its test would kill it and delete its log without noticing.
        for old in LOGS.glob("race.*"):
            old.unlink()
        os.environ["TSAN_OPTIONS"] = f"log_path={LOGS / 'race'}"

    def collect_races(self):
        """Fails if ThreadSanitizer has written a report in any process."""
        if reports := sorted(LOGS.glob("race.*")):
            summaries = [f"{report.name}: {line}" for report in reports for line in lines_of(report) if line.startswith("SUMMARY")]
            self.results["races"] = Result("races").fail("ThreadSanitizer has written reports.", *summaries)

    def run(self, groups, at_once):
        waiting, running = sorted(groups, key=lambda group: -group.seconds), []
        try:
            while waiting or running:
                for group in list(waiting):
                    if len(running) < at_once and may_start(group, [attempt.group for attempt in running]):
                        waiting.remove(group)
                        if (rest := self.begin + TOTAL_LIMIT - time.monotonic()) > 0:
                            running.append(Attempt(group, min(rest, GROUP_LIMIT)))
                        else:
                            self.record(group, Result(group.name).fail(f"not run: all groups together may take {TOTAL_LIMIT} s"))
                time.sleep(0.1)
                for attempt in [attempt for attempt in running if attempt.session.has_ended()]:
                    self.record(attempt.group, attempt.finish())
                    running.remove(attempt)
        finally:
            for attempt in running:
                attempt.session.close()

    def record(self, group, result):
        self.results[group.name] = result
        self.announce(f"{group.name}: {verdict(result)} in {result.seconds:.0f} s, {result.passed} passed, {result.failed} failed")
        output = [line for line in result.output if line]
        note(group.shows, *(output[-20:] + ["What failed:", *result.failures[:60]] if result.failed else output))

    def finish(self):
        results = self.results.values()
        print()
        for one in results:
            print(f"{one.name:14} {verdict(one):7} {one.passed:6} passed {one.failed:4} failed {one.skipped:3} skipped {one.seconds:6.0f} s")
        # The reports above may be thousands of lines away, so repeat what failed.
        for one in results:
            if one.failed:
                print("", f"What failed in {one.name}:", *(line[:300] for line in one.failures[:30]), sep="\n")
        print(f"Took {self.clock()}. The full output of each group is in {str(LOGS).removeprefix(f'{CHECKOUT}/')}/.")
        passed, failed, skipped = (sum(getattr(one, count) for one in results) for count in ("passed", "failed", "skipped"))
        print(f"{passed} passed, {failed} failed" + (f", {skipped} skipped" if skipped else ""))
        sys.exit(failed > 0)


def prepare_environment():
    os.chdir(CHECKOUT)
    LOGS.mkdir(parents=True, exist_ok=True)
    packages = os.environ.get("ETCD_PIP") or str(CHECKOUT / ".pip")
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [packages, os.environ.get("PYTHONPATH")]))
    os.environ["FONTCONFIG_FILE"] = str(CHECKOUT / "Tutorials/scripts/fonts.conf")
    if SANITIZER:
        # Leak detection needs permissions that containers usually do not have.
        os.environ["ASAN_OPTIONS"] = "detect_leaks=0"
    sessions.exit_on_signals()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--elapsed", type=int, default=0, help="the seconds that installing and building took")
    parser.add_argument("groups", nargs="*")
    options = parser.parse_args()
    table = read_table()
    groups = choose(table, options.groups)
    if options.list:
        print(*(group.name for group in groups), sep="\n")
        return
    prepare_environment()
    run = Run(1 + (SANITIZER == "thread") + len(groups), options.elapsed)
    run.take_inventory(table)
    if SANITIZER == "thread":
        run.prepare_thread_sanitizer()
    alone = [group for group in groups if "alone" in group.how and os.environ.get("ETCD_BENCH")]
    run.run([group for group in groups if group not in alone], AT_ONCE)
    run.run(alone, at_once=1)
    if SANITIZER == "thread":
        run.collect_races()
    run.finish()


if __name__ == "__main__":
    main()
