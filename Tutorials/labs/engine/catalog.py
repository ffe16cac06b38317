"""catalog.py: finds the labs in Tutorials/labs.

An operator lab is a directory whose lab.py defines LAB. A source lab is one file in source/exercises. Handouts leave
those files out, because they contain solutions.
"""

import re
import sys
from pathlib import Path

from engine.config import CONTENT, load
from engine.definition import Definition
from engine.source.exercise import Exercise


def operator_labs() -> list[str]:
    # This package has a lab.py too, but it isn't a lab.
    return sorted({path.parent.name for path in Path(CONTENT).glob("*/lab.py")} - {"engine"})


def source_labs() -> list[str]:
    return sorted(path.stem for path in Path(CONTENT).glob("source/exercises/[!.]*.py"))


def all_labs() -> list[str]:
    return operator_labs() + source_labs()


def summaries() -> list[tuple[str, str]]:
    """Returns the name and topic of each lab in the tables of teaching/labs.md."""
    page = Path(CONTENT, "../teaching/labs.md").read_text(encoding="utf-8")
    # A row starts with: | `name` | topic |
    return re.findall(r"(?m)^\| `(.*?)` \| (.*?) \|", page)


def find(name: str) -> Definition:
    """Loads a lab's definition, or exits with a list of the valid names."""
    if name in operator_labs():
        return load(f"{name}/lab.py").LAB
    if name in source_labs():
        return Exercise(name)

    message = f"labs: there is no lab named `{name}`. Choose from: {', '.join(all_labs())}."
    if not source_labs():
        message += " The source labs need a checkout of the repository."
    sys.exit(message)
