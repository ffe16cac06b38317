"""test_publishing.py: quick checks of the workflows, the links and the license lists.

test_archive.py makes a whole release.
"""

import html
import itertools
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.servers import CHECKOUT
from harness.workflows import WORKFLOWS, checks_out_this_project, steps_of

JOBS = {f"{file}/{name}": job for file, workflow in WORKFLOWS.items() for name, job in workflow["jobs"].items()}
LICENSES = f"{CHECKOUT}/Tutorials/deploy/licenses.py"


def run(*command, status=0):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert done.returncode == status, done.stdout
    return done.stdout


# ---- Workflows


@pytest.mark.parametrize("name", [name for name, job in JOBS.items() if "container" in job])
def test_a_container_has_git_before_the_checkout(name):
    before = itertools.takewhile(lambda step: not checks_out_this_project(step), steps_of(JOBS[name]))
    assert any("git" in step.get("run", "").split() for step in before)


def prerequisites(name):
    """All the jobs that a job of the release workflow waits for, directly or not."""
    needs = JOBS[name].get("needs", [])
    direct = {f"release/{other}" for other in ([needs] if isinstance(needs, str) else needs)}
    return direct.union(*map(prerequisites, direct))


def test_an_untested_platform_can_neither_fail_a_workflow_nor_delay_a_release():
    untested = {name for name, job in JOBS.items() if job.get("runs-on", "ubuntu-24.04") != "ubuntu-24.04"}
    assert untested and all(JOBS[name].get("continue-on-error") for name in untested)
    assert "release/tests" in prerequisites("release/publish")
    assert not untested & prerequisites("release/publish")


def test_a_manual_release_is_a_dry_run():
    assert "workflow_dispatch" in WORKFLOWS["release"][True]  # YAML 1.1 reads the key `on` as a Boolean.
    with_token = [
        step
        for job in WORKFLOWS["release"]["jobs"].values()
        for step in steps_of(job)
        if "GH_TOKEN" in step.get("env", {})
    ]
    assert {step.get("if") for step in with_token} == {"github.event_name == 'push'"}


def test_only_the_tag_of_the_current_version_can_be_released():
    release = ["bash", f"{CHECKOUT}/.github/release.sh"]
    run(*release, "check", run(*release, "tag").strip())
    run(*release, "check", "")  # A dry run has no tag.
    assert "changes.md" in run(*release, "check", "v0.0.0", status=1)


# ---- Links


@pytest.fixture
def set_repository(tmp_path):
    """Runs the command in a copy of the pages, and returns their text."""
    for directory in "Tutorials", "Visualizer/Page/JavaScript/Cluster", "Visualizer/Pictures", ".github":
        shutil.copytree(f"{CHECKOUT}/{directory}", tmp_path / directory)
    shutil.copy(f"{CHECKOUT}/README.md", tmp_path)

    def call(name, status=0):
        run(tmp_path / ".github/set-repository", name, status=status)
        return "".join(page.read_text() for page in sorted(tmp_path.rglob("*.md")))

    return call


def test_one_command_fills_in_every_link_and_can_change_them_again(set_repository):
    first = set_repository("Ann-Lee/Etcd.Swift")
    # No pair of link markers may be left empty.
    assert "--><!-- /links" not in first
    for link in (
        "(https://ann-lee.github.io/Etcd.Swift/)",
        "(https://ann-lee.github.io/Etcd.Swift/Visualizer/Pictures/cluster.html)",
        "(https://github.com/Ann-Lee/Etcd.Swift/releases/latest)",
        "pull ghcr.io/ann-lee/etcd.swift`",
    ):
        assert link in first

    second = set_repository("ben/ben.github.io")
    assert "ann-lee" not in second.lower() and "(https://ben.github.io/)" in second
    assert set_repository("Ann-Lee/Etcd.Swift.git") == first


def test_a_malformed_repository_name_changes_nothing(set_repository):
    before = set_repository("ann/etcd")
    for name in (
        "",
        "ann",
        "ann/",
        "ann/..",
        "ann/a b",
        "ann/a-",
        "https://github.com/ann/etcd",
        "OWNER/REPOSITORY",
        "--help",
    ):
        assert set_repository(name, status=1) == before


@pytest.mark.parametrize("page", ["CONTRIBUTING.md", "SECURITY.md", "ISSUE_TEMPLATE/bug_report.md"])
def test_githubs_pages_exist_and_have_no_broken_links(page):
    run(f"{CHECKOUT}/Tutorials/book/run", f"{CHECKOUT}/.github/{page}")


# ---- Licenses


@pytest.mark.programs
def test_a_library_gets_its_version_its_source_and_the_full_text_of_its_license():
    notice = run(LICENSES, re.search(r"/\S+/libc\.so\.6", run("ldd", "/bin/sh"))[0])
    assert f"libc6 {run('dpkg-query', '--show', '--showformat=${Version}', 'libc-bin')}\n" in notice
    assert re.search(r"Source: https://\S+/glibc/2\.", notice) and "GNU LESSER GENERAL PUBLIC LICENSE" in notice


@pytest.mark.programs
def test_a_file_of_unknown_origin_is_refused(tmp_path):
    assert "license is unknown" in run(LICENSES, "/bin/ls", shutil.copy("/bin/ls", tmp_path), status=1)


def test_the_published_browser_page_has_the_licenses_of_what_it_links():
    page = html.unescape(Path(CHECKOUT, "Visualizer/Pictures/cluster.html").read_text())
    assert set(re.findall(r"(?m)^    File: +(.*)", page)) == {
        "libc.a",
        "libclang_rt.builtins-wasm32.a",
        "libswiftUnicodeDataTables.a",
    }
