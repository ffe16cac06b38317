"""test_kubernetes_lesson.py: lesson 12 shows what really happens on the nodes of a kubeadm cluster."""
import pytest
from tutorials import KUBERNETES_LESSON, check_page

pytestmark = [pytest.mark.kubernetes, pytest.mark.slow]


def test_the_lesson_on_kubernetes_shows_what_happens():
    check_page(KUBERNETES_LESSON)
