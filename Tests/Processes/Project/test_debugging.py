"""test_debugging.py: the debug build has line numbers for the breakpoints in Tutorials/project/building.md."""

import re
import subprocess

import pytest

from harness.servers import IS_DEBUG_BUILD, program


@pytest.mark.debug_build
@pytest.mark.skipif(not IS_DEBUG_BUILD, reason="the release build has no debug information")
def test_the_functions_on_the_debugging_page_have_line_numbers():
    symbols = subprocess.check_output(["nm", program("visualizer")], text=True)
    for mangled_name, file in [("4RaftAAV10grantsVote", "Safety.swift"), ("4MVCC5StoreV3put", "PutAndDelete.swift")]:
        # nm prints "ADDRESS TYPE SYMBOL". Type t is code, and a Swift function's symbol starts with $s and ends in F.
        address = re.search(rf"(?m)^(\w+) [tT] \$s{mangled_name}\w*F$", symbols)[1]
        location = subprocess.check_output(["addr2line", "-e", program("visualizer"), address], text=True)
        assert re.search(rf"/{file}:[1-9]", location)
