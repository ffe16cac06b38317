"""test_connection_resets.py: followers keep a healthy leader when a proxy resets its peer connections.

They only give up on it early if they can't reconnect, as after a crash.
"""

import queue

import grpc
import pytest

from harness.api import METHODS, pb
from harness.clients.flags import metric
from harness.faults.network import Network
from harness.idle import wait_idle
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import at_end, free_ports

REQUIRE_LEADER = [("hasleader", "true")]
#: The one-way latency in seconds. Reconnecting takes two round trips, which leaves time to send requests meanwhile.
LATENCY = 0.1


def start_behind_proxies(leader_kind="ours"):
    """Starts a cluster, and returns its network, its leader and our two followers."""
    cluster = Cluster([leader_kind, "ours", "ours"], STEADY, Network()).start()
    leader, *followers = cluster.members
    cluster.move_leader(leader)
    for follower in followers:
        follower.wait_until_ready(PATIENCE)
    return cluster.network, leader, followers


def reset_leader_connections(network, leader, followers):
    """Resets them, and returns once both followers have noticed that none is left."""

    def disconnections(follower):
        return metric(follower, "etcd_network_disconnected_peers_total")

    before = {follower: disconnections(follower) for follower in followers}
    network.reset_connections([leader], followers)
    wait_for(lambda: all(disconnections(one) > before[one] for one in followers), "the followers to disconnect")


def open_stream(member, name, request):
    """Opens a stream that requires a leader. Returns functions to send `request` again and to read a response."""
    method = METHODS[name]
    requests = queue.Queue()
    requests.put(request)
    at_end(requests.put, None)
    channel = member.channel()
    at_end(channel.close)
    call = channel.stream_stream(method.path, method.request.SerializeToString, method.response.FromString)
    responses = call(iter(requests.get, None), timeout=PATIENCE, metadata=REQUIRE_LEADER)
    return lambda: requests.put(request), lambda: next(responses)


@pytest.mark.parametrize("leader_kind", ["ours", pytest.param("real", marks=pytest.mark.etcd)])
def test_requests_and_streams_that_require_a_leader_survive_a_reset(leader_kind):
    network, leader, followers = start_behind_proxies(leader_kind)
    follower = followers[0]
    follower.metadata = REQUIRE_LEADER
    term = leader.ask("Status").raftTerm
    keepalive = pb.LeaseKeepAliveRequest(ID=leader.ask("LeaseGrant", pb.LeaseGrantRequest(TTL=600), PATIENCE).ID)
    watch = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"key"))
    renew, read_old_keepalive = open_stream(follower, "LeaseKeepAlive", keepalive)
    _, read_old_watch = open_stream(follower, "Watch", watch)
    assert read_old_keepalive().TTL > 0 and read_old_watch().created

    network.delay(LATENCY, [leader], followers)
    network.delay(LATENCY, followers, [leader])
    reset_leader_connections(network, leader, followers)

    # These requests arrive while the followers are still reconnecting.
    assert [one.ask("Status").leader for one in followers] == [leader.ask("Status").header.member_id] * 2
    renew()
    _, read_new_keepalive = open_stream(follower, "LeaseKeepAlive", keepalive)
    _, read_new_watch = open_stream(follower, "Watch", watch)
    follower.ask("Range", pb.RangeRequest(key=b"key"), PATIENCE)
    assert read_old_keepalive().TTL > 0 and read_new_keepalive().TTL > 0 and read_new_watch().created

    revision = follower.ask("Put", pb.PutRequest(key=b"key"), PATIENCE).header.revision
    for read in read_old_watch, read_new_watch:
        assert [event.kv.mod_revision for event in read().events] == [revision]
    assert leader.ask("Status").raftTerm == term


def test_a_second_peer_url_that_is_unreachable_does_not_cost_the_leader():
    network, leader, followers = start_behind_proxies()
    leader_id = leader.ask("Status").header.member_id
    urls = [leader.peer_url, f"http://127.0.0.2:{free_ports(1)[0]}"]
    leader.ask("MemberUpdate", pb.MemberUpdateRequest(ID=leader_id, peerURLs=urls), PATIENCE)
    for follower in followers:
        follower.wait_until_ready(PATIENCE)

    # A broken stream makes a follower move on to the next URL, where its first attempt is refused.
    network.delay(LATENCY, [leader], followers)
    reset_leader_connections(network, leader, followers)
    pids = [follower.pid for follower in followers]
    assert not wait_idle(0.5, *pids, until=lambda: any(one.ask("Status").leader != leader_id for one in followers))


@pytest.mark.prerelease
def test_a_proposal_that_was_lost_in_a_reset_times_out_and_is_not_resent():
    network, leader, followers = start_behind_proxies()
    follower = followers[0]
    lost = pb.PutRequest(key=b"lost", value=bytes(20_000))
    link = network.link(follower, leader)
    network.delay(float("inf"), [follower], [leader])
    bytes_before = link.bytes
    with follower.channel() as channel:
        put = channel.unary_unary(METHODS["Put"].path).future(lost.SerializeToString(), PATIENCE, REQUIRE_LEADER)
        wait_for(lambda: link.bytes > bytes_before + len(lost.value), "the proxy to hold the proposal")
        reset_leader_connections(network, leader, followers)
        network.heal()
        assert put.code() is grpc.StatusCode.UNAVAILABLE
        assert put.details() == "etcdserver: request timed out, possibly due to connection lost"

    follower.ask("Put", pb.PutRequest(key=b"later"), PATIENCE)
    assert follower.ask("Range", pb.RangeRequest(key=b"lost"), PATIENCE).count == 0


def test_followers_give_up_early_on_a_leader_that_is_killed_behind_its_proxy():
    """The proxy still accepts their connections, and only then closes them."""
    _, leader, followers = start_behind_proxies()
    leader_id = leader.ask("Status").header.member_id
    leader.kill()

    # Their election timeout is five seconds.
    pids = [follower.pid for follower in followers]
    assert wait_idle(2, *pids, until=lambda: all(one.ask("Status").leader != leader_id for one in followers))
