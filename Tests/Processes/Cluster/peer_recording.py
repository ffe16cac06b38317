"""peer_recording.py: parses etcd's peer traffic from a tcpdump capture (IPv4 on the loopback interface)."""

import io
import lzma
import struct

from google.protobuf.internal import decoder, encoder

MSG_APP = 3
#: Field numbers in raftpb.Message.
TYPE, TO, FROM, TERM, LOG_TERM, INDEX, ENTRIES, COMMIT = range(1, 9)
#: The protobuf wire type of bytes and nested messages.
LENGTH_DELIMITED = 2
#: The encoded tag of the entries field: ENTRIES << 3 | LENGTH_DELIMITED.
ENTRIES_TAG = b"\x3a"
#: Frame types in a msgappv2 stream.
ENTRIES_ONLY = b"\x01"
FULL_MESSAGE = b"\x02"

PCAP_HEADER_BYTES = 24
RECORD_HEADER_BYTES = 16
#: The link-layer header size for each pcap link type: Ethernet, and Linux cooked capture v1 and v2.
LINK_HEADER_BYTES = {1: 14, 113: 16, 276: 20}
#: The offset of the link type in the file header, and of the captured length in a record header.
LINK_TYPE_OFFSET = 20
CAPTURED_LENGTH_OFFSET = 8


def varint_field(number, value):
    """Encodes an integer field of a protobuf message."""
    return encoder._VarintBytes(number << 3) + encoder._VarintBytes(value)


def fields_of(message):
    """Yields the number of each field of a protobuf message, and its value or its length."""
    offset = 0
    while offset < len(message):
        # A tag holds the wire type in its low 3 bits, and the field number above them.
        tag, offset = decoder._DecodeVarint(message, offset)
        value, offset = decoder._DecodeVarint(message, offset)
        if tag & 7 == LENGTH_DELIMITED:
            offset += value
        yield tag >> 3, value


def field_values(message):
    return dict(fields_of(message))


def http_messages(data):
    """Yields the first line, the header fields and the body of each request or response.

    The last body may be incomplete.
    """
    stream = io.BytesIO(data)
    while start_line := stream.readline().decode():
        lines = iter(lambda: stream.readline().decode().strip(), "")
        fields = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)}
        body = stream.read(int(fields.get("content-length", 0)))
        # Each chunk is a line with its size in hex, the data, and a 2-byte CRLF. An empty chunk ends the body.
        while fields.get("transfer-encoding") == "chunked":
            size = int(stream.readline() or b"0", 16)
            body += stream.read(size + 2)[:size]
            if size == 0:
                break
        yield start_line.split(), fields, body


def appends(body, sender, receiver):
    """Yields the messages in a msgappv2 stream, restoring the fields that are implied by the previous message."""
    stream = io.BytesIO(body)
    term = 0
    index = 0

    def read_uint64():
        return int.from_bytes(stream.read(8), "big")

    while kind := stream.read(1):
        if kind == FULL_MESSAGE:
            # A length-prefixed message. Remember its term and last index, which the next frame continues from.
            message = stream.read(read_uint64())
            yield message
            term = field_values(message)[TERM]
            index = field_values(message).get(INDEX, 0) + sum(field == ENTRIES for field, _ in fields_of(message))
        elif kind == ENTRIES_ONLY:
            # An entry count, the length-prefixed entries, and the commit index.
            entries = [stream.read(read_uint64()) for _ in range(read_uint64())]
            head = [
                (TYPE, MSG_APP),
                (TO, receiver),
                (FROM, sender),
                (TERM, term),
                (LOG_TERM, term),
                (INDEX, index),
                (COMMIT, read_uint64()),
            ]
            yield (
                b"".join(varint_field(*field) for field in head)
                + b"".join(ENTRIES_TAG + encoder._VarintBytes(len(entry)) + entry for entry in entries)
            )
            index += len(entries)


class Recording:
    """The HTTP requests and responses in an xz-compressed pcap file."""

    def __init__(self, path):
        with lzma.open(path) as file:
            data = file.read()
        (link_type,) = struct.unpack_from("<I", data, LINK_TYPE_OFFSET)
        link_bytes = LINK_HEADER_BYTES[link_type]

        # Reassemble each direction of each TCP connection.
        offset = PCAP_HEADER_BYTES
        flows = {}
        while offset < len(data):
            (size,) = struct.unpack_from("<I", data, offset + CAPTURED_LENGTH_OFFSET)
            offset += RECORD_HEADER_BYTES
            packet = data[offset + link_bytes : offset + size]
            offset += size
            # The IP and TCP headers each give their own length, in 4-byte words.
            segment = packet[4 * (packet[0] & 15) :]
            source, target, sequence = struct.unpack_from(">HHI", segment)
            if payload := segment[4 * (segment[12] >> 4) :]:
                # Keying by sequence number drops retransmissions. We assume that segments were captured in order.
                flows.setdefault((source, target), {})[sequence] = payload
        flows = {ports: b"".join(segments.values()) for ports, segments in flows.items()}
        #: Each request with its response.
        self.exchanges = [
            pair
            for (source, target), sent in flows.items()
            if sent.startswith((b"GET ", b"POST "))
            for pair in zip(http_messages(sent), http_messages(flows.get((target, source), b"")))
        ]

    def last_reply(self, path):
        """The header fields and the body of the last successful response to this path."""
        return [
            (fields, body)
            for (line, _, _), (status, fields, body) in self.exchanges
            if line[1] == path and status[1] == "200"
        ][-1]

    def messages_for(self, member):
        """The snapshot that a member has received, and the entries after it, each as the path and body of a POST
        request.
        """
        snapshots = []
        messages = []
        for (line, fields, sent), (status, _, body) in self.exchanges:
            if line[1] == "/raft/snapshot" and status[1] == "204":
                snapshots.append((line[1], sent))
            elif line[1] == "/raft":
                messages.append(sent)
            elif line[1] == f"/raft/stream/msgapp/{member:x}" and status[1] == "200":
                # The receiver opens this stream, so the request's X-Raft-To header names the sender of the appends.
                messages += appends(body, int(fields["x-raft-to"], 16), member)

        # Keep the appends for this member. They came over several connections, so sort them into log order.
        own_appends = [
            message
            for message in messages
            if field_values(message).get(TYPE) == MSG_APP and field_values(message).get(TO) == member
        ]
        own_appends.sort(key=lambda message: [field_values(message).get(field, 0) for field in (TERM, INDEX, COMMIT)])
        return snapshots + [("/raft", message) for message in own_appends]
