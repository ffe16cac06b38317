"""piped_prompt.py: a playground that reads its commands from a pipe."""
import contextlib
import datetime
import glob
import queue
import re
import subprocess
import threading
import time
import urllib.request

from playground_truth import Truth
from replay_facts import Facts

from harness.members import PATIENCE, wait_for
from harness.servers import ETCDCTL
from harness.ui.playground import PLAYGROUND, Desk


class Prompt:
    """A playground with a live page. It reads its commands from a pipe."""

    def __init__(self, name, members=3):
        self.desk, self.lines, self.typed = Desk(name), queue.Queue(), []
        self.process = self.desk.spawn([PLAYGROUND, "--page", "--tag", "run", "--members", str(members)],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        threading.Thread(target=lambda: [*map(self.lines.put, self.process.stdout), self.lines.put(None)], daemon=True).start()
        self.directory, self.names = f"{self.desk.directory}/run", [f"n{number + 1}" for number in range(members)]
        self.traces, self.truth = ["--from", f"{self.directory}/trace"], Truth(self.directory, self.names)
        #: Each command with its output, in order.
        self.transcript = []
        self.greeting = self.type("")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(OSError):
            self.process.stdin.close()
        self.process.wait(3 * PATIENCE)
        self.desk.run("clean --tag run")

    def type(self, command):
        """Returns what the command prints. The prompt repeats each line before it runs it, so a comment marks the end."""
        typed = time.time()
        print(f"{command}\n# done", file=self.process.stdin, flush=True)
        self.typed.append(command)
        output = ""
        while (line := self.lines.get(timeout=10 * PATIENCE)) != "> # done\n":
            assert line is not None, f"the playground has ended at `{command}`: {output}"
            output += line * (line != f"> {command}\n")
        if command:
            self.transcript.append((command, output))
            self.truth.learn(command, output, typed, time.time())
        return output

    def until(self, command, pattern):
        """Repeats a command until its output matches."""
        outputs = [""]
        try:
            return wait_for(lambda: outputs.append(self.type(command)) or re.search(pattern, outputs[-1], re.S), f"`{pattern}` after `{command}`",
                            3 * PATIENCE)
        except AssertionError as error:
            raise AssertionError(f"{error}:\n{outputs[-1]}") from error

    def live(self):
        address = re.search(r"http://\S+token=\w+", self.greeting)[0].replace("/?", "/data?")
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(address, timeout=10 * PATIENCE) as response:
            return Facts(response.read().decode())

    def transaction(self, text, seconds=PATIENCE):
        """Gives the text to `etcdctl txn`, for the first member, and returns what it prints."""
        endpoint = re.search(r"--endpoints=[^,\s]+", self.greeting)[0]
        # This command of etcdctl ignores --command-timeout.
        output = subprocess.run(["timeout", str(seconds), ETCDCTL, endpoint, "txn"], input=text, text=True, capture_output=True).stdout
        self.transcript.append(("txn", output))
        return output

    def history(self):
        return "; ".join(command for command in self.typed if command and not command.startswith(("draw", "replay")))

    def begin(self):
        """The time of the first event, from which a replay counts. Each file begins with the start of its member."""
        times = []
        for path in glob.glob(f"{self.directory}/trace/*.ndjson"):
            with open(path, encoding="utf-8") as file:
                times += re.findall(r'"wall":"([^"]+)', file.readline())
        return datetime.datetime.fromisoformat(min(times)[:26] + "+00:00").timestamp()


def flat(text):
    return " ".join(text.split())
