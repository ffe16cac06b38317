"""Join two control plane nodes with the real kubeadm, then replace a member whose WAL is corrupt."""

import json

import labs
from labs import Mistake, node

HINTS = [
    "On each node, `crictl ps -a` shows which containers are running, and `journalctl -u kubelet` tells you why one "
    "exited.",
    "A member with corrupt data can't rejoin under its old ID. From a healthy node, remove it with `etcdctl member "
    "remove ID`.",
    """On the broken node, move etcd.yaml out of the manifests directory and delete /var/lib/etcd. Then run `kubeadm
    join phase etcd-join --control-plane`, which adds a learner, writes a new manifest and promotes the learner.""",
]
TOUR = [
    "joined-without-the-certificates",
    "1",
    "only-two-members",
    "2",
    "nothing-has-broken-yet",
    "3",
    "the-member-is-still-broken",
    "data-deleted-but-the-member-not-removed",
    "4",
    "removed-but-not-added-again",
    "5",
]


def start(lab, rng):
    node.create(lab, count=3)
    lab.secrets.update(victim=rng.choice(["cp2", "cp3"]))


def members(cp1):
    """Maps node names to etcd members. It matches by address, because a member has no name until it starts."""
    listed = json.loads(node.must_etcdctl(cp1, "member", "list", "-w", "json"))["members"]
    return {
        name: member
        for member in listed
        for name, other in cp1.cluster.nodes.items()
        if f"//{other.address}:" in member["peerURLs"][0]
    }


def break_a_node(lab):
    """`break-a-node`: overwrites the start of a member's WAL segments, as a failing disk could."""
    nodes = node.nodes(lab)
    listed = members(nodes["cp1"])
    victim = nodes[lab.secrets["victim"]]
    if "broken" in lab.secrets or sum(not member.get("isLearner") for member in listed.values()) < 3:
        raise SystemExit("break-a-node works once, after all three nodes have joined.")
    for log in victim.path("/var/lib/etcd/member/wal").glob("*.wal"):
        with open(log, "r+b") as file:
            file.write(b"\x55" * 4096)
    victim.must_run("crictl", "stop", "etcd")
    lab.secrets.update(broken=listed[victim.name]["ID"])
    lab.save()
    print("A disk has failed on one of the nodes.")


def check(lab):
    nodes = node.nodes(lab)
    cp1 = nodes["cp1"]
    victim = nodes[lab.secrets["victim"]]
    node.manifest_of(cp1, "etcd")
    listed = members(cp1)
    diagram = draw(nodes, listed)
    for other in nodes.values():
        check_join(other, cp1, diagram)
    if "broken" in lab.secrets:
        check_repair(victim, listed.get(victim.name), lab.secrets["broken"], diagram)
    if missing := [name for name in nodes if name not in listed]:
        raise Mistake(
            "only two members" if len(listed) == 2 else "not joined",
            f"""etcd has no member on {" or ".join(missing)}. A cluster needs at least three members to survive losing
            one.""",
            diagram,
        )
    for name, member in listed.items():
        if member.get("isLearner"):
            raise Mistake(
                "a learner was not promoted",
                f"""The member on {name} is still a learner, so it can't vote. Once it has started, run `etcdctl member
                promote {member["ID"]:x}`.""",
                diagram,
            )
    if "broken" not in lab.secrets:
        raise Mistake("nothing has broken yet", "All three nodes have joined. Now run `break-a-node`.", diagram)
    for other in nodes.values():
        node.require_ready(other, "etcd")
        if members(other).keys() != listed.keys():
            raise Mistake(
                "a cluster of its own",
                f"""The etcd on {other.name} isn't in the same cluster as cp1. It needs an empty data directory,
                --initial-cluster-state=existing, and an --initial-cluster that lists every member.""",
                diagram,
            )
        node.require_ready(other, "kube-apiserver")
    return f"""etcd has three healthy voters, and each node has a ready API server. The member on {victim.name} has a
        new ID and a new copy of the data."""


def check_join(other, cp1, diagram):
    authority = f"{node.PKI}/ca.crt"
    if other.read(authority) not in ("", cp1.read(authority)):
        raise Mistake(
            "joined without the certificates",
            f"""Without --certificate-key, kubeadm created new CAs on {other.name}, and cp1 doesn't trust them. Run
            `kubeadm reset -f` on {other.name} and join again with the key.""",
            diagram,
        )
    if other.read("/etc/kubernetes/kubelet.conf") and not other.read(authority):
        raise Mistake(
            "joined as a worker",
            f"""Without --control-plane, {other.name} gets neither etcd nor an API server. Run `kubeadm reset -f` there
            and `kubectl delete node {other.name}` on cp1, and join again.""",
            diagram,
        )


def check_repair(victim, member, broken, diagram):
    """Raises a Mistake unless the victim node has a new member. `broken` is the corrupt member's ID."""
    segments = list(victim.path("/var/lib/etcd/member/wal").glob("*.wal"))
    is_corrupt = any(is_overwritten(segment) for segment in segments)
    if not member:
        raise Mistake(
            "removed but not added again",
            f"""The cluster is down to two members and needs both for quorum. Add a new member on {victim.name} with an
            empty data directory.""",
            diagram,
        )
    if member["ID"] == broken and is_corrupt:
        raise Mistake(
            "the member is still broken",
            f"""kubectl works because two members still make a quorum, but one more failure would take the cluster down.
            Run `journalctl -u kubelet` on {victim.name} to see why etcd won't start there.""",
            diagram,
        )
    if member["ID"] == broken:
        raise Mistake(
            "data deleted but the member not removed",
            f"""Member {broken:x} has lost its votes and log entries, but the others still assume it has them. Remove it
            with `etcdctl member remove {broken:x}` and add a new member.""",
            diagram,
        )
    if is_corrupt and node.manifest_of(victim, "etcd").host_path("/var/lib/etcd") == "/var/lib/etcd":
        raise Mistake(
            "the corrupt data is still there",
            f"The new member needs an empty directory. Delete /var/lib/etcd/member on {victim.name}.",
            diagram,
        )


def is_overwritten(log):
    """Whether a WAL segment starts with the filler bytes that `break_a_node` writes."""
    with open(log, "rb") as file:
        return file.read(8) == b"\x55" * 8


def draw(nodes, listed):
    lines = ["node  in the member list        its etcd"]
    for name, other in nodes.items():
        member = listed.get(name)
        pod = other.pods().get("etcd")
        role = f"{'learner' if member.get('isLearner') else 'voter'} {member['ID']:x}" if member else "no"
        lines.append(f"{name:6}{role:26}{'no manifest' if not pod else 'ready' if pod['ready'] else 'not ready'}")
    return "\n".join(lines)


LAB = node.KubernetesLab(
    HINTS,
    start,
    check,
    TOUR,
    tools=[
        labs.Tool(
            "break-a-node",
            "Simulate a disk failure on one node. Works once, after all three nodes have joined.",
            break_a_node,
        ),
    ],
)
