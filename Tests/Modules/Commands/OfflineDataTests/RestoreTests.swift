// RestoreTests.swift: verifying and restoring databases written by Go etcd. test_backup_and_restore.py also compares
// the results with those of etcd's tools, and starts servers from them.

import Bytes
import CommandTree
import Disk
import Files
import Foundation
import Identifiers
import OfflineData
import SnapshotRestore
import TestSupport
import Testing

extension TemporaryDirectory {
    /// The names of everything in this directory.
    var names: [String] { (FileManager.default.subpaths(atPath: path) ?? []).sorted() }
}

private let testDirectory = URL(fileURLWithPath: #filePath).deletingLastPathComponent()

/// The path of a database that Go etcd wrote.
private func golden(_ name: String) -> String {
    checkout.appending(path: "Tests/Modules/Storage/Golden/Bolt/\(name).db").path
}

@Suite struct RestoreTests {
    @Test(
        "snapshot status matches etcdutl 3.5.1, or etcdutl 3.6.14 for a file from that version",
        arguments: [
            ("etcd-3.4.23", 3_703_893_506, 536, 356, 212_992), ("etcd-3.5.1", 3_297_924_639, 530, 346, 233_472),
            ("etcd-3.5.1-saved", 3_297_924_639, 530, 346, 233_472),
            ("etcd-3.6.14", 1_114_038_557, 539, 228, 245_760),
        ] as [(String, UInt32, Int64, Int, Int)])
    func statusMatchesEtcdutl(name: String, hash: UInt32, revision: Int64, keys: Int, bytes: Int) throws {
        let status = try SavedDatabase(golden(name)).status()
        #expect(status.hash == hash)
        #expect(status.revision == Revision(rawValue: revision))
        #expect(status.keys == keys)
        #expect(status.bytes == bytes)
    }

    @Test("a flipped bit in a saved snapshot fails the checksum")
    func detectsCorruptSnapshot() throws {
        let scratch = try TemporaryDirectory()
        let original = try FileSystem().contents(of: golden("etcd-3.5.1-saved"), limit: 1 << 20)

        // Flip one bit at a time, at a sample of offsets and in the last byte, which is part of the checksum.
        for offset in stride(from: 5000, to: original.count, by: 23_456) + [original.count - 1] {
            var bytes = original.view.array
            bytes[offset] ^= 1
            let slice = ByteSlice(bytes)
            try FileSystem().replace(scratch["bad.db"], with: slice.view)
            #expect("byte \(offset)") { try SavedDatabase(scratch["bad.db"]).verify() } throws: { error in
                (error as? CommandFailure)?.message.hasPrefix("expected sha256 [") == true
            }
            #expect(throws: CommandFailure.self, "status, byte \(offset)") {
                try SavedDatabase(scratch["bad.db"]).status()
            }
        }
        try SavedDatabase(golden("etcd-3.5.1-saved")).verify()
    }

    @Test("no truncation or extension near the end of a snapshot lets it pass for a verified one")
    func detectsChangedLength() throws {
        let scratch = try TemporaryDirectory()
        let original = try FileSystem().contents(of: golden("etcd-3.5.1-saved"), limit: 1 << 20)
        let maxChange = 512
        let databaseBytes = original.count - 32
        let path = scratch["resized.db"]
        try FileSystem().replace(path, with: original.view)
        let file = try FileSystem().open(path, .writing)

        // Shrink the file one byte at a time, through every remainder of 512 on both sides of its true length.
        for size in (original.count - maxChange...original.count + maxChange).reversed() {
            try file.truncate(to: size)
            if size == original.count { continue }
            let isAccepted = (try? SavedDatabase(path).status()) != nil
            #expect(isAccepted == (size == databaseBytes), "\(size) bytes")
            #expect(throws: CommandFailure.self, "\(size) bytes") { try Restore(path, to: scratch["new"]).run() }
        }
        #expect(scratch.names == ["resized.db"])
    }

    @Test("a restore creates a new member's data directory, and can bump the revision")
    func createsDataDirectory() throws {
        let scratch = try TemporaryDirectory()
        var restore = Restore(golden("etcd-3.5.1-saved"), to: scratch["a/b"])
        restore.cluster = "default=http://example.com:2380,it's=http://10.0.0.2:2380"
        restore.revisionBump = 1000
        let restored = try restore.run()
        // The snapshot's revision is 530.
        #expect(restored.revision == 1530)
        #expect(restored.report.contains("--listen-peer-urls http://0.0.0.0:2380\n"))
        #expect(try SavedDatabase(scratch["a/b/member/snap/db"]).status().revision == 1530)
        #expect(
            scratch.names == [
                "a", "a/b", "a/b/member", "a/b/member/snap",
                "a/b/member/snap/0000000000000001-0000000000000002.snap", "a/b/member/snap/db", "a/b/member/wal",
                "a/b/member/wal/0000000000000000-0000000000000000.wal",
            ])

        // The suggested command must quote the name for the shell.
        restore.name = "it's"
        restore.directory = scratch["c"]
        #expect(try restore.run().report.contains("etcd --name 'it'\\''s' --data-dir "))
    }

    /// Saved with `etcdctl snapshot save` from clusters of these versions. test_backup_and_restore.py starts servers
    /// with the restored directories.
    @Test("restoring an etcd 3.6 or 3.7 snapshot preserves its cluster version", arguments: ["3.6.14", "3.7.1"])
    func keepsNewerClusterVersion(version: String) throws {
        let scratch = try TemporaryDirectory()
        let source = testDirectory.appendingPathComponent("Golden/etcd-\(version)-saved.db").path
        #expect(try Restore(source, to: scratch["new"]).run().revision == 25)
        let database = try FileSystem().contents(of: scratch["new/member/snap/db"], limit: 1 << 20).array

        // A key is directly followed by its value in the file, so we can search the ASCII bytes for both.
        let text = String(decoding: database.filter { $0 < 128 }, as: UTF8.self)
        #expect(text.contains("clusterVersion\(version.prefix(3)).0"))
        let saved = try SavedDatabase(scratch["new/member/snap/db"])
        try saved.verify()
        #expect(try saved.status().revision == 25)
    }

    /// An unsupported cluster version triggers this, since it's only detected after the database has been copied.
    @Test("a restore that fails partway removes only the files it created")
    func failedRestoreCleansUp() throws {
        let scratch = try TemporaryDirectory()
        try FileSystem().createDirectories(scratch["empty"])
        try FileSystem().createDirectories(scratch["log"])
        // A database of a version that does not exist yet.
        let database = try FileSystem().contents(of: golden("etcd-3.6.14"), limit: 1 << 20).array
        let changed = Data(database).replacing(Data("clusterVersion3.6".utf8), with: Data("clusterVersion3.8".utf8))
        try changed.write(to: URL(fileURLWithPath: scratch["later.db"]))
        for directory in ["new/deep", "empty"] {
            var restore = Restore(scratch["later.db"], to: scratch[directory])
            restore.logDirectory = scratch["log"]
            restore.skipsHashCheck = true
            #expect { try restore.run() } throws: { "\(error: $0)".contains("from a cluster of version 3.8.0") }
            #expect(scratch.names == ["empty", "later.db", "log"])
        }
    }
}

extension DefaultStringInterpolation {
    /// The message of a command's error.
    fileprivate mutating func appendInterpolation(error: any Error) {
        appendLiteral((error as? CommandFailure)?.message ?? "\(error)")
    }
}
