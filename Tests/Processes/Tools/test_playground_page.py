"""test_playground_page.py: `playground --page` and `playground replay`, in Chromium and with requests that a browser would never send.

Set ETCD_PICTURES to a folder to keep screenshots.
"""
import http.client
import json
import os
import re
import socket
import subprocess
import time

import pytest

from harness.members import wait_for
from harness.servers import JUDGES_TIMES
from harness.ui.browser import Browser
from harness.ui.playground import PLAYGROUND, Desk


class Playground:
    """A prompt with a page. It reads its commands from a pipe."""

    def __init__(self):
        self.desk = Desk()
        self.process = self.desk.spawn([PLAYGROUND, "--page"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.address = self.read_until("/?token=").split()[-1]
        self.port, self.token = re.fullmatch(r"http://127\.0\.0\.1:(\d+)/\?token=([0-9a-f]{32})", self.address).groups()

    def read_until(self, text):
        while text not in (line := self.process.stdout.readline()):
            assert line and not line.startswith("Error"), f"the prompt should print `{text}`, not `{line}`"
        return line

    def type(self, command, reply):
        print(command, file=self.process.stdin, flush=True)
        return self.read_until(reply)

    def request(self, target, body=None, **headers):
        """Returns the status and the text of the response. TOKEN in the target stands for the token."""
        connection = http.client.HTTPConnection("127.0.0.1", int(self.port), timeout=120)
        connection.request("GET" if body is None else "POST", target.replace("TOKEN", self.token), body, headers)
        with connection.getresponse() as response:
            return response.status, response.read().decode()

    def faults(self):
        return re.findall(r"^n\d: .*", self.desk.run("status"), re.M)

    def close(self):
        self.process.stdin.close()
        return self.process.wait()


@pytest.fixture
def live():
    return Playground()


@pytest.fixture(scope="module")
def chromium():
    with Browser() as browser:
        yield browser


@pytest.fixture
def browser(chromium):
    yield chromium
    chromium.reset()


def test_the_page_refuses_strangers_and_other_commands(live):
    """Without the token, from another site, or with another command, nothing happens. Other addresses of the machine do not connect."""
    assert live.request("/data?token=TOKEN")[0] == live.request("/?token=TOKEN", Host=f"localhost:{live.port}")[0] == 200, "the right address"
    for path, body in (("/", None), ("/data", None), ("/command", "kill n1")):
        for query in ("", "?token=", "?token=" + "0" * 32, "?token=" + live.token[:-1], "?token=TOKEN0"):
            status, text = live.request(path + query, body)
            assert status == 403 and live.token not in text, f"{path}{query} has the status {status}"
        for headers in ({"Host": f"example.com:{live.port}"}, {"Host": f"127.0.0.1.example.com:{live.port}"}, {"Origin": "http://example.com"},
                        {"Origin": "null"}, {"Origin": "http://127.0.0.1:1", "Sec-Fetch-Site": "same-site"}):
            assert live.request(path + "?token=TOKEN", body, **headers)[0] == 403, f"{path} accepts {headers}"
    for body in ("put a b", "stop n1", "remove n1", f"replay {live.desk.directory}/x.html", "draw election", "", b"\xff\0", "help"):
        assert live.request("/command?token=TOKEN", body)[0] == 400, f"the page accepts `{body}`"
    for body in ("kill", "kill n9", "kill n1 n2", "slow-disk n1 -1", "slow-disk n1 " + "9" * 30):
        assert live.request("/command?token=TOKEN", body)[0] == 409, f"`{body}` should fail"
    assert live.request("/command?token=TOKEN", "kill n1" + " " * 300)[0] == 413, "a long body should be rejected"
    assert live.request("/command?token=TOKEN&kill%20n1")[0] == 403 and live.request("/command?token=TOKEN")[0] == 404, "GET runs no command"
    # A server that listens on all addresses would accept this one too.
    with socket.socket() as other:
        assert other.connect_ex(("127.0.0.2", int(live.port))) != 0, "the page should listen on 127.0.0.1 only"
    assert len(live.desk.processes()) == 3, "all members should still run"
    assert "takes no command" in live.desk.run("status --page", status=1), "--page needs a prompt"


def press(browser, button, member, reply):
    browser.choose("#target", member)
    browser.click(f"#{button}")
    browser.wait_for("!document.getElementById('reply').textContent.endsWith('…')")
    assert reply in browser.text("#reply"), f"the button `{button}` replies: {browser.text('#reply')}"


@pytest.mark.browser
def test_each_button_has_the_effect_of_its_command(live, browser):
    browser.open(live.address)
    press(browser, "kill", "n2", "killed")
    assert not live.desk.processes("n2") and len(live.desk.processes()) == 2, "only the process of n2 should have ended"
    browser.wait_for("document.querySelector('.stage').textContent.includes('down')")
    browser.keep_picture("killed")
    # Without a majority, `start` must not keep the next button waiting.
    for button, member, reply in (("kill", "n1", "killed"), ("kill", "n3", "killed"), *(("start", f"n{n}", "Started") for n in (1, 2, 3))):
        press(browser, button, member, reply)
    wait_for(lambda: "leader " in live.desk.run("status") and "down" not in live.desk.run("status"), "the members to serve again")
    browser.choose("#peer", "n3")
    healed = live.desk.run("heal").strip()
    for button, command in (("pause", "pause n1"), ("slow-disk", "slow-disk n1 200"), ("isolate", "isolate n1"), ("cut", "cut n1 n3")):
        reply, wanted = live.desk.run(command).strip(), live.faults()
        press(browser, "heal", "n1", healed)
        assert wanted and not live.faults(), f"`heal` should end {wanted}"
        press(browser, button, "n1", reply)
        assert live.faults() == wanted, f"the button `{button}` causes {live.faults()}, and the command {wanted}"
        live.desk.run("heal")


@pytest.mark.browser
def test_the_page_opens_with_the_members_and_their_leader(live, browser):
    browser.load(live.address, "document.querySelectorAll('.member').length === 3 && Boolean(document.querySelector('.is-leader'))")
    browser.keep_picture("ring")


def delay(live, browser, key):
    """Writes a key at the prompt, and returns the seconds until the page shows it."""
    live.type(f"put {key} blue", "ok")
    begin = time.monotonic()
    browser.wait_for(f"document.querySelector('.keys').textContent.includes({json.dumps(key)})")
    return time.monotonic() - begin


@pytest.mark.browser
@pytest.mark.benchmark
def test_a_write_appears_without_a_reload_also_under_load(live, browser):
    """Earlier keys and the leader stay when their events are no longer the newest."""
    browser.open(live.address)
    idle = max(delay(live, browser, f"idle{number}") for number in range(3))
    live.type("load", "per second")
    traces = next(os.path.join(folder, "trace") for folder, names, _ in os.walk(live.desk.directory) if "trace" in names)
    wait_for(lambda: sum(entry.stat().st_size for entry in os.scandir(traces)) > 8_000_000, "long traces")
    busy = max(delay(live, browser, f"busy{number}") for number in range(5))
    browser.keep_picture("load")
    text, count = browser.text(".stage"), json.loads(live.request("/data?token=TOKEN")[1])[0]["futures"][0]["count"]
    assert "idle0" in text and "leader" in text and count < 4000, f"the page has {count} events, and shows: {text[:600]}"
    live.type("load stop", "longest time")
    assert max(idle, busy) < 1 or not JUDGES_TIMES, f"a write appears after {idle:.2f} s, under load after {busy:.2f} s"
    print(f"a write appears after at most {idle:.2f} s, under load {busy:.2f} s")


@pytest.mark.browser
def test_a_replay_opens_from_the_disk_and_ends_with_the_last_write(live, browser):
    path = os.path.join(live.desk.directory, ".run.html")
    live.type("put aLastKey blue", "ok")
    wait_for(lambda: "aLastKey" in live.request("/data?token=TOKEN")[1], "the write in the traces")
    assert "must end in .html" in live.desk.run("replay n1", status=1), "the name of the file should be checked"
    live.desk.run(f"replay {path}")
    browser.open("file://" + path)
    browser.click("#last")
    browser.wait_for("document.querySelector('.keys').textContent.includes('aLastKey')")
    assert browser.evaluate("document.getElementById('live').hidden"), "a file should have no buttons for faults"


def test_the_end_of_the_prompt_ends_the_members_that_a_button_has_started(live):
    for command in ("kill n1", "start n1"):
        assert live.request("/command?token=TOKEN", command)[0] == 200, f"`{command}` should work"
    assert live.close() == 0, "the prompt should end normally"
    wait_for(live.desk.is_clean, "the end of all members")
