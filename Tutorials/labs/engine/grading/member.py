"""member.py: runs inside a sandbox, as a wrapper around the student's run-raft.

It has no more privileges than the student's code.

member.py build     lets run-raft compile the Raft, and prints the resulting directory as a tar file
member.py timers    relays the protocol, but replaces the student's election timer resets with correct ones
"""

import contextlib
import json
import os
import sys
import tempfile
from subprocess import DEVNULL, PIPE, Popen, call

START = b'{"type":"start","id":1,"members":[1,2,3],"term":0,"vote":0,"entries":[]}\n'
#: Going through a shell also starts a script that has no #! line.
RUN_RAFT = ["sh", "-c", "exec ./run-raft"]
MAX_LINE_BYTES = 1 << 16
MAX_BUILD_LOG_BYTES = 3500


def answers_start() -> bool:
    """Sends run-raft a start message, and returns whether it prints a line that looks like JSON."""
    process = Popen(RUN_RAFT, stdin=PIPE, stdout=PIPE, stderr=DEVNULL)
    assert process.stdin and process.stdout
    with contextlib.suppress(BrokenPipeError):
        os.write(process.stdin.fileno(), START)
        process.stdin.close()

    has_answered = False
    while line := process.stdout.readline(MAX_LINE_BYTES):
        if line.lstrip().startswith(b"{"):
            has_answered = True
            break
    process.kill()
    return has_answered


def check_runs_without_input() -> None:
    """Exits with run-raft's output if it fails on empty input."""
    with tempfile.TemporaryFile() as log:
        status = call(RUN_RAFT, stdin=DEVNULL, stdout=log, stderr=log)
        if status != 0:
            log.seek(0)  # A compiler's first errors are the useful ones.
            output = log.read(MAX_BUILD_LOG_BYTES).decode(errors="replace")
            sys.exit(f"{output}\nrun-raft exited with status {status}.")


def build() -> None:
    # run-raft both compiles and runs, so its exit status alone can't identify a build error: a correct Raft may crash
    # or spin when its input ends. The build has failed only if run-raft gives no answer, and also fails when there is
    # no input to crash on.
    if not answers_start():
        check_runs_without_input()
    call(["tar", "-c", "."])


def with_correct_timer(message_json: str, answer_json: str) -> str:
    """Figure 2 of the Raft paper: reset the timer after hearing from the current leader or granting a vote, and at no
    other time."""
    message = json.loads(message_json)
    answer = json.loads(answer_json)
    effects = [effect for effect in answer["effects"] if effect["type"] != "resetTimer"]
    is_from_leader = message["type"] in ("append", "snapshot") and message["term"] == answer["term"]
    grants_vote = any(
        effect["type"] == "voteReply" and effect["granted"] and not effect.get("pre") for effect in effects
    )
    if is_from_leader or grants_vote:
        effects.append({"type": "resetTimer"})
    return json.dumps(answer | {"effects": effects})


def timers() -> None:
    """Relays messages between the examiner and run-raft, correcting the timer resets in each answer."""
    process = Popen(RUN_RAFT, stdin=PIPE, stdout=PIPE, text=True, errors="replace")
    assert process.stdout
    for line in sys.stdin:
        print(line, end="", file=process.stdin, flush=True)
        answer = process.stdout.readline()
        if not answer:
            return
        with contextlib.suppress(ValueError, LookupError, TypeError):  # The examiner explains a malformed answer.
            answer = with_correct_timer(line, answer)
        print(answer.strip(), flush=True)


if __name__ == "__main__":
    if sys.argv[1] == "build":
        build()
    elif sys.argv[1] == "timers":
        timers()
    else:
        sys.exit(__doc__)
