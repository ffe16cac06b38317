"""plain_pictures.py: checks that a default diagram fits on one screen and one slide, by measuring the output."""

import html
import itertools
import re
import struct

#: Only the slide of a replication diagram labels its axis and points at cells.
SLIDE_LABELS = {"log", "index", "last", "match", "no", "here"}

SCREEN_COLUMNS = 80
SCREEN_LINES = 46
SLIDE_PIXELS = (1280, 720)
MIN_FONT_POINTS = 7
#: Roughly how far text extends above and below its baseline, as a fraction of the font size.
ASCENT = 0.72
DESCENT = 0.2
#: Matches any option except those that belong to a request or a server's start, and the tools' own commands.
HINT = re.compile(
    r"--(?!rev=|prefix|from-key|consistency=|force-new-cluster)[a-z]+|[`\"](?:visualizer|draw|timeline|etcdutl)\b"
)


def svg_texts(svg):
    """Yields each text element's content, font size and bounding box (left, top, right, bottom)."""
    for attributes, words in re.findall(r"<text ([^>]*)>([^<]*)</text>", svg):
        values = dict(re.findall(r'([\w-]+)="([^"]*)"', attributes))
        if "textLength" in values:
            x, y, width, size = (float(values[name]) for name in ("x", "y", "textLength", "font-size"))
            left = x - width / 2 * (values["text-anchor"] == "middle")
            yield html.unescape(words), size, (left, y - ASCENT * size, left + width, y + DESCENT * size)


def hints_in(svg):
    """Searches all of an image's text, including its description for screen readers."""
    return HINT.findall(html.unescape(re.sub(r"(?s)<style.*?</style>|<[^>]*>", " ", svg)))


def words_in(svg):
    return " ".join(words for words, _, _ in svg_texts(svg))


def _words(text):
    """The words above the legend and the hints, which differ between the forms."""
    body = re.split(r"More:|--details\s+says|Dashed box|Solid|Thick line:", text)[0]
    return set(re.findall(r"[a-z]+", body.lower()))


def layout_problems(text, svg, png, is_space_time=False):
    """Lists the layout problems in the text, SVG and PNG forms of one diagram.

    A space-time slide's labels and captions differ from those in its text form.
    """
    lines = text.splitlines()
    texts = list(svg_texts(svg))

    # Multiplying a list by a condition keeps the problem only if the condition holds.
    problems = [f"{len(line)} columns: {line}" for line in lines if len(line) > SCREEN_COLUMNS]
    problems += [f"{len(lines)} lines"] * (len(lines) > SCREEN_LINES) + ["a word is shortened"] * ("…" in text + svg)
    # If a member is still down, its repair has no steps yet.
    has_steps = "It has not caught up yet" not in " ".join(text.split())
    problems += ["the steps have no numbers"] * (has_steps and not re.search(r"(?m)^1  ", text))
    problems += ["the slide has hardly any text"] * (len(texts) < 5)

    # Bytes 16 to 23 of a PNG file hold its width and height.
    if (pixels := struct.unpack(">II", png[16:24])) != SLIDE_PIXELS:
        problems.append(f"{pixels} pixels")
    # A point is two pixels.
    problems += [f"`{words}` has {2 * size} pixels" for words, size, _ in texts if size < MIN_FONT_POINTS]

    # Two boxes overlap if they do so both horizontally and vertically.
    for (one, _, a), (other, _, b) in itertools.combinations(texts, 2):
        if max(a[0], b[0]) < min(a[2], b[2]) and max(a[1], b[1]) < min(a[3], b[3]):
            problems.append(f"`{one}` overlaps `{other}`")

    # Find truncated words by comparing the text with the slide. Their widths differ, so they wouldn't cut a word at the
    # same letter.
    slide = " ".join(words for words, _, _ in texts)
    if is_space_time:
        return problems + [
            f"`{word}` is cut" for word in _words(text.split("\n\n")[0].split("Longest wait")[0]) - _words(slide)
        ]
    return problems + [f"`{word}` is cut" for word in (_words(slide) ^ _words(text)) - SLIDE_LABELS]
