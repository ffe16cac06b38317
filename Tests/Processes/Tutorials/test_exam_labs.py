"""test_exam_labs.py: the labs on repairing a kubeadm cluster accept their solutions, and name each typical mistake."""
import pytest
from tutorials import EXAM_LABS, check_lab

pytestmark = [pytest.mark.kubernetes, pytest.mark.slow]


@pytest.mark.parametrize("lab", EXAM_LABS)
def test_an_exam_lab_accepts_solutions_and_names_mistakes(lab):
    check_lab(lab)
