"""sessions.py: runs a command with a time limit, and kills the processes that it leaves.

    python3 sessions.py SECONDS COMMAND...      exits like the command, or with 124 if it took too long

Each command gets its own session. That finds all processes that it has started, even those whose parent has ended, and no
other process of the machine.
"""
import contextlib
import os
import signal
import subprocess
import sys
import time
from pathlib import Path


class Session:
    def __init__(self, command, seconds, **options):
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, start_new_session=True, **options)
        self.deadline = time.monotonic() + seconds
        self.is_late = False

    def has_ended(self):
        self.is_late = self.process.poll() is None and time.monotonic() > self.deadline
        return self.is_late or self.process.returncode is not None

    def processes(self):
        """The names of the processes that still run, by their IDs."""
        found = {}
        for path in Path("/proc").iterdir():
            if path.name.isdigit():
                with contextlib.suppress(OSError, ValueError):
                    name, _, rest = (path / "stat").read_text(errors="replace").partition("(")[2].rpartition(")")
                    state, _, _, session, *_ = rest.split()
                    if int(session) == self.process.pid and state != "Z":
                        found[int(path.name)] = name
        return found

    def command_lines(self):
        listed = subprocess.run(["ps", "-o", "args=", "--sid", str(self.process.pid)], capture_output=True, text=True, errors="replace")
        return listed.stdout.splitlines()

    def send(self, number):
        for process in self.processes():
            with contextlib.suppress(OSError):
                os.kill(process, number)

    def close(self):
        """Kills all processes. Returns the names of those that did not exit by themselves."""
        if self.process.poll() is None:
            self.send(signal.SIGTERM)  # Scripts then remove their folders.
        # A process that has just received a signal may need a moment.
        patience = time.monotonic() + 3
        while (left := self.processes()) and time.monotonic() < patience:
            time.sleep(0.05)
        # Again and again, because a process can start another one before it is killed.
        while self.processes() and time.monotonic() < patience + 10:
            self.send(signal.SIGKILL)
        self.process.wait()
        return sorted(left.values())


def exit_on_signals():
    """Turns signals into SystemExit, so that `finally` closes the sessions."""
    def leave(*_):
        for number in numbers:
            signal.signal(number, signal.SIG_IGN)
        print("interrupted", flush=True)
        sys.exit(130)
    numbers = signal.SIGINT, signal.SIGTERM, signal.SIGHUP
    for number in numbers:
        signal.signal(number, leave)


def run(command, seconds, **options):
    """Returns the exit status of the command, or 124 if it took too long."""
    session = Session(command, seconds, **options)
    try:
        while not session.has_ended():
            time.sleep(0.1)
    finally:
        session.close()
    return 124 if session.is_late else session.process.returncode


if __name__ == "__main__":
    exit_on_signals()
    sys.exit(run(sys.argv[2:], int(sys.argv[1])))
