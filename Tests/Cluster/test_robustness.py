"""test_robustness.py: the scenarios of etcd's robustness tests that need processes of several versions. Tests/robustness.md lists all."""
import contextlib
import json
import urllib.request

from harness import traffic
from harness.load import cluster_under_load
from harness.members import PATIENCE, Cluster, wait_for
from harness.network import Network
from scenarios.mixed_members import lead
from scenarios.reconfiguration import SMALL_LOG, fall_behind


def survive(mix, kinds, needs_snapshot=False):
    """The first member is ours, and the last is an etcd. Each of them crashes while it leads. Then ours is isolated while it leads,
    loses its connections while it follows, and all messages are slow."""
    with contextlib.closing(Cluster(kinds, flags=SMALL_LOG, network=Network())) as cluster:
        load, network = traffic.Traffic(cluster.start(), mix).start(), cluster.network
        ours, *others = cluster.members
        for member in (ours, others[-1]):
            cluster.move_leader(member)
            load.wait_for_replies(mix.replies)
            member.kill()
            load.wait_for_replies(mix.replies)
            member.spawn().wait_until_ready()
        cluster.move_leader(ours)
        network.isolate(ours, others)
        cluster.leader(others)
        load.wait_for_replies(mix.replies)
        network.close_links([ours], others)
        network.heal()
        ours.wait_until_ready()
        network.delay(0.03, cluster.members, cluster.members)
        load.wait_for_replies(mix.replies)
        network.heal()
        if needs_snapshot:
            cluster.move_leader(others[-1])
            fall_behind(cluster, load, ours)
        return load.run_until_checked()


def etcd_high_traffic(_):
    """Many puts, lists and reads of old revisions, with this server, etcd 3.5.16 and 3.5.30."""
    return survive(traffic.ETCD_HIGH, ["ours", "real", "newest"])


def etcd_delete_leases(_):
    """Deletions, transactions and revoked leases, with two members of this server and etcd 3.4.23."""
    return survive(traffic.ETCD_DELETE_LEASES, ["ours", "ours", "old"])


def kubernetes_high_traffic(_):
    """Many requests of Kubernetes, with two members of this server and etcd 3.5.30, which sends a snapshot to one of them."""
    return survive(traffic.KUBERNETES_HIGH, ["ours", "ours", "newest"], needs_snapshot=True)


def kubernetes_low_traffic(_):
    """Fewer requests of Kubernetes, with this server, etcd 3.4.23 and 3.5.16."""
    return survive(traffic.KUBERNETES_LOW, ["ours", "old", "real"])


def exchange(cluster, load, members, kind):
    """Another program continues with the directory of each of these members, and leads."""
    for member in members:
        member.stop()
        member.become(kind).wait_until_ready()
        lead(cluster, load, member)


def downgrade(_):
    """A member of etcd 3.4.23 keeps the cluster at version 3.4, so etcd 3.4.23 can continue with the directories of this server."""
    with cluster_under_load(["ours", "ours", "old"], flags=["--snapshot-count=100"]) as (cluster, load):
        lead(cluster, load, cluster.members[0])
        exchange(cluster, load, cluster.members[:2], "old")
        return load.finish()


def downgrade_upgrade(_):
    """A member goes down to etcd 3.4.23, and all come up to this server. At version 3.5, one can go to 3.5.16 and back, not to 3.4."""
    with cluster_under_load(["ours", "ours", "old"], flags=["--snapshot-count=100"]) as (cluster, load):
        first, _, last = cluster.members
        lead(cluster, load, first)
        exchange(cluster, load, [first], "old")
        exchange(cluster, load, [first, last], "ours")
        wait_for(lambda: cluster_version(first) == "3.5.0", "the cluster version 3.5")
        for kind in ("real", "ours"):
            exchange(cluster, load, [first], kind)
        report = load.finish()
        first.stop()
        first.become("old")
        wait_for(lambda: not first.is_running, "the end of etcd 3.4.23")
        assert "cluster cannot be downgraded" in first.tail(100), f"etcd 3.4.23 has ended for another reason:\n{first.tail()}"
        return report


def cluster_version(member):
    with urllib.request.urlopen(f"http://{member.address}/version", timeout=PATIENCE) as reply:
        return json.load(reply)["etcdcluster"]
