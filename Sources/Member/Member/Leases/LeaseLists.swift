// LeaseLists.swift: a lease with a million keys, and a list of a million leases.
//
// Listing them takes longer than a turn may take, and so does checking whether a user may access all of those keys.
// This is done in slices (LongReads.swift), in the order of the keys:
//
//     LeaseList      all leases
//     LeaseKeys      the keys of one lease: from this member's data, or from the response of the leader
//     LeaseRenewal   whether a user may renew a lease, if its outline does not tell (StateMachine/LeaseOutlines.swift)
//
// A lease with few keys is served at once (LeaseRequests.swift).
//
// READ NEXT  MemberOptions.swift

import Auth
import Bytes
import Containers
import EtcdAPI
import Identifiers
import Leases
import MVCC
import Protobuf
import StateMachine
import Trace
import Work

/// Whether a user may access all keys of a lease, or of all leases.
struct LeaseCheck {
    /// Nil for all leases.
    let lease: LeaseID?
    let access: Access
    let identity: Identity
    /// All keys before this one were checked.
    fileprivate var resumeAt = ByteSlice()

    init(_ lease: LeaseID?, _ access: Access, for identity: Identity) {
        self.lease = lease
        self.access = access
        self.identity = identity
    }
}

/// A list of all leases, which is sorted in slices.
final class LeaseList {
    /// Nil when it is finished.
    fileprivate var check: LeaseCheck?
    /// The leases that are not in `merge` yet.
    fileprivate let rest: AnyIterator<[LeaseID]>
    /// Deadlines and leases.
    fileprivate var merge = GradualMerge<(Int64, LeaseID)>()
    let reply = ReplyParts()

    fileprivate init(of leases: Leases, _ check: LeaseCheck?, _ header: ResponseHeader) {
        rest = leases.idsInParts
        self.check = check
        LeaseLeasesResponse(header: header).encode(into: &reply.bytes)
    }

    /// Continues the merge, and adds the leases that it returns to the response.
    fileprivate func continueMerge(_ budget: inout Budget) -> Completion {
        var next: [LeaseStatus] = []
        defer {
            LeaseLeasesResponse(leases: next).encode(into: &reply.bytes)
            reply.endPart()
        }
        while !budget.isSpent {
            budget.spend()
            // Moving a lease is much faster than visiting a key.
            for _ in 0..<8 {
                switch merge.next(by: <) {
                case .moved: break
                case .next((_, let lease)): next.append(LeaseStatus(id: lease))
                case .finished: return .finished
                }
            }
        }
        return .unfinished
    }
}

/// The renewal of a lease with many keys, while auth is on.
final class LeaseRenewal {
    let call: LeaseCall
    var check: LeaseCheck

    init(_ call: LeaseCall, for identity: Identity) {
        self.call = call
        check = LeaseCheck(call.lease, .write, for: identity)
    }
}

/// The response to a request for the keys of a lease, which is written in slices.
final class LeaseKeys {
    /// Shorter responses of the leader are decoded at once.
    static let shortBytes = threshold(64 << 10, atLeast: 0)

    fileprivate enum Source {
        /// The keys of a lease in this member's data, beginning at this one.
        case store(LeaseID, from: ByteSlice)
        /// The rest of the keys in the leader's response, which contains their bytes.
        case leader(RepeatedBytes.Iterator, ByteSlice)
    }

    fileprivate var source: Source
    fileprivate let identity: Identity
    let reply = ReplyParts()

    /// `start` is the response without keys.
    init(of lease: LeaseID, after start: LeaseTimeToLiveResponse, for identity: Identity) {
        source = .store(lease, from: ByteSlice())
        self.identity = identity
        start.encode(into: &reply.bytes)
    }

    /// Passes on the leader's response, with this member's header.
    init(forwarded body: ByteSlice, for identity: Identity, _ header: ResponseHeader) throws(WireError) {
        let response = try LeaseInternalResponse.View(decoding: body.view).leaseTimeToLiveResponse ?? .init()
        source = .leader(response.keys.makeIterator(), body)
        self.identity = identity
        LeaseTimeToLiveResponse(header: header, id: response.id, ttl: response.ttl, grantedTTL: response.grantedTTL)
            .encode(into: &reply.bytes)
    }

    fileprivate func add(_ key: ByteView) {
        // A field of a list may follow the other fields of its message.
        LeaseTimeToLiveResponse(keys: [ByteSlice(copying: key)]).encode(into: &reply.bytes)
        reply.endPart()
    }
}

extension ServingHalf {
    mutating func listLeases(_ id: RequestID, _ arrival: EventSequence, into output: inout Output) {
        if checksUsers, let error = state.auth.rejectionUnlessUser(identity.caller) {
            return reject(id, error, arrival: arrival, into: &output)
        }
        let check = checksUsers ? LeaseCheck(nil, .read, for: identity) : nil
        let list = LeaseList(of: state.leases, check, responseHeader)
        var slice = turn.firstSlice
        defer { turn.count(slice) }
        do throws(StoreError) {
            guard try runSlice(list, &slice) == .finished else {
                return read(.leases(list), id, arrival, because: arrival)
            }
            let start = output.bytes.count
            list.reply.takeAll(into: &output.bytes)
            reply(id, since: start, arrival: arrival, because: arrival, into: &output)
        } catch { readFailed(error, id, since: output.bytes.count, arrival: arrival, into: &output) }
    }

    /// Renews a lease if the user may write all of its keys.
    mutating func checkAndBegin(_ call: LeaseCall, into output: inout Output) {
        var error = state.auth.rejectionUnlessUser(identity.caller)
        if error == nil, state.auth.rejectionUnlessRoot(identity.caller) != nil {
            let count = state.leases[call.lease]?.keyCount ?? 0
            guard count <= (turn.isOverworked ? 16 : options.work.slice) else {
                return read(
                    .renewal(LeaseRenewal(call, for: identity)), call.request, call.arrival, because: call.arrival)
            }
            turn.budget.spend(2 * count)
            error = state.rejection(of: identity.caller, writingKeysOf: [call.lease])
        }
        if let error { return reject(call.request, error, arrival: call.arrival, into: &output) }
        begin(call, into: &output)
    }

    // MARK: Slices

    /// Checks the next keys.
    func runSlice(_ check: inout LeaseCheck, _ budget: inout Budget) throws(StoreError) -> Completion {
        var error: APIError?
        let (wanted, access, caller) = (check.lease, check.access, check.identity.caller)
        let progress = state.store.forEachKey(from: &check.resumeAt, &budget) { (row, key) in
            guard let lease = state.leases.lease(of: row), lease == wanted ?? lease else { return }
            error = error ?? state.auth.rejection(of: caller, access, key)
        }
        if let error { throw .rejected(error) }
        return progress
    }

    /// Sorts the next leases by their deadlines. Only the leader knows these; the other members list the leases in the
    /// order of their IDs.
    func runSlice(_ list: LeaseList, _ budget: inout Budget) throws(StoreError) -> Completion {
        if var check = list.check.take(), try runSlice(&check, &budget) != .finished {
            list.check = check
            return .unfinished
        }
        while !budget.isSpent, let part = list.rest.next() {
            list.merge.add(part.map { (leaseClock.deadline(of: $0) ?? 0, $0) }.sorted(by: <))
            budget.spend(part.count)
        }
        return list.continueMerge(&budget)
    }

    /// Adds the next keys to the response.
    func runSlice(_ keys: LeaseKeys, _ budget: inout Budget) throws(StoreError) -> Completion {
        if let error = rejection(ofWaiting: .leaseTimeToLive, by: keys.identity) { throw .rejected(error) }
        var error: APIError?
        let (checksUsers, caller) = (checksUsers, keys.identity.caller)
        var progress = Completion.unfinished
        switch keys.source {
        case .store(let lease, var next):
            progress = state.store.forEachKey(from: &next, &budget) { (row, key) in
                guard state.leases.lease(of: row) == lease else { return }
                if checksUsers { error = error ?? state.auth.rejection(of: caller, .read, key) }
                keys.add(key)
            }
            keys.source = .store(lease, from: next)
        case .leader(var rest, let body):
            while !budget.isSpent, error == nil {
                guard let key = rest.next() else { return .finished }
                budget.spend(bytes: key.count)
                if checksUsers { error = state.auth.rejection(of: caller, .read, key) }
                keys.add(key)
            }
            keys.source = .leader(rest, body)
        }
        if let error { throw .rejected(error) }
        return progress
    }
}
