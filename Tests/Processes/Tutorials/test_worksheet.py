"""test_worksheet.py: the first class's worksheet prints on one page, and agrees with the class plan."""

import base64
import re

import pytest
from tutorials import TUTORIALS

from harness.ui.browser import Browser

pytestmark = pytest.mark.browser

#: Width and height in inches.
PAPER_SIZES = {"A4": (8.27, 11.69), "Letter": (8.5, 11)}


@pytest.fixture(scope="module")
def worksheet():
    with Browser() as browser:
        browser.load(f"file://{TUTORIALS}/teaching/worksheet.html", "document.readyState === 'complete'")
        yield browser


@pytest.mark.parametrize("paper", PAPER_SIZES)
def test_it_prints_on_one_page(worksheet, paper):
    width, height = PAPER_SIZES[paper]
    document = base64.b64decode(worksheet.call("Page.printToPDF", paperWidth=width, paperHeight=height)["data"])
    assert len(re.findall(rb"/Type /Page\b", document)) == 1


def test_it_has_the_questions_of_the_class_plan(worksheet):
    plan = (TUTORIALS / "teaching/README.md").read_text()
    section = plan.partition("\n## Questions for the class")[2].partition("\n## ")[0]
    assert worksheet.texts("li") == re.findall(r"(?m)^\d\. (.*)", section)
