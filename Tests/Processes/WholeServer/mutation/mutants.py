"""mutants.py: finds the mutants of a Swift file, and rewrites the file so that each one has a switch.

A mutant is the code with one deliberate mistake. Compiling each one separately would take days, so we wrap every
candidate in a call to a probe (scratch.py), and an environment variable picks the active mutant when the tests start:

    drop      guard isLeader, term == sent else {     guard mutantProbe(7, true, isLeader),
                                                          mutantProbe(8, true, term == sent) else {
    drop      if termMatches {                        if mutantProbe(7, false, termMatches) {
    force     if termMatches {                        if mutantProbe(8, true, termMatches) {
    delete    waiting.take(id)                        if mutantProbe(7, false, true) { waiting.take(id) }

Dropping a clause makes it true, like deleting it from the list. There are two ways to get rid of an `if` with only one
clause, so it has two mutants: `drop` removes the whole branch, and `force` keeps the body and always runs it. Clauses
that bind a variable can't be dropped, since the code that follows needs the variable.

This isn't a Swift parser. It relies on the layout that `swift format` enforces.
"""

import re
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[4]
CORE_LAYERS = ["Consensus", "Storage", "StateMachine", "Member"]

#: Invariants and assertions are tests themselves, flaws are deliberate bugs, and tracing only observes.
IGNORED_FILES = re.compile(r"Invariants|Trace|Tracing|Flaws|Generated")
IGNORED_CODE = re.compile(r"\btrace\.|[Ff]law|\bhas\(\[?\.|Poison|precondition|fatalError")

#: A line comment, a multiline string, or a one-line string whose interpolations may contain quotes and parentheses.
COMMENT_OR_STRING = re.compile(r'//.*|"""[\s\S]*?"""|"(?:\\\((?:[^()\n]|\([^()\n]*\))*\)|\\.|[^"\\\n])*"')
#: Captures the indentation, and then a function's name, a keyword such as `init`, or a computed property's name.
DECLARATION = re.compile(r"^( *)(?:[\w@()]+ )*?(?:func ([^\s(<]+)|(init|subscript|deinit)\b|var (\w+): [^=]*\{)")
#: Captures a call or an assignment that fills a line and is indented by at least two levels.
STATEMENT = re.compile(r"(?m)^ {8,}((?:try )?[a-z][\w.?\[\]]*(?:\(.*\)| [-+]?= .*[\w)\]]))$")


@dataclass(frozen=True)
class Mutant:
    #: "drop", "force" or "delete".
    kind: str
    path: str
    line: int
    #: Identifies the mutant within its file, even if lines move: `function: code`, followed by ` #2` if that occurs
    #: again. A forced branch is `function: always code`.
    name: str
    #: What the probe calls it. Each module counts from 0.
    number: int
    #: The offsets of the original code in the file.
    span: tuple[int, int]
    #: The code that replaces it, where CODE stands for the original.
    template: str

    @property
    def module(self):
        return module_directory(self.path).name

    @property
    def switch(self):
        """The value of the MUTANT environment variable that activates this mutant."""
        return f"{self.module}:{self.number}"

    def __str__(self):
        return f"{self.path}:{self.line}: {self.name}"


def module_directory(path):
    """A file's module is in Sources/LAYER/MODULE, unless the layer is a module itself, as Member is."""
    layer = Path(*Path(path).parts[:2])
    return layer if (CHECKOUT / layer / f"{layer.name}.swift").exists() else Path(*Path(path).parts[:3])


def core_mutants(find):
    """Lists the mutants of the whole core. `find` is `clauses` or `statements`."""
    mutants = []
    counts = Counter()
    for layer in CORE_LAYERS:
        for file in sorted((CHECKOUT / "Sources" / layer).rglob("*.swift")):
            path = str(file.relative_to(CHECKOUT))
            if not IGNORED_FILES.search(path):
                module = module_directory(path)
                in_file = mutants_in(path, file.read_text(encoding="utf-8"), find, first_number=counts[module])
                counts[module] += len(in_file)
                mutants += in_file
    return mutants


def mutants_in(path, source, find, first_number=0):
    """Lists the mutants that `find` yields for one file, and gives each a name and a number."""
    code = COMMENT_OR_STRING.sub(blank, source)
    occurrences = Counter()
    mutants = []
    for number, (kind, span, template) in enumerate(find(code), first_number):
        start, end = span
        original = " ".join(source[start:end].split())
        name = f"{enclosing_function(code, start)}: {'always ' if kind == 'force' else ''}{original}"
        occurrences[name] += 1
        if occurrences[name] > 1:
            name += f" #{occurrences[name]}"
        line = source.count("\n", 0, start) + 1
        mutants.append(Mutant(kind, path, line, name, number, span, template.replace("NUMBER", str(number))))
    return mutants


def with_switches(source, mutants):
    """Returns the source with each mutant's code wrapped in its probe."""
    # Going backward keeps the remaining offsets valid. If a clause has two mutants, one probe wraps the other.
    for start, end in sorted({mutant.span for mutant in mutants}, reverse=True):
        code = source[start:end]
        for mutant in mutants:
            if mutant.span == (start, end):
                code = mutant.template.replace("CODE", code)
        source = source[:start] + code + source[end:]
    return source


def blank(match):
    """Hides a comment or a string from the searches below, without moving anything else."""
    return re.sub(".", " " if match[0].startswith("//") else "_", match[0])


def clauses(code):
    """Yields the kind, span and template of the mutants for each Boolean clause of an `if` or `guard`."""
    end_of_previous = 0
    # The lookarounds exclude `#if`, member names and argument labels such as `end(if isLast: Bool)`.
    for keyword in re.finditer(r"(?<![#.\w])(if|guard)\s(?!\w+:)", code):
        # Skip an `if` in a closure inside another condition, because replacements can't overlap.
        if keyword.start() < end_of_previous:
            continue
        spans = list(split_condition(code, keyword.end()))
        end_of_previous = spans[-1][1]
        if IGNORED_CODE.search(code[keyword.end() : code.index("\n", end_of_previous)]):
            continue

        for start, end in spans:
            # Bindings, patterns and `#available` aren't Boolean expressions, so a probe can't wrap them.
            if re.match(r"(let|var|case)\b|#", code[start:end]):
                continue
            if keyword[1] == "if" and len(spans) == 1:
                yield "drop", (start, end), "mutantProbe(NUMBER, false, CODE)"
                yield "force", (start, end), "mutantProbe(NUMBER, true, CODE)"
            else:
                yield "drop", (start, end), "mutantProbe(NUMBER, true, CODE)"


def split_condition(code, start):
    """Yields the spans of the comma-separated clauses that begin at `start`, without the whitespace around them."""
    # Outside brackets, a comma ends a clause, and `{` or `else` ends the whole condition.
    depth = 0
    for token in re.compile(r"[][(){},]|\belse\b").finditer(code, start):
        if depth == 0 and token[0] in (",", "{", "else"):
            text = code[start : token.start()]
            yield token.start() - len(text.lstrip()), start + len(text.rstrip())
            if token[0] != ",":
                return
            start = token.end()
        elif token[0] in "([{":
            depth += 1
        elif token[0] in ")]}":
            depth -= 1


def statements(code):
    """Like `clauses`, for each one-line call or assignment. The compiler will reject a few of these mutants."""
    for match in STATEMENT.finditer(code):
        before = code[: match.start()].rstrip()
        after = code[match.end() :].lstrip()

        # Skip what's unlikely to compile inside an `if`: a block's only expression, which may be its implicit result,
        # part of a longer expression, and anything in an initializer, which must set every property.
        may_be_result = before.endswith("{") and after.startswith("}")
        is_fragment = before.endswith(("(", ",", "=")) or match[1].count("(") != match[1].count(")")
        if not (
            may_be_result
            or is_fragment
            or IGNORED_CODE.search(match[1])
            or enclosing_function(code, match.start(1)) == "init"
        ):
            yield "delete", match.span(1), "if mutantProbe(NUMBER, false, true) { CODE }"


def enclosing_function(code, offset):
    """The name of the nearest function or computed property that begins above `offset` with less indentation."""
    lines = code[:offset].split("\n")
    indentation = len(lines[-1]) - len(lines[-1].lstrip())
    for line in reversed(lines):
        match = DECLARATION.match(line)
        if match and (len(match[1]) < indentation or line is lines[-1]):
            return match[2] or match[3] or match[4]
    return "top level"
