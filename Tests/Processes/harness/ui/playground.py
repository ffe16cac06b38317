"""playground.py: runs the program `playground` as users do: from a shell, or at its prompt in a pseudo-terminal.

Its processes, and the members that it has started, are killed when the test ends.
"""

import contextlib
import fcntl
import os
import pty
import re
import select
import shlex
import signal
import struct
import subprocess
import termios

from harness.members import PATIENCE, wait_for
from harness.servers import ETCDCTL, at_end, program, work_directory

PLAYGROUND = program("playground")


class PlaygroundCLI:
    """Runs playground commands with a private PLAYGROUND_DIR."""

    def __init__(self, name="clusters"):
        self.directory = os.path.join(work_directory(), name)
        self.environment = {**os.environ, "PLAYGROUND_DIR": self.directory, "TERM": "xterm"}
        at_end(self.kill_members)

    def kill_members(self):
        for pid in self.processes():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

    def spawn(self, command, **options):
        """Starts any program in the background, with the playground's environment."""
        process = subprocess.Popen(command, env=self.environment, **options)
        at_end(process.wait)
        at_end(process.kill)
        return process

    def run(self, command, status=0, script=None):
        """Runs `playground` with these arguments and returns its output. `status=None` accepts any exit code."""
        result = subprocess.run(
            [PLAYGROUND, *command.split()],
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=3 * PATIENCE,
            input=script or "",
            check=False,
        )
        output = result.stdout + result.stderr
        assert status in (None, result.returncode), f"`playground {command}` ended with {result.returncode}:\n{output}"
        return output

    def svg(self, diagram):
        """Runs `draw` with these arguments, and returns the SVG."""
        self.run(f"draw {diagram} {self.directory}.svg")
        with open(self.directory + ".svg", encoding="utf-8") as file:
            return file.read()

    def etcdctl(self, line, command, seconds=PATIENCE):
        """Runs etcdctl with the options of the line that `playground` has printed."""
        options = [word for word in shlex.split(re.search(r"--endpoints=.*", line)[0]) if word.startswith("--")]
        result = subprocess.run(
            [ETCDCTL, *options, f"--command-timeout={seconds}s", *command.split()],
            env=self.environment,
            capture_output=True,
            text=True,
            check=False,
        )
        return result.stdout + (result.stderr if result.returncode else "")

    def processes(self, member=""):
        """The process IDs of the members."""
        pids = []
        for name in os.listdir("/proc"):
            try:
                with open(f"/proc/{name}/cmdline", encoding="utf-8") as file:
                    command = file.read().split("\0")
            except (OSError, UnicodeDecodeError):
                continue
            if "--data-dir" in command and command[command.index("--data-dir") + 1].startswith(self.directory):
                if member in ("", command[command.index("--name") + 1]):
                    pids.append(int(name))
        return pids

    def is_clean(self):
        """Whether the playground has left no members running and no files behind, apart from hidden ones."""
        return not self.processes() and not [name for name in os.listdir(self.directory) if not name.startswith(".")]


class Terminal:
    """`playground` in a pseudo-terminal of 80 columns."""

    def __init__(self, cli, arguments=""):
        assert "--tag" in arguments or "TEST_HAS_OWN_NETWORK" in os.environ, (
            "an untagged playground takes port 2379, which other tests need; use --tag or the mark `own_network`"
        )
        self.output = ""
        self.descriptor, child_end = pty.openpty()
        # struct winsize: rows, columns and two unused pixel sizes.
        fcntl.ioctl(child_end, termios.TIOCSWINSZ, struct.pack("4H", 40, 80, 0, 0))
        # `setsid -c` connects the program with the terminal, so that Ctrl-C reaches it.
        self.process = cli.spawn(
            ["setsid", "-c", PLAYGROUND, *arguments.split()], stdin=child_end, stdout=child_end, stderr=child_end
        )
        at_end(os.close, self.descriptor)
        os.close(child_end)

    def read(self, seconds=0.05):
        """Appends to `output` until the terminal closes or has been silent for this long."""
        while select.select([self.descriptor], [], [], seconds)[0]:
            try:
                self.output += os.read(self.descriptor, 65536).decode("utf-8", "replace")
            except OSError:
                return

    def expect(self, *texts):
        """Waits until the program prints these texts, in any order, after what was expected before."""

        def without_table():
            # The live table is drawn between saving and restoring the cursor, which can happen in the middle of a text.
            return re.sub(r"(?s)\x1b7.*?\x1b8", "", self.output)

        def find():
            self.read()
            return next(
                (output for output in (self.output, without_table()) if all(text in output for text in texts)), None
            )

        try:
            self.output = wait_for(find, " and ".join(f"`{text}`" for text in texts))
        except AssertionError as error:
            raise AssertionError(f"{error}; the last output is {without_table()[-600:]!r}") from error
        # Consume the output through the last match, so the next call can't match it again.
        self.output = self.output[max(self.output.index(text) + len(text) for text in texts) :]

    def type(self, text):
        os.write(self.descriptor, text.encode())

    def sends_signals(self):
        """Whether Ctrl-C would interrupt a command, as opposed to reaching the line editor."""
        _, _, _, local_modes, *_ = termios.tcgetattr(self.descriptor)
        return bool(local_modes & termios.ISIG)

    def wait(self):
        """Waits for the process to exit. Returns its exit code, or the negated signal number."""

        def ended():
            self.read(0.01)
            return self.process.poll() is not None

        wait_for(ended, "the end of the program")
        return self.process.returncode
