// TemporaryDirectory.swift: scratch space on the real disk for one test.

package import Foundation

/// Starts out empty, and is deleted with its contents when the last reference goes away.
package final class TemporaryDirectory: Sendable {
    package let url = FileManager.default.temporaryDirectory.appending(path: "etcd-test-\(UUID())")
    package var path: String { url.path }

    package init() throws { try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true) }

    deinit { try? FileManager.default.removeItem(at: url) }

    /// The full path for `name`, which doesn't have to exist yet.
    package subscript(name: String) -> String { "\(path)/\(name)" }

    /// The sorted file names in a subdirectory, or none if it doesn't exist.
    package func list(_ name: String) -> [String] {
        ((try? FileManager.default.contentsOfDirectory(atPath: self[name])) ?? []).sorted()
    }
}
