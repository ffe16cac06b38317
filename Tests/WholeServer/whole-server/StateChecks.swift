// StateChecks.swift: compares all data of a member with the model, after each turn in which it has applied entries.
//
// A client notices wrong data only if it happens to read them, at that member, before they are overwritten. This check
// notices them at once, and names the entry.
//
// READ NEXT  KeyCalls.swift

import Alarms
import Auth
import Backend
import Bytes
import EtcdAPI
import Identifiers
import Leases
import MVCC
import Protobuf
import Simulation
import StateMachine

extension History {
    func check(_ state: borrowing StateMachine, of name: String) {
        let index = state.backend.applied.index
        require(index.rawValue < steps.count, "\(name) has applied entry \(index), which is not committed")
        let model = steps[Int(index.rawValue)].model
        func compare<Value: Equatable>(_ what: @autoclosure () -> String, _ actual: Value, _ expected: Value) {
            guard actual != expected else { return }
            fail(.equalEntriesMakeEqualStates, "after entry \(index), \(name) has \(what()) \(actual), not \(expected)")
        }
        compare("in its index the error", state.store.check(), nil)
        compare("the revision", state.store.revision, model.keys.revision)
        compare("the compaction", max(state.store.compacted, .zero), model.keys.compacted)
        compare("a key count of", state.store.existingKeyCount, model.keys.newest.pairs.count)
        for (key, pair) in model.keys.newest.pairs {
            let stored = try? state.store.keyValue(key.view, at: model.keys.revision, in: state.backend)
            compare("the pair", stored.flatMap { try? KeyValue(decoding: $0) }, pair)
        }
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
    }
}
