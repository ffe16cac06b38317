"""test_blocked_logs.py: a log output that nobody reads doesn't stop the member, and a slow one loses nothing."""

import contextlib
import json
import os
import signal
import socket
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from harness.api import pb
from harness.members import PATIENCE, Cluster
from harness.servers import KILLED_WITH_SCRIPT, at_end, work_directory

pytestmark = pytest.mark.timeout(5 * PATIENCE)

#: At the debug level, each request logs its key. Escaped, this one takes about 20 KB.
PADDING = b"\xff" * 4000
#: Enough requests to overflow the server's 4 MiB queue.
REQUESTS = 250


def start_logging_to(descriptor, output, *flags):
    """Starts a member whose standard output and standard error are `descriptor`, and closes our copy."""
    (member,) = Cluster(["ours"], [f"--log-outputs={output}", *flags]).members
    open(member.log, "w").close()
    member.process = subprocess.Popen(
        KILLED_WITH_SCRIPT + member.command(), stdout=descriptor, stderr=descriptor, env={}, cwd=work_directory()
    )
    member.wait_until_ready(PATIENCE)
    assert os.get_blocking(descriptor), "the server must not change a descriptor that it shares"
    os.close(descriptor)
    return member


def open_channel(kind):
    """Returns a file to read from, and a descriptor to write to."""
    if kind == "socket":
        reader, writer = (end.detach() for end in socket.socketpair())
    else:
        reader, writer = os.openpty() if kind == "terminal" else os.pipe()
    file = open(reader, "rb")
    at_end(file.close)
    return file, writer


def send_logged_requests(member, count=REQUESTS):
    for number in range(count):
        member.ask("Range", pb.RangeRequest(key=f"key-{number}-".encode() + PADDING), timeout=PATIENCE)


def logged_requests(lines):
    contents = [line.get("request content", "") for line in lines]
    return [int(content.split("-")[1]) for content in contents if "key-" in content]


@pytest.mark.parametrize(
    "kind, output",
    [
        ("pipe", "stderr"),
        pytest.param("terminal", "stdout", marks=pytest.mark.prerelease),
        pytest.param("socket", "stdout", marks=pytest.mark.prerelease),
        pytest.param("pipe", "/dev/fd/1", marks=pytest.mark.prerelease),
    ],
)
def test_a_member_with_a_blocked_output_serves_and_shuts_down(kind, output):
    _, writer = open_channel(kind)
    member = start_logging_to(writer, output, "--log-level=debug")
    send_logged_requests(member)
    assert member.stop() == -signal.SIGTERM


def test_every_line_is_either_written_or_counted_when_the_reader_resumes():
    reader, writer = open_channel("pipe")
    member = start_logging_to(writer, "stdout", "--log-level=debug")
    send_logged_requests(member)

    lines = []
    for text in reader:
        lines.append(json.loads(text))
        if "dropped-lines" in lines[-1]:
            member.process.terminate()
    (warning,) = [line for line in lines if "dropped-lines" in line]
    written = logged_requests(lines)
    assert written == list(range(len(written)))
    # A slow request logs a second line.
    assert warning["dropped-lines"] >= REQUESTS - len(written) > 0
    assert lines[-1]["msg"] == "closed etcd server"


def read_slowly(reader, is_ending):
    """Reads far slower than the member logs. Once it's ending, reads faster, but still slower than it could exit."""
    data = bytearray()
    while chunk := reader.read1(65_536 if is_ending.is_set() else 4096):
        data += chunk
        time.sleep(0.02)
    return [json.loads(line) for line in data.splitlines()]


def stop_with_signal(member):
    member.stop()


def stop_with_fatal_error(member):
    os.truncate(f"{member.directory}/member/snap/db", 0)
    with contextlib.suppress(grpc.RpcError):
        member.ask("Hash")
    assert member.process.wait(PATIENCE) == 1


@pytest.mark.parametrize(
    "count, stop, last_message",
    [
        (50, stop_with_fatal_error, "stopping after a fatal error"),
        pytest.param(REQUESTS, stop_with_signal, "closed etcd server", marks=pytest.mark.prerelease),
    ],
)
def test_a_slow_reader_gets_every_line_including_the_last(count, stop, last_message):
    reader, writer = open_channel("pipe")
    is_ending = threading.Event()
    with ThreadPoolExecutor() as pool, contextlib.ExitStack() as cleanup:
        member = start_logging_to(writer, "stderr", "--log-level=debug")
        cleanup.callback(member.kill)
        reading = pool.submit(read_slowly, reader, is_ending)
        send_logged_requests(member, count)
        is_ending.set()
        stop(member)
        lines = reading.result(PATIENCE)
    assert sorted(set(logged_requests(lines))) == list(range(count))
    assert lines[-1]["msg"] == last_message
