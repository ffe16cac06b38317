"""# Find the bug: a missing event

> We keep our cache in sync with a watch. If the connection drops, we resume from the next revision, or reload
> everything if the server says that revision has been compacted. Very occasionally, the cache holds on to a key that's
> been deleted from the store. We don't get any errors.

There's one bug in Sources, and `labs check` reproduces the incident. Find the bug and fix it.
"""

from engine.source import workloads
from engine.source.edits import Bug, Edit

CHAPTER = "mvcc.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "mvcc"
BUG = Bug(
    path="Sources/StateMachine/MVCC/Index/KeyTable.swift",
    function="cut(_ row:)",
    correct="change.detail.isTombstone && change.main < revision",
    wrong="change.detail.isTombstone && change.main <= revision",
)
SPOILERS = {BUG.path: ["A tombstone at exactly `revision` stays"]}
HINTS = [
    "Copy the script and try some variations with `labs run`: drop the compaction, use `compact 2`, or replace the "
    "deletion with a put.",
    "The watcher gets everything that's still in the database. Follow `cutIndex` in Compaction.swift to the function "
    "that decides what to keep.",
]
PROMISES = """
# A watcher gets every event from its start revision on, or an error.
put k red
del k
put k blue
compact 3
watch k 3 => DELETE 3, PUT 4
watch k 2 => canceled for watcher 2

# A compaction still removes the deletions that no watcher can ask for.
put k red; del k; put other 1; put k blue
compact 4
wait 1000
history => revision 4, revision 5
"""
MISTAKES = {"still removes": Edit(BUG.correct, "false")}
RANDOM = {workloads.cases(workloads.key_compaction, 500): 1, workloads.store_requests: 20, workloads.watches: 10}
