"""test_client_libraries.py: two third-party client libraries get the same results from etcd and our server.

They are `etcd3` and the asyncio-based `aetcd`. Each needs different versions of grpcio and protobuf than these tests
do, so it has its own directory in .venv/clients and runs in a separate process (library_calls.py).
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from harness.servers import CHECKOUT, Proxy, Server

pytestmark = [pytest.mark.etcd, pytest.mark.programs]


@pytest.fixture(scope="module", params=["etcd3", "aetcd"])
def library(request):
    return request.param


@pytest.fixture(scope="module")
def results_of_etcd(library):
    server = Server("real").start()
    expected = results(library, server)
    server.stop()
    return expected


def results(library, server):
    """Runs library_calls.py against a server, and returns the results by step name."""
    directory = Path(CHECKOUT, ".venv/clients", library)
    assert (directory / library).is_dir(), f"There is no {library} in {directory}. `bash Tests/run.sh all` installs it."
    command = [sys.executable, Path(__file__).with_name("library_calls.py"), library, str(server.port)]
    return json.loads(subprocess.check_output(command, env=os.environ | {"PYTHONPATH": str(directory)}, timeout=600))


def test_a_library_gets_the_results_of_etcd(library, results_of_etcd, server):
    assert results(library, server) == results_of_etcd


def test_a_library_gets_them_through_the_proxy_after_a_member_is_killed(library, results_of_etcd, cluster):
    proxy = Proxy(cluster.members, ["--advertise-client-url="]).start()
    cluster.members[0].kill()
    for member in cluster.members[1:]:
        member.wait_until_ready()
    # Overwrite the steps that can't match with the same placeholder on both sides.
    ignored = dict.fromkeys(["members", "alarms", "leader"], "contains the IDs of members")
    assert results(library, proxy) | ignored == results_of_etcd | ignored
