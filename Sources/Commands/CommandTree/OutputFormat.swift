// OutputFormat.swift: the formats in which commands print their results.
//
//     simple     for people: one line, or a few
//     fields     "Revision" : 9           one field per line, for grep
//     json       the message with the names of its fields, on one line
//     protobuf   the bytes of the message
//     table      only for lists of keys, members, endpoints and similar
//     yaml       only for `get`: objects of Kubernetes as kubectl prints them
//
// A command collects its output in an `OutputBuffer`, which is then written all at once.
//
// This is the last file of the module.
//
// READ NEXT  ToolConnection.swift

package import Bytes
internal import Files
internal import GoText

package enum OutputFormat: String, Sendable {
    case simple, fields, json, protobuf, table, yaml

    /// The formats that etcd's own tools have too.
    package static let etcdFormats: [OutputFormat] = [.simple, .fields, .json, .protobuf, .table]

    static let list = "simple, fields, json, protobuf, table, yaml"
    static let flag = Flag(
        "write-out", short: "w", .text, initial: "simple",
        "set the output format (fields, json, protobuf, simple, table, yaml)")
}

/// Collects a command's output as lines, fields or tables.
package struct OutputBuffer: ~Copyable {
    package var bytes = ByteBuffer()

    package init() {}

    /// Collects output with `body`, and writes it to standard output.
    package static func write<Failure: Error>(_ body: (inout OutputBuffer) throws(Failure) -> Void) throws(Failure) {
        var output = OutputBuffer()
        try body(&output)
        // After `| head -1`, the other end of the pipe is closed, and the rest of the work is useless.
        if !StandardStream.output.write(output.bytes.view) { ThisProcess.exit(1) }
    }

    package mutating func line(_ text: String = "") {
        bytes.append(text)
        bytes.append(UInt8(ascii: "\n"))
    }

    /// Keys and values are printed as they are, even if they are not text.
    package mutating func line(_ text: ByteSlice) {
        bytes.append(text)
        bytes.append(UInt8(ascii: "\n"))
    }

    /// Appends a line in the `fields` format.
    package mutating func field(_ name: String, _ value: some CustomStringConvertible) {
        line("\"\(name)\" : \(value)")
    }

    package mutating func field(_ name: String, quoted text: ByteSlice) { field(name, GoText.quoted(text.view)) }

    package mutating func field(_ name: String, quoted text: String) { field(name, GoText.quoted(text)) }

    /// A cell longer than this overflows its column. Otherwise, one huge value would widen every row.
    private static let maxColumnWidth = 1000

    /// Appends a table with centered titles and right-aligned cells. Each row must have one cell per title.
    package mutating func table(_ titles: [String], _ rows: [[String]]) {
        let widths = titles.indices.map { column in
            let cellWidths = rows.map { $0[column].count }.filter { $0 <= Self.maxColumnWidth }
            return max(titles[column].count, cellWidths.max() ?? 0)
        }

        // Every cell has at least one space of padding on each side, so a column's border is two characters wider.
        func space(_ count: Int) -> String { String(repeating: " ", count: max(1, count)) }
        let border = "+" + widths.map { String(repeating: "-", count: $0 + 2) + "+" }.joined()
        let titleCells = zip(titles, widths).map { title, width in
            let leftPadding = (width - title.count) / 2
            let rightPadding = width - title.count - leftPadding
            return space(1 + leftPadding) + title.uppercased() + space(1 + rightPadding) + "|"
        }

        line(border)
        line("|" + titleCells.joined())
        line(border)
        for row in rows {
            line("|" + zip(row, widths).map { cell, width in space(1 + width - cell.count) + cell + " |" }.joined())
        }
        if !rows.isEmpty { line(border) }
    }
}
