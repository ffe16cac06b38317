"""playground_truth.py: what really happened in a playground, learned without its traces.

    the faults        from the commands, their replies, and the times at which they were typed and answered
    the revisions     from the replies to the client
    the leaders       from the members' logs
    entries, votes    from the members' write-ahead logs
"""
import dataclasses
import math
import pathlib
import re
import struct

#: By how many seconds the time of an event can differ from that of the clock which the test reads.
CLOCK_ERROR = 0.05


@dataclasses.dataclass
class Fault:
    """One fault of one member. A command that has failed may have its effect at any later time, or never."""
    kind: str
    member: str
    typed: float
    #: By this time, the fault had begun. Infinite if that is not certain.
    begun: float
    #: By this time, it had ended.
    ended: float = math.inf


class Truth:
    def __init__(self, directory, names):
        self.directory, self.names, self.faults = pathlib.Path(directory), names, []
        #: The key and the value of each revision that the client was told (None for a deletion), and the keys of all its attempts.
        self.revisions, self.keys = {}, set()

    def learn(self, command, reply, typed, answered):
        verb, *words = command.split()
        if verb in ("put", "del"):
            self.keys.add(words[0])
            if found := re.search(r"(?:ok|deleted), revision (\d+)\n", re.sub(r"(?m)^watch: .*\n", "", reply)):
                self.revisions[int(found[1])] = (words[0], words[1] if verb == "put" else None)
        elif kind := {"kill": "crash", "pause": "pause", "slow-disk": "slow", "hang-disk": "hang"}.get(verb):
            self.add(kind, set(re.findall(r"\bn\d\b", reply)), reply, typed, answered)
        elif verb in ("cut", "isolate", "partition"):
            self.add("cut", words if verb == "cut" else self.names, reply, typed, answered)
        elif verb == "start" and "serve" in reply or verb == "heal" and "have ended" in reply:
            for fault in self.faults:
                if (fault.kind == "crash") == (verb == "start") and fault.begun < math.inf:
                    fault.ended = min(fault.ended, answered)

    def add(self, kind, members, reply, typed, answered):
        is_done = "`heal` ends this" in reply or "was killed" in reply
        for member in members:
            # A picture shows the events of a paused member at the end of its pause, and a member that is down has none.
            is_absent = kind != "crash" and any(fault.ended > typed for fault in self.faults_of(member, "pause", "crash"))
            self.faults.append(Fault(kind, member, typed, answered if is_done and not is_absent else math.inf))

    def faults_of(self, member, *kinds):
        return [fault for fault in self.faults if fault.member == member and fault.kind in kinds]

    def had(self, member, kind, begin=-math.inf, end=math.inf):
        """Whether the member may have had this fault at some time between these two."""
        return any(fault.typed - CLOCK_ERROR <= end and begin <= fault.ended + CLOCK_ERROR for fault in self.faults_of(member, kind))

    def began(self, member, kind, when):
        """Whether such a fault may have begun at this time."""
        return any(fault.typed - CLOCK_ERROR <= when <= fault.begun + CLOCK_ERROR for fault in self.faults_of(member, kind))

    def ids(self):
        return {name: re.search(r'"local-member-id":"(\w+)"', (self.directory / name / "log").read_text())[1] for name in self.names}

    def leaders(self):
        """Who has led which term."""
        return {(name, int(term)) for name, own in self.ids().items()
                for term in re.findall(rf"{own} became leader at term (\d+)", (self.directory / name / "log").read_text())}

    def stored(self, name):
        """What a member has ever written to its write-ahead log: the data of its entries by term and index, and its votes."""
        entries, votes, names = {}, set(), {int(own, 16): member for member, own in self.ids().items()}
        for path in sorted(self.directory.glob(f"{name}/data/member/wal/*.wal")):
            for record in _records(path.read_bytes()):
                if record.get(1) == 2:
                    entry = _fields(record[3])
                    entries[entry[2], entry[3]] = entry.get(4, b"")
                elif record.get(1) == 3:
                    state = _fields(record[3])
                    votes.add((state.get(1), names.get(state.get(2))))
        return entries, votes


def _records(data):
    """The records of a file, up to the zeros at its end, or up to a record that is being written."""
    place = 0
    while place + 8 <= len(data) and (word := struct.unpack_from("<Q", data, place)[0]):
        size = word & (1 << 56) - 1
        record = _fields(data[place + 8:place + 8 + size])
        if 0 in record:
            return
        yield record
        place += 8 + size + -size % 8


def _fields(data):
    """The numbers and strings of a protobuf message, by field."""
    fields, place = {}, 0

    def number():
        nonlocal place
        value = shift = 0
        while place < len(data):
            value, shift, place = value | (data[place] & 127) << shift, shift + 7, place + 1
            if data[place - 1] < 128:
                break
        return value
    while place < len(data):
        tag, value = number(), number()
        if tag & 7 == 2:
            value, place = data[place:place + value], place + value
        fields[tag >> 3] = value
    return fields
