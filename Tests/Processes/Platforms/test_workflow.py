"""test_workflow.py: the shell steps of GitHub's `ci` job pass in a fresh system that is set up like the job's container."""
import re
import shutil
from pathlib import Path

import pytest
from fresh_system import FreshSystem

from harness.servers import CHECKOUT


@pytest.mark.timeout(5400)
def test_the_ci_job_passes():
    action = Path(CHECKOUT, ".github/actions/prepare/action.yml").read_text()
    job = re.search(r"(?ms)^  ci:.*?\n\n", Path(CHECKOUT, ".github/workflows/tests.yml").read_text())[0]
    assert "debian:12" in job and "--privileged" in job and "run:" in job
    system = FreshSystem("bookworm", "/workspace/etcd", privileged=True)

    # On GitHub, the cache action restores these downloads.
    shutil.copytree(f"{CHECKOUT}/.build/tools", system.path(f"{system.clone}/.build/tools"), symlinks=True)
    for step in re.findall(r"(?m)^[ -]*run: (.*)", action + job):
        system.run(step, CI="true", GITHUB_ENV="/dev/null")
