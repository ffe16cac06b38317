"""test_how_fast.py: the script that measures the page "How fast is it?" works."""
import re
import shutil
from pathlib import Path

import pytest
from how_fast import Sizes, measure, publish

from harness.bench import MARKS
from harness.servers import CHECKOUT

pytestmark = [*MARKS, pytest.mark.releases, pytest.mark.compilers]


def test_a_small_run_writes_the_page_with_all_plots_and_the_table_of_the_readme(tmp_path):
    readme = Path(shutil.copy(Path(CHECKOUT, "README.md"), tmp_path))
    old, sizes = readme.read_text(), Sizes(clients=(1, 10), keys=(1_000, 3_000), milliseconds=100)
    points, _ = measure(sizes)
    publish(tmp_path, points, busy=0, sizes=sizes, duration=0)
    assert readme.read_text() != old
    folder = tmp_path / "Tutorials/reference"
    assert {plot.stem for plot in folder.glob("how-fast/*.svg")} == set(points)
    links = re.findall(r"\]\((.*?)\)", (folder / "how-fast.md").read_text())
    assert not [link for link in links if not Path(folder, link).exists() and not Path(CHECKOUT, "Tutorials/reference", link).exists()]
