// FactTable.swift: a table of facts, each of which holds for a range of steps.
//
//     from  until  member  role       term
//       12     40       0  follower      1       the fact about n1 ends when the next one about n1 begins
//       40     57       0  candidate     2
//       57      -       0  leader        2       it still holds at the end
//
// All data of a replay has this form, so one rule cuts it into chapters, and one function of the page reads it. Texts
// repeat often, so a chapter lists each of them once, and the rows contain their numbers.
//
// READ NEXT  Recording.swift

package import JSON

/// One value of a fact.
enum FactValue: Hashable, Sendable {
    case number(Int64)
    case text(String)
    case list([Int])

    /// -1 stands for nil.
    init(_ number: Int?) { self = .number(Int64(number ?? -1)) }
    init(_ flag: Bool) { self = .number(flag ? 1 : 0) }

    init<Number: RawRepresentable>(_ number: Number) where Number.RawValue: BinaryInteger {
        self = .number(Int64(clamping: number.rawValue))
    }
}

/// Facts with the same columns.
struct FactTable: Sendable {
    struct Row: Sendable {
        let from: Int
        /// The first step at which the fact no longer holds.
        var until: Int
        let cells: [FactValue]
    }

    /// What a fact is about, such as one entry of one member. At most one fact about a subject holds at a time.
    struct Subject: Hashable, Sendable {
        let member: Int
        var first = 0
        var second = 0
    }

    /// The `until` of a fact that does not end.
    static let never = Int(Int32.max)

    private var columns: [String] = []
    private(set) var rows: [Row] = []
    /// The rows that have not ended yet.
    private var current: [Subject: Int] = [:]

    /// Adds a fact whose end is known.
    mutating func add(from: Int, until: Int, _ cells: KeyValuePairs<String, FactValue>) {
        if columns.isEmpty { columns = cells.map(\.key) }
        rows.append(Row(from: from, until: until, cells: cells.map(\.value)))
    }

    /// States a fact, which replaces the previous one about its subject unless both are equal.
    mutating func set(_ subject: Subject, at step: Int, _ cells: KeyValuePairs<String, FactValue>) {
        if let row = current[subject], rows[row].cells.elementsEqual(cells.lazy.map(\.value)) { return }
        end(subject, at: step)
        current[subject] = rows.count
        add(from: step, until: Self.never, cells)
    }

    mutating func end(_ subject: Subject, at step: Int) {
        if let row = current.removeValue(forKey: subject) { rows[row].until = step }
    }

    /// Ends the facts about a member for which `isOver` is true.
    mutating func end(of member: Int, at step: Int, where isOver: (Subject) -> Bool = { _ in true }) {
        for subject in current.keys.filter({ $0.member == member && isOver($0) }) { end(subject, at: step) }
    }

    /// Writes the facts that hold during any of these steps.
    func write(_ steps: Range<Int>, to json: inout JSONWriter, _ texts: inout StringTable) {
        let textColumns = zip(columns, rows.first?.cells ?? []).filter { if case .text = $1 { true } else { false } }
        json.beginObject()
        json.field("columns", texts: ["from", "until"] + columns)
        json.field("textColumns", texts: textColumns.map(\.0))
        json.key("rows")
        json.beginArray()
        for row in rows where row.from < steps.upperBound && row.until > steps.lowerBound {
            json.beginArray()
            json.number(row.from)
            json.number(row.until)
            for cell in row.cells {
                if case .text(let text) = cell { json.number(texts.number(of: text)) } else { json.cell(cell) }
            }
            json.endArray()
        }
        json.endArray()
        json.endObject()
    }
}

/// The different texts of one chapter.
struct StringTable {
    private(set) var list: [String] = []
    private var numbers: [String: Int] = [:]

    mutating func number(of text: String) -> Int {
        if let number = numbers[text] { return number }
        numbers[text] = list.count
        list.append(text)
        return list.count - 1
    }
}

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
