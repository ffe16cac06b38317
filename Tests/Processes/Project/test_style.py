"""test_style.py: the rules for the text of the code. Tests/Modules/Architecture has those that are our own."""

import os
import subprocess
from pathlib import Path

import pytest

from harness.servers import CHECKOUT

FOLDERS = ["Sources", "Tests", "Tutorials", "Visualizer"]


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
    files = [file for folder in FOLDERS for file in Path(CHECKOUT, folder).rglob("*") if file.is_file()]
    programs = [file for file in files if not file.suffix and file.read_bytes().startswith(b"#!/usr/bin/env python")]
    subprocess.run(
        ["ruff", *command, "--config", "Tests/pyproject.toml", *FOLDERS, *programs], cwd=CHECKOUT, check=True
    )


@pytest.mark.debug_build
def test_the_labs_package_passes_mypy():
    subprocess.run(["mypy", "--config-file", "Tests/pyproject.toml"], cwd=CHECKOUT, check=True)


@pytest.mark.programs
@pytest.mark.parametrize("command", [["fmt", "--check"], ["lint"]], ids=["fmt", "lint"])
def test_the_javascript_passes_deno(command, tmp_path):
    environment = {**os.environ, "DENO_DIR": str(tmp_path), "DENO_NO_UPDATE_CHECK": "1", "LD_PRELOAD": ""}
    subprocess.run(["deno", *command, "-c", ".deno.json"], cwd=CHECKOUT, env=environment, check=True)
