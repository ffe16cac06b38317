// VisualizerOptions.swift: parsing the command line.
//
// OptionReader.swift has the syntax. Only `--from` takes several values: all words up to the next option. An option that
// the command does not use is an error, so that none is silently ignored.
//
// READ NEXT  Futures.swift

import Diagrams
import KubernetesStory
import OptionReader
import TraceModel

/// Explains what is wrong with the command line.
struct UsageError: Error {
    let reason: String
    init(_ reason: String) { self.reason = "\(reason)\nRun `visualizer --help` for a list of commands and options." }
}

struct Options {
    enum Command {
        case help
        case version
        case diagram(DiagramKind)
        case demo(String)
        case demoList
        case ruleList
        case withoutRule(String)
        case replay
        case export
        case explain
        case messageList
        case kubernetes
        case storage
    }

    var command = Command.help
    var sources: [String] = []
    var format: OutputFormat?
    var output: String?
    var filter = Filter()
    var width: Int?
    var color: String?
    var seed: UInt64 = 1
    var skippedEvent: String?
    var listsEvents = false
    private var missingRule: String?
    /// The files that a disaster's steps are replayed from and saved to.
    var stepsInput: String?
    var stepsOutput: String?
    var redacts = false
    var diagram: DiagramKind?
    var title: String?
    var predicts = false
    var level = DiagramLevel.plain
    var episode: Int?
    /// The member or key whose latest episode is drawn.
    var subject: String?
    var isFigureOnly = false
    var endpoints: [String] = []
    var key: String?
    var story = StoryChoice()
    var traces: [String] = []
    /// Certificates and the user, by the name of their option.
    var credentials: [String: String] = [:]

    /// Parses the arguments that follow the program's name.
    init(_ arguments: [String]) throws(UsageError) {
        var reader = OptionReader(arguments, failure: UsageError.init)
        var isList = false
        var given: [String] = []
        while let option = try reader.nextOption() {
            if option == "-h" || option == "--help" { return }
            if option == "--version" {
                command = .version
                return
            }
            given.append(option)
            switch option {
            case "--list-events": listsEvents = true
            case "--list-rules": break
            case "--redact": redacts = true
            case "--list": isList = true
            case "--predict": predicts = true
            case "--all": filter.showsAll = true
            case "--lecture": level = .lecture
            case "--details": level = .details
            case "--figure": isFigureOnly = true
            case "--episode": episode = max(0, try reader.number(Int.self))
            case "--from":
                sources += reader.values()
                if sources.isEmpty { throw UsageError("--from needs a trace file or a directory") }
            case "--last": story.isLastCommand = true
            case "--stale": story.staleVersion = try reader.number(Int.self)
            case "--seed": seed = try reader.number(UInt64.self)
            default: try set(option, reader.value())
            }
        }
        if format == nil, let name = output?.split(separator: "/").last, name.contains(".") {
            guard let known = OutputFormat(ofFile: String(name)) else {
                throw UsageError(
                    "can't tell the format of `\(name)`; a diagram ends in \(OutputFormat.diagramExtensions), a replay in .html "
                        + "and a trace in .ndjson, unless you give --format")
            }
            format = known
        }
        try choose(reader.arguments, isList: isList, given)
    }

    private mutating func set(_ option: String, _ value: String) throws(UsageError) {
        switch option {
        case "--format":
            guard let known = OutputFormat(rawValue: value) else {
                throw UsageError("unknown format `\(value)`; use \(Self.list(OutputFormat.allCases.map(\.rawValue)))")
            }
            format = known
        case "--output", "-o": output = value
        case "--title": title = value
        case "--terms": filter.terms = try Self.range(option, value)
        case "--indexes": filter.indexes = try Self.range(option, value)
        case "--window":
            let range = try Self.range(option, value)
            filter.window = Int(clamping: range.lowerBound)...Int(clamping: range.upperBound)
        case "--time":
            filter.time = Filter.timeRange(value)
            if filter.time == nil {
                throw UsageError(
                    "--time needs a range as on the axis, such as 10-20 or 07:51:40-07:52:00, not `\(value)`")
            }
        case "--keys": filter.keys += value.split(separator: ",").map { String($0.hasSuffix("*") ? $0.dropLast() : $0) }
        case "--members": filter.members += value.split(separator: ",").map(String.init)
        case "--skip-event":
            guard skippedEvent == nil else { throw UsageError("--skip-event can be given only once") }
            skippedEvent = value
        case "--without-rule": missingRule = value
        case "--steps": stepsInput = value
        case "--save-steps": stepsOutput = value
        case "--endpoints": endpoints += value.split(separator: ",").map(String.init)
        case "--key": (key, credentials[option]) = (value, value)
        case "--cacert", "--cert", "--user": credentials[option] = value
        case "--traces": traces += value.split(separator: ",").map(String.init)
        case "--name": story.name = value
        case "--namespace": story.namespace = value
        case "--revisions":
            let range = try Self.range(option, value.hasSuffix("-") ? value + "\(Int.max)" : value)
            story.revisions = Int(clamping: range.lowerBound)...Int(clamping: range.upperBound)
        case "--request": filter.request = value
        case "--width":
            guard let columns = Int(value), (40...500).contains(columns) else {
                throw UsageError("--width needs a number of columns from 40 to 500, not `\(value)`")
            }
            width = columns
        case "--color":
            guard ["auto", "always", "never"].contains(value) else {
                throw UsageError("--color needs auto, always or never, not `\(value)`")
            }
            color = value
        case "--diagram":
            guard let kind = DiagramKind(rawValue: value) else {
                throw UsageError("unknown diagram `\(value)`; use \(Self.diagrams)")
            }
            diagram = kind
        default: throw UsageError("unknown option `\(option)`")
        }
    }

    /// Parses `3` or `3-7`.
    private static func range(_ option: String, _ value: String) throws(UsageError) -> ClosedRange<UInt64> {
        let parts = value.split(separator: "-", omittingEmptySubsequences: false).map { UInt64($0) }
        guard let first = parts.first ?? nil, let last = parts.last ?? nil, parts.count <= 2, first <= last else {
            throw UsageError("\(option) needs a number or a range such as 3-7, not `\(value)`")
        }
        return first...last
    }

    private mutating func choose(_ names: [String], isList: Bool, _ given: [String]) throws(UsageError) {
        var allowed: Set = ["--format", "--output", "-o"]
        let drawing: Set = [
            "--all", "--terms", "--indexes", "--window", "--keys", "--members", "--request", "--width", "--color",
            "--title", "--lecture", "--details", "--episode", "--time", "--figure",
        ]
        guard let verb = names.first else {
            if given.isEmpty { return }
            throw UsageError("missing command; use \(Self.diagrams), replay, explain, demo or export")
        }
        switch verb {
        case "demo" where isList:
            command = .demoList
            allowed = ["--list"]
        case "demo" where given.contains("--list-rules"):
            command = .ruleList
            allowed = ["--list-rules"]
        case "demo" where missingRule != nil:
            guard names.count == 1 else {
                throw UsageError("--without-rule finds its own run; leave out `\(names[1])`")
            }
            command = .withoutRule(missingRule ?? "")
            allowed.formUnion(["--without-rule", format == .html ? "--predict" : "--width"])
            allowed.formUnion(stepsInput == nil ? ["--seed", "--save-steps"] : ["--steps"])
        case "demo":
            guard names.count == 2 else { throw UsageError("demo needs a scenario; `demo --list` lists them") }
            command = .demo(names[1])
            // A replay has controls instead of filters.
            allowed.formUnion(format == .html ? ["--title", "--predict"] : drawing.union(["--diagram"]))
            allowed.formUnion(["--seed", "--skip-event"])
            if listsEvents { allowed = ["--list-events", "--seed"] }
        case "replay":
            command = .replay
            allowed = ["--from", "--output", "-o", "--title", "--predict", "--keys"]
        case "export":
            command = .export
            allowed.formUnion(["--from", "--redact"])
        case "explain" where isList:
            command = .messageList
            allowed = ["--list"]
        case "explain":
            command = .explain
            allowed.formUnion(["--from", "--endpoints", "--key", "--width"])
            sources += names.dropFirst()
            if sources.isEmpty, endpoints.isEmpty {
                throw UsageError("`explain` needs files, directories, - or --endpoints")
            }
        case "kubernetes":
            try chooseKubernetes(names.dropFirst())
            allowed.formUnion(["--from", "--endpoints", "--cacert", "--cert", "--key", "--user", "--traces", "--stale"])
            allowed.formUnion(["--revisions", "--last", "--name", "--namespace", "--keys", "--all"])
            allowed.formUnion(["--width", "--color", "--title"])
        case "storage":
            guard names.count == 2 else { throw UsageError("`storage` needs one data directory, or one snapshot") }
            (command, sources) = (.storage, [names[1]])
            allowed.formUnion(["--width", "--color"])
        case "help": return
        default:
            guard let kind = Int(verb) == nil ? DiagramKind(rawValue: verb) : .timeline else {
                throw UsageError("unknown command `\(verb)`; use \(Self.diagrams), replay, explain, demo or export")
            }
            command = .diagram(kind)
            if episode != nil, names != [kind.rawValue] { throw UsageError("choose an episode only once") }
            if kind != .mvcc, let number = Int(names[names.count - 1]) {
                episode = number
            } else {
                subject = names.dropFirst().first
            }
            allowed.formUnion(drawing.union(["--from"]))
        }
        if let other = given.first(where: { !allowed.contains($0) }) {
            throw UsageError("`\(verb)` does not support \(other)")
        }
        if ["demo", "explain", "kubernetes", "storage"].contains(verb) { return }
        if let extra = names.dropFirst(DiagramKind(rawValue: verb) == nil || sources.isEmpty ? 1 : 2).first {
            throw UsageError("unexpected argument `\(extra)`; name traces with --from")
        }
        if sources.isEmpty { throw UsageError("`\(verb)` needs traces: --from FILE-OR-DIRECTORY...") }
    }

    private mutating func chooseKubernetes(_ names: ArraySlice<String>) throws(UsageError) {
        command = .kubernetes
        endpoints += names.filter { $0.contains("://") }
        sources += names.filter { !$0.contains("://") }
        guard sources.count == (endpoints.isEmpty ? 1 : 0) else {
            throw UsageError("`kubernetes` needs one snapshot, one data directory, or --endpoints")
        }
        (story.keys, story.foldsNothing, story.title) = (filter.keys, filter.showsAll, title)
    }

    private static func list(_ words: [String]) -> String { words.joined(separator: ", ") }
    private static var diagrams: String { list(DiagramKind.allCases.map(\.rawValue)) }

    static let help = """
        visualizer: draws what happened in a cluster, from its members' traces

        A member records a trace if you start it with `etcd --trace-dir DIRECTORY`. A SOURCE is such a directory, a
        file in it, or a playground's directory.

          visualizer timeline --from SOURCE...      the whole run, with numbered episodes
          visualizer timeline --from LOG...         the members' roles, from the ordinary logs of any etcd
          visualizer N --from SOURCE...             episode N of that timeline
          visualizer DIAGRAM [MEMBER|KEY] --from SOURCE...
                                                    the latest episode of that kind, member or key
          visualizer replay --from SOURCE... -o FILE.html
                                                    write a web page that lets you step through the traces
          visualizer explain SOURCE...              diagnose an incident from etcd 3.3 to 3.7 logs, saved metrics,
                                                    data directories, snapshots, traces and terminal output
          visualizer explain -                      diagnose text pasted on standard input; one line is enough
          visualizer explain --list                 list the messages it recognizes and what they mean
          visualizer explain --endpoints URL,...    query a running cluster; certificates come from ETCDCTL_CACERT etc.
          visualizer explain SOURCE... --key KEY    who wrote, changed or deleted this key
          visualizer explain A.db B.db              compare two snapshots
          visualizer kubernetes SOURCE              what Kubernetes did in any etcd, from a snapshot, a data directory
                                                    or an endpoint; --format html writes a replay
          visualizer storage SOURCE                 the WAL and the B+tree in a data directory or a snapshot of any
                                                    etcd, and what is using the space
          visualizer demo SCENARIO [--seed N]       run a scenario in the simulator and draw it
          visualizer demo --list                    list the scenarios
          visualizer demo SCENARIO --list-events    list its messages and crashes
          visualizer demo SCENARIO --skip-event E   what if this message is lost, or this crash does not happen?
          visualizer demo --list-rules              list the rules that keep the data safe
          visualizer demo --without-rule RULE       find a short run that goes wrong without it, and draw it;
                                                    --save-steps FILE saves it, --steps FILE replays it
          visualizer export --from SOURCE... --format ndjson|tla [--redact]
                                                    merge traces into one history, causes before effects;
                                                    --redact replaces keys and values with numbers
          visualizer --version                      print the version

        DIAGRAM
        \(DiagramKind.allCases.map { "  " + TextPage.fitted($0.rawValue, 12) + $0.about }.joined(separator: "\n"))

        OPTIONS
          --format svg|png|pdf|dot|txt    the default is txt; demo can also write html (a replay) and the export formats
          --format mermaid                an election, read or write as an editable sequence diagram (.mmd)
          --figure                        leave out the title and captions
          --time FROM-TO                  timeline: zoom in, such as 10-20 (seconds) or 07:51:40-07:52:00 (logs)
          --output FILE, -o FILE          write to a file instead of standard output; its extension sets the format
          --diagram DIAGRAM               demo: draw a different diagram of the scenario
          --episode N                     draw the episode with this number on the timeline, instead of the latest
          --lecture                       draw the messages, indexes and terms of the Raft paper, still on one screen
          --details                       draw every step or event, or a request's latency breakdown. The filters
                                          below imply it, unless they only choose a request, keys or a timeline's lanes
          --terms A-B  --indexes A-B      draw only the part from the first event about them to the last
          --window A-B                    draw only these positions of the merged history
          --members A,B                   draw only these members
          --keys PREFIX,...  --request N  draw only events about these keys or this request; replay has --keys, too
          --all                           also list heartbeats among the events, and more than 60 steps
          --width N  --color auto|always|never   for text output
          --predict                       replay: hide each vote and commit until the viewer has predicted it
          --title TEXT                    replace the title

        KUBERNETES OPTIONS
          --last  --revisions A-B|A-      only the last command and what followed it, or only these revisions
          --name NAME  --namespace NAME   only the objects NAME and NAME-*, or only those in this namespace
          --all                           also show startup writes, heartbeats and Events
          --traces DIRECTORY              also show the conflicts recorded in this server's traces
          --stale VERSION                 also show what would happen to a write with this resourceVersion
          --endpoints, --cacert, --cert, --key, --user   same as etcdctl; its environment variables also work

        TLA+
          The tla format is for the public TLA+ specification of etcd's Raft, which checks whether the history is allowed.
          Two kinds of messages are changed, because the specification expresses them differently: the reply to a leader
          of an earlier term becomes a rejection, and a snapshot becomes an append of the entries that it contains.
          Events that a killed member or Go etcd did not record are added if the other members' messages explain them.
          To check FILE.ndjson, get https://github.com/etcd-io/raft and run this in its tla directory. It needs Java and
          about a minute per 1000 lines:
            ./validate.sh -s ./Traceetcdraft.tla -c ./Traceetcdraft.cfg FILE.ndjson

        EXIT CODES  0 success   1 no output; the reason is printed   2 usage error
                    3 the specification cannot express this history
                    explain: 0 healthy   4 cause found   5 inconclusive

        """
}
