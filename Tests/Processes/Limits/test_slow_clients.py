"""test_slow_clients.py: clients that read slowly or not at all do not keep the others waiting for memory."""

import contextlib
import socket
import threading

import grpc
import pytest
from greedy_clients import (
    BUDGET,
    GET,
    GET_SHORT,
    KEYS,
    LARGE,
    LIST,
    MB,
    Connection,
    checked_server,
    measure_count,
    metric,
    start,
    wait_until_released,
)

from harness.api import METHODS, pb
from harness.clients.http2 import DATA, WINDOW_UPDATE, frame
from harness.members import PATIENCE, STEADY, wait_for
from harness.servers import GRPC_OPTIONS, Proxy, Server
from harness.workloads.expensive import call, framed, repeating

#: A WINDOW_UPDATE for the first stream.
ONE_MORE_BYTE = frame(WINDOW_UPDATE, 0, 1, (1).to_bytes(4, "big"))
#: A byte count that no test reaches.
UNLIMITED = 1 << 40
#: Stays below the usual limit of 1,024 open files.
MAX_CONNECTIONS = 900


@pytest.fixture
def server():
    yield from checked_server()


def test_a_client_that_stalls_a_compaction_gets_an_error_that_may_be_retried():
    """The client connects through a TCP relay, which lets us stall its response halfway."""
    server = start("--election-timeout=500")
    options = GRPC_OPTIONS + [("grpc.http2.bdp_probe", 0)]
    relay = socket.create_server(("127.0.0.1", 0))
    with relay, grpc.insecure_channel("%s:%d" % relay.getsockname(), options) as channel:
        response = channel.unary_unary(METHODS["Range"].path).future(LIST.SerializeToString(), timeout=10 * PATIENCE)
        client = relay.accept()[0]
        upstream = socket.create_connection(("127.0.0.1", server.client_port), PATIENCE)

        def copy(source, target, count):
            with contextlib.suppress(OSError):
                while count > 0 and (part := source.recv(1 << 16)):
                    target.sendall(part)
                    count -= len(part)

        # Forward everything the client sends, but only the start of the response.
        threading.Thread(target=copy, args=(client, upstream, UNLIMITED), daemon=True).start()
        copy(upstream, client, 100_000)

        # Overwrite a key that the client hasn't received yet, and compact away the version it was going to get.
        revision = call(server, "Put", pb.PutRequest(key=b"k%07d" % (KEYS - 1))).header.revision
        call(server, "Compact", pb.CompactionRequest(revision=revision, physical=True))
        copy(upstream, client, UNLIMITED)
        client.shutdown(socket.SHUT_RDWR)
        assert response.code() == grpc.StatusCode.UNAVAILABLE, f"the call has ended with {response.code()}"


@contextlib.contextmanager
def trickling(connections, step=ONE_MORE_BYTE):
    """Sends `step` on each connection twice a second, so none of them looks idle.

    By default, it lets the server send one more byte on the first stream. Closes the connections afterward.
    """

    def trickle():
        for connection in connections:
            with contextlib.suppress(OSError):
                connection.socket.sendall(step)

    with repeating(trickle, pause=0.5):
        yield
    for connection in connections:
        connection.socket.close()


@contextlib.contextmanager
def watching(server, key, token=None):
    """Yields a function that waits for the next event and returns its value."""
    with server.channel() as channel, contextlib.ExitStack() as stack:
        request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=key)).SerializeToString()
        responses = channel.stream_stream(METHODS["Watch"].path)(
            iter([request]), timeout=2 * PATIENCE, metadata=token and [("token", token)]
        )
        stack.callback(responses.cancel)
        assert not pb.WatchResponse.FromString(next(responses)).canceled, "the watcher was not created"
        yield lambda: pb.WatchResponse.FromString(next(responses)).events[0].kv.value


def check_large_get(server):
    assert len(call(server, "Range", GET, timeout=PATIENCE).kvs[0].value) == LARGE, "the large value is wrong"


def log_in(server):
    return call(server, "Authenticate", pb.AuthenticateRequest(name="root", password="secret"), timeout=PATIENCE).token


def start_with_auth():
    """A server with auth enabled."""
    server = Server("ours", flags=[*STEADY, f"--max-client-memory-bytes={BUDGET}"]).start()
    call(server, "UserAdd", pb.AuthUserAddRequest(name="root", password="secret"))
    call(server, "UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root"))
    call(server, "AuthEnable", pb.AuthEnableRequest())
    return server


def test_a_large_get_is_served_while_hundreds_of_clients_read_a_byte_at_a_time(server):
    """Most of them wait for memory themselves, and the other client must not wait for all of those."""
    count = 10 * BUDGET // LARGE
    connections = [
        Connection(server, window=0).request(METHODS["Range"].path, GET) for _ in range(min(count, MAX_CONNECTIONS))
    ]
    with trickling(connections):
        wait_for(
            lambda: measure_count(server, "waited") >= len(connections) - BUDGET // LARGE, "that the budget is full"
        )
        check_large_get(server)


@pytest.mark.parametrize("held", ["unread responses", "half a request"])
def test_many_clients_that_each_hold_little_do_not_keep_a_large_response_waiting(server, held):
    if held == "unread responses":
        request = dict(path=METHODS["Range"].path, message=GET_SHORT, times=10)
        step = ONE_MORE_BYTE
    else:
        half = framed(pb.PutRequest(key=b"half", value=bytes(LARGE)))[:60_000]
        request = dict(path=METHODS["Put"].path, message=GET, body=half)
        step = frame(DATA, 0, 1, b"\0")
    connections = []
    with trickling(connections, step):
        # Add clients until they hold three quarters of the budget, or the server starts closing them.
        while (
            metric(server, "bytes") < BUDGET * 3 // 4
            and not measure_count(server, "closed")
            and len(connections) < MAX_CONNECTIONS
        ):
            connections += [Connection(server, window=0).request(**request) for _ in range(20)]
        check_large_get(server)


@pytest.mark.parametrize("clients, streams", [(1, 200), (8, 10)])
def test_a_watcher_gets_its_events_while_others_read_a_byte_at_a_time(server, clients, streams):
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"large"))
    connections = [
        Connection(server, window=0).request(METHODS["Watch"].path, request, times=streams) for _ in range(clients)
    ]
    for connection in connections:
        connection.read_heads()
    with trickling(connections), watching(server, b"large") as next_value:
        for number in range(2):
            call(server, "Put", pb.PutRequest(key=b"large", value=bytes([number]) * LARGE))
            assert next_value() == bytes([number]) * LARGE, "an event is wrong"
        assert clients > 1 or not measure_count(server, "closed"), "one connection was enough to make others wait"


def test_unread_rejections_of_strangers_do_not_stop_the_watcher_of_root():
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k"))
    server = start_with_auth()
    token = log_in(server)
    with watching(server, b"k", token) as next_value:
        # These clients have no token, so each of their watch requests is rejected. They barely read the rejections.
        connections = [
            Connection(server, window=0).request(METHODS["Watch"].path, request, times=12, body=framed(request) * 1_000)
            for _ in range(BUDGET // 4 // MB)
        ]
        with trickling(connections):
            wait_for(lambda: metric(server, 'bytes{use="events"') > BUDGET // 4, "the rejections")
            for value in b"1", b"2":
                call(server, "Put", pb.PutRequest(key=b"k", value=value), token=token)
                assert next_value() == value, "an event is wrong"


def test_a_login_does_not_wait_for_1500_wrong_passwords_even_behind_the_proxy():
    wrong = pb.AuthenticateRequest(name="root", password="wrong")
    server = start_with_auth()
    proxy = Proxy([server]).start()
    for target in proxy, server:
        connection = Connection(target).request(METHODS["Authenticate"].path, wrong, times=1_500)
        with connection.socket:
            while not connection.begun:
                connection.read()
            log_in(target)
            # If the server still holds over 500 KiB of requests, our login has overtaken many of the wrong ones.
            assert metric(target, 'bytes{use="requests"') > 500 << 10, "the login has waited for most of the others"
        wait_until_released(target)


def test_slow_backups_through_the_proxy_do_not_delay_its_large_responses(server):
    # The first proxy has memory for all of them, and the second one for five.
    for budget in 1024 * MB, 28 * MB:
        proxy = Proxy([server], [f"--max-client-memory-bytes={budget}"]).start()
        connections = [
            Connection(proxy, window=0).request(METHODS["Snapshot"].path, pb.SnapshotRequest()) for _ in range(10)
        ]
        with trickling(connections):
            wait_for(lambda: metric(proxy, "bytes") >= 20 * MB, "the backups")
            connections[0].read_heads()
            check_large_get(proxy)
        wait_until_released(proxy)
        proxy.kill()
