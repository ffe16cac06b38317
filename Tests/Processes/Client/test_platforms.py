"""test_platforms.py: the portability checks for macOS and arm64 that can run without either.

Tests/Modules/ArchitectureTests checks that the pure layers import no platform modules. No Swift is cross-compiled here.
"""

import json
import re
import subprocess
from pathlib import Path

import pytest

from harness.servers import CHECKOUT, work_directory

pytestmark = pytest.mark.compilers
TOP = Path(CHECKOUT)
CHECKSUM = TOP / "Sources/Base/CChecksum"
ARM64_HEADERS = ("-nostdlibinc", "-isystem", "/usr/aarch64-linux-gnu/include")
#: The layers that do no I/O, and so should build on any platform.
PURE = ("Base", "Wire", "Consensus", "Storage", "StateMachine", "Member", "Simulation", "Recovery")


def clang(target, *arguments):
    """Runs the Swift toolchain's clang for a target triple. Any warning fails the test."""
    swift_resources = json.loads(subprocess.check_output(["swiftc", "-print-target-info"]))["paths"][
        "runtimeResourcePath"
    ]
    subprocess.run(
        [Path(swift_resources).parents[1] / "bin/clang", f"--target={target}", "-O2", "-Wall", "-Werror", *arguments],
        cwd=work_directory(),
        check=True,
    )


@pytest.mark.parametrize("target", ["arm64-apple-macos26", "x86_64-apple-macos26"])
def test_the_c_file_of_the_pure_layers_compiles_for_macos(target):
    files = [file for layer in PURE for file in TOP.glob(f"Sources/{layer}/**/*.c")]
    clang(target, "-ffreestanding", "-nostdlibinc", "-I", CHECKSUM / "include", "-c", *files)


def test_every_fsync_goes_through_the_wrappers_that_use_f_fullfsync_on_macos():
    call = re.compile(r"(?m)^(?!\s*//).*(?<![\w`])(uv_fs_)?f(data)?sync\(")
    sources = [file for suffix in ("c", "swift") for file in TOP.glob(f"Sources/System/**/*.{suffix}")]
    assert [file.name for file in sources if call.search(file.read_text())] == ["platform.c"]

    macos_half = (TOP / "Sources/System/CFiles/platform.c").read_text().partition("#else")[0]
    assert "fcntl(descriptor, F_FULLFSYNC)" in macos_half
    assert not call.search(macos_half)


def test_all_c_files_of_the_programs_compile_for_linux_on_arm64():
    files = [*TOP.glob("Sources/*/C*/*.c"), *TOP.glob("Visualizer/*/C*/*.c")]
    assert files
    for file in files:
        clang("aarch64-linux-gnu", *ARM64_HEADERS, "-I", file.parent / "include", "-c", file)


def test_arm64_detects_the_crc_instructions_at_run_time_and_computes_the_right_checksum():
    """Like `swift build`, this passes no -march flag, so the compiler can't assume that the instructions exist."""
    clang(
        "aarch64-linux-gnu",
        *ARM64_HEADERS,
        "-ffreestanding",
        "-nostdlib",
        "-static",
        "-fuse-ld=lld",
        "-I",
        CHECKSUM / "include",
        CHECKSUM / "crc32c.c",
        TOP / "Tests/Processes/Client/checksum_on_arm64.c",
        "-o",
        "checksum",
    )
    subprocess.run(["qemu-aarch64", f"{work_directory()}/checksum"], check=True)
