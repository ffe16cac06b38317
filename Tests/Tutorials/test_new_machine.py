"""test_new_machine.py: the README's first command on machines without Swift, Linux or root rights.

    python3 test_new_machine.py    needs the programs in .build/release

A web server on this machine takes the place of swift.org. Its toolchain is signed with a key of this test, and its
`swift build` copies the programs that exist already. Everything else is real: the scripts, the downloads, the
signatures, and at the end a cluster. The scripts run in a copy of the checkout, and `PATH` has all programs of this
machine except `swift`.
"""
import http.server
import io
import os
import re
import shutil
import subprocess
import tarfile
import threading

from harness import results
from harness.servers import CHECKOUT, PROGRAMS, work_directory

WORK = work_directory()
HOME = os.path.join(WORK, "checkout")
RELEASE = "swift-6.3.1-RELEASE"
#: What the downloaded `swift` does.
SWIFT = f"""#!/bin/sh
case $1 in
    --version) echo 'Swift version 6.3.1 (swift-6.3.1-RELEASE)' ;;
    build) mkdir -p .build && ln -s {os.path.dirname(PROGRAMS["ours"])} .build/release ;;
esac
"""


class Site(http.server.BaseHTTPRequestHandler):
    """Sends the files in `files`, whatever their folder is. Ends each connection after `limit` bytes."""
    files, limit, requests = {}, None, []

    def log_message(self, *_):
        pass

    def do_HEAD(self):
        self.do_GET()

    def do_GET(self):
        ending = next((ending for ending in (".tar.gz.sig", ".tar.gz", ".asc") if self.path.endswith(ending)), None)
        start = int(re.search(r"\d+", self.headers.get("Range", "0"))[0])
        body = self.files[ending][start:]
        self.requests.append((self.command, self.path, start))
        self.send_response(416 if start and not body else 206 if start else 200)
        self.send_header("Content-Length", str(len(body)))
        if start:
            self.send_header("Content-Range", f"bytes {start}-{start + len(body) - 1}/{start + len(body)}")
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body if ending != ".tar.gz" else body[:self.limit])


def gpg(home, *arguments, data=b""):
    os.makedirs(home, mode=0o700, exist_ok=True)
    return subprocess.run(["gpg", "--homedir", home, "--batch", "--quiet", "--passphrase", "", "--pinentry-mode", "loopback", *arguments],
                          input=data, capture_output=True, check=True).stdout


def new_key(name):
    """Creates a key. Returns its folder, its public part and its fingerprint."""
    home = os.path.join(WORK, name)
    gpg(home, "--quick-generate-key", name, "ed25519", "sign", "never")
    fingerprint = re.search(rb"fpr:+(\w+):", gpg(home, "--with-colons", "--list-keys"))[1].decode()
    return home, gpg(home, "--armor", "--export"), fingerprint


def toolchain():
    """An archive as swift.org has it. It is large enough for an interrupted download."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as archive:
        for name, text, mode in ("bin/swift", SWIFT.encode(), 0o755), ("share/noise", os.urandom(3_000_000), 0o644):
            entry = tarfile.TarInfo(f"{RELEASE}-debian12/usr/{name}")
            entry.size, entry.mode = len(text), mode
            archive.addfile(entry, io.BytesIO(text))
    return packed.getvalue()


class Machine:
    """Runs the scripts of a new checkout. `programs` are scripts that replace programs of this machine."""
    def __init__(self, system="ID=debian\nVERSION_CODENAME=bookworm\n", is_root=True, **programs):
        shutil.rmtree(HOME, ignore_errors=True)
        os.makedirs(f"{HOME}/bin")
        shutil.copytree(f"{CHECKOUT}/Tutorials", f"{HOME}/Tutorials", ignore=shutil.ignore_patterns("labs", "__pycache__"))
        shutil.copy(f"{CHECKOUT}/Package.swift", HOME)
        for folder in os.environ["PATH"].split(":"):
            for name in os.listdir(folder) if os.path.isdir(folder) else []:
                if name not in ("swift", "sudo", *programs) and not os.path.lexists(f"{HOME}/bin/{name}"):
                    os.symlink(f"{folder}/{name}", f"{HOME}/bin/{name}")
        # All packages are installed, unless the test replaces this program.
        for name, text in {"dpkg_query": "echo install ok installed", **programs}.items():
            path = f"{HOME}/bin/{name.replace('_', '-')}"
            if os.path.lexists(path):
                os.remove(path)
            with open(path, "w") as file:
                file.write(f"#!/bin/sh\n{text}\n")
            os.chmod(path, 0o755)
        with open(f"{HOME}/os-release", "w") as file:
            file.write(system)
        # /etc/os-release is another file for these processes only.
        self.command = ["unshare", "--mount", *([] if os.geteuid() == 0 else ["--map-root-user"]), "bash", "-c",
                        f'mount --bind {HOME}/os-release /etc/os-release && exec "$@"', "-"]
        if not is_root:
            self.command = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] if os.geteuid() == 0 else []

    def run(self, script="install.sh", **variables):
        """Returns the exit status and the output."""
        result = subprocess.run([*self.command, "bash", f"Tutorials/{script}"], cwd=HOME, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, timeout=120, env={**os.environ, **ADDRESSES, "PATH": f"{HOME}/bin", **variables})
        return result.returncode, result.stdout


def expect(result, status, *texts):
    assert result[0] == status and all(text in result[1] for text in texts), f"expected {status} and {texts}, and got {result[0]}:\n{result[1]}"


# ---- Scenarios

def interrupted():
    """An interrupted download is not used, and the next attempt continues it."""
    machine = Machine("ID=linuxmint\nVERSION_CODENAME=wilma\nUBUNTU_CODENAME=noble\n")
    Site.limit = 1_000_000
    expect(machine.run(), 1, "(3 MB) from", "delete this folder", "the download was interrupted. Run the same command again")
    assert not os.path.exists(f"{HOME}/.toolchain/usr"), "a part of a toolchain was unpacked"
    Site.limit = None
    Site.requests.clear()
    expect(machine.run(), 0, "The signature is correct")
    path = f"/swift-6.3.1-release/ubuntu2404/{RELEASE}/{RELEASE}-ubuntu24.04.tar.gz"
    assert ("GET", path, 1_000_000) in Site.requests, f"the second attempt should continue after 1,000,000 bytes of {path}: {Site.requests}"
    assert os.listdir(f"{HOME}/.toolchain") == ["usr"], "the download should be removed"
    Site.requests.clear()
    expect(machine.run(), 0, "Everything is installed")
    assert not Site.requests, "a toolchain that exists should not be downloaded again"


def changed():
    """A toolchain that was changed on its way is deleted. The installed `swift` is too old."""
    machine = Machine(swift="echo 'Swift version 6.2.4 (swift-6.2.4-RELEASE)'")
    original = Site.files[".tar.gz"]
    Site.files[".tar.gz"] = original[:-9] + bytes([original[-9] ^ 1]) + original[-8:]
    expect(machine.run(), 1, "BAD signature", "nothing in it was executed")
    Site.files[".tar.gz"] = original
    assert os.listdir(f"{HOME}/.toolchain") == [], "nothing of it should remain"


def other_key():
    """A correct signature is not accepted if its key is not the one of swift.org, or if it was revoked."""
    expect(Machine().run(SWIFT_FINGERPRINT="52BB7E3DE28A71BE22EC05FFEF80A866B47A981F"), 1, "the signature of the toolchain is wrong")
    key = Site.files[".asc"]
    Site.files[".asc"] = key + REVOCATION
    expect(Machine().run(), 1, "revoked", "the signature of the toolchain is wrong")
    Site.files[".asc"] = key


def other_systems():
    """Without Linux, a known distribution or root rights, there is an explanation of what works there."""
    ways = "quickstart.sh --archive FILE", "Reopen in Container"
    expect(Machine(uname="echo Darwin").run("quickstart.sh"), 1, "this is Darwin", *ways)
    expect(Machine("ID=fedora\nVERSION_ID=43\n").run("quickstart.sh"), 1, "on Debian 12, Ubuntu 22.04 and Ubuntu 24.04", *ways)
    expect(Machine(is_root=False, swift="echo 'Swift version 6.3.1'", dpkg_query="exit 1").run("quickstart.sh"), 1,
           "only root can install them: libuv1-dev", *ways)


def complete():
    """The first command on a machine without Swift installs it, and ends with the pictures of an election."""
    machine = Machine()
    expect(machine.run("quickstart.sh"), 0, f"{RELEASE}-debian12.tar.gz", "No confirmed write was lost", ".build/release/playground", "export PATH=")


def main():
    global ADDRESSES, REVOCATION
    os.chmod(WORK, 0o711)
    home, public, fingerprint = new_key("release")
    Site.files = {".tar.gz": toolchain(), ".asc": public}
    Site.files[".tar.gz.sig"] = gpg(home, "--detach-sign", data=Site.files[".tar.gz"])
    with open(f"{home}/openpgp-revocs.d/{fingerprint}.rev", "rb") as file:
        REVOCATION = file.read().split(b"\n:")[1]  # gpg has prepared it, with a colon so that it is not used by mistake
    subprocess.run(["gpgconf", "--homedir", home, "--kill", "all"], check=True)
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Site)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    site = f"http://127.0.0.1:{server.server_port}"
    ADDRESSES = {"SWIFT_DOWNLOADS": site, "SWIFT_KEY": f"{site}/key.asc", "SWIFT_FINGERPRINT": fingerprint}
    results.run_all([interrupted, changed, other_key, other_systems, complete])
    results.finish()


if __name__ == "__main__":
    main()
