"""test_draw_grammar.py: `visualizer` and the playground's `draw` share one grammar.

The tests draw a stopped playground, so its traces don't change between two commands.
"""

import re
import shutil

import pytest

from harness.ui.playground import PlaygroundCLI
from harness.ui.visualizer import printed, visualizer

pytestmark = pytest.mark.debug_build

#: The subcommands that both tools have.
SHARED = ["timeline", "election", "replication", "write", "read", "mvcc", "replay", "kubernetes"]
MAX_HELP_LINES = 27


@pytest.fixture(scope="module")
def cli():
    cli = PlaygroundCLI("grammar")
    cli.run("--tag run", script="put color blue\nput shape round\nget color\n")
    return cli


@pytest.fixture
def run(cli, monkeypatch, tmp_path):
    """The playground's directory. The test itself runs in an empty one."""
    monkeypatch.setenv("PLAYGROUND_DIR", cli.directory)
    monkeypatch.chdir(tmp_path)
    return f"{cli.directory}/run"


@pytest.mark.parametrize(
    "line", ["timeline", "", "1", "0-100", "election 1", "write color", "key color", "export", "replay"]
)
def test_a_source_is_an_argument_or_follows_from_or_is_a_tag(run, line):
    words = line.split()
    assert printed(*words, run) == printed(*words, "--from", run) == printed("--tag=run", *words)


def test_storage_takes_its_source_in_the_same_ways(run):
    data = f"{run}/n1/data"
    assert printed("storage", data) == printed("storage", "--from", data) == printed("storage", "n1", "--tag", "run")


@pytest.mark.parametrize(
    "line",
    [
        "timeline --time 0-100 --figure",
        "--time=0-100 --members n1,n2 --figure",
        "--episode=1 --lecture",
        "write --keys color --title Hello",
        "write color --format mermaid",
        "key color --format=dot",
        "timeline --terms 2",
        "1 --color always",
        "read --format svg",
    ],
)
def test_both_tools_draw_the_same(cli, run, line):
    line += " --tag run --width 90"
    assert cli.run(f"draw {line}").strip() == printed(*line.split()).strip()


@pytest.mark.parametrize("output", ["-o {}.dot", "--output={}.dot", "{}.dot", "-o {}.dot --format txt --width 70"])
def test_both_tools_save_the_same(cli, run, tmp_path, output):
    cli.run("draw write " + output.format("draw"))
    printed("write", run, *output.format("visualizer").split())
    assert (tmp_path / "draw.dot").read_text() == (tmp_path / "visualizer.dot").read_text()


def test_the_playground_has_the_options_of_replay(cli, run, tmp_path):
    cli.run("replay -o run.html --title Tuesday --predict")
    assert "Tuesday" in (tmp_path / "run.html").read_text()


def test_a_wildcard_never_overwrites_a_file(run, tmp_path):
    """A shell wildcard can expand to existing files whose names look like output paths."""
    for name in ("n1.txt", "old.svg"):
        (tmp_path / name).write_text("precious")
    visualizer("timeline", "n1.txt", status=1)
    assert "-o old.svg" in visualizer("timeline", run, "old.svg", status=2).stderr
    assert {file.read_text() for file in tmp_path.iterdir()} == {"precious"}


def test_from_tells_a_key_from_a_directory_with_the_same_name(run):
    shutil.copytree(f"{run}/trace", "color")

    # On its own, `color` names the directory, so we get the latest write. Next to --from, it names the key.
    assert "put shape round" in printed("write", "color")
    assert "put color blue" in printed("write", "color", "--from", "color")


@pytest.mark.parametrize("name", ["timeline", "election", "replay", "export"])
def test_a_mistyped_source_is_an_error(run, name):
    assert "nowhere" in visualizer(name, "nowhere", status=1).stderr
    assert "nowhere" in visualizer(name, run, "nowhere.trace", status=1).stderr


def test_an_argument_next_to_a_log_is_not_ignored(run):
    assert "nowhere" in visualizer("timeline", f"{run}/n1/log", "nowhere", status=1).stderr
    assert "-o out.txt" in visualizer("timeline", f"{run}/n1/log", "out.txt", status=2).stderr


@pytest.mark.parametrize("name", [*SHARED, "storage", "explain", "demo", "export"])
def test_each_subcommand_has_a_short_help(name):
    text = printed(name, "--help")
    assert (
        text == printed("help", name)
        and text.startswith(f"usage: visualizer {name}")
        and len(text.splitlines()) <= MAX_HELP_LINES
    )
    assert ("--seed" in text) == (name == "demo") and ("--time" in text) == (name == "timeline")


@pytest.mark.parametrize("name", SHARED[:-1])
def test_draw_lists_the_same_options_without_a_cluster(name):
    def options(text):
        flags = set(re.findall(r"(?m)^  (?:-o, )?(--[\w-]+)", text))
        assert flags, f"the help lists no options:\n{text}"
        return flags

    without_sources = options(printed(name, "-h")) - {"--from", "--endpoints"}
    assert options(PlaygroundCLI("empty").run(f"draw {name} --help")) == without_sources


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("election --lectrue", "did you mean `--lecture`?"),
        ("--tiem 1-2", "did you mean `--time`?"),
        ("write --ouput=x.svg", "did you mean `--output`?"),
        ("write -details", "did you mean `--details`?"),
        ("elction", "did you mean `election`?"),
        ("writeflow", "did you mean `write`?"),
        ("election --time 1-2", "belongs to `timeline`"),
        ("read --last", "belongs to `kubernetes`"),
        ("write --figure=no", "takes no value"),
        ("write -o", "needs a value"),
        ("1 --episode 2", "only once"),
        ("--width 3", "from 40 to 500"),
        ("timeline --lecture", "a whole episode"),
    ],
)
def test_both_tools_explain_a_mistake(cli, run, line, advice):
    assert advice in visualizer("--tag", "run", *line.split(), status=2).stderr
    assert advice in cli.run(f"draw {line}", status=1)
