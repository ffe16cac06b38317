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
        return True  # writes without a response may never have happened
    for index, first in enumerate(operations):
        if any(other["end"] < first["start"] for other in complete):
            continue  # another operation ended before this one started, so this one cannot be the first
        if first["kind"] == "read" and first["value"] != value:
            continue
        if linearizable(operations[:index] + operations[index + 1 :], first["value"]):
            return True
    return False


def answers(path, change=lambda operations: operations):
    """Returns the answer for each history in a file. `change` can alter the operations to imitate a wrong rule."""
    with open(path, encoding="utf-8") as file:
        histories = json.load(file)
    return "".join(
        f"{name}: {'yes' if linearizable(change(history['operations']), history['before']) else 'no'}\n"
        for name, history in histories.items()
    )


if __name__ == "__main__":
    print(answers(sys.argv[1]), end="")
