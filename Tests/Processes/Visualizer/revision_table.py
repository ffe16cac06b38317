"""revision_table.py: parses the text form of the MVCC diagram."""

import re

DELETED = "× deleted"


def cells(text):
    """Returns the table as {revision: {key: cell}}. A value is in every column that its bar crosses.

    The diagram must be wide enough for each key to be on the same line as its bars.
    """
    table = {}
    for block in re.findall(r"(?ms)^revision .*?\n\n", text):
        header, *lines = block.splitlines()
        columns = {int(match[0]): match.start() for match in re.finditer(r"\d+", header)}
        table |= {revision: {} for revision in columns}
        for line in lines:
            if line[:1] in ("", " ") or line.startswith("in the file"):
                continue
            key, cell = line.split()[0], None
            for revision, start in columns.items():
                content = line[start:]
                if not content.startswith("─"):
                    match = re.match(rf"{DELETED}|[^ ║]+", content)
                    cell = match and match[0]
                if cell:
                    table[revision][key] = cell
    return table


def marked_notes(text):
    """Returns the numbers that the table has, and the numbers of the notes below it."""
    figure, _, notes = text.partition("\n\n1  ")
    marks = sorted({int(number) for number in re.findall(r"\[(\d+)\]", figure)})
    return marks, [int(number) for number in re.findall(r"(?m)^(\d+)  ", "1  " + notes)] if notes else []
