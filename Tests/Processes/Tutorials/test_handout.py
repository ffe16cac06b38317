"""test_handout.py: the handout has what students need, and none of the answers.

The tests run `labs handout` in a copy of the checkout that a teacher has been working in. It has the committed
cluster.html, which is what students get. test_links_from_stories.py covers the links in a page built from the source.
"""

import html
import re
import shutil
import urllib.parse
from pathlib import Path

import pytest
from tutorials import LABS, TUTORIALS, output, path_with_mdbook, run

from harness.servers import CHECKOUT
from harness.ui.cluster_page import SETTLED, ClusterPage

pytestmark = pytest.mark.programs

PAGE = "Visualizer/Pictures/cluster.html"
#: A teacher's private files, committed or not. Each contains the marker PRIVATE-TEXT, which must never leak.
COMMITTED = [
    "labs/midterm.md",
    "labs/lost-disk/answer.py",
    "labs/seed.txt",
    "teaching/build-your-own/model/raft.go",
    "grades/results.csv",
]
UNTRACKED = ["scripts/seed.txt", "tutorials/lost-disk/answers.txt", "labs/solved/task.md", "tutorials/ignored.log"]
#: A page that the teacher has added, with its answers in <details> blocks.
NEW_PAGE = """# A new page

Compare with [the model answer](../labs/lost-disk/answer.py) and [the midterm](../labs/midterm.md).

<details open>
<summary>Why?</summary>
PRIVATE-TEXT <details>PRIVATE-TEXT</details> PRIVATE-TEXT
</details>
Between the answers.
<details><summary>How?</summary>PRIVATE-TEXT</details>
"""
#: JavaScript for the URLs in cluster.html's list of stories, and at the end of each story.
ALL_LINKS = """import("ProjectLinks.js").then(({ furtherReading }) => {
    document.body.append(...site.stories.map(furtherReading));
    return [...document.links].map((link) => link.href);
})"""


def add_private_files(checkout, names):
    for name in names:
        path = checkout / "Tutorials" / name
        path.parent.mkdir(exist_ok=True)
        path.write_text("PRIVATE-TEXT")


@pytest.fixture(scope="module")
def checkout(tmp_path_factory):
    """A Git repository with the course material and the teacher's additions."""
    root = tmp_path_factory.mktemp("checkout")
    for name in "Tutorials", "Visualizer/Pictures":
        shutil.copytree(Path(CHECKOUT, name), root / name)
    shutil.copy(Path(CHECKOUT, ".gitignore"), root)
    (root / "Tutorials/tutorials/new.md").write_text(NEW_PAGE)
    with open(root / "Tutorials/SUMMARY.md", "a") as contents:
        contents.write("- [A new page](tutorials/new.md)\n- [The midterm](labs/midterm.md)\n")
    add_private_files(root, COMMITTED)
    output(
        "sh",
        "-ec",
        "git init; git add .; git -c user.name=T -c user.email=t@example.org commit -m Teach",
        folder=root,
        GIT_CONFIG_GLOBAL="/dev/null",
    )
    add_private_files(root, UNTRACKED)
    return root


def make_handout(checkout, *arguments):
    """Runs `labs handout` in this checkout, and returns the exit status and output."""
    return run(checkout / "Tutorials/labs/labs", "handout", *arguments, folder=checkout, PATH=path_with_mdbook())


@pytest.fixture(scope="module")
def handout(checkout):
    status, printed = make_handout(checkout)
    assert status == 0 and "warning" not in printed, printed
    return checkout / "handout"


def files_with(text, directory):
    """Returns the files below the directory that contain this text."""
    return run("grep", "-rlF", text, directory)[1].splitlines()


@pytest.mark.parametrize(
    "answer",
    [
        "PRIVATE-TEXT",
        "def on_appendReply",
        "a majority of six is four",
        "isolate the leader, write a key to it",
        "# Think further: a",
        "canSkipReadIndex",
        "name=Frame.hasZeroSector",
        "Revision 2, like the first write to any empty store",
    ],
)
def test_an_answer_in_the_checkout_is_not_in_the_handout(checkout, handout, answer):
    assert files_with(answer, checkout / "Tutorials"), "this sample is out of date"
    assert files_with(answer, handout) == []


def words_of(text):
    """Reduces Markdown or HTML to its letters and digits, so that a passage can be found in either form."""
    without_markup = re.sub(r"</?[a-z][^<>]*>|(?<=\])\([^)]*\)", "", text)
    return re.sub(r"[\W_]", "", html.unescape(without_markup))


def test_no_line_of_any_answer_is_in_the_rendered_book(checkout, handout):
    answers = [(checkout / "Tutorials/teaching/answer-key.md").read_text()]
    for page in (checkout / "Tutorials").rglob("*.md"):
        answers += re.findall(r"(?s)</summary>(.*?)</details>", page.read_text())

    # Some lines also occur in a question, an excerpt or a goal, which students are meant to have.
    allowed = "".join(words_of(page.read_text()) for page in handout.rglob("*.md"))
    lines = {words_of(line) for answer in answers for line in answer.splitlines()}
    secrets = {line for line in lines if len(line) > 60 and line not in allowed}
    assert len(secrets) > 100

    # The print page holds every chapter, and the search index has its own copy of their text.
    for name in "print.html", "searchindex.js":
        text = words_of((handout / "book" / name).read_text())
        assert "Betweentheanswers" in text
        assert [line for line in secrets if line in text] == [], name


def test_the_rendered_book_has_no_source_and_no_trace_of_the_missing_pages(handout):
    assert not (handout / "book/Sources").exists()
    contents = (handout / "book/toc.html").read_text()
    assert "A new page" in contents and "Answer key" not in contents and "midterm" not in contents
    assert list(handout.rglob("__pycache__")) == [] and not (handout / ".build").exists()


@pytest.mark.browser
def test_the_start_page_opens_a_book_that_works_from_the_disk_wherever_it_is_unpacked(handout, tmp_path):
    unpacked = shutil.copytree(handout, tmp_path / "Anna's USB drive")
    with ClusterPage() as browser:
        browser.load((unpacked / "START-HERE.html").as_uri(), "location.pathname.endsWith('/book/index.html')")
        browser.wait_for("document.readyState === 'complete'")

        browser.click("#mdbook-search-toggle")
        browser.wait_for("document.activeElement.id === 'mdbook-searchbar' && !document.querySelector('.searching')")
        browser.type("split brain")
        browser.press("End")
        browser.wait_for("Boolean(document.querySelector('#mdbook-searchresults a'))")
        browser.click("#mdbook-searchresults a")
        browser.wait_for("location.pathname.includes('/tutorials/08') && document.readyState === 'complete'")
        assert browser.evaluate("document.images.length && [...document.images].every((image) => image.naturalWidth)")

        # An excerpt still says where it's from, although there's no source to link to.
        browser.load((unpacked / "book/internals/raft.html").as_uri(), "location.pathname.endsWith('/raft.html')")
        browser.wait_for("document.readyState === 'complete'")
        captions = browser.texts(".excerpt > p")
        assert captions and len(captions) == len(browser.texts(".excerpt")) and browser.texts(".excerpt a") == []

        # Both copies of the page only offer links that lead somewhere.
        for page in unpacked / PAGE, unpacked / "book" / PAGE:
            browser.load(f"{page.as_uri()}#stories", SETTLED)
            for url in browser.evaluate(ALL_LINKS):
                location = urllib.parse.urlsplit(url)
                assert location.scheme == "https" or Path(urllib.parse.unquote(location.path)).is_file(), url
        assert [url for url in browser.requests if not url.startswith(("file:", "data:", "blob:", "about:"))] == []


def test_it_has_no_solution_files(handout):
    for pattern in "solution*", "mistakes", "labs/**/*.sh", "exercises", "linearizable.py":
        assert list(handout.rglob(pattern)) == []


def test_no_page_has_an_inline_answer_a_challenge_replay_or_a_broken_link(handout):
    link_count = 0
    for page in handout.rglob("*.md"):
        text = page.read_text()
        # An inline answer is italic text right after a question mark. A replay is a challenge URL with actions.
        assert not re.search(r"\?\s+\*\w|challenge=\S*&do=", text), (
            f"{page.name}: move the answer to answer-key.md or a <details> block"
        )
        for link in re.findall(r"\]\((?!http)([^)#\s]+)", text):
            assert (page.parent / link).exists(), f"{page.name} links to {link}"
            link_count += 1
    assert link_count > 0


def test_it_keeps_the_labs_templates_and_questions(handout):
    tutorials = handout / "Tutorials"
    assert set(LABS) <= set(output(tutorials / "labs/labs").split())
    for pattern in (
        "labs/*/task.md",
        "labs/assignments/*.md",
        "labs/*/captures/*/*",
        "teaching/build-your-own/templates/*/run-raft",
    ):
        assert len(list(tutorials.glob(pattern))) == len(list(TUTORIALS.glob(pattern))) > 0
    assert "pictures/9.svg" in (tutorials / "teaching/build-your-own/stages.md").read_text()
    assert re.search(r"(?s)Why\?.*Between the answers.*How\?", (tutorials / "tutorials/new.md").read_text())


@pytest.mark.parametrize("directory", [".", "book"])
def test_the_challenge_hints_are_not_in_the_page_source(checkout, handout, directory):
    full, stripped = (urllib.parse.unquote((root / PAGE).read_text()) for root in (checkout, handout / directory))
    for hint in (
        "You need a candidate that has missed",
        "has more than the backup",
        "add n4 without a vote",
        "just before the deletion",
    ):
        assert (hint in full, hint in stripped) == (True, False)


def test_self_study_keeps_lesson_answers_and_hints_but_no_answer_key_or_solutions(checkout, tmp_path):
    copy = tmp_path / "self-study"
    status, printed = make_handout(checkout, "--self-study", copy)
    assert status == 0, printed
    for text in "Revision 2, like the first write to any empty store", "You need a candidate that has missed":
        assert files_with(text, copy / "book")
    for pattern in "answer-key.*", "solution*", "mistakes", "exercises", "seed.txt":
        assert list(copy.rglob(pattern)) == []


@pytest.mark.browser
@pytest.mark.prerelease
def test_each_challenge_can_still_be_solved_without_the_hint_button(checkout, handout):
    with ClusterPage() as browser:
        # Read the hints from the teacher's page. The handout's page must have no hints and no visible button.
        tasks = browser.begin(checkout / PAGE).evaluate(
            "site.challenges.map((task) => ({ ...task, ...task.vary?.(1) }))"
        )
        assert tasks
        browser.begin(handout / PAGE)
        for task in tasks:
            time_ms = task.get("setup", {}).get("start", 1000)
            url = f"challenge={task['name']}"
            browser.visit(url)
            browser.wait(100)
            assert browser.evaluate(
                "[site.sandbox.panel.challenge.hints.length, document.getElementById('hint').offsetWidth]"
            ) == [0, 0]

            # Replay the hints' commands through the URL, and look at the result three simulated seconds after the last.
            for hint in task["hints"]:
                time_ms += hint.get("after", 1500)
                url += f"&do={time_ms}:{hint['enter']}"
            browser.visit(f"{url}&at={time_ms + 3000}")
            browser.wait(100)
            assert browser.text("#goal").startswith("Solved."), url


@pytest.mark.parametrize(
    "name, old, new, message, succeeds",
    [
        (
            "Tutorials/teaching/build-your-own/templates/Python/raft.py",
            "class ",
            "class Solved",
            "uncommitted changes to Tutorials/teaching",
            True,
        ),
        ("Tutorials/tutorials/new.md", "</details>", "", "new.md has a malformed <details>", False),
        ("Tutorials/tutorials/new.md", "Between", "[Between](#no-such-heading)", "missing heading", False),
        (PAGE, "hints: [", "steps: [", "unfamiliar layout", False),
        (".git/HEAD", "ref", "broken", "Git clone", False),
    ],
    ids=["solved-template", "unclosed-answer", "broken-book", "new-hint-layout", "no-repository"],
)
def test_a_possible_leak_or_a_broken_book_is_reported(checkout, tmp_path, name, old, new, message, succeeds):
    original = (checkout / name).read_text()
    try:
        (checkout / name).write_text(original.replace(old, new))
        status, printed = make_handout(checkout, tmp_path / "new")
    finally:
        (checkout / name).write_text(original)
    assert message in printed and "Traceback" not in printed
    assert (status == 0) == (tmp_path / "new").exists() == succeeds


def test_help_creates_nothing_and_an_existing_directory_is_left_alone(tmp_path):
    assert "usage:" in output(TUTORIALS / "labs/labs", "handout", "--help", folder=tmp_path)
    status, printed = run(TUTORIALS / "labs/labs", "handout", tmp_path)
    assert status != 0 and "already exists" in printed
    assert list(tmp_path.iterdir()) == []
