"""test_workflow.py: the shell steps of GitHub's `ci` job pass on a fresh system set up like the job's container."""

import shutil

import pytest
from fresh_system import FreshSystem

from harness.servers import CHECKOUT
from harness.workflows import WORKFLOWS, checks_out_this_project, steps_of


def check_out(system):
    """Imitates the checkout action, which only downloads the files if the container doesn't have git yet."""
    if system.path("/usr/bin/git").exists():
        system.git_clone()
    else:
        system.unzip_source()


@pytest.mark.timeout(5400)
def test_the_ci_job_passes_and_its_checkout_can_be_released():
    job = WORKFLOWS["tests"]["jobs"]["ci"]
    assert job["container"] == {"image": "debian:12", "options": "--privileged --init"}
    system = FreshSystem("bookworm", "/workspace/etcd", privileged=True)

    # Steps pass variables to later steps by appending NAME=VALUE lines to the file that GITHUB_ENV names.
    exported = system.path("/tmp/github-env")
    exported.touch()

    def run(command):
        variables = dict(line.split("=", 1) for line in exported.read_text().splitlines())
        system.run(command, CI="true", GITHUB_ENV="/tmp/github-env", **variables)

    # Imitate the checkout and cache actions, and run every unconditional shell step.
    for step in steps_of(job):
        if checks_out_this_project(step):
            check_out(system)
        elif step.get("uses", "").startswith("actions/cache@"):
            shutil.copytree(f"{CHECKOUT}/.build/tools", system.path(f"{system.clone}/.build/tools"), symlinks=True)
        elif "run" in step and "if" not in step:
            run(step["run"])

    # The release's job starts with the same steps, so we reuse this build. Its tests also run `release.sh package`.
    release = WORKFLOWS["release"]["jobs"]["amd64"]
    assert release["container"] == job["container"] and release["steps"][:3] == job["steps"][:3]
    run(release["steps"][3]["run"])
