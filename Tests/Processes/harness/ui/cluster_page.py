"""cluster_page.py: builds and drives the page that simulates a cluster in the browser.

The copy in Visualizer/Pictures may be older than the sources, so it cannot show that they work. The tests therefore
build their own page, without optimization. ETCD_PAGE names another one, such as the result of
`Visualizer/Page/Browser/build`.
"""

import fcntl
import json
import os
import re
import shutil
import subprocess

from harness.servers import CHECKOUT, work_directory
from harness.ui.browser import Browser

SIZES = {"phone": (390, 760), "laptop": (1440, 820), "projector": (1280, 720)}
#: When `run` enters its first line, which leaves time for n1's election.
FIRST_COMMAND_MS = 700
#: A JavaScript condition that holds once the page has finished its work.
SETTLED = "['ready', 'failed'].includes(document.body?.dataset.state)"
#: Holds unless the story's current step has a `site` that no event so far leads to.
IS_SITE_REACHED = """(({ story, stepIndex, stepResult: { animation, end } }) => {
    const name = story.steps[stepIndex].site;
    if (!name) return true;
    const events = animation.chapter.events.filter((event) => event.number <= animation.eventAt(end));
    return events.some((event) => event.site === name);
})(site.storyPlayer)"""


def built_page():
    """Builds the page and returns its path.

    The first call after a change compiles for minutes, and calls in other processes wait for it.
    """
    if page := os.environ.get("ETCD_PAGE"):
        return os.path.abspath(page)
    script = f"{CHECKOUT}/Visualizer/Page/Browser/build"
    with open(script) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        # Other tests wait for this build, so we only lower its priority a little.
        built = subprocess.run(["nice", "-n", "2", script, "--quick"], capture_output=True, text=True)
        assert built.returncode == 0, "\n".join(
            line for line in built.stderr.splitlines() if "error: " in line or "build: " in line
        )
        # The next call writes the file again, perhaps while a browser reads it.
        return shutil.copy(f"{CHECKOUT}/.build/browser/cluster.html", work_directory())


class ClusterPage(Browser):
    def begin(self, page, address="stories"):
        """Opens the page with reduced motion, so that steps finish instantly and the sandbox starts paused."""
        self.page = page
        self.reset()
        self.motion("reduce")
        self.resize(*SIZES["projector"])
        self.load_at(address)
        return self

    def load_at(self, address):
        self.load(f"file://{self.page}#{address}", SETTLED)

    def visit(self, address):
        """Changes the address without loading the page again."""
        self.evaluate(
            f"history.replaceState(null, '', {json.dumps('#' + address)}); dispatchEvent(new Event('hashchange'))"
        )
        self.wait_for(SETTLED)

    def use_size(self, size):
        """Resizes the window to one of SIZES, and waits two frames for the page to redraw."""
        self.resize(*SIZES[size])
        self.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")

    def settle(self):
        """Waits for the page to finish its work, and checks that it shows no error."""
        self.wait_for(SETTLED)
        assert self.text("#problem:not([hidden])") == ""

    def motion(self, value):
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-reduced-motion", "value": value}])

    def run(self, lines, gap=700, rest=1000, **setup):
        """Enters a line every `gap` ms into a cluster that n1 leads.

        Returns what Animation.swift reports, without the replay.
        """
        actions = [[0, "timeout n1"]] + [[FIRST_COMMAND_MS + gap * number, line] for number, line in enumerate(lines)]
        scenario = {"setup": {"members": 3, "seed": 1, "style": "etcd", **setup}, "actions": actions}
        return self.evaluate(f"""site.player.simulator.animation({json.dumps(scenario)}, {actions[-1][0]}, {rest})
            .then((animation) => ({{
            ...animation.sandbox, replay: null,
            isPrinted: !JSON.stringify(animation.sandbox).includes("cannot print") }}))""")

    def tell(self, name, count):
        """Clicks through the first `count` steps of a story, checking each one's text and highlights."""
        self.visit(f"story={name}")
        for step in range(1, count + 1):
            self.wait_for(f"document.body.dataset.step === '{step}' || document.body.dataset.state === 'failed'")
            self.settle()
            # Look for missing values, unfilled placeholders and unrendered markup.
            assert not re.search(r"undefined|[{}`*|]|cannot print", self.text("main > :not([hidden])")), (
                f"{name} {step}: {self.text('#caption')}"
            )
            missed = self.evaluate(
                "site.player.ring.scene.targets.filter((target) => site.player.ring.find(target).length === 0)"
            )
            assert not missed, f"{name} {step} points at nothing"
            assert self.evaluate(IS_SITE_REACHED), f"{name} {step} names code that hasn't decided anything"
            for size in SIZES if os.environ.get("ETCD_PICTURES") else []:
                self.use_size(size)
                self.keep_screenshot(f"{size}-{name}-{step:02}")
            if step < count:
                self.click("#next")
                # A step that asks the reader a question takes a second click.
                if self.evaluate("document.body.matches('.is-asking')"):
                    self.settle()
                    self.click("#next")

    def wait(self, milliseconds):
        """Moves the slider forward, which is faster than watching."""
        self.evaluate(f"""{{ const slider = document.getElementById("time");
            slider.max = 1e9; slider.value = site.sandbox.time + {milliseconds};
            slider.dispatchEvent(new Event("input")); }}""")
        self.settle()
        self.wait_for("site.sandbox.drawnTime === site.sandbox.time")

    def role(self, name):
        return self.text(f'.member[data-name="{name}"] .role-label')

    def use_menu(self, name, command, then=10):
        """Picks a command from a member's menu, and advances the simulation by `then` milliseconds."""
        self.click(f'.member[data-name="{name}"] .member-circle')
        self.click(f'#menu [data-command="{command}"]')
        self.settle()
        self.wait(then)
