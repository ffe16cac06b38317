"""lab.py: Lab, the object that a lab's `start` and `check` functions work with. It adds etcd members to a workspace.

The file n1.flags holds the command line for member n1, much as a systemd unit would. The student edits it and runs
`member restart n1`. We keep a copy of the flags each member started with, so a check can tell when that restart was
forgotten.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Sequence
from typing import TypedDict

from labs.config import program
from labs.mistake import Mistake
from labs.system import free_ports, wait_for
from labs.workspace import Workspace


class MemberStatus(TypedDict, total=False):
    """Some of the fields in the JSON output of `etcdctl endpoint status`."""

    header: dict[str, int]
    version: str
    storageVersion: str
    dbSize: int
    dbSizeQuota: int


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
        self.values.update(
            {f"{name}_peer": url for name, url in peers.items()},
            **clients,
            cluster=cluster,
            etcdctl_endpoints=",".join(clients.values()),
        )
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
        server = self.path("bin/etcd") if os.path.exists(self.path("bin/etcd")) else program("etcd")
        self.start_program(name, [server, *flags], **({} if has_trace_flag else self.trace_environment(name)))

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
        wait_for(lambda: self.run("etcdctl", "endpoint", "health")[0] == 0, "all members are healthy")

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
        # Match a dash or two, the name, and an optional value. A word that starts with a dash is the next flag.
        return dict(re.findall(r"(?<!\S)--?([\w-]+)(?:[= ](?!-)(\S*))?", " ".join(self.flags(name))))

    def check_restarted(self, *names: str) -> None:
        """Raises a Mistake if a running member's .flags file has a flag that the member wasn't started with."""
        # Map each affected member to the first of its new flags. A later entry overwrites an earlier one with the same
        # key, so going through the flags in reverse leaves the first. .lab/NAME.flags is the copy that `start_member`
        # saved.
        first_new_flags = {
            name: flag
            for name in names
            for flag in reversed(self.flags(name))
            if self.process(name) and flag not in self.read(f".lab/{name}.flags").split()
        }
        if first_new_flags:
            # The advice names every affected member, but the diagram shows only the first.
            name, flag = next(iter(first_new_flags.items()))
            raise Mistake(
                "changed but not restarted",
                f"""A server reads its flags only when it starts, so the new ones have no effect yet. Run
                `member restart {" ".join(first_new_flags)}`.""",
                [f"{name} starts", f"{name}.flags: ^[^#]*{re.escape(flag)} <- changed later"],
            )

    # ---- Inspecting the cluster

    def etcdctl(self, *arguments: str, text: str | None = None) -> str:
        """Returns etcdctl's output. Raises a Mistake if it fails."""
        status, output = self.run("etcdctl", *arguments, text=text)
        if status != 0:
            raise Mistake(
                "the cluster does not respond", f"`etcdctl {' '.join(arguments)}` printed: {output.strip()[:500]}"
            )
        return output

    def quote_last_error(self, name: str) -> str:
        """Returns a sentence that quotes a member's last logged error, such as "logs/n1.log says: ...".

        Checks append it to their explanations. It's empty if there has been no error since the member last started.
        """
        error = ""
        previous_line = ""
        pid = self.process(name)
        for line in self.read(f"logs/{name}.log").splitlines():
            # The server logs one JSON object per line, but prints usage errors as plain text.
            entry = json.loads(line) if line.startswith("{") and line.endswith("}") else {}
            # All runs append to the same file. This message marks a new run, so earlier errors no longer apply.
            if entry.get("msg") == "Running: ":
                error = ""
            elif line == "Usage:":
                error = previous_line  # An unknown flag is reported just before the usage text.
            elif pid or entry.get("msg") != "cannot reach a peer":  # An unreachable peer never makes a member exit.
                error = entry.get("error", error)
            previous_line = line
        return f"logs/{name}.log says: {error}" if error else ""

    def status_of(self, name: str) -> MemberStatus:
        """Returns a member's `endpoint status`. Raises a Mistake if it doesn't respond."""
        if not self.process(name) and "permanently removed" in self.quote_last_error(name):
            raise Mistake(
                "started with the data of a removed member",
                f"""{name} was started before it had --initial-cluster-state=existing, so
                it took the identity of a member you had removed and stored it in its data directory. Set the flag,
                delete that directory, and start {name} again.""",
                [
                    f"proposes entry .*: remove {name}",
                    "proposes entry .*: add",
                    f"{name} starts <- with the data directory of the removed member",
                ],
            )
        if not self.process(name):
            raise Mistake(
                "a member is not running",
                f"{name} is not running. Start it with `member start {name}`. {self.quote_last_error(name)}",
            )
        status, output = self.run("etcdctl", "--endpoints", self.endpoint(name), "endpoint", "status", "-w", "json")
        if status != 0:
            raise Mistake(
                "a member does not respond", f"{name} is running but isn't responding to etcdctl. {self.quote_last_error(name)}"
            )

        # The first line is a JSON array with one element per endpoint.
        return json.loads(output.splitlines()[0])[0]["Status"]

    def keys(self, prefix: str, name: str | None = None) -> dict[str, str]:
        """Returns the key-value pairs under a prefix. Given a member's name, reads that member's local copy."""
        local_read_flags = ["--endpoints", self.endpoint(name), "--consistency=s"] if name else []
        lines = self.etcdctl(*local_read_flags, "get", "--prefix", prefix).splitlines()

        # etcdctl prints keys and values on alternate lines.
        return dict(zip(lines[::2], lines[1::2]))


def check_no_learners(member_list: str) -> None:
    """Raises a Mistake if the output of `etcdctl member list` contains a learner."""
    # The columns are ID, status, name, peer URLs, client URLs and whether the member is a learner.
    for member_id, _, name, *_, is_learner in (line.split(", ") for line in member_list.splitlines()):
        if is_learner == "true":
            raise Mistake(
                "a learner was not promoted",
                f"""{name} is a learner: it receives all writes, but doesn't vote, so the cluster
                has only two voters and needs both. Promote it with `etcdctl member promote {member_id}`.""",
                ["configuration: voters .* learners <- a learner has no vote"],
            )
