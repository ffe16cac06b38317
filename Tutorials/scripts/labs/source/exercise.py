"""exercise.py: the labs in which a student changes a copy of the source.

Each file in Tutorials/labs/source/exercises is one lab. Its docstring is the task, and it defines:

    CHAPTER          its page in Tutorials/internals
    PLAYER           the file in Checks that executes its scripts
    DIAGRAM          what `labs run` asks the visualizer for, if the player records a trace
    PROMISES         the fixed scripts, each under a comment that says what it tests
    RANDOM           how many random scripts to play from each workload (workloads.py)
    HINTS
    FUNCTIONS        to write it yourself: each function's name, with its file and the body the student starts from
    BUG              to find a bug: a file, some text in it, and what replaces that text
    BUGGY_FUNCTION   the function around that text
    SPOILERS         optional: for each file, a few words from each comment paragraph that gives the answer away
    OTHER_STYLE      for `labs test`: correct bodies that differ from ours
    MISTAKES         for `labs test`: words from the promise that must fail, and a replacement in OTHER_STYLE or BUG's
                     file that breaks it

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
from random import Random

from book import excerpts

import labs
from labs.definition import CaseResults, Definition
from labs.source import package, report, scripts

CHECKS = pathlib.Path(labs.CONTENT, "source/Checks")

#: The files that each player needs besides Checks.swift.
HELPERS: dict[str, list[str | pathlib.Path]] = {
    "ServerPlayer.swift": [
        "ClusterPlayer.swift",
        "RaftProbe.swift",
        "MemberPlayer.swift",
        "MemberModel.swift",
        "MemberProbes.swift",
        package.CHECKOUT / "Tests/Modules/StateMachine/MVCCTests/Model.swift",
    ]
}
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
    text = re.sub(r"//.*|/\*[\s\S]*?\*/", lambda comment: "\n" * comment[0].count("\n"), text)
    return [re.sub(r'\bprint\((?:"[^"]*"|\([^()]*\)|[^()"])*\)|[\s;]', "", line) for line in text.split("\n")]


class Exercise(Definition):
    checks_servers = False

    def __init__(self, name: str) -> None:
        self.definition = labs.load(f"source/exercises/{name}.py")
        self.hints = self.definition.HINTS
        self.functions: dict[str, tuple[str, str]] = getattr(self.definition, "FUNCTIONS", {})
        player: str = self.definition.PLAYER
        files = [CHECKS / file for file in ("Checks.swift", player, *HELPERS.get(player, []))]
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
            path = self.functions[name][0]
            files[path] = with_body(files[path].decode(), name, body).encode()
        return files

    def with_bug(self, path: str, correct: str, wrong: str) -> package.Files:
        files = self.without_spoilers()
        files[path] = package.replace(files[path].decode(), correct, wrong).encode()
        return files

    def untouched(self) -> package.Files:
        """Returns the source that a student starts from, with either stubbed functions or the planted bug."""
        if not self.functions:
            return self.with_bug(*self.definition.BUG)
        return self.with_bodies(
            {name: f"// Write this function.\n{body}" for name, (_, body) in self.functions.items()}
        )

    def cases(self) -> Iterator[tuple[str, package.Files, str]]:
        """Yields each case for `labs test`: its name, the files, and words that the result must contain."""
        yield "untouched", self.untouched(), "broken promise"
        if self.functions:
            bodies = self.definition.OTHER_STYLE
            for words, (correct, wrong) in self.definition.MISTAKES.items():
                # Called only to check that the text to replace occurs exactly once.
                package.replace("".join(bodies.values()), correct, wrong)
                broken = {name: body.replace(correct, wrong) for name, body in bodies.items()}
                yield f"mistake `{words}`", self.with_bodies(broken), words
            yield "another style", self.with_bodies(bodies), "solved"
        else:
            for words, (correct, wrong) in getattr(self.definition, "MISTAKES", {}).items():
                yield f"mistake `{words}`", self.with_bug(self.definition.BUG[0], correct, wrong), words
        yield "the project's code", self.without_spoilers(), "solved"

    def built(self, lab: labs.Lab, product: str) -> AbstractContextManager[pathlib.Path]:
        """Builds a product from the student's source. The context manager yields the binary's path."""
        # The simulator does the checking, so we always use our own copy of it.
        theirs = {
            path: content
            for path, content in package.read(lab.directory, "Sources").items()
            if not path.startswith("Sources/Simulation/")
        }
        files = {**package.cut(self.checks, with_server=product == "etcd"), **theirs}
        if sys.stderr.isatty():
            print("Building. The first build takes a few minutes.", file=sys.stderr)
        return package.built(files, product, lab.path("../.labs-build"))

    def stray_edit(self, files: package.Files) -> str | None:
        """Describes the first line outside the task that the student has changed or deleted.

        The scripts only test the task's functions thoroughly, so they can't vouch for such a change."""
        editable = [(path, name) for name, (path, _) in self.functions.items()]
        if not editable:
            path, correct, wrong = self.definition.BUG
            if correct not in wrong:  # If the bug only adds lines, all of ours must stay.
                editable = [(path, self.definition.BUGGY_FUNCTION)]
        for path, content in sorted(self.without_spoilers().items()):
            if files.get(path, content) == content:
                continue
            lines = content.decode().split("\n")
            for name in (name for file, name in editable if file == path):
                first, last = excerpts.extent(lines, name)
                del lines[first : last + 1]

            # Our remaining lines must all still be there, in order, with anything in between.
            theirs = "".join(code_lines(files[path].decode(errors="replace")))
            for line, code in zip(lines, code_lines("\n".join(lines))):
                if code not in theirs:
                    return f"`{line.strip()}` in {path}"
                theirs = theirs[theirs.index(code) + len(code) :]
        return None

    # ---- Commands

    def check_requirements(self) -> None:
        if not (shutil.which("swift") and (package.CHECKOUT / "Package.swift").exists()):
            sys.exit(
                "labs: a source lab needs `swift` on PATH and a checkout of the repository. "
                "See Tutorials/tutorials/01-install.md."
            )

    def start(self, lab: labs.Lab, choose: Random) -> None:
        package.write(package.without_checks(self.untouched()), lab.directory)
        lab.write("promises.txt", self.definition.PROMISES.lstrip())
        headers = [
            content.decode().split("\n\n")[0] for path, content in self.checks.items() if path != "Checks/Model.swift"
        ]
        lab.write("commands.txt", re.sub(r"(?m)^// ?", "", "\n\n\n".join(headers)) + "\n")

    def task(self, lab: labs.Lab) -> str:
        functions = "".join(f"- `{name}` in {path}\n" for name, (path, _) in self.functions.items())
        where = f"\nReplace what follows `// Write this function.` in:\n\n{functions}" if functions else ""
        return f"{self.definition.__doc__}{where}{COMMANDS.format(chapter=self.definition.CHAPTER)}"

    def check(self, lab: labs.Lab) -> str:
        with self.built(lab, "checks") as binary:
            if failure := scripts.first_failure(binary, self.definition.PROMISES, self.definition.RANDOM):
                raise labs.Mistake(
                    failure.title, failure.promise, report.failure(lab, binary, scripts.shrink(binary, failure.run))
                )
        if edit := self.stray_edit(package.read(lab.directory, "Sources")):
            raise labs.Mistake(
                "a change outside the task",
                f"""The scripts pass, but they don't cover your change at or just before {edit}.
                The lab can be solved without it, so please undo it.""",
                "",
            )
        ending = (
            "`labs cluster` starts real servers with your code."
            if self.functions
            else "Tutorials/teaching/labs.md has the real story."
        )
        return f"Your code keeps every promise, in the fixed scripts and in the random ones. {ending}"

    def run(self, lab: labs.Lab, file: str) -> int:
        lines = [line.strip() for line in pathlib.Path(file).read_text(errors="replace").split("\n")]
        with self.built(lab, "checks") as binary:
            run = scripts.play(binary, [line for line in lines if line and not line.startswith("#")], with_trace=True)
        print(run.transcript + (f"    ^ {run.problem}\n" if run.problem else ""))
        if run.trace.strip():
            print(report.whole_run(lab, run.trace, self.definition.DIAGRAM))
        return 1 if run.problem else 0

    def solve(self, lab: labs.Lab) -> int:
        for path, ours in sorted(package.cut(self.checks).items()):
            if path.startswith("Sources/") and path.endswith(".swift"):
                theirs = lab.read(path).splitlines(True)
                diff = difflib.unified_diff(theirs, ours.decode().splitlines(True), path, "the project")
                sys.stdout.writelines(diff)
        return 0

    def cluster(self, lab: labs.Lab) -> int:
        """Each call begins with empty data directories, because an earlier version of the student's code may have
        corrupted them."""
        if sys.platform != "linux":
            sys.exit("labs: the server needs Linux.")
        labs.program("etcdctl")
        lab.stop()
        with self.built(lab, "etcd") as program:
            shutil.copy(program, lab.path("bin/etcd"))
        names = ["n1", "n2", "n3"]
        for name in names:
            shutil.rmtree(lab.path(f"{name}.etcd"), ignore_errors=True)
        lab.create_members(names)
        lab.save()
        lab.write_env()
        print(
            "Three new servers are running your code, and `labs stop` shuts them down. Try:\n\n"
            "    source ./env; etcdctl put color blue; member kill n1; etcdctl get color"
        )
        return 0

    def try_cases(self, name: str, directory: str, only_solution: bool) -> CaseResults:
        lab = self.create(name, "student", directory)
        for case, files, words in self.cases():
            if only_solution and words != "solved":
                continue
            package.write(files, directory)
            solved, result, explanation, details = self.evaluate(lab)
            is_expected = solved == (words == "solved") and words in f"{result} {explanation}"
            problem = f"expected `{words}`, but the check says `{result}`: {explanation}\n{details}"
            yield case, None if is_expected else problem
