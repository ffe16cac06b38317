"""test_page_runner.py: tests Tutorials/book/run, which checks a page against what its commands really print.

Each test page has at most one mistake, which the runner must report. The later tests cover begin.sh, which starts and
resumes a page in the reader's shell.
"""

import os
import pty
import socket
import subprocess
from pathlib import Path

import pytest
from tutorials import TUTORIALS, run

from harness.members import wait_for
from harness.servers import BUILT, CHECKOUT, work_directory

BEGIN_AGAIN = "source Tutorials/scripts/begin.sh"

pytestmark = pytest.mark.prerelease

RUNNER = TUTORIALS / "book/run"
#: The code block with which every page must start.
BEGINNING = "```sh run\nsource Tutorials/scripts/begin.sh\n```\n"

#: The text that follows BEGINNING on each page, and part of the expected error, or None if the page must pass.
SMALL_PAGES = {
    "equal output": (
        "```sh run\necho a; echo b >&2\n```\n```output\na\nb\n```\n```sh run\nfalse\necho $?\n```\n```output\n1\n```",
        None,
    ),
    "different output": ("```sh run\necho a\n```\n```output\nb\n```", "+a"),
    "missing output": ("```sh run\necho a\n```", "+a"),
    "more output": ("```sh run\ntrue\n```\n```output\na\n```", "-a"),
    "dots are no wildcard": ("```sh run\nseq 3\n```\n```output\n1\n...\n```", "+2"),
    "each placeholder": (
        "```sh run\necho 8e9e05c 2026-12-20T03:17:31.322Z 1.5ms 20 kB 2379\n```\n```output\n"
        "<id> <time> <duration> <size> <port>\n```",
        None,
    ),
    "a number and a text": ("```sh run\necho 12 of many keys.\n```\n```output\n<number> of <text>.\n```", None),
    "a text of two lines": ("```sh run\nseq 2\n```\n```output\n<text>\n```", "+2"),
    "any order": ("```sh run\nseq 2\n```\n```output unordered\n2\n1\n```", None),
    "any order, and one more line": ("```sh run\nseq 3\n```\n```output unordered\n2\n1\n```", "+3"),
    "progress that is erased": ("```sh run\nprintf '\\r1 of 2\\r\\e[Ka\\n'\n```\n```output\na\n```", None),
    "a recipe with a block for no machine": ("```sh run on=n1\ntrue\n```", "must name its machines"),
    "a placeholder for another value": ("```sh run\necho blue\n```\n```output\n<duration>\n```", "+blue"),
    "a server and its default port": (
        "```sh run\netcd &> log &\nready log\netcdctl put a 1\nkill %1\nwait\n```\n```output\nOK\n```",
        None,
    ),
    "a server that cannot start": (
        "```sh run\netcd --listen-client-urls=http://localhost:2379 &> log &\nready log\n```",
        "--advertise-client-urls is required",
    ),
    "a server that is started twice": (
        "```sh run\netcd &> log &\nready log\netcd &> log &\nsleep 1; sleep 99 &\nready log\n```",
        "`stop log`",
    ),
    "a port for outgoing connections": ("```sh run\ntrue http://127.0.0.1:42380\n```", "Use a port below 32768"),
    "a server without `ready`": (
        "```sh run\netcd --name a \\\n  --data-dir a &> a.log &\nready b.log\n```",
        "wait with `ready LOG`",
    ),
    "the log of an old server": (
        "```sh run\necho ready to serve client requests > log\n(sleep 0.3; exec etcd &> log) &\nready log\n"
        "curl -s localhost:2379/version | grep -c etcdserver\n```\n```output\n1\n```",
        None,
    ),
    "the timeline of a server": (
        "```sh run\netcd --trace-dir t &> log &\nready log\netcdctl put a 1\nkill %1; wait\n```",
        "default receives the request: put a",
    ),
    "the logs of a playground": (
        "```sh run\nplayground start --tag a | grep -c ok\n```\n```output\n4\n```",
        "--- n3/log",
    ),
    "waiting": (
        "```sh run\n(sleep 0.3; echo z >f) &\n```\n```sh run\nrepeat_until z cat f\n```\n```output\nz\n```",
        None,
    ),
    "waiting for long": (
        "```sh run\nsleep() { SECONDS=$((SECONDS + 4)); }\nrepeat_until 3 sh -c 'echo >>f; wc -l <f'\n```\n"
        "```output\n3\n```",
        None,
    ),
    "a slow election": ("```sh run\necho 'Still waiting: the members are electing a leader.'\n```", None),
    "a retry": ("```sh run retry\necho $((++tries))\n```\n```output\n3\n```", None),
    "a sample": ("```sh run\necho n1 stalled\n```\n```output sample=stalled\nn2 stalled\n```", None),
    "a sample without its word": ("```sh run\necho n1 ran\n```\n```output sample=stalled\nn2 stalled\n```", "+n1 ran"),
    "no waiting": ("```sh run\n(sleep 60; echo a >f) &\ncat f\n```\n```output\na\n```", "No such file"),
    "a job that has ended": ("```sh run\ntrue &\nsleep 0.1; wait\n```\n```sh run\nwait %1\n```", "no such job"),
    "commands of several lines": (
        "```sh run\necho 'a\nb' \\\n  c\n```\n```output\na\nb c\n```\n```sh run\ncat <<END\nd\nEND\n```\n"
        "```output\nd\n```",
        None,
    ),
    "a file": ("`x/a.yml`:\n```yaml file=x/a.yml\na: 1\n```", None),
    "a file that is not ready": ("`x/a.yml`:\n```yaml file=x/a.yml\na: 2\n```", "is different"),
    "output without commands": ("```text\n```\n```output\na\n```", "no commands before this output"),
    "a file without a name": ("```yaml file=a.yml\na: 1\n```", "does not say that this file is `a.yml`"),
    "a broken link": ("[a](no-file.md)", "is broken"),
    "a missing heading": (f"[a]({CHECKOUT}/README.md#no-such-heading)", "has no heading #no-such-heading"),
    "a heading": ("# It's *here* (now)\n[a](other.md#try-it) [b](#its-here-now)", None),
    "an unknown demo": ("`visualizer demo election`, `demo no-such-demo`", "has no demo no-such-demo"),
    "a symbol": (f"[`Raft.noSuchSymbol`]({CHECKOUT}/README.md)", "does not contain `noSuchSymbol`"),
    "an old picture": ("```sh run\nmkdir Pictures; echo a >Pictures/no-such.svg\n```", "out of date"),
    "a paused process": (
        "```sh run\nsleep 9 &\nkill -STOP %1; sleep 0.1; echo a\necho b\nkill -CONT %1\n```\n```output\na\nb\n```",
        None,
    ),
    "a process that does not end": ("```sh run\nsetsid sleep 98765 &\n```", None),
    # A bash that's still starting up appears to have no environment, and a page without commands ends that early.
    "a shell without variables": ("```sh run\nexec env -i bash -c 'printf \"\\0\"; exec sleep 98765'\n```", None),
    "a picture that is not drawn": ("![a](page/none.svg)", "none of its commands draws"),
}


def write(name, text):
    file = Path(work_directory(), name)
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    return file


def is_page_process_running():
    """Whether a test page's background process still runs. Its unusual sleep duration identifies it."""
    return run("pgrep", "-f", "^sleep 98765")[0] == 0


@pytest.mark.parametrize("name", SMALL_PAGES)
def test_a_small_page_fails_only_for_its_mistake_and_leaves_no_process(name):
    text, reason = SMALL_PAGES[name]
    write("page/x/a.yml", "a: 1\n")
    write("other.md", "## Try it\n")
    status, printed = run(RUNNER, write("page.md", f"{BEGINNING}{text}\n"))
    assert (status == 0) == (reason is None) and (reason or "") in printed, printed
    assert not is_page_process_running()


def test_a_page_without_its_beginning_fails():
    assert "the first command must be" in run(RUNNER, write("page.md", "```sh run\ntrue\n```\n"))[1]


def test_the_processes_of_a_page_end_if_the_runner_is_killed():
    page = write("page.md", BEGINNING + "```sh run\nsetsid sleep 98765 &\nsleep 100\n```\n")
    with subprocess.Popen([RUNNER, page], env={**os.environ, "ETCD_PROGRAMS": BUILT}) as runner:
        wait_for(is_page_process_running, "the start of the page's process")
        runner.kill()
    wait_for(lambda: not is_page_process_running(), "the end of the page's process")


@pytest.mark.own_network
@pytest.mark.parametrize("port", [12379, 2379])
def test_without_a_network_of_its_own_a_page_names_the_port_that_is_not_free(port):
    page = write("page.md", f"{BEGINNING}```sh run\ntrue http://localhost:12379\n```\n")
    # A failing `unshare` keeps the runner from creating a network namespace.
    write("unshare", "#!/bin/sh\nexit 1\n").chmod(0o755)
    with socket.socket() as busy:
        busy.bind(("127.0.0.1", port))
        status, printed = run(RUNNER, page, PATH=f"{work_directory()}:{os.environ['PATH']}")
    assert status == 1 and f"port {port}, which the page uses, is not free" in printed, printed


def test_a_page_says_at_once_which_programs_are_missing():
    directory = str(write("etcd", "").parent)
    _, printed = run("bash", "-c", "source Tutorials/scripts/begin.sh", ETCD_PROGRAMS=directory, TMPDIR=directory)
    missing = [line.split()[3] for line in printed.splitlines() if line.startswith("There is no")]
    assert missing == ["etcdutl", "visualizer"]


def fenced(commands, output=""):
    """Returns the Markdown for a block of commands, followed by its expected output if there is any."""
    return f"```sh run\n{commands}\n```\n```output\n{output}\n```\n" if output else f"```sh run\n{commands}\n```\n"


def test_a_page_ends_the_servers_and_scripts_of_an_earlier_one_but_a_second_terminal_does_not():
    resume_advice = "Stopping <text>\n<text>--same-page<text>"
    page = [
        BEGINNING,
        fenced(
            "etcd &> log &\nready log\necho 'while :; do etcdctl put old 1; sleep 0.1; done' > client\n"
            "bash client &> client.log &"
        ),
        fenced("repeat_until OK head -1 client.log\nkill -STOP %2\n(setsid sleep 98764 &)", "OK"),
        fenced(f"bash -c '{BEGIN_AGAIN} --same-page; etcdctl get old --print-value-only'", "Resuming <text>\n1"),
        fenced(BEGIN_AGAIN, resume_advice),
        # The new store is empty, and a program that is neither a server nor a client still runs.
        fenced("etcd &> log &\nready log\netcdctl get old\npgrep -c -f '^sleep 98764'", "1"),
        fenced("kill %1; wait %1\njobs -p"),
    ]
    status, printed = run(RUNNER, write("page.md", "".join(page)))
    assert status == 0, printed


@pytest.mark.parametrize(
    "closing", ["\nkill -HUP $$", "; repeat_until never kill -HUP $$"], ids=["at a prompt", "while waiting"]
)
def test_a_page_can_be_resumed_after_its_terminal_was_closed(closing):
    # The inner bash is the first terminal, and a closed terminal sends its shell SIGHUP.
    first = [
        BEGIN_AGAIN,
        "etcd &> log &",
        "ready log",
        "color='dark blue'; put() { etcdctl put a \"$color\"; }" + closing,
    ]
    write("first", "\n".join(first) + "\nsleep 60\n")
    page = [
        BEGINNING,
        fenced(f"(ETCD_PROGRAMS={BUILT} setsid -w bash --norc -i < {work_directory()}/first; true) &> /dev/null"),
        fenced(f"{BEGIN_AGAIN} --same-page", "Resuming <text> running: 1."),
        fenced("put; etcdctl get a\nstop log\npid log || echo stopped", "OK\na\ndark blue\nstopped"),
    ]
    status, printed = run(RUNNER, write("page.md", "".join(page)))
    assert status == 0, printed


def test_a_page_that_was_left_by_mistake_can_be_resumed_as_suggested():
    page = [
        BEGINNING,
        fenced("etcd &> log &\nready log\necho kept > backup"),
        fenced(f"{BEGIN_AGAIN} 2> $HOME/said"),
        fenced('eval "$(grep -o "source .*" $HOME/said)"\ncat backup', "Resuming <text>\nkept"),
    ]
    status, printed = run(RUNNER, write("page.md", "".join(page)))
    assert status == 0, printed


def test_two_terminals_do_not_undo_each_others_variables():
    def other_terminal(commands):
        """Returns a command that resumes the page in a second interactive shell and runs these commands there."""
        return f"printf '%s\\n' '{BEGIN_AGAIN} --same-page' '{commands}' | setsid -w bash --norc -i 2> /dev/null"

    page = [
        BEGINNING,
        fenced("a=1 gone=1"),
        fenced(other_terminal("b=2; a=3")),
        fenced("c=4; unset gone"),
        fenced(other_terminal("echo $a $b $c $gone"), "3 2 4"),
    ]
    status, printed = run(RUNNER, write("page.md", "".join(page)))
    assert status == 0, printed


@pytest.mark.parametrize(
    "shell, command, reason",
    [
        ("dash", ". Tutorials/scripts/begin.sh", "need bash"),
        ("bash", f"{BEGIN_AGAIN} --same-page /tmp", "no page to resume"),
        (
            "bash",
            "bash Tutorials/scripts/begin.sh --same-page",
            "run it with: source Tutorials/scripts/begin.sh --same-page",
        ),
        ("bash", f"{BEGIN_AGAIN} --same-page", "no page to resume"),
        ("bash", f"{BEGIN_AGAIN} same-page", "Unknown option"),
    ],
)
def test_a_wrong_start_is_explained_and_creates_no_page(shell, command, reason, tmp_path):
    status, printed = run(shell, "-c", command, TMPDIR=str(tmp_path))
    assert status == 1 and reason in printed and not list(tmp_path.glob("*.page")), printed


def test_a_page_warns_of_a_server_that_no_page_has_started():
    commands = f"mkdir own; cd own\netcd &> log &\nready log\ncd ..\n{BEGIN_AGAIN} 2> $HOME/said"
    page = BEGINNING + fenced(
        f"{commands}\ngrep -o 'port 2379 belongs' $HOME/said\netcdctl put a 1", "port 2379 belongs\nOK"
    )
    status, printed = run(RUNNER, write("page.md", page))
    assert status == 0, printed


def test_repeat_until_tells_a_terminal_what_it_waits_for_and_why_it_gives_up():
    # Redefining `sleep` advances bash's clock without waiting. Only stderr goes to the pseudo-terminal.
    script = "source Tutorials/scripts/begin.sh; sleep() { SECONDS=$((SECONDS + 20)); }; repeat_until green echo red"
    reader_fd, writer_fd = pty.openpty()
    result = subprocess.run(
        ["bash", "-c", script],
        cwd=CHECKOUT,
        env={**os.environ, "ETCD_PROGRAMS": BUILT, "TMPDIR": work_directory()},
        stdout=subprocess.PIPE,
        stderr=writer_fd,
        text=True,
    )
    # Append a sentinel line, so we know when to stop reading.
    os.write(writer_fd, b"end\n")
    with open(reader_fd) as reader, open(writer_fd):
        messages = list(iter(reader.readline, "end\n"))
    assert (result.returncode, result.stdout) == (1, "red\n")
    assert messages == [
        'repeat_until: waiting for `echo red` to print "green". Ctrl-C stops waiting.\n',
        'repeat_until: giving up, because `echo red` has not printed "green". Its last output was:\n',
    ]
