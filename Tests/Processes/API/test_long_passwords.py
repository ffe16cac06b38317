"""test_long_passwords.py: bcrypt only reads 72 bytes, so a longer password can't be set but can still log in."""

import grpc
import pytest

from harness.api import pb
from harness.members import PATIENCE, Cluster
from harness.servers import RELEASES

KINDS = ["ours", *(["3.7"] if RELEASES else [])]
TOO_LONG = (grpc.StatusCode.UNKNOWN, "bcrypt: password length exceeds 72 bytes")
LONGEST = "é" * 36


def start(kind):
    (member,) = Cluster([kind], ["--bcrypt-cost=4"]).start().members
    member.ask("UserAdd", pb.AuthUserAddRequest(name="root", password=LONGEST), PATIENCE)
    return member


@pytest.mark.parametrize("kind", KINDS)
def test_a_password_of_more_than_72_bytes_is_refused(kind):
    member = start(kind)
    for password in ["x" * 73, LONGEST + "x", "x" * 10_000]:
        for method, request in [
            ("UserAdd", pb.AuthUserAddRequest(name="alice", password=password)),
            ("UserChangePassword", pb.AuthUserChangePasswordRequest(name="root", password=password)),
        ]:
            with pytest.raises(grpc.RpcError) as refusal:
                member.ask(method, request, PATIENCE)
            assert (refusal.value.code(), refusal.value.details()) == TOO_LONG
    assert member.ask("UserList", pb.AuthUserListRequest(), PATIENCE).users == ["root"]


@pytest.mark.parametrize("kind", KINDS)
def test_an_existing_long_password_still_logs_in(kind):
    """For a long password, older versions stored the hash of its first 72 bytes."""
    member = start(kind)
    member.ask("RoleAdd", pb.AuthRoleAddRequest(name="root"), PATIENCE)
    member.ask("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root"), PATIENCE)
    member.ask("AuthEnable", pb.AuthEnableRequest(), PATIENCE)
    assert member.ask("Authenticate", pb.AuthenticateRequest(name="root", password=LONGEST + "x" * 600), PATIENCE).token


def test_etcdctl_reports_a_long_password(server, run):
    done = run("etcdctl", f"--endpoints={server.address}", "user", "add", "alice:" + "x" * 73)
    assert done.returncode == 1 and TOO_LONG[1] in done.stdout
