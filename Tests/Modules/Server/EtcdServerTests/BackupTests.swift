// BackupTests.swift: a backup keeps reading the database file it started with, even if that file is replaced.

import BoltFile
import Bytes
import Disk
import EtcdServer
import Files
import TestSupport
import Testing

@Suite("Backups")
struct BackupTests {
    @Test("a server that replaces its database in the middle of a backup does not unmap the old file")
    func backupKeepsOldFileMapped() throws {
        let directory = try TemporaryDirectory()
        let firstReadBytes = 5000
        let metaPagesBytes = 2 * 4096
        let image = BoltFile.newFile(pageSize: 4096)
        try FileSystem().replace(directory["db"], with: image.view)
        var mapping: MappedFile? = try FileSystem().open(directory["db"], .writing).map(reserving: 1 << 20)
        weak let oldMapping = mapping
        var copy = try Self.copy(of: try #require(mapping))
        #expect(copy.read(upTo: firstReadBytes).count == firstReadBytes)

        // Drop the server's reference partway through, as replacing the database does.
        mapping = nil
        try #require(oldMapping != nil, "the rest of the backup is no longer mapped")
        let rest = copy.read(upTo: 1 << 20)
        #expect(rest.count == image.count - firstReadBytes && copy.read(upTo: 1).isEmpty)
        // Everything after the two meta pages must match the original.
        #expect(rest.view.dropFirst(metaPagesBytes - firstReadBytes) == image.view.dropFirst(metaPagesBytes))
    }

    private static func copy(of mapping: MappedFile) throws -> DatabaseCopy {
        DatabaseCopy(of: try FrozenVersion(mapping: mapping.reserved, fileLength: mapping.count), in: mapping)
    }
}
