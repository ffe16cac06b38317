// CodeRows.swift: the server's code behind a replay's events, for the page's code pane (CodePane.js).
//
// Each event that we have code for names a site, which is a function and usually one of its lines (CodeSite.swift). The
// table of contents then has the sites that the run uses, and their functions with the highlighting already done.
//
// READ NEXT  ReplayPage.swift

import Drawing
import History
import JSON

struct CodeRows: Sendable {
    /// Nil if the page didn't ask for code.
    private let finder: CodeFinder?
    private var usedSites: Set<CodeSite> = []

    init(_ history: CausalHistory, isWanted: Bool) { finder = isWanted ? CodeFinder(history) : nil }

    /// Returns the code that decided an event, if we know it. The cursor must be just past the event.
    mutating func site(of event: ReplayEvent, _ cursor: HistoryCursor) -> CodeSite? {
        guard let site = finder?.site(of: event.occurrence, in: cursor) else { return nil }
        usedSites.insert(site)
        return site
    }

    /// Writes the `code` field of a recording's summary. ReplayData.js documents it.
    func write(to json: inout JSONWriter) {
        let sites = CodeSite.allCases.filter(usedSites.contains)
        var names: Set<String> = []
        let functions = sites.map(\.function).filter { names.insert($0.name).inserted }

        json.key("code")
        json.beginObject()
        json.field("version", ServerFunction.versionNote)
        json.field("reasonForNone", finder?.reasonForNoCode?.sentence ?? "")
        json.list("sites", sites) { json, site in
            json.field("name", site.rawValue)
            json.field("functionName", site.function.name)
            json.field("line", Cell(site.line))
            json.field("isWaiting", Cell(site.isWaiting))
        }
        json.list("functions", functions) { json, function in
            json.field("name", function.name)
            json.field("path", function.path)
            json.field("declarationLine", function.declarationLine)
            json.list("lines", function.lines, Self.write)
        }
        json.endObject()
    }

    private static func write(to json: inout JSONWriter, _ line: CodeLine) {
        json.field("number", Cell(line.number))
        json.field("indentation", line.indentation)
        json.field("styles", texts: line.spans.map(\.style.rawValue))
        json.field("texts", texts: line.spans.map(\.text))
    }
}
