// Permissions.swift: deciding which keys a user can read and write.
//
// A request can span a key range that no single permission covers, even though several do between them, so checking
// permissions one at a time isn't enough. Instead, each user caches the ranges from all their roles, sorted and merged
// wherever they overlap or touch:
//
//     role web      [a ------ f)              [m --------- z)
//     role backup          [e ------------ n)
//     the user      [a ----------------------------------- z)
//     request              [b ------------------------ p)       allowed: the range that contains b ends after p
//
// A check then takes one binary search, no matter how many roles and permissions the user has. That matters because a
// single transaction can need 16,000 checks. As in etcd, we pay for it when an administrator changes a role, by
// rebuilding the ranges of every user who has that role.
//
// IN ETCD    server/auth/range_perm_cache.go.
// READ NEXT  Records.swift

package import Bytes
package import EtcdAPI
internal import Protobuf

/// The user making a request. `name` is a view (borrowed bytes), so a `Caller` must not outlive the name's storage.
package struct Caller: Sendable {
    /// The user's name, or empty if the request has no valid credentials.
    package var name: ByteView
    /// The auth revision at which the user was identified, or 0 if the request has no valid credentials. Simple tokens
    /// and client certificates are valid at any revision, so they use `UInt64.max`. That's replaced with the current
    /// revision when the request is proposed as a log entry.
    package var revision: UInt64

    package init(name: ByteView = ByteView(), revision: UInt64 = 0) {
        self.name = name
        self.revision = revision
    }
}

package enum Access: Sendable {
    case read, write
}

extension Auth {
    /// Returns why the caller can't access these keys, or nil if access is allowed. As in a `RangeRequest`, an empty
    /// `rangeEnd` means just `key`, and a single zero byte means every key from `key` on.
    package func rejection(
        of caller: Caller, _ access: Access, _ key: ByteView, _ rangeEnd: ByteView = ByteView()
    ) -> APIError? {
        if caller.revision == 0 { return .userEmpty }

        // If users or roles have changed since the caller was identified, we can no longer trust the name. The password
        // might have changed, or the user might have been deleted and the name given to someone else. We don't track
        // what changed, so everyone has to retry, even root.
        if caller.revision < revision { return .authOldRevision }
        guard let position = users.find(caller.name) else { return .permissionDenied }

        // The root role can access any key. Everyone else needs permission for the entire range: a request that's only
        // partly covered is denied rather than trimmed.
        if users[position].isRoot { return nil }
        let ranges = access == .read ? users[position].ranges.readable : users[position].ranges.writable
        return ranges.contain(key, rangeEnd) ? nil : .permissionDenied
    }

    /// Returns an error unless the caller has the root role, which is required to administer the cluster. Like etcd's
    /// IsAdminPermitted, this ignores the caller's auth revision. So a signed token (JWT) issued before a password
    /// change still passes until it expires, as long as its user has the root role.
    package func rejectionUnlessRoot(_ caller: Caller) -> APIError? {
        if caller.name.isEmpty { return .userEmpty }
        return users[caller.name]?.isRoot == true ? nil : .permissionDenied
    }

    /// Returns an error unless the caller is an existing user.
    package func rejectionUnlessUser(_ caller: Caller) -> APIError? {
        if caller.name.isEmpty { return .userEmpty }
        return users[caller.name] == nil ? .permissionDenied : nil
    }

    package func has(_ caller: Caller, role: String) -> Bool {
        users[caller.name]?.has(ByteSlice(wire: role)) ?? false
    }

    // MARK: Merging

    /// Computes the merged key ranges for a user who has the named roles.
    func ranges(of names: [ByteSlice]) -> UserRanges {
        // Pool the roles' permissions and sweep through them in order of start key. Thanks to the sort, each one can
        // only overlap the last range built so far, so a single pass merges them all.
        let permissions = names.flatMap { roles[$0.view]?.permissions ?? [] }
        var ranges = UserRanges()
        for permission in permissions.sorted(by: { $0.key < $1.key }) { ranges.add(permission) }
        return ranges
    }

    /// Rebuilds the cached key ranges of every user who matches the predicate.
    mutating func mergeRanges(of isAffected: (User) -> Bool) {
        // As an optimization, merge each combination of roles only once and let its users share the result.
        var merged: [[ByteSlice]: UserRanges] = [:]
        for user in users.all where isAffected(user) {
            let ranges = merged[user.roles] ?? ranges(of: user.roles)
            merged[user.roles] = ranges
            users.update(user.name.view) { $0.ranges = ranges }
        }
    }
}

/// The keys a user can read and write, across all their roles. Write access doesn't imply read access.
struct UserRanges {
    private(set) var readable = KeyRanges()
    private(set) var writable = KeyRanges()

    /// Merges in a permission. Permissions must be added in order of start key.
    mutating func add(_ permission: AuthPermission) {
        guard permission.containsKeys else { return }
        if permission.permType == .read || permission.permType == .readwrite { readable.add(permission) }
        if permission.permType == .write || permission.permType == .readwrite { writable.add(permission) }
    }
}

extension AuthPermission {
    /// Whether this is a valid, nonempty range. False if the key is missing or the range ends at or before its start.
    var containsKeys: Bool { !key.isEmpty && (rangeEnd.isEmpty || rangeEnd == [0] || key < rangeEnd) }
}

/// A set of keys, represented as sorted ranges that neither overlap nor touch.
struct KeyRanges {
    private enum End {
        /// The range stops just short of this key.
        case before(ByteSlice)
        /// The range has no upper bound.
        case open
    }

    private var ranges: [(first: ByteSlice, end: End)] = []

    fileprivate mutating func add(_ permission: AuthPermission) {
        // Convert the API's three kinds of range to one form, so merging can treat them alike. An explicit end is used
        // as is, and a lone zero byte means there's no end. A single key k becomes the range from k up to the next
        // possible key, which is k followed by a zero byte.
        var end = End.before(permission.rangeEnd)
        if permission.rangeEnd.isEmpty { end = .before(ByteSlice(permission.key.array + [0])) }
        if permission.rangeEnd == [0] { end = .open }
        add(permission.key, end)
    }

    /// Adds a range, which must not start before any range added earlier.
    private mutating func add(_ first: ByteSlice, _ end: End) {
        guard let last = ranges.last else { return ranges.append((first, end)) }

        // An unbounded last range already covers anything that starts later.
        guard case .before(let lastEnd) = last.end else { return }

        // If there's a gap, as between [a, c) and [d, f), start a new range. Ranges that only touch, like [a, c) and
        // [c, f), must be merged, or we'd deny a request for [b, e) even though all its keys are permitted.
        if lastEnd < first { return ranges.append((first, end)) }

        // The two overlap or touch, so keep whichever end is later. Adding [b, c) mustn't shrink [a, f).
        if case .before(let limit) = end, limit <= lastEnd { return }
        ranges[ranges.count - 1].end = end
    }

    /// Whether every key in the requested range is in the set. `rangeEnd` is encoded as in a `RangeRequest`.
    func contain(_ key: ByteView, _ rangeEnd: ByteView) -> Bool {
        // There's a forbidden key between any two of our ranges, so the request has to fit inside one of them. The only
        // candidate is the last range that starts at or before `key`.
        let count = ranges.countLeading { $0.first.view <= key }
        guard count > 0 else { return false }

        // An unbounded candidate covers the request. Otherwise the request must be bounded too, and both start and end
        // within the candidate. For a single key, the empty `rangeEnd` sorts before everything, so only `key` matters.
        guard case .before(let limit) = ranges[count - 1].end else { return true }
        let isOpen = rangeEnd.count == 1 && rangeEnd[0] == 0
        return !isOpen && key < limit.view && rangeEnd <= limit.view
    }
}
