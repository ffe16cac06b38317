"""test_lessons.py: each lesson shows what really happens. `Tutorials/scripts/run --record 01` writes the real output into a page."""
import pytest
from tutorials import KUBERNETES_LESSON, PAGES, check_page

pytestmark = pytest.mark.slow

#: Installation, clustering, certificates, backup and restore, recovery, and membership are essential. Lesson 13 needs promtool.
MARKS = {**dict.fromkeys(["01", "02", "03", "09", "10", "11"], pytest.mark.essential), "13": pytest.mark.programs}
LESSONS = [page.removeprefix("lessons/") for page in PAGES if page.startswith("lessons/") and page != KUBERNETES_LESSON]


@pytest.mark.parametrize("lesson", [pytest.param(name, marks=MARKS.get(name[:2], ())) for name in LESSONS])
def test_a_lesson_shows_what_happens(lesson):
    check_page(f"lessons/{lesson}")
