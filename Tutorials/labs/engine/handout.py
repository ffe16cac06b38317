"""Copy the book and the labs to a new directory for students, without the answers.

Each of the three filters is built so that forgetting about it leaves something out rather than leaking it:

    files        must be tracked by Git and match STUDENT_FILES, which keeps out a teacher's seeds, grades and
                 solved labs
    pages        lose the contents of every <details> block, since that's where the book puts its answers
    challenges   lose their hints, which add up to complete solutions

We then render the book from the filtered copy, so its pages, search index and source views can't contain anything that
the filters removed:

    handout/
      START-HERE.html         opens the rendered book
      book/                   the rendered book, which works without a network
      Tutorials/              its Markdown, the scripts and the labs
      Visualizer/Pictures/    cluster.html and the diagrams

Tutorials/teaching/README.md lists what students can still find. Tutorials/deploy/archive.sh adds the binaries.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import urllib.parse
from pathlib import Path

import engine

CHECKOUT = Path(engine.CONTENT).parents[1]
CLUSTER_PAGE = "Visualizer/Pictures/cluster.html"
#: This tag tells the page which files are next to it, so that it links to our rendered book (ProjectLinks.js).
CHECKOUT_LAYOUT = '<meta name="layout" content="checkout">'
ARCHIVE_LAYOUT = '<meta name="layout" content="archive">'
START_PAGE = "START-HERE.html"
START_PAGE_HTML = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="refresh" content="0; url=book/index.html">
<title>etcd in Swift</title>
<a href="book/index.html">Open the book</a>
"""
#: The labs and the Raft course keep their solutions next to their tasks, so we name their files one by one.
STUDENT_FILES = re.compile(
    r"""
      Tutorials/(README\.md | SUMMARY\.md | quickstart\.sh)
    | Tutorials/(concepts | how-to | internals | project | reference | tutorials | visualizer)/.+
    | Tutorials/(book | deploy | scripts)/.+
    | Tutorials/teaching/(README | grading | labs | six-weeks | your-own-story)\.md
    | Tutorials/teaching/worksheet\.html
    | Tutorials/teaching/build-your-own/((README | stages)\.md | (pictures | templates)/.+)
    | Tutorials/labs/(labs | Dockerfile | engine/.+)
    | Tutorials/labs/[^/]+/(lab\.py | task\.md | captures/.+)
    | Tutorials/labs/assignments/(deleted-orders | quorum-loss)\.md
    | Visualizer/Pictures/.+
    | Tests/Processes/harness/ui/browser\.py  # The grader replays challenges with it.
""",
    re.VERBOSE,
)
#: Matches only the innermost of nested blocks. A Raft stage's "The goal" block is part of its task.
ANSWER = re.compile(
    r"(?s)<details\b[^>]*>"
    r"(?!<summary>The goal:)"
    r"(?:\s*<summary>(?P<summary>[^\n]*?)</summary>)?"
    r"(?:(?!<details\b).)*?"  # The body, as long as it doesn't open another block.
    r"</details>"
)
#: An opening tag that is neither quoted as code nor the start of a "The goal" block.
ANSWER_START = re.compile(r"(?i)(?<!`)<details\b(?!><summary>The goal:)")
#: A Markdown link to a local file: [text](file#heading).
LINK = re.compile(r"\[(?P<text>[^][]*)\]\((?P<file>[\w./+-]+)(#[^)]*)?\)")
#: A line of the table of contents that has lost its link, because the handout lacks that page.
MISSING_CHAPTER = re.compile(r"(?m)^ *- (?!\[).*\n")
#: cluster.html embeds its JavaScript modules as URLs.
MODULE = re.compile(r'(?<="data:text/javascript;charset=utf-8,)[^"]*hint\([^"]*')
#: A challenge's `hints: [...]` property, on one line or several.
HINT_LIST = re.compile(r"(?m)^( +)hints: \[(.*|\n(\1 .*\n)+\1)\],$")
#: A function or constant that builds a list of `hint(...)` calls outside that property.
HINT_HELPER = re.compile(
    # A top-level function that returns the list.
    r"(?m)^function \w+\(.*\n  return \[\n +hint\(.*\n( .*\n)+\}\n"
    # A local constant whose list has at least one hint.
    r"|^  const \w+ = \[\n(?=(    .*\n)*    hint\()(    .*\n)+  \];\n"
)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "directory", type=Path, nargs="?", default="handout", help="the directory to create (default: handout)"
    )
    parser.add_argument(
        "--self-study", action="store_true", help="keep the book's collapsed answers and the challenges' hints"
    )


def main(options: argparse.Namespace) -> int:
    try:
        write(CHECKOUT, options.directory, options.self_study)
    except (OSError, ValueError) as error:
        sys.exit(f"labs: can't write the handout: {error}")
    print(f"The handout is in {options.directory}, where {START_PAGE} opens the book. Students also need the binaries.")
    return 0


def write(checkout: Path, directory: Path, self_study: bool = False) -> None:
    """Creates the handout in a new directory. A failure removes it again, because it may still contain answers."""
    if directory.exists():
        raise ValueError(f"{directory} already exists. Choose a new directory.")
    names = student_files(checkout, "ls-files", "--error-unmatch")
    for name in student_files(checkout, "diff", "--name-only", "--relative", "HEAD"):
        print(f"labs: warning: the handout includes your uncommitted changes to {name}", file=sys.stderr)

    directory.mkdir(parents=True)
    try:
        for name in names:
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(checkout / name, directory / name)
        for page in directory.rglob("*.md"):
            text = page.read_text(encoding="utf-8") if self_study else without_answers(page)
            page.write_text(without_dead_links(text, page.parent), encoding="utf-8")
        page = directory / CLUSTER_PAGE
        html = page.read_text(encoding="utf-8").replace(CHECKOUT_LAYOUT, ARCHIVE_LAYOUT)
        page.write_text(html if self_study else without_hints(html), encoding="utf-8")
        render_book(checkout, directory)
    except BaseException:
        shutil.rmtree(directory)
        raise


def render_book(checkout: Path, directory: Path) -> None:
    """Adds the rendered book to a handout whose answers have already been removed."""
    contents = directory / "Tutorials/SUMMARY.md"
    contents.write_text(MISSING_CHAPTER.sub("", contents.read_text(encoding="utf-8")), encoding="utf-8")

    # The handout's own copy of the script refuses links that leave the handout, so it can't reach the checkout's files.
    # It shares the checkout's mdBook, and -B keeps Python's cache out of the handout.
    build = subprocess.run(
        [sys.executable, "-B", directory / "Tutorials/book/build", directory / "book"],
        env={"ETCD_TOOLS": str(checkout / ".build/tools"), **os.environ},
        stdout=subprocess.DEVNULL,
    )
    if build.returncode != 0:
        raise ValueError("its book couldn't be rendered. Fix the error above and try again.")
    (directory / START_PAGE).write_text(START_PAGE_HTML, encoding="utf-8")


def student_files(checkout: Path, *command: str) -> list[str]:
    """Runs a Git command that lists files, and returns those that students may have."""
    # In a container, the checkout often belongs to another user. We're already running its code, so Git can trust it
    # too.
    git = subprocess.run(
        ["git", "-c", f"safe.directory={checkout}", *command, "-z", "--", "."],
        cwd=checkout,
        capture_output=True,
        encoding="utf-8",
    )
    if git.returncode != 0:
        raise ValueError(
            "run this in a Git clone of the project, so that it can tell your own files from the course's.\n"
            f"{git.stderr.strip()}"
        )
    return [name for name in git.stdout.split("\0") if STUDENT_FILES.fullmatch(name)]


def without_answers(page: Path) -> str:
    """Returns a page with each answer block reduced to its summary, working outward through nested blocks."""
    text = page.read_text(encoding="utf-8")
    while ANSWER.search(text):
        text = ANSWER.sub(lambda block: f"**{block['summary'] or 'Details'}** (not in the handout)", text)
    if ANSWER_START.search(text):
        raise ValueError(f"{page.name} has a malformed <details> block. Write its tags in lowercase, and close it.")
    return text


def without_dead_links(text: str, directory: Path) -> str:
    """Turns links to files that the handout lacks, such as the source, into plain text."""
    return LINK.sub(lambda link: link[0] if (directory / link["file"]).exists() else link["text"], text)


def without_hints(html: str) -> str:
    """Returns cluster.html without the Hint button or the code behind it.

    Rebuilding the page would need a WebAssembly toolchain.
    """

    def strip(module: re.Match[str]) -> str:
        code = HINT_LIST.sub(r"\1hints: [],", urllib.parse.unquote(module[0]))
        return urllib.parse.quote(HINT_HELPER.sub("", code))

    html, count = MODULE.subn(strip, html)
    if count == 0 or re.search(r"\bhint\(", urllib.parse.unquote(html)):
        raise ValueError(f"the hints in {CLUSTER_PAGE} have an unfamiliar layout. Update the patterns in handout.py.")
    return html + "<style>#hint { display: none; }</style>\n"
