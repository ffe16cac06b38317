"""tutorials.py: runs the scripts in Tutorials against the binaries under test."""

import os
import subprocess
from pathlib import Path

from harness.generated import IS_REFRESHING
from harness.prerequisites import require
from harness.servers import BUILT, CHECKOUT

TUTORIALS = Path(CHECKOUT, "Tutorials")
BOOK = TUTORIALS / "book"
#: The pages of the book, except the tasks of the labs and of the course.
PAGES = sorted(str(page.relative_to(TUTORIALS)) for pattern in ("*.md", "*/*.md") for page in TUTORIALS.glob(pattern))
LABS = sorted({file.parent.name for file in TUTORIALS.glob("labs/*/lab.py")} - {"engine"})
SOURCE_LABS = sorted(file.stem for file in TUTORIALS.glob("labs/source/exercises/*.py"))


def run(*command, folder=CHECKOUT, text=None, **variables):
    """Runs a command in the directory `folder`, with `text` as its input and `variables` added to its environment.

    Returns the exit status, and the combined stdout and stderr.
    """
    result = subprocess.run(
        [str(word) for word in command],
        cwd=folder,
        env={**os.environ, "ETCD_PROGRAMS": BUILT, **variables},
        input=text or "",
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    return result.returncode, result.stdout


def output(*command, **options):
    """Runs a command that must succeed, and returns its output."""
    status, printed = run(*command, **options)
    assert status == 0, printed
    return printed


def tool_path(name):
    """Installs one of the book's tools if necessary, and returns its path."""
    return output("bash", BOOK / "tool.sh", name).splitlines()[-1]


def path_with_mdbook():
    """Returns a PATH that has mdBook, so that a copy of the checkout doesn't install its own."""
    return f"{os.path.dirname(tool_path('mdbook'))}:{os.environ['PATH']}"


def check_page(page, *options, **variables):
    """Runs a page's commands and checks its output, diagrams and links.

    During a refresh, updates the output and diagrams instead.
    """
    # --mutate also alters each recorded output, to prove that the comparison would notice.
    status, printed = run(
        TUTORIALS / "book/run", "--record" if IS_REFRESHING else "--mutate", *options, TUTORIALS / page, **variables
    )
    require("unshare --net" not in printed, "the page's ports to be free, or permission to create a network namespace")
    assert status == 0 and Path(page).name in printed, printed
