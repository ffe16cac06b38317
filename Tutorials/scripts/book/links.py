"""links.py: checks that the links in a directory of HTML pages point to targets inside that directory."""

import html
import os
import re
import urllib.parse

#: For these pages, the URL fragment selects a point in time or a story instead of an element ID.
PLAYERS = "Visualizer/Pictures/"


def broken(site):
    """Yields an error for each link that is broken, or that wouldn't work offline or under a different URL path."""
    pages = {page: page.read_text() for page in site.rglob("*.html") if PLAYERS not in page.as_posix()}
    ids_by_page = {str(page): set(re.findall(r'\bid="([^"]*)"', text)) for page, text in pages.items()}
    for page, text in sorted(pages.items()):
        for tag, url in sorted(set(re.findall(r'<(\w+)[^<>]* (?:href|src)="([^"]*)"', text))):
            parts = urllib.parse.urlsplit(html.unescape(url))
            target = os.path.normpath(page.parent / urllib.parse.unquote(parts.path)) if parts.path else str(page)
            where = f"{page.relative_to(site)}: {url}"
            if parts.scheme or parts.netloc:
                if tag != "a":
                    yield f"{where} will not load offline"
            elif not target.startswith(f"{site}/") or not os.path.isfile(target):
                yield f"{where} is a broken link"
            elif (
                parts.fragment
                and target in ids_by_page
                and urllib.parse.unquote(parts.fragment) not in ids_by_page[target]
            ):
                yield f"{where} points to a missing heading"
