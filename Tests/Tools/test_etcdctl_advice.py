"""test_etcdctl_advice.py: what our etcdctl does beyond the original one, and that a mistake never changes data.

    python3 test_etcdctl_advice.py    needs .build/release/etcd and etcdctl (or ETCD_OURS and ETCDCTL_OURS)

test_etcdctl_output.py compares the rest with the original.
"""
import os
import re
import subprocess

from harness import results
from harness.servers import CERTIFICATES_SCRIPT, ETCDCTL, Server, free_ports, work_directory
from etcdctl_output import OURS

#: These also run with etcd 3.4, which replies to a request for progress before it has sent all old events.
HISTORY = [
    ("for v in 'x\ny' 'x\nz'; do etcdctl put h \"$v\"; done; etcdctl del h; etcdctl put h new; etcdctl history h",
     "created\n    x\n    y\nrevision \\d+  changed\n  - y\n  \\+ z\nrevision \\d+  deleted\nrevision \\d+  created\n    new", 0),
    ("etcdctl del h; etcdctl history h", "deleted\n$", 0),
    ("r=$(etcdctl get a -w json | jq .header.revision); etcdctl compaction $((r - 1)); etcdctl history h", "\n    new\nrevision \\d+  deleted\n$", 0),
    ("etcdctl put color blue; etcdctl put color green; etcdctl put other x; etcdctl del color; etcdctl put color red; etcdctl history color",
     "created\n    blue\nrevision \\d+  changed\n    green\nrevision \\d+  deleted\nrevision \\d+  created\n    red\n$", 0),
    ("etcdctl history nothing", "the key has no history", 1),
    # The member reads a long history in pieces. There is no later version of the key that would end the wait.
    ("head -c 100000 /dev/zero | tr '\\0' x >big; for i in $(seq 60); do etcdctl put long <big; done; etcdctl del long; timeout 9 etcdctl history long | grep -c ^revision",
     "1\n61\n$", 0),
]
#: Command lines for bash, a pattern for their whole output, and their exit status. They run in this order.
CHECKS = [
    # what guides write
    ("etcdctl --version", "etcdctl version: 3.7.*API version: 3.7", 0),
    ("etcdctl --api-version=3 put a 1", "OK", 0),
    ("ETCDCTL_API=4 etcdctl get a", "unsupported API version: 4.*Remove the variable", 1),
    ("ETCDCTL_ENDPOINTS=127.0.0.1:1 etcdctl --endpoints=$ETCDCTL_ENDPOINTS get a", "a\n1", 0),
    ("ETCDCTL_SKIP_VERIFY=true etcdctl get a", "a\n1", 0),
    ("ETCDCTL_DIAL_TIMEOUT=abc etcdctl get a", "ETCDCTL_DIAL_TIMEOUT is ignored.*a\n1", 0),
    ("ETCDCTL_ENDPOINT=x etcdctl get a", "has no effect; did you mean ETCDCTL_ENDPOINTS.*a\n1", 0),
    ('etcdctl get --prefix ""', "a\n1", 0),
    ("etcdctl endpoint status -w fields | grep -c RaftTerm", "^1\n$", 0),
    # after a mistake, what to type instead
    ("etcdctl get", "get command needs one argument.*Example: etcdctl get color", 128),
    ("etcdctl get --prefix", "Example: etcdctl get color\nAll keys: etcdctl get '' --prefix --keys-only\n$", 128),
    ("etcdctl snapshot save", "Example: etcdctl snapshot save backup.db", 128),
    ("printf x >1.snap; etcdutl snapshot restore 1.snap --data-dir=none; touch db; etcdctl snapshot restore 1.snap --data-dir=none; rm db",
     "It has no keys. Use the file `db`.*It has no keys. They are in ./db.\n$", 0),
    ("etcdctl gte a", "Did you mean this\\?\n\tget", 1),
    ("etcdctl get --help", "from <key> up to range_end, but not range_end itself", 0),
    ("etcdctl lease garnt 5", "Did you mean this\\?\n\tgrant", 1),
    ("etcdctl get a --prefx", "unknown flag: --prefx\nDid you mean --prefix\\?", 1),
    ("etcdctl set a b", "old API, version 2.*etcdctl put KEY VALUE", 1),
    ("etcdctl ls /", "etcdctl get PREFIX --prefix --keys-only", 1),
    ("etcdctl put a 2 -w table; etcdctl get a", "table not supported.*a\n1", 0),
    ("printf 'lease(\"a\") == \"0\"\\n\\n\\n\\n' | etcdctl txn", "unknown operator ==; use =, !=, < or >", 3),
    ("printf '\\nput \"a b\\n\\n\\n' | etcdctl txn", "a quote is not closed", 3),
    ("printf '\\nget a -w json\\n\\n\\n' | etcdctl txn", "invalid txn request: get a -w json", 3),
    ("etcdctl --endpoints=127.0.0.1:1 --command-timeout=300ms get a", "deadline exceeded\n.*127.0.0.1:1: connection refused", 1),
    ("etcdctl --endpoints=https://$ETCDCTL_ENDPOINTS --command-timeout=1s get a", "does not use TLS, use http://", 1),
    ("for c in 'delete a' 'get a --pre' health save; do etcdctl $c; done", "\tdel\n\n.*mean --prefix\\?.*\tendpoint health\n.*\tsnapshot save\n", 1),
    ("for c in 'user remove a' 'role remove r' 'rm /d --recursive' 'watch --recursive /d' 'get /k --quorum' '--no-sync ls' '--output extended get k'; do etcdctl $c; done",
     "etcdctl user delete.*etcdctl role delete.*etcdctl del PREFIX --prefix.*instead: --prefix.*--consistency=l.*--endpoints.*--write-out", 1),
    ("for c in 'set a b' 'ls /' cluster-health; do etcdctl $c; done", "etcdctl put KEY VALUE.*etcdctl get PREFIX.*etcdctl endpoint health", 1),
    # addresses, as the original accepts them
    ("port=${ETCDCTL_ENDPOINTS#*:}; for e in :$port http://:$port HTTP://127.0.0.1:$port/ http://127.0.0.1:$port/v3 \"127.0.0.1:1, 127.0.0.1:$port\"; do "
     "etcdctl --endpoints=\"$e\" get a; done", "^(a\n1\n){5}$", 0),
    ("for u in localhost:1 http://10.0.0.4:238O http://a; do etcdctl member add s8 --peer-urls=$u --learner; etcdctl member update 1 --peer-urls=$u; done",
     "^(Error: URL scheme must be http, https, unix, or unixs: localhost:1\n){2}(Error: parse \"http://10.0.0.4:238O\": invalid port \":238O\" after host\n){2}"
     "(Error: URL address does not have the form \"host:port\": http://a\n){2}$", 1),
    ("etcdctl put t/1 $'two\nlines'; etcdctl put t/2 '{\"a\": 1}'; etcdctl get t/ --prefix -w table; etcdctl get t/ --prefix -w table --keys-only; etcdctl del t/ --prefix",
     r'\| +KEY +\| +VALUE +\| CREATE REVISION .*\| t/1 \| "two\\nlines" \| +\d+ \| +\d+ \| +1 \| +\|\n\| t/2 \| +\{"a": 1\} .*\| +KEY +\| CREATE.*\n2\n$', 0),
    *HISTORY,
    # undelete
    ("for k in c/1 c/2 c/3; do etcdctl put $k $k; done; etcdctl get c -w json | jq .header.revision >before; etcdctl del c/ --prefix; "
     "etcdctl put c/2 newer; etcdctl undelete c/ --rev=$(cat before) --dry-run; etcdctl get c/ --prefix", "c/1\nc/3\n2 keys would be restored\nc/2\nnewer\n$", 0),
    ("etcdctl undelete c/ --rev=$(cat before); etcdctl get c/ --prefix", "2 keys were restored\nc/1\nc/1\nc/2\nnewer\nc/3\nc/3\n$", 0),
    ("etcdctl undelete c/", "needs --rev.*etcdctl history", 128),
    # tree and top
    ("etcdctl put /t/a/b 1; etcdctl put /t/a/c 1; etcdctl put /t/d 1; etcdctl tree /t", "t/  \\(3 keys\\)\n +a/  \\(2 keys\\)\n +d\n", 0),
    ("(sleep 0.5; for i in 1 2 3; do etcdctl put /t/x/$i 1; done >&2) & etcdctl top --count=3 2>/dev/null", "/t/x \\| +[123] ", 0),
    # locks: the second command waits for the first, and the exit status of the program is passed on
    ("etcdctl lock l -- sh -c 'echo first; sleep 0.5; echo end' & sleep 0.3; etcdctl lock l -- sh -c 'echo second; exit 7'",
     "first\nend\nsecond", 7),
    ("etcdctl lock l -- /no/such/program; etcdctl get l --prefix --keys-only", "no such file or directory\\)?[^\n]*\n$", 0),
    # the program does not read the rest of the list
    ("printf '1\n2\n' | while read i; do etcdctl lock l -- sh -c \"cat; echo turn $i\"; done", "^turn 1\nturn 2\n$", 0),
    ("timeout -s INT 1 etcdctl elect e me; etcdctl get e/ --prefix", "^e/[0-9a-f]+\nme\n$", 0),
    ("etcdctl lock l --ttl=3 -- sh -c 'etcdctl lease revoke ${ETCD_LOCK_KEY#l/}; sleep 3; echo end'", "revoked\nError: the lock was lost.*still running.\nend\n$", 1),
    # Ctrl-C at any moment before the lock is acquired
    ("etcdctl lock l sleep 5 & sleep 0.5; for wait in 01 02 03 04 05 06 07 08 10 12 15 20 30; do timeout -s INT -k 1 0.$wait etcdctl lock l 2>/dev/null; done; "
     "etcdctl get l/ --prefix --keys-only | grep -c l/; kill %1", "^1\n$", 0),
    ("etcdctl check perf --duration=1s --prefix=p/; etcdctl get p/ --prefix", "Throughput.*(PASS|FAIL)\n$", 0),
    ("etcdctl --endpoints=$ETCDCTL_ENDPOINTS,127.0.0.1:1 check perf --duration=100ms --auto-defrag", "Throughput.*(PASS|FAIL)\nError: .*connection refused", 1),
    ("etcdutl snapshot save a.db", "To save a snapshot: etcdctl snapshot save FILE", 1),
    # Without the check, this path fails, too. /dev/stdout would be replaced.
    ("etcdctl snapshot save /dev/fd/1", "/dev/fd/1 is not a regular file", 128),
    ("timeout 5 etcdctl --endpoints=127.0.0.1:1 snapshot save none.db; ls none*", "Error: .*connection refused((?!none.db.part).)*$", "any"),
    # TLS and users
    ("etcdctl --endpoints=$SECURE --cacert=ca.pem get a", "^a\n1\n$", 0),
    ("etcdctl --endpoints=$SECURE --insecure-skip-tls-verify get a", "^a\n1\n$", 0),
    ("etcdctl --endpoints=${SECURE#https://} --insecure-transport=false --cacert=ca.pem get a", "^a\n1\n$", 0),
    ("etcdctl --endpoints=$SECURE --command-timeout=1s get a", "no CA in the trusted CA file.*Set --cacert to the CA", 1),
    ("etcdctl --endpoints=$SECURE --cacert=other-ca.pem --command-timeout=1s get a", "no CA in the trusted CA file.*Set --cacert to the CA", 1),
    # Here --cacert is right, and the error says what is wrong.
    ("etcdctl --endpoints=${SECURE/127.0.0.1/127.0.0.2} --cacert=ca.pem --command-timeout=1s get a", "add the name or address to its SAN[^\n]*\n$", 1),
    ("etcdctl --endpoints=$SECURE --cacert=ca.pem check datascale --load=s", "PASS: Approximate system memory used", 0),
    ("etcdctl --endpoints=$SECURE --cacert= get a", "empty string is passed to --cacert option", 128),
    ("printf 'one\ntwo\n' | etcdctl user add x", "given passwords are different|empty password", 128),
    ("etcdctl user add root:a && etcdctl auth enable && etcdctl --user=root --password=a role list; etcdctl --user=root:b get a; "
     "etcdctl --user=root:a auth disable", "Authentication Enabled\nroot\nError: etcdserver: authentication failed.*Disabled", 0),
    # the server's error, and the exit status of the original (etcd 3.5.16 does not reject these calls)
    ("etcdctl auth enable; for c in 'move-leader 1' 'lease list' 'lease timetolive 1'; do etcdctl $c; echo $?; done; etcdctl --user=root:a auth disable",
     "Enabled\nError: etcdserver: user name is empty\n1\n(Error: etcdserver: user name is empty\n2\n){2}.*Disabled", 0),
    # passwords from a pipe, with and without a newline at the end
    ("printf one | etcdctl user add ann --interactive=false; printf 'two\ntwo' | etcdctl user add bob; printf 'three\nignored\n' | etcdctl user passwd bob --interactive=false; "
     "etcdctl auth enable; for user in ann:one ann: bob:two bob:three; do etcdctl --user=$user get a 2>&1 | head -1; done; etcdctl --user=root:a auth disable",
     "permission denied\n.*authentication failed.*authentication failed.*permission denied\n.*Disabled", 0),
    ("etcdctl user add eve --interactive=false; etcdctl user get eve", "empty password.*user name not found", 1),
    # a member that is added as in old guides. It does not exist, so the cluster would have no majority without it.
    ("etcdctl member add l1 http://127.0.0.1:1 --learner", "using http://127.0.0.1:1 as --peer-urls.*ETCD_NAME=\"l1\"", 0),
    ("id=$(etcdctl member list | grep unstarted | cut -d, -f1); etcdctl member remove $id $id; etcdctl member list", "ID is not provided.*unstarted", 0),
    # flags and commands of newer versions, or that need a second endpoint
    ("etcdctl put n/1 a; r=$(etcdctl put n/2 b -w json | jq .header.revision); etcdctl put n/1 c; etcdctl get n/ --prefix --keys-only --min-create-rev=$r; "
     "etcdctl get n/ --prefix --keys-only --max-create-rev=$((r - 1)); etcdctl get n/ --prefix --keys-only --min-mod-rev=$((r + 1)); "
     "etcdctl get n/ --prefix --keys-only --max-mod-rev=$r", "^(OK\n)+n/2\n\nn/1\n\nn/1\n\nn/2\n\n$", 0),
    ("etcdctl del n/1 n/3 --range", "^2\n$", 0),
    ("etcdctl tree /t --depth=1", "^/  \\(\\d+ keys\\)\n$", 0),
    ("etcdctl top --count=1 --depth=1", "WRITES/S", 0),
    ("etcdctl endpoint health --cluster; etcdctl endpoint status --cluster; etcdctl endpoint hashkv --cluster; etcdctl defrag --cluster",
     "^(http://127.0.0.1:[0-9]+).* is healthy.*\n\\1, .*\n\\1, \\d+\nFinished defragmenting etcd member\\[\\1\\]\n$", 0),
    ("etcdctl downgrade validate 3.4; etcdctl downgrade cancel; etcdctl downgrade enable 9", "Downgrade validate success, cluster version 3.5.*\nError: .*no inflight.*\nError: ", 1),
    ("timeout -s INT 1 etcdctl lock t --ttl=5; timeout 1 etcdctl elect x --listen", "^t/[0-9a-f]+\n\n$", 124),
    ("etcdctl watch h --rev=1 --progress-notify", "required revision has been compacted.*canceled by the server", 5),
    ("printf 'bogus\nwatch\nwatch h --rev=1\n' | etcdctl watch --interactive", "bogus \\(only support watch\\).*key is not provided.*EOF", 3),
    ("printf '\n\n\n' | etcdctl txn --interactive", "compares:.*SUCCESS", 0),
    ("etcdctl put m/1 x; etcdctl put m/2 y; timeout 2 etcdctl make-mirror --prefix=m/ --dest-prefix=mirror/ --max-txn-ops=1 --dest-cacert=ca.pem "
     "--dest-cert=alice.pem --dest-key=alice.key --rev=0 --dest-insecure-transport=false ${SECURE#https://}; etcdctl get mirror/ --prefix", "mirror/1\nx\nmirror/2\ny\n$", 0),
    ("etcdctl make-mirror --dest-user=u --dest-password=p $ETCDCTL_ENDPOINTS --prefix=none/ & sleep 0.5; kill %1", "^$", 0),
    ("etcdctl check perf --duration=100ms --prefix=p/ --auto-compact --auto-defrag", "Compacted with revision.*Defragmented", "any"),
    ("etcdctl check datascale --prefix=/t --auto-compact --auto-defrag", "prefix \"/t\" has keys", 3),
    ("etcdctl user add new --new-user-password=p; etcdctl --user=new:p --keepalive-time=20s --keepalive-timeout=5s --debug get h", "User new created\n.*ETCDCTL_KEEPALIVE_TIME=20s", 0),
    # another program has made a pipe non-blocking, which it shares with etcdctl
    ("(printf one; sleep 0.5; printf two) | (python3 -c 'import os; os.set_blocking(0, False)'; etcdctl put pipe); etcdctl get pipe; etcdctl del pipe",
     "OK\npipe\nonetwo\n1\n$", 0),
    ("head -c 1000000 /dev/zero | tr '\\0' x | etcdctl put pipe; (python3 -c 'import os; os.set_blocking(1, False)'; etcdctl get pipe) | (sleep 0.5; wc -c); etcdctl del pipe",
     "OK\n1000006\n1\n$", 0),
    # completion
    ("etcdctl __complete lease gr", "^grant\n$", 0),
    ("source <(etcdctl completion bash); COMP_WORDS=(etcdctl mem); COMP_CWORD=1; _etcdctl; echo $COMPREPLY", "^member\n$", 0),
]
#: On a server of their own, because they end its majority. It demands certificates from clients.
ALONE = [
    ("etcdctl --endpoints=$SECURE --cacert=../ca.pem --cert=../purpose.pem --key=../server.key --command-timeout=1s endpoint health",
     "only for servers.*Error: unhealthy cluster\nUse another --cert, or create this one again with clientAuth.", 1),
    ("etcdctl --endpoints=$SECURE --cacert=../ca.pem endpoint health", "Use --cert and --key for a client certificate.\n$", 1),
    ("id=$(etcdctl member add m2 --peer-urls=http://127.0.0.1:1 | grep -o '^Member *[0-9a-f]*' | cut -c 7-); etcdctl --command-timeout=1s member remove $id",
     "deadline exceeded\nThe cluster needs 2 of its 2 members, and [0-9a-f]+ was never started. Start it at http://127.0.0.1:1 .*--force-new-cluster", 1),
]
#: Commands that write. Their help contains an example, from which the mistakes are made.
WRITING = ["put", "del", "txn", "compaction", "lease grant", "lease revoke", "member add", "member remove", "member update", "member promote",
           "move-leader", "user add", "user delete", "user passwd", "user grant-role", "user revoke-role", "role add", "role delete",
           "role grant-permission", "role revoke-permission", "undelete"]


class Shell:
    def __init__(self, server, folder, secure):
        self.folder = folder
        os.makedirs(f"{self.folder}/bin")
        for program in ("etcdctl", "etcdutl"):
            os.symlink(os.path.join(os.path.dirname(OURS), program), f"{self.folder}/bin/{program}")
        self.environment = {**{key: value for key, value in os.environ.items() if not key.startswith("ETCD")},
                            "ETCDCTL_ENDPOINTS": server.address, "SECURE": secure, "PATH": f"{self.folder}/bin:{os.environ['PATH']}"}

    def run(self, text):
        process = subprocess.run(["bash", "-c", text], cwd=self.folder, env=self.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                 stderr=subprocess.STDOUT, timeout=60)
        return process.stdout.decode(errors="replace"), process.returncode


def mistakes(shell):
    """Runs each writing command without arguments, with the arguments doubled, and with misspelt words."""
    state = "; ".join(f"{ETCDCTL} {command}" for command in
                      ("endpoint hashkv", "member list", "user list", "role list", "lease list", "get '' --prefix -w json --limit 1"))
    before, _ = shell.run(state)
    wrong = []
    for command in WRITING:
        help_text, status = shell.run(f"etcdctl {command} --help")
        example = re.search(r"EXAMPLE:\n    (.*)", help_text)
        if status or not example:
            wrong.append(f"the help of `{command}` has no example")
            continue
        words = example.group(1).split("etcdctl ", 1)[1][len(command):].strip()
        lines = [f"etcdctl {command}", f"etcdctl {command} {words} --unknwon", f"etcdctl {command[:-1]}x {words}"]
        # For `del`, the second argument is the end of a range.
        if command != "del":
            lines.append(f"etcdctl {command} {words} {words}")
        for line in lines:
            output, status = shell.run(line)
            if status == 0:
                wrong.append(f"this mistake was accepted: {line}\n{output}")
    after, _ = shell.run(state)
    if before != after:
        wrong.append(f"a mistake has changed the data:\n{before}\n{after}")
    return wrong


def untested(shell):
    """All commands and flags of the help that no test uses."""
    tests = ""
    for name in ("etcdctl_output.txt", "client_tls.txt", "test_etcdctl_advice.py", "test_tool_commands.py", "test_discovery.py", "test_snapshot_tools.py",
                 "test_newer_releases.py", "newer_releases/commands.txt"):
        with open(os.path.join(os.path.dirname(os.path.abspath(__file__)), name)) as file:
            tests += re.sub(r'"\n +"', "", file.read())
    help_text, _ = shell.run("etcdctl --help")
    commands = re.search(r"COMMANDS:\n(.*?)\n\n", help_text, re.DOTALL).group(1)
    missing = []
    for command in re.findall(r"^    (\S+(?: \S+)?)  ", commands, re.MULTILINE):
        lines = [line for line in tests.splitlines() if all(word in line for word in command.split())]
        if not lines:
            missing.append(f"no test uses `{command}`")
        own, _, _ = shell.run(f"etcdctl {command} --help")[0].partition("GLOBAL OPTIONS")
        for short, flag in re.findall(r"^    (?:-(\w), |    )--([a-z-]+)", own, re.MULTILINE):
            if not any(f"--{flag}" in line or short and f" -{short}" in line for line in lines):
                missing.append(f"no test uses `{command} --{flag}`")
    return missing


def main():
    folder = os.path.join(work_directory(), "advice")
    os.mkdir(folder)
    subprocess.run(["bash", CERTIFICATES_SCRIPT, folder], check=True, capture_output=True)
    server = Server("ours")
    secure = f"https://127.0.0.1:{free_ports(1)[0]}"
    server.flags = [f"--listen-client-urls=http://{server.address},{secure},{secure.replace('127.0.0.1', '127.0.0.2')}", f"--cert-file={folder}/server.pem", f"--key-file={folder}/server.key",
                    f"--advertise-client-urls=http://{server.address}"]
    server.start()
    shell = Shell(server, folder, secure)
    openssl = "openssl x509 -req -in server.csr -CA ca.pem -CAkey ca.key -out purpose.pem -extfile"
    subprocess.run(["bash", "-c", f"{openssl} <(echo extendedKeyUsage=serverAuth)"], cwd=folder, check=True, capture_output=True)
    alone = Server("ours")
    own = f"https://127.0.0.1:{free_ports(1)[0]}"
    alone.flags = [f"--listen-client-urls=http://{alone.address},{own}", f"--cert-file={folder}/server.pem", f"--key-file={folder}/server.key",
                   f"--trusted-ca-file={folder}/ca.pem", "--client-cert-auth", f"--advertise-client-urls=http://{alone.address}"]
    solo = Shell(alone.start(), f"{folder}/alone", own)
    older = Server("old").start()
    old = Shell(older, f"{folder}/old", "")
    for place, command, pattern, wanted in [(shell, *row) for row in CHECKS] + [(old, *row) for row in HISTORY] + [(solo, *row) for row in ALONE]:
        output, status = place.run(command)
        results.check(wanted in (status, "any") and re.search(pattern, output, re.DOTALL), command,
                      f"   exit {status} instead of {wanted}, or the output does not match {pattern!r}:\n{output}", quiet=True)
    wrong = mistakes(shell) + untested(shell)
    results.check(not wrong, "mistakes change nothing, and each command and flag has a test", "\n".join(wrong))
    server.kill()
    older.kill()
    alone.kill()
    results.finish()


if __name__ == "__main__":
    main()
