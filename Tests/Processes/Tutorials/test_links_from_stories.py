"""test_links_from_stories.py: cluster.html links to the book and the source, and no link is dead wherever it's opened.

We make each place that has the page from a copy of the checkout, with the real scripts. We do that twice: once as the
project is, and once after `set-repository`, when whatever isn't next to the page can link to the published site.

The copy gets a page built from the source, since the committed one is only replaced for a release. Readers have the
committed page until then, so one test checks that its chapters and source files still exist too.
"""

import dataclasses
import re
import shutil
import urllib.parse
from pathlib import Path

import pytest
from tutorials import TUTORIALS, output, path_with_mdbook

from harness.clients.web_server import serve_directory
from harness.servers import CHECKOUT
from harness.ui.cluster_page import SETTLED, ClusterPage, built_page

pytestmark = [pytest.mark.browser, pytest.mark.compilers, pytest.mark.programs, pytest.mark.timeout(3600)]

PAGE = "Visualizer/Pictures/cluster.html"
PUBLISHED_SITE = "https://ann.github.io/etcd/"
#: JavaScript for the line at the end of each story, without having to play them all.
STORY_ENDINGS = """import("ProjectLinks.js").then(({ furtherReading }) => site.stories.map((story) => {
    const line = furtherReading(story);
    const urls = [...line.querySelectorAll("a")].map((link) => link.href);
    return { chapter: story.chapter, code: story.code, text: line.textContent, urls };
}))"""


@dataclasses.dataclass
class Project:
    """The directories that hold a copy of the page."""

    checkout: Path
    archive: Path
    site: Path
    is_published: bool


@pytest.fixture(scope="module")
def current_page():
    return built_page()


@pytest.fixture(scope="module", params=[False, True], ids=["unpublished", "published"])
def project(request, current_page, tmp_path_factory):
    root = tmp_path_factory.mktemp("project")
    project = Project(root / "checkout", root / "archive", root / "site", is_published=request.param)
    shutil.copytree(
        CHECKOUT, project.checkout, ignore=shutil.ignore_patterns(".git", ".build", ".venv", ".debian", ".toolchain")
    )
    shutil.copy(current_page, project.checkout / PAGE)
    if project.is_published:
        output(project.checkout / ".github/set-repository", "ann/etcd")
    else:
        # This project may have been published already.
        page = project.checkout / PAGE
        page.write_text(re.sub(r"(?s)(<!-- links: published -->).*?(<!-- /links -->)", r"\1\2", page.read_text()))

    # The archive's book and page come from `labs handout`, which needs a Git repository.
    commit = (
        "git init; git add Tutorials Visualizer/Pictures; git -c user.name=T -c user.email=t@example.org commit -m T"
    )
    output("sh", "-ec", commit, folder=project.checkout, GIT_CONFIG_GLOBAL="/dev/null")
    output(project.checkout / "Tutorials/labs/labs", "handout", project.archive, PATH=path_with_mdbook())

    output(project.checkout / "Tutorials/book/build", project.site, PATH=path_with_mdbook())
    return project


@pytest.fixture(scope="module")
def browser():
    with ClusterPage() as chromium:
        yield chromium


def assert_exists(url, project, site_url=PUBLISHED_SITE):
    """Checks that a URL leads to a file and its heading. `site_url` is where the site is served."""
    location, fragment = urllib.parse.urldefrag(url)
    if location.startswith(site_url):
        file = project.site / location.removeprefix(site_url)
    else:
        file = Path(urllib.parse.unquote(location).removeprefix("file://"))
    assert file.is_file(), url
    assert not fragment or f'id="{fragment}"' in file.read_text(), url


def rendered(chapter):
    """Returns a chapter's path within a rendered book."""
    return chapter.replace(".md", ".html")


def check_links(browser, page_url, project, book, source, site_url=PUBLISHED_SITE):
    """Opens the page, and checks where its links lead and that they all work.

    `book` is the URL of the rendered book, and `source` is a pattern for the URL of a source file. Each is None if the
    page must not link there.
    """
    browser.reset()
    browser.load(f"{page_url}#stories", SETTLED)
    endings = browser.evaluate(STORY_ENDINGS)
    assert endings
    for ending in endings:
        chapter_links = [book + rendered(ending["chapter"])] if book else []
        source_links = [source.format(ending["code"])] if source else []
        assert ending["urls"] == chapter_links + source_links
        for url in ending["urls"]:
            assert_exists(url, project, site_url)
        if not book:
            heading = (TUTORIALS / ending["chapter"].partition("#")[0]).read_text().splitlines()[0]
            assert "etcd in Swift" in ending["text"] and f"“{heading.removeprefix('# ')}”" in ending["text"]

    # The header links to the book whenever the stories can link to their chapters.
    book_links = browser.evaluate("[...document.querySelectorAll('#book:not([hidden])')].map((link) => link.href)")
    assert book_links == ([f"{book}index.html"] if book else [])

    for part in "stories", "challenges":
        browser.visit(part)
        assert "etcd in Swift" in browser.text("footer")
        repository_links = browser.texts('footer a[href="https://github.com/ann/etcd"]')
        assert bool(repository_links) == project.is_published
    fetched = {url.partition("#")[0] for url in browser.requests if not url.startswith(("data:", "blob:", "about:"))}
    assert fetched == {page_url}


def test_in_a_checkout_the_stories_link_to_its_source_but_not_to_raw_markdown(browser, project):
    book = PUBLISHED_SITE if project.is_published else None
    check_links(browser, (project.checkout / PAGE).as_uri(), project, book, source=project.checkout.as_uri() + "/{}")


@pytest.mark.parametrize("directory", [".", "book"])
def test_in_the_archive_the_stories_only_link_to_its_rendered_book(browser, project, directory):
    page_url = (project.archive / directory / PAGE).as_uri()
    check_links(browser, page_url, project, book=f"{project.archive.as_uri()}/book/", source=None)


def test_on_the_site_the_stories_link_to_its_pages_under_any_path(browser, project):
    site_url = f"{serve_directory(project.site.parent)}/site/"
    check_links(browser, site_url + PAGE, project, book=site_url, source=site_url + "{}.html", site_url=site_url)


@pytest.mark.parametrize("origin", ["checkout", "site", "archive", "archive/book"])
def test_a_saved_copy_links_to_the_published_site_or_names_the_chapter(browser, project, origin, tmp_path):
    saved = Path(shutil.copy(project.checkout.parent / origin / PAGE, tmp_path))
    if project.is_published:
        check_links(browser, saved.as_uri(), project, book=PUBLISHED_SITE, source=PUBLISHED_SITE + "{}.html")
    else:
        check_links(browser, saved.as_uri(), project, book=None, source=None)


def test_the_site_still_has_what_the_committed_page_links_to(browser, project):
    browser.begin(f"{CHECKOUT}/{PAGE}")
    stories = browser.evaluate("site.stories.map(({ chapter, code }) => [chapter, code])")
    assert stories
    for chapter, code in stories:
        assert_exists(PUBLISHED_SITE + rendered(chapter), project)
        assert_exists(f"{PUBLISHED_SITE}{code}.html", project)


def test_a_shared_link_has_a_preview(project):
    head = (project.site / PAGE).read_text().partition("<body")[0]
    tags = dict(re.findall(r'property="og:(\w+)"\s+content="([^"]*)"', head))
    assert "Raft" in tags["title"]
    assert "etcd" in tags["description"]
    assert ("image" in tags) == project.is_published
    if project.is_published:
        assert_exists(tags["image"], project)


def test_only_the_last_step_shows_the_links_and_each_chapter_links_back(browser, project):
    browser.begin(project.site / PAGE, "story=election")
    assert browser.texts("#caption a") == []
    stories = browser.evaluate("site.stories.map(({ name, chapter, steps }) => [name, chapter, steps.length])")
    for name, chapter, _ in stories:
        assert f"cluster.html#story={name})" in (TUTORIALS / chapter.partition("#")[0]).read_text(), name

    name, _, step_count = stories[1]
    browser.visit(f"story={name}&step={step_count}")
    assert browser.texts("#caption a") == ["Read the chapter", "See the code in Elections.swift"]
