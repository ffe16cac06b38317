"""test_student_mistakes.py: checks that the examiner reports the right rule for each bug in student_programs.py.

CI tries every tenth mistake. With ETCD_BENCH=1, each mistake is also shrunk and drawn.
"""

import pytest
from course import examine, python_student
from student_programs import MISTAKES

from harness.servers import CHECKS_TIMING

pytestmark = [pytest.mark.slow, pytest.mark.benchmark]


@pytest.mark.parametrize(
    "mistake",
    [pytest.param(name, marks=pytest.mark.prerelease if index % 10 else ()) for index, name in enumerate(MISTAKES)],
)
def test_a_mistake_is_found_with_its_rule(mistake):
    stage, rule, *changes = MISTAKES[mistake]
    report = examine(python_student(mistake, *changes), "--stage", stage, *([] if CHECKS_TIMING else ["--brief"]))
    assert f": {rule} (" in report.splitlines()[0]
