"""MVCC and watch: find a deleted value in a key's history, then compact everything before it."""

import json

import labs
from labs import Mistake

HINTS = [
    "`etcdctl watch /config/limit --rev=1` replays every change to the key. Add `-w json` to see the revisions, and "
    "press Ctrl-C to stop.",
    "`etcdctl get /config/limit --rev=N` reads the key as it was at revision N. Add `-w fields` to see its version "
    "and revisions.",
    "`etcdctl compaction N` deletes the history before revision N. Revision N itself remains readable.",
]


def start(lab, rng):
    lab.create_members(["n1"])
    limits = rng.sample(range(100, 999), 8)
    before = rng.randrange(3, 6)  # how many values the key had before it was deleted
    for position, limit in enumerate(limits):
        # Write other keys in between, so the key's revisions are always too large to be confused with its versions.
        for _ in range(rng.randrange(1, 4) if position else 5):
            lab.etcdctl("put", f"/config/{rng.choice(['color', 'region', 'theme'])}", str(rng.randrange(100)))
        if position == before:
            lab.etcdctl("del", "/config/limit")
        response = json.loads(lab.etcdctl("put", "/config/limit", str(limit), "-w", "json"))
        if position == before - 1:
            lab.secrets.update(lost=str(limit), lost_version=str(before), revision=str(response["header"]["revision"]))
    lab.values.update(before=before, after=len(limits) - before)
    lab.secrets.update(now=str(limits[-1]))
    lab.write(
        "answers.txt",
        "# Before you look: which version does /config/limit have now?\nprediction:\n"
        "# The last value before the deletion, and the revision at which it was written\nvalue:\nrevision:\n",
    )


def check(lab):
    secrets = lab.secrets
    (prediction,) = lab.answers("prediction")
    lab.status_of("n1")
    table = ["revisions of /config/limit"]
    if lab.run("etcdctl", "get", "/config/limit", f"--rev={secrets['revision']}")[0] != 0:
        raise Mistake(
            "compacted too much",
            f"""Revision {secrets["revision"]} is no longer readable, and compaction can't be undone. Run `labs reset`
            to start over, and remember that `compaction N` keeps revision N.""",
            [*table, rf"\$ etcdctl .*compact <- you need revision {secrets['revision']}"],
        )
    value, revision = lab.answers("value", "revision")
    if value == secrets["now"]:
        raise Mistake(
            "current value instead of the deleted one",
            f"""{value} is the key's current value. Use `--rev` to read it at an earlier revision.""",
            [*table, f"answers.txt: ^value <- version {lab.values['after']}, after the ×"],
        )
    if value != secrets["lost"]:
        raise Mistake(
            "wrong value",
            f"{value} is not the last value before the deletion. `etcdctl watch /config/limit --rev=1` prints all "
            "changes.",
            table,
        )
    if revision == secrets["lost_version"]:
        raise Mistake(
            "version instead of revision",
            """That's the version, which counts the writes to one key since it was created. The revision counts changes
            across the whole cluster, and `-w fields` prints it as ModRevision.""",
            [*table, "answers.txt: ^revision <- the version, after the v"],
        )
    if revision != secrets["revision"]:
        raise Mistake(
            "wrong revision",
            f"""{value} is the right value, but it wasn't written at revision {revision}. Pick any revision N where the
            key had this value and run `etcdctl get /config/limit --rev=N -w fields`. ModRevision tells you when it was
            written.""",
            [*table, "answers.txt: ^revision"],
        )
    if lab.run("etcdctl", "get", "/config/limit", f"--rev={int(revision) - 1}")[0] == 0:
        raise Mistake(
            "history not compacted",
            f"""Your answers are correct, but revision {int(revision) - 1} is still readable. Compact the history so
            that it starts at exactly revision {revision}.""",
            [*table, "answers.txt: ^revision <- all columns before this one can be read"],
        )
    return f"""The history now starts at revision {revision}. You predicted version {prediction}. It's
        {lab.values["after"]}, because deleting a key resets its version: the next put recreated the key at version
        1."""


LAB = labs.LocalLab(HINTS, start, check)
