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
    http_request = urllib.request.Request(
        f"{scheme}://127.0.0.1:{port}{path}", data, {key.replace("_", "-"): value for key, value in headers.items()}
    )
    try:
        with urllib.request.urlopen(http_request, timeout=20, context=context) as reply:
            return reply.status, reply.read().decode(), reply.headers
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode(), error.headers


def put(server, value="v", key="k"):
    """Puts a key through the JSON gateway."""
    body = {"key": base64.b64encode(key.encode()).decode(), "value": base64.b64encode(value.encode()).decode()}
    return request(server.port, "/v3/kv/put", body)


def metric(server, name):
    """A Prometheus metric's value, summed over all its labels."""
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
    frames = []
    buffer = b""
    deadline = time.monotonic() + patience
    while (left := deadline - time.monotonic()) > 0:
        connection.settimeout(left)
        try:
            buffer += (chunk := connection.recv(65536))
        except TimeoutError:
            break
        except OSError:
            chunk = b""
        if not chunk:
            return frames + [None]
        # Consume the complete frames. The 9-byte header holds the length (3 bytes), type, flags and stream ID (4).
        while len(buffer) >= 9 and len(buffer) >= 9 + (length := int.from_bytes(buffer[:3], "big")):
            frames.append((buffer[3], buffer[4], buffer[9 : 9 + length]))
            buffer = buffer[9 + length :]
    return frames
