"""test_book.py: the site of Tutorials/scripts/book/build is complete and works in a browser, and the workflows that publish it are valid.

The site is opened from the disk, and from a web server under a long path. Chromium can reach no other host.
"""
import json
import os
import re
import runpy
import shutil
from pathlib import Path

import pytest
from tutorials import LABS, TUTORIALS, output, run

from harness.clients.web_server import serve_folder
from harness.servers import CHECKOUT, work_directory
from harness.ui.browser import Browser

BOOK = TUTORIALS / "scripts/book"
DRAWINGS = sorted(TUTORIALS.glob("lessons/drawings/*.svg"))

SWIFT = '''struct A {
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
'''
#: A paragraph, and why the build must reject it.
MISTAKES = {
    "[a](no-such.md)": "no-such.md does not exist",
    "[a](README.md#no-such-heading)": "names no heading",
    "![a](https://example.org/a.png)": "needs a network",
    '<a href="/index.html">a</a>': "leads nowhere",
    "Type <name> here.": "unclosed HTML tag",
}
#: What a reader may type, and how the address of the first result begins.
SEARCHES = {
    # Terms of the glossary, also in other forms.
    "quorum": "lessons/02", "split brain": "lessons/04-elections.html#", "Split-Brain": "lessons/04", "log matching": "lessons/05",
    "leader election": "lessons/04", "heartbeats": "lessons/04", "network partition": "lessons/04", "WAL": "lessons/05", "fsync": "lessons/05",
    "commit": "lessons/05", "MVCC": "lessons/06", "stale reads": "lessons/06", "linearizability": "lessons/06", "defrag": "lessons/06",
    "TTL": "lessons/07", "RBAC": "lessons/08", "backups": "lessons/09", "add member": "lessons/11", "monitoring": "lessons/13",
    "TLS": "lessons/03", "renew certificate": "lessons/03", "high availability": "lessons/02", "consensus": "raft/learn-raft",
    "password": "lessons/08",
    # Words that the glossary does not have.
    "install": "lessons/01", "certificate expired": "lessons/03", "replace CA": "lessons/03", "hostPath": "lessons/12",
    "force-new-cluster": "lessons/10", "kubernetes": "lessons/", "prometheus": "lessons/13", "downgrade": "lessons/16", "slow disk": "lessons/",
    # What no lesson explains is still found.
    "Paxos": "raft/in-context", "CAP": "raft/in-context", "IP address changed": "recipes/", "stacked": ("recipes/", "lessons/12"),
    "LeaseGrant": "reference/api", "max-client-memory-bytes": ("reference/", "project/"), "figure 8": "raft/why-each-rule-exists",
}
#: For the drawing that is open: the texts that are too small, cut off, or on top of each other. It is 345 pixels wide on a phone, and
#: at most 720 high on a slide.
ILLEGIBLE_TEXTS = """(() => {
    const { width, height } = document.documentElement.viewBox.baseVal;
    const texts = [...document.querySelectorAll("text")]
        .map((node) => ({ node, box: node.getBBox(), size: parseFloat(getComputedStyle(node).fontSize) }));
    const overlap = (a, b) => a.x < b.x + b.width && b.x < a.x + a.width && a.y + 2 < b.y + b.height && b.y + 2 < a.y + a.height;
    return texts.filter(({ node, box, size }) => size * 345 / width < 11 || size * 720 / height < 24
        || box.x < 0 || box.y < 0 || box.x + box.width > width || box.y + box.height > height
        || texts.some((other) => other.node !== node && overlap(box, other.box))).map(({ node }) => node.textContent);
})()"""


def tool(name):
    return output("bash", BOOK / "tool.sh", name).splitlines()[-1]


@pytest.fixture(scope="module")
def site():
    """The build fails if a link leads nowhere."""
    folder = Path(work_directory(), "any/long/path")
    output(BOOK / "build", folder)
    return folder


@pytest.fixture
def small_book():
    """The folder Tutorials of a book with two pages."""
    small = Path(work_directory(), "Tutorials")
    shutil.copytree(BOOK, small / "scripts/book")
    (small / "source").mkdir()
    (small / "source/README.md").write_text("# Guide\n")
    (small / "A.swift").write_text(SWIFT)
    (small / "SUMMARY.md").write_text("[Start](README.md)\n\n- [Guide](source/README.md)\n")
    return small


def build_with(paragraph, book, *arguments):
    (book / "README.md").write_text(f"# Start\n\n{paragraph}\n")
    return run(book / "scripts/book/build", *arguments, PATH=f"{os.path.dirname(tool('mdbook'))}:{os.environ['PATH']}")


def visit(browser, address):
    browser.call("Page.navigate", url=address)
    browser.wait_for(f"location.href === '{address}' && document.readyState === 'complete'")


def test_an_excerpt_is_one_whole_declaration_with_its_comment():
    extent = runpy.run_path(str(BOOK / "excerpts.py"))["extent"]
    for label, first, last in ("A.add(_ x:)", 2, 10), ("add(to)", 12, 12), ("A.size", 13, 13), ("wide", 14, 18), ("B.size", 21, 21):
        assert extent(SWIFT.split("\n"), label) == (first - 1, last - 1), label


def test_a_stale_excerpt_is_found_and_refreshed(small_book):
    page, program = small_book / "README.md", small_book / "scripts/book/excerpts.py"
    page.write_text("```swift from=A.swift name=A.size\n```\n")
    for source, value, line in (SWIFT, 2, 13), (SWIFT.replace("{ 2 }", "{ 7 }"), 7, 13), ("\n" + SWIFT.replace("{ 2 }", "{ 7 }"), 7, 14):
        (small_book / "A.swift").write_text(source)
        assert run(program, "--check")[0] == 1
        output(program)
        assert page.read_text().endswith(f"size\nvar size: Int {{ {value} }}\n```\n\n[A.swift, line {line}](A.swift#L{line}-L{line})\n")
        output(program, "--check")
    for rest, reason in (" name=gone", "has 0 declarations"), (" name=add", "has 2 declarations"), ("\nlet no = 1", "does not have the lines"):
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
    status, printed = build_with("```swift from=A.swift\nstruct A {\n```\n\n[A.swift, line 1](A.swift#L1-L1)", small_book)
    assert status == 0 and "1 excerpts" in printed, printed
    assert build_with("[`wide`](A.swift)", small_book, small_book)[0] == 1
    assert (small_book / "A.swift").exists()


def test_each_lesson_begins_with_what_it_needs_and_ends_with_its_labs_and_the_next_lesson():
    lessons = [TUTORIALS / path for path in re.findall(r"\((lessons/.*)\)", (TUTORIALS / "SUMMARY.md").read_text())]
    assert sorted(lessons) == sorted(TUTORIALS.glob("lessons/*.md"))
    labs = re.findall(r"(?m)^\| `([\w-]+)` .*\(\.\./lessons/(.*)\) \|$", (TUTORIALS / "labs/README.md").read_text())
    assert lessons and labs and sorted(lab for lab, _ in labs) == LABS
    for lesson, following in zip(lessons, [*(page.name for page in lessons[1:]), "../source/README.md"]):
        text = lesson.read_text()
        ending = text.rpartition("\n---\n")[2]
        minutes = re.search(r"(?m)^\*\*.+?\*\*.*?(\d+) minutes", text.partition("```")[0])
        assert minutes and int(minutes[1]) <= 25, f"{lesson.name} does not say what it needs, or takes too long"
        assert ending.endswith(f"({following})\n"), f"{lesson.name} does not end with a link to {following}"
        assert all(lab in ending for lab, page in labs if page == lesson.name), f"{lesson.name} does not end with its labs"


def test_each_lesson_has_a_picture_and_each_drawing_has_a_lesson():
    shown = set()
    for lesson in TUTORIALS.glob("lessons/*.md"):
        pictures = {(lesson.parent / path).resolve() for path in re.findall(r"!\[[^\]]+\]\(([^)]+)\)", lesson.read_text())}
        assert pictures and all(picture.exists() for picture in pictures), f"{lesson.name} has no picture with a description"
        shown |= pictures
    assert {drawing.resolve() for drawing in DRAWINGS} <= shown


@pytest.mark.browser
def test_each_drawing_can_be_read_on_a_phone_and_on_a_slide():
    assert DRAWINGS
    with Browser(800, 600) as browser:
        for drawing in DRAWINGS:
            visit(browser, f"file://{drawing}")
            assert browser.evaluate(ILLEGIBLE_TEXTS) == [], drawing.name


@pytest.mark.browser
def test_the_search_finds_the_lesson_first(site):
    with Browser(1366, 768) as browser:
        visit(browser, f"file://{site}/index.html")
        browser.click("#mdbook-search-toggle")
        browser.wait_for("document.activeElement.id === 'mdbook-searchbar' && !document.querySelector('.searching')")
        found = {}
        for words in SEARCHES:
            browser.evaluate("document.activeElement.select()")
            browser.type(words)
            browser.press("End")
            browser.wait_for(f"document.querySelector('#mdbook-searchresults-header').textContent.includes({json.dumps(repr(words))})")
            found[words] = re.sub(r"\?[^#]*", "", browser.evaluate("document.querySelector('#mdbook-searchresults a')?.getAttribute('href') ?? ''"))
        assert {words: address for words, address in found.items() if not address.startswith(SEARCHES[words])} == {}
        assert browser.evaluate("search.terms.filter(([, address]) => !search.doc_urls.some((section) => section.startsWith(address)))") == []


@pytest.mark.programs
def test_the_links_in_the_readme_lead_to_files_and_headings(site):
    assert (links := re.findall(r"\]\(([^)#]+)#?([^)]*)\)", Path(CHECKOUT, "README.md").read_text()))
    for path, heading in links:
        assert Path(CHECKOUT, path).exists()
        if heading:
            page = site / Path(path.replace("README.md", "index.md")).relative_to("Tutorials").with_suffix(".html")
            assert f'id="{heading}"' in page.read_text(), f"{path} has no heading {heading}"


def test_each_chapter_of_the_guide_has_its_parts_and_names_only_what_its_files_have():
    chapters = [page for page in sorted(TUTORIALS.glob("source/*.md")) if page.name not in ("README.md", "modules.md", "bugs.md")]
    listed = {TUTORIALS / path for path in re.findall(r"\((source/.*)\)", (TUTORIALS / "SUMMARY.md").read_text())}
    assert chapters and listed == set(TUTORIALS.glob("source/*.md"))
    for chapter in chapters:
        ours, _, theirs = chapter.read_text().rpartition("\n## ")
        assert "etcd" in theirs.splitlines()[0], f"{chapter.name} does not end with a section on etcd"
        assert "\n![" in ours and "```swift from=" in ours, f"{chapter.name} lacks its picture or excerpts"
        code = "".join((chapter.parent / path).read_text() for path in re.findall(r"\]\(([^)]+\.swift)[)#]", ours))
        ours = re.sub(r"(?ms)^```.*?^```$", "", ours)
        names = {name for span in re.findall(r"`([A-Za-z.]+)[`(]", ours) for name in span.split(".")}
        assert not (stale := names - {*re.findall(r"\w+", code)}), f"{chapter.name} names {stale}, which its files do not have"


@pytest.mark.browser
def test_the_site_can_be_read_from_the_disk(site):
    """The next chapter, excerpts, copying, the dark theme, and a phone."""
    with Browser(1366, 768) as browser:
        visit(browser, f"file://{site}/source/raft.html")
        assert "func step" in "".join(browser.texts(".excerpt")), "the chapter on Raft lacks its excerpt"

        visit(browser, f"file://{site}/lessons/01-first-keys.html")
        assert browser.evaluate("document.querySelectorAll('pre .clip-button').length") > 0, "commands have no buttons to copy them"
        title = re.search(r"01-first-keys\.md\)[^[]*\[(.*?)\]", (TUTORIALS / "SUMMARY.md").read_text())[1]
        assert browser.text(".mobile-nav-chapters.next") == f"{title} →", "the arrow does not name the next lesson"
        browser.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark"}])
        browser.resize(375, 667)
        for page in ("index", "lessons/09-backup-and-restore", "source/mvcc", "reference/differences"):
            visit(browser, f"file://{site}/{page}.html")
            assert browser.evaluate("document.documentElement.matches('.navy')"), f"{page} is not dark"
            assert browser.evaluate("[document.body, document.querySelector('#mdbook-content')].every((node) => node.scrollWidth <= innerWidth)"), \
                f"{page} is wider than a phone"
        for page, scrolls in ("03-certificates", False), ("16-upgrading", True):
            visit(browser, f"file://{site}/lessons/{page}.html")
            frame = "document.querySelector('main img').closest('p')"
            assert browser.evaluate(f"{frame}.scrollLeft = 50; {frame}.scrollLeft > 0") == scrolls, f"the picture of {page}"


@pytest.mark.browser
def test_embedded_players_run_from_a_web_server_and_need_no_other_host(site):
    root = f"{serve_folder(site.parents[2])}/any/long/path/"
    with Browser(1366, 768) as browser:
        visit(browser, f"{root}index.html")
        frame = "document.querySelector('.player iframe').contentDocument"
        browser.wait_for(f"{frame}?.querySelectorAll('.member').length === 3")
        for part in ".first-screen iframe", ".entrances li":
            fits = browser.evaluate(f"[...document.querySelectorAll('{part}')].map((node) => node.getBoundingClientRect().bottom <= innerHeight)")
            assert fits and all(fits), f"{part} is not on the first screen"
        visit(browser, f"{root}raft/learn-raft.html")
        browser.wait_for("Boolean(document.querySelector('.player iframe').src)")
        assert browser.evaluate("document.querySelectorAll('.player iframe[src]').length") <= 2, "stories load long before they are seen"
        visit(browser, f"{root}lessons/04-elections.html")
        browser.evaluate("document.querySelector('.player iframe').scrollIntoView()")
        state = f"{frame}?.body?.dataset"
        browser.wait_for(f"{state}?.state === 'ready' && {state}.story === 'election'")
        browser.evaluate(f"{frame}.querySelector('#next').click()")
        browser.wait_for(f"{state}.state === 'ready' && {state}.step === '2'")
        visit(browser, f"{root}raft/replays.html")
        browser.evaluate("document.querySelector('.replay iframe').scrollIntoView()")
        browser.wait_for("Boolean(document.querySelector('.replay iframe').contentWindow.viewer)")
        outside = [address for address in browser.requests if not address.startswith((root, "data:", "blob:", "about:"))]
        assert not outside, f"requests outside of the site: {outside}"


@pytest.mark.browser
@pytest.mark.prerelease
def test_each_story_that_a_page_links_to_exists_in_the_published_page():
    addresses = sorted({address for page in TUTORIALS.rglob("*.md") for address in re.findall(r"/cluster\.html#([^)]+)\)", page.read_text())})
    with Browser(800, 600) as browser:
        visit(browser, f"file://{CHECKOUT}/Visualizer/Pictures/cluster.html#stories")
        browser.wait_for("document.body.dataset.state === 'ready'")
        change = "new Promise((changed) => {{ addEventListener('hashchange', () => changed(), {{ once: true }}); location.hash = '{}'; }})"
        failed = []
        for address in [*addresses, "story=none"]:
            browser.evaluate(change.format(address))
            browser.wait_for("document.body.dataset.state !== 'loading'")
            failed += [address] * browser.evaluate("document.body.dataset.state === 'failed'")
    assert addresses and failed == ["story=none"], f"these lead nowhere: {failed}"


@pytest.mark.programs
def test_the_workflows_are_valid_and_each_step_is_one_tested_script():
    files = sorted(Path(CHECKOUT, ".github/workflows").glob("*.yml"))
    assert files
    output(tool("actionlint"), "-shellcheck=", "-pyflakes=", *files)
    tested = (r"bash (\.ci/run|Tests/run\.sh|Tutorials/scripts/install\.sh|Tutorials/project/release\.sh)"
              r"|python3 Tutorials/(scripts/book/build|reference/package/document)|swift test|apt-get")
    for file in files:
        for command in re.findall(r"(?m)^[ -]*run: (.*)", file.read_text()):
            assert re.fullmatch(rf"({tested})[^;&|]*", command), f"{file.name}: no test runs `{command}`"


def test_without_micromamba_a_tool_comes_from_its_makers_and_only_with_the_right_checksum():
    script = (BOOK / "tool.sh").read_text()
    release, checksum = re.search(rf"(?m)^mdbook-{os.uname().machine} +(\S+) +(\w+)", script).groups()
    folder = Path(work_directory())
    (folder / release).parent.mkdir(parents=True)
    for name, line in ("mdbook", "echo another version"), ("micromamba", "exit 1"):
        (folder / name).write_text(f"#!/bin/sh\n{line}\n")
        (folder / name).chmod(0o755)
    output("tar", "-czf", folder / release, "-C", folder, "mdbook")
    variables = {"PATH": f"{folder}:{os.environ['PATH']}", "ETCD_TOOLS": f"{folder}/tools", "ETCD_TOOL_DOWNLOADS": f"file://{folder}"}
    installed = folder / "tools/mdbook/bin/mdbook"
    status, printed = run("bash", BOOK / "tool.sh", "mdbook", **variables)
    assert status == 1 and "wrong checksum" in printed and not installed.exists(), printed
    (folder / "tool.sh").write_text(script.replace(checksum, output("sha256sum", folder / release).split()[0]))
    status, printed = run("bash", folder / "tool.sh", "mdbook", **variables)
    assert status == 0 and str(installed) in printed and os.access(installed, os.X_OK), printed
