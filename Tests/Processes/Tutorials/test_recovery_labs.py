"""test_recovery_labs.py: the labs on backups, lost members and upgrades accept their solutions, and name each typical mistake."""
import pytest
from tutorials import RECOVERY_LABS, check_lab

# A lab chooses its ports itself, and could take one that another test has reserved.
pytestmark = [pytest.mark.own_network, pytest.mark.slow]


@pytest.mark.parametrize("lab", RECOVERY_LABS)
def test_a_lab_on_recovery_accepts_solutions_and_names_mistakes(lab):
    check_lab(lab)
