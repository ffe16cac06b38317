// StorageDiagram.swift: the map of a member's files, as text and as a diagram.
//
// Both forms have the same parts: the end of the log, the two meta pages with the tree, what takes the space, and the keys.
// A few keys are listed with their revisions, and more than that by prefix. Values never appear.
//
// This is the last file of the module.

import Bytes
package import Diagrams
import GoText

extension StorageMap {
    private static let mostRows = 8
    private static let logTerms = """
        A disk writes one 512-byte sector at a time. An entry is one request; a state holds the term, the vote and the commit \
        index. A sync mark follows what was fsynced.
        """
    private static let treeTerms = """
        Commits alternate between two meta pages, and the newer one points to the root. A bucket is a named tree: its branch \
        pages point to other pages, and its leaf pages hold the values. A tombstone marks a deletion.
        """

    private func size(_ bytes: Int) -> String { GoText.size(Int64(bytes)) }
    private func share(_ bytes: Int, of tree: TreeMap) -> Double {
        min(1, Double(bytes) / Double(max(1, tree.sizeBytes)))
    }
    private func percent(_ bytes: Int, of tree: TreeMap) -> String {
        let number = Int(100 * share(bytes, of: tree) + 0.5)
        return number == 0 && bytes > 0 ? "<1%" : "\(number)%"
    }

    private func headline(_ space: SpaceUse?) -> String {
        if wal?.isCorrupt == true { return "The WAL cannot be read to the end" }
        guard let tree, let space else { return "There is a WAL but no database" }
        guard tree.currentMeta != nil else { return "This is not a database, or both meta pages are corrupt" }
        guard tree.problems.isEmpty else { return "The database is corrupt" }
        return
            "The database is \(size(tree.sizeBytes)), and its current revisions take up \(percent(space.parts[0].bytes, of: tree)) of that"
    }

    private func title(of tree: TreeMap) -> String {
        guard tree.currentMeta != nil else { return "The database" }
        let file =
            size(tree.fileBytes) == size(tree.sizeBytes)
            ? "" : ". Its file is \(size(tree.fileBytes)), with room to grow"
        return "The database, in pages of \(tree.pageSize) bytes" + file
    }

    private func lines(of log: WALMap) -> [String] {
        log.files.map { "\($0.name): \(Typography.pluralized($0.records, "record")), \(size($0.bytes))" }
    }

    private func shape(ofMeta page: Int, in tree: TreeMap) -> TreeShape {
        guard let meta = tree.metas[page] else {
            return TreeShape(title: "meta page \(page)", detail: "corrupt", isCorrupt: true)
        }
        let isCurrent = page == tree.currentMeta
        return TreeShape(
            title: "meta page \(page)", detail: "transaction \(meta.transaction), \(isCurrent ? "current" : "older")",
            isOlderMeta: !isCurrent, children: isCurrent ? [TreeShape(meta.root, in: tree)] : [])
    }

    private func problems(of tree: TreeMap) -> [String] {
        tree.problems.prefix(3) + (tree.problems.count > 3 ? ["`etcdutl db check` lists more problems."] : [])
    }

    /// A title, and rows of two columns.
    private func keys(of tree: TreeMap, _ space: SpaceUse) -> (title: String, rows: [(String, String)]) {
        var index: [ByteSlice: [StoredRow]] = [:]
        for row in tree.rows where index.count <= Self.mostRows { index[row.key, default: []].append(row) }
        guard index.count > Self.mostRows else {
            let rows = index.sorted { $0.key < $1.key }.map { key, rows in
                let last = rows.suffix(Self.mostRows).map { "\($0.revision)" + ($0.isTombstone ? " (tombstone)" : "") }
                let earlier = rows.count > last.count ? ["\(rows.count - last.count) earlier ones"] : []
                return (Typography.printable(key.view, limit: 200), (earlier + last).joined(separator: ", "))
            }
            return ("The index, from keys to revisions", rows)
        }
        let rows = space.prefixes.prefix(Self.mostRows).map {
            (
                Typography.printable($0.name.view, limit: 200),
                "\(Typography.pluralized($0.keys, "key")), \(size($0.currentBytes)) current, \(size($0.oldBytes)) old"
            )
        }
        return (
            rows.count < space.prefixes.count ? "The largest of \(space.prefixes.count) prefixes" : "The prefixes", rows
        )
    }

    // MARK: Text

    package func text(width: Int) -> TextPage {
        let space = tree.map { SpaceUse($0) }
        var page = TextPage(headline(space), Typography.printable(name), width: width)
        if let wal { write(wal, to: &page) }
        guard let tree, let space else { return page }
        page.paragraph(title(of: tree), .bold)
        page.paragraph(Self.treeTerms, .muted)
        for meta in 0...1 { write(shape(ofMeta: meta, in: tree), depth: 1, to: &page) }
        for problem in problems(of: tree) { page.paragraph(problem, .failure, indent: 2, start: "  ") }
        guard tree.currentMeta != nil else { return page }
        page.line()
        page.paragraph("Space usage", .bold)
        for (name, bytes) in space.parts where bytes > 0 {
            let bar = String(
                repeating: "█", count: Int(share(bytes, of: tree) * Double(max(0, min(40, width - 54))) + 0.5))
            let numbers = TextPage.fitted(size(bytes), 8) + TextPage.fitted(percent(bytes, of: tree), 5)
            page.line([TextSpan("  " + TextPage.fitted(name, min(37, width - 15)) + numbers), TextSpan(bar, .entry)])
        }
        let (heading, rows) = keys(of: tree, space)
        guard !rows.isEmpty else { return page }
        page.line()
        page.paragraph(heading, .bold)
        let column = min(width / 2, 4 + (rows.map { TextPage.displayWidth($0.0) }.max() ?? 0))
        for (key, text) in rows {
            let isLong = TextPage.displayWidth(key) + 3 > column
            if isLong { page.paragraph(key, indent: 2, start: "  ") }
            page.paragraph(text, indent: column, start: TextPage.fitted(isLong ? "" : "  " + key, column))
        }
        return page
    }

    private func write(_ log: WALMap, to page: inout TextPage) {
        page.paragraph("The WAL and its last records", .bold)
        page.paragraph(Self.logTerms, .muted)
        for line in lines(of: log) { page.paragraph(line, indent: 2, start: "  ") }
        for record in log.records.suffix(Self.mostRows) {
            let start = record.range.lowerBound
            let location = TextPage.fitted("    sector \(start / WALMap.sectorBytes), byte \(start)", 34)
            page.paragraph("\(record.label.kind) \(record.label.title)", indent: 34, start: location)
        }
        page.paragraph(log.endReason, log.isCorrupt || log.isTorn ? .failure : .muted, indent: 2, start: "  ")
        page.line()
    }

    private func write(_ shape: TreeShape, depth: Int, to page: inout TextPage) {
        let start = String(repeating: "  ", count: min(depth, 8)) + (depth > 1 ? "└ " : "")
        page.paragraph(
            "\(shape.title) (\(shape.detail))", shape.isCorrupt ? .failure : .plain, indent: start.count, start: start)
        for child in shape.children { write(child, depth: depth + 1, to: &page) }
    }

    // MARK: The diagram

    package var diagram: Canvas {
        let space = tree.map { SpaceUse($0) }
        let headline = headline(space)
        var sheet = StorageSheet(
            canvas: Canvas(title: headline, subtitle: Typography.printable(name), about: text(width: 200).plain))
        if let wal {
            sheet.heading("The WAL and its last sectors")
            sheet.write(Self.logTerms)
            for line in lines(of: wal) { sheet.write(line) }
            sheet.draw(wal.records)
            sheet.write(wal.endReason, isFailure: wal.isCorrupt || wal.isTorn)
        }
        guard let tree, let space else { return sheet.canvas }
        sheet.heading(title(of: tree))
        sheet.write(Self.treeTerms)
        sheet.y += 10
        sheet.draw(metas: (0...1).map { shape(ofMeta: $0, in: tree) })
        for problem in problems(of: tree) { sheet.write(problem, isFailure: true) }
        guard tree.currentMeta != nil else { return sheet.canvas }
        sheet.heading("Space usage")
        for (number, (name, bytes)) in space.parts.enumerated() where bytes > 0 {
            sheet.row(
                name, "\(size(bytes)), \(percent(bytes, of: tree))", share: share(bytes, of: tree),
                isCurrent: number == 0)
        }
        let (heading, rows) = keys(of: tree, space)
        if !rows.isEmpty { sheet.heading(heading) }
        for (key, text) in rows { sheet.row(key, text) }
        return sheet.canvas
    }
}

/// A canvas that is filled from the top.
private struct StorageSheet {
    var canvas: Canvas
    var y = Canvas.top - 10

    static let width = 760.0
    static let column = 210.0
    static let used = BoxStyle.rounded(fill: Palette.background(ofTerm: 2), line: Palette.outline(ofTerm: 2))

    mutating func heading(_ text: String) {
        canvas.text(RichText(text, size: 12, isBold: true), at: Point(0, y + 24))
        y += 46
    }

    mutating func write(_ text: String, isFailure: Bool = false) {
        for line in Typography.wrapped(text, width: Self.width, size: 10) {
            canvas.text(
                RichText(line, size: 10, color: isFailure ? Palette.failureText : Palette.muted), at: Point(0, y))
            y += 15
        }
    }

    mutating func row(_ name: String, _ text: String, share: Double = 0, isCurrent: Bool = false) {
        let length = share * (Self.width - Self.column - 90)
        let look = BoxStyle.square(fill: isCurrent ? Palette.outline(ofTerm: 2) : Palette.gridLine, line: nil)
        canvas.text(RichText(name, size: 10), at: Point(0, y))
        if Typography.width(name, size: 10) > Self.column - 10 { y += 14 }
        if share > 0 { canvas.box(at: Point(Self.column + length / 2, y), width: length, height: 12, look) }
        canvas.text(
            RichText(text, size: 10, color: Palette.muted), at: Point(Self.column + length + (share > 0 ? 6 : 0), y))
        y += 18
    }

    /// Each row is a sector, and each record is as wide as its bytes.
    mutating func draw(_ records: [WALMap.Record]) {
        guard let end = records.last?.range.upperBound else { return }
        let bytes = WALMap.sectorBytes
        let last = (end - 1) / WALMap.sectorBytes
        let scale = (Self.width - 80) / Double(bytes)
        var labels: [String] = []
        for sector in max(0, last - 2)...last {
            let whole = sector * bytes..<(sector + 1) * bytes
            let middle = y + 14
            canvas.text(RichText("sector \(sector)", size: 10, color: Palette.muted), at: Point(0, middle))
            for record in records where record.range.overlaps(whole) {
                let part = record.range.clamped(to: whole)
                let (title, kind) = record.label
                let width = Double(part.count) * scale
                // A label that does not fit becomes a number, which is explained below the sectors.
                var lines = record.isEntry ? [kind, title] : kind.split(separator: " ").map(String.init)
                if lines.contains(where: { Typography.width($0, size: 9) > width - 4 }) {
                    let label = lines.joined(separator: " ")
                    if !labels.contains(label) { labels.append(label) }
                    lines = ["\(1 + labels.prefix { $0 != label }.count)"]
                }
                canvas.box(
                    at: Point(80 + Double(part.lowerBound - whole.lowerBound) * scale + width / 2, middle),
                    width: width - 2,
                    height: 30, record.isEntry ? Self.used : Palette.laneHeader,
                    words: RichText(lines.joined(separator: "\n")), tooltip: "\(kind) \(title)")
            }
            y += 35
        }
        y += 8
        write(labels.enumerated().map { "(\($0 + 1)) \($1)" }.joined(separator: "   "))
    }

    mutating func draw(metas: [TreeShape]) {
        let step = min(160, Self.width / Double(metas.map(\.leafCount).max() ?? 1))
        var bottom = y
        for (page, meta) in metas.enumerated() {
            let middle = Point(Self.width / 2 + (page == 0 ? -85 : 85), y + 12)
            bottom = max(bottom, draw(meta, at: middle, childrenAround: Self.width / 2, step: step, width: 160))
        }
        y = bottom + 36
    }

    /// Returns the y of the lowest box.
    private mutating func draw(
        _ shape: TreeShape, at middle: Point, childrenAround x: Double, step: Double, width: Double
    ) -> Double {
        let look = shape.isCorrupt ? Palette.badOutcome : shape.isOlderMeta ? Palette.laneHeader : Self.used
        let lines = [shape.title, shape.detail].flatMap { Typography.wrapped($0, width: width - 12, size: 9) }
        canvas.box(at: middle, width: width - 6, height: 46, look, words: RichText(lines.joined(separator: "\n")))
        var left = x - step * Double(shape.leafCount) / 2
        var bottom = middle.y
        for child in shape.children {
            let room = step * Double(child.leafCount)
            let below = Point(left + room / 2, middle.y + 72)
            let from = canvas.addAnchor(at: Point(middle.x, middle.y + 23))
            let to = canvas.addAnchor(at: Point(below.x, below.y - 23))
            canvas.arrow(from: from, to: to, ArrowStyle(color: Palette.outline(ofTerm: 2), width: 1, head: .none))
            bottom = max(bottom, draw(child, at: below, childrenAround: below.x, step: step, width: min(160, room)))
            left += room
        }
        return bottom
    }
}
