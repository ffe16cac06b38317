"""label_collisions.py: finds the labels in an SVG image that run into other text, an arrow, a dot or an outline.

We measure the shapes that Graphviz drew, so the check doesn't depend on the code that placed the labels.
"""

import itertools
import math
import re

from plain_pictures import svg_texts

#: A line that passes within this many points of a label touches it, because the line has a width of its own.
CLEARANCE = 0.4


def _points(attribute):
    return [(float(x), float(y)) for x, y in re.findall(r"(-?[\d.]+),(-?[\d.]+)", attribute)]


def _groups(svg, kind):
    """The contents of each element whose class starts with `kind`."""
    return re.findall(rf'(?s)<g id="\w+" class="{kind}[^"]*">(.*?)</g>', svg)


def _arrow_lines(svg):
    """Yields the line of each message's arrow, and the edges of its head."""
    for group in _groups(svg, "edge message"):
        for path in re.findall(r' d="([^"]*)"', group):
            yield _points(path)[0], _points(path)[-1]
        for head in re.findall(r' points="([^"]*)"', group):
            yield from itertools.pairwise(_points(head))


def _outlines(svg):
    """Yields the four sides of each box that has a visible outline."""
    for group in _groups(svg, "node"):
        for color, outline in re.findall(r'<(?:path|polygon) [^>]*stroke="(#\w+)"[^>]* (?:d|points)="([^"]*)"', group):
            if color != "#ffffff":
                xs, ys = zip(*_points(outline))
                left, top, right, bottom = min(xs), min(ys), max(xs), max(ys)
                yield from itertools.pairwise([(left, top), (right, top), (right, bottom), (left, bottom), (left, top)])


def _dots(svg):
    """Yields each dot's center and radius."""
    for x, y, radius in re.findall(r'<ellipse [^>]*cx="([^"]*)" cy="([^"]*)" rx="([^"]*)"', svg):
        yield float(x), float(y), float(radius)


def _is_crossed(box, line):
    """Whether a line passes through a box. We clip it to the box along each axis, and see if anything is left."""
    start, end = line
    first, last = 0, 1
    for axis in (0, 1):
        low, high = box[axis] - CLEARANCE, box[axis + 2] + CLEARANCE
        distance = end[axis] - start[axis]
        if distance:
            entry, leave = sorted([(low - start[axis]) / distance, (high - start[axis]) / distance])
            first, last = max(first, entry), min(last, leave)
        elif not low < start[axis] < high:
            return False
    return first < last


def _touches_dot(box, dot):
    left, top, right, bottom = box
    x, y, radius = dot
    nearest = (min(max(x, left), right), min(max(y, top), bottom))
    return math.dist((x, y), nearest) < radius + CLEARANCE


def _is_inside_dot(box, dot):
    left, top, right, bottom = box
    x, y, radius = dot
    return math.dist((x, y), ((left + right) / 2, (top + bottom) / 2)) < radius / 2


def collisions(svg):
    """Lists every collision, with the label's text."""
    labels = [(words, box) for words, _, box in svg_texts(svg)]
    assert labels, "the image has no text"

    problems = []
    for (one, a), (other, b) in itertools.combinations(labels, 2):
        if max(a[0], b[0]) < min(a[2], b[2]) and max(a[1], b[1]) < min(a[3], b[3]):
            problems.append(f"`{one}` overlaps `{other}`")

    # A step's number or a question mark is meant to be in a dot, which hides whatever is behind it.
    dots = list(_dots(svg))
    labels = [(words, box) for words, box in labels if not any(_is_inside_dot(box, dot) for dot in dots)]
    for obstacle, shapes, collides in [
        ("an arrow", list(_arrow_lines(svg)), _is_crossed),
        ("an outline", list(_outlines(svg)), _is_crossed),
        ("a dot", dots, _touches_dot),
    ]:
        for words, box in labels:
            if any(collides(box, shape) for shape in shapes):
                problems.append(f"`{words}` runs into {obstacle}")
    return problems
