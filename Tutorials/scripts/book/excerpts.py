#!/usr/bin/env python3
"""excerpts.py: keeps the book's code excerpts in sync with the source, without needing markers in the source files.

    Tutorials/scripts/book/excerpts.py            refreshes all pages
    Tutorials/scripts/book/excerpts.py --check    lists stale pages without changing them

An excerpt is a code block with one of these info strings after its opening backticks. This script adds a source link
below it.

    swift from=X.swift name=Raft.step             a whole declaration with its doc comment, filled in for you
    swift from=X.swift name=execute(_ branch:)    one overload, selected by the start of its parameter list
    python from=x.py                              lines you paste in yourself. They must appear in the file,
                                                  ignoring indentation

Our Swift files are formatted with `swift format`, so we can assume a declaration ends at the first closing brace with
the same indentation.
"""

import pathlib
import re
import sys
import textwrap

TUTORIALS = pathlib.Path(__file__).resolve().parents[2]
EXCERPT = re.compile(
    r"(?m)^(?P<words>```.* from=(?P<path>\S+)(?: name=(?P<name>.+))?)\n(?P<code>(?:.*\n)*?)```$"
    r"(?:\n\n(?P<link>\[.*, lines? \d.*\]\(.*\))$)?"
)


class NoExcerpt(Exception):
    pass


def owner(lines, number):
    """The name of the type that contains this line."""
    # The enclosing type is the nearest one above that's indented one level (four spaces) less.
    indentation = re.match(" *", lines[number])[0][4:]
    start = re.compile(rf"{indentation}(?:\w+ )*(?:struct|enum|class|extension) (\w+)")
    return next((found[1] for line in reversed(lines[:number]) if (found := start.match(line))), None)


def find(lines, label):
    """Returns the starting line index of each declaration with this name.

    The type in the label is only used to break ties.
    """
    path, _, parameters = label.partition("(")
    type_name, _, name = path.rpartition(".")
    # Skip variables indented by more than one level, which we assume are local.
    modifiers = r"(?:[\w()@]+ )*"
    start = re.compile(
        rf"(?: *{modifiers}(?:func|struct|enum|class|protocol)| {{0,4}}{modifiers}(?:var|let)) {re.escape(name)}\b"
    )
    candidates = [number for number, line in enumerate(lines) if start.match(line)]
    candidates = [
        number
        for number in candidates
        if " ".join(lines[number : number + 2]).partition("(")[2].lstrip().startswith(parameters.removesuffix(")"))
    ]
    return [number for number in candidates if owner(lines, number) == type_name] or candidates


def has_open_bracket(code):
    return code.count("(") + code.count("[") > code.count(")") + code.count("]")


def extent(lines, label):
    """Returns the first and last line indexes of a declaration, including its doc comment."""
    found = find(lines, label)
    if len(found) != 1:
        advice = ". Add the start of the parameter list, as in `name(_ first:)`" if found else ""
        raise NoExcerpt(f"has {len(found)} declarations of `{label}`{advice}")
    first = last = found[0]
    indentation = re.match(" *", lines[first])[0]
    # A parameter list can span several lines. A declaration without a body ends once its brackets are balanced.
    while has_open_bracket("".join(lines[first : last + 1])):
        last += 1
    if lines[last].endswith("{") or lines[last + 1].lstrip().startswith(("->", "throws", "{")):
        last = lines.index(indentation + "}", last)
    while lines[first - 1].lstrip().startswith(("///", "@")):
        first -= 1
    return first, last


def extent_of_quote(lines, code):
    """Returns the first and last line indexes of pasted code, ignoring indentation."""
    quoted = "\n".join(line.strip() for line in code.splitlines())
    text = "\n".join(line.strip() for line in lines)
    if quoted not in text:
        raise NoExcerpt(
            f"does not have the lines that begin with `{quoted.splitlines()[0]}`. Update the excerpt from the source"
        )
    first = text[: text.index(quoted)].count("\n")
    return first, first + quoted.count("\n")


def refreshed(text, folder):
    """Returns a page's text with up-to-date excerpts and line numbers. Source paths are relative to `folder`."""

    def refresh(block):
        source = folder / block["path"]
        code = block["code"]
        try:
            lines = source.read_text().split("\n")
            first, last = extent(lines, block["name"]) if block["name"] else extent_of_quote(lines, code)
        except (NoExcerpt, OSError) as reason:
            raise NoExcerpt(f"{source.name} {reason}") from None
        if block["name"]:
            code = textwrap.dedent("\n".join(lines[first : last + 1])) + "\n"
        numbers = f"lines {first + 1} to {last + 1}" if last > first else f"line {first + 1}"
        return f"{block['words']}\n{code}```\n\n[{source.name}, {numbers}]({block['path']}#L{first + 1}-L{last + 1})"

    return EXCERPT.sub(refresh, text)


def main():
    if sys.argv[1:] not in ([], ["--check"]):
        sys.exit(__doc__)
    errors = []
    for page in sorted([*TUTORIALS.glob("*.md"), *TUTORIALS.glob("*/*.md")]):
        try:
            text = refreshed(page.read_text(), page.parent)
        except NoExcerpt as reason:
            errors.append(f"{page.relative_to(TUTORIALS)}: {reason}")
            continue
        if text == page.read_text():
            continue
        if sys.argv[1:]:
            errors.append(f"{page.relative_to(TUTORIALS)} is stale. Run `bash Tests/run.sh refresh`.")
        else:
            page.write_text(text)
    sys.exit("\n".join(errors) or 0)


if __name__ == "__main__":
    main()
