"""http2.py: HTTP/2 by hand, for tests that send what no client library would."""


def frame(kind, flags, stream, payload=b""):
    """A frame header of nine bytes (RFC 9113, 4.1), and the payload."""
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
SETTINGS = frame(4, 0, 0)
#: What a client sends first.
START = PREFACE + SETTINGS


def get(stream, path, flags=5):
    """The HEADERS frame of a GET request. The flags 5 end the request, and 4 leave it open."""
    return frame(1, flags, stream, b"\x82\x86\x04" + bytes([len(path)]) + path + b"\x01\x01x")
