"""test_builds.py: debug and release builds produce correct binaries, and we never benchmark or ship a debug build.

The first tests compile three tiny modules with the real Package.swift, in which only the table of targets is replaced.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from harness.servers import CHECKOUT, FIND_PROGRAMS, IS_DEBUG_BUILD, Server, work_directory

pytestmark = pytest.mark.compilers

#: The manifest makes products of two modules, so the tiny ones have their names.
TARGETS = """[module("Sources/Raft"), module("Sources/EtcdClient", dependencies: ["Raft"]),
              executable("Sources/tiny", dependencies: ["EtcdClient"])]"""

#: Copies a field out of a noncopyable struct and then consumes the struct. Prints "freed" if the optimizer wrongly
#: releases the copy along with it, and "alive" otherwise.
COPY_OF_A_CONSUMED_FIELD = """
final class Flag { var isFreed = false }
final class Contents {
    let flag: Flag
    init(_ flag: Flag) { self.flag = flag }
    deinit { flag.isFreed = true }
}
struct Log: ~Copyable { var entries = [1] }
struct Opened: ~Copyable {
    var log = Log()
    var passedByAddress: (any Sendable)?
    let contents: Contents
    @inline(never) init(_ flag: Flag) { contents = Contents(flag) }
    @inline(never) consuming func takeLog() -> Log { log }
}
@inline(never) func state(of contents: Contents, _ flag: Flag) -> String {
    flag.isFreed || contents.flag !== flag ? "freed" : "alive"
}
@inline(never) func trial() -> String {
    let flag = Flag()
    let opened = Opened(flag)
    let copy = opened.contents
    _ = opened.takeLog()
    return state(of: copy, flag)
}
print(trial())
"""


def run(*command, **variables):
    return subprocess.run(command, cwd=work_directory(), env=os.environ | variables, capture_output=True, text=True)


def write(path, text):
    file = Path(work_directory(), path)
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    return file


def output_of_tiny_program(configuration, **variables):
    manifest = Path(CHECKOUT, "Package.swift").read_text()
    write("Package.swift", manifest.replace("layers.flatMap { $0 }", TARGETS).replace("+= testPrograms", "+= []"))
    built = run(f"{CHECKOUT}/Tutorials/scripts/build.sh", "-c", configuration, **variables)
    assert built.returncode == 0, built.stdout + built.stderr
    return run(f".build/{configuration}/tiny").stdout.strip()


@pytest.fixture
def lower_modules():
    """Writes two library modules, where `Outer` in one privately contains `Inner` from the other."""
    write("Sources/Raft/Inner.swift", "package struct Inner { private var first = 1; package init() {} }")
    write(
        "Sources/EtcdClient/Outer.swift",
        "import Raft\npackage struct Outer { private var inner = Inner(); package var last = 7; package init() {} }",
    )


@pytest.mark.parametrize("configuration", ["debug", "release"])
@pytest.mark.prerelease
def test_a_new_private_field_reaches_the_modules_that_depend_on_it_indirectly(lower_modules, configuration):
    write("Sources/tiny/main.swift", "import EtcdClient\nprint(Outer().last, MemoryLayout<Outer>.size)")
    assert output_of_tiny_program(configuration) == "7 16"
    # Adding an Int grows `Outer` by 8 bytes and moves `last`. A stale main.swift would still use the old layout.
    write("Sources/Raft/Inner.swift", "package struct Inner { private var first = 1, second = 2; package init() {} }")
    assert output_of_tiny_program(configuration) == "7 24"


@pytest.mark.prerelease
@pytest.mark.parametrize("configuration", ["debug", "release"])
def test_swift_build_accepts_our_flags_and_leaves_the_binaries_in_the_usual_place(lower_modules, configuration):
    write("Sources/tiny/main.swift", "import EtcdClient\nprint(Outer().last)")
    assert output_of_tiny_program(configuration, USE_SWIFT_BUILD="1") == "7"
    assert "/out/Products/" in os.path.realpath(f"{work_directory()}/.build/{configuration}")


@pytest.mark.parametrize(("first_run", "runs", "status"), [("kill -SEGV $$", 2, 0), ("exit 1", 1, 1)])
def test_a_build_is_repeated_if_the_package_manager_crashes_but_not_after_an_error(first_run, runs, status):
    swift = write("bin/swift", f"#!/bin/sh\necho >>runs\nif [ $(wc -l <runs) = 1 ]; then {first_run}; fi\n")
    swift.chmod(0o755)
    built = run(
        f"{CHECKOUT}/Tutorials/scripts/build.sh", PATH=f"{swift.parent}:{os.environ['PATH']}", USE_SWIFT_BUILD=""
    )
    assert (Path(work_directory(), "runs").read_text().count("\n"), built.returncode) == (runs, status)


def test_the_optimizer_does_not_free_a_copy_together_with_its_original(lower_modules):
    write("Sources/tiny/main.swift", COPY_OF_A_CONSUMED_FIELD)
    assert output_of_tiny_program("release") == "alive"


def test_scripts_prefer_the_debug_build_unless_they_need_the_release_build():
    script = shutil.copy(FIND_PROGRAMS, write("Tutorials/scripts/programs.sh", ""))

    def selected(*options, chosen=""):
        return run(script, *options, ETCD_PROGRAMS=chosen).stdout.strip().removeprefix(f"{work_directory()}/")

    assert (selected(), selected("--optimized")) == (".build/debug", "")
    # Add the builds from least to most preferred, so each new one must win.
    for directory in ".build/archived/bin", ".build/release", ".build/debug":
        write(f"{directory}/etcd", "#!/bin/sh\n").chmod(0o755)
        assert selected() == directory
    assert selected("--optimized") == ".build/release"
    assert selected(chosen="elsewhere") == "elsewhere"


@pytest.mark.debug_build
@pytest.mark.both_builds
def test_only_a_server_without_the_optimizer_says_so_when_it_starts():
    server = Server("ours").start()
    assert ("built without the optimizer" in Path(server.log).read_text()) == IS_DEBUG_BUILD


@pytest.mark.debug_build
@pytest.mark.skipif(not IS_DEBUG_BUILD, reason="it needs the quick build")
@pytest.mark.parametrize(
    "command",
    [
        pytest.param(["bash", f"{CHECKOUT}/Tutorials/deploy/archive.sh"], id="archive"),
        pytest.param([sys.executable, f"{CHECKOUT}/Tests/Processes/Benchmarks/large_cluster.py", "10"], id="script"),
        pytest.param(
            ["env", "ETCD_BENCH=1", "pytest", "--collect-only", f"{CHECKOUT}/Tests/Processes/Benchmarks"], id="pytest"
        ),
    ],
)
def test_what_ships_or_measures_refuses_the_debug_build(command):
    refused = run(*command)
    assert refused.returncode != 0 and "built without the optimizer" in refused.stderr, refused
