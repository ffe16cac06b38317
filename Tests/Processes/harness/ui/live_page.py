"""live_page.py: runs `playground --page`, and talks to it over HTTP or through Chromium."""

import http.client
import json
import os
import re
import subprocess

from harness.members import wait_for
from harness.ui.browser import Browser
from harness.ui.playground import PLAYGROUND, PlaygroundCLI


class LiveCluster:
    """A playground with a page. It runs in an empty directory, so any file that it writes there stands out."""

    def __init__(self, *options, host="127.0.0.1", launcher=()):
        """`host` is what the printed URL must name, and `launcher` is a command that wraps the playground."""
        self.address = "127.0.0.1"
        self.introduction = ""
        self.cli = PlaygroundCLI()
        self.directory = self.cli.directory + "-cwd"
        os.mkdir(self.directory)
        self.process = self.cli.spawn(
            [*launcher, PLAYGROUND, "--page", *options],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            cwd=self.directory,
        )
        while "/?token=" not in (line := self.process.stdout.readline()):
            assert line, "the playground exited without printing the page's URL"
            self.introduction += line
        self.url = line.split()[-1]
        port, self.token = re.fullmatch(rf"http://{re.escape(host)}:(\d+)/\?token=([0-9a-f]{{32}})", self.url).groups()
        self.port = int(port)

    def request(self, target, body=None, **headers):
        """Returns the response's status and text. TOKEN in the target stands for the token."""
        connection = http.client.HTTPConnection(self.address, self.port, timeout=120)
        body = body.encode() if isinstance(body, str) else body
        connection.request("GET" if body is None else "POST", target.replace("TOKEN", self.token), body, headers)
        with connection.getresponse() as response:
            return response.status, response.read().decode()

    def attempt(self, line):
        """Submits a prompt command, and returns the HTTP status and text."""
        return self.request("/command?token=TOKEN", line)

    def run(self, line):
        """Submits a prompt command that must succeed, and returns its output."""
        status, text = self.attempt(line)
        assert status == 200, f"`{line}` failed with {status}: {text}"
        return text

    def retry(self, line):
        """For idempotent commands, which an election or a stall on a busy machine can interrupt."""
        wait_for(lambda: self.attempt(line)[0] == 200, f"`{line}` to succeed")

    def output(self):
        return [row["text"] for row in json.loads(self.request("/output?token=TOKEN")[1])["rows"]]

    def roles(self):
        """Waits for a leader with two followers, and returns their names, the leader's first."""

        def find():
            status = self.run("status")
            leaders, followers = (re.findall(rf"(?m)^(n\d) .*\b{role}\b", status) for role in ("leader", "follower"))
            return (len(leaders), len(followers)) == (1, 2) and leaders + followers

        return wait_for(find, "a leader with two followers")

    def faults(self):
        """The lines of `status` that describe active faults."""
        return re.findall(r"(?m)^n\d: .*", self.run("status"))

    def trace_bytes(self):
        """The total size of the cluster's trace files."""
        traces = next(os.path.join(path, "trace") for path, names, _ in os.walk(self.cli.directory) if "trace" in names)
        return sum(entry.stat().st_size for entry in os.scandir(traces))


class LivePage(Browser):
    def begin(self, url):
        self.load(
            url,
            "document.querySelectorAll('.member').length === 3 && Boolean(document.querySelector('.member.is-leader'))",
        )

    def enter(self, line):
        self.click("#command-input")
        self.type(line)
        self.press("Enter")

    def expect(self, selector, pattern):
        """Waits until an element's text matches a regular expression."""
        try:
            return wait_for(lambda: re.search(pattern, self.text(selector)), f"`{pattern}` in {selector}")
        except AssertionError as error:
            raise AssertionError(f"{error}, which shows {self.text(selector)[-600:]!r}") from None

    def use_menu(self, name, command):
        """A menu's items depend on what the stage showed when it opened, so we reopen it until it has the command."""
        item = f'#menu:popover-open [data-command="{command}"]'

        def menu_has_command():
            self.press("Escape")
            self.click(f'.member[data-name="{name}"] .member-circle')
            return self.texts(item)

        wait_for(menu_has_command, f"`{command}` in {name}'s menu")
        self.click(item)
