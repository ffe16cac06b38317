"""test_mutation.py: the parts of plant.py that need no build. A clause that it overlooks would silently go untested."""

import pytest
from mutation import exemptions
from mutation.mutants import clauses, core_mutants, mutants_in, with_switches

pytestmark = pytest.mark.debug_build

PATH = "Sources/Consensus/Raft/Example.swift"


@pytest.mark.parametrize(
    "source, expected",
    [
        ("guard a else { return }", "guard mutantProbe(0, true, a) else { return }"),
        ("if a { return }", "if mutantProbe(1, true, mutantProbe(0, false, a)) { return }"),
        ("if let a, f(a, b) {", "if let a, mutantProbe(0, true, f(a, b)) {"),
        (
            "guard a,  // why, or else\n    b\nelse {",
            "guard mutantProbe(0, true, a),  // why, or else\n    mutantProbe(1, true, b)\nelse {",
        ),
        (
            '} else if let a, a.contains(where: { $0 == "{," }) {',
            '} else if let a, mutantProbe(0, true, a.contains(where: { $0 == "{," })) {',
        ),
        ("func end(if isLast: Bool, into buffer: Buffer) {", None),
        ("// if a {", None),
        ("if trace.isOn { report() }", None),
    ],
)
def test_each_boolean_clause_gets_a_switch(source, expected):
    mutants = mutants_in(PATH, source + "\n", clauses)
    assert with_switches(source, mutants) == (expected or source)


def test_a_name_survives_moved_and_rewrapped_lines():
    before = "func vote() {\n    if a || b { x() }\n    if a || b { y() }\n}\n"
    after = "\n\nprivate mutating func vote() {\n    if a\n        || b { x() }\n    if a || b { y() }\n}\n"
    for source in before, after:
        names = [mutant.name for mutant in mutants_in(PATH, source, clauses)]
        assert names == ["vote: a || b", "vote: always a || b", "vote: a || b #2", "vote: always a || b #2"]


@pytest.mark.parametrize("reason", ["", "        hard to test\n"])
def test_an_exemption_needs_an_accepted_reason(reason):
    with pytest.raises(ValueError, match="must start with"):
        exemptions.parse("Raft", "Example.swift\n    vote: a\n" + reason)


def test_every_exemption_names_a_clause_that_exists():
    reasons = exemptions.read()
    assert reasons
    assert not exemptions.stale(reasons, core_mutants(clauses)), (
        "check that the reason still holds, and update it (Tests/mutation.md)"
    )
