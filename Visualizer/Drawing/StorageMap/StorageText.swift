// StorageText.swift: laying out the report on a member's files for a terminal.
//
// StorageReport.swift decides what to say about the write-ahead log (WAL) and the database. Here, the WAL's records
// become a list, the B+tree an indented outline, and the space usage a bar chart:
//
//     Space usage
//       current revisions                    41 kB   25%  ██████████
//       old revisions                        82 kB   50%  ████████████████████
//
// All widths are in terminal columns.
//
// READ NEXT  StorageDiagram.swift

package import Drawing

extension StorageMap {
    /// Returns the report as text for a terminal that's `width` columns wide.
    package func text(width: Int) -> TextPage {
        var page = StorageReport(self).text(width: width)
        for hint in hints { page.paragraph(hint, .muted) }
        return page
    }

    /// The commands to run next if a file is corrupt. Like `Diagram.hints`, they're in the text but not in the image.
    package var hints: [String] {
        var hints: [String] = []
        if let wal, !wal.remedy.isEmpty { hints.append(wal.remedy) }
        if StorageReport(self).database?.omitsProblems == true {
            hints.append("`etcdutl db check` lists every problem.")
        }
        return hints
    }
}

extension StorageReport {
    func text(width: Int) -> TextPage {
        var page = TextPage(headline, subtitle, width: width)
        if let wal { page.addWAL(wal) }

        guard let database else { return page }
        page.addTree(of: database)

        guard database.hasIntactMeta else { return page }
        page.addSpaceUsage(of: database, terminalWidth: width)
        page.addKeyTable(database.keyTable(), terminalWidth: width)
        return page
    }
}

extension TextPage {
    private static let indentation = "  "

    private mutating func addIndented(_ text: String, _ color: TextColor = .plain) {
        paragraph(text, color, indent: Self.indentation.count, start: Self.indentation)
    }

    // MARK: - The WAL

    private static let maxRecords = 8
    private static let locationWidth = 34

    fileprivate mutating func addWAL(_ wal: WALMap) {
        paragraph("The WAL and its last records", .bold)
        paragraph(StorageReport.walGlossary, .muted)
        for segment in wal.segments { addIndented(segment.summary) }

        for record in wal.records.suffix(Self.maxRecords) {
            let offset = record.range.lowerBound
            let location = Self.fitted("    sector \(offset / WALMap.sectorBytes), byte \(offset)", Self.locationWidth)
            let label = record.label
            paragraph("\(label.kind) \(label.title)", indent: Self.locationWidth, start: location)
        }
        addIndented(wal.endReason, wal.isCorrupt || wal.isTorn ? .failure : .muted)
        line()
    }

    // MARK: - The tree

    /// Deeper levels aren't indented any further, so that there's still room for their text.
    private static let maxIndentLevel = 8

    fileprivate mutating func addTree(of database: DatabaseReport) {
        paragraph(database.treeTitle, .bold)
        paragraph(StorageReport.treeGlossary, .muted)
        for meta in database.metaShapes { addOutline(of: meta, level: 1) }
        for problem in database.problems { addIndented(problem, .failure) }
    }

    private mutating func addOutline(of shape: TreeShape, level: Int) {
        var prefix = String(repeating: Self.indentation, count: min(level, Self.maxIndentLevel))
        if level > 1 { prefix += "└ " }
        let color: TextColor = shape.isCorrupt ? .failure : .plain
        paragraph("\(shape.title) (\(shape.detail))", color, indent: prefix.count, start: prefix)
        for child in shape.children { addOutline(of: child, level: level + 1) }
    }

    // MARK: - Space usage

    private static let maxCategoryWidth = 37
    private static let sizeWidth = 8
    private static let percentageWidth = 5
    private static let maxBarWidth = 40
    private static let marginAfterBar = 2

    fileprivate mutating func addSpaceUsage(of database: DatabaseReport, terminalWidth: Int) {
        line()
        paragraph("Space usage", .bold)

        // On a narrow terminal, the bars shrink first and then the names. The numbers always keep their space.
        let flexibleWidth = terminalWidth - Self.indentation.count - Self.sizeWidth - Self.percentageWidth
        let nameWidth = min(Self.maxCategoryWidth, flexibleWidth)
        let fullBarWidth = max(0, min(Self.maxBarWidth, flexibleWidth - nameWidth - Self.marginAfterBar))

        for category in database.nonemptyCategories {
            let name = Self.fitted(category.name, nameWidth)
            let size = Self.fitted(StorageReport.formatSize(category.bytes), Self.sizeWidth)
            let percentage = Self.fitted(database.percentage(for: category.bytes), Self.percentageWidth)
            let roundedBarWidth = Int(database.fraction(for: category.bytes) * Double(fullBarWidth) + 0.5)
            let bar = String(repeating: "█", count: roundedBarWidth)
            line([TextSpan(Self.indentation + name + size + percentage), TextSpan(bar, .entry)])
        }
    }

    // MARK: - Keys

    private static let gapAfterKey = 2

    fileprivate mutating func addKeyTable(_ table: DatabaseReport.KeyTable, terminalWidth: Int) {
        guard let longestKey = table.rows.map({ Self.displayWidth($0.key) }).max() else { return }
        line()
        paragraph(table.title, .bold)

        // The keys get at most half the terminal. One that would run into the second column goes on a line of its own.
        let keyColumnWidth = min(terminalWidth / 2, Self.indentation.count + longestKey + Self.gapAfterKey)
        for row in table.rows {
            var keyCell = Self.indentation + row.key
            if Self.displayWidth(keyCell) >= keyColumnWidth {
                addIndented(row.key)
                keyCell = ""
            }
            paragraph(row.detail, indent: keyColumnWidth, start: Self.fitted(keyCell, keyColumnWidth))
        }
    }
}
