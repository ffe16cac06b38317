"""tutorials.py: runs the scripts below Tutorials with the programs under test."""
import os
import subprocess
from pathlib import Path

from harness.servers import BUILT, CHECKOUT

TUTORIALS = Path(CHECKOUT, "Tutorials")
#: The pages of the book, except the tasks of the labs and of the course.
PAGES = sorted(str(page.relative_to(TUTORIALS)) for pattern in ("*.md", "*/*.md") for page in TUTORIALS.glob(pattern))
LABS = sorted(file.parent.name for file in TUTORIALS.glob("labs/*/lab.py"))
SOURCE_LABS = sorted(file.stem for file in TUTORIALS.glob("labs/source/exercises/*.py"))

# The pages and labs that take long have files of their own, which workers run at the same time.
KUBERNETES_LESSON = "lessons/12-kubernetes.md"
RECOVERY_LABS = ["backup-and-restore", "lost-disk", "lost-quorum", "rolling-upgrade"]
EXAM_LABS = ["exam-address", "exam-restore"]
KUBERNETES_LABS = ["encrypt-secrets", "join-control-plane"]


def run(*command, folder=CHECKOUT, text=None, **variables):
    """Returns the exit status, and everything that the command has printed."""
    done = subprocess.run([str(word) for word in command], cwd=folder, env={**os.environ, "ETCD_PROGRAMS": BUILT, **variables}, input=text or "",
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return done.returncode, done.stdout


def output(*command, **options):
    """What a command prints. It must succeed."""
    status, printed = run(*command, **options)
    assert status == 0, printed
    return printed


def check_page(page, **variables):
    """Runs the commands of a page, and checks its links. Then it changes each recorded output, which the comparison must notice."""
    assert Path(page).name in output(TUTORIALS / "scripts/run", "--mutate", TUTORIALS / page, **variables)


def check_lab(name):
    """The solutions pass, the untouched start fails, and each typical mistake fails with its own name and picture."""
    printed = output(TUTORIALS / "labs/labs", "test", name)
    assert "solution.sh" in printed and "mistakes/" in printed
