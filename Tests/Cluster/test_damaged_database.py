"""test_damaged_database.py: scenarios in which the database of one member is damaged while the member is stopped."""
import time

import grpc

from harness.api import pb
from harness.members import PATIENCE, STEADY, Cluster, retry, wait_for

CORRUPT = 2
RIGHT, WRONG = b"one letter of this changes", b"one better of this changes"
#: The text of etcd's error at the start of a damaged member.
REFUSAL = "found data inconsistency with peers"


def damaged_member(options):
    """The other members find the damage, when the member starts and later. All writes stop until it is repaired."""
    return find_damage(options.kinds(3))


def damaged_guest(options):
    """The same, with a guest in a cluster of hosts."""
    return find_damage([options.host, options.host, options.guest])


def damaged_host(options):
    """The same, with a host in a cluster of guests."""
    return find_damage([options.guest, options.guest, options.host])


def find_damage(kinds):
    """Damages the last member."""
    # When etcd 3.5 starts, it knows the other members only from a snapshot.
    cluster = Cluster(kinds, flags=["--experimental-corrupt-check-time=1s", "--snapshot-count=5"] + STEADY)
    try:
        cluster.start()
        leader, *_, damaged = cluster.members
        cluster.move_leader(leader)
        for _ in range(10):
            retry(lambda: leader.ask("Put", pb.PutRequest(key=b"damaged", value=RIGHT)), "a put")
        identity = cluster.identity(damaged)
        damaged.stop()
        damaged.edit_database(RIGHT, WRONG)
        check_refusal(damaged)
        damaged.spawn().wait_until_ready()
        found = wait_for(lambda: alarms(leader), "an alarm")
        # etcd 3.5 does not say which member it is.
        if found != [(0 if leader.kind == "real" else identity, CORRUPT)]:
            raise AssertionError(f"the alarms are {found}, and member {identity} is damaged")
        for member in cluster.members:
            if (error := put_error(member)) != "DATA_LOSS: etcdserver: corrupt cluster":
                raise AssertionError(f"a put at {member.name} during the alarm: {error}")
        damaged.stop()
        damaged.edit_database(WRONG, RIGHT)
        damaged.flags.append("--experimental-initial-corrupt-check")
        damaged.spawn().wait_until_ready()
        retry(lambda: leader.ask("Alarm", pb.AlarmRequest(action=2, memberID=found[0][0], alarm=CORRUPT)), "clearing the alarm")
        time.sleep(2)
        if error := put_error(damaged) or retry(lambda: [alarms(leader)], "a list of alarms")[0]:
            raise AssertionError(f"after the repair: {error}")
        return "the damage was found twice, and writes continued after the repair"
    finally:
        cluster.close()


def check_refusal(damaged):
    """Checks that the member does not start if it compares its data first."""
    damaged.flags.append("--experimental-initial-corrupt-check")
    status = damaged.spawn().process.wait(PATIENCE)
    damaged.flags.pop()
    if status != 1 or REFUSAL not in damaged.tail(100):
        raise AssertionError(f"{damaged.name} ended with status {status} instead of an error about its data:\n{damaged.tail()}")


def alarms(member):
    return [(alarm.memberID, alarm.alarm) for alarm in member.ask("Alarm").alarms]


def put_error(member):
    """The reply to a put, or None if it succeeds. Errors that only mean `try again` do not count."""
    def attempt():
        try:
            member.ask("Put", pb.PutRequest(key=b"after", value=b"damage"))
            return [None]
        except grpc.RpcError as error:
            if error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED):
                raise
            return [f"{error.code().name}: {error.details()}"]
    return retry(attempt, "a put")[0]
