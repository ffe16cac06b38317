"""edits.py: how an exercise describes its changes to our source (see exercise.py)."""

from dataclasses import dataclass


@dataclass
class Stub:
    """A function for the student to write: its file, and the body they start from."""

    path: str
    body: str


@dataclass
class Bug:
    """A bug for the student to find. We plant it by replacing the text `correct`, inside `function`, with `wrong`."""

    path: str
    function: str
    correct: str
    wrong: str

    @property
    def where_to_edit(self) -> str:
        return f"Make your fix inside `{self.function}` in {self.path}."


@dataclass
class Edit:
    """A replacement that turns a solution into a typical mistake. `correct` must occur exactly once."""

    correct: str
    wrong: str
