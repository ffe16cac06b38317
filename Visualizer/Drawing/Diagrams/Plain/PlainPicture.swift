// PlainPicture.swift: the form that all default pictures share: an answer, and numbered steps in one figure.
//
//     `put x 1` succeeded in 2 ms.                              the answer, for a reader of lesson 1
//
//          client       n1 (leader)     n2 (follower)           heads
//     1      ●─── put ──────>│                │                 a step has rows: an arrow,
//     2      │           entry 5              │                 or tiles
//
//     1  The client sent ...                                    and one or two sentences
//
// Each kind of picture only fills in this form. PlainText.swift and PlainSlide.swift lay it out.
//
// RULES    A picture fits 80 columns and about 40 lines, and a slide of 1280 x 720 pixels. Words are wrapped, not cut.
//          A step explains each term that it introduces. A colour is a term, and red is a fault (Palette.swift).
// SHOWN BY   PlainPicturesTests, test_true_pictures.py
// READ NEXT  PlainWords.swift

import Identifiers
import TraceModel

struct PlainPicture {
    /// A few words in one column.
    struct Tile: Hashable {
        var text: String
        var look: BoxLook?
        var color = Palette.text
        var isBold = false
    }

    /// Messages between one column, the hub, and some others.
    struct Arrow {
        var label: String
        var hub: Int
        var others: [Int]
        /// Whether the messages go to the hub.
        var isInward = false
        var isReply = false
        /// The columns of `others` that the message did not reach.
        var lost: [Int] = []

        var senders: [Int] { isInward ? others : [hub] }
        var receivers: [Int] { isInward ? [hub] : others }
        /// The label is between this column and the next.
        var labelColumn: Int { others.contains { $0 > hub } ? hub : hub - 1 }
        func pointsRight(at column: Int) -> Bool { isInward ? others.contains { $0 < hub } : column > hub }
    }

    struct Row {
        var label = ""
        var tiles: [Int: Tile] = [:]
        var arrow: Arrow?
        /// The network is cut between each of these columns and the next.
        var walls: [Int] = []
    }

    struct Step {
        var sentence: String
        var rows: [Row]
    }

    var answer = ""
    /// What else a reader must know before the figure.
    var summary: [String] = []
    var heads: [Tile] = []
    /// Whether the columns are members, each with a line along which time runs down.
    var hasLanes = true
    var steps: [Step] = []
    /// Signs, and what is left out.
    var notes: [String] = []
    /// The other episodes, each with the option that draws it. Only the text has them.
    var others: [String] = []
    var claims: [Claim] = []

    var rows: [Row] { steps.flatMap(\.rows) }

    mutating func step(_ sentence: String, _ rows: Row...) { steps.append(Step(sentence: sentence, rows: rows)) }

    func picture(_ request: PictureRequest, width: Int) -> Picture {
        var whole = self
        if let title = request.title { (whole.answer, whole.summary) = (title, [answer] + summary) }
        if rows.contains(where: { !$0.walls.isEmpty }) { whole.notes.append("No message crosses the double line.") }
        if rows.contains(where: { $0.arrow?.lost.isEmpty == false }) { whole.notes.append("×: it did not arrive.") }
        whole.notes += meanings
        // A prompt reads only the recent part of long traces, on purpose.
        if request.history.problems.count > 0, !request.history.isExcerpt {
            whole.notes.append("The traces are incomplete; --details says how.")
        }
        let untraced = request.history.lanes.filter(\.isInferred).map(\.member)
        if !untraced.isEmpty {
            whole.notes.append("\(PlainWords(request).list(untraced)) recorded no trace; messages show that part.")
        }
        if request.prefersLatest { whole.others = [] }
        return Picture(canvas: whole.slide, text: whole.text(width: min(width, 80)), claims: claims)
    }

    /// What the names of two faults mean, if the picture uses them.
    private var meanings: [String] {
        let texts = (heads + rows.flatMap { $0.tiles.values }).map(\.text) + rows.map(\.label)
        let used = Set(texts.flatMap { $0.split { !$0.isLetter } })
        return (used.contains("frozen") ? ["Frozen: the member does nothing, but has not crashed."] : [])
            + (used.contains("hangs") ? ["Disk hangs: the member runs, but can store nothing."] : [])
    }

    /// An answer that needs two lines breaks between its sentences, if each of them fits.
    func answerLines(fit: (String) -> Bool) -> [String] {
        let letters = Array(answer)
        let ends = letters.indices.dropFirst().filter { letters[$0] == " " && letters[$0 - 1] == "." }
        let halves = ends.map { [String(letters[..<$0]), String(letters[($0 + 1)...])] }
        return fit(answer) ? [answer] : halves.first { $0.allSatisfy(fit) } ?? Self.lines(answer, fit: fit)
    }

    /// Breaks a text into lines that `fit`: at spaces, in a long key after a `/`, and only then anywhere.
    static func lines(_ text: String, fit: (String) -> Bool) -> [String] {
        var lines: [String] = []
        for paragraph in text.split(separator: "\n") {
            var line = ""
            for word in paragraph.split(separator: " ") {
                for (number, piece) in pieces(of: String(word), fit: fit).enumerated() {
                    let longer = line + (number == 0 && !line.isEmpty ? " " : "") + piece
                    let isFull = !line.isEmpty && !fit(longer)
                    if isFull { lines.append(line) }
                    line = isFull ? piece : longer
                }
            }
            lines.append(line)
        }
        return lines
    }

    private static func pieces(of word: String, fit: (String) -> Bool) -> [String] {
        if fit(word) { return [word] }
        var parts = [""]
        for letter in word {
            parts[parts.count - 1].append(letter)
            if letter == "/" { parts.append("") }
        }
        return parts.flatMap { part in fit(part) ? [part] : part.map { String($0) } }
    }
}

extension PlainPicture.Row {
    init(_ arrow: PlainPicture.Arrow) { self.init(arrow: arrow) }
}

extension PlainPicture.Tile {
    static func quiet(_ text: String) -> Self { Self(text: text, color: Palette.quiet) }
    static func neutral(_ text: String) -> Self { Self(text: text, look: Palette.head) }
    static func fault(_ text: String) -> Self { Self(text: text, look: Palette.faulty, color: Palette.fault) }

    /// A leader, or a committed entry.
    static func filled(_ text: String, _ term: Term) -> Self {
        let color = Palette.line(ofTerm: term.rawValue)
        return Self(text: text, look: .rounded(fill: color, line: color), color: Palette.paper, isBold: true)
    }

    /// A candidate, a vote, or an entry that is not committed.
    static func outlined(_ text: String, _ term: Term, isDurable: Bool = true) -> Self {
        var look = Palette.entry(ofTerm: term.rawValue, isCommitted: false, isDurable: isDurable)
        look.isRounded = true
        return Self(text: text, look: look)
    }
}
