"""injection.py: asks a member that runs with --enable-fault-injection to break its own network or disk."""

import json
import urllib.error
import urllib.request


def request(member, method, path="", body=None):
    """Sends a request to /debug/faults. Returns the faults in the response, or the status and text of an error."""
    data = None if body is None else json.dumps(body).encode()
    url = f"http://{member.address}/debug/faults{path}"
    try:
        with urllib.request.urlopen(urllib.request.Request(url, data, method=method), timeout=10) as reply:
            return json.load(reply)["faults"]
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode().strip()


def begin(member, fault, **fields):
    """Starts a fault and returns its ID."""
    (started,) = request(member, "POST", body={"fault": fault, **fields})
    return started["id"]


def heal(member):
    """Ends all of the member's faults."""
    request(member, "DELETE")
