// MalformedTreeTests.swift: small files that are built by hand, each with one defect.
//
// Tree pages have no checksum, so only the checks on their structure keep a corrupt page from causing a crash, an
// endless loop or a wrong answer. Random corruption (CorruptionTests.swift) rarely reaches most of those checks.
// Node.swift has the page layout that the byte offsets here refer to.

import BoltFile
import Bytes
import Testing
import Work

/// The raw bytes of a tree page.
private struct Page {
    static let size = 1024
    var bytes: [UInt8]

    /// Lays out a node. `fields` returns the four 32-bit fields of an element, given the distance to its data.
    init(flags: UInt8, data: [[UInt8]], fields: (_ index: Int, _ distance: Int) -> [Int]) {
        var buffer = ByteBuffer()

        // The header has the page number (filled in later), the flags (1 for a branch, 2 for a leaf) and the element
        // count. It's followed by 16 bytes per element, and then the elements' data.
        buffer.append(zeros: 8)
        buffer.append(littleEndian: UInt64(flags) | UInt64(data.count) << 16)
        for index in data.indices {
            let distance = 16 * (data.count - index) + data[..<index].joined().count
            for field in fields(index, distance) { buffer.append(littleEndian: UInt32(field)) }
        }
        bytes = buffer.slice().array + data.joined()
    }

    /// A copy with one byte overwritten.
    func with(_ byte: UInt8, at offset: Int) -> Page {
        var page = self
        page.bytes[offset] = byte
        return page
    }
}

/// A leaf with empty values. An element's fields are its flags, distance, key length and value length.
private func leaf(_ keys: String...) -> Page {
    Page(flags: 2, data: keys.map { Array($0.utf8) }) { index, distance in [0, distance, keys[index].count, 0] }
}

/// A branch that maps separator keys to pages. An element's fields are its distance, key length and 64-bit child page.
private func branch(_ children: KeyValuePairs<String, Int>) -> Page {
    Page(flags: 1, data: children.map { Array($0.key.utf8) }) { index, distance in
        [distance, children[index].key.count, children[index].value, 0]
    }
}

/// A leaf with the inline bucket "a".
private func bucket(_ content: Page?, headerBytes: Int = 16) -> Page {
    let value = [UInt8](repeating: 0, count: headerBytes) + (content?.bytes ?? [])
    return Page(flags: 2, data: [Array("a".utf8) + value]) { _, distance in [1, distance, 1, value.count] }
}

extension MemoryFile {
    /// A file with these pages after the two meta pages. The first one, page 2, is the root.
    fileprivate convenience init(pages: [Page], reservedPages: Int = 128) throws {
        self.init(pageSize: Page.size, reserve: reservedPages * Page.size)
        length = (2 + max(2, pages.count)) * Page.size
        var meta = try version().meta
        meta.root = 2
        meta.highWater = UInt64(2 + pages.count)
        write(meta)
        write(pages)
    }

    fileprivate func write(_ pages: [Page]) {
        for (number, page) in zip(2..., pages) {
            let bytes = ByteSlice(page.with(UInt8(number), at: 0).bytes)
            image.write(bytes.view, at: number * Page.size)
        }
    }
}

@Suite("Malformed trees")
struct MalformedTreeTests {
    private let key: ByteSlice = "a"

    private enum Operation { case open, check, get, scan, openBucket, put, delete, defragment }

    /// A defect, a file that has it, and the error that these operations must report.
    private typealias Row = (defect: String, pages: [Page], error: BoltError.Kind?, operations: [Operation])

    private static let tooDeep = (3...40).map { branch(["a": $0, "z\(99 - $0)": 0]) }
    private static let uneven = [root, leaf("a", "b"), branch(["m": 5, "x": 6]), leaf("m"), leaf("x")]
    private static let root = branch(["a": 3, "m": 4])

    /// The patched offsets are in the page number (0), flags (8), element count (10) and overflow count (12), or in the
    /// first leaf element's distance (20), key length (24) and value length (28). The second element is 16 bytes
    /// further on. Fields are little-endian, so setting a field's second byte adds a multiple of 256.
    private static let rows: [Row] = [
        ("none", [root, leaf("a", "b"), leaf("m")], nil, [.open, .check, .get, .scan, .put, .delete, .defragment]),

        ("a child is a meta page", [branch(["a": 1])], .pageOutOfRange, [.open, .get]),
        ("a child is past the end", [branch(["a": 3])], .pageOutOfRange, [.open, .get]),
        ("a misdirected write", [leaf("a").with(1, at: 1)], .wrongPageNumber, [.open, .get]),
        ("a freelist in the tree", [leaf("a").with(0x10, at: 8)], .wrongPageType, [.open, .get]),
        ("too many elements", [leaf("a").with(200, at: 10)], .nodeTooLong, [.open, .get]),
        ("too many overflow pages", [leaf("a").with(1, at: 12)], .nodeTooLong, [.open, .get]),

        ("a key is too long", [leaf("a").with(9, at: 25)], .elementOutsideNode, [.check, .get]),
        ("a value is too long", [leaf("a").with(9, at: 29)], .elementOutsideNode, [.check, .get, .scan]),
        ("a value is past the end", [leaf("b").with(3, at: 21).with(1, at: 29)], .elementOutsideNode, [.put]),
        ("a key is among the elements", [leaf("b").with(0, at: 20)], .elementOutsideNode, [.put]),
        ("values overlap", [leaf("a", "b").with(3, at: 29).with(3, at: 45)], .elementOutsideNode, [.put]),

        ("a cycle", [branch(["a": 2])], .pageUsedTwice, [.open, .check]),
        ("a cycle", [branch(["a": 2])], .treeTooDeep, [.get, .scan, .put]),
        ("too many levels", tooDeep, .treeTooDeep, [.open, .check]),
        ("uneven depth", uneven, .unevenDepth, [.check, .defragment]),
        ("uneven depth", uneven, .wrongPageType, [.delete]),
        ("an empty branch", [branch([:])], .emptyNode, [.open, .get]),
        ("an empty leaf", [root, leaf(), leaf("m")], .emptyNode, [.check, .scan]),
        ("an only child with one key", [branch(["a": 3]), leaf("a")], .emptyNode, [.delete]),
        ("an only child with two keys", [branch(["a": 3]), leaf("a", "b")], nil, [.delete]),

        ("leaves overlap", [root, leaf("a", "x"), leaf("m")], .keysOutOfOrder, [.check, .scan]),
        ("a leaf runs backward", [root, leaf("a"), leaf("m", "b")], .keysOutOfOrder, [.check, .scan]),
        ("binary search misses a key", [leaf("a", "1", "2")], .keysOutOfOrder, [.delete]),
        ("a wrong separator", [root, leaf("a"), leaf("f")], .separatorMismatch, [.check]),

        ("a short bucket header", [bucket(nil, headerBytes: 4)], .badBucketHeader, [.open, .openBucket]),
        ("no inline leaf", [bucket(nil)], .badBucketHeader, [.open, .openBucket]),
        ("an inline branch", [bucket(root)], .wrongPageType, [.open, .openBucket]),
        ("too many inline elements", [bucket(leaf().with(1, at: 10))], .nodeTooLong, [.open, .openBucket]),
    ]

    private func perform(_ operation: Operation, on pages: [Page]) throws {
        // The pages become corrupt while the file is open, since a writer would refuse to open most of them.
        let disk = try MemoryFile(pages: pages.map { _ in leaf() })
        defer { withExtendedLifetime(disk) {} }
        var file = try disk.open()
        disk.write(pages)

        switch operation {
        case .open: _ = try disk.open()
        case .check: if let problem = try disk.version().check().first { throw problem }
        case .get: _ = try file.get(key.view, in: .root)
        case .scan: _ = try file.tree(of: .root).count()
        case .openBucket: _ = try file.openBucket(key.view)
        case .put: try file.put(key.view, key.view, in: .root)
        case .delete: try file.delete(key.view, in: .root)
        case .defragment:
            var work = Defragmentation()
            var budget = Budget.unlimited
            _ = try file.defragment(&work, &budget)
        }
    }

    @Test("a defect in the tree is reported, instead of causing a crash, an endless loop or a wrong answer")
    func defectsAreReported() throws {
        for row in Self.rows {
            for operation in row.operations {
                let error = try errorKind { try perform(operation, on: row.pages) }
                #expect(error == row.error, "\(operation), with the defect: \(row.defect)")
            }
        }
    }

    @Test("the writer's check finds free pages that the tree uses, before they're overwritten")
    func freePageInUse() throws {
        let disk = try MemoryFile(pages: [leaf(), leaf("a"), leaf("m")])
        let file = try disk.open()
        #expect(try disk.version().nodes().map(\.page) == [2])
        disk.write([Self.root])
        #expect(file.check() == [BoltError(.freePageInUse, page: 3), BoltError(.freePageInUse, page: 4)])
    }

    @Test("a change that runs out of pages halfway is never committed, and the tree stays readable")
    func outOfPages() throws {
        // There's room to copy the root, but not the leaf.
        var file = try MemoryFile(pages: [Self.root, leaf("a"), leaf("m")], reservedPages: 6).open()
        #expect(try errorKind { try file.delete(key.view, in: .root) } == .fileFull)
        #expect(try errorKind { _ = try file.freeze() } == .fileFull)

        // There's room to copy the leaf, but not to enlarge it.
        file = try MemoryFile(pages: [leaf()], reservedPages: 20).open()
        let long = ByteSlice([UInt8](repeating: 1, count: 30 * Page.size))
        #expect(try errorKind { try file.put(long.view, key.view, in: .root) } == .fileFull)
        #expect(try file.tree(of: .root).count() == 0)
    }

    @Test("salvaging reads only nodes, and only the elements that lie within them")
    func rawPages() throws {
        let disk = try MemoryFile(pages: [branch(["a": 0]), leaf("a"), leaf().with(0x10, at: 8), leaf()])
        defer { withExtendedLifetime(disk) {} }
        // A meta page claims to be a leaf, and the file ends in the middle of the last page's header.
        disk.image.write(UInt8(2), at: 8)
        let pages = RawPages(disk.mapping.prefix(5 * Page.size + 9))
        let nodes = [0, 1, 2, 3, 4, 5, Int.max].compactMap { pages.node(at: $0) }
        try #require(nodes.map(\.number) == [2, 3])
        for node in nodes {
            let hasChild = [0, 100].map { node.child($0) != nil }
            let hasElement = [0, 100].map { node.element($0) != nil }
            #expect(hasChild == [!node.isLeaf, false])
            #expect(hasElement == [node.isLeaf, false])
        }
        #expect(RawNode.BucketRoot(key.view) == nil)
    }
}
