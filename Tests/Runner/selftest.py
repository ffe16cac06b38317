"""selftest.py: gives the runner groups that go wrong in each way. A runner that overlooked one would hide real failures."""
import sys
import time

from attempts import Attempt
from groups import Group

GOOD = "echo '2 passed, 0 failed'"
#: name, how, command, and the expected result: passed, failed, skipped, and a part of the reason.
CASES = [
    ("good", "", GOOD, 2, 0, 0, ""),
    ("failure", "", "echo WRONG a key; echo '1 passed, 1 failed'; exit 1", 1, 1, 0, "WRONG a key"),
    ("status", "", f"{GOOD}; exit 3", 2, 1, 0, "status 3"),
    ("crash", "", "kill -KILL $$", 0, 1, 0, "signal 9"),
    ("silent", "", "true", 0, 1, 0, "without a result"),
    ("empty", "", "echo '0 passed, 0 failed'", 0, 1, 0, "no test ran"),
    ("skip", "", "echo '1 passed, 0 failed, 1 skipped'", 1, 1, 1, "were skipped"),
    ("allowed-skip", "skips-without=no-such-folder", "echo '1 passed, 0 failed, 1 skipped'", 1, 0, 1, ""),
    ("leftover", "", f"(sleep 600 &); {GOOD}", 2, 1, 0, "have been killed: sleep"),
    ("hang", "", f"{GOOD}; sleep 600", 2, 1, 0, "still running: sleep 600"),
]

failed = 0
for name, how, command, *counts, reason in CASES:
    attempt = Attempt(Group(f"runner-{name}", 0, how.split(), f"!{command}", ""), limit=5 if name == "hang" else 60)
    while not attempt.session.has_ended():
        time.sleep(0.01)
    result = attempt.finish()
    if [result.passed, result.failed, result.skipped] != counts or reason not in "\n".join(result.failures) or attempt.session.processes():
        failed += 1
        print(f"WRONG {name}: {result}")
print(f"{len(CASES) - failed} passed, {failed} failed")
sys.exit(failed > 0)
