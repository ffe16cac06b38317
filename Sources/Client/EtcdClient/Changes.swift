// Changes.swift: a watch as an asynchronous sequence.
//
// Watcher.swift resumes a watch when a member fails. This file handles a reader that's slower than the writers. We
// can't buffer its responses without limit, and we can't drop any. So we use the cluster's history as the buffer: when
// too many responses are unread we cancel the watch, and once the reader catches up we resume from where it left off.
//
// A response has only whole revisions, but a reader gets one change at a time, and can stop in the middle of a
// transaction. Its position is therefore a revision and a key. To continue, it reads that revision again and skips the
// changes up to that key.
//
// READ NEXT  ScopedLeases.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers

extension EtcdClient {
    /// A change to one key.
    public enum Change: Hashable, Sendable {
        /// The key was written. `previous` is nil for a new key or without ``EtcdClient/Changes/withPreviousEntries``.
        case put(Entry, previous: Entry? = nil)
        /// The key was deleted. The entry has no value, and its `modRevision` is that of the deletion.
        case delete(Entry, previous: Entry? = nil)

        /// The entry of either case.
        public var entry: Entry {
            switch self {
            case .put(let entry, _), .delete(let entry, _): entry
            }
        }

        /// The previous entry of either case.
        public var previous: Entry? {
            switch self {
            case .put(_, let previous), .delete(_, let previous): previous
            }
        }
    }

    /// Every change to a range of keys, delivered exactly once and in order, even if members fail.
    ///
    /// It never finishes. It throws if the task is canceled, the client is closed, the user may not read the keys,
    /// or the changes that it needs were compacted. Leaving the loop ends the watch.
    public struct Changes: AsyncSequence, Sendable {
        let client: EtcdClient
        var request: WatchCreateRequest
        /// The last key the reader has already handled in the starting revision. Nil to deliver that whole revision.
        var lastHandledKey: ByteSlice?

        init(_ keys: Keys, from start: Revision, lastHandledKey: ByteSlice? = nil, of client: EtcdClient) {
            self.client = client
            self.lastHandledKey = lastHandledKey
            // Progress notifications keep the revision of a quiet watch ahead of compactions.
            request = WatchCreateRequest(
                key: keys.start, rangeEnd: keys.end, startRevision: start, progressNotify: true)
        }

        /// The same changes, each with the entry that it has replaced, unless that entry was compacted.
        public var withPreviousEntries: Changes { modifyingRequest { $0.prevKV = true } }
        /// The same changes without deletions.
        public var onlyPuts: Changes { modifyingRequest { $0.filters.append(.nodelete) } }
        /// The same changes without puts.
        public var onlyDeletions: Changes { modifyingRequest { $0.filters.append(.noput) } }
        /// The same changes, with all those of one revision in one array, so that you never see half a transaction.
        public var revisions: Revisions { Revisions(source: self) }

        private func modifyingRequest(_ change: (inout WatchCreateRequest) -> Void) -> Changes {
            var copy = self
            change(&copy.request)
            return copy
        }

        /// Each iterator has a watch of its own, from the same revision.
        public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(source: self, request: request) }

        /// Reads the changes.
        public struct AsyncIterator: AsyncIteratorProtocol {
            let source: Changes
            /// The request to resume with. It starts at the first revision that hasn't been added to `unread` yet.
            var request: WatchCreateRequest
            /// The running watch, or nil if we need to start one.
            var responses: AsyncThrowingStream<[Event], any Error>.Iterator?
            /// The changes from the latest response that the reader hasn't consumed yet.
            var unread: ArraySlice<Change> = []

            /// Waits for the next change.
            public mutating func next() async throws -> Change? {
                while true {
                    try Task.checkCancellation()
                    if let change = unread.popFirst() { return change }

                    // Fetch the next response. If the stream has ended because its buffer overflowed, start a new one.
                    if responses == nil { responses = source.client.thread.watch(request).makeAsyncIterator() }
                    guard let events = try await responses?.next() else {
                        responses = nil
                        continue
                    }
                    unread = source.unhandled(events).compactMap(Change.init)[...]
                    request.startRevision = events.last?.kv?.modRevision.next ?? request.startRevision
                }
            }
        }

        /// Drops the events that the reader had already handled before it resumed this watch.
        private func unhandled(_ events: [Event]) -> ArraySlice<Event> {
            let lastHandledIndex = events.firstIndex {
                $0.kv?.modRevision == request.startRevision && $0.kv?.key == lastHandledKey
            }
            guard let lastHandledIndex else { return events[...] }
            return events.dropFirst(lastHandledIndex + 1)
        }
    }

    /// The changes of a watch, one revision at a time. No array is empty.
    public struct Revisions: AsyncSequence, Sendable {
        let source: Changes

        /// Each iterator has a watch of its own, from the same revision.
        public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(changes: source.makeAsyncIterator()) }

        /// Reads the revisions.
        public struct AsyncIterator: AsyncIteratorProtocol {
            var changes: Changes.AsyncIterator

            /// Waits for the next revision.
            public mutating func next() async throws -> [Change]? {
                guard let first = try await changes.next() else { return nil }

                // A response never splits a revision, so the rest of this one is already buffered.
                let others = changes.unread.prefix { $0.entry.modRevision == first.entry.modRevision }
                changes.unread.removeFirst(others.count)
                return [first] + others
            }
        }
    }

    /// The changes from now on. It includes every write that begins after this function has returned.
    public func watch(_ keys: Keys) async throws -> Changes {
        // Make a cheap linearizable read, just to learn the current revision.
        let now = try await thread.call(RangeRequest(key: keys.start, countOnly: true), writes: false)
        return watch(keys, after: now.header.revision)
    }

    /// The changes after a whole revision, such as that of a ``Listing`` or of a write.
    ///
    /// To resume an earlier watch, pass its last ``Change`` instead. The revision alone isn't enough, because the same
    /// transaction may have changed more keys.
    public func watch(_ keys: Keys, after revision: Int64) -> Changes {
        // Clamp the revision so that the next one is positive and doesn't overflow. To etcd, 0 would mean "from now".
        Changes(keys, from: Revision(rawValue: min(max(revision, 0), .max - 1)).next, of: self)
    }

    /// Continues a watch after the last change that you have handled, even in the middle of a transaction.
    public func watch(_ keys: Keys, after change: Change) -> Changes {
        watch(keys, after: change.entry.modRevision, key: change.entry.keyBytes)
    }

    /// Continues a watch after the change with this ``Entry/modRevision`` and this key. Store both to continue after a
    /// restart of your program. If `keys` has no such change, the watch begins with the whole revision.
    public func watch(_ keys: Keys, after revision: Int64, key: some EtcdBytes) -> Changes {
        Changes(keys, from: Revision(rawValue: max(revision, 1)), lastHandledKey: ByteSlice(of: key), of: self)
    }
}

extension EtcdClient.Change {
    fileprivate init?(_ event: Event) {
        guard let entry = event.kv.map(EtcdClient.Entry.init) else { return nil }
        let previous = event.prevKV.map(EtcdClient.Entry.init)
        self = event.type == .delete ? .delete(entry, previous: previous) : .put(entry, previous: previous)
    }
}
