"""# Find the bug: a stale cache

> Before our cache serves a request, it sends a progress request on its watch. If the response has the store's latest
> revision, the cache should be up to date. But just after reconnecting, it sometimes serves stale values. All the
> events do arrive eventually.

There's one bug in Sources, and `labs check` reproduces the incident. Find the bug and fix it.
"""

from engine.source import workloads
from engine.source.edits import Bug, Edit

CHAPTER = "watches.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "mvcc"
BUG = Bug(
    path="Sources/StateMachine/Watch/WatchProgress.swift",
    function="sendProgress(on stream:)",
    correct=", streams[stream].syncedCount == streams[stream].activeCount else",
    wrong=" else",
)
SPOILERS = {BUG.path: ["a single unsynced one rules it out", "So does one whose start revision"]}
HINTS = [
    "Which watchers have really received everything up to `notified`? Remember that the server is allowed to ignore a "
    "progress request.",
    "Read `sendProgress(on:)` in WatchProgress.swift, then see WatchRecords.swift for the counters that each stream "
    "keeps.",
]
PROMISES = """
# A progress notification never overtakes an event.
put k red; put k green; put k blue
watch k 2; progress => PUT 2, PUT 3, PUT 4

# A watcher that has caught up gets a progress notification.
watch k
put other 1
progress => progress 2
"""
MISTAKES = {
    "ahead of any progress": Edit(BUG.correct, ", streams[stream].unsyncedCount == 0 else"),
    "is answered": Edit(BUG.correct, ", counts.unsynced == 0" + BUG.correct),
}
RANDOM = {workloads.watches: 20, workloads.progress_requests: 30}
