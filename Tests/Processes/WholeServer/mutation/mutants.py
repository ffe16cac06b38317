"""mutants.py: finds the mutants of a Swift file, and rewrites the file so that each one has a switch.

A mutant is the code with one deliberate mistake. Compiling each one separately would take days, so we wrap every candidate in a call to a
probe (scratch.py), and an environment variable picks the active mutant when the tests start:

    drop      guard isLeader, term == sent else {     guard mutantDrop(7, true, isLeader), mutantDrop(8, true, term == sent) else {
    negate    if isLeader {                           if mutantNegate(7, isLeader) {
    delete    waiting.take(id)                        if mutantKeep(7) { waiting.take(id) }

Dropping a clause makes it true, like deleting it from the list. If it's the only clause of an `if`, it becomes false, like deleting the branch.
Clauses that bind a variable can't be dropped, since the code that follows needs the variable.

This isn't a Swift parser. It relies on the layout that `swift format` enforces.
"""
import re
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[4]
CORE_LAYERS = ["Consensus", "Storage", "StateMachine", "Member"]
KINDS = ["drop", "negate", "delete"]

#: Invariants and assertions are tests themselves, flaws are deliberate bugs, and tracing only observes.
IGNORED_FILES = re.compile(r"Invariants|Trac|Flaws|Generated")
IGNORED_CODE = re.compile(r"\btrace\.|[Ff]law|\bhas\(\[?\.|Poison|precondition|fatalError")

COMMENT_OR_STRING = re.compile(r'//.*|"""[\s\S]*?"""|"(?:\\\((?:[^()\n]|\([^()\n]*\))*\)|\\.|[^"\\\n])*"')
DECLARATION = re.compile(r"^( *)(?:[\w@()]+ )*?(?:func ([^\s(<]+)|(init|subscript|deinit)\b|var (\w+): [^=]*\{)")
STATEMENT = re.compile(r"(?m)^ {8,}((?:try )?[a-z][\w.?\[\]]*(?:\(.*\)| [-+]?= .*[\w)\]]))$")


@dataclass(frozen=True)
class Mutant:
    path: str
    line: int
    #: Identifies the mutant within its file, even if lines move: `function: code`, followed by ` #2` if that occurs again.
    name: str
    #: What the probe calls it. Each module counts from 0.
    number: int
    #: The offsets of the original code in the file.
    span: tuple[int, int]
    replacement: str

    @property
    def module(self):
        return Path(self.path).parts[2]

    @property
    def switch(self):
        return f"{self.module}:{self.number}"

    def __str__(self):
        return f"{self.path}:{self.line}: {self.name}"


def core_mutants(kind):
    mutants = []
    for layer in CORE_LAYERS:
        for module in sorted((CHECKOUT / "Sources" / layer).glob("*/")):
            found = []
            for file in sorted(module.rglob("*.swift")):
                path = str(file.relative_to(CHECKOUT))
                if not IGNORED_FILES.search(path):
                    found += mutants_in(path, file.read_text(encoding="utf-8"), kind, first_number=len(found))
            mutants += found
    return mutants


def mutants_in(path, source, kind, first_number=0):
    code = COMMENT_OR_STRING.sub(blank, source)
    candidates = statements(code) if kind == "delete" else clauses(code)
    occurrences = Counter()
    mutants = []
    for number, (start, end, dropped_value) in enumerate(candidates, first_number):
        original = source[start:end]
        name = f"{enclosing_function(code, start)}: {' '.join(original.split())}"
        occurrences[name] += 1
        if occurrences[name] > 1:
            name += f" #{occurrences[name]}"
        replacements = {
            "drop": f"mutantDrop({number}, {dropped_value}, {original})",
            "negate": f"mutantNegate({number}, {original})",
            "delete": f"if mutantKeep({number}) {{ {original} }}",
        }
        mutants.append(Mutant(path, source.count("\n", 0, start) + 1, name, number, (start, end), replacements[kind]))
    return mutants


def with_switches(source, mutants):
    # Going backward keeps the offsets of the remaining mutants valid.
    for mutant in sorted(mutants, key=lambda mutant: mutant.span, reverse=True):
        start, end = mutant.span
        source = source[:start] + mutant.replacement + source[end:]
    return source


def blank(match):
    """Hides a comment or a string from the searches below, without moving anything else."""
    return re.sub(".", " " if match[0].startswith("//") else "_", match[0])


def clauses(code):
    """Yields the start and end of each Boolean clause of an `if` or `guard`, and the value that it has when it's dropped."""
    end_of_previous = 0
    for keyword in re.finditer(r"(?<![#.\w])(if|guard)\s(?!\w+:)", code):
        # Skip an `if` in a closure inside another condition, because replacements can't overlap.
        if keyword.start() < end_of_previous:
            continue
        spans = list(split_condition(code, keyword.end()))
        end_of_previous = spans[-1][1]
        if IGNORED_CODE.search(code[keyword.end():code.index("\n", end_of_previous)]):
            continue

        dropped_value = "false" if keyword[1] == "if" and len(spans) == 1 else "true"
        for start, end in spans:
            if not re.match(r"(let|var|case)\b|#", code[start:end]):
                yield start, end, dropped_value


def split_condition(code, start):
    """Yields the spans of the comma-separated clauses that begin at `start`, without the whitespace around them."""
    depth = 0
    for token in re.compile(r"[][(){},]|\belse\b").finditer(code, start):
        if depth == 0 and token[0] in (",", "{", "else"):
            text = code[start:token.start()]
            yield token.start() - len(text.lstrip()), start + len(text.rstrip())
            if token[0] != ",":
                return
            start = token.end()
        elif token[0] in "([{":
            depth += 1
        elif token[0] in ")]}":
            depth -= 1


def statements(code):
    """Yields the start and end of each one-line call or assignment. The compiler will reject a few of these mutants."""
    for match in STATEMENT.finditer(code):
        before = code[:match.start()].rstrip()
        after = code[match.end():].lstrip()
        may_be_result = before.endswith("{") and after.startswith("}")
        is_fragment = before.endswith(("(", ",", "=")) or match[1].count("(") != match[1].count(")")
        if not (may_be_result or is_fragment or IGNORED_CODE.search(match[1]) or enclosing_function(code, match.start(1)) == "init"):
            yield *match.span(1), None


def enclosing_function(code, offset):
    """The name of the nearest function or computed property that begins above `offset` with less indentation."""
    lines = code[:offset].split("\n")
    indentation = len(lines[-1]) - len(lines[-1].lstrip())
    for line in reversed(lines):
        match = DECLARATION.match(line)
        if match and (len(match[1]) < indentation or line is lines[-1]):
            return match[2] or match[3] or match[4]
    return "top level"
