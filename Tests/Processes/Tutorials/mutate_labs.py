#!/usr/bin/env python3
"""mutate_labs.py: tests the source labs with mechanically changed solutions, and lists those that still get SOLVED.

    python3 Tests/Processes/Tutorials/mutate_labs.py [LAB...]

It mutates both the project's solution and the exercise's OTHER_STYLE. For a find-the-bug lab, it mutates the whole
function around the fix. As in WholeServer/plant.py, one build contains every mutant and a variable picks one. But these
functions are short, so each mutant can be a whole copy of the body, which allows any textual change.

A survivor is either a gap in the checks or just another correct solution. A person has to decide which.
"""

# ruff: noqa: E402
import argparse
import collections
import itertools
import os
import re
import sys
from dataclasses import dataclass
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[3]
sys.path.extend([str(CHECKOUT / "Tutorials/book"), str(CHECKOUT / "Tutorials/labs")])

import excerpts
from engine.source import exercise, package, scripts

#: A Swift file that we add to each mutated module. It reads the active mutant's number, where 0 means none.
SWITCH = """import Glibc

let plantedMistake = unsafe getenv("PLANTED_MISTAKE").flatMap { Int(unsafe String(cString: $0)) } ?? 0
"""
#: The verdict for a mutant that the lab accepts. Verdicts complete the summary line, as in "3 survive".
SURVIVED = "survive"
#: A Swift variable, property, subscript or simple call, possibly negated: `!log.matches(entry)`.
OPERAND = r"!?[a-z][\w.\[\]]*(?:\([^()]*\))?"
#: An operand, possibly compared with something: `index <= log.committed`.
CONDITION = rf"{OPERAND}(?: [<>=!]=? [\w.\[\]$]+)?"
#: Each pattern with its replacements. Mutants that don't compile are dropped.
MUTATIONS = {
    # Change a comparison.
    r" [<>]=? ": [" < ", " <= ", " > ", " >= ", " == "],
    r" [=!]= ": [" == ", " != "],
    # Loosen an equality, unless its right side starts with `.` (an enum case), `t` or `Self`.
    r" == (?![.t]|Self)": [" <= ", " >= "],
    # Swap a logical or arithmetic operator, or drop a negation.
    r"&&": ["||"],
    r"\|\|": ["&&"],
    r" \+ ": [" - "],
    r" - ": [" + "],
    r" [/%] ": [" * "],
    r"\+=": ["="],
    r"!(?=[a-z])": [""],
    # Swap a constant or a function for its opposite.
    r"\btrue\b": ["false"],
    r"\bfalse\b": ["true"],
    r"\bmin\b": ["max"],
    r"\bmax\b": ["min"],
    r"\bfirstIndex": ["lastIndex"],
    # Make a range or an integer literal off by one. Digits in a name or in `$0` aren't literals.
    r"\.\.<": ["..."],
    r"(?<![\w$])\d+": [r"(\g<0> + 1)", r"(\g<0> - 1)"],
    # Leave a loop early, or forget to sort.
    r"\bcontinue\b": ["break"],
    r"\.sorted\(\)": [""],
    # Make one of these variables off by one where it's passed, assigned or returned.
    r"(?<=: )(revision|sub|deadline|notified|compacted)\b|(?<= = )next$|(?<=return )(index|position)\b": [
        r"\g<0> + 1",
        r"\g<0> - 1",
    ],
    # Replace one condition with a constant.
    rf"(\bif |guard |&& |\|\| |^ *return ){CONDITION}(?=,| &&| \|\|| {{| else|\)|$)": [r"\1true", r"\1false"],
    # Drop the last clause of an `if` or a `guard`.
    rf", {CONDITION}(?= {{| else)": [""],
    # Delete a line that's a single call or assignment.
    r"^ *(try )?[a-z][\w.?\[\]]*(\(.*\)| [-+]?= .*[\w)\]])$": [""],
}


@dataclass
class Function:
    """A Swift function that a lab asks students to write or fix. `path` is its file in the lab's package."""

    lab: str
    path: str
    name: str
    #: Each mutant's number, with its changed line and its body.
    mutants: dict[int, tuple[str, str]]


def split_at_body(text, name):
    """Splits a Swift file around a function's body.

    Returns the text before it, the body with an explicit `return`, the text after it, and whether it returns nothing.
    """
    # The body runs from the declaration's first opening brace to the closing brace that ends its last line.
    lines = text.split("\n")
    first, last = excerpts.extent(lines, name)
    start = text.index("{", len("\n".join(lines[:first]))) + 1
    end = len("\n".join(lines[: last + 1])) - 1

    # Strip comments and trace events. The events are for diagrams, and students aren't asked to emit them.
    body = re.sub(r"trace\.emit\((.*\n)+?.*\)\)$| *//.*", "", text[start:end], flags=re.M).strip()

    # A function returns nothing if its signature ends with the parameter list, or with `throws(...)`. A tuple result
    # also ends in a parenthesis, so we have to rule that out.
    before = text[:start]
    returns_tuple = re.search(r"-> \([^()]*\) {$", before)
    is_void = bool(re.search(r"\)( throws\(\w+\))? {$", before)) and not returns_tuple

    # Swift lets a single expression omit `return`, but that stops working once the mutants share its function. A
    # top-level `return` is either at the start of the stripped body or indented by eight spaces.
    if not is_void and not re.search(r"(?m)^( {8})?return", body):
        body = f"return {body}"
    return before, body, text[end:], is_void


def mutants_of(body):
    """Yields a (description, mutated body) pair for each way to apply one mutation at one position."""
    for pattern, replacements in MUTATIONS.items():
        for match in re.finditer(pattern, body, re.M):
            # Skip replacements that would change nothing.
            for new in sorted({match.expand(replacement) for replacement in replacements} - {match[0]}):
                before = body[: match.start()]
                after = body[match.end() :]
                # Describe the mutant by its line, with the change marked as `[old -> new]`.
                description = (
                    before.rpartition("\n")[2] + f"[{match[0].strip()} -> {new.strip()}]" + after.partition("\n")[0]
                )
                yield description.strip(), before + new + after


def functions_of(lab, files, numbers):
    """Yields a lab's functions with their mutants, which take unique numbers from the iterator `numbers`."""
    definition = exercise.Exercise(lab).definition
    # An exercise either lists FUNCTIONS to write, or has a BUG in one function.
    paths = {name: stub.path for name, stub in getattr(definition, "FUNCTIONS", {}).items()}
    for name, path in (paths or {definition.BUG.function: definition.BUG.path}).items():
        # Mutate both correct bodies: ours, and the differently written one in OTHER_STYLE, if there is one.
        bodies = [split_at_body(files[path].decode(), name)[1], getattr(definition, "OTHER_STYLE", {}).get(name, "")]
        yield Function(lab, path, name, {next(numbers): mutant for body in bodies for mutant in mutants_of(body)})


def with_mutants(files, functions):
    """Returns a copy of a package's files in which each function contains all its mutants, followed by its own body."""
    files = dict(files)
    for function in (function for function in functions if function.path in files):
        before, body, after, is_void = split_at_body(files[function.path].decode(), function.name)

        # Each mutant goes in a `guard` that runs it and returns if its number is selected. `#sourceLocation` makes the
        # compiler report errors under that number, which tells `main` which mutants to drop.
        branches = "".join(
            f'\n#sourceLocation(file: "mutant{number}", line: 1)\n'
            f"guard plantedMistake != {number} else {{\n{mutant}\n{'return' * is_void} }}"
            for number, (_, mutant) in function.mutants.items()
        )
        files[function.path] = f"{before}{branches}\n#sourceLocation()\n{body}\n    {after}".encode()

        # The first three path components are the module's directory: Sources/LAYER/MODULE.
        files["/".join(function.path.split("/")[:3]) + "/PlantedMistake.swift"] = SWITCH.encode()
    return files


def check_mutants(name, binary, functions):
    """Runs a lab's checks on each of its mutants, and prints a count per verdict followed by the survivors."""
    lab = exercise.Exercise(name)

    def verdict(function, number, body):
        """Returns why the lab rejects this mutant, or SURVIVED."""
        os.environ["PLANTED_MISTAKE"] = str(number)
        if failure := scripts.first_failure(binary, lab.definition.PROMISES, lab.definition.RANDOM):
            return "fail a random script" if failure.is_random else "fail a fixed script"

        # The scripts pass, but the lab also rejects edits outside the task. Show it the file as a student would have
        # left it.
        before, original, after, _ = split_at_body(lab.without_spoilers()[function.path].decode(), function.name)
        if lab.stray_edit({function.path: f"{before}\n{body or original}\n{after}".encode()}):
            return "are outside the task"
        return SURVIVED

    functions = [function for function in functions if function.lab == name]

    # Number 0 runs the unchanged code. If that failed, every mutant would appear to be caught.
    if verdict(functions[0], 0, None) != SURVIVED:
        sys.exit(f"{name} rejects its own solution")
    results = [
        (line, verdict(function, number, body))
        for function in functions
        for number, (line, body) in function.mutants.items()
    ]
    counts = collections.Counter(result for _, result in results)
    print(
        f"{name}: of {len(results)} mutants, "
        + ", ".join(f"{count} {result}" for result, count in sorted(counts.items()))
    )
    print("".join(f"    {line}\n" for line, result in results if result == SURVIVED), end="", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "labs", nargs="*", default=sorted(file.stem for file in CHECKOUT.glob("Tutorials/labs/source/exercises/*.py"))
    )

    # Extract each lab's Swift package from the checkout, and generate the mutants.
    packages = {lab: package.cut(exercise.Exercise(lab).checks) for lab in parser.parse_args().labs}
    numbers = itertools.count(1)
    functions = [function for lab, files in packages.items() for function in functions_of(lab, files, numbers)]

    # Many textual mutations aren't valid Swift. Keep dropping the mutants that the compiler rejects until the package
    # builds, and give up if none of the errors comes from a mutant.
    for lab, files in packages.items():
        while True:
            try:
                with package.built(
                    with_mutants(files, functions), "checks", CHECKOUT / ".build/mutated-labs"
                ) as binary:
                    check_mutants(lab, binary, functions)
                break
            except package.BuildError as error:
                uncompilable = set(map(int, re.findall(r"mutant(\d+):\d+:\d+: error", error.output)))
                if not uncompilable:
                    sys.exit(error.output)
                for function in functions:
                    function.mutants = {
                        number: mutant for number, mutant in function.mutants.items() if number not in uncompilable
                    }


if __name__ == "__main__":
    main()
