"""# Find the bug: a stale cache

> Before our cache serves a request, it sends a progress request on its watch. If the response has the store's latest
> revision, the cache should be up to date. But just after reconnecting, it sometimes serves stale values. All the
> events do arrive eventually.

There's one bug in Sources, and `labs check` reproduces the incident. Find the bug and fix it.
"""

from labs.source import workloads

CHAPTER = "watches.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "mvcc"
BUGGY_FUNCTION = "sendProgress(on stream:)"
BUG = (
    "Sources/StateMachine/Watch/WatchProgress.swift",
    ", streams[stream].syncedCount == streams[stream].activeCount else",
    " else",
)
SPOILERS = {BUG[0]: ["a single unsynced one rules it out", "So does one whose start revision"]}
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
    "ahead of any progress": (BUG[1], ", streams[stream].unsyncedCount == 0 else"),
    "is answered": (BUG[1], ", counts.unsynced == 0" + BUG[1]),
}
RANDOM = {workloads.watches: 20, workloads.progress_requests: 30}
