"""cluster_steps.py: steps shared by the tests that run a cluster under load (load.py)."""

from harness.faults.network import Network
from harness.members import PATIENCE, Cluster, wait_for
from harness.servers import IS_LONG
from harness.workloads.load import REPLIES_PER_STEP

#: Every member leads while at least this many entries are applied.
ENTRIES = 50
SNAPSHOT_COUNT = 500
#: The entries that a leader keeps before its last snapshot. 5,000 is the default, and etcd 3.4 has no flag for it.
CATCHUP_ENTRIES = 5000 if IS_LONG else 500


def lead(cluster, load, member):
    """Makes a member the leader until enough entries have been applied.

    Repeats this if it loses an election meanwhile.
    """

    def applied_as_leader():
        """The member's applied index, or 0 if it isn't the leader."""
        status = member.status()
        return status.raftAppliedIndex if status and status.leader == status.header.member_id else 0

    def lead_long_enough():
        """Makes one attempt, which succeeds if the member leads at both its start and its end."""
        cluster.move_leader(member)
        start_index = applied_as_leader()
        load.wait_for_replies(REPLIES_PER_STEP)
        wait_for(
            lambda: not (index := applied_as_leader()) or index >= start_index + ENTRIES,
            f"{ENTRIES} entries while {member.name} leads",
        )
        return start_index and applied_as_leader()

    wait_for(lead_long_enough, f"a term of {member.name}")


def crash_and_recover(load, member):
    """Kills a member, waits for clients to make progress without it, and restarts it."""
    member.kill()
    load.wait_for_replies(REPLIES_PER_STEP)
    member.spawn().wait_until_ready()


def cluster_with_short_logs(kinds):
    """A running cluster in which a member can `fall_behind`."""
    cluster = Cluster(kinds, flags=[f"--snapshot-count={SNAPSHOT_COUNT}"], network=Network())
    for member in cluster.members:
        if member.kind != "old":
            member.flags.append(f"--experimental-snapshot-catchup-entries={CATCHUP_ENTRIES}")
    return cluster.start()


def fall_behind(cluster, load, member):
    """Makes a member miss so many entries that it needs a snapshot.

    The member is paused rather than killed, so that its watchers continue when the snapshot replaces its data. Its
    connections are closed too, or it would still receive the thousands of entries that the leader can have in flight.
    """

    def needed_snapshot():
        before = cluster.network.snapshots[member.advertised_port]
        member.pause()
        cluster.network.close_links([member], [other for other in cluster.members if other is not member])
        # Write enough for the leader to take a snapshot and compact past the member's last entry, plus a margin.
        load.write_many(CATCHUP_ENTRIES + SNAPSHOT_COUNT + 200)
        cluster.network.heal()
        member.resume()
        member.wait_until_ready()
        return cluster.network.snapshots[member.advertised_port] > before

    # etcd deletes old entries in the background, so a busy leader can still have them.
    wait_for(needed_snapshot, f"a snapshot for {member.name}", 2 * PATIENCE)
