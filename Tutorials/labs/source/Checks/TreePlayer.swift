// TreePlayer.swift: plays a script with one B+tree in memory.
//
//     insert N ORDER BYTES    puts N keys that are ascending, descending or shuffled, with values of this size
//     read                    "all found" if each key has its value
//     filled PERCENT          "yes" if the elements take at least this share of the pages

import BoltFile
import Bytes

final class Player {
    private let memory: StableBytes
    private var file: BoltFile
    private let bucket: BucketHandle
    private var keyValues: [String: ByteSlice] = [:]
    let traceLines = ""

    init() throws {
        let empty = BoltFile.newFile(pageSize: 4096)
        let memory = StableBytes(zeros: 64 << 20)
        memory.write(empty.view, at: 0)
        var file = try BoltFile(mapping: memory.view, fileLength: empty.count)
        bucket = try file.createBucket("keys")
        self.file = file
        self.memory = memory
    }

    func perform(_ command: String) throws -> [String] {
        let words = Words(command)
        switch words[0] {
        case "insert":
            guard let step = ["ascending": 1, "descending": 10_006, "shuffled": 6007][words[2]] else {
                throw words.unknown
            }
            for number in 0..<(try words.number(1)) {
                try put("key\(10_000 + (number + 1) * step % 10_007)", valueBytes: words.number(3))
            }
            return ["\(file.usedByteCount / 4096) pages"]
        case "read":
            for name in keyValues.keys.sorted() {
                let key = ByteSlice(utf8: name)
                if try file.get(key.view, in: bucket) != keyValues[name]?.view { return ["\(name) is lost"] }
            }
            return ["all found"]
        case "filled":
            // An element has a head of 16 bytes.
            let bytes = keyValues.reduce(0) { $0 + 16 + $1.key.count + $1.value.count }
            let percent = 100 * bytes / file.usedByteCount
            return [try percent >= words.number(1) ? "yes" : "only \(percent) percent"]
        default: throw words.unknown
        }
    }

    private func put(_ name: String, valueBytes: Int) throws {
        let key = ByteSlice(utf8: name)
        let value = ByteSlice(Array(repeating: UInt8(keyValues.count % 256), count: valueBytes))
        try file.put(key.view, value.view, in: bucket)
        keyValues[name] = value
    }
}
