"""test_mistyped_peer_url.py: after a typo in `member add`, the server's advice gets a one-member cluster to two."""

from harness.api import pb
from harness.members import PATIENCE, Cluster, retry, wait_for


def join_after_a_typo(is_learner):
    """Adds a member with the wrong URL and starts it. Returns the first member, the new one, its ID and its error."""
    cluster = Cluster(["ours"]).start()
    first = cluster.leader()
    request = pb.MemberAddRequest(peerURLs=["http://127.0.0.1:1"], isLearner=is_learner)
    added = first.ask("MemberAdd", request, PATIENCE)
    second = cluster.create("ours")
    cluster.members.append(second)
    cluster.introduce(second, cluster.members, "existing")

    # On a busy machine, the new member can give up before the first one has answered.
    def rejection():
        second.spawn().process.wait(PATIENCE)
        return "error validating peerURLs" in second.tail() and second.tail()

    return first, second, added.member.ID, wait_for(rejection, "the new member's rejection")


def start_and_promote(first, second, member_id):
    def promote():
        if not second.is_running:
            second.spawn()
        members = first.ask("MemberList").members
        is_promoted = not any(member.isLearner for member in members)
        return is_promoted or first.ask("MemberPromote", pb.MemberPromoteRequest(ID=member_id))

    retry(promote, "the promotion")
    retry(lambda: second.ask("Put", pb.PutRequest(key=b"key")), "a write through the new member")


def test_a_learner_with_a_typo_is_corrected_without_losing_quorum():
    first, second, member_id, error = join_after_a_typo(is_learner=True)
    assert f"etcdctl member update {member_id:x} --peer-urls={second.peer_url}" in error
    updated = first.ask("MemberUpdate", pb.MemberUpdateRequest(ID=member_id, peerURLs=[second.peer_url]), PATIENCE)
    assert [member.ID for member in updated.members if member.isLearner] == [member_id]
    start_and_promote(first, second, member_id)


def test_a_voter_with_a_typo_gets_advice_that_needs_no_quorum():
    first, second, _, error = join_after_a_typo(is_learner=False)
    first.kill()
    first.flags = ["--force-new-cluster"]
    first.start()
    added = first.ask("MemberAdd", pb.MemberAddRequest(peerURLs=[second.peer_url], isLearner=True), PATIENCE)
    start_and_promote(first, second, added.member.ID)

    # The error must have suggested those steps, and nothing that would time out.
    assert "member update" not in error
    assert "once with --force-new-cluster" in error and f"--peer-urls={second.peer_url} --learner" in error
