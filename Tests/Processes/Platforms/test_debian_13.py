"""test_debian_13.py: both README commands work from a source ZIP on a fresh Debian 13.

The tests must also run without a Debian mirror.
"""

from fresh_system import FreshSystem


def test_both_readme_commands_pass():
    system = FreshSystem("trixie", "/home/student/my projects/etcd")
    system.unzip_source()
    # Make sure this user really can't create namespaces.
    system.run("! unshare --map-root-user --net true")
    system.run("bash Tutorials/quickstart.sh")
    system.run("bash Tests/run.sh")

    # Like Ubuntu, the system now has nowhere to get etcd from.
    system.run("sudo rm /etc/apt/sources.list")
    assert "Debian mirror" in system.run("bash Tests/run.sh debug -k test_differential").partition("SKIPPED")[2]
    system.run("! bash Tests/install.sh debug", CI="true")
