// LeaseChange.swift: the beginning and the end of a lease, as one member has applied them.
//
// READ NEXT  Watchers.swift

package import Identifiers
import Trace

package enum LeaseChange {
    case began(LeaseID, seconds: Int64)
    case ended(LeaseID)
    /// A snapshot has replaced all leases, and no event says which it contains.
    case replaced
}

extension AnnotatedEvent {
    package var leaseChange: LeaseChange? {
        switch record.event {
        case .leaseGranted(let granted): .began(granted.lease, seconds: Int64(granted.ttl))
        case .leaseRevoked(let revoked): .ended(revoked.lease)
        case .snapshotRestored: .replaced
        default: nil
        }
    }
}
