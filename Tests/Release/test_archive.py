"""test_archive.py: the archive of Tutorials/project/archive.sh runs on a machine without any library.

Tutorials/operations/Dockerfile makes an image from the archive. Its base is on a registry, which tests do not need:
buildah gets one under the same name that contains only a static busybox. The commands then run in this image as guides
write them, after `docker run` or `docker exec`. The labs of the archive need Python, so one of them runs outside the
image.

A release is tried with the scripts that GitHub's workflow calls. A folder takes the place of the registry, a script that of the
program `gh`, and an empty image that of the one for the other kind of processor.
"""
import functools
import glob
import http.server
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

from harness import results
from harness.members import wait_for
from harness.servers import CHECKOUT, KILLED_WITH_SCRIPT, PROGRAMS, free_ports, work_directory

ARCHIVE = os.path.join(CHECKOUT, ".build", "archive")
#: Images and containers are in a temporary folder. Without layers of the kernel's, buildah works on every file system.
BUILDAH = [shutil.which("buildah"), f"--root={work_directory()}/images", f"--runroot={work_directory()}/run", "--storage-driver=vfs"]
REGISTRY = f"oci:{work_directory()}/registry"
#: What `gh` has published, under the path that GitHub gives it.
RELEASED = os.path.join(work_directory(), "host/owner/repository/releases/latest/download")
with open(os.path.join(CHECKOUT, "Tutorials/project/changes.md")) as changes:
    TAG = "v" + re.search(r"(?m)^## (\d+\.\d+\.\d+)$", changes.read())[1]


def output(*command, **options):
    """Runs a command, and returns what it prints."""
    result = subprocess.run(command, capture_output=True, text=True, **options)
    assert result.returncode == 0, f"{' '.join(command)}: {result.stdout}{result.stderr}"
    return result.stdout.strip()


def with_scripts(**scripts):
    """An environment in which these lines of shell are programs."""
    folder = tempfile.mkdtemp(dir=work_directory())
    for name, line in scripts.items():
        with open(f"{folder}/{name}", "w") as file:
            file.write(f"#!/bin/bash\n{line}\n")
        os.chmod(file.name, 0o755)
    return {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}"}


def release(*arguments):
    gh = f'[[ "$1 $2 $3" == "release create {TAG}" ]] && mkdir -p {RELEASED} && cp "${{@:8}}" {RELEASED}'
    environment = {**with_scripts(buildah=f'exec {shlex.join(BUILDAH)} "$@"', gh=gh), "BUILDAH_ISOLATION": "chroot"}
    return output("bash", "Tutorials/project/release.sh", *arguments, cwd=CHECKOUT, env=environment)


def make_image():
    """Returns a container of an image that the Dockerfile describes."""
    base = output(*BUILDAH, "from", "scratch")
    output(*BUILDAH, "add", base, shutil.which("busybox"), "/bin/busybox")
    output(*BUILDAH, "run", "--isolation=chroot", base, "/bin/busybox", "sh", "-c", "busybox --install -s /bin; mkdir /tmp")
    output(*BUILDAH, "commit", "--rm", base, "docker.io/library/busybox:stable")
    release("image", TAG, REGISTRY, ARCHIVE)
    return output(*BUILDAH, "from", "--pull-never", "etcd")


def check_labs(tutorials):
    """Tests a lab with the programs of the archive, and the links of all pages. Without openssl, a lab must say that it needs it."""
    environment = {name: value for name, value in os.environ.items() if name != "ETCD_PROGRAMS"}
    output(f"{tutorials}/labs/labs", "test", "mvcc-and-watch", env=environment)
    result = subprocess.run([sys.executable, f"{tutorials}/labs/labs", "start", "certificates"], capture_output=True, text=True,
                            cwd=work_directory(), env={**environment, "PATH": ""})
    assert result.stderr.startswith("labs: the program openssl was not found. Install it"), result.stderr
    for page in glob.glob(f"{tutorials}/**/*.md", recursive=True):
        for target in re.findall(r"\]\(([^)#\s]+)", open(page).read()):
            assert "://" in target or os.path.exists(os.path.join(os.path.dirname(page), target)), f"{page}: the link to {target} leads nowhere"


def check_quickstart(archive):
    """The README's first command uses the programs of an archive within a minute, and rejects a damaged copy."""
    checkout, copy = os.path.join(work_directory(), "checkout"), os.path.join(work_directory(), os.path.basename(archive))
    for file in archive, os.path.join(os.path.dirname(archive), "SHA256SUMS"):
        shutil.copy(os.path.join(CHECKOUT, file), work_directory())
    # It writes to .build, which other tests use at the same time.
    shutil.copytree(os.path.join(CHECKOUT, "Tutorials"), f"{checkout}/Tutorials")
    begin = time.monotonic()
    printed = output("bash", f"{checkout}/Tutorials/quickstart.sh", "--archive", copy)
    assert "No confirmed write was lost" in printed and "swift build" not in printed, printed
    assert time.monotonic() - begin < 60, f"it took {time.monotonic() - begin:.0f} s"
    with open(copy, "r+b") as file:
        file.truncate(1_000_000)
    result = subprocess.run(["bash", f"{checkout}/Tutorials/quickstart.sh", "--archive", copy], capture_output=True, text=True)
    assert result.returncode == 1 and "is damaged" in result.stderr, result.stderr


def check_image():
    """The server and the tools run in the image."""
    inside = [*BUILDAH, "run", "--isolation=chroot", make_image()]

    client, peer = free_ports(2)
    log = open(os.path.join(work_directory(), "archive.log"), "w")
    # The arguments are those of the release notes of etcd.
    server = subprocess.Popen(KILLED_WITH_SCRIPT + inside + [
        "--", "/usr/local/bin/etcd", "--name", "s1", "--data-dir", "/etcd-data", "--listen-client-urls", f"http://0.0.0.0:{client}",
        "--advertise-client-urls", f"http://0.0.0.0:{client}", "--listen-peer-urls", f"http://0.0.0.0:{peer}",
        "--initial-advertise-peer-urls", f"http://0.0.0.0:{peer}", "--initial-cluster", f"s1=http://0.0.0.0:{peer}",
        "--initial-cluster-token", "tkn", "--initial-cluster-state", "new", "--log-level", "info", "--logger", "zap", "--log-outputs", "stderr",
    ], stdout=log, stderr=log)

    def is_healthy():
        assert server.poll() is None, f"the server ended: {open(log.name).read()}"
        try:
            return urllib.request.urlopen(f"http://127.0.0.1:{client}/health", timeout=5).status == 200
        except OSError:
            return False
    try:
        wait_for(is_healthy, f"the server in the container; see {log.name}")
        started = set(output("pgrep", "-f", "data-dir /etcd-data").split())
        for find in ("pidof etcd", "pgrep -x etcd"):
            assert started & set(output(*find.split()).split()), f"{find} does not find the server"
        endpoint = f"--endpoints=http://127.0.0.1:{client}"
        for command, expected in {
            "/usr/local/bin/etcd --version": "^etcd Version: 3",
            f'/bin/sh -c "export ETCDCTL_API=3 && /usr/local/bin/etcdctl {endpoint} put foo bar"': "^OK$",
            f'sh -c "etcdctl {endpoint} get foo"': "^foo\nbar$",
            "/usr/local/bin/etcdutl version": "^etcdutl version: 3",
            "visualizer demo leader-dies --format png -o /tmp/a.png": "^",
            "sh -c 'wc -c </tmp/a.png'": "^[0-9]{5,}$",
        }.items():
            printed = output(*inside, "--", *shlex.split(command))
            assert re.search(expected, printed), f"{command}: {printed}"
    finally:
        server.terminate()
        server.wait()


def check_release(archive):
    """A release has the archives and images for both processors. A tag that changes.md does not list is refused."""
    refused = subprocess.run(["bash", "Tutorials/project/release.sh", "notes", "v0.0.0"], cwd=CHECKOUT, capture_output=True, text=True)
    assert refused.returncode == 1 and "changes.md" in refused.stderr, refused
    folder, name = tempfile.mkdtemp(dir=work_directory()), os.path.basename(archive)
    own, other = sorted(("amd64", "arm64"), key=lambda machine: machine not in name)
    shutil.copy(os.path.join(CHECKOUT, archive), folder)
    open(os.path.join(folder, name.replace(own, other)), "w").close()
    empty = output(*BUILDAH, "from", "scratch")
    output(*BUILDAH, "config", f"--arch={other}", empty)
    output(*BUILDAH, "commit", "--rm", empty, f"{REGISTRY}:{TAG}-{other}")
    release("publish", TAG, REGISTRY, folder)

    registry = REGISTRY.removeprefix("oci:")
    tags = {image["annotations"]["org.opencontainers.image.ref.name"]: image["digest"].replace(":", "/")
            for image in json.load(open(f"{registry}/index.json"))["manifests"] if "annotations" in image}
    machines = [image["platform"]["architecture"] for image in json.load(open(f"{registry}/blobs/{tags[TAG]}"))["manifests"]]
    assert sorted(machines) == ["amd64", "arm64"] and tags["latest"] == tags[TAG], (machines, tags)
    assert output("sha256sum", "--check", "SHA256SUMS", cwd=RELEASED).count(": OK") == 2
    assert open(f"{RELEASED}/notes.md").read().strip() == release("notes", TAG) != ""


def check_development_container():
    """It uses the programs of that release, also for the lessons. Without a release, it begins a build."""
    clone = os.path.join(work_directory(), "clone")
    for folder in "Tutorials", ".devcontainer":
        shutil.copytree(os.path.join(CHECKOUT, folder), os.path.join(clone, folder))
    with open(f"{clone}/Tutorials/scripts/install.sh", "w") as file:
        file.write("exit 77\n")
    handler = type("Quiet", (http.server.SimpleHTTPRequestHandler,), {"log_message": lambda *_: None})
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(handler, directory=f"{work_directory()}/host")) as host:
        threading.Thread(target=host.serve_forever, daemon=True).start()

        def prepare(repository):
            environment = {**with_scripts(git=f"echo http://127.0.0.1:{host.server_port}/owner/{repository}.git"), "no_proxy": "127.0.0.1"}
            return subprocess.run(["bash", ".devcontainer/prepare.sh"], cwd=clone, env=environment, capture_output=True, text=True)
        without, released = prepare("another"), prepare("repository")
        host.shutdown()
    assert without.returncode == 77, without
    assert "No confirmed write was lost" in released.stdout, released
    found = output("bash", "-c", "unset ETCD_PROGRAMS; source Tutorials/scripts/begin.sh; command -v etcd", cwd=clone, env={**os.environ, "TMPDIR": clone})
    assert found == f"{clone}/.build/archived/bin/etcd", found


def check_completion(folder):
    """bash completes a command of etcdutl."""
    completed = output("bash", "-c", f'PATH=$PWD/{folder}/bin:$PATH; source "$1"; COMP_WORDS=(etcdutl snap); COMP_CWORD=1; _etcdutl; echo $COMPREPLY',
                       "-", f"{folder}/share/bash-completion/completions/etcdutl", cwd=CHECKOUT)
    assert completed == "snapshot", completed


def main():
    archive = output("bash", "Tutorials/project/archive.sh", cwd=CHECKOUT,
                     env={**os.environ, "PROGRAMS": os.path.dirname(PROGRAMS["ours"])})
    folder = archive.removesuffix(".tar.gz")
    results.run(check_image)
    results.run(check_release, archive)
    results.run(check_development_container)
    results.run(check_completion, folder)
    results.run(check_labs, os.path.join(CHECKOUT, folder, "Tutorials"))
    results.run(check_quickstart, archive)
    results.finish()


if __name__ == "__main__":
    main()
