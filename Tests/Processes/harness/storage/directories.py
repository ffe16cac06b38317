"""directories.py: runs the tools that save, inspect and restore data directories."""

import os
import subprocess


def tool(*command):
    """Runs one of etcd's tools and returns its output."""
    environment = {key: value for key, value in os.environ.items() if not key.startswith("ETCD")} | {"ETCDCTL_API": "3"}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, f"{' '.join(command)} ended with {done.returncode}: {done.stderr[-500:]}"
    return done.stdout
