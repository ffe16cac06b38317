// SignedTokens.swift: tokens that a member can check without having stored them (JSON Web Tokens, RFC 7519).
//
//     eyJhbGciOiJFUzI1NiIsInR5cCI6IkpXVCJ9 . eyJleHAiOjE3... . q7Rv0XsK...
//     {"alg":"ES256","typ":"JWT"}            |                 signature of everything before the last dot
//                                            {"exp":1767052800,"revision":7,"username":"alice"}
//
// All members have the same public key, so a token is valid on each of them, also after a restart. It cannot be
// revoked. But it contains the auth revision, which increases with each change of users or roles (Auth/Auth.swift).
// After such a change, it gives no access to keys any more. As in etcd, calls that only root may make still accept it.
//
//     --auth-token jwt,sign-method=ES256,priv-key=FILE,pub-key=FILE,ttl=10m
//
// The algorithm in a token must be the one of this flag. Otherwise an attacker could choose a weaker one, or "none".
//
// READ NEXT  WatchService.swift

internal import Bytes
internal import Disk
internal import EtcdAPI
internal import Files
internal import GoText
internal import JSON
internal import Member
internal import ServerSettings
internal import TLS

struct SignedTokens: Sendable {
    private let method: SignatureMethod
    private let signer: Signer
    private let lifetimeNanoseconds: Int64

    /// Reads the options after `jwt,` and the keys.
    init(_ options: [String: String]) throws(SettingsError) {
        let options = options.filter { !$0.value.isEmpty }
        guard let method = options["sign-method"].flatMap({ SignatureMethod(rawValue: $0) }),
            let lifetime = GoValues.duration(options["ttl"] ?? "5m")
        else { throw SettingsError("auth: invalid auth options") }
        self.method = method
        lifetimeNanoseconds = lifetime
        do {
            switch (options["priv-key"], options["pub-key"]) {
            case (let file?, let publicFile) where method.rawValue.hasPrefix("HS"):
                // The secret is enough, but etcd also exits if the other file does not exist.
                if let publicFile { _ = try FileSystem().contents(of: publicFile, limit: 1 << 20) }
                let secret = try FileSystem().contents(of: file, limit: 1 << 20)
                // With an empty secret, every client could sign tokens.
                guard !secret.isEmpty else { throw SettingsError("auth: missing key data") }
                signer = try Signer(method, secret: secret)
            case (let file?, let publicFile):
                // The private key is enough, but a wrong public key is a mistake that the operator should notice now.
                if let publicFile { _ = try Signer(method, publicKey: publicFile) }
                signer = try Signer(method, privateKey: file)
            case (nil, let file?) where !method.rawValue.hasPrefix("HS"):
                signer = try Signer(method, publicKey: file)
            default: throw SettingsError("auth: missing key data")
            }
        } catch { throw (error as? SettingsError) ?? SettingsError("--auth-token: \(error)") }
    }

    /// Returns nil if this member has only the public key.
    func sign(_ login: LogIn) -> ByteSlice? {
        var json = JSONWriter(escaping: .asGo)
        json.beginObject()
        json.key("exp")
        // The sum of the nanoseconds could overflow, because a lifetime of centuries is allowed.
        json.number(SystemClock.wallNanoseconds / 1_000_000_000 + lifetimeNanoseconds / 1_000_000_000)
        json.key("revision")
        json.number(login.revision)
        json.key("username")
        json.string(login.user)
        json.endObject()
        let head = ByteSlice(utf8: "{\"alg\":\"\(method.rawValue)\",\"typ\":\"JWT\"}")
        let claims = json.finish()
        let text = ByteSlice(utf8: Self.encode(head) + "." + Self.encode(ByteSlice(copying: claims.view)))
        return signer.sign(text.view).map { ByteSlice(utf8: text.lossyText + "." + Self.encode($0)) }
    }

    /// Checks the signature and the date of a token.
    func verify(_ token: ByteSlice) -> Credentials {
        let parts = token.lossyText.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 3, let head = Self.object(parts[0]), head["alg"] == .string(method.rawValue),
            let signature = Self.decode(parts[2]),
            signer.isValid(signature.view, for: token.prefix(token.count - parts[2].utf8.count - 1).view),
            let claims = Self.object(parts[1]), case .string(let user) = claims["username"],
            let revision = Self.number(claims["revision"]), revision >= 0
        else { return .invalid }
        // As in etcd, a token is valid until the end of the second `exp`.
        let now = Double(SystemClock.wallNanoseconds / 1_000_000_000)
        if claims["exp"] != nil, Self.number(claims["exp"]).map({ now > $0 }) ?? true { return .invalid }
        if claims["nbf"] != nil, Self.number(claims["nbf"]).map({ now < $0 }) ?? true { return .invalid }
        return .signed(ByteSlice(utf8: user), revision: UInt64(exactly: revision.rounded(.down)) ?? 0)
    }

    // MARK: Encoding

    private static func object(_ text: Substring) -> JSONValue? {
        decode(text).flatMap { try? JSONValue(parsing: $0.view) }
    }

    private static func number(_ value: JSONValue?) -> Double? {
        if case .number(let text) = value { Double(text) } else { nil }
    }

    /// Base64 with `-` and `_`, and without padding.
    private static func encode(_ bytes: ByteSlice) -> String {
        String(Base64.encode(bytes.view).compactMap { $0 == "=" ? nil : $0 == "+" ? "-" : $0 == "/" ? "_" : $0 })
    }

    private static func decode(_ text: Substring) -> ByteSlice? {
        guard !text.contains(where: { "+/=".contains($0) }) else { return nil }
        var plain = String(text.map { $0 == "-" ? "+" : $0 == "_" ? "/" : $0 })
        while plain.utf8.count % 4 != 0 { plain += "=" }
        return try? Base64.decode(ByteSlice(utf8: plain))
    }
}

extension Settings {
    /// Reads the value of `--auth-token` and the keys that it names.
    func tokens() throws(SettingsError) -> LogIns.Kind {
        let parts = authToken.split(separator: ",", omittingEmptySubsequences: false)
        var options: [String: String] = [:]
        for part in parts.dropFirst() {
            let pair = part.split(separator: "=", omittingEmptySubsequences: false).map(String.init)
            guard pair.count == 2, options.updateValue(pair[1], forKey: pair[0]) == nil else {
                throw SettingsError("auth: invalid auth options")
            }
        }
        switch parts[0] {
        case "simple": return .simple
        case "jwt": return .signed(try SignedTokens(options))
        case "": return .none
        default: throw SettingsError("auth: invalid auth options")
        }
    }
}
