"""sandbox.py: runs a student's code so that it can't change a grade or read the teacher's secrets.

                Bubblewrap (the default)                     OtherUser (--no-bubblewrap, inside a disposable container)
    files       system directories, and /tmp in memory       whatever any user can reach, so we check that
                                                             this excludes our files
    network     none                                         the container's
    user        the teacher, or `nobody` instead of root     an unused user ID for each run
    cleanup     the PID namespace ends with the run          we kill that user's processes and delete
                                                             its temporary files

The kernel can only limit the memory of a group of processes with cgroups, which a teacher may not be allowed to create.
`supervise` measures it five times per second instead. A process can hide memory from this count, so we also stop a run
when the machine has little left.

READ NEXT  report.py
"""

import abc
import collections
import contextlib
import glob
import io
import os
import pwd
import random
import re
import select
import shlex
import socket
import subprocess
import sys
import tarfile
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO, NamedTuple, Optional

MAX_THREADS = 256
MAX_FILE_BYTES = 256 << 20
MAX_MEMORY_BYTES = 2 << 30
#: How much of the end of a command's stderr we keep.
MAX_ERROR_BYTES = 4000
READ_BYTES = 1 << 16
LIMIT_CHECK_SECONDS = 0.2
EXIT_POLL_SECONDS = 0.02
#: We stop a run when less than this share of the machine's memory is available.
MIN_AVAILABLE_MEMORY = 0.05
SYSTEM_PATHS = [
    "/usr",
    "/bin",
    "/lib",
    "/lib64",
    "/etc/alternatives",
    "/etc/ld.so.cache",
    "/etc/fonts",
    "/etc/java*",
    "/etc/chromium*",
]
LIMITS = ["prlimit", f"--fsize={MAX_FILE_BYTES}", "--nofile=1024", "--core=0"]
#: Every second ID, because each run also reserves the next one for KILL_ALL.
STUDENT_USERS = range(40_000, 60_000, 2)
MAX_USER_ATTEMPTS = 100
#: The user and group ID of `nobody`.
NOBODY = 65534
SHARED_DIRECTORIES = ["/tmp", "/var/tmp", "/dev/shm", "/run/lock"]

#: Once this is set, the runs in every thread clean up and raise SystemExit.
interrupted = threading.Event()


class RunResult(NamedTuple):
    status: int
    output: bytes
    errors: str
    limit: Optional[str]  # The limit that stopped the command, if any.


def tar(files: dict[str, bytes]) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            entry.mode = 0o755  # Zip files and uploads often lose the executable bit.
            entry.mtime = 1_000_000_000  # older than anything that a compiler makes from it
            archive.addfile(entry, io.BytesIO(content))
    return packed.getvalue()


class Sandbox(abc.ABC):
    def __init__(self, tools: list[str]) -> None:
        """`tools` are compiler installations. The `bin` directory of each goes on the PATH."""
        self.tools = tools

    @abc.abstractmethod
    def isolation(self) -> contextlib.AbstractContextManager[list[str]]:
        """A command prefix that isolates the rest of the command, and starts it in a directory it may write to."""

    @abc.abstractmethod
    def exposure(self, path: Path, is_secret: bool) -> str:
        """Explains how student code could change this resolved path, or read it if it's secret. Empty if it can't."""

    def run(self, archive: bytes, command: str, seconds: float, examiner: Sequence[str] = ()) -> RunResult:
        """Runs a shell command among the files of a tar archive.

        An examiner runs outside, and starts the command once per member.
        """
        path = ":".join([*(f"{directory}/bin" for directory in self.tools), "/usr/local/bin", "/usr/bin", "/bin"])
        # Clear the environment first, because student code can read bubblewrap's.
        argv = ["env", "-i", f"PATH={path}", "LANG=C.UTF-8", "GOMAXPROCS=2", "GOTOOLCHAIN=local"]

        # The archive arrives on file descriptor 3, which leaves stdin free for the examiner's messages.
        unpack = 'export HOME="$PWD" TMPDIR="$PWD"; work=$(mktemp -d) && cd "$work" && tar -xf - <&3 || exit; exec 3<&-'
        with tempfile.TemporaryDirectory(prefix="labs-") as directory, self.isolation() as isolation:
            script = Path(directory, "run-raft")
            packed = Path(directory, "work.tar")
            packed.write_bytes(archive)
            argv += [*isolation, "sh", "-c", f"{unpack}; {command}"]
            script.write_text(f"#!/bin/sh\nexec {shlex.join(argv)} 3<{shlex.quote(str(packed))}\n")
            script.chmod(0o700)
            return supervise([*examiner, directory] if examiner else ["/bin/sh", str(script)], seconds)


class Bubblewrap(Sandbox):
    def visible_paths(self) -> list[str]:
        """Returns the host paths that are mounted read-only in the sandbox."""
        paths = []
        for pattern in SYSTEM_PATHS:
            paths.extend(glob.glob(pattern))
        return paths + self.tools

    def exposure(self, path: Path, is_secret: bool) -> str:
        if is_secret and any(path.is_relative_to(os.path.realpath(directory)) for directory in self.visible_paths()):
            return f"student code could read {path}. Move it out of /usr and the --tools directories"
        return ""

    @contextlib.contextmanager
    def isolation(self) -> Iterator[list[str]]:
        argv = ["choom", "-n", "1000", "--"]  # If memory runs out, the kernel kills these processes first.
        if os.geteuid() == 0:  # The kernel doesn't apply the thread limit to root.
            argv += ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
        argv += ["bwrap", "--unshare-all", "--unshare-user", "--disable-userns", "--die-with-parent", "--new-session"]
        argv += ["--proc", "/proc", "--dev", "/dev"]
        argv += ["--size", str(MAX_FILE_BYTES), "--tmpfs", "/tmp", "--chdir", "/tmp"]
        for path in self.visible_paths():
            argv += ["--ro-bind", path, path]
        # Descriptor 3 is a file of the teacher's, which /proc would let the same user reopen for writing. Swap it for a
        # read-only copy.
        argv += ["--ro-bind-data", "3", "/work.tar"]
        argv += ["--remount-ro", "/proc", "--remount-ro", "/dev", "--remount-ro", "/"]
        yield [*argv, *LIMITS, f"--nproc={MAX_THREADS}", "sh", "-c", 'exec "$@" 3</work.tar', "sh"]


#: kill(-1) signals all of a user's processes at once, so forking can't outrun it. Only the killer's effective ID is the
#: student's, which lets it send signals to their code but not receive any. It first makes sure that it has lost root's
#: power to signal everyone else.
KILL_ALL = """import contextlib, os, sys
user = int(sys.argv[1])
os.setresuid(user + 1, user, user + 1)
try:
    os.kill(os.getppid(), 0)
    sys.exit("changing the user ID didn't drop root's privileges")
except PermissionError:
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.kill(-1, 9)
"""


class OtherUser(Sandbox):
    def exposure(self, path: Path, is_secret: bool) -> str:
        def fail_if(condition: str, tested: Path) -> str:
            return f'p={shlex.quote(str(tested))}; if {condition}; then echo "$p"; exit 1; fi\n'

        # Let the kernel answer, by testing the permissions from inside the sandbox.
        is_accessible = '[ -r "$p" ] || [ -w "$p" ] || [ -x "$p" ]'
        is_writable = '[ -w "$p" ]'
        script = fail_if(is_accessible if is_secret else is_writable, path)

        # Whoever can write to a parent directory can replace what's in it, unless its sticky bit is set.
        for parent in path.parents:
            script += fail_if(f'{is_writable} && [ ! -k "$p" ]', parent)

        outcome = self.run(tar({}), script, 60)
        if outcome.status == 0:
            return ""
        exposed = os.fsdecode(outcome.output).strip() or str(path)
        return f"student code could access {exposed}. Run `chmod go-rwx {shlex.quote(exposed)}`"

    @contextlib.contextmanager
    def isolation(self) -> Iterator[list[str]]:
        with unused_user() as user:
            home = tempfile.mkdtemp(prefix="labs-", dir="/tmp")
            try:
                os.chown(home, user, user)
                argv = ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"]
                argv += ["--no-new-privs", "--inh-caps=-all"]
                # All members share this user, and therefore one thread limit.
                yield [*argv, "env", "-C", home, *LIMITS, f"--nproc={4 * MAX_THREADS}"]
            finally:
                clean_up_after(user, home)


def clean_up_after(user: int, home: str) -> None:
    """Kills a user's processes, and then deletes their home directory and temporary files."""
    # Both commands get their own session, so a second Ctrl-C can't reach them.
    subprocess.run(
        [sys.executable, "-ISc", KILL_ALL, str(user)],
        check=True,
        capture_output=True,
        start_new_session=True,
    )

    # A leftover such as /tmp/raft would break the next build that uses the name. Unlike shutil.rmtree, rm
    # copes with any depth.
    leftovers = [home, *(path for path, owner in shared_files() if owner == user)]
    subprocess.run(["xargs", "-0", "rm", "-rf"], input=os.fsencode("\0".join(leftovers)), start_new_session=True)


def shared_files() -> Iterator[tuple[str, int]]:
    """The path and owner of each entry in the usual world-writable directories."""
    for directory in filter(os.path.isdir, SHARED_DIRECTORIES):
        for entry in os.scandir(directory):
            with contextlib.suppress(FileNotFoundError):
                yield entry.path, entry.stat(follow_symlinks=False).st_uid


@contextlib.contextmanager
def unused_user() -> Iterator[int]:
    """Reserves two consecutive user IDs that have no account, process or temporary file.

    Containers often map only the IDs below 65536.
    """
    taken = {account.pw_uid for account in pwd.getpwall()} | {status.get("Uid") for _, status in processes()}
    taken |= {owner for _, owner in shared_files()}
    with socket.socket(socket.AF_UNIX) as lock:
        for user in random.sample(STUDENT_USERS, MAX_USER_ATTEMPTS):
            if taken.isdisjoint((user, user + 1)):
                with contextlib.suppress(OSError):  # Another run holds this lock.
                    # An abstract socket name works as a lock that the kernel releases when the socket closes.
                    lock.bind(f"\0labs-user-{user}")
                    break
        else:
            raise OSError("there is no unused user ID between 40000 and 60000")
        yield user


def exit_if_interrupted() -> None:
    if interrupted.is_set():
        sys.exit("labs: interrupted, so no grades were written.")


def supervise(command: list[str], seconds: float) -> RunResult:
    """Runs a sandbox, or an examiner that starts sandboxes, within the time and memory limits."""
    deadline = time.monotonic() + seconds
    output = bytearray()
    errors = bytearray()
    limit = None
    with subprocess.Popen(
        ["setpriv", "--pdeathsig=KILL", *command],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        start_new_session=True,
    ) as process:
        assert process.stdout and process.stderr
        pipes = {process.stdout: output, process.stderr: errors}
        while not limit and not interrupted.is_set() and (pipes or process.poll() is None):
            read_for_a_moment(pipes)
            if len(output) + len(errors) > MAX_FILE_BYTES:
                limit = "too much output"
            elif process_tree_memory(process.pid) > MAX_MEMORY_BYTES or is_memory_short():
                limit = "too much memory"
            elif time.monotonic() > deadline:
                limit = "timed out"
        process.kill()
    exit_if_interrupted()
    error_tail = errors[-MAX_ERROR_BYTES:].decode(errors="replace")
    return RunResult(process.returncode, bytes(output), error_tail, limit)


def read_for_a_moment(pipes: dict[IO[bytes], bytearray]) -> None:
    """Appends to the buffer of each pipe, and removes the pipes that have reached EOF."""
    deadline = time.monotonic() + LIMIT_CHECK_SECONDS
    if not pipes:
        time.sleep(EXIT_POLL_SECONDS)
    while pipes:
        seconds_left = deadline - time.monotonic()
        if seconds_left <= 0:
            return
        readable, _, _ = select.select(list(pipes), [], [], seconds_left)
        for pipe in readable:
            if data := os.read(pipe.fileno(), READ_BYTES):
                pipes[pipe] += data
            else:
                del pipes[pipe]


def numbers_in(path: str) -> dict[str, int]:
    """Parses the ID and memory fields of a file in /proc. Sizes are in KiB."""
    return {
        name.decode(): int(number)
        for name, number in re.findall(rb"(?m)^(PPid|Uid|Rss\w+|VmSwap|Mem\w+):\s+(\d+)", Path(path).read_bytes())
    }


def is_memory_short() -> bool:
    machine = numbers_in("/proc/meminfo")
    return machine["MemAvailable"] < machine["MemTotal"] * MIN_AVAILABLE_MEMORY


def processes() -> Iterator[tuple[int, dict[str, int]]]:
    for process in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError):  # It has just exited.
            yield process, numbers_in(f"/proc/{process}/status")


def process_tree_memory(root: int) -> int:
    """The bytes that a process and its descendants use, apart from mapped files."""
    statuses = dict(processes())
    children = collections.defaultdict(list)
    for process, status in statuses.items():
        children[status.get("PPid")].append(process)

    # Collect the descendants breadth-first: the loop also visits the processes that it appends.
    family = [root]
    for process in family:
        family += children.pop(process, [])

    # Without a PID namespace, a daemon leaves the process tree, but it can't change its user ID.
    users = {statuses.get(process, {}).get("Uid", 0) for process in family} - {os.getuid()}
    students = {user for user in users if user in STUDENT_USERS}

    kibibytes = 0
    for process, status in statuses.items():
        if process in family or status.get("Uid") in students:
            kibibytes += status.get("RssAnon", 0) + status.get("RssShmem", 0) + status.get("VmSwap", 0)
    return 1024 * kibibytes
