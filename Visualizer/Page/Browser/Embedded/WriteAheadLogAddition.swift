// WriteAheadLogAddition.swift: compiled together with that module, so that its errors name a record without reflection.

import RaftMessages

extension DefaultStringInterpolation {
    mutating func appendInterpolation(_ type: RecordType) {
        let names = ["invalid", "metadata", "entry", "state", "crc", "snapshot"]
        let number = Int(type.rawValue)
        appendLiteral(names.indices.contains(number) ? names[number] : "unrecognized")
    }
}
