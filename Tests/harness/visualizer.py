"""visualizer.py: runs the program `visualizer`."""
import os
import subprocess

from harness.results import expect
from harness.servers import CHECKOUT, SANITIZE

VISUALIZER = os.environ.get("ETCD_VISUALIZER") or os.path.join(CHECKOUT, ".build", SANITIZE, "release", "visualizer")


def visualizer(*words, status=0):
    """Returns the finished process, which must have ended with this status."""
    result = subprocess.run([VISUALIZER, *words], capture_output=True, text=True, check=False)
    expect(result.returncode == status, f"`visualizer {' '.join(words)}` ended with {result.returncode}: {result.stderr}")
    return result
