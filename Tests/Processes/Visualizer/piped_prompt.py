"""piped_prompt.py: a playground that reads its commands from a pipe."""

import contextlib
import datetime
import glob
import http.client
import json
import math
import queue
import re
import subprocess
import threading
import time
import urllib.request

from playground_truth import Truth, Write
from replay_tables import ReplayTables

from harness.members import PATIENCE, wait_for
from harness.servers import ETCDCTL
from harness.ui.playground import PLAYGROUND, PlaygroundCLI

#: Patterns for `until`: what `get` prints for a missing key, and the count that `del` prints.
MISSING = r"\A\Z"
DELETED = r"(?m)^\d+$"


class Prompt:
    """A playground with a live page. It reads its commands from a pipe."""

    def __init__(self, name, members=3):
        self.cli = PlaygroundCLI(name)
        #: The playground's output, which a thread reads for us. None marks its end.
        self.lines = queue.Queue()
        self.typed = []
        self.process = self.cli.spawn(
            [PLAYGROUND, "--page", "--tag", "run", "--members", str(members)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        threading.Thread(
            target=lambda: [*map(self.lines.put, self.process.stdout), self.lines.put(None)], daemon=True
        ).start()
        self.directory = f"{self.cli.directory}/run"
        self.names = [f"n{number + 1}" for number in range(members)]
        self.traces = ["--from", f"{self.directory}/trace"]
        self.truth = Truth(self.directory, self.names)
        #: Each command with its reply, in order.
        self.transcript = []
        self.greeting = self.type("")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(OSError):
            self.process.stdin.close()
        self.process.wait(3 * PATIENCE)
        self.cli.run("clean --tag run")

    def type(self, command):
        """Returns the command's output. The prompt echoes each line before running it, so a comment marks the end."""
        # A write doesn't print its revision, so we bound it by asking the members before and after.
        write = re.match(r"(?:put|del) (\S+)(?: (.+))?", command)
        revision_before = self.revision_bounds()[0] if write else None
        typed_at = time.time()
        print(f"{command}\n# done", file=self.process.stdin, flush=True)
        self.typed.append(command)
        output = ""
        while (line := self.lines.get(timeout=10 * PATIENCE)) != "> # done\n":
            assert line is not None, f"the playground has ended at `{command}`: {output}"
            output += line * (line != f"> {command}\n")

        # Watch events and progress messages can appear in the middle of any command's output.
        reply = re.sub(r"(?m)^((PUT|DELETE)\n.*\n|Still waiting: ).*\n", "", output)
        if command:
            self.transcript.append((command, reply))
            self.truth.learn(command, reply, typed_at, time.time())
        if write:
            # A failed write can still commit at any later revision. A `del` that prints 0 changed nothing.
            revision_after = math.inf if "Error:" in reply else self.revision_bounds()[1]
            self.truth.writes.append(
                Write(*write.groups(), "Error:" not in reply and reply != "0\n", revision_before + 1, revision_after)
            )
        return output

    def revision_bounds(self):
        """Returns a lower and an upper bound for the newest revision.

        We ask for each member's Status, because a read would show up on the timeline.
        """
        first_port = int(re.search(r"--endpoints=\S+?:(\d+)", self.greeting)[1])
        revisions = [0]
        is_complete = True
        for name in glob.glob("n[0-9]", root_dir=self.directory):
            # A paused member wouldn't reply, and it can't have acknowledged the write either.
            if any(fault.begun < fault.ended == math.inf for fault in self.truth.faults_of(name, "pause")):
                continue

            # The members listen on consecutive ports. One that times out could be ahead of the others, so we lose the
            # upper bound.
            with contextlib.closing(
                http.client.HTTPConnection("127.0.0.1", first_port + int(name[1:]) - 1, timeout=2)
            ) as connection:
                try:
                    connection.request("POST", "/v3/maintenance/status", "{}")
                    revisions.append(int(json.load(connection.getresponse())["header"]["revision"]))
                except ConnectionRefusedError:
                    continue
                except TimeoutError:
                    is_complete = False
        return max(revisions), max(revisions) if is_complete else math.inf

    def put(self, pair):
        """Writes a key and returns its revision. No other client may be writing."""
        self.until(f"put {pair}", "OK")
        return wait_for(lambda: (last := self.revision_bounds()[1]) < math.inf and last, "every member's status")

    def until(self, command, pattern):
        """Repeats a command until its output matches, and returns the match."""
        outputs = [""]
        try:
            return wait_for(
                lambda: outputs.append(self.type(command)) or re.search(pattern, outputs[-1], re.S),
                f"`{pattern}` after `{command}`",
                3 * PATIENCE,
            )
        except AssertionError as error:
            raise AssertionError(f"{error}:\n{outputs[-1]}") from error

    def live(self, at=""):
        """Fetches the replay that the live page is showing, now or when it's rewound to a time in milliseconds."""
        address = re.search(r"http://\S+token=\w+", self.greeting)[0].replace("/?", f"/data?details=1&at={at}&")
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            address, timeout=10 * PATIENCE
        ) as response:
            return ReplayTables(json.dumps(json.load(response)["replay"]))

    def transaction(self, text, seconds=PATIENCE):
        """Gives the text to `etcdctl txn`, for the first member, and returns what it prints."""
        endpoint = re.search(r"--endpoints=[^,\s]+", self.greeting)[0]
        # This command of etcdctl ignores --command-timeout.
        output = subprocess.run(
            ["timeout", str(seconds), ETCDCTL, endpoint, "txn"], input=text, text=True, capture_output=True
        ).stdout
        self.transcript.append(("txn", output))
        return output

    def history(self):
        """Returns the commands so far on one line, without those that only draw."""
        return "; ".join(command for command in self.typed if command and not command.startswith(("draw", "replay")))

    def begin(self):
        """Returns the Unix time of the earliest trace event, which is time zero in a replay."""
        times = []
        for path in glob.glob(f"{self.directory}/trace/*.ndjson"):
            with open(path, encoding="utf-8") as file:
                times += re.findall(r'"wall":"([^"]+)', file.readline())

        # The first 26 characters are the timestamp up to its microseconds.
        return datetime.datetime.fromisoformat(min(times)[:26] + "+00:00").timestamp()


def flat(text):
    """Collapses all whitespace, so line wrapping can't affect a match."""
    return " ".join(text.split())
