"""test_election_time.py: measures how long clients cannot write after the leader was killed."""
import os
import time

import grpc

from harness.api import pb
from harness.members import Cluster

#: The number of kills, and the highest ratio to etcd's median. It is judged only if the machine is reserved for benchmarks.
KILLS, HIGHEST_RATIO = (20, 1) if os.environ.get("ETCD_BENCH") else (3, None)


def measure(kind):
    """Kills the leader again and again, with default timings. Returns the seconds until the first successful put."""
    cluster = Cluster([kind] * 3)
    times = []
    try:
        cluster.start()
        for _ in range(KILLS):
            leader = cluster.leader()
            others = [member for member in cluster.members if member is not leader]
            begin = time.monotonic()
            leader.kill()
            times.append(first_put(others) - begin)
            leader.spawn().wait_until_ready()
        return times
    finally:
        cluster.close()


def first_put(members):
    """Returns when a put succeeded. Puts are sent to all members every 20 ms, because a lost one waits for its timeout."""
    channels = [member.channel() for member in members]
    pending = []
    try:
        while True:
            pending += [channel.unary_unary("/etcdserverpb.KV/Put").future(pb.PutRequest(key=b"k").SerializeToString(), timeout=10)
                        for channel in channels]
            time.sleep(0.02)
            if any(call.done() and call.code() is grpc.StatusCode.OK for call in pending):
                return time.monotonic()
    finally:
        for channel in channels:
            channel.close()
