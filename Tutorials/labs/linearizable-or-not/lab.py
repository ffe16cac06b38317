"""Linearizable or not: the student checks five small histories. Each of them exposes one typical misunderstanding."""

import json
from typing import NamedTuple, Optional

import engine
from engine import Mistake

HINTS = [
    "For each operation, look for a point between its start and end where it could have taken effect.",
    "If two operations overlap, you can put them in either order. If one finished before the other started, their "
    "order is fixed.",
    "A write that got no response may take effect at any time after it started, even much later, or not at all.",
]
#: In a diagram, time 0 is just after the client's label.
LABEL_COLUMNS = 14
COLUMNS_PER_TIME_UNIT = 4


class Operation(NamedTuple):
    client: str
    kind: str
    value: int
    start: int
    end: Optional[int]  # None if the client got no response.


class History(NamedTuple):
    #: The misunderstanding that a wrong answer reveals.
    mistake: str
    explanation: str
    #: Their values are placeholders for each student's own: 0 is the initial value, and 1 and 2 are written ones.
    operations: list[Operation]
    #: The diagram's labels by time: the read that breaks the order, or when each operation could have taken effect.
    marks: dict[int, str]
    is_linearizable: bool


HISTORIES = [
    History(
        "stale read accepted",
        """The write finished before the read started, so the read must return the new value. In etcd, a serializable
        read can return a stale value like this, but a linearizable read can't.""",
        [Operation("a", "write", value=1, start=0, end=4), Operation("b", "read", value=0, start=6, end=10)],
        {6: "breaks the order: must read {1}"},
        is_linearizable=False,
    ),
    History(
        "overlapping operations put in order",
        """The read overlaps the write, so it can take effect first, regardless of which one started or finished
        earlier.""",
        [
            Operation("a", "write", value=1, start=0, end=6),
            Operation("b", "read", value=0, start=3, end=9),
            Operation("b", "read", value=1, start=11, end=14),
        ],
        {3: "read {0}", 6: "write {1}", 11: "read {1}"},
        is_linearizable=True,
    ),
    History(
        "overlapping operations put in order",
        """The two writes overlap, so either one can take effect last. It doesn't have to be the one that finished
        last.""",
        [
            Operation("a", "write", value=1, start=0, end=8),
            Operation("b", "write", value=2, start=1, end=6),
            Operation("c", "read", value=2, start=10, end=14),
        ],
        {1: "write {1}", 5: "write {2}", 10: "read {2}"},
        is_linearizable=True,
    ),
    History(
        "timeout treated as failure",
        """The write got no response, but that doesn't mean it failed. It can still take effect after the client gives
        up, in this case between the two reads.""",
        [
            Operation("a", "write", value=1, start=0, end=None),
            Operation("b", "read", value=0, start=6, end=9),
            Operation("b", "read", value=1, start=11, end=14),
        ],
        {6: "read {0}", 9: "write {1}", 12: "read {1}"},
        is_linearizable=True,
    ),
    History(
        "values that go back accepted",
        """The first read returned the new value, so the write had already taken effect. A later read can't go back to
        the old value.""",
        [
            Operation("a", "write", value=1, start=0, end=14),
            Operation("b", "read", value=1, start=1, end=5),
            Operation("c", "read", value=0, start=7, end=11),
        ],
        {7: "breaks the order: must read {1}"},
        is_linearizable=False,
    ),
]


def start(lab, rng):
    """Gives the student the histories in random order and with random values."""
    histories = {}
    page = ""
    shuffled_indexes = rng.sample(range(len(HISTORIES)), len(HISTORIES))
    for number, index in enumerate(shuffled_indexes, 1):
        name = f"history{number}"
        values = rng.sample(range(10, 99), 3)
        operations = [operation._replace(value=values[operation.value]) for operation in HISTORIES[index].operations]
        histories[name] = {"before": values[0], "operations": [operation._asdict() for operation in operations]}
        lab.secrets[name] = index
        page += f"{name} (initial value: {values[0]})\n\n{draw(operations)}\n"

    lab.write("histories.txt", page)
    lab.write("histories.json", json.dumps(histories, indent=1))
    lab.write(
        "answers.txt", "# Is this history linearizable? yes or no\n" + "".join(f"{name}:\n" for name in histories)
    )


def column(time):
    return LABEL_COLUMNS + COLUMNS_PER_TIME_UNIT * time


def draw_interval(operation):
    """Draws one operation from its start to its end: |--- read 42 ---|."""
    label = f" {operation.kind} {operation.value} "
    if operation.end is None:
        return f"|-{label}- no response"
    inner_width = column(operation.end) - column(operation.start) - 1
    return f"|{label.center(inner_width, '-')}|"


def draw(operations):
    """Draws one line per client, with time going from left to right."""
    lines = {}
    for operation in operations:
        line = lines.get(operation.client, f"    client {operation.client}  ")
        lines[operation.client] = line.ljust(column(operation.start)) + draw_interval(operation)
    return "\n".join(lines.values()) + "\n"


def draw_with_marks(saved_history, marks):
    """Draws a history from histories.json, with the moments that explain the answer marked below it."""
    operations = [Operation(**fields) for fields in saved_history["operations"]]
    written = [operation.value for operation in operations if operation.kind == "write"]
    line = ""
    for time, template in marks.items():
        label = template.format(saved_history["before"], *written)
        line = line.ljust(column(time)) + f"^ {label}"
    return draw(operations) + line


def check(lab):
    # The secrets map each shuffled history's name to its index in HISTORIES.
    index_by_name = lab.secrets

    # Report a missing answer before a malformed one, and both before a wrong one.
    for name in index_by_name:
        lab.answer(name)
    says_linearizable = {name: lab.yes_or_no(name) == "yes" for name in index_by_name}

    for name in sorted(index_by_name, key=index_by_name.get):
        history = HISTORIES[index_by_name[name]]
        if says_linearizable[name] != history.is_linearizable:
            verdict = "linearizable" if history.is_linearizable else "not linearizable"
            saved_histories = json.loads(lab.read("histories.json"))
            raise Mistake(
                history.mistake,
                f"{name} is {verdict}. {history.explanation}",
                draw_with_marks(saved_histories[name], history.marks),
            )
    return "All five are correct. This project's tests apply the same rule to histories with thousands of operations."


LAB = engine.LocalLab(HINTS, start, check)
