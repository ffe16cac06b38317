// DirectoryTests.swift: this server and etcd use the same data directory, one after the other.

import Foundation
import ServerProcess
import TestSupport
import Testing

extension Processes {
    @Suite("Sharing a data directory with etcd", .needsOtherPrograms)
    struct DirectoryTests {
        /// Writes new keys and new versions of keys, deletes some, and creates a deleted key again.
        private func fill(_ server: ServerProcess, _ round: Int) throws {
            try server.put((0..<30).map { ("r\(round)/key\($0)", "value \($0)") })
            try server.put((0..<10).map { ("r\(round)/key\($0)", "newer \($0)") })
            try server.etcdctl("del", "r\(round)/key2", "r\(round)/key25")
            try server.etcdctl("put", "r\(round)/key20", "back again")
        }

        /// The current revision, taken from a response header.
        private func revision(_ server: ServerProcess) throws -> Int {
            let text = try server.etcdctl("get", "nothing", "-w", "json")
            let tail = try #require(text.range(of: "\"revision\":").map { text[$0.upperBound...] })
            return try #require(Int(tail.prefix { $0.isNumber }))
        }

        /// Sequences of binaries that take turns running on one data directory.
        static let orders: [[String]] = [
            [Program.ours, Program.real, Program.ours, Program.real],
            [Program.real, Program.ours, Program.real, Program.ours],
            [Program.old, Program.ours, Program.ours],
        ]

        @Test("our server and etcd can take turns on a data directory, and get the same hash", arguments: orders)
        func takingTurnsPreservesHash(programs: [String]) throws {
            let scratch = try TemporaryDirectory()
            var hash: String?
            for (round, program) in programs.enumerated() {
                let server = try ServerProcess.atOldVersion(program, in: scratch, flags: ["--snapshot-count", "40"])
                if let hash { #expect(try server.hash() == hash, "\(program)") }
                try fill(server, round)
                if round == 1 { try server.etcdctl("compact", "\(try revision(server) - 5)") }
                #expect(try server.etcdctl("get", "r\(round)/key20", "--print-value-only") == "back again\n")
                hash = try server.hash()
                #expect(server.stop().status == SIGTERM)
            }
            #expect(scratch.list("data/member/snap").contains { $0.hasSuffix(".snap") })
        }

        @Test(
            "our server and etcd can take turns after kill -9, when the database lags behind the WAL",
            arguments: orders.prefix(2))
        func takingTurnsAfterKill(programs: [String]) throws {
            let scratch = try TemporaryDirectory()
            var hash: String?
            for (round, program) in programs.enumerated() {
                let server = try ServerProcess.atOldVersion(program, in: scratch, flags: ["--snapshot-count", "40"])
                if let hash { #expect(try server.hash() == hash, "\(program)") }
                try fill(server, round)
                hash = try server.hash()
                #expect(server.stop(SIGKILL).bySignal)
            }
        }

        /// Commands that store something other than keys, each with the query that lists it.
        static let commandsAndQueries = [
            (["lease", "grant", "1000"], ["lease", "list"]),
            (["user", "add", "root:x"], ["user", "list"]),
        ]

        @Test("leases and users survive switching between etcd and our server", arguments: commandsAndQueries)
        func leasesAndUsersSurvive(command: [String], query: [String]) throws {
            // The 25 puts only trigger a snapshot with the lower count.
            for count in ["1000", "10"] {
                let scratch = try TemporaryDirectory()
                var expected: String?
                for program in [Program.real, Program.ours, Program.real] {
                    let server = try ServerProcess.atOldVersion(
                        program, in: scratch, flags: ["--snapshot-count", count])
                    if expected == nil {
                        try server.etcdctl(command[0], command[1], command[2])
                        try server.put((0..<25).map { ("a\($0)", "1") })
                    }
                    let list = try server.etcdctl(query[0], query[1])
                    #expect(list == expected ?? list && list.count > 4, "\(program): \(list)")
                    expected = list
                    server.stop()
                }
            }
        }

        /// Creates a data directory, applies `change` to it, and returns the logs of a server that then fails to start.
        private func failure(after change: (TemporaryDirectory) throws -> Void) throws -> String {
            let scratch = try TemporaryDirectory()
            let first = try ServerProcess(Program.ours, in: scratch)
            try first.etcdctl("put", "a", "1")
            first.stop()
            try change(scratch)
            let second = try ServerProcess(Program.ours, in: scratch, waits: false)
            #expect(second.process.waitForExit().status == 1)
            return second.log
        }

        @Test("a corrupt database, a truncated WAL or a newer cluster version fails startup with a specific error")
        func corruptDirectoryFailsStartup() throws {
            let database = "data/member/snap/db"
            let notDatabaseError = try failure { scratch in
                try String(repeating: "not a database ", count: 3000)
                    .write(toFile: scratch[database], atomically: false, encoding: .utf8)
            }
            #expect(notDatabaseError.contains("/\(database): page 0, byte 16: neither page 0 nor page 1 begins like"))

            // Truncate the WAL within its opening records, and then before its first entry is complete.
            let tornRecordError = try failure { scratch in
                let log = try #require(scratch.list("data/member/wal").first { $0.hasSuffix(".wal") })
                try FileHandle(forUpdating: URL(fileURLWithPath: scratch["data/member/wal/\(log)"])).truncate(
                    atOffset: 50)
            }
            #expect(tornRecordError.contains(".wal, byte ") && tornRecordError.contains("discovery failed"))
            let noEntriesError = try failure { scratch in
                let log = try #require(scratch.list("data/member/wal").first { $0.hasSuffix(".wal") })
                try FileHandle(forUpdating: URL(fileURLWithPath: scratch["data/member/wal/\(log)"])).truncate(
                    atOffset: 100)
            }
            #expect(
                noEntriesError.contains("but the WAL contains no entries")
                    && !noEntriesError.contains("contains no data"))

            // Simulate a directory from a newer etcd release by changing the stored cluster version from 3.7 to 3.8.
            // The length stays the same and data pages have no checksums, so the database is still valid.
            let newerVersionError = try failure { scratch in
                let file = URL(fileURLWithPath: scratch[database])
                var data = try Data(contentsOf: file)
                while let range = data.range(of: Data("clusterVersion3.7.0".utf8)) {
                    data.replaceSubrange(range, with: Data("clusterVersion3.8.0".utf8))
                }
                try data.write(to: file)
            }
            #expect(
                newerVersionError.contains("invalid downgrade; server version is lower than determined cluster version")
            )
        }

        @Test("pointing --data-dir at the member subdirectory logs a warning that suggests the right path")
        func dataDirectoryTooDeep() throws {
            let scratch = try TemporaryDirectory()
            let first = try ServerProcess(Program.ours, in: scratch)
            first.stop()
            #expect(!first.log.contains("found invalid file"))
            let second = try ServerProcess(Program.ours, in: scratch, flags: ["--data-dir", scratch["data/member"]])
            for name in ["snap", "wal"] {
                #expect(second.log.contains("\"found invalid file under data directory\",\"filename\":\"\(name)\""))
            }
            #expect(second.log.contains("start it with --data-dir=\(scratch["data"])\""))
        }

        @Test("the real etcdctl accepts a snapshot from our server")
        func etcdctlAcceptsSnapshot() throws {
            let scratch = try TemporaryDirectory()
            let server = try ServerProcess(Program.ours, in: scratch)
            let value = String(repeating: "z", count: 100_000)
            for number in 0..<20 { try server.etcdctl("put", "key\(number)", value) }
            try server.etcdctl("snapshot", "save", scratch["saved.db"])
            let status = try server.etcdctl("snapshot", "status", scratch["saved.db"], "-w", "json")
            // A new store is at revision 1, and each of the 20 puts adds one.
            #expect(status.contains("\"revision\":21"), "\(status)")
            let size = try FileManager.default.attributesOfItem(atPath: scratch["saved.db"])[.size] as? Int ?? 0
            // A snapshot is a whole number of pages followed by a 32-byte SHA-256 checksum.
            #expect(size > 2_000_000 && size % 512 == 32)
        }
    }
}
