"""server_log.py: reads a member's log, which tells a check what the member did and why it exited.

The server logs one JSON object per line, and all of a member's runs append to the same file:

    {"level":"warn","ts":"...","msg":"server error","error":"the member has been permanently removed from the cluster"}

etcd's log format has no event or error codes, so an entry is identified by its text. The constants below are Go etcd's
own fixed wording, which our server keeps because operators search their logs for it.
"""

import json

# Values of the `msg` field.
STARTING = "Running: "
READY = "ready to serve client requests"
SHUTTING_DOWN = "received signal; shutting down"
CLUSTER_VERSION_UPDATED = "updated cluster version"
DEFRAGMENTED = "finished defragmenting directory"

# Text within the `error` field.
MEMBER_REMOVED = "permanently removed"
ALREADY_BOOTSTRAPPED = "has already been bootstrapped"
INVALID_DOWNGRADE = "invalid downgrade"
CLUSTER_ID_MISMATCH = "cluster ID mismatch"
#: Only our server refuses to start on a directory that belongs to another member.
COPIED_DIRECTORY = "Running a copy of another member"

#: The line that follows a command-line error. Both are plain text rather than JSON.
USAGE_HEADING = "Usage:"

Entry = dict[str, object]


def parse_line(line: str) -> Entry:
    """Returns an empty entry if the line is plain text or only partly written."""
    is_json = line.startswith("{") and line.endswith("}")
    return json.loads(line) if is_json else {}


def entries(log: str) -> list[Entry]:
    """Returns the log's JSON entries, oldest first."""
    parsed_lines = [parse_line(line) for line in log.split("\n")]
    return [entry for entry in parsed_lines if entry]


def last_error(log: str, is_running: bool) -> str:
    """Returns the last error since the member started, or an empty string if there was none."""
    error = ""
    previous_line = ""
    for line in log.splitlines():
        entry = parse_line(line)
        if entry.get("msg") == STARTING:
            error = ""  # Errors from an earlier run no longer apply.
        elif line == USAGE_HEADING:
            error = previous_line
        elif "error" in entry:
            # If the member has exited, we want the reason, and an unreachable peer is never that.
            if is_running or not is_unreachable_peer(entry):
                error = str(entry["error"])
        previous_line = line
    return error


def is_unreachable_peer(entry: Entry) -> bool:
    """Whether an error is a failure to talk to a peer. If the peer told us its cluster ID, we did reach it."""
    return "remote-peer-id" in entry and "remote-peer-cluster-id" not in entry
