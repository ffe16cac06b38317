"""Exam practice: after a move to another machine, the API server still uses etcd's old address.

This is a troubleshooting task in the style of the Certified Kubernetes Administrator (CKA) exam. The check compares
the two manifests first, and then confirms that kubectl can read a deployment from before the move.
"""

import re

from engine import Mistake, node

HINTS = [
    "`kubectl` talks to the API server. Find its container's ID with `crictl ps -a`. Which address appears in "
    "`crictl logs ID`?",
    "Compare --etcd-servers in kube-apiserver.yaml with --listen-client-urls in etcd.yaml.",
]
#: The order in which `labs test` plays the scripts in mistakes/ and the numbered steps of solution.sh.
TOUR = [
    "1",
    "still-using-the-old-address",
    "etcd-changed-instead-of-the-API-server",
    "peer-port-instead-of-client-port",
    "http-instead-of-https",
    "no-etcd-at-this-address",
    "a-broken-manifest",
    "a-misspelled-flag",
    "2",
    "objects-were-replaced",
]
CP1_ADDRESS = "10.0.0.11"


def start(lab, rng):
    cp1 = node.create(lab, only_api_server=True)
    node.kubectl(cp1, "create", "deployment", "shop", "--image=nginx", f"--replicas={rng.randrange(2, 9)}")
    lab.secrets["uids"] = node.uids(cp1, "deployment/shop")
    old_address = cp1.cluster.translate(f"10.0.0.{rng.randrange(20, 250)}")
    lab.values.update(old=old_address)
    lab.secrets.update(listens=node.manifest_of(cp1, "etcd").flag("listen-client-urls"))

    # Break the API server by pointing it at an address where nothing is listening.
    manifest = cp1.path(f"{node.MANIFESTS}/kube-apiserver.yaml")
    broken_text = re.sub("--etcd-servers=.*", f"--etcd-servers=https://{old_address}:2379", manifest.read_text())
    manifest.write_text(broken_text)
    node.wait_for_kubelet(cp1)
    lab.write("answers.txt", "# Which component is misconfigured? etcd, kube-apiserver or kubelet\ncomponent:\n")


def check(lab):
    cp1 = node.nodes(lab)["cp1"]
    component = lab.answer("component")
    etcd = node.manifest_of(cp1, "etcd")
    check_etcd_unchanged(lab, etcd)
    servers = node.manifest_of(cp1, "kube-apiserver").flag("etcd-servers")
    if servers:
        check_address(lab, servers, etcd)

    node.require_ready(cp1, "etcd")
    node.require_ready(cp1, "kube-apiserver")
    if "deployment.apps/shop" not in node.kubectl(cp1, "get", "deployments", "-o", "name").split():
        raise Mistake(
            "the deployment is gone",
            """kubectl works, but the `shop` deployment is missing. Is etcd still using its original data directory?""",
        )
    node.check_objects_kept(cp1, lab.secrets["uids"])

    # A wrong answer doesn't fail the lab. Ignore punctuation and spaces, so that "API server" counts too.
    if "apiserver" in re.sub(r"\W", "", component):
        verdict = "You identified the right component"
    else:
        verdict = f"You answered `{component}`, but the problem was in kube-apiserver"
    return f"""The API server now connects to {servers}. {verdict}. etcd was healthy the whole time, which you can check
        without Kubernetes by running `etcdctl endpoint health` on the node. It needs --cacert, --cert and --key, for
        which you can use ca.crt, server.crt and server.key in /etc/kubernetes/pki/etcd."""


def check_etcd_unchanged(lab, etcd):
    if lab.values["old"] in etcd.flag("listen-client-urls"):
        raise Mistake(
            "etcd changed instead of the API server",
            f"""etcd was configured correctly, and the old address belongs to another machine. Set --listen-client-urls
            in etcd.yaml back to {lab.secrets["listens"]}.""",
            [
                "etcd.yaml: --listen-client-urls <- not this machine",
                "kube-apiserver.yaml: --etcd-servers <- change this one",
            ],
        )


def normalized_urls(servers):
    """Returns the endpoints in --etcd-servers as https://IP:PORT, without host names or trailing slashes."""
    urls = set()
    for server in servers.split(","):
        resolved = re.sub(r"\blocalhost\b", "127.0.0.1", server).replace("cp1:", f"{CP1_ADDRESS}:")
        address = resolved.replace("https://", "").replace("/", "")
        urls.add(f"https://{address}")
    return urls


def check_address(lab, servers, etcd):
    """`servers`, the API server's --etcd-servers, must include a client URL from etcd's manifest."""
    diagram = [
        "etcd.yaml: --listen-client-urls <- etcd is here",
        "kube-apiserver.yaml: --etcd-servers <- the API server looks here",
    ]
    if lab.values["old"] in servers:
        raise Mistake(
            "still using the old address",
            f"""The API server is looking for etcd at {servers}, the old machine's address. You can see the connection
            errors in `crictl logs $(crictl ps -a -q --name kube-apiserver | head -1)`.""",
            diagram,
        )
    if servers.startswith("http:"):
        raise Mistake(
            "http instead of https",
            f"--etcd-servers is {servers}, but this etcd accepts only encrypted connections.",
            diagram,
        )
    if servers.rstrip("/").endswith(":2380"):
        raise Mistake(
            "peer port instead of client port",
            """Port 2380 is for traffic between etcd members (--listen-peer-urls). The API server is a client, so it
            needs one of the URLs in --listen-client-urls.""",
            ["etcd.yaml: --listen-peer-urls <- for peers", *diagram],
        )

    listen_urls = etcd.flag("listen-client-urls")
    listens_everywhere = "0.0.0.0" in listen_urls
    if not listens_everywhere and normalized_urls(servers).isdisjoint(listen_urls.split(",")):
        raise Mistake(
            "no etcd at this address",
            f"""--etcd-servers is {servers}, but etcd isn't listening there. Compare the host and port with
            --listen-client-urls in etcd.yaml.""",
            diagram,
        )


LAB = node.KubernetesLab(HINTS, start, check, TOUR)
