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

from engine.assignments import Criterion
from engine.grading.scoring import Result
from engine.grading.submission import printable

# Limits on text that a student controls, in characters.
MAX_NAME_LENGTH = 255
MAX_PROBLEM_LENGTH = 300
MAX_LINE_LENGTH = 1000
MAX_FILE_NAME_LENGTH = 50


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
        criteria = []
        for result in self.results:
            criteria.extend(result.criteria)
        return criteria

    def cells(self) -> dict[str, object]:
        """Returns this student's row in results.csv, by column name."""
        cells: dict[str, object] = {
            "student": printable(self.student, MAX_NAME_LENGTH),
            "score": sum(criterion.score for criterion in self.criteria) if self.results else "",
            "max score": sum(criterion.max_score for criterion in self.criteria) if self.results else "",
            "problem": "; ".join(printable(problem, MAX_PROBLEM_LENGTH) for problem in self.problems),
        }
        for criterion in self.criteria:
            cells[criterion.name] = criterion.score
        for result in self.results:
            cells.update(result.cells)
        cells["labs (self-reported)"] = " ".join(self.solved_labs)
        return cells

    def headline(self) -> str:
        cells = self.cells()
        grade = f"{cells['score']}/{cells['max score']}" if self.results else "not graded"
        return f"{cells['student']}: {grade}"

    def summary(self) -> str:
        return f"{self.headline()}  {self.cells()['problem']}".strip()

    def overview(self, versions: str) -> str:
        """Returns the feedback that isn't about any one criterion. `versions` lists the compilers used."""
        details = [result.details for result in self.results]
        parts = [str(self.cells()["problem"]), *self.notes, *details, versions]
        return clean("\n\n".join(part.strip() for part in parts if part))

    def feedback(self, versions: str) -> str:
        """Returns the text of the student's feedback file."""
        sections = [f"{self.headline()}\n", self.overview(versions)]
        for criterion in self.criteria:
            body = textwrap.indent(clean(criterion.feedback), "    ")
            sections.append(f"{criterion.name}: {criterion.score}/{criterion.max_score}\n{body}")
        return "\n".join(sections)


def clean(text: str) -> str:
    return "".join(printable(line, MAX_LINE_LENGTH) + "\n" for line in text.splitlines())


def without_formula(cell: object) -> str:
    """Adds an apostrophe to a cell that starts with =, +, @ or -, which a spreadsheet would evaluate as a formula.

    In some locales, each semicolon also starts a cell.
    """
    return re.sub(r"""(^|;)(?=[\s"]*[=+@-])""", r"\1'", str(cell))


def write_table(rows: list[Row], versions: str, out: Path) -> None:
    """Writes results.csv and the feedback files that it refers to."""
    (out / "feedback").mkdir(exist_ok=True)
    table = []
    for number, row in enumerate(rows, 1):
        name = re.sub(r"\W+", "-", row.student)[:MAX_FILE_NAME_LENGTH]
        feedback = f"feedback/{number:02}-{name}.txt"
        (out / feedback).write_text(row.feedback(versions), encoding="utf-8")
        table.append(row.cells() | {"feedback": feedback})

    # Excel needs the byte order mark to recognize UTF-8.
    with open(out / "results.csv", "w", encoding="utf-8-sig", newline="") as file:
        writer = csv.DictWriter(file, column_names(table))
        writer.writeheader()
        for cells in table:
            writer.writerow({column: without_formula(cell) for column, cell in cells.items()})


def column_names(table: list[dict[str, object]]) -> list[str]:
    """Rows can lack columns, so the most complete row determines their order."""
    columns: list[str] = []
    for cells in sorted(table, key=len, reverse=True):
        columns += [column for column in cells if column not in columns]
    return columns


def write_gradescope(row: Row, versions: str, out: Path, visibility: str) -> None:
    tests = [
        {
            "name": criterion.name,
            "score": criterion.score,
            "max_score": criterion.max_score,
            "output": clean(criterion.feedback),
        }
        for criterion in row.criteria
    ]
    # Students see the overview right away, so it mustn't help them guess the answer.
    hidden = {result.problem for result in row.results if result.problem_reveals_score}
    row = dataclasses.replace(row, problems=[problem for problem in row.problems if problem not in hidden])
    if visibility != "visible":
        # A test can override the visibility, which lets the student fix a bad upload before the deadline.
        receipt: dict[str, object] = {
            "name": "Submission check (not your grade)",
            "status": "failed" if row.problems else "passed",
            "output": row.overview(versions),
            "visibility": "visible",
        }
        tests.insert(0, receipt)
    results = {
        "score": row.cells()["score"],
        "output": row.overview(versions),
        "output_format": "text",
        "visibility": visibility,
        "tests": tests,
    }
    (out / "results.json").write_text(json.dumps(results, indent=1))
