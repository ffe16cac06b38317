// LeaseChange.swift: how a trace event changes a member's set of leases.
//
// A lease is a timer that keys can be attached to. When it expires or is revoked, its keys are deleted. A view can keep
// track of a member's leases by applying each event's `leaseChange`, without having to know the trace's event kinds.
//
// READ NEXT  Watchers.swift

package import Identifiers
import Trace

/// A change to one member's leases.
package enum LeaseChange {
    /// A lease was granted with this time to live (TTL).
    case began(LeaseID, seconds: Int64)
    /// A lease expired or was revoked.
    case ended(LeaseID)
    /// A snapshot replaced all the leases. The trace doesn't say which ones it contains.
    case replaced
}

extension AnnotatedEvent {
    /// Nil if the event doesn't add or remove any lease.
    package var leaseChange: LeaseChange? {
        switch record.event {
        case .leaseGranted(let granted): .began(granted.lease, seconds: Int64(granted.ttl))
        case .leaseRevoked(let revoked): .ended(revoked.lease)
        case .snapshotRestored: .replaced
        default: nil
        }
    }
}
