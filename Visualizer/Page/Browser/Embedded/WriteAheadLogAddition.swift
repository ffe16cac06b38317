// WriteAheadLogAddition.swift: lets the browser build name a WAL record's type in error messages.
//
// Regular Swift prints an enum case's name through reflection, which Embedded Swift lacks, so we list the names here.
// Browser/build adds this file to the WriteAheadLog module.

import RaftMessages

extension DefaultStringInterpolation {
    mutating func appendInterpolation(_ type: RecordType) {
        // Indexed by raw value. A corrupt record can have a type that isn't in the list.
        let names = ["invalid", "metadata", "entry", "state", "crc", "snapshot"]
        let number = Int(type.rawValue)
        appendLiteral(names.indices.contains(number) ? names[number] : "unrecognized")
    }
}
