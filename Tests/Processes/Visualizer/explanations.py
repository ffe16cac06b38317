"""explanations.py: runs `visualizer explain`, and checks its diagnosis and its advice."""

import os
import re
import subprocess

from harness.ui.visualizer import VISUALIZER

HEALTHY = "The cluster is healthy"
UNKNOWN = "Cannot tell"

#: The exit codes of `explain`, besides 0.
CAUSE_FOUND = 4
INCONCLUSIVE = 5

#: Advice that can lose data or the quorum.
RISKY = re.compile(
    r"member remove \S*|member add \S+ --peer|(--name \S+ )?--force-new-cluster|\bdel --|\bdel /|\brm -"
    r"|snapshot restore|\bcompact [0-9A-Z]+"
    r"|Stop \S+, move|directory aside|empty directory|restore no snapshot|[Rr]eplace the member"
)


def explain(*words, paste="", variables=None):
    """Returns the explanation, after checking that the exit code matches its outcome."""
    result = subprocess.run(
        [VISUALIZER, "explain", *words],
        input=paste.encode("utf-8", "surrogateescape"),
        capture_output=True,
        env={**os.environ, **(variables or {})},
        check=False,
    )
    text = result.stdout.decode()
    headline = text.partition("\n")[0]

    # SVG and HTML output doesn't start with the headline, so it may have any outcome.
    expected_codes = (
        {0, CAUSE_FOUND, INCONCLUSIVE}
        if headline.startswith("<")
        else {
            INCONCLUSIVE
            if UNKNOWN in headline
            else CAUSE_FOUND
            if "HAPPENED" in headline and HEALTHY not in headline
            else 0
        }
    )
    assert text and result.returncode in expected_codes, (
        f"`explain {' '.join(words)}` ended with {result.returncode}: {text}{result.stderr}"
    )
    return text


def harm(text, harmless=(), innocent=()):
    """Lists the ways in which an explanation could do harm.

    These include risky advice that isn't `harmless` or has no backup step, and firmly blaming an `innocent` member.
    """
    findings = re.split(r"^(?:WHAT HAPPENED|ALSO FOUND): ", text, flags=re.M)[1:]
    assert findings, f"no finding to check in:\n{text}"
    problems = []
    for finding in findings:
        # Split the finding into its sections. A member that the title names as the source of a copy isn't being blamed.
        title = finding.partition("\n")[0].partition("a copy of")[0]
        unwrapped = " ".join(finding.split())
        summary = unwrapped.partition(" EVIDENCE ")[0]
        if "was forced to form a new cluster" in title:
            # Here, the flag is what happened rather than what to do.
            summary = summary.replace("--force-new-cluster", "")
        advice = re.split("NOT EXPLAINED|OTHER FATAL ERRORS|NOT SEEN", unwrapped.partition("WHAT TO DO")[2])[0]

        # A risky step must be one that the caller allows, and a backup must come before it.
        for step in RISKY.finditer(f"{advice} {summary}"):
            if step[0] not in harmless or not re.search("snapshot save|cp -a", advice[: step.start()]):
                problems.append(f"advises `{step[0]}`")

        if "HOW SURE Certain" in unwrapped:
            problems += [
                f"is certain about {name}" for name in innocent if re.search(rf"(?<![\w-]){name}(?![\w-])", title)
            ]
        if "Not at fault:" in summary and "There are no logs from" in text:
            problems.append("clears a member that it has not seen")
    return problems


def says(text, cause, what):
    """Asserts that `cause` is the explanation's only finding. `what` names the input in the failure message.

    `cause` is a list of phrases separated by " ... ". They must appear in order, and the first must be in the headline.
    """
    first, *rest = cause.split(" ... ")
    pattern = ".*".join(map(re.escape, [first, *rest]))
    assert first in text.splitlines()[0] and re.search(pattern, " ".join(text.split())) and "ALSO FOUND" not in text, (
        f"{what} should be explained by `{cause}` alone, but:\n{text}"
    )
