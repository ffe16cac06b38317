"""diagrams.py: compares a checked-in SVG diagram with a new one, allowing for differences between distributions."""

import functools
import html
import re
import subprocess

#: An SVG attribute that holds positions or sizes.
GEOMETRY = re.compile(r' (?:c?[xy]|d|points|width|height|viewBox|transform)="[^"]*"')
NUMBER = re.compile(r"-?[\d.]+")
#: How far anything may move, in points. Each version of a font has slightly different metrics, which can shift the
#: whole diagram.
TOLERANCE = 2


@functools.cache
def has_reference_graphviz():
    """The checked-in diagrams come from Graphviz 2, as in Debian 12 and 13."""
    return subprocess.getoutput("pkg-config --modversion libgvc").startswith("2.")


def labels(svg):
    return sorted(html.unescape(text) for text in re.findall(r">([^<]+)</(?:text|title|desc)>", svg))


def coordinates(svg):
    attributes = "".join(GEOMETRY.findall(svg))
    return [float(number) for number in NUMBER.findall(attributes)]


def without_coordinates(svg):
    return GEOMETRY.sub(lambda attribute: NUMBER.sub("0", attribute[0]), svg)


def same_diagram(old, new):
    """Whether two SVG documents have the same shapes and text, in nearly the same positions."""
    if not has_reference_graphviz():
        # Newer versions write the same shapes differently, so only the text can be compared.
        return labels(old) == labels(new)
    if without_coordinates(old) != without_coordinates(new):
        return False
    return all(abs(before - after) <= TOLERANCE for before, after in zip(coordinates(old), coordinates(new)))
