"""test_quickstart.py: runs the README's commands in this checkout.

test_new_machine.py tries the same command on machines that lack its prerequisites.
"""

import re
from pathlib import Path

import pytest
from tutorials import output, run

from harness.servers import BUILT, CHECKOUT, IS_DEBUG_BUILD, SANITIZE, program

README = Path(CHECKOUT, "README.md").read_text()


@pytest.mark.debug_build
@pytest.mark.both_builds
@pytest.mark.compilers
def test_the_first_command_kills_a_leader_and_loses_no_write():
    # The script makes the debug build itself. When we test any other build, it skips that step.
    programs = "" if IS_DEBUG_BUILD and not SANITIZE else BUILT
    # The script fails if a write is lost, and draws the election only after that check.
    assert "election.svg" in output("bash", "Tutorials/quickstart.sh", ETCD_PROGRAMS=programs)


@pytest.mark.debug_build
def test_the_first_command_works_with_a_macs_limits(like_macos):
    assert "election.svg" in output("bash", "Tutorials/quickstart.sh", ETCD_PROGRAMS=BUILT)


def readme_block(language):
    return README.split(f"```{language}\n")[1].partition("```")[0]


@pytest.mark.debug_build
def test_the_readme_starts_with_the_two_commands_that_we_test():
    """The first is tested above, .ci/run starts with the second, and Platforms runs both on fresh systems."""
    commands = [line.partition("#")[0].strip() for line in readme_block("sh").splitlines()]
    assert commands == ["bash Tutorials/quickstart.sh", "bash Tests/run.sh"]


@pytest.mark.debug_build
@pytest.mark.own_network
def test_the_readmes_transcript_works_when_typed_in_order(tmp_path):
    transcript = readme_block("console")
    # Turn the transcript's `$` lines into a script that uses the binaries under test. It stops at the first command
    # that fails, and takes a moment to type each one.
    script = "\nsleep 1\n".join(re.findall(r"(?m)^\$ (.*)", transcript)).replace("$PWD/.build/debug", BUILT)
    printed = output("bash", "-ec", script, folder=tmp_path, PLAYGROUND_DIR=str(tmp_path))
    assert "put color green" in (tmp_path / "run.svg").read_text().replace("&#160;", " ")

    # The leaders and times vary, but the episodes don't. From each `[1] n2 ...` line, compare the words after the
    # member's name, up to the first digit.
    assert (episodes := re.findall(r"\[\d\] (?:n\d )?(\D+)\b", transcript))
    assert [episode for episode in episodes if episode.splitlines()[0] not in printed] == [], printed


@pytest.mark.prerelease
def test_a_read_that_times_out_is_not_reported_as_a_lost_write(tmp_path):
    for name in "etcd", "etcdctl":
        (tmp_path / name).symlink_to(program(name))
    # This wrapper makes `playground kill` kill two members. That loses quorum, so the keys can't be read back.
    (tmp_path / "playground").write_text(
        '#!/bin/sh\nif [ "$1" = kill ]; then "$REAL" kill n1; set kill n2; fi\nexec "$REAL" "$@"\n'
    )
    (tmp_path / "playground").chmod(0o755)
    status, printed = run("bash", "Tutorials/quickstart.sh", ETCD_PROGRAMS=str(tmp_path), REAL=program("playground"))
    assert status == 1 and "timed out" in printed and "missing" not in printed, printed
