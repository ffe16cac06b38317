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


def answers_start() -> bool:
    """Sends run-raft a start message, and returns whether it prints a line that looks like JSON."""
    process = Popen(RUN_RAFT, stdin=PIPE, stdout=PIPE, stderr=DEVNULL)
    assert process.stdin and process.stdout
    output = process.stdout
    with contextlib.suppress(BrokenPipeError):
        os.write(process.stdin.fileno(), START)
        process.stdin.close()
    has_answered = any(line.lstrip().startswith(b"{") for line in iter(lambda: output.readline(1 << 16), b""))
    process.kill()
    return has_answered


def build() -> None:
    # run-raft both compiles and runs, so its exit status alone can't identify a build error: a correct Raft may crash
    # or spin when its input ends. The build has failed only if run-raft gives no answer, and also fails when there is
    # no input to crash on.
    with tempfile.TemporaryFile() as log:
        if not answers_start() and (status := call(RUN_RAFT, stdin=DEVNULL, stdout=log, stderr=log)):
            log.seek(0)  # A compiler's first errors are the useful ones.
            sys.exit(f"{log.read(3500).decode(errors='replace')}\nrun-raft exited with status {status}.")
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
        if not (answer := process.stdout.readline()):
            return
        with contextlib.suppress(ValueError, LookupError, TypeError):  # The examiner explains a malformed answer.
            answer = with_correct_timer(line, answer)
        print(answer.strip(), flush=True)


if __name__ == "__main__":
    {"build": build, "timers": timers}[sys.argv[1]]()
