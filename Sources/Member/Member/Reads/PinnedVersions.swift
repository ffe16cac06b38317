// PinnedVersions.swift: reading the database file for minutes while the member continues to write it.
//
// A pinned version is the database as of one transaction. Its pages are not reused until `unpin`, so its reader sees
// none of the later changes. Three operations pin one: a backup by an operator, a hash of the whole file, and a
// snapshot for a follower.
//
//     transaction 80   pinned by a backup    page 7: a = 1
//     transaction 81   put a 2               page 9: a = 2, because page 7 must stay as it is
//     unpin                                  page 7 is free
//
// READ NEXT  MemberSnapshots.swift

import Backend
import BoltFile
import Bytes
import Identifiers
import StateMachine
import Trace
import Work

struct PinnedVersions {
    /// The transactions of the pinned versions, once for each reader.
    fileprivate var current: [UInt64] = []
    /// The same for versions of a database that was replaced while they were pinned.
    fileprivate var replaced: [UInt64] = []
}

extension ServingHalf {
    /// The number of readers of pinned versions.
    var pinnedVersionCount: Int { pins.current.count + pins.replaced.count }

    /// Each backup costs 256 KB, and the clients of a defragmentation are all answered in one turn.
    private static let fileRequestLimit = threshold(256, atLeast: 3)

    /// Whether further backups, hashes and defragmentations are rejected.
    var isBusyWithFile: Bool {
        pinnedVersionCount + pages.waitingCount + defragmenting.clients.count >= connection.limit(Self.fileRequestLimit)
    }

    mutating func pin(as id: RequestID) { waitForPages(to: .copy(id), id, .none) }

    mutating func unpin(_ version: FrozenVersion) {
        // The old and the new database may have pinned transactions with the same number. Then the first release counts
        // for the old one, so pages of the new one stay pinned until both are released.
        let transaction = version.meta.transaction
        if let position = pins.replaced.firstIndex(of: transaction) {
            pins.replaced.remove(at: position)
            return
        }
        guard let position = pins.current.firstIndex(of: transaction) else { return }
        pins.current.remove(at: position)
        state.backend.unpin(version)
    }

    mutating func pinned() -> FrozenVersion {
        let version = state.backend.pin()
        pins.current.append(version.meta.transaction)
        return version
    }

    /// Takes a request that has waited for a version of the file. Nil if its client has cancelled it, or has lost the
    /// permission in the meantime.
    mutating func takeReader(_ id: RequestID, of method: Method, into output: inout Output) -> WaitingRequests.Request?
    {
        guard let request = waiting.take(id), case .pages(let identity) = request.work else { return nil }
        guard let error = rejection(ofWaiting: method, by: identity) else { return request }
        reject(id, error, arrival: request.arrival, into: &output)
        return nil
    }

    /// Passes a version of the file to the shell.
    mutating func copyFile(for id: RequestID, into output: inout Output) {
        guard takeReader(id, of: .snapshot, into: &output) != nil else { return }
        output.versions.append(pinned())
        output.effects.append(.pinned(id, output.versions.count - 1))
    }

    /// Remembers that the pinned versions belong to a database that is replaced.
    mutating func notePinsOfReplacedDatabase() {
        pins.replaced += pins.current
        pins.current = []
    }
}
