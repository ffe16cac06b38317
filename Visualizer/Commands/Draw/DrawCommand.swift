// DrawCommand.swift: a drawing command after parsing, and the diagram request that it stands for.
//
// `DrawGrammar` fills in a `DrawCommand` from the command line of `visualizer` or `draw`. It's validated in stages:
//
//     1  set                Each option's value is converted and checked.
//     2  checkCombination   Options that contradict each other, or would be ignored, are rejected.
//     3  choose, setLevel   The options are checked against the kind of diagram.
//
// The last stage has to wait until the traces are loaded. `draw 3` asks for the third episode on the timeline, and only
// the traces can say whether that's an election, a write, a read or a log repair.
//
// READ NEXT  DrawHelp.swift

package import Drawing
package import History
import Identifiers

package struct DrawCommand {
    private enum ColorChoice: String { case auto, always, never }

    /// One way to use `demo` or `explain`, which supports only some of the subcommand's options.
    private struct Mode {
        /// How error messages refer to this mode.
        let usage: String
        let options: [DrawOption]
    }

    package let subcommand: DrawSubcommand
    /// The files and directories to read.
    package var sources: [String] = []
    /// The member, key, Kubernetes object or scenario to draw.
    package internal(set) var subject: String?
    package private(set) var cluster = ClusterChoice.latest
    /// The number of the episode to draw, as shown on the timeline.
    package private(set) var episode: Int?
    /// The diagram that the subcommand or `--diagram` names.
    package private(set) var diagram: DiagramKind?
    package var level = DiagramLevel.plain
    package private(set) var filter = Filter()
    /// Nil if neither `--format` nor the output file's extension specifies one.
    package private(set) var format: OutputFormat?
    /// The width of text output in columns, or nil for the default.
    package private(set) var width: Int?
    package private(set) var seed: UInt64 = 1
    package private(set) var endpoints: [String] = []
    package private(set) var traces: [String] = []
    package private(set) var revisions: ClosedRange<Int>?
    /// The Kubernetes resourceVersion given with `--stale`.
    package private(set) var staleVersion: Int?
    private var color = ColorChoice.auto
    /// The unparsed value of each option that was given. If an option is repeated, this is its last value.
    private var rawValues: [DrawOption: String] = [:]

    init(_ subcommand: DrawSubcommand) {
        self.subcommand = subcommand
        if case .diagram(let kind) = subcommand { diagram = kind }
    }

    /// An option's unparsed value, or nil if it wasn't given.
    package subscript(option: DrawOption) -> String? { rawValues[option] }
    package func has(_ option: DrawOption) -> Bool { rawValues[option] != nil }

    /// The file to write, whether it was named with `-o` or as an argument.
    package var output: String? { self[.output] }
    package var title: String? { self[.title] }
    var hasInput: Bool { !sources.isEmpty || !endpoints.isEmpty || has(.tag) }

    /// Whether a filter has to search the whole run, so that an excerpt of a long trace would give the wrong answer.
    package var searchesAllEvents: Bool { has(.terms) }

    /// Whether the command asks for the latest episode of some kind, which an outline of a long trace can find. The
    /// outline has no requests from the `load` command.
    package var wantsLatestEpisode: Bool {
        switch diagram {
        case .election?: level != .details && !DiagramKind.election.needsDetails(for: filter)
        case .write?, .read?:
            !searchesAllEvents && !(filter.keys + [subject ?? ""]).contains { $0.hasPrefix(LoadRequest.prefix) }
        default: false
        }
    }

    /// The text of a diagram, in color if `--color` asks for it or it goes to a terminal that wants it.
    package func terminalText(_ page: TextPage, terminalWantsColor: Bool) -> String {
        switch color {
        case .always: page.colored
        case .never: page.plain
        case .auto: output == nil && terminalWantsColor ? page.colored : page.plain
        }
    }

    // MARK: Values

    /// Records an option, and converts its value unless it's free-form text.
    mutating func set(_ option: DrawOption, to text: String) throws(PromptError) {
        if has(option), [.cluster, .episode, .skipEvent, .output].contains(option) {
            throw PromptError("\(option.flag) can be given only once, and `\(text)` is a second value for it")
        }
        rawValues[option] = text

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
        case .cluster: cluster = .number(try value.require(Int(text), expected: "a number"))
        case .episode: episode = try value.require(Int(text), expected: "a number")
        case .seed: seed = try value.require(UInt64(text), expected: "a number")
        case .stale: staleVersion = try value.require(Int(text), expected: "a number")
        case .revisions:
            let range = try value.intRange()
            revisions = range
            filter.revisions = Revision(rawValue: Int64(range.lowerBound))...Revision(rawValue: Int64(range.upperBound))
        case .redact: filter.hidesValues = true
        case .time:
            filter.time = try value.require(
                Filter.timeRange(text), expected: "a range such as 10-20 or 07:51:40-07:52:00")
        case .members: filter.members += value.list
        case .keys: filter.keys += value.list.map { $0.hasSuffix("*") ? String($0.dropLast()) : $0 }
        case .terms: filter.terms = try value.range()
        case .all: filter.showsAll = true
        default: break
        }
    }

    /// Derives the format from the output file's extension, unless `--format` was given.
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

    /// Throws if the options and arguments don't make sense together.
    func checkCombination() throws(PromptError) {
        if subcommand != .demo, episode != nil, let subject {
            throw PromptError("unexpected argument `\(subject)`; choose an episode by its number or by name, not both")
        }
        if has(.tag), !sources.isEmpty { throw PromptError("give either --tag or a source, not both") }
        if subcommand == .replay, let format, format != .html { throw PromptError("the file name must end in .html") }
        if subcommand == .demo, has(.predict), format != .html { throw PromptError("--predict needs --format html") }

        if has(.code), has(.figure) {
            throw PromptError("--figure leaves out the steps, so it can't show their --code")
        }
        if has(.code), diagram == .timeline, episode == nil { throw Self.timelineHasNoCode }

        guard let mode else { return }
        for option in DrawOption.allCases where has(option) && !mode.options.contains(option) {
            throw PromptError("`\(subcommand.name) \(mode.usage)` does not support \(option.flag)")
        }
    }

    private static let timelineHasNoCode = PromptError(
        "--code explains the steps of one episode, so choose an election, write or read, or give its number")

    /// The mode that the options select, or nil if all of the subcommand's options apply.
    private var mode: Mode? {
        if has(.list) { return Mode(usage: "--list", options: [.list]) }
        if has(.listRules) { return Mode(usage: "--list-rules", options: [.listRules]) }
        if has(.listEvents) { return Mode(usage: "--list-events", options: [.listEvents, .seed]) }
        if has(.withoutRule) {
            // The run is either loaded from a file or searched for, and only a search takes a seed or can be saved.
            let runOptions: [DrawOption] = has(.steps) ? [.steps] : [.seed, .saveSteps]
            let formatOption: DrawOption = format == .html ? .predict : .width
            return Mode(usage: "--without-rule", options: runOptions + [.withoutRule, .output, .format, formatOption])
        }
        guard subcommand == .demo else { return nil }

        // An HTML replay has interactive controls, so the options that filter a diagram don't apply to it.
        let common: [DrawOption] = [.output, .format, .seed, .skipEvent]
        if format == .html { return Mode(usage: "--format html", options: common + [.title, .predict]) }
        return Mode(usage: "SCENARIO", options: common + DrawOption.drawing + [.diagram, .width, .color])
    }

    /// Throws if an option was given that has no effect on this kind of source.
    package func reject(_ options: [DrawOption], for source: String) throws(PromptError) {
        for option in options where has(option) { throw PromptError("\(option.flag) doesn't apply to \(source)") }
    }

    // MARK: The request

    /// Throws unless `history` is of the cluster that was asked for.
    package func checkCluster(of history: CausalHistory) throws(PromptError) {
        guard case .number(let number) = cluster, history.cluster?.number != number else { return }
        let clusters = Typography.pluralized(history.clusters.count, "cluster")
        throw PromptError("there is no cluster \(number); this run has \(clusters)")
    }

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
        if has(.code), kind == .timeline { throw Self.timelineHasNoCode }
        request.showsCode = has(.code)
        request.level = needsDetails ? .details : level
        request.isFigureOnly = has(.figure)

        // The user reads times off the whole run's timeline, but the event list counts from its own cluster's start.
        guard request.level == .details, let time = request.filter.time else { return }
        let offset = request.history.span.lowerBound - request.history.wholeRun[0].span.lowerBound
        request.filter.time = (time.lowerBound - offset)...(time.upperBound - offset)
    }

    /// Builds the diagram request for a prompt, which draws its own cluster's history.
    package func request(in history: CausalHistory) throws(PromptError) -> (kind: DiagramKind, request: DiagramRequest)
    {
        try checkCluster(of: history)
        var request = DiagramRequest(history, filter: filter, title: title)
        request.isAtPrompt = true

        // Hide the background traffic from the `load` command.
        request.filter.hiddenKeys = [LoadRequest.prefix]

        let kind: DiagramKind
        do { kind = try choose(in: &request, as: diagram ?? .timeline) } catch { throw PromptError(error.reason) }
        try setLevel(of: &request, for: kind)
        return (kind, request)
    }
}

/// The text given for an option, and its conversions.
private struct OptionValue {
    private static let allowedColumns = 40...500

    let option: DrawOption
    let text: String

    var list: [String] { text.split(separator: ",").map { String($0) } }

    /// Unwraps the result of a conversion, or throws an error that says what was expected.
    func require<Value>(_ value: Value?, expected: String) throws(PromptError) -> Value {
        guard let value else { throw PromptError("\(option.flag) needs \(expected), not `\(text)`") }
        return value
    }

    func choice<Value: RawRepresentable<String>>(among choices: [Value]) throws(PromptError) -> Value {
        try require(Value(rawValue: text), expected: "one of " + choices.map(\.rawValue).joined(separator: ", "))
    }

    func columns() throws(PromptError) -> Int {
        let allowed = Self.allowedColumns
        let columns = Int(text).flatMap { allowed.contains($0) ? $0 : nil }
        return try require(columns, expected: "a number of columns from \(allowed.lowerBound) to \(allowed.upperBound)")
    }

    /// Parses `3`, `3-7`, or the open range `3-`.
    func range() throws(PromptError) -> ClosedRange<UInt64> {
        let parts = text.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
        let lastText = parts[parts.count - 1]
        let last = lastText.isEmpty ? UInt64.max : UInt64(lastText)
        guard let first = UInt64(parts[0]), let last, first <= last else {
            throw PromptError("\(option.flag) needs a number or a range such as 3-7, not `\(text)`")
        }
        return first...last
    }

    /// Like `range`, but clamps the bounds to fit an `Int`.
    func intRange() throws(PromptError) -> ClosedRange<Int> {
        let range = try range()
        return Int(clamping: range.lowerBound)...Int(clamping: range.upperBound)
    }
}
