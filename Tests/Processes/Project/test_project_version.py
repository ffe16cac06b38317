"""test_project_version.py: every binary says which release of this project it belongs to.

Release/test_archive.py checks the commit.
"""

import re
from pathlib import Path

import pytest

from harness.servers import CHECKOUT

#: The changelog's first heading is the current version.
VERSION = re.search(r"(?m)^## (.*)", Path(CHECKOUT, "Tutorials/project/changes.md").read_text())[1]
ETCDCTL_LINES = ["etcdctl version", "API version"]
ETCDUTL_LINES = ["etcdutl version", "API version"]


@pytest.mark.parametrize(
    "command, labels",
    [
        ("etcd --version", ["etcd Version", "Git SHA", "Go Version", "Go OS/Arch"]),
        ("etcdctl version", ETCDCTL_LINES),
        ("etcdctl --version", ETCDCTL_LINES),
        ("etcdutl version", ETCDUTL_LINES),
        ("etcdutl --version", ETCDUTL_LINES),
        ("playground --version", []),
        ("visualizer --version", []),
        ("examiner --version", []),
    ],
)
def test_the_changelogs_version_follows_the_lines_that_scripts_parse(run, command, labels):
    done = run(*command.split())
    output = done.stdout.removeprefix("Warning: Go's etcdctl won't accept --version. Use `etcdctl version`.\n")
    before, ours, _ = output.partition(f"etcd-swift {VERSION} (built from source)\n")
    assert done.returncode == 0 and ours, done.stdout
    assert [line.partition(":")[0] for line in before.splitlines()] == labels
