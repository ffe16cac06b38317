"""test_etcdctl_advice.py: what our etcdctl does beyond the original one, and that a mistake never changes data.

test_etcdctl_output.py compares the rest with the original.
"""

import re
import shutil
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import pytest

from harness.clients.shell import LONG_TIMEOUTS, Shell
from harness.servers import CHECKOUT, ETCDCTL, Server, at_end, certificates, free_ports, program, work_directory

#: Commands that write. We derive mistyped command lines from the example in each one's help.
WRITING = [
    "put",
    "del",
    "txn",
    "compaction",
    "lease grant",
    "lease revoke",
    "member add",
    "member remove",
    "member update",
    "member promote",
    "move-leader",
    "user add",
    "user delete",
    "user passwd",
    "user grant-role",
    "user revoke-role",
    "role add",
    "role delete",
    "role grant-permission",
    "role revoke-permission",
    "undelete",
]
#: Command lines that Go's etcdctl rejects and ours accepts, each with a correct one that must print the same.
HABITS = {
    "etcdctl --endpoints=$ETCDCTL_ENDPOINTS get a": "etcdctl get a",
    "ETCDCTL_HEX= etcdctl --hex get a": "etcdctl --hex get a",
    "etcdctl --prefix get a": "etcdctl --prefix=true --keys-only=false --hex=false get a",
    "etcdctl --cluster endpoint hashkv": "etcdctl endpoint --cluster hashkv",
    "etcdctl --version": "ETCDCTL_HEX=true etcdctl --hex version",
    "etcdctl --api-version=3 get a": "ETCDCTL_VERSION=1 etcdctl get a 2> /dev/null",
    "ETCDCTL_ENDPOINTS=$ETCDCTL_ENDPOINTS, etcdctl endpoint hashkv": "etcdctl endpoint hashkv",
    'ETCDCTL_ENDPOINTS=" $ETCDCTL_ENDPOINTS" etcdctl endpoint hashkv > out': "etcdctl endpoint hashkv > out",
    "ETCDCTL_ENDPOINTS=http://$ETCDCTL_ENDPOINTS etcdctl --cacert=missing get a": "etcdctl get a",
    "ETCDCTL_ENDPOINTS=$SECURE ETCDCTL_SKIP_VERIFY=true etcdctl get a": "etcdctl get a",
    "rm -rf new; etcdctl snapshot save new/a.db": "mkdir -p new; etcdctl snapshot save new/a.db",
    "etcdctl get a -w table > out": "etcdctl get a -w fields > out",
    'echo $\'value("a")= "1"\\n\\n\\n\' | etcdctl txn': 'echo $\'value("a") = "1"\\n\\n\\n\' | etcdctl txn',
    'echo $\'lease("a") = "0"\\n\\n\\n\' | etcdctl txn': "echo $'\\n\\n' | etcdctl txn",
    "etcdctl role grant-permission r read a --prefix --from-key": "etcdctl role grant-permission r read a --prefix",
    "etcdctl member add m http://127.0.0.1:1 --learner > out": "etcdctl member list > out",
    "etcdctl member update $ID --peer-urls=$PEER,": "etcdctl member update $ID --peer-urls=$PEER",
    "etcdctl member update $ID --peer-urls=$PEER -w fields > out": "etcdctl member list -w fields > out",
}
#: Every command and flag must appear in at least one of these files.
TESTS = [
    "Tools/etcdctl_output.txt",
    "Tools/test_etcdctl_advice.py",
    "Tools/test_tool_commands.py",
    "Tools/test_backup_and_restore.py",
    "Tools/test_etcdutl.py",
    "Tools/test_salvage.py",
    "API/client_tls.txt",
    "API/test_newer_releases.py",
    "API/newer_releases/commands.txt",
]


class OurShell(Shell):
    """A shell that runs our tools and merges their stderr into stdout."""

    def __init__(self, **variables):
        super().__init__([program("etcdctl"), program("etcdutl")], "exec 2>&1\n", **variables)

    def prints(self, command, pattern, status=0):
        """Checks a command's exit status, unless `status` is None, and that its output contains the pattern.

        The statuses are the original's: 1 for an error, 2 for a bad connection, 3 for invalid input, 5 for an
        interruption and 128 for bad arguments. 124 comes from `timeout`.
        """
        result = self.run(command)
        assert status in (result.status, None) and re.search(pattern, result.output, re.DOTALL), f"{command}\n{result}"


def shell_with_tls_server(keys, *flags):
    """A shell for a new server, which also listens at $SECURE. The certificates are in its directory."""
    server = Server("ours")
    secure = f"https://127.0.0.1:{free_ports(1)[0]}"
    server.flags = [
        f"--listen-client-urls=http://{server.address},{secure},{secure.replace('127.0.0.1', '127.0.0.2')}",
        "--bcrypt-cost=4",
        f"--advertise-client-urls=http://{server.address}",
        f"--cert-file={keys}/server.pem",
        f"--key-file={keys}/server.key",
        *flags,
    ]
    shell = OurShell(ETCDCTL_ENDPOINTS=server.start().address, SECURE=secure)
    shutil.copytree(keys, shell.directory, dirs_exist_ok=True)
    return shell


@pytest.fixture(scope="module")
def keys():
    """The directory with the test certificates and their private keys."""
    return certificates()


@pytest.fixture
def shell(keys):
    """A shell for a server that has the key `a`."""
    shell = shell_with_tls_server(keys)
    shell.prints("etcdctl put a 1", "OK")
    return shell


def test_what_guides_write_is_accepted(shell):
    shell.prints("etcdctl --version", "etcdctl version: 3.7.*API version: 3.7")
    shell.prints("etcdctl --api-version=3 put a 1", "OK")
    shell.prints("ETCDCTL_API=4 etcdctl get a", "unsupported API version: 4.*Unset ETCDCTL_API", status=1)
    shell.prints("ETCDCTL_ENDPOINTS=127.0.0.1:1 etcdctl --endpoints=$ETCDCTL_ENDPOINTS get a", "a\n1")
    shell.prints("ETCDCTL_SKIP_VERIFY=true etcdctl get a", "a\n1")
    shell.prints("ETCDCTL_DIAL_TIMEOUT=abc etcdctl get a", "ETCDCTL_DIAL_TIMEOUT is ignored.*a\n1")
    shell.prints("ETCDCTL_ENDPOINT=x etcdctl get a", "has no effect; did you mean ETCDCTL_ENDPOINTS.*a\n1")
    shell.prints('etcdctl get --prefix ""', "a\n1")
    shell.prints("etcdctl endpoint status -w fields | grep -c RaftTerm", "^1\n$")


@pytest.mark.etcd_tools
def test_what_only_we_accept_gets_one_warning_and_the_same_output(shell):
    shell.prints("etcdctl role add r", "created")
    member_id, _, _, peer_url, *_ = shell.run("etcdctl member list").output.split(", ")
    variables = {name: shell.environment[name] for name in ("ETCDCTL_ENDPOINTS", "SECURE")}
    variables.update(ID=member_id, PEER=peer_url)
    ours = Shell([program("etcdctl")], **variables, **LONG_TIMEOUTS)
    original = Shell([ETCDCTL], **variables)

    # Some of the habits make the original time out, so don't wait for one after the other.
    with ThreadPoolExecutor(len(HABITS)) as pool:
        accepted = [habit for habit, result in zip(HABITS, pool.map(original.run, HABITS)) if result.status == 0]
    assert not accepted

    for habit, correct in HABITS.items():
        warned = ours.run(habit)
        assert warned.status == 0 and re.fullmatch("Warning: Go's etcdctl won't accept .*\n", warned.errors), habit
        assert ours.run(correct) == warned._replace(errors=""), correct


@pytest.mark.etcd_tools
def test_a_client_at_the_peer_port_is_told_so():
    shell = OurShell(PEER=f"127.0.0.1:{Server('ours').start().peer_port}")
    for command in (
        "etcdctl --endpoints=$PEER get a",
        "etcdctl --endpoints=$PEER watch a",
        "etcdctl --endpoints=$PEER endpoint health",
        f"{ETCDCTL} --endpoints=$PEER put a 1",
        "curl -s $PEER/v3/kv/range -d {}",
    ):
        shell.prints(command, "this is the peer port.*--listen-client-urls", status=None)


def test_an_error_says_what_to_type_instead(shell):
    shell.prints("etcdctl get", "get command needs one argument.*Example: etcdctl get color", status=128)
    shell.prints(
        "etcdctl get --prefix",
        "Example: etcdctl get color\nAll keys: etcdctl get '' --prefix --keys-only\n$",
        status=128,
    )
    shell.prints("etcdctl snapshot save", "Example: etcdctl snapshot save backup.db", status=128)
    shell.prints(
        "printf x >1.snap; etcdutl snapshot restore 1.snap --data-dir=none; "
        "touch db; etcdctl snapshot restore 1.snap --data-dir=none; rm db",
        "It has no keys. Use the file `db`.*It has no keys. They are in ./db.\n$",
    )
    shell.prints("etcdctl gte a", "Did you mean this\\?\n\tget", status=1)
    shell.prints("etcdctl get --help", "range_end.*range_end")  # The usage line names it, and the details explain it.
    shell.prints("etcdctl lease garnt 5", "Did you mean this\\?\n\tgrant", status=1)
    shell.prints("etcdctl get a --prefx", "unknown flag: --prefx\nDid you mean --prefix\\?", status=1)
    shell.prints("etcdctl set a b", "v2 API.*etcdctl put KEY VALUE", status=1)
    shell.prints("etcdctl ls /", "etcdctl get PREFIX --prefix --keys-only", status=1)
    shell.prints("etcdctl put a 2 -w table; etcdctl get a", "table not supported.*a\n1")
    shell.prints(
        'printf \'lease("a") == "0"\\n\\n\\n\\n\' | etcdctl txn', "unknown operator ==; use =, !=, < or >", status=3
    )
    shell.prints("printf '\\nput \"a b\\n\\n\\n' | etcdctl txn", "a quote is not closed", status=3)
    shell.prints("printf '\\nget a -w json\\n\\n\\n' | etcdctl txn", "invalid txn request: get a -w json", status=3)
    shell.prints(
        "etcdctl --endpoints=127.0.0.1:1 --command-timeout=300ms get a",
        "deadline exceeded\n.*127.0.0.1:1: connection refused",
        status=1,
    )
    shell.prints(
        "etcdctl --endpoints=https://$ETCDCTL_ENDPOINTS --command-timeout=1s get a",
        "does not use TLS, use http://",
        status=1,
    )
    shell.prints(
        "for c in 'delete a' 'get a --pre' health save; do etcdctl $c; done",
        "\tdel\n\n.*mean --prefix\\?.*\tendpoint health\n.*\tsnapshot save\n",
        status=1,
    )
    shell.prints(
        "for c in 'user remove a' 'role remove r' 'rm /d --recursive' 'watch --recursive /d' 'get /k --quorum' "
        "'--no-sync ls' '--output extended get k'; do etcdctl $c; done",
        "etcdctl user delete.*etcdctl role delete.*etcdctl del PREFIX --prefix.*"
        "instead: --prefix.*--consistency=l.*--endpoints.*--write-out",
        status=1,
    )
    shell.prints(
        "for c in 'set a b' 'ls /' cluster-health; do etcdctl $c; done",
        "etcdctl put KEY VALUE.*etcdctl get PREFIX.*etcdctl endpoint health",
        status=1,
    )
    shell.prints("etcdutl snapshot save a.db", "To save a snapshot: etcdctl snapshot save FILE", status=1)
    # We avoid /dev/stdout, which would be replaced if the check were broken. This path would just fail.
    shell.prints("etcdctl snapshot save /dev/fd/1", "/dev/fd/1 is not a regular file", status=128)
    shell.prints(
        "timeout 5 etcdctl --endpoints=127.0.0.1:1 snapshot save none.db; ls none*",
        "Error: .*connection refused((?!none.db.part).)*$",
        status=None,
    )


def test_addresses_are_accepted_and_rejected_as_by_the_original(shell):
    shell.prints(
        "port=${ETCDCTL_ENDPOINTS#*:}; "
        "for e in :$port http://:$port HTTP://127.0.0.1:$port/ http://127.0.0.1:$port/v3 "
        '"127.0.0.1:1, 127.0.0.1:$port"; do ETCDCTL_ENDPOINTS=$e etcdctl get a; done',
        "^(a\n1\n){5}$",
    )
    shell.prints(
        "for u in localhost:1 http://10.0.0.4:238O http://a; do etcdctl member add s8 --peer-urls=$u --learner; "
        "etcdctl member update 1 --peer-urls=$u; done",
        "^(Error: URL scheme must be http, https, unix, or unixs: localhost:1\n){2}"
        '(Error: parse "http://10.0.0.4:238O": invalid port ":238O" after host\n){2}'
        '(Error: URL address does not have the form "host:port": http://a\n){2}$',
        status=1,
    )


def test_get_prints_a_table(shell):
    shell.prints(
        "etcdctl put t/1 $'two\nlines'; etcdctl put t/2 '{\"a\": 1}'; etcdctl get t/ --prefix -w table; "
        "etcdctl get t/ --prefix -w table --keys-only; etcdctl del t/ --prefix",
        r'\| +KEY +\| +VALUE +\| CREATE REVISION .*\| t/1 \| "two\\nlines" \| +\d+ \| +\d+ \| +1 \| +\|\n'
        r'\| t/2 \| +\{"a": 1\} .*\| +KEY +\| CREATE.*\n2\n$',
    )


@pytest.mark.parametrize("kind", ["ours", pytest.param("old", marks=pytest.mark.releases)])
def test_history_shows_each_version_of_a_key(kind):
    """etcd 3.4 is included because it answers a progress request before it has sent all past events."""
    shell = OurShell(ETCDCTL_ENDPOINTS=Server(kind).start().address)
    shell.prints(
        "for v in 'x\ny' 'x\nz'; do etcdctl put h \"$v\"; done; etcdctl del h; etcdctl put h new; etcdctl history h",
        "created\n    x\n    y\nrevision \\d+  changed\n  - y\n  \\+ z\nrevision \\d+  deleted\n"
        "revision \\d+  created\n    new",
    )
    shell.prints("etcdctl del h; etcdctl history h", "deleted\n$")
    shell.prints(
        "r=$(etcdctl get a -w json | jq .header.revision); etcdctl compaction $((r - 1)); etcdctl history h",
        "\n    new\nrevision \\d+  deleted\n$",
    )
    shell.prints(
        "etcdctl put color blue; etcdctl put color green; etcdctl put other x; etcdctl del color; "
        "etcdctl put color red; etcdctl history color",
        "created\n    blue\nrevision \\d+  changed\n    green\nrevision \\d+  deleted\nrevision \\d+  created\n"
        "    red\n$",
    )
    shell.prints("etcdctl history nothing", "the key has no history", status=1)
    # The member sends this history (60 puts and a delete) in several batches. etcdctl must notice when it has them all,
    # although no later version of the key marks the end.
    shell.prints(
        "head -c 100000 /dev/zero | tr '\\0' x >big; for i in $(seq 60); do etcdctl put long <big; done; "
        "etcdctl del long; timeout 9 etcdctl history long | grep -c ^revision",
        "1\n61\n$",
    )


def test_undelete_restores_only_the_keys_that_are_missing(shell):
    shell.prints(
        "for k in c/1 c/2 c/3; do etcdctl put $k $k; done; "
        "etcdctl get c -w json | jq .header.revision >before; etcdctl del c/ --prefix; "
        "etcdctl put c/2 newer; etcdctl undelete c/ --rev=$(cat before) --dry-run; etcdctl get c/ --prefix",
        "c/1\nc/3\nKeys that would be restored: 2\nc/2\nnewer\n$",
    )
    shell.prints(
        "etcdctl undelete c/ --rev=$(cat before); etcdctl get c/ --prefix",
        "Keys restored: 2\nc/1\nc/1\nc/2\nnewer\nc/3\nc/3\n$",
    )
    shell.prints("etcdctl undelete c/", "needs --rev.*etcdctl history", status=128)


def test_tree_and_top_group_keys_by_their_prefixes(shell):
    shell.prints(
        "etcdctl put /t/a/b 1; etcdctl put /t/a/c 1; etcdctl put /t/d 1; etcdctl tree /t",
        "t/  \\(3 keys\\)\n +a/  \\(2 keys\\)\n +d\n",
    )
    shell.prints(
        "(sleep 0.5; for i in 1 2 3; do etcdctl put /t/x/$i 1; done >&2) & etcdctl top --count=3 2>/dev/null",
        "/t/x \\| +[123] ",
    )
    shell.prints("etcdctl tree /t --depth=1", "^/  \\(\\d+ keys\\)\n$")
    shell.prints("etcdctl top --count=1 --depth=1", "WRITES/S")


def test_a_lock_runs_one_program_at_a_time_and_passes_on_its_status(shell):
    shell.prints(
        "etcdctl lock l -- sh -c 'echo first; touch began; sleep 0.5; echo end' & await test -e began; "
        "etcdctl lock l -- sh -c 'echo second; exit 7'",
        "first\nend\nsecond",
        status=7,
    )
    shell.prints(
        "etcdctl lock l -- /no/such/program; etcdctl get l --prefix --keys-only",
        "no such file or directory\\)?[^\n]*\n$",
    )
    # The locked command must not consume the rest of the loop's input.
    shell.prints(
        "printf '1\n2\n' | while read i; do etcdctl lock l -- sh -c \"cat; echo turn $i\"; done", "^turn 1\nturn 2\n$"
    )


def test_a_program_gets_the_stack_limit_that_etcdctl_started_with(shell):
    shell.prints("ulimit -S -s 4096; etcdctl lock l -- sh -c 'ulimit -s'", "^4096\n$")
    shell.prints("ulimit -S -s 4096; first 4 etcdctl watch a --rev=1 -- sh -c 'ulimit -s' < /dev/null", "4096\n", None)


def test_an_interrupted_command_leaves_no_key(shell):
    shell.prints("timeout -s INT 1 etcdctl elect e me; etcdctl get e/ --prefix", "^e/[0-9a-f]+\nme\n$")
    shell.prints(
        "timeout -s INT 1 etcdctl lock t --ttl=5; timeout 1 etcdctl elect x --listen", "^t/[0-9a-f]+\n\n$", status=124
    )
    # Ctrl-C at any moment before the lock is acquired.
    shell.prints(
        "etcdctl lock l -- sh -c 'touch held; while test -e held; do sleep 0.1; done' & await test -e held; "
        "for wait in 01 02 03 04 05 06 07 08 10 12 15 20 30; "
        "do timeout -s INT -k 1 0.$wait etcdctl lock l 2>/dev/null; done; "
        "etcdctl get l/ --prefix --keys-only | grep -c l/; rm held; wait",
        "^1\n$",
    )


def test_a_lost_lock_is_reported(shell):
    shell.prints(
        "etcdctl lock l --ttl=3 -- sh -c 'etcdctl lease revoke ${ETCD_LOCK_KEY#l/}; sleep 3; echo end'",
        "revoked\nError: the lock was lost.*still running.\nend\n$",
        status=1,
    )


def test_check_measures_a_cluster_and_removes_its_keys(shell):
    shell.prints("etcdctl check perf --duration=1s --prefix=p/; etcdctl get p/ --prefix", "Throughput.*(PASS|FAIL)\n$")
    shell.prints(
        "etcdctl --endpoints=$ETCDCTL_ENDPOINTS,127.0.0.1:1 check perf --duration=100ms --auto-defrag",
        "Throughput.*(PASS|FAIL)\nError: .*connection refused",
        status=1,
    )
    shell.prints(
        "etcdctl check perf --duration=100ms --prefix=p/ --auto-compact --auto-defrag",
        "Compacted with revision.*Defragmented",
        status=None,
    )
    shell.prints(
        "etcdctl --endpoints=$SECURE --cacert=ca.pem check datascale --load=s", "PASS: Approximate system memory used"
    )
    shell.run("etcdctl put /t/a 1")
    shell.prints("etcdctl check datascale --prefix=/t --auto-compact --auto-defrag", 'prefix "/t" has keys', status=3)


def test_tls_works_and_its_errors_name_the_flag_to_change(shell):
    del shell.environment["ETCDCTL_ENDPOINTS"]
    shell.prints("etcdctl --endpoints=$SECURE --cacert=ca.pem get a", "^a\n1\n$")
    shell.prints("etcdctl --endpoints=$SECURE --insecure-skip-tls-verify get a", "^a\n1\n$")
    shell.prints("etcdctl --endpoints=${SECURE#https://} --insecure-transport=false --cacert=ca.pem get a", "^a\n1\n$")
    shell.prints(
        "etcdctl --endpoints=$SECURE --command-timeout=1s get a",
        "no CA in the trusted CA file.*Set --cacert to the CA",
        status=1,
    )
    shell.prints(
        "etcdctl --endpoints=$SECURE --cacert=other-ca.pem --command-timeout=1s get a",
        "no CA in the trusted CA file.*Set --cacert to the CA",
        status=1,
    )
    # Here --cacert is right, and the error says what is wrong.
    shell.prints(
        "etcdctl --endpoints=${SECURE/127.0.0.1/127.0.0.2} --cacert=ca.pem --command-timeout=1s get a",
        "add the name or address to its SAN[^\n]*\n$",
        status=1,
    )
    shell.prints("etcdctl --endpoints=$SECURE --cacert= get a", "empty string is passed to --cacert option", status=128)


def test_a_client_whose_certificate_is_rejected_learns_why(keys):
    shell = shell_with_tls_server(keys, f"--trusted-ca-file={keys}/ca.pem", "--client-cert-auth")
    shell.prints(
        "openssl x509 -req -in server.csr -CA ca.pem -CAkey ca.key -out purpose.pem "
        "-extfile <(echo extendedKeyUsage=serverAuth)",
        "",
    )
    shell.prints(
        "etcdctl --endpoints=$SECURE --cacert=ca.pem --cert=purpose.pem "
        "--key=server.key --command-timeout=1s endpoint health",
        "only for servers.*Error: unhealthy cluster\nUse another --cert, or reissue this one with clientAuth.",
        status=1,
    )
    shell.prints(
        "etcdctl --endpoints=$SECURE --cacert=ca.pem endpoint health",
        "Use --cert and --key for a client certificate.\n$",
        status=1,
    )


def test_users_log_in_with_passwords_from_flags_and_pipes(shell):
    shell.prints("printf 'one\ntwo\n' | etcdctl user add x", "given passwords are different|empty password", status=128)
    shell.prints(
        "etcdctl user add root:a && etcdctl auth enable && etcdctl --user=root --password=a role list; "
        "etcdctl --user=root:b get a; etcdctl --user=root:a auth disable",
        "Authentication Enabled\nroot\nError: etcdserver: authentication failed.*Disabled",
    )
    # We pass on the server's error, with the original etcdctl's exit status. (etcd 3.5.16 allows these calls.)
    shell.prints(
        "etcdctl auth enable; for c in 'move-leader 1' 'lease list' 'lease timetolive 1'; do etcdctl $c; echo $?; "
        "done; etcdctl --user=root:a auth disable",
        "Enabled\nError: etcdserver: user name is empty\n1\n(Error: etcdserver: user name is empty\n2\n){2}.*Disabled",
    )
    # Passwords with and without a newline at the end.
    shell.prints(
        "printf one | etcdctl user add ann --interactive=false; printf 'two\ntwo' | etcdctl user add bob; "
        "printf 'three\nignored\n' | etcdctl user passwd bob --interactive=false; "
        "etcdctl auth enable; for user in ann:one ann: bob:two bob:three; "
        "do etcdctl --user=$user get a 2>&1 | head -1; done; "
        "etcdctl --user=root:a auth disable",
        "permission denied\n.*authentication failed.*authentication failed.*permission denied\n.*Disabled",
    )
    shell.prints(
        "etcdctl user add eve --interactive=false; etcdctl user get eve",
        "empty password.*user name not found",
        status=1,
    )
    shell.prints(
        "etcdctl user add new --new-user-password=p; "
        "etcdctl --user=new:p --keepalive-time=20s --keepalive-timeout=5s --debug get h",
        "User new created\n.*ETCDCTL_KEEPALIVE_TIME=20s",
    )


@pytest.mark.parametrize("arguments", ['root --new-user-password "$UNSET"', "root:$UNSET", "root --interactive=false"])
def test_no_user_is_added_with_an_empty_password(shell, arguments):
    shell.prints(f"etcdctl user add {arguments}", "^Error: empty password\n.*--no-password", status=128)
    shell.prints("etcdctl user list", "^$")
    shell.prints("etcdctl user add root --no-password --new-user-password=", "^User root created\n$")
    shell.prints("echo | etcdctl user passwd root --interactive=false", "^Error: empty password", status=128)


def test_debug_hides_a_password_without_a_user(shell):
    shell.prints(
        "ETCDCTL_PASSWORD=hunter2 etcdctl --debug get h 2>&1 | grep -e ETCDCTL_DEBUG -e hunter2",
        r"\AETCDCTL_DEBUG=true\n\Z",
    )


def test_a_member_is_added_as_in_old_guides(shell):
    shell.prints(
        "etcdctl member add l1 http://127.0.0.1:1 --learner", 'Use --peer-urls=http://127.0.0.1:1.*ETCD_NAME="l1"'
    )
    shell.prints(
        "id=$(etcdctl member list | grep unstarted | cut -d, -f1); etcdctl member remove $id $id; etcdctl member list",
        "ID is not provided.*unstarted",
    )


def test_a_colon_is_part_of_the_name_if_the_password_has_its_own_flag(shell):
    shell.prints("etcdctl user add system:node --new-user-password=secret", "^User system:node created\n$")


def test_a_member_joins_through_a_socket_path():
    directory = tempfile.mkdtemp(dir=work_directory())
    first, second = (f"unix://{directory}/{name}@a+b.sock" for name in ("first", "second"))

    def start(name, url, *flags):
        urls = [f"--listen-peer-urls={url}", f"--initial-advertise-peer-urls={url}"]
        return Server("ours", flags=[f"--name={name}", *urls, *flags]).start()

    shell = OurShell(ETCDCTL_ENDPOINTS=start("first", first, f"--initial-cluster=first={first}").address)
    shell.prints("await sh -c 'curl -s $ETCDCTL_ENDPOINTS/version | grep etcdcluster...3.7'; etcdctl put a 1", "OK")

    # Go etcd would panic when it applied a change with one of these.
    for url in ("unix:///a%zz", "unix://a:b/c", "unix://a@b", "'unix://a b'"):
        shell.prints(f"etcdctl member add bad --learner --peer-urls={url}", "URLs are invalid", status=1)
    shell.prints(f"etcdctl member add second --peer-urls={second}", "added to cluster")
    joiner = start(
        "second", second, f"--initial-cluster=first={first},second={second}", "--initial-cluster-state=existing"
    )
    shell.prints(f"ETCDCTL_ENDPOINTS={joiner.address} etcdctl get a", "^a\n1\n$")


def test_a_cluster_that_waits_for_a_new_member_says_so(shell):
    shell.prints(
        "id=$(etcdctl member add m2 --peer-urls=http://127.0.0.1:1 | grep -o '^Member *[0-9a-f]*' | cut -c 7-); "
        "etcdctl --command-timeout=1s member remove $id",
        "deadline exceeded\nThe cluster needs 2 of its 2 members, and [0-9a-f]+ was never started. "
        "Start it at http://127.0.0.1:1 .*--force-new-cluster",
        status=1,
    )


def test_a_member_that_waits_for_a_quorum_is_not_mistaken_for_a_tls_problem(keys):
    client, secure, peer, missing = (f"127.0.0.1:{port}" for port in free_ports(4))
    shell = OurShell(ETCDCTL_DIAL_TIMEOUT="200ms", ETCDCTL_COMMAND_TIMEOUT="3s")
    with_server = f"""{program("etcd")} --initial-cluster default=http://{peer},missing=http://{missing} \\
        --listen-peer-urls http://{peer} --initial-advertise-peer-urls http://{peer} \\
        --listen-client-urls http://{client},https://{secure} --advertise-client-urls http://{client} \\
        --cert-file {keys}/server.pem --key-file {keys}/server.key &> log &
        trap "kill -9 $!; wait 2> /dev/null" EXIT
        await grep 'starting local member' log; rm log
        """
    warning = "^Warning: [^\n]* isn't responding[^\n]*quorum[^\n]*\n"
    error = "Error: context deadline exceeded\nThe latest attempt[^\n]*\n$"
    shell.prints(with_server + f"etcdctl --endpoints={client} get a", warning + error, status=1)
    shell.prints(
        with_server + f"etcdctl --endpoints=https://{secure} --cacert={keys}/ca.pem get a", warning + error, status=1
    )
    # A watch never gives up, so it has no error to explain.
    shell.prints(with_server + f"first 1 etcdctl --endpoints={client} watch a < /dev/null", warning + "$", status=None)


def test_a_watch_says_when_its_member_has_lost_quorum(shell):
    shell.prints(
        "etcdctl member add m2 --peer-urls=http://127.0.0.1:1 > out; first 1 etcdctl watch a < /dev/null",
        "^Warning: a member has no leader",
        status=None,
    )


def test_get_and_del_have_the_flags_of_newer_versions(shell):
    shell.prints(
        "etcdctl put n/1 a; r=$(etcdctl put n/2 b -w json | jq .header.revision); etcdctl put n/1 c; "
        "etcdctl get n/ --prefix --keys-only --min-create-rev=$r; "
        "etcdctl get n/ --prefix --keys-only --max-create-rev=$((r - 1)); "
        "etcdctl get n/ --prefix --keys-only --min-mod-rev=$((r + 1)); "
        "etcdctl get n/ --prefix --keys-only --max-mod-rev=$r",
        "^(OK\n)+n/2\n\nn/1\n\nn/1\n\nn/2\n\n$",
    )
    shell.prints("etcdctl del n/1 n/3 --range", "^2\n$")


def test_del_warns_of_a_range_that_was_not_confirmed(shell):
    warning = 'Warning: this deletes the range of keys from "a" up to but not including "c"[^\n]*--range[^\n]*\n'
    shell.prints("etcdctl del a c", f"^{warning}1\n$")
    shell.prints("printf '\\ndel a c\\n\\n\\n' | etcdctl txn", f"^{warning}SUCCESS")
    shell.prints("etcdctl del a c --range; etcdctl del a --prefix; etcdctl del a ''", "^0\n0\n0\n$")


def test_defrag_does_not_ignore_a_host(shell):
    shell.prints("etcdctl defrag 10.0.0.2:2379", "^Error: .*--endpoints=10.0.0.2:2379\n$", status=128)


def test_a_snapshot_is_not_downloaded_for_a_directory(shell):
    # Nothing listens at this endpoint, so an attempt to download would fail with another error.
    shell.environment["ETCDCTL_ENDPOINTS"] = "127.0.0.1:1"
    shell.run("mkdir -p empty/backups")
    for path in ("backups/", "backups", "missing/", "missing/.", ".", "''"):
        shell.prints(f"cd empty; etcdctl snapshot save {path}", "^Error: [^\n]* is a directory", status=5)
    shell.prints("find empty", "^empty\nempty/backups\n$")


@pytest.mark.parametrize(
    "interference, status",
    [("mkdir saved/a.db", 5), ("kill -INT $tool", 130), ("kill -TERM $tool", 143), ("kill -HUP $tool", 129)],
    ids=["rename", "interrupt", "terminate", "hangup"],
)
def test_a_failed_snapshot_save_leaves_no_file(interference, status):
    server = Server("ours").start()
    shell = OurShell(ETCDCTL_ENDPOINTS=server.address, SERVER=str(server.process.pid), **LONG_TIMEOUTS)
    # Pausing the server keeps the download from finishing too early.
    shell.prints(
        "set -m; mkdir saved; kill -STOP $SERVER; etcdctl snapshot save saved/a.db & tool=$!; "
        f"await test -e saved/a.db.part; {interference}; kill -CONT $SERVER; wait $tool",
        "",
        status=status,
    )
    shell.prints("find saved -type f", "^$")


def test_snapshot_save_survives_a_hangup_under_nohup():
    server = Server("ours").start()
    shell = OurShell(ETCDCTL_ENDPOINTS=server.address, SERVER=str(server.process.pid), **LONG_TIMEOUTS)
    shell.prints(
        "kill -STOP $SERVER; nohup etcdctl snapshot save a.db & tool=$!; "
        "await test -e a.db.part; kill -HUP $tool; kill -CONT $SERVER; wait $tool",
        "Snapshot saved",
    )


def test_a_corrupt_download_does_not_replace_the_previous_backup():
    server = Server("ours").start()
    shell = OurShell(ETCDCTL_ENDPOINTS=server.address, **LONG_TIMEOUTS)
    shell.prints("etcdctl put key Berries; etcdctl snapshot save a.db; cp a.db before.db", "Snapshot saved")
    with server.direct_channel() as channel:
        parts = list(channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b""))

    # This server sends the same snapshot with a changed value.
    handler = grpc.unary_stream_rpc_method_handler(lambda *_: (part.replace(b"Berries", b"Worries") for part in parts))
    service = grpc.method_handlers_generic_handler("etcdserverpb.Maintenance", {"Snapshot": handler})
    relay = grpc.server(ThreadPoolExecutor(1), [service])
    (port,) = free_ports(1)
    relay.add_insecure_port(f"127.0.0.1:{port}")
    relay.start()
    at_end(relay.stop, None)
    shell.prints(f"ETCDCTL_ENDPOINTS=127.0.0.1:{port} etcdctl snapshot save a.db", "arrived corrupt", status=5)
    shell.prints("cmp a.db before.db && test ! -e a.db.part", "^$")


def test_endpoints_are_taken_from_the_list_of_members(shell):
    shell.prints(
        "etcdctl endpoint health --cluster; etcdctl endpoint status --cluster; etcdctl endpoint hashkv --cluster; "
        "etcdctl defrag --cluster",
        "^(http://127.0.0.1:[0-9]+).* is healthy.*\n\\1, .*\n\\1, \\d+, 2\n"
        "Finished defragmenting etcd member\\[\\1\\]. took \\S+\n$",
    )


def test_a_downgrade_is_validated(shell):
    shell.prints(
        "etcdctl downgrade validate 3.6; etcdctl downgrade validate 3.5; etcdctl downgrade enable 9",
        "Downgrade validate success, cluster version 3.7.*\nError: .*invalid downgrade target.*\nError: ",
        status=1,
    )


def test_watch_and_txn_explain_their_input_and_their_end(shell):
    shell.prints("etcdctl put h 1; etcdctl compaction 3", "compacted revision 3")
    shell.prints(
        "etcdctl watch h --rev=1 --progress-notify",
        "required revision has been compacted.*canceled by the server",
        status=5,
    )
    shell.prints(
        "printf 'bogus\nwatch\nwatch h --rev=1\n' | etcdctl watch --interactive",
        "bogus \\(only support watch\\).*key is not provided.*EOF",
        status=3,
    )
    shell.prints("printf '\n\n\n' | etcdctl txn --interactive", "compares:.*SUCCESS")


def test_make_mirror_has_its_own_flags_for_the_destination(shell):
    shell.prints(
        "etcdctl put m/1 x; etcdctl put m/2 y; "
        "timeout 2 etcdctl make-mirror --prefix=m/ --dest-prefix=mirror/ --max-txn-ops=1 --dest-cacert=ca.pem "
        "--dest-cert=alice.pem --dest-key=alice.key --rev=0 --dest-insecure-transport=false ${SECURE#https://}; "
        "etcdctl get mirror/ --prefix",
        "mirror/1\nx\nmirror/2\ny\n$",
    )
    shell.prints(
        "etcdctl make-mirror --dest-user=u --dest-password=p $ETCDCTL_ENDPOINTS --prefix=none/ & sleep 0.5; kill %1",
        "^$",
    )


def test_a_pipe_that_another_program_made_non_blocking_loses_nothing(shell):
    shell.prints(
        "(printf one; sleep 0.5; printf two) | (python3 -c 'import os; os.set_blocking(0, False)'; "
        "etcdctl put pipe); etcdctl get pipe; etcdctl del pipe",
        "OK\npipe\nonetwo\n1\n$",
    )
    shell.prints(
        "head -c 1000000 /dev/zero | tr '\\0' x | etcdctl put pipe; "
        "(python3 -c 'import os; os.set_blocking(1, False)'; etcdctl get pipe) | (sleep 0.5; wc -c); etcdctl del pipe",
        # The output is the value, the four-byte key and two newlines.
        "OK\n1000006\n1\n$",
    )


def test_bash_completes_commands(shell):
    shell.prints("etcdctl __complete lease gr", "^grant\n$")
    shell.prints(
        "source <(etcdctl completion bash); COMP_WORDS=(etcdctl mem); COMP_CWORD=1; _etcdctl; echo $COMPREPLY",
        "^member\n$",
    )


@pytest.mark.etcd_tools
def test_missing_doubled_and_misspelt_words_are_rejected_and_change_nothing(shell):
    shell.prints("etcdctl put color red && etcdctl user add root:a", "created")

    # Record the cluster's state with the original etcdctl.
    queries = [
        "endpoint hashkv",
        "member list",
        "user list",
        "role list",
        "lease list",
        "get '' --prefix -w json --limit 1",
    ]
    print_state = " && ".join(f"{ETCDCTL} --command-timeout=60s --dial-timeout=60s {query}" for query in queries)
    before = shell.run(print_state)

    # Break each command's example: omit the arguments, add an unknown flag, misspell the command, and repeat the
    # arguments.
    accepted = []
    for command in WRITING:
        text, _, status = shell.run(f"etcdctl {command} --help")
        example = re.search(r"EXAMPLE:\n    (.*)", text)
        assert status == 0 and example, f"the help of `{command}` has no example"
        words = example[1].split("etcdctl ", 1)[1][len(command) :].strip()
        lines = [f"etcdctl {command}", f"etcdctl {command} {words} --unknwon", f"etcdctl {command[:-1]}x {words}"]
        # For `del`, the second argument is the end of a range.
        if command != "del":
            lines.append(f"etcdctl {command} {words} {words}")
        accepted += [line for line in lines if shell.run(line).status == 0]
    assert not accepted
    assert before.status == 0 and shell.run(print_state) == before


def test_each_command_and_flag_of_the_help_has_a_test():
    # Rejoin wrapped string literals, because a flag only counts if it's on the same line as its command.
    test_lines = "".join(
        re.sub(r'"\n +"', "", Path(CHECKOUT, "Tests/Processes", name).read_text()) for name in TESTS
    ).splitlines()
    shell = OurShell()
    untested = []
    command_list = re.search(r"COMMANDS:\n(.*?)\n\n", shell.run("etcdctl --help").output, re.DOTALL)[1]
    commands = re.findall(r"^    (\S+(?: \S+)?)  ", command_list, re.MULTILINE)
    flag_count = 0
    for command in commands:
        lines = [line for line in test_lines if all(word in line for word in command.split())]
        if not lines:
            untested.append(command)
        command_help = shell.run(f"etcdctl {command} --help").output.partition("GLOBAL OPTIONS")[0]
        # Each option is listed as `-x, --name` or just `--name`.
        flags = re.findall(r"^    (?:-(\w), |    )--([a-z-]+)", command_help, re.MULTILINE)
        flag_count += len(flags)
        for short, flag in flags:
            if not any(f"--{flag}" in line or short and f" -{short}" in line for line in lines):
                untested.append(f"{command} --{flag}")
    assert commands and flag_count, "found no commands or no flags in the help"
    assert not untested
