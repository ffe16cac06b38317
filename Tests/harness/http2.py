"""http2.py: HTTP/2 by hand, for tests that send what no client library would."""


def frame(kind, flags, stream, payload=b""):
    """A frame header of nine bytes (RFC 9113, 4.1), and the payload."""
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload
