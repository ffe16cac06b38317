// Arguments.swift: the command line of `playground`.
//
// READ NEXT  Commands.swift

import OptionReader

struct Arguments {
    /// The command and its arguments; empty for the prompt.
    private(set) var words: [String] = []
    private(set) var tag: String?
    private(set) var servesPage = false
    private(set) var runsKubernetes = false
    private(set) var options = Cluster.Options()
    /// The options that only a new cluster can have.
    private(set) var creating: [String] = []

    init(_ arguments: [String]) throws(Problem) {
        // The value of a put may be a negative number.
        var reader = OptionReader(arguments, allowsDashInArguments: true) { Problem($0) }
        var ofCommand: [String] = []
        while let option = try reader.nextOption() {
            if ["--members", "--slow-motion", "--tls"].contains(option) { creating.append(option) }
            switch option {
            case "--tag": tag = try reader.value()
            case "--members":
                let text = try reader.value()
                guard let size = Int(text), [1, 3, 5, 7].contains(size) else {
                    throw Problem("--members can be 1, 3, 5 or 7, not `\(text)`")
                }
                options.size = size
            case "--slow-motion": options.isSlow = true
            case "--page": servesPage = true
            case "--kubernetes": runsKubernetes = true
            case "--lecture", "--details", "--figure": ofCommand.append(option)
            case "--rev": ofCommand += [option, try reader.value()]
            case "--tls": options.hasTLS = true
            case "--help", "-h": words = ["help"]
            default:
                throw Problem(
                    "unknown option `\(option)`; `playground --help` lists all. A value may begin with `--` if the word `--` "
                        + "is before it")
            }
        }
        words += reader.arguments + ofCommand
        if servesPage, let command = words.first, command != "help" {
            throw Problem("the page ends with the prompt, so --page takes no command. Run `playground --page`")
        }
        if runsKubernetes, let command = words.first, command != "help" {
            throw Problem(
                "Kubernetes ends with the prompt, so --kubernetes takes no command. Run `playground --kubernetes`")
        }
    }

    static let usage = """
        playground: a real etcd cluster on this machine, to try out and to break

          playground                       start three members and show a prompt
          playground start --tag NAME      start them in the background
          playground COMMAND --tag NAME    run one of the commands below
          playground clean --tag NAME      end the cluster and remove its data

          --tag NAME       keep the cluster for next time
          --members N      1, 3, 5 or 7 members instead of 3
          --slow-motion    heartbeats and elections take five times longer
          --tls            encrypt all connections
          --page           also show the cluster in a browser, with buttons that break it
          --kubernetes     also start a real Kubernetes that keeps its data in the cluster


        """
}
