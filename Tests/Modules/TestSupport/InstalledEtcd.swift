// InstalledEtcd.swift: locates the Go etcd binaries that the tests compare ours with.
//
// `Tests/run.sh all` installs them, and a test fails if its programs are missing. To compare with another version,
// change `reference`, and the directory in Tests/Processes/harness/servers.py.

internal import Foundation

/// One installed release of Go etcd.
package struct InstalledEtcd: Hashable, Sendable, CustomStringConvertible {
    package let version: String
    private let directory: String

    /// The version that ours is compared with, from Debian 13.
    package static let reference = InstalledEtcd(
        version: "3.5.16",
        directory: (ProcessInfo.processInfo.environment["ETCD_DEBIAN"]
            ?? checkout.appendingPathComponent(".debian").path)
            + "/trixie/usr/bin")
    /// An older version, from Debian 12. It has no `etcdutl`.
    package static let old = InstalledEtcd(version: "3.4.23", directory: "/usr/bin")

    package var server: String { directory + "/etcd" }
    package var etcdctl: String { directory + "/etcdctl" }
    package var etcdutl: String { directory + "/etcdutl" }
    package var description: String { "etcd \(version)" }

    /// Removes spaces after commas, except inside strings. Debian's JSON gateway writes them, but upstream's doesn't.
    package static func withoutSpaces(_ json: [UInt8]) -> [UInt8] {
        var result: [UInt8] = []
        var isInString = false
        var isEscaped = false
        for byte in json {
            if !isInString, byte == UInt8(ascii: " "), result.last == UInt8(ascii: ",") { continue }
            if byte == UInt8(ascii: "\""), !isEscaped { isInString.toggle() }
            isEscaped = byte == UInt8(ascii: "\\") && !isEscaped
            result.append(byte)
        }
        return result
    }
}
