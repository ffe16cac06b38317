"""playground_truth.py: what really happened in a playground, learned without its traces.

the faults        from the commands, their replies, and the times at which they were typed and answered
the revisions     from the members' Status before and after each write
the leaders       from the members' logs
entries, votes    from the members' write-ahead logs
"""

import dataclasses
import itertools
import math
import pathlib
import re
import struct

#: By how many seconds the time of an event can differ from that of the clock which the test reads.
CLOCK_ERROR = 0.05
#: The fault that a command starts on one member, and the faults that a command ends.
STARTS = {"kill": "crash", "pause": "pause", "slow-disk": "slow", "hang-disk": "hang"}
ENDS = {
    "start": ["crash"],
    "resume": ["pause"],
    "heal": ["pause", "slow", "hang"],
    **dict.fromkeys(["slow-disk", "hang-disk"], ["slow", "hang"]),
}
LINK_COMMANDS = ("cut", "isolate", "partition")

#: The field numbers of a WAL record, and the two record types that we read.
RECORD_TYPE = 1
RECORD_DATA = 3
ENTRY_RECORD = 2
HARD_STATE_RECORD = 3
#: The field numbers of a Raft entry and a hard state.
ENTRY_TERM = 2
ENTRY_INDEX = 3
ENTRY_DATA = 4
STATE_TERM = 1
STATE_VOTE = 2
#: The protobuf wire type of strings and nested messages.
LENGTH_DELIMITED = 2


def named(text):
    """Returns the member names that appear in the text."""
    return re.findall(r"\bn\d\b", text)


def cuts(*sides):
    """Returns every link between members on different sides, as a sorted pair such as ("n1", "n2")."""
    return {
        tuple(sorted(link))
        for pair in itertools.combinations(sides, 2)
        for link in itertools.product(*pair)
        if link[0] != link[1]
    }


def is_healed(members, reply):
    """Whether `heal` ended a fault that involves these members. They must include everyone the reply names."""
    return set(named(reply)) <= set(members)


def cuts_after(before, verb, reply, members):
    """Returns the links that are cut after one of LINK_COMMANDS has succeeded.

    We read the reply because the command may just say `leader`.
    """
    links = (
        cuts(named(reply), members)
        if verb == "isolate"
        else cuts(*map(named, reply.split("|" if verb == "partition" else " ")))
    )
    assert links, f"the reply to `{verb}` names no link: {reply}"

    # A partition replaces the earlier cuts, while the other commands add to them.
    return links if verb == "partition" else before | links


@dataclasses.dataclass
class Fault:
    """One fault of one member. A command that has failed may have its effect at any later time, or never."""

    kind: str
    member: str
    #: When the command was typed, so the earliest that the fault can have begun. All times are Unix times.
    typed: float
    #: By this time, the fault had begun. Infinite if that is not certain.
    begun: float
    #: By this time, it had ended.
    ended: float = math.inf
    #: False if the member may have had nothing to record, such as when its links were already cut.
    is_new: bool = True


@dataclasses.dataclass
class Write:
    """A put, or a del if it has no value.

    Its revision is in `first...last`, which is a single number unless another client was writing too.
    """

    key: str
    value: str | None
    is_acknowledged: bool
    first: int
    last: float


class Truth:
    """The faults and writes of one playground, plus access to its members' logs and WALs."""

    def __init__(self, directory, names):
        self.directory = pathlib.Path(directory)
        self.names = names
        self.faults = []
        self.writes = []
        self.cuts = set()

    @property
    def keys(self):
        return {write.key for write in self.writes}

    def allows(self, revision, key, value=None):
        """Whether this revision can belong to the key, and to the value if one is given."""
        possible = [write for write in self.writes if write.first <= revision <= write.last]
        certain = [write for write in possible if write.is_acknowledged and write.first == write.last]

        # We don't track the writes of `load`, so they may have any revision that isn't known to be ours.
        if not certain and key.startswith("load/"):
            return True
        return any(
            write.key == key and (value is None or write.value in (None, value)) for write in certain or possible
        )

    def learn(self, command, reply, typed, answered):
        """Updates the faults from a command and its reply. `typed` and `answered` are their Unix times."""
        verb, *words = command.split()
        succeeded = "Error:" not in reply
        heals_link = verb == "heal" and len(words) == 2

        # First end the faults that the command repairs or replaces. A member's "cut" fault lasts until all its links
        # are back.
        if succeeded and verb in ENDS and not heals_link:
            self.end(named(reply) if words else self.names, ENDS[verb], answered)
        if succeeded and verb == "heal":
            self.cuts = {link for link in self.cuts if not is_healed(link, reply)}
            connected = [name for name in self.names if not any(name in link for link in self.cuts)]
            self.end(connected, ["cut"], answered)
            # A member that keeps some of its cuts records those again.
            for member in set(self.names) - set(connected):
                self.add("cut", member, typed, answered, is_new=False)

        # Then record the faults that it starts.
        if verb in STARTS:
            assert named(reply) or not succeeded, f"the reply to `{command}` names no member: {reply}"
            for member in set(named(reply)):
                self.add(STARTS[verb], member, typed, answered if succeeded else math.inf)
        elif verb in LINK_COMMANDS:
            members = words if verb == "cut" else self.names
            before = self.cuts
            # A failed command may have cut any link between its members.
            self.cuts = cuts_after(before, verb, reply, self.names) if succeeded else before | cuts(members, members)
            for member in members:
                if member_cuts := {link for link in self.cuts if member in link}:
                    self.add(
                        "cut", member, typed, answered if succeeded else math.inf, is_new=bool(member_cuts - before)
                    )
                else:
                    self.end([member], ["cut"], answered)

    def add(self, kind, member, typed, begun, is_new=True):
        # A diagram shows the events of a paused member at the end of its pause, and a member that is down has none.
        is_absent = kind != "crash" and any(fault.ended > typed for fault in self.faults_of(member, "pause", "crash"))
        self.faults.append(Fault(kind, member, typed, math.inf if is_absent else begun, is_new=is_new))

    def end(self, members, kinds, when):
        for fault in self.faults:
            if fault.member in members and fault.kind in kinds and fault.begun < math.inf:
                fault.ended = min(fault.ended, when)

    def faults_of(self, member, *kinds):
        return [fault for fault in self.faults if fault.member == member and fault.kind in kinds]

    def had(self, member, kind, begin=-math.inf, end=math.inf):
        """Whether the member may have had this fault at some time between these two."""
        return any(
            fault.typed - CLOCK_ERROR <= end and begin <= fault.ended + CLOCK_ERROR
            for fault in self.faults_of(member, kind)
        )

    def began(self, member, kind, when):
        """Whether such a fault may have begun at this time."""
        return any(
            fault.typed - CLOCK_ERROR <= when <= fault.begun + CLOCK_ERROR for fault in self.faults_of(member, kind)
        )

    def ids(self):
        """Returns each member's hexadecimal ID by name."""
        return {
            name: re.search(r'"local-member-id":"(\w+)"', (self.directory / name / "log").read_text())[1]
            for name in self.names
        }

    def leaders(self):
        """Who has led which term."""
        return {
            (name, int(term))
            for name, member_id in self.ids().items()
            for term in re.findall(
                rf"{member_id} became leader at term (\d+)", (self.directory / name / "log").read_text()
            )
        }

    def stored(self, name):
        """Returns everything a member ever wrote to its WAL: entry data by term and index, and its votes."""
        entries = {}
        votes = set()
        names = {int(member_id, 16): member for member, member_id in self.ids().items()}
        for path in sorted(self.directory.glob(f"{name}/data/member/wal/*.wal")):
            for record in _records(path.read_bytes()):
                if record.get(RECORD_TYPE) == ENTRY_RECORD:
                    entry = _fields(record[RECORD_DATA])
                    entries[entry[ENTRY_TERM], entry[ENTRY_INDEX]] = entry.get(ENTRY_DATA, b"")
                elif record.get(RECORD_TYPE) == HARD_STATE_RECORD:
                    state = _fields(record[RECORD_DATA])
                    votes.add((state.get(STATE_TERM), names.get(state.get(STATE_VOTE))))
        return entries, votes


def _records(data):
    """The records of a file, up to the zeros at its end, or up to a record that is being written."""
    offset = 0
    while offset + 8 <= len(data) and (header := struct.unpack_from("<Q", data, offset)[0]):
        # A record has an 8-byte header with the size in its low 56 bits, and is padded to a multiple of 8 bytes.
        size = header & (1 << 56) - 1
        record = _fields(data[offset + 8 : offset + 8 + size])

        # Protobuf has no field 0, so we've run into zeros that haven't been overwritten yet.
        if 0 in record:
            return
        yield record
        offset += 8 + size + -size % 8


def _fields(data):
    """The numbers and strings of a protobuf message, by field."""
    fields = {}
    offset = 0

    def read_varint():
        """Each byte holds 7 bits, lowest first. Its top bit is set if another byte follows."""
        nonlocal offset
        value = shift = 0
        while offset < len(data):
            value = value | (data[offset] & 127) << shift
            shift = shift + 7
            offset = offset + 1
            if data[offset - 1] < 128:
                break
        return value

    # A tag holds the field number above a 3-bit wire type. The next varint is either the value or its length.
    while offset < len(data):
        tag = read_varint()
        value = read_varint()
        if tag & 7 == LENGTH_DELIMITED:
            value, offset = data[offset : offset + value], offset + value
        fields[tag >> 3] = value
    return fields
