// DrawTable.swift: the subcommands and options of `visualizer` and of a prompt's `draw`.
//
// Both tools read their command line from these two tables, so an option can't mean different things in each. Help,
// completion and the suggestions for typos come from the same tables.
//
// `etcdctl` declares its commands with `CommandTree` instead. We can't, because `draw` also runs in the browser, where
// there is no process to print to or exit from. Besides, etcd's syntax has no room for a number as a subcommand
// (`draw 3`), or for an option that takes several words (`--from *.log`).
//
// READ NEXT  DrawGrammar.swift

package import Drawing

package enum DrawSubcommand: Equatable, Sendable {
    case diagram(DiagramKind)
    case kubernetes, replay, storage, explain, demo, export

    static let all: [Self] =
        DiagramKind.allCases.map { .diagram($0) } + [.kubernetes, .replay, .storage, .explain, .demo, .export]

    /// A friendlier name for the MVCC diagram, which shows the revisions of a key: `draw key color`.
    static let mvccAlias = "key"

    init?(named word: String) {
        let name = word == Self.mvccAlias ? DiagramKind.mvcc.rawValue : word
        guard let found = Self.all.first(where: { $0.name == name }) else { return nil }
        self = found
    }

    package var name: String {
        switch self {
        case .diagram(let kind): kind.rawValue
        case .kubernetes: "kubernetes"
        case .replay: "replay"
        case .storage: "storage"
        case .explain: "explain"
        case .demo: "demo"
        case .export: "export"
        }
    }

    var helpText: String {
        switch self {
        case .diagram(let kind): kind.helpText
        case .kubernetes: "what did Kubernetes do in etcd?"
        case .replay: "write a web page that steps through the run"
        case .storage: "show the WAL and the B+tree, and what is using the space"
        case .explain: "diagnose an incident in any etcd cluster"
        case .demo: "run a scenario in the simulator and draw it"
        case .export: "merge traces into one history, causes before effects"
        }
    }

    /// The argument that chooses what to draw, in the notation of CommandSyntax.swift. Nil if there is none.
    var argument: String? {
        switch self {
        case .diagram(.timeline): "[FROM-TO|KEY|MEMBER]"
        case .diagram(.election), .diagram(.replication): "[EPISODE|MEMBER]"
        case .diagram(.write), .diagram(.read): "[EPISODE|KEY|MEMBER]"
        case .diagram(.mvcc): "[KEY]"
        case .kubernetes: "[OBJECT|all]"
        case .demo: "SCENARIO"
        case .replay, .storage, .explain, .export: nil
        }
    }

    /// The accepted options, in the order of the help. Any other is an error, so that none is silently ignored.
    var options: [DrawOption] {
        let input: [DrawOption] = [.from, .tag]
        let output: [DrawOption] = [.output, .format, .width, .color]
        switch self {
        case .diagram(let kind):
            let options = input + output + [.cluster] + DrawOption.drawing.filter { $0.applies(to: kind) }
            return kind == .mvcc ? options + [.revisions, .redact, .endpoints] + DrawOption.credentials : options
        case .kubernetes:
            let selection: [DrawOption] = [.last, .revisions, .name, .namespace, .keys, .all, .stale, .title]
            return output + selection + [.from, .traces, .endpoints] + DrawOption.credentials
        case .replay: return input + [.output, .cluster, .title, .predict, .keys]
        case .storage: return input + output
        case .explain: return input + [.endpoints, .key, .list, .output, .format, .width]
        case .demo:
            let scenarios: [DrawOption] = [.list, .diagram, .seed, .listEvents, .skipEvent, .predict]
            let rules: [DrawOption] = [.listRules, .withoutRule, .saveSteps, .steps]
            return scenarios + rules + output + DrawOption.drawing
        case .export: return input + [.output, .format, .cluster, .redact]
        }
    }

    /// Whether a prompt's `draw` has this subcommand. `visualizer` has all of them.
    var isAvailableAtPrompt: Bool { ![.storage, .explain, .demo, .export].contains(self) }
}

/// A command-line option. The raw value is its name without the dashes, and `syntax` says what it does.
package enum DrawOption: String, CaseIterable, Sendable {
    case help

    // Where to read from.
    case from, tag, traces, endpoints, cacert, cert, key, user

    // What to write.
    case output, format, width, color, title, figure, predict, redact

    // Which part of a trace to draw, and in how much detail.
    case cluster, episode, lecture, details, code, time, members, keys, terms, all

    // Which changes to keys or Kubernetes objects to draw.
    case last, revisions, name, namespace, stale

    // Which simulation `demo` runs.
    case list, diagram, seed, steps
    case listEvents = "list-events"
    case skipEvent = "skip-event"
    case listRules = "list-rules"
    case withoutRule = "without-rule"
    case saveSteps = "save-steps"

    /// The options that choose what a diagram of a trace shows.
    static let drawing: [Self] = [
        .time, .episode, .lecture, .details, .code, .figure, .title,
        .members, .keys, .terms, .all,
    ]

    /// The options that go with `--endpoints`.
    package static let credentials: [Self] = [.cacert, .cert, .key, .user]

    init?(flag word: String) {
        guard let found = Self.allCases.first(where: { $0.flag == word || $0.shortFlag == word }) else { return nil }
        self = found
    }

    package var flag: String { "--" + rawValue }

    var shortFlag: String? {
        switch self {
        case .output: "-o"
        case .help: "-h"
        default: nil
        }
    }

    /// A prompt only draws its own cluster. This also keeps the live page from reading other files or servers.
    var isAvailableAtPrompt: Bool {
        ![.from, .traces, .endpoints].contains(self) && !Self.credentials.contains(self)
    }

    /// Whether this drawing option makes sense for the given kind of diagram.
    fileprivate func applies(to kind: DiagramKind) -> Bool {
        switch self {
        case .time: kind == .timeline
        case .episode: kind != .mvcc
        case .terms: kind != .read
        case .all: [.timeline, .election, .replication].contains(kind)
        default: true
        }
    }

    /// The placeholder for the option's value, if it takes one, and its line in the help.
    var syntax: (placeholder: String?, helpText: String) {
        switch self {
        case .help: (nil, "print this help")
        case .from: ("SOURCE...", "name the sources explicitly, up to the next option")
        case .tag: ("TAG", "use the playground with this tag")
        case .traces: ("DIRECTORY", "also show the conflicts recorded in these traces")
        case .endpoints: ("URL,...", "query a running cluster; ETCDCTL_CACERT etc. apply")
        case .cacert: ("FILE", "the CA certificate, as for etcdctl")
        case .cert: ("FILE", "the client certificate")
        case .key: ("KEY", "the file with the client certificate's private key")
        case .user: ("USER:PASSWORD", "log in as this user")
        case .output: ("FILE", "write to a file; its extension sets the format")
        case .format: ("FORMAT", "txt (the default), svg, png, pdf or dot")
        case .width: ("COLUMNS", "the width of text output")
        case .color: ("auto|always|never", "whether text output is colored")
        case .title: ("TEXT", "replace the title")
        case .figure: (nil, "leave out the title and captions")
        case .predict: (nil, "have a replay's viewer predict each vote and commit")
        case .redact: (nil, "replace keys and values with numbers")
        case .cluster: ("N", "after a restore, use only this cluster")
        case .episode: ("N", "draw the episode with this number on the timeline")
        case .lecture: (nil, "a space-time diagram with Raft's message names (as text, a ladder)")
        case .details: (nil, "every step or event, or a request's latency breakdown")
        case .code: (nil, "also show the server's code that decided each step")
        case .time: ("FROM-TO", "zoom in: 10-20 (seconds) or 07:51:40-07:52:00 (logs)")
        case .members: ("MEMBER,...", "only these members")
        case .keys: ("PREFIX,...", "only these keys")
        case .terms: ("A-B", "only the part of the run about these terms")
        case .all: (nil, "also show heartbeats and whatever else is normally hidden")
        case .last: (nil, "only the last command and what followed it")
        case .revisions: ("A-B|A-", "only these revisions")
        case .name: ("OBJECT", "only the objects named OBJECT or OBJECT-*")
        case .namespace: ("NAMESPACE", "only the objects in this namespace")
        case .stale: ("VERSION", "show what would happen to a write with this resourceVersion")
        case .list: (nil, "list the scenarios")
        case .diagram: ("DIAGRAM", "draw a different diagram of the scenario")
        case .seed: ("N", "simulate a different run")
        case .listEvents: (nil, "list the scenario's messages and crashes")
        case .skipEvent: ("EVENT", "what if this message is lost, or this crash doesn't happen?")
        case .listRules: (nil, "list the rules that keep the data safe")
        case .withoutRule: ("RULE", "instead of a scenario, find a run that goes wrong without it")
        case .saveSteps: ("FILE", "save that run")
        case .steps: ("FILE", "repeat a saved run")
        }
    }

    /// Returns the option's line in a subcommand's help. A few options need a more specific description there.
    func helpText(in subcommand: DrawSubcommand) -> String {
        switch (self, subcommand) {
        case (.key, .explain): "show who wrote, changed or deleted this key"
        case (.list, .explain): "list the messages it recognizes and what they mean"
        case (.lecture, .diagram(.timeline)): "with an episode: a space-time diagram with Raft's message names"
        case (.code, .diagram(.timeline)): "with an episode: also show the server's code that decided each step"
        case (.lecture, .diagram(.replication)): "also show each rejected AppendEntries, in the Raft paper's terms"
        case (.lecture, .diagram(.mvcc)): "more detail, still on one slide"
        case (.details, .diagram(.mvcc)): "more keys and revisions"
        case (.redact, .diagram(.mvcc)): "hide all values, and not just Kubernetes Secrets"
        case (.endpoints, .diagram(.mvcc)): "ask a running etcd; takes etcdctl's --cacert, --cert, --key and --user"
        case (.format, .diagram(.timeline)): "txt (the default), svg, png, pdf, dot or, with --details, ndjson"
        case (.format, .export): "ndjson (the default) or tla"
        case (.format, .demo): "txt (the default), svg, png, pdf, dot, mermaid, html, ndjson or tla"
        case (.format, .explain), (.format, .kubernetes): "txt (the default), svg, png, pdf, dot or html"
        case (.format, .diagram(.election)), (.format, .diagram(.write)), (.format, .diagram(.read)):
            "txt (the default), svg, png, pdf, dot or mermaid (.mmd)"
        default: syntax.helpText
        }
    }
}
