// OtherPrograms.swift: marks the tests that need a program which the build does not need.
//
// `swift test` leaves them out, so it passes in a new clone. `bash Tests/run.sh all` installs etcd, protoc, openssl and
// the others, and runs the files that use this trait. A program that is missing then is a failure.

internal import Foundation
package import Testing

extension Trait where Self == ConditionTrait {
    package static var needsOtherPrograms: Self {
        .enabled(if: ProcessInfo.processInfo.environment["ETCD_OTHER_PROGRAMS"] != nil, "runs in `Tests/run.sh all`")
    }
}
