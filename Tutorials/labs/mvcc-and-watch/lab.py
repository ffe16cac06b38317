"""MVCC and watch: find a deleted value in a key's history, then compact everything before it."""

import json

import engine
from engine import Mistake

HINTS = [
    "`etcdctl watch /config/limit --rev=1` replays every change to the key. Add `-w json` to see the revisions, and "
    "press Ctrl-C to stop.",
    "`etcdctl get /config/limit --rev=N` reads the key as it was at revision N. Add `-w fields` to see its version "
    "and revisions.",
    "`etcdctl compaction N` deletes the history before revision N. Revision N itself remains readable.",
]
KEY = "/config/limit"
VALUE_COUNT = 8
#: Writes to other keys before KEY's first one. They make its revisions too large to be confused with its versions.
INITIAL_WRITES = 5
#: The diagram step that draws the key's history as a table.
REVISION_TABLE = f"revisions of {KEY}"


def start(lab, rng):
    """Writes a series of values to the key, and deletes it once along the way."""
    lab.create_members(["n1"])
    limits = rng.sample(range(100, 999), VALUE_COUNT)
    lost_version = rng.randrange(3, 6)  # The number of values that the key has before it's deleted.
    for number, limit in enumerate(limits, 1):
        other_writes = INITIAL_WRITES if number == 1 else rng.randrange(1, 4)
        write_other_keys(lab, rng, other_writes)
        if number == lost_version + 1:
            lab.etcdctl("del", KEY)
        response = json.loads(lab.etcdctl("put", KEY, str(limit), "-w", "json"))
        if number == lost_version:
            revision = response["header"]["revision"]
            lab.secrets.update(lost=str(limit), lost_version=str(lost_version), revision=str(revision))

    lab.values.update(before=lost_version, after=VALUE_COUNT - lost_version)
    lab.secrets.update(now=str(limits[-1]))
    lab.write(
        "answers.txt",
        "# Before you look: which version does /config/limit have now?\nprediction:\n"
        "# The last value before the deletion, and the revision at which it was written\nvalue:\nrevision:\n",
    )


def write_other_keys(lab, rng, count):
    """Advances the store's revision without changing KEY's version."""
    for _ in range(count):
        name = rng.choice(["color", "region", "theme"])
        lab.etcdctl("put", f"/config/{name}", str(rng.randrange(100)))


def is_readable(lab, revision):
    return lab.run("etcdctl", "get", KEY, f"--rev={revision}").succeeded


def check(lab):
    prediction = lab.answer("prediction")
    lab.check_responds("n1")
    check_deleted_value_readable(lab)

    value = lab.answer("value")
    revision = lab.answer("revision")
    check_answers(lab, value, revision)
    check_compacted(lab, int(revision))
    return f"""The history now starts at revision {revision}. You predicted version {prediction}. It's
        {lab.values["after"]}, because deleting a key resets its version: the next put recreated the key at version
        1."""


def check_deleted_value_readable(lab):
    secrets = lab.secrets
    if not is_readable(lab, secrets["revision"]):
        raise Mistake(
            "compacted too much",
            f"""Revision {secrets["revision"]} is no longer readable, and compaction can't be undone. Run `labs reset`
            to start over, and remember that `compaction N` keeps revision N.""",
            [REVISION_TABLE, f"etcdctl .*compact <- you need revision {secrets['revision']}"],
        )


def check_answers(lab, value, revision):
    secrets = lab.secrets
    if value == secrets["now"]:
        raise Mistake(
            "current value instead of the deleted one",
            f"""{value} is the key's current value. Use `--rev` to read it at an earlier revision.""",
            [REVISION_TABLE, f"answers.txt: ^value <- version {lab.values['after']}, after the ×"],
        )
    if value != secrets["lost"]:
        raise Mistake(
            "wrong value",
            f"{value} is not the last value before the deletion. `etcdctl watch /config/limit --rev=1` prints all "
            "changes.",
            [REVISION_TABLE],
        )
    if revision == secrets["lost_version"]:
        raise Mistake(
            "version instead of revision",
            """That's the version, which counts the writes to one key since it was created. The revision counts changes
            across the whole cluster, and `-w fields` prints it as ModRevision.""",
            [REVISION_TABLE, "answers.txt: ^revision <- the version, after the v"],
        )
    if revision != secrets["revision"]:
        raise Mistake(
            "wrong revision",
            f"""{value} is the right value, but it wasn't written at revision {revision}. Pick any revision N where the
            key had this value and run `etcdctl get /config/limit --rev=N -w fields`. ModRevision tells you when it was
            written.""",
            [REVISION_TABLE, "answers.txt: ^revision"],
        )


def check_compacted(lab, revision):
    if is_readable(lab, revision - 1):
        raise Mistake(
            "history not compacted",
            f"""Your answers are correct, but revision {revision - 1} is still readable. Compact the history so
            that it starts at exactly revision {revision}.""",
            [REVISION_TABLE, "answers.txt: ^revision <- all columns before this one can be read"],
        )


LAB = engine.LocalLab(HINTS, start, check)
