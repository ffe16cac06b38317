"""test_mixed_members.py: our members join an etcd cluster and take it over, under load."""

import grpc
import pytest
from cluster_steps import lead

from harness.api import pb
from harness.members import retry
from harness.workloads.load import cluster_under_load

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("repeated_at_night")]


def join(cluster, load):
    """One member joins as a learner and is promoted, and another one as a voter. Each of them leads."""
    learner = cluster.add("ours", learner=True)
    cluster.promote(learner)
    lead(cluster, load, learner)
    lead(cluster, load, cluster.add("ours"))
    load.finish()


@pytest.mark.etcd
def test_our_members_join_and_lead_a_cluster_of_etcd():
    with cluster_under_load(["real"] * 3) as (cluster, load):
        join(cluster, load)


@pytest.mark.releases
@pytest.mark.prerelease
def test_our_members_join_etcd_3_4_and_propose_only_what_it_understands():
    with cluster_under_load(["old"] * 3) as (cluster, load):
        join(cluster, load)
        etcd, *_, ours = cluster.members
        ours.ask("UserAdd", pb.AuthUserAddRequest(name="root", password="r"))
        ours.ask("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root"))
        # etcd 3.4 doesn't know this command and would crash applying it, so our member must not propose it.
        with pytest.raises(grpc.RpcError):
            ours.ask("AuthStatus")
        ours.ask("AuthEnable")
        retry(lambda: etcd.ask("Authenticate", pb.AuthenticateRequest(name="root", password="r")), "a login")


@pytest.mark.etcd
@pytest.mark.prerelease
def test_no_request_fails_during_a_takeover_and_the_way_back():
    """All members of etcd are replaced by ours, one after the other, and then ours by those of etcd."""
    with cluster_under_load(["real"] * 3) as (cluster, load):
        for kind in ("ours", "real"):
            for old in list(cluster.members):
                cluster.remove(old)
                lead(cluster, load, cluster.add(kind))
        load.finish()
        assert load.failures == 0
