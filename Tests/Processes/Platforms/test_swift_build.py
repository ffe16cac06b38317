"""test_swift_build.py: the project works with Swift Build, the default build system from Swift 6.4 on."""

import pytest
from fresh_system import FreshSystem


@pytest.mark.timeout(5400)
def test_both_readme_commands_a_source_lab_and_an_example_package_pass():
    system = FreshSystem("bookworm", "/home/student/my projects/etcd")
    system.git_clone()

    def run(command):
        return system.run(f'PATH="$PWD/.toolchain/usr/bin:$PATH"; time {command}', USE_SWIFT_BUILD="1")

    def swift(command, arguments):
        # Like build.sh, we give Swift Build a second chance if it crashes, which makes the exit status 139.
        line = f"swift {command} --build-system swiftbuild {arguments}"
        return run(f"{line} || {{ [ $? = 139 ] && {line}; }}")

    run("bash Tutorials/quickstart.sh")
    assert "SKIPPED" not in run("bash Tests/run.sh")
    assert "/out/Products/" in run("realpath .build/debug"), "the native build system was used"

    assert "Test run with" in swift("test", "--filter BytesTests")
    assert "etcdctl version" in swift("run", "etcdctl version")
    assert "RaftNode" in run("Tutorials/reference/package/document --api Raft")

    counter = swift("run", "--package-path Tutorials/reference/package/counter")
    assert "a linearizable read returns 13" in counter

    run("LABS_BUILD=~/labs-build Tutorials/labs/labs test bug-early-progress")
    assert "/out/Products/" in run("realpath ~/labs-build/.build/debug"), "the native build system was used"
