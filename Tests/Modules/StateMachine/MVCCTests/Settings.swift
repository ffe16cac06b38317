// Settings.swift: how many seeds the tests of this module use (see Tests/long.sh).

import Foundation

enum Settings {
    private static let environment = ProcessInfo.processInfo.environment

    /// The seeds for a random test: the first `count` by default.
    static func seeds(_ count: Int) -> Range<UInt64> {
        let first = environment["ETCD_TEST_FIRST_SEED"].flatMap(UInt64.init) ?? 1
        return first..<(first + UInt64(environment["ETCD_TEST_SEEDS"].flatMap(Int.init) ?? count))
    }

    static let isLong = environment["ETCD_TEST_LONG"] != nil
}
