"""# Help a slow watcher catch up

A synced watcher receives new events as they happen, while an unsynced one is still catching up from the history. Write
the two functions that move a watcher between these states, making sure it gets every event exactly once.

`fallBehind` is called when a synced watcher can't accept the events of revision `next`. `finishReading` is called after
a watcher has read one slice of the history. At that point the watcher isn't in any list, and its `next` is already
correct.

You can use:

    watchers[row].next                         the first revision the watcher needs (not updated while it's synced)
    notified                                   the last revision sent to the synced watchers
    leaveList(row)                             removes the watcher from its current list
    becomeSynced(row), becomeUnsynced(row)     add the watcher to a list. It mustn't be in one already
"""

from engine.source import workloads
from engine.source.edits import Edit, Stub

CHAPTER = "watches.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "mvcc"
FUNCTIONS = {
    "fallBehind": Stub("Sources/StateMachine/Watch/WatchStates.swift", ""),
    "finishReading(_ row:)": Stub("Sources/StateMachine/Watch/WatchCatchUp.swift", "becomeSynced(row)"),
}
HINTS = [
    "If `next` is 7 and `notified` is 7, has the watcher received revision 7?",
    "`fallBehind` has three steps: remove the watcher from its list, record where it should resume, and add it to the "
    "other list.",
]
PROMISES = """
# A watcher that starts in the past gets all old events, however many slices that takes, and then the new ones.
restart short-turns
put k a; put k b; put k c; put k d
watch k 2 => PUT 2, PUT 3, PUT 4, PUT 5
put k e => revision 6, PUT 6

# A client that stops reading for a while still gets every event it missed, exactly once.
restart slow-client
watch k
drain
put k a => revision 2, PUT 2
put k b => revision 3
put k c => revision 4
drain => PUT 3, PUT 4

# If a compaction has deleted the missed events, the watcher is canceled.
restart slow-client
watch k
drain
put k a
put k b; put k c; compact 4
drain => canceled

# If a snapshot takes the store past a watcher's start revision, the watcher still gets no events from before that \
revision.
behind at 7 with notified 3 => revision 7
"""
OTHER_STYLE = {
    "fallBehind": """
    watchers[row].next = next
    leaveList(row)
    becomeUnsynced(row)""",
    "finishReading(_ row:)": "if watchers[row].next <= notified { becomeUnsynced(row) } else { becomeSynced(row) }",
}
MISTAKES = {
    "all old events": Edit("<= notified", "< notified"),
    "exactly once": Edit("watchers[row].next = next", ""),
    "Every watcher": Edit("leaveList(row)", ""),
    "a snapshot": Edit(".next = next", ".next = notified.next"),
}
RANDOM = {workloads.watches: 25, workloads.progress_requests: 10}
