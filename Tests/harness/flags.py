"""flags.py: HTTP requests that show how a server is set up: its pages, its metrics, and which clients it accepts."""
import json
import re
import ssl
import urllib.error
import urllib.request


def request(port, path, body=None, context=None, **headers):
    """Returns the status, the text and the header fields of a page, or of a gRPC call in JSON."""
    data = None if body is None else json.dumps(body).encode()
    scheme = "https" if context else "http"
    wanted = urllib.request.Request(f"{scheme}://127.0.0.1:{port}{path}", data, {key.replace("_", "-"): value for key, value in headers.items()})
    try:
        with urllib.request.urlopen(wanted, timeout=20, context=context) as reply:
            return reply.status, reply.read().decode(), reply.headers
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode(), error.headers


def metric(server, name):
    return sum(float(value) for value in re.findall(rf"^{name}(?:{{.*}})? (\S+)$", request(server.port, "/metrics")[1], re.M))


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
