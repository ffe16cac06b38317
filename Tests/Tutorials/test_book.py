"""test_book.py: the site of Tutorials/scripts/book/build is complete and works in a browser, and the workflows that publish it are valid.

    python3 test_book.py [TEST...]    needs no program of ours

The site is opened from the disk, and from a web server under a long path. Chromium can reach no other host.
"""
import functools
import http.server
import os
import pathlib
import re
import shutil
import subprocess
import sys
import threading

from harness import results
from harness.browser import Browser
from harness.servers import work_directory

CHECKOUT, WORK = pathlib.Path(__file__).resolve().parents[2], pathlib.Path(work_directory())
TUTORIALS, SITE = CHECKOUT / "Tutorials", WORK / "any/long/path"
sys.path.insert(0, str(TUTORIALS / "book"))
import excerpts  # noqa: E402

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
'''
#: A paragraph, and why the build must reject it.
MISTAKES = {
    "[a](no-such.md)": "no-such.md does not exist",
    "[a](README.md#no-such-heading)": "names no heading",
    "[`gone`](A.swift)": "has 0 declarations of `gone`",
    "[`add`](A.swift)": "has 2 declarations of `add`",
    "![a](https://example.org/a.png)": "needs a network",
    '<a href="/index.html">a</a>': "leads nowhere",
    "Type <name> here.": "unclosed HTML tag",
}


def run(*command, **variables):
    result = subprocess.run(command, capture_output=True, text=True, cwd=CHECKOUT, env={**os.environ, **variables})
    return result.returncode, (result.stdout + result.stderr).strip()


def tool(name):
    return run("bash", "Tutorials/scripts/book/tool.sh", name)[1].splitlines()[-1]


@functools.cache
def site():
    status, printed = run(TUTORIALS / "book/build", SITE)
    assert status == 0, printed
    return printed.partition(":")[0]


def visit(browser, address):
    browser.call("Page.navigate", url=address)
    browser.wait_for(f"location.href === '{address}' && document.readyState === 'complete'")


def declarations():
    """An excerpt is one whole declaration with its comment."""
    lines = SWIFT.split("\n")
    for label, line, first, last in ("A.add(_ x:)", 4, 2, 10), ("add(to)", 12, 12, 12), ("size", 13, 13, 13), ("wide", 14, 14, 18):
        wanted = line, "\n".join(text[4:] for text in lines[first - 1:last])
        assert excerpts.excerpt(SWIFT, label) == wanted, f"{label}: {excerpts.excerpt(SWIFT, label)}"


def mistakes():
    """The build of a small book rejects each kind of mistake, and deletes no folder of the user's."""
    small = WORK / "small/Tutorials"
    shutil.copytree(TUTORIALS / "book", small / "book")
    (small / "source").mkdir()
    (small / "source/README.md").write_text("# Guide\n")
    (small / "A.swift").write_text(SWIFT)
    (small / "SUMMARY.md").write_text("[Start](README.md)\n\n- [Guide](source/README.md)\n")
    path = f"{os.path.dirname(tool('mdbook'))}:{os.environ['PATH']}"
    for paragraph, reason in {"[`wide`](A.swift)": "1 excerpts", **MISTAKES}.items():
        (small / "README.md").write_text(f"# Start\n\n{paragraph}\n")
        status, printed = run(small / "book/build", PATH=path)
        assert bool(status) == (paragraph in MISTAKES) and reason in printed, f"{paragraph}: {printed}"
    assert run(small / "book/build", small, PATH=path)[0] == 1 and (small / "A.swift").exists(), "it has emptied a folder with other files"


def pages():
    built = site()
    lessons = sorted(TUTORIALS.glob("[0-9][0-9]-*.md"))
    labs = re.findall(r"(?m)^\| `([\w-]+)` .*\(\.\./(.*)\) \|$", (TUTORIALS / "labs/README.md").read_text())
    assert len(lessons) >= 15 and len(labs) >= 11, "the lessons or the labs were not found"
    for lesson, following in zip(lessons, [*(page.name for page in lessons[1:]), "source/README.md"]):
        text = lesson.read_text()
        ending = text.rpartition("\n---\n")[2]
        assert "**You need:**" in text.partition("```")[0], f"{lesson.name} does not say what it needs"
        assert ending.endswith(f"({following})\n"), f"{lesson.name} does not end with a link to {following}"
        assert all(lab in ending for lab, page in labs if page == lesson.name), f"{lesson.name} does not end with its labs"
    readme = (CHECKOUT / "README.md").read_text()
    assert len(readme.split()) < 450, "the README no longer fits on two screens"
    for path, heading in re.findall(r"\]\(([^)#]+)#?([^)]*)\)", readme):
        assert (CHECKOUT / path).exists(), f"README.md: {path} does not exist"
        if heading:
            page = SITE / pathlib.Path(path).relative_to("Tutorials").with_suffix(".html")
            assert f'id="{heading}"' in page.read_text(), f"README.md: {path} has no heading {heading}"
    return built


def guide():
    """Each chapter has its parts, and the names in its text exist in the source."""
    chapters = sorted({*TUTORIALS.glob("source/*.md")} - {TUTORIALS / "source/README.md"})
    assert len(chapters) == 10, f"{len(chapters)} chapters"
    for chapter in chapters:
        ours, _, theirs = chapter.read_text().partition("\n## In etcd\n")
        assert theirs and ours.count("](pictures/") == 1 and "\n\n[`" in ours, f"{chapter.name} lacks its picture, excerpts, or the part on etcd"
        code = "".join((chapter.parent / path).read_text() for path in re.findall(r"\]\(([^)]+\.swift)\)", ours))
        names = {name for span in re.findall(r"`([A-Za-z.]+)[`(]", ours) for name in span.split(".")}
        assert not (stale := names - {*re.findall(r"\w+", code)}), f"{chapter.name} names {stale}, which its files do not have"


def beginning():
    """A lesson says at once that a program is missing, as after the README's first command."""
    (WORK / "etcd").touch()
    _, printed = run("bash", "-c", "source Tutorials/scripts/begin.sh", ETCD_PROGRAMS=str(WORK), TMPDIR=str(WORK))
    assert re.findall(r"There is no (\w+)", printed) == ["etcdutl", "visualizer"], printed


def reading():
    """From the disk: the search, the next chapter, excerpts, copying, the dark theme, and a phone."""
    site()
    with Browser(1366, 768) as browser:
        visit(browser, f"file://{SITE}/source/raft.html")
        assert "func grantsVote" in browser.text(".excerpt"), "the chapter on Raft lacks its excerpt"
        browser.click("#mdbook-search-toggle")
        browser.wait_for("document.activeElement.id === 'mdbook-searchbar'")
        for letter in "quorum":
            browser.press(letter)
        browser.wait_for("document.querySelector('#mdbook-searchresults-header').textContent.includes(\"'quorum'\")")
        assert "Disaster recovery" in browser.text("#mdbook-searchresults a"), "the search for `quorum` misses the lesson on it"

        visit(browser, f"file://{SITE}/01-first-keys.html")
        assert browser.evaluate("document.querySelectorAll('pre .clip-button').length") > 5, "commands have no buttons to copy them"
        assert browser.text(".mobile-nav-chapters.next") == "2. A cluster of three →", "the arrow does not name the next lesson"
        browser.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark"}])
        browser.resize(375, 667)
        for page in ("index", "09-backup-and-restore", "source/mvcc", "differences"):
            visit(browser, f"file://{SITE}/{page}.html")
            assert browser.evaluate("document.documentElement.matches('.navy')"), f"{page} is not dark"
            assert browser.evaluate("[document.body, document.querySelector('#mdbook-content')].every((node) => node.scrollWidth <= innerWidth)"), \
                f"{page} is wider than a phone"


def players():
    """From a web server: what is embedded in a page runs."""
    site()
    handler = type("Quiet", (http.server.SimpleHTTPRequestHandler,), {"log_message": lambda *_: None})
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(handler, directory=WORK)) as host, Browser(1366, 768) as browser:
        threading.Thread(target=host.serve_forever, daemon=True).start()
        root = f"http://127.0.0.1:{host.server_port}/any/long/path/"
        visit(browser, f"{root}index.html")
        frame = "document.querySelector('.player iframe').contentDocument"
        browser.wait_for(f"{frame}?.querySelectorAll('.member').length === 3")
        assert browser.evaluate("[...document.querySelectorAll('.first-screen iframe, .entrances li')]"
                                ".filter((node) => node.getBoundingClientRect().bottom <= innerHeight).length") == 5, \
            "the cluster and the four entrances are not on the first screen"
        visit(browser, f"{root}learn-raft.html")
        browser.wait_for("Boolean(document.querySelector('.player iframe').src)")
        assert browser.evaluate("document.querySelectorAll('.player iframe[src]').length") <= 2, "stories load long before they are seen"
        visit(browser, f"{root}04-elections.html")
        browser.evaluate("document.querySelector('.player iframe').scrollIntoView()")
        state = f"{frame}?.body?.dataset"
        browser.wait_for(f"{state}?.state === 'ready' && {state}.story === 'election'")
        browser.evaluate(f"{frame}.querySelector('#next').click()")
        browser.wait_for(f"{state}.state === 'ready' && {state}.step === '2'")
        visit(browser, f"{root}replays.html")
        browser.evaluate("document.querySelector('.replay iframe').scrollIntoView()")
        browser.wait_for("Boolean(document.querySelector('.replay iframe').contentWindow.viewer)")
        outside = [address for address in browser.requests if not address.startswith((root, "data:", "blob:", "about:"))]
        assert not outside, f"requests outside of the site: {outside}"
        host.shutdown()


def stories():
    """Each story, challenge and sandbox that a page links to exists in the published cluster.html."""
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
    assert len(addresses) >= 10 and failed == ["story=none"], f"these lead nowhere: {failed}"


def workflows():
    """actionlint accepts them, and each step is one script that a test runs."""
    files = sorted((CHECKOUT / ".github/workflows").glob("*.yml"))
    status, printed = run(tool("actionlint"), "-shellcheck=", "-pyflakes=", *files)
    assert status == 0 and len(files) == 3, printed
    tested = r"bash (\.ci/run|Tutorials/install\.sh|Tutorials/operations/release\.sh)|python3 Tutorials/(book/build|package/document)"
    for file in files:
        for command in re.findall(r"(?m)^[ -]*run: (.*)", file.read_text()):
            assert re.fullmatch(rf"({tested})[^;&|]*", command), f"{file.name}: no test runs `{command}`"


def downloads():
    """Without micromamba, a program comes from its makers, and only with the right checksum."""
    script = (TUTORIALS / "book/tool.sh").read_text()
    release, checksum = re.search(rf"(?m)^mdbook-{os.uname().machine} +(\S+) +(\w+)", script).groups()
    folder = WORK / "downloads"
    (folder / release).parent.mkdir(parents=True)
    for name, line in ("mdbook", "echo another version"), ("micromamba", "exit 1"):
        (folder / name).write_text(f"#!/bin/sh\n{line}\n")
        (folder / name).chmod(0o755)
    run("tar", "-czf", folder / release, "-C", folder, "mdbook")
    variables = {"PATH": f"{folder}:{os.environ['PATH']}", "ETCD_TOOLS": f"{folder}/tools", "ETCD_TOOL_DOWNLOADS": f"file://{folder}"}
    installed = folder / "tools/mdbook/bin/mdbook"
    status, printed = run("bash", "Tutorials/scripts/book/tool.sh", "mdbook", **variables)
    assert status == 1 and "wrong checksum" in printed and not installed.exists(), printed
    (folder / "tool.sh").write_text(script.replace(checksum, run("sha256sum", folder / release)[1].split()[0]))
    status, printed = run("bash", folder / "tool.sh", "mdbook", **variables)
    assert status == 0 and str(installed) in printed and os.access(installed, os.X_OK), printed


if __name__ == "__main__":
    results.run_all([declarations, mistakes, pages, guide, beginning, reading, players, stories, workflows, downloads])
    results.finish()
