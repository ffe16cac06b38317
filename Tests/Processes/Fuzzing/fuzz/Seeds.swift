// Seeds.swift: writes all our golden byte strings to files, as the first inputs of the fuzzer.
//
// Without seeds, a fuzzer needs a long time to discover even the first bytes of a valid message. With bytes from etcd,
// it starts with valid inputs. These are the seeds from a file of golden data:
//
//     every file                     the file itself; if it is large, its beginning and its first pages
//     a JSON or text file            also every hex string in it, decoded
//
// In addition, we write a few seeds for our own formats: one trace line for each event, and a scenario with all
// commands.
//
// All decoders get all seeds, because a decoder must also handle bytes in the wrong format.
//
// READ NEXT  PlantedBugs.swift: checking that the fuzzer finds bugs.

import Bytes
import Disk
import Files
import Identifiers
import Trace

enum Seeds {
    /// In bytes. Longer inputs make the fuzzer slow and find little more, so only the first pages of a large file are
    /// used.
    static let maxInputBytes = 64 * 1024
    private static let pageSize = 4096
    /// Enough to include all types of pages and records.
    private static let pagesPerFile = 24

    /// Writes the seeds from all files below the directories, named by their hashes. Returns their number.
    static func write(from directories: [String], to target: String) throws -> Int {
        let disk = FileSystem()
        try disk.createDirectories(target)
        var seen: Set<[UInt8]> = []
        func writeIfNew(_ seed: [UInt8]) throws {
            guard !seed.isEmpty, seen.insert(seed).inserted else { return }
            let bytes = ByteSlice(seed)
            let name = String(FNV1a.checksum64(bytes.view), radix: 16)
            try disk.open(joinPath(target, name), .replacing).write(bytes.view, at: 0)
        }
        for seed in traceLines() + [Array(scenario.utf8), Array(PlantedBugs.trigger.utf8)] { try writeIfNew(seed) }

        // Walk the directory trees.
        var directories = directories
        while let directory = directories.popLast() {
            for name in try disk.list(directory) {
                let path = joinPath(directory, name)
                if try disk.status(of: path)?.isDirectory ?? false {
                    directories.append(path)
                } else {
                    for seed in seeds(in: try bytes(of: path)) { try writeIfNew(seed) }
                }
            }
        }
        return seen.count
    }

    private static func bytes(of path: String) throws -> [UInt8] {
        let contents = try FileSystem().contents(of: path, limit: 1 << 30)
        return contents.view.array
    }

    /// Reads the seeds that `write` has written, always in the same order.
    static func read(from directory: String) throws -> [[UInt8]] {
        try FileSystem().list(directory).sorted().map { try bytes(of: joinPath(directory, $0)) }
    }

    /// A scenario with all commands.
    private static let scenario = """
        seed 7; option prevote on; conditions rough
        members n1 n2 n3 learners n4
        elect n1; campaign n2; propose n1 x=1; read n1 x; tick 3; run 100   # a remark
        partition n1 | n2 n3; cut n1 -> n2; heal; lose 2 app n1 -> n2
        crash n2 torn; restart n2; pause n3; resume n3; disk n1 slow 5; disk n1 normal
        change n1 +n5 -n2 ~n6 explicit; leave n1; transfer n1 -> n3; compact n1; show; say hello
        expect leader n1; expect no leader; expect follower n2 n3; expect x=1 on n1; expect commit 3 on n1
        expect voters n1 n3

        """

    /// One line for each type of event.
    private static func traceLines() -> [[UInt8]] {
        Event.table.rows.enumerated().compactMap { index, row in
            guard let event = row.event(row.blank) else { return nil }
            let record = TraceRecord(
                member: MemberID(rawValue: 7), epoch: BootEpoch(rawValue: 1),
                sequence: EventSequence(rawValue: UInt64(index) + 2), causes: [EventSequence(rawValue: 1)],
                message: MessageName(ConnectionID(rawValue: 9), 3), time: TraceTime(monotonic: 5, wall: 6),
                event: event)
            let line = LineTranscoder.lines([record])
            return line.view.array
        }
    }

    /// The seeds from one file.
    static func seeds(in bytes: [UInt8]) -> [[UInt8]] {
        var result: [[UInt8]] = []
        if bytes.count <= maxInputBytes {
            result.append(bytes)
        } else {
            for start in stride(from: 0, to: min(bytes.count, pagesPerFile * pageSize), by: pageSize) {
                result.append(Array(bytes[start..<min(start + pageSize, bytes.count)]))
            }
            result.append(Array(bytes.prefix(maxInputBytes)))
        }

        // Treat a file without NUL bytes as text.
        if !bytes.contains(0) { result += hexStrings(in: bytes) }
        return result
    }

    /// Finds all hex strings: whole words with an even number of hex digits, at least four.
    private static func hexStrings(in text: [UInt8]) -> [[UInt8]] {
        var result: [[UInt8]] = []
        var start = 0
        while start < text.count {
            // Take the hex digits at the start of this word, and decode them if they're the entire word.
            var end = start
            while end < text.count, isHex(text[end]) { end += 1 }
            let endsAtWordBoundary = end == text.count || !isWord(text[end])
            if endsAtWordBoundary, end - start >= 4, (end - start).isMultiple(of: 2), end - start <= 2 * maxInputBytes,
                let slice = ByteSlice(hex: String(decoding: text[start..<end], as: UTF8.self))
            {
                result.append(slice.view.array)
            }
            start = end
            // Skip the rest of the word.
            while start < text.count, isWord(text[start]) { start += 1 }
            start += 1
        }
        return result
    }

    /// Matches 0-9 and a-f.
    private static func isHex(_ byte: UInt8) -> Bool {
        (0x30...0x39).contains(byte) || (0x61...0x66).contains(byte)
    }

    /// Matches 0-9, A-Z, a-z and the underscore.
    private static func isWord(_ byte: UInt8) -> Bool {
        (0x30...0x39).contains(byte) || (0x41...0x5A).contains(byte) || (0x61...0x7A).contains(byte) || byte == 0x5F
    }
}
