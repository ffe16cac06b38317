// ModelTests.swift: random changes to the tree, compared with a dictionary.
//
// The dictionary is a simple model of the correct content. To reach the difficult cases often, there are only a few
// different keys, so that they are replaced and deleted frequently. Values have between zero bytes and several
// pages. Some keys are as long as the format allows, so that branches need more than one page. The pages are small,
// so that the trees are deep.

import BoltFile
import Bytes
import RandomGenerator
import Simulator
import Testing

/// The expected content: a dictionary for each bucket, by path.
struct Model: Equatable {
    var buckets: [[String]: [[UInt8]: [UInt8]]] = [[]: [:]]

    /// Throws unless `tree` has exactly this content, in the right order.
    func compare(to tree: Tree, at path: [String] = [], _ context: String) throws {
        // A bucket lists its values and nested buckets together, in key order. A nil value stands for a bucket.
        var expected = (buckets[path] ?? [:]).map { ($0.key, Optional($0.value)) }
        let children = buckets.keys.filter { $0.count == path.count + 1 && Array($0.dropLast()) == path }
        expected += children.map { (Array($0[path.count].utf8), nil) }
        expected.sort { $0.0.lexicographicallyPrecedes($1.0) }
        var cursor = tree.cursor()
        var hasElement = try cursor.first()
        for (key, value) in expected {
            try must(hasElement && cursor.key.array == key, "\(context): key \(key) is missing in \(path)")
            try must(cursor.isBucket == (value == nil), "\(context): \(key) is a bucket or is not")
            if let value {
                try must(cursor.value.array == value, "\(context): the value of \(key) differs")
            } else if let child = try cursor.bucket() {
                try compare(to: child, at: path + [String(decoding: key, as: UTF8.self)], context)
            }
            hasElement = try cursor.next()
        }
        try must(!hasElement, "\(context): more than expected in \(path)")
    }
}

/// The sizes and probabilities for one kind of run.
struct Shape {
    let name: String
    let pageSize: Int
    /// The number of distinct keys.
    let keySpace: Int
    let largestKey: Int
    let largestValue: Int
    let deletesPerMille: Int

    static let all = [
        Shape(name: "small", pageSize: 1024, keySpace: 400, largestKey: 12, largestValue: 40, deletesPerMille: 400),
        Shape(name: "growing", pageSize: 1024, keySpace: 5000, largestKey: 16, largestValue: 60, deletesPerMille: 100),
        Shape(
            name: "overflow", pageSize: 1024, keySpace: 200, largestKey: 20, largestValue: 5000, deletesPerMille: 300),
        Shape(
            name: "long keys", pageSize: 1024, keySpace: 300, largestKey: 900, largestValue: 30, deletesPerMille: 350),
        Shape(
            name: "huge keys", pageSize: 2048, keySpace: 60, largestKey: 32768, largestValue: 300, deletesPerMille: 300),
        Shape(name: "4 KiB", pageSize: 4096, keySpace: 3000, largestKey: 32, largestValue: 700, deletesPerMille: 250),
    ]

    func key(_ random: inout RandomGenerator) -> [UInt8] {
        var key = Array("k\(random.roll(keySpace))".utf8)
        // Derive the length from the key's number, so that the same key occurs again.
        var paddingRandom = RandomGenerator(seed: UInt64(key.reduce(0) { $0 &* 31 &+ Int($1) }))
        let length = paddingRandom.roll(max(1, largestKey - key.count))
        if paddingRandom.happens(perMille: 300) {
            key += [UInt8](repeating: UInt8(paddingRandom.roll(256)), count: length)
        }
        return key
    }

    func value(_ random: inout RandomGenerator) -> [UInt8] {
        let limit = random.happens(perMille: 100) ? largestValue : largestValue / 8 + 1
        return [UInt8](repeating: UInt8(random.roll(256)), count: random.roll(limit))
    }
}

@Suite("Random changes")
struct ModelTests {
    /// Makes one random change in the file and in the model.
    static func change(
        _ file: inout BoltFile, _ model: inout Model, _ handles: [[String]: BucketHandle], _ shape: Shape,
        _ random: inout RandomGenerator
    ) throws {
        let path = random.pick(handles.keys.sorted { $0.joined(separator: "/") < $1.joined(separator: "/") })
        let bucket = try #require(handles[path])
        let key = ByteSlice(shape.key(&random))
        if random.happens(perMille: shape.deletesPerMille) {
            let expected = model.buckets[path]?.removeValue(forKey: key.array) != nil
            try must(try file.delete(key.view, in: bucket) == expected, "\(key) existed: \(expected)")
        } else {
            let value = ByteSlice(shape.value(&random))
            try file.put(key.view, value.view, in: bucket)
            model.buckets[path]?[key.array] = value.array
        }
    }

    @Test(
        "the tree has the same content as a dictionary after every commit",
        arguments: Shape.all.indices)
    func treeMatchesDictionary(shape: Int) throws {
        try Seeds.each(6) { seed in try run(Shape.all[shape], seed) }
    }

    /// Runs six rounds of random changes, each with a commit and sometimes a restart, and then deletes every key.
    private func run(_ shape: Shape, _ seed: UInt64) throws {
        var random = RandomGenerator(seed: seed)
        let disk = MemoryFile(pageSize: shape.pageSize)
        var file = try disk.open()
        var model = Model()
        var handles: [[String]: BucketHandle] = [[]: .root]
        for path in [["a"], ["b"], ["a", "inner"], ["a", "inner", "innermost"]] {
            let name = ByteSlice(utf8: path[path.count - 1])
            handles[path] = try file.createBucket(name.view, in: try #require(handles[Array(path.dropLast())]))
            model.buckets[path] = [:]
        }
        for round in 0..<6 {
            for _ in 0..<random.roll(400) { try Self.change(&file, &model, handles, shape, &random) }
            let context = "\(shape.name), round \(round)"
            // The writer can read its uncommitted changes.
            let uncommitted = try file.tree(of: try #require(handles[["b"]])).everything()
            try must(uncommitted.count == model.buckets[["b"]]?.count, "\(context): the writer's own view")
            try file.commit(to: disk)
            try verify(file, disk, model, context)
            if random.happens(perMille: 300) { try reopen(&file, disk, &handles, context) }
        }
        try emptyEverything(&file, &model, handles)
        try file.commit(to: disk)
        try verify(file, disk, model, "\(shape.name), emptied")
        // Two meta pages, and one page for each bucket that contains another one. The others are inline again.
        try must(
            file.usedByteCount == 5 * shape.pageSize, "\(shape.name): \(file.usedByteCount) bytes without any keys")
    }

    /// Checks the structure of the file, the free pages of the writer, and the content.
    private func verify(
        _ file: borrowing BoltFile, _ disk: MemoryFile, _ model: Model, _ context: String
    ) throws {
        try mustBeValid(file.check(), context)
        let version = try disk.version()
        try mustBeValid(version.check(), context)
        try model.compare(to: version.root, context)
        try model.compare(to: try file.tree(of: .root), context)
    }

    /// Opens the file again. The content and the free pages must be the same.
    private func reopen(
        _ file: inout BoltFile, _ disk: MemoryFile, _ handles: inout [[String]: BucketHandle], _ context: String
    ) throws {
        let used = file.usedByteCount
        file = try disk.open()
        try must(file.usedByteCount == used, "\(context): \(used) bytes in use, \(file.usedByteCount) after a restart")
        for path in handles.keys.sorted(by: { $0.count < $1.count }) where !path.isEmpty {
            let name = ByteSlice(utf8: path[path.count - 1])
            let parent = try #require(handles[Array(path.dropLast())])
            handles[path] = try file.openBucket(name.view, in: parent)
        }
    }

    private func emptyEverything(
        _ file: inout BoltFile, _ model: inout Model, _ handles: [[String]: BucketHandle]
    ) throws {
        for (path, bucket) in handles {
            for key in (model.buckets[path] ?? [:]).keys.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
                let key = ByteSlice(key)
                try must(try file.delete(key.view, in: bucket), "\(key) must exist before it is deleted")
            }
            model.buckets[path] = [:]
        }
    }
}

@Suite("Regressions found by random tests")
struct RegressionTests {
    @Test("when the first value of a bucket outgrows its page, the separators above it remain correct")
    func firstValueGrows() throws {
        let disk = MemoryFile(pageSize: 1024)
        var file = try disk.open()
        let name = ByteSlice(utf8: "b")
        let bucket = try file.createBucket(name.view)
        for digit in 0..<4 {
            let key = ByteSlice(utf8: "key \(digit)")
            let value = ByteSlice([UInt8](repeating: 1, count: 200))
            try file.put(key.view, value.view, in: bucket)
        }
        let first = ByteSlice(utf8: "key 0")
        let large = ByteSlice([UInt8](repeating: 2, count: 3000))
        try file.put(first.view, large.view, in: bucket)
        try file.commit(to: disk)
        #expect(file.check() == [])
        #expect(try file.get(first.view, in: bucket) == large.view)
    }
}
