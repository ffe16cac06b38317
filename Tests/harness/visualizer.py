"""visualizer.py: runs the program `visualizer`."""
import subprocess

from harness.servers import program

VISUALIZER = program("visualizer")


def visualizer(*words, status=0):
    """Returns the finished process, which must have ended with this status."""
    result = subprocess.run([VISUALIZER, *words], capture_output=True, text=True, check=False)
    assert result.returncode == status, f"`visualizer {' '.join(words)}` ended with {result.returncode}: {result.stderr}"
    return result
