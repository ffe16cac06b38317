"""test_quickstart.py: the README's first command works in this checkout. test_new_machine.py tries it on other machines."""
import pytest
from tutorials import output

pytestmark = [pytest.mark.essential, pytest.mark.compilers]


def test_the_first_command_kills_a_leader_and_loses_no_write():
    assert "No confirmed write was lost" in output("bash", "Tutorials/quickstart.sh")
