"""machines.py: follows a recipe the way an operator does, by pasting its blocks into a terminal on each machine.

A block that starts with ```sh run on=n1,n2 is pasted on those machines, one after the other. Every command must
succeed, and the output must match if the page shows one. A test causes the incident, follows the page and then checks
the data:

    page --> blocks --> the reader's edits --> terminals on n1, n2, n3 and admin (Tutorials/scripts/nodes/systemd.py)

Tests always use the page's names. A `Variant` decides which machine plays each of those roles, and what else differs
from the example.
"""

import dataclasses
import re
import runpy
import shlex
import subprocess
import sys
from pathlib import Path

from harness.servers import BUILT, CHECKOUT, REFERENCE, at_end, work_directory

BOOK = Path(CHECKOUT, "Tutorials/book")
SCRIPTS = Path(CHECKOUT, "Tutorials/scripts")
RECIPES = Path(CHECKOUT, "Tutorials/how-to")
sys.path.append(str(BOOK))
#: The globals of the book's page runner. It has no .py extension, so we can't import it.
RUNNER = runpy.run_path(str(BOOK / "run"))
MEMBERS = "n1,n2,n3"
EVERY_MACHINE = "n1,n2,n3,admin"
#: What each terminal's ERR trap prints.
FAILED = "This command failed:"

#: A script on admin that runs an etcdctl command as an application would.
CLIENT = """source ~/etcd-env
[ $SCHEME = http ] || export ETCDCTL_CACERT=~/etcd-ca/ca.crt ETCDCTL_CERT=~/etcd-ca/my-app/member.crt \
ETCDCTL_KEY=~/etcd-ca/my-app/member.key
ETCDCTL_COMMAND_TIMEOUT=3s ETCDCTL_DIAL_TIMEOUT=3s others "$@"
"""
#: Keeps writing through CLIENT, and records which writes were acknowledged.
WRITER = (
    "while sleep 0.5; do key=/written/$EPOCHREALTIME; bash ~/client put $key x && echo $key >> ~/acknowledged; done"
)


@dataclasses.dataclass
class Variant:
    """How a reader's setup and behavior differ from the example on the page."""

    shift: int = 0  # With 1, machine n2 plays the page's n1, and so on.
    # Other member names, paths, user and umask, a separate wal-dir, and a data directory that is a mount point.
    custom: bool = False
    auth: bool = False
    tls: bool = True
    crash: bool = False  # Members are killed instead of stopped.
    twice: bool = False  # Every block is pasted twice.
    dns: bool = False  # URLs have names such as host11.example instead of 10.0.0.11.
    package: bool = False  # etcd runs from Debian's unit, and is configured in /etc/default/etcd.


VARIANTS = {
    "as_written": Variant(),
    "custom": Variant(shift=1, custom=True, auth=True, crash=True, twice=True, dns=True),
    "no_tls": Variant(shift=2, tls=False, crash=True, twice=True),
}
#: What an operator adds to the /etc/default/etcd of Debian's package. The unit sets the name and the data directory.
PACKAGE_SETTINGS = """cat >> /etc/default/etcd <<END
ETCD_INITIAL_CLUSTER="$CLUSTER"
ETCD_INITIAL_ADVERTISE_PEER_URLS="$PEER_URL"
ETCD_LISTEN_PEER_URLS=$SCHEME://$LISTEN:2380
ETCD_ADVERTISE_CLIENT_URLS=$SCHEME://$HOST:2379
ETCD_LISTEN_CLIENT_URLS=$SCHEME://0.0.0.0:2379
ETCD_LISTEN_METRICS_URLS=http://127.0.0.1:2381
END
[ $SCHEME = http ] || for side in client peer; do configure_tls $side $PKI/member.{crt,key} $PKI/ca.crt; done"""
#: Turns those variables into flags, which the recipes can't edit.
USE_FLAGS = r"""flags=$(settings | grep -vE '^(name|data-dir):' | sed 's/^/--/; s/: /=/' | xargs)
echo "DAEMON_ARGS=$flags" > $CONFIG"""
#: Gives every member a certificate that expired in 2021.
EXPIRE = """(set -e; cd ~/etcd-ca
for name in ${!ADDRESS[@]}; do
    openssl x509 -in $name/member.crt -CA ca.crt \
-CAkey ca.key -not_before 20200101000000Z -not_after 20210101000000Z -out member.crt
    scp member.crt ${ADDRESS[$name]}:$PKI/
done)"""
CUSTOM_NAMES = {"n1": "etcd-1", "n2": "etcd-10", "n3": "kv.b"}
CUSTOM_PATHS = {
    "/etc/etcd/etcd.conf.yml": "/etc/kv/server.yaml",
    "/etc/etcd/pki": "/etc/ssl/kv",
    "OWNER=etcd": "OWNER=kv",
}


class Machines:
    """A set of running machines, with a terminal on each. A role is the name that the page gives a machine."""

    def __init__(self, kind, variant, binaries=BUILT):
        self.variant = dataclasses.replace(variant)
        self.terminals = {}
        #: Text replacements that apply to every block.
        self.edits = {}
        self.directory = Path(work_directory(), "machines")
        #: The start of every command that manages the machines.
        self.nodes = [
            "env",
            f"ETCD_PROGRAMS={binaries}",
            f"TUTORIAL_RUN={self.directory}",
            sys.executable,
            str(SCRIPTS / "nodes/nodes"),
            f"--dir={self.directory}",
        ]
        # The guard removes the machines even if pytest is killed.
        at_end(
            subprocess.Popen(
                ["bash", "-c", RUNNER["GUARD"], self.directory], stdin=subprocess.PIPE, start_new_session=True
            ).communicate
        )
        at_end(subprocess.run, [*self.nodes, "stop"])
        subprocess.run([*self.nodes, "start", "--only", kind], check=True)

    def machine(self, role):
        """The machine that plays a role. n1 to n3 are rotated by the variant's shift, and others keep their names."""
        return f"n{(int(role[1]) - 1 + self.variant.shift) % 3 + 1}" if role in CUSTOM_NAMES else role

    def edited(self, text, edits):
        """Applies the changes that a reader would make to the example."""
        for old, new in (self.edits | edits).items():
            text = text.replace(old, new)
        names = CUSTOM_NAMES if self.variant.custom else {name: name for name in CUSTOM_NAMES}
        # Rotate the addresses along with the names. Member nX is at 10.0.0.1X, or at 10.0.0.2X after it has moved.
        text = re.sub(r"(?<=10\.0\.0\.[12])[123]", lambda digit: self.machine(f"n{digit[0]}")[1], text)
        if self.variant.dns:
            text = re.sub(r"10\.0\.0\.(1[123])", r"host\1.example", text)
        return re.sub(r"\bn[123]\b", lambda role: names[self.machine(role[0])], text)

    def terminal(self, role):
        """Returns the shell for a role, opening it on first use."""
        if role not in self.terminals:
            shell = RUNNER["Shell"](work_directory())
            at_end(shell.end)
            # With `exec`, no command can reach the host if the machine's shell exits.
            shell.paste(
                [f"PATH=$ETCD_PROGRAMS:$PATH exec {shlex.join(self.nodes)} enter {self.machine(role)}"],
                changes_shell=True,
            )
            # Clear the test's ETCD variables, disable the pager, and make every failing command print a marker.
            shell.paste(
                [f"cd; unset ${{!ETCD@}}; export SYSTEMD_PAGER=; trap 'echo \"{FAILED} ${{BASH_COMMAND:0:20}}\"' ERR"]
            )
            assert shell.paste(["hostname"]) == [self.machine(role)], "the terminal isn't on its machine"
            self.terminals[role] = shell
        return self.terminals[role]

    def paste(self, role, text):
        """Returns whether the commands succeeded, and their output."""
        print(f"\n{role}# {text.splitlines()[:3]}")
        # The trap misses a failure in the middle of `a && b`, so we also check the final status.
        output = "\n".join(self.terminal(role).paste([text, "(exit $?)"]))
        print(output[-3000:])
        return FAILED not in output, output

    def run(self, roles, command):
        """Runs a command of the test's own, which must succeed. Returns its output on the last machine."""
        for role in roles.split(","):
            succeeded, output = self.paste(role, self.edited(command, {}))
            assert succeeded, f"{role}# {command}\n{output}"
        return output

    def follow(self, page, *sections, blocks=slice(None), on=None, edits={}):
        """Pastes these sections of a recipe, or only some of their blocks, which are counted from 0."""
        chosen = blocks_of(page, sections or ["Steps", "Check"])[blocks]
        for block in chosen if isinstance(chosen, list) else [chosen]:
            text = self.edited("\n".join(block.lines), edits)
            for role in on.split(",") if on else block.machines:
                succeeded, output = self.paste(role, text)
                assert succeeded, f"{page} failed on {role}:\n{output}"
                if block.output:
                    self.compare(block, output.splitlines(), edits)
                # Pasting a block again must either work or be refused cleanly.
                if self.variant.twice:
                    succeeded, output = self.paste(role, text)
                    assert succeeded or "STOP:" in output, f"{page} failed on {role} when pasted again:\n{output}"

    def follow_plain(self, page, index, on=None, edits={}, retry=False, fails=False):
        """Runs a block of a recipe's plain commands in a shell without the helpers, and returns its last output.

        Like a reader's shell, this one keeps going after an error. With `fails`, the block must end in a failure.
        """
        block = blocks_of(page, ["The plain commands"])[index]
        for role in on.split(",") if on else block.machines:
            (connect,) = blocks_of("README", ["Connect etcdctl"])
            lines = connect.lines + block.lines if role in connect.machines else block.lines
            script = shlex.quote(self.edited("\n".join(lines), edits))
            command = f"(unset ${{!ETCDCTL_@}}; ETCDCTL_DIAL_TIMEOUT=30s bash -c {script})"
            if fails:
                command = f"if {command}; then false; fi"
            output = self.run(role, f"until {command}; do sleep 1; done" if retry else command)
        return output

    def compare(self, block, actual, edits):
        """Checks a block's output against the output that the page shows."""
        expected = [
            self.edited(line if self.variant.tls else line.replace("https:", "http:"), edits) for line in block.expected
        ]
        if "unordered" in block.output.words:
            actual = RUNNER["in_order_of"](expected, actual)
        assert RUNNER["matches"](expected, actual), f"The page shows {expected}, not {actual}"

    def refuses(self, page, index, section="Steps", on=None, edits={}, saying="STOP:"):
        """Pastes a block at the wrong time, or with a mistake, and checks that it fails and prints `saying`."""
        block = blocks_of(page, [section])[index]
        succeeded, output = self.paste(on or block.machines[0], self.edited("\n".join(block.lines), edits))
        assert not succeeded and saying in output, output
        return output


def blocks_of(page, sections):
    """The runnable code blocks under these headings of a recipe."""
    text = (RECIPES / f"{page}.md").read_text()
    runnable = [
        block
        for name in sections
        for block in RUNNER["blocks"](text.split(f"\n## {name}")[1].partition("\n## ")[0])
        if block.runs
    ]
    assert runnable, f"{page} has no commands in {sections}"
    return runnable


class SystemdCluster(Machines):
    """Three members that were installed by following the recipes, and a client that keeps writing."""

    def __init__(self, variant, binaries):
        super().__init__("etcd", variant, binaries)
        self.binaries = binaries

    def install(self, **settings):
        """Follows the setup recipes, writes /shop/price and starts the client. `settings` are extra config options."""
        variant = self.variant
        twice = self.variant.twice
        variant.twice = False  # The test of new-cluster.md covers that.
        self.set_up_shell()
        if variant.custom:
            # Only the configuration file knows these values, so the recipes have to find them there.
            for role in MEMBERS.split(","):
                self.run(
                    role,
                    f"""mkdir /srv/kv /etc/kv; mount --bind /srv/kv /srv/kv; umask 077
                    printf '%s\\n' "name: '{role}' # ours" 'data-dir: "/srv/kv/"' 'wal-dir: /mnt/fast/wal' > $CONFIG; \
source ~/etcd-env""",
                )
        if variant.package:
            self.run(MEMBERS, PACKAGE_SETTINGS)
        self.follow("README", "Set up your shell", blocks=1)
        if variant.tls:
            self.follow("certificates")
        self.start_new_cluster(**settings)
        variant.twice = twice
        self.run("n1", "etcdctl put /shop/price 10")
        if variant.auth:
            self.enable_auth()
        self.run(
            "admin", f"echo {shlex.quote(CLIENT)} > client; echo {shlex.quote(WRITER)} > writer; touch acknowledged"
        )
        self.check_data()
        return self

    def set_up_shell(self):
        self.edits = CUSTOM_PATHS if self.variant.custom else {}
        if self.variant.dns:
            self.add_dns_records(EVERY_MACHINE)
        if self.variant.package:
            self.install_package()
            self.edits = {"/etc/etcd/etcd.conf.yml": "/etc/default/etcd"}
        scheme = {} if self.variant.tls else {"SCHEME=https": "SCHEME=http"}
        self.follow("README", "Set up your shell", blocks=0, edits=scheme)

    def add_dns_records(self, roles):
        self.run(roles, "for i in 11 12 13; do echo 10.0.0.$i host$i.example; done >> /etc/hosts")

    def install_package(self):
        """Installs the unit and /etc/default/etcd of Debian's etcd-server package, with the binaries under test."""
        unit, defaults = (
            shlex.quote((Path(REFERENCE).parents[1] / path).read_text())
            for path in ("usr/lib/systemd/system/etcd.service", "etc/default/etcd")
        )
        # The machines share a read-only /usr, so we lay the package's files over it.
        self.run(
            MEMBERS,
            f"""mkdir /opt/units; echo {unit} > /opt/units/etcd.service; echo {defaults} > /etc/default/etcd
            mount -t overlay -o lowerdir=/opt/units:/usr/lib/systemd/system overlay /usr/lib/systemd/system
            mount -t overlay -o lowerdir=/opt/etcd/bin:/usr/bin overlay /usr/bin
            rm /usr/local/bin/etcd*; useradd --system etcd; install -d -o etcd -m 700 /var/lib/etcd
            systemctl daemon-reload""",
        )

    def start_new_cluster(self, **settings):
        if not self.variant.package:
            self.follow("new-cluster", blocks=slice(2))
        # Other tests keep the host busy, so avoid needless elections and password hashing.
        for name, value in ({"election_timeout": 3000, "bcrypt_cost": 4} | settings).items():
            self.run(MEMBERS, f"configure {name.replace('_', '-')} {value}")
        self.follow("new-cluster", blocks=slice(2, None))

    def enable_auth(self):
        self.run(
            "n1",
            "etcdctl user add 'root:se$cr:et'; etcdctl role add root; etcdctl user grant-role root root; "
            "etcdctl auth enable",
        )
        self.run(EVERY_MACHINE, "echo 'se$cr:et' > ~/etcd-password; source ~/etcd-env")

    def add_binaries(self, directory, name):
        """Installs another server in /opt/NAME/bin on the members."""
        subprocess.run([*self.nodes, "unpack", directory, name], check=True)
        self.run(MEMBERS, "ldconfig")

    def stop(self, roles, after="true"):
        """Stops these members, or kills them if the variant says so.

        The shell command `after` runs on the first member immediately before it goes down.
        """
        for role in roles.split(","):
            self.run(role, f"{after}; {'pkill -9 -x etcd; ' * self.variant.crash}systemctl stop etcd")
            after = "true"

    def move(self, roles, old, new):
        """Changes the address of nX from `old`X to `new`X, and edits ~/etcd-env as the recipes say."""
        for role in roles.split(","):
            self.run(role, f"ip address flush dev eth0; ip address add {new}{role[1]}/24 dev eth0")
            self.run(EVERY_MACHINE, f"sed -i s/{old}{role[1]}/{new}{role[1]}/ ~/etcd-env; source ~/etcd-env")

    def lose_dns_records(self, roles, page, index, edits={}):
        """Makes n1 forget these members' names. The block must refuse, and we run the command that it suggests."""
        for role in roles.split(","):
            self.run("n1", f"sed -i /${{ADDRESS[{role}]}}/d /etc/hosts; unset GONE")
        refusal = self.refuses(page, index, edits=edits, saying="Can't resolve")
        self.run("n1", re.search(r"GONE\+='.*?'", refusal)[0])

    def restore_dns_records(self):
        """Undoes `lose_dns_records`, and waits out the five seconds for which Go etcd caches /etc/hosts."""
        self.add_dns_records("n1")
        self.run("n1", "sleep 5")

    def stop_client(self, forget=False):
        """The next `check_data` restarts the client. With `forget`, the writes so far may be lost."""
        self.run("admin", "systemctl stop 'writer*'" + "; : > ~/acknowledged" * forget)

    def check_data(self, price=10):
        """The client can write, and every member has all acknowledged writes and would start after a reboot."""
        # Start the writer if necessary, wait for one more acknowledged write, and fetch the list of all of them.
        acknowledged = self.run(
            "admin",
            """systemctl -q is-active writer || systemd-run -q --collect --unit writer bash ~/writer
            count=$(wc -l < ~/acknowledged); until [ $(wc -l < ~/acknowledged) -gt $count ]; do sleep 0.2; done; \
cat ~/acknowledged""",
        )
        for role in MEMBERS.split(","):
            self.run(role, "systemctl is-enabled etcd; until etcdctl get / --prefix > /tmp/keys; do sleep 0.5; done")
            stored = self.run(role, "cat /tmp/keys").split()
            assert not set(acknowledged.split()) - set(stored), f"{role} lost acknowledged writes"
            assert stored[stored.index("/shop/price") + 1] == str(price)

    def revision(self):
        return int(re.search(r'"Revision" : (\d+)', self.run("n1", "etcdctl get any-key -w fields"))[1])

    def journal(self, role):
        return subprocess.run(
            [*self.nodes, "enter", self.machine(role), "sh", "-c", "journalctl -u 'etcd*' -n 20 | cut -c-500"],
            capture_output=True,
            text=True,
            errors="replace",
        ).stdout
