"""network.py: a network between the members of a cluster that tests can slow down and break.

Each member advertises a proxy's port instead of its own peer port, so all peer traffic passes through here, with or
without TLS:

    m1 ----> m2's proxy ----> m2          the link from m1 to m2 carries m1's requests, and its replies to m2's requests
       <----            <----             the link from m2 to m1 carries the reverse

A real partition drops packets, and TCP retransmits them until the network recovers or a timeout closes the connection.
Here too, data is never lost in the middle of a connection. It's delayed, possibly until `heal`:

    network.delay(0.025, members, members)           a round-trip time of 50 ms
    network.limit(20 * MBIT, [leader], followers)    the bandwidth of each of these links
    network.delay(math.inf, [leader], followers)     nothing from the leader reaches the followers, not even a FIN
    network.close_links([member], others)            connections between them are closed, and so are new ones
    network.heal()
    network.link(leader, follower).bytes             how much the link has carried

Unlike on a real network, `connect` returns at once, and the connection's first bytes pay for the handshake instead.
There is no slow start, and the proxy's kernel answers TCP keepalives even during a partition.
"""

import asyncio
import collections
import contextlib
import dataclasses
import itertools
import math
import os
import select
import selectors
import socket
import struct
import threading
import time

from harness.members import PATIENCE
from harness.servers import free_ports

#: One Mbit/s, in bytes per second.
MBIT = 125_000
#: The most that a proxy reads at once, and the size of its socket buffers.
CHUNK = 1 << 16
#: Like TCP's window, this bounds the bytes in flight on a connection with latency.
WINDOW = 4 << 20
#: select(2) only accepts file descriptors below this.
FD_SETSIZE = 1024


@dataclasses.dataclass
class Link:
    """One direction between two members, shared by all their connections."""

    delay: float = 0  # one-way latency, in seconds
    bandwidth: float = math.inf  # bytes per second
    is_closed: bool = False
    busy_until: float = 0  # when the chunks queued so far will have been transmitted
    #: The bytes that the sender has transmitted, and the connections that it has opened.
    bytes: int = 0
    connections: int = 0

    @property
    def chunk_size(self):
        """About 5 ms of data, so a bulk transfer doesn't hold up another connection's heartbeats."""
        return int(min(CHUNK, max(500, self.bandwidth / 200)))

    async def transmit(self, size):
        """Waits for the link to carry a chunk.

        Each connection queues one chunk at a time, so they share the bandwidth equally.
        """
        self.bytes += size
        # Up to 10 ms of idle time is credited. Otherwise every late wakeup would cost bandwidth.
        now = time.monotonic()
        self.busy_until = max(self.busy_until, now - 0.01) + size / self.bandwidth
        if self.busy_until > now:
            await asyncio.sleep(self.busy_until - now)

    async def propagate(self, departure):
        """Waits until data that left at this time arrives. A test may change the delay in the meantime."""
        while (left := departure + self.delay - time.monotonic()) > 0:
            await asyncio.sleep(min(left, 0.05))


class Connection:
    """A connection through a proxy. `dialer` is None if no member opened it."""

    def __init__(self, network, dialer, target):
        self.network = network
        self.dialer = dialer
        self.target = target
        #: The link that carries each direction, by whether it's the direction of requests.
        self.links = {True: network.link(dialer, target), False: network.link(target, dialer)}
        self.task = asyncio.current_task()
        #: How the dialer's latest chunk starts. Without TLS, this tells a Raft stream's path.
        self.request = b""
        #: The proxy's sockets: the one it accepted, and then the one it opened.
        self.sockets = []

    def reset(self):
        """Ends the connection with a TCP reset, which is how the kernel closes a socket that may not linger."""
        for one in self.sockets:
            one.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.task.cancel()

    async def run(self, client):
        """Connects to the target, and relays data in both directions until either end closes."""
        self.sockets.append(client)
        self.links[True].connections += 1
        if self.links[True].is_closed:
            return
        # The SYN and its answer.
        for link in self.links.values():
            await link.propagate(time.monotonic())
        with proxy_socket() as server:
            self.sockets.append(server)
            await self.network.loop.sock_connect(server, ("127.0.0.1", self.target.peer_port))
            async with asyncio.TaskGroup() as tasks:
                for source, sink, is_request in (client, server, True), (server, client, False):
                    line = DelayLine()
                    tasks.create_task(self.receive(source, line, is_request))
                    tasks.create_task(self.deliver(line, sink, is_request))

    async def receive(self, source, line, is_request):
        """Reads only as fast as the link and the receiver allow, so the sender feels backpressure."""
        with contextlib.suppress(OSError):
            while data := await self.network.loop.sock_recv(source, self.links[is_request].chunk_size):
                if is_request:
                    self.request = data[:100]
                    self.network.snapshots[self.target.advertised_port] += data.startswith(b"POST /raft/snapshot ")
                link = self.links[is_request]
                await link.transmit(len(data))
                await line.put(data, WINDOW if 0 < link.delay < math.inf else CHUNK)
        await line.put(b"", math.inf)

    async def deliver(self, line, sink, is_request):
        """Forwards each chunk once its latency has elapsed, and ends the connection at an empty one."""
        while True:
            departure, data = await line.get()
            await self.links[is_request].propagate(departure)
            if not data:
                return self.task.cancel()
            # If the receiver is gone, the sender finds out through the opposite link.
            with contextlib.suppress(OSError):
                await self.network.loop.sock_sendall(sink, data)


class DelayLine:
    """The chunks in flight in one direction of a connection, with their departure times.

    An empty chunk closes the connection.
    """

    def __init__(self):
        self.chunks = asyncio.Queue()
        self.size = 0
        self.has_shrunk = asyncio.Event()

    async def put(self, data, capacity):
        """Queues a chunk, then waits until fewer than `capacity` bytes are in flight."""
        self.chunks.put_nowait((time.monotonic(), data))
        self.size += len(data)
        while self.size >= capacity:
            self.has_shrunk.clear()
            await self.has_shrunk.wait()

    async def get(self):
        departure, data = await self.chunks.get()
        self.size -= len(data)
        self.has_shrunk.set()
        return departure, data


class Network:
    """The proxies of all members of a cluster. They listen on `host` and run in one thread."""

    def __init__(self, host="127.0.0.1"):
        self.host = host
        self.listeners = {}  # member: socket
        self.links = {}  # (sender, receiver): Link
        self.connections = set()
        self.last_dial = None, 0  # a member and its file descriptor
        self.snapshots = collections.Counter()  # advertised port: how many snapshots were sent to it without TLS
        self.loop = asyncio.SelectorEventLoop(PreciseSelector())
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()

    def run(self, work):
        """Runs a coroutine on the proxy thread, and waits for its result."""
        return asyncio.run_coroutine_threadsafe(work, self.loop).result(PATIENCE)

    def link(self, sender, receiver):
        return self.links.setdefault((sender, receiver), Link())

    def proxy(self, member):
        """Starts a proxy for a member, and returns the port that the member must advertise."""
        (port,) = free_ports(1)
        self.listeners[member] = listener = proxy_socket()
        listener.bind((self.host, port))
        listener.listen(1024)
        self.loop.call_soon_threadsafe(self.loop.add_reader, listener, self.accept, member)
        return port

    def accept(self, target):
        with contextlib.suppress(BlockingIOError, ConnectionError):
            while True:
                self.loop.create_task(self.serve(self.listeners[target].accept()[0], target))

    async def serve(self, client, target):
        with client, contextlib.suppress(OSError):
            client.setblocking(False)
            connection = Connection(self, self.find_dialer(client), target)
            self.connections.add(connection)
            try:
                await connection.run(client)
            finally:
                self.connections.discard(connection)

    def find_dialer(self, client):
        """The member whose process holds the other end of an accepted connection, or None."""
        addresses = client.getpeername(), client.getsockname()
        socket_link = f"socket:[{socket_inode(*addresses)}]"
        # Connections come in bursts, so we start next to the previous one.
        last_member, last_descriptor = self.last_dial
        for member in sorted(self.listeners, key=lambda one: one is not last_member):
            if not (process := member.process):
                continue
            with contextlib.suppress(OSError):
                for descriptor in descriptors(process, near=last_descriptor):
                    with contextlib.suppress(OSError):
                        if os.readlink(f"/proc/{process.pid}/fd/{descriptor}") == socket_link:
                            self.last_dial = member, descriptor
                            return member
        if not socket_inode(*addresses):
            # We can't tell whose data this is, and forwarding it might cross a partition.
            raise ConnectionAbortedError("the dialer has already closed its socket")
        return None

    def for_connections(self, members, others, action):
        """Calls `action` on the proxy thread for each connection between the two groups, whichever side dialed."""

        async def visit():
            for one in self.connections:
                if one.dialer in members and one.target in others or one.dialer in others and one.target in members:
                    action(one)

        self.run(visit())

    # ---- Faults

    def delay(self, seconds, senders, receivers):
        """Sets the one-way latency from these members to those."""
        for pair in itertools.product(senders, receivers):
            self.link(*pair).delay = seconds

    def limit(self, bytes_per_second, senders, receivers):
        """Sets the bandwidth from each of these members to each of those."""
        for pair in itertools.product(senders, receivers):
            self.link(*pair).bandwidth = bytes_per_second

    def isolate(self, member, others):
        """Separates a member from the others, in both directions."""
        self.delay(math.inf, [member], others)
        self.delay(math.inf, others, [member])

    def close_connections(self, members, others, path=b""):
        """Closes the current connections between these members and those, or only the streams with this path.

        They can reconnect at once.
        """
        self.for_connections(
            members, others, lambda connection: path in connection.request and connection.task.cancel()
        )

    def reset_connections(self, members, others):
        """Resets the current connections between these members and those. They can reconnect at once."""
        self.for_connections(members, others, Connection.reset)

    def silence_connections(self, members, others):
        """Leaves the current connections open, but they never carry anything again, as after a power failure.

        New ones work.
        """
        self.for_connections(
            members, others, lambda connection: connection.links.update(dict.fromkeys(connection.links, Link(math.inf)))
        )

    def close_links(self, members, others):
        """Closes all connections between these members and those, now and until `heal`."""
        for one, other in itertools.product(members, others):
            self.link(one, other).is_closed = self.link(other, one).is_closed = True
        self.close_connections(members, others)

    def open_links(self, members, others):
        """Undoes `close_links`, but keeps the latency and the bandwidth."""
        for one, other in itertools.product(members, others):
            self.link(one, other).is_closed = self.link(other, one).is_closed = False

    def heal(self):
        """Reopens every link, and removes its latency and bandwidth limit."""
        for link in list(self.links.values()):
            link.delay = 0
            link.bandwidth = math.inf
            link.is_closed = False

    def close(self):
        async def end_connections():
            for listener in self.listeners.values():
                self.loop.remove_reader(listener)
                listener.close()
            while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
                for task in tasks:
                    task.cancel()
                await asyncio.wait(tasks)

        if self.thread.is_alive():
            self.run(end_connections())
            self.loop.call_soon_threadsafe(self.loop.stop)
            self.thread.join()
            self.loop.close()


class PreciseSelector(selectors.DefaultSelector):
    """epoll rounds timeouts up to a millisecond, which would double a 2 ms round trip.

    select doesn't, but only takes low descriptors.
    """

    def select(self, timeout=None):
        if timeout and self.fileno() < FD_SETSIZE:
            select.select([self], [], [], timeout)
            timeout = 0
        return super().select(timeout)


def proxy_socket():
    """A socket with small buffers and Ethernet's segment size.

    With loopback's 64 KB segments, Linux would give the member at the other end a send buffer of several megabytes.
    """
    new = socket.socket()
    new.setblocking(False)
    new.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    new.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, CHUNK)
    new.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, CHUNK)
    new.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1460)
    new.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return new


def descriptors(process, near):
    """The file descriptors to search, likeliest first.

    Listing hundreds of them for each new connection would stall the proxy.
    """
    yield from range(near + 1, near + 4)
    yield from sorted(map(int, os.listdir(f"/proc/{process.pid}/fd")), key=lambda one: abs(one - near))


def socket_inode(local, remote):
    """The inode of the TCP socket with these addresses, or 0.

    We try sock_diag(7) first, because /proc/net/tcp takes milliseconds.
    """
    netlink_sock_diag = 4
    sock_diag_by_family = 20
    nlm_f_request = 1
    all_ones = 0xFFFF_FFFF

    # struct inet_diag_req_v2: the family, protocol and a mask of TCP states, then both ports, both addresses, the
    # interface and a cookie. All ones means any state, and no cookie.
    query = struct.pack("=BBxxI", socket.AF_INET, socket.IPPROTO_TCP, all_ones) + struct.pack(
        "!HH16s16s4xII",
        local[1],
        remote[1],
        socket.inet_aton(local[0]),
        socket.inet_aton(remote[0]),
        all_ones,
        all_ones,
    )
    with contextlib.suppress(OSError), socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, netlink_sock_diag) as kernel:
        # The 16-byte netlink header starts with the total length, the message type and the flags.
        kernel.send(struct.pack("=IHH8x", 16 + len(query), sock_diag_by_family, nlm_f_request) + query)
        # The reply has its type at offset 4 and the inode at offset 84. An error has another type and may be shorter.
        kind, inode = struct.unpack_from("=4xH78xI", kernel.recv(4096).ljust(88))
        if kind == sock_diag_by_family:
            return inode

    # Columns 1 and 2 are the local and remote addresses in hex, and column 9 is the inode.
    with open("/proc/net/tcp") as table:
        for row in map(str.split, table):
            if row[1].endswith(f":{local[1]:04X}") and row[2].endswith(f":{remote[1]:04X}"):
                return int(row[9])
    return 0
