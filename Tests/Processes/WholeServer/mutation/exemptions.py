"""exemptions.py: reads the clauses that no test is expected to catch, from exemptions/MODULE.txt.

An entry names the file, the function and the clause, so it stays valid when lines move:

    Log.swift
        append: !entries.isEmpty
            saves work: the loop below would do nothing.

Tests/mutation.md explains which reasons are acceptable.
"""

from pathlib import Path

DIRECTORY = Path(__file__).parent / "exemptions"
REASONS = ("saves work: ", "implied: ", "can't be produced: ")


def key(mutant):
    """Identifies a mutant's exemption: (module, file name, clause name)."""
    return mutant.module, Path(mutant.path).name, mutant.name


def read():
    """Maps the key of each exempt clause to its reason."""
    reasons = {}
    for path in sorted(DIRECTORY.glob("*.txt")):
        reasons |= parse(path.stem, path.read_text(encoding="utf-8"))
    return reasons


def parse(module, text):
    """Parses one module's file into {key: reason}. Raises ValueError if a reason isn't an accepted one."""
    lines_by_key = {}
    file = name = None
    for line in text.splitlines():
        if not line.strip() or line.startswith("#"):
            continue
        # The indentation says what a line is: part of a reason, a clause or a file name.
        if line.startswith(" " * 8):
            lines_by_key.setdefault((module, file, name), []).append(line.strip())
        elif line.startswith(" "):
            name = line.strip()
            lines_by_key[module, file, name] = []
        else:
            file = line.strip()

    reasons = {key: " ".join(lines) for key, lines in lines_by_key.items()}
    for (_, file, name), reason in reasons.items():
        if not reason.startswith(REASONS):
            raise ValueError(
                f"exemptions/{module}.txt: the reason for `{name}` in {file} must start with one of {REASONS}"
            )
    return reasons


def stale(reasons, mutants):
    """The keys of exemptions whose clause has been changed or removed."""
    return sorted(set(reasons) - {key(mutant) for mutant in mutants})
