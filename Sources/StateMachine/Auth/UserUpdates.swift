// UserUpdates.swift: merging the ranges of users again after a change, in steps.
//
// A role can have a million users, and a user thousands of roles. So that a member stays responsive, the entry of a
// change is applied in steps, which can end after each user and after each permission. Later entries wait for it.
//
// The permissions of each role are sorted already, so a `GradualMerge` of a user's roles returns them in the order that its
// ranges need (Permissions.swift).
//
// BETWEEN TWO STEPS, the member checks requests, and each user has either all of its old ranges or all of its new ones.
// The auth revision increases only with the last step. A write that is proposed before it may have been checked with the
// old ranges, but it also carries the old revision, and all members reject it.
//
// READ NEXT  Records.swift

internal import Bytes
import Containers
internal import EtcdAPI
internal import Protobuf

/// How far the users are updated.
struct UserUpdate {
    /// Nil if all users need their ranges, because they were read from the database.
    let change: Auth.Change?
    /// The next user to visit, or nil at the end.
    fileprivate var next: Records<User>.Place?
    /// The merge for that user, once it has begun.
    fileprivate var merge: Merge?

    init(after change: Auth.Change?, of users: Records<User>) {
        self.change = change
        next =
            switch change {
            case .user(let name): users.find(name.view)
            case .permissions, .deletedRole, nil: users.first
            case .newRole, .enabled, .disabled: nil
            }
    }

    var isFinished: Bool { next == nil }
}

/// The results of the latest merges. Many users often have the same roles, and then share their ranges.
struct SharedRanges {
    private var ranges: [[ByteSlice]: UserRanges] = [:]
    private var size = 0

    fileprivate subscript(roles: [ByteSlice]) -> UserRanges? { ranges[roles] }

    /// Forgets all earlier results after about a thousand, or sooner if they are large.
    fileprivate mutating func add(_ new: UserRanges, for roles: [ByteSlice]) {
        if size > 100_000 { self = SharedRanges() }
        size += 100 + roles.count + new.count
        ranges[roles] = new
    }
}

extension Auth {
    /// Updates the next users, with about `budget` work. Returns those that have lost a deleted role.
    mutating func step(_ update: inout UserUpdate, budget: Int) -> [ByteSlice] {
        var revoked: [ByteSlice] = []
        let start = work
        while let place = update.next, work - start < max(1, budget) {
            if update.merge == nil {
                beginUpdate(of: place, &update, &revoked)
            } else if let cost = update.merge?.step(roles) {
                work += cost
            } else if let ranges = update.merge.take()?.ranges {
                users[place].ranges = ranges
                shared.add(ranges, for: users[place].roles)
            }
            guard update.merge == nil else { continue }
            update.next = if case .user = update.change { nil } else { users.place(after: place) }
        }
        return revoked
    }

    /// Begins a merge for a user, unless the change does not concern it, or another user has the same roles.
    private mutating func beginUpdate(
        of place: Records<User>.Place, _ update: inout UserUpdate, _ revoked: inout [ByteSlice]
    ) {
        work += 1
        switch update.change {
        case .permissions(let role): guard users[place].has(role) else { return }
        case .deletedRole(let role):
            guard users[place].revoke(role) else { return }
            revoked.append(users[place].name)
            work += 10
        default: break
        }
        // The old ranges are freed, unless another user shares them.
        work += users[place].size / 64 + users[place].ranges.count / 64
        if let ranges = shared[users[place].roles] {
            users[place].ranges = ranges
        } else {
            update.merge = Merge(of: users[place].roles)
        }
    }
}

/// The merge of the permissions of some roles.
private struct Merge {
    /// The roles whose permissions are not in `permissions` yet.
    private var roles: ArraySlice<ByteSlice>
    private var permissions = GradualMerge<AuthPermission>()
    private(set) var ranges = UserRanges()

    init(of roles: [ByteSlice]) { self.roles = roles[...] }

    /// Looks up one role or moves one permission. Returns the work, or nil if `ranges` is complete.
    mutating func step(_ all: Records<Role>) -> Int? {
        if let name = roles.popFirst() {
            permissions.add(all[name.view]?.permissions ?? [])
            return 2 + name.count >> 10
        }
        switch permissions.step(by: { $0.key < $1.key }) {
        case .moved(let permission): return 1 + permission.size >> 10
        case .next(let permission):
            ranges.add(permission)
            return 1 + permission.size >> 10
        case .finished: return nil
        }
    }
}
