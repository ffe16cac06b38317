"""test_browser_build.py: the members compile to WebAssembly, and behave there exactly as in the native program."""

import os
import re

import pytest
from replay_tables import DATA

from harness.ui.cluster_page import ClusterPage, built_page
from harness.ui.visualizer import demos, printed

pytestmark = [pytest.mark.browser, pytest.mark.compilers, pytest.mark.slow, pytest.mark.timeout(3600)]


@pytest.fixture(scope="module")
def page():
    return built_page()


@pytest.fixture
def browser(page):
    with ClusterPage() as browser:
        yield browser.begin(page)


def test_the_sources_compile_for_the_browser(page):
    assert os.path.getsize(page) > 0


@pytest.mark.parametrize("seeds", [[999_999_937], pytest.param([1, 2], marks=pytest.mark.prerelease)])
def test_the_demos_have_the_traces_and_replays_of_the_native_program(browser, seeds):
    large_numbers = set()
    for demo in demos():
        for seed in seeds:
            wasm = browser.evaluate(f"site.player.simulator.ask('trace {demo} {seed}')")
            native = printed("demo", demo, "--seed", seed, "--format", "ndjson")
            # The simulator writes the events in its own order, and the visualizer in that of their causes.
            differences = set(wasm.splitlines()) ^ set(native.splitlines())
            assert wasm.count("\n") == native.count("\n") > 20 and not differences, (
                f"{demo} with seed {seed}: {sorted(differences)[:2] or wasm[:200]}"
            )
            large_numbers |= {number for number in re.findall(r"\b\d{10,}\b", wasm) if int(number) >= 2**32}

        # The replays are long, so compare only the text around the first difference to keep a failure readable.
        wasm = browser.evaluate(f"site.player.simulator.ask('replay {demo} 1')")
        native = f"[{','.join(DATA.findall(printed('demo', demo, '--format', 'html')))}]"
        mismatch = len(os.path.commonprefix([wasm, native]))
        assert wasm[max(0, mismatch - 60) : mismatch + 60] == native[max(0, mismatch - 60) : mismatch + 60], (
            f"the replay of {demo}"
        )

    # An `Int` has 32 bits in the browser, so make sure the comparison covered numbers that don't fit in one.
    assert len(large_numbers) > 30, f"the traces have only {len(large_numbers)} numbers above 2^32"
