"""exercise.py: the labs in which a student changes a copy of the source.

Each file in Tutorials/labs/source/exercises is one lab. Its docstring is the task, and it defines:

    CHAPTER          its page in Tutorials/internals
    PLAYER           the file in Checks that executes its scripts
    DIAGRAM          what `labs run` asks the visualizer for, if the player records a trace
    PROMISES         the fixed scripts, each under a comment that says what it tests
    RANDOM           how many random scripts to play from each workload (workloads.py)
    HINTS
    FUNCTIONS        to write it yourself: a Stub (edits.py) for each function's name
    BUG              to find a bug: the Bug to plant
    SPOILERS         optional: for each file, a few words from each comment paragraph that gives the answer away
    OTHER_STYLE      for `labs test`: correct bodies that differ from ours
    MISTAKES         for `labs test`: words from the promise that must fail, and an Edit of OTHER_STYLE or BUG's file
                     that breaks it

The source has no markers. We find functions by name, as the book's excerpts do.

READ NEXT  scripts.py
"""

from __future__ import annotations

import difflib
import pathlib
import re
import shutil
import sys
import textwrap
from collections.abc import Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from random import Random

import engine
from engine.definition import SOLVED, CaseResults, Definition
from engine.source import package, report, scripts
from engine.source.edits import Bug, Edit, Stub

# We find a Swift declaration the same way the book does for its excerpts. That script isn't in a package.
sys.path.append(str(package.CHECKOUT / "Tutorials/book"))
import excerpts  # noqa: E402

CHECKS = pathlib.Path(engine.CONTENT, "source/Checks")
#: The members that `labs cluster` starts.
MEMBERS = ["n1", "n2", "n3"]

#: The files that each player needs besides Checks.swift.
PLAYER_DEPENDENCIES: dict[str, list[str | pathlib.Path]] = {
    "ServerPlayer.swift": [
        "ClusterPlayer.swift",
        "RaftProbe.swift",
        "MemberPlayer.swift",
        "MemberModel.swift",
        "MemberProbes.swift",
        package.CHECKOUT / "Tests/Modules/StateMachine/MVCCTests/Model.swift",
    ]
}
WHERE_TO_FIX = """
Make your fix inside the one function or property that has the bug, not in its callers. The last hint names it.
"""
COMMANDS = """
## Commands

This lab goes with the chapter Tutorials/internals/{chapter}. The Sources directory here is your own copy of the code.
You can add `print` calls anywhere outside the simulator, but don't change or delete code that isn't part of the task.
Declare any helpers inside your function, or other modules will have to be rebuilt.

    labs check        build, then run the test scripts in promises.txt and random ones. \
The first build takes up to three minutes
    labs hint         show the next hint
    labs run FILE     run your own script and draw the result. See commands.txt for the commands
    labs cluster      start three real servers built from your code
    labs solve        compare your copy with the project's code

## Swift

    let a = 1; var b = 2            a constant and a variable
    if a < b && !done {{ ... }}       parentheses are optional, but braces are required
    guard a < b else {{ return }}     continue only if the condition is true
    for i in 0..<n {{ ... }}          loop from 0 to n - 1. You can also write `for x in list` or `while a < b`
    f(of: x)                        most arguments have a label, which you must include in the call
    Int?, nil, if let x = f() {{ }}   an optional value, which may be nil. \
`if let` runs the block only if there's a value
    guard let x = f() else {{ ... }}  like `if let`, but exits early on nil. \
Use either when an optional "must be unwrapped"
    .none                           a constant whose type is inferred from the context
    print("a is \\(a)")              shows up in the output of `labs run`, \
and when `labs check` reports a broken promise

A method can use its type's properties without `self.`, and can leave out `return` if its body is a single expression.
"""


SWIFT_COMMENT = re.compile(r"//.*|/\*[\s\S]*?\*/")
#: A call to `print`, whose arguments may have strings and one level of parentheses.
PRINT_CALL = re.compile(r'\bprint\((?:"[^"]*"|\([^()]*\)|[^()"])*\)')


@dataclass
class Case:
    """A version of the source for `labs test` to check."""

    name: str
    files: package.Files
    #: SOLVED, or words from the promise that must fail.
    expected: str


def with_body(text: str, name: str, body: str) -> str:
    """Returns Swift source with the named function's body replaced."""
    lines = text.split("\n")
    first, last = excerpts.extent(lines, name)
    opening = next(number for number in range(first, last) if lines[number].endswith("{"))
    indentation = lines[last].removesuffix("}") + "    "
    lines[opening + 1 : last] = [textwrap.indent(textwrap.dedent(body).strip("\n"), indentation)]
    return "\n".join(lines)


def code_lines(text: str) -> list[str]:
    """Each line without its comments, `print` calls and whitespace."""
    # A block comment leaves its newlines behind, so the result lines up with the original.
    text = SWIFT_COMMENT.sub(lambda comment: "\n" * comment[0].count("\n"), text)
    lines = [PRINT_CALL.sub("", line) for line in text.split("\n")]
    return [re.sub(r"[\s;]", "", line) for line in lines]


def without_functions(text: str, names: list[str]) -> str:
    lines = text.split("\n")
    for name in names:
        first, last = excerpts.extent(lines, name)
        del lines[first : last + 1]
    return "\n".join(lines)


def first_missing_line(original: str, edited: str) -> str | None:
    """Returns the first original line that's gone or out of order. Added code and formatting make no difference."""
    remaining = "".join(code_lines(edited))
    for line, code in zip(original.split("\n"), code_lines(original)):
        position = remaining.find(code)
        if position < 0:
            return line.strip()
        remaining = remaining[position + len(code) :]
    return None


def differs_outside(function: str | None, original: str, edited: str) -> bool:
    """Whether the code before or after the function differs. Without a function, it compares the whole file.

    A new declaration directly next to the function counts as part of it.
    """
    ours = code_lines(original)
    theirs = "".join(code_lines(edited))
    if not function:
        return theirs != "".join(ours)
    first, last = excerpts.extent(original.split("\n"), function)
    return not (theirs.startswith("".join(ours[:first])) and theirs.endswith("".join(ours[last + 1 :])))


class Exercise(Definition):
    """A source lab. It has either functions to write or a bug to find."""

    checks_servers = False

    def __init__(self, name: str) -> None:
        self.definition = engine.load(f"source/exercises/{name}.py")
        self.hints = self.definition.HINTS
        self.functions: dict[str, Stub] = getattr(self.definition, "FUNCTIONS", {})
        self.bug: Bug | None = getattr(self.definition, "BUG", None)
        self.mistakes: dict[str, Edit] = getattr(self.definition, "MISTAKES", {})
        if self.bug:
            self.hints = [*self.hints, self.bug.where_to_edit]

        player: str = self.definition.PLAYER
        files = [CHECKS / file for file in ("Checks.swift", player, *PLAYER_DEPENDENCIES.get(player, []))]
        self.checks = {f"Checks/{file.name}": file.read_bytes() for file in files}

    # ---- Versions of the source

    def without_spoilers(self) -> package.Files:
        files = package.cut(self.checks)
        for path, spoilers in getattr(self.definition, "SPOILERS", {}).items():
            if path not in files:
                raise package.SourceMismatch(f"SPOILERS names {path}, which isn't in the student's copy")
            for words in spoilers:
                files[path] = package.without_spoiler(path, files[path].decode(), words).encode()
        return files

    def with_bodies(self, bodies: dict[str, str]) -> package.Files:
        files = self.without_spoilers()
        for name, body in bodies.items():
            path = self.functions[name].path
            files[path] = with_body(files[path].decode(), name, body).encode()
        return files

    def with_bug(self, path: str, correct: str, wrong: str) -> package.Files:
        files = self.without_spoilers()
        files[path] = package.replace(files[path].decode(), correct, wrong).encode()
        return files

    def untouched(self) -> package.Files:
        """Returns the source that a student starts from, with either stubbed functions or the planted bug."""
        if self.bug:
            return self.with_bug(self.bug.path, self.bug.correct, self.bug.wrong)
        bodies = {name: f"// Write this function.\n{stub.body}" for name, stub in self.functions.items()}
        return self.with_bodies(bodies)

    def with_mistake(self, edit: Edit) -> package.Files:
        if self.bug:
            return self.with_bug(self.bug.path, edit.correct, edit.wrong)
        bodies = self.definition.OTHER_STYLE
        package.require_once("".join(bodies.values()), edit.correct)
        return self.with_bodies({name: body.replace(edit.correct, edit.wrong) for name, body in bodies.items()})

    def cases(self) -> Iterator[Case]:
        yield Case("untouched", self.untouched(), "broken promise")
        for words, edit in self.mistakes.items():
            yield Case(f"mistake `{words}`", self.with_mistake(edit), words)
        if self.functions:
            yield Case("another style", self.with_bodies(self.definition.OTHER_STYLE), SOLVED)
        yield Case("the project's code", self.without_spoilers(), SOLVED)

    # ---- The student's source

    def built(self, lab: engine.Lab, product: str) -> AbstractContextManager[pathlib.Path]:
        """Builds a product from the student's source. The context manager yields the binary's path."""
        files = package.cut(self.checks, with_server=product == "etcd")
        for path, content in package.read(lab.directory, "Sources").items():
            # The simulator does the checking, so we always use our own copy of it.
            if not path.startswith("Sources/Simulation/"):
                files[path] = content
        if sys.stderr.isatty():
            print("Building. The first build takes a few minutes.", file=sys.stderr)
        return package.built(files, product, lab.path("../.labs-build"))

    def stray_edit(self, files: package.Files) -> str | None:
        """Says where the student has changed or deleted code outside the task, or in a bug lab, added any.

        The scripts only test the task's functions thoroughly, so they can't vouch for such a change."""
        for path, original in sorted(self.without_spoilers().items()):
            edited = files.get(path, original)
            if edited == original:
                continue
            outside_task = without_functions(original.decode(), self.editable_functions(path))
            if line := first_missing_line(outside_task, edited.decode(errors="replace")):
                return f"at or just before `{line}` in {path}"

            # The scripts don't reach the bug through every caller, so a guard added to just one could pass them.
            if self.bug:
                function = self.bug.function if path == self.bug.path else None
                if differs_outside(function, original.decode(), edited.decode(errors="replace")):
                    return f"in {path}"
        return None

    def editable_functions(self, path: str) -> list[str]:
        """Returns the functions in this file that the student may rewrite."""
        if not self.bug:
            return [name for name, stub in self.functions.items() if stub.path == path]

        # If the bug only adds lines, all of ours must stay.
        only_adds_lines = self.bug.correct in self.bug.wrong
        if path != self.bug.path or only_adds_lines:
            return []
        return [self.bug.function]

    # ---- Commands

    def check_requirements(self) -> None:
        if not (shutil.which("swift") and (package.CHECKOUT / "Package.swift").exists()):
            sys.exit(
                "labs: a source lab needs `swift` on PATH and a checkout of the repository. "
                "See Tutorials/tutorials/01-install.md."
            )

    def start(self, lab: engine.Lab, rng: Random) -> None:
        package.write(package.without_checks(self.untouched()), lab.directory)
        lab.write("promises.txt", self.definition.PROMISES.lstrip())
        lab.write("commands.txt", self.command_reference())

    def command_reference(self) -> str:
        """Returns the header comments of the checks, which document the script commands."""
        headers = []
        for path, content in self.checks.items():
            if path != "Checks/Model.swift":  # It comes from the MVCC tests, and has no commands.
                header, _, _ = content.decode().partition("\n\n")
                headers.append(re.sub(r"(?m)^// ?", "", header))
        return "\n\n\n".join(headers) + "\n"

    def task(self, lab: engine.Lab) -> str:
        functions = "".join(f"- `{name}` in {stub.path}\n" for name, stub in self.functions.items())
        where = f"\nReplace what follows `// Write this function.` in:\n\n{functions}" if functions else WHERE_TO_FIX
        return f"{self.definition.__doc__}{where}{COMMANDS.format(chapter=self.definition.CHAPTER)}"

    def check(self, lab: engine.Lab) -> str:
        with self.built(lab, "checks") as binary:
            if failure := scripts.first_failure(binary, self.definition.PROMISES, self.definition.RANDOM):
                shortest_run = scripts.shrink(binary, failure.run)
                raise engine.Mistake(failure.title, failure.promise, report.report_failure(lab, binary, shortest_run))
        if edit := self.stray_edit(package.read(lab.directory, "Sources")):
            advice = self.bug.where_to_edit if self.bug else "The lab can be solved without it."
            raise engine.Mistake(
                "a change outside the task",
                f"The scripts pass, but they don't cover your change {edit}, so please undo it. {advice}",
                "",
            )
        ending = (
            "`labs cluster` starts real servers with your code."
            if self.functions
            else "Tutorials/teaching/labs.md has the real story."
        )
        return f"Your code keeps every promise, in the fixed scripts and in the random ones. {ending}"

    def run(self, lab: engine.Lab, file: str) -> int:
        lines = [line.strip() for line in pathlib.Path(file).read_text(errors="replace").split("\n")]
        commands = [line for line in lines if line and not line.startswith("#")]
        with self.built(lab, "checks") as binary:
            run = scripts.play(binary, commands, with_trace=True)
        print(run.transcript + (f"    ^ {run.problem}\n" if run.problem else ""))
        if run.trace.strip():
            print(report.draw_whole_run(lab, run.trace, self.definition.DIAGRAM))
        return 1 if run.problem else 0

    def solve(self, lab: engine.Lab) -> int:
        for path, ours in sorted(package.cut(self.checks).items()):
            if path.startswith("Sources/") and path.endswith(".swift"):
                theirs = lab.read(path).splitlines(keepends=True)
                diff = difflib.unified_diff(theirs, ours.decode().splitlines(keepends=True), path, "the project")
                sys.stdout.writelines(diff)
        return 0

    def deleted_by_cluster(self, lab: engine.Lab) -> list[str]:
        names = [f"{member}.{suffix}" for member in MEMBERS for suffix in ("etcd", "flags")]
        return [name for name in names if pathlib.Path(lab.path(name)).exists()]

    def cluster(self, lab: engine.Lab) -> int:
        """Each call begins with empty data directories, because an earlier version of the student's code may have
        corrupted them."""
        if sys.platform != "linux":
            sys.exit("labs: the server needs Linux.")
        engine.program("etcdctl")
        lab.stop()
        with self.built(lab, "etcd") as program:
            shutil.copy(program, lab.path("bin/etcd"))
        for name in MEMBERS:
            shutil.rmtree(lab.path(f"{name}.etcd"), ignore_errors=True)
        lab.create_members(MEMBERS)
        lab.save()
        lab.write_env()
        print(
            "Three new servers are running your code, and `labs stop` shuts them down. Try:\n\n"
            "    source ./env; etcdctl put color blue; member kill n1; etcdctl get color"
        )
        return 0

    def try_cases(self, name: str, directory: str, only_solution: bool) -> CaseResults:
        lab = self.create(name, "student", directory)
        for case in self.cases():
            if case.expected == SOLVED or not only_solution:
                yield case.name, self.try_case(lab, case)

    def try_case(self, lab: engine.Lab, case: Case) -> str | None:
        """Checks one version of the source. Returns what's wrong with the verdict, or None."""
        package.write(case.files, lab.directory)
        verdict = self.evaluate(lab)
        should_pass = case.expected == SOLVED
        if verdict.solved == should_pass and case.expected in f"{verdict.result} {verdict.explanation}":
            return None
        mismatch = f"expected `{case.expected}`, but the check says `{verdict.result}`"
        return f"{mismatch}: {verdict.explanation}\n{verdict.diagram}"
