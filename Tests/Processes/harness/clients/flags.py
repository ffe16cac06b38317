"""flags.py: probes a server's configuration through its HTTP endpoints, its metrics and the clients it accepts."""

import base64
import json
import re
import ssl
import time
import urllib.error
import urllib.request


def request(port, path, body=None, context=None, **headers):
    """Returns the status, body and headers of an HTTP response. A `body` is posted as JSON."""
    data = None if body is None else json.dumps(body).encode()
    scheme = "https" if context else "http"
    wanted = urllib.request.Request(
        f"{scheme}://127.0.0.1:{port}{path}", data, {key.replace("_", "-"): value for key, value in headers.items()}
    )
    try:
        with urllib.request.urlopen(wanted, timeout=20, context=context) as reply:
            return reply.status, reply.read().decode(), reply.headers
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode(), error.headers


def put(server, value="v", key="k"):
    words = {"key": base64.b64encode(key.encode()).decode(), "value": base64.b64encode(value.encode()).decode()}
    return request(server.port, "/v3/kv/put", words)


def metric(server, name):
    return sum(
        float(value) for value in re.findall(rf"^{name}(?:{{.*}})? (\S+)$", request(server.port, "/metrics")[1], re.M)
    )


def is_accepted(port, *certificate, version=None, path="/version"):
    """Whether a server accepts a client with this certificate or this version of TLS."""
    context = ssl._create_unverified_context()
    if certificate:
        context.load_cert_chain(*certificate)
    if version:
        context.minimum_version = context.maximum_version = version
    try:
        return request(port, path, context=context)[0] == 200
    except OSError:
        return False


def read_frames(connection, patience):
    """Lists the type, flags and payload of each HTTP/2 frame that arrives within `patience` seconds.

    The list ends with None if the server closes the connection.
    """
    found = []
    rest = b""
    end = time.monotonic() + patience
    while (left := end - time.monotonic()) > 0:
        connection.settimeout(left)
        try:
            rest += (part := connection.recv(65536))
        except TimeoutError:
            break
        except OSError:
            part = b""
        if not part:
            return found + [None]
        while len(rest) >= 9 and len(rest) >= 9 + (length := int.from_bytes(rest[:3], "big")):
            found.append((rest[3], rest[4], rest[9 : 9 + length]))
            rest = rest[9 + length :]
    return found
