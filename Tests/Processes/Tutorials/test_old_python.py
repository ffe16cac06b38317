"""test_old_python.py: the Python that students and teachers run still works on 3.9, which RHEL 9 and macOS ship.

No supported Debian release has that version, so these checks are static. Each one catches something that the
others miss.
"""

import ast
import re
import subprocess

import pytest
from tutorials import TUTORIALS

#: If either side of a `|` is one of these names, we take it for a union type.
TYPES = {"None", "bool", "bytes", "dict", "float", "int", "list", "set", "str", "tuple", "Callable", "Path", "Sequence"}


@pytest.fixture(scope="module")
def scripts():
    """Every Python file that students or teachers run, including scripts without a suffix."""
    files = [
        file
        for name in ("book", "deploy", "labs", "scripts", "teaching", "tutorials")
        for file in (TUTORIALS / name).rglob("*")
        if file.is_file()
    ]
    # `labs grade` replays challenges with this file.
    files.append(TUTORIALS.parent / "Tests/Processes/harness/ui/browser.py")
    return [
        file
        for file in files
        if file.suffix == ".py" or not file.suffix and file.read_bytes().startswith(b"#!/usr/bin/env python")
    ]


def test_the_syntax_and_annotations_are_valid(scripts):
    """FA102 reports annotations that would need `from __future__ import annotations`."""
    subprocess.run(
        ["ruff", "check", "--isolated", "--no-cache", "--target-version=py39", "--select=FA102", *scripts], check=True
    )


@pytest.mark.programs
def test_no_newer_standard_library_api_is_used(scripts):
    subprocess.run(["vermin", "--target=3.9-", "--violations", "--no-tips", "--processes=1", *scripts], check=True)


def evaluated_unions(node):
    """Yields the line of each `X | Y` on types outside an annotation.

    `from __future__ import annotations` doesn't help with those.
    """
    if isinstance(node, ast.BinOp) and isinstance(node.op, ast.BitOr):
        if any(ast.unparse(side).partition("[")[0] in TYPES for side in (node.left, node.right)):
            yield node.lineno
    for child in ast.iter_child_nodes(node):
        if child not in (getattr(node, "annotation", None), getattr(node, "returns", None)):
            yield from evaluated_unions(child)


def test_no_union_type_is_evaluated(scripts):
    locations = [f"{file}:{line}" for file in scripts for line in evaluated_unions(ast.parse(file.read_bytes()))]
    assert not locations, f"use typing.Union or typing.Optional in {locations}"


def test_timestamps_are_not_parsed_with_fromisoformat(scripts):
    """Before Python 3.11, it rejects the `+0100` in the server's logs, which goes unnoticed on a machine set to UTC."""
    assert not [file for file in scripts if "fromisoformat" in file.read_text()], "use strptime with %z"


def test_a_computed_width_has_an_explicit_alignment(scripts):
    """Python 3.9 takes a width of 0 for the zero-padding flag, which it rejects for strings."""
    assert not [file for file in scripts if re.search(r"\{[\w.()]+:\{\w+\}\}", file.read_text())], (
        "write {text:<{width}}"
    )
