// TestConditions.swift: marks the tests that `swift test` leaves out, so that it passes in a new clone, and in minutes.
//
// READ NEXT  Tests/test_modules.py and Tests/test_modules_in_depth.py, which run them.

internal import Foundation
package import Testing

extension Trait where Self == ConditionTrait {
    /// It needs etcd, protoc, openssl or another program that the build does not need. `Tests/run.sh all` installs them,
    /// and a program that is missing then is a failure.
    package static var needsOtherPrograms: Self {
        .enabled(if: ProcessInfo.processInfo.environment["ETCD_OTHER_PROGRAMS"] != nil, "runs in `Tests/run.sh all`")
    }

    /// It takes more than three seconds in a debug build. `Tests/run.sh all` and `swift test -c release` run it.
    package static var needsOptimizer: Self {
        #if DEBUG
            .enabled(if: false, "runs in a release build")
        #else
            .enabled(if: true)
        #endif
    }
}
