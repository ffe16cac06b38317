"""test_lessons.py: each lesson shows what really happens. `Tutorials/scripts/run --record 01` writes the real output into a page."""
import pytest
from tutorials import KUBERNETES_LESSON, PAGES, check_page

pytestmark = pytest.mark.slow

#: Installation, clustering, certificates, backup and restore, recovery, and membership are essential. Lesson 7b needs etcd3gw, and 13b promtool.
MARKS = {**dict.fromkeys(["01", "02", "02b", "03", "03b", "03c", "09", "09b", "10", "10b", "11"], pytest.mark.essential),
         **dict.fromkeys(["07b", "13b"], pytest.mark.programs)}
LESSONS = [page.removeprefix("lessons/") for page in PAGES if page.startswith("lessons/") and page != KUBERNETES_LESSON]


@pytest.mark.parametrize("lesson", [pytest.param(name, marks=MARKS.get(name.partition("-")[0], ())) for name in LESSONS])
def test_a_lesson_shows_what_happens(lesson):
    check_page(f"lessons/{lesson}")
