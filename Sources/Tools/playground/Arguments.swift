// Arguments.swift: the command line of `playground`.
//
// READ NEXT  PromptDispatch.swift

import EventLoop
import OptionReader
import Prompts

struct Arguments {
    /// The command and its arguments; empty for the prompt.
    private(set) var words: [String] = []
    private(set) var tag: String?
    /// Nil without a page, and 0 for any free port.
    private(set) var pagePort: UInt16?
    /// The name that other machines use for the page. Nil keeps the page on the loopback address.
    private(set) var pageHost: String?
    private(set) var runsKubernetes = false
    private(set) var options = LocalCluster.Options()
    /// The options that only a new cluster can have.
    private(set) var creationOptions: [String] = []

    init(_ arguments: [String]) throws(PlaygroundError) {
        // The value of a put may be a negative number.
        var reader = OptionReader(arguments.prefix { $0 != "--" }, allowsDashInArguments: true) { PlaygroundError($0) }
        var hasPage = false
        while let option = try reader.nextOption() {
            // A diagram has its own --members and --help.
            if option != "--tag", reader.arguments.first.map(Grammar.drawingCommands.contains) == true {
                reader.keepAsArgument()
                continue
            }
            if ["--members", "--slow-motion", "--tls"].contains(option) { creationOptions.append(option) }
            switch option {
            case "--tag": tag = try reader.value()
            case "--members":
                let text = try reader.value()
                guard let size = Int(text), [1, 3, 5, 7].contains(size) else {
                    throw PlaygroundError("--members can be 1, 3, 5 or 7, not `\(text)`")
                }
                options.size = size
            case "--slow-motion": options.isSlowMotion = true
            case "--page": hasPage = true
            case "--page-host": pageHost = try Self.host(reader.value())
            case "--page-port": pagePort = try reader.number(UInt16.self)
            case "--kubernetes": runsKubernetes = true
            case "--tls": options.hasTLS = true
            case "--help", "-h": words = ["help"]
            case "--version" where reader.arguments.isEmpty: words = ["version"]
            default: reader.keepAsArgument()
            }
        }
        // A container's ports are published before it starts, so --page-host needs a predictable default.
        if pageHost != nil { pagePort = pagePort ?? 8080 }
        if hasPage { pagePort = pagePort ?? 0 }
        // `--` ends our own options. A command such as `put` needs to see it too, but another program doesn't.
        let isForCommand = reader.arguments.first.map { !Grammar.passthroughCommands.contains($0) } ?? false
        words += reader.arguments + arguments.drop { $0 != "--" }.dropFirst(isForCommand ? 0 : 1)
        if let option = words.first, option.hasPrefix("--"), !option.hasPrefix("--endpoints") {
            throw PlaygroundError("unknown option `\(option)`; `playground --help` lists the options")
        }
        if pagePort != nil, let command = words.first, command != "help" {
            throw PlaygroundError("the page stops with the prompt, so --page takes no command. Run `playground --page`")
        }
        if runsKubernetes, let command = words.first, command != "help" {
            throw PlaygroundError(
                "Kubernetes stops with the prompt, so --kubernetes takes no command. Run `playground --kubernetes`")
        }
    }

    /// Spells a host the way browsers do in `Host`: in lowercase, with an IPv6 address shortened and in brackets.
    private static func host(_ text: String) throws(PlaygroundError) -> String {
        let name = text.lowercased()
        if let address = (Endpoint("\(name):0") ?? Endpoint("[\(name)]:0"))?.numericAddress?.host {
            if address != "0.0.0.0", address != "::", !name.contains("%") {
                return address.contains(":") ? "[\(address)]" : address
            }
        } else if name.contains(where: \.isLetter), name.first != "-", name.first != ".",
            name.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) })
        {
            return name
        }
        throw PlaygroundError(
            "--page-host needs the host name or IP address that you'll type in the browser, such as `localhost` or "
                + "`lab.example.edu`, not `\(text)`. It can't be a wildcard or include a scheme or port")
    }

    static let usage = """
        playground: a real etcd cluster on this machine, to try out and to break

          playground                       start three members and show a prompt
          playground start --tag NAME      start them in the background
          playground COMMAND --tag NAME    run one of the commands below
          playground clean --tag NAME      stop the cluster and remove its data

          --tag NAME       keep the cluster for next time
          --members N      1, 3, 5 or 7 members instead of 3
          --slow-motion    heartbeats and elections take five times longer
          --tls            encrypt all connections
          --page           also show the cluster in a browser, with its own prompt
          --page-port N    the same, on a port of your choice
          --page-host H    the same, open to the network at http://H:8080 (not encrypted)
          --kubernetes     also start a real Kubernetes control plane backed by the cluster
          --version        print the version


        """
}
