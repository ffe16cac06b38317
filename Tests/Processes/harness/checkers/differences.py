"""differences.py: all differences that the comparisons of two servers accept, with their reasons.

No other file here accepts differences. This file contains

    MASKED      fields that are cleared on both sides before messages are compared
    mask_entry  entries of the database file
    ties        the only case in which etcd itself does not define an order
    GATEWAY     how Debian's JSON gateway differs from that of etcd
    OUTPUT      parts of a program's output that change from run to run
    joined      how old events may be grouped into responses
    NOT TESTED  requests that crash etcd
    CASES       calls to which etcd and our server are known to reply differently, with both replies. They are
                made at the end of each run, and any other reply is an error.

Everything else must be equal to the byte, including IDs, terms and log indexes.
"""

import re

from harness.api import pb

#: (message, field): reason
MASKED = {
    ("StatusResponse", "version"): "each server reports its own version",
    ("StatusResponse", "dbSize"): "the number of pages depends on when batches were committed, and so on the clock",
    ("StatusResponse", "dbSizeInUse"): "the same",
    ("LeaseTimeToLiveResponse", "TTL"): "the remaining time depends on the clock",
}
#: For a malformed request, the code and the beginning of the message must be equal. The decoder's own explanation may
#: differ.
UNMARSHALLING = "INTERNAL: grpc: error unmarshalling request: "


def mask_text(error):
    """Removes the parts of an error message that may differ."""
    return UNMARSHALLING if error.startswith(UNMARSHALLING) else error


def mask(message):
    """Clears the masked fields of a decoded message."""
    name = message.DESCRIPTOR.name
    # etcd returns the keys of a lease in random order, and leases in the order in which they expire.
    for field in {"LeaseTimeToLiveResponse": ["keys"], "LeaseLeasesResponse": ["leases"]}.get(name, []):
        getattr(message, field).sort(key=str)
    for field, value in message.ListFields():
        if (name, field.name) in MASKED:
            message.ClearField(field.name)
        elif field.message_type and field.is_repeated:
            for part in value:
                mask(part)
        elif field.message_type:
            mask(value)


# ---- Files ---------------------------------------------------------------------------------------------
# etcd writes a member's client URLs only to the old v2 store, and leaves its entry in the bucket `members` unchanged.
# We write them to both. This changes the hash over all buckets (Maintenance.Hash), which is therefore compared only
# between servers of the same kind. For others, we compare every entry of the two files.


def mask_entry(path, value, differs, restarted=False):
    """Removes known differences from an entry, unless both files were always written by etcd."""
    if path == (b"meta", b"consistent_index") and differs and restarted:
        # After each start, etcd proposes its name and URLs again, although they are already in the log. We do not, so
        # our log is shorter. The index is compared only for members that were never restarted.
        return None
    if path[0] == b"members" and value is not None and differs:
        return re.sub(rb',"clientURLs":\[[^\]]*\]', b"", value)
    return value


# ---- Ties ---------------------------------------------------------------------------------------------
# "Sort by version" does not define the order of keys with the same version. etcd uses an unstable sorting algorithm, so
# the order of such keys depends on its library. We compare groups of equal keys as sets. If `limit` ends the list in
# the middle of a group, we compare only the number of keys in it.

#: The KeyValue field for each sort target. Target 0 sorts by key, which has no ties.
SORT_FIELD = {1: "version", 2: "create_revision", 3: "mod_revision", 4: "value"}


def equal_except_for_ties(request, a, b):
    """Whether two RangeResponses contain the same list, apart from the order of equal elements."""
    if request.sort_target not in SORT_FIELD or len(a.kvs) != len(b.kvs) or not a.kvs:
        return False
    if a.header != b.header or a.more != b.more or a.count != b.count:
        return False
    field = SORT_FIELD[request.sort_target]
    if field == "value" and request.keys_only:
        # The response does not contain the values that determined the order, so only the set of keys can be compared.
        return a.more or sorted(kv.key for kv in a.kvs) == sorted(kv.key for kv in b.kvs)
    # The sort field must have the same sequence of values in both responses.
    values = [getattr(kv, field) for kv in a.kvs]
    if values != [getattr(kv, field) for kv in b.kvs]:
        return False

    # Group the keys by that value. Each group must match, except for a last one that the limit may have truncated.
    groups = {}
    for side, reply in ((0, a), (1, b)):
        for kv in reply.kvs:
            groups.setdefault(getattr(kv, field), ([], []))[side].append(kv.SerializeToString())
    truncated_value = values[-1] if a.more else None
    return all(
        sorted(one) == sorted(other) or (a.more and value == truncated_value) for value, (one, other) in groups.items()
    )


def range_pairs(request, a, b):
    """The ranges that a transaction executed, with both responses. None if the results differ in structure."""
    if a.succeeded != b.succeeded or len(a.responses) != len(b.responses):
        return None
    operations = request.success if a.succeeded else request.failure
    if len(operations) != len(a.responses):
        return None
    pairs = []
    for operation, one, other in zip(operations, a.responses, b.responses):
        kind = operation.WhichOneof("request")
        if kind == "request_range":
            pairs.append((operation.request_range, one.response_range, other.response_range))
        elif kind == "request_txn":
            inner = range_pairs(operation.request_txn, one.response_txn, other.response_txn)
            if inner is None:
                return None
            pairs += inner
    return pairs


def mask_ties(request, a, b):
    """Clears the lists that differ only in the order of ties from both responses. Returns how many there were."""
    name = request.DESCRIPTOR.name
    if name == "RangeRequest":
        pairs = [(request, a, b)]
    elif name == "TxnRequest":
        pairs = range_pairs(request, a, b) or []
    else:
        return 0
    masked_count = 0
    for request_part, one, other in pairs:
        if one != other and equal_except_for_ties(request_part, one, other):
            del one.kvs[:], other.kvs[:]
            masked_count += 1
    return masked_count


# ---- How old events are grouped into responses ----------------------------------------------------------
# A watcher that starts in the past receives many revisions in one response, whose header contains the current revision
# of the store. etcd serves such watchers ten times per second. On a busy machine, a watcher that was meant to start at
# the current revision may start in the past. etcd also puts up to 1,000 revisions into one response, whatever its size.
# We limit the size, so that a single watcher cannot use all memory. Both effects only change where responses are split
# between revisions, and a client cannot distinguish this from different timing, so if two lists of responses are not
# equal, we compare only their events. If this happens for more than one list in LISTS_PER_REGROUPING, there must be
# another reason. Fragments of a single revision must be equal.

LISTS_PER_REGROUPING = 20


def joined(raws):
    """Merges watch responses that were split between revisions, and clears the store's revision in their headers."""
    merged = []
    for raw in raws:
        response = pb.WatchResponse.FromString(raw)
        last = merged[-1] if merged else None
        if response.events:
            response.header.revision = 0
        if (
            last is not None
            and last.events
            and response.events
            and last.events[-1].kv.mod_revision < response.events[0].kv.mod_revision
        ):
            last.events.extend(response.events)
            last.fragment = response.fragment
        else:
            merged.append(response)
    return merged


# ---- NOT TESTED -----------------------------------------------------------------------------------------
# Some requests crash etcd, so there is no reply for a comparison:
#   - a range with an undefined sort_target;
#   - an alarm request with an undefined action;
#   - a transaction that deletes a key by a range without end, which the check for overlaps misses, and then puts it
#     with ignore_value or ignore_lease. (This test found the bug. The entry is already in the log, so etcd crashes
#     again at each start.)

# ---- Known differences ---------------------------------------------------------------------------------


class Case:
    """A call with the replies of etcd and of our server, and the reason for the difference."""

    def __init__(self, name, ask, real, ours, why):
        self.name = name
        self.ask = ask
        self.real = real
        self.ours = ours
        self.why = why


def responses(messages):
    """Summarizes watch responses, without their headers."""
    words = []
    for message in messages:
        parts = [name for name in ("created", "canceled") if getattr(message, name)]
        parts += [f"{('PUT', 'DELETE')[event.type]} {event.kv.key.decode()}" for event in message.events]
        if message.watch_id == -1:
            parts.append("id -1")
        if message.cancel_reason:
            parts.append(f"because: {message.cancel_reason}")
        words.append(" ".join(parts) or "empty")
    return ", ".join(words) or "nothing"


def progress_and_future(side):
    """Requests progress on a stream whose watcher starts at a revision far in the future."""
    create = pb.WatchCreateRequest(key=b"case", start_revision=1 << 60)
    return responses(side.watch({"create_request": create}, {"progress_request": pb.WatchProgressRequest()}))


def progress_after_compaction(side):
    """Requests progress on a stream with one live watcher and one that starts at a compacted revision."""
    for _ in range(2):
        revision = side.ask("Put", pb.PutRequest(key=b"other")).header.revision
    side.ask("Compact", pb.CompactionRequest(revision=revision))
    watchers = [pb.WatchCreateRequest(key=b"case", start_revision=start) for start in (0, revision - 1)]
    return responses(
        side.watch(*({"create_request": one} for one in watchers), {"progress_request": pb.WatchProgressRequest()})
    )


def negative_start(side):
    return responses(side.watch({"create_request": pb.WatchCreateRequest(key=b"case", start_revision=-5)}))


def smallest_value(side):
    """Asks for the key with the smallest value, which is the last of three, without naming a sort order."""
    for key, value in (b"sorted/a", b"3"), (b"sorted/b", b"2"), (b"sorted/c", b"1"):
        side.ask("Put", pb.PutRequest(key=key, value=value))
    request = pb.RangeRequest(key=b"sorted/", range_end=b"sorted0", limit=1, sort_target="VALUE")
    return side.ask("Range", request).kvs[0].key.decode()


def put_in_open_deletion(side):
    """Puts a key, and then deletes it again in the same transaction with a range that has no end."""
    operations = [
        pb.RequestOp(request_put=pb.PutRequest(key=b"\xff\xff\xff/b")),
        pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=b"\xff\xff\xff/", range_end=b"\0")),
    ]
    reply = side.ask("Txn", pb.TxnRequest(success=operations))
    return reply if isinstance(reply, str) else "accepted"


CASES = [
    Case(
        "a put that overlaps a delete without an end",
        put_in_open_deletion,
        "accepted",
        "INVALID_ARGUMENT: etcdserver: duplicate key given in txn request",
        "etcd's check for overlaps takes such a range to be empty (etcd issue 22376)",
    ),
    Case(
        "a limit with a sort target but no sort order",
        smallest_value,
        "sorted/b",
        "sorted/c",
        "etcd only sorts the first limit + 1 keys (etcd issue 22612)",
    ),
    Case(
        "a progress request with a watcher that waits for the future",
        progress_and_future,
        "created, id -1",
        "created",
        "since 3.5.22, a reply means that all watchers of the stream have received all events up to its revision",
    ),
    Case(
        "a progress request after a compaction has ended a watcher",
        progress_after_compaction,
        "created, created, canceled",
        "created, created, canceled, id -1",
        "etcd waits for this watcher until the client has also cancelled it",
    ),
    Case(
        "a watcher that starts at a negative revision",
        negative_start,
        "created, canceled",
        "created canceled id -1 because: etcdserver: mvcc: required revision has been compacted",
        "since 3.5.24, this is rejected immediately",
    ),
]


# ---- The JSON gateway -------------------------------------------------------------------------------------
# Debian builds etcd with version 2 of the gateway library. Upstream etcd uses version 1, so that's what users know and
# what we follow. Tests/Modules/Wire/EtcdAPITests/Golden/gateway.json has its responses.
# (pattern, replacement, what version 2 does)
GATEWAY = [
    (r'(?<=[\]}"\w]), (?=["{\[])', ",", "writes a space after each comma"),
    (r'"error":("[^"]*"),(?="code":\d+,"message":\1)', "", "leaves out this copy of the message"),
    (r"(?m)^content-length: \d+", "content-length: N", "so the length differs"),
]


# ---- Output of programs -----------------------------------------------------------------------------------
# (commands to which it applies, pattern, replacement, reason)
OUTPUT = [
    ("", r'"ts":("[^"]*"|[0-9.]+)', '"ts":"TIME"', "the time of day in a line of the log"),
    ("", r"\d{4}-\d\d-\d\dT[0-9:.]+(Z|[+-]\d{4})", "TIME", "the same, in the other format of logs"),
    ("", r'"target":"[^"]*"', '"target":"TARGET"', "contains a memory address of etcdctl"),
    ("", r"endpoint://client-[0-9a-f-]+", "endpoint://client-ID", "a random ID of etcdctl"),
    ("", r"\b((?:etcd[cu]tl|API) version: 3)\.[5-7](\.\d+)?", r"\1.N", "each program prints its own version"),
    ("", r"^etcd-swift .*\n", "", "our tools add a line with this project's version"),
    ("", r"took( = |\"?:\"?)[0-9.]+[mµun]?s", r"took\1DURATION", "how long something took"),
    ("page", r"date: .*", "date: NOW", "the time of day"),
    ("web ", r"date: .*", "date: NOW", "the time of day"),
    ("/version", r'"etcdserver":"3\.5\.\d+"', '"etcdserver":"VERSION"', "each server reports its own version"),
    ("/version", r"content-length: \d+", "content-length: N", "the versions differ in length"),
    ("endpoint health", r"\b[0-9.]+[mµ]s\b", "DURATION", "the same, in a table"),
    ("endpoint health", r"[ -]{2,}", " ", "the width of a table with such a column"),
    ("endpoint status", r"3\.5\.\d+", "VERSION", "each server reports its own version"),
    (
        "endpoint status -w fields",
        r'("RaftTerm" : \d+\n)((?:(?!"Endpoint").*\n)*)\1',
        r"\1\2",
        "before 3.5.34, etcd prints this line twice",
    ),
    ("endpoint status -w table", r"[ -]+", " ", "the width of a table with such a column"),
    ("endpoint status", r"\b\d+ [kM]B\b", "SIZE", "see StatusResponse.dbSize"),
    ("endpoint status", r'"(DBSize|dbSize|dbSizeInUse)"( : |:)\d+', r'"\1"\2SIZE', "the same"),
    ("--hex", r"(?<=x2f)(\\x(3\d|6[1-6]))+", "ID", "the ID of the lease, in hexadecimal digits of its characters"),
    ("lease timetolive", r'(remaining\(|"TTL" : |"ttl":)\d+', r"\1SECONDS", "the remaining time depends on the clock"),
    ("snapshot", r'"took":("[^"]*"|[0-9.]+)', '"took":"DURATION"', "how long it took"),
    ("snapshot", r'"size":"[^"]*"', '"size":"SIZE"', "see StatusResponse.dbSize"),
    ("snapshot status", r"\b\d+(\.\d+)? [kM]B\b", "SIZE", "the same"),
    ("snapshot status", r'"(Size|totalSize)"( : |:)\d+', r'"\1"\2SIZE', "the same"),
    ("snapshot status saved.db -w table", r"[ -]+", " ", "the width of a table with such columns"),
    (
        "snapshot status saved.db -w table",
        r"^\| [0-9a-f]{1,8} \|",
        "| HASH |",
        "includes the bucket `members`: see mask_entry",
    ),
    ("snapshot status", r"^[0-9a-f]{1,8}, ", "HASH, ", "includes the bucket `members`: see mask_entry"),
    ("snapshot status", r'"(Hash|hash)"( : |:)\d+', r'"\1"\2HASH', "the same"),
    (
        "briefly",
        r"last connection error: .*",
        "last connection error: ENDED",
        "a client may notice that it was rejected while writing or while reading, "
        "and etcd often closes the connection before the alert arrives",
    ),
    ("elect -w", r"(?<=e/)[0-9a-f]{16}", "ID", "the key of a candidate contains the random ID of its lease"),
    ("lock -w", r"(?<=l/)[0-9a-f]{16}", "ID", "the same"),
    ("elect -w json", r'"key":"[^"]*"', '"key":"KEY"', "the same, in Base64"),
    ("lock -w json", r'"key":"[^"]*"', '"key":"KEY"', "the same"),
    ("elect -w", r'"(Lease|lease)"( : |:)\d+', r'"\1"\2ID', "the random ID itself"),
    ("lock -w", r'"(Lease|lease)"( : |:)\d+', r'"\1"\2ID', "the same"),
    ("elect -w protobuf", r"0[\x80-\xff]{8}[\0-\x7f]", "ID", "the same"),
    ("lock -w protobuf", r"0[\x80-\xff]{8}[\0-\x7f]", "ID", "the same"),
    ("lease grant -w", r'(lease |"ID"( : |:))[0-9a-f]+', r"\1ID", "the same"),
    ("member add -w", r'("ID"( : |:)|Member )[0-9a-f ]+', r"\1ID", "the ID of a new member is random"),
    ("member add -w protobuf", r"\x08[\x80-\xff]{8,9}[\0-\x7f]", "ID", "the same"),
    ("member update -w protobuf", r"\x08[\x80-\xff]{8,9}[\0-\x7f]", "ID", "the same"),
    ("snapshot restore", r"github[^ ]*snapshot\.\(\*v3Manager\)[^\"]*", "STACK", "addresses in a stack trace"),
]


def mask_output(command, text):
    """Masks the parts of a command's output that change from run to run."""
    for commands, pattern, replacement, _ in OUTPUT + [("/v3/", *row) for row in GATEWAY]:
        if commands in command:
            text = re.sub(pattern, replacement, text, flags=re.MULTILINE)
    return text


# ---- Metrics ----------------------------------------------------------------------------------------------
#: Metrics of etcd 3.5.16 that this server does not have: a pattern for the names, and the reason.
ABSENT_METRICS = {
    "go_": "the inside of Go's runtime",
    "promhttp_": "the inside of the library with which programs in Go serve this page",
    "etcd_grpc_proxy_": "the gRPC proxy, which is another program",
    "etcd_debugging_disk_backend_commit_": (
        "the steps of a commit in bbolt. Ours has other steps, which also run on another thread"
    ),
    "etcd_debugging_mvcc_index_compaction_pause_": (
        "our index is compacted in the same slices as the database, which have a metric"
    ),
    "etcd_debugging_snap_save_marshalling_": (
        "a snapshot file has only the list of members. Encoding it takes microseconds"
    ),
    "process_network_": (
        "the traffic of the whole machine or container, which Prometheus' node exporter reports in detail"
    ),
    "process_virtual_memory_max_bytes": "a limit that hardly any operator sets, because both servers map large files",
}


# ---- Our tools --------------------------------------------------------------------------------------------
# In these commands, our etcdctl and etcdutl differ from etcd's on purpose. Each row has a pattern for the command
# line, a pattern for what ours prints, and the reason. Tutorials/reference/differences.md explains them to users.
OWN_TOOLS = [
    (r"^etcdctl get .*-w table", r"^\| +KEY +\|", "ours prints the keys as a table, which the original cannot"),
    (
        r"^(?!etcdctl get ).*-w table",
        "^Error: table not supported",
        "ours rejects a format that the command does not support. The original first sends the request, "
        "and so it may write",
    ),
    (
        r"(auth status|user get|user list).*-w fields|user get -w fields",
        "^Error: fields not supported",
        "the same for this format",
    ),
    (r"alarm disarm -w fields", '"AlarmType" : NOSPACE', "the original crashes"),
    (
        r"lease revoke -w protobuf|(move-leader|role \w+|user \w+) -w fields"
        r"|member (add|remove|update|promote) -w fields",
        ".",
        "the original cannot print its result in this format",
    ),
    (r"2>&1 \| head -1", "", "the first line of the original is a line of its log"),
    (r"save no/such/folder", "", "ours creates the folder"),
    (r"--discovery-srv=", "lookup _etcd.client", "the resolver of Go describes the same error in other words"),
    (r"defrag .*--data-dir", "^$", "after the directory, the original also defragments the servers"),
    (r"--debug.* --user=", "^ETCDCTL_KEY=", "ours does not print the password"),
    (r"member add .*--debug", "", "the original also prints warnings of its gRPC library"),
    (
        r"(endpoint|watch) .*--debug",
        "^ETCDCTL_KEY=|not supported",
        "the original prints nothing for `endpoint health`, and more variables for the others",
    ),
    (r"endpoint \w+ -w protobuf", "^Error: protobuf not supported", "ours checks the format before the other flags"),
    (
        r"check datascale -w",
        "has keys. Delete with 'etcdctl del",
        "the original writes the quotes only in `check perf`",
    ),
]


def is_deliberate(command, text, worked):
    """Whether this output from our tools is a deliberate difference for this command.

    They must not reject a format that worked in the original. The exception is --listen, where the original is
    interrupted before it finds out that it can't print a table.
    """
    if worked and "not supported as output format" in text and "--listen" not in command:
        return False
    return any(re.search(line, command) and re.search(ours, text, re.MULTILINE) for line, ours, _ in OWN_TOOLS)


def own_skips(command):
    """Whether our etcdctl may differ in this command of etcdctl_output.txt.

    There, -w table is also used with commands that support it.
    """
    has_table = re.search(r"(member list|endpoint|snapshot status).*-w table", command)
    return "etcdctl" in command and not has_table and any(re.search(line, command) for line, _, _ in OWN_TOOLS)


def without_removals(text):
    """Strips our tools' warnings about commands that newer etcds have removed. test_newer_releases.py checks those."""
    return re.sub(r"(?m)^Warning: etcd 3\.\d has removed .*\n", "", text)


def only_errors(text):
    """Removes what only one of the programs prints.

    The original logs each request that failed and each step of a snapshot, it recommends etcdutl, and it warns that
    `del` will be slower in later versions. Ours says how to start a restored member, what to do after an error,
    what the original wouldn't accept, and that `del` is given a range.
    """
    text = re.sub(
        r'^(\{"level":.*|\S+\tinfo\t.*|Deprecated: .*\n|(INFO|WARNING): \d{4}/.*|In etcd v3.6, .*)\n',
        "",
        text,
        flags=re.MULTILINE,
    )
    text = re.sub(
        r"(?m)^Warning: (Go's etcd[cu]tl won't accept|this deletes the range) .*\n", "", without_removals(text)
    )
    text = re.sub(
        r"^(Restored revision|The copy has the identity|finished defragmenting) .*",
        "",
        text,
        flags=re.MULTILINE | re.DOTALL,
    )
    # Keep each "Error:" line, and drop the advice that follows it.
    return re.sub(r"^(Error: .*\n)(?:(?!Error: ).*\n)*", r"\1", text, flags=re.MULTILINE)
