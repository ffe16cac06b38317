"""timeline_requests.py: checks that a timeline reports each request with the result that its client saw.

    command      reply        note on the timeline
    put a 1      OK           put a 1: revision 7
    del b        0            del b: no such key
    put a 2      Error: ...   put a 2: client gave up after 5 s

A test can send the same request twice, so each request claims the first note that fits, and no other can then use it.
"""

import dataclasses
import re
from typing import Optional

import timeline_notes as notes
from playground_truth import Write

REQUEST_VERBS = ("put", "del", "get", "txn")


@dataclasses.dataclass
class Request:
    """A request from the prompt's transcript."""

    command: str
    reply: str
    #: A pattern for the result that the timeline should report.
    expected_result: str
    #: For the prompt's own `put` and `del`, the record of which revisions the write can have.
    write: Optional[Write]


def check_requests(prompt, rows):
    """Checks that each request with a predictable result has its own row, and that no put or del is made up."""
    unclaimed = reply_notes(rows)
    for request in sent_requests(prompt):
        unclaimed.remove(find_note(request, unclaimed))

    # The prompt may try several members, which leaves extra failures, but never an extra acknowledgment.
    extra = [note.group() for note in unclaimed if acknowledges_write(note)]
    assert not extra, f"no client was told {extra}"


# ---- What the clients saw


def sent_requests(prompt):
    """Yields the requests in the transcript whose result we can predict, in order."""
    # The prompt records one Write for each `put` or `del` it's given, in the same order as the transcript.
    writes = iter(prompt.truth.writes)
    for command, reply in prompt.transcript:
        write = next(writes) if command.startswith(("put ", "del ")) else None
        verb = request_words(command)[0]
        if verb not in REQUEST_VERBS:
            continue
        if result := expected_result(verb, reply):
            yield Request(command, reply, result, write)


def request_words(command):
    """Returns the words that a note must start with: ["put", "a", "1"] for `etcdctl put a 1 --endpoints=n2`."""
    words = command.removeprefix("etcdctl ").split()
    return [word for word in words if not word.startswith("--")]


def expected_result(verb, reply):
    """Returns a pattern for what the timeline should say about a request with this reply, or None if we can't tell."""
    if verb == "txn":
        return expected_transaction_result(reply)
    if "Error:" in reply:
        return notes.FAILURE
    if verb == "get":
        # The tests only get single keys. That prints the key and its value, or nothing if the key doesn't exist.
        return re.escape(reply.split()[-1]) if reply else "not found"

    # A put prints OK, and a del prints how many keys it deleted.
    known_reply = r"OK\n" if verb == "put" else r"\d+\n"
    assert re.fullmatch(known_reply, reply), f"unknown reply to `{verb}`: {reply!r}"
    return "no such key" if reply == "0\n" else r"revision \d+"


def expected_transaction_result(reply):
    if reply.startswith("SUCCESS"):
        return r"revision \d+|OK"
    if reply.startswith("FAILURE"):
        return "comparison failed"
    # etcdctl reported an error or was killed, so the transaction may have had any outcome.
    return None


# ---- What the timeline says


def reply_notes(rows):
    """Returns the notes that report a reply, as matches of notes.REPLY with a "command" and a "result"."""
    matches = [notes.REPLY.fullmatch(row.note) for row in rows]
    return [match for match in matches if match]


def find_note(request, unclaimed):
    """Returns the first note with the request's command and result and, for an acknowledged write, its revision."""
    candidates = [note for note in unclaimed if describes(note, request)]
    assert candidates, (
        f"no row says `{request.expected_result}` for `{request.command}`, whose reply was {request.reply!r}"
    )

    # A client doesn't print its write's revision, so we only know the first and the last that it could have. A del that
    # found no key has no revision, and doesn't count as acknowledged.
    write = request.write
    if write and write.is_acknowledged:
        candidates = [note for note in candidates if write.first <= revision_in(note) <= write.last]
        assert candidates, f"no row has the revision of {write}"
    return candidates[0]


def describes(note, request):
    """Whether the note starts with the request's words and reports the expected result."""
    words = request_words(request.command)
    leading_words = note["command"].split()[: len(words)]
    return leading_words == words and re.fullmatch(request.expected_result, note["result"])


def revision_in(note):
    """Returns 7 for the result "revision 7"."""
    return int(note["result"].split()[1])


def acknowledges_write(note):
    is_write = note["command"].startswith(("put", "del"))
    has_failed = re.fullmatch(notes.FAILURE, note["result"])
    return is_write and not has_failed
