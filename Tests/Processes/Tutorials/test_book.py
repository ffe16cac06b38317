"""test_book.py: tests the website that Tutorials/book/build generates, and the workflows that publish it.

The browser tests open the site both from disk and from a web server, under a long path. Chromium can't reach any other
host.
"""

import json
import os
import re
import runpy
import shutil
from pathlib import Path

import pytest
from tutorials import BOOK, LABS, TUTORIALS, output, path_with_mdbook, run, tool_path

from harness.clients.web_server import serve_directory
from harness.servers import CHECKOUT, work_directory
from harness.ui.browser import Browser

NUMBERED = sorted(TUTORIALS.glob("tutorials/*.md"))
DRAWINGS = sorted(TUTORIALS.glob("tutorials/drawings/*.svg"))

#: Sample source for the excerpt tests, which refer to its line numbers.
SWIFT = """struct A {
    /// Adds.
    @inline(__always)
    func add(
        _ x: Int
    ) -> Int {
        if x > 0 {
            let size = 1
        }
    }

    func add(to y: Int) { y }
    var size: Int { 2 }
    func wide(_ z: Int)
        -> Int
    {
        z
    }
}
struct B {
    var size: Int { 3 }
}
"""
#: A paragraph, and why the build must reject it.
MISTAKES = {
    "[a](no-such.md)": "no-such.md does not exist",
    "[a](README.md#no-such-heading)": "points to a missing heading",
    "![a](https://example.org/a.png)": "will not load offline",
    '<a href="/index.html">a</a>': "is a broken link",
    "Type <name> here.": "unclosed HTML tag",
}
#: Search queries, each with the start of its first result's URL.
SEARCHES = {
    # Glossary terms, also in other forms.
    "quorum": "tutorials/03",
    "split brain": "tutorials/08",
    "Split-Brain": "tutorials/08",
    "log matching": "tutorials/09",
    "leader election": "tutorials/08",
    "heartbeats": "tutorials/08",
    "WAL": "tutorials/09",
    "fsync": "tutorials/09",
    "MVCC": "tutorials/10",
    "stale reads": "tutorials/10",
    "linearizability": "tutorials/10",
    "defrag": "tutorials/10",
    "TTL": "tutorials/11",
    "RBAC": "tutorials/13",
    "backups": "tutorials/06",
    "add member": "tutorials/15",
    "monitoring": "tutorials/18",
    "TLS": "tutorials/05",
    "high availability": "tutorials/03",
    "consensus": "concepts/learn-raft",
    # Other words, including an unfinished one and a synonym.
    "install": "tutorials/01",
    "replace CA": "tutorials/14",
    "hostPath": "tutorials/21",
    "force-new-cluster": "tutorials/07",
    "k8s": "tutorials/21",
    "prometh": "how-to/production.html#monitor",
    "downgrade": "tutorials/20",
    "disk latency": "how-to/slow-disk",
    "architecture": "concepts/architecture",
    "Paxos": "concepts/raft-paxos",
    "IP address changed": "how-to/",
    "stacked": "how-to/",
    "LeaseGrant": "reference/api",
    "max-client-memory-bytes": "how-to/tuning.html#memory",
    "figure 8": "concepts/why-each-rule-exists",
}
#: Questions and pasted errors that contain words found on no page. Each comes with part of a URL that must be among the
#: first five results.
QUESTIONS = {
    "restore process when one cluster member failed": "restore-a-single-failed-member",
    "increament a vaule": "increment-a-counter",
    "do I still need a cronjob for defrag when auto compaction is on?": "tuning.html#compaction",
    "any way to raise the max number of txn oprations above 128": "too-many-operations",
    "what are the steps for switching our prod cluster from http to https": "how-to/http-to-https",
    "Question: what is the reason for the 8GB limit?": "tuning.html#database-size-limit",
    "cannot connect to my cluster": "troubleshooting.html#cant-connect",
    "Jan 07 box7 etcd[4711]: member 9b3523b532ddb797 has already been bootstrapped": (
        "error-messages.html#a-member-has-lost"
    ),
    "rpc error: code = ResourceExhausted desc = etcdserver: mvcc: database space exceeded": "how-to/full-database",
}
#: Lists the labels in the open drawing that are too small, cut off or overlapping. A drawing is 345 pixels wide on a
#: phone, where text needs 11 pixels, and at most 720 pixels high on a slide, where it needs 24. Labels may overlap
#: vertically by 2 units.
ILLEGIBLE_TEXTS = """(() => {
    const { width, height } = document.documentElement.viewBox.baseVal;
    const texts = [...document.querySelectorAll("text")]
        .map((node) => ({ node, box: node.getBBox(), size: parseFloat(getComputedStyle(node).fontSize) }));
    const overlap = (a, b) => a.x < b.x + b.width && b.x < a.x + a.width \
&& a.y + 2 < b.y + b.height && b.y + 2 < a.y + a.height;
    return texts.filter(({ node, box, size }) => size * 345 / width < 11 || size * 720 / height < 24
        || box.x < 0 || box.y < 0 || box.x + box.width > width || box.y + box.height > height
        || texts.some((other) => other.node !== node && overlap(box, other.box))).map(({ node }) => node.textContent);
})()"""


@pytest.fixture(scope="module")
def site():
    """Builds the site, which fails if any link is broken."""
    directory = Path(work_directory(), "any/long/path")
    output(BOOK / "build", directory)
    return directory


@pytest.fixture
def small_book():
    """Creates the Tutorials directory of a two-page book."""
    small = Path(work_directory(), "Tutorials")
    shutil.copytree(BOOK, small / "book")
    (small / "internals").mkdir()
    (small / "internals/README.md").write_text("# Guide\n")
    (small / "A.swift").write_text(SWIFT)
    (small / "SUMMARY.md").write_text("[Start](README.md)\n\n- [Guide](internals/README.md)\n")
    return small


def build_with(paragraph, book, *arguments):
    """Builds the book with this paragraph on its first page, and returns the exit status and output."""
    (book / "README.md").write_text(f"# Start\n\n{paragraph}\n")
    return run(book / "book/build", *arguments, PATH=path_with_mdbook())


def visit(browser, address):
    browser.call("Page.navigate", url=address)
    browser.wait_for(f"location.href === '{address}' && document.readyState === 'complete'")


def test_an_excerpt_is_one_whole_declaration_with_its_comment():
    extent = runpy.run_path(str(BOOK / "excerpts.py"))["extent"]
    for label, first, last in (
        ("A.add(_ x:)", 2, 10),
        ("add(to)", 12, 12),
        ("A.size", 13, 13),
        ("wide", 14, 18),
        ("B.size", 21, 21),
    ):
        assert extent(SWIFT.split("\n"), label) == (first - 1, last - 1), label


def test_a_stale_excerpt_is_found_and_refreshed(small_book):
    page = small_book / "README.md"
    program = small_book / "book/excerpts.py"
    page.write_text("```swift from=A.swift name=A.size\n```\n")
    # The excerpt is stale three times: it starts out empty, then its code changes, and then the code moves.
    for source, value, line in (
        (SWIFT, 2, 13),
        (SWIFT.replace("{ 2 }", "{ 7 }"), 7, 13),
        ("\n" + SWIFT.replace("{ 2 }", "{ 7 }"), 7, 14),
    ):
        (small_book / "A.swift").write_text(source)
        assert run(program, "--check")[0] == 1
        output(program)
        assert page.read_text().endswith(
            f"size\nvar size: Int {{ {value} }}\n```\n\n[A.swift, line {line}](A.swift#L{line}-L{line})\n"
        )
        output(program, "--check")
    for rest, reason in (
        (" name=gone", "has 0 declarations"),
        (" name=add", "has 2 declarations"),
        ("\nlet no = 1", "does not have the lines"),
    ):
        page.write_text(f"```swift from=A.swift{rest}\n```\n")
        status, printed = run(program)
        assert status == 1 and reason in printed, printed


@pytest.mark.programs
@pytest.mark.parametrize("paragraph", MISTAKES, ids=MISTAKES.values())
def test_the_build_rejects_a_mistake(small_book, paragraph):
    status, printed = build_with(paragraph, small_book)
    assert status == 1 and MISTAKES[paragraph] in printed, printed


@pytest.mark.programs
def test_the_build_accepts_a_correct_book_but_empties_no_folder_with_other_files(small_book):
    status, printed = build_with(
        "```swift from=A.swift\nstruct A {\n```\n\n[A.swift, line 1](A.swift#L1-L1)", small_book
    )
    assert status == 0 and "1 excerpts" in printed, printed
    assert build_with("[`wide`](A.swift)", small_book, small_book)[0] == 1
    assert (small_book / "A.swift").exists()


@pytest.mark.programs
def test_the_links_of_a_handwritten_html_page_follow_it_into_the_site(small_book):
    page = small_book.parent / "Visualizer/Pictures/cluster.html"
    page.parent.mkdir(parents=True)
    page.touch()
    sheet = small_book / "internals/sheet.html"
    sheet.write_text(
        '<a href="../../Visualizer/Pictures/cluster.html#sandbox&amp;do=0:put+a/b+1">'
        '<a href="README.md#guide"><a href="https://example.org/a.md">'
    )
    status, printed = build_with("Print [the sheet](internals/sheet.html).", small_book)
    assert status == 0, printed
    assert re.findall(r'href="(.*?)"', (small_book.parent / ".build/site/internals/sheet.html").read_text()) == [
        "../Visualizer/Pictures/cluster.html#sandbox&amp;do=0:put+a/b+1",
        "index.html#guide",
        "https://example.org/a.md",
    ]

    sheet.write_text('<a href="no-such.html">')
    status, printed = build_with("Print [the sheet](internals/sheet.html).", small_book)
    assert status == 1 and "no-such.html does not exist" in printed, printed


def test_each_page_is_listed_in_the_section_that_matches_its_directory():
    listed = []
    for section in (TUTORIALS / "SUMMARY.md").read_text().split("\n# ")[1:]:
        for title, path in re.findall(r"\[(.*)\]\((.*)\)", section):
            assert path.split("/")[0] in section.splitlines()[0].lower(), path
            assert (TUTORIALS / path).read_text().startswith(f"# {title}\n"), (
                f"{path} has a different title in SUMMARY.md"
            )
            listed.append(TUTORIALS / path)
    assert set(TUTORIALS.glob("*/*.md")) <= set(listed)
    assert listed[: len(NUMBERED)] == NUMBERED


def test_each_tutorial_starts_with_what_it_needs_and_ends_with_its_labs_and_the_next_tutorial():
    # Each row of the table in labs.md starts with a lab's name and ends with a link to its tutorial.
    labs = re.findall(r"(?m)^\| `([\w-]+)` .*\(\.\./tutorials/(.*)\) \|$", (TUTORIALS / "teaching/labs.md").read_text())
    assert NUMBERED and labs and sorted(lab for lab, _ in labs) == LABS
    for tutorial, following in zip(NUMBERED, [*(page.name for page in NUMBERED[1:]), "../visualizer/README.md"]):
        text = tutorial.read_text()
        ending = text.rpartition("\n---\n")[2]
        # Before the first code block, a line that starts in bold must give the duration.
        minutes = re.search(r"(?m)^\*\*.+?\*\*.*?(\d+) minutes", text.partition("```")[0])
        assert minutes and int(minutes[1]) <= 25, f"{tutorial.name} does not say what it needs, or takes too long"
        assert ending.endswith(f"({following})\n"), f"{tutorial.name} does not end with a link to {following}"
        assert all(lab in ending for lab, page in labs if page == tutorial.name), (
            f"{tutorial.name} does not end with its labs"
        )


def test_the_first_pages_show_etcd_rather_than_test_plumbing():
    assert "\netcdctl put " in NUMBERED[0].read_text().partition("# Helper commands")[0]
    for tutorial in NUMBERED[:7]:
        commands = "".join(re.findall(r"(?ms)^```sh.*?^```$", tutorial.read_text()))
        assert not re.search(r"until |while ", commands), f"{tutorial.name} shows a polling loop; use `sh run retry`"
    assert "![" in (TUTORIALS / "concepts/learn-raft.md").read_text(), "stories don't play on GitHub, so show diagrams"


def test_each_tutorial_after_the_installation_has_a_diagram_and_each_drawing_is_used():
    shown = set()
    for page in TUTORIALS.glob("*/*.md"):
        diagrams = {(page.parent / path).resolve() for path in re.findall(r"!\[[^\]]+\]\(([^)]+)\)", page.read_text())}
        assert diagrams or page not in NUMBERED[1:], f"{page.name} has no diagram with a description"
        shown |= diagrams
    assert {drawing.resolve() for drawing in DRAWINGS} <= shown


@pytest.mark.browser
def test_each_drawing_can_be_read_on_a_phone_and_on_a_slide():
    assert DRAWINGS
    with Browser(800, 600) as browser:
        for drawing in DRAWINGS:
            visit(browser, f"file://{drawing}")
            assert browser.evaluate(ILLEGIBLE_TEXTS) == [], drawing.name


@pytest.mark.browser
def test_the_search_finds_terms_questions_and_error_messages(site):
    with Browser(1366, 768) as browser:
        visit(browser, f"file://{site}/index.html")
        browser.click("#mdbook-search-toggle")
        browser.wait_for("document.activeElement.id === 'mdbook-searchbar' && !document.querySelector('.searching')")
        top_urls = {}
        for query in SEARCHES | QUESTIONS:
            browser.evaluate("document.activeElement.select()")
            browser.type(query)
            browser.press("End")
            browser.wait_for(
                f"document.querySelector('#mdbook-searchresults-header').textContent.includes({json.dumps(repr(query))})"
            )
            results = browser.evaluate(
                "[...document.querySelectorAll('#mdbook-searchresults a')].map((link) => link.getAttribute('href'))"
            )
            # Keep the first five URLs, without their query strings.
            top_urls[query] = re.sub(r"\?[^#]*", "", " ".join(results[:5]))
        assert {
            query: top_urls[query] for query, start in SEARCHES.items() if not top_urls[query].startswith(start)
        } == {}
        assert {query: top_urls[query] for query, part in QUESTIONS.items() if part not in top_urls[query]} == {}
        broken_terms = browser.evaluate(
            "search.terms.filter(([, address]) => !search.doc_urls.some((section) => section.startsWith(address)))"
        )
        assert broken_terms == []


@pytest.mark.programs
def test_the_links_in_the_readme_lead_to_files_and_headings(site):
    assert (links := re.findall(r"\]\((?!https:)([^)#]+)#?([^)]*)\)", Path(CHECKOUT, "README.md").read_text()))
    for path, heading in links:
        assert Path(CHECKOUT, path).exists()
        if heading:
            page = site / Path(path.replace("README.md", "index.md")).relative_to("Tutorials").with_suffix(".html")
            assert f'id="{heading}"' in page.read_text(), f"{path} has no heading {heading}"


def test_each_chapter_of_the_guide_has_its_parts_and_names_only_what_its_files_have():
    assert (chapters := [page for page in sorted(TUTORIALS.glob("internals/*.md")) if page.name != "README.md"])
    for chapter in chapters:
        body, _, ending = chapter.read_text().partition("\n## In Go etcd\n")
        assert "\n## Questions\n" in ending, f"{chapter.name} does not end with a section on Go etcd and some questions"
        assert "\n![" in body and "```swift from=" in body, f"{chapter.name} lacks its picture or excerpts"

        # Each identifier in the chapter's prose must occur in one of the Swift files that it links to.
        code = "".join((chapter.parent / path).read_text() for path in re.findall(r"\]\(([^)]+\.swift)[)#]", body))
        body = re.sub(r"(?ms)^```.*?^```$", "", body)
        names = {name for span in re.findall(r"`([A-Za-z.]+)[`(]", body) for name in span.split(".")}
        assert names, f"found no identifiers in {chapter.name}"
        assert not (stale := names - {*re.findall(r"\w+", code)}), (
            f"{chapter.name} names {stale}, which its files do not have"
        )


@pytest.mark.parametrize("chapter", ["reads.md", "server.md"])
def test_the_step_numbers_in_the_pseudocode_match_the_headings(chapter):
    text = (TUTORIALS / "internals" / chapter).read_text()
    assert (steps := set(re.findall(r"(?m)^    .* \((\d)\)$", text)))
    assert steps == set(re.findall(r"(?m)^### (\d)\. ", text))


@pytest.mark.browser
def test_the_site_can_be_read_from_the_disk(site):
    """Checks excerpts, copy buttons, the link to the next chapter, the dark theme and the layout on a phone."""
    with Browser(1366, 768) as browser:
        visit(browser, f"file://{site}/internals/raft.html")
        assert "func step" in "".join(browser.texts(".excerpt")), "the chapter on Raft lacks its excerpt"

        visit(browser, f"file://{site}/tutorials/02-first-keys.html")
        assert browser.evaluate("document.querySelectorAll('pre .clip-button').length") > 0, (
            "commands have no buttons to copy them"
        )
        # Find the title that follows this tutorial in the table of contents.
        title = re.search(r"02-first-keys\.md\)[^[]*\[(.*?)\]", (TUTORIALS / "SUMMARY.md").read_text())[1]
        assert browser.text(".mobile-nav-chapters.next") == f"{title} →", "the arrow does not name the next tutorial"

        # Switch to a phone in dark mode, for which mdBook uses its "navy" theme.
        browser.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark"}])
        browser.resize(375, 667)
        for page in ("index", "tutorials/06-backup-and-restore", "internals/mvcc", "reference/differences"):
            visit(browser, f"file://{site}/{page}.html")
            assert browser.evaluate("document.documentElement.matches('.navy')"), f"{page} is not dark"
            assert browser.evaluate(
                "[document.body, document.querySelector('#mdbook-content')]"
                ".every((node) => node.scrollWidth <= innerWidth)"
            ), f"{page} is wider than a phone"
        for page, scrolls in ("05-tls-certificates", False), ("20-rolling-upgrade", True):
            visit(browser, f"file://{site}/tutorials/{page}.html")
            frame = "document.querySelector('main img').closest('p')"
            assert browser.evaluate(f"{frame}.scrollLeft = 50; {frame}.scrollLeft > 0") == scrolls, (
                f"the picture of {page}"
            )


@pytest.mark.browser
def test_embedded_players_run_from_a_web_server_and_need_no_other_host(site):
    root = f"{serve_directory(site.parents[2])}/any/long/path/"
    with Browser(1366, 768) as browser:
        visit(browser, f"{root}index.html")
        frame = "document.querySelector('.player iframe').contentDocument"
        browser.wait_for(f"{frame}?.querySelectorAll('.member').length === 3")
        for part in ".first-screen iframe", ".entrances li":
            fits = browser.evaluate(
                f"[...document.querySelectorAll('{part}')]"
                ".map((node) => node.getBoundingClientRect().bottom <= innerHeight)"
            )
            assert fits and all(fits), f"{part} is not on the first screen"
        visit(browser, f"{root}concepts/learn-raft.html")
        browser.wait_for("Boolean(document.querySelector('.player iframe').src)")
        assert browser.evaluate("document.querySelectorAll('.player iframe[src]').length") <= 2, (
            "stories load long before they are seen"
        )
        visit(browser, f"{root}tutorials/08-leader-election.html")
        browser.evaluate("document.querySelector('.player iframe').scrollIntoView()")
        state = f"{frame}?.body?.dataset"
        browser.wait_for(f"{state}?.state === 'ready' && {state}.story === 'election'")
        browser.evaluate(f"{frame}.querySelector('#next').click()")
        browser.wait_for(f"{state}.state === 'ready' && {state}.step === '2'")
        visit(browser, f"{root}visualizer/index.html")
        browser.evaluate("document.querySelector('.replay iframe').scrollIntoView()")
        browser.wait_for("Boolean(document.querySelector('.replay iframe').contentWindow.viewer)")
        outside = [
            address for address in browser.requests if not address.startswith((root, "data:", "blob:", "about:"))
        ]
        assert not outside, f"requests outside of the site: {outside}"


@pytest.mark.browser
@pytest.mark.prerelease
def test_each_story_that_a_page_links_to_exists_in_the_published_page():
    addresses = sorted(
        {
            address
            for page in TUTORIALS.rglob("*.md")
            for address in re.findall(r"/cluster\.html#([^)]+)\)", page.read_text())
        }
    )
    with Browser(800, 600) as browser:
        visit(browser, f"file://{CHECKOUT}/Visualizer/Pictures/cluster.html#stories")
        browser.wait_for("document.body.dataset.state === 'ready'")
        change = (
            "new Promise((changed) => {{ addEventListener('hashchange', () => changed(), {{ once: true }}); "
            "location.hash = '{}'; }})"
        )
        failed = []
        # The last story doesn't exist, which proves that we can detect a failure.
        for address in [*addresses, "story=none"]:
            browser.evaluate(change.format(address))
            browser.wait_for("document.body.dataset.state !== 'loading'")
            if browser.evaluate("document.body.dataset.state === 'failed'"):
                failed.append(address)
    assert addresses and failed == ["story=none"], f"these lead nowhere: {failed}"


@pytest.mark.programs
def test_the_workflows_are_valid_and_each_step_is_one_tested_script():
    files = sorted(Path(CHECKOUT, ".github/workflows").glob("*.yml"))
    assert files
    output(tool_path("actionlint"), "-shellcheck=", "-pyflakes=", *files)
    tested = (
        r"(CI= )?bash (\.ci/run|\.github/release\.sh|Tests/run\.sh|Tutorials/(quickstart|scripts/install)\.sh)"
        r"|python3 Tutorials/(book/build|reference/package/document)"
        r"|apt-get update && apt-get install"
    )
    steps = [(file, command) for file in files for command in re.findall(r"(?m)^[ -]*run: (.*)", file.read_text())]
    assert steps
    for file, command in steps:
        assert re.fullmatch(rf"({tested})[^;&|]*", command), f"{file.name}: no test runs `{command}`"


def test_without_micromamba_a_tool_comes_from_its_makers_and_only_with_the_right_checksum():
    script = (BOOK / "tool.sh").read_text()
    release, checksum = re.search(rf"(?m)^mdbook-{os.uname().machine} +(\S+) +(\w+)", script).groups()

    # Force a download, with the wrong mdbook on PATH and a failing micromamba, and offer a fake release.
    directory = Path(work_directory())
    (directory / release).parent.mkdir(parents=True)
    for name, line in ("mdbook", "echo another version"), ("micromamba", "exit 1"):
        (directory / name).write_text(f"#!/bin/sh\n{line}\n")
        (directory / name).chmod(0o755)
    output("tar", "-czf", directory / release, "-C", directory, "mdbook")
    variables = {
        "PATH": f"{directory}:{os.environ['PATH']}",
        "ETCD_TOOLS": f"{directory}/tools",
        "ETCD_TOOL_DOWNLOADS": f"file://{directory}",
    }
    installed = directory / "tools/mdbook/bin/mdbook"
    status, printed = run("bash", BOOK / "tool.sh", "mdbook", **variables)
    assert status == 1 and "wrong checksum" in printed and not installed.exists(), printed

    # A copy of the script that expects the fake release's checksum installs it.
    (directory / "tool.sh").write_text(script.replace(checksum, output("sha256sum", directory / release).split()[0]))
    status, printed = run("bash", directory / "tool.sh", "mdbook", **variables)
    assert status == 0 and str(installed) in printed and os.access(installed, os.X_OK), printed
