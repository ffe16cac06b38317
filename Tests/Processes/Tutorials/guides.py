"""guides.py: runs the commands in the how-to guides that aren't step-by-step recipes.

The page runner can't follow these pages from top to bottom, because each section assumes a different situation, and
most commands are in the middle of a sentence. Instead, a test stages the situation and picks a command from the page:

    reader.follow("lock released", "lease revoke", ID=lease)

The arguments are part of a heading, part of a command under it, and values for the command's placeholders.
"""

import functools
import re
from pathlib import Path
from typing import NamedTuple

from tutorials import TUTORIALS

from harness.clients.shell import LONG_TIMEOUTS, Shell
from harness.members import STEADY, Cluster
from harness.servers import PROGRAMS

GUIDES = {
    name: (TUTORIALS / f"how-to/{name}.md").read_text() for name in ("troubleshooting", "faq", "production", "tuning")
}
#: Code that a test has to run. A tool's name without arguments is only a mention.
COMMAND = re.compile(r"\b(etcdctl|etcdutl|curl|openssl)\s+\S|^export ETCDCTL_")


class Command(NamedTuple):
    heading: str
    text: str


def commands_in(page):
    """Yields the commands in a page's text, except those in `sh run` blocks, which test_pages.py runs."""
    heading = ""
    for part in re.split(r"(?ms)(^```.*?^```$|^#+ [^\n]*)", page):
        if part.startswith("```"):
            if part.startswith(("```sh run\n", "```output")):
                continue
            # Indented lines and the end of a loop belong to the command above them.
            snippets = re.split(r"\n(?! |done)", "\n".join(part.splitlines()[1:-1]))
        else:
            if part.startswith("#"):
                heading = part.lstrip("# ")
            inline = [span.replace("\n", " ") for span in re.findall(r"`([^`]+)`", part)]
            indented = re.findall(r"(?m)^ {4,}((?:.*\\\n)*.*)", part)
            snippets = inline + indented
        yield from (Command(heading, snippet) for snippet in snippets if COMMAND.search(snippet))


@functools.cache
def all_commands():
    return {command for page in GUIDES.values() for command in commands_in(page)}


def find_command(heading, words):
    """Returns the only command that contains `words` and whose heading contains `heading`."""
    found = [command for command in all_commands() if heading in command.heading and words in command.text]
    assert len(found) == 1, f"expected one command with {words!r} under {heading!r}, but found {found}"
    return found[0]


class Reader(Shell):
    """The shell of someone who uses one kind of server, along with its own etcdctl and etcdutl."""

    def __init__(self, kind):
        server = Path(PROGRAMS[kind])
        super().__init__([server.with_name("etcdctl"), server.with_name("etcdutl")], **LONG_TIMEOUTS)
        self.kind = kind

    def connect(self, *members):
        self.environment["ETCDCTL_ENDPOINTS"] = ",".join(member.address for member in members)

    def start_cluster(self, size, *flags, **options):
        """Starts a cluster and points etcdctl at it."""
        # A single member can't lose an election, so a short timeout is safe and lets it start sooner.
        timing = STEADY if size > 1 else ["--heartbeat-interval=10", "--election-timeout=100"]
        cluster = Cluster([self.kind] * size, [*timing, *flags], **options).start()
        self.connect(*cluster.members)
        return cluster

    def start_member(self, *flags, **options):
        return self.start_cluster(1, *flags, **options).members[0]

    def output(self, text, fails=False):
        """Runs a command line, checks its exit status, and returns stdout followed by stderr."""
        result = self.run(f"set -e\n{text}")
        assert (result.status != 0) == fails, f"{text}\n{result}"
        return (result.output + result.errors).strip()

    def copy(self, heading, words, edits=None, **placeholders):
        """Returns a command from the guides, with its placeholders and the keys of `edits` replaced."""
        text = find_command(heading, words).text
        for old, new in (placeholders | (edits or {})).items():
            text, count = re.subn(rf"(?<!\w){re.escape(old)}(?!\w)", str(new), text)
            assert count, f"{text} has no {old}"
        return text

    def follow(self, heading, words, edits=None, fails=False, **placeholders):
        """Runs a command from the guides and returns its output."""
        return self.output(self.copy(heading, words, edits, **placeholders), fails)
