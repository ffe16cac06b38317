"""report.py: writes grades as a spreadsheet, as feedback for each student, and in Gradescope's results.json format.

Names and feedback can quote whatever a student wrote, so we remove terminal escapes and defuse spreadsheet formulas on
the way out.
"""

import csv
import dataclasses
import json
import re
import textwrap
from pathlib import Path

from labs.assignments import Criterion
from labs.grading.scoring import Result
from labs.grading.submission import printable


@dataclasses.dataclass
class Row:
    student: str
    #: Empty if the student wasn't graded, which isn't the same as scoring zero.
    results: list[Result]
    problems: list[str]
    notes: list[str] = dataclasses.field(default_factory=list)
    solved_labs: list[str] = dataclasses.field(default_factory=list)

    @property
    def criteria(self) -> list[Criterion]:
        return [criterion for result in self.results for criterion in result.criteria]

    def cells(self) -> dict[str, object]:
        """Returns this student's row in results.csv, by column name."""
        return {
            "student": printable(self.student, 255),
            "score": sum(criterion.score for criterion in self.criteria) if self.results else "",
            "max score": sum(criterion.max_score for criterion in self.criteria) if self.results else "",
            "problem": "; ".join(printable(problem, 300) for problem in self.problems),
            **{criterion.name: criterion.score for criterion in self.criteria},
            **{column: cell for result in self.results for column, cell in result.cells.items()},
            "labs (self-reported)": " ".join(self.solved_labs),
        }

    def headline(self) -> str:
        return ("{student}: {score}/{max score}" if self.results else "{student}: not graded").format_map(self.cells())

    def summary(self) -> str:
        return f"{self.headline()}  {self.cells()['problem']}".strip()

    def overview(self, versions: str) -> str:
        parts = [str(self.cells()["problem"]), *self.notes, *(result.details for result in self.results), versions]
        return clean("\n\n".join(part.strip() for part in parts if part))


def clean(text: str) -> str:
    return "".join(printable(line, 1000) + "\n" for line in text.splitlines())


def without_formula(cell: object) -> str:
    """A spreadsheet evaluates a cell that starts with one of these signs.

    In some locales, each semicolon also starts a cell.
    """
    return re.sub(r"""(^|;)(?=[\s"]*[=+@-])""", r"\1'", str(cell))


def write_table(rows: list[Row], versions: str, out: Path) -> None:
    """Writes results.csv and the feedback files that it refers to."""
    (out / "feedback").mkdir(exist_ok=True)
    table = []
    for number, row in enumerate(rows, 1):
        name = re.sub(r"\W+", "-", row.student)[:50]
        feedback = f"feedback/{number:02}-{name}.txt"
        sections = [
            f"{each.name}: {each.score}/{each.max_score}\n{textwrap.indent(clean(each.feedback), '    ')}"
            for each in row.criteria
        ]
        (out / feedback).write_text(
            "\n".join([f"{row.headline()}\n", row.overview(versions), *sections]), encoding="utf-8"
        )
        table.append(row.cells() | {"feedback": feedback})

    # Excel needs the byte order mark to recognize UTF-8.
    with open(out / "results.csv", "w", encoding="utf-8-sig", newline="") as file:
        # Rows can lack columns, so let the most complete row determine their order.
        fullest_first = sorted(table, key=len, reverse=True)
        columns = list(dict.fromkeys(column for cells in fullest_first for column in cells))
        writer = csv.DictWriter(file, columns)
        writer.writeheader()
        writer.writerows({column: without_formula(cell) for column, cell in cells.items()} for cells in table)


def write_gradescope(row: Row, versions: str, out: Path, visibility: str) -> None:
    tests = [
        {"name": each.name, "score": each.score, "max_score": each.max_score, "output": clean(each.feedback)}
        for each in row.criteria
    ]
    # `visibility` only promises to hide the tests, so the overview mustn't reveal anything about the scores.
    hidden = {result.problem for result in row.results if result.problem_reveals_score}
    row = dataclasses.replace(row, problems=[problem for problem in row.problems if problem not in hidden])
    results = {
        "score": row.cells()["score"],
        "output": row.overview(versions),
        "output_format": "text",
        "visibility": visibility,
        "tests": tests,
    }
    (out / "results.json").write_text(json.dumps(results, indent=1))
