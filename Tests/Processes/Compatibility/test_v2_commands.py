"""test_v2_commands.py: with ETCDCTL_API=2, our etcdctl behaves like etcdctl 3.4.

Both tools run the same command lines, each against its own etcd 3.4 with `--enable-v2`. Their output, errors and exit
codes must match, except for ports, IDs and times. Responses include indexes, so a request with a different effect makes
later lines differ too.
"""

import os
import re
import subprocess

import pytest

from harness.checkers import differences
from harness.clients.v2 import OLD_ETCDCTL, ask
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import Server, certificates, free_ports, program, work_directory

pytestmark = [pytest.mark.prerelease, pytest.mark.releases]

TOOLS = {"ours": program("etcdctl"), "old": OLD_ETCDCTL}
#: An endpoint where nothing listens.
NOBODY = "http://127.0.0.1:2"
QUICK_ELECTION = ["--election-timeout=500", "--heartbeat-interval=50"]
#: `e` is the tool. `index` prints the index of a key, and `lines N COMMAND` interrupts a command when it has printed N
#: lines. The warning with which our tool begins does not count.
FUNCTIONS = """
PRINT_EVENT='echo $ETCD_WATCH_ACTION $ETCD_WATCH_KEY $ETCD_WATCH_VALUE $ETCD_WATCH_MODIFIED_INDEX'
e() { "$TOOL" --timeout 60s --total-timeout 60s "$@"; }
index() { e -o extended get "$1" | sed -n 's/Modified-Index: //p'; }
lines() {
    local count=$1 file=$(mktemp -p .); shift
    set -m; "$TOOL" --timeout 60s --total-timeout 60s "$@" >"$file" 2>&1 & set +m
    until [ "$(grep -vc '^Warning: etcd 3.. has removed ' "$file")" -ge "$count" ] || ! kill -0 $! 2>/dev/null; \
do sleep 0.02; done
    kill -INT $!; wait $! 2>/dev/null; echo "status $?"; cat "$file"
}
"""
#: The shell lines to compare, in order. Later lines depend on what earlier ones wrote.
KEYS = """
e set /message Hello; e get /message; e get message --quorum; e get -q --sort /message
e -o extended set /message Hi; e --output extended get /message; e -o json get /message; e -o=json set /message again
e -o xml get /message
e get /none
e get; e set; e mk; e rm; e rmdir; e mkdir; e update; e updatedir; e setdir; e watch
e set /empty </dev/null
e set /empty ''; e get /empty; printf 'two\\nlines' | e set /input; e get /input
e set '/a b/ü?#%+' 'c&d=<e>+%41 "\\'; e -o json get '/a b/ü?#%+'; e ls '/a b'
e set /n -3; e set -- /n -4; e set /n -- -5; e set -ttl 0 /n -x; e get //x/../n/
e set /message new --swap-with-value wrong
e set /message new --swap-with-value again; e set --swap-with-index 1 /message newer
e -o json set --swap-with-index "$(index /message)" /message newer
e mk /made 1; e mk /made 2
e mk --in-order /queue first; e -o json mk --in-order /queue second; e ls --sort /queue
e update /made 3; e update /none 1
e mkdir /d; e mkdir /d
e get /d
e setdir /d
e -o extended setdir /d/e; e -o json mkdir /d/f; e setdir /empty; e set /d/e/k v; e set /d/_hidden v
e updatedir /none
e -o json updatedir --ttl 5000 /d/f; e -o json set --ttl 5000 /t 1; e -o json mk --ttl=5000 /u 1; \
e -o json update /u 2 --ttl 6000
e ls --sort; e ls --sort -r -p /d; e ls --recursive --sort --quorum /; e ls -p /made; e -o json ls --sort -r /d/e; \
e -o extended ls /d/e
e ls /none
e rm /made; e rm /made
e rm /d
e rmdir /d
e rm /
e rm --dir /d/f; e -o extended rmdir /d/e/k; e rmdir /d/e; e -o json rm -r /d; e ls /d
e rm --with-value wrong /message; e rm --with-index 1 /message; e rm --with-value newer /message
e set /w/a 1; i=$(index /w/a); e set /w/a 2; e mkdir /w/d; e rm /w/a; e set /w/b 3; e watch --after-index $i /w/a; \
echo $i >index
e watch -r --after-index $(($(cat index) + 1)) /w; e -o json watch --after-index $(cat index) /w/a --no-sync
lines 6 watch -f -r --after-index $(cat index) /w
lines 1 exec-watch --after-index $(cat index) -- /w/b -- sh -c "$PRINT_EVENT"
e exec-watch /w
e watch /later & until ! kill -0 $! 2>/dev/null; do e set /later now >/dev/null; done; wait $!
e nothing
e member nothing
e --debug set /debug 'a b'; e --debug --no-sync rm --with-value 'a b' /debug
e --endpoints $NOBODY get /n
e --endpoints $NOBODY,$ETCDCTL_ENDPOINTS get /n; url=$ETCDCTL_ENDPOINTS; unset ETCDCTL_ENDPOINTS; e -C $url get /n; \
ETCDCTL_PEERS=$url e get /n
e --endpoints $NOBODY cluster-health
"""
MEMBERS = """
e member list; e cluster-health
e member list all; e member add m4; e member remove; e member update 1; e member add m4 m4; e member add m4 http://m4
e member remove 12; e member update 12 http://127.0.0.1:1
e member remove m1-old 2>&1 | grep -v '^For more details'
e member add m4 $NEW | tr ',"' '\\n\\n' | sort; e member list | sort
e member add m5 $(e member list | sed -n 's/.*name=m1-old peerURLs=\\([^ ]*\\).*/\\1/p')
e cluster-health | sort; e cluster-health >/dev/null
id=$(e member list | sed -n 's/.unstarted.*//p'); e member update $id $NEW,http://127.0.0.1:1; e member list | sort; \
e member remove $id
"""


def shell(tool, line, url, **variables):
    """Returns what a line prints, without the parts that differ between two runs."""
    directory = os.path.join(work_directory(), tool)
    os.makedirs(directory, exist_ok=True)
    environment = {
        "PATH": os.environ["PATH"],
        "ETCDCTL_API": "2",
        "ETCDCTL_ENDPOINTS": url,
        "TOOL": TOOLS[tool],
        "NOBODY": NOBODY,
        **variables,
    }
    result = subprocess.run(
        ["bash", "-c", FUNCTIONS + line],
        cwd=directory,
        env=environment,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=2 * PATIENCE,
    )
    text = f"{result.stdout}--- errors\n{result.stderr}--- exit code {result.returncode}".replace(url, "URL")
    text = differences.without_removals(text)
    for pattern, placeholder in (
        (r"\b[0-9a-f]{13,16}\b", "ID"),
        (r'"expiration":"[^"]*"', "TIME"),
        # The scripts set TTLs of 5,000 and 6,000 s, which may have started counting down.
        (r'"ttl":(49\d\d|5000)', "5000 s"),
        (r'"ttl":(59\d\d|6000)', "6000 s"),
    ):
        text = re.sub(pattern, placeholder, text)
    return text


def compare(lines, outputs):
    """`outputs` returns what a tool prints for a line. Each tool runs all lines before the other one begins."""
    lines = lines.strip().splitlines()
    ours, old = ([outputs(tool, line) for line in lines] for tool in TOOLS)
    different = [
        f"{line}\nours:\n{our_output}\netcdctl 3.4:\n{old_output}"
        for line, our_output, old_output in zip(lines, ours, old)
        if our_output != old_output
    ]
    assert lines and not different, "\n\n".join(different)


def start(count, *flags):
    """Starts an etcd 3.4 cluster with the v2 API, and waits until its index has stopped changing."""
    cluster = Cluster(["old"] * count, ["--enable-v2", *flags]).start()
    # Setting the cluster version is the last write that the members make on their own.
    for member in cluster.members:
        wait_for(lambda: ask(member, "GET", "/version")["etcdcluster"].startswith("3.4"), "a version")
    return cluster


def url_of(member):
    return f"http://{member.address}"


def test_commands_for_keys_do_the_same():
    urls = {tool: url_of(start(1, *QUICK_ELECTION).members[0]) for tool in TOOLS}
    compare(KEYS, lambda tool, line: shell(tool, line, urls[tool]))


def test_commands_for_members_do_the_same_also_after_one_has_failed():
    cluster = start(3, "--strict-reconfig-check=false", *STEADY)
    url = url_of(cluster.leader())
    # The ID of a new member is a hash of its URL and the current second, and no ID can be used twice.
    new = {tool: f"http://127.0.0.1:{free_ports(1)[0]}" for tool in TOOLS}
    # Members are listed by their IDs, so the order of the lines differs.
    compare(
        MEMBERS, lambda tool, line: sorted(shell(tool, line, url, NEW=new[tool]).replace(new[tool], "NEW").splitlines())
    )
    failed = cluster.followers()[0]
    failed.kill()
    compare("e cluster-health", lambda tool, line: shell(tool, line, url))
    text = shell("ours", f"e --endpoints {url_of(failed)},{url} --no-sync mk /once 1", url)
    assert text.startswith("1\n"), "a write must go to the next member if the first one refuses the connection"


@pytest.mark.parametrize(
    "flag, wanted", [("", "old\nkept\n---"), ("--with-v3", "old\nkept\nnew\n---")], ids=["running", "stopped-with-v3"]
)
def test_a_backup_has_the_v2_keys_and_the_others_only_with_a_flag(flag, wanted):
    (member,) = start(1, *QUICK_ELECTION).members
    url = url_of(member)
    copy = os.path.join(work_directory(), "copy")
    shell("ours", "e set /saved old; ETCDCTL_API=3 $TOOL put saved new; ETCDCTL_API=3 $TOOL put /_v2/saved kept", url)
    if flag:
        member.stop()
    # Without a timeout, a tool that waited for the lock of the running member would never end.
    output = shell(
        "ours",
        f"timeout {PATIENCE} $TOOL --timeout 0s backup --data-dir {member.directory} --backup-dir {copy} {flag}",
        url,
    )
    assert output.endswith("exit code 0")
    server = Server("old", copy, ["--enable-v2", "--force-new-cluster", *QUICK_ELECTION]).start()
    assert shell(
        "ours", "e --no-sync get /saved; ETCDCTL_API=3 $TOOL get '' --prefix --print-value-only", url_of(server)
    ).startswith(wanted)


def test_with_tls_only_a_server_of_the_trusted_ca_gets_a_request():
    directory = certificates()
    url = f"https://127.0.0.1:{free_ports(1)[0]}"
    server = Server(
        "old",
        flags=[
            "--enable-v2",
            *QUICK_ELECTION,
            f"--cert-file={directory}/server.pem",
            f"--key-file={directory}/server.key",
            f"--trusted-ca-file={directory}/ca.pem",
            "--client-cert-auth",
        ],
    )
    server.flags += [f"--listen-client-urls=http://{server.address},{url}", f"--advertise-client-urls={url}"]
    server.start()
    alice = f"--cert-file {directory}/alice.pem --key-file {directory}/alice.key"
    compare(f"e --ca-file {directory}/ca.pem {alice} set /secret 1", lambda tool, line: shell(tool, line, url))
    text = shell("ours", f"e --ca-file {directory}/other-ca.pem {alice} get /secret", url).replace(directory, "")
    assert text.startswith("--- errors\nError:  ") and "certificate" in text


@pytest.mark.parametrize("kind", ["ours", "old"])
def test_the_error_names_the_flag_if_a_server_lacks_the_v2_api(kind):
    server = Server(kind, flags=QUICK_ELECTION).start()
    for line, code in (("e get /a", 4), ("e --no-sync set /a b", 4), ("e member list", 1), ("e cluster-health", 4)):
        text = shell("ours", line, url_of(server))
        assert "--enable-v2" in text and text.endswith(f"exit code {code}"), line
