"""deno.py: runs Deno, which formats, lints and type-checks our JavaScript."""

import os
import subprocess

from harness.servers import CHECKOUT, work_directory


def deno(command, *arguments):
    """Runs a subcommand with the project's configuration, and raises an exception if it fails."""
    environment = {**os.environ, "DENO_DIR": work_directory(), "DENO_NO_UPDATE_CHECK": "1", "LD_PRELOAD": ""}
    subprocess.run(["deno", command, "-c", ".deno.json", *arguments], cwd=CHECKOUT, env=environment, check=True)


def check_types(*files):
    deno("check", "--no-remote", "--no-npm", *files)
