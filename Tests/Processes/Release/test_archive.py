"""test_archive.py: the archive built by Tutorials/deploy/archive.sh runs without any installed libraries.

We make a release with the scripts that GitHub's workflow calls, and then use its files as a user or a teacher would.
Podman runs the `docker` commands from our docs. Four things have stand-ins: a bootstrapped Debian for the base image, a
directory for the registry, a script for GitHub's `gh` command, and empty files for the other architecture.
"""

import glob
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import pytest

from harness.clients.web_server import serve_directory
from harness.gradescope import add_autograder, run_in_container
from harness.prerequisites import require, swift_toolchain
from harness.servers import BUILT, CHECKOUT, DEBIAN, work_directory

pytestmark = [pytest.mark.prerelease, pytest.mark.namespaces, pytest.mark.programs, pytest.mark.slow]

MACHINE = "arm64" if os.uname().machine == "aarch64" else "amd64"


def output(*command, **options):
    """Runs a command, and returns what it prints."""
    result = subprocess.run(command, capture_output=True, text=True, **options)
    assert result.returncode == 0, f"{command}: {result.stdout}{result.stderr}"
    return result.stdout.strip()


def with_scripts(**scripts):
    """Returns an environment whose PATH has each of these shell snippets as a command."""
    directory = tempfile.mkdtemp(dir=work_directory())
    for name, line in scripts.items():
        with open(f"{directory}/{name}", "w") as file:
            file.write(f"#!/bin/bash\n{line}\n")
        os.chmod(file.name, 0o755)
    return {**os.environ, "PATH": f"{directory}:{os.environ['PATH']}"}


class GitHub:
    """A stand-in for what the release workflow uses: buildah, a registry and the files that `gh` has published."""

    def __init__(self, folder):
        changelog = Path(CHECKOUT, "Tutorials/project/changes.md").read_text()
        self.tag = "v" + re.search(r"(?m)^## (\d+\.\d+\.\d+)$", changelog)[1]
        assert (buildah := shutil.which("buildah")), "buildah is not installed"
        # The vfs driver needs no overlay support from the kernel, so it works on any file system.
        self.buildah = [buildah, f"--root={folder}/images", f"--runroot={folder}/run", "--storage-driver=vfs"]
        self.files = Path(folder, "release")
        self.registry = Path(folder, "registry")
        self.host = Path(folder, "host")
        self.released = self.host / "owner/repository/releases/latest/download"

    def release(self, *arguments):
        """Runs a step of release.sh."""
        # Our `gh` skips the options and copies the remaining arguments, the files, to the download directory.
        gh = f"""case "$1 $2 $3" in
            "release view {self.tag}") test -d {self.released} ;;
            "release create {self.tag}") ! test -d {self.released} && mkdir -p {self.released} && \
                cp "${{@:8}}" {self.released} ;;
            "release upload {self.tag}") cp "${{@:5}}" {self.released} ;;
            *) exit 1 ;;
        esac"""
        environment = with_scripts(buildah=f'exec {shlex.join(self.buildah)} "$@"', gh=gh)
        return output("bash", f"{CHECKOUT}/.github/release.sh", *arguments, cwd=self.files.parent, env=environment)

    def architectures(self, tag):
        """The architectures that the registry has under a tag."""
        # In an OCI layout, index.json maps each tag to a digest, and blobs/ALGORITHM/HASH lists that tag's images.
        tags = {
            image["annotations"]["org.opencontainers.image.ref.name"]: image["digest"].replace(":", "/")
            for image in json.loads((self.registry / "index.json").read_text())["manifests"]
            if "annotations" in image
        }
        images = json.loads((self.registry / "blobs" / tags[tag]).read_text())["manifests"]
        return sorted(image["platform"]["architecture"] for image in images)


@pytest.fixture(scope="module")
def github(tmp_path_factory):
    """A published release for this machine's architecture."""
    directory = tmp_path_factory.mktemp("release")
    github = GitHub(directory)

    # Bootstrap a stand-in for the base image, under the name that the build expects.
    output(f"{CHECKOUT}/Tutorials/scripts/nodes/bootstrap-debian.sh", "bookworm", directory / "base.tar", "apt")
    base = output(*github.buildah, "from", "scratch")
    output(*github.buildah, "add", base, directory / "base.tar", "/")
    output(*github.buildah, "commit", "--rm", base, "docker.io/library/debian:12-slim")

    github.release("package", "release")
    github.release("assemble", "release")
    assert not github.registry.exists() and not github.released.exists(), "the steps of a dry run published something"
    github.release("publish", "release", f"oci:{github.registry}")
    output(*github.buildah, "push", "debian:12-slim", f"oci:{github.registry}:base")
    yield github
    shutil.rmtree(directory)


@pytest.fixture(scope="module")
def archive(github):
    return github.released / f"etcd-swift-{github.tag}-linux-{MACHINE}.tar.gz"


@pytest.fixture(scope="module")
def class_archive(github):
    return github.released / f"etcd-swift-class-{github.tag}-linux-{MACHINE}.tar.gz"


def unpack(archive, directory):
    output("tar", "-xzf", archive, "-C", directory)
    return Path(directory, archive.name.removesuffix(".tar.gz"))


@pytest.fixture(scope="module")
def unpacked(archive, tmp_path_factory):
    return unpack(archive, tmp_path_factory.mktemp("unpacked"))


#: Runs as PID 1 of new namespaces until its stdin closes. All containers, volumes and firewall rules disappear with it.
#: Cgroups would outlive it, so they're disabled. We also lower Podman's ulimits, which can exceed the host's hard
#: limits.
CONTAINER_HOST = """for directory in /run /var/lib /var/cache /dev/shm; do mount -t tmpfs tmpfs $directory; done
cp -r . /run/registry; cd /
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -o remount,bind,ro /sys/fs/cgroup
ip link set lo up
echo 'containers = {cgroups = "disabled", default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]}
engine = {cgroup_manager = "cgroupfs", events_logger = "file"}
network = {network_backend = "netavark", network_config_dir = "/run/networks"}' >/run/containers.conf
podman tag $(podman pull --quiet oci:/run/registry:latest) docker.io/library/etcd
podman system service --time=0 unix:///run/docker.sock >&2 &
echo ready
read
"""
#: The real Docker Compose talks to Podman's Docker-compatible socket.
SHELL_FUNCTIONS = f"""
docker() {{ if [[ $1 == compose ]]; then {DEBIAN}/forky/usr/libexec/docker/cli-plugins/docker-compose "${{@:2}}"; \
    else podman "$@"; fi; }}
retry() {{ local end=$((SECONDS + 30)); until "$@"; do ((SECONDS < end)) || \
    {{ podman logs --tail=5 $(podman ps -aq); exit 1; }}; sleep 0.2; done; }}
"""


@pytest.fixture
def shell(github):
    """Runs a script in the checkout and returns its output, on a private container host that has the release's image as
    `etcd`.
    """
    require(os.geteuid() == 0 and shutil.which("podman"), "root and Podman")
    environment = {
        "PATH": f"{BUILT}:/usr/sbin:/usr/bin",
        "HOME": "/run",
        "TMPDIR": "/run",
        "CONTAINERS_CONF": "/run/containers.conf",
        "BUILDAH_ISOLATION": "chroot",
    }
    command = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child", "bash", "-ec", CONTAINER_HOST]
    with subprocess.Popen(
        command, cwd=github.registry, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as host:
        assert host.stdout.readline() == b"ready\n"
        # The child of `unshare` is the process inside all the new namespaces.
        target = output("pgrep", "-P", str(host.pid))

        def run(script, with_internet=False):
            namespaces = ["--mount", "--pid"] if with_internet else ["--all"]
            enter = ["nsenter", *namespaces, "--target", target, "env", f"--chdir={CHECKOUT}"]
            return output(*enter, "bash", "-ec", SHELL_FUNCTIONS + script, env=environment)

        yield run


def documented_commands():
    """The commands in the installation tutorial's section on the image."""
    section = Path(CHECKOUT, "Tutorials/reference/setup.md").read_text().split("## Run the container image")[1]
    return section.split("```")[1].replace("\\\n", "").splitlines()[1:]


def test_the_server_and_the_tools_run_in_the_image(shell):
    # These are the arguments in etcd's release notes.
    shell("""docker run --detach --name etcd etcd /usr/local/bin/etcd --name s1 --data-dir /etcd-data \
        --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://0.0.0.0:2379 \
        --listen-peer-urls http://0.0.0.0:2380 \
        --initial-advertise-peer-urls http://0.0.0.0:2380 --initial-cluster s1=http://0.0.0.0:2380 \
        --initial-cluster-token tkn \
        --initial-cluster-state new --log-level info --logger zap --log-outputs stderr
        retry docker exec etcd etcdctl endpoint health""")
    assert shell("pidof etcd") == shell("pgrep -x etcd") == shell("docker inspect --format '{{.State.Pid}}' etcd")
    for command, expected in {
        "/usr/local/bin/etcd --version": "^etcd Version: 3",
        '/bin/sh -c "export ETCDCTL_API=3 && /usr/local/bin/etcdctl put foo bar"': "^OK$",
        'sh -c "etcdctl get foo"': "^foo\nbar$",
        "/usr/local/bin/etcdutl version": "^etcdutl version: 3",
        "whoami": "^root$",
        "cat /THIRD-PARTY.txt": "(?s)busybox-static .*/busybox/.*/glibc/.*GNU GENERAL PUBLIC LICENSE",
        "visualizer demo leader-dies -o /tmp/a.pdf": "^",
        "visualizer demo leader-dies --format png -o /tmp/a.png": "^",
        "sh -c 'wc -c </tmp/a.png'": "^[0-9]{5,}$",
    }.items():
        assert re.search(expected, shell(f"docker exec etcd {command}")), command


def test_the_documented_container_stops_cleanly_and_its_volume_keeps_the_data(shell):
    build, run, put = documented_commands()
    shell("docker rmi --all; docker tag $(docker pull --quiet oci:/run/registry:base) docker.io/library/debian:12-slim")
    shell(build, with_internet=True)
    shell(f"{run}; {put}")
    # PID 1 ignores SIGTERM unless it has a handler. Podman would kill it after the timeout, with exit code 137.
    shell("docker stop --time=3 etcd")
    assert shell("docker wait etcd") == "0"
    shell(f"docker rm etcd; {run}")
    assert shell("retry etcdctl get color") == "color\nblue"


@pytest.mark.parametrize("user", ["1000", "54321:12345"])
@pytest.mark.parametrize(
    "volume", ["", "etcd-data", "/var/lib/etcd-data"], ids=["no-volume", "named-volume", "bind-mount"]
)
def test_a_non_root_container_stores_data_that_other_users_cannot_read(shell, user, volume):
    _, run, put = documented_commands()
    run = re.sub(r"-v \S+", f"--user {user}" + (f" -v {volume}:/var/lib/etcd" if volume else ""), run)
    shell(f"mkdir /var/lib/etcd-data; chown {user} /var/lib/etcd-data; {run}; retry {put}")
    shell(f"docker rm --force etcd; {run}" if volume else "docker restart etcd")
    assert shell("retry etcdctl get color") == "color\nblue"

    # The owner can find the value in the WAL. Another user in the same group can neither read nor move the data.
    search = "etcd sh -c 'grep -rl blue /var/lib/etcd; true'"
    assert ".wal" in shell(f"docker exec {search}")
    stranger = f"docker exec --user 2000:{shell('docker exec etcd id -g')}"
    assert shell(f"{stranger} {search}") == ""
    assert re.search("not permitted|Permission denied", shell(f"! {stranger} etcd mv default.etcd moved 2>&1"))


def test_the_compose_containers_find_each_other_by_name_after_their_addresses_change(shell):
    up, status = re.findall(r"(?m)^#     (.*)", Path(CHECKOUT, "Tutorials/deploy/compose.yaml").read_text())
    compose = up.removesuffix(" up --detach")
    shell(f"retry {compose} ps; {up}; retry {status}")

    # Recreate each container, and write through the next member while it's gone. It must catch up at its new address.
    for number in 1, 2, 3:
        address = f"docker exec etcd-n{number}-1 hostname -i"
        before = shell(address)
        shell(
            f"{compose} rm --stop --force n{number}; "
            f"retry etcdctl --endpoints=127.0.0.1:2379{number % 3 + 1} put key{number} value; {up}"
        )
        assert shell(address) != before
        assert shell(f"retry etcdctl --endpoints=127.0.0.1:2379{number} get key{number} --print-value-only") == "value"
        shell(f"retry podman healthcheck run etcd-n{number}-1")

    # The data must also survive recreating all containers at once.
    shell(f"{compose} kill; {compose} down; {up}")
    for number in 1, 2, 3:
        keys = shell(f"retry etcdctl --endpoints=127.0.0.1:2379{number} get --prefix key --keys-only")
        assert keys.split() == ["key1", "key2", "key3"]


def test_a_release_is_complete_with_one_architecture_and_can_gain_another(github):
    assert github.architectures(github.tag) == [MACHINE]
    assert output("sha256sum", "--check", "SHA256SUMS", cwd=github.released).count(": OK") == 2
    notes = (github.released / "notes.md").read_text()
    assert notes.strip() and "](../" not in notes

    # Publish again, with an empty archive and image for the other architecture.
    other = "arm64" if MACHINE == "amd64" else "amd64"
    (github.files / f"etcd-swift-{github.tag}-linux-{other}.tar.gz").touch()
    empty = output(*github.buildah, "from", "scratch")
    output(*github.buildah, "config", f"--arch={other}", empty)
    output(*github.buildah, "commit", "--rm", empty, f"oci:{github.files}/image-{other}")
    github.release("assemble", "release")
    github.release("publish", "release", f"oci:{github.registry}")
    assert github.architectures(github.tag) == github.architectures("latest") == ["amd64", "arm64"]
    assert output("sha256sum", "--check", "SHA256SUMS", cwd=github.released).count(": OK") == 3


def test_all_six_binaries_report_the_version_and_the_commit(github, unpacked):
    commit = output("git", "rev-parse", "--short=12", "HEAD", cwd=CHECKOUT)
    printed = {binary.name: output(binary, "--version") for binary in unpacked.glob("bin/*")}
    assert len(printed) == 6 and f"\nGit SHA: {commit}" in printed["etcd"]
    for text in printed.values():
        assert re.fullmatch(rf"etcd-swift {github.tag[1:]} \(commit {commit}(-dirty)?\)", text.splitlines()[-1])


def test_every_bundled_file_is_listed_with_its_license(unpacked):
    files = [file for file in unpacked.glob("lib/**/*") if file.is_file() and not file.is_symlink()]
    bundled = {
        file.name for file in files if file.suffix not in (".elf", ".conf") and not file.name.startswith("config")
    }
    notice = (unpacked / "THIRD-PARTY.txt").read_text()
    assert {"libc.so.6", "LiberationSans-Regular.ttf"} <= bundled <= set(re.findall(r"(?m)^    File: +(.*)", notice))
    assert "Runtime Library Exception" in notice, "Swift's license is missing"


def test_users_who_share_a_machine_do_not_share_a_font_cache(archive, tmp_path):
    visualizer = unpack(archive, tmp_path) / "bin/visualizer"
    output(visualizer, "demo", "leader-dies", "-o", tmp_path / "election.png", env={"HOME": str(tmp_path)})
    assert list(tmp_path.glob(".cache/etcd-fonts/*"))


def test_the_autograder_needs_only_the_downloaded_class_archive(class_archive, tmp_path):
    course = Path(CHECKOUT, "Tutorials/teaching/build-your-own")
    shutil.copytree(course / "templates/Python", tmp_path / "submission")
    shutil.copy(course / "solutions/raft.py", tmp_path / "submission")
    add_autograder(tmp_path)
    shutil.copy(class_archive, tmp_path / "source")
    status, printed = run_in_container(
        tmp_path, "bash run_autograder", "--tmpfs", swift_toolchain(), "--tmpfs", CHECKOUT
    )
    assert status == 0, printed
    assert json.loads((tmp_path / "results/results.json").read_text())["score"] == 20


@pytest.mark.browser
def test_the_class_archive_can_create_assignments_and_grade_challenges(class_archive, tmp_path):
    labs = unpack(class_archive, tmp_path) / "Tutorials/labs/labs"
    options = {"cwd": tmp_path, "env": os.environ | {"ETCD_PROGRAMS": ""}}
    output(
        "sh", "-ec", "umask 077; openssl rand -hex 32 >seed.txt; echo anna >roster.txt; mkdir -p inbox/anna", **options
    )
    output(labs, "assign", "quorum-loss", "roster.txt", "archives", "--seed-file", "seed.txt", **options)
    assert (tmp_path / "archives/quorum-loss/anna.tar.gz").exists()

    solved = (
        "cluster.html#challenge=majority&do=0:timeout+n1&do=1000:isolate+n1"
        "&do=1500:put+x+1+--endpoints%3Dn1&do=2500:timeout+n2"
    )
    (tmp_path / "inbox/anna/challenges.txt").write_text(solved)
    assert "anna: 1/" in output(labs, "grade", "inbox", "grades", "--assignment", "challenges", **options)


def prepare_container(origin):
    """Prepares a dev container in a clone of this URL. Installing Swift is stubbed out to exit with status 77."""
    clone = work_directory()
    for directory in "Tutorials", ".devcontainer":
        shutil.copytree(os.path.join(CHECKOUT, directory), os.path.join(clone, directory))
    Path(clone, "Tutorials/scripts/install.sh").write_text("exit 77\n")
    environment = {**with_scripts(git=f"echo {origin}"), "no_proxy": "127.0.0.1", "ETCD_PROGRAMS": ""}
    return subprocess.run(
        ["bash", ".devcontainer/prepare.sh"], cwd=clone, env=environment, capture_output=True, text=True
    )


def test_a_development_container_and_its_lessons_use_the_programs_of_the_release(github):
    prepared = prepare_container(f"{serve_directory(github.host)}/owner/repository.git")
    clone = work_directory()
    assert prepared.returncode == 0, prepared
    script = "unset ETCD_PROGRAMS; source Tutorials/scripts/begin.sh; command -v etcd"
    assert (
        output("bash", "-c", script, cwd=clone, env={**os.environ, "TMPDIR": clone})
        == f"{clone}/.build/archived/bin/etcd"
    )


def test_without_a_release_a_development_container_begins_a_build():
    Path(work_directory(), "Package.swift").touch()
    assert prepare_container(f"{serve_directory(work_directory())}/owner/another.git").returncode == 77


def test_bash_completes_a_command_of_etcdutl(unpacked):
    script = 'PATH=$1/bin:$PATH; source "$2"; COMP_WORDS=(etcdutl snap); COMP_CWORD=1; _etcdutl; echo $COMPREPLY'
    assert (
        output("bash", "-c", script, "-", unpacked, f"{unpacked}/share/bash-completion/completions/etcdutl")
        == "snapshot"
    )


#: A student's session in a lab. The solution comes from FOLDER, the lab's directory in the checkout.
LAB_SESSION = """labs start mvcc-and-watch; cd mvcc-and-watch; source ./env; trap 'labs stop' EXIT
labs solve 2>&1 | grep 'has no solutions'; source "$FOLDER/solution.sh"; labs check; labs submit anna .."""
LAB_FOLDER = f"{CHECKOUT}/Tutorials/labs/mvcc-and-watch"


def test_a_lab_works_with_the_programs_of_the_archive_which_has_no_solutions(unpacked):
    assert list(Path(unpacked).rglob("solution*")) == []
    environment = {
        **os.environ,
        "ETCD_PROGRAMS": "",
        "PATH": f"{unpacked}/Tutorials/labs:{os.environ['PATH']}",
        "FOLDER": LAB_FOLDER,
    }
    assert "mvcc-and-watch: solved" in output("bash", "-ec", LAB_SESSION, cwd=work_directory(), env=environment)


def test_tutorials_and_a_lab_run_in_the_image_for_the_classroom(github, class_archive, tmp_path):
    buildah = github.buildah
    dockerfile = unpack(class_archive, tmp_path) / "Tutorials/labs/Dockerfile"
    build = [*buildah, "build", "--isolation=chroot", "--pull-never"]
    output(*build, "-f", dockerfile, "-t", "etcd-class", class_archive.parent)
    container = output(*buildah, "from", "--pull-never", "etcd-class")
    own_network = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    run = [*buildah, "run", "--isolation=chroot", f"--volume={LAB_FOLDER}:/mnt:ro", "--env=FOLDER=/mnt"]
    inside = [*own_network, *run, container, "--", "bash", "-ec"]
    assert output(*inside, "whoami; find /opt -name 'solution*'") == "student"
    assert "/package/nano/" in output(*inside, "cat /THIRD-PARTY.txt")
    assert "etcdctl version" in output(*inside, "source Tutorials/scripts/begin.sh; etcdctl version")
    for page in "02-first-keys", "05-tls-certificates", "06-backup-and-restore":
        assert page in output(*inside, f"Tutorials/book/run {page}")
    assert "mvcc-and-watch: solved" in output(*inside, LAB_SESSION)


def test_without_openssl_a_lab_says_that_it_needs_it(unpacked, monkeypatch):
    monkeypatch.delenv("ETCD_PROGRAMS", raising=False)
    result = subprocess.run(
        [sys.executable, f"{unpacked}/Tutorials/labs/labs", "start", "certificates"],
        capture_output=True,
        text=True,
        cwd=work_directory(),
        env={**os.environ, "PATH": ""},
    )
    assert result.stderr.startswith("labs: can't find the openssl binary. Install it")


def test_both_archives_have_the_rendered_book_but_the_class_has_no_answers(unpacked, class_archive, tmp_path):
    answer = "Revision 2, like the first write to any empty store"
    for directory, has_answers in (unpacked, True), (unpack(class_archive, tmp_path), False):
        assert (directory / "START-HERE.html").exists()
        assert (answer in (directory / "book/print.html").read_text()) == has_answers
        assert "mdBook" in (directory / "THIRD-PARTY.txt").read_text()


def test_the_archives_pages_have_no_broken_links(unpacked):
    links = [
        (page, target)
        for page in map(Path, glob.glob(f"{unpacked}/Tutorials/**/*.md", recursive=True))
        for target in re.findall(r"\]\(([^)#\s]+)", page.read_text())
        if "://" not in target
    ]
    assert links
    assert [(page, target) for page, target in links if not (page.parent / target).exists()] == []


@pytest.fixture
def quickstart(archive):
    """The README's first command for a copy of the archive. It gets its own checkout, because it writes to .build."""
    for file in archive, archive.with_name("SHA256SUMS"):
        shutil.copy(file, work_directory())
    tutorials = shutil.copytree(f"{CHECKOUT}/Tutorials", f"{work_directory()}/checkout/Tutorials")
    return ["bash", f"{tutorials}/quickstart.sh", "--archive", f"{work_directory()}/{archive.name}"]


def test_with_an_archive_the_first_command_builds_nothing_and_ends_within_a_minute(quickstart):
    begin = time.monotonic()
    printed = output(*quickstart)
    assert "election.svg" in printed and "swift build" not in printed
    assert time.monotonic() - begin < 60


def test_the_first_command_rejects_a_corrupt_archive(quickstart):
    os.truncate(quickstart[-1], 1_000_000)
    result = subprocess.run(quickstart, capture_output=True, text=True)
    assert result.returncode == 1 and "is corrupt" in result.stderr
