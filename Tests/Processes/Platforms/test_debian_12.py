"""test_debian_12.py: the dev container's setup and both README commands work on its base system, Debian 12."""

import json
import re
from pathlib import Path

from fresh_system import FreshSystem

from harness.servers import CHECKOUT


def test_the_dev_container_starts_and_passes_both_readme_commands():
    # devcontainer.json allows comments, which Python's JSON parser doesn't. The image's tag names the Debian release.
    settings = json.loads(re.sub(r"(?m)^ *//.*", "", Path(CHECKOUT, ".devcontainer/devcontainer.json").read_text()))
    system = FreshSystem(settings["image"].rpartition(":")[2], "/home/student/my projects/etcd")
    # Git for Windows converts line endings by default, and a dev container then runs that clone.
    system.git_clone("--config=core.autocrlf=true")
    system.run(settings["onCreateCommand"])

    # Expand the variables in PATH the way the dev container would.
    path = (
        settings["remoteEnv"]["PATH"]
        .replace("${containerWorkspaceFolder}", "$PWD")
        .replace("${containerEnv:PATH}", "$PATH")
    )
    system.run(f'PATH="{path}"; playground help; Tutorials/labs/labs')

    system.run("bash Tutorials/quickstart.sh")
    assert "SKIPPED" not in system.run("bash Tests/run.sh")
