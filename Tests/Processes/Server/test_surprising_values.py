"""test_surprising_values.py: flag values that could silently turn off a check, compaction or the gRPC API."""

import json
from pathlib import Path

import pytest

from harness.api import pb
from harness.authorities import leaf, root, tls_flags
from harness.clients.flags import is_accepted
from harness.members import PATIENCE
from harness.servers import RANGE, Proxy, Server, free_ports, work_directory

BLANK = "the list has only blank names"
ALLOW_LIST_FLAGS = ["client-cert-allowed-hostname", "peer-cert-allowed-cn", "peer-cert-allowed-hostname"]
#: The server checks this later than the allow lists, so it exits either way and no test has to stop it.
INVALID_LOGGER = "logger=none"


@pytest.mark.parametrize("flag", ALLOW_LIST_FLAGS)
def test_an_allow_list_of_blank_names_is_refused(run, flag):
    variable = "ETCD_" + flag.upper().replace("-", "_")
    for value in [",", ",,", " , ", " ", "", "a,"]:
        expected = "unknown logger" if value in ("", "a,") else BLANK
        assert expected in run("etcd", f"--{INVALID_LOGGER}", f"--{flag}={value}").stdout
        assert expected in run("etcd", f"--{INVALID_LOGGER}", env={variable: value}).stdout


@pytest.mark.parametrize("section", ["client-transport-security", "peer-transport-security"])
@pytest.mark.parametrize("key", ["allowed-cn", "allowed-hostname"])
def test_an_allow_list_of_blank_names_is_refused_in_a_file(run, section, key):
    path = Path(work_directory(), "etcd.yaml")
    blank = ['","', '" "', '[""]', '["", " "]', "\n  -\n  -"]
    for value in [*blank, "", '""', "[]", '[a, ""]']:
        path.write_text(f"{INVALID_LOGGER.replace('=', ': ')}\n{section}:\n  {key}: {value}\n")
        assert (BLANK if value in blank else "unknown logger") in run("etcd", f"--config-file={path}").stdout


@pytest.mark.parametrize("end", ["", " \\"], ids=["last", "continued"])
def test_an_allow_list_of_blank_names_is_refused_in_a_file_of_flags(run, end):
    path = Path(work_directory(), "etcd.conf")
    blank = ['=" "', "=' '", ' " "', '=", "']
    for value in [*blank, "=", '=""', '="a"']:
        path.write_text(f"--{INVALID_LOGGER}\n--peer-cert-allowed-cn{value}{end}\n")
        assert (BLANK if value in blank else "unknown logger") in run("etcd", f"--config-file={path}").stdout


def test_other_lists_may_be_blank_and_an_empty_allow_list_allows_every_name():
    authority = root()
    client = leaf(authority)
    (port,) = free_ports(1)
    server = Server("ours", flags=tls_flags(leaf(authority), [authority]))
    server.flags += [f"--listen-client-urls=http://{server.address},https://127.0.0.1:{port}"]
    server.flags += ["--client-cert-allowed-hostname=", "--cipher-suites=,", "--cors=,", "--host-whitelist=,"]
    server.start()
    assert is_accepted(port, client.path, client.key_path)


@pytest.mark.parametrize("streams", [0, 2**31, 2**32 - 2])
def test_a_stream_limit_that_means_unlimited_serves_calls(streams):
    flags = [f"--max-concurrent-streams={streams}"]
    server = Server("ours", flags=flags).start(PATIENCE)
    with Proxy([server], flags).start().channel() as channel:
        channel.unary_unary(RANGE)(pb.RangeRequest(key=b"k").SerializeToString(), timeout=PATIENCE)


@pytest.mark.parametrize("line", ["{}: {}\n", "--{}={}\n"], ids=["YAML", "flags"])
def test_a_stream_limit_of_zero_in_a_file_serves_calls(line):
    server = Server("ours")
    settings = {
        "data-dir": server.directory,
        "listen-client-urls": f"http://{server.address}",
        "advertise-client-urls": f"http://{server.address}",
        "listen-peer-urls": f"http://127.0.0.1:{server.peer_port}",
        "max-concurrent-streams": 0,
    }
    path = Path(work_directory(), "etcd.conf")
    path.write_text("".join(line.format(*setting) for setting in settings.items()))
    server.flags.append(f"--config-file={path}")
    with server.start(PATIENCE).channel() as channel:
        channel.unary_unary(RANGE)(pb.RangeRequest(key=b"k").SerializeToString(), timeout=PATIENCE)


@pytest.mark.parametrize(
    "mode, retention, expected",
    [
        ("periodic", "-1h", "is negative"),
        ("revision", "-1h", "is negative"),
        ("revision", "5m", "means 300000000000 revisions"),
        ("revision", "1us", "it means 1000 revisions"),
        ("periodic", "100000", "more than a year"),
        ("", "1", "the mode is empty"),
        ("periodic", "0", None),
        ("revision", "0s", None),
        ("periodic", "720", None),
        ("periodic", "5m", None),
        ("revision", "1000000", None),
    ],
)
def test_a_retention_that_will_not_work_as_written_starts_with_a_warning(mode, retention, expected):
    flag = f"--auto-compaction-retention={retention}"
    server = Server("ours", flags=[f"--auto-compaction-mode={mode}", flag]).start()
    lines = map(json.loads, Path(server.log).read_text().splitlines())
    warnings = [line["msg"] for line in lines if line["level"] == "warn" and flag in line["msg"]]
    assert [expected in warning for warning in warnings] == ([True] if expected else [])
