"""manifest.py: parses a static pod's manifest, and explains what's wrong with an invalid one.

It supports the subset of YAML that kubeadm writes and people add by hand: comments, and mappings and lists in block or
flow style. Every value stays a string.

READ NEXT  container.py
"""

import collections
import re
from dataclasses import dataclass

from namespaces import is_below

#: A string in double or single quotes.
QUOTED = r""""[^"]*"|'[^']*'"""
#: A token in a flow-style value, such as {name: data, ports: [1, 2]}.
FLOW_TOKEN = re.compile(
    QUOTED
    + r"|[][{},:]"  # A punctuation mark.
    + r"|[^][{},:\s](?:[^][{},:]|:(?=[^\s{\[]))*"  # A bare scalar, which may have inner colons as in a URL.
)
#: Kubernetes' defaults for a probe's numeric fields.
PROBE_DEFAULTS = {"initialDelaySeconds": "0", "periodSeconds": "10", "timeoutSeconds": "1", "failureThreshold": "3"}


@dataclass
class Mount:
    container_path: str
    host_path: str
    kind: str  # The hostPath's type, such as DirectoryOrCreate, or an empty string.
    read_only: bool


@dataclass
class Probe:
    url: str
    initial_delay_seconds: int
    period_seconds: int
    timeout_seconds: int
    failure_threshold: int


@dataclass
class Line:
    number: int
    indentation: int
    text: str


class Invalid(Exception):
    """Why the kubelet cannot use a manifest."""


class Manifest:
    """A pod with one container."""

    def __init__(self, text):
        pod = parse(text)
        if field(pod, "kind", str) != "Pod":
            raise Invalid("its `kind` is not Pod")
        self.metadata = field(pod, "metadata", dict)
        spec = field(pod, "spec", dict)
        self.name = field(self.metadata, "name", str)
        if not re.fullmatch(r"[a-z0-9][a-z0-9.-]{0,200}", self.name):
            raise Invalid(f"the name `{self.name}` may only contain lowercase letters, digits, dots and dashes")

        containers = field(spec, "containers", list)
        if len(containers) != 1:
            raise Invalid(
                f"it has {len(containers)} containers, and this kubelet runs pods with one. Check the indentation of "
                "each `-`"
            )
        self.container = containers[0]
        self.image = field(self.container, "image", str)
        self.command = field(self.container, "command", list) + field(self.container, "args", list, [])
        if not self.command or not all(isinstance(word, str) for word in self.command):
            raise Invalid("each line of `command` must be one word, such as `- --name=value`")

        volumes = {field(volume, "name", str): volume for volume in field(spec, "volumes", list, [])}
        self.mounts = [read_mount(mount, volumes) for mount in field(self.container, "volumeMounts", list, [])]
        self.probes = {
            kind: self.read_probe(kind)
            for kind in ("startup", "liveness", "readiness")
            if f"{kind}Probe" in self.container
        }

    def flag(self, name):
        """Returns a flag's last value, or an empty string if it isn't set."""
        prefix = f"--{name}="
        for argument in reversed(self.command):
            if argument.startswith(prefix):
                return argument.removeprefix(prefix)
        return ""

    def host_path(self, path):
        """Maps a path in the container to its path on the node, or None if no volume is mounted there."""
        # Mounts can be nested, so try the longest path first.
        for mount in sorted(self.mounts, key=lambda mount: len(mount.container_path), reverse=True):
            if is_below(path, mount.container_path):
                return mount.host_path + path[len(mount.container_path) :]
        return None

    def read_probe(self, kind):
        probe = field(self.container, f"{kind}Probe", dict)
        request = field(probe, "httpGet", dict)

        # A probe's port is either a number or the name of one of the container's ports.
        ports = {
            field(port, "name", str, ""): field(port, "containerPort", str)
            for port in field(self.container, "ports", list, [])
        }
        port = field(request, "port", str)
        numbers = {name: field(probe, name, str, default) for name, default in PROBE_DEFAULTS.items()}
        numbers["port"] = ports.get(port, port)
        for name, number in numbers.items():
            if not re.fullmatch("[0-9]{1,5}", number):
                raise Invalid(f"`{name}` of its {kind} probe must be a number, and is `{number}`")

        scheme = field(request, "scheme", str, "HTTP")
        host = field(request, "host", str, "127.0.0.1")
        path = field(request, "path", str, "/")
        return Probe(
            url=f"{scheme.lower()}://{host}:{numbers['port']}{path}",
            initial_delay_seconds=int(numbers["initialDelaySeconds"]),
            period_seconds=int(numbers["periodSeconds"]),
            timeout_seconds=int(numbers["timeoutSeconds"]),
            failure_threshold=int(numbers["failureThreshold"]),
        )


def read_mount(mount, volumes):
    name = field(mount, "name", str)
    if name not in volumes:
        raise Invalid(f"it mounts the volume `{name}`, which is not listed under `volumes`")
    host = field(volumes[name], "hostPath", dict)
    container_path = field(mount, "mountPath", str)
    host_path = field(host, "path", str)
    for path in (container_path, host_path):
        if not path.startswith("/") or ".." in path.split("/") or not path.strip("/"):
            raise Invalid(f"the path `{path}` of the volume `{name}` must begin with a slash, and lead down from there")
    return Mount(
        container_path=container_path.rstrip("/"),
        host_path=host_path.rstrip("/"),
        kind=field(host, "type", str, ""),
        read_only=mount.get("readOnly") == "true",
    )


def field(mapping, name, kind, default=None):
    """Returns a mapping's value, which must have the type `kind`. Without a default, the field is required."""
    value = mapping.get(name, default) if isinstance(mapping, dict) else None
    if not isinstance(value, kind):
        what = {str: "a word", list: "a list", dict: "a mapping"}[kind]
        raise Invalid(f"`{name}` is missing, or is not {what}. Check its spelling and its indentation")
    return value


# ---- YAML


def parse(text):
    """Parses YAML by recursive descent, over a queue of lines with the comments and blank lines removed."""
    lines = collections.deque()
    for number, line in enumerate(text.splitlines(), 1):
        if re.match(r" *\t\s*[^#\s]", line):
            raise Invalid(f"line {number} is indented with a tab, and YAML allows only spaces")

        # Strip comments. Matching quoted strings first preserves any # inside them.
        line = re.sub(rf"({QUOTED})|(?:^|\s)#.*", lambda found: found[1] or "", line).rstrip()
        if line and line != "---":
            lines.append(Line(number, len(line) - len(line.lstrip()), line.lstrip()))
    try:
        result = parse_block(lines) if lines else {}
    except RecursionError:
        raise Invalid("it is nested too deeply") from None
    if lines:
        raise misplaced(lines[0])
    return result


def misplaced(line):
    return Invalid(f"line {line.number}, `{line.text}`, has the wrong indentation")


def is_item(line):
    return line.text == "-" or line.text.startswith("- ")


def parse_block(lines):
    """Consumes and returns the list or mapping that starts on the first line."""
    indentation = lines[0].indentation
    is_list = is_item(lines[0])
    entries = []
    while lines and lines[0].indentation == indentation and is_item(lines[0]) == is_list:
        entries.append(parse_item(lines) if is_list else parse_pair(lines))
        if lines and lines[0].indentation > indentation:
            raise misplaced(lines[0])
    return entries if is_list else dict(entries)


def parse_item(lines):
    """Consumes one `- ...` list item and returns its value."""
    line = lines.popleft()
    rest = line.text[1:].lstrip()

    # A mapping can begin on the line of its dash. Put the line back as if the dash were indentation.
    if re.match(r"[\w./-]+:( |$)", rest):
        dash_width = len(line.text) - len(rest)
        lines.appendleft(Line(line.number, line.indentation + dash_width, rest))
        return parse_block(lines)

    if not rest and lines and lines[0].indentation > line.indentation:
        return parse_block(lines)
    return parse_value(rest, line)


def parse_pair(lines):
    """Consumes one `name: ...` entry and returns its name and value."""
    line = lines.popleft()
    match = re.fullmatch(r"(\S+):(?: +(.*))?", line.text)
    if not match:
        raise Invalid(f"line {line.number}, `{line.text}`, is neither `name: value` nor `- item`")

    name, rest = match.groups(default="")
    if not rest and lines and is_nested(lines[0], key_line=line):
        return name, parse_block(lines)
    return name, parse_value(rest, line)


def is_nested(line, key_line):
    """A nested mapping must be indented further than its key, but a list may start in the same column."""
    if is_item(line):
        return line.indentation >= key_line.indentation
    return line.indentation > key_line.indentation


def parse_value(text, line):
    """Parses a scalar, or a flow-style list or mapping that fits on one line."""
    if not text.startswith(("{", "[")):
        return unquoted(text)

    tokens = collections.deque(FLOW_TOKEN.findall(text))
    try:
        return parse_bracketed(tokens)
    except (IndexError, TypeError, ValueError):
        raise Invalid(
            f"the brackets in line {line.number} do not contain a list or a mapping that ends in this line"
        ) from None


def parse_bracketed(tokens):
    """Consumes one flow-style value. Separators are skipped, so a mapping's keys and values simply alternate."""
    first = tokens.popleft()
    if first not in ("{", "["):
        return unquoted(first.strip())
    values = []
    while tokens[0] not in ("}", "]"):
        if tokens[0] in (",", ":"):
            tokens.popleft()
        else:
            values.append(parse_bracketed(tokens))
    tokens.popleft()

    if first == "[":
        return values
    if len(values) % 2 != 0:
        raise ValueError("a key has no value")
    return dict(zip(values[::2], values[1::2]))


def unquoted(text):
    return text[1:-1] if re.fullmatch(QUOTED, text) else text
