"""results.py: counts and prints the results of a case.

    results.check(size < 100, f"the reply has {size} bytes")       ok    the reply has 83 bytes
    results.run_all([crash, restart], cluster)                     ok    crash: 12 writes survived; 2.4 s
                                                                   WRONG restart: m2 has lost a key
    results.finish()                                               2 passed, 1 failed

Tests/Runner reads the last line, and repeats the lines that begin with WRONG at the end of its output.
"""
import os
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

#: Whether times are judged. They mean little while other programs keep the machine busy.
JUDGES_TIMES = bool(os.environ.get("ETCD_BENCH"))

_passed = _failed = _skipped = 0
_lock = threading.Lock()


class Wrong(Exception):
    """A test has failed. The text begins with the name of the rule that is violated, if it has one, such as K1."""


def expect(holds, what):
    """Ends the running test if something does not hold."""
    if not holds:
        raise Wrong(what)


def add(passed, failed):
    """Counts results that are already printed."""
    global _passed, _failed
    with _lock:
        _passed, _failed = _passed + passed, _failed + failed


def skip(why):
    """Counts a test that cannot run. Tests/Runner allows that only if a folder with its data is missing."""
    global _skipped
    _skipped += 1
    print(f"SKIPPED: {why}", flush=True)


def check(holds, what, details="", quiet=False):
    """Counts one result, and returns it. A failure also prints `details`. With `quiet`, a success prints nothing."""
    add(bool(holds), not holds)
    with _lock:
        if not holds:
            print(f"WRONG {what}\n{details}".rstrip(), flush=True)
        elif not quiet:
            print(f"ok    {what}", flush=True)
    return bool(holds)


def run(test, *arguments, name=None):
    """Calls a test, which passes unless it raises an exception. What it returns is printed, or else its docstring."""
    name, begin = name or test.__name__, time.monotonic()
    try:
        report = test(*arguments) or (test.__doc__ or "passed").splitlines()[0]
    except Wrong as error:
        return check(False, f"{name}: {error}")
    except Exception as error:
        return check(False, f"{name}: {type(error).__name__}: {error}", "".join(traceback.format_tb(error.__traceback__, -3)))
    return check(True, f"{name}: {report}; {time.monotonic() - begin:.1f} s")


def chosen(tests, names=None):
    """The tests with these names, by default those on the command line. No name means all tests."""
    names, known = sys.argv[1:] if names is None else names, [test.__name__ for test in tests]
    if unknown := [name for name in names if name not in known]:
        sys.exit(f"There is no test {', '.join(unknown)}. The tests are: {' '.join(known)}")
    return [test for test in tests if test.__name__ in names or not names]


def run_all(tests, *arguments, at_once=1):
    """Runs the tests that the command line names, or all of them."""
    if at_once == 1:
        for test in chosen(tests):
            run(test, *arguments)
    else:
        with ThreadPoolExecutor(at_once) as pool:
            list(pool.map(lambda test: run(test, *arguments), chosen(tests)))


def finish(exit=sys.exit):
    """Prints the last line and exits. A case that has checked nothing fails."""
    if _passed + _failed == 0:
        check(False, "no test ran")
    print(f"{_passed} passed, {_failed} failed" + (f", {_skipped} skipped" if _skipped else ""), flush=True)
    exit(int(_failed > 0))
