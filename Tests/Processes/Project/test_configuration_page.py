"""test_configuration_page.py: generates the configuration reference from `etcd --help`, and checks it.

The page's introduction is written by hand. Everything from its first table's heading on is generated.
"""

import re
import subprocess
from pathlib import Path
from typing import NamedTuple

import pytest
import yaml

from harness.generated import check_generated
from harness.servers import CHECKOUT, program

pytestmark = pytest.mark.generated

PAGE = Path(CHECKOUT, "Tutorials/reference/configuration.md")
#: How `etcd --help` marks the flags that only this server has.
ONLY_HERE = " (Not in etcd.)"
#: The groups whose flags work. The others get shorter rows, because nobody should start using them.
WORKING_GROUPS = ["Member", "Clustering", "Discovery", "Security", "Logging and monitoring", "Distributed tracing"]
#: The flags that Go etcd only reads from a section of the file (server/embed/config.go), each with its key.
NESTED_KEYS = {
    r"((?:cert|key|trusted-ca)-file|client-cert-auth|auto-tls)": r"client-transport-security.\1",
    r"(client|peer)-cert-(allowed-.*)": r"\1-transport-security.\2",
    r"peer-(?!crl)(.*)": r"peer-transport-security.\1",
    r"socket-(.*)": r"socket-options.\1",
    r"discovery-token": r"discovery-config.token",
    r"discovery-(endpoints|.*-time(?:out)?)": r"discovery-config.client.\1",
    r"discovery-(insecure-.*|cert|key|cacert)": r"discovery-config.client.secure.\1",
    r"discovery-user": r"discovery-config.client.auth.username",
    r"discovery-password": r"discovery-config.client.auth.password",
}


class Flag(NamedTuple):
    name: str
    default: str
    meaning: str


@pytest.fixture(scope="module")
def groups():
    """Maps each heading in `etcd --help` to its flags or feature gates."""
    text = subprocess.check_output([program("etcd"), "--help"], stderr=subprocess.STDOUT, text=True)
    return {title: parse_group(body) for title, body in re.findall(r"(?m)^(\S.*):\n((?:  .*\n)+)", text)}


def parse_group(body):
    # Consecutive flags can share the help text that follows the last of them, so read from the bottom up.
    flags = []
    meaning = "Ignored."
    for line in reversed(body.splitlines()):
        if line.startswith("    "):
            meaning = line.strip()
        else:
            match = re.fullmatch(r"  (--\S+) '(.*)'", line) or re.fullmatch(r"  (\w+)=(\w+) \((\w+)\)", line)
            name, default, *stage = match.groups()
            flags.insert(0, Flag(name, default, f"{meaning} ({stage[0]})" if stage else meaning))
    return flags


def working_flags(groups):
    return [flag for title in WORKING_GROUPS for flag in groups[title]]


def variable(flag):
    return None if flag.name == "--version" else "ETCD_" + flag.name.removeprefix("--").upper().replace("-", "_")


def file_key(flag):
    name = flag.name.removeprefix("--")
    for pattern, key in NESTED_KEYS.items():
        if match := re.fullmatch(pattern, name):
            return match.expand(key)
    return None if name in ("config-file", "version") else name


def row(flag, works):
    names = [flag.name, variable(flag), file_key(flag)] if works else [flag.name]
    spellings = " <br> ".join(f"`{name}`" for name in names if name)
    default = f"`{flag.default}`" if flag.default else ""

    # Format flags, and anything that Markdown could take for emphasis, as code.
    meaning = re.sub(r"--[\w=.-]*\w|\S*_\S*[\w/]|\*", r"`\g<0>`", flag.meaning)
    meaning = meaning.replace(ONLY_HERE, " **Only in this server.**")
    return f"| {spellings} | {default} | {meaning} |\n"


def test_the_page_matches_the_flags(groups):
    text = PAGE.read_text().partition(f"\n## {WORKING_GROUPS[0]}\n")[0]
    for title, flags in groups.items():
        works = title in WORKING_GROUPS
        column = "Flag, environment variable and file key" if works else "Name"
        text += f"\n## {title}\n\n| {column} | Default | Meaning |\n|---|---|---|\n"
        text += "".join(row(flag, works) for flag in flags)
    check_generated(PAGE, text)


def test_exactly_the_flags_that_go_etcd_lacks_are_marked(groups):
    # The recordings omit two of Go etcd's flags, and start after it removed --enable-v2.
    upstream = {"--config-file", "--version", "--enable-v2"}
    for recording in Path(CHECKOUT, "Tests/Processes/API/newer_releases").glob("*-names.txt"):
        upstream.update(re.findall(r"(?m)^etcd (--[\w-]+)$", recording.read_text()))
    flags = working_flags(groups)
    assert {flag.name for flag in flags if ONLY_HERE in flag.meaning} == {flag.name for flag in flags} - upstream


def test_the_server_knows_every_file_key(groups, tmp_path):
    tree = {}
    for key in filter(None, map(file_key, working_flags(groups))):
        *sections, name = key.split(".")
        parent = tree
        for section in sections:
            parent = parent.setdefault(section, {})
        parent[name] = None

    # The typo proves that we'd see a warning, and the invalid value makes the server exit once it has read the rest.
    file = tmp_path / "etcd.yml"
    file.write_text(yaml.safe_dump(tree | {"typo": None}) + "log-format: invalid")
    result = subprocess.run([program("etcd"), "--config-file", file], cwd=tmp_path, capture_output=True, text=True)
    assert re.findall(r"unknown key (\S+);", result.stderr) == ["typo"], result.stderr
