"""test_tutorials.py: runs the commands in each tutorial, and compares their output with what the page shows.

To write the real output into a page, run `Tutorials/book/run --record 02`.
"""

import pytest
from drawn_runs import drawing
from tutorials import PAGES, check_page

pytestmark = pytest.mark.slow

#: Tutorials that need more than `Tests/run.sh debug` installs: etcd3gw, promtool and Kubernetes.
MARKS = {"12": pytest.mark.programs, "18": pytest.mark.programs, "21": [pytest.mark.kubernetes, pytest.mark.namespaces]}
NAMES = [page.removeprefix("tutorials/") for page in PAGES if page.startswith("tutorials/")]
#: What the timelines of the recovery tutorials must say. CI draws these two, and the pre-release check draws them all.
LOSSES = {
    "06": "A restore lost 3 acknowledged writes. Writes were unavailable for about",
    "07": "Forcing a new cluster lost",
}


@pytest.mark.essential
@pytest.mark.parametrize("name", NAMES[:7])
def test_a_first_tutorial_works(name):
    """The diagrams depend on the version of Graphviz, so only the next test compares them."""
    check_page(f"tutorials/{name}", "--ignore-diagrams")


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=MARKS.get(name[:2], pytest.mark.generated)) for name in NAMES]
)
def test_a_tutorial_shows_what_happens(name):
    if name[:2] not in LOSSES:
        check_page(f"tutorials/{name}")
        return
    with drawing() as recording:
        check_page(f"tutorials/{name}", ETCD_PROGRAMS=recording.binaries)
    assert LOSSES[name[:2]] in " ".join(recording.timelines[-1].split())


@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=() if name.startswith("06") else pytest.mark.prerelease)
        for name in NAMES
        if "kubernetes" not in name  # That one runs in a shell on a node.
    ],
)
@pytest.mark.programs
def test_a_tutorial_can_be_resumed_in_a_new_terminal_at_any_block(name):
    """The same run checks that the tutorial is drawn truthfully."""
    with drawing() as recording:
        check_page(f"tutorials/{name}", "--resume", ETCD_PROGRAMS=recording.binaries)


@pytest.mark.prerelease
@pytest.mark.kubernetes
@pytest.mark.namespaces
def test_the_kubernetes_tutorial_is_drawn_truthfully():
    with drawing() as recording:
        check_page("tutorials/21-kubernetes.md", ETCD_PROGRAMS=recording.binaries)
    assert "restored to revision" in " ".join(recording.timelines)
