"""proxy_clients.py: clients for test_grpc_proxy.py. Their connections and calls are closed when the test ends."""

import queue
import re
import subprocess
import urllib.error
import urllib.request

import grpc

from harness.api import METHODS, pb
from harness.members import PATIENCE
from harness.servers import ETCDCTL, GRPC_OPTIONS, at_end


class Client:
    """One connection, with the token of a user."""

    def __init__(self, server, token=None, options=()):
        self.channel = grpc.insecure_channel(server.address, GRPC_OPTIONS + list(options))
        self.metadata = [("token", token)] if token else []
        at_end(self.channel.close)

    def ask(self, call, **fields):
        method = METHODS[call]
        request = method.request(**fields).SerializeToString()
        return method.response.FromString(
            self.channel.unary_unary(method.path)(request, timeout=PATIENCE, metadata=self.metadata)
        )

    def put(self, key, value=b"", **fields):
        """Puts a key and returns the new revision."""
        return self.ask("Put", key=key, value=value, **fields).header.revision

    def values(self, key, **fields):
        return [pair.value for pair in self.ask("Range", key=key, **fields).kvs]

    def error(self, call, **fields):
        """Makes a call that's expected to fail, and returns its error message."""
        try:
            return f"no error: {self.ask(call, **fields)}"
        except grpc.RpcError as error:
            return error.details()


class Stream:
    """A bidirectional stream. It only reads when `next` is called."""

    def __init__(self, client, call, metadata=()):
        self.method = METHODS[call]
        #: The encoded requests to send. None closes our side of the stream.
        self.requests = queue.Queue()
        self.call = client.channel.stream_stream(self.method.path)(
            iter(self.requests.get, None), timeout=3 * PATIENCE, metadata=client.metadata + list(metadata)
        )
        at_end(self.close)

    def send(self, **fields):
        self.requests.put(self.method.request(**fields).SerializeToString())
        return self

    def next(self):
        return self.method.response.FromString(next(self.call))

    def close(self):
        self.requests.put(None)
        self.call.cancel()


class Watch(Stream):
    """A watch stream that starts with one watcher. `created` is the response to creating it."""

    def __init__(self, client, key, metadata=(), **fields):
        super().__init__(client, "Watch", metadata)
        self.created = self.add(key, **fields).next()

    def add(self, key, **fields):
        """Requests another watcher on this stream, without waiting for the response."""
        return self.send(create_request=pb.WatchCreateRequest(key=key, **fields))

    def until(self, revision):
        """The revisions of all events up to this one."""
        revisions = []
        while not revisions or revisions[-1] < revision:
            reply = self.next()
            assert not reply.canceled, reply
            revisions += [event.kv.mod_revision for event in reply.events]
        return [seen for seen in revisions if seen <= revision]


def page(server, path, scheme="http", context=None):
    """Returns the status and body of an HTTP GET, even if it's an error."""
    try:
        with urllib.request.urlopen(
            f"{scheme}://{server.address}{path}", timeout=PATIENCE, context=context
        ) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def metric(server, name, path="/metrics"):
    """The sum of a Prometheus metric over all its labels."""
    return sum(
        float(line.split()[-1]) for line in page(server, path)[1].splitlines() if re.match(rf"{name}[ {{]", line)
    )


def proxy_metric(proxy, name):
    """A metric of the proxy itself."""
    return metric(proxy, "etcd_grpc_proxy_" + name, "/proxy/metrics")


def watchers(cluster):
    """The total number of watchers on the members."""
    return sum(metric(member, "etcd_debugging_mvcc_watcher_total") for member in cluster.members)


def etcdctl(proxy, *words, text=""):
    """Runs etcd's etcdctl through the proxy with `text` as its stdin. Returns everything it prints."""
    result = subprocess.run(
        [
            ETCDCTL,
            f"--endpoints={proxy.address}",
            f"--command-timeout={PATIENCE}s",
            f"--dial-timeout={PATIENCE}s",
            *words,
        ],
        input=text,
        capture_output=True,
        text=True,
        env={},
        timeout=2 * PATIENCE,
    )
    return result.stdout + result.stderr
