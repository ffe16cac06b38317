"""test_pages.py: every page of the tutorials shows what really happens, and a page that does not is noticed.

    python3 test_pages.py    needs the programs in .build/release (or in ETCD_PROGRAMS)

First, small pages with one mistake each test the runner itself. Then it runs all pages of Tutorials/ and changes each
recorded output, which the runner must notice. The API reference must be equal to the comments in the source.
"""
import os
import pathlib
import re
import socket
import subprocess
import tempfile
import time

from harness import results
from harness.servers import free_ports

CHECKOUT = pathlib.Path(__file__).resolve().parents[2]
RUN = CHECKOUT / "Tutorials/scripts/run"
BUILT = CHECKOUT / ".build" / os.environ.get("ETCD_TEST_SANITIZE", "") / "release"
ENVIRONMENT = {"ETCD_PROGRAMS": str(BUILT), **os.environ}

BEGINNING = "```sh run\nsource Tutorials/scripts/begin.sh\n```\n"

#: A page without its beginning, and a part of the reason why it must fail; None if it must pass.
PAGES = {
    "equal output": ("```sh run\necho a; echo b >&2\n```\n```output\na\nb\n```\n```sh run\nfalse\necho $?\n```\n```output\n1\n```", None),
    "different output": ("```sh run\necho a\n```\n```output\nb\n```", "+a"),
    "missing output": ("```sh run\necho a\n```", "+a"),
    "more output": ("```sh run\ntrue\n```\n```output\na\n```", "-a"),
    "dots are no wildcard": ("```sh run\nseq 3\n```\n```output\n1\n...\n```", "+2"),
    "each placeholder": ("```sh run\necho 8e9e05c 2026-12-20T03:17:31.322Z 1.5ms 20 kB 2379\n```\n```output\n"
                         "<id> <time> <duration> <size> <port>\n```", None),
    "a placeholder for another value": ("```sh run\necho blue\n```\n```output\n<duration>\n```", "+blue"),
    "a server and its default port": ("```sh run\netcd &> log &\nready log\netcdctl put a 1\nkill %1\nwait\n```\n```output\nOK\n```", None),
    "a server that cannot start": ("```sh run\netcd --listen-client-urls=http://localhost:2379 &> log &\nready log\n```",
                                   "--advertise-client-urls is required"),
    "a port for outgoing connections": ("```sh run\ntrue http://127.0.0.1:42380\n```", "Use a port below 32768"),
    "a server without `ready`": ("```sh run\netcd --name a \\\n  --data-dir a &> a.log &\nready b.log\n```", "wait with `ready LOG`"),
    "the log of an old server": ("```sh run\necho ready to serve client requests > log\n(sleep 0.3; exec etcd &> log) &\nready log\n"
                                 "curl -s localhost:2379/version | grep -c etcdserver\n```\n```output\n1\n```", None),
    "the timeline of a server": ("```sh run\netcd --trace-dir t &> log &\nready log\netcdctl put a 1\nkill %1; wait\n```",
                                 "default receives the request: put a"),
    "the logs of a playground": ("```sh run\nplayground start --tag a | grep -c ok\n```\n```output\n4\n```", "--- n3/log"),
    "waiting": ("```sh run\n(sleep 0.3; echo z >f) &\n```\n```sh run\nrepeat_until z cat f\n```\n```output\nz\n```", None),
    "no waiting": ("```sh run\n(sleep 60; echo a >f) &\ncat f\n```\n```output\na\n```", "No such file"),
    "a job that has ended": ("```sh run\ntrue &\nsleep 0.1; wait\n```\n```sh run\nwait %1\n```", "no such job"),
    "commands of several lines": ("```sh run\necho 'a\nb' \\\n  c\n```\n```output\na\nb c\n```\n```sh run\ncat <<END\nd\nEND\n```\n"
                                  "```output\nd\n```", None),
    "a file": ("`x/a.yml`:\n```yaml file=x/a.yml\na: 1\n```", None),
    "a file that is not ready": ("`x/a.yml`:\n```yaml file=x/a.yml\na: 2\n```", "is different"),
    "output without commands": ("```text\n```\n```output\na\n```", "no commands before this output"),
    "a file without a name": ("```yaml file=a.yml\na: 1\n```", "does not say that this file is `a.yml`"),
    "a broken link": ("[a](no-file.md)", "leads nowhere"),
    "a missing heading": (f"[a]({CHECKOUT}/README.md#no-such-heading)", "has no heading #no-such-heading"),
    "a heading": (f"# It's *here* (now)\n[a]({CHECKOUT}/README.md#try-it) [b](#its-here-now)", None),
    "an unknown demo": ("`visualizer demo election`, `demo no-such-demo`", "has no demo no-such-demo"),
    "a symbol": (f"[`Raft.noSuchSymbol`]({CHECKOUT}/README.md)", "does not contain `noSuchSymbol`"),
    "quoted source": (f"```swift from={CHECKOUT}/README.md\nlet no = 1\n```", "are not in"),
    "an old picture": ("```sh run\nmkdir Pictures; echo a >Pictures/no-such.svg\n```", "out of date"),
    "a paused process": ("```sh run\nsleep 9 &\nkill -STOP %1; sleep 0.1; echo a\necho b\nkill -CONT %1\n```\n```output\na\nb\n```", None),
    "a process that does not end": ("```sh run\nsetsid sleep 98765 &\n```", None),
    # A bash that is just starting looks like this, and a page without commands ends at that moment.
    "a shell without variables": ("```sh run\nexec env -i bash -c 'printf \"\\0\"; exec sleep 98765'\n```", None),
    "a picture that is not drawn": ("![a](Pictures/none.svg)", "no command of it draws"),
}


def run(*arguments, limit=None, **variables):
    result = subprocess.run([RUN, *arguments], capture_output=True, text=True, env={**ENVIRONMENT, **variables}, timeout=limit)
    return result.returncode, result.stdout + result.stderr


def test_runner():
    """Each small page has the expected result, and leaves no process running."""
    with tempfile.TemporaryDirectory() as directory:
        page, ready = pathlib.Path(directory, "page.md"), pathlib.Path(directory, "files/page/x/a.yml")
        ready.parent.mkdir(parents=True)
        ready.write_text("a: 1\n")
        for name, (text, reason) in PAGES.items():
            page.write_text(BEGINNING + text + "\n")
            status, output = run(page, limit=300)
            is_right = (status == 0) == (reason is None) and (reason or "") in output
            results.check(is_right, f"{name}: the page should {f'fail with {reason!r}' if reason else 'pass'}, but:", output, quiet=True)
            if subprocess.run(["pgrep", "-f", "^sleep 98765"], capture_output=True).returncode == 0:
                results.check(False, f"{name}: a process is still running")
        page.write_text("```sh run\ntrue\n```\n")
        results.check("the first command must be" in run(page)[1], "a page without its beginning should fail", quiet=True)


def test_killed():
    """The servers of a page also end if the runner is killed."""
    with tempfile.TemporaryDirectory() as directory:
        page = pathlib.Path(directory, "page.md")
        page.write_text(BEGINNING + "```sh run\nsetsid sleep 98765 &\nsleep 100\n```\n")
        runner = subprocess.Popen([RUN, page], env=ENVIRONMENT)
        for state, expected in ("started", 0), ("ended", 1):
            deadline = time.monotonic() + 60
            while subprocess.run(["pgrep", "-f", "^sleep 98765"], capture_output=True).returncode != expected:
                if time.monotonic() > deadline:
                    runner.kill()
                    raise AssertionError(f"its process has not {state}")
                time.sleep(0.05)
            runner.kill()
            runner.wait()


def test_busy_port():
    """Without a network of its own, a page says which port is not free."""
    with tempfile.TemporaryDirectory() as directory, socket.socket() as busy:
        port, = free_ports(1)
        busy.bind(("127.0.0.1", port))
        page, unshare = pathlib.Path(directory, "page.md"), pathlib.Path(directory, "unshare")
        page.write_text(f"{BEGINNING}```sh run\necho http://localhost:{port}\n```\n```output\nhttp://localhost:{port}\n```\n")
        unshare.write_text("#!/bin/sh\nexit 1\n")
        unshare.chmod(0o755)
        status, output = run(page, PATH=f"{directory}:{os.environ['PATH']}")
    if status == 0 or f"port {port}, which the page uses, is not free" not in output:
        raise AssertionError(f"the page should fail and name the port, but:\n{output}")


def test_class():
    """The teacher's table has all students, and a terminal that uses one lab cannot delete another."""
    def labs(*arguments, program=CHECKOUT / "Tutorials/labs/labs", directory="."):
        result = subprocess.run([program, *arguments], capture_output=True, text=True, env=ENVIRONMENT, cwd=f"{classroom}/{directory}")
        return result.stdout + result.stderr

    with tempfile.TemporaryDirectory() as classroom:
        for student in ("anna", "ben"):
            os.mkdir(f"{classroom}/{student}")
            labs("start", "linearizable-or-not", "--student", student, directory=student)
        refused = labs("reset", program=f"{classroom}/anna/linearizable-or-not/bin/labs", directory="ben/linearizable-or-not")
        table = labs("check", "--all", ".")
    if "still uses the lab in" not in refused or re.findall(r"(?m)^(\w+) +linearizable-or-not +0  no answer$", table) != ["anna", "ben"]:
        raise AssertionError(refused + table)


def test_stopped_servers():
    """The teacher's table checks a lab while one of its servers runs. After that, it shows the result of the last such check."""
    def labs(*arguments):
        command = [CHECKOUT / "Tutorials/labs/labs", *arguments]
        return subprocess.run(command, capture_output=True, text=True, env=ENVIRONMENT, cwd=classroom).stdout

    def expect_result(wanted):
        table = labs("check", "--all", ".")
        assert table.endswith(f" 0  {wanted}\n"), f"the result should be `{wanted}`:\n{table}"

    with tempfile.TemporaryDirectory() as classroom:
        try:
            # This lab begins with one of three servers stopped.
            labs("start", "lost-disk", "--student", "anna")
            expect_result("no answer")
        finally:
            labs("stop", "lost-disk")
        pathlib.Path(classroom, "lost-disk/answers.txt").write_text("prediction: yes\n")
        assert "a member is not running" in labs("check", "lost-disk"), "the student's own check should miss the servers"
        expect_result("no answer (stopped)")


def main():
    test_runner()
    _, output = run("--mutate")
    print(output)
    results.add(*map(int, re.search(r"(\d+) passed, (\d+) failed\n$", output).groups()))
    for test in (test_killed, test_busy_port, test_class, test_stopped_servers):
        results.run(test)
    results.check(subprocess.run([CHECKOUT / "Tutorials/scripts/api-reference", "--check"]).returncode == 0, "the API reference is up to date")
    results.finish()


if __name__ == "__main__":
    main()
