"""test_generated.py: generated code, reference pages and example diagrams match their sources (harness/generated.py).

Generators that need more setup are tested next to their subject. `pytest Tests/Processes -m generated --collect-only`
lists them all.
"""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.generated import ADVICE, IS_REFRESHING, check_generated, check_generated_directory, texts_in
from harness.servers import CHECKOUT, program
from harness.swift_tests import MODULES, files_that_mention, run_swift_files
from harness.ui.visualizer import printed

pytestmark = pytest.mark.generated

#: The visualizer command that prints each file.
VISUALIZER_OUTPUTS = {
    "Tutorials/reference/error-messages.md": "explain --list",
    "Visualizer/Pictures/leader-dies.svg": "demo leader-dies --format svg",
    "Visualizer/Pictures/leader-dies.html": "demo leader-dies --format html",
    "Visualizer/Pictures/follower-repair.svg": "demo follower-repair --format svg",
    "Visualizer/Pictures/follower-repair.html": "demo follower-repair --format html --predict",
}


def output(*command):
    return subprocess.check_output(command, cwd=CHECKOUT, text=True)


def generate_swift(source, scratch):
    """Generates the code of the module in `source`, and returns the directory in `scratch` that holds it."""
    descriptors = scratch / "descriptors"
    generated = scratch / "Generated"
    protos = sorted(file.name for file in source.glob("Protos/*.proto"))
    generated.mkdir()
    includes = ["-I", "Sources/Wire/Protobuf/Protos", "-I", source / "Protos"]
    output("protoc", *includes, "--include_source_info", "-o", descriptors, *protos)
    output(program("MessageGenerator"), source.name, descriptors, generated)
    return generated


@pytest.mark.parametrize("module", ["Wire/RaftMessages", "Wire/EtcdAPI", "Base/Trace"])
def test_swift_code_matches_the_proto_files(module, tmp_path):
    source = Path(CHECKOUT, "Sources", module)
    check_generated_directory(source / "Generated", texts_in(generate_swift(source, tmp_path)))


def test_the_example_event_in_trace_proto_generates_what_the_recipe_says(tmp_path):
    protos = shutil.copytree(Path(CHECKOUT, "Sources/Base/Trace/Protos"), tmp_path / "Trace/Protos")
    # The recipe is a comment in trace.proto. Uncomment it, and extract the example message with its doc comment.
    recipe = re.sub(r"(?m)^// *", "", (protos / "trace.proto").read_text())
    [example] = re.findall(r"//.*\nmessage CacheCleared {[^}]*}", recipe)

    # A reader who is following the recipe has already added the example.
    store = protos / "store.proto"
    if "CacheCleared" not in store.read_text():
        store.write_text(f"{store.read_text()}\n{example}\n")

    swift = "".join(file.read_text() for file in generate_swift(protos.parent, tmp_path).glob("*.swift"))
    for name in ["CacheCleared", ".cacheCleared", '"cache-cleared"', "freedBytes"]:
        assert name in recipe and name in swift, name


@pytest.mark.parametrize("path", VISUALIZER_OUTPUTS)
def test_a_file_matches_the_visualizers_output(path):
    check_generated(path, printed(*VISUALIZER_OUTPUTS[path].split()))


@pytest.mark.parametrize("script", ["api-reference", "excerpts.py"])
def test_the_book_matches_the_source(script):
    flags = [] if IS_REFRESHING else ["--check"]
    assert subprocess.call([f"{CHECKOUT}/Tutorials/book/{script}", *flags]) == 0, ADVICE


def test_the_playground_page_ends_with_the_command_list():
    page = Path(CHECKOUT, "Tutorials/visualizer/playground.md")
    prose = page.read_text().rpartition("\n\n")[0]
    commands = output(program("playground"), "help").rpartition("\n\n")[2]
    assert page.read_text().startswith(f"{prose}\n\n    "), (
        "the page's last paragraph must be the indented command list"
    )
    check_generated(page, f"{prose}\n\n" + "".join(f"    {line}\n" for line in commands.splitlines()))


@pytest.mark.parametrize("product", ["EtcdClient", "Raft"])
def test_the_public_api_is_the_recorded_one(product):
    check_generated(
        f"Tutorials/reference/package/{product}.api", output("Tutorials/reference/package/document", "--api", product)
    )


# Outside a refresh, test_modules.py already runs these Swift tests.
if IS_REFRESHING:

    @pytest.mark.parametrize("module", [module for module in MODULES if files_that_mention("expectGolden", module)])
    def test_swift_tests_rewrite_their_golden_files(module):
        run_swift_files(module, files_that_mention("expectGolden", module))
