// GoldenTests.swift: reading files that etcd wrote.

import BoltFile
import Bytes
import JSON
import Testing

@Suite("Files written by etcd")
struct GoldenTests {
    @Test("every bucket has the expected entries and inline flag", arguments: Golden.versions)
    func bucketsMatchGolden(version: String) throws {
        let file = try Golden.file(version)
        defer { withExtendedLifetime(file) {} }
        let root = try file.version().root
        let expected = try #require(try Golden.json("etcd-\(version)-buckets.json").members)
        let names = try root.everything().map { String(decoding: $0.key, as: UTF8.self) }
        #expect(names == expected.map(\.name).sorted())
        for bucket in expected {
            let name = ByteSlice(utf8: bucket.name)
            let tree = try #require(try root.bucket(name.view))
            #expect(tree.isInline == bucket.value["inline"]?.bool, "\(bucket.name)")
            let entries = try #require(bucket.value["entries"]?.elements)
            let actual = try tree.everything()
            #expect(actual.count == entries.count, "\(bucket.name)")
            for (entry, actual) in zip(entries, actual) {
                let keyValue = try #require(entry.elements).compactMap {
                    $0.string.flatMap { ByteSlice(hex: $0)?.array }
                }
                #expect(keyValue == [actual.key, actual.value], "\(bucket.name)")
            }
        }
    }

    @Test("meta pages, free pages and sizes are as expected", arguments: Golden.versions)
    func metaPagesMatchGolden(version: String) throws {
        let file = try Golden.file(version)
        defer { withExtendedLifetime(file) {} }
        let expect = try #require(try Golden.json("etcd-\(version)-expect.json")["bbolt"])
        let frozen = try file.version()
        func hexNumber(_ value: JSONValue?) -> UInt64? {
            value?.string.flatMap { UInt64($0.dropFirst(2), radix: 16) }
        }
        let metas = try #require(expect["metas"]?.elements)
        for (actual, expected) in zip([frozen.metas.first, frozen.metas.second], metas) {
            let actual = try #require(actual)
            #expect(actual.root == hexNumber(expected["root"]))
            #expect(actual.freeList == hexNumber(expected["freelist"]))
            #expect(actual.highWater == hexNumber(expected["hw"]))
            #expect(actual.transaction == hexNumber(expected["txid"]))
            #expect(actual.pageSize == 4096)
            // Encoding the same meta again produces the same bytes, checksum included.
            let page = actual.encoded(asPage: actual.page)
            #expect(page.view.prefix(80) == file.mapping[(Int(actual.page) * 4096)..<(Int(actual.page) * 4096 + 80)])
        }
        #expect(frozen.meta.transaction == expect["chosen_txid"]?.integer())
        let writer = try file.open()
        let free = try #require(expect["free_pages"]?.elements?.compactMap { $0.integer(UInt64.self) })
        #expect(try file.freePages() == free)
        #expect(writer.freePageCount == free.count)
        #expect(writer.usedByteCount == frozen.byteCount - free.count * 4096)
        #expect(frozen.check() == [])
        #expect(writer.check() == [])
    }

    @Test("a saved snapshot has the same content as the live database")
    func savedSnapshotMatchesDatabase() throws {
        let bytes = try Golden.bytes("etcd-3.5.1-saved.db")

        // A saved snapshot is the database followed by its 32-byte SHA-256 hash.
        #expect(bytes.count % 512 == 32)
        let savedFile = MemoryFile(bytes, length: bytes.count - 32)
        let liveFile = try Golden.file("3.5.1")
        // A version is valid only as long as its mapping, so keep both files until the end.
        defer { withExtendedLifetime((savedFile, liveFile)) {} }
        let saved = try savedFile.version()
        let live = try liveFile.version()
        #expect(saved.check() == [])
        for entry in try live.root.everything() {
            let name = ByteSlice(entry.key)
            let left = try #require(try saved.root.bucket(name.view)).everything()
            let right = try #require(try live.root.bucket(name.view)).everything()
            #expect(left.map(\.key) == right.map(\.key))
            #expect(left.map(\.value) == right.map(\.value))
        }
    }

    @Test("a cursor seeks to an existing key, or else to the next one", arguments: Golden.versions)
    func cursorSeeksKeys(version: String) throws {
        let file = try Golden.file(version)
        defer { withExtendedLifetime(file) {} }
        let name = ByteSlice(utf8: "key")
        let tree = try #require(try file.version().root.bucket(name.view))
        let keys = try tree.everything().map(\.key)
        var cursor = tree.cursor()
        for (index, key) in keys.enumerated() {
            let exact = ByteSlice(key)
            let after = ByteSlice(key + [0])
            #expect(try cursor.seek(exact.view) && cursor.key == exact.view)
            #expect(try tree.get(exact.view) == cursor.value)
            #expect(try cursor.seek(after.view) == (index + 1 < keys.count))
            if cursor.isValid { #expect(cursor.key.array == keys[index + 1]) }
            #expect(try tree.get(after.view) == nil)
        }

        // A cursor that has run off the end stays there, even if it last stood on the first of several keys.
        let pastEnd: ByteSlice = [0xFF]
        cursor = try file.version().root.cursor()
        #expect(try [cursor.first(), cursor.seek(pastEnd.view), cursor.next()] == [true, false, false])
    }
}
