"""test_recipe_pages.py: every recipe has the same structure, is listed, and is followed by a test.

The plain commands are also checked here, as far as that's possible without starting the recipes' machines.
"""

import re
import subprocess
from pathlib import Path

import pytest
from machines import RECIPES, blocks_of

from harness.clients.shell import ORIGINALS, Shell
from harness.servers import Server

NOT_RECIPES = {"README", "faq", "production", "troubleshooting", "tuning"}
#: Names, addresses, paths and placeholders that a reader has to replace.
EXAMPLE_VALUE = re.compile(
    r"\b(n|cp)[123]\b|10\.0\.0\.|/var/lib/etcd|/etc/etcd|etcd-ca|backup\.db|MEMBER_ID|REVISION|1000000000"
)


@pytest.mark.parametrize(
    "page", sorted(page for page in RECIPES.glob("*.md") if page.stem not in NOT_RECIPES), ids=lambda page: page.stem
)
def test_a_recipe_is_complete_listed_and_tested(page):
    text = page.read_text()
    # backup.md serves as the template for the headings.
    headings = re.findall(r"\n## .*\n", (RECIPES / "backup.md").read_text())
    assert headings, "found no headings in backup.md"
    for heading in headings:
        assert heading in text
    assert f"(how-to/{page.name})" in (RECIPES.parent / "SUMMARY.md").read_text()
    assert f"({page.name})" in (RECIPES / "README.md").read_text()

    tests = "".join(file.read_text() for file in Path(__file__).parent.glob("test_*.py"))
    assert f'follow("{page.stem}"' in tests
    if "\n## The plain commands" in text:
        for index in range(len(blocks_of(page.stem, ["The plain commands"]))):
            assert f'follow_plain("{page.stem}", {index}' in tests
    if "```sh run" in text.partition("\n## Roll back")[2]:
        assert f'follow("{page.stem}", "Roll back"' in tests


@pytest.mark.parametrize(
    "page", sorted(page.stem for page in RECIPES.glob("*.md") if "\n## The plain commands" in page.read_text())
)
def test_plain_commands_mark_what_to_edit_stop_at_an_error_and_work_after_the_shell_setup(page):
    for block in blocks_of(page, ["The plain commands"]):
        for line in block.lines[:-1]:
            assert line.partition(" #")[0].rstrip().endswith(("&&", "|", "\\")), "it would go on after a failure"
        for line in block.lines:
            assert "# EDIT" in line or not EXAMPLE_VALUE.search(line), "nothing tells the reader to change this line"
        # ~/etcd-env exports these, and Go's etcdctl rejects a flag that's also set in the environment.
        assert not re.search(r"--(endpoints|cacert|cert|key|user|(command|dial)-timeout)\b", "\n".join(block.lines))


def test_renewing_a_certificate_works_with_this_systems_openssl(tmp_path):
    # The recipes' machines have a newer OpenSSL than Debian 12 and Ubuntu 24.04, and it accepts more. Here the member's
    # files are in a local directory instead.
    renew = "\n".join(blocks_of("renew-certificates", ["The plain commands"])[0].lines)
    script = f"""set -e
        ssh() {{ "${{@:2}}"; }}
        scp() {{ cp "${{@#*:}}"; }}
        issue() {{ openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 "$@"; }}
        mkdir etcd-ca pki
        issue -subj /CN=CA -keyout etcd-ca/ca.key -out etcd-ca/ca.crt
        issue -subj /OU=n1 -keyout pki/member.key -out pki/member.crt -CA etcd-ca/ca.crt -CAkey etcd-ca/ca.key \
            -addext subjectAltName=IP:10.0.0.11 -addext basicConstraints=critical,CA:FALSE

        ({renew.replace("/etc/etcd", str(tmp_path))})

        openssl verify -CAfile etcd-ca/ca.crt -verify_ip 10.0.0.11 pki/renewed.crt
        openssl x509 -in pki/renewed.crt -noout -checkend $((300 * 86400))
        identity() {{ openssl x509 -in "$1" -noout -subject -pubkey -ext basicConstraints; }}
        diff <(identity pki/member.crt) <(identity pki/renewed.crt)"""
    subprocess.run(["env", f"HOME={tmp_path}", "bash", "-c", script], cwd=tmp_path, check=True)


@pytest.mark.releases
def test_the_plain_restore_works_with_etcd_3_4_when_changed_as_the_page_says():
    instructions = " ".join((RECIPES / "restore.md").read_text().split())
    assert "use `etcdctl` instead of `etcdutl`, delete the `--bump-revision` line" in instructions
    lines = [line for line in blocks_of("restore", ["The plain commands"])[0].lines if "--bump-revision" not in line]
    restore = "\n".join(lines).replace("etcdutl", "etcdctl").replace("/var/lib/etcd/", "~/")
    restore = restore.replace("NAME", "n1").replace("ADDRESS", "10.0.0.11")

    shell = Shell([ORIGINALS["3.4"]], ETCDCTL_API="3", ETCDCTL_ENDPOINTS=Server("old").start().address)
    result = shell.run(f"HOME=$PWD; mkdir -p data/member; etcdctl snapshot save backup.db\n{restore} && ls restored")
    assert result.status == 0 and result.output.endswith("member\n"), result
