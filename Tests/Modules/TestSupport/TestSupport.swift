// TestSupport.swift: the conditions and paths that all Swift tests share.
//
// A plain `swift test` skips tests that need third-party tools or a release build, so it passes in a fresh clone and
// finishes in minutes. The pure layers' tests use this module on macOS too, so it can't depend on the System layer.
//
// READ NEXT  test_modules.py and test_modules_in_depth.py, which run them.

package import Foundation
package import Testing

extension Trait where Self == ConditionTrait {
    /// The test needs a third-party tool such as etcd, protoc or openssl. It only runs in `Tests/run.sh all`, which
    /// installs them and treats a missing one as a failure.
    package static var needsOtherPrograms: Self {
        .enabled(if: ProcessInfo.processInfo.environment["ETCD_OTHER_PROGRAMS"] != nil, "runs in `Tests/run.sh all`")
    }

    /// The test is too slow for the debug build, so CI skips it and `Tests/run.sh all modules` runs it. For a test that
    /// guards against data loss, use `isOptimized` to pick fewer seeds instead.
    package static var needsOptimizer: Self { .enabled(if: isOptimized, "runs in the optimized build") }
}

/// The repository's root directory.
package let checkout = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "../../..").standardized

/// Whether this is a release build.
package let isOptimized = !_isDebugAssertConfiguration()

/// Whether benchmarks run at full size and print their times. ETCD_BENCH=1 enables this, but fails in a debug build.
package var benchmarksAreFull: Bool {
    guard ProcessInfo.processInfo.environment["ETCD_BENCH"] != nil else { return false }
    if !isOptimized { Issue.record("a benchmark needs the optimizer: use `swift test -c release`") }
    return isOptimized
}

/// The path of one of our programs, from the same build as the running tests.
package func builtProgram(_ name: String) -> String {
    URL(fileURLWithPath: CommandLine.arguments[0]).deletingLastPathComponent().appendingPathComponent(name).path
}

/// Strips `//` comments, so a test that searches source code doesn't depend on how they're worded.
package func withoutComments(_ source: String) -> String {
    source.split(separator: "\n").filter { !$0.drop(while: \.isWhitespace).hasPrefix("//") }
        .map { $0.components(separatedBy: "  //")[0] }.joined(separator: "\n")
}
