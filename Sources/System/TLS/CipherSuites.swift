// CipherSuites.swift: cipher suites by the names in etcd's flags.
//
// An operator writes `--cipher-suites TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256`, which is the name in the public registry
// and in Go. OpenSSL has different names, such as ECDHE-RSA-AES128-GCM-SHA256. This file translates them. It knows
// exactly the suites that Go knows, so it accepts the same configurations as etcd.
//
// TLS 1.3 has only three suites. All of them are secure and always enabled, so the list applies only to TLS 1.2, and
// their names are accepted but have no effect. The same goes for the suites that Go still knows but OpenSSL 3 doesn't
// support (RC4 and 3DES). A list with only such names allows nothing for TLS 1.2, so it leaves just TLS 1.3.
//
// READ NEXT  Certificate.swift

/// A cipher suite that `--cipher-suites` can name.
package struct CipherSuite: Hashable, Sendable {
    /// The name in Go and in etcd's flags.
    package let name: String
    /// Nil if the suite isn't one that OpenSSL supports for TLS 1.2.
    let openSSLName: String?

    /// Nil if there is no suite with this name.
    package static func named(_ name: String) -> CipherSuite? {
        guard let entry = knownSuites.first(where: { $0.name.utf8.elementsEqual(name.utf8) }) else { return nil }
        return CipherSuite(name: name, openSSLName: entry.openSSLName)
    }

    private static let knownSuites: [(name: String, openSSLName: String?)] = [
        ("TLS_AES_128_GCM_SHA256", nil),
        ("TLS_AES_256_GCM_SHA384", nil),
        ("TLS_CHACHA20_POLY1305_SHA256", nil),
        ("TLS_RSA_WITH_RC4_128_SHA", nil),
        ("TLS_RSA_WITH_3DES_EDE_CBC_SHA", nil),
        ("TLS_RSA_WITH_AES_128_CBC_SHA", "AES128-SHA"),
        ("TLS_RSA_WITH_AES_256_CBC_SHA", "AES256-SHA"),
        ("TLS_RSA_WITH_AES_128_CBC_SHA256", "AES128-SHA256"),
        ("TLS_RSA_WITH_AES_128_GCM_SHA256", "AES128-GCM-SHA256"),
        ("TLS_RSA_WITH_AES_256_GCM_SHA384", "AES256-GCM-SHA384"),
        ("TLS_ECDHE_ECDSA_WITH_RC4_128_SHA", nil),
        ("TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA", "ECDHE-ECDSA-AES128-SHA"),
        ("TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA", "ECDHE-ECDSA-AES256-SHA"),
        ("TLS_ECDHE_RSA_WITH_RC4_128_SHA", nil),
        ("TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA", nil),
        ("TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA", "ECDHE-RSA-AES128-SHA"),
        ("TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA", "ECDHE-RSA-AES256-SHA"),
        ("TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256", "ECDHE-ECDSA-AES128-SHA256"),
        ("TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256", "ECDHE-RSA-AES128-SHA256"),
        ("TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "ECDHE-RSA-AES128-GCM-SHA256"),
        ("TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "ECDHE-ECDSA-AES128-GCM-SHA256"),
        ("TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "ECDHE-RSA-AES256-GCM-SHA384"),
        ("TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "ECDHE-ECDSA-AES256-GCM-SHA384"),
        ("TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-RSA-CHACHA20-POLY1305"),
        ("TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-ECDSA-CHACHA20-POLY1305"),
        // Go's older names for the last two, which etcd still accepts.
        ("TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305", "ECDHE-RSA-CHACHA20-POLY1305"),
        ("TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", "ECDHE-ECDSA-CHACHA20-POLY1305"),
    ]

    /// The suites that Go offers for TLS 1.2 by default. All of them have forward secrecy.
    static let openSSLDefaults =
        "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384:"
        + "ECDHE-RSA-AES256-GCM-SHA384:ECDHE-ECDSA-CHACHA20-POLY1305:ECDHE-RSA-CHACHA20-POLY1305:"
        + "ECDHE-ECDSA-AES128-SHA:ECDHE-RSA-AES128-SHA:ECDHE-ECDSA-AES256-SHA:ECDHE-RSA-AES256-SHA"
}

/// The TLS versions that can be configured.
package enum TLSVersion: String, Hashable, Sendable, Comparable, CaseIterable {
    case tls12 = "TLS1.2"
    case tls13 = "TLS1.3"

    /// The version number in TLS messages. It continues SSL's numbering, so TLS 1.2 is 3.3 and TLS 1.3 is 3.4.
    var wireNumber: Int32 { self == .tls12 ? 0x0303 : 0x0304 }
    package static func < (left: TLSVersion, right: TLSVersion) -> Bool { left.wireNumber < right.wireNumber }
}
