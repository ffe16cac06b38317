"""test_busy_connection.py: one client may do much on one connection.

    python3 test_busy_connection.py

The server limits what a single connection can cost it (Sources/Net/HTTP/Limits/HTTPLimits.swift). An API server of Kubernetes uses only
one connection for everything, so these limits must not stop it:

    events    hundreds of events for a watcher written in Go, which sends a PING after nearly every one
    watches   thousands of short watches, each of which ends with an RST_STREAM
    lists     hundreds of lists at once, which wait until the client's flow-control window opens
    errors    thousands of streams that end with an error, and that a client written in Go then resets
    cancels   thousands of requests that get no reply in time, so the client gives up all of them at once
    pages     large JSON replies, which are requested without waiting for the ones before

etcd and our server must both complete all of it. Then a crowd of clients opens more connections than a server may have
open files, and some files must remain for its data. Finally, the servers must stop in time, although the client opens
another watch before it knows about that.
"""
import contextlib
import os
import socket
import subprocess
import threading
import time

from harness import results
from harness.api import METHODS, pb
from harness.idle import wait_idle
from harness.servers import ETCDCTL, Server

EVENTS, WATCHES, LISTS, ERRORS, CANCELS = 400, 3000, 300, 2000, 4000
#: How many files the servers may have open.
FILES = 300


def events(server, channel):
    """Returns the number of events that etcd's etcdctl prints."""
    watch = subprocess.Popen([ETCDCTL, f"--endpoints={server.address}", "watch", "--prefix", "busy/"], stdout=subprocess.PIPE,
                             stderr=subprocess.STDOUT, text=True, env={**os.environ, "ETCDCTL_API": "3"})
    timer = threading.Timer(60, watch.kill)
    timer.start()
    put = channel.unary_unary(METHODS["Put"].path)
    # Until the first event arrives, the watcher may not exist.
    lines, started = [], threading.Event()

    def read():
        for line in watch.stdout:
            lines.append(line)
            started.set()

    reader = threading.Thread(target=read)
    reader.start()
    while not started.wait(0.1):
        put(pb.PutRequest(key=b"busy/first").SerializeToString())
    for number in range(EVENTS):
        put(pb.PutRequest(key=b"busy/%d" % number, value=b"1").SerializeToString())
    while reader.is_alive() and f"busy/{EVENTS - 1}\n" not in lines:
        reader.join(0.1)
    watch.kill()
    timer.cancel()
    reader.join()
    return len({line for line in lines if line.startswith("busy/") and line != "busy/first\n"})


class Connection:
    """An HTTP/2 connection whose frames are sent as the scenarios need them."""

    def __init__(self, server):
        self.socket = socket.create_connection(("127.0.0.1", server.client_port), 60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.received = self.socket.makefile("rb", 1 << 20)
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        # The initial window of each stream is 1 MiB, and that of the connection 64 KiB.
        self.send(4, 0, 0, b"\0\4\0\x10\0\0")

    def send(self, kind, flags, stream, payload):
        self.socket.sendall(len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload)

    def open_window(self):
        """Allows the server to send 1 GiB on the connection."""
        self.send(8, 0, 0, (1 << 30).to_bytes(4, "big"))

    def start(self, stream, name):
        fields = {b":method": b"POST", b":scheme": b"http", b":path": METHODS[name].path.encode(), b"te": b"trailers",
                  b"content-type": b"application/grpc"}
        self.send(1, 4, stream, b"".join(b"\0" + bytes([len(key)]) + key + bytes([len(value)]) + value for key, value in fields.items()))

    def call(self, stream, name, message, is_end):
        self.start(stream, name)
        body = message.SerializeToString()
        self.send(0, is_end, stream, b"\0" + len(body).to_bytes(4, "big") + body)

    def frame(self):
        """The type, flags and payload of the next frame. The type is None at the end of the connection."""
        start = self.received.read(9)
        if len(start) < 9:
            return None, 0, b""
        return start[3], start[4], self.received.read(int.from_bytes(start[:3], "big"))


def watches(server, _):
    """Returns the number of watchers that are created. Each is cancelled immediately afterwards."""
    connection = Connection(server)
    connection.open_window()
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"key"))
    for count in range(WATCHES):
        connection.call(2 * count + 1, "Watch", request, is_end=False)
        kind = 1
        while kind not in (None, 0, 7):
            kind, _, payload = connection.frame()
        if kind != 0:
            return f"{count}, then {payload[8:].decode() or 'the end of the connection'}"
        connection.send(3, 0, 2 * count + 1, b"\0\0\0\x08")
    return WATCHES


def errors(server, _):
    """Returns the number of errors that arrive. The client has not closed its side of the streams."""
    connection = Connection(server)
    for count in range(ERRORS):
        connection.call(2 * count + 1, "Range", pb.RangeRequest(), is_end=False)
        kind, flags = 4, 0
        while kind not in (None, 7) and not (kind == 1 and flags & 1):
            kind, flags, _ = connection.frame()
        if kind != 1:
            return count
        connection.send(3, 0, 2 * count + 1, bytes(4))
    return ERRORS


def cancels(server, _):
    """Returns the number of cancelled requests after which the connection can still be used."""
    connection = Connection(server)
    streams = range(1, 2 * CANCELS, 2)
    for stream in streams:
        connection.start(stream, "Range")  # Without a message, there is no reply.
    time.sleep(0.5)
    for stream in streams:
        connection.send(3, 0, stream, b"\0\0\0\x08")
    connection.call(2 * CANCELS + 1, "Range", pb.RangeRequest(key=b"key"), is_end=True)
    kind = 4
    while kind not in (None, 0, 7):
        kind, _, _ = connection.frame()
    return CANCELS if kind == 0 else 0


def lists(server, channel):
    """Returns the number of lists that arrive. The client opens its window only when all of them wait."""
    put = channel.unary_unary(METHODS["Put"].path)
    for number in range(9):
        put(pb.PutRequest(key=b"list/%d" % number, value=bytes(100_000)).SerializeToString())
    connection = Connection(server)
    for count in range(LISTS):
        if count == LISTS - 1:
            time.sleep(1)  # The replies to all others wait now.
        connection.call(2 * count + 1, "Range", pb.RangeRequest(key=b"list/", range_end=b"list0"), is_end=True)
    connection.open_window()
    complete = rejected = 0
    while complete + rejected < LISTS:
        kind, flags, _ = connection.frame()
        complete += kind == 1 and flags & 1
        rejected += kind == 3
        if kind is None:
            break
    return complete


def pages(server, channel):
    """Returns the number of JSON replies that arrive on one connection."""
    put = channel.unary_unary(METHODS["Put"].path)
    for number in range(20):
        put(pb.PutRequest(key=b"page/%d" % number, value=bytes(100_000)).SerializeToString())
    # From page/ to page0.
    body = '{"key":"cGFnZS8=","range_end":"cGFnZTA="}'
    received = b""
    with socket.create_connection(("127.0.0.1", server.client_port), 60) as client, contextlib.suppress(TimeoutError):
        for connection in ("keep-alive", "keep-alive", "close"):
            client.sendall(f"POST /v3/kv/range HTTP/1.1\r\nHost: localhost\r\nConnection: {connection}\r\n"
                           f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        while part := client.recv(1 << 20):
            received += part
    return received.count(b"HTTP/1.1 200 OK")


def crowd(server, _):
    """Opens more connections than the server may have open files. Returns 1 if it can still open 100 files."""
    with contextlib.ExitStack() as clients:
        for _ in range(FILES + 100):
            clients.enter_context(socket.create_connection(("127.0.0.1", server.client_port), 60))
        time.sleep(0.5)
        return int(len(os.listdir(f"/proc/{server.pid}/fd")) <= FILES - 100)


def stops(server, _):
    """Returns 1 if the server stops without waiting for a watch that begins during the shutdown."""
    # While the server has too many open files, because of `crowd`, it rejects new clients.
    while len(os.listdir(f"/proc/{server.pid}/fd")) > FILES // 4:
        time.sleep(0.01)
    connection = Connection(server)
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"key"))
    connection.call(1, "Watch", request, is_end=False)
    kind = 1
    while kind != 0:
        kind, _, _ = connection.frame()
    server.process.terminate()
    while kind not in (None, 7):
        kind, _, _ = connection.frame()
    with contextlib.suppress(OSError):  # The real server has closed the connection.
        connection.call(3, "Watch", request, is_end=False)
    # A server that waits for the watch is idle for 7 s, the time that requests have.
    return int(wait_idle(4, server.pid, until=lambda: server.process.poll() is not None))


def main():
    for kind in ("real", "ours"):
        server = Server(kind)
        server.under = ["prlimit", f"--nofile={FILES}:{FILES}"]
        server.start()
        with server.channel() as channel:
            for scenario, wanted in ((events, EVENTS), (watches, WATCHES), (errors, ERRORS), (cancels, CANCELS), (lists, LISTS),
                                     (pages, 3), (crowd, 1), (stops, 1)):
                found = scenario(server, channel)
                results.check(found == wanted, f"{kind}: {scenario.__name__}: {found} of {wanted}")
        server.stop()
    results.finish()


if __name__ == "__main__":
    main()
