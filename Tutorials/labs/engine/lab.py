"""lab.py: Lab, the object that a lab's `start` and `check` functions work with. It adds etcd members to a workspace.

The file n1.flags holds the command line for member n1, much as a systemd unit would. The student edits it and runs
`member restart n1`. We keep a copy of the flags each member started with, so a check can tell when that restart was
forgotten.
"""

from __future__ import annotations

import base64
import json
import os
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TypedDict

from engine import events, server_log
from engine.config import program
from engine.mistake import Mistake
from engine.system import free_ports, wait_for
from engine.workspace import Workspace

#: How much of a failed command's output an explanation quotes.
MAX_QUOTED_CHARACTERS = 500
#: A dash or two, the name, and an optional value. A word that starts with a dash is the next flag.
FLAG = re.compile(r"(?<!\S)--?([\w-]+)(?:[= ](?!-)(\S*))?")


class MemberStatus(TypedDict, total=False):
    """Some of the fields in the JSON output of `etcdctl endpoint status`."""

    header: dict[str, int]
    version: str
    storageVersion: str
    dbSize: int
    dbSizeQuota: int


class StoredKey(TypedDict):
    """A key's value and revisions. A backup preserves the revisions, but typing the key in again doesn't."""

    value: str
    create_revision: int
    mod_revision: int


StoredKeys = dict[str, StoredKey]


@dataclass
class ListedMember:
    """A row in the output of `etcdctl member list`."""

    hex_id: str
    name: str  # Empty until the member first starts.
    peer_urls: list[str]
    is_learner: bool


class Lab(Workspace):
    # ---- Starting members

    def create_members(self, names: Sequence[str], token: str = "shop", flags: Sequence[str] = ()) -> None:
        """Starts a new cluster on free ports and waits until it's healthy.

        In `flags`, NAME stands for each member's name.
        """
        self.add_tool("member", "member")
        ports = free_ports(2 * len(names))
        peers = {name: f"http://127.0.0.1:{ports.pop()}" for name in names}
        clients = {name: f"http://127.0.0.1:{ports.pop()}" for name in names}
        cluster = ",".join(f"{name}={url}" for name, url in peers.items())

        # Publish the URLs, which the student sees as $N1, $N1_PEER and so on.
        for name, url in peers.items():
            self.values[f"{name}_peer"] = url
        self.values.update(clients)
        self.values["cluster"] = cluster
        self.values["etcdctl_endpoints"] = ",".join(clients.values())

        for name in names:
            lines = [
                f"--name={name}",
                f"--data-dir={name}.etcd",
                f"--listen-client-urls={clients[name]}",
                f"--advertise-client-urls={clients[name]}",
                f"--listen-peer-urls={peers[name]}",
                f"--initial-advertise-peer-urls={peers[name]}",
                f"--initial-cluster={cluster}",
                f"--initial-cluster-token={token}",
                "--initial-cluster-state=new",
                *(flag.replace("NAME", name) for flag in flags),
            ]
            self.write(f"{name}.flags", "\n".join(lines) + "\n")
            self.start_member(name)
        self.wait_until_healthy()

    def start_member(self, name: str) -> None:
        """Starts a member from its .flags file.

        A server that the student built, in bin/etcd, takes precedence over ours.
        """
        flags = self.flags(name)
        self.write(f".lab/{name}.flags", "\n".join(flags))

        # etcd refuses to start if an option is set by both a flag and an environment variable.
        has_trace_flag = any(flag.startswith("--trace-dir") for flag in flags)
        environment = {} if has_trace_flag else self.trace_environment(name)
        student_build = self.path("bin/etcd")
        server = student_build if os.path.exists(student_build) else program("etcd")
        self.start_program(name, [server, *flags], **environment)

    def trace_environment(self, name: str) -> dict[str, str]:
        """Returns the environment variables that make a server record a trace, which diagram.py draws from.

        Members restored from the same snapshot can share an ID, so each one gets its own directory. See
        Tutorials/reference/trace-format.md for the format.
        """
        return {
            "ETCD_TRACE_DIR": self.path(f".lab/events/{name}"),
            "ETCD_TRACE_FILE_BYTES": "8000000",
            "ETCD_TRACE_TOTAL_BYTES": "64000000",
        }

    def wait_until_healthy(self) -> None:
        wait_for(lambda: self.run("etcdctl", "endpoint", "health").succeeded, "all members are healthy")

    # ---- Configuration

    def endpoint(self, name: str) -> str:
        """Returns a member's client URL."""
        return str(self.values[name])

    def flags(self, name: str) -> list[str]:
        """Returns the arguments in a member's .flags file.

        Drops comments, and the quotes that students paste from `member add`.
        """
        lines = [line for line in self.read(f"{name}.flags").splitlines() if not line.lstrip().startswith("#")]
        return " ".join(lines).replace('"', "").split()

    def settings(self, name: str) -> dict[str, str]:
        """Parses a member's flags the way etcd does: `--name n1` means `--name=n1`, and the last occurrence wins."""
        command_line = " ".join(self.flags(name))
        return dict(FLAG.findall(command_line))

    def unapplied_flags(self, name: str) -> list[str]:
        """Returns the flags that were added to a member's .flags file after it last started."""
        started_with = self.read(f".lab/{name}.flags").split()
        return [flag for flag in self.flags(name) if flag not in started_with]

    def check_restarted(self, *names: str) -> None:
        """Raises a Mistake if a running member's .flags file has a flag that the member wasn't started with."""
        outdated = [name for name in names if self.is_running(name) and self.unapplied_flags(name)]
        if outdated:
            # The advice names every affected member, but the diagram shows only the first.
            name = outdated[0]
            flag = self.unapplied_flags(name)[0]
            raise Mistake(
                "changed but not restarted",
                f"""A server reads its flags only when it starts, so the new ones have no effect yet. Run
                `member restart {" ".join(outdated)}`.""",
                [events.started().on(name), f"{name}.flags: ^[^#]*{re.escape(flag)} <- changed later"],
            )

    # ---- Inspecting the cluster

    def etcdctl(self, *arguments: str, member: str | None = None, text: str | None = None) -> str:
        """Returns etcdctl's output, from any member unless one is named. Raises a Mistake if it fails."""
        variables = {"ETCDCTL_ENDPOINTS": self.endpoint(member)} if member else {}
        result = self.run("etcdctl", *arguments, text=text, **variables)
        if not result.succeeded:
            command = [*(f"{name}={value}" for name, value in variables.items()), "etcdctl", *arguments]
            excerpt = result.output.strip()[:MAX_QUOTED_CHARACTERS]
            raise Mistake("the cluster does not respond", f"`{' '.join(command)}` printed: {excerpt}")
        return result.output

    def is_healthy(self, name: str) -> bool:
        return self.run("etcdctl", "endpoint", "health", ETCDCTL_ENDPOINTS=self.endpoint(name)).succeeded

    def log_entries(self, name: str) -> list[server_log.Entry]:
        return server_log.entries(self.read(f"logs/{name}.log"))

    def last_error(self, name: str) -> str:
        """Returns the last error that a member logged since it started, or an empty string."""
        return server_log.last_error(self.read(f"logs/{name}.log"), self.is_running(name))

    def quote_last_error(self, name: str) -> str:
        """Returns `last_error` as a sentence to append to an explanation, or an empty string."""
        error = self.last_error(name)
        return f"logs/{name}.log says: {error}" if error else ""

    def exited_with(self, name: str, error: str) -> bool:
        """Whether a member is down because of `error`, which is one of etcd's fixed texts in server_log.py."""
        return not self.is_running(name) and error in self.last_error(name)

    def check_running(self, name: str) -> None:
        """Raises a Mistake with the reason if a member isn't running."""
        if self.exited_with(name, server_log.MEMBER_REMOVED):
            raise Mistake(
                "started with the data of a removed member",
                f"""{name} was started before it had --initial-cluster-state=existing, so
                it took the identity of a member you had removed and stored it in its data directory. Set the flag,
                delete that directory, and start {name} again.""",
                [
                    events.removal_proposed(name),
                    events.addition_proposed(),
                    events.started().on(name).with_remark("with the data directory of the removed member"),
                ],
            )
        if not self.is_running(name):
            raise Mistake(
                "a member is not running",
                f"{name} is not running. Start it with `member start {name}`. {self.quote_last_error(name)}",
            )

    def check_responds(self, name: str) -> None:
        """Raises a Mistake unless a member is running and answers requests."""
        self.status_of(name)

    def status_of(self, name: str) -> MemberStatus:
        """Returns a member's `endpoint status`. Raises a Mistake if it doesn't respond."""
        self.check_running(name)
        result = self.run("etcdctl", "endpoint", "status", "-w", "json", ETCDCTL_ENDPOINTS=self.endpoint(name))
        if not result.succeeded:
            raise Mistake(
                "a member does not respond",
                f"{name} is running but isn't responding to etcdctl. {self.quote_last_error(name)}",
            )

        # The first line is a JSON array with one element per endpoint.
        endpoints = json.loads(result.output.splitlines()[0])
        return endpoints[0]["Status"]

    def cluster_id(self, name: str) -> int:
        """Returns the ID of the cluster that a member belongs to. Raises a Mistake if it doesn't respond."""
        return self.status_of(name)["header"]["cluster_id"]

    # ---- The data that a student must keep

    def put_keys(self, values: dict[str, str]) -> StoredKeys:
        """Writes a lab's initial data, and returns the originals for `check_keys_kept`."""
        # Writing the first key twice shifts the others' revisions. Otherwise, typing the keys into an empty cluster in
        # the same order would reproduce them exactly.
        pairs = list(values.items())
        for key, value in [pairs[0], *pairs]:
            self.etcdctl("put", key, value)
        return self.stored_keys()

    def stored_keys(self, name: str | None = None) -> StoredKeys:
        """Returns every key in the cluster. Given a member's name, reads that member's local copy."""
        local_read_flags = ["--consistency=s"] if name else []
        output = self.etcdctl("get", "--prefix", "", "-w", "json", *local_read_flags, member=name)

        # The first line is the response, which omits empty fields.
        keys = {}
        for pair in json.loads(output.splitlines()[0]).get("kvs", []):
            keys[decode(pair["key"])] = StoredKey(
                value=decode(pair.get("value", "")),
                create_revision=pair["create_revision"],
                mod_revision=pair["mod_revision"],
            )
        return keys

    def keys(self, prefix: str) -> dict[str, str]:
        """Returns the key-value pairs under a prefix."""
        return {key: stored["value"] for key, stored in self.stored_keys().items() if key.startswith(prefix)}

    def missing_keys(self, originals: StoredKeys, name: str | None = None) -> list[str]:
        """Returns the original keys that the cluster, or the given member, doesn't have."""
        return sorted(originals.keys() - self.stored_keys(name).keys())

    def check_keys_kept(
        self, originals: StoredKeys, name: str | None = None, remedy: str = "start over with `labs reset`"
    ) -> None:
        """Raises a Mistake unless the cluster, or the given member, still has the original keys and their values.

        The student is free to add keys, compact the history, and put an original value back after overwriting it.
        """
        holder = name or "The cluster"
        keys = self.stored_keys(name)
        check_none_missing(originals, keys, holder, remedy)
        check_none_replaced(originals, keys, holder, remedy)
        check_none_overwritten(originals, keys, holder, remedy)


def decode(field: str) -> str:
    """Decodes a key or value in etcdctl's JSON output."""
    return base64.b64decode(field).decode(errors="replace")


def exactly(key: str) -> str:
    """Returns an event selector's pattern for this key alone."""
    return f"{re.escape(key)}$"


def check_none_missing(originals: StoredKeys, keys: StoredKeys, holder: str, remedy: str) -> None:
    if missing := sorted(originals.keys() - keys.keys()):
        raise Mistake(
            "keys are missing",
            f"""{holder} is missing {len(missing)} of the {len(originals)} keys that you need to keep, starting with
            {missing[0]}. To get the data back, {remedy}.""",
            [events.deleted(exactly(missing[0]))],
        )


def check_none_replaced(originals: StoredKeys, keys: StoredKeys, holder: str, remedy: str) -> None:
    for key, original in originals.items():
        revision = original["mod_revision"]
        is_recreated = keys[key]["create_revision"] != original["create_revision"]
        is_older = keys[key]["mod_revision"] < revision
        if is_recreated or is_older:
            raise Mistake(
                "keys were replaced",
                f"""{holder} has {key}, but its revisions show that it isn't the original. It was either written anew or
                rolled back, and watches and transactions rely on those revisions. To get the original back,
                {remedy}.""",
                [events.written(exactly(key)).with_remark(f"the original was at revision {revision}")],
            )


def check_none_overwritten(originals: StoredKeys, keys: StoredKeys, holder: str, remedy: str) -> None:
    for key, original in originals.items():
        if keys[key]["value"] != original["value"]:
            raise Mistake(
                "a value was overwritten",
                f"""{holder} has {key}, but not with its original value from revision {original["mod_revision"]}. Put
                that value back, or {remedy}.""",
                [events.written(exactly(key)).with_remark("a different value")],
            )


def parse_member_list(output: str) -> list[ListedMember]:
    members = []
    for line in output.splitlines():
        hex_id, _status, name, peer_urls, _client_urls, is_learner = line.split(", ")
        members.append(ListedMember(hex_id, name, peer_urls.split(","), is_learner == "true"))
    return members


def check_no_learners(members: list[ListedMember]) -> None:
    for member in members:
        if member.is_learner:
            raise Mistake(
                "a learner was not promoted",
                f"""{member.name or member.hex_id} is a learner: it receives all writes, but doesn't vote, so the
                cluster still can't survive losing a voter. Promote it with `etcdctl member promote
                {member.hex_id}`.""",
                [events.reconfigured_with_learners().with_remark("a learner has no vote")],
            )
