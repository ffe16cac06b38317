"""members.py: starts multi-member clusters, in which each member can run a different binary.

    cluster = Cluster(["ours", "real", "old"]).start()      the kinds are those of servers.py
    cluster.leader().kill()
    cluster.add("ours")                                     membership changes use the client API, as operators do

`stop` ends a member with SIGTERM, `kill` with SIGKILL, and `pause` suspends it with SIGSTOP until `resume`.
"""

import json
import os
import shutil
import signal
import time
import urllib.request

import grpc

from harness.api import METHODS, pb
from harness.servers import GRPC_OPTIONS, PROGRAMS, Server, at_end

#: The default timeout in seconds, long enough for a busy machine.
PATIENCE = 60 * int(os.environ.get("ETCD_TEST_SLOWER", "1"))
#: Flags for tests that an election would disrupt. On a busy machine, a leader can stall for a second.
STEADY = ["--election-timeout=5000"]


class Member(Server):
    """A server that belongs to a cluster."""

    def __init__(self, kind, name, cluster, flags=()):
        super().__init__(kind, name=name, flags=flags)
        self.cluster = cluster
        self.paused = False
        self.is_learner = False
        #: The port that the other members use. It can belong to a proxy (see network.py).
        self.advertised_port = cluster.network.proxy(self) if cluster.network else self.peer_port
        self.peer_host = "127.0.0.1"
        self.initial = []  # the --initial-cluster flags, which `Cluster.introduce` sets
        #: The gRPC metadata that `ask` sends, such as an auth token.
        self.metadata = None
        self._channel = None

    @property
    def peer_url(self):
        return f"{self.cluster.peer_scheme}://{self.peer_host}:{self.advertised_port}"

    def command(self):
        scheme = self.cluster.scheme
        return [
            *self.under,
            self.program,
            f"--name={self.name}",
            f"--data-dir={self.directory}",
            f"--listen-client-urls={scheme}://127.0.0.1:{self.client_port}",
            f"--advertise-client-urls={scheme}://127.0.0.1:{self.client_port}",
            f"--listen-peer-urls={self.cluster.peer_scheme}://127.0.0.1:{self.peer_port}",
            f"--initial-advertise-peer-urls={self.peer_url}",
            *self.initial,
            *self.cluster.flags,
            *self.flags,
        ]

    def direct_channel(self):
        if self.cluster.credentials:
            return grpc.secure_channel(self.address, self.cluster.credentials, GRPC_OPTIONS)
        return super().direct_channel()

    def channel(self):
        return self.direct_channel() if self.cluster.credentials else super().channel()

    def ask(self, name, request=None, timeout=5):
        """Calls this member. Raises grpc.RpcError."""
        self._channel = self._channel or self.channel()
        method = METHODS[name]
        raw = self._channel.unary_unary(method.path)(
            (request or method.request()).SerializeToString(), timeout=timeout, metadata=self.metadata
        )
        return method.response.FromString(raw)

    def status(self):
        """The reply to a status request, or None if the member does not reply."""
        try:
            return self.ask("Status", timeout=1) if self.is_running else None
        except grpc.RpcError:
            return None

    def known_members(self):
        """The member list that peers get, or None until the member is up. Unlike `status`, it needs no leader."""
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.peer_port}/members", timeout=5) as reply:
                return json.load(reply)
        except OSError:
            return None

    @property
    def is_running(self):
        return self.process is not None and not self.paused and self.process.poll() is None

    def spawn(self):
        self.paused = False
        return super().spawn()

    def become(self, kind):
        """Kills the member and starts another binary on its data directory, without waiting for it to be ready."""
        self.kill()
        self.kind = kind
        self.program = PROGRAMS[kind]
        return self.spawn()

    def close(self):
        """Ends the process and removes its data."""
        self.kill()
        if self._channel:
            self._channel.close()
            self._channel = None
        shutil.rmtree(self.directory, ignore_errors=True)

    def edit_database(self, old, new):
        """Replaces bytes in the database. The member must be stopped."""
        with open(os.path.join(self.directory, "member", "snap", "db"), "r+b") as file:
            data = file.read()
            file.seek(0)
            file.write(data.replace(old, new))

    # ---- Failures

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)
        self.paused = True

    def resume(self):
        self.process.send_signal(signal.SIGCONT)
        self.paused = False


class Cluster:
    """A cluster with one member for each entry in `kinds`. `network` is a Network (network.py) or None."""

    def __init__(self, kinds, flags=(), network=None, credentials=None, peer_scheme=None):
        self.flags = list(flags)
        self.network = network
        self.credentials = credentials
        self.scheme = "https" if credentials else "http"
        self.peer_scheme = peer_scheme or self.scheme
        self.created = 0
        self.members = [self.create(kind) for kind in kinds]
        for member in self.members:
            self.introduce(member, self.members, "new")
        at_end(self.close)

    def create(self, kind):
        """Makes a Member with a unique name, without adding it to the cluster or starting it."""
        self.created += 1
        return Member(kind, f"m{self.created}-{kind}", self)

    def introduce(self, member, members, state):
        """Sets the flags that a new member needs to find the others."""
        urls = ",".join(f"{one.name}={one.peer_url}" for one in members)
        member.initial = [f"--initial-cluster={urls}", f"--initial-cluster-state={state}"]

    def start(self):
        for member in self.members:
            member.spawn()
        for member in self.members:
            member.wait_until_ready(PATIENCE)
        return self

    def close(self):
        for member in self.members:
            member.close()
        if self.network:
            self.network.close()

    @property
    def running(self):
        return [member for member in self.members if member.is_running]

    @property
    def voters(self):
        return [member for member in self.members if not member.is_learner]

    # ---- Leadership

    def leader(self, among=None):
        """Waits for a leader that a majority agrees on, and returns it. `among` defaults to the running members."""

        def find():
            replies = {member: reply for member in among or self.running if (reply := member.status())}
            # A deposed leader may still claim to lead, so a majority of voters must name it in the same term.
            for member, reply in replies.items():
                member_id = reply.header.member_id
                supporters = [
                    one
                    for one, other in replies.items()
                    if (other.leader, other.raftTerm) == (member_id, reply.raftTerm)
                ]
                if reply.leader == member_id and 2 * sum(not one.is_learner for one in supporters) > len(self.voters):
                    return member
            return None

        return wait_for(find, "a leader")

    def followers(self):
        """Waits for a leader, and returns the other running voters."""
        leader = self.leader()
        return [member for member in self.running if member is not leader and not member.is_learner]

    def move_leader(self, to):
        """Transfers leadership to this member and waits for it to take over."""
        target = wait_for(to.status, f"the status of {to.name}").header.member_id

        def move():
            leader = self.leader()
            if leader is not to:
                leader.ask("MoveLeader", pb.MoveLeaderRequest(targetID=target), timeout=10)
            return leader is to

        retry(move, f"moving the leadership to {to.name}")

    # ---- Membership

    def ask(self, name, request=None, already=None):
        """Retries a request at the leader until it's accepted.

        The leader rejects membership changes until all members have been connected for five seconds. `already` is the
        error that means an earlier attempt succeeded but its reply was lost.
        """

        def attempt():
            try:
                return self.leader().ask(name, request, timeout=10)
            except grpc.RpcError as error:
                if already and error.details() == already:
                    return True
                raise

        return retry(attempt, name)

    def add(self, kind, learner=False, version=None):
        """Adds and starts a member. Returns it when it serves (a learner: when it has been started)."""
        member = self.create(kind)
        request = pb.MemberAddRequest(peerURLs=[member.peer_url], isLearner=learner)
        self.ask("MemberAdd", request, already="etcdserver: Peer URLs already exists")
        if kind != "ours":
            # etcd stops if the first member that it asks has not applied the change yet.
            for voter in set(self.running) & set(self.voters):
                wait_for(
                    lambda: any(member.peer_url in one.peerURLs for one in voter.ask("MemberList").members),
                    f"{voter.name} to list it",
                )
        self.introduce(member, self.members + [member], "existing")
        member.is_learner = learner
        if version is not None:
            member.version = version
        member.spawn()
        self.members.append(member)
        if not learner:
            member.wait_until_ready(PATIENCE)
        return member

    def identity(self, member):
        """Looks up a member's ID, even if it's stopped."""
        return next(one.ID for one in self.ask("MemberList").members if list(one.peerURLs) == [member.peer_url])

    def promote(self, learner):
        """Makes a learner a voter when it has received enough of the log."""
        request = pb.MemberPromoteRequest(ID=self.identity(learner))
        self.ask("MemberPromote", request, already="etcdserver: can only promote a learner member")
        learner.is_learner = False
        learner.wait_until_ready(PATIENCE)

    def remove(self, member):
        """Removes a member. If it runs, it must stop by itself. One of ours can be asked to remove itself."""
        request = pb.MemberRemoveRequest(ID=self.identity(member))
        if member.is_running and member.kind == "ours":
            # If an election delays the reply, the member can end before it has sent it.
            wait_for(
                lambda: not member.is_running or member.ask("MemberRemove", request, timeout=30),
                "removing a member through itself",
            )
        if not member.is_running or member.kind != "ours":
            self.ask("MemberRemove", request, already="etcdserver: member not found")
        self.members.remove(member)
        if member.is_running:
            wait_for(lambda: not member.is_running, f"the end of the removed member {member.name}")
        member.close()


def wait_for(condition, what, patience=PATIENCE):
    """Polls a function until its result is truthy, and returns that result.

    gRPC errors are retried too, because a busy machine can cause an election at any moment.
    """
    deadline = time.monotonic() + patience
    while True:
        reason = ""
        try:
            if result := condition():
                return result
        except grpc.RpcError as error:
            reason = f": {error.code().name} {error.details()}"
        if time.monotonic() > deadline:
            raise AssertionError(f"waited {patience} s for {what}{reason}")
        time.sleep(0.05)


def retry(call, what, patience=PATIENCE):
    """Repeats a call that can be rejected for some time, and returns its result."""
    return wait_for(call, f"{what} to succeed", patience)
