"""test_shrinking.py: a member that has acknowledged the removal of its only peer can restart without that peer."""

import pytest

from harness.api import pb
from harness.members import PATIENCE, Cluster

#: Unless something forces them to, the members won't commit their databases during the test.
RARE_COMMITS = ["--backend-batch-interval=1h"]


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_the_survivor_has_a_quorum_if_it_is_killed_right_after_the_removal(role):
    cluster = Cluster(["ours"] * 2, [*RARE_COMMITS, "--strict-reconfig-check=false"]).start()
    survivor = cluster.leader() if role == "leader" else cluster.followers()[0]
    (other,) = set(cluster.members) - {survivor}
    survivor.ask("MemberRemove", pb.MemberRemoveRequest(ID=cluster.identity(other)), timeout=PATIENCE)
    survivor.kill()
    other.kill()

    survivor.start(PATIENCE)
    assert len(survivor.ask("MemberList").members) == 1
