// GoldenFiles.swift: compares a test's output with a golden file, a checked-in copy of the expected output.
//
// After an intended change, `bash Tests/run.sh refresh` rewrites the golden files so you can review the diff. It uses
// the debug build, so a test with a golden file must not be marked `needsOptimizer`.
//
// This is only for our own output. Recordings of Go etcd show that we're compatible, and must never be refreshed.

package import Foundation
package import Testing

/// Fails the test unless `file` contains exactly `text`. With ETCD_REFRESH=1, updates the file instead.
package func expectGolden(_ text: String, at file: URL, sourceLocation: SourceLocation = #_sourceLocation) throws {
    let actual = Data(text.utf8)
    let golden = try? Data(contentsOf: file)
    if actual == golden { return }

    if ProcessInfo.processInfo.environment["ETCD_REFRESH"] == "1" {
        // Replace the file atomically, since another test may be reading it.
        return try actual.write(to: file, options: .atomic)
    }
    let path = file.path.trimmingPrefix(checkout.path + "/")
    let problem = golden.map { firstDifference(expected: $0, actual: actual) } ?? "is missing."
    Issue.record(
        "\(path) \(problem)\nIf the change is intended, run `bash Tests/run.sh refresh` and review the diff.",
        sourceLocation: sourceLocation)
}

private func firstDifference(expected: Data, actual: Data) -> String {
    let old = expected.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
    let new = actual.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
    let index = zip(old, new).prefix { $0 == $1 }.count
    func line(_ lines: [Data]) -> String {
        index < lines.count ? String(decoding: lines[index], as: UTF8.self) : "(end of file)"
    }
    return "differs at line \(index + 1):\n  expected: \(line(old))\n  actual:   \(line(new))"
}
