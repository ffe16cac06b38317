"""test_code.py: the code behind each step, for real servers and in the browser.

CodeTests.swift checks which line each kind of step leads to. Here we check that a user can get there: from `draw`, by
clicking a step in an SVG, and with the code pane of a replay. The stories and the live page have their own test files.
"""

import re
import subprocess
from pathlib import Path

import pytest
from piped_prompt import Prompt

from harness.generated import check_generated
from harness.servers import CHECKOUT, ETCDCTL, Server
from harness.ui.browser import Browser
from harness.ui.visualizer import printed, visualizer


def highlighted_lines(text):
    """Returns the lines that a tour marks, as they are in the source tree."""
    lines = []
    for path, listing in re.findall(r"(?ms)^[\w.]+, (Sources/\S+)\n(.*?)(?=^──|\Z)", text):
        source = Path(CHECKOUT, path).read_text().splitlines()
        lines += [source[int(number) - 1].strip() for number in re.findall(r"▶ +(\d+)", listing)]
    return "\n".join(lines)


@pytest.mark.generated
def test_the_readmes_example_is_real_output():
    command = "demo vote-survives-crash --code"
    tour = printed(*command.split())
    parts = [r"(?m)^6  n1 refused .*\n +→ .*\n", r"(?s) +// First, is the vote.*?▶[^\n]*\n"]
    example = "".join(f"...\n{re.search(part, tour)[0]}" for part in parts)
    block = f"<!-- code example -->\n```console\n$ visualizer {command}\n{example}```\n"

    readme = Path(CHECKOUT, "README.md").read_text()
    start = readme.index("<!-- code example -->")
    end = readme.index("<!-- /code example -->")
    check_generated("README.md", readme[:start] + block + readme[end:])


@pytest.mark.debug_build
def test_draw_leads_from_a_write_to_the_quorum_count():
    with Prompt("code") as prompt:
        prompt.until("put a 1", "OK")
        assert "log.term(at: index) == term" in highlighted_lines(prompt.type("draw write a --code"))


@pytest.mark.debug_build
def test_a_run_without_a_rule_has_no_code(tmp_path):
    trace = tmp_path / "run.ndjson"
    visualizer("demo", "--without-rule", "compare-logs", "--format", "ndjson", "--output", trace)
    text = printed("election", trace, "--code")
    assert "rule is switched off" in text and ".swift" not in text


@pytest.mark.debug_build
def test_a_denied_read_leads_to_the_permission_check(tmp_path):
    traces = str(tmp_path)
    server = Server("ours", flags=["--trace-dir", traces]).start()

    def etcdctl(command):
        arguments = [ETCDCTL, "--endpoints", server.address, *command.split()]
        return subprocess.run(arguments, capture_output=True, text=True, check=False).stderr

    for command in ("user add root:secret", "user add guest:secret", "auth enable"):
        etcdctl(command)
    assert "permission denied" in etcdctl("--user guest:secret get a --consistency=s")
    server.stop()
    assert "auth.rejection(" in highlighted_lines(printed("read", "a", traces, "--code"))


@pytest.fixture(scope="module")
def browser():
    with Browser() as chromium:
        yield chromium


def is_in_view(browser, selector):
    """Whether the middle of an element is on the screen, and nothing covers it."""
    return browser.evaluate(f"""(() => {{
        const node = document.querySelector('{selector}');
        const box = node.getBoundingClientRect();
        return node.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2));
    }})()""")


@pytest.mark.browser
def test_clicking_a_step_in_an_svg_scrolls_to_its_code(browser, tmp_path):
    visualizer("demo", "split-vote", "--code", "--output", tmp_path / "vote.svg")
    browser.load(f"file://{tmp_path}/vote.svg", "document.readyState === 'complete'")
    browser.click('a[href="#Raft.grantsVote"]')
    heading = "[...document.querySelectorAll('text')].find((text) => text.textContent === 'Raft.grantsVote')"
    browser.wait_for(f"{heading}.getBoundingClientRect().top < 200")


@pytest.mark.browser
@pytest.mark.parametrize("size", [(1440, 900), (390, 760)], ids=["laptop", "phone"])
def test_a_replays_code_opens_from_the_keyboard_and_follows_the_steps(browser, tmp_path, size):
    visualizer("demo", "vote-survives-crash", "--output", tmp_path / "vote.html")
    browser.resize(*size)
    browser.load(f"file://{tmp_path}/vote.html", "Boolean(window.viewer)")
    assert browser.evaluate("document.getElementById('code').hidden")

    browser.press("s")
    for _ in range(30):
        if "rejects" in browser.text('#code [aria-current="true"]'):
            break
        browser.press("ArrowRight")
    assert browser.text("#code h3") == "Raft.grantsVote"
    assert browser.text("#code mark code") == "guard isFree else { return false }"
    assert browser.text("#code mark .code-keyword").split() == ["guard", "else", "return", "false"]
    assert is_in_view(browser, "#code mark")

    browser.press("Escape")
    assert browser.evaluate("document.getElementById('code').hidden")
