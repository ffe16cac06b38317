"""test_crictl.py: what students learn with our stand-in for crictl must also work with the real one."""

import re
import sys
from unittest import mock

import pytest
from tutorials import TUTORIALS

# The nodes' modules have common names, so don't leave them imported.
with mock.patch.dict(sys.modules), mock.patch.object(sys, "path", [str(TUTORIALS / "scripts/nodes"), *sys.path]):
    from crictl import Problem, crictl

ID = "3f9c0a1b2d4e5"
POD = {"id": ID, "process": None, "ready": False, "starts": 1, "log": "0.log"}
NODE = mock.Mock(pods=lambda: {"etcd": POD}, read=lambda _: "")


@pytest.mark.parametrize("command", ["stop", "logs"])
def test_a_container_is_found_by_its_id_and_not_by_its_name(command):
    crictl(NODE, [command, ID[:4]])
    with pytest.raises(Problem, match="crictl ps"):
        crictl(NODE, [command, "etcd"])


@pytest.mark.parametrize("command", ["ps --na etcd", f"logs --prev {ID}", "stop"])
def test_abbreviated_flags_and_missing_ids_are_rejected(command):
    with pytest.raises(SystemExit):
        crictl(NODE, command.split())


def test_ps_has_only_columns_that_the_real_one_has(capsys):
    crictl(NODE, ["ps", "-a"])
    assert capsys.readouterr().out.split() == ["CONTAINER", "STATE", "NAME", "ATTEMPT", ID, "Exited", "etcd", "0"]


def test_no_page_hint_or_solution_passes_a_name():
    # A command in a Python string may continue on the next line.
    by_name = re.compile(r'crictl[\s",]+(stop|logs|exec|rm|inspect)[\s",]+(NAME|etcd|kube-|\{name)')
    files = [path for path in TUTORIALS.rglob("*") if path.suffix in (".md", ".py", ".sh")]
    assert [path for path in files if by_name.search(path.read_text())] == []
