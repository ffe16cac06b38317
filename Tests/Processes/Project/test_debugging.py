"""test_debugging.py: both builds have line numbers, for breakpoints and crash reports (project/building.md)."""

import re
import subprocess

import pytest

from harness.servers import IS_DEBUG_BUILD, program


def location(binary, mangled_name):
    """The file and line that the binary's debug information gives for the start of a Swift function."""
    symbols = subprocess.check_output(["nm", program(binary)], text=True)
    # nm prints "ADDRESS TYPE SYMBOL". Type t is code, and a Swift function's symbol starts with $s and ends in F.
    address = re.search(rf"(?m)^(\w+) [tT] \$s{mangled_name}\w*F$", symbols)[1]
    return subprocess.check_output(["addr2line", "-e", program(binary), address], text=True)


@pytest.mark.debug_build
@pytest.mark.skipif(not IS_DEBUG_BUILD, reason="the optimizer may inline these functions")
def test_the_functions_on_the_debugging_page_have_line_numbers():
    assert re.search(r"/Safety.swift:[1-9]", location("visualizer", "4RaftAAV10grantsVote"))
    assert re.search(r"/PutAndDelete.swift:[1-9]", location("visualizer", "4MVCC5StoreV3put"))


@pytest.mark.skipif(IS_DEBUG_BUILD, reason="the debug build only has line numbers for the core")
def test_the_release_build_has_line_numbers_outside_the_core_too():
    assert re.search(r"MainLoop/Turn.swift:[1-9]", location("etcd", "10EtcdServerAAC12executeBatch"))
