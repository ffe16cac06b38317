// DrawCommand.swift: a drawing command after parsing, and the diagram request that it stands for.
//
// Values are checked as they are set. Some checks have to wait for the traces, because `draw 3` doesn't say which kind
// of diagram it is.
//
// READ NEXT  DrawHelp.swift

package import Diagrams
package import TraceModel

package struct DrawCommand {
    private enum ColorChoice: String { case auto, always, never }

    package let subcommand: DrawSubcommand
    package var sources: [String] = []
    /// The member, key, Kubernetes object or scenario to draw.
    package internal(set) var subject: String?
    package private(set) var episode: Int?
    /// The diagram that the subcommand or `--diagram` names.
    package private(set) var diagram: DiagramKind?
    package var level = DiagramLevel.plain
    package private(set) var filter = Filter()
    package private(set) var format: OutputFormat?
    package private(set) var width: Int?
    package private(set) var seed: UInt64 = 1
    package private(set) var endpoints: [String] = []
    package private(set) var traces: [String] = []
    package private(set) var revisions: ClosedRange<Int>?
    package private(set) var staleVersion: Int?
    private var color = ColorChoice.auto
    private var given: [DrawOption: String] = [:]

    init(_ subcommand: DrawSubcommand) {
        self.subcommand = subcommand
        if case .diagram(let kind) = subcommand { diagram = kind }
    }

    /// The value of an option that takes any text.
    package subscript(option: DrawOption) -> String? { given[option] }
    package func has(_ option: DrawOption) -> Bool { given[option] != nil }

    /// The file to write, whether it was named with `-o` or as an argument.
    package var output: String? { self[.output] }
    package var title: String? { self[.title] }
    var hasInput: Bool { !sources.isEmpty || !endpoints.isEmpty || has(.tag) }

    /// The text of a diagram, in color if `--color` asks for it or it goes to a terminal that wants it.
    package func terminalText(_ page: TextPage, terminalWantsColor: Bool) -> String {
        let isColored = color == .always || color == .auto && output == nil && terminalWantsColor
        return isColored ? page.colored : page.plain
    }

    // MARK: Values

    mutating func set(_ option: DrawOption, to text: String) throws(PromptError) {
        if has(option), [.episode, .skipEvent, .output].contains(option) {
            throw PromptError("\(option.flag) can be given only once, and `\(text)` is a second value for it")
        }
        given[option] = text

        let value = OptionValue(option: option, text: text)
        switch option {
        case .from: sources.append(text)
        case .endpoints: endpoints += value.list
        case .traces: traces += value.list
        case .format: format = try value.choice(among: OutputFormat.allCases)
        case .diagram: diagram = try value.choice(among: DiagramKind.allCases)
        case .color: color = try value.choice(among: [ColorChoice.auto, .always, .never])
        case .width: width = try value.columns()
        case .lecture: level = .lecture
        case .details: level = .details
        case .episode: episode = try value.require(Int(text), "a number")
        case .seed: seed = try value.require(UInt64(text), "a number")
        case .stale: staleVersion = try value.require(Int(text), "a number")
        case .revisions: revisions = try value.positions()
        case .time:
            filter.time = try value.require(Filter.timeRange(text), "a range such as 10-20 or 07:51:40-07:52:00")
        case .members: filter.members += value.list
        case .keys: filter.keys += value.list.map { $0.hasSuffix("*") ? String($0.dropLast()) : $0 }
        case .request: filter.request = text
        case .terms: filter.terms = try value.range()
        case .indexes: filter.indexes = try value.range()
        case .window: filter.window = try value.positions()
        case .all: filter.showsAll = true
        default: break
        }
    }

    /// Without `--format`, the output file's extension decides.
    mutating func inferFormat() throws(PromptError) {
        guard format == nil, let name = output?.split(separator: "/").last, name.contains("." as Character) else {
            return
        }
        format = OutputFormat(ofFile: String(name))
        guard format != nil else {
            throw PromptError(
                "can't tell the format of `\(name)`; a diagram ends in \(OutputFormat.diagramExtensions), "
                    + "a replay in .html and a trace in .ndjson, unless you give --format")
        }
    }

    // MARK: Combinations

    func checkCombination() throws(PromptError) {
        if subcommand != .demo, episode != nil, let subject {
            throw PromptError("unexpected argument `\(subject)`; choose an episode by its number or by name, not both")
        }
        if has(.tag), !sources.isEmpty { throw PromptError("give either --tag or a source, not both") }
        if subcommand == .replay, let format, format != .html { throw PromptError("the file name must end in .html") }
        if subcommand == .demo, has(.predict), format != .html { throw PromptError("--predict needs --format html") }
        if let mode, let other = DrawOption.allCases.first(where: { has($0) && !mode.options.contains($0) }) {
            throw PromptError("`\(subcommand.name) \(mode.usage)` does not support \(other.flag)")
        }
    }

    /// `demo` and `explain` have several modes, each of which uses only some of the subcommand's options.
    private var mode: (usage: String, options: [DrawOption])? {
        if has(.list) { return ("--list", [.list]) }
        if has(.listRules) { return ("--list-rules", [.listRules]) }
        if has(.listEvents) { return ("--list-events", [.listEvents, .seed]) }
        if has(.withoutRule) {
            let run: [DrawOption] = has(.steps) ? [.steps] : [.seed, .saveSteps]
            return ("--without-rule", run + [.withoutRule, .output, .format, format == .html ? .predict : .width])
        }
        guard subcommand == .demo else { return nil }

        // A replay has controls instead of filters.
        let common: [DrawOption] = [.output, .format, .seed, .skipEvent]
        if format == .html { return ("--format html", common + [.title, .predict]) }
        return ("SCENARIO", common + DrawOption.drawing + [.diagram, .width, .color])
    }

    // MARK: The request

    /// Narrows a request to the chosen episode, member or key, and returns the diagram that shows it.
    package func choose(in request: inout DiagramRequest, as kind: DiagramKind) throws(DiagramError) -> DiagramKind {
        if let episode { return try request.choose(episode: episode, as: kind) }
        if let subject, subcommand != .demo { try request.choose(subject: subject, for: kind) }
        return kind
    }

    /// Sets how much the diagram shows. Fails if an option doesn't suit the kind that `choose` returned.
    package func setLevel(of request: inout DiagramRequest, for kind: DiagramKind) throws(PromptError) {
        if let reason = kind.rejection(of: filter) { throw PromptError(reason) }
        let needsDetails = kind.needsDetails(for: filter)
        if level == .lecture, needsDetails || kind == .timeline {
            throw PromptError("--lecture draws a whole episode, not a timeline or a filtered part")
        }
        request.level = needsDetails ? .details : level
        request.isFigureOnly = has(.figure)
    }

    /// What a prompt should draw from its cluster's history.
    package func request(in history: CausalHistory) throws(PromptError) -> (kind: DiagramKind, request: DiagramRequest)
    {
        var request = DiagramRequest(history, filter: filter, title: title)
        request.isAtPrompt = true
        if filter.request == nil { request.filter.hiddenKeys = [LoadRequest.prefix] }

        let kind: DiagramKind
        do { kind = try choose(in: &request, as: diagram ?? .timeline) } catch { throw PromptError(error.reason) }
        try setLevel(of: &request, for: kind)
        return (kind, request)
    }
}

/// The text given for an option, and its conversions.
private struct OptionValue {
    let option: DrawOption
    let text: String

    var list: [String] { text.split(separator: ",").map { String($0) } }

    func require<Value>(_ value: Value?, _ expected: String) throws(PromptError) -> Value {
        guard let value else { throw PromptError("\(option.flag) needs \(expected), not `\(text)`") }
        return value
    }

    func choice<Value: RawRepresentable<String>>(among choices: [Value]) throws(PromptError) -> Value {
        try require(Value(rawValue: text), "one of " + choices.map(\.rawValue).joined(separator: ", "))
    }

    func columns() throws(PromptError) -> Int {
        try require(Int(text).flatMap { (40...500).contains($0) ? $0 : nil }, "a number of columns from 40 to 500")
    }

    /// Parses `3`, `3-7`, or the open range `3-`.
    func range() throws(PromptError) -> ClosedRange<UInt64> {
        let parts = text.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
        let end = parts[parts.count - 1]
        guard let first = UInt64(parts[0]), let last = end.isEmpty ? UInt64.max : UInt64(end), first <= last else {
            throw PromptError("\(option.flag) needs a number or a range such as 3-7, not `\(text)`")
        }
        return first...last
    }

    func positions() throws(PromptError) -> ClosedRange<Int> {
        let range = try range()
        return Int(clamping: range.lowerBound)...Int(clamping: range.upperBound)
    }
}
