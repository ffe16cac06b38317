"""test_differential_mutants.py: test_differential.py's comparison catches deliberately injected bugs (mutant.py)."""

import pytest

from harness.checkers import comparison
from harness.checkers.comparison import Coverage, Difference, Run
from harness.faults.mutant import MISTAKES

pytestmark = [pytest.mark.prerelease, pytest.mark.etcd, pytest.mark.slow]


def test_the_proxy_itself_causes_no_difference():
    # "real!NAME" is etcd behind a proxy that injects the bug NAME. Each run uses seed 1.
    Run(["real", "real!nothing"], 1, Coverage()).go(300)


@pytest.mark.parametrize("mistake", [name for name in MISTAKES if name != "nothing"])
def test_a_planted_mistake_is_detected(mistake, monkeypatch):
    monkeypatch.setattr(comparison, "PATIENCE", 5)  # One of the mistakes loses events, for which the comparison waits.
    run = Run(["real", f"real!{mistake}"], 1, Coverage())
    with pytest.raises(Difference) as raised:
        run.go(getattr(MISTAKES[mistake], "steps", 3000))
    print(f"a server that {MISTAKES[mistake].__doc__}: {raised.value!s:.150}")


@pytest.mark.releases
def test_etcd_3_4_is_told_from_etcd_3_5(monkeypatch):
    monkeypatch.setattr(comparison, "PATIENCE", 5)
    run = Run(["real", "old"], 1, Coverage())
    with pytest.raises(Difference):
        run.go(3000)
