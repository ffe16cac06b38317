"""manifest.py: parses a static pod's manifest, and explains what's wrong with an invalid one.

It supports the subset of YAML that kubeadm writes and people add by hand: comments, and mappings and lists in block or
flow style. Every value stays a string.

READ NEXT  container.py
"""

import collections
import re

from namespaces import is_below

Mount = collections.namedtuple("Mount", "inside host kind read_only")
Line = collections.namedtuple("Line", "number indentation text")
QUOTED = r""""[^"]*"|'[^']*'"""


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
        return ["", *(word.partition("=")[2] for word in self.command if word.startswith(f"--{name}="))][-1]

    def host_path(self, path):
        """Maps a path in the container to its path on the node, or None if no volume is mounted there."""
        # Mounts can be nested, so try the longest path first.
        for mount in sorted(self.mounts, key=lambda mount: -len(mount.inside)):
            if is_below(path, mount.inside):
                return mount.host + path[len(mount.inside) :]
        return None

    def read_probe(self, kind):
        probe = field(self.container, f"{kind}Probe", dict)
        request = field(probe, "httpGet", dict)
        ports = {
            field(port, "name", str, ""): field(port, "containerPort", str)
            for port in field(self.container, "ports", list, [])
        }
        port = field(request, "port", str)
        defaults = {"initialDelaySeconds": "0", "periodSeconds": "10", "timeoutSeconds": "1", "failureThreshold": "3"}
        numbers = {name: field(probe, name, str, default) for name, default in defaults.items()}
        numbers["port"] = ports.get(port, port)
        for name, number in numbers.items():
            if not re.fullmatch("[0-9]{1,5}", number):
                raise Invalid(f"`{name}` of its {kind} probe must be a number, and is `{number}`")
        scheme = field(request, "scheme", str, "HTTP")
        host = field(request, "host", str, "127.0.0.1")
        path = field(request, "path", str, "/")
        url = f"{scheme.lower()}://{host}:{numbers['port']}{path}"
        return {"url": url} | {name: int(number) for name, number in numbers.items()}


def read_mount(mount, volumes):
    name = field(mount, "name", str)
    if name not in volumes:
        raise Invalid(f"it mounts the volume `{name}`, which is not listed under `volumes`")
    host = field(volumes[name], "hostPath", dict)
    paths = field(mount, "mountPath", str), field(host, "path", str)
    for path in paths:
        if not path.startswith("/") or ".." in path.split("/") or not path.strip("/"):
            raise Invalid(f"the path `{path}` of the volume `{name}` must begin with a slash, and lead down from there")
    return Mount(*(path.rstrip("/") for path in paths), field(host, "type", str, ""), mount.get("readOnly") == "true")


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
        result = block(lines) if lines else {}
    except RecursionError:
        raise Invalid("it is nested too deeply") from None
    if lines:
        raise misplaced(lines[0])
    return result


def misplaced(line):
    return Invalid(f"line {line.number}, `{line.text}`, has the wrong indentation")


def is_item(line):
    return line.text == "-" or line.text.startswith("- ")


def block(lines):
    """Consumes and returns the list or mapping that starts on the first line."""
    indentation = lines[0].indentation
    is_list = is_item(lines[0])
    entries = []
    while lines and lines[0].indentation == indentation and is_item(lines[0]) == is_list:
        entries.append((item if is_list else pair)(lines))
        if lines and lines[0].indentation > indentation:
            raise misplaced(lines[0])
    return entries if is_list else dict(entries)


def item(lines):
    """Consumes one `- ...` list item and returns its value."""
    line = lines.popleft()
    rest = line.text[1:].lstrip()
    if re.match(r"[\w./-]+:( |$)", rest):  # a mapping that begins on the line of its dash
        lines.appendleft(Line(line.number, line.indentation + len(line.text) - len(rest), rest))
        return block(lines)
    return block(lines) if not rest and lines and lines[0].indentation > line.indentation else value(rest, line)


def pair(lines):
    """Consumes one `name: ...` entry and returns its name and value."""
    line = lines.popleft()
    if not (found := re.fullmatch(r"(\S+):(?: +(.*))?", line.text)):
        raise Invalid(f"line {line.number}, `{line.text}`, is neither `name: value` nor `- item`")

    # A nested mapping must be indented further than its key, but a list may start in the same column.
    has_block = not found[2] and lines and lines[0].indentation >= line.indentation + (not is_item(lines[0]))
    return found[1], block(lines) if has_block else value(found[2] or "", line)


def value(text, line):
    """Parses a scalar, or a flow-style list or mapping that fits on one line."""
    if not text.startswith(("{", "[")):
        return unquoted(text)

    # A token is a quoted string, a punctuation mark or a bare scalar, which may have inner colons as in a URL.
    tokens = collections.deque(re.findall(rf"{QUOTED}|[][{{}},:]|[^][{{}},:\s](?:[^][{{}},:]|:(?=[^\s{{\[]))*", text))
    try:
        return bracketed(tokens)
    except (IndexError, TypeError, ValueError):
        raise Invalid(
            f"the brackets in line {line.number} do not contain a list or a mapping that ends in this line"
        ) from None


def bracketed(tokens):
    """Consumes one flow-style value. Separators are skipped, so a mapping's keys and values simply alternate."""
    first = tokens.popleft()
    if first not in ("{", "["):
        return unquoted(first.strip())
    values = []
    while tokens[0] not in ("}", "]"):
        if tokens[0] in (",", ":"):
            tokens.popleft()
        else:
            values.append(bracketed(tokens))
    tokens.popleft()
    if first == "{" and len(values) % 2:
        raise ValueError("a key has no value")
    return values if first == "[" else dict(zip(values[::2], values[1::2]))


def unquoted(text):
    return text[1:-1] if re.fullmatch(QUOTED, text) else text
