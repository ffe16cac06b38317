"""http2.py: HTTP/2 by hand, for tests that send what no client library would."""

#: Frame types.
DATA = 0
HEADERS = 1
RST_STREAM = 3
SETTINGS_TYPE = 4
PING = 6
GOAWAY = 7
WINDOW_UPDATE = 8
#: Frame flags.
END_STREAM = 1
END_HEADERS = 4


def frame(kind, flags, stream, payload=b""):
    """A frame header of nine bytes (RFC 9113, 4.1), and the payload."""
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
SETTINGS = frame(SETTINGS_TYPE, 0, 0)
#: What a client sends first.
START = PREFACE + SETTINGS


def get(stream, path, flags=END_HEADERS | END_STREAM):
    """The HEADERS frame of a GET request. Without END_STREAM, the request stays open."""
    # In HPACK, 0x82 is `:method: GET` and 0x86 is `:scheme: http`. 0x04 (`:path`) and 0x01 (`:authority`) are each
    # followed by a length and a literal value.
    return frame(HEADERS, flags, stream, b"\x82\x86\x04" + bytes([len(path)]) + path + b"\x01\x01x")
