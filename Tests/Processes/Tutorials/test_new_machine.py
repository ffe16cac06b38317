"""test_new_machine.py: tests the README's first command on machines without Swift, Linux or root privileges.

A local web server stands in for swift.org. Its toolchain is signed with a test key, and its `swift build` only links to
the binaries we've already built. Everything else is real: the scripts, the downloads, the signatures and the cluster at
the end. The scripts run in a copy of the checkout, with all of this machine's commands on `PATH` except `swift` and
`sudo`.
"""

import http.server
import io
import os
import re
import shutil
import subprocess
import tarfile
import tempfile
from pathlib import Path

import pytest
from tutorials import TUTORIALS, run

from harness.clients.web_server import serve
from harness.servers import BUILT, CHECKOUT, work_directory

pytestmark = [pytest.mark.namespaces, pytest.mark.programs]

RELEASE = "swift-6.3.1-RELEASE"
#: What the downloaded `swift` does. Building `playground` includes the binaries that it depends on.
SWIFT = f"""#!/bin/sh
case $1 in
    --version) echo 'Swift version 6.3.1 (swift-6.3.1-RELEASE)' ;;
    build)
        [ "$2" = --product ] || exit 0
        mkdir -p .build/debug
        ln -s "{BUILT}/$3" .build/debug
        [ "$3" != playground ] || ln -s "{BUILT}/etcd" "{BUILT}/etcdctl" "{BUILT}/etcdutl" .build/debug ;;
esac
"""
#: The alternatives that the script must suggest when it can't build on this machine.
OTHER_WAYS = "quickstart.sh --archive FILE", "Reopen in Container"


class Site(http.server.BaseHTTPRequestHandler):
    """Serves `files` by extension, at any path. Cuts off each toolchain download after `limit` bytes."""

    def log_message(self, *_):
        pass

    def do_HEAD(self):
        self.do_GET()

    def do_GET(self):
        extension = next(
            (extension for extension in (".tar.gz.sig", ".tar.gz", ".asc") if self.path.endswith(extension)), None
        )
        # A resumed download sends `Range: bytes=START-`. It gets 206 (Partial Content), or 416 if nothing is left.
        start = int(re.search(r"\d+", self.headers.get("Range", "0"))[0])
        body = self.files[extension][start:]
        self.requests.append((self.command, self.path, start))
        self.send_response(416 if start and not body else 206 if start else 200)
        self.send_header("Content-Length", str(len(body)))
        if start:
            self.send_header("Content-Range", f"bytes {start}-{start + len(body) - 1}/{start + len(body)}")
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body if extension != ".tar.gz" else body[: self.limit])


def toolchain():
    """Returns an archive laid out like swift.org's, and large enough to interrupt its download."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as archive:
        for name, text, mode in ("bin/swift", SWIFT.encode(), 0o755), ("share/noise", os.urandom(3_000_000), 0o644):
            entry = tarfile.TarInfo(f"{RELEASE}-debian12/usr/{name}")
            entry.size = len(text)
            entry.mode = mode
            archive.addfile(entry, io.BytesIO(text))
    return packed.getvalue()


@pytest.fixture(scope="module")
def release():
    """The files of a signed release, the fingerprint of its key, and a certificate that revokes this key."""
    home = work_directory()
    archive = toolchain()

    def gpg(*arguments, data=b""):
        options = ["--homedir", home, "--batch", "--quiet", "--passphrase", "", "--pinentry-mode", "loopback"]
        return subprocess.run(["gpg", *options, *arguments], input=data, capture_output=True, check=True).stdout

    gpg("--quick-generate-key", "release", "ed25519", "sign", "never")
    fingerprint = re.search(rb"fpr:+(\w+):", gpg("--with-colons", "--list-keys"))[1].decode()
    files = {".tar.gz": archive, ".tar.gz.sig": gpg("--detach-sign", data=archive), ".asc": gpg("--armor", "--export")}
    subprocess.run(["gpgconf", "--homedir", home, "--kill", "all"], check=True)
    # gpg generates a revocation certificate with each key, and prefixes it with a colon to prevent accidental use.
    return files, fingerprint, Path(home, f"openpgp-revocs.d/{fingerprint}.rev").read_bytes().split(b"\n:")[1]


@pytest.fixture(autouse=True)
def site(release, monkeypatch):
    """Takes the place of swift.org for one test, which may change its files."""
    files, fingerprint, revocation = release
    # The server creates a handler per request, so each test keeps its state in a subclass of its own.
    site = type("Site", (Site,), {"files": dict(files), "limit": None, "requests": [], "revocation": revocation})
    address = serve(site)
    for name, value in {
        "SWIFT_DOWNLOADS": address,
        "SWIFT_KEY": f"{address}/key.asc",
        "SWIFT_FINGERPRINT": fingerprint,
    }.items():
        monkeypatch.setenv(name, value)
    return site


class Machine:
    """A fresh checkout on an imitation of another machine.

    `system` is the content of /etc/os-release. Each entry in `programs` replaces a command with a shell script, with
    underscores in its name standing for hyphens.
    """

    def __init__(self, system="ID=debian\nVERSION_CODENAME=bookworm\n", is_root=True, **programs):
        self.home = home = Path(tempfile.mkdtemp(dir=work_directory()))
        for directory in home, home.parent:
            directory.chmod(0o755)  # Let the unprivileged user in.
        shutil.copytree(TUTORIALS, home / "Tutorials", ignore=shutil.ignore_patterns("labs", "__pycache__"))
        shutil.copy(f"{CHECKOUT}/Package.swift", home)
        (home / "path").mkdir()
        # All packages are installed, unless the test replaces this program.
        for name, text in {"dpkg_query": "echo install ok installed", **programs}.items():
            script = home / "path" / name.replace("_", "-")
            script.write_text(f"#!/bin/sh\n{text}\n")
            script.chmod(0o755)

        # Link every other command into the new PATH, except swift and sudo.
        for directory in filter(os.path.isdir, os.environ["PATH"].split(":")):
            for name in {*os.listdir(directory)} - {"swift", "sudo", *os.listdir(home / "path")}:
                os.symlink(f"{directory}/{name}", home / "path" / name)
        (home / "os-release").write_text(system)
        # A mount namespace replaces /etc/os-release for these processes only.
        self.command = [
            "unshare",
            "--mount",
            *([] if os.geteuid() == 0 else ["--map-root-user"]),
            "bash",
            "-c",
            f'mount --bind {home}/os-release /etc/os-release && exec "$@"',
            "-",
        ]
        if not is_root:
            # 65534 is the user `nobody`.
            self.command = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] if os.geteuid() == 0 else []

    def expect(self, script, status, *texts, **variables):
        """Runs a script, which must end with this status and print these texts. Returns all that it printed."""
        actual, printed = run(
            *self.command,
            "bash",
            f"Tutorials/{script}",
            folder=self.home,
            PATH=f"{self.home}/path",
            ETCD_PROGRAMS="",
            **variables,
        )
        assert (actual, [text for text in texts if text not in printed]) == (status, []), printed
        return printed


def test_an_interrupted_download_is_not_used_and_the_next_attempt_continues_it(site):
    machine = Machine("ID=linuxmint\nVERSION_CODENAME=wilma\nUBUNTU_CODENAME=noble\n")
    site.limit = 1_000_000
    machine.expect(
        "scripts/install.sh",
        1,
        "(3 MB) from",
        "delete that directory",
        "the download was interrupted. Run the same command again",
    )
    assert not (machine.home / ".toolchain/usr").exists()
    site.limit = None
    site.requests.clear()
    machine.expect("scripts/install.sh", 0)
    path = f"/swift-6.3.1-release/ubuntu2404/{RELEASE}/{RELEASE}-ubuntu24.04.tar.gz"
    assert ("GET", path, 1_000_000) in site.requests
    assert os.listdir(machine.home / ".toolchain") == ["usr"], "the download should be removed"
    site.requests.clear()
    machine.expect("scripts/install.sh", 0)
    assert not site.requests, "a toolchain that exists should not be downloaded again"


def test_a_toolchain_that_was_changed_on_its_way_is_deleted(site):
    """The machine has a `swift`, which is too old."""
    machine = Machine(swift="echo 'Swift version 6.2.4 (swift-6.2.4-RELEASE)'")
    original = site.files[".tar.gz"]
    # Flip a bit in the last byte before gzip's 8-byte trailer.
    site.files[".tar.gz"] = original[:-9] + bytes([original[-9] ^ 1]) + original[-8:]
    machine.expect("scripts/install.sh", 1, "BAD signature", "nothing in it was executed")
    assert os.listdir(machine.home / ".toolchain") == []


def test_a_correct_signature_with_another_key_is_refused():
    Machine().expect(
        "scripts/install.sh",
        1,
        "failed signature verification",
        SWIFT_FINGERPRINT="52BB7E3DE28A71BE22EC05FFEF80A866B47A981F",
    )


def test_a_correct_signature_with_a_revoked_key_is_refused(site):
    site.files[".asc"] += site.revocation
    Machine().expect("scripts/install.sh", 1, "revoked", "the toolchain failed signature verification")


def test_on_an_unsupported_system_the_first_command_explains_other_ways():
    Machine(uname="echo FreeBSD").expect("quickstart.sh", 1, "this is FreeBSD", *OTHER_WAYS)


def test_on_an_unknown_distribution_the_first_command_explains_other_ways():
    Machine("ID=fedora\nVERSION_ID=43\n").expect("quickstart.sh", 1, "swiftly", *OTHER_WAYS)


def test_without_root_the_first_command_names_the_package_for_a_missing_library():
    machine = Machine(is_root=False, swift="echo 'Swift version 6.3.1'", pkg_config='[ "$2" != libuv ]')
    machine.expect("quickstart.sh", 1, "apt-get install libuv1-dev  ", "dnf install libuv-devel  ", *OTHER_WAYS)


def test_a_toolchain_that_cannot_link_is_reported_before_the_build():
    machine = Machine(swift="echo 'Swift version 6.3.1'", swiftc="echo 'invalid linker name' >&2; exit 1")
    machine.expect("quickstart.sh", 1, "invalid linker name", "binutils-gold")


def test_debian_13_gets_the_toolchain_for_debian_12():
    Machine("ID=debian\nVERSION_CODENAME=trixie\n").expect("scripts/install.sh", 0, f"{RELEASE}-debian12.tar.gz")


def test_without_swift_the_first_command_installs_it_and_runs_a_cluster():
    machine = Machine()
    printed = machine.expect(
        "quickstart.sh", 0, f"{RELEASE}-debian12.tar.gz", ".build/debug/playground", "export PATH="
    )

    # The cluster only waits for the binaries that it needs, but the tutorials find all six afterward.
    assert printed[: printed.index("$ playground start")].count("$ swift build") == 1
    built = sorted(os.listdir(machine.home / ".build/debug"))
    assert built == ["etcd", "etcdctl", "etcdutl", "examiner", "playground", "visualizer"]
