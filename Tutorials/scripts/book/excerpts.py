"""excerpts.py: finds a declaration in a Swift file by its name, so that the source needs no markers.

    Raft.committableIndex      a function, type or property. What precedes the last dot is only for the reader
    execute(_ branch:)         one of several functions with this name: the beginning of its parameters

The files are formatted by `swift format`, so a declaration ends at the first closing brace with its own indentation.
"""
import re
import textwrap


class NoExcerpt(Exception):
    pass


def find(lines, label):
    """The indexes of the lines in which declarations with this name begin."""
    path, _, parameters = label.partition("(")
    name, parameters = re.escape(path.split(".")[-1]), parameters.removesuffix(")")
    # A variable with more indentation is a local one.
    start = re.compile(rf"(?: *(?:[\w()@]+ )*(?:func|struct|enum|class|protocol)| {{0,4}}(?:[\w()@]+ )*(?:var|let)) {name}\b")
    found = [number for number, line in enumerate(lines) if start.match(line)]
    return [number for number in found if " ".join(lines[number:number + 2]).partition("(")[2].lstrip().startswith(parameters)]


def excerpt(text, label):
    """The number of the declaration's first line, and its text with the comment above it."""
    lines = text.split("\n")
    found = find(lines, label)
    if len(found) != 1:
        advice = ". Add the beginning of the parameters, as in `name(_ first:)`" if found else ""
        raise NoExcerpt(f"has {len(found)} declarations of `{label}`{advice}")
    first = last = found[0]
    indentation = re.match(" *", lines[first])[0]
    # Parameters can continue in further lines. A declaration without a body ends where its brackets are balanced.
    while sum(map("".join(lines[first:last + 1]).count, "([")) > sum(map("".join(lines[first:last + 1]).count, ")]")):
        last += 1
    if lines[last].endswith("{") or lines[last + 1].lstrip().startswith(("->", "throws", "{")):
        last = lines.index(indentation + "}", last)
    while lines[first - 1].lstrip().startswith(("///", "@")):
        first -= 1
    return found[0] + 1, textwrap.dedent("\n".join(lines[first:last + 1]))
