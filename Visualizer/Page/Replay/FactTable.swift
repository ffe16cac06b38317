// FactTable.swift: stores how a cluster's state changes over the steps of a replay.
//
// The replay page can jump to any step, but a copy of the whole state for each step would be far too large. So we store
// facts instead. A fact is a table row that holds for a range of steps, like these about a member's role:
//
//     startStep  endStep  member  role       term
//            12       40       0  follower      1   each fact ends when the next one about this member starts
//            40       57       0  candidate     2
//            57        -       0  leader        2   this one still holds at the end
//
// Since every table has this form, one function can split them into chapters and one decoder (ChapterFacts.js) can read
// them. Strings repeat a lot, so a chapter lists each one once and the rows refer to it by index.
//
// READ NEXT  Recording.swift

package import JSON

/// The value in one cell of a table.
enum FactValue: Hashable, Sendable {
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

/// A list of facts. Every fact must have the same columns in the same order.
struct FactTable: Sendable {
    private struct Row: Sendable {
        let startStep: Int
        /// The first step at which the fact no longer holds.
        var endStep: Int
        let cells: [FactValue]
    }

    /// What a fact is about, such as one entry of one member. At most one fact about a subject holds at a time.
    struct Subject: Hashable, Sendable {
        let member: Int
        /// Distinguishes one member's facts in a table, for example by log index or peer.
        var item = 0
        /// The second half of a two-part identifier, such as a revision's sub-revision.
        var subitem = 0
    }

    /// The `endStep` of a fact that does not end.
    private static let openEnded = Int(Int32.max)

    private var columns: [String] = []
    private var rows: [Row] = []
    /// The index of the row that currently holds for each subject.
    private var openRows: [Subject: Int] = [:]

    /// Adds a fact whose end is known.
    mutating func add(from startStep: Int, until endStep: Int, _ cells: KeyValuePairs<String, FactValue>) {
        if columns.isEmpty { columns = cells.map(\.key) }
        rows.append(Row(startStep: startStep, endStep: endStep, cells: cells.map(\.value)))
    }

    /// Records a fact that holds from `step` on, and ends the subject's previous one. Does nothing if they're equal.
    mutating func set(_ subject: Subject, at step: Int, _ cells: KeyValuePairs<String, FactValue>) {
        if let row = openRows[subject], rows[row].cells.elementsEqual(cells.lazy.map(\.value)) { return }
        end(subject, at: step)
        openRows[subject] = rows.count
        add(from: step, until: Self.openEnded, cells)
    }

    /// Ends the subject's current fact, if it has one.
    mutating func end(_ subject: Subject, at step: Int) {
        if let row = openRows.removeValue(forKey: subject) { rows[row].endStep = step }
    }

    /// Ends all of a member's current facts, or only those that `shouldEnd` selects.
    mutating func end(of member: Int, at step: Int, where shouldEnd: (Subject) -> Bool = { _ in true }) {
        for subject in openRows.keys.filter({ $0.member == member && shouldEnd($0) }) { end(subject, at: step) }
    }

    /// Writes the facts that hold during any of these steps.
    func write(_ steps: Range<Int>, to json: inout JSONWriter, _ strings: inout StringTable) {
        // Tell the page which columns hold string indexes. All rows have the same types, so the first one will do.
        var textColumns: [String] = []
        for (column, value) in zip(columns, rows.first?.cells ?? []) {
            if case .text = value { textColumns.append(column) }
        }

        json.beginObject()
        json.field("columns", texts: ["startStep", "endStep"] + columns)
        json.field("textColumns", texts: textColumns)
        json.key("rows")
        json.beginArray()
        for row in rows where row.startStep < steps.upperBound && row.endStep > steps.lowerBound {
            json.beginArray()
            json.number(row.startStep)
            json.number(row.endStep)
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
    let facts: FactTable

    init(_ name: String, _ facts: FactTable) {
        self.name = name
        self.facts = facts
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
    mutating func cell(_ cell: FactValue) {
        switch cell {
        case .number(let value): number(value)
        case .text(let text): string(text)
        case .list(let values):
            beginArray()
            for value in values { number(value) }
            endArray()
        }
    }

    mutating func field(_ name: StaticString, _ value: FactValue) {
        key(name)
        cell(value)
    }

    package mutating func field(_ name: StaticString, _ value: Int) { field(name, FactValue(value)) }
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
