"""Join two control plane nodes with the real kubeadm, then replace a member whose WAL is corrupt.

The student runs `break-a-node` between the two parts. It saves the corrupt member's ID as the secret "broken", which
tells the check that the second part has begun, and lets it tell the old member from its replacement.
"""

import json

import engine
from engine import Mistake, node

HINTS = [
    "On each node, `crictl ps -a` shows which containers are running, and `journalctl -u kubelet` tells you why one "
    "exited.",
    "A member with corrupt data can't rejoin under its old ID. From a healthy node, remove it with `etcdctl member "
    "remove ID`.",
    """On the broken node, move etcd.yaml out of the manifests directory and delete /var/lib/etcd. Then run `kubeadm
    join phase etcd-join --control-plane`, which adds a learner, writes a new manifest and promotes the learner.""",
]
#: The order in which `labs test` plays the scripts in mistakes/ and the numbered steps of solution.sh.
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
    "objects-were-replaced",
]
NODE_COUNT = 3
#: `break-a-node` fills the first block of each WAL segment with this pattern.
GARBAGE = b"\x55" * 8
BLOCK_BYTES = 4096


def start(lab, rng):
    cp1 = node.create(lab, count=NODE_COUNT)
    lab.secrets["uids"] = node.uids(cp1, node.SYSTEM_NAMESPACE)
    lab.secrets.update(victim=rng.choice(["cp2", "cp3"]))


def members(host):
    """Maps node names to etcd members. It matches by address, because a member has no name until it starts."""
    response = json.loads(node.must_etcdctl(host, "member", "list", "-w", "json"))
    members_by_node = {}
    for member in response["members"]:
        for name, candidate in host.cluster.nodes.items():
            if f"//{candidate.address}:" in member["peerURLs"][0]:
                members_by_node[name] = member
    return members_by_node


def wal_segments(host):
    return list(host.path("/var/lib/etcd/member/wal").glob("*.wal"))


def break_a_node(lab):
    """`break-a-node`: overwrites the start of a member's WAL segments, as a failing disk could."""
    nodes = node.nodes(lab)
    listed = members(nodes["cp1"])
    victim = nodes[lab.secrets["victim"]]
    voters = [member for member in listed.values() if not member.get("isLearner")]
    if "broken" in lab.secrets or len(voters) < NODE_COUNT:
        raise SystemExit("break-a-node works once, after all three nodes have joined.")

    for segment in wal_segments(victim):
        with open(segment, "r+b") as file:
            file.write(GARBAGE * (BLOCK_BYTES // len(GARBAGE)))
    victim.must_run("crictl", "stop", victim.pods()["etcd"]["id"])
    lab.secrets.update(broken=listed[victim.name]["ID"])
    lab.save()
    print("A disk has failed on one of the nodes.")


def check(lab):
    nodes = node.nodes(lab)
    cp1 = nodes["cp1"]
    victim = nodes[lab.secrets["victim"]]
    node.manifest_of(cp1, "etcd")  # Reports a broken manifest, which would otherwise look like a timeout.
    listed = members(cp1)
    diagram = draw(nodes, listed)

    for host in nodes.values():
        check_join(host, cp1, diagram)
    if "broken" in lab.secrets:
        check_repair(victim, listed.get(victim.name), lab.secrets["broken"], diagram)
    check_all_are_voters(nodes, listed, diagram)
    if "broken" not in lab.secrets:
        raise Mistake("nothing has broken yet", "All three nodes have joined. Now run `break-a-node`.", diagram)
    check_all_are_ready(nodes, listed, diagram)
    node.check_objects_kept(cp1, lab.secrets["uids"])
    return f"""etcd has three healthy voters, and each node has a ready API server. The member on {victim.name} has a
        new ID and a new copy of the data."""


def check_all_are_voters(nodes, listed, diagram):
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


def check_all_are_ready(nodes, listed, diagram):
    """Each node needs a ready API server, and a ready etcd that agrees with cp1 about the membership."""
    for host in nodes.values():
        node.require_ready(host, "etcd")
        if members(host).keys() != listed.keys():
            raise Mistake(
                "a cluster of its own",
                f"""The etcd on {host.name} isn't in the same cluster as cp1. It needs an empty data directory,
                --initial-cluster-state=existing, and an --initial-cluster that lists every member.""",
                diagram,
            )
        node.require_ready(host, "kube-apiserver")


def check_join(host, cp1, diagram):
    """If a node has joined, it must have done so as a control plane node that shares cp1's CA."""
    authority = f"{node.PKI}/ca.crt"
    if host.read(authority) not in ("", cp1.read(authority)):
        raise Mistake(
            "joined without the certificates",
            f"""Without --certificate-key, kubeadm created new CAs on {host.name}, and cp1 doesn't trust them. Run
            `kubeadm reset -f` on {host.name} and join again with the key.""",
            diagram,
        )
    if host.read("/etc/kubernetes/kubelet.conf") and not host.read(authority):
        raise Mistake(
            "joined as a worker",
            f"""Without --control-plane, {host.name} gets neither etcd nor an API server. Run `kubeadm reset -f` there
            and `kubectl delete node {host.name}` on cp1, and join again.""",
            diagram,
        )


def check_repair(victim, member, broken, diagram):
    """Raises a Mistake unless the victim node has a new member. `broken` is the corrupt member's ID."""
    is_corrupt = any(is_overwritten(segment) for segment in wal_segments(victim))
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


def is_overwritten(segment):
    """Whether a WAL segment starts with the filler bytes that `break_a_node` writes."""
    with open(segment, "rb") as file:
        return file.read(len(GARBAGE)) == GARBAGE


def describe_member(member):
    if not member:
        return "no"
    role = "learner" if member.get("isLearner") else "voter"
    return f"{role} {member['ID']:x}"


def describe_pod(pod):
    if not pod:
        return "no manifest"
    return "ready" if pod["ready"] else "not ready"


def draw(nodes, listed):
    """Draws a table that compares the member list with what each node is running."""
    lines = ["node  in the member list        its etcd"]
    for name, host in nodes.items():
        member = listed.get(name)
        pod = host.pods().get("etcd")
        lines.append(f"{name:6}{describe_member(member):26}{describe_pod(pod)}")
    return "\n".join(lines)


LAB = node.KubernetesLab(
    HINTS,
    start,
    check,
    TOUR,
    tools=[
        engine.Tool(
            "break-a-node",
            "Simulate a disk failure on one node. Works once, after all three nodes have joined.",
            break_a_node,
        ),
    ],
)
