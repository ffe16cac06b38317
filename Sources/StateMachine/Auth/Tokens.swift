// Tokens.swift: the auth tokens that clients use in place of a password.
//
// Checking a password takes 50 ms of CPU time, because the hash function is deliberately slow to hold back brute-force
// attacks (Bcrypt.swift). We can't afford that on every request, so a client logs in once and gets a token to use from
// then on. A simple token is a random string plus the log index just before the entry that created it:
//
//     client --Authenticate alice, "secret"--> member 1 --> entry 41: log in alice, with "qTxkWvBzmfHsyRpL"
//            <--------- qTxkWvBzmfHsyRpL.40 ---
//     client --Range, token qTxkWvBzmfHsyRpL.40--> member 2, which has applied entry 41, too
//
// Every member stores the token when it applies that entry, so the client can use it anywhere in the cluster. But a
// member that's behind may see the token before the entry. The index tells it which entry to wait for before accepting
// or rejecting the token (Member/Requests/Callers.swift).
//
// A token expires after five minutes without use (`--auth-token-ttl`). Expiry isn't replicated: each member counts only
// the requests it receives itself. Tokens are kept in memory only, so clients must log in again after their member
// restarts.
//
// Signed tokens (JWTs) aren't stored here. The server verifies their signatures instead (SignedTokens.swift).
//
// This is the last file in the module. Apply/AuthRules.swift lists the permissions each command requires.
//
// IN ETCD    server/auth/simple_token.go: tokenSimple.

package import Bytes
package import Identifiers

/// The simple tokens this member knows about. All times are in milliseconds.
package struct Tokens {
    private struct Token {
        var user: ByteSlice
        var expires: Int64
    }

    private var known: [ByteSlice: Token] = [:]
    private var now: Int64 = 0
    private var nextSweep: Int64 = 0
    /// How long a token is valid after its last use.
    package var lifetimeMilliseconds: Int64 = 300_000

    var count: Int { known.count }

    /// Updates the current time, and sweeps out expired tokens at most once a second.
    package mutating func advance(toMilliseconds time: Int64) {
        now = time
        guard now >= nextSweep else { return }
        nextSweep = now + 1000
        remove { $0.expires <= time }
    }

    mutating func add(_ token: ByteSlice, for user: ByteSlice) {
        known[token] = Token(user: user, expires: now + lifetimeMilliseconds)
    }

    /// Returns the user a token belongs to, or nil if the token is unknown or has expired (even if not yet swept).
    package func user(of token: ByteSlice) -> ByteSlice? {
        guard let found = known[token], found.expires > now else { return nil }
        return found.user
    }

    /// Resets a token's TTL, counting from `time`. The caller must already have checked that the token is valid.
    package mutating func noteUse(of token: ByteSlice, at time: Int64) {
        known[token]?.expires = time + lifetimeMilliseconds
    }

    /// Returns the index of the log entry that a token claims created it, or nil if it isn't in simple token format.
    package static func index(of token: ByteSlice) -> LogIndex? {
        let parts = token.lossyText.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 2, let previous = UInt64(parts[1]) else { return nil }

        // The token holds the index just before its entry. A client can send any number, so use wrapping addition, or a
        // forged token could crash the server with an overflow.
        return LogIndex(rawValue: previous &+ 1)
    }

    /// Invalidates all of a user's tokens.
    mutating func remove(of user: ByteSlice) { remove { $0.user == user } }

    /// Removes the matching tokens one by one, because `filter` would rehash all the remaining ones.
    private mutating func remove(where shouldRemove: (Token) -> Bool) {
        for token in known.compactMap({ shouldRemove($0.value) ? $0.key : nil }) { known[token] = nil }
    }

    package mutating func removeAll() { known = [:] }
}
