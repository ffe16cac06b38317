"""config.py: where the lab content and the binaries are, and how long to wait for them.

Paths are relative to this file, so they work the same in a checkout, a handout and the release archive. We look for
etcd, etcdctl, etcdutl and the visualizer in the directory that scripts/programs.sh prints, and then on PATH.
"""

import importlib.util
import os
import re
import shutil
import subprocess
import sys
from types import ModuleType

#: The lab content: Tutorials/labs.
CONTENT = os.path.realpath(os.path.join(os.path.dirname(__file__), ".."))
COURSE = os.path.join(CONTENT, "../teaching/build-your-own")
#: The default timeout, in seconds.
TIMEOUT = 30 * int(os.environ.get("ETCD_TEST_SLOWER") or 1)
PROGRAMS = subprocess.check_output([os.path.join(CONTENT, "../scripts/programs.sh")], text=True).strip()
os.environ.pop("ETCD_PROGRAMS", None)  # etcd warns about ETCD_* variables that it doesn't recognize.


def program(name: str) -> str:
    """Returns the path to a binary, or exits with advice on how to get it."""
    if ours := shutil.which(name, path=PROGRAMS):
        return os.path.realpath(ours)
    if on_path := shutil.which(name):
        return on_path

    if name == "openssl":
        advice = "Install it, for example with `sudo apt-get install openssl`."
    else:
        advice = "Set ETCD_PROGRAMS to the directory that contains it."
    sys.exit(f"labs: can't find the {name} binary. {advice}")


def binaries_directory() -> str:
    """Returns the directory that holds our binaries. It may not exist, since source labs work without them."""
    if shutil.which("etcd", path=PROGRAMS) or shutil.which("etcd"):
        return os.path.dirname(program("etcd"))
    return PROGRAMS


def load(path: str) -> ModuleType:
    """Runs a Python file under Tutorials/labs as a module.

    A path like lost-disk/lab.py can't be named in an import statement.
    """
    module_name = re.sub(r"\W", "_", path)
    specification = importlib.util.spec_from_file_location(module_name, os.path.join(CONTENT, path))
    assert specification and specification.loader, f"{path} isn't a Python file"
    module = importlib.util.module_from_spec(specification)
    specification.loader.exec_module(module)
    return module
