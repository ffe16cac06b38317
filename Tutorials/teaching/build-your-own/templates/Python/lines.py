"""lines.py: reads the examiner's inputs and writes your responses. You don't need to change this file."""

import json
import sys


def serve(make_member):
    output = sys.stdout
    sys.stdout = sys.stderr  # Keep `print` output out of the responses.
    member = None
    effects = []

    def emit(kind, **fields):
        effects.append(json.dumps({"type": kind, **fields}))

    for line in sys.stdin:
        message = json.loads(line)
        if message["type"] == "start":
            member = make_member(message, emit)
        else:
            member.step(message)
        output.write(f'{{"role": "{member.role}", "term": {member.term}, "effects": [{", ".join(effects)}]}}\n')
        output.flush()
        effects.clear()
