// TestSupport.swift: the conditions and paths that all Swift tests share.
//
// A plain `swift test` skips tests that need third-party tools or a release build, so it passes in a fresh clone and
// finishes in minutes. The pure layers' tests use this module too, so it can't depend on the System layer.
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

    /// The test needs something that macOS lacks, such as /proc or one of the extensions in portable.c.
    package static var needsLinux: Self { .enabled(if: usesLinuxExtensions, "needs Linux") }
}

#if os(Linux)
    /// False on macOS, and when a test run imitates it.
    package let usesLinuxExtensions = ProcessInfo.processInfo.environment["PORTABLE_SYSTEM_CALLS"] != "1"
    private let testBinary = URL(filePath: CommandLine.arguments[0])
#else
    package let usesLinuxExtensions = false
    /// On macOS, the tests are a bundle that another executable loads.
    private let testBinary = Bundle(for: TemporaryDirectory.self).bundleURL
#endif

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
    testBinary.deletingLastPathComponent().appendingPathComponent(name).path
}

/// Runs `body` on a thread with a quarter of the stack that the server's threads have. That leaves a safe margin, but
/// it's more than the 512 KiB that a test gets on macOS.
package func withLargeStack<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
    try await withCheckedThrowingContinuation { continuation in
        let thread = Thread { continuation.resume(with: Result(catching: body)) }
        thread.stackSize = 2 << 20
        thread.start()
    }
}

/// Strips `//` comments, so a test that searches source code doesn't depend on how they're worded.
package func withoutComments(_ source: String) -> String {
    source.split(separator: "\n").filter { !$0.drop(while: \.isWhitespace).hasPrefix("//") }
        .map { $0.components(separatedBy: "  //")[0] }.joined(separator: "\n")
}
