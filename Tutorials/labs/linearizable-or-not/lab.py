"""Linearizable or not: the student checks five small histories. Each of them exposes one typical misunderstanding."""

import json
from typing import NamedTuple

import labs
from labs import Mistake

HINTS = [
    "For each operation, look for a point between its start and end where it could have taken effect.",
    "If two operations overlap, you can put them in either order. If one finished before the other started, their "
    "order is fixed.",
    "A write that got no response may take effect at any time after it started, even much later, or not at all.",
]


class History(NamedTuple):
    #: The misunderstanding that a wrong answer reveals.
    mistake: str
    explanation: str
    #: Each is (client, kind, value, start, end). Value 0 stands for the initial value, and 1 and 2 for written ones.
    operations: list
    #: The diagram's labels by time: the read that breaks the order, or when each operation could have taken effect.
    marks: dict
    is_linearizable: bool


HISTORIES = [
    History(
        "stale read accepted",
        """The write finished before the read started, so the read must return the new value. In etcd, a serializable
        read can return a stale value like this, but a linearizable read can't.""",
        [("a", "write", 1, 0, 4), ("b", "read", 0, 6, 10)],
        {6: "breaks the order: must read {1}"},
        is_linearizable=False,
    ),
    History(
        "overlapping operations put in order",
        """The read overlaps the write, so it can take effect first, regardless of which one started or finished
        earlier.""",
        [("a", "write", 1, 0, 6), ("b", "read", 0, 3, 9), ("b", "read", 1, 11, 14)],
        {3: "read {0}", 6: "write {1}", 11: "read {1}"},
        is_linearizable=True,
    ),
    History(
        "overlapping operations put in order",
        """The two writes overlap, so either one can take effect last. It doesn't have to be the one that finished
        last.""",
        [("a", "write", 1, 0, 8), ("b", "write", 2, 1, 6), ("c", "read", 2, 10, 14)],
        {1: "write {1}", 5: "write {2}", 10: "read {2}"},
        is_linearizable=True,
    ),
    History(
        "timeout treated as failure",
        """The write got no response, but that doesn't mean it failed. It can still take effect after the client gives
        up, in this case between the two reads.""",
        [("a", "write", 1, 0, None), ("b", "read", 0, 6, 9), ("b", "read", 1, 11, 14)],
        {6: "read {0}", 9: "write {1}", 12: "read {1}"},
        is_linearizable=True,
    ),
    History(
        "values that go back accepted",
        """The first read returned the new value, so the write had already taken effect. A later read can't go back to
        the old value.""",
        [("a", "write", 1, 0, 14), ("b", "read", 1, 1, 5), ("c", "read", 0, 7, 11)],
        {7: "breaks the order: must read {1}"},
        is_linearizable=False,
    ),
]


def start(lab, rng):
    histories = {}
    page = ""
    for number, kind in enumerate(rng.sample(range(len(HISTORIES)), len(HISTORIES)), 1):
        values = rng.sample(range(10, 99), 3)
        operations = [
            {"client": client, "kind": action, "value": values[value], "start": begin, "end": end}
            for client, action, value, begin, end in HISTORIES[kind].operations
        ]
        histories[f"history{number}"] = {"before": values[0], "operations": operations}
        lab.secrets[f"history{number}"] = kind
        page += f"history{number} (initial value: {values[0]})\n\n{draw(operations)}\n"
    lab.write("histories.txt", page)
    lab.write("histories.json", json.dumps(histories, indent=1))
    lab.write(
        "answers.txt", "# Is this history linearizable? yes or no\n" + "".join(f"{name}:\n" for name in histories)
    )


def draw(operations):
    """One line per client. Time goes from left to right, four characters per unit."""
    lines = {}
    for operation in operations:
        # Time 0 is at column 14, just after the client's label.
        line = lines.get(operation["client"], f"    client {operation['client']}  ").ljust(14 + 4 * operation["start"])
        text = f" {operation['kind']} {operation['value']} "
        if operation["end"] is None:
            lines[operation["client"]] = f"{line}|-{text}- no response"
        else:
            lines[operation["client"]] = (
                line + "|" + text.center(4 * (operation["end"] - operation["start"]) - 1, "-") + "|"
            )
    return "\n".join(lines.values()) + "\n"


def mark(history, moments):
    """Draws the history, with the moments that explain the answer marked below it."""
    operations = history["operations"]
    written = [one["value"] for one in operations if one["kind"] == "write"]
    line = ""
    for moment, words in moments.items():
        line = line.ljust(14 + 4 * moment) + "^ " + words.format(history["before"], *written)
    return draw(operations) + line


def check(lab):
    # The secrets map each shuffled history's name to its index in HISTORIES.
    given = dict(zip(lab.secrets, lab.yes_or_no(*lab.secrets)))
    for name, kind in sorted(lab.secrets.items(), key=lambda item: item[1]):
        history = HISTORIES[kind]
        if (given[name] == "yes") != history.is_linearizable:
            raise Mistake(
                history.mistake,
                f"{name} is {'' if history.is_linearizable else 'not '}linearizable. {history.explanation}",
                mark(json.loads(lab.read("histories.json"))[name], history.marks),
            )
    return "All five are correct. This project's tests apply the same rule to histories with thousands of operations."


LAB = labs.LocalLab(HINTS, start, check)
