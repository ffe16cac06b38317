"""test_flow_control.py: HTTP/2 windows suit distant clients, and what they admit counts toward the memory budget.

A sender that has used up its window waits a round trip for more. Checking the windows therefore tests latency without a
clock.
"""

import socket
import struct
import subprocess

import pytest
from greedy_clients import LARGE, MB, Connection, metric

from harness.api import METHODS, pb
from harness.clients.http2 import PREFACE, SETTINGS_TYPE, START, WINDOW_UPDATE
from harness.members import PATIENCE, wait_for
from harness.servers import Proxy, Server, at_end, program, work_directory
from harness.workloads.expensive import framed

#: Every HTTP/2 connection starts with this window, which only a WINDOW_UPDATE can raise.
INITIAL_CONNECTION_WINDOW = 65_535


def first_window(incoming):
    """Reads the peer's first frames, and returns how much we may send on a stream without waiting."""
    window_setting_id = 4

    # Keep the first payload of each frame type. A 9-byte frame header starts with a 3-byte length and the type.
    payloads = {}
    while WINDOW_UPDATE not in payloads:
        header = incoming.read(9)
        payloads.setdefault(header[3], incoming.read(int.from_bytes(header[:3], "big")))

    # SETTINGS holds pairs of a 16-bit ID and a 32-bit value. We're limited by both the stream and the connection.
    stream_window = dict(struct.iter_unpack("!HI", payloads[SETTINGS_TYPE]))[window_setting_id]
    return min(stream_window, INITIAL_CONNECTION_WINDOW + int.from_bytes(payloads[WINDOW_UPDATE], "big"))


@pytest.mark.parametrize(
    "size, member_flags, proxy_flags",
    [(LARGE, [], []), (9 * MB, [f"--max-request-bytes={10 * MB}"], [f"--max-send-bytes={10 * MB}"])],
    ids=["default", "raised"],
)
def test_a_large_request_takes_one_round_trip(size, member_flags, proxy_flags):
    member = Server("ours", flags=member_flags).start()
    for server in member, Proxy([member], proxy_flags).start():
        with (
            socket.create_connection(("127.0.0.1", server.port), PATIENCE) as client,
            client.makefile("rb") as incoming,
        ):
            client.sendall(START)
            assert first_window(incoming) > size


def test_a_backup_has_at_least_the_largest_window_of_a_go_client():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(PATIENCE)
        command = [
            program("etcdctl"),
            f"--endpoints=127.0.0.1:{listener.getsockname()[1]}",
            "snapshot",
            "save",
            "backup.db",
        ]
        at_end(subprocess.Popen(command, cwd=work_directory()).kill)
        with listener.accept()[0] as client, client.makefile("rb") as incoming:
            assert incoming.read(len(PREFACE)) == PREFACE
            assert first_window(incoming) >= 16 * MB


@pytest.mark.parametrize(
    "name, message",
    [
        ("Watch", pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k"))),
        ("LeaseKeepAlive", pb.LeaseKeepAliveRequest(ID=1)),
    ],
)
def test_requests_that_wait_in_the_proxy_count_toward_its_budget(name, message):
    # This member is never started, so the requests pile up in the proxy.
    unreachable = Server("ours")
    proxy = Proxy([unreachable]).start()
    client = Connection(proxy).request(METHODS[name].path, message, body=5_000 * framed(message))
    with client.socket:
        wait_for(lambda: metric(proxy, "bytes") > 200_000, "the requests to be counted")
    wait_for(lambda: metric(proxy, "bytes") < 100_000, "their memory to be released")
