"""test_unsupported_setups.py: the recipes refuse a configuration that they don't understand, and leave it as it was."""

import shlex
from pathlib import Path

import pytest
from machines import EVERY_MACHINE, MEMBERS, RECIPES, RUNNER, SystemdCluster, Variant

from harness.servers import REFERENCE

pytestmark = [pytest.mark.namespaces, pytest.mark.slow, pytest.mark.etcd]

#: The blocks that don't depend on how etcd is configured, counted from 0 and ignoring "Check". All others must refuse,
#: even in a new recipe.
WORK_ANYWHERE = {
    "all-addresses": [0],
    "backup": [0, 1, 2, 3],
    "certificates": [0, 1, 3],
    "full-database": [0, 1, 2],
    "memory": [0, 1],
    "new-cluster": [3],
    "restore": [0, 1],
    "slow-disk": [1],
    "upgrade": [0],
}
#: Configures a member the way Debian's package expects, with environment variables.
ENVIRONMENT = """cat >> /etc/default/etcd <<END
ETCD_INITIAL_CLUSTER=$CLUSTER
ETCD_INITIAL_ADVERTISE_PEER_URLS=$PEER_URL
ETCD_LISTEN_PEER_URLS=$PEER_URL
ETCD_ADVERTISE_CLIENT_URLS=http://$IP:2379
ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379
END"""
#: Everything that a recipe could change on a member, except for the files that a running server writes.
STATE = """systemctl show -p MainPID -p UnitFileState etcd; ls -R ~ /usr/local/bin; \
find /var/lib/etcd -type d -printf '%i %p\\n'
    find /etc/etcd /etc/default /etc/systemd/system ~/etcd-env -type f -exec cksum {} +"""
#: Edits to a running member's configuration file, and what the refusal must mention.
BAD_EDITS = {
    "/^data-dir/d": "data-dir",
    "s#^data-dir.*#data-dir: default#": "absolute",
    "s#^data-dir.*#data-dir: /var/lib/my etcd#": "data-dir",
    "s#^data-dir.*#data-dir: /var/lib/etcd/other#": "/var/lib/etcd/default/member",
    "$a wal-dir: /mnt/wal": "/var/lib/etcd/default/member/wal",
    "$a wal-dir: /run": "mount point",
    "$a name: again": "more than once",
    "$a force-new-cluster: true": "force-new-cluster",
    '$a "wal-dir": /mnt/wal': "YAML",
    "/^listen-peer-urls/d": "listen-peer-urls",
    "/^advertise-client-urls/ s/ /\\n  /": "advertise-client-urls",
    "s/:2380/:7001/": "peer URL",
    "s/:2379/:4001/g": "listen-client-urls",
}


@pytest.fixture
def debian():
    """A cluster that runs Debian's etcd-server package: its binary, its unit and its /etc/default/etcd."""
    cluster = SystemdCluster(Variant(tls=False), REFERENCE)
    package = Path(REFERENCE).parents[1]
    cluster.follow("README", "Set up your shell", blocks=slice(2), edits={"SCHEME=https": "SCHEME=http"})
    cluster.follow("certificates", blocks=slice(2))
    unit, defaults = (
        shlex.quote((package / path).read_text())
        for path in ("usr/lib/systemd/system/etcd.service", "etc/default/etcd")
    )
    # The machines share a read-only /usr, so we lay the package's files over it.
    cluster.run(
        MEMBERS,
        f"""mkdir /opt/units; echo {unit} > /opt/units/etcd.service; echo {defaults} > /etc/default/etcd
        mount -t overlay -o lowerdir=/opt/units:/usr/lib/systemd/system overlay /usr/lib/systemd/system
        mount -t overlay -o lowerdir=/opt/etcd/bin:/usr/bin overlay /usr/bin
        rm /usr/local/bin/etcd*; install -d -o etcd -m 700 /var/lib/etcd
        {ENVIRONMENT}
        systemctl enable --now --no-block etcd""",
    )
    cluster.run("n1", "until etcdctl put /shop/price 10; do sleep 0.5; done")
    return cluster


def check_that_every_recipe_refuses(cluster, member):
    """Plays a reader who ignores every refusal and pastes the next block."""
    cluster.follow("all-addresses", blocks=0)
    before = cluster.run(member, STATE)
    for page in sorted(set(RECIPES.glob("*.md")) - {RECIPES / "README.md", *RECIPES.glob("kubeadm-*")}):
        text = "\n## ".join(section for section in page.read_text().split("\n## ") if not section.startswith("Check"))
        for index, block in enumerate(block for block in RUNNER["blocks"](text) if block.runs and block.machines):
            if index not in WORK_ANYWHERE.get(page.stem, []):
                succeeded, output = cluster.paste(
                    "admin" if "admin" in block.machines else member, "\n".join(block.lines)
                )
                assert cluster.run(member, STATE) == before, f"block {index} of {page.name} changed {member}"
                assert not succeeded and "Switch to a configuration file" in output, (
                    f"block {index} of {page.name}: {output}"
                )


def write_configuration(cluster, roles):
    """Writes the README's example configuration on these members, each with its own name and address."""
    example = (RECIPES / "README.md").read_text().split("```yaml\n")[1].partition("```")[0]
    for role in roles.split(","):
        text = example.replace("n1", role).replace("10.0.0.11", f"10.0.0.1{role[1]}")
        cluster.run(role, f"echo {shlex.quote(text)} > $CONFIG; source ~/etcd-env")


def switch_to_configuration_file(cluster, roles):
    write_configuration(cluster, roles)
    cluster.follow("README", "Switch to a configuration file", on=roles)


def test_debians_package_is_refused_until_it_reads_a_configuration_file(debian):
    # With the right DATA, a recipe could rename the data and only then miss the file. Two such members would form an
    # empty cluster.
    debian.run(EVERY_MACHINE, "sed -i s#/var/lib/etcd/data#/var/lib/etcd/default# ~/etcd-env; source ~/etcd-env")
    debian.stop("n3")
    debian.refuses("quorum-loss", 0, on="n3", saying="")
    debian.run("n3", "ls $DATA; test -d $DATA/member")
    check_that_every_recipe_refuses(debian, "n3")

    # A file that the unit doesn't read is no better.
    write_configuration(debian, "n3")
    debian.refuses("quorum-loss", 0, on="n3", saying="Switch to a configuration file")

    switch_to_configuration_file(debian, "n1,n3")
    debian.follow("replace-member", "Roll back")

    # Break a working configuration in one way at a time. Each must be refused, with the reason.
    debian.run("n1", "systemctl start etcd; cp $CONFIG good.yml")
    debian.follow("README", "Set up your shell", blocks=2, on="n1,n3")
    before = debian.run("n1", STATE)
    for edit, problem in BAD_EDITS.items():
        debian.run("n1", f"sed {shlex.quote(edit)} good.yml > $CONFIG; source ~/etcd-env")
        debian.refuses("replace-member", 0, on="n1", saying=problem)
    debian.run("n1", "cp good.yml $CONFIG; source ~/etcd-env")

    # Some blocks need more than the shared check, or depend on an earlier block that may have refused.
    debian.refuses("upgrade", 1, saying="/usr/bin/etcd")
    debian.refuses("http-to-https", 2, saying="steps 1 and 2")
    debian.refuses("renew-certificates", 0)
    debian.refuses("new-cluster", 1)
    debian.refuses("restore", 3, saying="step 3")
    assert debian.run("n1", STATE) == before

    debian.run("n3", "set_aside lost")
    debian.refuses("replace-member", 0, "Roll back", saying="no data")
    debian.run("n3", "echo 'peer-transport-security: {cert-file: /etc/ssl/peer.crt}' >> $CONFIG")
    debian.refuses("changed-address", 0, saying="/etc/ssl/peer.crt")


@pytest.mark.prerelease
def test_debians_package_can_switch_to_a_configuration_file_after_losing_quorum(debian):
    check_that_every_recipe_refuses(debian, "n1")
    write_configuration(debian, MEMBERS)
    check_that_every_recipe_refuses(debian, "n1")
    debian.follow("backup")

    debian.stop(MEMBERS)
    switch_to_configuration_file(debian, MEMBERS)
    debian.follow("quorum-loss", "Steps", edits={"ALLOW_LOSS=no": "ALLOW_LOSS=yes"})
    for role in "n2", "n3":
        debian.follow("add-member", "Steps", on=role)
        assert debian.run(role, "etcdctl get /shop/price --print-value-only") == "10"
