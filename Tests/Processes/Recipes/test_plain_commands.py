"""test_plain_commands.py: the commands that open the recovery recipes work without helpers or a configuration file."""

import re

import pytest
from machines import EVERY_MACHINE, EXPIRE, MEMBERS, USE_FLAGS, SystemdCluster, Variant

from harness.servers import BUILT, REFERENCE

pytestmark = [pytest.mark.namespaces, pytest.mark.slow, pytest.mark.etcd, pytest.mark.prerelease]

#: Plays the reader who presses Ctrl-C when the server is ready.
INTERRUPT_WHEN_READY = {
    "runuser": "{ set -m; runuser",
    "--force-new-cluster": """--force-new-cluster &> log &
        until grep 'ready to serve client requests' log; do jobs -r | grep -q . || ! cat log || exit; sleep 0.2; done
        curl -s 127.0.0.1:2379/version && echo Clients can connect
        curl -s 127.0.0.1:2399/metrics | grep ^etcd_server_quota_backend_bytes
        kill -INT -$!; wait; }""",
}
#: A data directory that doesn't exist, and one that exists but isn't etcd's.
WRONG_PATHS = [{"/var/lib/etcd/data": path} for path in ("/var/lib/etcd/typo", "/var/lib/etcd")]
#: What the pages say to run on a new or wiped disk.
PREPARE_DISK = "install -d -o etcd -m 700 /var/lib/etcd/data{,/member}"


@pytest.fixture(params=[BUILT, REFERENCE], ids=["ours", "real"])
def flagged(request):
    """A cluster that is configured with flags, which the numbered steps refuse."""
    cluster = request.node.machines = SystemdCluster(Variant(package=True), request.param)
    cluster.install(quota_backend_bytes=2_000_000)
    cluster.run(MEMBERS, f"{USE_FLAGS}; systemctl restart etcd; wait_healthy; ! check_setup")
    cluster.edits = {"/var/lib/etcd/data": "/var/lib/etcd/default"}
    return cluster


def id_of(cluster, role):
    return {"MEMBER_ID": cluster.run("n1", f"etcdctl member list | member_id https://${{ADDRESS[{role}]}}:2380")}


def check_that_it_fails_harmlessly(cluster, page, index, role, edits):
    state = "systemctl show -p MainPID etcd; stat -c %i $DATA/member"
    before = cluster.run(role, state)
    cluster.follow_plain(page, index, on=role, edits=edits, fails=True)
    assert cluster.run(role, state) == before


def add_member(cluster, role, forgets_settings=False):
    address = cluster.run(role, "echo $HOST")
    printed = cluster.follow_plain("add-member", 0, edits={"n3": role, "10.0.0.13": address}, retry=True)
    cluster.run("n1", "etcdctl put still-has-quorum yes")
    member_id = id_of(cluster, role) | {"10.0.0.11": cluster.run("n1", "echo $HOST"), "10.0.0.13": address}
    check_that_it_fails_harmlessly(cluster, "add-member", 1, "n1", member_id)
    if forgets_settings:
        cluster.follow_plain("add-member", 1, on=role, edits=member_id)
        cluster.run(role, "until journalctl -u etcd | grep -m1 'permanently removed'; do sleep 0.2; done")
    members, state = re.findall(r'ETCD_INITIAL_CLUSTER(?:_STATE)?="(.*)"', printed)
    cluster.run(role, f"sed -i 's#$# --initial-cluster={members} --initial-cluster-state={state}#' $CONFIG")
    for path in WRONG_PATHS:
        check_that_it_fails_harmlessly(cluster, "add-member", 1, role, member_id | path)
    cluster.follow_plain("add-member", 1, on=role, edits=member_id)
    cluster.follow_plain("add-member", 2, edits=member_id, retry=True)
    check_that_it_fails_harmlessly(cluster, "add-member", 1, role, member_id)


def test_recovering_members(flagged):
    # Lose quorum.
    flagged.stop_client()
    flagged.run("n1", "etcdctl put /shop/price 11")
    flagged.follow_plain("quorum-loss", 0)
    printed = flagged.follow_plain("quorum-loss", 1, edits=INTERRUPT_WHEN_READY)
    assert "Clients can connect" not in printed
    quota = float(re.search(r"etcd_server_quota_backend_bytes (\S+)", printed)[1])
    assert quota != 2 << 30, "with the default quota, a large database would raise NOSPACE"
    flagged.follow_plain("quorum-loss", 2)
    flagged.run("n1", "ls ~/before-force-*/snap/db")
    add_member(flagged, "n2", forgets_settings=True)
    flagged.run("n2", "ls $DATA/before-joining.~1~/snap/db")
    flagged.run("n3", f"rm -r $DATA; {PREPARE_DISK}")
    add_member(flagged, "n3")
    flagged.follow("quorum-loss", "Check")

    # Corrupt one member.
    flagged.run("n3", "systemctl stop etcd; truncate -s 5000 $DATA/member/snap/db")
    flagged.follow_plain("replace-member", 0)
    flagged.follow_plain("replace-member", 1, edits=id_of(flagged, "n3"), retry=True)
    add_member(flagged, "n3")
    flagged.check_data(price=11)

    # Move it to another address.
    flagged.run("n3", "systemctl stop etcd; ip address flush dev eth0; ip address add 10.0.0.23/24 dev eth0")
    flagged.follow_plain("changed-address", 0, edits=id_of(flagged, "n3"))
    flagged.run(EVERY_MACHINE, "sed -i s/10.0.0.13/10.0.0.23/ ~/etcd-env; source ~/etcd-env")
    flagged.run("admin", "bash ~/etcd-recipes/issue.sh n3 10.0.0.23; scp ~/etcd-ca/n3/* 10.0.0.23:$PKI")
    flagged.run("n3", "sed -i s/10.0.0.13/10.0.0.23/g $CONFIG; systemctl start etcd")
    flagged.check_data(price=11)
    flagged.follow("changed-address", "Check")


def test_moving_every_member(flagged):
    # n1 misses the last write, so a recovery that only kept n1's data would lose it.
    flagged.stop_client()
    member_ids = {role: id_of(flagged, role) for role in MEMBERS.split(",")}
    flagged.stop("n1")
    flagged.run("n2", "until etcdctl put /shop/price 11; do sleep 1; done")
    flagged.stop("n2,n3")
    flagged.move(MEMBERS, "10.0.0.1", "10.0.0.2")

    flagged.run(MEMBERS, "sed -i s#//10.0.0.1#//10.0.0.2#g $CONFIG")
    for role in member_ids:
        old, new = f"10.0.0.1{role[1]}", f"10.0.0.2{role[1]}"
        flagged.run("admin", f"bash ~/etcd-recipes/issue.sh {role} {new} {old}; scp ~/etcd-ca/{role}/* {new}:$PKI")
    flagged.follow_plain("all-addresses", 0, edits={"10.0.0.22": "10.0.0.99"})  # A typo, and then a second try.
    flagged.follow_plain("all-addresses", 0)
    for role, member_id in member_ids.items():
        flagged.follow_plain("all-addresses", 1, edits=member_id | {"10.0.0.21": f"10.0.0.2{role[1]}"}, retry=True)
    flagged.follow_plain("all-addresses", 2)

    # The members must find each other again without the forwarding.
    flagged.run(MEMBERS, "! ip address show dev lo | grep lo:etcd; systemctl restart etcd; wait_healthy")
    flagged.check_data(price=11)
    flagged.follow("all-addresses", "Check")


def restore_plainly(cluster, role, edits={}):
    own = {"NAME peer=https://ADDRESS": f"{role} peer=https://10.0.0.1{role[1]}"}
    return cluster.follow_plain("restore", 0, on=role, edits=own | edits)


def test_restoring_one_member_from_another_snapshot_is_noticed(flagged):
    flagged.stop_client(forget=True)
    flagged.run("n1", "etcdctl snapshot save backup.db; scp backup.db n2:")
    flagged.run("n3", "etcdctl put /shop/price 11; etcdctl snapshot save backup.db")
    printed = [restore_plainly(flagged, role) for role in MEMBERS.split(",")]

    # A reader who overlooks the tokens still can't end up with members that serve different data.
    flagged.follow_plain("restore", 1)
    flagged.follow_plain("restore", 2)
    flagged.run("n1,n2", "wait_healthy")
    flagged.run("n3", "! ETCDCTL_COMMAND_TIMEOUT=5s etcdctl get /shop/price")
    flagged.follow_plain("restore", 3, on="n3", fails=True)
    tokens = [re.search(r"Token: (\S+)", output)[1] for output in printed]
    assert tokens[0] == tokens[1] != tokens[2]

    # Two attempts with one token would pass for one cluster, although each has its own writes.
    own = {"NAME peer=https://ADDRESS": "n1 peer=https://10.0.0.11"}
    for index in 0, 1:
        check_that_it_fails_harmlessly(flagged, "restore", index, "n1", own)

    # Start over, as the page says.
    flagged.run("n1", "scp backup.db n3:")
    for role in MEMBERS.split(","):
        restore_plainly(flagged, role, {"bump=1000000000": "bump=2000000000"})
    flagged.follow_plain("restore", 1)
    flagged.follow_plain("restore", 2)
    flagged.follow_plain("restore", 3, retry=True)
    flagged.check_data()


def test_renewing_expired_certificates(flagged):
    # Someone who has missed a block mustn't restart with a certificate that's about to expire.
    flagged.run("admin", EXPIRE.replace("-not_after 20210101000000Z", "-days 7"))
    check_that_it_fails_harmlessly(flagged, "renew-certificates", 2, "n1", {})

    flagged.run("admin", EXPIRE)
    expired = flagged.run("n1", "cat $PKI/member.crt")

    # A certificate from the wrong CA isn't installed, and an unhealthy cluster isn't restarted.
    flagged.follow("certificates", blocks=1, edits={"etcd-ca": "wrong-ca"})
    flagged.follow_plain("renew-certificates", 0, edits={"etcd-ca": "wrong-ca"})
    for index in 1, 2:
        check_that_it_fails_harmlessly(flagged, "renew-certificates", index, "n1", {})

    # The server must be able to read the new certificate whatever root's umask is.
    flagged.run("admin", "umask 077")
    for address in "10.0.0.11", "10.0.0.12", "10.0.0.13":
        flagged.follow_plain("renew-certificates", 0, edits={"10.0.0.11": address})
    flagged.follow_plain("renew-certificates", 1)
    assert flagged.run("n1", "cat $PKI/member.crt.~*~") == expired
    flagged.follow_plain("renew-certificates", 2, retry=True)
    flagged.follow("renew-certificates", "Check")
    flagged.check_data()


def test_recovering_data_and_access(flagged):
    # Restore a snapshot, after one member has also lost its disk. Its new data directory is a mount point.
    flagged.stop_client(forget=True)
    flagged.run("n1", "etcdctl snapshot save backup.db; scp backup.db n2:; scp backup.db n3:; etcdctl del /shop/price")
    seen = flagged.revision()
    flagged.run("n3", f"systemctl disable --now etcd; rm -r $DATA; {PREPARE_DISK}; mount --bind $DATA $DATA")

    # Neither the example's values nor a corrupt snapshot may leave anything that the next blocks would use.
    own = {"NAME peer=https://ADDRESS": "n1 peer=https://10.0.0.11"}
    flagged.run("n1", "(head -c -4 backup.db; printf oops) > corrupt.db")
    for mistake in {}, own | {"backup.db": "corrupt.db"}:
        for index in 0, 1, 2:
            check_that_it_fails_harmlessly(flagged, "restore", index, "n1", mistake)

    for role in MEMBERS.split(","):
        restore_plainly(flagged, role)
    check_that_it_fails_harmlessly(flagged, "restore", 2, "n1", {})
    for path in WRONG_PATHS:
        for index in 0, 1:
            check_that_it_fails_harmlessly(flagged, "restore", index, "n1", own | path)
    flagged.follow_plain("restore", 1)
    flagged.follow_plain("restore", 2)
    flagged.follow_plain("restore", 3, retry=True)
    flagged.check_data()
    assert flagged.revision() > seen
    flagged.run("n1,n2", "ls $DATA/member.~1~/snap/db")
    check_that_it_fails_harmlessly(flagged, "restore", 1, "n1", {})

    # Exceed the quota. As the page says, a member that was still compacting needs another defragmentation.
    flagged.run("n1", "until etcdctl alarm list | grep NOSPACE; do printf %300000s | etcdctl put big || true; done")
    revision = re.search(r'"Revision" : (\d+)', flagged.follow_plain("full-database", 0))[1]
    flagged.follow_plain("full-database", 1, edits={"REVISION": revision})
    flagged.run(
        "n2,n3",
        "until [ $(stat -c %s $DATA/member/snap/db) -lt 1500000 ]; do etcdctl defrag; etcdctl alarm disarm; done",
    )
    flagged.check_data()

    # Forget the root password.
    flagged.enable_auth()
    flagged.follow_plain("root-password", 0, edits={"passwd root": "passwd root --interactive=false <<< new"})
    flagged.run("n1", "ETCDCTL_USER=root:new etcdctl user list")
