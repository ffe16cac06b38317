"""odd_requests.py: random requests of the kinds that reach the Raft log, encoded as no ordinary client would.

Protobuf decoders agree about what an encoder writes, so this has an encoder of its own. It builds a random message
from its descriptor, and may then add a mistake or an oddity to each message inside it.
"""

import random

from google.protobuf.descriptor import FieldDescriptor

from harness.api import METHODS

VARINT, FIXED64, BYTES, GROUP, END_GROUP, FIXED32 = range(6)
KEYS = [b"a", b"a/1", b"a/2", b"b", b"n/1", b"z"]
#: The values for some fields, by name. Others depend only on their type. No request affects root, alice or a member.
VALUES = {
    "key": KEYS,
    "range_end": [b"a0", b"a/2", b"c", b"n0", b"\0"],
    "lease": [7, 8],
    "ID": [7, 8],
    "TTL": [1_000_000],
    "peerURLs": ["http://127.0.0.1:1/", "http://127.0.0.1:2"],
    "password": ["secret"],
    "hashedPassword": ["c2VjcmV0"],
    "action": [0, 2],
}
#: How often, in percent, a field is set, by name. The default is 60.
CHANCES = {"key": 99, "range_end": 25, "lease": 10, "ignore_value": 5, "ignore_lease": 5, "ID": 100}
#: The calls, with their relative weights.
CALLS = {"Txn": 30, "Put": 6, "DeleteRange": 2} | dict.fromkeys(
    """Compact LeaseGrant LeaseRevoke Alarm MemberUpdate MemberRemove Authenticate AuthEnable AuthStatus UserAdd
    UserDelete UserGet UserList UserChangePassword UserGrantRole UserRevokeRole RoleAdd RoleDelete RoleGet RoleList
    RoleGrantPermission RoleRevokePermission""".split(),
    1,
)


def varint(number):
    number %= 1 << 64
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def field(number, value):
    """Encodes a field in the usual way. `value` is a number or bytes."""
    if isinstance(value, bytes):
        return varint(number << 3 | BYTES) + varint(len(value)) + value
    return varint(number << 3 | VARINT) + varint(value)


class OddRequests:
    """Generates requests. With `spares_go`, it leaves out those that Go etcd logs and then can't apply consistently."""

    def __init__(self, seed, spares_go=False):
        self.random = random.Random(seed)
        self.spares_go = spares_go
        self.oddities = [
            self.repeat,
            self.wrong_type,
            self.unknown,
            self.explicit_zero,
            self.long_varint,
            self.not_utf8,
        ]
        if not spares_go:
            self.oddities += [self.unknown_enum, self.flip_bit]

    def next(self):
        """Returns the name of a call and its encoded request."""
        (name,) = self.random.choices(list(CALLS), CALLS.values())
        return name, self.message(METHODS[name].request.DESCRIPTOR)

    def chance(self, percent):
        return self.random.random() * 100 < percent

    def message(self, descriptor, depth=0):
        chosen = [one for one in descriptor.fields if not one.containing_oneof]
        chosen = [one for one in chosen if self.chance(CHANCES.get(one.name, 60))]
        chosen += [self.random.choice(oneof.fields[: 3 if depth > 3 else None]) for oneof in descriptor.oneofs]
        fields = []
        for one in sorted(chosen, key=lambda one: one.number):
            count = self.random.randint(1, 2) if one.is_repeated else 1
            fields += [field(one.number, self.value(one, depth)) for _ in range(count)]

        # Most of a transaction's messages have to stay intact, or it would rarely be accepted.
        if descriptor.fields and self.chance(15 if depth or descriptor.name == "TxnRequest" else 60):
            target = self.random.choice(chosen if chosen and self.chance(60) else descriptor.fields)
            odd = self.random.choice(self.oddities)(target, depth)
            fields.insert(self.random.choice([self.random.randint(0, len(fields)), len(fields)]), odd)
        return b"".join(fields)

    def value(self, descriptor, depth):
        if descriptor.message_type:
            return self.message(descriptor.message_type, depth + 1)
        # Go's members disagree about a transaction that reads a revision which doesn't exist (mixed_verdicts.py).
        if descriptor.full_name == "etcdserverpb.RangeRequest.revision":
            return 0
        if descriptor.name in VALUES:
            choices = [one for one in VALUES[descriptor.name] if one != b"\0" or not self.spares_go]
        elif descriptor.enum_type:
            choices = list(descriptor.enum_type.values_by_number)
        else:
            choices = {
                FieldDescriptor.TYPE_STRING: ["carol", "dave"],
                FieldDescriptor.TYPE_BYTES: [b"1", b"2", b"3"],
                FieldDescriptor.TYPE_BOOL: [1],
            }.get(descriptor.type, [1, 2, 3])
        value = self.random.choice(choices)
        return value.encode() if isinstance(value, str) else value

    # ---- Each of these returns one more field for a message. `target` is one that the message knows.

    def repeat(self, target, depth):
        return field(target.number, self.value(target, depth))

    def wrong_type(self, target, _depth):
        return self.any_value(target.number)

    def unknown(self, _target, _depth):
        """Valid field numbers end at 2^29 - 1, but some decoders take 31 bits."""
        return self.any_value(self.random.choice([30, 1000, (1 << 29) - 1, 1 << 29, (1 << 31) - 1]))

    def any_value(self, number):
        values = {
            VARINT: b"\x00",
            FIXED64: bytes(8),
            BYTES: b"\x00",
            GROUP: field(1, 5) + varint(self.random.choice([number, number, 9]) << 3 | END_GROUP),
            FIXED32: bytes(4),
        }
        wire_type = self.random.choice(list(values))
        return varint(number << 3 | wire_type) + values[wire_type]

    def explicit_zero(self, target, depth):
        return field(target.number, type(self.value(target, depth))())

    def long_varint(self, target, depth):
        """Makes the tag, or the number after it, longer: with zeros, or with bits that don't fit."""
        value = self.value(target, depth)
        is_bytes = isinstance(value, bytes)
        numbers = [target.number << 3 | (BYTES if is_bytes else VARINT), len(value) if is_bytes else value]
        parts = [varint(number) for number in numbers]
        index = self.random.randrange(2)
        length, last = self.random.choice([(5, 0), (10, 0), (10, 2)] + [(6, 1)] * (index == 0))
        parts[index] = bytes(byte | 0x80 for byte in parts[index]).ljust(length - 1, b"\x80") + bytes([last])
        return b"".join(parts) + (value if is_bytes else b"")

    def not_utf8(self, target, depth):
        if target.type != FieldDescriptor.TYPE_STRING:
            return b""
        # A byte that's never valid, an overlong encoding and a surrogate.
        return field(
            target.number, self.value(target, depth) + self.random.choice([b"\xff", b"\xc0\x80", b"\xed\xa0\x80"])
        )

    def unknown_enum(self, target, _depth):
        return field(target.number, self.random.choice([9, -1, 1 << 32 | 2])) if target.enum_type else b""

    def flip_bit(self, target, depth):
        # A flipped bit could raise an alarm or shorten a lease, and then the data would depend on the time.
        if target.name in ("action", "TTL") or target.containing_type.name in ("AlarmRequest", "LeaseGrantRequest"):
            return b""
        data = bytearray(self.repeat(target, depth))
        data[self.random.randrange(len(data))] ^= 1 << self.random.randrange(8)
        return bytes(data)
