// LogPlayer.swift: runs a script against one invalid WAL record. All numbers are file offsets.
//
//     record FROM TO     the record's body starts at FROM and ends before TO. All its bytes are nonzero
//     zeros FROM TO      overwrites this range with zeros
//     classify           "torn" if an interrupted write could explain the record, or "corrupt" if not

import Bytes
import WriteAheadLog

final class Player {
    private var offset = 0
    private var body: [UInt8] = []
    let traceLines = ""
    let clusterReplied = false

    init() throws {}

    func perform(_ command: String) throws -> [String] {
        let words = Words(command)
        let start = try words.number(1)
        let end = try words.number(2)
        guard 0 <= start, start <= end else { throw Broken("FROM must be between 0 and TO") }
        let positions = start..<end
        switch words[0] {
        case "record":
            offset = positions.lowerBound
            body = Array(repeating: 7, count: positions.count)
        case "zeros":
            guard start >= offset, end <= offset + body.count else { throw Broken("these bytes aren't in the record") }
            for position in positions { body[position - offset] = 0 }
        case "classify":
            let bytes = ByteSlice(body)
            return withExtendedLifetime(bytes) { [Frame.hasZeroSector(bytes.view, at: offset) ? "torn" : "corrupt"] }
        default: throw words.unknown
        }
        return []
    }
}
