"""test_http_endpoints.py: our server's HTTP endpoints respond exactly like etcd's.

Both servers get the same requests from curl. The status, the header fields and the body must be equal. DIFFERENCES
lists what may differ, with the reasons. test_etcdctl_output.py compares the gateway with more requests.
"""

import re
import subprocess

import pytest

from harness.checkers.differences import GATEWAY
from harness.members import wait_for
from harness.servers import Server, free_ports

pytestmark = [pytest.mark.etcd, pytest.mark.releases]

#: Each line has a port name and curl's arguments. `client` also serves gRPC, and `metrics` is the --listen-metrics-urls
#: port. `gateway` is the client port too, but is compared with etcd 3.4, whose package has etcd's own gateway, which
#: writes these errors as text (see GATEWAY in differences.py).
REQUESTS = """
client  /health
client  /health -I
client  /health -X POST
client  /health -X OPTIONS
client  /health -H Origin:http://a.example
client  /health?exclude=NOSPACE&exclude=nothing
client  /version
client  /version -X PUT
client  /metrics -I
client  /
client  /nothing
client  /nothing -X OPTIONS
client  //health
client  //health?a=1&b=%3C
client  //metrics -I
client  /v3/kv//range/ -d {}
client  /a/./b/../c/ --path-as-is
client  /v3
client  /debug/vars
client  /config/local/log -X PUT -d {"Level":"DEBUG"}
gateway /v3/kv/range
client  /v3/kv/range -X OPTIONS
gateway /v3/kv/put -X PUT -d {}
client  /v3/kv/put -d {"key":"YQ==","value":"Yg=="}
client  /v3/kv/range -d {"key":"YQ=="}
client  /v3beta/kv/range -d {"key":"YQ=="}
gateway /v3/kv/nothing -d {}
client  /v3/kv/range -X POST
gateway /v3/kv/range -d nonsense
gateway /v3/kv/range -d {"key":"!!"}
client  /v3/kv/range -d {
client  /v3/kv/range -d {"revision":"99"}
client  /v3/kv/range -d {"key":"YQ==","revision":"99"}
client  /v3/kv/txn -d {"success":[{"request_range":{"key":"YQ=="}}]}
client  /v3/lease/grant -d {"TTL":"1000","ID":"5"}
client  /v3/lease/keepalive -d {"ID":"5"}
client  /v3/lease/keepalive -d {"ID":"5"}{"ID":"5"}{"ID":[]}{"ID":"5"}
client  /v3/lease/revoke -d {"ID":"6"}
client  /v3/lease/timetolive -d {"ID":"5","keys":true}
client  /v3/lease/leases -d {}
client  /v3/kv/lease/revoke -d {"ID":"5"}
client  /v3/kv/deleterange -d {"key":"YQ==","prev_kv":true}
client  /v3/kv/compaction -d {"revision":99}
client  /v3beta/kv/range -d {"key":"AA==","range_end":"AA==","count_only":true}
client  /v3/watch -N -d {"create_request":{"key":"YQ==","start_revision":"1"}}
client  /v3/cluster/member/list -d {}
client  /v3/maintenance/alarm -d {"action":"ACTIVATE","memberID":"7","alarm":"NOSPACE"}
client  /health
client  /health?exclude=NOSPACE
client  /v3/kv/put -d {"key":"YQ==","value":"Yg=="}
client  /v3/maintenance/alarm -d {"action":"DEACTIVATE","memberID":"7","alarm":"NOSPACE"}
client  /v3/auth/status -d {}
client  /v3/auth/authenticate -d {"name":"nobody","password":"x"}
client  /v3/kv/range -H Grpc-Timeout:x -d {
client  /v3/kv/range -H Grpc-Timeout:0S -d {"key":"YQ=="}
client  /v3/lock/lock -o /dev/null -d {"name":"TA=="}
client  /v3/lock/lock -H Grpc-Timeout:1S -d {"name":"TA=="}
metrics /health
metrics /metrics -I
metrics /version
metrics /v3/kv/range -d {}
metrics /
metrics //health
peer    /members
peer    /version
peer    /members -X POST
peer    /members/promote/x -X POST
peer    /members/promote/5 -X POST
peer    /members/hashkv -X GET
peer    /downgrade/enabled
peer    /raft/probing
peer    /raft
peer    /raft -X POST
peer    /raft/stream/message/5
peer    /leases -X POST
peer    /health
peer    /metrics
client  /v3/auth/user/add -d {"name":"root","password":"x"}
client  /v3/auth/role/add -d {"name":"root"}
client  /v3/auth/user/grant -d {"user":"root","role":"root"}
client  /v3/auth/enable -d {}
client  /v3/kv/range -d {"key":"YQ=="}
peer    /members/hashkv -X GET -d {"revision":2}
"""

#: What may differ: a pattern, and its replacement.
DIFFERENCES = [
    (r"(?m)^date: .*\n", ""),
    # Go sends a long body in chunks. We know its length.
    (r"(?m)^(transfer-encoding|content-length): .*\n", ""),
    (r'"etcdserver":"3[0-9.]+"', '"etcdserver":"VERSION"'),
    (r'"Now":"[^"]+"', '"Now":"TIME"'),
    (r"127\.0\.0\.1:\d+", "ADDRESS"),
    (r'"TTL":"9\d\d"', '"TTL":"REMAINING"'),
    # The first election can need more than one term.
    (r'"raft_term":"\d+"', '"raft_term":"TERM"'),
    (r"(?m)^x-server-version: .*\n", ""),
    # /debug/vars
    (r'(?m)^"(cmdline|memstats)": .*\n', ""),
    # etcd 3.4 sends the fields of an error in another order.
    (r'"message":("[^"]*"),("code":\d+)', r'\2,"message":\1'),
    # Debian builds etcd with a newer library for metrics, which adds this to the content type.
    ("; escaping=underscores", ""),
    (r'"(term|commit|applied|match|next)":\d+', r'"\1":NUMBER'),
]


def ask(ports, port, path, arguments):
    """Returns the response in a form that does not depend on the order of its header fields."""
    command = ["curl", "-si", "--http1.1", "-m", "60", f"http://127.0.0.1:{ports[port]}{path}"] + arguments
    text = ""
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as curl:
        for line in curl.stdout:
            text += line
            if '"events"' in line:
                curl.kill()  # A watch does not end by itself.

    # Keep the status code, the sorted headers with lowercase names, and the body. Then mask what may differ.
    head, _, body = text.partition("\n\n")
    status, *fields = head.split("\n")
    headers = sorted(field.partition(":")[0].lower() + ":" + field.partition(":")[2] for field in fields)
    text = "\n".join([status.split(" ")[1] if " " in status else status, *headers, "", body])
    for pattern, replacement in DIFFERENCES + [row[:2] for row in GATEWAY]:
        text = re.sub(pattern, replacement, text)
    return text


def test_the_endpoints_and_the_gateway_respond_to_curl_as_in_etcd():
    """The order matters, because some requests write."""
    ports = []
    for kind in ("ours", "real"):
        (metrics_port,) = free_ports(1)
        server = Server(kind, flags=[f"--listen-metrics-urls=http://127.0.0.1:{metrics_port}"]).start()
        ports.append({"client": server.port, "peer": server.peer_port, "metrics": metrics_port, "gateway": server.port})
    # ports[0] is our side and ports[1] is etcd's, where `gateway` requests go to etcd 3.4.
    ports[1]["gateway"] = Server("old").start().port
    wait_for(lambda: "not_decided" not in ask(ports[1], "client", "/version", []), "the version of etcd's cluster")
    differences = []
    for line in REQUESTS.strip().splitlines():
        port, path, *arguments = line.split()
        ours, real = (ask(server_ports, port, path, arguments) for server_ports in ports)
        if ours != real:
            differences.append(f"==== {line}\n---- ours\n{ours}\n---- etcd\n{real}")
    assert not differences, "\n".join(differences)
