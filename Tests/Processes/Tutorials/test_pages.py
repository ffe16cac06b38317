"""test_pages.py: runs the commands on the book's pages, and checks their output and links.

The numbered tutorials are covered by test_tutorials.py instead.
"""

import pytest
from tutorials import PAGES, check_page

pytestmark = [pytest.mark.generated, pytest.mark.slow]


@pytest.mark.parametrize("page", [page for page in PAGES if not page.startswith("tutorials/")])
def test_a_page_shows_what_happens(page):
    check_page(page)
