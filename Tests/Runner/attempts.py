"""attempts.py: starts one group, and counts its results.

    NAME.log       what the tests print; of a script or a command, the last line is the result
    NAME.events    only for Swift tests: a line of JSON for each test that starts, fails or ends
    NAME.errors    only for Swift tests: the messages of the test library, of a crash, and of a sanitizer
"""
import json
import os
import re
import time
from dataclasses import dataclass, field

from groups import LOGS, SWIFT_TESTS
from sessions import Session


@dataclass
class Result:
    name: str
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    seconds: float = 0
    #: What the tests report to people, such as the number of seeds.
    output: list = field(default_factory=list)
    #: The lines that say what went wrong.
    failures: list = field(default_factory=list)

    def fail(self, *lines):
        self.failed += 1
        self.failures[:0] = lines
        return self


class Attempt:
    def __init__(self, group, limit):
        self.group, self.limit, self.begin = group, limit, time.monotonic()
        self.log, self.events, self.errors = (LOGS / f"{group.name}.{ending}" for ending in ("log", "events", "errors"))
        self.events.unlink(missing_ok=True)
        environment = {**os.environ, **group.folders, "PYTHONUNBUFFERED": "1"}  # A script that is killed has then shown its progress.
        with open(self.log, "wb") as log:
            if group.command:
                self.session = Session(["bash", "-c", group.command], limit, env=environment, stdout=log, stderr=log)
            else:
                with open(self.errors, "wb") as errors:
                    self.session = Session(
                        [*SWIFT_TESTS, "--filter", group.filter, "--quiet", "--event-stream-version", "0", "--event-stream-output-path", self.events],
                        limit, env={**environment, "NO_COLOR": "1"}, stdout=log, stderr=errors)

    def finish(self):
        """Call it when the session has ended."""
        waiting = self.session.command_lines() if self.session.is_late else []
        left = self.session.close()
        result = Result(self.group.name, seconds=time.monotonic() - self.begin, output=lines_of(self.log))
        is_complete, last_words = count_command(result) if self.group.command else count_swift(result, self.events, self.errors)
        status = self.session.process.returncode
        if self.session.is_late:
            result.fail(f"killed, because it took longer than {self.limit:.0f} s", *(f"still running: {line}" for line in waiting[:8]), *last_words)
        elif not is_complete or (status != 0 and not result.failed):
            ending = f"signal {-status}" if status < 0 else f"status {status}"
            result.fail(f"ended with {ending}{'' if is_complete else ', and without a result'}", *last_words)
        elif result.passed + result.failed + result.skipped == 0:
            result.fail("no test ran")
        if result.skipped and all(map(os.path.isdir, self.group.folders.values())):
            result.fail("tests were skipped, although no folder is missing", *(line for line in result.output if line.startswith("SKIPPED")))
        if left:
            result.fail(f"these processes were still running and have been killed: {' '.join(left)}")
        return result


def lines_of(path):
    return path.read_text(errors="replace").splitlines() if path.exists() else []


def count_command(result):
    """Reads the last line. Returns whether it is a result, and the lines that may explain a bad end."""
    lines = result.output
    total = re.fullmatch(r"(\d+) passed, (\d+) failed(?:, (\d+) skipped)?", lines[-1] if lines else "")
    if total:
        result.passed, result.failed, result.skipped = map(int, total.groups("0"))
    # A failure is a line with one of these words, and the lines after it until the next success.
    is_failure = False
    for line in lines[:-1] if total else lines:
        is_failure = bool(re.search(r"^WRONG|^FAILED|FAILED$", line)) or (is_failure and not line.startswith("ok "))
        if is_failure:
            result.failures.append(line)
    if result.failed and not result.failures:
        result.failures = lines[-20:]
    return bool(total), lines[-20:]


def count_swift(result, events, errors):
    """Reads the event stream of swift-testing. Returns whether the run has ended, and the lines that may explain a bad end."""
    functions, started, ended, failed, skipped, is_complete = set(), set(), set(), set(), set(), False
    for line in lines_of(events):
        try:
            payload = json.loads(line)["payload"]
        except ValueError:
            continue  # A crash has cut off the last line.
        test, texts = payload.get("testID"), [message["text"] for message in payload.get("messages", [])]
        match payload["kind"]:
            case "function":
                functions.add(payload["id"])
            case "testStarted":
                started.add(test)
            case "testEnded":
                ended.add(test)
            case "testSkipped" | "testCancelled":
                skipped.add(test)
                result.output.append(f"SKIPPED: {' '.join(texts)}")
            case "issueRecorded" if not payload["issue"]["isKnown"]:
                failed.add(test)
                place = payload["issue"].get("sourceLocation", {})
                result.failures += "\n".join([f"WRONG {test}, line {place.get('line')} of {place.get('fileID')}", *texts]).splitlines()
            case "runEnded":
                is_complete = True
    # A test that skips itself by returning early has passed for the library.
    returned = sum(line.startswith("SKIPPED") for line in lines_of(events.with_suffix(".log")))
    result.passed = max(0, len(ended & functions - failed - skipped) - returned)
    result.failed, result.skipped = len(failed), len(skipped & functions) + returned
    return is_complete, [f"still running: {test}" for test in sorted(started & functions - ended)[:5]] + cause(lines_of(errors))


def cause(lines):
    """The beginning of the report of a crash or of a sanitizer, or else the last lines."""
    start = next((index for index, line in enumerate(lines) if re.search(r"Fatal error|^Thread .* crashed|Sanitizer", line)), max(0, len(lines) - 20))
    return [line for line in lines[start:] if line][:20]
