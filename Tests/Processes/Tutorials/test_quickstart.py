"""test_quickstart.py: the README's first command works in this checkout. test_new_machine.py tries it on other machines."""
import pytest
from tutorials import output

from harness.servers import BUILT, IS_QUICK_BUILD, SANITIZE

pytestmark = [pytest.mark.essential, pytest.mark.both_builds, pytest.mark.compilers]


def test_the_first_command_kills_a_leader_and_loses_no_write():
    # The command makes the quick build itself. With any other build, it only takes the steps that follow.
    programs = "" if IS_QUICK_BUILD and not SANITIZE else BUILT
    # The script fails if a write is lost, and draws the election only after that check.
    assert "election.svg" in output("bash", "Tutorials/quickstart.sh", ETCD_PROGRAMS=programs)
