"""network.py: a network between the members of a cluster that tests can break.

Each member advertises the port of a proxy instead of its own peer port, so that all traffic between members passes through here:

    m1 ----> proxy of m2 ----> m2          data from m1 to m2: requests of m1, and replies to requests of m2
       <----             <----             data from m2 to m1: the reverse

A real partition loses packets, and TCP sends them again until the network works or a timeout closes the connection.
Here too, data is never lost in the middle of a connection. It is delayed, possibly until `heal`:

    network.delay(math.inf, [leader], followers)     nothing from the leader arrives at the followers
    network.close_links([member], others)            connections between them are closed, and so are new ones
    network.heal()

A proxy knows which member opened a connection from the header field X-PeerURLs, which etcd sends with each Raft request. Requests
without it (for versions, or to measure the round-trip time) are never delayed.
"""
import asyncio
import collections
import math
import re
import threading
import time

from harness.members import PATIENCE
from harness.servers import free_ports

SENDER = re.compile(rb"^X-PeerURLs: *https?://127\.0\.0\.1:(\d+)", re.IGNORECASE | re.MULTILINE)


class Connection:
    """A connection through a proxy. Members are identified by their advertised port."""

    def __init__(self, target, client, server):
        self.dialer, self.target = None, target
        self.client, self.server = client, server

    def abort(self):
        for writer in (self.client, self.server):
            writer.transport.abort()


class Network:
    """The proxies of all members of a cluster. They run in one thread."""

    def __init__(self):
        self.delays = {}  # (sender, receiver): seconds
        self.closed = set()  # (dialer, target)
        self.connections = set()
        self.snapshots = collections.Counter()  # receiver: how many snapshots were sent to it
        self.loop = asyncio.new_event_loop()
        self.listeners = []
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()

    def run(self, work):
        return asyncio.run_coroutine_threadsafe(work, self.loop).result(PATIENCE)

    def proxy(self, member):
        """Starts a proxy for a member, and returns the port that the member must advertise."""
        port, = free_ports(1)
        listener = asyncio.start_server(lambda reader, writer: self.serve(reader, writer, port, member.peer_port), "127.0.0.1", port)
        self.listeners.append(self.run(listener))
        return port

    async def serve(self, reader, writer, port, peer_port):
        try:
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", peer_port)
        except OSError:
            writer.transport.abort()
            return
        connection = Connection(port, writer, far_writer)
        self.connections.add(connection)
        try:
            await asyncio.gather(self.forward(connection, reader, far_writer, True), self.forward(connection, far_reader, writer, False))
        except OSError:
            pass
        finally:
            connection.abort()
            self.connections.discard(connection)

    async def forward(self, connection, reader, writer, is_request):
        """Copies the data of one direction until the connection ends."""
        while data := await reader.read(1 << 16):
            arrival = time.monotonic()
            if is_request and not connection.dialer and (sender := SENDER.search(data)):
                connection.dialer = int(sender[1])
            if is_request and data.startswith(b"POST /raft/snapshot "):
                self.snapshots[connection.target] += 1
            if (connection.dialer, connection.target) in self.closed:
                break
            way = (connection.dialer, connection.target) if is_request else (connection.target, connection.dialer)
            while time.monotonic() < arrival + self.delays.get(way, 0):
                await asyncio.sleep(0.01)
            writer.write(data)
            await writer.drain()
        connection.abort()

    # ---- Faults

    def delay(self, seconds, senders, receivers):
        """Delays all data from these members to those."""
        self.delays |= {(one.advertised_port, other.advertised_port): seconds for one in senders for other in receivers}

    def isolate(self, member, others):
        """Separates a member from the others, in both directions."""
        self.delay(math.inf, [member], others)
        self.delay(math.inf, others, [member])

    def close_links(self, members, others):
        """Closes all connections between these members and those, now and until `heal`."""
        pairs = {(one.advertised_port, other.advertised_port) for one in members for other in others}
        self.closed |= pairs | {(other, one) for one, other in pairs}

        async def abort():
            for connection in self.connections:
                if (connection.dialer, connection.target) in self.closed:
                    connection.abort()
        self.run(abort())

    def heal(self):
        self.delays, self.closed = {}, set()

    def close(self):
        async def end_connections():
            for listener in self.listeners:
                listener.close()
            while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
                for task in tasks:
                    task.cancel()
                await asyncio.wait(tasks)

        if self.thread.is_alive():
            # Python 3.11 reports each cancelled connection as an error.
            self.loop.set_exception_handler(lambda *_: None)
            self.run(end_connections())
            self.loop.call_soon_threadsafe(self.loop.stop)
            self.thread.join()
            self.loop.close()
