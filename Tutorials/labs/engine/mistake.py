"""mistake.py: how a check reports that a lab isn't solved yet."""

from collections.abc import Sequence
from typing import Union

from engine.events import Selector

#: Selects an event, a command or a line from a file (diagram.py).
Step = Union[Selector, str]
#: Either finished text, or a list of steps that diagram.py looks up in the recorded events.
Diagram = Union[str, Sequence[Step]]


class Mistake(Exception):
    """A short name for the mistake, an explanation that tells the student what to do next, and an optional diagram.

    Whitespace in the explanation is collapsed, so it can be written as an indented multiline string.
    """

    def __init__(self, name: str, explanation: str, diagram: Diagram = ()) -> None:
        super().__init__(name)
        self.name = name
        self.explanation = " ".join(explanation.split())
        self.diagram = diagram
