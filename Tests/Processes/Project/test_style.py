"""test_style.py: the rules for the text of the code. Tests/Modules/ArchitectureTests has those that are our own."""

import re
import subprocess
from pathlib import Path

import pytest

from harness.servers import CHECKOUT
from harness.ui.deno import check_types, deno

FOLDERS = [".github", "Sources", "Tests", "Tutorials", "Visualizer"]


@pytest.mark.debug_build
def test_the_swift_is_as_swift_format_would_leave_it():
    subprocess.run(
        ["swift", "format", "lint", "--strict", "--parallel", "--recursive", "Package.swift", *FOLDERS],
        cwd=CHECKOUT,
        check=True,
    )


@pytest.mark.debug_build
@pytest.mark.parametrize("command", [["format", "--check"], ["check"]], ids=["format", "check"])
def test_the_python_passes_ruff(command):
    files = [file for directory in FOLDERS for file in Path(CHECKOUT, directory).rglob("*") if file.is_file()]
    # ruff only discovers files by their extension, so we list the scripts that have none.
    scripts = [file for file in files if not file.suffix and file.read_bytes().startswith(b"#!/usr/bin/env python")]
    subprocess.run(["ruff", *command, "--config", "Tests/pyproject.toml", *FOLDERS, *scripts], cwd=CHECKOUT, check=True)


@pytest.mark.debug_build
def test_the_labs_package_passes_mypy():
    subprocess.run(["mypy", "--config-file", "Tests/pyproject.toml"], cwd=CHECKOUT, check=True)


@pytest.mark.programs
@pytest.mark.parametrize("command", [["fmt", "--check"], ["lint"]], ids=["fmt", "lint"])
def test_the_javascript_passes_deno(command):
    deno(*command)


def javascript_files():
    files = [
        file for directory in FOLDERS for file in Path(CHECKOUT, directory).rglob("*.js") if ".build" not in file.parts
    ]
    assert files, "found no JavaScript"
    return files


def jsdoc_types(source):
    """Yields the type in each JSDoc tag, without its string literals or the asterisks that begin comment lines."""
    source = re.sub(r"(?m)^ *\*", "", source)
    for tag in re.finditer(r"@(?!import)\w+\s*\{", source):
        # Types can contain braces, so scan to the one that closes the tag's opening brace.
        depth = 1
        end = tag.end()
        while depth > 0:
            depth += {"{": 1, "}": -1}.get(source[end], 0)
            end += 1
        yield re.sub(r'"[^"]*"', "", source[tag.end() : end - 1])


@pytest.mark.programs
def test_the_javascript_passes_the_type_checker():
    check_types(*javascript_files())


@pytest.mark.debug_build
def test_no_javascript_opts_out_of_type_checking():
    # In JSDoc, * and a lone ? are other spellings of `any`.
    unchecked_type = re.compile(r"\b(any|Function|Object)\b|\*|^\?$")
    assert any(any(jsdoc_types(file.read_text())) for file in javascript_files()), "found no JSDoc types"
    for file in javascript_files():
        source = file.read_text()
        assert not re.search(r"@ts-(ignore|nocheck|expect-error)", source), f"{file} suppresses type errors"
        for annotation in jsdoc_types(source):
            assert not unchecked_type.search(annotation), f"{file} needs a more precise type than `{annotation}`"
