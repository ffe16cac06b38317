"""test_open_files.py: connections can't use up the file descriptors that a member needs for its data."""

import os
import socket

from harness.api import METHODS, pb
from harness.members import PATIENCE, wait_for
from harness.servers import Server, at_end, free_ports

#: The server's limit on open file descriptors.
FILES = 200
#: How many file descriptors must remain free, however many clients connect.
MIN_FREE_FILES = 100


def test_idle_connections_to_all_ports_leave_files_for_a_snapshot():
    http_port, metrics_port = free_ports(2)
    server = Server(
        "ours",
        flags=[
            f"--listen-client-http-urls=http://127.0.0.1:{http_port}",
            f"--listen-metrics-urls=http://127.0.0.1:{metrics_port}",
            "--snapshot-count=5",
        ],
    )
    server.under = ["prlimit", f"--nofile={FILES}:{FILES}"]
    with server.start().channel() as channel:

        def put():
            return channel.unary_unary(METHODS["Put"].path)(
                pb.PutRequest(key=b"key").SerializeToString(), timeout=PATIENCE
            )

        # Connect the writer first, then try to exhaust the descriptors through each port.
        put()
        for port in (server.peer_port, server.client_port, http_port, metrics_port):
            for _ in range(FILES):
                last = socket.create_connection(("127.0.0.1", port), PATIENCE)
                at_end(last.close)
            assert last.recv(1) == b"", "the server should close a connection above its limit"
        assert len(os.listdir(f"/proc/{server.pid}/fd")) <= FILES - MIN_FREE_FILES
        saved = server.tail(1000).count("saved snapshot")
        wait_for(lambda: put() and server.tail(1000).count("saved snapshot") > saved, "a snapshot")
