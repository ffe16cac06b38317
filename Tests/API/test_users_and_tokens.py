"""test_users_and_tokens.py: users and tokens, with etcd, with our server, and between them.

    python3 test_users_and_tokens.py                  all checks, with etcd and our server
    python3 test_users_and_tokens.py signed_tokens    only this one

etcdctl_output.txt compares what clients see. Here the servers use each other's files and tokens.
"""
import contextlib
import os
import subprocess
import tempfile
import time
import urllib.error
import urllib.request

import grpc

from harness import boltfile, results
from harness.api import METHODS, pb
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.network import Network
from harness.servers import Server, work_directory

CLUSTER_FLAGS = ["--bcrypt-cost=4", *STEADY]
#: All methods with which tokens can be signed, and the commands that create a key pair for them.
KEYS = {
    "RS": "openssl genrsa -out KEY 2048 && openssl rsa -in KEY -pubout -out PUB",
    "PS": "openssl genrsa -out KEY 2048 && openssl rsa -in KEY -pubout -out PUB",
    "ES256": "openssl ecparam -name prime256v1 -genkey -noout -out KEY && openssl ec -in KEY -pubout -out PUB",
    # A certificate also contains the public key.
    "ES384": "openssl ecparam -name secp384r1 -genkey -noout -out KEY && openssl req -x509 -new -key KEY -subj /CN=a -out PUB",
    "ES512": "openssl ecparam -name secp521r1 -genkey -noout -out KEY && openssl ec -in KEY -pubout -out PUB",
    "HS": "openssl rand -hex 32 >KEY && cp KEY PUB",
}


def call(server, name, request, token=None):
    """Returns the response, or the text of the error."""
    with grpc.insecure_channel(f"127.0.0.1:{server.client_port}") as channel:
        method = METHODS[name]
        send = channel.unary_unary(method.path, lambda message: message.SerializeToString(), method.response.FromString)
        try:
            return send(request, timeout=PATIENCE, metadata=[("token", token)] if token else [])
        except grpc.RpcError as error:
            return error.details()


def expect(found, wanted, what):
    if found != wanted:
        raise AssertionError(f"{what}: {found!r} instead of {wanted!r}")


def log_in(server, name, password):
    response = call(server, "Authenticate", pb.AuthenticateRequest(name=name, password=password))
    if isinstance(response, str):
        raise AssertionError(f"{server.label} does not let {name} log in: {response}")
    return response.token


def may(server, name, password):
    """Which of the keys a, b and c the user may read on this server."""
    token = log_in(server, name, password)
    return "".join(key for key in "abc" if not isinstance(call(server, "Range", pb.RangeRequest(key=key.encode()), token), str))


def permission(kind, key, end=b""):
    return pb.AuthRoleGrantPermissionRequest(name="web", perm=pb.Permission(permType=kind, key=key, range_end=end))


#: Changes after which all buckets have records of every form.
CHANGES = [
    ("UserAdd", pb.AuthUserAddRequest(name="root", password="r")),
    ("UserAdd", pb.AuthUserAddRequest(name="alice", password="a", options=pb.UserAddOptions())),
    ("UserAdd", pb.AuthUserAddRequest(name="cert", options=pb.UserAddOptions(no_password=True))),
    ("UserAdd", pb.AuthUserAddRequest(name="gone", password="g")),
    ("RoleAdd", pb.AuthRoleAddRequest(name="web")), ("RoleAdd", pb.AuthRoleAddRequest(name="gone")),
    ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root")),
    ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="alice", role="web")),
    ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="alice", role="gone")),
    ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="alice", role="web")),
    ("RoleGrantPermission", permission(0, b"b", b"c")), ("RoleGrantPermission", permission(2, b"b")),
    ("RoleGrantPermission", permission(1, b"b", b"c")), ("RoleGrantPermission", permission(2, b"b", b"\0")),
    ("RoleGrantPermission", permission(0, b"a")), ("RoleGrantPermission", permission(0, b"b", b"c")),
    ("RoleRevokePermission", pb.AuthRoleRevokePermissionRequest(role="web", key=b"b", range_end=b"\0")),
    ("RoleDelete", pb.AuthRoleDeleteRequest(role="gone")), ("UserDelete", pb.AuthUserDeleteRequest(name="gone")),
    ("UserChangePassword", pb.AuthUserChangePasswordRequest(name="alice", password="new")),
]


def create(kind, *flags):
    """Starts a server and makes all changes."""
    server = Server(kind, flags=flags).start()
    for name, request in CHANGES:
        response = call(server, name, request)
        if isinstance(response, str):
            raise AssertionError(f"{kind}, {name}: {response}")
    expect(type(call(server, "AuthEnable", pb.AuthEnableRequest())), pb.AuthEnableResponse, f"{kind} enables auth")
    return server


def buckets(server):
    """The records about users, without the random bytes of the password hashes."""
    with open(os.path.join(server.directory, "member", "snap", "db"), "rb") as file:
        found = {path: value for path, value in boltfile.contents(memoryview(file.read())).items() if path[0].startswith(b"auth")}
    for path, value in found.items():
        if path[0] == b"authUsers" and len(path) == 2:
            user = pb.User.FromString(value)
            user.password = user.password[:7] if user.password else b""
            found[path] = user.SerializeToString()
    return found


def directories():
    """The same changes lead to the same records in the database, and each server knows the users of the other."""
    servers = [create(kind) for kind in ("real", "ours")]
    for server in servers:
        server.stop()
    first, second = (buckets(server) for server in servers)
    for path in sorted(first.keys() | second.keys()):
        expect(second.get(path), first.get(path), f"the record {path} of our server")
    for server, kind in zip(servers, ("ours", "real")):
        other = Server(kind, directory=server.directory, name=f"{kind}-with-users").start()
        expect(call(other, "Range", pb.RangeRequest(key=b"a")), "etcdserver: user name is empty", f"{kind} without a user")
        expect(may(other, "alice", "new"), "ab", f"the keys of alice on {kind}")
        expect(may(other, "root", "r"), "abc", f"the keys of root on {kind}")
        other.stop()
    return f"{len(first)} equal records"


def before_first_tick():
    """The lifetime of a token begins with the login, also if Raft's clock has not ticked since the start."""
    server = create("ours", "--bcrypt-cost=4", "--heartbeat-interval=3000", "--election-timeout=15000")
    token = log_in(server, "root", "r")
    time.sleep(3.5)
    expect(type(call(server, "Range", pb.RangeRequest(key=b"a"), token)), pb.RangeResponse, "the token after the first tick")
    server.stop()


def any_member():
    """A token is valid on every member, and no longer when the password has changed."""
    with contextlib.closing(Cluster(["ours"] * 3, CLUSTER_FLAGS).start()) as cluster:
        members = cluster.members
        for name, request in CHANGES:
            call(members[0], name, request)
        call(members[1], "AuthEnable", pb.AuthEnableRequest())
        token, root = log_in(members[0], "alice", "new"), log_in(members[2], "root", "r")
        for member in members:
            expect(type(call(member, "Range", pb.RangeRequest(key=b"a"), token)), pb.RangeResponse, f"the token on {member.name}")
        change = pb.AuthUserChangePasswordRequest(name="alice", password="newer")
        expect(type(call(members[1], "UserChangePassword", change, root)), pb.AuthUserChangePasswordResponse, "a new password")
        for member in members:
            call(member, "Range", pb.RangeRequest(key=b"a"), root)  # waits until this member has applied the change
            error = call(member, "Range", pb.RangeRequest(key=b"a"), token)
            expect(error, "etcdserver: invalid auth token", f"the old token on {member.name}")
    return "three members accept the same token"


def after_snapshot():
    """A member is separated while a password changes, and then receives a snapshot instead of the log. It must not accept the old
    token, although it has never applied the entry with the new password."""
    flags = ["--snapshot-count=50", "--experimental-snapshot-catchup-entries=5", *CLUSTER_FLAGS]
    with contextlib.closing(Cluster(["ours"] * 3, flags=flags, network=Network()).start()) as cluster:
        leader = cluster.leader()
        other, late = [member for member in cluster.members if member is not leader]
        for name, request in CHANGES:
            call(leader, name, request)
        call(leader, "AuthEnable", pb.AuthEnableRequest())
        token, root = log_in(leader, "alice", "new"), log_in(leader, "root", "r")
        expect(type(call(late, "Range", pb.RangeRequest(key=b"a"), token)), pb.RangeResponse, "the token before the change")
        cluster.network.close_links([late], [leader, other])
        cluster.network.close_links([leader, other], [late])
        change = pb.AuthUserChangePasswordRequest(name="alice", password="newer")
        expect(type(call(leader, "UserChangePassword", change, root)), pb.AuthUserChangePasswordResponse, "a new password")
        for _ in range(150):
            call(leader, "Put", pb.PutRequest(key=b"a"), root)
        time.sleep(1)
        cluster.network.heal()
        # This waits until the member has received everything. It does so with a new token, because it may not know any old one.
        expect(type(call(late, "Range", pb.RangeRequest(key=b"a"), log_in(late, "root", "r"))), pb.RangeResponse, "a new token")
        if "receiving database snapshot" not in late.tail(1000):
            raise AssertionError("the member has not received a snapshot, so this test shows nothing")
        expect(call(late, "Range", pb.RangeRequest(key=b"a"), token), "etcdserver: invalid auth token", "the old token")
    return "a member that has skipped the change of a password does not accept an older token"


def without_rights():
    """A client that may not write cannot raise the alarm that stops all writes. (In etcd, it can.)"""
    server = Server("ours", flags=[f"--quota-backend-bytes={16 << 20}"]).start()
    for name, request in CHANGES:
        call(server, name, request)
    call(server, "AuthEnable", pb.AuthEnableRequest())
    root, alice = log_in(server, "root", "r"), log_in(server, "alice", "new")
    # Each put counts as at least 256 bytes, so this small message seems to need more space than there is.
    put = pb.RequestOp(request_put=pb.PutRequest(key=b"z"))
    for who, token, error in (("nobody", None, "etcdserver: user name is empty"), ("alice", alice, "etcdserver: permission denied")):
        expect(call(server, "Txn", pb.TxnRequest(success=[put] * 70_000), token), error, f"a large transaction by {who}")
        expect(type(call(server, "Put", pb.PutRequest(key=b"a"), root)), pb.PutResponse, f"a put after the transaction by {who}")
    server.stop()
    return "neither a client without a user nor one without permission can stop the writes of others"


def through_others():
    """The same through a member that has space. The one that is full must not raise the alarm when it rejects the write."""
    with contextlib.closing(Cluster(["ours"] * 2, CLUSTER_FLAGS)) as cluster:
        full, other = cluster.members
        full.flags = [f"--quota-backend-bytes={1 << 20}"]
        cluster.start()
        for name, request in CHANGES:
            call(other, name, request)
        call(other, "AuthEnable", pb.AuthEnableRequest())
        root, alice = log_in(other, "root", "r"), log_in(other, "alice", "new")
        expect(type(call(other, "Put", pb.PutRequest(key=b"a", value=bytes(1 << 20)), root)), pb.PutResponse, "a large put")
        for _ in range(3):
            time.sleep(0.5)  # the member compares the size with its quota when it writes pages
            expect(call(other, "Put", pb.PutRequest(key=b"z"), alice), "etcdserver: permission denied", "a put by alice")
        expect(list(call(other, "Alarm", pb.AlarmRequest(), root).alarms), [], "the alarms after the puts by alice")
    return "a member whose database is full ignores the writes that it rejects"


def fetch(port, path, method="GET", body=None, **headers):
    """Returns the response, also if its status is an error."""
    try:
        return urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{port}{path}", body, headers, method=method), timeout=PATIENCE)
    except urllib.error.HTTPError as error:
        return error


def promotions():
    """Only root can promote a learner at the peer port of the leader, so a follower must forward the token of its client."""
    for kinds in (["ours", "newest"], ["newest", "ours"]):
        with contextlib.closing(Cluster(kinds, ["--bcrypt-cost=4", "--strict-reconfig-check=false"]).start()) as cluster:
            leader, follower = cluster.members
            learner = cluster.identity(cluster.add("ours", learner=True))
            for name, request in CHANGES:
                cluster.ask(name, request)
            cluster.move_leader(leader)
            cluster.ask("AuthEnable")
            root, alice = log_in(leader, "root", "r"), log_in(leader, "alice", "new")
            for member in cluster.members:
                member.metadata = [("token", root)]
            # The ID of no member shows whether the user has passed the check: then the status is 404.
            for headers, status in (({}, 500), ({"Authorization": "forged.1"}, 500), ({"Authorization": alice}, 500), ({"Authorization": root}, 404)):
                cluster.move_leader(leader)
                expect(fetch(leader.peer_port, "/members/promote/1", "POST", **headers).status, status, f"{leader.kind} with {headers}")
            wait_for(lambda: follower.ask("MemberPromote", pb.MemberPromoteRequest(ID=learner), PATIENCE), f"a promotion through {follower.kind}")
    return "etcd 3.5.30 and our server reject the same users, and each forwards the token to the other"


def debug_pages():
    """/debug/faults and /debug/trace are for root, and not for web sites."""
    server = Server("ours", flags=["--enable-fault-injection", "--enable-trace-page", "--bcrypt-cost=4"]).start()
    pause = b'{"fault":"pause"}'

    def statuses(**headers):
        requests = (("/debug/trace",), ("/debug/faults",), ("/debug/faults", "POST", pause), ("/debug/faults", "DELETE"))
        return {fetch(server.port, *request, **headers).status for request in requests}

    for host, status in (("example.com", 421), ("localhost.example.com:2379", 421), ("localhost:2379", 200), ("[::1]:2379", 200)):
        expect(statuses(Host=host), {status}, f"the host {host}")
    expect(statuses(Origin="http://example.com"), {403}, "a script of a web site")
    earlier = fetch(server.port, "/debug/trace")
    for name, request in [*CHANGES, ("AuthEnable", pb.AuthEnableRequest())]:
        call(server, name, request)
    earlier.read()  # The server ends a trace that began without a login.
    root, alice = log_in(server, "root", "r"), log_in(server, "alice", "new")
    expect(statuses(), {401}, "no token")
    for token, status in (("forged.1", 401), ("forged.99999", 401), (alice, 403), (root, 200), ("Bearer " + root, 200)):
        expect(statuses(Authorization=token), {status}, f"the token {token}")
    server.stop()


def abandoned_logins():
    """Clients that have given up do not delay the next login, although each comparison of a password takes long."""
    server = create("ours")

    def cpu_seconds():
        with open(f"/proc/{server.pid}/stat") as file:
            return sum(map(int, file.read().split()[13:15])) / os.sysconf("SC_CLK_TCK")

    def measure():
        """The server's work until a login succeeds. Nearly all of it is spent on passwords, so it counts the comparisons."""
        begin = cpu_seconds()
        log_in(server, "root", "r")
        return cpu_seconds() - begin
    usual = measure()
    request = pb.AuthenticateRequest(name="root", password="r").SerializeToString()
    with grpc.insecure_channel(f"127.0.0.1:{server.client_port}") as channel:
        send = channel.unary_unary(METHODS["Authenticate"].path)
        for one in [send.future(request, timeout=0.2) for _ in range(60)]:
            one.exception()
    if (delayed := measure()) > 20 * usual:
        raise AssertionError(f"after 60 abandoned logins, the next one took {delayed:.2f} s of CPU time instead of {usual:.2f} s")
    server.stop()
    return f"a login takes {usual:.2f} s of CPU time, and {delayed:.2f} s after 60 abandoned ones"


def signed_tokens():
    """Each server accepts the tokens that the other has signed, with every method, and with the longest lifetimes."""
    folder = tempfile.mkdtemp(dir=work_directory())
    count = 0
    for family, command in KEYS.items():
        key, public = os.path.join(folder, family + ".key"), os.path.join(folder, family + ".pub")
        subprocess.run(command.replace("KEY", key).replace("PUB", public), shell=True, check=True, capture_output=True)
        for method in [family] if len(family) > 2 else [family + size for size in ("256", "384", "512")]:
            flag = f"--auth-token=jwt,sign-method={method},priv-key={key},pub-key={public},ttl=2500000h"
            if count == 0:
                servers = [create(kind) for kind in ("real", "ours")]
            for server in servers:
                server.stop()
                server.flags = [flag]
                server.start()
            tokens = [log_in(server, "alice", "new") for server in servers]
            for server in servers:
                for token in tokens:
                    expect(type(call(server, "Range", pb.RangeRequest(key=b"a"), token)), pb.RangeResponse, f"{method} on {server.label}")
                for place in range(token.rindex(".") + 1, len(token) - 4, 5):
                    damaged = token[:place] + ("A" if token[place] != "A" else "B") + token[place + 1:]
                    expect(call(server, "Range", pb.RangeRequest(key=b"a"), damaged), "etcdserver: invalid auth token",
                           f"a damaged {method} token on {server.label}")
            count += 1
    return f"{count} methods"


def wrong_keys():
    """Each server exits if the public key is missing or has another type, although it could sign and verify with the private key. It
    also exits if the secret is empty, because every client could then sign tokens."""
    folder = tempfile.mkdtemp(dir=work_directory())
    path = lambda name: os.path.join(folder, name)
    for family in ("RS", "ES256"):
        command = KEYS[family].replace("KEY", path(family + ".key")).replace("PUB", path(family + ".pub"))
        subprocess.run(command, shell=True, check=True, capture_output=True)
    with open(path("empty"), "w", encoding="ascii"):
        pass
    mistakes = [("ES256", "ES256.key", "RS.pub"), ("ES256", "ES256.key", "missing"), ("HS256", "ES256.key", "missing"), ("HS256", "empty", "empty")]
    for method, private, public in mistakes:
        for kind in ("real", "ours"):
            server = Server(kind, flags=[f"--auth-token=jwt,sign-method={method},priv-key={path(private)},pub-key={path(public)}"])
            expect(server.spawn().process.wait(60) > 0, True, f"{kind} exits because of the keys {private} and {public}")
    return f"{len(mistakes)} mistakes"


def main():
    results.run_all([directories, before_first_tick, any_member, after_snapshot, without_rights, through_others, promotions, debug_pages,
                     abandoned_logins, signed_tokens, wrong_keys])
    results.finish()


if __name__ == "__main__":
    main()
