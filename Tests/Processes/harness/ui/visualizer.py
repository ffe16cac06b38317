"""visualizer.py: runs the program `visualizer`."""

import os
import subprocess

from harness.servers import program, work_directory

VISUALIZER = program("visualizer")


def visualizer(*words, status=0):
    """Returns the finished process, which must have ended with this status."""
    words = [str(word) for word in words]
    result = subprocess.run([VISUALIZER, *words], capture_output=True, text=True, check=False)
    assert result.returncode == status, (
        f"`visualizer {' '.join(words)}` ended with {result.returncode}: {result.stderr}"
    )
    return result


def printed(*words):
    return visualizer(*words).stdout


def demos():
    names = [line.split()[0] for line in printed("demo", "--list").splitlines()]
    assert names, "the visualizer lists no demos"
    return names


def diagram_directory():
    """Where traces and diagrams go. Set ETCD_PICTURES to a directory to keep them."""
    return os.environ.get("ETCD_PICTURES") or work_directory()
