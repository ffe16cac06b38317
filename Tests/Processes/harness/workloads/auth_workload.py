"""auth_workload.py: the random calls of workload.py with auth enabled, made by several users.

The tokens are signed, and the workload signs them itself, so both servers receive the same tokens, and no user needs a
password, whose hash would contain random bytes. Users and roles change during the run.
"""

import base64
import hashlib
import hmac
import json
import os
import time

from harness.api import pb, prefix_end
from harness.servers import work_directory
from harness.workloads.workload import Call, Workload, operations, puts

SECRET = b"only for tests"


def token(name, revision):
    """Call metadata with a JWT, signed as etcd would. It goes stale once the auth revision passes `revision`."""
    parts = [{"alg": "HS256", "typ": "JWT"}, {"username": name, "revision": revision, "exp": int(time.time()) + 3600}]
    text = b".".join(base64.urlsafe_b64encode(json.dumps(part).encode()).rstrip(b"=") for part in parts)
    signature = base64.urlsafe_b64encode(hmac.digest(SECRET, text, hashlib.sha256)).rstrip(b"=")
    return [("token", (text + b"." + signature).decode())]


def user(name):
    return Call("UserAdd", pb.AuthUserAddRequest(name=name, options=pb.UserAddOptions(no_password=True)))


def grant(name, role):
    return Call("UserGrantRole", pb.AuthUserGrantRoleRequest(user=name, role=role))


def permit(kind, key, end=b""):
    """A call that grants the role "web" a permission on a key or range."""
    return Call(
        "RoleGrantPermission",
        pb.AuthRoleGrantPermissionRequest(name="web", perm=pb.Permission(permType=kind, key=key, range_end=end)),
    )


class AuthWorkload(Workload):
    """Enables auth, then sends calls as root, alice (who has the role "web"), bob (no role) and invalid users."""

    #: Unlike etcd, our server also checks a transaction's permissions before proposing it.
    logs_differ = True

    def __init__(self, *arguments):
        super().__init__(*arguments)
        secret = os.path.join(work_directory(), "secret")
        with open(secret, "wb") as file:
            file.write(SECRET)
        self.flags = [f"--auth-token=jwt,sign-method=HS256,priv-key={secret},pub-key={secret},ttl=10m"]
        #: A token with a future auth revision is valid for everything except reads.
        self.stream_metadata = token("root", 1 << 40)
        self.authorize(1)
        self.plan = [
            user("root"),
            user("alice"),
            user("bob"),
            Call("RoleAdd", pb.AuthRoleAddRequest(name="web")),
            grant("root", "root"),
            grant("alice", "web"),
            permit(pb.Permission.READWRITE, b"a", b"b"),
            permit(pb.Permission.READ, b"b"),
            permit(pb.Permission.WRITE, b"c"),
            permit(pb.Permission.READWRITE, b"n/", b"n0"),
            Call("AuthEnable", pb.AuthEnableRequest()),
            self.ask_revision(),
        ]

    def authorize(self, revision):
        """Creates new tokens after a change of users or roles."""
        self.call_metadata = token("root", revision)
        # Unary calls pick their metadata from this list, so repeats act as weights. The last three are an unknown
        # user, a stale token and no token. That one has a dummy field, since empty metadata defaults to root's.
        self.callers = (
            [self.call_metadata] * 4
            + [token("alice", revision)] * 6
            + [token("bob", revision), token("nobody", revision), token("alice", 2), [("no", "token")]]
        )

    def ask_revision(self):
        """A call that fetches the auth revision, from which `learn` makes fresh tokens."""
        return Call("AuthStatus", pb.AuthStatusRequest(), self.stream_metadata)

    def learn(self, call, reply):
        super().learn(call, reply)
        if call.name == "AuthStatus":
            self.authorize(reply.authRevision)

    def metadata(self):
        return self.pick(*self.callers)

    def end(self, key):
        """Avoids ranges that end before their key, where etcd's permission check depends on a search tree's shape."""
        end = super().end(key)
        return end if end in (b"", b"\0") or end > key else prefix_end(key[:1])

    def alarm(self):
        """Sends a put instead.

        While an alarm is active, etcd 3.5 doesn't check write permissions (etcd's pull request 22386).
        """
        return self.put()

    def txn(self):
        call = super().txn()
        is_nested = any(one.HasField("request_txn") for one in operations(call.request))
        # The servers are known to differ in whether they check permissions for these, so root sends them.
        if is_nested or any(put.prev_kv or put.lease for put in puts(call.request)):
            call.metadata = self.call_metadata
        return call

    def users(self):
        """A random auth call that leaves root alone, followed by the calls that keep auth on and the tokens fresh."""
        while True:
            call = super().users()
            # Without the user root and its role, auth could not be enabled again.
            if "root" not in str(call.request):
                enable = [Call("AuthEnable", pb.AuthEnableRequest())] if call.name == "AuthDisable" else []
                return [call, *enable, self.ask_revision()]
