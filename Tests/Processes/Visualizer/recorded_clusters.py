"""recorded_clusters.py: real clusters that record an eventful run, for test_replays_of_clusters.py.

Under load, the leader is cut off, so that its last entries conflict. It returns when the others have compacted their
logs, and needs a snapshot. Then a member is added, and another one is killed.
"""

import glob
import json
import pathlib
import queue
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import grpc

from harness.api import METHODS, pb
from harness.members import Cluster, retry, wait_for

#: Keys and values that would run code or end an element if a page parsed them.
HOSTILE = {
    b"</script><script>hacked=1</script>": b"<img src=x onerror=hacked=2>",
    b"<!--<script>\"'&amp;": b"<svg onload=hacked=3>",
}
FLAGS = [
    "--enable-fault-injection",
    "--snapshot-count=40",
    "--snapshot-catchup-entries=10",
    "--strict-reconfig-check=false",
]


def faults(member, method, body=None):
    """Calls a member's fault injection endpoint: POST starts a fault, and DELETE heals."""
    request = urllib.request.Request(
        f"http://{member.address}/debug/faults", body and json.dumps(body).encode(), method=method
    )
    urllib.request.urlopen(request, timeout=60).close()


def put(member, key, value, **fields):
    return retry(lambda: member.ask("Put", pb.PutRequest(key=key, value=value, **fields)), "a put")


def load(member, count):
    """Four clients write eight keys, and read them."""

    def client(number):
        for iteration in range(count // 4):
            put(member, b"load/%d" % ((number + 4 * iteration) % 8), b"%d" % iteration)
            if iteration % 10 == 0:
                retry(lambda: member.ask("Range", pb.RangeRequest(key=b"load/0")), "a read")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(client, range(4)))


def read(folder):
    """Returns the text of all trace files under a directory."""
    return "".join(open(path).read() for path in sorted(glob.glob(f"{folder}/**/*.ndjson", recursive=True)))


def read_events(folder):
    """Returns every event, oldest first. Skips the partial last line that a running or killed member can leave."""
    lines = (line for path in pathlib.Path(folder).rglob("*.ndjson") for line in path.read_text().split("\n")[:-1])
    return sorted((event for event in map(json.loads, lines) if "seq" in event), key=lambda event: event["mono"])


def watch_and_lease(member):
    """Lease abc has the key `color`, and a watcher receives both of its values."""
    requests = queue.Queue()
    requests.put(pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"color")).SerializeToString())
    channel = member.channel()
    responses = channel.stream_stream(METHODS["Watch"].path)(iter(requests.get, None), timeout=300)
    next(responses)

    # A grant that timed out may have succeeded, so each attempt first checks whether the lease exists.
    retry(
        lambda: (
            member.ask("LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=0xABC)).TTL > 0
            or member.ask("LeaseGrant", pb.LeaseGrantRequest(ID=0xABC, TTL=3600))
        ),
        "a lease",
    )
    for value in (b"blue", b"green"):
        put(member, b"color", value, lease=0xABC)
        next(responses)
    requests.put(None)
    channel.close()


def partition(cluster, folder):
    """Isolates the leader until it has both a conflicting entry and too old a log to catch up without a snapshot."""
    old_leader = cluster.leader()
    faults(old_leader, "POST", {"fault": "cut"})

    # The isolated leader can append this write but can't commit it.
    try:
        old_leader.ask("Put", pb.PutRequest(key=b"lost", value=b"1"), timeout=0.2)
    except grpc.RpcError:
        pass

    # 120 writes are three times --snapshot-count, so the others compact the entries it would need.
    new_leader = cluster.leader(among=[member for member in cluster.members if member is not old_leader])
    load(new_leader, 120)
    faults(old_leader, "DELETE")
    wait_for(lambda: '"snapshot-restored"' in read(folder), "a snapshot for the old leader")


def record(size, folder, events=0):
    """Leaves the traces of a cluster of `size` members in the directory. They have at least `events` events."""
    cluster = Cluster(["ours"] * size, flags=FLAGS + [f"--trace-dir={folder}"])
    leader = cluster.start().leader()
    watch_and_lease(leader)
    for key, value in HOSTILE.items():
        put(leader, key, value)
    load(leader, 20)
    partition(cluster, folder)
    cluster.promote(cluster.add("ours", learner=True))
    while (missing := events - read(folder).count("\n")) > 0:
        # A put causes fewer than 100 events.
        load(cluster.leader(), max(100, missing // 100))
    cluster.followers()[0].kill()
    put(cluster.leader(), b"end", b"1")
    wait_for(lambda: read(folder).count('"key":"end"') > 1, "the last write in the traces")
    cluster.close()
    return folder
