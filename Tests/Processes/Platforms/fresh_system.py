"""fresh_system.py: a freshly bootstrapped Debian with a copy of the last commit, to test what a new user sees.

The system starts with little more than apt and sudo, so a package that our setup scripts forget will be missing. From
the host it only borrows DNS, the CA certificates and the Swift toolchain, which is mounted where install.sh would have
unpacked it. Like a default Docker container, it has 64 MB of /dev/shm.
"""

import io
import os
import shutil
import subprocess
import tempfile
import zipfile
from pathlib import Path

from harness.prerequisites import require, swift_toolchain
from harness.servers import CHECKOUT, at_end

#: Runs in new mount and PID namespaces, so all mounts and processes disappear with the command.
ENTER = """root=$1 toolchain=$2 clone=$3; shift 3
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount --rbind /sys "$root/sys"
mount --rbind /dev "$root/dev"
mount -t tmpfs -o size=64m shm "$root/dev/shm"
mount --bind -o ro "$toolchain" "$root$clone/.toolchain/usr"
# All systems share the host's ports, so their tutorials have to take turns by sharing the page runner's lock.
lock=/tmp/etcd-tutorials.lock
touch $lock "$root$lock"
mount --bind $lock "$root$lock"
cd "$root"
"$@"
"""


class FreshSystem:
    """By default, commands run as an ordinary user who has sudo but can't create namespaces.

    With `privileged`, they run as root.
    """

    def __init__(self, release, clone, privileged=False):
        require(os.geteuid() == 0 and shutil.which("mmdebstrap"), "root and mmdebstrap to bootstrap a system")
        self.root = Path(tempfile.mkdtemp(prefix=f"etcd-{release}-", dir="/var/tmp"))
        self.clone = clone
        self.privileged = privileged
        if not os.environ.get("ETCD_TEST_KEEP"):
            at_end(shutil.rmtree, self.root)
        subprocess.run(
            [f"{CHECKOUT}/Tutorials/scripts/nodes/bootstrap-debian.sh", release, self.root, "sudo,ca-certificates"],
            check=True,
        )
        self.root.chmod(0o755)

        # Borrow the host's DNS configuration and CA certificates, then add the user.
        for file in "/etc/hosts", "/etc/resolv.conf":
            self.path(file).write_bytes(Path(file).read_bytes())
        shutil.copytree(
            "/usr/local/share/ca-certificates", self.path("/usr/local/share/ca-certificates"), dirs_exist_ok=True
        )
        self.path("/etc/sudoers.d/student").write_text("student ALL=(ALL) NOPASSWD: ALL\n")
        subprocess.run(
            ["chroot", self.root, "sh", "-ec", "update-ca-certificates; useradd --create-home student"], check=True
        )
        self.path(f"{clone}/.toolchain/usr").mkdir(parents=True)

    def git_clone(self, *options):
        """Fills the checkout with a shallow clone. Git only clones into an empty directory, so we copy from one."""
        with tempfile.TemporaryDirectory() as directory:
            subprocess.run(
                ["git", "clone", "--quiet", "--depth=1", *options, Path(CHECKOUT).as_uri(), f"{directory}/clone"],
                check=True,
            )
            shutil.copytree(f"{directory}/clone", self.path(self.clone), dirs_exist_ok=True)
        self.give_checkout_to_student()

    def unzip_source(self):
        """Fills the checkout from a source ZIP, which has no .git.

        Like some graphical tools, Python drops the executable bits.
        """
        archive = subprocess.check_output(["git", "archive", "--format=zip", "HEAD"], cwd=CHECKOUT)
        zipfile.ZipFile(io.BytesIO(archive)).extractall(self.path(self.clone))
        self.give_checkout_to_student()

    def give_checkout_to_student(self):
        """Privileged systems need this too, since GitHub's workspace isn't owned by the container's root either."""
        subprocess.run(["chroot", self.root, "chown", "-R", "student:", "/home/student", self.clone], check=True)

    def path(self, inside):
        """Translates a path inside the system to its path on the host."""
        return self.root / inside.lstrip("/")

    def run(self, command, **variables):
        """Runs a shell command in the clone and returns its output. The command must succeed."""
        if self.privileged:
            user = "root"
            home = "/root"
            enter = ["sh", "-ec", 'pivot_root . mnt; umount --lazy /mnt; exec "$@"', "-"]
        else:
            # Linux doesn't allow user namespaces inside a chroot, which has the same effect as Docker's seccomp
            # profile.
            user = "student"
            home = "/home/student"
            enter = ["chroot", "--userspec=student:student", "."]
        variables |= {
            "USER": user,
            "HOME": home,
            "PATH": "/usr/local/bin:/usr/bin" + ":/usr/sbin" * self.privileged,
            "PIP_CERT": "/etc/ssl/certs/ca-certificates.crt",
        }

        # Each of these commands runs the next: create the namespaces, mount, change the root, reset the environment.
        unshare = ["unshare", "--mount", "--pid", "--kill-child"]
        mount = ["bash", "-ec", ENTER, "-", self.root, swift_toolchain(), self.clone]
        env = ["env", "-i", f"--chdir={self.clone}", *(f"{name}={value}" for name, value in variables.items())]
        done = subprocess.run(
            [*unshare, *mount, *enter, *env, "bash", "-ec", command],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
        )
        print(f"$ {command}\n{done.stdout}")
        assert done.returncode == 0, f"`{command}` failed in {self.root}, which ETCD_TEST_KEEP=1 preserves"
        return done.stdout
