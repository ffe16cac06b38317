"""test_etcdctl_output.py: compares etcdctl's output between our server and etcd, and our etcdctl and the original.

Each line of etcdctl_output.txt runs against two servers that start empty and have the same identity. Stdout, stderr and
the exit status must be equal, except for what varies between runs anyway: times, durations and ports (see
differences.py).
"""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness.checkers import differences
from harness.clients.shell import FORMATS, LONG_TIMEOUTS, ORIGINALS, Shell, fail_if_any, script
from harness.servers import ETCDCTL, ETCDUTL, IS_LONG, Server, program

pytestmark = [pytest.mark.etcd, pytest.mark.slow]
SCRIPT = Path(__file__).with_name("etcdctl_output.txt")


class Side:
    """One side of a comparison: a server, and an etcdctl that talks to it.

    `clean` filters stderr down to the part that must be equal on both sides.
    """

    def __init__(self, kind, etcdctl, clean=lambda errors: errors):
        self.name = f"{etcdctl} with the server `{kind}`"
        self.clean = clean
        self.server = Server(
            kind, flags=["--bcrypt-cost=4", *(["--unsafe-no-fsync"] if kind == "real" else [])]
        ).start()
        self.shell = Shell([etcdctl, ETCDUTL], ETCDCTL_API="3", ETCDCTL_ENDPOINTS=self.server.address, **LONG_TIMEOUTS)

    def run(self, command):
        """Runs a command, and returns its result with the values that vary between runs masked."""
        result = self.shell.run(command)
        return result._replace(errors=self.clean(result.errors)).masked(command, self.server.address)


def compare(lines, part, *sides):
    """Runs one part of the script on both sides in lockstep, and fails with every line whose results differ."""
    lines = [line for line in lines if line.part == part]
    mismatches = []
    assert lines
    with ThreadPoolExecutor(2) as pool:
        for line in lines:
            first, second = pool.map(lambda side: side.run(line.text), sides)
            if first != second:
                mismatches.append((line, f"   {sides[0].name}:\n{first}   {sides[1].name}:\n{second}"))
    fail_if_any(mismatches)


@pytest.mark.parametrize(
    "version, part",
    [
        pytest.param("3.5", "keys", marks=pytest.mark.debug_build),
        pytest.param("3.5", "users", marks=pytest.mark.prerelease),
        *(
            pytest.param("3.4", part, marks=[pytest.mark.releases, pytest.mark.prerelease])
            for part in ("keys", "users")
        ),
    ],
)
def test_the_original_etcdctl_prints_the_same_with_our_server_as_with_etcd(version, part):
    # JSON has all fields of a response, and etcdctl derives the other formats from the same fields.
    lines = script(SCRIPT, version, FORMATS if IS_LONG else ["", " -w json"])
    compare(lines, part, Side("real", ORIGINALS[version]), Side("ours", ORIGINALS[version]))


@pytest.mark.parametrize("part", ["keys", "users"])
@pytest.mark.prerelease
def test_our_etcdctl_prints_the_same_as_the_original(part):
    # Lines on which our etcdctl may differ can still change data, so we run them with the original on both servers.
    lines = [
        line._replace(text=line.text.replace("etcdctl ", f"{ETCDCTL} ")) if differences.own_skips(line.text) else line
        for line in script(SCRIPT, "3.5")
    ]
    compare(
        lines,
        part,
        Side("real", ETCDCTL, differences.only_errors),
        Side("real", program("etcdctl"), differences.only_errors),
    )
