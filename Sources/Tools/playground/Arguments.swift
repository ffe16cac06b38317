// Arguments.swift: parses the `playground` command line.
//
// A command line mixes the playground's own options with a command and that command's flags:
//
//     playground get color --rev=3 --tag class
//
// We pick out the options we know, here --tag, and leave everything else in `words`. Those are parsed later, by the
// same grammar as a line typed at the prompt.
//
// A mistyped option ends up in `words` too, where it can change which cluster we look for or whether we create one. So
// we check for unknown flags here, before anything else has a chance to fail with a misleading error.
//
// READ NEXT  PromptDispatch.swift

import CommandTree
import Commands
import EventLoop

/// The playground's own options, and the command to run.
struct Arguments {
    private static let creationOptionNames = ["--members", "--slow-motion", "--tls", "--standard-ports"]
    /// The options that we suggest for a mistyped one.
    private static let optionNames =
        ["--tag", "--page", "--page-port", "--page-host", "--kubernetes", "--help", "--version"] + creationOptionNames
    private static let allowedClusterSizes = [1, 3, 5, 7]
    private static let anyFreePort: UInt16 = 0
    /// The default with --page-host. A container's ports are published before it starts, so this must be predictable.
    private static let defaultPublicPort: UInt16 = 8080

    /// The command and its arguments; empty for the prompt.
    private(set) var words: [String] = []
    /// The cluster's name, or nil if --tag wasn't given.
    private(set) var tag: String?
    /// The live page's port, where 0 means any free one. Nil if no page was requested.
    private(set) var pagePort: UInt16?
    /// The name that other machines use for the page. Nil keeps the page on the loopback address.
    private(set) var pageHost: String?
    private(set) var runsKubernetes = false
    private(set) var options = LocalCluster.Options()
    /// The given options that only apply when creating a cluster, so that we can reject them for an existing one.
    private(set) var creationOptions: [String] = []

    init(_ arguments: [String]) throws(PlaygroundError) {
        // Arguments may start with a dash, because `put` can take a negative number as its value.
        var reader = OptionReader(arguments.prefix { $0 != "--" }, allowsDashInArguments: true) { PlaygroundError($0) }
        var hasPage = false
        var wantsHelp = false
        while let option = try reader.nextOption() {
            // `draw` and `replay` have their own --members and --help, so after them we only take --tag.
            if option != "--tag", let command = reader.arguments.first, Grammar.drawingCommands.contains(command) {
                reader.keepAsArgument()
                continue
            }
            if Self.creationOptionNames.contains(option) { creationOptions.append(option) }
            switch option {
            case "--tag": tag = try Self.parseTag(reader.value())
            case "--members": options.size = try Self.parseClusterSize(reader.value())
            case "--slow-motion": options.isSlowMotion = true
            case "--page": hasPage = true
            case "--page-host": pageHost = try Self.normalizeHost(reader.value())
            case "--page-port": pagePort = try reader.number(UInt16.self)
            case "--kubernetes": runsKubernetes = true
            case "--tls": options.hasTLS = true
            case "--standard-ports": options.hasStandardPorts = true
            case "--help", "-h": wantsHelp = true
            case "--version" where reader.arguments.isEmpty: words = ["version"]
            default: reader.keepAsArgument()
            }
        }

        if pageHost != nil { pagePort = pagePort ?? Self.defaultPublicPort }
        if hasPage { pagePort = pagePort ?? Self.anyFreePort }

        // `--` ends our own options. A command such as `put` needs to see it too, but an external program doesn't.
        let keepsSeparator = reader.arguments.first.map { !Grammar.passthroughCommands.contains($0) } ?? false
        let separatorAndRest = arguments.drop { $0 != "--" }
        words += reader.arguments
        words += keepsSeparator ? separatorAndRest : separatorAndRest.dropFirst()

        // Someone who asks for help gets it, whatever else is wrong with their command.
        if wantsHelp {
            words.insert("help", at: 0)
        } else {
            try validateCommand()
            try validateOptions()
        }
    }

    /// Checks as much of the command as we can without a cluster.
    private func validateCommand() throws(PlaygroundError) {
        guard let command = words.first else { return }
        var grammar = Grammar(of: .playground)
        grammar.closestMatch = closest
        grammar.shellOptions = Self.optionNames

        // These commands never reach a prompt, and have no flags.
        guard ["clean", "version", "help"].contains(command) else {
            return try wrapParseErrors { () throws(PromptError) in try grammar.checkShellCommand(words) }
        }
        try wrapParseErrors { () throws(PromptError) in try grammar.rejectFlags(in: words) }

        // If we ignored the name in `clean class`, we might delete a different cluster.
        if command == "clean", words.count > 1 {
            throw PlaygroundError("`clean` takes no arguments; name the cluster with --tag, as in `--tag \(words[1])`")
        }
    }

    /// Rejects an option that would have no effect on the command.
    private func validateOptions() throws(PlaygroundError) {
        guard let command = words.first, command != "help" else { return }
        if pagePort != nil {
            throw PlaygroundError("the page stops with the prompt, so --page takes no command. Run `playground --page`")
        }
        if runsKubernetes {
            throw PlaygroundError(
                "Kubernetes stops with the prompt, so --kubernetes takes no command. Run `playground --kubernetes`")
        }
        if let option = creationOptions.first, words != ["start"] {
            throw PlaygroundError(
                "\(option) is for creating a cluster, so it doesn't apply to `\(words.joined(separator: " "))`. "
                    + "Use it with `playground` or `playground start` alone")
        }
    }

    /// Catches a forgotten name, as in `--tag --tls`, which would otherwise swallow the next option.
    private static func parseTag(_ text: String) throws(PlaygroundError) -> String {
        guard !text.hasPrefix("-") else { throw PlaygroundError("--tag needs a name, not `\(text)`") }
        return text
    }

    private static func parseClusterSize(_ text: String) throws(PlaygroundError) -> Int {
        guard let size = Int(text), allowedClusterSizes.contains(size) else {
            throw PlaygroundError("--members can be 1, 3, 5 or 7, not `\(text)`")
        }
        return size
    }

    /// Returns a host as browsers send it in the `Host` header: lowercase, with IPv6 addresses shortened and in
    /// brackets.
    private static func normalizeHost(_ text: String) throws(PlaygroundError) -> String {
        let name = text.lowercased()

        // Try it as an IP address first. `Endpoint` expects a port, and brackets around an IPv6 address.
        let endpoint = Endpoint("\(name):0") ?? Endpoint("[\(name)]:0")
        if let address = endpoint?.numericAddress?.host {
            let isWildcard = address == "0.0.0.0" || address == "::"
            let hasZoneID = name.contains("%")
            let isIPv6 = address.contains(":")
            if !isWildcard, !hasZoneID { return isIPv6 ? "[\(address)]" : address }
        } else if isHostName(name) {
            return name
        }
        throw PlaygroundError(
            "--page-host needs the host name or IP address that you'll type in the browser, such as `localhost` or "
                + "`lab.example.edu`, not `\(text)`. It can't be a wildcard or include a scheme or port")
    }

    private static func isHostName(_ name: String) -> Bool {
        guard name.contains(where: \.isLetter), name.first != "-", name.first != "." else { return false }
        return name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) }
    }

    static let usage = """
        playground: a real etcd cluster on this machine, to try out and to break

          playground                       start three members and show a prompt
          playground start --tag NAME      start them in the background
          playground COMMAND --tag NAME    run one of the commands below
          playground clean --tag NAME      stop the cluster and remove its data

          --tag NAME        keep the cluster for next time
          --members N       1, 3, 5 or 7 members instead of 3
          --standard-ports  serve clients on 2379, 22379 and 32379, or fail if one is taken
                            (an untagged prompt in a terminal uses them if they're free)
          --slow-motion     heartbeats and elections take five times longer
          --tls             encrypt all connections
          --page            also show the cluster in a browser, with its own prompt
          --page-port N     the same, on a port of your choice
          --page-host H     the same, open to the network at http://H:8080 (not encrypted)
          --kubernetes      also start a real Kubernetes control plane backed by the cluster
          --version         print the version


        """
}
