"""links.py: checks that each link in a folder of HTML pages leads to something in this folder."""
import html
import os
import re
import urllib.parse

#: After the # in the address of these pages comes a moment or a story, and not the name of an element.
PLAYERS = "Visualizer/Pictures/"


def broken(site):
    """A sentence for each link that leads nowhere, or that would not work offline or under another path."""
    pages = {page: page.read_text() for page in site.rglob("*.html") if PLAYERS not in page.as_posix()}
    names = {str(page): set(re.findall(r'\bid="([^"]*)"', text)) for page, text in pages.items()}
    for page, text in sorted(pages.items()):
        for tag, address in sorted(set(re.findall(r'<(\w+)[^<>]* (?:href|src)="([^"]*)"', text))):
            parts = urllib.parse.urlsplit(html.unescape(address))
            target = os.path.normpath(page.parent / urllib.parse.unquote(parts.path)) if parts.path else str(page)
            where = f"{page.relative_to(site)}: {address}"
            if parts.scheme or parts.netloc:
                if tag != "a":
                    yield f"{where} needs a network"
            elif not target.startswith(f"{site}/") or not os.path.isfile(target):
                yield f"{where} leads nowhere"
            elif parts.fragment and target in names and urllib.parse.unquote(parts.fragment) not in names[target]:
                yield f"{where} names no heading"
