// Changes.swift: a watch as an asynchronous sequence.
//
// Watcher.swift continues after a lost member. What remains is a reader that is slower than the writers. Its unread
// responses must not fill the memory, and none may be dropped. The cluster's history is the larger buffer: when too
// many are unread, the watch stops, and it begins again after the last revision that the reader has seen.
//
// A response has only whole revisions, but a reader gets one change at a time, and can stop in the middle of a
// transaction. Its place is therefore a revision and a key. To continue, it reads that revision again and skips the
// changes up to that key.
//
// READ NEXT  LeasesAndLocks.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import Identifiers

extension EtcdClient {
    /// A change of one key.
    public enum Change: Hashable, Sendable {
        /// The key was written.
        case put(Entry)
        /// The key was deleted. The entry has no value, and its `modRevision` is that of the deletion.
        case delete(Entry)

        /// The entry of either case.
        public var entry: Entry {
            switch self {
            case .put(let entry), .delete(let entry): entry
            }
        }
    }

    /// Every change of some keys, once and in order, whichever members fail.
    ///
    /// It never ends by itself. It throws if the task is canceled, the client is closed, the user may not read the keys,
    /// or the changes that it needs were compacted. Leaving the loop ends the watch.
    public struct Changes: AsyncSequence, Sendable {
        let client: EtcdClient
        let keys: Keys
        let start: Revision
        /// The key of the last change in `start` that the reader has already handled.
        var handled: ByteSlice?

        /// Each iterator has a watch of its own, from the same revision.
        public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(source: self, revision: start) }

        /// Reads the changes.
        public struct AsyncIterator: AsyncIteratorProtocol {
            let source: Changes
            /// The first revision that has not reached `unread` yet.
            var revision: Revision
            var responses: AsyncStream<Result<WatchResponse, EtcdError>>.Iterator?
            var unread: ArraySlice<Event> = []

            /// Waits for the next change.
            public mutating func next() async throws(EtcdError) -> Change? {
                while !Task.isCancelled {
                    if let event = unread.popFirst(), let stored = event.kv {
                        return event.type == .delete ? .delete(Entry(stored)) : .put(Entry(stored))
                    }
                    if responses == nil { responses = source.open(at: revision).makeAsyncIterator() }
                    guard let response = try await responses?.next()?.get() else {
                        responses = nil
                        continue
                    }
                    unread = source.unhandled(response.events)
                    revision = response.events.last?.kv?.modRevision.next ?? revision
                }
                throw EtcdError(stopped: .canceled)
            }
        }

        private func unhandled(_ events: [Event]) -> ArraySlice<Event> {
            let last = events.firstIndex { $0.kv?.modRevision == start && $0.kv?.key == handled }
            return events.dropFirst(last.map { $0 + 1 } ?? 0)
        }

        private func open(at revision: Revision) -> AsyncStream<Result<WatchResponse, EtcdError>> {
            // Progress notifications keep the revision of a quiet watch ahead of compactions.
            let request = WatchCreateRequest(
                key: keys.start, rangeEnd: keys.end, startRevision: revision, progressNotify: true)
            return client.thread.stream(limit: 256) { caller, report in
                caller.watch(request) { result in
                    if case .success(let response) = result, response.events.isEmpty { return }
                    report(result.mapError { EtcdError($0) })
                }
            }
        }
    }

    /// The changes from now on. It includes every write that begins after this function has returned.
    public func watch(_ keys: Keys) async throws(EtcdError) -> Changes {
        let now = try await thread.call(RangeRequest(key: keys.start, countOnly: true), writes: false)
        return watch(keys, after: now.header.revision)
    }

    /// The changes after a whole revision, such as that of a ``Listing`` or of a write.
    ///
    /// To continue an earlier watch, pass its last ``Change`` instead. Its revision alone is not enough, because the same
    /// transaction may have changed more keys.
    public func watch(_ keys: Keys, after revision: Int64) -> Changes {
        Changes(client: self, keys: keys, start: Revision(rawValue: min(max(revision, 0), .max - 1)).next)
    }

    /// Continues a watch after the last change that you have handled, even in the middle of a transaction.
    public func watch(_ keys: Keys, after change: Change) -> Changes {
        watch(keys, after: change.entry.modRevision, key: change.entry.keyBytes)
    }

    /// Continues a watch after the change with this ``Entry/modRevision`` and this key. Store both to continue after a
    /// restart of your program. If `keys` has no such change, the watch begins with the whole revision.
    public func watch(_ keys: Keys, after revision: Int64, key: some EtcdBytes) -> Changes {
        Changes(client: self, keys: keys, start: Revision(rawValue: max(revision, 1)), handled: ByteSlice(of: key))
    }
}
