"""test_snapshot_tools.py: our tools for snapshots and data directories work with those of etcd.

    python3 test_snapshot_tools.py                    all cases
    python3 test_snapshot_tools.py crossing status    only these

Snapshots are saved from either server, restored by either tool, and started by either server:

    ours --+                +-- our etcdutl ----+          +-- ours      The keys, their hash and the revision
           +-- saved file --+                   +-- data --+             must be the same everywhere.
    real --+                +-- real etcdutl ---+          +-- real

`status` compares what both tools print. `mistakes` shows that a wrong command line never changes data.
"""
import glob
import hashlib
import os
import shlex
import shutil
import struct
import subprocess
import tempfile
import urllib.request
from pathlib import Path

import grpc
from google.protobuf.internal import decoder, encoder

from harness import results
from harness.api import METHODS, pb
from harness.boltfile import crc32c
from harness.comparison import Side
from harness.members import PATIENCE, STEADY, Cluster
from harness.servers import CHECKOUT, ETCDCTL, ETCDUTL, PROGRAMS, Server, work_directory

TOOLS = {"ours": os.path.join(os.path.dirname(PROGRAMS["ours"]), "etcdutl"), "real": ETCDUTL}
GOLDEN = os.path.join(CHECKOUT, "Tests", "Storage", "Golden", "Bolt")


def run(tool, *words):
    """Runs one of the tools, or the program with this path. Returns the exit code, the output and the errors."""
    environment = {key: value for key, value in os.environ.items() if not key.startswith("ETCD")}
    done = subprocess.run([TOOLS.get(tool, tool), *words], env=environment, stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=60, cwd=work_directory())
    return done.returncode, done.stdout, done.stderr


def must(tool, *words):
    code, output, errors = run(tool, *words)
    if code != 0:
        raise AssertionError(f"{tool} {' '.join(words)} ended with {code}: {errors[-500:]}")
    return output + errors


def folder():
    return tempfile.mkdtemp(dir=work_directory())


def filled(kind):
    """A server with some history: deleted and compacted keys, a transaction, and a lease."""
    server = Server(kind).start()
    side = Side(server)
    side.ask("LeaseGrant", pb.LeaseGrantRequest(TTL=1000, ID=77))
    for number in range(60):
        side.ask("Put", pb.PutRequest(key=b"key%d" % (number % 25), value=b"x" * number, lease=77 if number == 50 else 0))
    side.ask("DeleteRange", pb.DeleteRangeRequest(key=b"key1", range_end=b"key12"))
    side.ask("Compact", pb.CompactionRequest(revision=40, physical=True))
    side.ask("Put", pb.PutRequest(key=b"last"))
    return server, side


def saved(kind):
    """The path of a snapshot of such a server, and its hash, compacted revision and revision."""
    server, side = filled(kind)
    path = os.path.join(folder(), f"{kind}.db")
    must(ETCDCTL, f"--endpoints={server.address}", "snapshot", "save", path)
    state = state_of(side)
    side.close()
    server.stop()
    return path, state


def state_of(side):
    reply = side.ask("HashKV", pb.HashKVRequest())
    return reply.hash, reply.compact_revision, reply.header.revision


class Printed(Server):
    """A server that is started with a command that one of our tools has printed."""

    def __init__(self, text):
        lines = [line.strip() for line in text.splitlines() if line.strip().startswith("etcd --name ")]
        if len(lines) != 1:
            raise AssertionError(f"the output has no command that starts the member: {text}")
        self.words = shlex.split(lines[0])[1:]
        super().__init__("ours", directory=self.words[self.words.index("--data-dir") + 1])

    def command(self):
        url = f"http://127.0.0.1:{self.client_port}"
        peer = [] if "--listen-peer-urls" in self.words else [f"--listen-peer-urls=http://127.0.0.1:{self.peer_port}"]
        return [self.program, *self.words, f"--listen-client-urls={url}", f"--advertise-client-urls={url}", *peer]


def check_start(server, wanted, what):
    """Starts a server. It must have this state, and accept writes."""
    side = Side(server.start())
    found = state_of(side)
    put = side.ask("Put", pb.PutRequest(key=b"after"))
    side.close()
    server.stop()
    if found != wanted or put.header.revision != wanted[2] + 1:
        raise AssertionError(f"{what}: hash, compacted revision and revision are {found} instead of {wanted}")


# ---- Cases ------------------------------------------------------------------------------------------------

def crossing():
    """Snapshots of both servers, restored by both tools, start with both servers."""
    for source in ("ours", "real"):
        path, state = saved(source)
        for tool in TOOLS:
            for starts in ("ours", "real"):
                directory = os.path.join(folder(), "data")
                must(tool, "snapshot", "restore", path, "--data-dir", directory)
                check_start(Server(starts, directory=directory), state, f"saved from {source}, restored by {tool}, started by {starts}")
    return "8 combinations have the same hash"


def status():
    """`snapshot status` prints the same and ends with the same code. For files of 3.6 and later, see test_newer_releases.py."""
    names = [name for name in sorted(os.listdir(GOLDEN)) if name.endswith(".db") and not name.startswith(("etcd-3.6", "etcd-3.7"))]
    files = [os.path.join(GOLDEN, name) for name in names] + [saved("ours")[0]]
    lines = [["snapshot", "status", path, "-w", form] for path in files for form in ("simple", "fields", "json", "table")]
    lines += [["snapshot", "status", files[0], "-w", "protobuf"], ["snapshot", "status", files[0], "--write-out=x"],
              ["snapshot", "status"], ["snapshot", "status", files[0], files[0]], ["snapshot", "status", "missing"]]
    for line in lines:
        ours, real = run("ours", *line), run("real", *line)
        # Our errors may continue with advice.
        if ours[:2] != real[:2] or ours[2].splitlines()[:1] != real[2].splitlines()[:1]:
            raise AssertionError(f"{' '.join(line)}: ours {ours}, real {real}")
    return f"{len(lines)} command lines"


def raised():
    """After a restore with a higher revision, clients cannot read or watch from older ones. Both servers agree on the hash."""
    path, (_, _, revision) = saved("real")
    found = []
    for kind in ("ours", "real"):
        directory = os.path.join(folder(), "data")
        text = must("ours", "snapshot", "restore", path, "--data-dir", directory, "--bump-revision=1000", "--mark-compacted")
        side = Side((Printed(text) if kind == "ours" else Server(kind, directory=directory)).start())
        old = side.ask("Range", pb.RangeRequest(key=b"last", revision=revision))
        if "has been compacted" not in str(old):
            raise AssertionError(f"{kind} still reads at revision {revision}: {old}")
        side.ask("Put", pb.PutRequest(key=b"last"))
        found.append(state_of(side) + (side.ask("Range", pb.RangeRequest(key=b"\0", range_end=b"\0")).count,))
        side.close()
    if found[0] != found[1] or found[0][1:3] != (revision + 1000, revision + 1001):
        raise AssertionError(f"hash, compacted revision, revision and keys: ours {found[0]}, real {found[1]}")
    return f"both continue at revision {found[0][2]}"


def cluster():
    """Members that were restored with different tools form a cluster."""
    path, state = saved("ours")
    members = Cluster(["ours", "real", "ours"], STEADY)
    try:
        for member, tool in zip(members.members, ["real", "ours", "ours"]):
            os.rmdir(member.directory)
            must(tool, "snapshot", "restore", path, f"--data-dir={member.directory}", f"--name={member.name}",
                 f"--initial-advertise-peer-urls={member.peer_url}", member.initial[0])
        members.start()
        members.ask("Put", pb.PutRequest(key=b"after"))
        hashes = set()
        for member in members.members:
            member.ask("Range", pb.RangeRequest(key=b"after"), PATIENCE)  # waits until this member has the write
            reply = member.ask("HashKV", timeout=PATIENCE)
            hashes.add((reply.hash, reply.compact_revision))
        if len(hashes) != 1:
            raise AssertionError(f"the members have different hashes: {hashes}")
    finally:
        members.close()
    return f"three members continue at revision {state[2] + 1} with the same hash"


def recover():
    """One of three members is left. `recover` prints the command that continues with its data."""
    members = Cluster(["ours"] * 2, STEADY).start()
    try:
        left = members.add("ours")
        for number in range(20):
            members.ask("Put", pb.PutRequest(key=b"key%d" % number))
        left.ask("Range", pb.RangeRequest(key=b"key"), PATIENCE)
        wanted = left.ask("HashKV", timeout=PATIENCE)
        members.members[0].stop()
        members.leader()
        code, _, errors = run(TOOLS["ours"].replace("etcdutl", "etcdctl"), f"--endpoints={left.address}", "member", "add", "m4",
                              "--peer-urls=http://127.0.0.1:1", "--command-timeout=50s", "--dial-timeout=50s")
        if code != 1 or not errors.startswith("Error: etcdserver: unhealthy cluster\nIf a member has failed, remove it first."):
            raise AssertionError(f"with two of three members, `member add` ended with {code}: {errors}")
        for member in members.members[1:]:
            member.stop()
        for present, advice in ((2, "Start them as usual, and then replace the others"), (3, "Start them as usual.\n")):
            text = must("ours", "recover", *(member.directory for member in members.members[-present:]))
            if f"A majority has every confirmed write. {advice}" not in text:
                raise AssertionError(f"{present} of three members are a majority: {text}")
        text = must("ours", "recover", left.directory + "/")
        if f"--backup-dir {left.directory}.backup\n" not in text:
            raise AssertionError(f"the copy would not be next to the data directory: {text}")
        check_start(Printed(text), (wanted.hash, wanted.compact_revision, wanted.header.revision), "the remaining member")
        for member in members.members:
            if (f"--name {member.name} " if member is left else f"etcdctl member add {member.name} ") not in text:
                raise AssertionError(f"the commands do not contain the name {member.name}: {text}")
    finally:
        members.close()
    return "a single member continues with all data"


def elsewhere():
    """The log of a member that was started with --wal-dir is in another directory."""
    place = folder()
    data, log = f"{place}/data", f"{place}/log"
    server = Server("ours", data, [f"--wal-dir={log}"]).start()
    side = Side(server)
    side.ask("Put", pb.PutRequest(key=b"color", value=b"blue"))
    state = state_of(side)
    side.close()
    server.stop()
    backup = ["backup", "--data-dir", data, "--backup-dir", f"{place}/copy", "--backup-wal-dir", f"{place}/copied-log"]
    for command in (["recover", data], backup):
        code, _, errors = run("ours", *command)
        if code != 1 or "there is no log in" not in errors or "--wal-dir" not in errors:
            raise AssertionError(f"{command[0]} without --wal-dir ended with {code}: {errors}")
        must("ours", *command, "--wal-dir", log)
    check_start(Server("ours", f"{place}/copy", [f"--wal-dir={place}/copied-log", "--force-new-cluster"]), state, "the copy")
    return "2 commands"


def contents(path):
    """A hash of all files below a directory with their names."""
    found = hashlib.sha256()
    for place, folders, names in sorted(os.walk(path)):
        found.update(repr((place, sorted(folders))).encode())
        for name in sorted(names):
            with open(os.path.join(place, name), "rb") as file:
                found.update(name.encode() + hashlib.sha256(file.read()).digest())
    return found.hexdigest()


def mistakes():
    """Commands with missing, doubled and misspelt arguments, and with damaged files, fail and change nothing."""
    place = folder()
    data, new, file = (os.path.join(place, name) for name in ("data", "new", "saved.db"))
    path, _ = saved("ours")
    os.rename(path, file)
    must("ours", "snapshot", "restore", file, "--data-dir", data)
    with open(file, "rb") as whole:
        content = whole.read()
    for name, bad in (("changed", content[:9000] + b"?" + content[9001:]), ("cut", content[:20000]), ("empty", b""), ("text", b"hello\n")):
        with open(os.path.join(place, name), "wb") as damaged:
            damaged.write(bad)
    before = contents(place)
    commands = [["snapshot", "restore", file, "--data-dir", new], ["defrag", "--data-dir", data],
                ["migrate", "--data-dir", data, "--target-version", "3.6"], ["backup", "--data-dir", data, "--backup-dir", new]]
    lines = [command[:place] + command[place + 1:] for command in commands for place in range(1, len(command))]
    lines += [command + [file] for command in commands] + [command + ["--froce"] for command in commands]
    lines += [[word + "x" if word.startswith("--") else word for word in command] for command in commands]
    lines.append(["snapshot", "status", os.path.join(place, "changed")])
    lines += [["snapshot", "restore", os.path.join(place, name), "--data-dir", new] for name in ("changed", "cut", "empty", "text", "missing")]
    lines += [["snapshot", "restore", file, "--data-dir", target, *flags] for target, flags in (
        (data, []), (new, ["--name=x"]), (new, ["--initial-cluster=default=ftp://a"]), (new, ["--bump-revision=5"]),
        (new, ["--mark-compacted"]), (new, ["--initial-advertise-peer-urls=http://127.0.0.1:1"]), (new, ["--wal-dir", data]))]
    for line in lines:
        code, _, _ = run("ours", *line)
        if code == 0 or contents(place) != before:
            raise AssertionError(f"{' '.join(line)} ended with {code}" + (" and has changed files" if contents(place) != before else ""))
    limited = "trap '' XFSZ; ulimit -f 8; exec \"$0\" backup --data-dir \"$1\" --backup-dir \"$2\""
    code, _, errors = run("sh", "-c", limited, TOOLS["ours"], data, new)
    if code != 1 or contents(place) != before:
        raise AssertionError(f"a backup that did not fit on the disk ended with {code}, or left files: {errors}")
    return f"{len(lines)} command lines"


def interrupted():
    """A restore with --wal-dir that is killed at any of its renames leaves no log without a database. A server would start
    from that as an empty cluster."""
    path, _ = saved("ours")
    for number in range(1, 10):
        place = folder()
        data, log = f"{place}/data", f"{place}/disk/wal"
        code, _, errors = run("strace", "-f", "-e", f"inject=rename,renameat,renameat2:signal=KILL:when={number}",
                              TOOLS["ours"], "snapshot", "restore", path, "--data-dir", data, "--wal-dir", log)
        if os.path.exists(log) and not os.path.exists(f"{data}/member/snap/db"):
            raise AssertionError(f"after a crash at rename {number}, there is a log without a database")
        if code == 0:
            break
    if code or number < 4 or os.listdir(data) != ["member"] or os.listdir(f"{place}/disk") != ["wal"]:
        raise AssertionError(f"restore {number} ended with {code}, or it left other files: {errors[-500:]}")
    server = Server("ours", data, [f"--wal-dir={log}"]).start()
    side = Side(server)
    found = side.ask("Range", pb.RangeRequest(key=b"key", range_end=b"kez", count_only=True)).count
    side.close()
    server.stop()
    if found != 22:
        raise AssertionError(f"the restored server has {found} keys instead of 22")
    return f"{number - 1} crashes"


def rejected(server):
    """Starts a server that must not start, and returns its last lines."""
    try:
        server.spawn().process.wait(60)
    except subprocess.TimeoutExpired:
        server.kill()
        raise AssertionError("a server has started with damaged files: " + server.tail(2)) from None
    return server.tail(2)


def mixed():
    """A file that was copied during writes can contain pages of different times. If a page of keys is in the place of the
    root, the tree is correct, but all buckets are missing, so it must not be restored as an empty cluster."""
    server, side = filled("ours")
    side.close()
    server.stop()
    path = os.path.join(server.directory, "member", "snap", "db")
    with open(path, "rb") as file:
        pages = bytearray(file.read())
    # The valid meta page with the higher transaction. Its fields are in bbolt's page.go and db.go.
    metas = [struct.unpack_from("<IIIIQQQQQ", pages, start + 16) for start in (0, 4096)]
    root = max(metas, key=lambda meta: meta[8])[4]

    def has_keys(page):
        _, flags, count, overflow = struct.unpack_from("<QHHI", pages, page * 4096)
        kinds = [struct.unpack_from("<I", pages, page * 4096 + 16 + 16 * place)[0] for place in range(count)]
        return flags == 2 and overflow == 0 and count > 3 and not any(kinds)
    source = next(page for page in range(2, len(pages) // 4096) if page != root and has_keys(page))
    pages[root * 4096 + 8:root * 4096 + 4096] = pages[source * 4096 + 8:source * 4096 + 4096]
    with open(path, "wb") as file:
        file.write(pages)
    target = os.path.join(folder(), "new")
    for command in (["snapshot", "restore", path, "--data-dir", target], ["snapshot", "status", path], ["db", "check", path],
                    ["snapshot", "restore", path, "--data-dir", target, "--skip-hash-check"]):
        code, output, errors = run("ours", *command)
        if code != 1 or "snapshot save" not in errors or os.path.exists(target):
            raise AssertionError(f"{' '.join(command)} ended with {code}: {(output + errors)[-500:]}")
    if "outside its buckets" not in rejected(server):
        raise AssertionError("the server does not say why it does not start: " + server.tail(2))
    return "rejected by 4 commands and the server"


def lost():
    """The keys of a restored member are only in its database. If this is lost, and the log is not, the member must not start
    with an empty one."""
    path, state = saved("ours")
    for tool in ("ours", "real"):
        place = folder()
        data, log = f"{place}/data", f"{place}/disk/wal"
        must(tool, "snapshot", "restore", path, "--data-dir", data, "--wal-dir", log)
        check_start(Server("ours", data, [f"--wal-dir={log}"]), state, f"restored by {tool}")
        shutil.rmtree(data)
        text = rejected(Server("ours", data, [f"--wal-dir={log}"]))
        if "its database is missing" not in text:
            raise AssertionError(f"the server does not say what is lost: {text}")
    return "2 directories"


def outdated():
    """After a restore without --wal-dir, a member with that flag must not apply its old log to the restored database."""
    path, state = saved("ours")
    for tool in ("ours", "real"):
        place = folder()
        data, log = f"{place}/data", f"{place}/log"
        Server("ours", data, [f"--wal-dir={log}"]).start().stop()
        shutil.rmtree(data)
        must(tool, "snapshot", "restore", path, "--data-dir", data)
        text = rejected(Server("ours", data, [f"--wal-dir={log}"]))
        assert "it would undo the restore" in text, f"the server does not say which log is wrong: {text}"
        shutil.rmtree(log)
        shutil.copytree(f"{data}/member/wal", log)
        check_start(Server("ours", data, [f"--wal-dir={log}"]), state, f"restored by {tool}, with a copy of the new log")
    return "2 directories"


def unfinished():
    """etcd creates its database file before it writes to it, so it can leave an empty file, for example on a full disk."""
    data = folder()
    os.makedirs(os.path.join(data, "member", "snap"), mode=0o700)
    with open(os.path.join(data, "member", "snap", "db"), "wb"):
        pass
    Server("ours", data).start().stop()
    return "started"


def unmounted():
    """If only the log of a member is missing, the error does not suggest just to replace the member."""
    members = Cluster(["ours"] * 3)
    try:
        one = members.members[2]
        log = os.path.join(folder(), "wal")
        one.flags = [f"--wal-dir={log}"]
        members.start()
        one.stop()
        os.rename(log, log + ".away")
        text = rejected(one)
        if "already been bootstrapped" not in text or log not in text:
            raise AssertionError(f"the server does not say where its log should be: {text}")
        os.rename(log + ".away", log)
        one.start()
    finally:
        members.close()
    return "started again with its log"


def inside():
    """--wal-dir can be any directory in the new one, however it is spelled."""
    path, state = saved("ours")
    for log in ("member/wal", "member/wal/", "/member//wal", "member/log", "wal"):
        data = os.path.join(folder(), "data")
        must("ours", "snapshot", "restore", path, "--data-dir", data, "--wal-dir", f"{data}/./{log}")
        if set(os.listdir(data)) - {"member", "wal"}:
            raise AssertionError(f"--wal-dir {log}: the restore left {os.listdir(data)}")
        check_start(Server("ours", data, [f"--wal-dir={data}/{log}"]), state, f"--wal-dir {log}")
    return "5 directories"


def misplaced():
    """If --wal-dir cannot be used, the error says which directory to use, and not to replace the disk."""
    place = folder()
    for name in ("used/lost+found", "target"):
        os.makedirs(os.path.join(place, name))
    os.symlink(f"{place}/target", f"{place}/link")
    for name, advice in (("used", "use a new directory in it"), ("link", "use the path of its target")):
        text = rejected(Server("ours", flags=[f"--wal-dir={place}/{name}"]))
        if advice not in text or "replace the disk" in text:
            raise AssertionError(f"--wal-dir {name}: {text}")
    return "2 directories"


def unwritable():
    """A server that cannot create files in one of its directories says so when it starts, and not after many writes."""
    for name in ("snap", "wal"):
        server = Server("ours").start()
        server.stop()
        path = os.path.join(server.directory, "member", name)
        os.chmod(path, 0o500)
        if os.geteuid() == 0:
            # Permissions have no effect for root, unless it lacks these capabilities.
            server.under = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
        text = rejected(server)
        os.chmod(path, 0o700)
        if "permission denied" not in text or f"member/{name}" not in text:
            raise AssertionError(f"the server does not name the directory: {text}")
    return "2 directories"


def online():
    """`etcdutl check` finds a member healthy that only denies the user a permission, as `etcdctl endpoint health` does."""
    server = Server("ours").start()
    endpoint = f"--endpoints={server.address}"
    for words in ("user add root:r", "user add eve:e", "auth enable"):
        must(ETCDCTL, endpoint, *words.split())
    must("ours", "check", endpoint, "--user=eve:e")
    if run("ours", "check", endpoint, "--user=eve:wrong")[0] == 0:
        raise AssertionError("a wrong password was accepted")
    server.stop()
    if run("ours", "check", endpoint)[0] == 0:
        raise AssertionError("a member that is not running was healthy")
    return "3 checks"


def views():
    """The commands that show data work with files of etcd 3.4, 3.5 and 3.6."""
    files = [os.path.join(GOLDEN, name) for name in sorted(os.listdir(GOLDEN)) if name.endswith(".db")]
    before = contents(GOLDEN)
    for path in files:
        for view in ("buckets", "keys", "pages", "check"):
            must("ours", "db", view, path)
        must("ours", "hashkv", path)
        must("ours", "snapshot", "diff", files[0], path)
        if contents(GOLDEN) != before:
            raise AssertionError(f"{path} has changed")
    for kind in ("ours", "real", "old"):
        server, side = filled(kind)
        side.close()
        server.stop()
        text = must("ours", "wal", "dump", server.directory)
        if text.count('put "key') != 60 or "compact up to revision 40" not in text:
            raise AssertionError(f"the log of {kind} is incomplete: {text[-1000:]}")
    return f"{len(files)} databases and 3 logs"


def set_version(directory, before, after):
    """Changes the version of the cluster in the database and in the snapshot files, which begin with a checksum."""
    for path in glob.glob(f"{directory}/member/snap/*"):
        data = Path(path).read_bytes().replace(before, after)
        if path.endswith(".snap"):
            _, place = decoder._DecodeVarint(data, 1)
            _, start = decoder._DecodeVarint(data, place + 1)
            data = data[:1] + encoder._VarintBytes(crc32c(data[start:])) + data[place:]
        Path(path).write_bytes(data)


def newer():
    """With --cluster-version=3.5, a directory of etcd 3.6 is rejected like by etcd 3.5, unless the version of its cluster is 3.5. Our tools read it in both cases."""
    directory = folder()
    subprocess.run(["tar", "-C", directory, "-xf", os.path.join(GOLDEN, "..", "etcd-3.6.14-data.tar.gz")], check=True)
    database = os.path.join(directory, "member", "snap", "db")
    for kind in ("ours", "real"):
        server = Server(kind, directory=directory).spawn()
        code, log = server.process.wait(60), Path(server.log).read_text()
        if code != 1 or "invalid downgrade; server version is lower than determined cluster version" not in log:
            raise AssertionError(f"{kind} did not reject the directory: {log[-1000:]}")
    for line, expected in {
        f"recover {directory}": "572@2", f"wal dump {directory}": "entry 572@2  alarm", f"db buckets {directory}": "meta",
        f"db keys {directory}": '539_0  put "/tail/11"', f"db pages {directory}": "all", f"db check {directory}": "No problems. 254 keys",
        f"hashkv {database}": "442055811, 539, 461", f"snapshot diff {database} {GOLDEN}/etcd-3.6.14.db": "The keys are the same.",
    }.items():
        if expected not in (text := must("ours", *line.split())):
            raise AssertionError(f"etcdutl {line}: {text[-1000:]}")
    set_version(directory, b"3.6.0", b"3.5.0")
    # The hash is that of etcd 3.6.14.
    check_start(Server("ours", directory=directory), (442055811, 461, 539), "a directory of etcd 3.6 in a cluster of version 3.5")
    return "rejected at 3.6, opened at 3.5, and read by 8 commands"


def later():
    """Snapshots of etcd 3.6 and 3.7 are restored with all keys, leases and users. After `migrate`, etcd 3.5.16 can start, too."""
    for version, wanted in (("3.6.14", 3375327785), ("3.7.1", 3735259213)):
        path = os.path.join(CHECKOUT, "Tests", "Tools", "OfflineDataTests", "Golden", f"etcd-{version}-saved.db")
        for tool, kind in (("ours", "ours"), ("ours", "real"), (PROGRAMS["real"] + "utl", "ours")):
            directory = os.path.join(folder(), "data")
            must(tool, "snapshot", "restore", path, "--data-dir", directory, "--initial-memory-map-size=20000000000")
            if kind == "real":
                must("ours", "migrate", "--data-dir", directory, "--target-version", "3.5")
            server = Server(kind, directory=directory).start()
            channel = server.channel()

            def ask(name, request, token=None):
                raw = channel.unary_unary(METHODS[name].path)(request.SerializeToString(), timeout=60, metadata=token and [("token", token)])
                return METHODS[name].response.FromString(raw)

            root, alice = (ask("Authenticate", pb.AuthenticateRequest(name=name, password=word)).token
                           for name, word in (("root", "root"), ("alice", "secret")))
            # The hash, the compacted revision and the revision are those of the original cluster.
            state = ask("HashKV", pb.HashKVRequest(), root)
            found = state.hash, state.compact_revision, state.header.revision
            keys = {pair.key: pair.value for pair in ask("Range", pb.RangeRequest(key=b"key/", range_end=b"key0"), alice).kvs}
            leased = ask("Range", pb.RangeRequest(key=b"leased"), root).kvs[0]
            lease = ask("LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=leased.lease, keys=True), root)
            try:
                ask("Put", pb.PutRequest(key=b"key/1"), alice)
                raise AssertionError("alice, who may only read, has written")
            except grpc.RpcError as error:
                if "permission denied" not in error.details():
                    raise
            version_of_cluster = urllib.request.urlopen(f"http://{server.address}/version", timeout=60).read()
            channel.close()
            server.stop()
            if found != (wanted, 10, 25) or len(keys) != 19 or keys[b"key/3"] != b"changed-3" or b"key/5" in keys:
                raise AssertionError(f"a snapshot of {version}, started by {kind}: {found}, {keys}")
            if (lease.grantedTTL, list(lease.keys)) != (100000, [b"leased"]) or b'"etcdcluster":"3.5.0"' not in version_of_cluster:
                raise AssertionError(f"a snapshot of {version}, started by {kind}: lease {lease}, {version_of_cluster}")
    return "2 snapshots, restored by 2 tools, started by 2 servers"


def old_store():
    """`check v2store` finds keys of the old API, also those that are only in the log."""
    place = folder()
    server = Server("real", f"{place}/data", ["--enable-v2=true", "--snapshot-count=10", f"--wal-dir={place}/log"]).start()
    flags = ["--data-dir", f"{place}/data", "--wal-dir", f"{place}/log"]
    for step, wanted in (("nothing", "No custom content found in v2store.\n"), ("a key in the log", "is PUT /1/color"),
                         ("a key in a snapshot", "snapshot file has the key /1/color")):
        if step != "nothing":
            server.start()
        if step == "a key in the log":
            request = urllib.request.Request(f"http://{server.address}/v2/keys/color", b"value=blue", method="PUT")
            urllib.request.urlopen(request, timeout=60).close()
        if step == "a key in a snapshot":
            side = Side(server)
            for number in range(30):
                side.ask("Put", pb.PutRequest(key=b"%d" % number))
            side.close()
        server.stop()
        code, output, errors = run("ours", "check", "v2store", *flags)
        if wanted not in output + errors or code != (step != "nothing"):
            raise AssertionError(f"with {step}, the command ended with {code}: {output}{errors}")
    if "there is no log in" not in run("ours", "check", "v2store", *flags[:2])[2]:
        raise AssertionError("--wal-dir has no effect")
    return "3 directories"


def with_compacted_password():
    """A running member whose file contains a value that no request can read."""
    server, side = filled("ours")
    for number in range(300):
        # These leave holes in pages that are too full to be packed, and free pages between those in use.
        if number % 10 == 0:
            side.ask("Put", pb.PutRequest(key=b"secret%d" % number, value=b"hunter2" * (1 if number % 100 else 2000)))
        side.ask("Put", pb.PutRequest(key=b"public%d" % number, value=b"x" * 200))
    side.ask("DeleteRange", pb.DeleteRangeRequest(key=b"secret", range_end=b"secreu"))
    # A backup writes the values to the file.
    must(ETCDCTL, f"--endpoints={server.address}", "snapshot", "save", os.path.join(folder(), "before.db"))
    side.ask("Compact", pb.CompactionRequest(revision=side.ask("Put", pb.PutRequest(key=b"last")).header.revision, physical=True))
    state = state_of(side)
    side.close()
    return server, state


def erased():
    """After a compaction, a defragmentation leaves no trace of a deleted value in the database, and changes nothing else."""
    for is_running in True, False:
        server, state = with_compacted_password()
        database = Path(server.directory, "member/snap/db")
        if not is_running:
            server.stop()
        assert b"hunter2" in database.read_bytes(), "the compaction alone has removed the value, so this test shows nothing"
        must("ours", "defrag", f"--endpoints={server.address}" if is_running else f"--data-dir={server.directory}")
        assert b"hunter2" not in database.read_bytes(), f"the database still contains the deleted value; running: {is_running}"
        if is_running:
            server.stop()
        for kind in "ours", "real":
            again = Server(kind, server.directory).start()
            side = Side(again)
            assert state_of(side) == state, f"{kind} finds {state_of(side)} instead of {state}"
            side.close()
            again.stop()


CASES = [
    erased, crossing, status, raised, cluster, recover, elsewhere, mistakes, interrupted, mixed, lost, outdated, unfinished, unmounted, inside,
    misplaced, unwritable, online, views, newer, later, old_store]


if __name__ == "__main__":
    results.run_all(CASES)
    results.finish()
