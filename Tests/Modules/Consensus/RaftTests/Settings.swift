// Settings.swift: the environment variables of these tests. Tests/long.sh explains most of them.

import Foundation
import TestSupport

enum Settings {
    private static let environment = ProcessInfo.processInfo.environment
    /// Whether benchmarks run at full size.
    static let isBenchmark = benchmarksAreFull
    /// The directory for the complete output of benchmarks.
    static let benchmarkDirectory = environment["ETCD_BENCH_DIR"]
    /// The number of seeds for random tests.
    static let seeds = Int(environment["ETCD_TEST_SEEDS"] ?? "") ?? 40
    static let firstSeed = UInt64(environment["ETCD_TEST_FIRST_SEED"] ?? "") ?? 1

    /// The directory of this file, which also contains the scripts.
    static let directory = URL(filePath: #filePath).deletingLastPathComponent()

    /// The directory of the public scripts: ETCD_RAFT_SCRIPTS, or `shared/raft-scripts` in a parent directory.
    static let conformanceDirectory: URL? = {
        if let path = environment["ETCD_RAFT_SCRIPTS"] { return existing(URL(filePath: path)) }
        var parent = checkout
        for _ in 0..<6 {
            if let found = existing(parent.appending(path: "shared/raft-scripts")) { return found }
            parent.deleteLastPathComponent()
        }
        return nil
    }()

    private static func existing(_ url: URL) -> URL? {
        FileManager.default.fileExists(atPath: url.path) ? url : nil
    }
}
