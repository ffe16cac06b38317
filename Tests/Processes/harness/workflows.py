"""workflows.py: reads the GitHub Actions workflows in .github."""

from pathlib import Path

import yaml

from harness.servers import CHECKOUT

WORKFLOWS = {
    file.stem: yaml.safe_load(file.read_text()) for file in sorted(Path(CHECKOUT, ".github/workflows").glob("*.yml"))
}


def steps_of(job):
    """Yields a job's steps, replacing each of our own actions with the steps it consists of."""
    for step in job.get("steps", []):
        if step.get("uses", "").startswith("./"):
            yield from steps_of(yaml.safe_load(Path(CHECKOUT, step["uses"], "action.yml").read_text())["runs"])
        else:
            yield step


def checks_out_this_project(step):
    return step.get("uses", "").startswith("actions/checkout@") and "repository" not in step.get("with", {})
