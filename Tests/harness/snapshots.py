"""snapshots.py: runs the tools for snapshots and data directories. The tool "ours" is our etcdutl, and "real" is etcd's."""
import os
import subprocess

from harness.servers import ETCDUTL, program, work_directory

TOOLS = {"ours": program("etcdutl"), "real": ETCDUTL}


def run(tool, *words):
    """Runs one of the tools, or the program with this path. Returns the exit code, the output and the errors."""
    environment = {key: value for key, value in os.environ.items() if not key.startswith("ETCD")}
    done = subprocess.run([TOOLS.get(tool, tool), *words], env=environment, stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=60, cwd=work_directory())
    return done.returncode, done.stdout, done.stderr
