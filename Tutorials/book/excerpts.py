#!/usr/bin/env python3
"""excerpts.py: keeps the book's code excerpts in sync with the source, without needing markers in the source files.

    Tutorials/book/excerpts.py            refreshes all pages
    Tutorials/book/excerpts.py --check    lists stale pages without changing them

An excerpt is a code block with one of these info strings after its opening backticks. This script adds a source link
below it.

    swift from=X.swift name=Raft.step             a whole declaration with its doc comment, filled in for you
    swift from=X.swift name=execute(_ branch:)    one overload, selected by the start of its parameter list
    python from=x.py                              lines you paste in yourself. They must appear in the file,
                                                  ignoring indentation

The functions that the visualizer shows with `--code` are excerpts too, in Visualizer/Drawing/Code.

Our Swift files are formatted with `swift format`, so we can assume a declaration ends at the first closing brace with
the same indentation.
"""

import pathlib
import re
import sys
import textwrap

TUTORIALS = pathlib.Path(__file__).resolve().parents[1]
CHECKOUT = TUTORIALS.parent
EXCERPT = re.compile(
    r"(?m)^(?P<words>```.* from=(?P<path>\S+)(?: name=(?P<name>.+))?)\n"  # The opening fence and its info string.
    r"(?P<code>(?:.*\n)*?)```$"
    # The source link from an earlier refresh. A handout has no source, so only the link's text is left there.
    r"(?:\n\n(?P<link>\[.*, lines? \d.*\]\(.*\)|\S+, lines? \d+(?: to \d+)?)$)?"
)
INDENT = "    "
#: The attributes and modifiers before a Swift keyword, such as `@inlinable public private(set) `.
MODIFIERS = r"(?:[\w()@]+ )*"


class NoExcerpt(Exception):
    """Why an excerpt can't be found. The message continues a sentence that starts with the source file's name."""


def indentation_of(line):
    return re.match(" *", line)[0]


def enclosing_type(lines, index):
    """Returns the name of the nearest type above this line that's indented one level less, or None."""
    indentation = indentation_of(lines[index])[len(INDENT) :]
    start = re.compile(rf"{indentation}(?:\w+ )*(?:struct|enum|class|extension) (\w+)")
    for line in reversed(lines[:index]):
        if declaration := start.match(line):
            return declaration[1]
    return None


def declares(line, name):
    """Whether a line declares this name. Ignores variables indented by more than a level, which we assume are local."""
    function_or_type = rf" *{MODIFIERS}(?:func|struct|enum|class|protocol)"
    variable = rf" {{0,4}}{MODIFIERS}(?:var|let)"
    if name == "init":
        return bool(re.match(rf" *{MODIFIERS}init\(", line))
    return bool(re.match(rf"(?:{function_or_type}|{variable}) {re.escape(name)}\b", line))


def parameters_at(lines, index):
    """Returns the start of a declaration's parameter list, which may be wrapped onto the next line."""
    signature = " ".join(lines[index : index + 2])
    _, _, parameters = signature.partition("(")
    return parameters.lstrip()


def find(lines, label):
    """Returns the starting line index of each declaration with this name.

    The type in the label is only used to break ties.
    """
    path, _, parameters = label.partition("(")
    type_name, _, name = path.rpartition(".")
    parameters = parameters.removesuffix(")")

    named = [index for index, line in enumerate(lines) if declares(line, name)]
    candidates = [index for index in named if parameters_at(lines, index).startswith(parameters)]
    in_type = [index for index in candidates if enclosing_type(lines, index) == type_name]
    return in_type or candidates


def has_open_bracket(code):
    return code.count("(") + code.count("[") > code.count(")") + code.count("]")


def extent(lines, label):
    """Returns the first and last line indexes of a declaration, including its doc comment."""
    found = find(lines, label)
    if len(found) != 1:
        advice = ". Add the start of the parameter list, as in `name(_ first:)`" if found else ""
        raise NoExcerpt(f"has {len(found)} declarations of `{label}`{advice}")
    first = found[0]
    last = first

    # A parameter list can span several lines. A declaration without a body ends once its brackets are balanced.
    while has_open_bracket("".join(lines[first : last + 1])):
        last += 1
    has_body = lines[last].endswith("{") or lines[last + 1].lstrip().startswith(("->", "throws", "{"))
    if has_body:
        last = lines.index(indentation_of(lines[first]) + "}", last)

    # Include the doc comment and attributes above it.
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
    only_check = "--check" in sys.argv

    errors = []
    for page in sorted([*TUTORIALS.glob("*.md"), *TUTORIALS.glob("*/*.md"), *CHECKOUT.glob("Visualizer/**/*.md")]):
        try:
            text = refreshed(page.read_text(), page.parent)
        except NoExcerpt as reason:
            errors.append(f"{page.relative_to(CHECKOUT)}: {reason}")
            continue
        if text == page.read_text():
            continue
        if only_check:
            errors.append(f"{page.relative_to(CHECKOUT)} is stale. Run `bash Tests/run.sh refresh`.")
        else:
            page.write_text(text)
    if errors:
        sys.exit("\n".join(errors))


if __name__ == "__main__":
    main()
