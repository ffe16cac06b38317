"""linearizable.py: checks whether each single-key history in a file is linearizable, and prints the answers.

A history is a list of operations: {"client": "a", "kind": "write", "value": 7, "start": 0, "end": 4}. `end` is null if
the client got no response. The history is linearizable if each operation can take effect at one moment between its
start and its end, so that every read returns the last value written. This tries all orders, which is fast enough for a
few operations.
"""

import json
import sys


def linearizable(operations, value):
    """Whether these operations are possible if the key has this value before them."""
    complete = [operation for operation in operations if operation["end"] is not None]
    if not complete:
        return True  # Writes without a response may never have happened.

    # Try each operation as the first to take effect, and backtrack if the rest can't follow it.
    for index, first in enumerate(operations):
        if any(other["end"] < first["start"] for other in complete):
            continue  # Another operation ended before this one started.
        if first["kind"] == "read" and first["value"] != value:
            continue  # A read must return the current value.
        remaining = operations[:index] + operations[index + 1 :]
        if linearizable(remaining, first["value"]):
            return True
    return False


def answers(path, change=lambda operations: operations):
    """Returns the answer for each history in a file. `change` can alter the operations to imitate a wrong rule."""
    with open(path, encoding="utf-8") as file:
        histories = json.load(file)
    lines = []
    for name, history in histories.items():
        operations = change(history["operations"])
        answer = "yes" if linearizable(operations, history["before"]) else "no"
        lines.append(f"{name}: {answer}\n")
    return "".join(lines)


if __name__ == "__main__":
    print(answers(sys.argv[1]), end="")
