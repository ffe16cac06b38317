"""test_grpc_calls.py: Python's official gRPC client makes all four kinds of calls to our network modules.

The messages are plain bytes, because this tests gRPC itself and not etcd's API.
"""

import threading
import time
from pathlib import Path

import grpc
import pytest

from harness.members import PATIENCE
from harness.servers import at_end

Code = grpc.StatusCode
#: The largest message that the server accepts, in bytes.
LIMIT = 4 << 20


@pytest.fixture(params=["plain", "tls"])
def server(request, netserver):
    """The server with TLS has the same limit by default."""
    return netserver(certificate="server") if request.param == "tls" else netserver("--limit", f"receive={LIMIT}")


class Client:
    """A channel with a stub for each method of netserver's test service."""

    def __init__(self, server, options=(("grpc.max_receive_message_length", -1),), compression=None):
        if server.context:
            credentials = grpc.ssl_channel_credentials(Path("ca.pem").read_bytes())
            self.channel = grpc.secure_channel(f"localhost:{server.port}", credentials, options, compression)
        else:
            self.channel = grpc.insecure_channel(server.address, options, compression)
        at_end(self.channel.close)
        self.echo = self.channel.unary_unary("/test.Test/Unary")
        self.fail = self.channel.unary_unary("/test.Test/Fail")
        self.server_stream = self.channel.unary_stream("/test.Test/ServerStream")
        self.client_stream = self.channel.stream_unary("/test.Test/ClientStream")
        self.bidi_stream = self.channel.stream_stream("/test.Test/Bidi")
        self.sleep = self.channel.stream_stream("/test.Test/Sleep")


@pytest.fixture
def client(server):
    return Client(server)


def error_of(function, *arguments):
    """Returns the status code and message of a call that must fail."""
    with pytest.raises(grpc.RpcError) as raised:
        function(*arguments)
    return raised.value.code(), raised.value.details()


def test_messages_up_to_the_limit_come_back_and_a_larger_one_is_rejected(client):
    # The sizes include HTTP/2's default frame size (16,384) and both sides of its default window (65,535).
    for message in (b"hello", *(b"x" * size for size in (0, 16384, 65535, 65536, 1_000_000, LIMIT))):
        assert client.echo(message) == message
    assert error_of(client.echo, b"x" * (LIMIT + 1)) == (
        Code.RESOURCE_EXHAUSTED,
        "grpc: received message larger than max (4194305 vs. 4194304)",
    )


def test_metadata_goes_in_both_directions(client):
    _, call = client.echo.with_call(b"m", metadata=[("echo", "there")])
    assert dict(call.trailing_metadata())["echo"] == "there"


def test_gzip_works_in_both_directions(server):
    assert Client(server, compression=grpc.Compression.Gzip).echo(b"z" * 100_000) == b"z" * 100_000


def test_each_status_arrives_with_its_message(client):
    for code in Code:
        if code is not Code.OK:
            assert error_of(client.fail, f"{code.value[0]} an error: 100% ä".encode()) == (code, "an error: 100% ä")


def test_an_unknown_method_is_named(client):
    assert error_of(client.channel.unary_unary("/test.Test/Missing"), b"") == (
        Code.UNIMPLEMENTED,
        "unknown method Missing for service test.Test",
    )


def test_streams_of_all_three_kinds_carry_all_messages(client):
    # ServerStream takes "COUNT SIZE", and ClientStream replies with "COUNT TOTAL_BYTES".
    assert [len(message) for message in client.server_stream(b"1000 100")] == [100] * 1000
    assert sum(map(len, client.server_stream(b"50 1000000"))) == 50_000_000
    assert client.client_stream(iter([b"x" * 10] * 1000)) == b"1000 10000"
    messages = [bytes([number]) for number in range(200)]
    assert list(client.bidi_stream(iter(messages))) == messages


def test_client_and_server_can_take_turns(client):
    messages = [b"%d" % number for number in range(20)]
    received = []
    turn = threading.Semaphore(0)

    def one_by_one():
        for message in messages:
            yield message
            turn.acquire()

    for message in client.bidi_stream(one_by_one(), timeout=PATIENCE):
        received.append(message)
        turn.release()
    assert received == messages


def test_a_call_ends_at_its_deadline(client):
    begin = time.monotonic()
    assert error_of(list, client.sleep(iter([b"x"]), timeout=0.3))[0] is Code.DEADLINE_EXCEEDED
    assert time.monotonic() - begin > 0.25


def test_a_call_can_be_cancelled(client):
    call = client.sleep(iter([b"x"]))
    assert client.echo(b"before") == b"before"
    call.cancel()
    assert error_of(list, call)[0] is Code.CANCELLED
    assert client.echo(b"after") == b"after"


def test_2000_concurrent_calls_get_their_own_replies(client):
    messages = [b"%d" % number for number in range(2000)]
    calls = [client.echo.future(message) for message in messages]
    assert [call.result() for call in calls] == messages


def test_a_slow_reader_delays_no_other_call_and_receives_everything(client):
    slow = client.server_stream(b"200 100000")
    next(slow)
    assert client.echo(b"quick", timeout=PATIENCE) == b"quick"
    assert sum(1 for _ in slow) == 199


def test_a_client_that_pings_too_often_is_disconnected_and_logged(server):
    client = Client(
        server,
        [
            ("grpc.keepalive_time_ms", 100),
            ("grpc.keepalive_timeout_ms", 60_000),
            ("grpc.keepalive_permit_without_calls", 1),
            ("grpc.http2.max_pings_without_data", 0),
            ("grpc.http2.min_ping_interval_without_data_ms", 100),
            ("grpc.enable_retries", 0),
        ],
    )
    assert error_of(list, client.sleep(iter([b"x"]), timeout=PATIENCE))[0] is Code.UNAVAILABLE
    server.wait_for_line("too_many_pings")
