// Table.swift: stores how a cluster's state changes over the events of a replay.
//
// The replay page can jump to any event, but a copy of the whole state for each event would be far too large. So we
// store tables instead. Each row of a table holds for a range of events, like these about a member's role:
//
//     startEvent  endEvent  member  role       term
//             12        40       0  follower      1   each row ends when the next one about this member starts
//             40        57       0  candidate     2
//             57         -       0  leader        2   this one still holds at the end
//
// Since every table has this form, one function can split them into chapters and one decoder (ChapterRows.js) can read
// them. Strings repeat a lot, so a chapter lists each one once and the rows refer to it by index.
//
// READ NEXT  Recording.swift

package import JSON

/// The value in one cell of a table.
enum Cell: Hashable, Sendable {
    case number(Int64)
    case text(String)
    case list([Int])

    /// Encodes nil as -1.
    init(_ number: Int?) { self = .number(Int64(number ?? -1)) }
    init(_ flag: Bool) { self = .number(flag ? 1 : 0) }

    /// Encodes a typed number, such as a term or a log index.
    init<Number: RawRepresentable>(_ number: Number) where Number.RawValue: BinaryInteger {
        self = .number(Int64(clamping: number.rawValue))
    }
}

/// A list of rows. Every row must have the same columns in the same order.
struct Table: Sendable {
    private struct Row: Sendable {
        let startEvent: Int
        /// The first event at which the row no longer holds.
        var endEvent: Int
        let cells: [Cell]
    }

    /// What a row is about, such as one entry of one member. At most one row about a subject holds at a time.
    struct Subject: Hashable, Sendable {
        let member: Int
        /// Distinguishes one member's rows in a table, for example by log index or peer.
        var item = 0
        /// The second half of a two-part identifier, such as a revision's sub-revision.
        var subitem = 0
    }

    /// The `endEvent` of a row that does not end.
    private static let openEnded = Int(Int32.max)

    private var columns: [String] = []
    private var rows: [Row] = []
    /// The index of the row that currently holds for each subject.
    private var openRows: [Subject: Int] = [:]

    /// Adds a row whose end is known.
    mutating func add(from startEvent: Int, until endEvent: Int, _ cells: KeyValuePairs<String, Cell>) {
        if columns.isEmpty { columns = cells.map(\.key) }
        rows.append(Row(startEvent: startEvent, endEvent: endEvent, cells: cells.map(\.value)))
    }

    /// Records a row that holds from this event on, and ends the subject's previous one. Does nothing if they're equal.
    mutating func set(_ subject: Subject, at number: Int, _ cells: KeyValuePairs<String, Cell>) {
        if let row = openRows[subject], rows[row].cells.elementsEqual(cells.lazy.map(\.value)) { return }
        end(subject, at: number)
        openRows[subject] = rows.count
        add(from: number, until: Self.openEnded, cells)
    }

    /// Ends the subject's current row, if it has one.
    mutating func end(_ subject: Subject, at number: Int) {
        if let row = openRows.removeValue(forKey: subject) { rows[row].endEvent = number }
    }

    /// Ends all of a member's current rows, or only those that `shouldEnd` selects.
    mutating func end(of member: Int, at number: Int, where shouldEnd: (Subject) -> Bool = { _ in true }) {
        for subject in openRows.keys.filter({ $0.member == member && shouldEnd($0) }) { end(subject, at: number) }
    }

    /// Writes the rows that hold during any of these events.
    func write(_ events: Range<Int>, to json: inout JSONWriter, _ strings: inout StringTable) {
        // Tell the page which columns hold string indexes. All rows have the same types, so the first one will do.
        var textColumns: [String] = []
        for (column, value) in zip(columns, rows.first?.cells ?? []) {
            if case .text = value { textColumns.append(column) }
        }

        json.beginObject()
        json.field("columns", texts: ["startEvent", "endEvent"] + columns)
        json.field("textColumns", texts: textColumns)
        json.key("rows")
        json.beginArray()
        for row in rows where row.startEvent < events.upperBound && row.endEvent > events.lowerBound {
            json.beginArray()
            json.number(row.startEvent)
            json.number(row.endEvent)
            for cell in row.cells {
                if case .text(let text) = cell { json.number(strings.index(of: text)) } else { json.cell(cell) }
            }
            json.endArray()
        }
        json.endArray()
        json.endObject()
    }
}

/// A table and the name by which the page looks it up.
struct NamedTable {
    let name: String
    let rows: Table

    init(_ name: String, _ rows: Table) {
        self.name = name
        self.rows = rows
    }
}

/// The distinct strings in one chapter.
struct StringTable {
    private(set) var list: [String] = []
    private var indexes: [String: Int] = [:]

    /// Returns the string's index in `list`, adding it if it's new.
    mutating func index(of text: String) -> Int {
        if let index = indexes[text] { return index }
        indexes[text] = list.count
        list.append(text)
        return list.count - 1
    }
}

/// Shorthands for writing an object's fields.
extension JSONWriter {
    mutating func cell(_ cell: Cell) {
        switch cell {
        case .number(let value): number(value)
        case .text(let text): string(text)
        case .list(let values):
            beginArray()
            for value in values { number(value) }
            endArray()
        }
    }

    mutating func field(_ name: StaticString, _ value: Cell) {
        key(name)
        cell(value)
    }

    package mutating func field(_ name: StaticString, _ value: Int) { field(name, Cell(value)) }
    package mutating func field(_ name: StaticString, _ value: String) { field(name, .text(value)) }

    /// Writes an array with one object per item. `write` supplies each object's fields.
    package mutating func list<Item>(_ name: StaticString, _ items: [Item], _ write: (inout Self, Item) -> Void) {
        key(name)
        beginArray()
        for item in items {
            beginObject()
            write(&self, item)
            endObject()
        }
        endArray()
    }

    mutating func field(_ name: StaticString, texts: [String]) {
        key(name)
        beginArray()
        for text in texts { string(text) }
        endArray()
    }
}
