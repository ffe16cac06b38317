"""generated.py: keeps checked-in generated files in step with the code that produces them.

A test marked `generated` produces a file's contents and compares them with the checked-in copy. `Tests/run.sh refresh`
runs the same tests with ETCD_REFRESH=1, which makes them write the file instead, so the check and the refresh can't
drift apart.
"""

import difflib
import itertools
import os
import runpy
from pathlib import Path
from xml.etree import ElementTree

import pytest

from harness.servers import CHECKOUT

IS_REFRESHING = os.environ.get("ETCD_REFRESH") == "1"
ADVICE = "If the change is intended, run `bash Tests/run.sh refresh` and review the diff."
same_diagram = runpy.run_path(f"{CHECKOUT}/Tutorials/book/diagrams.py")["same_diagram"]


def check_generated(path, text):
    """Fails unless the file contains this text. A relative path starts at the checkout."""
    file = Path(CHECKOUT, path)

    # A browser shows nothing of an SVG that isn't well formed, for example because a hint ended up in it.
    if file.suffix == ".svg":
        ElementTree.fromstring(text)

    old = file.read_text() if file.exists() else ""
    if old == text or file.suffix == ".svg" and same_diagram(old, text):
        return
    if IS_REFRESHING:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return
    diff = difflib.unified_diff(old.splitlines(), text.splitlines(), "checked in", "generated", lineterm="", n=0)
    excerpt = [line[:200] for line in itertools.islice(diff, 12)]
    pytest.fail("\n".join([f"{file.relative_to(CHECKOUT)} is stale. {ADVICE}", *excerpt]))


def check_generated_directory(path, texts):
    """Like `check_generated`, for a directory that must hold exactly these files.

    `texts` maps their names to their contents.
    """
    assert texts, f"nothing was generated for {path}"
    for name, text in texts.items():
        check_generated(Path(path, name), text)
    for file in Path(CHECKOUT, path).glob("[!.]*"):
        if file.name not in texts:
            assert IS_REFRESHING, f"{file.relative_to(CHECKOUT)} is no longer generated. {ADVICE}"
            file.unlink()


def texts_in(directory):
    return {file.name: file.read_text() for file in Path(directory).iterdir()}
