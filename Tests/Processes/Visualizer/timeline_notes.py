"""timeline_notes.py: the wording of the notes on a timeline, as one pattern for each kind of note.

The checks use these patterns to find their rows. If the visualizer reworded "n2 crashes", they would no longer see that
row and could pass with nothing to check. So every note must match a pattern here, even the kinds that no check reads.

A pattern describes a whole note, so use it with `fullmatch`.
"""

import re


def is_known(note):
    return any(pattern.fullmatch(note) for pattern in ALL_KINDS)


def one_of(*patterns):
    """Returns a regular expression that matches any of these."""
    return "(?:" + "|".join(patterns) + ")"


# ---- Faults and repairs

FAULT_EVENT = one_of("crashes", "stopped", "restarts", "paused", "resumes", "disk slows", "disk hangs", "disk recovers")
#: "n2 crashes", "n3's disk slows by 20 ms"
MEMBER_FAULT = re.compile(rf"(?P<member>\S+?)(?:'s)? (?P<event>{FAULT_EVENT})(?: by \d+ ms)?")

#: "n1 isolated", "n1 and n2 isolated"
ISOLATED = r"(?:n\d(?:, | and )?)+ isolated"
#: "partition n1 n2 | n3 n4 n5"
PARTITION = r"partition [n\d |]+"
#: "link n1-n2", "links n1-n2, n1-n3"
LINKS = r"links? [-n\d, ]+"
#: "network heals", or a list of cuts such as "n1 isolated, link n2-n3 cut"
NETWORK = re.compile("network heals|" + one_of(ISOLATED, PARTITION, f"{LINKS} cut", ", ") + "+")

#: "link n1-n2 restored"
LINKS_RESTORED = re.compile(f"{LINKS} restored")

#: "n1's state is unknown from here", where part of a trace is missing
TRACE_GAP = re.compile(r"\S+'s state is (?:unknown from here|known again)")


# ---- Requests

REQUEST_VERB = one_of("put", "get", "del", "txn", "lease grant", "lease revoke")
#: "put b 1 via n2", where the command is "put b 1"
REQUEST = rf"(?P<command>{REQUEST_VERB}\b[^:]*?)(?: via n\d)?"
#: The results that mean the client got no answer, or an error.
FAILURE = one_of("failed.*?", "client gave up", "no reply before the member went down", "reply not recorded")
#: " after 5 s", " after 120 ms"
LATENCY = r" after [\d.]+ m?s"
#: What the traces reveal about a request beyond its result.
EFFECT = one_of(
    r"committed anyway at \S+ s",
    "took effect",
    "never committed",
    "no commit on record",
    "stale, missed .+",
)

#: "put b 1 via n2", for a request whose reply comes in a later row
ARRIVAL = re.compile(REQUEST)

#: "put b 1: revision 7", "put b 1: client gave up after 5 s; never committed"
REPLY = re.compile(rf"{REQUEST}: (?P<result>.+?)(?:{LATENCY})?(?:; {EFFECT})?")


# ---- Elections

#: "n2 wins term 3"
LEADER = re.compile(r"(?P<member>\S+) (?:wins|leads) term (?P<term>\d+)")


# ---- Notes that we only need to recognize

#: "n3 stalls". A busy machine causes these at any time. test_real_faults.py checks them.
SYMPTOM = re.compile(
    one_of(
        r"\S+ (?:stalls|runs again)",
        r"\S+ waits for its disk",
        r"\S+'s fsync completes",
        r"\S+ (?:stops applying entries|applies entries again)",
        r"\S+ (?:goes silent|gets no replies|is back in contact)",
    )
)

#: "n1 steps down", "n4 added as a learner"
OTHER_MEMBER_EVENT = re.compile(
    one_of(
        r"\S+ (?:starts|campaigns|steps down)",
        r"\S+ (?:hands|fails to hand) over to .+",
        r"\S+ (?:added|added as a learner|promoted to voter)",
        r"\S+ discards uncommitted entries",
        r"\S+ can reach a leader again",
        r"\S+ is (?:no longer )?delayed by .+",
    )
)

#: "watch color is sent revision 5", "client …3f2a holds lock job"
CLIENT_ACTIVITY = re.compile(one_of("load:", "load up to here:", "watch", r"lease …\w+", r"client …\w+") + " .+")

#: The rows that only show the initial or the final state have no note.
EMPTY = re.compile("")

ALL_KINDS = [
    MEMBER_FAULT,
    NETWORK,
    LINKS_RESTORED,
    TRACE_GAP,
    ARRIVAL,
    REPLY,
    LEADER,
    SYMPTOM,
    OTHER_MEMBER_EVENT,
    CLIENT_ACTIVITY,
    EMPTY,
]
