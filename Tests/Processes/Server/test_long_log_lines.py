"""test_long_log_lines.py: whatever a stranger sends, the log lines that quote it stay short and valid."""

import json
import re
import ssl
from pathlib import Path

import pytest

from harness.authorities import bundle, curve, leaf, root, tls_flags
from harness.clients.flags import is_accepted, request
from harness.members import wait_for
from harness.servers import Proxy, Server, free_ports, work_directory

MAX_LINE_BYTES = 4096
OMITTED = re.compile(r"\[(\d+) bytes omitted\]")


def lines_with(server, text):
    """Waits for lines that contain `text`, and checks the length of all lines."""
    wait_for(lambda: text.encode() in Path(server.log).read_bytes(), f"{text} in the log")
    lines = Path(server.log).read_bytes().splitlines()
    assert max(map(len, lines)) < MAX_LINE_BYTES
    return [line.decode() for line in lines if text.encode() in line]


def split_der(data):
    """Returns the tag and content of the first DER value, and the bytes after it."""
    length, start = data[1], 2
    if length >= 0x80:
        start += length - 0x80
        length = int.from_bytes(data[2:start], "big")
    return data[0], data[start : start + length], data[start + length :]


def replace_in_der(data, old, new):
    """Replaces every value whose content is `old`, and corrects the lengths of the values around it."""
    result = b""
    while data:
        tag, content, data = split_der(data)
        if tag & 0x20:
            content = replace_in_der(content, old, new)
        elif content == old:
            content = new
        size = (len(content).bit_length() + 7) // 8
        length = [len(content)] if len(content) < 0x80 else [0x80 + size, *len(content).to_bytes(size, "big")]
        result += bytes([tag, *length]) + content
    return result


@pytest.mark.parametrize("port_kind", ["client", "peer", "proxy"])
def test_a_huge_name_in_a_certificate_is_shortened(port_kind):
    authority = root()
    flags = tls_flags(leaf(authority), [authority], "peer-" if port_kind == "peer" else "")
    if port_kind == "proxy":
        server = Proxy([Server("ours").start()], [*flags, "--debug"])
        port = server.port
    else:
        (port,) = free_ports(1)
        server = Server("ours", flags=flags)
        plain = f"http://{server.address}," if port_kind == "client" else ""
        server.flags.append(f"--listen-{port_kind}-urls={plain}https://127.0.0.1:{port}")
    server.start()

    # OpenSSL won't create such a name, so we edit it in. The key is refused before any signature is checked.
    stranger = leaf(root())
    unsupported = ssl.PEM_cert_to_DER_cert(root(name="short", key=curve("secp256k1")).path.read_text())
    huge = ssl.DER_cert_to_PEM_cert(replace_in_der(unsupported, b"short", b"\1" * 45_000))
    chain = Path(work_directory(), "chain.pem")
    chain.write_text(bundle([stranger]).read_text() + huge)
    assert not is_accepted(port, chain, stranger.key_path)

    (line,) = lines_with(server, "has an unsupported key")
    assert OMITTED.search(json.loads(line)["error"])


def test_a_huge_host_header_is_shortened():
    server = Server("ours", flags=["--host-whitelist=localhost"]).start()
    assert request(server.port, "/version", Host="a" * 30_000 + "z")[0] == 421
    (line,) = lines_with(server, "DNS rebinding")
    head, omitted, tail = OMITTED.split(json.loads(line)["host"])
    assert head + "a" * int(omitted) + tail == "a" * 30_000 + "z"


@pytest.mark.parametrize("log_format", ["json", "console"])
def test_a_message_is_never_cut_inside_a_character(log_format):
    """An unknown variable is the easiest way to get any text into a message. The padding moves both cuts."""
    server = Server("ours", flags=[f"--log-format={log_format}"])
    values = ["x" * padding + "\U0001f600" * 2000 + "x" * padding for padding in range(4)]
    server.under = ["env", *(f"ETCD_UNKNOWN_{number}={value}" for number, value in enumerate(values))]
    server.start()
    for line, value in zip(lines_with(server, "ETCD_UNKNOWN_"), values, strict=True):
        message = json.loads(line)["msg"] if log_format == "json" else line
        head, omitted, tail = OMITTED.split(message.partition("=")[2])
        assert head + "\U0001f600" * (int(omitted) // 4) + tail == value


def test_a_long_list_is_shortened_but_a_realistic_command_line_is_not():
    def logged_arguments(server):
        lines = map(json.loads, Path(server.start().log).read_text().splitlines())
        return next(line["args"] for line in lines if "args" in line)

    realistic = Server("ours", flags=[f"--cors=https://{'x' * 80}.example"] * 100 + [f"--cors={'x' * 1500}"])
    assert logged_arguments(realistic) == realistic.command()
    huge = Server("ours", flags=["--pre-vote"] * 5000)
    *kept, note = logged_arguments(huge)
    assert note == f"[{len(huge.command()) - len(kept)} more omitted]"
