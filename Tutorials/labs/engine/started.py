"""started.py: decides where a new lab goes, and finds it again the next day.

A lab goes in the directory where the student starts it, such as ~/course. The exception is a tutorial's scratch
directory, which nobody can find again and a reboot may delete. Those labs go here instead:

    ~/etcd-labs/
      lost-disk/         started from a tutorial
      anna/lost-disk/    the same with `--student anna`, since several students may share an account
      .started           the directory of every lab that this account has started, one per line

The list holds nothing but paths. Everything else is read from the labs themselves, so the list can't disagree with
them, and a student who deletes a lab's directory has simply not started that lab.

ENVIRONMENT  LABS_DIR=DIR   use this directory instead of ~/etcd-labs
"""

from __future__ import annotations

import os
import re
import sys
from pathlib import Path
from shlex import quote

from engine.lab import Lab
from engine.workspace import CorruptState, is_workspace

#: The name that scripts/begin.sh gives a scratch directory.
SCRATCH_PATTERN = "tmp.*.page"
LIST_FILE = ".started"


def lasting_directory() -> Path:
    return Path(os.environ.get("LABS_DIR") or "~/etcd-labs").expanduser().resolve()


def default_student() -> str:
    return os.environ.get("USER") or "student"


def belongs_to(lab: Lab, student: str) -> bool:
    return lab.student.casefold() == student.casefold()


def is_unnamed(lab: Lab) -> bool:
    """Whether the lab was started without --student."""
    return belongs_to(lab, default_student())


def shell_path(directory: str) -> str:
    """Returns an absolute path as the student would type it."""
    home = Path.home().resolve()
    if Path(directory).is_relative_to(home):
        return f"~/{quote(os.path.relpath(directory, home))}"
    return quote(directory)


# ---- Where a new lab goes


def current_directory() -> Path:
    """A terminal that was left open overnight may be in a scratch directory that has since been deleted."""
    try:
        return Path.cwd()
    except FileNotFoundError:
        return lasting_directory()


def enclosing_lab() -> Lab | None:
    """Returns the lab that the current directory is in. If that's the copy from `labs solve`, returns its original."""
    for directory in reversed([current_directory(), *current_directory().parents]):
        if is_workspace(str(directory)):
            return Lab(str(directory))
    return None


def new_directory(name: str, student: str) -> str:
    """Returns the directory for a lab that's started from the current one."""
    # One lab never goes inside another, where `labs reset` would delete it.
    current_lab = enclosing_lab()
    parent = Path(current_lab.directory).parent if current_lab else current_directory()

    is_scratch = any(directory.match(SCRATCH_PATTERN) for directory in [parent, *parent.parents])
    if is_scratch or parent == lasting_directory():
        parent = lasting_directory()
        if student != default_student():
            parent /= re.sub(r"\W", "-", student)
    return str(parent / name)


# ---- Finding it again


def remembered_directories() -> list[str]:
    """Returns the directories in the list, oldest first. They may no longer exist."""
    try:
        lines = (lasting_directory() / LIST_FILE).read_bytes().splitlines()
    except OSError:
        return []
    return list(dict.fromkeys(os.fsdecode(line) for line in lines))


def remember(directory: str) -> None:
    """Adds a directory to the list. A lab still works without that, so a read-only home only gets a warning."""
    if directory in remembered_directories():
        return
    try:
        lasting_directory().mkdir(parents=True, exist_ok=True)
        # Appending needs no lock, even if several students do it at once.
        with open(lasting_directory() / LIST_FILE, "ab") as file:
            file.write(os.fsencode(directory) + b"\n")
    except OSError as error:
        print(
            f"labs: can't write to {lasting_directory()} ({error.strerror}), so `labs` won't list this lab. "
            "Set LABS_DIR to a directory that you can write to.",
            file=sys.stderr,
        )


def all_labs() -> list[Lab]:
    """Returns the labs that this account has started and not deleted, oldest first."""
    labs = []
    for directory in filter(is_workspace, remembered_directories()):
        try:
            labs.append(Lab(directory))
        except CorruptState as error:
            print(f"labs: {error}", file=sys.stderr)
    return labs


def find(name: str, student: str | None) -> Lab | None:
    """Returns a student's copy of a lab, if they have one.

    Without a student, it's the account's own copy. If all copies were started under other names, we can't tell who's
    asking, so we exit rather than hand out someone else's lab or create a second one.
    """
    copies = [lab for lab in all_labs() if lab.name == name]
    own_copies = [lab for lab in copies if belongs_to(lab, student or default_student())]
    if own_copies:
        return own_copies[-1]
    if student or not copies:
        return None

    owners = ", ".join(f"{lab.student} in {shell_path(lab.directory)}" for lab in copies)
    sys.exit(
        f"labs: {name} was started by {owners}. To resume or start your own, run `labs start {name} --student NAME`. "
        "Other commands take the lab's directory."
    )


def abandoned_servers() -> list[int]:
    """Returns the IDs of servers whose lab was deleted while they ran. Without /proc, it finds none."""
    deleted = {f"{directory} (deleted)" for directory in remembered_directories()}
    servers = []
    for process in Path("/proc").glob("[0-9]*"):
        try:
            if os.readlink(process / "cwd") in deleted and (process / "comm").read_text() == "etcd\n":
                servers.append(int(process.name))
        except OSError:
            continue  # It has exited, or belongs to another user.
    return servers
