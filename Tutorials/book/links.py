"""links.py: checks that the links in a directory of HTML pages point to targets inside that directory."""

import html
import os
import re
import urllib.parse

#: For these pages, the URL fragment selects a point in time or a story instead of an element ID.
PLAYERS = "Visualizer/Pictures/"
ELEMENT_ID = re.compile(r'\bid="([^"]*)"')
#: Captures an element's tag name, and the URL that it links to or loads.
REFERENCE = re.compile(r'<(\w+)[^<>]* (?:href|src)="([^"]*)"')


def broken(site):
    """Yields an error for each link that is broken, or that wouldn't work offline or under a different URL path."""
    pages = {page: page.read_text() for page in site.rglob("*.html") if PLAYERS not in page.as_posix()}
    ids_by_page = {str(page): set(ELEMENT_ID.findall(text)) for page, text in pages.items()}
    for page, text in sorted(pages.items()):
        references = set(REFERENCE.findall(text))
        for tag, url in sorted(references):
            if problem := link_problem(site, page, tag, url, ids_by_page):
                yield f"{page.relative_to(site)}: {url} {problem}"


def link_problem(site, page, tag, url, ids_by_page):
    """Returns what's wrong with one URL on a page, or None."""
    parts = urllib.parse.urlsplit(html.unescape(url))

    # A page may link to another site, but mustn't need an image, script or style sheet from there.
    if parts.scheme or parts.netloc:
        return None if tag == "a" else "will not load offline"

    # A URL with only a fragment refers to its own page.
    target = os.path.normpath(page.parent / urllib.parse.unquote(parts.path)) if parts.path else str(page)
    if not target.startswith(f"{site}/") or not os.path.isfile(target):
        return "is a broken link"

    fragment = urllib.parse.unquote(parts.fragment)
    if fragment and target in ids_by_page and fragment not in ids_by_page[target]:
        return "points to a missing heading"
    return None
