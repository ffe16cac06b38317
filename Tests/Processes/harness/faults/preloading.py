"""preloading.py: breaks a member from the outside, by replacing functions of its C library."""

import os
import subprocess

from harness.servers import work_directory


def shared_library(source, name):
    """Compiles C source code for LD_PRELOAD, and returns the library's path."""
    library = os.path.join(work_directory(), f"preloaded-{name}.so")
    subprocess.run(
        ["clang", "-D_GNU_SOURCE", "-shared", "-fPIC", "-x", "c", "-", "-o", library],
        input=source,
        text=True,
        check=True,
    )
    return library


def preload(source, member):
    """Compiles C functions that will replace the C library's in this member."""
    library = shared_library(source, member.name)
    member.under = ["env", f"LD_PRELOAD={os.environ.get('LD_PRELOAD', '')} {library}"]
