"""test_kubernetes_labs.py: the labs on extending and securing a kubeadm cluster accept their solutions, and name each typical mistake."""
import pytest
from tutorials import KUBERNETES_LABS, check_lab

pytestmark = [pytest.mark.kubernetes, pytest.mark.slow]


@pytest.mark.parametrize("lab", KUBERNETES_LABS)
def test_a_lab_on_kubernetes_accepts_solutions_and_names_mistakes(lab):
    check_lab(lab)
