"""test_split_handshake.py: a TLS handshake works wherever the network splits it into packets."""

import socket
import ssl
import time

import pytest

from harness.members import PATIENCE
from harness.servers import Server, certificates, free_ports

HANDSHAKE_RECORD = b"\x16"


def client_hello(server_name):
    output = ssl.MemoryBIO()
    session = ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), output, server_hostname=server_name)
    with pytest.raises(ssl.SSLWantReadError):
        session.do_handshake()
    return output.read()


def test_a_later_packet_that_starts_with_a_letter_is_not_mistaken_for_plain_http():
    directory = certificates()
    (port,) = free_ports(1)
    server = Server("ours", flags=[f"--cert-file={directory}/server.pem", f"--key-file={directory}/server.key"])
    server.flags += [f"--listen-client-urls=http://127.0.0.1:{server.client_port},https://127.0.0.1:{port}"]
    server.start()

    hello = client_hello("GET.example")
    split = hello.index(b"GET.example")
    with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as connection:
        connection.sendall(hello[:split])
        time.sleep(0.5)  # Let the server read the first part by itself.
        connection.sendall(hello[split:])
        assert connection.recv(1) == HANDSHAKE_RECORD
