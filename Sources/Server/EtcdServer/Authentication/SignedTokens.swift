// SignedTokens.swift: auth tokens that a member can verify without storing them (JSON Web Tokens, RFC 7519).
//
// A JWT says who the user is, and carries a signature so that clients can't forge or alter it. It has three Base64
// parts: the header, the claims and the signature.
//
//     eyJhbGciOiJFUzI1NiIsInR5cCI6IkpXVCJ9 . eyJleHAiOjE3... . q7Rv0XsK...
//     {"alg":"ES256","typ":"JWT"}            |                 signature of everything before the last dot
//                                            {"exp":1767052800,"revision":7,"username":"alice"}
//
// Every member is configured with the same key, so a token works on any of them and survives restarts:
//
//     --auth-token jwt,sign-method=ES256,priv-key=FILE,pub-key=FILE,ttl=10m
//
// The catch is that there's nothing to delete if you want to revoke a token. Instead, it records the auth revision,
// which goes up whenever users or roles change (Auth/Auth.swift), and a token with an outdated revision can no longer
// access keys. As in etcd, root-only calls still accept it.
//
// READ NEXT  PeerTraffic/PeerMessages.swift

internal import Bytes
internal import Disk
internal import EtcdAPI
internal import Files
internal import GoText
internal import JSON
internal import Member
internal import ServerSettings
internal import TLS

/// Issues and verifies JWTs with the algorithm and key from `--auth-token`.
struct SignedTokens: Sendable {
    private static let maxKeyFileBytes = 1 << 20
    private static let nanosecondsPerSecond: Int64 = 1_000_000_000

    private let method: SignatureMethod
    private let signer: Signer
    private let lifetimeNanoseconds: Int64

    /// Parses the options that follow `jwt,` and loads the key files.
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
                // The HMAC methods sign and verify with one shared secret. We don't need the public key file, but etcd
                // refuses to start if it's named and missing, so we do too.
                if let publicFile { _ = try FileSystem().contents(of: publicFile, limit: Self.maxKeyFileBytes) }
                let secret = try FileSystem().contents(of: file, limit: Self.maxKeyFileBytes)

                // With an empty secret, anyone could forge tokens.
                guard !secret.isEmpty else { throw SettingsError("auth: missing key data") }
                signer = try Signer(method, secret: secret)
            case (let file?, let publicFile):
                // The private key can both sign and verify. Load the public key anyway, so the operator finds out now
                // if it's unusable. We don't check that the two keys match.
                if let publicFile { _ = try Signer(method, publicKey: publicFile) }
                signer = try Signer(method, privateKey: file)
            case (nil, let file?) where !method.rawValue.hasPrefix("HS"):
                signer = try Signer(method, publicKey: file)
            default: throw SettingsError("auth: missing key data")
            }
        } catch { throw (error as? SettingsError) ?? SettingsError("--auth-token: \(error)") }
    }

    /// Issues a token for a successful login. Returns nil if this member only has the public key.
    func sign(_ login: LogIn) -> ByteSlice? {
        var json = JSONWriter(escaping: .asGo)
        json.beginObject()
        json.key("exp")

        // Convert to seconds before adding. The TTL may be centuries, which could overflow a sum of nanoseconds.
        // Unlike etcd, we count from the next whole second, or a token with a short TTL could expire right away.
        let nextSecond = SystemClock.wallNanoseconds / Self.nanosecondsPerSecond + 1
        json.number(nextSecond + lifetimeNanoseconds / Self.nanosecondsPerSecond)
        json.key("revision")
        json.number(login.revision)
        json.key("username")
        json.string(login.user)
        json.endObject()

        // Sign the encoded header and claims together, so neither can be changed, and append the signature.
        let header = ByteSlice(utf8: "{\"alg\":\"\(method.rawValue)\",\"typ\":\"JWT\"}")
        let claims = json.finish()
        let text = ByteSlice(utf8: Self.encode(header) + "." + Self.encode(ByteSlice(copying: claims.view)))
        return signer.sign(text.view).map { ByteSlice(utf8: text.lossyText + "." + Self.encode($0)) }
    }

    /// Returns the token's user and auth revision, or `.invalid` if it's malformed, forged, expired or not yet valid.
    /// Whether the revision is current is checked later, along with the user's permissions.
    func verify(_ token: ByteSlice) -> Credentials {
        // The token must name the algorithm we were configured with. If we let the token choose, an attacker could pick
        // a weaker one, or "none". Then we verify the signature over everything before the last dot, and only parse the
        // claims once we know they're authentic.
        let parts = token.lossyText.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 3 else { return .invalid }
        guard let header = Self.object(parts[0]), header["alg"] == .string(method.rawValue) else { return .invalid }
        guard let signature = Self.decode(parts[2]),
            signer.isValid(signature.view, for: token.prefix(token.count - parts[2].utf8.count - 1).view)
        else { return .invalid }

        guard let claims = Self.object(parts[1]), case .string(let user) = claims["username"] else { return .invalid }
        guard let revision = Self.number(claims["revision"]), revision >= 0 else { return .invalid }

        // Check the expiration ("exp") and not-before ("nbf") times against this member's wall clock. Both are
        // optional, but must be numbers if present. A token is no longer valid in the second that "exp" names.
        let now = Double(SystemClock.wallNanoseconds / Self.nanosecondsPerSecond)
        if let claim = claims["exp"] {
            guard let expiration = Self.number(claim), now < expiration else { return .invalid }
        }
        if let claim = claims["nbf"] {
            guard let notBefore = Self.number(claim), now >= notBefore else { return .invalid }
        }
        return .signed(ByteSlice(utf8: user), revision: UInt64(exactly: revision.rounded(.down)) ?? 0)
    }

    // MARK: Encoding

    private static func object(_ text: Substring) -> JSONValue? {
        decode(text).flatMap { try? JSONValue(parsing: $0.view) }
    }

    private static func number(_ value: JSONValue?) -> Double? {
        if case .number(let text) = value { Double(text) } else { nil }
    }

    /// Encodes as base64url, which uses `-` and `_` instead of `+` and `/`, without padding.
    private static func encode(_ bytes: ByteSlice) -> String {
        var text = ""
        for character in Base64.encode(bytes.view) where character != "=" {
            switch character {
            case "+": text.append("-")
            case "/": text.append("_")
            default: text.append(character)
            }
        }
        return text
    }

    /// Decodes base64url by converting it to standard Base64. Returns nil if it's malformed.
    private static func decode(_ text: Substring) -> ByteSlice? {
        var plain = ""
        for character in text {
            switch character {
            case "+", "/", "=": return nil
            case "-": plain.append("+")
            case "_": plain.append("/")
            default: plain.append(character)
            }
        }
        while plain.utf8.count % 4 != 0 { plain += "=" }
        return try? Base64.decode(ByteSlice(utf8: plain))
    }
}

extension Settings {
    /// Parses `--auth-token` and loads any key files it names.
    func tokens() throws(SettingsError) -> Authenticator.Kind {
        let parts = authToken.split(separator: ",", omittingEmptySubsequences: false)
        var options: [String: String] = [:]
        for part in parts.dropFirst() {
            let nameAndValue = part.split(separator: "=", omittingEmptySubsequences: false).map(String.init)
            guard nameAndValue.count == 2, options.updateValue(nameAndValue[1], forKey: nameAndValue[0]) == nil else {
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
