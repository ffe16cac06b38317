"""test_shared_commands.py: the real cluster and the sandbox speak the same command language.

Both run shared_commands.txt and must print what it says. Comparing them only with each other would miss bugs in the
code they share.
"""

import pathlib
import re
import time

import pytest

from harness.members import wait_for
from harness.servers import CHECKS_TIMING
from harness.ui.cluster_page import ClusterPage, built_page
from harness.ui.live_page import LiveCluster

pytestmark = [pytest.mark.browser, pytest.mark.compilers, pytest.mark.slow, pytest.mark.timeout(3600)]

WATCH_EVENTS = ("PUT\n", "DELETE\n", "watch was canceled")


@pytest.fixture(scope="module")
def sandbox():
    with ClusterPage() as browser:
        yield browser.begin(built_page())


@pytest.fixture
def real():
    """n1 leads, as it does in the sandbox. Slow motion keeps a busy machine from causing an election."""
    cluster = LiveCluster("--slow-motion")
    wait_for(lambda: "already the leader" in cluster.attempt("transfer n1")[1], "n1 to lead")
    return cluster


def script(cluster):
    """Pairs of a command and the output that this cluster should print."""
    text = pathlib.Path(__file__).with_name("shared_commands.txt").read_text()

    # Keep this cluster's lines without their prefix, and drop comments and the other cluster's lines. Each step is then
    # "> command" followed by its output.
    text = re.sub(r"(?m)^(#|real: |sandbox: ).*\n", "", text.replace(f"\n{cluster}: ", "\n"))
    return [tuple(step.rstrip("\n").partition("\n")[::2]) for step in text.split("\n> ")[1:]]


def normalized(outputs):
    """Replaces IDs, URLs and times. Members are listed in order of their IDs, so we sort them by name instead."""
    text = re.sub(r"(?m)\b[0-9a-f]{16}\b|^[0-9a-f]+(?=, started)", "ID", "\n".join(filter(None, outputs)).rstrip("\n"))
    text = re.sub(r"(remaining\(|took = )[\d.]+\w*s", r"\1TIME", re.sub(r"http://[\d.:]+", "URL", text))
    return "\n".join(sorted(text.split("\n"))) if text.startswith("ID, ") else text


def assert_printed(steps, outputs):
    differences = [
        f"`{command}` printed {normalized(output)!r}, not {expected!r}"
        for (command, expected), output in zip(steps, outputs, strict=True)
        if normalized(output) != expected
    ]
    assert not differences, "\n".join(differences)


def simulate(sandbox, commands, **timing):
    """Returns the animation's line for each command."""
    return [line for line in sandbox.run(commands, **timing)["commands"] if not line["isAutomatic"]][1:]


def test_the_sandbox_follows_the_script(sandbox):
    steps = script("sandbox")
    lines = simulate(sandbox, [command for command, _ in steps])
    assert_printed(steps, [[output["text"] for output in line["outputs"]] for line in lines])


def test_the_real_cluster_follows_the_script(real):
    steps = script("real")
    outputs = []
    watch_step = None

    def events():
        """The current watch's events, once the last one has arrived."""
        rows = real.output()
        (command, expected) = steps[watch_step]
        received = [row for row in rows[rows.index(f"› {command}") :] if row.startswith(WATCH_EVENTS)]
        return received and expected.endswith(normalized(received[-1:])) and received

    # Watch events arrive during later commands, but the script lists them under the `watch`, so we collect them when it
    # stops.
    for number, (command, _) in enumerate(steps):
        if command == "watch stop":
            outputs[watch_step] += wait_for(events, f"the events of `{steps[watch_step][0]}`")
        elif command.startswith("watch "):
            watch_step = number
        outputs.append([real.attempt(command)[1]])
        if command.startswith("start "):
            real.roles()
    assert_printed(steps, outputs)


def test_a_command_that_only_one_cluster_has_says_so(sandbox):
    real = LiveCluster("--members", "1")
    # The sandbox ignores a leading `etcdctl` or `etcdutl`, so that pasted commands work.
    for line in simulate(sandbox, ["kubectl get pods", "commands"], gap=10):
        assert [output["text"] for output in line["outputs"]] == [
            f"Error: `{line['text'].split()[0]}` only works in the playground's terminal"
        ]
    # The sandbox and the live page keep running between commands, and neither reads scripts.
    (line,) = simulate(sandbox, ["sleep 1"], gap=10)
    for text in line["outputs"][0]["text"], real.attempt("sleep 1")[1]:
        assert "`sleep` only works in the playground's terminal; try waiting" in text
    for command in (
        "timeout n2",
        "drop n1 n2",
        "disk n1",
        "power-cut n1",
        "flip n1 log 1",
        "zero n1 db 0",
        "snapshot save x.db",
    ):
        error = f"`{command.split()[0]}` only works in the simulated cluster"
        assert error in real.cli.run(command, status=1) and error in real.attempt(command)[1]


def test_a_real_write_waits_for_two_delayed_followers_but_not_for_one(real):
    def latency():
        start = time.monotonic()
        real.run("put a 1 --endpoints=n1")
        return time.monotonic() - start

    real.run("delay n2 300")
    real.run("delay n3 300")
    two_delayed = latency()
    assert two_delayed >= 0.6, "a commit needs a round trip to one of the followers"

    # A write that waited for this delay would time out, so its success is all we need to check.
    real.run("delay n2 0")
    real.run("delay n3 60000")
    one_delayed = min(latency() for _ in range(3))
    real.run("put b 1 --endpoints=n1")
    assert real.run("get b --consistency=s --endpoints=n3") == "", "n3 shouldn't have received the write yet"
    assert [fault[:2] for fault in real.faults()] == ["n3"] and (one_delayed < 0.3 or not CHECKS_TIMING)
    print(f"a write takes {one_delayed:.3f} s with one delayed follower and {two_delayed:.3f} s with two")


def test_a_simulated_write_waits_for_two_delayed_followers_but_not_for_one(sandbox):
    faults = ["heal", "delay n3 200", "delay n2 200", "delay n3 0", "delay n3 200", "heal"]
    commands = [command for fault in faults for command in (fault, "put a 1 --endpoints=n1")]
    lines = simulate(sandbox, commands, gap=1000)[1::2]
    assert [line["outputs"][0]["text"] for line in lines] == ["OK"] * len(faults)
    latencies = [line["outputs"][0]["time"] - line["time"] for line in lines]
    print(f"the writes take {latencies} ms")

    # Only the third and fifth puts have both followers delayed, which adds 200 ms in each direction.
    assert [latency - latencies[0] for latency in latencies] == pytest.approx([0, 0, 400, 0, 400, 0], abs=20)


def test_tab_completes_commands_keys_and_flags_in_the_sandbox(sandbox):
    sandbox.visit("sandbox&do=0:timeout n1&do=1500:put color red&do=1600:put colt 1&at=3000")
    sandbox.click("#command-input")
    for typed, completed in (
        ("ge", "get "),
        ("c", " col"),
        ("o", "color "),
        ("--end", "--endpoints="),
        ("f", "follower "),
    ):
        sandbox.type(typed)
        sandbox.press("Tab")
        sandbox.wait_for(f"document.getElementById('command-input').value.endsWith('{completed}')")
    sandbox.press("Enter")
    sandbox.settle()
    sandbox.wait(1000)
    assert sandbox.texts("#output div")[-2:] == ["› get color --endpoints=follower", "color\nred"]
