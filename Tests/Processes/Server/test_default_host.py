"""test_default_host.py: a member that listens on 0.0.0.0 advertises the default route's address, not localhost."""

import subprocess

import pytest

from harness.members import Cluster, Member
from harness.servers import at_end

pytestmark = pytest.mark.own_network

PEERS_EVERYWHERE = "--listen-peer-urls=http://0.0.0.0:2390"
CLIENTS_EVERYWHERE = "--listen-client-urls=http://0.0.0.0:2379"
LOCAL_PEER_URL = "http://localhost:2380"
LOCAL_CLIENT_URL = "http://localhost:2379"
#: Flags, and the peer URL and client URL that they advertise if there's a default route.
CASES = [
    ([PEERS_EVERYWHERE], "http://10.1.0.2:2390", LOCAL_CLIENT_URL),
    ([PEERS_EVERYWHERE, "--initial-cluster=m=http://10.1.0.2:2390"], "http://10.1.0.2:2390", LOCAL_CLIENT_URL),
    (
        [
            PEERS_EVERYWHERE,
            CLIENTS_EVERYWHERE,
            f"--initial-advertise-peer-urls={LOCAL_PEER_URL}",
            f"--advertise-client-urls={LOCAL_CLIENT_URL}",
            f"--initial-cluster=default={LOCAL_PEER_URL}",
        ],
        "http://10.1.0.2:2390",
        "http://10.1.0.2:2379",
    ),
    ([PEERS_EVERYWHERE, "--initial-advertise-peer-urls=http://127.0.0.1:1"], "http://127.0.0.1:1", LOCAL_CLIENT_URL),
    (["--listen-peer-urls=http://[::]:2390"], LOCAL_PEER_URL, LOCAL_CLIENT_URL),
]


class PlainMember(Member):
    """A member that only gets the URL flags that a test gives it."""

    def __init__(self, kind, flags):
        super().__init__(kind, "m", Cluster([]), flags)
        self.port = self.client_port = 2379
        at_end(self.close)

    def command(self):
        return [self.program, "--name=m", f"--data-dir={self.directory}", *self.flags]

    def advertised(self):
        (member,) = self.start().ask("MemberList").members
        self.close()
        return *member.peerURLs, *member.clientURLs


def ip(*commands):
    for command in commands:
        subprocess.run(["ip", *command.split()], check=True)


def create_interface():
    """Adds an interface with the address 10.1.0.2, but no default route."""
    ip("link add one type veth peer name two", "address add 10.1.0.2/24 dev one", "link set one up", "link set two up")


@pytest.mark.parametrize("kind", ["ours", pytest.param("real", marks=[pytest.mark.etcd, pytest.mark.prerelease])])
def test_the_advertised_urls_are_the_same_as_in_go_etcd(kind):
    create_interface()
    assert PlainMember(kind, [PEERS_EVERYWHERE]).advertised() == (LOCAL_PEER_URL, LOCAL_CLIENT_URL)
    ip("route add default via 10.1.0.1")
    for flags, *urls in CASES:
        assert PlainMember(kind, flags).advertised() == tuple(urls), flags

    ip("address add 10.1.0.3/24 dev one", "route replace default via 10.1.0.1 src 10.1.0.3")
    assert PlainMember(kind, [PEERS_EVERYWHERE]).advertised()[0] == "http://10.1.0.3:2390"


def test_an_ipv6_route_is_used_if_there_is_no_other():
    create_interface()
    ip("address add fd00::2/64 dev one nodad", "route add default via fd00::1")
    assert PlainMember("ours", [PEERS_EVERYWHERE]).advertised()[0] == "http://[fd00::2]:2390"


def test_such_a_member_can_be_joined_and_restarted():
    create_interface()
    ip("route add default via 10.1.0.1")
    first = PlainMember("ours", [PEERS_EVERYWHERE]).start()
    first.peer_host = "10.1.0.2"
    first.advertised_port = 2390
    cluster = first.cluster
    cluster.members.append(first)
    second = cluster.add("ours")

    # Both members are needed for a quorum, so `start` only returns once they've found each other again.
    first.kill()
    first.start()
    assert {url for member in second.ask("MemberList").members for url in member.peerURLs} == {
        "http://10.1.0.2:2390",
        second.peer_url,
    }
