"""test_salvage_auth.py: `etcdutl salvage` with auth, where users and roles decide which WAL entries took effect."""

import re
import shutil

import grpc
import pytest

from harness.servers import Server
from harness.storage.salvage import (
    EXIT_POSSIBLE_LOSS,
    Salvaged,
    ask,
    copy_of,
    database_of,
    flip,
    keys_of,
    logs_of,
    restored,
)

FLAGS = ["--bcrypt-cost=4"]
LEASE_ID = 0x7777


def log_in(server, name):
    return ask(server, "Authenticate", name=name, password="secret").token


def enable_auth(server):
    """Creates two users, enables auth, and returns their tokens: root, and app, who may use /app/ and write /drop."""
    for name in "root", "app":
        ask(server, "RoleAdd", name=name)
        ask(server, "UserAdd", name=name, password="secret")
        ask(server, "UserGrantRole", user=name, role=name)
    ask(
        server,
        "RoleGrantPermission",
        name="app",
        perm={"permType": "READWRITE", "key": b"/app/", "range_end": b"/app0"},
    )
    ask(server, "RoleGrantPermission", name="app", perm={"permType": "WRITE", "key": b"/drop"})
    ask(server, "AuthEnable")
    return log_in(server, "root"), log_in(server, "app")


def flip_everywhere(directory, text, offset, bit):
    """Flips a bit in every copy of `text`, including those on free pages, from which salvage could recover it."""
    starts = [match.start() for match in re.finditer(re.escape(text), database_of(directory).read_bytes())]
    assert starts, text
    for start in starts:
        flip(database_of(directory), start + offset, bit)


@pytest.mark.etcd
def test_a_transaction_that_only_older_versions_allow_is_back_or_named():
    server = Server("real", flags=FLAGS).start()
    root, app = enable_auth(server)
    # prev_kv reads a key that app may only write. This etcd allows that, but newer versions don't.
    ask(server, "Txn", app, success=[{"request_put": {"key": b"/drop", "prev_kv": True}}])
    ask(server, "Put", app, key=b"/app/last", value=b"1")

    # With the database, salvage can see that the transaction took effect. From the WAL alone, it can't tell.
    expected = keys_of(server, root)
    server.stop()
    salvaged = Salvaged(server.directory)
    assert salvaged.code == 0 and salvaged.keys() == expected, salvaged
    database_of(server.directory).unlink()
    salvaged = Salvaged(server.directory)
    assert (
        salvaged.code == EXIT_POSSIBLE_LOSS and salvaged.suspect_keys == {b"/drop"} and b"/app/last" in salvaged.keys()
    ), salvaged


@pytest.fixture(scope="module")
def changed_in_log():
    """A data directory whose WAL has every change to the users, but doesn't start from an empty store."""
    server = restored(Server("ours").start(), FLAGS)
    ask(server, "LeaseGrant", ID=LEASE_ID, TTL=4100)
    ask(server, "UserAdd", name="fired", password="secret")
    ask(server, "UserGrantRole", user="fired", role="root")
    root, _ = enable_auth(server)
    ask(server, "UserDelete", root, name="fired")
    with pytest.raises(grpc.RpcError, match="already exists"):
        ask(server, "UserAdd", root, name="app", password="other")
    # Each of these commits the database, so that no older tree lacks the users.
    for _ in range(3):
        ask(
            server,
            "Compact",
            root,
            revision=ask(server, "Put", root, key=b"leased", lease=LEASE_ID).header.revision,
            physical=True,
        )
    server.stop()
    return server.directory


def test_users_that_agree_with_the_log_are_not_in_doubt(changed_in_log):
    salvaged = Salvaged(changed_in_log)
    assert salvaged.code == 0, salvaged


@pytest.mark.parametrize(
    "text, offset, bit, is_auth_off",
    [
        # The byte after the key is the flag, which changes from 1 to 0 or 3.
        (b"authEnabled", 11, 0, True),
        (b"authEnabled", 11, 1, True),
        # A letter of the role's name in the user's record.
        (b"\x1a\x04root", 3, 0, True),
        # A letter of the permission's range end.
        (b"/app0", 3, 2, False),
        # A character of root's bcrypt hash.
        (b"root\x12<$2a$04$", 30, 0, False),
    ],
    ids=["auth off", "auth neither on nor off", "role of root", "permission", "password"],
)
def test_users_that_differ_from_the_log_are_in_doubt(changed_in_log, text, offset, bit, is_auth_off):
    directory = copy_of(changed_in_log)
    flip_everywhere(directory, text, offset, bit)
    salvaged = Salvaged(directory)
    assert (
        "whether auth is on may be outdated" in salvaged.report and ("AUTH IS OFF" in salvaged.report) == is_auth_off
    ), salvaged


def test_the_log_corrects_the_ttl_of_a_lease(changed_in_log):
    directory = copy_of(changed_in_log)
    # These bytes are the lease's TTL field, with 4100 as a varint. The flip turns it into 4.
    flip_everywhere(directory, b"\x10\x84\x20", 2, 5)
    assert Salvaged(directory).accounts() == Salvaged(changed_in_log).accounts()


def test_a_damaged_permission_does_not_drop_writes_silently():
    """The users predate the WAL, and the database lacks the last entries, as it would after a power failure."""
    first = Server("ours", flags=FLAGS).start()
    root, _ = enable_auth(first)
    server = restored(first, FLAGS, root)
    server.stop()
    early = copy_of(server.directory)
    ask(server.start(), "Put", log_in(server, "app"), key=b"/app/late", value=b"1")
    server.stop()
    shutil.copy(database_of(early), database_of(server.directory))
    assert Salvaged(server.directory).code == 0
    # The permission now starts at /apt/, so replaying the WAL would reject the write.
    flip_everywhere(server.directory, b"/app/\x1a", 3, 2)
    salvaged = Salvaged(server.directory)
    assert salvaged.code == EXIT_POSSIBLE_LOSS and salvaged.suspect_keys == {b"/app/late"}, salvaged


@pytest.mark.etcd
def test_writes_without_a_user_stay_rejected_if_the_database_is_lost():
    first = Server("ours", flags=FLAGS).start()
    root, _ = enable_auth(first)
    second = restored(first, FLAGS, root)
    second.stop()
    server = Server("real", second.directory, FLAGS).start()
    ask(server, "Put", log_in(server, "root"), key=b"config", value=b"good")
    for key in b"config", b"planted":
        with pytest.raises(grpc.RpcError):
            ask(server, "Put", key=key, value=b"evil")
    server.stop()
    assert b"planted" in logs_of(server.directory)[0].read_bytes(), "etcd rejects it only when it applies the entry"
    database_of(server.directory).unlink()
    salvaged = Salvaged(server.directory)
    values = {key: pair.value for key, pair in salvaged.keys().items()}
    assert values == {b"config": b"good"} and "AUTH IS OFF" in salvaged.report, salvaged
