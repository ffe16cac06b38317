"""gradescope.py: runs the autograder from Tutorials/teaching/grading.md in an imitation of Gradescope's container."""

import json
import os
import re
import subprocess
from pathlib import Path

from harness.prerequisites import require
from harness.servers import CHECKOUT


def add_autograder(top):
    """Lays out /autograder in `top`, with the page's two scripts.

    The caller adds the archive to `source`, and the submission.
    """
    require(os.geteuid() == 0, "root, to run student code as another user")
    setup, run_autograder = re.findall(
        r"(?s)```bash\n(#!.*?)```", Path(CHECKOUT, "Tutorials/teaching/grading.md").read_text()
    )
    files = {
        # Skip the package installation, since the container uses the host's system directories read-only.
        "source/setup.sh": re.sub(r"(?m)^apt-get .*", "", setup),
        "run_autograder": run_autograder,
        "results/stdout": "",
        "submission_metadata.json": json.dumps({"users": [{"email": "anna@example.edu"}]}),
    }
    for name, text in files.items():
        (top / name).parent.mkdir(exist_ok=True)
        (top / name).write_text(text)


def run_in_container(top, script, *options):
    """Runs setup.sh and then the script as real root, and returns the exit status and output.

    Bubblewrap only plays the part of Docker here, and `options` are passed to it."""
    system = [
        path
        for path in Path("/").iterdir()
        if path.is_dir() and path.name not in ("proc", "dev", "tmp", "root", "autograder")
    ]
    command = ["bwrap", "--unshare-pid", "--cap-add", "ALL"]
    for path in system:
        command += ["--ro-bind", path, path]
    command += ["--proc", "/proc", "--dev", "/dev", "--perms", "1777", "--tmpfs", "/tmp", *options]
    command += ["--die-with-parent", "--bind", top, "/autograder", "--chdir", "/autograder"]
    command += ["bash", "-ec", f"bash source/setup.sh; {script}"]
    variables = {
        "PATH": "/usr/bin:/bin",
        "ETCD_PROGRAMS": "",
        "TMPDIR": "/tmp",
        "HOME": "/root",
        "TEACHERS_SECRET": "1",
    }
    done = subprocess.run(
        command, env=os.environ | variables, input="", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )
    return done.returncode, done.stdout
