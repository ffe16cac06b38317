// StateChecks.swift: compares all data of a member with the model, after each turn in which it has applied entries.
//
// A client notices wrong data only if it happens to read them, at that member, before they are overwritten. This check
// notices them at once, and names the entry.
//
// READ NEXT  KeyCalls.swift

import Apply
import Auth
import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Membership
import Protobuf
import RaftMessages
import Simulator
internal import Work

extension History {
    /// Fails the run unless the state equals the model's at the same applied index. `checked` is the index of the
    /// previous comparison, if there was one.
    func check(_ state: borrowing StateMachine, of name: String, since checked: LogIndex? = nil) {
        let index = state.backend.applied.index
        require(index.rawValue < steps.count, "\(name) has applied entry \(index), which is not committed")
        let model = steps[Int(index.rawValue)].model
        func compare<Value: Equatable>(_ what: @autoclosure () -> String, _ actual: Value, _ expected: Value) {
            guard actual != expected else { return }
            fail(.equalEntriesMakeEqualStates, "after entry \(index), \(name) has \(what()) \(actual), not \(expected)")
        }

        // Compare the keys. Since the counts match, finding each of the model's keys also rules out extra ones.
        compare("in its index the error", state.store.check(), nil)
        compare("the revision", state.store.revision, model.keys.revision)
        compare("the compaction", max(state.store.compacted, .zero), model.keys.compacted)
        compare("a key count of", state.store.existingKeyCount, model.keys.newest.keyValues.count)
        var budget = Budget.unlimited
        for (key, keyValue) in model.keys.newest.keyValues {
            let stored = try? state.store.keyValue(key.view, at: model.keys.revision, in: state.backend, &budget)
            compare("the pair", stored.flatMap { try? KeyValue(decoding: $0) }, keyValue)
        }

        // Compare the leases and their attached keys.
        compare("the leases", state.leases.ids, model.leases.keys.sorted())
        for (lease, ttl) in model.leases {
            let keys = state.leases.keys(of: lease).map { ByteSlice(copying: state.store.key($0)) }
            compare("for lease \(lease) the keys", keys.sorted(), model.keys.keys(of: lease))
            compare("for lease \(lease) a key count of", state.leases[lease]?.keyCount, keys.count)
            compare("for lease \(lease) the TTL", state.leases[lease]?.ttl, ttl)
        }
        compare("the alarms", Set(state.alarms.active), model.alarms)
        compare("auth enabled:", state.auth.isEnabled, model.users.isEnabled)
        compare("the auth revision", state.auth.revision, model.users.revision)
        compare("the users", state.auth.userNames, model.users.users.keys.sorted())
        compare("the roles", state.auth.roleNames, model.users.roles.keys.sorted())

        // Only compare permissions and stored members if they've changed since the previous comparison.
        let before = checked.map { steps[Int($0.rawValue)].model }
        if before?.users.revision != model.users.revision {
            for (user, roles) in model.users.users {
                compare("for \(user) the roles", try? state.auth.roles(of: .init(name: user)), roles.sorted())
            }
            for (role, granted) in model.users.roles {
                compare("for \(role) the permissions", try? Set(state.auth.permissions(of: .init(role: role))), granted)
            }
        }
        // This server takes its members from the log, but etcd reads these when it takes over the directory.
        if before?.members != model.members, index > .zero {
            compare("stored the members", try? ModelMembers(storedIn: state.backend), model.members)
            compare("stored the configuration", state.backend.applied.confState, model.members.confState)
        }
    }

    /// Compares the in-memory membership with the model's at `index`. It's a separate check because after a restart,
    /// the membership can be behind the database.
    func checkMembers(in state: borrowing StateMachine, of name: String, after index: LogIndex) {
        let membership = state.membership

        // Once they're level, the database must hold the cluster version, and after 3.5 a storage version too.
        if index == state.backend.applied.index, let version = membership.version?.decided {
            let stored = try? [
                Membership.storedVersion(in: state.backend), Membership.storageVersion(in: state.backend),
            ]
            require(stored == [version, version > .v3_5 ? version : nil], "\(name) has not stored version \(version)")
        }
        let actual = ModelMembers(membership.peers, removed: membership.removed)
        guard actual != steps[Int(index.rawValue)].model.members else { return }
        fail(.equalEntriesMakeEqualStates, "after entry \(index), \(name) has the members \(actual)")
    }
}
