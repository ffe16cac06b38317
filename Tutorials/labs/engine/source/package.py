"""package.py: extracts a small Swift package from the checkout and builds it.

A package is a dictionary from paths to contents. It has the `checks` executable, the modules it imports, and the
project's own manifest minus the other targets. We remove the flaws (the bugs that tests can switch on), because they'd
give the answers away.

Labs in the same directory share one build in .labs-build, and we only rewrite the files that differ, so the second lab
compiles quickly. Set LABS_BUILD to put that build somewhere else.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import pathlib
import re
import subprocess
from collections.abc import Iterable, Iterator

import engine

Files = dict[str, bytes]

CHECKOUT = pathlib.Path(__file__).resolve().parents[4]
DIRECTORIES_WITH_FLAWS = ("Sources/Consensus/Raft", "Sources/Member", "Sources/Simulation/Simulator")

#: Replaces each file that defines flaws. The type has to stay, because the options and the simulator refer to it.
NO_FLAWS = """// This copy has none of the mistakes that the project's tests can switch on.

extension %s {
    package struct Flaws: OptionSet, Hashable, Sendable {
        package var rawValue: UInt16
        package init(rawValue: UInt16) { self.rawValue = rawValue }
    }
}
"""
#: Patterns for the code and comments that refer to a flaw.
USES_OF_FLAWS = [
    # A one-line `if` at the top of a body, with the blank line after it.
    r"(?<=\{\n) *if (has\(|[\w.]*flaws\.contains\().*\}(  //.*)?\n\n",
    # Any other one-line `if`.
    r"(?m)^ *if (has\(|[\w.]*flaws\.contains\().*\}(  //.*)?\n",
    # A longer `if`, up to the closing brace with the same indentation.
    r"(?ms)^( *)if [\w.]*flaws\.contains\([^\n]*\{\n.*?^\1\}\n",
    # A fallback value: `?? (flaws.contains(.flaw) ? wrong : nil)`.
    r" \?\? \([\w.]*flaws\.contains\(\.\w+\) \? [\w.]+ : nil\)",
    # The first half of `flaws.contains(.flaw) ? wrong : right`.
    r" [\w.]*flaws\.contains\(\.\w+\) \? [\w.]+ :",
    # The comment that tells readers to skip the flaws.
    r"// Skip the lines that begin with `if has`.*\n.*\n//\n",
    # The simulator's own list of flaws in SimulatedMember.swift, and the comments on their uses.
    r"(?ms)^(?: +///[^\n]*\n)+ +package static let \w+ = Flaws\(.*?(?=^    \}\n)",
    r"(?m)^ *// (A|The) deliberate bug.*\n",
    # The simulator's flaws that skip an fsync.
    r"(?m)^ *let (skipsSync|unsynced) =(\s.*flaws\.contains.*)+\n",
    r"\(ignoringSyncsOf: (skipsSync|unsynced)[^)]*\)",
    # The simulator's flaw that revokes leases after a pause.
    r"(?m)^ *let expired = .*\n *let isFlawed = .*\n\n",
    r"(?m)^\n *if isFlawed \{\n.*\n *\}\n",
]

COMMENT_PARAGRAPH = re.compile(r"(?m)(^ *///? .+\n)+")
IMPORT = re.compile(r"(?m)^(?:@testable )?import (\w+)")
#: Captures the directory, name and dependencies of a target in Package.swift.
TARGET = re.compile(r'\(\s*"((?:\w+/)+([\w-]+))"(?:,\s*dependencies: \[([^]]*)\])?')
COMPILER_ERROR = re.compile(r"(?m)^\S+: error: .*")
TERMINAL_COLOR = re.compile(r"\x1b\[[\d;]*m")
MAX_ERRORS_SHOWN = 10
MAX_OUTPUT_CHARACTERS = 2000


class SourceMismatch(Exception):
    """The source no longer matches what an exercise expects, so the exercise needs updating."""


class BuildError(engine.Mistake):
    """Shows the student the compiler's first few errors, or the end of its output if we find none."""

    def __init__(self, output: str) -> None:
        distinct_errors = list(dict.fromkeys(COMPILER_ERROR.findall(output)))
        summary = "\n".join(distinct_errors[:MAX_ERRORS_SHOWN]) or output[-MAX_OUTPUT_CHARACTERS:]
        super().__init__("it does not compile", "The compiler says:", summary)
        self.output = output


# ---- Editing Swift source


def require_once(text: str, snippet: str) -> None:
    if text.count(snippet) != 1:
        raise SourceMismatch(f"the source has `{snippet}` {text.count(snippet)} times, and not once")


def replace(text: str, old: str, new: str) -> str:
    require_once(text, old)
    return text.replace(old, new)


def unwrap_comment(comment: str) -> str:
    """Returns a comment's words on one line, without the slashes."""
    words = re.sub(r"(?m)^ *///?", "", comment).split()
    return " ".join(words)


def without_spoiler(path: str, text: str, words: str) -> str:
    """Drops the comment paragraph that contains these words, however its lines are wrapped."""
    found = [paragraph for paragraph in COMMENT_PARAGRAPH.finditer(text) if words in unwrap_comment(paragraph[0])]
    if len(found) != 1:
        raise SourceMismatch(
            f"{path} has {len(found)} comment paragraphs with `{words}`, but SPOILERS needs exactly one"
        )
    before = text[: found[0].start()]
    after = text[found[0].end() :]

    # In a longer comment, also drop the empty line that separated the paragraph from its neighbor.
    if separator := re.match(r" *///?\n", after):
        return before + after[separator.end() :]
    return re.sub(r"(?m)^ *///?\n\Z", "", before) + after


def without_flaws(path: str, text: str) -> str:
    """Strips the deliberate bugs from a Swift file. Raises SourceMismatch if a use of one remains."""
    if path.endswith("Flaws.swift"):
        module = path.split("/")[-2]
        return NO_FLAWS % module
    if "flaw" not in text and " has(" not in text:
        return text
    for pattern in USES_OF_FLAWS:
        text = re.sub(pattern, "", text)
    text = re.sub(r"(?<=: )[\w.]*flaws\.contains\(\.\w+\)", "false", text)  # As an argument.

    # A lab's traces always say that its code is modified, or `--code` would show our solution instead of the student's.
    text = re.sub(r"modified: !options\.flaws[^)]*", "modified: true", text)
    if use := re.search(r"([Ff]lawed|flaws\.contains|(?<!\.)\bhas\().*", text):
        raise SourceMismatch(f"{path} uses a flaw in a new form: {use[0].strip()}")
    return text


# ---- Assembling a package


def directories_of(modules: Iterable[str]) -> dict[str, str]:
    """Returns the directories of these modules and their transitive dependencies."""
    targets = TARGET.findall((CHECKOUT / "Package.swift").read_text())
    needed = set(modules)
    directories = {}

    # A single backward pass relies on the manifest listing each target after its dependencies.
    for directory, name, dependencies in reversed(targets):
        if name in needed:
            needed.update(re.findall(r"\w+", dependencies))
            directories[name] = directory
    return directories


def manifest(modules: Iterable[str], checked_modules: Iterable[str]) -> str:
    """Returns Package.swift restricted to `modules`, plus a `checks` target that depends on `checked_modules`."""

    def strings(names: Iterable[str]) -> str:
        return ", ".join(f'"{name}"' for name in sorted(names))

    checks = (
        f'name: "checks", dependencies: [{strings(checked_modules)}], path: "Checks", swiftSettings: commonSettings'
    )
    return f"""{(CHECKOUT / "Package.swift").read_text()}
// MARK: Only what this exercise needs

let modulesOfExercise: Set<String> = [{strings(modules)}]
package.products = []
package.targets.removeAll {{ !modulesOfExercise.contains($0.name) }}
package.targets.append(.executableTarget({checks}))
"""


def read(root: str | pathlib.Path, directory: str) -> Files:
    """Reads a directory recursively, skipping hidden files such as an editor's swap files."""
    return {
        file.relative_to(root).as_posix(): file.read_bytes()
        for file in pathlib.Path(root, directory).rglob("[!.]*")
        if file.is_file()
    }


def cut(checks: Files, with_server: bool = False) -> Files:
    """Returns a package that builds the `checks` executable from the given files."""
    imports = set(IMPORT.findall(b"\n".join(checks.values()).decode()))
    top_modules = imports | {"etcd"} if with_server else imports
    directories = directories_of(top_modules)

    files = dict(checks)
    for directory in directories.values():
        files.update(read(CHECKOUT, directory))
    for path in files:
        if path.startswith(DIRECTORIES_WITH_FLAWS) and path.endswith(".swift"):
            files[path] = without_flaws(path, files[path].decode()).encode()

    # Like every other target, the checks must list their transitive dependencies too.
    files["Package.swift"] = manifest(directories, directories_of(imports)).encode()
    return files


def without_checks(files: Files) -> Files:
    """The student's copy. The checks stay behind, since their models contain answers."""
    kept = {path: content for path, content in files.items() if path.startswith("Sources/")}
    return {**kept, "Package.swift": re.sub(rb'.*name: "checks".*\n', b"", files["Package.swift"])}


# ---- Building


def write(files: Files, root: str | pathlib.Path) -> None:
    """Writes only the files that changed, to avoid recompiling the rest.

    Deletes any other Swift files in the same directories.
    """
    contents = {pathlib.Path(root, path): content for path, content in files.items()}
    for file, content in contents.items():
        if not file.exists() or file.read_bytes() != content:
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)
    for directory in {file.parent for file in contents}:
        for other in set(directory.glob("*.swift")) - set(contents):
            other.unlink()


@contextlib.contextmanager
def built(files: Files, product: str, directory: str | pathlib.Path) -> Iterator[pathlib.Path]:
    """Builds the executable and yields its path, holding a lock so that no other lab can replace it."""
    directory = pathlib.Path(os.environ.get("LABS_BUILD", directory)).resolve()
    directory.mkdir(parents=True, exist_ok=True)
    with open(directory / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        write(files, directory)
        swift_build(product, directory)
        yield directory / ".build/debug" / product


def swift_build(product: str, directory: pathlib.Path) -> None:
    """Raises a BuildError, with paths relative to the package, if the product doesn't compile."""
    # Leave out the variables that would change how Package.swift configures the build.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ETCD") and name != "CI"}
    result = subprocess.run(
        ["bash", CHECKOUT / "Tutorials/scripts/build.sh", "--disable-index-store", "--product", product],
        cwd=directory,
        env=environment,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        check=False,
    )
    if result.returncode != 0:
        output = TERMINAL_COLOR.sub("", result.stdout)
        raise BuildError(output.replace(f"{directory}/", ""))
