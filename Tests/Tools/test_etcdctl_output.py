"""test_etcdctl_output.py: etcdctl prints the same with our server as with etcd, and our etcdctl prints the same as the original.

    python3 test_etcdctl_output.py                     etcdctl 3.4 and 3.5, with etcd and with our server
    python3 test_etcdctl_output.py --own               our etcdctl and etcd's own, both with etcd (ETCDCTL_OURS: the program)
    python3 test_etcdctl_output.py --sides real old    any two servers (see servers.py)
    python3 test_etcdctl_output.py --show 3.5          also prints the output of this version with the first server

Each line of etcdctl_output.txt runs with two servers that were empty at the beginning and have the same identity. Standard
output, standard error and exit status must be equal, except for what changes between two runs with the same server:
times, durations and ports (see differences.py). With --own, the differences in OWN_TOOLS there are accepted, too.
"""
import argparse
import os
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from harness import differences, results
from harness.servers import ETCDCTL, ETCDUTL, PROGRAMS, Server, work_directory

HERE = os.path.dirname(os.path.abspath(__file__))
VERSIONS = {"3.5": ETCDCTL, "3.4": os.environ.get("ETCDCTL_OLD", "/usr/bin/etcdctl")}
OURS = os.environ.get("ETCDCTL_OURS") or os.path.join(os.path.dirname(PROGRAMS["ours"]), "etcdctl")
#: Functions that the lines of the script can use.
WORDS = r"""
# Prints an HTTP/1.1 response. Names of header fields are converted to lower case, and the fields are sorted.
page() { curl -s -i "$@" | tr -d '\r' | sed -E 's/^([A-Za-z-]+):/\L\1:/' | sort; }
hex() { od -An -v -tx1; }
# Prints the first N lines of a command that does not end by itself, then ends it. Its input stays open, as in a terminal.
first() {
    local count=$1 pipe input; shift
    pipe=$(mktemp -u); mkfifo "$pipe.in" "$pipe.out"
    exec {input}<>"$pipe.in"; cat >&$input
    "$@" <&$input >"$pipe.out" 2>&1 & local pid=$!
    timeout 60 head -n "$count" <"$pipe.out"
    kill "$pid" 2>/dev/null; wait "$pid" 2>/dev/null; rm -f "$pipe.in" "$pipe.out"
}
# Repeats a command until it succeeds.
await() { until "$@" >/dev/null 2>&1 || ((SECONDS > 60)); do sleep 0.1; done; }
has_key() { etcdctl get "$1" | grep -q .; }
has_expired() { etcdctl lease timetolive "$1" | grep -q 'already expired'; }
"""


class Line:
    """A command of the script, and the version of etcdctl for which it is."""

    def __init__(self, number, text, version):
        self.number, self.text, self.version = number, text, version


def script(name="etcdctl_output.txt"):
    """The lines of a script. A line with `@` is repeated for each output format."""
    lines = []
    with open(os.path.join(HERE, name)) as file:
        for number, text in enumerate(file, 1):
            text = text.rstrip("\n")
            if not text or text.startswith("#"):
                continue
            version = None
            if text[:4] in ("3.5 ", "3.4 "):
                version, text = text[:3], text[4:]
            if not text.startswith("@ "):
                lines.append(Line(number, text, version))
                continue
            for form in ("", " -w json", " -w fields", " -w table", " -w protobuf | hex"):
                lines.append(Line(number, text[2:] + form, version))
    return lines


class Setup:
    """A server, a version of etcdctl or another program, and a working directory."""

    def __init__(self, kind, version, server=Server, program=None):
        flags = ["--unsafe-no-fsync"] if kind == "real" else []
        self.server = server(kind, flags=flags, name=f"{kind}-{version}").start()
        self.folder = tempfile.mkdtemp(dir=work_directory())
        self.environment = {
            **{key: value for key, value in os.environ.items() if not key.startswith("ETCD")},
            "ETCDCTL_API": "3", "ETCDCTL_ENDPOINTS": self.server.address,
            # Long timeouts, because a slow response on a busy machine is not a difference.
            "ETCDCTL_COMMAND_TIMEOUT": "30s", "ETCDCTL_DIAL_TIMEOUT": "30s", "PATH": f"{self.folder}/bin:{os.environ['PATH']}",
        }
        os.mkdir(f"{self.folder}/bin")
        self.compares_programs = program is not None
        os.symlink(program or VERSIONS[version], f"{self.folder}/bin/etcdctl")
        os.symlink(ETCDUTL, f"{self.folder}/bin/etcdutl")
        os.mkdir(f"{self.folder}/here")

    def run(self, text):
        """Runs a command. Returns its masked output and its exit status."""
        process = subprocess.Popen(["bash", "-c", WORDS + text], cwd=f"{self.folder}/here", env=self.environment,
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        try:
            out, err = process.communicate(timeout=90)
        except subprocess.TimeoutExpired:
            process.kill()
            out, err = process.communicate()
            err += b"[did not end within 90 s]"
        outputs = [part.decode(errors="backslashreplace").replace(self.server.address, "ENDPOINT") for part in (out, err)]
        if self.compares_programs:
            outputs[1] = differences.only_errors(outputs[1])
        return tuple(differences.mask_output(text, part) for part in outputs) + (process.returncode,)


def describe(result):
    out, err, status = result
    text = "".join(f"      {line}\n" for line in out.splitlines()[:40])
    text += "".join(f"      [stderr] {line}\n" for line in err.splitlines()[:20])
    return text + f"      [exit {status}]"


def compare_own(version, show):
    """Runs the script with our etcdctl and the real one."""
    lines = []
    for line in script():
        if differences.own_skips(line.text):
            # These lines may change data, so etcd's etcdctl executes them on both servers.
            line.text = line.text.replace("etcdctl ", VERSIONS[version] + " ")
        lines.append(line)
    setups = [Setup("real", version, program=program) for program in (VERSIONS[version], OURS)]
    return compare(setups, ["the original etcdctl", "our etcdctl"], version, show, lines)


def compare(setups, names, version, show, lines):
    """Runs the script in two setups."""
    passed = failed = 0
    since = time.monotonic()
    with ThreadPoolExecutor(2) as both:
        for line in lines:
            if line.version not in (None, version):
                continue
            first, second = both.map(lambda setup: setup.run(line.text), setups)
            if show == version:
                print(f"$ {line.text}\n{describe(first)}")
            if first == second:
                passed += 1
            else:
                failed += 1
                print(f"WRONG etcdctl {version}, line {line.number}: {line.text}")
                if failed <= 3:  # The others are often consequences, for example wrong revisions.
                    print(f"   {names[0]}:\n{describe(first)}\n   {names[1]}:\n{describe(second)}")
    for setup in setups:
        setup.server.kill()
    print(f"etcdctl {version}: {passed} of {passed + failed} commands had the same output with {names[0]} and {names[1]}; "
          f"{time.monotonic() - since:.1f} s")
    return passed, failed


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--sides", nargs=2, default=["real", "ours"])
    parser.add_argument("--versions", nargs="*", default=["3.4", "3.5"])
    parser.add_argument("--show")
    parser.add_argument("--own", action="store_true")
    options = parser.parse_args()
    if options.own:
        results.add(*compare_own("3.5", options.show))
    else:
        def run(version):
            return compare([Setup(kind, version) for kind in options.sides], options.sides, version, options.show, script())
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(lambda version: results.add(*run(version)), options.versions))
    results.finish()


if __name__ == "__main__":
    main()
