"""test_pages.py: the pages other than tutorials show what really happens, and their links lead to files, headings and symbols."""

import pytest
from tutorials import PAGES, check_page

pytestmark = [pytest.mark.generated, pytest.mark.slow]


@pytest.mark.parametrize("page", [page for page in PAGES if not page.startswith("tutorials/")])
def test_a_page_shows_what_happens(page):
    check_page(page)
